// The view of an election, one round of messages at a time.
//
//     quorum ─► steps (election.steps.js) ─► a film, in which the timers run and the messages travel
//
// In the built-in story, the film ends at `at_ms`, and begins before the last fault.

import { actOn, button, fitting, hasModifier, Picture, plural, textWidth } from "../../widgets/drawing.js";
import { nodeWord, stepsOf, storyOf } from "./election.steps.js";
import { firstOrMore, lastSentence, stillOf, View } from "../view.js";
import { between, CENTRED, duration, partOf, straightArrow } from "../view.shapes.js";
import { crown, cut, DEAD, ribbon, tick, timerRing } from "../../widgets/glyphs.js";
import theatre from "../../instruments/theatre/theatre.js";
import { idOf, lookAt, DOWN, UP } from "../../instruments/theatre/theatre.state.js";

const RADIUS = 42;
const ROLES = { Leader: "leader", Follower: "follower", Candidate: "candidate", Prospective: "asking" };
const VOTE = { fill: "commit-soft", stroke: "commit" };
const STEP_MS = 1600;
const ELECTION_US = 4e6; // with less time than this, the built-in story cannot show another election
const THE_END = "The story ends here.";
const AGAIN = "start again";
const HINTS = ["Click a node to kill it.", "At 0, a follower tries to become leader."];

// All steps, and the index of the one at `at_ms`.
export function electionOf({ quorum, at_ms }) {
  const steps = stepsOf(quorum);
  if (!steps.length) steps.push({ time: quorum.until, ms: 0, arrows: [], sentence: "No node asks for votes." });
  steps.at(-1).isLast = true;
  const reached = steps.findLastIndex(step => step.ms <= at_ms);
  const at = Math.max(0, reached);
  return { steps, at, step: steps[at] };
}

// ---- film --------------------------------------------------------------------------------------

// A message takes milliseconds and a timer seconds, so each departure and arrival is a point on the way to its step.
function withWays(steps) {
  return steps.flatMap((step, i) => {
    const times = step.arrows.flatMap(({ sent, arrived }) => [sent, arrived]);
    const way = [...new Set(times)].filter(time => steps[i - 1]?.time < time && time < step.time).sort((a, b) => a - b);
    const ms = step.isFault ? 400 : STEP_MS / (way.length + 1);
    return [
      ...way.map(time => ({ time, ms, goal: step })),
      { time: step.time, sentence: step.sentence, ms, goal: step },
    ];
  });
}

const isOver = (quorum, step) => step.time + ELECTION_US > quorum.until;

// After a click, `from_ms` is the step from which the film plays.
export function filmOf(state) {
  const { quorum, from_ms = Infinity } = state;
  const { steps, at, step } = electionOf(state);
  if (!state.is_built_in) return { steps: withWays(storyOf(quorum, steps)) };
  const fault = steps.findLastIndex((each, i) => i <= at && each.isFault && each.ms <= from_ms);
  const film = withWays(steps.slice(Math.max(0, fault - 1), at + 1));
  if (isOver(quorum, step)) film.at(-1).sentence += ` ${THE_END}`;
  const from = film.findLastIndex(each => each.sentence && each.goal.ms <= from_ms);
  return { steps: film, key: `${step.ms} ${step.sentence}`, from: Math.max(0, from) };
}

// The step at which a kill or a restart has had its effect: there is a leader, or too few nodes are left to elect one.
// After a restart, the node must also have found that leader, or have taken part in its election.
function outcomeOf(quorum, steps) {
  const isOutcome = ({ time, since, arrows, summaries, isBack }) => {
    const { active, nodes, majority } = lookAt(quorum, time);
    if (active) return steps[0].isFatal || isBack || (summaries && since > steps[0].time);
    return arrows.length && nodes.filter(node => node.life === UP).length < majority;
  };
  return steps.find(isOutcome) ?? steps.at(-1);
}

// ---- picture -----------------------------------------------------------------------------------

// The nodes stand in a ring. Each place is a part of the reach to the side, and a height.
// prettier-ignore
const PLACES = {
  2: [[-1, 150], [1, 150]],
  3: [[0, 47], [-1, 204], [1, 204]],
  4: [[0, 47], [-1, 170], [0, 290], [1, 170]],
  5: [[0, 47], [-1, 150], [-0.62, 290], [0.62, 290], [1, 150]],
};

function centresOf(count, width, isCentred = true) {
  const reach = Math.min(190, width / 2 - RADIUS - 12);
  const middle = width < 700 || isCentred ? width / 2 : width - reach - 130; // the summaries are on the left
  return PLACES[count].map(([side, y]) => [middle + side * reach, y]);
}

// A picture whose labels avoid the nodes, the arrows and each other.
class Ring extends Picture {
  taken = [];
  lines = []; // points along the arrows

