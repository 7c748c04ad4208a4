// The boxes and controls of ipywidgets (kernel/controls.py). After each choice, the kernel sends the
// whole box again. An element stays if it shows the same thing, so nothing flickers.

async function drawBox(node, { classes = [], children }, kernel, choose) {
  const old = [...node.children];
  node.classList.add(...classes);
  for (const [i, output] of children.entries()) {
    const key = output.id ?? output.model ?? (output.plot ? "plot" : JSON.stringify(output));
    const isKept = old[i]?.key === key;
    const part = isKept ? old[i] : create("div", { key, className: output.children ? "box" : "part" });
    if (!old[i]) node.append(part);
    if (output.children) await drawBox(part, output, kernel, choose);
    else if (output.control) drawControl(part, output.control, value => choose(output.id, value));
    else if (!isKept) await drawOutput(output, part, kernel);
    else if (output.plot) await drawPlot(part.firstChild, output.plot);
    if (old[i] && !isKept) {
      release(old[i]);
      old[i].replaceWith(part);
    }
  }
  for (const part of old.slice(children.length)) {
    release(part);
    part.remove();
  }
}

// `options` are the words for each value, of a menu or of a slider.
function drawControl(node, { label, options, base, ...properties }, choose) {
  const isMenu = !properties.type;
  if (!node.input) {
    node.input = create(isMenu ? "select" : "input");
    node.append(create("label", { className: "control" }, label, node.input, create("span", { ariaHidden: true })));
  }
  const { input } = node;
  function showValue() {
    if (input.type !== "range") return;
    const number = base ? base ** input.value : Number(input.value);
    input.ariaValueText = options?.[number] ?? number.toLocaleString("en", { maximumFractionDigits: 4 });
    input.nextSibling.textContent = input.ariaValueText;
  }
  input.oninput = () => {
    showValue();
    choose(input.type === "checkbox" ? input.checked : Number(input.value));
  };
  if (input === document.activeElement) return; // the reader's hand may be ahead of the kernel
  if (isMenu) input.replaceChildren(...options.map((each, value) => create("option", { value }, each)));
  Object.assign(input, properties);
  showValue();
}

// While the kernel is busy, only the last value of each control waits.
async function drawLiveBox(node, box, kernel) {
  const waiting = new Map();
  let isBusy = false;
  async function choose(id, value) {
    waiting.set(id, value);
    if (isBusy) return;
    isBusy = true;
    for (const [control, latest] of waiting) {
      waiting.delete(control);
      await drawBox(node, await kernel.choose(box.id, control, latest), kernel, choose);
    }
    isBusy = false;
  }
  // The reader may have used the controls while they were a recording (recordings.js), and may still be doing so.
  const nextChosen = () => [...node.querySelectorAll("[data-control]")].find(part => part.key && "chosen" in part);
  for (let part = nextChosen(); part; part = nextChosen()) {
    const { key, chosen } = part;
    delete part.chosen;
    box = await kernel.choose(box.id, key, chosen);
  }
  await drawBox(node, box, kernel, choose);
}

// Stop the widgets and plots in an element that is about to be removed.
function release(parent) {
  for (const node of parent.querySelectorAll(".widget")) node.view?.then(view => view.remove?.(), () => {});
  for (const node of parent.querySelectorAll(".plot")) globalThis.Plotly?.purge(node);
}
