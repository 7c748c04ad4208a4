// The state of a log at any moment of its film. A frame is a step (see files.py) with its `ruler`, and may also have:
//
//     arrival    the batch on its way: its file's `row`, its `box` in that file, its `motion`, and its `part` of the way
//     refusal    why the active file does not take that batch: "size" or "time"
//     dropping   the `offsets` that are going, the `part` that has gone, and whether they are lost
//     checked    the byte of the active file up to which recovery has checked it

import { between } from "../../kit/view.shapes.js";
import { aged, rewound, withDeletions } from "./segments.ruler.js";
import { activeRow } from "./segments.words.js";

// A file with only its first boxes.
function shortened(file, boxes) {
  const [offsets, places] = [file.offsets, file.places].map(edges => edges.slice(0, boxes + 1));
  return { offsets, places, records: file.records, index: file.index.filter(([, place]) => place < places.at(-1)) };
}

// The clock runs, and nothing arrives.
function waiting({ before, step, rulers: [from, to], time }) {
  const backUs = from?.unit === "ms" ? step.time - time : 0;
  return { ...before, ruler: from && withDeletions(aged(from, time - before.time), from, to, backUs) };
}

// The ruler while a group of batches arrives, of which some bytes are still missing.
function growingRuler({ step, rulers: [from, to], time }, missingBytes) {
  const back = to.unit === "ms" ? step.time - time : missingBytes;
  return withDeletions(rewound(to, back), from, to, back);
}

// The ruler while a single batch arrives. If the batch begins a file, that file exists already, and is empty.
function rulerBefore(way) {
  const { before, step } = way;
  const { ruler } = waiting(way);
  const bar = { far: 0, near: 0, base: before.end, count: 1, isDeleted: false };
  return step.opened > before.opened ? { ...ruler, bars: [...ruler.bars, bar] } : ruler;
}

// The `box` of a file that is on its way, and its `part` of that way. Each new box has its own slice of the movement.
// There is none if the batches only join a box of a large file.
function comingBox({ offsets }, { before, step, part }) {
  const reached = between(before.end, step.end, part);
  const box = offsets.findIndex((first, i) => first >= before.end && offsets[i + 1] > reached);
  return box < 0 ? undefined : { box, part: Math.max(0, reached - offsets[box]) / (offsets[box + 1] - offsets[box]) };
}

// The batches of a step go into its active file, one after the other.
function arriving(way, motion) {
  const { before, step, rulers } = way;
  const row = activeRow(step);
  const file = step.files[row];
  const coming = comingBox(file, way);
  const landed = coming?.box ?? file.offsets.length - 1;
  const isGroup = step.appended[0] - before.appended[0] > 1;
  const rows = before.files[row]?.base === file.base ? before.files : step.files;
  const missingBytes = file.places.at(-1) - file.places[landed];
  return {
    ...before,
    files: rows.map((each, at) => (at === row ? { ...each, ...shortened(file, landed) } : each)),
    end: file.offsets[landed],
    ruler: rulers[1] && (isGroup ? growingRuler(way, missingBytes) : rulerBefore(way)),
    arrival: coming && { ...coming, file, row, motion, isGroup },
  };
}

// A batch comes to the end of the file that it will close.
function approaching(way, part) {
  const { files } = way.step;
  return { ...waiting(way), arrival: { file: files.at(-1), row: files.length - 1, box: 0, motion: "approach", part } };
}

// The same frame, with this part of the bytes that have survived a power failure marked as being on the disk.
function copied(frame, loss, part) {
  const withEdge = file => {
    const place = between(file.flushed[1], loss.place + (loss.torn[0] ?? 0), part);
    return { ...file, flushed: [file.offsets[file.places.findLastIndex(edge => edge <= place)], place] };
  };
  return {
    ...frame,
    files: frame.files.map(file => (file.flushed && file.base === loss.base ? withEdge(file) : file)),
  };
}

// The state at a step. After a power failure, it has only what was on the disk.
function reached({ step, rulers }, part = 1) {
  const frame = { ...step, ruler: rulers[1] };
  if (!step.loss) return frame;
  return { ...copied(frame, step.loss, 1), dropping: { offsets: step.loss.offsets, part, isLost: true } };
}

// Recovery reads the active file from its beginning, as far as its batches are whole. The cut comes a step later.
function checking(way) {
  const { step, following, part } = way;
  const file = step.files[activeRow(step)];
  const comingCut = following.kind === "cut" ? following.cut : step.loss;
  const wholeBytes = comingCut?.base === file.base ? comingCut.place : file.places.at(-1);
  return { ...reached(way), checked: part * wholeBytes };
}

function dropping(way) {
  const { before, step, part } = way;
  const isLost = step.kind === "cut";
  const kept = step.files.find(({ deleted }) => !deleted);
  const end = step.kind === "trim" ? step.start : Math.min(step.start, kept?.base);
  const offsets = isLost ? step.cut.offsets : [step.kind === "trim" ? before.start : 0, end];
  return { ...waiting(way), dropping: { offsets, part, isLost, areFiles: step.kind === "delete" } };
}

const MOTIONS = {
  wait: way => ({ ...reached({ step: way.before, rulers: [] }), ruler: waiting(way).ruler }),
  arrive: way => arriving(way, "arrive"),
  approach: way => approaching(way, way.part),
  refuse: way => ({ ...approaching(way, 1), refusal: way.step.files.at(-2).closed }),
  roll: way => arriving(way, "roll"),
  copy: way => copied(waiting(way), way.step.loss, way.part),
  lose: way => reached(way, way.part),
  check: checking,
  drop: dropping,
  skip: reached, // over files that never have a row
  sudden: reached,
};
const COMPLETING = ["arrive", "roll", "drop"]; // at the end of these motions, the picture has the step's state

export function frameOf({ steps, rulers }, moment) {
  const isOnTheWay = moment.part || (!moment.step.sentence && moment.next.isEarly);
  const { to, motion } = isOnTheWay ? moment.next : moment.step;
  const part = isOnTheWay ? moment.part : 1;
  const [before, step, following] = [to - 1, to, to + 1].map(index => steps[index]);
  const way = { before, step, following, rulers: [rulers[to - 1], rulers[to]], time: moment.time, part };
  return part === 1 && COMPLETING.includes(motion) ? reached(way) : MOTIONS[motion](way);
}
