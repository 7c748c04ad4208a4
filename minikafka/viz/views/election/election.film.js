// The film of an election: the parts of its replay (election.parts.js), and the points on the way to each.

import { direct, fittingSteps } from "../../kit/view.director.js";
import { LONG_US, partsOf } from "./election.parts.js";
import { progressOf, TRIP_US } from "./election.steps.js";

// How much each thing moves, in trips of a message. `pause` is a long one within a part, and `rest` is the quiet
// end of a theatre's run, in which the reader needs room to choose a moment.
const MOVES = { trip: 1, pause: 0.7, secondOfWait: 2.5, announcement: 1.5, fetch: 0.35, rest: 4 };
const AFTERMATH = { mostUs: 1_500_000, shareOfWait: 0.25 };
// What a film shows if it has the time, from the most important on.
const DETAILS = [
  "opening", // the quiet moment before the first fault
  "lastAsk", // otherwise the sentence of the deciding vote leaves out its pre-vote
  "silence", // how long a follower has had no news
  "announcement", // a sentence for the winner's message
  "usualFailures", // otherwise most failed pre-votes are only counted, if a vote follows
  "laterWaits", // the first wait after each fault, and not only the first of all
  "preVoteAlone", // otherwise a pre-vote that succeeds is told with its vote
];

// A message takes milliseconds and a timer seconds, so each departure and arrival is a point on the way to its part.
function timesOf({ steps, arrows }) {
  const ofArrows = arrows.flatMap(({ sent, freed, arrived, until }) => {
    return freed ? [sent, Math.min(freed, sent + TRIP_US), freed, arrived] : [sent, arrived, until ?? arrived];
  });
  return [...new Set([...steps.map(step => step.time), ...ofArrows])].sort((a, b) => a - b);
}

// How much moves between two times of a part. Each arrow grows at the same speed, however long its message takes.
function movesOf({ arrows, isWait, isQuiet, summaries, steps }, from, to) {
  if (steps.at(-1)?.isRest) return Math.min(MOVES.rest, (to - from) / 1e6);
  if (isWait) return (MOVES.secondOfWait * (to - from)) / 1e6;
  const grown = arrows.map(arrow => progressOf(arrow, to) - progressOf(arrow, from));
  const kind = (summaries && "announcement") || (isQuiet && "fetch") || "trip";
  return MOVES[kind] * Math.max(MOVES.pause * Math.min(1, (to - from) / LONG_US), ...grown);
}

// The points from a time to a part.
function wayTo(part, from) {
  const { sentence, rank } = part;
  const times = [...timesOf(part).filter(time => from < time && time < part.time), part.time];
  const isEarly = Boolean(sentence);
  const way = times.map((time, i) => ({ time, moves: movesOf(part, times[i - 1] ?? from, time), goal: part, isEarly }));
  if (sentence) Object.assign(way.at(-1), { sentence, rank });
  return way;
}

// The point to which the picture moves on while the sentence of a sudden part is read: until the `next` part begins.
function aftermathOf(part, next) {
  const { time } = part;
  let until = timesOf(next).find(each => each >= time) ?? next.time;
  if (next.isWait) until = time + (next.time - time) * AFTERMATH.shareOfWait;
  if (next.isSudden) until = next.time - 1;
  const end = Math.min(until, next.time, time + AFTERMATH.mostUs);
  return { time: Math.max(time, end), goal: part };
}

function pointsFor(parts) {
  const [first] = parts;
  const steps = first.isSudden ? [] : [{ time: Math.min(first.time, ...timesOf(first)), goal: first }];
  parts.forEach((part, i) => {
    const { time, sentence, rank } = part;
    const from = steps.at(-1)?.time;
    if (!part.isSudden) return steps.push(...wayTo(part, from));
    steps.push({ time, sentence, rank, moves: time - from > LONG_US ? 1 : 0, goal: part });
    if (parts[i + 1]) steps.push(aftermathOf(part, parts[i + 1]));
  });
  return steps;
}

// The film's steps for those of an election, as detailed as the time allows. Each has its part as its `goal`.
export function filmStepsOf(scene, steps, focusUs) {
  const pointsWith = details => pointsFor(partsOf(scene, steps, Object.fromEntries(details.map(it => [it, true]))));
  return direct(fittingSteps(DETAILS, pointsWith), focusUs);
}
