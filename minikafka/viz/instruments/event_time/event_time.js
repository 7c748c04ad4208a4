// Event time (up) against arrival time (to the right). Each band is a window, and the staircase is stream time.
// A window closes where the staircase reaches its end plus the grace.

import {
  actOn,
  button,
  chrome,
  element,
  enlarged,
  hasModifier,
  kbd,
  patch,
  Picture,
  pointIn,
  sizeTo,
  SVG,
  textWidth,
} from "../../kit/drawing.js";
import { renderer } from "../../kit/frame.js";
import { cross, DEAD } from "../../kit/glyphs.js";

const STATE = ["records", "size_ms", "grace_ms", "end_ms", "selected"];
const PLOT_TOP = 24;
const PLOT_HEIGHT = 320;
const PLOT_LEFT = 44;
const letterOf = index => String.fromCharCode(97 + index);
const inSeconds = ms => `${+(ms / 1000).toFixed(3)} s`;

// Process the records in the order of their arrival, as `time_windows` in streams/windows.py does.
function outcome({ records, size_ms, grace_ms, end_ms }) {
  const windows = Array.from({ length: end_ms / size_ms }, (_, i) => ({
    start: i * size_ms,
    end: (i + 1) * size_ms,
    count: 0,
    closedBy: null,
  }));
  const order = records
    .map(([event, arrival], index) => ({ event, arrival, index }))
    .sort((a, b) => a.arrival - b.arrival || a.index - b.index);
  let time = 0;
  for (const record of order) {
    record.time = time = Math.max(time, record.event);
    for (const window of windows) if (window.end + grace_ms <= time) window.closedBy ??= record;
    record.window = windows[Math.floor(record.event / size_ms)];
    record.isLate = record.window.closedBy !== null;
    if (!record.isLate) record.window.count++;
  }
  return { windows, order };
}

function verdict({ grace_ms }, { index, event, arrival, time, window, isLate }) {
  const facts = `${letterOf(index)} happened at ${inSeconds(event)} and arrived at ${inSeconds(arrival)}`,
    limit = inSeconds(window.end + grace_ms);
  return isLate
    ? `${facts}. It is too late: ${letterOf(window.closedBy.index)} has closed its window, by moving stream time to ${limit} or more.`
    : `${facts}. It counts: stream time is ${inSeconds(time)}, and its window closes at ${limit}.`;
}

export function describe(state) {
  const { windows, order } = outcome(state),
    late = order.filter(record => record.isLate);
  return [
    verdict(
      state,
      order.find(record => record.index === state.selected),
    ),
    ...windows.map(
      ({ start, end, count, closedBy }) =>
        `${inSeconds(start)} to ${inSeconds(end)}: ${count}, ${closedBy ? "closed" : "open"}`,
    ),
    `late: ${late.map(record => letterOf(record.index)).join(", ") || "none"}`,
  ].join("\n");
}

const scaleOf = ({ end_ms }, width) => ({
  right: width - 62,
  x: ms => PLOT_LEFT + (ms / end_ms) * (width - 62 - PLOT_LEFT),
  y: ms => PLOT_TOP + (1 - ms / end_ms) * PLOT_HEIGHT,
});

function eventDot(p, x, y, letter, isLate, isSelected) {
  if (isSelected) p.circle(x, y, 14, { fill: "none", stroke: "ink", stroke_width: 2 });
  p.circle(
    x,
    y,
    10,
    isLate ? { fill: "lost-soft", ...DEAD } : { fill: "commit-soft", stroke: "commit", stroke_width: 1.6 },
  );
  p.text(x, y + 4, letter, "ink", 12, { bold: 1, text_anchor: "middle" });
  if (isLate) cross(p, x + 10, y - 10, 3.5);
}

