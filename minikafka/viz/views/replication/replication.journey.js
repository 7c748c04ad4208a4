// The numbered messages of the batch that Replication follows. They belong to its moment, so they are drawn only if the
// run ends with that batch.

import { fitting, textWidth } from "../../kit/drawing.js";
import { callOut } from "../../kit/glyphs.js";
import { between, CENTRED, straightArrow } from "../../kit/view.shapes.js";
import { ANSWERS, REQUESTS } from "../replica_logs/three_logs.js";
import { shareAt } from "../replica_logs/three_logs.messages.js";
import { cellsAt, isHeld, isrMoves, timeOf } from "../replica_logs/three_logs.state.js";
import { named, who } from "../replica_logs/three_logs.words.js";

const ERRORS = { "": "acknowledged", NOT_ENOUGH_REPLICAS: "too few in sync" };
const EXCHANGE = { away: 18, line: 16, smallBelow: 760 };
const FETCH = { arrowInset: 16, shortestArrow: 8, left: 28, tall: 22, padding: 10, start: 7, parked: 15 };
const WORDS_LEFT = 84; // of a gap's words, which follow the label of a cut
const COPY = { discShift: 16, withDisc: 28, gap: 8 };

// The number on a disc. Sending is 1. The copies, the commit and the answer follow in the order in which they happen.
export function orderOf({ write, copied, committed }, moment) {
  const stages = [copied, committed, write.tries.at(-1).known];
  return 2 + stages.filter(each => each < moment).length;
}

// An arrow between the producer and the leader. Its number is `away` from it, and its `lines` are beyond that.
function drawExchange(p, number, way, away, lines, idea) {
  const [x, y] = [0, 1].map(axis => (way[0][axis] + way[1][axis]) / 2);
  p.arrow(way, idea);
  if (!p.isWide) return;
  callOut(p, `${number}`, x, y + away);
  const top = y + 2 * away + 4 - (away < 0 ? EXCHANGE.line * (lines.length - 1) : 0);
  const size = p.width < EXCHANGE.smallBelow ? 11 : 13;
  lines.forEach((words, i) => p.text(x, top + EXCHANGE.line * i, words, `${idea}-text`, size, CENTRED));
}

// The batch's latest request, and the answer to it. A link that is cut has its own arrow.
function drawTry(p, facts) {
  const { run, write, original, after, isHeldUp } = facts;
  const { moment } = p;
  const { to, answered, known, error } = write.tries.findLast(each => each.left <= moment) ?? {};
  const sends = fitting([`sends ${named(write)}`], p.left - p.shopWide - 12, 13) || "sends";
  const lines = isHeldUp && original.since <= moment ? ["sends; written", after(original.since)] : [sends];
  if (to && !isHeld(run, run.place, to, moment))
    drawExchange(p, 1, p.wayTo(to, REQUESTS), -EXCHANGE.away, lines, "write");
  if (write.acks && answered < moment && known) drawAnswer(p, facts, { to, known, error });
}

function drawAnswer(p, facts, { to, known, error }) {
  if (isHeld(p.run, to, p.run.place, p.moment) && p.moment < known) return;
  const words = p.moment < known ? [] : [ERRORS[error] ?? "error", facts.after(known)];
  drawExchange(
    p,
    orderOf(facts, known),
    p.wayTo(to, ANSWERS).reverse(),
    EXCHANGE.away,
    words,
    error ? "lost" : "commit",
  );
}

// The fetch with which a follower has asked for the offset after its last record, unless the answer is on its way.
function fetchOf(p, follower, last, messages) {
  const isAnswered = messages.some(
    ({ kind, to, left, cell }) =>
      kind === "copy" && to === follower && left <= p.moment && cell.offset === last?.offset + 1,
  );
  const isOwn = ({ kind, from, to, offset }) =>
    kind === "fetch" && from === follower && to === p.leader && offset === last?.offset + 1;
  return !isAnswered && messages.find(each => isOwn(each) && timeOf(p.run, each.left) <= p.time);
}

