// Lets a widget work however long its module takes to load.
//
// anywidget gives a module 2 s. It still draws a module that arrives later, but its model then drops every message
// from the kernel, for good. The picture would look healthy, and follow neither a slider nor a click.
//
// Such a model gets the message handler of ipywidgets back, and asks the kernel for the state that it has missed. The
// widget is drawn only after that, so its still picture stays until then (base.py).

const FAILED = "This picture could not be drawn. Reload the page, and run this cell again.";

const connections = new WeakMap(); // several cells may show one model

// `own` is the model of ipywidgets. The result is settled when the model is up to date.
async function connect(own) {
  try {
    await own._handle_comm_msg?.({ content: { data: {} } }); // a healthy model ignores a message without a method
  } catch {
    await reconnect(own);
  }
}

function reconnect(own) {
  const base = Object.getPrototypeOf(own.constructor.prototype);
  return new Promise(resolve => {
    own.comm.on_msg(async message => {
      await base._handle_comm_msg.call(own, message);
      if (message.content.data.state?._esm) resolve(); // only the whole state has the module
    });
    own.comm.send({ method: "request_state" }, {});
  });
}

// ipywidgets does not tell a screen reader that a slider's label is its name. A slider that appears after the last
// widget, such as that of a plotly chart, gets its name when the focus next moves.
function nameSliders() {
  for (const slider of document.querySelectorAll(":is(.mk-live, .widget-interact) .noUi-handle:not([aria-label])"))
    slider.setAttribute("aria-label", slider.closest(".widget-slider").querySelector("label").textContent);
  document.addEventListener("focusin", (globalThis.mkNameSliders ??= nameSliders)); // one for all widgets
}

async function renderInJupyter(widget, { model, el }) {
  try {
    const own = await model.widget_manager.get_model(model.get("_own_id")); // `model` is only a proxy
    if (!connections.has(own)) connections.set(own, connect(own));
    await connections.get(own);
    requestAnimationFrame(nameSliders);
    return widget.render({ model, el });
  } catch (error) {
    el.replaceChildren(Object.assign(document.createElement("p"), { className: "mk-failed", role: "alert" }));
    el.firstChild.textContent = `${FAILED} (${error})`;
    throw error;
  }
}

// A widget's default export, as viz/render/javascript.py gives it to a host. Only Jupyter connects a layout to a kernel.
export const whenConnected = widget => ({
  render: view => (view.model.get("layout")?.comm ? renderInJupyter(widget, view) : widget.render(view)),
});
