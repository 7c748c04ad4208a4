// Two theatres with one playhead: the same story, seed and faults, and one different setting.
//
//     stories[0] ─► TheatreView A ┐ side by side, or one above the other
//     stories[1] ─► TheatreView B ┘ in a narrow window
//
// Each act applies to both runs: the kernel repeats them with one more act. The parts come from the
// theatre (theatre.stage.js, theatre.tree.js).

import { element, flat, Picture, shortened, thousands } from "../../kit/drawing.js";
import { renderer } from "../../kit/frame.js";
import { arrange, chooseView } from "../theatre/theatre.layout.js";
import { describeTheatre } from "../theatre/theatre.looks.js";
import { drawTheatre } from "../theatre/theatre.picture.js";
import { lookAt, priceAt } from "../../kit/scene.state.js";
import { ForkingStage } from "../theatre/theatre.tree.js";

const SIDES = ["A", "B"];
const HEAD = 24;
const BETWEEN = 22; // in the still picture
const PRICE_PX = 320; // beside a side's name
const SIDE_PX = 60; // a side's name and counters

// The line above one theatre of the still picture.
function headingOf(name, price, width) {
  const p = new Picture(width);
  p.height = HEAD;
  p.text(0, 14, shortened(name, width - PRICE_PX, 14, true), "ink", 14, { bold: 1 });
  const style = { text_anchor: "end", bold: price.lost };
  if (price.acknowledged) p.text(width, 14, lostText(price), price.lost ? "lost-text" : "ink-2", 12, style);
  return p;
}

// The still picture: A above B.
export function still({ stories, names, time, width, quorum, view }) {
  const p = new Picture(width);
  const chosen = { ...chooseView(stories, view), quorum };
  stories.forEach((story, i) => {
    const state = lookAt(story, Math.min(time, story.end) || story.end);
    if (i) p.height += BETWEEN;
    p.append(headingOf(`${SIDES[i]} · ${names[i]}`, priceAt(story, state.time), width));
    p.append(drawTheatre(state, arrange(story, width, chosen)));
  });
  const label = inWords({ stories, names, time }).replace("\n", " ");
  return { width, height: p.height, shapes: flat(p.shapes), anchors: {}, label };
}

export function inWords({ stories, names, time }) {
  return stories
    .map((story, i) => {
      const at = Math.min(time, story.end) || story.end,
        price = priceAt(story, at);
      return `${SIDES[i]}, ${names[i]}: ${lostText(price)}, ${price.leaderless} s without a leader. ${describeTheatre(lookAt(story, at))}`;
    })
    .join("\n");
}

const lostText = ({ lost, acknowledged, counted, soFar }) =>
  `${lost} of ${thousands(acknowledged)} ${counted} records lost${soFar}`;

class TwoTheatres extends ForkingStage {
  constructor(model, root) {
    super(model, 0.5);
    const sections = this.views.map((view, i) => {
      const name = model.get("names")[i],
        heading = element("h3", {}, element("span", {}, SIDES[i]), " ", element("code", {}, name));
      return element("section", { "aria-label": `${SIDES[i]}: ${name}` }, heading, view.figure, view.counters);
    });
    const row = (kind, parts) => element("div", { class: `mk-pair ${kind}` }, ...parts);
    const readings = this.views.map((view, i) =>
      element(
        "div",
        { role: "group", "aria-label": `Results of ${SIDES[i]}`, "data-side": SIDES[i] },
        view.why.node,
        view.looks.node,
      ),
    );
    this.open(root, "mk-two", [
      row("mk-sides", sections),
      this.bar,
      this.now,
      this.acts,
      row("mk-readings mk-extra", readings),
      this.forks,
    ]);
  }

  arrange(scene, width, tallest) {
    return arrange(
      scene,
      width,
      { ...this.chosen, quorum: this.model.get("quorum"), isBrief: this.isBrief },
      tallest - (this.isBrief ? SIDE_PX : 0),
    );
  }
}

export default renderer((model, el) => new TwoTheatres(model, el));
