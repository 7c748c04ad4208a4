// What Replication and Failover share: a producer, the logs of a partition, and the messages between them, in one frame
// (replica_scene.py). An offset has the same column in each log. In a narrow picture, the producer is below.
//
//                      │ broker 1   tea  cake │
//      shop  ── pie ─► │ broker 3 ♛ tea  cake │
//                      │ broker 2   tea       │

import { fitting, Picture, textWidth } from "../widgets/drawing.js";
import { FirstView } from "./view.js";
import { between, CENTRED, clipped, pointAlong, recordAt, straightArrow } from "./view.shapes.js";
import { crack, cross, crown, cut, DEAD, GROUNDS, tag, tick } from "../widgets/glyphs.js";
import {
  cellsAt,
  harmOf,
  hasReplica,
  isCut,
  isCutOff,
  isInSync,
  isUnknown,
  isVacant,
  JUST,
  leaderAt,
  momentBefore,
  timeOf,
  who,
} from "./three_logs.steps.js";

const ROW = 44;
const CELL_TALL = 32;
const LINE = 20;
const LOST = { fill: "lost-soft", stroke: "lost", stroke_width: 2 };
const ACKNOWLEDGEMENT = { fill: "commit-soft", stroke: "commit", stroke_width: 2 };

// What has become of a write by this moment, and the colour for that.
function statusOf(write, moment) {
  if (write.lost < moment) return [write.acks ? "but lost" : "sent, but lost", "lost"];
  if (write.twice <= moment) return ["written twice", "lost"];
  if (write.refused && write.acknowledged <= moment) return ["refused at first", "commit"];
  if ((write.recognised ?? write.redirected) <= moment) return ["after a retry", "commit"];
  if (write.acknowledged <= moment) return write.acks ? ["acknowledged", "commit"] : ["sent", "write"];
  const { error } = write.tries.findLast(each => each.known <= moment) ?? {};
  if (error === "NOT_ENOUGH_REPLICAS") return ["refused", "lost"];
  if (write.abandoned <= moment) return ["failed", "lost"];
  return [error ? "got an error" : "no answer yet", "write"];
}

export class ThreeLogs extends Picture {
  // The rows begin at `top`, with a `gap` between them and the broker `middle` in the middle. A wide picture keeps
  // `spare` pixels free after the last record.
  constructor(run, { time, step, next }, width, { top, gap, middle, spare = 0 }) {
    super(width);
    const moment = time > step.time ? Math.min(momentBefore(run, time) + JUST, next.moment) : step.moment;
    const brokers = Object.keys(run.logs).filter(name => name !== middle);
    if (run.logs[middle]) brokers.splice(brokers.length >> 1, 0, middle);
    Object.assign(this, { run, time, moment, brokers, leader: leaderAt(run, moment), isWide: width >= 640 });
    const isPart = run.reach > run.columns;
    this.row = brokers.length > 3 || !this.isWide ? ROW - 7 : ROW;
    this.gap = this.isWide ? (brokers.length > 3 ? 30 : gap) : brokers.length > 3 ? 15 : 30;
    this.shopWide = this.isWide ? 200 : width - 7;
    this.left = this.isWide ? this.shopWide + 0.125 * width : 24;
    this.logLeft = this.left + (this.isWide ? 134 : 84) + (run.first ? 14 : 0);
    this.cell = Math.min(84, (width - 12 - (isPart ? 16 : 0) - (width > 760 ? spare : 0) - this.logLeft) / run.columns);
    const rows = brokers.length * (this.row + this.gap) - this.gap;
    this.shopTall = 32 + LINE * (this.isWide ? Math.max(4, run.listed.length) : 3);
    this.top = top + (this.isWide ? Math.max(0, 32 + 5 * LINE - rows) / 2 : 0);
    this.bottom = this.top + rows;
    this.shopTop = this.isWide ? this.top + (rows - this.shopTall) / 2 : this.bottom + 22;
    this.height = this.isWide ? this.bottom + this.top - top + 18 : this.shopTop + this.shopTall;
  }

  // The left edge of an offset's column. The offsets that are left out share a "…" on each side.
  xOf(offset) {
    const { first, columns } = this.run;
    return this.logLeft + Math.max(-16, Math.min((offset - first) * this.cell, columns * this.cell + 16));
  }

