// The *parts* of an election's replay. A part tells one or more steps (election.steps.js) in one sentence.
//
//     steps ─► rounds that overlap become one part ─► repeats become one ─► long waits get their own
//
// `shows` says which details a replay has the time for; see DETAILS in election.film.js.

import { deposedSentence, isRefusedForLog, isVote, TRIP_US } from "./election.steps.js";
import { repeatsText, roundsText, stillWaitingText, waitText } from "./election.words.js";

export const LONG_US = 300_000; // a shorter wait has a sentence only after a split vote
const JUST_US = 1; // a round's step is this long before the next role, and a wait ends this long before its timeout
const STAYS_US = 200_000; // the arrows of a repeated round, after its end
const MOST_PARTS = 12;
const MOST_REPEATS = 4; // rounds whose messages travel slowly enough to be seen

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

// If the answers come in the part that begins at `nextTime`, this one goes on until the questions are seen.
function roundsPart(steps, nextTime) {
  const last = steps.at(-1);
  const time = last.cause ? Math.min(last.round.time, last.time + TRIP_US, nextTime) : last.time;
  const arrows = [...new Set(steps.flatMap(({ round }) => round.arrows))];
  return { ...partOf(steps), time, arrows, sentence: roundsText(steps), failure: failureOf(steps) };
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
    return [{ ...PART, time, sentence: waitText(scene, first, shows.silence), isWait: true }, part];
  });
}

// ---- the beginning and the end -----------------------------------------------------------------

// Whether a part has the vote that leads to the win of the `next`.
function leadsToWin(part, next) {
  const win = next?.steps.at(-1);
  return win?.role === "Leader" && part.steps.some(isVote) && part.time + JUST_US >= win.since;
}

// A vote and its win as one part, with one of their sentences.
function joinedWin(vote, win, sentence) {
  const arrows = vote.arrows.map(arrow => ({ ...arrow, until: vote.time }));
  return { ...win, sentence, steps: [...vote.steps, ...win.steps], arrows: [...arrows, ...win.arrows] };
}

// A winner's message keeps its own part only if it reveals a second leader.
function withoutAnnouncements(scene, parts) {
  const told = [];
  for (const part of parts) {
    const before = told.at(-1);
    const isJoined = before && leadsToWin(before, part) && !deposedSentence(scene, part.time);
    told.push(isJoined ? joinedWin(told.pop(), part, before.sentence) : part);
  }
  return told;
}

// The last parts, given the one `before` the `ending`.
function closingOf(before, ending, shows) {
  const { isWaiting, isSummary } = ending.steps.at(-1);
  if (isSummary && !shows.lastVote && leadsToWin(before, ending)) return [joinedWin(before, ending, ending.sentence)];
  if (!isWaiting) return [before, ending];
  const { arrows } = before;
  const sentence = stillWaitingText([...new Set([...before.steps, ...ending.steps].filter(isVote).map(it => it.name))]);
  const wait = { ...PART, time: ending.time, arrows, sentence, isWait: true };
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

function shortened(parts) {
  if (parts.length <= MOST_PARTS) return parts;
  const [{ time }, ...rest] = parts.slice(-MOST_PARTS / 2);
  return [...parts.slice(0, MOST_PARTS / 2), { ...PART, time, sentence: "The replay skips some steps here." }, ...rest];
}

// The last step keeps its own picture and its own sentence.
export function partsOf(scene, steps, shows) {
  const groups = groupsOf(steps, shows);
  const ending = { ...partOf(steps.slice(-1)), steps: groups.at(-1) };
  const partAt = (group, i) => (isRound(group[0]) ? roundsPart(group, groups[i + 1][0].time) : partOf(group));
  let parts = withRepeats(groups.slice(0, -1).map(partAt), shows);
  if (!shows.announcement) parts = withoutAnnouncements(scene, parts);
  parts = parts.length ? [...parts.slice(0, -1), ...closingOf(parts.at(-1), ending, shows)] : [ending];
  parts = withWaits(scene, parts, shows).map((part, i, all) => briefOf(part, i, all[i + 1], shows));
  return shortened(shows.opening ? parts : withoutOpening(parts));
}
