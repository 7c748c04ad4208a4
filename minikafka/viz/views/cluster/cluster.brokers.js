// The middle of the picture: a column for each broker, and a box with a log for each of its replicas.

import { fitting, plural, textWidth, thousands } from "../../kit/drawing.js";
import { arrowHead, batchBox, crack, cross, crown, cut, DEAD, GROUNDS, timerRing } from "../../kit/glyphs.js";
import { duration } from "../../kit/view.shapes.js";

const CELL = { widest: 13, thinnest: 4, tall: 12, drop: 21 };
const LEAST_CELLS = 5; // a short log does not fill its box
const LEAST_BAR = 20; // a narrower box has no room for its end offset
const TAIL = 0.4; // the least share of a bar for the part in which two logs differ
const PAD = 6;
const LINK = 23; // the box around an arrow's head, in which a click means its link
const ROOMY = 85; // the least width of a column with room for symbols beside its name
const LOST = { fill: "lost-soft", stroke: "lost", stroke_width: 1.2 };
const FAULT_WORDS = { crashed: ["power failed", "crashed"], "partly cut off": ["partly cut off", "a cut link", "cut"] };

export const isDead = broker => ["killed", "crashed", "stopped"].includes(broker?.fault);
// To stop a broker that has given up its replicas is the way to retire it.
const hasFailed = ({ fault, replicas }) => (fault === "stopped" ? replicas > 0 : !["", "stopping"].includes(fault));
export const isAway = broker => isDead(broker) || ["paused", "starting", "fenced", "no answer"].includes(broker?.fault);
export const isCut = ({ cuts }, a, b) => cuts.some(link => link.includes(a) && link.includes(b));

// An outline that closes in on something whose state has just changed.
function closeIn(p, { x, y, wide }, tall, part, stroke) {
  const by = 7 * (1 - part);
  if (part) p.rect(x - by, y - by, wide + 2 * by, tall + 2 * by, { rx: 6 + by, fill: "none", stroke, stroke_width: 2 });
}

function stateWords({ fault, replicas, leaders }) {
  if (fault) return FAULT_WORDS[fault] ?? [fault, fault.slice(0, 3)];
  if (!replicas) return ["empty"];
  const count = plural(replicas, "replica");
  return [`${count}, ${leaders} leading`, `leads ${leaders} of ${replicas}`, `leads ${leaders}`];
}

function drawColumn(p, layout, { x, wide }, broker, was) {
  const look = hasFailed(broker) ? DEAD : { stroke: "edge", stroke_width: 1.2, ...(broker.fault && GROUNDS.gone) };
  const [y, tall] = [layout.top + 1, layout.bottom - layout.top];
  p.rect(x, y, wide, tall, { rx: 8, ...look, fill: isDead(broker) ? "surface" : "raised" });
  if (broker.fault !== was.fault) closeIn(p, { x, y, wide }, tall, layout.part, hasFailed(broker) ? "lost" : "edge");
  if (wide < ROOMY || !hasFailed(broker)) return;
  if (isDead(broker)) crack(p, x + wide, y + 7, y + 7 + 30 * layout.glide(Number(isDead(was)), 1));
  else if (broker.fault.includes("cut")) cut(p, x + wide - 1, y + 13);
}

// `waited` is how long a broker has been silent, and how long it will be until the cluster reacts.
export function drawBroker(p, layout, name, { broker, was, waited }) {
  const { x, wide } = layout.columns[name];
  drawColumn(p, layout, { x, wide }, broker, was);
  p.target([name], x, layout.top + 1, wide, layout.bottom - layout.top);
  const id = name.split("-").at(-1);
  const pad = Math.min(10, wide / 16);
  const room = wide - 2 * pad;
  const size = wide > 120 ? 14 : 12;
  const { top } = layout;
  p.text(
    x + pad,
    top + 18,
    fitting([name.replace(/-(?=\d+$)/, " "), `broker ${id}`, id], room, size, true),
    "ink",
    size,
    { bold: 1 },
  );
  const wordings = stateWords(broker);
  if (waited) wordings.unshift(`${wordings[0]}, ${duration(waited.us)}`);
  p.text(x + pad, top + 34, fitting(wordings, room, 11), hasFailed(broker) ? "lost-text" : "ink-2", 11);
  if (waited && wide >= ROOMY) timerRing(p, x + wide - 19, top + 14, 6.5, Math.min(0.98, waited.us / waited.ofUs), "");
}

