// Drawing helpers for all widgets: shapes as data, and code that shows them in a live SVG.
//
//     Picture ─► shapes ─► patch ─► <svg>          in a browser
//                       └► viz/render/static.py ─► .svg   without one: viz/render/javascript.py runs the first half
//
// Text widths are estimated from a table, not measured, so that every machine draws the same picture. The
// table allows for the widest font in the stack.

const NARROW = new Set("iljtfrI.,:;'|!()[]· ");
const WIDE = new Set("mwMW@—%…");
// Korean, Chinese and Japanese characters are square, and emoji are wider still.
const otherEms = c => (c.length > 1 ? 1.3 : c >= "\u2e80" ? 1 : 0.63);

// ---- shapes as data -----------------------------------------------------------------------

export function textWidth(text, size = 12, bold = false) {
  let ems = 0;
  for (const c of text) ems += NARROW.has(c) ? 0.36 : WIDE.has(c) ? 0.95 : otherEms(c);
  return ems * size * (bold ? 1.06 : 1);
}
export const fitting = (wordings, width, size = 12, bold = false) =>
  wordings.find(w => textWidth(w, size, bold) <= width) ?? "";
// Shorten a name in the middle until it fits, because its end is more informative.
export function shortened(name, width, size = 12, bold = false) {
  const letters = [...name];
  if (textWidth(name, size, bold) <= width) return name;
  for (let n = letters.length - 1; n > 1; n--) {
    const head = Math.floor(n / 3),
      words = `${letters.slice(0, head).join("")}…${letters.slice(head - n).join("")}`;
    if (textWidth(words, size, bold) <= width) return words;
  }
  return "";
}
// Wrap text into lines. A word that is longer than a line is shortened.
export function wrapped(words, width, size) {
  const lines = [""];
  for (const word of words.split(" ")) {
    const longer = `${lines.at(-1)} ${word}`.trim();
    if (textWidth(longer, size) <= width) lines[lines.length - 1] = longer;
    else lines.push(shortened(word, width, size));
  }
  return lines;
}
export const rounded = value => Math.floor(value * 10 + 0.5) / 10;
export const whole = Math.round;
export const fileName = base => `…${String(base).padStart(4, "0")}.log`;
export const sizeText = bytes =>
  bytes >= 1e6 ? `${(bytes / 1e6).toFixed(1)} MB` : bytes >= 1e3 ? `${(bytes / 1e3).toFixed(1)} kB` : `${bytes} B`;
export const thousands = n => `${n}`.replace(/\B(?=(\d{3})+$)/g, ","); // toLocaleString takes 15 ms on first use
// An easing curve that starts fast and ends slowly.
export const ease = p => 1 - (1 - p) ** 3;
export const plural = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
export const listOf = words =>
  words.length < 2 ? words.join("") : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;

export class Picture {
  constructor(width) {
    this.width = width;
    this.height = 0;
    this.shapes = [];
    this.anchors = {};
    this.targets = [];
  }
  rect(x, y, w, h, more) {
    this.add("rect", { x, y, width: Math.max(0, w), height: h, ...more });
  }
  line(x1, y1, x2, y2, more) {
    this.add("line", { x1, y1, x2, y2, ...more });
  }
  circle(cx, cy, r, more) {
    this.add("circle", { cx, cy, r, ...more });
  }
  path(points, more) {
    const d = points.map(p => (typeof p === "string" ? p : `${rounded(p)}`)).join(" ");
    this.add("path", { d, fill: "none", ...more });
  }
  text(x, y, text, colour = "ink", size = 12, { halo, bold, ...more } = {}) {
    if (!text) return;
    const at = { x, y, font_size: size };
    if (bold) more.font_weight = 640;
    if (halo) {
      const round = { stroke: halo, stroke_width: 4, stroke_linejoin: "round" };
      this.add("text", { ...at, fill: halo, ...more, ...round }, text);
    }
    this.add("text", { ...at, fill: colour, ...more }, text);
  }
  hatch(x, y, w, h, colour, gap = 5) {
    const points = [];
    for (let offset = gap / 2; offset < w + h; offset += gap) {
      const [ax, ay] = offset <= w ? [offset, 0] : [w, offset - w];
      const [bx, by] = offset >= h ? [offset - h, h] : [0, offset];
      points.push("M", x + ax, y + ay, "L", x + bx, y + by);
    }
    if (points.length) this.path(points, { stroke: colour });
  }
  // Group the shapes that `paintIt` adds, so that `patch` can update them separately.
  group(paintIt) {
    const around = this.shapes,
      shapes = (this.shapes = []);
    paintIt();
    this.shapes = around;
    around.push({ tag: "g", attributes: {}, text: "", shapes });
  }
  // Add another picture below this one.
  append({ shapes, height, targets }) {
    this.targets.push(...targets.map(target => ({ ...target, y: target.y + this.height })));
    this.shapes.push({ tag: "g", attributes: { transform: `translate(0 ${rounded(this.height)})` }, text: "", shapes });
    this.height += height;
  }
  // A box that a theatre's reader can click. It has the name of a node or a client, or the two names of a link.
  target(names, x, y, w, h) {
    this.targets.push({ names, x, y, w, h });
  }
  anchor(name, x, y) {
    this.anchors[name] ??= [x, y];
  }
  add(tag, attributes, text = "") {
    const plain = {};
    for (const name in attributes) {
      const value = attributes[name];
      plain[name.replaceAll("_", "-")] = typeof value === "number" ? rounded(value) : value;
    }
    this.shapes.push({ tag, attributes: plain, text });
  }
}

