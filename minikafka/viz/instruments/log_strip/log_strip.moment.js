// The state of the logs at a moment, and the part that a strip shows.
//
//     columns ─► look(moment) ─► view: offsets, files, batches, readers, flights
//
//     0 ──────────── 120 ═══════════════════════ 250        a log: deleted, then alive
//                          [ from ········ from + span ]     its window; unless the reader has
//                                                            moved it, it ends at the log end

import { plural, whole } from "../../widgets/drawing.js";
import { transactionsAt } from "../../widgets/transactions.js";

const NEVER_ENDED = -1;
const ABSENT = -1;
export const KILLS = ["was killed", "lost power"];
const ENDINGS = ["stopped", ...KILLS]; // as in log_columns.py
const NOT_IN_SYNC = ["out of sync", "new, not in sync yet", "removed"]; // by standing
const FAR_PX = 44;
export const NEAR_PX = 76; // maximum record width: initial, and zoomed in

function at(steps, moment) {
  let low = 0,
    high = steps.moment.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (steps.moment[middle] <= moment) low = middle + 1;
    else high = middle;
  }
  return low && steps.value[low - 1] !== ABSENT ? steps.value[low - 1] : null;
}

const isThere = (columns, i, moment) =>
  columns.born[i] <= moment && (columns.gone[i] === NEVER_ENDED || columns.gone[i] >= moment);

export function look(story, index, moment, time = story.moments.time_us[moment]) {
  const lane = story.lanes[index],
    end = at(lane.log_end, moment);
  if (end === null) return null;
  const view = {
    log_start: at(lane.log_start, moment),
    high_watermark: at(lane.high_watermark, moment),
    log_end: end,
    segments: [],
    batches: [],
    readers: [],
    size_bytes: 0,
    cut_from: lane.cut[moment] ?? -1,
    flights: flightsAt(story, index, moment, time),
    down: at(lane.down, moment) === 1,
    epoch: at(lane.epoch, moment),
    is_paused: at(lane.down, moment) === 2,
    follows: at(lane.follows, moment),
    in_sync: at(lane.in_sync, moment),
    standing: at(lane.standing, moment) ?? 0,
    // The end of the partition's longest log, so that all replicas show the same offsets.
    reach: Math.max(...replicasOf(story, index).map(i => at(story.lanes[i].log_end, moment) ?? 0)),
  };
  view.transactions = transactionsAt(lane.transactions, moment, view.log_start, view.high_watermark);
  // This broker is deposed if another one leads in a later epoch.
  view.is_deposed = story.lanes.some(other => other.name === lane.name && (at(other.epoch, moment) ?? -1) > view.epoch);
  lane.segments.base.forEach((base, i) => {
    if (isThere(lane.segments, i, moment)) view.segments.push([base, lane.segments.gone[i] === moment]);
  });
  view.segments.sort((a, b) => a[0] - b[0]);
  view.first = view.segments.length ? view.segments[0][0] : end;
  for (let i = 0; i < lane.batches.base.length; i++)
    if (isThere(lane.batches, i, moment)) {
      view.batches.push([i, kindOf(lane, i, moment, view)]);
      view.size_bytes += lane.batches.size_bytes[i];
    }
  for (const name in lane.readers) {
    const now = at(lane.readers[name], moment);
    if (now === null) continue;
    const ending = lane.endings[name] && ENDINGS[at(lane.endings[name], moment)];
    const verb = ending ? `${ending} at` : lane.groups.includes(name) ? "committed" : "reads";
    const before = at(lane.readers[name], moment - 1) ?? now;
    view.readers.push({
      name,
      offset: now,
      before,
      verb,
      kill: KILLS.includes(ending) ? ending : "",
      ...coloursOf(story, name),
    });
  }
  return view;
}

// Behind a view, a reader keeps the colour that it has there, and its name is written in ink.
function coloursOf({ colours }, name) {
  if (!colours) return { tone: "read", textTone: "read-text" };
  return { tone: colours[name] ? `who-${colours[name]}` : "ink", textTone: "ink" };
}

// The words after a reader's name, as in Offsets: "reads 2 next", "committed 2" or "was killed at 2".
export const placeOf = ({ verb, offset }) => `${verb} ${whole(offset)}${verb === "reads" ? " next" : ""}`;

// The same in fewer words, which still tell a kill: "at 2" or "killed at 2".
export const briefPlaceOf = ({ kill, offset }) => `${kill.replace("was ", "")} at ${whole(offset)}`.trim();

// The lanes of all replicas of this lane's partition. Outside a cluster, only the lane itself.
export function replicasOf({ lanes }, index) {
  const {
    name,
    in_sync: { value },
  } = lanes[index];
  return value.length ? [...lanes.keys()].filter(i => lanes[i].name === name) : [index];
}

