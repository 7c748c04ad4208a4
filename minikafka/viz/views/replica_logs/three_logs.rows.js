// A broker's row: its name, its role, its records, and the timer that runs while it is silent.

import { fitting } from "../../kit/drawing.js";
import { crack, cross, crown, DEAD, GROUNDS, timerRing } from "../../kit/glyphs.js";
import { valueAt } from "../../kit/rows.js";
import { between, CENTRED, clipped, duration, recordAt, shortNames, smooth } from "../../kit/view.shapes.js";
import { drawBar } from "./three_logs.bars.js";
import { isCatchingUp, outsiderRoles } from "./three_logs.moves.js";
import {
  cellsAt,
  harmOf,
  hasReplica,
  isAssigned,
  isCut,
  isInSync,
  isIsolated,
  isErased,
  isUnknown,
  isVacant,
  JUST,
  leaderAt,
  LONG_US,
  recoveryOf,
  stretchesAt,
} from "./three_logs.state.js";
import { who } from "./three_logs.words.js";

export const LOST = { fill: "lost-soft", stroke: "lost", stroke_width: 2 };
const LEADING = { stroke: "rule", stroke_width: 2.4 };
const FOLLOWING = { stroke: "edge", stroke_width: 1.2 };
const CELL = { tall: 32, gap: 7, narrowGap: 3, radius: 7, fall: 30 };
const LABEL = { inset: 8, afterCrown: 26, nameRise: 3, roleDrop: 13 };
const CROWN = { inset: 15, drop: 9, swing: 32 };
const TIMER = { radius: 9, inset: 20, room: 36, wordsFrom: 125 };
const CROSS = 5;
const WASH = 0.3; // the opacity of the red that spreads over a record as it is lost

// ---- roles: each is a list of wordings, the longest first --------------------------------------

function leaderRoles({ run, moment, leader }) {
  const harm = harmOf(run, leader, moment);
  const recovery = recoveryOf(run, leader, moment);
  if (harm) return [harm];
  if (isVacant(run, moment)) return ["no longer leads", "last leader"];
  if (recovery) return [`leads, ${recovery}`, "leader"];
  return run.leaders[1]?.[0] <= moment ? ["new leader", "leader"] : ["leader"];
}

// Whether a follower is not in sync because of a reassignment, and not of a fault.
function isExcused({ run, moment, leader }, name) {
  const harm = harmOf(run, name, moment);
  if (name === leader) return false;
  if (!isAssigned(run, name, moment)) return !harm || harm === "stopped";
  return !harm && !isCut(run, name, leader, moment) && isCatchingUp(run, name, moment);
}

function rolesOf(p, name, usual) {
  if (name === p.leader) return leaderRoles(p);
  if (!isAssigned(p.run, name, p.moment)) return outsiderRoles(p.run, name, p.moment);
  if (!isExcused(p, name)) return followerRoles(p, name, usual);
  return p.follows(name) ? ["new, catching up", "catching up", "new"] : ["new replica", "new"];
}

function followerRoles({ run, moment }, name, usual) {
  const harm = harmOf(run, name, moment) || (isIsolated(run, name, moment) && "cut off");
  const hasLed = run.leaders.some(([at, each]) => at <= moment && each === name);
  const isOut = hasReplica(run, name, moment) && !isInSync(run, name, moment);
  if (harm) return isOut ? [`${harm}, ${hasLed ? "replaced" : "out of sync"}`, harm] : [harm];
  if (isOut) return ["out of sync"];
  if (!hasReplica(run, name, moment)) return ["no replica here", "no replica"];
  const recovery = recoveryOf(run, name, moment);
  if (recovery) return [`${recovery}, in sync`, recovery];
  return hasLed ? ["now a follower", ...usual] : usual;
}

// ---- records -----------------------------------------------------------------------------------

// Values that differ keep different labels.
function labelOf(p, value, width) {
  const cells = Object.values(p.run.logs).flat();
  const values = [...new Set(cells.map(cell => cell.record[1] ?? ""))];
  p.labels ??= shortNames(values, width, 11);
  return p.labels[values.indexOf(value)];
}

