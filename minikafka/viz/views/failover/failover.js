// The first view of a failover: the leader fails, another broker takes over, and the orders survive or are lost.

import { button, fitting } from "../../widgets/drawing.js";
import { choice } from "../view.controls.js";
import { firstOrMore, stillOf } from "../first.js";
import { straightArrow } from "../view.shapes.js";
import { cut, GROUNDS, timerRing } from "../../widgets/glyphs.js";
import detailed from "../../instruments/theatre/theatre.js";
import { inWordsOf, valueAt } from "../../instruments/theatre/theatre.state.js";
import { capital, logOf, quoted, ROW, ThreeLogs, ThreeLogsView, timelineOf } from "../three_logs.js";

const runOf = ({ runs, acks, fault }) => runs[`${acks}:${fault}`];
const seconds = us => `${(us / 1e6).toFixed(1)} s`;
const isOrAre = orders => (orders.length > 1 ? "are" : "is");

// Without a fault, the picture shows the moment at which one would strike.
function factsOf(state) {
  const run = runOf(state);
  const [[, old], takeover] = run.leaders;
  const [tookOver = Infinity, successor] = takeover ?? [];
  const [failed = state.fault_ms * 1000, how] = run.faults[0] ?? [];
  const trips = run.trips.filter(trip => trip.kind !== "fetch" && trip.arrived > failed);
  const holds = [failed, tookOver, ...Object.values(run.acknowledged)].filter(at => failed <= at && at < Infinity);
  const timeline = timelineOf(
    [failed + 1000, ...trips.flatMap(trip => [Math.max(failed, trip.left), trip.arrived])],
    holds,
  );
  return { run, old, successor, tookOver, failed, how, trips, timeline };
}

// The orders that have left the shop by this time.
const ordersAt = (run, time) => Object.keys(run.sent).filter(order => run.sent[order] <= time);

export function sentenceOf(state) {
  const facts = factsOf(state);
  const { run, old, successor, tookOver, failed, how } = facts;
  if (!how) return sentenceBefore(facts);
  const orders = Object.keys(run.sent);
  const lost = Object.keys(run.lost);
  const late = orders.filter(order => run.acknowledged[order] > tookOver && !run.lost[order]);
  const waiting = orders.filter(order => !run.acknowledged[order]);
  return [
    `${capital(inWordsOf(old))} was ${how === "cut" ? "cut off from the other brokers" : "killed"},`,
    successor ? `and ${inWordsOf(successor)} took over after ${seconds(tookOver - failed)}.` : "and nobody took over.",
    lost.length
      ? `${quoted(lost)} ${isOrAre(lost)} lost: acknowledged, but not in the new leader’s log.`
      : "No acknowledged order is lost.",
    late.length && `The shop kept ${quoted(late)} until the new leader answered.`,
    waiting.length && `${quoted(waiting)} ${isOrAre(waiting)} not acknowledged.`,
  ]
    .filter(Boolean)
    .join(" ");
}

function sentenceBefore({ run, old, failed }) {
  const orders = ordersAt(run, failed);
  const acknowledged = orders.filter(order => run.acknowledged[order] <= failed);
  const copied = Object.keys(run.logs).flatMap(name => (name === old ? [] : logOf(run, name, failed)));
  const alone = logOf(run, old, failed).filter(order => !copied.includes(order));
  const risk = alone.length ? ` Only the leader has ${quoted(alone)}.` : "";
  return `${capital(inWordsOf(old))} leads, and has acknowledged ${quoted(acknowledged)}.${risk} What if it fails now?`;
}

const motionOf = state => (state.fault ? { key: `${state.acks}:${state.fault}`, ...factsOf(state).timeline } : null);

