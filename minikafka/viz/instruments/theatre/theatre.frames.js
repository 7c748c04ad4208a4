// A still summary of a run in four small pictures: before the fault, the fault, the decision, the end.
// They show the leaders and the in-sync replicas, but no logs.
//
//     ┌ 4.99 s  before ──┐ ┌ 5.00 s  killed ──┐
//     │ (1)  (2)  (3)    │ │ (1)  (2)  (x)    │
//     └──────────────────┘ └──────────────────┘

import { clockText, fitting, Picture, shortened, textWidth, thousands } from "../../kit/drawing.js";
import { badge, crack, crown, ribbon } from "../../kit/glyphs.js";
import { ringWay } from "./theatre.layout.js";
import { drawAbsent, drawLink } from "./theatre.picture.js";
import { DOWN, idOf, lookAt, namer, partitionNames, PAUSED, valueAt } from "../../kit/scene.state.js";

const FRAME_GAP = 12;
const FRAME_HEAD = 26;
const FRAME_BAND = 74;
const FRAME_LINE = 18;

// The [time, caption] of each picture; null for a run without a fault, or with programs, which they do not show.
export function framesOf(scene) {
  const fault = scene.beats.find(([, idea]) => idea === "lost");
  if (!fault || Object.keys(scene.programs).length) return null;
  const decided = scene.beats.filter(([time, idea]) => time > fault[0] && idea === "rule");
  const decision = decided.find(([, , text]) => text.includes(" leads ")) ??
    decided[0] ?? [(fault[0] + scene.end) / 2, "", "nothing has been decided"];
  const lost = valueAt(scene.lost, scene.end),
    all = valueAt(scene.acknowledged, scene.end);
  const after = all ? `${lost} of ${thousands(all)} ${scene.counted} records lost` : "the end of the run";
  return [
    [fault[0] - 1, "before"],
    [fault[0], fault[2].split(":")[0]],
    [decision[0], decision[2]],
    [scene.end, after],
  ].map(([time, words]) => [time, namer(scene)(words)]);
}

export function drawFrames(scene, frames, width) {
  const picture = new Picture(width),
    names = partitionNames(scene).slice(0, 2);
  const wide = (width - FRAME_GAP) / 2,
    tall = FRAME_HEAD + FRAME_BAND + (2 * FRAME_LINE + 2) * names.length + 30;
  frames.forEach(([time, words], i) =>
    drawFrame(picture, lookAt(scene, time), names, words, {
      x: (i % 2) * (wide + FRAME_GAP),
      y: Math.floor(i / 2) * (tall + FRAME_GAP),
      w: wide,
      h: tall,
    }),
  );
  picture.height = 2 * tall + FRAME_GAP;
  return picture;
}

function drawFrame(p, state, names, words, { x, y, w, h }) {
  p.rect(x, y, w, h, { rx: 6, fill: "surface", stroke: "line" });
  const clock = clockText(state.time),
    used = textWidth(clock, 12, true) + 18;
  p.text(x + 10, y + 18, clock, "ink", 12, { bold: 1 });
  p.text(x + used, y + 18, shortened(words, w - used - 8, 11), "ink-2", 11);
  const voters = Object.keys(state.scene.quorum),
    rings = {};
  voters.forEach((name, i) => {
    rings[name] = { x: x + ((i + 0.5) * w) / voters.length, y: y + FRAME_HEAD + 27, r: 18, place: i };
  });
  voters.forEach((from, i) =>
    voters.slice(i + 1).forEach(to => {
      if (i + 1 === voters.indexOf(to) || state.isCut(from, to) || state.isCut(to, from))
        drawLink(p, state, { from, to, way: ringWay(rings[from], rings[to]) });
    }),
  );
  for (const node of state.nodes.filter(each => rings[each.name])) drawSmallRing(p, state, node, rings[node.name]);
  const room = (w - 20 + 8) / state.brokers.length - 8,
    top = y + FRAME_HEAD + FRAME_BAND - 4,
    tall = 22 + FRAME_LINE * names.length;
  state.brokers.forEach((broker, i) =>
    drawSmallBox(p, state, broker, names, { x: x + 10 + i * (room + 8), y: top, w: room, h: tall }),
  );
  names.forEach((name, i) => {
    const partition = state.partitions.find(each => each.name === name),
      low = top + tall + 19 + i * (FRAME_LINE + 2);
    const isr = partition?.replicas[partition.leader] ? Object.keys(partition.replicas) : [];
    const absence = partition?.isDeleted ? "deleted" : "not created yet";
    p.text(x + 10, low, isr.length ? `${name} ISR` : `${name}: ${absence}`, "ink-2", 11);
    isr.forEach((broker, n) =>
      badge(
        p,
        x + 26 + textWidth(`${name} ISR`, 11) + 22 * n,
        low - 4,
        idOf(broker),
        partition.replicas[broker].isInSync,
        partition.replicas[broker].standing,
      ),
    );
  });
}

function drawSmallRing(p, state, node, { x, y, r }) {
  const isDead = node.life === DOWN,
    isLeader = node.role === "Leader" && !isDead;
  const isDeposed = isLeader && state.nodes.some(other => other.role === "Leader" && other.term > node.term);
  p.circle(x, y, r, {
    fill: "surface",
    stroke: isDead ? "lost" : isLeader ? "rule" : "edge",
    stroke_width: isLeader ? 3 : 1.5,
    ...(isDead || isDeposed ? { stroke_dasharray: "4 3" } : {}),
  });
  if (isLeader) crown(p, x, y - 8, isDeposed ? "edge" : "rule");
  p.text(x, y + (isLeader ? 10 : 4), node.id, isDead ? "lost-text" : "ink", 12, { bold: 1, text_anchor: "middle" });
  const term = `term ${node.term}`;
  if (!isDead) ribbon(p, x - (textWidth(term, 11) + 10) / 2, y + r + 1, term);
}

function drawSmallBox(p, state, broker, names, { x, y, w, h }) {
  if (broker.isAbsent) return drawAbsent(p, broker, { x, y, w, h });
  const isDead = broker.life === DOWN;
  p.rect(x, y, w, h, {
    rx: 5,
    fill: "surface",
    ...(isDead
      ? { stroke: "lost", stroke_width: 1.5, stroke_dasharray: "5 3" }
      : { stroke: "ink-2", stroke_width: 1.5 }),
  });
  p.text(x + 7, y + 15, broker.id, "ink", 12, { bold: 1 });
  const words = isDead ? [broker.harm, "down"] : broker.life === PAUSED ? ["paused"] : [];
  p.text(x + 20, y + 15, fitting(words, w - 26, 11), isDead ? "lost-text" : "ink-2", 11);
  names.forEach((name, i) => {
    const partition = state.partitions.find(each => each.name === name),
      own = partition?.replicas[broker.name],
      low = y + 31 + i * FRAME_LINE;
    if (!own) return;
    const leads = own.role === "leads",
      said = fitting([name, `…${name.slice(name.lastIndexOf("-"))}`], w - (leads ? 26 : 10), 11, leads);
    p.text(x + 7, low, said, leads ? "ink" : "ink-2", 11, leads ? { bold: 1 } : {});
    if (leads)
      crown(p, x + 17 + textWidth(said, 11, true), low - 4, isDead || own.epoch < partition.epoch ? "edge" : "rule");
  });
  if (isDead) crack(p, x + w, y - 2, y + h + 2);
}
