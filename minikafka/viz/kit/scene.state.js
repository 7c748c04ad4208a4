// The state of a cluster at a given time, looked up in the columns of viz/scene/scene.py.

import { transactionsAt } from "./transactions.js";

export const UP = 0;
export const DOWN = 1;
export const PAUSED = 2;
export const SETTLED = 0; // a replica's standing, as in viz/kit/reassignments.py
export const NEW = 1;
export const REMOVED = 2;
export const DROPPED = -1; // as in scene.py
export const DELAY_FACTOR = 5; // a message counts as delayed if it takes this many times the usual latency
const OVERDUE_US = 700_000; // a healthy quorum fetches every 500 ms
export const QUORUM_FETCH = "Fetch in the quorum"; // as in viz/kit/trace_index.py
// For each harm to a machine: its label, its verb in the present, and its verb in the past.
export const HARMS = {
  killed: ["killed", "is killed", "was killed"],
  crashed: ["lost power", "loses power", "lost power"],
  erased: ["lost its disk", "loses its disk", "lost its disk"],
  stopped: ["stopped", "stops", "stopped"],
  paused: ["paused", "is paused", "was paused"],
};
const NOT_STARTED = ["down", "is down", "is down"];
const NOT_ADDED = ["not added yet", "is not added yet", "is not added yet"];
const BY_CLIENT = ["life", "programs", "waiting", "targets", "positions", "commits", "groups"];

// The number of rows in a column up to a given time. Each row begins with its start time, or is only that time.
export function rowsUpTo(rows, time) {
  let low = 0,
    high = rows?.length ?? 0;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((rows[middle][0] ?? rows[middle]) <= time) low = middle + 1;
    else high = middle;
  }
  return low;
}
export const rowAt = (rows, time) => rows?.[rowsUpTo(rows, time) - 1] ?? null;
export const valueAt = (rows, time, otherwise = 0) => rowAt(rows, time)?.[1] ?? otherwise;
export const rowAfter = (rows, time) => rows?.[rowsUpTo(rows, time)] ?? null;

// A function that calls `indexOf` only once for each list of rows.
export function indexed(indexOf) {
  const indexes = new WeakMap();
  return rows => indexes.get(rows) ?? indexes.set(rows, indexOf(rows)).get(rows);
}

// A column of the intervals that are in force. An interval is [since, until, …], and they are sorted by `since`.
const inForceOf = indexed(rows => {
  const column = [];
  for (const time of [...new Set(rows.flatMap(row => row.slice(0, 2)))].sort((a, b) => a - b)) {
    const [before = -Infinity, older = []] = column.at(-1) ?? [];
    const begun = rows.slice(rowsUpTo(rows, before), rowsUpTo(rows, time));
    column.push([time, [...older, ...begun].filter(([, until]) => time < until)]);
  }
  return column;
});
export const inForceAt = (rows, time) => valueAt(inForceOf(rows), time, []);

export const idOf = node => node.replace(/^\D+/, "");
export const inWordsOf = node => node.replace("-", " ");
// One machine has one name: "node 1" where only the quorum matters, otherwise "broker 1". A machine that is only a
// controller is "controller 1" there.
export const namer = (scene, view) => text =>
  text.replace(/\b(broker|controller)(s?)[- ](\d+)\b(?!-)/gi, (_, old, many, id) => {
    const word =
      view === "raft" || !scene.replicas.length
        ? "node"
        : scene.controllers.includes(`controller-${id}`)
          ? "controller"
          : "broker";
    return `${old < "a" ? word[0].toUpperCase() + word.slice(1) : word}${many} ${id}`;
  });
// The plain view calls the records of the topic "orders" orders.
export const nounOf = scene =>
  scene.replicas.length && scene.replicas.every(({ name }) => name === "orders-0") ? "order" : "record";
export const listOf = words =>
  words.length < 2 ? words.join("") : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;

