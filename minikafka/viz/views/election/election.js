// The first view of the theatre: an election, one round of messages at a time.
//
//     scene ─► steps (election.steps.js) ─► the step at `at_ms` ─► its motion: the timers run, and its messages travel

import { actOn, button, fitting, hasModifier, Picture, textWidth } from "../../widgets/drawing.js";
import { nodeWord, ROUNDS, stepsOf } from "./election.steps.js";
import { firstOrMore, FirstView, stillOf } from "../first.js";
import { between, CENTRED, partOf, straightArrow } from "../view.shapes.js";
import { crown, cut, DEAD, ribbon, timerRing } from "../../widgets/glyphs.js";
import detailed from "../../instruments/theatre/theatre.js";
import { DOWN, lookAt, nodeNames, PAUSED, UP } from "../../instruments/theatre/theatre.state.js";

const NODE_RADIUS = 46;
const ROLES = { Leader: "leader", Follower: "follower", Candidate: "candidate", Prospective: "asking" };
// A message takes about 20 ms, and a timer 2 s. So that both can be seen, the motion shortens each wait to this.
const LONGEST_WAIT_US = 60_000;
// A step's motion rests from this part on, so that its result can be read before the next step plays.
const RESTS = 0.75;

// The scene, its steps, and the index of the one at `at_ms`. The last result is kept, because parsing takes time.
let parsed = {};
export function electionOf({ scenes, fork, at_ms }) {
  if (parsed.text !== scenes[fork]) {
    const [scene] = JSON.parse(scenes[fork]);
    parsed = { text: scenes[fork], scene, steps: stepsOf(scene) };
  }
  const at = Math.max(
    0,
    parsed.steps.findLastIndex(step => step.ms <= at_ms),
  );
  return { ...parsed, at, step: parsed.steps[at] };
}

export const sentenceOf = state => electionOf(state).step.sentence;

// ---- motion ------------------------------------------------------------------------------------

// The times at which something happens on the way to the current step, each with its value of `progress`.
function momentsOf({ steps, at, step }) {
  const start = step.struck ? step.time : (steps[at - 1]?.time ?? 0);
  const events = step.arrows.flatMap(({ sent, arrived }) => [sent, arrived]).filter(time => time < step.time);
  const times = [...new Set([start, ...events, step.time])].sort((a, b) => a - b);
  const lengths = [0];
  for (let i = 1; i < times.length; i++)
    lengths.push(lengths[i - 1] + Math.min(times[i] - times[i - 1], LONGEST_WAIT_US));
  return times.map((time, i) => ({ time, progress: (RESTS * lengths[i]) / lengths.at(-1) }));
}

function timeAt(election, progress) {
  const moments = momentsOf(election);
  const next = moments.findIndex(moment => moment.progress > progress);
  if (next < 1) return election.step.time;
  const [from, to] = moments.slice(next - 1);
  return between(from.time, to.time, partOf(progress, from.progress, to.progress));
}

function motionOf(state) {
  const election = electionOf(state);
  const { time, sentence, arrows } = election.step;
  const stops = momentsOf(election)
    .slice(0, -1)
    .filter(moment => arrows.some(({ arrived }) => arrived === moment.time));
  return {
    key: `${time} ${sentence}`,
    ms: 1200 + 800 * arrows.length,
    steps: [0, ...stops.map(({ progress }) => progress)],
  };
}

// The step at which a kill or a restart has had its effect: there is a leader, or too few nodes are left to elect one.
function outcomeOf({ scene, steps, at }) {
  const isOutcome = ({ time, struck }) => {
    const { active, nodes } = lookAt(scene, time);
    return active || (!struck && nodes.filter(node => node.life === UP).length < 2);
  };
  return steps.slice(at).find(isOutcome) ?? steps.at(-1);
}

// ---- picture -----------------------------------------------------------------------------------

function centresOf(width) {
  const reach = Math.min(200, width / 2 - NODE_RADIUS - 12);
  return [
    [width / 2, 56],
    [width / 2 - reach, 256],
    [width / 2 + reach, 256],
  ];
}

