// The film of an election. It tells the steps (election.steps.js) in fewer *parts*, each with one sentence.
//
//     steps ─► rounds that overlap become one part ─► repeats become one ─► long waits get one ─► the film's steps
//
// A part has a `time`, a `sentence`, the `arrows` that stay until then, the `notes` beside its nodes, and the last
// `step` that it covers. Its sentence comes with the movement that leads to it. But a fault `isSudden`, so its sentence
// comes with the movement that follows it.

import { readingMs, scheduleOf } from "../view.motion.js";
import { duration, sum } from "../view.shapes.js";
import { isRefusedForLog } from "./election.ending.js";
import { deposedSentence, heardAt, nodeAt, nodesWord, nodeWord, progressOf, TRIP_US } from "./election.steps.js";
import { capital, sentences } from "../replica_logs/three_logs.steps.js";

const MOST_PARTS = 12;
const LONGEST_MS = 30_000; // a longer film is told in fewer parts
const MOST_REPEATS = 4; // rounds whose messages travel slowly enough to be seen
const LONG_US = 300_000; // a shorter wait has no sentence
const STAYS_US = 200_000; // the arrows of a repeated round, after its end
const AFTERMATH = { mostUs: 1_500_000, shareOfWait: 0.25 };
const MS = { round: 1200, mostWait: 8000, toFault: 400 };
const SLOW_MOTION = 2; // a wait takes at least this many times as long as in the run, up to `mostWait`
const PAUSE_SHARE = 0.7; // the time for a long pause within a part, compared with that for a message's trip
// What a film gives up if it is too long, in this order.
const SAVINGS = [
  "separate votes", // a pre-vote that succeeds is told with its vote
  "usual failures", // if a vote follows, most failed pre-votes are only counted
  "last vote", // the summary tells it
  "announcement", // a winner's message has no sentence, unless it reveals a second leader
  "opening",
  "silence", // how long a follower has had no news
];

const namesOf = steps => [...new Set(steps.map(step => step.name))].sort();
const isRound = step => Boolean(step.round) && step.role !== "Leader";
const isVote = step => step.role === "Candidate";

// ---- sentences ---------------------------------------------------------------------------------

function asksText(asks) {
  const names = namesOf(asks);
  if (names.length > 1) return `${capital(nodesWord(names))} ask for pre-votes.`;
  return asks[0].hasWaited ? `${capital(nodesWord(names))} asks for pre-votes.` : asks[0].sentence;
}

