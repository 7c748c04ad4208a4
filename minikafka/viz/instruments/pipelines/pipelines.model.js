// The model behind `Pipelines`: the same systems, connected point to point and through one log.
//
//     start, acts ─► run(until a second) ─► state
//
//     point to point source ─► buffer ▭▭▭▭▭ ─► target      for every pair
//     one log        source ─► buffer ▭▭▭▭▭ ─► log         once
//                              log ─► position ─► target   once
//
// A program moves records between two systems. Both sides have the same buffers and rules; only the
// connections differ.
//
// The state depends only on the reader's actions and their times, so undo runs the model again without the
// last action.
//
// This is not Kafka. The log has one partition and one replica, commits at once, keeps everything and never
// breaks. Messages take no time. All targets agree on one record format, which takes work in real life.

import { plural } from "../../widgets/drawing.js";

// What each source does when its buffer is full: it waits, or drops the next record.
export const SOURCES = {
  shop: "waits",
  payments: "waits",
  sensors: "drops",
  clicks: "drops",
  support: "waits",
  stock: "drops",
};
export const TARGETS = ["billing", "search", "reports", "mail", "fraud", "archive"];
export const LOG = "log";
export const BUFFER = 5;
export const CARRIED = 3;
export const READ = 12;
export const WORK = 4; // records, records per second (twice), seconds per program

export const isSource = name => name in SOURCES;
export const systems = state => [...state.sources, ...state.targets];
export const find = (state, name) => systems(state).find(system => system.name === name);
export const isUp = (state, name) => name === LOG || !find(state, name).broken;
const touching = (side, name) => side.programs.filter(p => p.from === name || p.to === name);

// A program that moves records. `todo` is the remaining work on it; it runs only when that is 0.
const program = (from, to) => ({ from, to, queue: 0, lost: 0, carried: 0, position: 0, isNew: true, todo: WORK });

function begin({ sources, targets }) {
  const side = () => ({ programs: [], written: 0, lost: 0, waited: 0, stalled: {} });
  const state = { tick: 0, sources: [], targets: [], end: 0, direct: side(), log: side() };
  for (const name of [...Object.keys(SOURCES).slice(0, sources), ...TARGETS.slice(0, targets)]) add(state, name);
  for (const each of [state.direct, state.log]) for (const one of each.programs) finish(each, one);
  return state;
}

function finish(side, one) {
  Object.assign(one, { isNew: false, todo: 0 });
  side.written++;
}

function add(state, name) {
  const [own, others] = isSource(name) ? [state.sources, state.targets] : [state.targets, state.sources];
  const join = other => (isSource(name) ? program(name, other) : program(other, name));
  own.push({ name, broken: false, since: state.tick });
  state.direct.programs.push(...others.map(other => join(other.name)));
  state.log.programs.push(join(LOG));
}

function remove(state, name) {
  state.sources = state.sources.filter(system => system.name !== name);
  state.targets = state.targets.filter(system => system.name !== name);
  for (const side of [state.direct, state.log]) {
    forget(side, name);
    side.programs = side.programs.filter(p => p.from !== name && p.to !== name);
  }
}

// Buffers are in the source's memory, so they are lost when it breaks or is removed.
function forget(side, name) {
  delete side.stalled[name];
  for (const one of side.programs.filter(p => p.from === name)) {
    side.lost += one.queue;
    one.queue = 0;
  }
}

function fail(state, name) {
  Object.assign(find(state, name), { broken: true, since: state.tick });
  for (const side of [state.direct, state.log]) forget(side, name);
}

function repair(state, name) {
  Object.assign(find(state, name), { broken: false, since: state.tick });
}

function swap(state, name) {
  for (const side of [state.direct, state.log]) for (const one of touching(side, name)) one.todo = WORK;
}

export const VERBS = { add, remove, break: fail, repair, swap };

// Advance one second. Both sides are offered the same records.
export function second(state) {
  state.tick++;
  for (const side of [state.direct, state.log]) {
    work(side);
    for (const source of state.sources) if (!source.broken) make(side, source.name);
    for (const one of side.programs) if (one.from !== LOG) carry(state, side, one);
    for (const one of side.programs) if (one.from === LOG) read(state, one);
  }
}

// A team writes one program at a time.
function work(side) {
  const next = side.programs.find(one => one.todo);
  if (next && --next.todo === 0) finish(side, next);
}

