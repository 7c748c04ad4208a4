// The layout that Replication and Failover share: a producer, and the logs of a partition, in one frame (scene.py). An
// offset has the same column in each log. In a narrow picture, the producer is below.
//
//                      │ broker 1   tea  cake │
//      shop  ── pie ─► │ broker 2 ♛ tea  cake │
//                      │ broker 3   tea       │

import { Picture } from "../../kit/drawing.js";
import { between, straightArrow } from "../../kit/view.shapes.js";
import { tallestProducer } from "./three_logs.producer.js";
import { harmOf, hasReplica, isAssigned, isCut, isVacant, JUST, leaderAt, momentBefore } from "./three_logs.state.js";

const WIDE_FROM = 640; // from this width on, the producer stands beside the logs
const ROOMY_FROM = 760;
const MARGIN = 7;
const ROW = { tall: 44, low: 39, gap: 34, wideGap: 42, arrowInset: 16 };
const CELL = { narrowest: 34, widest: 104 };
const SHOP = { wide: 204, leastRows: 140, arrowSlope: 0.2, narrowArrowX: 8 };
const LEFT = { narrow: 22, labels: 146, narrowLabels: 84 };
const SPARE = { roomy: 30, tight: 14 }; // at the end of a row
// The room between the producer and the logs, as a share of the width. Many columns need most of it for themselves.
const WAY = { labelled: 0.135, plain: 0.11, crowded: 0.07, mostColumns: 4 };
const BELOW = { axis: 17, deletion: 32, reader: 26, end: 5 };
const DETOUR = 20;

export const REQUESTS = -10; // the shifts that keep the two directions of the producer's link apart
export const ANSWERS = 10;

// The brokers by rack and id. If there is a `middle` one, those that have a replica in the end stand around it.
function rowsOf(run, middle) {
  const { logs, racks } = run;
  const placeOf = name => `${middle ? "" : (racks[name] ?? "")} ${name.padStart(64)}`;
  const brokers = Object.keys(logs).filter(name => name !== middle);
  brokers.sort((a, b) => (placeOf(a) < placeOf(b) ? -1 : 1));
  if (!logs[middle]) return brokers;
  const holders = brokers.filter(name => isAssigned(run, name, run.end));
  const others = brokers.filter(name => !holders.includes(name));
  holders.splice(holders.length >> 1, 0, middle);
  return [...others, ...holders];
}

function wayShareOf(run, middle) {
  if (middle) return WAY.labelled;
  return run.is_long || run.reach <= WAY.mostColumns ? WAY.plain : WAY.crowded;
}

export class ThreeLogs extends Picture {
  // The rows begin at `top`. A `middle` broker has more room for its messages, and a `reader` has a line of its own.
  constructor(run, { time, step, next, part }, width, { top, middle, reader }) {
    super(width);
    const moment = time > step.time ? Math.min(momentBefore(run, time) + JUST, next.moment) : step.moment;
    Object.assign(this, { run, time, moment, leader: leaderAt(run, moment), isWide: width >= WIDE_FROM });
    this.brokers = rowsOf(run, middle);
    // While a change plays, the picture has the state before it.
    this.change = part && next.change ? { name: next.change, moment: next.moment, part } : {};
    this.placeColumns(middle);
    this.placeRows(top, middle);
    this.placeFooter(top, middle, reader);
  }

  placeColumns(middle) {
    const { run, width, isWide } = this;
    this.shopWide = isWide ? SHOP.wide : width - MARGIN;
    this.left = isWide ? SHOP.wide + wayShareOf(run, middle) * width : LEFT.narrow;
    this.hasDetour = !middle && this.brokers.length > 2;
    this.right = width - MARGIN - (this.hasDetour ? DETOUR : 0);
    this.logLeft = this.left + (isWide ? LEFT.labels : LEFT.narrowLabels);
    const room = this.right - (width > ROOMY_FROM ? SPARE.roomy : SPARE.tight) - this.logLeft;
    const columns = run.is_built_in ? run.listed.length : 0; // the same for each choice in a built-in story
    this.cell = Math.min(CELL.widest, room / Math.max(columns, run.reach));
    this.isToScale = run.is_long || (this.cell < CELL.narrowest && !run.is_built_in);
  }

