// Logs that are too long for their records' names. Each is a bar, and all have one scale (amounts.py).
//
//      broker 1   ░░░░░░░░░░░░▓ 40 lost ▓
//      broker 2 ♛ ░░░░░░░░░░░░░░░░░░░░░░░░░░░░░
//      broker 3   ░░░░░░ ╌╌╌╌ 300 behind ╌╌╌╌╌╌

import { fitting, plural, textWidth } from "../../kit/drawing.js";
import { cross, GROUNDS } from "../../kit/glyphs.js";
import { valueAt } from "../../kit/rows.js";
import { between, CENTRED } from "../../kit/view.shapes.js";
import { hasReplica, JUST, lagOf, partingOf, stretchesAt } from "./three_logs.state.js";
import { deletedOf, named } from "./three_logs.words.js";

const TALL = 28;
export const THINNEST = 4;
const LOST = { fill: "lost" };
const MISSED = { fill: "commit-soft", stroke: "commit" };
// Each kind of part has a look, a colour for its words, and wordings. Later kinds are drawn over earlier ones.
const PARTS = {
  plain: [GROUNDS.committed, "ink", () => []],
  deleted: [GROUNDS.gone, "ink-2", () => ["old records deleted", "deleted"]],
  behind: [GROUNDS.gone, "ink", count => [`${plural(count, "offset")} behind`, `${count} behind`, `−${count}`]],
  led: [{ fill: "rule-soft", stroke: "rule" }, "rule-text", () => ["written as leader", "as leader", "led"]],
  missed: [MISSED, "commit-text", count => [`caught up ${plural(count, "offset")}`, "caught up"]],
  open: [GROUNDS.landing, "write-text", count => [`${count} not committed`, `${count}`]],
  repeated: [{ fill: "ink" }, "inv", count => [`${count} repeated`, "×2"]],
  lost: [LOST, "inv", count => [`${count} lost`]],
};

// A log's stretches. While a truncation plays, the log gets shorter, and while a loss plays, it spreads from the left.
function changingStretches(p, name) {
  const stretches = stretchesAt(p.run, name, p.moment);
  const going = stretches.filter(each => p.progressOf("deletion", each.until));
  const limit = going.length ? Math.round(between(going.at(-1).end, going[0].base, p.change.part)) : Infinity;
  return stretches.flatMap(each => {
    const end = Math.min(each.end, limit);
    const edge = Math.round(between(each.base, end, p.progressOf("loss", each.lost + JUST)));
    const isLost = each.lost && each.lost < p.moment;
    return [
      { ...each, end: edge, isLost: true },
      { ...each, base: edge, end, isLost },
    ];
  });
}

// The parts of a broker's bar. Neighbours of one kind are one part.
function partsOf(p, name) {
  const { run, moment, leader } = p;
  const parts = [];
  function add(kind, base, end) {
    if (base >= end) return;
    if (parts.at(-1)?.kind === kind) parts.at(-1).end = end;
    else parts.push({ kind, base, end });
  }
  const high = Math.max(...Object.values(run.high).map(rows => valueAt(rows, moment)));
  const committed = Math.min(high, Math.max(partingOf(run, name, moment), valueAt(run.high[name], moment)));
  // Who has led is not marked beside a loss or a repeat, which must stand out.
  const showsLeaders = run.leaders[1]?.[0] <= moment && !run.counts.lost && !run.counts.twice;
  if (hasReplica(run, name, moment)) add("deleted", 0, valueAt(run.starts[name], moment));
  for (const { kind, base, end, isLost } of changingStretches(p, name)) {
    if (isLost) add("lost", base, end);
    else if (kind === "repeated") add(kind, base, end);
    else {
      add(kind === "missed" || (kind === "led" && showsLeaders) ? kind : "plain", base, Math.min(end, committed));
      add("open", Math.max(base, committed), end);
    }
  }
  const leadersEnd = valueAt(run.ends[leader], moment);
  add("behind", leadersEnd - lagOf(run, name, moment), leadersEnd);
  return parts;
}

