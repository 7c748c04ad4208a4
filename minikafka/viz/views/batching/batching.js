// Each record's wait, why each batch leaves, and the broker's answer. In its film, the time passes.

import { actOn, element, hasModifier, Picture, textWidth, thousands, whole } from "../../kit/drawing.js";
import { cross, DEAD, tick, timerRing, whoLook } from "../../kit/glyphs.js";
import { moduleOf } from "../../kit/view.js";
import { labelsOn } from "../../kit/view.labels.js";
import {
  between,
  duration,
  partOf,
  recordText,
  shortNames,
  straightArrow,
  sum,
  valueOf,
} from "../../kit/view.shapes.js";
import {
  bytesText,
  CAPTION_ROWS,
  counted,
  drawAxis,
  drawCaptions,
  drawOutages,
  drawStrip,
} from "../../kit/view.timing.js";
import { isWorkload, joined, STRIP_TALL, TimedView, waitText } from "../../kit/view.timing.js";
import { filmOfScene } from "./batching.film.js";
import { timerAt } from "./batching.timer.js";
import {
  causeOf,
  endOfWait,
  holdsOf,
  LABELLED_ROW,
  longestOf,
  PHASE,
  piled,
  rowOf,
  scaleFor,
} from "./batching.places.js";
import { BLOCKS, SLOW_US, wordsFor } from "./batching.words.js";

const LAST_MS = 59; // as in widget.py
const HEADER_BYTES = 61;
const RECORD_BYTES = 100;
// From the top down. A workload has fixed heights.
const WORKLOAD = { dotsY: 34, lanesTall: 112, brokerGap: 18 };
const LEGEND = { y: 8, belowStrip: 10, line: 17, markWide: 10, entryPadding: 30, wideFrom: 500, leftOnPhone: 6 };
const DOTS = { gap: 24, gapWithBlocks: 38, radius: 7, smallRadius: 3, mostLarge: 24, reach: 20 };
const LANES = { gap: 18, gapWithWords: 38, leastTall: 56, leastEach: 21, mostTall: 180, nameY: 14, onlyNameY: 31 };
const BROKER = { gap: 28, outageTall: 18, bracketRise: 11 };
const AXIS = { gap: 29, tall: 22 };
const BELOW_LANES = 76; // the least height of the gaps, the captions and the axis
const MOST_TALL = 375;
const BOX = { padding: 6, labelGap: 4, dotGap: 7, cornerTall: 17, cornerInset: 5, clearOfDot: 12, clearInLine: 16 };
const SIZE_LABEL = { leastLeft: 20, leastRoom: 64, gap: 7, rise: 17 };
const ARROW = { shortest: 8, gap: 7 }; // the gap is above a request without a bar
const TIMER = { radius: 8, drop: 8, gap: 16 };
const OMITTED = { tall: 16, leastWide: 8, gap: 9 };
const CROSS = 4;
// The colours of batches. They are neutral if keys have colours.
const WRITTEN = { fill: "write-soft", stroke: "write", text: "write-text" };
const NEUTRAL = { fill: "raised", stroke: "edge", text: "ink-2" };

const recordsIn = batchSize => (batchSize - HEADER_BYTES) / RECORD_BYTES;
const isLost = ({ outcome }) => ["failed", "dropped"].includes(outcome);

export const filmOf = ({ scene }) => filmOfScene(scene);

// ---- batches and requests ----------------------------------------------------------------------

// A batch with its records so far, and how long each has waited.
function drawBatch(frame, batch) {
  const { p, x, now, dotsY, tone, colourOf } = frame;
  const { times, colours, top, row, margin, from, to, ended, dropped } = batch;
  const until = Math.min(now, endOfWait(batch));
  const [left, right] = [Math.max(from, x(times[0]) - BOX.padding), Math.min(to, x(until) + BOX.padding)];
  const end = Math.min(right, x(until));
  const lines = times
    .filter(time => time <= now)
    .map((time, i) => ({
      at: Math.max(x(time), Math.min(left + BOX.padding - 1, end)),
      y: top + margin + (i + 0.5) * row,
    }));
  const tall = lines.length * row + 2 * margin;
  const isGone = isLost(batch) && ended <= now;
  const look = { rx: 6, fill: tone.fill, stroke: tone.stroke, ...(isGone && DEAD) };
  p.rect(left, top, Math.max(1, right - left), tall, look);
  lines.forEach(({ at, y }, i) => {
    p.line(at, y, end, y, { stroke: colourOf(colours[i]), stroke_width: Math.min(2.5, row / 2) });
    const dotY = i === dropped?.index ? between(dotsY, y, dropped.part) : y;
    p.circle(at, dotY, Math.min(3.5, 1 + row / 3), { fill: colourOf(colours[i]) });
  });
  if (isGone && !batch.tries.length) cross(p, x(until), top + tall / 2, CROSS);
  if (tall >= LABELLED_ROW) labelBatch(frame, batch, lines, { left, right, until, low: top + tall });
}

