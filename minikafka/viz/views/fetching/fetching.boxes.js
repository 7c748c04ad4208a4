// The fetches of Fetching at their broker: each is a box, in which its batches pile up, each as high as its bytes.

import { thousands } from "../../kit/drawing.js";
import { GROUNDS, timerRing } from "../../kit/glyphs.js";
import { duration, recordText } from "../../kit/view.shapes.js";
import { bytesText, counted, joined, waitText } from "../../kit/view.timing.js";
import { bytesIn, hasBegun, leavesBehind, partAt } from "./fetching.moves.js";
import { enoughText, limitText } from "./fetching.places.js";

const BOX = { emptyTall: 20, thin: 8, leastWide: 3, gap: 2, padding: 5 };
const BAR = { labelledFrom: 12, lineGap: 8, leastTall: 4 };
const BYTES = { freeTall: 24, freeWide: 60, gap: 8 }; // their label is inside a box with that much free room
const BASELINE = 4; // below the middle of a label
const RING = { radius: 8, drop: 13, labelGap: 16, fullest: 0.995 };
const LINE_OVERHANG = 8;
const LINE_PITCH = 13; // of a label with two lines
const BATCH = { rx: 2, ...GROUNDS.landing, stroke_width: 1.3 };
const ENOUGH_LINE = { stroke: "ink", stroke_width: 1.3, stroke_dasharray: "6 4" };
const LIMIT_LINE = { stroke: "rule", stroke_width: 1.3 };
const LOW_BATCH = { fill: "write", opacity: 0.7 };
const LEFT_BEHIND = { rx: 2, fill: "none", stroke: "write", stroke_width: 1.3, stroke_dasharray: "3 2" };

const isOnLine = (yOf, bytes, y) => bytes > 1 && Math.abs(yOf(bytes) - y) < BAR.lineGap;

// The box of a fetch with records. One that does not wait is thin, so its labels stand `beside` it.
function boxOf({ p, x, put, time, boxTop, floor, fetches, scene, yOf }, fetch, until) {
  const index = fetches.indexOf(fetch);
  const before = fetches[index - 1];
  const right = x(until);
  const free = before ? right - x(before.until ?? before.since) - BOX.gap : BOX.thin;
  const left = Math.min(x(fetch.since) + BOX.gap, right - Math.max(BOX.leastWide, Math.min(BOX.thin, free)));
  const groundAt = (y, ground) => isOnLine(yOf, scene.limit, y - BASELINE) && ground;
  function beside(y, wordings, colour = "ink") {
    const isInTheWay = it => it.left_behind || (y > boxTop && it.bars.length) || y > floor - BOX.emptyTall - BOX.gap;
    const neighbour = fetches.slice(index + 1).find(isInTheWay);
    const room = (neighbour ? x(neighbour.since) - BOX.thin : p.width) - right - BOX.padding - 1;
    return put(right + BOX.padding, y, wordings, colour, { room, ground: groundAt(y, "surface") });
  }
  function within(from, to, y, wordings) {
    const look = { align: 1, room: to - from - 2 * BOX.padding + 1, ground: groundAt(y, "write-soft") };
    return put(to - BOX.padding, y, wordings, "ink", look);
  }
  // Below the floor, the ring comes first, and then the arrows.
  const next = fetches[index + 1];
  const nextArrow = next ? x(next.until ?? next.done) - BOX.padding : p.width;
  const roomBelow = time > (fetch.until ?? Infinity) ? nextArrow - right : 0;
  return { left, right, until, roomBelow, isThin: right - left <= BOX.thin + 0.5, beside, within };
}

// A name that is the same as the `last` one is not written again.
function labelBar({ last }, box, { time, count, label, records }, { from, y, isOldest }) {
  const amount = count > 1 ? counted(count, "record") : label;
  const text = records?.map(recordText).join(", ");
  const name = text && text !== last.text ? text : amount;
  const wait = waitText(box.until - time);
  last.text = text;
  if (box.isThin) return box.beside(y, [name, amount]);
  if (box.within(from, box.right, y, [isOldest && joined(name, `waits ${wait}`), joined(name, wait)])) return;
  box.within(box.left, from, y, [name, amount]);
  box.within(from, box.right, y, [wait]);
}

function drawBars(frame, box, bars) {
  const { p, x, yOf, perByte, scene } = frame;
  bars.forEach((bar, i) => {
    const tall = bar.size * perByte;
    const middle = yOf(bytesIn(bars.slice(0, i)) + bar.size / 2);
    const from = Math.max(box.left, Math.min(x(bar.time), box.right - BOX.thin));
    p.rect(from, middle - tall / 2, box.right - from, tall, tall < BAR.labelledFrom ? LOW_BATCH : BATCH);
    if (tall < BAR.labelledFrom || isOnLine(yOf, scene.least, middle)) return;
    labelBar(frame, box, bar, { from, y: middle + BASELINE, isOldest: bars[0].time === bar.time });
  });
}

