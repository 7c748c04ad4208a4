// What Replication and Failover share: a shop, three logs, and the messages between them, at one time of a history
// (three_logs.py). The first leader is in the middle, and a record has the same column in each log.
//
//                      │ broker 1   tea  cake │
//      shop  ── pie ─► │ broker 3 ♛ tea  cake │
//                      │ broker 2   tea       │

import { fitting, Picture } from "../widgets/drawing.js";
import { FirstView } from "./first.js";
import { between, logRow, partOf, pointAlong, recordAt } from "./view.shapes.js";
import { crack, cross, crown, DEAD, GROUNDS, tag, tick } from "../widgets/glyphs.js";
import { inWordsOf, listOf, valueAt } from "../instruments/theatre/theatre.state.js";

export const ROW = 54;
export const CELL_TALL = 36;
const HOLD_MS = 380;
const LOST = { fill: "lost-soft", stroke: "lost", stroke_width: 2 };
const ACKNOWLEDGEMENT = { fill: "commit-soft", stroke: "commit", stroke_width: 2 };

export const quoted = orders => listOf(orders.map(order => `“${order}”`));
export const capital = words => words[0].toUpperCase() + words.slice(1);
export const logOf = (run, broker, time) => valueAt(run.logs[broker], time, []);

// A message takes milliseconds and a timeout takes seconds, so the motion shortens the long waits between `moments`.
// It stands still for an instant at each of the `holds`, and "step" stops there.
export function timelineOf(moments, holds) {
  const times = [...new Set([...moments, ...holds])].sort((a, b) => a - b);
  const parts = [];
  let ms = 0;
  const add = (from, to, takes) => parts.push({ from, to, begins: ms, ends: (ms += takes) });
  times.forEach((time, i) => {
    const waited = (time - times[i - 1]) / 1000;
    if (i) add(times[i - 1], time, Math.min(30 * waited, 750 + 0.3 * waited));
    if (holds.includes(time)) add(time, time, HOLD_MS);
  });
  const steps = parts.filter(({ from, to, ends }) => from === to && ends < ms).map(({ ends }) => ends / ms);

  // The time at this progress. `held` runs from 0 to 1 during a hold.
  function at(progress) {
    const { from, to, begins, ends } = parts.find(each => progress <= each.ends / ms);
    const part = partOf(progress, begins / ms, ends / ms);
    return { time: from + (to - from) * part, held: from === to ? part : 1 };
  }
  return { ms, steps: [0, ...steps], at };
}

export class ThreeLogs extends Picture {
  // The rows begin at `top`, with a `gap` between them. Each has room for `slots` records.
  constructor(run, time, width, { top, gap, slots }) {
    super(width);
    const [[, leader]] = run.leaders;
    const [above, below] = Object.keys(run.logs).filter(name => name !== leader);
    Object.assign(this, { run, time, top, gap, brokers: [above, leader, below], isWide: width >= 640 });
    this.shopWide = this.isWide ? 176 : 90;
    this.left = this.shopWide + (this.isWide ? 0.15 * width : 40);
    this.logLeft = this.left + (this.isWide ? 138 : 88);
    this.cell = Math.min(76, (width - 10 - this.logLeft) / slots);
    this.height = top + 3 * ROW + 2 * gap + 6;
  }

  xOf(offset) {
    return this.logLeft + offset * this.cell;
  }

  yOf(broker) {
    return this.top + ROW / 2 + this.brokers.indexOf(broker) * (ROW + this.gap);
  }

  // The way between the shop and a broker. `shift` keeps the two directions apart.
  wayTo(broker, shift = 0) {
    return [
      [this.shopWide + 4, between(this.yOf(this.brokers[1]), this.yOf(broker), 0.4) + shift],
      [this.left - 4, this.yOf(broker) + shift],
    ];
  }

