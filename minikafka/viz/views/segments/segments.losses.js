// What was cut off a file, and which of its bytes are on the disk.

import { fitting } from "../../kit/drawing.js";
import { DEAD } from "../../kit/glyphs.js";
import { labelsOn } from "../../kit/view.labels.js";
import { between, CENTRED } from "../../kit/view.shapes.js";
import { cutIn, drawBatch, dropOf, TALL } from "./segments.layout.js";
import { range } from "./segments.words.js";

export const LOST = { fill: "lost-soft", ...DEAD };
const BRACKET = { top: 20, depth: 4, inset: 2, baseline: 38 };
const TORN = { tooth: 6, centredFrom: 40 };

// The bytes of a torn batch that had reached the disk end in a jagged edge.
export function drawTorn(p, left, edge, y) {
  const xOf = i => Math.max(left + 2, edge - TORN.tooth * (i % 2));
  const teeth = [0, 1, 2, 3, 4].flatMap(i => ["L", xOf(i), y + TALL * (i / 4 - 0.5)]);
  p.path(["M", left + 1, y - TALL / 2, ...teeth, "H", left + 1, "Z"], { fill: "lost" });
}

export function drawCut(p, { offsets, place, bytes, torn, isLost }, y, x) {
  const [found = 0] = torn;
  const [left, edge, right] = [0, found, bytes].map(byte => x(place + byte));
  const words = fitting([`${range(...offsets)} ${isLost ? "lost" : "gone"}`], right - edge - 10, 12);
  drawBatch(p, [left, right], y, "", LOST);
  p.text((edge + right) / 2, y + 4, words, "ink", 12, CENTRED);
  if (found) drawTorn(p, left, edge, y);
}

// Which bytes of a file are on the disk, and which are or were only in the operating system's memory.
export function drawSafety(p, file, y, x, frame) {
  const { put, finish } = labelsOn(p);
  const cut = cutIn(file, frame);
  function bracket([left, right], y, wordings, stroke, aligns = [0.5, 0, 1]) {
    if (right <= left) return;
    const { top, depth, inset, baseline } = BRACKET;
    const outline = ["M", left + inset, y + top, "v", depth, "H", Math.max(left + inset, right - inset), "v", -depth];
    p.path(outline, { stroke, stroke_width: 1.5 });
    const look = align => ({ size: 12, bold: 1, align });
    aligns.some(align => put(between(left, right, align), y + baseline, wordings, `${stroke}-text`, look(align)));
  }
  if (cut) {
    const below = y + dropOf(file, frame);
    const [left, middle, right] = [0, cut.torn[1] ?? 0, cut.bytes].map(byte => x(cut.place + byte));
    bracket([left, middle], below, ["torn"], "lost", [middle - left < TORN.centredFrom ? 1 : 0.5]);
    if (cut.wasInMemory) bracket([middle, right], below, ["was only in memory", "not flushed"], "lost");
  }
  if (file.flushed) {
    const edge = x(file.flushed[1]);
    const unsafe = [edge, x(file.places.at(-1))];
    if (frame.loss) bracket(unsafe, y, ["not on the disk"], "lost");
    else bracket(unsafe, y, [frame.isOff ? "not flushed" : "only in memory"], "write");
    bracket([x(0), edge], y, ["on the disk"], "commit");
  }
  finish();
}
