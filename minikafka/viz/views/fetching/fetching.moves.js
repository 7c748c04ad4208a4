// What moves in a replay of Fetching, and when.
//
// An *ask* goes up to the broker. At an *entry*, a batch comes from the log into the fetch, and at a *refusal*, it does
// not fit. An *answer* goes down to the consumer, and a *poll* takes records from its memory to the program.
//
// Much can happen in one µs, so the moves of a µs share it, in turn. Each has a `kind`, a `start` and an `end`.

import { partOf, sum } from "../view.shapes.js";

export const HELD_US = 1e3; // a shorter wait for poll is not drawn
export const WITHIN_US = { first: 0.02, last: 0.98 }; // the part of a µs that its moves share

export const bytesIn = bars => sum(bars.map(({ size }) => size));
export const isBuiltIn = scene => "origin" in scene;
export const isEmpty = ({ bars, error, back }) => !bars.length && !error && back !== null;
export const isHeld = ({ records, polls, back, done }) => records > 0 && polls !== null && done - back >= HELD_US;
export const hasMemory = scene => !isBuiltIn(scene) && scene.fetches.some(isHeld);
export const leavesBehind = scene => scene.fetches.some(fetch => fetch.left_behind);
export const killsIn = ({ kills, since, until }) => kills.filter(({ time }) => since <= time && time <= until);

export const partAt = ({ start, end }, time) => partOf(time, start, end);
export const isUnderWay = (move, time) => Boolean(move) && move.start < time && time < move.end;
export const hasBegun = (move, time) => Boolean(move) && move.start < time;

// Each change of the broker, with the first fetch that goes to the new one.
export const turnsOf = ({ fetches }) =>
  fetches.slice(1).flatMap(({ broker: to, since: time }, i) => {
    const from = fetches[i].broker;
    return from === to ? [] : [{ from, to, time }];
  });

// When the consumer gives up on the broker of an outage.
export const leavingOf = (scene, { since }) => turnsOf(scene).find(({ time }) => time > since)?.time ?? scene.until;

// Divide each µs among its turns. `claims` has a function for each turn, which takes its start and its end.
function shareOut(claims) {
  const { first, last } = WITHIN_US;
  for (const [time, turns] of claims) {
    const startOf = i => time + first + ((last - first) * i) / turns.length;
    turns.forEach((take, i) => take(startOf(i), startOf(i + 1)));
  }
}

// The scene's `fetches` with their moves, and all those `moves` in order. A fetch gets an `ask`, and may get a
// `refusal` and an `answer`. Each of its bars gets an `entry`, and each of its polls a `move`.
export function timetableOf(scene) {
  const claims = new Map();
  const moves = [];
  const claim = (time, take) => claims.set(time, [...(claims.get(time) ?? []), take]);
  function moveAt(kind, time) {
    const move = { kind };
    claim(Math.max(time, scene.since), (start, end) => Object.assign(move, { start, end }));
    moves.push(move);
    return move;
  }
  // An answer travels until it is `back`. A lost one ends where it starts.
  function answerOf({ until, back }) {
    const move = moveAt("answer", until);
    if (back !== null) claim(back, (_, end) => Object.assign(move, { arrival: end }));
    return move;
  }
  const showsPolls = hasMemory(scene);
  const fetches = scene.fetches.map(fetch => {
    const ask = moveAt("ask", fetch.since);
    const bars = fetch.bars.map(bar => ({ ...bar, entry: moveAt("entry", Math.max(bar.time, fetch.since)) }));
    const refusal = fetch.left_behind && fetch.back !== null ? moveAt("refusal", fetch.until) : null;
    const answer = fetch.reason === "waiting" ? null : answerOf(fetch);
    const polls = fetch.polls?.map(poll => ({ ...poll, move: showsPolls && moveAt("poll", poll.time) })) ?? null;
    return { ...fetch, ask, bars, refusal, answer, polls };
  });
  shareOut(claims);
  for (const { answer } of fetches) if (answer) answer.end = answer.arrival ?? answer.start;
  return { fetches, moves: moves.sort((a, b) => a.start - b.start) };
}
