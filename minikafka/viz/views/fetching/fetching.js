// A first view of the microscope: each fetch waits at the broker, fills, and returns. In its motion, the time passes.

import { fitting, Picture, plural, thousands, whole } from "../../widgets/drawing.js";
import { slider } from "../view.controls.js";
import { firstOrMore, FirstView, stillOf } from "../first.js";
import { between, CENTRED, partOf, straightArrow } from "../view.shapes.js";
import { GROUNDS, timerRing } from "../../widgets/glyphs.js";
import detailed from "../../instruments/microscope/microscope.js";
import { sidesOf } from "../../instruments/microscope/microscope.story.js";

const AXIS_MS = 90;
const DOTS_Y = 34;
const TOP = 76;
const FLOOR = 226;
const AXIS_Y = FLOOR + 62;
const PX_PER_BYTE = 0.11;
// A response's arrow grows for this long on the time axis.
const LEAVING_MS = 2;
const placeOf = (ms, width) => between(88, width - 16, ms / AXIS_MS);

// The fetches up to the one that returns the last record. Times are in ms, and are those of the broker.
function fetchesOf(story) {
  const [{ fetches, batches }] = sidesOf(story);
  return fetches.slice(0, fetches.findLastIndex(fetch => fetch.size) + 1).map(fetch => {
    const isEnough = fetch.size >= story.knobs.a.fetch_min_bytes;
    return {
      from: fetch.arrived / 1000,
      until: fetch.answered / 1000,
      reason: fetch.why === "timeout" ? "time" : isEnough ? "bytes" : "early",
      records: batches
        .filter(batch => batch.fetch === fetch)
        .map(batch => ({ ms: batch.appended / 1000, size: fetch.size / (fetch.end - fetch.first) })),
    };
  });
}

export function sentenceOf({ story }) {
  const fetches = fetchesOf(story);
  const deeds = {
    bytes: "had enough bytes",
    time: "waited for fetch.max.wait.ms",
    early: "returned early, with too few bytes",
  };
  const reasons = Object.entries(deeds).flatMap(([reason, deed]) => {
    const count = fetches.filter(fetch => fetch.reason === reason).length;
    return count ? [`${count} ${deed}`] : [];
  });
  const empty = fetches.filter(fetch => !fetch.records.length).length;
  const waits = fetches.flatMap(({ until, records }) => records.map(({ ms }) => until - ms));
  const longest = whole(Math.max(...waits));
  return (
    `The consumer got ${plural(waits.length, "record")} with ${fetches.length} fetches: ${reasons.join(", and ")}. ` +
    (empty ? `${empty} came back empty. ` : "") +
    `The longest wait of a record was ${longest || "under 1"} ms.`
  );
}

function motionOf({ story }) {
  const times = fetchesOf(story).flatMap(({ until }) => [until - 0.01, until + LEAVING_MS]);
  const steps = [0, ...times.map(ms => ms / AXIS_MS).filter(step => step < 1)].sort((a, b) => a - b);
  return { key: JSON.stringify(story.knobs.a), ms: 6000, steps };
}

// A fetch at the time `now`. Its records pile up from the floor, each as high as its bytes.
function drawFetch(p, { from, until, records }, now) {
  const x = ms => placeOf(ms, p.width);
  const right = x(Math.min(now, until));
  p.rect(x(from), TOP, right - x(from), FLOOR - TOP, { rx: 5, fill: "read-soft", stroke: "read" });
  let y = FLOOR;
  for (const { ms, size } of records.filter(record => record.ms <= now)) {
    const tall = size * PX_PER_BYTE;
    const left = Math.min(x(ms), right - 5);
    y -= tall;
    p.line(x(ms), DOTS_Y, x(ms), y, { stroke: "edge", stroke_width: 0.6 });
    p.rect(left, y, right - left, tall, { rx: 3, ...GROUNDS.landing, stroke_width: 1.3 });
    const wait = `${whole(Math.min(now, until) - ms)} ms`;
    p.text(right - 4, y + 15, fitting([`waits ${wait}`, wait], right - left - 6, 11), "ink", 11, {
      text_anchor: "end",
    });
  }
  const bytes = `${thousands(whole((FLOOR - y) / PX_PER_BYTE))} B`;
  if (y < FLOOR)
    p.text(right - 3, y - 5, fitting([bytes], right - x(from) - 4, 11, true), "write-text", 11, {
      bold: 1,
      text_anchor: "end",
    });
  p.text(x(from) + 5, TOP - 6, fitting(["a fetch waits", "fetch"], x(until) - x(from) - 8, 12), "read-text", 12, {
    halo: "surface",
  });
}

const arrowOf = (p, x, y0, y1, reason) =>
  straightArrow(
    p,
    x,
    y0,
    x,
    y1,
    reason === "bytes" ? "ink" : "read",
    reason === "bytes" ? {} : { stroke_dasharray: "3 2" },
  );

