// One frame of Election: the nodes in a ring with their timers, the messages between them, and what stands around them.

import { fitting, Picture, plural, textWidth } from "../../kit/drawing.js";
import { crown, cut, DEAD, ribbon, tick, timerRing } from "../../kit/glyphs.js";
import { between, CENTRED, duration, partOf, straightArrow } from "../../kit/view.shapes.js";
import { drawLogs, logsTall } from "./election.logs.js";
import { nodeWord, progressOf } from "./election.steps.js";
import { rowAt } from "../../kit/rows.js";
import { idOf, isStanding, lookAt, UP } from "./election.state.js";

export const RADIUS = 42;
const WIDE_FROM = 700; // a picture with room on both sides of the ring
// The nodes stand in a ring. Each place is a part of the reach to the side, and a height.
// prettier-ignore
const PLACES = {
  2: [[-1, 150], [1, 150]],
  3: [[0, 47], [-1, 204], [1, 204]],
  4: [[0, 47], [-1, 170], [0, 290], [1, 170]],
  5: [[0, 47], [-1, 150], [-0.62, 290], [0.62, 290], [1, 150]],
};
const RING = { mostReach: 190, margin: 12, rightMargin: 130, bottomMargin: 24, outerRow: 100 };
const NODE = { crownRise: 29, nameRise: 7, roleDrop: 9, termDrop: 15 };
const NOTE = { below: 19, above: 10, beside: 12, besideRise: 16 };
const LABEL = { size: 13, ascent: 11, descent: 3, margin: 5, line: 14 };
// `aside` is the distance from the line between two nodes.
const ARROW = {
  gap: 7,
  shortest: 8,
  aside: 7,
  labelAside: 19,
  pointPitch: 8,
  labelledFrom: 0.35,
  silentFrom: 0.7,
  mostLabelled: 8,
};
const LABEL_PARTS = [0.5, 0.6, 0.4, 0.7, 0.3]; // of an arrow, in the order of preference
const LINK = 48; // the least size of the box in the middle of a link, in which a click means that link
const CLOCK_Y = 14;
const LIST = { top: 38, line: 17, indent: 15, mostLines: 9, hintLine: 18 };
const SHORTAGE = { top: 24, gap: 6, wide: { box: 40, size: 16 }, narrow: { box: 22, size: 12 } };
const REIGNS = { left: 50, gap: 6, tall: 24, baseline: 16, axisY: 39, height: 44 };
const LOGS = { wide: 190, gapBelowRing: 6, belowNote: { top: 38, gap: 62 }, besideNote: { top: 2, gap: 180 } };
const ROLES = { Leader: "leader", Follower: "follower", Candidate: "candidate", Prospective: "asking" };
const VOTE = { fill: "commit-soft", stroke: "commit" };
const HINTS = ["Click a node to kill it.", "At 0, a follower tries to become leader."];

// If the ring is not centred, the summaries are on its left.
export function centresOf(count, width, isCentred = true) {
  const reach = Math.min(RING.mostReach, width / 2 - RADIUS - RING.margin);
  const middle = width < WIDE_FROM || isCentred ? width / 2 : width - reach - RING.rightMargin;
  return PLACES[count].map(([side, y]) => [middle + side * reach, y]);
}

// A picture whose labels avoid the nodes, the arrows and each other.
class Ring extends Picture {
  taken = []; // boxes, as [left, top, right, bottom]
  lines = []; // points along the arrows, as [x, y, the places for that arrow's label]

  // A label keeps further from other arrows than from its own, whose `places` it has.
  isFree([left, top, right, bottom], places) {
    const touches = ([x0, y0, x1, y1]) => left < x1 && x0 < right && top < y1 && y0 < bottom;
    const around = ([x, y, own], gap = own === places ? 0 : LABEL.margin) => [x - gap, y - gap, x + gap, y + gap];
    return !this.taken.some(touches) && !this.lines.some(point => touches(around(point)));
  }

