// The symbols of the visual language. All widgets and figures draw with these functions.
//
//     squares hold data      batch  segment  slot  record key          written   nib: points out
//     circles decide         crown  ribbon  ballot  ring  diamond      committed post with a flag
//     arrows move            arrow  tag  cross  cut                    read      pointer from below
//
// LANGUAGE.md explains the symbols, and tools/drawings/language.js draws its picture. Each function takes the
// picture, then a position in the picture's units.

import { textWidth } from "./drawing.js";

export const GROUNDS = {
  committed: { fill: "cell", stroke: "edge", stroke_width: 1 },
  written: { fill: "surface", stroke: "ink-2", stroke_width: 1.1 },
  landing: { fill: "write-soft", stroke: "write", stroke_width: 2 },
  gone: { fill: "none", stroke: "edge", stroke_width: 1, stroke_dasharray: "2 2.5" },
};

// The look of a key, a member or a transaction. `colour` is its number from viz/kit/colour_assignment.py, or 0 for grey.
export const whoLook = colour =>
  colour ? { fill: `who-${colour}-soft`, stroke: `who-${colour}`, stroke_width: 1.5 } : GROUNDS.committed;

export const DEAD = { stroke: "lost", stroke_width: 1.5, stroke_dasharray: "4 3" };

// ---- data --------------------------------------------------------------------------------------

// A batch in the state "committed", "written", "landing" or "gone". Uncommitted batches are hatched.
export function batchBox(p, kind, x, y, w, h) {
  p.rect(x, y, w, h, { rx: 2, ...GROUNDS[kind] });
  if (kind === "written" || kind === "landing") p.hatch(x, y, w, h, kind === "landing" ? "write" : "edge", 4.5);
}

// The free slot where the next record goes.
export function freeSlot(p, x, y, w, h) {
  p.rect(x, y, w, h, { rx: 2, fill: "none", stroke: "edge", stroke_dasharray: "2.5 2.5" });
}

// A file: a folder with its name on the tab; the open one has no right edge.
export function folder(p, { x0, x1, top, y0, y1, tab, isOpen = false, stroke = "edge", dashed = false }) {
  const colour = { fill: "raised", stroke, stroke_width: 1.2, ...(dashed ? { stroke_dasharray: "4 3" } : {}) };
  p.path(["M", x1, y0, "H", x0, "V", y1, "H", x1, ...(isOpen ? [] : ["Z"])], colour);
  if (tab >= 10)
    p.path(["M", x0, y0, "V", top + 3, "Q", x0, top, x0 + 3, top, "H", x0 + tab - 6, "L", x0 + tab, y0], colour);
}

// An index entry: a pin below the batch that it points to.
export function pin(p, x, y0, y1) {
  p.line(x, y0, x, y1, { stroke: "ink-2", stroke_width: 1.2 });
  p.circle(x, y1, 2.2, { fill: "ink-2" });
}

export const isMarker = state => state === "C" || state === "A";

// Records of a transaction have a bar on top: dotted while it is open, and solid after a commit. Aborted ones are struck.
export function transactionSign(p, state, x, y, w, h) {
  if (state === "abort") p.line(x + 1, y + h - 1, x + w - 1, y + 1, { stroke: "ink", stroke_width: 2 });
  else if (state === "commit") p.line(x + 1, y + 1.5, x + w - 1, y + 1.5, { stroke: "commit", stroke_width: 3.5 });
  else if (state === "open")
    p.line(x + 1, y + 1.5, x + w - 1, y + 1.5, { stroke: "write", stroke_width: 3.5, stroke_dasharray: "3 2.5" });
}

// A batch or a record with its transaction's state. A marker is a pill with C or A; the result says whether it is one.
export function transactionBox(p, kind, state, x, y, w, h) {
  if (!isMarker(state)) {
    batchBox(p, kind, x, y, w, h);
    transactionSign(p, state, x, y, w, h);
    return false;
  }
  p.rect(x, y, w, h, {
    rx: Math.min(w, h) / 2,
    ...GROUNDS[kind],
    ...(kind === "committed" && { stroke: "ink-2", stroke_width: 1.4 }),
  });
  p.text(x + w / 2, y + h / 2 + 4, w >= 9 ? state : "", "ink", 12, { bold: 1, text_anchor: "middle" });
  return true;
}

