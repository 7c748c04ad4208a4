// Draws the state of a cluster (scene.state.js) using a layout (theatre.layout.js).

import { clockText, fitting, Picture, plural, shortened, textWidth } from "../../kit/drawing.js";
import {
  badge,
  ballot,
  batchBox,
  crack,
  cross,
  crown,
  cut,
  DEAD,
  freeSlot,
  GROUNDS,
  heartbeat,
  hexagon,
  inFlight,
  ribbon,
  stablePost,
  timerRing,
  transactionBox,
} from "../../kit/glyphs.js";
import { drawLanes, haloOf } from "./theatre.lanes.js";
import {
  along,
  CELL,
  curve,
  HEAD_TALL,
  intersects,
  middleOf,
  pairsOf,
  ringWay,
  squareAround,
  STRIP_TALL,
  wayBetween,
} from "./theatre.layout.js";
import { whatMatters } from "./theatre.looks.js";
import {
  aloneTest,
  DELAY_FACTOR,
  DOWN,
  DROPPED,
  idOf,
  inWordsOf,
  isStanding,
  NEW,
  partitionsOf,
  PAUSED,
  programAt,
  REMOVED,
  rowAt,
  silenceOf,
  UP,
  usualLatency,
  valueAt,
  votesFor,
} from "../../kit/scene.state.js";
import { transactionLegend } from "../../kit/transactions.js";

const MAX_LABELS = 5;
const MAX_BATCHES = 5;
const CROSS_US = 250_000;
const HIGHLIGHT = { fill: "none", stroke: "read", stroke_width: 3 };
const THIN = { stroke: "edge", stroke_width: 1, stroke_opacity: 0.55 };

// `selected` is { node }, { program }, { from, to } or { message }. The picture also lists the `links` and `messages`
// that can be clicked, and its `looks`, each of which has an anchor for its number.
export function drawTheatre(state, layout, selected = null, followed = null) {
  const p = Object.assign(new Picture(layout.width), {
    height: layout.height,
    links: [],
    messages: [],
    labels: [],
    marks: [],
  });
  if (layout.hasQuorum) p.group(() => drawQuorum(p, state, layout, selected));
  if (layout.hasSessions) p.group(() => drawSessions(p, state, layout));
  p.group(() => drawRacks(p, state, layout));
  p.group(() => drawLinks(p, state, layout, selected));
  for (const broker of state.brokers.filter(each => layout.boxes[each.name]))
    p.group(() => drawBroker(p, state, layout, broker, broker.name === selected?.node));
  if (layout.lanes) p.group(() => drawLanes(p, state, layout, followed));
  for (const name in layout.clients)
    p.group(() =>
      (layout.clients[name].isProgram ? drawProgram : drawClient)(p, state, layout, name, name === selected?.program),
    );
  if (layout.isPlain) p.group(() => drawPlainLegend(p, layout));
  if (layout.legendY) p.group(() => transactionLegend(p, layout.legendY, layout.width));
  p.group(() => drawMessages(p, state, layout, selected));
  p.looks = whatMatters(state, layout).map(({ at, first, rest }, i) => {
    p.anchor(`look ${i}`, ...at);
    p.marks.push(squareAround(...at, 9));
    return [`look ${i}`, first, rest];
  });
  p.group(() => drawLabels(p, layout));
  return p;
}

// The plain view is somebody's first picture, so it explains its two signs.
function drawPlainLegend(p, { plainLegendY: y, width }) {
  const x = Math.min(230, width / 2);
  batchBox(p, "written", 8, y, 18, 13);
  p.text(32, y + 11, fitting(["not known to be on every copy", "not safe yet"], x - 36, 11), "ink-2", 11);
  p.line(x, y - 1, x, y + 14, { stroke: "commit", stroke_width: 2.6 });
  p.text(x + 8, y + 11, "safe up to here", "ink-2", 11);
}

// Each label takes the first free position around its message or link. If there is none, it is omitted, unless it is needed.
function drawLabels(p, layout) {
  const taken = [...layout.occupied, ...p.marks];
  for (const { x, y, words, colour, isNeeded } of p.labels.slice(0, MAX_LABELS)) {
    const w = textWidth(words, 11),
      h = 13;
    const places = [
      [x - w / 2, y - 22],
      [x - w / 2, y + 9],
      [x + 19, y - 7],
      [x - w - 19, y - 7],
      [x + 12, y - 15],
      [x + 12, y + 2],
    ];
    const inside = places
      .map(([left, top]) => ({ x: left, y: top, w, h }))
      .filter(box => box.x >= 0 && box.y >= 0 && box.x + w <= layout.width);
    const free =
      inside.find(box => !taken.some(other => intersects(box, other))) ??
      (isNeeded && (inside.find(box => box.y > y) ?? inside[0]));
    if (!free) continue;
    taken.push(free);
    p.text(free.x + w / 2, free.y + 10.5, words, colour, 11, {
      text_anchor: "middle",
      halo: free.y + 6 < layout.bandTall ? "raised" : "surface",
    });
  }
}

