// The wire explorer. It shows a frame's bytes beside its fields, the changes in each version, and the
// broker's response when one byte is corrupt.
//
//     00 00 00 87 00 00 00 0d │ size       135        the result for each byte:   … … … × × × × ×
//     00 00 00 04 00 04 74 69 │ header                                            └ size ┘
//
// A piece is selected by its path from the root. `still` draws the static picture. bytes.js shows the bytes
// and the tree.

import { byteAt, BytesAndFields, hexPlace, letter, pieceSentence, scrollInto, treeRows, valueOf } from "../bytes.js";
import {
  actOn,
  button,
  chrome,
  element,
  enlarged,
  fitting,
  glyph,
  hasModifier,
  kbd,
  patch,
  Picture,
  plural,
  pointIn,
  rounded,
  runsCell,
  sizeTo,
  SVG,
  textWidth,
  withCode,
} from "../../kit/drawing.js";
import { renderer } from "../../kit/frame.js";

const STILL_ROWS = 26;
const STILL_BYTES = 8;
const CELL = 15;
const MAP_ROW_PX = 42;
const PER_ROW = [64, 48, 40, 32, 24, 16];

// The possible results of a corrupt byte, each with its symbol, colours and description.
const KINDS = {
  same: ["=", "surface", "ink", "silently accepted"],
  differs: ["≠", "write-soft", "write-text", "got a different response"],
  refused: ["!", "rule-soft", "rule-text", "rejected with an error code"],
  checksum: ["Σ", "rule", "inv", "rejected by the checksum"],
  closed: ["×", "lost-soft", "lost-text", "connection closed"],
  waits: ["…", "raised", "ink-2", "left waiting for more bytes"],
};

// The pieces that the map labels: leaves, and strings together with their lengths.
function units(tree) {
  const isText = piece => piece.pieces.every(each => ["length", "length + 1", "content"].includes(each.name));
  const found = [];
  const walk = piece => {
    if (isText(piece)) found.push(piece);
    else piece.pieces.forEach(walk);
  };
  walk(tree);
  return found.filter(piece => piece.end > piece.start);
}

// Draw a cell with the result for each byte, and the field names below. `kinds` holds the results, with null
// for bytes that the reader has not tried.
function drawResultMap(picture, { tree, kinds, at = -1, top = 0 }) {
  const per = PER_ROW.find(count => count * CELL <= picture.width) ?? 16,
    size = picture.width / per;
  const xy = byte => [(byte % per) * size, top + Math.floor(byte / per) * MAP_ROW_PX];
  for (let start = 0, end; start < kinds.length; start = end) {
    // cells of one kind in one line
    for (end = start + 1; end < kinds.length && kinds[end] === kinds[start] && end % per; end++);
    const [x, y] = xy(start),
      count = end - start,
      w = count * size - 1.5,
      kind = kinds[start];
    const [sign, ground, colour] = KINDS[kind] ?? ["", "surface", "ink"],
      each = [...Array(count).keys()];
    picture.rect(x + 0.5, y + 1, w, 21, { rx: 2, fill: ground, stroke: kind ? "edge" : "line" });
    if (kind === "waits") picture.hatch(x + 1.5, y + 2, w - 2, 19, "edge");
    const between = each.slice(1).flatMap(i => ["M", x + i * size, y + 1, "V", y + 22]);
    if (count > 1) picture.path(between, { stroke: ground === "rule" ? "surface" : kind ? "edge" : "line" });
    const centres = each.map(i => rounded(x + (i + 0.5) * size - 0.2)).join(" ");
    if (kind)
      picture.text(centres, y + 16, sign.repeat(count), colour, 13, {
        bold: 1,
        text_anchor: "middle",
        halo: kind === "waits" ? ground : null,
      });
  }
  if (at >= 0 && at < kinds.length) {
    const [x, y] = xy(at);
    picture.rect(x - 0.5, y, size + 0.5, 23, { rx: 3, fill: "none", stroke: "ink", stroke_width: 2.2 });
  }
  for (const piece of units(tree))
    for (let start = piece.start; start < Math.min(piece.end, kinds.length);) {
      const end = Math.min(piece.end, kinds.length, (Math.floor(start / per) + 1) * per),
        [x, y] = xy(start);
      const w = (end - start) * size;
      picture.line(x + 1.5, y + 26, x + w - 2, y + 26, { stroke: "edge" });
      const name = fitting([piece.name, ...(SHORT[piece.name] ?? [])], w - 1, 11);
      picture.text(x + w / 2, y + 38, name, "ink-2", 11, { text_anchor: "middle" });
      start = end;
    }
  picture.height = top + Math.ceil(kinds.length / per) * MAP_ROW_PX;
  picture.per = per;
  picture.cell = size;
}

