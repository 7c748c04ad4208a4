// The view of a whole cluster: a column is a broker, a row is a partition, and the clients' arrows go to the leaders.

import { button, fitting, Picture, textWidth } from "../../widgets/drawing.js";
import { batchBox, crown, whoLook } from "../../widgets/glyphs.js";
import { firstOrMore, lastSentence, stillOf, View } from "../view.js";
import { clipped, shortNames, straightArrow } from "../view.shapes.js";
import theatre from "../../instruments/theatre/theatre.js";
import { drawBroker, drawCopying, drawReplicas } from "./cluster.brokers.js";
import { drawProducers, drawReaders, drawRecords, readersLeft } from "./cluster.clients.js";
import { filmOfScenes, rowAt } from "./cluster.film.js";
import { Layout } from "./cluster.layout.js";

const LEGEND = { line: 17, gap: 14, symbol: 18 };
const FOOT = 24; // the least room below the brokers, where the idle consumers are

export const filmOf = ({ film }) => filmOfScenes(film);

// The rows of a frame, each with its `index` in the picture. One that is created or deleted has no replicas meanwhile.
function rowsAt({ step, next, part }, { names }) {
  return names.flatMap((name, index) => {
    const [before, after] = [step, part ? next : step].map(each => each.snapshot.rows.find(row => row.name === name));
    if (!before && !after) return [];
    const absent = { ...(before ?? after), replicas: {}, leader: "", producers: [], reader: null };
    const label = (room, isBold) => shortNames(names, room, 11, isBold)[index];
    return [{ ...rowAt(before ?? absent, after ?? absent, part), index, label }];
  });
}

function drawBrokers(p, { layout, snapshot }, { step, next, part, time }) {
  const { wait } = part ? next : step;
  for (const name in layout.columns) {
    const broker = snapshot.brokers[name];
    const waited = wait?.brokers.includes(name) && { us: time - wait.from, ofUs: wait.to - wait.from };
    drawBroker(p, layout, name, { broker, was: step.snapshot.brokers[name] ?? broker, waited });
  }
}

const groupsOf = rows => [...new Set(rows.map(row => row.reader?.group).filter(Boolean))];

function drawHeadings(p, { layout, rows }) {
  if (layout.isNarrow) {
    for (const row of rows) {
      const name = row.label(p.width / 2, true);
      const words = row.producer ? `${row.producer.words} → ${name}` : name;
      p.text(4, layout.topOf(row.index) - 13, words, "ink", 11, { bold: 1, halo: "raised" });
    }
    return;
  }
  if (rows.some(row => row.producer)) p.text(0, 18, "producer", "ink-2", 11);
  const groups = groupsOf(rows);
  const left = readersLeft(layout);
  if (rows.some(row => row.reader))
    p.text(left, 18, ["consumer", "consumer group"][groups.length] ?? "groups", "ink-2", 11);
  p.text(left, 34, clipped(groups.join(", "), p.width - left, 13, true), "ink", 13, { bold: 1 });
}

// The members without a partition stand below the others.
function drawIdle(p, { layout, snapshot: { idle } }, { step }, y) {
  if (!idle.length) return;
  const left = layout.isNarrow ? p.width / 2 : readersLeft(layout);
  const room = p.width - left - 10;
  const wordings = idle.length > 1 ? [`${idle.length} idle`] : [`${idle[0].name}: idle`, "1 idle"];
  const size = layout.glide(Number(step.snapshot.idle.length === idle.length), 1);
  p.rect(left, y, (p.width - left - 1) * size, 18, {
    rx: 6,
    ...whoLook(idle.length > 1 ? 0 : idle[0].colour),
    fill: "surface",
  });
  p.text(left + 6, y + 13, fitting(wordings, room * size, 11), "ink", 11);
}

