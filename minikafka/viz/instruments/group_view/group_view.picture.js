// The picture of the group view. Times are milliseconds; viz/instruments/group_view/group_history.py explains the data.
//
//                    C joins      B is killed              acts, the same for all lanes
//     eager        |generation 2        |g3                 one lane per protocol, with generations
//     orders-0   A────┤░ A────────┃────────┤░ A────    0   A reads 0 1
//     orders-1   B────┤░ B────✕▒▒▒┃▒▒▒▒▒▒▒▒░░ C────   ▬7   B was killed 2.0 s ago
//                the whole run    playhead           lag and members at the playhead
//
// A lane that is shown alone also gets a row per member, and a chart of the lag.

import { fitting, Picture, plural, shortened, textWidth, whole } from "../../widgets/drawing.js";
import { cross, DEAD, diamond, notched, parked, ruler, whoLook } from "../../widgets/glyphs.js";

const SILENT = ["dead", "disconnected"]; // the group has not missed such a member yet

const LANE_HEAD = 22;
const LANE_GAP = 4;
const ACT_ROW = 14;
const TIME_AXIS = 18;
const LAG_CHART = 44;
const BEAT_SHOWN_MS = 250;

// ---- reading a story -----------------------------------------------------------------------------

export const stepAt = (steps, time) => steps.findLast(([at]) => at <= time);
export const inSeconds = ms => `${(ms / 1000).toFixed(1)} s`;
const lengthText = ms => (ms < 1000 ? `${ms} ms` : inSeconds(ms));
const isUnread = state => state !== "read" && state !== "slow";
const indexOfPartition = ({ name }) => name.slice(name.lastIndexOf("-") + 1);
export const totalLag = (lane, time) => lane.partitions.reduce((sum, { lag }) => sum + stepAt(lag, time)[1], 0);
const stateOf = (member, time) => stepAt(member.states, time)?.[1];
const memberOf = (lane, name) => lane.members.find(each => each.name === name);
// The word for a state. A dead member was "killed" or "stopped", as in the view `Groups`.
const wordFor = (member, state, time) => (state === "dead" ? (stepAt(member.deaths, time)?.[1] ?? state) : state);

// Steps as [from, until, …values], excluding zero-length ones.
const spansOf = (steps, end) =>
  steps
    .map(([at, ...values], i) => [at, Math.min(end, steps[i + 1]?.[0] ?? end), ...values])
    .filter(([from, until]) => until > from);

// The periods when a partition had no live owner, longest first.
function gapsOf(lane, end) {
  return lane.partitions
    .flatMap((partition, row) =>
      spansOf(partition.owners, end)
        .filter(([, , , state]) => isUnread(state))
        .map(([from, until, member, state]) => ({ from, until, member, state, partition, row })),
    )
    .sort((a, b) => b.until - b.from - (a.until - a.from));
}

// A partition's longest time from one live owner to the next. The time before its first owner does not count.
function pauseOf({ owners }, end) {
  const lengths = owners.map(([from, , state], i) => {
    const next = owners.slice(i).find(step => !isUnread(step[2]));
    return state === "new" ? 0 : (next?.[0] ?? end) - from;
  });
  return Math.max(...lengths);
}

export const longestUnread = (lane, end) => Math.max(...lane.partitions.map(partition => pauseOf(partition, end)));

// The playhead starts in the longest gap. It would hide a short one, so it then starts after it.
export function firstInstant({ lanes, end }) {
  const gap = gapsOf(lanes[0], end).find(({ state }) => state !== "new");
  if (!gap) return whole(end / 4);
  const length = gap.until - gap.from;
  return whole(length < end / 20 ? Math.min(end, gap.until + end / 6) : gap.from + length * 0.75);
}

// Alternative labels for a member's current activity, longest first.
function activityOf(lane, member, time) {
  const [since, state] = stepAt(member.states, time);
  const owned = lane.partitions.filter(({ owners }) => stepAt(owners, time)[1] === member.name);
  const numbers = owned.map(indexOfPartition).join(", ");
  const reads = `${owned.length === 1 ? "owns partition" : "owns partitions"} ${numbers}`;
  const gap = member.pollGaps.find(([from, until]) => from <= time && time <= until);
  if (state === "gone") return ["is gone"];
  const word = wordFor(member, state, time);
  if (SILENT.includes(state))
    return [`${word === "killed" ? "was " : ""}${word} ${inSeconds(time - since)} ago`, word, "is away"];
  if (state === "removed") return ["is out of the group", "is out"];
  if (gap) return [`polled ${inSeconds(time - gap[0])} ago`, "is busy"];
  if (state === "joining")
    return owned.length ? [`rejoins, ${reads}`, "rejoins"] : ["is waiting for the others", "waits"];
  return owned.length
    ? [reads, `owns ${plural(owned.length, "partition")}`, `owns ${owned.length}`]
    : ["has no partition", "is idle"];
}

