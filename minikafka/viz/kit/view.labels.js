// Labels that give way to each other.

import { textWidth } from "./drawing.js";
import { clipped } from "./view.shapes.js";

const LINE = 12; // labels that are this far above each other do not touch
const GAP = 4; // the least room between two labels in a line
const HEADING = { gap: 8, spare: 14, largeFrom: 90 };

// By how much a text may be wider than its estimate. Capitals and bold fonts vary most.
function marginOf(words, isBold) {
  if (/[A-Z_]{6}/.test(words)) return 1.15;
  return isBold ? 1.08 : 1;
}

// `put` draws the first of its wordings that fits into `room` and touches no earlier label, and says whether one did.
// `finish` lifts all labels above the other shapes. A `heading` stands to the left of `axisLeft`.
export function labelsOn(p, axisLeft) {
  const placed = [];
  function put(x, y, wordings, colour, { size = 11, align = 0, from = 0, room = p.width, ground, ...more } = {}) {
    return wordings.filter(Boolean).some(words => {
      const wide = textWidth(words, size, more.bold) * marginOf(words, more.bold);
      const left = Math.max(from, Math.min(x - wide * align, p.width - wide));
      const touches = it => Math.abs(it.y - y) < LINE && left < it.right + GAP && it.left < left + wide + GAP;
      if (wide > room || placed.some(touches)) return false;
      const text_anchor = ["start", "middle", "end"][2 * align];
      const draw = () => {
        // The ground hides a line, also between words.
        if (ground) p.rect(left - 3, y - size + 2, wide + 6, size, { fill: ground });
        p.text(left + wide * align, y, words, colour, size, { text_anchor, ...more });
      };
      return placed.push({ left, right: left + wide, y, draw });
    });
  }
  function heading(y, ...wordings) {
    const room = axisLeft - HEADING.gap;
    const look = { size: room < HEADING.largeFrom ? 12 : 13, bold: 1, room };
    put(0, y, [...wordings, clipped(wordings.at(-1), room - HEADING.spare, look.size, true)], "ink", look);
  }
  return { put, heading, finish: () => p.group(() => placed.forEach(({ draw }) => draw())) };
}
