// The cells of a page are editable, and Python runs them in a worker (tools/kernel). It starts when the reader first
// needs it. The browser stores edits, accepted exercises and the functions of Build Kafka.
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
      else if ("warning" in data) this.onWarning?.(data.warning);
      else if (data.model) this.models[data.model]?.update(data.changes);
      else if (data.closed) delete this.models[data.closed];
      else if (data.box) this.choices.shift()(this.connect(data.box));
      else this.finish(data.result);
    };
    this.started = this.nextResult().then(() => { this.hasStarted = true; });
  }

  nextResult() { return new Promise(resolve => { this.resolve = resolve; }); }

  run(code, onWarning) {
    this.onWarning = onWarning;
    this.worker.postMessage({ code, functions: load("functions") });
    return this.nextResult();
  }

  // Set a control. The result is its box as it is after that.
  choose(box, control, value) {
    this.worker.postMessage({ box, control, value });
    return new Promise(resolve => this.choices.push(resolve));
  }

  send(model, changes) { this.worker.postMessage({ model, changes }); }

  connect(output) {
    const { model, state, children = [] } = output;
    if (model) this.models[model] ??= createModel(state, changes => this.send(model, changes));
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
  // `startKernel` is called when the reader uses a recorded control that needs Python.
  constructor(root, startKernel) {
    this.root = root;
    this.outputs = root.querySelector(".outputs");
    this.storedOutputs = this.outputs.innerHTML;
    this.original = root.querySelector("pre.code").textContent;
    this.canRun = !root.matches(".needs-sockets");
    this.note = create("span");
    this.isLive = false; // whether its outputs are no longer the recorded ones
    this.isQueued = false; // whether this kernel has run it, or will do so
    this.isAwaited = false; // whether the reader has pressed its Run, and still waits
    if (this.canRun) this.outputs.startKernel = node => this.isLive || startKernel(this, node);
  }

  get code() { return this.input?.value ?? this.original; }

  get isEdited() { return this.code !== this.original; }

  get isBusy() { return ["waiting", "running"].includes(this.root.dataset.status); }

  set status(status) {
    this.root.dataset.status = status;
    this.note.textContent = WORDS[`cell_${status}`] ?? "";
  }

  // Lay a notice over the visible part of the picture that waits for Python.
  addNotice(picture) {
    const { top, bottom } = picture.getBoundingClientRect();
    const whole = this.root.getBoundingClientRect();
    const middle = (Math.max(top, 0) + Math.min(bottom, innerHeight)) / 2;
    this.notice ??= this.root.appendChild(create("div", { className: "notice" }));
    this.notice.style.top = `${100 * (middle - whole.top) / whole.height}%`;
  }

  removeNotice() {
    this.notice?.remove();
    this.notice = null;
  }

  showProgress(words, amounts) {
    if (this.root.dataset.status === "waiting") this.note.textContent = this.isAwaited ? words : "";
    this.notice?.replaceChildren(words, create("progress", { ariaLabel: words, ...amounts }));
  }

  showFailure(words) {
    if (this.isAwaited) this.note.textContent = words;
    this.notice?.replaceChildren(words, create("button", { onclick: () => this.removeNotice() }, WORDS.close));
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
      this.isAwaited = true;
      if (!this.isLive) this.redraw(this.storedOutputs); // a run starts the picture again, and later clicks are kept
      run();
    };
    this.input = createEditor(this.root.querySelector("pre.code"), { label: `${WORDS.cell} ${number}`, onChange, onRun });
    this.input.parentNode.after(create("div", { className: "actions" },
      create("button", { onclick: onRun, title: "Shift+Enter" }, WORDS.run_cell), restore, this.note));
    this.input.value = load("edits")?.[key] ?? this.original;
    this.input.oninput();
  }

  async run(kernel) {
    this.status = "running";
    const { code } = this;
    const { status, outputs, accepted, functions } = await kernel.run(code, text => this.showWarning(text));
    store("exercises", [...new Set(accepted.concat(load("exercises") ?? []))]);
    if (Object.keys(functions).length) store("functions", { ...load("functions"), ...functions });
    if (status === "skipped") {
      this.status = status;
      await this.showStored();
      return this.showFailure(WORDS.cell_skipped);
    }
    if (!this.isLive) adopt(this.outputs, outputs, kernel);
    this.isLive = true;
    const kept = outputs.map(output => output.node);
    await this.replaceOutputs(kept, () => Promise.all(outputs.map((output, i) =>
      drawOutput(output, this.outputs, kernel, kept.slice(i).find(Boolean))
        .catch(error => drawOutput({ error: `${error}` }, this.outputs)))));
    if (this.notice) await kernel.run(""); // the worker answers in order, so the picture has its answer after this
    this.removeNotice();
    this.status = status;
    this.root.dispatchEvent(new Event("ran"));
    if (code !== this.original && !this.isEdited) this.root.dispatchEvent(new Event("restored")); // while it ran
  }

  // The cell may never end, so its warning replaces the outputs of the earlier run.
  showWarning(text) {
    this.isLive = true;
    release(create("div", {}, ...this.outputs.children));
    this.outputs.append(create("pre", { className: "output error", tabIndex: 0, textContent: text }));
    this.root.dispatchEvent(new Event("warned"));
  }

  // The stored outputs belong to the original code, so an edited cell shows none.
  // A control that has waited in vain returns to the value that its picture shows.
  async showStored() {
    if (!this.isLive && !this.isEdited && !this.notice) return;
    if (this.root.dataset.status !== "skipped") this.status = this.isEdited ? "edited" : "";
    this.isLive = this.isEdited;
    await this.redraw(this.isEdited ? "" : this.storedOutputs);
  }

  redraw(html) {
    return this.replaceOutputs([], () => {
      this.outputs.innerHTML = html;
      return drawStored(this.outputs);
    });
  }

  // The old height stays until the new outputs are drawn, so the page does not jump.
  async replaceOutputs(kept, draw) {
    const { outputs } = this;
    outputs.style.minHeight = `${outputs.offsetHeight}px`;
    release(create("div", {}, ...[...outputs.children].filter(node => !kept.includes(node))));
    await draw();
    markTables(outputs);
    requestAnimationFrame(() => requestAnimationFrame(() => { outputs.style.minHeight = ""; }));
  }
}