const SHORT = {
  request_api_key: ["api"],
  request_api_version: ["ver."],
  correlation_id: ["corr. id"],
  client_id: ["client"],
  timeout_ms: ["timeout"],
  transactional_id: ["txn"],
  batch_length: ["length"],
  partition_leader_epoch: ["epoch"],
  attributes: ["attr."],
  last_offset_delta: ["last"],
  base_timestamp: ["base time", "time"],
  max_timestamp: ["max time", "time"],
  producer_id: ["pid"],
  producer_epoch: ["ep."],
  base_sequence: ["sequence", "seq."],
  record_count: ["records"],
  partition_data: ["data"],
};

const kindsOf = (results, mask) => results.masks[mask].answers.map(number => results.answers[number].kind);
const countsOf = kinds =>
  Object.keys(KINDS)
    .map(kind => [kind, kinds.filter(each => each === kind).length])
    .filter(([, count]) => count);

// ---- static rendering --------------------------------------------------------------------------

export function still({ frame, width, selected = [], results = null, mask = "" }) {
  if (results) return stillMap(frame, width, results, mask);
  const picture = new Picture(width),
    size = frame.hex.length / 2,
    all = treeRows(frame.tree);
  const chosen = all.find(row => row.path.join() === selected.join())?.piece;
  const line = 17,
    split = Math.min(330, width * 0.46),
    tall = Math.ceil(size / STILL_BYTES);
  picture.text(0, 12, frame.tree.name, "ink", 14, { bold: 1 });
  picture.text(width, 12, plural(size, "byte"), "ink-3", 11, { text_anchor: "end" });
  for (let row = 0; row < Math.min(tall, STILL_ROWS); row++) {
    const y = 38 + row * line,
      at = row * STILL_BYTES;
    picture.text(0, y, hexPlace(at), "ink-3", 11);
    const bytes = frame.hex.slice(2 * at, 2 * (at + STILL_BYTES)).match(/../g);
    bytes.forEach((byte, i) => {
      const x = 44 + i * 25,
        isIn = chosen && at + i >= chosen.start && at + i < chosen.end;
      if (isIn) picture.rect(x - 3, y - 11, 24, 14, { fill: "commit-soft" });
      picture.text(x, y, byte, byte === "00" ? "ink-3" : "ink", 11);
    });
    picture.text(44 + STILL_BYTES * 25 + 8, y, bytes.map(letter).join(""), "ink-2", 11);
  }
  if (tall > STILL_ROWS)
    picture.text(44, 38 + STILL_ROWS * line, `… ${size - STILL_ROWS * STILL_BYTES} more bytes`, "ink-3", 11);
  all.slice(0, STILL_ROWS).forEach(({ piece, depth }, i) => {
    const y = 38 + i * line,
      x = split + depth * 12;
    if (piece === chosen)
      picture.rect(split - 4, y - 12, width - split + 4, 16, { rx: 2, fill: "commit-soft", stroke: "commit" });
    picture.text(x, y, piece.name, piece.pieces.length ? "ink" : "ink-2", 11);
    const used = x + textWidth(piece.name, 11) + 10,
      at = Math.max(used, split + 190);
    let words = valueOf(piece, frame.hex);
    while (words && textWidth(words, 11) > width - at) words = words.slice(0, -2) + (words.length > 2 ? "…" : "");
    picture.text(at, y, words, "ink", 11, { bold: 1 });
  });
  if (all.length > STILL_ROWS)
    picture.text(split, 38 + STILL_ROWS * line, `… ${all.length - STILL_ROWS} more fields`, "ink-3", 11);
  picture.height = 38 + Math.min(STILL_ROWS + 0.3, Math.max(tall, all.length)) * line;
  const label = `${frame.tree.name}: ${plural(size, "byte")} in ${plural(all.length, "field")}.`;
  return { width, height: picture.height, shapes: picture.shapes, anchors: {}, label };
}

