// The events that a replay of Fetching may tell. Each has a `kind`, a `sentence`, and a `rank`, which is 0 for the most
// important ones. Its sentence is true `from` one time `to` another, and the time that passes there counts as `waitMoves`.
//
// A *state*, such as an outage, begins suddenly. It is told until the next event, and at most up to its `to`.
// An *outcome* is the end of a `fetch`, a `poll`, or a state that `isFault`. A film counts those that it does not tell.
// The end of a fetch may have a `wait`, which is an event too, and a `joint` form that tells both in one sentence.

import { counted, outagesIn } from "../../kit/view.timing.js";
import { bytesIn, hasMemory, isHeld, killsIn, turnsOf } from "./fetching.moves.js";
import { SLACK_US } from "./fetching.words.js";

export const RANK = { trouble: 0, main: 1, notable: 2, usual: 3, wait: 4, plain: 5 };
const WAIT_MOVES = { long: 8, usual: 5, joint: 3, memory: 3, outage: 5, state: 1 };
const MUCH_LONGER = 3; // times as long as the first wait of its kind

const stateOf = (kind, from, sentence, to = Infinity) => ({
  kind,
  from,
  to,
  sentence,
  isState: true,
  isFault: !["back", "restart", "jump"].includes(kind),
  rank: RANK.trouble,
  waitMoves: WAIT_MOVES[kind] ?? WAIT_MOVES.state,
});

// ---- a fetch at the broker ---------------------------------------------------------------------

// When a fetch stops waiting. If a batch ends the wait, that is the time of this batch.
function endOfWait(scene, { since, until, reason, bars }) {
  const last = bars.at(-1)?.time;
  const isEndedByBatch = ["bytes", "limit"].includes(reason) && last > since && until - last < SLACK_US;
  return { end: isEndedByBatch ? last : (until ?? scene.until), isEndedByBatch };
}

const hasWaited = (scene, fetch) => endOfWait(scene, fetch).end - fetch.since >= SLACK_US;
const kindOf = (scene, fetch) => `${fetch.reason} ${fetch.bars.length > 0} ${hasWaited(scene, fetch)}`;

const isFirst = (scene, { ask }) => ask.start < scene.since + 1;
const subjectOf = (scene, fetch) => (isFirst(scene, fetch) ? "The fetch" : "The next fetch");

function waitSentence(scene, fetch, to) {
  const bytes = bytesIn(fetch.bars.filter(({ time }) => time < to));
  const who = subjectOf(scene, fetch);
  if (bytes >= scene.least || to - fetch.since > scene.wait + SLACK_US) return `${who} waits for its answer.`;
  return bytes ? `${who} has too few bytes, so it waits.` : `${who} finds nothing to read, so it waits.`;
}

// The wait of a fetch, as long as its broker runs.
function waitOf(scene, fetch) {
  const outages = outagesIn(scene).filter(it => it.broker === fetch.broker && (it.until ?? Infinity) > fetch.since);
  const to = Math.min(endOfWait(scene, fetch).end, ...outages.map(({ since }) => since));
  if (to - fetch.since < SLACK_US) return null;
  const sentence = waitSentence(scene, fetch, to);
  const hasRecords = fetch.bars.some(({ time }) => time < to);
  const kind = `wait ${kindOf(scene, fetch)}`;
  const rank = fetch.error || fetch.back === null ? RANK.main : RANK.wait;
  return { kind, from: fetch.ask.end, to, sentence, rank, waitMoves: WAIT_MOVES.usual, hasRecords };
}

// A later wait is told too if it keeps records much longer than the first wait of its kind.
function markLongest(waits) {
  const lengthOf = ({ from, to }) => to - from;
  const [longest] = waits.filter(wait => wait.hasRecords).sort((a, b) => lengthOf(b) - lengthOf(a));
  if (!longest || lengthOf(longest) < MUCH_LONGER * lengthOf(waits.find(({ kind }) => kind === longest.kind))) return;
  const sentence = longest.sentence.replace(/\.$/, " much longer.");
  Object.assign(longest, { kind: "long wait", sentence, rank: RANK.main, waitMoves: WAIT_MOVES.long });
}

function cargoOf({ records, bars }) {
  if (!bars.length) return "empty";
  return records ? counted(records, "record") : "only bytes that poll() skips";
}