export const byName = (a, b) => a.length - b.length || (a < b ? -1 : 1);
export const partitionNames = scene => [...new Set(scene.replicas.map(replica => replica.name))].sort(byName);
export const nodeNames = scene => [...scene.brokers, ...scene.controllers];
export const isStanding = node => node.life === UP && ["Candidate", "Prospective"].includes(node.role);

export function lookAt(scene, time) {
  for (const name of BY_CLIENT) Object.setPrototypeOf(scene[name], null); // a client may be called "constructor"
  const linkTest = rows => {
    const current = inForceAt(rows, time);
    return (a, b) => current.some(row => row[2] === a && row[3] === b);
  };
  const isCut = linkTest(scene.cuts),
    isSlow = linkTest(scene.slow),
    isBroken = (a, b) => isCut(a, b) || isCut(b, a);
  const nodes = nodeNames(scene).map(name => {
    const [since = 0, role = "", term = 0, leader = -1] = rowAt(scene.quorum[name], time) ?? [];
    const [lifeSince, life] = rowAt(scene.life[name], time) ?? [0, DOWN];
    const isAbsent = scene.added?.includes(name) && !rowAt(scene.life[name], time);
    const [harm, , harmed] = HARMS[valueAt(scene.harms[name], time)] ?? (isAbsent ? NOT_ADDED : NOT_STARTED);
    return {
      name,
      id: idOf(name),
      life,
      ...(life !== UP && { harm, harmed }),
      ...(isAbsent && { isAbsent }),
      lifeSince,
      since,
      role,
      term,
      leader,
      ...timerAt(scene, name, role, since, time),
    };
  });
  const brokers = nodes.slice(0, scene.brokers.length),
    voters = nodes.filter(each => scene.quorum[each.name]);
  const present = nodes.filter(each => !each.isAbsent);
  const copies = Map.groupBy(scene.replicas, replica => replica.name);
  const majority = Math.floor(voters.length / 2) + 1;
  const reachesMajority = node =>
    node.life === UP &&
    voters.filter(other => other.life === UP && !isBroken(node.name, other.name)).length >= majority;
  return {
    scene,
    time,
    nodes,
    brokers,
    voters,
    majority,
    isCut,
    isSlow,
    isBroken,
    reachesMajority,
    partitions: partitionNames(scene).map(name => logAt(name, copies.get(name), time, nodes)),
    raft: logAt("metadata log", scene.raft, time, nodes),
    isRackCut: rack =>
      Boolean(rack) &&
      present.some(one => scene.racks[one.name] !== rack) &&
      present.some(one => scene.racks[one.name] === rack) &&
      present.every(
        one =>
          scene.racks[one.name] !== rack ||
          present.every(other => scene.racks[other.name] === rack || isBroken(one.name, other.name)),
      ),
    active: voters.filter(each => each.role === "Leader" && reachesMajority(each)).sort((a, b) => b.term - a.term)[0],
    isIsolated: name => present.length > 1 && present.every(other => other.name === name || isBroken(name, other.name)),
    shown: (_name, value) => value, // a live picture replaces this to animate its numbers
  };
}

// A controller's timer: the elapsed fraction (0 to 1) and the remaining time.
function timerAt(scene, name, role, since, time) {
  const heard = key => Math.max(since, rowAt(scene.heard[key], time) ?? 0);
  const running = (start, end) => ({
    timer: Math.min(1, (time - start) / (end - start)),
    left_us: Math.max(0, end - time),
    isOverdue: time - start > OVERDUE_US,
  });
  if (role === "Leader") {
    // it resigns if no majority fetches from it
    const others = Object.keys(scene.quorum).filter(other => other !== name);
    const start = others.map(other => heard(`${name}<${other}`)).sort((a, b) => b - a)[
      Math.ceil(others.length / 2) - 1
    ];
    return start === undefined ? {} : running(start, start + 1.5 * scene.fetch_timeout_us);
  }
  if (role === "Follower") {
    // aligned or spread timers expire only at certain times
    const start = heard(name),
      [, every, offset] = rowAt(scene.timeouts[name], time) ?? [0, 1, 0];
    return running(start, Math.ceil((start + scene.fetch_timeout_us - offset) / every) * every + offset);
  }
  // The other timeouts are random. The trace shows one only if it expires; otherwise assume the longest.
  const [end = scene.end, next] = rowAfter(scene.quorum[name], time) ?? [];
  return {
    timer: (time - since) / (next === "Prospective" ? end - since : Math.max(end - since, scene.fetch_timeout_us)),
  };
}