  yOf(broker) {
    return this.top + this.row / 2 + this.brokers.indexOf(broker) * (this.row + this.gap);
  }

  // The way from the producer to a broker. `shift` keeps the two directions apart.
  wayTo(broker, shift = 0) {
    const y = this.yOf(broker) + shift;
    const end = [this.left - 3, y];
    if (this.isWide) return [[this.shopWide + 4, between(this.shopTop + this.shopTall / 2 + shift, y, 0.4)], end];
    return [[8 + shift / 3, this.shopTop - 2], [8 + shift / 3, y], end];
  }

  arrow(way, idea) {
    if (way.length > 2) this.line(...way[0], ...way[1], { stroke: idea, stroke_width: 2 });
    straightArrow(this, ...way.slice(-2).flat(), idea);
  }

  // The gap between two rows, from one's edge to the other's. Nothing if they are not neighbours.
  gapOf(from, to) {
    const side = this.brokers.indexOf(to) - this.brokers.indexOf(from);
    return Math.abs(side) === 1 && [this.yOf(from) + (side * this.row) / 2, this.yOf(to) - (side * this.row) / 2];
  }

  // Whether a follower can fetch from the leader.
  follows(name) {
    const { run, leader, moment } = this;
    if (name === leader || isVacant(run, moment) || !hasReplica(run, name, moment)) return false;
    return !harmOf(run, name, moment) && !harmOf(run, leader, moment) && !isCut(run, name, leader, moment);
  }

  // Wordings, the longest first.
  rolesOf(name, follower) {
    const { run, moment, leader } = this;
    const harm = harmOf(run, name, moment) || (name !== leader && isCutOff(run, name, moment) && "cut off");
    const hasLed = run.leaders.some(([at, each]) => at <= moment && each === name);
    if (name === leader && !harm && isVacant(run, moment)) return ["no longer leads", "last leader"];
    if (name === leader) return harm ? [harm] : run.leaders[1]?.[0] <= moment ? ["new leader", "leader"] : ["leader"];
    if (!hasReplica(run, name, moment)) return harm ? [harm] : ["no replica here", "no replica"];
    if (isInSync(run, name, moment)) return harm ? [harm] : [...(hasLed ? ["now a follower"] : []), ...follower];
    return harm ? [`${harm}, ${hasLed ? "replaced" : "out of sync"}`, harm] : ["out of sync"];
  }

  // `isNew(cell)` says which records have the colour of a new write.
  broker(name, isNew, follower = ["follower"]) {
    const { run, moment, left, row, width } = this;
    const y = this.yOf(name);
    const harm = harmOf(run, name, moment);
    const leads = name === this.leader && !harm && !isVacant(run, moment);
    const isOut = harm || !isInSync(run, name, moment);
    const outline = isOut ? DEAD : { stroke: leads ? "rule" : "edge", stroke_width: leads ? 2.4 : 1.2 };
    const colour = leads ? "rule-text" : isOut ? "lost-text" : "ink-2";
    const indent = leads ? 26 : 8;
    const room = this.logLeft - left - (run.first ? 14 : 0);
    this.rect(left, y - row / 2, width - left - 7, row, { rx: 8, fill: "surface", ...outline });
    if (["killed", "lost power"].includes(harm)) crack(this, width - 7, y - row / 2 - 3, y + row / 2 + 3);
    if (leads) crown(this, left + 15, y + 9);
    this.text(left + 8, y - 3, clipped(who(name), room - 8, 14, true), "ink", 14, { bold: 1 });
    this.text(left + indent, y + 13, fitting(this.rolesOf(name, follower), room - indent, 12), colour, 12, {
      bold: leads,
    });
    if (run.first) this.text(this.logLeft - 7, y + 4, "…", "ink-2", 12, CENTRED);
    if (isUnknown(run, name, moment))
      this.text(this.logLeft + 4, y + 4, "its disk may have lost records", "lost-text", 12);
    else for (const cell of cellsAt(run, name, moment)) this.record(cell, y, isNew(cell));

    const below = this.brokers[this.brokers.indexOf(name) + 1];
    if (!isCut(run, name, below ?? "", moment)) return;
    const [from, to] = this.gapOf(name, below);
    this.line(left + 16, from, left + 16, to, { stroke: "edge", stroke_width: 2, stroke_dasharray: "3 4" });
    cut(this, left + 16, (from + to) / 2);
    this.text(left + 28, (from + to) / 2 + 4, "link cut", "lost-text", 12);
  }

