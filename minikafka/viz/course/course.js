// The course's own widgets: a question before a run, its outcome, and the reader's progress.
//
//     ○ (0,1) and (0,2)        predicted   (0,1) and (1,1)        00  ✓ □ □
//     ● (0,1) and (1,1)    ≠   it is       (0,1) and (0,2)        03  □ □ □
//
// They share one module, because each shows the answers given in the others on the same page.
// In Jupyter, a file stores the answers (lab/course/progress.py). On the site, the browser stores them.
// Only this module decides whether an answer is right.
//
// `still` draws the static picture. drawing.js and glyphs.js come before this file.

import { button, chrome, element, glyph, kbd, Picture, plural, textWidth, withCode } from "../kit/drawing.js";
import { hasKernelEnded, renderer } from "../kit/frame.js";

// ---- checking answers ----------------------------------------------------------------------

const bare = text => text.replaceAll("`", "");
const plain = text => bare(text).replace(/\s+/g, "").toLowerCase();

// The number that the whole text is, without separators: "24,000" gives "24000". Any other text gives undefined.
function numberOf(text) {
  const found = /^([-+]?)([1-9]\d{0,2}(?:[,_\s]\d{3})+|\d+|(?=\.\d))(\.\d+)?(e[-+]?\d+)?$/i.exec(bare(text).trim());
  return found?.[0].replace(/[,_\s]/g, "");
}

// A typed number may follow "about", have a decimal comma, and end with a unit of one word that is no factor.
function typedNumberOf(text) {
  const number = bare(text)
    .replace(/^(about|~|≈)\s*/i, "")
    .replace(/(\d)\s*(?!(?:k|hundred|thousand|\w+illion)s?$)[^\d\s+<>.,-]+$/i, "$1")
    .replace("−", "-");
  return numberOf(number) ?? numberOf(number.replace(",", "."));
}

// Integers are compared exactly, also beyond 2⁵³. Other numbers may differ by the error of floating point.
function isWithin(one, other, within) {
  const isWhole = [one, other].every(each => /^-?\d+$/.test(each));
  if (isWhole) return Math.abs(Number(BigInt(one) - BigInt(other))) <= within;
  return Math.abs(one - other) <= within + 4 * Number.EPSILON * Math.max(Math.abs(other), within);
}

// A chosen answer is compared whole, so "more than 2" is not 2. Only a result that is not among the choices, or one that
// the reader had to type, may be written in another way, or differ by `within`.
function isRight({ answer, actual, within = 0, choices = [] }) {
  if (choices.includes(actual)) return answer === actual;
  const number = numberOf(actual);
  if (number === undefined) return plain(answer) === plain(actual);
  return isWithin(choices.length ? numberOf(answer) : typedNumberOf(answer), number, within);
}

// A prediction and its outcome, as a sentence. There is no prediction if the reader skipped to the answer.
function sentence(prediction) {
  const { answer, actual } = prediction;
  if (!answer) return `The answer: ${actual}.`;
  if (!isRight(prediction)) return `You predicted ${answer}. The answer: ${actual}.`;
  return isRight({ ...prediction, within: 0 })
    ? `You predicted ${answer}. That is right.`
    : `You predicted ${answer}. That is close enough: ${actual}.`;
}

// How many predictions were made in a chapter, and how many were right.
function predictedText(predictions) {
  const made = predictions.filter(each => each.answer);
  const right = made.filter(each => each.actual !== undefined && isRight(each));
  return made.length ? `${plural(made.length, "prediction")}, ${right.length} right` : "";
}

// ---- static rendering --------------------------------------------------------------------------

// Wrap text into lines. A Korean syllable is about as wide as a W.
const inLines = (text, width, size, bold) =>
  text.split(" ").reduce(
    (lines, word) => {
      const longer = `${lines.at(-1)} ${word}`;
      if (lines.at(-1) && textWidth(longer.replace(/[가-힣]/g, "W"), size, bold) > width) lines.push(word);
      else lines[lines.length - 1] = lines.at(-1) ? longer : word;
      return lines;
    },
    [""],
  );

// Draw wrapped text from `y` down. Returns the y of the next line.
function paragraph(p, x, y, text, width, colour, size, bold = false) {
  const lines = inLines(bare(text), width - x, size, bold);
  lines.forEach((line, i) => p.text(x, y + i * size * 1.35, line, colour, size, bold ? { bold: 1 } : {}));
  return y + lines.length * size * 1.35;
}

