// The links between the producer and the brokers: the arrows of those that work, and the cuts.

import { cut } from "../../kit/glyphs.js";
import { pointAlong } from "../../kit/view.shapes.js";
import { ANSWERS, REQUESTS } from "./three_logs.js";
import { harmOf, isCut, isHeld, isVacant, stretchesAt } from "./three_logs.state.js";

const DOTTED = { stroke_width: 2, stroke_dasharray: "3 4" };
const LABEL_GAP = 12;
export const CUT_AT = 0.5; // the share of a way at which it is cut
const DETOUR_CUT_AT = 0.3;

// A link that is cut in only one direction has an arrowhead, and its `way` runs in that direction.
function drawCut(p, way, isOneWay, share = CUT_AT) {
  if (isOneWay) p.arrow(way, "edge", DOTTED);
  else p.path(["M", ...way.flat()], { stroke: "edge", ...DOTTED });
  cut(p, ...pointAlong(way, share));
}

function drawBrokerCut(p, pair, hasLabels) {
  const { run, moment } = p;
  const [from, to] = isHeld(run, ...pair, moment) ? pair : [...pair].reverse();
  const isOneWay = !isHeld(run, to, from, moment);
  const way = p.wayBetween(from, to);
  if (p.gapOf(from, to)) {
    const [x, y] = pointAlong(way, CUT_AT);
    drawCut(p, way, isOneWay);
    const direction = p.yOf(to) > p.yOf(from) ? "cut ↓" : "cut ↑";
    if (hasLabels) p.text(x + LABEL_GAP, y + 4, isOneWay ? direction : "link cut", "lost-text", 12);
  } else if (p.hasDetour && p.brokers.length === 3) drawCut(p, way, isOneWay, DETOUR_CUT_AT);
}

// The cut links of the producer, those between neighbours, and the others that can be told apart.
export function drawCuts(p, hasLabels = true) {
  const { run, moment, brokers } = p;
  const pairs = brokers.flatMap((one, i) => brokers.slice(i + 1).map(other => [one, other]));
  for (const pair of pairs.filter(each => isCut(run, ...each, moment))) drawBrokerCut(p, pair, hasLabels);
  for (const name of brokers.filter(each => p.showsLinkTo(each))) {
    if (isHeld(run, run.place, name, moment)) drawCut(p, p.wayTo(name, REQUESTS), true);
    if (isHeld(run, name, run.place, moment)) drawCut(p, p.wayTo(name, ANSWERS).reverse(), true);
  }
}

function drawWriting(p) {
  const { run, leader, moment } = p;
  const isTried = run.writes.some(({ tries }) => tries.some(({ to, left }) => to === leader && left <= moment));
  if (!isTried && stretchesAt(run, leader, moment).at(-1)?.kind !== "led") return;
  if (harmOf(run, leader, moment) || isVacant(run, moment) || isHeld(run, run.place, leader, moment)) return;
  p.arrow(p.wayTo(leader, isHeld(run, leader, run.place, moment) ? REQUESTS : 0), "write");
}

// Arrows from the producer to the leader, and on to its followers.
export function drawFlows(p, hasLabels = true) {
  const { run, leader } = p;
  for (const name of p.brokers.filter(each => p.follows(each) && run.logs[leader])) {
    const way = p.wayBetween(leader, name);
    const [x, y] = pointAlong(way, 0.5);
    p.arrow(way, "write");
    if (p.gapOf(leader, name) && hasLabels) p.text(x + LABEL_GAP, y + 4, "copies", "write-text", 12);
  }
  drawWriting(p);
}
