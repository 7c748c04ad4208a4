// Draws one moment of a real cluster (watch/moments.py) with the theatre's parts. `null` means unknown.
//
//     ( 1 )  ( 2 )  ( 3 )        the quorum
//     ┌────┐ ┌────┐ ┌────┐       brokers
//     orders-0  ♛ 2  ISR  ▢▢▢|   a row for each partition
//     billing   ▷ a   ▷ b        groups: each member with its partitions
//
// In a wide picture, the groups have the right half from top to bottom, so that a projector shows a whole class.

import { fitting, Picture, plural, shortened, textWidth, thousands } from "../../kit/drawing.js";
import { batchBox, bracket, cross, crown, notched, ribbon } from "../../kit/glyphs.js";
import { BAND_TALL, CELL, GAP, gridOf, RING } from "./theatre.layout.js";
import { drawBroker, drawIsr, drawQuorum } from "./theatre.picture.js";
import { DOWN, PAUSED, UP } from "../../kit/scene.state.js";

const ROW_TALL = 27;
const BROKER_TALL = 48;
const LEFT_WIDE = 600; // a partition's row needs this much for its full wording
const OWNED_TALL = 15;
const MEMBER_GAP = 4;
const WIDEST_MEMBER = 190;
const LARGER_SCALES = [1.6, 1.5, 1.4, 1.3, 1.2, 1.1];
const SMALLER_SCALES = [1, 0.85];
const MAX_MEMBERS = 40;
const MAX_OWNED = 6;
const PARTITION_STATES = [["offline"], ["under min ISR", "< min ISR"], ["under-replicated", "under-repl."]]; // as OF_PARTITIONS in alarms.py
export const orUnknown = value => (value === null ? "unknown" : thousands(value));
const lagOf = lag => (lag === null ? "lag ?" : `lag ${thousands(lag)}`);

// `room` is the height that is visible without scrolling. Without it, the members keep their normal size.
export function drawWatch(view, width, room = 0) {
  const isSplit = width >= 1000 && view.groups.length > 0;
  const p = new Picture(isSplit ? Math.max(LEFT_WIDE, Math.round(width * 0.48)) : width);
  const ringStep = isSplit ? 130 : 260; // in half the width, a long link between controllers would cross their caption
  const top = watchBrokers(p, view, watchQuorum(p, view, ringStep));
  const bottom = watchPartitions(p, view, top, p.width);
  if (isSplit) {
    const left = p.width + 28;
    const scale = memberScale(view, width - left, room);
    p.height = Math.max(bottom, watchGroups(p, view, 0, left, width, scale));
  } else {
    p.height = watchGroups(p, view, bottom, 0, width, 1);
  }
  p.width = width;
  return p;
}

// Members grow as long as all groups fit into the room. They shrink only if the first group then fits.
function memberScale(view, wide, room) {
  const fits = (groups, scale) => watchGroups(new Picture(wide), { ...view, groups }, 0, 0, wide, scale) <= room;
  const larger = LARGER_SCALES.find(scale => fits(view.groups, scale));
  return larger ?? SMALLER_SCALES.find(scale => fits(view.groups.slice(0, 1), scale)) ?? 1;
}

function watchQuorum(p, { quorum: { leader, epoch, voters } }, ringStep) {
  const r = RING,
    step = Math.min(ringStep, p.width / voters.length),
    rings = {},
    bandTall = voters.length ? BAND_TALL - 8 : 26;
  const nodes = voters.map(([id, isHeard], place) => {
    rings[`node-${id}`] = { x: p.width / 2 + step * (place - (voters.length - 1) / 2), y: 66, r, place };
    const node = { name: `node-${id}`, id: `${id}`, life: UP, role: "unknown", term: null, leader };
    if (leader === null) return node;
    return isHeard || id === leader
      ? { ...node, role: id === leader ? "Leader" : "Follower", term: epoch }
      : { ...node, life: DOWN, trouble: "silent" };
  });
  const never = () => false,
    state = { nodes, voters: nodes, majority: (nodes.length >> 1) + 1, isCut: never, isSlow: never, isBroken: never };
  if (voters.length) drawQuorum(p, state, { width: p.width, bandTall, rings }, null);
  if (leader === null)
    p.text(
      p.width - 10,
      17,
      fitting(["no active controller answers", "no answer"], p.width / 2 - 20, 12, true),
      "lost-text",
      12,
      { bold: 1, text_anchor: "end" },
    );
  return bandTall + 12;
}

