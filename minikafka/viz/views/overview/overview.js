// The overview: the partitions to scale, the lag over time, and the findings. scene.py describes the scene.

import { element, flat, Picture, plural, shortened, textWidth, thousands, wrapped } from "../../kit/drawing.js";
import { renderer } from "../../kit/frame.js";
import { bracket, crown, DEAD, diamond, GROUNDS, whoLook } from "../../kit/glyphs.js";
import { View } from "../../kit/view.js";
import { between, CENTRED, clipped, roundUp, shortNames, tickOf, unitOf } from "../../kit/view.shapes.js";

const BARS_PX = 190;
const PLOT_PX = 96;
const LINE = 16;
const MOST_FAULT_ROWS = 3;
const DASHES = ["none", "7 3", "2 3"];

const widest = (texts, bold) => Math.max(0, ...texts.map(text => textWidth(text, 12, bold)));

// A title, and behind it the `signs`, which are [name, draw(x, y)]. They go on in the next line if they must.
function drawHeading(p, title, signs) {
  const names = signs.map(([name]) => name);
  let x = widest([title], true) + 22;
  p.height += LINE + 2;
  p.text(0, p.height, clipped(title, p.width - 8, 12, true), "ink", 12, { bold: 1 });
  shortNames(names, p.width - 24).forEach((name, i) => {
    if (x + 24 + textWidth(name) > p.width) {
      x = 0;
      p.height += LINE;
    }
    signs[i][1](x + 8, p.height - 4);
    p.text(x + 20, p.height, name, "ink-2");
    x += textWidth(name) + 32;
  });
  p.height += 6;
}

// ---- partitions --------------------------------------------------------------------------------

const countOf = ranges => ranges.reduce((sum, [from, to]) => sum + to - from, 0);
const dot = (p, colour, x, y, radius = 5) => p.circle(x, y, radius, { fill: whoLook(colour).stroke });

// The words behind a bar, as [text, colour]. The lags have the order of the strips. A phone has room for one.
function wordsOf({ start, end, records, lost, twice, aborted, strips }, isNarrow) {
  const lags = strips.filter(({ lag }) => lag).map(({ lag }) => thousands(lag));
  const repeats = Math.max(0, ...strips.map(strip => strip.repeats));
  const unit = isNarrow ? "" : ` record${records === 1 ? "" : "s"}`;
  const offsets = isNarrow || records === end - start ? "" : ` in ${thousands(end - start)} offsets`;
  const words = [[thousands(records) + unit + offsets, "ink-2"]];
  if (lost) words.push([`${thousands(lost)} lost`, "lost-text"]);
  if (aborted.length) words.push([`${thousands(countOf(aborted))} aborted`, "ink"]);
  if (lags.length) words.push([`lag ${lags.join(" / ")}`, "ink"]);
  if (twice) words.push([`${thousands(twice)} written twice`, "ink"]);
  if (repeats) words.push([`${thousands(repeats)} read again`, "ink"]);
  return isNarrow ? [words[1] ?? words[0]] : words.slice(0, 4);
}

function drawBar(p, { start, end, lost, aborted, strips }, x, top, tall) {
  const box = (from, to, look, y = top, height = tall) =>
    p.rect(x(from), y, Math.max(1, x(to) - x(from)), height, { rx: 3, ...look });
  const each = tall / strips.length;
  if (start) box(0, start, GROUNDS.gone);
  if (lost) box(end, end + lost, { fill: "lost-soft", ...DEAD });
  box(start, end, { fill: strips.length ? "surface" : "cell", stroke: "edge" });
  strips.forEach(({ spans, position, colour }, row) => {
    const y = top + row * each;
    for (const [from, to, by] of spans) box(from, to, { ...whoLook(by), stroke_width: 1 }, y, each);
    if (position >= 0) dot(p, colour, x(Math.min(position, end + lost)), y + each / 2, Math.min(5, each / 2 + 0.5));
  });
  for (const [from, to] of aborted) p.line(x(from), top + tall, x(to), top, { stroke: "ink-2" });
  if (start) bracket(p, x(start), top - 1, top + tall + 1);
  if (x(start) - x(0) > 60 && tall >= 14)
    p.text(x(start) - 8, top + tall / 2 + 4, "deleted", "ink-2", 11, { text_anchor: "end" });
}

