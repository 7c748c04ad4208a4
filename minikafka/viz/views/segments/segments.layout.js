// Where the files and their batches are, and the box of a batch.

import { textWidth } from "../../kit/drawing.js";
import { between, CENTRED, sum } from "../../kit/view.shapes.js";

export const TALL = 28; // of a batch
export const MARGIN = 8; // to the right of a full file
export const NAME_LEFT = 14;
const NARROW_BELOW = 480; // in a narrow picture, a file's name stands above it
const WIDE = { left: 112, spare: 1.16 };
const NARROW = { left: 17, spare: 1.08 };
const RUNWAY = 1.04; // the room for a batch at the end of a closing file, compared with what both need
const HEIGHTS = { heading: 26, ruler: 108, aboveMiddle: 37, belowMiddle: 22, notes: 22, hops: 20, dropped: TALL + 32 };
const BOX = { gap: 1.5, radius: 7, padding: 12, tightPadding: 4, baseline: 5 };

// The bytes that a row must have room for if a batch is to stand at the end of each file that it closes.
function overflowOf({ files }) {
  const ends = files.slice(1).map(({ places }, row) => files[row].places.at(-1) + (places[1] ?? 0));
  return RUNWAY * Math.max(0, ...ends);
}

const sizesOf = files => files.map(({ places }) => places.at(-1));

// A row is as wide as a full file, unless all files are much smaller. A replay is `zoomed` out, from 0 to 1, so that
// there is room for the files that only borrow a row and, if it `hasRunway`, for a batch beyond a closing file.
export function scaleOf({ files, steps, limit }, width, zoomed = 0, hasRunway = true) {
  const drawn = steps.flatMap(step => step.files);
  const lasting = drawn.filter(({ base }) => files.some(file => file.base === base));
  const most = Math.max(1, ...sizesOf(lasting), ...steps.map(({ cut }) => (cut ? cut.place + cut.bytes : 0)));
  const isNarrow = width < NARROW_BELOW;
  const { left, spare } = isNarrow ? NARROW : WIDE;
  const stillBytes = most * 3 > limit ? Math.max(most, limit) : most * spare;
  const overflows = steps.filter(({ kind }) => hasRunway && kind === "open").map(overflowOf);
  const bytes = between(stillBytes, Math.max(stillBytes, ...sizesOf(drawn), ...overflows), zoomed);
  const x = byte => between(left, width - MARGIN, Math.min(1, byte / bytes));
  return { x, left, isNarrow, room: Math.min(bytes, limit), limit };
}

export const cutIn = (file, { cut }) => (!file.deleted && cut?.base === file.base ? cut : null);

// If new records have taken the place of those that were cut off, the old ones are drawn this far below them.
export function dropOf(file, frame) {
  const cut = cutIn(file, frame);
  return cut && (frame.arrival || frame.end > cut.offsets[0]) ? HEIGHTS.dropped : 0;
}

const isSearchIn = (log, offset) => offset !== null || "timeSearch" in log;
const hasLoss = ({ recovery, steps }) => recovery || steps.some(({ cut, files }) => cut || files.at(-1)?.flushed);

// The middle of the row of each of the `files`, and the picture's height. A file has room only for what some step draws
// in it. The index is drawn in a search, or if the picture has no other subject. There is room for at least `leastRows`.
export function layoutOf({ log, offset, leastRows = 0 }, width, files = log.files) {
  const hasRuler = 0 in log.rulers;
  const isSearch = isSearchIn(log, offset);
  const hasIndex = isSearch || !(hasRuler || hasLoss(log));
  const extra = isSearch && width < NARROW_BELOW ? HEIGHTS.hops : 0; // the stages and the hops each need their own line
  const hasNotes = (file, step) =>
    file.flushed || cutIn(file, step) || (hasIndex && file.entries) || isSearch || log.recovery;
  const plainHeight = HEIGHTS.aboveMiddle + HEIGHTS.belowMiddle + extra;
  const rowHeights = {}; // by the offset in a file's name
  for (const step of log.steps)
    for (const file of step.files) {
      const needed = plainHeight + dropOf(file, step) + (hasNotes(file, step) ? HEIGHTS.notes : 0);
      rowHeights[file.base] = Math.max(needed, rowHeights[file.base] ?? 0);
    }
  const top = HEIGHTS.heading + extra + (hasRuler ? HEIGHTS.ruler : 0);
  const bottomOf = rows => top + sum(rows.map(({ base }) => rowHeights[base]));
  const middles = files.map((_, row) => bottomOf(files.slice(0, row)) + HEIGHTS.aboveMiddle + extra);
  const spare = Math.max(0, leastRows - log.files.length) * (plainHeight + HEIGHTS.notes);
  return { middles, height: Math.max(...log.steps.map(step => bottomOf(step.files))) + spare, hasIndex, extra };
}

// A filled rectangle of which this `part` has drained away.
export function drawDraining(p, [x, y, wide, tall], part, look) {
  if (part < 1) p.rect(x, y + tall * part, wide, tall * (1 - part), look);
}

// The box of a batch. With `draining`, it still has some of its old `fill`, of which a `part` has gone.
export function drawBatch(p, [left, right], y, words, look, draining) {
  const wide = right - left;
  const gap = Math.min(BOX.gap, wide / 8);
  const paddingFor = size => (words.includes(" ") || size > 11 ? BOX.padding : BOX.tightPadding);
  const size = [14, 11].find(each => textWidth(words, each) <= wide - paddingFor(each));
  const box = [left + gap, y - TALL / 2, Math.max(1, wide - 2 * gap), TALL];
  const rx = Math.min(BOX.radius, wide / 5);
  p.rect(...box, { rx, ...look });
  if (draining) drawDraining(p, box, draining.part, { rx, fill: draining.fill });
  if (size) p.text(left + wide / 2, y + BOX.baseline, words, "ink", size, CENTRED);
}
