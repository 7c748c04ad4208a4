// The live log strip. It plays the story of one or more logs, moment by moment.
//
//     story (columns from viz/scene/log_columns.py) ─► look(moment) ─► glide ─► Strip.draw ─► patch the SVG
//                 ▲                                                                │
//     play · step · scrub · zoom · keys ── the playhead ◄───────────────────────────┘
//
// log_strip.moment.js computes the state at a moment, and log_strip.lane.js and log_strip.lens.js draw it.
// Without a browser, viz/render/javascript.py calls `still`. The code after `still` adds the interaction: the playhead,
// animation, zooming, and a lens that follows the pointer.
//
// Each partition has its own axis, because the offsets of two partitions are unrelated. All lanes have the
// same scale, so that their lengths can be compared.
//
// Not done: offsets beyond 2**53, which JavaScript numbers cannot represent exactly.
// Not done: pinch to zoom on a touch screen; use the buttons instead.

import {
  button,
  chrome,
  clockText,
  element,
  flat,
  glyph,
  kbd,
  numeral,
  Picture,
  plural,
  pointIn,
  sizeText,
  textWidth,
} from "../../widgets/drawing.js";
import {
  foldingSection,
  FRAME_PICTURE_PX,
  frameBody,
  LookForSection,
  pictureRoom,
  renderer,
} from "../../widgets/frame.js";
import { badge, batchBox, callOuts, crown, folder, keyShape, pin, pointer, ribbon } from "../../widgets/glyphs.js";
import { Strip } from "./log_strip.lane.js";
import {
  describe,
  laneOf,
  lensStart,
  look,
  NEAR_PX,
  replicasOf,
  spans,
  versions,
  windowStart,
} from "./log_strip.moment.js";
import { Glide, Player } from "../../widgets/player.js";
import { transactionLegend } from "../../widgets/transactions.js";

const ZOOM_MS = 240;
const KEY_SHAPES = 4;
const LENSES = 3; // with more than LENSES lanes, only one is unfolded
const IDEA = {
  produce: "write",
  append: "write",
  high_watermark: "commit",
  batch_acknowledged: "commit",
  position: "read",
  crashed: "lost",
  truncate: "lost",
  dropped: "lost",
  recovered: "lost",
  killed: "lost",
  reader_killed: "lost",
  paused: "lost",
  cut: "lost",
  leads: "rule",
  follows: "rule",
  isr_changed: "rule",
};

// ---- the picture -------------------------------------------------------------------------------

function roomyLayout(story, width) {
  const lanes = story.lanes,
    ends = lanes.map(lane => lane.log_end.value.reduce((a, b) => Math.max(a, b), 0));
  const names = lanes.map(lane => textWidth(lane.name, 14, true));
  const brokers = lanes.map(lane => textWidth(lane.broker, 11) + (lane.epoch.value.length ? 19 : 0));
  const isCluster = lanes.some(lane => lane.in_sync.value.length);
  const left = Math.min(170, Math.max(isCluster ? 96 : 76, ...names, ...brokers) + 14);
  const right = textWidth(`LEO ${Math.max(0, ...ends)}`, 11, true) + 44,
    room = width - left - right;
  const cell = Math.max(width >= 800 ? 70 : 62, textWidth(`${Math.max(0, ...ends)}`, 14, true) + 14);
  const capacity = Math.max(1, Math.floor((width - left - 6) / cell) - 1);
  const pairs = lanes.flatMap(lane => lane.batches.records.flat());
  const sizes = lanes.flatMap(({ batches }) => batches.base.map((base, i) => batches.end[i] - base));
  return {
    width,
    left,
    room,
    capacity,
    spans: spans(story, room),
    batch: width >= 800 ? 42 : 36,
    cell: Math.min(Math.max(84, cell), (width - left - 6) / (capacity + 1)),
    lens: pairs.some(([, value]) => value !== null) ? 84 : 66,
    // Averaged over the whole story, so that the style does not change during playback.
    batch_records: sizes.reduce((sum, size) => sum + size, 0) / Math.max(1, sizes.length),
    isCluster,
    folds: lanes.length > LENSES || (isCluster && lanes.length > 1),
    has_flights: story.flights.lane.length > 0,
    has_pins: lanes.some(lane => lane.batches.indexed.includes(true)),
    keys: keysOf(story),
  };
}

