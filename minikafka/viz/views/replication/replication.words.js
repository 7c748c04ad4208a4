// The facts about the batch that Replication follows, and the sentences that sum them up.

import { listOf, plural } from "../../kit/drawing.js";
import { valueAt } from "../../kit/rows.js";
import { isPlanned, lastMoveOf } from "../replica_logs/three_logs.moves.js";
import {
  harmOf,
  hasReplica,
  isInSync,
  isrMoves,
  isVacant,
  JUST,
  leaderAt,
  timeOf,
} from "../replica_logs/three_logs.state.js";
import { inOrder } from "../replica_logs/three_logs.steps.js";
import {
  elapsed,
  itOf,
  lagWords,
  lossOf,
  named,
  namedAre,
  producerOf,
  who,
  whoOf,
} from "../replica_logs/three_logs.words.js";
import { sentences } from "../../kit/view.words.js";

export const SLOWER_US = 5000; // a smaller difference does not make a message slow

// The moment at which a leader's high watermark first passed one of these cells.
function commitOf(run, cells) {
  // A broker may move its high watermark just before it reports that it leads.
  const takeovers = new Map(run.leaders.map(([moment]) => [timeOf(run, moment), moment]));
  const takeover = at => takeovers.get(timeOf(run, at)) ?? 0;
  const passes = cells.flatMap(({ name, offset, since, until }) =>
    run.high[name]
      .map(([at, high]) => [Math.max(at, takeover(at)), high])
      .filter(([at, high]) => high > offset && since <= at && at < (until ?? run.end) && leaderAt(run, at) === name),
  );
  return passes.map(([at]) => at).sort((a, b) => a - b)[0];
}

// When each thing has happened to the chosen batch. A moment is undefined if it never has.
export function factsOf(run) {
  const write = run.writes[run.focus];
  const sent = write.tries[0].left;
  const stored = Object.entries(run.logs).flatMap(([name, cells]) =>
    cells.filter(cell => cell.write === run.focus && cell.since <= run.end).map(cell => ({ ...cell, name })),
  );
  const [original] = stored.filter(cell => !cell.source).sort((a, b) => b.since - a.since);
  const same = stored.filter(cell => cell.offset === original?.offset);
  const fetched = same.filter(cell => cell.source && cell.since > original.since && cell.name !== original.name);
  const copies = fetched.filter((cell, i) => cell.name !== fetched[i - 1]?.name);
  const committed = commitOf(run, same);
  const middle = original?.name ?? leaderAt(run, sent);
  const after = moment => `after ${elapsed(run, sent, moment)}`;
  const copied = Math.min(...copies.map(each => each.since));
  // If the batch was slow to get into the leader's log, the copies count from there, or the followers would look slow.
  const hops = copies.map(({ left, since }) => timeOf(run, since) - timeOf(run, left));
  const isHeldUp = original && timeOf(run, original.since) - timeOf(run, sent) > 2 * Math.min(...hops) + SLOWER_US;
  const copyTime = moment => (isHeldUp ? `${elapsed(run, original.since, moment)} later` : after(moment));
  return { run, write, sent, original, copies, copied, committed, middle, after, isHeldUp, copyTime };
}

function copyingOf({ run, write, original, copies, isHeldUp, copyTime }) {
  const name = isHeldUp ? itOf(write) : named(write);
  if (Object.keys(run.logs).length === 1) return `${who(original.name)} is the only replica, so nobody copies ${name}`;
  if (copies.length > 2)
    return `${copies.length} followers fetched ${name}, the last ${copyTime(Math.max(...copies.map(each => each.since)))}`;
  const again = isHeldUp ? "did so " : "";
  const times = copies.map(
    ({ name: each, since }, i) => `${who(each)} ${i ? again : `fetched ${name} `}${copyTime(since)}`,
  );
  return listOf(times) || `no follower has fetched ${name}`;
}

function answerOf({ run, write, committed, after }) {
  if (!write.acks) return `${producerOf(run)} asked for no acknowledgement`;
  if (write.abandoned <= run.end) return `${producerOf(run)} gave up on ${named(write)}`;
  if (!(write.acknowledged <= run.end)) return `${producerOf(run)} has no acknowledgement for ${named(write)}`;
  const when = after(write.acknowledged);
  if (write.refused) return `a retry was acknowledged ${when}`;
  if (!(committed <= write.tries.at(-1).answered)) return `the leader did not wait: acknowledged ${when}`;
  return `${write.acks < 0 && Object.keys(run.logs).length > 1 ? "only then" : "then"} came the acknowledgement, ${when}`;
}

