// The steps about a producer's batch: its requests, and the answers to them. three_logs.steps.js describes a step.

import { isDropped, JUST, LONG_US, momentBefore, sequenceOf, timeOf } from "./three_logs.state.js";
import { RANK } from "./three_logs.steps.js";
import { itOf, joined, named, producerOf, who } from "./three_logs.words.js";

const LINGER_US = 50_000; // a batch that leaves later than this is said to wait

// The way of a message until it is first stopped, or else until it arrives.
function firstLeg(run, { stops: [[begins], [time]], barrier, arrived }) {
  return { begins, time, moment: barrier || !arrived ? momentBefore(run, time) + JUST : arrived };
}

// The way with which a message arrives.
export function lastLeg({ stops, barrier, arrived }) {
  return barrier === "door" ? { moment: arrived, change: "entry" } : { moment: arrived, begins: stops.at(-2)[0] };
}

// A step for the way of a message. `tell` gets the list of all that the step is `about`.
export const tripStep = (leg, rank, about, tell) => ({ ...leg, rank, about: [about], tell, words: tell([about]) });

// The same for a write's message. `wordsOf` gets the name of the records, and their group.
function writeStep(leg, rank, write, wordsOf) {
  const tell = writes => wordsOf(named(joined(writes)), joined(writes));
  return { ...tripStep(leg, rank, write, tell), topic: wordsOf("", {}) };
}

// A request that is lost. If its broker fails while it is on its way, it is seen to leave first.
function lostRequestSteps(run, request) {
  const { number, attempt, to, left, reached } = request;
  const rank = sendRank(run.writes[number], attempt);
  const leg = firstLeg(run, request);
  const misses = (name, { count }) => `${name} ${count > 1 ? "do" : "does"} not reach ${who(to)}`;
  const fails = reached ? name => `${who(to)} gets ${name}, but does not write anything` : misses;
  const isOnTheWay = ([at, , node, other]) => node === to && !other && left < at && at < leg.moment;
  const [failed] = run.faults.find(isOnTheWay) ?? [];
  const steps = [writeStep(leg, isDropped(run.writes[number]) ? RANK.essential : rank, run.writes[number], fails)];
  if (timeOf(run, failed ?? left) > leg.begins) {
    const start = { begins: leg.begins, moment: failed - JUST, time: timeOf(run, failed) };
    steps.push(sendStep(run, request, start));
  }
  return steps;
}

// The sequence number that tells a write from another one with the same values, or nothing.
function twinNumber(run, number) {
  const hasTwin = run.writes.filter(each => named(each) === named(run.writes[number])).length > 1;
  const sequence = sequenceOf(run, number);
  return hasTwin && sequence >= 0 ? ` (sequence ${sequence})` : "";
}

// The answer to a retry that is only recognised has a step that shows the request too.
function sendRank({ tries, recognised }, attempt) {
  if (attempt === tries[0]) return RANK.detail;
  if (attempt !== tries.at(-1) || recognised) return RANK.extra;
  return attempt.to === tries[0].to ? RANK.detail : RANK.cause;
}

const afterFirstTry = wordsOf => name => `the first try got no acknowledgement, so ${wordsOf(name)}`;

// The step in which a request leaves. A retry has a second wording, which mentions the first try.
function sendStep(run, { number, attempt, to }, leg) {
  const write = run.writes[number];
  const [first] = write.tries;
  const [producer, twin] = [producerOf(run), twinNumber(run, number)];
  const step = wordsOf => writeStep(leg, sendRank(write, attempt), write, wordsOf);
  if (attempt === first) return step(name => `${producer} sends ${name}${twin} to ${who(to)}`);
  const resends = name => `${producer} sends ${name}${twin} again, to ${who(to)}`;
  const turns = name => `after trying ${who(first.to)}, ${producer} sends ${name}${twin} to ${who(to)}`;
  return { ...step(resends), alone: step(first.to === to ? afterFirstTry(resends) : turns) };
}

