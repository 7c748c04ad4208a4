// A view: one picture, a play bar, one sentence, and at most four controls.
//
// A view's module has two pure functions, and a subclass of View. `state` holds the view's traits.
//
//     filmOf(state)                           its steps, each with a sentence; see view.director.js
//     pictureOf(state, width, moment, film)   one frame. Every frame of a film has the same height
//
// view.shapes.js and view.controls.js have the parts that the views share.

import { chrome, element, enlarged, flat, patch, Picture, pointIn, sizeTo, SVG, wrapped } from "./drawing.js";
import { momentOf } from "./view.director.js";
import { Motion } from "./view.motion.js";
import { stalledAt, StalledLine } from "./view.stalled.js";
import { coverWhenReplaced } from "./view.replacing.js";
import { canStartKernel, renderer } from "./frame.js";

const NO_KERNEL = "This is a recording. To make it live, run this cell and the cells above it.";

const WIDEST = 900; // of a picture, before a projector enlarges it
const SENTENCE = { size: 14, line: 20 }; // below a still picture
const SMALL_PRINT = { size: 12, line: 18 };
const FRAME = ["settings", "note", "missing", "is_built_in", "stalled"];
const NOTHING = {
  filmOf: ({ missing }) => ({ steps: [{ sentence: missing }] }),
  pictureOf: (_, width) => new Picture(width),
};
export const drawingOf = (view, state) => (state.missing ? NOTHING : view);
const smallPrint = ({ settings, note }) => [settings, note].filter(Boolean).join(" · ");

// The picture with its sentence, for viz/render/javascript.py. `state` also has the `width`, and may have a `position`,
// or `hasNoWords` if the sentence is to be left out.
function stillOf(view, state) {
  const { filmOf, pictureOf } = drawingOf(view, state);
  const { width, position } = state;
  const film = filmOf(state);
  const moment = momentOf(film, position);
  const { height, shapes } = pictureOf(state, width, moment, film);
  const p = new Picture(width);
  let y = height + 2;
  function write(words, colour, { size, line }) {
    for (const each of wrapped(words, width, size)) if (each) p.text(0, (y += line), each, colour, size);
  }
  if (!state.hasNoWords) {
    write(stalledAt(state.stalled, moment), "ink", SENTENCE);
    write(moment.sentence, "ink", SENTENCE);
    write(smallPrint(state), "ink-2", SMALL_PRINT);
  }
  return { width, height: y + 6, shapes: [...flat(shapes), ...p.shapes], anchors: {}, label: moment.sentence };
}

// A subclass has `buildControls()`, and may have `showControls()`, `onPointer(x, y, event)` and `onMotionEnd()`. These
// serve only the built-in story. A change of one of the `traits` paints it again. `view` holds the two functions.
export class View {
  constructor(model, el, traits, view) {
    this.model = model;
    this.traits = [...traits, ...FRAME];
    this.view = view;
    this.isBuiltIn = model.get("is_built_in") && !model.get("missing");
    this.motion = new Motion(
      moment => this.pictureOf(moment),
      moment => this.draw(moment),
      () => this.isBuiltIn && this.onMotionEnd?.(),
    );
    this.buildFrame();
    this.listen();
    this.onPainted = coverWhenReplaced(this.root);
    el.append(this.root);
    this.save({ greeting: `${Math.random()}` });
  }

  buildFrame() {
    this.svg = document.createElementNS(SVG, "svg");
    this.svg.setAttribute("role", "img");
    if (this.isBuiltIn)
      this.svg.addEventListener("pointerdown", event => this.onPointer?.(...this.pointOf(event), event));
    const figure = element("figure", { class: "mk-picture" }, this.svg);
    this.stalled = new StalledLine();
    this.now = element("p", { class: "mk-now", "aria-live": "polite" });
    this.note = element("p", { class: "mk-small" });
    this.controls = this.hasControls ? this.buildControls() : [];
    this.root = chrome(
      this.model,
      "mk-first",
      [],
      figure,
      this.motion.bar.node,
      this.stalled.node,
      this.now,
      this.note,
      element("div", { class: "mk-controls" }, ...this.controls),
    );
  }

  // Follow the keys, the model and the picture's width.
  listen() {
    this.root.addEventListener("keydown", event => this.motion.bar.onKey(event));
    this.listeners = Object.fromEntries([...this.traits, "title"].map(name => [name, () => this.paint()]));
    this.listeners.greeted = () => {
      this.isLive = true;
    };
    for (const name in this.listeners) this.model.on(`change:${name}`, this.listeners[name]);
    this.watch = new ResizeObserver(([entry]) => {
      this.room = entry.contentRect.width;
      this.paint();
      this.fitSentence();
    });
    this.watch.observe(this.svg.parentNode);
  }

