// The view of a failover: the leader fails, another broker takes over, and the records survive or are lost.

import { button, fitting } from "../../kit/drawing.js";
import { choice } from "../../kit/view.controls.js";
import { moduleOf, View } from "../../kit/view.js";
import { direct } from "../../kit/view.director.js";
import { shortNames } from "../../kit/view.shapes.js";
import { drawAxis, drawDeletion } from "../replica_logs/three_logs.bars.js";
import { filmSteps, firstEventOf, openingBefore } from "../replica_logs/three_logs.film.js";
import { ThreeLogs } from "../replica_logs/three_logs.js";
import { drawCuts, drawFlows } from "../replica_logs/three_logs.links.js";
import { messagesOf } from "../replica_logs/three_logs.messages.js";
import { drawProducer } from "../replica_logs/three_logs.producer.js";
import { drawBroker, drawChange, drawTimers } from "../replica_logs/three_logs.rows.js";
import { silencesOf } from "../replica_logs/three_logs.silences.js";
import { grouped, harmOf, listedWrites, momentBefore } from "../replica_logs/three_logs.state.js";
import { RANK, replicaSteps } from "../replica_logs/three_logs.steps.js";
import { writeSteps } from "../replica_logs/three_logs.writes.js";
import { drawTrips } from "../replica_logs/three_logs.trips.js";
import { leaderWords, named } from "../replica_logs/three_logs.words.js";
import { sentences } from "../../kit/view.words.js";
import { drawController, drawVoters } from "./failover.controller.js";
import { drawParting, firstPartingOf, RIBBON } from "./failover.parting.js";
import { failuresOf, isAlone, riskOf, summaryOf } from "./failover.words.js";

const ABOVE = { controller: 52, nothing: 8, rack: 16, epoch: 10 }; // the room above the first row
const LINK_WIDE = 30; // of the box around an arrow, in which a click means its link
const RACK = { head: 24, padding: 5, nameInset: 28, nameDrop: 16 };

const runOf = ({ runs, acks, fault }) => runs[""] ?? runs[`${acks}:${fault}`];

// The built-in story opens at its fault, a theatre at the first leader, and any other run before its first fault or the
// chosen write.
function openingOf(state, run, events) {
  const faultUs = state.fault_ms * 1000;
  if (state.is_built_in) return { moment: momentBefore(run, faultUs), time: faultUs };
  if (state.focus_us !== undefined) return openingBefore(run, run.leaders[0][0]);
  return openingBefore(run, Math.min(run.writes[run.focus].opened, ...events.map(each => each.moment)));
}

// The sentence of the built-in story before the reader has chosen a fault.
function invitationOf(run, moment) {
  const records = run.listed.filter(([number]) => run.writes[number].acknowledged <= moment).map(([, each]) => each);
  const acknowledged = `${leaderWords(run, moment)}, and has acknowledged ${named({ count: records.length, records })}`;
  return `${sentences(acknowledged, riskOf(run, moment))} What if it fails now?`;
}

export function filmOf(state) {
  const run = runOf(state);
  const key = state.is_built_in && `${state.acks}:${state.fault}`;
  const motions = { messages: messagesOf(run), silences: silencesOf(run) };
  const events = replicaSteps(run, motions.silences, RANK.detail);
  const { moment, time } = openingOf(state, run, events);
  if (state.is_built_in && !state.fault)
    return { key, motions, failures: [], steps: direct([{ moment, time, sentence: invitationOf(run, moment) }]) };
  for (const number of listedWrites(run)) events.push(...writeSteps(run, motions.messages, number));
  const failures = failuresOf(run);
  const opening = { moment, time, sentence: sentences(leaderWords(run, moment), riskOf(run, moment)) };
  const steps = filmSteps(run, motions, opening, events, summaryOf(run, failures), state.focus_us);
  return { key, motions, failures, steps, from: firstEventOf(steps) };
}

function topOf({ hasController, hasRacks, hasEpochs }) {
  const top = hasController ? ABOVE.controller : ABOVE.nothing;
  if (hasRacks) return top + ABOVE.rack;
  return hasEpochs ? top + ABOVE.epoch : top;
}

