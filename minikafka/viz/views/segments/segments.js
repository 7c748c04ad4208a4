// Files fill and roll, and a search jumps by the index and then walks.

import { button, element, fileName, fitting, Picture, plural } from "../../widgets/drawing.js";
import { sizeText, textWidth, thousands } from "../../widgets/drawing.js";
import { slider } from "../view.controls.js";
import { firstOrMore, lastSentence, stillOf, View } from "../view.js";
import { between, CENTRED, clipped, duration, partOf, READ } from "../view.shapes.js";
import { recordText, smooth, straightArrow, valueOf } from "../view.shapes.js";
import { arrowHead, callOut, DEAD, GROUNDS, pin } from "../../widgets/glyphs.js";
import detailed from "../../instruments/segment_browser/segment_browser.js";
import { searchResult } from "../../instruments/segment_browser/segment_browser.search.js";
import { labelsOn } from "../view.labels.js";
import { drawRuler, overdueUs, RULER_TALL } from "./segments.ruler.js";

const NARROW = 480; // below this width, a file's name stands above it
const TALL = 28;
const BUILT_IN_FILES = 3; // when the built-in story has all its records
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
  "retention before": ["deleted by retention, which had another limit then", "deleted by an old limit"],
};
const IN_MEMORY = { ...GROUNDS.landing, stroke_width: 1 };
const DEATHS = { crashed: ", after a power failure", killed: ", after it was killed" };
const range = (first, end) => (end - first > 1 ? `${first}–${end - 1}` : `${first}`);
const offsetsText = (first, end) => `offset${end - first > 1 ? "s" : ""} ${range(first, end)}`;
const heldText = (first, end) => (end > first ? offsetsText(first, end) : "no records");
const cutText = ({ cause, offsets }) => `${cause} cut off ${offsetsText(...offsets)}`;

// ---- sentences ---------------------------------------------------------------------------------