export function drawQuorum(p, state, layout, selected) {
  const { voters, majority } = state,
    { rings } = layout;
  p.rect(0, 0, layout.width, layout.bandTall, { rx: 8, fill: "raised" });
  p.text(10, 17, "controllers", "ink", 12, { bold: 1 });
  const words = [`a leader needs ${majority} of ${plural(voters.length, "vote")}`, `majority: ${majority}`];
  p.text(18 + textWidth("controllers", 12, true), 17, fitting(words, layout.width / 2 - 110, 11), "ink-2", 11);
  for (const [from, to] of pairsOf(Object.keys(rings))) {
    const isAlwaysShown = voters.length <= 3 || rings[to].place === rings[from].place + 1;
    if (isAlwaysShown || isNotable(state, from, to, selected))
      drawLink(p, state, { from, to, way: ringWay(rings[from], rings[to]) }, selected);
  }
  for (const node of voters) p.group(() => drawController(p, state, layout, node, node.name === selected?.node));
}

// The plain view has one controller, with a timer for each broker's heartbeats.
function drawSessions(p, state, layout) {
  const { active, scene } = state,
    limit = scene.session_timeout_us,
    seconds = us => `${+(us / 1e6).toFixed(1)} s`;
  p.rect(0, 0, layout.width, layout.bandTall, { rx: 8, fill: "raised" });
  p.text(10, 17, "controller", "ink", 12, { bold: 1 });
  const words = active
    ? [`runs on ${inWordsOf(active.name)}, listens for heartbeats, and chooses the leader`, "chooses the leader"]
    : ["there is none at the moment"];
  p.text(
    18 + textWidth("controller", 12, true),
    17,
    fitting(words, layout.width - 100, 11),
    active ? "ink-2" : "lost-text",
    11,
  );
  for (const { name, id, life } of state.brokers.filter(
    each => active && !each.isAbsent && !layout.boxes[each.name].row,
  )) {
    const { x, w } = layout.boxes[name],
      silence = silenceOf(state, name),
      copies = state.partitions.map(each => each.replicas[name]).filter(Boolean);
    const isDead = silence >= limit || (life !== UP && copies.length > 0 && !copies.some(each => each.isInSync)),
      isLate = silence > limit / 4;
    if (isDead) cross(p, x + 18, 38, 5);
    else timerRing(p, x + 18, 38, 8, silence / limit, "");
    const said = isDead
      ? [`${id} counts as dead`, "dead"]
      : isLate
        ? [`${id} is silent: ${(silence / 1e6).toFixed(1)} of ${seconds(limit)}`, seconds(silence)]
        : [`${id} is alive`, "alive"];
    p.text(
      x + 36,
      42,
      fitting([`broker ${said[0]}`, ...said], w - 30, 11, isDead || isLate),
      isDead || isLate ? "lost-text" : "ink-2",
      11,
      { bold: isDead || isLate },
    );
  }
}

// A frame around the brokers of each rack. One that wraps has a frame in each row.
function drawRacks(p, state, layout) {
  const frames = new Map();
  for (const [name, box] of Object.entries(layout.boxes)) {
    const rack = state.scene.racks[name],
      key = `${box.row} ${rack}`;
    if (rack) frames.set(key, { rack, ...box, ...frames.get(key), right: box.x + box.w });
  }
  for (const { rack, x, y, h, right } of frames.values()) {
    const isCut = state.isRackCut(rack),
      room = right - x - 8;
    p.rect(x - 4, y - 4, right - x + 8, h + 22, {
      rx: 9,
      ...(isCut ? { fill: "lost-soft", ...DEAD } : { fill: "raised", stroke: "edge" }),
    });
    const words =
      fitting(isCut ? [`rack ${rack} is cut off`, `${rack}: cut off`] : [`rack ${rack}`], room, 11, true) ||
      shortened(rack, room, 11, true);
    p.text(x + 5, y + h + 13.5, words, isCut ? "lost-text" : "ink-2", 11, { bold: 1 });
    p.marks.push({ x, y: y + h, w: textWidth(words, 11, true) + 8, h: 18 });
  }
}

