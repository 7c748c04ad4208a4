// The first view of the segment browser: files fill and roll, and a search jumps by the index and then walks.

import { button, element, fileName, fitting, Picture, plural, thousands } from "../../widgets/drawing.js";
import { slider } from "../view.controls.js";
import { firstOrMore, FirstView, stillOf } from "../first.js";
import {
  between,
  partOf,
  pointAlong,
  READ,
  recordAt,
  smooth,
  straightArrow,
  travellingRecord,
} from "../view.shapes.js";
import { arrowHead, callOut, GROUNDS, pin } from "../../widgets/glyphs.js";
import detailed from "../../instruments/segment_browser/segment_browser.js";

const LEFT = 112;
const ROWS = 3;
const TALL = 34;
// A search has picked its file, and then has jumped, at these parts of its motion.
const PICKED = 0.25;
const JUMPED = 0.55;
// An append has found its file at this part.
const ROLLED = 0.45;
// The three steps of a search share the top line in these parts.
const COLUMNS = [0, 0.29, 0.78, 1];
const middleOf = row => 92 + row * 108;
const xOf = (byte, { limit }, width) => between(LEFT, width - 8, byte / limit);
const endOf = ({ base, places }) => base + places.length - 1;

// The search for an offset: its file, where the broker began to read, and over how many records it then walked.
function searchOf({ log, offset }) {
  const { error, base, start, found, isKnown, whyNotDrawn } = log.searches[offset];
  if (error) return { error };
  const row = log.files.findIndex(file => file.base === base);
  const file = log.files[row];
  if (whyNotDrawn) return { file, found, whyNotDrawn };
  const first = base + file.places.indexOf(start);
  const entry = isKnown ? undefined : file.index.find(([, byte]) => byte === start);
  return { row, file, start, first, found, isKnown, entry, walked: found - first };
}

export function sentenceOf(state) {
  const { log, offset, last } = state;
  const active = log.files.at(-1);
  const end = endOf(active);
  const name = fileName(active.base);
  if (last === "no room") return "The picture has no room for more records. Run the cell again to start over.";
  if (last === "append" && active.base === end - 1)
    return `Record ${end - 1} did not fit into the last file. So the broker began a new one, and named it after that offset: ${name}.`;
  if (last === "append") {
    const note = active.index.at(-1)?.[0] === end - 1 ? " The index notes where this record begins." : "";
    return `Record ${end - 1} went to the end of ${name}, which now has ${thousands(active.places.at(-1))} of ${thousands(log.limit)} bytes.${note}`;
  }
  const { error, file, start, first, found, isKnown, entry, walked, whyNotDrawn } = searchOf(state);
  if (whyNotDrawn)
    return `For offset ${offset}, the broker finds record ${found} in ${fileName(file.base)}. The picture cannot draw this search, because ${whyNotDrawn}.`;
  if (error)
    return `The last record has offset ${end - 1}. For offset ${offset}, the broker returns ${error === "NONE" ? "no record yet" : `the error ${error}`}.`;
  if (isKnown)
    return `Record ${found} is the newest in ${fileName(file.base)}. The broker remembers where it is, and needs no search.`;
  const jump = entry ? `jumps by its index to record ${first}` : `starts at byte ${thousands(start)}`;
  const walk = walked ? `walks past ${plural(walked, "record")} to record ${found}` : `finds record ${found} there`;
  return `For offset ${offset}, the broker picks ${fileName(file.base)} by its name, ${jump}, and ${walk}.`;
}

function motionOf(state) {
  const { log, offset, last } = state;
  if (last === "append") return { key: `append ${endOf(log.files.at(-1))}`, ms: 1800, steps: [0, ROLLED] };
  const { error, whyNotDrawn } = searchOf(state);
  if (last !== "find" || error || whyNotDrawn) return null;
  return { key: `find ${offset}`, ms: 2700, steps: [0, PICKED, JUMPED] };
}