const addedStyles = new Set();

async function drawOutput(output, parent, kernel, before = null) {
  const add = (tag, className, properties) => parent.insertBefore(create(tag, { className, ...properties }), before);
  if (output.children) await drawLiveBox(output.node ?? add("div", "box"), output, kernel);
  else if (output.node?.parentNode === parent) return;
  else if (output.model) {
    if (!addedStyles.has(output.css)) document.head.append(create("style", {}, output.css));
    addedStyles.add(output.css);
    const node = add("div", "widget");
    await (node.view = mount(output.module, output.state, node, kernel.models[output.model]));
  } else if (output.plot) await drawPlot(add("div", "plot"), output.plot);
  else if (output.svg) add("figure", "output", { tabIndex: 0, innerHTML: output.svg });
  else if (output.html) add("div", "output", { innerHTML: output.html });
  else if (output.markdown) add("div", "prose", { innerHTML: output.markdown });
  else add("pre", output.error ? "output error" : "output", { tabIndex: 0, textContent: output.error ?? output.text });
}

class Chapter {
  areCellsLinked = true; // a cell may need the variables of those above it

  constructor() {
    this.cells = [...document.querySelectorAll(".cell")].map(root => new Cell(root, (cell, picture) => {
      cell.addNotice(picture);
      this.runThrough(cell, this.waiting.includes(cell));
    }));
    this.waiting = []; // the cells that have not finished yet, in their order
    this.finished = 0; // how many have finished since Python was last idle
    this.startLabel = WORDS.run;
    this.button = document.getElementById("mk-run");
    this.button.onclick = () => this.offersStop ? this.stop("stopped") : this.run(this.cellsBefore());
  }

  // The cells that have yet to run before this one. Without a cell, those that the button in the bar runs.
  cellsBefore(cell) {
    return this.cells.slice(0, cell && this.cells.indexOf(cell)).filter(each => !each.isQueued);
  }

