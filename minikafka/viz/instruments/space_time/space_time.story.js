// Filters a space-time story, and finds the causes and effects of a message.
//
//     story ─► shownOf(hidden) ─► space_time.picture.js
//           └► linked(message): events before ─► the message ─► events after
//
// In the trace, an event's cause is the event that was being handled. Here, the causes of a message also
// include its request, and earlier events with the same cause, such as an append or the end of a wait.

import { plural } from "../../kit/drawing.js";

export const LOST = -1;
const MAX_BEFORE = 6;
const MAX_AFTER = 3;

export const timeText = us =>
  us >= 1e6 ? `${+(us / 1e6).toFixed(3)} s` : us >= 1000 ? `${+(us / 1000).toFixed(3)} ms` : `${us} µs`;
export const whenOf = thing => thing.sent ?? thing.since ?? thing.at;

// The first index in a sorted list whose value is greater than `number`.
export function placeAfter(sorted, number) {
  let low = 0,
    high = sorted.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (sorted[middle] <= number) low = middle + 1;
    else high = middle;
  }
  return low;
}

// The story, from the columns in which messages.py sends its lists.
export function storyOf(sent) {
  const story = { ...sent };
  for (const list of ["lanes", "messages", "waits", "marks"]) {
    const rows = (story[list] = []);
    for (const [name, column] of Object.entries(sent[list]))
      column.forEach((value, index) => ((rows[index] ??= { index })[name] = value));
  }
  return story;
}

// ---- filtering ---------------------------------------------------------------------------------

// `hidden` lists message kinds and node names. A lane stays visible as long as something happens in it.
export function shownOf(story, { kinds, nodes }) {
  const gone = new Set(nodes),
    without = new Set(kinds);
  const isThere = lane => !gone.has(story.lanes[lane].name);
  const messages = story.messages.filter(m => !without.has(m.api) && isThere(m.source) && isThere(m.target));
  const waits = story.waits.filter(wait => isThere(wait.lane) && !without.has(wait.api)),
    marks = story.marks.filter(mark => isThere(mark.lane));
  const used = new Set([
    ...messages.flatMap(m => [m.source, m.target]),
    ...[...waits, ...marks].map(each => each.lane),
  ]);
  const lanes = story.lanes.map((_, i) => i).filter(i => isThere(i) && (used.has(i) || story.lanes[i].is_wanted));
  const numbers = each => Float64Array.from(each).sort();
  const parked = waits.filter(wait => wait.row === "waiting");
  return {
    lanes,
    messages,
    waits,
    marks,
    usual: usual(story),
    sent: numbers(messages.map(m => m.sent)),
    lost: numbers(messages.filter(m => m.arrived === LOST).map(m => m.sent)),
    parked: numbers(parked.map(wait => wait.since)),
    ended: numbers(parked.map(wait => wait.until)),
  };
}

// The median travel time, which is used to draw lost messages.
function usual(story) {
  const taken = story.messages
    .filter(m => m.arrived >= 0)
    .map(m => m.arrived - m.sent)
    .sort((a, b) => a - b);
  return taken[taken.length >> 1] || Math.max(1, story.end / 20);
}

// When a message's arrow ends.
export const endOf = (message, shown) => (message.arrived >= 0 ? message.arrived : message.sent + shown.usual);

// The count and size of each kind of message. All client setup counts as one kind.
export function kindsOf(story) {
  const found = new Map();
  for (const { api, idea, size_bytes } of story.messages) {
    const isChatter = story.chatter.includes(api),
      name = isChatter ? "chatter" : api;
    if (!found.has(name)) found.set(name, { name, idea, apis: isChatter ? story.chatter : [api], count: 0, bytes: 0 });
    const kind = found.get(name);
    kind.count += 1;
    kind.bytes += size_bytes;
  }
  return [...found.values()].sort((a, b) => (a.name === "chatter") - (b.name === "chatter"));
}

// Describe the story at an instant.
export function describe(story, shown, time) {
  const sent = placeAfter(shown.sent, time),
    lost = placeAfter(shown.lost, time);
  const waiting = placeAfter(shown.parked, time) - placeAfter(shown.ended, time);
  const words = [
    plural(sent, "message"),
    ...(lost ? [`${lost} lost`] : []),
    ...(waiting > 0 ? [`${plural(waiting, "request")} waiting`] : []),
  ];
  const names = shown.lanes.map(lane => story.lanes[lane].name);
  const participants = names.length > 5 ? plural(names.length, "node") : names.join(", ") || "nobody";
  return `${timeText(Math.round(time))}: ${words.join(", ")} between ${participants}.`;
}

// ---- causes and effects ------------------------------------------------------------------------

// Every event that led to these, and every event that followed from them.
function related(causes, events) {
  const before = new Set(),
    after = new Set(events);
  for (let event of events) for (; event >= 0 && !before.has(event); event = causes[event]) before.add(event);
  for (let event = Math.max(...events) + 1; event < causes.length; event++)
    if (after.has(causes[event])) after.add(event);
  events.forEach(event => {
    before.delete(event);
    after.delete(event);
  });
  return { before, after };
}

const touches = (thing, events) => thing.events.some(event => events.has(event));

function linked(story, message) {
  const found = related(story.causes, message.events),
    { before } = found;
  const question =
    message.is_answer && story.messages.find(other => other.exchange === message.exchange && other !== message);
  if (question)
    for (const event of question.events)
      for (let each = event; each >= 0 && !before.has(each); each = story.causes[each]) before.add(each);
  const moments = new Map(); // the cause of a message -> its "sent" event
  for (const {
    events: [sent],
  } of story.messages)
    if ((before.has(sent) || sent === message.events[0]) && story.causes[sent] >= 0)
      moments.set(story.causes[sent], sent);
  for (const { events } of [...story.marks, ...story.waits]) {
    const last = events.at(-1);
    if (events.length < 3 && last < (moments.get(story.causes[last]) ?? -1)) before.add(last);
  }
  return found;
}

// The selected message with its causes and effects, in chronological order.
export function focusOf(story, shown, selected) {
  const chosen = story.messages[selected];
  if (!chosen) return null;
  const { before, after } = linked(story, chosen);
  const part = thing =>
    thing === chosen ? "chosen" : touches(thing, before) ? "before" : touches(thing, after) ? "after" : "";
  const things = [...shown.messages, ...shown.marks, ...shown.waits.filter(wait => wait.row === "waiting")];
  const among = wanted =>
    things
      .filter(thing => part(thing) === wanted)
      .map(thing => ({ thing, part: wanted }))
      .sort((a, b) => whenOf(a.thing) - whenOf(b.thing) || a.thing.events[0] - b.thing.events[0]);
  const earlier = among("before"),
    later = among("after");
  const steps = [...earlier.slice(-MAX_BEFORE), { thing: chosen, part: "chosen" }, ...later.slice(0, MAX_AFTER)];
  return { chosen, part, steps, earlier, later, causes: story.causes };
}
