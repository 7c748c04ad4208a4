// The state of a partition's replicas at a time (replicas.py), and the steps that Replication and Failover share.
//
// A step has its `time`, its `sentence` and a `rank`. If there are too many, those with the lowest numbers stay.

import { plural } from "../widgets/drawing.js";
import { duration, nameOf } from "./view.shapes.js";
import { listOf, valueAt } from "../instruments/theatre/theatre.state.js";

const MOST_STEPS = 9;
const BETWEEN_STEPS_MS = 1500;
export const JUST = 0.0005; // less than the time between any two events
// For each event of a machine: its label, and its verb in the present and in the past.
const LIVES = {
  killed: ["killed", "is killed", "was killed"],
  crashed: ["lost power", "loses power", "lost power"],
  stopped: ["stopped", "stops", "stopped"],
  paused: ["paused", "is paused", "was paused"],
  started: ["", "restarts"],
  resumed: ["", "resumes"],
};

// ---- words -------------------------------------------------------------------------------------

export const capital = words => words[0].toUpperCase() + words.slice(1);
export const who = name => name.replace(/(broker|controller)-(\d+)$/, "$1 $2");
export const whoOf = names => listOf(names.map(who));
export const sentences = (...parts) =>
  parts
    .filter(Boolean)
    .map(part => `${capital(part)}.`)
    .join(" ");
export const elapsed = (from, to) => duration(Math.floor(to) - Math.floor(from));
export const producerOf = ({ producer }) => (/^[a-z]+$/.test(producer) ? `the ${producer}` : "the producer");
export const itOf = ({ count }) => (count > 1 ? "them" : "it");

// A group of records by their values, if those are few, short and different.
export function named({ count, records }) {
  const names = [...new Set(records.map(nameOf))];
  return names.length === count && (count === 1 || names.join().length < 32) ? listOf(names) : `${count} records`;
}
export const namedAre = group => `${named(group)} ${group.count > 1 ? "are" : "is"}`;

// ---- the state at a time -----------------------------------------------------------------------

export const leaderAt = (run, time) => valueAt(run.leaders, time, run.leaders[0][1]);
export const cellsAt = (run, broker, time) =>
  (run.logs[broker] ?? []).filter(({ since, until }) => since <= time && time < (until ?? Infinity));
export const isServer = (run, name) => [...Object.keys(run.logs), ...run.voters].includes(name);
export const isInSync = (run, broker, time) => valueAt(run.isr, time, [broker]).includes(broker);

const lastFault = (run, time, node, to) =>
  run.faults.findLast(row => row[0] <= time && row[2] === node && row[3] === to)?.[1];
// A label such as "killed", or nothing while the machine runs.
export const harmOf = (run, node, time) => LIVES[lastFault(run, time, node)]?.[0];
export const isCut = (run, one, other, time) =>
  [lastFault(run, time, one, other), lastFault(run, time, other, one)].includes("cut");

export function isCutOff(run, broker, time) {
  const others = Object.keys(run.logs).filter(name => name !== broker);
  return others.length > 0 && others.every(other => isCut(run, broker, other, time));
}

// ---- steps -------------------------------------------------------------------------------------

// The faults and repairs. Links that change together are one step. A fault also has its words in the `past`.
export function faultSteps(run) {
  const matters = name => isServer(run, name);
  return run.faults.flatMap(row => {
    const [time, kind, node, to] = row;
    if (!to) {
      const [, present, past] = LIVES[kind];
      const sentence = sentences(`${who(node)} ${present}`);
      return matters(node) ? [{ time, rank: 1, nodes: [node], sentence, past: past && `${who(node)} ${past}` }] : [];
    }
    const links = run.faults.filter(each => each[1] === kind && Math.floor(each[0]) === Math.floor(time));
    const nodes = [...new Set(links.flatMap(each => each.slice(2)))];
    if (row !== links.at(-1) || !nodes.some(matters)) return [];
    const hub = nodes.find(name => links.every(each => each.includes(name)));
    const [verb, change] = kind === "cut" ? ["cut", "cut off from"] : ["repaired", "reconnected to"];
    const others = nodes.filter(name => name !== hub);
    let words = `several links are ${verb}`;
    const isEvery =
      others.length > 1 &&
      Object.keys(run.logs).length > 2 &&
      Object.keys(run.logs).every(name => nodes.includes(name));
    const some = others.length > 2 ? `${others.length} other nodes` : whoOf(others);
    if (hub) words = `${who(hub)} is ${change} ${isEvery && run.logs[hub] ? "the other brokers" : some}`;
    if (links.length === 1) words = `the link from ${who(node)} to ${who(to)} is ${verb}`;
    const past = kind === "cut" && words.replace(" is ", " was ").replace(" are ", " were ");
    return [
      {
        time,
        rank: 1,
        nodes: hub && others.length > 1 ? [hub] : nodes,
        sentence: sentences(words),
        past,
        isLink: true,
      },
    ];
  });
}

