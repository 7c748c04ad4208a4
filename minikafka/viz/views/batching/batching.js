// Each record's wait, why each batch leaves, and the broker's answer. In its film, the time passes.

import { actOn, element, hasModifier, Picture, thousands, whole } from "../../widgets/drawing.js";
import { cross, DEAD, tick, timerRing } from "../../widgets/glyphs.js";
import { firstOrMore, lastSentence, NO_KERNEL, stillOf } from "../view.js";
import { clipped, duration, nameOf, recordText, straightArrow } from "../view.shapes.js";
import { counted, drawAxis, drawOutages, filmFrom, INSTRUMENTS, labelsOn, LEFT, listed } from "../view.timing.js";
import { joined, outageText, scaleOf, TimedView, waitText, were } from "../view.timing.js";

const LAST_MS = 59; // as in widget.py
const DOTS_Y = 34;
const ROW = 19;
const LABELLED_ROW = 12;
const LONG_US = 50e3;

// Why a batch leaves: its label, its words in the summary, and the end of its step's sentence.
const REASONS = {
  full: ["full", "became full", ". It is full"],
  linger: ["linger.ms", "waited for linger.ms", ", because linger.ms is over"],
  once: ["at once", "left at once", " at once"],
  flush: ["flush", "left on a flush", ", because the producer flushes"],
  close: ["close()", "left on close()", ", because the producer closes"],
  request: ["with another", "left with another batch", " in another batch’s request"],
  memory: ["no memory", "left to free memory", " to free memory"],
  split: ["too large", "came from a split batch", " as part of a larger one"],
  id: ["id received", "waited for a producer id", ", now that the producer has its id"],
  down: ["broker found", "waited for a broker", ", now that a broker can take it"],
  late: ["late", "waited longer than linger.ms", " later than linger.ms"],
  early: ["early", "left before linger.ms was over", " before linger.ms is over"],
};
const wordsFor = reason => REASONS[reason] ?? ["closed", "left for another reason", ""];
const BLOCKS = { memory: "buffer.memory is full", metadata: "it has not found the partition" };

const recordsIn = batchSize => (batchSize - 61) / 100;
const endOfWait = ({ tries, ended }) => tries[0]?.left ?? ended ?? Infinity;

function summaryOf(scene) {
  const { total, blocks } = scene;
  const { records, batches, requests, reasons, longest, retried, outcomes, unsent, errors, blocked, raised } = total;
  const { waiting, flying, failed, dropped, unconfirmed } = outcomes;
  const troubles = [
    outageText(scene),
    errors.length && `A batch got the error ${errors[0]}.`,
    retried && `${counted(retried, "batch")} ${were(retried)} sent again.`,
    failed && `The producer gave up on ${counted(failed, unsent === failed ? "unsent record" : "record")}.`,
    dropped && `The producer died with ${counted(dropped, "record")} not acknowledged.`,
    waiting && `${counted(waiting, "record")} still ${waiting === 1 ? "waits" : "wait"} in the producer.`,
    flying && `${counted(flying, "sent record")} ${flying === 1 ? "is" : "are"} not acknowledged yet.`,
    blocked && "send() blocked, because buffer.memory was full.",
    raised && `${counted(raised, "send")} raised an error.`,
    blocks.some(({ until, reason }) => until === null && reason !== "memory") &&
      `send() blocks, because ${BLOCKS.metadata}.`,
  ].filter(Boolean);
  if (!batches) return troubles.join(" ");

  const order = Object.keys({ ...REASONS, ...reasons }).filter(reason => reasons[reason]);
  const who = count => (count === batches ? (count > 1 ? "each" : "it") : counted(count, "batch"));
  const deeds = order.map(
    reason => `${order.length > 2 ? thousands(reasons[reason]) : who(reasons[reason])} ${wordsFor(reason)[1]}`,
  );
  const shared = requests < batches ? `, in ${counted(requests, "request")}` : "";
  const why = deeds.length + 2 * troubles.length > 5 ? "" : `: ${listed(deeds)}`;
  const wait = longest
    ? `The longest wait was ${longest < 1e3 ? "under 1 ms" : waitText(longest)}.`
    : "No record waited.";
  const ending = troubles.join(" ") || (unconfirmed ? "With acks = 0, the broker does not answer." : wait);
  return `${counted(records, "record")} ${were(records)} sent in ${counted(batches, "batch")}${shared}${why}. ${ending}`;
}

