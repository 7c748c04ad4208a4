// All files of a log by their age or their bytes, against the limit of retention. See ruler.py.

import { fileName, plural, sizeText } from "../../kit/drawing.js";
import { GROUNDS } from "../../kit/glyphs.js";
import { between, duration, sum } from "../../kit/view.shapes.js";
import { labelsOn } from "../../kit/view.labels.js";
import { drawDraining, MARGIN, TALL } from "./segments.layout.js";

const BARS_TOP = 54;
const FLOOR = BARS_TOP + TALL + 5;
const LINES = [FLOOR + 15, FLOOR + 30]; // of the labels below the axis
const BAR = { gap: 2, least: 3, leastInPile: 7, pileWithin: 4, padding: 10, baseline: 18 };
const LIMIT = { rise: 8, labelRise: 12, spare: 1.05 };
const HEADING = { size: 13, bold: 1 };
const NOTE = { size: 12, bold: 1 };

const filesIn = bars => plural(sum(bars.map(({ count }) => count)), "file");
const keptIn = bars => bars.filter(bar => !bar.isDeleted);
const reachOf = bars => Math.max(0, ...bars.map(({ far }) => far));

// How far the files that are left reach, as a multiple of the retention limit. It is 0 without a limit.
export const shareOf = ({ limit, bars }) => (limit === null ? 0 : reachOf(keptIn(bars)) / Math.max(1, limit));

// The age of the oldest batch that is left, if it is beyond retention.ms.
export const overdueUs = ruler => (ruler.unit === "ms" && shareOf(ruler) > 1 ? reachOf(keptIn(ruler.bars)) : 0);

// ---- between two steps -------------------------------------------------------------------------

// The ruler after some time without an append. An empty file has no age.
export function aged(ruler, us) {
  const older = bar => (bar.isEmpty ? bar : { ...bar, far: bar.far + us, near: bar.near + us });
  return ruler.unit === "ms" ? { ...ruler, bars: ruler.bars.map(older) } : ruler;
}

// The ruler some time or some bytes earlier.
export function rewound(ruler, back) {
  const moved = distance => Math.max(Math.min(0, distance), distance - back);
  return { ...ruler, bars: ruler.bars.map(bar => ({ ...bar, far: moved(bar.far), near: moved(bar.near) })) };
}

// Mark the files that were deleted in the ruler `from`, or at least `back` before the ruler `to`.
export function withDeletions(ruler, from, to, back) {
  const gone = [...from.bars, ...to.bars.filter(({ moved }) => moved > back)].filter(bar => bar.isDeleted);
  const last = Math.max(...gone.map(({ base }) => base));
  return { ...ruler, bars: ruler.bars.map(bar => ({ ...bar, isDeleted: bar.base <= last })) };
}

// ---- the picture -------------------------------------------------------------------------------

// The axis is that of the `still` picture, so that the limit stays in its place while the files move.
function axisOf(rulers, left, right) {
  const bars = rulers.flatMap(ruler => ruler.bars);
  const most = Math.max(1, reachOf(bars), ...rulers.map(({ limit }) => LIMIT.spare * limit));
  const least = Math.min(0, ...bars.map(({ near }) => near)); // a timestamp may be in the future
  return distance => between(right, left, (distance - least) / (most - least));
}

// `part` of a bar has gone if it is just being deleted.
function drawBar(p, put, bar, { bars, limit }, x, part) {
  const { far, near, base, count, isDeleted } = bar;
  const placeOf = each => Math.round(x(each.far) / BAR.pileWithin);
  const pile = bars.filter(other => placeOf(other) === placeOf(bar)); // of the same age
  const wide = Math.max(pile.length > 1 ? BAR.leastInPile : BAR.least, x(near) - x(far) - BAR.gap);
  const tall = TALL / pile.length;
  const corner = [x(far), BARS_TOP + tall * pile.indexOf(bar)];
  const over = isDeleted || limit === null ? 0 : Math.min(wide, x(limit) - x(far));
  if (isDeleted || part) p.rect(...corner, wide, tall, GROUNDS.gone);
  if (!isDeleted) drawDraining(p, [...corner, wide, tall], part, GROUNDS.committed);
  if (over > 0) drawDraining(p, [...corner, over, tall], part, { fill: "rule", opacity: 0.3 });
  const name = tall === TALL && count === 1 && fileName(base);
  const look = { size: 12, align: 0.5, room: wide - BAR.padding };
  put(x(far) + wide / 2, BARS_TOP + BAR.baseline, [name], isDeleted ? "ink-3" : "ink", look);
}

function keptText(ruler) {
  const kept = keptIn(ruler.bars);
  if (ruler.unit !== "ms") return `${sizeText(reachOf(kept))} in ${filesIn(kept)}`;
  const age = duration(reachOf(kept));
  return overdueUs(ruler) ? `${age} old, but still there` : `${filesIn(kept)}, up to ${age} old`;
}

function drawNotes(p, put, ruler, x, left) {
  const { unit, bars, backdated } = ruler;
  const below = (at, words, colour = "ink", look = NOTE) => LINES.some(y => put(at, y, [words], colour, look));
  const deleted = bars.filter(bar => bar.isDeleted);
  const oldest = reachOf(keptIn(bars));
  const ahead = -Math.min(...bars.map(({ near }) => near));
  if (unit === "ms") below(x(0), "now", "ink-2", { size: 12, align: 1 });
  if (ahead > 0) below(p.width, `timestamps up to ${duration(ahead)} ahead`);
  if (backdated) {
    const old = `up to ${duration(backdated)} old`;
    put(left, LINES[1], [`timestamps were ${old} when they arrived`, `arrived ${old}`], "ink", NOTE);
  }
  if (deleted.length) {
    const since = unit === "ms" && !oldest && !backdated ? `, from ${duration(deleted[0].far)} ago` : "";
    below(x(deleted[0].far), `${filesIn(deleted)} deleted${since}`);
  }
  if (!oldest) return;
  p.line(x(oldest), FLOOR, x(oldest), FLOOR + 4, { stroke: "ink" });
  below(x(oldest), keptText(ruler));
}

export function drawRuler(p, { ruler, dropping }, still, left) {
  const { unit, limit, bars } = ruler;
  const { put, finish } = labelsOn(p);
  const x = axisOf([ruler, still], left, p.width - MARGIN);
  const heading = unit === "ms" ? "files by age" : "all files";
  put(0, BARS_TOP + BAR.baseline + 1, [heading], "ink", { ...HEADING, room: left - MARGIN });
  p.line(left, FLOOR, p.width - MARGIN, FLOOR, { stroke: "edge" });
  if (limit !== null) {
    const words = `retention.${unit}: ${unit === "ms" ? duration(limit) : sizeText(limit)}`;
    p.line(x(limit), BARS_TOP - LIMIT.rise, x(limit), FLOOR, { stroke: "rule", stroke_width: 2.5 });
    put(x(limit), BARS_TOP - LIMIT.labelRise, [words], "rule-text", { ...HEADING, align: 0.5 });
  }
  const partOf = ({ base }) => (dropping?.areFiles && base < dropping.offsets[1] ? dropping.part : 0);
  for (const bar of bars) drawBar(p, put, bar, ruler, x, partOf(bar));
  drawNotes(p, put, ruler, x, left);
  finish();
}
