// Where Cluster draws its columns and rows. A narrow picture has no margins for the clients, and writes their names
// beside the arrows instead.

import { textWidth, thousands } from "../../kit/drawing.js";
import { between, smooth } from "../../kit/view.shapes.js";

const NARROW = { least: 560, margins: 210, column: 76 };
const MOST_BROKERS = 6;
const TOPIC = { wide: 72, widest: 140, gap: 6, column: 100 }; // it has a column if each broker keeps this width
const RACK = 18; // the room for a rack's name
const MARGIN = { producers: 92, readers: 122, more: 44 }; // with few brokers, long names get `more`
const FEW_BROKERS = 4;
const NAME_ROOM = 72;
const HEAD = 42; // a broker's name and state
const BOX = { tall: 38, inset: 7, narrowInset: 2 };
const PITCH = { roomy: 68, tight: 60, narrow: 88 };
const ROOMY_ROWS = 4;
const WATCHED = { pitch: 46, narrowPitch: 68, name: 116, widestName: 280, column: 86, besideNumber: 60 };

// The least width of a watched broker, in which a replica still shows a high watermark of `reach`.
export const watchedColumn = reach => Math.max(WATCHED.column, textWidth(thousands(reach), 11) + WATCHED.besideNumber);

// The brokers of a rack stand side by side.
function columnsOf({ brokers }, left, right, gap) {
  const racks = Object.values(brokers).map(broker => broker.rack);
  const names = Object.keys(brokers).sort((a, b) => racks.indexOf(brokers[a].rack) - racks.indexOf(brokers[b].rack));
  const pitch = (right - left + gap) / names.length;
  return Object.fromEntries(names.map((name, i) => [name, { x: left + i * pitch, wide: pitch - gap }]));
}

function marginOf(names, least, brokers) {
  if (!names.length) return 1;
  const excess = Math.max(...names.map(name => textWidth(name, 12, true))) - NAME_ROOM;
  return least + (brokers > FEW_BROKERS ? 0 : Math.max(0, Math.min(MARGIN.more, excess)));
}

function topicWideOf(topics, spare) {
  const wanted = Math.max(TOPIC.wide, ...topics.map(topic => textWidth(topic, 13, true) + 10));
  return topics.length && spare >= TOPIC.wide ? Math.min(wanted, TOPIC.widest, spare) : 0;
}

// A watched row has its whole name in the topic's column. If there is no room for that column, the picture is narrow.
function nameWideOf({ names, brokers, reach }, width) {
  const spare = width - brokers * Math.max(TOPIC.column, watchedColumn(reach));
  const wanted = Math.max(WATCHED.name, ...names.map(name => textWidth(name, 12, true) + 12));
  return spare >= WATCHED.name ? Math.min(wanted, WATCHED.widestName, spare) : 0;
}

function pitchOf(isNarrow, { names, isWatched }) {
  if (isWatched) return isNarrow ? WATCHED.narrowPitch : WATCHED.pitch;
  if (isNarrow) return PITCH.narrow;
  return names.length > ROOMY_ROWS ? PITCH.tight : PITCH.roomy;
}

export class Layout {
  tall = BOX.tall;

  // The built-in story keeps its form while it grows, so that its buttons stay in their places.
  constructor(film, width, { step, next, part }, isBuiltIn) {
    const mostBrokers = isBuiltIn ? MOST_BROKERS : film.brokers;
    this.width = width;
    this.isNarrow = width < Math.max(NARROW.least, NARROW.margins + NARROW.column * mostBrokers);
    const [producers, readers] = this.isNarrow ? [[], []] : [film.producers, film.readers];
    this.left = marginOf(producers, MARGIN.producers, film.brokers);
    this.right = width - marginOf(readers, MARGIN.readers, film.brokers);
    const room = this.right - this.left;
    this.topicWide = this.isNarrow ? 0 : topicWideOf(film.topics, room - TOPIC.column * film.brokers);
    if (film.isWatched) {
      this.topicWide = nameWideOf(film, room);
      this.isNarrow = !this.topicWide;
    }
    this.top = film.racks.length ? RACK : 0;
    this.hasCopyArrows = room >= NARROW.column * film.brokers;
    this.inset = this.hasCopyArrows ? BOX.inset : BOX.narrowInset;
    this.pitch = pitchOf(this.isNarrow, film);
    this.bottom = this.top + HEAD + this.pitch * Math.max(1, film.names.length) + 4;
    this.part = part;
    this.eased = smooth(part);

    const gap = this.hasCopyArrows ? 9 : 3;
    const first = this.left + (this.topicWide && this.topicWide + TOPIC.gap);
    const [before, after] = [step, next].map(({ snapshot }) => columnsOf(snapshot, first, this.right, gap));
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
    return this.top + HEAD + this.pitch * index + (this.pitch - BOX.tall) / 2;
  }

  // The way from a leader's box to a follower's. It passes below the boxes between them, so that it is no chain.
  copyWay(row, follower) {
    const [from, to] = [row.leader, follower].map(broker => this.boxOf(broker, row.index));
    if (!from || !to) return null;
    const side = Math.sign(to.x - from.x);
    const [x0, x1] = side > 0 ? [from.x + from.wide, to.x] : [from.x, to.x + to.wide];
    const isBetween = box => (box?.x - from.x) * (to.x - box?.x) > 0;
    const [middle, low, below] = [from.y + this.tall / 2, from.y + this.tall - 7, from.y + this.tall + 4];
    if (!Object.keys(row.replicas).some(broker => isBetween(this.boxOf(broker, row.index))))
      return [
        [x0, middle],
        [x1, middle],
      ];
    const [out, back] = [x0 + 4 * side, x1 - 12 * side];
    return [
      [x0, low],
      [out, low],
      [out, below],
      [back, below],
      [back, low],
      [x1, low],
    ];
  }

  // The box of a replica, unless its broker is left out.
  boxOf(broker, index) {
    const column = this.columns[broker];
    return column && { x: column.x + this.inset, y: this.topOf(index), wide: column.wide - 2 * this.inset };
  }
}
