// The view of a failover: the leader fails, another broker takes over, and the records survive or are lost.

import { button, fitting } from "../../widgets/drawing.js";
import { choice } from "../view.controls.js";
import { firstOrMore, lastSentence, stillOf } from "../view.js";
import { CENTRED, pointAlong, straightArrow } from "../view.shapes.js";
import { cut, timerRing } from "../../widgets/glyphs.js";
import theatre from "../../instruments/theatre/theatre.js";
import { rowsUpTo } from "../../instruments/theatre/theatre.state.js";
import { ThreeLogs, ThreeLogsView } from "../three_logs.js";
import {
  capital,
  cellsAt,
  deletedOf,
  elapsed,
  faultSteps,
  filmSteps,
  grouped,
  harmOf,
  isCut,
  isCutOff,
  isInSync,
  isServer,
  isUnknown,
  isVacant,
  itOf,
  leaderAt,
  momentBefore,
  named,
  namedAre,
  openingBefore,
  producerOf,
  replicaSteps,
  sentences,
  timeOf,
  who,
  whoOf,
  writeSteps,
} from "../three_logs.steps.js";

const runOf = ({ runs, acks, fault }) => runs[""] ?? runs[`${acks}:${fault}`];

// Each leader that has had a `fault` or a `successor`. Its last fault counts, but a cut link to a client explains no
// takeover. A broker that stops cleanly hands over first.
function failuresOf(run) {
  const faults = faultSteps(run).filter(each => each.past);
  const rows = faults.flatMap(fault => fault.names.map(name => [fault.moment, fault, name]));
  const byNode = grouped(rows, row => row[2]);
  return run.leaders.flatMap(([since, old], i) => {
    const [tookOver = Infinity, successor] = run.leaders[i + 1] ?? [];
    const all = byNode.get(old) ?? [];
    const own = all.slice(rowsUpTo(all, since), rowsUpTo(all, tookOver) + 1).map(([, fault]) => fault);
    const next = own.find(({ moment }) => moment > tookOver);
    const isWell = !harmOf(run, old, tookOver) && !isCutOff(run, old, tookOver);
    const stops = isWell && next && harmOf(run, old, next.moment) === "stopped";
    const earlier = own.filter(({ moment, verb }) => moment < tookOver && (verb || !harmOf(run, old, moment)));
    const serious = earlier.findLast(({ names }) => names.every(name => isServer(run, name)));
    const fault = !stops && (serious ?? (!successor && earlier.at(-1)));
    const failed = fault ? fault.moment : tookOver;
    return failed < Infinity && tookOver > run.before ? [{ old, successor, fault, failed, tookOver, stops }] : [];
  });
}

function isAlone(run, broker, moment, { offset, write }) {
  const others = Object.keys(run.logs).filter(name => name !== broker);
  const copies = others.flatMap(name => cellsAt(run, name, moment));
  return others.length > 0 && !copies.some(each => each.offset === offset && each.write === write);
}

// The records that no follower has.
function riskOf(run, moment) {
  const leader = leaderAt(run, moment);
  if (isUnknown(run, leader, moment)) return `${who(leader)} may have lost records that were not on its disk yet`;
  const alone = cellsAt(run, leader, moment).filter(cell => isAlone(run, leader, moment, cell));
  const hasMore = alone.some(({ offset }) => offset === run.first + run.columns || (offset && offset === run.first));
  const names = hasMore
    ? "the latest records"
    : named({ count: alone.length, records: alone.map(each => each.record) });
  return alone.length && `only ${harmOf(run, leader, moment) ? who(leader) : "the leader"} has ${names}`;
}

function changeOf(run, failures) {
  const { old, successor, fault, failed, tookOver, stops } = failures.at(-1);
  const changes = failures.filter(each => each.successor);
  const unclean = changes.some(each => run.unclean.includes(each.tookOver)) ? " in an unclean election" : "";
  if (!successor) {
    const isDown = harmOf(run, old, run.end);
    if (!isDown && isVacant(run, run.end)) return `${fault.past}. ${capital(who(old))} is running, but nobody leads`;
    if (changes.length && !isDown) return changeOf(run, changes);
    const nobody = Object.keys(run.logs).length > 1 ? "nobody has taken over" : "there is no other replica";
    return `${fault.past}, and ${isDown ? nobody : harmOf(run, old, failed) ? "it is back" : `${who(old)} still leads`}`;
  }
  if (changes.length > 1) {
    const last = fault
      ? `. The last time, ${fault.past}, and ${who(successor)} took over`
      : `, and ${who(successor)} leads now`;
    return `the leader changed ${changes.length} times${unclean && ", with an unclean election"}${last}`;
  }
  if (!fault) return `${who(successor)} took over from ${who(old)}${stops ? ", which then stopped" : unclean}`;
  // A cut explains why the followers lack records, so a later kill must not hide it.
  const wasCutOff = fault.verb && isCutOff(run, old, failed);
  const past = wasCutOff ? fault.past.replace(who(old), "$& was cut off. Then it") : fault.past;
  return `${past}, and ${who(successor)} took over${unclean || ` after ${elapsed(run, failed, tookOver)}`}`;
}

