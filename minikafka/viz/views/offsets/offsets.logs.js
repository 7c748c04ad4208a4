// Logs, as Offsets and Groups draw them. logs.py describes a `lane`, and its `row` at each step.
//
// All logs of a picture share one scale. As they get longer, a record is a cell with its name, then a cell without one,
// and then a part of a stripe. Only the built-in story of Offsets has a scale on which a few records stay wide.

import { fitting, plural, textWidth, thousands } from "../../kit/drawing.js";
import { CENTRED, clipped, recordAt, shortNames, sum } from "../../kit/view.shapes.js";
import { DEAD, GROUNDS, whoLook } from "../../kit/glyphs.js";

export const KEYED = 32; // the least height of a cell with its key
export const CAPTION = 24; // the height of the words above marked records
const NAMED = 22; // the least width of a cell with a name
const SEPARATE = 7; // and of any cell
export const MARKER = 50; // and of a marker with its whole word
const THIN = 8; // the width of a record out of focus, while there is room for that
const FOCUSED = 4; // the least number of wide cells, which may include the free slot
export const PHONE = 500; // a narrower picture has smaller and fewer labels
const LANE_NAMES = { least: 40, gap: 12, share: 0.28, shareOnPhone: 0.22, mostLarge: 8 };
const TALL_FOR = { cells: 14, values: 18, keys: KEYED, signs: 40 }; // the least height of a log that shows these
const ROOMY = 44; // wider cells have a wider gap between them
const PILL = { tall: 18, padding: 14, rise: 8 };
const FLAG = 8; // the size of a commit's flag
const DASHED = { stroke_dasharray: "4 3" };
const LOST = { fill: "lost-soft", ...DEAD };

// How a mark changes a record's look, and what its caption says, longest first. The most surprising marks come first.
const MARKS = {
  missing: {
    look: LOST,
    tone: "lost-text",
    words: (n, topic) => [`${n} committed, but not in ${topic}`, `${n} missing`],
  },
  expired: {
    look: LOST,
    tone: "lost-text",
    words: (n, who = "the group") => [`${n} deleted before ${who} got there`, `${n} deleted unread`],
  },
  copy: { tone: "ink", words: n => [`${n} written again`] },
  equal: {
    tone: "ink",
    words: n => [`${n} equal to ${parseInt(n) > 1 ? "earlier ones" : "an earlier one"}`, `${n} equal`],
  },
  again: { tone: "ink", words: (n, _, times) => [`${n} read ${times}`, `${n} read again`] },
  dirty: {
    tone: "ink",
    words: (n, who = "the group") => [`${n} aborted, but read by ${who}`, `${n} aborted, but read`],
  },
  skipped: {
    look: { fill: "surface" },
    tone: "ink",
    words: (n, who = "the group") => [`${n} skipped by ${who}`, `${n} skipped`],
  },
  open: {
    look: { stroke_width: 2.5, ...DASHED },
    tone: "ink",
    words: n => [`${n} in an open transaction`, `${n} open`],
  },
  late: { tone: "ink", words: n => [`${n} written out of order`, `${n} out of order`] },
  moved: { tone: "ink", words: n => [`${plural(n, "key")} moved after the topic grew`, `${plural(n, "key")} moved`] },
  aborted: { look: { fill: "surface" }, words: n => [`${n} aborted`] },
  compacted: { look: GROUNDS.gone, words: n => [`${n} removed by compaction`, `${n} removed`] },
  deleted: { look: GROUNDS.gone, words: n => [`${n} deleted`] },
  unread: { look: { fill: "surface" } },
};

export const countOf = stripes => sum(stripes.map(it => it.end - it.first));
export const nameOfLane = ({ topic, index }) => `${topic}-${index}`;
export const strongOf = colour => (colour ? `who-${colour}` : "edge");
export const widest = (texts, size, bold) => Math.max(0, ...texts.map(text => textWidth(text ?? "", size, bold)));

