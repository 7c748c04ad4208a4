// A real cluster, live. Python keeps the history, and sends only the view that `query` selects.
//
//     query { at_ms, text, rows } ─► the kernel, or the server at `source` ─► view ─► picture

import {
  actOn,
  button,
  chrome,
  element,
  enlarged,
  flat,
  hasModifier,
  icon,
  kbd,
  patch,
  Picture,
  sizeTo,
  SVG,
  thousands,
} from "../../kit/drawing.js";
import { renderer } from "../../kit/frame.js";
import { GroupList } from "./cluster_watch.groups.js";
import { pictureOfView } from "./cluster_watch.snapshot.js";
import { alarmSentence, describeGroup, describeWatch, isRaised } from "./cluster_watch.words.js";

const POLL_MS = 200;
const FETCH_LIMIT_MS = 3000;
const ROUND_MS = 500;
const FIRST_ROWS = 8;
const MOST_ROWS = 512;
const SCREEN_WIDE = 1280; // a larger window shows what this one does, but enlarged
const SCREEN_TALL = 720;
const AROUND_TALL = 210; // the title, the alarms, the play bar and the keys

export function still({ view, width }) {
  const { height, shapes } = pictureOfView(view, width, view.groups.map(describeGroup));
  return { width, height, shapes: flat(shapes), anchors: {}, label: describeWatch({ view }) };
}

const alarmRows = ({ alarms, meanings }) =>
  Object.entries(alarms).map(([name, value]) =>
    element(
      "div",
      { class: isRaised(name, value) ? "mk-raised" : null, title: meanings[name] },
      element("dt", {}, name),
      element("dd", {}, value === null ? "?" : thousands(value)),
    ),
  );

class ClusterWatch {
  constructor(model, el) {
    this.model = model;
    this.query = model.get("query") ?? { at_ms: null, text: "", rows: FIRST_ROWS };
    this.svg = document.createElementNS(SVG, "svg");
    this.svg.setAttribute("role", "img");
    this.figure = element("figure", { class: "mk-picture" }, this.svg);
    this.groups = new GroupList();
    const halves = element("div", { class: "mk-halves" }, this.figure, this.groups.node);
    this.alarms = element("dl", { class: "mk-alarms mk-extra" });
    this.now = element("p", { class: "mk-now mk-until-more" });
    this.notice = element(
      "p",
      { class: "mk-ended", role: "status", hidden: "" },
      "minikafka watch does not answer, so this picture is out of date.",
    );
    const keys = [
      kbd("space"),
      " pauses, ",
      kbd("← →"),
      " step, ",
      kbd("F"),
      " full screen · ? means unknown · ISR changes and elections count from the start of watching",
    ];
    this.root = chrome(
      model,
      "mk-watch",
      keys,
      this.notice,
      this.alarms,
      element("div", { class: "mk-column" }, halves, this.makeBar(), this.now),
    );
    this.root.addEventListener("keydown", event => this.onKey(event));
    this.root.classList.toggle("mk-whole-page", Boolean(model.get("source")));
    el.append(this.root);
    this.draw = this.draw.bind(this);
    model.on("change:view", this.draw);
    this.resizing = new ResizeObserver(() => requestAnimationFrame(this.draw));
    this.resizing.observe(this.figure);
    window.addEventListener("resize", this.draw); // the observer misses a change of only the window's height
    if (model.get("source")) this.poll();
    this.draw();
  }

  makeBar() {
    this.play = button([], () => this.toggle(), { class: "mk-play" });
    this.marks = document.createElementNS(SVG, "svg");
    this.marks.setAttribute("viewBox", "0 0 1000 9");
    this.marks.setAttribute("preserveAspectRatio", "none");
    this.marks.setAttribute("aria-hidden", "true");
    this.slider = element("input", { type: "range", "aria-label": "Time" });
    this.slider.addEventListener("input", () => this.seek(Number(this.slider.value)));
    this.clock = element("span", { class: "mk-clock" });
    this.filter = element("input", {
      type: "search",
      placeholder: "topic or group",
      "aria-label": "Filter by topic or group",
      value: this.query.text,
    });
    this.filter.addEventListener("input", () => this.ask({ text: this.filter.value }));
    this.more = button("more rows", () => this.ask({ rows: 4 * this.query.rows }));
    this.fewer = button("fewer", () => this.ask({ rows: FIRST_ROWS }));
    return element(
      "div",
      { class: "mk-bar" },
      this.play,
      element("div", { class: "mk-track" }, this.marks, this.slider),
      this.clock,
      this.filter,
      this.more,
      this.fewer,
    );
  }

  onKey(event) {
    if (event.target === this.filter || hasModifier(event) || !this.model.get("view")) return;
    const { time_ms, first_ms } = this.model.get("view"),
      at = this.query.at_ms ?? time_ms + ROUND_MS / 2;
    actOn(
      event,
      {
        " ": event.target.matches("button") ? null : () => this.toggle(),
        ArrowLeft: () => this.seek(Math.max(first_ms, at - ROUND_MS)),
        ArrowRight: () => this.seek(at + ROUND_MS),
        Home: () => this.seek(first_ms),
        End: () => this.ask({ at_ms: null }),
        f: () => (document.fullscreenElement ? document.exitFullscreen() : this.root.requestFullscreen()),
      }[event.key],
    );
  }

