// The layout of Offsets. It is the same in every frame, so it is made for the last step, which has the most to show.
//
//                 ┌ caption ┐
//     offset       0     1     2         numbers
//     orders-0   [tea] [pie] [   ] ← shop    tall
//                        ↑ audit reads 1 next    below

import { sum } from "../../kit/view.shapes.js";
import { axisOf, CAPTION, focusedAxisOf, marginOf, marksOf, nameOfLane, PHONE } from "./offsets.logs.js";
import { strongOf, widest } from "./offsets.logs.js";
import { NOTE, readersIn, recordsOf, tailOf } from "./offsets.readers.js";

const HEIGHT = 390; // for everything
export const ORDER = 104; // the height of the rows "sent" and "got"
const LEGEND = 50;
// The most height of a log, and the heights of its offsets and of each of its readers. An only log is larger.
const ONLY_LOG = { mostTall: 52, numbers: 21, line: 36 };
const SEVERAL_LOGS = { mostTall: 42, numbers: 15, line: 25 };
const LEAST_TALL = 22; // of a log with its readers below it
const LANE_GAP = 10;
// The width of a cell. `named` and `namedOnPhone` are for the built-in story, whose orders have up to four letters.
const CELL = { usual: 104, padding: 16, named: 52, namedOnPhone: 38, leastNumbered: 16 };
const WRITER = { leastWide: 62, padding: 8, mostShare: 0.2 }; // the arrow from the writer, on the right of a log
const TAIL = { gap: 10, denseGap: 12, mostShare: 0.4 }; // the words on the right of a thin log
const DENSE = { leastPitch: 15, mostPitch: 56, gapShare: 0.25, gapShareWithLags: 0.42, mostCaptions: 3 };

export const writersOf = ({ writers }) => (writers.length > 2 ? `${writers.length} clients` : writers.join(", "));

// The offset that an act of the built-in story has read, or has gone back to.
const focusOf = ({ kind, rows: [row] }) => ({ read: row.touched[0], seek: 0 })[kind];

// The scale of all logs, with this much `room` on their right. Only the built-in story has a `key`.
function axisBefore(room, { lanes, steps, key }, left, width) {
  const count = Math.max(...lanes.map(({ end }) => end)) + 1;
  const texts = steps.at(-1).rows.flatMap(row => row.records.flat());
  const most = Math.max(CELL.usual, widest(texts, 14) + CELL.padding);
  if (!key) return axisOf(count, left, width - room, most);
  if (width > PHONE) return focusedAxisOf(count, left, width - room, [CELL.named, most], count);
  return focusedAxisOf(count, left, width - room, [CELL.namedOnPhone, most], focusOf(steps.at(-1)) ?? count);
}

// What does not depend on the room: the lanes' names, and the colours of readers.
function basicsOf({ lanes, legend }, rows, width) {
  const isLarge = lanes.length === 1;
  const names = isLarge && !lanes[0].index ? [lanes[0].topic] : lanes.map(nameOfLane);
  const isColoured = legend.length > 0; // readers have their colours only if keys and transactions have none
  return {
    isLarge,
    isColoured,
    margin: marginOf(names, width),
    hasGroups: new Set(rows.flatMap(readersIn).map(({ group }) => group)).size > 1,
    toneOf: colour => (isColoured ? "ink" : strongOf(colour)),
  };
}

// Lanes that share the `height`, with their readers below them.
function roomyLayout(film, rows, { isLarge, margin }, captions, [width, height]) {
  const sizes = isLarge ? ONLY_LOG : SEVERAL_LOGS;
  const writers = [...new Set(rows.map(writersOf).filter(Boolean))];
  const hasWriters = width > PHONE && (isLarge || writers.length > 1);
  const writerRoom = Math.max(WRITER.leastWide, widest(writers, 12, true) + WRITER.padding);
  const full = axisBefore(hasWriters ? Math.min(width * WRITER.mostShare, writerRoom) : 2, film, margin.left, width);
  const isNumbered = full.wide >= CELL.leastNumbered;
  const axis = isNumbered ? full : axisBefore(widest(rows.map(recordsOf), 12) + TAIL.gap, film, margin.left, width);
  const numbers = isNumbered ? sizes.numbers : 0;
  // Commits and kills get room of their own, so that the logs look the same before and after them.
  const shared = rows.map(row => row.readers.length * sizes.line + row.losses.length * NOTE + LANE_GAP);
  const below = rows.map((row, at) => shared[at] + (row.commits.length + row.kills.length) * NOTE);
  const tall = Math.min(sizes.mostTall, (height - sum(captions) - sum(shared)) / rows.length - numbers);
  return { axis, tall, line: sizes.line, numbers, captions, below, hasWriters };
}

// Lanes with their readers as words beside them.
function denseLayout(film, rows, { margin }, captions, [width, height]) {
  const captioned = captions.filter(Boolean).length;
  const sharesCaption = captioned > DENSE.mostCaptions;
  const pitch = Math.min(DENSE.mostPitch, (height - CAPTION * (sharesCaption ? 1 : captioned)) / rows.length);
  const gap = pitch * (rows.some(row => row.readers.length) ? DENSE.gapShareWithLags : DENSE.gapShare);
  const tails = rows.map(row => tailOf(row)[0]);
  return {
    isDense: true,
    axis: axisBefore(Math.min(width * TAIL.mostShare, widest(tails, 12) + TAIL.denseGap), film, margin.left, width),
    tall: pitch - gap,
    numbers: 0,
    sharesCaption,
    captions: sharesCaption ? rows.map((_, at) => (at ? 0 : CAPTION)) : captions,
    below: rows.map(() => gap),
  };
}

// The largest lanes that fit. `captions` and `below` have the room above and below each log.
export function layoutOf(film, width) {
  const { rows } = film.steps.at(-1);
  const spare = HEIGHT - (film.order.length ? ORDER : 0) - (film.legend.length ? LEGEND : 0);
  const size = [width, Math.max(spare, rows.length * DENSE.leastPitch)];
  // The built-in story keeps room for a caption, so that its buttons never move.
  const captions = rows.map(row => (film.key || marksOf(row).length ? CAPTION : 0));
  const basics = basicsOf(film, rows, width);
  const roomy = roomyLayout(film, rows, basics, captions, size);
  return { ...basics, ...(roomy.tall >= LEAST_TALL ? roomy : denseLayout(film, rows, basics, captions, size)) };
}
