// The controls that Theatre and TwoTheatres share: playing, selecting, and sending acts to the kernel.
//
//     click or key ─► select ─► menu ─► act "5000k3" ─► request ─► kernel ─► new scenes, response
//
// A TheatreView shows one run. A Stage plays one or two views. Its subclass calls `open`, and has
// `arrange(scene, width, tallest)`, `reload(preview)`, `undo()` and `canUndo`.

import { alarmRows, isRaised } from "../alarms.js";
import {
  actOn,
  button,
  chrome,
  clockText,
  element,
  enlarged,
  hasModifier,
  kbd,
  numeral,
  patch,
  plural,
  pointIn,
  sizeTo,
  SVG,
  thousands,
} from "../../kit/drawing.js";
import {
  BRIEF_PICTURE_PX,
  canStartKernel,
  foldingSection,
  FRAME_PICTURE_PX,
  LookForSection,
  waitForKernel,
} from "../../kit/frame.js";
import { Glide, Player } from "../player.js";
import { fieldList, messageFields, nodeFields, programFields, WhySection } from "./theatre.details.js";
import { along, chooseView, intersects, isInView, middleOf, squareAround, TALLEST_PX } from "./theatre.layout.js";
import { describeTheatre } from "./theatre.looks.js";
import { drawTheatre } from "./theatre.picture.js";
import {
  alarmsAt,
  DELAY_FACTOR,
  DOWN,
  idOf,
  lookAt,
  namer,
  partitionNames,
  PAUSED,
  priceAt,
  programAt,
  UP,
  usualLatency,
} from "../../kit/scene.state.js";
import { stepsOf } from "./theatre.steps.js";

// A message takes milliseconds and a timeout takes seconds, so no single speed shows both. The automatic
// speed gives each message FLIGHT_MS on the screen, and plays the time between messages at IDLE_SPEED.
// After a fault, the cluster waits for a timeout. Such a wait takes at most WAIT_MS, and only votes are shown slowly.
export const AUTO = "auto";
const FLIGHT_MS = 260;
const IDLE_SPEED = 0.7;
const WAIT_MS = 2500;
const WAIT_SPEED = 4; // or more
const OUTCOME = / leads \S+-\d|(out of|in) sync/;
const PACES = [AUTO, 1, 0.5, 0.25, 0.1, 0.01, 0.001];
const BRIEF_STAGE_PX = BRIEF_PICTURE_PX - 24; // a line below the sentence says what can be clicked
const NEAR_PX = 12;
const DELAY_MS = 1000;
const SPARES_CLIENTS = "This affects its links to brokers and controllers, but not those to its clients.";
const STAGE_PX = 600;
const STAGE_WINDOW_PX = 1280; // the height of the picture and the play bar, in a window of this width

const isSame = (a, b) =>
  ["node", "program", "from", "to", "message", "replicas"].every(name => a?.[name] === b?.[name]);
export const keyButton = (words, key, act, more = {}) =>
  button(words, act, { label: words, "aria-keyshortcuts": key, ...more });

