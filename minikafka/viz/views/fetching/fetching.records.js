// The records of Fetching as dots: in the log, on their way, and in the consumer's memory.

import { GROUNDS } from "../../kit/glyphs.js";
import { between, CENTRED, READ, smooth, straightArrow } from "../../kit/view.shapes.js";
import { heldIn } from "./fetching.memory.js";
import { bytesIn, hasBegun, hasMemory, isUnderWay, partAt } from "./fetching.moves.js";
import { BELOW_FLOOR, PILL, pillWidth } from "./fetching.places.js";

const DOT = { radius: 7, small: 3, pitch: 32 }; // in the log; they are small if each has less than that room
const OVERHANG = 14; // of a pill, to the left of the axis
const POLL = { rise: 24, drop: 9 }; // from above the memory's label down to the program
const CELL_OUTLINED_FROM = 4; // the width of an older batch in a crowded row
const INSET = 4; // from the right edge of a fetch to the middle of its bars
const LOOKS = {
  log: { box: { ...GROUNDS.landing, stroke_width: 1.3 }, dot: "write" },
  fetched: { box: GROUNDS.committed, dot: "edge" },
  read: { box: { ...READ, fill: "surface", stroke_width: 1.3 }, dot: "read" },
  failed: { box: { fill: "lost-soft", stroke: "lost", stroke_width: 1.3 } },
};

// Some records around a point. A pill without records is an empty answer, or a batch that has none for poll.
function drawPill({ p, x }, [middle, y], count, { box, dot }) {
  const wide = pillWidth(count);
  const left = Math.max(x.left - OVERHANG, Math.min(middle - wide / 2, p.width - wide - 1));
  p.rect(left, y - PILL.tall / 2, wide, PILL.tall, { rx: PILL.tall / 2, ...box });
  if (count > PILL.mostDots) return p.text(left + wide / 2, y + 4, `${count}`, "ink", 11, CENTRED);
  for (let i = 0; i < count; i++) p.circle(left + PILL.padding + (i + 0.5) * PILL.pitch, y, PILL.radius, { fill: dot });
}

const along = (from, to, part) => [0, 1].map(axis => between(from[axis], to[axis], smooth(part)));

// ---- the log -----------------------------------------------------------------------------------

// A dot for each batch that reaches the broker. An older batch stays in its row, and turns grey when a fetch takes it.
export function drawLog(frame) {
  const { p, x, put, time, scene, fetches, logY, backlog } = frame;
  put(x.left, logY + 4, [backlog.label], "write-text", { size: 12, bold: scene.start > 0 });
  if (backlog.hasMore && backlog.cells.size) put(backlog.right, logY + 4, ["…"], "write-text", { size: 12 });
  const taken = fetches.flatMap(({ bars }) => bars.filter(({ entry }) => hasBegun(entry, time)));
  for (const [number, { left, wide, count, isWhole }] of backlog.cells) {
    const look = taken.some(bar => bar.number === number) ? LOOKS.fetched : LOOKS.log;
    const cell = wide < CELL_OUTLINED_FROM ? { fill: look.dot } : { rx: 2, ...look.box };
    if (isWhole) drawPill(frame, [left + wide / 2, logY], count, look);
    else p.rect(left, logY - PILL.tall / 2, wide, PILL.tall, cell);
  }
  const arrivals = scene.dots.filter(at => at >= scene.since);
  const radius = arrivals.length > p.width / DOT.pitch ? DOT.small : DOT.radius;
  for (const at of arrivals) if (at < time) p.circle(x(at), logY, radius, { fill: "write", stroke: "surface" });
}

function placeInLog({ x, logY, backlog }, { number, time }) {
  const cell = backlog.cells.get(number);
  return [cell ? cell.left + cell.wide / 2 : x(time), logY];
}

// ---- on their way ------------------------------------------------------------------------------

// Each batch comes down to its place in the pile. Those that do not fit turn back there.
function drawEntries(frame, { bars, refusal, left_behind }) {
  const { x, yOf, time, now, top } = frame;
  function drawWay(bar, below, part) {
    const goal = [x(now) - INSET, Math.max(top, yOf(bytesIn(below) + bar.size / 2))];
    drawPill(frame, along(placeInLog(frame, bar), goal, part), bar.count, LOOKS.log);
  }
  bars.forEach((bar, i) => isUnderWay(bar.entry, time) && drawWay(bar, bars.slice(0, i), partAt(bar.entry, time)));
  if (!isUnderWay(refusal, time)) return;
  const part = 1 - Math.abs(2 * partAt(refusal, time) - 1);
  left_behind.bars.forEach((bar, i, all) => drawWay(bar, [...bars, ...all.slice(0, i)], part));
}

const memoryY = ({ floor }) => floor + BELOW_FLOOR.memory - POLL.rise;

function drawAnswer(frame, { answer, until, back, bars, records, error }) {
  const { x, yOf, time, scene, floor } = frame;
  const isKept = records > 0 && hasMemory(scene);
  const from = [x(until) - INSET, Math.min(floor - PILL.tall / 2, yOf(bytesIn(bars) / 2))];
  const goal = isKept ? [x(back), memoryY(frame)] : [x(until), floor + BELOW_FLOOR.consumer];
  drawPill(frame, along(from, goal, partAt(answer, time)), records, error ? LOOKS.failed : LOOKS.read);
}

function drawPoll(frame, { time: at, count, move }) {
  const { x, time, floor } = frame;
  const goal = [x(at), floor + BELOW_FLOOR.memory + POLL.drop];
  drawPill(frame, along([x(at), memoryY(frame)], goal, partAt(move, time)), count, LOOKS.read);
}

export function drawTravels(frame) {
  const { p, x, time, now, scene, fetches, floor } = frame;
  for (const fetch of fetches) {
    const { ask, answer, polls } = fetch;
    const foot = floor + BELOW_FLOOR.consumer;
    const tip = between(foot - PILL.tall / 2, floor - PILL.tall / 2, partAt(ask, time));
    if (isUnderWay(ask, time)) straightArrow(p, x(now), foot, x(now), tip, "read");
    drawEntries(frame, fetch);
    if (isUnderWay(answer, time)) drawAnswer(frame, fetch);
    for (const poll of polls ?? []) if (isUnderWay(poll.move, time)) drawPoll(frame, poll);
  }
  const held = hasMemory(scene) && heldIn(fetches, time);
  if (held) drawPill(frame, [x(now), memoryY(frame)], held, LOOKS.read);
}
