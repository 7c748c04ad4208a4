// The steps of an election, read from a theatre's scene: a fault, a round of pre-votes or votes, a new leader, a fetch.
//
// A step has its `time`, its `sentence` and its `arrows`. An arrow is a message of the run, with the times at which it
// was `sent` and has `arrived`. A round has the lines of its `summary`, and a win has the `summaries` of the rounds
// that led to it.

import {
  idOf,
  listOf,
  lookAt,
  namer,
  nodeNames,
  PAUSED,
  rowAt,
  UP,
  usualLatency,
} from "../../instruments/theatre/theatre.state.js";

const SETTLED_US = 1_200_000;
const OTHER_FAULTS = /is cut off from|is reconnected to|timers now expire/; // their beats in scene.py
export const ROUNDS = {
  Prospective: { title: "Pre-vote", words: ["would you vote for me?", "could I win?"], rule: "grants_pre_vote" },
  Candidate: { title: "Vote", words: ["vote for me!"], rule: "grants_vote" },
  Leader: { title: "BeginQuorumEpoch", words: ["I am the leader now", "I lead"] },
};

export const nodeWord = name => `node ${idOf(name)}`;
const capitalized = words => words[0].toUpperCase() + words.slice(1);

// ---- a round of messages -----------------------------------------------------------------------

// Whether one log, as Python prints its term and end offset, is behind another.
function isBehind(...logs) {
  const [[term, end], [otherTerm, otherEnd]] = logs.map(log => log.match(/-?\d+/g).map(Number));
  return term < otherTerm || (term === otherTerm && end < otherEnd);
}

// Why a voter has refused, in its own words and in ours. The arguments of the rule's recorded call decide.
function refusalOf(scene, rule, asker, { from: voter, sent }) {
  const [, role, term] = rowAt(scene.quorum[voter], sent) ?? [];
  const call = scene.reasons.find(([time, node, called]) => time === sent && node === voter && called === rule);
  if (!call)
    return term > rowAt(scene.quorum[asker], sent)[2] ? ["my term is later", `it is already in term ${term}`] : [];
  const given = Object.fromEntries(scene.rules[rule].slice(1).map((name, i) => [name, call[5 + i]]));
  const { hears_leader, knows_leader, voted_for = "None", candidate_log, own_log } = given;
  if (hears_leader === "True" && role === "Leader") return ["I am the leader", "it is the leader"];
  if (hears_leader === "True") return ["my timer still runs", "it has heard from the leader, and its timer still runs"];
  if (voted_for === idOf(voter)) return ["I have voted", "it has voted for itself"];
  if (voted_for !== "None") return ["I have voted", `it has voted for node ${voted_for}`];
  if (knows_leader === "True") return ["we have a leader", "it knows the leader of this term"];
  return isBehind(candidate_log, own_log)
    ? ["your log is behind", `the log of ${nodeWord(asker)} is behind its own`]
    : [];
}

// A node's request to another, and the answer that arrives before `until`. Of repeated requests, the last answered
// one counts.
function exchangeOf(messages, title, name, other, since, until) {
  const asked = messages.filter(
    each => each.from === name && each.to === other && each.title === title && since <= each.sent && each.sent < until,
  );
  const answerTo = request =>
    messages.find(
      each =>
        each.isAnswer &&
        each.from === other &&
        each.to === name &&
        each.kind === request.kind &&
        each.sent === request.arrived &&
        0 <= each.arrived &&
        each.arrived <= until,
    );
  const request = asked.findLast(answerTo) ?? asked[0];
  return { other, request, answer: request && answerTo(request) };
}