function watchBrokers(p, { brokers, is_known }, top) {
  const { rows, columns, w } = gridOf(brokers.length, p.width - 8, 130);
  brokers.forEach(({ id, rack, is_fenced, answers, leads, holds }, i) => {
    const x = 1 + (i % columns) * (w + GAP),
      y = top + Math.floor(i / columns) * (BROKER_TALL + GAP);
    const broker = {
      name: "it",
      id: `${id}`,
      life: is_fenced ? DOWN : answers ? UP : PAUSED,
      trouble: is_fenced ? "fenced" : answers ? null : "no answer",
    };
    drawBroker(
      p,
      { isIsolated: () => false },
      { boxes: { it: { x, y, w, h: BROKER_TALL } }, shown: [] },
      broker,
      false,
    );
    const count = `leads ${thousands(leads)} of ${thousands(holds)}`,
      wordings = [`${count} partitions`, count];
    const words = is_known
      ? [...(rack === null ? [] : wordings.map(each => `rack ${rack} · ${each}`)), ...wordings]
      : ["unknown"];
    p.text(x + 10, y + 38, fitting(words, w - 20, 12), "ink-2", 12);
  });
  return top + rows * (BROKER_TALL + GAP);
}

function watchHeading(p, x, y, title, shown, count) {
  const words = shown < count ? `the first ${shown} of ${thousands(count)}` : count ? "" : "none";
  p.text(x, y + 14, title, "ink", 12, { bold: 1 });
  p.text(x + textWidth(title, 12, true) + 8, y + 14, words, "ink-2", 11);
  return y + 22;
}

function watchPartitions(p, { partitions, partition_count, is_known }, top, right) {
  let y = watchHeading(p, 0, top, "partitions", partitions.length, partition_count);
  if (!is_known) p.text(right - 2, top + 14, "last known state", "lost-text", 12, { bold: 1, text_anchor: "end" });
  const isNarrow = right < 600,
    names = partitions.map(([, topic, index]) => `${topic}-${index}`);
  const nameWide = Math.min(right * 0.24, Math.max(70, ...names.map(name => textWidth(name, 12, true)))) + 14;
  const isrWide = Math.min(isNarrow ? 90 : 130, 26 + 21 * Math.max(0, ...partitions.map(row => row[5].length)));
  const idWide = textWidth(`${Math.max(0, ...partitions.map(row => row[3]))}`, 12, true);
  partitions.forEach(([rank, , , leader, epoch, replicas, isr, start, high], i) =>
    p.group(() => {
      const line = y + 18,
        trouble = PARTITION_STATES[rank],
        stateWide = isNarrow ? 76 : 116;
      let x = nameWide;
      p.line(0, y, right, y, { stroke: "line" });
      p.text(0, line, shortened(names[i], nameWide - 10, 12, true), is_known ? "ink" : "ink-3", 12, { bold: 1 });
      if (leader < 0) cross(p, x + 7, line - 4, 4.5);
      else crown(p, x + 7, line - 4, is_known ? "rule" : "edge");
      p.text(x + 18, line, leader < 0 ? "" : `${leader}`, "ink", 12, { bold: 1 });
      if (epoch >= 0) ribbon(p, x + 25 + idWide, line - 11, `e${epoch}`);
      x += 70 + idWide;
      const inSync = Object.fromEntries(replicas.map(id => [`node-${id}`, { isInSync: isr.includes(id) }]));
      drawIsr(p, { replicas: inSync }, x, line, isrWide);
      x += isrWide + 8;
      if (trouble) p.text(x, line, fitting(trouble, stateWide, 11, true), "lost-text", 11, { bold: 1 });
      watchOffsets(p, x + stateWide, right, y + 4, start, high);
      y += ROW_TALL;
    }),
  );
  return y + 6;
}

