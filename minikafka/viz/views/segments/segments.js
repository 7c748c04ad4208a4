// The first view of the segment browser: files fill and roll, and a search jumps by the index and then walks.

import {
  button,
  element,
  fileName,
  fitting,
  Picture,
  plural,
  shortened,
  sizeText,
  textWidth,
  thousands,
} from "../../widgets/drawing.js";
import { slider } from "../view.controls.js";
import { firstOrMore, FirstView, lastSentence, stillOf } from "../view.js";
import { between, CENTRED, partOf, READ, recordText, smooth, straightArrow, valueOf } from "../view.shapes.js";
import { arrowHead, callOut, DEAD, GROUNDS, pin } from "../../widgets/glyphs.js";
import detailed from "../../instruments/segment_browser/segment_browser.js";

const LEFT = 104;
const TALL = 28;
// The three stages of a search share the top line in these parts.
const COLUMNS = [0, 0.33, 0.7, 1];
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
const middleOf = row => 64 + row * 82;
const range = (first, end) => (end - first > 1 ? `${first}–${end - 1}` : `${first}`);
const offsetsText = (first, end) => `offset${end - first > 1 ? "s" : ""} ${range(first, end)}`;
const heldText = (first, end) => (end > first ? offsetsText(first, end) : "no records");
const cutText = ({ cause, offsets }) => `${cause} cut off ${offsetsText(...offsets)}`;

// ---- sentences ---------------------------------------------------------------------------------

function stepSentence(log, { kind, row, files, start, end, count, expired, cut, isOff }) {
  const file = files[row];
  const held = `${heldText(start, end)} in ${plural(count, "file")}`;
  const holds = `${log.name} has ${held}.`;
  if (kind === "begin") return holds;
  if (kind === "crash") return `${log.broker} loses power.`;
  if (kind === "cut") return `${cutText(cut)}.`;
  if (kind === "delete")
    return `${DELETED[file.deleted] ? "Retention" : "The broker"} deletes the whole file ${fileName(file.base)}.`;
  if (kind === "open") {
    const closed = files[row - 1]?.offsets.at(-1) === file.base && files[row - 1].closed;
    const why = { size: "The next batch does not fit. ", time: "The file is older than segment.ms. " }[closed];
    return `${why ?? ""}The broker begins ${fileName(file.base)}.`;
  }
  if ("compacted" in log) {
    const growth = log.later > 0 ? `it has grown to offset ${end + log.later - 1}, and ` : "";
    return `Before compaction, ${log.name} had ${held}. Since then, ${growth}compaction has removed ${plural(log.compacted, "record")}.`;
  }
  if (isOff) return `${holds} But ${log.broker} has lost power. Restart it to see which records have survived.`;
  const limits = Object.entries({ size: "full", time: "older than segment.ms" })
    .filter(([why]) => files.some(({ closed }) => closed === why))
    .map(([, words]) => words);
  const facts = [
    cut && `${cutText(cut)}.${end > cut.offsets[0] ? ` The next record got offset ${cut.offsets[0]} again.` : ""}`,
    files.some(({ base, deleted }) => !deleted && base < start) &&
      `The records before offset ${start} were deleted. Their bytes stay until their whole file is deleted.`,
    expired && `Retention has deleted ${plural(expired, "whole file")}.`,
    limits.length && `A new file began when the last one was ${limits.join(", or ")}.`,
  ];
  return [holds, ...facts.filter(Boolean).slice(0, 2)].join(" ");
}

function appendSentence({ files, limit }) {
  const { base, offsets, places, index } = files.at(-1);
  const offset = offsets.at(-1) - 1;
  if (base === offset)
    return `Record ${offset} did not fit into the last file. So the broker began a new one, and named it after that offset: ${fileName(base)}.`;
  const note = index.at(-1)?.[0] === offset ? " The index notes where this record begins." : "";
  return `Record ${offset} went to the end of ${fileName(base)}, which now has ${thousands(places.at(-1))} of ${thousands(limit)} bytes.${note}`;
}

