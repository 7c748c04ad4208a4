// The messages that are on their way, wait at a barrier, or have ended there (three_logs.messages.js).
//
// A message's route has the points `before` and `after` the place at which a barrier would stop it. Without a
// barrier, it reaches that place at the share `turn` of its time, or else it moves evenly.

import { textWidth } from "../../kit/drawing.js";
import { cross, DEAD, GROUNDS, tick } from "../../kit/glyphs.js";
import { between, clipped, pointAlong, recordAt, valueOf } from "../../kit/view.shapes.js";
import { ANSWERS, REQUESTS } from "./three_logs.js";
import { CUT_AT } from "./three_logs.links.js";
import { BARRIER, shareAt } from "./three_logs.messages.js";
import { placeInList } from "./three_logs.producer.js";
import { cellWidth, drawLossMark, drawRecord, LOST, sequenceWords } from "./three_logs.rows.js";
import { isHeld, isInSync, sequenceOf } from "./three_logs.state.js";
import { joined } from "./three_logs.words.js";

const PARCEL = { narrowest: 52, widest: 84, padding: 16, tall: 32 };
const ANSWER = { radius: 13, look: { fill: "commit-soft", stroke: "commit", stroke_width: 2 } };
const STOPPED = { fill: "surface", ...DEAD }; // only a message is lost, so it differs from a lost record
const OUTSIDE = 0.88; // the share of its time that a request spends outside the row, where it hides nothing
const EMERGED = 22; // a copy begins this far from its original, whose name it would hide
const NEAR = 0.1; // requests whose shares differ by less are drawn as one
const CLEARANCE = 7; // between a message and the cut that stops it
const OPACITY = 0.97; // a message may pass over a label

// A box with the values of a group of records, or with their number.
function parcelOf({ count, records }, sequence) {
  const values = records.map(valueOf).join(", ");
  const room = PARCEL.widest - PARCEL.padding;
  const isListed = count === 1 || (count === records.length && textWidth(values, 12) <= room);
  const label = isListed ? clipped(values, room, 12) : `${count} records`;
  const caption = sequenceWords(sequence, PARCEL.widest) || null;
  const wide = Math.max(PARCEL.narrowest, textWidth(label, 12) + PARCEL.padding, caption ? PARCEL.widest : 0);
  return { wide, draw: (p, point, look) => recordAt(p, point, [caption, label], { wide, tall: PARCEL.tall, look }) };
}

// The point on a way at which something of this width touches its barrier.
function stopOn(way, barrier, wide) {
  const length = way.slice(1).reduce((total, [x, y], i) => total + Math.hypot(x - way[i][0], y - way[i][1]), 0);
  const share = barrier === "cut" ? CUT_AT - CLEARANCE / length : 1;
  return pointAlong(way, Math.max(0, share - wide / 2 / length));
}

// A request leaves its line in the producer's box. If it is written, it goes on to its place in the log.
function requestTrip(p, { number, attempt, to, barrier }, others) {
  const write = joined([number, ...others.map(each => each.number)].map(each => p.run.writes[each]));
  const parcel = parcelOf(write, sequenceOf(p.run, number));
  const stop = stopOn(p.wayTo(to, REQUESTS), barrier, parcel.wide);
  const cell = p.run.logs[to]?.find(each => each.write === number && each.since === attempt.written);
  const end = cell && [Math.min(p.xOf(cell.offset + write.count / 2), p.right - parcel.wide / 2), p.yOf(to)];
  return {
    ...parcel,
    turn: end && OUTSIDE,
    before: [placeInList(p, number), stop],
    after: [stop, end ?? stopOn(p.wayTo(to, REQUESTS), "", parcel.wide)],
  };
}

function answerTrip(p, { number, attempt, from, barrier }) {
  const way = p.wayTo(from, ANSWERS).reverse();
  const stop = stopOn(way, barrier, 2 * ANSWER.radius);
  function draw(_, [x, y], look) {
    p.circle(x, y, ANSWER.radius, attempt.error || look === STOPPED ? LOST : ANSWER.look);
    if (attempt.error) cross(p, x, y, 5);
    else tick(p, x, y);
  }
  const start = [p.isWide ? p.left + ANSWER.radius : way[0][0], way[0][1]];
  return { wide: 2 * ANSWER.radius, draw, before: [start, stop], after: [stop, placeInList(p, number)] };
}