const capitals = (p, x, y, words) => p.text(x, y, words.toUpperCase(), "ink-3", 11, { bold: 1, letter_spacing: 0.6 });

// A filled disc with a tick means done. A hollow disc with "not equal" means a wrong prediction.
function sign(p, x, y, isEqual) {
  p.circle(x, y, 9, isEqual ? { fill: "ink" } : { fill: "none", stroke: "ink", stroke_width: 1.6 });
  const points = isEqual
    ? ["M", x - 4, y, "L", x - 1, y + 3, "L", x + 4, y - 3.2]
    : ["M", x - 4, y - 2, "H", x + 4, "M", x - 4, y + 2, "H", x + 4, "M", x + 2.5, y - 5, "L", x - 2.5, y + 5];
  p.path(points, { stroke: isEqual ? "inv" : "ink", stroke_width: isEqual ? 2 : 1.4, stroke_linecap: "round" });
}

export function still({ kind, width, ...what }) {
  const picture = new Picture(width);
  const { height, label } = STILLS[kind](picture, what);
  return { width, height, shapes: picture.shapes, anchors: {}, label };
}

const STILLS = {
  prediction: stillPrediction,
  question: stillPrediction,
  outcome: stillOutcome,
  progress: stillProgress,
};

function stillPrediction(p, { title, choices, answer }) {
  capitals(p, 0, 9, "predict");
  let y = paragraph(p, 0, 34, title, p.width, "ink", 16, true) + 8;
  for (const choice of choices) {
    p.circle(8, y - 4.5, 7, { fill: "surface", stroke: "edge", stroke_width: 1.4 });
    if (choice === answer) p.circle(8, y - 4.5, 4, { fill: "ink" });
    y = paragraph(p, 26, y, choice, p.width, "ink", 13) + 7;
  }
  if (!choices.length) {
    p.rect(0.5, y - 14, 220, 28, { rx: 6, fill: "surface", stroke: "edge" });
    p.text(10, y + 4.5, answer || "a number or a few words", answer ? "ink" : "ink-3", 13);
    y += 28;
  }
  return { height: y - 8, label: title };
}

const HIDDEN = "Hidden until you make a prediction.";

function stillOutcome(p, { title, ...prediction }) {
  const { answer } = prediction;
  capitals(p, 0, 9, "what happened");
  let y = title ? paragraph(p, 0, 33, title, p.width, "ink-2", 13) + 8 : 36;
  const said = answer ? sentence(prediction) : HIDDEN,
    x = answer ? 28 : 0;
  if (answer) sign(p, 10, y - 5, isRight(prediction));
  y = paragraph(p, x, y, said, p.width, "ink", 16, true);
  return { height: y - 10, label: said };
}

function stillProgress(p, { title, chapters, accepted, predictions, more }) {
  let y = 14;
  p.text(0, y, title, "ink", 16, { bold: 1 });
  y += 14;
  for (const chapter of more ? chapters : []) {
    p.line(0, y, p.width, y, { stroke: "line" });
    y += 22;
    p.text(0, y, chapter.number, "ink-3", 13);
    p.text(32, y, chapter.title, "ink", 13, { bold: 1 });
    chapter.exercises.forEach((exercise, i) => stillExercise(p, 424 + i * 34, y, i + 1, accepted.includes(exercise)));
    p.text(p.width, y, predictedText(ofChapter(predictions, chapter)), "ink-2", 12, { text_anchor: "end" });
    y += 12;
  }
  return { height: y, label: progressText(chapters, accepted) };
}

// An exercise is shown by its place in its chapter. Its id may name another chapter, where it used to be.
function stillExercise(p, x, y, number, isDone) {
  p.rect(x, y - 14, 26, 20, { rx: 5, ...(isDone ? { fill: "ink" } : { fill: "surface", stroke: "edge" }) });
  if (isDone) p.path(["M", x + 8, y - 4, "L", x + 12, y, "L", x + 19, y - 8], { stroke: "inv", stroke_width: 2 });
  else p.text(x + 13, y, `${number}`, "ink-2", 12, { text_anchor: "middle" });
}

const ofChapter = (predictions, { number }) =>
  Object.keys(predictions)
    .filter(name => name.startsWith(`${number}.`))
    .map(name => predictions[name]);

