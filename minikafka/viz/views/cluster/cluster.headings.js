// The words around the picture of Cluster: the racks, the topic's column, the group's frame, and the legend.

import { fitting, shortened, textWidth } from "../../kit/drawing.js";
import { batchBox, crown, GROUNDS } from "../../kit/glyphs.js";
import { clipped, straightArrow } from "../../kit/view.shapes.js";
import { readersLeft } from "./cluster.clients.js";
import { labelOf, labelsOf } from "./cluster.names.js";

const LEGEND = { line: 17, gap: 12, symbol: 18, narrowLines: 3 };
const IDLE = 18; // the height of the box of the members without a partition
const CONTROLLER_ROOM = 85;
const FRAME = { rx: 8, fill: "none", stroke: "line", stroke_width: 1.5 };

const groupsOf = rows => [...new Set(rows.map(row => row.reader?.group).filter(Boolean))];

// A band behind the brokers of each rack.
export function drawRacks(p, { layout, snapshot: { brokers }, film: { racks } }) {
  const pad = layout.hasCopyArrows ? 3 : 0.5;
  racks.forEach((rack, i) => {
    const columns = Object.keys(layout.columns).flatMap(name =>
      brokers[name].rack === rack ? layout.columns[name] : [],
    );
    if (!columns.length) return;
    const left = Math.min(...columns.map(({ x }) => x));
    const wide = Math.max(...columns.map(({ x, wide }) => x + wide)) - left;
    const room = wide - 6;
    const words = fitting([rack.replace(/^(?!rack)/, "rack ")], room, 11, true) || labelsOf(racks, room, 11, true)[i];
    p.rect(left - pad, 1, wide + 2 * pad, layout.bottom + pad, { rx: 9, fill: "cell" });
    p.text(left + 5, 14, words, "ink", 11, { bold: 1 });
  });
}

// A band joins the replicas of each partition. If there is room, it begins in a column for the topic.
export function drawPartitions(p, { layout, rows, film: { topics, isWatched } }) {
  const { left, right, topicWide } = layout;
  const names = labelsOf(topics, topicWide - 8, 11);
  for (const row of rows) {
    const y = layout.topOf(row.index);
    p.rect(left + 3, y + 2, right - left - 6, layout.tall - 4, { rx: 6, fill: "cell", opacity: 0.55 });
    if (!topicWide || isWatched) continue;
    if (topics.length > 1) p.text(left + 6, y + 15, names[topics.indexOf(row.topic)], "ink-2", 11);
    const words = fitting([`partition ${row.number}`, row.number], topicWide - 6, 11);
    p.text(left + 6, y + (topics.length > 1 ? 29 : 23), words, "ink", 11);
  }
  if (!topicWide || isWatched || !rows.length) return;
  const [top, end] = [layout.topOf(0) - 2, layout.bottom - 10]; // a bracket, because a box would look like a broker
  p.path(["M", left + 7, top, "H", left, "V", end, "H", left + 7], { stroke: "ink-2", stroke_width: 1.5 });
  p.text(left + 6, 18, topics.length > 1 ? "topics" : "topic", "ink-2", 11);
  if (topics.length === 1) p.text(left + 6, 34, labelOf(topics[0], topicWide - 9, 13, true), "ink", 13, { bold: 1 });
}

// The name and the alarm of each watched row stand in the topic's column, or else above the row.
export function drawRowNames(p, { layout, rows }) {
  for (const { index, name, alarm } of rows) {
    const y = layout.topOf(index);
    if (layout.isNarrow) {
      const alarmWide = alarm ? textWidth(alarm, 11, true) + 8 : 0;
      const words = shortened(name, p.width - alarmWide - 10, 12, true);
      const wide = textWidth(words, 12, true) + 8;
      p.rect(0, y - 17, wide + alarmWide, 15, { rx: 4, fill: alarm ? "lost-soft" : "cell" });
      p.text(4, y - 5, words, "ink", 12, { bold: 1 });
      p.text(wide + 4, y - 5, alarm, "lost-text", 11, { bold: 1 });
    } else {
      const words = shortened(name, layout.topicWide - 10, 12, true);
      p.text(layout.left + 8, y + (alarm ? 16 : 23), words, "ink", 12, { bold: 1 });
      p.text(layout.left + 8, y + 30, alarm, "lost-text", 11, { bold: 1 });
    }
  }
}

