// The steps of an election, read from a quorum (ballots.py): a fault, a timeout, a round of pre-votes or votes, a new
// leader, a fetch.
//
// A step has its `time`, its `sentence` and its `arrows`. An arrow is a message of the run, with the times at which it
// was `sent` and has `arrived`. A round has the lines of its `summary`, and a win has the `summaries` of the rounds
// that led to it. A fault has its words in the `past`.

import { AMONG_OTHERS, aroundHub, nodesOf } from "../view.links.js";
import { duration } from "../view.shapes.js";
import { capital, sentences } from "../replica_logs/three_logs.steps.js";
import {
  DOWN,
  HARMS,
  idOf,
  listOf,
  lookAt,
  PAUSED,
  rowAt,
  UP,
  valueAt,
} from "../../instruments/theatre/theatre.state.js";

const MOST_STEPS = 10;
const SETTLED_US = 1_200_000;
const FETCH_US = 20_000; // only the arrival of a fetch is known, so its arrow grows for this long
const NUMBERS = ["no", "one", "two", "three", "four", "five"];
const ROUNDS = {
  Prospective: { title: "Pre-vote", words: ["would you vote for me?", "could I win?"] },
  Candidate: { title: "Vote", words: ["vote for me!"] },
  Leader: { title: "BeginQuorumEpoch", words: ["I am the leader now", "I lead"] },
};

export const nodeWord = name => `node ${idOf(name)}`;
const nodesWord = names => `node${names.length > 1 ? "s" : ""} ${listOf(names.map(idOf))}`;
const nodeAt = (scene, name, time) => lookAt(scene, time).nodes.find(node => node.name === name);

// ---- a round of messages -----------------------------------------------------------------------

// Why a follower need not wait for its timer: its leader has "resigned", or is known to be "gone".
function hasteOf(scene, { name, leader, since }, time) {
  const old = scene.controllers.find(each => idOf(each) === `${leader}`);
  const isEnd = each =>
    each.title === "EndQuorumEpoch" && each.to === name && since <= each.arrived && each.arrived <= time;
  const heard = Math.max(since, scene.heard[name]?.findLast(at => at < time) ?? 0);
  const lives = scene.life[old] ?? [];
  const wasDown = lives.some(([at, life], i) => life === DOWN && at <= time && !(lives[i + 1]?.[0] < heard));
  return scene.requests.some(isEnd) ? "resigned" : scene.is_fast && wasDown && "gone";
}

// Why a node asks for pre-votes: as a sentence, and as the first line of a summary.
function causeOf(scene, name, since) {
  const who = nodeWord(name);
  const before = nodeAt(scene, name, since - 1);
  if (before.role === "Candidate") return [`${who} has not won, so it asks for support again`, `${who} tried again`];
  if (before.role !== "Follower") return [`${who} has no leader, so it asks for support`, `${who} had no leader`];
  if (before.left_us < 1000)
    return [`the timer of ${who} has run out, so it asks for support`, `the timer of ${who} ran out`];
  const haste = hasteOf(scene, before, since);
  if (haste === "resigned")
    return [`the leader has resigned, so ${who} asks for support`, `${who} heard the leader resign`];
  if (haste)
    return [`${who} could not connect to the leader, so it skips its timer`, `${who} did not wait for its timer`];
  return [`${who} gives up on the leader, and asks for support`, `${who} gave up on the leader`];
}

// Why a voter has refused, in its own words and in ours. Nothing, if its state shows no reason.
function refusalOf(scene, { title, to, answered, later_term, voted_for, is_behind }) {
  const voter = nodeAt(scene, to, answered);
  const waits = title === "Pre-vote" && voter.role === "Follower" && voter.left_us > 0;
  const hasHeard = scene.heard[to].some(at => voter.since < at && at <= answered) && !hasteOf(scene, voter, answered);
  if (later_term) return ["my term is later", `it is already in term ${later_term}`];
  if (voted_for) return ["I have voted", `it has voted for ${voted_for === to ? "itself" : nodeWord(voted_for)}`];
  if (voter.role === "Leader") return ["I am the leader", "it is the leader"];
  if (waits && (hasHeard || !is_behind)) return ["my timer still runs", "its own timer still runs"];
  if (is_behind) return ["your log is behind", "its own log is ahead"];
  return title === "Vote" && voter.leader >= 0 ? ["we have a leader", "it knows the leader of this term"] : [];
}

