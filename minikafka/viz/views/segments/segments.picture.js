// One frame: a heading, the ruler, and a row for each file.

import { fileName, fitting, Picture, sizeText, textWidth, thousands } from "../../kit/drawing.js";
import { cross, GROUNDS, pin } from "../../kit/glyphs.js";
import { between, clipped, pointAlong, READ, recordText, smooth, valueOf } from "../../kit/view.shapes.js";
import { frameOf } from "./segments.frame.js";
import { cutIn, drawBatch, dropOf, layoutOf, NAME_LEFT, scaleOf, TALL } from "./segments.layout.js";
import { drawCut, drawSafety, LOST } from "./segments.losses.js";
import { drawDamage, drawRecovery, recoveryAt } from "./segments.recovery.js";
import { drawRuler } from "./segments.ruler.js";
import { drawSearch } from "./segments.search.js";
import {
  activeRow,
  CHECKING,
  conditionText,
  cutText,
  heldText,
  range,
  REFUSALS,
  searchIn,
  stateTexts,
} from "./segments.words.js";

const IN_MEMORY = { ...GROUNDS.landing, stroke_width: 1 };
const HEADING = { baseline: 16, size: 14, share: 0.84, mostShare: 0.9 };
const CROSS = { gap: 16, y: 11, radius: 6 }; // after the heading, while the broker is dead
const FRAME = { side: 3, half: TALL / 2 + 4, openEnd: 13, noteRight: 16 };
const LABEL = { rise: 23, padding: 12, tightPadding: 4, sizeDrop: 15 };
const PIN = { passed: 25, foot: 31, baseline: 35, gap: 6, spare: 10 };
const GAP_SIGN = { rise: 21, wide: { x: 44, size: 16 }, narrow: { x: 3, size: 11 } };
const SHORT_RUNWAY = 30; // for a batch that is one of many

// A box has its offsets, and its keys and values if they fit.
const batchesOf = ({ offsets, ends = offsets.slice(1), places, records }, x) =>
  ends.map((end, i) => {
    const [first, sides] = [offsets[i], places.slice(i, i + 2).map(x)];
    const ways = records?.[i].length ? [recordText, valueOf] : [];
    const full = ways.map(textOf => `${range(first, end)} · ${records[i].map(textOf).join(", ")}`);
    const wide = sides[1] - sides[0];
    const needed = Math.max(textWidth(range(first, end), 11), textWidth(`${offsets.at(-1) - 1}`, 11));
    const words = fitting(full, wide - LABEL.padding, 11) || range(first, end);
    return { first, end, sides, words: end <= first || needed > wide - LABEL.tightPadding ? "" : words };
  });

// The pins of an index. Each has a label if there is room before the next one.
function drawIndex(p, entries, { x, isNarrow }, y) {
  if (entries.length && !isNarrow) p.text(NAME_LEFT, y + PIN.baseline, "its index", "ink-2", 12);
  entries.forEach(([offset, byte], i) => {
    const room = (entries[i + 1] ? x(entries[i + 1][1]) : p.width) - x(byte) - PIN.spare;
    const words = fitting([`${offset}: byte ${thousands(byte)}`, `${offset}`], room, 12);
    pin(p, x(byte), y + FRAME.half, y + PIN.foot);
    p.text(x(byte) + PIN.gap, y + PIN.baseline, words, "ink-2", 12);
  });
}

// The index entries that get a label. The arrow of a jump passes the earlier ones, so they are drawn as bare pins.
function drawPassedPins(p, { index }, y, x, search) {
  if (!search || search.entry === null) return index;
  const others = index.filter(([offset]) => offset !== search.entry);
  const passed = search.stage > 1 ? others.filter(([offset]) => offset < search.entry) : [];
  for (const [, byte] of passed) pin(p, x(byte), y + FRAME.half, y + PIN.passed);
  return [[search.entry, search.start], ...others.slice(passed.length)].sort(([a], [b]) => a - b);
}

// If a file's limit is beyond the picture, its outline stays open.
function drawOutline(p, { places, closed, deleted }, y, { x, left, isNarrow, room, limit }, frame) {
  const isActive = !closed && !deleted;
  const look = deleted ? GROUNDS.gone : { fill: "raised", stroke: "edge" };
  const wide = x(Math.max(isActive || room === limit ? room : 0, places.at(-1))) - left;
  p.rect(left - FRAME.side, y - FRAME.half, wide + 2 * FRAME.side, 2 * FRAME.half, { rx: 6, ...look });
  if (isActive && room < limit) drawOpenEnd(p, y, isNarrow || frame.isGrowing ? 0 : wide / 8 - 6);
}

