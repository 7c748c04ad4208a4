// Logs, the position of each reader, and the offsets that groups have committed.

import { button, fitting, Picture, textWidth } from "../../widgets/drawing.js";
import { firstOrMore, lastSentence, stillOf, View } from "../view.js";
import {
  CENTRED,
  clipped,
  partOf,
  recordAt,
  roundUp,
  shortNames,
  smooth,
  straightArrow,
  travellingRecord,
} from "../view.shapes.js";
import {
  axisOf,
  CAPTION,
  commitPost,
  drawCaptions,
  drawLog,
  drawMarks,
  focusedAxisOf,
  isLegible,
  marginOf,
  MARKER,
  marksOf,
  nameOfLane,
  sizeOf,
  strongOf,
  widest,
} from "./offsets.logs.js";
import { drawLag, drawReaders, endingOf, lagOf, NOTE } from "./offsets.readers.js";
import { cross, GROUNDS, whoLook } from "../../widgets/glyphs.js";
import detailed from "../../instruments/log_strip/log_strip.js";

const HEIGHT = 390; // for all logs
const ORDER = 104; // the height of the order of reading
// A record travels until this part of a step. Then the reader's position moves.
const ARRIVED = 0.6;

export const filmOf = ({ film }) => ({
  key: film.key,
  steps: film.steps.map(step => ({ ...step, ms: step.kind === "nothing" ? 500 : 1300 })),
});

// The offset that an act of the built-in story has read, or has gone back to.
const focusOf = ({ kind, rows: [row] }) => ({ read: row.touched[0], seek: 0 })[kind];

// The largest lanes that fit. If none do, the lanes are *dense*: their readers stand beside them.
function layoutOf({ lanes, steps, legend, order, key }, width) {
  const spare = HEIGHT - (order.length ? ORDER : 0) - (legend.length ? 50 : 0);
  const height = Math.max(spare, lanes.length * 15);
  const { rows } = steps.at(-1);
  const isLarge = lanes.length === 1;
  const margin = marginOf(isLarge && !lanes[0].index ? [lanes[0].topic] : lanes.map(nameOfLane), width);
  const count = Math.max(...lanes.map(({ end }) => end)) + 1;
  const texts = rows.flatMap(row => row.records.flat());
  const cell = Math.max(104, widest(texts, 14) + 16);
  const least = width > 500 ? 52 : 38; // the built-in story's orders have up to four letters
  const focus = (width > 500 ? null : focusOf(steps.at(-1))) ?? count; // a phone names only a few records
  const axisBefore = room =>
    key
      ? focusedAxisOf(count, margin.left, width - room, [least, cell], focus)
      : axisOf(count, margin.left, width - room, cell);
  const writers = new Set(rows.map(writersOf).filter(Boolean));
  const hasWriters = width > 500 && (isLarge || writers.size > 1);
  const roomy = axisBefore(hasWriters ? Math.min(width / 5, Math.max(62, widest([...writers], 12, true) + 8)) : 2);
  const axis = roomy.wide >= 16 ? roomy : axisBefore(widest(rows.map(recordsOf), 12) + 10);
  const numbers = axis !== roomy ? 0 : isLarge ? 21 : 15;
  const line = isLarge ? 36 : 25;
  // Only the built-in story has a key. It keeps room for a caption, so that its buttons never move.
  const captions = rows.map(row => (key || marksOf(row).length ? CAPTION : 0));
  const notesOf = row => row.commits.length + row.kills.length;
  const below = rows.map(row => row.readers.length * line + (notesOf(row) + row.losses.length) * NOTE + 10);
  // Commits and kills get room of their own, so that the logs look the same before and after them.
  const notes = rows.map(row => -notesOf(row) * NOTE);
  const free = height - [...captions, ...below, ...notes].reduce((sum, each) => sum + each);
  const tall = Math.min(isLarge ? 52 : 42, free / lanes.length - numbers);
  const hasGroups = new Set(rows.flatMap(row => row.readers.map(([, , , group]) => group))).size > 1;
  // Readers have their colours only if keys and transactions have none.
  const isColoured = legend.length > 0;
  const toneOf = colour => (isColoured ? "ink" : strongOf(colour));
  const shared = { margin, hasGroups, isLarge, isColoured, toneOf };
  if (tall >= 22) return { ...shared, axis, tall, line, numbers, captions, below, hasWriters };

  const captioned = captions.filter(Boolean).length;
  const sharesCaption = captioned > 3;
  const pitch = Math.min(56, (height - CAPTION * (sharesCaption ? 1 : captioned)) / lanes.length);
  const gap = pitch * (rows.some(row => row.readers.length) ? 0.42 : 0.25);
  const tails = rows.map(row => tailOf(row)[0]);
  return {
    ...shared,
    isDense: true,
    axis: axisBefore(Math.min(width * 0.4, widest(tails, 12) + 12)),
    tall: pitch - gap,
    numbers: 0,
    sharesCaption,
    captions: sharesCaption ? lanes.map((_, at) => (at ? 0 : CAPTION)) : captions,
    below: lanes.map(() => gap),
  };
}

