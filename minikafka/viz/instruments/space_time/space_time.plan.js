// The layout of a space-time diagram, for a width and a span (µs across the picture).
//
//     shown + width + span ─► plan: lanes, arrows with their labels, bars, marks
//                             in pixels of the whole run; a view slides over it
//
// Labels stay in place as long as the scale is the same, so nothing jumps during playback. If too many
// arrows are in view, those with the same route and time are bundled and counted.

import { fitting, textWidth } from "../../kit/drawing.js";
import { FRAME_PICTURE_PX } from "../../kit/frame.js";
import { endOf, LOST } from "./space_time.story.js";

export const LEFT = 92;
export const RIGHT = 16;
const PAD = 5;
export const AXIS = 24;
export const BAND = 13;
const ROOMY = 40;
const BUNDLED = 150;
const BUNDLE_PX = 40;
const DENSE_LANES = 6;
const AWAY = 14;
const ALONG = [0.5, 0.36, 0.64, 0.24, 0.76, 0.14, 0.86];
const DECISION_KINDS = new Set(["leads", "isr_changed", "quorum_role", "truncate"]);
export const BANDS = { write: "Produce", read: "Fetch", commit: "followers", rule: "other" };

export const wholeOf = story => Math.max(1, story.end);

export function plan(story, shown, width, span, tallest = FRAME_PICTURE_PX) {
  const isDense = shown.lanes.length > DENSE_LANES,
    isPart = span < wholeOf(story) * 0.999;
  const scale = (width - LEFT - RIGHT) / span;
  const common = { story, shown, width, span, scale, isDense, row: isDense ? 18 : 22 };
  common.overview = isPart ? overviewOf(story, shown, width) : null;
  common.top = AXIS + (isPart ? common.overview.bottom + 10 : 0);
  for (const widestGap of [Infinity, 48, 36]) {
    // lanes move closer until they fit the frame
    placeLanes(common, widestGap);
    if (common.height <= tallest) break;
  }
  placeArrows(common);
  placeMarks(common);
  return common;
}

// ---- lanes and their waiting bars --------------------------------------------------------------

// Put each bar into the first free row after the rows `above`. A bar that does not fit is added to the last
// placed bar's count.
function packed(bars, most, above) {
  const last = [];
  let latest = null;
  for (const bar of bars) {
    let row = last.findIndex(other => Math.max(other.until, other.since + 1) <= bar.since);
    if (row < 0 && last.length < most) row = last.length;
    bar.place = row < 0 ? -1 : above + row;
    bar.others = 0;
    if (row < 0) latest.others += 1;
    else last[row] = latest = bar;
  }
  return last.length;
}

function placeLanes(common, widestGap) {
  const { story, shown, isDense, row } = common,
    most = isDense ? 2 : 5;
  const through = throughGaps(shown);
  const roomy = shown.messages.length > ROOMY ? 62 : 78,
    open = isDense ? 36 : shown.lanes.length > 4 ? 54 : roomy;
  common.lanes = new Map();
  let y = common.top;
  shown.lanes.forEach((index, i) => {
    const lane = story.lanes[index];
    const waits = shown.waits.filter(wait => wait.lane === index),
      isFill = wait => wait.row === "filling";
    const groups = isDense ? [waits] : [waits.filter(isFill), waits.filter(wait => !isFill(wait))];
    const markRows = shown.marks.some(mark => mark.lane === index) ? 1 : 0;
    let rows = markRows;
    for (const group of groups) rows += packed(group, most, rows);
    const height = rows ? rows * row + 2 * PAD : isDense ? 18 : 32;
    common.lanes.set(index, { name: lane.name, role: lane.role, top: y, bottom: y + height, rows: y + PAD });
    y += height + (through[i] > shown.messages.length / 25 ? Math.min(open, widestGap) : through[i] ? 14 : 8);
  });
  const placed = [...common.lanes.values()];
  common.gaps = placed.slice(1).map((lane, i) => [placed[i].bottom, lane.top]);
  common.height = (placed.at(-1)?.bottom ?? common.top) + 6;
}

// The number of messages that cross each gap between lanes.
function throughGaps(shown) {
  const place = new Map(shown.lanes.map((lane, i) => [lane, i])),
    found = shown.lanes.map(() => 0);
  for (const { source, target } of shown.messages) {
    const a = place.get(source),
      b = place.get(target);
    for (let i = Math.min(a, b); i < Math.max(a, b); i++) found[i] += 1;
  }
  return found;
}

