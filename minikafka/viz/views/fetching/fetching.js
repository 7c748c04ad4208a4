// Each fetch waits at the broker, fills, and returns. Its records then wait for poll. In its film, the time passes.

import { Picture, thousands } from "../../widgets/drawing.js";
import { cross, GROUNDS, timerRing } from "../../widgets/glyphs.js";
import { firstOrMore, lastSentence, stillOf } from "../view.js";
import { clipped, READ, recordText, straightArrow } from "../view.shapes.js";
import { counted, drawAxis, drawOutages, filmFrom, INSTRUMENTS, labelsOn, LEFT, listed } from "../view.timing.js";
import { joined, outageText, scaleOf, sum, TimedView, waitText } from "../view.timing.js";

const DOTS_Y = 32;
const TOP = 62;
const BAR = 22;
const HELD_US = 1e3; // a shorter wait for poll is not drawn

// Why a fetch returns: its label, its words in the summary, and the beginning of its step's sentence.
const REASONS = {
  bytes: [["enough bytes", "enough"], "had enough bytes", "The fetch has enough bytes, and"],
  limit: [["byte limit", "limit"], "reached the byte limit", "No more bytes fit, so the fetch"],
  time: [["time is over", "time"], "waited for fetch.max.wait.ms", "fetch.max.wait.ms is over, so the fetch"],
  early: [["early"], "returned early, with too few bytes", "The fetch has too few bytes, but"],
  range: [["out of range"], "asked for an offset out of range"],
  error: [["error"], "got an error"],
  lost: [["no answer"]],
  closed: [["consumer stops"]],
};

const bytesIn = bars => sum(bars.map(({ size }) => size));
const isHeld = ({ records, polls, back, done }) => records > 0 && polls !== null && done - back >= HELD_US;

function summaryOf(scene) {
  const { total, fetches, start, broker, has_other_brokers, least } = scene;
  const { records, reasons, empty, lost, longest, held, unpolled } = total;
  const who = count => (total.fetches === 1 ? "it" : thousands(count));
  const deeds = Object.keys(REASONS).flatMap(key => (reasons[key] ? [`${who(reasons[key])} ${REASONS[key][1]}`] : []));
  const reset = fetches.find(({ jump, reason }) => jump && reason === "range")?.jump;
  const jump = !reset && fetches.find(({ jump }) => jump)?.jump;
  const last = fetches.at(-1);
  const news = [
    start && `Reading began at offset ${start}.`,
    reset && `Offset ${reset.from} was out of range, so it moved to ${reset.to}.`,
    jump && `The fetches jumped from offset ${jump.from} to ${jump.to}.`,
    outageText(scene),
    lost && `${counted(lost, "fetch")} got no answer.`,
    last.until === null && `A fetch still waits, with ${thousands(bytesIn(last.bars))} of ${counted(least, "byte")}.`,
    last.reason === "waiting" && last.until !== null && "An answer is on its way.",
    unpolled
      ? `poll() has not returned ${counted(unpolled, "record")}.`
      : held >= HELD_US && `Records waited up to ${waitText(held)} for poll().`,
  ].filter(Boolean);
  const from = has_other_brokers ? ` from ${broker}` : "";
  if (!total.fetches) return [`No fetch has come back${from} in this time.`, ...news].join(" ");
  const usual = [
    empty && `${thousands(empty)} came back empty.`,
    longest !== null && `The longest wait of a record was ${longest < 500 ? "under 1 ms" : waitText(longest)}.`,
  ].filter(Boolean);
  const why = reset || deeds.length + 2 * news.length > 5 ? "" : `: ${listed(deeds)}`;
  const got = `The consumer got ${counted(records, "record")}${from} with ${counted(total.fetches, "fetch")}${why}.`;
  return [got, ...(news.length ? news : usual)].join(" ");
}