function requestSteps(run, request) {
  const { number, attempt, to, barrier } = request;
  const write = run.writes[number];
  if (request.isLost) return lostRequestSteps(run, request);
  const sending = sendStep(run, request, firstLeg(run, request));
  if (!attempt.written) return [sending];
  if (attempt.written === write.twice) {
    const repeats = name => `${producerOf(run)} sends ${name} again, and the leader writes a second copy`;
    const step = wordsOf => writeStep(lastLeg(request), RANK.essential, write, wordsOf);
    return [{ ...step(repeats), alone: step(afterFirstTry(repeats)) }];
  }
  // This retry can be taken for a duplicate, or it takes the place of a lost record.
  sending.isTelling = attempt !== write.tries[0] && (twinNumber(run, number) || run.losses.length);
  return barrier
    ? [sending, writeStep(lastLeg(request), RANK.detail, write, name => `${who(to)} now writes ${name}`)]
    : [sending];
}

function answerSteps(run, answer) {
  const { number, attempt, from, arrived } = answer;
  const write = run.writes[number];
  const step = (leg, rank, wordsOf) => [writeStep(leg, rank, write, wordsOf)];
  if (answer.isLost) {
    const noun = attempt.error ? "answer to" : "acknowledgement of";
    const rank = attempt.error ? RANK.extra : RANK.essential;
    return step(firstLeg(run, answer), rank, name => `the ${noun} ${name} does not reach ${producerOf(run)}`);
  }
  const leg = lastLeg(answer);
  const bothWays = { ...leg, begins: timeOf(run, attempt.left) }; // these answers make sense only with their request
  if (arrived === write.refused)
    return step(bothWays, RANK.essential, name => `the leader refuses ${name}: too few replicas are in sync`);
  if (attempt.error)
    return step(leg, RANK.extra, name => `${who(from)} answers ${name} with an error: ${attempt.error}`);
  if (attempt !== write.tries.at(-1) || !write.acknowledged) return [];
  const knows = (name, group) => `${who(from)} already has ${name}, so it only acknowledges ${itOf(group)}`;
  const end = { moment: write.acknowledged }; // the producer reports this just after the answer has arrived
  if (write.recognised) return step({ ...bothWays, ...end }, RANK.essential, knows);
  return step(
    { ...leg, ...end },
    write.lost ? RANK.essential : RANK.story,
    name => `${who(from)} acknowledges ${name}`,
  );
}

// The moment from which a written batch has to wait for long, because the ISR is smaller than its minimum.
function starvedAt(run, { acks, tries, acknowledged, abandoned }) {
  const written = tries.find(each => each.written)?.written;
  const [moment] = run.isr.find(([at, names]) => written < at && names.length < run.minimum) ?? [];
  const end = acknowledged ?? abandoned;
  const waitedUs = (end ? timeOf(run, end) : run.until_us) - timeOf(run, moment);
  return acks < 0 && moment && waitedUs >= LONG_US && moment + JUST;
}

// The steps in which no message moves. After a fault, the wait for the broker has its own step.
function quietSteps(run, write) {
  const { opened, tries, twice, abandoned } = write;
  const left = tries[0]?.left ?? opened;
  const lingers = timeOf(run, left) - timeOf(run, opened) >= LINGER_US && !run.faults.some(([at]) => at < left);
  const isRepeated = twice && !tries.some(each => each.written === twice);
  const starved = starvedAt(run, write);
  return [
    starved && { moment: starved, rank: RANK.wait, words: `${named(write)} must wait: too few replicas are in sync` },
    lingers && { moment: opened, rank: RANK.story, words: `${producerOf(run)} holds ${named(write)} back` },
    isRepeated && { moment: twice, rank: RANK.essential, words: `the leader writes ${named(write)} a second time` },
    abandoned && { moment: abandoned, rank: RANK.cause, words: `${producerOf(run)} gives up on ${named(write)}` },
  ].filter(Boolean);
}

// What happens to one of the producer's batches. Unless the view follows that batch, its steps matter less.
export function writeSteps(run, messages, number) {
  const own = messages.filter(each => each.number === number && (each.arrived || each.barrier));
  const trips = own.flatMap(each => (each.kind === "request" ? requestSteps(run, each) : answerSteps(run, each)));
  function rankOf({ rank, isTelling }) {
    if (isTelling) return RANK.essential;
    return number === run.focus ? rank : Math.max(RANK.detail, rank + 1);
  }
  return [...trips, ...quietSteps(run, run.writes[number])].map(step => ({ ...step, rank: rankOf(step) }));
}
