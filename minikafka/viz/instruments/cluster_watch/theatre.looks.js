// "Look for": what is about to be decided in a cluster, and why. The sentences come from the state alone,
// so they work for any run.

import { clockText } from "../../kit/drawing.js";
import { HEAD_TALL } from "./theatre.layout.js";
import {
  aloneTest,
  differsFrom,
  DOWN,
  idOf,
  inWordsOf,
  isStanding,
  listOf,
  namer,
  NEW,
  nounOf,
  PAUSED,
  programAt,
  REMOVED,
  rowAt,
  SETTLED,
  silenceOf,
  UP,
  votesFor,
} from "../../kit/scene.state.js";
import { inPlainWords } from "./theatre.steps.js";

const MAX_LOOKS = 4;
const RECENT_US = 2e6; // how long a new leader or a duplicate is mentioned

const brokersText = names => `${names.length > 1 ? "Brokers" : "Broker"} ${listOf(names.map(idOf))}`;

// The call-outs, most urgent first: { at, first, rest }, where `at` is the number's position.
export function whatMatters(state, layout) {
  const found = [];
  const said = text => layout.named(layout.isPlain ? inPlainWords(text, layout.noun) : text);
  const add = (at, [urgency, , first, rest]) => found.push({ urgency, at, first: said(first), rest: said(rest) });
  if (layout.hasQuorum)
    for (const look of quorumLooks(state)) {
      const { x, y, r } = layout.rings[look[1]];
      add([Math.max(9, x - r - 9), y - r - 5], look);
    }
  layout.shown.forEach((name, i) => {
    for (const look of (layout.isPlain ? plainLooks : partitionLooks)(
      state,
      state.partitions.find(each => each.name === name),
    )) {
      const box = layout.boxes[look[1]];
      if (!box) continue; // only a dedicated controller knows this partition
      add([box.x + box.w - 1.5, box.y + HEAD_TALL + i * layout.logTall + (layout.lanes ? 20 : 31)], look);
    }
  });
  if (layout.view === "raft")
    for (const look of raftLooks(state)) add([layout.width - 9, layout.lanes.rows[look[1]].y + 9], look);
  found.sort((a, b) => b.urgency - a.urgency);
  const isNew = (look, i) =>
    !found
      .slice(0, i)
      .some(other => `${other.at}` === `${look.at}` || other.first === look.first || other.rest === look.rest);
  return found.filter((look, i) => isNew(look, i) && (look.urgency || !found[0].urgency)).slice(0, MAX_LOOKS);
}

// Yields [urgency, node, first sentence, the rest]. Urgency 0 describes a healthy cluster.
function* quorumLooks(state) {
  const { voters, majority, active } = state,
    running = voters.filter(each => each.life === UP),
    votesNeeded = `${majority} of ${voters.length} votes`;
  if (!voters.some(state.reachesMajority)) {
    yield [
      8,
      (running[0] ?? voters[0]).name,
      "The controllers have no majority.",
      `A decision needs ${votesNeeded}. Until enough controllers are back, leaders and ISRs cannot change.`,
    ];
    return;
  }
  for (const node of running) {
    const { name, id, term, role } = node,
      rivals = running.filter(other => other.role === "Candidate" && other.term === term);
    if (role === "Candidate") {
      const votes = votesFor(state, node).filter(vote => vote !== "missing").length,
        winner = voters.find(other => other.role === "Leader" && other.term >= term);
      if (winner)
        yield [3, name, `Controller ${id} has lost the election.`, `It does not yet know that ${winner.id} has won.`];
      else if (votes >= majority)
        yield [
          7,
          name,
          "The deciding vote is on its way.",
          `When it arrives, controller ${id} has ${votesNeeded} and leads term ${term}.`,
        ];
      else if (running.length - rivals.length + 1 < majority)
        yield [
          7,
          name,
          `The vote in term ${term} is split.`,
          `Controllers ${listOf(rivals.map(each => each.id))} voted for themselves, so none can get ${votesNeeded}. They will try again.`,
        ];
      else
        yield [
          6,
          name,
          `Controller ${id} is asking for votes.`,
          `It needs ${votesNeeded} to lead term ${term}. Each controller votes once per term.`,
        ];
    } else if (role === "Prospective")
      yield [
        active ? 1 : 6,
        name,
        `Controller ${id} is asking for pre-votes.`,
        state.reachesMajority(node)
          ? `It starts term ${term + 1} only if a majority would vote for it.`
          : `It cannot reach a majority, so it stays in term ${term}.`,
      ];
    else if (role === "Leader" && !state.reachesMajority(node))
      yield [
        6,
        name,
        `Controller ${id} leads without a majority.`,
        "It cannot commit a decision. It resigns when its timer expires.",
      ];
    else if (role === "Follower" && node.isOverdue)
      yield [
        active ? 1 : 4,
        name,
        `Controller ${id} is getting no response from ${node.leader}.`,
        "When its timer expires, it tries to start an election.",
      ];
  }
  if (!active && !running.some(isStanding))
    yield [
      3,
      running.find(state.reachesMajority).name,
      "No controller is active.",
      "The first one to time out starts an election.",
    ];
  if (active)
    yield [
      active.term > 1 && state.time - active.since < RECENT_US ? 2 : 0,
      active.name,
      `Controller ${active.id} leads term ${active.term}.`,
      "It is the active controller: it chooses the leader of each partition.",
    ];
}

