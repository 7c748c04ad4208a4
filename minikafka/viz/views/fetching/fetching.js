// Each fetch waits at the broker, fills, and returns. Its records then wait for poll. In its film, the time passes.

import { Picture, thousands } from "../../widgets/drawing.js";
import { cross, DEAD, GROUNDS, timerRing } from "../../widgets/glyphs.js";
import { firstOrMore, lastSentence, stillOf } from "../view.js";
import { labelsOn } from "../view.labels.js";
import { between, clipped, partOf, READ, recordText, straightArrow, sum } from "../view.shapes.js";
import { counted, drawAxis, drawCaptions, drawOutages, drawStrip, filmFrom, INSTRUMENTS } from "../view.timing.js";
import { joined, leftOf, listed, outageText, scaleOf, STRIP_TALL } from "../view.timing.js";
import { bytesText, outagesIn, TimedView, waitText } from "../view.timing.js";

const EMPTY_TALL = 20;
const THIN = 8;
const BAR = 26;
const BATCH = { rx: 2, ...GROUNDS.landing, stroke_width: 1.3 };
const HELD_US = 1e3; // a shorter wait for poll is not drawn

// Why a fetch returns: its shortest label, its words in the summary, and the beginning of its step's sentence.
const REASONS = {
  bytes: ["enough bytes", "had enough bytes", "The fetch has enough bytes, and"],
  limit: ["byte limit", "reached the byte limit", "No more bytes fit, so the fetch"],
  time: ["time is over", "waited for fetch.max.wait.ms", "fetch.max.wait.ms is over, so the fetch"],
  early: ["early", "returned early, with too few bytes", "The fetch has too few bytes, but"],
  range: ["out of range", "asked for an offset out of range"],
  error: ["error", "got an error"],
  lost: ["no answer"],
  closed: ["consumer stops"],
  disconnected: ["disconnected"],
  unplugged: ["listener closed"],
};

const bytesIn = bars => sum(bars.map(({ size }) => size));
const enoughText = least => (least > 1 ? `enough: ${bytesText(least)}` : "");
const isEmpty = ({ bars, error, back }) => !bars.length && !error && back !== null;
const isHeld = ({ records, polls, back, done }) => records > 0 && polls !== null && done - back >= HELD_US;
const verbOf = ({ has_polls }) => (has_polls ? "got" : "fetched");
const killsIn = ({ kills, since, until }) => kills.filter(({ time }) => since <= time && time <= until);

// Each change of the broker, with the first fetch that goes to the new one.
const movesOf = ({ fetches }) =>
  fetches.slice(1).flatMap(({ broker: to, since: time }, i) => {
    const from = fetches[i].broker;
    return from === to ? [] : [{ from, to, time }];
  });

// When the consumer gives up on the broker of an outage.
const leavingOf = (scene, { since }) => movesOf(scene).find(({ time }) => time > since)?.time ?? scene.until;

function routeText([first, ...later]) {
  if (later.length > 2) return `It changed its broker ${later.length} times, and ended at ${later.at(-1)}.`;
  return later.length && `It fetched ${listed([`from ${first}`, ...later.map(name => `then from ${name}`)])}.`;
}

