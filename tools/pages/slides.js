// A page with speaker's notes is a slide deck. Each slide ends with its notes, and the address names the slide.
//
//     workshop.html#3          the stage, for the projector and for each participant
//     workshop.html?notes#3    the speaker's window: the notes of slide 3, slide 4, and a clock
//
// A slide is laid out at one fixed size (slides.css), and then scaled to the window, so it looks the same on every
// projector and on paper. Only an upright phone has a layout of its own. All windows of one browser show the same slide.

// A slide has room only for the participant's own line of a traceback, and for the message.
const LIBRARY_FRAMES = /^(Traceback .*\n|  File "(?!<cell).*\n(    .*\n)*)/gm;

const isProjected = () => document.documentElement.dataset.size === "projector";

class Deck {
  constructor() {
    this.stage = document.querySelector("main");
    this.slides = [];
    this.notes = [];
    let parts = [];
    for (const node of [...this.stage.children]) {
      if (!node.querySelector(".notes")) parts.push(node);
      else {
        this.slides.push(createSlide(parts));
        this.notes.push(node.querySelector(".notes"));
        parts = [];
      }
    }
    this.stage.replaceChildren(...this.slides, this.createBar());
    document.querySelector("#mk-menu .sections ul").replaceChildren(...this.slides.map((slide, i) =>
      create("li", {}, create("a", { href: `#${i + 1}` }, `${i + 1} · ${slide.querySelector("h1, h2").textContent}`))));
    document.body.classList.add("deck");
    if (new URLSearchParams(location.search).has("notes")) this.speaker = new Speaker(this);

    this.windows = new BroadcastChannel("minikafka.slides");
    this.windows.onmessage = ({ data }) => this.show(data);
    document.addEventListener("keydown", event => this.onKey(event), true);
    window.addEventListener("hashchange", () => this.go(this.number));
    window.addEventListener("resize", () => this.fit());
    setProjector(Boolean(load("projector")));
    this.fit();
    this.show(this.number);
  }

  // A link in the text names a heading, because it must also work in JupyterLab.
  get number() {
    const name = location.hash.slice(1);
    const linked = this.slides.findIndex(slide => encodeURI(slide.querySelector("h1, h2").id) === name);
    const asked = linked + 1 || parseInt(name) || 1;
    return Math.max(1, Math.min(this.slides.length, asked));
  }

  // The page's own bar moves to the bottom of the stage, and gets the buttons of the deck.
  createBar() {
    const bar = document.querySelector("nav[aria-label=Course]");
    this.place = create("output");
    bar.querySelector("#mk-status").after(
      create("button", { onclick: () => this.go(this.number - 1), ariaLabel: WORDS.previous }, "←"),
      this.place,
      create("button", { onclick: () => this.go(this.number + 1), ariaLabel: WORDS.next }, "→"),
      create("button", { onclick: () => this.openNotes(), title: "N" }, WORDS.notes));
    return bar;
  }

  fit() {
    const { offsetWidth, offsetHeight } = this.stage;
    const share = this.speaker ? 0.4 : 1;
    // On a touch screen, innerWidth grows with a stage that is not scaled yet, so it is not the screen's width.
    const { clientWidth, clientHeight } = document.documentElement;
    const scale = Math.min(share * clientWidth / offsetWidth, clientHeight / offsetHeight);
    document.body.style.setProperty("--scale", scale);
  }

  show(number) {
    history.replaceState(history.state, "", `#${number}`);
    const shown = this.speaker ? number + 1 : number;
    this.slides.forEach((slide, i) => slide.classList.toggle("shown", i + 1 === shown));
    this.place.textContent = `${number} / ${this.slides.length}`;
    this.stage.style.setProperty("--progress", number / this.slides.length);
    this.speaker?.show(number);
  }

  go(number) {
    if (number < 1 || number > this.slides.length) return;
    this.show(number);
    this.windows.postMessage(number);
  }

  openNotes() {
    if (!this.speaker) open(`?notes#${this.number}`, "minikafka.notes", "popup,width=1100,height=640");
  }

  // A remote control sends Page Down and Page Up, so no editor or widget may keep those two.
  onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const back = () => this.go(this.number - 1);
    const next = () => this.go(this.number + 1);
    const always = { PageUp: back, PageDown: next, Escape: () => this.leave() };
    const unlessTyping = {
      ArrowLeft: back,
      ArrowRight: next,
      Home: () => this.go(1),
      End: () => this.go(this.slides.length),
      n: () => this.openNotes(),
      N: () => this.openNotes(),
    };
    const action = always[event.key] ?? (!event.target.matches("textarea, input") && unlessTyping[event.key]);
    if (!action) return;
    event.preventDefault();
    event.stopPropagation();
    action();
  }

  // Go from a task's picture back to its code, or else out of the editor.
  leave() {
    const slide = this.slides[this.number - 1];
    if (isProjected() && slide.matches(".with-picture")) showPicture(slide, false);
    else document.activeElement.blur();
  }
}

// What a slide contains decides its layout in slides.css. The first match counts.
const LAYOUTS = {
  cover: "h1",
  task: ".prose > details",
  card: ".mk-card",
  figure: ".widget",
  listing: "pre",
  points: "ul",
  pause: "p",
};