// How long the active controller has had no heartbeat from a broker. A new controller starts to count anew.
export function silenceOf({ scene, time, active }, broker) {
  const last = scene.messages.findLast(
    ([, arrived, from, to, , isResponse, , , kind]) =>
      kind === "BrokerHeartbeat" &&
      !isResponse &&
      from === broker &&
      to === active.name &&
      arrived >= 0 &&
      arrived <= time,
  );
  return time - Math.max(active.since, last?.[1] ?? 0);
}

// A partition or the metadata log, from the columns of its copies.
export function logAt(name, copies, time, nodes) {
  const replicas = {};
  for (const each of [...copies].sort((a, b) => byName(a.broker, b.broker))) {
    const end = rowAt(each.log_end, time);
    if (!end || end[1] < 0) continue;
    const start = valueAt(each.log_start, time),
      high = valueAt(each.high_watermark, time);
    const [, role = "", epoch = -1] = rowAt(each.role, time) ?? [];
    replicas[each.broker] = {
      role,
      epoch,
      end: end[1],
      start,
      high,
      transactions: transactionsAt(each.transactions, time, start, high),
      isInSync: valueAt(each.in_sync, time, 1) === 1,
      standing: valueAt(each.standing, time, SETTLED),
      epochs: epochsAt(each.appends, time),
      life: nodes.find(node => node.name === each.broker)?.life ?? UP,
    };
  }
  if (copies.length === 1)
    // the trace does not say when a sole replica leads again
    for (const only of Object.values(replicas)) only.role = "leads";
  const epoch = Math.max(-1, ...Object.values(replicas).map(each => each.epoch));
  const leader =
    Object.keys(replicas).find(broker => replicas[broker].role === "leads" && replicas[broker].epoch === epoch) ?? null;
  return {
    name,
    epoch,
    leader,
    replicas,
    reach: Math.max(0, ...Object.values(replicas).map(each => each.end)),
    isDeleted:
      !Object.keys(replicas).length && copies.some(each => each.log_end.some(([at, end]) => at <= time && end >= 0)),
    isLed: leader !== null && replicas[leader].life !== DOWN,
  };
}

// Where each epoch begins in a log: [offset, epoch].
function epochsAt(appends, time) {
  const starts = [];
  for (const [at, base, , epoch] of appends) {
    if (at > time) break;
    while (starts.at(-1)?.[0] >= base) starts.pop();
    if (starts.at(-1)?.[1] !== epoch) starts.push([base, epoch]);
  }
  return starts;
}
export const epochOf = (replica, offset) => valueAt(replica.epochs, offset, null) ?? undefined;

// A test for the offsets at which a replica has a record that the leader does not have.
export function aloneTest(log, broker) {
  const own = log.replicas[broker],
    leader = log.replicas[log.leader];
  if (!own || !leader) return () => false;
  const isOutdated = offset => own.life === DOWN || Math.min(own.epoch, epochOf(own, offset) ?? Infinity) < log.epoch;
  const differs = (a, b) => a !== undefined && b !== undefined && a !== b;
  return offset =>
    own.start <= offset &&
    offset < own.end &&
    (offset >= leader.end ? isOutdated(offset) : differs(epochOf(own, offset), epochOf(leader, offset)));
}

