// The film of Replication and Failover: the steps that it tells (three_logs.steps.js), and the points on the way to each.
//
// A message takes milliseconds and a timeout takes seconds, so the film's time is not the run's. Each departure and
// arrival is a point on the way, and the way between two points lasts according to how much moves on it.
//
// `motions` holds the run's `messages` (three_logs.messages.js) and `silences` (three_logs.silences.js).

import { direct, fittingSteps, focusedRank } from "../../kit/view.director.js";
import { between } from "../../kit/view.shapes.js";
import { valueAt } from "../../kit/rows.js";
import { BARRIER, shareAt } from "./three_logs.messages.js";
import { waitWords } from "./three_logs.silences.js";
import { grouped, JUST, LONG_US, momentBefore, timeOf } from "./three_logs.state.js";
import { inOrder, RANK } from "./three_logs.steps.js";
import { sentences } from "../../kit/view.words.js";

const MOST_STEPS = 9; // with a sentence
const FULL_WORDS = { rank: RANK.essential }; // a film keeps this as it keeps a step. Otherwise, steps use their `brief`
const AFTERMATH = 0.25; // the share of the next step that passes while the sentence of a sudden step is read
const TOGETHER = 0.75; // a message that has come this far when another one arrives is told with it
const TRIPS_WORTH = 2; // a whole timer, or the whole growth of a log, counts as this many trips

// Where a film opens: just before this moment and the faults at its time, but in the span, and when the partition has a
// leader.
export function openingBefore(run, moment) {
  const [led] = run.leaders[0];
  const [fault = moment] = run.faults.find(([at]) => timeOf(run, at) === timeOf(run, moment)) ?? [];
  return {
    moment: Math.max(run.before + JUST, led, Math.min(fault, moment) - JUST),
    time: Math.max(run.since_us, timeOf(run, Math.max(led, moment))),
  };
}

const pointAt = (run, time) => ({ time, moment: momentBefore(run, time) + JUST });
const isSudden = step => step.begins === undefined && !step.change;
const beginningOf = step => step.begins ?? step.time;
const stopsIn = (messages, from, to) =>
  messages.flatMap(({ stops }) => stops.map(([time]) => time)).filter(time => from < time && time < to);

// ---- what is told ------------------------------------------------------------------------------

// The longest part of a silence that no step covers. It begins when the messages of the step before have ended.
function quietPartOf(silence, steps, messages) {
  const gaps = steps.slice(1).map((next, after) => {
    const [from, to] = [Math.max(steps[after].time, silence.from), Math.min(beginningOf(next), silence.full)];
    return { silence, after, from, to };
  });
  const gap = gaps.reduce((longest, each) => (each.to - each.from > longest.to - longest.from ? each : longest));
  return { ...gap, from: Math.max(gap.from, ...stopsIn(messages, gap.from, (gap.from + gap.to) / 2)) };
}

// The wait that these quiet `parts` of one gap have in common.
function waitStep(run, silences, parts, isFirst) {
  const begins = Math.max(...parts.map(part => part.from));
  const end = pointAt(run, Math.min(...parts.map(part => part.to).filter(to => to > begins)));
  const running = silences.filter(({ from, to }) => from <= begins && end.time <= to);
  const rank = isFirst || running.some(each => each.isLeader) ? RANK.wait : RANK.detail;
  const early = pointAt(run, between(begins, end.time, AFTERMATH));
  return { ...end, begins, rank, words: waitWords(run, running, early.moment, end.moment), isWait: true };
}

// A step for each long wait between these steps.
function waitSteps(run, { messages, silences }, steps) {
  const longest = [...silences].sort((a, b) => b.to - b.from - (a.to - a.from)).slice(0, MOST_STEPS);
  const parts = longest.map(each => quietPartOf(each, steps, messages)).filter(({ from, to }) => to - from >= LONG_US);
  parts.sort((a, b) => a.after - b.after);
  const gaps = grouped(parts, part => part.after);
  return [...gaps.values()].map((together, i) => waitStep(run, silences, together, i === 0));
}

// Messages that arrive at almost the same time share a step.
function withTripsJoined(steps) {
  const told = [];
  for (const step of steps) {
    const last = told.at(-1);
    const isTogether = last?.tell && step.tell && last.time >= between(step.begins, step.time, TOGETHER);
    if (!isTogether) {
      told.push(step);
      continue;
    }
    const both = { ...step, begins: Math.min(beginningOf(last), step.begins), about: [...last.about, ...step.about] };
    const isAlike = last.topic === step.topic;
    const words = isAlike ? step.tell(both.about) : `${last.words}, and ${step.words}`;
    told.splice(-1, 1, { ...both, words, tell: isAlike && step.tell });
  }
  return told;
}

