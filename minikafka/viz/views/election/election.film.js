// The film of an election: the parts of its replay (election.parts.js), and the points on the way to each.

import { lengthOf, LONGEST_FILM_MS, readingMs } from "../view.director.js";
import { sum } from "../view.shapes.js";
import { LONG_US, partsOf } from "./election.parts.js";
import { progressOf, TRIP_US } from "./election.steps.js";

const MS = { round: 1200, mostWait: 8000, toFault: 400, leastLastVote: 2400, mostLastVote: 8000, margin: 50 };
const AFTERMATH = { mostUs: 1_500_000, shareOfWait: 0.25 };
const SLOW_MOTION = 2; // a wait takes at least this many times as long as in the run, up to `mostWait`
const PAUSE_SHARE = 0.7; // the time for a long pause within a part, compared with that for a message's trip
// What a film shows if it has the time. One that is too long gives these up, in this order.
const DETAILS = [
  "preVoteAlone", // otherwise a pre-vote that succeeds is told with its vote
  "laterWaits", // the first wait after each fault, and not only the first of all
  "usualFailures", // otherwise most failed pre-votes are only counted, if a vote follows
  "announcement", // a sentence for the winner's message
  "silence", // how long a follower has had no news
  "opening", // the quiet moment before the first fault
  "lastVote", // otherwise the winning vote plays under the summary, which tells it too
];

// A message takes milliseconds and a timer seconds, so each departure and arrival is a point on the way to its part.
function timesOf({ steps, arrows }) {
  const ofArrows = arrows.flatMap(({ sent, freed, arrived, until }) => {
    return freed ? [sent, Math.min(freed, sent + TRIP_US), freed, arrived] : [sent, arrived, until ?? arrived];
  });
  return [...new Set([...steps.map(step => step.time), ...ofArrows])].sort((a, b) => a - b);
}

// The points from a time to a part. Each arrow grows at the same speed, however long its message takes.
function wayTo(part, from) {
  const times = [...timesOf(part).filter(time => from < time && time < part.time), part.time];
  const shares = times.map((time, i) => {
    const before = times[i - 1] ?? from;
    const grown = part.arrows.map(arrow => progressOf(arrow, time) - progressOf(arrow, before));
    return Math.max(PAUSE_SHARE * Math.min(1, (time - before) / LONG_US), ...grown);
  });
  const waitMs = Math.min(MS.mostWait, (SLOW_MOTION * (part.time - from)) / 1000);
  const wholeMs = part.isWait ? waitMs : MS.round;
  const way = times.map((time, i) => ({
    time,
    ms: (wholeMs * shares[i]) / (sum(shares) || 1),
    goal: part,
    isEarly: true,
  }));
  way.at(-1).sentence = part.sentence;
  return way;
}

// The point to which the picture moves on while the sentence of a sudden part is read: until the `next` part begins.
function aftermathOf(part, next) {
  const { time } = part;
  let until = timesOf(next).find(each => each >= time) ?? next.time;
  if (next.isWait) until = time + (next.time - time) * AFTERMATH.shareOfWait;
  if (next.isSudden) until = next.time - 1;
  const end = Math.min(until, next.time, time + AFTERMATH.mostUs);
  return { time: Math.max(time, end), ms: readingMs(part.sentence), goal: part };
}

function pointsFor(parts) {
  const [first] = parts;
  const steps = first.isSudden ? [] : [{ time: Math.min(first.time, ...timesOf(first)), goal: first }];
  parts.forEach((part, i) => {
    const { time, sentence } = part;
    const from = steps.at(-1)?.time;
    if (!part.isSudden) return steps.push(...wayTo(part, from));
    steps.push({ time, sentence, ms: time - from > LONG_US ? MS.toFault : 0, goal: part });
    if (parts[i + 1]) steps.push(aftermathOf(part, parts[i + 1]));
  });
  return steps;
}

// The same points, with all the time that is left for the last part, within the limits for a winning vote.
function withSlowEnd(points) {
  const { goal } = points.at(-1);
  const spareMs = LONGEST_FILM_MS - MS.margin - lengthOf(points) + MS.round;
  const slower = Math.max(MS.leastLastVote, Math.min(MS.mostLastVote, Math.floor(spareMs))) / MS.round;
  return points.map(point => (point.goal === goal && point.isEarly ? { ...point, ms: point.ms * slower } : point));
}

// The film's steps for those of an election, as detailed as the time allows. Each has its part as its `goal`.
export function filmStepsOf(scene, steps) {
  const pointsWith = details => pointsFor(partsOf(scene, steps, Object.fromEntries(details.map(it => [it, true]))));
  let points;
  for (const first of DETAILS.keys()) {
    points = pointsWith(DETAILS.slice(first));
    if (lengthOf(points) <= LONGEST_FILM_MS) return points;
  }
  // The winning vote gives up its sentence only if that is enough.
  const briefest = withSlowEnd(pointsWith([]));
  return lengthOf(briefest) <= LONGEST_FILM_MS ? briefest : points;
}
