// The events that a replay of Batching may tell. Each has a `kind`, a `sentence`, and its `moves` (view.director.js).
//
// An *outcome*, such as a departure, has its `time`, and its sentence also tells the wait for it `since` then.
// A *state*, such as a blocked `send`, has no `time`. It lasts from `since` up to `until`, or for ever.

import { nameOf } from "../../kit/view.shapes.js";
import { counted, outagesIn, waitText } from "../../kit/view.timing.js";
import { causeOf, endOfWait, flightOf, isHeld, isUsual, LONG_US, PHASE, readyAt } from "./batching.places.js";
import { BLOCKS, obstacleText, SLOW_US, wordsFor } from "./batching.words.js";

const MOVES = { wait: 7, event: 1.5 };
const LONG_WAIT = { isTrouble: true, isWait: true, moves: MOVES.wait };

export const isState = event => event.time === undefined;

// How a batch gets its records.
function gatherText({ is_outside }, batch) {
  const { count, records, times } = batch;
  const who = count > 1 || !records[0] ? counted(count, "record") : nameOf(records[0]);
  if (endOfWait(batch) === times[0]) return `The producer puts ${who} into a batch.`;
  if (is_outside) return `A batch has ${who}, waiting since ${count > 1 ? "their timestamps" : "its timestamp"}.`;
  return `${who[0].toUpperCase()}${who.slice(1)} ${count > 1 ? "gather" : "waits"} in a batch.`;
}

// The batches that leave in one µs. The sentence is about the one that has made the others leave.
function departureOf(scene, batches) {
  const batch = batches.find(({ reason }) => reason !== "request") ?? batches[0];
  const { times, tries } = batch;
  const cause = causeOf(scene, batch);
  const { left } = tries[0];
  const event = { time: left + PHASE.left, isDeparture: true, batches, moves: MOVES.event };
  if (isHeld(scene, batch)) {
    const freed = batches.filter(each => [cause, "request"].includes(causeOf(scene, each)));
    const who = freed.length > 1 ? `${freed.length} batches leave` : "The batch leaves";
    const sentence = `${who}${wordsFor(cause).because}.`;
    return { ...event, since: left, kind: `freed ${cause}`, sentence, isTrouble: !isUsual(cause) };
  }
  const others = batches.length > 1 ? `, with ${counted(batches.length - 1, "other batch")}` : "";
  const sentence = `${gatherText(scene, batch)} It leaves${others}${wordsFor(cause).because}.`;
  return { ...event, since: times[0], kind: cause, sentence };
}

function departuresOf(scene) {
  const sent = scene.batches.filter(({ tries }) => tries.length);
  const times = new Set(sent.map(endOfWait));
  return [...times].map(time =>
    departureOf(
      scene,
      sent.filter(batch => endOfWait(batch) === time),
    ),
  );
}

// The waits of a batch that do not end in the usual way.
function waitsOf(scene, batch) {
  const { times, obstacle, tries } = batch;
  const [ready, until] = [readyAt(scene, batch), endOfWait(batch)];
  const isKept = isHeld(scene, batch) && ready < scene.until;
  const isTrouble = !isUsual(obstacle);
  const open = { kind: "open", since: times[0], until, sentence: gatherText(scene, batch), moves: MOVES.event };
  if (!isKept) return tries.length ? [] : [{ ...open, isNeeded: true }];
  const why = obstacleText(scene, obstacle);
  const sentence = why ? `A batch has to wait, because ${why}.` : "A batch is full, but cannot leave yet.";
  const held = {
    kind: `held ${obstacle}`,
    since: ready,
    until,
    sentence,
    ...(isTrouble ? LONG_WAIT : { moves: MOVES.event }),
  };
  return batch === scene.batches[0] && times[0] < ready ? [{ ...open, isNeeded: isTrouble }, held] : [held];
}

// The answer to one request of a batch, if it is an error or takes long.
function* answersOf(scene, batch, attempt) {
  const { ended, error } = attempt;
  const { since, until } = flightOf(scene, batch, attempt);
  const wait = waitText(until - since);
  const waits =
    ended && !error ? `A request waits ${wait} for its acknowledgement.` : "A request waits for its answer.";
  const outcome = { since, time: until, moves: MOVES.event };
  if (until - since >= LONG_US) yield { kind: "flight", since, until, sentence: waits, ...LONG_WAIT };
  else if (until - since >= SLOW_US) yield { ...outcome, kind: "answer", sentence: waits, isOptional: true };
  if (!error) return;
  const result = error === "no answer" ? "is left without an answer" : `gets the error ${error}`;
  const sentence = until - since >= SLOW_US ? `After ${wait}, a batch ${result}.` : `A batch ${result}.`;
  yield { ...outcome, kind: "error", sentence, isTrouble: true };
}

// What happens to a batch after it has first left, or instead of that.
function* fatesOf(scene, batch) {
  const { times, count, tries, outcome, ended } = batch;
  const some = counted(count, "record");
  const trouble = { isTrouble: true, moves: MOVES.event };
  for (const [i, attempt] of tries.entries()) {
    const sentence = `A batch of ${some} is sent again, to ${attempt.broker}.`;
    const time = attempt.left + PHASE.left;
    if (i)
      yield { ...trouble, kind: "retry", since: tries[i - 1].ended ?? attempt.left, time, sentence, isDeparture: true };
    yield* answersOf(scene, batch, attempt);
  }
  const givesUp = `After ${waitText(ended - times[0])}, the producer gives up on ${some}.`;
  if (outcome === "failed") yield { ...trouble, kind: outcome, since: times[0], time: ended, sentence: givesUp };
  if (outcome === "dropped")
    yield { ...trouble, kind: outcome, since: ended, sentence: "The producer dies, and its batches are gone." };
}

// Blocked calls of `send`, and brokers that do not run.
function* troublesOf(scene) {
  const trouble = { isTrouble: true, moves: MOVES.event };
  for (const { since, until, reason, error } of scene.blocks) {
    const sentence = `send() blocks, because ${BLOCKS[reason]}.`;
    if (until !== since) yield { kind: "block", since, until, sentence, ...LONG_WAIT };
    const after = until > since ? `After ${waitText(until - since)}, ` : "";
    if (error) yield { ...trouble, kind: "raise", since, time: until, sentence: `${after}send() raises ${error}.` };
  }
  for (const { since, until, broker, state } of outagesIn(scene)) {
    yield { ...trouble, kind: "outage", since, until, sentence: `${broker} is ${state}.` };
    if (until) yield { ...trouble, kind: "back", since: until, sentence: `${broker} runs again.` };
  }
}

// All events in their order. A state that begins in the µs of an outcome comes after it.
export function eventsOf(scene) {
  const ofBatches = scene.batches.flatMap(batch => [...waitsOf(scene, batch), ...fatesOf(scene, batch)]);
  const orderOf = ({ since, time }) => time ?? Math.max(since, scene.since) + PHASE.after;
  return [...troublesOf(scene), ...departuresOf(scene), ...ofBatches]
    .filter(event => orderOf(event) < scene.until + 1)
    .sort((a, b) => orderOf(a) - orderOf(b));
}
