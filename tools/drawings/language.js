// The figure in LANGUAGE.md: every symbol, drawn by the same functions as in the widgets.
//
//     ideas ▭▭▭▭▭▭      six, each with its colour and a shape that works without colour
//     signs ▭▭▭▭▭▭      one cell for each
//           ▭▭▭▭▭▭

import { Picture, wrapped } from "../../minikafka/viz/kit/drawing.js";
import {
  batchBox,
  bracket,
  callOut,
  controllerRing,
  crack,
  cross,
  crown,
  cut,
  DEAD,
  diamond,
  folder,
  freeSlot,
  notched,
  parked,
  pin,
  pointer,
  ribbon,
  tag,
  tick,
  timerRing,
  whoLook,
} from "../../minikafka/viz/kit/glyphs.js";
import { straightArrow } from "../../minikafka/viz/kit/view.shapes.js";

const IDEAS = [
  ["Written", "write", "producers, open batches, new writes", "a nib: points out or down"],
  ["Committed", "commit", "high watermark, in sync, acknowledged", "a solid post, a tick"],
  ["Read", "read", "consumers, positions, lag, groups", "a notch, a pointer from below"],
  ["Decided", "rule", "leaders, epochs, votes, limits", "crown, ribbon, circle"],
  ["Lost", "lost", "crash, cut, drop, out of sync", "cross, crack, dashes, a strike"],
  ["Waiting", "edge", "parked requests, timers, not committed", "no colour: a hatch, an arc"],
];

// Draw committed log cells starting at x. The last cell can be of another kind.
function cells(p, x, y, count, last = "committed") {
  for (let i = 0; i < count; i++) batchBox(p, i === count - 1 ? last : "committed", x + i * 16, y, 16, 18);
}

