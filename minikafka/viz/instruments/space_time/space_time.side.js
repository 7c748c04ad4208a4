// The diagram's side column. It lists the causes and effects of the selected message. Without a selection, it
// shows "Look for" and the legend.

import { element, glyph, numeral, plural, sizeText, thousands } from "../../kit/drawing.js";
import { arrowHead, cross, parked } from "../../kit/glyphs.js";
import { markFill, markPoints } from "./space_time.picture.js";
import { LOST, timeText, whenOf } from "./space_time.story.js";

const MARKED = { append: "appended", high_watermark: "committed", position: "the next offset to read" };

export function causesAndEffects(story, { steps }) {
  const own = steps.findIndex(step => step.part === "chosen") + 1;
  return [
    stepList(story, "Why did this happen?", steps.slice(0, own), 1),
    ...(steps[own] ? [stepList(story, "What followed?", steps.slice(own), own + 1)] : []),
  ];
}

// The "Look for" items, each [anchor, first words, the rest]: the author's sentences, or facts about the visible
// messages. These may be only a part of the run.
export function looksOf(story, { messages, waits }, given) {
  const { lanes } = story;
  if (given.length) return given.map(([first, rest]) => ["", first, rest]);
  const looks = [],
    counts = new Map(),
    route = ({ source, target }) => `from ${lanes[source].name} to ${lanes[target].name}`;
  const requests = messages.filter(message => !message.is_answer),
    lost = messages.filter(message => message.arrived === LOST);
  for (const { api } of requests) counts.set(api, (counts.get(api) ?? 0) + 1);
  const [api, count] = [...counts].sort((a, b) => b[1] - a[1])[0] ?? [],
    first = requests.find(message => message.api === api);
  if (first) {
    const [name, ...senders] = api.split(" "); // such as "Fetch by followers"
    const some = [plural(count, `${name} request`), ...senders].join(" ");
    looks.push(["", `This diagram has ${some}.`, `The first goes ${route(first)}.`]);
  }
  const length = wait => wait.until - wait.since,
    [longest] = waits.filter(wait => wait.row === "waiting").sort((a, b) => length(b) - length(a));
  if (longest)
    looks.push([
      "parked",
      `Here, requests wait for up to ${timeText(length(longest))}.`,
      `The longest wait ends at ${timeText(longest.until)} on ${lanes[longest.lane].name}.`,
    ]);
  if (lost.length)
    looks.push([
      "lost",
      `Here, the network loses ${plural(lost.length, "message")}.`,
      `The first is sent ${route(lost[0])} at ${timeText(lost[0].sent)}.`,
    ]);
  return looks;
}

const stepList = (story, title, steps, first) =>
  element(
    "div",
    {},
    element("h3", {}, title),
    element("ol", { class: "mk-look" }, ...steps.map(({ thing }, i) => stepOf(story, thing, first + i))),
  );

function stepOf(story, thing, number) {
  const { lanes } = story;
  const isMessage = thing.sent !== undefined,
    what = isMessage ? thing.more : MARKED[thing.kind];
  const lost = isMessage && thing.arrived === LOST ? ", lost in transit" : "";
  const where = isMessage ? `${lanes[thing.source].name} → ${lanes[thing.target].name}${lost}` : lanes[thing.lane].name;
  return element(
    "li",
    { class: "mk-here" },
    element("span", { class: "mk-disc" }, `${number}`),
    element(
      "span",
      {},
      element("b", {}, thing.title),
      ...(what ? [`, ${what}`] : []),
      element("small", {}, `${where} · ${timeText(whenOf(thing))}`),
    ),
  );
}

// The legend, with only the symbols that this story uses.
export function legendOf({ messages, waits, marks }) {
  const list = element("div", { class: "mk-legend" });
  const add = (isUsed, words, paintIt) => isUsed && list.append(glyph(30, 18, paintIt), element("span", {}, words));
  const arrow = (p, idea) => {
    p.line(2, 3, 26, 14, { stroke: idea, stroke_width: 1.4 });
    arrowHead(p, 2, 3, 27, 14.5, idea);
  };
  const sign = kind => p => {
    const mark = marks.find(each => each.kind === kind);
    p.path(markPoints(mark, 11, 9), { fill: markFill(mark) });
  };
  const has = kind => marks.some(mark => mark.kind === kind),
    hasIdea = idea => messages.some(message => message.idea === idea);
  add(hasIdea("write"), "writes: Produce and its response", p => arrow(p, "write"));
  add(hasIdea("read"), "reads: Fetch and its response", p => arrow(p, "read"));
  add(hasIdea("commit"), "replication: Fetch and its response", p => arrow(p, "commit"));
  add(hasIdea("rule"), "any other message", p => arrow(p, "rule"));
  add(
    messages.some(message => message.is_answer),
    "a ring marks a response",
    p => {
      arrow(p, "edge");
      p.circle(3.5, 3.5, 2.6, { fill: "surface", stroke: "ink-2", stroke_width: 1.3 });
    },
  );
  add(
    messages.some(message => message.arrived === LOST),
    "lost in transit",
    p => {
      p.line(2, 3, 15, 9, { stroke: "edge", stroke_width: 1.4 });
      cross(p, 15, 9, 5);
    },
  );
  add(
    waits.some(wait => wait.row === "waiting"),
    "a waiting request",
    p => parked(p, 1, 2, 28, 14, ""),
  );
  add(
    waits.some(wait => wait.row !== "waiting"),
    "a batch filling or in flight",
    p => p.rect(1, 3, 28, 12, { rx: 2, fill: "surface", stroke: "write", stroke_width: 1.1 }),
  );
  add(has("append"), "appended: the log ends here (LEO)", sign("append"));
  add(has("high_watermark"), "committed up to here (HW)", sign("high_watermark"));
  add(has("leads"), "a leader or ISR change", sign("leads"));
  add(has("position"), "a consumer’s next offset", sign("position"));
  return list;
}

export function numbersOf({ end }, { messages, lost }) {
  const [size, unit] = sizeText(messages.reduce((sum, message) => sum + message.size_bytes, 0)).split(" ");
  return element(
    "div",
    {},
    element("h3", {}, `In ${timeText(end)}`),
    element(
      "div",
      { class: "mk-numbers" },
      numeral(thousands(messages.length), "", "messages"),
      numeral(size, unit, "on the wire"),
      ...(lost.length ? [numeral(`${lost.length}`, "", "lost")] : []),
    ),
  );
}