function stepSentence(log, { kind, moment, row, files, start, end, count, expired, cut, isOff }) {
  const file = files[row];
  const held = heldText(start, end) + (end > start ? ` in ${plural(count, "file")}` : "");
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
  const overdue = log.rulers[moment] && overdueUs(log.rulers[moment]);
  const [flushed] = files.at(-1)?.flushed ?? [];
  const [found, size] = cut?.torn ?? [];
  const facts = [
    cut && `${cutText(cut)}.${end > cut.offsets[0] ? ` The next record got offset ${cut.offsets[0]} again.` : ""}`,
    files.some(({ base, deleted }) => !deleted && base < start) &&
      `The records before offset ${start} were deleted. Their bytes stay until their whole file is deleted.`,
    expired && `Retention has deleted ${plural(expired, "whole file")}.`,
    found && `A batch was torn: the disk had only ${thousands(found)} of its ${thousands(size)} bytes.`,
    overdue && `The oldest batch is ${duration(overdue)} old, which is more than retention.ms.`,
    flushed < end && `The broker has not flushed ${offsetsText(flushed, end)}.`,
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
  if (last === "no room") return { steps: [{ ...now, sentence: "The picture has no room for more records." }] };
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
  const sizes = steps.flatMap(({ files }) => files.map(({ places }) => places.at(-1)));
  const most = Math.max(1, ...sizes, ...steps.map(({ cut }) => (cut ? cut.place + cut.bytes : 0)));
  const isNarrow = width < NARROW;
  const bytes = most * 3 > limit ? Math.max(most, limit) : most * (isNarrow ? 1.08 : 1.16);
  const left = isNarrow ? 17 : 112;
  const x = byte => between(left, width - 8, Math.min(1, byte / bytes));
  return { x, left, isNarrow, room: Math.min(bytes, limit), limit };
}

const cutIn = (file, { cut }) => (!file.deleted && cut?.base === file.base ? cut : null);
// If new records have taken the place of those that were cut off, the old ones are drawn below them.
const dropOf = (file, step) => (cutIn(file, step) && step.end > step.cut.offsets[0] ? TALL + 32 : 0);

// The middle of each row, and the picture's height. A row has room only for what some step draws in it. The index is
// drawn in a search, or if the picture has no other subject. There is room for at least `leastRows`.
function layoutOf({ log, offset, leastRows = 0 }, width) {
  const hasRuler = Object.keys(log.rulers).length > 0;
  const hasLoss = log.steps.some(({ cut, files }) => cut || files.at(-1)?.flushed);
  const isSearch = offset !== null;
  const hasIndex = isSearch || !(hasRuler || hasLoss);
  const extra = isSearch && width < NARROW ? 20 : 0; // the stages and the hops each need their own line
  const below = (file, step) =>
    dropOf(file, step) + (file.flushed || cutIn(file, step) || (hasIndex && file.entries) || isSearch ? 22 : 0);
  let height = 26 + extra + (hasRuler ? RULER_TALL : 0);
  const middles = log.files.map((_, row) => {
    const middle = height + 37 + extra;
    height = middle + 22 + Math.max(...log.steps.map(step => (step.files[row] ? below(step.files[row], step) : 0)));
    return middle;
  });
  height += Math.max(0, leastRows - middles.length) * (81 + extra);
  return { middles, height, hasIndex, extra };
}

function drawBatch(p, [left, right], y, words, look) {
  const wide = right - left;
  const gap = Math.min(1.5, wide / 8);
  const size = [14, 11].find(each => textWidth(words, each) <= wide - (words.includes(" ") || each > 11 ? 12 : 4));
  p.rect(left + gap, y - TALL / 2, Math.max(1, wide - 2 * gap), TALL, { rx: Math.min(7, wide / 5), ...look });
  if (size) p.text(left + wide / 2, y + 5, words, "ink", size, CENTRED);
}

// A box has its offsets, and its keys and values if they fit.
const batchesOf = ({ offsets, places, records }, x) =>
  offsets.slice(1).map((end, i) => {
    const [first, sides] = [offsets[i], places.slice(i, i + 2).map(x)];
    const ways = records?.[i].length ? [recordText, valueOf] : [];
    const full = ways.map(textOf => `${range(first, end)} · ${records[i].map(textOf).join(", ")}`);
    const wide = sides[1] - sides[0];
    const isThin = [range(first, end), `${offsets.at(-1) - 1}`].some(words => textWidth(words, 11) > wide - 4);
    return { first, end, sides, words: isThin ? "" : fitting(full, wide - 12, 11) || range(first, end) };
  });

// The pins of an index. Each has a label if there is room before the next one.
function drawIndex(p, entries, { x, isNarrow }, y) {
  if (entries.length && !isNarrow) p.text(14, y + 35, "its index", "ink-2", 12);
  entries.forEach(([offset, byte], i) => {
    const room = (entries[i + 1] ? x(entries[i + 1][1]) : p.width) - x(byte) - 10;
    pin(p, x(byte), y + TALL / 2 + 4, y + 31);
    p.text(x(byte) + 6, y + 35, fitting([`${offset}: byte ${thousands(byte)}`, `${offset}`], room, 12), "ink-2", 12);
  });
}

function drawFile(p, file, y, { x, left, isNarrow, room, limit }, { start }, lookOf) {
  const { places, closed, deleted, flushed } = file;
  const frame = deleted ? GROUNDS.gone : { fill: "raised", stroke: "edge" };
  const isActive = !closed && !deleted;
  const wide = x(Math.max(isActive || room === limit ? room : 0, places.at(-1))) - left;
  p.rect(left - 3, y - TALL / 2 - 4, wide + 6, TALL + 8, { rx: 6, ...frame });
  if (isActive && room < limit) {
    // The file's limit is beyond the picture, so its frame stays open.
    p.rect(p.width - 13, y - TALL / 2 - 6, 12, TALL + 12, { fill: "surface" });
    if (!isNarrow)
      p.text(p.width - 16, y + 4, fitting(["not full →", "→"], wide / 8 - 6, 12), "ink-2", 12, { text_anchor: "end" });
  }
  for (const { first, end, words, sides } of batchesOf(file, x)) {
    const look = first >= flushed?.[0] ? IN_MEMORY : lookOf(first);
    drawBatch(p, sides, y, words, deleted || end <= start ? GROUNDS.gone : look);
  }
}

// A file's name and size. Returns where its fate may begin on the line `above`.
function drawName(p, { base, places, deleted }, y, above, { left, isNarrow }) {
  p.text(14, isNarrow ? above : y - 1, fileName(base), deleted ? "ink-3" : "ink", 13, { bold: 1 });
  if (isNarrow) return 26 + textWidth(fileName(base), 13, true);
  p.text(14, y + 15, deleted ? "deleted" : sizeText(places.at(-1)), "ink-2", 12);
  return left;
}

// What has happened to a file. A reason is not repeated, and offsets are named only if its boxes lack the room.
function fatesOf(file, before, { x }, step) {
  const { base, offsets, closed, deleted } = file;
  const cut = cutIn(file, step);
  if (cut) return [cutText(cut), `${cut.isLost ? "lost" : "gone"}: ${range(...cut.offsets)}`];
  const reasons = deleted ? DELETED[deleted] : CLOSED[closed];
  const isNew = before?.closed !== closed || before?.deleted !== deleted;
  const plain = deleted ? ["deleted"] : closed ? ["closed"] : ["active: new records go here", "active"];
  const fates = (isNew && reasons) || plain;
  const isThin = batchesOf(file, x).some(({ words }) => !words);
  const held = heldText(deleted ? base : Math.max(base, step.start), offsets.at(-1));
  return isThin || base === offsets.at(-1) ? [...fates.map(fate => `${held} · ${fate}`), ...fates] : fates;
}

// The records that were cut off. Of a torn batch, the bytes that had reached the disk end in a jagged edge.
function drawCut(p, { offsets, place, bytes, torn, isLost }, y, x) {
  const [found = 0] = torn;
  const [left, edge, right] = [0, found, bytes].map(byte => x(place + byte));
  const words = fitting([`${range(...offsets)} ${isLost ? "lost" : "gone"}`], right - edge - 10, 12);
  drawBatch(p, [left, right], y, "", { fill: "lost-soft", ...DEAD });
  p.text((edge + right) / 2, y + 4, words, "ink", 12, CENTRED);
  if (!found) return;
  const teeth = [0, 1, 2, 3, 4].flatMap(i => ["L", Math.max(left + 2, edge - 6 * (i % 2)), y + TALL * (i / 4 - 0.5)]);
  p.path(["M", left + 1, y - TALL / 2, ...teeth, "H", left + 1, "Z"], { fill: "lost" });
}

// Which bytes of a file are on the disk, and which are or were only in the operating system's memory.
function drawSafety(p, file, y, x, step) {
  const { put, finish } = labelsOn(p);
  const cut = cutIn(file, step);
  const drop = dropOf(file, step);
  function bracket([left, right], y, wordings, stroke, aligns = [0.5, 0, 1]) {
    if (right <= left) return;
    p.path(["M", left + 2, y + 20, "v", 4, "H", Math.max(left + 2, right - 2), "v", -4], { stroke, stroke_width: 1.5 });
    const look = { size: 12, bold: 1 };
    aligns.some(align => put(between(left, right, align), y + 38, wordings, `${stroke}-text`, { ...look, align }));
  }
  if (cut) {
    const [, size = 0] = cut.torn;
    const [left, middle, right] = [0, size, cut.bytes].map(byte => x(cut.place + byte));
    bracket([left, middle], y + drop, ["torn"], "lost", [middle - left < 40 ? 1 : 0.5]);
    if (cut.wasInMemory) bracket([middle, right], y + drop, ["was only in memory", "not flushed"], "lost");
  }
  if (file.flushed) {
    const edge = x(file.flushed[1]);
    bracket([edge, x(file.places.at(-1))], y, [step.isOff ? "not flushed" : "only in memory"], "write");
    bracket([x(0), edge], y, ["on the disk"], "commit");
  }
  finish();
}

// `stage` is 1 when the file is picked, 2 after the jump, and 3 after the walk.
function drawSearch(p, file, y, { x, isNarrow }, { start, entry, walked, found, end, bytes }, stage) {
  const line = { stroke: "read", stroke_width: 2 };
  const top = y - TALL / 2 - 2;
  const from = isNarrow ? 3 : 70;
  const goal = x((bytes[0] + bytes[1]) / 2);
  p.line(3, 24, 3, between(24, y - 6, smooth(partOf(stage, 0, 1))), line);
  if (stage >= 1) arrowHead(p, 0, y - 6, 12, y - 6, "read", 7);
  if (stage > 1 && entry !== null)
    straightArrow(p, from, y + 31, between(from + 10, x(start) - 4, smooth(partOf(stage, 1, 2))), y + 31, "read");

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
    p.text(goal + wide < p.width ? goal + 8 : Math.max(8, stops[0] - wide), top - 7, words, "read-text", 13, {
      bold: 1,
    });
  }

  const stages = [
    ["pick the file by its name", "pick the file", "file"],
    entry === null ? [`start at byte ${thousands(start)}`, "start"] : [`jump to the index entry ${entry}`, "jump"],
    ...(walked ? [[`walk to ${range(found, end)}`, "walk"]] : []),
  ];
  stages.slice(0, Math.ceil(stage)).forEach((wordings, i) => {
    const [left, right] = COLUMNS.slice(i).map(part => between(isNarrow ? 12 : 150, p.width, part));
    callOut(p, `${i + 1}`, left + 10, isNarrow ? 35 : 11);
    p.text(left + 24, isNarrow ? 40 : 16, fitting(wordings, right - left - 24, 13), "ink", 13);
  });
}

