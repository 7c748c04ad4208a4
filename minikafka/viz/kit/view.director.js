// The director of all replays. A view lists what happens, and the director decides how long each thing takes, which quiet
// time is skipped, and which sentences fit into 30 s. A view's `filmOf` returns:
//
//     steps     `direct([…])` of the points on the way; the last one is the still picture
//     key       the film plays when this changes, which it does after a click
//     isLive    the film of a user's run plays at a new `key` too
//     from      the step from which it then plays; the default is 0
//     doing     the sentence while it then plays; the default is its first one
//     opensAt   the step at which the view opens; the default is the last
//
// A step has these fields, and any others that its picture needs:
//
//     time       in µs since the run began
//     moves      how much moves on the way to it. 1, the default, is one thing that travels; with 0, the way is skipped
//     sentence   its caption. A step without one is only a point on the way, where nothing stops
//     isEarly    the way to it belongs to the coming sentence. Otherwise, it passes under the sentence before it
//     rank       if the film is too long, the sentences of the highest rank go first; the default is 0
//
// A sentence stays for half a second a word. It appears together with the movement that it describes, and that movement
// lasts at least as long as the sentence takes to read. A sentence without such a movement tells of a sudden event, and
// the picture moves on while it is read. All other movement passes quickly. If the first step is followed by an early
// one, its sentence only says where that movement begins, and the replay does not wait for it.
//
// A film that is too long first moves faster, and then gives up sentences. It never shortens the time to read one.
//
// A position is the number of a step, with a fraction while the picture moves.

import { between, sum } from "./view.shapes.js";

const MS = {
  word: 500, // tools/timings.py also assumes two words a second
  look: 500, // the last part of a sentence's time, in which the picture shows the result
  move: 900, // for each of a step's `moves`, if a sentence tells them
  mostTold: 7000, // for all movement under one sentence
  quickMove: 400, // the same two for the movement that no sentence tells
  mostUntold: 3000,
  film: 29_900,
};
const CLICK_MS = { rest: 250, most: 7000, least: 4000 }; // the outcome of a click is due within 8 s
const PACES = [1, 0.9, 0.8, 0.7, 0.6, 0.5]; // the share of their usual time that movements get
const RANK_OF_PAST = 100;
export const BEGUN = 1e-6; // the part of a movement at its first frame

const readingMs = sentence => sentence.split(/ +/).length * MS.word;
const movesOf = ({ moves = 1 }) => moves;

// The index of the step whose sentence is shown at a position.
export function toldAt(steps, position) {
  const index = Math.floor(position);
  const isOnTheWay = position > index || !steps[index].sentence;
  if (isOnTheWay && steps[index + 1]?.isEarly) return steps.findIndex((step, i) => i > index && step.sentence);
  return steps.findLastIndex((step, i) => i <= index && step.sentence);
}

// What a drawing gets: the `step` that is reached, its `index`, and the `part` of the way to the `next`.
export function momentOf({ steps }, position = steps.length - 1) {
  const index = Math.floor(position);
  const part = position - index;
  const step = steps[index];
  const next = steps[index + 1] ?? step;
  const { sentence } = steps[toldAt(steps, position)];
  return { index, part, step, next, time: step.time + (next.time - step.time) * part, sentence };
}

// ---- how long each thing takes -----------------------------------------------------------------

// For each sentence: its `step`, the steps whose ways it tells, and those whose ways pass `after` it.
function captionsOf(steps) {
  const captions = [];
  let told = [];
  steps.forEach((step, i) => {
    if (i) (step.isEarly ? told : (captions.at(-1)?.after ?? told)).push(step);
    if (!step.sentence) return;
    captions.push({ step, told, after: [], isOpening: !i && steps[1]?.isEarly });
    told = [];
  });
  return captions;
}

function timesOf({ step, told, after, isOpening }, pace, isLast) {
  const [toldMoves, afterMoves] = [told, after].map(way => sum(way.map(movesOf)));
  const readMs = isLast ? 0 : readingMs(step.sentence); // the last sentence stays anyway
  const toldMs = pace * Math.min(MS.mostTold, MS.move * toldMoves);
  const afterMs = pace * Math.min(MS.mostUntold, MS.quickMove * afterMoves);
  if (toldMoves) return { toldMs: Math.max(toldMs, readMs - MS.look), restMs: isLast ? 0 : MS.look, afterMs };
  if (afterMoves) return { toldMs, restMs: 0, afterMs: Math.max(afterMs, readMs) };
  return { toldMs, restMs: isOpening ? 0 : readMs, afterMs };
}

function fits(captions, pace = PACES.at(-1)) {
  const times = captions.map((caption, i) => timesOf(caption, pace, i === captions.length - 1));
  return sum(times.flatMap(Object.values)) <= MS.film;
}

