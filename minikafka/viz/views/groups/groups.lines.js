// What joins a log and a member in Groups: the line to its owner, and the records and commits that travel between them.

import { between, partOf, pointAlong, smooth } from "../../kit/view.shapes.js";
import { strongOf } from "../offsets/offsets.logs.js";
import { FLAG_MOVES_FROM, stripeAt } from "./groups.film.js";

export const DASHED = { stroke_dasharray: "3 4", stroke_width: 1.2 };
const BEND_POINTS = 12;
const LINE = { mostWide: 2.5, shareOfCell: 0.2 };
const DOT = { radius: 5, shareOfCell: 0.3 };
const TRAIL = { drop: 4, wide: 1.5 }; // a trail runs this far below its log
const MOST_SINGLE = 8; // more records of one poll travel together

// The last box stands for the owners that have none.
const boxOf = (owner, members) => members.findIndex(({ name }, i) => name === owner || i === members.length - 1);

// The line from a row to its owner, if it has one. It is not solid if the owner has gone, and nobody has taken over.
function lineOf({ owner, hold }, members) {
  const box = boxOf(owner, members);
  const { state, colour } = members[box];
  if (owner && (hold || state === "left")) return { box, stroke: strongOf(colour), isSolid: hold === "read" };
}

// The points from [x, y] to a member's box.
function routeOf([x, y], box, { bendX, memberX, memberY }) {
  const bend = Array.from({ length: BEND_POINTS + 1 }, (_, i) => {
    const t = i / BEND_POINTS;
    return [between(bendX, memberX, 1.5 * t * (1 - t) + t ** 3), between(y, memberY(box), smooth(t))];
  });
  return [[Math.min(x, bendX), y], ...bend];
}

// The beginning of a route that runs to one side, with a dot at its head.
function drawPartOf(p, route, part, look, { tall }) {
  const [x, y] = pointAlong(route, smooth(part));
  const side = Math.sign(route.at(-1)[0] - route[0][0]);
  const passed = route.slice(1).filter(point => (x - point[0]) * side > 0);
  p.path(["M", ...route[0], ...passed.flatMap(point => ["L", ...point]), "L", x, y], look);
  p.circle(x, y, Math.min(DOT.radius, tall * DOT.shareOfCell), { fill: look.stroke });
}

function drawLine(p, line, [x, y], part, layout) {
  if (!line || !part) return;
  const { bendX, memberX, memberY, tall } = layout;
  const solid = { stroke_width: Math.min(LINE.mostWide, tall * LINE.shareOfCell) };
  const look = { stroke: line.stroke, ...(line.isSolid ? solid : DASHED) };
  if (part < 1) return drawPartOf(p, routeOf([x, y], line.box, layout), part, look, layout);
  const half = (bendX + memberX) / 2;
  const toY = memberY(line.box);
  p.path(["M", Math.min(x, bendX), y, "H", bendX, "C", half, y, half, toY, memberX, toY], look);
}

// How much of the old line and of the new one is there. A line comes back from its old owner before it goes to the next.
function extentsOf(old, coming, moved) {
  if (!old || !coming) return [1 - moved, moved];
  if (old.box !== coming.box) return [1 - partOf(moved, 0, 0.5), partOf(moved, 0.5, 1)];
  if (old.isSolid === coming.isSolid) return [1, 0];
  return old.isSolid ? [1 - moved, 1] : [1, moved];
}

export function drawOwner(p, at, start, { step, coming, moved }, layout) {
  const lines = [step, coming].map(({ rows, members }) => lineOf(rows[at], members));
  extentsOf(...lines, moved).forEach((extent, i) => drawLine(p, lines[i], start, extent, layout));
}

// The route from the foot of a log at `x` to the owner's box. It passes below the other records.
function trailOf(at, x, box, layout) {
  const foot = layout.middles[at] + layout.tall / 2;
  return [[x, foot], ...routeOf([x + TRAIL.drop, foot + TRAIL.drop], box, layout)];
}

// The records of a poll travel to their reader, one after the other.
function drawRead(p, at, { rows, coming, moved }, layout) {
  const { owner, stripes, front, changed } = rows[at];
  const box = boxOf(owner, coming.members);
  const { colour } = coming.members[box];
  const isTogether = changed[1] - changed[0] > MOST_SINGLE;
  const offset = Math.floor(front);
  const stripe = front > changed[0] && stripeAt(stripes, offset);
  if (stripe?.colour !== colour || (coming.act === "again" && !stripe.times)) return;
  const route = trailOf(at, isTogether ? layout.axis.x(front) : layout.axis.middle(offset), box, layout);
  const look = { stroke: strongOf(colour), stroke_width: TRAIL.wide };
  drawPartOf(p, route, isTogether ? moved : front - offset, look, layout);
}

// A commit travels from the owner to its offset.
function drawCommit(p, at, { step, coming, moved }, layout) {
  const { owner, committed } = coming.rows[at];
  if (committed === step.rows[at].committed) return;
  const route = trailOf(at, layout.axis.x(committed), boxOf(owner, coming.members), layout).reverse();
  drawPartOf(p, route, partOf(moved, 0, FLAG_MOVES_FROM), { stroke: "ink", stroke_width: TRAIL.wide }, layout);
}

const TRAVELS = { read: drawRead, again: drawRead, commit: drawCommit };

export function drawTravel(p, at, frame, layout) {
  if (frame.rows[at].changed) TRAVELS[frame.coming.act]?.(p, at, frame, layout);
}
