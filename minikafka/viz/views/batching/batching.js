// Each record's wait, why each batch leaves, and the broker's answer. In its film, the time passes.

import { actOn, element, hasModifier, Picture, textWidth, thousands, whole } from "../../widgets/drawing.js";
import { cross, DEAD, tick, timerRing, whoLook } from "../../widgets/glyphs.js";
import { firstOrMore, lastSentence, stillOf } from "../view.js";
import { labelsOn } from "../view.labels.js";
import { duration, recordText, shortNames, straightArrow, valueOf } from "../view.shapes.js";
import { counted, drawAxis, drawCaptions, drawOutages, drawStrip, filmFrom, INSTRUMENTS } from "../view.timing.js";
import { bytesText, joined, leftOf, scaleOf, STRIP_TALL, sum, TimedView, waitText } from "../view.timing.js";
import { BLOCKS, endOfWait, eventsOf, obstacleText, SLOW_US, summaryOf, wordsFor } from "./batching.words.js";

const LAST_MS = 59; // as in widget.py
const DOTS_Y = 34;
const ROW = 19;
const LABELLED_ROW = 12;
const LONG_US = 50e3; // as in scene.py
const BRIEF_US = 2e3;
const MOST_TALL = 375;
// The colours of batches. They are neutral if keys have colours.
const WRITTEN = { fill: "write-soft", stroke: "write", text: "write-text" };
const NEUTRAL = { fill: "raised", stroke: "edge", text: "ink-2" };

const recordsIn = batchSize => (batchSize - 61) / 100;
const longestOf = spans => [...spans].sort((a, b) => b.until - b.since - (a.until - a.since))[0];

export const filmOf = ({ scene }) => filmFrom(scene, eventsOf(scene), summaryOf(scene));

// ---- places ------------------------------------------------------------------------------------

function scaleFor(scene, width) {
  const { batches, lanes } = scene;
  const times = [...eventsOf(scene), ...scene.dots].map(([time]) => time);
  const spans = batches.map(({ times: [at], closed, tries }) => [at, closed > at ? closed : tries[0]?.ended]);
  const slowest = longestOf(batches.map(({ times, ended }) => ({ since: times[0], until: ended ?? scene.until })));
  const wait = slowest && [slowest.since, slowest.until];
  return scaleOf(scene, [leftOf(width, lanes), width - 14], { times, spans, keptUs: LONG_US, wait });
}

// Boxes that are closer than `gap` go to different levels.
function levelsOf(boxes, gap, leastWide = 8) {
  const levels = [];
  for (const box of boxes) {
    const free = levels.find(
      level => level.at(-1).end + gap <= box.start && level.at(-1).start + leastWide <= box.start,
    );
    if (free) free.push(box);
    else levels.push([box]);
  }
  return levels;
}

// A lane's batches, each with its place. A box stays between `from` and `to`, and its labels end before `limit`.
// Batches that wait at the same time pile up. So do narrow neighbours, if that makes room for their records' names.
function piled({ p, x, scene }, lane, top, tall) {
  const boxes = scene.batches
    .filter(batch => batch.lane === lane)
    .map(batch => ({ ...batch, start: x(batch.times[0]), end: x(Math.min(scene.until, endOfWait(batch))) }));
  const rows = Math.max(...boxes.map(({ times }) => times.length));
  const isCrowded = boxes.some(({ records, start }, i) => records.length > 1 && boxes[i + 1]?.start < start + 100);
  const fits = gap => isCrowded && !scene.strip && levelsOf(boxes, gap).length * (rows * LABELLED_ROW + 9) <= tall;
  const levels = levelsOf(boxes, [120, 60].find(fits) ?? 0);
  const pitch = Math.min(rows * ROW + 9, tall / levels.length);
  const margin = Math.min(3, pitch / 6);
  return levels.flatMap((level, depth) =>
    level.map((box, i) => ({
      ...box,
      margin,
      top: top + depth * pitch,
      row: Math.min(ROW, (pitch - 3 * margin) / box.times.length),
      bottom: top + (depth + 1) * pitch,
      from: i ? (level[i - 1].end + box.start) / 2 + 2 : 0,
      to: level[i + 1] ? (box.end + level[i + 1].start) / 2 - 2 : p.width,
      limit: level[i + 1] ? level[i + 1].start - 6 : p.width,
    })),
  );
}

