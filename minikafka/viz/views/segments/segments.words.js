// The sentences and the labels of Segments.

import { fileName, plural, thousands } from "../../kit/drawing.js";
import { duration } from "../../kit/view.shapes.js";
import { overdueUs } from "./segments.ruler.js";

// Why a file was closed or deleted: in full, and for a narrow picture.
const CLOSED = {
  size: ["closed: the next batch did not fit", "full"],
  time: ["closed: older than segment.ms", "closed by age"],
  other: ["closed"],
};
const DELETED = {
  "retention.ms": ["deleted: its newest record was older than retention.ms", "deleted by age"],
  "retention.bytes": ["deleted: the log was larger than retention.bytes", "deleted by size"],
};
const OLD_LIMIT = ["deleted by retention, which had another limit then", "deleted by an old limit"];
const ROLLS = { size: "The next batch does not fit. ", time: "The file is older than segment.ms. " };
export const REFUSALS = { size: ["the next batch does not fit", "full"], time: ["older than segment.ms", "too old"] };
export const CHECKING = ["recovery checks each batch", "checking"];
const CAUSES = { power: "A power failure", truncation: "A truncation", recovery: "Recovery" };
const DOWN = { crashed: ": no power", killed: ": killed", stopped: ": shut down" };
const DEATHS = { crashed: ", after a power failure", killed: ", after it was killed" };

export const range = (first, end) => (end - first > 1 ? `${first}–${end - 1}` : `${first}`);
const offsetsText = (first, end) => `offset${end - first > 1 ? "s" : ""} ${range(first, end)}`;
export const heldText = (first, end) => (end > first ? offsetsText(first, end) : "no records");
export const cutText = ({ cause, offsets }) => `${CAUSES[cause]} cut off ${offsetsText(...offsets)}`;
const contentsText = ({ start, end, count }) =>
  heldText(start, end) + (end > start ? ` in ${plural(count, "file")}` : "");
const joined = (...sentences) => sentences.filter(Boolean).join(" ");

// ---- labels ------------------------------------------------------------------------------------

// What the heading adds to the names of the log and its broker.
export function conditionText(log, { kind, isOff, down, death, checked }) {
  if ("compacted" in log) return ", before compaction";
  if (checked !== undefined) return ": restarting";
  if (isOff) return DOWN.crashed;
  const [present, past] = [DOWN[down], DEATHS[death]];
  return (kind === "end" ? (past ?? present) : (present ?? past)) ?? "";
}

// The wordings for a file's state. The reason of the file `before` it is not repeated.
export function stateTexts({ closed, deleted, hadOtherLimit }, before = {}) {
  const isNew = before.closed !== closed || before.deleted !== deleted || before.hadOtherLimit !== hadOtherLimit;
  if (deleted) return (isNew && (hadOtherLimit ? OLD_LIMIT : DELETED[deleted])) || ["deleted"];
  if (closed) return CLOSED[isNew ? closed : "other"];
  return ["active: new records go here", "active"];
}

// ---- the replay --------------------------------------------------------------------------------

export const holdsSentence = (log, step) => `${log.name} has ${contentsText(step)}.`;

export const activeRow = ({ files }) => files.findLastIndex(({ closed, deleted }) => !closed && !deleted);

// The file that a step has closed for its newest one, if both have a row.
export function closedBy({ files }) {
  const old = files.at(-2);
  return old?.offsets.at(-1) === files.at(-1).base && old.closed ? old : undefined;
}

export const openSentence = step =>
  `${ROLLS[closedBy(step)?.closed] ?? ""}The broker begins ${fileName(step.files.at(-1).base)}.`;

function deleteSentence(before, step) {
  const count = step.removed - before.removed;
  const file = step.files.find(
    ({ base, deleted }) => deleted && before.files.some(old => old.base === base && !old.deleted),
  );
  const who = step.expired - before.expired === count ? "Retention" : "The broker";
  const what = count === 1 && file ? `the whole file ${fileName(file.base)}` : plural(count, "whole file");
  return `${who} deletes ${what}.`;
}

function crashSentence({ broker }, { loss }) {
  if (!loss) return `${broker} loses power.`;
  return `${broker} loses power before ${offsetsText(...loss.offsets)} can reach the disk${loss.torn.length ? " in full" : ""}.`;
}

// What the operating system has copied to the disk between the last flush and a power failure.
export function copySentence({ files, loss }) {
  const [flushed] = files.at(-1).flushed;
  const [end] = loss.offsets;
  const whole = end > flushed && offsetsText(flushed, end);
  const copied = [whole, loss.torn.length && `a part of the ${whole ? "next batch" : `batch at offset ${end}`}`];
  return `The operating system copies ${copied.filter(Boolean).join(" and ")} to the disk.`;
}