function* raftLooks({ raft, majority }) {
  for (const [name, own] of Object.entries(raft.replicas)) {
    const first = differsFrom(raft, name);
    if (first < Infinity)
      yield [
        6,
        name,
        `The log of controller ${idOf(name)} differs from offset ${first}.`,
        "It truncates its log there when it fetches from the new leader.",
      ];
    else if (name === raft.leader && own.life === UP)
      yield own.high < own.end
        ? [
            2,
            name,
            `Offset ${own.high} is not known to be committed.`,
            `The leader waits until ${majority} controllers have a record of its own term.`,
          ]
        : [
            0,
            name,
            `All ${own.end} records are committed.`,
            "Logs that have the same term at an offset are equal up to that offset.",
          ];
  }
}

const harmText = ({ nodes }, name) =>
  `Broker ${idOf(name)} ${nodes.find(node => node.name === name).harmed ?? "is cut off"}.`;

// The same without Kafka's terms, for a reader's first picture.
function* plainLooks(state, { name, replicas, leader, isLed }) {
  const brokers = Object.keys(replicas).filter(each => replicas[each].isInSync),
    head = replicas[leader];
  const silent = brokers.find(each => replicas[each].life !== UP || state.isIsolated(each));
  const wait = !state.active
    ? "Nothing changes until there is a controller again."
    : `It has sent no heartbeat for ${(silenceOf(state, silent) / 1e6).toFixed(1)} s. The records wait until the controller counts it as dead.`;
  if (!isLed && brokers.length)
    yield [
      7,
      leader ?? brokers[0],
      `No leader for ${name}.`,
      head && silent ? `${harmText(state, silent)} ${wait}` : "The controller has to choose one.",
    ];
  else if (silent) yield [5, silent, `Broker ${idOf(silent)} does not respond.`, wait];
  else if (head)
    yield [
      0,
      leader,
      `Broker ${idOf(leader)} leads ${name}.`,
      `It takes the records from producers, and hands them to consumers.${brokers.length > 1 ? ` ${brokersText(brokers.filter(each => each !== leader))} can take over.` : ""}`,
    ];
}

const isLagging = ({ isInSync, standing }) => !isInSync && standing !== REMOVED;

