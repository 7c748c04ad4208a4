// Where the step buttons stop: at the beats of a run (viz/scene/scene.py), and along the way of one record.
//
//     produce ─► append ─► the followers fetch it ─► they fetch again ─► high watermark ─► acknowledgement
//
// Records overtake each other, so Step follows one to its end, and then the next one that is sent.

import { plural, span } from "../../kit/drawing.js";
import { namer, nounOf, partitionNames, rowAt, rowsUpTo } from "../../kit/scene.state.js";

const RECORD_RULES = ["batch_verdict", "high_watermark", "committed_offset", "acknowledges"];
const OF_QUORUM = /votes?\b|quorum|metadata log|election timers/;

// The steps of one or two runs: { time, idea, text, sides }. A side lists its parts of the step: { text, explains, followed },
// where `explains` selects the rows of `scene.reasons` that belong to it. Two runs are called A and B.
// `drawn` has the partitions that the picture shows, and whether it shows the quorum. Other beats are left out.
export function stepsOf(
  scenes,
  { view, partitions },
  followsRecords,
  drawn = view === "raft" ? { shown: [], hasQuorum: true } : null,
) {
  const rows = new Map(),
    end = Math.max(...scenes.map(scene => scene.end));
  scenes.forEach((scene, side) => {
    const hidden = drawn ? partitionNames(scene).filter(name => !drawn.shown.includes(name)) : [],
      named = namer(scene, view);
    const isDrawn = text =>
      !(OF_QUORUM.test(text) && (view === "plain" || drawn?.hasQuorum === false)) &&
      !text.split(/[ :,]/).some(word => hidden.includes(word));
    const beats = [[0, "", "The run begins"], ...scene.beats, [end, "", "The run ends"]].filter(([, , text]) =>
      isDrawn(text),
    );
    const parts = beats.map(([time, idea, text]) => ({
      time,
      idea,
      text,
      explains: ([, , rule]) => !RECORD_RULES.includes(rule) || (rule === "acknowledges" && idea === "lost"),
    }));
    if (followsRecords) parts.push(...recordSteps(scene, view, partitions[0] ?? partitionNames(scene)[0]));
    for (const part of parts) {
      part.text = named(view === "plain" ? inPlainWords(part.text, nounOf(scene)) : part.text);
      const row = rows.get(part.time) ?? rows.set(part.time, { ...part, sides: scenes.map(() => []) }).get(part.time);
      if (part.idea === "lost" || !row.idea) row.idea = part.idea;
      row.sides[side].push(part);
    }
  });
  return [...rows.values()]
    .sort((a, b) => a.time - b.time)
    .map(({ time, idea, sides }) => {
      const [a, b = a] = sides.map(
        each =>
          each
            .slice(0, 2)
            .map(part => part.text)
            .join("; ") + (each.length > 2 ? ` (and ${each.length - 2} more)` : ""),
      );
      return { time, idea, sides, text: a === b ? a : [a && `A: ${a}`, b && `B: ${b}`].filter(Boolean).join(" · ") };
    });
}

const PLAIN_WORDS = [
  [/ in epoch \d+| in a Produce request/, ""],
  [/ leads orders-0( up to offset \d+)?/, " is the leader"],
  [/ from producers, and hands them to consumers/, " and hands them on"],
  [/orders-0 has no/, "there is no"],
  [/^topic orders is created.*/, "The brokers are ready for orders"],
  [/^Consumers may read it now: (.*) (is|are) committed/, "Every copy has $1 now"],
  [/gets the acknowledgement for (.*)/, "hears that the brokers have $1"],
  [/appends (.*?)( to its log)?$/, "stores $1"],
  [/has fetched/, "has copied"],
  [/fetches again, which /, ""],
  [/is out of sync/g, "has fallen behind"],
  [/is in sync again/g, "has a full copy again"],
  [/acknowledged |sent (?=record)|orders-0: | of orders-0/g, ""],
  [/orders-0/g, "the orders"],
  [/record/g, "order"],
];
export const inPlainWords = (text, noun) =>
  PLAIN_WORDS.slice(0, noun === "order" ? Infinity : 1).reduce(
    (words, [old, plain]) => words.replace(old, plain),
    text,
  );

