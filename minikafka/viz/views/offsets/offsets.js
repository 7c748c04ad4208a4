// The first view of the log strip: one log, and the position of each reader.

import { button, fitting, Picture, plural } from "../../widgets/drawing.js";
import { firstOrMore, FirstView, stillOf } from "../first.js";
import { between, CENTRED, logRow, partOf, READ, smooth, straightArrow, travellingRecord } from "../view.shapes.js";
import { GROUNDS, ruler } from "../../widgets/glyphs.js";
import detailed from "../../instruments/log_strip/log_strip.js";

const READERS = ["billing", "audit"];
const LEFT = 62;
const TOP = 32;
const TALL = 54;
const BOTTOM = TOP + TALL;
// A record travels until this part of the motion. Then the log's end, or the reader's position, moves.
const ARRIVED = 0.6;

export function sentenceOf({ log: { orders, last } }) {
  const [act, offset] = last;
  if (act === "rewind" && offset === 0) return "audit is already at offset 0.";
  if (act === "rewind") return "audit has moved its position back to offset 0. It will read the same records again.";
  if (act === "send" && offset === null)
    return "The picture has no room for more orders. Run the cell again to start over.";
  if (act === "send")
    return `The shop has added “${orders[offset]}” at the end of the log. It gets the next offset, ${offset}.`;
  if (offset === null) return `${act} has read every record. It waits for the next order.`;
  return `${act} has read “${orders[offset]}” at offset ${offset}. The record stays in the log; only ${act}’s position has moved.`;
}

function motionOf({ log: { last, count } }) {
  const [act, offset] = last;
  if (act === "rewind") return offset ? { key: count, ms: 900, steps: [0] } : null;
  return offset === null ? null : { key: count, ms: 1300, steps: [0, ARRIVED / 2, ARRIVED - 0.01] };
}

function pictureOf({ log: { orders, positions, last } }, width, progress = 1) {
  const p = new Picture(width);
  const [act, offset] = last;
  const travelled = partOf(progress, 0, ARRIVED);
  const moved = smooth(partOf(progress, act === "rewind" ? 0 : ARRIVED, 1));
  const isSending = act === "send" && offset !== null;
  const stored = isSending && travelled < 1 ? orders.slice(0, -1) : orders;
  const end = isSending ? offset + moved : orders.length;
  const wide = Math.min(70, (width - LEFT - 76) / (end + 1));
  const x = at => LEFT + at * wide;
  const middle = at => x(at + 0.5);

  p.text(0, TOP - 10, "offset", "ink-2", 13);
  p.text(0, TOP + 32, "log", "ink", 14, { bold: 1 });
  p.rect(x(end) + 2, TOP, wide - 4, TALL, { rx: 7, fill: "none", stroke: "write", stroke_dasharray: "4 3" });
  if (end > stored.length - 0.5)
    p.text(middle(end), TOP - 10, `${stored.length}`, "write-text", wide < 26 ? 11 : 14, { bold: 1, ...CENTRED });
  straightArrow(p, x(end + 1) + 62, TOP + 27, x(end + 1) + 4, TOP + 27, "write");
  p.text(x(end + 1) + 38, TOP + 16, "shop", "write-text", 14, { bold: 1, ...CENTRED });
  p.text(x(end + 1) + 38, TOP + 47, "writes", "write-text", 12, CENTRED);
  const lookOf = at => (at !== offset || act === "rewind" ? null : isSending ? GROUNDS.landing : READ);
  logRow(p, stored, { left: LEFT, top: TOP, wide, tall: TALL, lookOf });
  if (lookOf(offset) === READ && offset !== null)
    p.text(middle(offset), BOTTOM - 6, fitting(["just read", "read"], wide - 6, 11), "read-text", 11, CENTRED);

  const readers = READERS.map((name, row) => {
    const hasMoved = offset !== null && name === (act === "rewind" ? "audit" : act);
    const from = hasMoved ? offset : positions[name];
    return {
      name,
      at: between(from, positions[name], moved),
      next: moved ? positions[name] : from,
      y: BOTTOM + 44 + row * 58,
    };
  });
  for (const { at, y } of readers) straightArrow(p, middle(at), y - 16, middle(at), BOTTOM + 3, "read");
  for (const reader of readers) drawReader(p, reader, middle(reader.at), x(end), stored.length - reader.next);

  const reader = readers.find(({ name }) => name === act);
  const cell = [middle(offset), TOP + TALL / 2];
  if (isSending)
    travellingRecord(p, [[x(end + 1) + 38, cell[1]], cell], travelled, orders[offset], { wide: wide - 4, tall: TALL });
  if (reader && offset !== null)
    travellingRecord(p, [cell, [cell[0], reader.y - 30]], travelled, orders[offset], { look: READ });
  p.height = BOTTOM + 128;
  return p;
}

// A reader's name at `x`, and its lag up to the log's end.
function drawReader(p, { name, next, y }, x, endX, lag) {
  const clear = x + 34;
  if (endX > clear + 12) ruler(p, clear, endX, y - 5);
  p.text(x, y, name, "read-text", 14, { bold: 1, halo: "surface", ...CENTRED });
  p.text(x, y + 16, `reads ${next} next`, "read-text", 12, { halo: "surface", ...CENTRED });
  const from = Math.max(endX, clear) + 10;
  p.text(
    from,
    y,
    fitting([`lag ${lag}: ${plural(lag, "record")} to read`, `lag ${lag}`], p.width - from, 13),
    "ink-2",
    13,
  );
}

const VIEW = { pictureOf, sentenceOf, motionOf };
export const still = state => stillOf(VIEW, state);

class Offsets extends FirstView {
  constructor(model, el) {
    super(model, el, ["log"], VIEW);
  }

  get state() {
    return { log: this.model.get("log") };
  }

  buildControls() {
    const acts = { send: "send an order", billing: "billing reads", audit: "audit reads", rewind: "rewind audit to 0" };
    return Object.entries(acts).map(([act, words]) => button(words, () => this.ask(act)));
  }
}

export default firstOrMore(Offsets, detailed);