const writersOf = ({ writers }) => (writers.length > 2 ? `${writers.length} clients` : writers.join(", "));
const activeIn = row => row.readers.filter(([, next, ended]) => next >= 0 && !ended).sort((a, b) => b[4] - a[4]);

// The wordings for the end of a dense lane.
function tailOf(row) {
  const lags = activeIn(row).map(reader => `${reader[0]}: ${lagOf(reader)}`);
  const losses = row.losses.map(([kind, , count]) => `${count} ${kind === "drop" ? "deleted" : "lost"}`);
  const commits = row.commits.filter(([, offset]) => offset >= 0).map(([group, at]) => `${group}: committed ${at}`);
  const endings = row.readers.filter(([, , ended]) => ended).map(reader => `${reader[0]}: ${endingOf(reader)}`);
  const facts = [...losses, ...([lags, commits].find(it => it.length) ?? endings)];
  const worst = facts.slice(0, 1);
  const brief = worst.map(it => it.split(": ").at(-1));
  return [...[facts, worst, brief].map(parts => [recordsOf(row), ...parts].join(" · ")), ...worst, ...brief];
}

const recordsOf = row => (sizeOf(row) === "1" ? "1 record" : `${sizeOf(row)} records`);

function drawDense(p, row, layout, top) {
  const { axis, tall, below } = layout;
  const readers = activeIn(row);
  const pitch = Math.min(5, (below[0] - 2) / readers.length);
  readers.forEach((it, i) => drawLag(p, it, layout, [axis.x(it[1]), top + tall + 1.5 + i * pitch], pitch * 0.7));
  for (const [, offset] of row.commits) if (offset >= 0) commitPost(p, axis.x(offset), top + tall, top - 3);
  for (const [, offset] of row.losses) cross(p, axis.x(Math.min(offset, row.end)), top + tall / 2, 4);
}

// The offsets above the cells, the free slot, and who writes to it.
function drawEnd(p, row, { axis, tall, isLarge, hasWriters }, top, end) {
  const bold = isLarge && axis.wide > 30;
  const [older, named = { first: 0, end: Infinity }, newer] = axis.parts ?? [];
  for (const part of axis.parts ? [older, newer] : [])
    for (let offset = part.first; offset < part.end; offset += roundUp(20 / part.wide)) {
      const x = axis.middle(offset);
      if (x < axis.x(part.end) - (part === older ? 2 : 5)) p.text(x, top - 6, `${offset}`, "ink-2", 11, CENTRED);
    }
  for (let offset = named.first; offset <= Math.min(row.end, named.end - 1); offset++)
    p.text(axis.middle(offset), top - (bold ? 6 : 4), `${offset}`, "ink-2", bold ? 14 : 11, { bold, ...CENTRED });
  const slot = row.end < named.end ? axis.wide - 4 : Math.max(1, newer.wide - 2);
  p.rect(axis.x(row.end) + 2, top, slot, tall, { ...GROUNDS.gone, rx: Math.min(7, slot / 2) });
  if (!hasWriters || !row.writers.length) return;
  const x = axis.x(end + 1);
  const y = top + tall / 2;
  if (isLarge) p.text(x + 6, y + 18, row.writers.length > 1 ? "write" : "writes", "ink-2");
  straightArrow(p, x + 56, y, x + 2, y, "ink-2");
  p.text(x + 6, y - 9, clipped(writersOf(row), p.width - x - 6, 12, true), "ink-2", 12, { bold: 1 });
}

function drawTravels(p, [row, coming], { next, part }, { axis, tall, line }, top) {
  const y = top + tall / 2;
  const wide = axis.wide - 4;
  const readerY = top + tall + line * (row.readers.findIndex(([name]) => name === next.who) + 0.5);
  if (next.kind === "empty poll") {
    const x = axis.middle(row.end);
    travellingRecord(
      p,
      [
        [x, y],
        [x, readerY],
      ],
      part,
      "none",
      { wide, look: GROUNDS.gone },
    );
  }
  for (const offset of coming.touched) {
    const record = coming.records[offset];
    if (!record) continue;
    const cell = [axis.middle(offset), y];
    const look = whoLook(coming.stripes.find(({ end }) => offset < end).colour);
    const source = [axis.middle(coming.end), y];
    if (next.kind === "read")
      travellingRecord(p, [cell, [cell[0], readerY]], partOf(part, 0, ARRIVED), record, { wide, look });
    else if (offset >= row.end) travellingRecord(p, [source, cell], part, record, { wide, tall, look });
  }
}

