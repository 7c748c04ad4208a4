// Each fetch waits at the broker, fills, and returns. Its records then wait for poll. In its film, the time passes.
//
// A frame has the film's `time`, whose fraction orders the moves of a µs, and `now`, which is that whole µs.

import { Picture, thousands } from "../../kit/drawing.js";
import { cross, DEAD } from "../../kit/glyphs.js";
import { moduleOf } from "../../kit/view.js";
import { labelsOn } from "../../kit/view.labels.js";
import { between, clipped, partOf, straightArrow } from "../../kit/view.shapes.js";
import { counted, drawAxis, drawCaptions, drawOutages, drawStrip } from "../../kit/view.timing.js";
import { isWorkload, joined, STRIP_TALL, TimedView } from "../../kit/view.timing.js";
import { drawFetch, drawLines, drawTimer } from "./fetching.boxes.js";
import { filmOfScene } from "./fetching.film.js";
import { hasBegun, hasMemory, isEmpty, killsIn, leavingOf, turnsOf } from "./fetching.moves.js";
import { drawMemory } from "./fetching.memory.js";
import { BELOW_FLOOR, placesOf } from "./fetching.places.js";
import { drawLog, drawTravels } from "./fetching.records.js";
import { captionOf, verbOf, whyOf } from "./fetching.words.js";

const NAME_Y = { fetches: -18, broker: -3, consumer: 22, total: 37, memory: 97, program: 120 }; // from the floor
const POST = { rise: 20, labelRise: 24 }; // above the fetches
const CROSS = { drop: 12, size: 4, stripRise: 22 };
const JUMP = { inset: 6, drop: 58 };
const OUTAGE_RISE = 17;
const AXIS_TALL = 22;

export const filmOf = ({ scene }) => filmOfScene(scene);

// The names of the rows, and the strip of a large run.
function drawNames(frame, begun) {
  const { x, put, heading, isLast, scene, logY, floor } = frame;
  const { strip, total, client, fetches, has_other_brokers } = scene;
  const name = (row, words) => put(0, floor + NAME_Y[row], [clipped(words, x.left - 10, 12)], "ink-2", { size: 12 });
  const all = joined(counted(total.fetches, "fetch"), total.empty && `${thousands(total.empty)} empty`);
  const broker = turnsOf(scene).length ? "brokers" : fetches[0].broker;
  if (strip) drawStrip(frame, [`${counted(total.records, "record")} in ${all}`, all], "read");
  heading(logY + 5, "records");
  heading(floor + NAME_Y.fetches, !strip && counted(begun.length, "fetch"), "fetches");
  name("broker", isWorkload(scene) ? "broker" : broker);
  name("consumer", isWorkload(scene) ? "consumer" : client);
  const isWhole = !strip && !has_other_brokers && isLast;
  if (isWhole && !isWorkload(scene)) name("total", `${verbOf(scene)} ${thousands(total.records)}`);
  if (!hasMemory(scene)) return;
  name("memory", "its memory");
  name("program", "program");
}

function labelPost({ x, put, top }, time, wordings, colour) {
  put(x(time), top - POST.labelRise, wordings, colour, { size: 12, bold: 1, align: 0.5, from: x.left });
}

// The outages, and a post where the consumer turns to another broker.
function drawBrokers(frame) {
  const { p, x, time, now, scene, top, floor } = frame;
  for (const outage of scene.outages.filter(({ since }) => since < time)) {
    const own = { now: Math.min(now, leavingOf(scene, outage)), scene: { ...scene, outages: [outage] } };
    drawOutages({ ...frame, ...own }, () => [top - OUTAGE_RISE, floor - top + OUTAGE_RISE]);
  }
  for (const { from, to, time: at } of turnsOf(scene).filter(turn => turn.time < time)) {
    p.line(x(at), top - POST.rise, x(at), floor, { stroke: "rule", stroke_width: 1.5, stroke_dasharray: "5 3" });
    labelPost(frame, at, [`${from} → ${to}`, `→ ${to}`], "rule-text");
  }
}

// A post where the consumer was killed. The strip of a large run has a cross for each kill.
function drawKills(frame) {
  const { p, x, time, scene, top, floor } = frame;
  for (const { time: at, how } of killsIn(scene).filter(kill => kill.time < time)) {
    p.line(x(at), top - POST.rise, x(at), floor + CROSS.drop, DEAD);
    cross(p, x(at), floor + CROSS.drop, CROSS.size);
    labelPost(frame, at, [`${scene.client} ${how}`, how], "lost-text");
  }
  if (!scene.strip) return;
  const place = at => between(x.left, x.right, partOf(at, scene.strip.since, scene.strip.until + 1));
  for (const kill of scene.kills) cross(p, place(kill.time), STRIP_TALL - CROSS.stripRise, CROSS.size);
}

// The arrow with which a fetch returns. An empty one has only a short line.
function drawReturn({ p, x, put, time, floor }, fetch) {
  const { until, reason, error, back, jump } = fetch;
  const [at, foot] = [x(until), floor + BELOW_FLOOR.consumer];
  const colour = reason === "time" ? "read" : "ink";
  if (back === null) cross(p, at, floor + CROSS.drop, CROSS.size);
  else if (isEmpty(fetch)) p.line(at, floor, at, foot - 2, { stroke: "read", stroke_dasharray: "2 2" });
  else straightArrow(p, at, floor, at, foot, error ? "lost" : colour);
  if (!(jump?.time < time)) return;
  const words = `moves from offset ${jump.from} to ${jump.to}`;
  put(at - JUMP.inset, floor + JUMP.drop, [words], "read-text", { size: 12, bold: 1 });
}

function drawReasons(frame, ended) {
  const returns = ended.map(fetch => {
    const why = whyOf(frame.scene, fetch);
    return { ...fetch, why, time: fetch.until, kind: `${why} ${isEmpty(fetch)}` };
  });
  drawCaptions(frame, returns, frame.floor + BELOW_FLOOR.captions, captionOf);
}

export function pictureOf({ scene }, width, { time, step, next }, { fetches }) {
  const p = new Picture(width);
  const places = placesOf(scene, width);
  const { put, heading, finish } = labelsOn(p, places.x.left);
  const moment = { time, now: Math.floor(time), isLast: step === next };
  const frame = { p, put, heading, scene, fetches, last: {}, ...moment, ...places };
  const begun = fetches.filter(({ ask }) => ask.end <= time);
  const ended = fetches.filter(({ answer }) => hasBegun(answer, time));
  drawNames(frame, begun);
  drawAxis(frame, places.axisY);
  p.group(() => drawBrokers(frame));
  p.group(() => begun.forEach(fetch => drawFetch(frame, fetch)));
  drawLines(frame);
  p.group(() => ended.forEach(fetch => drawReturn(frame, fetch)));
  p.group(() => drawKills(frame));
  p.group(() => drawReasons(frame, ended));
  if (hasMemory(scene)) p.group(() => drawMemory(frame));
  p.group(() => drawLog(frame));
  p.group(() => drawTimer(frame, begun));
  finish();
  p.group(() => drawTravels(frame));
  p.height = places.axisY + AXIS_TALL;
  return p;
}

const VIEW = { pictureOf, filmOf };

class Fetching extends TimedView {
  constructor(model, el) {
    super(model, el, VIEW);
  }

  buildControls() {
    return Object.keys(this.model.get("stops")).map(name => this.sliderOf(name));
  }
}

export default moduleOf(Fetching, VIEW);