export const sequenceWords = (sequence, wide) =>
  sequence >= 0 ? fitting([`sequence ${sequence}`, `#${sequence}`], wide - 8, 11) : "";

// The cross on the corner of something lost, which has its centre at [x, y].
export const drawLossMark = (p, [x, y], wide, size = CROSS) => cross(p, x + wide / 2 - 2.5, y - 14, size);

export const cellWidth = p => p.cell - (p.isWide ? CELL.gap : CELL.narrowGap);

export function drawRecord(p, { record: [key, value], sequence }, point, look) {
  const wide = cellWidth(p);
  const hasKey = key && (p.run.has_keys || value === null) && clipped(key, wide - 6, 11) !== "…";
  const caption = sequenceWords(sequence, wide) || (hasKey ? key : null);
  recordAt(p, point, [caption, value && labelOf(p, value, wide - 2)], { wide, tall: CELL.tall, look });
}

function drawCellBox(p, offset, y, share, look) {
  const wide = cellWidth(p);
  p.rect(p.xOf(offset + 0.5) - wide / 2, y - CELL.tall / 2, wide * share, CELL.tall, { rx: CELL.radius, ...look });
}

// How far the loss of a cell's record has played.
const lossOf = (p, { write }) => p.progressOf("loss", p.run.writes[write]?.lost + JUST);

function drawCell(p, cell, y, isNew) {
  const lost = p.run.writes[cell.write]?.lost;
  const [falling, losing] = [p.progressOf("deletion", cell.until), lossOf(p, cell)];
  const point = [p.xOf(cell.offset + 0.5), y + CELL.fall * falling];
  const kept = isNew ? GROUNDS.landing : GROUNDS.committed;
  function draw() {
    drawRecord(p, cell, point, lost < p.moment ? LOST : kept);
    if (lost < p.moment) drawLossMark(p, point, cellWidth(p));
  }
  if (falling) p.faded(1 - falling ** 2, draw);
  else draw();
  if (!losing) return;
  drawCellBox(p, cell.offset, y, losing, { fill: "lost", opacity: WASH });
  drawLossMark(p, point, cellWidth(p), CROSS * losing);
}

function drawRepeat(p, x, y) {
  p.rect(x - 13, y - 8, 26, 16, { rx: 8, fill: "ink" });
  p.text(x, y + 4, "×2", "inv", 11, { bold: 1, ...CENTRED });
}

function drawLog(p, name, isNew) {
  const { run, moment } = p;
  const y = p.yOf(name);
  const cells = p.isToScale ? [] : cellsAt(run, name, moment);
  const isFalling = cells.some(cell => p.progressOf("deletion", cell.until));
  if (isUnknown(run, name, moment) && !isFalling) {
    const words = fitting(
      [isErased(run, name, moment) ? "its disk is empty" : "its disk may have lost records", "may have lost records"],
      p.right - p.logLeft - 10,
    );
    return p.text(p.logLeft + 4, y + 4, words, "lost-text", 12);
  }
  if (p.isToScale) return drawBar(p, name);
  for (const cell of cells) drawCell(p, cell, y, isNew(cell));
  for (const { base, end } of stretchesAt(run, name, moment).filter(each => each.kind === "repeated"))
    for (let offset = base; offset < end; offset++) drawRepeat(p, p.xOf(offset + 1) - 14, y - 21);
}

// ---- the row -----------------------------------------------------------------------------------

function drawBox(p, y, harm, outline) {
  const { left, right, row } = p;
  const [top, bottom] = [y - row / 2, y + row / 2];
  if (!["killed", "lost power", "lost its disk"].includes(harm))
    return p.rect(left, top, right - left, row, { rx: 8, fill: "surface", ...outline });
  p.path(["M", right, top, "H", left, "V", bottom, "H", right], { fill: "surface", ...DEAD });
  crack(p, right, top, bottom);
}

