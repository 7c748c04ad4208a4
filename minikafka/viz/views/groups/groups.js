// A group's members, and the logs whose positions and commits they hand over.

import { button, element, fitting, Picture, textWidth } from "../../kit/drawing.js";
import { moduleOf, View } from "../../kit/view.js";
import { momentOf } from "../../kit/view.director.js";
import { CENTRED, clipped, partOf } from "../../kit/view.shapes.js";
import {
  CAPTION,
  commitPost,
  drawCaptions,
  drawLog,
  drawMarks,
  lineOf,
  MARKER,
  PHONE,
  strongOf,
  widest,
} from "../offsets/offsets.logs.js";
import { filmOf, frameOf } from "./groups.film.js";
import { layoutOf, TAIL_GAP, tailOf } from "./groups.layout.js";
import { DASHED, drawOwner, drawTravel } from "./groups.lines.js";
import { drawTimes, EVENTS, hasChanges } from "./groups.time.js";
import { DEAD, whoLook } from "../../kit/glyphs.js";

const NAMES = "ABCD";
const FIRST_SCENE = "join C";
const ACTS = { join: "add", leave: "stop", kill: "kill" };
const MEMBER = { shareOfSlot: 0.88, stripe: 7, nameX: 12, stateMargin: 9 };
const RING = { wide: 3.5, gap: 3, almostFull: 0.999 };
const LABEL_PITCH = 12; // logs that are closer together cannot all have a label
const CELL_GAP = 4;
const NOTE_RISE = 3; // above a log
const FLAG_LABEL_RISE = 7; // above that
const HEADING_Y = 13;
const MOST_NAMED_LOGS = 4;

// The clock of the built-in story begins when its group has formed.
const originOf = ({ is_built_in }, { times }) => (is_built_in ? times.since : 0);

// A member without a partition is idle if every partition has a reader. Otherwise, it may still get one.
function stateOf({ state, count }, { step, coming }, ring) {
  if (state === "unplugged") return "offline";
  if (state !== "member") return EVENTS[state] ?? state;
  if (count) return ring?.lacks === "poll" ? "no poll" : "";
  return [...step.rows, ...coming.rows].every(row => row.hold === "read") ? "idle" : "waiting";
}

// A timeout that runs against a member. The arc is the elapsed time.
function drawRing(p, { since, deadline }, time, y, { memberX, slot, sizes }) {
  const r = Math.min(sizes.ring, (slot - RING.wide) / 2);
  const x = memberX - r - RING.gap;
  const part = Math.min(RING.almostFull, partOf(time, since, deadline));
  const angle = 2 * Math.PI * part;
  const arc = ["A", r, r, 0, part > 0.5 ? 1 : 0, 1, x + r * Math.sin(angle), y - r * Math.cos(angle)];
  p.circle(x, y, r, { fill: "surface", stroke: "cell", stroke_width: RING.wide });
  p.path(["M", x, y - r, ...arc], { stroke: "ink-2", stroke_width: RING.wide });
}

// Only a member that reads is filled. The others keep their colour in a stripe, because their records still have it.
function drawBox(p, { count, colour }, isKilled, y, { memberX: x, slot, sizes }) {
  const tall = Math.min(sizes.memberTall, slot * MEMBER.shareOfSlot);
  const hollow = { fill: "surface", ...(isKilled ? DEAD : { stroke: "edge", ...DASHED }) };
  p.rect(x, y - tall / 2, p.width - x - 1, tall, { rx: 5, ...(count ? whoLook(colour) : hollow) });
  p.rect(x, y - tall / 2, MEMBER.stripe, tall, { rx: 3, fill: strongOf(colour) });
}

