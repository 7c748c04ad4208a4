// A group's members, and the logs whose positions and commits they hand over.

import { button, element, fitting, Picture, textWidth, thousands, whole } from "../../widgets/drawing.js";
import { firstOrMore, lastSentence, stillOf, View } from "../view.js";
import { momentOf } from "../view.motion.js";
import { between, CENTRED, clipped, shortNames, smooth } from "../view.shapes.js";
import {
  axisOf,
  CAPTION,
  commitPost,
  countOf,
  drawCaptions,
  drawLog,
  drawMarks,
  lineOf,
  marginOf,
  MARKER,
  marksOf,
  nameOfLane,
  sizeOf,
  strongOf,
  widest,
} from "../offsets/offsets.logs.js";
import { drawTimes, EVENTS } from "./groups.time.js";
import { DEAD, whoLook } from "../../widgets/glyphs.js";
import detailed from "../../instruments/group_view/group_view.js";

const NAMES = "ABCD";
const FIRST_SCENE = "join C";
const ACTS = { join: "add", leave: "stop", kill: "kill" };
const HEIGHT = 190; // for all logs
const DASHED = { stroke_dasharray: "3 4", stroke_width: 1.2 };

export const filmOf = ({ film, films, scene }) => ({ ...(films?.[scene] ?? film), key: scene, from: 1 });

// The clock of the built-in story begins when its group has formed, as it does in "more".
const originOf = ({ is_built_in }, { times }) => (is_built_in ? times.since : 0);

// A member without a partition is idle if every partition has a reader. Otherwise, it may still get one.
function stateOf([, state, count], rows) {
  if (state === "unplugged") return "offline";
  if (state !== "member") return EVENTS[state] ?? state;
  if (count) return "";
  return rows.every(row => row.hold === "read") ? "idle" : "waiting";
}

// The lines of text at the end of a log. Without a commit, there is no group lag.
function tailOf(row, isNarrow) {
  const unread = row.committed < 0 && countOf(row.stripes.filter(it => it.mark === "unread"));
  const words = row.lag
    ? ["group", `lag ${thousands(row.lag)}`]
    : unread
      ? [thousands(unread), row.verb === "read" ? "unread" : "unfetched"]
      : [];
  const size = row.end > row.records.length && `${sizeOf(row)} in log`;
  return isNarrow ? words : [[size, words.join(" ")].filter(Boolean).join(" · ")];
}

// From left to right: the names, the logs, their lags, the lines that bend towards the owners, and the members.
function layoutOf({ lanes, steps, group }, width, hasNames) {
  const { rows, members } = steps.at(-1);
  const isNarrow = width < 500;
  const margin = marginOf(lanes.map(nameOfLane), width);
  const fullNames = members.map(([name]) => name);
  const names = shortNames(fullNames, width * (isNarrow ? 0.22 : 0.3), 12, true);
  const more = steps.some(step => step.members.some(([, state]) => state === "disconnected")) ? 24 : 0;
  const box = isNarrow
    ? Math.max(50 + more, widest(names, 12, true)) + 22
    : Math.max(widest(names, 12, true) + 90 + more, Math.min(width / 5, textWidth(group) + 1));
  const memberX = width - box;
  const bendX = memberX - (isNarrow ? 14 : 64);
  const count = Math.max(...lanes.map(({ end }) => end));
  const tails = steps.flatMap(step => step.rows).flatMap(row => tailOf(row, isNarrow));
  const axis = axisOf(count, margin.left, bendX - widest(tails, 11, true) - 14, 120);

  // If a caption over each marked log would need too much room, the first line has them all.
  const marked = rows.map((row, at) => at > 0 && marksOf(row).length > 0);
  const isDense = marked.filter(Boolean).length > 3;
  const extra = isDense ? 0 : marked.filter(Boolean).length * (CAPTION - 6);
  const pitch = Math.min(lanes.length > 2 ? 33 : 46, isNarrow ? 30 : (HEIGHT - extra) / lanes.length);
  const logsHeight = pitch * lanes.length + extra;
  const height = Math.max(logsHeight, isNarrow ? members.length * 36 : Math.min(HEIGHT, members.length * 29));
  const stride = (height - extra) / lanes.length;
  const tall = pitch * 0.72;
  let y = CAPTION - stride / 2 - 4;
  const middles = marked.map(isMarked => (y += stride + (isMarked && !isDense ? CAPTION - 6 : 0)));
  const slot = height / members.length;
  const memberY = at => (members.length === lanes.length ? middles[at] : CAPTION - 4 + (at + 0.5) * slot);
  const across = { margin, axis, bendX, memberX, names, isNarrow, hasNames };
  return { ...across, tall, stride, middles, slot, memberY, height, isDense, marked };
}

