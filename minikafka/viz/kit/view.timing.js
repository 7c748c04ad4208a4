// What Batching and Fetching share: a time axis in µs, captions, the strip of a large run, and sliders with stored runs.

import { listOf, sizeText, textWidth, thousands, whole } from "./drawing.js";
import { DEAD } from "./glyphs.js";
import { slider } from "./view.controls.js";
import { View } from "./view.js";
import { between, duration, partOf, roundUp, sum } from "./view.shapes.js";

export const STRIP_TALL = 84;
const MOST_BREAKS = 5;
const MOST_CAPTIONS = 6;
const READABLE = 26; // the least width of a span that needs no break in the axis
const ROOMY = 120; // the width that breaks try to give it
const BREAKS = { roomPerSpan: 1.5, shrinking: 0.7, leastGain: 2 }; // how far pauses shrink at a time, and when it pays
const NAMES = { least: 100, leastOnPhone: 84, gap: 18, widestInWorkload: "enough: 8,888 B" }; // left of the axis
const TICK = { tall: 4, labelDrop: 17, pitch: 56 };
export const CAPTION_ROWS = [16, 31]; // below the brackets
const CAPTION_OVERHANG = 30; // to the left of the axis
const STRIP = { titleY: 14, top: 22, floor: 56, margin: 3, flare: 6, bricks: 140, brickTall: 5 };
const OUTAGE = { leastWide: 4, labelRoom: 48, labelInset: 26, labelDrop: 13 };

// A workload (viz/workload/) has fixed sizes, so that sliders never move, and so that several scenes share one axis.
export const isWorkload = scene => "origin" in scene;

const pluralOf = noun => `${noun}${noun.endsWith("ch") ? "es" : "s"}`;
export const counted = (count, noun) => `${thousands(count)} ${count === 1 ? noun : pluralOf(noun)}`;
export const were = count => (count === 1 ? "was" : "were");
export const waitText = us => (us < 1e6 ? `${whole(us / 1e3)} ms` : duration(us));
export const bytesText = bytes => (bytes < 1e4 ? `${thousands(bytes)} B` : sizeText(bytes));
export const listed = parts => parts.map((part, i) => (i && i === parts.length - 1 ? `and ${part}` : part)).join(", ");
export const joined = (...parts) => parts.filter(Boolean).join(" · ");

// Where the time axis begins. The `names` on its left get the room that they need, up to a quarter of the picture.
export function leftOf(scene, width, names) {
  if (isWorkload(scene)) names = [NAMES.widestInWorkload];
  const needed = Math.max(NAMES.least, ...names.map(name => textWidth(name, 12) + NAMES.gap));
  return Math.min(needed, Math.max(NAMES.leastOnPhone, width / 4));
}

// A scale on which no pause is longer than `most`. The span `wait` must still look long, so it is not made shorter than
// all the rest.
function scaleWith(most, pauses, wait, { since, until, length, left, right }) {
  const isInWait = ({ from, to }) => wait[0] <= from && to <= wait[1];
  const rest = sum(pauses.filter(it => !isInWait(it)).map(({ us }) => Math.min(us, most)));
  const kept = it => Math.max(most, isInWait(it) ? (it.us * rest) / (wait[1] - wait[0]) : 0);
  const breaks = pauses.filter(it => it.us > kept(it));
  const saved = time => sum(breaks.map(it => partOf(time, it.from, it.to) * (it.us - kept(it))));
  const drawn = length - saved(until);
  const x = time => between(left, right, (Math.max(time, since) - since - saved(time)) / drawn);
  return Object.assign(x, { breaks, left, right, us: length });
}

