// The search for an offset or a timestamp (search.py). Its `stage` is 1 when the file is picked, 2 after the jump, and 3 after the walk.

import { fitting, textWidth, thousands } from "../../kit/drawing.js";
import { arrowHead, callOut } from "../../kit/glyphs.js";
import { between, partOf, READ, smooth, straightArrow } from "../../kit/view.shapes.js";
import { drawBatch, TALL } from "./segments.layout.js";
import { range } from "./segments.words.js";

const LINE = { stroke: "read", stroke_width: 2 };
const PICK = { x: 3, top: 24, rise: 6, tip: 12 };
const JUMP = { drop: 31, least: 10, gap: 4 };
const HOP = { rise: TALL / 2 + 2, height: 24, least: 12, gap: 2 };
const FOUND = { gap: 8, rise: HOP.rise + 7 };
const WIDE = { jumpLeft: 70, stagesLeft: 150, stagesY: 11 };
const NARROW = { jumpLeft: 3, stagesLeft: 12, stagesY: 35 };
const STAGE = { columns: [0, 0.33, 0.7, 1], disc: 10, words: 24, baseline: 5 }; // the stages share a line

function drawStages(p, search, { stagesLeft, stagesY }) {
  const { start, entry, walked, found, end, stage, timestamp, timeEntry = null } = search;
  const byTime = timeEntry === null ? [] : [`time index: ${timeEntry}, index entry: ${entry}`];
  const jump = [...byTime, `jump to the index entry ${entry}`, "jump"];
  const stages = [
    [`pick the file by its ${timestamp === undefined ? "name" : "time"}`, "pick the file", "file"],
    entry === null ? [`start at byte ${thousands(start)}`, "start"] : jump,
    ...(walked ? [[`walk to ${range(found, end)}`, "walk"]] : []),
  ];
  stages.slice(0, Math.ceil(stage)).forEach((wordings, i) => {
    const [left, right] = STAGE.columns.slice(i).map(part => between(stagesLeft, p.width, part));
    callOut(p, `${i + 1}`, left + STAGE.disc, stagesY);
    p.text(left + STAGE.words, stagesY + STAGE.baseline, fitting(wordings, right - left - STAGE.words, 13), "ink", 13);
  });
}

function drawWalk(p, batches, y, x, { start, walked, found, end, bytes, stage, record }) {
  const top = y - HOP.rise;
  const goal = x((bytes[0] + bytes[1]) / 2);
  const centres = batches.map(({ sides }) => between(...sides, 0.5));
  const hasRoom = goal - x(start) > HOP.least * walked; // otherwise one arc stands for all hops
  const stops = [...(hasRoom ? centres.filter(at => x(start) < at && at < x(bytes[0])) : [x(start)]), goal];
  for (let i = 1; i <= partOf(stage, 2, 2.9) * (stops.length - 1); i++) {
    const peak = [(stops[i - 1] + stops[i]) / 2, top - HOP.height];
    p.path(["M", stops[i - 1] + HOP.gap, top, "Q", ...peak, stops[i] - HOP.gap, top], LINE);
    arrowHead(p, ...peak, stops[i] - HOP.gap, top, "read");
  }
  if (stage < 3) return;
  const words = `found ${record?.[0] ?? range(found, end)}`;
  const wide = textWidth(words, 13, true) + FOUND.gap;
  const left = goal + wide < p.width ? goal + FOUND.gap : Math.max(FOUND.gap, stops[0] - wide);
  drawBatch(p, bytes.map(x), y, "", { ...READ, fill: "none", stroke_width: 3.5 });
  p.text(left, y - FOUND.rise, words, "read-text", 13, { bold: 1 });
}

// An arrow comes down from the heading to the name of a file, until stage 1.
export function drawPick(p, y, stage) {
  p.line(PICK.x, PICK.top, PICK.x, between(PICK.top, y - PICK.rise, smooth(partOf(stage, 0, 1))), LINE);
  if (stage >= 1) arrowHead(p, 0, y - PICK.rise, PICK.tip, y - PICK.rise, "read", 7);
}

export function drawSearch(p, batches, y, { x, isNarrow }, search) {
  const { start, entry, stage } = search;
  const places = isNarrow ? NARROW : WIDE;
  drawPick(p, y, stage);
  if (stage > 1 && entry !== null) {
    const tip = between(places.jumpLeft + JUMP.least, x(start) - JUMP.gap, smooth(partOf(stage, 1, 2)));
    straightArrow(p, places.jumpLeft, y + JUMP.drop, tip, y + JUMP.drop, "read");
  }
  drawWalk(p, batches, y, x, search);
  drawStages(p, search, places);
}