function summaryOf(scene) {
  const { total, fetches, start, brokers, has_other_brokers, has_polls, least, newest: last } = scene;
  const { records, reasons, empty, lost, longest, held, unpolled } = total;
  const who = count => (total.fetches === 1 ? "it" : thousands(count));
  const deeds = Object.keys(REASONS).flatMap(key => (reasons[key] ? [`${who(reasons[key])} ${REASONS[key][1]}`] : []));
  const reset = fetches.find(({ jump, reason }) => jump && reason === "range")?.jump;
  const jump = !reset && fetches.find(({ jump }) => jump)?.jump;
  const news = [
    start && `${has_polls ? "Reading" : "Fetching"} began at offset ${start}.`,
    routeText(brokers),
    reset && `Offset ${reset.from} was out of range, so it moved to ${reset.to}.`,
    jump && `The fetches jumped from offset ${jump.from} to ${jump.to}.`,
    outageText(scene),
    scene.killed,
    lost && `${counted(lost, "fetch")} got no answer.`,
    last.until === null && `A fetch still waits, with ${thousands(bytesIn(last.bars))} of ${counted(least, "byte")}.`,
    last.reason === "waiting" && last.until !== null && "An answer is on its way.",
    unpolled
      ? `poll() ${total.are_refetched ? "had" : "has"} not returned ${counted(unpolled, "record")}${total.are_refetched ? " until a later fetch" : ""}.`
      : held >= HELD_US && `Records waited up to ${waitText(held)} for poll().`,
  ].filter(Boolean);
  const from = has_other_brokers && brokers.length === 1 ? ` from ${brokers[0]}` : "";
  if (!total.fetches) return [`No fetch has come back${from} in this time.`, ...news].join(" ");
  const usual = [
    empty && `${thousands(empty)} came back empty.`,
    longest !== null && `The longest wait of a record was ${longest < 500 ? "under 1 ms" : waitText(longest)}.`,
  ].filter(Boolean);
  const why = reset || deeds.length + 2 * news.length > 5 ? "" : `: ${listed(deeds)}`;
  const some =
    has_other_brokers && !from ? `${thousands(total.fetches)} of its fetches` : counted(total.fetches, "fetch");
  const got = `The consumer ${verbOf(scene)} ${counted(records, "record")}${from} with ${some}${why}.`;
  const all = scene.overall > records ? [`From all brokers, it ${verbOf(scene)} ${thousands(scene.overall)}.`] : [];
  return [got, ...(news.length ? news : usual), ...all].join(" ");
}

function* eventsOf(scene) {
  const { fetches, least } = scene;
  for (const { to, time } of movesOf(scene)) yield [time, `move ${to}`, `The consumer now fetches from ${to}.`];
  for (const { time, how, restart } of killsIn(scene)) {
    yield [time, how, `${scene.client} ${how}.`];
    if (restart) yield [restart, "restart", `${scene.client} restarts.`];
  }
  for (const fetch of fetches) {
    const { since, until, back, reason, error, refused, jump, records, bars, polls, offset } = fetch;
    const some = counted(records, "record");
    if (fetch === fetches[0])
      yield [since, "ask", `A fetch asks the broker for records${offset === null ? "" : ` from offset ${offset}`}.`];
    const first = Math.max(since, bars[0]?.time);
    const has = bytesIn(bars.filter(({ time }) => time <= first));
    if (has < least && first < (until ?? Infinity))
      yield [first, "few", `The fetch has only ${thousands(has)} of ${thousands(least)} bytes, so it waits.`];
    const because = REASONS[reason]?.[2];
    if (because) yield [until, `${reason} ${!records}`, `${because} returns ${bars.length ? some : "empty"}.`];
    if (reason === "range") yield [until, reason, `The log has no offset ${refused}, so the fetch fails.`];
    if (reason === "error") yield [until, reason, `The fetch gets the error ${error}.`];
    if (["lost", "closed", "disconnected", "unplugged"].includes(reason))
      yield [until, reason, "No answer to this fetch reaches the consumer."];
    if (jump) yield [jump.time, "jump", `The next fetch asks for offset ${jump.to} instead of ${jump.from}.`];
    if (!isHeld(fetch)) continue;
    if (polls[0]?.time !== back) yield [back, "held", `The consumer keeps ${some} until the program calls poll().`];
    for (const { time, count, left } of polls) {
      const taken = counted(count, "record");
      yield [time, `poll ${!left}`, `The program takes ${taken}, and leaves ${left || "none"} of this fetch.`];
    }
  }
}

export const filmOf = ({ scene }) =>
  filmFrom(scene, [...eventsOf(scene)], [summaryOf(scene), scene.waits].join(" ").trim());

// Fetches with records need room between them. A series of empty ones counts as one pause.
function scaleFor(scene, width) {
  const busy = scene.fetches.filter(fetch => !isEmpty(fetch));
  const timesOf = ({ until, bars, polls }) => [until, ...[...bars, ...(polls ?? [])].map(({ time }) => time)];
  const spans = busy.map((fetch, i) => [
    fetch.until ?? fetch.done,
    busy[i + 1]?.until ?? (isHeld(fetch) && fetch.done),
  ]);
  const [wait] = outagesIn(scene).map(it => [it.since, Math.min(it.until ?? Infinity, leavingOf(scene, it))]);
  const times = busy.flatMap(timesOf).concat(
    wait ?? [],
    killsIn(scene).map(({ time }) => time),
  );
  const left = leftOf(width, [scene.client, enoughText(scene.least)]);
  return scaleOf(scene, [left, width - 14], { times, spans, keptUs: 1e3, wait });
}