// A broker's row, from the height 0. Requests that are in flight at the same time lie below each other, and below an
// outage. Brief ones get no bar, unless a batch has waited for them.
function rowOf(scene, broker) {
  const requests = new Map();
  for (const batch of scene.batches)
    for (const { request, left, ended } of batch.tries.filter(it => it.broker === broker))
      requests.set(request, { request, start: left, end: ended ?? batch.ended ?? scene.until });
  const leastUs = scene.batches.some(({ obstacle }) => obstacle === "flight") ? 0 : BRIEF_US;
  const bars = [...requests.values()]
    .filter(({ start, end }) => end - start > leastUs)
    .sort((a, b) => a.request - b.request);
  const levels = levelsOf(bars, 100, 0); // two bars that touch would look like one
  const pitch = Math.min(14, ("origin" in scene ? 10 : scene.strip ? 48 : 72) / scene.brokers.length / levels.length);
  const hasBar = ({ since, until }) => bars.some(({ start, end }) => start < (until ?? Infinity) && since < end);
  const first = scene.outages.some(it => it.broker === broker && hasBar(it)) ? 20 : 0;
  const depths = new Map(levels.flatMap((level, i) => level.map(({ request }) => [request, first + pitch * i])));
  const tall = "origin" in scene ? 26 : 23 + first + pitch * Math.max(0, levels.length - 1);
  return { broker, depths, tall, thick: levels.length > 1 ? 0.7 * pitch : 14 };
}

// For each obstacle, the longest time for which it has kept a batch that was ready.
function holdsOf(scene) {
  const holds = scene.batches.map(batch => ({
    isUsual: ["id", "connection"].includes(batch.obstacle),
    words: obstacleText(scene, batch.obstacle),
    since: Math.min(batch.closed ?? Infinity, batch.times[0] + scene.linger),
    until: Math.min(scene.until, endOfWait(batch)),
  }));
  const known = holds.filter(({ words, since, until }) => words && since <= until);
  const longest = known.filter(hold => hold === longestOf(known.filter(({ words }) => words === hold.words)));
  return longest.sort((a, b) => a.isUsual - b.isUsual);
}

// ---- the picture -------------------------------------------------------------------------------

// A batch with its records so far, and how long each has waited.
function drawBatch(frame, batch) {
  const { p, x, now, tone, colourOf } = frame;
  const { times, colours, top, row, margin, from, to, outcome, ended } = batch;
  const until = Math.min(now, endOfWait(batch));
  const [left, right] = [Math.max(from, x(times[0]) - 6), Math.min(to, x(until) + 6)];
  const end = Math.min(right, x(until));
  const lines = times
    .filter(time => time <= now)
    .map((time, i) => ({ at: Math.max(x(time), Math.min(left + 5, end)), y: top + margin + (i + 0.5) * row }));
  const tall = lines.length * row + 2 * margin;
  const isLost = ["failed", "dropped"].includes(outcome) && ended <= now;
  const look = { rx: 6, fill: tone.fill, stroke: tone.stroke, ...(isLost && DEAD) };
  p.rect(left, top, Math.max(1, right - left), tall, look);
  lines.forEach(({ at, y }, i) => {
    p.line(at, y, end, y, { stroke: colourOf(colours[i]), stroke_width: Math.min(2.5, row / 2) });
    p.circle(at, y, Math.min(3.5, 1 + row / 3), { fill: colourOf(colours[i]) });
  });
  if (isLost && !batch.tries.length) cross(p, x(until), top + tall / 2, 4);
  if (tall >= LABELLED_ROW) labelBatch(frame, batch, lines, { left, right, until, low: top + tall });
}

