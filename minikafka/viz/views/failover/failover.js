// The view of a failover: the leader fails, another broker takes over, and the records survive or are lost.

import { button, fitting, textWidth } from "../../widgets/drawing.js";
import { choice } from "../view.controls.js";
import { firstOrMore, lastSentence, stillOf } from "../view.js";
import { aroundHub } from "../view.links.js";
import { duration, shortNames } from "../view.shapes.js";
import { ribbon, timerRing } from "../../widgets/glyphs.js";
import theatre from "../../instruments/theatre/theatre.js";
import { rowsUpTo, valueAt } from "../../instruments/theatre/theatre.state.js";
import { ThreeLogs, ThreeLogsView } from "../replica_logs/three_logs.js";
import { drawAxis, drawDeletion, THINNEST } from "../replica_logs/three_logs.bars.js";
import { drawProducer } from "../replica_logs/three_logs.producer.js";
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
  isHeld,
  isInSync,
  isServer,
  isUnknown,
  isVacant,
  itOf,
  lagWords,
  leaderAt,
  leaderWords,
  linkWords,
  momentBefore,
  named,
  namedAre,
  openingBefore,
  partingOf,
  peersOf,
  producerOf,
  replicaSteps,
  sentences,
  shortageOf,
  stretchesAt,
  timeOf,
  who,
  whoOf,
  writeSteps,
} from "../replica_logs/three_logs.steps.js";

const RIBBON = 66; // the room for an epoch

const runOf = ({ runs, acks, fault }) => runs[""] ?? runs[`${acks}:${fault}`];

// The faults that a sentence may name. Another client's link does not explain the retry of the chosen batch.
function faultsOf(run) {
  const { twice, recognised } = run.writes[run.focus];
  const isInvolved = name => isServer(run, name) || name === run.place;
  return faultSteps(run).filter(({ past, names }) => past && (!(twice || recognised) || names.every(isInvolved)));
}

// Each leader that has had a `fault` or a `successor`. Its last fault counts, but a cut link to a client explains no
// takeover. A broker that stops cleanly hands over first.
function failuresOf(run) {
  const faults = faultsOf(run);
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
  const others = peersOf(run, broker);
  const copies = others.flatMap(name => cellsAt(run, name, moment));
  return others.length > 0 && !copies.some(each => each.offset === offset && each.write === write);
}

// The records that no follower has.
function riskOf(run, moment) {
  const leader = leaderAt(run, moment);
  if (isUnknown(run, leader, moment)) return `${who(leader)} may have lost records that were not on its disk yet`;
  const only = `only ${harmOf(run, leader, moment) ? who(leader) : "the leader"} has`;
  if (run.is_long) {
    const others = peersOf(run, leader);
    const shared = others.map(name => Math.min(valueAt(run.ends[name], moment), partingOf(run, name, moment)));
    return others.length && Math.max(...shared) < valueAt(run.ends[leader], moment) && `${only} the latest records`;
  }
  const alone = cellsAt(run, leader, moment).filter(cell => isAlone(run, leader, moment, cell));
  return alone.length && `${only} ${named({ count: alone.length, records: alone.map(each => each.record) })}`;
}

// The last faults of a run whose leader has had none.
function otherFaultsOf(run) {
  const faults = faultsOf(run).filter(each => each.moment > run.before);
  const different = [...new Set(faults.map(each => each.past))];
  const past = different.length > 2 ? `there were ${faults.length} faults` : different.join(" and ");
  const leader = isVacant(run, run.end) ? "nobody" : `${who(leaderAt(run, run.end))} still`;
  return past && `${past}, and ${leader} leads`;
}

// A cut explains why the followers lack records, so a later kill must not hide it.
const wasCutOff = (run, { old, fault, failed }) => fault?.verb && isCutOff(run, old, failed);