// The x of each offset in a box of this row. Where logs have diverged, their ends are enlarged, so that they show.
export function scaleOf(row, reach, box) {
  const number = textWidth(thousands(reach), 11) + 3;
  const hasNumber = box.wide - 2 * PAD - number >= LEAST_BAR;
  const room = box.wide - 2 * PAD - (hasNumber ? number : 0);
  const unit = Math.min(CELL.widest, room / Math.max(LEAST_CELLS, reach));
  const replicas = Object.values(row.replicas);
  const fork = Math.min(...replicas.filter(it => it.shared < it.end).map(it => it.shared));
  const longest = Math.max(...replicas.map(it => it.was ?? it.end));
  const hasKnee = fork < longest && unit < CELL.thinnest && (longest - fork) * unit < TAIL * room;
  const xOf = offset => {
    if (!hasKnee) return box.x + PAD + offset * unit;
    const share = offset <= fork ? ((1 - TAIL) * offset) / fork : 1 - (TAIL * (longest - offset)) / (longest - fork);
    return box.x + PAD + room * (share || 0);
  };
  return { xOf, hasNumber, hasCells: unit >= CELL.thinnest };
}

// A log has up to three parts: committed records, the others, and those that the leader lacks.
function drawLog(p, row, replica, box, { xOf, hasNumber, hasCells }) {
  const { start, shared, end } = replica;
  const y = box.y + CELL.drop;
  const committed = Math.min(shared, row.high);
  const parts = [
    [start, committed, (x, wide) => batchBox(p, "committed", x, y, wide, CELL.tall)],
    [committed, shared, (x, wide) => batchBox(p, "written", x, y, wide, CELL.tall)],
    [shared, end, (x, wide) => p.rect(x, y, wide, CELL.tall, { rx: 2, ...LOST, stroke_dasharray: "3 1.5" })],
  ];
  for (const [low, to, draw] of parts) {
    const from = Math.max(start, low);
    if (hasCells) for (let offset = from; offset < to; offset++) draw(xOf(offset), xOf(1) - xOf(0) - 1.5);
    else if (from < to) draw(xOf(from), Math.max(2, xOf(to) - xOf(from)));
  }
  if (replica.deleting) cross(p, xOf(end), y + CELL.tall / 2, 5);
  const number = end === null ? "?" : thousands(end);
  if (hasNumber) p.text(box.x + box.wide - PAD + 1, y + 10, number, "ink-2", 11, { text_anchor: "end" });
}

// What is wrong with a replica, in several lengths, or nothing.
function troubleOf(row, broker, { deleting, end, shared, deleted, is_in_sync }, isOffline) {
  if (deleting) return [`deletes ${thousands(deleting)}`, `−${deleting}`];
  if (shared < end) return [`${thousands(end - shared)} only here`, `+${end - shared}`];
  if (!is_in_sync && isOffline) return ["offline replica", "offline", "off"];
  if (!is_in_sync && !row.adding.includes(broker)) return ["out of sync", "no sync", "out"];
  return deleted && broker !== row.leader ? [`${thousands(deleted)} deleted`, `−${deleted}`] : null;
}

function roleOf(row, broker, replica) {
  if (row.adding.includes(broker) && !replica.is_in_sync) return ["copying", "new"];
  if (row.moving_to.length && !row.moving_to.includes(broker)) return ["leaving", "old"];
  return null;
}