// A label stands beside the box, or before its line, or in a gap of its line. It does not repeat the name or the
// wait before it. Lines that are too close share one label, which may stand in the free corner below them.
function labelBatch({ x, put, tone, last, scene, boxes }, batch, lines, { left, right, until, low }) {
  const { times, records, colours, count, row, top, limit, lane } = batch;
  const arrows = boxes.filter(box => box.top < top).flatMap(({ tries }) => tries.map(it => x(it.left)));
  const room = Math.min(limit, ...arrows.filter(at => at > right)) - right - 6;
  const beside = (y, wordings) => put(right + 4, y + 4, wordings, "ink", { room });
  const waitOf = time => until > times[0] && (until - times[0] < 1e3 ? duration : waitText)(until - time);
  if (count > 1 && (row < LABELLED_ROW || scene.strip)) {
    if (lines.length < times.length || count === last.counts[lane]) return;
    const some = counted(count, "record");
    const wordings = [joined(some, until > times[0] && `up to ${waitOf(times[0])}`), some];
    const corner = { room: lines.find(({ y }) => y > low - 17).at - left - 10 };
    if (beside((top + low) / 2, wordings) || put(left + 5, low - 4, wordings, "ink", corner)) last.counts[lane] = count;
    return;
  }
  const label = ({ at, y }, words) =>
    beside(y, [words]) ||
    put(at - 7, y + 4, [words], "ink", { align: 1, room: at - left - 12 }) ||
    put((at + right) / 2, y + 4, [words], "ink", { align: 0.5, room: right - at - 16, ground: tone.fill });
  lines.forEach((line, i) => {
    const name = records[i] && (tone === NEUTRAL && colours[i] ? valueOf : recordText)(records[i]);
    const wait = waitOf(times[i]);
    const newWait = (wait !== last.wait || "origin" in scene) && wait;
    const newName = name !== last.name && name;
    if (label(line, joined(newName, newWait))) Object.assign(last, { name, wait });
    else if (label(line, newWait)) last.wait = wait;
  });
}

// Each request of a batch is an arrow to the broker, and then a grey bar until its answer: a tick or a cross.
function drawTries({ p, x, put, now, rows, scene, tone, last }, batch) {
  const { tries, times, top, row, margin, size, outcome, ended } = batch;
  const low = top + times.length * row + 2 * margin;
  const dashed = { stroke: tone.stroke, stroke_width: 1.3, stroke_dasharray: "3 3" };
  for (const [i, attempt] of tries.filter(({ left }) => left <= now).entries()) {
    const [from, to] = [x(attempt.left), x(Math.min(now, attempt.ended ?? ended ?? now))];
    const { y, thick } = barOf(rows, attempt);
    if (i) p.line(x(tries[i - 1].left), low, from, low, dashed);
    straightArrow(p, from, low, from, y - (thick / 2 || 7), tone.stroke, i ? dashed : { stroke_width: 1.3 });
    if (outcome !== "unconfirmed") p.line(from, y, to, y, { stroke: "line", stroke_width: thick || 2 });
    if (attempt.error && attempt.ended <= now) cross(p, to, y, 4);
    const others = scene.batches.filter(it => it.tries !== tries).map(it => from - x(it.tries[0]?.left));
    const isAlone = !others.some(distance => distance >= 0 && distance < 64);
    if (!scene.has_sizes || !isAlone || size === last.size || from < x.left + 20) continue;
    last.size = size;
    put(from - 7, rows[0].y - 17, [bytesText(size)], "ink-2", { align: 1 });
  }
}

function drawOutcome({ p, x, now, rows }, { tries, outcome, ended }) {
  if (!tries.length || ended > now) return;
  const { y } = barOf(rows, tries.at(-1));
  if (outcome === "acknowledged") tick(p, x(ended), y);
  if (["failed", "dropped"].includes(outcome)) cross(p, x(ended), y, 4);
}