// How many exercises are accepted, and which one is next. A reader may have left out earlier chapters.
function progressText(chapters, accepted) {
  const every = chapters.flatMap(chapter => chapter.exercises);
  const furthest = chapters.findLast(chapter => chapter.exercises.some(each => accepted.includes(each)));
  const ahead = furthest ? every.slice(every.indexOf(furthest.exercises[0])) : [];
  const open = [...ahead, ...every].find(each => !accepted.includes(each));
  const count = every.filter(each => accepted.includes(each)).length;
  const chapter = chapters.find(each => each.exercises.includes(open));
  const name = open?.startsWith("B") ? `task ${chapter.exercises.indexOf(open) + 1}` : `exercise ${open}`;
  const next = open ? `next up: ${name} in “${chapter.title}”` : "you are done";
  return `${count} of ${plural(every.length, "exercise")} accepted; ${next}.`;
}

// ---- the answers given on this page ----------------------------------------------------------------

const STORE = "minikafka.predictions";
const ANSWERED = "minikafka:answered";
const WATCHED = ["answer", "saved", "accepted", "predictions"];
const PATIENCE_MS = 2000; // until the kernel has confirmed an answer
const NOT_SAVED = {
  ended: "Your answer is not saved, because the kernel has stopped or restarted.",
  silent: "Your answer is not saved yet, because the kernel has not responded. It may be busy, or it has restarted.",
  advice: "After a restart, run the cells up to this one again before you close this page. That saves the answer.",
};

// The exercises that the site's kernel has accepted (tools/pages/live.js).
function acceptedInBrowser() {
  try {
    return [...JSON.parse(localStorage.getItem("minikafka.exercises"))];
  } catch {
    return [];
  }
}

// Outside Jupyter, the browser stores the answers. If storage is blocked, a variable holds them.
function kept() {
  try {
    return JSON.parse(localStorage.getItem(STORE)) ?? {};
  } catch {
    return globalThis[STORE] ?? {};
  }
}

function keep(all) {
  globalThis[STORE] = all;
  try {
    localStorage.setItem(STORE, JSON.stringify(all));
  } catch {
    /* kept in memory */
  }
}

// A question hides nothing.
function withoutMore(root) {
  root.querySelector(".mk-more").remove();
  root.classList.remove("mk-brief");
  return root;
}

// The frame of a question, with `words` as a label above it.
function card(model, kind, words, keys, body) {
  const root = withoutMore(chrome(model, kind, keys, body));
  root.querySelector("h2").replaceChildren(...withCode(model.get("title")));
  root.querySelector("header").prepend(element("h3", {}, words));
  root.setAttribute("aria-label", `${words}: ${model.get("title")}`);
  return root;
}

// A widget that is redrawn when any question on the page is answered.
class Part {
  constructor(model) {
    this.model = model;
    this.hasKernel = Boolean(model.widget_manager);
    this.pageAnswers = globalThis[ANSWERED] ??= {};
    this.onAnswer = () => this.show();
    window.addEventListener(ANSWERED, this.onAnswer);
    for (const name of WATCHED) model.on(`change:${name}`, this.onAnswer);
  }

  remove() {
    window.removeEventListener(ANSWERED, this.onAnswer);
    for (const name of WATCHED) this.model.off(`change:${name}`, this.onAnswer);
  }

  get name() {
    return this.model.get("name");
  }

  get answer() {
    return (
      this.pageAnswers[this.name] ?? (this.model.get("answer") || (!this.hasKernel && kept()[this.name]?.answer) || "")
    );
  }

  // What an answer is compared with.
  get outcome() {
    return Object.fromEntries(["actual", "within", "choices"].map(name => [name, this.model.get(name)]));
  }

  // Store an answer or an outcome in the browser, unless Jupyter's kernel stores it.
  note(what) {
    if (this.hasKernel) return;
    const all = kept();
    keep({ ...all, [this.name]: { ...all[this.name], ...what } });
  }

  saveAnswer(answer) {
    this.pageAnswers[this.name] = answer;
    this.note({ answer });
    window.dispatchEvent(new Event(ANSWERED));
    this.model.set("answer", answer);
    this.model.save_changes();
  }
}

// ---- the question ----------------------------------------------------------------------------------

class Prediction extends Part {
  constructor(model, root) {
    super(model);
    this.said = element("span", { "aria-live": "polite" });
    this.choices = model.get("choices");
    const body = this.choices.length ? this.buildChoices() : this.buildField();
    this.root = card(model, "mk-prediction", "Predict", [this.said], body);
    this.warning = element("p", { class: "mk-unsaved", role: "status" });
    this.root.append(this.warning);
    root.append(this.root);
    if (this.hasKernel && this.answer !== model.get("answer")) this.saveAnswer(this.answer); // given while there was no kernel
    this.show();
  }

