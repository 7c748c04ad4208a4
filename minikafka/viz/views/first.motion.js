// Plays, pauses and steps the motion of a first view. A view describes its motion, and has no timer.
//
//     key     the motion plays again when this changes
//     ms      how long it takes
//     steps   the values of `progress` at which "step" stops, in rising order; it also stops at 1
//
// A view opens with its still picture. With reduced motion, an action shows the still picture at once, and "replay"
// jumps from step to step.

import { button, element } from "../widgets/drawing.js";

export class Motion {
  progress = 1;

  // `onEnd` is called when a motion has played to its end.
  constructor(draw, onEnd) {
    this.draw = draw;
    this.onEnd = onEnd;
    this.reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
    this.playButton = button("", () => this.toggle(), { title: "Space", "aria-keyshortcuts": "Space" });
    this.stepButton = button("step", () => this.step(), { title: "The . key", "aria-keyshortcuts": "." });
    this.buttons = element("span", { class: "mk-motion" }, this.playButton, this.stepButton);
  }

  // Take the motion of the current state, and play it if it is a new one.
  follow(plan) {
    const isNew = this.plan !== undefined && plan?.key !== this.plan?.key;
    this.plan = plan;
    for (const each of this.buttons.children) each.setAttribute("aria-disabled", !plan);
    if (!isNew) this.show(this.progress);
    else if (!plan || this.isHeld || this.reducedMotion.matches) this.stopAt(1);
    else this.play(0);
  }

  // Show the still picture until the pointer is released, so that a drag shows its result at once.
  hold() {
    const key = this.plan?.key;
    const released = new AbortController();
    const release = () => {
      released.abort();
      this.isHeld = false;
      if (this.plan && this.plan.key !== key && !this.reducedMotion.matches) this.play(0);
    };
    for (const type of ["pointerup", "pointercancel"])
      window.addEventListener(type, release, { signal: released.signal });
    this.isHeld = true;
    this.stopAt(1);
  }

  toggle() {
    if (this.isPlaying) this.stopAt(this.progress);
    else if (this.plan) this.play(this.progress < 1 ? this.progress : 0);
  }

  // Go to the next step. After the still picture, that is the first step again.
  step() {
    if (!this.plan) return;
    const next = this.plan.steps.find(step => this.progress === 1 || step > this.progress);
    this.stopAt(next ?? 1);
  }

  play(from) {
    const began = performance.now();
    const advance = () => {
      const exact = from + (performance.now() - began) / this.plan.ms;
      if (exact >= 1) {
        this.stopAt(1);
        return this.onEnd();
      }
      this.frame = requestAnimationFrame(advance);
      this.show(this.reducedMotion.matches ? (this.plan.steps.findLast(step => step <= exact) ?? 0) : exact);
    };
    this.pause();
    this.isPlaying = true;
    advance();
  }

  pause() {
    cancelAnimationFrame(this.frame);
    this.isPlaying = false;
  }

  stopAt(progress) {
    this.pause();
    this.show(progress);
  }

  show(progress) {
    const words = this.isPlaying ? "pause" : progress < 1 ? "play" : "replay";
    if (this.playButton.textContent !== words) this.playButton.textContent = words;
    this.progress = progress;
    this.draw();
  }
}
