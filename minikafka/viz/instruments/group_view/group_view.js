// The live group view. It plays a run and lets the reader change the group at the playhead.
//
//     story ─► layOutGroup ─► drawRun (once) ─► drawGroup (each frame) ─► patch the SVG
//       ▲                                                                   │
//     the kernel plays the run again with one more act ◄── request ◄────────┘ a button or a key
//
// Without a kernel, the stored run can be played but not changed.

import {
  button,
  chrome,
  clockText,
  element,
  flat,
  glyph,
  kbd,
  pointIn,
  textWidth,
  whole,
} from "../../widgets/drawing.js";
import {
  BRIEF_PICTURE_PX,
  canStartKernel,
  foldingSection,
  FRAME_PICTURE_PX,
  frameBody,
  LookForSection,
  renderer,
  waitForKernel,
} from "../../widgets/frame.js";
import { cross, diamond, parked } from "../../widgets/glyphs.js";
import {
  describeLane,
  drawGroup,
  drawRun,
  firstInstant,
  generationMark,
  inSeconds,
  layOutGroup,
  memberAt,
  ownerBar,
  pollGapBar,
  rebalanceMark,
  remarksOn,
  revokedMark,
} from "./group_view.picture.js";
import { Player } from "../../widgets/player.js";

const LATE_ACT_MS = 3000; // an act at the end of a run happens this much earlier, so that its rebalance is visible

// The actions for the selected member: [act, label, key].
const MEMBER_ACTS = [
  ["kill", "kill", "k"],
  ["leave", "make it leave", "l"],
  ["slow", "slow down", "s"],
  ["mend", "speed up", "f"],
];

export function still({ story, time, width }) {
  const at = Math.max(0, Math.min(story.end, time ?? firstInstant(story))),
    layout = layOutGroup(story, story.lanes, width, FRAME_PICTURE_PX);
  const picture = drawGroup(layout, drawRun(layout, null), at, null);
  let x = 0,
    y = picture.height + 8;
  for (const [words, paintIt] of signsIn(layout)) {
    const w = textWidth(words, 11) + 46;
    if (x + w > width) [x, y] = [0, y + 20];
    paintIt(picture, x, y);
    picture.text(x + 34, y + 13, words, "ink-2", 11);
    x += w;
  }
  return { width, height: y + 20, shapes: flat(picture.shapes), anchors: {}, label: inWords({ story, time }) };
}

export function inWords({ story, time }) {
  const at = Math.max(0, Math.min(story.end, time ?? firstInstant(story)));
  return [
    ...story.lanes.map(lane => describeLane(lane, at, story.end)),
    ...remarksOn(story.lanes, story.end).map(({ first, rest }) => `${first} ${rest}`),
  ].join("\n");
}

// The legend for these lanes: [label, a function that draws the symbol at x, y].
function signsIn({ lanes, isAlone }) {
  const has = state =>
    lanes.some(lane => lane.partitions.some(({ owners }) => owners.some(step => step[0] > 0 && step[2] === state)));
  const bar = (member, state) => (p, x, y) => ownerBar(p, x + 1, y + 2, 28, 14, member, state);
  return [
    ["owned by A", bar("A", "read")],
    has("slow") && ["slow owner", bar("A", "slow")],
    has("dead") && ["no reader: killed or stopped owner", bar("A", "dead")],
    has("disconnected") && ["no reader: disconnected owner", bar("A", "disconnected")],
    ["no reader: no owner", bar("", "new")],
    has("revoked") && ["revoked", (p, x, y) => revokedMark(p, x + 15, y + 2, 14)],
    (has("lost") || isAlone) && ["out of the group", (p, x, y) => cross(p, x + 15, y + 9, 3)],
    ["generation or epoch", (p, x, y) => generationMark(p, x + 6, y + 9.5, 2)],
    isAlone && lanes[0].rebalances.length && ["rebalance", (p, x, y) => rebalanceMark(p, x + 15, y + 9, lanes[0].name)],
    ["heartbeat", (p, x, y) => diamond(p, x + 15, y + 9)],
    isAlone && ["waiting to join", (p, x, y) => parked(p, x + 1, y + 2, 28, 14, "")],
    isAlone && has("slow") && ["time between polls", (p, x, y) => pollGapBar(p, x + 1, y + 2, 28, 14)],
  ].filter(Boolean);
}