// Each entry has its words, its symbol, and whether the frame shows that.
function legendOf({ rows, layout, film: { topics } }) {
  const room = layout.right - layout.left;
  const replicas = rows.flatMap(row => Object.values(row.replicas).map(replica => ({ ...replica, high: row.high })));
  const what = topics.length === 1 ? `a partition of topic ${clipped(topics[0], room / 3, 11)}` : "a partition";
  const cell = kind => (p, x, y) => batchBox(p, kind, x + 2, y - 10, 11, 12);
  return [
    [`row: ${what}`, null, rows.length],
    ["leader", (p, x, y) => crown(p, x + 7, y - 4), rows.some(row => row.leader)],
    layout.isNarrow
      ? [`group: ${clipped(groupsOf(rows).join(", "), room / 2, 11)}`, null, groupsOf(rows).length]
      : ["copy", (p, x, y) => straightArrow(p, x - 3, y - 4, x + 15, y - 4, "ink-2"), replicas.length > rows.length],
    ["records; number: log end", cell("committed"), replicas.some(it => it.end)],
    ["not committed", cell("written"), replicas.some(it => it.shared > it.high)],
  ];
}

// The place of each entry, in as many lines as they need.
function placed(entries, { left, right, bottom }) {
  let [x, y] = [left, bottom + LEGEND.line];
  return entries.map(([words, symbol]) => {
    const wide = (symbol ? LEGEND.symbol : 0) + textWidth(words, 11);
    if (x > left && x + wide > right) [x, y] = [left, y + LEGEND.line];
    x += wide + LEGEND.gap;
    return { words, symbol, x: x - wide - LEGEND.gap, y };
  });
}

// Returns its lower edge, which leaves room for the entries that other frames need.
function drawLegend(p, frame) {
  const { layout } = frame;
  const entries = legendOf(frame);
  for (const { words, symbol, x, y } of placed(
    entries.filter(([, , isShown]) => isShown),
    layout,
  )) {
    symbol?.(p, x, y);
    p.text(x + (symbol ? LEGEND.symbol : 0), y, words, "ink-2", 11);
  }
  return layout.isNarrow ? layout.bottom + 3 * LEGEND.line + 5 : placed(entries, layout).at(-1).y + 5;
}

export function pictureOf(_, width, moment, film) {
  const p = new Picture(width);
  const layout = new Layout(film, width, moment);
  const { snapshot } = moment.part ? moment.next : moment.step;
  const frame = { layout, snapshot, rows: rowsAt(moment, film), film };
  p.group(() => drawBrokers(p, frame, moment));
  for (const row of frame.rows) {
    p.group(() => drawCopying(p, layout, row, snapshot));
    p.group(() => drawReplicas(p, layout, row, film.reach));
  }
  p.group(() => drawProducers(p, frame));
  p.group(() => drawReaders(p, frame));
  drawHeadings(p, frame);
  const legendEnd = drawLegend(p, frame);
  const idleTop = layout.isNarrow && film.readers.length ? legendEnd + 2 : layout.bottom + 3;
  drawIdle(p, frame, moment, idleTop);
  for (const row of frame.rows) drawRecords(p, frame, row);
  p.height = Math.max(legendEnd, idleTop + FOOT - 4);
  return p;
}

const VIEW = { filmOf, pictureOf };
export const still = state => stillOf(VIEW, state);
export const sentenceOf = state => lastSentence(VIEW, state);

class Cluster extends View {
  constructor(model, el) {
    super(model, el, ["film", "buttons"], VIEW);
    this.root.classList.toggle("mk-live", Boolean(model.get("film").is_live));
  }

  buildControls() {
    return Object.keys(this.model.get("buttons")).map(act => {
      const node = button("", () => this.ask(act, "click"), { class: "mk-toy" });
      const show = () => (node.textContent = this.model.get("buttons")[act]);
      return Object.assign(node, { show });
    });
  }

  handOver({ time }) {
    return time;
  }
}

export default firstOrMore(Cluster, { theatre });
