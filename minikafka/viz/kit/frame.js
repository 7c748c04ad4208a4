// The frame that the widgets share: the picture and its play bar fit on one screen, and the rest is
// collapsible.
//
//     ┌ title · settings ─────────────┬────────────┐
//     │ picture                       │ ▾ Look for │    In a narrow widget, the side moves
//     │ play bar                      │ ▸ Legend   │    below the main column.
//     │ current event, more controls  │            │
//     └ caption · keys ───────────────┴────────────┘

import { element, isBrief, runsCell } from "./drawing.js";
import { callOuts } from "./glyphs.js";

// The tallest picture that fits into 600 px together with its padding and the play bar.
export const FRAME_PICTURE_PX = 530;
// Before "more", the whole widget fits into 560 px: title, picture, play bar and a sentence of two lines.
const BRIEF_PICTURE_PX = 410;
export const pictureRoom = root => (isBrief(root) ? BRIEF_PICTURE_PX : FRAME_PICTURE_PX);

export const frameBody = (side, ...parts) =>
  element("div", { class: "mk-body" }, element("div", { class: "mk-column" }, ...parts), side);

const KERNEL_CHECK_MS = 500;
const KERNEL_WAIT_MS = 8000;
const KERNEL_ENDED =
  "The kernel has stopped or restarted, so this is a recording. To make it live, run the cells up to this one again.";
const KERNEL_SILENT =
  "The kernel has not responded yet. It may be busy. If it has restarted, run the cells up to this one again.";

// The course's website starts Python when a control first needs it, and then delivers the last request.
export const canStartKernel = model => Boolean(model.startKernel);

// Call this with each request. The result is a timer. The website needs no `warn`, because it shows its own progress.
export function waitForKernel(model, warn) {
  model.startKernel?.();
  return setTimeout(() => canStartKernel(model) || warn(KERNEL_SILENT), KERNEL_WAIT_MS);
}

// Whether Jupyter has lost this widget's kernel. anywidget hides the connection of its own model, but
// the layout's model has a connection to the same kernel.
export function hasKernelEnded(model) {
  const layout = model.get("layout");
  return layout?.comm_live === false || Boolean(layout?.comm?.jsServicesComm?.isDisposed);
}

// A widget's module as anywidget expects it. When the kernel ends, the widget says so, and its
// `onKernelEnd` is called.
export const renderer = create => ({
  render({ model, el }) {
    const widget = create(model, el);
    const timer =
      model.get("layout") &&
      setInterval(() => {
        if (!hasKernelEnded(model)) return;
        clearInterval(timer);
        el.querySelector("header").after(element("p", { class: "mk-ended", role: "status" }, KERNEL_ENDED));
        widget.onKernelEnd?.();
      }, KERNEL_CHECK_MS);
    return () => {
      clearInterval(timer);
      widget.remove();
    };
  },
});

// A collapsible section that the reader toggles by clicking its title.
export function foldingSection(title, isOpen, ...parts) {
  const summary = element("summary", {}, element("h3", {}, title));
  summary.addEventListener("keydown", event => {
    // Space and Enter toggle the section, not playback
    if ([" ", "Enter"].includes(event.key) && !runsCell(event)) event.stopPropagation();
  });
  return element("details", { class: "mk-folding", open: isOpen ? "" : null }, summary, ...parts);
}

// "Look for": sentences about the run, with the same labels as the call-outs in the picture.
// Folding the list hides the call-outs too, so `redraw` is called on each toggle.
export class LookForSection {
  constructor(redraw, signs = "123456789") {
    this.signs = signs;
    this.list = element("ol", { class: "mk-look" });
    this.node = foldingSection("Look for", true, this.list);
    this.node.addEventListener("toggle", redraw);
  }

  // `looks` holds [anchor, first words, the rest]. Adds a call-out for each anchor that exists in the
  // picture.
  show(looks, picture) {
    if (this.node.open && !isBrief(this.node))
      callOuts(
        picture,
        looks.map(([anchor]) => anchor),
        this.signs,
      );
    const rows = looks.map(([anchor, first, rest]) => [anchor in picture.anchors, first, rest]),
      key = rows.join();
    if (key === this.shown) return;
    this.shown = key;
    this.node.hidden = !rows.length;
    this.list.replaceChildren(
      ...rows.map(([isDrawn, first, rest], i) =>
        element(
          "li",
          { class: isDrawn ? "mk-here" : null },
          element("span", { class: "mk-disc" }, this.signs[i]),
          element("span", {}, element("b", {}, first), ` ${rest}`),
        ),
      ),
    );
  }
}
