// A broker's search through a partition's directory, reproduced step by step from the column data.
//
//     file names ─► .timeindex ─► .index ─► headers in the .log ─► batch
//     bisect        bisect        bisect    hop by hop             (its records, for a timestamp)
//
// It makes the same probes as Log.read, log/timestamps.py and SparseIndex.slot_of (log/). Each probe
// is a step with a description and a count of bytes read. `recovery` shows crash recovery.

import { fileName, plural, span, thousands } from "../../widgets/drawing.js";

export const HEADER_BYTES = 61;
const FEW_HOPS = 6;
const FEW_FILES = 6;
const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"];

export const bytesText = n => `${thousands(n)} B`;
export const counted = (count, one, more) => `${count} ${count === 1 ? one : more}`;
export const batchesText = count => counted(count, "batch", "batches");
export const spanOf = batch => span(batch.base, batch.last + 1);

// Format a timestamp: as seconds in a simulated run, or else as a UTC time.
export function timeWords(ms, isShort = false) {
  if (ms < 0) return "no time";
  if (ms < 1e11) return `${(ms / 1000).toFixed(3)} s`;
  if (ms > 8e15) return `${ms} ms`;
  const text = new Date(ms).toISOString();
  return isShort ? text.slice(11, 23) : `${text.slice(0, 10)} ${text.slice(11, 23)}`;
}

// Shorter forms of a timestamp: without hours, then without minutes.
export function timeWordings(ms) {
  const words = timeWords(ms, true);
  return words.includes(":") ? [0, 3, 6].map(skip => words.slice(skip)) : [words, words.replace(/\.\d+ s$/, " s")];
}

// ---- columns to objects --------------------------------------------------------------------------

function summed(differences) {
  let sum = 0;
  return differences.map(each => (sum += each));
}

// Segments with their batches and entries as objects.
export function opened(directory) {
  const segments = directory.segments.map((s, at) => {
    const [offsets, positions] = s.index.map(summed),
      [times, relatives] = s.time_index.map(summed);
    const segment = {
      ...s,
      at,
      batches: batchesOf(s),
      index: offsets.map((relative, i) => ({ key: s.base + relative, relative, to: positions[i] })),
      time_index: times.map((time, i) => ({ key: time, relative: relatives[i], to: s.base + relatives[i] })),
    };
    segment.isWhole = s.begin === 0 && s.end === s.log_bytes; // the entire file was read
    segment.hasTail = Boolean(s.damage) && s.end < s.log_bytes && s.end >= s.damage.position; // trailing non-batch bytes
    const noted = segment.isWhole ? -1 : (segment.time_index.at(-1)?.key ?? -1);
    segment.largest = segment.batches.reduce((most, batch) => Math.max(most, batch.max_timestamp), noted);
    segment.index.forEach(entry => {
      entry.fault = faultOf(segment, entry);
    });
    return segment;
  });
  return { ...directory, segments };
}

function batchesOf(s) {
  const columns = Object.entries(s.batches);
  let position = s.begin;
  return s.batches.base_offset.map((base, i) => {
    const batch = Object.fromEntries(columns.map(([name, values]) => [name, values[i]]));
    Object.assign(batch, {
      i,
      position,
      base,
      size: batch.batch_length + 12,
      last: base + batch.last_offset_delta,
      codec: CODECS[batch.attributes & 7] ?? "unknown codec",
      isControl: (batch.attributes & 32) > 0,
      isTransactional: (batch.attributes & 16) > 0,
      bad: s.bad[i] ?? "",
      records: s.records[i] ?? null,
    });
    position += batch.size;
    return batch;
  });
}

// The batch that begins at this byte; -1 if there is none or it was not read.
function batchAt(segment, position) {
  const { batches } = segment;
  let low = 0,
    high = batches.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (batches[middle].position < position) low = middle + 1;
    else high = middle;
  }
  return batches[low]?.position === position ? low : -1;
}