// Before "more", each log is drawn once: its cells hold the keys and values, and there is no lens. Files, flags and
// epochs appear only in a run where they matter.
function briefLayout(story, width) {
  const roomy = roomyLayout(story, width),
    room = roomy.isCluster ? roomy.room : width - roomy.left - 52;
  return {
    ...roomy,
    room,
    isBrief: true,
    batch: 58,
    has_pins: false,
    spans: spans(story, room, NEAR_PX),
    isAlone: !roomy.isCluster,
    hasOneFile: story.lanes.every(lane => lane.segments.base.length < 2),
  };
}

// The roomiest layout that fits this height. Lanes first get tighter; then all but one fold.
function layout(story, width, height, isBrief = false) {
  const roomy = (isBrief ? briefLayout : roomyLayout)(story, width),
    tight = { ...roomy, isTight: true, batch: isBrief ? roomy.batch : 24, lens: roomy.lens - 4 };
  const heightWith = (common, unfolded) =>
    draw(
      story,
      common,
      1,
      story.lanes.map((_, i) => ({ view: null, from: 0, open: common.folds && i !== unfolded ? 0 : 1 })),
    ).height;
  const choices = [roomy, tight, { ...roomy, folds: true }, { ...tight, folds: true }];
  return choices.find(common => story.lanes.every((_, i) => heightWith(common, i) <= height)) ?? choices.at(-1);
}

// The keys that are drawn as shapes. Empty if there are more keys than shapes.
function keysOf(story) {
  const keys = new Set();
  for (const lane of story.lanes)
    for (const records of lane.batches.records)
      for (const [key] of records) if (key !== null && keys.size <= KEY_SHAPES) keys.add(key);
  return keys.size <= KEY_SHAPES ? [...keys] : [];
}

// `shown[i]` describes lane i: its view, the start of its window and of its lens, how far it is unfolded, and
// whether it is selected. `span` is the width of a window. `before` is the previous picture; lanes with an
// unchanged `key` are reused from it.
function draw(story, common, span, shown, before = null) {
  const picture = new Picture(common.width),
    strips = [],
    scale = common.room / span;
  const sized = { ...common, slot: Math.max(10, Math.min(scale, 40)) };
  let y = 2;
  story.lanes.forEach((lane, index) => {
    const { view, from, start, open, isChosen } = shown[index];
    const key = shown[index].key && `${shown[index].key} ${y} ${span} ${common.width} ${common.isBrief}`;
    let strip = before?.strips[index];
    if (!key || strip?.key !== key) {
      const drawn = new Picture(common.width);
      const isNext = index && !replicasOf(story, index).includes(index - 1);
      if (isNext) drawn.line(0, y + 4, common.width, y + 4, { stroke: "line" });
      strip = new Strip(drawn, sized, lane, y + (!index ? 0 : common.isTight ? 10 : 16), {
        window: { from, scale },
        open,
      });
      strip.key = key;
      strip.draw(view, start, isChosen);
    }
    picture.shapes.push({ tag: "g", attributes: {}, text: "", shapes: strip.picture.shapes });
    for (const name in strip.picture.anchors)
      // "lag" is in the first lane that has one, "orders-1 lag" in that partition
      for (const prefix of ["", `${lane.name} `, `${lane.broker} `])
        picture.anchor(prefix + name, ...strip.picture.anchors[name]);
    strips.push(strip);
    y = strip.bottom;
  });
  if (!strips.length) picture.text(0, (y += 24), "No partitions in this run.", "ink-3", 14);
  picture.height = y + (common.isCluster ? 12 : 2); // a call-out may be below a folded lane
  if (story.lanes.some(lane => lane.transactions.length))
    picture.height += transactionLegend(picture, picture.height, common.width);
  picture.strips = strips;
  return picture;
}

// The static picture of a moment. `span` is the number of offsets per lane; by default, all files fit.
// `numbered` lists the anchors of the call-outs. `isFramed` limits the height as in the live widget.
export function still({ story, moment, width, span = null, numbered = [], isFramed = false, isBrief = false }) {
  const common = isFramed ? layout(story, width, FRAME_PICTURE_PX, isBrief) : roomyLayout(story, width),
    unfolded = laneOf(story, moment);
  const offsets = span ?? common.spans.fit;
  const shown = story.lanes.map((lane, index) => {
    const view = look(story, index, moment),
      from = view ? windowStart(lane, view.reach, offsets) : 0;
    return {
      view,
      from,
      start: view && lensStart(view, common.capacity, from + offsets),
      open: common.folds && index !== unfolded ? 0 : 1,
      isChosen: false,
    };
  });
  const picture = draw(story, common, offsets, shown),
    { height, shapes, anchors } = picture;
  callOuts(picture, numbered);
  return {
    width,
    height,
    shapes: flat(shapes),
    anchors,
    label: describe(
      story,
      shown.map(each => each.view),
    ),
  };
}

