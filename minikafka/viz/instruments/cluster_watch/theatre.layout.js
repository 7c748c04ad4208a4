// The positions of a cluster's nodes, and the curves between them.
//
//     ( 1 )  ( 2 )  ( 3 )     controllers: roles, terms, votes, timers
//     ┌────┐ ┌────┐ ┌────┐    brokers: the logs of one or two partitions
//     └────┘ └────┘ └────┘
//      shop ▷     ▷ billing   clients
//     ▢▢▢▢▢▢▢▢▢▢▢▢▢▢▢▢▢▢▢▢    lanes: the copies of one log, in the views "replicas" and "raft"
//
// Brokers shrink before they wrap, so seven of them fit into one row.

import { Picture } from "../../kit/drawing.js";
import {
  byName,
  differsFrom,
  logAt,
  lookAt,
  namer,
  nodeNames,
  nounOf,
  partitionNames,
  QUORUM_FETCH,
} from "../../kit/scene.state.js";
import { transactionLegend } from "../../kit/transactions.js";

const EDGE = 7;
export const GAP = 11;
const AIR = 40;
const ROW_GAP = 30;
export const RING = 30;
export const CELL = 25;
export const BAND_TALL = 146;
export const HEAD_TALL = 28;
const CLIENT_TALL = 54;
const PLAIN_BAND_TALL = 56;
const PLAIN_LEGEND_TALL = 20;
export const STRIP_TALL = 24;
export const TALLEST_PX = 500; // the title, the picture and the play bar then fit into JupyterLab in a window of 720 px
const NARROW_BOX = 170;
const NARROWEST_BOX = 92;
const NARROWEST_CLIENT = 120;
export const LANE_TALL = 24;
const LANES_HEAD = 39;

const lanesTall = count => LANES_HEAD + LANE_TALL * count + 3;