// The last stable offset: a thin post with a ring at its foot. It stands beside the high watermark if they are equal.
export function stablePost(p, x, y0, y1) {
  p.line(x - 2, y0, x - 2, y1, { stroke: "read-text", stroke_width: 2 });
  p.circle(x - 2, y1, 3, { fill: "surface", stroke: "read-text", stroke_width: 1.8 });
}

// A replica: round if it is in sync, otherwise a dashed square, crossed out unless it is moving.
export function badge(p, x, y, label, isIn, isMoving) {
  const [stroke, tone] = isMoving ? ["edge", "ink-2"] : ["lost", "lost-text"];
  if (isIn) p.circle(x, y, 9, { fill: "commit-soft", stroke: "commit", stroke_width: 1.5 });
  else p.rect(x - 8, y - 8, 16, 16, { fill: "surface", stroke, stroke_width: 1.5, stroke_dasharray: "3 2" });
  p.text(x, y + 4, label, isIn ? "commit-text" : tone, 11, { bold: 1, text_anchor: "middle" });
  if (!isIn && !isMoving) p.line(x - 11, y + 10, x + 11, y - 10, { stroke, stroke_width: 1.5 });
}

// The log start: a heavy bracket.
export function bracket(p, x, y0, y1) {
  p.path(["M", x + 6, y0, "H", x, "V", y1, "H", x + 6], { stroke: "ink", stroke_width: 2.4 });
}

// A post with a flag. With side -1, it is filled and points at the committed records. With side 1, it is
// hollow and points at the free slot. Returns a position for a call-out.
export function flag(p, x, y0, y1, label, side) {
  const w = textWidth(label, 11, true) + 11;
  const stroke = side > 0 ? "ink" : "commit",
    fill = side > 0 ? "surface" : "commit";
  p.line(x, y0, x, y1, { stroke, stroke_width: side > 0 ? 1.6 : 2.6 });
  p.path(
    [
      "M",
      x,
      y0 + 0.6,
      "H",
      x + side * (w - 4),
      "L",
      x + side * w,
      y0 + 7.5,
      "L",
      x + side * (w - 4),
      y0 + 14.4,
      "H",
      x,
      "Z",
    ],
    { fill, stroke, stroke_width: 1.3 },
  );
  p.text(x + side * (w / 2 - 1.5), y0 + 11.3, label, side > 0 ? "ink" : "inv", 11, { bold: 1, text_anchor: "middle" });
  return [x + side * (w + 11), y0 + 7.5];
}

// A reader's next offset: a pointer from below.
export function pointer(p, x, y, fill = "read") {
  p.path(["M", x, y, "L", x + 5, y + 8, "H", x - 5, "Z"], { fill });
}

// A lag: a ruler from a position to the high watermark.
export function ruler(p, x0, x1, y) {
  p.path(["M", x0, y, "H", x1, "M", x1, y - 4, "V", y + 4], { stroke: "read", stroke_width: 1.6 });
}

// ---- nodes ---------------------------------------------------------------------------------------

export function heartbeat(p, right, line) {
  p.path(
    [
      "M",
      right - 22,
      line,
      "H",
      right - 16,
      "L",
      right - 13,
      line + 5,
      "L",
      right - 9,
      line - 6,
      "L",
      right - 5,
      line,
      "H",
      right,
    ],
    { stroke: "ink-2", stroke_width: 1.3 },
  );
}

// A controller: a circle, like everything that makes decisions. The active one is bold.
export function controllerRing(p, x, y, r, name, isActive = false) {
  p.circle(x, y, r, { fill: "surface", stroke: "rule", stroke_width: isActive ? 3 : 1.6 });
  p.text(x, y + 4, name, "ink", 12, { bold: 1, text_anchor: "middle" });
}

