// Shows why a log helps: the same systems, connected point to point and through one log.
//
//     shop ▷──╲ ╱──▷ billing            shop ▷──╲
//              ╳                        till ▷───▼
//     till ▷──╱ ╲──▷ search             ▭▭▭▭▭▭▭▭▭┆ next 9
//                                              ▲────▷ billing
//     2 × 2 = 4 pipelines                  ▲────────▷ search      2 + 2 = 4 programs
//
// Each second of the model (pipelines.model.js) is a step of the film. A frame draws the `world` of the coming step.

import { button, Picture, plural, textWidth } from "../../kit/drawing.js";
import { batchBox, crack, cross, cut, freeSlot, notched, pointer, tag } from "../../kit/glyphs.js";
import { direct } from "../../kit/view.director.js";
import { moduleOf, View } from "../../kit/view.js";
import { between } from "../../kit/view.shapes.js";
import { BUFFER, statesOf } from "./pipelines.model.js";

const CLICK_S = 12; // the time that passes after a click
const SIDES = { besideFrom: 620, gap: 44, gapBelow: 20 };
const HEAD = { tall: 42, titleY: 13, nounY: 29, formulaX: 118, formulaY: 26 };
const FOOT = { tall: 30, baseline: 21, gap: 6 };
const TAG = { wide: 86, tall: 18, notch: 4, waitDrop: 21 };
const ROW = 25;
const LOG = { tall: 26, gap: 12, cell: 13, padding: 4, endInset: 46, arrowTall: 10 };
const LAG = { leastX: 8, labelRise: 5, labelRoom: 52 };
const QUEUE = { wide: 18, tall: 16, lossX: 17 };
const ALONG = { queue: 0.3, cutAtSource: 0.14, cutAtTarget: 0.86 }; // parts of a connection

// ---- the film ----------------------------------------------------------------------------------

const programsIn = ({ sources, targets }) => sources.length + targets.length;

function actSentence([, verb, name], { sources }) {
  const isSource = sources.includes(name);
  if (verb === "add" && isSource) return `${name} is new. It needs a pipeline to each target, or one program.`;
  if (verb === "add") return `${name} is new, and reads the log from its beginning.`;
  if (isSource) return verb === "break" ? `${name} breaks, and produces nothing.` : `${name} produces records again.`;
  if (verb === "break") return `${name} breaks. Its records fill the sources’ buffers, or wait in the log.`;
  return `${name} is back, and continues from its position in the log.`;
}

function summaryOf(world, isAfterAdding) {
  const { sources, targets, pipelines, lost, waited, readers, end } = world;
  const lags = readers
    .filter(({ position }) => position < end)
    .map(({ name, position }) => `, and ${name} is ${plural(end - position, "record")} behind`);
  const cost = `${plural(pipelines.length, "pipeline")}, or ${plural(programsIn(world), "program")} with one log`;
  if (isAfterAdding || !(lost || waited || lags.length))
    return `${plural(sources.length, "source")} and ${plural(targets.length, "target")} need ${cost}.`;
  const harm = `the sources have lost ${plural(lost, "record")} and were blocked for ${waited} s in total`;
  return `Point to point, ${harm}. With one log, nothing is lost${lags.join("")}.`;
}

export function filmOf(state) {
  const { tick } = state;
  const acts = state.acts.filter(([second]) => second <= tick); // the two traits do not change at once
  const steps = statesOf(state).map((world, second) => ({ time: second * 1e6, world, isEarly: true }));
  const [lastAt = 0, lastVerb] = acts.at(-1) ?? [];
  steps[Math.min(tick, acts[0]?.[0] ?? tick - 1, BUFFER)].sentence = "Each source produces one record a second.";
  acts.forEach((act, i) => {
    const step = steps[Math.min(act[0] + BUFFER, acts[i + 1]?.[0] ?? tick)];
    step.sentence = actSentence(act, step.world);
    if (act[0] < tick && !steps[act[0]].sentence) steps[act[0]].sentence = summaryOf(steps[act[0]].world);
  });
  steps[tick].sentence = summaryOf(steps[tick].world, lastVerb === "add");
  return { key: `${acts}`, from: acts.length ? lastAt : tick, steps: direct(steps) };
}

// ---- the picture -------------------------------------------------------------------------------

// A source's tag with its tip at `x`, or a target's with its notch there.
function drawSystem({ p, world }, name, [x, y]) {
  const [isSource, isDead] = [world.sources.includes(name), world.broken.includes(name)];
  const [left, top] = [isSource ? x - TAG.wide : x - TAG.notch, y - TAG.tall / 2];
  (isSource ? tag : notched)(p, left, top, TAG.wide, { h: TAG.tall, isDead });
  if (isDead) crack(p, left + TAG.wide - 12, top - 2, top + TAG.tall + 2);
  const colour = isSource ? "write-text" : "read-text";
  p.text(left + 10, y + 4, name, isDead ? "ink-2" : colour, 12, { bold: 1 });
}

