// The consumer's memory in Fetching: a pile that each answer makes higher, and each poll makes lower.

import { READ, straightArrow, sum } from "../../kit/view.shapes.js";
import { hasBegun, isHeld } from "./fetching.moves.js";
import { BELOW_FLOOR } from "./fetching.places.js";

const PILE = { leastTall: 16, growth: 22, leastWide: 2, padding: 4 };
const POLL = { arrow: 15, labelDrop: 27, mostListed: 3 };

// How many of a fetch's records are in the memory. The consumer may have dropped them when the fetch is `done`.
function heldOf({ answer, polls, records, done }, time) {
  if (!polls || time < answer.end) return 0;
  const hasPollToCome = polls.some(({ move }) => !hasBegun(move, time));
  return hasPollToCome || time <= done ? (polls.findLast(({ move }) => hasBegun(move, time))?.left ?? records) : 0;
}

export const heldIn = (fetches, time) => sum(fetches.map(fetch => heldOf(fetch, time)));

// The stretches of time in which the memory holds the same `count` of records. Those that only pass through it
// make no stretch of their own.
function stagesOf(fetches) {
  const changesOf = ({ answer, polls, done }) => [answer.end, ...polls.map(({ move }) => move.start), done];
  const changes = fetches.filter(({ polls, records }) => polls && records).flatMap(changesOf);
  const times = [...new Set(changes)].sort((a, b) => a - b);
  const held = fetches.filter(isHeld);
  const stages = [];
  times.slice(1).forEach((to, i) => {
    const middle = (times[i] + to) / 2;
    const count = heldIn(held, middle) && heldIn(fetches, middle);
    if (stages.at(-1)?.count === count) stages.at(-1).to = to;
    else stages.push({ from: times[i], to, count });
  });
  return stages.filter(({ count }) => count);
}

function drawPile({ p, x, put, time, fetches }, base) {
  const stages = stagesOf(fetches);
  const most = Math.max(...stages.map(({ count }) => count));
  for (const { from, to, count } of stages.filter(stage => stage.from <= time)) {
    const left = x(Math.floor(from));
    const wide = x(Math.floor(Math.min(time, to))) - left;
    const tall = PILE.leastTall + (PILE.growth * count) / most;
    const waits = `${count} ${count === 1 ? "waits" : "wait"}`;
    const look = { room: wide - PILE.padding - 2 };
    p.rect(left, base - tall, Math.max(PILE.leastWide, wide), tall, { ...READ, stroke_width: 1 });
    put(left + PILE.padding, base - PILE.padding, [`${waits} for poll()`, waits, `${count}`], "ink", look);
  }
}

// What the polls of one µs take. A poll has a part in each fetch from which it takes records.
function takesText(parts) {
  const numbers = [...new Set(parts.map(({ number }) => number))].sort((a, b) => a - b);
  const counts = numbers.map(number => sum(parts.filter(part => part.number === number).map(({ count }) => count)));
  return `takes ${counts.slice(0, POLL.mostListed).join(" + ")}${counts.length > POLL.mostListed ? " + …" : ""}`;
}

// An arrow for the polls of each µs. A label that is the same as the `last` one is not written again.
function drawPolls({ p, x, put, time, fetches, last }, base) {
  const parts = fetches.flatMap(({ polls }) => polls ?? []).filter(({ move }) => hasBegun(move, time));
  for (const at of [...new Set(parts.map(part => part.time))].sort((a, b) => a - b)) {
    const words = takesText(parts.filter(part => part.time === at));
    straightArrow(p, x(at), base, x(at), base + POLL.arrow, "read");
    if (
      words !== last.takes &&
      put(x(at), base + POLL.labelDrop, [words], "read-text", { align: 0.5, from: x.left - POLL.arrow })
    )
      last.takes = words;
  }
}

export function drawMemory(frame) {
  const base = frame.floor + BELOW_FLOOR.memory;
  drawPile(frame, base);
  drawPolls(frame, base);
}
