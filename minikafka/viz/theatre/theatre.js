// A view with a menu of faults (stage.py). The pictures, the captions and the play bar are those of the views.
//
//     theatre.film.js      chooses the view, and converts between its positions and the run's time
//     theatre.targets.js   what can be broken or repaired at a time
//     theatre.menu.js      the menu itself

import { button } from "../kit/drawing.js";
import { waitForKernel } from "../kit/frame.js";
import { choice } from "../kit/view.controls.js";
import { momentOf } from "../kit/view.director.js";
import { drawingOf, moduleOf, View } from "../kit/view.js";
import { stalledAt } from "../kit/view.stalled.js";
import { DRAWING, LABELS, positionAt, stateOf, timeAt, viewIn } from "./theatre.film.js";
import { Menu } from "./theatre.menu.js";
import { changesOf, Targets } from "./theatre.targets.js";

const TRAITS = ["runs", "names", "view", "at_ms", "problem", "response"];
const MARK = { rx: 8, fill: "none", stroke: "read", stroke_width: 2.5 };

const areaOf = ({ w, h }) => w * h;
const contains = ({ x, y, w, h }, [px, py]) => x <= px && px <= x + w && y <= py && py <= y + h;

class Theatre extends View {
  history = []; // the earlier lists of acts, for "undo"

  constructor(model, el) {
    super(model, el, TRAITS, DRAWING);
    const onMark = key => this.mark(key);
    this.menu = new Menu(this.root, onMark, words => this.add(words));
    this.root.classList.add("mk-theatre");
    this.root.querySelector("header").after(this.root.querySelector(".mk-controls")); // a picture's height varies
    this.svg.addEventListener("click", event => this.onClick(event));
    this.svg.addEventListener("pointermove", event => this.onHover(event));
    this.svg.addEventListener("pointerleave", () => this.menu.isOpen || this.mark(undefined));
  }

  get hasControls() {
    return true;
  }

  get state() {
    return stateOf(super.state);
  }

  get runs() {
    return this.model.get("runs");
  }

  // ---- the moment ------------------------------------------------------------------------------

  // The run's time in µs. A view may have no frame for it, so it stays exact until the reader moves on.
  get time() {
    const { film, position } = this.motion;
    if (this.placed?.position === position) return this.placed.time;
    return timeAt(film, position, this.endUs, changesOf(this.runs));
  }

  get endUs() {
    return Math.max(...this.runs.sides.map(side => side.end_us));
  }

  // An act comes just after the frame that the reader sees.
  get actMs() {
    return Math.floor(this.time / 1000) + 1;
  }

  goTo(time) {
    this.placed = { time, position: positionAt(this.motion.film, time, changesOf(this.runs)) };
    this.motion.stopAt(this.placed.position);
  }

  paint() {
    if (!this.room) return;
    const now = Object.fromEntries(["runs", "view", "at_ms"].map(name => [name, this.model.get(name)]));
    const [before, time] = [this.seen, this.motion.film && this.time];
    this.seen = now;
    super.paint();
    if (this.awaited?.id === (this.model.get("response").id ?? null)) return this.onResponse();
    if (!before || before.at_ms !== now.at_ms) return this.goTo(Math.min(this.endUs, (now.at_ms ?? Infinity) * 1000));
    if (before.view !== now.view) this.goTo(time);
    else if (before.runs !== now.runs) this.goTo(this.endUs);
  }

  // ---- acts ------------------------------------------------------------------------------------

  add(words) {
    const [{ acts }, ms] = [this.runs, this.actMs];
    const kept = acts.filter((_, i) => this.runs.acts_ms[i] <= ms);
    this.request([...kept, `${ms} ms: ${words}`], { time: this.time, history: [...this.history, acts], plays: true });
  }

  undo() {
    const { acts, acts_ms } = this.runs;
    if (!acts.length) return;
    const time = Math.max(0, acts_ms.at(-1) * 1000 - 1);
    this.request(this.history.at(-1) ?? acts.slice(0, -1), { time, history: this.history.slice(0, -1) });
  }

  // Ask the kernel for the run with these acts. `then` says how to go on when it has come.
  request(acts, then) {
    this.pause();
    const awaited = { ...then, id: Math.random() };
    this.awaited = awaited;
    if (this.needKernel()) {
      this.say("The story runs again …");
      waitForKernel(this.model, words => this.awaited === awaited && this.say(words));
    }
    this.save({ request: { id: awaited.id, acts } });
  }

  onKernelEnd() {
    super.onKernelEnd();
    if (this.awaited) this.needKernel();
    this.awaited = undefined;
  }