// The heading goes into a row of its own, which also has the buttons of a task.
function createSlide(parts) {
  const slide = create("section", { className: "slide" }, ...parts);
  const header = create("header", {}, slide.querySelector("h1, h2"));
  slide.prepend(header);
  slide.dataset.layout = Object.keys(LAYOUTS).find(name => slide.querySelector(LAYOUTS[name]));
  if (slide.dataset.layout !== "task") return slide;

  const task = slide.querySelector(".cell");
  // A topic that creates itself has one log. Its picture is low, so it can be larger.
  slide.classList.toggle("one-log", !task.querySelector("pre.code").textContent.includes("create_topics"));
  const helps = [...slide.querySelectorAll(".prose > details")];
  helps[0].parentNode.classList.add("helps");
  for (const help of helps) {
    const button = create("button", { ariaExpanded: "false" }, help.querySelector("summary").textContent);
    button.onclick = () => {
      const opens = !help.checkVisibility();
      for (const each of helps) each.open = each === help && opens;
      showPicture(slide, false);
    };
    help.ontoggle = () => { button.ariaExpanded = `${help.open}`; };
    header.append(button);
  }
  const flip = () => showPicture(slide, !slide.matches(".with-picture"));
  header.append(create("button", { className: "flip", onclick: flip }, WORDS.picture));
  task.addEventListener("ran", () => showResult(slide, task.querySelector(".outputs")));
  task.addEventListener("warned", () => showPicture(slide, false));
  return slide;
}

function showResult(slide, outputs) {
  const error = outputs.querySelector(".error");
  if (error) error.textContent = error.textContent.replace(LIBRARY_FRAMES, "");
  else if (outputs.matches(".exercise > :not(:has(.mk-verdict))")) outputs.append(create("pre", { className: "output error" }, WORDS.check_last));
  const verdict = outputs.querySelector(".mk-verdict");
  verdict?.classList.toggle("passed", verdict.textContent.startsWith("✓"));
  showPicture(slide, Boolean(outputs.querySelector(".widget")));
  if (getComputedStyle(slide).overflowY === "auto") (error ?? verdict ?? outputs).scrollIntoView({ block: "nearest" }); // on a phone
}

// Large enough for the back row, a task's code and its picture do not fit side by side, so on the projector
// they take turns. A laptop shows both, and the cursor stays in the code.
function showPicture(slide, isShown) {
  const flip = slide.querySelector(".flip");
  slide.classList.toggle("with-picture", isShown);
  flip.textContent = isShown ? WORDS.code : WORDS.picture;
  (isShown && isProjected() ? flip : slide.querySelector("textarea"))?.focus({ preventScroll: true });
}

// The speaker's window. Its stage shows the next slide.
class Speaker {
  constructor({ stage, slides, notes }) {
    this.slides = slides;
    this.notes = notes;
    this.minutes = notes.map(node => Number(node.querySelector("summary").textContent.match(/\d+/)));
    this.text = create("article", { className: "prose", tabIndex: 0 });
    this.clock = create("time");
    this.plan = create("p");
    const restart = create("button", { onclick: () => this.restart() }, WORDS.restart_clock);
    stage.before(this.text, create("aside", {}, this.clock, restart, this.plan, create("p", {}, WORDS.next_slide)));
    for (const slide of slides) slide.inert = true;
    document.body.classList.add("speaker");
    if (!history.state?.started) this.restart(); // so a reload keeps the time
    this.tick();
    setInterval(() => this.tick(), 1000);
  }

  restart() {
    history.replaceState({ started: Date.now() }, "");
    this.tick();
  }

  tick() {
    const seconds = Math.floor((Date.now() - (history.state?.started ?? Date.now())) / 1000);
    this.clock.textContent = `${Math.floor(seconds / 60)}:${`${seconds % 60}`.padStart(2, "0")}`;
  }

  show(number) {
    const notes = this.notes[number - 1];
    const start = this.minutes.slice(0, number - 1).reduce((sum, each) => sum + each, 0);
    const slide = this.slides[number - 1];
    const title = `${number} · ${slide.querySelector("h1, h2").textContent}`;
    const helps = [...slide.querySelectorAll(".prose > details")].map(help => help.cloneNode(true));
    for (const part of [notes, ...helps]) part.open = true;
    this.text.replaceChildren(create("h1", {}, title), notes, ...helps);
    this.text.scrollTop = 0;
    this.plan.textContent = `${WORDS.plan} ${start}:00 – ${start + this.minutes[number - 1]}:00`;
  }
}

// Python for a deck. The pictures are recordings, so it starts with only the cells that show nothing, which import
// and define things. A task runs when the reader asks for it, and can be edited before Python is ready.
class Tasks extends Chapter {
  constructor() {
    super();
    const tasks = this.cells.filter(cell => cell.root.closest("[data-layout=task]"));
    this.definitions = this.cells.filter(cell => !cell.storedOutputs);
    this.cells = [...tasks, ...this.definitions];
    this.button.textContent = this.startLabel = WORDS.start_python;
  }

  // A definition has no instruction and no output, so a note says that it can be edited.
  showEditors() {
    super.showEditors();
    for (const cell of this.definitions) cell.note.before(create("span", {}, WORDS.editable));
  }

  restored(cell) { cell.showStored(); }

  // The definitions run again before each task, because an earlier attempt may have reused their names.
  cellsBefore(cell) { return this.definitions.filter(each => each !== cell); }

  stop(state, detail) {
    super.stop(state, detail);
    for (const slide of document.querySelectorAll(".with-picture")) showPicture(slide, false);
  }
}
