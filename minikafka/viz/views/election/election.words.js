// The sentences of a replay that tell several steps of an election (election.steps.js) at once, or the wait before one.

import { duration } from "../../kit/view.shapes.js";
import {
  heardAt,
  isDeciding,
  isRefusedForLog,
  isVote,
  nodeAt,
  nodesIn,
  nodesWord,
  nodeWord,
} from "./election.steps.js";
import { capital, sentences } from "../../kit/view.words.js";

const namesOf = steps => [...new Set(steps.map(step => step.name))].sort();

function asksText(asks) {
  const names = namesOf(asks);
  if (names.length > 1) return `${capital(nodesWord(names))} ask for pre-votes.`;
  return asks[0].hasWaited ? `${capital(nodesWord(names))} asks for pre-votes.` : asks[0].sentence;
}

// `askers` are the nodes that the sentence before has named.
function votesText(votes, askers) {
  const { name, term, deed } = votes.find(isDeciding) ?? votes.at(-1);
  const rivals = votes.filter(vote => vote.term === term);
  const areNamed = `${namesOf(rivals)}` === `${askers}`;
  if (rivals.length === 1) return sentences(`${areNamed ? "it" : nodeWord(name)} ${deed}`);
  const winner = rivals.find(isDeciding);
  const who = areNamed ? "each starts" : `${nodesWord(namesOf(rivals))} each start`;
  return sentences(`${who} term ${term}, and ${winner ? nodeWord(winner.name) : "nobody"} has a majority`);
}

function answersText(answers) {
  const hasTooFew = ({ round }) => round.voters.length && !round.refusals.length && !round.isMajority;
  if (answers.length > 1 && answers.every(hasTooFew)) return "Each gets a yes, but not from a majority.";
  return answers
    .slice(-2)
    .map(step => step.sentence)
    .join(" ");
}

// The sentence for the steps of rounds that overlap.
export function roundsText(steps) {
  const asks = steps.filter(step => step.cause);
  const answers = steps.filter(step => step.clause);
  const votes = steps.filter(isVote);
  const [ask] = asks;
  if (steps.length === 2 && ask?.hasWaited && answers[0]?.name === ask.name)
    return sentences(`${nodeWord(ask.name)} asks for pre-votes, ${answers[0].clause}`);
  // A vote shows that its pre-vote has succeeded, and is more important than the usual refusals.
  const told = answersText(votes.length ? answers.filter(isRefusedForLog) : answers);
  const askers = told || !ask?.hasWaited ? [] : namesOf(asks);
  return [ask && asksText(asks), told, votes.length && votesText(votes, askers)].filter(Boolean).join(" ");
}

export function repeatsText(steps, isAgain) {
  const names = namesOf(steps);
  const count = steps.filter(step => step.cause).length;
  const verb = `${names.length > 1 ? "ask" : "asks"} for ${steps.some(isVote) ? "votes" : "pre-votes"}`;
  const often = count > names.length ? ` ${count} ${isAgain ? "more " : ""}times` : "";
  return sentences(`${nodesWord(names)} ${verb}${often || (isAgain ? " again" : "")}, in vain`);
}

// The wait of a node up to the time at which it asks for pre-votes.
export function waitText(scene, { name, since }, hasSilence) {
  const node = nodeAt(scene, name, since - 1);
  const who = nodeWord(name);
  const silence = hasSilence ? `, after ${duration(since - heardAt(scene, node, since))} without news` : "";
  if (node.role === "Follower") return sentences(`${who}’s timer runs out${silence}`);
  const candidates = nodesIn(scene, "Candidate", since - 1);
  if (node.role !== "Candidate" || candidates.length < 2) return sentences(`${who} waits for a random time`);
  return `Each candidate waits for a random time, and ${who} is first.`;
}

// The wait of the candidates, when the run ends at this time before it does.
export function stillWaitingText(scene, time) {
  const [first, ...others] = nodesIn(scene, "Candidate", time);
  return sentences(`${others.length ? "each candidate" : nodeWord(first.name)} waits for a random time`);
}

// The state of an undecided round in which several nodes have the role of this step, or "" if only one has it.
export function rivalsText(scene, { role, time }) {
  const rivals = nodesIn(scene, role, time);
  if (rivals.length < 2 || role === "Leader") return "";
  const [term, ...otherTerms] = new Set(rivals.map(node => node.term));
  const deed =
    role === "Candidate" ? `are candidates${otherTerms.length ? "" : ` in term ${term}`}` : "ask for pre-votes";
  return sentences(
    `${nodesWord(namesOf(rivals))} ${deed}, and ${rivals.length > 2 ? "none" : "neither"} has a majority`,
  );
}
