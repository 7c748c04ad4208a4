// The search dialog. The library and the text of the site (search.py) are loaded when it first opens.

const MOST_RESULTS = 20;
const SECTIONS_BEFORE_GUESSES = 5;
const MOST_GUESSES = 3;
const EXCERPT_LETTERS = 180;
const COMMON_WORDS = new Set(
  `a about after an and any are as be between but by can cannot could difference do does doesn don for from get getting
  has have how i if in is it me must my of on or question s should so t that the there this to use used using vs way we
  what when which why will with would you`.split(/\s+/));
const SYNONYMS = new Map(Object.entries({
  message: "record", lose: "loss", lost: "loss", big: "large", reliable: "durability", purge: "delete",
}).map(words => words.map(stemOf)));

class Search {
  constructor(button) {
    this.input = create("input", { type: "search", ariaLabel: WORDS.search, placeholder: WORDS.search_in });
    this.count = create("p", { role: "status" });
    this.list = create("ol");
    const close = create("button", { onclick: () => this.dialog.close() }, WORDS.close);
    this.dialog = create("dialog", { className: "search", ariaLabel: WORDS.search },
      create("div", { className: "actions" }, this.input, close), this.count, this.list);
    document.body.append(this.dialog);

    button.onclick = () => this.open();
    this.input.oninput = () => this.show();
    this.dialog.onkeydown = event => this.onKey(event);
    document.addEventListener("keydown", event => {
      if (event.key !== "/" || event.target.matches("input, textarea") || !button.offsetParent) return;
      event.preventDefault();
      this.open();
    });
  }

  onKey(event) {
    if (event.isComposing) return;
    const stops = [this.input, ...this.list.querySelectorAll("a")];
    const place = stops.indexOf(event.target);
    if (event.key === "Escape") this.dialog.close();
    else if (event.key === "Enter" && place === 0) stops[1]?.click();
    else if (event.key === "ArrowDown") stops[place + 1]?.focus();
    else if (event.key === "ArrowUp") stops[place - 1]?.focus();
    else return;
    event.preventDefault();
  }

  async open() {
    this.dialog.showModal();
    if (this.index) return;
    this.count.textContent = WORDS.search_loading;
    try {
      await loadScript(SEARCH);
    } catch {
      this.count.textContent = WORDS.search_failed;
      return;
    }
    const languages = ["en", document.documentElement.lang];
    this.sections = globalThis.sections.filter(each => languages.includes(each.language));
    for (const each of this.sections) each.phrases = phraseOf([each.title, ...each.blocks].join(" "));
    this.members = this.sections.flatMap(membersOf);
    this.index = new MiniSearch({ fields: ["page", "title", "text"], processTerm: termsOf });
    this.index.addAll(this.sections.map(({ page, title, blocks }, id) => ({ id, page, title, text: blocks.join("\n") })));
    this.show();
  }

  // The library looks for single words, so a section gets more weight if it has them in the order of the query.
  find(query) {
    const phrase = phraseOf(query);
    const boosts = this.sections.map(({ title, blocks, phrases, weight }) => {
      if (phraseOf(title) === phrase) return 200 * weight;
      if (blocks.some(block => defines(block, query))) return 200 * weight;
      return phrases.includes(phrase) ? 5 * weight : weight;
    });
    const stems = [...new Set(phrase.split(" "))];
    // The last word may be unfinished, and a Korean word has endings.
    const matching = { prefix: stem => stem === stems.at(-1) || !/^\w{1,4}$/.test(stem), processTerm: stem => stem };
    const counts = new Map(stems.map(stem => [stem, this.index.search(stem, matching).length]));
    return this.index.search(stems.join(" "), {
      ...matching,
      fuzzy: stem => !counts.get(stem) && 0.2, // an unknown word may be misspelt
      boost: { page: 0.3, title: 3 },
      boostDocument: id => boosts[id],
      // A whole question has words that its answer lacks, so some are enough, and the rare ones count most.
      boostTerm: stem => Math.log(1 + this.sections.length / (counts.get(stem) || this.sections.length)),
      filter: ({ queryTerms }) => queryTerms.length >= stems.length / 3,
    });
  }

  // Methods are looked up by name, because hundreds of short entries in the index would displace the chapters.
  // `named` has those that the query spells as code. A word such as "commit" may mean something else, so it gives `guesses`.
  findMembers(query) {
    const code = query.toLowerCase().replace(/\([^)]*\)?/g, "");
    const [name, owner] = code.split(".").reverse();
    const exact = this.members.filter(each => each.name === name);
    const begun = this.members.filter(each => each.name !== name && each.name.startsWith(name));
    if (this.sections.some(({ blocks }) => blocks.some(block => defines(block, query)))) return { named: [], guesses: exact };
    // A variable usually has a part of its class's name: `sim` is a Simulator, and `broker` is a SimulatedBroker.
    const fitOf = each => each.title.toLowerCase() === code ? 3 : each.owner.startsWith(owner) + each.owner.endsWith(owner);
    const owned = owner ? [exact, begun].flatMap(members => members.filter(fitOf).sort((a, b) => fitOf(b) - fitOf(a))) : [];
    if (owned.length) return { named: owned, guesses: [] };
    if (exact.length && /^\.|[_(]/.test(query)) return { named: exact, guesses: [] };
    return { named: /_\w{3}/.test(name) ? begun : [], guesses: exact };
  }