// A step as it follows those that are `told`. A batch is sent "again" only after its first try has been mentioned.
function following(told, step) {
  const isAlone = step.alone && !told.some(({ about }) => about?.includes(step.about[0]));
  return isAlone ? { ...step, ...step.alone } : step;
}

// The `kept` steps, each with its sentence. A fault that is left out may be the cause of the next step.
function toldSteps(steps, kept) {
  const told = [];
  let hasGap = false;
  for (const each of steps) {
    const step = following(told, each.brief && !kept.has(FULL_WORDS) ? { ...each, words: each.brief } : each);
    if (kept.has(each)) told.push(hasGap ? { ...step, words: `after other changes, ${step.words}`, tell: null } : step);
    hasGap = !kept.has(each) && (hasGap || step.isFault);
  }
  return withTripsJoined(told).map(step => ({ ...step, sentence: sentences(step.words) }));
}

// ---- how it moves ------------------------------------------------------------------------------

// How much moves from one point to the next, in whole trips of a message.
function movementOf(run, { messages, silences }, from, to) {
  const trips = messages.map(
    each => (shareAt(each, to.time) - shareAt(each, from.time)) / (each.barrier ? BARRIER : 1),
  );
  const timers = silences.map(
    each => (Math.min(each.full, to.time) - Math.max(each.from, from.time)) / (each.full - each.from),
  );
  const growths = Object.values(run.ends).map(
    rows => (valueAt(rows, to.moment) - valueAt(rows, from.moment)) / run.reach,
  );
  return Math.max(0, ...trips, TRIPS_WORTH * Math.max(0, ...timers, ...(run.is_long && run.reach ? growths : [])));
}

// The points from one point to another, each with its `moves`.
function wayOf(run, motions, from, to) {
  const times = [...new Set(stopsIn(motions.messages, from.time, to.time))].sort((a, b) => a - b);
  const points = [...times.map(time => pointAt(run, time)), to];
  return points.map((point, i) => ({ ...point, moves: movementOf(run, motions, points[i - 1] ?? from, point) }));
}

const isQuiet = way => way.every(point => !point.moves);

// The point at which a step's own movement begins. After a sudden step, a part of it passes earlier.
function startOf(run, step, last) {
  if (step.begins === undefined) return { time: step.time, moment: Math.max(last.moment, step.moment - JUST) };
  const isUnderWay = step.isWait || step.begins < last.time;
  const begins = Math.max(step.begins, last.time);
  const time = last.isSudden && isUnderWay ? between(begins, step.time, AFTERMATH) : begins;
  return time > last.time ? pointAt(run, time) : { time, moment: last.moment };
}

// The points of a step's own movement. One without a message or a timer, such as a takeover, is one move.
function ownWayOf(run, motions, start, { time, moment, sentence, change, slower = 1 }) {
  const way = wayOf(run, motions, start, { time, moment, sentence, change });
  if (isQuiet(way)) way.at(-1).moves = 1;
  return way.map(point => ({ ...point, moves: point.moves * slower, isEarly: true }));
}

function pointsFor(run, motions, opening, steps) {
  const points = [opening];
  for (const step of steps) {
    const { time, moment, sentence } = step;
    const start = startOf(run, step, points.at(-1));
    const leadIn = wayOf(run, motions, points.at(-1), start); // it passes under the sentence before
    if (isSudden(step)) points.push(...leadIn, { time, moment, sentence, moves: 0, isSudden: true });
    else points.push(...leadIn, ...ownWayOf(run, motions, start, step));
  }
  return points;
}

// The points of a film from `opening` to the `summary`, with as many of the `candidates` as its time allows.
export function filmSteps(run, motions, opening, candidates, summary, focusUs) {
  const ending = { moment: run.end, time: run.until_us, sentence: summary };
  const timed = candidates.map(step => ({ time: timeOf(run, step.moment), ...step }));
  const isInFilm = ({ moment, time }) =>
    opening.moment < moment && moment <= run.end && opening.time <= time && time <= run.until_us;
  const events = inOrder(timed.filter(isInFilm));
  const all = [...events, ...waitSteps(run, motions, [opening, ...events, ending])];
  all.sort((a, b) => a.moment - b.moment || a.time - b.time);
  const byRank = (a, b) => focusedRank(a, focusUs) - focusedRank(b, focusUs);
  const ranked = [...[...all].sort(byRank).slice(0, MOST_STEPS), FULL_WORDS].sort(byRank);
  const pointsWith = kept => pointsFor(run, motions, opening, [...toldSteps(all, new Set(kept)), ending]);
  return direct(fittingSteps(ranked, pointsWith), focusUs);
}

// The index of the first step with a sentence after the opening.
export const firstEventOf = steps => steps.findIndex((step, i) => i && step.sentence);