// A large cluster has too many links to draw them all. Links that pass this test are always drawn.
const isNotable = (state, from, to, selected) =>
  state.isBroken(from, to) || state.isSlow(from, to) || (selected?.from === from && selected.to === to);

// A cut link has two slashes. If only one direction is cut, a label names it.
export function drawLink(p, state, { from, to, way }, selected) {
  const isForward = state.isCut(from, to),
    isBack = state.isCut(to, from),
    isSlow = state.isSlow(from, to),
    [x, y] = middleOf(way);
  if (selected?.from === from && selected.to === to) p.path(curve(way), HIGHLIGHT);
  else
    p.path(
      curve(way),
      isForward || isBack
        ? { stroke: "edge", stroke_dasharray: "3 4" }
        : isSlow
          ? { stroke: "lost", stroke_dasharray: "8 4" }
          : THIN,
    );
  p.links?.push({ from, to, way, x, y });
  if (isForward || isBack) {
    cut(p, x, y);
    p.marks?.push(squareAround(x, y, 7));
  }
  const words =
    isForward && isBack
      ? ""
      : isForward
        ? `${idOf(from)} → ${idOf(to)}`
        : isBack
          ? `${idOf(to)} → ${idOf(from)}`
          : isSlow
            ? "slow"
            : "";
  if (words) p.labels?.push({ x, y, words, colour: "lost-text" });
}

function drawController(p, state, layout, broker, isSelected) {
  const { x, y, r } = layout.rings[broker.name],
    isDead = broker.life === DOWN,
    isLeader = broker.role === "Leader" && !isDead;
  if (isSelected) p.circle(x, y, r + 11, HIGHLIGHT);
  const isDeposed = isLeader && state.nodes.some(other => other.role === "Leader" && other.term > broker.term);
  p.circle(x, y, r + 6, { fill: "surface", stroke: "cell", stroke_width: 4 });
  if (broker.timer > 0.02 && broker.life === UP) {
    const angle = 2 * Math.PI * Math.min(0.999, broker.timer),
      xe = x + (r + 6) * Math.sin(angle),
      ye = y - (r + 6) * Math.cos(angle);
    p.path(["M", x, y - r - 6, "A", r + 6, r + 6, 0, broker.timer > 0.5 ? 1 : 0, 1, xe, ye], {
      stroke: "ink-2",
      stroke_width: 4,
    });
    p.circle(xe, ye, 4, { fill: "surface", stroke: "ink-2", stroke_width: 1.5 });
  }
  p.circle(x, y, r, {
    fill: "surface",
    stroke: isDead ? "lost" : isLeader ? "rule" : "edge",
    stroke_width: isLeader ? 3 : 1.5,
    ...(isDead || isDeposed ? { stroke_dasharray: "4 3" } : {}),
  });
  // Beside partitions, a crown means a partition's leader.
  if (isLeader && !isDeposed && !layout.shown?.length) crown(p, x, y - r + 9);
  p.text(x, y - 1, broker.id, "ink", 14, { bold: 1, text_anchor: "middle" });
  const role = isDead
    ? (broker.trouble ?? broker.harm)
    : broker.life === PAUSED
      ? "paused"
      : ({ Unattached: "no leader", Prospective: "pre-vote" }[broker.role] ?? broker.role.toLowerCase());
  p.text(x, y + 12, fitting([role], 2 * r + 16, 11), isDead ? "lost-text" : "ink-2", 11, {
    text_anchor: "middle",
    halo: "surface",
  });
  const term = `term ${broker.term}`;
  if (!isDead && broker.term !== null) ribbon(p, x - (textWidth(term, 11) + 10) / 2, y + r - 2, term);
  const below = y + r + 28,
    room = layout.width / state.voters.length - 10;
  if (isStanding(broker)) {
    const votes = votesFor(state, broker),
      kind = broker.role === "Candidate" ? "votes" : "pre-votes";
    if (18 * votes.length > room) {
      const count = votes.filter(vote => vote === "counted").length;
      return p.text(x, below + 4, fitting([`${kind}: ${count}`, `${count}`], room, 11), "ink-2", 11, {
        text_anchor: "middle",
      });
    }
    const words = fitting([kind], room - 18 * votes.length - 4, 11),
      left = x - (textWidth(words, 11) + 18 * votes.length) / 2;
    p.text(left, below + 4, words, "ink-2", 11);
    return votes.forEach((vote, i) => ballot(p, left + textWidth(words, 11) + 11 + 18 * i, below, vote));
  }
  const left = `${(broker.left_us / 1e6).toFixed(1)} s`;
  const status =
    broker.life !== UP
      ? []
      : isLeader && broker.isOverdue
        ? [`no majority: resigns in ${left}`, `resigns in ${left}`, left]
        : broker.isOverdue
          ? [`${broker.leader} is silent: election in ${left}`, `election in ${left}`, left]
          : isLeader
            ? ["active controller", "active"]
            : broker.role === "Follower"
              ? [`follows ${broker.leader}`]
              : [];
  p.text(x, below + 4, fitting(status, room, 11), "ink-2", 11, { text_anchor: "middle" });
}

