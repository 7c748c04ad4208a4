// The copies of one log, drawn under each other: a partition's replicas, or the controllers' Raft logs.
//
//                    6         ┊ 9   10  …  32
//     broker 1 ♛    e0  ▢   ▢  ┊ e1  ▢   …  ▢▕        the first cell of an epoch or a term names it
//     broker 3      e0  ▢   ▢ ▕┊ ✕   ✕   …  ✕   ▢     ▕ the commit point   ┊ the logs differ from here
//                                                     ✕ acknowledged, but lost
//
// The last offsets are always in view, and so is the first one at which a copy differs or ends.

import { fitting, shortened, textWidth } from "../../kit/drawing.js";
import { crown, freeSlot, stablePost, transactionBox } from "../../kit/glyphs.js";
import { CELL, LANE_TALL } from "./theatre.layout.js";
import { aloneTest, differsFrom, DOWN, epochOf, idOf, PAUSED } from "../../kit/scene.state.js";

const BEFORE_FOCUS = 3;

export const haloOf = (kind, fate) =>
  kind === "written" ? { halo: "surface" } : fate === "abort" ? { halo: kind === "gone" ? "surface" : "cell" } : {};

// The offset of each column. A null stands for the offsets that are left out.
function columnsOf(focus, reach, count) {
  const range = (first, length) => Array.from({ length }, (_, i) => first + i),
    last = Math.max(0, reach + 1 - count);
  const left = Math.min(2 * BEFORE_FOCUS, Math.floor(count / 2)),
    first = Math.max(0, focus - Math.floor(left / 2)),
    right = count - left - 1;
  return first >= last ? range(last, count) : [...range(first, left), null, ...range(reach + 1 - right, right)];
}

// `followed` is the [first, end] of the batch that Step follows.
export function drawLanes(p, state, layout, followed) {
  const { x, y, w, h, rows } = layout.lanes,
    isRaft = layout.view === "raft",
    log = layout.logOf(state),
    names = Object.keys(log.replicas);
  const differs = Math.min(...names.map(name => differsFrom(log, name))),
    isWide = w > 480;
  const focus = differs < Infinity ? differs : Math.min(log.reach, ...names.map(name => log.replicas[name].end));
  const cell = Math.max(CELL, textWidth(`${log.reach}`, 11) + 7, textWidth(`e${log.epoch}`, 11) + 7),
    left = x + (isWide ? 122 : 48);
  const columns = columnsOf(focus, log.reach, Math.max(4, Math.floor((x + w - left - 12) / cell)));
  const edgeOf = offset => {
    // an offset that is left out lies in the middle of the gap
    const next = columns.findIndex(each => each !== null && each >= offset);
    return left + cell * (next > 0 && columns[next] > offset ? next - 0.5 : next);
  };
  p.rect(x, y, w, h, { rx: 8, fill: "raised" });
  const lost = state.scene.lost_records.filter(([time, name]) => time <= state.time && name === log.name),
    lostPlaces = new Set(lost.map(([, , offset, epoch]) => `${offset} ${epoch}`));
  const isLost = (own, offset) => lostPlaces.has(`${offset} ${epochOf(own, offset)}`),
    showsLoss = Object.values(log.replicas).some(own => lost.some(([, , at]) => at < own.end && isLost(own, at)));
  const warning = showsLoss
      ? `× ${state.scene.counted}, but lost`
      : differs < Infinity
        ? `logs differ from offset ${differs}`
        : "",
    room = w - 30 - textWidth(warning, 11, true);
  const title = shortened(isRaft ? "metadata log" : log.name, room, 12, true),
    used = textWidth(title, 12, true) + 8,
    unit = isRaft ? "term" : "leader epoch";
  const post = `a post is the ${isRaft ? "commit point" : "high watermark"}`;
  p.text(x + 10, y + 16, title, "ink", 12, { bold: 1 });
  p.text(
    x + 10 + used,
    y + 16,
    fitting(
      [`a cell is a record; a label begins a ${unit}; ${post}`, `${unit}s; ${post}`, `records and ${unit}s`],
      room - used,
      11,
    ),
    "ink-2",
    11,
  );
  p.text(x + w - 10, y + 16, warning, "lost-text", 11, { bold: 1, text_anchor: "end" });
  p.text(left - 5, y + 33, "offset", "ink-3", 11, { text_anchor: "end" });
  columns.forEach((offset, i) => {
    const isNamed = offset % 5 === 0 || offset === differs || offset === log.reach - 1 || !i;
    if (!isNamed || offset > log.reach) return;
    p.text(left + (i + 0.5) * cell, y + 33, `${offset ?? "…"}`, offset === differs ? "lost-text" : "ink-2", 11, {
      text_anchor: "middle",
      bold: offset === differs,
    });
  });
  for (const name of names.filter(each => rows[each]))
    drawLane(p, log, name, {
      ...rows[name],
      left,
      cell,
      columns,
      edgeOf,
      isRaft,
      isWide,
      followed,
      isLost,
      named: layout.named,
    });
  if (differs < Infinity)
    p.line(edgeOf(differs), y + 23, edgeOf(differs), y + h - 2, {
      stroke: "lost",
      stroke_width: 1.4,
      stroke_dasharray: "3 2",
    });
}