  // Draw the first of the `wordings` for which one of the `places` is free. A place is [x, y, side], and the text
  // extends to that side: -1, 0 or 1.
  label(wordings, places, colour, bold) {
    for (const words of wordings)
      for (const [x, y, side] of places) {
        const wide = textWidth(words, 13, bold);
        const left = Math.max(0, Math.min(x + ((side - 1) * wide) / 2, this.width - wide));
        if (this.taken.some(([x0, y0, x1, y1]) => left < x1 && x0 < left + wide && y - 11 < y1 && y0 < y + 3)) continue;
        if (this.lines.some(([x0, y0]) => left < x0 && x0 < left + wide && y - 11 < y0 && y0 < y + 3)) continue;
        this.taken.push([left - 5, y - 11, left + wide + 5, y + 3]);
        const style = { bold, halo: "surface", ...(left && CENTRED) };
        return this.text(left ? left + wide / 2 : 0, y, words, colour, 13, style);
      }
  }
}

// This `part` of an arrow between two nodes. The way back runs beside it. Returns the places for its label.
function drawArrow(p, [x0, y0], [x1, y1], idea, part) {
  const length = Math.hypot(x1 - x0, y1 - y0);
  const dx = (x1 - x0) / length;
  const dy = (y1 - y0) / length;
  const gap = RADIUS + 7;
  const at = (along, aside) => [x0 + dx * along + dy * aside, y0 + dy * along - dx * aside];
  const dashes = idea === "edge" ? { stroke_dasharray: "5 4" } : {};
  straightArrow(p, ...at(gap, 7), ...at(between(gap + 8, length - gap, part), 7), idea, dashes);
  for (let along = gap; along < length - gap; along += 8) p.lines.push(at(along, 7));
  return [0.5, 0.6, 0.4, 0.7, 0.3].map(along => at(along * length, 19)).map(([x, y]) => [x, y + 5, Math.sign(dy)]);
}

function drawNode(p, [x, y], { name, life, harm, role, term, timer }, isReplaced) {
  const isUp = life === UP;
  const fill = role === "Leader" && !isReplaced ? "rule-soft" : "surface";
  if (!isUp) p.circle(x, y, RADIUS, { fill: "surface", ...DEAD });
  else if (role === "Follower") timerRing(p, x, y, RADIUS, Math.min(0.995, timer), "");
  else p.circle(x, y, RADIUS, { fill, stroke: role === "Leader" ? "rule" : "edge", stroke_width: 3 });
  if (isUp && role === "Leader") crown(p, x, y - 29);
  p.text(x, y - 7, nodeWord(name), isUp ? "ink" : "lost-text", 15, { bold: 1, ...CENTRED });
  if (isUp) p.text(x, y + 9, ROLES[role] ?? "voter", "ink-2", 13, CENTRED);
  else p.text(x, y + 9, harm, "lost-text", 13, CENTRED);
  if (isUp) ribbon(p, x - (textWidth(`term ${term}`, 11) + 10) / 2, y + 15, `term ${term}`);
  p.taken.push([x - RADIUS, y - RADIUS, x + RADIUS, y + RADIUS]);
}

// On a node's outer side: a follower's timer, or else the `note`.
function drawNote(p, [x, y], { life, role, left_us }, note) {
  const seconds = (left_us / 1e6).toFixed(1);
  let place = [x, y + RADIUS + 19, 0];
  if (y < p.height - 100) place = y < 100 ? [x + RADIUS + 12, y - 16, 1] : [x, y - RADIUS - 10, 0];
  if (life === UP && role === "Follower") p.label([`timer: ${seconds} s left`, `${seconds} s left`], [place], "ink");
  else if (note) p.label([note], [place], "ink", 1);
}

// On the left of a wide picture: the rounds before a win, numbered. Those in the middle give way if there is no room.
function drawSummaries(p, summaries = []) {
  const rounds = summaries.map(([first, ...replies], i) => [
    [0, `${i + 1}. ${first}`],
    ...replies.map(each => [15, each]),
  ]);
  const isFree = ([x, line], i) =>
    i < 9 && p.taken.slice(1).every(([left, top]) => left > x + textWidth(line, 12) || top > 41 + 17 * i);
  const shorter = rounds.slice(2).map((_, i) => [rounds[0][0], [15, "…"], ...rounds.slice(i + 2).flat()]);
  const lines = [rounds.flat(), rounds.map(([first]) => first), ...shorter].find(each => each.every(isFree)) ?? [];
  lines.forEach(([x, line], i) => p.text(x, 38 + 17 * i, line, "ink", 12));
}