const CONTROL = ["Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "FetchSnapshot", "Fetch in the quorum"]; // between controllers
const PLAIN = ["Produce", "Fetch", "Fetch by followers", "BrokerHeartbeat"]; // all that the plain view shows
const TO_CONTROLLER = ["BrokerHeartbeat", "BrokerRegistration", "AlterPartition", "AllocateProducerIds", "Envelope"]; // from brokers to controllers

export const pairsOf = names => names.flatMap((from, i) => names.slice(i + 1).map(to => [from, to]));
export const squareAround = (x, y, r) => ({ x: x - r, y: y - r, w: 2 * r, h: 2 * r });
export const intersects = (a, b) => a.x < b.x + b.w && b.x < a.x + a.w && a.y < b.y + b.h && b.y < a.y + a.h;

// Rows and columns for `count` boxes, and the width of one box.
export function gridOf(count, width, narrowest) {
  const rows = Math.ceil(count / Math.max(1, Math.floor((width + GAP) / (narrowest + GAP)))),
    columns = Math.ceil(count / rows) || 1;
  return { rows, columns, w: (width - GAP * (columns - 1)) / columns };
}

// Whether a replica of this partition ever has records that its leader lacks.
function diverges(scene, name) {
  const copies = scene.replicas.filter(each => each.name === name),
    last = logAt(name, copies, scene.end, lookAt(scene, scene.end).nodes);
  return copies.some(
    ({ broker, log_end }) =>
      log_end.some(([, end], i) => end < log_end[i - 1]?.[1]) || differsFrom(last, broker) < Infinity,
  );
}

// What to show of these runs: { view, partitions, isAuto }. The view "auto" becomes the one that suits them.
export function chooseView(scenes, view = "auto", partitions = []) {
  const [scene] = scenes,
    names = partitions.length ? partitions : partitionNames(scene),
    isAuto = view === "auto";
  const diverging =
    ["auto", "replicas"].includes(view) && names.slice(0, 16).find(name => scenes.some(each => diverges(each, name)));
  if (isAuto) {
    const isIdle =
      !Object.keys(scene.programs).length &&
      !scene.producers.length &&
      !scene.consumers.length &&
      !(scene.controllers.length && names.length);
    view =
      isIdle && scene.raft.length > 1
        ? "raft"
        : diverging || (names.length === 1 && scene.producers.length)
          ? "replicas"
          : "brokers";
  }
  return { view, isAuto, partitions: view === "replicas" && diverging ? [diverging] : partitions };
}

// The second partition is left out if the picture would be too tall, and so are lanes that nobody has asked for.
// Before "more", the controllers are left out too if necessary.
export function arrange(
  scene,
  width,
  { view = "brokers", isAuto, partitions = [], quorum = true, isBrief = false },
  tallest = TALLEST_PX,
) {
  const all = partitionNames(scene),
    existing = partitions.filter(name => all.includes(name)),
    wanted = existing.length ? existing : all;
  const copies =
    view === "raft" ? scene.raft : view === "replicas" ? scene.replicas.filter(each => each.name === wanted[0]) : [];
  const withoutLanes = () => arrange(scene, width, { partitions, quorum, isBrief }, tallest);
  if (view === "raft" ? !copies.length : view === "replicas" && copies.length < 2) return withoutLanes();
  const place = count => placeNodes(scene, width, view, wanted.slice(0, count), quorum || view === "raft");
  let layout = place(view === "raft" ? 0 : copies.length ? 1 : 2);
  if (layout.height > tallest && layout.shown.length > 1) layout = place(1);
  if (copies.length) {
    const y = layout.height + 2,
      h = lanesTall(copies.length),
      names = copies.map(each => each.broker).sort(byName);
    const rows = Object.fromEntries(
      names.map((name, i) => [name, { x: 0, y: y + LANES_HEAD + i * LANE_TALL, w: width, h: LANE_TALL }]),
    );
    layout.occupied.push((layout.lanes = { x: 0, y, w: width, h, rows }));
    layout.logOf = state => (view === "raft" ? state.raft : state.partitions.find(each => each.name === wanted[0]));
    layout.height = y + h;
    if (isAuto && layout.height > TALLEST_PX) return withoutLanes();
  }
  if (layout.isPlain) {
    layout.plainLegendY = layout.height + 4;
    layout.height += PLAIN_LEGEND_TALL;
  }
  if (view !== "raft" && scene.replicas.some(each => each.transactions.length))
    layout.height += transactionLegend(new Picture(width), (layout.legendY = layout.height), width);
  if (isBrief && quorum && layout.height > tallest && view !== "raft" && view !== "plain")
    return arrange(scene, width, { view, isAuto, partitions: layout.shown, quorum: false, isBrief }, tallest);
  Object.assign(layout, { isBrief, named: namer(scene, view), noun: layout.isPlain ? nounOf(scene) : "record" });
  layout.links = pairsOf(nodeNames(scene))
    .map(([from, to]) => ({ from, to, way: wayBetween(layout, from, to) }))
    .filter(link => link.way);
  return layout;
}

// The brokers of a rack stand side by side.
function placeNodes(scene, width, view, shown, showsQuorum) {
  const isPlain = view === "plain",
    racks = Object.values(scene.racks),
    rankOf = name => racks.indexOf(scene.racks[name]);
  const inner = width - 2 * EDGE,
    voters = showsQuorum && !isPlain ? Object.keys(scene.quorum).sort(byName) : [],
    hasQuorum = voters.length > 0;
  const brokers = view === "raft" ? [] : [...scene.brokers].sort((a, b) => rankOf(a) - rankOf(b)),
    hasSessions = isPlain && showsQuorum && Object.keys(scene.quorum).length > 0;
  const names =
      view === "raft" ? [] : [...new Set([...scene.producers, ...scene.consumers, ...Object.keys(scene.programs)])],
    lower = gridOf(names.length, inner, NARROWEST_CLIENT);
  const { rows, columns, w } = gridOf(brokers.length || 1, inner, NARROWEST_BOX),
    isNarrow = w < NARROW_BOX;
  const logTall = (isNarrow && !isPlain ? 86 : 67) - (view === "replicas" ? STRIP_TALL : 0),
    h = HEAD_TALL + logTall * shown.length + 2;
  const bandTall = hasQuorum ? BAND_TALL : hasSessions ? PLAIN_BAND_TALL : 0,
    top = bandTall + AIR;
  const boxes = Object.create(null),
    rings = Object.create(null),
    clients = Object.create(null); // by name, which may be any word
  const bottom = view === "raft" ? bandTall : top + rows * (h + ROW_GAP) - ROW_GAP;
  const clientsTall = names.length ? AIR + lower.rows * (CLIENT_TALL + 8) - 4 : racks.length && brokers.length ? 22 : 6;
  brokers.forEach((name, i) => {
    const row = Math.floor(i / columns),
      column = i % columns;
    boxes[name] = { x: EDGE + column * (w + GAP), y: top + row * (h + ROW_GAP), w, h, row, column };
  });
  voters.forEach((name, i) => {
    rings[name] = {
      x: ((i + 0.5) * width) / voters.length,
      y: 75,
      r: Math.min(RING, width / voters.length / 2 - 9),
      place: i,
    };
  });
  names.forEach((name, i) => {
    const wide = Math.min(350, lower.w),
      share = lower.columns > 1 ? (i % lower.columns) / (lower.columns - 1) : 0.5;
    clients[name] = {
      x: EDGE + share * (inner - wide),
      y: bottom + AIR + Math.floor(i / lower.columns) * (CLIENT_TALL + 8),
      w: wide,
      h: CLIENT_TALL,
      isProducer: scene.producers.includes(name),
      isProgram: Object.hasOwn(scene.programs, name),
    };
  });
  const captions = hasQuorum
    ? [
        { x: 0, y: 0, w: 270, h: 21 },
        { x: 0, y: 100, w: width, h: 42 },
      ]
    : [{ x: 0, y: 0, w: width, h: bandTall }];
  const occupied = [
    ...Object.values(boxes),
    ...Object.values(clients),
    ...Object.values(rings).map(({ x, y, r }) => squareAround(x, y, r + 8)),
    ...captions,
  ];
  return {
    view,
    width,
    height: bottom + clientsTall,
    bandTall,
    logTall,
    isNarrow,
    isPlain,
    boxes,
    rings,
    clients,
    occupied,
    shown,
    hasQuorum,
    hasSessions,
  };
}

// Whether a view draws the messages of this kind. Only the view of Raft has its fetches.
export const isInView = (view, kind) =>
  ({ raft: CONTROL, plain: PLAIN })[view]?.includes(kind) ?? kind !== QUORUM_FETCH;

// The curve that a message of this kind follows; null if one of its ends is not drawn.
export function wayBetween(layout, from, to, kind = "", isResponse = false) {
  const { rings, boxes, clients } = layout;
  if (kind && !isInView(layout.view, kind)) return null;
  if (layout.hasSessions && kind === "BrokerHeartbeat" && !isResponse && boxes[from]?.row === 0)
    return straight([boxes[from].x + 18, boxes[from].y], [boxes[from].x + 18, layout.bandTall]);
  if (from === to || (!layout.hasQuorum && (CONTROL.includes(kind) || TO_CONTROLLER.includes(kind)))) return null;
  const isBetweenBrokers = boxes[from] && boxes[to];
  if (rings[from] && rings[to] && (CONTROL.includes(kind) || !isBetweenBrokers)) return ringWay(rings[from], rings[to]);
  const isDown = isBetweenBrokers ? isResponse : !boxes[from],
    ring = rings[isDown ? from : to],
    below = boxes[isDown ? to : from];
  if (ring && below && (TO_CONTROLLER.includes(kind) || !isBetweenBrokers)) {
    const ends = [
      [below.x + below.w / 2, below.y],
      [ring.x, layout.bandTall],
    ];
    return straight(...(isDown ? ends.reverse() : ends));
  }
  const a = boxes[from] ?? clients[from],
    b = boxes[to] ?? clients[to];
  if (!a || !b) return null;
  if (isBetweenBrokers) {
    const rows = Math.abs(a.row - b.row),
      across = rows > 1 ? 0.2 : 0.5; // past the box between them
    if (rows)
      return {
        ...straight(
          [a.x + a.w * across, a.y + (a.row < b.row ? a.h : 0)],
          [b.x + b.w * across, b.y + (b.row < a.row ? b.h : 0)],
        ),
        middle: rows > 1 ? ROW_GAP / 2 / (ROW_GAP * rows + a.h * (rows - 1)) : 0.5,
      };
    const side = Math.sign(b.column - a.column),
      far = Math.abs(b.column - a.column),
      x0 = a.x + a.w * (0.5 + 0.3 * side),
      x1 = b.x + b.w * (0.5 - 0.3 * side);
    return { x0, y0: a.y, bx: (x0 + x1) / 2, by: a.y - Math.min(76, 18 + 20 * far), x1, y1: b.y };
  }
  const client = clients[from] ?? clients[to],
    box = boxes[from] ?? boxes[to];
  if (!client || !box) return null;
  const ends = [
    [client.x + client.w / 2, client.y],
    [box.x + box.w * (client.isProducer ? 0.42 : 0.58), box.y + box.h],
  ];
  return straight(...(clients[from] ? ends : ends.reverse()));
}
const straight = ([x0, y0], [x1, y1]) => ({ x0, y0, bx: (x0 + x1) / 2, by: (y0 + y1) / 2, x1, y1 });

export function ringWay(a, b) {
  const side = Math.sign(b.x - a.x),
    isNext = Math.abs(a.place - b.place) === 1;
  if (isNext) return straight([a.x + side * (a.r + 9), a.y], [b.x - side * (b.r + 9), b.y]);
  const y = a.y - a.r - 8;
  return { x0: a.x + side * 12, y0: y, bx: (a.x + b.x) / 2, by: y - 30, x1: b.x - side * 12, y1: y };
}

// The point at fraction `p` of a curve, and the direction there.
export function along({ x0, y0, bx, by, x1, y1 }, p) {
  const q = 1 - p,
    x = q * q * x0 + 2 * q * p * bx + p * p * x1,
    y = q * q * y0 + 2 * q * p * by + p * p * y1;
  const dx = 2 * q * (bx - x0) + 2 * p * (x1 - bx),
    dy = 2 * q * (by - y0) + 2 * p * (y1 - by),
    long = Math.hypot(dx, dy) || 1;
  return [x, y, dx / long, dy / long];
}
export const middleOf = way => along(way, way.middle ?? 0.5).slice(0, 2);
export const curve = ({ x0, y0, bx, by, x1, y1 }) => ["M", x0, y0, "Q", bx, by, x1, y1];