// ---- the widget ---------------------------------------------------------------------------------

class LogStrip extends Player {
  constructor(model, root) {
    super(model, model.get("story").moments.time_us);
    this.story = model.get("story");
    this.versions = versions(this.story);
    this.cachedViews = []; // lane -> its cached view and version
    this.glide = new Glide();
    this.span = null; // offsets per window; null fits all files
    this.scrollTargets = {}; // lane -> { offset, share }: a window that the reader moved
    this.focus = {}; // lane -> offset in the middle of its lens
    this.held = false;
    this.chosen = null; // the lane that keys act on
    this.unfolded = laneOf(this.story, this.moment);
    this.build(root);
    this.begin();
  }

  // -- building ---------------------------------------------------------------------------------

  build(root) {
    this.buildPicture();
    const bar = this.buildBar();
    bar.append(this.buildZoom());
    this.root = chrome(
      this.model,
      "mk-strip",
      this.buildKeys(),
      frameBody(this.buildSide(), this.figure, bar, this.buildNow()),
    );
    this.root.addEventListener("keydown", event => this.onKey(event));
    const on = (kind, act, options) => this.svg.addEventListener(kind, act, options);
    on("pointerdown", event => this.onDown(event));
    on("pointermove", event => this.onPoint(event));
    on("pointerup", () => {
      this.dragged = null;
    });
    on("pointercancel", () => {
      this.dragged = null;
    });
    on("pointerleave", () => {
      if (!this.held) this.setFocus({});
    });
    on("click", event => this.onClick(event));
    on("wheel", event => this.onWheel(event), { passive: false });
    root.append(this.root);
  }

  buildZoom() {
    return element(
      "span",
      { class: "mk-zoom", role: "group", "aria-label": "Zoom" },
      button("−", () => this.zoom(2), { label: "Zoom out" }),
      button("fit", () => this.fit(), { label: "Zoom to fit all files" }),
      button("+", () => this.zoom(0.5), { label: "Zoom in" }),
    );
  }

  buildSide() {
    this.looks = new LookForSection(() => this.redraw());
    this.numbers = element("div", { class: "mk-numbers" });
    const keys = this.story.keys.length ? [this.buildKeyTable()] : [];
    return element(
      "aside",
      { class: "mk-side" },
      this.looks.node,
      element("div", {}, ...keys, foldingSection("Legend", false, this.buildLegend()), this.numbers),
    );
  }

  // The table that shows how each key maps to a partition.
  buildKeyTable() {
    const shapes = keysOf(this.story),
      table = element("div", { class: "mk-keys" });
    for (const { text, hash, partition } of this.story.keys)
      table.append(
        glyph(16, 16, p => keyShape(p, shapes.indexOf(text), 8, 8)),
        element("b", {}, text),
        element("code", {}, hash),
        element("span", {}, "→ ", element("b", {}, `${partition}`)),
      );
    const count = new Set(this.story.lanes.map(lane => lane.partition)).size;
    return foldingSection(
      "Key → partition",
      false,
      table,
      element("p", {}, `The murmur2 hash of the key, without its sign bit, modulo ${count}.`),
    );
  }

