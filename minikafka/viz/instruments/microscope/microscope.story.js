// Turns the microscope's data (viz/instruments/microscope/timeline.py) into objects and sentences.
//
//     story.a.batches [[1752, 0, 21752, "linger", …], …] ─► sides [{ batches: [{ opened: 1752, … }], … }]
//
// Behind a view, `story.lesson` is "batching" or "fetching". The microscope then has one side without a letter, and it
// counts what the view counts.

import { plural, sizeText, thousands, whole } from "../../widgets/drawing.js";

export const BATCH = [
  "opened",
  "first",
  "closed",
  "why",
  "count",
  "size",
  "wire",
  "sent",
  "left",
  "arrived",
  "appended",
  "answered",
  "acked",
];
const FETCH = ["left", "arrived", "parked", "has", "why", "answered", "fetched", "first", "end", "size"];
export const HEADER_BYTES = 61;

const named = (names, values) => Object.fromEntries(names.map((name, i) => [name, values[i]]));

// For each setting: its display name, a formatter for its value, and shorter names.
export const KNOBS = {
  linger_ms: ["linger.ms", v => `${v} ms`],
  batch_size: ["batch.size", v => binary(v)],
  per_ms: ["arrival rate", v => `${v} /ms`],
  record_bytes: ["record size", v => (v < 1000 ? `${v} B` : `${v / 1000} kB`)],
  compression_type: ["compression.type", v => v, "codec"],
  acks: ["acks", v => v],
  max_in_flight_requests_per_connection: [
    "max.in.flight.requests.per.connection",
    v => `${v}`,
    "max.in.flight",
    "in.flight",
  ],
  fetch_min_bytes: ["fetch.min.bytes", v => (v < 1000 ? `${v} B` : `${v / 1000} kB`), "min.bytes"],
  fetch_max_wait_ms: ["fetch.max.wait.ms", v => `${v} ms`, "max.wait"],
  latency_ms: ["link, one way", v => `${v} ms`, "link"],
  mb_per_s: ["link, bandwidth", v => `${thousands(v)} MB/s`, "bandwidth", "link"],
  fsync_ms: ["disk, each append", v => (v ? `flush ${v} ms` : "no flush"), "disk"],
  buffer_memory: ["buffer.memory", v => binary(v), "memory"],
  max_poll_records: ["max.poll.records", v => `${v}`, "max.poll"],
  handle_us: ["work per record", v => (v < 1000 ? `${v} µs` : `${v / 1000} ms`), "program"],
};
export const ARRIVING = ["per_ms", "record_bytes"];
const binary = v => (v >= 1 << 20 ? `${v / (1 << 20)} MB` : v >= 1024 ? `${v / 1024} KB` : `${v} B`);
export const knobName = name => KNOBS[name][0];
export const knobText = (name, value) => KNOBS[name][1](value);
export const isConfig = name => !knobName(name).includes(" ");
export const knobNames = name => KNOBS[name].filter(each => typeof each === "string");

export const CLOSE_REASONS = {
  full: "full",
  linger: "linger.ms expired",
  slot: "in-flight slot freed",
  request: "sent with another batch",
  flush: "flush()",
  memory: "buffer.memory used up",
  close: "close()",
};

// The settings in which A and B differ.
const differing = knobs => (knobs.b ? Object.keys(knobs.a).filter(name => knobs.a[name] !== knobs.b[name]) : []);

