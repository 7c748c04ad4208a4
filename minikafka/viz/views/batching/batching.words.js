// The labels and the sentences of Batching.

import { thousands } from "../../kit/drawing.js";
import { sum } from "../../kit/view.shapes.js";
import { counted, listed, outageText, waitText, were } from "../../kit/view.timing.js";

export const SLOW_US = 10e3; // a shorter wait for an answer is not mentioned
const MOST_CLAUSES = 5; // of reasons in the summary, where a trouble counts twice

// Why a batch leaves: its label, its words in the summary, and the end of a sentence in the replay. The
// obstacles that every new producer meets have no label.
const REASONS = {
  full: ["full", "became full", ", because it is full"],
  linger: ["after linger.ms", "waited for linger.ms", ", because linger.ms is over"],
  once: ["immediately", "left at once", " at once"],
  flush: ["on a flush", "left on a flush", ", because the producer flushes"],
  close: ["on close()", "left on close()", ", because the producer closes"],
  request: ["", "left with another batch", " in another batch’s request"],
  memory: ["to free memory", "left to free memory", " to free memory"],
  split: ["after a split", "came from a split batch", " as part of a larger one"],
  id: ["", "waited for a producer id", ", now that the producer has its id"],
  down: ["once a leader is reachable", "waited for a broker", ", now that a leader is reachable"],
  connection: ["", "waited for a connection", ", now that the producer is connected"],
  flight: ["once a request ends", "waited for an earlier request", ", now that an earlier request has ended"],
  order: ["after an earlier batch", "waited for an earlier batch", " after its wait for an earlier batch"],
  quota: ["once the quota allows", "waited for the quota", ", now that the quota allows it"],
  late: ["late", "waited longer than linger.ms", " later than linger.ms"],
  early: ["early", "left before linger.ms was over", " before linger.ms is over"],
};
export function wordsFor(reason) {
  const [label, past, because] = REASONS[reason] ?? ["", "left for an unknown reason", ""];
  return { label, past, because };
}
const are = count => (count === 1 ? "is" : "are");
export const BLOCKS = { memory: "buffer.memory is full", metadata: "it has not found the partition" };

// What keeps a batch that is ready, if that is known.
export function obstacleText({ most_in_flight: most }, obstacle) {
  const texts = {
    id: "the producer has no id yet",
    down: "no leader is reachable",
    connection: "the connection is not ready",
    flight: `${counted(most, "request")} ${are(most)} in flight`,
    order: "an earlier batch is unfinished",
    quota: "the quota is used up",
  };
  return texts[obstacle];
}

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
  const [first, ...others] = Object.entries(errors);
  if (!first) return "";
  const [error, count] = first;
  const opening = `${count > 1 ? counted(count, "batch") : "A batch"} got the error ${error}`;
  return `${listed([opening, ...others.map(([other, some]) => `${thousands(some)} got ${other}`)])}.`;
}

// The sentences about the records that were not simply acknowledged.
function outcomesText({ outcomes: { waiting, flying, failed, dropped, unknown }, unsent }) {
  return [
    failed && `The producer gave up on ${counted(failed, unsent === failed ? "unsent record" : "record")}.`,
    dropped && `The producer died with ${counted(dropped, "record")} not acknowledged.`,
    waiting && `${counted(waiting, "record")} still ${waiting === 1 ? "waits" : "wait"} in the producer.`,
    flying && `${counted(flying, "sent record")} ${are(flying)} not acknowledged yet.`,
    unknown && `${counted(unknown, "record")} got no acknowledgement.`,
  ];
}

function troublesOf(scene) {
  const { retried, duplicates, errors, blocked, raised } = scene.total;
  const isBlocked = scene.blocks.some(({ until, reason }) => until === null && reason !== "memory");
  return [
    outageText(scene),
    errorsText(errors),
    retried && `${counted(retried, "batch")} ${were(retried)} sent again.`,
    duplicates && `${counted(duplicates, "record")} ${were(duplicates)} written twice.`,
    ...outcomesText(scene.total),
    blocked && "send() blocked, because buffer.memory was full.",
    raised && `${counted(raised, "send")} raised an error.`,
    isBlocked && `send() blocks, because ${BLOCKS.metadata}.`,
  ].filter(Boolean);
}

// Why the batches have left, as the end of a sentence, or "" if that needs more than `most` clauses.
function reasonsText({ batches, reasons }, most) {
  const order = Object.keys({ ...REASONS, ...reasons }).filter(reason => reasons[reason]);
  if (!order.length || order.length > most) return "";
  function who(count) {
    if (order.length > 2) return thousands(count);
    if (count !== batches) return counted(count, "batch");
    return count > 1 ? "each" : "it";
  }
  const deeds = order.map(reason => `${who(reasons[reason])} ${wordsFor(reason).past}`);
  const overlap = sum(Object.values(reasons)) > batches ? " (some count twice)" : "";
  return `: ${listed(deeds)}${overlap}`;
}

export function summaryOf(scene) {
  const { records, batches, requests, slowest, outcomes } = scene.total;
  const troubles = troublesOf(scene);
  if (!batches) return troubles.join(" ");

  const shared = requests < batches ? `, in ${counted(requests, "request")}` : "";
  const why = reasonsText(scene.total, MOST_CLAUSES - 2 * troubles.length);
  const sent = `${counted(records, "record")} ${were(records)} sent in ${counted(batches, "batch")}${shared}${why}.`;
  const usual = outcomes.unconfirmed === records ? "With acks = 0, the broker does not answer." : longestText(scene);
  const slow = slowest >= SLOW_US && `A request waited up to ${waitText(slowest)} for its acknowledgement.`;
  return [sent, troubles.join(" ") || usual, slow].filter(Boolean).join(" ");
}
