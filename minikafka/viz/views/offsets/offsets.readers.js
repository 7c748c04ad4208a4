// Below a log of Offsets: the position and the lag of each reader, the committed offsets, kills and losses.
//
// While a pointer or a flag moves (offsets.moves.js), it is `at` a fraction of an offset, and its label follows it.

import { fitting, plural, textWidth } from "../../kit/drawing.js";
import { between, clipped, shortNames, straightArrow } from "../../kit/view.shapes.js";
import { commitPost, PHONE, sizeOf } from "./offsets.logs.js";
import { cross } from "../../kit/glyphs.js";

export const NOTE = 18; // the height of a commit, a kill or a loss
const LABEL = { gapOnRight: 8, gapOnLeft: 12, clearLeft: 9, clearRight: 13, descent: 4 };
const BAR = { thick: 4, drop: 6, dropIfLarge: 12 }; // of a lag or a loss, below its log
const DENSE_BARS = { mostPitch: 5, share: 0.7 };
const SHORTEST_POINTER = 8;
const SHORT_NAME_SHARE = 1 / 3.5; // of the picture's width
const SHORT_GROUP = 60;
const CROSS = 4;
export const KILLS = ["was killed", "lost power"]; // as in account/kills.py

// A row's readers, from the lists of `Track._reader`. Between two steps, a row also has `pointers` and `flags`, with what
// has changed for each reader and each group. `risen` grows from 0 to 1 while one of them appears.
export const readersIn = ({ readers, pointers }) =>
  readers.map(([name, next, ended, group, lag, held, lagStart, verb, colour]) => {
    return { name, next, at: next, ended, group, lag, held, lagStart, verb, colour, risen: 1, ...pointers?.get(name) };
  });
export const commitsIn = ({ commits, flags }) =>
  commits.map(([group, offset]) => ({ group, offset, at: offset, risen: 1, ...flags?.get(group) }));

// ---- words -------------------------------------------------------------------------------------

// Nobody knows how far a program was if only its fetches are recorded.
function endingOf({ next, ended, verb }) {
  if (ended === "restarted") return "restarted, not reading";
  return verb === "read" ? `${ended} at ${next}` : ended;
}
const isHeldUp = ({ lag, held }) => held && !lag;

function lagOf(reader) {
  if (isHeldUp(reader)) return "held up";
  return reader.lag === null ? "lag unknown" : `lag ${reader.lag}`;
}

// The wordings of a reader's label, longest first.
function wordingsOf(reader, short, hasGroups) {
  const { name, next, ended, group, verb, jump } = reader;
  if (jump) return [`${name} jumps ${jump}`, `${short} ${jump}`];
  const names = [group && group !== name && hasGroups ? `${name} (group ${group})` : name, name];
  const reading = `${verb === "read" ? "reads" : "fetches"} ${next} next`;
  const doing = ended ? endingOf(reader) : reading;
  const state = ended && !isHeldUp(reader) ? "" : ` · ${lagOf(reader)}`;
  const states = isHeldUp(reader) ? [" · held up by the open transaction", state] : [state];
  const brief = ended ? `${short} ${doing.replace(/ the partition|, not reading/, "")}` : short + state;
  return [...states.flatMap(each => names.map(who => `${who} ${doing}${each}`)), brief];
}

export const recordsOf = row => (sizeOf(row) === "1" ? "1 record" : `${sizeOf(row)} records`);
const activeIn = row =>
  readersIn(row)
    .filter(({ next, ended }) => next >= 0 && !ended)
    .sort((a, b) => b.lag - a.lag);

// The wordings for the end of a dense lane.
export function tailOf(row) {
  const lags = activeIn(row).map(reader => `${reader.name}: ${lagOf(reader)}`);
  const losses = row.losses.map(([kind, , count]) => `${count} ${kind === "drop" ? "deleted" : "lost"}`);
  const commits = commitsIn(row)
    .filter(({ offset }) => offset >= 0)
    .map(({ group, offset }) => `${group}: committed ${offset}`);
  const ended = readersIn(row).filter(reader => reader.ended);
  const endings = ended.map(reader => `${reader.name}: ${endingOf(reader)}`);
  const facts = [...losses, ...([lags, commits].find(it => it.length) ?? endings)];
  const worst = facts.slice(0, 1);
  const brief = worst.map(it => it.split(": ").at(-1));
  return [...[facts, worst, brief].map(parts => [recordsOf(row), ...parts].join(" · ")), ...worst, ...brief];
}

// ---- shapes ------------------------------------------------------------------------------------

// The labels below a log, from the top down. A line up to the log ends at the first one in its way.
class Labels {
  constructor(p, top) {
    Object.assign(this, { p, top, boxes: [] });
  }

  // On the right of `x`, or on its left if that has room for a longer wording.
  beside(x, y, wordings, colour, size = 12) {
    const bold = size > 12;
    const room = Math.max(x, this.p.width - x) - LABEL.gapOnLeft;
    const words = fitting(wordings, room, size, bold) || clipped(wordings.at(-1), room, size, bold);
    const wide = textWidth(words, size, bold);
    const isRight = x + LABEL.gapOnRight + wide <= this.p.width;
    const anchor = isRight ? x + LABEL.gapOnRight : x - LABEL.gapOnLeft;
    const left = isRight ? anchor : anchor - wide;
    this.boxes.push({ left: left - LABEL.clearLeft, right: left + wide + LABEL.clearRight, bottom: y + LABEL.descent });
    this.p.text(anchor, y, words, colour, size, { bold, text_anchor: isRight ? "start" : "end" });
  }