// A consumer group's generation: a hexagon with its number.
export function hexagon(p, x, y, label) {
  p.path(
    ["M", x, y - 13, "L", x + 12, y - 6.5, "V", y + 6.5, "L", x, y + 13, "L", x - 12, y + 6.5, "V", y - 6.5, "Z"],
    { fill: "read-soft", stroke: "read", stroke_width: 1.5 },
  );
  p.text(x, y + 4.2, label, "read-text", 12, { bold: 1, text_anchor: "middle" });
}

// A producer or its records: a tag that points outwards. `ground` is "write-soft" on arrival.
export function tag(p, x, y, w, { h = 18, ground = "surface", isDead = false } = {}) {
  p.path(["M", x + 1, y + 1, "H", x + w - 6, "L", x + w - 1, y + h / 2, "L", x + w - 6, y + h - 1, "H", x + 1, "Z"], {
    fill: ground,
    ...(isDead ? DEAD : { stroke: "write", stroke_width: 1.8 }),
  });
}

// A consumer: a tag with a notch.
export function notched(p, x, y, w, { h = 18, isDead = false } = {}) {
  p.path(["M", x + 1, y + 1, "H", x + w - 1, "V", y + h - 1, "H", x + 1, "L", x + 6, y + h / 2, "Z"], {
    fill: "surface",
    ...(isDead ? DEAD : { stroke: "read", stroke_width: 1.8 }),
  });
}

// The leader's crown; grey once deposed.
export function crown(p, x, y, colour = "rule") {
  p.path(
    [
      "M",
      x - 6.5,
      y + 5,
      "V",
      y - 4.5,
      "L",
      x - 3,
      y,
      "L",
      x,
      y - 5.5,
      "L",
      x + 3,
      y,
      "L",
      x + 6.5,
      y - 4.5,
      "V",
      y + 5,
      "Z",
    ],
    { fill: colour },
  );
}

// An epoch or a term: a ribbon with its number. Returns its width.
export function ribbon(p, x, y, words) {
  const w = textWidth(words, 11) + 10,
    h = 15;
  p.path(["M", x, y, "H", x + w, "V", y + h, "L", x + w / 2, y + h - 3, "L", x, y + h, "Z"], {
    fill: "rule-soft",
    stroke: "rule",
    stroke_width: 1,
  });
  p.text(x + w / 2, y + 10.6, words, "rule-text", 11, { text_anchor: "middle" });
  return w;
}

// ---- decisions -----------------------------------------------------------------------------------

// A vote: "counted" is solid, "sent" is dashed, and "missing" is an empty grey ring.
export function ballot(p, x, y, state) {
  const look = {
    counted: { fill: "rule", stroke: "rule" },
    missing: { fill: "surface", stroke: "edge" },
    sent: { fill: "surface", stroke: "rule", stroke_dasharray: "2.5 2" },
  }[state];
  p.circle(x, y, 7, { stroke_width: 1.5, ...look });
}

// A timer. The arc shows the elapsed fraction, and the timer fires when it is full.
export function timerRing(p, x, y, r, part, words) {
  const angle = 2 * Math.PI * part,
    xe = x + r * Math.sin(angle),
    ye = y - r * Math.cos(angle);
  p.circle(x, y, r, { fill: "surface", stroke: "cell", stroke_width: 4 });
  p.path(["M", x, y - r, "A", r, r, 0, part > 0.5 ? 1 : 0, 1, xe, ye], { stroke: "ink-2", stroke_width: 4 });
  p.circle(xe, ye, 4, { fill: "surface", stroke: "ink-2", stroke_width: 1.5 });
  p.text(x, y + 4, words, "ink", 11, { bold: 1, text_anchor: "middle" });
}

// A heartbeat on a control link.
export function diamond(p, x, y, fill = "rule") {
  p.path(["M", x, y - 5, "L", x + 5, y, "L", x, y + 5, "L", x - 5, y, "Z"], { fill });
}

// ---- events --------------------------------------------------------------------------------------