// The playback steps: [ms, colour, sentence]. Events in the same millisecond form one step.
function stepsOf(story, lanes) {
  const events = [
    [0, "", "The run begins."],
    ...story.acts.map(([at, what, words]) => [at, what === "kill" ? "lost" : "ink-3", `${words}.`]),
    ...lanes.flatMap(lane =>
      lane.events.map(([at, colour, words]) => [Math.min(at, story.end), colour, `${lane.name}: ${words}.`]),
    ),
    [story.end, "", "The run ends."],
  ].sort((a, b) => a[0] - b[0]);
  const steps = [];
  for (const event of events)
    if (steps.at(-1)?.[0] === event[0]) steps.at(-1)[2] += ` ${event[2]}`;
    else steps.push(event);
  return steps;
}

class GroupView extends Player {
  // `openingMs` is the time that the view in front has shown, if there is one.
  constructor(model, root, openingMs) {
    super(model, [0]);
    this.story = model.get("story");
    this.only = -1; // the only visible lane, or -1 for all
    this.chosen = null; // the selected member's name
    this.hasKernel = canStartKernel(model) && !this.story.isRecorded;
    this.error = this.notice = "";
    this.build(root);
    this.load();
    this.listeners = {
      "change:story": () => this.load(),
      "change:response": () => this.onResponse(model.get("response")),
      "change:at_ms": () => this.seek(model.get("at_ms") ?? firstInstant(this.story)),
    };
    for (const name in this.listeners) model.on(name, this.listeners[name]);
    this.begin();
    if (openingMs === undefined) this.listeners["change:at_ms"]();
    else this.moveTo(openingMs);
    if (!this.story.isRecorded && !this.hasKernel) this.send("hello");
  }

  remove() {
    super.remove();
    for (const name in this.listeners) this.model.off(name, this.listeners[name]);
  }

  // Track positions are simply times in the run.
  placesOf(times) {
    return times;
  }

  isMoving() {
    return false;
  }

  events() {
    return this.steps;
  }

  savePosition() {
    this.model.set("at_ms", whole(this.place));
    super.savePosition();
  }

  build(root) {
    this.buildPicture();
    const { lanes } = this.story,
      row = (label, ...parts) => element("div", { role: "group", "aria-label": label }, ...parts);
    this.laneButtons =
      lanes.length < 2
        ? []
        : ["all", ...lanes.map(lane => lane.name)].map((name, i) => button(name, () => this.showOnly(i - 1)));
    this.memberButtons = row("Choose a member");
    this.actButtons = MEMBER_ACTS.map(([what, words]) => button(words, () => this.act(what)));
    this.undoButton = button("undo", () => this.act("undo"));
    this.memberButtons.className = "mk-extra";
    this.changes = row(
      "Change the group",
      button("add a member", () => this.act("join")),
      this.memberButtons,
      ...this.actButtons,
      this.undoButton,
    );
    this.status = element("p", { role: "status" });
    const controls = element(
      "div",
      { class: "mk-controls" },
      this.changes,
      ...(lanes.length < 2 ? [] : [row("Protocols", element("span", {}, "Show"), ...this.laneButtons)]),
      this.status,
    );
    this.now = element("p", { class: "mk-now", "aria-live": "polite" }, element("i"), element("span"));
    this.looks = new LookForSection(() => this.redraw());
    this.costs = element("table", { class: "mk-costs" });
    this.legend = element("div", { class: "mk-legend" });
    const side = element(
      "aside",
      { class: "mk-side" },
      this.looks.node,
      element(
        "div",
        {},
        foldingSection("The whole run", true, this.costs),
        foldingSection("Legend", false, this.legend),
      ),
    );
    this.actKeys = element(
      "span",
      {},
      ", ",
      kbd("A"),
      " adds one, ",
      kbd("K L S F"),
      " kill, leave, slow, fast, ",
      kbd("Z"),
      " undoes",
    );
    const keys = [
      kbd("space"),
      " plays, ",
      kbd("← →"),
      " step, ",
      kbd(", ."),
      " move by half a second, ",
      ...(lanes.length < 2 ? [] : [kbd("P"), " shows one protocol, "]),
      kbd("1–8"),
      " choose a member",
      this.actKeys,
    ];
    this.root = chrome(
      this.model,
      "mk-group-view",
      keys,
      frameBody(side, this.figure, this.buildBar(), controls, this.now),
    );
    this.root.addEventListener("keydown", event => this.onKey(event));
    this.svg.addEventListener("click", event => this.onClick(event));
    root.append(this.root);
  }

