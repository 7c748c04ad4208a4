// The frames of Offsets between two steps. The moves of the coming step (moves.py) are applied to the rows in their
// order, so a frame has rows of the same form as a step has, and every label is drawn from them.

import { textWidth } from "../../kit/drawing.js";
import { GROUNDS, whoLook } from "../../kit/glyphs.js";
import { between, CENTRED, clipped, partOf, pointAlong, recordAt, smooth } from "../../kit/view.shapes.js";
import { legiblePartOf, stripesWithin } from "./offsets.logs.js";
import { commitsIn, readersIn } from "./offsets.readers.js";

// The parts of a record's move. A written one rests in the producer, travels, and rests in its cell. A read one travels,
// and then its reader's position follows.
const LEAVES = 0.15;
const LANDS = 0.85;
const IS_READ = 0.6;
export const IS_PASSED = (IS_READ + 1) / 2; // its reader then points at the next cell
const PRODUCER = { mostName: 96, padding: 4, nameTall: 17 };
const COPY = { tall: 20, padding: 12, gap: 7 }; // of a record on its way to a reader

const moveOf = ([kind, lane, who, first, end, ended]) => ({ kind, lane, who, first, end, ended });
const isSingle = ({ first, end }) => end === first + 1;

// ---- the rows ----------------------------------------------------------------------------------

// Each function below changes a `row` by the `part` of a move. `coming` is that row at the next step.

function write(row, coming, move, part) {
  const grown = isSingle(move) ? Number(part >= LANDS) : part;
  const end = Math.floor(between(move.first, move.end, grown));
  const stripes = [...stripesWithin(row.stripes, 0, move.first), ...stripesWithin(coming.stripes, move.first, end)];
  const touched = [...row.touched, ...coming.touched.filter(offset => move.first <= offset && offset < end)];
  return { ...row, end, stripes, touched, records: coming.records };
}

function remove(row, coming, move, part) {
  const start = Math.round(between(move.first, move.end, part));
  return {
    ...row,
    stripes: [...stripesWithin(coming.stripes, 0, start), ...stripesWithin(row.stripes, start, row.end)],
  };
}

// Put a reader's pointer `at` a place. Its label names the cell at which it points.
function withReader(row, who, at, more) {
  const pointer = { at, next: Math.round(at), ended: "", ...more };
  return { ...row, pointers: new Map(row.pointers).set(who, pointer) };
}

function read(row, coming, move, part) {
  const moved = isSingle(move) ? smooth(partOf(part, IS_READ, 1)) : part;
  const at = between(move.first, move.end, moved);
  const touched = [
    ...row.touched,
    ...coming.touched.filter(offset => move.first <= offset && offset <= at && offset < move.end),
  ];
  return { ...withReader(row, move.who, at), touched };
}

const begin = (row, _, { who, end }, part) => withReader(row, who, end, { risen: part });
const jumpOf = (from, to, part) => part < 1 && `${from} → ${to}`;
const seek = (row, _, { who, first, end }, part) =>
  withReader(row, who, between(first, end, smooth(part)), { jump: jumpOf(first, end, part) });

function commit(row, _, { who, end }, part) {
  const old = commitsIn(row).find(({ group }) => group === who).offset;
  const isFirst = old < 0;
  const at = isFirst ? end : between(old, end, smooth(part));
  const flag = { at, offset: Math.round(at), risen: isFirst ? part : 1, jump: !isFirst && jumpOf(old, end, part) };
  return { ...row, flags: new Map(row.flags).set(who, { ...flag, isBack: end < old }) };
}

const state = (row, _, { who, end, ended }) => withReader(row, who, end, { ended });

const unchanged = row => row;

const MOVES = { write, delete: remove, read, begin, seek, commit, state, clock: unchanged, go: unchanged };

// The way from the step `origin` to a `step`. It has a point at each `State` of moves.py, so the labels and the line about
// stalls are true at the time of each frame. A point knows how many turns have `passed`, how many are `moving` on the
// way to it, and whether it `endsStall`.
export function pointsTo(step, origin) {
  const points = [];
  const movingUpTo = turn => turn - (points.at(-1)?.passed ?? 0);
  step.turns.forEach((moves, turn) => {
    const [[kind, , , time]] = moves;
    if (!["state", "clock", "go"].includes(kind)) return;
    const endsStall = moves.some(([each]) => each === "go");
    const own = { time, sentence: "", passed: turn + 1, moving: movingUpTo(turn), endsStall };
    points.push({ ...step, origin, moment: origin.moment, ...own });
  });
  return [...points, { ...step, moving: movingUpTo(step.turns.length) }];
}

// The rows after the turns before the `current` one, and after the `progress` of that one.
function rowsAt({ step, next }, turns, current, progress) {
  const rows = (step.origin ?? step).rows.map(row => ({ ...row, touched: [] }));
  turns.slice(0, current + 1).forEach((turn, i) => {
    for (const move of turn)
      rows[move.lane] = MOVES[move.kind](rows[move.lane], next.rows[move.lane], move, i < current ? 1 : progress);
  });
  return rows.map((row, lane) => withLags(row, next.rows[lane]));
}

const isOneRecord = ([move, ...others]) => ["write", "read"].includes(move.kind) && isSingle(move) && !others.length;

