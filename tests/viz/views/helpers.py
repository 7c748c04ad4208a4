"""What the tests of all views share. Import the fixture `show` into a test file."""

import re
from itertools import combinations

import pytest
from playwright.sync_api import expect

from minikafka.viz.render.page import MOUNT, own_state
from tests.viz.javascript import evaluated

CONNECT = """async ([source, state]) => {
  globalThis.model = createModel(state, async changes => model.update(await kernel(changes)));
  await mount(source, state, document.querySelector("main"), model);
}"""


@pytest.fixture
def show(browser):
    """Opens a widget at 840 px. Its Python object answers as a kernel would, if it `is_live`."""
    page, errors = browser.new_page(viewport={"width": 1280, "height": 720}), []
    page.on("pageerror", errors.append)

    def opened(widget, is_live=True):
        def kernel(changes):
            before = own_state(widget.get_state(list(widget.keys)))
            widget.set_state(changes if is_live else {})
            after = own_state(widget.get_state(list(widget.keys)))
            return {
                name: value
                for name, value in after.items()
                if name not in changes and (name not in before or value != before[name])
            }

        page.set_content(f"<style>{widget._css}</style><main style='width:840px'></main>")
        page.expose_function("kernel", kernel)
        page.add_script_tag(content=MOUNT)
        page.evaluate(CONNECT, [str(widget._esm), own_state(widget.get_state())])
        page.locator(".mk-picture text").first.wait_for()
        return page

    yield opened
    page.close()
    assert not errors


STALL = r"(waited|got nothing from|unable to) .*(because|unexplained)"
"""Matches a sentence about a stall."""


def own_text(view):
    """A view's text without its leading sentence about a client that has stalled."""
    return view.text().removeprefix(view.stalled.get("last", "")).lstrip()


def says(page, words):
    expect(page.locator(".mk-now")).to_contain_text(words, timeout=30_000)


def click(page, name):
    page.get_by_role("button", name=name).click()


FRAMES = """({ state, width }) => filmOf(state).steps.flatMap((step, position, steps) => {
  if (!step.sentence) return [];
  const moving = still({ ...state, width, position: Math.min(position + 0.5, steps.length - 1) });
  const { shapes } = still({ ...state, width, position });
  const isLabel = ({ tag, attributes }) => tag === "text" && !attributes.stroke;
  const isPassing = it => it.attributes.opacity === 0.97; // a message of Replication or Failover
  const labels = shapes.filter(it => isLabel(it) && !isPassing(it)).map(it => {
    const { x, y, "font-size": size, "font-weight": bold, "text-anchor": anchor } = it.attributes;
    const wide = textWidth(it.text, size, bold);
    const left = x - wide * ({ middle: 0.5, end: 1 }[anchor] ?? 0);
    return [it.text, left, y - 0.75 * size, left + wide, y + 0.15 * size];
  });
  const drawn = [...shapes, ...moving.shapes].map(it => [it.text, Object.values(it.attributes)]);
  return [{ ...step, labels, drawn: drawn.join() }];
})"""


def steps_of(view, width=810):
    """Each step that has a sentence, with its "labels". They must fit, and must not overlap."""
    steps = evaluated(view.files, FRAMES, state=view._shown, width=width)
    for step in steps:
        assert not re.search("NaN|undefined|Infinity", step.pop("drawn")), step["sentence"]
        for text, left, _, right, _ in step["labels"]:
            assert left >= -2 and right <= width + 2, f"{text!r} leaves the picture"
        for a, b in combinations(step["labels"], 2):
            overlap = min(a[3], b[3]) - max(a[1], b[1]), min(a[4], b[4]) - max(a[2], b[2])
            assert min(overlap) <= 1, f"{a[0]!r} overlaps {b[0]!r}: {step['sentence']}"
        step["labels"] = [text for text, *_ in step["labels"]]
    return steps
