// The leader's high watermark, as a line through all logs, and the consumer that may read up to it.

import { fitting, textWidth } from "../../kit/drawing.js";
import { callOut, pointer } from "../../kit/glyphs.js";
import { valueAt } from "../../kit/rows.js";
import { between, clipped, smooth } from "../../kit/view.shapes.js";
import { drawAxis } from "../replica_logs/three_logs.bars.js";
import { leaderAt, LONG_US, timeOf } from "../replica_logs/three_logs.state.js";
import { named, shortageOf } from "../replica_logs/three_logs.words.js";
import { orderOf } from "./replication.journey.js";

const LINE = { above: 22, below: 4, gap: 8 };
const TITLE = { rise: 9, smallBefore: 120, discShift: 14, discRise: 13 };
const READER = { pointerRise: 12, gap: 10 };
const ENDING = { text_anchor: "end" };

// The place of something that moves from one offset to another while the change with this name plays.
function slidingX(p, name, offsetAt) {
  const part = p.progressOf(name);
  return p.xOf(between(offsetAt(p.moment), offsetAt(part ? p.change.moment : p.moment), smooth(part)));
}

// A new leader's high watermark can be behind that of the old one until its followers have fetched. If that takes only
// a moment, the line stays where it was, because those records are still committed.
export function highAt(run, moment) {
  const leader = leaderAt(run, moment);
  const own = valueAt(run.high[leader], moment);
  const [tookOver = moment] = run.leaders.findLast(([at]) => at <= moment) ?? [];
  const old = valueAt(run.high[leaderAt(run, tookOver - 1)], tookOver - 1);
  const [caughtUp] = run.high[leader]?.find(([at, high]) => tookOver <= at && at <= run.end && high >= old) ?? [];
  const isBrief = moment < caughtUp && timeOf(run, caughtUp) - timeOf(run, tookOver) < LONG_US;
  return isBrief && old <= valueAt(run.ends[leader], tookOver) ? Math.max(own, old) : own;
}

function titlesOf({ run, moment }, { write, committed, after }, hasMoved) {
  const isUndone = committed && write.lost && write.lost <= moment;
  const endings = [
    isUndone && `was past ${named(write)} before the loss`,
    ...shortageOf(run, moment),
    hasMoved && `passed ${named(write)} ${after(committed)}`,
  ];
  return endings.filter(Boolean).map(words => `high watermark: ${words}`);
}

// The words on both sides of the line's foot. `room` is that on its left.
function drawSides(p, x, room, write) {
  // The words of an answer from the lowest broker are on this line too.
  const isShared = p.isWide && write.tries.some(({ to }) => to === p.brokers.at(-1));
  const before = fitting(
    ["committed: readers may see it", "committed"],
    (isShared ? x - LINE.gap - p.left : room) - 16,
    12,
  );
  p.text(x - LINE.gap, p.axis, before, "commit-text", 12, ENDING);
  if (highAt(p.run, p.moment) < valueAt(p.run.ends[p.leader], p.moment))
    p.text(x + LINE.gap, p.axis, fitting(["not committed yet", "not yet"], p.width - x - LINE.gap, 12), "ink-2", 12);
}

export function drawHighWatermark(p, facts) {
  const { run, write, committed } = facts;
  const x = slidingX(p, "commit", moment => highAt(run, moment));
  const hasMoved = committed <= p.moment && !run.has_moved_on;
  const room = x - LINE.gap - (p.isWide && p.brokers.length < 3 ? p.left : 0);
  const title = fitting(titlesOf(p, facts, hasMoved), room, 13, true) || "high watermark";
  p.line(x, p.top - LINE.above, x, p.bottom + LINE.below, { stroke: "commit", stroke_width: 3 });
  p.text(x - 6, p.top - TITLE.rise, title, "commit-text", x < TITLE.smallBefore ? 11 : 13, { bold: 1, ...ENDING });
  if (hasMoved && p.isWide)
    callOut(p, `${orderOf(facts, committed)}`, Math.min(x + TITLE.discShift, p.width - 9), p.top - TITLE.discRise);
  const offset = Math.round((x - p.logLeft) / p.cell);
  if (p.isToScale) drawAxis(p, [offset], `offset ${offset}`, "commit-text");
  else drawSides(p, x, room, write);
}

// A pointer at the consumer's position, from its first read on.
export function drawReader(p) {
  const { name, first, positions, stopped } = p.run.reader;
  const position = valueAt(positions, p.moment);
  if (!position && !p.progressOf("read")) return;
  const x = slidingX(p, "read", moment => valueAt(positions, moment) || first);
  const isStopped =
    stopped && stopped <= p.moment && position === valueAt(positions, stopped) && position === highAt(p.run, p.moment);
  const isOnLeft = x > p.width / 2;
  const room = (isOnLeft ? x : p.width - x) - READER.gap;
  const ending = isStopped ? " must stop here" : " reads";
  const words =
    clipped(name, room - textWidth(ending, 12, true), 12, true) + (isStopped || p.progressOf("read") ? ending : "");
  pointer(p, x, p.lastLine - READER.pointerRise);
  p.text(x + (isOnLeft ? -READER.gap : READER.gap), p.lastLine - 3, words, "read-text", 12, {
    bold: 1,
    ...(isOnLeft && ENDING),
  });
}