// A frame holds the readers. The members without a partition stand at its bottom, at the height `y`.
export function drawGroup(p, { layout, rows, snapshot: { idle } }, before, y) {
  const groups = rows.some(row => row.reader?.group === "") ? [] : groupsOf(rows);
  const left = layout.isNarrow ? p.width / 2 : readersLeft(layout);
  const room = p.width - left - 5;
  if (!layout.isNarrow && rows.some(row => row.reader)) {
    if (groups.length) p.rect(left - 4, 1, room + 8, y + IDLE + 3, FRAME);
    p.text(left + 2, 18, ["consumer", "consumer group"][groups.length] ?? "groups", "ink-2", 11);
    p.text(
      left + 2,
      34,
      groups.length > 1 ? clipped(groups.join(", "), room, 13, true) : labelOf(groups[0] ?? "", room, 13, true),
      "ink",
      13,
      { bold: 1 },
    );
  }
  if (!idle.length) return;
  const wide = room * layout.glide(Number(before.idle.length === idle.length), 1);
  const wordings = idle.length > 1 ? [`${idle.length} idle`] : [`${idle[0].name}: idle`, "1 idle"];
  p.rect(left, y, wide, IDLE, { rx: 6, ...GROUNDS.gone });
  p.text(left + 3, y + 13, fitting(wordings, wide - 2, 11), "ink", 11);
}

// Dedicated controllers hold no partitions, so the picture only names those with a fault.
export function drawControllers(p, { layout, snapshot: { controllers } }) {
  const [name, ...others] = Object.keys(controllers);
  if (!name || layout.left < CONTROLLER_ROOM) return;
  const who = others.length ? `${others.length + 1} controllers` : `controller ${name.split("-").at(-1)}`;
  const [fault, ...otherFaults] = new Set(Object.values(controllers));
  p.text(0, 18, who, "lost-text", 11);
  p.text(0, 32, otherFaults.length ? "with faults" : fault, "lost-text", 11);
}

// Each entry has its words, its symbol, and whether the picture needs it.
function legendOf({ rows, layout, film }) {
  const cell = kind => (p, x, y) => batchBox(p, kind, x + 2, y - 10, 11, 12);
  const arrow = colour => (p, x, y) => straightArrow(p, x, y - 4, x + 15, y - 4, colour);
  const box = (p, x, y) => p.rect(x, y - 10, 15, 12, { rx: 3, fill: "surface", stroke: "edge" });
  const group = labelOf(groupsOf(rows).join(", "), layout.width / 3, 11);
  return [
    ["row: a partition", null, !layout.topicWide],
    [`group: ${group}`, null, layout.isNarrow && group],
    ["replica", box, true],
    ["leader", (p, x, y) => crown(p, x + 7, y - 4), !layout.topicWide],
    ["write", arrow("write"), film.producers.length],
    ["copy", arrow("ink-2"), layout.hasCopyArrows && film.hasFollowers],
    ["read", arrow("read"), film.readers.length],
    ["record", cell("committed"), true],
    ["not committed", cell("written"), film.hasFollowers && layout.topicWide],
    ["number: next offset", null, true],
    ["lag: not yet read", null, film.readers.length && layout.topicWide],
  ].filter(([, , isNeeded]) => isNeeded);
}

// Returns its lower edge.
export function drawLegend(p, frame) {
  const { bottom, right, isNarrow } = frame.layout;
  let [x, y] = [1, bottom + LEGEND.line];
  for (const [words, symbol] of frame.film.names.length ? legendOf(frame) : []) {
    const indent = symbol ? LEGEND.symbol : 0;
    const wide = indent + textWidth(words, 11);
    if (x > 1 && x + wide > right) [x, y] = [1, y + LEGEND.line];
    symbol?.(p, x, y);
    p.text(x + indent, y, words, "ink-2", 11);
    x += wide + LEGEND.gap;
  }
  return Math.max(y, isNarrow ? bottom + LEGEND.narrowLines * LEGEND.line : 0) + 5;
}
