// The clients of each row: producers on the left, readers on the right, their arrows, and the records that travel.

import { fitting, textWidth, thousands } from "../../kit/drawing.js";
import { cut, DEAD, GROUNDS, tag, whoLook } from "../../kit/glyphs.js";
import { CENTRED, clipped, pointAlong, READ, smooth } from "../../kit/view.shapes.js";
import { drawArrow, isAway, isCut, scaleOf } from "./cluster.brokers.js";
import { labelOf, labelsOf } from "./cluster.names.js";

const PRODUCER = { gap: 14, tall: 36 };
const READER = { gap: 20, pad: 6 };
const LANE = { above: 7, below: 10 }; // how far from its row an arrow runs
const RECORD = 12;

const sourceOf = row => row.reader?.source || row.leader;
const readOffset = row => Math.min(row.read.value ?? 0, row.high);
const readerOf = ({ reader }) => reader?.name;

// Neighbouring rows with the same client share its box, which may also pass the rows without a client. Each span has
// the indices of its first and its last row.
function spansOf(rows, keyOf, passesEmptyRows = false) {
  const spans = [];
  for (const row of rows) {
    const key = keyOf(row);
    const last = spans.at(-1);
    if (key && last?.key === key && (passesEmptyRows || last.to === row.index - 1)) last.to = row.index;
    else if (key) spans.push({ key, row, from: row.index, to: row.index });
  }
  return spans;
}

// The x of an offset in a broker's log, unless the picture lacks that log.
function xIn({ layout, film }, row, broker, offset) {
  const box = row.replicas[broker] && layout.boxOf(broker, row.index);
  return box ? scaleOf(row, film.reach, box).xOf(offset ?? row.replicas[broker].end) : undefined;
}

// The same for the broker that a client uses. It glides when that broker changes.
function glidingX(frame, row, brokerOf, offset) {
  const [from, to] = [row.before, row.after].map(each => xIn(frame, row, brokerOf(each), offset));
  return xIn(frame, row, brokerOf(row), offset) && frame.layout.glide(from, to);
}

// In a narrow picture, a client's name stands on its colour, beside its arrow. A negative x is that of its right edge.
function drawName(p, x, y, wordings, fill, client) {
  const words = fitting(wordings, p.width - 10, 11) || clipped(wordings.at(-1), p.width - 10, 11);
  const wide = textWidth(words, 11) + 8;
  const left = x < 0 ? p.width - wide : x;
  p.rect(left, y - 11, wide, 14, { rx: 4, fill });
  p.text(left + 4, y, words, "ink", 11);
  p.target([client], left, y - 15, wide, 22);
}

// ---- producers ---------------------------------------------------------------------------------

// The way from the producer at the height `y` to a point above the row.
function wayIn({ layout }, row, y, x) {
  const top = layout.topOf(row.index);
  const [tip, lane] = [layout.left - PRODUCER.gap, top - LANE.above];
  const start = layout.isNarrow
    ? [[0, lane]]
    : [
        [tip, y],
        [tip + 6, y],
        [tip + 6, lane],
      ];
  return [...start, [x, lane], [x, top]];
}

// A producer's arrow ends above the end of the log. The producers of a row may use different brokers.
function drawWriting(p, frame, row, y) {
  const { layout, snapshot } = frame;
  row.targets.forEach((target, i) => {
    const x = glidingX(frame, row, ({ targets }) => targets[i] ?? targets[0]);
    const hasCut = isCut(snapshot, row.producers[0], target);
    const isBroken = hasCut || row.has_silent_producers || isAway(snapshot.brokers[target]);
    if (x) drawArrow(p, wayIn(frame, row, y, x), "write", isBroken);
    if (x && hasCut) cut(p, layout.left + 4, layout.topOf(row.index) - LANE.above);
  });
}

function drawProducer(p, layout, y, name, more) {
  const wide = layout.left - PRODUCER.gap;
  const bold = Boolean(fitting([name], wide - 10, 12, true));
  tag(p, 0, y - PRODUCER.tall / 2, wide, { h: PRODUCER.tall });
  p.text(2, y - PRODUCER.tall / 2 - 3, more ? "producers" : "producer", "ink-2", 11);
  p.text(wide / 2 - 2, y + (more ? -2 : 4), name, "write-text", bold ? 12 : 11, { bold, ...CENTRED });
  p.text(wide / 2 - 2, y + 11, more, "write-text", 11, CENTRED);
}