// The place of each time. If one of the `spans` would be too narrow to read, the longest pauses between the `times`
// are drawn shorter. These are its `breaks`. A pause of up to `keptUs` is never one.
export function scaleOf(scene, [left, right], { times, spans, keptUs, wait = [0, 0] }) {
  const { since, until } = scene;
  const length = Math.max(until - since, 1e3);
  const sorted = [since, ...times.filter(time => time > since && time < until), until].sort((a, b) => a - b);
  const pauses = sorted.slice(1).map((to, i) => ({ from: sorted[i], to, us: to - sorted[i] }));
  const shortenedTo = most => scaleWith(most, pauses, wait, { since, until, length, left, right });
  const narrowest = x => Math.min(...spans.filter(([from, to]) => from < to).map(([from, to]) => x(to) - x(from)));
  const wanted = Math.min(ROOMY, (right - left) / (BREAKS.roomPerSpan * spans.length));
  const lengths = pauses.map(({ us }) => us).sort((a, b) => b - a);
  const least = Math.max(
    narrowest(time => time),
    ...lengths.filter((us, i) => us <= keptUs || i >= MOST_BREAKS),
  );
  const even = shortenedTo(length);
  if (isWorkload(scene) || narrowest(even) >= Math.min(READABLE, wanted / 2)) return even;
  let x = even;
  for (let most = length; most > least && narrowest(x) < wanted; most *= BREAKS.shrinking) x = shortenedTo(most);
  return narrowest(x) > BREAKS.leastGain * narrowest(even) ? x : even;
}

export function drawAxis({ p, x, put, scene }, y) {
  const { since, origin = 0 } = scene;
  const end = since + x.us;
  const units = { hours: 36e8, minutes: 6e7, s: 1e6 };
  const [unit, size] = Object.entries(units).find(([, us]) => x.us >= 3 * us) ?? ["ms", 1e3];
  const textOf = time => `${+((time - origin) / size).toFixed(unit === "ms" ? 1 : 2)}`.replace(/\d+/, thousands);
  const marked = new Set();
  const labelY = y + TICK.labelDrop;
  function mark(time) {
    if (marked.has(textOf(time)) || !put(x(time), labelY, [textOf(time)], "ink-3", { align: 0.5 })) return;
    marked.add(textOf(time));
    p.line(x(time), y, x(time), y + TICK.tall, { stroke: "edge" });
  }
  p.line(x.left, y, x.right, y, { stroke: "edge" });
  put(0, labelY, [`time, ${unit}`], "ink-3");
  for (const { from, to } of x.breaks) put(x((from + to) / 2), y + 4, ["//"], "ink", { align: 0.5, ground: "surface" });
  if (x.breaks.length) return [since, end, ...x.breaks.flatMap(({ from, to }) => [from, to])].forEach(mark);
  const least = Math.max(0.1, x.us / size / Math.max(5, (x.right - x.left) / TICK.pitch));
  const step = size * roundUp(least);
  for (let time = origin + Math.ceil((since - origin) / step) * step; time <= end; time += step) mark(time);
}

// Neighbours of one `kind` share a caption, and a bracket. Each of the `things` also has a `time`, and `captionOf` gives
// the wordings and the colour for some of them. If there are many such series, only the longest of each kind gets one.
export function drawCaptions({ p, x, put }, things, y, captionOf) {
  const series = [];
  for (const thing of things)
    if (series.at(-1)?.[0].kind === thing.kind) series.at(-1).push(thing);
    else series.push([thing]);
  series.sort((a, b) => b.length - a.length);
  const longest = series.filter(some => some === series.find(([{ kind }]) => kind === some[0].kind));
  for (const some of new Set([...longest, ...(series.length > MOST_CAPTIONS ? [] : series)])) {
    const [left, right] = [x(some[0].time), x(some.at(-1).time)];
    const [wordings, colour] = captionOf(some);
    const rows = longest.includes(some) ? CAPTION_ROWS : CAPTION_ROWS.slice(0, 1);
    const look = {
      size: 12,
      bold: 1,
      align: 0.5,
      from: x.left - CAPTION_OVERHANG,
      room: Math.max(right - left, p.width / 2),
    };
    if (rows.some(row => put((left + right) / 2, y + row, wordings, colour, look)) && right > left)
      p.path(["M", left, y - 2, "v", 4, "H", right, "v", -4], { stroke: "edge" });
  }
}