// Each side with its batches, fetches, polls and latencies.
export function sidesOf(story) {
  return ["a", "b"]
    .filter(name => story[name])
    .map(name => {
      const run = story[name],
        settings = story.knobs[name],
        taken = [...story.arrivals];
      for (const [i, at] of run.late) taken[i] = at;
      const fetches = run.fetches.map(each => named(FETCH, each));
      const polls = run.polls.map(([at, first, end]) => ({
        at,
        first,
        end,
        until: at + (end - first) * settings.handle_us,
      }));
      const batches = run.batches.map((each, index) => ({ ...named(BATCH, each), index }));
      for (const batch of batches) batch.over = Math.max(batch.acked, batch.left, batch.arrived); // with acks=0 it completes before it arrives
      const acks = [],
        read = [];
      for (const batch of batches)
        for (let i = 0; i < batch.count; i++) acks.push(batch.acked - story.arrivals[acks.length]);
      for (const poll of polls) for (let i = poll.first; i < poll.end; i++) read.push(poll.at - story.arrivals[i]);
      for (const batch of batches) {
        const last = batch.first + batch.count - 1,
          holds = each => each.first <= last && last < each.end;
        batch.fetch = fetches.find(holds);
        batch.polls = polls.filter(poll => poll.first <= last && batch.first < poll.end);
        batch.polled = batch.polls.at(-1)?.at;
      }
      return {
        name,
        label: story.lesson ? "" : name.toUpperCase(),
        settings,
        taken,
        fetches,
        polls,
        batches,
        acks,
        read,
        measured: run.measured,
        late: run.late.length,
      };
    });
}

// The axis ends when all records are acknowledged and polled, but not long after the last acknowledgement.
export function endOf(story, sides) {
  const most = values => values.reduce((a, b) => Math.max(a, b), 0),
    acked = most(sides.flatMap(side => side.batches.map(batch => batch.over)));
  const polled = most(sides.flatMap(side => side.polls.map(poll => poll.until)));
  return Math.ceil(Math.max(acked, story.window_ms * 1000, Math.min(polled, acked * 1.6)) * 1.015);
}

// All instants at which something happens, for stepping.
export function instantsOf(story, sides, end) {
  const found = new Set([0, end]);
  for (const at of story.arrivals) found.add(at);
  for (const { batches, polls, fetches } of sides) {
    for (const { opened, closed, arrived, acked } of batches) found.add(opened).add(closed).add(arrived).add(acked);
    for (const { at } of polls) found.add(at);
    for (const { answered } of fetches) if (answered !== null) found.add(answered);
  }
  return [...found].filter(at => at >= 0 && at <= end).sort((x, y) => x - y);
}

// The time that matches a view's. In a view, an append and the answers that it causes are one instant.
export function openingOf(story, us) {
  const [{ batches }] = sidesOf(story);
  return batches.find(({ appended, answered }) => appended !== null && appended <= us && us < answered)?.answered ?? us;
}

// ---- descriptions ------------------------------------------------------------------------------

export const ms = us => `${(us / 1000).toFixed(us < 10_000 ? 2 : 1)} ms`;
const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "es"}`; // batches or fetches
// As in the Fetching view, a fetch returns when the broker answers it.
export const returnedFetches = ({ fetches }, time = Infinity) =>
  fetches.filter(({ answered, fetched }) => fetched !== null && answered <= time);
const whichRecords = (first, count) => (count === 1 ? `record ${first}` : `records ${first} to ${first + count - 1}`);

export function headline(story) {
  const records = plural(story.arrivals.length, "record");
  if (story.lesson) return `${records}.`;
  if (!story.b) return `${records}, one configuration.`;
  const names = differing(story.knobs).map(name => (isConfig(name) ? `\`${knobName(name)}\`` : knobName(name)));
  return `The same ${records}, two configurations. ${names.length ? `Only ${names.join(" and ")} differ${names.length > 1 ? "" : "s"}.` : "Nothing differs."}`;
}

const because = counts =>
  Object.entries(counts)
    .map(([why, count]) => `${count} ${CLOSE_REASONS[why] ?? why}`)
    .join(", ");

// Why a program was blocked: it waited for memory, unless it calls flush() itself.
export const lateWords = ({ batches }) =>
  batches.flush ? "send() or flush() blocks" : "send() blocks because buffer.memory is full";

