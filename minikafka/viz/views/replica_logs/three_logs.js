// What Replication and Failover share: a producer, the logs of a partition, and the messages between them, in one frame
// (scene.py). An offset has the same column in each log. In a narrow picture, the producer is below.
//
//                      │ broker 1   tea  cake │
//      shop  ── pie ─► │ broker 2 ♛ tea  cake │
//                      │ broker 3   tea       │

import { fitting, Picture } from "../../widgets/drawing.js";
import { View } from "../view.js";
import { between, CENTRED, clipped, pointAlong, recordAt, shortNames, straightArrow } from "../view.shapes.js";
import { crack, cross, crown, cut, DEAD, GROUNDS, tick } from "../../widgets/glyphs.js";
import { drawBar } from "./three_logs.bars.js";
import { tallestProducer } from "./three_logs.producer.js";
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
  recoveryOf,
  stretchesAt,
  timeOf,
  who,
} from "./three_logs.steps.js";

const ROW = 44;
const CELL_TALL = 32;
const NARROWEST_CELL = 34;
const WIDEST_CELL = 104;
const DETOUR = 20;
const BROKEN = { stroke: "edge", stroke_width: 2, stroke_dasharray: "3 4" };
const LOST = { fill: "lost-soft", stroke: "lost", stroke_width: 2 };
const ACKNOWLEDGEMENT = { fill: "commit-soft", stroke: "commit", stroke_width: 2 };

// The brokers by rack and id. If there is a `middle` one, the others stand around it.
function rowsOf({ logs, racks }, middle) {
  const placeOf = name => `${middle ? "" : (racks[name] ?? "")} ${name.padStart(64)}`;
  const brokers = Object.keys(logs).filter(name => name !== middle);
  brokers.sort((a, b) => (placeOf(a) < placeOf(b) ? -1 : 1));
  if (logs[middle]) brokers.splice(brokers.length >> 1, 0, middle);
  return brokers;
}

export class ThreeLogs extends Picture {
  // The rows begin at `top`. A `middle` broker has more room for its messages.
  constructor(run, { time, step, next }, width, top, middle) {
    super(width);
    const moment = time > step.time ? Math.min(momentBefore(run, time) + JUST, next.moment) : step.moment;
    const brokers = rowsOf(run, middle);
    Object.assign(this, { run, time, moment, brokers, leader: leaderAt(run, moment), isWide: width >= 640 });
    this.row = brokers.length > 3 || !this.isWide ? ROW - 5 : ROW;
    this.gap = middle && this.row === ROW ? 42 : 34;
    this.shopWide = this.isWide ? 204 : width - 7;
    this.left = this.isWide ? this.shopWide + (middle ? 0.135 : 0.07) * width : 22;
    this.right = width - 7 - (middle || brokers.length < 3 ? 0 : DETOUR);
    this.logLeft = this.left + (this.isWide ? 146 : 84);
    const room = this.right - (width > 760 ? 30 : 14) - this.logLeft;
    const columns = run.theatre ? run.listed.length : 0; // the same for each choice in a built-in story
    this.cell = Math.min(WIDEST_CELL, room / Math.max(columns, run.reach));
    this.isToScale = run.is_long || (this.cell < NARROWEST_CELL && !run.theatre);
    const rows = brokers.length * (this.row + this.gap) - this.gap;
    this.shopTall = tallestProducer(this);
    this.top = top + (this.isWide ? Math.max(0, Math.max(this.shopTall, middle ? 140 : 0) - rows) / 2 : 0);
    this.bottom = this.top + rows;
    const hasDeletion = run.deletions.some(each => each.broker === brokers.at(-1));
    this.axis = this.bottom + (hasDeletion && !middle ? 32 : 17);
    this.shopTop = this.isWide ? this.top + (rows - this.shopTall) / 2 : this.axis + 7;
    this.height = Math.max(this.axis + 5, this.shopTop + this.shopTall + 2, this.bottom + this.top - top);
  }

  // The left edge of an offset's column.
  xOf(offset) {
    return this.logLeft + offset * this.cell;
  }

  yOf(broker) {
    return this.top + this.row / 2 + this.brokers.indexOf(broker) * (this.row + this.gap);
  }

