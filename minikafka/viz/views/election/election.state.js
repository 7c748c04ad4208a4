// The state of the voters at a given time, looked up in the columns of voters.py.

import { inForceAt, rowAfter, rowAt, valueAt } from "../../kit/rows.js";

export const UP = 0; // as in kit/trace_index.py
export const DOWN = 1;
export const PAUSED = 2;
const OVERDUE_US = 700_000; // a healthy quorum fetches every 500 ms
// For each harm to a machine: its label, its verb in the present, and its verb in the past.
export const HARMS = {
  killed: ["killed", "is killed", "was killed"],
  crashed: ["lost power", "loses power", "lost power"],
  erased: ["lost its disk", "loses its disk", "lost its disk"],
  stopped: ["stopped", "stops", "stopped"],
  paused: ["paused", "is paused", "was paused"],
};

export const idOf = node => node.replace(/^\D+/, "");
export const isStanding = node => node.life === UP && ["Candidate", "Prospective"].includes(node.role);

function stateOf(scene, name, time) {
  const [since = 0, role = "", term = 0, leader = -1] = rowAt(scene.quorum[name], time) ?? [];
  const [lifeSince, life] = rowAt(scene.life[name], time) ?? [0, DOWN];
  const [harm] = HARMS[valueAt(scene.harms[name], time)] ?? ["down"];
  const timer = timerAt(scene, name, role, since, time);
  return { name, id: idOf(name), life, ...(life !== UP && { harm }), lifeSince, since, role, term, leader, ...timer };
}

// The `active` node is the latest leader that reaches a majority.
export function lookAt(scene, time) {
  const cuts = inForceAt(scene.cuts, time);
  const isBroken = (a, b) => cuts.some(([, , from, to]) => (from === a && to === b) || (from === b && to === a));
  const nodes = scene.controllers.map(name => stateOf(scene, name, time));
  const running = nodes.filter(node => node.life === UP);
  const majority = Math.floor(nodes.length / 2) + 1;
  const reachesMajority = node => running.filter(other => !isBroken(node.name, other.name)).length >= majority;
  const [active] = running
    .filter(node => node.role === "Leader" && reachesMajority(node))
    .sort((a, b) => b.term - a.term);
  return { scene, time, nodes, majority, isBroken, active };
}

// A controller's timer: the elapsed fraction (0 to 1) and the remaining time. Both are missing if its timeout is unknown.
function timerAt(scene, name, role, since, time) {
  const heard = key => Math.max(since, rowAt(scene.heard[key], time) ?? 0);
  const isKnown = scene.fetch_timeout_us !== null;
  const running = (start, end) => ({
    ...(isKnown && { timer: Math.min(1, (time - start) / (end - start)), left_us: Math.max(0, end - time) }),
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
  if (!isKnown && next !== "Prospective") return {};
  return {
    timer: (time - since) / (next === "Prospective" ? end - since : Math.max(end - since, scene.fetch_timeout_us)),
  };
}