// Only a member that reads is filled. The others keep their colour in a stripe, because their records still have it.
function drawMember(p, member, at, rows, { names, memberX: x, memberY, slot, isNarrow }) {
  const [, state, count, colour] = member;
  const words = stateOf(member, rows);
  const isKilled = state === "killed" || state === "disconnected";
  const tall = Math.min(isNarrow ? 31 : 27, slot * 0.88);
  const y = memberY(at);
  const hollow = { fill: "surface", ...(isKilled ? DEAD : { stroke: "edge", ...DASHED }) };
  const tone = isKilled ? "lost-text" : "ink";
  p.rect(x, y - tall / 2, p.width - x - 1, tall, { rx: 5, ...(count ? whoLook(colour) : hollow) });
  p.rect(x, y - tall / 2, 7, tall, { rx: 3, fill: strongOf(colour) });
  p.text(x + 12, y + (isNarrow && words ? -2 : 4), names[at], "ink", 12, { bold: 1 });
  if (isNarrow) p.text(x + 12, y + 11, words, tone, 11);
  else p.text(p.width - 9, y + 4, words, tone, 12, { text_anchor: "end" });
}

// The line from a log to its owner. It is dashed if the owner has gone, and nobody has taken over.
// The last box stands for the owners that have none.
function drawOwner(p, { owner, hold }, members, [x, y], { bendX, memberX, memberY, tall }) {
  const at = members.findIndex(([name], i) => name === owner || i === members.length - 1);
  const [, state, , colour] = members[at];
  if (!owner || (!hold && state !== "left")) return;
  const half = (bendX + memberX) / 2;
  const curve = ["C", half, y, half, memberY(at), memberX, memberY(at)];
  const look = hold === "read" ? { stroke_width: Math.min(2.5, tall / 5) } : DASHED;
  p.path(["M", Math.min(x, bendX), y, "H", bendX, ...curve], { stroke: strongOf(colour), ...look });
}

function drawRow(p, at, { step, next, part }, layout) {
  const { axis, tall, margin, stride, isNarrow, hasNames } = layout;
  const row = step.rows[at];
  const y = layout.middles[at];
  const top = y - tall / 2;
  const x = axis.x(row.end) + 7;
  // If only some logs have room for their labels, the one with the largest group lag is among them.
  const lags = step.rows.map(it => it.lag);
  const hasRoom = (at - lags.indexOf(Math.max(...lags))) % Math.ceil(12 / stride) === 0;
  const tail = hasRoom ? tailOf(row, isNarrow) : [];
  const hasName = ({ mark = "unread" }) => (mark === "marker" ? axis.wide >= MARKER : hasNames || mark !== "unread");
  if (hasRoom) p.text(0, y + 4, margin.labels[at], "ink", margin.size, { bold: 1 });
  tail.forEach((words, i) => p.text(x, y + (isNarrow ? 11 * i - 2 : 4), words, "ink", 11, { bold: row.lag > 0 }));
  drawOwner(p, row, step.members, [x + widest(tail, 11, row.lag > 0) + 7, y], layout);
  drawLog(p, row, axis, [top, tall], { hasName });
  drawMarks(p, row, axis, top - Math.min(3, tall / 8));
  const coming = Math.min(row.end, next.rows[at].committed);
  if (row.committed >= 0) commitPost(p, axis.x(between(row.committed, coming, smooth(part))), top + tall, top);
}

