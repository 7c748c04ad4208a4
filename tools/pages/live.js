// "Run this chapter here": the cells of the page become editable, and Python runs them in a worker
// (tools/kernel). The browser stores edits, accepted exercises and the functions of Build Kafka.
//
// The Stop button terminates the worker, so all variables are lost. Interrupting only the cell
// would need shared memory, which browsers allow only with HTTP headers that a plain file server
// does not send.

// The connection to one worker. After `stop`, its promises never resolve.
class Kernel {
  constructor(onFailure) {
    this.models = {};
    this.choices = []; // each waits for its box
    this.worker = new Worker(WORKER, { type: "module" });
    this.worker.onerror = event => onFailure(event.message ?? WORKER);
    this.worker.onmessage = ({ data }) => {
      if ("failure" in data) onFailure(data.failure);
      else if (data.model) this.models[data.model]?.update(data.changes);
      else if (data.closed) delete this.models[data.closed];
      else if (data.box) this.choices.shift()(this.connect(data.box));
      else this.finish(data.result);
    };
    this.started = this.nextResult();
  }

  nextResult() { return new Promise(resolve => { this.resolve = resolve; }); }

  run(code) {
    this.worker.postMessage({ code, functions: load("functions") });
    return this.nextResult();
  }

  // Set a control. The result is its box as it is after that.
  choose(box, control, value) {
    this.worker.postMessage({ box, control, value });
    return new Promise(resolve => this.choices.push(resolve));
  }

  connect(output) {
    const { model, state, children = [] } = output;
    if (model) this.models[model] ??= createModel(state, changes => this.worker.postMessage({ model, changes }));
    for (const child of children) this.connect(child);
    return output;
  }

  finish(result) {
    for (const output of result.outputs ?? []) this.connect(output);
    this.resolve(result);
  }

  stop() {
    this.worker.onmessage = null;
    this.worker.terminate();
  }
}

class Cell {
  constructor(root) {
    this.root = root;
    this.outputs = root.querySelector(".outputs");
    this.storedOutputs = this.outputs.innerHTML;
    this.original = root.querySelector("pre.code").textContent;
  }

  get isEdited() { return this.input.value !== this.original; }

  set status(status) {
    this.root.dataset.status = status;
    this.note.textContent = WORDS[`cell_${status}`] ?? "";
  }

  makeEditable(number, run) {
    const { key } = this.root.dataset;
    const onRestore = () => {
      this.input.focus();
      this.input.select();
      document.execCommand("insertText", false, this.original); // this can be undone
      this.root.dispatchEvent(new Event("restored"));
    };
    const restore = create("button", { onclick: onRestore }, WORDS.restore);
    const onChange = () => {
      restore.hidden = !this.isEdited;
      store("edits", { ...load("edits"), [key]: this.isEdited ? this.input.value : undefined });
    };
    const onRun = () => {
      this.outputs.ariaLive = "polite"; // set late, or a screen reader would read the whole chapter
      if (this.root.matches(".opening")) this.outputs.scrollIntoView({ block: "nearest" }); // the output is above the code
      run();
    };
    this.note = create("span");
    this.input = createEditor(this.root.querySelector("pre.code"), { label: `${WORDS.cell} ${number}`, onChange, onRun });
    this.input.parentNode.after(create("div", { className: "actions" },
      create("button", { onclick: onRun, title: "Shift+Enter" }, WORDS.run_cell), restore, this.note));
    this.input.value = load("edits")?.[key] ?? this.original;
    this.input.oninput();
  }

  async run(kernel) {
    this.status = "running";
    const { status, outputs, accepted, functions } = await kernel.run(this.input.value);
    store("exercises", [...new Set(accepted.concat(load("exercises") ?? []))]);
    if (Object.keys(functions).length) store("functions", { ...load("functions"), ...functions });
    this.status = status;
    if (status === "skipped") return this.showStored();
    this.isLive = true;
    await this.replaceOutputs(() => Promise.all(outputs.map(output => drawOutput(output, this.outputs, kernel)
      .catch(error => drawOutput({ error: `${error}` }, this.outputs)))));
    if (this.root.matches(".opening")) autoplay(this.root);
    this.root.dispatchEvent(new Event("ran"));
  }