// All boxes of a row have both its name and their role, or none has. A watched row has its name elsewhere.
function plainWords(layout, row, isLeader, wide, room) {
  const role = isLeader ? "leader" : "follower";
  if ("epoch" in row)
    return isLeader && row.epoch >= 0 ? [`leader, epoch ${row.epoch}`, `leader, e${row.epoch}`, role] : [role];
  const short = layout.isNarrow || layout.topicWide ? role : row.label(room);
  return fitting([`${row.name} follower`], wide - PAD - 8, 11) ? [`${row.name} ${role}`, short] : [short];
}

function drawLabel(p, layout, row, broker, isOffline) {
  const box = layout.boxOf(broker, row.index);
  const replica = row.replicas[broker];
  const isLeader = broker === row.leader;
  const trouble = troubleOf(row, broker, replica, isOffline);
  const special = trouble ?? roleOf(row, broker, replica);
  const indent = isLeader || replica.is_deposed ? 17 : 0;
  const room = box.wide - PAD - 2 - indent;
  const wordings = special ?? plainWords(layout, row, isLeader, box.wide, room);
  const colour = isLeader ? "rule-text" : "ink-2";
  const words = fitting(wordings, room, 11);
  const bold = isLeader && textWidth(words, 11, true) <= room - 2;
  p.text(box.x + PAD + indent, box.y + 15, words, trouble ? "lost-text" : colour, 11, { bold });
  if (replica.is_deposed) crown(p, box.x + PAD + 6, box.y + 11, "edge");
}

function outlineOf(row, broker) {
  const { is_in_sync } = row.replicas[broker];
  if (broker === row.leader) return { stroke: "rule", stroke_width: 2 };
  if (is_in_sync) return { stroke: "edge", stroke_width: 1 };
  return row.adding.includes(broker) ? GROUNDS.gone : { ...DEAD, stroke_width: 1.2 };
}

export function drawReplicas(p, layout, row, reach, snapshot) {
  for (const [broker, replica] of Object.entries(row.replicas)) {
    const box = layout.boxOf(broker, row.index);
    if (!box) continue;
    const tall = layout.tall * replica.size;
    p.rect(box.x, box.y + (layout.tall - tall) / 2, box.wide, tall, {
      rx: 6,
      ...outlineOf(row, broker),
      fill: "surface",
    });
    if (replica.size < 0.9) continue;
    if (row.before.replicas[broker]?.is_in_sync === !replica.is_in_sync)
      closeIn(p, box, layout.tall, layout.part, replica.is_in_sync ? "commit" : "lost");
    drawLog(p, row, replica, box, scaleOf(row, reach, box));
    drawLabel(p, layout, row, broker, isDead(snapshot.brokers[broker]));
  }
  const [from, to] = [row.before, row.after].map(({ leader }) => layout.boxOf(leader, row.index)?.x);
  if (layout.columns[row.leader]) crown(p, layout.glide(from, to) + PAD + 6, layout.topOf(row.index) + 11);
}

export function drawArrow(p, points, stroke, isBroken, stroke_width = 1.6) {
  const look = { stroke, stroke_width, ...(isBroken && { stroke_dasharray: "3 3" }) };
  p.path(["M", ...points[0], ...points.slice(1).flatMap(point => ["L", ...point])], look);
  arrowHead(p, ...points.at(-2), ...points.at(-1), stroke, 4.5);
}

// An arrow from the leader to each follower, if both run and the follower's log is known.
export function drawCopying(p, layout, row, snapshot) {
  for (const [broker, replica] of Object.entries(layout.hasCopyArrows ? row.replicas : {})) {
    const way = broker !== row.leader && replica.size === 1 && replica.end !== null && layout.copyWay(row, broker);
    if (!way || [broker, row.leader].some(name => isAway(snapshot.brokers[name]))) continue;
    const hasCut = isCut(snapshot, broker, row.leader);
    const [[x0], [x1, y]] = way.slice(-2);
    p.target([row.leader, broker], x1 - (x1 > x0 ? LINK : 0), y - LINK / 2, LINK, LINK);
    drawArrow(p, way, "ink-2", hasCut, 1.1);
    if (hasCut) cut(p, x1 - 12 * Math.sign(x1 - x0), y);
  }
}