function barOf(rows, { broker, request }) {
  const { y, depths, thick } = rows.find(row => row.broker === broker);
  return depths.has(request) ? { y: y + depths.get(request), thick } : { y, thick: 0 };
}

// The longest wait for an answer has its length written on it.
function labelSlowest({ x, put, now, rows, scene }) {
  const flights = scene.batches.flatMap(({ tries, ended }) =>
    tries.map(it => ({ ...it, since: it.left, until: Math.min(now, it.ended ?? ended ?? now) })),
  );
  const slowest = longestOf(flights);
  if (!slowest || slowest.until - slowest.since < SLOW_US) return;
  const wait = waitText(slowest.until - slowest.since);
  const latest = flights.findLast(it => waitText(it.until - it.since) === wait); // the fewest arrows cross its bar
  const { since, until, ended, error } = latest;
  const state = ended === until && !error ? "until the acknowledgement" : "without an answer";
  const look = { size: 12, bold: 1, align: 0.5, ground: "line", room: x(until) - x(since) - 20 };
  const wordings = [`${wait} ${state}`, `${wait} in flight`, wait];
  put((x(since) + x(until)) / 2 - 3, barOf(rows, latest).y + 4, wordings, "ink", look);
}

function drawHold({ p, x, put, now }, { words, since, until, isUsual }, y) {
  const look = isUsual ? {} : { size: 13, bold: 1 };
  const [left, right] = [x(since), x(Math.min(now, until))];
  if (put((left + right) / 2, y - 6, [`waits: ${words}`, words], isUsual ? "ink-2" : "ink", { ...look, align: 0.5 }))
    p.path(["M", left, y + 4, "v", -4, "H", right, "v", 4], { stroke: isUsual ? "edge" : "ink" });
}

// The words below the brokers. Trouble comes first, because later labels give way.
function drawReasons(frame, y) {
  const { x, put, now, scene, tone } = frame;
  const said = new Set();
  function below(time, words, colour) {
    if (time > now || said.has(words)) return;
    if ([16, 31].some(dy => put(x(time), y + dy, [words], colour, { size: 12, bold: 1, align: 0.5 }))) said.add(words);
  }
  for (const { tries, outcome, ended, is_written_twice } of scene.batches) {
    const failure = tries.find(({ error }) => error);
    if (failure) below(failure.ended, failure.error, "lost-text");
    if (tries[1]) below(tries.at(-1).left, "sent again", tone.text);
    if (is_written_twice) below(ended ?? tries.at(-1).left, "written twice", tone.text);
    if (outcome === "failed") below(ended, "given up", "lost-text");
    if (outcome === "dropped") below(ended, "the producer dies", "lost-text");
  }
  if (said.size) return;
  const departures = scene.batches
    .filter(({ tries, reason }) => tries[0]?.left <= now && reason !== "request")
    .map(({ tries, reason }) => ({ time: tries[0].left, kind: reason }))
    .sort((a, b) => a.time - b.time);
  drawCaptions(frame, departures, y, ([{ kind }, ...others]) => {
    const [how] = wordsFor(kind);
    const hasShared = scene.total.requests < scene.total.batches; // an arrow may then stand for several batches
    const who = others.length ? `${hasShared ? "" : `${others.length + 1} `}batches leave` : "leaves";
    return [how ? [`${who} ${how}`, how] : [], kind === "full" ? "ink" : tone.text];
  });
}

function drawBlock({ p, x, put, now, dotsY }, { since, until, reason, error }) {
  const [left, right] = [x(since), x(Math.min(now, until ?? now))];
  const words = until === since ? [`send() raises ${error}`] : [`send() blocks: ${BLOCKS[reason]}`, "send() blocks"];
  p.rect(left - 7, dotsY - 7, right - left + 14, 14, { rx: 7, fill: "cell", stroke: "ink-2" });
  put((left + right) / 2, dotsY - 12, words, "ink", { bold: 1, align: 0.5 });
  if (error && until <= now) cross(p, right, dotsY, 4);
}