// The lanes' labels, and where the logs begin.
export function marginOf(names, width) {
  const { least, gap, share, shareOnPhone, mostLarge } = LANE_NAMES;
  const size = width < PHONE || names.length > mostLarge ? 11 : 13;
  const labels = shortNames(names, width * (width < PHONE ? shareOnPhone : share), size, true);
  return { labels, size, left: Math.max(least, widest(labels, size, true)) + gap };
}

// The scale for this many offsets. `x(offset)` is a record's left edge.
export function axisOf(count, left, right, most) {
  const wide = Math.min(most, (right - left) / Math.max(1, count));
  const x = offset => left + wide * Math.min(count, Math.max(0, offset));
  return { wide, x, middle: offset => x(offset + 0.5), isNamed: wide >= NAMED };
}

// A scale on which the offset `focus` and its neighbours are at least `least` wide, because the others get thin. The three
// `parts` are scales of their own, for the offsets from `first` up to `end`. The second is the wide one.
export function focusedAxisOf(count, left, right, [least, most], focus) {
  const room = right - left;
  if (count * least <= room) return axisOf(count, left, right, most);
  const named = Math.max(FOCUSED, Math.floor((room - count * THIN) / (least - THIN)));
  const first = Math.min(count - named, focus - (focus % named));
  const thin = (room - named * least) / (count - named);
  const x = offset => {
    const at = Math.min(count, Math.max(0, offset));
    return left + thin * at + (least - thin) * Math.min(named, Math.max(0, at - first));
  };
  const partOf = (first, end, wide) => {
    return { first, end, wide, x, middle: offset => x(offset + 0.5), isNamed: wide >= NAMED };
  };
  const parts = [partOf(0, first, thin), partOf(first, first + named, least), partOf(first + named, count, thin)];
  return { ...parts[1], parts };
}

// Light words on a dark ground, around the point [x, y].
function pill(p, x, y, words, fill = "ink") {
  const wide = Math.max(PILL.tall, textWidth(words) + Math.min(PILL.padding, words.length * 4));
  p.rect(x - wide / 2, y - PILL.tall / 2, wide, PILL.tall, { rx: 6, fill });
  p.text(x, y + 4, words, "inv", 12, CENTRED);
}

// One record, or a whole stripe. The upper half of a record that two members have read has the first one's colour.
function drawBox(p, { colour = 0, former = colour, mark }, [x, y, wide, tall], look) {
  const rx = Math.min(wide, tall) / (mark === "marker" ? 2 : 6);
  p.rect(x, y, wide, tall, { rx, ...look });
  if (former !== colour) {
    const fill = look.stroke ? whoLook(former).fill : strongOf(former);
    p.rect(x, y, wide, tall / 2, { rx: look.rx ?? rx, fill });
    p.rect(x, y, wide, tall, { rx, ...look, fill: "none" });
  }
  if (mark === "aborted") p.line(x + 1, y + tall - 2, x + wide - 1, y + 2, { stroke: strongOf(colour) });
}

function drawStripe(p, stripe, axis, [top, tall], isSolid) {
  const { first, end, colour, mark, times } = stripe;
  const wide = (end - first) * axis.wide;
  const special = MARKS[mark]?.look;
  const solid = { fill: mark === "marker" ? "ink" : strongOf(colour), fill_opacity: colour ? 0.8 : 0.5 };
  const isOutlined = special || !(isSolid || mark === "marker");
  const look = isOutlined ? { ...whoLook(colour), ...special, stroke_width: Math.min(1.2, wide / 4) } : solid;
  drawBox(p, stripe, [axis.x(first), top, wide, tall], { ...look, rx: 0 });
  if (times) p.rect(axis.x(first), top, wide, tall, { fill: "ink", fill_opacity: MARKS[mark] ? 0.2 : 0.08 });
}

// Whether enough of a text fits into this width to mean something.
export function isLegible(text, wide) {
  const short = clipped(text ?? "", wide, 11);
  return !text || short === text || short.length > Math.min(5, Math.max(1, text.length - 3));
}