// A fetch at the broker is low while it is empty. Its batches pile up from the floor, each as high as its bytes.
// A label that is the same as the `last` one is not written again.
function drawFetch({ p, x, put, now, top, floor, perByte, scene, last }, fetch, i) {
  const until = Math.min(now, fetch.until ?? now);
  const right = x(until);
  const before = scene.fetches[i - 1];
  const bars = fetch.bars.filter(({ time }) => time <= now);
  if (!bars.length) {
    const wide = Math.max(1, right - x(fetch.since) - 2);
    return p.rect(right - wide, floor - EMPTY_TALL, wide, EMPTY_TALL, { rx: 3, fill: "surface", stroke: "read" });
  }
  const free = before ? right - x(before.until ?? before.since) - 2 : THIN;
  const left = Math.min(x(fetch.since) + 2, right - Math.max(3, Math.min(THIN, free)));
  // A fetch that does not wait is thin, so its labels stand on its right.
  const isThin = right - left <= THIN + 0.5;
  function beside(y, wordings) {
    const next = scene.fetches.slice(i + 1).find(it => it.bars.length || y > floor - EMPTY_TALL - 2);
    return put(right + 5, y, wordings, "ink", { room: (next ? x(next.since) - THIN : p.width) - right - 6 });
  }
  const within = (from, to, y, wordings) => put(to - 5, y, wordings, "ink", { align: 1, room: to - from - 9 });
  p.rect(left, top, right - left, floor - top, { rx: 2, fill: "read-soft", stroke: "read" });
  let y = floor;
  for (const { time, size, count, label, records } of bars) {
    const tall = size * perByte;
    const from = Math.max(left, Math.min(x(time), right - THIN));
    y -= tall;
    p.rect(from, y, right - from, tall, tall < 12 ? { fill: "write", opacity: 0.7 } : BATCH);
    const isOnLine = scene.least > 1 && Math.abs(floor - scene.least * perByte - y - tall / 2) < 8;
    if (tall < 12 || isOnLine) continue;
    const amount = count === 1 ? "" : count ? counted(count, "record") : label;
    const text = records?.map(recordText).join(", ");
    const name = text && text !== last.text ? text : amount;
    const wait = waitText(until - time);
    const middle = y + tall / 2 + 4;
    last.text = text;
    if (isThin) beside(middle, [name, amount]);
    else if (
      !within(from, right, middle, [bars[0].time === time && joined(name, `waits ${wait}`), joined(name, wait)])
    ) {
      within(left, from, middle, [name, amount]);
      within(from, right, middle, [wait]);
    }
  }
  const bytes = bytesText(bytesIn(bars));
  if (bytes === last.bytes || (scene.least <= 1 && fetch.reason !== "limit")) return;
  const place = y - top > 24 && right - left > 60 ? [right - 5, y - 5] : [right, top - 5];
  if (put(...place, [bytes], "write-text", { bold: 1, align: isThin ? 0.5 : 1 })) last.bytes = bytes;
}

// The arrow with which a fetch returns. An empty one has only a short line.
function drawReturn({ p, x, put, now, floor }, fetch) {
  const { until, reason, error, back, jump } = fetch;
  const at = x(until);
  if (back === null) cross(p, at, floor + 12, 4);
  else if (isEmpty(fetch)) p.line(at, floor, at, floor + 20, { stroke: "read", stroke_dasharray: "2 2" });
  else straightArrow(p, at, floor, at, floor + 22, error ? "lost" : reason === "time" ? "read" : "ink");
  if (jump?.time <= now)
    put(at - 6, floor + 58, [`moves from offset ${jump.from} to ${jump.to}`], "read-text", { size: 12, bold: 1 });
}