// It names the keys if they have colours, and otherwise the marks. Returns the height of its last line.
function drawLegend({ p, x, put, now, scene, colourOf }, top) {
  const dot = colour => (at, y) => p.circle(at, y, 5, { fill: colourOf(colour) });
  const line = (at, y) => p.line(at - 8, y, at + 6, y, { stroke: "write", stroke_width: 2.5 });
  const entries = Object.entries(scene.keys).map(([colour, key]) => [key, dot(colour)]);
  if (!entries.length && scene.strip) return top - 22;
  if (!entries.length) {
    entries.push(["a record", dot()]);
    if (!scene.batches.length || scene.dots.length)
      entries.push([scene.is_outside ? "time since its timestamp" : "its wait", line]);
    if (scene.batches.some(({ outcome, ended }) => outcome === "acknowledged" && ended <= now))
      entries.push(["acknowledged", (at, y) => tick(p, at, y)]);
  } else if (scene.batches.some(({ colours }) => colours.includes(0))) entries.push(["others", dot(0)]);
  const left = p.width > 500 ? x.left : 6;
  let [at, y] = [left, top];
  for (const [words, drawMark] of entries) {
    if (at + textWidth(words, 12) + 10 > p.width) [at, y] = [left, y + 17];
    drawMark(at, y);
    put(at + 10, y + 4, [words], "ink-2", { size: 12 });
    at += textWidth(words, 12) + 30;
  }
  return y;
}

// A band stands for the batches that are not drawn, so that their lane does not look idle. It keeps clear of the `boxes`.
function drawOmitted({ p, x, put, now }, { count, since, until }, boxes, top) {
  let [left, right] = [x(since) - 6, x(Math.min(now, until)) + 6];
  if (x(since) < Math.min(...boxes.map(box => box.start))) right = Math.min(right, ...boxes.map(box => box.start - 9));
  else left = Math.max(left, ...boxes.map(box => box.end + 9));
  if (since > now || right - left < 8) return;
  p.rect(left, top + 1, right - left, 16, { rx: 3, fill: "surface", stroke: "edge", stroke_dasharray: "2 3" });
  const more = `${thousands(count)} more`;
  const wordings = [`${counted(count, "more batch")}, not drawn`, more, `+${thousands(count)}`];
  put((left + right) / 2, top + 13, wordings, "ink-2", { size: 12, align: 0.5, room: right - left - 4 });
}

// The lanes share the height `tall`, but each takes only what it needs. Returns their batches, and their lower end.
function drawLanes(frame, top, tall) {
  const { p, x, put, scene } = frame;
  if ("origin" in scene) return [piled(frame, 0, top, tall - 3), top + tall];
  let bottom = top;
  const boxes = shortNames(scene.lanes, x.left - 10).flatMap((name, i) => {
    const lane = piled(frame, i, bottom, tall / scene.lanes.length - 3);
    const nameY = bottom + (scene.lanes.length > 1 ? 14 : 31);
    if (i) p.line(0, bottom - 3, p.width, bottom - 3, { stroke: "line" });
    put(0, nameY, [name], "ink-2", { size: 12 });
    for (const group of scene.omitted ?? []) if (group.lane === i) drawOmitted(frame, group, lane, bottom);
    bottom = Math.max(nameY + 4, ...lane.map(box => box.bottom)) + 3;
    return lane;
  });
  return [boxes.sort((a, b) => a.times[0] - b.times[0]), bottom];
}