  record({ offset, record: [key, value], write }, y, isNew) {
    const { first, columns, writes } = this.run;
    if (offset >= first + columns) return this.text(this.xOf(offset) + 7, y + 4, "…", "ink-2", 12, CENTRED);
    const isLost = writes[write]?.lost < this.moment;
    const look = isLost ? LOST : isNew ? GROUNDS.landing : GROUNDS.committed;
    const record = [key && clipped(key, this.cell - 10, 11) === "…" ? null : key, value];
    recordAt(this, [this.xOf(offset + 0.5), y], record, { wide: this.cell - 4, tall: CELL_TALL, look });
    if (isLost) cross(this, this.xOf(offset + 1) - 5, y - 15, 5);
  }

  // The producer lists the records that have left it, and what has become of each.
  producer() {
    const { run, moment, shopTop, shopWide, isWide } = this;
    const column = isWide ? shopWide - 4 : shopWide / 2 - 4;
    const names = run.listed.map(([, [, value]]) => clipped(value ?? "null", column - 126, 13));
    const indent = 8 + Math.max(...names.map(name => textWidth(name, 13)));
    tag(this, 0, shopTop, shopWide, { h: this.shopTall });
    this.text(10, shopTop + 20, clipped(run.producer, shopWide - 24, 14, true), "write-text", 14, { bold: 1 });
    run.listed.forEach(([number], i) => {
      const write = run.writes[number];
      if (write.tries[0].left > moment) return;
      const x = 10 + (isWide || i < 3 ? 0 : column);
      const y = shopTop + 41 + LINE * (isWide ? i : i % 3);
      const [words, idea] = statusOf(write, moment);
      const hasTick = write.acks && write.acknowledged <= moment;
      this.text(x, y, names[i], "ink", 13);
      if (hasTick) tick(this, x + indent + 6, y - 5);
      if (write.lost < moment) this.line(x - 2, y - 4, x + indent - 4, y - 4, { stroke: "lost", stroke_width: 1.5 });
      this.text(x + indent + (hasTick ? 16 : 0), y, words, `${idea}-text`, 12);
    });
  }

  // How far a message has come, which leaves and arrives at these moments.
  partOfWay(from, to) {
    const left = timeOf(this.run, from);
    return Math.min(1, (this.time - left) / (timeOf(this.run, to) - left || 1));
  }

  // The requests, copies and answers that are on their way. At a step they are left out, because they would hide labels.
  trips() {
    const { run, moment } = this;
    const during = (from, to, draw) => from < moment && moment < to && draw(this.partOfWay(from, to));
    for (const name of this.brokers)
      for (const cell of this.follows(name) ? run.logs[name] : [])
        during(cell.left, cell.since, part =>
          this.record(cell, between(this.yOf(cell.source), this.yOf(name), part), true),
        );
    for (const number of new Set(run.listed.map(([each]) => each)))
      for (const { to, left, arrived, answered, known, error } of run.writes[number].tries) {
        if (isCut(run, run.producer, to, moment)) continue;
        during(left, arrived, part =>
          recordAt(this, pointAlong(this.wayTo(to, -10), part), run.writes[number].records[0]),
        );
        during(answered, known, part => {
          const [x, y] = pointAlong(this.wayTo(to, 10), 1 - part);
          this.circle(x, y, 13, error ? LOST : ACKNOWLEDGEMENT);
          if (error) cross(this, x, y, 5);
          else tick(this, x, y);
        });
      }
  }
}

// Its `view` also has `runOf(state)`, which returns the chosen run.
export class ThreeLogsView extends FirstView {
  // "more" must show the chosen run without a kernel too.
  choose(changes) {
    this.save({ ...changes, ...this.view.runOf({ ...this.state, ...changes }).theatre });
  }
}
