// The first view of replication: one order on its way to three logs, and the acknowledgement on its way back.

import { button, fitting, textWidth } from "../../widgets/drawing.js";
import { slider } from "../view.controls.js";
import { firstOrMore, stillOf } from "../first.js";
import { between, CENTRED, smooth, straightArrow } from "../view.shapes.js";
import { callOut, GROUNDS } from "../../widgets/glyphs.js";
import detailed from "../../instruments/theatre/theatre.js";
import { inWordsOf, valueAt } from "../../instruments/theatre/theatre.state.js";
import { capital, CELL_TALL, logOf, ROW, ThreeLogs, ThreeLogsView, timelineOf } from "../three_logs.js";

const runOf = ({ runs, delay_ms }) => runs[delay_ms];

// When each thing has happened to the chosen order. A time is undefined if it never has.
function factsOf(state) {
  const run = runOf(state);
  const [[, leader]] = run.leaders;
  const orders = Object.keys(run.sent).slice(0, state.offset + 1);
  const order = orders.at(-1);
  const storedAt = broker => run.logs[broker].find(([, log]) => log.includes(order))?.[0];
  const followers = Object.keys(run.logs).filter(name => name !== leader);
  const sent = run.sent[order];
  const trips = run.trips.filter(trip => trip.orders?.includes(order));
  return {
    ...{ run, leader, orders, order, sent, trips },
    written: storedAt(leader),
    copies: followers.map(name => [name, storedAt(name)]),
    committed: run.high.find(([, offset]) => offset >= orders.length)?.[0],
    answer: trips.find(trip => trip.kind === "acknowledgement"),
    after: time => `after ${Math.round((time - sent) / 1000)} ms`,
  };
}

export function sentenceOf(state) {
  const { order, copies, committed, answer, after } = factsOf(state);
  const [first, second] = copies.map(([name, time]) =>
    time ? `${inWordsOf(name)} fetched “${order}” ${after(time)}` : `${inWordsOf(name)} never fetched “${order}”`,
  );
  const moved = committed ? `moved past it ${after(committed)}` : "never moved past it";
  const ending = !answer
    ? "The shop got no acknowledgement."
    : committed <= answer.left
      ? `Only then did the leader acknowledge it: the shop knew ${after(answer.arrived)}.`
      : `The leader did not wait for that: the shop had its acknowledgement ${after(answer.arrived)}.`;
  return `${capital(first)}, and ${second.replace(`“${order}”`, "it")}. The high watermark ${moved}. ${ending}`;
}

function timelineFor({ sent, written, copies, committed, answer }) {
  const holds = [written, ...copies.map(([, time]) => time), committed].filter(Boolean);
  return timelineOf([sent, answer?.arrived ?? sent + 1e6], holds);
}

const motionOf = state => ({ key: `${state.offset} ${state.delay_ms}`, ...timelineFor(factsOf(state)) });

function pictureOf(state, width, progress = 1) {
  const facts = factsOf(state);
  const { run, leader, orders, copies, committed, answer, after } = facts;
  const { time, held } = timelineFor(facts).at(progress);
  const p = new ThreeLogs(run, time, width, { top: 30, gap: 72, slots: width < 760 ? 5.2 : 6.5 });
  const high = valueAt(run.high, time);
  const lookOf = offset => (offset < high ? null : GROUNDS.landing);

  for (const name of p.brokers) {
    const isSlow = name === p.brokers[2] && state.delay_ms > +Object.keys(state.runs)[0];
    const roles = name === leader ? ["leader"] : isSlow ? ["slow follower", "slow"] : ["follower"];
    p.broker(name, { roles, leads: name === leader, lookOf });
  }
  p.shop(orders, 160);
  drawExchange(p, 1, p.wayTo(leader, -12), -22, ["sends"], "write");
  if (answer && time > answer.left) {
    const words = time < answer.arrived ? [] : ["acknowledged", after(answer.arrived)];
    drawExchange(p, 4, p.wayTo(leader, 12).reverse(), 22, words, "commit");
  }
  for (const [name, copied] of copies) {
    drawFetch(p, leader, name);
    if (copied <= time) drawCopy(p, leader, name, orders.length - 1, after(copied));
  }
  const moved = time === committed ? smooth(held) : 1;
  const cause = copies.every(([, copied]) => copied <= committed) ? "all three have it, so the " : "";
  drawHighWatermark(p, between(valueAt(run.high, time - 1), high, moved), committed <= time && after(committed), cause);
  for (const trip of facts.trips) p.trip(trip);
  return p;
}

