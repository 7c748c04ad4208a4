// The film of Batching. The time passes in it, and each sentence covers a stretch of that time.
//
//     scene ─► events ─► the first of each kind, with the other departures counted between them ─► steps
//
// An event with a `time` is an outcome, such as a departure, and its sentence also tells the wait for it `since`
// then. One without is a state, such as a blocked `send`. Its sentence stays `until` it ends, or the next one begins.

import { duration, nameOf, sum } from "../view.shapes.js";
import { counted, outagesIn, waitText } from "../view.timing.js";
import { endOfWait, isUsual, LONG_US, readyAt, timesOf } from "./batching.places.js";
import { BLOCKS, obstacleText, SLOW_US, summaryOf, wordsFor } from "./batching.words.js";

// A batch leaves in no time. So that its arrow can grow, the film gives it a fraction of that µs.
export const LEAVING_US = 0.5;
const SLACK_US = 100; // as in scene.py
const MOST_TOLD = { troubles: 7, usual: 3 }; // kinds of event
const MOST_BEFORE_ANSWER = 4; // steps of a film that has room to tell a slow acknowledgement
const MOST_TIMED_RECORDS = 30; // in a larger scene, the arrival of a record is no point on the way
const MS = { wait: 6000, event: 1200, repeat: 800, mostRepeats: 7000, gap: 600, ending: 1000 };
const LONG_WAIT = { isTrouble: true, isWait: true, ms: MS.wait };
// Parts of a sentence's time: for its departures, and the least for a pause between two points, however short.
const SHARE = { leaving: 0.25, least: 0.06 };

// ---- events ------------------------------------------------------------------------------------

const isHeld = (scene, batch) =>
  endOfWait(batch) > readyAt(scene, batch) + SLACK_US &&
  (obstacleText(scene, batch.obstacle) || batch.reason === "full");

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
  const { times, tries, reason, obstacle } = batch;
  const { left } = tries[0];
  const event = { time: left + LEAVING_US, batches, ms: MS.event };
  if (isHeld(scene, batch)) {
    const who = batches.length > 1 ? `${batches.length} batches leave` : "The batch leaves";
    const sentence = `${who}${wordsFor(obstacle)[2]}.`;
    return { ...event, since: left, kind: `freed ${obstacle}`, sentence, isTrouble: !isUsual(obstacle) };
  }
  const others = batches.length > 1 ? `, with ${counted(batches.length - 1, "other batch")}` : "";
  const sentence = `${gatherText(scene, batch)} It leaves${others}${wordsFor(reason)[2]}.`;
  return { ...event, since: times[0], kind: reason, sentence };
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
  const open = { kind: "open", since: times[0], until, sentence: gatherText(scene, batch), ms: MS.event };
  if (!isKept) return tries.length ? [] : [{ ...open, isNeeded: true }];
  const why = obstacleText(scene, obstacle);
  const sentence = why ? `A batch has to wait, because ${why}.` : "A batch is full, but cannot leave yet.";
  const held = {
    kind: `held ${obstacle}`,
    since: ready,
    until,
    sentence,
    ...(isTrouble ? LONG_WAIT : { ms: MS.event }),
  };
  return batch === scene.batches[0] && times[0] < ready ? [{ ...open, isNeeded: isTrouble }, held] : [held];
}

// From when until when a request has no answer.
const flightOf = (scene, batch, { left, ended }) => ({
  since: left,
  until: batch.outcome === "unconfirmed" ? left : (ended ?? batch.ended ?? scene.until),
});

// The answer to one request of a batch, if it is an error or takes long.
function* answersOf(scene, batch, attempt) {
  const { ended, error } = attempt;
  const { since, until } = flightOf(scene, batch, attempt);
  const wait = waitText(until - since);
  const waits =
    ended && !error ? `A request waits ${wait} for its acknowledgement.` : "A request waits for its answer.";
  const outcome = { since, time: until, ms: MS.event };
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
  const trouble = { isTrouble: true, ms: MS.event };
  for (const [i, attempt] of tries.entries()) {
    const sentence = `A batch of ${some} is sent again, to ${attempt.broker}.`;
    const time = attempt.left + LEAVING_US;
    if (i) yield { ...trouble, kind: "retry", since: tries[i - 1].ended ?? attempt.left, time, sentence, batches: [] };
    yield* answersOf(scene, batch, attempt);
  }
  const givesUp = `After ${waitText(ended - times[0])}, the producer gives up on ${some}.`;
  if (outcome === "failed") yield { ...trouble, kind: outcome, since: times[0], time: ended, sentence: givesUp };
  if (outcome === "dropped")
    yield { ...trouble, kind: outcome, since: ended, sentence: "The producer dies, and its batches are gone." };
}