  remove() {
    super.remove();
    clearTimeout(this.patience);
  }

  get isSaved() {
    return !this.hasKernel || this.answer === this.model.get("saved");
  }

  saveAnswer(answer) {
    clearTimeout(this.patience);
    this.patience = setTimeout(() => {
      this.patience = undefined;
      this.warnIfUnsaved();
    }, PATIENCE_MS);
    super.saveAnswer(answer);
  }

  onKernelEnd() {
    this.warnIfUnsaved();
  }

  warnIfUnsaved() {
    const why = hasKernelEnded(this.model) ? NOT_SAVED.ended : !this.patience && NOT_SAVED.silent;
    this.warning.textContent = why && this.answer && !this.isSaved ? `${why} ${NOT_SAVED.advice}` : "";
  }

  buildChoices() {
    const group = `mk-${this.name}-${Math.random()}`;
    this.inputs = this.choices.map(choice => {
      const input = element("input", { type: "radio", name: group, value: choice });
      input.addEventListener("change", () => this.saveAnswer(choice));
      return input;
    });
    return element(
      "div",
      { class: "mk-choices", role: "radiogroup", "aria-label": this.model.get("title") },
      ...this.inputs.map(input => element("label", {}, input, element("span", {}, ...withCode(input.value)))),
    );
  }

  buildField() {
    this.field = element("input", {
      type: "text",
      "aria-label": this.model.get("title"),
      autocomplete: "off",
      placeholder: "a number or a few words",
    });
    const saveButton = element("button", { type: "submit" }, "Save");
    const form = element("form", { class: "mk-field" }, this.field, saveButton);
    form.addEventListener("submit", event => {
      event.preventDefault();
      this.saveAnswer(this.field.value.trim());
    });
    if (this.model.get("kind") === "question")
      this.field.required = true; // leaving the field must not open a card
    else this.field.addEventListener("change", () => this.saveAnswer(this.field.value.trim()));
    return form;
  }

  show() {
    const answer = this.answer;
    this.inputs?.forEach(input => {
      input.checked = input.value === answer;
    });
    if (this.field && document.activeElement !== this.field) this.field.value = answer;
    this.said.replaceChildren(
      ...(answer
        ? [kbd(this.isSaved ? "saved: " : "not saved yet: "), ...withCode(answer)]
        : [`No prediction yet. ${this.field ? "Press Enter to save yours." : "Choose an answer, then continue."}`]),
    );
    this.root.dataset.answer = answer;
    this.warnIfUnsaved();
  }
}

// ---- the outcome ------------------------------------------------------------------------------------

// The outcome is hidden until the reader predicts, or asks for the answer.

class Outcome extends Part {
  constructor(model, root) {
    super(model);
    this.body = element("div", { class: "mk-outcome-body", "aria-live": "polite" });
    this.root = card(model, "mk-outcome", "What happened", [], this.body);
    this.root.querySelector("footer").remove();
    this.note(this.outcome);
    root.append(this.root);
    this.show();
  }

  show() {
    const { answer } = this;
    const prediction = { answer, ...this.outcome };
    const right = Boolean(answer) && isRight(prediction);
    this.body.replaceChildren(
      ...(answer || this.isAsked
        ? [
            ...(answer ? [glyph(20, 20, p => sign(p, 10, 10, right))] : []),
            element("p", {}, ...withCode(sentence(prediction))),
          ]
        : [element("p", {}, HIDDEN), button("Show the answer", () => this.ask())]),
    );
    this.root.dataset.right = answer ? `${right}` : "";
  }

  ask() {
    this.isAsked = true;
    this.show();
    this.root.focus({ preventScroll: true }); // the focused button was removed
  }
}

// ---- the card ---------------------------------------------------------------------------------------

// A question with its outcome. `data-open` also shows the rest of the card (course.css).
class Question extends Prediction {
  constructor(model, root) {
    super(model, root);
    this.root.classList.add("mk-question");
    this.note(this.outcome);
  }

  // Buttons, because an arrow key would choose a radio button while the reader only moves through them.
  buildChoices() {
    const buttonFor = choice => {
      const node = button("", () => this.saveAnswer(choice), { value: choice });
      node.append(element("span", {}, ...withCode(choice)));
      return node;
    };
    return element("div", { class: "mk-field" }, ...this.choices.map(buttonFor));
  }