// What a node asks the others in one of its roles, and the answers that arrive before `until`. A node is `silent` only
// if it cannot be reached, and does not answer a little later either.
function roundOf(scene, name, [since, role], until) {
  const { title, words } = ROUNDS[role];
  const others = scene.controllers.filter(other => other !== name);
  const latest = role === "Leader" ? Math.min(until, since + SETTLED_US / 2) : until;
  const sent = scene.requests.filter(each => each.from === name && each.title === title && since <= each.sent);
  const own = sent.filter(each => each.sent < latest && each.arrived <= latest);
  const isAnswered = each => each.answered && each.known <= until;
  const requests = others.flatMap(
    other => own.findLast(each => each.to === other && isAnswered(each)) ?? own.find(each => each.to === other) ?? [],
  );
  const answers = requests.filter(isAnswered);
  const arrivals = requests.map(each => (isAnswered(each) ? each.known : each.arrived));
  const time = Math.max(since, Math.min(until - 1, Math.max(since + 1, ...arrivals)));
  const { nodes, isBroken } = lookAt(scene, time);
  const answersSoon = other => sent.some(each => each.to === other && each.known <= time + SETTLED_US);
  const isAway = node => node.name !== name && (node.life !== UP || isBroken(name, node.name));
  const silent = nodes
    .filter(node => role !== "Leader" && isAway(node) && !answersSoon(node.name))
    .map(node => node.name);
  const arrows = [
    ...answers.map(each => {
      const [why] = each.is_granted ? [] : refusalOf(scene, each);
      const reply = each.is_granted
        ? { words: ["yes"], idea: "commit" }
        : { words: why ? [`no: ${why}`, "no"] : ["no"], idea: "ink" };
      return { from: each.to, to: name, sent: each.answered, arrived: each.known, ...reply };
    }),
    ...requests.filter(each => !silent.includes(each.to)).map(each => ({ ...each, words, idea: "rule" })),
    ...silent.map(to => ({ from: name, to, sent: since, arrived: time, words: ["no answer"], idea: "edge" })),
  ];
  const voters = answers.filter(each => each.is_granted).map(each => each.to);
  const refusals = answers.filter(each => !each.is_granted);
  return { time, arrows, voters, refusals, isUnheard: silent.length === others.length };
}

// The steps of one role. A timeout has its own step, because its round can end after that of a later timeout.
function roleSteps(scene, name, row, until) {
  const [since, role, term] = row;
  const { time, arrows, voters, refusals, isUnheard } = roundOf(scene, name, row, until);
  const who = nodeWord(name);
  const step = { since, time, arrows, name, role, term };
  const isMajority = 2 * (voters.length + 1) > scene.controllers.length;
  const votes = `${voters.length + 1} of ${scene.controllers.length} votes`;
  if (role === "Leader") {
    const sentence = `${who} has won term ${term}${arrows.length ? ", and says so" : ""}.`;
    return [{ ...step, note: "has won", summaries: [], sentence }];
  }
  if (role === "Candidate") {
    const result = `${votes}, ${isMajority ? "a" : "no"} majority`;
    const sentence = `${who} starts term ${term}, and has ${result}.`;
    return [{ ...step, note: votes, summary: [`${who} got ${result}`], sentence }];
  }
  const [cause, line] = causeOf(scene, name, since);
  const replies = refusals.map(each => {
    const [why] = refusalOf(scene, each);
    return `${nodeWord(each.to)} said no${why ? `: “${why}”` : ""}`;
  });
  // A voter's timer may run out while the question travels. Its yes is then listed after that timeout.
  const timesOut = ([at, next]) => next === "Prospective" && since <= at && at <= time;
  if (voters.some(each => scene.quorum[each].some(timesOut)))
    step.summary = [`${nodesWord(voters)} would vote for ${who}`];
  else if (voters.length) replies.push(`${nodesWord(voters)} would vote for it`);
  const summary = [line, ...(isUnheard ? ["nobody answered"] : replies)];
  const timeout = { since, time: since, name, cause: line, sentence: `${cause}.`, summary };
  let sentence = isUnheard && `No answer arrives at ${who}.`;
  if (voters.length)
    sentence = `${nodesWord(voters)} would vote for ${who}${isMajority ? "" : ", which is not enough"}.`;
  if (refusals.length && !isMajority) {
    const [, why] = refusalOf(scene, refusals[0]);
    sentence = `${nodeWord(refusals[0].to)} says no to ${who}${why ? `: ${why}` : ""}.`;
  }
  return sentence ? [timeout, { ...step, sentence }] : [timeout];
}