  toggle() {
    this.ask({ at_ms: this.query.at_ms === null ? (this.model.get("view")?.time_ms ?? null) : null });
  }

  seek(at_ms) {
    this.ask({ at_ms: at_ms >= this.model.get("view")?.last_ms ? null : at_ms });
  }

  ask(changes) {
    this.query = { ...this.query, ...changes };
    this.model.set("query", this.query);
    this.model.save_changes();
    this.draw();
  }

  async poll() {
    while (!this.isRemoved) {
      const { query } = this;
      try {
        const url = `${this.model.get("source")}?${new URLSearchParams({ ...query, at_ms: query.at_ms ?? "" })}`;
        const response = await fetch(url, { signal: AbortSignal.timeout(FETCH_LIMIT_MS) }),
          text = await response.text();
        if (response.ok && text !== this.text) this.model.set("view", JSON.parse((this.text = text)));
        this.notice.hidden = response.ok;
      } catch {
        this.notice.hidden = false;
      }
      if (query === this.query) await new Promise(resolve => setTimeout(resolve, POLL_MS));
    }
  }

  // Lays out the picture and the groups at this size. Returns the picture, unless the widget is hidden.
  layOut(view, size, fillsWindow) {
    const isBeside = this.groups.node.offsetLeft > this.figure.offsetLeft;
    this.groups.fitInto(fillsWindow && isBeside ? window.innerHeight - AROUND_TALL * size : 0);
    const width = Math.floor(this.figure.clientWidth / size) - 28;
    return width > 0 && pictureOfView(view, width);
  }

  // Enlarge everything with the window, but not so much that the reader has to scroll.
  sizeInWindow(view) {
    const largest = Math.min(window.innerWidth / SCREEN_WIDE, window.innerHeight / SCREEN_TALL);
    if (largest <= 1) return 1;
    this.root.style.setProperty("--mk-k", largest);
    const { height = 0 } = this.layOut(view, largest, true);
    const tallest = Math.max(height, this.groups.node.offsetHeight / largest);
    return Math.max(1, Math.min(largest, window.innerHeight / (tallest + AROUND_TALL)));
  }

  draw() {
    const view = this.model.get("view");
    if (!view) return;
    this.groups.show(view);
    const fillsWindow = this.root.matches(".mk-whole-page, :fullscreen");
    this.root.style.setProperty("--mk-k", fillsWindow ? this.sizeInWindow(view) : "");
    const size = enlarged(this.root);
    const picture = this.layOut(view, size, fillsWindow);
    if (!picture) return;
    patch(this.svg, picture.shapes);
    sizeTo(this.svg, picture.width, picture.height, size);
    this.svg.setAttribute("aria-label", describeWatch({ view }));
    const values = JSON.stringify(view.alarms);
    if (values !== this.values) this.alarms.replaceChildren(...alarmRows(view));
    this.values = values;
    this.now.textContent = alarmSentence(view);
    this.drawBar(view);
  }

  drawBar({ time_ms, first_ms, last_ms, alarming_ms, partition_count, group_count }) {
    const { at_ms, rows } = this.query,
      isLive = at_ms === null,
      length = Math.max(1, last_ms - first_ms),
      label = isLive ? "Pause" : "Go live";
    if (this.play.title !== label) {
      this.play.replaceChildren(icon(isLive ? "pause" : "play"));
      this.play.setAttribute("aria-label", (this.play.title = label));
    }
    Object.assign(this.slider, { min: first_ms, max: last_ms, value: at_ms ?? last_ms });
    this.slider.style.setProperty("--mk-part", `${(100 * (this.slider.value - first_ms)) / length}%`);
    this.clock.textContent = isLive ? "live" : `${((last_ms - time_ms) / 1000).toFixed(1)} s ago`;
    const marks = new Picture(1000),
      step = (1000 * ROUND_MS) / length;
    marks.path(
      alarming_ms.flatMap(at => ["M", (1000 * (at - first_ms)) / length - step, 6, "h", 1.1 * step]),
      { stroke: "lost", stroke_width: 4 },
    );
    patch(this.marks, marks.shapes);
    const focused = document.activeElement;
    this.more.hidden = rows >= Math.min(MOST_ROWS, Math.max(partition_count, group_count));
    this.fewer.hidden = rows <= FIRST_ROWS;
    if ([this.more, this.fewer].includes(focused) && focused.hidden) this.root.focus({ preventScroll: true });
  }

  remove() {
    this.isRemoved = true;
    this.resizing.disconnect();
    window.removeEventListener("resize", this.draw);
    this.model.off("change:view", this.draw);
  }
}

export default renderer((model, el) => new ClusterWatch(model, el));