  // Draw the first of the `wordings` for which one of the `places` is free. A place is [x, y, side, rise], and the text
  // extends to that side: -1, 0 or 1. A second line makes it grow upwards by the part `rise`, and otherwise downwards.
  label(wordings, places, colour, bold) {
    for (const lines of wordings.map(words => words.split("\n")))
      for (const [x, y, side, rise = 0] of places) {
        const wide = Math.max(...lines.map(line => textWidth(line, LABEL.size, bold)));
        const left = Math.max(0, Math.min(x + ((side - 1) * wide) / 2, this.width - wide));
        const further = (lines.length - 1) * LABEL.line;
        const first = y - rise * further;
        const [top, bottom] = [first - LABEL.ascent, first + further + LABEL.descent];
        if (!this.isFree([left, top, left + wide, bottom], places)) continue;
        this.taken.push([left - LABEL.margin, top, left + wide + LABEL.margin, bottom]);
        const style = { bold, halo: "surface", ...(left && CENTRED) };
        const at = left ? left + wide / 2 : 0;
        return lines.forEach((line, i) => this.text(at, first + i * LABEL.line, line, colour, LABEL.size, style));
      }
  }
}

// ---- messages ----------------------------------------------------------------------------------

// All messages that are in flight, and those that the `goal` is about. A later one replaces one on the same way.
function arrowsAt(time, goal, flights) {
  const staying = goal.arrows.filter(arrow => progressOf(arrow, time) > 0 && time <= (arrow.until ?? Infinity));
  const arrows = [...staying, ...flights.filter(({ sent, arrived }) => sent < time && time < arrived)];
  const latestOn = ({ from, to }) =>
    arrows.filter(each => each.from === from && each.to === to).sort((a, b) => b.sent - a.sent)[0];
  return arrows.filter(arrow => arrow === latestOn(arrow));
}

// This `part` of an arrow between two nodes. The way back runs beside it. Returns the places for its label.
function drawArrow(p, [x0, y0], [x1, y1], idea, part) {
  const length = Math.hypot(x1 - x0, y1 - y0);
  const dx = (x1 - x0) / length;
  const dy = (y1 - y0) / length;
  const gap = RADIUS + ARROW.gap;
  const at = (along, aside = ARROW.aside) => [x0 + dx * along + dy * aside, y0 + dy * along - dx * aside];
  const dashes = idea === "edge" ? { stroke_dasharray: "5 4" } : {};
  straightArrow(p, ...at(gap), ...at(between(gap + ARROW.shortest, length - gap, part)), idea, dashes);
  const beside = LABEL_PARTS.map(each => at(each * length, ARROW.labelAside));
  const places = beside.map(([x, y]) => [x, y + 5, Math.sign(dy), dx > 0 ? 1 : 0]);
  for (let along = gap; along < length - gap; along += ARROW.pointPitch) p.lines.push([...at(along), places]);
  return places;
}

// A question that gets no answer is seen as a question at first.
function wordingsOf({ words, question }, part) {
  if (part < ARROW.labelledFrom) return [];
  return question && part < ARROW.silentFrom ? question : words;
}

// Returns the arguments for the arrows' labels. In a crowd, silence has no arrows, and equal messages share a label.
function drawArrows(p, arrows, time, centreOf) {
  const isCrowd = arrows.length > ARROW.mostLabelled;
  const labels = arrows
    .filter(({ question }) => !isCrowd || !question)
    .map(arrow => {
      const { from, to, idea } = arrow;
      const part = progressOf(arrow, time);
      const colour = { edge: "ink-2", ink: "ink" }[idea] ?? `${idea}-text`;
      return [wordingsOf(arrow, part), drawArrow(p, centreOf(from), centreOf(to), idea, part), colour];
    });
  if (!isCrowd) return labels;
  const alike = words => labels.filter(([own]) => own[0] === words[0]);
  const firsts = labels.filter(label => label === alike(label[0])[0]);
  return firsts.map(([words, , colour]) => [words, alike(words).flatMap(([, places]) => places), colour]);
}

