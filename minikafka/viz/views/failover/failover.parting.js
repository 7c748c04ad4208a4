// The offset from which the logs of a failover differ.

import { ribbon } from "../../kit/glyphs.js";
import { valueAt } from "../../kit/rows.js";
import { drawAxis, THINNEST } from "../replica_logs/three_logs.bars.js";
import { cellsAt, isUnknown, partingOf, stretchesAt } from "../replica_logs/three_logs.state.js";

export const RIBBON = 66; // the room for an epoch

// The first offset at which a row looks different from the leader's. Another epoch alone is not enough, because a
// retry often writes the same records at the same offsets.
export function firstPartingOf(p) {
  const offsetOf = p.isToScale ? partingOfBar : partingOfCells;
  return Math.min(...p.brokers.map(name => offsetOf(p, name)));
}

function partingOfCells({ run, moment, leader }, name) {
  const first = partingOf(run, name, moment);
  const lookOf = ({ record, write }) => JSON.stringify([record, run.writes[write]?.lost < moment]);
  const leaders = cellsAt(run, leader, moment).filter(cell => cell.offset >= first);
  const differs = cell => leaders.some(each => each.offset === cell.offset && lookOf(each) !== lookOf(cell));
  return cellsAt(run, name, moment).find(differs)?.offset ?? Infinity;
}

// A bar has no names, so it must show a loss, or go on beyond the leader's end.
function partingOfBar({ run, moment, leader, cell }, name) {
  if (isUnknown(run, leader, moment)) return Infinity;
  const end = valueAt(run.ends[leader], moment);
  const first = Math.min(end, partingOf(run, name, moment));
  const isLost = each => each.lost && each.lost < moment && each.end > first;
  const goesOn = each => (each.end - end) * cell >= THINNEST;
  return stretchesAt(run, name, moment).some(each => isLost(each) || goesOn(each)) ? first : Infinity;
}

// The offset from which the logs differ, and the epoch that each has there.
export function drawParting(p, offset) {
  const x = p.xOf(offset);
  p.line(x, p.top - 10, x, p.bottom + 5, { stroke: "rule", stroke_width: 2, stroke_dasharray: "5 3" });
  drawAxis(p, [offset], `logs differ from offset ${offset}`, "rule-text");
  const left = Math.min(x + 5, p.width - RIBBON);
  for (const name of p.brokers) {
    const stretch = stretchesAt(p.run, name, p.moment).find(({ base, end }) => base <= offset && offset < end);
    if (stretch) ribbon(p, left, p.yOf(name) - p.row / 2 - 18, `epoch ${stretch.epoch}`);
  }
}
