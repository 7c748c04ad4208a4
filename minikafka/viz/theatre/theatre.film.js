// The view that draws a theatre's run, and the run's time at each position of its film.

import { comparisonOf } from "../comparisons/comparison.film.js";
import { momentOf, toldAt } from "../kit/view.director.js";
import { partOf } from "../kit/view.shapes.js";
import cluster from "../views/cluster/cluster.js";
import election from "../views/election/election.js";
import failover from "../views/failover/failover.js";

export const LABELS = { brokers: "cluster", raft: "election", replicas: "failover" };
const MODULES = { brokers: cluster, raft: election, replicas: failover };
const MS = 1000;
const JUST = 1e-6; // a step without a sentence already has the coming one
const BOTH = comparisonOf(MODULES);

export const viewIn = view => (view in MODULES ? view : "brokers");
const joined = (...texts) => texts.filter(Boolean).join(" ");
const drawingIn = state => MODULES[state.view]?.drawing ?? BOTH;

export const DRAWING = {
  filmOf: state => drawingIn(state).filmOf(state),
  pictureOf: (state, ...frame) => drawingIn(state).pictureOf(state, ...frame),
};

// The state of the chosen view, or of a comparison of that view for both sides, from the traits of stage.py.
export function stateOf({ runs: { sides, acts, focus_us }, names, settings, problem, ...traits }) {
  const view = viewIn(traits.view);
  const states = sides.map(side => ({ ...side.views[view], focus_us }));
  const hint = acts.length ? `Acts: ${acts.join("; ")}.` : problem || "Click a node or a link to break it.";
  if (sides.length === 1) {
    const [state] = states;
    const note = joined(hint, sides[0].note, state.note);
    return { ...state, view, note, settings: [state.settings, settings].filter(Boolean).join(" · ") };
  }
  const panels = states.map((state, i) => ({ name: names[i], files: view, state, origin: 0 }));
  const [{ note }, other] = sides;
  const notes = note === other.note ? [note] : sides.map((side, i) => side.note && `${names[i]}: ${side.note}`);
  return { view: "both", panels, focus_us, settings, note: joined(hint, ...notes) };
}

// The position that shows a time, and all that has happened at it. The way to a fault among the `changes` may show that
// fault already, so the position stays before it.
export function positionAt({ steps }, time, changes) {
  const next = steps.findIndex(step => step.time > time);
  if (next < 0) return steps.length - 1;
  if (!next) return 0;
  const told = steps.findLastIndex(step => step.sentence && time - MS < step.time && step.time <= time);
  if (told >= 0) return told; // `at_ms` is rounded up
  const [last, coming] = steps.slice(next - 1);
  if (coming.isEarly && coming.sentence && changes.includes(coming.time)) return next - (last.sentence ? 1 : 1 + JUST);
  return next - 1 + (coming.ms ? partOf(time, last.time, coming.time) : 0);
}

// The time that a position shows. A fault among the `changes` has happened as soon as the caption tells it, although
// the picture may still be moving towards it.
export function timeAt(film, position, endUs, changes) {
  const { steps } = film;
  if (position === steps.length - 1) return endUs;
  const { time, part } = momentOf(film, position);
  const told = part ? steps[toldAt(steps, position)] : {};
  const isTold = change => time < change && change <= told.time && told === steps[Math.ceil(position)];
  return Math.max(time, ...changes.filter(isTold));
}
