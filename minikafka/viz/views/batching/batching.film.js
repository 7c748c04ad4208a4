// The film of Batching. The time passes in it, and each sentence covers a stretch of that time.
//
//     events (batching.events.js) ─► the first of each kind, with the other departures counted between them ─► steps

import { direct } from "../../kit/view.director.js";
import { sum } from "../../kit/view.shapes.js";
import { counted } from "../../kit/view.timing.js";
import { eventsOf, isState } from "./batching.events.js";
import { causeOf, PHASE, timesOf } from "./batching.places.js";
import { SLOW_US, summaryOf, wordsFor } from "./batching.words.js";

const MOST_USUAL = 3; // kinds of event that a run without trouble tells
const RANK = { trouble: 0, first: 1, later: 3, counted: 4 }; // comparable with those of Fetching
const MOST_BEFORE_ANSWER = 4; // steps of a film that has room to tell a slow acknowledgement
const MOST_TIMED_RECORDS = 30; // in a larger scene, the arrival of a record is no point on the way
const MOVES = { gap: 1.5, ending: 1 };
// The time for the records of a burst, for a departure and for the shortest pause, compared with that for a whole wait.
const SHARE = { burst: 1, leaving: 0.25, least: 0.06 };
const WHOLE_WAIT_US = 3000; // a shorter stretch of time counts as a part of such a wait

// ---- what is told ------------------------------------------------------------------------------

// One event for some `departures` that have no sentence of their own. `isFirst` says that no batch has left before.
function countedOf(scene, departures, isFirst) {
  const batches = departures.flatMap(departure => departure.batches ?? []);
  const count = batches.length;
  const retries = departures.filter(({ kind }) => kind === "retry").length;
  const [cause, ...otherCauses] = new Set(batches.map(batch => causeOf(scene, batch)));
  const how = otherCauses.length ? "" : wordsFor(cause).label;
  const one = isFirst ? "A batch leaves" : "Another batch leaves";
  const some = `${counted(count, isFirst ? "batch" : "more batch")} leave`;
  const sentences = [
    count && `${[count > 1 ? some : one, how].join(" ").trim()}.`,
    retries && `The producer makes ${counted(retries, "more attempt")}.`,
  ];
  return {
    since: departures[0].since,
    time: departures.at(-1).time,
    isDeparture: true,
    rank: RANK.counted,
    batches: departures.at(-1).batches,
    sentence: sentences.filter(Boolean).join(" "),
    moves: departures.length,
  };
}

// The `chosen` events, and between them the other departures as one event. Those during a long wait do not end it.
function withRepeats(scene, events, chosen) {
  const told = [];
  let untold = [];
  const isDuringWait = ({ time }) => told.at(-1)?.isWait && time < (told.at(-1).until ?? Infinity);
  function countUntold() {
    if (untold.length) told.push(countedOf(scene, untold, !told.some(({ isDeparture }) => isDeparture)));
    untold = [];
  }
  for (const event of events) {
    if (chosen.includes(event)) {
      countUntold();
      told.push(event);
    } else if (event.isDeparture && !isDuringWait(event)) untold.push(event);
  }
  countUntold();
  return told;
}

// The first event of each kind. A run with trouble is about that trouble, so its usual departures are only counted.
function candidatesOf(scene, events) {
  const firsts = events.filter(event => event === events.find(({ kind }) => kind === event.kind));
  const troubles = firsts.filter(({ isTrouble }) => isTrouble);
  const usual = firsts.filter(({ isOptional }) => !isOptional).slice(0, MOST_USUAL);
  const chosen = [...(troubles.length ? troubles : usual), ...firsts.filter(({ isNeeded }) => isNeeded)];
  if (withRepeats(scene, events, chosen).length > MOST_BEFORE_ANSWER) return chosen;
  // The last slow answer has the fewest other events in its wait.
  return [...chosen, ...events.filter(({ isOptional }) => isOptional).slice(-1)];
}

// ---- steps -------------------------------------------------------------------------------------