// If there are results, the static picture shows only their map.
function stillMap(frame, width, results, mask) {
  const picture = new Picture(width),
    kinds = kindsOf(results, mask),
    counts = countsOf(kinds);
  picture.text(0, 12, `${frame.tree.name}, one byte wrong (${mask})`, "ink", 14, { bold: 1 });
  picture.text(width, 12, plural(frame.hex.length / 2, "byte"), "ink-3", 11, { text_anchor: "end" });
  drawResultMap(picture, { tree: frame.tree, kinds, top: 24 });
  let x = 0,
    y = picture.height + 14;
  for (const [kind, count] of counts) {
    const words = `${count} ${KINDS[kind][3]}`,
      wide = textWidth(words, 11) + 36;
    if (x + wide > width) {
      x = 0;
      y += 20;
    }
    drawResultSign(picture, x, y - 11, kind);
    picture.text(x + 20, y, words, "ink-2", 11);
    x += wide;
  }
  const words = counts.map(([kind, count]) => `${count} ${KINDS[kind][3]}`).join(", ");
  return {
    width,
    height: y + 8,
    shapes: picture.shapes,
    anchors: {},
    label: `${frame.tree.name}, one byte wrong (${mask}): ${words}.`,
  };
}

function drawResultSign(picture, x, y, kind) {
  const [sign, ground, colour] = KINDS[kind];
  picture.rect(x + 0.5, y, 15, 15, { rx: 2, fill: ground, stroke: "edge" });
  if (kind === "waits") picture.hatch(x + 1.5, y + 1, 13, 13, "edge");
  picture.text(x + 8, y + 12, sign, colour, 12, {
    bold: 1,
    text_anchor: "middle",
    halo: kind === "waits" ? ground : null,
  });
}

// ---- the widget --------------------------------------------------------------------------------

const WATCHED = ["version", "selected", "corruptions", "mask", "revealed"];

class WireExplorer {
  constructor(model, root) {
    this.model = model;
    this.frames = model.get("frames");
    this.known = new Set(); // bytes that the reader has corrupted
    this.build(root);
    this.show();
    this.onModel = () => this.show();
    for (const name of WATCHED) model.on(`change:${name}`, this.onModel);
  }

  remove() {
    this.view.remove();
    this.observer.disconnect();
    this.paneObserver.disconnect();
    for (const name of WATCHED) this.model.off(`change:${name}`, this.onModel);
  }

  get frame() {
    return this.frames.find(frame => frame.version === this.model.get("version")) ?? this.frames[0];
  }

  build(root) {
    this.view = new BytesAndFields(() => this.moved());
    this.now = element("p", { class: "mk-now", "aria-live": "polite" });
    this.versions = element("div", { class: "mk-versions mk-extra" });
    this.view.replacementAt = at => this.corruptValueAt(at);
    this.root = chrome(
      this.model,
      "mk-wire",
      this.buildKeys(),
      this.versions,
      this.view.node,
      this.now,
      this.buildResults(),
    );
    this.root.addEventListener("keydown", event => this.onKey(event));
    root.append(this.root);
    this.observer = new ResizeObserver(() => this.showResults());
    this.observer.observe(this.mapBox);
    // A hidden pane cannot scroll, so look for the selected field whenever the pane gets a size.
    this.paneObserver = new ResizeObserver(() => this.view.reveal());
    this.paneObserver.observe(this.view.tree);
  }