// Whether a restarted broker checks the log, and has any bytes to check in the active file.
export const isChecked = step => step.recovers && (step.loss?.place ?? step.files[activeRow(step)]?.places.at(-1)) > 0;

// The check of the log after a restart is told only once.
export function eventSentence(log, before, step, isCheckTold) {
  const check = isChecked(step) ? ", and checks the log for damage" : "";
  const sentences = {
    open: () => openSentence(step),
    delete: () => deleteSentence(before, step),
    crashed: () => crashSentence(log, step),
    killed: () => `${log.broker} is killed.`,
    stopped: () => `${log.broker} shuts down.`,
    started: () => `${log.broker} restarts${isCheckTold ? " again" : check}.`,
    cut: () => `${cutText(step.cut)}.`,
    trim: () => `The records before offset ${step.start} are deleted.`,
    limit: () => "A retention limit is changed.",
  };
  return sentences[step.kind]();
}

function crossingSentence(unit, stays) {
  const crossing = unit === "ms" ? "The oldest file crosses retention.ms" : "The log grows beyond retention.bytes";
  return stays ? `${crossing}, but nothing is deleted yet.` : `${crossing}.`;
}

function clausesOf(broker, { opened, removed, outages, restarts, cuts }) {
  const verbs = [outages && "goes down", restarts && "restarts"].filter(Boolean).join(" and ");
  return [
    opened > 0 && (opened > 1 ? `${opened} new files begin` : "a new file begins"),
    removed && (removed > 1 ? `${removed} files are deleted` : "a file is deleted"),
    verbs && `${broker} ${verbs}${restarts > 1 ? ` ${restarts} times` : ""}`,
    cuts && "the log is cut",
  ].filter(Boolean);
}

function sentenceFrom(clauses) {
  const text = [clauses.slice(0, -1).join(", "), clauses.at(-1)].filter(Boolean).join(", and ");
  return text && `${text.replace(/^(a|the) /, words => words[0].toUpperCase() + words.slice(1))}.`;
}

// What happens between two events that have their own sentences. `tally` counts it; see segments.film.js.
export function stretchSentence({ broker }, tally, { isFirst, crossedUnit }) {
  const clauses = clausesOf(broker, crossedUnit ? { ...tally, opened: 0 } : tally);
  if (crossedUnit) return joined(crossingSentence(crossedUnit, !tally.hasDeleted), sentenceFrom(clauses));
  if (!tally.batches) return sentenceFrom(clauses) || `The clock advances by ${duration(tally.us)}.`;
  if (tally.isOverdue && !clauses.length && tally.batches > 1) clauses.push("still nothing is deleted");
  if (tally.batches === 1) return sentenceFrom(["A batch arrives", ...clauses]);
  if (isFirst && !clauses.length) return "Each batch goes to the end of the active file.";
  return sentenceFrom([isFirst ? "Batches arrive" : "More batches arrive", ...clauses]);
}

// ---- the still picture -------------------------------------------------------------------------

function compactionSentence(log, step) {
  const growth = log.later > 0 ? `it has grown to offset ${step.end + log.later - 1}, and ` : "";
  return `Before compaction, ${log.name} had ${contentsText(step)}. Since then, ${growth}compaction has removed ${plural(log.compacted, "record")}.`;
}

function lossFacts({ files, start, end, expired, cut }) {
  const [found, size] = cut?.torn ?? [];
  return [
    cut && `${cutText(cut)}.${end > cut.offsets[0] ? ` The next record got offset ${cut.offsets[0]} again.` : ""}`,
    files.some(({ base, deleted }) => !deleted && base < start) &&
      `The records before offset ${start} were deleted. Their bytes stay until their whole file is deleted.`,
    expired && `Retention has deleted ${plural(expired, "whole file")}.`,
    found && `A batch was torn: the disk had only ${thousands(found)} of its ${thousands(size)} bytes.`,
  ];
}

function fileFacts({ files, end }, ruler) {
  const overdue = ruler && overdueUs(ruler);
  const [flushed] = files.at(-1)?.flushed ?? [];
  const limits = Object.entries({ size: "full", time: "older than segment.ms" })
    .filter(([why]) => files.some(({ closed }) => closed === why))
    .map(([, words]) => words);
  return [
    overdue && `The oldest batch is ${duration(overdue)} old, which is more than retention.ms.`,
    flushed < end && `The broker has not flushed ${offsetsText(flushed, end)}.`,
    limits.length && `A new file began when the last one was ${limits.join(", or ")}.`,
  ];
}

