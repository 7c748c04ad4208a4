// The positions of a cluster's nodes, and the curves between them.
//
//     ( 1 )  ( 2 )  ( 3 )     controllers: roles, terms, votes, timers
//     ┌────┐ ┌────┐ ┌────┐    brokers: the logs of one or two partitions
//     └────┘ └────┘ └────┘
//      shop ▷     ▷ billing   clients
//
// Brokers shrink before they wrap, so seven of them fit into one row.

const EDGE = 7, GAP = 11, AIR = 46, ROW_GAP = 30, RING = 30, CELL = 25, BAND_TALL = 146, HEAD_TALL = 28, CLIENT_TALL = 54;
const NARROW_BOX = 170, NARROWEST_BOX = 92, NARROWEST_CLIENT = 120;
const CONTROL = ["Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "FetchSnapshot"]; // between controllers
const TO_CONTROLLER = ["BrokerHeartbeat", "BrokerRegistration", "AlterPartition", "AllocateProducerIds", "Envelope"]; // from brokers to controllers

const pairsOf = names => names.flatMap((from, i) => names.slice(i + 1).map(to => [from, to]));
const squareAround = (x, y, r) => ({ x: x - r, y: y - r, w: 2 * r, h: 2 * r });
const intersects = (a, b) => a.x < b.x + b.w && b.x < a.x + a.w && a.y < b.y + b.h && b.y < a.y + a.h;

// Rows and columns for `count` boxes, and the width of one box.
function gridOf(count, width, narrowest) {
  const rows = Math.ceil(count / Math.max(1, Math.floor((width + GAP) / (narrowest + GAP)))), columns = Math.ceil(count / rows) || 1;
  return { rows, columns, w: (width - GAP * (columns - 1)) / columns };
}

// `wanted` names the partitions to show. The second one is left out if the picture would be too tall.
function arrange(scene, width, wanted = [], showsQuorum = true, tallest = FRAME_PICTURE_PX) {
  const inner = width - 2 * EDGE, voters = showsQuorum ? Object.keys(scene.quorum).sort(byName) : [], hasQuorum = voters.length > 0;
  const names = [...new Set([...scene.producers, ...scene.consumers])], lower = gridOf(names.length, inner, NARROWEST_CLIENT);
  const { rows, columns, w } = gridOf(scene.brokers.length || 1, inner, NARROWEST_BOX), isNarrow = w < NARROW_BOX, logTall = isNarrow ? 86 : 67;
  const bandTall = hasQuorum ? BAND_TALL : 0, top = bandTall + AIR, clientsTall = names.length ? AIR + lower.rows * (CLIENT_TALL + 8) - 4 : 6;
  const bottomWith = logs => top + rows * (HEAD_TALL + logTall * logs + ROW_GAP + 2) - ROW_GAP;
  const all = partitionNames(scene), existing = wanted.filter(name => all.includes(name));
  const shown = (existing.length ? existing : all).slice(0, bottomWith(2) + clientsTall > tallest ? 1 : 2);
  const h = HEAD_TALL + logTall * shown.length + 2, bottom = bottomWith(shown.length), boxes = {}, rings = {}, clients = {};
  scene.brokers.forEach((name, i) => {
    const row = Math.floor(i / columns), column = i % columns;
    boxes[name] = { x: EDGE + column * (w + GAP), y: top + row * (h + ROW_GAP), w, h, row, column };
  });
  voters.forEach((name, i) => { rings[name] = { x: (i + 0.5) * width / voters.length, y: 75, r: Math.min(RING, width / voters.length / 2 - 9), place: i }; });
  names.forEach((name, i) => {
    const wide = Math.min(350, lower.w), share = lower.columns > 1 ? i % lower.columns / (lower.columns - 1) : 0.5;
    clients[name] = { x: EDGE + share * (inner - wide), y: bottom + AIR + Math.floor(i / lower.columns) * (CLIENT_TALL + 8),
      w: wide, h: CLIENT_TALL, isProducer: scene.producers.includes(name) };
  });
  const captions = hasQuorum ? [{ x: 0, y: 0, w: 270, h: 21 }, { x: 0, y: 100, w: width, h: 42 }] : [];
  const occupied = [...Object.values(boxes), ...Object.values(clients), ...Object.values(rings).map(({ x, y, r }) => squareAround(x, y, r + 8)), ...captions];
  const layout = { width, height: bottom + clientsTall, bandTall, logTall, isNarrow, boxes, rings, clients, occupied, shown, hasQuorum };
  layout.links = pairsOf(nodeNames(scene)).map(([from, to]) => ({ from, to, way: wayBetween(layout, from, to) })).filter(link => link.way);
  return layout;
}

// The curve that a message of this kind follows; null if one of its ends is not drawn.
function wayBetween(layout, from, to, kind = "", isResponse = false) {
  const { rings, boxes, clients } = layout;
  if (from === to || (!layout.hasQuorum && (CONTROL.includes(kind) || TO_CONTROLLER.includes(kind)))) return null;
  const isBetweenBrokers = boxes[from] && boxes[to];
  if (rings[from] && rings[to] && (CONTROL.includes(kind) || !isBetweenBrokers)) return ringWay(rings[from], rings[to]);
  const isDown = isBetweenBrokers ? isResponse : !boxes[from], ring = rings[isDown ? from : to], below = boxes[isDown ? to : from];
  if (ring && below && (TO_CONTROLLER.includes(kind) || !isBetweenBrokers)) {
    const ends = [[below.x + below.w / 2, below.y], [ring.x, layout.bandTall]];
    return straight(...(isDown ? ends.reverse() : ends));
  }
  const a = boxes[from] ?? clients[from], b = boxes[to] ?? clients[to];
  if (!a || !b) return null;
  if (isBetweenBrokers) {
    const rows = Math.abs(a.row - b.row), across = rows > 1 ? 0.2 : 0.5; // past the box between them
    if (rows) return { ...straight([a.x + a.w * across, a.y + (a.row < b.row ? a.h : 0)], [b.x + b.w * across, b.y + (b.row < a.row ? b.h : 0)]),
      middle: rows > 1 ? ROW_GAP / 2 / (ROW_GAP * rows + a.h * (rows - 1)) : 0.5 };
    const side = Math.sign(b.column - a.column), far = Math.abs(b.column - a.column), x0 = a.x + a.w * (0.5 + 0.3 * side), x1 = b.x + b.w * (0.5 - 0.3 * side);
    return { x0, y0: a.y, bx: (x0 + x1) / 2, by: a.y - Math.min(76, 18 + 20 * far), x1, y1: b.y };
  }
  const client = clients[from] ?? clients[to], box = boxes[from] ?? boxes[to];
  if (!client || !box) return null;
  const ends = [[client.x + client.w / 2, client.y], [box.x + box.w * (client.isProducer ? 0.42 : 0.58), box.y + box.h]];
  return straight(...(clients[from] ? ends : ends.reverse()));
}
const straight = ([x0, y0], [x1, y1]) => ({ x0, y0, bx: (x0 + x1) / 2, by: (y0 + y1) / 2, x1, y1 });

function ringWay(a, b) {
  const side = Math.sign(b.x - a.x), isNext = Math.abs(a.place - b.place) === 1;
  if (isNext) return straight([a.x + side * (a.r + 9), a.y], [b.x - side * (b.r + 9), b.y]);
  const y = a.y - a.r - 8;
  return { x0: a.x + side * 12, y0: y, bx: (a.x + b.x) / 2, by: y - 30, x1: b.x - side * 12, y1: y };
}

// The point at fraction `p` of a curve, and the direction there.
function along({ x0, y0, bx, by, x1, y1 }, p) {
  const q = 1 - p, x = q * q * x0 + 2 * q * p * bx + p * p * x1, y = q * q * y0 + 2 * q * p * by + p * p * y1;
  const dx = 2 * q * (bx - x0) + 2 * p * (x1 - bx), dy = 2 * q * (by - y0) + 2 * p * (y1 - by), long = Math.hypot(dx, dy) || 1;
  return [x, y, dx / long, dy / long];
}
const middleOf = way => along(way, way.middle ?? 0.5).slice(0, 2);
const curve = ({ x0, y0, bx, by, x1, y1 }) => ["M", x0, y0, "Q", bx, by, x1, y1];