// Give each event a symbol, and a label if one fits before the next event. A cluster's decisions take
// priority over other labels.
function placeMarks({ shown, scale, lanes }) {
  for (const lane of lanes.keys()) {
    const marks = shown.marks.filter(mark => mark.lane === lane);
    let free = -Infinity,
      next = 0,
      nextDecision = 0;
    marks.forEach((mark, i) => {
      while (next < marks.length && (next <= i || marks[next].at <= mark.at)) next += 1;
      while (nextDecision < marks.length && (nextDecision <= i || !DECISION_KINDS.has(marks[nextDecision].kind)))
        nextDecision += 1;
      const x = mark.at * scale,
        at = Math.max(x, free),
        drift = at - x;
      const rival = DECISION_KINDS.has(mark.kind) ? nextDecision : next;
      const limit = marks[rival] ? marks[rival].at * scale - 4 : Infinity;
      mark.words = drift < 80 ? fitting([mark.title, mark.title.split(": ").at(-1)], limit - at - 12, 11, true) : "";
      mark.x = mark.words || drift <= 14 ? at : null; // left out if there is no room; zooming shows it
      if (mark.x === null) return;
      mark.room = at - free;
      free = at + (mark.words ? textWidth(mark.words, 11, true) + 18 : 9);
    });
  }
}

// ---- arrows and their labels --------------------------------------------------------------------

// An arrow runs between the facing edges of its two lanes.
export function heights(common, message) {
  const source = common.lanes.get(message.source),
    target = common.lanes.get(message.target);
  return source.top < target.top ? [source.bottom, target.top] : [source.top, target.bottom];
}

function placeArrows(common) {
  const { story, shown, scale, span } = common;
  common.arrows = shown.messages.map(message => {
    const [y0, y1] = heights(common, message),
      t0 = message.sent,
      t1 = endOf(message, shown);
    const most = message.arrived >= 0 ? 1 : message.arrived === LOST ? 0.62 : 0.9;
    return { message, t0, t1, x0: t0 * scale, x1: t1 * scale, y0, y1, most };
  });
  common.longest = common.arrows.reduce((longest, arrow) => Math.max(longest, arrow.t1 - arrow.t0), 0);
  common.starts = common.arrows.map(arrow => arrow.t0);
  const inView = (shown.messages.length * span) / wholeOf(story);
  common.isRoomy = inView <= ROOMY;
  common.bundles = inView > BUNDLED ? bundled(common.arrows) : null;
  common.words = new Words(common);
  for (const arrow of common.arrows) if (arrow.message.arrived === LOST) common.words.taken.add(crossBox(arrow));
  if (common.bundles) return;
  const answers = common.arrows.filter(arrow => arrow.message.is_answer);
  for (const arrow of [...common.arrows.filter(arrow => !arrow.message.is_answer), ...answers]) {
    arrow.label = common.words.find(arrow);
    if (arrow.label) common.words.taken.add(arrow.label.box);
  }
}

const crossBox = ({ x0, x1, y0, y1, most }) => [x0 + (x1 - x0) * most - 8, y0 + (y1 - y0) * most - 8, 16, 16];

// Bundle arrows with the same route and time. Lost messages are never bundled.
function bundled(arrows) {
  const found = new Map();
  for (const arrow of arrows) {
    const { message, t0, t1, y0, y1 } = arrow;
    if (message.arrived === LOST) continue;
    const key = [
      message.source,
      message.target,
      message.idea,
      message.is_answer,
      Math.floor(arrow.x0 / BUNDLE_PX),
    ].join();
    const bundle = found.get(key) ?? { message, t0, t1, y0, y1, count: 0 };
    found.set(key, bundle);
    bundle.count += 1;
    bundle.t1 += (t1 - t0 - (bundle.t1 - bundle.t0)) / bundle.count; // a bundle has the mean duration
  }
  const all = [...found.values()].sort((a, b) => a.t0 - b.t0),
    next = new Map();
  for (const bundle of [...all].reverse()) {
    // a label may extend to the next bundle in the same gap
    const gap = [bundle.y0, bundle.y1].sort().join();
    bundle.until = next.get(gap) ?? Infinity;
    next.set(gap, bundle.t0);
  }
  return all;
}

// A spatial index of boxes, so that only neighbours are compared.
class Boxes {
  constructor(wide = 128) {
    this.wide = wide;
    this.columns = new Map();
  }
  add(box, thing = box) {
    for (let i = Math.floor(box[0] / this.wide); i <= Math.floor((box[0] + box[2]) / this.wide); i++) {
      if (!this.columns.has(i)) this.columns.set(i, []);
      this.columns.get(i).push(thing);
    }
  }
  some([x, , w], test) {
    for (let i = Math.floor((x - 6) / this.wide); i <= Math.floor((x + w + 6) / this.wide); i++)
      if (this.columns.get(i)?.some(test)) return true;
    return false;
  }
}

export const hits = ([x, y, w, h], [ox, oy, ow, oh]) =>
  x < ox + ow + 5 && ox < x + w + 5 && y < oy + oh + 1 && oy < y + h + 1;
const xAt = ({ x0, y0, x1, y1 }, y) => x0 + ((x1 - x0) * (y - y0)) / (y1 - y0 || 1);