// When the sentence of a state gives way to that of the `next` event. They share the time in which both hold.
function endOfState({ until }, start, next) {
  const shared = next.since > start ? next.since : Math.floor((start + (next.time ?? next.since)) / 2);
  return Math.max(Math.floor(start) + PHASE.left, Math.min(until ?? Infinity, shared));
}

// The same for an outcome. A prompt acknowledgement belongs to its departure, unless something else comes first.
function endOfOutcome({ time, batches = [] }, start, next) {
  const [{ outcome, ended } = {}] = batches;
  const isPrompt = outcome === "acknowledged" && ended - time < SLOW_US && ended <= (next.time ?? next.since);
  return Math.max(start, time, isPrompt ? ended : time);
}

// The times at which several records enter the batches of one lane.
function burstsOf(batches) {
  const seen = new Set();
  const bursts = new Set();
  for (const { lane, times } of batches.filter(batch => !batch.is_untimed))
    for (const time of times) {
      if (seen.has(`${lane} ${time}`)) bursts.add(time);
      seen.add(`${lane} ${time}`);
    }
  return [...bursts];
}

// The times at which the pace of the film may change, in order. The way to the end of a PHASE has a `share` of its own.
function pointsOf({ batches }) {
  const records = batches.flatMap(({ times }) => times);
  const lefts = batches.flatMap(({ tries }) => tries.map(({ left }) => left));
  const bursts = burstsOf(batches);
  const plain = [...batches.flatMap(timesOf), ...bursts, ...(records.length > MOST_TIMED_RECORDS ? [] : records)];
  const shares = new Map([
    ...plain.map(time => [time, undefined]),
    ...lefts.map(time => [time + PHASE.entered, 0]),
    ...bursts.map(time => [time + PHASE.entered, SHARE.burst]),
    ...lefts.map(time => [time + PHASE.left, SHARE.leaving]),
  ]);
  return [...shares].map(([time, share]) => ({ time, share })).sort((a, b) => a.time - b.time);
}

// The steps from one time to another, which share some `moves`. The time passes evenly, apart from SHARE.
function wayOf(points, from, to, moves) {
  const way = points.filter(({ time }) => from < time && time <= to);
  if (way.at(-1)?.time !== to) way.push({ time: to });
  const crowding = Math.sqrt(way.filter(({ share }) => share === SHARE.leaving).length) || 1;
  const shares = way.map(({ time, share }, i) => {
    const us = time - (way[i - 1]?.time ?? from);
    return share === undefined ? Math.max(SHARE.least, us / Math.max(WHOLE_WAIT_US, to - from)) : share / crowding;
  });
  return way.map(({ time }, i) => ({ time, moves: (moves * shares[i]) / (sum(shares) || 1) }));
}

function stepsOf(scene, points, told) {
  const steps = [{ time: scene.since }];
  function tell({ sentence, moves, rank }, until) {
    const way = wayOf(points, steps.at(-1).time, until, moves).map(step => ({ ...step, isEarly: true }));
    Object.assign(way.at(-1), { sentence, rank });
    steps.push(...way);
  }
  told.forEach((event, i) => {
    // Nothing leaves in the time before an event begins, so that passes quickly.
    if (i && event.since >= steps.at(-1).time + 1)
      steps.push(...wayOf(points, steps.at(-1).time, event.since, MOVES.gap));
    const endOf = isState(event) ? endOfState : endOfOutcome;
    const usualRank = event.rank ?? (i ? RANK.later : RANK.first);
    const rank = event.isTrouble ? RANK.trouble : usualRank;
    tell({ ...event, rank }, endOf(event, steps.at(-1).time, told[i + 1] ?? { since: scene.until }));
  });
  const moves = steps.at(-1).time < scene.until ? MOVES.ending : 0;
  tell({ sentence: summaryOf(scene), moves }, scene.until + PHASE.left);
  return steps;
}

export function filmOfScene(scene) {
  const [points, events] = [pointsOf(scene), eventsOf(scene)];
  const told = withRepeats(scene, events, candidatesOf(scene, events));
  return { key: "", steps: direct(stepsOf(scene, points, told)) };
}
