// A view of a real cluster (engine/watch/moments.py) in words. `null` means unknown.

import { plural, thousands } from "../../kit/drawing.js";

export const MOST_MEMBERS = 40;
export const PARTITION_ALARMS = ["offline", "under min ISR", "under-replicated"]; // as OF_PARTITIONS in alarms.py

export const orUnknown = value => (value === null ? "unknown" : thousands(value));
export const faultOf = ({ is_fenced, answers }) => (is_fenced ? "fenced" : answers ? "" : "no answer");
export const moreMembers = ({ length }) =>
  length > MOST_MEMBERS ? [`and ${plural(length - MOST_MEMBERS, "more member")}`] : [];
export const firstOf = ({ length }, count, noun) =>
  length < count ? [`These are the first ${length} of ${thousands(count)} ${noun}.`] : [];
export const isRaised = (name, value) =>
  name === "ActiveControllerCount" ? value !== 1 : value > 0 && !/^Isr|Lag$/.test(name);

export function alarmSentence({ alarms }) {
  const raised = Object.entries(alarms)
    .filter(each => isRaised(...each))
    .map(([name, value]) => `${name} is ${orUnknown(value)}`);
  return raised.length ? `Alarm: ${raised.join(", ")}.` : "No alarm is raised.";
}

export function describeGroup({ name, state, lag, members }) {
  const names = owned => owned.map(([topic, index]) => `${topic}-${index}`).join(" ") || "no partition";
  return [
    `group ${name}: ${state ?? "unknown"}, lag ${orUnknown(lag)}`,
    ...members.slice(0, MOST_MEMBERS).map(([member, owned]) => `${member} has ${names(owned)}`),
    ...moreMembers(members),
  ].join("; ");
}

function describePartition([rank, topic, index, leader, , , isr, , high]) {
  return [
    `${topic}-${index}: leader ${leader < 0 ? "none" : leader}`,
    `ISR ${isr.join(" ") || "empty"}`,
    `HW ${orUnknown(high)}`,
    ...PARTITION_ALARMS.slice(rank, rank + 1),
  ].join(", ");
}

export function describeWatch({ view: { alarms, quorum, brokers, partitions, groups } }) {
  return [
    Object.entries(alarms)
      .map(([name, value]) => `${name} ${orUnknown(value)}`)
      .join(", "),
    `active controller: ${quorum.leader ?? "unknown"}`,
    ...brokers.map(broker => `broker ${broker.id}: ${faultOf(broker) || `leads ${broker.leads}`}`),
    ...partitions.map(describePartition),
    ...groups.map(describeGroup),
  ].join("\n");
}