  buildLegend() {
    const list = element("div", { class: "mk-legend" });
    const add = (words, paintIt, high = 18) => list.append(glyph(30, high, paintIt), element("span", {}, words));
    const lanes = this.story.lanes;
    add("batch, committed", p => batchBox(p, "committed", 1, 2, 28, 14));
    add("batch, just appended, not committed", p => batchBox(p, "landing", 1, 2, 28, 14));
    add("file; the open one has no right edge", p =>
      folder(p, { x0: 2, x1: 28, top: 2, y0: 7, y1: 17, tab: 13, isOpen: true }),
    );
    add("high watermark (HW): committed up to here", p => {
      p.path(["M", 26, 2, "H", 8, "L", 4, 6.5, "L", 8, 11, "H", 26, "Z"], { fill: "commit" });
      p.line(26, 2, 26, 18, { stroke: "commit", stroke_width: 2.6 });
    });
    add("log end (LEO): the next free slot", p =>
      p.path(["M", 4, 18, "V", 2, "H", 22, "L", 26, 6.5, "L", 22, 11, "H", 4], { stroke: "ink", stroke_width: 1.4 }),
    );
    if (lanes.some(lane => lane.batches.indexed.includes(true))) add("index entry", p => pin(p, 15, 3, 14));
    const reader = p => pointer(p, 15, 5, this.story.colours ? "ink" : "read");
    if (lanes.some(lane => Object.keys(lane.readers).length > lane.groups.length))
      add("a consumer’s next offset", reader);
    if (lanes.some(lane => lane.groups.length)) add("a group’s committed offset", reader);
    const has = column => lanes.some(lane => lane[column].value.length);
    if (has("epoch"))
      add("partition leader and its epoch", p => {
        crown(p, 7, 9);
        ribbon(p, 15, 2, "e");
      });
    if (has("in_sync")) add("in-sync replica", p => badge(p, 15, 11, "1", true), 22);
    if (lanes.some(lane => lane.in_sync.value.includes(0)))
      add("out-of-sync replica", p => badge(p, 15, 11, "1", false), 22);
    if (has("standing")) add("new or removed replica", p => badge(p, 15, 11, "1", false, true), 22);
    return list;
  }

  buildNow() {
    this.nowMark = element("i");
    this.nowText = element("span");
    this.nowCount = element("small");
    // Screen readers announce this when stepping, but not during playback.
    this.now = element("p", { class: "mk-now", "aria-live": "polite" }, this.nowMark, this.nowText, this.nowCount);
    return this.now;
  }

  buildKeys() {
    const lanes = this.story.lanes.length > 1 ? [", ", kbd("↑ ↓"), " choose a lane"] : [];
    return [
      kbd("space"),
      " plays, ",
      kbd("← →"),
      " step, ",
      kbd("+ − 0"),
      " zoom, ",
      kbd(", ."),
      " move the lens",
      ...lanes,
      " · hover over a strip to move its lens, click to pin it, drag to move the strip",
    ];
  }

  // -- drawing ----------------------------------------------------------------------------------

  layOut(width) {
    return layout(this.story, width, pictureRoom(this.root), this.isBrief);
  }

  get strips() {
    return this.picture?.strips ?? [];
  }

  isMoving(now) {
    return this.glide.isMoving(now);
  }

  paint(now, jump) {
    const moment = this.moment;
    const views = this.story.lanes.map((_, index) => this.look(index, moment));
    const span = (this.spanShown = this.glide.to("span", this.offsets, now, jump, ZOOM_MS));
    const shown = views.map((view, index) => this.showLane(view, index, span, now, jump));
    this.views = views;
    this.shown = shown;
    const picture = draw(this.story, this.layout, span, shown, this.picture);
    this.picture = picture;
    this.looks.show(this.model.get("look_for"), picture);
    this.show(picture);
    this.showMoment(moment, views);
  }

  // A lane's view at a moment. It is cached until the lane may have changed.
  look(index, moment) {
    const version = this.versions[index][moment],
      known = this.cachedViews[index];
    if (known?.version === version && !known.view?.flights.length) return known.view;
    const view = look(this.story, index, moment, this.time);
    this.cachedViews[index] = { version, view };
    return view;
  }

  // A lane's current state, with its animated values.
  showLane(view, index, span, now, jump) {
    const to = (name, target, ms) => this.glide.to(`${index} ${name}`, target, now, jump, ms);
    const isOpen = !this.layout.folds || index === this.unfolded;
    const shown = {
      view,
      from: 0,
      start: 0,
      open: to("open", isOpen ? 1 : 0, ZOOM_MS),
      isChosen: index === this.chosen,
    };
    if (!view) return shown;
    const lane = this.story.lanes[index],
      scrollTarget = this.scrollTargets[index];
    const stop = windowStart(lane, view.reach, this.offsets, scrollTarget) + this.offsets;
    const lens = lensStart(view, this.layout.capacity, stop, this.focus[index] ?? null);
    shown.start = to("lens", lens, ZOOM_MS);
    shown.view = { ...view };
    for (const name of ["log_start", "high_watermark", "log_end", "reach"]) shown.view[name] = to(name, view[name]);
    shown.view.readers = view.readers.map(reader => ({ ...reader, offset: to(reader.name, reader.offset) }));
    shown.from = windowStart(lane, shown.view.reach, span, scrollTarget) + to("shift", 0, ZOOM_MS);
    const { log_start, high_watermark, log_end, readers, flights } = shown.view;
    shown.key = [
      this.versions[index][this.moment],
      shown.from,
      shown.start,
      shown.open,
      shown.isChosen,
      log_start,
      high_watermark,
      log_end,
      ...readers.map(reader => reader.offset),
      ...flights.map(flight => flight.progress),
    ].join(" ");
    return shown;
  }

