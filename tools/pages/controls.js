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

function drawControl(node, { label, words = "", options, ...properties }, choose) {
  if (!node.input) {
    const input = node.input = create(options ? "select" : "input");
    input.oninput = () => choose(input.type === "checkbox" ? input.checked : Number(input.value));
    node.append(create("label", { className: "control" }, label, input, create("span", { ariaHidden: true })));
  }
  node.input.nextSibling.textContent = words;
  node.input.ariaValueText = words || null;
  if (node.input === document.activeElement) return; // the reader's hand may be ahead of the kernel
  if (options) node.input.replaceChildren(...options.map((each, value) => create("option", { value }, each)));
  Object.assign(node.input, properties);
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
  await drawBox(node, box, kernel, choose);
}

// Stop the widgets and plots in an element that is about to be removed.
function release(parent) {
  for (const node of parent.querySelectorAll(".widget")) node.view?.then(view => view.remove?.(), () => {});
  for (const node of parent.querySelectorAll(".plot")) globalThis.Plotly?.purge(node);
}