// `askers` are the nodes that the sentence before has named.
function votesText(votes, askers) {
  const { name, term, deed } = votes.at(-1);
  const rivals = votes.filter(vote => vote.term === term);
  const areNamed = `${namesOf(rivals)}` === `${askers}`;
  if (rivals.length === 1) return sentences(`${areNamed ? "it" : nodeWord(name)} ${deed}`);
  const winner = rivals.find(({ round }) => round.isMajority);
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
function roundsText(steps) {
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

function repeatsText(steps, isAgain) {
  const names = namesOf(steps);
  const count = steps.filter(step => step.cause).length;
  const verb = `${names.length > 1 ? "ask" : "asks"} for ${steps.some(isVote) ? "votes" : "pre-votes"}`;
  const often = count > names.length ? ` ${count} ${isAgain ? "more " : ""}times` : "";
  return sentences(`${nodesWord(names)} ${verb}${often || (isAgain ? " again" : "")}, in vain`);
}

// The wait of a node up to the time at which it asks for pre-votes.
function waitText(scene, { name, since }, saved) {
  const node = nodeAt(scene, name, since - 1);
  const who = nodeWord(name);
  const silence = saved.has("silence") ? "" : `, after ${duration(since - heardAt(scene, node, since))} without news`;
  if (node.role === "Follower") return sentences(`${who}’s timer runs out${silence}`);
  const candidates = scene.controllers.filter(each => nodeAt(scene, each, since - 1).role === "Candidate");
  if (node.role !== "Candidate" || candidates.length < 2) return sentences(`${who} waits for a random time`);
  return `Each candidate waits for a random time, and ${who} is first.`;
}

// ---- parts -------------------------------------------------------------------------------------

// Whether a step is part of the same rounds as a group, or a fault at the same time.
function belongsTo(group, step, saved) {
  const [first] = group;
  if (step.isFault) return first.isFault && step.time === first.time;
  if (!isRound(first) || !isRound(step)) return false;
  // A vote begins 1 µs after the step of its pre-vote.
  const gap = saved.has("separate votes") && !group.some(isRefusedForLog) ? 1 : 0;
  return group.some(({ round }) => step.since <= round.time + gap);
}

function groupsOf(steps, saved) {
  const groups = [];
  for (const step of steps)
    if (groups.length && belongsTo(groups.at(-1), step, saved)) groups.at(-1).push(step);
    else groups.push([step]);
  return groups;
}

// Why a group of rounds has failed, or "" if it has not, or not yet.
function failureOf(steps) {
  const ended = steps.filter(step => step.clause || isVote(step));
  const votes = ended.filter(isVote);
  if (!isRound(steps[0]) || (votes.length ? votes : ended).some(({ round }) => round.isMajority)) return "";
  if (votes.length) return "split";
  if (ended.some(isRefusedForLog)) return "log";
  return ended.length ? (ended[0].round.refusals[0]?.kind ?? "too few") : "";
}

const notesOf = steps => Object.fromEntries(steps.filter(step => step.note).map(step => [step.name, step.note]));

function partOf(steps, i, groups) {
  const step = steps.at(-1);
  const part = { ...step, step, steps, notes: notesOf(steps), isSudden: !step.name && !step.isQuiet };
  if (!isRound(step)) return { ...part, sentence: steps.map(each => each.sentence).join(" ") };
  const arrows = [...new Set(steps.flatMap(({ round }) => round.arrows))];
  // If the answers come in a later part, this one goes on until the questions are seen.
  const nextTime = groups[i + 1]?.[0].time ?? step.time;
  const time = step.cause ? Math.min(step.round.time, step.time + TRIP_US, nextTime) : step.time;
  return { ...part, time, arrows, sentence: roundsText(steps), failure: failureOf(steps) };
}

// One part for several failed rounds.
function repeatsOf(parts, isAgain) {
  const steps = parts.flatMap(part => part.steps);
  const slow = parts.filter((_, i) => i < MOST_REPEATS - 1 || i === parts.length - 1);
  const arrows = slow.flatMap(part => part.arrows.map(arrow => ({ ...arrow, until: part.time + STAYS_US })));
  return { ...parts.at(-1), steps: steps.slice(0, 1), arrows, sentence: repeatsText(steps, isAgain), isRepeat: true };
}

// Each kind of failure is told once.
function withRepeats(parts, saved) {
  const seen = new Set();
  const countsUsual = saved.has("usual failures") && parts.some(({ steps }) => steps.some(isVote));
  const isUsual = ({ failure }) => countsUsual && !["log", "split"].includes(failure);
  const lists = [];
  for (const part of parts) {
    const isRepeat = Boolean(part.failure) && (seen.has(part.failure) || isUsual(part));
    if (isRepeat && lists.at(-1)?.isRepeat) lists.at(-1).parts.push(part);
    else lists.push({ parts: [part], isRepeat, isAgain: seen.has(part.failure) });
    seen.add(part.failure);
  }
  return lists.map(list => (list.isRepeat ? repeatsOf(list.parts, list.isAgain) : list.parts[0]));
}

// A part for the first long wait after each fault, and for the wait after a split vote.
function withWaits(scene, parts, saved) {
  let isTold = false;
  return parts.flatMap((part, i) => {
    const [ask = {}] = part.steps;
    const before = parts[i - 1];
    if (part.isFault && !saved.has("usual failures")) isTold = false;
    if (!before || !ask.hasWaited || ask.since - before.time < LONG_US) return [part];
    if (isTold && (before.failure !== "split" || part.isRepeat)) return [part];
    isTold = true;
    const wait = { time: ask.since - 1, sentence: waitText(scene, ask, saved), step: before.step, isWait: true };
    return [{ ...wait, steps: [], arrows: [], notes: {} }, part];
  });
}

// Whether a part has the vote with which a node has won, and both as one part.
const isVoteFor = (part, win) => win.role === "Leader" && part.steps.some(isVote) && part.step.time + 1 >= win.since;
function withVote(vote, win) {
  const arrows = vote.arrows.map(arrow => ({ ...arrow, until: vote.time }));
  return { ...win, steps: vote.steps, arrows: [...arrows, ...win.arrows] };
}

function withoutAnnouncements(scene, parts) {
  const isJoined = i =>
    parts[i - 1] && parts[i] && isVoteFor(parts[i - 1], parts[i]) && !deposedSentence(scene, parts[i].time);
  return parts.flatMap((part, i) => {
    if (isJoined(i + 1)) return [];
    return isJoined(i) ? [{ ...withVote(parts[i - 1], part), sentence: parts[i - 1].sentence }] : [part];
  });
}

// The last parts of a film, given the one `before` its `ending`.
function closingOf(before, ending, saved) {
  if (ending.isWaiting) {
    const waiting = { ...ending, arrows: before.arrows };
    const who = before.steps.filter(isVote).length > 1 ? "Each candidate" : capital(nodeWord(ending.name));
    const wait = { ...waiting, steps: [], sentence: `${who} waits for a random time.`, isWait: true };
    return ending.time - before.time < LONG_US ? [before, waiting] : [before, wait, waiting];
  }
  if (!ending.isSummary || !isVoteFor(before, ending) || !saved.has("last vote")) return [before, ending];
  return [{ ...withVote(before, ending), lastsMs: 2 * MS.round }];
}

// A first quiet moment only opens the film, and a wait explains what a leader's death means.
function withShortOpening(parts, saved) {
  const isBrief = (part, i) => (part.isQuiet ? !i : parts[i + 1].isWait || saved.has("opening"));
  const told = parts.map((part, i) =>
    i < parts.length - 1 && part.brief && part.steps.length === 1 && isBrief(part, i)
      ? { ...part, sentence: part.brief }
      : part,
  );
  // A leader that dies at once would never be seen.
  const isNeeded = !parts[0].isQuiet || !parts[1]?.isFault || parts[1].isFatal;
  return saved.has("opening") && !isNeeded ? told.slice(1) : told;
}

function shortened(parts) {
  if (parts.length <= MOST_PARTS) return parts;
  const [skipped, ...rest] = parts.slice(-MOST_PARTS / 2);
  const gap = { ...skipped, steps: [], arrows: [], isSudden: false, sentence: "The replay skips some steps here." };
  return [...parts.slice(0, MOST_PARTS / 2), gap, ...rest];
}

// The parts for these steps, without the `saved` ones. The last step keeps its own time and sentence.
function partsOf(scene, steps, saved) {
  const last = steps.at(-1);
  const grouped = groupsOf(steps, saved).map(partOf);
  const ending = { ...grouped.pop(), ...last, notes: notesOf([last]), failure: "" };
  const told = withRepeats(grouped, saved);
  const parts = saved.has("announcement") ? withoutAnnouncements(scene, told) : told;
  const closing = parts.length ? closingOf(parts.pop(), ending, saved) : [ending];
  return shortened(withShortOpening(withWaits(scene, [...parts, ...closing], saved), saved));
}

// ---- the film's steps --------------------------------------------------------------------------

// A message takes milliseconds and a timer seconds, so each departure and arrival is a point on the way to its part.
function timesOf({ steps, arrows }) {
  const ofArrows = arrows.flatMap(({ sent, freed, arrived, until }) => {
    return freed ? [sent, Math.min(freed, sent + TRIP_US), freed, arrived] : [sent, arrived, until ?? arrived];
  });
  return [...new Set([...steps.map(step => step.time), ...ofArrows])].sort((a, b) => a - b);
}

// The steps from a time to a part. Each arrow grows at the same speed, however long its message takes.
function wayTo(part, from) {
  const times = [...timesOf(part).filter(time => from < time && time < part.time), part.time];
  const shares = times.map((time, i) => {
    const before = times[i - 1] ?? from;
    const grown = part.arrows.map(arrow => progressOf(arrow, time) - progressOf(arrow, before));
    return Math.max(PAUSE_SHARE * Math.min(1, (time - before) / LONG_US), ...grown);
  });
  const waitMs = Math.min(MS.mostWait, (SLOW_MOTION * (part.time - from)) / 1000);
  const wholeMs = part.lastsMs ?? (part.isWait ? waitMs : MS.round);
  const way = times.map((time, i) => ({
    time,
    ms: (wholeMs * shares[i]) / (sum(shares) || 1),
    goal: part,
    isEarly: true,
  }));
  way.at(-1).sentence = part.sentence;
  return way;
}

// The point to which the picture moves on while the sentence of a sudden part is read: until the `next` part begins.
function aftermathOf(part, next) {
  const { time } = part;
  let until = timesOf(next).find(each => each >= time) ?? next.time;
  if (next.isWait) until = time + (next.time - time) * AFTERMATH.shareOfWait;
  if (next.isSudden) until = next.time - 1;
  const end = Math.min(until, next.time, time + AFTERMATH.mostUs);
  return { time: Math.max(time, end), ms: readingMs(part.sentence), goal: part };
}

function stepsFor(parts) {
  const [first] = parts;
  const steps = first.isSudden ? [] : [{ time: Math.min(first.time, ...timesOf(first)), goal: first }];
  parts.forEach((part, i) => {
    const { time, sentence } = part;
    const from = steps.at(-1)?.time;
    if (!part.isSudden) return steps.push(...wayTo(part, from));
    steps.push({ time, sentence, ms: time - from > LONG_US ? MS.toFault : 0, goal: part });
    if (parts[i + 1]) steps.push(aftermathOf(part, parts[i + 1]));
  });
  return steps;
}

// The film's steps for those of an election, as detailed as the time allows. Each has its part as its `goal`.
export function filmStepsOf(scene, steps) {
  for (let count = 0; ; count++) {
    const film = { steps: stepsFor(partsOf(scene, steps, new Set(SAVINGS.slice(0, count)))) };
    const ms = sum(scheduleOf(film, 0, false).map(([, , each]) => each));
    if (ms <= LONGEST_MS || count === SAVINGS.length) return film.steps;
  }
}
