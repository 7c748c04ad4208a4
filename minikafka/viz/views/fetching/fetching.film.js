// The film of Fetching. The time passes in it, and each sentence covers a stretch of that time.
//
//     events (fetching.events.js) ─► the first of each kind, with the other outcomes counted between them ─► steps

import { direct, fittingSteps } from "../../kit/view.director.js";
import { eventsOf, RANK, repeatsText } from "./fetching.events.js";
import { timetableOf, WITHIN_US } from "./fetching.moves.js";
import { SLACK_US, summaryOf } from "./fetching.words.js";

// What each kind of move counts for the director, and the same for the time that passes between moves.
const MOVES = { ask: 1 / 3, entry: 2 / 3, refusal: 2, answer: 1, poll: 1 };
const PASSING = { mostForRepeats: 4, gap: 1, least: 0.05 };
const WHOLE_WAIT_US = 3000; // a shorter stretch of time counts as a part of such a wait
const MOST_MOVES = 32; // that get a time of their own under one sentence
const BLINK_US = WITHIN_US.first / 2; // shows a sudden event, but no move of its µs

// ---- pace --------------------------------------------------------------------------------------

// The moves between two times. Of too many, only the answers remain, or none.
function movesBetween(moves, from, to) {
  const all = moves.filter(({ start, end }) => start < to && end > from);
  const answers = all.filter(({ kind }) => kind === "answer");
  return [all, answers, []].find(some => some.length <= MOST_MOVES);
}

// The steps from one time to another. Each move counts by itself, and the µs that pass share `waitMoves`.
function wayOf(moves, from, to, waitMoves) {
  const some = movesBetween(moves, from, to);
  const inner = some.flatMap(({ start, end }) => [start, end]).filter(time => from < time && time < to);
  const times = [...new Set([...inner, to])].sort((a, b) => a - b);
  return times.map((time, i) => {
    const before = times[i - 1] ?? from;
    const move = some.findLast(({ start, end }) => start <= before && time <= end);
    const passing = (waitMoves * (time - before)) / Math.max(WHOLE_WAIT_US, to - from);
    if (move) return { time, moves: Math.max(passing, MOVES[move.kind]) };
    return { time, moves: time - before < 1 ? 0 : Math.max(passing, PASSING.least) };
  });
}

// ---- what is told ------------------------------------------------------------------------------

const isOutcome = ({ fetch, poll, isFault }) => Boolean(fetch ?? poll ?? isFault);

// A state is told until the first of the `later` events begins, or the wait that belongs to that event.
function endOfState(scene, state, later) {
  const startOf = ({ from, wait }) => (wait?.from > state.from ? wait.from : from);
  const next = Math.min(state.to, scene.until, ...later.map(startOf));
  return Math.max(next, state.from + BLINK_US);
}

// One stretch for some `outcomes`, if there are any. `before` has the events that come before them.
function repeatsOf(scene, outcomes, before) {
  const areFirst = !before.some(event => event.fetch && !outcomes.includes(event));
  const sentence = repeatsText(scene, outcomes, areFirst);
  const waitMoves = Math.min(PASSING.mostForRepeats, outcomes.length);
  return sentence ? [{ from: 0, to: outcomes.at(-1).to, sentence, waitMoves }] : [];
}

// The `chosen` events as stretches of time, with a stretch for the other outcomes between them. A wait is never told
// without its end.
function stretchesOf(scene, events, chosen) {
  const shown = events.filter(event => chosen.includes(event) || isOutcome(event));
  const stretches = [];
  let untold = [];
  shown.forEach((event, i) => {
    const isWaitTold = chosen.includes(event.wait);
    if (!chosen.includes(event) && !isWaitTold)
      return untold.push(event.isState ? { ...event, to: event.from } : event);
    const stretch = { ...event, ...(!isWaitTold && event.joint) };
    if (event.isState) stretch.to = endOfState(scene, event, shown.slice(i + 1));
    // An outcome that ends while a fetch waits is seen during that wait, and is not counted.
    const earlier = untold.filter(({ to }) => to <= (event.poll ? event.to : stretch.from));
    stretches.push(...repeatsOf(scene, earlier, shown.slice(0, i)), stretch);
    untold = [];
  });
  return [...stretches, ...repeatsOf(scene, untold, shown)];
}

// ---- steps -------------------------------------------------------------------------------------

function stepsOf(scene, moves, stretches) {
  const steps = [{ time: scene.since }];
  const wayTo = (time, waitMoves) => wayOf(moves, steps.at(-1).time, Math.max(time, steps.at(-1).time), waitMoves);
  function tell(sentence, time, waitMoves, rank = RANK.plain) {
    steps.push(...wayTo(time, waitMoves).map(step => ({ ...step, isEarly: true })));
    Object.assign(steps.at(-1), { sentence, rank });
  }
  // The time before an event passes quickly, and the sentence before it stays.
  function pass(time) {
    if (steps.length > 1) steps.push(...wayTo(time, PASSING.gap));
    else tell("A fetch asks the broker for records.", time, PASSING.gap);
  }
  for (const { from, to, sentence, waitMoves = 0, rank, isState } of stretches) {
    if (from - steps.at(-1).time >= (isState ? BLINK_US : SLACK_US)) pass(from);
    tell(sentence, to, waitMoves, rank);
  }
  const end = scene.until + 1 - BLINK_US;
  if (!stretches.length) pass(end);
  steps.push(...wayTo(end, PASSING.gap));
  steps.at(-1).sentence = summaryOf(scene);
  return steps;
}

// The first event of each kind, by rank. A run with trouble is about that trouble, so its fetches are only counted.
function candidatesOf(events) {
  const firsts = events.filter(event => event === events.find(({ kind }) => kind === event.kind));
  const hasTrouble = firsts.some(({ rank }) => rank === RANK.trouble);
  return firsts.filter(({ rank }) => !hasTrouble || rank <= RANK.main).sort((a, b) => a.rank - b.rank);
}

// Besides its steps, the film has the `fetches` with their moves.
export function filmOfScene(scene) {
  const { fetches, moves } = timetableOf(scene);
  const events = eventsOf(scene, fetches);
  const stepsWith = some => stepsOf(scene, moves, stretchesOf(scene, events, some));
  return { key: "", steps: direct(fittingSteps(candidatesOf(events), stepsWith)), fetches };
}