  events() {
    return this.places.map((place, i) => [place, IDEA[this.story.moments.kind[i]]]);
  }

  // -- text -------------------------------------------------------------------------------------

  showMoment(moment, views) {
    const { text, kind } = this.story.moments;
    const clock = clockText(this.time);
    this.clock.textContent = clock;
    if (this.momentShown === moment && this.wasAlone === this.layout.isAlone) return;
    this.momentShown = moment;
    this.wasAlone = this.layout.isAlone;
    this.root.dataset.moment = moment;
    this.range.setAttribute("aria-valuetext", `${clock}, ${text[moment] ?? "nothing happened"}`);
    this.svg.setAttribute("aria-label", describe(this.story, views));
    const words = text[moment] ?? "Nothing happened in this run.";
    this.nowText.textContent = this.layout.isAlone
      ? words.replace(/high watermark \d+, (.*) committed/, "the broker has stored $1")
      : words;
    this.nowCount.textContent = text.length ? `${moment + 1} / ${text.length}` : "";
    this.nowMark.style.background = `var(--mk-${IDEA[kind[moment]] ?? "ink-3"})`;
    this.showNumbers(views);
  }

  showNumbers(views) {
    let records = 0,
      bytes = 0,
      files = 0;
    for (const view of views.filter(Boolean)) {
      if (view.follows === null && !view.is_deposed) records += view.log_end - view.log_start;
      files += view.segments.length;
      bytes += view.size_bytes;
    }
    const [size, unit] = sizeText(bytes).split(" ");
    this.numbers.replaceChildren(
      numeral(`${records}`, "", views.some(view => view?.transactions) ? "offsets in use" : "records to read"),
      numeral(size, unit, `in ${plural(files, "file")}`),
    );
  }

  // -- zoom ---------------------------------------------------------------------------------------

  // The number of offsets in a window after the zoom animation.
  get offsets() {
    const { near, fit, all } = this.layout.spans;
    return Math.max(near, Math.min(all, this.span ?? fit));
  }

  // Show `factor` times as many offsets. The offset at fraction `share` of lane `index` stays in place;
  // other windows stay at the log's end, or zoom around their centre if the reader has moved them.
  zoom(factor, index = null, share = 0.5) {
    const before = this.offsets,
      lanes = { ...this.scrollTargets, ...(index === null ? {} : { [index]: null }) };
    this.span = before * factor;
    for (const lane of Object.keys(lanes)) {
      const at = +lane === index ? share : 0.5;
      this.scrollReplicas(+lane, { offset: this.shown[lane].from + at * before, share: at });
    }
    this.redraw();
  }

  fit() {
    this.span = null;
    this.follow();
  }

  // Return all windows and lenses to the log's end.
  follow() {
    for (const lane of Object.keys(this.scrollTargets)) this.scrollReplicas(+lane, null);
    this.held = false;
    this.setFocus({});
  }

  // Move a window. If it then shows the log's end, it follows the end. The move is animated unless the reader
  // drags. Replicas move together.
  scrollReplicas(index, scrollTarget) {
    for (const each of replicasOf(this.story, index)) this.scrollLane(each, scrollTarget);
  }

  scrollLane(index, scrollTarget) {
    const lane = this.story.lanes[index],
      { view, from } = this.shown[index];
    if (!view) return;
    const end = this.views[index].reach,
      latest = windowStart(lane, end, this.offsets);
    if (scrollTarget && windowStart(lane, end, this.offsets, scrollTarget) < latest)
      this.scrollTargets[index] = scrollTarget;
    else delete this.scrollTargets[index];
    const after = windowStart(lane, view.reach, this.spanShown, this.scrollTargets[index]);
    if (!this.dragged) this.glide.fade(`${index} shift`, from - after, ZOOM_MS);
    this.redraw();
  }

  // -- keys and pointer -----------------------------------------------------------------------------

