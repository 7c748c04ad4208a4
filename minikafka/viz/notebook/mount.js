// Show a widget on a page without Jupyter. An anywidget module needs only a small model.
//
// This is a plain script, not a module, because viz/render/page.py and the site write it into their own scripts.

/* exported mount, autoplay */

// `save` sends the reader's changes to a kernel, and `update` applies the kernel's changes.
function createModel(state, save = () => {}) {
  const listeners = {};
  let unsaved = {};
  function update(changes) {
    const changed = Object.keys(changes).filter(name => state[name] !== changes[name]);
    Object.assign(state, changes);
    for (const name of changed) listeners[`change:${name}`]?.forEach(listener => listener());
  }
  return {
    update,
    get: name => state[name],
    set(name, value) {
      if (state[name] === value) return;
      unsaved[name] = value;
      update({ [name]: value });
    },
    on: (event, listener) => {
      (listeners[event] ??= []).push(listener);
    },
    off: (event, listener) => {
      listeners[event] = listeners[event]?.filter(each => each !== listener);
    },
    save_changes() {
      if (Object.keys(unsaved).length) save(unsaved);
      unsaved = {};
    },
    send() {},
  };
}

const importedWidgets = new Map();

async function mount(source, state, el, model = createModel(state)) {
  if (!importedWidgets.has(source))
    importedWidgets.set(source, import(URL.createObjectURL(new Blob([source], { type: "text/javascript" }))));
  const widget = await importedWidgets.get(source);
  return { model, widget, remove: await widget.default.render({ model, el }) };
}

// Press play in the widget inside `root`, unless the reader prefers reduced motion.
function autoplay(root) {
  if (!matchMedia("(prefers-reduced-motion: reduce)").matches)
    root?.querySelector('.mk-play[aria-label="Play"]')?.click();
}