export function describeLane(lane, time, end) {
  const members = lane.members
    .filter(member => stateOf(member, time))
    .map(member => `${member.name} ${activityOf(lane, member, time)[0]}`);
  return `${lane.name}: the longest pause of a partition is ${lengthText(longestUnread(lane, end))}. At ${inSeconds(time)}: ${[...members, `lag ${totalLag(lane, time)}`].join("; ")}.`;
}

// Remarks about this run: at most one of each kind, with its call-out position.
export function remarksOn(lanes, end) {
  const found = new Map();
  lanes.forEach((lane, index) => {
    const add = (kind, { from, until, row }, first, rest) =>
      found.has(kind) || found.set(kind, { kind, index, row, from, until, first, rest });
    const gaps = gapsOf(lane, end),
      length = gap => lengthText(gap.until - gap.from);
    const ownerAt = (gap, time) => stepAt(gap.partition.owners, time)[1];
    const revoked = gaps.filter(gap => gap.state === "revoked" && ownerAt(gap, gap.until));
    const returns = gap => gap.from > 0 && ownerAt(gap, gap.from - 1) === ownerAt(gap, gap.until);
    const needless = revoked.find(returns),
      moved = revoked.find(gap => !returns(gap));
    const dead = gaps.find(gap => SILENT.includes(gap.state));
    const late = gaps.find(
      gap => gap.state === "lost" && gap.from > 0 && stepAt(gap.partition.owners, gap.from - 1)[2] === "slow",
    );
    if (dead)
      add(
        "dead",
        dead,
        `${dead.member} is ${wordFor(memberOf(lane, dead.member), dead.state, dead.from)} but keeps its partitions`,
        `for ${length(dead)}: the group waits for its heartbeats.`,
      );
    if (needless)
      add(
        "needless",
        needless,
        `${ownerAt(needless, needless.until)} gives up ${needless.partition.name}`,
        `and gets it back ${length(needless)} later (${lane.name}).`,
      );
    else if (moved)
      add(
        "moved",
        moved,
        "Only partitions that move are revoked",
        `(${lane.name}). ${moved.partition.name} reaches ${ownerAt(moved, moved.until)} after ${length(moved)}.`,
      );
    if (late)
      add(
        "late",
        late,
        `${ownerAt(late, late.from - 1)} polls too late`,
        "and loses its partitions, despite sending heartbeats.",
      );
  });
  return [...found.values()];
}

// ---- layout ----------------------------------------------------------------------------------------

// Compute the layout. Rows shrink so that the picture fits into `maxHeight`, as far as text allows.
// Before "more", a single protocol has no name, and the lag has no chart.
export function layOutGroup(story, lanes, width, maxHeight, isBrief = false) {
  const isWide = width >= 640,
    isAlone = lanes.length === 1;
  const left = isWide ? 92 : 24,
    right = width - (isWide ? 206 : 30);
  const x = time => left + ((right - left) * time) / (story.end || 1);
  const taken = [],
    acts = story.acts.map(([at, what, words]) => {
      const w = textWidth(words, 11) + 8,
        start = Math.min(x(at), width - w);
      let level = taken.findIndex(until => until <= start);
      if (level < 0) level = taken.length;
      taken[level] = start + w;
      return { at, what, words, start, level };
    });
  const partitions = lanes[0].partitions.length,
    members = lanes[0].members.length;
  const rows = isAlone ? partitions + members : Math.max(partitions, isWide ? members : 0);
  const top = taken.length * ACT_ROW + 2,
    head = isWide ? LANE_HEAD : LANE_HEAD + 18;
  const extra = head + LANE_GAP + (isAlone ? (isBrief ? 0 : LAG_CHART) + 3 * LANE_GAP : 0);
  const row = Math.max(
    12,
    Math.min(isAlone ? 24 : 20, Math.floor(((maxHeight - top - TIME_AXIS) / lanes.length - extra) / rows)),
  );
  const laneHeight = extra + rows * row,
    laneTop = index => top + index * laneHeight;
  const partitionTop = (index, i) => laneTop(index) + head + i * row;
  const memberTop = (index, i) =>
    isAlone ? partitionTop(index, partitions + i) + 2 * LANE_GAP : partitionTop(index, i);
  const bottom = laneTop(lanes.length);
  return {
    story,
    lanes,
    width,
    isWide,
    isAlone,
    isBrief,
    left,
    right,
    x,
    acts,
    top,
    row,
    bottom,
    laneTop,
    partitionTop,
    memberTop,
    height: bottom + TIME_AXIS,
    remarks: remarksOn(lanes, story.end),
  };
}