// The links below the controllers.
function drawLinks(p, state, layout, selected) {
  const { boxes, clients } = layout,
    active = layout.hasQuorum ? state.active?.name : null;
  for (const client in clients)
    for (const writes of [true, false]) {
      if (clients[client].isProgram && !programAt(state, client).isAlive) continue;
      const used = partitionsOf(state, client, writes).filter(name => layout.shown.includes(name));
      const targets = used.map(name => valueAt(state.scene.targets[client]?.[name], state.time, null));
      for (const { name } of state.brokers.filter(each => each.life !== DOWN && targets.includes(each.name))) {
        const way = wayBetween(layout, client, name),
          isCut = state.isBroken(client, name);
        p.path(
          curve(way),
          isCut ? { stroke: "edge", stroke_dasharray: "3 4" } : { ...THIN, stroke: writes ? "write" : "read" },
        );
        if (isCut) cut(p, ...middleOf(way));
      }
    }
  const absent = state.brokers.filter(each => each.isAbsent).map(each => each.name);
  for (const link of layout.links.filter(
    ({ from, to }) => boxes[from] && !absent.includes(from) && !absent.includes(to),
  )) {
    const a = boxes[link.from],
      b = boxes[link.to];
    const isAlwaysShown = b
      ? state.brokers.length <= 4 || (a.row === b.row && b.column === a.column + 1)
      : link.to === active && !a.row;
    if (
      [link.from, link.to].some(node => state.isRackCut(state.scene.racks[node])) &&
      state.isBroken(link.from, link.to)
    )
      continue; // its frame says so
    if (isAlwaysShown || isNotable(state, link.from, link.to, selected)) drawLink(p, state, link, selected);
  }
}

// The place of a broker that will be added later.
export function drawAbsent(p, { id, harm }, { x, y, w, h }) {
  p.rect(x, y, w, h, { rx: 6, ...GROUNDS.gone });
  p.text(x + 7, y + 16, fitting([`broker ${id}, ${harm}`, `${id}, ${harm}`, id], w - 14, 12), "ink-2", 12);
}

export function drawBroker(p, state, layout, broker, isSelected) {
  if (broker.isAbsent) return drawAbsent(p, broker, layout.boxes[broker.name]);
  const { x, y, w, h } = layout.boxes[broker.name],
    isDead = broker.life === DOWN,
    isPaused = broker.life === PAUSED;
  // With one partition, its leader has the same outline as in Replication and Failover.
  const isLeader = layout.lanes && layout.shown.length === 1 && layout.logOf(state).leader === broker.name;
  if (isSelected) p.rect(x - 3, y - 3, w + 6, h + 6, { rx: 9, ...HIGHLIGHT });
  p.rect(x, y, w, h, {
    rx: 6,
    fill: "surface",
    ...(isDead
      ? { stroke: "lost", stroke_width: 1.6, stroke_dasharray: "5 3" }
      : { stroke: isLeader ? "rule" : "ink-2", stroke_width: isLeader ? 3 : 1.8 }),
  });
  if (isPaused) p.rect(x, y, w, h, { rx: 6, fill: "cell", stroke: "ink", stroke_width: 3, stroke_dasharray: "2 3" });
  const status = broker.trouble
    ? [broker.trouble] // a watched cluster does not tell why a broker is silent
    : isDead
      ? [`${broker.harm} at ${clockText(broker.lifeSince)}`, broker.harm, "down"]
      : isPaused
        ? ["paused"]
        : state.isIsolated(broker.name)
          ? ["cut off"]
          : [];
  const name = w < 150 && status.length ? broker.id : (layout.named?.(broker.name) ?? `broker ${broker.id}`),
    used = textWidth(name, 14, true) + 18;
  p.text(x + 10, y + 19, name, "ink", 14, { bold: 1 });
  if (status.length) p.text(x + used, y + 19, fitting(status, w - used - 8, 11, true), "lost-text", 11, { bold: 1 });
  else if (!layout.isNarrow) heartbeat(p, x + w - 9, y + 14);
  layout.shown.forEach((partition, i) => {
    const found = state.partitions.find(each => each.name === partition);
    p.line(x + 8, y + HEAD_TALL + i * layout.logTall - 1, x + w - 8, y + HEAD_TALL + i * layout.logTall - 1, {
      stroke: "line",
    });
    drawLog(p, state, found, broker, { x: x + 10, y: y + HEAD_TALL + i * layout.logTall, w: w - 20 }, layout);
  });
  if (isDead) crack(p, x + w, y - 3, y + h + 3);
}