export function drawBar(p, name) {
  const parts = partsOf(p, name);
  // A bar that is losing records has no numbers, because they would contradict the sentence.
  const isChanging = p.run.stretches[name].some(
    each => p.progressOf("deletion", each.until) || p.progressOf("loss", each.lost + JUST),
  );
  for (const kind of Object.keys(PARTS))
    for (const part of parts.filter(each => each.kind === kind)) drawPart(p, part, p.yOf(name), isChanging);
  // A loss that is too thin for its words has them after the log.
  const count = parts.filter(each => each.kind === "lost").reduce((sum, { base, end }) => sum + end - base, 0);
  const words = `${count} lost`;
  if (!count || isChanging || count * p.cell >= textWidth(words, 12) + 8) return;
  const x = p.xOf(parts.at(-1).end) + 12;
  p.text(x, p.yOf(name) + 5, fitting([words], p.right - x - 8, 14, true), "lost-text", 14, { bold: 1 });
}

function drawPart(p, { kind, base, end }, y, isChanging) {
  const [look, colour, wordingsOf] = PARTS[kind];
  const left = p.xOf(base);
  const wide = Math.max(THINNEST, p.xOf(end) - left);
  const middle = left + wide / 2;
  const words = isChanging ? "" : fitting(wordingsOf(end - base), wide - 8, 12);
  p.rect(left, y - TALL / 2, wide, TALL, { rx: 2, ...look });
  // Stripes divide the records, or several of them if they are too thin.
  const stripes = [];
  const apart = p.cell * Math.ceil(THINNEST / p.cell);
  for (let x = left + apart; x < left + wide - 1; x += apart) {
    const isOnWords = words && Math.abs(x - middle) < textWidth(words, 12) / 2 + 3;
    if (!isOnWords) stripes.push("M", x, y - TALL / 2, "V", y + TALL / 2);
  }
  if (stripes.length && look !== GROUNDS.gone) p.path(stripes, { stroke: look.stroke ?? "surface", stroke_width: 0.4 });
  p.text(middle, y + 4, words, colour, 12, CENTRED);
  if (kind === "lost") cross(p, left + wide, y - TALL / 2, 5);
  if (kind === "missed" && !words) p.needsLegend = true;
}

// Below the logs: these offsets and the ends of the scale. A number is left out if an earlier one has its place.
export function drawAxis(p, offsets, firstWords = `offset ${offsets[0] ?? 0}`, colour = "ink-2") {
  const start = p.needsLegend ? p.left + 82 : p.left;
  if (p.needsLegend) {
    p.rect(p.left, p.axis - 10, 11, 11, MISSED);
    p.text(p.left + 15, p.axis, "caught up", "commit-text", 12);
  }
  const taken = [];
  for (const offset of p.isToScale ? [...offsets, 0, p.run.reach] : offsets) {
    const [words, ink] = taken.length ? [`${offset}`, "ink-2"] : [firstWords, colour];
    const half = textWidth(words, 12) / 2 + 5;
    const x = Math.min(Math.max(p.xOf(offset), start + half), p.width - half);
    if (taken.some(([left, right]) => left < x + half && x - half < right)) continue;
    taken.push([x - half, x + half]);
    p.text(x, p.axis, words, ink, 12, CENTRED);
  }
}

// Below a log: where its end was cut, and what has gone. The words may stand at either end of a bar, so only those
// beside an arrow point at a place.
export function drawDeletion(p, group) {
  const [x, y] = [p.xOf(group.offset), p.yOf(group.broker) + p.row / 2 + 14];
  const wordings = group.is_truncation
    ? [`truncated ${deletedOf(group)}`, "truncated"]
    : [`its disk lost ${named(group)}`, p.isToScale ? `${group.count} lost` : "lost from here"];
  const end = p.isToScale ? Math.max(x + 4, p.xOf(group.offset + group.count)) : x;
  const [before, after] = [x - p.left - 90, p.right - end - 8].map(room => fitting(wordings, room, 12));
  const isLoss = p.run.counts.lost && !group.is_old_copy;
  const inside = fitting([...wordings, `−${group.count}`], end - x - 4, 11);
  if (p.isToScale) p.rect(x, y - 11, end - x, 14, { rx: 2, ...(isLoss ? LOST : GROUNDS.gone) });
  else p.text(x, y, "↑", "lost-text", 12, CENTRED);
  if (before.length > after.length) p.text(x - 8, y, before, "lost-text", 12, { text_anchor: "end" });
  else if (after) p.text(end + 8, y, after, "lost-text", 12);
  else p.text((x + end) / 2, y, inside, isLoss ? "inv" : "ink", 11, CENTRED);
}