// This `part` of the arrow with which a fetch returns. The reason stands below the fetch, if it has room there.
function drawReturn(p, { from, until, reason, records }, part) {
  const x = placeOf(until, p.width);
  const waited = `${whole(until - from)} ms`;
  const lines = {
    bytes: [["returns: enough", "enough"], ["bytes"]],
    time: [[`returns: ${waited}`, waited], records.length ? ["are over"] : ["are over: empty", "empty"]],
    early: [["returns"], ["early"]],
  }[reason].map(wordings => fitting(wordings, x - placeOf(from, p.width) - 2, 11, true));
  const colour = reason === "bytes" ? "ink" : "read-text";
  arrowOf(p, x, FLOOR, between(FLOOR + 7, FLOOR + 44, part), reason);
  if (lines[0])
    lines.forEach((words, i) => p.text(x - 4, FLOOR + 16 + i * 14, words, colour, 11, { bold: 1, text_anchor: "end" }));
}

// The two things that end the wait of a fetch: its timer, and its bytes.
function drawWaiting(p, { from, records }, now, { fetch_min_bytes, fetch_max_wait_ms }) {
  const has = records.reduce((sum, { ms, size }) => sum + (ms <= now ? size : 0), 0);
  const x = Math.min(placeOf(now, p.width) + 26, p.width - 140);
  const y = FLOOR - 34;
  const waited = Math.min(fetch_max_wait_ms, now - from);
  const note = { bold: 1, halo: "surface" };
  timerRing(p, x, y, 14, Math.min(0.995, waited / fetch_max_wait_ms), "");
  p.text(x + 24, y - 3, `${whole(fetch_max_wait_ms - waited)} ms left`, "ink", 13, note);
  p.text(x + 24, y + 14, `${whole(has)} of ${fetch_min_bytes} B`, "ink", 13, note);
}

function pictureOf({ story }, width, progress = 1) {
  const p = new Picture(width);
  const x = ms => placeOf(ms, width);
  const now = progress < 1 ? progress * AXIS_MS : Infinity;
  const fetches = fetchesOf(story);
  const hints = [
    "A dot is a record that reaches the broker. Records pile up until the consumer’s fetch returns.",
    "A record waits until the fetch returns.",
  ];
  p.text(x(0), 12, fitting(hints, width - x(0), 13), "ink-2", 13);
  p.text(0, DOTS_Y + 5, "records", "ink", 14, { bold: 1 });
  p.text(0, TOP + 22, "broker", "ink", 14, { bold: 1 });
  p.text(0, FLOOR + 46, "consumer", "ink", 14, { bold: 1 });

  for (const fetch of fetches) {
    if (now >= fetch.from) drawFetch(p, fetch, now);
    if (now >= fetch.until) drawReturn(p, fetch, partOf(now, fetch.until, fetch.until + LEAVING_MS));
    for (const { ms } of fetch.records)
      p.circle(x(ms), DOTS_Y, 7, ms <= now ? { fill: "write" } : { fill: "surface", stroke: "write" });
  }
  Object.entries({ bytes: "enough bytes", time: "the time is over" }).forEach(([reason, words], i) => {
    arrowOf(p, x(0) + i * 130, AXIS_Y + 30, AXIS_Y + 48, reason);
    p.text(x(0) + i * 130 + 10, AXIS_Y + 43, words, "ink-2", 12);
  });
  const { fetch_min_bytes } = story.knobs.a;
  const enough = FLOOR - fetch_min_bytes * PX_PER_BYTE;
  p.line(x(-2), enough, width, enough, { stroke: "ink", stroke_width: 1.3, stroke_dasharray: "6 4" });
  p.text(width, enough - 6, `enough: ${thousands(fetch_min_bytes)} B`, "ink", 13, {
    bold: 1,
    halo: "surface",
    text_anchor: "end",
  });
  const waiting = fetches.find(({ from, until }) => from <= now && now < until);
  if (waiting) drawWaiting(p, waiting, now, story.knobs.a);

  p.line(x(0), AXIS_Y, x(AXIS_MS), AXIS_Y, { stroke: "edge" });
  p.text(0, AXIS_Y + 19, "time, ms", "ink-2", 12);
  for (let ms = 0; ms <= AXIS_MS; ms += 10) {
    p.line(x(ms), AXIS_Y - 4, x(ms), AXIS_Y + 4, { stroke: "edge" });
    p.text(x(ms), AXIS_Y + 19, `${ms}`, "ink-2", 12, CENTRED);
  }
  p.height = AXIS_Y + 52;
  return p;
}

const VIEW = { pictureOf, sentenceOf, motionOf };
export const still = state => stillOf(VIEW, state);

class Fetching extends FirstView {
  constructor(model, el) {
    super(model, el, ["story", "knobs"], VIEW);
  }

  // A stored run answers a slider at once, and without a kernel.
  get state() {
    const story = this.model.get("story");
    const knobs = this.model.get("knobs");
    const { cells, runs } = this.model.get("stored");
    const a = runs?.[cells.a[`${knobs.a.fetch_min_bytes}/${knobs.a.fetch_max_wait_ms}`]];
    return { story: a ? { ...story, knobs, a } : story };
  }

  buildControls() {
    const knobs = () => this.model.get("knobs");
    return Object.entries(this.model.get("stops")).map(([name, stops]) =>
      slider({
        stops,
        wordsOf: value => `${name.replaceAll("_", ".")} ${thousands(value)}`,
        value: () => knobs().a[name],
        choose: value => this.save({ knobs: { ...knobs(), a: { ...knobs().a, [name]: value } } }),
      }),
    );
  }
}

export default firstOrMore(Fetching, detailed);
