// Files fill and roll, a search jumps by the index and then walks, and recovery cuts off what is damaged.

import { button, element } from "../../kit/drawing.js";
import { slider } from "../../kit/view.controls.js";
import { direct } from "../../kit/view.director.js";
import { moduleOf, View } from "../../kit/view.js";
import { appendOf, replayOf, stillAt } from "./segments.film.js";
import { layoutOf, scaleOf, TALL } from "./segments.layout.js";
import { drawFrame } from "./segments.picture.js";
import { recoverySteps } from "./segments.recovery.js";
import { searchIn, searchSentences } from "./segments.words.js";

const BUILT_IN_FILES = 3; // when the built-in story has all its records
const NO_ROOM = "The picture has no room for more records.";

function undirectedOf({ log, offset, last, is_built_in }) {
  const now = stillAt(log, log.steps.length - 1);
  const staged = sentences => sentences.map((sentence, stage) => ({ ...now, sentence, stage, isEarly: true }));
  if (last === "no room") return { steps: [{ ...now, sentence: NO_ROOM }] };
  if (log.recovery) return { key: false, steps: recoverySteps(log).map(step => ({ ...now, ...step, isEarly: true })) };
  if (last === "find" && searchIn(log, offset))
    return { key: is_built_in && `find ${offset}`, steps: staged(searchSentences(log, offset)) };
  if (is_built_in) return { key: `append ${log.steps.at(-1).end}`, steps: appendOf(log) };
  return { key: false, steps: replayOf(log) };
}

export function filmOf(state) {
  const { key, steps } = undirectedOf(state);
  return { key, steps: direct(steps) };
}

export const pictureOf = drawFrame;

const VIEW = { filmOf, pictureOf };
export const sentencesOf = state => filmOf(state).steps.map(({ sentence }) => sentence);

class Segments extends View {
  constructor(model, el) {
    super(model, el, ["log", "offset", "last"], VIEW);
  }

  // A new file must not push the controls down.
  get state() {
    return { ...super.state, leastRows: this.isBuiltIn ? BUILT_IN_FILES : 0 };
  }

  get isFull() {
    const { steps, searches } = this.state.log;
    return steps.at(-1).end >= searches.length;
  }

  // All searches are stored, so this needs no kernel.
  find(offset) {
    this.save({ offset, last: "find" });
  }

  onPointer(x, y) {
    const { log } = this.state;
    const { middles } = layoutOf(this.state, this.width);
    const file = log.files.find((_, row) => Math.abs(y - middles[row]) < TALL);
    const after = file?.places.findIndex(byte => x < scaleOf(log, this.width).x(byte));
    if (after > 0) this.find(file.base + after - 1);
  }

  buildControls() {
    this.appendButton = button("", () => this.ask(this.isFull ? "start again" : "append"), { class: "mk-steady" });
    this.hint = element("small", { role: "status" });
    return [
      slider({
        stops: [...this.state.log.searches.keys()],
        wordsOf: offset => `find offset ${offset}`,
        value: () => this.state.offset,
        choose: offset => this.find(offset),
      }),
      this.appendButton,
      this.hint,
    ];
  }

  showControls() {
    this.appendButton.textContent = this.isFull ? "start again" : "append a record";
    this.hint.textContent = this.isFull ? NO_ROOM : "You can also click a record.";
  }
}

export default moduleOf(Segments, VIEW);
