// Where the things in Groups stand. From left to right: the partitions' names, their logs, their lags, the lines that
// bend towards the owners, and the members.

import { textWidth, thousands } from "../../kit/drawing.js";
import { shortNames } from "../../kit/view.shapes.js";
import {
  axisOf,
  CAPTION,
  countOf,
  marginOf,
  marksOf,
  nameOfLane,
  PHONE,
  sizeOf,
  stripesWithin,
  widest,
} from "../offsets/offsets.logs.js";

const WIDE = { nameShare: 0.3, bend: 64, memberPitch: 29, memberTall: 27, ring: 9 };
const NARROW = { nameShare: 0.22, bend: 14, memberPitch: 36, memberTall: 31, ring: 6 };
const BOX = { state: 90, longState: 24, groupShare: 0.2, leastName: 50, padding: 22 }; // the widths in a member's box
const PITCH = { fewLogs: 46, manyLogs: 33, narrow: 30 };
const HEIGHT = 190; // for all logs
const TOP = CAPTION - 4;
const CAPTION_ROOM = CAPTION - 6; // above a marked log
const MOST_CAPTIONS = 3; // with more marked logs, the first line has all captions
const WIDEST_CELL = 120;
const CELL_SHARE = 0.72; // of the pitch
export const TAIL_GAP = 7; // on each side of the text at the end of a log

function unreadWordsOf(row) {
  if (row.lag) return ["group", `lag ${thousands(row.lag)}`];
  const unread = row.committed < 0 && countOf(row.stripes.filter(it => it.mark === "unread"));
  return unread ? [thousands(unread), row.verb === "read" ? "unread" : "unfetched"] : [];
}

// The lines of text at the end of a log. Without a commit, there is no group lag.
export function tailOf(row, isNarrow) {
  const written = { ...row, stripes: stripesWithin(row.stripes, 0, Math.round(row.edge ?? row.end)) };
  const words = unreadWordsOf(written);
  const size = row.end > row.records.length && `${sizeOf(written)} in log`;
  return isNarrow ? words : [[size, words.join(" ")].filter(Boolean).join(" · ")];
}

function boxWidthOf({ steps, group }, names, width) {
  const hasLongState = steps.some(step => step.members.some(({ state }) => state === "disconnected"));
  const more = hasLongState ? BOX.longState : 0;
  const name = widest(names, 12, true);
  if (width < PHONE) return Math.max(BOX.leastName + more, name) + BOX.padding;
  return Math.max(name + BOX.state + more, Math.min(width * BOX.groupShare, textWidth(group) + 1));
}

function columnsOf(film, width, sizes) {
  const { lanes, steps } = film;
  const margin = marginOf(lanes.map(nameOfLane), width);
  const fullNames = steps.at(-1).members.map(({ name }) => name);
  const names = shortNames(fullNames, width * sizes.nameShare, 12, true);
  const memberX = width - boxWidthOf(film, names, width);
  const bendX = memberX - sizes.bend;
  const toldRows = steps.flatMap(step => (step.sentence ? step.rows : []));
  const tails = toldRows.flatMap(row => tailOf(row, width < PHONE));
  const right = bendX - widest(tails, 11, true) - 2 * TAIL_GAP;
  const axis = axisOf(Math.max(...lanes.map(({ end }) => end)), margin.left, right, WIDEST_CELL);
  return { margin, names, memberX, bendX, axis };
}

function rowsOf({ rows, members }, isNarrow, { memberPitch }) {
  const marked = rows.map((row, at) => at > 0 && marksOf(row).length > 0);
  const captions = marked.filter(Boolean).length;
  const isDense = captions > MOST_CAPTIONS;
  const extra = isDense ? 0 : captions * CAPTION_ROOM;
  const room = isNarrow ? PITCH.narrow : (HEIGHT - extra) / rows.length;
  const pitch = Math.min(rows.length > 2 ? PITCH.manyLogs : PITCH.fewLogs, room);
  const membersHeight = Math.min(isNarrow ? Infinity : HEIGHT, members.length * memberPitch);
  const height = Math.max(pitch * rows.length + extra, membersHeight);
  const stride = (height - extra) / rows.length;
  let y = TOP - stride / 2;
  const middles = marked.map(isMarked => (y += stride + (isMarked && !isDense ? CAPTION_ROOM : 0)));
  const slot = height / members.length;
  const memberY = at => (members.length === rows.length ? middles[at] : TOP + (at + 0.5) * slot);
  return { tall: pitch * CELL_SHARE, stride, middles, slot, memberY, height, isDense, marked };
}

export function layoutOf(film, width) {
  const isNarrow = width < PHONE;
  const sizes = isNarrow ? NARROW : WIDE;
  return { ...columnsOf(film, width, sizes), ...rowsOf(film.steps.at(-1), isNarrow, sizes), sizes, isNarrow };
}
