// Several views, one above the other, that replay on one clock (comparison.py).

import { element } from "../kit/drawing.js";
import { moduleOf, View } from "../kit/view.js";
import batching from "../views/batching/batching.js";
import fetching from "../views/fetching/fetching.js";
import groups from "../views/groups/groups.js";
import offsets from "../views/offsets/offsets.js";
import segments from "../views/segments/segments.js";
import { comparisonOf } from "./comparison.film.js";

const VIEW = comparisonOf({ batching, fetching, groups, offsets, segments });
export const filmOf = VIEW.filmOf;
export const pictureOf = VIEW.pictureOf;

class Comparison extends View {
  constructor(model, el) {
    super(model, el, ["panels", "summary"], VIEW);
    const floating = element("div", { class: "mk-floating" });
    this.now.before(floating);
    floating.append(this.motion.bar.node, this.now);
  }
}

export default moduleOf(Comparison, VIEW);
