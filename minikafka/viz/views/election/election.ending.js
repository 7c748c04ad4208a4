// The last step for a reader's run. It sums up the other steps (election.steps.js), and is the still picture.

import { duration } from "../../kit/view.shapes.js";
import { deposedSentence, isRefusedForLog, nodeAt, nodesWord, nodeWord, shortageOf } from "./election.steps.js";
import { rivalsText } from "./election.words.js";
import { sentences } from "../../kit/view.words.js";
import { listOf } from "../../kit/drawing.js";
import { DOWN, lookAt, UP } from "./election.state.js";

const MOST_LISTED = 10; // the list of an election with more steps has only its main rounds

// ---- the faults --------------------------------------------------------------------------------

// Whether a node stays down after this step.
const lasts = (step, steps) => step.isFatal && step === steps.findLast(each => each.struck === step.struck);

// The faults before a win that are told: the one that has hit the leader, the last one, and those that last.
function mainFaults(steps, win) {
  const all = steps.filter(step => step.past && !(step.time > win?.since));
  const main = all.find(step => step.hasLed);
  const latest = main && main !== all.at(-1) ? [main, all.at(-1)] : all.slice(-2);
  return all.filter(step => latest.includes(step) || lasts(step, steps));
}

// Faults in the past tense.
function faultsText(faults) {
  const [first, second] = faults;
  const killed = faults.filter(step => step.past.endsWith("was killed")).map(step => step.struck);
  const isAlike = new Set(killed).size === faults.length;
  if (faults.length > 2) return isAlike ? `${nodesWord(killed)} were killed` : listOf(faults.map(step => step.past));
  if (!second || second.past === first.past) return first.past;
  const [one, other] = [first, second].map(step => step.struck ?? step.hub);
  const isSame = one && one === other;
  return `${first.past}, and ${isSame ? second.past.replace(/^.*?node \d+,?/, "then it") : second.past}`;
}

// The nodes that were down during the whole election.
function deadText(scene) {
  const isDown = (name, time) => nodeAt(scene, name, time).life === DOWN;
  const dead = scene.controllers.filter(name => isDown(name, scene.since - 1) && isDown(name, scene.until));
  return scene.since && dead.length && `${nodesWord(dead)} ${dead.length > 1 ? "were" : "was"} already dead`;
}

// ---- the result --------------------------------------------------------------------------------

// The ending of an election without a winner: its last round, or else the last state.
function undecidedEnding(scene, steps) {
  const look = lookAt(scene, scene.until);
  const last = steps.findLast(step => step.isFault || step.arrows.length);
  const lead = look.active ? `Node ${look.active.id} still leads, in term ${look.active.term}.` : "Nobody has won yet.";
  const state = shortageOf(look) || lead;
  if (!last?.name) return { time: scene.until, arrows: [], sentence: state };
  // A candidate waits for its timer, so the picture goes on to show how much of that is left.
  const isWaiting = last.role === "Candidate" && nodeAt(scene, last.name, scene.until).since === last.since;
  const ending = isWaiting && !last.round.isMajority ? { ...last, time: scene.until, note: "", isWaiting } : last;
  const hasOwnReason = last.round.isMajority || (last.role === "Prospective" && isRefusedForLog(last));
  return { ...ending, sentence: `${(!hasOwnReason && rivalsText(scene, ending)) || last.sentence} ${state}` };
}

// The terms between the previous win and this one.
function splitText(scene, win) {
  const rows = Object.values(scene.quorum).flat();
  const earlier = rows.filter(([, role, term]) => role === "Leader" && term < win.term).map(([, , term]) => term);
  const [first, last] = [Math.max(0, ...earlier) + 1, win.term - 1];
  return first <= last && `nobody won ${first < last ? `terms ${first} to` : "term"} ${last}`;
}