// A box for each vote that a leader needs. Those that a node can still get have a tick.
function drawShortage(p, votes, majority) {
  const [box, size] = p.width < 700 ? [22, 12] : [40, 16];
  p.text(0, 24 + size, "no majority", "ink", size, { bold: 1 });
  for (let i = 0; i < majority; i++) {
    const [x, y] = [1 + i * (box + 6), 32 + size];
    p.rect(x, y, box, box, { rx: 4, ...(i < votes ? VOTE : { fill: "lost-soft", ...DEAD }) });
    if (i < votes) tick(p, x + box / 2, y + box / 2);
  }
  p.text(0, 36 + box + 2 * size, `${plural(majority - votes, "vote")} missing`, "lost-text", size);
  p.taken.push([0, 24, 8 * size, 39 + box + 2 * size]);
}

// Below a run with several elections: who has led when. The time without a leader is hatched.
function drawReigns(p, { reigns, until }, time) {
  const left = 50;
  const top = p.height + 6;
  const end = Math.max(until, reigns.at(-1)[1]);
  const xOf = at => between(left, p.width - 2, Math.min(at, time) / end);
  p.text(0, top + 16, "led by", "rule-text", 12, { bold: 1 });
  p.hatch(left, top, xOf(end) - left, 24, "edge");
  for (const [from, to, name] of reigns.filter(([won]) => won <= time)) {
    const wide = Math.max(2, xOf(to) - xOf(from));
    p.rect(xOf(from), top, wide, 24, { rx: 2, fill: "rule-soft", stroke: "rule" });
    p.text(xOf(from) + wide / 2, top + 16, fitting([nodeWord(name), idOf(name)], wide - 4), "ink", 12, CENTRED);
  }
  p.text(left, top + 39, "0", "ink-2", 12);
  p.text(p.width - 2, top + 39, duration(end), "ink-2", 12, { text_anchor: "end" });
  p.height = top + 44;
}

