// The messages of a run, and how far each has come at a time.
//
// A message is a "request" of the producer, the "answer" to it, a follower's "copy" of a record, or its "fetch". It has
// the moments at which it `left` and `arrived`. Its `stops` are [time, share of its way]. A `barrier` holds it up at the
// share BARRIER: a "cut" link, or the "door" of a broker that is down, paused or busy. It `isLost` if it ends there.

import { between } from "../../kit/view.shapes.js";
import { cellsAt, harmOf, isDropped, isHeld, listedWrites, momentBefore, timeOf } from "./three_logs.state.js";

export const BARRIER = 0.5;
const QUEUED_US = 5000; // a shorter wait in a broker is not drawn

function barrierOf(run, { from, to, left }, due) {
  if (isHeld(run, from, to, left)) return { barrier: "cut", isLost: true };
  const harm = harmOf(run, to, momentBefore(run, due));
  return harm ? { barrier: "door", isLost: harm !== "paused" } : {};
}

// A message that waits at a cut goes on when the link is repaired. One that waits at a door arrives at once.
function arriving(run, message, barrier, { sent, due }) {
  const end = timeOf(run, message.arrived);
  const latency = due - sent;
  if (!barrier || end - sent <= 2 * latency)
    return {
      ...message,
      stops: [
        [sent, 0],
        [end, 1],
      ],
    };
  const released = barrier === "cut" ? end - latency : end;
  return {
    ...message,
    barrier,
    stops: [
      [sent, 0],
      [due, BARRIER],
      [released, BARRIER],
      [end, 1],
    ],
  };
}

// A broker handles the requests of a connection one at a time, so a request that has reached it may have to wait.
function isQueued(run, { reached, arrived }, latency) {
  const waited = (arrived ? timeOf(run, arrived) : run.until_us) - timeOf(run, reached);
  return reached && (!arrived || waited > Math.max(2 * latency, QUEUED_US));
}

// The message with its stops. It is left out if the trace does not show why it has not arrived.
function followed(run, message) {
  const sent = timeOf(run, message.left);
  const due = sent + (run.latencies_us[`${message.from}>${message.to}`] || 1);
  const { barrier, isLost } = {
    ...(isQueued(run, message, due - sent) && { barrier: "door" }),
    ...barrierOf(run, message, due),
  };
  if (message.arrived) return [arriving(run, message, barrier, { sent, due })];
  const stopped = {
    ...message,
    stops: [
      [sent, 0],
      [due, BARRIER],
    ],
  };
  if (barrier) return [{ ...stopped, barrier, isLost: isLost || isDropped(run.writes[message.number] ?? {}) }];
  if (message.broken) return [{ ...stopped, barrier: "door", isLost: true }];
  return due > run.until_us
    ? [
        {
          ...message,
          stops: [
            [sent, 0],
            [due, 1],
          ],
        },
      ]
    : [];
}

// Each try of a write is a request, and perhaps an answer. A request arrives when the broker has handled it. A try
// is `over` when the next one leaves.
function exchangesOf(run, number) {
  const { tries, abandoned } = run.writes[number];
  return tries.flatMap((attempt, i) => {
    const { to, left, arrived, written, answered, known, broken } = attempt;
    const both = { number, attempt, broken, over: tries[i + 1]?.left ?? abandoned ?? Infinity };
    const request = {
      ...both,
      kind: "request",
      from: run.place,
      to,
      left,
      reached: arrived,
      arrived: written ?? answered,
    };
    const answer = { ...both, kind: "answer", from: to, to: run.place, left: answered, arrived: known };
    return answered && !(broken < answered) ? [request, answer] : [request];
  });
}

function copiesOf(run) {
  const stored = Object.entries(run.logs).flatMap(([to, cells]) =>
    cells
      .filter(cell => run.logs[cell.source])
      .map(cell => ({ from: cell.source, to, left: cell.left, arrived: cell.since, cell })),
  );
  const stranded = run.stranded.flatMap(([left, from, to, base, end]) =>
    cellsAt(run, from, left)
      .filter(({ offset }) => base <= offset && offset < end)
      .map(cell => ({ from, to, left, cell })),
  );
  return [...stored, ...stranded].map(copy => ({ ...copy, kind: "copy" }));
}

export function messagesOf(run) {
  const exchanges = listedWrites(run).flatMap(number => exchangesOf(run, number));
  return [...copiesOf(run), ...exchanges].flatMap(message => followed(run, message));
}

// The followers' fetches that nothing has held up.
export function fetchesOf(run) {
  const fetches = run.fetches.map(([left, arrived, from, to, offset]) => ({
    kind: "fetch",
    from,
    to,
    left,
    arrived,
    offset,
  }));
  return fetches.flatMap(message => followed(run, message)).filter(message => !message.barrier);
}

// The share of its way that a message has come at a time. At a door, it stays until the moment of its arrival.
export function shareAt({ stops }, time) {
  const next = stops.findIndex(([at]) => time <= at);
  if (next <= 0) return stops.at(next)[1];
  const [[from, before], [to, after]] = stops.slice(next - 1);
  return between(before, after, (time - from) / (to - from));
}
