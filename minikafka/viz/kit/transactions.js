// What the theatre needs in order to show transactions. The signs are in glyphs.js.

import { textWidth } from "./drawing.js";
import { stablePost, transactionBox } from "./glyphs.js";

// The state of each transactional batch in one log, and its last stable offset (`states_at` in viz/kit/transactions.py).
// The result is null for a log that never has a transaction.
export function transactionsAt(rows, now, start, high) {
  if (!rows.length) return null;
  const batches = [],
    markers = new Map();
  let stable = high;
  for (const [born, gone, base, end, producer, marker] of rows.toReversed()) {
    if (born > now || (gone >= 0 && gone <= now)) continue;
    if (marker) markers.set(producer, [base, marker]);
    const [offset, result] = markers.get(producer) ?? [high, "open"];
    batches.push([base, end, marker ? marker[0].toUpperCase() : result]);
    if (!marker && offset >= high) stable = Math.min(stable, base);
  }
  return {
    stable: Math.max(start, stable),
    stateOf: offset => batches.find(([base, end]) => base <= offset && offset < end)?.[2],
  };
}

// The legend for transactions is part of the picture, so that a still one has it too. Returns its height.
export function transactionLegend(p, top, width) {
  const signs = [
    ["open", "open transaction"],
    ["commit", "committed"],
    ["abort", "aborted"],
    ["C", "commit marker"],
    ["A", "abort marker"],
    ["", "last stable offset (LSO)"],
  ];
  let x = 1,
    y = top + 5;
  for (const [state, words] of signs) {
    const wide = 24 + textWidth(words, 11);
    if (x + wide > width) [x, y] = [1, y + 21];
    if (state) transactionBox(p, "committed", state, x, y, 20, 16);
    else stablePost(p, x + 16, y, y + 13);
    p.text(x + 24, y + 12, words, "ink-2", 11);
    x += wide + 7;
  }
  return y + 19 - top;
}