function summaryOf(run, failures) {
  const { lost, regained, twice, recognised, redirected, abandoned, kept, waiting } = run.totals;
  const promised = run.writes[run.focus].acks ? "acknowledged" : "sent";
  const leader = leaderAt(run, run.end);
  const isOpen = [harmOf, isCutOff, isUnknown].some(test => test(run, leader, run.end)); // more may be lost
  const deleted = run.deletions.findLast(each => each.is_truncation && each.moment > run.before);
  const isBack = failures.some(({ old, fault }) => old === deleted?.broker && fault?.moment < deleted.moment);
  const isSimple = !lost.count && !twice.count && !recognised.count;
  const anyway = `, but the log has ${kept.count < abandoned.count ? `${kept.count} of them` : itOf(kept)}`;
  const hasTwin = recognised.count === 1 && run.writes.filter(each => named(each) === named(recognised)).length > 1;
  const once = hasTwin
    ? `each ${named(recognised)} comes from its own call of send, and the retry added none`
    : `${namedAre(recognised)} written only once, despite a retry`;
  const outcomes = [
    lost.count && `${namedAre(lost)} lost: ${promised}, but not in the leader’s log`,
    regained.count && `one leader lacked ${named(regained)}, but the last one has ${itOf(regained)}`,
    twice.count && `${namedAre(twice)} written twice, after a retry`,
    isOpen
      ? riskOf(run, run.end)
      : !lost.count && `no ${promised} record is lost${run.since_us ? " in this span" : ""}`,
    recognised.count && once,
    abandoned.count && `${producerOf(run)} gave up on ${named(abandoned)}${kept.count && !isOpen ? anyway : ""}`,
    waiting.count && `${namedAre(waiting)} not acknowledged`,
    isSimple && redirected.count && `${namedAre(redirected)} acknowledged after a retry`,
    deleted && `${who(deleted.broker)} ${isBack ? "came back, and" : "later"} deleted ${deletedOf(deleted)}`,
  ];
  return sentences(failures.length && changeOf(run, failures), ...outcomes.filter(Boolean).slice(0, 2));
}

export function filmOf(state) {
  const run = runOf(state);
  const failures = failuresOf(run);
  const key = state.is_built_in && `${state.acks}:${state.fault}`;
  const events = replicaSteps(run, 4);
  const earliest = Math.min(run.writes[run.focus].tries[0].left, ...events.map(each => each.moment));
  const faultUs = state.fault_ms * 1000;
  const { moment, time } = state.is_built_in
    ? { moment: momentBefore(run, faultUs), time: faultUs }
    : openingBefore(run, earliest);
  const middle = leaderAt(run, moment);
  const leads = `${who(middle)} ${harmOf(run, middle, moment) ? "has failed" : "leads"}`;
  if (state.is_built_in && !state.fault) {
    const records = run.listed.filter(([number]) => run.writes[number].acknowledged <= moment).map(([, each]) => each);
    const said = sentences(
      `${leads}, and has acknowledged ${named({ count: records.length, records })}`,
      riskOf(run, moment),
    );
    return { key, middle, failures: [], steps: [{ moment, time, sentence: `${said} What if it fails now?` }] };
  }
  for (const number of new Set(run.listed.map(([each]) => each)))
    events.push(...writeSteps(run, run.writes[number], number === run.focus ? 1.5 : 3));
  const opening = { moment, time, sentence: sentences(leads, riskOf(run, moment)) };
  const steps = filmSteps(run, opening, events, summaryOf(run, failures));
  return { key, middle, failures, steps, from: 1 };
}

function pictureOf(state, width, frame, { middle, failures }) {
  const run = runOf(state);
  const hasController = Object.keys(run.logs).length > 1;
  const p = new ThreeLogs(run, frame, width, { top: hasController ? 54 : 6, gap: 34, middle });
  const { moment } = p;
  const failure = failures.findLast(each => each.failed <= moment);
  if (hasController) drawController(p, failure);
  for (const name of p.brokers) {
    p.broker(name, cell => isAlone(run, name, moment, cell));
    drawDeletion(p, name);
    const gap = p.follows(name) && p.gapOf(p.leader, name);
    if (!gap) continue;
    straightArrow(p, p.left + 16, gap[0], p.left + 16, gap[1], "write");
    p.text(p.left + 28, (gap[0] + gap[1]) / 2 + 4, "copies", "write-text", 12);
  }
  p.producer();
  const isUsed = run.listed.some(([number]) =>
    run.writes[number].tries.some(({ to, left }) => to === p.leader && left <= moment),
  );
  if (isUsed && !harmOf(run, p.leader, moment) && !isVacant(run, moment)) p.arrow(p.wayTo(p.leader), "write");
  if (isUsed && isCut(run, run.producer, p.leader, moment)) cut(p, ...pointAlong(p.wayTo(p.leader), 0.5));
  if (frame.part) p.trips();
  return p;
}

