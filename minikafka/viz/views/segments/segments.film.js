// The film of a log: which of the points from segments.points.js are told, and by which sentences.

import { fittingSteps } from "../../kit/view.director.js";
import { sum } from "../../kit/view.shapes.js";
import { batchesBetween, crossingIn, pointsOf } from "./segments.points.js";
import { shareOf } from "./segments.ruler.js";
import { appendSentence, closedBy, copySentence, endSentence } from "./segments.words.js";
import { eventSentence, holdsSentence, openSentence, stretchSentence } from "./segments.words.js";

const LONG_WAIT_MOVES = 1.7; // from this length on, a wait has its own sentence
const ZOOM_MOVES = 0.5;
const APPEND_MOVES = { arrive: 1.1, approach: 1.1, refuse: 0.45, roll: 1.8 };
const RANKS = { incident: 0, crossing: 0.5, roll: 1, routine: 2 }; // where several logs share one film
const OUTAGES = ["crashed", "killed", "stopped"];

// The indexes of the steps of each incident. That is a truncation, or an outage with its restart and its recovery.
function incidentsIn(steps) {
  const incidents = [[]];
  steps.forEach(({ kind, cut }, to) => {
    if (OUTAGES.includes(kind) || (kind === "cut" && cut.cause === "truncation")) incidents.push([to]);
    else if (["started", "cut"].includes(kind)) incidents.at(-1).push(to);
  });
  return incidents.filter(incident => incident.length);
}

// What may get its own sentences: the crossing, a step by its index, or a list of steps that are told together.
// The most important come first: what explains the still picture, what else was done to the log, the first roll for each
// reason, the copying to the disk before a power failure, the long waits, and the repeated deletions.
function topicsOf({ steps, rulers }, points) {
  const indexesOf = kind => [...steps.keys()].filter(to => steps[to].kind === kind);
  const incidents = incidentsIn(steps);
  const lastLoss = incidents.findLast(incident => incident.some(to => steps[to].kind === "cut"));
  const [firstDeletion, ...laterDeletions] = indexesOf("delete");
  const limits = indexesOf("limit").filter(to => rulers[to]?.limit !== rulers[to - 1]?.limit);
  const rolls = points.filter(({ motion }) => motion === "roll").map(({ to }) => to);
  const firstRolls = ["size", "time", "other"].map(why => rolls.find(to => closedBy(steps[to]).closed === why));
  const emptying = laterDeletions.findLast(to => steps[to].start === steps[to].end);
  const causes = [lastLoss, "crossing", firstDeletion, emptying, incidents.at(-1), ...indexesOf("trim"), ...limits];
  return [...causes, ...incidents, ...firstRolls, "copy", "wait", ...laterDeletions].filter(Boolean);
}

// Counts what happens from one point to a later one.
function tallyOf({ steps, rulers }, from, to) {
  const [before, after] = [steps[from.done], steps[to.done]];
  const passed = steps.slice(from.done + 1, to.done + 1);
  const countOf = (...kinds) => passed.filter(({ kind }) => kinds.includes(kind)).length;
  return {
    batches: batchesBetween(before, after),
    opened: after.opened - Math.max(1, before.opened),
    removed: after.removed - before.removed,
    outages: countOf(...OUTAGES),
    restarts: countOf("started"),
    cuts: countOf("cut"),
    us: to.time - from.time,
    hasDeleted: after.removed > 0,
    isOverdue: !after.removed && from.done in rulers && shareOf(rulers[from.done]) > 1,
  };
}

// Give points one sentence, which appears with their movement.
const under = (sentence, points) =>
  points.map((point, i) => ({ ...point, isEarly: true, ...(i === points.length - 1 && { sentence }) }));

// The same, but the sentence does not cover a wait at either end.
function underNews(sentence, points) {
  const isNews = ({ motion }) => motion !== "wait";
  const [from, to] = [points.findIndex(isNews), points.findLastIndex(isNews) + 1];
  if (!to) return under(sentence, points);
  return [...points.slice(0, from), ...under(sentence, points.slice(from, to)), ...points.slice(to)];
}

const isToldWait = (moves, told) => moves >= LONG_WAIT_MOVES && told.includes("wait");