function limitSentence({ limit, partition_limit }, fetch) {
  const returns = `The fetch returns ${cargoOf(fetch)}.`;
  const areSeveral = fetch.left_behind?.bars.length > 1;
  const which = partition_limit && fetch.limit !== "fetch.max.bytes" ? "a partition's" : "the";
  if (limit && fetch.bars.length === 1 && bytesIn(fetch.bars) > limit)
    return `The first batch exceeds the byte limit, but comes whole. The ${areSeveral ? "others stay" : "next one stays"} behind.`;
  if (areSeveral) return `${returns} More batches would exceed ${which} byte limit, and stay behind.`;
  return `${returns} The next batch would exceed ${which} byte limit, and stays behind.`;
}

function bytesSentence(scene, fetch) {
  const { isEndedByBatch } = endOfWait(scene, fetch);
  const cargo = cargoOf(fetch);
  if (!fetch.bars.length) return "The fetch returns empty.";
  if (!isEndedByBatch && !hasWaited(scene, fetch)) return `The fetch finds enough bytes, and returns ${cargo} at once.`;
  if (!isEndedByBatch) return `The fetch has enough bytes, and returns ${cargo}.`;
  const haveAllArrived = fetch.until - fetch.bars[0].time < SLACK_US;
  if (scene.least > 1 || !haveAllArrived) return `Now the fetch gets enough bytes, and returns ${cargo}.`;
  const what = { 0: "A batch arrives", 1: "A record arrives" }[fetch.records] ?? `${cargo} arrive`;
  return `${what}, so the fetch returns at once.`;
}

function answerSentence(scene, fetch) {
  const cargo = cargoOf(fetch);
  const sentences = {
    bytes: () => bytesSentence(scene, fetch),
    limit: () => limitSentence(scene, fetch),
    time: () => `fetch.max.wait.ms is over, so the fetch returns ${cargo}.`,
    early: () => `The fetch has too few bytes, but returns ${cargo}.`,
    range: () => `The log has no offset ${fetch.refused}, so the fetch fails.`,
    error: () => `The fetch gets the error ${fetch.error}.`,
  };
  return sentences[fetch.reason]();
}

const GOALS = { bytes: "it has enough bytes", limit: "it reaches the byte limit", time: "fetch.max.wait.ms is over" };

// One sentence for the wait of a fetch and its end.
function jointOf(scene, fetch, wait) {
  const goal = GOALS[fetch.reason];
  const sentence = `${subjectOf(scene, fetch)} waits until ${goal}, and returns ${cargoOf(fetch)}.`;
  return wait && goal && { from: wait.from, sentence, waitMoves: WAIT_MOVES.joint };
}

function rankOf(scene, fetch) {
  if (fetch.error) return RANK.trouble;
  if (fetch.reason === "limit") return RANK.main;
  if (fetch.reason !== "bytes" || isFirst(scene, fetch)) return RANK.notable;
  return hasWaited(scene, fetch) ? RANK.usual : RANK.plain;
}

// How a fetch ends. If a poll takes all its records at once, that poll is a part of this event.
function* endsOf(scene, fetch, wait) {
  const { answer, ask, back, until, polls } = fetch;
  if (!answer) return;
  if (back === null) {
    const isExplained = [...killsIn(scene), ...outagesIn(scene)].some(it => (it.time ?? it.since) === until);
    if (!isExplained) yield stateOf("lost", answer.start, "No answer to this fetch reaches the consumer.");
    return;
  }
  const prompt = polls?.length === 1 && polls[0].time === back && !polls[0].left && polls[0].move;
  const from = Math.max(ask.end, endOfWait(scene, fetch).end);
  const sentence = answerSentence(scene, fetch);
  const outcome = { fetch, wait, joint: jointOf(scene, fetch, wait), rank: rankOf(scene, fetch) };
  yield { ...outcome, kind: kindOf(scene, fetch), from, to: (prompt || answer).end, sentence };
}

// ---- its records in the consumer ---------------------------------------------------------------

// A fetch with many polls has only some of them, and those do not account for all the records that were there `before`.
function pollSentence({ count, left }, before, hasWait) {
  if (before - count > left) return "The records wait in memory, and each poll() takes some of them.";
  if (!hasWait && !left) return `poll() takes ${counted(count, "record")} from memory.`;
  if (!hasWait) return `poll() takes ${counted(count, "record")}, and leaves the rest in memory.`;
  if (left) return `The records wait in memory, until poll() takes ${count} of them.`;
  if (count === 1) return "The record waits in memory, until poll() takes it.";
  return "The records wait in memory, until poll() takes them.";
}

// Whether a poll takes records of several fetches, so that the numbers of one of them are not the poll's.
const isShared = ({ fetches }, { time }) =>
  fetches.filter(({ polls }) => polls?.some(it => it.time === time)).length > 1;