// The row with the lags that follow from its end and its positions. No reader may go further than at the next step.
function withLags(row, coming) {
  const later = readersIn(coming);
  const pointers = readersIn(row).map((reader, i) => {
    const lagStart = reader.verb === "read" ? reader.next : reader.lagStart;
    if (lagStart < 0 || later[i].lag === null) return [reader.name, reader];
    const readable = Math.min(row.end, later[i].lagStart + later[i].lag);
    return [reader.name, { ...reader, lagStart, lag: Math.max(0, readable - lagStart) }];
  });
  return { ...row, pointers: new Map(pointers) };
}

// The `rows` of a moment, and the moves that are `done`. If one record travels, `carried` is its move and its `part`.
// If it comes from a producer, `written` has that producer's lanes.
export function frameAt({ step, next, part }) {
  if (!step.origin && !(part && next.moving)) return { rows: step.rows, actor: step, done: [], written: [] };
  const turns = next.turns.map(turn => turn.map(moveOf));
  const reached = (step.passed ?? 0) + part * next.moving;
  const current = next.moving ? Math.floor(reached) : reached - 1;
  const progress = reached - current;
  const [move] = turns[current];
  const isCarried = isOneRecord(turns[current]);
  const isWritten = isCarried && move.kind === "write";
  // The last record may change others when it lands, as a transaction's marker does.
  const hasLanded = isWritten && current === turns.length - 1 && progress >= LANDS;
  return {
    rows: hasLanded ? next.rows : rowsAt({ step, next }, turns, current, progress),
    actor: next,
    done: turns.slice(0, current).flat(),
    written: isWritten ? lanesOf(move.who, next) : [],
    carried: isCarried ? { ...move, part: progress } : undefined,
  };
}

// ---- the record that travels -------------------------------------------------------------------

// The lanes to which a producer writes on the way to a step.
const lanesOf = (who, { turns }) =>
  turns
    .flat()
    .map(moveOf)
    .filter(move => move.kind === "write" && move.who === who)
    .map(move => move.lane);

// What a record shows in a box of this size, and its look.
function contentOf({ records, stripes }, offset, { axis }, [wide, tall]) {
  const record = axis.isNamed && records[offset] ? legiblePartOf(records[offset], wide, tall) : "";
  const { colour } = stripes.find(({ end }) => offset < end) ?? {};
  return [record, { wide, tall, look: { ...whoLook(colour), stroke_width: 2 } }];
}

// The producer, around a record whose upper edge is at `top`. It keeps to the `room` that no log ever needs, so only its
// name may be wider. Returns its middle.
function drawProducer(p, who, top, [wide, tall], room) {
  const { mostName, padding, nameTall } = PRODUCER;
  const name = clipped(who, mostName, 12, true);
  const nameWide = textWidth(name, 12, true) + 2 * padding;
  const boxWide = Math.min(room, Math.max(nameWide, wide + 2 * padding));
  const tagWide = Math.max(nameWide, boxWide);
  const right = p.width - 1;
  const look = { rx: 6, ...GROUNDS.landing, stroke_width: 1.5 };
  p.rect(right - boxWide, top - nameTall, boxWide, nameTall + tall + padding, look);
  if (tagWide > boxWide) p.rect(right - tagWide, top - nameTall, tagWide, nameTall - 1, look);
  p.text(right - tagWide / 2, top - padding - 1, name, "write-text", 12, { bold: 1, ...CENTRED });
  return right - boxWide / 2;
}

// A record starts in the producer, on the right of its logs, turns into its partition's lane, and goes to the end.
function drawWrite(p, { who, lane, first, part }, next, layout, tops) {
  const { axis, tall } = layout;
  const wide = Math.max(2, axis.wide - 4);
  const ownTops = lanesOf(who, next).map(each => tops[each]);
  const top = Math.max(PRODUCER.nameTall + 1, (Math.min(...ownTops) + Math.max(...ownTops)) / 2);
  const room = p.width - axis.x(Math.max(...next.rows.map(({ end }) => end)));
  const x = drawProducer(p, who, top, [wide, tall], Math.max(wide, room - 1));
  if (part >= LANDS) return;
  const y = tops[lane] + tall / 2;
  const way = [
    [x, top + tall / 2],
    [x, y],
    [axis.middle(first), y],
  ];
  const place = pointAlong(way, smooth(partOf(part, LEAVES, LANDS)));
  recordAt(p, place, ...contentOf(next.rows[lane], first, layout, [wide, tall]));
}

// A small copy of a record goes from its cell to the left of its reader's pointer. The record stays in the log.
function drawRead(p, { who, lane, first, part }, next, layout, tops) {
  const { axis, tall, line } = layout;
  const row = next.rows[lane];
  if (part >= IS_READ || layout.isDense || !axis.isNamed || !row.records[first]) return;
  const wide = Math.min(axis.wide - 4, textWidth(row.records[first][1] ?? "tombstone", 14) + COPY.padding);
  const x = axis.middle(first);
  const readerY = tops[lane] + tall + line * (row.readers.findIndex(([name]) => name === who) + 1) - COPY.tall / 2;
  const way = [
    [x, tops[lane] + tall + 2],
    [x - wide / 2 - COPY.gap, readerY],
  ];
  recordAt(p, pointAlong(way, smooth(part / IS_READ)), ...contentOf(row, first, layout, [wide, COPY.tall]));
}

// `tops` has the upper edge of each log.
export function drawCarried(p, carried, next, layout, tops) {
  (carried.kind === "write" ? drawWrite : drawRead)(p, carried, next, layout, tops);
}