const STREAM_TIME = { stroke: "rule", stroke_width: 2.4 };
const GRACE = { stroke: "ink-2", stroke_dasharray: "5 4" };
const EVENT_SIGNS = [
  ["counted", (p, x, y) => eventDot(p, x + 12, y, "", false)],
  ["too late", (p, x, y) => eventDot(p, x + 12, y, "", true)],
  ["stream time", (p, x, y) => p.path(["M", x, y + 5, "H", x + 12, "V", y - 5, "H", x + 24], STREAM_TIME)],
  ["end of a window’s grace", (p, x, y) => p.line(x, y, x + 24, y, GRACE)],
  ["closed window", (p, x, y) => p.hatch(x, y - 8, 24, 16, "edge", 7)],
];

function eventPicture(state, width) {
  const p = new Picture(width),
    { x, y, right } = scaleOf(state, width),
    { windows, order } = outcome(state),
    bottom = y(0);
  p.text(0, 12, "↑ event time", "ink-2", 12, { bold: 1 });
  p.text(width, 12, "count", "ink-2", 12, { bold: 1, text_anchor: "end" });
  p.text(right, bottom + 34, "arrival time →", "ink-2", 12, { bold: 1, text_anchor: "end" });
  for (const { start, end, count, closedBy } of windows) {
    const tall = y(start) - y(end),
      closed = closedBy ? x(closedBy.arrival) : right,
      middle = y(end) + tall / 2;
    p.rect(PLOT_LEFT, y(end), right - PLOT_LEFT, tall, { fill: "raised", stroke: "edge" });
    if (closedBy) {
      p.hatch(closed, y(end), right - closed, tall, "edge", 11);
      p.line(closed, y(start), closed, y(end + state.grace_ms), { stroke: "ink-2", stroke_width: 1.2 });
    }
    p.text(width, middle, `${count}`, "ink", 16, { bold: 1, text_anchor: "end" });
    p.text(width, middle + 14, closedBy ? "final" : "so far", "ink-2", 11, { text_anchor: "end" });
  }
  for (const { end, closedBy } of windows)
    if (state.grace_ms && end + state.grace_ms <= state.end_ms)
      p.line(
        PLOT_LEFT,
        y(end + state.grace_ms),
        closedBy ? x(closedBy.arrival) : right,
        y(end + state.grace_ms),
        GRACE,
      );
  for (let ms = 0; ms <= state.end_ms; ms += state.size_ms) {
    p.text(PLOT_LEFT - 6, y(ms) + 4, inSeconds(ms), "ink-2", 11, { text_anchor: "end" });
    p.text(x(ms), bottom + 16, inSeconds(ms), "ink-2", 11, { text_anchor: "middle" });
  }
  p.path(
    [
      "M",
      x(order[0].arrival),
      y(order[0].time),
      ...order.flatMap(({ arrival, time }) => ["H", x(arrival), "V", y(time)]),
      "H",
      right,
    ],
    STREAM_TIME,
  );
  for (const { event, arrival, index, isLate } of order)
    eventDot(p, x(arrival), y(event), letterOf(index), isLate, index === state.selected);
  let left = 0,
    top = bottom + 58;
  for (const [words, paintIt] of EVENT_SIGNS) {
    const wide = textWidth(words) + 44;
    if (left + wide > width) [left, top] = [0, top + 26];
    paintIt(p, left, top);
    p.text(left + 30, top + 4, words, "ink-2");
    left += wide;
  }
  p.height = top + 14;
  return p;
}

export function still(state) {
  const p = eventPicture(state, state.width);
  return { width: state.width, height: p.height, label: describe(state), shapes: p.shapes, anchors: {} };
}