function drawOpenEnd(p, y, room) {
  p.rect(p.width - FRAME.openEnd, y - FRAME.half - 2, FRAME.openEnd - 1, 2 * FRAME.half + 4, { fill: "surface" });
  p.text(p.width - FRAME.noteRight, y + 4, fitting(["not full →", "→"], room, 12), "ink-2", 12, { text_anchor: "end" });
}

function drawBatches(p, file, y, x, { start, dropping, marked }) {
  const [from, to] = dropping?.offsets ?? [];
  for (const { first, end, words, sides } of batchesOf(file, x)) {
    const plain = first === marked?.first ? marked.look : GROUNDS.committed;
    const look = first >= file.flushed?.[0] ? IN_MEMORY : plain;
    const { fill } = look;
    if (file.deleted || end <= start) drawBatch(p, sides, y, words, GROUNDS.gone);
    else if (from < end && end <= to) drawBatch(p, sides, y, words, goingLook(dropping), { ...dropping, fill });
    else drawBatch(p, sides, y, words, look);
  }
}

const goingLook = ({ isLost }) => (isLost ? LOST : GROUNDS.gone);

// A file's name and size. Returns where its fate may begin on the line `above`.
function drawName(p, { base, places, deleted }, y, above, { left, isNarrow }) {
  p.text(NAME_LEFT, isNarrow ? above : y - 1, fileName(base), deleted ? "ink-3" : "ink", 13, { bold: 1 });
  if (isNarrow) return NAME_LEFT + LABEL.padding + textWidth(fileName(base), 13, true);
  p.text(NAME_LEFT, y + LABEL.sizeDrop, deleted ? "deleted" : sizeText(places.at(-1)), "ink-2", 12);
  return left;
}

// Recovery's damage is drawn only when the check has reached it.
const damageIn = (file, { unnamed }) => file.base !== unnamed && file.damage;

// What has happened to a file. Offsets are named only if its boxes lack the room.
function fatesOf(file, before, x, frame) {
  const { base, offsets, deleted } = file;
  const damage = damageIn(file, frame);
  if (damage)
    return [
      `byte ${thousands(damage.bytes[0])}: ${damage.reason}`,
      `damaged at byte ${thousands(damage.bytes[0])}`,
      "damaged",
    ];
  if (frame.dropping && file.base > frame.recovery?.cut?.base) return ["deleted: it comes after the damage", "deleted"];
  const cut = cutIn(file, frame);
  if (cut) return [cutText(cut), `${cut.isLost ? "lost" : "gone"}: ${range(...cut.offsets)}`];
  const fates = stateTexts(file, before);
  const isEmpty = base === offsets.at(-1) && !frame.arrival;
  const held = heldText(deleted ? base : Math.max(base, frame.start), offsets.at(-1));
  const isThin = batchesOf(file, x).some(({ first, end, words }) => first < end && !words);
  return isThin || isEmpty ? [...fates.map(fate => `${held} · ${fate}`), ...fates] : fates;
}

function drawGap(p, y, isNarrow) {
  const { x, size } = isNarrow ? GAP_SIGN.narrow : GAP_SIGN.wide;
  p.text(x, y - GAP_SIGN.rise, "⋮", "ink-2", size);
}

function drawContents(p, file, y, scale, frame, { hasIndex, search }) {
  const cut = cutIn(file, frame);
  drawOutline(p, file, y, scale, frame);
  drawBatches(p, file, y, scale.x, frame);
  if (damageIn(file, frame)) drawDamage(p, file.damage, y, scale.x, frame);
  const entries = drawPassedPins(p, file, y, scale.x, search);
  if (cut) drawCut(p, cut, y + dropOf(file, frame), scale.x);
  if (!hasIndex) drawSafety(p, file, y, scale.x, frame);
  else if (!file.deleted) drawIndex(p, entries, scale, y);
}

function drawFate(p, frame, row, x, [left, y]) {
  const file = frame.files[row];
  const news = row === frame.files.length - 1 && ("checked" in frame ? CHECKING : REFUSALS[frame.refusal]);
  if (news) return p.text(left, y, fitting(news, p.width - left, 13, true), "ink", 13, { bold: 1 });
  const fate = fitting(fatesOf(file, frame.files[row - 1], x, frame), p.width - left, 12);
  p.text(left, y, fate, cutIn(file, frame) || damageIn(file, frame) ? "lost-text" : "ink-2", 12);
}