// Finds positions for arrow labels that avoid other labels, the lanes and, if there is room, other arrows.
// It tries the longest wording first.
class Words {
  constructor(common) {
    this.common = common;
    this.taken = new Boxes();
    this.lines = new Boxes();
    for (const arrow of common.arrows)
      this.lines.add([Math.min(arrow.x0, arrow.x1), 0, Math.abs(arrow.x1 - arrow.x0), 0], arrow);
    this.right = wholeOf(common.story) * common.scale + RIGHT - 2;
  }

  // A position for an arrow's label that `isFree` also accepts, or null.
  find(arrow, isFree = () => true) {
    const { title, more, is_answer } = arrow.message;
    const wordings =
      this.common.isRoomy && more
        ? [
            [title, more],
            [title, ""],
          ]
        : [[title, more]];
    for (const [first, second] of wordings) {
      const wide = Math.max(textWidth(first, 12, true), textWidth(second, 11)),
        high = second ? 28 : 15;
      for (const [top, bottom] of this.gapsOf(arrow))
        for (const p of ALONG)
          for (const side of is_answer ? [1, -1] : [-1, 1]) {
            const y = top + (bottom - top) * p,
              xs = [y - high / 2, y + high / 2].map(at => xAt(arrow, at));
            const x = side < 0 ? Math.min(...xs) - 6 - wide : Math.max(...xs) + 6,
              box = [x, y - high / 2, wide, high];
            if (y - high / 2 < top + 2 || y + high / 2 > bottom - 2 || x < -4 || x + wide > this.right) continue;
            if (!isFree(box) || this.taken.some(box, other => hits(box, other)) || this.isCrossed(arrow, box, side))
              continue;
            return { box, first, second, x: side < 0 ? x + wide : x, anchor: side < 0 ? "end" : "start" };
          }
    }
    return null;
  }

  // The gaps between lanes that an arrow crosses, starting at its source.
  gapsOf({ y0, y1 }) {
    const low = Math.min(y0, y1),
      high = Math.max(y0, y1);
    const found = this.common.gaps.filter(([top, bottom]) => top >= low - 1 && bottom <= high + 1);
    return y0 < y1 ? found : found.reverse();
  }

  // Keep a label's far end away from other arrows, or it would seem to belong to them. Only one of several
  // parallel arrows gets a label.
  isCrossed(own, box, side) {
    const [x, y, w, h] = box,
      left = side < 0 ? x - AWAY : x - 2,
      right = x + w + (side > 0 ? AWAY : 2);
    return (
      this.common.isRoomy &&
      this.lines.some(box, other => {
        const low = Math.min(other.y0, other.y1),
          high = Math.max(other.y0, other.y1);
        if (other === own || y + h < low || y > high) return false;
        if (other.label && other.message.source === own.message.source && Math.abs(xAt(other, y) - xAt(own, y)) < AWAY)
          return true;
        const a = xAt(other, Math.max(y, low)),
          b = xAt(other, Math.min(y + h, high));
        return Math.max(a, b) > left && Math.min(a, b) < right;
      })
    );
  }
}

// ---- overview ------------------------------------------------------------------------------------

// The overview: message counts per idea over time, lost messages, and crashes.
function overviewOf(story, shown, width) {
  const scale = (width - LEFT - RIGHT) / wholeOf(story),
    bands = [];
  for (const idea in BANDS) {
    const counts = new Map(),
      lost = [];
    for (const message of shown.messages) {
      if (message.idea !== idea) continue;
      const x = Math.floor((Math.max(0, message.sent) * scale) / 3) * 3;
      counts.set(x, (counts.get(x) ?? 0) + 1);
      if (message.arrived === LOST) lost.push(x);
    }
    if (counts.size)
      bands.push({ idea, counts, lost, most: Math.max(...counts.values()), y: 4 + bands.length * (BAND + 3) });
  }
  const crashes = shown.marks.filter(mark => mark.kind === "crashed").map(mark => mark.at * scale);
  return { bands, crashes, scale, top: 0, bottom: 4 + bands.length * (BAND + 3) + 3 };
}

// The initial span. In a busy run, it holds about as many messages as fit. In a cluster, it skips an initial
// stretch that has only periodic messages.
export function stretch(story, shown) {
  const count = shown.messages.length,
    since = story.end - (shown.messages[0]?.sent ?? 0);
  if (count > ROOMY) return Math.max(20, (wholeOf(story) * ROOMY * 0.75) / count);
  return story.pulse.length && since < story.end / 2 ? Math.max(20, since * 1.05) : wholeOf(story);
}

// The window that begins at `from`, kept within the run.
export function windowAt(story, span, from) {
  const at = Math.max(0, Math.min(wholeOf(story) - span, from));
  return { from: at, to: at + span };
}