function drawRow(p, at, moment, layout, top) {
  const { step, next, part } = moment;
  const { axis, tall, margin, numbers, isDense } = layout;
  const row = step.rows[at];
  const coming = next.rows[at];
  const y = top + tall / 2 + 4;
  const reader = row.readers.find(([name]) => name === step.who);
  const tint = reader && !layout.isColoured ? whoLook(reader.at(-1)) : { stroke: "ink" };
  const highlight = { ...tint, stroke_width: 2.5 };
  const lookAt = offset => step.kind !== "compact" && row.touched.includes(offset) && highlight;
  p.text(0, y, margin.labels[at], "ink", margin.size, { bold: 1 });
  drawLog(p, row, axis, [top, tall], { hasName: () => true, lookAt, isSolid: layout.isColoured });
  drawMarks(p, row, axis, top - numbers - 3);
  if (!numbers) {
    const x = axis.x(row.end) + 8;
    const wordings = isDense ? tailOf(row) : [recordsOf(row)];
    p.text(x, y, fitting(wordings, p.width - x), isDense && row.losses.length ? "lost-text" : "ink");
  } else if (row.end >= 0) drawEnd(p, row, layout, top, part ? coming.end : row.end);
  if (layout.captions[at]) drawCaptions(p, layout.sharesCaption ? step.rows : [row], axis, top - numbers - 3);
  if (isDense) return drawDense(p, row, layout, top);
  if (numbers && !at) p.text(0, top - 4, fitting(["offset"], margin.left, 11), "ink-2", 11);
  drawReaders(p, [row, coming, smooth(partOf(part, next.kind === "seek" ? 0 : ARRIVED, 1))], layout, top);
  if (axis.isNamed) drawTravels(p, [row, coming], moment, layout, top);
}

// The names of the colours, unless the cells have them.
function drawLegend(p, { coloured, legend }, { axis, tall }) {
  const names = legend.map(([, name]) => name);
  const areInCells = coloured === "key" && axis.isNamed && tall >= 32 && widest(names, 11) <= axis.wide - 13;
  if (!names.length || areInCells) return;
  const title = coloured === "key" ? "key" : "transactions of";
  const left = textWidth(title) + 10;
  let x = left;
  p.text(0, 13, title, "ink-2");
  shortNames(names, p.width - left - 30).forEach((name, i) => {
    const wide = textWidth(name) + 30;
    if (x + wide > p.width) {
      x = left;
      p.height += 18;
    }
    p.rect(x, p.height + 3, 12, 12, { rx: 3, fill: strongOf(legend[i][0]) });
    p.text(x + 16, p.height + 13, name);
    x += wide;
  });
  p.height += 24;
}

// The records as they were sent, above the same records as their reader has got them.
function drawOrder(p, order, layout, top) {
  const { labels, size, left } = marginOf(["sent", `${order[0].reader} got`], p.width);
  const axis = axisOf(order.length, Math.max(left, layout.margin.left), p.width, Math.max(44, layout.axis.wide));
  const [upper, lower] = [top + 24, top + 88];
  p.line(0, top + 2, p.width, top + 2, { stroke: "line" });
  p.text(0, upper + 4, labels[0], "ink", size, { bold: 1 });
  p.text(0, lower + 4, labels[1], "ink", size, { bold: 1 });
  order.forEach(({ record: [, value], colour, sent }, got) => {
    const record = [null, isLegible(value, axis.wide - 4) ? value : ""];
    const box = { wide: axis.wide - 2, tall: 24, look: whoLook(colour) };
    const [from, to] = [sent, got].map(axis.middle);
    p.line(from, upper + 12, to, lower - 12, { stroke: strongOf(colour), stroke_width: 1.5 });
    recordAt(p, [from, upper], record, box);
    recordAt(p, [to, lower], record, box);
  });
}

function pictureOf({ film }, width, moment) {
  const p = new Picture(width);
  const layout = layoutOf(film, width);
  drawLegend(p, film, layout);
  const stripes = film.steps.at(-1).rows.flatMap(row => (row.records.length ? row.stripes : []));
  if (stripes.some(it => it.mark === "marker") && layout.axis.isNamed && layout.axis.wide < MARKER) {
    p.text(0, p.height + 10, "markers: C = commit, A = abort", "ink-2");
    p.height += 18;
  }
  p.height += 3;
  moment.step.rows.forEach((row, at) => {
    const top = p.height + layout.captions[at] + layout.numbers;
    if (row.end >= 0 || row.losses.length) drawRow(p, at, moment, layout, top);
    p.height = top + layout.tall + layout.below[at];
  });
  if (film.order.length) {
    if (moment.step === moment.next) drawOrder(p, film.order, layout, p.height);
    p.height += ORDER;
  }
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Offsets extends View {
  constructor(model, el) {
    super(model, el, ["film"], VIEW);
  }

  buildControls() {
    const acts = { send: "send an order", billing: "billing reads", audit: "audit reads", rewind: "rewind audit to 0" };
    return Object.entries(acts).map(([act, words]) => button(words, () => this.ask(act)));
  }

  showControls() {
    const [send] = this.controls;
    send.classList.add("mk-send");
    send.textContent = this.model.get("film").is_over ? "start again" : "send an order";
  }

  handOver({ step }) {
    const { events } = this.model.get("story").moments;
    this.save({
      moment: Math.max(
        0,
        events.findLastIndex(event => event <= step.moment),
      ),
    });
  }
}

export default firstOrMore(Offsets, { log_strip: detailed });
