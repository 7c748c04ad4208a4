// What the theatre tells on request: a node's state, a message's fields, and the reason for a step.

import { clockText, element } from "../../kit/drawing.js";
import { foldingSection } from "../../kit/frame.js";
import { DOWN, idOf, listOf, programAt, UP } from "../../kit/scene.state.js";

// A list of [name, value].
export const fieldList = rows =>
  element(
    "dl",
    { class: "mk-fields" },
    ...rows.map(([name, value]) => element("div", {}, element("dt", {}, name), element("dd", {}, `${value}`))),
  );

export function nodeFields(state, name, shown) {
  const { life, harm, lifeSince, isAbsent, role, term, leader } = state.nodes.find(each => each.name === name),
    raft = state.raft.replicas[name];
  if (isAbsent) return [["process", harm]];
  const rows = [["process", life === UP ? "running" : `${harm} at ${clockText(lifeSince)}`]];
  const was = life === DOWN ? "was " : ""; // a dead node has no role
  if (state.scene.racks[name]) rows.push(["rack", state.scene.racks[name]]);
  if (role)
    rows.push([
      "controller",
      `${was}${role.toLowerCase()}${role === "Follower" ? ` of ${leader}` : ""} in term ${term}`,
    ]);
  if (raft) rows.push(["metadata log", `ends at ${raft.end}, committed up to ${raft.high}`]);
  for (const { name: partition, replicas } of state.partitions.filter(
    each => shown.includes(each.name) && each.replicas[name],
  )) {
    const own = replicas[name],
      inSync = Object.keys(replicas)
        .filter(each => replicas[each].isInSync)
        .map(idOf);
    rows.push(
      [
        partition,
        `${was}${own.role === "leads" ? "leader" : "follower"} in epoch ${Math.max(0, own.epoch)}; in sync: ${listOf(inSync) || "none"}`,
      ],
      [
        "",
        `log end offset ${own.end}, high watermark ${own.high}${own.transactions ? `, last stable offset ${own.transactions.stable}` : ""}`,
      ],
    );
  }
  return rows;
}

export function programFields(state, name) {
  const { since, state: words, error } = programAt(state, name);
  return [["program", since ? `${words} since ${clockText(since)}` : words], ...(error ? [["error", error]] : [])];
}

export function messageFields(scene, message) {
  const index = scene.messages.findIndex(row => row.at(-1) === message),
    [form, ...values] = scene.fields[index] ?? [];
  const [type, ...names] = scene.forms[form] ?? [];
  return type ? [["type", type], ...names.map((name, i) => [name, values[i]])] : [];
}

// "Why": the calls of the rules that have led to a step, as they were recorded (viz/instruments/theatre/decisions.py).
export class WhySection {
  constructor() {
    this.node = foldingSection("Why", false, (this.list = element("div", { class: "mk-why" })));
    this.node.hidden = true;
  }

  // `parts` are this run's parts of the step. The section unfolds while the playhead rests on the step.
  show(scene, time, parts, isOpen, named) {
    const rows = scene.reasons.filter(row => row[0] === time && parts.some(part => part.explains(row)));
    const calls = [...new Map(rows.map(row => [`${row}`, row])).values()];
    Object.assign(this.node, { hidden: !calls.length, open: isOpen });
    this.list.replaceChildren(
      ...calls.map(([, node, rule, replacement, result, ...given]) => {
        const [purpose, ...names] = scene.rules[rule],
          code = words => element("code", {}, words);
        return element(
          "div",
          {},
          element(
            "p",
            {},
            `${named(node)} asks `,
            element("b", {}, code(rule)),
            ...(replacement ? [", replaced by ", code(replacement)] : []),
          ),
          element("small", {}, purpose.replaceAll("`", "")),
          fieldList([...names.map((name, i) => [name, given[i]]), ["result", result]]),
        );
      }),
    );
  }
}