  buildResults() {
    this.map = document.createElementNS(SVG, "svg");
    this.map.setAttribute("role", "img");
    this.mapBox = element(
      "div",
      { class: "mk-map", tabindex: "0", role: "group", "aria-label": "Map of results" },
      this.map,
    );
    this.map.addEventListener("click", event => this.corruptByte(this.mapByte(event)));
    this.answer = element("div", { class: "mk-answer", "aria-live": "polite" });
    this.counts = element("div", { class: "mk-counts" });
    this.masks = ["lowest bit", "all bits"].map(mask =>
      button(mask, () => this.set("mask", mask), { "data-mask": mask }),
    );
    this.corrupt = button(["Corrupt this byte ", kbd("C")], () => this.corruptByte(this.view.byte));
    this.every = button(["Corrupt every byte ", kbd("A")], () => this.set("revealed", !this.model.get("revealed")));
    this.resultsBox = element(
      "div",
      { class: "mk-corruptions" },
      element(
        "div",
        { class: "mk-tools" },
        element("h3", {}, "One wrong byte"),
        element("div", { class: "mk-choice mk-extra", role: "group", "aria-label": "Bits to flip" }, ...this.masks),
        this.corrupt,
        this.every,
      ),
      element("div", { class: "mk-map-and-answer" }, element("div", {}, this.mapBox, this.counts), this.answer),
    );
    return this.resultsBox;
  }

  buildKeys() {
    return [
      "hover over a byte or field, click to pin it · ",
      kbd("↑ ↓"),
      " fields (in the bytes: lines) · ",
      kbd("← →"),
      " bytes",
      ...(this.frames.length > 1 ? [" · ", kbd("V"), " newer version, ", kbd("⇧ V"), " older"] : []),
      ...(Object.keys(this.model.get("corruptions")).length
        ? [" · ", kbd("C"), " corrupts the byte, ", kbd("A"), " every byte, ", kbd("L"), " changes which bits flip"]
        : []),
    ];
  }

  show() {
    const frame = this.frame;
    if (this.shown !== frame) {
      this.shown = frame;
      const before = this.frames[this.frames.indexOf(frame) - 1];
      this.view.show(frame, before?.tree);
      this.showVersions(frame, before);
      this.root.dataset.version = frame.version;
    }
    const wanted = this.model.get("selected").join();
    const row = wanted ? this.view.rows.findIndex(each => each.path?.join() === wanted) : -1;
    if (row < 0 ? this.view.row !== null : row !== this.view.row)
      this.view.choose(row < 0 ? -1 : this.view.firstByte(row), row < 0 ? null : row);
    this.showSelection();
    this.showResults();
  }

  // ---- corruptions ----

  get results() {
    return this.model.get("corruptions")[this.frame.version];
  }
  get mask() {
    return this.model.get("mask");
  }
  isKnown(byte) {
    return this.model.get("revealed") || this.known.has(byte);
  }

  // The result of corrupting this byte, or undefined if the reader has not tried it.
  resultAt(byte) {
    const number = this.isKnown(byte) ? this.results?.masks[this.mask].answers[byte] : undefined;
    return number === undefined ? undefined : this.results.answers[number];
  }

  wrong(byte) {
    return hexPlace(parseInt(byteAt(this.frame.hex, byte), 16) ^ this.results.masks[this.mask].mask, 2);
  }

  // Show the corrupt value for the byte under the cursor.
  corruptValueAt(byte) {
    return byte === this.view.byte && this.resultAt(byte)
      ? { byte: this.wrong(byte), title: `was ${byteAt(this.frame.hex, byte)}` }
      : null;
  }

  corruptByte(byte) {
    if (!this.results || !(byte >= 0)) return;
    this.known.add(byte);
    this.view.toByte(byte);
    const { per, k } = this.drawn;
    scrollInto(this.mapBox, Math.floor(byte / per) * MAP_ROW_PX * k, MAP_ROW_PX * k);
  }