// The name of the member that is drawn at this point, if there is one.
export function memberAt(layout, px, py) {
  const { lanes, story, left, right, row, isAlone, isWide } = layout,
    isIn = top => py >= top && py < top + row;
  for (const [index, lane] of lanes.entries()) {
    const member = lane.members.find((_, i) => isIn(layout.memberTop(index, i)));
    if (member && (isAlone || (isWide && px > right))) return member.name;
    const partition = lane.partitions.find((_, i) => isIn(layout.partitionTop(index, i)));
    if (partition && px >= left && px <= right)
      return stepAt(partition.owners, ((px - left) / (right - left)) * story.end)[1];
  }
  return "";
}

// ---- symbols -----------------------------------------------------------------------------------------

export function ownerBar(p, x, y, w, h, member, state, { isChosen = false, colour = 1, word = state } = {}) {
  if (!member) return p.hatch(x, y, w, h, "ink-2", 4);
  const { fill, stroke } = whoLook(colour);
  const isSilent = SILENT.includes(state);
  const look = {
    read: { fill, stroke },
    slow: { fill: "surface", stroke, stroke_dasharray: "5 2" },
    dead: { fill: "lost-soft", stroke: "lost", stroke_dasharray: "2 2" },
  }[isSilent ? "dead" : state];
  p.rect(x, y, w, h, { rx: 2, stroke_width: 0.8, ...look, ...(isChosen ? { stroke: "ink", stroke_width: 1.8 } : {}) });
  const words =
    fitting(state === "read" ? [] : [`${member} ${word}`], w - 16, 11, true) || shortened(member, w - 7, 11, true);
  if (isSilent)
    p.hatch(x + textWidth(words, 11, true) + 8, y, Math.max(0, w - textWidth(words, 11, true) - 8), h, "lost", 5);
  p.text(x + 5, y + h / 2 + 4, words, isSilent ? "lost-text" : "ink", 11, { bold: 1 });
}

export const revokedMark = (p, x, y, h) => p.line(x, y - 0.5, x, y + h + 0.5, { stroke: "rule", stroke_width: 2.6 });

// A generation begins: a post with words, which cannot be taken for a call-out.
export function generationMark(p, x, y, number, room = 28, word = "generation") {
  p.line(x, y - 7, x, y + 9, { stroke: "read", stroke_width: 1.6 });
  p.text(x + 3, y + 4, fitting([`${word} ${number}`, `${word[0]}${number}`], room, 11), "read-text", 11, {
    halo: "surface",
  });
}

// A rebalance on a time axis has the shape of the generation that it begins. It is hollow with KIP-848, where the
// members do not wait for each other.
export function rebalanceMark(p, x, y, protocol) {
  const outline = ["M", x - 6, y, "l", 3, -5.2, "h", 6, "l", 3, 5.2, "l", -3, 5.2, "h", -6, "Z"];
  p.path(outline, { fill: protocol === "KIP-848" ? "surface" : "ink", stroke: "ink" });
}

export const pollGapBar = (p, x, y, w, h) => p.rect(x, y, w, h, { rx: 2, fill: "cell", stroke: "edge" });

// ---- the whole run -------------------------------------------------------------------------------------

// Draw everything that does not depend on the playhead, as one shape.
export function drawRun(layout, chosen) {
  const { story, x, bottom, left, right } = layout,
    p = new Picture(layout.width);
  p.group(() => {
    for (const { at, what, level } of layout.acts)
      p.line(x(at), level * ACT_ROW + 2, x(at), bottom, {
        stroke: what === "kill" ? "lost" : "edge",
        stroke_dasharray: "2 3",
      });
    for (const { what, words, start, level } of layout.acts)
      p.text(start + 4, level * ACT_ROW + 11, words, what === "kill" ? "lost-text" : "ink", 11, { halo: "surface" });
    layout.lanes.forEach((lane, index) => drawOwners(p, layout, lane, index, chosen));
    if (layout.isAlone) {
      drawMemberRows(p, layout, chosen);
      if (!layout.isBrief) drawLagChart(p, layout);
    }
    const least = Math.max(1, (story.end * 52) / (right - left)),
      unit = 10 ** Math.floor(Math.log10(least));
    const step = unit * [1, 2, 5, 10].find(factor => factor * unit >= least);
    p.line(left, bottom, right, bottom, { stroke: "edge" });
    for (let time = 0; time <= story.end; time += step) {
      p.line(x(time), bottom, x(time), bottom + 4, { stroke: "edge" });
      p.text(x(time), bottom + 15, `${time / 1000} s`, "ink-3", 11, { text_anchor: "middle" });
    }
    const [{ rebalances, name }] = layout.lanes;
    if (layout.isAlone) for (const at of rebalances) rebalanceMark(p, x(at), bottom, name);
  });
  return p.shapes[0];
}

