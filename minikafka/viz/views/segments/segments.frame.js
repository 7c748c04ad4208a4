// The state of a log at any moment of its film. A frame is a step (see files.py) with its `ruler`, and may also have:
//
//     arrival    the batch on its way: its file's `row`, its `box` in that file, its `motion`, and its `part` of the way
//     refusal    why the active file does not take that batch: "size" or "time"
//     dropping   the `offsets` that are going, the `part` that has gone, and whether they are lost
//     checked    the byte of the active file up to which recovery has checked it

import { between } from "../view.shapes.js";
import { aged, rewound, withDeletions } from "./segments.ruler.js";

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

// The ruler while several batches arrive. Of the batches in files without a row, only the sum of the sizes is known.
function growingRuler({ before, step, rulers: [from, to], time, part }, missingBytes) {
  const [batches, bytes] = step.appended.map((total, i) => total - before.appended[i]);
  const landed = Math.floor(part * batches) / batches;
  const back = to.unit === "ms" ? step.time - time : (missingBytes ?? Math.round(bytes * (1 - landed)));
  return withDeletions(rewound(to, back, between(before.end, step.end, landed)), from, to, back);
}

// The batches of a step arrive one after the other, each in its own slice of the movement.
function arriving(way, motion = "arrive") {
  const { before, step, rulers, part } = way;
  const reached = between(before.end, step.end, part);
  const row = step.files.findIndex(({ offsets, closed, deleted }) => !closed && !deleted && offsets.length > 1);
  const file = step.files[row];
  const isGroup = step.appended[0] - before.appended[0] > 1;
  const frame = waiting(way);
  if (!file) return { ...frame, ruler: isGroup && rulers[1] ? growingRuler(way) : frame.ruler };

  const { offsets, places } = file;
  const coming = offsets.findIndex((first, i) => first >= before.end && offsets[i + 1] > reached);
  const box = coming < 0 ? offsets.length - 1 : coming;
  const earlier = motion === "roll" || !before.files[row] ? step.files : before.files;
  const files = earlier.map((old, at) => (at === row ? { ...old, ...shortened(file, box) } : old));
  const own = Math.max(0, reached - offsets[box]) / (offsets[box + 1] - offsets[box]);
  return {
    ...frame,
    files,
    end: offsets[box],
    ruler: isGroup && rulers[1] ? growingRuler(way, places.at(-1) - places[box]) : frame.ruler,
    arrival: coming < 0 ? undefined : { file, row, box, motion, isGroup, part: own },
  };
}

// A batch comes to the end of the file that it will close.
function approaching(way, part) {
  const { files } = way.step;
  return { ...waiting(way), arrival: { file: files.at(-1), row: files.length - 1, box: 0, motion: "approach", part } };
}

// The new file exists, and is empty until the batch is there.
function rolling(way) {
  const { ruler, ...frame } = arriving(way, "roll");
  const bar = { far: 0, near: 0, base: frame.end, count: 1, isDeleted: false };
  return { ...frame, ruler: ruler && { ...ruler, bars: [...ruler.bars, bar] } };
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

// Recovery reads the active file from its beginning, as far as its batches are whole.
function checking(way) {
  const { step, following, part } = way;
  const file = step.files.findLast(({ closed, deleted }) => !closed && !deleted);
  const cut = step.loss ?? (following.kind === "cut" && following.cut);
  return { ...reached(way), checked: file ? part * (cut.base === file.base ? cut.place : file.places.at(-1)) : 0 };
}

function dropping(way) {
  const { before, step, part } = way;
  const isLost = step.kind === "cut";
  const rows = step.files.filter(({ deleted }) => deleted);
  const end = step.kind === "trim" ? step.start : Math.min(step.start, rows.at(-1)?.offsets.at(-1));
  const offsets = isLost ? step.cut.offsets : [step.kind === "trim" ? before.start : 0, end];
  return { ...waiting(way), dropping: { offsets, part, isLost, areFiles: step.kind === "delete" } };
}

const MOTIONS = {
  wait: way => ({ ...reached({ step: way.before, rulers: [] }), ruler: waiting(way).ruler }),
  arrive: arriving,
  approach: way => approaching(way, way.part),
  refuse: way => ({ ...approaching(way, 1), refusal: way.step.files.at(-2).closed }),
  roll: rolling,
  copy: way => copied(waiting(way), way.step.loss, way.part),
  lose: way => reached(way, way.part),
  check: checking,
  drop: dropping,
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
