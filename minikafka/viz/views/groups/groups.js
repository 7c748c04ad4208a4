// The first view of the group view: a group's members, and the logs whose positions and commits they hand over.

import { button, fitting, Picture, shortened, wrapped } from "../../widgets/drawing.js";
import { firstOrMore, FirstView, lastSentence, stillOf } from "../view.js";
import { between, CENTRED, clipped, duration, smooth, straightArrow } from "../view.shapes.js";
import { axesOf, commitPost, drawLog } from "../offsets/offsets.logs.js";
import { cross, notched } from "../../widgets/glyphs.js";
import detailed from "../../instruments/group_view/group_view.js";

const NAMES = "ABCD";
const LEFT = 104;
const TOP = 62;
const TALL = 28;
const STATES = {
  joining: ["wants to join", "joins"],
  killed: ["killed"],
  left: ["left the group", "left"],
  cut: ["was cut off", "cut off"],
  paused: ["was paused", "paused"],
  silent: ["stopped"],
  slow: ["polled too late", "too slow", "slow"],
  removed: ["removed", "out"],
};

export const filmOf = ({ film, films, scene }) => ({ ...(films?.[scene] ?? film), key: scene, from: 1 });

// Only a killed member is red. One that has gone in any other way is grey.
function drawMember(p, [name, state, count], x, wide) {
  const isKilled = state === "killed";
  const isGrey = !isKilled && state !== "member" && state !== "joining";
  const wordings = STATES[state] ?? (count ? [] : ["no partition", "has 0"]);
  const words =
    fitting(name.length > 1 ? [] : [`consumer ${name}`], wide - 12, 13, true) || clipped(name, wide - 8, 13, true);
  if (isGrey) p.rect(x + 1, 2, wide - 2, 22, { rx: 4, fill: "raised", stroke: "line" });
  else notched(p, x, 1, wide, { h: 24, isDead: isKilled });
  if (isKilled) cross(p, x + wide - 1, 6, 4);
  p.text(x + wide / 2 + 2, 18, words, isGrey ? "ink-3" : "ink", 13, { bold: 1, ...CENTRED });
  p.text(x + wide / 2, 38, fitting(wordings, wide + 6), isKilled ? "lost-text" : "ink-2", 12, CENTRED);
}

// Below the records before `limit`: who has read them. Neighbours with the same readers share a line.
function drawReaders(p, { cells }, { columns, wide, x }, y, limit) {
  const bands = [];
  columns.forEach((offset, i) => {
    const by = columns[i + 1] === offset + 1 && offset < limit ? (cells[offset]?.by ?? []) : [];
    if (`${bands.at(-1)?.by}` === `${by}`) bands.at(-1).room += wide;
    else bands.push({ by, left: x(offset), room: wide });
  });
  for (const { by, left, room } of bands.filter(({ by }) => by.length)) {
    const isAgain = by.length > 1;
    const twice =
      by.length === 2 ? [`read by ${by[0]}, and again by ${by[1]}`, "read twice", "twice"] : ["read again", "again"];
    const wordings = isAgain ? twice : [`read by ${by}`, `by ${by}`, clipped(by[0], room - 4, 11)];
    p.path(["M", left + 3, y + 1, "V", y + 4, "H", left + room - 3, "V", y + 1], { stroke: "read" });
    p.text(left + room / 2, y + 15, fitting(wordings, room, 11, isAgain), isAgain ? "ink" : "read-text", 11, {
      bold: isAgain,
      ...CENTRED,
    });
  }
}

// The position of a partition's latest owner.
function drawOwner(p, { owner, hold, next }, x, y, isKilled) {
  const [stroke, colour] =
    hold === "read" ? ["read", "read-text"] : isKilled ? ["lost", "lost-text"] : ["edge", "ink-2"];
  const room = p.width - x - 8;
  const doing = hold === "read" ? `reads ${next} next` : `${isKilled ? "died" : "stopped"} at ${next}`;
  const words = fitting(next < 0 ? [] : [`${owner} ${doing}`], room, 12, true) || clipped(owner, room, 12, true);
  if (next >= 0) straightArrow(p, x, y + 17, x, y + 2, stroke);
  p.text(x + 8, y + 15, words, colour, 12, { bold: 1 });
}