// The wait of a batch's record up to a time, as text. Nothing, if the batch has only just been opened.
function waitOf({ times: [opened] }, since, until) {
  if (until <= opened) return "";
  return until - opened < 1e3 ? duration(until - since) : waitText(until - since);
}

// One label for lines that are too close. It may stand in the free corner below them.
function labelCount({ put, last }, batch, lines, { left, until, low, beside }) {
  const { times, count, top, lane } = batch;
  if (lines.length < times.length || count === last.counts[lane]) return;
  const some = counted(count, "record");
  const wait = waitOf(batch, times[0], until);
  const wordings = [joined(some, wait && `up to ${wait}`), some];
  const room = lines.find(({ y }) => y > low - BOX.cornerTall).at - left - 2 * BOX.cornerInset;
  if (beside((top + low) / 2, wordings) || put(left + BOX.cornerInset, low - 4, wordings, "ink", { room }))
    last.counts[lane] = count;
}

// A record's label stands beside the box, or before its line, or in a gap of its line.
function labelRecords({ put, tone, last, scene }, batch, lines, { left, right, until, beside }) {
  const { times, records, colours } = batch;
  const label = ({ at, y }, words) =>
    beside(y, [words]) ||
    put(at - BOX.dotGap, y + 4, [words], "ink", { align: 1, room: at - left - BOX.clearOfDot }) ||
    put((at + right) / 2, y + 4, [words], "ink", { align: 0.5, room: right - at - BOX.clearInLine, ground: tone.fill });
  lines.forEach((line, i) => {
    const textOf = tone === NEUTRAL && colours[i] ? valueOf : recordText; // the legend has a key with a colour
    const name = records[i] && textOf(records[i]);
    const wait = waitOf(batch, times[i], until);
    const newWait = (wait !== last.wait || isWorkload(scene)) && wait;
    const newName = name !== last.name && name;
    if (label(line, joined(newName, newWait))) Object.assign(last, { name, wait });
    else if (label(line, newWait)) last.wait = wait;
  });
}

// A label does not repeat the name, the wait or the count of the one before it. The frame's `last` remembers those.
function labelBatch(frame, batch, lines, box) {
  const { x, put, scene, boxes } = frame;
  const arrows = boxes.filter(({ top }) => top < batch.top).flatMap(({ tries }) => tries.map(it => x(it.left)));
  const room = Math.min(batch.limit, ...arrows.filter(at => at > box.right)) - box.right - BOX.padding;
  const beside = (y, wordings) => put(box.right + BOX.labelGap, y + 4, wordings, "ink", { room });
  const label = batch.count > 1 && (batch.row < LABELLED_ROW || scene.strip) ? labelCount : labelRecords;
  label(frame, batch, lines, { ...box, beside });
}

// The size of a batch, beside its arrow at `from`, if that has room and is not the size before it.
function labelSize({ x, put, rows, scene, last }, { tries, size }, from) {
  const distances = scene.batches.filter(it => it.tries !== tries).map(it => from - x(it.tries[0]?.left));
  const isAlone = !distances.some(distance => distance >= 0 && distance < SIZE_LABEL.leastRoom);
  if (!scene.has_sizes || !isAlone || size === last.size || from < x.left + SIZE_LABEL.leastLeft) return;
  last.size = size;
  put(from - SIZE_LABEL.gap, rows[0].y - SIZE_LABEL.rise, [bytesText(size)], "ink-2", { align: 1 });
}