  keys() {
    const lanes = this.story.lanes.length,
      chosen = this.chosen ?? this.unfolded,
      digits = {};
    for (let i = 1; i <= Math.min(9, lanes); i++) digits[i] = () => this.choose(i - 1);
    return {
      ...digits,
      "+": () => this.zoom(0.5),
      "=": () => this.zoom(0.5),
      "-": () => this.zoom(2),
      0: () => this.fit(),
      ArrowDown: () => this.choose(this.chosen === null ? 0 : Math.min(lanes - 1, chosen + 1)),
      ArrowUp: () => this.choose(this.chosen === null ? lanes - 1 : Math.max(0, chosen - 1)),
      ",": () => this.moveLens(chosen, -1),
      ".": () => this.moveLens(chosen, 1),
      Escape: () => {
        this.chosen = null;
        this.follow();
      },
    };
  }

  choose(index) {
    this.chosen = index;
    this.unfolded = index;
    this.redraw();
  }

  // Move the lens by half its width, and the window too if necessary.
  moveLens(index, by) {
    const view = this.views[index],
      half = Math.ceil(this.layout.capacity / 2);
    if (!view) return;
    const stop = this.shown[index].from + this.offsets;
    const start = lensStart(view, this.layout.capacity, stop, this.focus[index] ?? null);
    const latest = Math.max(view.first, view.log_end - this.layout.capacity);
    const offset = Math.max(view.first, Math.min(latest, start + by * half)) + Math.floor(this.layout.capacity / 2);
    this.held = true;
    if (offset < this.shown[index].from || offset >= stop) this.scrollReplicas(index, { offset, share: 0.5 });
    this.setFocus({ [index]: offset });
  }

  // The lane under the pointer and the offset there; null outside the strips.
  pointed(event) {
    const [x, y] = pointIn(this.svg, this.size, event);
    const index = this.strips.findIndex(s => y >= s.yTag && y <= s.yReaders);
    if (index < 0) return null;
    const share = (x - this.layout.left) / this.layout.room;
    return { index, x, share, isName: share < 0, offset: Math.floor(this.strips[index].offset(x)) };
  }

  onDown(event) {
    const point = this.pointed(event);
    this.wasDragged = false;
    if (!point || point.isName || event.button || !this.views[point.index]) return;
    this.dragged = { ...point, from: this.shown[point.index].from };
  }

  onPoint(event) {
    if (this.dragged) return this.drag(event);
    const point = this.pointed(event),
      isFolded = point && this.strips[point.index].isFolded;
    this.svg.style.cursor = point ? (isFolded || point.isName ? "pointer" : this.isBrief ? "" : "zoom-in") : "";
    if (!this.held) this.setFocus(point && !point.isName ? { [point.index]: point.offset } : {});
  }

  drag(event) {
    const { index, x, from } = this.dragged,
      by = pointIn(this.svg, this.size, event)[0] - x;
    if (!this.wasDragged && Math.abs(by) < 4) return;
    if (!this.wasDragged) this.svg.setPointerCapture(event.pointerId);
    this.wasDragged = true;
    this.svg.style.cursor = "grabbing";
    this.scrollReplicas(index, { offset: from - (by * this.offsets) / this.layout.room, share: 0 });
  }

  // A click unfolds a lane, or pins or releases its lens.
  onClick(event) {
    const point = this.pointed(event);
    if (this.wasDragged) return;
    if (point && this.layout.folds && point.index !== this.unfolded) this.choose(point.index);
    else this.held = Boolean(point) && !point.isName && !this.held;
    this.setFocus(point && !point.isName ? { [point.index]: point.offset } : {});
  }

  // Ctrl+wheel or a pinch on a touchpad zooms around the pointer. Horizontal scrolling moves along the log.
  onWheel(event) {
    const point = this.pointed(event),
      isZoom = event.ctrlKey || event.metaKey;
    const along = event.shiftKey ? event.deltaY : event.deltaX;
    if (!point || point.isName || !this.views[point.index]) return;
    if (!isZoom && Math.abs(along) <= Math.abs(event.shiftKey ? 0 : event.deltaY)) return;
    event.preventDefault();
    if (isZoom) return this.zoom(2 ** (event.deltaY / 160), point.index, Math.min(1, point.share));
    const from = this.shown[point.index].from + (along * this.offsets) / this.layout.room;
    this.scrollReplicas(point.index, { offset: from, share: 0 });
  }

  setFocus(focus) {
    this.focus = focus;
    this.redraw();
  }
}

export default renderer((model, el) => new LogStrip(model, el));
