// The list of groups, with a card for each member. `Cluster` shows only the readers of its few rows, but everybody in a
// class must find their own consumer.

import { element, plural, textWidth, thousands } from "../../kit/drawing.js";
import { firstOf, moreMembers, MOST_MEMBERS, orUnknown } from "./cluster_watch.words.js";

const MOST_OWNED = 6;
const CARD = { padding: 21, widest: 280 };
const LARGER_SCALES = [1.6, 1.5, 1.4, 1.3, 1.2, 1.1];
const SMALLER_SCALE = 0.85;

const lagOf = lag => (lag === null ? "lag ?" : `lag ${thousands(lag)}`);
const remark = words => element("p", {}, words);

// The width at which nothing is shortened. It allows for a lag of 999, so that the columns stay as the lag changes.
function cardWide([name, owned]) {
  const lines = owned
    .slice(0, MOST_OWNED)
    .map(([topic, index, lag]) => `${topic}-${index} ${lagOf(Math.max(999, lag))}`);
  const widths = ["no partition", ...lines].map(line => textWidth(line, 12));
  return Math.min(CARD.widest, CARD.padding + Math.max(textWidth(name ?? "no member", 13, true), ...widths));
}

// The card without a name has the partitions that nobody reads.
function cardOf([name, owned], isKnown) {
  const shown = owned.length > MOST_OWNED ? owned.slice(0, MOST_OWNED - 1) : owned;
  const lines = shown.map(([topic, index, lag]) =>
    element(
      "div",
      {},
      element("span", {}, `${topic}-${index}`),
      element("span", { class: lag ? "mk-lag" : null }, lagOf(lag)),
    ),
  );
  if (shown !== owned) lines.push(remark(`and ${thousands(owned.length - shown.length)} more`));
  if (!owned.length) lines.push(remark("no partition"));
  return element(
    "li",
    { class: name !== null && isKnown ? "mk-member" : null },
    element("b", {}, name ?? "no member"),
    ...lines,
  );
}

function groupOf({ name, state, epoch, lag, members, unowned }) {
  const isKnown = state !== null;
  const facts = [state, plural(members.length, "member"), ...(epoch === null ? [] : [`epoch ${epoch}`])].join(" · ");
  const cards = [...members.slice(0, MOST_MEMBERS), ...(unowned.length ? [[null, unowned]] : [])];
  const heading = element(
    "div",
    { class: "mk-group-name" },
    element("b", {}, `group ${name}`),
    isKnown
      ? element("span", {}, facts)
      : element("span", { class: "mk-unknown" }, "unknown: its coordinator does not answer"),
    element("b", { class: "mk-lag" }, `lag ${orUnknown(lag)}`),
  );
  const style = `--mk-card: ${Math.max(0, ...cards.map(cardWide))}`;
  const list = element("ul", { style }, ...cards.map(card => cardOf(card, isKnown)));
  return element("div", {}, heading, list, ...moreMembers(members).map(remark));
}

export class GroupList {
  node = element("div", { class: "mk-groups" });

  show({ groups, group_count }) {
    const shown = JSON.stringify([groups, group_count]);
    if (shown === this.shown) return;
    this.shown = shown;
    this.node.replaceChildren(...groups.map(groupOf), ...firstOf(groups, group_count, "groups").map(remark));
  }

  // Cards grow as long as all groups fit into the room. They shrink only if the first group then fits.
  fitInto(room) {
    const scaleTo = scale => this.node.style.setProperty("--mk-scale", scale);
    function fits(node, scale) {
      scaleTo(scale);
      return node.offsetHeight <= room;
    }
    const first = this.node.firstChild;
    if (!room || !first) scaleTo(1);
    else if (fits(this.node, 1)) scaleTo(LARGER_SCALES.find(scale => fits(this.node, scale)) ?? 1);
    else scaleTo([1, SMALLER_SCALE].find(scale => fits(first, scale)) ?? 1);
  }
}