function searchSentences(log, offset) {
  const { error, base, start, entry, first, walked, found, end, whyNotDrawn } = log.searches[offset];
  const now = log.steps.at(-1);
  const name = fileName(base);
  if (error === "COMPACTED") return [`Compaction has rewritten these files. Press “more” to find offset ${offset}.`];
  if (error) {
    const hasLast = offset >= now.start && now.end > now.start;
    const edge = hasLast ? `The last record has offset ${now.end - 1}` : `The log starts at offset ${now.start}`;
    return [
      `${edge}. For offset ${offset}, the broker returns ${error === "NONE" ? "no record yet" : `the error ${error}`}.`,
    ];
  }
  if (whyNotDrawn)
    return [
      `For offset ${offset}, the broker finds record ${found} in ${name}. The picture cannot draw this search, because ${whyNotDrawn}.`,
    ];
  const isSingle = end - first === walked + 1; // each batch on the way has one record
  const goal = end - found > 1 ? `the batch ${range(found, end)}` : `record ${found}`;
  const passed = isSingle ? plural(walked, "record") : `${walked} batch${walked > 1 ? "es" : ""}`;
  const place = isSingle && entry !== null ? `record ${first}` : `byte ${thousands(start)}`;
  const jump = entry === null ? `starts at ${place}` : `jumps by its index to ${place}`;
  const walk = walked ? `walks past ${passed} to ${goal}` : `finds ${goal} there`;
  return [
    `Where is offset ${offset}?`,
    `The broker picks ${name} by its name.`,
    `It ${jump}.`,
    `For offset ${offset}, the broker picks ${name} by its name, ${jump}, and ${walk}.`,
  ];
}

export function filmOf({ log, offset, last, is_built_in }) {
  const now = log.steps.at(-1);
  if (last === "no room")
    return {
      steps: [{ ...now, sentence: "The picture has no room for more records. Run the cell again to start over." }],
    };
  if (last === "find" && log.searches[offset]) {
    const steps = searchSentences(log, offset).map((sentence, stage) => ({
      ...now,
      sentence,
      stage,
      isEarly: stage < 3,
    }));
    return { key: is_built_in && `find ${offset}`, steps };
  }
  const steps = log.steps.map(step => ({ ...step, sentence: stepSentence(log, step) }));
  if (!is_built_in) return { key: false, steps };
  const arrival = { ...steps[0], sentence: `Record ${now.end - 1} arrives.` };
  return { key: `append ${now.end}`, steps: [arrival, { ...now, sentence: appendSentence(log), ms: 1500 }] };
}

// ---- the picture -------------------------------------------------------------------------------

// A row is as wide as a full file, unless all files are much smaller.
function scaleOf({ steps, limit }, width) {
  const most = Math.max(1, ...steps.flatMap(({ files }) => files.map(({ places }) => places.at(-1))));
  const bytes = most * 3 > limit ? Math.max(most, limit) : most * 1.3;
  return { x: byte => between(LEFT, width - 8, Math.min(1, byte / bytes)), room: Math.min(bytes, limit), limit };
}

function drawBatch(p, [left, right], y, words, look) {
  const wide = right - left;
  const gap = Math.min(1.5, wide / 8);
  const size = [14, 11].find(each => textWidth(words, each) <= wide - (words.includes(" ") ? 8 : 3));
  p.rect(left + gap, y - TALL / 2, Math.max(1, wide - 2 * gap), TALL, { rx: Math.min(7, wide / 5), ...look });
  if (size) p.text(left + wide / 2, y + 5, words, "ink", size, CENTRED);
}

// A box has its offsets, and its keys and values if they fit.
const batchesOf = ({ offsets, places, records }, x) =>
  offsets.slice(1).map((end, i) => {
    const [first, sides] = [offsets[i], places.slice(i, i + 2).map(x)];
    const ways = records?.[i].length ? [recordText, valueOf] : [];
    const full = ways.map(textOf => `${range(first, end)} · ${records[i].map(textOf).join(", ")}`);
    return { first, end, sides, words: fitting(full, sides[1] - sides[0] - 8, 11) || range(first, end) };
  });

// The pins of an index. Each has a label if there is room before the next one.
function drawIndex(p, entries, x, y) {
  if (entries.length) p.text(14, y + 35, "its index", "ink-2", 12);
  entries.forEach(([offset, byte], i) => {
    const room = (entries[i + 1] ? x(entries[i + 1][1]) : p.width) - x(byte) - 10;
    pin(p, x(byte), y + TALL / 2 + 4, y + 31);
    p.text(x(byte) + 6, y + 35, fitting([`${offset}: byte ${thousands(byte)}`, `${offset}`], room, 12), "ink-2", 12);
  });
}