// The parts of these stripes from the offset `first` up to `end`.
export const stripesWithin = (stripes, first, end) =>
  stripes
    .map(it => ({ ...it, first: Math.max(it.first, first), end: Math.min(it.end, end) }))
    .filter(it => it.first < it.end);

// As much of a record as is legible in a cell of this size.
export function legiblePartOf([key, value], wide, tall) {
  if (tall < TALL_FOR.values) return [null, ""];
  const shownKey = tall >= TALL_FOR.keys && isLegible(key, wide - 6) ? key : null;
  if (isLegible(value, wide - 2)) return [shownKey, value];
  return [shownKey, shownKey ? "…" : ""];
}

// A cell's key and value, and the sign of a record that is there more than once.
function labelCell(p, { mark, times }, [key, value], axis, [x, top, wide, tall]) {
  const words = mark === "marker" && axis.wide < MARKER ? value[0].toUpperCase() : value;
  recordAt(p, [x, top + tall / 2], legiblePartOf([key, words], wide, tall), { wide, look: { fill: "none" } });
  const sign = mark === "equal" || mark === "earlier" ? "=" : `×${times}`;
  if (times && mark !== "again" && tall >= TALL_FOR.signs) pill(p, x, top + tall + 1, sign);
}

function cellLookOf({ colour, mark, times }, axis) {
  const look = { ...whoLook(colour), ...MARKS[mark]?.look, ...(times && { stroke: "ink" }) };
  if (mark === "marker") look.fill = axis.isNamed ? "surface" : "ink-2";
  return look;
}

function drawCells(p, stripe, records, axis, [top, tall], { hasName, lookAt }) {
  const gap = axis.wide > ROOMY ? 4 : 2;
  const wide = axis.wide - gap;
  const look = cellLookOf(stripe, axis);
  const isLabelled = axis.isNamed && tall >= TALL_FOR.values && hasName(stripe);
  for (let offset = stripe.first; offset < stripe.end; offset++) {
    const x = axis.middle(offset);
    drawBox(p, stripe, [x - wide / 2, top, wide, tall], { ...look, ...lookAt?.(offset) });
    if (isLabelled && records[offset]) labelCell(p, stripe, records[offset], axis, [x, top, wide - gap + 1, tall]);
  }
}

// `hasName(stripe)` says whether its cells show their records. `lookAt(offset)` may highlight a cell.
// Keys often alternate, and outlines would hide their colours, so such a log `isSolid`.
export function drawLog(p, row, axis, [top, tall], options) {
  if (axis.parts) {
    for (const part of axis.parts) {
      const stripes = stripesWithin(row.stripes, part.first, part.end);
      drawLog(p, { ...row, stripes }, part, [top, tall], { ...options, hasName: () => part === axis.parts[1] });
    }
    return;
  }
  const isThin = axis.wide < SEPARATE || (tall < TALL_FOR.cells && !row.records.length);
  for (const stripe of row.stripes)
    if (isThin) drawStripe(p, stripe, axis, [top, tall], options.isSolid);
    else drawCells(p, stripe, row.records, axis, [top, tall], options);
}

const layersOf = row => [...row.stripes, ...row.covered];

// The marks of these rows that have a caption.
export const marksOf = (...rows) =>
  Object.keys(MARKS).filter(mark => MARKS[mark].words && rows.flatMap(layersOf).some(it => it.mark === mark));

// A line at `y` over each marked stripe.
export function drawMarks(p, row, axis, y) {
  for (const { first, end, mark } of layersOf(row)) {
    const fill = MARKS[mark]?.tone;
    if (fill) p.rect(axis.x(first), y - 1.5, Math.max(2, axis.x(end) - axis.x(first)), 3, { fill });
  }
}

// Finds free places in one line of labels.
export class Line {
  constructor(left, right) {
    this.taken = [
      [-Infinity, left],
      [right, Infinity],
    ];
  }