// A follower's fetch travels to the leader, and waits there for the next record. Its words end before `right`.
function drawFetch(p, follower, right, messages) {
  const gap = p.follows(follower) && p.gapOf(follower, p.leader);
  if (!gap) return;
  const last = cellsAt(p.run, follower, p.moment).at(-1);
  const fetch = fetchOf(p, follower, last, messages);
  const share = fetch ? shareAt(fetch, p.time) : 1;
  const side = Math.sign(gap[1] - gap[0]);
  const x = p.left + FETCH.arrowInset;
  straightArrow(p, x, gap[0], x, between(gap[0] + side * FETCH.shortestArrow, gap[1], share), "read");
  if (!fetch || p.isToScale) return;
  const wordings = [`I have ${last.record[1] || `offset ${last.offset}`}. More?`, "More?"];
  const words = fitting(wordings, right - p.left - FETCH.left - FETCH.padding - COPY.gap, 13);
  const y = between(gap[0] + side * FETCH.start, gap[1] - side * FETCH.parked, share);
  const wide = textWidth(words, 13) + FETCH.padding;
  const look = { rx: 11, fill: "read-soft", stroke: "read", ...(share < 1 && { stroke_dasharray: "4 3" }) };
  if (words) p.rect(p.left + FETCH.left, y - FETCH.tall / 2, wide, FETCH.tall, look);
  p.text(p.left + FETCH.left + wide / 2, y + 4.5, words, "read-text", 13, CENTRED);
}

// Words in a gap. The high watermark's line passes behind them.
function drawWords(p, left, y, words, colour) {
  if (words) p.rect(left - 2, y - 7, textWidth(words, 13) + 4, 14, { fill: "surface" });
  p.text(left, y + 4, words, colour, 13);
}

// A follower that has left the ISR while the batch was not committed.
function drawLeaving(p, name, facts) {
  const { run, sent, committed, after } = facts;
  const move = isrMoves(run).findLast(
    each => each.name === name && each.moment <= Math.min(p.moment, committed ?? run.end),
  );
  if (!(move?.moment > sent) || move.joins) return;
  const left = `${who(name)} left the ISR`;
  const words = fitting([`${left} ${after(move.moment)}`, left], p.right - p.left - WORDS_LEFT, 13);
  drawWords(p, p.left + WORDS_LEFT, p.besideOf(name, facts.middle), words, "lost-text");
}

// `isDirect` says that the copy has an arrow, so its words need no name.
function copyWordings({ moment }, { name, since, until }, facts, isDirect) {
  const verb = since > facts.committed ? "caught up" : "fetched";
  const when = facts.copyTime(since);
  const brief = when.replace(/after | later/, "");
  if (!isDirect) return [`${who(name)} ${verb} ${when}`, `${who(name)}: ${brief}`];
  const deleted = `fetched ${when}, ${facts.isHeldUp ? "then deleted" : "deleted later"}`;
  return [...(until && until <= moment ? [deleted] : []), `${verb} ${when}`, when, brief];
}

// A follower's copy and its time. Returns its left edge.
function drawCopy(p, copy, facts) {
  const { name, source, offset, since } = copy;
  const [x, y] = [p.xOf(offset + 0.5), p.besideOf(name, facts.middle)];
  const gap = source === facts.middle && p.gapOf(source, name);
  if (gap) straightArrow(p, x, gap[0], x, gap[1], "write");
  if (p.isWide && !(since > facts.committed)) callOut(p, `${orderOf(facts, facts.copied)}`, x - COPY.discShift, y);
  const wordings = copyWordings(p, copy, facts, gap);
  const right = p.xOf(offset + facts.write.count) + COPY.gap;
  const edge = x - (p.isWide ? COPY.withDisc : COPY.gap);
  const fitted = fitting(wordings, p.width - right, 13);
  const words = fitted || fitting(wordings, edge - p.left - WORDS_LEFT + 6, 13);
  const left = fitted ? right : edge - textWidth(words, 13);
  drawWords(p, left, y, words, "write-text");
  return Math.min(left, edge);
}

// `high` is the leader's high watermark.
export function drawJourney(p, high, facts, messages) {
  const { copies, middle } = facts;
  drawTry(p, facts);
  for (const name of p.brokers) {
    const copy = copies.find(each => each.name === name && each.since <= p.moment);
    const right = copy ? drawCopy(p, copy, facts) : p.xOf(Math.max(high, 1));
    if (p.leader === middle) drawFetch(p, name, right, messages);
    if (!copy && name !== middle && !p.follows(name)) drawLeaving(p, name, facts);
  }
}