function drawOwners(p, layout, lane, index, chosen) {
  const { story, x, row, left, right, width, isWide } = layout,
    y = layout.laneTop(index),
    first = layout.partitionTop(index, 0);
  p.line(0, y, width, y, { stroke: "line" });
  if (!layout.isBrief || !layout.isAlone)
    p.text(0, y + 16, shortened(lane.name, isWide ? left - 6 : width - 110, 12, true), "ink", 12, {
      bold: 1,
      halo: "surface",
    });
  const unread = longestUnread(lane, story.end);
  const paused = lane.partitions.filter(partition => pauseOf(partition, story.end) > 0).length;
  if (unread >= 50)
    p.text(width, y + 16, `${paused} of ${lane.partitions.length} pause, up to ${lengthText(unread)}`, "ink", 12, {
      bold: 1,
      text_anchor: "end",
      halo: "surface",
    });
  p.text(right + 28, first - 6, "lag", "ink-3", 11, { text_anchor: "end" });
  if (isWide && !layout.isAlone)
    // member rows do not line up with partition rows
    p.rect(right + 37, first - 1, width - right - 37, layout.laneTop(index + 1) - first - 2, { rx: 5, fill: "raised" });
  lane.generations.forEach(([at, number], i) => {
    const start = Math.max(left, x(at)),
      room = Math.min(right + 6, x(lane.generations[i + 1]?.[0] ?? Infinity)) - start - 4;
    if (number && room > -4)
      generationMark(p, start, first - 10.5, number, room, lane.name === "KIP-848" ? "epoch" : "generation");
  });
  lane.partitions.forEach((partition, i) => {
    const top = layout.partitionTop(index, i) + 1,
      h = row - (row > 15 ? 3 : 1.5);
    p.text(
      left - 7,
      top + h / 2 + 4,
      isWide ? shortened(partition.name, left - 8, 11) : indexOfPartition(partition),
      "ink-2",
      11,
      { text_anchor: "end" },
    );
    for (const [from, until, member, state] of spansOf(partition.owners, story.end)) {
      const owner = memberOf(lane, member);
      const look = owner && { isChosen: member === chosen, colour: owner.colour, word: wordFor(owner, state, from) };
      ownerBar(p, x(from), top, x(until) - x(from), h, member, state, look);
    }
    for (const [at, , state] of partition.owners) {
      // A revocation lasts for milliseconds, and is easy to miss without its word.
      if (
        at > 0 &&
        state === "revoked" &&
        layout.isAlone &&
        isWide &&
        stepAt(partition.owners, at - 1)[0] < at - story.end / 5
      )
        p.text(x(at) - 5, top + h / 2 + 4, "revoked", "rule-text", 11, {
          bold: 1,
          text_anchor: "end",
          halo: "surface",
        });
      if (at > 0 && state === "revoked") revokedMark(p, x(at), top, h);
      if (at > 0 && state === "lost") cross(p, x(at), top + h / 2, 3);
    }
  });
}

function drawMemberRows(p, layout, chosen) {
  const {
    story,
    lanes: [lane],
    x,
    row,
    left,
  } = layout;
  lane.members.forEach((member, i) => {
    const top = layout.memberTop(0, i),
      middle = top + row / 2;
    if (member.name === chosen) p.rect(0, top, left - 2, row, { rx: 3, fill: "cell" });
    p.text(
      left - 7,
      middle + 4,
      fitting([`member ${member.name}`], left - 8, 11, true) || shortened(member.name, left - 8, 11, true),
      "ink",
      11,
      { bold: 1, text_anchor: "end" },
    );
    for (const [from, until] of member.pollGaps) pollGapBar(p, x(from), top + 3, x(until) - x(from), row - 6);
    for (const [from, until, state] of spansOf(member.states, story.end)) {
      if (state === "joining") parked(p, x(from), top + 3, x(until) - x(from), row - 6, "");
      if (state === "member")
        p.line(x(from), middle, x(until), middle, { stroke: whoLook(member.colour).stroke, stroke_width: 1.6 });
      if (SILENT.includes(state)) p.line(x(from), middle, x(until), middle, DEAD);
    }
    let last = left - 4;
    for (const at of member.heartbeats) if (x(at) - last >= 6) diamond(p, (last = x(at)), middle);
    for (const [at, state] of member.states) if (state === "gone" || state === "removed") cross(p, x(at), middle, 3);
  });
}

