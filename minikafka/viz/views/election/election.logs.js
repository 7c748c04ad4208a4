// The ends of the voters' metadata logs, one below the other, so that a reader sees which log is behind.
//
//     node 1  [1][1] ┆ ┆ ┆ ┆  behind       A cell is a record, with the term in which it was written.
//     node 2  [1][1][1][1]                 A dotted cell is a record that only a later log has.

import { textWidth } from "../../kit/drawing.js";
import { GROUNDS } from "../../kit/glyphs.js";
import { CENTRED } from "../../kit/view.shapes.js";
import { nodeWord } from "./election.steps.js";
import { idOf, lookAt, UP } from "./election.state.js";

const COPY_US = 300_000; // a follower that has not caught up after this time is really behind
const SHARED = 2; // records that all logs have, which are drawn before the first difference
const ROW = { pitch: 16, tall: 14, baseline: 11 };
const CELL = { mostWide: 16, leastWide: 4, leastWithTerm: 11 };
const COLUMNS = { name: 46, shortName: 11, remark: 48, namedFrom: 160, remarkFrom: 120 };

export const logsTall = ({ controllers }) => (controllers.length + 1) * ROW.pitch;

// A log at a time, as the [end offset, term] of its last batches.
function logAt(changes, time) {
  let log = [];
  for (const [, end, term] of changes.filter(([at]) => at <= time))
    log = [...log.filter(it => it[0] < end), [end, term]];
  return log;
}

const lastOf = log => log.at(-1) ?? [0, 0];
const termAt = (log, offset) => log.find(([end]) => offset < end)?.[1];

// As a voter compares them: the later term wins, and then the longer log.
function isBehind(log, other) {
  const [[end, term], [otherEnd, otherTerm]] = [log, other].map(lastOf);
  return term === otherTerm ? end < otherEnd : term < otherTerm;
}

// The offset up to which two logs have the same records.
function sharedEnd(log, other) {
  const ends = [...log, ...other].map(([end]) => end);
  const agree = end => termAt(log, end - 1) !== undefined && termAt(log, end - 1) === termAt(other, end - 1);
  return Math.max(0, ...ends.filter(agree));
}

// The offsets to draw in a film with steps at these `times`, or null if the running nodes' logs never really differ.
export function logSpanOf(scene, times) {
  const logsAt = (time, names = scene.controllers) => names.map(name => logAt(scene.logs[name], time));
  function differ(time) {
    const running = lookAt(scene, time).nodes.filter(node => node.life === UP);
    const names = running.map(node => node.name);
    const latest = logsAt(time, names);
    return logsAt(time + COPY_US, names).some(log => latest.some(other => isBehind(log, other)));
  }
  const hasDecided = ({ is_behind, is_granted, answered }) =>
    is_behind && !is_granted && times[0] <= answered && answered <= times.at(-1);
  const isKnown = time => time + COPY_US <= scene.end;
  if (!scene.requests.some(hasDecided) && !times.filter(isKnown).some(differ)) return null;
  const all = times.map(time => logsAt(time));
  const shared = Math.min(...all.flatMap(logs => logs.map(log => sharedEnd(log, logs[0]))));
  return { first: Math.max(0, shared - SHARED), end: Math.max(...all.flat().map(log => lastOf(log)[0])) };
}

// The records from `first` up to `end`, as cells, or as one bar if those would be too thin.
function drawCells(p, { x, wide }, [first, end], y, look, term) {
  if (wide < CELL.leastWide) return first < end && p.rect(x(first), y, Math.max(2, x(end) - x(first)), ROW.tall, look);
  for (let offset = first; offset < end; offset++) {
    p.rect(x(offset), y, wide - 1.5, ROW.tall, { rx: 2, ...look });
    const fits = term && wide >= Math.max(CELL.leastWithTerm, textWidth(`${term}`, 11));
    if (fits) p.text(x(offset + 0.5) - 0.75, y + ROW.baseline, `${term}`, "ink", 11, CENTRED);
  }
}

// `span` is the result of `logSpanOf`. The logs stay inside the width `room`.
export function drawLogs(p, scene, time, span, [left, top], room) {
  const isNamed = room >= COLUMNS.namedFrom;
  const remarkRoom = room >= COLUMNS.remarkFrom ? COLUMNS.remark : 0;
  const nameRoom = isNamed ? COLUMNS.name : COLUMNS.shortName;
  const wide = Math.min(CELL.mostWide, (room - nameRoom - remarkRoom) / Math.max(1, span.end - span.first));
  const scale = { wide, x: offset => left + nameRoom + (offset - span.first) * wide };
  const logs = scene.controllers.map(name => logAt(scene.logs[name], time));
  p.text(left, top + ROW.baseline, remarkRoom ? "logs, with their terms" : "logs", "ink-2", 12);
  logs.forEach((log, i) => {
    const y = top + (i + 1) * ROW.pitch;
    const later = logs.filter(other => isBehind(log, other));
    const missed = [Math.max(span.first, lastOf(log)[0]), Math.max(0, ...later.map(other => lastOf(other)[0]))];
    p.text(left, y + ROW.baseline, (isNamed ? nodeWord : idOf)(scene.controllers[i]), "ink", 12);
    log.forEach(([end, term], at) => {
      drawCells(p, scale, [Math.max(span.first, log[at - 1]?.[0] ?? 0), end], y, GROUNDS.committed, term);
    });
    drawCells(p, scale, missed, y, GROUNDS.gone);
    if (later.length && remarkRoom) p.text(scale.x(span.end) + 2, y + ROW.baseline, "behind", "ink", 12, { bold: 1 });
  });
}