// The cuts that the sentence about a failure leaves out. They count if they are in force at the takeover, in the end,
// or beside the cut that it names.
function otherCutsOf(run, failure) {
  const { old, fault, failed, tookOver } = failure;
  const keyOf = link => link.slice(2).join();
  const told = new Set(fault?.links?.map(keyOf));
  const isOwn = ends => ends.includes(old) && ends.every(name => isServer(run, name));
  const isTold = link => told.has(keyOf(link)) || (wasCutOff(run, failure) && isOwn(link.slice(2)));
  const moments = [Math.min(tookOver, run.end), run.end, ...(fault?.links ? [failed] : [])];
  const isInForce = ([, , from, to]) => moments.some(moment => isHeld(run, from, to, moment));
  const cuts = faultsOf(run).flatMap(each => each.links ?? []);
  const others = cuts.filter(link => isInForce(link) && !isTold(link));
  return others.length && linkWords(run, aroundHub(others, []), "was also", "were also");
}

// The sentences about the last failure. If a leader has survived its fault, an earlier takeover matters more.
function failureWords(run, failures) {
  const changes = failures.filter(each => each.successor);
  const hasSurvived = !harmOf(run, failures.at(-1).old, run.end) && !isVacant(run, run.end);
  const failure = (hasSurvived && changes.at(-1)) || failures.at(-1);
  return [changeOf(run, failure, changes), otherCutsOf(run, failure)];
}

function changeOf(run, failure, changes) {
  const { old, successor, fault, failed, tookOver, stops } = failure;
  const unclean = changes.some(each => run.unclean.includes(each.tookOver)) ? " in an unclean election" : "";
  const past = wasCutOff(run, failure) ? fault.past.replace(who(old), "$& was cut off. Then it") : fault?.past;
  if (!successor) {
    const isDown = harmOf(run, old, run.end);
    if (!isDown && isVacant(run, run.end)) return `${past}. ${capital(who(old))} is running, but nobody leads`;
    const nobody = Object.keys(run.logs).length > 1 ? "nobody has taken over" : "there is no other replica";
    return `${past}, and ${isDown ? nobody : harmOf(run, old, failed) ? "it is back" : `${who(old)} still leads`}`;
  }
  if (changes.length > 1) {
    const next = who(successor);
    const last = fault ? `. The last time, ${past}, and ${next} took over` : `, and ${next} leads now`;
    return `the leader changed ${changes.length} times${unclean && ", with an unclean election"}${last}`;
  }
  if (!fault) return `${who(successor)} took over from ${who(old)}${stops ? ", which then stopped" : unclean}`;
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
  const noLoss =
    run.has_outside && promised === "sent"
      ? "the wire does not show whether the producer has dropped records"
      : `no ${promised} record is lost${run.since_us ? " in this span" : ""}`;
  const outcomes = [
    lost.count && `${namedAre(lost)} lost: ${promised}, but not in the leader’s log`,
    regained.count && `one leader lacked ${named(regained)}, but the last one has ${itOf(regained)}`,
    twice.count && `${namedAre(twice)} written twice, after a retry`,
    isOpen ? riskOf(run, run.end) : !lost.count && noLoss,
    recognised.count && once,
    abandoned.count && `${producerOf(run)} gave up on ${named(abandoned)}${kept.count && !isOpen ? anyway : ""}`,
    waiting.count && `${namedAre(waiting)} not acknowledged`,
    !failures.length && lagWords(run),
  ];
  const details = [
    isSimple && redirected.count && `${namedAre(redirected)} acknowledged after a retry`,
    deleted && `${who(deleted.broker)} ${isBack ? "came back, and" : "later"} deleted ${deletedOf(deleted)}`,
  ];
  const told = [...outcomes, ...(run.is_long ? [] : details)].filter(Boolean).slice(0, 2);
  return sentences(...(failures.length ? failureWords(run, failures) : [otherFaultsOf(run)]), ...told);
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
  const leads = leaderWords(run, moment);
  if (state.is_built_in && !state.fault) {
    const records = run.listed.filter(([number]) => run.writes[number].acknowledged <= moment).map(([, each]) => each);
    const acknowledged = named({ count: records.length, records });
    const said = sentences(`${leads}, and has acknowledged ${acknowledged}`, riskOf(run, moment));
    return { key, failures: [], steps: [{ moment, time, sentence: `${said} What if it fails now?` }] };
  }
  for (const number of new Set(run.listed.map(([each]) => each)))
    events.push(...writeSteps(run, run.writes[number], number === run.focus ? 1.5 : 3));
  const opening = { moment, time, sentence: sentences(leads, riskOf(run, moment)) };
  const steps = filmSteps(run, opening, events, summaryOf(run, failures));
  return { key, failures, steps, from: 1 };
}

