// A compacted log: a row for each key, a column for each offset, and the segments behind them.
// viz/instruments/compaction/compaction.py computes the frames. This file draws and plays them.

import {
  chrome,
  clockText,
  element,
  fileName,
  fitting,
  glyph,
  kbd,
  numeral,
  Picture,
  shortened,
  textWidth,
} from "../../kit/drawing.js";
import { foldingSection, frameBody, LookForSection, renderer } from "../../kit/frame.js";
import { arrowHead, batchBox, cross, DEAD, folder, pointer } from "../../kit/glyphs.js";
import { MAX_GAP_MS, Player } from "../player.js";

const KEY_ROW = 34;
const ROWS_TOP = 72;
const CENTRED = { text_anchor: "middle" };
const IDEA_OF_KIND = {
  append: "write",
  position: "read",
  cleaning_started: "rule",
  keys_mapped: "rule",
  record_discarded: "lost",
  segments_swapped: "rule",
  crashed: "lost",
  killed: "lost",
};

// A record is "stored", "mapped", "discarded" or "gone". The value of a tombstone is null.
function recordCell(p, x, y, w, h, value, state) {
  const cx = x + w / 2,
    cy = y + h / 2,
    ink = state === "gone" ? "ink-3" : "ink";
  if (state === "mapped") p.rect(x, y, w, h, { rx: 2, fill: "rule-soft", stroke: "rule", stroke_width: 2.4 });
  else if (state === "discarded") p.rect(x, y, w, h, { rx: 2, fill: "lost-soft", ...DEAD });
  else batchBox(p, state === "gone" ? "gone" : "committed", x, y, w, h);
  if (value === null) {
    const r = Math.min(5, w / 3);
    p.circle(cx, cy, r, { fill: "none", stroke: ink, stroke_width: 1.4 });
    p.line(cx - r, cy + r + 1, cx + r, cy - r - 1, { stroke: ink, stroke_width: 1.4 });
  } else p.text(cx, cy + 4.3, shortened(value, w, 12, true), ink, 12, { bold: state !== "gone", ...CENTRED });
  if (state === "discarded") cross(p, x + w - 1, y + 1, 3);
}

class KeyGrid {
  constructor(story, width) {
    this.story = story;
    this.width = width;
    this.signs = signsOf(story.frames);
    this.consumerCount = story.frames[story.frames.length - 1].consumers.length;
    this.column = width < 500 ? 42 : 62;
    this.left = Math.min(width / 5, Math.max(...story.keys.map(key => textWidth(key, 13, true)), 36) + 10);
    this.right = width - this.column * (1 + this.consumerCount) - 10;
    this.pitch = (this.right - this.left) / (Math.max(...story.frames.map(frame => frame.records.length)) + 0.5);
    this.bottom = ROWS_TOP + story.keys.length * KEY_ROW + 4;
  }

  x(offset) {
    return this.left + offset * this.pitch;
  }
  y(row) {
    return ROWS_TOP + (row + 0.5) * KEY_ROW;
  }

  draw(frame) {
    const p = new Picture(this.width);
    p.height = this.bottom + 34 + 22 * this.consumerCount;
    this.segments(p, frame);
    this.records(p, frame);
    this.parts(p, frame);
    this.table(p, 0, "table", frame.table, null);
    frame.consumers.forEach(([name, position, table], i) => {
      const end = frame.records.length,
        x = this.x(Math.min(position, end)),
        y = this.bottom + 34 + 22 * i;
      const words = `${shortened(name, 60)}: next ${position}`,
        isLeft = x > this.width / 2;
      pointer(p, x, y);
      p.text(x + (isLeft ? -9 : 9), y + 9, words, "read-text", 12, { bold: 1, text_anchor: isLeft ? "end" : "start" });
      p.anchors[`consumer ${i}`] = [this.right + 10 + (i + 1.5) * this.column, 40];
      this.table(p, i + 1, name, table, position >= end ? frame.table : null);
    });
    this.legend(p, frame);
    return p;
  }