function* pollsOf(scene, { answer, polls, records, done }) {
  const common = { rank: RANK.usual, waitMoves: WAIT_MOVES.memory };
  let from = answer.end;
  for (const [i, poll] of polls.entries()) {
    const hasWait = poll.time - from >= SLACK_US / 2;
    const sentence = isShared(scene, poll)
      ? "The records of several fetches wait in memory, and one poll() takes from them."
      : pollSentence(poll, polls[i - 1]?.left ?? records, hasWait);
    if (hasWait || poll.left || i > 0)
      yield { ...common, kind: `poll ${hasWait}`, from, to: poll.move.end, sentence, poll };
    from = poll.move.end;
  }
  if (polls.at(-1)?.left !== 0 && done - from >= SLACK_US)
    yield {
      ...common,
      kind: "unpolled",
      from,
      to: done,
      sentence: "Fetched records stay in memory, and no poll() takes them.",
    };
}

// ---- all events --------------------------------------------------------------------------------

function* troublesOf(scene) {
  for (const { since, until, broker, state } of outagesIn(scene)) {
    yield stateOf("outage", Math.max(since, scene.since), `${broker} is ${state}.`, until ?? Infinity);
    if (until) yield stateOf("back", until, `${broker} runs again.`);
  }
  for (const { to, time } of turnsOf(scene)) yield stateOf(`turn ${to}`, time, `The consumer now fetches from ${to}.`);
  for (const { time, how, restart } of killsIn(scene)) {
    yield stateOf(how, time, `${scene.client} ${how}.`, restart ?? Infinity);
    if (restart) yield stateOf("restart", restart, `${scene.client} restarts.`);
  }
  for (const { jump } of scene.fetches)
    if (jump) yield stateOf("jump", jump.time, `The next fetch asks for offset ${jump.to} instead of ${jump.from}.`);
}

// All events in their order. A state that begins when a wait ends comes after that wait.
export function eventsOf(scene, fetches) {
  const ownWaits = fetches.map(fetch => waitOf(scene, fetch));
  const waits = ownWaits.filter(Boolean);
  markLongest(waits);
  const ends = fetches.flatMap((fetch, i) => [...endsOf(scene, fetch, ownWaits[i])]);
  const polls = hasMemory(scene) ? fetches.filter(isHeld).flatMap(fetch => [...pollsOf(scene, fetch)]) : [];
  const orderOf = ({ isState, from, to }) => (isState ? from : to);
  return [...waits, ...ends, ...polls, ...troublesOf(scene)]
    .filter(event => orderOf(event) < scene.until + 1)
    .sort((a, b) => orderOf(a) - orderOf(b));
}

// ---- repeats -----------------------------------------------------------------------------------

const HOW = { bytes: "with enough bytes", limit: "at the byte limit", time: "after fetch.max.wait.ms" };

// What some fetches have in common.
function howOf(fetches) {
  const [{ reason, records }] = fetches;
  if (fetches.some(fetch => fetch.reason !== reason)) return "";
  if (fetches.every(({ bars, error }) => !bars.length && !error)) return " empty";
  const isAlike = reason === "bytes" && records > 0 && fetches.every(fetch => fetch.records === records);
  if (isAlike) return `${fetches.length > 1 ? ", each" : ""} with ${counted(records, "record")}`;
  return reason in HOW ? ` ${HOW[reason]}` : "";
}

function repeatedFetchesText(scene, fetches, areFirst) {
  const s = fetches.length > 1 ? "" : "s";
  const one = areFirst ? "A fetch" : "Another fetch";
  const who = s ? one : counted(fetches.length, areFirst ? "fetch" : "more fetch");
  if (fetches.every(({ error }) => error)) return `${who} fail${s}.`;
  const waits = fetches.every(fetch => hasWaited(scene, fetch)) ? `wait${s} and ` : "";
  return `${who} ${waits}return${s}${howOf(fetches)}.`;
}

// The sentence for some `outcomes` that are not told one by one. `areFirst` says that no fetch has returned before.
export function repeatsText(scene, outcomes, areFirst) {
  const fetches = outcomes.flatMap(({ fetch }) => fetch ?? []);
  const polls = outcomes.some(({ poll }) => poll) && "poll() takes records from memory.";
  const sentences = [fetches.length && repeatedFetchesText(scene, fetches, areFirst), polls].filter(Boolean);
  if (outcomes[0]?.poll) sentences.reverse();
  if (outcomes.some(({ isFault }) => isFault)) sentences.unshift("More trouble follows.");
  return sentences.join(" ");
}
