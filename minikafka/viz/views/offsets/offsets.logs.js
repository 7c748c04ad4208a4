// A log with its readers, as Offsets and Groups draw it. logs.py describes a `lane`, and its `row` at each step.
//
// A long log shows only some records. Each run of the others is one column, which says how many they are.

import { fitting, textWidth, thousands } from "../../widgets/drawing.js";
import { CENTRED, READ, recordAt } from "../view.shapes.js";
import { bracket, GROUNDS } from "../../widgets/glyphs.js";

const BOLD = { stroke: "ink", stroke_width: 2.5 };
// The look of a cell with a mark, and its wordings.
const MARKS = {
  deleted: [GROUNDS.gone, "deleted", "gone"],
  marker: [{ ...GROUNDS.written, rx: 14 }, "marker"],
  aborted: [GROUNDS.written, "aborted", "abort"],
  open: [GROUNDS.written, "still open", "open"],
  copy: [{ ...GROUNDS.landing, ...BOLD }, "copy"],
  again: [{ ...READ, ...BOLD }, "read again", "again"],
  moved: [{ ...GROUNDS.committed, ...BOLD }, "key moves", "moves"],
};

// The first offset of each column, if `count` records have their own. The last column is the free slot.
function columnsOf({ offsets, end }, count) {
  const edges = offsets.slice(0, count).flatMap(offset => [offset, offset + 1]);
  return [...new Set([0, end, ...edges])].sort((a, b) => a - b);
}

// An axis for each lane, which is the same at every step. `x(offset)` is the left edge of its column.
export function axesOf({ lanes, steps }, left, right) {
  const cells = steps.at(-1).rows.flatMap(row => Object.values(row.cells));
  const texts = cells.flatMap(({ record }) => record).map(text => textWidth(text ?? "", 11) + 6);
  const longest = Math.max(...lanes.map(({ end }) => end));
  const needed = Math.max(30, textWidth(`${longest}`, 14, true) + 8, ...texts);
  const room = right - left;
  const least = room / (longest + 1) >= 50 ? 50 : Math.min(needed, Math.max(44, room / 8));
  const all = lanes.map(lane => {
    let count = lane.offsets.length;
    while (count > 0 && columnsOf(lane, count).length * least > room) count--;
    return columnsOf(lane, count);
  });
  const wide = Math.min(Math.max(70, needed * 1.3), ...all.map(columns => room / columns.length));
  return all.map(columns => {
    function x(offset) {
      const at = Math.max(
        0,
        columns.findLastIndex(first => first <= offset),
      );
      return left + wide * at;
    }
    const edge = offset => x(offset) + (columns.includes(offset) ? 0 : wide - 2);
    return { columns, wide, x, edge, middle: offset => x(offset) + wide / 2 };
  });
}

// The cells of a row, with their offsets above them. A mark is written inside a tall cell.
export function drawLog(p, { start, end, cells }, { columns, wide, x, middle }, top, tall) {
  const size = tall > 50 ? 14 : 11;
  const number = (offset, colour) =>
    p.text(middle(offset), top - size + 8, fitting([`${offset}`], wide, size, true), colour, size, {
      bold: 1,
      ...CENTRED,
    });
  const box = (offset, look) => p.rect(x(offset) + 2, top, wide - 4, tall, { rx: 7, ...look });
  columns.forEach((offset, i) => {
    const count = Math.min(end, columns[i + 1] ?? end) - offset;
    if (count <= 0) return;
    if (count > 1 || !cells[offset]) {
      const words = offset + count <= start ? "gone" : "more";
      p.text(middle(offset), top + tall / 2 - 2, thousands(count), "ink-2", 11, CENTRED);
      return p.text(middle(offset), top + tall / 2 + 10, words, "ink-2", 11, CENTRED);
    }
    const { record, mark, of, just, by } = cells[offset];
    const plain =
      just === "read"
        ? [READ, "just read", "read"]
        : [just ? GROUNDS.landing : by?.length ? { ...READ, stroke_width: 1 } : GROUNDS.committed];
    const [look, ...wordings] = MARKS[mark] ?? plain;
    const words = tall > 40 && fitting(mark === "copy" ? [`copy of ${of}`, ...wordings] : wordings, wide - 2, 11);
    box(offset, look);
    recordAt(p, [middle(offset), top + tall / 2 - (words ? 6 : 0)], record, { wide: wide - 4, look: { fill: "none" } });
    p.text(middle(offset), top + tall - 4, words, "ink-2", 11, CENTRED);
    number(offset, offset < start ? "ink-3" : "ink");
  });
  if (start > 0 && columns.includes(start)) bracket(p, x(start), top - 2, top + tall + 2);
  if (!columns.includes(end)) return;
  box(end, { fill: "none", stroke: "write", stroke_dasharray: "4 3" });
  number(end, "write-text");
}

// A committed offset: a post before its record. The flag at its `tip` points back at the records that are done.
export function commitPost(p, x, foot, tip) {
  const side = 9 * Math.sign(foot - tip);
  p.line(x, foot, x, tip, { stroke: "commit", stroke_width: 2.5 });
  p.path(["M", x, tip, "L", x - 9, tip + side / 2, "L", x, tip + side, "Z"], { fill: "commit" });
}