// A message in transit: a dot on an arrow, a ring for a response, or a diamond for a heartbeat.
export function inFlight(p, x, y, idea, [dx, dy], isAnswer = false, isHeartbeat = false) {
  p.line(x - 12 * dx, y - 12 * dy, x + 10 * dx, y + 10 * dy, { stroke: idea, stroke_width: 1.8 });
  arrowHead(p, x, y, x + 17 * dx, y + 17 * dy, idea, 6.2);
  if (isHeartbeat) diamond(p, x, y);
  else p.circle(x, y, 4.5, isAnswer ? { fill: "surface", stroke: idea, stroke_width: 2 } : { fill: idea });
}

// A tick: the record is acknowledged and safe.
export function tick(p, x, y) {
  p.path(["M", x - 6, y, "L", x - 1.5, y + 4.5, "L", x + 6, y - 4.8], {
    stroke: "commit",
    stroke_width: 2.2,
    stroke_linecap: "round",
  });
}

// A cross marks a loss.
export function cross(p, x, y, r) {
  const points = ["M", x - r, y - r, "L", x + r, y + r, "M", x + r, y - r, "L", x - r, y + r];
  for (const [stroke, stroke_width] of [
    ["surface", 5.4],
    ["lost", 2.4],
  ])
    p.path(points, { stroke, stroke_width, stroke_linecap: "round" });
}

// A cut link: two slashes across the line.
export function cut(p, x, y) {
  const points = ["M", x - 5, y + 6, "L", x - 1, y - 6, "M", x + 1, y + 6, "L", x + 5, y - 6];
  for (const [stroke, stroke_width] of [
    ["surface", 6],
    ["lost", 2.2],
  ])
    p.path(points, { stroke, stroke_width });
}

// A crashed node: its box gets a crack along the right edge.
export function crack(p, x, y0, y1) {
  const step = (y1 - y0) / 6,
    points = ["M", x, y0];
  for (let i = 1; i < 7; i++) points.push("L", x + (i === 6 ? 0 : i % 2 ? 6 : -6), y0 + i * step);
  p.path(points, { stroke: "surface", stroke_width: 5 });
  p.path(points, { stroke: "lost", stroke_width: 1.8 });
}

// The head of an arrow that comes from (x0, y0).
export function arrowHead(p, x0, y0, x, y, fill, size = 5.5) {
  const length = Math.hypot(x - x0, y - y0) || 1,
    dx = (x - x0) / length,
    dy = (y - y0) / length;
  const bx = x - dx * size * 1.5,
    by = y - dy * size * 1.5,
    w = size * 0.6;
  p.path(["M", x, y, "L", bx - dy * w, by + dx * w, "L", bx + dy * w, by - dx * w, "Z"], { fill });
}

// A waiting request: a hatched bar with a pause symbol and the reason. It is open on the left if the wait
// began before the picture.
export function parked(p, x, y, w, h, words, stroke_width = 1.1, isOpen = false) {
  const look = { fill: "surface", stroke: "edge", stroke_width },
    r = Math.min(8, w / 2);
  if (isOpen)
    p.path(
      ["M", x, y, "H", x + w - r, "Q", x + w, y, x + w, y + h / 2, "Q", x + w, y + h, x + w - r, y + h, "H", x],
      look,
    );
  else p.rect(x, y, w, h, { rx: r, ...look });
  if (w > 16) {
    const used = words ? textWidth(words, 11) + 26 : 18;
    if (w > used + 6) p.hatch(x + used, y + 3, w - used - 5, h - 6, "edge", 4.5);
    for (const bar of [7, 10.5])
      p.line(x + bar, y + Math.min(5, h / 3), x + bar, y + h - Math.min(5, h / 3), {
        stroke: "ink-2",
        stroke_width: 1.8,
      });
  }
  p.text(x + 16, y + h / 2 + 4, words, "ink", 11);
}

// A number that refers to an item in the text.
export function callOut(p, label, x, y) {
  p.circle(x, y, 8.5, { fill: "ink", stroke: "surface", stroke_width: 1.5 });
  p.text(x, y + 3.9, label, "inv", 11, { bold: 1, text_anchor: "middle" });
}

// Draw a call-out at each of these anchors, if the picture has it.
export function callOuts(p, names, signs = "123456789") {
  names.forEach((name, i) => {
    if (p.anchors[name]) callOut(p, signs[i], ...p.anchors[name]);
  });
}