// The error that a lookup would find in an index entry, if any.
function faultOf(segment, entry) {
  if (entry.to < 0 || entry.to > segment.log_bytes)
    return `points to byte ${thousands(entry.to)}, but the file ends at ${thousands(segment.log_bytes)}`;
  if (segment.hasTail && entry.to >= segment.end) return "points into the torn bytes";
  if (entry.to < segment.begin || entry.to >= segment.end) return "";
  const batch = segment.batches[batchAt(segment, entry.to)];
  if (!batch) return `no batch begins at byte ${thousands(entry.to)}`;
  return batch.base > entry.key ? `the batch at byte ${thousands(entry.to)} begins with ${batch.base}` : "";
}

// ---- steps -----------------------------------------------------------------------------------------

class Steps {
  constructor(directory) {
    this.d = directory;
    this.steps = [];
    this.segment = -1;
  }
  addStep(part, kind, words, more = {}) {
    this.steps.push({ part, kind, words, segment: this.segment, read: 0, ...more });
  }
  done(found, outcome) {
    return {
      steps: this.steps,
      found,
      outcome,
      segment: this.segment,
      read: this.steps.reduce((sum, step) => sum + step.read, 0),
    };
  }
}

// Find the file by a binary search over the base offsets, which the broker has in memory.
function byName(run, offset) {
  const { segments } = run.d;
  let low = 0,
    high = segments.length;
  while (low < high) {
    const middle = (low + high) >> 1,
      { base } = segments[middle],
      isRight = base <= offset;
    const compared = `${base} ${isRight ? "≤" : ">"} ${offset}`;
    run.addStep("names", "probe", `${fileName(base)}: ${compared}, look ${isRight ? "right" : "left"}`, {
      low,
      high,
      middle,
      brief: compared,
    });
    if (isRight) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

// The last entry whose key is at most `target`; -1 if there is none (SparseIndex.slot_of).
function slotOf(run, segment, which, target) {
  const entries = segment[which],
    isTime = which === "time_index",
    count = entries.length;
  const words = key => (isTime ? timeWords(key, true) : `${key}`);
  let low = 0,
    high = count;
  if (!count)
    run.addStep(
      which,
      "empty",
      segment[`${which}_bytes`] < 0
        ? "The file is missing: start at the first batch"
        : "No entries yet: start at the first batch",
    );
  while (low < high) {
    const middle = (low + high) >> 1,
      { key } = entries[middle],
      isRight = key <= target;
    const compared = `${words(key)} ${isRight ? "≤" : ">"} ${words(target)}`;
    run.addStep(which, "probe", `entry ${middle + 1} of ${count}: ${compared}, look ${isRight ? "right" : "left"}`, {
      low,
      high,
      middle,
      brief: compared,
      read: isTime ? 12 : 8,
    });
    if (isRight) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

// Find the first batch that reaches `offset`, starting at the index entry (Segment.find). Returns its number,
// -1 if all batches end before it, or -2 if the bytes are damaged or were not read.
function find(run, segment, offset) {
  const slot = slotOf(run, segment, "index", offset),
    entry = segment.index[slot];
  let position = entry ? entry.to : 0;
  run.addStep(
    "index",
    "jump",
    entry
      ? `entry ${slot + 1}: the batch that ends with ${entry.key} is at byte ${thousands(position)}: go there`
      : "no earlier entry: start at byte 0",
    { slot, position, brief: `byte ${thousands(position)}` },
  );
  if (entry?.fault) {
    position = 0;
    run.addStep(
      "index",
      "lie",
      `The entry is wrong: ${entry.fault}. The broker rebuilds both indexes and searches again`,
      { slot, brief: "wrong entry", position },
    );
  }
  if (position >= segment.log_bytes) return -1;
  let at = batchAt(segment, position);
  if (at < 0) return unread(run, segment, position);
  const first = at;
  while (at < segment.batches.length && segment.batches[at].last < offset) at++;
  hops(
    run,
    segment,
    first,
    at,
    batch => `${spanOf(batch)} ends before ${offset}`,
    batch => `${batch.last} < ${offset}`,
  );
  if (at < segment.batches.length) return at;
  return segment.end < segment.log_bytes ? unread(run, segment, segment.end) : -1;
}

function unread(run, segment, position) {
  const { damage } = segment,
    isBroken = damage && damage.position <= position;
  run.addStep(
    "log",
    isBroken ? "broken" : "unread",
    isBroken
      ? `Byte ${thousands(damage.position)}: ${damage.reason}. The broker returns CORRUPT_MESSAGE`
      : `The headers from byte ${thousands(position)} on were not read for this picture`,
    { position },
  );
  return -2;
}

// Walk past the batches first..end-1. If there are many, the middle ones share one step.
function hops(run, segment, first, end, why, brief) {
  const hop = (from, until) => {
    const batch = segment.batches[from],
      count = until - from;
    run.addStep(
      "log",
      "hop",
      count === 1
        ? `${why(batch)}: walk past its ${bytesText(batch.size)}`
        : `the next ${count} batches end before it, too`,
      { batch: from, until, brief: count === 1 ? brief(batch) : "", read: HEADER_BYTES * count },
    );
  };
  const stops =
    end - first <= FEW_HOPS
      ? Array.from({ length: end - first + 1 }, (_, i) => first + i)
      : [first, first + 1, first + 2, end - 2, end - 1, end];
  for (let i = 1; i < stops.length; i++) hop(stops[i - 1], stops[i]);
}

// ---- the three modes ----------------------------------------------------------------------------------

function searchOffset(directory, offset) {
  const run = new Steps(directory),
    { log_start, log_end, segments } = directory;
  if (offset < log_start || offset > log_end) {
    const holds = log_end > log_start ? `The log holds ${log_start} to ${log_end - 1}` : "The log is empty";
    const behind = directory.cut && offset > log_end ? ", and recovery will truncate the rest" : "";
    run.addStep("names", "out", `${holds}${behind}: OFFSET_OUT_OF_RANGE`, { brief: "OFFSET_OUT_OF_RANGE" });
    return run.done(null, `out of range: the log begins at ${log_start} and ends at ${log_end}`);
  }
  if (offset === log_end) {
    run.addStep("names", "end", `${offset} is the log end: the next record gets it. A consumer waits here`);
    return run.done(null, `${offset} is the log end, nothing to read yet`);
  }
  for (let at = byName(run, offset); at < segments.length; at++) {
    run.segment = at;
    const isNext = run.steps.some(step => step.kind === "next");
    const why = isNext ? "it holds the next records" : "the nearest name at or below it";
    run.addStep("names", "file", `open ${fileName(segments[at].base)}: ${why}`, {
      low: at,
      high: at + 1,
      middle: at,
      brief: fileName(segments[at].base),
    });
    const found = find(run, segments[at], offset);
    if (found === -2) return run.done(null, run.steps.at(-1).words);
    if (found >= 0) return offsetFound(run, segments[at], segments[at].batches[found], offset);
    run.addStep("names", "next", `${fileName(segments[at].base)}: no batch reaches ${offset}, try the next file`, {
      low: at,
      high: at + 1,
      middle: at,
      brief: "try the next file",
    });
  }
  return run.done(null, `no batch reaches ${offset}`);
}

function offsetFound(run, segment, batch, offset) {
  const holds =
    batch.base > offset
      ? `${offset} is gone (compacted); the next record is in ${spanOf(batch)}`
      : `Found offset ${offset} in batch ${spanOf(batch)}`;
  const bad = batch.bad ? ` The broker does not check the batch, but a consumer rejects it: ${batch.bad}` : "";
  run.addStep("log", "found", `${holds}: read from byte ${thousands(batch.position)} on.${bad}`, {
    batch: batch.i,
    read: HEADER_BYTES,
  });
  return run.done(
    { segment: segment.at, batch: batch.i, position: batch.position, base_offset: batch.base, offset },
    `${fileName(segment.base)}, byte ${thousands(batch.position)}`,
  );
}

function searchTimestamp(directory, timestamp) {
  const segments = survivingSegments(directory),
    target = timeWords(timestamp, true);
  const run = new Steps({ ...directory, segments });
  for (let at = 0; at < segments.length; at++) {
    let until = at;
    while (until < segments.length && segments[until].largest < timestamp) until++;
    older(run, at, until, target);
    if (until === segments.length) break;
    at = run.segment = until;
    const segment = segments[at];
    const compared = `${timeWords(segment.largest, true)} ≥ ${target}`;
    run.addStep("names", "file", `${fileName(segment.base)}: newest record ${compared}`, {
      low: at,
      high: at + 1,
      middle: at,
      brief: compared,
      read: 12,
    });
    const found = inSegment(run, segment, timestamp);
    if (found) return found;
    run.addStep("names", "next", `${fileName(segment.base)}: no readable record is recent enough`, {
      low: at,
      high: at + 1,
      middle: at,
      brief: "none here",
    });
  }
  run.addStep("names", "end", `No record at or after ${target}: the broker returns offset -1`);
  return run.done(null, `no record from ${target} or later`);
}

// The segments as recovery would leave them. A search by time ignores the rest.
function survivingSegments({ segments, cut, is_set_aside }) {
  if (is_set_aside) return [];
  if (!cut) return segments;
  const last = segments[cut.segment],
    batches = last.batches.filter(batch => batch.position < cut.position);
  const largest = batches.reduce(
    (most, batch) => Math.max(most, batch.max_timestamp),
    last.begin > 0 ? last.largest : -1,
  );
  const end = Math.min(last.end, cut.position);
  return [...segments.slice(0, cut.segment), { ...last, batches, largest, end, log_bytes: cut.position }];
}

function older(run, from, until, target) {
  const { segments } = run.d,
    skip = (a, b) =>
      run.addStep(
        "names",
        "skip",
        b === a + 1
          ? `${fileName(segments[a].base)}: newest record ${timeWords(segments[a].largest, true)} < ${target}`
          : `${b - a} files from ${fileName(segments[a].base)} on end before ${target}`,
        {
          low: a,
          high: b,
          middle: (a + b - 1) / 2,
          read: 12 * (b - a),
          brief: b === a + 1 ? `${timeWords(segments[a].largest, true)} < ${target}` : `${b - a} files end before`,
        },
      );
  if (until - from <= FEW_FILES) for (let at = from; at < until; at++) skip(at, at + 1);
  else skip(from, until);
}

function inSegment(run, segment, timestamp) {
  const slot = slotOf(run, segment, "time_index", timestamp),
    entry = segment.time_index[slot];
  const start = Math.max(entry ? entry.to : segment.base, run.d.log_start);
  run.addStep(
    "time_index",
    "jump",
    entry
      ? `entry ${slot + 1}: up to offset ${entry.to} no record is newer than ${timeWords(entry.key, true)}: continue at ${start}`
      : `no earlier entry: start at offset ${start}`,
    { slot, brief: `offset ${start}` },
  );
  let at = find(run, segment, start);
  const trusted = entry && at >= 0 ? trusts(run, segment, entry, slot) : true;
  if (!trusted) at = segment.batches.length ? 0 : -1;
  if (at === -2) return run.done(null, run.steps.at(-1).words);
  for (; at >= 0 && at < segment.batches.length; at++) {
    const first = at;
    while (at < segment.batches.length && segment.batches[at].max_timestamp < timestamp) at++;
    hops(
      run,
      segment,
      first,
      at,
      batch => `${spanOf(batch)} ends before that time`,
      () => "too old",
    );
    if (at === segment.batches.length) break;
    const found = timeFound(run, segment, segment.batches[at], timestamp);
    if (found) return found;
  }
  if (segment.end < segment.log_bytes && unread(run, segment, segment.end))
    return run.done(null, run.steps.at(-1).words);
  return null;
}

// The time entry must match the batch that holds its offset (Segment._trusted_time_entry).
function trusts(run, segment, entry, slot) {
  const holder = segment.batches.find(batch => batch.last >= entry.to);
  if (!segment.isWhole || holder?.max_timestamp === entry.key) return true;
  run.addStep(
    "time_index",
    "lie",
    "The entry is wrong: no batch with that time holds its offset. The broker rebuilds both indexes",
    { slot, brief: "wrong entry" },
  );
  return false;
}

function timeFound(run, segment, batch, timestamp) {
  if (batch.bad) {
    run.addStep("log", "broken", `${spanOf(batch)}: ${batch.bad}. The broker returns CORRUPT_MESSAGE`, {
      batch: batch.i,
      position: batch.position,
    });
    return run.done(null, "the batch cannot be read");
  }
  const record = batch.records?.find(([offset, time]) => time >= timestamp && offset >= run.d.log_start);
  if (batch.records && !record) {
    run.addStep("log", "hop", `${spanOf(batch)} has no match at or after the log start`, {
      batch: batch.i,
      until: batch.i + 1,
      read: batch.size,
    });
    return null;
  }
  const what = record ? `${record[0]} is the first match` : "one of them is the first match";
  const records = plural(batch.record_count, "record");
  run.addStep(
    "log",
    "found",
    `${spanOf(batch)} goes up to ${timeWords(batch.max_timestamp, true)}: read its ${records}; ${what}`,
    { batch: batch.i, read: batch.size },
  );
  return run.done(
    {
      segment: segment.at,
      batch: batch.i,
      position: batch.position,
      base_offset: batch.base,
      offset: record?.[0] ?? null,
      timestamp: record?.[1] ?? null,
    },
    record ? `offset ${record[0]}` : `in ${spanOf(batch)}`,
  );
}

// Recover a log after an unclean shutdown: check all unflushed bytes, and cut at the first damage.
function recovery(directory) {
  const run = new Steps(directory),
    { segments, cut, checked_from, recovery_point, log_end } = directory;
  if (!segments.length) {
    run.addStep("names", "end", "No files: the log starts empty at offset 0");
    return run.done(null, "nothing to recover");
  }
  run.segment = cut ? cut.segment : segments.length - 1;
  const name = fileName(segments[checked_from].base);
  const row = at => ({ low: at, high: at + 1, middle: at });
  const why = directory.was_closed
    ? `Closed cleanly: check only that ${name} ends with a complete batch`
    : recovery_point === null
      ? "No checkpoint says what was flushed: check every byte of every file"
      : `Flushed up to ${recovery_point}: check all files from ${name} on`;
  run.addStep("names", "point", why, { ...row(checked_from), brief: `check from ${name} on` });
  wholeFiles(run, checked_from, cut ? cut.segment : directory.was_closed ? checked_from : segments.length);
  if (cut) cutting(run, segments[cut.segment], cut, row(cut.segment));
  const next = cut ? ": the next record gets this offset, and the indexes are rebuilt" : ", nothing is truncated";
  run.addStep(
    "names",
    "end",
    run.d.is_set_aside
      ? `All remaining records are below the log start: the files are moved aside, the log is empty and ends at ${log_end}`
      : `The log ends at ${log_end}${next}`,
    { brief: `it ends at ${log_end}` },
  );
  const lost = cut ? `${bytesText(cut.lost_bytes)} truncated` : "no damage found";
  return run.done(null, `${lost}, the log ends at ${log_end}`);
}

// Add steps for the files that pass the check. If there are many, they share one step.
function wholeFiles(run, first, end) {
  const { segments } = run.d;
  const fits = (from, until) => {
    const name = fileName(segments[from].base),
      read = segments.slice(from, until).reduce((sum, s) => sum + s.log_bytes, 0);
    run.addStep(
      "names",
      "fits",
      until === from + 1
        ? `${name}: ${batchesText(segments[from].batches.length)}, complete, in order, all CRCs match`
        : `${until - from} files from ${name} on: all CRCs match`,
      { low: from, high: until, middle: (from + until - 1) / 2, brief: "all CRCs match", read },
    );
  };
  if (end - first > FEW_FILES) fits(first, end);
  else for (let at = first; at < end; at++) fits(at, at + 1);
}

function cutting(run, segment, cut, row) {
  const good = segment.batches.filter(batch => batch.position < cut.position).length,
    at = thousands(cut.position);
  const left = segment.log_bytes - cut.position,
    later = run.d.segments.length - cut.segment - 1;
  if (good)
    run.addStep("names", "fits", `${batchesText(good)} up to byte ${at}: all CRCs match`, {
      ...row,
      brief: "all CRCs match",
      batch: 0,
      until: good,
      read: cut.position,
    });
  run.addStep("names", "broken", `Byte ${at}: ${cut.reason}`, {
    ...row,
    brief: "damaged",
    position: cut.position,
    batch: good,
    read: Math.min(HEADER_BYTES, left),
  });
  const gone = [...(left ? [bytesText(left)] : []), ...(later ? [plural(later, "later file")] : [])].join(" and ");
  run.addStep("names", "cut", `Truncate at byte ${at}: remove ${gone}`, { ...row, brief: "truncate" });
}

export function ask(directory, by, value) {
  const result =
    by === "recovery" ? recovery(directory) : (by === "timestamp" ? searchTimestamp : searchOffset)(directory, value);
  return { ...result, looks: looksOf(directory, by, result) };
}

// The "Look for" items for this search, each [anchor, first words, the rest].
function looksOf({ segments, cut, log_end }, by, { steps, found, segment: at, outcome, read }) {
  const looks = [],
    segment = segments[at],
    stepsOf = (part, kind) => steps.filter(step => step.part === part && step.kind === kind && step.segment === at);
  if (by === "recovery" && segment)
    looks.push([
      "name",
      `Recovery reads ${bytesText(read)}.`,
      cut ? `It stops at byte ${thousands(cut.position)} of ${fileName(segment.base)}.` : "It finds no damage.",
    ]);
  else if (!found) looks.push(["", "The search finds no record.", `Result: ${outcome}.`]);
  else {
    looks.push([
      "name",
      `The record is in file ${at + 1} of ${segments.length}.`,
      by === "offset"
        ? `The name ${fileName(segment.base)} says that it starts at offset ${segment.base}.`
        : `Its newest record is from ${timeWords(segment.largest, true)}.`,
    ]);
    for (const part of ["time_index", "index"]) {
      const [jump] = stepsOf(part, "jump");
      if (jump && segment[part].length)
        looks.push([
          part,
          `The ${part === "index" ? "offset" : "time"} index points to ${jump.brief}.`,
          `The binary search reads ${stepsOf(part, "probe").length} of ${counted(segment[part].length, "entry", "entries")}.`,
        ]);
    }
    const skipped = stepsOf("log", "hop").reduce((sum, step) => sum + step.until - step.batch, 0);
    looks.push([
      "header",
      `The broker reads ${plural(skipped + 1, "header")}.`,
      `It walks past ${batchesText(skipped)} and stops at batch ${spanOf(segment.batches[found.batch])}.`,
    ]);
  }
  if (cut)
    looks.push([
      "torn",
      `Recovery truncates ${bytesText(cut.lost_bytes)}.`,
      `Then the log ends at offset ${log_end}, after the last valid batch.`,
    ]);
  return looks;
}

// The entry point for QuickJS: the steps, without a picture.
export function searchResult({ story, by, value }) {
  return ask(opened(story), by, value);
}
