// Where Cluster draws its columns and rows. A narrow picture has no margins for the clients, and writes their names
// beside the arrows instead.

import { between, smooth } from "../view.shapes.js";

const NARROW = 560;
const MARGIN = { producers: 92, readers: 122 };
const HEAD = 42; // a broker's name and state
const BOX = { tall: 40, inset: 7, narrowInset: 2 };
const PITCH = { roomy: 68, tight: 60, narrow: 88 };
const ROOMY_ROWS = 4;
const WIDEST_COLUMN = 230;

function columnsOf(snapshot, left, right, gap) {
  const names = Object.keys(snapshot.brokers);
  const pitch = Math.min(WIDEST_COLUMN, (right - left + gap) / names.length);
  const start = (left + right + gap - pitch * names.length) / 2;
  return Object.fromEntries(names.map((name, i) => [name, { x: start + i * pitch, wide: pitch - gap }]));
}

function pitchOf(isNarrow, rows) {
  if (isNarrow) return PITCH.narrow;
  return rows > ROOMY_ROWS ? PITCH.tight : PITCH.roomy;
}

export class Layout {
  tall = BOX.tall;

  constructor(film, width, { step, next, part }) {
    this.isNarrow = width < NARROW;
    this.left = film.hasProducers && !this.isNarrow ? MARGIN.producers : 1;
    this.right = width - (film.hasReaders && !this.isNarrow ? MARGIN.readers : 1);
    this.inset = this.isNarrow ? BOX.narrowInset : BOX.inset;
    this.pitch = pitchOf(this.isNarrow, film.names.length);
    this.bottom = HEAD + this.pitch * Math.max(1, film.names.length);
    this.part = part;
    this.eased = smooth(part);

    const gap = this.isNarrow ? 3 : 9;
    const [before, after] = [step, next].map(({ snapshot }) => columnsOf(snapshot, this.left, this.right, gap));
    this.columns = {};
    for (const [name, to] of Object.entries(part ? after : before)) {
      const from = before[name] ?? { x: this.right, wide: 0 }; // a new broker unfolds at the right edge
      this.columns[name] = { x: this.glide(from.x, to.x), wide: this.glide(from.wide, to.wide) };
    }
  }

  glide(from, to) {
    return between(from ?? to, to ?? from, this.eased);
  }

  // The upper edge of the boxes in the row with this index.
  topOf(index) {
    return HEAD + this.pitch * index + (this.pitch - BOX.tall) / 2;
  }

  // The box of a replica, unless its broker is left out.
  boxOf(broker, index) {
    const column = this.columns[broker];
    return column && { x: column.x + this.inset, y: this.topOf(index), wide: column.wide - 2 * this.inset };
  }
}