  // The stored outputs belong to the original code, so an edited cell shows none.
  async showStored() {
    if (!this.isLive && !this.isEdited) return;
    if (this.root.dataset.status !== "skipped") this.status = this.isEdited ? "edited" : "";
    this.isLive = this.isEdited;
    await this.replaceOutputs(() => {
      if (!this.isEdited) this.outputs.innerHTML = this.storedOutputs;
      return drawStored(this.outputs);
    });
  }

  // The old height stays until the new outputs are drawn, so the page does not jump.
  async replaceOutputs(draw) {
    const { outputs } = this;
    outputs.style.minHeight = `${outputs.offsetHeight}px`;
    release(outputs);
    outputs.replaceChildren();
    await draw();
    requestAnimationFrame(() => requestAnimationFrame(() => { outputs.style.minHeight = ""; }));
  }
}

const addedStyles = new Set();

async function drawOutput(output, parent, kernel) {
  const add = (tag, className, properties) => parent.appendChild(create(tag, { className, ...properties }));
  if (output.children) await drawLiveBox(add("div", "box"), output, kernel);
  else if (output.model) {
    if (!addedStyles.has(output.css)) document.head.append(create("style", {}, output.css));
    addedStyles.add(output.css);
    const node = add("div", "widget");
    await (node.view = mount(output.module, output.state, node, kernel.models[output.model]));
  } else if (output.plot) await drawPlot(add("div", "plot"), output.plot);
  else if (output.svg) add("figure", "output", { innerHTML: output.svg });
  else if (output.html) add("div", "output", { innerHTML: output.html });
  else if (output.markdown) add("div", "prose", { innerHTML: output.markdown });
  else add("pre", output.error ? "output error" : "output", { tabIndex: 0, textContent: output.error ?? output.text });
}

class Chapter {
  constructor() {
    this.cells = [...document.querySelectorAll(".cell")].map(root => new Cell(root));
    this.first = this.cells; // the cells that run when Python starts
    this.startLabel = WORDS.run;
    this.button = document.querySelector("button#run");
    this.button.onclick = () => this.kernel ? this.stop("stopped") : this.start();
  }

  // Show the code that the reader has edited on an earlier visit, before Python is started.
  showEdits() {
    const edits = load("edits") ?? {};
    document.body.style.setProperty("--without-edit", JSON.stringify(WORDS.without_edit)); // site.css shows it
    for (const cell of this.cells.filter(each => each.root.dataset.key in edits)) {
      if (!cell.input) this.makeEditable(cell);
      cell.input.closest("details")?.setAttribute("open", "");
      cell.showStored();
    }
  }

  show(state, detail = "") {
    document.body.dataset.kernel = state;
    document.getElementById("status").textContent = `${WORDS[state]} ${detail}`;
    this.button.textContent = this.kernel ? WORDS.stop : this.startLabel;
  }

  // Start Python and run the first cells. An error does not stop the others: exercises are independent.
  start() {
    if (location.protocol === "file:") return this.show("needs_server");
    this.kernel = new Kernel(reason => this.stop("failed", reason));
    this.queue = this.kernel.started.then(() => this.show("running"));
    for (const cell of this.first) {
      if (!cell.input) this.makeEditable(cell);
      this.enqueue(cell);
    }
    this.show("starting");
  }

  makeEditable(cell) {
    cell.makeEditable(this.cells.indexOf(cell) + 1, () => {
      const runsAtStart = !this.kernel && this.first.includes(cell);
      if (!this.kernel) this.start();
      if (this.kernel && !runsAtStart) this.enqueue(cell);
    });
    cell.root.addEventListener("restored", () => this.restored(cell));
  }

  // While Python runs, the output of the last run stays.
  restored(cell) {
    if (!this.kernel) cell.showStored();
  }

  // The worker gets one cell at a time, so it can serve widgets between cells.
  enqueue(cell) {
    const { kernel } = this;
    cell.status = "waiting";
    if (document.body.dataset.kernel === "ready") this.show("running");
    const done = this.queue = this.queue.then(async () => {
      if (kernel === this.kernel) await cell.run(kernel);
      if (done !== this.queue) return;
      const failed = this.cells.filter(each => each.root.dataset.status === "error").length;
      this.show("ready", failed ? `${WORDS.errors} ${failed}.` : "");
    });
  }

  stop(state, detail) {
    this.kernel?.stop();
    this.kernel = this.queue = null;
    for (const cell of this.cells) {
      cell.status = "";
      cell.showStored();
    }
    this.show(state, detail);
  }
}
