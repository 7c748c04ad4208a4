// The *parts* of an election's replay. A part tells one or more steps (election.steps.js) in one sentence.
//
//     steps ─► rounds that overlap become one part ─► repeats become one ─► long waits get their own
//
// `shows` says which details a replay has the time for; see DETAILS in election.film.js.

import { deposedSentence, isDeciding, isRefusedForLog, isVote, TRIP_US } from "./election.steps.js";
import { repeatsText, roundsText, stillWaitingText, waitText } from "./election.words.js";

export const LONG_US = 300_000; // a shorter wait has a sentence only after a split vote
const JUST_US = 1; // a round's step is this long before the next role, and a wait ends this long before its timeout
const STAYS_US = 200_000; // the arrows of a repeated round, after its end
const MOST_REPEATS = 4; // rounds whose messages travel slowly enough to be seen
// If even the briefest film is too long, the director leaves out the sentences of the last ranks.
const RANK = { decision: 0, leadersFault: 1, reason: 2, fault: 3, wait: 4, other: 5 };

// The fields of a part, with their defaults.
const PART = {
  time: 0, // at which its picture is complete
  sentence: "",
  steps: [], // that it tells
  arrows: [], // that stay after their arrival, at most `until` a time of their own
  notes: {}, // the words beside each node at its time
  summaries: undefined, // the list of a win
  failure: "", // why its rounds have failed
  isQuiet: false,
  isSudden: false, // as a fault is. Its sentence comes with the movement after it, and not with the one before it
  isWait: false,
  endsSplit: false, // a wait after a split vote
  isRepeat: false,
};

const isRound = step => Boolean(step.round) && step.role !== "Leader";

function partOf(steps) {
  const { time, arrows, summaries, name, isQuiet = false } = steps.at(-1);
  const notes = Object.fromEntries(steps.filter(step => step.note).map(step => [step.name, step.note]));
  const sentence = steps.map(step => step.sentence).join(" ");
  return { ...PART, time, sentence, steps, arrows, notes, summaries, isQuiet, isSudden: !name && !isQuiet };
}

// ---- rounds that overlap -----------------------------------------------------------------------

// Whether a step overlaps the rounds of a group, or is a fault at the same time.
function belongsTo(group, step, shows) {
  const [first] = group;
  if (step.isFault) return first.isFault && step.time === first.time;
  if (!isRound(first) || !isRound(step)) return false;
  if (step.since > group.find(isDeciding)?.time) return false;
  const takesNextRole = !shows.preVoteAlone && !group.some(isRefusedForLog);
  return group.some(({ round }) => step.since <= round.time + (takesNextRole ? JUST_US : 0));
}

function groupsOf(steps, shows) {
  const groups = [];
  for (const step of steps)
    if (groups.length && belongsTo(groups.at(-1), step, shows)) groups.at(-1).push(step);
    else groups.push([step]);
  return groups;
}

// Why some rounds have failed, or "" if they have not, or not yet.
function failureOf(steps) {
  const hasMajority = ({ round }) => round.isMajority;
  const votes = steps.filter(isVote);
  if (votes.length) return votes.some(hasMajority) ? "" : "split";
  const answers = steps.filter(step => step.clause);
  if (!answers.length || answers.some(hasMajority)) return "";
  if (answers.some(isRefusedForLog)) return "log";
  return answers[0].round.refusals[0]?.kind ?? "too few";
}

// A part stops at the vote that decides the election. If the answers come in the part that begins at `nextTime`, it goes
// on until the questions are seen.
function roundsPart(steps, nextTime, shows) {
  const last = steps.find(isDeciding) ?? steps.at(-1);
  const time = last.cause ? Math.min(last.round.time, last.time + TRIP_US, nextTime) : last.time;
  const arrows = [...new Set(steps.flatMap(({ round }) => round.arrows))];
  const reached = partOf(steps.filter(step => step.time <= time));
  const isBrief = isDeciding(last) && !shows.lastAsk && !steps.some(isRefusedForLog);
  return {
    ...reached,
    steps,
    time,
    arrows,
    sentence: roundsText(isBrief ? steps.filter(isVote) : steps),
    failure: failureOf(steps),
  };
}

// ---- repeats -----------------------------------------------------------------------------------

// One part for several failed rounds.
function repeatsPart(parts, isAgain) {
  const steps = parts.flatMap(part => part.steps);
  const slow = parts.filter((_, i) => i < MOST_REPEATS - 1 || i === parts.length - 1);
  const arrows = slow.flatMap(part => part.arrows.map(arrow => ({ ...arrow, until: part.time + STAYS_US })));
  return { ...parts.at(-1), steps: steps.slice(0, 1), arrows, sentence: repeatsText(steps, isAgain), isRepeat: true };
}