// What happens to the replicas: faults, new leaders, changes of the ISR, and logs that lose their ends.
export function replicaSteps(run, isrRank) {
  const steps = faultSteps(run);
  const add = (time, rank, ...parts) => steps.push({ time, rank, sentence: sentences(...parts) });
  for (const [time, name] of run.leaders.slice(1))
    add(
      time,
      0,
      `${who(name)} takes over${run.unclean.includes(time) ? ", although it is out of sync" : " as the leader"}`,
    );
  run.isr.slice(1).forEach(([time, after], i) => {
    const before = run.isr[i][1];
    const moving = (from, to, verb) => {
      const names = from.filter(name => !to.includes(name));
      return names.length && `${whoOf(names)} ${verb}${names.length > 1 ? "" : "s"} the in-sync replicas (ISR)`;
    };
    if (run.leaders.every(([at]) => at !== time))
      add(time, isrRank, moving(before, after, "leave"), moving(after, before, "join"));
  });
  for (const [time, name, isTruncation, group] of run.deletions)
    if (isTruncation) add(time, 1, `${who(name)} deletes ${named(group)}, to match the leader’s log`);
    else add(time, 1, `${namedAre(group)} gone from the disk of ${who(name)}`);
  return steps;
}

// What happens to one of the producer's batches. Its ordinary steps get this `rank`.
export function writeSteps(run, write, rank) {
  const { tries, acks, acknowledged, recognised, twice, refused, abandoned, lost } = write;
  const [producer, name, it] = [producerOf(run), named(write), itOf(write)];
  const steps = [];
  const add = (time, own, words) => time && steps.push({ time, rank: own, sentence: sentences(words) });
  tries.forEach(({ to, left, arrived, written, known, error }, i) => {
    const sends = `${producer} sends ${name} ${i ? "again, " : ""}to ${who(to)}`;
    add(
      arrived - left < 1e6 && (!twice || written !== twice) ? (written ?? arrived) : left + JUST,
      rank + (i > 0 && i < tries.length - 1 ? 3 : 0),
      sends,
    );
    if (error && known !== refused) add(known, rank + 2, `${who(to)} answers ${name} with an error: ${error}`);
  });
  const leader = who(tries.at(-1).to);
  if (recognised) add(recognised, rank - 1, `${leader} already has ${name}, so it only acknowledges ${it}`);
  else if (acks) add(acknowledged, rank, `${leader} acknowledges ${name}`);
  add(twice, rank - 1, `the leader writes ${name} a second time`);
  add(refused, rank - 1, `the leader refuses ${name}: too few replicas are in sync`);
  add(abandoned, rank, `${producer} gives up on ${name}`);
  add(lost, rank - 1, `${namedAre(write)} lost: the leader does not have ${it}`);
  return steps;
}

// The steps of a film from `opening` to the `summary`. A message takes milliseconds and a timeout takes seconds, so
// each departure and arrival is a point on the way, and gets an equal share of the time.
export function filmSteps(run, opening, candidates, summary) {
  const byTime = (a, b) => a.time - b.time;
  const inFilm = candidates.filter(({ time }) => opening.time < time && time <= run.end).sort(byTime);
  const told = inFilm
    .sort((a, b) => a.rank - b.rank)
    .slice(0, MOST_STEPS)
    .sort(byTime);
  const times = [
    ...run.writes.flatMap(({ tries }) => tries.flatMap(each => [each.left, each.arrived, each.answered, each.known])),
    ...Object.values(run.logs).flatMap(cells => cells.flatMap(each => [each.left, each.since])),
  ];
  const points = [...new Set(times.filter(Boolean).map(Math.floor))].sort((a, b) => a - b);
  const skipped = inFilm.length - told.length;
  const steps = [
    { ...opening, sentence: opening.sentence + (skipped ? ` The replay skips ${plural(skipped, "event")}.` : "") },
  ];
  for (const step of [...told, { time: run.end, sentence: summary }]) {
    const from = steps.at(-1).time;
    const way = points.filter(time => from < time && time < step.time - 1).map(time => ({ time }));
    const ms = step.time - from < 1 ? 300 : BETWEEN_STEPS_MS / Math.min(way.length + 1, 6 + way.length / 3);
    steps.push(...[...way, step].map(each => ({ ...each, ms })));
  }
  return steps;
}