  placeRows(top, middle) {
    const { brokers, isWide } = this;
    const isTall = isWide && brokers.length <= 3;
    this.row = isTall ? ROW.tall : ROW.low;
    this.gap = middle && isTall ? ROW.wideGap : ROW.gap;
    this.shopTall = tallestProducer(this);
    const rows = brokers.length * (this.row + this.gap) - this.gap;
    const tallest = Math.max(rows, this.shopTall, middle ? SHOP.leastRows : 0);
    this.top = top + (isWide ? (tallest - rows) / 2 : 0);
    this.bottom = this.top + rows;
  }

  placeFooter(top, middle, reader) {
    const hasDeletion = !middle && this.run.deletions.some(each => each.broker === this.brokers.at(-1));
    this.axis = this.bottom + (hasDeletion ? BELOW.deletion : BELOW.axis);
    this.lastLine = this.axis + (reader ? BELOW.reader : 0);
    this.shopTop = this.isWide ? (this.top + this.bottom - this.shopTall) / 2 : this.lastLine + MARGIN;
    this.height = Math.max(this.lastLine + BELOW.end, this.shopTop + this.shopTall + 2, this.bottom + this.top - top);
  }

  // The left edge of an offset's column.
  xOf(offset) {
    return this.logLeft + offset * this.cell;
  }

  yOf(broker) {
    return this.top + this.row / 2 + this.brokers.indexOf(broker) * (this.row + this.gap);
  }

  // The middle of the gap beside a broker's row, on the side of another broker.
  besideOf(broker, other) {
    return this.yOf(broker) + (Math.sign(this.yOf(other) - this.yOf(broker)) * (this.row + this.gap)) / 2;
  }

  // The way from the producer to a broker.
  wayTo(broker, shift = 0) {
    const y = this.yOf(broker) + shift;
    const end = [this.left - 3, y];
    const middle = this.shopTop + this.shopTall / 2 + shift;
    if (this.isWide) return [[this.shopWide + 4, between(middle, y, SHOP.arrowSlope)], end];
    const x = SHOP.narrowArrowX + shift / 3;
    return [[x, this.shopTop - 2], [x, y], end];
  }

  // The gap between two rows, from one's edge to the other's. Nothing if they are not neighbours.
  gapOf(from, to) {
    const side = this.brokers.indexOf(to) - this.brokers.indexOf(from);
    return Math.abs(side) === 1 && [this.yOf(from) + (side * this.row) / 2, this.yOf(to) - (side * this.row) / 2];
  }

  // The way between two rows. It passes the rows between them on the right.
  wayBetween(from, to) {
    const gap = this.gapOf(from, to);
    if (gap) return gap.map(y => [this.left + ROW.arrowInset, y]);
    const corner = name => [this.right + DETOUR, this.yOf(name)];
    return [[this.right + 1, this.yOf(from)], corner(from), corner(to), [this.right + 1, this.yOf(to)]];
  }

  arrow(way, idea, look = {}) {
    if (way.length > 2) this.path(["M", ...way.slice(0, -1).flat()], { stroke: idea, stroke_width: 2, ...look });
    straightArrow(this, ...way.slice(-2).flat(), idea, look);
  }

  // Make the shapes that `draw` adds translucent.
  faded(opacity, draw) {
    const first = this.shapes.length;
    draw();
    for (const shape of this.shapes.slice(first)) shape.attributes.opacity = +opacity.toFixed(2);
  }

  // How far the change with this name has come if it is the one at this moment, and otherwise 0.
  progressOf(name, moment = this.change.moment) {
    return this.change.name === name && this.change.moment === moment ? this.change.part : 0;
  }

  // The last time that each log has lost its end.
  get deletions() {
    const past = this.run.deletions.filter(each => each.moment <= this.moment);
    return this.brokers.flatMap(name => past.findLast(each => each.broker === name) ?? []);
  }

  // In a narrow picture, the producer's links lie on each other, so only the leader's is drawn.
  showsLinkTo(broker) {
    return this.isWide || broker === this.leader;
  }

  // Whether a follower can fetch from the leader.
  follows(name) {
    const { run, leader, moment } = this;
    if (name === leader || isVacant(run, moment) || !hasReplica(run, name, moment)) return false;
    return !harmOf(run, name, moment) && !harmOf(run, leader, moment) && !isCut(run, name, leader, moment);
  }
}
