// The theatre: an animated cluster that the reader can break.
//
//     scenes[fork] ─► state at a time ─► layout ─► picture and call-outs
//          ▲                                            │
//     the kernel repeats the run with one more act ◄────┘ click a node, a link or a message
//
// theatre.stage.js has the controls, and theatre.tree.js has the tree of forks and the tokens.

import { element, flat, glyph } from "../../kit/drawing.js";
import { foldingSection, frameBody, renderer } from "../../kit/frame.js";
import { badge, batchBox, crown, freeSlot, hexagon, inFlight, ribbon, timerRing } from "../../kit/glyphs.js";
import { drawFrames, framesOf } from "./theatre.frames.js";
import { arrange, chooseView } from "./theatre.layout.js";
import { describeTheatre, whatMatters } from "./theatre.looks.js";
import { drawTheatre } from "./theatre.picture.js";
import { AUTO, keyButton } from "./theatre.stage.js";
import { lookAt, partitionNames } from "../../kit/scene.state.js";
import { ForkingStage } from "./theatre.tree.js";

// The still picture at a given time. Without a time, a run with a fault gets four small pictures.
export function still({ story, time, width, partitions, view }) {
  const frames = time ? null : framesOf(story),
    state = lookAt(story, time || story.end);
  const { height, shapes } = frames
    ? drawFrames(story, frames, width)
    : drawTheatre(state, arrange(story, width, chooseView([story], view, partitions)));
  const label = frames
    ? frames.map(([at]) => describeTheatre(lookAt(story, at))).join(" ")
    : describeTheatre(state, chooseView([story], view, partitions).view);
  return { width, height, shapes: flat(shapes), anchors: {}, label };
}

// Still pictures at a series of times, for an animated figure. Coarse timers keep its file small.
export function film({ story, times, width, view }) {
  const layout = arrange(story, width, { view });
  return times.map(time => {
    const state = lookAt(story, time);
    for (const node of state.voters) node.timer = Math.round(node.timer * 24) / 24;
    return { height: layout.height, shapes: flat(drawTheatre(state, layout).shapes) };
  });
}

// The still picture as text, with the call-outs.
export function inWords({ story, time, partitions, view }) {
  const frames = time ? null : framesOf(story);
  if (frames) return frames.map(([at, words]) => `${words}\n  ${describeTheatre(lookAt(story, at))}`).join("\n");
  const state = lookAt(story, time || story.end),
    looks = whatMatters(state, arrange(story, 866, chooseView([story], view, partitions)));
  return [
    describeTheatre(state, chooseView([story], view, partitions).view),
    ...looks.map(({ first, rest }, i) => `${i + 1}. ${first} ${rest}`),
  ].join("\n");
}

class Theatre extends ForkingStage {
  constructor(model, root) {
    super(model, AUTO);
    const [view] = this.views;
    const side = element(
      "aside",
      { class: "mk-side" },
      element(
        "div",
        { tabindex: "0", role: "group", "aria-label": "Counters, call-outs and legend" },
        view.counters,
        view.alarmSection,
        view.why.node,
        view.looks.node,
        foldingSection("Legend", false, signsOf(view.scene)),
      ),
    );
    this.open(
      root,
      view.scene.brokers.length > 5 ? "mk-theatre mk-large" : "mk-theatre",
      [frameBody(side, view.figure, this.bar, this.now, this.acts), this.forks],
      { partitions: () => this.changeView() },
    );
    if (this.chosen.view === "plain") this.root.querySelector(".mk-more").before(view.tally);
    else this.acts.append(view.tally);
  }

  arrange(scene, width, tallest) {
    return arrange(scene, width, { ...this.chosen, isBrief: this.isBrief }, tallest);
  }

  moreButtons() {
    const { scene, layout } = this.views[0],
      count = partitionNames(scene).length;
    if (!layout || !layout.shown.length || layout.shown.length === count) return [];
    const words = `${layout.shown.length} of ${count} partitions`;
    return [keyButton(`${words} ›`, "g", () => this.nextPartitions(), { label: `${words}, show the next` })];
  }

  nextPartitions() {
    const { scene, layout } = this.views[0],
      names = partitionNames(scene),
      next = names.indexOf(layout.shown.at(-1)) + 1;
    this.model.set("partitions", [...new Set([...names, ...names].slice(next, next + (layout.lanes ? 1 : 2)))]);
    this.model.save_changes();
  }

  keys() {
    return { g: () => this.nextPartitions(), ...super.keys() };
  }
}

// The legend, with only the symbols that this scene uses.
function signsOf(scene) {
  const list = element("div", { class: "mk-legend" });
  const add = (words, paintIt, high = 18) => list.append(glyph(30, high, paintIt), element("span", {}, words));
  add("leader; grey: it is down", p => crown(p, 15, 10));
  if (scene.replicas.length) {
    add("leader epoch", p => ribbon(p, 3, 1, "e1"));
    add("in-sync replica (ISR)", p => badge(p, 15, 11, "1", true), 22);
    add("out-of-sync replica", p => badge(p, 15, 11, "1", false), 22);
    if (scene.replicas.some(each => each.standing.length))
      add("new or removed replica", p => badge(p, 15, 11, "1", false, true), 22);
    add("committed, up to the high watermark (HW)", p => {
      batchBox(p, "committed", 2, 3, 12, 13);
      p.line(15, 1, 15, 18, { stroke: "commit", stroke_width: 2.6 });
    });
    add("not known to be committed", p => batchBox(p, "written", 2, 3, 26, 13));
    add("next free offset (LEO)", p => freeSlot(p, 2, 3, 26, 13));
  }
  add("timer; it expires when full", p => timerRing(p, 15, 12, 7, 0.4, ""), 24);
  add("request", p => inFlight(p, 12, 9, "write", [1, 0]));
  add("response", p => inFlight(p, 18, 9, "write", [-1, 0], true));
  if (scene.producers.length)
    add("unacknowledged batch", p =>
      p.rect(10, 4, 10, 10, { rx: 2, fill: "write-soft", stroke: "write", stroke_width: 1.3 }),
    );
  if (Object.keys(scene.groups).length) add("group generation", p => hexagon(p, 15, 14, "1"), 28);
  return list;
}

export default renderer((model, el) => new Theatre(model, el));