// Each row with a producer gets `producerY`, where its records begin. An only producer stays in the middle.
export function drawProducers(p, frame) {
  const { layout, rows, film } = frame;
  const names = labelsOf(film.producers, layout.isNarrow ? p.width / 3 : layout.left - PRODUCER.gap - 10, 11);
  const nameOf = ({ producers }) => names[film.producers.indexOf(producers[0])];
  const moreOf = ({ producers }) => (producers.length > 1 ? `+${producers.length - 1} more` : "");
  for (const span of spansOf(rows, row => [...row.producers].sort().join("\n"), true)) {
    const [from, to] = names.length > 1 ? [span.from, span.to] : [0, film.names.length - 1];
    const y = (layout.topOf(from) + layout.topOf(to) + layout.tall) / 2;
    for (const row of rows.filter(({ index, producers }) => from <= index && index <= to && producers.length)) {
      row.producerY = y;
      drawWriting(p, frame, row, y);
    }
    if (layout.isNarrow) continue;
    drawProducer(p, layout, y, nameOf(span.row), moreOf(span.row));
    p.target(span.row.producers.slice(0, 1), 0, y - PRODUCER.tall / 2, layout.left - PRODUCER.gap, PRODUCER.tall);
  }
  for (const row of layout.isNarrow ? rows : []) {
    const words = `${nameOf(row)} ${moreOf(row)}`.trim() + ` → ${row.label(p.width / 2)}`;
    const [wordings, fill] = row.producerY
      ? [[words.replace(/^(?!producer)/, "producer "), words], "write-soft"]
      : [[row.name], "cell"];
    drawName(p, 0, layout.topOf(row.index) - 12, wordings, fill, row.producers[0]);
  }
}

// ---- readers -----------------------------------------------------------------------------------

export const readersLeft = layout => layout.right + READER.gap;

// The way from a point below the row to its reader.
function wayOut({ layout }, row, x) {
  const bottom = layout.topOf(row.index) + layout.tall;
  const [trunk, lane, y] = [layout.right + 7, bottom + LANE.below, bottom - 10];
  const end = layout.isNarrow
    ? [[layout.right, lane]]
    : [
        [trunk, lane],
        [trunk, y],
        [readersLeft(layout), y],
      ];
  return [[x, bottom], [x, lane], ...end];
}

// The state and the lag of a row's reader, in several lengths.
function lagWords({ reader, read, high }) {
  const count = Math.max(0, high - read.value);
  const kind = reader.is_committed ? "commit lag" : "lag";
  const rounded = count < 1e6 ? `${Math.round(count / 1e3)}k` : `${Math.round(count / 1e6)}M`;
  const numbers = Number.isFinite(read.value) ? [thousands(count), ...(count < 1e3 ? [] : [rounded])] : [];
  const lags = numbers.map(number => `${kind} ${number}`);
  if (!reader.name || reader.is_active) return [...lags, ""];
  const state = reader.is_closed ? "closed" : "silent";
  return [...lags.map(lag => `${state}, ${lag}`), state];
}

// A reader's arrow begins below its position, at the broker from which it fetches.
function drawReading(p, frame, row) {
  const { layout, snapshot } = frame;
  const { name, colour, is_active, is_closed, source } = row.reader;
  const bottom = layout.topOf(row.index) + layout.tall;
  const x = name && !is_closed && glidingX(frame, row, sourceOf, readOffset(row));
  const hasCut = isCut(snapshot, name, source);
  const isBroken = hasCut || !is_active || isAway(snapshot.brokers[source]);
  if (x) drawArrow(p, wayOut(frame, row, x), colour ? `who-${colour}` : "read", isBroken);
  if (x && hasCut) cut(p, layout.right - 14, bottom + LANE.below);

  drawLag(p, frame, row);
}