function* eventsOf({ fetches, least }) {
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
    if (reason === "lost" || reason === "closed")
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

export function filmOf({ scene, is_built_in }) {
  const film = filmFrom(scene, [...eventsOf(scene)], [summaryOf(scene), scene.waits].join(" ").trim());
  if (!is_built_in) return film;
  film.steps[0].sentence = "A fetch waits at the broker. Press play to send records.";
  return { ...film, opensAt: 0 };
}

// A fetch at the broker. Its batches pile up from the floor, each as high as its bytes.
function drawFetch({ p, x, put, now, floor, perByte, scene }, fetch, i) {
  const until = Math.min(now, fetch.until ?? now);
  const right = x(until);
  const [before, next] = [scene.fetches[i - 1], scene.fetches[i + 1]];
  const free = before ? right - x(before.until ?? before.since) - 4 : 8;
  const left = Math.min(x(fetch.since), right - Math.max(3, Math.min(8, free)));
  // A fetch that does not wait is thin, so its labels stand on its right.
  const isThin = right - left <= 8;
  const beside = { room: (next ? x(next.since) - 8 : p.width) - right - 5, halo: "surface" };
  const label = (y, wordings, colour, from, more) =>
    isThin
      ? put(right + 4, y, wordings, colour, { ...beside, ...more })
      : put(right - 4, y, wordings, colour, { align: 1, room: right - from - 6, ...more });
  p.rect(left, TOP, right - left, floor - TOP, { rx: 4, fill: "read-soft", stroke: "read" });
  const bars = fetch.bars.filter(({ time }) => time <= now);
  let y = floor;
  for (const { time, size, count, records } of bars) {
    const tall = size * perByte;
    const from = Math.max(left, Math.min(x(time), right - (isThin ? 8 : 5)));
    y -= tall;
    if (time >= fetch.since) p.line(x(time), DOTS_Y, x(time), y, { stroke: "edge", stroke_width: 0.6 });
    p.rect(from, y, right - from, tall, { rx: 3, ...GROUNDS.landing, stroke_width: 1.3 });
    const wait = waitText(until - time);
    const amount = count === 1 ? "" : count ? counted(count, "record") : "a marker, or aborted";
    const name = records?.map(recordText).join(", ") || amount;
    const timed = name ? [joined(name, wait)] : [`waits ${wait}`, wait];
    const middle = y + tall / 2 + 4;
    if (tall < 12 || label(middle, isThin ? [name, amount] : timed, "ink", from) || isThin) continue;
    const isNamed = put(from - 4, middle, [name], "ink", { align: 1, room: from - left - 6, ground: "read-soft" });
    label(middle, isNamed ? [wait] : [name, amount, wait], "ink", from);
  }
  const halo = isThin ? "surface" : "read-soft";
  if (bars.length) label(y - 5, [`${thousands(bytesIn(bars))} B`], "write-text", left, { bold: 1, halo });
  const names =
    fetch.offset === null
      ? [!isThin && "a fetch waits", "fetch"]
      : [`fetch from offset ${fetch.offset}`, `from ${fetch.offset}`];
  put(left, TOP - 6, names, "read-text", { size: 12, room: right - left + beside.room + 8, halo: "surface" });
}

// The arrow with which a fetch returns, and the reason beside it.
function drawReturn({ p, x, put, now, floor, scene }, fetch, i) {
  const { since, until, reason, error, records, bars, back, jump } = fetch;
  const isOnRight = x(until) - x(since) <= 8 && !("origin" in scene);
  const at = x(until);
  const hasFailed = error || back === null;
  const colour = hasFailed ? "lost" : reason === "time" ? "read" : "ink";
  if (back === null) cross(p, at, floor + 12, 4);
  else straightArrow(p, at, floor, at, floor + 38, colour, reason === "time" ? { stroke_dasharray: "3 2" } : {});
  const [before, after] = [scene.fetches[i - 1], scene.fetches[i + 1]];
  const room = isOnRight ? (after ? x(after.since) : p.width) - at : at - (before ? x(before.until ?? until) : 0);
  const look = { bold: 1, align: isOnRight ? 0 : 1, room: hasFailed ? p.width : room - 9, halo: "surface" };
  const side = at + (isOnRight ? 6 : -6);
  const wordings = [
    reason === "time" && scene.wait > 1e3 && scene.wait !== 1e6 && `${waitText(scene.wait)} are over`,
    ...REASONS[reason][0],
  ];
  put(side, floor + 15, wordings, colour === "ink" ? colour : `${colour}-text`, look);
  if (!hasFailed)
    put(side, floor + 28, [bars.length ? counted(records, "record") : "empty"], "ink-2", { ...look, bold: 0 });
  if (jump?.time <= now)
    put(Math.max(LEFT, at - 6), floor + 52, [`moves from offset ${jump.from} to ${jump.to}`], "read-text", { bold: 1 });
}

// Several empty fetches in a row are too narrow for their own labels, so they share one.
function drawIdle({ x, put, now, floor, scene }) {
  const runs = [[]];
  for (const fetch of scene.fetches.filter(({ until }) => until !== null && until <= now))
    if (fetch.reason === "time" && !fetch.bars.length && x(fetch.until) - x(fetch.since) < 44) runs.at(-1).push(fetch);
    else runs.push([]);
  for (const run of runs.filter(each => each.length > 1)) {
    const [left, right] = [x(run[0].since), x(run.at(-1).until)];
    const wordings = [`each waits ${waitText(scene.wait)}, and returns empty`, "each returns empty", "empty"];
    put((left + right) / 2, floor - 12, wordings, "read-text", { align: 0.5, room: right - left, ground: "read-soft" });
  }
}

// A response's records in the consumer: a pile that each poll makes lower.
function drawHeld({ p, x, put, now, scene }, { back, done, records, polls }, base) {
  const most = Math.max(...scene.fetches.map(({ records }) => records));
  const stages = [{ time: back, left: records }, ...polls].filter(({ time }) => time <= now);
  stages.forEach(({ time, left, count }, i) => {
    const wide = x(stages[i + 1]?.time ?? Math.min(now, done)) - x(time);
    const tall = 14 + (22 * left) / most;
    const waits = `${left} ${left === 1 ? "waits" : "wait"}`;
    if (left > 0 && done - back >= HELD_US) {
      p.rect(x(time), base - tall, Math.max(2, wide), tall, { ...READ, stroke_width: 1 });
      put(x(time) + 4, base - 4, [`${waits} for poll()`, waits, `${left}`], "ink", { room: wide - 6 });
    }
    if (!count) return;
    straightArrow(p, x(time), base, x(time), base + 15, "read");
    put(Math.max(LEFT + 14, x(time)), base + 27, [`takes ${count}`, `${count}`], "read-text", { align: 0.5 });
  });
}

function pictureOf({ scene }, width, { time: now, step, part }) {
  const p = new Picture(width);
  const { fetches, least } = scene;
  const bars = fetches.flatMap(({ bars }) => bars);
  const times = [
    ...bars.map(({ time }) => time),
    ...fetches.flatMap(({ since, until, polls }) => [since, until, ...(polls ?? []).map(({ time }) => time)]),
  ];
  const spans = fetches.map(({ since }, i) => [since, fetches[i + 1]?.since ?? scene.until]);
  const x = scaleOf(scene, width, times, spans, 1e3);
  const { put, heading, finish } = labelsOn(p);
  const isStory = "origin" in scene;
  const hasPile = !isStory && fetches.some(isHeld);
  const axisY = isStory ? 240 : 300;
  const floor = axisY - (hasPile ? 116 : isStory ? 50 : 64);
  const most = Math.max(1, least, ...fetches.map(({ bars }) => bytesIn(bars)));
  const perByte = Math.min(
    (floor - TOP - 20) / most,
    bars.length ? BAR / Math.min(...bars.map(({ size }) => size)) : 0.1,
  );
  const frame = { p, x, put, now, scene, floor, perByte };
  const dot = bars.every(({ count }) => count === 1) ? "a record" : "a batch";
  const hints = [
    `A dot is ${dot} that reaches the broker. Records pile up until the consumer’s fetch returns.`,
    `A dot is ${dot} that reaches the broker.`,
    `A dot is ${dot}.`,
  ];
  if (bars.some(({ time }) => time >= scene.since)) put(LEFT, 12, hints, "ink-2", { size: 13, room: width - LEFT });
  heading(DOTS_Y + 5, "records");
  heading(TOP + 14, isStory ? "broker" : scene.broker);
  heading(floor + (hasPile ? 66 : 44), "consumer");
  if (!isStory) put(0, floor + (hasPile ? 80 : 58), [clipped(scene.client, LEFT - 9, 12)], "ink-2", { size: 12 });
  if (hasPile) heading(floor + 103, "program");
  drawAxis(frame, axisY);
  p.group(() => drawOutages(frame, () => TOP, floor - TOP));

  const enough = floor - least * perByte;
  const firstDot = Math.min(width, ...bars.filter(({ time }) => time >= scene.since).map(({ time }) => x(time)));
  if (bars.some(({ time }) => time < scene.since))
    put(LEFT - 8, DOTS_Y + 4, ["already in the log", "older"], "write-text", { size: 12, room: firstDot - LEFT });
  const begun = fetches.filter(({ since }) => since <= now);
  p.group(() => begun.forEach((fetch, i) => drawFetch(frame, fetch, i)));
  drawIdle(frame);
  if (least > 1) {
    p.line(LEFT - 8, enough, width, enough, { stroke: "ink", stroke_width: 1.3, stroke_dasharray: "6 4" });
    const look = { size: 12, bold: 1, halo: "surface" };
    const words = [`enough: ${thousands(least)} B`];
    if (!put(width, enough - 6, words, "ink", { align: 1, ...look }) && !put(LEFT + 4, enough - 6, words, "ink", look))
      put(0, Math.max(enough + 4, TOP + 30), ["enough"], "ink", look);
  }
  begun.forEach((fetch, i) => {
    if (step.kind === "ask" && !part) return; // it may return in the same µs, but that is the next step
    if (fetch.reason !== "waiting" && fetch.until <= now) drawReturn(frame, fetch, i);
    if (hasPile && fetch.polls) drawHeld(frame, fetch, floor + 76);
  });
  for (const { time } of bars.filter(({ time }) => scene.since <= time && time <= now))
    p.circle(x(time), DOTS_Y, bars.length > 24 ? 4 : 7, { fill: "write" });
  const waiting = begun.find(({ since, until }) => now < Math.min(until ?? Infinity, since + scene.wait));
  if (waiting) {
    timerRing(p, 24, floor - 42, 14, Math.min(0.995, (now - waiting.since) / scene.wait), "");
    heading(floor - 8, `${waitText(waiting.since + scene.wait - now)} left`, 12);
  }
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