// A numbered arrow between the shop and the leader. Its number is `away` from it, and its `lines` are beyond that.
function drawExchange(p, number, [from, to], away, lines, idea) {
  const x = (from[0] + to[0]) / 2;
  straightArrow(p, ...from, ...to, idea);
  callOut(p, `${number}`, x, from[1] + away);
  if (!p.isWide) return;
  lines.forEach((words, i) => p.text(x, from[1] + 2 * away + 4 + 16 * i, words, `${idea}-text`, 13, CENTRED));
}

// A follower's latest fetch travels to the leader, and waits there until the leader answers it.
function drawFetch(p, leader, follower) {
  const fetch = p.run.trips.findLast(trip => trip.kind === "fetch" && trip.from === follower && trip.left <= p.time);
  const side = Math.sign(p.yOf(follower) - p.yOf(leader));
  const from = p.yOf(follower) - (side * ROW) / 2;
  const to = p.yOf(leader) + (side * ROW) / 2;
  straightArrow(p, p.left + 16, from, p.left + 16, to, "read");
  if (!fetch || fetch.answered < p.time) return;
  const last = logOf(p.run, follower, fetch.left).at(-1);
  const words = fitting([`I have ${last}. More?`, `after ${last}?`], p.xOf(1.5) - p.left - 48, 13);
  const y = between(
    from - side * 15,
    to + side * 15,
    Math.min(1, (p.time - fetch.left) / (fetch.arrived - fetch.left)),
  );
  const wide = textWidth(words, 13) + 10;
  p.rect(p.left + 28, y - 12, wide, 24, { rx: 12, fill: "read-soft", stroke: "read" });
  p.text(p.left + 28 + wide / 2, y + 4.5, words, "read-text", 13, CENTRED);
}

function drawCopy(p, leader, follower, offset, when) {
  const side = Math.sign(p.yOf(follower) - p.yOf(leader));
  const x = p.xOf(offset + 0.5);
  const y = (p.yOf(leader) + p.yOf(follower)) / 2;
  const right = p.xOf(offset + 1) + 8;
  straightArrow(p, x, p.yOf(leader) + (side * CELL_TALL) / 2, x, p.yOf(follower) - (side * CELL_TALL) / 2, "write");
  callOut(p, "2", x, y);
  p.text(right, y + 4, fitting([`fetched ${when}`, when, when.slice(6)], p.width - right, 13), "write-text", 13);
}

// The leader's high watermark, as a line through all three logs.
function drawHighWatermark(p, offset, when, cause) {
  const x = p.xOf(offset);
  const wordings = when ? [`${cause}high watermark moved ${when}`, `high watermark moved ${when}`] : [];
  const words = fitting([...wordings, "high watermark"], x - 40, 13, true);
  p.line(x, 4, x, p.height, { stroke: "commit", stroke_width: 3 });
  p.text(x - 8, 18, words, "commit-text", 13, { bold: 1, text_anchor: "end" });
  if (when) callOut(p, "3", x + 16, 13);
  p.height += 18;
  p.text(x - 8, p.height - 6, "committed: readers may see it", "commit-text", 12, { text_anchor: "end" });
  p.text(x + 8, p.height - 6, fitting(["not committed yet", "not yet"], p.width - x - 8, 12), "ink-2", 12);
}

const VIEW = { pictureOf, sentenceOf, motionOf, runOf };
export const still = state => stillOf(VIEW, state);

class Replication extends ThreeLogsView {
  constructor(model, el) {
    super(model, el, ["runs", "delay_ms", "offset"], VIEW);
  }

  get isLast() {
    return this.model.get("offset") >= Object.keys(runOf(this.state).sent).length - 1;
  }

  send() {
    const offset = this.isLast ? 1 : this.model.get("offset") + 1;
    this.choose({ offset, at_ms: Math.floor(factsOf({ ...this.state, offset }).sent / 1000) });
  }

  buildControls() {
    const runs = this.model.get("runs");
    const slow = factsOf({ runs, delay_ms: this.model.get("delay_ms"), offset: 1 }).copies[1][0];
    this.sendButton = button("", () => this.send(), { class: "mk-steady" });
    const delay = slider({
      stops: Object.keys(runs).map(Number),
      wordsOf: ms => `delay to ${inWordsOf(slow)}: ${ms} ms`,
      value: () => this.model.get("delay_ms"),
      choose: delay_ms => this.choose({ delay_ms }),
    });
    return [delay, this.sendButton];
  }

  showControls() {
    this.sendButton.textContent = this.isLast ? "start again" : "send an order";
  }
}

export default firstOrMore(Replication, detailed);
