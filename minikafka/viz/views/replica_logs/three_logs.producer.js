// The producer's box: what has become of each record, or in a long run, of how many.

import { textWidth } from "../../widgets/drawing.js";
import { tag, tick } from "../../widgets/glyphs.js";
import { valueAt } from "../../instruments/theatre/theatre.state.js";
import { clipped, duration, shortNames } from "../view.shapes.js";
import { JUST, timeOf } from "./three_logs.steps.js";

const HEADING = 34;
const LINE = 20;
const BAR_LINE = 30;
const LONG_WAIT_US = 1e6;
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
  unsent: ["write", "not sent"],
};
const AFTER_SUCCESS = ["lost", "retried", "accepted"]; // they also count as acknowledged or sent

const textColour = idea => (idea === "ink" ? idea : `${idea}-text`);
const listedAt = (run, moment) => run.listed.filter(([number]) => run.writes[number].tries[0].left <= moment);
const hasWaited = (run, moment) => valueAt(run.longest_wait, moment) >= LONG_WAIT_US;

function countsAt(run, moment) {
  const counts = Object.keys(STATUSES).map(status => [status, valueAt(run.counts[status], moment)]);
  return counts.filter(([, count]) => count);
}

function heightAt({ run, isToScale }, moment) {
  if (!isToScale) return HEADING + LINE * listedAt(run, moment).length;
  return HEADING + BAR_LINE * countsAt(run, moment).length + (hasWaited(run, moment) ? LINE : 0);
}

// The box grows with its lines, so the picture keeps this much room for it.
export function tallestProducer(p) {
  const changes = Object.values(p.run.counts).flat();
  return Math.max(HEADING, ...changes.map(([moment]) => heightAt(p, moment)));
}

export function drawProducer(p) {
  const { run, shopWide } = p;
  const tall = heightAt(p, p.moment);
  const top = p.shopTop + (p.isWide ? (p.shopTall - tall) / 2 : 0);
  const name = p.isToScale && run.producers > 1 ? `${run.producers} producers` : run.producer;
  tag(p, 0, top, shopWide, { h: tall });
  p.text(10, top + 22, clipped(name, shopWide - 24, 14, true), "write-text", 14, { bold: 1 });
  if (p.isToScale) drawCounts(p, top + HEADING + 8);
  else drawList(p, top + HEADING + 8);
}

function drawList(p, top) {
  const { run, moment } = p;
  const values = run.listed.map(([, [, value]]) => value ?? "null");
  const names = shortNames(values, p.shopWide - 134, 13);
  const right = 18 + Math.max(...names.map(name => textWidth(name, 13)));
  listedAt(run, moment).forEach(([number], i) => {
    const write = run.writes[number];
    const y = top + LINE * i;
    const status = valueAt(write.status, write.lost === moment ? moment - JUST : moment);
    const hasTick = write.acks && write.acknowledged <= moment;
    p.text(10, y, names[i], "ink", 13);
    if (hasTick) tick(p, right + 6, y - 5);
    if (status === "lost") p.line(8, y - 4, right - 4, y - 4, { stroke: "lost", stroke_width: 1.5 });
    p.text(right + (hasTick ? 18 : 0), y, wordsOf(run, write, status), textColour(STATUSES[status][0]), 12);
  });
}

function wordsOf(run, write, status) {
  if (status === "lost" && !write.acks) return "sent, but lost";
  const waited = status === "acknowledged" && timeOf(run, write.acknowledged) - timeOf(run, write.tries[0].left);
  return waited >= LONG_WAIT_US ? `after ${duration(waited)}` : STATUSES[status][1];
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