  ceilingAt(x) {
    return Math.max(this.top, ...this.boxes.filter(it => it.left < x && x < it.right).map(it => it.bottom));
  }
}

// A bar over a reader's lag, and a hatch over what an open transaction holds back. Its position is at `x`.
function drawLag(p, { next, lag, held, lagStart, colour }, { axis, toneOf }, [x, y], thick) {
  const readable = lag ? lagStart + lag : next;
  const begin = lagStart === next ? x : axis.x(lagStart);
  const end = lag ? axis.x(readable) : x;
  if (lag) p.rect(begin, y, Math.max(1, end - begin), thick, { fill: toneOf(colour) });
  if (held) p.hatch(end, y - 1, axis.x(readable + held) - end, thick + 2, "ink-2", 4);
}

function inkOf({ ended }) {
  if (KILLS.includes(ended)) return "lost-text";
  return ended ? "ink-2" : "ink";
}

function drawReader(labels, reader, short, top, layout) {
  const { p } = labels;
  const { axis, toneOf, line, isLarge, hasGroups } = layout;
  const x = axis.middle(reader.at);
  const y = top + line - 2;
  const tip = between(y - SHORTEST_POINTER, labels.ceilingAt(x) + 3, reader.risen);
  straightArrow(p, x, y, x, tip, toneOf(reader.colour));
  const barY = top + (isLarge ? BAR.dropIfLarge : BAR.drop);
  if (!reader.ended || reader.held) drawLag(p, reader, layout, [x, barY], BAR.thick);
  labels.beside(x, y, wordingsOf(reader, short, hasGroups), inkOf(reader), isLarge && p.width > PHONE ? 13 : 12);
}

function drawCommit(labels, { group, offset, at, risen, jump, isBack }, y, { axis, tall }) {
  const x = axis.x(at);
  const deed = jump ? `${isBack ? "goes back" : "commits"} ${jump}` : `committed ${offset}`;
  const wordings = [`group ${group}`, clipped(group, SHORT_GROUP, 12)].map(name => `${name} ${deed}`);
  labels.p.line(x, labels.top - tall * risen, x, labels.top, { stroke: "ink", stroke_width: 2 });
  commitPost(labels.p, x, labels.ceilingAt(x), y);
  labels.beside(x, y, wordings, "ink");
}

function drawKill(labels, [name, words, offset], short, y, { axis }) {
  const x = axis.middle(offset);
  cross(labels.p, x, y - CROSS, CROSS);
  labels.beside(x, y, [`${name} ${words}`, `${short} ${words}`, words, words.split(",")[0]], "lost-text");
}

function drawLoss(labels, [kind, offset, count], row, y, { axis }) {
  const x = axis.x(offset);
  const [verb, detail] = kind === "drop" ? ["deleted", "with their topic"] : ["lost", `from offset ${offset}`];
  const words = `${plural(count, offset < row.end ? "earlier record" : "record")} ${verb}`;
  labels.p.rect(x, labels.top + 1, axis.x(offset + count) - x, BAR.thick, { fill: "lost" });
  cross(labels.p, x, y - CROSS, CROSS);
  labels.beside(x, y, [`${words} ${detail}`, words, `${count} ${verb}`], "lost-text");
}

// Each thing has its line below the log, also before it has happened.
export function drawReaders(p, row, layout, top) {
  const labels = new Labels(p, top + layout.tall);
  const names = row.readers.map(([name]) => name);
  const short = shortNames(names, p.width * SHORT_NAME_SHARE);
  let y = labels.top;
  readersIn(row).forEach((reader, i) => {
    if (reader.next >= 0) drawReader(labels, reader, short[i], y, layout);
    y += layout.line;
  });
  for (const commit of commitsIn(row)) {
    y += NOTE;
    if (commit.offset >= 0) drawCommit(labels, commit, y, layout);
  }
  for (const kill of row.kills) {
    const [name, , offset] = kill;
    y += NOTE;
    if (offset >= 0) drawKill(labels, kill, short[names.indexOf(name)], y, layout);
  }
  for (const loss of row.losses) drawLoss(labels, loss, row, (y += NOTE), layout);
}

// The same for a dense lane, without words.
export function drawDenseReaders(p, row, layout, top) {
  const { axis, tall, below } = layout;
  const readers = activeIn(row);
  const pitch = Math.min(DENSE_BARS.mostPitch, (below[0] - 2) / readers.length);
  readers.forEach((reader, i) => {
    drawLag(p, reader, layout, [axis.x(reader.at), top + tall + 1.5 + i * pitch], pitch * DENSE_BARS.share);
  });
  for (const { offset, at } of commitsIn(row)) if (offset >= 0) commitPost(p, axis.x(at), top + tall, top - 3);
  for (const [, offset] of row.losses) cross(p, axis.x(Math.min(offset, row.end)), top + tall / 2, CROSS);
}
