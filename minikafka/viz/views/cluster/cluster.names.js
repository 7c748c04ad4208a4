// Short names that stay recognisable.

import { textWidth } from "../../kit/drawing.js";
import { shortNames } from "../../kit/view.shapes.js";

// The beginnings that a name can lose: its namespace, such as "com.acme.", and the words that another name shares.
function startsOf(name, names) {
  const starts = [...name.matchAll(/[._-](?=.*\p{L}{3})/gu)].map(({ index }) => name.slice(0, index + 1));
  const stem = each => each.replace(/\d+$/, ""); // names that differ only in their number keep their first words
  const isShared = start => names.some(other => stem(other) !== stem(name) && other.startsWith(start));
  return starts.filter(start => start.endsWith(".") || isShared(start));
}

// A label for each of these names. One that is too long loses its beginning if it can, and then its middle.
export function labelsOf(names, room, size, bold = false) {
  const rests = names.map(name => {
    const wordings = [name, ...startsOf(name, names).map(start => `…${name.slice(start.length)}`)];
    return wordings.find(words => textWidth(words, size, bold) <= room) ?? wordings.at(-1);
  });
  return shortNames(new Set(rests).size === new Set(names).size ? rests : names, room, size, bold);
}

export const labelOf = (name, ...look) => labelsOf([name], ...look)[0];
