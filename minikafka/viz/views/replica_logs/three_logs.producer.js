// The producer's box: what has become of each record, or in a long run, of how many.

import { textWidth } from "../../kit/drawing.js";
import { GROUNDS, tag, tick } from "../../kit/glyphs.js";
import { valueAt } from "../../kit/rows.js";
import { between, clipped, duration, shortNames } from "../../kit/view.shapes.js";
import { isPending, JUST, LONG_US, timeOf } from "./three_logs.state.js";

const HEADING = 34;
const LINE = 20;
const BAR_LINE = 30;
const FIRST_LINE = HEADING + 8;
const NAME_LEFT = 10;
const STATUS_ROOM = 134;
// For each status in amounts.py: its colour, its words, and other words after a number.
const STATUSES = {
  acknowledged: ["commit", "acknowledged"],
  sent: ["write", "sent"],
  lost: ["lost", "but lost", "lost"],
  retried: ["commit", "after a retry"],
  accepted: ["commit", "refused at first"],
  twice: ["ink", "written twice"],
  refused: ["lost", "refused", "refused: too few in sync"],
  failed: ["lost", "failed"],
  error: ["write", "got an error"],
  waiting: ["write", "no answer yet", "without an answer"],
  disconnected: ["write", "disconnected"],
  unsent: ["write", "waits to be sent", "not sent"],
};
const AFTER_SUCCESS = ["lost", "retried", "accepted"]; // they also count as acknowledged or sent

const textColour = idea => (idea === "ink" ? idea : `${idea}-text`);
const hasWaited = (run, moment) => valueAt(run.longest_wait, moment) >= LONG_US;

// The places in `run.listed` of the records whose `send` has been called. It may block before their batch is opened.
function listedAt(run, moment, time) {
  return [...run.listed.keys()].filter(i => {
    const { opened } = run.writes[run.listed[i][0]];
    return run.called_us[i] <= time && (opened <= moment || run.called_us[i] < timeOf(run, opened));
  });
}

function countsAt(run, moment) {
  const momentOf = status => (status === "lost" ? moment - JUST : moment); // a loss plays just after its moment
  const counts = Object.keys(STATUSES).map(status => [status, valueAt(run.counts[status], momentOf(status))]);
  return counts.filter(([, count]) => count);
}

const countsHeight = (run, moment) =>
  HEADING + BAR_LINE * countsAt(run, moment).length + (hasWaited(run, moment) ? LINE : 0);
const heightOf = ({ run, moment, time, isToScale }) =>
  isToScale ? countsHeight(run, moment) : HEADING + LINE * listedAt(run, moment, time).length;
const topOf = p => p.shopTop + (p.isWide ? (p.shopTall - heightOf(p)) / 2 : 0);

// The box grows with its lines, so the picture keeps this much room for it.
export function tallestProducer({ run, isToScale }) {
  if (!isToScale) return HEADING + LINE * run.listed.length;
  const changes = Object.values(run.counts).flat();
  return Math.max(HEADING, ...changes.map(([moment]) => countsHeight(run, moment + JUST)));
}

// The point in the box from which a write's request leaves, and to which its answer returns.
export function placeInList(p, number) {
  const line = listedAt(p.run, p.moment, p.time).findIndex(i => p.run.listed[i][0] === number);
  const y = p.isToScale ? heightOf(p) / 2 : FIRST_LINE + LINE * line - 4;
  return [p.isWide ? p.shopWide - 2 * LINE : 2 * LINE, topOf(p) + y];
}

export function drawProducer(p) {
  const { run, shopWide } = p;
  const top = topOf(p);
  const name = p.isToScale && run.producers > 1 ? `${run.producers} producers` : run.producer;
  tag(p, 0, top, shopWide, { h: heightOf(p) });
  p.text(NAME_LEFT, top + 22, clipped(name, shopWide - 24, 14, true), "write-text", 14, { bold: 1 });
  if (p.isToScale) drawCounts(p, top + FIRST_LINE);
  else drawList(p, top + FIRST_LINE);
}

function drawList(p, top) {
  const { run } = p;
  const values = run.listed.map(([, [, value]]) => value ?? "null");
  const names = shortNames(values, p.shopWide - STATUS_ROOM, 13);
  const right = NAME_LEFT + 8 + Math.max(...names.map(name => textWidth(name, 13)));
  listedAt(run, p.moment, p.time).forEach((i, line) => {
    drawLine(p, run.writes[run.listed[i][0]], names[i], right, top + LINE * line);
  });
}

// A record that the producer still has looks like one in a log. A lost one is struck out.
function drawLine(p, write, name, right, y) {
  const { run, moment } = p;
  const status = valueAt(write.status, write.lost === moment ? moment - JUST : moment) || "unsent";
  const hasTick = write.acks && write.acknowledged <= moment;
  const struck = status === "lost" ? 1 : p.progressOf("loss", write.lost + JUST);
  const isHere = status === "unsent" || isPending(write, moment);
  if (isHere)
    p.rect(NAME_LEFT - 4, y - 13, right - NAME_LEFT, LINE - 3, { rx: 5, ...GROUNDS.landing, stroke_width: 1 });
  p.text(NAME_LEFT, y, name, "ink", 13);
  if (hasTick) tick(p, right + 6, y - 5);
  if (struck) p.line(8, y - 4, between(8, right - 4, struck), y - 4, { stroke: "lost", stroke_width: 1.5 });
  p.text(right + (hasTick ? 18 : 0), y, wordsOf(run, write, status), textColour(STATUSES[status][0]), 12);
}

function wordsOf(run, write, status) {
  if (status === "waiting" && !write.acks) return "on its way";
  if (status === "lost" && !write.acks) return "sent, but lost";
  const waited = status === "acknowledged" && timeOf(run, write.acknowledged) - timeOf(run, write.tries[0].left);
  return waited >= LONG_US ? `after ${duration(waited)}` : STATUSES[status][1];
}

function drawCounts(p, top) {
  const { run, moment } = p;
  const most = Math.max(...Object.values(run.counts).flatMap(rows => rows.map(([, count]) => count)));
  const total = valueAt(run.counts.acknowledged, moment) + valueAt(run.counts.sent, moment);
  let y = top;
  for (const [status, count] of countsAt(run, moment)) {
    const [idea, ...wordings] = STATUSES[status];
    const amount = AFTER_SUCCESS.includes(status) ? `${count} of ${total}` : count;
    p.text(10, y, `${amount} ${wordings.at(-1)}`, textColour(idea), 12);
    p.rect(10, y + 5, Math.max(3, ((p.shopWide - 28) * count) / most), 8, { rx: 2, fill: idea });
    y += BAR_LINE;
  }
  if (hasWaited(run, moment)) p.text(10, y, `longest wait: ${duration(valueAt(run.longest_wait, moment))}`, "ink", 12);
}