function* partitionLooks(state, partition) {
  const { name, replicas, leader, epoch } = partition,
    { scene, time, active } = state,
    brokers = Object.keys(replicas),
    head = replicas[leader];
  if (!brokers.length) return;
  const inSync = brokers.filter(each => replicas[each].isInSync),
    successors = inSync.filter(each => each !== leader && replicas[each].life === UP);
  if (!partition.isLed) {
    const why =
      brokers.length === 1 && head
        ? "Its only replica is down."
        : !active
          ? "Only an active controller can choose a new one, and there is none."
          : !successors.length
            ? "No in-sync replica is running. Another replica may lack committed records."
            : head
              ? `${harmText(state, leader)} The controller will choose an in-sync replica: ${successors.map(idOf).join(" or ")}.`
              : "The controller's decision has not reached all brokers yet.";
    yield [7, leader ?? inSync[0] ?? brokers[0], `No leader for ${name}.`, why];
    return;
  }
  for (const broker of brokers) {
    const own = replicas[broker],
      first = differsFrom(partition, broker),
      last = own.end - 1;
    if (own.role === "leads" && own.epoch < epoch && own.life === UP)
      yield [
        7,
        broker,
        `Broker ${idOf(broker)} is still acting as the leader of ${name}.`,
        `It does not know that broker ${idOf(leader)} leads epoch ${epoch}. The records that it accepts now will be deleted.`,
      ];
    else if (first < Infinity && !aloneTest(partition, broker)(last))
      yield [
        7,
        broker,
        `Broker ${idOf(broker)} and the leader have different records at offset ${first}.`,
        "Their logs agree again after that, so no fetch will repair it.",
      ];
    else if (first < Infinity)
      yield [
        5,
        broker,
        `The leader lacks ${first < last ? `records ${first} to ${last}` : `record ${first}`} from broker ${idOf(broker)}.`,
        `Broker ${idOf(broker)} will delete ${first < last ? "them" : "it"} when it follows the new leader.${first < own.high ? " Committed data is lost." : ""}`,
      ];
    else if (isLagging(own) && own.life === UP && head.life === UP && !state.isBroken(broker, leader))
      yield [
        3,
        broker,
        `Broker ${idOf(broker)} is catching up.`,
        own.standing === NEW
          ? "A reassignment has added its replica, which joins the ISR when it has copied the leader's log."
          : "It can rejoin the ISR when it has copied the leader's log.",
      ];
  }
  const silent = inSync.filter(each => each !== leader && (replicas[each].life !== UP || state.isBroken(each, leader)));
  const slow = inSync.filter(each => state.isSlow(each, leader));
  const columns = scene.replicas.find(each => each.name === name && each.broker === leader),
    since = rowAt(columns.role, time)?.[0] ?? 0;
  const [ackedAt = -1, ackedEnd] = rowAt(columns.acknowledged, time) ?? [];
  const atRisk =
    ackedAt < since
      ? 0
      : ackedEnd - Math.max(...brokers.filter(each => each !== leader).map(each => replicas[each].end));
  if (atRisk > 0 && brokers.length > 1 && inSync.length - silent.length === 1)
    yield [
      7,
      leader,
      `Only broker ${idOf(leader)} has the last ${atRisk > 1 ? `${atRisk} acknowledged records` : "acknowledged record"} of ${name}.`,
      `No follower has a copy. If another broker becomes the leader now, ${atRisk > 1 ? "they are" : "it is"} lost.`,
    ];
  if (head.life === PAUSED || state.isIsolated(leader))
    yield [
      6,
      leader,
      `The leader of ${name} is ${head.life === PAUSED ? "paused" : "cut off"}.`,
      successors.length
        ? `HW stays at ${head.high}. The active controller replaces the leader when its heartbeats time out.`
        : "No in-sync replica can replace it.",
    ];
  if (silent.length && head.end > 0)
    yield [
      5,
      leader,
      `The HW of ${name} is stuck at ${head.high}.`,
      `${brokersText(silent)} cannot fetch, but ${silent.length > 1 ? "are" : "is"} still in the ISR. Only the active controller can change the ISR.`,
    ];
  if (
    scene.beats.some(
      ([at, idea, text]) => idea === "write" && at <= time && time < at + RECENT_US && text.includes(` ${name} `),
    )
  )
    yield [5, leader, `${name} has a duplicate.`, "The same batch arrived twice, and both copies were written."];
  if (slow.length)
    yield [
      3,
      leader,
      `Commits to ${name} are slow.`,
      `The HW waits for ${brokersText(slow).toLowerCase()}, behind a slow link.`,
    ];
  if (inSync.length === 1 && brokers.some(each => each !== leader && replicas[each].standing === SETTLED))
    yield [
      3,
      leader,
      `Only broker ${idOf(leader)} is in sync for ${name}.`,
      "It commits alone only if min.insync.replicas is 1. Otherwise it rejects acks=all.",
    ];
  // A reassignment can raise the epoch without changing the leader.
  const hasLedBefore = columns.role.some(([, role, its]) => role === "leads" && its === epoch - 1);
  if (epoch > 0 && !hasLedBefore && time - since < RECENT_US)
    yield [
      2,
      leader,
      `Broker ${idOf(leader)} now leads ${name}.`,
      `Epoch ${epoch} began at ${clockText(since)}. Clients switch to it after an error or a timeout.`,
    ];
  yield [
    0,
    leader,
    `Broker ${idOf(leader)} leads ${name}.`,
    brokers.length > 1
      ? `A record is committed when ${brokersText(inSync).toLowerCase()} ${inSync.length > 1 ? "have" : "has"} it.`
      : "It has the only replica.",
  ];
}

// The whole state in one sentence, for screen readers and terminals.
export function describeTheatre(state, view = "") {
  const isPlain = view === "plain";
  const roles = {
    Leader: "leads the quorum",
    Follower: "is a follower in the quorum",
    Unattached: "has no known quorum leader",
    Prospective: "asks for pre-votes",
    Candidate: "asks for votes",
    Resigned: "has resigned as quorum leader",
  };
  const nodes = state.nodes
    .filter(each => !each.isAbsent)
    .map(
      each =>
        `${inWordsOf(each.name)} ${{ [DOWN]: "is down", [PAUSED]: "is paused" }[each.life] ?? roles[isPlain ? "" : each.role] ?? "is up"}`,
    );
  const partitions = state.partitions.map(each =>
    each.isLed
      ? `broker ${idOf(each.leader)} leads ${each.name} ${isPlain ? "up to offset" : "with LEO"} ${each.replicas[each.leader].end}`
      : `${each.name} ${each.isDeleted ? "is deleted" : "has no leader"}`,
  );
  const programs = Object.keys(state.scene.programs).map(name => `program ${name}: ${programAt(state, name).state}`);
  const words = `${clockText(state.time)}: ${[...nodes, ...(view === "raft" ? [] : partitions), ...programs].join("; ")}.`;
  return namer(state.scene, view)(isPlain ? inPlainWords(words, nounOf(state.scene)) : words);
}