// Each request of a batch is an arrow to the broker, and then a grey bar until its answer: a tick or a cross.
function drawTries(frame, batch) {
  const { p, x, now, rows, tone, leaving } = frame;
  const { tries, times, top, row, margin, outcome, ended } = batch;
  const low = top + times.length * row + 2 * margin;
  const dashed = { stroke: tone.stroke, stroke_width: 1.3, stroke_dasharray: "3 3" };
  for (const [i, attempt] of tries.filter(({ left }) => left <= now).entries()) {
    const [from, to] = [x(attempt.left), x(Math.min(now, attempt.ended ?? ended ?? now))];
    const { y, thick } = barOf(rows, attempt);
    const tip = between(low + ARROW.shortest, y - (thick / 2 || ARROW.gap), attempt.left === now ? leaving : 1);
    if (i) p.line(x(tries[i - 1].left), low, from, low, dashed);
    straightArrow(p, from, low, from, tip, tone.stroke, i ? dashed : { stroke_width: 1.3 });
    if (outcome !== "unconfirmed") p.line(from, y, to, y, { stroke: "line", stroke_width: thick || 2 });
    if (attempt.error && attempt.ended <= now) cross(p, to, y, CROSS);
    labelSize(frame, batch, from);
  }
}

function drawOutcome({ p, x, now, rows }, batch) {
  const { tries, outcome, ended } = batch;
  if (!tries.length || ended > now) return;
  const { y } = barOf(rows, tries.at(-1));
  if (outcome === "acknowledged") tick(p, x(ended), y);
  if (isLost(batch)) cross(p, x(ended), y, CROSS);
}

function barOf(rows, { broker, request }) {
  const { y, depths, thick } = rows.find(row => row.broker === broker);
  return depths.has(request) ? { y: y + depths.get(request), thick } : { y, thick: 0 };
}

// The longest wait for an answer has its length written on it. Of equal ones, the fewest arrows cross the latest.
function labelSlowest({ x, put, now, rows, scene }) {
  const flights = scene.batches.flatMap(({ tries, ended }) =>
    tries.map(it => ({ ...it, since: it.left, until: it.ended ?? ended ?? scene.until })),
  );
  if (!flights.length) return;
  const lengthOf = ({ since, until }) => waitText(until - since);
  const latest = flights.findLast(it => lengthOf(it) === lengthOf(longestOf(flights)));
  const { since, ended, error } = latest;
  const until = Math.min(now, latest.until);
  if (until - since < SLOW_US) return;
  const wait = waitText(until - since);
  const state = ended === until && !error ? "until the acknowledgement" : "without an answer";
  const look = { size: 12, bold: 1, align: 0.5, ground: "line", room: x(until) - x(since) - 20 };
  const wordings = [`${wait} ${state}`, `${wait} in flight`, wait];
  put((x(since) + x(until)) / 2 - 3, barOf(rows, latest).y + 4, wordings, "ink", look);
}

// ---- waits and reasons -------------------------------------------------------------------------

// The timer of the wait that is going on. It moves along with the time, between the batches and the brokers. Its words
// are on its right, where nothing has happened yet, or else between it and the last arrow.
function drawTimer({ p, x, put, now, scene }, { part, wordings }, y) {
  const { radius, gap } = TIMER;
  const at = Math.min(x(now) + gap, p.width - radius - 4);
  const arrows = scene.batches.flatMap(({ tries }) => tries).filter(({ left }) => left < now);
  const right = Math.min(at - gap, x(now) - radius);
  const roomOnLeft = right - Math.max(0, ...arrows.map(({ left }) => x(left) + radius));
  const look = { size: 12, bold: 1, ground: "surface" };
  timerRing(p, at, y, radius, Math.min(0.995, part), "");
  wordings.some(
    words =>
      put(at + gap, y + 4, [words], "ink", { ...look, room: p.width - at - gap }) ||
      put(right, y + 4, [words], "ink", { ...look, align: 1, room: roomOnLeft }),
  );
}

function drawHold({ p, x, put, now }, { words, since, until, isUsual }, y) {
  const look = isUsual ? {} : { size: 13, bold: 1 };
  const [left, right] = [x(since), x(Math.min(now, until))];
  if (put((left + right) / 2, y - 6, [`waits: ${words}`, words], isUsual ? "ink-2" : "ink", { ...look, align: 0.5 }))
    p.path(["M", left, y + 4, "v", -4, "H", right, "v", 4], { stroke: isUsual ? "edge" : "ink" });
}