// The first row of a column between two times that passes a test.
function firstRow(rows, since, until, test = () => true) {
  for (let i = rowsUpTo(rows, since - 1); rows[i]?.[0] <= until; i++) if (test(rows[i])) return rows[i];
}

function recordSteps(scene, view, name) {
  const copies = view === "raft" ? scene.raft : scene.replicas.filter(each => each.name === name),
    steps = [];
  const leads = (copy, time) => copies.length === 1 || rowAt(copy.role, time)?.[1] === "leads";
  const written = copies
    .flatMap(copy => copy.appends.filter(([time]) => leads(copy, time)).map(batch => [batch, copy]))
    .sort(([a], [b]) => a[0] - b[0]);
  const requests = new Map(
    scene.messages.filter(row => row[8] === "Produce" && !row[5]).map(row => [`${row[3]} ${row[1]}`, row]),
  );
  for (const [batch, leader] of written) {
    const request = view === "raft" ? null : requests.get(`${leader.broker} ${batch[0]}`);
    if ((request ?? batch)[0] < steps.at(-1)?.time) continue;
    steps.push(
      ...[...wayOf(scene, view, batch, request, leader, copies)]
        .map(step => ({ ...step, followed: batch.slice(1, 3) }))
        .sort((a, b) => a.time - b.time),
    );
  }
  return steps;
}

// The steps of one batch, for as long as its leader leads. A message is shown halfway.
function* wayOf(scene, view, [time, base, end, epoch], request, leader, copies) {
  const until = firstRow(leader.role, time + 1, scene.end)?.[0] ?? scene.end,
    isOne = end === base + 1,
    { broker } = leader;
  const what = `${view === "plain" ? "record" : "offset"}${isOne ? "" : "s"} ${span(base, end)}`,
    halfway = ([sent, arrived]) => Math.round((sent + arrived) / 2);
  const step = (at, idea, text, rule, result) => ({
    time: at,
    idea,
    text,
    explains: row => row[1] === broker && row[2] === rule && (result === undefined || row[4] === `${result}`),
  });
  if (request)
    yield step(
      halfway(request),
      "write",
      `${request[2]} sends ${plural(end - base, "record")} to ${broker} in a Produce request`,
    );
  yield step(time, "write", `The leader, ${broker}, appends ${what} to its log`, "batch_verdict");
  const [committed, high] = firstRow(leader.high_watermark, time, until, row => row[1] >= end) ?? [];
  for (const copy of copies.filter(each => each !== leader)) {
    const [copied] =
      firstRow(copy.appends, time, committed ?? until, row => row[1] <= base && base < row[2] && row[3] === epoch) ??
      [];
    if (copied === undefined) continue;
    yield step(
      copied,
      "commit",
      `${copy.broker} has fetched ${what} from the leader, and appends ${isOne ? "it" : "them"}`,
    );
    const fetch = firstRow(
      scene.messages,
      copied,
      committed ?? until,
      row => row[2] === copy.broker && row[3] === broker && row[6] === "Fetch",
    );
    if (fetch?.[1] > 0 && view !== "raft")
      yield step(halfway(fetch), "commit", `${copy.broker} fetches again, which tells the leader that it has ${what}`);
  }
  const moves =
    { plain: "Consumers may read it now", raft: `The commit point moves to ${high}` }[view] ??
    `The high watermark moves to ${high}`;
  if (high)
    yield step(
      committed,
      "commit",
      `${moves}: ${what} ${isOne ? "is" : "are"} committed`,
      view === "raft" ? "committed_offset" : "high_watermark",
      high,
    );
  const [acknowledged] = firstRow(leader.acknowledged, time, until, row => row[1] === end) ?? [];
  if (acknowledged)
    yield step(
      acknowledged,
      "write",
      `${request?.[2] ?? (scene.producers.length === 1 ? scene.producers[0] : "The producer")} gets the acknowledgement for ${what}`,
      "acknowledges",
    );
}