// A file with its first `count` records, and below it its index. `lookOf(offset)` may give a record another look.
function drawFile(p, log, row, count, lookOf) {
  const { base, places, index } = log.files[row];
  const x = byte => xOf(byte, log, p.width);
  const y = middleOf(row);
  const isFull = places[count] + (places[1] ?? 0) > log.limit;
  p.text(14, y - 1, fileName(base), "ink", 14, { bold: 1 });
  p.text(14, y + 16, isFull ? "full" : `${places[count] / 1000} of ${log.limit / 1000} kB`, "ink-2", 12);
  p.text(14, y + 44, "its index", "ink-2", 12);
  p.rect(x(0) - 3, y - TALL / 2 - 4, x(log.limit) - x(0) + 6, TALL + 8, { rx: 6, fill: "raised", stroke: "edge" });
  for (let i = 0; i < count; i++) {
    const [from, to] = [x(places[i]), x(places[i + 1])];
    recordAt(p, [(from + to) / 2, y], `${base + i}`, {
      wide: to - from - 3,
      tall: TALL,
      look: lookOf(base + i) ?? GROUNDS.committed,
    });
  }
  for (const [offset, byte] of index.filter(([offset]) => offset < base + count)) {
    const wordings = [`${offset}: byte ${thousands(byte)}`, `${offset}`];
    pin(p, x(byte), y + TALL / 2 + 4, y + 40);
    p.text(x(byte) + 7, y + 44, fitting(wordings, x(2000) - x(0), 12), "ink-2", 12);
  }
}

function drawAppend(p, { log }, progress) {
  const row = log.files.length - 1;
  const { base, places } = log.files[row];
  const offset = endOf(log.files[row]) - 1;
  const isRoll = offset === base;
  const x = byte => xOf(byte, log, p.width);
  const shown = isRoll && progress < ROLLED ? row : row + 1;
  const lookOf = at => (at === offset ? GROUNDS.landing : null);
  log.files
    .slice(0, shown)
    .forEach((file, i) => drawFile(p, log, i, file.places.length - (i === row && progress < 1 ? 2 : 1), lookOf));

  const wide = x(places.at(-1)) - x(places.at(-2));
  const start = [p.width / 2, 20];
  const goal = [x(places.at(-2)) + wide / 2, middleOf(row)];
  const refused = [p.width - wide, middleOf(row - 1) - TALL - 8];
  const look = { wide: wide - 3, tall: TALL };
  p.text(0, 20, `Append record ${offset}`, "write-text", 14, { bold: 1 });
  if (!isRoll) return travellingRecord(p, [start, goal], Math.max(0.01, progress), `${offset}`, look);
  const words = fitting(
    ["the file above has no room, so a new file begins", "no room above: a new file"],
    p.width - LEFT,
    13,
    true,
  );
  if (progress >= ROLLED) p.text(LEFT, middleOf(row) - 29, words, "write-text", 13, { bold: 1 });
  if (progress <= ROLLED) recordAt(p, pointAlong([start, refused], smooth(progress / ROLLED)), `${offset}`, look);
  travellingRecord(p, [refused, goal], partOf(progress, ROLLED, 1), `${offset}`, look);
}

