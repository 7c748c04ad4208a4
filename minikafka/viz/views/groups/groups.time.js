// The lane of time in Groups. times.py describes it.

import { fitting, plural, textWidth } from "../../kit/drawing.js";
import { CENTRED, clipped, duration, roundUp, tickOf, unitOf } from "../../kit/view.shapes.js";
import { Line, PHONE, strongOf } from "../offsets/offsets.logs.js";
import { whoLook } from "../../kit/glyphs.js";

// What has happened to a member, a broker or a topic. The first kinds get their labels first.
export const EVENTS = {
  killed: "killed",
  crashed: "lost power",
  disconnected: "disconnected",
  cut: "cut off",
  paused: "paused",
  reset: "reset offsets",
  forget: "lost a commit",
  slow: "too slow",
  silent: "stopped",
  stopped: "stopped",
  started: "restarted",
  resumed: "resumed",
  drop: "deleted",
  grow: "grew",
  replaced: "replaced",
  "session timeout": "timed out",
  removed: "removed",
  left: "left",
  rejoin: "rejoins",
  join: "joins",
  ask: "asked to rebalance",
  seek: "seeks",
  rewind: "commits back",
  unplugged: "closed",
};
const DEATHS = ["killed", "crashed", "disconnected", "cut"];
const OF_MEMBERS = ["poll", "progress"]; // what a partition can lack although it has an owner
const LINE = 14;
const LEAST_GAP = 7; // so that a pause of a millisecond is visible
const LANES = { height: 104, mostPitch: 22, labelPitch: 12, namedFrom: 13, briefOwner: 5, margin: 6, gapAbove: 10 };
const TICKS = { most: 4.9, mostOnPhone: 4, leastUs: 100, left: 36, reach: 30, length: 4, labelDrop: 17 };
const TOTALS = { drop: 35, column: 205, line: 16, oneLineFrom: 590, height: 39, stackedHeight: 71 };
const GAP_WORDS = { hatch: 40, padding: 16 }; // the least hatching beside a gap's words, and the room around them

// A rebalance has the shape of the generation that it begins. It is hollow with KIP-848, where the members do not wait
// for each other.
export function rebalanceMark(p, x, y, protocol) {
  const outline = ["M", x - 6, y, "l", 3, -5.2, "h", 6, "l", 3, 5.2, "l", -3, 5.2, "h", -6, "Z"];
  p.path(outline, { fill: protocol === "KIP-848" ? "surface" : "ink", stroke: "ink" });
}

// The events that have room for a label, each with its place. Equal events share a label.
function labelsOf(events, x, width) {
  const lines = [new Line(0, width), new Line(0, width)];
  const labels = new Map();
  for (const kind in EVENTS)
    for (const event of events.filter(it => it.kind === kind)) {
      const words = `${clipped(event.who, width / 4, 11)} ${EVENTS[kind]}`;
      const wide = textWidth(words) + 4;
      lines.forEach((line, level) => {
        const centre = !labels.has(words) && line.take(x(event.time), wide, wide / 2 + 4);
        if (centre) labels.set(words, { ...event, words, centre, level });
      });
    }
  return [...labels.values()];
}

function drawOwned(p, { who, colour, x0, x1 }, y, tall, isNamed) {
  p.rect(x0, y, x1 - x0, tall, { fill: whoLook(colour).fill });
  p.rect(x0, y + tall * 0.9, x1 - x0, tall * 0.1, { fill: strongOf(colour) });
  if (isNamed && tall >= LANES.namedFrom)
    p.text(x0 + 8, y + tall / 2 + 3, fitting([who], x1 - x0 - 14, 11, true), "ink", 11, { bold: 1 });
}

// Returns whether its words have fitted.
function drawGap(p, gap, y, tall) {
  const wide = Math.max(LEAST_GAP, gap.x1 - gap.x0);
  const centre = (gap.x0 + gap.x1) / 2;
  const x = centre - wide / 2;
  const fill = gap.who ? whoLook(gap.colour).fill : "surface";
  p.rect(x, y, wide, tall, { fill, stroke: wide > LEAST_GAP ? "none" : "ink" });
  p.hatch(x, y, wide, tall, gap.who ? strongOf(gap.colour) : "ink", wide > LEAST_GAP ? 5 : 2.5);
  const wording = `no ${gap.lacks} for ${duration(gap.length)}`;
  const words = tall >= LANES.namedFrom && fitting([wording], wide - GAP_WORDS.hatch, 11, true);
  if (!words) return false;
  const room = textWidth(words, 11, true) + GAP_WORDS.padding;
  p.rect(centre - room / 2, y, room, tall, { fill });
  p.text(centre, y + tall / 2 + 4, words, "ink", 11, { bold: 1, ...CENTRED });
  return true;
}