// A brick for each batch or fetch of a large run. A shade leads from the enlarged time to the picture below.
export function drawStrip({ p, x, put, heading, scene }, wordings, colour) {
  const { since, until, piles } = scene.strip;
  const place = time => between(x.left, x.right, partOf(time, since, until + 1));
  const { top, floor, margin, flare } = STRIP;
  const foot = STRIP_TALL - flare;
  const [from, to] = [scene.since, scene.until].map(place);
  const down = ["M", from - margin, top, "V", floor + margin, "L", x.left - flare, foot];
  const up = ["L", to + margin, floor + margin, "V", top, "Z"];
  p.path([...down, "H", x.right + flare, ...up], { fill: "raised", stroke: "line" });
  heading(floor - 14, "all");
  put(0, floor, [until > since && duration(until - since)], "ink-2", { size: 12, room: x.left - flare });
  put(0, foot, ["enlarged:"], "ink-2", { size: 12 });
  put(x.left, STRIP.titleY, wordings, "ink", { size: 14, bold: 1 });
  for (const outage of outagesIn(scene, scene.strip)) {
    const left = place(outage.since);
    p.rect(left, floor + 2, place(outage.until ?? until) - left, 6, { fill: "lost-soft", ...DEAD });
  }
  const most = Math.max(...piles.map(({ idle = 0, busy = 0, failed = 0 }) => idle + busy + failed));
  const pitch = Math.min(STRIP.brickTall, (floor - top) / most);
  const bricks = {
    stroke_width: (x.right - x.left) / STRIP.bricks,
    stroke_dasharray: pitch > 2 ? `${pitch - 1} 1` : "none",
  };
  for (const pile of piles) {
    let y = floor;
    for (const [kind, stroke] of Object.entries({ idle: "edge", busy: colour, failed: "lost" })) {
      if (!pile[kind]) continue;
      const tall = Math.max(2, pile[kind] * pitch);
      p.line(place(pile.time), y, place(pile.time), y - tall, { stroke, ...bricks });
      y -= tall;
    }
  }
}

export const outagesIn = (scene, { since, until } = scene) =>
  scene.outages.filter(it => it.since <= until && (it.until ?? Infinity) > since);

export function outageText(scene) {
  const [{ broker, state, since, until } = {}, ...others] = outagesIn(scene, scene.strip ?? scene);
  if (!broker) return "";
  if (!others.length && until === since) return `${broker} restarted.`;
  if (!others.length)
    return until ? `${broker} was ${state} for ${waitText(until - since)}.` : `${broker} is ${state}.`;
  const names = [...new Set([broker, ...others.map(it => it.broker)])];
  const states = others.every(it => it.state === state) ? state : "down or paused";
  return `${listOf(names)} ${were(names.length)} ${states} at times.`;
}

export function drawOutages({ p, x, put, scene, now }, rowOf) {
  for (const { since, until, broker, state } of outagesIn(scene).filter(it => it.since <= now)) {
    const [left, right] = [x(since), x(Math.min(now, until ?? now))];
    const [top, tall] = rowOf(broker);
    p.rect(left, top, Math.max(OUTAGE.leastWide, right - left), tall, { rx: 4, fill: "lost-soft", ...DEAD });
    const look = { bold: 1, align: 0.5, ground: "lost-soft", room: Math.max(OUTAGE.labelRoom, right - left - 8) };
    const past = until !== null && until <= now && `${broker} is ${state} for ${waitText(until - since)}`;
    const middle = Math.max(left + OUTAGE.labelInset, (left + right) / 2);
    put(middle, top + OUTAGE.labelDrop, [past, `${broker} is ${state}`, state], "lost-text", look);
  }
}

export class TimedView extends View {
  constructor(model, el, view, traits = []) {
    super(model, el, ["scene", "knobs", ...traits], view);
  }

  // A stored run answers a slider at once, and without a kernel.
  get state() {
    const state = super.state;
    const { runs, places } = this.model.get("stored");
    if (!runs) return state;
    const values = Object.keys(this.model.get("stops")).map(name => state.knobs.a[name]);
    return { ...state, ...runs[places[values.join("/")]] };
  }

  sliderOf(name, wordsOf = value => `${name.replaceAll("_", ".")} ${thousands(value)}`) {
    const knobs = () => this.model.get("knobs");
    return slider({
      stops: this.model.get("stops")[name],
      wordsOf,
      value: () => knobs().a[name],
      choose: value => this.save({ knobs: { a: { ...knobs().a, [name]: value } } }),
    });
  }
}
