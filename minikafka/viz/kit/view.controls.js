// The controls of the views, besides `button`. `value()` reads a control's value from the view, and
// `choose(value)` changes it. View calls each control's `show()` when it paints.

import { button, element } from "./drawing.js";

// A slider with a few `stops`. It calls `choose` while it is dragged.
export function slider({ stops, wordsOf, value, choose }) {
  const range = element("input", { type: "range", max: stops.length - 1 });
  const words = element("span");
  range.addEventListener("input", () => choose(stops[range.value]));

  function show() {
    range.value = stops.indexOf(value());
    words.textContent = wordsOf(value());
    range.setAttribute("aria-valuetext", words.textContent);
  }
  return Object.assign(element("label", {}, words, range), { show });
}

// One of a few `options`, which are [value, words]. The arrow keys move between them.
export function choice({ name, options, value, choose }) {
  const buttons = options.map(([each, words]) => button(words, () => choose(each), { role: "radio" }));
  const group = element("span", { class: "mk-options", role: "radiogroup", "aria-label": name }, name, ...buttons);
  group.addEventListener("keydown", event => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!by) return;
    const next = buttons.at((buttons.indexOf(event.target) + by) % buttons.length);
    event.preventDefault();
    event.stopPropagation();
    next.focus();
    next.click();
  });

  function show() {
    options.forEach(([each], i) => {
      buttons[i].setAttribute("aria-checked", each === value());
      buttons[i].tabIndex = each === value() ? 0 : -1;
    });
  }
  return Object.assign(group, { show });
}
