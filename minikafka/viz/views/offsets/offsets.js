// The first view of the log strip: logs, the position of each reader, and the offsets that groups have committed.

import { button, fitting, Picture, plural, shortened, textWidth } from "../../widgets/drawing.js";
import { firstOrMore, FirstView, lastSentence, stillOf } from "../view.js";
import { between, CENTRED, partOf, READ, smooth, straightArrow, travellingRecord } from "../view.shapes.js";
import { axesOf, commitPost, drawLog } from "./offsets.logs.js";
import { ruler } from "../../widgets/glyphs.js";
import detailed from "../../instruments/log_strip/log_strip.js";

// The room above a log's cells, their height, and that of each reader. A single log is large.
const LARGE = { above: 28, tall: 54, line: 54 };
const SMALL = { above: 19, tall: 42, line: 18 };
const HALO = { halo: "surface" };
// A record travels until this part of a step. Then the reader's position moves.
const ARRIVED = 0.6;

export const filmOf = ({ log }) => ({ key: log.count, steps: log.steps.map(step => ({ ...step, ms: 1300 })) });

// A label on the right of `x`, or on its left if that has room for a longer wording.
function beside(p, x, y, wordings, colour) {
  const words = fitting(wordings, Math.max(x, p.width - x) - 12, 12);
  const isRight = x + 8 + textWidth(words, 12) <= p.width;
  p.text(x + (isRight ? 8 : -12), y, words, colour, 12, { ...HALO, text_anchor: isRight ? "start" : "end" });
}

// A reader's name at `x`, and its lag up to the log's end.
function drawReader(p, [name, next, ended], [x, y], row, axis, isLarge) {
  const lag = Math.max(0, row.readable - next);
  const colour = ended ? "ink-2" : "read-text";
  const doing = ended ? `${ended} at ${next}` : next < row.start ? `is still at ${next}` : `reads ${next} next`;
  const short = shortened(name, 110, 14, true);
  if (!isLarge)
    return beside(p, x, y, [`${name} ${doing} · lag ${lag}`, `${short} ${doing}`, `${short}: ${next}`], colour);
  const half = Math.max(textWidth(short, 14, true), textWidth(doing)) / 2;
  const centre = Math.min(x, p.width - half);
  const endX = axis.edge(row.readable);
  p.text(centre, y - 16, short, colour, 14, { bold: 1, ...HALO, ...CENTRED });
  p.text(centre, y, doing, colour, 12, { ...HALO, ...CENTRED });
  if (ended) return;
  if (endX > x + half + 12) ruler(p, x + half, endX, y - 21);
  const from = Math.max(endX, x + half) + 8;
  const explained = row.hasGaps || next < row.start ? [] : [`lag ${lag}: ${plural(lag, "record")} to read`];
  const words = fitting([...explained, `lag ${lag}`], p.width - from, 13);
  if (words) return p.text(from, y - 16, words, "ink-2", 13, HALO);
  const right = x > p.width / 2 ? centre - half - 4 : endX;
  p.text(right, y - 4, `lag ${lag}`, "ink-2", 13, { ...HALO, text_anchor: "end" });
}

function drawWriters(p, writers, x, y) {
  const name = writers.length > 1 ? `${writers.length} clients` : writers[0];
  straightArrow(p, x + 56, y, x + 2, y, "write");
  p.text(x + 6, y - 9, shortened(name, p.width - x - 6, 12, true), "write-text", 12, { bold: 1 });
  p.text(x + 12, y + 18, writers.length > 1 ? "write" : "writes", "write-text", 12);
}

function drawRow(p, at, { step, next, part }, axis, top, sizes) {
  const { tall, line } = sizes;
  const [row, coming] = [step.rows[at], next.rows[at]];
  const bottom = top + tall;
  const y = top + tall / 2;
  const writerX = axis.x(Infinity) + axis.wide;
  const moved = smooth(partOf(part, ARRIVED, 1));
  const readerY = i => bottom + (i + 1) * line;
  const groupY = i => readerY(row.readers.length - 1) + (i + 1) * SMALL.line;
  const labels = []; // they go on top of all arrows and posts
  drawLog(p, row, axis, top, tall);
  if (row.writers.length && p.width > writerX + 58) drawWriters(p, row.writers, writerX, y);
  row.commits.forEach(([group, offset], i) => {
    if (offset < 0) return;
    const x = between(axis.edge(offset), axis.edge(coming.commits[i][1]), moved);
    const wordings = [`group ${group}`, shortened(group, 70)].map(name => `${name} committed ${offset}`);
    commitPost(p, x, top, groupY(i));
    labels.push(() => beside(p, x, groupY(i), wordings, "commit-text"));
  });
  row.readers.forEach((reader, i) => {
    const [, offset, ended] = reader;
    if (offset < 0) return;
    const x = between(axis.middle(offset), axis.middle(coming.readers[i][1]), moved);
    straightArrow(p, x, readerY(i) - (sizes === LARGE ? 31 : 0), x, bottom + 3, ended ? "edge" : "read");
    labels.push(() => drawReader(p, reader, [x, readerY(i)], row, axis, sizes === LARGE));
  });
  for (const draw of labels) draw();
  for (const offset of axis.columns) {
    const { record, just } = coming.cells[offset] ?? {};
    const cell = [axis.middle(offset), y];
    const wide = axis.wide - 4;
    const goal = [cell[0], readerY(row.readers.findIndex(([name]) => name === next.who)) - line / 2];
    if (just === "read") travellingRecord(p, [cell, goal], partOf(part, 0, ARRIVED), record, { wide, look: READ });
    else if (just && offset >= row.end) travellingRecord(p, [[writerX + 30, y], cell], part, record, { wide, tall });
  }
}

function pictureOf({ log }, width, moment) {
  const p = new Picture(width);
  const sizes = log.lanes.length > 1 ? SMALL : LARGE;
  const isAlone = sizes === LARGE && log.lanes[0].index === 0;
  const left = isAlone && width < 600 ? 58 : 84;
  const axes = axesOf(log, left, width - (width < 420 ? 2 : width < 600 ? 60 : 88));
  log.lanes.forEach(({ topic, index, readers, groups }, at) => {
    const top = p.height + sizes.above;
    const y = top + sizes.tall / 2;
    p.height = top + sizes.tall + readers.length * sizes.line + groups.length * SMALL.line + 2;
    if (moment.step.rows[at].end < 0) return;
    if (!at) p.text(0, top - 5, "offset", "ink-2", 12);
    p.text(0, y - 1, shortened(topic, left - 2, 14, true), "ink", 14, { bold: 1 });
    p.text(0, y + 15, isAlone ? "log" : `partition ${index}`, "ink-2", 12);
    drawRow(p, at, moment, axes[at], top, sizes);
  });
  p.height += 6;
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Offsets extends FirstView {
  constructor(model, el) {
    super(model, el, ["log"], VIEW);
  }

  buildControls() {
    const acts = { send: "send an order", billing: "billing reads", audit: "audit reads", rewind: "rewind audit to 0" };
    return Object.entries(acts).map(([act, words]) => button(words, () => this.ask(act)));
  }
}

export default firstOrMore(Offsets, { log_strip: detailed });