function pictureOf(state, width, { step, next, part, index }, { steps }) {
  const { log, offset, is_built_in } = state;
  const p = new Picture(width);
  const scale = scaleOf(log, width);
  const { middles, height, hasIndex, extra } = layoutOf(state, width);
  const search = "stage" in step && !("compacted" in log) ? log.searches[offset] : null;
  const isLast = index === steps.length - 1;
  const isNew = first => (is_built_in || !isLast) && first >= steps[index - 1]?.end;
  const lookOf = first =>
    isLast && first === search?.found ? READ : isNew(first) ? GROUNDS.landing : GROUNDS.committed;
  const when = "compacted" in log ? ", before compaction" : step.isOff ? ": no power" : (DEATHS[step.death] ?? "");
  const place =
    fitting([`${log.name} on ${log.broker}${when}`], 0.84 * width, 14) || (when ? log.broker + when : log.name);
  const heading = search ? `Find offset ${offset}` : place;
  p.text(0, 16, clipped(heading, 0.9 * width, 14, true), search ? "read-text" : "ink", 14, { bold: 1 });
  if (log.rulers[step.moment]) drawRuler(p, log.rulers[step.moment], scale.left, 30);
  step.files.forEach((file, row) => {
    const y = middles[row];
    const above = y - 23 - (file.base === search?.base ? extra : 0);
    const cut = cutIn(file, step);
    const isSearched = file.base === search?.base && !file.deleted && !search.whyNotDrawn;
    const used = isSearched && search.entry !== null ? [[search.entry, search.start]] : [];
    const others = file.index.filter(([at]) => at !== used[0]?.[0]);
    // The arrow of a jump passes the earlier entries, so they lose their labels.
    const passed = step.stage + part > 1 ? others.filter(([at]) => at < used[0]?.[0]) : [];
    drawFile(p, file, y, scale, step, lookOf);
    for (const [, byte] of passed) pin(p, scale.x(byte), y + TALL / 2 + 4, y + 25);
    const labelled = [...used, ...others.slice(passed.length)].sort(([a], [b]) => a - b);
    if (cut) drawCut(p, cut, y + dropOf(file, step), scale.x);
    if (!hasIndex) drawSafety(p, file, y, scale.x, step);
    else if (!file.deleted) drawIndex(p, labelled, scale, y);
    const hasGap = step.files[row - 1]?.offsets.at(-1) < file.base;
    if (hasGap) p.text(scale.isNarrow ? 3 : 44, y - 21, "⋮", "ink-2", scale.isNarrow ? 11 : 16);
    const left = drawName(p, file, y, above, scale);
    const fate = fitting(fatesOf(file, step.files[row - 1], scale, step), width - left, 12);
    if (isSearched) drawSearch(p, file, y, scale, search, step.stage + part);
    else p.text(left, above, fate, cut ? "lost-text" : "ink-2", 12);
  });
  next.files.forEach((file, row) => {
    for (const { first, words, sides } of part && !file.deleted ? batchesOf(file, scale.x) : [])
      if (first >= step.end) drawBatch(p, sides, between(16, middles[row], smooth(part)), words, GROUNDS.landing);
  });
  p.height = height;
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Segments extends View {
  constructor(model, el) {
    super(model, el, ["log", "offset", "last"], VIEW);
  }

  // A new file must not push the controls down.
  get state() {
    return { ...super.state, leastRows: this.isBuiltIn ? BUILT_IN_FILES : 0 };
  }

  get isFull() {
    const { steps, searches } = this.state.log;
    return steps.at(-1).end >= searches.length;
  }

  // "more" continues the search at the same stage. After an append, it shows the new record.
  // It has only the latest files, so it cannot continue the history of a reader's run.
  handOver({ step, next, part, index }) {
    const isSearch = "stage" in step;
    if (!isSearch && !this.isBuiltIn) return;
    const asked = { by: "offset", value: isSearch ? this.state.offset : this.state.log.steps.at(-1).end - 1 };
    const kinds = searchResult({ story: this.model.get("story"), ...asked }).steps.map(({ kind }) => kind);
    const moments = [0, kinds.indexOf("file") + 1, kinds.indexOf("jump") + 1];
    const { stage } = part && next.isEarly ? next : step;
    this.save(asked); // the kernel answers a new search with its last moment, so ours must come later
    this.save({ moment: isSearch && index < this.motion.end ? moments[stage] : kinds.length });
  }

  // All searches are stored, so this needs no kernel. `by` and `value` are for "more".
  find(offset) {
    this.save({ offset, last: "find", by: "offset", value: offset });
  }

  onPointer(x, y) {
    const { log } = this.state;
    const { middles } = layoutOf(this.state, this.width);
    const file = log.files.find((_, row) => Math.abs(y - middles[row]) < TALL);
    const after = file?.places.findIndex(byte => x < scaleOf(log, this.width).x(byte));
    if (after > 0) this.find(file.base + after - 1);
  }

  buildControls() {
    this.appendButton = button("", () => this.ask(this.isFull ? "start again" : "append"), { class: "mk-steady" });
    this.hint = element("small", { role: "status" });
    return [
      slider({
        stops: [...this.state.log.searches.keys()],
        wordsOf: offset => `find offset ${offset}`,
        value: () => this.state.offset,
        choose: offset => this.find(offset),
      }),
      this.appendButton,
      this.hint,
    ];
  }

  showControls() {
    this.appendButton.textContent = this.isFull ? "start again" : "append a record";
    this.hint.textContent = this.isFull ? "The picture has no room for more records." : "You can also click a record.";
  }
}

export default firstOrMore(Segments, { segment_browser: detailed });
