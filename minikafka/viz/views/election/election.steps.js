// The steps of an election, read from a quorum (ballots.py): a fault, a timeout, a round of pre-votes or votes, a new
// leader, a fetch.
//
// A step has its `time`, its `sentence` and its `arrows`. An arrow is a message of the run, with the times at which it
// was `sent` and has `arrived`. A round has its `summary`, and a win has the `summaries` of the rounds that led to it.
// A fault has its words in the `past`.

import { AMONG_OTHERS, aroundHub, nodesOf } from "../../kit/view.links.js";
import { between, partOf } from "../../kit/view.shapes.js";
import { capital } from "../../kit/view.words.js";
import { listOf } from "../../kit/drawing.js";
import { indexed, inForceAt, rowAfter, rowAt, rowsUpTo, valueAt } from "../../kit/rows.js";
import { DOWN, HARMS, idOf, lookAt, PAUSED, UP } from "./election.state.js";

export const SETTLED_US = 1_200_000; // after this time, a fault or a win has had its first effects
export const TRIP_US = 20_000; // an arrow grows for this long if only one of its two times is known
const CONNECTING_US = 100_000; // a question that leaves within this time belongs to the start of its round
const STUCK = 0.4; // the part of its way at which a message waits for a repair
const DUE_US = 1000; // a timer with less time left has run out
const NUMBERS = ["no", "one", "two", "three", "four", "five"];
const NO_MORE_FETCHES = "It answers no more fetches.";
const TITLES = { Prospective: "Pre-vote", Candidate: "Vote", Leader: "BeginQuorumEpoch" }; // what each role sends
// The wordings on the arrow of each request, longest first. A label may have two lines.
const QUESTIONS = {
  "Pre-vote": ["would you vote for me?", "would you\nvote for me?"],
  Vote: ["vote for me!"],
  BeginQuorumEpoch: ["I am the leader now", "I lead"],
  EndQuorumEpoch: ["I resign"],
};

export const nodeWord = name => `node ${idOf(name)}`;
export const nodesWord = names => `node${names.length > 1 ? "s" : ""} ${listOf(names.map(idOf))}`;
export const nodeAt = (scene, name, time) => lookAt(scene, time).nodes.find(node => node.name === name);

export const isVote = step => step.role === "Candidate";
export const isDeciding = step => isVote(step) && Boolean(step.round?.isMajority);
export const isRefusedForLog = step => Boolean(step.round?.refusals.some(({ kind }) => kind === "log"));

// The running nodes that have this role at a time.
export const nodesIn = (scene, role, time) =>
  lookAt(scene, time).nodes.filter(node => node.life === UP && node.role === role);

// ---- a round of messages -----------------------------------------------------------------------

const sendingTimesOf = indexed(requests => requests.map(each => each.sent));
const resignationsOf = indexed(requests => requests.filter(each => each.title === "EndQuorumEpoch"));
const cutsByLink = indexed(cuts => Map.groupBy(cuts, ([, , from, to]) => `${from} ${to}`));
const repairTimesOf = indexed(cuts => cuts.map(([, until]) => until));

// When a follower has last heard from its leader.
export const heardAt = (scene, { name, since }, time) => Math.max(since, rowAt(scene.heard[name], time - 1) ?? 0);

// Why a follower need not wait for its timer: its leader has "resigned", or is known to be "gone". Otherwise "".
function hasteOf(scene, follower, time) {
  const { name, leader, since } = follower;
  const old = scene.controllers.find(each => idOf(each) === `${leader}`);
  const isEnd = each => each.to === name && since <= each.arrived && each.arrived <= time;
  const heard = heardAt(scene, follower, time);
  const lives = scene.life[old] ?? [];
  const wasDown = lives
    .slice(Math.max(0, rowsUpTo(lives, heard - 1) - 1), rowsUpTo(lives, time))
    .some(([, life]) => life === DOWN);
  if (resignationsOf(scene.requests).some(isEnd)) return "resigned";
  return scene.is_fast && wasDown ? "gone" : "";
}

