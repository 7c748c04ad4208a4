// The first view of the group view: who reads each partition, and how many records wait meanwhile.

import { button, fitting, Picture, textWidth } from "../../widgets/drawing.js";
import { firstOrMore, FirstView, stillOf } from "../first.js";
import { between, CENTRED, pointAlong, READ, straightArrow } from "../view.shapes.js";
import { cross, DEAD, GROUNDS, notched, ruler } from "../../widgets/glyphs.js";
import detailed from "../../instruments/group_view/group_view.js";
import { inSeconds, longestUnread, stepAt, totalLag } from "../../instruments/group_view/group_view.picture.js";

const NAMES = "ABCD";
const LEFT = 92;
const CHART_TOP = 292;
const CHART_BOTTOM = 340;
const TRAVEL_MS = 300;
const partitionY = index => 58 + index * 58;
const memberY = name => 46 + NAMES.indexOf(name) * 47;

// What has happened in a scene, and when. A time is undefined if that has not happened.
function factsOf({ scenes, scene }) {
  const [what, name] = scene.split(" ");
  const { lanes, end } = scenes[scene];
  const [lane] = lanes;
  const states = lane.members.find(member => member.name === name)?.states.filter(([at]) => at > 0) ?? [];
  const changes = lane.partitions.flatMap(({ owners }) => owners.filter(([at]) => at > 0));
  const last = state =>
    changes
      .filter(step => step[2] === state)
      .map(([at]) => at)
      .sort((a, b) => b - a)[0];
  const acted = states[0]?.[0] ?? 0;
  const isSilent = states[0]?.[1] === "dead";
  const expelled = isSilent ? states.find(([, state]) => state === "gone")?.[0] : undefined;
  const deed = {
    join: "joins",
    kill: "is killed",
    leave: isSilent ? "stops, and tells nobody" : "stops, and tells the group",
  }[what];
  const lags = lane.partitions.flatMap(({ lag }) => lag.map(([at]) => at)).sort((a, b) => a - b);
  const curve = lags.map(at => [at, totalLag(lane, at)]);
  return {
    what,
    name,
    lane,
    end,
    acted,
    isSilent,
    expelled,
    deed,
    curve,
    revoked: last("revoked"),
    assigned: last("read"),
  };
}

export function sentenceOf(state) {
  const { what, name, lane, end, acted, isSilent, expelled, curve } = factsOf(state);
  const cause = {
    join: `${name} has joined.`,
    kill: `${name} was killed.`,
    leave: isSilent ? `${name} has stopped, but told nobody.` : `${name} has stopped, and told the group.`,
  }[what];
  const wait = expelled
    ? `The group went on without it after ${inSeconds(expelled - acted)}.`
    : "The group still waits for it.";
  const moves = lane.partitions.flatMap(({ owners }, index) => {
    const [, owner] = owners.at(-1);
    return owner === stepAt(owners, 0)[1] ? [] : [`partition ${index} to ${owner || "nobody"}`];
  });
  const unread = longestUnread(lane, end);
  const most = Math.max(...curve.map(([, lag]) => lag));
  return [
    cause,
    isSilent && wait,
    moves.length ? `The rebalance gave ${moves.join(", and ")}.` : "No partition changed hands.",
    `A partition had no reader for ${unread < 100 ? `${unread} ms` : inSeconds(unread)}, and the lag reached ${most}.`,
  ]
    .filter(Boolean)
    .join(" ");
}

// The moments of a scene, as [progress, ms]. A rebalance takes milliseconds, so the motion slows down for it.
function momentsOf({ acted, expelled, revoked, assigned, end }) {
  const times = [...new Set([acted - 1, acted, expelled, revoked, assigned, end])]
    .filter(Boolean)
    .sort((a, b) => a - b);
  let sum = 0;
  const lengths = times.map((ms, i) => (sum += i < 2 ? i * 200 : 900 + (ms - times[i - 1]) / 4));
  return { ms: sum, moments: times.map((ms, i) => [lengths[i] / sum, ms]) };
}

function motionOf(state) {
  const { ms, moments } = momentsOf(factsOf(state));
  return { key: state.scene, ms, steps: moments.slice(0, -1).map(([progress]) => progress) };
}