// Each kind of failure is told once.
function withRepeats(parts, shows) {
  const seen = new Set();
  const countsUsual = !shows.usualFailures && parts.some(({ steps }) => steps.some(isVote));
  const isUsual = ({ failure }) => countsUsual && !["log", "split"].includes(failure);
  const lists = [];
  for (const part of parts) {
    const isRepeat = Boolean(part.failure) && (seen.has(part.failure) || isUsual(part));
    if (isRepeat && lists.at(-1)?.isRepeat) lists.at(-1).parts.push(part);
    else lists.push({ parts: [part], isRepeat, isAgain: seen.has(part.failure) });
    seen.add(part.failure);
  }
  return lists.map(list => (list.isRepeat ? repeatsPart(list.parts, list.isAgain) : list.parts[0]));
}

// ---- waits -------------------------------------------------------------------------------------

// A part for the first long wait after a fault, and for the wait after a split vote.
function withWaits(scene, parts, shows) {
  let isTold = false;
  return parts.flatMap((part, i) => {
    const [first] = part.steps;
    const before = parts[i - 1];
    if (first?.isFault && shows.laterWaits) isTold = false;
    if (!before || !first?.hasWaited) return [part];
    const time = first.since - JUST_US;
    const endsSplit = before.failure === "split" && !part.isRepeat && time > before.time;
    if (!endsSplit && (isTold || time - before.time < LONG_US)) return [part];
    isTold = true;
    return [{ ...PART, time, sentence: waitText(scene, first, shows.silence), isWait: true, endsSplit }, part];
  });
}

// ---- the beginning and the end -----------------------------------------------------------------

// Without the time for it, a winner's message has a sentence only if it reveals a second leader.
function withoutAnnouncement(scene, part) {
  return part.summaries && !deposedSentence(scene, part.time) ? { ...part, sentence: "" } : part;
}

// The last parts, given the one `before` the `ending`.
function closingOf(scene, before, ending) {
  if (!ending.steps.at(-1).isWaiting) return [before, ending];
  const { arrows } = before;
  const wait = { ...PART, time: ending.time, arrows, sentence: stillWaitingText(scene, ending.time), isWait: true };
  return [before, ...(ending.time - before.time < LONG_US ? [] : [wait]), { ...ending, arrows }];
}

// A first quiet moment only opens the replay, and a wait explains what a leader's death means.
function briefOf(part, index, next, shows) {
  const [{ brief } = {}, ...others] = part.steps;
  if (!brief || others.length || !next) return part;
  const isEnough = part.isQuiet ? index === 0 : next.isWait || !shows.opening;
  return isEnough ? { ...part, sentence: brief } : part;
}

// A quiet opening can be left out if the picture still shows the leader after the first fault.
function withoutOpening(parts) {
  const [fault] = parts[1]?.steps ?? [];
  return parts[0].isQuiet && fault?.isFault && !fault.isFatal ? parts.slice(1) : parts;
}

function rankOf({ steps, failure, isWait, endsSplit, isRepeat }) {
  if (steps.some(isDeciding)) return RANK.decision;
  if (steps.some(step => step.hasLed)) return RANK.leadersFault;
  if (!isRepeat && (failure === "split" || endsSplit || steps.some(isRefusedForLog))) return RANK.reason;
  if (steps.some(step => step.isFault)) return RANK.fault;
  return isWait ? RANK.wait : RANK.other;
}

// The last step keeps its own picture and its own sentence.
export function partsOf(scene, steps, shows) {
  const groups = groupsOf(steps, shows);
  const ending = { ...partOf(steps.slice(-1)), steps: groups.at(-1) };
  const partAt = (group, i) => (isRound(group[0]) ? roundsPart(group, groups[i + 1][0].time, shows) : partOf(group));
  let parts = withRepeats(groups.slice(0, -1).map(partAt), shows);
  if (!shows.announcement) parts = parts.map((part, i) => (i ? withoutAnnouncement(scene, part) : part));
  parts = parts.length ? [...parts.slice(0, -1), ...closingOf(scene, parts.at(-1), ending)] : [ending];
  parts = withWaits(scene, parts, shows).map((part, i, all) => briefOf(part, i, all[i + 1], shows));
  return (shows.opening ? parts : withoutOpening(parts)).map(part => ({ ...part, rank: rankOf(part) }));
}
