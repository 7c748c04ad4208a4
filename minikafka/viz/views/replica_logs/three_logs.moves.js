// Reassignments: what each broker's part in them is, and their steps. moves.py describes a move.

import { valueAt } from "../../kit/rows.js";
import { harmOf, isAssigned, isInSync, JUST } from "./three_logs.state.js";
import { who } from "./three_logs.words.js";

export const movesOf = run => run.moves ?? [];
export const handoverAt = (run, moment) => movesOf(run).find(each => each.successor && each.ended === moment);

// When a broker joins the ISR with the replica that it has last been given: Infinity if never, or -1 if it has got none.
function arrivalOf(run, name, moment) {
  // A reassignment that replaces another one may only keep a replica which that one has added.
  const gives = ({ began, added }) => added.includes(name) && !isAssigned(run, name, began - JUST);
  const move = movesOf(run).findLast(each => each.began <= moment && gives(each));
  if (!move) return -1;
  return run.isr.find(([at, isr]) => at >= move.began && isr.includes(name))?.[0] ?? Infinity;
}

// Whether a broker's replica is new, and has never been in sync.
export const isCatchingUp = (run, name, moment) =>
  isAssigned(run, name, moment) && !isInSync(run, name, moment) && moment < arrivalOf(run, name, moment);

// Whether a change of the ISR (see `isrMoves`) is a part of a reassignment, and so no sign of trouble.
export const isPlanned = (run, { moment, name, joins }) =>
  joins ? moment === arrivalOf(run, name, moment) : !isAssigned(run, name, moment);

// The wordings for a broker that the partition is not assigned to.
export function outsiderRoles(run, name, moment) {
  const hasHadOne = run.assigned.some(([at, names]) => at <= moment && names.includes(name));
  const harm = harmOf(run, name, moment);
  if (harm) return [`${harm}, ${hasHadOne ? "removed" : "no replica"}`, harm];
  if (!hasHadOne) return ["no replica yet", "no replica"];
  const hasLog = valueAt(run.states[name], moment, "removed") !== "removed";
  return hasLog ? ["gives up its replica", "leaving"] : ["gave up its replica", "no replica"];
}

function endingOf({ began, ended, state, successor, summary }) {
  if (state !== "complete") return `the reassignment is ${state}`;
  const words = began === ended ? summary : "the reassignment is complete";
  return successor ? `${words}, and ${who(successor)} takes over as the leader` : words;
}

// A step for each added broker, and for the beginning and the end of each reassignment.
export function moveSteps(run, { essential, cause, detail }) {
  const verb = ["is", "are"].map(word => `${word} added to the cluster`);
  const added = (run.added ?? []).map(([moment, name]) => ({ moment, rank: detail, names: [name], verb }));
  const moves = movesOf(run).flatMap((move, i, all) => {
    const rank = i === all.length - 1 ? essential : cause;
    const beginning = { moment: move.began, rank, words: move.beginning };
    const ending = { moment: move.ended, rank, words: endingOf(move) };
    if (move.successor) Object.assign(ending, { rank: essential, change: "takeover" });
    return [move.began !== move.ended && beginning, move.ended && move.state !== "replaced" && ending].filter(Boolean);
  });
  return [...added, ...moves];
}

// The latest reassignment in the span as [moment, words], or nothing.
export function lastMoveOf(run) {
  const moves = movesOf(run).filter(each => (each.ended ?? Infinity) > run.before);
  const last = moves.at(-1);
  if (!last) return undefined;
  const among = moves.length > 1 ? `. It is the last of ${moves.length} reassignments` : "";
  return [last.ended ?? last.began, last.summary + among];
}