// Why a fetch has returned, from the longest wording to the shortest. A paused broker answers later than it should.
function whyOf({ wait }, { reason, error, limit, since, until }) {
  const after = `after ${waitText(until - since)}`;
  if (reason === "time") return until - since < wait + 1e3 ? [`${after} (fetch.max.wait.ms)`, after] : [after];
  return [{ bytes: "with enough bytes", limit: `full (${limit})`, error }[reason] ?? REASONS[reason][0]];
}

// The caption for some fetches in a row that have returned for the same reason.
function captionOf([{ why, reason, error, back, bars }, ...others]) {
  const brief = [reason !== "bytes" && why.at(-1), REASONS[reason][0]];
  if (error || back === null) return [brief, "lost-text"];
  const who = others.length ? `${others.length + 1} fetches return` : "returns";
  const full = why.map(words => `${who} ${bars.length ? "" : "empty "}${words}`);
  return [[...full, !bars.length && `empty ${why.at(-1)}`, ...brief], reason === "time" ? "read-text" : "ink"];
}

// A response's records in the consumer: a pile that each poll makes lower.
function drawHeld({ p, x, put, now, scene, last }, { back, done, records, polls }, base) {
  const most = Math.max(...scene.fetches.map(({ records }) => records));
  const stages = [{ time: back, left: records }, ...polls].filter(({ time }) => time <= now);
  stages.forEach(({ time, left, count }, i) => {
    const wide = x(stages[i + 1]?.time ?? Math.min(now, done)) - x(time);
    const tall = 16 + (22 * left) / most;
    const waits = `${left} ${left === 1 ? "waits" : "wait"}`;
    if (left > 0 && done - back >= HELD_US) {
      p.rect(x(time), base - tall, Math.max(2, wide), tall, { ...READ, stroke_width: 1 });
      put(x(time) + 4, base - 4, [`${waits} for poll()`, waits, `${left}`], "ink", { room: wide - 6 });
    }
    if (!count) return;
    straightArrow(p, x(time), base, x(time), base + 15, "read");
    if (count !== last.count && put(x(time), base + 27, [`takes ${count}`], "read-text", { align: 0.5 }))
      last.count = count;
  });
}

// A dot for each batch that reaches the broker.
function drawArrivals({ p, x, put, now, scene }, y) {
  const times = scene.dots.filter(time => time >= scene.since);
  const room = Math.min(p.width, ...times.map(x)) - x.left - 10;
  const start = scene.start && `${scene.has_polls ? "reading" : "fetching"} begins at offset ${scene.start}`;
  const older =
    times.length < scene.dots.length ? [joined("already in the log", start), "already in the log", "older"] : [start];
  put(x.left, y + 4, older, "write-text", { size: 12, bold: Boolean(start), room });
  const radius = times.length > p.width / 32 ? 3 : 7;
  for (const time of times) if (time <= now) p.circle(x(time), y, radius, { fill: "write", stroke: "surface" });
}

// A post where the consumer turns to another broker.
function drawMove({ p, x, put, top, floor }, { from, to, time }) {
  p.line(x(time), top - 20, x(time), floor, { stroke: "rule", stroke_width: 1.5, stroke_dasharray: "5 3" });
  put(x(time), top - 24, [`${from} → ${to}`, `→ ${to}`], "rule-text", { size: 12, bold: 1, align: 0.5, from: x.left });
}

// A post where the consumer was killed. The strip of a large run has a cross for each kill.
function drawKills({ p, x, put, now, scene, top, floor }) {
  for (const { time, how } of killsIn(scene).filter(it => it.time <= now)) {
    p.line(x(time), top - 20, x(time), floor + 12, DEAD);
    cross(p, x(time), floor + 12, 4);
    put(x(time), top - 24, [`${scene.client} ${how}`, how], "lost-text", {
      size: 12,
      bold: 1,
      align: 0.5,
      from: x.left,
    });
  }
  const { since, until } = scene.strip ?? {};
  for (const { time } of scene.strip ? scene.kills : [])
    cross(p, between(x.left, x.right, partOf(time, since, until + 1)), STRIP_TALL - 22, 4);
}