// Why a node asks for pre-votes: as a `sentence`, and as the `title` in a summary. It `hasWaited` if a timer has run out.
function causeOf(scene, name, since) {
  const who = nodeWord(name);
  const before = nodeAt(scene, name, since - 1);
  const waited = (sentence, title) => ({ sentence, title, hasWaited: true });
  const hurried = (sentence, title) => ({ sentence, title, hasWaited: false });
  if (before.role === "Candidate")
    return waited(`${who} has not won, so it asks for pre-votes again`, `${who} tried again`);
  if (before.role !== "Follower")
    return waited(`${who} has no leader, so it asks for pre-votes`, `${who} had no leader`);
  if (before.left_us < DUE_US)
    return waited(`the timer of ${who} has run out, so it asks for pre-votes`, `the timer of ${who} ran out`);
  const haste = hasteOf(scene, before, since);
  if (haste === "resigned")
    return hurried(`the leader has resigned, so ${who} asks for pre-votes`, `${who} heard the leader resign`);
  if (haste === "gone")
    return hurried(
      `${who} could not connect to the leader, so it skips its timer`,
      `${who} did not wait for its timer`,
    );
  return hurried(`${who} gives up on the leader, and asks for pre-votes`, `${who} gave up on the leader`);
}

// Whether a voter has refused a pre-vote because it still believes in its leader.
function stillWaits(scene, voter, { title, answered, is_behind }) {
  if (title !== "Pre-vote" || voter.role !== "Follower" || !(voter.left_us > 0)) return false;
  const hasHeard = voter.since < rowAt(scene.heard[voter.name], answered);
  return !is_behind || (hasHeard && !hasteOf(scene, voter, answered));
}

// Why a voter has refused: the `kind` of its reason, its `own` words and `ours`. They are missing if its state shows none.
function refusalOf(scene, request) {
  const { title, to, answered, later_term, voted_for, is_behind } = request;
  const voter = nodeAt(scene, to, answered);
  const because = (kind, own, ours) => ({ voter: to, kind, own, ours });
  if (later_term) return because("term", "my term is later", `it is already in term ${later_term}`);
  if (voted_for)
    return because("vote", "I have voted", `it has voted for ${voted_for === to ? "itself" : nodeWord(voted_for)}`);
  if (voter.role === "Leader") return because("leader", "I am the leader", "it is the leader");
  if (stillWaits(scene, voter, request)) return because("leader", "my timer still runs", "its own timer still runs");
  if (is_behind) return because("log", "your log is behind", "its own log is ahead");
  if (title === "Vote" && voter.leader >= 0)
    return because("leader", "we have a leader", "it knows the leader of this term");
  return because("unknown");
}

// A message that has waited for a repaired link or a paused node is `freed` at that time.
function arrowOf(scene, [from, to], [sent, arrived], words, idea) {
  const repairs = repairTimesOf(cutsByLink(scene.cuts).get(`${from} ${to}`) ?? []);
  const ends = [rowAt(repairs, arrived), rowAt(scene.life[to], arrived)?.[0]].filter(time => sent < time);
  return { from, to, sent, arrived, words, idea, ...(ends.length && { freed: Math.max(...ends) }) };
}

// How far the message of an arrow has come, from 0 to 1.
export function progressOf({ sent, freed, arrived }, time) {
  if (!freed) return partOf(time, sent, arrived);
  if (time < freed) return STUCK * partOf(time, sent, Math.min(freed, sent + TRIP_US));
  return between(STUCK, 1, partOf(time, freed, arrived));
}

const questionOf = (scene, { title, from, to, sent, arrived }) =>
  arrowOf(scene, [from, to], [sent, arrived], QUESTIONS[title], "rule");