function drawSearch(p, state, progress) {
  const { log, offset } = state;
  const { error, row, file, start, first, found, isKnown, entry, walked, whyNotDrawn } = searchOf(state);
  const hops = Math.floor(partOf(progress, JUMPED, 0.95) * walked);
  const isFound = whyNotDrawn || (progress >= JUMPED && hops === walked);
  const lookOf = at => (isFound && at === found ? { ...READ, stroke_width: 3.5 } : null);
  log.files.forEach(({ places }, i) => drawFile(p, log, i, places.length - 1, lookOf));
  p.text(0, 20, `Find offset ${offset}${error ? ": the log has no such record" : ""}`, "read-text", 14, { bold: 1 });
  if (error || whyNotDrawn) return;

  const x = byte => xOf(byte, log, p.width);
  const centreOf = at => x((file.places[at - file.base] + file.places[at - file.base + 1]) / 2);
  const y = middleOf(row);
  const line = { stroke: "read", stroke_width: 2 };
  p.line(3, 30, 3, between(30, y - 6, smooth(partOf(progress, 0, PICKED))), line);
  if (progress >= PICKED) arrowHead(p, 0, y - 6, 12, y - 6, "read", 7);
  const jumped = smooth(partOf(progress, PICKED, JUMPED));
  if (jumped && entry)
    straightArrow(p, 70, y + 40, between(80, x(start) - 4, jumped), y + 40, "read", { stroke_width: 2.5 });
  for (let at = first; at < first + hops; at++) {
    const [from, to, top] = [centreOf(at), centreOf(at + 1), y - TALL / 2 - 2];
    p.path(["M", from + 2, top, "Q", (from + to) / 2, top - 26, to - 2, top], line);
    arrowHead(p, (from + to) / 2, top - 26, to - 2, top, "read");
  }

  if (isFound)
    p.text(
      centreOf(found) + 6,
      y - TALL / 2 - 9,
      fitting(["found"], p.width - centreOf(found) - 6, 13),
      "read-text",
      13,
      { bold: 1 },
    );

  const isNearest = entry === file.index.findLast(([at]) => at <= offset);
  const exact = [`jump to the last index entry at or before ${offset}`, `jump to the last entry up to ${offset}`];
  const middle = entry
    ? [...(isNearest ? exact : []), "jump by its index", "jump"]
    : isKnown
      ? ["its place is known", "known"]
      : ["start at its beginning", "start"];
  const steps = [
    [0, ["pick the file by its name", "pick the file", "file"], [12, y - 28]],
    [PICKED + 0.01, middle, entry ? [between(80, x(start), 0.5), y + 40] : [x(start), y + TALL / 2 + 8]],
    walked && [JUMPED + 0.01, [`walk to record ${found}`, "walk"], [centreOf(first) - 14, y - 33]],
  ].filter(Boolean);
  steps.forEach(([from, wordings, place], i) => {
    if (progress < from) return;
    const [left, right] = COLUMNS.slice(i).map(part => between(130, p.width, part));
    callOut(p, `${i + 1}`, ...place);
    callOut(p, `${i + 1}`, left + 10, 15);
    p.text(left + 24, 20, fitting(wordings, right - left - 24, 13), "ink", 13);
  });
}

function pictureOf(state, width, progress = 1) {
  const p = new Picture(width);
  const { log, last } = state;
  if (last === "find") drawSearch(p, state, progress);
  else drawAppend(p, state, last === "append" ? progress : 1);
  if (log.files.length < ROWS) p.text(LEFT, middleOf(ROWS - 1), "Append records to get a third file.", "ink-3", 13);
  p.height = middleOf(ROWS - 1) + 54;
  return p;
}

const VIEW = { pictureOf, sentenceOf, motionOf };
export const still = state => stillOf(VIEW, state);

class Segments extends FirstView {
  constructor(model, el) {
    super(model, el, ["log", "offset", "last"], VIEW);
  }

  get state() {
    return { log: this.model.get("log"), offset: this.model.get("offset"), last: this.model.get("last") };
  }

  // All searches are stored, so this needs no kernel. `by` and `value` are for "more".
  find(offset) {
    this.save({ offset, last: "find", by: "offset", value: offset });
  }

  onPointer(x, y) {
    const { log } = this.state;
    const file = log.files.find((_, row) => Math.abs(y - middleOf(row)) < TALL);
    const after = file?.places.findIndex(byte => x < xOf(byte, log, this.width));
    if (after > 0) this.find(file.base + after - 1);
  }

  buildControls() {
    return [
      slider({
        stops: [...this.state.log.searches.keys()],
        wordsOf: offset => `find offset ${offset}`,
        value: () => this.state.offset,
        choose: offset => this.find(offset),
      }),
      button("append a record", () => this.ask("append")),
      element("small", {}, "You can also click a record."),
    ];
  }
}

export default firstOrMore(Segments, detailed);