// A row's lag stands in its reader's box, with its group if the picture has several.
function drawLag(p, frame, row) {
  const { layout } = frame;
  const { name, colour } = row.reader;
  const bottom = layout.topOf(row.index) + layout.tall;
  const left = readersLeft(layout) + READER.pad;
  if (layout.isNarrow) {
    const words = [labelOf(name || "no reader", p.width / 2, 11), lagWords(row)[0]].filter(Boolean).join(", ");
    drawName(p, -1, bottom + LANE.below + 14, [words], whoLook(colour).fill, name);
    return;
  }
  const hasOtherGroups = frame.rows.some(({ reader }) => reader && reader.group !== row.reader.group);
  const [lag] = lagWords(row);
  const group = hasOtherGroups && clipped(row.reader.group, p.width - left - textWidth(`: ${lag}`, 11) - 6, 11);
  const wordings = [...(group && group !== "…" ? [`${group}: ${lag}`] : []), ...lagWords(row)];
  if (!name) p.text(left, bottom - 24, "no reader", "ink-2", 12);
  p.text(left, bottom - 6, fitting(wordings, p.width - left - 6, 11), "ink-2", 11);
}

// A member's box covers the rows that it reads. It glides to its new rows, or unfolds there.
function drawMember(p, layout, from, to, label) {
  const edgesOf = (span, other) => (span ? [span.from, span.to + 1] : Array(2).fill((other.from + other.to + 1) / 2));
  const [old, now] = [edgesOf(from, to), edgesOf(to, from)];
  const [first, last] = [0, 1].map(edge => layout.topOf(layout.glide(old[edge], now[edge])));
  const tall = last - first - (layout.pitch - layout.tall) + 4;
  const { reader } = to && layout.part ? to.row : (from ?? to).row.before;
  const left = readersLeft(layout);
  if (tall <= 0) return;
  p.rect(left, first - 2, p.width - left - 5, tall, {
    rx: 6,
    ...whoLook(reader.colour),
    ...(!reader.is_active && (reader.is_closed ? GROUNDS.gone : DEAD)),
  });
  p.target([reader.name], left, first - 2, p.width - left - 5, tall);
  if (tall > layout.tall) p.text(left + READER.pad, first + 15, label, "ink", 12, { bold: 1 });
}

export function drawReaders(p, frame) {
  const { layout, rows } = frame;
  const [before, after] = ["before", "after"].map(when => spansOf(rows, row => readerOf(row[when])));
  const names = [...new Set([...before, ...after].map(span => span.key))];
  const labels = labelsOf(names, p.width - readersLeft(layout) - READER.pad - 6, 12, true);
  for (const [at, name] of layout.isNarrow ? [] : names.entries()) {
    const [old, now] = [before, after].map(spans => spans.filter(span => span.key === name));
    for (let i = 0; i < Math.max(old.length, now.length); i++) drawMember(p, layout, old[i], now[i], labels[at]);
  }
  for (const row of rows) if (row.reader) drawReading(p, frame, row);
}

// ---- records -----------------------------------------------------------------------------------

function drawTravellers(p, points, trips, look) {
  if (points.flat().includes(undefined)) return;
  for (const share of trips) {
    const [x, y] = pointAlong(points, smooth(share));
    p.rect(x - RECORD / 2, y - RECORD / 2, RECORD, RECORD, { rx: 2, ...look });
  }
}

// The records on their way to a leader, from there to the followers, and to the reader.
export function drawRecords(p, frame, row) {
  const logY = frame.layout.topOf(row.index) + frame.layout.tall - RECORD;
  const inLog = broker => [xIn(frame, row, broker), logY];
  for (const [broker, { trips, isWritten }] of Object.entries(row.replicas)) {
    if (!isWritten)
      drawTravellers(
        p,
        [...(frame.layout.copyWay(row, broker) ?? [[undefined]]), inLog(broker)],
        trips,
        GROUNDS.written,
      );
    else if (row.producerY)
      drawTravellers(p, [...wayIn(frame, row, row.producerY, inLog(broker)[0]), inLog(broker)], trips, GROUNDS.landing);
  }
  const x = xIn(frame, row, sourceOf(row), readOffset(row));
  if (row.reader?.name) drawTravellers(p, [[x, logY], ...wayOut(frame, row, x)], row.read.trips, READ);
}