// Blocked calls of `send`, and brokers that do not run.
function* troublesOf(scene) {
  const trouble = { isTrouble: true, ms: MS.event };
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
function eventsOf(scene) {
  const ofBatches = scene.batches.flatMap(batch => [...waitsOf(scene, batch), ...fatesOf(scene, batch)]);
  const orderOf = ({ since, time }) => time ?? Math.max(since, scene.since) + 1.5 * LEAVING_US;
  return [...troublesOf(scene), ...departuresOf(scene), ...ofBatches]
    .filter(event => orderOf(event) < scene.until + 1)
    .sort((a, b) => orderOf(a) - orderOf(b));
}

// ---- what is told ------------------------------------------------------------------------------

// One event for some `departures` that have no sentence of their own. `isFirst` says that no batch has left before.
function countedOf(departures, isFirst) {
  const count = sum(departures.map(({ batches }) => batches.length));
  const retries = departures.filter(({ kind }) => kind === "retry").length;
  const [how] = departures.every(({ kind }) => kind === departures[0].kind) ? wordsFor(departures[0].kind) : [""];
  const one = isFirst ? "A batch leaves" : "Another batch leaves";
  const some = `${counted(count, isFirst ? "batch" : "more batch")} leave`;
  const sentences = [
    count && `${[count > 1 ? some : one, how].join(" ").trim()}.`,
    retries && `The producer makes ${counted(retries, "more attempt")}.`,
  ];
  return {
    since: departures[0].since,
    time: departures.at(-1).time,
    batches: departures.at(-1).batches,
    sentence: sentences.filter(Boolean).join(" "),
    ms: Math.min(MS.mostRepeats, MS.repeat * departures.length),
  };
}

// The `chosen` events, and between them the other departures as one event. Those during a long wait do not end it.
function withRepeats(events, chosen) {
  const told = [];
  let untold = [];
  const isDuringWait = ({ time }) => told.at(-1)?.isWait && time < (told.at(-1).until ?? Infinity);
  function countUntold() {
    if (untold.length) told.push(countedOf(untold, !told.some(({ batches }) => batches)));
    untold = [];
  }
  for (const event of events) {
    if (chosen.includes(event)) {
      countUntold();
      told.push(event);
    } else if (event.batches && !isDuringWait(event)) untold.push(event);
  }
  countUntold();
  return told;
}

// A run with trouble is about that trouble, so its usual departures are only counted.
function toldOf(events) {
  const firsts = events.filter(event => event === events.find(({ kind }) => kind === event.kind));
  const troubles = firsts.filter(({ isTrouble }) => isTrouble).slice(0, MOST_TOLD.troubles);
  const usual = firsts.filter(({ isOptional }) => !isOptional).slice(0, MOST_TOLD.usual);
  const chosen = [...(troubles.length ? troubles : usual), ...firsts.filter(({ isNeeded }) => isNeeded)];
  const told = withRepeats(events, chosen);
  if (told.length > MOST_BEFORE_ANSWER) return told;
  // The last slow answer has the fewest other events in its wait.
  return withRepeats(events, [...chosen, events.findLast(({ isOptional }) => isOptional)]);
}

// ---- steps -------------------------------------------------------------------------------------

// When the sentence of a state gives way to that of the `next` event. They share the time in which both hold.
function endOfState({ until }, start, next) {
  const shared = next.since > start ? next.since : Math.floor((start + (next.time ?? next.since)) / 2);
  return Math.max(Math.floor(start) + LEAVING_US, Math.min(until ?? Infinity, shared));
}

// The same for an outcome. A prompt acknowledgement belongs to its departure, unless something else comes first.
function endOfOutcome({ time, batches = [] }, start, next) {
  const [{ outcome, ended } = {}] = batches;
  const isPrompt = outcome === "acknowledged" && ended - time < SLOW_US && ended <= (next.time ?? next.since);
  return Math.max(start, time, isPrompt ? ended : time);
}

// The times at which the pace of the film may change.
function pointsOf({ batches }) {
  const records = batches.flatMap(({ times }) => times);
  const departures = batches.flatMap(({ tries }) => tries.map(({ left }) => left + LEAVING_US));
  const all = [...batches.flatMap(timesOf), ...departures, ...(records.length > MOST_TIMED_RECORDS ? [] : records)];
  return [...new Set(all)].sort((a, b) => a - b);
}

// The steps from one time to another, which take `ms` together. The time passes evenly, apart from SHARE.
function wayOf(points, from, to, ms) {
  const times = [...points.filter(time => from < time && time < to), to];
  const lengths = times.map((time, i) => time - (times[i - 1] ?? from));
  const isLeaving = i => lengths[i] === LEAVING_US && !Number.isInteger(times[i]);
  const leavings = times.filter((_, i) => isLeaving(i)).length;
  const shares = lengths.map((us, i) =>
    isLeaving(i) ? SHARE.leaving / Math.sqrt(leavings) : Math.max(SHARE.least, us / (to - from || 1)),
  );
  return times.map((time, i) => ({ time, ms: (ms * shares[i]) / sum(shares) }));
}

export function filmOfScene(scene) {
  const points = pointsOf(scene);
  const steps = [{ time: scene.since }];
  function tell(sentence, until, ms) {
    const way = wayOf(points, steps.at(-1).time, until, ms).map(step => ({ ...step, isEarly: true }));
    way.at(-1).sentence = sentence;
    steps.push(...way);
  }
  toldOf(eventsOf(scene)).forEach((event, i, told) => {
    // Nothing leaves in the time before an event begins, so that passes quickly.
    if (i && event.since >= steps.at(-1).time + 1) steps.push(...wayOf(points, steps.at(-1).time, event.since, MS.gap));
    const endOf = event.time === undefined ? endOfState : endOfOutcome;
    tell(event.sentence, endOf(event, steps.at(-1).time, told[i + 1] ?? { since: scene.until }), event.ms);
  });
  tell(summaryOf(scene), scene.until + LEAVING_US, steps.at(-1).time < scene.until ? MS.ending : 0);
  return { key: "", steps };
}

// ---- the timer ---------------------------------------------------------------------------------

const AWAITED = { down: "a leader", flight: "a free request slot", order: "an earlier batch", quota: "the quota" };

// A wait without a deadline. Its timer shows how much of it has passed.
function elapsedTimer(what, since, until, now) {
  const waited = duration(now - since);
  return until > since && { part: (now - since) / (until - since), wordings: [`${what}: ${waited}`, waited] };
}

function lingerTimer({ linger }, batch, now) {
  const leftUs = batch.times[0] + linger - now;
  const left = `${duration(leftUs)} left`;
  const isFull = batch.reason === "full" && now >= batch.closed;
  const running = isFull ? [`full, with ${left}`, "full"] : [`linger.ms: ${left}`, left];
  return { part: 1 - leftUs / linger, wordings: leftUs > 0 ? running : ["linger.ms is over", "over"] };
}

// The timer of the most important wait at a time, if there is a wait: the `part` that has passed, and its `wordings`.
export function timerAt(scene, time) {
  const now = Math.floor(time);
  const lasts = (since, until) => since <= time && time <= (until ?? Infinity);
  const block = scene.blocks.find(({ since, until }) => lasts(since, until));
  if (block) return elapsedTimer("send() waits", block.since, block.until ?? scene.until, now);

  const waiting = scene.batches.filter(batch => lasts(batch.times[0], endOfWait(batch) + LEAVING_US));
  const [batch] = waiting.sort((a, b) => endOfWait(a) - endOfWait(b));
  if (batch) {
    const hasLinger = scene.linger > 0 && batch.reason !== "unknown";
    const isLingering = now <= readyAt(scene, batch) || endOfWait(batch) <= readyAt(scene, batch) + SLACK_US;
    if (hasLinger && isLingering) return lingerTimer(scene, batch, now);
    const what = batch.obstacle in AWAITED ? `waits for ${AWAITED[batch.obstacle]}` : "waits";
    return elapsedTimer(what, batch.times[0], Math.min(scene.until, endOfWait(batch)), now);
  }
  const flights = scene.batches.flatMap(each => each.tries.map(attempt => flightOf(scene, each, attempt)));
  const flight = flights.find(({ since, until }) => until - since >= LONG_US && lasts(since, until));
  return flight && elapsedTimer("waits for an answer", flight.since, flight.until, now);
}
