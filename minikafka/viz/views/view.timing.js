// What Batching and Fetching share: a time axis in µs, labels that give way, and the microscope's sliders.

import { textWidth, thousands, whole } from "../widgets/drawing.js";
import { DEAD } from "../widgets/glyphs.js";
import microscope from "../instruments/microscope/microscope.js";
import spaceTime from "../instruments/space_time/space_time.js";
import { slider } from "./view.controls.js";
import { FirstView } from "./view.js";
import { between, CENTRED, duration } from "./view.shapes.js";

export const INSTRUMENTS = { microscope, space_time: spaceTime };
export const LEFT = 88;
const MOST_STEPS = 8;
const MOST_BREAKS = 4;
const LONG_US = 50e3;

export const sum = numbers => numbers.reduce((a, b) => a + b, 0);
export const counted = (count, noun) =>
  `${thousands(count)} ${noun}${count === 1 ? "" : noun.endsWith("ch") ? "es" : "s"}`;
export const were = count => (count === 1 ? "was" : "were");
export const waitText = us => (us < 1e6 ? `${whole(us / 1e3)} ms` : duration(us));
export const listed = parts => parts.map((part, i) => (i && i === parts.length - 1 ? `and ${part}` : part)).join(", ");
export const recordText = ([key, value]) => (key === null ? (value ?? "null") : `${key}: ${value ?? "tombstone"}`);

// The place of each time. If one of the durations in `details` would be too short to see, the longest pauses between
// the `times` are drawn shorter. These are its `breaks`.
export function scaleOf({ since, until, origin }, width, times, details) {
  const length = Math.max(until - since, 1e3);
  const sorted = [since, ...times.filter(time => time > since && time < until), until].sort((a, b) => a - b);
  const pauses = sorted.slice(1).map((to, i) => ({ from: sorted[i], to, us: to - sorted[i] }));
  const longest = pauses.sort((a, b) => b.us - a.us).slice(0, MOST_BREAKS);
  const restWithout = count => length - sum(longest.slice(0, count).map(({ us }) => us));
  const isCrowded = origin === undefined && details.some(us => us > 0 && us < length / 10);
  const count = 1 + longest.findLastIndex(({ us }, i) => isCrowded && us > Math.max(LONG_US, 2 * restWithout(i + 1)));
  const breaks = longest.slice(0, count);
  const kept = Math.max(1, restWithout(count) / 2);
  const saved = time => sum(breaks.map(({ from, us }) => Math.max(0, Math.min(us, time - from)) * (1 - kept / us)));
  const right = width - (origin === undefined ? 48 : 16);
  const x = time => between(LEFT, right, (Math.max(time, since) - since - saved(time)) / (length - saved(until)));
  return Object.assign(x, { breaks, us: length });
}

// `put` draws the first of its wordings that fits into `room` and touches no earlier label, and says whether one did.
// `finish` lifts all labels above the other shapes.
export function labelsOn(p) {
  const placed = [];
  function put(x, y, wordings, colour, { size = 11, align = 0, room = p.width, ground, ...more } = {}) {
    return wordings.filter(Boolean).some(words => {
      const wide = textWidth(words, size, more.bold);
      const left = Math.max(0, Math.min(x - wide * align, p.width - wide));
      const touches = it => Math.abs(it.y - y) < 12 && left < it.right + 4 && it.left < left + wide + 4;
      if (wide > room || placed.some(touches)) return false;
      const text_anchor = ["start", "middle", "end"][2 * align];
      const draw = () => {
        if (ground) p.rect(left - 1, y - 8, wide + 2, 8, { fill: ground }); // it hides a line, also between words
        p.text(left + wide * align, y, words, colour, size, { text_anchor, ...more });
      };
      return placed.push({ left, right: left + wide, y, draw });
    });
  }
  return { put, finish: () => p.group(() => placed.forEach(({ draw }) => draw())) };
}

