// What has failed in a run of Failover, and the sentences that sum it up.

import { aroundHub } from "../../kit/view.links.js";
import { rowsUpTo, valueAt } from "../../kit/rows.js";
import { handoverAt, lastMoveOf } from "../replica_logs/three_logs.moves.js";
import {
  cellsAt,
  grouped,
  harmOf,
  isCutOff,
  isHeld,
  isServer,
  isErased,
  isUnknown,
  isVacant,
  leaderAt,
  partingOf,
  peersOf,
} from "../replica_logs/three_logs.state.js";
import { faultSteps } from "../replica_logs/three_logs.steps.js";
import {
  deletedOf,
  elapsed,
  itOf,
  lagWords,
  linkWords,
  named,
  namedAre,
  producerOf,
  who,
} from "../replica_logs/three_logs.words.js";
import { capital, sentences } from "../../kit/view.words.js";

const MOST_OUTCOMES = 2; // in the summary, after the failure

// The faults that a sentence may name. Another client's link does not explain the retry of the chosen batch.
function faultsOf(run) {
  const { twice, recognised } = run.writes[run.focus];
  const isInvolved = name => isServer(run, name) || name === run.place;
  return faultSteps(run).filter(({ past, names }) => past && (!(twice || recognised) || names.every(isInvolved)));
}

// The fault that explains why a leader was replaced, or else its last one. `faults` are its own, up to the first after
// the takeover. A cut link to a client explains no takeover.
function causeOf(run, old, faults, tookOver) {
  const earlier = faults.filter(({ moment, verb }) => moment < tookOver && (verb || !harmOf(run, old, moment)));
  const serious = earlier.findLast(({ names }) => names.every(name => isServer(run, name)));
  return serious ?? (tookOver === Infinity && earlier.at(-1));
}

// A broker that stops cleanly hands over first.
function hasHandedOver(run, old, faults, tookOver) {
  const next = faults.find(({ moment }) => moment > tookOver);
  const isWell = !harmOf(run, old, tookOver) && !isCutOff(run, old, tookOver);
  return isWell && next && harmOf(run, old, next.moment) === "stopped";
}

// Each leader that has had a `fault` or a `successor`.
export function failuresOf(run) {
  const rows = faultsOf(run).flatMap(fault => fault.names.map(name => [fault.moment, fault, name]));
  const byNode = grouped(rows, row => row[2]);
  return run.leaders.flatMap(([since, old], i) => {
    const [tookOver = Infinity, successor] = run.leaders[i + 1] ?? [];
    const all = byNode.get(old) ?? [];
    const own = all.slice(rowsUpTo(all, since), rowsUpTo(all, tookOver) + 1).map(([, fault]) => fault);
    const isMoved = handoverAt(run, tookOver);
    const stops = !isMoved && hasHandedOver(run, old, own, tookOver);
    const fault = !isMoved && !stops && causeOf(run, old, own, tookOver);
    const failed = fault ? fault.moment : tookOver;
    return failed < Infinity && tookOver > run.before ? [{ old, successor, fault, failed, tookOver, stops }] : [];
  });
}

// Whether no other broker has this record.
export function isAlone(run, broker, moment, { offset, write }) {
  const others = peersOf(run, broker);
  const copies = others.flatMap(name => cellsAt(run, name, moment));
  return others.length > 0 && !copies.some(each => each.offset === offset && each.write === write);
}

// The records that no follower has.
export function riskOf(run, moment) {
  const leader = leaderAt(run, moment);
  if (isUnknown(run, leader, moment))
    return `${who(leader)} ${isErased(run, leader, moment) ? "has an empty disk" : "may have lost records that were not on its disk yet"}`;
  const only = `only ${harmOf(run, leader, moment) ? who(leader) : "the leader"} has`;
  if (run.is_long) {
    const others = peersOf(run, leader);
    const shared = others.map(name => Math.min(valueAt(run.ends[name], moment), partingOf(run, name, moment)));
    return others.length && Math.max(...shared) < valueAt(run.ends[leader], moment) && `${only} the latest records`;
  }
  const alone = cellsAt(run, leader, moment).filter(cell => isAlone(run, leader, moment, cell));
  return alone.length && `${only} ${named({ count: alone.length, records: alone.map(each => each.record) })}`;
}

// The last faults of a run whose leader has had none.
function otherFaultsOf(run) {
  const faults = faultsOf(run).filter(each => each.moment > run.before);
  const different = [...new Set(faults.map(each => each.past))];
  const past = different.length > 2 ? `there were ${faults.length} faults` : different.join(" and ");
  const leader = isVacant(run, run.end) ? "nobody" : `${who(leaderAt(run, run.end))} still`;
  return past && `${past}, and ${leader} leads`;
}

// A cut explains why the followers lack records, so a later kill must not hide it.
const wasCutOff = (run, { old, fault, failed }) => fault?.verb && isCutOff(run, old, failed);

// The cuts that the sentence about a failure leaves out. They count if they are in force at the takeover, in the end,
// or beside the cut that it names.
function otherCutsOf(run, failure) {
  const { old, fault, failed, tookOver } = failure;
  const keyOf = link => link.slice(2).join();
  const told = new Set(fault?.links?.map(keyOf));
  const isOwn = ends => ends.includes(old) && ends.every(name => isServer(run, name));
  const isTold = link => told.has(keyOf(link)) || (wasCutOff(run, failure) && isOwn(link.slice(2)));
  const moments = [Math.min(tookOver, run.end), run.end, ...(fault?.links ? [failed] : [])];
  const isInForce = ([, , from, to]) => moments.some(moment => isHeld(run, from, to, moment));
  const cuts = faultsOf(run).flatMap(each => each.links ?? []);
  const others = cuts.filter(link => isInForce(link) && !isTold(link));
  return others.length && linkWords(run, aroundHub(others, []), "was also", "were also");
}