  mapByte(event) {
    const { per, cell, k } = this.drawn,
      [x, y] = pointIn(this.map, k, event);
    return Math.floor(y / MAP_ROW_PX) * per + Math.floor(x / cell);
  }

  set(name, value) {
    this.model.set(name, value);
    this.model.save_changes();
    this.show();
  }

  showResults() {
    const { results } = this,
      any = Object.keys(this.model.get("corruptions")).length > 0;
    this.resultsBox.hidden = !any;
    this.root.classList.toggle("mk-with-map", any);
    if (!any) return;
    this.masks.forEach(node => node.setAttribute("aria-pressed", `${node.dataset.mask === this.mask}`));
    this.every.setAttribute("aria-pressed", `${this.model.get("revealed")}`);
    this.corrupt.setAttribute("aria-disabled", `${!results || this.view.byte < 0}`);
    this.every.setAttribute("aria-disabled", `${!results}`);
    const k = enlarged(this.root);
    const width = (this.mapBox.clientWidth || 800) / k,
      picture = new Picture(width),
      at = (this.view.pointed ?? this.view).byte;
    const kinds = results ? kindsOf(results, this.mask).map((kind, byte) => (this.isKnown(byte) ? kind : null)) : [];
    if (results) drawResultMap(picture, { tree: this.frame.tree, kinds, at });
    this.drawn = { per: picture.per, cell: picture.cell, k };
    sizeTo(this.map, width, picture.height, k);
    patch(this.map, picture.shapes);
    const counts = countsOf(kinds),
      words = counts.map(([kind, count]) => `${count} ${KINDS[kind][3]}`);
    this.map.setAttribute("aria-label", `Results of one wrong byte: ${words.join(", ") || "none tried yet"}.`);
    this.counts.replaceChildren(
      ...counts.map(([kind, count]) =>
        element(
          "span",
          {},
          glyph(16, 16, p => drawResultSign(p, 0, 0.5, kind)),
          element("b", {}, `${count}`),
          ` ${KINDS[kind][3]}`,
        ),
      ),
    );
    this.showResult(at);
    if (this.view.replacementKey !== this.replacementKey()) {
      this.view.replacementKey = this.replacementKey();
      this.view.redraw();
    }
  }

  replacementKey() {
    return `${this.view.byte}/${this.mask}/${this.isKnown(this.view.byte)}`;
  }

  showResult(at) {
    const { results } = this;
    if (!results)
      return this.answer.replaceChildren(
        element(
          "p",
          {},
          `Run the cell to try version ${this.frame.version}. `,
          `Results are stored for ${Object.keys(this.model.get("corruptions"))
            .map(version => `v${version}`)
            .join(", ")}.`,
        ),
      );
    const wrote = ends => ends.map(([name, before, after]) => `${name} grows from ${before} to ${after}`).join(", ");
    if (at < 0)
      return this.answer.replaceChildren(
        element("p", {}, element("b", {}, "Choose a byte."), " What does the broker do if it is wrong?"),
        element(
          "p",
          {},
          `With all bytes correct, the broker ${results.normal.title}. `,
          results.normal.ends.length ? `Written: ${wrote(results.normal.ends)}.` : "Nothing is written.",
        ),
      );
    const unit = units(this.frame.tree).find(piece => piece.start <= at && at < piece.end),
      was = byteAt(this.frame.hex, at);
    const where = element("small", {}, `byte ${hexPlace(at)}, in ${unit?.name ?? "no field"}`);
    const answer = this.resultAt(at);
    if (at >= results.masks[this.mask].answers.length)
      return this.answer.replaceChildren(
        where,
        element("p", {}, `Only the first ${results.masks[this.mask].answers.length} bytes were tried.`),
      );
    if (!answer)
      return this.answer.replaceChildren(
        element("div", { class: "mk-change" }, element("code", {}, `${was} → ?`), where),
        element("p", {}, "Will the broker accept it, return an error, or close the connection? Press ", kbd("C"), "."),
      );
    const stays = results.ends
      .filter(([name]) => !name.startsWith("the "))
      .slice(0, 2)
      .map(([name, end]) => `${name} still ends at ${end}`);
    const written = answer.ends.length
      ? `Written: ${wrote(answer.ends)}.`
      : `Nothing is written${stays.length ? `: ${stays.join(", ")}` : ""}.`;
    this.answer.replaceChildren(
      element("div", { class: "mk-change" }, element("code", {}, `${was} → ${this.wrong(at)}`), where),
      element(
        "h4",
        { "data-kind": answer.kind },
        glyph(16, 16, p => drawResultSign(p, 0, 0.5, answer.kind)),
        answer.title,
      ),
      ...(answer.why ? [element("p", {}, answer.why)] : []),
      ...(answer.changes.length
        ? [
            element(
              "div",
              { class: "mk-changes" },
              ...answer.changes.flatMap(([name, from, to]) => [
                element("span", {}, name),
                element("b", {}, element("s", {}, from), " ", to),
              ]),
            ),
          ]
        : []),
      element("p", { class: "mk-written" }, written),
    );
  }