function replyOf(scene, request) {
  const { from, to, answered, known, is_granted } = request;
  if (is_granted) return arrowOf(scene, [to, from], [answered, known], ["yes"], "commit");
  const { own } = refusalOf(scene, request);
  return arrowOf(scene, [to, from], [answered, known], own ? [`no: ${own}`, `no:\n${own}`, "no"] : ["no"], "ink");
}

// An arrow for each message of the election that arrives soon.
export function flightsOf(scene) {
  const questions = scene.requests.filter(each => each.arrived - each.sent <= SETTLED_US);
  const replies = scene.requests.filter(each => each.known - each.answered <= SETTLED_US);
  return [...questions.map(each => questionOf(scene, each)), ...replies.map(each => replyOf(scene, each))];
}

// The requests that a node has sent in one of its roles, or later in the same role, up to a time.
function sentBy({ requests }, name, [since, role], until) {
  const times = sendingTimesOf(requests);
  const sent = requests.slice(rowsUpTo(times, since - 1), rowsUpTo(times, until));
  return sent.filter(each => each.from === name && each.title === TITLES[role]);
}

// One request to each other node in a role that lasts `until` a time, and those of them that have their `answers`.
function requestsOf(scene, name, row, until) {
  const [since, role] = row;
  const latest = role === "Leader" ? Math.min(until, since + SETTLED_US / 2) : until;
  const own = sentBy(scene, name, row, latest - 1).filter(each => each.arrived <= latest);
  const isAnswered = each => each.answered && each.known <= until;
  const requests = scene.controllers.flatMap(
    other => own.findLast(each => each.to === other && isAnswered(each)) ?? own.find(each => each.to === other) ?? [],
  );
  return { requests, answers: requests.filter(isAnswered) };
}

// The nodes that cannot be reached at the end of a round, and do not answer a little later either.
function silentIn(scene, name, row, time) {
  const { nodes, isBroken } = lookAt(scene, time);
  const soon = time + SETTLED_US;
  const answersSoon = other => sentBy(scene, name, row, soon).some(each => each.to === other && each.known <= soon);
  const isAway = node => node.name !== name && (node.life !== UP || isBroken(name, node.name));
  return nodes.filter(node => isAway(node) && !answersSoon(node.name)).map(node => node.name);
}

// An arrow to a silent node has no message in the run, so it grows together with one of the round's other `requests`.
function silenceOf(from, to, [since, role], requests, time) {
  const prompt = requests.find(each => each.arrived <= Math.min(time, since + CONNECTING_US));
  const { sent, arrived } = prompt ?? { sent: since, arrived: Math.min(time, since + TRIP_US) };
  return { from, to, sent, arrived, words: ["no answer"], question: QUESTIONS[TITLES[role]], idea: "edge" };
}

// What a node asks the others in one of its roles, and the answers that arrive before `until`.
function roundOf(scene, name, row, until) {
  const [since, role] = row;
  const { requests, answers } = requestsOf(scene, name, row, until);
  const arrivals = requests.map(each => (answers.includes(each) ? each.known : each.arrived));
  const time = Math.max(since, Math.min(until - 1, Math.max(since + 1, ...arrivals)));
  const silent = role === "Leader" ? [] : silentIn(scene, name, row, time);
  const arrows = [
    ...answers.map(each => replyOf(scene, each)),
    ...requests.filter(each => !silent.includes(each.to)).map(each => questionOf(scene, each)),
    ...silent.map(to => silenceOf(name, to, row, requests, time)),
  ];
  const voters = answers.filter(each => each.is_granted).map(each => each.to);
  const refusals = answers.filter(each => !each.is_granted).map(each => refusalOf(scene, each));
  const count = scene.controllers.length;
  return {
    time,
    arrows,
    voters,
    refusals,
    isMajority: 2 * (voters.length + 1) > count,
    isUnheard: silent.length === count - 1,
  };
}