// What a node asks the others in one of its roles, and what they answer.
function roundStep(scene, messages, name, [since, role, term], until) {
  const { title, words, rule } = ROUNDS[role];
  const exchanges = nodeNames(scene)
    .filter(other => other !== name)
    .map(other => exchangeOf(messages, title, name, other, since, until));
  const arrivals = exchanges.map(({ request, answer }) => (answer ?? request)?.arrived).filter(at => at <= until);
  const time = Math.min(until - 1, Math.max(since + 1000, ...arrivals));
  const { isBroken } = lookAt(scene, time);
  const arrows = [];
  const voters = [];
  const refusals = [];
  const replies = [];
  for (const { other, request, answer } of exchanges) {
    if (answer || (request?.arrived >= 0 && request.sent <= time && !isBroken(name, other)))
      arrows.push({ ...request, words, idea: "rule" });
    else if (rule)
      arrows.push({
        from: name,
        to: other,
        sent: since,
        arrived: since + usualLatency(scene),
        words: ["no answer"],
        idea: "edge",
      });
    if (answer?.title === "granted") {
      voters.push(nodeWord(other));
      replies.push(`${nodeWord(other)} said yes`);
      arrows.push({ ...answer, words: ["yes"], idea: "commit" });
    } else if (answer?.title === "refused") {
      const [own, ours] = refusalOf(scene, rule, name, answer);
      refusals.push(`${capitalized(nodeWord(other))} says no${ours ? `, because ${ours}` : ""}.`);
      replies.push(`${nodeWord(other)} said no${own ? `: “${own}”` : ""}`);
      arrows.push({ ...answer, words: own ? [`no: ${own}`, "no"] : ["no"], idea: "lost" });
    }
  }
  const who = nodeWord(name);
  const failure = refusals.join(" ") || "No answer arrives in time.";
  if (role === "Leader")
    return {
      time,
      arrows,
      notes: { [name]: "has won" },
      summaries: [],
      sentence: `${who} has won term ${term}${arrows.length ? ", and says so" : ""}.`,
    };
  if (role === "Candidate") {
    const outcome = voters.length
      ? `With the vote of ${listOf(voters)}, it has a majority, so it will be the leader.`
      : failure;
    return {
      time,
      arrows,
      sentence: `${who} has started term ${term}, and has voted for itself. ${outcome}`,
      notes: { [name]: `${voters.length + 1} of 3 votes` },
      summary: [`${who} got ${voters.length + 1} of 3 votes${voters.length ? ", a majority" : ""}`],
    };
  }
  const hasTimedOut = rowAt(scene.quorum[name], since - 1)?.[1] === "Follower";
  const cause = hasTimedOut ? `the timer of ${who} has run out` : `${who} has no leader`;
  const outcome = voters.length ? `${capitalized(listOf(voters))} would vote for it.` : failure;
  return {
    time,
    arrows,
    sentence: `${cause}, so it asks whether it could win an election. ${outcome}`,
    summary: [
      hasTimedOut ? `the timer of ${who} ran out` : `${who} had no leader`,
      "it asked the others for support",
      ...(replies.length ? replies : ["nobody answered"]),
    ],
  };
}

// ---- the other steps ---------------------------------------------------------------------------

// A quiet moment, with the last fetch of each follower that the leader has answered. The scene has only the times at
// which these messages arrive.
function fetchStep(scene, time) {
  const { active, nodes } = lookAt(scene, time);
  const arrow = (from, to, arrived, words, idea) => ({
    from,
    to,
    sent: arrived - usualLatency(scene),
    arrived,
    words,
    idea,
  });
  const arrows = [];
  const followers = [];
  for (const { name, life, role, leader, since, isOverdue } of active ? nodes : []) {
    const answered = scene.heard[name]?.findLast(each => each <= time);
    const asked = scene.heard[`${active.name}<${name}`]?.findLast(each => each < answered);
    if (life !== UP || role !== "Follower" || `${leader}` !== active.id || isOverdue || !(asked > since)) continue;
    followers.push(nodeWord(name));
    arrows.push(
      arrow(name, active.name, asked, ["fetch: any news?", "fetch"], "rule"),
      arrow(active.name, name, answered, ["answer"], "commit"),
    );
  }
  if (!followers.length) return null;
  const sentence =
    `${nodeWord(active.name)} is the leader in term ${active.term}. ${capitalized(listOf(followers))} ${followers.length > 1 ? "fetch" : "fetches"} from it. ` +
    "Each answer resets that follower’s timer. Click a node to kill it.";
  return { time, arrows, sentence };
}