  remove() {
    this.motion.pause();
    this.watch.disconnect();
    for (const name in this.listeners) this.model.off(`change:${name}`, this.listeners[name]);
  }

  get hasControls() {
    return this.isBuiltIn;
  }

  get state() {
    return Object.fromEntries(this.traits.map(name => [name, this.model.get(name)]));
  }

  get width() {
    return Math.min(WIDEST, Math.floor(this.room / enlarged(this.root)));
  }

  pointOf(event) {
    return pointIn(this.svg, enlarged(this.root), event);
  }

  onKernelEnd() {
    this.isLive = false;
  }

  say(words) {
    if (this.now.textContent === words) return;
    this.now.replaceChildren(element("span", {}, words));
    this.fitSentence();
  }

  // A sentence that needs another line would push the controls from under the pointer, so it gets smaller letters.
  fitSentence() {
    const { now, controls } = this;
    if (!controls.length) return;
    now.classList.remove("mk-long");
    now.classList.toggle("mk-long", now.offsetHeight > parseFloat(getComputedStyle(now).minHeight) + 1);
  }

  save(values) {
    for (const name in values) this.model.set(name, values[name]);
    this.model.save_changes();
  }

  // The reader has used a control that needs Python. Returns whether an answer can be expected.
  needKernel() {
    this.model.startKernel?.();
    const isExpected = this.isLive || canStartKernel(this.model);
    if (!isExpected) this.say(NO_KERNEL);
    return isExpected;
  }

  // Ask the kernel to act. A busy kernel has not answered the greeting yet, so the request is sent anyway.
  ask(act, trait = "request") {
    this.needKernel();
    this.save({ [trait]: { id: Math.random(), act } });
  }

  // Show the current state: its controls at once, and its picture in motion.
  paint() {
    if (!this.room) return;
    const { state } = this;
    this.painted = { state, width: this.width, scale: enlarged(this.root) };
    const film = drawingOf(this.view, state).filmOf(state);
    this.motion.follow(this.isBuiltIn || film.isLive ? film : { ...film, key: "no button starts it" });
    this.root.querySelector("h2").textContent = this.model.get("title");
    this.note.textContent = smallPrint(state);
    this.stalled.reserve(state.stalled);
    for (const control of this.controls) control.show?.();
    if (this.isBuiltIn) this.showControls?.();
    this.onPainted();
  }

  pictureOf(moment) {
    const { state, width } = this.painted;
    return drawingOf(this.view, state).pictureOf(state, width, moment, this.motion.film);
  }

  patchPicture(picture) {
    const { state, scale } = this.painted;
    if (!state.missing) this.height = picture.height;
    picture.height = this.height ?? 0; // under a slider, a run with nothing to draw leaves the room free
    const size = `${picture.width} ${picture.height} ${scale}`;
    if (size !== this.size) sizeTo(this.svg, picture.width, picture.height, scale); // this makes the page lay out again
    this.size = size;
    patch(this.svg, picture.shapes);
  }

  // Draw one frame.
  draw(moment) {
    const { state } = this.painted;
    const { position, end } = this.motion;
    this.patchPicture(this.pictureOf(moment));
    this.svg.setAttribute("aria-label", moment.sentence);
    this.say(moment.sentence);
    this.stalled.show(stalledAt(state.stalled, moment));
    this.root.dataset.progress = end ? position / end : 1;
  }
}

// Shift+Enter scrolls to the next cell, which pushes a picture off the screen. If that has happened, scroll back.
function showAfterRun(el) {
  if (el.closest(".widget-output")) return; // a slider has drawn it
  const indexOf = cell => Number(cell?.dataset.windowedListIndex);
  const active = el.closest(".jp-Notebook")?.querySelector(".jp-Cell.jp-mod-active");
  if (indexOf(active) === indexOf(el.closest(".jp-Cell")) + 1) el.scrollIntoView({ block: "nearest" });
}

// A view's default export. `Subclass` extends View, and `drawing` holds its two functions, which comparison.js uses too.
// view.py calls `still` and `sentenceOf`.
export function moduleOf(Subclass, drawing) {
  const { render } = renderer((model, el) => {
    requestAnimationFrame(() => requestAnimationFrame(() => showAfterRun(el))); // it has its height by then
    return new Subclass(model, el);
  });
  const sentenceOf = state => momentOf(drawingOf(drawing, state).filmOf(state)).sentence;
  return { render, drawing, sentenceOf, still: state => stillOf(drawing, state) };
}
