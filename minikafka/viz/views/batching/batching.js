// The first view of the microscope: each record's wait, and why each batch leaves. In its motion, the time passes.

import { actOn, element, fitting, hasModifier, Picture, plural, whole } from "../../widgets/drawing.js";
import { slider } from "../view.controls.js";
import { firstOrMore, FirstView, stillOf } from "../first.js";
import { NO_KERNEL } from "../view.js";
import { between, CENTRED, partOf, straightArrow } from "../view.shapes.js";
import { timerRing } from "../../widgets/glyphs.js";
import detailed from "../../instruments/microscope/microscope.js";
import { BATCH } from "../../instruments/microscope/microscope.story.js";

const LAST_MS = 59; // as in batching.py
const AXIS_MS = 80;
const AXIS_LEFT = 70;
const DOTS_Y = 34;
const TOP = 76;
const ROW = 19;
const BOTTOM = TOP + 8 * ROW + 8;
const AXIS_Y = BOTTOM + 44;
// A batch's arrow grows for this long on the time axis.
const LEAVING_MS = 2;

const recordsIn = batchSize => (batchSize - 61) / 100;
const placeOf = (ms, width) => AXIS_LEFT + (ms / AXIS_MS) * (width - AXIS_LEFT - 16);

// Each batch with the arrival times of its records and the time at which it leaves, in ms. It leaves because it is
// "full", after its "linger", or at "once". A producer that waits for something else can also be "late" or "early".
const batchesOf = ({ arrivals, a, knobs }) =>
  a.batches.map(values => {
    const { first, count, why, opened, closed } = Object.fromEntries(BATCH.map((name, i) => [name, values[i]]));
    const timing = ["early", closed === opened ? "once" : "linger", "late"][
      1 + Math.sign(closed - opened - knobs.a.linger_ms * 1000)
    ];
    const reason = why === "full" ? "full" : timing;
    return { first, reason, leaves: closed / 1000, times: arrivals.slice(first, first + count).map(us => us / 1000) };
  });

export function sentenceOf({ story }) {
  const batches = batchesOf(story);
  const counted = number => `${number} ${number === 1 ? "batch" : "batches"}`;
  const deeds = {
    full: "became full",
    linger: "waited for linger.ms",
    once: "left at once",
    late: "waited longer than linger.ms",
    early: "left before linger.ms was over",
  };
  const reasons = Object.entries(deeds).flatMap(([reason, deed]) => {
    const count = batches.filter(batch => batch.reason === reason).length;
    return count ? [`${count === batches.length && count > 1 ? "each" : counted(count)} ${deed}`] : [];
  });
  const longest = Math.max(...batches.map(({ leaves, times }) => leaves - times[0]));
  const wait = longest ? `The longest wait was ${longest < 1 ? "under 1" : whole(longest)} ms.` : "No record waited.";
  const records = story.arrivals.length;
  return `${plural(records, "record")} ${records === 1 ? "was" : "were"} sent in ${counted(batches.length)}: ${reasons.join(", and ")}. ${wait}`;
}

function motionOf({ story }) {
  const batches = batchesOf(story);
  const times = batches.flatMap(({ times, leaves }) => [times.at(-1), leaves + LEAVING_MS]).filter(ms => ms < AXIS_MS);
  const steps = [0, ...times.map(ms => ms / AXIS_MS)].sort((a, b) => a - b);
  return { key: JSON.stringify([story.knobs.a, batches]), ms: 5000, steps };
}

// A batch at the time `now`: its records so far, and how long each has waited.
function drawBatch(p, { leaves, times }, now, room) {
  const x = ms => placeOf(ms, p.width);
  const until = Math.min(now, leaves);
  const arrived = times.filter(ms => ms <= now);
  const box = (end, count, look) =>
    p.rect(x(times[0]) - 6, TOP, x(end) - x(times[0]) + 12, count * ROW + 8, { rx: 6, ...look });
  if (!arrived.length) return box(leaves, times.length, { fill: "none", stroke: "edge", stroke_dasharray: "3 3" });
  box(until, arrived.length, { fill: "write-soft", stroke: "write" });
  const isBeside = fitting([`${whole(leaves - times[0])} ms`], room, 11); // or else before or above their lines
  arrived.forEach((ms, row) => {
    const y = TOP + 14 + row * ROW;
    p.line(x(ms), DOTS_Y, x(ms), y, { stroke: "edge", stroke_width: 0.6 });
    p.line(x(ms), y, x(until), y, { stroke: "write", stroke_width: 2.5 });
    p.circle(x(ms), y, 3.5, { fill: "write" });
  });
  arrived.forEach((ms, row) => {
    const y = TOP + 14 + row * ROW;
    const wait = [`${whole(until - ms)} ms`];
    const inside = { text_anchor: "end", halo: "write-soft" };
    if (isBeside) p.text(x(until) + 10, y + 4, fitting(wait, room, 11), "ink-2", 11);
    else if (fitting(wait, x(ms) - x(times[0]) - 4, 11)) p.text(x(ms) - 7, y + 4, wait[0], "ink-2", 11, inside);
    else p.text(x(until) + 3, y - 4, fitting(wait, x(until) - x(times[0]) + 8, 11), "ink-2", 11, inside);
  });
}