function pictureOf({ quorum, is_built_in }, width, { time, part, step, next }, { steps }) {
  const p = new Ring(width);
  const { goal } = part ? next : step;
  const { nodes, isBroken, majority } = lookAt(quorum, time);
  const running = nodes.filter(node => node.life === UP);
  const votes = Math.max(0, ...running.map(node => running.filter(each => !isBroken(node.name, each.name)).length));
  const leaders = running.filter(node => node.role === "Leader");
  const centres = centresOf(nodes.length, width, is_built_in || !steps.some(each => each.goal.summaries?.length));
  const centreOf = name => centres[quorum.controllers.indexOf(name)];
  p.height = Math.max(...centres.map(([, y]) => y)) + RADIUS + 24;
  const clock = time < 120e6 ? `${(time / 1e6).toFixed(2)} s` : duration(time);
  p.label([`time: ${clock}`], [[0, 14, 1]], "ink-2");
  if (votes < majority) drawShortage(p, votes, majority);

  nodes.forEach((node, i) => {
    for (const other of nodes.slice(0, i).filter(each => isBroken(node.name, each.name))) {
      const ends = [...centres[i], ...centreOf(other.name)];
      p.line(...ends, { stroke: "lost", stroke_dasharray: "4 4" });
      cut(p, (ends[0] + ends[2]) / 2, (ends[1] + ends[3]) / 2);
    }
  });
  const labels = goal.arrows.flatMap(({ from, to, sent, arrived, words, idea }) => {
    const grown = partOf(time, sent, Math.min(arrived, goal.time));
    const colour = { edge: "ink-2", ink: "ink" }[idea] ?? `${idea}-text`;
    return grown ? [[words, drawArrow(p, centreOf(from), centreOf(to), idea, grown), colour]] : [];
  });
  nodes.forEach((node, i) => {
    const isReplaced = leaders.includes(node) && leaders.some(each => each.term > node.term);
    drawNode(p, centres[i], node, isReplaced);
    const note = time === goal.time && node.name === goal.name && goal.note;
    drawNote(p, centres[i], node, isReplaced ? "old leader" : note);
  });
  // In a larger ring, a winner's words would lie on other lines, and beside other nodes.
  if (nodes.length < 4 || !goal.summaries) for (const label of labels) p.label(...label, 1);
  if (goal.isQuiet && is_built_in) HINTS.forEach((hint, i) => p.label([hint], [[0, 38 + 18 * i, 1]], "ink-2"));
  if (time === goal.time && votes >= majority) drawSummaries(p, goal.summaries);
  if (quorum.reigns.length > 1) drawReigns(p, quorum, step === steps.at(-1) ? Infinity : time);
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Election extends View {
  constructor(model, el) {
    super(model, el, ["quorum", "at_ms", "response"], VIEW);
    if (!this.isBuiltIn) return;
    this.motion.stepButton.remove(); // the built-in story has its own steps
    this.root.addEventListener("keydown", event => {
      if (!hasModifier(event)) actOn(event, { ArrowRight: () => this.go(1), ArrowLeft: () => this.go(-1) }[event.key]);
    });
  }

  get state() {
    return { ...super.state, from_ms: this.from_ms };
  }

  // The step that the reader sees. While a single step plays, it is that one.
  get step() {
    const { film, position } = this.motion;
    return film.steps.findLast((each, i) => each.sentence && (i <= position || this.isStepping)).goal;
  }
  get nodes() {
    return lookAt(this.model.get("quorum"), this.step.time).nodes;
  }
  get leader() {
    return this.nodes.filter(node => node.life === UP && node.role === "Leader").sort((a, b) => b.term - a.term)[0];
  }
  get dead() {
    return this.nodes.find(node => node.life === DOWN);
  }

  // Play from one step to another.
  playSteps(from, to) {
    this.from_ms = from.ms;
    this.motion.film.key = undefined; // also if the film ends where the last one did
    this.save({ at_ms: to.ms });
    this.paint();
  }

  get isOver() {
    return isOver(this.model.get("quorum"), this.step);
  }

  handOver({ time }) {
    return time;
  }

  // Without a kernel, the reader cannot have left the first run.
  startAgain() {
    const { steps } = electionOf(this.state);
    const opening = steps.find(step => step.isQuiet) ?? steps[0];
    this.awaited = null;
    this.playSteps(opening, opening);
    if (this.isLive) this.save({ request: { id: Math.random(), acts: this.model.get("quorum").first_acts } });
  }

  go(by) {
    const { steps, at } = electionOf({ ...this.state, at_ms: this.step.ms });
    const goal = steps[at + by];
    if (!goal) return by > 0 ? this.startAgain() : this.say("This is the first step.");
    this.motion.stopAt(this.motion.film.steps.findLastIndex(each => each.goal === this.step));
    this.playSteps(by > 0 ? steps[at] : goal, goal);
    this.isStepping = this.motion.isPlaying;
  }

  onMotionEnd() {
    this.isStepping = false;
  }

  // Show the fault at this time, and then each step up to its outcome.
  playFault(time) {
    const later = electionOf(this.state).steps.filter(step => step.time >= time);
    this.isStepping = false;
    if (later.length) this.playSteps(later[0], outcomeOf(this.model.get("quorum"), later));
  }

  // Kill a running node, or restart a dead one. A crash that the run already has needs no kernel.
  toggle(node, otherwise) {
    const { steps, at, step } = electionOf({ ...this.state, at_ms: this.step.ms });
    if (!node) return otherwise && this.say(otherwise);
    if (this.isOver) return this.say(`${THE_END} Press “${AGAIN}”.`);
    if (steps[at + 1]?.isFatal && steps[at + 1].struck === node.name) return this.playFault(steps[at + 1].time);
    this.motion.stopAt(this.motion.position);
    if (this.needKernel()) this.say(`${node.life === DOWN ? "Restarting" : "Killing"} ${nodeWord(node.name)} …`);
    this.awaited = { id: Math.random(), time: (step.ms + 1) * 1000, since: performance.now() };
    this.save({ request: { id: this.awaited.id, act: `${step.ms + 1}${node.life === DOWN ? "m" : "k"}${node.id}` } });
  }

  paint() {
    const { awaited } = this;
    const { id, error } = this.model.get("response") ?? {};
    if (!awaited || awaited.id !== id) return super.paint();
    this.awaited = null;
    if (error) return this.say(error);
    this.motion.waitedMs = performance.now() - awaited.since;
    this.playFault(awaited.time);
    this.motion.waitedMs = 0;
  }

  draw(moment) {
    super.draw(moment);
    if (this.isBuiltIn) this.showControls();
  }

  onPointer(x, y) {
    const { nodes } = this;
    const isHit = ([cx, cy]) => Math.hypot(x - cx, y - cy) <= RADIUS + 4;
    this.toggle(nodes[centresOf(nodes.length, this.width).findIndex(isHit)]);
  }

  buildControls() {
    const kill = () => (this.isOver ? this.startAgain() : this.toggle(this.leader, "There is no leader to kill."));
    const restart = () => this.toggle(this.dead, "All nodes are running. Click one to kill it.");
    const others = [() => this.go(1), kill, restart].map(act => button("", act, { class: "mk-steady mk-short" }));
    return [button("← back", () => this.go(-1)), ...others];
  }

  showControls() {
    const { leader, dead, isOver } = this;
    const [, next, kill, restart] = this.controls;
    const show = (control, words, isEnabled) => {
      if (control.textContent !== words) control.textContent = words;
      control.setAttribute("aria-disabled", !isEnabled);
    };
    show(next, this.step.isLast ? AGAIN : "next step →", true);
    show(kill, isOver ? AGAIN : "kill the leader", isOver || leader);
    show(restart, dead ? `restart ${nodeWord(dead.name)}` : "restart", dead && !isOver);
  }
}

export default firstOrMore(Election, { theatre });