function drawMember(p, at, frame, layout) {
  const { names, memberX, memberY, isNarrow } = layout;
  const member = frame.members[at];
  const { name, state } = member;
  const ring = frame.coming.rings.findLast(({ who, since }) => who === name && since < frame.time);
  const words = stateOf(member, frame, ring);
  const isKilled = state === "killed" || state === "disconnected";
  const tone = isKilled ? "lost-text" : "ink";
  const [x, y] = [memberX + MEMBER.nameX, memberY(at)];
  drawBox(p, member, isKilled, y, layout);
  p.text(x, y + (isNarrow && words ? -2 : 4), names[at], "ink", 12, { bold: 1 });
  if (isNarrow) p.text(x, y + 11, words, tone, 11);
  else p.text(p.width - MEMBER.stateMargin, y + 4, words, tone, 12, { text_anchor: "end" });
  if (ring) drawRing(p, ring, frame.time, y, layout);
}

// A log with its marks and its flag. A record that is being written grows, and has its name when it is whole.
function drawRecords(p, row, top, { axis, tall, hasNames }) {
  const hasName = ({ mark = "unread" }) => (mark === "marker" ? axis.wide >= MARKER : hasNames || mark !== "unread");
  const isGrowing = offset => offset + 1 > row.edge;
  const lookAt = offset => isGrowing(offset) && { width: Math.max(0, axis.x(row.edge) - axis.x(offset) - CELL_GAP) };
  const records = row.records.map((record, offset) => !isGrowing(offset) && record);
  drawLog(p, { ...row, records }, axis, [top, tall], { hasName, lookAt });
  drawMarks(p, row, axis, top - Math.min(3, tall / 8));
  if (row.committed >= 0) commitPost(p, axis.x(row.flag), top + tall, top);
}

// If the logs are too close for a label each, they are labelled at equal intervals. The one with the largest group lag at
// the next step is among them.
function hasRoomForLabels(at, { toldRows, stride }) {
  const lags = toldRows.map(row => row.lag);
  const furthestBehind = lags.indexOf(Math.max(...lags));
  const interval = Math.ceil(LABEL_PITCH / stride);
  return at % interval === furthestBehind % interval;
}

function drawRow(p, at, frame, layout) {
  const { axis, tall, margin, isNarrow } = layout;
  const row = frame.rows[at];
  const y = layout.middles[at];
  const x = axis.x(row.edge) + TAIL_GAP;
  const hasRoom = hasRoomForLabels(at, layout);
  const wanted = tailOf(row, isNarrow);
  // The layout has room for the text at each step. On the way, a passing lag may not fit.
  const tail = hasRoom && x + widest(wanted, 11, true) < layout.bendX ? wanted : [];
  if (hasRoom) p.text(0, y + 4, margin.labels[at], "ink", margin.size, { bold: 1 });
  tail.forEach((words, i) => p.text(x, y + (isNarrow ? 11 * i - 2 : 4), words, "ink", 11, { bold: row.lag > 0 }));
  drawOwner(p, at, [x + widest(tail, 11, row.lag > 0) + TAIL_GAP, y], frame, layout);
  drawRecords(p, row, y - tall / 2, layout);
}

// The label of the first log's flag explains the other flags. Without any flag, it may stand anywhere on the `line`.
function drawFlagLabel(p, rows, line, y, axis) {
  const [{ committed, flag, end }] = rows;
  const hasFlag = committed >= 0;
  if (!hasFlag && (end <= 0 || rows.some(row => row.committed >= 0))) return;
  const words = hasFlag ? `committed ${committed}` : "no commit yet";
  const wide = textWidth(words, 11);
  const x = line.take(axis.x(flag), wide, hasFlag && p.width < PHONE ? wide / 2 + 2 : Infinity);
  if (x) p.text(x, y - FLAG_LABEL_RISE, words, "ink-2", 11, CENTRED);
}

// The captions of the marks, and the flag's label, which shares a line with the first log's captions.
function drawNotes(p, rows, { axis, middles, tall, memberX, isDense, marked, isNarrow }) {
  const right = memberX - CELL_GAP;
  const above = at => middles[at] - tall / 2 - NOTE_RISE;
  const firstLine = lineOf(p, axis, right);
  const labelGoesFirst = !isNarrow && rows[0].committed >= 0; // otherwise, it gets the room that the captions leave
  if (labelGoesFirst) drawFlagLabel(p, rows, firstLine, above(0), axis);
  drawCaptions(p, isDense ? rows : [rows[0]], axis, above(0), right, firstLine);
  if (!isDense) rows.forEach((row, at) => marked[at] && drawCaptions(p, [row], axis, above(at), right));
  if (!labelGoesFirst) drawFlagLabel(p, rows, firstLine, above(0), axis);
}