function drawFile(p, file, y, { x, room, limit }, { start }, lookOf) {
  const { base, places, deleted } = file;
  const frame = deleted ? GROUNDS.gone : { fill: "raised", stroke: "edge" };
  p.text(14, y - 1, fileName(base), deleted ? "ink-3" : "ink", 14, { bold: 1 });
  p.text(14, y + 15, deleted ? "deleted" : sizeText(places.at(-1)), "ink-2", 12);
  p.rect(LEFT - 3, y - TALL / 2 - 4, x(Math.max(room, places.at(-1))) - LEFT + 6, TALL + 8, { rx: 6, ...frame });
  if (room < limit) {
    // The file's limit is beyond the picture, so its frame stays open.
    const share = `${Math.floor((100 * places.at(-1)) / limit) || "<1"}%`;
    const words = fitting([`${share} full →`, "→"], (p.width - LEFT) / 5 - 12, 12);
    p.rect(p.width - 13, y - TALL / 2 - 6, 12, TALL + 12, { fill: "surface" });
    if (!deleted) p.text(p.width - 16, y + 4, words, "ink-2", 12, { text_anchor: "end" });
  }
  for (const { first, end, words, sides } of batchesOf(file, x))
    drawBatch(p, sides, y, words, deleted || end <= start ? GROUNDS.gone : lookOf(first));
}

// What a file holds, and what has happened to it.
function drawFate(p, file, y, { x }, { cut, start, end }) {
  const { base, offsets, places, closed, deleted } = file;
  const at = cut?.offsets[0];
  const isCut = !deleted && base <= at && (at < offsets.at(-1) || !closed);
  const fates = deleted
    ? (DELETED[deleted] ?? ["deleted"])
    : (CLOSED[closed] ?? ["active: new records go here", "active"]);
  const held = heldText(deleted ? base : Math.max(base, start), offsets.at(-1));
  const loss = cut?.isLost ? "lost" : "gone";
  const refilled = end > at ? [`${cutText(cut)}; a new record has offset ${at} now`] : [];
  const wordings = isCut
    ? [...refilled, cutText(cut), `${loss}: ${range(...cut.offsets)}`]
    : [...fates.map(fate => `${held} · ${fate}`), ...fates];
  p.text(LEFT, y - 23, fitting(wordings, p.width - LEFT, 12), isCut ? "lost-text" : "ink-2", 12);
  if (!isCut || end > at || !cut.bytes) return;
  const sides = [places.at(-1), places.at(-1) + cut.bytes].map(x);
  drawBatch(p, sides, y, `${range(...cut.offsets)} ${loss}`, { fill: "lost-soft", ...DEAD });
}

// `stage` is 1 when the file is picked, 2 after the jump, and 3 after the walk.
function drawSearch(p, file, y, { x }, { start, entry, walked, found, end, bytes }, stage) {
  const line = { stroke: "read", stroke_width: 2 };
  const top = y - TALL / 2 - 2;
  const goal = x((bytes[0] + bytes[1]) / 2);
  p.line(3, 24, 3, between(24, y - 6, smooth(partOf(stage, 0, 1))), line);
  if (stage >= 1) arrowHead(p, 0, y - 6, 12, y - 6, "read", 7);
  if (stage > 1 && entry !== null)
    straightArrow(p, 70, y + 31, between(80, x(start) - 4, smooth(partOf(stage, 1, 2))), y + 31, "read");

  const centres = batchesOf(file, x).map(({ sides }) => between(...sides, 0.5));
  const hasRoom = goal - x(start) > 12 * walked; // otherwise one arc stands for all hops
  const stops = [...(hasRoom ? centres.filter(at => x(start) < at && at < x(bytes[0])) : [x(start)]), goal];
  for (let i = 1; i <= partOf(stage, 2, 2.9) * (stops.length - 1); i++) {
    const middle = (stops[i - 1] + stops[i]) / 2;
    p.path(["M", stops[i - 1] + 2, top, "Q", middle, top - 24, stops[i] - 2, top], line);
    arrowHead(p, middle, top - 24, stops[i] - 2, top, "read");
  }
  if (stage === 3) {
    const words = `found ${range(found, end)}`;
    const wide = textWidth(words, 13, true) + 8;
    drawBatch(p, bytes.map(x), y, "", { ...READ, fill: "none", stroke_width: 3.5 });
    p.text(goal + wide < p.width ? goal + 8 : stops[0] - wide, top - 7, words, "read-text", 13, { bold: 1 });
  }

  const stages = [
    ["pick the file by its name", "pick the file", "file"],
    entry === null ? [`start at byte ${thousands(start)}`, "start"] : [`jump to the index entry ${entry}`, "jump"],
    ...(walked ? [[`walk to ${range(found, end)}`, "walk"]] : []),
  ];
  stages.slice(0, Math.ceil(stage)).forEach((wordings, i) => {
    const [left, right] = COLUMNS.slice(i).map(part => between(150, p.width, part));
    callOut(p, `${i + 1}`, left + 10, 11);
    p.text(left + 24, 16, fitting(wordings, right - left - 24, 13), "ink", 13);
  });
}

