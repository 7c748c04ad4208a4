// The model behind `Pipelines`: the same systems, connected point to point and through one log.
//
//     point to point   source ─► buffer ─► target             for every pair
//     one log          source ─► log ─► position ─► target    once for each system
//
// A source produces one record a second. The state depends only on the actions and their times.
//
// This is not Kafka. The log has one partition and one replica, commits at once, keeps everything and never breaks.
// Messages take no time. All targets agree on one record format, which takes work in real life.

export const BUFFER = 5; // records, for each pipeline
const CARRIED = 3; // records a second, by a pipeline
const READ = 12; // records a second, by a target of the log
const IMPATIENT = ["sensors", "clicks", "stock"]; // at a full buffer, these drop a record, and other sources wait

const isUp = ({ broken }, name) => !broken.includes(name);

function add(state, name, isSource) {
  const pairs = isSource ? state.targets.map(to => [name, to]) : state.sources.map(from => [from, name]);
  state.pipelines.push(...pairs.map(([from, to]) => ({ from, to, queue: 0, lost: 0, carried: 0 })));
  state[isSource ? "sources" : "targets"].push(name);
  if (!isSource) state.readers.push({ name, position: 0, carried: 0 });
}

// Buffers are in the source's memory, so they are lost when it breaks.
function fail(state, name) {
  state.broken.push(name);
  delete state.stalled[name];
  for (const pipeline of state.pipelines.filter(({ from }) => from === name)) {
    state.lost += pipeline.queue;
    pipeline.queue = 0;
  }
}

function repair(state, name) {
  state.broken = state.broken.filter(each => each !== name);
}

function produce(state, name) {
  const own = state.pipelines.filter(({ from }) => from === name);
  const full = own.filter(({ queue }) => queue === BUFFER);
  if (full.length && !IMPATIENT.includes(name)) {
    state.stalled[name] = (state.stalled[name] ?? 0) + 1;
    state.waited++;
    return;
  }
  delete state.stalled[name];
  state.lost += full.length;
  for (const pipeline of own) pipeline[full.includes(pipeline) ? "lost" : "queue"]++;
}

// Advance one second. Both sides are offered the same records.
function advance(state) {
  const running = state.sources.filter(name => isUp(state, name));
  for (const name of running) produce(state, name);
  for (const pipeline of state.pipelines) {
    pipeline.carried = isUp(state, pipeline.to) ? Math.min(CARRIED, pipeline.queue) : 0;
    pipeline.queue -= pipeline.carried;
    if (!pipeline.queue) pipeline.lost = 0;
  }
  state.appended = running.length;
  state.end += running.length;
  for (const reader of state.readers) {
    reader.carried = isUp(state, reader.name) ? Math.min(READ, state.end - reader.position) : 0;
    reader.position += reader.carried;
  }
}

// The state at each second up to `tick`. The actions of a second show in the next state, or else in the last.
export function statesOf({ names, start, acts, tick }) {
  const systems = { sources: [], targets: [], broken: [] };
  const state = { ...systems, pipelines: [], stalled: {}, lost: 0, waited: 0, readers: [], end: 0, appended: 0 };
  const verbs = { add: (_, name) => add(state, name, names.sources.includes(name)), break: fail, repair };
  for (const kind of ["sources", "targets"])
    for (const name of names[kind].slice(0, start[kind])) verbs.add(state, name);
  const states = [];
  for (let second = 0; second <= tick; second++) {
    if (second < tick) states.push(JSON.parse(JSON.stringify(state)));
    for (const [at, verb, name] of acts) if (at === second) verbs[verb](state, name);
    if (second < tick) advance(state);
  }
  return [...states, state];
}