// The sentences about the last failure. If a leader has survived its fault, an earlier takeover matters more.
function failureWords(run, failures) {
  const changes = failures.filter(each => each.successor);
  const hasSurvived = !harmOf(run, failures.at(-1).old, run.end) && !isVacant(run, run.end);
  const failure = (hasSurvived && changes.at(-1)) || failures.at(-1);
  return [changeOf(run, failure, changes), otherCutsOf(run, failure)];
}

// The words for a leader's fault after which nobody else has taken over.
function withoutSuccessor(run, { old, failed }, past) {
  if (harmOf(run, old, run.end))
    return `${past}, and ${Object.keys(run.logs).length > 1 ? "nobody has taken over" : "there is no other replica"}`;
  if (isVacant(run, run.end)) return `${past}. ${capital(who(old))} is running, but nobody leads`;
  return `${past}, and ${harmOf(run, old, failed) ? "it is back" : `${who(old)} still leads`}`;
}

function afterSeveralChanges({ successor }, count, past, isUnclean) {
  const next = who(successor);
  const last = past ? `. The last time, ${past}, and ${next} took over` : `, and ${next} leads now`;
  return `the leader changed ${count} times${isUnclean ? ", with an unclean election" : ""}${last}`;
}

// What has happened to a leader, with the cut before its fault if there was one.
function pastOf(run, failure) {
  const { old, fault } = failure;
  if (!wasCutOff(run, failure)) return fault?.past;
  return `${who(old)} was cut off. Then it${fault.past.slice(who(old).length)}`;
}

function changeOf(run, failure, changes) {
  const { old, successor, fault, failed, tookOver, stops } = failure;
  const unclean = changes.some(each => run.unclean.includes(each.tookOver)) ? " in an unclean election" : "";
  const past = pastOf(run, failure);
  if (!successor) return withoutSuccessor(run, failure, past);
  if (changes.length > 1) return afterSeveralChanges(failure, changes.length, past, unclean);
  if (!fault) return `${who(successor)} took over from ${who(old)}${stops ? ", which then stopped" : unclean}`;
  return `${past}, and ${who(successor)} took over${unclean || ` after ${elapsed(run, failed, tookOver)}`}`;
}

const promiseOf = run => (run.writes[run.focus].acks ? "acknowledged" : "sent");

function noLossWords(run, promised) {
  if (run.has_outside && promised === "sent") return "the wire does not show whether the producer has dropped records";
  return `no ${promised} record is lost${run.since_us ? " in this span" : ""}`;
}

function recognisedWords({ totals: { recognised }, writes }) {
  const hasTwin = recognised.count === 1 && writes.filter(each => named(each) === named(recognised)).length > 1;
  if (hasTwin) return `each ${named(recognised)} comes from its own call of send, and the retry added none`;
  return `${namedAre(recognised)} written only once, despite a retry`;
}

function abandonedWords(run, isOpen) {
  const { abandoned, kept } = run.totals;
  const anyway = `, but the log has ${kept.count < abandoned.count ? `${kept.count} of them` : itOf(kept)}`;
  return `${producerOf(run)} gave up on ${named(abandoned)}${kept.count && !isOpen ? anyway : ""}`;
}

// What has become of the records, the most serious first.
function outcomesOf(run) {
  const { lost, regained, twice, recognised, abandoned, waiting } = run.totals;
  const promised = promiseOf(run);
  const leader = leaderAt(run, run.end);
  const isOpen = [harmOf, isCutOff, isUnknown].some(test => test(run, leader, run.end)); // more may be lost
  return [
    lost.count && `${namedAre(lost)} lost: ${promised}, but not in the leader’s log`,
    regained.count && `one leader lacked ${named(regained)}, but the last one has ${itOf(regained)}`,
    twice.count && `${namedAre(twice)} written twice, after a retry`,
    isOpen ? riskOf(run, run.end) : !lost.count && noLossWords(run, promised),
    !lost.count && recognised.count && recognisedWords(run), // such a record may be among the lost ones
    abandoned.count && abandonedWords(run, isOpen),
    waiting.count && `${namedAre(waiting)} not acknowledged`,
  ];
}

// What only a short run has room for.
function detailsOf(run, failures) {
  const { lost, twice, recognised, redirected } = run.totals;
  const deleted = run.deletions.findLast(each => each.is_truncation && each.moment > run.before);
  const isBack = failures.some(({ old, fault }) => old === deleted?.broker && fault?.moment < deleted.moment);
  const isSimple = !lost.count && !twice.count && !recognised.count;
  return [
    isSimple && redirected.count && `${namedAre(redirected)} ${promiseOf(run)} after a retry`,
    deleted && `${who(deleted.broker)} ${isBack ? "came back, and" : "later"} deleted ${deletedOf(deleted)}`,
  ];
}

export function summaryOf(run, failures) {
  const outcomes = [
    ...outcomesOf(run),
    !failures.length && lagWords(run),
    ...(run.is_long ? [] : detailsOf(run, failures)),
  ];
  const failure = failures.length ? failureWords(run, failures) : [otherFaultsOf(run)];
  const [moved, move] = lastMoveOf(run) ?? [];
  const changes = moved <= failures.at(-1)?.failed ? [move, ...failure] : [...failure, move];
  return sentences(...changes, ...outcomes.filter(Boolean).slice(0, MOST_OUTCOMES));
}