  // The symbols of this frame. Each keeps its place, so the picture's height does not change while it plays.
  legend(p, frame) {
    const used = signsOf([frame]).map(sign => sign.at(-1));
    let x = 0,
      y = p.height + 8;
    for (const [value, state, words] of this.signs) {
      const w = textWidth(words) + 44;
      if (x + w > this.width) [x, y] = [0, y + 24];
      if (used.includes(words)) {
        recordCell(p, x + 1, y, 22, 16, value, state);
        p.text(x + 31, y + 12.5, words, "ink-2");
      }
      x += w;
    }
    p.height = y + 20;
  }

  segments(p, { segments, records, cleaning_to }) {
    segments.forEach((base, i) => {
      const isOpen = i === segments.length - 1;
      const x0 = this.x(base) + 1,
        x1 = this.x(isOpen ? records.length + 0.5 : segments[i + 1]) - 1;
      const name = fitting([fileName(base), `${base}`], x1 - x0 - 14, 11);
      folder(p, { x0, x1, top: 32, y0: 48, y1: this.bottom, tab: name ? textWidth(name, 11) + 14 : 0, isOpen });
      p.text(x0 + 5, 44.5, name, "ink-2", 11);
    });
    if (!cleaning_to) return p.text(0, 16, shortened(this.story.name, this.right, 14, true), "ink", 14, { bold: 1 });
    const x0 = this.x(segments[0]) + 1;
    p.path(["M", x0, 28, "V", 22, "H", this.x(cleaning_to) - 1, "V", 28], { stroke: "rule", stroke_width: 2 });
    p.text(x0, 16, "the cleaner copies this part", "rule-text", 12, { bold: 1 });
  }

  records(p, { records }) {
    const w = Math.min(46, this.pitch * 0.76),
      every = Math.ceil(17 / this.pitch);
    p.text(0, 65, "offset", "ink-3", 11);
    this.story.keys.forEach((key, row) => {
      p.text(0, this.y(row) + 4.5, shortened(key, this.left - 6, 13, true), "ink", 13, { bold: 1 });
      p.line(0, this.y(row - 0.5), this.width, this.y(row - 0.5), { stroke: "line" });
    });
    records.forEach(([row, value, state], offset) => {
      const x = this.x(offset + 0.5),
        y = this.y(row);
      if (offset % every === 0)
        p.text(x, 65, `${offset}`, state === "gone" ? "ink-3" : "ink", 11, { bold: state !== "gone", ...CENTRED });
      const next = records.findIndex(([other], at) => at > offset && other === row);
      const tip = this.x(next + 0.5) - w / 2 - 1;
      if (state === "discarded" && tip > x + w / 2 + 10) {
        p.line(x + w / 2, y, tip - 4, y, { stroke: "ink-2", stroke_width: 1.2 });
        arrowHead(p, x, y, tip, y, "ink-2", 4.5);
      }
      recordCell(p, x - w / 2, y - 12, w, 24, value, state);
      p.anchors[`record ${offset}`] = [x - w / 2 - 2, y - 13];
    });
  }

  parts(p, { segments, records, cleaned_to }) {
    const active = segments[segments.length - 1],
      dirty = Math.max(cleaned_to, segments[0]),
      y = this.bottom + 10;
    for (const [from, to, ...words] of [
      [segments[0], dirty, "clean: each key at most once", "clean"],
      [dirty, active, "dirty: not cleaned yet", "dirty"],
      [active, records.length + 0.5, "active segment", "active"],
    ]) {
      if (to <= from) continue;
      const x0 = this.x(from) + 2,
        x1 = this.x(to) - 2;
      p.path(["M", x0, y - 4, "V", y, "H", x1, "V", y - 4], { stroke: "ink-2", stroke_width: 1.2 });
      p.text((x0 + x1) / 2, y + 15, fitting(words, x1 - x0 + 14, 12), "ink-2", 12, CENTRED);
    }
  }