// How a round of pre-votes has ended: as a sentence, and as the end of one about the question. Nothing, if it has not.
function resultOf({ voters, refusals: [refusal], isMajority, isUnheard }, who) {
  if (refusal && !isMajority) {
    const [voter, why] = [nodeWord(refusal.voter), refusal.ours ? `: ${refusal.ours}` : ""];
    return [`${voter} says no to ${who}${why}.`, `but ${voter} says no${why}`];
  }
  if (!voters.length) return isUnheard ? [`No answer arrives at ${who}.`, "but no answer arrives"] : [];
  const enough = isMajority ? "" : ", which is not enough";
  const yes = `${nodesWord(voters)} ${voters.length > 1 ? "say" : "says"} yes`;
  return [`${nodesWord(voters)} would vote for ${who}${enough}.`, `and ${yes}${enough}`];
}

// The steps of a round of pre-votes. Its timeout has its own, because the round can end after that of a later timeout.
function preVoteSteps(scene, step) {
  const { since, time, name, round } = step;
  const { voters, refusals, isUnheard } = round;
  const who = nodeWord(name);
  const { sentence: cause, title, hasWaited } = causeOf(scene, name, since);
  const noes = refusals.map(({ voter, own }) => `${nodeWord(voter)} said no${own ? `: “${own}”` : ""}`);
  const summary = { title, noes, others: isUnheard ? ["nobody answered"] : [] };
  // A voter's timer may run out while the question travels. Its yes is then listed after that timeout.
  const timesOut = ([at, next]) => next === "Prospective" && since <= at && at <= time;
  const isLate = voters.some(each => scene.quorum[each].some(timesOut));
  if (voters.length && !isLate) summary.others.push(`${nodesWord(voters)} would vote for it`);
  const timeout = { since, time: since, name, round, cause: title, hasWaited, sentence: `${cause}.`, summary };
  const [sentence, clause] = resultOf(round, who);
  const late = isLate && { summary: { title: `${nodesWord(voters)} would vote for ${who}` } };
  return sentence ? [timeout, { ...step, ...late, sentence, clause }] : [timeout];
}

// The steps of a role in which a node asks or tells the others.
function roleSteps(scene, name, row, until) {
  const [since, role, term] = row;
  const round = roundOf(scene, name, row, until);
  const { time, arrows, voters, isMajority } = round;
  const who = nodeWord(name);
  const step = { since, time, arrows, name, role, term, round };
  if (role === "Prospective") return preVoteSteps(scene, step);
  if (role === "Leader") {
    const sentence = `${who} has won term ${term}${arrows.length ? ", and says so" : ""}.`;
    return [{ ...step, note: "has won", summaries: [], sentence }];
  }
  const votes = `${voters.length + 1} of ${scene.controllers.length} votes`;
  const result = `${votes}, ${isMajority ? "a" : "no"} majority`;
  const deed = `starts term ${term}, and has ${result}`;
  return [{ ...step, note: votes, summary: { title: `${who} got ${result}` }, deed, sentence: `${who} ${deed}.` }];
}

// ---- the other steps ---------------------------------------------------------------------------

// A quiet moment, with the last fetch of each follower that the leader has answered. As the opening of a replay, it has
// only its `brief` sentence.
export function fetchStep(scene, time, remark = "Each answer resets a follower’s timer.") {
  const { active, nodes } = lookAt(scene, time);
  const arrow = (from, to, arrived, words, idea) => ({ from, to, sent: arrived - TRIP_US, arrived, words, idea });
  const arrows = (active ? nodes : []).flatMap(({ name, life, role, leader, since, isOverdue }) => {
    const answered = rowAt(scene.heard[name], time);
    const asked = rowAt(scene.heard[`${active.name}<${name}`], answered - 1);
    if (life !== UP || role !== "Follower" || `${leader}` !== active.id || isOverdue || !(asked > since)) return [];
    return [
      arrow(active.name, name, answered, ["answer"], "commit"),
      arrow(name, active.name, asked, ["fetch: any news?", "fetch"], "rule"),
    ];
  });
  if (!arrows.length) return null;
  const brief = `Node ${active.id} is the leader.`;
  return { time, arrows, isQuiet: true, brief, sentence: `${brief} ${remark}` };
}