// The words below the brokers. Trouble comes first, because later labels give way.
function drawReasons(frame, y) {
  const { x, put, now, scene, tone } = frame;
  const said = new Set();
  function below(time, words, colour) {
    if (time > now || said.has(words)) return;
    if (CAPTION_ROWS.some(dy => put(x(time), y + dy, [words], colour, { size: 12, bold: 1, align: 0.5 })))
      said.add(words);
  }
  for (const { tries, outcome, ended, is_written_twice } of scene.batches) {
    const failure = tries.find(({ error }) => error);
    if (failure) below(failure.ended, failure.error, "lost-text");
    if (tries[1]) below(tries.at(-1).left, "sent again", tone.text);
    if (is_written_twice) below(ended ?? tries.at(-1).left, "written twice", tone.text);
    if (outcome === "failed") below(ended, "given up", "lost-text");
    if (outcome === "dropped") below(ended, "the producer dies", "lost-text");
  }
  if (said.size) return;
  const departures = scene.batches
    .filter(({ tries }) => tries[0]?.left <= now)
    .map(batch => ({ time: batch.tries[0].left, kind: causeOf(scene, batch) }))
    .filter(({ kind }) => kind !== "request")
    .sort((a, b) => a.time - b.time);
  drawCaptions(frame, departures, y, ([{ kind }, ...others]) => {
    const how = wordsFor(kind).label;
    const hasShared = scene.total.requests < scene.total.batches; // an arrow may then stand for several batches
    const several = hasShared ? "batches leave" : `${others.length + 1} batches leave`;
    const who = others.length ? several : "leaves";
    return [how ? [`${who} ${how}`, how] : [], kind === "full" ? "ink" : tone.text];
  });
}

function drawBlock({ p, x, put, now, dotsY }, { since, until, reason, error }) {
  const [left, right] = [x(since), x(Math.min(now, until ?? now))];
  const words = until === since ? [`send() raises ${error}`] : [`send() blocks: ${BLOCKS[reason]}`, "send() blocks"];
  const { radius } = DOTS;
  p.rect(left - radius, dotsY - radius, right - left + 2 * radius, 2 * radius, {
    rx: radius,
    fill: "cell",
    stroke: "ink-2",
  });
  put((left + right) / 2, dotsY - radius - 5, words, "ink", { bold: 1, align: 0.5 });
  if (error && until <= now) cross(p, right, dotsY, CROSS);
}

// ---- the picture -------------------------------------------------------------------------------

// The legend's entries, as [words, a function that draws the mark, the time from which it is shown]. It names the keys
// if they have colours, and otherwise the marks.
function entriesOf({ p, scene, colourOf }) {
  const dot = colour => (at, y) => p.circle(at, y, 5, { fill: colourOf(colour) });
  const line = (at, y) => p.line(at - 8, y, at + 6, y, { stroke: "write", stroke_width: 2.5 });
  const keys = Object.entries(scene.keys).map(([colour, key]) => [key, dot(colour)]);
  const hasOthers = scene.batches.some(({ colours }) => colours.includes(0));
  if (keys.length) return hasOthers ? [...keys, ["others", dot(0)]] : keys;
  if (scene.strip) return [];
  const entries = [["a record", dot()]];
  if (!scene.batches.length || scene.dots.length)
    entries.push([scene.is_outside ? "time since its timestamp" : "its wait", line]);
  const answers = scene.batches.filter(({ outcome }) => outcome === "acknowledged").map(({ ended }) => ended);
  if (answers.length) entries.push(["acknowledged", (at, y) => tick(p, at, y), Math.min(...answers)]);
  return entries;
}

// Returns the height of its last line.
function drawLegend(frame, top) {
  const { p, x, put, now, scene } = frame;
  const entries = entriesOf(frame);
  if (!entries.length) return top - DOTS.gap + 2;
  const left = p.width > LEGEND.wideFrom ? x.left : LEGEND.leftOnPhone;
  let [at, y] = [left, top];
  for (const [words, drawMark, since = 0] of entries) {
    if (at + textWidth(words, 12) + LEGEND.markWide > p.width) [at, y] = [left, y + LEGEND.line];
    // A later entry keeps its line, so that the picture does not move. A workload has only one line.
    if (since > now || (isWorkload(scene) && y > top)) break;
    drawMark(at, y);
    put(at + LEGEND.markWide, y + 4, [words], "ink-2", { size: 12 });
    at += textWidth(words, 12) + LEGEND.entryPadding;
  }
  return y;
}

