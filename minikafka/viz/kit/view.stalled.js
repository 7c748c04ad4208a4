// The line above a view's caption, which says who waits and why. `Stalled` in waiting.py describes its state.

import { element } from "./drawing.js";
import { duration } from "./view.shapes.js";

const wordsOf = ([, , began, before, after], time) => before + duration(time - began) + after;

// The sentence for one frame, or "" if nobody waits in it. The still picture tells of the whole run.
export function stalledAt({ last = "", stretches = [] } = {}, { step, next, time, sentence }) {
  if (step === next) return last;
  const stretch = stretches.find(([since, until, began]) => since <= time && time < until && began < time);
  const isInCaption = stretch && sentence.startsWith(stretch[3].replace(" has ", " ")); // in the past tense
  return stretch && !isInCaption ? wordsOf(stretch, time) : "";
}

export class StalledLine {
  words = element("span", {});
  room = element("span", { "aria-hidden": "true" });
  node = element("p", { class: "mk-stalled", hidden: "" }, this.words, this.room);

  // An invisible copy of the longest sentence keeps the height the same in every frame.
  reserve({ last = "", stretches = [] } = {}) {
    const sentences = [last, ...stretches.map(stretch => wordsOf(stretch, stretch[1]))];
    this.room.dataset.words = sentences.reduce((one, other) => (other.length > one.length ? other : one));
    this.node.hidden = !last;
  }

  show(words) {
    if (this.words.textContent !== words) this.words.textContent = words;
  }
}