function movedWith({ attributes: { transform } }, shape) {
  if (!transform) return shape;
  const both = `${transform} ${shape.attributes.transform ?? ""}`.trim();
  return { ...shape, attributes: { ...shape.attributes, transform: both } };
}

// Flatten the groups, for static pictures.
export const flat = shapes =>
  shapes.flatMap(shape => (shape.tag === "g" ? flat(shape.shapes).map(each => movedWith(shape, each)) : [shape]));

// ---- shapes to DOM ---------------------------------------------------------------------------

export const SVG = "http://www.w3.org/2000/svg";
const COLOURS = ["fill", "stroke"];

export function element(name, attributes = {}, ...children) {
  const node = document.createElement(name);
  for (const key in attributes) if (attributes[key] != null) node.setAttribute(key, attributes[key]);
  node.append(...children);
  return node;
}

// A button that calls `act`. Pass a `label` if its text or icon does not explain it.
export function button(words, act, { label = null, ...more } = {}) {
  const node = element("button", { type: "button", "aria-label": label, title: label, ...more }, ...[words].flat());
  node.addEventListener("click", act);
  return node;
}

// The pointer's position in the coordinates of a picture that is scaled by `size`. A slide scales it once more.
export function pointIn(svg, size, event) {
  const box = svg.getBoundingClientRect();
  const scale = (size * box.width) / svg.clientWidth;
  return [(event.clientX - box.left) / scale, (event.clientY - box.top) / scale];
}

// Render text in backticks, such as config names, as code.
export function withCode(text) {
  return text.split("`").map((part, i) => (i % 2 ? element("code", {}, part) : part));
}

// A large number with its unit and label.
export const numeral = (value, small, words) =>
  element("div", {}, element("strong", {}, value, element("small", {}, small)), element("span", {}, words));

export const kbd = words => element("b", {}, words);

// A widget's frame: title and settings, its parts, and below them the caption and the keys.
export function chrome(model, kind, keys, ...parts) {
  const caption = model.get("caption");
  const root = element(
    "section",
    { class: `mk mk-widget ${kind}`, tabindex: "0", "aria-label": model.get("title") },
    element("header", {}, element("h2", {}, model.get("title")), element("p", {}, ...withCode(model.get("settings")))),
    ...parts,
    element("footer", {}, ...(caption ? [caption, " · "] : []), ...keys),
  );
  shareKeys(root);
  if (model.get("more") !== undefined) addMore(model, root);
  return root;
}

// The button that opens a widget's details. Until then, the class mk-brief hides them (chrome.css).
function addMore(model, root) {
  const toggle = button(
    "",
    () => {
      model.set("more", !model.get("more"));
      model.save_changes();
    },
    { class: "mk-more" },
  );
  function show() {
    const isOpen = Boolean(model.get("more"));
    root.classList.toggle("mk-brief", !isOpen);
    toggle.textContent = isOpen ? "less ▾" : "more ▸";
    toggle.setAttribute("aria-expanded", isOpen);
  }
  root.firstChild.append(toggle);
  model.on("change:more", show);
  show();
}

export const isBrief = node => Boolean(node.closest(".mk-brief"));

export const hasModifier = event => event.ctrlKey || event.metaKey || event.altKey;
export const runsCell = event => event.key === "Enter" && (event.shiftKey || hasModifier(event));