function sideWords({ label, measured: m, settings }, names) {
  const own = names.map(name => `${knobName(name)} = ${knobText(name, settings[name])}`).join(", ");
  return (
    `${label}${own ? ` (${own})` : ""}: ${plural(m.records, "record")}, ${thousands(whole(m.records_per_second))} per second, in ` +
    `${plural(m.requests, "request")} of ${sizeText(m.sent_bytes)} in total. ${settings.acks === "0" ? "Sent" : "Acknowledged"} after ${m.acknowledged.p50} ms at the median, ` +
    `${m.acknowledged.p99} ms at p99; polled after ${m.polled.p50} ms and ${m.polled.p99} ms. Batches closed because: ${because(m.batches)}.` +
    (m.blocked_ms ? ` The program was delayed by ${whole(m.blocked_ms)} ms: ${lateWords(m)}.` : "")
  );
}

export function inWords({ story }) {
  const names = story.differ;
  if (story.lesson) return lessonLook(story).slice(1).join(" ");
  return [headline(story).replaceAll("`", ""), ...sidesOf(story).map(side => sideWords(side, names))].join("\n");
}

const CONSUMER_KNOBS = ["fetch_min_bytes", "fetch_max_wait_ms", "max_poll_records", "handle_us"];
export const isAboutConsumer = ({ differ }) => differ.length > 0 && differ.every(name => CONSUMER_KNOBS.includes(name));
const FETCH_ENDS = {
  bytes: "had enough bytes",
  timeout: "waited for fetch.max.wait.ms",
  "at once": "returned at once",
};
const stillWaiting = ({ fetches, fetches_because }) =>
  fetches > Object.values(fetches_because).reduce((a, b) => a + b, 0);

const byCount = (counts, format) =>
  Object.entries(counts)
    .sort((x, y) => y[1] - x[1])
    .map(format)
    .join(", ");
const fetchEnds = m =>
  `Of these, ${byCount(m.fetches_because, ([why, count]) => `${count} ${FETCH_ENDS[why] ?? why}`)}.`;
const closeReasons = m => byCount(m.batches, ([why, count]) => `${CLOSE_REASONS[why] ?? why} (${count})`);

function lessonLook(story) {
  const [side] = sidesOf(story);
  const m = side.measured;
  const records = plural(m.records, "record");
  if (story.lesson === "fetching")
    return [
      "a.broker",
      `The consumer gets ${records} with ${counted(returnedFetches(side).length, "fetch")}.`,
      fetchEnds(m),
    ];
  return [
    "a",
    `The producer sends ${records} in ${counted(m.requests, "batch")}.`,
    `Each batch leaves in its own request. Why they closed: ${closeReasons(m)}.`,
  ];
}

// The "Look for" items for this run, each [anchor, first words, the rest].
export function looksOf({ story }) {
  if (story.lesson) return [lessonLook(story)];
  const sides = ["a", "b"]
    .filter(name => story[name])
    .map(name => ({ name, label: name.toUpperCase(), ...story[name].measured }));
  const isConsumer = isAboutConsumer(story);
  const looks = sides.map(({ name, label, ...m }) =>
    isConsumer
      ? [
          `${name}.broker`,
          `${label} needs ${counted(m.fetches, "fetch")} for ${plural(m.records, "record")}.`,
          `${fetchEnds(m)}${stillWaiting(m) ? " The last one is still waiting." : ""}`,
        ]
      : [
          name,
          `${label} sends ${plural(m.records, "record")} in ${plural(m.requests, "request")}.`,
          `Why its batches closed: ${closeReasons(m)}.`,
        ],
  );
  for (const side of sides.filter(each => each.blocked_ms))
    looks.push([
      `${side.name}.wire`,
      `${side.label}’s program waits for ${whole(side.blocked_ms)} ms:`,
      `${lateWords(side)}.`,
    ]);
  if (sides.length < 2) return looks;
  const isPolled = isConsumer || sides.some(({ name }) => story.knobs[name].acks === "0");
  const median = side => (isPolled ? side.polled : side.acknowledged).p50 * 1000,
    [fast, slow] = sides.sort((x, y) => median(x) - median(y));
  const half = `Half of the records are ${isPolled ? "polled" : "acknowledged"} within ${ms(median(fast))}`;
  return [
    ...looks,
    [
      `${fast.name}.numbers`,
      ...(ms(median(fast)) === ms(median(slow))
        ? ["A and B are equally fast.", `${half}.`]
        : [`${fast.label} is faster.`, `${half}; ${slow.label} needs ${ms(median(slow))}.`]),
    ],
  ];
}