// Each entry has a title, a description, and a function that draws it around (x, y).
const SIGNS = [
  [
    "Controller",
    "a circle; the active one is bold",
    (p, x, y) => {
      controllerRing(p, x - 24, y, 18, "101", true);
      controllerRing(p, x + 24, y, 18, "102");
    },
  ],
  [
    "Leader",
    "a crown; grey once it is deposed",
    (p, x, y) => {
      crown(p, x - 14, y);
      crown(p, x + 14, y, "edge");
    },
  ],
  [
    "Epoch, term",
    "a ribbon with its number",
    (p, x, y) => {
      ribbon(p, x - 40, y - 8, "e4");
      ribbon(p, x, y - 8, "term 6");
    },
  ],
  ["Timer", "it fires when the arc is full", (p, x, y) => timerRing(p, x, y, 18, 0.72, "848")],
  [
    "Rebalance",
    "a diamond on a time axis",
    (p, x, y) => {
      p.line(x - 40, y, x + 40, y, { stroke: "edge" });
      diamond(p, x + 8, y, "ink");
    },
  ],
  [
    "Partition",
    "a lane; offsets grow to the right",
    (p, x, y) => {
      p.text(x - 42, y - 12, "orders-0", "ink", 12, { bold: 1 });
      p.rect(x - 44, y - 6, 88, 26, { rx: 3, fill: "raised", stroke: "line" });
      cells(p, x - 40, y - 2, 4);
      freeSlot(p, x + 26, y - 2, 14, 18);
    },
  ],
  [
    "Segment",
    "a folder; the open one has no right edge",
    (p, x, y) => {
      folder(p, { x0: x - 46, x1: x - 4, top: y - 20, y0: y - 8, y1: y + 18, tab: 36 });
      folder(p, { x0: x + 4, x1: x + 46, top: y - 20, y0: y - 8, y1: y + 18, tab: 36, isOpen: true });
    },
  ],
  [
    "Index entry",
    "a pin below the batch it points to",
    (p, x, y) => {
      cells(p, x - 24, y - 16, 3);
      pin(p, x + 1, y + 2, y + 16);
    },
  ],
  [
    "Batch",
    "an outline around its records",
    (p, x, y) => {
      p.rect(x - 42, y - 17, 84, 34, { rx: 4, fill: "surface", stroke: "edge", stroke_width: 1.3 });
      for (let i = 0; i < 3; i++) p.rect(x - 37 + i * 25.5, y - 11, 23, 22, { rx: 2.5, fill: "cell" });
    },
  ],
  [
    "Record",
    "a cell with its offset and its key",
    (p, x, y) => {
      p.rect(x - 23, y - 23, 46, 46, { rx: 3, fill: "cell", stroke: "edge" });
      p.text(x, y - 4, "243", "ink", 14, { bold: 1, text_anchor: "middle" });
      p.text(x, y + 16, "bob", "ink-2", 11, { text_anchor: "middle" });
    },
  ],
  [
    "Who",
    "a key, a member or a transaction, by name",
    (p, x, y) =>
      [..."ABCDEF"].forEach((name, i) => {
        p.rect(x - 59 + i * 20, y - 11, 17, 22, { rx: 4, ...whoLook(i + 1) });
        p.text(x - 50.5 + i * 20, y + 4, name, "ink", 11, { text_anchor: "middle" });
      }),
  ],
  [
    "Offset",
    "a position in the log, counted from 0",
    (p, x, y) =>
      [41, 42, 43].forEach((offset, i) => {
        batchBox(p, "committed", x - 39 + i * 26, y - 10, 26, 20);
        p.text(x - 26 + i * 26, y + 4, `${offset}`, "ink", 11, { text_anchor: "middle" });
      }),
  ],
  ["Landing", "a new write, in the producer’s colour", (p, x, y) => cells(p, x - 32, y - 9, 4, "landing")],
  ["Not committed", "hatched: may still be lost", (p, x, y) => cells(p, x - 32, y - 9, 4, "written")],
  [
    "Free slot",
    "where the next record goes",
    (p, x, y) => {
      cells(p, x - 32, y - 9, 3);
      freeSlot(p, x + 18, y - 8, 14, 16);
    },
  ],
  [
    "Gone",
    "deleted, or out of reach",
    (p, x, y) => {
      batchBox(p, "gone", x - 32, y - 9, 16, 18);
      cells(p, x - 16, y - 9, 3);
    },
  ],
  [
    "Log start",
    "a heavy bracket: nothing before it",
    (p, x, y) => {
      cells(p, x - 22, y - 9, 3);
      bracket(p, x - 27, y - 13, y + 13);
    },
  ],
  [
    "High watermark",
    "a post after the committed records",
    (p, x, y) => {
      cells(p, x - 32, y - 9, 4, "written");
      p.line(x + 16, y - 18, x + 16, y + 18, { stroke: "commit", stroke_width: 3 });
    },
  ],
  [
    "Out of sync",
    "a replica with a dashed red outline",
    (p, x, y) => {
      p.rect(x - 38, y - 16, 76, 32, { rx: 6, fill: "surface", ...DEAD });
      cells(p, x - 30, y - 9, 2);
    },
  ],
  [
    "Message",
    "an arrow in the colour of its idea",
    (p, x, y) => {
      straightArrow(p, x - 40, y - 8, x + 40, y - 8, "write");
      straightArrow(p, x + 40, y + 8, x - 40, y + 8, "commit");
    },
  ],
  [
    "Lost message",
    "its line stops at a cross",
    (p, x, y) => {
      p.line(x - 42, y + 16, x, y, { stroke: "write", stroke_width: 1.6 });
      p.line(x, y, x + 42, y - 16, { stroke: "edge", stroke_dasharray: "1.5 3" });
      cross(p, x, y, 5);
    },
  ],
  [
    "Cut link",
    "two slashes across a broken line",
    (p, x, y) => {
      p.line(x - 42, y, x + 42, y, { stroke: "edge", stroke_dasharray: "4 3" });
      cut(p, x, y);
    },
  ],
  ["Parked request", "a hatched bar that says why it ended", (p, x, y) => parked(p, x - 44, y - 9, 88, 17, "")],
  [
    "Acknowledged",
    "a tick: the record is safe",
    (p, x, y) => {
      p.line(x - 34, y, x + 2, y, { stroke: "edge" });
      tick(p, x + 14, y);
    },
  ],
  [
    "Producer",
    "a pointed tag",
    (p, x, y) => {
      tag(p, x - 38, y - 13, 76, { h: 26 });
      p.text(x - 30, y + 4, "till", "write-text", 12, { bold: 1 });
    },
  ],
  [
    "Consumer",
    "a tag with a notch",
    (p, x, y) => {
      notched(p, x - 38, y - 13, 76, { h: 26 });
      p.text(x - 24, y + 4, "billing", "read-text", 12, { bold: 1 });
    },
  ],
  [
    "Position and lag",
    "a pointer, and a bar over the unread records",
    (p, x, y) => {
      cells(p, x - 40, y - 16, 5);
      p.rect(x - 8, y + 4, 48, 4, { fill: "read" });
      pointer(p, x - 8, y + 4);
    },
  ],
  [
    "Crash",
    "a cracked box with the time; the disk remains",
    (p, x, y) => {
      p.rect(x - 38, y - 20, 76, 40, { rx: 6, fill: "surface", ...DEAD });
      crack(p, x + 36, y - 22, y + 22);
      p.text(x - 28, y + 4, "11.00 s", "lost-text", 11, { bold: 1 });
    },
  ],
  ["Call-out", "the text has the same number", (p, x, y) => callOut(p, "1", x, y)],
];

