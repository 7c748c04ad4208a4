// The film of a log. Each point has the `motion` that leads to it, on the way `to` the log's step with that index.
// segments.frame.js says what each motion shows.

import { readingMs, scheduleOf } from "../view.motion.js";
import { sum } from "../view.shapes.js";
import { aged, isBeyond } from "./segments.ruler.js";
import { appendSentence, closedBy, copySentence, endSentence } from "./segments.words.js";
import { eventSentence, holdsSentence, isChecked, openSentence, stretchSentence } from "./segments.words.js";

const LONGEST_MS = 30_000; // a longer film gives fewer events their own sentence
const MS = { batch: 550, allBatches: 9000, allWaits: 7000, leastWait: 900, zoom: 240 };
const EVENT_MS = { approach: 350, refuse: 200, roll: 550, sudden: 0, other: 600 }; // without a sentence to wait for
const BUILT_IN_MS = { arrive: 1000, approach: 1000, refuse: 400, roll: 1600 };
const CROSSING_SLOWER = 1.5;
const BRIEF_PACE = 0.4;
const OUTAGES = ["crashed", "killed", "stopped"];

// ---- the movements -----------------------------------------------------------------------------

const isEvent = ({ kind, opened }) => !["way", "end"].includes(kind) && !(kind === "open" && opened === 1);
const batchesBetween = (before, step) => step.appended[0] - before.appended[0];

// Whether the operating system has copied anything between the last flush and a power failure.
function hasCopied({ files, loss }) {
  const { base, flushed } = files.at(-1) ?? {};
  return loss && loss.base === base && flushed && loss.place + (loss.torn[0] ?? 0) > flushed[1];
}

// The motions of a step's event. A `sudden` event has no movement, so its sentence appears afterwards.
function eventMotions(before, step) {
  const isRoll = step.kind === "open" && batchesBetween(before, step) === 1;
  if (isRoll) return closedBy(step) ? ["approach", "refuse", "roll"] : ["arrive"];
  if (step.loss && step.kind === "crashed") return [...(hasCopied(step) ? ["copy"] : []), "lose"];
  if (isChecked(step)) return ["check"];
  if (["delete", "trim", "cut"].includes(step.kind) && !before.loss) return ["drop"];
  return ["sudden"];
}

// How long the clock needs from one step to the next. Only a ruler by age shows that time passes.
function waitMsOf({ steps, rulers }, before, step) {
  const wholeUs = Math.max(1, steps.at(-1).time - steps[0].time);
  return rulers[0]?.unit === "ms" ? (MS.allWaits * (step.time - before.time)) / wholeUs : 0;
}

// The points from one step to the next. Those of its event are marked.
function pointsTo(log, to) {
  const { steps } = log;
  const [before, step] = steps.slice(to - 1);
  const batchMs = Math.min(MS.batch, MS.allBatches / batchesBetween(steps[0], steps.at(-1)));
  const arrivalMs = batchMs * batchesBetween(before, step);
  const waitMs = waitMsOf(log, before, step);
  const point = (motion, ms, time = step.time) => ({ to, motion, ms, time });
  if (isEvent(step)) {
    const msOf = motion => EVENT_MS[motion] ?? EVENT_MS.other;
    const event = eventMotions(before, step).map(motion => ({ ...point(motion, msOf(motion)), isEvent: true }));
    return [point("wait", waitMs), ...event];
  }
  if (!arrivalMs) return [point("wait", waitMs)];
  if (batchesBetween(before, step) > 1 || waitMs <= arrivalMs) return [point("arrive", Math.max(arrivalMs, waitMs))];
  // The clock keeps its speed while a single batch arrives.
  const departure = step.time - ((step.time - before.time) * arrivalMs) / waitMs;
  return [point("wait", waitMs - arrivalMs, departure), point("arrive", arrivalMs)];
}

// ---- what is told ------------------------------------------------------------------------------

// The first point at which a file reaches beyond the retention limit.
function crossingIn({ steps, rulers }, points) {
  return points.find(({ to, motion, time }) => {
    const before = rulers[to - 1];
    if (!before || isBeyond(before)) return false;
    return isBeyond(["arrive", "roll"].includes(motion) ? rulers[to] : aged(before, time - steps[to - 1].time));
  });
}

// The steps that may get their own sentences, in groups, the most important first. A repeated roll is told once.
function topicsOf({ steps, rulers }) {
  const indexesOf = (...kinds) => [...steps.keys()].filter(to => kinds.includes(steps[to].kind));
  const outageAt = to => {
    const begins = indexesOf(...OUTAGES).findLast(at => at <= to) ?? to;
    const restart = indexesOf("started").find(at => at > begins);
    return [begins, restart, ...indexesOf("cut").filter(at => at === to || at === restart + 1)];
  };
  const rolls = indexesOf("open").filter(to => closedBy(steps[to]));
  const firstRolls = ["size", "time", "other"].map(why => rolls.find(to => closedBy(steps[to]).closed === why));
  const [lastCut, ...cuts] = indexesOf("cut").reverse().map(outageAt);
  const [lastOutage, ...outages] = indexesOf(...OUTAGES, "started")
    .reverse()
    .map(outageAt);
  const [lastDeletion, ...deletions] = indexesOf("delete").reverse();
  const limits = indexesOf("limit").filter(to => rulers[to]?.limit !== rulers[to - 1]?.limit);
  const others = [...indexesOf("trim"), ...limits, ...firstRolls, ...cuts, ...outages, ...deletions];
  return [lastCut, lastDeletion, lastOutage, ...others].filter(Boolean).map(topic => [topic].flat());
}