// The label of a replica that a reassignment, and not a fault, keeps out of the ISR. Any other replica has none.
function excuseOf(state, { replicas, leader }, broker) {
  const { standing, life } = replicas[broker];
  if (standing === REMOVED) return "removed";
  if (standing !== NEW) return undefined;
  return life === UP && !state.isBroken(broker, leader) ? "catching up" : "new replica";
}

// A narrow log has four lines instead of three: its epoch and its ISR move down. With lanes, it has no records.
function drawLog(p, state, partition, broker, { x, y, w }, { isNarrow, isPlain, lanes, noun }) {
  const own = partition.replicas[broker.name],
    title = noun === "order" ? "orders" : partition.name;
  if (!own) {
    const absence = partition.isDeleted ? "deleted" : "not created";
    p.text(x, y + 14, shortened(title, w, 12), "ink-3", 12);
    return p.text(
      x,
      y + 34,
      Object.keys(partition.replicas).length ? `no ${isPlain ? "copy" : "replica"}` : absence,
      "ink-3",
      11,
    );
  }
  const isDead = broker.life === DOWN,
    leads = own.role === "leads",
    isDeposed = leads && own.epoch < partition.epoch,
    excuse = excuseOf(state, partition, broker.name);
  const name = shortened(title, isNarrow ? w - 12 : w - 90, 12, true),
    low = y + 57 - (lanes ? STRIP_TALL : 0);
  let at = x + textWidth(name, 12, true) + 5;
  p.text(x, y + 14, name, "ink", 12, { bold: 1 });
  if (leads && !isDeposed) {
    crown(p, at + 7, y + 10, isDead ? "edge" : "rule");
    if (isDead) p.line(at - 1, y + 17, at + 15, y + 3, { stroke: "lost", stroke_width: 1.8 });
    at += 18;
  }
  const high = lanes ? x + w : drawStrip(p, state, partition, broker, { x, y: y + 21, w }, isNarrow);
  if (isPlain) {
    const role = isDead
      ? "stored on disk"
      : isDeposed
        ? "former leader"
        : leads
          ? "the leader"
          : own.isInSync
            ? "a copy"
            : (excuse ?? "a copy, behind");
    return p.text(x, low, fitting([`${role}: ${plural(own.end - own.start, noun)}`, role], w, 11), "ink-2", 11);
  }
  const epochWide = own.epoch < 0 ? 0 : ribbon(p, isNarrow ? x : at, isNarrow ? low - 11 : y + 3, `e${own.epoch}`) + 5;
  if (!isNarrow)
    p.text(x + w, y + 14, fitting([`LEO ${own.end}`], x + w - at - epochWide, 11, true), "ink", 11, {
      bold: 1,
      text_anchor: "end",
    });
  const both = own.transactions ? [`LSO ${own.transactions.stable} · HW ${own.high}`] : [];
  const words =
      fitting(both, w - (isNarrow ? epochWide : 28 + 21 * Object.keys(partition.replicas).length), 11, true) ||
      fitting([`HW ${own.high}`, `${own.high}`], w - epochWide, 11, true),
    wide = textWidth(words, 11, true);
  const isrLine = isNarrow ? low + 19 : low;
  let isrWide = 0;
  if (leads && !isDeposed) isrWide = drawIsr(p, partition, x, isrLine, isNarrow ? w + 2 : w - wide - 4);
  else if (!own.isInSync) {
    const claim = isDeposed && !isDead && fitting(["thinks it leads"], w - (isNarrow ? 0 : wide + 6), 11, true);
    const label = excuse ?? (claim || "out of sync");
    p.text(x, isrLine, label, excuse ? "ink-2" : "lost-text", 11, { bold: 1 });
    isrWide = textWidth(label, 11, true);
  }
  const left = x + (isNarrow ? epochWide : isrWide + 6),
    middle = Math.min(x + w - wide / 2, Math.max(left + wide / 2, high));
  p.text(middle, low, words, isDead ? "ink-3" : "commit-text", 11, { bold: 1, text_anchor: "middle" });
}