const along = ([x0, y0], [x1, y1], part) => [between(x0, x1, part), between(y0, y1, part)];

// A connection between two places, with a dot while it carries records.
function drawConnection({ p, world, part }, { from, to, carried }, ends, fill) {
  const [isCutAtSource, isCutAtTarget] = [from, to].map(name => world.broken.includes(name));
  p.line(...ends.flat(), isCutAtSource || isCutAtTarget ? { stroke: "ink", stroke_width: 1.6 } : { stroke: "edge" });
  if (isCutAtSource) cut(p, ...along(...ends, ALONG.cutAtSource));
  if (isCutAtTarget) cut(p, ...along(...ends, ALONG.cutAtTarget));
  if (carried && part < 1) p.circle(...along(...ends, part), 3, { fill });
}

// The records that wait in a pipeline's buffer, and those that it has dropped.
function drawQueue({ p }, { queue, lost }, [x, y]) {
  const box = [x - QUEUE.wide / 2, y - QUEUE.tall / 2, QUEUE.wide, QUEUE.tall];
  p.rect(...box, { rx: 2, fill: "surface", stroke: "edge" });
  p.hatch(...box, "edge", 5);
  p.text(x, y + 4, `${queue}`, "ink", 11, { bold: 1, text_anchor: "middle", halo: "surface" });
  if (!lost) return;
  cross(p, x + QUEUE.lossX, y, 4);
  p.text(x + QUEUE.lossX + 7, y + 4, `${lost} lost`, "lost-text", 11, { bold: 1, halo: "surface" });
}

// Sources are on the left and targets on the right. Each pair has a pipeline.
function drawPointToPoint(frame) {
  const { p, world, left, right, top, bottom } = frame;
  const column = (names, x) => names.map((name, i) => [name, [x, between(top, bottom, (i + 0.5) / names.length)]]);
  const places = new Map([
    ...column(world.sources, left + TAG.wide),
    ...column(world.targets, right - TAG.wide + TAG.notch),
  ]);
  const endsOf = ({ from, to }) => [places.get(from), places.get(to)];
  for (const pipeline of world.pipelines) drawConnection(frame, pipeline, endsOf(pipeline), "write");
  for (const pipeline of world.pipelines)
    if (pipeline.queue) drawQueue(frame, pipeline, along(...endsOf(pipeline), ALONG.queue));
  for (const [name, place] of places) drawSystem(frame, name, place);
  for (const [name, seconds] of Object.entries(world.stalled))
    p.text(left, places.get(name)[1] + TAG.waitDrop, `blocked for ${seconds} s`, "ink", 11, { bold: 1 });
}

// As much of the log as fits. This second's records are hatched.
function drawLog({ p, world, part, left, right }, y, xOf) {
  const [top, tall] = [y + LOG.padding, LOG.tall - 2 * LOG.padding];
  const landed = part < 1 ? world.end - world.appended : world.end;
  const end = Math.floor(between(world.end - world.appended, world.end, part));
  p.rect(left, y, right - left, LOG.tall, { rx: 3, fill: "raised", stroke: "line" });
  for (let offset = end - 1; offset >= 0 && xOf(offset) > left; offset--)
    batchBox(p, offset < landed ? "committed" : "landing", xOf(offset), top, LOG.cell - 1, tall);
  const slot = right - TAG.wide - LOG.endInset;
  freeSlot(p, slot, top, LOG.cell - 1, tall);
  p.text(slot + LOG.cell + 7, y + 17, `next ${end}`, "ink-2", 11);
}

// A line from a target's position to its tag. The thick part is its lag.
function drawReader(frame, { name, position, carried }, y, xOf, endX) {
  const { p, world, part, left, right } = frame;
  const x = Math.max(left + LAG.leastX, xOf(between(position - carried, position, part)) + LOG.cell / 2);
  const notch = [right - TAG.wide + TAG.notch, y];
  drawConnection(frame, { to: name, carried }, [[endX, y], notch], "read");
  pointer(p, x, y - 4);
  drawSystem(frame, name, notch);
  const lag = Math.round(world.end - position - (1 - part) * (world.appended - carried));
  if (!lag) return;
  p.line(x, y, endX, y, { stroke: "read", stroke_width: 2.4 });
  p.text(Math.min(x + LAG.leastX, endX - LAG.labelRoom), y - LAG.labelRise, `lag ${lag}`, "read-text", 11, { bold: 1 });
}