  // Show the model's story. The playhead stays where it is.
  load() {
    const story = (this.story = this.model.get("story"));
    this.lanes = this.only < 0 ? story.lanes : [story.lanes[this.only]];
    this.steps = stepsOf(story, this.lanes);
    this.places = this.times = this.steps.map(([at]) => at);
    this.last = this.steps.length - 1;
    this.range.max = this.end = story.end;
    this.names = story.lanes[0].members.map(member => member.name);
    if (!this.names.includes(this.chosen)) this.chosen = null;
    if (this.memberButtons.contains(document.activeElement)) this.root.focus({ preventScroll: true });
    this.memberButtons.replaceChildren(
      ...this.names.map(name => button(name, () => this.choose(name), { label: `Choose member ${name}` })),
    );
    this.showCosts();
    this.showControls();
    if (!this.layout) return;
    this.layout = this.layOut(this.layout.width);
    this.drawTicks();
    this.redraw();
  }

  layOut(width) {
    // On a projector the play bar grows too, and leaves less room.
    const layout = layOutGroup(
      this.story,
      this.lanes,
      width,
      this.isBrief ? BRIEF_PICTURE_PX - 50 : 600 / this.size - (600 - FRAME_PICTURE_PX),
      this.isBrief,
    );
    this.legend.replaceChildren(
      ...signsIn(layout).flatMap(([words, paintIt]) => [
        glyph(30, 19, p => paintIt(p, 0, 0)),
        element("span", {}, words),
      ]),
    );
    this.run = null;
    return layout;
  }

  paint() {
    const { layout, place, chosen } = this,
      [at, colour, words] = this.steps[this.moment];
    const picture = drawGroup(layout, (this.run ??= drawRun(layout, chosen)), place, chosen);
    this.looks.show(
      layout.remarks.map(({ kind, first, rest }) => [kind, first, rest]),
      picture,
    );
    this.show(picture);
    this.clock.textContent = clockText(place * 1000);
    this.root.dataset.moment = this.moment;
    if (!this.playing)
      this.svg.setAttribute("aria-label", this.lanes.map(lane => describeLane(lane, place, this.end)).join(" "));
    const [mark, text] = this.now.children,
      sentence = `${inSeconds(at)} · ${layout.isBrief && layout.isAlone ? words.replaceAll(`${this.lanes[0].name}: `, "") : words}`;
    if (text.textContent === sentence) return;
    text.textContent = sentence;
    mark.style.background = `var(--mk-${colour || "ink-3"})`;
    this.range.setAttribute("aria-valuetext", sentence);
  }

  // A recorded run may have clients whose polls are unknown. Its lane has a group's name, which may be long.
  showCosts() {
    const { lanes, isRecorded } = this.story,
      shown = cells => cells.slice(0, isRecorded ? 2 : 3);
    const note = `Seconds without a reader, summed over all partitions; revoked partitions${isRecorded ? "" : "; records that poll() returned more than once"}.`;
    this.costs.classList.toggle("mk-recorded", isRecorded);
    this.costs.replaceChildren(
      element("caption", {}, note),
      element(
        "tr",
        {},
        element("td"),
        ...shown(["no reader, sum", "revoked", "read twice"]).map(words => element("th", { scope: "col" }, words)),
      ),
      ...lanes.map(({ name, cost, readTwice }) =>
        element(
          "tr",
          {},
          element("th", { scope: "row" }, name),
          ...shown([`${cost.unread_s.toFixed(1)} s`, cost.revoked, readTwice]).map(value => element("td", {}, value)),
        ),
      ),
    );
  }

