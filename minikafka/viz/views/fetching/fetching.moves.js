// What moves in a replay of Fetching, and when.
//
// An *ask* goes up to the broker. At an *entry*, a batch comes from the log into the fetch, and at a *refusal*, it does
// not fit. An *answer* goes down to the consumer, and a *poll* takes records from its memory to the program.
//
// Much can happen in one µs, so the moves of a µs share it, in turn. Each has a `kind`, a `start` and an `end`.

import { partOf, sum } from "../../kit/view.shapes.js";

export const HELD_US = 1e3; // a shorter wait for poll is not drawn
export const WITHIN_US = { first: 0.02, last: 0.98 }; // the part of a µs that its moves share

export const bytesIn = bars => sum(bars.map(({ size }) => size));
export const isEmpty = ({ bars, error, back }) => !bars.length && !error && back !== null;
// Records are held in the consumer's memory if they wait there, or if a poll takes only some of them.
export const isHeld = ({ records, polls, back, done }) =>
  records > 0 && polls !== null && (done - back >= HELD_US || polls[0]?.left > 0);
export const hasMemory = scene => scene.fetches.some(isHeld);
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

// What happens to a fetch, in order. Each of these *cues* has a `kind`, and the µs of its `time`.
function cuesOf(scene, { since, until, back, reason, bars, left_behind, polls }, showsPolls) {
  const cue = (kind, time) => ({ kind, time: Math.max(time, scene.since) });
  const isBack = back !== null;
  return {
    ask: cue("ask", since),
    entries: bars.map(({ time }) => cue("entry", Math.max(time, since))),
    refusal: left_behind && isBack ? cue("refusal", until) : null,
    answer: reason === "waiting" ? null : cue("answer", until),
    arrival: isBack ? cue("arrival", back) : null,
    polls: showsPolls && polls ? polls.map(({ time }) => cue("poll", time)) : [],
  };
}

// A map from each of the `cues` to its move. The cues of one µs get equal parts of it, in their order.
function movesFor(cues) {
  const { first, last } = WITHIN_US;
  const byTime = new Map(cues.map(({ time }) => [time, []]));
  for (const cue of cues) byTime.get(cue.time).push(cue);
  const moves = new Map();
  for (const [time, sharers] of byTime) {
    const startOf = i => time + first + ((last - first) * i) / sharers.length;
    sharers.forEach((cue, i) => moves.set(cue, { kind: cue.kind, start: startOf(i), end: startOf(i + 1) }));
  }
  return moves;
}

// A fetch gets an `ask`, and may get a `refusal` and an `answer`. Each bar gets an `entry`, and each poll may get a
// `move`. An answer travels until its arrival, and a lost one ends where it starts.
function withMoves(fetch, cues, moves) {
  const [ask, refusal, answer, arrival] = [cues.ask, cues.refusal, cues.answer, cues.arrival].map(cue =>
    moves.get(cue),
  );
  return {
    ...fetch,
    ask,
    bars: fetch.bars.map((bar, i) => ({ ...bar, entry: moves.get(cues.entries[i]) })),
    refusal,
    answer: answer && { ...answer, end: arrival?.end ?? answer.start },
    polls: fetch.polls && fetch.polls.map((poll, i) => ({ ...poll, move: moves.get(cues.polls[i]) })),
  };
}

const movesOf = ({ ask, bars, refusal, answer, polls }) =>
  [ask, ...bars.map(({ entry }) => entry), refusal, answer, ...(polls ?? []).map(({ move }) => move)].filter(Boolean);

// The scene's `fetches` with their moves, and all those `moves` in order.
export function timetableOf(scene) {
  const showsPolls = hasMemory(scene);
  const cues = scene.fetches.map(fetch => cuesOf(scene, fetch, showsPolls));
  const moves = movesFor(cues.flatMap(Object.values).flat().filter(Boolean));
  const fetches = scene.fetches.map((fetch, i) => withMoves(fetch, cues[i], moves));
  return { fetches, moves: fetches.flatMap(movesOf).sort((a, b) => a.start - b.start) };
}