// This `part` of an arrow between two nodes, with its label on the outer side. The way back runs beside it.
function drawArrow(p, [x0, y0], [x1, y1], { words, idea }, part) {
  const length = Math.hypot(x1 - x0, y1 - y0);
  const dx = (x1 - x0) / length;
  const dy = (y1 - y0) / length;
  const gap = NODE_RADIUS + 10;
  const at = (along, aside) => [x0 + dx * along + dy * aside, y0 + dy * along - dx * aside];
  const dashes = idea === "edge" ? { stroke_dasharray: "5 4" } : {};
  straightArrow(p, ...at(gap, 10), ...at(between(gap + 8, length - gap, part), 10), idea, dashes);

  const [x, y] = at(length / 2, 23);
  const text_anchor = !dy ? "middle" : dy > 0 ? "start" : "end";
  const label = fitting(words, p.width / 3, 13, true) || words.at(-1);
  const wide = textWidth(label, 13, true);
  const fitted = { start: Math.min(x, p.width - wide), end: Math.max(x, wide), middle: x }[text_anchor];
  p.text(fitted, y + 5, label, idea === "edge" ? "ink-2" : `${idea}-text`, 13, {
    bold: 1,
    halo: "surface",
    text_anchor,
  });
}

function drawNode(p, [x, y], { name, life, role, term, timer }) {
  const isUp = life === UP;
  const fill = role === "Leader" ? "rule-soft" : "surface";
  if (!isUp) p.circle(x, y, NODE_RADIUS, { fill: "surface", ...DEAD });
  else if (role === "Follower") timerRing(p, x, y, NODE_RADIUS, Math.min(0.995, timer), "");
  else p.circle(x, y, NODE_RADIUS, { fill, stroke: role in ROUNDS ? "rule" : "edge", stroke_width: 3 });
  if (isUp && role === "Leader") crown(p, x, y - 30);
  p.text(x, y - 6, nodeWord(name), isUp ? "ink" : "lost-text", 16, { bold: 1, ...CENTRED });
  p.text(
    x,
    y + 11,
    { [DOWN]: "dead", [PAUSED]: "paused" }[life] ?? ROLES[role] ?? "voter",
    isUp ? "ink-2" : "lost-text",
    13,
    CENTRED,
  );
  if (isUp) ribbon(p, x - (textWidth(`term ${term}`, 11) + 10) / 2, y + 18, `term ${term}`);
}

// Beside the top node, or below another one: a follower's timer, or else the `note`.
function drawNote(p, [x, y], isTop, { life, role, left_us }, note = "") {
  const [left, top, place] = isTop ? [x + NODE_RADIUS + 12, y - 20, {}] : [x, y + NODE_RADIUS + 21, CENTRED];
  const room = isTop ? p.width - left : 2 * Math.min(x, p.width - x);
  if (life !== UP || role !== "Follower") return p.text(left, top, note, "ink", 13, { bold: 1, ...place });
  p.text(left, top, `timer: ${(left_us / 1e6).toFixed(1)} s left`, "ink", 13, place);
  p.text(left, top + 16, fitting(["at 0, it tries to become leader", "at 0: election"], room, 12), "ink-2", 12, place);
}

// In the top left corner: the last rounds before a win, numbered. They are left out if one does not fit.
function drawSummaries(p, summaries = []) {
  const rounds = summaries.map(([first, ...replies], i) => [
    [0, `${i + 1}. ${first}`],
    ...replies.map(each => [15, each]),
  ]);
  while (rounds.flat().length > 8) rounds.shift();
  const lines = rounds.flat();
  if (lines.some(([x, line]) => x + textWidth(line, 12) > p.width / 2 - NODE_RADIUS - 8)) return;
  lines.forEach(([x, line], i) => p.text(x, 38 + 17 * i, line, "ink", 12));
}

