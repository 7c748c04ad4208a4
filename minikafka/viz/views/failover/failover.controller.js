// The controller's band above the logs: what it waits for, and what it has decided.

import { fitting, textWidth } from "../../kit/drawing.js";
import { controllerRing, timerRing } from "../../kit/glyphs.js";
import { duration } from "../../kit/view.shapes.js";
import { handoverAt } from "../replica_logs/three_logs.moves.js";
import { hasHeir, isHeld, isUnheard, LONG_US, missingMajority, timeOf } from "../replica_logs/three_logs.state.js";
import { shortageOf, who, whoOf } from "../replica_logs/three_logs.words.js";

const BAND = { tall: 38, baseline: 24, inset: 10, wordsLeft: 100 };
const RING = { x: 108, radius: 9, timeLeft: 126, timeGap: 8 };
const BADGE = { fromLog: 4, radius: 9 };

// Each list of wordings has the longest first.
function decisionWords(run, { old, successor, tookOver }, isSilent) {
  const chose = `chose ${who(successor)}`;
  if (handoverAt(run, tookOver)) return [`${chose}, because a reassignment removed ${who(old)}`, chose];
  if (run.unclean.includes(tookOver))
    return [`${chose}, which was out of sync: an unclean election`, `${chose}: unclean`, chose];
  return [isSilent ? `gave up on ${who(old)}, and ${chose}` : `${chose} in place of ${who(old)}`, chose];
}

function controllerWords({ run, moment }, failure, isSilent) {
  const down = missingMajority(run, moment);
  if (moment >= failure.tookOver) return decisionWords(run, failure, isSilent);
  if (down.length) return [`cannot decide: no majority without ${whoOf(down)}`, "has no majority"];
  if (!isSilent) return ["chooses the leader"];
  const old = who(failure.old);
  if (!isUnheard(run, failure.old, moment, isHeld)) return [`cannot reach ${old}`];
  if (hasHeir(run, failure.old, moment)) return [`misses the heartbeats of ${old}`, `misses ${old}`];
  return [`misses ${old}, and no other replica is in sync`, "finds no replica in sync"];
}

// The same, after wordings that tell of too few replicas in sync, if there are too few.
function withShortage({ run, moment }, failure, words) {
  const shortage = shortageOf(run, moment);
  const hasNews = failure.old || missingMajority(run, moment).length;
  return [...(shortage.length && hasNews ? [`${words[0]}; ${shortage[1]}`] : shortage), ...words];
}

// The ring runs from the fault until another broker leads. Returns the left edge of the words beside it.
function drawWait(p, { failed, tookOver }) {
  const began = timeOf(p.run, failed);
  const took = timeOf(p.run, tookOver) - began;
  const waited = Math.min(took, p.time - began);
  const words = waited >= LONG_US ? duration(waited) : "";
  timerRing(p, RING.x, BAND.tall / 2, RING.radius, Math.min(0.999, waited / took), "");
  p.text(RING.timeLeft, BAND.baseline, words, "ink", 14, { bold: 1 });
  return RING.timeLeft + RING.timeGap + textWidth(words, 14, true);
}

// `failure` is the leader's latest. Returns whether the band has a timer.
export function drawController(p, failure = {}) {
  const { run } = p;
  const { old, successor, fault, failed, tookOver } = failure;
  const isSilent = old && isUnheard(run, old, Math.min(p.moment, tookOver));
  const hasRing = fault && isSilent && successor && timeOf(run, tookOver) - timeOf(run, failed) > LONG_US;
  const words = withShortage(p, failure, controllerWords(p, failure, isSilent));
  const size = p.isWide ? 14 : 12;
  p.rect(0, 0, p.width - 7, BAND.tall, { rx: 8, fill: "raised" });
  p.text(BAND.inset, BAND.baseline, "controller", "rule-text", 14, { bold: 1 });
  const left = hasRing ? drawWait(p, failure) : BAND.wordsLeft;
  p.text(left, BAND.baseline, fitting(words, p.width - left - 12, size), "ink", size);
  return hasRing;
}

// Mark the brokers that are controllers too, if the run ends without a majority of those.
export function drawVoters(p) {
  const voters = missingMajority(p.run, p.run.end).length ? p.run.voters : [];
  for (const name of p.brokers.filter(each => voters.includes(each))) {
    const [x, y] = [p.logLeft - BADGE.fromLog, p.yOf(name)];
    const fits = textWidth(who(name), 14, true) + textWidth("controller", 11) < x - p.left - 2 * BADGE.fromLog;
    if (fits) p.text(x, y - 3, "controller", "rule-text", 11, { text_anchor: "end" });
    else controllerRing(p, x - BADGE.fromLog, y - p.row / 2 - BADGE.fromLog, BADGE.radius, "C");
  }
}