export function pictureOf(state, width, frame, { failures, motions }) {
  const run = runOf(state);
  const [hasController, hasRacks] = [Object.keys(run.logs).length > 1, Object.keys(run.racks).length > 0];
  // The built-in story opens the course, long before epochs are explained.
  const hasEpochs = !state.is_built_in;
  const p = new ThreeLogs(run, frame, width, { top: topOf({ hasController, hasRacks, hasEpochs }) });
  const { moment } = p;
  const parting = hasEpochs ? firstPartingOf(p) : Infinity;
  const isLeaderTimed =
    hasController &&
    drawController(
      p,
      failures.findLast(each => each.failed <= moment),
    );
  drawRacks(p, parting < Infinity ? Math.min(p.xOf(parting), p.width - RIBBON) - 4 : p.right);
  for (const name of p.brokers) drawBroker(p, name, cell => isAlone(run, name, moment, cell));
  if (hasController) drawVoters(p);
  for (const group of p.deletions) drawDeletion(p, group);
  const cutOffsets = p.deletions.map(each => each.offset);
  drawCuts(p, !hasRacks); // a rack's name needs the room of their labels
  drawFlows(p, !hasRacks);
  if (parting < Infinity) drawParting(p, parting);
  else if (p.isToScale) drawAxis(p, cutOffsets);
  drawProducer(p);
  const timed = motions.silences.filter(each => !(each.isLeader && isLeaderTimed));
  drawTimers(p, timed);
  drawChange(p);
  drawTrips(p, motions.messages);
  addTargets(p);
  return p;
}

function addTargets(p) {
  for (const name of p.brokers) {
    p.target([name], p.left, p.yOf(name) - p.row / 2, p.right - p.left, p.row);
    if (name === p.leader || !p.brokers.includes(p.leader)) continue;
    const way = p.wayBetween(p.leader, name);
    const [[x, from], [, to]] = way.length > 2 ? way.slice(1, 3) : way;
    p.target([p.leader, name], x - LINK_WIDE / 2, Math.min(from, to), LINK_WIDE, Math.abs(to - from));
  }
  p.target([p.run.producer], 0, p.shopTop, p.shopWide, p.shopTall);
}

// A band behind the brokers of each rack. Its name ends before `right`.
function drawRacks(p, right) {
  const room = Math.max(right, p.logLeft) - p.left - RACK.nameInset - 2;
  const racks = [...new Set(Object.values(p.run.racks))].filter(Boolean);
  const shorts = shortNames(racks, room, 12, true);
  for (const [rack, names] of grouped(p.brokers, name => p.run.racks[name])) {
    if (!rack) continue;
    const isDown = names.every(name => harmOf(p.run, name, p.moment));
    const top = p.yOf(names[0]) - p.row / 2 - RACK.head;
    const bottom = p.yOf(names.at(-1)) + p.row / 2 + RACK.padding;
    const full = rack.startsWith("rack") ? rack : `rack ${rack}`;
    const words = fitting([full], room, 12, true) || shorts[racks.indexOf(rack)];
    const wide = p.right - p.left + 2 * RACK.padding;
    p.rect(p.left - RACK.padding, top, wide, bottom - top, { rx: 10, fill: isDown ? "lost-soft" : "raised" });
    p.text(p.left + RACK.nameInset, top + RACK.nameDrop, words, "ink", 12, { bold: 1 });
  }
}

const VIEW = { filmOf, pictureOf };

class Failover extends View {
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
      choose: value => this.save({ acks: value }),
    });
    return [acks, this.faultButton("cut off"), this.faultButton("kill")];
  }

  // A second click takes the fault back.
  faultButton(fault) {
    const isChosen = () => this.model.get("fault") === fault;
    const node = button("", () => this.save({ fault: isChosen() ? "" : fault }), { class: "mk-steady" });
    function show() {
      node.textContent = isChosen() ? "undo" : `${fault} the leader`;
    }
    return Object.assign(node, { show });
  }
}

export default moduleOf(Failover, VIEW);
