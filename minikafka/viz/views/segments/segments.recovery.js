// What recovery would do with a directory (recovery.py), and the damage in its files.
//
// Its `stage` is 1 when the first file is picked, 2 after the check, 3 when the damage is named, and 4 after the cut.

import { fileName, plural, sizeText, thousands } from "../../kit/drawing.js";
import { cross } from "../../kit/glyphs.js";
import { labelsOn } from "../../kit/view.labels.js";
import { between, partOf, smooth, sum } from "../../kit/view.shapes.js";
import { drawBatch, TALL } from "./segments.layout.js";
import { drawTorn, LOST } from "./segments.losses.js";
import { drawPick } from "./segments.search.js";

const STAGE = { picked: 1, checked: 2, named: 3, cut: 4 };
const MOVES = { check: 4, cut: 2 };
const BAR = { drop: TALL / 2 + 7, thick: 4, baseline: 38 }; // below the bytes that have passed the check
const POST = { half: TALL / 2 + 5, thick: 3 };
const CROSS = { radius: 6, leastRoom: 20 };
const NOTE = { size: 12, bold: 1 };

// ---- the film ----------------------------------------------------------------------------------

function pickSentence({ wasClosed, point, base }) {
  if (wasClosed) return "The shutdown was clean, so minikafka checks only the end of the last file.";
  if (point === null) return "No checkpoint says what was flushed, so recovery checks every file.";
  return `The log was flushed up to offset ${point}, so recovery begins with ${fileName(base)}.`;
}

function endSentence({ cut, lostBytes, laterFiles, isSetAside }, { end }) {
  const ending = `The next record gets offset ${end}.`;
  if (isSetAside) return `All intact records are below the log start, so minikafka moves the files aside. ${ending}`;
  if (!cut) return `Recovery finds no damage, and cuts nothing off. ${ending}`;
  const later = laterFiles ? `, including ${plural(laterFiles, "later file")}` : "";
  const place = `${fileName(cut.base)} at byte ${thousands(cut.bytes[0])}`;
  const kafka = cut.kind === "gap" ? " Apache Kafka would accept the gap." : "";
  return `Recovery cuts ${place}, and so removes ${sizeText(lostBytes)}${later}. ${ending}${kafka}`;
}

export function recoverySteps({ name, recovery, steps: [step] }) {
  const { cut, wasClosed, isSetAside } = recovery;
  const check = wasClosed ? "whether the last batch is whole" : "the length, the offsets and the CRC of each batch";
  return [
    { stage: 0, sentence: `What would recovery keep of ${name}?` },
    { stage: STAGE.picked, sentence: pickSentence(recovery) },
    { stage: STAGE.checked, moves: MOVES.check, sentence: `It checks ${check}.` },
    ...(cut ? [{ stage: STAGE.named, sentence: `At byte ${thousands(cut.bytes[0])}, ${cut.reason}.` }] : []),
    { stage: STAGE.cut, moves: cut || isSetAside ? MOVES.cut : 0, sentence: endSentence(recovery, step) },
  ];
}

// What a frame has at a stage: the batches that are `dropping`, and how far the damage is known and cut off.
export function recoveryAt({ recovery, steps: [{ end }] }, stage) {
  const part = partOf(stage, STAGE.named, STAGE.cut);
  const offsets = [recovery.isSetAside ? -1 : end, Infinity];
  const isDropping = part > 0 && (recovery.cut || recovery.isSetAside);
  const dropping = isDropping ? { offsets, part, isLost: true } : undefined;
  return { recovery: { ...recovery, stage }, dropping, unnamed: stage <= STAGE.checked && recovery.cut?.base };
}

// ---- the picture -------------------------------------------------------------------------------

// Damaged bytes are solid red. In a recovery, they turn red while they are named, and then drain with the cut.
export function drawDamage(p, { kind, base, bytes }, y, x, { recovery }) {
  const stage = base >= recovery?.cut?.base ? recovery.stage : STAGE.named;
  const left = x(bytes[0]);
  const right = between(left, x(bytes[1]), smooth(partOf(stage, STAGE.checked, STAGE.named)));
  const part = partOf(stage, STAGE.named, STAGE.cut);
  if (kind === "torn" && !part) drawTorn(p, left, right, y);
  else if (kind !== "gap") drawBatch(p, [left, right], y, "", LOST, { part, fill: "lost" });
  if (part === 1 && right - left > CROSS.leastRoom) cross(p, (left + right) / 2, y, CROSS.radius);
  drawPost(p, left, y, "lost");
}

const drawPost = (p, x, y, stroke) => p.line(x, y - POST.half, x, y + POST.half, { stroke, stroke_width: POST.thick });

// The first and the last byte that recovery checks in each file.
function checkedBytes(files, { base, place, cut }) {
  return files.map(file => {
    if (file.base < base || file.base > cut?.base) return [0, 0];
    return [file.base === base ? place : 0, file.base === cut?.base ? cut.bytes[0] : file.places.at(-1)];
  });
}

// A post moves through the files, and leaves a bar below the bytes that are intact.
function drawCheck(p, put, { files, recovery }, x, middles) {
  const spans = checkedBytes(files, recovery);
  const part = partOf(recovery.stage, STAGE.picked, STAGE.checked);
  let restBytes = part * sum(spans.map(([from, to]) => to - from));
  spans.forEach(([from, to], row) => {
    const reached = Math.min(to, from + restBytes);
    if (reached <= from) return;
    const y = middles[row];
    restBytes -= reached - from;
    p.rect(x(from), y + BAR.drop, Math.max(1, x(reached) - x(from)), BAR.thick, { fill: "commit" });
    put(x(from), y + BAR.baseline, ["intact"], "commit-text", NOTE);
    if (reached < to) drawPost(p, x(reached), y, "ink");
  });
}

export function drawRecovery(p, frame, x, middles) {
  const { put, finish } = labelsOn(p);
  const { stage, base, cut, lostBytes } = frame.recovery;
  const middleOf = wanted => middles[frame.files.findIndex(file => file.base === wanted)];
  drawPick(p, middleOf(base), stage);
  if (cut && stage > STAGE.checked) {
    const [at, y] = [x(cut.bytes[0]), middleOf(cut.base)];
    const words = stage > STAGE.named ? [`cut off: ${sizeText(lostBytes)}`, "cut off"] : ["the check fails", "fails"];
    [0, 1].some(align => put(at, y + BAR.baseline, words, "lost-text", { ...NOTE, align }));
  }
  drawCheck(p, put, frame, x, middles);
  finish();
}