  // The way from the producer to a broker. `shift` keeps the two directions apart.
  wayTo(broker, shift = 0) {
    const y = this.yOf(broker) + shift;
    const end = [this.left - 3, y];
    if (this.isWide) return [[this.shopWide + 4, between(this.shopTop + this.shopTall / 2 + shift, y, 0.2)], end];
    return [[8 + shift / 3, this.shopTop - 2], [8 + shift / 3, y], end];
  }

  arrow(way, idea) {
    if (way.length > 2) this.path(["M", ...way.slice(0, -1).flat()], { stroke: idea, stroke_width: 2 });
    straightArrow(this, ...way.slice(-2).flat(), idea);
  }

  // The gap between two rows, from one's edge to the other's. Nothing if they are not neighbours.
  gapOf(from, to) {
    const side = this.brokers.indexOf(to) - this.brokers.indexOf(from);
    return Math.abs(side) === 1 && [this.yOf(from) + (side * this.row) / 2, this.yOf(to) - (side * this.row) / 2];
  }

  // The way between two rows. It passes the rows between them on the right.
  wayBetween(from, to) {
    const gap = this.gapOf(from, to);
    if (gap) return gap.map(y => [this.left + 16, y]);
    const corner = name => [this.right + DETOUR, this.yOf(name)];
    return [[this.right + 1, this.yOf(from)], corner(from), corner(to), [this.right + 1, this.yOf(to)]];
  }

  // The cut links between neighbours, and the others that can be told apart.
  cuts(hasLabels = true) {
    const { run, brokers } = this;
    const hasDetour = this.right + DETOUR < this.width;
    const pairs = brokers.flatMap((one, i) => brokers.slice(i + 1).map(other => [one, other]));
    for (const pair of pairs.filter(each => isCut(run, ...each, this.moment))) {
      const gap = this.gapOf(...pair);
      if (!gap && !(hasDetour && brokers.length === 3)) continue;
      const way = this.wayBetween(...pair);
      const [x, y] = pointAlong(way, gap ? 0.5 : 0.3);
      this.path(["M", ...way.flat()], BROKEN);
      cut(this, x, y);
      if (gap && hasLabels) this.text(x + 12, y + 4, "link cut", "lost-text", 12);
    }
  }

  // Arrows from the producer to the leader, and on to its followers.
  flows(hasLabels = true) {
    const { run, leader, moment } = this;
    for (const name of this.brokers.filter(each => this.follows(each) && run.logs[leader])) {
      const way = this.wayBetween(leader, name);
      const [x, y] = pointAlong(way, 0.5);
      this.arrow(way, "write");
      if (this.gapOf(leader, name) && hasLabels) this.text(x + 12, y + 4, "copies", "write-text", 12);
    }
    const isTried = run.writes.some(({ tries }) => tries.some(({ to, left }) => to === leader && left <= moment));
    if (!isTried && stretchesAt(run, leader, moment).at(-1)?.kind !== "led") return;
    if (!harmOf(run, leader, moment) && !isVacant(run, moment)) this.arrow(this.wayTo(leader), "write");
    if (isCut(run, run.place, leader, moment)) cut(this, ...pointAlong(this.wayTo(leader), 0.5));
  }

  // The last time that each log has lost its end.
  get deletions() {
    const past = this.run.deletions.filter(each => each.moment <= this.moment);
    return this.brokers.flatMap(name => past.findLast(each => each.broker === name) ?? []);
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
    const recovery = !harm && recoveryOf(run, name, moment);
    if (name === leader && recovery) return [`leads, ${recovery}`, "leader"];
    if (name === leader) return harm ? [harm] : run.leaders[1]?.[0] <= moment ? ["new leader", "leader"] : ["leader"];
    if (!hasReplica(run, name, moment)) return harm ? [harm] : ["no replica here", "no replica"];
    if (recovery && isInSync(run, name, moment)) return [`${recovery}, in sync`, recovery];
    if (isInSync(run, name, moment)) return harm ? [harm] : [...(hasLed ? ["now a follower"] : []), ...follower];
    return harm ? [`${harm}, ${hasLed ? "replaced" : "out of sync"}`, harm] : ["out of sync"];
  }