function lifeSentence(scene, name, time, life) {
  const own = nodes => nodes.find(node => node.name === name);
  const before = own(lookAt(scene, time - 1).nodes);
  const { active, nodes } = lookAt(scene, time);
  const alive = nodes.filter(node => node.life === UP);
  if (life === UP && before.life === PAUSED) return `${nodeWord(name)} has resumed.`;
  if (life === UP) return `${nodeWord(name)} has restarted. It remembers its term, ${own(nodes).term}.`;
  const fate = `${nodeWord(name)} is ${life === PAUSED ? "paused" : "dead"}.`;
  if (active) return `${fate} The leader still has a majority.`;
  if (alive.length < 2) return `${fate} ${alive.length ? "One node of three is not a majority." : "No node is left."}`;
  if (before.role === "Leader") return `${fate} It answers no more fetches, so the followers’ timers run down.`;
  return `${fate} No leader has a majority.`;
}

// A leader that has been replaced, and does not know it.
function deposedSentence(scene, time) {
  const leaders = lookAt(scene, time).nodes.filter(node => node.life === UP && node.role === "Leader");
  const [old] = leaders.sort((a, b) => a.term - b.term);
  return leaders.length > 1
    ? ` ${capitalized(nodeWord(old.name))} still thinks that it leads, in term ${old.term}.`
    : "";
}

// Give each win the summaries of the rounds since the last fault or win.
function summarize(steps) {
  let summaries = [];
  for (const step of steps) {
    if (step.summary) summaries.push(step.summary);
    if (step.summaries) step.summaries = summaries;
    if (step.summaries || step.struck) summaries = [];
  }
  return steps;
}

// All steps in their order. Of several in one millisecond, only the last is kept.
export function stepsOf(scene) {
  const messages = scene.messages.map(([sent, arrived, from, to, , isAnswer, title, , kind]) => ({
    sent,
    arrived,
    from,
    to,
    isAnswer,
    title,
    kind,
  }));
  const steps = [];
  const addFault = (time, sentence, more) =>
    steps.push({ time: time + 1999, sentence, ...more }, fetchStep(scene, time + SETTLED_US));
  for (const name of nodeNames(scene)) {
    const rows = scene.quorum[name] ?? [];
    const lives = scene.life[name].slice(1);
    rows.forEach((row, i) => {
      const [since, role] = row;
      const until = Math.min(rows[i + 1]?.[0] ?? scene.end, lives.find(([at]) => at > since)?.[0] ?? scene.end);
      const isRestart = lives.some(([at]) => at === since);
      if (role in ROUNDS) steps.push(roundStep(scene, messages, name, row, until));
      if (role === "Leader") steps.push(fetchStep(scene, since + SETTLED_US));
      if (role === "Resigned" && !isRestart)
        steps.push({
          time: since + 1000,
          sentence: `${nodeWord(name)} has not heard from a majority, so it stops leading.`,
        });
    });
    for (const [time, life] of lives)
      addFault(time, lifeSentence(scene, name, time, life), { struck: name, isFatal: life !== UP });
  }
  for (const [time, , words] of scene.beats)
    if (OTHER_FAULTS.test(words)) addFault(time, `${namer(scene, "raft")(words)}.`);
  const ordered = steps.filter(step => step && step.time < scene.end).sort((a, b) => a.time - b.time);
  return summarize(ordered)
    .map(step => ({
      arrows: [],
      ...step,
      ms: Math.floor(step.time / 1000),
      sentence: capitalized(step.sentence) + deposedSentence(scene, step.time),
    }))
    .filter((step, i, all) => step.ms !== all[i + 1]?.ms);
}