function stretchOf(log, { subject, points }, film, told) {
  const tally = tallyOf(log, film.at(-1), points.at(-1));
  const crossedUnit = subject === "crossing" && log.rulers[0].unit;
  const isIdle = !crossedUnit && !tally.removed && points.every(({ motion }) => motion === "wait");
  if (isIdle && !isToldWait(sum(points.map(({ moves }) => moves)), told)) return points;
  const isFirst = !film.some(({ motion }) => motion === "arrive");
  const sentence = stretchSentence(log, tally, { isFirst, crossedUnit });
  return crossedUnit || tally.batches > 1 ? under(sentence, points) : underNews(sentence, points);
}

function eventOf(log, { points }, film) {
  const [first] = points;
  const [before, step] = log.steps.slice(first.to - 1);
  const isRepeated = !step.loss && film.some(({ motion, sentence }) => motion === "check" && sentence);
  const sentence = eventSentence(log, before, step, isRepeated);
  if (first.motion === "copy") return [...under(copySentence(step), [first]), ...under(sentence, [points[1]])];
  if (first.motion !== "sudden") return under(sentence, points);
  if (step.kind === "cut") return [{ ...first, moves: 0 }]; // its power failure has told it
  return [{ ...first, moves: 0, sentence }, first];
}

// Split the points into parts with one `subject`: the index of a step that is `told`, the crossing, a long wait, or
// whatever happens between those.
function partsOf(log, points, told) {
  const isTold = ({ isEvent, to, motion }) =>
    isEvent && told.includes(to) && (motion !== "copy" || told.includes(motion));
  const crossing = told.includes("crossing") ? crossingIn(log, points) : [];
  const interruption = crossing.findIndex(point => isTold(point) && point.to > crossing[0].to);
  if (interruption > 0) crossing.length = interruption;
  function subjectOf(point) {
    if (crossing.includes(point)) return "crossing";
    if (isTold(point)) return point.to;
    return point.motion === "wait" && isToldWait(point.moves, told) ? "wait" : "other";
  }
  const parts = [];
  for (const point of points) {
    const subject = subjectOf(point);
    if (parts.at(-1)?.subject !== subject) parts.push({ subject, points: [] });
    parts.at(-1).points.push(point);
  }
  return parts;
}

export const stillAt = ({ steps }, to, more) => ({ to, done: to, motion: "sudden", time: steps[to].time, ...more });

// A film is `zoomed` out until its last step; see `scaleOf`.
function ended(log, points, sentence) {
  const still = stillAt(log, log.steps.length - 1, { sentence, moves: ZOOM_MOVES, zoomed: 0 });
  return [...points.map(point => ({ zoomed: 1, ...point })), still];
}

function rankOf({ steps }, { subject }) {
  if (!Number.isInteger(subject)) return RANKS[subject] ?? RANKS.routine;
  return steps[subject].kind === "open" ? RANKS.roll : RANKS.incident;
}

function filmTelling(log, points, topics) {
  const film = [stillAt(log, 0)];
  const told = topics.flat();
  for (const part of partsOf(log, points, told)) {
    const added = (Number.isInteger(part.subject) ? eventOf : stretchOf)(log, part, film, told);
    film.push(...added.map(point => ({ ...point, rank: rankOf(log, part) })));
  }
  if (!film[1]?.isEarly) film[0].sentence = holdsSentence(log, log.steps[0]);
  return ended(log, film, endSentence(log));
}

export function replayOf(log) {
  const points = pointsOf(log);
  return fittingSteps(topicsOf(log, points), topics => filmTelling(log, points, topics));
}

// The film of the built-in story after an append.
export function appendOf(log) {
  const moving = pointsOf(log).filter(({ motion }) => motion in APPEND_MOVES);
  const points = moving.map(point => ({ ...point, moves: APPEND_MOVES[point.motion] }));
  const [arrival, ...roll] = points;
  const start = stillAt(log, 0, { zoomed: 0 });
  const arriving = under(`Record ${log.steps.at(-1).end - 1} arrives.`, [arrival]);
  const rolling = under(openSentence(log.steps.at(-1)), roll);
  return ended(log, [start, ...arriving, ...rolling], appendSentence(log));
}
