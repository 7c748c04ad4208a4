// The first view of the log strip: logs, the position of each reader, and the offsets that groups have committed.

import { button, fitting, Picture, plural, shortened, textWidth } from "../../widgets/drawing.js";
import { firstOrMore, FirstView, lastSentence, stillOf } from "../view.js";
import { between, partOf, READ, smooth, straightArrow, travellingRecord } from "../view.shapes.js";
import { axesOf, commitPost, drawLog } from "./offsets.logs.js";
import { cross, ruler } from "../../widgets/glyphs.js";
import detailed from "../../instruments/log_strip/log_strip.js";

// The room above a log's cells, their height, and that of each reader. A single log is large.
const LARGE = { above: 28, tall: 54, line: 54 };
const SMALL = { above: 19, tall: 42, line: 18 };
// A record travels until this part of a step. Then the reader's position moves.
const ARRIVED = 0.6;

export const filmOf = ({ film }) => ({ key: film.key, steps: film.steps.map(step => ({ ...step, ms: 1300 })) });

// The labels below a log, from the top down. A line up to the log ends at the first one in its way.
class Labels {
  constructor(p, top) {
    Object.assign(this, { p, top, boxes: [] });
  }

  // `before` is the part of the label that lies on the left of `x`.
  add(x, y, words, colour, { size = 12, bold = false, before = 0 } = {}) {
    const wide = textWidth(words, size, bold);
    this.boxes.push({ left: x - wide * before - 4, right: x + wide * (1 - before) + 4, bottom: y + 4 });
    this.p.text(x, y, words, colour, size, { bold, text_anchor: ["start", "middle", "end"][before * 2] });
  }

  // On the right of `x`, or on its left if that has room for a longer wording.
  beside(x, y, wordings, colour) {
    const words = fitting(wordings, Math.max(x, this.p.width - x) - 12);
    if (x + 8 + textWidth(words) <= this.p.width) this.add(x + 8, y, words, colour);
    else this.add(x - 12, y, words, colour, { before: 1 });
  }

  ceilingAt(x) {
    return Math.max(this.top, ...this.boxes.filter(it => it.left < x && x < it.right).map(it => it.bottom));
  }
}