// A quiet moment soon after a restart tells that the node has found the leader.
function quietStep(scene, time) {
  const step = fetchStep(scene, time);
  const isBack = ({ name, lifeSince }) =>
    lifeSince > 0 &&
    time - lifeSince <= SETTLED_US &&
    step?.arrows.some(arrow => arrow.to === name && arrow.idea === "commit");
  const back = lookAt(scene, time).nodes.findLast(isBack);
  if (!back) return step;
  return { ...fetchStep(scene, time, `Node ${back.id} is back, and follows it in term ${back.term}.`), isBack: true };
}

export function shortageOf({ nodes, majority }) {
  const count = nodes.filter(node => node.life === UP).length;
  if (!count) return "No node is left.";
  const some = `${capital(NUMBERS[count])} node${count > 1 ? "s" : ""} of ${NUMBERS[nodes.length]}`;
  return count < majority && `${some} ${count > 1 ? "are" : "is"} not a majority.`;
}

function memoryOf(scene, name, time) {
  if (valueAt(scene.harms[name], time) === "erased") return "Its new disk has no term and no log.";
  return `It remembers its term, ${nodeAt(scene, name, time).term}.`;
}

function lifeStep(scene, name, [time, life], before) {
  const who = nodeWord(name);
  const look = lookAt(scene, time);
  const step = { time, struck: name, isFault: true, isFatal: life !== UP };
  if (life === UP && before === PAUSED) return { ...step, past: `${who} resumed`, sentence: `${who} has resumed.` };
  const [, present, harmed] = HARMS[valueAt(scene.harms[name], time)];
  const hasLed = ["Leader", "Resigned"].includes(nodeAt(scene, name, time - 1).role);
  const past = `${hasLed ? `the leader, ${who},` : who} ${harmed}`;
  if (life === UP)
    return { ...step, past: `${who} restarted`, sentence: `${who} has restarted. ${memoryOf(scene, name, time)}` };
  const effect = look.active
    ? "The leader still has a majority."
    : shortageOf(look) || (hasLed ? NO_MORE_FETCHES : "No leader has a majority.");
  return { ...step, past, hasLed, effect, sentence: `${who} ${present}.` };
}

const CUTS = { column: 0, node: "cut off", network: "split", word: "from" }; // the column of the time in `scene.cuts`
const REPAIRS = { column: 1, node: "reconnected", network: "repaired", word: "to" };

// The links that are cut together, or repaired together.
function linkStep(scene, change, [time, changed]) {
  const inForce = change === CUTS ? inForceAt(scene.cuts, time) : [];
  const { hub, links, hasMore } = aroundHub(changed, inForce);
  const names = nodesOf(links).sort((a, b) => idOf(a) - idOf(b));
  const more = hasMore ? AMONG_OTHERS : "";
  const [subject, state] = hub ? [nodeWord(hub), change.node] : ["the network", change.network];
  const isAtOnce = names.length === scene.controllers.length && links.length === changed.length;
  const whom = hub && !isAtOnce ? ` ${change.word} ${nodesWord(names.filter(name => name !== hub))}` : "";
  const hasLed = change === CUTS && hub && nodeAt(scene, hub, time).role === "Leader";
  const past = `${hasLed ? `the leader, ${subject},` : subject} was ${state}${whom}${more}`;
  return { time, isFault: true, hub, hasLed, past, sentence: `${subject} is ${state}${whom}${more}.` };
}

