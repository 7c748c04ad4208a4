// Rows of buttons that act at once or never. buttons.py explains the two ways of a click.

import { button, element } from "../kit/drawing.js";
import { hasKernelEnded } from "../kit/frame.js";

const CHECK_MS = 500; // Jupyter tells a widget nothing about its kernel
const NO_KERNEL = "The buttons need their kernel. If it has restarted, run all cells again.";
const NO_SUBSHELL = "Disabled while a cell runs: no kernel subshell is available.";

// A comm whose messages reach the kernel while a cell runs, or nothing. It is never closed, because JupyterLab would
// delete its subshell, and ipykernel would still give that subshell the messages for the widgets that it has created.
async function openOnSubshell(kernel) {
  if (!kernel?.supportsSubshells) return;
  const comm = kernel.createComm("minikafka.buttons");
  comm.commsOverSubshells = "perCommTarget";
  await comm.subshellStarted;
  if (!comm.subshellId) return;
  comm.open();
  return comm;
}

function render({ model, el }) {
  const kernel = model.widget_manager?.kernel;
  const [address, status] = [element("span"), element("span", { role: "status" })];
  const root = element("div", { class: "mk mk-widget mk-buttons" });
  let comm, layout;

  function obstacle() {
    // JupyterLab would send a click after it has reconnected.
    if (hasKernelEnded(model) || (kernel?.connectionStatus ?? "connected") !== "connected") return NO_KERNEL;
    return comm?.subshellId || model.get("ticket") ? "" : NO_SUBSHELL;
  }

  function onClick({ currentTarget: node, detail: clicks }) {
    paint();
    // The second half of a double click could hit "restart" where the first has hit "kill".
    if (node.ariaDisabled === "true" || clicks > 1) return;
    const click = { id: model.get("_own_id"), text: node.textContent, ticket: model.get("ticket") };
    (comm?.subshellId ? comm : model).send(click);
  }

  // The buttons stay in place, so that they keep the focus.
  function paint() {
    const rows = model.get("rows").map(row => row.filter(([text]) => text));
    const shape = rows.map(row => row.length).join();
    if (shape !== layout) {
      const lines = rows.map(row => element("div", {}, ...row.map(() => button("", onClick))));
      lines.at(-1).append(address, status);
      root.replaceChildren(...lines);
      layout = shape;
    }
    const why = obstacle();
    const nodes = root.querySelectorAll("button");
    rows.flat().forEach(([text, isEnabled], i) => {
      write(nodes[i], text);
      nodes[i].setAttribute("aria-disabled", Boolean(why) || !isEnabled);
    });
    write(address, model.get("caption"));
    write(status, why || model.get("status"));
  }

  for (const name of ["rows", "caption", "status", "ticket"]) model.on(`change:${name}`, paint);
  const timer = setInterval(paint, CHECK_MS);
  openOnSubshell(kernel).then(opened => (comm = opened));
  paint();
  el.append(root);
  return () => clearInterval(timer);
}

// An unchanged text keeps the reader's selection, and a screen reader does not repeat it.
function write(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

export default { render };
