// What Batching and Fetching share: a time axis in µs, labels that give way, and the microscope's sliders.

import { textWidth, thousands, whole } from "../widgets/drawing.js";
import { DEAD } from "../widgets/glyphs.js";
import microscope from "../instruments/microscope/microscope.js";
import spaceTime from "../instruments/space_time/space_time.js";
import { listOf } from "../instruments/theatre/theatre.state.js";
import { slider } from "./view.controls.js";
import { FirstView } from "./view.js";
import { between, clipped, duration, partOf } from "./view.shapes.js";

export const INSTRUMENTS = { microscope, space_time: spaceTime };
export const LEFT = 88;
const MOST_STEPS = 8;
const ROOMY = 120;

export const sum = numbers => numbers.reduce((a, b) => a + b, 0);
export const counted = (count, noun) =>
  `${thousands(count)} ${noun}${count === 1 ? "" : noun.endsWith("ch") ? "es" : "s"}`;
export const were = count => (count === 1 ? "was" : "were");
export const waitText = us => (us < 1e6 ? `${whole(us / 1e3)} ms` : duration(us));
export const listed = parts => parts.map((part, i) => (i && i === parts.length - 1 ? `and ${part}` : part)).join(", ");
export const joined = (...parts) => parts.filter(Boolean).join(" · ");

// The place of each time. If one of the `spans` would be too narrow to read, the longest pauses between the `times`
// are drawn shorter. These are its `breaks`. A pause of up to `keptUs` is never one.
export function scaleOf({ since, until, origin }, width, times, spans, keptUs) {
  const length = Math.max(until - since, 1e3);
  const right = width - (origin === undefined ? 48 : 16);
  const sorted = [since, ...times.filter(time => time > since && time < until), until].sort((a, b) => a - b);
  const pauses = sorted.slice(1).map((to, i) => ({ from: sorted[i], to, us: to - sorted[i] }));
  function shortenedTo(most) {
    const breaks = pauses.filter(({ us }) => us > most);
    const saved = time => sum(breaks.map(({ from, to, us }) => partOf(time, from, to) * (us - most)));
    const x = time => between(LEFT, right, (Math.max(time, since) - since - saved(time)) / (length - saved(until)));
    return Object.assign(x, { breaks, us: length });
  }
  const narrowest = x => Math.min(...spans.filter(([from, to]) => from < to).map(([from, to]) => x(to) - x(from)));
  const wanted = Math.min(ROOMY, (right - LEFT) / (1.5 * spans.length));
  const least = Math.max(
    narrowest(time => time),
    ...pauses.map(({ us }) => us).filter(us => us <= keptUs),
  );
  let x = shortenedTo(length);
  if (origin !== undefined || narrowest(x) >= wanted / 2) return x;
  for (let most = length; most > least && narrowest(x) < wanted; most *= 0.7) x = shortenedTo(most);
  return x;
}

// `put` draws the first of its wordings that fits into `room` and touches no earlier label, and says whether one did.
// `finish` lifts all labels above the other shapes.
export function labelsOn(p) {
  const placed = [];
  function put(x, y, wordings, colour, { size = 11, align = 0, room = p.width, ground, ...more } = {}) {
    return wordings.filter(Boolean).some(words => {
      const margin = /[A-Z_]{6}/.test(words) ? 1.15 : more.bold ? 1.08 : 1; // capitals and bold fonts vary more
      const wide = textWidth(words, size, more.bold) * margin;
      const left = Math.max(0, Math.min(x - wide * align, p.width - wide));
      const touches = it => Math.abs(it.y - y) < 12 && left < it.right + 4 && it.left < left + wide + 4;
      if (wide > room || placed.some(touches)) return false;
      const text_anchor = ["start", "middle", "end"][2 * align];
      const draw = () => {
        if (ground) p.rect(left - 1, y - 9, wide + 2, 11, { fill: ground }); // it hides a line, also between words
        p.text(left + wide * align, y, words, colour, size, { text_anchor, ...more });
      };
      return placed.push({ left, right: left + wide, y, draw });
    });
  }
  const heading = (y, words, size = 14) => put(0, y, [clipped(words, LEFT - 9, size, true)], "ink", { size, bold: 1 });
  return { put, heading, finish: () => p.group(() => placed.forEach(({ draw }) => draw())) };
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
  for (const { from, to } of x.breaks) put(x((from + to) / 2), y + 4, ["//"], "ink", { align: 0.5, ground: "surface" });
  if (x.breaks.length) return [since, end, ...x.breaks.flatMap(({ from, to }) => [from, to])].forEach(at => mark(at));
  const least = Math.max(100, (x.us * 44) / (x(end) - LEFT));
  const step = [1, 2, 5, 10].map(times => times * 10 ** Math.floor(Math.log10(least))).find(us => us >= least);
  for (let time = origin + Math.ceil((since - origin) / step) * step; time <= end; time += step) mark(time);
}

const outagesIn = scene => scene.outages.filter(it => it.since <= scene.until && (it.until ?? Infinity) > scene.since);

export function outageText(scene) {
  const [{ broker, state, since, until } = {}, ...others] = outagesIn(scene);
  if (!others.length)
    return broker && `${broker} ${until ? `was ${state} for ${waitText(until - since)}` : `is ${state}`}.`;
  const names = [...new Set([broker, ...others.map(it => it.broker)])];
  const states = others.every(it => it.state === state) ? state : "down or paused";
  return `${listOf(names)} ${were(names.length)} ${states} at times.`;
}

export function drawOutages({ p, x, put, scene, now }, topOf, tall) {
  for (const { since, until, broker, state } of outagesIn(scene).filter(it => it.since <= now)) {
    const [left, right] = [x(since), x(Math.min(now, until ?? now))];
    p.rect(left, topOf(broker), Math.max(4, right - left), tall, { rx: 4, fill: "lost-soft", ...DEAD });
    const look = { bold: 1, align: 0.5, ground: "lost-soft", room: Math.max(48, right - left) };
    const middle = Math.max(left + 26, (left + right) / 2);
    put(middle, topOf(broker) + tall / 2 + 4, [`${broker} is ${state}`, state], "lost-text", look);
  }
}

// A film of `events`, which are [time, kind, sentence]. If there are many, it tells the first of each kind.
export function filmFrom(scene, events, summary) {
  const down = outagesIn(scene).flatMap(({ since, until, broker, state }) => [
    [since, "outage", `${broker} is ${state}.`],
    [until ?? Infinity, "back", `${broker} runs again.`],
  ]);
  // A program often waits for an acknowledgement, and stops the broker in the same µs.
  const isAnswer = ([, kind]) => kind.startsWith("acknowledged");
  const all = [...events.filter(isAnswer), ...down, ...events.filter(each => !isAnswer(each))]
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