// The acts available for a selection: [label, key, token notation (simulator/replay/fault_phrases.py), help].
function actsFor({ node, program, from, to, message, isResponse, replicas }, state) {
  if (program)
    return programActs(
      programAt(state, program),
      encodeURIComponent(program).replace(/[!'()*.~]/g, sign => `%${sign.charCodeAt(0).toString(16)}`),
    );
  if (replicas)
    return Array.from({ length: Math.min(9, replicas) }, (_, i) => [`set to ${i + 1}`, `${i + 1}`, `n${i + 1}`]);
  if (message)
    return [
      ["drop", "k", `l${message}`],
      ["delay by 1 s", "p", `d${message}-${DELAY_MS}`],
      !isResponse && ["duplicate", "u", `r${message}`],
    ].filter(Boolean);
  const isFaulty = (a, b) => state.isBroken(a, b) || state.isSlow(a, b);
  if (from) {
    const a = idOf(from),
      b = idOf(to);
    return [
      isFaulty(from, to) && ["repair", "r", `m${a}-${b}`],
      ["cut", "c", `c${a}-${b}`],
      [`cut ${a} → ${b}`, "o", `o${a}-${b}`],
      [`cut ${b} → ${a}`, "i", `o${b}-${a}`],
      ["slow down", "w", `s${a}-${b}`],
    ].filter(Boolean);
  }
  const { id, life, role, isAbsent } = state.nodes.find(each => each.name === node),
    rack = state.scene.racks[node];
  if (life === DOWN) return isAbsent ? [] : [["restart", "r", `m${id}`]];
  const repair = life === PAUSED ? "resume" : state.nodes.some(other => isFaulty(node, other.name)) && "reconnect";
  return [
    repair && [repair, "r", `m${id}`],
    ["kill", "k", `k${id}`],
    life === UP && ["pause", "p", `z${id}`],
    state.nodes.length > 1 && !state.isIsolated(node) && ["isolate", "i", `i${id}`, SPARES_CLIENTS],
    ["power off", "o", `p${id}`],
    state.nodes.length > 1 && ["slow down", "w", `s${id}`, SPARES_CLIENTS],
    life === UP && !["", "Leader", "Resigned"].includes(role) && ["expire timer", "e", `e${id}`],
    rack && (state.isRackCut(rack) ? ["reconnect rack", "x", `u${id}`] : ["cut off rack", "x", `b${id}`]),
  ].filter(Boolean);
}

function programActs({ state, isAlive, isDead, hasCut, isCutOff }, name) {
  const repair = isDead ? "restart" : state === "paused" ? "resume" : hasCut && "reconnect";
  return [
    repair && [repair, "r", `m@${name}`],
    isAlive && ["kill", "k", `k@${name}`],
    state === "running" && ["pause", "p", `z@${name}`],
    isAlive && !isCutOff && ["isolate", "i", `i@${name}`],
  ].filter(Boolean);
}

// The gaps between beats, from the first fault on: [since, until]. What follows an outcome is worth watching.
function waitsIn(scenes) {
  const beats = scenes.flatMap(scene => scene.beats).sort((a, b) => a[0] - b[0]),
    [faultAt] = beats.find(([, idea]) => idea === "lost") ?? [Infinity],
    outcomes = new Set(beats.filter(([, , text]) => OUTCOME.test(text)).map(([time]) => time));
  return beats
    .slice(1)
    .map(([until], i) => [beats[i][0], until])
    .filter(([since]) => since >= faultAt && !outcomes.has(since));
}

class TheatreView {
  constructor(redraw) {
    this.svg = document.createElementNS(SVG, "svg");
    this.svg.setAttribute("role", "img");
    this.figure = element("figure", { class: "mk-picture" }, this.svg);
    this.counters = element("div", { class: "mk-numbers" });
    this.tally = element("strong", { class: "mk-tally mk-until-more" });
    this.alarms = element("dl", { class: "mk-alarms" });
    this.alarmSection = foldingSection("Alarms", false, this.alarms);
    this.looks = new LookForSection(redraw);
    this.why = new WhySection();
    this.glide = new Glide();
    this.shown = {};
  }

  paint(time, selected, followed, size, now, jump) {
    const state = (this.state = lookAt(this.scene, Math.min(time, this.scene.end)));
    state.shown = (name, value) => this.glide.to(name, value, now, jump);
    const picture = (this.picture = drawTheatre(state, this.layout, selected, followed));
    this.looks.show(picture.looks, picture);
    patch(this.svg, picture.shapes);
    this.ifChanged("size", [picture.width, picture.height, size], sizes => sizeTo(this.svg, ...sizes));
    this.ifChanged("label", describeTheatre(state, this.layout.view).replace(/^.*?: /, ""), label =>
      this.svg.setAttribute("aria-label", label),
    );
    const hasLeaders = this.layout.view !== "raft" && state.partitions.length > 0,
      hasBegun = state.partitions.some(each => each.epoch >= 0 || each.leader);
    // The plain view asks what a fault costs, so its tally waits until a leader has begun to lead after the first one.
    const [faultAt] = this.scene.beats.find(([, idea]) => idea === "lost") ?? [Infinity];
    const isSettled = state.partitions.some(each => each.epoch > 0) || time >= this.scene.end;
    const isOpen = this.layout.isPlain && !(faultAt <= time && isSettled);
    const price = { ...priceAt(this.scene, time), hasLeaders, hasBegun, isOpen, noun: this.layout.noun };
    this.ifChanged("price", price, () => this.showPrice(price));
    this.ifChanged("alarms", this.layout.isPlain ? null : alarmsAt(state), values => this.showAlarms(values));
  }

  ifChanged(name, value, show) {
    const key = JSON.stringify(value);
    if (this.shown[name] !== key) show(value);
    this.shown[name] = key;
  }

  // The title counts the raised alarms, so that they show while the section is folded.
  showAlarms(values) {
    const raised = Object.entries(values ?? {}).filter(each => isRaised(...each)).length;
    this.alarmSection.hidden = !values;
    this.alarmSection.querySelector("h3").textContent = raised ? `Alarms: ${raised} raised` : "Alarms";
    this.alarms.replaceChildren(...alarmRows(values ?? {}));
  }

  // The trace shows when a batch is written twice, but not when a program repeats its own work.
  showPrice({
    acknowledged,
    counted,
    lost,
    soFar,
    leaderless,
    duplicates,
    unread,
    hasLeaders,
    hasBegun,
    isOpen,
    noun,
  }) {
    const { producers, consumers, programs, commits } = this.scene,
      hasPrograms = Object.keys(programs).length > 0;
    const unreadWords = Object.keys(commits).length ? "longest wait for a consumer" : "longest unread";
    this.tally.textContent =
      producers.length && hasLeaders && (lost || !(hasPrograms || isOpen))
        ? `${plural(lost, noun === "order" ? noun : `${counted} record`)} lost${soFar}`
        : "";
    this.tally.classList.toggle("mk-trouble", lost > 0);
    this.counters.classList.toggle("mk-loss", lost > 0);
    this.counters.replaceChildren(
      ...[
        producers.length && numeral(`${lost}`, ` lost${soFar}`, `of ${thousands(acknowledged)} ${counted}`),
        hasLeaders && numeral(hasBegun ? leaderless : "–", "s", "without a leader"),
        producers.length && !hasPrograms && numeral(`${duplicates}`, "", "written twice"),
        consumers.length && numeral(unread, "s", unreadWords),
      ].filter(Boolean),
    );
  }

  // The message, node or link at a point in the picture.
  thingAt(x, y, withMessages) {
    const { boxes, rings } = this.layout,
      distance = each => Math.hypot(x - each.x, y - each.y);
    const nearest = (things, measure) =>
      things
        .map(each => [measure(each), each])
        .filter(([far]) => far < NEAR_PX)
        .sort((a, b) => a[0] - b[0])[0]?.[1];
    const toCurve = ({ way }) =>
      Math.min(
        ...Array.from({ length: 61 }, (_, i) => along(way, i / 60)).map(([px, py]) => Math.hypot(x - px, y - py)),
      );
    const within = areas => Object.keys(areas).find(name => intersects(areas[name], squareAround(x, y, 1)));
    const node =
      within(boxes) ??
      within(this.layout.lanes?.rows ?? {}) ??
      Object.keys(rings).find(name => distance(rings[name]) < rings[name].r + 9);
    const client = within(this.layout.clients),
      program = this.layout.clients[client]?.isProgram && client;
    return (
      nearest(withMessages ? this.picture.messages : [], distance) ??
      (node ? { node } : program ? { program } : nearest(this.picture.links, toCurve))
    );
  }
}

export class Stage extends Player {
  constructor(model, scenes, pace) {
    super(model, [0]);
    this.pace = pace;
    this.selected = null; // { node }, { program }, { from, to }, { message } or { replicas }, with its view and its position in it
    this.requestId = null; // of the last request
    this.pending = null; // while the widget waits for the response: the timer that ends the wait
    this.isLive = canStartKernel(model) && !model.get("problem"); // otherwise, once a kernel has responded
    this.note = "";
    this.views = scenes.map(() => new TheatreView(() => this.redraw()));
    this.figure = this.views[0].figure; // all views have the same width
    this.hasMessages = scenes.length === 1; // a message exists in only one run
    this.bar = this.buildBar();
    this.bar.append((this.undoButton = button("undo", () => this.undo(), { label: "Undo the last action" })));
    this.menu = element("div", { class: "mk-menu", role: "group" });
    this.hint = element("p", { role: "status" });
    this.acts = element(
      "div",
      { class: "mk-acts", role: "group", "aria-label": "Break it" },
      (this.buttons = element("div", { class: "mk-extra" })),
      this.hint,
    );
    this.now = element(
      "p",
      { class: "mk-now", "aria-live": "polite" },
      (this.nowMark = element("i")),
      (this.nowText = element("span")),
    );
    this.chosen = chooseView(scenes, model.get("view"), model.get("partitions")); // a fork keeps the view
    this.load(scenes);
  }

  changeView() {
    const scenes = this.views.map(view => view.scene),
      { model, chosen } = this;
    this.chosen = chooseView(scenes, model.get("view"), model.get("partitions"));
    if (this.chosen.isAuto && chosen.view === "brokers")
      this.chosen = { ...chosen, partitions: model.get("partitions") ?? [] };
    this.load(scenes);
  }

  nextView() {
    const { scene, layout } = this.views[0],
      hasCopies = scene.replicas.length > partitionNames(scene).length;
    const views = ["plain", "brokers", hasCopies && "replicas", scene.raft.length > 0 && "raft"].filter(Boolean);
    this.model.set("view", views[(views.indexOf(layout.view) + 1) % views.length]);
    this.model.save_changes();
  }

  // Put the widget on the page. `listeners` handle changes to the subclass's own traits.
  open(parent, kind, keys, parts, listeners) {
    const { model } = this;
    this.root = chrome(
      model,
      `mk-stage ${kind}`,
      [
        kbd("space"),
        " play, ",
        kbd("← →"),
        " step, with ",
        kbd("shift"),
        " past the records, ",
        kbd("+ −"),
        " speed, ",
        kbd("1–9"),
        " select a node, ",
        kbd("Z"),
        " undo, ",
        kbd("F"),
        " full screen",
        ...keys,
      ],
      ...parts,
    );
    this.root.addEventListener("keydown", event => this.onKey(event));
    for (const view of this.views) this.watchPointer(view);
    this.listeners = {
      ...listeners,
      response: () => this.onResponse(),
      view: () => this.changeView(),
      at_ms: () => {
        if (model.get("at_ms") !== this.savedMs) this.seek((this.savedMs = model.get("at_ms")));
      },
      answered: () => {
        this.isLive = true;
        this.showActs();
      },
    }; // another view may have overwritten our greeting
    for (const name in this.listeners) model.on(`change:${name}`, this.listeners[name]);
    parent.append(this.root);
    this.showActs();
    this.begin();
    const fault = this.beats.find(({ idea }) => idea === "lost"),
      ready = this.beats.findLast(({ idea }) => idea === "rule");
    this.seek(model.get("at_ms") || (fault ? fault.time - 200_000 : (ready?.time ?? 0)) / 1000);
    model.set("asked", `${Math.random()}`);
    model.save_changes();
  }

  remove() {
    super.remove();
    for (const name in this.listeners) this.model.off(`change:${name}`, this.listeners[name]);
  }

  // -- playing ------------------------------------------------------------------------------------

  load(scenes) {
    this.views.forEach((view, i) => {
      view.scene = scenes[i];
    });
    this.findSteps();
    this.end = this.places.at(-1);
    this.range.max = Math.max(1, Math.round(this.end));
    this.flights = scenes
      .flatMap(scene =>
        scene.messages.filter(
          ([sent, arrived, from, to, , , , , kind]) =>
            arrived > sent &&
            arrived - sent <= DELAY_FACTOR * usualLatency(scene) &&
            from !== to &&
            isInView(this.chosen.view, kind) &&
            !kind.endsWith("Heartbeat"),
        ),
      )
      .sort((a, b) => a[0] - b[0]);
    this.waits = waitsIn(scenes);
    this.seek(this.place);
    this.layAgain();
  }

  // Before "more", the steps name only what is drawn.
  findSteps(drawn = undefined) {
    const scenes = this.views.map(view => view.scene);
    this.stepsKey = drawn && `${drawn.shown} ${drawn.hasQuorum}`;
    this.beats = stepsOf(scenes, this.chosen, false, drawn);
    this.steps = stepsOf(scenes, this.chosen, true, drawn);
    this.times = this.steps.map(({ time }) => time);
    this.places = this.placesOf(this.times);
    this.last = this.times.length - 1;
  }

  named(text) {
    return namer(this.views[0].scene, this.chosen.view)(text);
  }

  placesOf(times) {
    return times.map(time => time / 1000);
  } // the track is in virtual ms

  get time() {
    return Math.round(this.place * 1000);
  }

  // Acts and tokens use whole milliseconds. Rounding up keeps everything that the reader has seen.
  get wholeMs() {
    return Math.min(Math.ceil(this.time / 1000), Math.floor(this.end));
  }

  seek(place, jump) {
    if (this.selected) this.select(null);
    super.seek(place, jump);
  }

  // Step to the next or the previous beat, past the steps of records.
  skip(by) {
    const beat =
      by > 0 ? this.beats.find(({ time }) => time > this.time) : this.beats.findLast(({ time }) => time < this.time);
    this.pause();
    if (beat) this.seek(beat.time / 1000, false);
    this.savePosition();
  }

  onKey(event) {
    const by = event.shiftKey && !hasModifier(event) && { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (by) actOn(event, () => this.skip(by));
    else super.onKey(event);
  }

  play() {
    if (this.pending) return void (this.resumes = true); // the rest of the fork has not arrived yet
    this.select(null);
    super.play();
  }

  advance(now) {
    if (this.pace !== AUTO || this.reducedMotion.matches) {
      this.speed = this.pace === AUTO ? 1 : this.pace;
      return super.advance(now);
    }
    const { time } = this,
      usual = usualLatency(this.views[0].scene),
      [since, until = Infinity] = this.waits.find(([, end]) => end > time) ?? [],
      isWaiting = time > since + 2 * usual, // the messages that were in flight have arrived
      isSlow = ([, arrived, , , , , , , kind]) => arrived > time && (!isWaiting || kind === "Vote"),
      [sent = Infinity] = this.flights.find(isSlow) ?? [];
    if (sent <= time) this.speed = usual / 1000 / FLIGHT_MS;
    else this.speed = isWaiting ? Math.max(WAIT_SPEED, (until - since) / 1000 / WAIT_MS) : IDLE_SPEED;
    super.advance(now);
    if (sent > time && this.playing) this.place = Math.min(this.place, sent / 1000, until / 1000);
  }

  faster() {
    this.setPace((PACES.indexOf(this.pace) + 1) % PACES.length);
  } // cycles through the speeds

  setPace(index) {
    this.pace = PACES[index] ?? this.pace;
    this.showSpeed();
  }

  showSpeed() {
    this.speedButton.textContent = `× ${this.pace}`;
    this.speedButton.setAttribute("aria-label", `Speed ${this.pace}`);
    this.speedButton.title = "Speed. Auto slows down for messages, and speeds up for timeouts; 1 is real time.";
  }

  savePosition() {
    this.model.set("at_ms", (this.savedMs = this.wholeMs));
    super.savePosition();
  }

  // -- drawing ------------------------------------------------------------------------------------

  // On a projector, the picture grows only as far as it still fits above the play bar.
  layOut() {
    const largest = enlarged(this.root),
      room = STAGE_PX * Math.max(1, innerWidth / STAGE_WINDOW_PX) - (STAGE_PX - FRAME_PICTURE_PX) * largest;
    for (this.size = largest; ; this.size = Math.max(1, this.size - 0.05)) {
      const width = Math.floor(this.width / this.size);
      for (const view of this.views)
        view.layout = this.arrange(
          view.scene,
          width,
          Math.min(this.isBrief ? BRIEF_STAGE_PX : TALLEST_PX, room / this.size),
        );
      if (this.size > 1 && this.views.some(view => view.layout.height * this.size > room)) continue;
      const drawn = this.isBrief ? this.views[0].layout : undefined;
      if (this.stepsKey !== (drawn && `${drawn.shown} ${drawn.hasQuorum}`)) this.findSteps(drawn);
      return { width };
    }
  }

  layAgain() {
    if (!this.layout) return;
    this.layout = this.layOut();
    this.showActs();
    this.drawTicks();
    this.jump = true;
    this.redraw();
  }

  resize(width) {
    const before = this.layout;
    super.resize(width);
    if (this.layout !== before) this.onResize();
  }

  onResize() {
    this.showActs();
  }

  isMoving(now) {
    return this.views.some(view => view.glide.isMoving(now));
  }

  events() {
    return this.beats.map(({ time, idea }) => [time / 1000, idea]);
  }

  // The caption names a record's step only while the playhead rests on it. Otherwise it names the last beat.
  paint(now, jump) {
    const { time, moment } = this,
      isResting = !this.playing && time - this.times[moment] < 1000;
    const step = isResting ? this.steps[moment] : this.beats.findLast(beat => beat.time <= time);
    this.views.forEach((view, i) =>
      view.paint(time, this.selected, step.sides[i].find(part => part.followed)?.followed, this.size, now, jump),
    );
    this.showPlace();
    this.clock.textContent = clockText(time);
    this.root.dataset.moment = moment;
    if (step === this.stepShown) return;
    this.stepShown = step;
    this.nowText.textContent = `${clockText(step.time)} · ${step.text}`;
    this.nowMark.style.background = `var(--mk-${step.idea || "ink-3"})`;
    this.range.setAttribute("aria-valuetext", this.nowText.textContent);
    this.views.forEach((view, i) =>
      view.why.show(view.scene, step.time, step.sides[i], isResting && !view.layout.isPlain, view.layout.named),
    );
  }

  // -- selecting ----------------------------------------------------------------------------------

  // The nodes that are drawn in at least one view.
  get nodes() {
    return [...new Set(this.views.flatMap(({ layout }) => Object.keys({ ...layout?.boxes, ...layout?.rings })))].sort(
      (a, b) => idOf(a) - idOf(b),
    );
  }

  watchPointer(view) {
    const thingAt = event => {
      const [x, y] = pointIn(view.svg, this.size, event),
        thing = view.picture && view.thingAt(x, y, this.hasMessages);
      return thing ? { ...thing, view, x, y } : null;
    };
    view.svg.addEventListener("click", event => this.select(thingAt(event)));
    view.svg.addEventListener("pointermove", event => {
      view.svg.style.cursor = thingAt(event) ? "pointer" : "";
    });
  }

  // The run pauses while the menu is open. If it was playing, it continues after the act.
  select(thing) {
    if (thing && !this.selected) this.resumes = this.playing;
    if (thing) this.pause();
    this.selected = isSame(thing, this.selected) ? null : thing;
    this.showStatus("");
    this.showMenu();
    this.redraw();
  }

  selectNode(node) {
    const view = this.views.find(({ layout }) => layout.boxes[node] ?? layout.rings[node]),
      box = view.layout.boxes[node],
      ring = view.layout.rings[node];
    this.select({ node, view, x: box ? box.x + box.w / 2 : ring.x, y: box ? box.y + box.h - 8 : ring.y + ring.r });
  }

  selectProgram(program) {
    const [view] = this.views,
      { x, y, w } = view.layout.clients[program];
    this.select({ program, view, x: x + w / 2, y });
  }

  selectLink() {
    const [view] = this.views,
      { links } = view.layout,
      link = links[(links.findIndex(each => isSame(each, this.selected)) + 1) % links.length];
    if (!link) return;
    const [x, y] = middleOf(link.way);
    this.select({ ...link, view, x, y });
  }

  // Select the next message in flight. If there is none, move forward to one.
  selectMessage() {
    const [view] = this.views,
      { time } = this,
      after = this.selected?.message ?? -1;
    const later = this.flights
      .filter(([sent]) => sent > time)
      .map(([sent, arrived]) => Math.round((sent + arrived) / 2));
    for (const at of [time, ...later]) {
      const message = drawTheatre(lookAt(view.scene, at), view.layout).messages.find(each => each.message > after);
      if (!message) continue;
      this.seek(at / 1000);
      return this.select({ ...message, view });
    }
    this.showStatus("No more messages are sent in this run.");
  }

  selectMinIsr() {
    const [view] = this.views,
      { scene, layout } = view,
      replicas = scene.replicas.filter(each => each.name === layout.shown[0]).length;
    this.select({ replicas, words: "min.insync.replicas", view, x: layout.width / 2, y: layout.height });
  }

  // The buttons that need no selection: [label, key, action].
  get tools() {
    const [partition] = this.views[0].layout?.shown ?? [],
      isPlain = this.chosen.view === "plain";
    return [
      partition && ["send a record", "d", () => this.act(`w${partition.split("-").at(-1)}`)],
      partition && !isPlain && ["min.insync.replicas", "n", () => this.selectMinIsr()],
    ].filter(Boolean);
  }

  get possibleActs() {
    return this.selected && this.isLive ? actsFor(this.selected, lookAt(this.selected.view.scene, this.time)) : [];
  }

  showMenu() {
    const { menu, selected, size } = this;
    if (menu.contains(document.activeElement)) this.root.focus({ preventScroll: true });
    if (!selected) return menu.remove();
    const { view, node, program, from, to, message, x, y } = selected,
      title = node
        ? this.named(node)
        : from
          ? `link ${idOf(from)} – ${idOf(to)}`
          : (program ?? this.named(selected.words));
    menu.setAttribute("aria-label", title);
    const fields = node
      ? nodeFields(lookAt(view.scene, this.time), node, view.layout.shown)
      : program
        ? programFields(lookAt(view.scene, this.time), program)
        : message
          ? messageFields(view.scene, message)
          : [];
    menu.replaceChildren(
      element("b", {}, title),
      fields.length && !(this.isBrief && view.layout.isPlain) ? fieldList(fields) : "",
      ...this.possibleActs.map(([words, key, act, title]) =>
        keyButton(words, key, () => this.act(act), title && { title }),
      ),
      this.isBrief && this.canUndo ? keyButton("undo", "z", () => this.undo()) : "",
      this.isLive ? "" : this.idleHint,
    );
    view.figure.append(menu);
    const within = (value, most) => `${Math.max(4, Math.min(most - 4, value))}px`;
    menu.style.left = within((x + 14) * size - menu.offsetWidth / 2, view.figure.clientWidth - menu.offsetWidth);
    menu.style.top = within((y + 28) * size, view.figure.clientHeight - menu.offsetHeight);
  }

  // -- acts ---------------------------------------------------------------------------------------

  act(act) {
    if (!this.isLive || (this.pending && !canStartKernel(this.model))) return;
    const { selected } = this;
    if (!selected) this.resumes = this.playing;
    const at = selected?.message ? this.whileInFlight(selected.message) : this.wholeMs;
    this.seek(selected?.message ? Math.max(at, selected.sent / 1000) : at);
    this.send({ act: `${at}${act}`, preview: true });
  }

  // A whole millisecond at which a message is in flight. If there is none, the one in which it is sent.
  whileInFlight(message) {
    const [sent, arrived] = this.views[0].scene.messages.find(row => row.at(-1) === message);
    const at = Math.max(Math.floor(sent / 1000) + 1, Math.floor(this.time / 1000));
    return at * 1000 > (arrived < 0 ? this.end * 1000 : arrived) ? Math.floor(sent / 1000) : at;
  }

  send(request) {
    this.pause();
    clearTimeout(this.pending);
    this.pending = waitForKernel(this.model, note => this.stopWaiting(note));
    this.showStatus("Simulating …");
    this.model.set("request", { ...request, id: (this.requestId = `${Math.random()}`) });
    this.savePosition();
  }

  onResponse() {
    const { id, error, preview } = this.model.get("response");
    if (id !== this.requestId) return;
    if (!preview) return this.stopWaiting(error || "Press play to see what happens.", Boolean(error));
    this.reload(preview);
    this.send({ act: this.model.get("request").act });
  }

  // Replace the preview with the selected run. A response that arrives later is still shown.
  stopWaiting(note, isError = false) {
    clearTimeout(this.pending);
    this.pending = null;
    this.reload();
    this.showStatus(note, isError);
    if (this.resumes && !isError) this.play();
    this.resumes = false;
  }

  onKernelEnd() {
    this.isLive = this.resumes = false;
    this.stopWaiting("");
    this.showMenu();
  }

  get idleHint() {
    return this.model.get("problem") || "This is a recording. Run this chapter or cell to break the cluster yourself.";
  }

  get hasElections() {
    return this.views.some(({ layout }) => Object.keys(layout?.rings ?? {}).length > 1);
  }

  moreButtons() {
    return [];
  }

  showStatus(note, isError = false) {
    this.note = note;
    this.isError = isError;
    this.showActs();
  }

  showActs() {
    const { selected, nodes } = this,
      label = words => element("span", {}, words),
      parts = [];
    if (this.isLive) {
      parts.push(
        label("Break"),
        ...nodes.map(node =>
          button(idOf(node), () => this.selectNode(node), {
            label: `Choose ${this.named(node)}`,
            "aria-pressed": `${selected?.node === node}`,
          }),
        ),
      );
      for (const [name] of Object.entries(this.views[0].layout?.clients ?? {}).filter(([, client]) => client.isProgram))
        parts.push(
          button(name, () => this.selectProgram(name), {
            label: `Choose program ${name}`,
            "aria-pressed": `${selected?.program === name}`,
          }),
        );
      if (nodes.length > 1) parts.push(keyButton("link", "l", () => this.selectLink()));
      if (this.hasMessages) parts.push(keyButton("message", "m", () => this.selectMessage()));
      if (this.hasElections)
        parts.push(
          label("Timers"),
          keyButton("align", "a", () => this.act("a")),
          keyButton("spread", "s", () => this.act("t")),
        );
      parts.push(...this.tools.map(tool => keyButton(...tool)));
    }
    const view = this.views[0].layout?.view;
    this.replace(
      this.buttons,
      ...parts,
      view ? keyButton(`view: ${view} ›`, "v", () => this.nextView(), { label: `view: ${view}, show the next` }) : "",
      ...this.moreButtons(),
    );
    this.hint.textContent =
      this.note ||
      (!this.isLive
        ? this.idleHint
        : this.isBrief
          ? `Click a ${this.named("broker 0").slice(0, -2)} to break it${this.hasMessages ? "" : " in both runs"}.`
          : this.hasMessages
            ? "Click a node, a link or a message."
            : "Click a node or a link to break it in both runs.");
    this.hint.className = this.note && this.isError ? "mk-trouble" : "";
    if (!this.canUndo && document.activeElement === this.undoButton) this.root.focus({ preventScroll: true });
    if (this.undoButton.hidden === this.canUndo) {
      // the track's width changes
      this.undoButton.hidden = !this.canUndo;
      if (this.layout) this.drawTicks();
    }
  }

  // Replace the children of an element, and keep the focus on the button with the same label.
  replace(parent, ...parts) {
    const label = parent.contains(document.activeElement) ? document.activeElement.ariaLabel : null;
    parent.replaceChildren(...parts);
    if (label)
      ([...parent.querySelectorAll("button")].find(each => each.ariaLabel === label) ?? this.root).focus({
        preventScroll: true,
      });
  }

  toggleFullScreen() {
    const change = document.fullscreenElement ? document.exitFullscreen() : this.root.requestFullscreen();
    change.catch(() => this.showStatus("This page does not allow full screen."));
  }

  keys() {
    const pace = PACES.indexOf(this.pace),
      toggle = () => this.toggle();
    const found = {
      z: () => this.undo(),
      f: () => this.toggleFullScreen(),
      Escape: () => this.select(null),
      "+": () => this.setPace(Math.max(1, pace - 1)),
      "-": () => this.setPace(pace ? pace + 1 : PACES.indexOf(0.01)),
      0: () => this.setPace(0),
      b: toggle,
      ".": toggle, // the third button of a presentation remote sends one of these
      v: () => this.nextView(),
      l: () => this.selectLink(),
      m: this.hasMessages && (() => this.selectMessage()),
      ...(this.hasElections && { a: () => this.act("a"), s: () => this.act("t") }),
    };
    if (this.isLive) for (const [, key, act] of this.tools) found[key] = act;
    for (const node of this.nodes) found[idOf(node)] = () => this.selectNode(node);
    for (const [, key, act] of this.possibleActs) found[key] = () => this.act(act);
    return found;
  }
}
