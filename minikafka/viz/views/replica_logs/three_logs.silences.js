// The waits for a silent broker. Each has a timer in the picture, and may get a sentence of its own.
//
// A silence lasts while a replica is in sync, although it is down or cannot be reached. It has the moments `since` and
// `until`, and the times `from` and `to`. It `hasExpired` if it ends because the broker leaves the ISR or is replaced.
// Its ring needs `fullUs` to close, and stands still from the time `full` on.

import {
  harmOf,
  hasHeir,
  isCut,
  isHeld,
  isInSync,
  isPending,
  isUnheard,
  leaderAt,
  listedWrites,
  LONG_US,
  missingMajority,
  timeOf,
} from "./three_logs.state.js";
import { joined, named, whoOf } from "./three_logs.words.js";

// "leader" or "follower" if the broker is silent, and otherwise "".
function silentRole(run, name, moment) {
  const leader = leaderAt(run, moment);
  if (!isInSync(run, name, moment)) return "";
  if (isUnheard(run, name, moment)) return name === leader ? "leader" : "follower";
  return isCut(run, name, leader, moment) && !isUnheard(run, leader, moment) ? "follower" : "";
}

function silenceOf(run, name, [since, role], until) {
  const [from, to] = [timeOf(run, since), until ? timeOf(run, until) : run.until_us];
  const isLeader = role === "leader";
  const hasExpired = Boolean(until) && (isLeader ? leaderAt(run, until) !== name : !isInSync(run, name, until));
  const timeout = run.timeouts_us[isUnheard(run, name, since) ? "session" : "lag"];
  // A timeout counts from the last sign of life, so the ring of one that has expired is fitted to its end.
  const fullUs = hasExpired || !timeout ? to - from : timeout;
  return {
    name,
    isLeader,
    since,
    until: until ?? Infinity,
    from,
    to,
    hasExpired,
    fullUs,
    full: Math.min(to, from + fullUs),
  };
}

export function silencesOf(run) {
  const changes = [...run.faults, ...run.isr, ...run.leaders].map(([moment]) => moment);
  const moments = changes.filter(moment => moment <= run.end).sort((a, b) => a - b);
  return Object.keys(run.logs).flatMap(name => {
    const roles = moments.map(moment => [moment, silentRole(run, name, moment)]);
    const turns = roles.filter(([, role], i) => role !== roles[i - 1]?.[1]);
    const silences = turns.flatMap((turn, i) => (turn[1] ? [silenceOf(run, name, turn, turns[i + 1]?.[0])] : []));
    return silences.filter(({ from, to }) => to - from >= LONG_US);
  });
}

// Why a silent leader has no successor, if the picture shows a reason.
function vacancyOf(run, { name, isLeader, hasExpired }, moment) {
  if (!isLeader || hasExpired || Object.keys(run.logs).length === 1) return "";
  if (missingMajority(run, moment).length) return "the controllers have no majority";
  return hasHeir(run, name, moment) ? "" : "no other replica is in sync";
}

function silenceWords(run, names, moment) {
  const unheard = names.filter(name => isUnheard(run, name, moment, isHeld));
  const unreached = names.filter(name => isUnheard(run, name, moment));
  if (!unreached.length) return `${whoOf(names)} cannot fetch from the leader`;
  if (!unheard.length) return `the controller cannot reach ${whoOf(unreached)}`;
  const isListening = run.voters.some(name => !unheard.includes(name) && !harmOf(run, name, moment));
  if (isListening && !missingMajority(run, moment).length) return `the controller hears nothing from ${whoOf(unheard)}`;
  return `${whoOf(unheard)} ${unheard.length > 1 ? "are" : "is"} silent`;
}

// The words for a wait from one moment to another, in which these silences run.
export function waitWords(run, silences, since, until) {
  const reason = silences.map(each => vacancyOf(run, each, until)).find(Boolean);
  if (reason) return `nobody has taken over: ${reason}`;
  const words = silenceWords(
    run,
    silences.map(each => each.name),
    until,
  );
  const writes = run.is_long ? [] : listedWrites(run).map(number => run.writes[number]);
  const pending = joined(writes.filter(write => isPending(write, since) && isPending(write, until)));
  if (!pending.count) return words;
  return `${named(pending)} ${pending.count > 1 ? "wait" : "waits"} while ${words}`;
}