// A reader's position at `x`, and its lag up to the log's end.
function drawReader(labels, [name, next, ended, group, lag], [x, y], row, axis, isLarge) {
  const { p } = labels;
  const colour = ended ? "ink-2" : "read-text";
  const doing = ended ? `${ended} at ${next}` : next < row.start ? `is still at ${next}` : `reads ${next} next`;
  const short = shortened(name, 110, 14, true);
  straightArrow(p, x, y - (isLarge ? 31 : 0), x, labels.ceilingAt(x) + 3, ended ? "edge" : "read");
  if (!isLarge) {
    const full = [group ? `${name} (group ${group})` : name, name].map(
      who => `${who} ${doing}${ended ? "" : ` · lag ${lag}`}`,
    );
    return labels.beside(x, y, [...full, `${short} ${doing}`, `${short}: ${next}`], colour);
  }
  const half = Math.max(textWidth(short, 14, true), textWidth(doing)) / 2;
  const centre = Math.min(x, p.width - half);
  const endX = axis.edge(next + lag);
  labels.add(centre, y - 16, short, colour, { size: 14, bold: true, before: 0.5 });
  labels.add(centre, y, doing, colour, { before: 0.5 });
  if (ended) return;
  if (endX > x + half + 12) ruler(p, x + half, endX, y - 21);
  const from = Math.max(endX, x + half) + 8;
  const explained = row.hasGaps || next < row.start ? [] : [`lag ${lag}: ${plural(lag, "record")} to read`];
  const words = fitting([...explained, `lag ${lag}`], p.width - from, 13);
  if (words) labels.add(from, y - 16, words, "ink-2", { size: 13 });
  else labels.add(x > p.width / 2 ? centre - half - 4 : endX, y - 4, `lag ${lag}`, "ink-2", { size: 13, before: 1 });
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
  const writerX = axis.x(part ? coming.end : row.end) + axis.wide;
  const moved = smooth(partOf(part, ARRIVED, 1));
  const readerY = i => bottom + (i + 1) * line;
  const groupY = i => readerY(row.readers.length - 1) + (i + 1) * SMALL.line;
  const labels = new Labels(p, bottom);
  drawLog(p, row, axis, top, tall);
  if (row.end >= 0 && row.writers.length && p.width > writerX + 58) drawWriters(p, row.writers, writerX, y);
  row.readers.forEach((reader, i) => {
    const x = between(axis.middle(reader[1]), axis.middle(coming.readers[i][1]), moved);
    if (reader[1] >= 0) drawReader(labels, reader, [x, readerY(i)], row, axis, sizes === LARGE);
  });
  row.commits.forEach(([group, offset], i) => {
    if (offset < 0) return;
    const x = between(axis.edge(offset), axis.edge(coming.commits[i][1]), moved);
    const wordings = [`group ${group}`, shortened(group, 70)].map(name => `${name} committed ${offset}`);
    p.line(x, top, x, bottom, { stroke: "commit", stroke_width: 2.5 });
    commitPost(p, x, labels.ceilingAt(x), groupY(i));
    labels.beside(x, groupY(i), wordings, "commit-text");
  });
  row.losses.forEach(([kind, offset, count], i) => {
    const [x, lineY] = [axis.edge(offset), groupY(row.commits.length + i)];
    const [verb, detail] = kind === "drop" ? ["deleted", "with their topic"] : ["lost", `at offset ${offset}`];
    const words = `${plural(count, offset < row.end ? "earlier record" : "record")} ${verb}`;
    cross(p, x, lineY - 4, 4);
    labels.beside(x, lineY, [`${words} ${detail}`, words, `${count} ${verb}`], "lost-text");
  });
  for (const offset of axis.columns) {
    const { record, just } = coming.cells[offset] ?? {};
    const cell = [axis.middle(offset), y];
    const wide = axis.wide - 4;
    const goal = [cell[0], readerY(row.readers.findIndex(([name]) => name === next.who)) - line / 2];
    if (just === "read") travellingRecord(p, [cell, goal], partOf(part, 0, ARRIVED), record, { wide, look: READ });
    else if (just && offset >= row.end) travellingRecord(p, [[writerX + 30, y], cell], part, record, { wide, tall });
  }
}

function pictureOf({ film }, width, moment) {
  const p = new Picture(width);
  const sizes = film.lanes.length > 1 ? SMALL : LARGE;
  const isAlone = sizes === LARGE && film.lanes[0].index === 0;
  const left = isAlone && width < 600 ? 58 : 84;
  const axes = axesOf(film, left, width - (width < 420 ? 2 : width < 600 ? 60 : 88));
  film.lanes.forEach(({ topic, index, readers, groups }, at) => {
    const top = p.height + sizes.above;
    const y = top + sizes.tall / 2;
    const { end, losses } = moment.step.rows[at];
    const notes = groups.length + film.steps.at(-1).rows[at].losses.length;
    p.height = top + sizes.tall + readers.length * sizes.line + notes * SMALL.line + 8;
    if (end < 0 && !losses.length) return;
    if (!at) p.text(0, top - 5, "offset", "ink-2", 12);
    p.text(0, y - 1, shortened(topic, left - 2, 14, true), "ink", 14, { bold: 1 });
    p.text(0, y + 15, isAlone ? "log" : `partition ${index}`, "ink-2", 12);
    drawRow(p, at, moment, axes[at], top, sizes);
  });
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Offsets extends FirstView {
  constructor(model, el) {
    super(model, el, ["film"], VIEW);
  }

  buildControls() {
    const acts = { send: "send an order", billing: "billing reads", audit: "audit reads", rewind: "rewind audit to 0" };
    return Object.entries(acts).map(([act, words]) => button(words, () => this.ask(act)));
  }
}

export default firstOrMore(Offsets, { log_strip: detailed });