function pictureOf(state, width, progress = 1) {
  const facts = factsOf(state);
  const { run, old, tookOver, failed, how, trips, timeline } = facts;
  const time = how ? timeline.at(progress).time : failed;
  const p = new ThreeLogs(run, time, width, { top: 62, gap: 54, slots: 4 });
  const leader = valueAt(run.leaders, time);
  const isBroken = how && leader === old;

  drawController(p, facts);
  for (const name of p.brokers) {
    const hasFailed = how && name === old;
    const isDead = hasFailed && how === "killed";
    const leads = name === leader && !isDead;
    let roles = ["follower"];
    if (leads) roles = time >= tookOver ? ["new leader", "leader"] : ["leader"];
    else if (hasFailed) roles = isDead ? ["killed"] : ["cut off, replaced", "replaced"];
    const isAlone = order => p.brokers.every(other => other === name || !logOf(run, other, time).includes(order));
    const lookOf = offset => (isAlone(logOf(run, name, time)[offset]) ? GROUNDS.landing : null);
    p.broker(name, { roles, leads, isDead, lookOf });
    if (name !== old) drawLink(p, old, name, how);
  }
  p.shop(ordersAt(run, time), 136);
  const target = run.trips.findLast(trip => trip.kind === "order" && trip.left <= time).to;
  const isGone = target === old && (how === "killed" || leader !== old);
  if (!isGone) straightArrow(p, ...p.wayTo(target).flat(), "write");
  if (isBroken || time >= tookOver) for (const trip of trips) p.trip(trip);
  return p;
}

// The controller's timer runs from the fault until another broker leads.
function drawController(p, { old, successor, tookOver, failed, how }) {
  const waited = Math.min(p.time, tookOver) - failed;
  const hasChosen = p.time >= tookOver;
  let words = ["hears the brokers’ heartbeats, and chooses the leader", "chooses the leader"];
  if (how) words = [`misses the heartbeats of ${inWordsOf(old)}, and waits`, `misses ${inWordsOf(old)}`];
  if (hasChosen)
    words = [`gave up on ${inWordsOf(old)}, and chose ${inWordsOf(successor)}`, `chose ${inWordsOf(successor)}`];
  p.rect(0, 0, p.width - 7, 52, { rx: 8, fill: "raised" });
  p.text(10, 31, "controller", "rule-text", 14, { bold: 1 });
  if (how) timerRing(p, 120, 26, 20, Math.min(0.999, waited / (tookOver - failed)), seconds(waited));
  p.text(how ? 154 : 100, 31, fitting(words, p.width - 164, 14), "ink", 14);
}

// The link on which a follower fetches from the first leader.
function drawLink(p, leader, follower, how) {
  const side = Math.sign(p.yOf(follower) - p.yOf(leader));
  const x = p.left + 40;
  const from = p.yOf(leader) + (side * ROW) / 2;
  const to = p.yOf(follower) - (side * ROW) / 2;
  const y = (from + to) / 2;
  if (how === "killed") return;
  if (!how) straightArrow(p, x, from, x, to, "write");
  else {
    p.line(x, from, x, to, { stroke: "edge", stroke_width: 2, stroke_dasharray: "3 4" });
    cut(p, x, y);
  }
  p.text(x + 14, y + 4, how ? "link cut" : "copies", how ? "lost-text" : "write-text", 13);
}

const VIEW = { pictureOf, sentenceOf, motionOf, runOf };
export const still = state => stillOf(VIEW, state);

class Failover extends ThreeLogsView {
  constructor(model, el) {
    super(model, el, ["runs", "acks", "fault", "fault_ms"], VIEW);
  }

  buildControls() {
    const acks = choice({
      name: "acks",
      options: [
        [1, "1: wait for the leader"],
        ["all", "all: wait for copies too"],
      ],
      value: () => this.model.get("acks"),
      choose: value => this.choose({ acks: value }),
    });
    return [acks, this.faultButton("cut off"), this.faultButton("kill")];
  }

  // A second click takes the fault back.
  faultButton(fault) {
    const isChosen = () => this.model.get("fault") === fault;
    const node = button("", () => this.choose({ fault: isChosen() ? "" : fault }), { class: "mk-steady" });
    function show() {
      node.textContent = isChosen() ? "undo" : `${fault} the leader`;
    }
    return Object.assign(node, { show });
  }
}

export default firstOrMore(Failover, detailed);