// The ring runs from the fault until another broker leads, if that takes more than a second.
function drawController(p, { old, successor, fault, failed, tookOver } = {}) {
  const { run, moment } = p;
  const until = Math.min(moment, tookOver);
  const listeners = run.voters.filter(name => name !== old);
  const isUnheard = listeners.length > 0 && listeners.every(name => isCut(run, old, name, until));
  const isSilent = old && (harmOf(run, old, until) || isUnheard);
  const down = run.voters.filter(name => harmOf(run, name, moment));
  const others = p.brokers.filter(name => name !== old);
  let words = ["listens for the brokers’ heartbeats, and chooses the leader", "chooses the leader"];
  if (moment >= tookOver) {
    const chose = `chose ${who(successor)}`;
    words = [isSilent ? `gave up on ${who(old)}, and ${chose}` : `${chose} in place of ${who(old)}`, chose];
    if (run.unclean.includes(tookOver))
      words = [`${chose}, which was out of sync: an unclean election`, `${chose}: unclean`, chose];
  } else if (down.length && 2 * down.length >= run.voters.length)
    words = [`cannot decide: no majority without ${whoOf(down)}`, "has no majority"];
  else if (isSilent && !others.some(name => isInSync(run, name, moment)))
    words = [`misses ${who(old)}, and no other replica is in sync`, "finds no replica in sync"];
  else if (isSilent) words = [`misses the heartbeats of ${who(old)}`, `misses ${who(old)}`];
  const took = timeOf(run, tookOver) - timeOf(run, failed);
  const waited = Math.min(took, p.time - timeOf(run, failed));
  const hasRing = fault && isSilent && successor && took > 1e6;
  const left = hasRing ? 148 : 100;
  p.rect(0, 0, p.width - 7, 48, { rx: 8, fill: "raised" });
  p.text(10, 29, "controller", "rule-text", 14, { bold: 1 });
  const seconds = (waited / 1e6).toFixed(waited < 1e7 ? 1 : 0);
  if (hasRing) timerRing(p, 116, 24, 21, Math.min(0.999, waited / took), `${seconds} s`);
  p.text(left, 29, fitting(words, p.width - left - 10, 14), "ink", 14);
}

// Below a log: where its end was cut, and what has gone.
function drawDeletion(p, name) {
  const group = p.run.deletions.findLast(({ moment, broker }) => broker === name && moment <= p.moment);
  if (!group) return;
  const [x, y] = [p.xOf(group.offset), p.yOf(name) + p.row / 2 + 12];
  const wordings = group.is_truncation
    ? [`truncated ${deletedOf(group)}`, "truncated here"]
    : [`its disk lost ${named(group)}`, "lost from here"];
  const [before, after] = [x - p.left - 84, p.width - x - 8].map(room => fitting(wordings, room, 12));
  if (x >= p.logLeft) p.text(x, y, "↑", "lost-text", 12, CENTRED);
  if (before.length > after.length) p.text(x - 8, y, before, "lost-text", 12, { text_anchor: "end" });
  else p.text(x + 8, y, after, "lost-text", 12);
}

const VIEW = { filmOf, pictureOf, runOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Failover extends ThreeLogsView {
  constructor(model, el) {
    super(model, el, ["runs", "acks", "fault", "fault_ms"], VIEW);
  }

  buildControls() {
    const acks = choice({
      name: "acks",
      options: [
        [1, "1: wait for the leader"],
        ["all", "all: wait for copies too"],
      ],
      value: () => this.model.get("acks"),
      choose: value => this.choose({ acks: value }),
    });
    return [acks, this.faultButton("cut off"), this.faultButton("kill")];
  }

  // A second click takes the fault back.
  faultButton(fault) {
    const isChosen = () => this.model.get("fault") === fault;
    const node = button("", () => this.choose({ fault: isChosen() ? "" : fault }), { class: "mk-steady" });
    function show() {
      node.textContent = isChosen() ? "undo" : `${fault} the leader`;
    }
    return Object.assign(node, { show });
  }
}

export default firstOrMore(Failover, { theatre });