// The faults of the network and of the timers.
function faultSteps(scene) {
  const byTime = ({ column }) => [...Map.groupBy(scene.cuts, row => row[column])];
  const links = [CUTS, REPAIRS].flatMap(change => byTime(change).map(each => linkStep(scene, change, each)));
  const moves = scene.faults.filter(([, , kind]) => !HARMS[kind] && kind !== "cut");
  const moved = [...new Map(moves.map(([time, , how]) => [time, how]))];
  return [
    ...links,
    ...moved.map(([time, how]) => ({ time, isFault: true, sentence: `the election timers now expire ${how}.` })),
  ];
}

// Each failure and each return of a node.
function lifeSteps(scene, name) {
  const lives = scene.life[name];
  const isChange = (row, i) => i && row[1] !== lives[i - 1][1] && row === rowAt(lives, row[0]);
  return lives.flatMap((row, i) => (isChange(row, i) ? [lifeStep(scene, name, row, lives[i - 1][1])] : []));
}

const isShown = (scene, time) => scene.since <= time && time <= scene.until;

// The steps of all roles of a node.
function nodeSteps(scene, name) {
  const lives = scene.life[name];
  return scene.quorum[name].flatMap((row, i, rows) => {
    const [since, role] = row;
    const until = Math.min(scene.end + 1, rows[i + 1]?.[0] ?? Infinity, rowAfter(lives, since)?.[0] ?? Infinity);
    if (!isShown(scene, since) || since === until || rowAt(lives, since)[1] !== UP) return [];
    if (role in TITLES) return roleSteps(scene, name, row, until);
    if (role !== "Resigned") return [];
    const why = nodeAt(scene, name, since - 1).left_us < DUE_US ? "has not heard from a majority, so it " : "";
    return [{ time: since, sentence: `${nodeWord(name)} ${why}stops leading.` }];
  });
}

// A leader that has been replaced, and does not know it.
export function deposedSentence(scene, time) {
  const leaders = nodesIn(scene, "Leader", time);
  const [old] = leaders.sort((a, b) => a.term - b.term);
  return leaders.length > 1 ? ` Node ${old.id} still thinks that it leads.` : "";
}

// Give each win the summaries of the rounds since the last win or the last failure.
function addSummaries(steps) {
  let summaries = [];
  for (const step of steps) {
    if (step.summary) summaries.push(step.summary);
    if (step.summaries) step.summaries = summaries;
    if (step.summaries || step.struck) summaries = [];
  }
}

// Complete a step's sentence. Of several faults at one time, only the last tells their effect.
function finishSentence(scene, step, lastFaults) {
  const hasEffect = step.effect && step === lastFaults.get(step.time);
  const own = capital(step.sentence);
  const deposed = step.summaries || step.isQuiet ? deposedSentence(scene, step.time) : "";
  step.sentence = (hasEffect ? `${own} ${step.effect}` : own) + deposed;
  if (hasEffect && step.effect === NO_MORE_FETCHES) step.brief = own;
}

// All steps in their order. Each has its own `ms`, by which `at_ms` chooses it.
export function stepsOf(scene) {
  const lives = scene.controllers.flatMap(name => lifeSteps(scene, name)).reverse();
  const steps = [...lives, ...faultSteps(scene), ...scene.controllers.flatMap(name => nodeSteps(scene, name))];
  const changes = steps.filter(step => step.isFault || step.summaries);
  const quiet = new Set(changes.map(step => (step.since ?? step.time) + SETTLED_US));
  const all = [...steps, ...[...quiet].map(time => quietStep(scene, time))];
  const ordered = all.filter(step => step && isShown(scene, step.since ?? step.time)).sort((a, b) => a.time - b.time);
  const lastFaults = new Map(ordered.filter(step => step.isFault).map(step => [step.time, step]));
  addSummaries(ordered);
  ordered.forEach((step, i) => {
    step.arrows ??= [];
    step.ms = Math.max(Math.floor(step.time / 1000) + (step.isFault ? 1 : 0), i && ordered[i - 1].ms + 1);
    finishSentence(scene, step, lastFaults);
  });
  return ordered;
}