function drawRow(p, frame, row, scale, { middles, hasIndex, extra }) {
  const [file, before, y] = [frame.files[row], frame.files[row - 1], middles[row]];
  const isPicked = file.base === frame.search?.base;
  const search = isPicked && !file.deleted && !frame.search.whyNotDrawn && frame.search;
  const above = y - LABEL.rise - (isPicked ? extra : 0);
  drawContents(p, file, y, scale, frame, { hasIndex, search });
  if (file.isAfterHidden ?? before?.offsets.at(-1) < file.base) drawGap(p, y, scale.isNarrow);
  const left = drawName(p, file, y, above, scale);
  if (search) drawSearch(p, batchesOf(file, scale.x), y, scale, search);
  else drawFate(p, frame, row, scale.x, [left, above]);
}

// A batch comes from the right to the end of the active file. If that file closes, it goes on to the new one.
function drawArrival(p, { files, arrival }, { x }, middles) {
  const { file, row, box, motion, isGroup, part } = arrival;
  const { sides, words } = batchesOf(file, x)[box];
  const home = [sides[0], middles[row]];
  const refused = motion === "arrive" ? home : [x(files[row - 1].places.at(-1)), middles[row - 1]];
  const entrance = [isGroup ? Math.min(p.width, home[0] + SHORT_RUNWAY) : p.width, refused[1]];
  const way = motion === "roll" ? [refused, [refused[0], home[1]], home] : [entrance, refused];
  const [left, y] = pointAlong(way, smooth(part));
  const right = left + sides[1] - sides[0];
  if (left < p.width) drawBatch(p, [left, Math.min(right, p.width)], y, words, GROUNDS.landing);
}

function drawCheck(p, frame, x, middles) {
  const [at, y] = [x(frame.checked), middles[activeRow(frame)]];
  p.line(at, y - FRAME.half, at, y + FRAME.half, { stroke: "ink", stroke_width: 3 });
}

function drawHeading(p, { log, offset }, frame) {
  const { size, baseline, share, mostShare } = HEADING;
  const condition = conditionText(log, frame);
  const short = condition ? log.broker + condition : log.name;
  const place = (log.broker && fitting([`${log.name} on ${log.broker}${condition}`], share * p.width, size)) || short;
  const question = log.timeSearch ? "Find a timestamp" : `Find offset ${offset}`;
  const isDead = ["crashed", "killed"].includes(frame.down) && !frame.search && !("compacted" in log);
  const words = clipped(frame.search ? question : place, mostShare * p.width, size, true);
  const colour = isDead ? "lost-text" : "ink";
  p.text(0, baseline, words, frame.search ? "read-text" : colour, size, { bold: 1 });
  if (isDead) cross(p, textWidth(words, size, true) + CROSS.gap, CROSS.y, CROSS.radius);
}

// The `search` of a frame, and the batch that is `marked` in the end: the one that was found, or just appended.
function focusOf({ log, offset, is_built_in, last }, { step, next, part, index }, { steps }) {
  const isLast = index === steps.length - 1;
  if (log.recovery) return recoveryAt(log, between(step.stage, next.stage, part));
  if ("stage" in step && !("compacted" in log)) {
    const search = { ...searchIn(log, offset), stage: step.stage + part };
    return { search, marked: isLast ? { first: search.found, look: READ } : undefined };
  }
  return is_built_in && last === "append" ? { marked: { first: log.steps[0].end, look: GROUNDS.landing } } : {};
}

// A replay makes room for a refused batch only if the boxes keep their labels in the smaller scale.
function hasRunway(log, width) {
  const labelsAt = zoomed =>
    log.files.flatMap(file => batchesOf(file, scaleOf(log, width, zoomed).x).map(it => it.words));
  return `${labelsAt(0)}` === `${labelsAt(1)}`;
}

export function drawFrame(state, width, moment, film) {
  const { log } = state;
  const { step, next, part } = moment;
  const p = new Picture(width);
  const frame = { ...frameOf(log, moment), ...focusOf(state, moment, film) };
  frame.isGrowing = frame.appended[0] < log.steps.at(-1).appended[0];
  const scale = scaleOf(log, width, between(step.zoomed ?? 0, next.zoomed ?? 0, smooth(part)), hasRunway(log, width));
  const layout = layoutOf(state, width, frame.files);
  drawHeading(p, state, frame);
  if (frame.ruler) drawRuler(p, frame, log.rulers[log.steps.length - 1], scale.left);
  for (const row of frame.files.keys()) drawRow(p, frame, row, scale, layout);
  if (frame.arrival) drawArrival(p, frame, scale, layout.middles);
  if ("checked" in frame) drawCheck(p, frame, scale.x, layout.middles);
  if (frame.recovery) drawRecovery(p, frame, scale.x, layout.middles);
  p.height = layout.height;
  return p;
}