// The last committed offsets of a log, up to the post of its high watermark.
function watchOffsets(p, x, right, y, start, high) {
  const words = `HW ${orUnknown(high)}`,
    tall = 19;
  p.text(
    right - 2,
    y + 14,
    fitting([words, high === null ? "?" : `${high}`], right - x, 11, true),
    high === null ? "ink-3" : "commit-text",
    11,
    { bold: 1, text_anchor: "end" },
  );
  const cell = Math.max(CELL, textWidth(`${high}`, 11) + 7),
    post = right - Math.max(76, textWidth(words, 11, true) + 10);
  if (high === null || post - x < cell) return;
  const count = Math.min(Math.floor((post - x - 6) / cell), high - (start ?? high));
  for (let n = 1; n <= count; n++) {
    batchBox(p, "committed", post - n * cell + 0.5, y, cell - 1, tall);
    p.text(post - (n - 0.5) * cell, y + 13.5, `${high - n}`, "ink-2", 11, { text_anchor: "middle" });
  }
  if (count > 0 && high - count === start) bracket(p, post - count * cell - 2, y - 1, y + tall + 1);
  p.line(post, y - 2, post, y + tall + 2, { stroke: "commit", stroke_width: 2.6 });
}

function watchGroups(p, { groups, group_count }, top, left, right, scale) {
  const wide = right - left;
  let y = watchHeading(p, left, top, "groups", groups.length, group_count);
  for (const { name, state, epoch, lag, members, unowned } of groups)
    p.group(() => {
      const title = shortened(name, wide * 0.35, 13, true),
        lagWords = `lag ${orUnknown(lag)}`,
        lagWide = textWidth(lagWords, 13, true) + 16;
      const count = plural(members.length, "member");
      const facts =
        state === null
          ? ["unknown: its coordinator does not answer", "unknown"]
          : [...(epoch === null ? [] : [`${state} · ${count} · epoch ${epoch}`]), `${state} · ${count}`, state];
      p.line(left, y, right, y, { stroke: "line" });
      p.text(left, y + 19, title, "ink", 13, { bold: 1 });
      p.text(
        right - lagWide,
        y + 19,
        fitting(facts, wide - textWidth(title, 13, true) - lagWide - 16, 12),
        state === null ? "lost-text" : "ink-2",
        12,
        { text_anchor: "end" },
      );
      p.text(right - 2, y + 19, lagWords, "read-text", 13, { bold: 1, text_anchor: "end" });
      y += 28;
      const tags = [...members.slice(0, MAX_MEMBERS), ...(unowned.length ? [[null, unowned]] : [])];
      y = watchMembers(p, tags, { left, top: y, wide, scale }, state !== null);
      if (members.length > MAX_MEMBERS) {
        p.text(left, y + 10, `and ${plural(members.length - MAX_MEMBERS, "more member")}`, "ink-2", 12);
        y += 20;
      }
    });
  return y;
}

// A grid with as many columns as the names allow.
function watchMembers(p, tags, { left, top, wide, scale }, isKnown) {
  const gap = MEMBER_GAP * scale;
  const needed = Math.min(WIDEST_MEMBER, Math.max(0, ...tags.map(memberWide))) * scale;
  const columns = Math.max(1, Math.floor((wide + gap) / (needed + gap)));
  const w = (wide + gap) / columns - gap;
  let y = top;
  for (let first = 0; first < tags.length; first += columns) {
    const row = tags.slice(first, first + columns);
    const lines = Math.min(MAX_OWNED, Math.max(1, ...row.map(([, owned]) => owned.length)));
    const h = (23 + OWNED_TALL * lines) * scale;
    row.forEach((each, i) => watchMember(p, { x: left + i * (w + gap), y, w, h, scale }, each, isKnown));
    y += h + gap;
  }
  return y + MEMBER_GAP;
}

