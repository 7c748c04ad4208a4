// The captions and the summary of Fetching.

import { thousands } from "../../kit/drawing.js";
import { counted, listed, outageText, waitText } from "../../kit/view.timing.js";
import { bytesIn, HELD_US } from "./fetching.moves.js";

const MOST_CLAUSES = 5; // of reasons in the summary, where a piece of news counts twice
export const SLACK_US = 1e3; // by how much a wait may differ from its cause

// Why a fetch has ended: its shortest label, and its words in the summary.
const REASONS = {
  bytes: ["enough bytes", "had enough bytes"],
  limit: ["byte limit", "reached the byte limit"],
  time: ["time is over", "waited for fetch.max.wait.ms"],
  early: ["early", "returned early, with too few bytes"],
  range: ["out of range", "asked for an offset out of range"],
  error: ["error", "got an error"],
  lost: ["no answer"],
  closed: ["consumer stops"],
  disconnected: ["disconnected"],
  unplugged: ["listener closed"],
};

export const verbOf = ({ has_polls }) => (has_polls ? "got" : "fetched");

// ---- captions ----------------------------------------------------------------------------------

// Why a fetch has returned, from the longest wording to the shortest. A paused broker answers later than it should.
export function whyOf({ wait }, { reason, error, limit, since, until }) {
  const after = `after ${waitText(until - since)}`;
  if (reason === "time") return until - since < wait + SLACK_US ? [`${after} (fetch.max.wait.ms)`, after] : [after];
  return [{ bytes: "with enough bytes", limit: `full (${limit})`, error }[reason] ?? REASONS[reason][0]];
}

// The caption for some fetches in a row that have returned for the same reason.
export function captionOf([{ why, reason, error, back, bars }, ...others]) {
  const brief = [reason !== "bytes" && why.at(-1), REASONS[reason][0]];
  if (error || back === null) return [brief, "lost-text"];
  const who = others.length ? `${others.length + 1} fetches return` : "returns";
  const full = why.map(words => `${who} ${bars.length ? "" : "empty "}${words}`);
  return [[...full, !bars.length && `empty ${why.at(-1)}`, ...brief], reason === "time" ? "read-text" : "ink"];
}

// ---- the summary -------------------------------------------------------------------------------

function routeText([first, ...later]) {
  if (later.length > 2) return `It changed its broker ${later.length} times, and ended at ${later.at(-1)}.`;
  return later.length && `It fetched ${listed([`from ${first}`, ...later.map(name => `then from ${name}`)])}.`;
}

const resetIn = ({ fetches }) => fetches.find(({ jump, reason }) => jump && reason === "range")?.jump;

function jumpText(scene) {
  const reset = resetIn(scene);
  if (reset) return `Offset ${reset.from} was out of range, so it moved to ${reset.to}.`;
  const jump = scene.fetches.find(fetch => fetch.jump)?.jump;
  return jump && `The fetches jumped from offset ${jump.from} to ${jump.to}.`;
}

function unansweredText({ newest: { until, reason, bars }, least }) {
  if (until === null && bytesIn(bars) >= least) return "A fetch still waits."; // a limit or a pause holds it up
  if (until === null) return `A fetch still waits, with ${thousands(bytesIn(bars))} of ${counted(least, "byte")}.`;
  return reason === "waiting" && "An answer is on its way.";
}

function pollsText({ unpolled, are_refetched, held }) {
  const some = counted(unpolled, "record");
  if (!unpolled) return held >= HELD_US && `Records waited up to ${waitText(held)} for poll().`;
  return are_refetched ? `poll() had not returned ${some} until a later fetch.` : `poll() has not returned ${some}.`;
}

// The sentences about everything but the usual fetches.
const newsOf = scene =>
  [
    scene.start && `${scene.has_polls ? "Reading" : "Fetching"} began at offset ${scene.start}.`,
    routeText(scene.brokers),
    jumpText(scene),
    outageText(scene),
    scene.killed,
    scene.total.lost && `${counted(scene.total.lost, "fetch")} got no answer.`,
    unansweredText(scene),
    pollsText(scene.total),
  ].filter(Boolean);

const usualOf = ({ empty, longest }) => [
  empty && `${thousands(empty)} came back empty.`,
  longest !== null && `The longest wait of a record was ${longest < SLACK_US / 2 ? "under 1 ms" : waitText(longest)}.`,
];

// Why the fetches have returned, as the end of a sentence, or "" if that needs more than `most` clauses.
function reasonsText({ fetches, reasons }, most) {
  const who = count => (fetches === 1 ? "it" : thousands(count));
  const deeds = Object.keys(REASONS).flatMap(key => (reasons[key] ? [`${who(reasons[key])} ${REASONS[key][1]}`] : []));
  return deeds.length > most ? "" : `: ${listed(deeds)}`;
}

function resultsOf(scene) {
  const { total, brokers, has_other_brokers, overall } = scene;
  const news = newsOf(scene);
  const from = has_other_brokers && brokers.length === 1 ? ` from ${brokers[0]}` : "";
  if (!total.fetches) return [`No fetch has come back${from} in this time.`, ...news];
  const why = resetIn(scene) ? "" : reasonsText(total, MOST_CLAUSES - 2 * news.length);
  const some =
    has_other_brokers && !from ? `${thousands(total.fetches)} of its fetches` : counted(total.fetches, "fetch");
  return [
    `The consumer ${verbOf(scene)} ${counted(total.records, "record")}${from} with ${some}${why}.`,
    ...(news.length ? news : usualOf(total)),
    overall > total.records && `From all brokers, it ${verbOf(scene)} ${thousands(overall)}.`,
  ];
}

export const summaryOf = scene => [...resultsOf(scene), scene.waits].filter(Boolean).join(" ");