class EventTimeWidget {
  constructor(model, el) {
    this.model = model;
    this.svg = document.createElementNS(SVG, "svg");
    this.svg.setAttribute("role", "img");
    const figure = element("figure", { class: "mk-picture" }, this.svg);
    this.now = element("p", { class: "mk-now", "aria-live": "polite" });
    this.grace = element("input", { type: "range", min: 0, max: model.get("size_ms"), step: this.step });
    this.grace.addEventListener("input", () => this.change({ grace_ms: +this.grace.value }));
    this.graceText = element("span");
    const controls = element(
      "div",
      { class: "mk-moves" },
      button("next record", () => this.select()),
      button("← arrives earlier", () => this.move(0, -1)),
      button("arrives later →", () => this.move(0, 1)),
      element("label", {}, this.graceText, this.grace),
    );
    this.root = chrome(
      model,
      "mk-event-time",
      ["drag a record, or: ", kbd("N"), " selects, ", kbd("← → ↑ ↓"), " move it"],
      figure,
      this.now,
      controls,
    );
    this.root.addEventListener("keydown", event => {
      const keys = {
        n: () => this.select(),
        ArrowLeft: () => this.move(0, -1),
        ArrowRight: () => this.move(0, 1),
        ArrowUp: () => this.move(1, 0),
        ArrowDown: () => this.move(-1, 0),
      };
      if (event.target !== this.grace && !hasModifier(event)) actOn(event, keys[event.key]);
    });
    this.svg.addEventListener("pointerdown", event => this.grab(event));
    this.svg.addEventListener("pointermove", event => {
      if (this.svg.hasPointerCapture(event.pointerId)) this.place(...this.timesAt(event));
    });
    el.append(this.root);
    this.onModel = () => this.paint();
    for (const name of STATE) model.on(`change:${name}`, this.onModel);
    this.watch = new ResizeObserver(([entry]) => {
      this.room = entry.contentRect.width;
      this.paint();
    });
    this.watch.observe(figure);
  }

  remove() {
    this.watch.disconnect();
    for (const name of STATE) this.model.off(`change:${name}`, this.onModel);
  }

  get state() {
    return Object.fromEntries(STATE.map(name => [name, this.model.get(name)]));
  }
  get step() {
    return Math.max(1, Math.round(this.model.get("size_ms") / 10));
  }
  get width() {
    return Math.floor(this.room / enlarged(this.root));
  }

  change(values) {
    for (const name in values) this.model.set(name, values[name]);
    this.model.save_changes();
    this.paint();
  }

  select() {
    this.change({ selected: (this.state.selected + 1) % this.state.records.length });
  }

  move(up, later) {
    const [event, arrival] = this.state.records[this.state.selected];
    this.place(event + up * this.step, arrival + later * this.step);
  }

  place(...times) {
    const { records, selected, end_ms } = this.state;
    const moved = times.map(ms => Math.max(0, Math.min(end_ms - this.step, ms)));
    if (`${moved}` !== `${records[selected]}`)
      this.change({ records: records.map((record, i) => (i === selected ? moved : record)) });
  }

  // The event time and the arrival time under the pointer, in whole steps.
  timesAt(event) {
    const [px, py] = pointIn(this.svg, enlarged(this.root), event),
      { x, y } = scaleOf(this.state, this.width);
    return [(py - y(0)) / (y(1) - y(0)), (px - x(0)) / (x(1) - x(0))].map(ms => Math.round(ms / this.step) * this.step);
  }

  grab(event) {
    const [px, py] = pointIn(this.svg, enlarged(this.root), event),
      { x, y } = scaleOf(this.state, this.width);
    const distances = this.state.records.map(([time, arrival]) => Math.hypot(x(arrival) - px, y(time) - py)),
      nearest = Math.min(...distances);
    if (nearest > 20) return;
    this.svg.setPointerCapture(event.pointerId);
    this.change({ selected: distances.indexOf(nearest) });
  }

  paint() {
    if (!this.room) return;
    const state = this.state,
      picture = eventPicture(state, this.width),
      words = describe(state);
    sizeTo(this.svg, picture.width, picture.height, enlarged(this.root));
    patch(this.svg, picture.shapes);
    this.svg.setAttribute("aria-label", words);
    this.now.replaceChildren(element("span", {}, words.split("\n")[0]));
    this.grace.value = state.grace_ms;
    this.graceText.textContent = `grace ${inSeconds(state.grace_ms)}`;
  }
}

export default renderer((model, el) => new EventTimeWidget(model, el));