// All replicas show the same range of offsets, so a lagging replica has a shorter strip. One that is too far behind for
// that shows its own last records. Returns the place of its HW.
function drawStrip(p, state, partition, broker, { x, y, w }, isNarrow) {
  const own = partition.replicas[broker.name],
    isDead = broker.life === DOWN,
    isAlone = aloneTest(partition, broker.name);
  const cell = Math.max(CELL, textWidth(`${partition.reach}`, 11) + 7),
    fits = Math.max(1, Math.floor(w / cell) - (isNarrow ? 0 : 1));
  const reach = state.shown(partition.name, partition.reach),
    isFarBehind = own.start < own.end && own.end < reach - fits + 1,
    from = Math.max(0, isFarBehind ? own.end - Math.ceil(fits / 3) : reach - fits),
    tall = 19,
    place = offset => x + (offset - from) * cell;
  for (
    let offset = Math.max(Math.ceil(from), own.start);
    offset < own.end && place(offset + 1) <= x + w + 1;
    offset++
  ) {
    const kind = isDead ? "gone" : offset < own.high && !isAlone(offset) ? "committed" : "written";
    const fate = own.transactions?.stateOf(offset),
      isPill = transactionBox(p, kind, fate, place(offset) + 0.5, y, cell - 1, tall);
    if (isAlone(offset))
      p.rect(place(offset) + 0.5, y, cell - 1, tall, {
        rx: 2,
        fill: "none",
        stroke: "lost",
        stroke_width: 1.4,
        stroke_dasharray: "3 2",
      });
    if (!isPill)
      p.text(place(offset) + cell / 2, y + 13.5, `${offset}`, isDead ? "ink-3" : "ink-2", 11, {
        text_anchor: "middle",
        ...haloOf(kind, fate),
      });
  }
  const free = place(Math.max(own.end, from));
  if (isFarBehind) {
    const words = fitting([`${partition.reach - own.end} behind`, "…"], x + w - free - cell - 4, 11);
    p.text(free + cell + 4, y + 13.5, words, "ink-2", 11);
  }
  if (!isDead && free + cell <= x + w + 1) freeSlot(p, free + 1, y, cell - 2, tall);
  if (own.transactions?.stable >= from)
    stablePost(p, Math.min(x + w, place(own.transactions.stable)), y - 3, y + tall + 3);
  const high = Math.min(x + w, place(Math.max(from, state.shown(`${partition.name} ${broker.name}`, own.high))));
  if (own.high >= Math.floor(from))
    p.line(high, y - 3, high, y + tall + 3, { stroke: isDead ? "edge" : "commit", stroke_width: 2.6 });
  return high;
}

// One badge for each replica, or a count if the badges do not fit. Returns the width.
export function drawIsr(p, { replicas }, x, y, room) {
  const names = Object.keys(replicas),
    wide = 22 + 21 * names.length;
  const words = wide <= room ? "ISR" : `ISR ${names.filter(name => replicas[name].isInSync).length} of ${names.length}`;
  p.text(x, y, words, "ink-2", 11);
  if (wide > room) return textWidth(words, 11);
  names.forEach((name, i) =>
    badge(p, x + 32 + 21 * i, y - 4, idOf(name), replicas[name].isInSync, replicas[name].standing),
  );
  return wide;
}

function drawClient(p, state, layout, name) {
  const { x, y, w, h, isProducer } = layout.clients[name],
    { scene, time } = state;
  const point = 12,
    shape = isProducer
      ? ["M", x, y, "H", x + w - point, "L", x + w, y + h / 2, "L", x + w - point, y + h, "H", x, "Z"]
      : ["M", x, y, "H", x + w, "V", y + h, "H", x, "L", x + point, y + h / 2, "Z"];
  const isRunning = valueAt(scene.life[name], time, DOWN) !== DOWN,
    group = isRunning && rowAt(scene.groups[name], time);
  p.path(shape, {
    fill: "surface",
    stroke_width: 1.8,
    ...(isRunning ? { stroke: isProducer ? "write" : "read" } : { stroke: "edge", stroke_dasharray: "4 3" }),
  });
  const hasGeneration = group && group[1] >= 0 && w > 190 && !layout.isPlain,
    left = x + (isProducer ? 10 : 20),
    room = w - (hasGeneration ? 56 : 26);
  const title = shortened(name, room, 13, true),
    used = textWidth(title, 13, true) + 9;
  const kind =
    layout.noun === "order"
      ? [isProducer ? "sends orders" : "reads orders"]
      : isProducer
        ? ["producer"]
        : group
          ? [`consumer in group ${group[3]}`, `group ${group[3]}`]
          : ["consumer"];
  p.text(left, y + 17, title, "ink", 13, { bold: 1 });
  p.text(left + used, y + 17, fitting(kind, room - used, 11), "ink-3", 11);
  if (hasGeneration) hexagon(p, x + w - 20, y + h / 2, `${group[1]}`);
  const lines = isRunning ? linesOf(state, layout, name, isProducer) : [];
  // Another library may hold batches that no request has shown yet.
  const idle = scene.libraries?.includes(name)
    ? ["no request awaits an ack", "no ack is due"]
    : [layout.isPlain ? `no ${layout.noun} is waiting` : "no pending batches", "idle"];
  if (!lines.length)
    lines.push({ words: !isRunning ? ["not running"] : isProducer ? idle : [layout.isBrief ? "" : "no partition"] });
  drawLines(p, lines, left, y, room);
}