  // The last value of each key. A value that differs from `expected` is marked as wrong.
  table(p, index, name, values, expected) {
    const w = this.column - 8,
      x = this.right + 14 + index * this.column;
    p.text(x + w / 2, 65, shortened(name, w + 6, 12, true), "read-text", 12, { bold: 1, ...CENTRED });
    values.forEach((value, row) => {
      const y = this.y(row),
        isWrong = expected && expected[row] !== value;
      if (value !== null)
        p.rect(x, y - 12, w, 24, {
          rx: 2,
          ...(isWrong ? { fill: "surface", stroke: "lost", stroke_width: 2 } : { fill: "read-soft", stroke: "read" }),
        });
      p.text(x + w / 2, y + (isWrong ? 7 : 4.3), shortened(value ?? "–", w - 4, 12, true), "ink", 12, {
        bold: 1,
        ...CENTRED,
      });
      if (isWrong) p.text(x + w / 2, y - 9, "wrong", "lost-text", 11, { bold: 1, halo: "surface", ...CENTRED });
    });
  }
}

// "Look for": the most important facts about one frame, as [anchor, first words, the rest].
function looksAt({ keys }, { records, segments, table, consumers }) {
  const looks = [],
    active = segments.at(-1);
  const all = records.map(([row, value, state], offset) => ({
    key: keys[row],
    value,
    state,
    offset,
    later: records.findLastIndex(([other], at) => at > offset && other === row),
    isReplaceable: records.some(([other], at) => offset < at && at < active && other === row),
  }));
  const add = (record, words) => {
    if (record && !looks.some(([anchor]) => anchor === `record ${record.offset}`))
      looks.push([`record ${record.offset}`, ...words(record)]);
  };
  consumers.forEach(([name, position, own], i) => {
    const row = position < records.length ? -1 : own.findIndex((value, row) => value !== table[row]);
    if (row >= 0)
      looks.push([
        `consumer ${i}`,
        `${name} is wrong about ${keys[row]}.`,
        `It has reached the end with ${own[row] ?? "no value"}, but a new consumer reads ${table[row] ?? "no value"}.`,
      ]);
  });
  const stored = all.filter(each => each.state !== "gone"),
    gone = all.filter(each => each.state === "gone");
  add(
    all.findLast(each => each.state === "discarded"),
    ({ key, value, offset, later, isReplaceable }) => [
      `Offset ${offset} is not copied.`,
      isReplaceable
        ? `${key} has a later record at offset ${later}.`
        : value === null
          ? "This tombstone has expired."
          : "It disappears when the copy replaces its segment.",
    ],
  );
  add(
    all.find(each => each.state === "mapped"),
    ({ key, offset }) => [
      `The offset map has ${key} → ${offset}.`,
      `The cleaner drops every earlier record for ${key}.`,
    ],
  );
  add(
    stored.find(each => each.value === null && each.later < 0 && each.state !== "discarded"),
    ({ key, offset }) => [
      `The tombstone at offset ${offset} deletes ${key}.`,
      "It stays for delete.retention.ms after the cleaner first sees it, so that consumers can see it.",
    ],
  );
  add(gone[0], ({ offset }) => [
    `Offset ${offset} is removed.`,
    `The log has ${stored.length} of its ${all.length} records left, with unchanged offsets.`,
  ]);
  add(
    stored.find(each => each.later >= 0 && each.state !== "discarded"),
    ({ key, offset, later, isReplaceable }) => [
      `Offset ${offset} is outdated, but still stored.`,
      `The last record for ${key} is at offset ${later}${isReplaceable ? ". The cleaner can remove the older one." : ", in the active segment, which the cleaner does not read."}`,
    ],
  );
  add(
    stored.findLast(each => each.later < 0 && each.value !== null),
    ({ key, value, offset }) => [
      `${key} is ${value} in the table.`,
      `Offset ${offset} is its last record, so compaction keeps it.`,
    ],
  );
  return looks.slice(0, 3);
}

