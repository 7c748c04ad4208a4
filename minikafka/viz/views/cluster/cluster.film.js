// The film of Cluster, and its frames. The picture moves from one snapshot (snapshot.py) to the next, and all movement
// follows from their difference.

import { direct } from "../../kit/view.director.js";
import { between, partOf, sum } from "../../kit/view.shapes.js";

const LIVE_MOVES = 1 / 3; // a live picture must be at rest before its next snapshot arrives
const MOST_TRAVELLERS = 3; // on one arrow from one snapshot to the next; each may stand for many records
const TRIP = 0.55; // the share of a movement that each of several travellers takes

// A scene without a sentence counts as one movement, however many snapshots it has.
function sceneSteps({ sentence, rank, snapshots, silent }, isLive) {
  const moves = sentence ? 1 : (isLive ? LIVE_MOVES : 1) / snapshots.length;
  const wait = silent && { since: silent, to: snapshots.at(-1).time };
  const steps = snapshots.map(snapshot => ({ snapshot, wait, moves, isEarly: Boolean(sentence) || isLive }));
  if (sentence) Object.assign(steps.at(-1), { sentence, rank });
  return steps;
}

function stepsOf({ opening, scenes, summary, is_live }) {
  const first = { snapshot: opening.snapshots[0], sentence: opening.sentence };
  const steps = [first, ...scenes.flatMap(scene => sceneSteps(scene, is_live))];
  steps.push({ snapshot: steps.at(-1).snapshot, sentence: summary, moves: 0, isEarly: true });
  return steps.map(step => ({ ...step, time: step.snapshot.time }));
}

export function filmOfScenes(film, focusUs) {
  const steps = direct(stepsOf(film), focusUs);
  const rows = steps.flatMap(step => step.snapshot.rows);
  return {
    steps,
    key: film.key,
    doing: film.doing,
    from: film.doing === "" ? steps.length - 1 : 0,
    isLive: film.is_live,
    names: [...new Set([...steps.at(-1).snapshot.rows, ...rows].map(row => row.name))],
    topics: [...new Set(rows.map(row => row.topic))],
    racks: [...new Set(Object.values(steps.at(-1).snapshot.brokers).map(broker => broker.rack))].filter(Boolean),
    reach: Math.max(1, ...rows.flatMap(row => Object.values(row.replicas).map(replica => replica.end))),
    hasFollowers: rows.some(row => Object.keys(row.replicas).length > 1),
    producers: [...new Set(rows.flatMap(row => row.producers))],
    readers: [...new Set(rows.flatMap(({ reader }) => (reader ? [reader.name] : [])))],
    brokers: Object.keys(steps.at(-1).snapshot.brokers).length,
  };
}

// An offset on its way from one value to a higher one. It grows when a traveller arrives, and `trips` has the share of
// the way that each of the others has covered.
function growth(from, to, part) {
  const count = Math.min(MOST_TRAVELLERS, to - from);
  if (!(count > 0)) return { value: part ? to : from, trips: [] };
  const gap = count > 1 ? (1 - TRIP) / (count - 1) : 0;
  const shares = Array.from({ length: count }, (_, i) => partOf(part, i * gap, count > 1 ? i * gap + TRIP : 1));
  const arrived = shares.filter(share => share >= 1).length;
  return { value: Math.floor(between(from, to, arrived / count)), trips: shares.filter(it => 0 < it && it < 1) };
}

// A replica that appears or goes has a `size` below 1. One that deletes records shrinks to what it shares.
function replicaAt(before, after, part, partOfGrowth) {
  if (!before || !after) return { ...(before ?? after), trips: [], size: before ? 1 - part : part };
  if (part && after.truncated > before.truncated) {
    const end = Math.ceil(between(before.end, Math.min(before.shared, after.end), part));
    return { ...before, end, trips: [], size: 1, deleting: after.truncated - before.truncated, was: before.end };
  }
  const { value: end, trips } = growth(before.end, after.end, partOfGrowth);
  const state = part ? after : before;
  return { ...state, end, trips, size: 1, shared: state.shared < state.end ? Math.min(end, state.shared) : end };
}

// Records are written, then copied, and then read. If several of these stages fall between two snapshots, they share
// the time. Returns how far each stage is.
function stagesOf(before, after, isWritten, part) {
  const grown = Object.keys(after.replicas).filter(name => after.replicas[name].end > before.replicas[name]?.end);
  const moves = [grown.some(isWritten), !grown.every(isWritten), after.reader?.offset > before.reader?.offset];
  const share = 1 / Math.max(1, sum(moves));
  return moves.map((_, stage) =>
    partOf(part, share * sum(moves.slice(0, stage)), share * sum(moves.slice(0, stage + 1))),
  );
}

// A row between two snapshots. `before` and `after` stay available for what glides.
export function rowAt(before, after, part) {
  const isWritten = name => name === after.leader || Boolean(after.replicas[name]?.is_deposed);
  const [written, copying, reading] = part ? stagesOf(before, after, isWritten, part) : [0, 0, 0];
  const entries = Object.keys({ ...before.replicas, ...after.replicas }).map(name => {
    const replica = replicaAt(before.replicas[name], after.replicas[name], part, isWritten(name) ? written : copying);
    return [name, { ...replica, isWritten: isWritten(name) }];
  });
  const replicas = Object.fromEntries(entries.filter(([, replica]) => replica.size));
  const state = part ? after : before;
  const copied = Math.min(...entries.filter(([, it]) => it.is_in_sync).map(([, it]) => it.end));
  const high = part ? Math.min(after.high_watermark, Math.max(before.high_watermark, copied)) : before.high_watermark;
  const offset = before.reader?.offset ?? state.reader?.offset;
  const read = growth(offset, after.reader?.offset ?? offset, reading);
  // A replica that appears or goes belongs to the reassignment.
  const { moving_to, adding } = part && after.moving_to.length ? after : before;
  return { ...state, before, after, replicas, high, read, moving_to, adding };
}