function drawCuts(p, { nodes, isBroken }, centreOf) {
  nodes.forEach((node, i) => {
    for (const other of nodes.slice(0, i).filter(each => isBroken(node.name, each.name))) {
      const [x0, y0, x1, y1] = [node, other].flatMap(({ name }) => centreOf(name));
      p.line(x0, y0, x1, y1, { stroke: "lost", stroke_dasharray: "4 4" });
      cut(p, (x0 + x1) / 2, (y0 + y1) / 2);
    }
  });
}

// ---- nodes -------------------------------------------------------------------------------------

// The `part` of a node's timer that has passed, and its `wordings` if the run shows when it ends. Null without a timer.
function timerOf({ timers }, node, time) {
  const { name, life, role, since, timer, left_us } = node;
  const leftOf = (what, us) => [`${what}: `, ""].map(words => `${words}${(us / 1e6).toFixed(1)} s left`);
  if (life !== UP) return null;
  const isKnown = timer !== undefined;
  if (role === "Follower") return isKnown ? { part: timer, wordings: leftOf("timer", left_us) } : null;
  if (!isStanding(node) && role !== "Unattached") return null;
  const [set, due] = rowAt(timers[name], time) ?? [];
  if (!(set >= since)) return isStanding(node) && isKnown ? { part: timer, wordings: [] } : null;
  const wait = set > since ? "random backoff" : "random wait"; // a candidate that has lost sets a new timer
  const what = role === "Candidate" ? wait : "timer";
  return { part: partOf(time, set, due), wordings: leftOf(what, Math.max(0, due - time)) };
}

function drawNode(p, [x, y], { name, life, harm, role, term }, timer, isReplaced) {
  const isUp = life === UP;
  const fill = role === "Leader" && !isReplaced ? "rule-soft" : "surface";
  if (!isUp) p.circle(x, y, RADIUS, { fill: "surface", ...DEAD });
  else if (timer) timerRing(p, x, y, RADIUS, Math.min(0.995, timer.part), "");
  else p.circle(x, y, RADIUS, { fill, stroke: role === "Leader" ? "rule" : "edge", stroke_width: 3 });
  p.taken.push([x - RADIUS, y - RADIUS, x + RADIUS, y + RADIUS]);
  if (isUp && role === "Leader") crown(p, x, y - NODE.crownRise);
  p.text(x, y - NODE.nameRise, nodeWord(name), isUp ? "ink" : "lost-text", 15, { bold: 1, ...CENTRED });
  if (!isUp) return p.text(x, y + NODE.roleDrop, harm, "lost-text", 13, CENTRED);
  p.text(x, y + NODE.roleDrop, ROLES[role] ?? "voter", "ink-2", 13, CENTRED);
  ribbon(p, x - (textWidth(`term ${term}`, 11) + 10) / 2, y + NODE.termDrop, `term ${term}`);
}

// The place for a label on a node's outer side.
function outsideOf(p, [x, y]) {
  if (y >= p.height - RING.outerRow) return [x, y + RADIUS + NOTE.below, 0];
  if (y < RING.outerRow) return [x + RADIUS + NOTE.beside, y - NOTE.besideRise, 1];
  return [x, y - RADIUS - NOTE.above, 0];
}

// Each node has its note from the `goal` beside it when that is reached, and otherwise the time that is left.
function drawNodes(p, { scene, time, nodes }, goal, centreOf) {
  const leaders = nodes.filter(node => node.life === UP && node.role === "Leader");
  for (const node of nodes) {
    const centre = centreOf(node.name);
    const isReplaced = leaders.includes(node) && leaders.some(each => each.term > node.term);
    const timer = timerOf(scene, node, time);
    const own = time === goal.time && node.role !== "Follower" && goal.notes[node.name];
    const note = isReplaced ? "old leader" : own;
    drawNode(p, centre, node, timer, isReplaced);
    if (note) p.label([note], [outsideOf(p, centre)], "ink", 1);
    else if (timer) p.label(timer.wordings, [outsideOf(p, centre)], "ink");
  }
}