  // `roles` are wordings, the longest first. `lookOf(offset)` may give a record another look.
  broker(name, { roles, leads, isDead, lookOf }) {
    const { left, logLeft, cell, width } = this;
    const y = this.yOf(name);
    const outline = isDead ? DEAD : { stroke: leads ? "rule" : "edge", stroke_width: leads ? 2.4 : 1.2 };
    const colour = leads ? "rule-text" : isDead ? "lost-text" : "ink-2";
    const indent = leads ? 28 : 10;
    this.rect(left, y - ROW / 2, width - left - 7, ROW, { rx: 8, fill: "surface", ...outline });
    if (isDead) crack(this, width - 7, y - ROW / 2 - 3, y + ROW / 2 + 3);
    if (leads) crown(this, left + 17, y + 10);
    this.text(left + 10, y - 4, inWordsOf(name), "ink", 14, { bold: 1 });
    this.text(left + indent, y + 15, fitting(roles, logLeft - left - indent, 13), colour, 13, { bold: leads });

    const log = logOf(this.run, name, this.time);
    const look = offset => (this.isLost(log[offset]) ? LOST : lookOf?.(offset));
    logRow(this, log, {
      left: logLeft,
      top: y - CELL_TALL / 2,
      wide: cell,
      tall: CELL_TALL,
      hasOffsets: false,
      lookOf: look,
    });
    log.forEach((order, offset) => this.isLost(order) && cross(this, this.xOf(offset + 1) - 5, y - 16, 5));
  }

  isLost(order) {
    return this.run.lost[order] <= this.time;
  }

  // The shop lists these orders, and what it knows about each.
  shop(orders, tall) {
    const top = this.yOf(this.brokers[1]) - tall / 2;
    tag(this, 0, top, this.shopWide, { h: tall });
    this.text(10, top + 22, "shop", "write-text", 14, { bold: 1 });
    orders.forEach((order, i) => {
      const y = top + 46 + 24 * i;
      const isAcknowledged = this.run.acknowledged[order] <= this.time;
      const colour = this.isLost(order) ? "lost-text" : isAcknowledged ? "commit-text" : "write-text";
      this.text(10, y, order, "ink", 14);
      if (isAcknowledged) tick(this, 57, y - 5);
      if (this.isLost(order)) this.line(8, y - 5, 46, y - 5, { stroke: "lost", stroke_width: 2 });
      if (!isAcknowledged) this.text(50, y, this.isWide ? "no answer yet" : "waits", colour, 12);
      else if (this.isWide) this.text(68, y, this.isLost(order) ? "but lost" : "acknowledged", colour, 12);
    });
  }

  // An order, a copy or an acknowledgement, if it is on its way.
  trip({ kind, from, to, left, arrived, orders }) {
    const part = (this.time - left) / (arrived - left);
    if (!(0 < part && part < 1)) return;
    if (kind === "copy")
      for (const order of orders) {
        const x = this.xOf(logOf(this.run, to, arrived).indexOf(order) + 0.5);
        const look = { wide: this.cell - 4, tall: CELL_TALL, look: GROUNDS.landing };
        recordAt(this, [x, between(this.yOf(from), this.yOf(to), part)], order, look);
      }
    else if (kind === "order")
      recordAt(this, pointAlong(this.wayTo(to, -12), part), orders.join(" "), { wide: 12 + 42 * orders.length });
    else if (kind === "acknowledgement") {
      const [x, y] = pointAlong(this.wayTo(from, 12), 1 - part);
      this.circle(x, y, 14, ACKNOWLEDGEMENT);
      tick(this, x, y);
    }
  }
}

// Its `view` also has `runOf(state)`, which returns the chosen history.
export class ThreeLogsView extends FirstView {
  constructor(model, el, traits, view) {
    super(model, el, traits, view);
    this.traits = traits;
  }

  get state() {
    return Object.fromEntries(this.traits.map(name => [name, this.model.get(name)]));
  }

  // "more" must show the chosen run without a kernel too.
  choose(changes) {
    this.save({ ...changes, ...this.view.runOf({ ...this.state, ...changes }).theatre });
  }
}