// This `part` of the arrow with which a batch leaves. It ends above the reason at `y`.
function drawLeaving(p, { reason, leaves, times }, part, y, room) {
  const x = placeOf(leaves, p.width);
  const low = TOP + times.length * ROW + 8;
  const waited = `${whole(leaves - times[0])} ms`;
  const wordings = {
    full: ["leaves: full", "full"],
    linger: [`leaves: ${waited} are over`, `${waited} are over`, waited],
    once: ["leaves at once", "at once"],
    late: ["leaves late", "late"],
    early: ["leaves early", "early"],
  }[reason];
  const words = fitting(wordings, Math.min(room, 2 * (p.width - x), 2 * x), 12, true);
  const isFull = reason === "full";
  straightArrow(p, x, low, x, between(low + 1, y - 13, part), isFull ? "ink" : "write", { stroke_width: 1.3 });
  p.text(x, y, words, isFull ? "ink" : "write-text", 12, { bold: 1, halo: "surface", ...CENTRED });
}

// The two things that end the wait of the open batch: its timer, and its size.
function drawOpen(p, { times }, now, { linger_ms, batch_size }) {
  const count = times.filter(ms => ms <= now).length;
  const x = Math.min(placeOf(now, p.width) + 60, p.width - 150);
  const y = BOTTOM - 36;
  const waited = Math.min(linger_ms, now - times[0]);
  timerRing(p, x, y, 14, Math.min(0.995, waited / linger_ms), "");
  p.text(x + 24, y - 3, `${whole(linger_ms - waited)} ms left`, "ink", 13, { bold: 1, halo: "surface" });
  p.text(x + 24, y + 14, `${count} of ${recordsIn(batch_size)} records`, "ink", 13, { bold: 1, halo: "surface" });
}

function pictureOf({ story, selected = -1, dragged_ms }, width, progress = 1) {
  const p = new Picture(width);
  const x = ms => placeOf(ms, width);
  const now = progress < 1 ? progress * AXIS_MS + 1e-9 : Infinity; // a step must not round to just before its record
  const batches = batchesOf(story);
  const hints = [
    "A dot is a record that the program sends. Its line shows how long it waits.",
    "A line shows how long a record waits.",
  ];
  p.text(0, DOTS_Y + 5, "records", "ink", 14, { bold: 1 });
  p.text(0, TOP + 22, "batches", "ink", 14, { bold: 1 });
  p.text(x(0), 12, fitting(hints, width - x(0), 13), "ink-2", 13);
  if (progress < 1) p.line(x(now), DOTS_Y - 12, x(now), AXIS_Y + 4, { stroke: "ink", stroke_width: 1.5 });

  const isEachAtOnce = batches.every(({ reason }) => reason === "once"); // one label then does for all
  if (isEachAtOnce && now >= batches[0].leaves)
    p.text(x(0), BOTTOM + 20, "each batch leaves at once", "write-text", 12, { bold: 1 });
  batches.forEach((batch, i) => {
    const gapTo = ms => Math.abs(x(ms) - x(batch.leaves));
    const room = x(batches[i + 1]?.times[0] ?? AXIS_MS + 1) - x(batch.leaves) - 16;
    const reach = Math.min(...[i - 2, i + 2].map(k => gapTo(batches[k]?.leaves ?? 3 * AXIS_MS)));
    p.group(() => drawBatch(p, batch, now, batch.reason === "once" ? 0 : room));
    const part = partOf(now, batch.leaves, batch.leaves + LEAVING_MS);
    const [y, labelRoom] = isEachAtOnce ? [BOTTOM + 16, 0] : [BOTTOM + (i % 2 ? 34 : 16), reach - 6];
    p.group(() => now >= batch.leaves && drawLeaving(p, batch, part, y, labelRoom));
  });
  const open = batches.find(({ times, leaves }) => times[0] <= now && now < leaves);
  p.group(() => open && story.knobs.a.linger_ms && drawOpen(p, open, now, story.knobs.a));

  story.arrivals.forEach((us, i) => {
    const ms = i === selected ? (dragged_ms ?? us / 1000) : us / 1000;
    const look = ms <= now ? { fill: "write" } : { fill: "surface", stroke: "write" };
    p.circle(x(ms), DOTS_Y, 7, { ...look, ...(i === selected && { stroke: "ink", stroke_width: 2.5 }) });
  });
  p.line(x(0), AXIS_Y, x(AXIS_MS), AXIS_Y, { stroke: "edge" });
  p.text(0, AXIS_Y + 19, "time, ms", "ink-2", 12);
  for (let ms = 0; ms <= AXIS_MS; ms += 10) {
    p.line(x(ms), AXIS_Y - 4, x(ms), AXIS_Y + 4, { stroke: "edge" });
    p.text(x(ms), AXIS_Y + 19, `${ms}`, "ink-2", 12, CENTRED);
  }
  p.height = AXIS_Y + 26;
  return p;
}