function timeAt(facts, progress) {
  const { moments } = momentsOf(facts);
  const i = moments.findLastIndex(([from]) => from <= progress);
  const [[from, since], [to, until] = [2, since]] = moments.slice(i);
  return between(since, until, (progress - from) / (to - from));
}

// What the group is doing at the time `now`: wordings, the longest first.
function phaseOf({ what, name, lane, acted, isSilent, expelled }, now) {
  const owners = lane.partitions.map(({ owners }) => stepAt(owners, now));
  const isGivenUp = lane.members.some(member => member.name !== name && stepAt(member.states, now)?.[1] === "joining");
  if (now < acted) return [];
  if (isGivenUp)
    return ["Rebalance: all give up their partitions, and get new ones", "Rebalance: all give up their partitions"];
  if (isSilent && !(now >= expelled))
    return [
      `The group does not know that ${name} is gone. It waits for a heartbeat`,
      `The group waits for ${name}’s heartbeat`,
    ];
  const isOver = owners.every(([at, , state]) => at > 0 && state === "read");
  if (isOver) return ["Each partition has one reader again"];
  return [`${name} ${what === "join" ? "has asked to join" : "is out of the group"}, so a rebalance begins`];
}

// A partition with its waiting records, and the arrow to its reader.
function drawPartition(p, { owners, lag }, index, now, isMoving) {
  const y = partitionY(index);
  const right = p.width * 0.5;
  const waiting = stepAt(lag, now)[1];
  const most = Math.max(...lag.filter(([at]) => at <= now).map(([, count]) => count));
  const wide = (right - LEFT - 8) / Math.max(15, most);
  p.text(0, y - 1, `partition ${index}`, "ink", 14, { bold: 1 });
  p.text(0, y + 16, `lag ${waiting}`, "ink-2", 13);
  p.rect(LEFT, y - 18, right - LEFT, 36, { rx: 6, fill: "raised", stroke: "edge" });
  if (most > 2 && waiting < 2)
    p.text(LEFT + 10, y + 5, fitting([`up to ${most} have waited here`], right - LEFT - 30, 13), "ink-2", 13);
  for (let i = 1; i <= waiting; i++) p.rect(right - 3 - i * wide, y - 12, wide - 3, 24, { rx: 3, ...GROUNDS.landing });

  const [, owner, state] = stepAt(owners, now);
  const [, first] = stepAt(owners, 0);
  const path = [
    [right + 4, y],
    [p.width * 0.68 - 4, memberY(owner)],
  ];
  if (state === "dead") p.line(...path.flat(), DEAD);
  if (state === "read") straightArrow(p, ...path.flat(), "read", { stroke_width: owner === first ? 2 : 3.5 });
  const note = { bold: 1, halo: "surface" };
  if (state !== "read") p.text(right + 8, y + 19, "no reader", state === "dead" ? "lost-text" : "ink", 13, note);
  else if (owner !== first) p.text(right + 8, y + 19, `was ${first}’s`, "read-text", 13, note);
  lag.forEach(([at, count], i) => {
    const part = (now - at) / TRAVEL_MS;
    if (!isMoving || state !== "read" || !(count < lag[i - 1]?.[1]) || part <= 0 || part >= 1) return;
    const [x, y] = pointAlong(path, part);
    p.rect(x - 7, y - 9, 14, 18, { rx: 3, ...READ });
  });
}

function drawMember(p, { name, states }, { what, lane, acted }, now) {
  const state = stepAt(states, now)?.[1];
  if (!state) return;
  const x = p.width * 0.68;
  const y = memberY(name);
  const wide = p.width < 640 ? 40 : 112;
  const isOut = state !== "member" && state !== "joining";
  const hasPartition = lane.partitions.some(({ owners }) => stepAt(owners, now)[1] === name);
  const gone = what === "kill" ? "killed" : "stopped";
  const wordings = {
    member: hasPartition ? [] : ["idle: no partition", "idle"],
    joining: ["waits for partitions", "waits"],
    dead: [`${gone} ${inSeconds(now - acted)} ago`, gone],
  }[state] ?? [gone];
  notched(p, x, y - 17, wide, { h: 34, isDead: isOut });
  p.text(x + wide / 2 + 2, y + 5, fitting([`consumer ${name}`, name], wide, 14), "ink", 14, { bold: 1, ...CENTRED });
  if (isOut) cross(p, x + wide, y - 15, 5);
  p.text(x + wide + 8, y + 5, fitting(wordings, p.width - x - wide - 8, 13), isOut ? "lost-text" : "ink-2", 13);
}

