// The menu of faults: a list of the targets (theatre.targets.js), and a button for each offer of the chosen one.

import { button, element, runsCell } from "../kit/drawing.js";

const MARGIN = 6; // between the menu and the widget's edge

export class Menu {
  // `onMark` gets the key of the chosen target, and `onAct` the words of an act.
  constructor(root, onMark, onAct) {
    Object.assign(this, { root, onMark, onAct });
    this.list = element("select", { "aria-label": "What to break or repair" });
    this.offers = element("div", { class: "mk-offers" });
    const close = button("×", () => this.close(), { label: "Close" });
    const head = element("div", { class: "mk-menu-head" }, this.list, close);
    const attributes = { class: "mk-menu", role: "dialog", "aria-label": "Faults", hidden: "" };
    this.node = element("div", attributes, head, this.offers);
    root.append(this.node);

    this.list.addEventListener("change", () => this.choose(this.list.value));
    this.node.addEventListener("keydown", event => this.onKey(event));
    root.addEventListener("keydown", event => event.key === "Escape" && this.close());
    root.addEventListener("pointerdown", event => this.node.contains(event.target) || this.close());
  }

  get isOpen() {
    return !this.node.hidden;
  }

  // Open it at a `place` in the window. The `opener` gets the focus back afterwards.
  open(targets, key, place, opener) {
    const [[first] = []] = targets.listBeside();
    if (!first) return;
    Object.assign(this, { targets, place, opener });
    this.node.hidden = false;
    this.choose(key ?? first);
    (key ? (this.offers.querySelector("button") ?? this.list) : this.list).focus({ preventScroll: true });
    this.node.scrollIntoView({ block: "nearest" });
  }

  close() {
    if (!this.isOpen) return;
    if (this.node.contains(document.activeElement)) this.opener.focus({ preventScroll: true });
    this.node.hidden = true;
    this.root.style.minHeight = "";
    this.onMark(undefined);
  }

  choose(key) {
    const rows = this.targets.offersFor(key).map(({ label, about, words }) => {
      const act = () => {
        this.close();
        this.onAct(words);
      };
      return button([element("strong", {}, label), " ", element("span", {}, about)], act);
    });
    const optionOf = ([value, words]) => element("option", { value }, words);
    this.list.replaceChildren(...this.targets.listBeside(key).map(optionOf));
    this.list.value = key;
    this.offers.replaceChildren(...rows);
    this.fit();
    this.onMark(key);
  }

  // Keep the menu inside the widget, which grows if it is too low.
  fit() {
    const { root, node } = this;
    root.style.minHeight = `${node.offsetHeight + 2 * MARGIN}px`;
    const box = root.getBoundingClientRect();
    const scale = box.width / root.offsetWidth; // a slide enlarges the widget
    const within = (wanted, room) => `${Math.max(MARGIN, Math.min(wanted / scale + MARGIN, room - MARGIN))}px`;
    node.style.left = within(this.place[0] - box.left, root.clientWidth - node.offsetWidth);
    node.style.top = within(this.place[1] - box.top, root.clientHeight - node.offsetHeight);
  }

  // The keys stay in the menu, and do not move the replay.
  onKey(event) {
    if (runsCell(event)) return;
    event.stopPropagation();
    const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const buttons = [...this.offers.children];
    if (event.key === "Escape") {
      this.close();
      this.opener.focus({ preventScroll: true }); // the notebook's cell has taken it
    } else if (by && buttons.includes(event.target)) {
      event.preventDefault();
      buttons.at((buttons.indexOf(event.target) + by) % buttons.length).focus();
    }
  }
}