// Counts what happens during some points.
function tallyOf(steps, points, since) {
  const isDone = ({ to, motion }) => !["wait", "copy"].includes(motion) || !isEvent(steps[to]);
  const last = points.at(-1);
  const first = steps[points[0].to - 1];
  const after = steps[isDone(last) && last.time === steps[last.to].time ? last.to : last.to - 1];
  const passed = steps.slice(points[0].to, steps.indexOf(after) + 1);
  return {
    batches: batchesBetween(first, after),
    opened: after.opened - Math.max(1, first.opened),
    removed: after.removed - first.removed,
    started: passed.filter(({ kind }) => kind === "started").length,
    cut: passed.some(({ kind }) => kind === "cut"),
    us: last.time - since,
  };
}

// Give points one sentence, which appears with their movement.
const under = (sentence, points) =>
  points.map((point, i) => ({ ...point, isEarly: true, ...(i === points.length - 1 && { sentence }) }));

function stretchOf(log, points, film, crossing) {
  const crossedUnit = points.includes(crossing) && log.rulers[0].unit;
  const tally = tallyOf(log.steps, points, film.at(-1).time);
  const hasNews = crossedUnit || tally.batches || tally.removed || tally.started || tally.cut;
  if (!hasNews && sum(points.map(({ ms }) => ms)) < MS.leastWait) return points;
  const isFirst = !film.some(({ motion }) => motion === "arrive");
  const slowed = points.map(point => ({ ...point, ms: point.ms * (crossedUnit ? CROSSING_SLOWER : 1) }));
  return under(stretchSentence(log, tally, { isFirst, crossedUnit }), slowed);
}

function eventOf(log, points) {
  const { to, motion } = points.at(-1);
  const [before, step] = log.steps.slice(to - 1);
  const sentence = eventSentence(log, before, step);
  if (points[0].motion === "copy") return [...under(copySentence(step), [points[0]]), ...under(sentence, [points[1]])];
  if (motion !== "sudden") return under(sentence, points);
  // A power failure has told its cut already, and the last sentence tells of a broker without power.
  const isToldAgain = step.kind === "cut" || (step.kind === "crashed" && to === log.steps.length - 2);
  return isToldAgain
    ? points
    : [
        { ...points[0], sentence },
        { ...points[0], ms: readingMs(sentence) },
      ];
}

// Split the points into the events that are `told`, and the stretches between them. A crossing begins a new stretch.
function partsOf(points, told, crossing) {
  const parts = [];
  for (const point of points) {
    const event = point.isEvent && told.includes(point.to) ? point.to : null;
    const begins = point.to === crossing?.to && parts.at(-1)?.points.at(-1).to !== point.to;
    if (parts.at(-1)?.event !== event || begins) parts.push({ event, points: [] });
    parts.at(-1).points.push(point);
  }
  return parts;
}

// ---- the film ----------------------------------------------------------------------------------

const pointsOf = log => log.steps.slice(1).flatMap((_, from) => pointsTo(log, from + 1));
export const stillAt = ({ steps }, to, more) => ({ to, motion: "sudden", time: steps[to].time, ...more });
const lengthOf = steps => sum(scheduleOf({ steps }, 0, false).map(([, , ms]) => ms));

// A film in which a file rolls is `zoomed` out, so that there is room for the batch beyond the file's end.
function ended(log, points, sentence) {
  const zoomed = Number(points.some(({ motion }) => motion === "approach"));
  const still = stillAt(log, log.steps.length - 1, { sentence, ms: zoomed * MS.zoom, zoomed: 0 });
  return [...points.map(point => ({ zoomed, ...point })), still];
}

function filmTelling(log, points, told) {
  const crossing = crossingIn(log, points);
  const film = [stillAt(log, 0)];
  for (const part of partsOf(points, told, crossing))
    film.push(...(part.event ? eventOf(log, part.points) : stretchOf(log, part.points, film, crossing)));
  if (!film[1]?.isEarly) film[0].sentence = holdsSentence(log, log.steps[0]);
  return ended(log, film, endSentence(log));
}

// The same points, with less time between the events. The copying to the disk is then not told.
const briefly = points =>
  points.map(point => ({ ...point, ms: point.ms * BRIEF_PACE, isEvent: point.isEvent && point.motion !== "copy" }));

export function replayOf(log) {
  const points = pointsOf(log);
  const topics = topicsOf(log);
  let film = filmTelling(log, points, topics.flat());
  for (let count = topics.length; lengthOf(film) > LONGEST_MS && count >= Math.min(1, topics.length); count--)
    film = filmTelling(log, briefly(points), topics.slice(0, count).flat());
  return film;
}

// The film of the built-in story after an append.
export function appendOf(log) {
  const moving = pointsOf(log).filter(({ motion }) => motion in BUILT_IN_MS);
  const points = moving.map(point => ({ ...point, ms: BUILT_IN_MS[point.motion] }));
  const [arrival, ...roll] = points;
  const start = stillAt(log, 0, { zoomed: 0 });
  const arriving = under(`Record ${log.steps.at(-1).end - 1} arrives.`, [arrival]);
  const rolling = under(openSentence(log.steps.at(-1)), roll);
  return ended(log, [start, ...arriving, ...rolling], appendSentence(log));
}