function* eventsOf({ batches, blocks }) {
  for (const batch of batches) {
    const { times, records, count, reason, closed, tries, outcome, ended } = batch;
    const some = counted(count, "record");
    yield [times[0], "open", `The producer puts ${records[0] ? nameOf(records[0]) : "a record"} into a new batch.`];
    const isHeld = reason === "full" && closed < endOfWait(batch);
    if (isHeld) yield [closed, "held", "A batch is full, but cannot leave yet."];
    for (const [i, { left, ended, error, broker }] of tries.entries()) {
      if (i) yield [left, "retry", `A batch of ${some} is sent again, to ${broker}.`];
      else yield [left, reason, `A batch of ${some} leaves${isHeld ? " now" : wordsFor(reason)[2]}.`];
      if (error) yield [ended, "error", `A batch gets ${error === "no answer" ? error : `the error ${error}`}.`];
    }
    const endings = {
      acknowledged: `The broker has acknowledged ${some}.`,
      failed: `The producer gives up on ${some}.`,
      dropped: "The producer dies, and its batches are gone.",
    };
    if (endings[outcome]) yield [ended, `${outcome} ${tries.length > 1}`, endings[outcome]];
  }
  for (const { since, until, reason, error } of blocks) {
    if (until !== since) yield [since, "block", `send() blocks, because ${BLOCKS[reason]}.`];
    if (error) yield [until, "raise", `send() raises ${error}.`];
  }
}

export const filmOf = ({ scene }) => filmFrom(scene, [...eventsOf(scene)], summaryOf(scene));

function scaleFor(scene, width) {
  const times = [...eventsOf(scene)].map(([time]) => time).concat(scene.batches.flatMap(({ times }) => times));
  const spans = scene.batches.map(({ times: [at], closed, tries }) => [at, closed > at ? closed : tries[0]?.ended]);
  return scaleOf(scene, width, times, spans, LONG_US);
}

