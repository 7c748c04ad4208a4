// The state of a partition's replicas at a moment. scene.py describes the `run` that all these functions read.

import { valueAt } from "../../kit/rows.js";

export const JUST = 0.5; // a step between two events is half a moment from each
export const LONG_US = 1e6; // a wait of this length gets a timer
const HARMS = {
  killed: "killed",
  crashed: "lost power",
  erased: "lost its disk",
  stopped: "stopped",
  paused: "paused",
};

export const timeOf = (run, moment) => valueAt(run.times, moment);
export const momentBefore = (run, time) => run.times.findLast(row => row[1] < time)?.[0] ?? run.before;
export const leaderAt = (run, moment) => valueAt(run.leaders, moment, run.leaders[0][1]);
export const isVacant = (run, moment) => (run.vacant ?? Infinity) <= moment;
export const cellsAt = (run, broker, moment) =>
  (run.logs[broker] ?? []).filter(({ since, until }) => since <= moment && moment < (until ?? Infinity));
export const peersOf = (run, broker) => Object.keys(run.logs).filter(name => name !== broker);
export const isServer = (run, name) => [...Object.keys(run.logs), ...run.voters].includes(name);
export const isInSync = (run, broker, moment) => valueAt(run.isr, moment, [broker]).includes(broker);
export const isUnknown = (run, broker, moment) => valueAt(run.states[broker], moment) === "unknown";
// Whether the latest fault of a broker has replaced its disk.
export const isErased = (run, broker, moment) =>
  run.faults.findLast(([at, kind, node]) => at <= moment && node === broker && kind in HARMS)?.[1] === "erased";
// Only a reassignment can make this false.
export const isAssigned = (run, broker, moment) => valueAt(run.assigned ?? [], moment, [broker]).includes(broker);

export function hasReplica(run, broker, moment) {
  if (run.assigned) return isAssigned(run, broker, moment);
  const state = valueAt(run.states[broker], moment, isInSync(run, broker, run.leaders[0][0]) || "removed");
  return isInSync(run, broker, moment) || state !== "removed";
}

export function grouped(rows, keyOf) {
  const groups = new Map(rows.map(row => [keyOf(row), []]));
  for (const row of rows) groups.get(keyOf(row)).push(row);
  return groups;
}

const faultsByPlace = new WeakMap(); // a long run has many faults, so they are grouped only once
function lastFault({ faults }, moment, ...nodes) {
  const placeOf = row => row.slice(2).join();
  if (!faultsByPlace.has(faults)) faultsByPlace.set(faults, grouped(faults, placeOf));
  return valueAt(faultsByPlace.get(faults).get(nodes.join()), moment);
}
// A label such as "killed", or nothing while the machine runs.
export const harmOf = (run, node, moment) => HARMS[lastFault(run, moment, node)];
export const isHeld = (run, from, to, moment) => lastFault(run, moment, from, to) === "cut"; // in this direction
export const isCut = (run, one, other, moment) => isHeld(run, one, other, moment) || isHeld(run, other, one, moment);

export function isCutOff(run, broker, moment) {
  const others = peersOf(run, broker).filter(name => isAssigned(run, name, moment));
  return others.length > 0 && others.every(other => isCut(run, broker, other, moment));
}

// Whether a broker has lost touch with the controller. With `isHeld`, only cuts that stop its own heartbeats count.
export function isUnheard(run, broker, moment, isBroken = isCut) {
  const listeners = run.voters.filter(name => name !== broker);
  const hasNoLink = listeners.length > 0 && listeners.every(name => isBroken(run, broker, name, moment));
  return Boolean(harmOf(run, broker, moment)) || hasNoLink;
}

// Whether a broker is the one that is cut off. It is not if only its peers have lost touch with the controller.
export function isIsolated(run, broker, moment) {
  const hasLostTouch = name => isUnheard(run, name, moment);
  return isCutOff(run, broker, moment) && (hasLostTouch(broker) || !peersOf(run, broker).every(hasLostTouch));
}

// The controllers that are down, if the others are no majority. Otherwise, the list is empty.
export function missingMajority(run, moment) {
  const down = run.voters.filter(name => harmOf(run, name, moment));
  return 2 * down.length >= run.voters.length ? down : [];
}

export const hasHeir = (run, broker, moment) => peersOf(run, broker).some(name => isInSync(run, name, moment));

// How a machine has come back from its last fault.
export const recoveryOf = (run, node, moment) =>
  ({ started: "restarted", resumed: "resumed" })[lastFault(run, moment, node)];

export function stretchesAt(run, broker, moment) {
  if (!run.logs[broker] || isUnknown(run, broker, moment)) return [];
  const start = valueAt(run.starts[broker], moment);
  const end = valueAt(run.ends[broker], moment);
  return run.stretches[broker]
    .filter(({ since, until }) => since <= moment && moment < (until ?? Infinity))
    .map(each => ({ ...each, base: Math.max(each.base, start), end: Math.min(each.end, end) }))
    .filter(each => each.base < each.end);
}

// The first offset at which a log has another epoch than the leader's. Infinity if there is none.
export function partingOf(run, broker, moment) {
  const leaders = stretchesAt(run, leaderAt(run, moment), moment);
  for (const { base, end, epoch } of stretchesAt(run, broker, moment)) {
    const other = leaders.find(each => each.epoch !== epoch && each.base < end && base < each.end);
    if (other) return Math.max(base, other.base);
  }
  return Infinity;
}

// How many offsets a log is behind the leader's. A log that differs from it, or is unknown, has no lag.
export function lagOf(run, broker, moment) {
  if (isUnknown(run, broker, moment) || !hasReplica(run, broker, moment)) return 0;
  if (partingOf(run, broker, moment) < Infinity) return 0;
  const endOf = name => valueAt(run.ends[name], moment);
  return Math.max(0, endOf(leaderAt(run, moment)) - endOf(broker));
}

// Each time that a broker has left or joined the ISR.
export function isrMoves(run) {
  return run.isr.slice(1).flatMap(([moment, after], i) => {
    const before = run.isr[i][1];
    const moved = [...before, ...after].filter(name => before.includes(name) !== after.includes(name));
    return timeOf(run, moment) <= run.since_us || moment > run.end
      ? []
      : moved.map(name => ({ moment, name, joins: after.includes(name) }));
  });
}

// The numbers of the writes that the producer's box lists.
export const listedWrites = run => [...new Set(run.listed.map(([number]) => number))];

// Whether the producer still has a batch, because it has neither got an acknowledgement nor given up.
export const isPending = (write, moment) =>
  write.opened <= moment && !((write.acknowledged ?? write.abandoned) <= moment);

// Whether a batch with acks=0 counts as lost from its departure on, because no broker has written it.
export const isDropped = ({ acks, lost, tries }) => !acks && lost && !tries.some(each => each.written);

// The sequence number of a write's first record, if the picture shows sequence numbers.
export const sequenceOf = (run, number) =>
  Object.values(run.logs)
    .flat()
    .find(cell => cell.write === number)?.sequence;