function pictureOf({ scene }, width, { time: now, step, part }) {
  const p = new Picture(width);
  const { fetches, least, strip, total } = scene;
  const bars = fetches.flatMap(({ bars }) => bars);
  const x = scaleFor(scene, width);
  const { put, heading, finish } = labelsOn(p, x.left);
  const isStory = "origin" in scene;
  const hasPile = !isStory && fetches.some(isHeld);
  const most = Math.max(1, least, ...fetches.map(({ bars }) => bytesIn(bars)));
  const perByte = Math.min(
    (hasPile && scene.strip ? 60 : 110) / most,
    BAR / Math.min(most, ...bars.map(({ size }) => size)),
  );
  const dotsY = scene.strip ? STRIP_TALL + 14 : 12;
  const moves = movesOf(scene);
  const top = dotsY + (moves.length || killsIn(scene).length ? 47 : 27);
  const floor = top + (isStory ? 116 : Math.max(least > 1 ? 64 : 44, most * perByte + 6));
  const axisY = floor + (hasPile ? 138 : 66);
  const frame = { p, x, put, heading, now, scene, top, floor, perByte, last: {} };
  const begun = fetches.filter(({ since }) => since <= now);
  // A fetch may return in the µs in which it arrives, but that is the next step.
  const ended = step.kind === "ask" && !part ? [] : begun.filter(it => it.reason !== "waiting" && it.until <= now);

  const name = (y, words) => put(0, y, [clipped(words, x.left - 10, 12)], "ink-2", { size: 12 });
  const all = joined(counted(total.fetches, "fetch"), total.empty && `${thousands(total.empty)} empty`);
  if (strip) drawStrip(frame, [`${counted(total.records, "record")} in ${all}`, all], "read");
  heading(dotsY + 5, "records");
  heading(floor - 18, !strip && counted(begun.length, "fetch"), "fetches");
  name(floor - 3, isStory ? "broker" : moves.length ? "brokers" : fetches[0].broker);
  name(floor + 22, isStory ? "consumer" : scene.client);
  if (hasPile) {
    name(floor + 97, "its memory");
    name(floor + 120, "program");
  }
  drawAxis(frame, axisY);
  p.group(() => {
    for (const outage of scene.outages) {
      const part = { now: Math.min(now, leavingOf(scene, outage)), scene: { ...scene, outages: [outage] } };
      drawOutages({ ...frame, ...part }, () => [top - 17, floor - top + 17]);
    }
    for (const move of moves) if (move.time <= now) drawMove(frame, move);
  });
  p.group(() => begun.forEach((fetch, i) => drawFetch(frame, fetch, i)));
  if (least > 1) {
    const y = floor - least * perByte;
    p.line(x.left - 8, y, width, y, { stroke: "ink", stroke_width: 1.3, stroke_dasharray: "6 4" });
    if (!put(0, y + 4, [enoughText(least), "enough"], "ink", { bold: 1, ground: "surface", room: x.left + 2 }))
      put(width, y - 5, [enoughText(least)], "ink", { bold: 1, ground: "surface" });
  }
  p.group(() => ended.forEach(fetch => drawReturn(frame, fetch)));
  p.group(() => drawKills(frame));
  const returns = ended.map(fetch => {
    const why = whyOf(scene, fetch);
    return { ...fetch, why, time: fetch.until, kind: `${why} ${isEmpty(fetch)}` };
  });
  p.group(() => drawCaptions(frame, returns, floor + 27, captionOf));
  const isWhole = !strip && !scene.has_other_brokers && now >= scene.until;
  if (isWhole && !isStory) name(floor + 37, `${verbOf(scene)} ${thousands(total.records)}`);
  if (hasPile) p.group(() => ended.forEach(fetch => fetch.polls && drawHeld(frame, fetch, floor + 102)));
  drawArrivals(frame, dotsY);
  const waiting = begun.find(({ since, until }) => now < Math.min(until ?? Infinity, since + scene.wait));
  if (waiting) timerRing(p, x(now), floor + 13, 8, Math.min(0.995, (now - waiting.since) / scene.wait), "");
  finish();
  p.height = axisY + 22;
  return p;
}

const VIEW = { pictureOf, filmOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Fetching extends TimedView {
  constructor(model, el) {
    super(model, el, VIEW);
  }

  buildControls() {
    return Object.keys(this.model.get("stops")).map(name => this.sliderOf(name));
  }
}

export default firstOrMore(Fetching, INSTRUMENTS);