  forget() {
    this.root.focus({ preventScroll: true }); // the button will be hidden
    this.saveAnswer("");
    delete this.pageAnswers[this.name];
    this.show();
  }

  // An empty answer means that the reader has skipped the question.
  show() {
    const { answer, root, model } = this;
    const form = root.querySelector(".mk-field");
    this.warnIfUnsaved();
    if (!form.querySelector(".mk-skip")) {
      form.append(button("Skip, and show the answer", () => this.saveAnswer(""), { class: "mk-skip", type: "button" }));
      const again = button("Ask again", () => this.forget());
      root.querySelector("footer").replaceWith(element("div", { class: "mk-reason" }, again, this.said));
    }
    if (!answer && !(this.name in this.pageAnswers)) {
      delete root.dataset.open;
      return this.said.replaceChildren();
    }
    const [why, caption] = ["why", "caption"].map(name => model.get(name));
    const prediction = { answer, ...this.outcome };
    const right = isRight(prediction);
    const mark = right ? "✓ " : "✗ ";
    if (form.contains(document.activeElement)) root.focus({ preventScroll: true }); // the form will be hidden
    Object.assign(root.dataset, { open: "", answer, right: answer ? right : "" });
    this.said.replaceChildren(
      element("strong", {}, answer ? mark : "", ...withCode(sentence(prediction))),
      ...why.split("\n\n").map(text => element("p", {}, ...withCode(text))),
      ...(caption ? [element("p", {}, element("b", {}, caption))] : []),
    );
  }
}

// ---- progress -----------------------------------------------------------------------------------------

class Progress extends Part {
  constructor(model, root) {
    super(model);
    this.list = element("ol", { class: "mk-chapters mk-extra" });
    this.next = element("span", { "aria-live": "polite" });
    this.root = chrome(model, "mk-progress", [], this.list);
    this.root.querySelector("header p").append(this.next);
    this.root.querySelector("footer").remove();
    root.append(this.root);
    this.show();
    this.watch = new IntersectionObserver(([entry]) => {
      if (entry.isIntersecting) this.ask();
    });
    this.watch.observe(this.root);
  }

  remove() {
    super.remove();
    this.watch.disconnect();
  }

  // Another notebook may have changed the file while this widget was not visible.
  ask() {
    if (!this.hasKernel) return;
    this.model.set("asked", this.model.get("asked") + 1);
    this.model.save_changes();
  }

  show() {
    const accepted = this.hasKernel ? this.model.get("accepted") : acceptedInBrowser(),
      chapters = this.model.get("chapters");
    const predictions = this.hasKernel ? this.model.get("predictions") : kept();
    this.list.replaceChildren(
      ...chapters.map(chapter =>
        element(
          "li",
          {},
          element("span", {}, chapter.number),
          this.link(chapter),
          element(
            "ul",
            { "aria-label": "Exercises" },
            ...chapter.exercises.map((each, i) => this.box(each, i + 1, accepted)),
          ),
          element("small", {}, predictedText(ofChapter(predictions, chapter))),
        ),
      ),
    );
    this.next.textContent = progressText(chapters, accepted);
    this.root.dataset.accepted = accepted.join(" ");
  }

  // JupyterLab opens a chapter in a new tab. On the site, this is an ordinary link.
  link({ file, title }) {
    const link = element(
      "a",
      { href: this.hasKernel ? file : file.split("/").at(-1).replace(".ipynb", ".html") },
      title,
    );
    const { resolver, linkHandler } = this.model.widget_manager?.rendermime ?? {};
    if (resolver && linkHandler)
      resolver.resolveUrl(file).then(path => linkHandler.handleLink(link, decodeURI(path), ""));
    return link;
  }

  box(exercise, place, accepted) {
    const isDone = accepted.includes(exercise),
      number = `${place}`;
    const box = element(
      "li",
      {
        class: isDone ? "mk-done" : null,
        role: "listitem",
        title: `exercise ${number}: ${isDone ? "accepted" : "unsolved"}`,
      },
      element("span", { class: "mk-said" }, `exercise ${number}, ${isDone ? "accepted" : "unsolved"}`),
      isDone
        ? glyph(14, 14, p => p.path(["M", 2, 7, "L", 5.5, 10.5, "L", 12, 3.5], { stroke: "inv", stroke_width: 2 }))
        : element("span", { "aria-hidden": "true" }, number),
    );
    return box;
  }
}

const KINDS = { prediction: Prediction, question: Question, outcome: Outcome, progress: Progress };

export default renderer((model, el) => new KINDS[model.get("kind")](model, el));