function drawLane(p, log, name, { x, y, left, cell, columns, edgeOf, isRaft, isWide, followed, isLost, named }) {
  const own = log.replicas[name],
    isDead = own.life === DOWN,
    tall = LANE_TALL - 5,
    isAlone = aloneTest(log, name);
  p.text(x + 10, y + 14, isWide ? named(name) : idOf(name), isDead ? "lost-text" : "ink", 12, { bold: 1 });
  if (own.role === "leads" && own.epoch >= log.epoch) crown(p, left - 13, y + 9, isDead ? "edge" : "rule");
  if (own.life === PAUSED && own.end + 4 <= columns.at(-1))
    p.text(edgeOf(own.end) + cell + 6, y + 13.5, "paused", "ink", 11, { bold: 1 });
  columns.forEach((offset, i) => {
    const at = left + i * cell,
      middle = { text_anchor: "middle" };
    if (offset === null)
      return void (own.end > columns[i - 1] + 1 && p.text(at + cell / 2, y + 12, "…", "ink-2", 11, middle));
    if (offset === own.end && !isDead) freeSlot(p, at + 1, y, cell - 2, tall);
    if (offset < own.start || offset >= own.end) return;
    if (isDead) p.rect(at + 0.5, y, cell - 1, tall, { rx: 2, fill: "cell" }); // its disk still has the record
    const kind = isDead ? "gone" : offset < own.high ? "committed" : "written",
      epoch = epochOf(own, offset);
    const fate = own.transactions?.stateOf(offset),
      isPill = transactionBox(p, kind, fate, at + 0.5, y, cell - 1, tall);
    if (isAlone(offset))
      p.rect(at + 0.5, y, cell - 1, tall, {
        rx: 2,
        fill: "lost-soft",
        stroke: "lost",
        stroke_width: 1.4,
        stroke_dasharray: "3 2",
      });
    if (isLost(own, offset)) {
      p.rect(at + 0.5, y, cell - 1, tall, { rx: 2, fill: "lost" });
      const [x0, x1, y0, y1] = [at + cell / 2 - 4, at + cell / 2 + 4, y + 5.5, y + 13.5];
      p.path(["M", x0, y0, "L", x1, y1, "M", x1, y0, "L", x0, y1], { stroke: "inv", stroke_width: 2 });
    }
    if (followed?.[0] <= offset && offset < followed[1])
      p.rect(at + 1, y, cell - 2, tall, { rx: 2, fill: "none", stroke: "ink", stroke_width: 2.2 });
    const beginsEpoch = !i || columns[i - 1] === null || offset === own.start || epoch !== epochOf(own, offset - 1);
    if (!beginsEpoch || isLost(own, offset) || (isPill && !isAlone(offset))) return;
    p.text(
      at + cell / 2,
      y + 13.5,
      epoch === undefined ? "" : `${isRaft ? "" : "e"}${epoch}`,
      isAlone(offset) ? "lost-text" : epoch % 2 ? "rule-text" : "ink-2",
      11,
      { ...middle, bold: epoch % 2, ...(!isAlone(offset) && haloOf(kind, fate)) },
    );
  });
  if (own.transactions?.stable >= columns[0]) stablePost(p, edgeOf(own.transactions.stable), y - 1, y + tall);
  const high = edgeOf(Math.min(own.high, own.end));
  p.line(high, y - 2, high, y + tall + 2, { stroke: isDead ? "edge" : "commit", stroke_width: 3 });
}