  showControls() {
    const { hasKernel, chosen, story } = this;
    this.root.classList.toggle("mk-chosen", Boolean(chosen));
    this.changes.hidden = this.actKeys.hidden = !hasKernel;
    this.laneButtons.forEach((node, i) => node.setAttribute("aria-pressed", i - 1 === this.only));
    for (const node of this.memberButtons.children) node.setAttribute("aria-pressed", node.textContent === chosen);
    for (const node of this.actButtons) node.setAttribute("aria-disabled", !chosen);
    this.undoButton.setAttribute("aria-disabled", !story.canUndo);
    this.status.className = this.error ? "mk-refused" : "";
    this.status.textContent = story.isRecorded
      ? "This is a recorded run."
      : !hasKernel
        ? "Run this cell to add, kill or slow down members."
        : this.pending
          ? "Rerunning …"
          : this.error || this.notice || "Click a bar to choose a member and a time. Changes happen at the playhead.";
  }

  showOnly(index) {
    this.only = index < this.story.lanes.length ? index : -1;
    this.load();
  }

  choose(name) {
    this.chosen = name || null;
    this.error = this.notice = "";
    this.run = null;
    this.showControls();
    this.redraw();
  }

  // -- the kernel -------------------------------------------------------------------------------------

  act(what) {
    if (!this.hasKernel || (this.pending && !canStartKernel(this.model))) return;
    this.pause();
    const needsMember = what !== "join" && what !== "undo";
    this.error = needsMember && !this.chosen ? "Choose a member first." : "";
    const isLate = !this.error && what !== "undo" && whole(this.place) >= this.end;
    if (isLate) this.moveTo(Math.max(this.end / 2, this.end - LATE_ACT_MS));
    this.notice = isLate ? `The run was over, so this change happens at ${inSeconds(this.place)}.` : "";
    if (!this.error) this.send(what, needsMember ? this.chosen : "");
    this.showControls();
  }

  send(what, member = "") {
    clearTimeout(this.pending);
    this.pending = waitForKernel(this.model, error => this.onResponse({ error }, this.hasKernel));
    this.model.set("request", { id: `${Math.random()}`, what, member, at_ms: whole(this.place) });
    this.model.save_changes();
  }

  // Any new response will do: two views of one widget may have overwritten each other's request.
  onResponse({ error }, hasKernel = true) {
    clearTimeout(this.pending);
    Object.assign(this, { pending: null, hasKernel, error: hasKernel ? error : "" });
    this.showControls();
  }

  onKernelEnd() {
    this.onResponse({}, false);
  }

  // -- keys and pointer ---------------------------------------------------------------------------------

  keys() {
    const keys = {
      a: () => this.act("join"),
      z: () => this.act("undo"),
      p: () => this.showOnly(this.only + 1),
      Escape: () => this.choose(null),
      ",": () => this.moveTo(this.place - 500),
      ".": () => this.moveTo(this.place + 500),
    };
    this.names.forEach((name, i) => {
      keys[i + 1] = () => this.choose(name);
    });
    for (const [what, , key] of MEMBER_ACTS) keys[key] = () => this.act(what);
    return keys;
  }

  moveTo(time) {
    this.pause();
    this.seek(time);
    this.savePosition();
  }

  onClick(event) {
    const [x, y] = pointIn(this.svg, this.size, event),
      { left, right } = this.layout;
    if (x >= left && x <= right) this.moveTo(((x - left) / (right - left)) * this.end);
    this.choose(memberAt(this.layout, x, y));
  }
}

export default renderer((model, el, time) => new GroupView(model, el, time));
