// Where Batching draws things: the time axis, the batches in their lanes, and the requests in the brokers' rows.

import { isWorkload, leftOf, scaleOf } from "../../kit/view.timing.js";
import { obstacleText } from "./batching.words.js";

export const LONG_US = 50e3; // as in scene.py
export const SLACK_US = 100; // as in scene.py
// Much can happen in one µs, so a film divides it: first its records have `entered` their batches, and then its batches
// have `left`. A state that begins in that µs comes `after` both.
export const PHASE = { entered: 0.25, left: 0.5, after: 0.75 };
const BRIEF_US = 2e3; // a request that is answered this soon needs no bar
const RIGHT_MARGIN = 14;
const ROW = 19; // the most height of a record in its batch
export const LABELLED_ROW = 12; // and the least with a label
const BOX = { padding: 9, mostMargin: 3, leastWide: 8, gap: 2, labelGap: 6 };
const LABEL_ROOM = { wanted: [120, 60], crowdedBelow: 100 }; // between batches, for the names of their records
const BAR = { thick: 14, share: 0.7, gapUs: 100, belowOutage: 20 }; // two bars that touch would look like one
const BARS_TALL = { workload: 10, withStrip: 48, usual: 72 }; // for all brokers
const BROKER_TALL = { workload: 26, least: 23 };

export const isUsual = obstacle => ["id", "connection"].includes(obstacle); // every new producer waits for these
export const longestOf = spans => [...spans].sort((a, b) => b.until - b.since - (a.until - a.since))[0];

// When a batch could leave, and when it has stopped waiting in the producer.
export const readyAt = ({ linger }, { closed, times }) => Math.min(closed ?? Infinity, times[0] + linger);
export const endOfWait = ({ tries, ended }) => tries[0]?.left ?? ended ?? Infinity;

export const isHeld = (scene, batch) =>
  endOfWait(batch) > readyAt(scene, batch) + SLACK_US &&
  (obstacleText(scene, batch.obstacle) || batch.reason === "full");

// Why a batch leaves when it does, for both its label and its sentence. If it was ready but held back, that is the end of
// its obstacle, even if it has become full meanwhile.
export const causeOf = (scene, batch) => (isHeld(scene, batch) ? batch.obstacle : batch.reason);

// From when until when a request has no answer.
export const flightOf = (scene, batch, { left, ended }) => ({
  since: left,
  until: batch.outcome === "unconfirmed" ? left : (ended ?? batch.ended ?? scene.until),
});

// The times at which something happens to a batch.
export function timesOf(batch) {
  const { times, reason, closed, tries, outcome, ended } = batch;
  return [
    ...(batch.is_untimed ? [] : [times[0]]),
    ...(reason === "full" && closed < endOfWait(batch) ? [closed] : []),
    ...tries.flatMap(it => (it.error ? [it.left, it.ended] : [it.left])),
    ...(["acknowledged", "failed", "dropped"].includes(outcome) ? [ended] : []),
  ];
}

export function scaleFor(scene, width) {
  const { batches, blocks, lanes, dots } = scene;
  const blocked = blocks.flatMap(({ since, until, error }) => (error ? [since, until] : [since]));
  const times = [...batches.flatMap(timesOf), ...blocked, ...dots.map(([time]) => time)];
  const spans = batches.map(({ times: [at], closed, tries }) => [at, closed > at ? closed : tries[0]?.ended]);
  const slowest = longestOf(batches.map(({ times, ended }) => ({ since: times[0], until: ended ?? scene.until })));
  const wait = slowest && [slowest.since, slowest.until];
  return scaleOf(scene, [leftOf(scene, width, lanes), width - RIGHT_MARGIN], { times, spans, keptUs: LONG_US, wait });
}

// Boxes that are closer than `gap` go to different levels.
function levelsOf(boxes, gap, leastWide = BOX.leastWide) {
  const levels = [];
  for (const box of boxes) {
    const free = levels.find(
      level => level.at(-1).end + gap <= box.start && level.at(-1).start + leastWide <= box.start,
    );
    if (free) free.push(box);
    else levels.push([box]);
  }
  return levels;
}