function pictureOf(state, width, frame, { failures }) {
  const run = runOf(state);
  const hasController = Object.keys(run.logs).length > 1;
  const hasRacks = Object.keys(run.racks).length > 0;
  // The built-in story opens the course, long before epochs are explained.
  const hasEpochs = !state.is_built_in;
  const headroom = hasRacks ? 16 : hasEpochs ? 10 : 0;
  const p = new ThreeLogs(run, frame, width, (hasController ? 52 : 8) + headroom);
  const { moment } = p;
  const parting = hasEpochs ? firstPartingOf(p) : Infinity;
  const failure = failures.findLast(each => each.failed <= moment);
  if (hasController) drawController(p, failure);
  drawRacks(p, parting < Infinity ? Math.min(p.xOf(parting), p.width - RIBBON) - 4 : p.right);
  for (const name of p.brokers) p.broker(name, cell => isAlone(run, name, moment, cell));
  for (const group of p.deletions) drawDeletion(p, group);
  const offsets = p.deletions.map(each => each.offset);
  p.cuts(!hasRacks); // a rack's name needs the room of their labels
  p.flows(!hasRacks);
  if (parting < Infinity) drawParting(p, parting);
  else if (p.isToScale) drawAxis(p, offsets);
  drawProducer(p);
  if (frame.part) p.trips();
  return p;
}

// A band behind the brokers of each rack. Its name ends before `right`.
function drawRacks(p, right) {
  const room = Math.max(right, p.logLeft) - p.left - 30;
  const racks = [...new Set(Object.values(p.run.racks))].filter(Boolean);
  const shorts = shortNames(racks, room, 12, true);
  for (const [rack, names] of grouped(p.brokers, name => p.run.racks[name])) {
    if (!rack) continue;
    const isDown = names.every(name => harmOf(p.run, name, p.moment));
    const top = p.yOf(names[0]) - p.row / 2 - 24;
    const bottom = p.yOf(names.at(-1)) + p.row / 2 + 5;
    const full = rack.startsWith("rack") ? rack : `rack ${rack}`;
    const words = fitting([full], room, 12, true) || shorts[racks.indexOf(rack)];
    p.rect(p.left - 5, top, p.right - p.left + 10, bottom - top, { rx: 10, fill: isDown ? "lost-soft" : "raised" });
    p.text(p.left + 28, top + 16, words, "ink", 12, { bold: 1 });
  }
}

// The first offset at which a row looks different from the leader's. Another epoch alone is not enough, because a
// retry often writes the same records at the same offsets.
function firstPartingOf(p) {
  const offsetOf = p.isToScale ? partingOfBar : partingOfCells;
  return Math.min(...p.brokers.map(name => offsetOf(p, name)));
}

function partingOfCells({ run, moment, leader }, name) {
  const first = partingOf(run, name, moment);
  const lookOf = ({ record, write }) => JSON.stringify([record, run.writes[write]?.lost < moment]);
  const leaders = cellsAt(run, leader, moment).filter(cell => cell.offset >= first);
  const differs = cell => leaders.some(each => each.offset === cell.offset && lookOf(each) !== lookOf(cell));
  return cellsAt(run, name, moment).find(differs)?.offset ?? Infinity;
}