function drawDots({ p, x, now, scene, dotsY, colourOf }, { selected, dragged_ms }) {
  const areFew = scene.dots.length <= 24;
  const arrived = scene.dots.filter(([time]) => time <= now).sort(([a], [b]) => a - b);
  arrived.forEach(([time, colour], i) => {
    const at = i === selected && dragged_ms !== undefined ? scene.origin + dragged_ms * 1e3 : time;
    const ring = i === selected ? { stroke: "ink", stroke_width: 2.5 } : areFew && { stroke: "surface" };
    p.circle(x(at), dotsY, areFew ? 7 : 3, { fill: colourOf(colour), ...ring });
  });
}

function drawTimer({ p, now, scene: { batches, linger }, heading }, y) {
  const isOpen = ({ times: [at], closed, ended }) => at <= now && now < Math.min(closed ?? ended, at + linger);
  const since = batches.find(isOpen)?.times[0];
  if (since === undefined) return;
  timerRing(p, 24, y, 14, Math.min(0.995, (now - since) / linger), "");
  heading(y + 34, `${waitText(since + linger - now)} left`);
}

// The numbers stand in the strip of a large run, or else in the headings once every record is there.
function drawAmounts(frame, batchesY) {
  const { scene, now, heading, dotsY, tone } = frame;
  const records = counted(sum(Object.values(scene.total.outcomes)), "record");
  const batches = counted(scene.total.opened, "batch");
  const isWhole = !scene.strip && scene.batches.every(({ times }) => times.at(-1) <= now);
  heading(dotsY + 5, isWhole && records, "records");
  if (scene.batches.length) heading(batchesY, isWhole && batches, "batches");
  if (scene.strip) drawStrip(frame, [`${records} in ${batches}`, batches], tone.stroke);
}

function pictureOf(state, width, { time: now, step, part }) {
  const p = new Picture(width);
  const all = state.scene;
  const x = scaleFor(all, width);
  // A batch may open and leave in the same µs, but these are two steps.
  const isOpening = ({ times }) => step.kind === "open" && !part && times[0] === now;
  const asNow = batch => (isOpening(batch) ? { ...batch, tries: [] } : batch);
  const scene = { ...all, batches: all.batches.map(asNow) };
  const isStory = "origin" in scene;
  const tone = Object.keys(scene.keys).length ? NEUTRAL : WRITTEN;
  const colourOf = colour => (tone === NEUTRAL ? whoLook(colour).stroke : "write");
  const rows = scene.brokers.map(broker => rowOf(all, broker));
  const frame = { p, x, now, scene, rows, tone, colourOf, last: { counts: [] }, ...labelsOn(p, x.left) };

  const legendY = drawLegend(frame, scene.strip ? STRIP_TALL + 10 : 8);
  frame.dotsY = isStory ? DOTS_Y : legendY + (scene.blocks.length ? 38 : 24);
  const holds = isStory ? [] : holdsOf(all);
  const hasLanes = scene.lanes.length > 1;
  const top = frame.dotsY + (holds.length || hasLanes ? 38 : 18);
  drawAmounts({ ...frame, scene: all }, hasLanes ? top - 6 : top + 16);
  const free = MOST_TALL - top - sum(rows.map(({ tall }) => tall)) - 76;
  const lanesTall = isStory ? 112 : Math.min(180, Math.max(56, 21 * scene.lanes.length, free));
  const [boxes, bottom] = drawLanes({ ...frame, scene: all }, top, lanesTall);
  let y = bottom + (isStory ? 18 : 28);
  for (const row of rows) {
    row.y = y;
    frame.heading(y + 5, isStory ? "broker" : row.broker);
    p.line(x.left - 6, y, width, y, { stroke: "line" });
    y += row.tall;
  }
  drawAxis(frame, y + 29);
  p.height = y + 51;

  const batches = boxes.filter(({ times }) => times[0] <= now).map(asNow);
  p.group(() => drawOutages(frame, broker => [rows.find(row => row.broker === broker).y - 9, 18]));
  p.group(() => scene.blocks.forEach(block => block.since <= now && drawBlock(frame, block)));
  p.group(() => holds.forEach(hold => hold.since <= now && drawHold(frame, hold, top - 8)));
  p.group(() => batches.forEach(batch => drawTries(frame, batch)));
  p.group(() => batches.forEach(batch => drawBatch({ ...frame, boxes }, batch)));
  p.group(() => batches.forEach(batch => drawOutcome(frame, batch)));
  p.group(() => drawReasons(frame, y - 11));
  labelSlowest(frame);
  drawDots(frame, state);
  if (isStory) drawTimer(frame, top + 60);
  frame.finish();
  return p;
}