// The lag of all partitions until the time `now`, with the events that explain it.
function drawChart(p, { name, end, acted, isSilent, expelled, assigned, deed, curve }, now) {
  const x = ms => between(LEFT, p.width - 16, ms / end);
  const top = Math.max(15, ...curve.map(([, lag]) => lag));
  const y = lag => between(CHART_BOTTOM, CHART_TOP, lag / top);
  const past = curve.filter(([at]) => at <= now);
  const outline = past.flatMap(([at, lag]) => ["H", x(at), "V", y(lag)]);
  p.text(0, CHART_BOTTOM - 24, "total lag", "ink", 14, { bold: 1 });
  p.path(["M", x(0), y(0), ...outline, "H", x(now), "V", y(0)], { fill: "write-soft", stroke: "write" });
  const marks = [
    [acted, `${name} ${deed}`],
    [expelled, `the group goes on without ${name}`],
    [assigned, "partitions shared out"],
  ];
  marks
    .filter(([at]) => at <= now)
    .forEach(([at, words], row) => {
      const labelY = CHART_TOP - 44 + row * 15;
      const isLeft = x(at) + textWidth(words, 13) > p.width || at === expelled;
      p.line(x(at), labelY - 10, x(at), CHART_BOTTOM, { stroke: "ink-2", stroke_dasharray: "2 3" });
      p.text(x(at) + (isLeft ? -5 : 5), labelY, words, "ink", 13, {
        halo: "surface",
        text_anchor: isLeft ? "end" : "start",
      });
    });
  if (isSilent && now > acted) {
    const wordings = [`the group waits for ${name}’s heartbeats`, "waits for heartbeats"];
    const words = fitting(wordings, x(expelled ?? end) - x(acted) - 10, 13, true);
    ruler(p, x(acted), x(Math.min(now, expelled ?? end)), CHART_TOP - 8);
    p.text(x(acted) + 5, CHART_TOP + 8, words, "ink", 13, { bold: 1, halo: "surface" });
  }
  const [peakAt, peak] = past.reduce((most, step) => (step[1] > most[1] ? step : most));
  if (peak > 2) p.text(x(peakAt) + 14, y(peak) + 10, `peak ${peak}`, "write-text", 14, { bold: 1, halo: "surface" });
  p.line(x(0), CHART_BOTTOM, x(end), CHART_BOTTOM, { stroke: "edge" });
  for (let ms = 0; ms <= end; ms += 2000) p.text(x(ms), CHART_BOTTOM + 16, `${ms / 1000} s`, "ink-2", 12, CENTRED);
}

function pictureOf(state, width, progress = 1) {
  const p = new Picture(width);
  const facts = factsOf(state);
  const now = timeAt(facts, progress);
  p.text(
    LEFT,
    16,
    fitting(["records that wait for the group", "waiting records"], width * 0.55 - LEFT, 13),
    "ink-2",
    13,
  );
  p.text(width * 0.68, 16, "one group", "ink-2", 13);
  facts.lane.partitions.forEach((partition, index) => drawPartition(p, partition, index, now, progress < 1));
  for (const member of facts.lane.members) drawMember(p, member, facts, now);
  p.text(LEFT, 226, fitting(phaseOf(facts, now), width - LEFT, 14, true), "ink", 14, { bold: 1 });
  drawChart(p, facts, now);
  p.height = CHART_BOTTOM + 22;
  return p;
}

const VIEW = { pictureOf, sentenceOf, motionOf };
export const still = state => stillOf(VIEW, state);

class Groups extends FirstView {
  constructor(model, el) {
    super(model, el, ["scene"], VIEW);
  }

  get state() {
    return { scenes: this.model.get("scenes"), scene: this.model.get("scene") };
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

export default firstOrMore(Groups, detailed);