// The first of these offsets, or Infinity.
export function differsFrom(log, broker) {
  const own = log.replicas[broker],
    leader = log.replicas[log.leader];
  if (!own || !leader) return Infinity;
  return Math.min(
    ...[own.start, leader.end, ...[...own.epochs, ...leader.epochs].map(([offset]) => offset)].filter(
      aloneTest(log, broker),
    ),
  );
}

// Each voter's vote for a candidate: "counted", "sent" or "missing".
export function votesFor(state, broker) {
  const votes = ["counted"];
  for (const other of state.nodes) {
    if (other === broker || !state.scene.quorum[other.name]) continue;
    const response = state.scene.messages.findLast(
      ([sent, , from, to, , isResponse, title, , kind]) =>
        kind === "Vote" &&
        isResponse &&
        title === "granted" &&
        from === other.name &&
        to === broker.name &&
        sent >= broker.since &&
        sent <= state.time,
    );
    votes.push(
      !response || response[1] === DROPPED
        ? "missing"
        : response[1] >= 0 && response[1] <= state.time
          ? "counted"
          : "sent",
    );
  }
  return ["counted", "sent", "missing"].flatMap(kind => votes.filter(vote => vote === kind));
}

// A program's state: "running", "paused", "killed", "failed", "finished" or "not started".
export function programAt({ scene, time, brokers, isBroken }, name) {
  const [since = 0, state = "not started", error = ""] = rowAt(scene.programs[name], time) ?? [];
  const isAlive = state === "running" || state === "paused",
    cuts = brokers.filter(each => isBroken(name, each.name)).length;
  return {
    since,
    state,
    error,
    isAlive,
    isDead: state === "killed" || state === "failed",
    hasCut: cuts > 0,
    isCutOff: cuts > 0 && cuts === brokers.length,
  };
}

// The partitions that a client or a program writes, or else those that it reads.
export function partitionsOf({ scene, time }, client, writes) {
  if (!writes && scene.groups[client]) return [...(rowAt(scene.groups[client], time)?.[2] ?? [])];
  const columns = (writes ? scene.waiting : scene.positions)[client] ?? {};
  return Object.keys(columns)
    .filter(name => rowAt(columns[name], time))
    .sort();
}

// The median message latency.
export function usualLatency(scene) {
  if (!scene.usual_us) {
    const took = scene.messages
      .filter(([, arrived]) => arrived >= 0)
      .map(([sent, arrived]) => arrived - sent)
      .sort((a, b) => a - b);
    scene.usual_us = Math.max(1, took[took.length >> 1] ?? 1000);
  }
  return scene.usual_us;
}

// Kafka's alarms (viz/instruments/theatre/alarms.py), or null if the scene has none. A deposed controller counts until it notices.
export function alarmsAt({ scene, time, voters }) {
  if (!scene.alarms.length) return null;
  const active = voters.filter(each => each.role === "Leader" && each.life === UP).length;
  return { ActiveControllerCount: active, ...valueAt(scene.alarms, time, scene.alarms[0][1]) };
}

// The cost of the faults up to a given time (Price in scene.py).
export function priceAt(scene, time) {
  const seconds = rows => rows.map(([since, until]) => Math.max(0, Math.min(until, time) - since) / 1e6);
  const lost = valueAt(scene.lost, time),
    [settledAt, lostInTheEnd] = scene.lost.at(-1) ?? [];
  return {
    acknowledged: valueAt(scene.acknowledged, time),
    lost,
    duplicates: valueAt(scene.duplicates, time),
    counted: scene.counted,
    soFar: lost && settledAt > time ? (lost > lostInTheEnd ? " for now" : " so far") : "",
    leaderless: seconds(scene.leaderless)
      .reduce((a, b) => a + b, 0)
      .toFixed(2),
    unread: Math.max(0, ...seconds(scene.unread)).toFixed(2),
  };
}