export function drawAxis({ p, x, put, scene }, y) {
  const { since, origin = 0 } = scene;
  const end = since + x.us;
  const mark = time => {
    const [ms, fraction] = `${+((time - origin) / 1e3).toFixed(1)}`.split(".");
    if (put(x(time), y + 17, [thousands(ms) + (fraction ? `.${fraction}` : "")], "ink-2", { size: 12, align: 0.5 }))
      p.line(x(time), y - 4, x(time), y + 4, { stroke: "edge" });
  };
  p.line(LEFT, y, x(end), y, { stroke: "edge" });
  put(0, y + 17, ["time, ms"], "ink-2", { size: 12 });
  for (const { from, to } of x.breaks)
    p.text(x((from + to) / 2), y + 4, "//", "ink", 13, { halo: "surface", ...CENTRED });
  if (x.breaks.length) return [since, end, ...x.breaks.flatMap(({ from, to }) => [from, to])].forEach(at => mark(at));
  const least = Math.max(100, (x.us * 44) / (x(end) - LEFT));
  const step = [1, 2, 5, 10].map(times => times * 10 ** Math.floor(Math.log10(least))).find(us => us >= least);
  for (let time = origin + Math.ceil((since - origin) / step) * step; time <= end; time += step) mark(time);
}

const outagesIn = scene => scene.outages.filter(it => it.since <= scene.until && (it.until ?? Infinity) > scene.since);

export function drawOutages({ p, x, put, scene, now }, top, tall) {
  for (const { since, until, words } of outagesIn(scene).filter(it => it.since <= now)) {
    const [left, right] = [x(since), x(Math.min(now, until ?? now))];
    p.rect(left, top, Math.max(4, right - left), tall, { rx: 4, fill: "lost-soft", ...DEAD });
    const look = { bold: 1, align: 0.5, halo: "lost-soft" };
    put((left + right) / 2, top + tall / 2 + 4, [words], "lost-text", look);
  }
}

// A film of `events`, which are [time, kind, sentence]. If there are many, it tells the first of each kind.
export function filmFrom(scene, events, summary) {
  const down = outagesIn(scene).map(({ since, words }) => [since, "outage", `${words}.`]);
  const all = [...down, ...events]
    .map(([time, kind, sentence]) => ({ time: Math.max(time, scene.since), kind, sentence }))
    .filter(({ time }) => time <= scene.until)
    .sort((a, b) => a.time - b.time);
  const firsts = all.filter(step => step === all.find(({ kind }) => kind === step.kind));
  const told = all.length > MOST_STEPS ? firsts.slice(0, MOST_STEPS + 2) : all;
  const steps = told.filter((step, i) => step.time !== told[i - 1]?.time || step.kind !== told[i - 1].kind);
  return { key: "", steps: [...steps, { time: scene.until, sentence: summary, ms: 2000 }] };
}

export class TimedView extends FirstView {
  constructor(model, el, view) {
    super(model, el, ["scene", "knobs", "trouble"], view);
  }

  // A stored run answers a slider at once, and without a kernel.
  get state() {
    const state = super.state;
    if (!state.is_built_in) return state;
    const { names, cells, runs } = this.model.get("stored");
    const cellOf = knobs => names.map(name => knobs.a[name]).join("/");
    const isAhead = runs && cellOf(state.knobs) !== cellOf(this.model.get("story").knobs);
    return { ...state, ...(isAhead && runs[cells.a[cellOf(state.knobs)]]?.drawn) };
  }

  paint() {
    super.paint();
    if (this.model.get("trouble")) this.say(this.model.get("trouble"));
  }

  sliderOf(name, wordsOf = value => `${name.replaceAll("_", ".")} ${thousands(value)}`) {
    const knobs = () => this.model.get("knobs");
    return slider({
      stops: this.model.get("stops")[name],
      wordsOf,
      value: () => knobs().a[name],
      choose: value => this.save({ knobs: { ...knobs(), a: { ...knobs().a, [name]: value } } }),
    });
  }
}