export function endSentence(log) {
  const step = log.steps.at(-1);
  const holds = holdsSentence(log, step);
  if ("compacted" in log) return compactionSentence(log, step);
  if (step.isOff) return `${holds} But ${log.broker} has lost power. Restart it to see which records have survived.`;
  const facts = [...lossFacts(step), ...fileFacts(step, log.rulers[log.steps.length - 1])];
  return joined(holds, ...facts.filter(Boolean).slice(0, 2));
}

export function appendSentence({ files, limit }) {
  const { base, offsets, places, index } = files.at(-1);
  const offset = offsets.at(-1) - 1;
  if (base === offset)
    return `Record ${offset} did not fit into the last file. So the broker began a new one, and named it after that offset: ${fileName(base)}.`;
  const note = index.at(-1)?.[0] === offset ? " The index notes where this record begins." : "";
  return `Record ${offset} went to the end of ${fileName(base)}, which now has ${thousands(places.at(-1))} of ${thousands(limit)} bytes.${note}`;
}

// ---- a search ----------------------------------------------------------------------------------

export const searchIn = (log, offset) => log.timeSearch ?? log.searches[offset];

function errorSentence({ start, end }, offset, { error, damage, timestamp }) {
  if (damage)
    return `The search stops at byte ${thousands(damage.bytes[0])} of ${fileName(damage.base)}: ${damage.reason}.`;
  if (timestamp !== undefined)
    return `No record has timestamp ${timestamp} or a later one, so the broker returns offset -1.`;
  if (error === "COMPACTED")
    return `Compaction has rewritten these files. SegmentBrowser can find offset ${offset} in them.`;
  const hasLast = offset >= start && end > start;
  const beginning = `The log ${end > start ? "" : "is empty, and "}starts at offset ${start}`;
  const edge = hasLast ? `The last record has offset ${end - 1}` : beginning;
  return `${edge}. For offset ${offset}, the broker returns ${error === "NONE" ? "no record yet" : `the error ${error}`}.`;
}

function jumpAndWalk({ start, entry, first, walked, found, end }) {
  const isSingle = end - first === walked + 1; // each batch on the way has one record
  const goal = end - found > 1 ? `the batch ${range(found, end)}` : `record ${found}`;
  const batches = `${walked} batch${walked > 1 ? "es" : ""}`;
  const place = isSingle && entry !== null ? `record ${first}` : `byte ${thousands(start)}`;
  return [
    entry === null ? `starts at ${place}` : `jumps by its index to ${place}`,
    walked ? `walks past ${isSingle ? plural(walked, "record") : batches} to ${goal}` : `finds ${goal} there`,
  ];
}

// What is unusual about a search in a directory.
function remarksOn({ found, wrongEntry, damage }, offset) {
  return [
    wrongEntry !== undefined && `The index entry for offset ${wrongEntry} is wrong, so it is not used.`,
    offset !== null && found > offset && `Offset ${offset} is gone, as after compaction, so this batch is the next.`,
    damage && "Its CRC is wrong. The broker sends it unchecked, and a consumer rejects it.",
  ];
}

function timeSentences(search) {
  const { base, timestamp, timeEntry, record } = search;
  const [jump, walk] = jumpAndWalk(search);
  const hint =
    timeEntry === null ? "The time index has no valid earlier entry" : `The time index gives offset ${timeEntry}`;
  const result = `The broker ${walk}. Offset ${record[0]}, with timestamp ${record[1]}, is the first record from ${timestamp} on.`;
  return [
    `Which is the first record from timestamp ${timestamp} on?`,
    `The broker picks ${fileName(base)}, the first file with such a record.`,
    `${hint}. The broker ${jump}.`,
    joined(result, ...remarksOn(search, null)),
  ];
}

export function searchSentences(log, offset) {
  const search = searchIn(log, offset);
  if (search.error) return [errorSentence(log.steps.at(-1), offset, search)];
  if (log.timeSearch) return timeSentences(search);
  const name = fileName(search.base);
  if (search.whyNotDrawn)
    return [
      `For offset ${offset}, the broker finds record ${search.found} in ${name}. The picture cannot draw this search, because ${search.whyNotDrawn}.`,
    ];
  const [jump, walk] = jumpAndWalk(search);
  const pick = "passed" in search ? `${name} because ${fileName(search.passed)} ends too early` : `${name} by its name`;
  return [
    `Where is offset ${offset}?`,
    `The broker picks ${pick}.`,
    `It ${jump}.`,
    joined(`For offset ${offset}, the broker picks ${pick}, ${jump}, and ${walk}.`, ...remarksOn(search, offset)),
  ];
}
