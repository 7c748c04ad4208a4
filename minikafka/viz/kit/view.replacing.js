// `ipywidgets.interact` removes a view some frames before the next one is drawn. The old picture covers that gap.

const LONGEST_GAP_MS = 1500; // the function may have returned no view

// Call the result after each painting.
export function coverWhenReplaced(root) {
  let place;
  return () => {
    const output = root.closest(".widget-output");
    if (!output) return;
    if (!place) whenRemoved(root, output, () => cover(output, root, place));
    const outer = output.getBoundingClientRect();
    const { left, top, width } = root.getBoundingClientRect();
    place = { left: left - outer.left, top: top - outer.top, width, height: outer.height };
    const covers = output.querySelectorAll(".mk-cover");
    if (output.querySelectorAll(".mk-first[data-progress]").length >= covers.length) uncover(output, covers);
  };
}

function whenRemoved(root, output, act) {
  const watch = new MutationObserver(() => {
    if (output.contains(root)) return;
    watch.disconnect();
    act();
  });
  watch.observe(output, { childList: true, subtree: true });
}

function cover(output, root, { left, top, width, height }) {
  const copy = root.cloneNode(true);
  copy.classList.add("mk-cover");
  copy.inert = true;
  delete copy.dataset.progress;
  Object.assign(copy.style, { left: `${left}px`, top: `${top}px`, width: `${width}px` });
  Object.assign(output.style, { position: "relative", overflow: "clip", height: `${height}px` });
  output.append(copy);
  setTimeout(() => copy.isConnected && uncover(output, [copy]), LONGEST_GAP_MS);
}

function uncover(output, covers) {
  for (const each of covers) each.remove();
  if (covers.length) output.style.height = "";
}