  showVersions(frame, before) {
    this.versions.hidden = this.frames.length < 2;
    const buttons = this.frames.map(each =>
      button(`v${each.version}`, () => this.set("version", each.version), { "aria-pressed": `${each === frame}` }),
    );
    const focused = this.versions.contains(document.activeElement);
    this.versions.replaceChildren(
      "Version",
      element("div", {}, ...buttons),
      element("p", {}, ...withCode(this.versionSentence(frame, before))),
    );
    if (focused) buttons[this.frames.indexOf(frame)].focus();
  }

  // Describe the fields that a version adds and removes.
  versionSentence(frame, before) {
    if (!before) return "the oldest version that can encode this message";
    const named = change => [
      ...new Set(this.view.rows.filter(row => row.change === change).map(row => `\`${row.piece.name}\``)),
    ];
    const added = named("new"),
      gone = named("gone"),
      sizeChange = frame.tree.end - before.tree.end;
    const shorter = this.view.rows.filter(row => row.change < 0).length;
    const size = sizeChange
      ? `${plural(Math.abs(sizeChange), "byte")} ${sizeChange > 0 ? "longer" : "shorter"} than`
      : "the same size as";
    const what = [
      added.length ? `adds ${added.join(", ")}` : "",
      gone.length ? `drops ${gone.join(", ")}` : "",
      shorter ? `shortens ${plural(shorter, "length")}` : "",
    ].filter(Boolean);
    return `${size} v${before.version}: ${what.join(", ") || "the same fields appear in this message"}`;
  }

  // Handle a hover or selection change.
  moved() {
    const { row } = this.view,
      path = row === null ? [] : this.view.rows[row].path;
    if (path.join() !== this.model.get("selected").join()) {
      this.model.set("selected", path);
      this.model.save_changes();
    }
    this.showSelection();
    this.showResults();
  }

  showSelection() {
    const piece = this.view.piece;
    this.root.dataset.row = (this.view.pointed ?? this.view).row ?? "";
    this.now.textContent = piece
      ? pieceSentence(piece, this.frame.hex)
      : `${this.frame.tree.name}: ${plural(this.view.size, "byte")} in ${plural(this.view.rows.filter(row => row.path).length, "field")}.`;
  }

  onKey(event) {
    if (hasModifier(event) || runsCell(event)) return;
    const at = this.frames.indexOf(this.frame),
      newer = by => this.frames[at + by] && this.set("version", this.frames[at + by].version);
    const other = this.masks.find(node => node.dataset.mask !== this.mask).dataset.mask;
    const act = {
      v: () => newer(1),
      V: () => newer(-1),
      ...(this.results && {
        c: () => this.corruptByte(this.view.byte),
        a: () => this.set("revealed", !this.model.get("revealed")),
        l: () => this.set("mask", other),
      }),
    }[event.key];
    if (act) actOn(event, act);
    else this.view.onKey(event);
  }
}

export default renderer((model, el) => new WireExplorer(model, el));