// Boxes that are closer than `gap` go to different levels.
function levelsOf(boxes, gap) {
  const levels = [];
  for (const box of boxes) {
    const free = levels.find(level => level.at(-1).end + gap <= box.start && level.at(-1).start + 8 < box.start);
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
  const fits = gap => isCrowded && levelsOf(boxes, gap).length * (rows * LABELLED_ROW + 9) <= tall;
  const levels = levelsOf(boxes, [120, 60].find(fits) ?? 0);
  const pitch = Math.min(rows * ROW + 9, tall / levels.length);
  const margin = Math.min(3, pitch / 6);
  return levels.flatMap((level, depth) =>
    level.map((box, i) => ({
      ...box,
      margin,
      top: top + depth * pitch,
      row: Math.min(ROW, (pitch - 3 * margin) / box.times.length),
      from: i ? (level[i - 1].end + box.start) / 2 + 2 : 0,
      to: level[i + 1] ? (box.end + level[i + 1].start) / 2 - 2 : p.width,
      limit: level[i + 1] ? level[i + 1].start - 6 : p.width,
    })),
  );
}

// A batch with its records so far, and how long each has waited.
function drawBatch({ p, x, put, now, dotsY }, batch) {
  const { times, records, count, top, row, margin, from, to, limit, outcome, ended } = batch;
  const until = Math.min(now, endOfWait(batch));
  const arrived = times.filter(time => time <= now);
  const [left, right] = [Math.max(from, x(times[0]) - 6), Math.min(to, x(until) + 6)];
  const tall = arrived.length * row + 2 * margin;
  const isLost = ["failed", "dropped"].includes(outcome) && ended <= now;
  const within = (end, y, words, start = left) =>
    put(end - 3, y, [words], "ink", { align: 1, room: end - start - 5, ground: "write-soft" });
  const beside = (y, words) => put(right + 4, y, [words], "ink", { room: limit - right - 5, ground: "surface" });
  const look = { rx: 6, fill: "write-soft", stroke: "write", ...(isLost && DEAD) };
  p.rect(left, top, Math.max(1, right - left), tall, look);
  if (isLost && !batch.tries.length) cross(p, x(until), top + tall / 2, 4);
  const waitOf = time => until > times[0] && (until - times[0] < 1e3 ? duration : waitText)(until - time);
  arrived.forEach((time, i) => {
    const [at, y] = [Math.max(x(time), Math.min(left + 5, x(until))), top + margin + (i + 0.5) * row];
    p.line(at, y, Math.min(right, x(until)), y, { stroke: "write", stroke_width: Math.min(2.5, row / 3) });
    p.circle(at, y, Math.min(3.5, 1 + row / 3), { fill: "write" });
    if (row < LABELLED_ROW) return;
    const [name, wait] = [records[i] && recordText(records[i]), waitOf(time)];
    const inside = words => within(right - 5, y + 4, words, at + 3) || within(at - 4, y + 4, words);
    if (beside(y + 4, joined(name, wait)) || inside(joined(name, wait))) return;
    if (!inside(name)) put(at, dotsY - 12, [name], "ink-2", { align: 0.5 });
    if (!beside(y + 4, wait)) inside(wait);
  });
  if (row >= LABELLED_ROW || tall < LABELLED_ROW || arrived.length < times.length) return;
  const [some, y] = [counted(count, "record"), top + tall / 2 + 4];
  const longest = until > times[0] && `up to ${waitOf(times[0])}`;
  [joined(some, longest), some, `${count}×`].some(words => beside(y, words) || within(right, y, words));
}

// Each request of a batch is an arrow to the broker. Its answer is a tick or a cross.
function drawTries({ p, x, put, now, yOf, scene }, { tries, times, top, row, margin, size, reason, outcome, ended }) {
  const low = top + times.length * row + 2 * margin;
  const dashed = { stroke: "write", stroke_width: 1.3, stroke_dasharray: "3 3" };
  for (const [i, attempt] of tries.filter(({ left }) => left <= now).entries()) {
    const [from, to, y] = [x(attempt.left), x(Math.min(now, attempt.ended ?? ended ?? now)), yOf(attempt.broker)];
    if (i) p.line(x(tries[i - 1].left), low, from, low, dashed);
    straightArrow(p, from, low, from, y - 7, reason === "full" ? "ink" : "write", i ? dashed : { stroke_width: 1.3 });
    if (outcome !== "unconfirmed") p.line(from, y, to, y, { stroke: "edge", stroke_width: 2 });
    if (attempt.error && attempt.ended <= now) cross(p, to, y, 4);
    const isAlone = scene.batches.filter(it => Math.abs(x(it.tries[0]?.left) - from) < 36).length === 1;
    if (scene.has_sizes && !i && isAlone)
      put(from, yOf(scene.brokers[0]) - 21, [`${thousands(size)} B`], "ink-2", { align: 0.5, ground: "surface" });
  }
  if (!tries.length || ended > now) return;
  if (outcome === "acknowledged") tick(p, x(ended), yOf(tries.at(-1).broker));
  if (["failed", "dropped"].includes(outcome)) cross(p, x(ended), yOf(tries.at(-1).broker), 4);
}

// The words below the broker. Trouble comes first, because later labels give way.
function drawReasons({ x, put, now, brokerY, scene }) {
  const said = [];
  function below(time, wordings, colour) {
    if (time > now || said.some(([at, words]) => words === wordings[0] && Math.abs(at - x(time)) < 30)) return;
    said.push([x(time), wordings[0]]);
    wordings.some(words =>
      [21, 35].some(dy => put(x(time), brokerY + dy, [words], colour, { size: 12, bold: 1, align: 0.5 })),
    );
  }
  const sent = scene.batches.filter(({ tries }) => tries[0]?.left <= now);
  for (const { tries, outcome, ended } of scene.batches) {
    const failure = tries.find(({ error }) => error);
    if (failure) below(failure.ended, [failure.error], "lost-text");
    if (tries[1]) below(tries.at(-1).left, ["sent again"], "write-text");
    if (outcome === "failed") below(ended, ["given up"], "lost-text");
    if (outcome === "dropped") below(ended, ["the producer dies"], "lost-text");
  }
  if (!said.length && sent.length > 1 && sent.every(({ reason }) => reason === "once"))
    return put(LEFT, brokerY + 21, ["each batch leaves at once"], "write-text", { size: 12, bold: 1 });
  const isRoomy = (x(scene.until) - LEFT) / scene.batches.length > 100;
  for (const { reason, tries } of sent.filter(({ reason }) => reason !== "request")) {
    const [short] = wordsFor(reason);
    const long = reason === "linger" ? `${waitText(scene.linger)} ${scene.linger === 1e3 ? "is" : "are"} over` : short;
    below(tries[0].left, isRoomy ? [`leaves: ${long}`, short] : [short], reason === "full" ? "ink" : "write-text");
  }
}

function drawBlock({ p, x, put, now, dotsY }, { since, until, reason, error }) {
  const [left, right] = [x(since), x(Math.min(now, until ?? now))];
  const words = until === since ? [`send() raises ${error}`] : [`send() blocks: ${BLOCKS[reason]}`, "send() blocks"];
  p.rect(left - 7, dotsY - 7, right - left + 14, 14, { rx: 7, fill: "cell", stroke: "ink-2" });
  put((left + right) / 2, dotsY - 12, words, "ink", { bold: 1, align: 0.5 });
  if (error && until <= now) cross(p, right, dotsY, 4);
}

function drawLegend({ p, put, now, scene }) {
  const isWide = p.width > 600;
  const [dot, line, mark] = isWide ? [LEFT, LEFT + 224, LEFT + 372] : [6, 84, 180];
  p.circle(dot, 8, 5, { fill: "write" });
  put(dot + 10, 12, [isWide ? "a record that the program sends" : "a record"], "ink-2", { size: 12 });
  p.line(line, 8, line + 18, 8, { stroke: "write", stroke_width: 2.5 });
  put(line + 23, 12, [isWide ? "how long it waits" : "its wait"], "ink-2", { size: 12 });
  if (!scene.batches.some(({ outcome, ended }) => outcome === "acknowledged" && ended <= now)) return;
  tick(p, mark, 8);
  put(mark + 11, 12, ["acknowledged"], "ink-2", { size: 12 });
}

function pictureOf({ scene: all, selected, dragged_ms }, width, { time: now, step, part }) {
  const p = new Picture(width);
  const x = scaleFor(all, width);
  // A batch may open and leave in the same µs, but these are two steps.
  const isOpening = ({ times }) => step.kind === "open" && !part && times[0] === now;
  const scene = { ...all, batches: all.batches.map(batch => (isOpening(batch) ? { ...batch, tries: [] } : batch)) };
  const { put, heading, finish } = labelsOn(p);
  const isStory = "origin" in scene;
  const [dotsY, tall] = isStory ? [DOTS_Y, 120] : [DOTS_Y + 14, scene.brokers.length > 2 ? 140 : 180];
  const top = dotsY + 20;
  const yOf = broker => top + tall + (isStory ? 18 : 30) + 28 * scene.brokers.indexOf(broker);
  const brokerY = yOf(scene.brokers.at(-1));
  const frame = { p, x, put, now, scene, dotsY, brokerY, yOf };
  drawLegend(frame);
  heading(dotsY + 5, "records");
  heading(top + 16, "batches");
  for (const broker of scene.brokers) {
    heading(yOf(broker) + 5, isStory ? "broker" : broker);
    p.line(LEFT - 6, yOf(broker), width, yOf(broker), { stroke: "line" });
  }
  drawAxis(frame, brokerY + 47);
  p.group(() => drawOutages(frame, broker => yOf(broker) - 9, 18));

  const laneTall = tall / scene.lanes.length;
  const lanes = scene.lanes.map((name, i) => {
    const y = top + i * laneTall;
    if (i) p.line(0, y - 2, width, y - 2, { stroke: "line" });
    if (!isStory) put(0, y + (i ? 16 : 32), [clipped(name, LEFT - 9, 12)], "ink-2", { size: 12 });
    return piled(frame, i, y, laneTall - 3);
  });
  const batches = lanes.flat().filter(({ times }) => times[0] <= now);
  const dots = batches.flatMap(({ times, top }) => times.filter(time => time <= now).map(time => [time, top]));
  const areFew = scene.batches.flatMap(({ times }) => times).length <= 24;
  const drawGuide = ([time, y]) => p.line(x(time), dotsY, x(time), y, { stroke: "edge", stroke_width: 0.6 });
  if (areFew) p.group(() => dots.forEach(drawGuide));
  p.group(() => scene.blocks.forEach(block => block.since <= now && drawBlock(frame, block)));
  p.group(() => batches.forEach(batch => drawTries(frame, batch)));
  p.group(() => batches.forEach(batch => drawBatch(frame, batch)));
  drawReasons(frame);
  dots
    .sort(([a], [b]) => a - b)
    .forEach(([time], i) => {
      const at = i === selected && dragged_ms !== undefined ? scene.origin + dragged_ms * 1e3 : time;
      const ring = i === selected ? { stroke: "ink", stroke_width: 2.5 } : areFew && { stroke: "surface" };
      p.circle(x(at), dotsY, areFew ? 7 : 3, { fill: "write", ...ring });
    });
  const open = batches.find(
    ({ times, closed, ended }) => now < Math.min(closed ?? ended ?? Infinity, times[0] + scene.linger),
  );
  if (open && scene.lanes.length === 1) {
    timerRing(p, 24, top + 66, 14, Math.min(0.995, (now - open.times[0]) / scene.linger), "");
    heading(top + 100, `${waitText(open.times[0] + scene.linger - now)} left`, 12);
  }
  finish();
  p.height = brokerY + 69;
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
        this.place((this.pointOf(event)[0] - LEFT) / (this.placeOf(1) - LEFT));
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
    if (!this.isLive) return this.say(NO_KERNEL);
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