function drawNames(p, name, leads, colour, usual) {
  const [left, y] = [p.left, p.yOf(name)];
  const indent = leads ? LABEL.afterCrown : LABEL.inset;
  const room = p.logLeft - left - 2;
  const roles = rolesOf(p, name, usual);
  if (leads && !p.progressOf("takeover")) crown(p, left + CROWN.inset, y + CROWN.drop);
  p.text(left + LABEL.inset, y - LABEL.nameRise, clipped(who(name), room - LABEL.inset, 14, true), "ink", 14, {
    bold: 1,
  });
  p.text(left + indent, y + LABEL.roleDrop, fitting(roles, room - indent, 12), colour, 12, { bold: leads });
}

// `isNew(cell)` says which records have the colour of a new write. `usual` has the wordings for a healthy follower.
export function drawBroker(p, name, isNew, usual = ["follower"]) {
  const { run, moment } = p;
  const harm = harmOf(run, name, moment);
  const leads = name === p.leader && !harm && !isVacant(run, moment);
  const isOut = (harm || !isInSync(run, name, moment)) && !isExcused(p, name);
  const following = isAssigned(run, name, moment) ? FOLLOWING : GROUNDS.gone;
  const outline = leads ? LEADING : following;
  const colour = isOut ? "lost-text" : "ink-2";
  drawBox(p, p.yOf(name), harm, isOut ? DEAD : outline);
  drawNames(p, name, leads, leads ? "rule-text" : colour, usual);
  drawLog(p, name, isNew);
}

// The places in the leader's log at which the records that are being lost are missing.
function drawMissing(p) {
  const { run, moment, leader } = p;
  const cells = p.isToScale ? [] : p.brokers.flatMap(name => cellsAt(run, name, moment));
  const missing = cells.filter(cell => lossOf(p, cell) && cell.offset >= valueAt(run.ends[leader], moment));
  for (const offset of new Set(missing.map(cell => cell.offset))) {
    drawCellBox(p, offset, p.yOf(leader), 1, { fill: "surface", ...DEAD });
    p.text(
      p.xOf(offset + 0.5),
      p.yOf(leader) + 4,
      fitting(["missing", "?"], cellWidth(p) - 4, 12),
      "lost-text",
      12,
      CENTRED,
    );
  }
}

// The crown on its way to the next leader. It swings out to the left, so that it passes the names.
function drawTakeover(p, part) {
  const x = p.left + CROWN.inset - Math.min(CROWN.swing, p.left) * Math.sin(Math.PI * part);
  const y = between(p.yOf(p.leader), p.yOf(leaderAt(p.run, p.change.moment)), smooth(part)) + CROWN.drop;
  p.circle(x, y, 12, { fill: "rule-soft", stroke: "rule", stroke_width: 2 });
  crown(p, x, y);
}

// What a change adds above the rows while it plays.
export function drawChange(p) {
  if (p.change.name === "takeover") drawTakeover(p, p.change.part);
  if (p.change.name === "loss") drawMissing(p);
}

// The timer of each silence that runs. It stands after the longest log, or on the row's edge if there is no room.
export function drawTimers(p, silences) {
  const { run, moment } = p;
  const longest = Math.max(...Object.values(run.ends).map(rows => valueAt(rows, moment)));
  for (const { name, from, fullUs } of silences.filter(({ since, until }) => since <= moment && moment < until)) {
    const room = isUnknown(run, name, moment) ? 0 : p.right - p.xOf(longest) - TIMER.room;
    const [x, y] = [p.right - TIMER.inset, p.yOf(name) - (room < 0 ? p.row / 2 + 2 : 0)];
    const waited = duration(p.time - from);
    const wordings =
      room < TIMER.wordsFrom ? [waited] : [`${harmOf(run, name, moment) ? "silent" : "cut off"} for ${waited}`, waited];
    const words = p.time - from >= LONG_US ? fitting(wordings, room - 6, 12, true) : "";
    timerRing(p, x, y, TIMER.radius, Math.min(0.999, (p.time - from) / fullUs), "");
    p.text(p.right - TIMER.room, y + 4, words, "ink", 12, { bold: 1, text_anchor: "end" });
  }
}
