// What the views draw with: parts of a motion, and large shapes.

import { textWidth } from "./drawing.js";
import { arrowHead, GROUNDS } from "./glyphs.js";

export const CENTRED = { text_anchor: "middle" };
const HEAD = { size: 7.5, overlap: 6 }; // an arrow's line ends this far inside its head
const TOMBSTONE_WIDTH = 66; // the least width of a record with room for that word
const RECORD = { padding: 2, keyPadding: 6, keyRise: 4, valueDrop: 11, aloneDrop: 5 };

export const sum = numbers => numbers.reduce((a, b) => a + b, 0);

// ---- motion ------------------------------------------------------------------------------------

// How far one part of a motion is: 0 until `progress` reaches `from`, and 1 from `to` on.
export const partOf = (progress, from, to) => (progress >= to ? 1 : Math.max(0, (progress - from) / (to - from)));

// An easing curve that starts and ends slowly.
export const smooth = part => part * part * (3 - 2 * part);

export const between = (from, to, part) => from * (1 - part) + to * part;

// The point at this part of a path of straight lines. `points` are [x, y].
export function pointAlong(points, part) {
  const lengths = points.slice(1).map(([x, y], i) => Math.hypot(x - points[i][0], y - points[i][1]));
  let rest = part * sum(lengths);
  for (const [i, length] of lengths.entries()) {
    if (rest < length) return [0, 1].map(axis => between(points[i][axis], points[i + 1][axis], rest / length));
    rest -= length;
  }
  return points.at(-1);
}

// ---- words -------------------------------------------------------------------------------------

// Shorten a key or a value in the middle until it fits, so that "order 17" and "order 18" still differ.
export function clipped(words, width, size = 14, bold = false) {
  if (textWidth(words, size, bold) <= width) return words;
  const letters = [...words];
  const number = words.match(/\d{1,6}\W{0,2}$/)?.[0] ?? "";
  const numbered = textWidth(`…${number}`, size, bold) <= width ? number.length : 0;
  for (let count = letters.length - 1; count >= Math.max(1, numbered); count--) {
    const short = `${letters.slice(0, count - numbered).join("")}…${words.slice(words.length - numbered)}`;
    if (textWidth(short, size, bold) <= width) return short.replace("……", "…");
  }
  return width >= size ? "…" : "";
}

// A label for each of these names. Different names get different labels: if two would look alike, they keep the
// letters at which they begin to differ.
export function shortNames(names, width, size = 12, bold = false) {
  const labels = names.map(name => clipped(name, width, size, bold));
  return names.map((name, i) => {
    const alike = names.filter((_, other) => labels[other] === labels[i]);
    const letters = [...name];
    const differs = letters.findIndex((letter, at) => alike.some(other => [...other][at] !== letter));
    if (differs < 2) return labels[i];
    const rests = alike.map(other => `…${[...other].slice(differs).join("")}`);
    return shortNames(rests, width, size, bold)[alike.indexOf(name)];
  });
}

// A record is [key, value], each as `text_of` in run.py gives it. This is its name in a sentence.
export function nameOf([key, value]) {
  if (value === null) return key === null ? "a record without a value" : `a tombstone for “${key}”`;
  return value ? `“${value}”` : "an empty value";
}

// Its value, or a word in place of one.
export const valueOf = ([key, value]) => value ?? (key === null ? "null" : "tombstone");
export const recordText = record => (record[0] === null ? "" : `${record[0]}: `) + valueOf(record);

// The distance between the ticks of an axis: the next of 1, 2, 5, 10, 20 and so on.
export function roundUp(least) {
  const power = 10 ** Math.floor(Math.log10(least));
  return power * [1, 2, 5, 10].find(times => times * power >= least);
}

// The unit that fits a time in µs, with its own length.
export function unitOf(us) {
  const units = { days: 864e8, hours: 36e8, minutes: 6e7 };
  return Object.entries(units).find(([, each]) => us >= 1.99 * each) ?? (us < 999500 ? ["ms", 1e3] : ["s", 1e6]);
}

// The label of a tick, such as "1 minute" or "2.5 s".
export const tickOf = (count, unit) => `${+count.toFixed(6)} ${count === 1 ? unit.replace(/(?<=..)s$/, "") : unit}`;

// A time in µs as "0.4 ms", "37 ms", "2.5 s", "35 minutes", "3 hours" or "7 days".
export function duration(us) {
  const [unit, size] = unitOf(us);
  return `${+(us / size).toFixed(us < 1e4 || unit !== "ms" ? 1 : 0)} ${unit}`;
}

// ---- shapes ------------------------------------------------------------------------------------

// A record that has just been read. GROUNDS in glyphs.js has the other looks.
export const READ = { fill: "read-soft", stroke: "read", stroke_width: 2 };

export function straightArrow(p, x0, y0, x1, y1, stroke, more = {}) {
  const part = 1 - HEAD.overlap / Math.hypot(x1 - x0, y1 - y0);
  p.line(x0, y0, x0 + (x1 - x0) * part, y0 + (y1 - y0) * part, { stroke, stroke_width: 2, ...more });
  arrowHead(p, x0, y0, x1, y1, stroke, HEAD.size);
}

// The value of a record in a box of this width, or a word in place of one.
const wordsIn = ([key, value], wide) => value ?? (key !== null && wide >= TOMBSTONE_WIDTH ? "tombstone" : "null");

// A record around the point [x, y], with its key above its value. `record` may be only a value.
export function recordAt(p, [x, y], record, { wide = 52, tall = 30, look = GROUNDS.landing } = {}) {
  const [key, value] = typeof record === "string" ? [null, record] : record;
  const words = wordsIn([key, value], wide);
  const room = wide - RECORD.padding;
  const size = [14, 12].find(each => textWidth(words, each) <= room) ?? 11;
  const style = value === null ? { font_style: "italic", ...CENTRED } : CENTRED;
  p.rect(x - wide / 2, y - tall / 2, wide, tall, { rx: 7, ...look });
  if (key !== null)
    p.text(x, y - RECORD.keyRise, `${clipped(key, wide - RECORD.keyPadding, 11)}:`, "ink-2", 11, CENTRED);
  p.text(x, y + (key === null ? RECORD.aloneDrop : RECORD.valueDrop), clipped(words, room, size), "ink", size, style);
}

// A record on its way along `points`. It is drawn only while `part` is between 0 and 1.
export function travellingRecord(p, points, part, words, options) {
  if (0 < part && part < 1) recordAt(p, pointAlong(points, smooth(part)), words, options);
}