  show() {
    if (!this.index) return;
    const query = this.input.value.trim();
    const { named, guesses } = this.findMembers(query);
    const found = [...named, ...this.find(query)];
    found.splice(SECTIONS_BEFORE_GUESSES, 0, ...guesses.slice(0, MOST_GUESSES));
    const limit = found.length > MOST_RESULTS ? ` (${WORDS.search_best.replace("{count}", MOST_RESULTS)})` : "";
    this.count.textContent = query && `${WORDS.search_found} ${found.length}${limit}`;
    this.list.replaceChildren(...found.slice(0, MOST_RESULTS).map(each => each.owner ? this.entry(each) : this.result(each, query)));
  }

  entry({ address, page, title, excerpt }) {
    const link = create("a", { href: address, onclick: () => this.dialog.close() }, title === page ? page : `${page} › ${title}`);
    return create("li", {}, link, create("p", {}, ...excerpt));
  }

  result({ id, terms }, query) {
    const { address, page, title, blocks } = this.sections[id];
    const definitions = blocks.filter(block => defines(block, query));
    // A sentence says more than a line of code.
    const valueOf = block => terms.filter(term => plain(block).includes(term)).length * (/\.(\s|$)/.test(block) ? 4 : 1);
    const best = [...blocks].sort((a, b) => valueOf(b) - valueOf(a));
    const { block, from, to } = firstMatch([...definitions, title, ...best], [query])
      ?? firstMatch([title, best[0]], terms) ?? { block: title };
    const isInTitle = block === title;
    const excerpt = isInTitle ? excerptOf(blocks[0], 0, 0) : excerptOf(block, from, to);
    return this.entry({ address: isInTitle ? address : address + this.textFragment(page, block), page, title, excerpt });
  }

  // With this after an anchor, a browser scrolls to the block. It takes the first match, so the words must be unique.
  textFragment(page, block) {
    const words = block.split("\n")[0].split(" ", 8).join(" ");
    const texts = this.sections.filter(each => each.page === page).flatMap(each => [each.title, ...each.blocks]);
    const isUnique = texts.filter(text => plain(text).includes(plain(words))).length === 1;
    return isUnique ? `:~:text=${encodeURIComponent(words).replaceAll("-", "%2D")}` : "";
  }
}

// The methods and properties in a section of the API reference. The text of each ends at the next one's heading.
function membersOf({ address, page, blocks, members }) {
  const starts = members.map(title => blocks.indexOf(title));
  return members.map((title, i) => {
    const [name, owner] = title.toLowerCase().split(".").reverse();
    const text = blocks.slice(starts[i] + 1, starts[i + 1]).join("\n").replaceAll(",\n", ", ");
    const excerpt = excerptOf(text.split("\n", 2).join("\n"), 0, 0);
    return { name, owner, address: `${address}.${title.split(".").at(-1)}`, page, title, excerpt };
  });
}

// "Rebalance", "rebalances" and "rebalancing" have the same stem. A common word has none.
function stemOf(word) {
  const lower = word.toLowerCase();
  return COMMON_WORDS.has(lower) ? null : lower.replace(/(?<=\w{3})(ing|ed|es|e|(?<!s)s)$/, "");
}

function termsOf(word) {
  const stem = stemOf(word);
  return [stem, SYNONYMS.get(stem)].filter(Boolean);
}

// Every page is about Kafka, so that word counts only if it stands alone.
function phraseOf(text) {
  const stems = MiniSearch.getDefault("tokenize")(text).map(word => termsOf(word).at(-1)).filter(Boolean);
  return stems.filter(stem => !["apach", "kafka"].includes(stem)).join(" ") || stems.join(" ");
}

// Kafka's `linger.ms` is `linger_ms` in Python.
function plain(text) {
  return text.toLowerCase().replaceAll("_", ".");
}

// A config's block has its name and its default, and then a second line. An assignment in Python has only one line.
function defines(block, query) {
  return block.includes("\n") && plain(block).startsWith(`${plain(query)} = `);
}

function firstMatch(blocks, terms) {
  for (const term of terms) {
    for (const block of blocks) {
      const from = plain(block).indexOf(plain(term));
      if (from < 0) continue;
      const ending = block.slice(from + term.length).match(/^[a-z]*/)[0];
      return { block, from, to: from + term.length + ending.length };
    }
  }
}

function excerptOf(block, from, to) {
  const start = from > EXCERPT_LETTERS / 3 ? block.lastIndexOf(" ", from - EXCERPT_LETTERS / 3) + 1 : 0;
  const end = Math.max(to, start + EXCERPT_LETTERS);
  return [
    (start ? "…" : "") + block.slice(start, from),
    create("mark", {}, block.slice(from, to)),
    block.slice(to, end) + (end < block.length ? "…" : ""),
  ];
}