export function pictureOf(state, width, moment, film) {
  const p = new Picture(width);
  if (state.chartCaptions) {
    const { margin } = layoutOf({ ...film, steps: film.points }, width);
    drawTimes(p, film.times, Math.ceil(moment.time), margin, originOf(state, film));
    return p;
  }
  const hasNames = !state.is_built_in && film.lanes.length <= MOST_NAMED_LOGS;
  const told = film.steps.find(({ sentence }, i) => sentence && i >= moment.index + moment.part);
  const layout = { ...layoutOf(film, width), hasNames, toldRows: told.rows };
  const frame = frameOf(moment, film.states);
  const room = width - layout.memberX;
  p.text(layout.memberX, HEADING_Y, fitting([`group ${film.group}`], room) || clipped(film.group, room, 12), "ink-2");
  frame.rows.forEach((row, at) => row.end >= 0 && drawRow(p, at, frame, layout));
  drawNotes(p, frame.rows, layout);
  if (!layout.isNarrow) p.text(0, HEADING_Y, "records", "ink-2", 11);
  frame.members.forEach(({ state }, at) => state && drawMember(p, at, frame, layout));
  frame.rows.forEach((_, at) => drawTravel(p, at, frame, layout));
  p.height = CAPTION + layout.height;
  if (hasChanges(film.times)) drawTimes(p, film.times, frame.time, layout.margin, originOf(state, film));
  p.height = Math.max(p.height, state.leastHeight ?? 0);
  return p;
}

const VIEW = { filmOf, pictureOf };

class Groups extends View {
  constructor(model, el) {
    super(model, el, ["film", "films", "scene"], VIEW);
  }

  get state() {
    return { ...super.state, leastHeight: this.leastHeight };
  }

  // Each scene gets the height of the tallest, so that the buttons never move.
  paint() {
    if (this.isBuiltIn && this.room && this.width !== this.painted?.width) {
      const films = Object.values(this.state.films).map(film => filmOf({ film }));
      this.leastHeight = Math.max(
        ...films.map(film => pictureOf(super.state, this.width, momentOf(film), film).height),
      );
    }
    super.paint();
  }

  // The scene in which a button acts on the group as it is now. It need not exist.
  sceneOf(what) {
    const [before, name] = this.state.scene.split(" ");
    const count = NAMES.indexOf(name) + (before === "join" ? 1 : 0);
    return `${what} ${NAMES[what === "join" ? count : count - 1]}`;
  }

  canDo(what) {
    return this.sceneOf(what) in this.state.films;
  }

  // At an end of the story, the button that has led there starts it again.
  startsAgain(what) {
    return !this.canDo(what) && this.state.scene.startsWith(what);
  }

  act(what) {
    if (this.canDo(what)) this.save({ scene: this.sceneOf(what) });
    else if (this.startsAgain(what)) this.save({ scene: FIRST_SCENE });
  }

  buildControls() {
    const buttons = Object.entries(ACTS).map(([what, verb]) => {
      const node = button("", () => this.act(what), { class: "mk-steady" });
      const show = () => {
        node.textContent = this.startsAgain(what) ? "start again" : `${verb} a consumer`;
        node.setAttribute("aria-disabled", !this.canDo(what) && !this.startsAgain(what));
      };
      return Object.assign(node, { show });
    });
    this.limit = element("small", { role: "status" });
    return [...buttons, this.limit];
  }

  showControls() {
    const atMost = this.canDo("join") ? "" : "The picture has room for four consumers.";
    this.limit.textContent = this.canDo("kill") ? atMost : "The story keeps its last consumer.";
  }
}

export default moduleOf(Groups, VIEW);
