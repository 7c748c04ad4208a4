// The film of a group, and what its logs look like between two points.
//
// Each step in story.py has a `way` of points. A point has a `time`, the `moves` to reach it, and what has changed: fields of
// the `rows`, the `members`, or the `rings` of their timers. The change is shown in the last `share` of that way.
// If a sentence tells this very change, `act` is its kind.

import { valueAt } from "../../kit/rows.js";
import { direct, fittingSteps } from "../../kit/view.director.js";
import { between, partOf } from "../../kit/view.shapes.js";
import { stripesWithin } from "../offsets/offsets.logs.js";

const AS_WRITTEN = ["marker", "open", "aborted"]; // the marks that a record has before anybody reads it
const CAUSES = ["join", "left", "silent", "killed"]; // a click in the built-in story begins with one
const REPEATS_SHARE = 0.85; // of the time for a poll that also returns new records
const CHART_MOVES = 40; // for the clock to cross the time chart, if that is all there is
export const FLAG_MOVES_FROM = 0.6; // a commit that is told first travels to its log

// A member's `count` is the number of partitions that it reads.
const memberOf = ([name, state, count, colour]) => ({ name, state, count, colour });

// Each point with its whole picture, and the `step` that it leads to.
function pointsOf(steps) {
  const points = [];
  for (const step of steps)
    for (const point of step.way) {
      const last = points.at(-1);
      const rows = point.rows.map((news, at) => ({ ...last?.rows[at], ...news }));
      const members = point.members?.map(memberOf) ?? last.members;
      const sentence = point === step.way.at(-1) ? step.sentence : undefined;
      points.push({ rings: last?.rings, ...point, rows, members, sentence, step });
    }
  return points;
}

// The points with the sentences of some `ranks`, and the summary. The film begins with the first of these sentences.
function telling(points, ranks) {
  const isTold = ({ step }) => step.kind === "summary" || ranks.includes(step.rank);
  const first = points.findIndex(point => isTold(point) && (point.isEarly || point.sentence));
  const start = points[first].isEarly ? first - 1 : first;
  return points.slice(start).map(point => {
    const { kind, rank } = point.step;
    return isTold(point) ? { ...point, kind, rank } : { ...point, sentence: undefined, isEarly: false };
  });
}

// The film of the time chart alone, in which the clock runs from one of the `captions` to the next.
function chartFilmOf(film, captions) {
  const { since, until } = film.times;
  const stops = [{ time: since }, ...captions, { time: until, sentence: film.steps.at(-1).sentence }];
  const movesTo = (time, i) => (i ? (CHART_MOVES * (time - stops[i - 1].time)) / (until - since) : 0);
  const steps = stops.map((stop, i) => ({ ...stop, moves: movesTo(stop.time, i) }));
  steps[0].sentence = "Each row shows the owners of one partition over time.";
  return { ...film, key: "", steps: direct(steps), points: pointsOf(film.steps) };
}

export function filmOf({ film, films, scene, chartCaptions }) {
  if (chartCaptions) return chartFilmOf(film, chartCaptions);
  const shown = films?.[scene] ?? film;
  const points = pointsOf(shown.steps);
  const ranks = [...new Set(shown.steps.map(({ rank }) => rank))].sort((a, b) => a - b);
  const steps = direct(fittingSteps(ranks, told => telling(points, told)));
  const cause = steps.findIndex(({ kind, isEarly, sentence }) => CAUSES.includes(kind) && (isEarly || sentence));
  return { ...shown, steps, key: scene, from: Math.max(0, steps[cause]?.isEarly ? cause - 1 : cause) };
}

const lookOf = ({ colour, former, mark, times } = {}) => [colour, former, mark, times].join();
export const stripeAt = (stripes, offset) => stripes.find(({ first, end }) => first <= offset && offset < end);

// The offsets from the first to the last record that looks different in these two lists of stripes.
function changedRangeOf(old, coming) {
  const borders = [...new Set([...old, ...coming].flatMap(({ first, end }) => [first, end]))].sort((a, b) => a - b);
  const differs = offset => lookOf(stripeAt(old, offset)) !== lookOf(stripeAt(coming, offset));
  return borders.some(differs) ? [borders.find(differs), borders[borders.findLastIndex(differs) + 1]] : [0, 0];
}