// With linger.ms 0 and a free slot, a batch closes immediately and gets no symbol.
export const isAtOnce = ({ why, opened, closed }) => why === "linger" && closed - opened < 100;

export const whyReturned = ({ why }) => ({ bytes: "enough bytes", timeout: "time is over" })[why] ?? why;

// Describe a batch from its first record to its last poll.
export function batchWords(side, batch) {
  const wire = batch.wire < batch.size ? ` (${sizeText(batch.wire)} on the wire)` : "",
    waited = batch.sent - batch.closed,
    worked = batch.left - batch.sent;
  const parts = [
    `${side.label ? `${side.label}, batch` : "Batch"} ${batch.index + 1}: ${whichRecords(batch.first, batch.count)}, ${sizeText(batch.size)}${wire}.`,
    isAtOnce(batch)
      ? "Closed at once."
      : `Open for ${ms(batch.closed - batch.opened)}, closed because: ${CLOSE_REASONS[batch.why] ?? batch.why}.`,
  ];
  if (waited > 100) parts.push(`Waited ${ms(waited)} for a slot.`);
  if (worked > 100)
    parts.push(
      `The producer took ${ms(worked)} to ${side.settings.compression_type === "none" ? "" : "compress and "}send it.`,
    );
  parts.push(
    side.settings.acks === "0"
      ? `Sent at ${ms(batch.left)}, never acknowledged.`
      : `In flight for ${ms(batch.acked - batch.left)}, ${ms(batch.answered - batch.arrived)} of it at the broker; acknowledged at ${ms(batch.acked)}.`,
  );
  if (batch.fetch?.parked != null)
    parts.push(
      `Its fetch was parked for ${ms(batch.fetch.answered - batch.fetch.parked)} (${whyReturned(batch.fetch)}).`,
    );
  if (batch.polled !== undefined) parts.push(`Polled at ${ms(batch.polled)}.`);
  return parts.join(" ");
}

// Describe the state at a time.
export function momentWords(story, sides, time, end) {
  const arrived = story.arrivals.filter(at => at <= time).length;
  const sentences = sides.map(side => {
    const { label, batches, polls, settings } = side;
    const gone = batches.filter(batch => batch.left <= time),
      acked = batches.filter(batch => batch.acked <= time);
    const polled = polls.filter(poll => poll.at <= time).at(-1)?.end ?? 0,
      last = polls.at(-1);
    const rest = time >= end && last?.at > end ? `, the last at ${ms(last.at)}` : "";
    const ackText =
      settings.acks === "0"
        ? "none acknowledged"
        : `${plural(
            acked.reduce((sum, batch) => sum + batch.count, 0),
            "record",
          )} acknowledged`;
    if (story.lesson === "fetching")
      return `${counted(returnedFetches(side, time).length, "fetch")} returned, ${plural(polled, "record")} polled${rest}`;
    const sent = story.lesson ? counted(gone.length, "batch") : `${label}: ${plural(gone.length, "request")}`;
    return `${sent} sent, ${ackText}, ${polled} polled${rest}`;
  });
  return `${ms(time)}: ${arrived} of ${plural(story.arrivals.length, "record")} arrived. ${sentences.join(". ")}.`;
}

// The same before "more": only what the lanes show, and at the end, which side is faster.
export function briefWords({ story, sides, end, hasBatches }, time) {
  const counts = sides.map(({ label, batches, fetches, measured }) =>
    hasBatches
      ? `${label} has sent ${plural(batches.filter(batch => batch.left <= time).length, "request")}`
      : `${label} has sent ${plural(time >= end ? measured.fetches : fetches.filter(fetch => fetch.left <= time).length, "fetch request")}`,
  );
  const verdict = time >= end && story.b ? looksOf({ story }).at(-1).slice(1) : [];
  return [
    `For ${plural(story.arrivals.filter(at => at <= time).length, "record")}, ${counts.join(" and ")}.`,
    ...verdict,
  ].join(" ");
}
