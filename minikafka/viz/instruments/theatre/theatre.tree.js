// The tree of forks and the tokens, which Theatre and TwoTheatres share (stage.py).
//
// A fork is identical to its parent up to the act, so the playhead stays where it is. Stored runs play
// without a kernel.

import {
  button,
  clockText,
  element,
  enlarged,
  kbd,
  patch,
  Picture,
  pointIn,
  sizeTo,
  SVG,
} from "../../kit/drawing.js";
import { Stage } from "./theatre.stage.js";

const FORK_TALL = 26;

export class ForkingStage extends Stage {
  constructor(model, pace) {
    const encoded = model.get("scenes")[model.get("fork")];
    super(model, JSON.parse(encoded), pace);
    this.encoded = encoded;
    this.forks = element("div", { class: "mk-forks mk-extra" });
    if (!model.get("problem"))
      this.bar.append(button("token", () => this.copyToken(), { label: "Copy this moment as a token" }));
  }

  open(parent, kind, parts, listeners = {}) {
    const reload = () => this.reload();
    super.open(parent, kind, [", ", kbd("↑ ↓"), " forks, ", kbd("T"), " token"], parts, {
      fork: reload,
      forks: reload,
      ...listeners,
    });
  }

  get current() {
    return this.model.get("forks")[this.model.get("fork")];
  }

  get canUndo() {
    return this.model.get("fork") > 0;
  }

  // Show the selected run, or a preview of its fork, without moving the playhead.
  reload(encoded = this.model.get("scenes")[this.model.get("fork")]) {
    if (!encoded || !this.current) return; // the rest of the update follows
    if (encoded !== this.encoded) this.load(JSON.parse((this.encoded = encoded)));
    this.showActs();
    this.showForks();
  }

  goFork(fork) {
    if (this.pending || !this.model.get("forks")[fork]) return;
    this.pause();
    this.note = "";
    this.model.set("fork", fork);
    this.model.save_changes();
  }

  undo() {
    if (!this.canUndo || this.pending) return;
    const { parent, at_ms } = this.current;
    this.goFork(parent);
    this.seek(at_ms);
    this.savePosition();
  }

  copyToken() {
    if (this.model.get("problem")) return;
    const [story, seed, ...acts] = this.current.token,
      token = [story, seed, this.wholeMs, ...acts].join("."),
      { name } = this.constructor;
    const scope = this.model.get("scope"),
      written = `acts=${JSON.stringify(acts).replaceAll(",", ", ")}, at_ms=${this.wholeMs}`;
    const replaced = (this.model.get("replaced_rules") ?? []).join(", "),
      rules = replaced && ", rules=…";
    const call = `${name}("${token}"${rules})`,
      command = replaced ? "" : ` or minikafka sim --at ${token}`;
    const use = {
      anywhere: call + command,
      module: `${call} in this notebook${command && `${command} --story ${story.split("~")[0]}`}`,
      notebook: `${call} in this notebook`,
      nowhere: `${name}(…, ${written})`,
    }[scope];
    this.showStatus(`Open this moment with ${use}${replaced && `. It needs your rules: ${replaced}`}`);
    navigator.clipboard?.writeText(scope === "nowhere" ? written : token).catch(() => {}); // without permission, the reader copies it from the note
  }

  // The tree has one row for each run. The path to the selected run is bold.
  showForks() {
    const forks = this.model.get("forks"),
      fork = this.model.get("fork"),
      size = enlarged(this.root);
    this.forks.hidden = forks.length < 2;
    if (this.forks.hidden) return;
    const svg = document.createElementNS(SVG, "svg"),
      width = Math.max(60, (this.root.clientWidth / size - 40) * 0.58),
      picture = new Picture(width);
    const x = ms => 6 + (width - 12) * Math.min(1, ms / (this.end || 1)),
      y = row => (row + 0.5) * FORK_TALL;
    const branch = (i, until, look) => {
      const { parent, at_ms } = forks[i],
        start = x(at_ms);
      picture.path(["M", start, y(Math.max(0, parent)), "V", y(i), "H", x(until)], {
        stroke_linejoin: "round",
        ...look,
      });
    };
    forks.forEach((_, i) => branch(i, this.end, { stroke: "edge", stroke_dasharray: "2 3" }));
    for (let i = fork, until = this.end; i >= 0; until = forks[i].at_ms, i = forks[i].parent)
      branch(i, until, { stroke: "ink", stroke_width: 2.4 });
    for (const { parent, at_ms } of forks.slice(1))
      picture.circle(x(at_ms), y(parent), 4.5, { fill: "surface", stroke: "ink", stroke_width: 1.8 });
    sizeTo(svg, width, forks.length * FORK_TALL, size);
    svg.setAttribute("aria-hidden", "true");
    svg.addEventListener("click", event => {
      // go to that run and time; a circle marks the exact time of its fork
      const [left, top] = pointIn(svg, size, event),
        row = Math.floor(top / FORK_TALL);
      this.goFork(row);
      this.seek(
        forks.find(each => each.parent === row && Math.abs(x(each.at_ms) - left) < 7)?.at_ms ??
          ((left - 6) / (width - 12)) * this.end,
      );
      this.savePosition();
    });
    patch(svg, picture.shapes);
    const names = forks.map(({ at_ms, words }, i) => {
      const name = i ? `${this.named(words)} at ${clockText(at_ms * 1000)}` : "the original run";
      return button(name, () => this.goFork(i), {
        label: i ? `Fork ${i}: ${name}` : "The original run",
        "aria-pressed": `${i === fork}`,
      });
    });
    this.forkHead = element("i");
    this.replace(this.forks, element("div", { class: "mk-tree" }, svg, this.forkHead), element("div", {}, ...names));
    this.showPlace();
  }

  showPlace() {
    super.showPlace();
    this.forkHead?.style.setProperty("--mk-at", this.place / (this.end || 1));
  }

  onResize() {
    super.onResize();
    this.showForks();
  }

  keys() {
    const fork = this.model.get("fork");
    return {
      ArrowUp: () => this.goFork(fork - 1),
      ArrowDown: () => this.goFork(fork + 1),
      t: () => this.copyToken(),
      ...super.keys(),
    };
  }
}