// A bar has no names, so it must show a loss, or go on beyond the leader's end.
function partingOfBar({ run, moment, leader, cell }, name) {
  if (isUnknown(run, leader, moment)) return Infinity;
  const end = valueAt(run.ends[leader], moment);
  const first = Math.min(end, partingOf(run, name, moment));
  const isLost = each => each.lost && each.lost < moment && each.end > first;
  const goesOn = each => (each.end - end) * cell >= THINNEST;
  return stretchesAt(run, name, moment).some(each => isLost(each) || goesOn(each)) ? first : Infinity;
}

// The offset from which the logs differ, and the epoch that each has there.
function drawParting(p, offset) {
  const x = p.xOf(offset);
  p.line(x, p.top - 10, x, p.bottom + 5, { stroke: "rule", stroke_width: 2, stroke_dasharray: "5 3" });
  drawAxis(p, [offset], `logs differ from offset ${offset}`, "rule-text");
  const left = Math.min(x + 5, p.width - RIBBON);
  for (const name of p.brokers) {
    const stretch = stretchesAt(p.run, name, p.moment).find(({ base, end }) => base <= offset && offset < end);
    if (stretch) ribbon(p, left, p.yOf(name) - p.row / 2 - 18, `epoch ${stretch.epoch}`);
  }
}

// The ring runs from the fault until another broker leads, if that takes more than a second.
function drawController(p, { old, successor, fault, failed, tookOver } = {}) {
  const { run, moment } = p;
  const until = Math.min(moment, tookOver);
  const listeners = run.voters.filter(name => name !== old);
  const isUnheard = listeners.length > 0 && listeners.every(name => isCut(run, old, name, until));
  const isSilent = old && (harmOf(run, old, until) || isUnheard);
  const down = run.voters.filter(name => harmOf(run, name, moment));
  const isStuck = down.length > 0 && 2 * down.length >= run.voters.length;
  let words = ["chooses the leader"];
  if (moment >= tookOver) {
    const chose = `chose ${who(successor)}`;
    words = [isSilent ? `gave up on ${who(old)}, and ${chose}` : `${chose} in place of ${who(old)}`, chose];
    if (run.unclean.includes(tookOver))
      words = [`${chose}, which was out of sync: an unclean election`, `${chose}: unclean`, chose];
  } else if (isStuck) words = [`cannot decide: no majority without ${whoOf(down)}`, "has no majority"];
  else if (isSilent && !peersOf(run, old).some(name => isInSync(run, name, moment)))
    words = [`misses ${who(old)}, and no other replica is in sync`, "finds no replica in sync"];
  else if (isSilent) words = [`misses the heartbeats of ${who(old)}`, `misses ${who(old)}`];
  const shortage = shortageOf(run, moment);
  if (shortage.length) words.unshift(...(old || isStuck ? [`${words[0]}; ${shortage[1]}`] : shortage));
  const took = timeOf(run, tookOver) - timeOf(run, failed);
  const waited = Math.min(took, p.time - timeOf(run, failed));
  const hasRing = fault && isSilent && successor && took > 1e6;
  const wait = hasRing && waited >= 1e6 ? duration(waited) : "";
  const left = hasRing ? 134 + textWidth(wait, 14, true) : 100;
  p.rect(0, 0, p.width - 7, 38, { rx: 8, fill: "raised" });
  p.text(10, 24, "controller", "rule-text", 14, { bold: 1 });
  if (hasRing) timerRing(p, 108, 19, 9, Math.min(0.999, waited / took), "");
  p.text(126, 24, wait, "ink", 14, { bold: 1 });
  const size = p.isWide ? 14 : 12;
  p.text(left, 24, fitting(words, p.width - left - 12, size), "ink", size);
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