// The stripes, with neighbours that look alike as one.
function merged(stripes) {
  const all = [];
  for (const stripe of stripes) {
    const last = all.at(-1);
    if (last?.end === stripe.first && lookOf(last) === lookOf(stripe)) last.end = stripe.end;
    else all.push({ ...stripe });
  }
  return all;
}

// A row's stripes, followed by the records that the `next` row adds, which nobody has read yet.
function withNewRecords(row, next) {
  const asWritten = ({ first, end, mark }) => ({ first, end, mark: AS_WRITTEN.includes(mark) ? mark : "unread" });
  return [...row.stripes, ...stripesWithin(next.stripes, row.end, next.end).map(asWritten)];
}

// Where the commit's flag stands, and the numbers that agree with it. A first commit has nowhere to come from, so it
// appears when the records before it are `done`.
function commitBetween(row, next, part, { readable, done }) {
  const slides = row.committed >= 0 && next.committed >= 0;
  const isThere = part > 0 && next.committed <= done;
  const flag = slides ? between(row.committed, next.committed, part) : (isThere ? next : row).committed;
  const committed = Math.round(flag);
  return { flag, committed, lag: committed >= 0 ? Math.max(0, readable - committed) : 0 };
}

const counted = (from, to, part) => from + (to - from) * part; // exact if nothing changes

// How far the records have their new looks. If the sentence is about repeated ones, these get most of the time.
function frontOf([first, end], next, part, act) {
  if (act !== "again") return counted(first, end, part);
  const repeated = stripesWithin([...next.stripes, ...next.covered], first, end).filter(({ mark }) => mark === "again");
  const border = Math.max(first, ...repeated.map(stripe => stripe.end));
  if (part < REPEATS_SHARE) return counted(first, border, part / REPEATS_SHARE);
  return counted(border, end, partOf(part, REPEATS_SHARE, 1));
}

// A row on its way to the next one. Its log has grown to the `edge`, and its records have their new looks up to the
// `front`, which crosses the range `changed`. These two and the `flag` are offsets with a fraction. The labels count a
// record when half of it is there.
function rowBetween(row, next, part, act) {
  if (!part || row.end < 0 || next.end < row.end) return { ...row, edge: row.end, flag: row.committed };
  const edge = counted(row.end, next.end, part);
  const end = Math.ceil(edge);
  const old = withNewRecords(row, next);
  const changed = changedRangeOf(old, next.stripes);
  const front = frontOf(changed, next, part, act);
  const passed = Math.min(end, Math.ceil(front));
  const joined = (early, late) => merged([...stripesWithin(early, 0, passed), ...stripesWithin(late, passed, end)]);
  const done = front < changed[1] ? front : edge;
  const readable = Math.round(counted(row.readable, next.readable, part));
  return {
    ...row,
    ...commitBetween(row, next, act === "commit" ? partOf(part, FLAG_MOVES_FROM, 1) : part, { readable, done }),
    stripes: joined(next.stripes, old),
    covered: joined(next.covered, row.covered),
    records: next.records.slice(0, end),
    end,
    edge,
    front,
    changed,
  };
}

// What one frame shows. A member changes when its line begins to move, unless it waits for that line to arrive. While the
// clock runs, its label is the one of that time in `states`.
export function frameOf({ step, next, part, time }, states) {
  const moved = part && partOf(part, 1 - next.share, 1);
  const coming = moved ? next : step;
  const rows = step.rows.map((row, at) => rowBetween(row, next.rows[at], moved, next.act));
  const awaitsLine = at => coming.members[at].count && !step.members[at].count;
  const isRunning = step.time < time && Math.ceil(time) < next.time;
  const members = step.members.map((old, at) => {
    const member = awaitsLine(at) ? old : coming.members[at];
    const state = isRunning && states[at] ? valueAt(states[at], time, "") : member.state;
    return state === member.state ? member : { ...member, state, count: state === old.state ? old.count : 0 };
  });
  return { time: Math.ceil(time), rows, members, moved, step, coming };
}