// The width at which nothing is shortened. It allows for a lag of 999, so that the columns stay as the lag changes.
function memberWide([name, owned]) {
  const lines = owned
    .slice(0, MAX_OWNED)
    .map(([topic, index, lag]) => `${topic}-${index} ${lagOf(Math.max(999, lag))}`);
  const widths = ["no partition", ...lines].map(line => textWidth(line, 12));
  return 21 + Math.max(textWidth(name ?? "no member", 13, true), ...widths);
}

// A member with its partitions. The one without a name has the partitions that nobody reads.
function watchMember(p, { x, y, w, h, scale }, [name, owned], isKnown) {
  const left = x + 12 * scale;
  const right = x + w - 6 * scale;
  const nameSize = 13 * scale;
  const size = 12 * scale;
  const lineAt = n => y + (16 + OWNED_TALL * n) * scale;
  const shown = owned.length > MAX_OWNED ? owned.slice(0, MAX_OWNED - 1) : owned;
  if (name !== null && isKnown) notched(p, x, y, w, { h });
  else p.rect(x + 1, y + 1, w - 2, h - 2, { rx: 3, fill: "none", stroke: "edge", stroke_dasharray: "4 3" });
  const title = shortened(name ?? "no member", right - left, nameSize, true);
  p.text(left, lineAt(0), title, name === null ? "ink-2" : "ink", nameSize, { bold: 1 });
  shown.forEach(([topic, index, lag], i) => {
    const words = lagOf(lag);
    const partition = shortened(`${topic}-${index}`, right - left - textWidth(words, size) - 6 * scale, size);
    p.text(left, lineAt(i + 1), partition, "ink", size);
    p.text(right, lineAt(i + 1), words, lag ? "read-text" : "ink-3", size, { text_anchor: "end" });
  });
  const rest = owned.length
    ? shown === owned
      ? ""
      : `and ${thousands(owned.length - shown.length)} more`
    : "no partition";
  p.text(left, lineAt(shown.length + 1), rest, "ink-3", size);
}

export function describeWatch({ view: { alarms, quorum, brokers, partitions, groups } }) {
  const names = owned => owned.map(([topic, index]) => `${topic}-${index}`).join(" ") || "no partition";
  return [
    Object.entries(alarms)
      .map(([name, value]) => `${name} ${orUnknown(value)}`)
      .join(", "),
    `active controller: ${quorum.leader ?? "unknown"}`,
    ...brokers.map(
      ({ id, is_fenced, answers, leads }) =>
        `broker ${id}: ${is_fenced ? "fenced" : answers ? `leads ${leads}` : "no answer"}`,
    ),
    ...partitions.map(([rank, topic, index, leader, , , isr, , high]) =>
      [
        `${topic}-${index}: leader ${leader < 0 ? "none" : leader}`,
        `ISR ${isr.join(" ") || "empty"}`,
        `HW ${orUnknown(high)}`,
        ...(PARTITION_STATES[rank]?.slice(0, 1) ?? []),
      ].join(", "),
    ),
    ...groups.map(({ name, state, lag, members }) =>
      [
        `group ${name}: ${state ?? "unknown"}, lag ${orUnknown(lag)}`,
        ...members.slice(0, MAX_MEMBERS).map(([member, owned]) => `${member} has ${names(owned)}`),
        ...(members.length > MAX_MEMBERS ? [`and ${plural(members.length - MAX_MEMBERS, "more member")}`] : []),
      ].join("; "),
    ),
  ].join("\n");
}