// ---- the other steps ---------------------------------------------------------------------------

// A quiet moment, with the last fetch of each follower that the leader has answered.
function fetchStep(scene, time, remark = "Each answer resets a follower’s timer.") {
  const { active, nodes } = lookAt(scene, time);
  const arrow = (from, to, arrived, words, idea) => ({ from, to, sent: arrived - FETCH_US, arrived, words, idea });
  const arrows = (active ? nodes : []).flatMap(({ name, life, role, leader, since, isOverdue }) => {
    const answered = scene.heard[name]?.findLast(each => each <= time);
    const asked = scene.heard[`${active.name}<${name}`]?.findLast(each => each < answered);
    if (life !== UP || role !== "Follower" || `${leader}` !== active.id || isOverdue || !(asked > since)) return [];
    return [
      arrow(active.name, name, answered, ["answer"], "commit"),
      arrow(name, active.name, asked, ["fetch: any news?", "fetch"], "rule"),
    ];
  });
  if (!arrows.length) return null;
  return { time, arrows, isQuiet: true, sentence: `Node ${active.id} is the leader. ${remark}` };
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

function shortageOf({ nodes, majority }) {
  const count = nodes.filter(node => node.life === UP).length;
  if (!count) return "No node is left.";
  const some = `${capital(NUMBERS[count])} node${count > 1 ? "s" : ""} of ${NUMBERS[nodes.length]}`;
  return count < majority && `${some} ${count > 1 ? "are" : "is"} not a majority.`;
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
    return {
      ...step,
      past: `${who} restarted`,
      sentence: `${who} has restarted. It remembers its term, ${nodeAt(scene, name, time).term}.`,
    };
  const effect = look.active
    ? "The leader still has a majority."
    : shortageOf(look) || (hasLed ? "It answers no more fetches." : "No leader has a majority.");
  return { ...step, past, hasLed, effect, sentence: `${who} ${present}.` };
}

// The links that are cut together, or repaired together. `column` is that of the time in `scene.cuts`.
function linkSteps(scene, column) {
  return [...new Set(scene.cuts.map(row => row[column]))].map(time => {
    const changed = scene.cuts.filter(row => row[column] === time);
    const inForce = column ? [] : scene.cuts.filter(([since, until]) => since <= time && time < until);
    const { hub, links, hasMore } = aroundHub(changed, inForce);
    const names = nodesOf(links).sort((a, b) => idOf(a) - idOf(b));
    const more = hasMore ? AMONG_OTHERS : "";
    const others = nodesWord(names.filter(name => name !== hub));
    const words = hub
      ? `${nodeWord(hub)} is ${column ? "reconnected" : "cut off"}`
      : `the network is ${column ? "repaired" : "split"}`;
    const whom = hub ? ` ${column ? "to" : "from"} ${others}` : "";
    const hasLed = !column && hub && nodeAt(scene, hub, time).role === "Leader";
    const was = hasLed ? `the leader, ${nodeWord(hub)}, was cut off` : words.replace(" is ", " was ");
    const isAtOnce = names.length === scene.controllers.length && links.length === changed.length;
    const past = isAtOnce ? was : was + whom;
    return { time, isFault: true, hub, hasLed, sentence: `${words}${whom}${more}.`, past: past + more };
  });
}

// A leader that has been replaced, and does not know it.
function deposedSentence(scene, time) {
  const leaders = lookAt(scene, time).nodes.filter(node => node.life === UP && node.role === "Leader");
  const [old] = leaders.sort((a, b) => a.term - b.term);
  return leaders.length > 1 ? ` Node ${old.id} still thinks that it leads.` : "";
}

// All steps in their order. Each has its own `ms`, by which `at_ms` chooses it.
export function stepsOf(scene) {
  const isShown = time => scene.since <= time && time <= scene.until;
  const moved = new Map(
    scene.faults.filter(([, , kind]) => !HARMS[kind] && kind !== "cut").map(([time, , how]) => [time, how]),
  );
  const steps = [...linkSteps(scene, 0), ...linkSteps(scene, 1)];
  for (const [time, how] of moved)
    steps.push({ time, isFault: true, sentence: `the election timers now expire ${how}.` });
  for (const name of scene.controllers) {
    const rows = scene.quorum[name];
    const lives = scene.life[name];
    lives.forEach((row, i) => {
      if (i && row[1] !== lives[i - 1][1] && row === rowAt(lives, row[0]))
        steps.unshift(lifeStep(scene, name, row, lives[i - 1][1]));
    });
    rows.forEach((row, i) => {
      const [since, role] = row;
      const until = Math.min(
        scene.end + 1,
        rows[i + 1]?.[0] ?? Infinity,
        lives.find(([at]) => at > since)?.[0] ?? Infinity,
      );
      if (!isShown(since) || since === until || rowAt(lives, since)[1] !== UP) return;
      if (role in ROUNDS) steps.push(...roleSteps(scene, name, row, until));
      if (role !== "Resigned") return;
      const why = nodeAt(scene, name, since - 1).left_us < 1000 ? "has not heard from a majority, so it " : "";
      steps.push({ time: since, sentence: `${nodeWord(name)} ${why}stops leading.` });
    });
  }
  const quiet = new Set(
    steps.filter(step => step.isFault || step.summaries).map(step => (step.since ?? step.time) + SETTLED_US),
  );
  const all = [...steps, ...[...quiet].map(time => quietStep(scene, time))];
  const ordered = all.filter(step => step && isShown(step.since ?? step.time)).sort((a, b) => a.time - b.time);
  let summaries = [];
  ordered.forEach((step, i) => {
    if (step.summary) summaries.push(step.summary);
    if (step.summaries) step.summaries = summaries;
    if (step.summaries || step.struck) summaries = [];
    if (step.effect && !ordered.slice(i + 1).some(each => each.isFault && each.time === step.time))
      step.sentence += ` ${step.effect}`;
    step.arrows ??= [];
    step.ms = Math.max(Math.floor(step.time / 1000) + (step.isFault ? 1 : 0), i && ordered[i - 1].ms + 1);
    step.sentence = capital(step.sentence) + (step.summaries || step.isQuiet ? deposedSentence(scene, step.time) : "");
  });
  return ordered;
}

// ---- a reader's run ----------------------------------------------------------------------------

// The steps that are told. The last of them sums up the others.
export function storyOf(scene, steps) {
  const win = steps.findLast(step => step.summaries);
  const all = steps.filter(step => !step.isQuiet);
  const isLong = all.length > MOST_STEPS;
  const main = isLong ? mainSteps(all, win) : all;
  const ending = endingOf(scene, all, win);
  const wins = scene.reigns.length - 1;
  if (wins > 1) ending.sentence += ` In all, ${wins} elections were won after the first.`;
  if (win && isLong)
    ending.summaries = main.filter(step => step.summary && step.time <= win.time).map(step => step.summary);
  const cause = all.findLast(step => step.hasLed && step.time <= win?.time);
  if (cause && ending.summaries && nodeAt(scene, cause.struck ?? cause.hub, ending.time)?.role === "Follower")
    ending.summaries = [[cause.past], ...ending.summaries]; // the ring no longer shows this fault
  const told = main.filter(step => step.time <= ending.time && !(step === win && step.time === ending.time));
  const skipped = told.splice(MOST_STEPS / 2, told.length - MOST_STEPS);
  if (skipped.length) told[MOST_STEPS / 2] = { ...told[MOST_STEPS / 2], sentence: "The replay skips some steps here." };
  const opening = fetchStep(scene, scene.since - 1, isLong ? "The replay shows only the main steps." : undefined);
  return [opening, ...told, ending].filter(Boolean);
}

// Of a long election: the faults, the first timeout, one step for each term, and the winner's last try.
function mainSteps(steps, win) {
  const timeouts = [steps.find(step => step.cause), steps.findLast(step => step.cause && step.name === win?.name)];
  return steps.flatMap(step => {
    const { name, role, term } = step;
    if (role !== "Candidate") return !name || step === win || timeouts.includes(step) ? [step] : [];
    const rivals = steps.filter(each => each.role === role && each.term === term).map(each => each.name);
    if (term === win?.term || rivals.length === 1) return [step];
    const sentence = sentences(
      `${nodesWord([...rivals].sort())} have each started term ${term}`,
      "nobody has a majority",
    );
    return name === rivals.at(-1)
      ? [{ ...step, sentence, summary: [`term ${term}: ${rivals.length} candidates, no winner`] }]
      : [];
  });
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

function endingOf(scene, steps, win) {
  const all = steps.filter(step => step.past && !(step.time > win?.since));
  const main = all.find(step => step.hasLed);
  const latest = main && main !== all.at(-1) ? [main, all.at(-1)] : all.slice(-2);
  const lasts = step => step.isFatal && step === steps.findLast(each => each.struck === step.struck);
  const faults = all.filter(step => latest.includes(step) || lasts(step));
  const isDown = (name, time) => nodeAt(scene, name, time).life === DOWN;
  const dead = scene.controllers.filter(name => isDown(name, scene.since - 1) && isDown(name, scene.until));
  const before = scene.since && dead.length && `${nodesWord(dead)} ${dead.length > 1 ? "were" : "was"} already dead`;
  const fault = faults.length ? `${sentences(before, faultsText(faults))} ` : "";
  if (!win) {
    const look = lookAt(scene, scene.until);
    const last = steps.findLast(step => step.isFault || (step.arrows.length && !step.isQuiet));
    const lead = look.active
      ? `Node ${look.active.id} still leads, in term ${look.active.term}.`
      : "Nobody has won yet.";
    const shown = last?.name ? last : { time: scene.until, arrows: [] };
    return { ...shown, sentence: `${fault}${last?.name ? `${last.sentence} ` : ""}${shortageOf(look) || lead}` };
  }
  const own = steps.filter(step => step.name === win.name && step !== win);
  const { cause } = own.findLast(step => step.cause) ?? {};
  const { note } = own.findLast(step => step.note) ?? {};
  const earlier = Object.values(scene.quorum).flatMap(rows =>
    rows.filter(([, role, term]) => role === "Leader" && term < win.term),
  );
  const [first, last] = [Math.max(0, ...earlier.map(row => row[2])) + 1, win.term - 1];
  const split = first <= last && `nobody won ${first < last ? `terms ${first} to` : "term"} ${last}`;
  const result = `${nodeWord(win.name)} won term ${win.term}${note ? ` with ${note}` : ""}`;
  const deposed = deposedSentence(scene, scene.until);
  // A later fault of another node is told only if it lasts.
  const matters = step => !step.struck || faults.some(each => each.struck === step.struck) || lasts(step);
  const afterwards = steps.filter(step => step.past && step.time > win.since);
  const later = afterwards.findLast(matters);
  if (!afterwards.length && deposed === deposedSentence(scene, win.time)) {
    const after = faults.length === 1 && !deposed ? `, ${duration(win.since - faults[0].time)} after the fault` : "";
    return { ...win, sentence: fault + sentences(split || cause, result + after) + deposed };
  }
  const old = lookAt(scene, win.since).nodes.find(node => node.role === "Leader" && node.name !== win.name);
  const now = old && nodeAt(scene, old.name, scene.until);
  const follows = now?.role === "Follower" && now.term === win.term;
  const change = now?.life === UP && !deposed && `node ${old.id} ${follows ? "is now a follower" : "no longer leads"}`;
  const when = later && faults.length === 1 ? `${duration(later.time - faults[0].time)} after the fault` : "later";
  const sentence = fault + sentences(split, result, later && `${when}, ${later.past}`, change) + deposed;
  return { ...win, time: Math.max(win.time, scene.until), arrows: [], sentence };
}