  // Returns the free centre that is nearest to `x`, unless that is out of `reach`.
  take(x, wide, reach = Infinity) {
    const half = wide / 2;
    const isFree = at => this.taken.every(([from, to]) => at + half <= from || to <= at - half);
    const places = [x, ...this.taken.flatMap(([from, to]) => [from - half - 1, to + half + 1])];
    const free = places.filter(at => Math.abs(at - x) < reach && isFree(at));
    const [best] = free.sort((a, b) => Math.abs(a - x) - Math.abs(b - x));
    if (best) this.taken.push([best - half - 3, best + half + 3]);
    return best;
  }
}

export const lineOf = (p, axis, right) => new Line(p.width < PHONE ? 0 : axis.x(0), right);

// The wordings of the caption for the `stripes` that have one of a picture's `marks`, longest first.
function captionsOf(mark, stripes, marks, axis) {
  const { detail } = stripes[Math.floor(stripes.length / 2)];
  const count = mark === "deleted" && marks.includes("expired") ? `${countOf(stripes)} more` : countOf(stripes);
  const most = Math.max(...stripes.map(it => it.times));
  const upTo = stripes.some(it => it.times < most) ? "up to " : "";
  const times = most === 2 ? "twice" : `${upTo}${most} times`;
  const from = stripes.some(it => it.detail !== detail) ? -1 : 0; // only the last wording has no detail
  // Above the numbers of single records, a bare count would look like an offset.
  const hasNoun = axis.isNamed && mark !== "moved" && marks.length === 1;
  const amounts = hasNoun ? [plural(count, "record"), count] : [count];
  return amounts.flatMap(amount => MARKS[mark].words(amount, detail, times).slice(from));
}

// What the marks of these rows mean, above `y`, in the free places of the `line`.
export function drawCaptions(p, rows, axis, y, right = p.width, line = lineOf(p, axis, right)) {
  const all = rows.flatMap(layersOf);
  const marked = mark => all.filter(it => it.mark === mark);
  const isToldTwice = mark => mark === "aborted" && countOf(marked(mark)) === countOf(marked("dirty"));
  const marks = marksOf(...rows).filter(mark => !isToldTwice(mark));
  // Deleted records are at the left edge, where their words cannot give way.
  if (p.width >= PHONE && marks.at(-1) === "deleted") marks.unshift(marks.pop());
  const room = (right - axis.x(0)) / marks.length - PILL.padding - 4;
  for (const mark of marks) {
    const { tone } = MARKS[mark];
    const stripes = marked(mark);
    const { first, end } = stripes[Math.floor(stripes.length / 2)];
    const wordings = captionsOf(mark, stripes, marks, axis).map(it => (rows.length > 1 ? `in all: ${it}` : it));
    const text = fitting(wordings, room) || wordings.at(-1);
    const wide = textWidth(text) + PILL.padding;
    // Plain words have no line above their records, so they must stand there themselves.
    const reach = tone ? Infinity : (wide + axis.x(end) - axis.x(first)) / 2;
    const x = line.take(axis.x((first + end) / 2), wide, reach);
    if (!x) continue;
    if (tone) pill(p, x, y - PILL.rise, text, tone);
    else p.text(x, y - 3, text, "ink", 12, CENTRED);
  }
}

// The size of a log whose records are too thin to count.
export function sizeOf({ stripes }) {
  const kept = stripes.filter(it => !["deleted", "expired", "compacted", "marker"].includes(it.mark));
  return thousands(countOf(kept));
}

// A committed offset: a post before its record. The flag at its `tip` points back at the records that are done.
export function commitPost(p, x, foot, tip) {
  const size = Math.min(FLAG, Math.abs(foot - tip) / 2);
  const side = size * Math.sign(foot - tip);
  p.line(x, foot, x, tip, { stroke: "ink", stroke_width: 2 });
  p.path(["M", x, tip, "L", x - size, tip + side / 2, "L", x, tip + side, "Z"], { fill: "ink" });
}