const VIEW = { pictureOf, sentenceOf, motionOf };
export const still = state => stillOf(VIEW, state);

// The kernel runs the producer again for each place of a dragged record, one place at a time. `wanted_ms` is where
// the reader has the record, and `sent_ms` the place for which the kernel has not answered yet.
class Batching extends FirstView {
  constructor(model, el) {
    super(model, el, ["story", "knobs", "trouble"], VIEW);
    this.svg.addEventListener("pointermove", event => {
      if (this.svg.hasPointerCapture(event.pointerId))
        this.place((this.pointOf(event)[0] - AXIS_LEFT) / (placeOf(1, this.width) - AXIS_LEFT));
    });
    this.svg.setAttribute("tabindex", "0");
    this.svg.addEventListener("keydown", event => {
      if (!hasModifier(event)) actOn(event, this.keys()[event.key]);
    });
  }

  // A stored run answers a slider at once, and without a kernel. Otherwise the picture waits for the kernel's run.
  get state() {
    const story = this.model.get("story");
    const knobs = this.model.get("knobs");
    const { cells, runs } = this.model.get("stored");
    const a = runs?.[cells.a[`${knobs.a.linger_ms}/${knobs.a.batch_size}`]];
    return { story: a ? { ...story, knobs, a } : story, selected: this.selected, dragged_ms: this.wanted_ms };
  }

  get times() {
    return this.model.get("story").arrivals.map(us => us / 1000);
  }

  keys() {
    const count = this.times.length;
    const at = this.selected ?? 0;
    const select = by => () => this.select((this.selected === undefined ? 0 : at + by + count) % count);
    const move = by => () => {
      this.selected = at;
      this.place((this.wanted_ms ?? this.times[at]) + by);
    };
    return { ArrowDown: select(1), ArrowUp: select(-1), ArrowLeft: move(-1), ArrowRight: move(1) };
  }

  onPointer(x, y, event) {
    const distances = this.times.map(ms => Math.hypot(placeOf(ms, this.width) - x, DOTS_Y - y));
    const nearest = Math.min(...distances);
    if (nearest > 20) return;
    this.svg.setPointerCapture(event.pointerId);
    this.motion.hold();
    this.select(distances.indexOf(nearest));
  }

  select(index) {
    this.selected = index;
    this.wanted_ms = this.sent_ms = undefined;
    this.paint();
  }

  // Move the selected record.
  place(ms) {
    if (!this.isLive) return this.say(NO_KERNEL);
    this.wanted_ms = Math.max(0, Math.min(LAST_MS, whole(ms)));
    this.paint();
  }

  paint() {
    const { times } = this;
    if (this.sent_ms !== undefined && `${times}` === `${this.model.get("times_ms")}`) {
      this.selected = times.indexOf(this.sent_ms);
      this.sent_ms = undefined;
    }
    if (this.sent_ms === undefined && this.wanted_ms === times[this.selected]) this.wanted_ms = undefined;
    if (this.sent_ms === undefined && this.wanted_ms !== undefined) {
      this.sent_ms = this.wanted_ms;
      this.save({ times_ms: times.with(this.selected, this.sent_ms).sort((a, b) => a - b) });
    }
    super.paint();
    if (this.model.get("trouble")) this.say(this.model.get("trouble"));
  }

  buildControls() {
    const knobs = () => this.model.get("knobs");
    const sliderOf = (name, wordsOf) =>
      slider({
        stops: this.model.get("stops")[name],
        wordsOf,
        value: () => knobs().a[name],
        choose: value => this.save({ knobs: { ...knobs(), a: { ...knobs().a, [name]: value } } }),
      });
    return [
      sliderOf("linger_ms", ms => `linger.ms ${ms}`),
      sliderOf("batch_size", bytes => `batch.size: ${recordsIn(bytes)} records (${bytes} B)`),
      element("small", {}, "Drag a record, or click it and use the arrow keys."),
    ];
  }
}

export default firstOrMore(Batching, detailed);