// What has become of a leader that still led when the winner took over.
function oldLeaderText(scene, win) {
  const old = lookAt(scene, win.since).nodes.find(node => node.role === "Leader" && node.name !== win.name);
  const now = old && nodeAt(scene, old.name, scene.until);
  if (now?.life !== UP || deposedSentence(scene, scene.until)) return "";
  const follows = now.role === "Follower" && now.term === win.term;
  return `node ${old.id} ${follows ? "is now a follower" : "no longer leads"}`;
}

// The last fault or repair after a win. One of another node is told only if it lasts.
function laterText(steps, afterwards, faults) {
  const matters = step => !step.struck || faults.some(each => each.struck === step.struck) || lasts(step, steps);
  const later = afterwards.findLast(matters);
  if (!later) return "";
  return `${faults.length === 1 ? `${duration(later.time - faults[0].time)} after the fault` : "later"}, ${later.past}`;
}

function decidedEnding(scene, steps, win, faults) {
  const own = steps.filter(step => step.name === win.name && step !== win);
  const cause = own.findLast(step => step.cause)?.cause;
  const votes = own.findLast(step => step.note)?.note;
  const refused = steps.findLast(step => isRefusedForLog(step) && step.name !== win.name && step.time < win.since);
  const behind = refused && `${nodeWord(refused.name)} was refused, because its log was behind`;
  const split = splitText(scene, win);
  const result = `${nodeWord(win.name)} won term ${win.term}${votes ? ` with ${votes}` : ""}`;
  const deposed = deposedSentence(scene, scene.until);
  const afterwards = steps.filter(step => step.past && step.time > win.since);
  if (afterwards.length || deposed !== deposedSentence(scene, win.time)) {
    const later = [laterText(steps, afterwards, faults), oldLeaderText(scene, win)];
    const sentence = sentences(behind, split, result, ...later) + deposed;
    return { ...win, time: Math.max(win.time, scene.until), arrows: [], sentence };
  }
  const after = faults.length === 1 && !deposed ? `, ${duration(win.since - faults[0].time)} after the fault` : "";
  return { ...win, sentence: sentences(behind, split || (!behind && cause), result + after) + deposed };
}

// ---- the list ----------------------------------------------------------------------------------

// The list for a long election: the first timeout, a log that was behind, each term, and the winner's last try.
function mainSummaries(steps, win) {
  const timeouts = steps.filter(step => step.cause);
  const main = [timeouts[0], timeouts.find(isRefusedForLog), timeouts.findLast(step => step.name === win.name)];
  return steps.flatMap(step => {
    const { name, role, term, time, summary } = step;
    if (time > win.time) return [];
    if (role !== "Candidate") return main.includes(step) ? [summary] : [];
    const rivals = steps.filter(each => each.role === role && each.term === term).map(each => each.name);
    if (term === win.term || rivals.length === 1) return [summary];
    return name === rivals.at(-1) ? [{ title: `term ${term}: ${rivals.length} candidates, no winner` }] : [];
  });
}

function summariesOf(scene, steps, win, time) {
  const rounds = steps.length > MOST_LISTED ? mainSummaries(steps, win) : win.summaries;
  const cause = steps.findLast(step => step.hasLed && step.time <= win.time);
  const isHidden = cause && nodeAt(scene, cause.struck ?? cause.hub, time).role === "Follower";
  return isHidden ? [{ title: cause.past }, ...rounds] : rounds; // the ring no longer shows that fault
}

// `steps` are those that are not quiet.
export function endingOf(scene, steps) {
  const win = steps.findLast(step => step.summaries);
  const faults = mainFaults(steps, win);
  const ending = win ? decidedEnding(scene, steps, win, faults) : undecidedEnding(scene, steps);
  const opening = faults.length && sentences(deadText(scene), faultsText(faults));
  const wins = scene.reigns.length - 1;
  const others = wins > 1 && `In all, ${wins} elections were won after the first.`;
  const sentence = [opening, ending.sentence, others].filter(Boolean).join(" ");
  return {
    ...ending,
    sentence,
    isSummary: true,
    ...(win && { summaries: summariesOf(scene, steps, win, ending.time) }),
  };
}