function kindOf(lane, i, moment, view) {
  const { base, end, born, gone } = lane.batches;
  if (base[i] >= view.log_end) return "cut";
  if (gone[i] === moment || end[i] <= view.log_start) return "gone";
  if (end[i] <= view.high_watermark) return "committed";
  return born[i] === moment ? "landing" : "written";
}

function flightsAt(story, index, moment, time) {
  const flights = story.flights,
    times = story.moments.time_us,
    last = times.length - 1,
    found = [];
  for (let i = 0; i < flights.lane.length; i++) {
    const sent = flights.sent[i],
      end = flights.end[i],
      known = flights.acknowledged[i];
    const until = known !== NEVER_ENDED ? known : end !== NEVER_ENDED ? end : last;
    if (flights.lane[i] !== index || moment < sent || moment > until) continue;
    if (end === NEVER_ENDED || moment < end) {
      const start = times[sent],
        stop = times[end !== NEVER_ENDED ? end : last];
      const progress = (time - start) / Math.max(1, stop - start);
      found.push({ label: flights.label[i], progress, state: "flying", base: -1 });
    } else {
      const state = moment === known ? "known" : flights.lost[i] ? "lost" : moment === end ? "landing" : "landed";
      found.push({ label: flights.label[i], progress: 1, state, base: flights.base[i] });
    }
  }
  return found;
}

// A version number for each lane and moment. Equal versions look the same, except for requests in transit. A
// moment changes the lanes of its partition (or all lanes, if it has none) when it begins and when it ends.
export function versions(story) {
  return story.lanes.map(({ name }) => {
    let version = 0,
      isOwn = false;
    return story.moments.lane.map(lane => {
      if (isOwn) version += 1;
      isOwn = lane === -1 || story.lanes[lane].name === name;
      return isOwn ? (version += 1) : version;
    });
  });
}

// The lane of a moment, or of the last moment that has one. For replicas, it is the leader's lane.
export function laneOf(story, moment) {
  const found = story.moments.lane.slice(0, moment + 1).findLast(lane => lane >= 0) ?? 0;
  if (!story.lanes.length) return 0;
  const epoch = index => at(story.lanes[index].epoch, moment) ?? -1;
  return replicasOf(story, found).reduce((best, other) => (epoch(other) > epoch(best) ? other : best), found);
}

export function describe(story, views) {
  const sentences = [];
  story.lanes.forEach((lane, index) => {
    const view = views[index];
    if (!view) return;
    const words = [
      `${lane.name}: log start ${view.log_start}`,
      `high watermark ${view.high_watermark}`,
      `log end ${view.log_end}`,
      plural(view.segments.length, "segment"),
      ...(view.epoch === null || view.is_deposed ? [] : [`${lane.broker} leads in epoch ${view.epoch}`]),
      ...(view.follows === null ? [] : [`${lane.broker} follows in epoch ${view.follows}`]),
      ...(view.transactions ? [`last stable offset ${view.transactions.stable}`] : []),
      ...(view.in_sync === 0 ? [NOT_IN_SYNC[view.standing]] : []),
      ...view.readers.map(reader => `${reader.name} ${briefPlaceOf(reader)}`),
    ];
    sentences.push(words.join(", ") + (view.down ? "; broker down" : view.is_paused ? "; broker paused" : "") + ".");
  });
  return sentences.join(" ") || "No partitions yet.";
}

// ---- windows -----------------------------------------------------------------------------------

// Zoom levels, in offsets per strip: `near` is the closest, `fit` shows all files that exist at one time, and
// `all` includes the deleted ones.
export function spans(story, room, widest = FAR_PX) {
  let fit = 1,
    all = 1;
  for (const lane of story.lanes) {
    const { moment, value } = lane.log_end,
      { base } = lane.segments;
    moment.forEach((m, i) => {
      let first = value[i];
      base.forEach((b, s) => {
        if (b < first && isThere(lane.segments, s, m)) first = b;
      });
      fit = Math.max(fit, value[i] - first);
      all = Math.max(all, value[i] - lane.first);
    });
  }
  fit = Math.max(fit, room / widest);
  return { near: Math.min(fit, room / NEAR_PX), fit, all: Math.max(fit, all) };
}

// Where a window begins. A target `{ offset, share }` keeps an offset at a fixed fraction of the
// window's width, but no window extends beyond the log's ends.
export function windowStart(lane, end, span, scrollTarget = null) {
  const latest = Math.max(lane.first, end - span);
  return scrollTarget
    ? Math.max(lane.first, Math.min(latest, scrollTarget.offset - scrollTarget.share * span))
    : latest;
}

// A lens's start. The lens sits at the end of its window, or is centred on `focus`.
export function lensStart(view, capacity, to, focus = null) {
  const latest = Math.max(view.first, Math.floor(Math.min(view.log_end, to)) - capacity);
  return focus === null
    ? latest
    : Math.max(view.first, Math.min(Math.max(view.first, view.log_end - capacity), focus - Math.floor(capacity / 2)));
}