function drawLagChart(p, { story, lanes: [lane], left, right, bottom, isWide }) {
  const count = Math.ceil((right - left) / 3),
    lags = Array.from({ length: count + 1 }, (_, i) => totalLag(lane, (story.end * i) / count));
  const most = Math.ceil(Math.max(1, ...lags) / 10) * 10,
    top = bottom - LAG_CHART;
  p.line(left, top, right, top, { stroke: "line" });
  p.path(
    [
      "M",
      left,
      bottom,
      ...lags.flatMap((lag, i) => ["L", left + ((right - left) * i) / count, bottom - (LAG_CHART * lag) / most]),
      "V",
      bottom,
    ],
    { fill: "read-soft", stroke: "read", stroke_width: 1.2, stroke_linejoin: "round" },
  );
  p.text(left - 3, top + 4, `${most}`, "ink-3", 11, { text_anchor: "end" });
  p.text(left - (isWide ? 7 : 3), bottom - 14, isWide ? "total lag" : "lag", "ink-2", 11, { text_anchor: "end" });
}

// ---- one instant -------------------------------------------------------------------------------------------

export function drawGroup(layout, run, time, chosen) {
  const { x, row, right, bottom, isWide, isAlone } = layout,
    p = new Picture(layout.width);
  p.height = layout.height;
  p.shapes.push(run);
  layout.lanes.forEach((lane, index) => {
    const [from, until] = [layout.partitionTop(index, 0) - 1, layout.laneTop(index + 1)];
    p.line(x(time), from, x(time), until, { stroke: "ink", stroke_width: 1.6 });
    lane.partitions.forEach((partition, i) => {
      const lag = stepAt(partition.lag, time)[1],
        middle = layout.partitionTop(index, i) + row / 2;
      p.text(right + 28, middle + 4, lag < 1000 ? `${lag}` : `${whole(lag / 1000)}k`, lag > 2 ? "ink" : "ink-3", 11, {
        text_anchor: "end",
        bold: lag > 2,
      });
      if (isWide && isAlone && lag) ruler(p, right + 36, right + 36 + Math.min(160, lag * 4), middle);
    });
    if (isWide)
      lane.members.forEach((member, i) =>
        drawMemberNow(p, layout, lane, member, layout.memberTop(index, i), time, chosen),
      );
  });
  if (isAlone && !layout.isBrief)
    p.text(right + 28, bottom - 14, `${totalLag(layout.lanes[0], time)}`, "ink", 11, { text_anchor: "end", bold: 1 });
  for (const { kind, index, from, until, row: i } of layout.remarks)
    // keep the call-out from hiding the gap
    p.anchor(kind, x(until) - x(from) > 40 ? x(until) - 16 : x(from) - 15, layout.partitionTop(index, i) + row / 2);
  return p;
}

function drawMemberNow(p, { right, width, row, isAlone }, lane, member, top, time, chosen) {
  const state = stateOf(member, time),
    left = right + (isAlone ? 10 : 42),
    middle = top + row / 2;
  if (!state) return;
  const isOut = state !== "member" && state !== "joining",
    start = isAlone ? left : left + 28;
  if (member.name === chosen) p.rect(left - 3, top, width - left + 3, row, { rx: 3, fill: "cell" });
  if (!isAlone) {
    if (row > 15) notched(p, left, top + 0.5, 24, { h: row - 1, isDead: isOut });
    p.text(left + 14, middle + 4, member.name, "ink", 11, { bold: 1, text_anchor: "middle" });
  }
  p.text(
    start,
    middle + 4,
    fitting(activityOf(lane, member, time), width - start - 10, 11),
    isOut ? "lost-text" : "ink-2",
    11,
  );
  if (member.heartbeats.some(at => at <= time && time < at + BEAT_SHOWN_MS)) diamond(p, width - 6, middle);
}