// If the bars are too thin for a label each, those with a loss, a lag or many records get one first.
function labelledOf(bars, pitch) {
  const weight = bar => 1e9 * (bar.lost + !bar.leader) + 1e3 * (bar.strips[0]?.lag ?? 0) + bar.end;
  const chosen = [];
  for (const i of [...bars.keys()].sort((a, b) => weight(bars[b]) - weight(bars[a]) || a - b))
    if (chosen.every(other => Math.abs(other - i) * pitch >= (pitch < 13 ? 30 : 0))) chosen.push(i);
  return chosen;
}

// Each of the `words` is [text, colour].
function drawWords(p, words, left, y) {
  let x = left;
  for (const [text, colour] of words) {
    p.text(x, y, text, colour, 12, { bold: colour !== "ink-2" });
    x += widest([text], true) + 10;
  }
}

function drawTopics(p, topics) {
  const isNarrow = p.width < 560;
  const all = topics.flatMap(topic => topic.bars);
  const nameOf = ({ index }) => (isNarrow ? `${index}` : `partition ${index}`);
  const leaderOf = ({ leader }) => shortened(leader || "no leader", p.width / 4);
  const wordsWide = bar => wordsOf(bar, isNarrow).reduce((sum, [text]) => sum + widest([text], true) + 10, 10);
  const leaderX = widest(all.map(nameOf)) + 16;
  const left = leaderX + widest(all.map(leaderOf)) + 28;
  const longest = Math.max(1, ...all.map(bar => bar.end + bar.lost));
  const scale = Math.max(10, p.width - left - Math.max(...all.map(wordsWide))) / longest;
  const x = offset => left + offset * scale;
  const share = Math.min(26, (BARS_PX - 20 * topics.length) / all.length);
  for (const { name, verb, readers, bars } of topics) {
    const pitch = Math.max(share, LINE / bars.length);
    const gap = pitch / 4;
    const signs = readers.map(([who, colour]) => [who, (...place) => dot(p, colour, ...place)]);
    const labelled = labelledOf(bars, pitch);
    drawHeading(p, signs.length ? `${name}, ${verb} by` : name, signs);
    p.height += Math.max(0, 8 - pitch / 2); // a label is taller than a thin bar
    bars.forEach((bar, i) => {
      const y = p.height + pitch / 2 + 4;
      drawBar(p, bar, x, p.height + gap / 2, pitch - gap);
      p.height += pitch;
      if (!labelled.includes(i)) return;
      p.text(0, y, nameOf(bar), "ink-2");
      crown(p, leaderX, y - 5, bar.leader ? "rule" : "edge");
      p.text(leaderX + 12, y, leaderOf(bar), bar.leader ? "ink-2" : "lost-text");
      const wordsX = x(pitch < 13 ? longest : bar.end + bar.lost) + 12;
      if (pitch < 13) p.line(x(bar.end + bar.lost) + 4, y - 4, wordsX - 4, y - 4, { stroke: "line" });
      drawWords(p, wordsOf(bar, isNarrow), wordsX, y);
    });
  }
}

// ---- time --------------------------------------------------------------------------------------

// Each fault is a bar above the plot, in the first row that has room for its words. Returns their height.
function drawFaults(p, faults, x, top) {
  const ends = [];
  for (const [since, until, fullWords] of faults) {
    const words = clipped(fullWords, p.width - 8, 11);
    const left = Math.min(x(since), p.width - textWidth(words, 11));
    const row = [...ends, -1].findIndex(end => end < left);
    if (row >= MOST_FAULT_ROWS) continue;
    const y = top + (row + 1) * (LINE + 3);
    ends[row] = Math.max(x(until), left + textWidth(words, 11)) + 8;
    p.text(left, y - 7, words, "lost-text", 11);
    p.rect(x(since), y - 3, Math.max(2, x(until) - x(since)), 3, { fill: "lost" });
  }
  return ends.length * (LINE + 3);
}

function drawTimes(p, { since, until }, x, y) {
  const [unit, size] = unitOf(Math.max(until - since, Math.min(until, 1e6)));
  const step = roundUp((until - since) / size / Math.max(4, p.width / 84));
  let right = 0;
  for (let tick = Math.ceil(since / size / step) * step; tick * size <= until; tick += step) {
    const words = tick ? tickOf(tick, unit) : "0";
    const half = textWidth(words, 11) / 2;
    const at = x(tick * size);
    if (at - half < right || at + half > p.width) continue;
    p.text(at, y, words, "ink-3", 11, CENTRED);
    right = at + half + 8;
  }
}

