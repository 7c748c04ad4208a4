// Turns a view of a real cluster (engine/watch/moments.py) into a snapshot (views/cluster/snapshot.py), which `Cluster`
// draws. Only the line of controllers and the small print are added here.

import { Picture, textWidth, wrapped } from "../../kit/drawing.js";
import { crown, DEAD, GROUNDS } from "../../kit/glyphs.js";
import { momentOf } from "../../kit/view.director.js";
import { filmOf, pictureOf } from "../../views/cluster/cluster.js";
import { watchedColumn } from "../../views/cluster/cluster.layout.js";
import { alarmSentence, faultOf, firstOf, PARTITION_ALARMS } from "./cluster_watch.words.js";

const PILL = { tall: 22, pad: 10, gap: 6, crown: 18 };
const PRINT_LINE = 16;
const ACTIVE = { fill: "rule-soft", stroke: "rule", stroke_width: 2 };
const STANDBY = { fill: "surface", stroke: "edge" };

const nameOf = id => `broker-${id}`;

// Clients do not learn where a replica's log ends. One that is in sync has at least the committed records.
function rowOf([rank, topic, index, leader, epoch, replicas, isr, start, high]) {
  function replicaOn(id) {
    const end = isr.includes(id) ? high : null;
    return { start: start ?? end, end, shared: end, is_in_sync: isr.includes(id) };
  }
  return {
    topic,
    name: `${topic}-${index}`,
    leader: leader < 0 ? "" : nameOf(leader),
    high_watermark: high,
    replicas: Object.fromEntries(replicas.map(id => [nameOf(id), replicaOn(id)])),
    moving_to: [],
    adding: [],
    producers: [],
    epoch,
    alarm: PARTITION_ALARMS[rank],
  };
}

// The part of the cluster that is on these brokers.
function snapshotOf({ time_ms, partitions }, brokers) {
  const brokerOf = each => ({ fault: faultOf(each), replicas: each.holds, leaders: each.leads, rack: each.rack ?? "" });
  return {
    time: 1000 * time_ms,
    brokers: Object.fromEntries(brokers.map(each => [nameOf(each.id), brokerOf(each)])),
    rows: partitions.map(rowOf).filter(row => brokers.some(({ id }) => nameOf(id) in row.replicas)),
    cuts: [],
  };
}

// Brokers that do not fit side by side continue below. Those of a rack stay neighbours.
function linesOf(brokers, most) {
  const racks = brokers.map(({ rack }) => rack);
  const sorted = brokers.toSorted((a, b) => racks.indexOf(a.rack) - racks.indexOf(b.rack));
  const count = Math.ceil(brokers.length / Math.max(1, most));
  const size = Math.ceil(brokers.length / count);
  return Array.from({ length: count }, (_, line) => sorted.slice(line * size, (line + 1) * size));
}

function pillsOf({ leader, epoch, voters }) {
  if (leader === null) {
    const unknown = voters.map(([id]) => [`controller ${id}: ?`, "ink-2", GROUNDS.gone]);
    return [...unknown, ["no active controller answers", "lost-text"]];
  }
  return voters.map(([id, isHeard]) => {
    if (id === leader) return [`controller ${id}: active, term ${epoch}`, "rule-text", ACTIVE];
    return isHeard ? [`controller ${id}`, "ink", STANDBY] : [`controller ${id}: silent`, "lost-text", DEAD];
  });
}

// The controllers, and the faults of the `lower` brokers, which the reader may have to scroll to.
function drawPills(p, { quorum, is_known }, lower) {
  const faults = lower.filter(faultOf).map(each => [`broker ${each.id}: ${faultOf(each)}`, "lost-text", DEAD]);
  const warnings = is_known ? faults : [["last known state", "lost-text"]];
  let [x, y] = [1, 2];
  for (const [words, colour, look] of [...pillsOf(quorum), ...warnings]) {
    const indent = PILL.pad + (look === ACTIVE ? PILL.crown : 0);
    const wide = indent + textWidth(words, 12, true) + PILL.pad;
    if (x > 1 && x + wide > p.width) [x, y] = [1, y + PILL.tall + PILL.gap];
    if (look) p.rect(x, y, wide, PILL.tall, { rx: PILL.tall / 2, fill: "none", ...look });
    if (look === ACTIVE) crown(p, x + PILL.pad + 7, y + PILL.tall / 2);
    p.text(x + indent, y + 15, words, colour, 12, { bold: 1 });
    x += wide + PILL.gap;
  }
  p.height = y + PILL.tall + PILL.gap;
}

// Each of the `remarks` is a paragraph of small print.
export function pictureOfView(view, width, remarks = []) {
  const p = new Picture(width);
  const reach = Math.max(1, ...view.partitions.map(partition => partition.at(-1)));
  const lines = linesOf(view.brokers, Math.floor(width / watchedColumn(reach)));
  p.group(() => drawPills(p, view, lines.slice(1).flat()));
  for (const brokers of lines) {
    const opening = { snapshots: [snapshotOf(view, brokers)] };
    const film = { ...filmOf({ film: { opening, scenes: [], summary: alarmSentence(view) } }), reach, isWatched: true };
    p.append(pictureOf({}, width, momentOf(film), film));
  }
  const key = view.partitions.length ? "A replica’s number is the high watermark." : "There is no partition to show.";
  for (const words of [[key, ...firstOf(view.partitions, view.partition_count, "partitions")].join(" "), ...remarks])
    for (const line of wrapped(words, width, 11)) {
      p.height += PRINT_LINE;
      p.text(1, p.height - 4, line, "ink-2", 11);
    }
  return p;
}
