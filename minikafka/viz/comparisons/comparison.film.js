// The film and the frames of several views on one clock.
//
// Each step of a panel's own film is a step here too. It has the `positions` of all panels at that time.

import { Picture, shortened } from "../kit/drawing.js";
import { direct, momentOf } from "../kit/view.director.js";
import { drawingOf } from "../kit/view.js";
import { between, partOf } from "../kit/view.shapes.js";

const NAME = { tall: 26, baseline: 17, size: 14 };
const GAP = 6; // above the line between two panels
const RANK_OF_LATER = 0.01; // so that each panel keeps its first sentence before any keeps its second

function playerOf(modules, { name, files, state, origin }) {
  const { filmOf, pictureOf } = drawingOf(modules[files].drawing, state);
  const film = filmOf(state);
  let latest = 0;
  const times = film.steps.map(({ time = origin }) => (latest = Math.max(latest, time - origin)));
  return { name, state, film, times, pictureOf };
}

// Where a panel is at a time, if it has `reached` one of its steps but not the next.
function positionAt({ times }, reached, time) {
  const [from, to] = times.slice(reached, reached + 2);
  return from < to ? reached + Math.min(0.999, partOf(time, from, to)) : reached;
}

// The steps of all panels in the order of time. Each knows its `panel` and its `own` step there.
function mergedSteps(players) {
  const all = players.flatMap(({ film, times }, panel) =>
    film.steps.map((own, index) => ({ own, panel, index, time: times[index] })),
  );
  const reached = players.map(() => 0);
  return all
    .sort((a, b) => a.time - b.time || Math.sign(a.index) - Math.sign(b.index))
    .map(step => {
      reached[step.panel] = step.index;
      return { ...step, positions: players.map((player, panel) => positionAt(player, reached[panel], step.time)) };
    });
}

// The most that moves in any panel on the way between two steps.
function movesBetween(players, from, to) {
  const movesIn = ({ film }, panel) =>
    (to.positions[panel] - from.positions[panel]) * (film.steps[Math.ceil(to.positions[panel])].moves ?? 1);
  return Math.max(...players.map(movesIn));
}

// Gives the steps their sentences. One that all panels have is told once, by the last of them, and without a name.
function tell(players, steps) {
  const told = steps.filter(({ own, panel, index }) => own.sentence && index < players[panel].times.length - 1);
  for (const step of told) {
    const { sentence, rank = 0 } = step.own;
    const alike = told.filter(({ own }) => own.sentence === sentence);
    const isCommon = new Set(alike.map(({ panel }) => panel)).size === players.length;
    if (isCommon && step !== alike.at(-1)) continue;
    step.sentence = isCommon ? sentence : `${players[step.panel].name}: ${sentence}`;
    step.rank = rank + RANK_OF_LATER * told.filter(({ panel }) => panel === step.panel).indexOf(step);
  }
}

// A way belongs to the coming sentence from where it does so in that sentence's own panel.
function markEarly(players, steps) {
  let coming;
  for (const step of steps.toReversed()) {
    if (step.sentence) coming = step;
    if (!coming?.own) continue;
    const own = players[coming.panel].film.steps[Math.ceil(step.positions[coming.panel])];
    const isEarlier = own.sentence && own !== coming.own;
    step.isEarly = Boolean(own.isEarly) && !isEarlier;
    if (!step.isEarly) coming = undefined;
  }
}

function filmOf(modules, { panels, summary, focus_us }) {
  const players = panels.map(panel => playerOf(modules, panel));
  const steps = mergedSteps(players);
  steps.slice(1).forEach((step, i) => (step.moves = movesBetween(players, steps[i], step)));
  tell(players, steps);
  const endings = players.map(({ name, state, film }) =>
    [`${name}:`, state.stalled?.last, momentOf(film).sentence].filter(Boolean).join(" "),
  );
  steps.at(-1).sentence = summary || endings.join(" ");
  markEarly(players, steps);
  for (const step of steps.slice(0, steps.findIndex(({ sentence }) => sentence) + 1)) step.isEarly = true;
  return { key: "", steps: direct(steps, focus_us), players };
}

function pictureOf(_, width, { step, next, part }, { players }) {
  const p = new Picture(width);
  players.forEach(({ name, state, film, pictureOf }, panel) => {
    if (panel) p.line(0, (p.height += GAP), width, p.height, { stroke: "line" });
    p.text(0, p.height + NAME.baseline, shortened(name, width, NAME.size, true), "ink", NAME.size, { bold: 1 });
    p.height += NAME.tall;
    if (state.missing) p.text(0, (p.height += NAME.baseline) - GAP, shortened(state.missing, width), "ink-2");
    const position = Math.min(next.positions[panel], between(step.positions[panel], next.positions[panel], part));
    p.append(pictureOf(state, width, momentOf(film, Math.max(step.positions[panel], position)), film));
  });
  return p;
}

// The two functions of a comparison whose panels' `files` name these `modules`.
export const comparisonOf = modules => ({ filmOf: state => filmOf(modules, state), pictureOf });
