// The words that the sentences and labels of Replication and Failover share.

import { listOf, plural } from "../../kit/drawing.js";
import { nodesOf } from "../../kit/view.links.js";
import { clipped, duration, nameOf, sum } from "../../kit/view.shapes.js";
import { valueAt } from "../../kit/rows.js";
import { grouped, harmOf, hasReplica, isInSync, lagOf, leaderAt, peersOf, timeOf } from "./three_logs.state.js";

const WIDEST_NAME = 280; // a line on a phone
const LONGEST_LIST = 32; // in letters; a longer list of values is replaced by their number

export const who = name => clipped(name.replace(/(broker|controller)-(\d+)$/, "$1 $2"), WIDEST_NAME);
export const whoOf = names => listOf(names.map(who));
export const elapsed = (run, from, to) => duration(timeOf(run, to) - timeOf(run, from));
export const producerOf = ({ producer, is_built_in }) => `the ${is_built_in ? producer : "producer"}`; // only "shop" is surely a noun
export const itOf = ({ count }) => (count > 1 ? "them" : "it");

// A group of records by their values, if those are few, short and different.
export function named({ count, records }) {
  const names = [...new Set(records.map(nameOf))];
  return names.length === count && (count === 1 || names.join().length < LONGEST_LIST)
    ? listOf(names)
    : `${count} records`;
}
export const joined = groups => ({
  count: sum(groups.map(each => each.count)),
  records: groups.flatMap(each => each.records),
});
export const namedAre = group => `${named(group)} ${group.count > 1 ? "are" : "is"}`;
export const lossOf = group => `${namedAre(group)} lost: the leader does not have ${itOf(group)}`;
export const deletedOf = group => `${group.is_old_copy ? "its old copy of " : ""}${named(group)}`;

export function leaderWords(run, moment) {
  const leader = leaderAt(run, moment);
  return `${who(leader)} ${harmOf(run, leader, moment) ? "has failed" : "leads"}`;
}

// The words for the followers that are furthest behind in the end, and for all others that are down or out of sync.
export function lagWords(run) {
  const [lag, harm] = [lagOf, harmOf].map(test => name => test(run, name, run.end));
  const followers = peersOf(run, leaderAt(run, run.end)).filter(name => hasReplica(run, name, run.end));
  const most = Math.max(...followers.map(lag));
  const isLeftBehind = name => lag(name) && !isInSync(run, name, run.end);
  const troubled = followers.filter(name => lag(name) === most || harm(name) || isLeftBehind(name));
  function stateOf(name) {
    if (lag(name)) return `${plural(lag(name), "offset")} behind`;
    return harm(name)?.replace(/killed|lost power|lost its disk/, "down");
  }
  const states = [
    ...grouped(
      troubled.sort((a, b) => lag(b) - lag(a)),
      stateOf,
    ),
  ];
  return (
    most > 0 && listOf(states.map(([state, names]) => `${whoOf(names)} ${names.length > 1 ? "are" : "is"} ${state}`))
  );
}

// Wordings for an ISR that is below its minimum in the end, or none.
export function shortageOf(run, moment) {
  const count = valueAt(run.isr, moment, []).length;
  if (moment < run.end || !count || count >= run.minimum) return [];
  const inSync = `${count} in sync`;
  return [`only ${inSync}, but min.insync.replicas is ${run.minimum}`, `${inSync}, ${run.minimum} needed`];
}

// The nodes at the other ends of the links of `hub`.
function othersOf(run, hub, others) {
  const brokers = peersOf(run, hub);
  const controllers = run.voters.filter(name => name.includes("controller-"));
  const hasAll = names => names.length > 0 && names.every(name => others.includes(name));
  if (run.logs[hub] && brokers.length > 1 && hasAll(brokers))
    return `the other brokers${hasAll(controllers) ? " and the controller" : ""}`;
  return others.length > 2 ? `${others.length} other nodes` : whoOf(others);
}

// The words for links that are all cut, or all repaired. `is` and `are` give the tense.
export function linkWords(run, { hub, links }, is, are) {
  const [[, kind, node, to]] = links;
  const [verb, change] = kind === "cut" ? ["cut", "cut off from"] : ["repaired", "reconnected to"];
  if (links.length === 1) return `the link from ${who(node)} to ${who(to)} ${is} ${verb}`;
  const others = nodesOf(links).filter(name => name !== hub);
  return hub ? `${who(hub)} ${is} ${change} ${othersOf(run, hub, others)}` : `several links ${are} ${verb}`;
}