// A program reads and writes, so its tag has both a notch and a point.
function drawProgram(p, state, layout, name, isSelected) {
  const { x, y, w, h } = layout.clients[name],
    program = programAt(state, name),
    left = x + 20,
    room = w - 36;
  const shape = [
    "M",
    x,
    y,
    "H",
    x + w - 12,
    "L",
    x + w,
    y + h / 2,
    "L",
    x + w - 12,
    y + h,
    "H",
    x,
    "L",
    x + 12,
    y + h / 2,
    "Z",
  ];
  if (isSelected) p.path(shape, { ...HIGHLIGHT, stroke_width: 7 });
  const outline = program.isDead
    ? DEAD
    : program.state === "running"
      ? { stroke: "ink-2" }
      : { stroke: "edge", ...(!program.isAlive && { stroke_dasharray: "4 3" }) };
  p.path(shape, { fill: "surface", stroke_width: 1.8, ...outline });
  const fault =
    program.isDead || program.state === "paused"
      ? [`${program.state} at ${clockText(program.since)}`, program.state]
      : program.isCutOff
        ? ["cut off"]
        : null;
  const status = fault ?? [program.isAlive ? "program" : program.state],
    title = shortened(name, room - (fault ? 52 : 0), 13, true),
    used = textWidth(title, 13, true) + 9;
  p.text(left, y + 17, title, "ink", 13, { bold: 1 });
  p.text(left + used, y + 17, fitting(status, room - used, 11, Boolean(fault)), fault ? "lost-text" : "ink-3", 11, {
    bold: Boolean(fault),
  });
  const [read, ...more] = linesOf(state, layout, name, false),
    lines = [read, ...linesOf(state, layout, name, true), ...more].filter(Boolean);
  drawLines(
    p,
    program.isAlive ? lines : program.error ? [{ words: [program.error], colour: "lost-text" }] : [],
    left,
    y,
    room,
  );
}

function linesOf(state, layout, name, writes) {
  const names = partitionsOf(state, name, writes).sort((a, b) => layout.shown.includes(b) - layout.shown.includes(a));
  return names
    .filter(each => !layout.isBrief || layout.shown.includes(each))
    .map(each => (writes ? producerLine : consumerLine)(state, name, each, layout))
    .filter(Boolean);
}

function drawLines(p, lines, left, y, room) {
  lines.slice(0, 2).forEach(({ words, colour = "ink-2", batches = 0, orders = 0 }, i) => {
    for (let n = 0; n < Math.min(orders, Math.floor(room / 7)); n++)
      p.rect(left + 7 * n, y + 38, 5, 10, { fill: "write-soft", stroke: "write" });
    const count = Math.min(batches, room > 200 ? MAX_BATCHES : room > 140 ? 2 : 0),
      low = y + 33 + 14 * i,
      indent = count && 13 * count + 3;
    const more = i && lines.length > 2 ? ` (+${lines.length - 2})` : "",
      wordings = words.map(each => each + more);
    for (let n = 0; n < count; n++)
      p.rect(left + 13 * n, low - 9, 10, 10, { rx: 2, fill: "write-soft", stroke: "write", stroke_width: 1.3 });
    p.text(
      left + indent,
      low,
      fitting(wordings, room - indent, 11) || shortened(wordings.at(-1), room - indent, 11),
      colour,
      11,
    );
  });
}