// A band stands for the batches that are not drawn, so that their lane does not look idle. It keeps clear of the `boxes`.
function drawOmitted({ p, x, put, now }, { count, since, until }, boxes, top) {
  let [left, right] = [x(since) - BOX.padding, x(Math.min(now, until)) + BOX.padding];
  if (x(since) < Math.min(...boxes.map(box => box.start)))
    right = Math.min(right, ...boxes.map(box => box.start - OMITTED.gap));
  else left = Math.max(left, ...boxes.map(box => box.end + OMITTED.gap));
  if (since > now || right - left < OMITTED.leastWide) return;
  p.rect(left, top + 1, right - left, OMITTED.tall, {
    rx: 3,
    fill: "surface",
    stroke: "edge",
    stroke_dasharray: "2 3",
  });
  const more = `${thousands(count)} more`;
  const wordings = [`${counted(count, "more batch")}, not drawn`, more, `+${thousands(count)}`];
  put((left + right) / 2, top + 13, wordings, "ink-2", { size: 12, align: 0.5, room: right - left - 4 });
}

// The lanes share the height `tall`, but each takes only what it needs. Returns their batches, and their lower end.
function drawLanes(frame, top, tall) {
  const { p, x, put, scene } = frame;
  if (isWorkload(scene)) return [piled(frame, 0, top, tall - 3), top + tall];
  let bottom = top;
  const boxes = shortNames(scene.lanes, x.left - 10).flatMap((name, i) => {
    const lane = piled(frame, i, bottom, tall / scene.lanes.length - 3);
    const nameY = bottom + (scene.lanes.length > 1 ? LANES.nameY : LANES.onlyNameY);
    if (i) p.line(0, bottom - 3, p.width, bottom - 3, { stroke: "line" });
    put(0, nameY, [name], "ink-2", { size: 12 });
    for (const group of scene.omitted ?? []) if (group.lane === i) drawOmitted(frame, group, lane, bottom);
    bottom = Math.max(nameY + 4, ...lane.map(box => box.bottom)) + 3;
    return lane;
  });
  return [boxes.sort((a, b) => a.times[0] - b.times[0]), bottom];
}

function drawDots({ p, x, now, scene, dotsY, colourOf }, { selected, dragged_ms }) {
  const areFew = scene.dots.length <= DOTS.mostLarge;
  const arrived = scene.dots.filter(([time]) => time <= now).sort(([a], [b]) => a - b);
  arrived.forEach(([time, colour], i) => {
    const at = i === selected && dragged_ms !== undefined ? scene.origin + dragged_ms * 1e3 : time;
    const ring = i === selected ? { stroke: "ink", stroke_width: 2.5 } : areFew && { stroke: "surface" };
    p.circle(x(at), dotsY, areFew ? DOTS.radius : DOTS.smallRadius, { fill: colourOf(colour), ...ring });
  });
}

// The numbers stand in the strip of a large run, or else in the headings once every record is there.
function drawAmounts(frame, batchesY) {
  const { scene, now, heading, dotsY, tone } = frame;
  const records = counted(sum(Object.values(scene.total.outcomes)), "record");
  const batches = counted(scene.total.opened, "batch");
  const isWhole = !scene.strip && scene.batches.every(({ times }) => times.at(-1) <= now);
  heading(dotsY + 5, isWhole && records, "records");
  if (scene.batches.length) heading(batchesY, isWhole && batches, "batches");
  if (scene.strip) drawStrip(frame, [`${records} in ${batches}`, batches], tone.stroke);
}