// Sources are at the top and the log is in the middle. Targets are below, each at its position in the log.
function drawOneLog(frame) {
  const { p, world, part, left, right, top } = frame;
  const logY = top + world.sources.length * ROW + LOG.gap;
  const end = between(world.end - world.appended, world.end, part);
  const xOf = offset => right - TAG.wide - LOG.endInset + (offset - end) * LOG.cell;
  const endX = xOf(end) + LOG.cell / 2;
  world.sources.forEach((name, i) => {
    const tip = [left + TAG.wide, top + (i + 0.5) * ROW];
    const connection = { from: name, carried: !world.broken.includes(name) };
    drawConnection(frame, connection, [tip, [endX, logY - LOG.arrowTall]], "write");
    drawSystem(frame, name, tip);
  });
  drawLog(frame, logY, xOf);
  p.path(["M", endX, logY + 2, "l", -5, -LOG.arrowTall - 2, "h", 10, "Z"], { fill: "write" });
  world.readers.forEach((reader, i) =>
    drawReader(frame, reader, logY + LOG.tall + LOG.gap / 2 + (i + 0.5) * ROW, xOf, endX),
  );
}

function drawHead({ p, left, top }, title, noun, formula) {
  const y = top - HEAD.tall;
  p.text(left, y + HEAD.titleY, title, "ink", 14, { bold: 1 });
  p.text(left, y + HEAD.nounY, noun, "ink-2", 13);
  p.text(left + HEAD.formulaX, y + HEAD.formulaY, formula, "ink", 22, { bold: 1 });
}

function drawFoot({ p, left, right, bottom }, lost, waited) {
  function drawCount(x, count, words, colour) {
    p.text(x, bottom + FOOT.baseline, count, colour, 18, { bold: 1 });
    p.text(x + textWidth(count, 18, true) + FOOT.gap, bottom + FOOT.baseline, words, "ink-2", 12);
  }
  p.line(left, bottom, right, bottom, { stroke: "line" });
  drawCount(left, `${lost}`, lost === 1 ? "record lost" : "records lost", lost ? "lost-text" : "ink");
  drawCount((left + right) / 2, `${waited} s`, "blocked in total", "ink");
}

export function pictureOf({ start }, width, { step, next, part }, { steps }) {
  const p = new Picture(width);
  const { world } = part ? next : step;
  // There is room for one more system, so that adding it does not move the buttons.
  const rows = Math.max(start.sources + start.targets + 1, programsIn(steps.at(-1).world));
  const tall = HEAD.tall + rows * ROW + LOG.tall + 2 * LOG.gap + FOOT.tall;
  const isWide = width >= SIDES.besideFrom;
  const wide = isWide ? (width - SIDES.gap) / 2 : width;
  function frameAt(left, y) {
    return { p, world, part: part || 1, left, right: left + wide, top: y + HEAD.tall, bottom: y + tall - FOOT.tall };
  }
  const [first, second] = [frameAt(0, 0), isWide ? frameAt(width - wide, 0) : frameAt(0, tall + SIDES.gapBelow)];
  const [sources, targets] = [world.sources.length, world.targets.length];
  drawHead(first, "Point to point", "pipelines", `${sources} × ${targets} = ${sources * targets}`);
  drawFoot(first, world.lost, world.waited);
  p.group(() => drawPointToPoint(first));
  drawHead(second, "One log", "programs", `${sources} + ${targets} = ${sources + targets}`);
  drawFoot(second, 0, 0);
  p.group(() => drawOneLog(second));
  p.height = second.bottom + FOOT.tall;
  if (isWide) p.line(width / 2, 0, width / 2, p.height, { stroke: "line" });
  return p;
}

const VIEW = { filmOf, pictureOf };

// ---- the buttons, which need no kernel ---------------------------------------------------------

class Pipelines extends View {
  constructor(model, el) {
    super(model, el, ["names", "start", "acts", "tick"], VIEW);
  }

  // What the first two buttons do at the end of the film, each as a verb and a system.
  get offers() {
    const { targets, broken } = this.motion.film.steps.at(-1).world;
    const fragile = broken[0] ?? targets[1] ?? targets[0];
    const absent = this.model.get("names").targets.find(name => !targets.includes(name));
    return { toggle: [broken.length ? "repair" : "break", fragile], add: ["add", absent] };
  }

  act([verb, name]) {
    const { acts, tick } = this.state;
    if (name) this.save({ tick: tick + CLICK_S, acts: [...acts, [tick, verb, name]] });
  }

  buildControls() {
    return [
      button("", () => this.act(this.offers.toggle), { class: "mk-steady" }),
      button("", () => this.act(this.offers.add), { class: "mk-steady" }),
      button("start again", () => this.save({ tick: this.model.get("start").tick, acts: [] })),
    ];
  }

  showControls() {
    const [toggles, adds] = this.controls;
    const { toggle, add } = this.offers;
    toggles.textContent = toggle.join(" ");
    adds.textContent = add[1] ? add.join(" ") : "no more targets";
    adds.setAttribute("aria-disabled", !add[1]);
  }
}

export default moduleOf(Pipelines, VIEW);