function producerLine(state, client, name, { noun }) {
  const [, closed = [], isOpen] = rowAt(state.scene.waiting[client][name], state.time) ?? [];
  const sizes = isOpen ? [...closed, valueAt(state.scene.filling[`${client} ${name}`], state.time)] : closed;
  const batches = sizes.length,
    count = sizes.reduce((a, b) => a + b, 0);
  if (!count) return null;
  const records = plural(count, noun),
    { isLed, isDeleted } = state.partitions.find(each => each.name === name) ?? {};
  if (isDeleted) return { batches, colour: "lost-text", words: [`${name}: deleted`] };
  if (noun === "order")
    return {
      orders: count,
      colour: isLed ? "ink-2" : "lost-text",
      words: [`${records} waiting${isLed ? "" : " for a leader"}`, `${count} waiting`],
    };
  if (isLed) return { batches, words: [`${name}: ${records} without an ack`, `${name}: ${count} waiting`] };
  return { batches, colour: "lost-text", words: [`${name}: no leader for ${records}`, `${name}: no leader`] };
}

// The polls of another library are not recorded, so its lag counts from the commit.
function consumerLine(state, client, name, { noun }) {
  const commits = state.scene.commits[client];
  const position = valueAt((commits ?? state.scene.positions[client])?.[name], state.time, null);
  const partition = state.partitions.find(each => each.name === name);
  if (noun === "order") return { words: [`has ${commits ? "committed" : "read"} ${plural(position ?? 0, noun)}`] };
  if (position === null) return { words: [name] };
  const lag = (partition?.replicas[partition.leader]?.high ?? 0) - position;
  const place = `${name}: ${commits ? "commit" : "position"} ${position}`;
  return { words: [`${place}${lag > 0 ? `, lag ${lag}` : ""}`, commits ? place : `${name} at ${position}`] };
}

// A delayed message waits before the middle of its link. A dropped one ends there with a cross.
function drawMessages(p, state, layout, selected) {
  const { scene, time } = state,
    usual = usualLatency(scene);
  for (const [sent, arrived, from, to, idea, isResponse, title, more, kind, number] of scene.messages) {
    if (sent > time) break;
    if (arrived >= 0 ? time >= arrived : arrived === DROPPED && time > sent + CROSS_US) continue;
    const way = wayBetween(layout, from, to, kind, isResponse);
    if (!way) continue;
    const isCut = state.isCut(from, to),
      isHeld = isCut || (arrived - sent > DELAY_FACTOR * usual && !state.isSlow(from, to));
    let part = (time - sent) / (arrived >= 0 && !isHeld ? arrived - sent : usual);
    if (isHeld)
      part = arrived >= 0 && arrived - time < usual ? 1 - (0.6 * (arrived - time)) / usual : Math.min(part, 0.36);
    else if (arrived < 0) part = Math.min(part, 0.5);
    const [x, y, dx, dy] = along(way, Math.max(0, Math.min(1, part))),
      isHeartbeat = kind === "BrokerHeartbeat";
    p.marks.push(squareAround(x, y, 6), squareAround(x + 12 * dx, y + 12 * dy, 4));
    if (arrived === DROPPED && part >= 0.5) {
      cross(p, x, y, 5);
      continue;
    }
    if (arrived >= 0 && !isCut)
      p.messages.push({ message: number, x, y, sent, isResponse, words: `${title} from ${from} to ${to}` });
    if (!isCut) p.path(curve(way), { ...THIN, stroke: idea, stroke_opacity: 0.3 });
    if (selected?.message === number) p.circle(x, y, 11, HIGHLIGHT);
    inFlight(p, x, y, idea, [dx, dy], isResponse, isHeartbeat);
    const words = isHeartbeat ? "heartbeat" : isResponse ? title : `${title} ${more.split(" · ")[0]}`.trim(),
      colour = `${idea}-text`;
    if (!isCut && number === decidingVote(state, to))
      p.labels.unshift({ x, y, colour, words: "deciding vote", isNeeded: true });
    else if (!isCut)
      p.labels.push({
        x,
        y,
        colour,
        words:
          layout.noun === "order" && !isHeartbeat
            ? (words.match(/\d+ records?/)?.[0].replace("record", "order") ?? "")
            : words,
      });
  }
}

// The message in flight that will give this candidate its majority, if there is one.
function decidingVote(state, name) {
  const node = state.voters.find(each => each.name === name && each.role === "Candidate" && each.life === UP);
  const coming =
    node &&
    state.scene.messages
      .filter(
        ([sent, arrived, , to, , , title, , kind]) =>
          kind === "Vote" &&
          title === "granted" &&
          to === name &&
          node.since <= sent &&
          sent <= state.time &&
          state.time < arrived,
      )
      .sort((a, b) => a[1] - b[1]);
  return coming?.[state.majority - votesFor(state, node).filter(vote => vote === "counted").length - 1]?.at(-1);
}