  onResponse() {
    const { time, history, plays } = this.awaited;
    const { error } = this.model.get("response");
    this.awaited = undefined;
    if (error) return this.say(error);
    this.history = history;
    this.goTo(time);
    if (plays) this.motion.resume();
  }

  async copy() {
    this.pause();
    const { acts, is_concluded } = this.runs;
    const line = [
      this.model.get("call"),
      `acts=[${acts.map(act => JSON.stringify(act)).join(", ")}]`,
      ...(is_concluded ? ["aftermath=False"] : []),
      `at_ms=${Math.ceil(this.time / 1000)}`,
      `view="${viewIn(this.model.get("view"))}")`,
    ].join(", ");
    try {
      await navigator.clipboard.writeText(line);
      this.say(`Copied: ${line}`);
    } catch {
      this.say(line); // the page may not use the clipboard, so the reader has to
      document.getSelection().selectAllChildren(this.now);
    }
  }

  // ---- the menu --------------------------------------------------------------------------------

  pause() {
    if (this.motion.isPlaying) this.motion.toggle();
  }

  get targets() {
    return new Targets(this.runs.sides[0].targets, this.time, viewIn(this.model.get("view")) === "raft");
  }

  // The key of the target under the pointer. A link lies on its nodes, so the smallest box wins.
  keyAt(event) {
    const { targets } = this;
    const boxes = this.boxes.filter(box => contains(box, this.pointOf(event)) && targets.keyOf(box.names));
    const [box] = boxes.sort((a, b) => areaOf(a) - areaOf(b));
    return box && targets.keyOf(box.names);
  }

  onHover(event) {
    if (this.model.get("problem")) return;
    const key = this.keyAt(event);
    this.svg.style.cursor = key ? "pointer" : "";
    if (!this.menu.isOpen) this.mark(key);
  }

  onClick(event) {
    const key = this.keyAt(event);
    if (key) this.openMenu(key, [event.clientX, event.clientY]);
  }

  openMenu(key, place) {
    this.pause();
    if (this.model.get("problem")) this.say(this.model.get("problem"));
    else this.menu.open(this.targets, key, place, this.breaker);
  }

  mark(key) {
    if (key === this.marked) return;
    this.marked = key;
    this.patchPicture(this.pictureOf(momentOf(this.motion.film, this.motion.position)));
  }

  pictureOf(moment) {
    const picture = super.pictureOf(moment);
    const targets = this.marked && this.targets;
    this.boxes = picture.targets;
    for (const { names, x, y, w, h } of targets ? picture.targets : [])
      if (targets.keyOf(names) === this.marked) picture.rect(x, y, w, h, MARK);
    return picture;
  }

  draw(moment) {
    if (this.motion.position !== this.drawnAt) this.menu.close();
    this.drawnAt = this.motion.position;
    super.draw(moment);
    if (this.breaker) this.breaker.textContent = `break at ${(this.time / 1e6).toFixed(1)} s …`;
  }

  // ---- the controls ----------------------------------------------------------------------------

  buildControls() {
    const views = choice({
      name: "view",
      options: Object.keys(this.runs.sides[0].views).map(name => [name, LABELS[name]]),
      value: () => viewIn(this.model.get("view")),
      choose: view => this.save({ view }),
    });
    if (this.model.get("problem")) return [views];
    const open = () => {
      const { left, bottom } = this.breaker.getBoundingClientRect();
      this.openMenu(undefined, [left, bottom]);
    };
    this.breaker = button("", open, { class: "mk-breaker", "aria-haspopup": "dialog" });
    const undo = button("undo", () => this.undo());
    undo.show = () => undo.setAttribute("aria-disabled", !this.runs.acts.length);
    const copy = button("copy", () => this.copy(), { title: "Copy a line of Python that opens this moment" });
    return [views, this.breaker, undo, copy];
  }
}

const { render, still } = moduleOf(Theatre, DRAWING);

// The state of the chosen view, and its moment at `at_ms`.
function frameOf(traits) {
  const state = { ...traits, ...stateOf(traits) };
  const film = drawingOf(DRAWING, state).filmOf(state);
  const position = positionAt(film, (traits.at_ms ?? Infinity) * 1000, changesOf(traits.runs));
  return { state: { ...state, position }, moment: momentOf(film, position) };
}

function textOf(traits) {
  const { state, moment } = frameOf(traits);
  return [stalledAt(state.stalled, moment), moment.sentence, state.note].filter(Boolean).join(" ");
}

export default { render, textOf, still: traits => still(frameOf(traits).state) };