function pictureOf(state, width, progress = 1) {
  const p = new Picture(width);
  const election = electionOf(state);
  const { scene, step } = election;
  const time = timeAt(election, progress);
  const { nodes, isBroken } = lookAt(scene, time);
  const centres = centresOf(width);
  const centreOf = name => centres[nodeNames(scene).indexOf(name)];

  nodes.forEach((node, i) => {
    const [x0, y0] = centres[i];
    const [x1, y1] = centres[(i + 1) % 3];
    if (!isBroken(node.name, nodes[(i + 1) % 3].name)) return;
    p.line(x0, y0, x1, y1, { stroke: "lost", stroke_dasharray: "4 4" });
    cut(p, (x0 + x1) / 2, (y0 + y1) / 2);
  });
  nodes.forEach((node, i) => {
    const [x, y] = centres[i];
    if (node.name === step.struck && progress < 1)
      p.circle(x, y, NODE_RADIUS + 10 * progress, {
        fill: "none",
        stroke: step.isFatal ? "lost" : "rule",
        stroke_width: 12 * (1 - progress),
      });
    drawNode(p, centres[i], node);
    drawNote(p, centres[i], i === 0, node, time === step.time ? step.notes?.[node.name] : "");
  });
  for (const arrow of step.arrows) {
    const part = partOf(time, arrow.sent, Math.min(arrow.arrived, step.time));
    if (part > 0) drawArrow(p, centreOf(arrow.from), centreOf(arrow.to), arrow, part);
  }
  p.text(0, 14, `at ${(time / 1e6).toFixed(2)} s`, "ink-2", 13);
  drawSummaries(p, step.summaries);
  p.height = 346;
  return p;
}

const VIEW = { pictureOf, sentenceOf, motionOf };
export const still = state => stillOf(VIEW, state);

class Election extends FirstView {
  constructor(model, el) {
    super(model, el, ["at_ms", "response"], VIEW);
    this.motion.stepButton.remove(); // this view has its own steps
    this.root.addEventListener("keydown", event => {
      if (!hasModifier(event)) actOn(event, { ArrowRight: () => this.go(1), ArrowLeft: () => this.go(-1) }[event.key]);
    });
  }

  get state() {
    return { scenes: this.model.get("scenes"), fork: this.model.get("fork"), at_ms: this.model.get("at_ms") };
  }
  get nodes() {
    const { scene, step } = electionOf(this.state);
    return lookAt(scene, step.time).nodes;
  }
  get leader() {
    return this.nodes.find(node => node.life === UP && node.role === "Leader");
  }
  get dead() {
    return this.nodes.find(node => node.life === DOWN);
  }

  go(by) {
    const { steps, at } = electionOf(this.state);
    this.until_ms = 0;
    if (steps[at + by]) this.save({ at_ms: steps[at + by].ms });
    else if (by > 0) this.say("Nothing more happens in this run. Kill or restart a node, or run the cell again.");
  }

  // Show the fault at `at_ms`, and then each step up to its outcome.
  playFrom(at_ms) {
    this.until_ms = outcomeOf(electionOf({ ...this.state, at_ms })).ms;
    this.save({ at_ms: this.motion.reducedMotion.matches ? this.until_ms : at_ms });
  }

  onMotionEnd() {
    const { steps, at } = electionOf(this.state);
    if (steps[at + 1]?.ms <= this.until_ms) this.save({ at_ms: steps[at + 1].ms });
  }

  // Kill a running node, or restart a dead one. A crash that the run already has needs no kernel.
  toggle(node) {
    const { steps, at, step } = electionOf(this.state);
    if (!node) return;
    if (steps[at + 1]?.isFatal && steps[at + 1].struck === node.name) return this.playFrom(steps[at + 1].ms);
    this.until_ms = 0;
    this.next_ms = step.ms + 2;
    this.ask(`${step.ms + 1}${node.life === DOWN ? "m" : "k"}${node.id}`);
  }

  paint() {
    const { id, error } = this.model.get("response"),
      at_ms = this.next_ms;
    if (at_ms && id === this.model.get("request").id) {
      this.next_ms = 0;
      if (error) return this.say(error);
      this.playFrom(at_ms);
    }
    super.paint();
  }

  onPointer(x, y) {
    this.toggle(
      this.nodes[centresOf(this.width).findIndex(([cx, cy]) => Math.hypot(x - cx, y - cy) <= NODE_RADIUS + 4)],
    );
  }

  buildControls() {
    this.killButton = button("kill the leader", () => this.toggle(this.leader));
    this.restartButton = button("", () => this.toggle(this.dead));
    return [
      button("← back", () => this.go(-1)),
      button("next step →", () => this.go(1)),
      this.killButton,
      this.restartButton,
    ];
  }

  showControls() {
    this.killButton.setAttribute("aria-disabled", !this.leader);
    this.restartButton.setAttribute("aria-disabled", !this.dead);
    this.restartButton.textContent = this.dead ? `restart ${nodeWord(this.dead.name)}` : "restart";
  }
}

export default firstOrMore(Election, detailed);
