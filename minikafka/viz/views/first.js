// A first view: one picture, one sentence, and at most four controls. "more" shows a larger widget instead.
//
// A view's module has three pure functions, and a subclass of FirstView. offsets.js is the shortest example.
//
//     pictureOf(state, width, progress = 1)   `progress` runs from 0 to 1 through the motion; 1 is the still picture
//     sentenceOf(state)
//     motionOf(state)                         { key, ms, steps }, or null; see first.motion.js
//
// view.shapes.js and view.controls.js have the parts that the views share.

import {
  actOn,
  chrome,
  element,
  enlarged,
  flat,
  hasModifier,
  patch,
  Picture,
  pointIn,
  sizeTo,
  SVG,
  wrapped,
} from "../widgets/drawing.js";
import { Motion } from "./first.motion.js";
import { renderer } from "../widgets/frame.js";

import { NO_KERNEL } from "./view.js";

// The picture with its sentence, for viz/engine.py. `state` also has the `width`, and may have a `progress`.
export function stillOf({ pictureOf, sentenceOf }, state) {
  const { width, progress = 1 } = state;
  const { height, shapes } = pictureOf(state, width, progress);
  const p = new Picture(width);
  const label = sentenceOf(state);
  const lines = wrapped(label, width, 14);
  lines.forEach((line, i) => p.text(0, height + 22 + i * 20, line, "ink", 14));
  return { width, height: height + 8 + lines.length * 20, shapes: [...flat(shapes), ...p.shapes], anchors: {}, label };
}

// A subclass has `state` and `buildControls()`, and may have `showControls()`, `onPointer(x, y, event)` and
// `onMotionEnd()`. A change of one of the `traits` paints it again. `view` holds the three functions.
export class FirstView {
  constructor(model, el, traits, view) {
    this.model = model;
    this.view = view;
    this.motion = new Motion(
      () => this.draw(),
      () => this.onMotionEnd?.(),
    );
    this.svg = document.createElementNS(SVG, "svg");
    this.svg.setAttribute("role", "img");
    this.svg.addEventListener("pointerdown", event => this.onPointer?.(...this.pointOf(event), event));
    const figure = element("figure", { class: "mk-picture" }, this.svg);
    this.now = element("p", { class: "mk-now", "aria-live": "polite" });
    this.controls = this.buildControls();
    this.root = chrome(
      model,
      "mk-first",
      [],
      figure,
      this.now,
      element("div", { class: "mk-controls" }, ...this.controls),
    );
    this.root.querySelector(".mk-more").before(this.motion.buttons);
    this.root.addEventListener("keydown", event => this.onKey(event));
    this.root.addEventListener("pointerdown", event => event.target.matches("[type=range]") && this.motion.hold());
    this.listeners = Object.fromEntries(traits.map(name => [name, () => this.paint()]));
    this.listeners.answered = () => {
      this.isLive = true;
    };
    for (const name in this.listeners) model.on(`change:${name}`, this.listeners[name]);
    this.watch = new ResizeObserver(([entry]) => {
      this.room = entry.contentRect.width;
      this.paint();
    });
    this.watch.observe(figure);
    el.append(this.root);
    this.save({ asked: `${Math.random()}` });
  }

  remove() {
    this.motion.pause();
    this.watch.disconnect();
    for (const name in this.listeners) this.model.off(`change:${name}`, this.listeners[name]);
  }

  get width() {
    return Math.min(900, Math.floor(this.room / enlarged(this.root)));
  }

  pointOf(event) {
    return pointIn(this.svg, enlarged(this.root), event);
  }

  onKernelEnd() {
    this.isLive = false;
  }

  onKey(event) {
    if (hasModifier(event)) return;
    if (event.key === ".") actOn(event, () => this.motion.step());
    if (event.key === " " && !event.target.matches("button")) actOn(event, () => this.motion.toggle());
  }

  say(words) {
    this.now.replaceChildren(element("span", {}, words));
  }

  save(values) {
    for (const name in values) this.model.set(name, values[name]);
    this.model.save_changes();
  }

  // Ask the kernel to act. A busy kernel has not answered the greeting yet, so the request is sent anyway.
  ask(act) {
    if (!this.isLive) this.say(NO_KERNEL);
    this.save({ request: { id: Math.random(), act } });
  }

  // Show the current state: its sentence and controls at once, and its picture in motion.
  paint() {
    if (!this.room) return;
    const { state } = this;
    const words = this.view.sentenceOf(state);
    this.painted = { state, width: this.width, scale: enlarged(this.root) };
    this.motion.follow(this.view.motionOf(state));
    this.svg.setAttribute("aria-label", words);
    this.say(words);
    for (const control of this.controls) control.show?.();
    this.showControls?.();
  }

  // Draw one frame.
  draw() {
    if (!this.painted) return;
    const { state, width, scale } = this.painted;
    const picture = this.view.pictureOf(state, width, this.motion.progress);
    const size = `${picture.width} ${picture.height} ${scale}`;
    if (size !== this.size) sizeTo(this.svg, picture.width, picture.height, scale); // this makes the page lay out again
    this.size = size;
    patch(this.svg, picture.shapes);
    this.root.dataset.progress = this.motion.progress;
  }
}

// Shift+Enter scrolls to the next cell, which pushes a picture off the screen. If that has happened, scroll back.
function showAfterRun(el) {
  const indexOf = cell => Number(cell?.dataset.windowedListIndex);
  const active = el.closest(".jp-Notebook")?.querySelector(".jp-Cell.jp-mod-active");
  if (indexOf(active) === indexOf(el.closest(".jp-Cell")) + 1) el.scrollIntoView({ block: "nearest" });
}

// A view's default export. `First` is its subclass of FirstView, and `detailed` the default export of the larger widget.
export function firstOrMore(First, detailed) {
  const first = renderer((model, el) => new First(model, el));

  function render({ model, el }) {
    let remove;
    function swap() {
      const hadFocus = el.contains(document.activeElement);
      remove?.();
      el.replaceChildren();
      remove = (model.get("more") ? detailed : first).render({ model, el });
      if (hadFocus) el.querySelector(".mk-more").focus({ preventScroll: true });
    }
    swap();
    requestAnimationFrame(() => requestAnimationFrame(() => showAfterRun(el))); // it has its height by then
    model.on("change:more", swap);
    return () => {
      model.off("change:more", swap);
      remove();
    };
  }
  return { render };
}