  // `isNew(cell)` says which records have the colour of a new write.
  broker(name, isNew, follower = ["follower"]) {
    const { run, moment, left, right, row } = this;
    const y = this.yOf(name);
    const harm = harmOf(run, name, moment);
    const leads = name === this.leader && !harm && !isVacant(run, moment);
    const isOut = harm || !isInSync(run, name, moment);
    const outline = isOut ? DEAD : { stroke: leads ? "rule" : "edge", stroke_width: leads ? 2.4 : 1.2 };
    const colour = leads ? "rule-text" : isOut ? "lost-text" : "ink-2";
    const indent = leads ? 26 : 8;
    const room = this.logLeft - left - 2;
    const [top, bottom] = [y - row / 2, y + row / 2];
    if (["killed", "lost power"].includes(harm)) {
      this.path(["M", right, top, "H", left, "V", bottom, "H", right], { fill: "surface", ...DEAD });
      crack(this, right, top, bottom);
    } else this.rect(left, top, right - left, row, { rx: 8, fill: "surface", ...outline });
    if (leads) crown(this, left + 15, y + 9);
    this.text(left + 8, y - 3, clipped(who(name), room - 8, 14, true), "ink", 14, { bold: 1 });
    const role = fitting(this.rolesOf(name, follower), room - indent, 12);
    this.text(left + indent, y + 13, role, colour, 12, { bold: leads });
    if (isUnknown(run, name, moment)) {
      const words = fitting(["its disk may have lost records", "may have lost records"], right - this.logLeft - 10);
      this.text(this.logLeft + 4, y + 4, words, "lost-text", 12);
    } else if (this.isToScale) drawBar(this, name);
    else {
      for (const cell of cellsAt(run, name, moment)) this.record(cell, y, isNew(cell));
      for (const { base, end } of stretchesAt(run, name, moment).filter(each => each.kind === "repeated"))
        for (let offset = base; offset < end; offset++) this.twice(this.xOf(offset + 1) - 14, y - 21);
    }
  }

  record({ offset, record: [key, value], write, sequence }, y, isNew) {
    const isLost = this.run.writes[write]?.lost < this.moment;
    const look = isLost ? LOST : isNew ? GROUNDS.landing : GROUNDS.committed;
    const wide = this.cell - (this.isWide ? 7 : 3);
    const hasKey = key && (this.run.has_keys || value === null) && clipped(key, wide - 6, 11) !== "…";
    const number = sequence >= 0 && fitting([`sequence ${sequence}`, `#${sequence}`], wide - 8, 11);
    const caption = number || (hasKey ? key : null);
    const label = value && this.labelOf(value, wide - 2);
    recordAt(this, [this.xOf(offset + 0.5), y], [caption, label], { wide, tall: CELL_TALL, look });
    if (isLost) cross(this, this.xOf(offset + 1) - 6, y - 14, 5);
  }

  // Values that differ keep different labels.
  labelOf(value, width) {
    const cells = Object.values(this.run.logs).flat();
    const values = [...new Set(cells.map(cell => cell.record[1] ?? ""))];
    this.labels ??= shortNames(values, width, 11);
    return this.labels[values.indexOf(value)];
  }

  twice(x, y) {
    this.rect(x - 13, y - 8, 26, 16, { rx: 8, fill: "ink" });
    this.text(x, y + 4, "×2", "inv", 11, { bold: 1, ...CENTRED });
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
      for (const cell of this.follows(name) && !this.isToScale ? run.logs[name] : [])
        during(cell.left, cell.since, part =>
          this.record(cell, between(this.yOf(cell.source), this.yOf(name), part), true),
        );
    for (const number of new Set(run.listed.map(([each]) => each)))
      for (const { to, left, arrived, answered, known, error } of run.writes[number].tries) {
        if (isCut(run, run.place, to, moment)) continue;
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
export class ThreeLogsView extends View {
  // The theatre shows all events of a microsecond. If the picture is before one that matters, it opens just before them.
  handOver({ time, part, step }) {
    const run = this.view.runOf(this.state);
    const [fault] = run.faults.find(([moment]) => timeOf(run, moment) === time) ?? [];
    if (run.theatre) this.selectFork(run.theatre.forks[run.theatre.fork].token);
    return !part && (step.moment % 1 || fault > step.moment) ? time - 1 : time;
  }

  // The reader may have left this run in the theatre, which keeps only so many.
  selectFork(token) {
    const fork = this.model.get("forks").findIndex(each => each.token.join() === token.join());
    this.save(fork < 0 ? { request: { id: Math.random(), acts: token.slice(2) } } : { fork });
  }

  // "more" must show the chosen run without a kernel too.
  choose(changes) {
    this.save({ ...changes, ...this.view.runOf({ ...this.state, ...changes }).theatre });
  }
}