// What has become of the batch, which is called `name`. Each part is [moment, words].
function outcomeOf(facts, name) {
  const { run, write, original, committed, after } = facts;
  const { error, to } = write.tries.at(-1);
  const answer = [write.acknowledged ?? write.abandoned ?? run.end, answerOf(facts)];
  if (write.lost) {
    const words = lossOf(run.totals.lost.count ? run.totals.lost : write);
    const loss = [write.lost + JUST, leaderAt(run, write.lost) === to ? words : words.replace(": the", "$& new")];
    return write.acks === 1 ? [[answer[0], `${who(to)} acknowledged ${name} at once`], loss] : [loss];
  }
  if (write.refused) return [[write.refused, `the leader refused ${name}: too few replicas were in sync`], answer];
  if (!original) return [[run.end, `${namedAre(write)} in no log${error ? `. The answer was ${error}` : ""}`]];
  const moving = committed ? `passed ${name} ${after(committed)}` : `has not passed ${name}`;
  return [[committed ?? run.end, `the high watermark ${moving}`], answer];
}

const troublesOf = run => isrMoves(run).filter(each => !isPlanned(run, each));

// The outcome, the last reassignment and the other changes of the ISR, in the order in which they have happened.
export function summaryOf(facts) {
  const { run, write, original, isHeldUp, after } = facts;
  const moved = new Set();
  const moves = troublesOf(run).map(({ moment, name, joins }, _, all) => {
    const hasLeft = moved.has(name);
    moved.add(name);
    const harm = !joins && all.some(each => each.joins) && harmOf(run, name, moment); // the picture no longer shows it
    const verb = joins && hasLeft ? "rejoined" : `${joins ? "joined" : "left"} the in-sync replicas`;
    return { moment, names: [harm ? `${who(name)} (${harm})` : name], verb: [verb] };
  });
  const partOf = ([moment, words]) => ({ moment, words });
  const reassigned = [lastMoveOf(run)].filter(Boolean).map(partOf);
  const isPlain = original && !moves.length && !reassigned.length && !write.lost && !write.refused;
  const outcome = outcomeOf(facts, isPlain ? itOf(write) : named(write)).map(partOf);
  const arrival = isHeldUp && `${named(write)} reached the leader’s log only ${after(original.since)}`;
  if (isPlain) return sentences(arrival, copyingOf(facts), ...outcome.map(each => each.words));
  const parts = inOrder([...moves, ...reassigned, ...outcome]);
  if (parts.length > 4)
    return sentences(
      ...[...outcome, ...reassigned].map(each => each.words),
      "the in-sync replicas changed several times",
    );
  const later = parts.findLastIndex(each => outcome.includes(each)) + 1;
  return sentences(...parts.map(({ words }, i) => (i === later ? `later, ${words}` : words)));
}

// The last state of a long run, and its most serious finding.
export function stateOf(run) {
  const { lost, refused, waiting } = run.totals;
  const replicas = Object.keys(run.logs).filter(name => hasReplica(run, name, run.end));
  const inSync = replicas.filter(name => isInSync(run, name, run.end));
  const leavings = troublesOf(run).filter(each => !each.joins);
  const names = [...new Set(leavings.map(each => each.name))].sort();
  const often = leavings.length > names.length ? `, ${leavings.length} times in all` : "";
  const leader = leaderAt(run, run.end);
  const high = valueAt(run.high[leader], run.end);
  const isLeaderless = harmOf(run, leader, run.end) || isVacant(run, run.end);
  const findings = [
    lost.count && lossOf(lost),
    refused.count && `the leader refused ${named(refused)}: too few replicas were in sync`,
    lagWords(run),
    waiting.count && `${namedAre(waiting)} not acknowledged`,
    names.length && `${whoOf(names)} left the in-sync replicas${often}`,
  ];
  const state = isLeaderless
    ? `${who(leader)} has failed, and nobody has taken over`
    : `the high watermark is now ${high}, with ${inSync.length} of ${plural(replicas.length, "replica")} in sync`;
  return sentences(state, lastMoveOf(run)?.[1], findings.find(Boolean));
}
