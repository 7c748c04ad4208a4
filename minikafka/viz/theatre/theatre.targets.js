// What a reader can break or repair at one time of a run (targets.py).
//
// An offer has the `label` of its button, a few words `about` it, and the `words` of its act (fault_phrases.py).

const MOST_LINKED = 6; // with more nodes, the list has only the links of the chosen ones, and the broken links
const NODE_FAULTS = {
  kill: "The process ends at once. Its files stay.",
  pause: "It freezes, and its connections stay open.",
  isolate: "It runs on, but reaches no other node.",
  "power off": "It goes silent, and loses what is not flushed.",
};
const PROGRAM_FAULTS = {
  kill: "It ends at once, with all that it has in memory.",
  pause: "It freezes, and its connections stay open.",
  isolate: "It runs on, but reaches no broker.",
};
const REPAIRS = {
  down: ["restart", "It starts again, with all its links."],
  paused: ["resume", "It goes on, with all its links."],
  running: ["reconnect", "Its links work again."],
};

// The times at which a target's state changes.
export const changesOf = ({ sides: [{ targets }] }) => [
  ...targets.all.flatMap(({ states }) => states.map(([time]) => time)),
  ...targets.links.flatMap(([since, until]) => [since, until]),
];

// A target's *key* is the list of its names as JSON: one for a node or a program, and two for a link.
export class Targets {
  // The picture of an election says "node" for each broker and controller.
  constructor({ all, links }, time, saysNode) {
    const stateOf = ({ states }) => states.findLast(([since]) => since <= time)?.[1];
    const labelOf = ({ name, role, id }) => (id === null ? name : `${saysNode ? "node" : role} ${id}`);
    this.all = all.filter(stateOf).map(each => ({ ...each, state: stateOf(each), label: labelOf(each) }));
    this.nodes = this.all.filter(({ id }) => id !== null);
    this.faults = links.filter(([since, until]) => since <= time && time < until);
  }

  // The key for the `names` of a box in a picture. Nothing if no act can reach it.
  keyOf(names) {
    const found = this.all.filter(({ name, clients }) => names.some(it => it === name || clients.includes(it)));
    const isLink = found.length === 2 && found.every(({ id }) => id !== null);
    return isLink || (names.length === 1 && found.length === 1) ? keyOf(found) : undefined;
  }

  membersOf(key) {
    return this.all.filter(({ name }) => JSON.parse(key).includes(name));
  }

  faultsOf(members) {
    return this.faults.filter(([, , , ...ends]) => members.every(({ name }) => ends.includes(name)));
  }

  // The [key, words] of all that the menu lists while this target is chosen.
  listBeside(key) {
    const chosen = key ? this.membersOf(key) : [];
    const isNear = link => link.some(node => chosen.includes(node)) || this.faultsOf(link).length;
    const links = this.nodes.flatMap((node, i) => this.nodes.slice(i + 1).map(other => [node, other]));
    const listed = this.nodes.length > MOST_LINKED ? links.filter(isNear) : links;
    return [...this.all.map(each => [each]), ...listed].map(members => [keyOf(members), this.wordsOf(members)]);
  }

  wordsOf(members) {
    const [one, other] = members;
    const [, , fault] = this.faultsOf(members)[0] ?? [];
    if (other) return `link: ${one.label} – ${other.label}${fault ? ` (${fault})` : ""}`;
    return one.state === "running" ? one.label : `${one.label} (${one.state})`;
  }

  offersFor(key) {
    const members = this.membersOf(key);
    return members.length === 1 ? this.offersForOne(members[0]) : this.offersForLink(members);
  }

  offersForLink(members) {
    const link = `the link between ${members.map(phraseOf).join(" and ")}`;
    if (this.faultsOf(members).length) return [{ label: "repair", about: "It works again.", words: `repair ${link}` }];
    return [{ label: "cut", about: "Its messages wait, in both directions.", words: `cut ${link}` }];
  }

  offersForOne(target) {
    const { state, id } = target;
    if (state === "finished") return [];
    const isPossible = fault => state !== "down" && (fault !== "pause" || state !== "paused");
    const faults = Object.entries(id === null ? PROGRAM_FAULTS : NODE_FAULTS).filter(
      ([fault]) => isPossible(fault) && (fault !== "isolate" || this.canIsolate(target)),
    );
    const repairs = state !== "running" || this.faultsOf([target]).length ? [REPAIRS[state]] : [];
    return [...repairs, ...faults].map(([label, about]) => ({ label, about, words: `${label} ${phraseOf(target)}` }));
  }

  canIsolate(target) {
    const isCut = other => this.faultsOf([target, other]).some(([, , fault]) => fault === "cut");
    const peers = this.nodes.filter(node => node !== target && (target.id !== null || node.role === "broker"));
    return !peers.every(isCut);
  }
}

const keyOf = members => JSON.stringify(members.map(({ name }) => name));
const phraseOf = ({ id, label }) => (id === null ? `program ${label}` : label.replace(" ", "-"));