function make(side, name) {
  const own = side.programs.filter(p => p.from === name && !p.isNew);
  if (SOURCES[name] === "waits" && own.some(p => p.queue === BUFFER)) {
    side.stalled[name] = (side.stalled[name] ?? 0) + 1;
    side.waited++;
    return;
  }
  delete side.stalled[name];
  for (const one of own) {
    if (one.queue < BUFFER) one.queue++;
    else {
      one.lost++;
      side.lost++;
    }
  }
}

function carry(state, side, one) {
  const runs = !one.todo && isUp(state, one.from) && isUp(state, one.to);
  one.carried = runs ? Math.min(CARRIED, one.queue) : 0;
  one.queue -= one.carried;
  if (one.to === LOG) state.end += one.carried;
  if (!one.queue) one.lost = 0;
}

function read(state, one) {
  one.carried = !one.todo && isUp(state, one.to) ? Math.min(READ, state.end - one.position) : 0;
  one.position += one.carried;
}

export function run(start, acts, tick) {
  const state = begin(start);
  for (const [at, verb, name] of acts) {
    while (state.tick < at) second(state);
    VERBS[verb](state, name);
  }
  while (state.tick < tick) second(state);
  return state;
}

// ---- descriptions ------------------------------------------------------------------------------

export const formula = (state, sign) => {
  const [n, m] = [state.sources.length, state.targets.length];
  return `${n} ${sign} ${m} = ${sign === "×" ? n * m : n + m}`;
};
export const todo = side => side.programs.filter(one => one.todo).length;
const lag = (state, name) => state.end - state.log.programs.find(p => p.from === LOG && p.to === name).position;

// Describe the cost of an action on each side. Call it after adding a system, but before removing one.
export function cost(state, [, verb, name]) {
  const many = touching(state.direct, name).length,
    one = touching(state.log, name).length;
  const pipelines = plural(many, "pipeline"),
    programs = plural(one, "program");
  return {
    add: `Add ${name}: point to point, ${pipelines} must be written; with one log, ${programs}.`,
    remove: `Remove ${name}: point to point, ${pipelines} ${many === 1 ? "is" : "are"} removed; with one log, ${programs}.`,
    swap: `Swap the database of ${name}: point to point, ${pipelines} must change; with one log, ${programs}.`,
    break: isSource(name)
      ? `Break ${name}: it stops producing records, and its buffered records are lost.`
      : `Break ${name}: point to point, ${plural(many, "source")} cannot send; with one log, only its own position stops.`,
    repair: isSource(name)
      ? `Repair ${name}: it produces records again.`
      : `Repair ${name}: point to point, it gets the buffered records; with one log, it continues from its position.`,
  }[verb];
}

// The "Look for" items for this second, each [anchor, first words, the rest].
export function looksOf(state) {
  const problems = (side, more = []) =>
    [
      todo(side) && `The team has ${plural(todo(side), "program")} to write.`,
      side.lost && `Sources have lost ${plural(side.lost, "record")}.`,
      ...Object.keys(side.stalled).map(name => `${name} is blocked by a full buffer.`),
      ...more,
    ]
      .filter(Boolean)
      .join(" ") || "No record is lost, and no source is blocked.";
  const lags = state.targets.map(
    ({ name }) => lag(state, name) && `${name} is ${plural(lag(state, name), "record")} behind; the log keeps them.`,
  );
  return [
    ["pipelines", `Point to point needs ${plural(state.direct.programs.length, "pipeline")}.`, problems(state.direct)],
    ["programs", `One log needs ${plural(state.log.programs.length, "program")}.`, problems(state.log, lags)],
  ];
}

// Describe both sides, one line each.
export function describe(state) {
  const counts = side =>
    `${plural(todo(side), "program")} to write, ${plural(side.lost, "record")} lost, ` +
    `sources waited ${side.waited} s`;
  const broken = systems(state)
    .filter(s => s.broken)
    .map(s => `${s.name} broken since ${s.since} s`);
  const lags = state.targets
    .map(({ name }) => [name, lag(state, name)])
    .filter(([, far]) => far)
    .map(([name, far]) => `${name} lags ${far}`);
  return [
    [`After ${state.tick} s`, ...broken].join(", "),
    `point to point: ${formula(state, "×")} pipelines, ${counts(state.direct)}`,
    `one log: ${formula(state, "+")} programs, ${counts(state.log)}, log end ${state.end}`,
    ...(lags.length ? [`behind: ${lags.join(", ")}`] : []),
  ].join("\n");
}