// A copy for a broker that is no neighbour moves along the gaps, and passes the other rows at their right end.
function copyTrip(p, { from, to, barrier, cell }) {
  const own = { wide: cellWidth(p), draw: (_, point, look) => drawRecord(p, cell, point, look) };
  const parcel = p.isToScale ? parcelOf(p.run.writes[cell.write] ?? { count: 1, records: [cell.record] }) : own;
  const edge = p.width - parcel.wide / 2 - CLEARANCE;
  const x = Math.min(p.xOf(cell.offset + 0.5), edge);
  const lane = p.gapOf(from, to) ? x : edge;
  const [near, far] = [p.besideOf(from, to), p.besideOf(to, from)];
  const start = [x, p.yOf(from) + Math.sign(near - p.yOf(from)) * EMERGED];
  const way = [start, [x, near], [lane, near], [lane, far], [x, far], [x, p.yOf(to)]];
  const stop = barrier === "cut" ? 2 : 3;
  return { ...parcel, before: way.slice(0, stop + 1), after: way.slice(stop) };
}

const TRIPS = { request: requestTrip, answer: answerTrip, copy: copyTrip };

// Whether a message that a barrier has stopped still explains the picture.
function stays(p, { kind, from, to, left, arrived, barrier, over }, messages) {
  const { run, moment } = p;
  if (kind === "copy") return from === p.leader && isInSync(run, to, moment) && (arrived || !p.follows(to));
  if (arrived) return true;
  if (kind === "request") return moment < over;
  // The producer's link has room for only one message.
  const takesItsPlace = each =>
    each.kind === "request" && each.to === from && each.barrier && each.left > left && shareAt(each, p.time) >= BARRIER;
  if (messages.some(takesItsPlace) || !p.showsLinkTo(from)) return false;
  return barrier === "cut" ? isHeld(run, from, to, moment) : moment < over;
}

function pointOf({ before, after, turn }, barrier, share) {
  const middle = barrier ? BARRIER : turn;
  if (!middle) return pointAlong([...before, ...after], share);
  return share <= middle ? pointAlong(before, share / middle) : pointAlong(after, (share - middle) / (1 - middle));
}

// A long log has no room for each record, so a batch's copy is drawn once.
const isFirstOfBatch = (message, i, all) =>
  !message.cell ||
  all.findIndex(
    each => each.cell?.write === message.cell.write && each.to === message.to && each.left === message.left,
  ) === i;

function isInPicture(p, { kind, from, to, left, arrived }) {
  const hasRow = name => name === p.run.place || p.brokers.includes(name);
  return kind in TRIPS && hasRow(from) && hasRow(to) && left <= p.moment && p.moment < (arrived ?? Infinity);
}

// Whether a request travels with those of a convoy.
function belongsTo({ first, share }, message, own) {
  const isAlike = ["kind", "to", "barrier", "isLost"].every(key => first[key] === message[key]);
  return isAlike && message.kind === "request" && Math.abs(share - own) < NEAR && first.number !== message.number;
}

// The messages in the picture, in groups that are drawn as one. Each has the `share` of its `first` message.
function convoysOf(p, messages) {
  const current = messages.filter(message => isInPicture(p, message)).sort((a, b) => a.left - b.left);
  const convoys = [];
  for (const message of p.isToScale ? current.filter(isFirstOfBatch) : current) {
    const share = between(shareAt(message, p.time), 1, p.progressOf("entry", message.arrived ?? null));
    const isStopped = message.barrier && share === BARRIER;
    if (isStopped && !stays(p, message, messages)) continue;
    const own = convoys.find(convoy => belongsTo(convoy, message, share));
    if (own) own.others.push(message);
    else convoys.push({ first: message, others: [], share, isStopped });
  }
  return convoys;
}

export function drawTrips(p, messages) {
  for (const { first, others, share, isStopped } of convoysOf(p, messages)) {
    const trip = TRIPS[first.kind](p, first, others);
    const [x, y] = pointOf(trip, first.barrier, share);
    p.faded(OPACITY, () => drawTrip(p, trip, [Math.max(x, trip.wide / 2 + 1), y], isStopped && first.isLost));
  }
}

function drawTrip(p, { draw, wide, before }, point, isLost) {
  // In a narrow picture, a lost message of the producer would hide a broker's name for good.
  if (isLost && before.at(-1)[0] < p.left && !p.isWide) return cross(p, ...before.at(-1), 6);
  draw(p, point, isLost ? STOPPED : GROUNDS.landing);
  if (isLost) drawLossMark(p, point, wide);
}
