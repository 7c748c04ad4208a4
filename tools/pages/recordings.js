// A page shows recordings until Python has run their cells, but the reader may use them before that.
//
//     click ─► the recording notes it ─► Python runs the cells ─► `adopt` connects the recording, and sends the click
//
// An adopted recording keeps its elements, so the focus, a drag and the reader's earlier choices all survive.

const dataOf = node => JSON.parse(node.nextElementSibling.textContent);

// Draw the outputs that were stored in the page. Each is followed by a script element with its data.
function drawStored(root) {
  const { startKernel } = root; // a Cell sets it, if Python can run that cell
  markTables(root);
  for (const node of root.querySelectorAll(".plot")) drawPlotWhenNear(node, node.nextElementSibling.textContent);
  for (const part of root.querySelectorAll("[data-control]")) {
    drawControl(part, { ...JSON.parse(part.dataset.control), disabled: !startKernel }, value => {
      part.chosen = value;
      startKernel(part.closest(".outputs > *"));
    });
  }
  return Promise.all([...root.querySelectorAll(".widget")].map(node => {
    const state = dataOf(node);
    node.unsent = [];
    node.send = changes => { node.unsent = withLatest(node.unsent, changes); };
    node.model = createModel(state, changes => node.send(changes));
    if (startKernel) node.model.startKernel = () => startKernel(node);
    return node.view = mount(globalThis.modules[node.dataset.module], state, node, node.model);
  }));
}

// Only the last value of each trait is kept, so three impatient clicks count as one.
function withLatest(messages, changes) {
  const withoutOlder = message => Object.entries(message).filter(([name]) => !(name in changes));
  return [...messages.map(withoutOlder).filter(rest => rest.length).map(Object.fromEntries), changes];
}

// Give each live output the `node` that already shows it. An edit, also of an earlier cell, may have changed an output.
function adopt(root, outputs, kernel) {
  const flat = each => [each, ...(each.children ?? []).flatMap(flat)];
  function pairs(selector, kind) {
    const nodes = [...root.querySelectorAll(selector)];
    const live = outputs.flatMap(flat).filter(output => output[kind]);
    return nodes.length === live.length ? nodes.map((node, i) => [node, live[i]]) : [];
  }
  for (const [node, output] of pairs(".box", "children")) {
    node.key = output.id; // see drawBox
    output.node = node;
  }
  for (const [part, { id, control }] of pairs("[data-control]", "control"))
    if (isEqual(JSON.parse(part.dataset.control), control)) part.key = id;
  for (const [node] of pairs(".plot", "plot")) node.parentNode.key = "plot";
  for (const [node, output] of pairs(".widget", "model"))
    if (globalThis.modules[node.dataset.module] === output.module) adoptWidget(node, output, kernel);
}

function adoptWidget(node, output, kernel) {
  const { model: id, state } = output;
  if (isEqual(dataOf(node), state)) {
    output.node = node;
    node.parentNode.key = id;
    kernel.models[id] = node.model;
    delete node.model.startKernel;
    node.send = changes => kernel.send(id, changes);
    node.unsent.forEach(node.send);
    return;
  }
  // The other traits may hold parts of the recorded run, which is not this run.
  const changes = Object.assign({}, ...node.unsent);
  for (const name of ["more", "request"]) if (name in changes) kernel.models[id].set(name, changes[name]);
  kernel.models[id].save_changes();
}

function isEqual(a, b) {
  if (!(a instanceof Object && b instanceof Object)) return a === b;
  return Object.keys({ ...a, ...b }).every(name => isEqual(a[name], b[name]));
}