const VIEW = { pictureOf, filmOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

// The kernel runs the producer again for each place of a dragged record, one place at a time. `wanted_ms` is where
// the reader has the record, and `sent_ms` the place for which the kernel has not answered yet.
class Batching extends TimedView {
  constructor(model, el) {
    super(model, el, VIEW);
    if (!this.isBuiltIn) return;
    this.svg.addEventListener("pointermove", event => {
      if (this.svg.hasPointerCapture(event.pointerId))
        this.place((this.pointOf(event)[0] - this.placeOf(0)) / (this.placeOf(1) - this.placeOf(0)));
    });
    this.svg.setAttribute("tabindex", "0");
    this.svg.addEventListener("keydown", event => {
      if (!hasModifier(event)) actOn(event, this.keys()[event.key]);
    });
  }

  get state() {
    return { ...super.state, selected: this.selected, dragged_ms: this.wanted_ms };
  }

  placeOf(ms) {
    const { scene } = this.state;
    return scaleFor(scene, this.width)(scene.origin + ms * 1e3);
  }

  get times() {
    return this.model.get("story").arrivals.map(us => us / 1000);
  }

  keys() {
    const count = this.times.length;
    const at = this.selected ?? 0;
    const select = by => () => this.select((this.selected === undefined ? 0 : at + by + count) % count);
    const move = by => () => {
      this.selected = at;
      this.place((this.wanted_ms ?? this.times[at]) + by);
    };
    return { ArrowDown: select(1), ArrowUp: select(-1), ArrowLeft: move(-1), ArrowRight: move(1) };
  }

  onPointer(x, y, event) {
    const distances = this.times.map(ms => Math.hypot(this.placeOf(ms) - x, DOTS_Y - y));
    const nearest = Math.min(...distances);
    if (nearest > 20) return;
    this.svg.setPointerCapture(event.pointerId);
    this.motion.stopAt(this.motion.end);
    this.select(distances.indexOf(nearest));
  }

  select(index) {
    this.selected = index;
    this.wanted_ms = this.sent_ms = undefined;
    this.paint();
  }

  // Move the selected record.
  place(ms) {
    if (!this.needKernel()) return;
    this.wanted_ms = Math.max(0, Math.min(LAST_MS, whole(ms)));
    this.paint();
  }

  paint() {
    if (!this.isBuiltIn) return super.paint();
    const { times } = this;
    if (this.sent_ms !== undefined && `${times}` === `${this.model.get("times_ms")}`) {
      this.selected = times.indexOf(this.sent_ms);
      this.sent_ms = undefined;
    }
    if (this.sent_ms === undefined && this.wanted_ms === times[this.selected]) this.wanted_ms = undefined;
    if (this.sent_ms === undefined && this.wanted_ms !== undefined) {
      this.sent_ms = this.wanted_ms;
      this.save({ times_ms: times.with(this.selected, this.sent_ms).sort((a, b) => a - b) });
    }
    super.paint();
  }

  buildControls() {
    return [
      this.sliderOf("linger_ms"),
      this.sliderOf("batch_size", bytes => `batch.size: ${recordsIn(bytes)} records (${bytes} B)`),
      element("small", {}, "Drag a record, or click it and use the arrow keys."),
    ];
  }
}

export default firstOrMore(Batching, INSTRUMENTS);