function pictureOf({ log, offset, settings, is_built_in }, width, { step, next, part, index }, { steps }) {
  const p = new Picture(width);
  const scale = scaleOf(log, width);
  const search = "stage" in step && !("compacted" in log) ? log.searches[offset] : null;
  const isLast = index === steps.length - 1;
  const isNew = first => (is_built_in || !isLast ? first >= steps[index - 1]?.end : first === step.cut?.offsets[0]);
  const lookOf = first =>
    isLast && first === search?.found ? READ : isNew(first) ? GROUNDS.landing : GROUNDS.committed;
  const when = "compacted" in log ? ", before compaction" : step.isOff ? ": no power" : "";
  const heading = search ? `Find offset ${offset}` : `${log.name} on ${log.broker}${when}`;
  p.text(0, 16, shortened(heading, width, 14, true), search ? "read-text" : "ink", 14, { bold: 1 });
  step.files.forEach((file, row) => {
    const y = middleOf(row);
    const isSearched = file.base === search?.base && !file.deleted && !search.whyNotDrawn;
    const used = isSearched && search.entry !== null ? [[search.entry, search.start]] : [];
    const others = file.index.filter(([at]) => at !== used[0]?.[0]);
    // The arrow of a jump passes the earlier entries, so they lose their labels.
    const passed = step.stage + part > 1 ? others.filter(([at]) => at < used[0]?.[0]) : [];
    drawFile(p, file, y, scale, step, lookOf);
    for (const [, byte] of passed) pin(p, scale.x(byte), y + TALL / 2 + 4, y + 25);
    const labelled = [...used, ...others.slice(passed.length)].sort(([a], [b]) => a - b);
    if (!file.deleted) drawIndex(p, labelled, scale.x, y);
    if (isSearched) drawSearch(p, file, y, scale, search, step.stage + part);
    else drawFate(p, file, y, scale, step);
  });
  next.files.forEach((file, row) => {
    for (const { first, words, sides } of part && !file.deleted ? batchesOf(file, scale.x) : [])
      if (first >= step.end) drawBatch(p, sides, between(16, middleOf(row), smooth(part)), words, GROUNDS.landing);
  });
  if (is_built_in && log.files.length < 3) p.text(LEFT, middleOf(2), "Append records for a third file.", "ink-3", 13);
  // A slider for a segment's limits changes the number of files, but must not change the height.
  const rows = Math.max(log.files.length, is_built_in ? 3 : settings.includes("segment") ? 4 : 1);
  p.height = middleOf(rows - 1) + 40;
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Segments extends FirstView {
  constructor(model, el) {
    super(model, el, ["log", "offset", "last"], VIEW);
  }

  // All searches are stored, so this needs no kernel. `by` and `value` are for "more".
  find(offset) {
    this.save({ offset, last: "find", by: "offset", value: offset });
  }

  onPointer(x, y) {
    const { log } = this.state;
    const file = log.files.find((_, row) => Math.abs(y - middleOf(row)) < TALL);
    const after = file?.places.findIndex(byte => x < scaleOf(log, this.width).x(byte));
    if (after > 0) this.find(file.base + after - 1);
  }

  buildControls() {
    return [
      slider({
        stops: [...this.state.log.searches.keys()],
        wordsOf: offset => `find offset ${offset}`,
        value: () => this.state.offset,
        choose: offset => this.find(offset),
      }),
      button("append a record", () => this.ask("append")),
      element("small", {}, "You can also click a record."),
    ];
  }
}

export default firstOrMore(Segments, { segment_browser: detailed });
