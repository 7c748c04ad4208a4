// What the first views draw with: parts of a motion, and large shapes.

import { fitting } from "../widgets/drawing.js";
import { arrowHead, GROUNDS } from "../widgets/glyphs.js";

export const CENTRED = { text_anchor: "middle" };

// ---- motion ------------------------------------------------------------------------------------

// How far one part of a motion is: 0 until `progress` reaches `from`, and 1 from `to` on.
export const partOf = (progress, from, to) => (progress >= to ? 1 : Math.max(0, (progress - from) / (to - from)));

// An easing curve that starts and ends slowly.
export const smooth = part => part * part * (3 - 2 * part);

export const between = (from, to, part) => from * (1 - part) + to * part;

// The point at this part of a path of straight lines. `points` are [x, y].
export function pointAlong(points, part) {
  const lengths = points.slice(1).map(([x, y], i) => Math.hypot(x - points[i][0], y - points[i][1]));
  let rest = part * lengths.reduce((sum, length) => sum + length, 0);
  for (const [i, length] of lengths.entries()) {
    if (rest < length) return [0, 1].map(axis => between(points[i][axis], points[i + 1][axis], rest / length));
    rest -= length;
  }
  return points.at(-1);
}

// ---- shapes ------------------------------------------------------------------------------------

// A record that has just been read. GROUNDS in glyphs.js has the other looks.
export const READ = { fill: "read-soft", stroke: "read", stroke_width: 2 };

export function straightArrow(p, x0, y0, x1, y1, stroke, more = {}) {
  const part = 1 - 6 / Math.hypot(x1 - x0, y1 - y0);
  p.line(x0, y0, x0 + (x1 - x0) * part, y0 + (y1 - y0) * part, { stroke, stroke_width: 2, ...more });
  arrowHead(p, x0, y0, x1, y1, stroke, 7.5);
}

// A record with its value, around the point [x, y].
export function recordAt(p, [x, y], words, { wide = 52, tall = 30, look = GROUNDS.landing } = {}) {
  p.rect(x - wide / 2, y - tall / 2, wide, tall, { rx: 7, ...look });
  p.text(x, y + 5, fitting([words, words.slice(0, 1)], wide - 2, 14), "ink", 14, CENTRED);
}

// A record on its way along `points`. It is drawn only while `part` is between 0 and 1.
export function travellingRecord(p, points, part, words, options) {
  if (0 < part && part < 1) recordAt(p, pointAlong(points, smooth(part)), words, options);
}

// A log as a row of cells, each with its offset above it. `first` is the first offset, and `lookOf(offset)` may give a
// cell another look.
export function logRow(p, values, { left, top, wide, tall, first = 0, hasOffsets = true, lookOf }) {
  values.forEach((value, i) => {
    const x = left + (i + 0.5) * wide;
    recordAt(p, [x, top + tall / 2], value, { wide: wide - 4, tall, look: lookOf?.(first + i) ?? GROUNDS.committed });
    if (hasOffsets) p.text(x, top - 10, `${first + i}`, "ink", wide < 26 ? 11 : 14, { bold: 1, ...CENTRED });
  });
}

// A bar that shows how much there is of something, such as bytes. A timer is a ring: `timerRing` in glyphs.js.
export function gauge(p, x, y, wide, tall, part, idea) {
  p.rect(x, y, wide, tall, { rx: 4, fill: "surface", stroke: "edge" });
  if (part > 0) p.rect(x, y, wide * Math.min(1, part), tall, { rx: 4, fill: idea });
}
