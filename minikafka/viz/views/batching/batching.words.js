// The labels and the sentences of Batching.

import { thousands } from "../../widgets/drawing.js";
import { nameOf } from "../view.shapes.js";
import { counted, listed, outageText, sum, waitText, were } from "../view.timing.js";

export const SLOW_US = 10e3; // a shorter wait for an answer is not mentioned

// Why a batch leaves: its label, its words in the summary, and the end of its step's sentence. An obstacle
// needs no label here, because it is written above its batch.
const REASONS = {
  full: ["full", "became full", ". It is full"],
  linger: ["after linger.ms", "waited for linger.ms", ", because linger.ms is over"],
  once: ["immediately", "left at once", " at once"],
  flush: ["on a flush", "left on a flush", ", because the producer flushes"],
  close: ["on close()", "left on close()", ", because the producer closes"],
  request: ["", "left with another batch", " in another batch’s request"],
  memory: ["to free memory", "left to free memory", " to free memory"],
  split: ["after a split", "came from a split batch", " as part of a larger one"],
  id: ["", "waited for a producer id", ", now that the producer has its id"],
  down: ["", "waited for a broker", ", now that a broker can take it"],
  connection: ["", "waited for a connection", ", now that the producer is connected"],
  flight: ["", "waited for an earlier request", ", now that an earlier request has ended"],
  order: ["", "waited for an earlier batch", " after its wait for an earlier batch"],
  quota: ["", "waited for the quota", ", now that the quota allows it"],
  late: ["late", "waited longer than linger.ms", " later than linger.ms"],
  early: ["early", "left before linger.ms was over", " before linger.ms is over"],
};
export const wordsFor = reason => REASONS[reason] ?? ["", "left for an unknown reason", ""];
export const BLOCKS = { memory: "buffer.memory is full", metadata: "it has not found the partition" };

// What keeps a batch that is ready, if that is known.
export const obstacleText = ({ most_in_flight: most }, obstacle) =>
  ({
    id: "the producer has no id yet",
    down: "no leader is reachable",
    connection: "the connection is not ready",
    flight: `${counted(most, "request")} ${most === 1 ? "is" : "are"} in flight`,
    order: "an earlier batch is unfinished",
    quota: "the quota is used up",
  })[obstacle];

export const endOfWait = ({ tries, ended }) => tries[0]?.left ?? ended ?? Infinity;

function longestText({ total: { longest, obstacle, slowest }, most_in_flight: most, is_outside }) {
  if (longest === null) return "";
  const wait = longest < 1e3 ? "under 1 ms" : waitText(longest);
  if (is_outside) return `The longest wait was ${wait}, counted from a record’s timestamp to its request.`;
  if (!longest) return slowest < SLOW_US ? "No record waited." : "";
  const where = slowest < SLOW_US ? "" : " in the producer";
  const why = obstacle === "flight" ? `, with ${counted(most, "request")} in flight` : "";
  return `The longest wait${where} was ${wait}${why}.`;
}

function errorsText(errors) {
  const parts = Object.entries(errors).map(([error, count], i) =>
    i
      ? `${thousands(count)} got ${error}`
      : `${count > 1 ? counted(count, "batch") : "A batch"} got the error ${error}`,
  );
  return parts.length && `${listed(parts)}.`;
}

export function summaryOf(scene) {
  const { total, blocks } = scene;
  const { records, batches, requests, reasons, slowest, retried, outcomes, unsent, errors, blocked, raised } = total;
  const { waiting, flying, failed, dropped, unconfirmed, unknown } = outcomes;
  const troubles = [
    outageText(scene),
    errorsText(errors),
    retried && `${counted(retried, "batch")} ${were(retried)} sent again.`,
    total.duplicates && `${counted(total.duplicates, "record")} ${were(total.duplicates)} written twice.`,
    failed && `The producer gave up on ${counted(failed, unsent === failed ? "unsent record" : "record")}.`,
    dropped && `The producer died with ${counted(dropped, "record")} not acknowledged.`,
    waiting && `${counted(waiting, "record")} still ${waiting === 1 ? "waits" : "wait"} in the producer.`,
    flying && `${counted(flying, "sent record")} ${flying === 1 ? "is" : "are"} not acknowledged yet.`,
    unknown && `${counted(unknown, "record")} got no acknowledgement.`,
    blocked && "send() blocked, because buffer.memory was full.",
    raised && `${counted(raised, "send")} raised an error.`,
    blocks.some(({ until, reason }) => until === null && reason !== "memory") &&
      `send() blocks, because ${BLOCKS.metadata}.`,
  ].filter(Boolean);
  if (!batches) return troubles.join(" ");

  const order = Object.keys({ ...REASONS, ...reasons }).filter(reason => reasons[reason]);
  const who = count => (count === batches ? (count > 1 ? "each" : "it") : counted(count, "batch"));
  const deeds = order.map(
    reason => `${order.length > 2 ? thousands(reasons[reason]) : who(reasons[reason])} ${wordsFor(reason)[1]}`,
  );
  const shared = requests < batches ? `, in ${counted(requests, "request")}` : "";
  const overlap = sum(Object.values(reasons)) > batches ? " (some count twice)" : "";
  const why = !deeds.length || deeds.length + 2 * troubles.length > 5 ? "" : `: ${listed(deeds)}${overlap}`;
  const ending =
    troubles.join(" ") || (unconfirmed === records ? "With acks = 0, the broker does not answer." : longestText(scene));
  const slow = slowest >= SLOW_US && `A request waited up to ${waitText(slowest)} for its acknowledgement.`;
  const sent = `${counted(records, "record")} ${were(records)} sent in ${counted(batches, "batch")}${shared}${why}.`;
  return [sent, ending, slow].filter(Boolean).join(" ");
}

function* eachEvent({ batches, blocks, is_outside }) {
  for (const batch of batches) {
    const { times, records, count, reason, closed, tries, outcome, ended } = batch;
    const some = counted(count, "record");
    const first = records[0] ? nameOf(records[0]) : "a record";
    const opening = is_outside ? `This is the timestamp of ${first}.` : `The producer puts ${first} into a new batch.`;
    if (!batch.is_untimed) yield [times[0], "open", opening];
    const isHeld = reason === "full" && closed < endOfWait(batch);
    if (isHeld) yield [closed, "held", "A batch is full, but cannot leave yet."];
    for (const [i, { left, ended, error, broker }] of tries.entries()) {
      if (i) yield [left, "retry", `A batch of ${some} is sent again, to ${broker}.`];
      else yield [left, reason, `A batch of ${some} leaves${wordsFor(isHeld ? batch.obstacle : reason)[2]}.`];
      if (error) yield [ended, "error", `A batch gets ${error === "no answer" ? error : `the error ${error}`}.`];
    }
    const endings = {
      acknowledged: `The broker has acknowledged ${some}.`,
      failed: `The producer gives up on ${some}.`,
      dropped: "The producer dies, and its batches are gone.",
    };
    if (endings[outcome]) yield [ended, `${outcome} ${tries.length > 1}`, endings[outcome]];
  }
  for (const { since, until, reason, error } of blocks) {
    if (until !== since) yield [since, "block", `send() blocks, because ${BLOCKS[reason]}.`];
    if (error) yield [until, "raise", `send() raises ${error}.`];
  }
}

export const eventsOf = scene => [...eachEvent(scene)];