// A lane's batches, each with its place. A box stays between `from` and `to`, and its labels end before `limit`.
// Batches that wait at the same time pile up. So do narrow neighbours, if that makes room for their records' names.
export function piled({ p, x, scene }, lane, top, tall) {
  const boxes = scene.batches
    .filter(batch => batch.lane === lane)
    .map(batch => ({ ...batch, start: x(batch.times[0]), end: x(Math.min(scene.until, endOfWait(batch))) }));
  const rows = Math.max(...boxes.map(({ times }) => times.length));
  const isCrowded = boxes.some(
    ({ records, start }, i) => records.length > 1 && boxes[i + 1]?.start < start + LABEL_ROOM.crowdedBelow,
  );
  const fits = gap => levelsOf(boxes, gap).length * (rows * LABELLED_ROW + BOX.padding) <= tall;
  const levels = levelsOf(boxes, (isCrowded && !scene.strip && LABEL_ROOM.wanted.find(fits)) || 0);
  const pitch = Math.min(rows * ROW + BOX.padding, tall / levels.length);
  const margin = Math.min(BOX.mostMargin, pitch / 6);
  return levels.flatMap((level, depth) =>
    level.map((box, i) => ({
      ...box,
      margin,
      top: top + depth * pitch,
      row: Math.min(ROW, (pitch - 3 * margin) / box.times.length),
      bottom: top + (depth + 1) * pitch,
      from: i ? (level[i - 1].end + box.start) / 2 + BOX.gap : 0,
      to: level[i + 1] ? (box.end + level[i + 1].start) / 2 - BOX.gap : p.width,
      limit: level[i + 1] ? level[i + 1].start - BOX.labelGap : p.width,
    })),
  );
}

// The requests to a broker that get a bar, in order. Brief ones get none, unless a batch has waited for them.
function barsOf(scene, broker) {
  const requests = new Map();
  for (const batch of scene.batches)
    for (const { request, left, ended } of batch.tries.filter(it => it.broker === broker))
      requests.set(request, { request, start: left, end: ended ?? batch.ended ?? scene.until });
  const leastUs = scene.batches.some(({ obstacle }) => obstacle === "flight") ? 0 : BRIEF_US;
  return [...requests.values()].filter(({ start, end }) => end - start > leastUs).sort((a, b) => a.request - b.request);
}

function barsTallIn(scene) {
  if (isWorkload(scene)) return BARS_TALL.workload;
  return scene.strip ? BARS_TALL.withStrip : BARS_TALL.usual;
}

// A broker's row, from the height 0. Requests that are in flight at the same time lie below each other, and below an
// outage.
export function rowOf(scene, broker) {
  const bars = barsOf(scene, broker);
  const levels = levelsOf(bars, BAR.gapUs, 0);
  const pitch = Math.min(BAR.thick, barsTallIn(scene) / scene.brokers.length / levels.length);
  const hasBar = ({ since, until }) => bars.some(({ start, end }) => start < (until ?? Infinity) && since < end);
  const first = scene.outages.some(it => it.broker === broker && hasBar(it)) ? BAR.belowOutage : 0;
  const depths = new Map(levels.flatMap((level, i) => level.map(({ request }) => [request, first + pitch * i])));
  const needed = BROKER_TALL.least + first + pitch * Math.max(0, levels.length - 1);
  const thick = levels.length > 1 ? BAR.share * pitch : BAR.thick;
  return { broker, depths, thick, tall: isWorkload(scene) ? BROKER_TALL.workload : needed };
}

// For each obstacle, the longest time for which it has kept a batch that was ready.
export function holdsOf(scene) {
  const holds = scene.batches.map(batch => ({
    isUsual: isUsual(batch.obstacle),
    words: obstacleText(scene, batch.obstacle),
    since: readyAt(scene, batch),
    until: Math.min(scene.until, endOfWait(batch)),
  }));
  const known = holds.filter(({ words, since, until }) => words && since <= until);
  const longest = known.filter(hold => hold === longestOf(known.filter(({ words }) => words === hold.words)));
  return longest.sort((a, b) => a.isUsual - b.isUsual);
}