// The bytes of a fetch, if they matter. Where a batch that did not fit may lie on its pile, they stand below it.
function labelBytes({ put, yOf, scene, top, floor, last }, { left, right, isThin, roomBelow }, bytes) {
  function placeOf() {
    const y = yOf(bytes) - BOX.padding;
    if (leavesBehind(scene)) return [right + BYTES.gap, floor + RING.drop, { room: roomBelow - BYTES.gap }];
    if (yOf(bytes) - top <= BYTES.freeTall || right - left <= BYTES.freeWide)
      return [right, top - BOX.padding, { align: isThin ? 0.5 : 1 }];
    return [right - BOX.padding, y, { align: 1, ground: isOnLine(yOf, scene.least, y - BASELINE) && "read-soft" }];
  }
  const words = bytesText(bytes);
  const [x, y, look] = placeOf();
  if (words !== last.bytes && put(x, y, [words], "write-text", { bold: 1, ...look })) last.bytes = words;
}

// On top of a pile: an outline for each batch that did not fit, and one for all later batches, as far as there is room.
function outlinesOf({ yOf, perByte, top }, { bars, left_behind: rest }) {
  const heights = rest.bars.map(({ size }) => Math.max(BAR.leastTall, size * perByte));
  const outlines = [];
  let foot = yOf(bytesIn(bars));
  for (const height of [...heights, (rest.size - bytesIn(rest.bars)) * perByte]) {
    const tall = Math.min(height, foot - top);
    if (tall < BAR.leastTall) break;
    foot -= tall;
    outlines.push({ y: foot, tall });
  }
  return outlines;
}

// The label stands beside the highest outline, or else above the fetches.
function drawLeftBehind(frame, box, fetch) {
  const { p, put, top } = frame;
  const { count, has_more } = fetch.left_behind;
  const wide = Math.min(BOX.thin, box.right - box.left);
  const outlines = outlinesOf(frame, fetch);
  for (const { y, tall } of outlines) p.rect(box.right - wide, y, wide, tall, LEFT_BEHIND);
  if (!count) return;
  const stay = `${thousands(count)}${has_more ? "+" : ""} ${count === 1 && !has_more ? "stays" : "stay"}`;
  const wordings = [`${stay} in the log`, stay];
  const y = Math.min(outlines.at(-1).y + BAR.lineGap, outlines[0].y + outlines[0].tall - BAR.lineGap / 2);
  if (!box.beside(y, wordings, "write-text")) put(box.right - wide, top - BOX.padding, wordings, "write-text");
}

// A fetch is low while it is empty.
export function drawFetch(frame, fetch) {
  const { p, x, time, now, scene, boxTop, floor } = frame;
  const until = Math.min(now, fetch.until ?? now);
  const bars = fetch.bars.filter(({ entry }) => entry.end <= time);
  if (!hasBegun(fetch.bars[0]?.entry, time)) {
    const wide = Math.max(1, x(until) - x(fetch.since) - BOX.gap);
    const look = { rx: 3, fill: "surface", stroke: "read" };
    return p.rect(x(until) - wide, floor - BOX.emptyTall, wide, BOX.emptyTall, look);
  }
  const box = boxOf(frame, fetch, until);
  p.rect(box.left, boxTop, box.right - box.left, floor - boxTop, { rx: 2, fill: "read-soft", stroke: "read" });
  drawBars(frame, box, bars);
  if (fetch.refusal && partAt(fetch.refusal, time) >= 0.5) drawLeftBehind(frame, box, fetch);
  if (bars.length && (scene.least > 1 || fetch.reason === "limit")) labelBytes(frame, box, bytesIn(bars));
}

// A line for fetch.min.bytes, and one for the byte limit. A limit for each of several partitions has only a label.
export function drawLines({ p, x, put, yOf, scene, top }) {
  function drawLine(bytes, [words, brief], colour, look) {
    const y = yOf(bytes);
    const style = { bold: 1, ground: "surface" };
    p.line(x.left - LINE_OVERHANG, y, p.width, y, look);
    if (!put(0, y + BASELINE, [words, brief], colour, { ...style, room: x.left + 2 }))
      put(p.width, y - BOX.padding, [words], colour, style);
  }
  if (scene.least > 1) drawLine(scene.least, [enoughText(scene), "enough"], "ink", ENOUGH_LINE);
  if (scene.limit) drawLine(scene.limit, [limitText(scene.limit), "limit"], "rule-text", LIMIT_LINE);
  if (!scene.partition_limit) return;
  put(0, top, [limitText(scene.partition_limit)], "rule-text", { bold: 1 });
  put(0, top + LINE_PITCH, ["per partition"], "rule-text");
}

// The ring of the fetch that waits, with the time that it has left. The label takes the side with more room.
export function drawTimer({ p, x, put, time, now, scene, floor }, begun) {
  const isWaiting = ({ since, until }) => time <= (until ?? Infinity) && now <= since + scene.wait;
  const fetch = scene.wait > 0 && begun.find(isWaiting);
  if (!fetch) return;
  const y = floor + RING.drop;
  const leftUs = fetch.since + scene.wait - now;
  timerRing(p, x(now), y, RING.radius, Math.min(RING.fullest, 1 - leftUs / scene.wait), "");
  if (time > scene.until) return;
  const wordings = [`fetch.max.wait.ms: ${duration(leftUs)} left`, `${duration(leftUs)} left`];
  const [before, after] = [x(now) - x(fetch.since), p.width - x(now)];
  const side = before > after ? -1 : 1;
  const look = { align: side < 0 ? 1 : 0, room: Math.max(before, after) - RING.labelGap };
  put(x(now) + side * RING.labelGap, y + BASELINE, wordings, "ink-2", look);
}
