// The symbols of the visual language. All widgets and figures draw with these functions.
//
//     squares hold data      batch  segment  slot          written   nib: points out
//     circles decide         crown  ribbon  ring  diamond  committed tick
//     arrows move            arrow  tag  cross  cut        read      pointer from below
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

// The log start: a heavy bracket.
export function bracket(p, x, y0, y1) {
  p.path(["M", x + 6, y0, "H", x, "V", y1, "H", x + 6], { stroke: "ink", stroke_width: 2.4 });
}

// A reader's next offset: a pointer from below.
export function pointer(p, x, y, fill = "read") {
  p.path(["M", x, y, "L", x + 5, y + 8, "H", x - 5, "Z"], { fill });
}

// ---- nodes ---------------------------------------------------------------------------------------

// A controller: a circle, like everything that makes decisions. The active one is bold.
export function controllerRing(p, x, y, r, name, isActive = false) {
  p.circle(x, y, r, { fill: "surface", stroke: "rule", stroke_width: isActive ? 3 : 1.6 });
  p.text(x, y + 4, name, "ink", 12, { bold: 1, text_anchor: "middle" });
}

// A producer or its records: a tag that points outwards.
export function tag(p, x, y, w, { h = 18, isDead = false } = {}) {
  p.path(["M", x + 1, y + 1, "H", x + w - 6, "L", x + w - 1, y + h / 2, "L", x + w - 6, y + h - 1, "H", x + 1, "Z"], {
    fill: "surface",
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

// A decision on a time axis, such as a rebalance.
export function diamond(p, x, y, fill = "rule") {
  p.path(["M", x, y - 5, "L", x + 5, y, "L", x, y + 5, "L", x - 5, y, "Z"], { fill });
}

// ---- events --------------------------------------------------------------------------------------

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