// ---- around the ring ---------------------------------------------------------------------------

// On the left of a wide picture: the rounds before a win, numbered. If there is no room for all lines, the usual
// replies give way first, then the refusals, and then the rounds in the middle.
function drawSummaries(p, summaries) {
  const roundsWith = repliesOf =>
    summaries.map((each, i) => [[0, `${i + 1}. ${each.title}`], ...repliesOf(each).map(line => [LIST.indent, line])]);
  const full = roundsWith(({ noes = [], others = [] }) => [...noes, ...others]);
  const shorter = full.slice(2).map((_, i) => [full[0][0], [LIST.indent, "…"], ...full.slice(i + 2).flat()]);
  const choices = [full.flat(), roundsWith(({ noes = [] }) => noes).flat(), roundsWith(() => []).flat(), ...shorter];
  const yOf = i => LIST.top + LIST.line * i;
  const isFree = ([x, line], i) =>
    i < LIST.mostLines &&
    p.taken.slice(1).every(([left, top]) => left > x + textWidth(line, 12) || top > yOf(i) + LABEL.descent);
  const lines = choices.find(each => each.every(isFree)) ?? [];
  lines.forEach(([x, line], i) => p.text(x, yOf(i), line, "ink", 12));
}

// A box for each vote that a leader needs. Those that a node can still get have a tick.
function drawShortage(p, votes, majority) {
  const { top, gap } = SHORTAGE;
  const { box, size } = p.width < WIDE_FROM ? SHORTAGE.narrow : SHORTAGE.wide;
  const boxY = top + size + gap + 2;
  const baseline = boxY + box + size + 4;
  p.text(0, top + size, "no majority", "ink", size, { bold: 1 });
  for (let i = 0; i < majority; i++) {
    const x = 1 + i * (box + gap);
    p.rect(x, boxY, box, box, { rx: 4, ...(i < votes ? VOTE : { fill: "lost-soft", ...DEAD }) });
    if (i < votes) tick(p, x + box / 2, boxY + box / 2);
  }
  p.text(0, baseline, `${plural(majority - votes, "vote")} missing`, "lost-text", size);
  p.taken.push([0, top, 8 * size, baseline + LABEL.descent]);
}

// Below a run with several elections: who has led when. The time without a leader is hatched.
function drawReigns(p, { reigns, until }, time) {
  const { left, tall, baseline, axisY } = REIGNS;
  const top = p.height + REIGNS.gap;
  const end = Math.max(until, reigns.at(-1)[1]);
  const xOf = at => between(left, p.width - 2, Math.min(at, time) / end);
  p.text(0, top + baseline, "led by", "rule-text", 12, { bold: 1 });
  p.hatch(left, top, xOf(end) - left, tall, "edge");
  for (const [from, to, name] of reigns.filter(([won]) => won <= time)) {
    const wide = Math.max(2, xOf(to) - xOf(from));
    p.rect(xOf(from), top, wide, tall, { rx: 2, fill: "rule-soft", stroke: "rule" });
    p.text(xOf(from) + wide / 2, top + baseline, fitting([nodeWord(name), idOf(name)], wide - 4), "ink", 12, CENTRED);
  }
  p.text(left, top + axisY, "0", "ink-2", 12);
  p.text(p.width - 2, top + axisY, duration(end), "ink-2", 12, { text_anchor: "end" });
  p.height = top + REIGNS.height;
}

