// The play bar of a view: "replay", "back", "step", and a time slider with a mark for each caption.

import { actOn, button, element, hasModifier } from "./drawing.js";

const NUDGE_MS = 100; // Shift and an arrow key
const SNAP_PX = 4; // a pointer this near to a mark stops on it

function setText(node, words) {
  if (node.textContent !== words) node.textContent = words;
}

export class PlayBar {
  // `motion` is the Motion (view.motion.js) that the bar controls.
  constructor(motion) {
    this.motion = motion;
    const withKey = (words, act, key, title) => button(words, act, { title, "aria-keyshortcuts": key });
    this.buttons = [
      withKey("", () => motion.toggle(), "Space", "Space"),
      withKey("back", () => motion.back(), "ArrowLeft", "The ← key"),
      withKey("step", () => motion.step(), "ArrowRight", "The → key"),
    ];
    this.slider = element("input", { type: "range", "aria-label": "Time" });
    this.slider.addEventListener("input", () => this.onSlide());
    this.slider.addEventListener("pointermove", event => this.nameMarkAt(event));
    this.marks = element("span", { class: "mk-marks" });
    const track = element("div", { class: "mk-track" }, this.marks, this.slider);
    this.node = element("div", { class: "mk-motion" }, ...this.buttons, track);
  }

  showFilm() {
    const { motion, slider } = this;
    this.lengthMs = Math.ceil(motion.msAt(motion.end));
    this.captions = motion.captions.map(position => ({ position, ms: motion.msAt(position) }));
    this.node.hidden = Boolean(motion.film.isLive);
    slider.max = this.lengthMs;
    slider.disabled = !motion.end;
    for (const each of this.buttons) each.setAttribute("aria-disabled", !motion.end);
    const markOf = ({ ms }) => element("span", { style: `left: ${this.percentOf(ms)}` });
    this.marks.replaceChildren(...this.captions.map(markOf));
  }

  showTime(ms) {
    const { isPlaying, position, end, said } = this.motion;
    const resume = position < end ? "play" : "replay";
    setText(this.buttons[0], isPlaying ? "pause" : resume);
    this.slider.value = position < end ? ms : this.lengthMs;
    this.slider.style.setProperty("--mk-part", this.percentOf(ms));
    this.slider.setAttribute("aria-valuetext", said);
  }

  percentOf(ms) {
    return `${(100 * ms) / (this.lengthMs || 1)}%`;
  }

  captionNear(ms) {
    const nearMs = (SNAP_PX * this.lengthMs) / this.marks.offsetWidth;
    const distance = caption => Math.abs(caption.ms - ms);
    return this.captions.filter(caption => distance(caption) <= nearMs).sort((a, b) => distance(a) - distance(b))[0];
  }

  onSlide() {
    const ms = this.slider.valueAsNumber;
    const caption = 0 < ms && ms < this.lengthMs && this.captionNear(ms);
    if (caption) this.motion.stopAt(caption.position);
    else this.motion.seek(ms < this.lengthMs ? ms : Infinity);
  }

  // A pointer that rests on a mark shows its caption.
  nameMarkAt({ clientX }) {
    const { left, width } = this.marks.getBoundingClientRect();
    const caption = this.captionNear((this.lengthMs * (clientX - left)) / width);
    this.slider.title = caption ? this.motion.film.steps[caption.position].sentence : "";
  }

  // The keys work anywhere in the view, except on a slider of the built-in story.
  onKey(event) {
    const { motion } = this;
    if (hasModifier(event) || this.node.hidden || !this.node.isConnected) return;
    const toggle = () => motion.toggle();
    const step = () => motion.position < motion.end && motion.step();
    const back = () => motion.back();
    const nudge = ms => () => motion.seek(motion.passedMs + ms);
    const anywhere = { ".": () => motion.step(), ",": back, " ": !event.target.matches("button") && toggle };
    const [earlier, later] = event.shiftKey ? [nudge(-NUDGE_MS), nudge(NUDGE_MS)] : [back, step];
    const ends = { Home: () => motion.stopAt(0), End: () => motion.stopAt(motion.end) };
    const arrows = { ArrowLeft: earlier, ArrowRight: later, ...ends };
    const onSlider = { ArrowDown: earlier, ArrowUp: later, PageDown: back, PageUp: step };
    const acts = {
      ...anywhere,
      ...(!event.target.matches(".mk-controls input") && arrows),
      ...(event.target === this.slider && onSlider),
    };
    actOn(event, acts[event.key]);
  }
}