// A curve has a colour only if one consumer has done all its reading.
function curveLook({ colour, isPrelude }, i) {
  if (isPrelude) return { stroke: "edge", stroke_width: 1.5 };
  const stroke = colour ? whoLook(colour).stroke : "ink-2";
  return { stroke, stroke_width: 2.2, stroke_linejoin: "round", stroke_dasharray: DASHES[i] };
}

function drawPlot(p, scene) {
  const { since, until, measure, faults, rebalances } = scene;
  const prelude = scene.prelude.map(curve => ({ ...curve, name: "log end, until a lag is known", isPrelude: true }));
  const curves = [...scene.curves, ...prelude];
  const most = Math.max(...curves.flatMap(({ points }) => points.map(([, value]) => value)));
  if (since === until || !(most || faults.length)) return;
  const signs = curves.map((curve, i) => [curve.name, (x, y) => p.line(x - 8, y, x + 8, y, curveLook(curve, i))]);
  if (rebalances.length) signs.push([plural(rebalances.length, "rebalance"), (x, y) => diamond(p, x, y, "ink")]);
  p.height += 6;
  drawHeading(p, `${measure} over time`, signs);

  const highest = Math.max(4, most);
  const left = widest([thousands(highest)]) + 8;
  const x = time => between(left, p.width - 6, (time - since) / (until - since));
  const top = p.height + drawFaults(p, faults, x, p.height);
  const bottom = top + PLOT_PX;
  const y = value => between(bottom, top + 8, value / highest);
  for (const [from, to] of faults)
    if (to < until) p.rect(x(from), top, x(to) - x(from), PLOT_PX, { fill: "lost-soft" });
  for (const [from] of faults) p.line(x(from), top, x(from), bottom, { stroke: "lost" });
  for (let value = 0; value <= highest; value += roundUp(highest / 4)) {
    p.line(left, y(value), x(until), y(value), { stroke: "line" });
    p.text(left - 7, y(value) + 4, thousands(value), "ink-3", 11, { text_anchor: "end" });
  }
  curves.forEach((curve, i) => {
    const line = curve.points.flatMap(([time, value], at) => [at ? "L" : "M", x(time), y(value)]);
    p.path(line, curveLook(curve, i));
  });
  for (const time of rebalances) diamond(p, x(time), bottom, "ink");
  drawTimes(p, scene, x, bottom + 18);
  p.height = bottom + 20;
}

// ---- the whole ---------------------------------------------------------------------------------

function pictureOf({ scene }, width) {
  const p = new Picture(width);
  drawTopics(p, scene.topics);
  drawPlot(p, scene);
  p.height += 4;
  return p;
}

export const filmOf = ({ findings }) => ({ steps: [{ sentence: findings.map(([sentence]) => sentence).join(" ") }] });

export function still(state) {
  const { width, findings, note } = state.hasNoWords ? { ...state, findings: [], note: "" } : state;
  const p = pictureOf(state, width);
  const write = (words, colour, size) =>
    wrapped(words, width, size).forEach(line => line && p.text(0, (p.height += 20), line, colour, size));
  for (const [sentence, call] of findings) {
    write(sentence, "ink", 14);
    if (textWidth(sentence + call, 14) > width) write(call, "read-text", 12);
    else p.text(width, p.height, call, "read-text", 12, { text_anchor: "end" });
  }
  write(note, "ink-2", 12);
  return { width, height: p.height + 6, shapes: flat(p.shapes), anchors: {}, label: filmOf(state).steps[0].sentence };
}

class Overview extends View {
  constructor(model, el) {
    super(model, el, ["scene", "findings"], { filmOf, pictureOf });
    this.motion.bar.node.remove();
    this.now.classList.add("mk-findings");
  }

  say() {
    const lineOf = ([sentence, call]) => element("span", {}, sentence, element("code", {}, call));
    this.now.replaceChildren(...this.state.findings.map(lineOf));
  }
}

export default renderer((model, el) => new Overview(model, el));