  get offersStop() {
    return Boolean(this.kernel) && (this.waiting.length > 0 || this.cellsBefore().every(cell => cell.isQueued));
  }

  // Make the cells editable, and show the code that the reader has edited on an earlier visit.
  showEditors() {
    const { cells } = this;
    if (this.areCellsLinked) document.body.style.setProperty("--without-edit", JSON.stringify(WORDS.without_edit)); // see site.css
    for (const cell of cells.filter(each => each.canRun)) {
      cell.makeEditable(cells.indexOf(cell) + 1, () => this.runThrough(cell, cell.root.dataset.status === "waiting"));
      cell.root.addEventListener("restored", () => cell.isBusy || this.restored(cell));
      if (cell.isEdited) cell.input.closest("details")?.setAttribute("open", "");
      cell.showStored();
    }
  }

  // The original code gets its recorded output back. Python still has the variables of the edit, so the cell runs again
  // before the next one below it does.
  restored(cell) {
    cell.status = "";
    cell.isQueued = false;
    cell.showStored();
    this.labelButton();
  }

  labelButton() { this.button.textContent = this.offersStop ? WORDS.stop : this.startLabel; }

  show(state, detail = "") {
    document.body.dataset.kernel = state;
    document.getElementById("mk-status").textContent = `${WORDS[state]} ${detail}`;
    this.labelButton();
  }

  showProgress() {
    const { finished, waiting, kernel } = this;
    this.show(kernel.hasStarted ? "running" : "starting");
    for (const cell of waiting) {
      const max = finished + waiting.indexOf(cell) + 1;
      const words = WORDS.progress.replace("{number}", finished + 1).replace("{count}", max);
      if (kernel.hasStarted) cell.showProgress(words, { max, value: finished + 0.5 });
      else cell.showProgress(WORDS.starting);
    }
  }

  runThrough(cell, isOnItsWay) { this.run(isOnItsWay ? [] : [...this.cellsBefore(cell), cell]); }

  // An error does not stop the later cells, because exercises are independent.
  run(cells) {
    for (const cell of this.cells) if (cell !== cells.at(-1) && !this.kernel) cell.removeNotice(); // of an earlier failure
    if (location.protocol === "file:") return this.stop("needs_server");
    this.kernel ??= new Kernel(reason => this.stop("failed", reason));
    for (const cell of cells) this.enqueue(cell);
    this.showProgress();
  }

  // The worker gets one cell at a time, so it can serve widgets between cells.
  enqueue(cell) {
    const { kernel } = this;
    cell.status = "waiting";
    cell.isQueued = true;
    this.waiting.push(cell);
    this.queue = (this.queue ?? kernel.started).then(async () => {
      if (kernel !== this.kernel) return;
      this.showProgress();
      await cell.run(kernel);
      if (kernel === this.kernel) this.finishOne();
    });
  }

  finishOne() {
    const cell = this.waiting.shift();
    const failed = this.cells.filter(each => each.root.dataset.status === "error");
    if (this.areCellsLinked && failed.indexOf(cell) > 0 && cell.outputs.textContent.includes("NameError")) cell.outputs.prepend(
      create("p", { className: "to-do" }, WORDS.error_above));
    cell.isAwaited = false;
    this.finished += 1;
    if (this.waiting.length) return;
    this.finished = 0;
    this.show("ready", failed.length ? `${WORDS.errors} ${failed.length}.` : "");
  }

  stop(state, detail = "") {
    this.kernel?.stop();
    this.kernel = this.queue = null;
    this.waiting = [];
    this.finished = 0;
    for (const cell of this.cells) {
      cell.status = "";
      cell.showStored();
      if (state === "stopped") cell.removeNotice();
      else cell.showFailure(`${WORDS[state]} ${detail}`);
      cell.isQueued = cell.isAwaited = false;
    }
    this.show(state, detail);
  }
}

// A page whose cells do not depend on each other. Only the button in the bar runs them all.
class Answers extends Chapter {
  areCellsLinked = false;

  cellsBefore(cell) { return cell ? [] : super.cellsBefore(); }
}