// The same steps, each with the `ms` of the way to it and the `restMs` for which the picture then stands.
export function paced(undirected) {
  const steps = undirected.map(step => ({ ...step, ms: 0, restMs: 0 }));
  const captions = captionsOf(steps);
  const pace = PACES.find(each => fits(captions, each)) ?? PACES.at(-1);
  function share(way, ms) {
    const moves = sum(way.map(movesOf));
    if (moves) for (const step of way) step.ms = (ms * movesOf(step)) / moves;
  }
  captions.forEach((caption, i, all) => {
    const { toldMs, restMs, afterMs } = timesOf(caption, pace, i === all.length - 1);
    share(caption.told, toldMs);
    share(caption.after, afterMs);
    caption.step.restMs = restMs;
  });
  return steps;
}

// ---- what is told ------------------------------------------------------------------------------

// For a view whose other sentences depend on what is told: `stepsOf(told)` for as many of the `things` as fit. The most
// important things come first.
export function fittingSteps(things, stepsOf) {
  const told = [];
  for (const thing of things) if (fits(captionsOf(stepsOf([...told, thing])))) told.push(thing);
  return stepsOf(told);
}

// In a theatre, what follows the reader's last act at `focusUs` matters more than all that has happened before it.
export const focusedRank = ({ rank = 0, time }, focusUs) => (time < focusUs ? rank + RANK_OF_PAST : rank);

// The steps without the sentences of the `dropped` captions.
function without(steps, dropped) {
  const untold = new Set(dropped.flatMap(({ step, told }) => [step, ...told]));
  return steps.map(step => (untold.has(step) ? { ...step, sentence: undefined, isEarly: false } : step));
}

// The captions that do not fit. A trial reads only the few that are kept, however long the film is: the ways of those
// between two of them pass after the first, like one step with all their moves.
function droppedOf(captions, focusUs) {
  const movesBefore = [0];
  for (const { told, after } of captions) movesBefore.push(movesBefore.at(-1) + sum([...told, ...after].map(movesOf)));
  function followedBy(at, next = at + 1) {
    const { after, isOpening } = captions[at];
    const passed = { moves: movesBefore[next] - movesBefore[at + 1] };
    return { ...captions[at], after: [...after, passed], isOpening: isOpening && next === 1 };
  }
  const rankAt = at => focusedRank(captions[at].step, focusUs);
  const optional = [...captions.keys()].slice(1, -1).sort((a, b) => rankAt(a) - rankAt(b));
  const dropped = [];
  let kept = [0, captions.length - 1];
  for (const candidate of optional) {
    const trial = [...kept, candidate].sort((a, b) => a - b);
    if (fits(trial.map((at, i) => followedBy(at, trial[i + 1])))) kept = trial;
    else dropped.push(captions[candidate]);
  }
  return dropped;
}

// A film's `steps`. The first and the last sentence always stay.
export function direct(steps, focusUs) {
  const captions = captionsOf(steps);
  return paced(fits(captions) ? steps : without(steps, droppedOf(captions, focusUs)));
}

// ---- schedules: the movements and the rests of a film, as [from, to, ms] -------------------------

export function scheduleOf({ steps }) {
  const parts = steps.flatMap(({ ms, restMs }, to) => [
    [to - 1, to, ms],
    [to, to, restMs],
  ]);
  return parts.slice(1, -1);
}

// After a click, the film does not wait for the reader, who has already `waitedMs` for the kernel. It skips each way on
// which nothing `isVisible`.
export function clickScheduleOf({ steps }, start, waitedMs, isVisible) {
  const parts = [];
  for (let to = start + 1; to < steps.length; to++) {
    const { ms, sentence } = steps[to];
    const quickMs = Math.min(ms, MS.move * movesOf(steps[to]));
    parts.push([to - 1, to, quickMs && isVisible(to - 1, to) ? quickMs : 0]);
    if (sentence && to < steps.length - 1) parts.push([to, to, CLICK_MS.rest]);
  }
  const mostMs = Math.max(CLICK_MS.least, CLICK_MS.most - waitedMs);
  const faster = Math.max(1, sum(parts.map(([, , ms]) => ms)) / mostMs);
  return parts.map(([from, to, ms]) => [from, to, ms / faster]);
}

// The position after this time of a schedule, or undefined if it has ended.
export function positionAfter(schedule, passedMs) {
  let restMs = passedMs;
  for (const [from, to, ms] of schedule) {
    if (restMs < ms) return from === to ? to : between(from, to, Math.max(BEGUN, restMs / ms));
    restMs -= ms;
  }
}

// The time of a schedule at which it reaches a position.
export function msUntil(schedule, position) {
  const shareOf = (from, to) => (to < position ? 1 : Math.max(0, position - from));
  return sum(schedule.map(([from, to, ms]) => ms * shareOf(from, to)));
}