// The batches, with only this `part` of the records that enter each lane in this µs. The others seem to come later.
// If there are several, the latest has come only a part of its way, which is `dropped`.
function withEntered(batches, now, part) {
  const countIn = some => some.flatMap(({ times }) => times).filter(time => time === now).length;
  return batches.map((batch, at) => {
    const isInLane = ({ lane }) => lane === batch.lane;
    const count = countIn(batches.filter(isInLane));
    if (count < 2 || batch.is_untimed || !batch.times.includes(now)) return batch;
    const entered = Math.max(1, Math.ceil(part * count));
    const end = batch.times.indexOf(now) + entered - countIn(batches.slice(0, at).filter(isInLane));
    const times = batch.times.map((time, i) => (time === now && i >= end ? now + 1 : time));
    return { ...batch, times, dropped: { index: end - 1, part: part * count - entered + 1 } };
  });
}

// The scene without what happens in the later phases of this µs.
function sceneAt(scene, time) {
  const now = Math.floor(time);
  if (time - now > PHASE.entered) return scene;
  const batches = withEntered(scene.batches, now, (time - now) / PHASE.entered);
  return {
    ...scene,
    outages: scene.outages.filter(({ since }) => since !== now),
    batches: batches.map(batch => ({ ...batch, tries: batch.tries.filter(({ left }) => left !== now) })),
  };
}

// What all parts of the picture draw with. `leaving` is the part of its arrow that a batch of this µs has.
function frameOf(scene, width, time) {
  const p = new Picture(width);
  const x = scaleFor(scene, width);
  const now = Math.floor(time);
  const leaving = partOf(time - now, PHASE.entered, PHASE.left);
  const tone = Object.keys(scene.keys).length ? NEUTRAL : WRITTEN;
  const colourOf = colour => (tone === NEUTRAL ? whoLook(colour).stroke : "write");
  const rows = scene.brokers.map(broker => rowOf(scene, broker));
  return { p, x, now, leaving, scene, rows, tone, colourOf, last: { counts: [] }, ...labelsOn(p, x.left) };
}

// The legend, the headings and the lanes. Returns the batches with their places, and where their lanes begin and end.
function drawProducer(frame, holds) {
  const { scene, rows } = frame;
  const legendY = drawLegend(frame, scene.strip ? STRIP_TALL + LEGEND.belowStrip : LEGEND.y);
  const dotsGap = scene.blocks.length ? DOTS.gapWithBlocks : DOTS.gap;
  frame.dotsY = isWorkload(scene) ? WORKLOAD.dotsY : legendY + dotsGap;
  const hasLanes = scene.lanes.length > 1;
  const top = frame.dotsY + (holds.length || hasLanes ? LANES.gapWithWords : LANES.gap);
  drawAmounts(frame, hasLanes ? top - 6 : top + 16);
  const free = MOST_TALL - top - sum(rows.map(({ tall }) => tall)) - BELOW_LANES;
  const tall = Math.min(LANES.mostTall, Math.max(LANES.leastTall, LANES.leastEach * scene.lanes.length, free));
  const [boxes, bottom] = drawLanes(frame, top, isWorkload(scene) ? WORKLOAD.lanesTall : tall);
  return { boxes, top, bottom };
}

// A line for each broker, and the time axis. Gives each row its `y`, and returns the height below the last row.
function drawBrokers(frame, top) {
  const { p, x, scene, rows, heading } = frame;
  let y = top + (isWorkload(scene) ? WORKLOAD.brokerGap : BROKER.gap);
  for (const row of rows) {
    row.y = y;
    heading(y + 5, isWorkload(scene) ? "broker" : row.broker);
    p.line(x.left - BOX.padding, y, p.width, y, { stroke: "line" });
    y += row.tall;
  }
  drawAxis(frame, y + AXIS.gap);
  p.height = y + AXIS.gap + AXIS.tall;
  return y;
}