// One partition up to `now`. Returns its gaps. Members that leave at the very end of a run make none.
function drawLane(p, lane, [now, x], y, tall) {
  const begun = lane.filter(it => it.since <= now);
  const spans = begun.map(it => {
    const end = Math.min(now, it.until);
    return { ...it, x0: x(it.since), x1: x(end), length: end - it.since };
  });
  const owned = spans.filter(it => !it.lacks);
  const lacking = spans.filter(it => it.lacks && it.length && x(lane.at(-1).until) - it.x0 > 2);
  owned.forEach((span, i) => drawOwned(p, span, y, tall, span.who !== owned[i - 1]?.who));
  const gaps = lacking.map(gap => ({ ...gap, hasWords: drawGap(p, gap, y, tall) }));
  const brief = owned.filter(it => it.x1 - it.x0 < LEAST_GAP);
  for (const { x0, colour } of brief) p.rect(x0, y, LANES.briefOwner, tall, { fill: strongOf(colour) });
  return gaps;
}

function drawTicks(p, { since, until }, x, y) {
  const [unit, size] = unitOf(Math.max(until - since, Math.min(until, 1e6)));
  const least = Math.max(TICKS.leastUs, (until - since) / (p.width < PHONE ? TICKS.mostOnPhone : TICKS.most)) / size;
  const step = roundUp(least);
  const line = new Line(TICKS.left, p.width);
  p.text(0, y + TICKS.labelDrop, "time", "ink-2", 11);
  p.line(x(since), y, x(until), y, { stroke: "edge" });
  for (let count = Math.ceil(since / size / step); count * step * size <= until; count++) {
    const at = x(count * step * size);
    const words = tickOf(count * step, unit);
    const centre = line.take(at, textWidth(words, 11), TICKS.reach);
    p.line(at, y, at, y + TICKS.length, { stroke: "edge" });
    if (centre) p.text(centre, y + TICKS.labelDrop, words, "ink-2", 11, CENTRED);
  }
}

// The number of rebalances, and the longest gap of each hatching if its own place is too small for its words. A stall has
// its entry in any case.
// If `x` is 0, they stand below each other.
function drawTotals(p, [count, protocol], gaps, x, y) {
  const words = [plural(count, "rebalance"), protocol].filter(Boolean).join(" · ");
  if (count) {
    rebalanceMark(p, x + 6, y - 4, protocol);
    p.text(x + 17, y, words, "ink", 12, { bold: count > 3 });
  }
  gaps.sort((a, b) => b.length - a.length);
  for (const gap of [...OF_MEMBERS.map(lacks => gaps.find(it => it.lacks === lacks)), gaps.find(it => !it.who)]) {
    if (!gap || (gap.hasWords && gap.lacks !== "progress")) continue;
    if (x) x += TOTALS.column;
    else y += TOTALS.line;
    drawGap(p, { ...gap, x0: x, x1: x + 14 }, y - 10, 12);
    p.text(x + 19, y, `no ${gap.lacks} for up to ${duration(gap.length)}`, "ink", 12);
  }
}

export const hasChanges = ({ events, lanes }) =>
  events.length || lanes.some(lane => lane.length !== 1 || lane[0].lacks);

// Draws the time up to `now` at the bottom of the picture. The clock is 0 at `origin`.
export function drawTimes(p, times, now, margin, origin) {
  const { since, until, lanes, protocol } = times;
  const scale = (p.width - LANES.margin - margin.left) / Math.max(1, until - since);
  const x = time => margin.left + scale * Math.max(0, time - since);
  const labels = labelsOf(times.events, x, p.width);
  const top = p.height + LANES.gapAbove + LINE * Math.max(0, ...labels.map(it => it.level + 1));
  const pitch = Math.min(LANES.mostPitch, LANES.height / lanes.length);
  const tall = pitch - Math.min(2, pitch / 6);
  const bottom = top + pitch * lanes.length + LANES.margin;
  const toneOf = kind => (DEATHS.includes(kind) ? "lost-text" : "ink");
  for (const { time, kind } of times.events)
    if (time <= now) p.line(x(time), top - 7, x(time), bottom, { stroke: toneOf(kind), stroke_width: 1.5 });
  for (const { time, kind, words, centre, level } of labels)
    if (time <= now) p.text(centre, top - 10 - level * LINE, words, toneOf(kind), 12, CENTRED);

  const gaps = lanes.flatMap((lane, at) => {
    const y = top + at * pitch;
    if (at % Math.ceil(LANES.labelPitch / pitch) === 0) p.text(0, y + tall / 2 + 4, margin.labels[at], "ink-2", 11);
    return drawLane(p, lane, [now, x], y, tall);
  });
  const rebalances = times.rebalances.filter(time => time <= now);
  drawTicks(p, { since: since - origin, until: until - origin }, time => x(origin + time), bottom);
  for (const time of rebalances) rebalanceMark(p, x(time), bottom, protocol);
  const isCrowded = OF_MEMBERS.every(lacks => lanes.flat().some(span => span.lacks === lacks));
  const isNarrow = isCrowded || p.width < margin.left + TOTALS.oneLineFrom;
  drawTotals(p, [times.earlier + rebalances.length, protocol], gaps, isNarrow ? 0 : margin.left, bottom + TOTALS.drop);
  p.height = bottom + (isNarrow ? TOTALS.stackedHeight + TOTALS.line * isCrowded : TOTALS.height);
}
