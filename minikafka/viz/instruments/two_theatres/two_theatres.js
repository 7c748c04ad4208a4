// Two theatres with one playhead: the same story, seed and faults, and one different setting.
//
//     stories[0] ─► TheatreView A ┐ side by side, or one above the other
//     stories[1] ─► TheatreView B ┘ in a narrow window
//
// Each act applies to both runs: the kernel repeats them with one more act. The parts come from the
// theatre (theatre.stage.js, theatre.tree.js).

import { element, flat, Picture, rounded, shortened, thousands } from "../../widgets/drawing.js";
import { renderer } from "../../widgets/frame.js";
import { arrange, chooseView } from "../theatre/theatre.layout.js";
import { describeTheatre } from "../theatre/theatre.looks.js";
import { drawTheatre } from "../theatre/theatre.picture.js";
import { lookAt, priceAt } from "../../scene/scene.state.js";
import { ForkingStage } from "../theatre/theatre.tree.js";

const SIDES = ["A", "B"];
const HEAD = 24;
const BETWEEN = 22; // in the still picture
const SIDE_PX = 60; // a side's name and counters

// The still picture: A above B.
export function still({ stories, names, time, width, quorum, view }) {
  const picture = new Picture(width),
    chosen = { ...chooseView(stories, view), quorum };
  stories.forEach((story, i) => {
    const state = lookAt(story, Math.min(time, story.end) || story.end),
      drawn = drawTheatre(state, arrange(story, width, chosen)),
      price = priceAt(story, state.time);
    if (i) picture.line(0, picture.height + BETWEEN / 2, width, picture.height + BETWEEN / 2, { stroke: "line" });
    const top = picture.height + (i ? BETWEEN : 0);
    picture.text(0, top + 14, shortened(`${SIDES[i]} · ${names[i]}`, width - 320, 14, true), "ink", 14, { bold: 1 });
    if (price.acknowledged)
      picture.text(width, top + 14, lostText(price), price.lost ? "lost-text" : "ink-2", 12, {
        text_anchor: "end",
        bold: price.lost,
      });
    picture.shapes.push(...flat(drawn.shapes).map(shape => lowered(shape, top + HEAD)));
    picture.height = top + HEAD + drawn.height;
  });
  return {
    width,
    height: picture.height,
    shapes: picture.shapes,
    anchors: {},
    label: inWords({ stories, names, time }).replace("\n", " "),
  };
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

// A shape, moved down.
function lowered(shape, by) {
  const attributes = { ...shape.attributes };
  for (const name of ["y", "y1", "y2", "cy"]) if (name in attributes) attributes[name] = rounded(attributes[name] + by);
  if (attributes.d) attributes.d = loweredPath(attributes.d, by);
  return { ...shape, attributes };
}

// For each path command: how many numbers one point has, and which of them is y.
const HEIGHTS = { M: [2, 1], L: [2, 1], Q: [2, 1], C: [2, 1], V: [1, 0], A: [7, 6] };
function loweredPath(d, by) {
  let command = "",
    count = 0;
  return d
    .split(" ")
    .map(part => {
      if (/^[A-Z]$/.test(part)) {
        command = part;
        count = 0;
        return part;
      }
      const [every, place] = HEIGHTS[command] ?? [1, -1];
      return count++ % every === place ? `${rounded(+part + by)}` : part;
    })
    .join(" ");
}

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
