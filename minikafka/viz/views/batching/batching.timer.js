// Which timer runs at a time in a replay of Batching, and what it says.

import { duration } from "../../kit/view.shapes.js";
import { endOfWait, flightOf, LONG_US, PHASE, readyAt, SLACK_US } from "./batching.places.js";

const AWAITED = { down: "a leader", flight: "a free request slot", order: "an earlier batch", quota: "the quota" };

// A wait without a deadline. Its timer shows how much of it has passed.
function elapsedTimer(what, since, until, now) {
  const waited = duration(now - since);
  return until > since && { part: (now - since) / (until - since), wordings: [`${what}: ${waited}`, waited] };
}

function lingerTimer({ linger }, batch, now) {
  const leftUs = batch.times[0] + linger - now;
  const left = `${duration(leftUs)} left`;
  const isFull = batch.reason === "full" && now >= batch.closed;
  const running = isFull ? [`full, with ${left}`, "full"] : [`linger.ms: ${left}`, left];
  return { part: 1 - leftUs / linger, wordings: leftUs > 0 ? running : ["linger.ms is over", "over"] };
}

// The timer of the most important wait at a time, if there is a wait: the `part` that has passed, and its `wordings`.
export function timerAt(scene, time) {
  const now = Math.floor(time);
  const lasts = (since, until) => since <= time && time <= (until ?? Infinity);
  const block = scene.blocks.find(({ since, until }) => lasts(since, until));
  if (block) return elapsedTimer("send() waits", block.since, block.until ?? scene.until, now);

  const waiting = scene.batches.filter(batch => lasts(batch.times[0], endOfWait(batch) + PHASE.left));
  const [batch] = waiting.sort((a, b) => endOfWait(a) - endOfWait(b));
  if (batch) {
    const hasLinger = scene.linger > 0 && batch.reason !== "unknown";
    const isLingering = now <= readyAt(scene, batch) || endOfWait(batch) <= readyAt(scene, batch) + SLACK_US;
    if (hasLinger && isLingering) return lingerTimer(scene, batch, now);
    const until = Math.min(scene.until, endOfWait(batch));
    const isHeld = batch.obstacle in AWAITED && readyAt(scene, batch) <= now;
    if (isHeld) return elapsedTimer(`waits for ${AWAITED[batch.obstacle]}`, readyAt(scene, batch), until, now);
    return elapsedTimer("waits", batch.times[0], until, now);
  }
  const flights = scene.batches.flatMap(each => each.tries.map(attempt => flightOf(scene, each, attempt)));
  const flight = flights.find(({ since, until }) => until - since >= LONG_US && lasts(since, until));
  return flight && elapsedTimer("waits for an answer", flight.since, flight.until, now);
}