// The place and the width of the logs in the upper right corner: below the top node's note, or beside it in a larger
// ring. Null if they go below the ring, which the built-in story cannot do, because its height never changes.
function cornerOf(width, centres, isBuiltIn) {
  if (width < WIDE_FROM && !isBuiltIn) return null;
  const [[middle]] = centres;
  const { top, gap } = centres.length === 3 ? LOGS.belowNote : LOGS.besideNote;
  const room = Math.min(LOGS.wide, width - middle - gap);
  return { place: [width - room, top], room };
}

// The most votes that any running node can get.
function mostVotesIn({ nodes, isBroken }) {
  const running = nodes.filter(node => node.life === UP);
  return Math.max(0, ...running.map(node => running.filter(each => !isBroken(node.name, each.name)).length));
}

// Everything but the logs and the reigns.
function drawRing(p, look, goal, flights, centreOf) {
  const { time, nodes, majority } = look;
  const votes = mostVotesIn(look);
  if (votes < majority) drawShortage(p, votes, majority);
  drawCuts(p, look, centreOf);
  const isWon = time === goal.time && goal.summaries; // late answers would only distract from that picture
  const labels = drawArrows(p, arrowsAt(time, goal, isWon ? [] : flights), time, centreOf);
  drawNodes(p, look, goal, centreOf);
  // In a larger ring, a winner's words would lie on other lines, and beside other nodes.
  if (nodes.length < 4 || !goal.summaries) for (const label of labels) p.label(...label, 1);
  if (isWon && votes >= majority) drawSummaries(p, goal.summaries);
}

const clockOf = time => `time: ${time < 120e6 ? `${(time / 1e6).toFixed(2)} s` : duration(time)}`;

// The boxes that a theatre's reader can click. Each link has a faint line, because it would otherwise be invisible.
function drawTargets(p, names, centres) {
  const isApart = names.length <= 3; // otherwise the links cross
  centres.forEach(([x, y], i) => {
    p.target([names[i]], x - RADIUS, y - RADIUS, 2 * RADIUS, 2 * RADIUS);
    centres.slice(0, i).forEach(([x0, y0], j) => {
      p.line(x0, y0, x, y, { stroke: "line", stroke_width: 2 });
      const [wide, tall] = [x - x0, y - y0].map(way => Math.max(LINK, isApart ? Math.abs(way) - 2 * RADIUS : 0));
      p.target([names[j], names[i]], (x0 + x - wide) / 2, (y0 + y - tall) / 2, wide, tall);
    });
  });
}

export function pictureOf(
  { quorum, is_built_in, focus_us },
  width,
  { time, part, step, next },
  { steps, flights, logSpan },
) {
  const p = new Ring(width);
  const { goal } = part ? next : step;
  const hasList = !is_built_in && steps.some(each => each.goal.summaries?.length);
  const centres = centresOf(quorum.controllers.length, width, !hasList);
  const corner = logSpan && cornerOf(width, centres, is_built_in);
  p.height = Math.max(...centres.map(([, y]) => y)) + RADIUS + RING.bottomMargin;
  p.label([clockOf(time)], [[0, CLOCK_Y, 1]], "ink-2");
  if (corner) {
    drawLogs(p, quorum, time, logSpan, corner.place, corner.room);
    p.taken.push([...corner.place, width, corner.place[1] + logsTall(quorum)]);
  }
  if (focus_us !== undefined) drawTargets(p, quorum.controllers, centres);
  drawRing(p, lookAt(quorum, time), goal, flights, name => centres[quorum.controllers.indexOf(name)]);
  if (goal.isQuiet && is_built_in)
    HINTS.forEach((hint, i) => p.label([hint], [[0, LIST.top + LIST.hintLine * i, 1]], "ink-2"));
  if (logSpan && !corner) {
    drawLogs(p, quorum, time, logSpan, [0, p.height + LOGS.gapBelowRing], width);
    p.height += LOGS.gapBelowRing + logsTall(quorum);
  }
  if (quorum.reigns.length > 1) drawReigns(p, quorum, step === steps.at(-1) ? Infinity : time);
  return p;
}