export function describe({ story, frame }) {
  const pairs = values =>
    values.flatMap((value, row) => (value === null ? [] : [`${story.keys[row]}=${value}`])).join(", ");
  const stored = frame.records.flatMap(([row, value, state], offset) =>
    state === "gone" ? [] : [`${offset} ${story.keys[row]}=${value ?? "∅"}`],
  );
  return [
    frame.text,
    `log: ${stored.join(", ")}`,
    `table: ${pairs(frame.table)}`,
    ...frame.consumers.map(([name, , table]) => `${name}: ${pairs(table)}`),
  ].join("\n");
}

// The symbols that occur in these frames, as [value, state, words].
function signsOf(frames) {
  const records = frames.flatMap(frame => frame.records);
  return [
    ["", "stored", "record with its value"],
    [null, "stored", "tombstone"],
    ["", "gone", "removed"],
    ["", "mapped", "in the offset map"],
    ["", "discarded", "not copied"],
  ].filter(([value, state]) => records.some(record => (value === null ? record[1] === null : record[2] === state)));
}

export function still({ story, frame, width }) {
  const { height, shapes } = new KeyGrid(story, width).draw(frame);
  return { width, height, label: describe({ story, frame }), shapes, anchors: {} };
}

class CompactionPlayer extends Player {
  constructor(model, el) {
    const story = model.get("story");
    super(
      model,
      story.frames.map(frame => frame.time_us),
    );
    this.story = story;
    this.buildPicture();
    this.now = element("p", { class: "mk-now", "aria-live": "polite" });
    this.numbers = element("div", { class: "mk-numbers" });
    this.looks = new LookForSection(() => {
      this.painted = null;
      this.redraw();
    }, "abc"); // digits would look like offsets
    const legend = element(
      "div",
      { class: "mk-legend" },
      glyph(30, 22, p => p.rect(2, 4, 22, 16, { rx: 2, fill: "read-soft", stroke: "read" })),
      element("span", {}, "table: the last value that a new consumer reads for each key"),
    );
    this.root = chrome(
      model,
      "mk-compaction",
      [kbd("Space"), " plays, ", kbd("← →"), " step"],
      frameBody(
        element("div", { class: "mk-side" }, this.looks.node, foldingSection("Legend", false, legend), this.numbers),
        this.figure,
        this.buildBar(),
        this.now,
      ),
    );
    this.root.addEventListener("keydown", event => this.onKey(event));
    el.append(this.root);
    this.begin();
  }

  // The cleaner's steps are microseconds apart, but the reader needs time to follow each one.
  placesOf(times) {
    return times.map((_, i) => i * MAX_GAP_MS);
  }
  layOut(width) {
    return new KeyGrid(this.story, width);
  }
  events() {
    return this.story.frames.map((frame, i) => [this.places[i], IDEA_OF_KIND[frame.kind]]);
  }
  isMoving() {
    return false;
  }
  keys() {
    return {};
  }

  paint(_, jump) {
    const { story, moment } = this,
      frame = story.frames[moment];
    if (frame === this.painted && !jump) return this.showPlace();
    this.painted = frame;
    const picture = this.layout.draw(frame);
    this.looks.show(looksAt(story, frame), picture);
    this.show(picture);
    this.svg.setAttribute("aria-label", describe({ story, frame }));
    this.clock.textContent = clockText(frame.time_us);
    this.root.dataset.moment = moment;
    this.now.replaceChildren(
      element("span", {}, frame.text),
      element("small", {}, `${moment + 1} of ${this.last + 1}`),
    );
    this.numbers.replaceChildren(
      numeral(`${frame.records.length}`, "", "written"),
      numeral(`${frame.records.filter(record => record[2] !== "gone").length}`, "", "stored"),
      numeral(`${frame.table.filter(value => value !== null).length}`, "", "in the table"),
    );
  }
}

export default renderer((model, el) => new CompactionPlayer(model, el));