// The captions of the marks. The first log's flag has a label too, which explains the other flags.
// In a narrow picture, the captions take their places first, and the label may find none at its flag.
function drawNotes(p, rows, { axis, middles, tall, memberX, isDense, marked, isNarrow }) {
  const yOf = at => middles[at] - tall / 2 - 3;
  const line = lineOf(p, axis, memberX - 4);
  const [{ committed, end }] = rows;
  const hasNone = end > 0 && rows.every(row => row.committed < 0);
  const words = hasNone ? "no commit yet" : `committed ${committed}`;
  const wide = textWidth(words, 11);
  const early = !isNarrow && committed >= 0 && line.take(axis.x(committed), wide);
  const parts = isDense ? [rows] : rows.map((row, at) => (!at || marked[at] ? [row] : []));
  parts.forEach((part, at) => drawCaptions(p, part, axis, yOf(at), memberX - 4, at ? undefined : line));
  if (!isNarrow) p.text(0, 13, "records", "ink-2", 11);
  const x = early || line.take(axis.x(committed), wide, hasNone ? Infinity : wide / 2 + 2);
  if (x && (hasNone || committed >= 0)) p.text(x, yOf(0) - 7, words, "ink-2", 11, CENTRED);
}

function pictureOf(state, width, moment, film) {
  const p = new Picture(width);
  const layout = layoutOf(film, width, !state.is_built_in && film.lanes.length <= 4);
  const { rows, members } = moment.step;
  const room = width - layout.memberX;
  p.text(layout.memberX, 13, fitting([`group ${film.group}`], room) || clipped(film.group, room, 12), "ink-2");
  rows.forEach((row, at) => row.end >= 0 && drawRow(p, at, moment, layout));
  drawNotes(p, rows, layout);
  members.forEach((member, at) => member[1] && drawMember(p, member, at, rows, layout));
  p.height = CAPTION + layout.height;
  drawTimes(p, film.times, moment.time, layout.margin, originOf(state, film));
  p.height = Math.max(p.height, state.leastHeight ?? 0);
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Groups extends View {
  constructor(model, el) {
    super(model, el, ["film", "films", "scene", "scenes"], VIEW);
  }

  get state() {
    return { ...super.state, leastHeight: this.leastHeight };
  }

  // Each scene gets the height of the tallest, so that the buttons never move.
  paint() {
    if (this.isBuiltIn && this.room && this.width !== this.painted?.width) {
      const heightOf = film => pictureOf(super.state, this.width, momentOf(film), film).height;
      this.leastHeight = Math.max(...Object.values(this.state.films).map(heightOf));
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
    return this.sceneOf(what) in this.state.scenes;
  }

  // "more" draws the story, and may have no kernel.
  act(what) {
    const scene = this.canDo(what) ? this.sceneOf(what) : FIRST_SCENE;
    this.save({ scene, story: this.state.scenes[scene] });
  }

  // A kernel undoes the acts from an earlier "more", but it may be busy or gone.
  handOver({ time }) {
    const { scene, scenes } = this.state;
    if (this.isBuiltIn && !this.isLive && this.model.get("story").canUndo) this.save({ story: scenes[scene] });
    return whole((time - originOf(this.state, this.motion.film)) / 1e3);
  }

  buildControls() {
    const buttons = Object.entries(ACTS).map(([what, verb]) => {
      const node = button("", () => this.act(what), { class: "mk-steady" });
      const show = () => (node.textContent = this.canDo(what) ? `${verb} a consumer` : "start again");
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

export default firstOrMore(Groups, { group_view: detailed });