// Share the keyboard with the notebook. Shift+Enter, Ctrl+Enter, Escape and shortcuts such as Ctrl+S go to
// the notebook, as they do from an editor. All other keys stay in the widget, because "d d" would delete the
// cell.
function shareKeys(root) {
  let isPointer = false;
  root.addEventListener(
    "pointerdown",
    () => {
      isPointer = true;
    },
    true,
  );
  root.addEventListener(
    "keydown",
    event => {
      isPointer = false;
      if (event.key === "Escape" || runsCell(event)) root.closest(".jp-Cell")?.focus({ preventScroll: true });
    },
    true,
  );
  root.addEventListener("keydown", event => {
    const isNotebooks =
      event.key === "Escape" || runsCell(event) || (hasModifier(event) && !event.target.matches(":read-write"));
    if (!isNotebooks) event.stopPropagation();
  });
  // Move the focus off a clicked button, so that Space toggles playback instead of clicking it again.
  root.addEventListener("click", event => {
    const isOnButton = event.composedPath().some(node => node.matches?.("button, summary, [type=checkbox]"));
    if (isPointer && isOnButton) root.focus({ preventScroll: true });
  });
}

// Run a key's action, if it has one. Escape also leaves the widget.
export function actOn(event, act) {
  if (!act) return;
  event.preventDefault();
  if (event.key !== "Escape") event.stopPropagation();
  act();
}

// Update the SVG's children to match the shapes, changing only what differs. Skip a group if it is the same
// object as before.
export function patch(svg, shapes) {
  let node = svg.firstChild;
  for (const shape of shapes) {
    if (node?.tagName !== shape.tag) {
      const fresh = document.createElementNS(SVG, shape.tag);
      fresh.drawn = {};
      if (node) node.replaceWith(fresh);
      else svg.append(fresh);
      node = fresh;
    }
    const drawn = node.drawn,
      next = shape.attributes;
    for (const name in drawn) if (!(name in next)) node.removeAttribute(name);
    for (const name in next)
      if (drawn[name] !== next[name]) {
        const isToken = COLOURS.includes(name) && next[name] !== "none";
        node.setAttribute(name, isToken ? `var(--mk-${next[name]})` : next[name]);
      }
    node.drawn = next;
    if (shape.tag === "g" && node.shapes !== shape.shapes) patch(node, (node.shapes = shape.shapes));
    if (shape.tag === "text" && node.said !== shape.text) node.textContent = node.said = shape.text;
    node = node.nextSibling;
  }
  while (node) {
    const next = node.nextSibling;
    node.remove();
    node = next;
  }
}

// The widget's scale factor, which is above 1 on a projector.
export const enlarged = node => parseFloat(getComputedStyle(node).getPropertyValue("--mk-k")) || 1;

// Resize an SVG to fit a picture, scaled by `k`.
export function sizeTo(svg, width, height, k = 1) {
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  svg.setAttribute("width", width * k);
  svg.setAttribute("height", height * k);
}

export function glyph(width, height, paintIt) {
  const picture = new Picture(width),
    svg = document.createElementNS(SVG, "svg");
  paintIt(picture);
  sizeTo(svg, width, height);
  svg.setAttribute("aria-hidden", "true");
  patch(svg, picture.shapes);
  return svg;
}

// Format a time as `3.412 s`, or as `1:30:00.073` from one minute on.
export function clockText(us) {
  const seconds = us / 1e6,
    pad = n => String(n).padStart(2, "0");
  if (seconds < 60) return `${seconds.toFixed(3)} s`;
  const rest = (seconds % 60).toFixed(3).padStart(6, "0"),
    minutes = Math.floor(seconds / 60);
  return minutes < 60 ? `${minutes}:${rest}` : `${Math.floor(minutes / 60)}:${pad(minutes % 60)}:${rest}`;
}

const ICONS = {
  back: "M11 2.5 3.5 8l7.5 5.5zM2 2.5v11",
  play: "M4 2.2 13 8 4 13.8z",
  pause: "M4.5 2.5v11M11 2.5v11",
  step: "M5 2.5 12.5 8 5 13.5zM14 2.5v11",
};

export function icon(name) {
  const svg = document.createElementNS(SVG, "svg"),
    path = document.createElementNS(SVG, "path");
  svg.setAttribute("viewBox", "0 0 16 16");
  svg.setAttribute("aria-hidden", "true");
  path.setAttribute("d", ICONS[name]);
  if (name === "play") path.setAttribute("class", "mk-solid");
  svg.append(path);
  return svg;
}
