// Where Fetching draws things. From the top: the log, the fetches at the broker, the consumer, and its memory.

import { textWidth } from "../../kit/drawing.js";
import { sum } from "../../kit/view.shapes.js";
import { bytesText, isWorkload, joined, leftOf, outagesIn, scaleOf, STRIP_TALL } from "../../kit/view.timing.js";
import { bytesIn, hasMemory, isEmpty, isHeld } from "./fetching.moves.js";
import { killsIn, leavingOf, turnsOf } from "./fetching.moves.js";
import { SLACK_US } from "./fetching.words.js";

const RIGHT_MARGIN = 14;
const LOG = { y: 12, belowStrip: 14, gap: 27, gapWithPosts: 47 };
const BYTES_TALL = { most: 110, mostIfCrowded: 60, ofBar: 26 };
const FETCH_TALL = { workload: 116, least: 44, leastWithLine: 64, headroom: 6, leftBehind: 20 };
export const BELOW_FLOOR = { consumer: 22, captions: 27, memory: 102, axis: 66, axisWithMemory: 138 };
export const PILL = { mostDots: 8, pitch: 10, padding: 3, tall: 16, radius: 3.5 };
const BACKLOG = { gap: 4, labelGap: 8, endGap: 10, dots: 14, boldMargin: 1.08, leastWide: 16 };

export const enoughText = ({ least }) => (least > 1 ? `enough: ${bytesText(least)}` : "");
export const limitText = bytes => (bytes ? `limit: ${bytesText(bytes)}` : "");

// The width of some records that travel together. They are dots, or else a number.
export const pillWidth = count =>
  2 * PILL.padding + (count > PILL.mostDots ? textWidth(`${count}`, 11) + PILL.pitch : Math.max(1, count) * PILL.pitch);

// Fetches with records need room between them. A series of empty ones counts as one pause.
function scaleFor(scene, width) {
  const busy = scene.fetches.filter(fetch => !isEmpty(fetch));
  const timesOf = ({ until, bars, polls }) => [until, ...[...bars, ...(polls ?? [])].map(({ time }) => time)];
  const spans = busy.map((fetch, i) => [
    fetch.until ?? fetch.done,
    busy[i + 1]?.until ?? (isHeld(fetch) && fetch.done),
  ]);
  const [wait] = outagesIn(scene).map(it => [it.since, Math.min(it.until ?? Infinity, leavingOf(scene, it))]);
  const times = [...busy.flatMap(timesOf), ...(wait ?? []), ...killsIn(scene).map(({ time }) => time)];
  const left = leftOf(scene, width, [scene.client, enoughText(scene), limitText(scene.limit || scene.partition_limit)]);
  return scaleOf(scene, [left, width - RIGHT_MARGIN], { times, spans, keptUs: SLACK_US, wait });
}

// The height of a byte, and that of a fetch with records.
function heightsOf(scene) {
  const { fetches, least, limit, strip } = scene;
  const sizes = fetches.flatMap(({ bars }) => bars.map(({ size }) => size));
  const most = Math.max(1, least, limit, ...fetches.map(({ bars }) => bytesIn(bars)));
  const room = hasMemory(scene) && strip ? BYTES_TALL.mostIfCrowded : BYTES_TALL.most;
  const perByte = Math.min(room / most, BYTES_TALL.ofBar / Math.min(most, ...sizes));
  const needed = most * perByte + FETCH_TALL.headroom;
  const usual = Math.max(least > 1 ? FETCH_TALL.leastWithLine : FETCH_TALL.least, needed);
  if (isWorkload(scene)) return { perByte, boxTall: FETCH_TALL.workload, tall: FETCH_TALL.workload };
  const refused = Math.max(...fetches.map(({ left_behind }) => left_behind?.bars.length ?? 0));
  if (!refused) return { perByte, boxTall: usual, tall: usual };
  return { perByte, boxTall: most * perByte, tall: Math.max(usual, needed + refused * FETCH_TALL.leftBehind) };
}

// The places of some `bars` in a row, by their numbers. They shrink if the row lacks room, and then form a band.
function cellsOf(bars, from, to) {
  const scale = Math.min(1, (to - from) / sum(bars.map(({ count }) => pillWidth(count) + BACKLOG.gap)));
  const cells = new Map();
  let left = from;
  for (const { number, count } of to - from < BACKLOG.leastWide ? [] : bars) {
    cells.set(number, { left, wide: scale * pillWidth(count), count, isWhole: scale === 1 });
    left += scale * (pillWidth(count) + BACKLOG.gap);
  }
  return { cells, right: left };
}

// The batches that were in the log before the time axis begins, in a row behind their `label`. The log `hasMore` if the
// last fetch with records leaves more records behind than the row shows.
function backlogOf({ fetches, since, dots, start, has_polls }, x) {
  const rest = fetches.findLast(it => it.bars.length)?.left_behind;
  const bars = [...fetches.flatMap(it => it.bars), ...(rest?.bars ?? [])];
  const old = bars.filter(bar => bar.time < since && bar === bars.find(({ number }) => number === bar.number));
  const beginning = start && `${has_polls ? "reading" : "fetching"} begins at offset ${start}`;
  const wordings = old.length ? [joined("already in the log", beginning), "already in the log", "older"] : [beginning];
  const end = Math.min(x.right + RIGHT_MARGIN, ...dots.filter(time => time >= since).map(x)) - BACKLOG.endGap;
  const endOf = words => x.left + textWidth(words, 12, start) * (start ? BACKLOG.boldMargin : 1);
  const label = wordings.find(words => words && endOf(words) <= end) ?? "";
  const hasMore = old.includes(rest?.bars[0]) && (rest.has_more || rest.size > bytesIn(rest.bars));
  return { label, hasMore, ...cellsOf(old, endOf(label) + BACKLOG.labelGap, end - (hasMore ? BACKLOG.dots : 0)) };
}

// `x` is the place of a time. The fetches stand on the `floor`, and have room up to the `top`.
export function placesOf(scene, width) {
  const x = scaleFor(scene, width);
  const { perByte, boxTall, tall } = heightsOf(scene);
  const logY = scene.strip ? STRIP_TALL + LOG.belowStrip : LOG.y;
  const top = logY + (turnsOf(scene).length || killsIn(scene).length ? LOG.gapWithPosts : LOG.gap);
  const floor = top + tall;
  const axisY = floor + (hasMemory(scene) ? BELOW_FLOOR.axisWithMemory : BELOW_FLOOR.axis);
  const yOf = bytes => floor - bytes * perByte;
  return { x, yOf, perByte, logY, top, boxTop: floor - boxTall, floor, axisY, backlog: backlogOf(scene, x) };
}