export function pictureOf(state, width, { time, step, next }) {
  const layout = frameOf(state.scene, width, time);
  const { p, now, rows } = layout;
  const holds = isWorkload(state.scene) ? [] : holdsOf(state.scene);
  const { boxes, top, bottom } = drawProducer(layout, holds);
  const captionsY = drawBrokers(layout, bottom) - BROKER.bracketRise;

  // The layout is that of the whole scene. The rest shows only what has happened so far.
  const scene = sceneAt({ ...state.scene, batches: boxes }, time);
  const frame = { ...layout, scene, boxes };
  const batches = scene.batches.filter(({ times }) => times[0] <= now);
  const timer = step !== next && timerAt(state.scene, time);
  const outageRow = broker => [rows.find(row => row.broker === broker).y - BROKER.outageTall / 2, BROKER.outageTall];
  p.group(() => drawOutages(frame, outageRow));
  p.group(() => scene.blocks.forEach(block => block.since <= now && drawBlock(frame, block)));
  p.group(() => holds.forEach(hold => hold.since <= now && drawHold(frame, hold, top - 8)));
  p.group(() => timer && drawTimer(frame, timer, bottom + TIMER.drop));
  p.group(() => batches.forEach(batch => drawTries(frame, batch)));
  p.group(() => batches.forEach(batch => drawBatch(frame, batch)));
  p.group(() => batches.forEach(batch => drawOutcome(frame, batch)));
  p.group(() => drawReasons(frame, captionsY));
  labelSlowest(frame);
  drawDots(frame, state);
  frame.finish();
  return p;
}

const VIEW = { pictureOf, filmOf };

// The kernel runs the producer again for each place of a dragged record, one place at a time. `wanted_ms` is where
// the reader has the record, and `sent_ms` the place for which the kernel has not answered yet.
class Batching extends TimedView {
  constructor(model, el) {
    super(model, el, VIEW, ["drawn_ms"]);
    if (!this.isBuiltIn) return;
    this.svg.addEventListener("pointermove", event => {
      if (this.svg.hasPointerCapture(event.pointerId))
        this.place((this.pointOf(event)[0] - this.placeOf(0)) / (this.placeOf(1) - this.placeOf(0)));
    });
    this.svg.setAttribute("tabindex", "0");
    this.svg.addEventListener("keydown", event => {
      if (!hasModifier(event)) actOn(event, this.keys()[event.key]);
    });
  }

  get state() {
    return { ...super.state, selected: this.selected, dragged_ms: this.wanted_ms };
  }

  placeOf(ms) {
    const { scene } = this.state;
    return scaleFor(scene, this.width)(scene.origin + ms * 1e3);
  }

  get times() {
    return this.model.get("drawn_ms");
  }

  keys() {
    const count = this.times.length;
    const at = this.selected ?? 0;
    const select = by => () => this.select((this.selected === undefined ? 0 : at + by + count) % count);
    const move = by => () => {
      this.selected = at;
      this.place((this.wanted_ms ?? this.times[at]) + by);
    };
    return { ArrowDown: select(1), ArrowUp: select(-1), ArrowLeft: move(-1), ArrowRight: move(1) };
  }

  onPointer(x, y, event) {
    const distances = this.times.map(ms => Math.hypot(this.placeOf(ms) - x, WORKLOAD.dotsY - y));
    const nearest = Math.min(...distances);
    if (nearest > DOTS.reach) return;
    this.svg.setPointerCapture(event.pointerId);
    this.motion.stopAt(this.motion.end);
    this.select(distances.indexOf(nearest));
  }

  select(index) {
    this.selected = index;
    this.wanted_ms = this.sent_ms = undefined;
    this.paint();
  }

  // Move the selected record.
  place(ms) {
    if (!this.needKernel()) return;
    this.wanted_ms = Math.max(0, Math.min(LAST_MS, whole(ms)));
    this.paint();
  }

  paint() {
    if (!this.isBuiltIn) return super.paint();
    const { times } = this;
    if (this.sent_ms !== undefined && `${times}` === `${this.model.get("times_ms")}`) {
      this.selected = times.indexOf(this.sent_ms);
      this.sent_ms = undefined;
    }
    if (this.sent_ms === undefined && this.wanted_ms === times[this.selected]) this.wanted_ms = undefined;
    if (this.sent_ms === undefined && this.wanted_ms !== undefined) {
      this.sent_ms = this.wanted_ms;
      this.save({ times_ms: times.with(this.selected, this.sent_ms).sort((a, b) => a - b) });
    }
    super.paint();
  }

  buildControls() {
    return [
      this.sliderOf("linger_ms"),
      this.sliderOf("batch_size", bytes => `batch.size: ${recordsIn(bytes)} records (${bytes} B)`),
      element("small", {}, "Drag a record, or click it and use the arrow keys."),
    ];
  }
}

export default moduleOf(Batching, VIEW);