const IDEA_TALL = 128;
const SIGN_TALL = 128;
const MIN_WIDTH = 132;

export function still({ width }) {
  const picture = new Picture(width),
    columns = Math.max(2, Math.floor(width / MIN_WIDTH)),
    wide = width / columns;
  const cell = (i, top, tall, paintIt) => {
    const x = (i % columns) * wide,
      y = top + Math.floor(i / columns) * tall;
    picture.rect(x, y, wide, tall, { fill: "surface", stroke: "line" });
    paintIt(x, y);
  };
  const drawCaption = (x, y, title, words, colour = "ink-2") => {
    if (title) picture.text(x, y, title, "ink", 12, { bold: 1 });
    wrapped(words, wide - 18, 11).forEach((line, i) => picture.text(x, y + 15 + i * 13.5, line, colour, 11));
  };
  IDEAS.forEach(([title, idea, things, shape], i) =>
    cell(i, 0, IDEA_TALL, (x, y) => {
      const [left, top, half] = [x + 10, y + 12, (wide - 20) / 2];
      if (idea === "edge") {
        picture.rect(left, top, 2 * half, 16, { fill: "surface", stroke: "edge" });
        picture.hatch(left, top, 2 * half, 16, "edge", 5);
      } else {
        picture.rect(left, top, half, 16, { fill: idea });
        picture.rect(left + half, top, half, 16, { fill: `${idea}-soft` });
        picture.text(left + half + 6, top + 12, "Ag 0123", `${idea}-text`, 11, { bold: 1 });
      }
      drawCaption(left, y + 46, title, things);
      const lines = wrapped(things, wide - 18, 11).length;
      drawCaption(left, y + 46 + lines * 13.5, "", shape, "ink-3");
    }),
  );
  const top = Math.ceil(IDEAS.length / columns) * IDEA_TALL;
  SIGNS.forEach(([title, words, paintIt], i) =>
    cell(i, top, SIGN_TALL, (x, y) => {
      paintIt(picture, x + wide / 2, y + 36);
      drawCaption(x + 10, y + 80, title, words);
    }),
  );
  picture.height = top + Math.ceil(SIGNS.length / columns) * SIGN_TALL;
  const label = `Six ideas and ${SIGNS.length} signs: ${[...IDEAS, ...SIGNS].map(([title]) => title).join(", ")}.`;
  return { width, height: picture.height, shapes: picture.shapes, anchors: {}, label };
}
