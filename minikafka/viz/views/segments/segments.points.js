// The movements of a log's film. Each point has the `motion` that leads to it, on the way `to` the log's step with that
// index. `done` is the index of the last step that is complete there. segments.frame.js says what each motion shows.

import { aged, shareOf } from "./segments.ruler.js";
import { activeRow, closedBy, isChecked } from "./segments.words.js";

// How much moves; see view.director.js. All batches of a run share `allBatches`, and all its time shares `allWaits`.
const MOVES = { batch: 0.6, allBatches: 10, allWaits: 8, longestWait: 4.5, skip: 0.3 };
const EVENT_MOVES = { approach: 0.4, refuse: 0.25, roll: 0.6, sudden: 1.6, other: 0.7 };
const CROSSING = { near: 0.85, far: 2 }; // as multiples of the retention limit
const ARRIVALS = ["arrive", "approach", "refuse", "roll"];

export const batchesBetween = (before, step) => step.appended[0] - before.appended[0];

// Whether the operating system has copied anything between the last flush and a power failure.
function hasCopied({ files, loss }) {
  const { base, flushed } = files.at(-1) ?? {};
  return loss.base === base && flushed && loss.place + (loss.torn[0] ?? 0) > flushed[1];
}

// Whether one batch closes a file, and begins a new row below it.
const isRoll = (before, step) =>
  batchesBetween(before, step) === 1 && step.files.length > before.files.length && closedBy(step);

// The motions of a step's event, if it has one. A `sudden` event has no movement.
function eventMotions(before, step) {
  if (["way", "end"].includes(step.kind)) return [];
  if (step.kind === "open") return isRoll(before, step) ? ["approach", "refuse", "roll"] : [];
  if (step.loss && step.kind === "crashed") return hasCopied(step) ? ["copy", "lose"] : ["lose"];
  if (isChecked(step)) return ["check"];
  return ["delete", "trim", "cut"].includes(step.kind) && !before.loss ? ["drop"] : ["sudden"];
}

// The times at which a log that only ages comes near its limit, and is far beyond it.
function crossingTimes(ruler, now) {
  if (ruler?.unit !== "ms" || !shareOf(ruler)) return [];
  return Object.values(CROSSING).map(share => Math.ceil(now + (share - shareOf(ruler)) * ruler.limit));
}

// The clock runs from a step until a time. Only a ruler by age shows that time passes.
function waitsFrom({ steps, rulers }, from, until, movesPerUs) {
  const { time: now, removed } = steps[from];
  const stops = removed ? [] : crossingTimes(rulers[from], now);
  const times = [now, ...stops.filter(time => now < time && time < until), until];
  const movesOf = us => Math.min(MOVES.longestWait, us * movesPerUs);
  return times.slice(1).map((time, i) => ({ motion: "wait", time, moves: movesOf(time - times[i]) }));
}

function pointsFrom(log, from, { movesPerUs, batchMoves }) {
  const [before, step] = log.steps.slice(from);
  const batches = batchesBetween(before, step);
  const waitsUntil = time => waitsFrom(log, from, time, movesPerUs);
  const event = eventMotions(before, step);
  if (event.length) {
    const pointOf = motion => ({ motion, moves: EVENT_MOVES[motion] ?? EVENT_MOVES.other, isEvent: true });
    return [...waitsUntil(step.time), ...event.map(pointOf)];
  }
  if (!batches) return waitsUntil(step.time);
  const hasRow = step.files[activeRow(step)]?.base <= before.end;
  if (!hasRow) return [{ motion: "skip", moves: MOVES.skip }];
  const [arrivalMoves, waitMoves] = [batchMoves * batches, movesPerUs * (step.time - before.time)];
  if (batches > 1 || waitMoves <= arrivalMoves) return [{ motion: "arrive", moves: Math.max(arrivalMoves, waitMoves) }];
  // The clock keeps its speed while a single batch arrives.
  return [...waitsUntil(step.time - arrivalMoves / movesPerUs), { motion: "arrive", moves: arrivalMoves }];
}

export function pointsOf(log) {
  const [first, ...later] = log.steps;
  const last = later.at(-1);
  const pace = {
    movesPerUs: log.rulers[0]?.unit === "ms" ? MOVES.allWaits / Math.max(1, last.time - first.time) : 0,
    batchMoves: Math.min(MOVES.batch, MOVES.allBatches / batchesBetween(first, last)),
  };
  return later.flatMap(({ time }, from) => {
    const points = pointsFrom(log, from, pace);
    return points.map(point => ({ to: from + 1, done: point === points.at(-1) ? from + 1 : from, time, ...point }));
  });
}

// The points of the first crossing of the retention limit. It ends when the log is far beyond the limit, or when
// anything but an arrival happens.
export function crossingIn({ steps, rulers }, points) {
  const shareAt = ({ to, motion, time }) =>
    shareOf(ARRIVALS.includes(motion) ? rulers[to] : aged(rulers[to - 1], time - steps[to - 1].time));
  const start = points.findIndex(point => rulers[0] && shareOf(rulers[point.to - 1]) <= 1 && shareAt(point) > 1);
  if (start < 0) return [];
  const isOver = ({ motion }, at) => !["wait", ...ARRIVALS].includes(motion) || shareAt(points[at - 1]) >= CROSSING.far;
  const end = points.findIndex((point, at) => at > start && isOver(point, at));
  return points.slice(start, end < 0 ? undefined : end);
}