// Beside a log: how long nobody has read it, and its former owner, unless its records name that one.
function drawHandOver(p, { owner, former, hold, pause, lacks, cells }, { columns }, [x, top], hasPauses) {
  if (hold !== "read") return p.text(x, top + 18, "no reader", "ink", 12, { bold: 1 });
  const room = p.width - x;
  const isNamed = former === owner || columns.some(at => columns.includes(at + 1) && `${cells[at]?.by}` === former);
  if (former && !isNamed) p.text(x, top - 2, fitting([`was ${former}’s`, "moved"], room), "read-text", 12);
  if (!pause) return hasPauses && p.text(x, top + 18, fitting(["did not pause", "no pause"], room), "ink-2", 12);
  const time = duration(pause);
  const line = fitting([`had no ${lacks} for ${time}`], room);
  if (line) return p.text(x, top + 18, line, "ink-2", 12);
  p.text(x, top + 12, fitting([`had no ${lacks}`], room) || `no ${lacks}`, "ink-2", 12);
  p.text(x, top + 26, fitting([`for ${time}`, time], room), "ink-2", 12);
}

function pictureOf(_, width, { step, next, part }, film) {
  const p = new Picture(width);
  const axes = axesOf(film, LEFT, width - (width < 600 ? 70 : 146));
  const right = Math.max(...axes.map(({ x, wide }) => x(Infinity) + wide)) + 4;
  const pitch = film.lanes.length > 5 ? 57 : film.lanes.length > 4 ? 70 : 74;
  const slot = Math.min(128, (width - LEFT) / step.members.length);
  const hasPauses = step.rows.some(({ pause }) => pause);
  p.text(0, 13, "group", "ink-2", 12);
  p.text(0, 29, shortened(film.group, LEFT - 6, 14, true), "ink", 14, { bold: 1 });
  if (film.topic) p.text(0, 46, `topic ${shortened(film.topic, LEFT - 42)}`, "ink-2", 12);
  step.members.forEach((member, i) => member[1] && drawMember(p, member, LEFT + i * slot, slot - 8));
  step.rows.forEach((row, at) => {
    if (row.end < 0) return;
    const [axis, coming] = [axes[at], next.rows[at]];
    const top = TOP + at * pitch;
    const glided = (place, name) => between(place(row[name]), place(coming[name]), smooth(part));
    const isKilled = step.members.some(([name, state]) => name === row.owner && state === "killed");
    // Records arrive while the picture moves, so that no position passes the log's end.
    const end = Math.ceil(between(row.end, coming.end, smooth(part)));
    drawLog(p, { ...row, end, cells: { ...coming.cells, ...row.cells } }, axis, top, TALL);
    drawReaders(p, row, axis, top + TALL, row.next);
    drawHandOver(p, row, axis, [right, top], hasPauses && row.former);
    if (row.owner) drawOwner(p, row, glided(axis.middle, "next"), top + TALL, isKilled);
    p.text(0, top + 8, shortened(film.lanes[at].name, LEFT - 6, 14, true), "ink", 14, { bold: 1 });
    if (row.committed < 0) return p.text(0, top + 24, "no commit yet", "ink-2", 12);
    commitPost(p, glided(axis.edge, "committed"), top + TALL, top - 12);
    commitPost(p, 9, top + 26, top + 13);
    const wordings = ["committed ", "commit ", ""].map(word => word + row.committed);
    p.text(14, top + 24, fitting(wordings, LEFT - 14), "commit-text", 12);
    const lag = row.readable - row.committed; // from the commit, as in kafka-consumer-groups.sh
    if (lag > 0) p.text(0, top + 39, fitting([`group lag ${lag}`, `lag ${lag}`], LEFT), "ink-2", 12);
  });
  const lines = wrapped(step.why ?? "", width, 13);
  p.height = TOP + (film.lanes.length - 1) * pitch + TALL + 28;
  lines.forEach((line, i) => p.text(0, p.height + 14 + i * 16, line, "ink", 13));
  p.height += 2 + 16 * Math.max(width < 600 ? 2 : 1, wrapped(film.steps.at(-1).why, width, 13).length);
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Groups extends FirstView {
  constructor(model, el) {
    super(model, el, ["film", "films", "scene", "scenes"], VIEW);
  }

  // The scene in which a button acts on the group as it is now. It need not exist.
  sceneOf(what) {
    const [before, name] = this.state.scene.split(" ");
    const count = NAMES.indexOf(name) + (before === "join" ? 1 : 0);
    return `${what} ${NAMES[what === "join" ? count : count - 1]}`;
  }

  buildControls() {
    return Object.entries({ join: "add", leave: "stop", kill: "kill" }).map(([what, verb]) => {
      const node = button(`${verb} a consumer`, () => {
        const scene = this.sceneOf(what);
        const story = this.state.scenes[scene];
        if (story)
          this.save({ scene, story }); // "more" draws the story, and may have no kernel
        else this.say(what === "join" ? "The picture has room for four consumers." : "Add a consumer first.");
      });
      const show = () => node.setAttribute("aria-disabled", !this.state.scenes[this.sceneOf(what)]);
      return Object.assign(node, { show });
    });
  }
}

export default firstOrMore(Groups, { group_view: detailed });
