"""Views in JupyterLab: under sliders, side by side, and on a chapter's first screen."""

import nbformat
import pytest

from minikafka.lab.course.chapters import CHAPTERS
from tests.viz.views.test_own_view import SOURCES

from .test_lab import EDIT, opened_and_run

SHOP = """import minikafka as mk
from ipywidgets import HBox, IntSlider, interact
from minikafka.lab import LiveChart
from minikafka.viz import Offsets
def one(count):
    sim = mk.Simulator(seed=7)
    sim.broker()
    shop = sim.producer()
    for number in range(count):
        shop.send("orders", b"order %d" % number).result()
    return Offsets(sim)
def two(count):
    return HBox([one(1), one(count)])
"""
UNDER_SLIDERS = {
    f"{way} {draw}": f"{way}({draw}, count=IntSlider(3)){';' * (way == 'interact')}"
    for draw in ("one", "two")
    for way in ("interact", "LiveChart")
}
# Notes the cell's height and the places of its pictures in every frame.
WATCH = """cell => {
  window.seen = new Set();
  (function look() {
    const pictures = [...cell.querySelectorAll(".mk-first:has(.mk-picture text)")];
    const places = pictures.map(it => Math.round(it.getBoundingClientRect().left));
    seen.add(`${cell.offsetHeight} px, at ${[...new Set(places)].sort()}`);
    requestAnimationFrame(look);
  })();
}"""
COUNT = """import gc
gc.collect()
print(sum(type(each) is mk.Simulator for each in gc.get_objects()), "simulators live")"""


@pytest.fixture(scope="module")
def session(browser, lab, lab_folder):
    cells = [nbformat.v4.new_code_cell(code) for code in ("# shown", "# counted", SHOP)]
    kernel = {"kernelspec": {"name": "python3", "display_name": "Python 3 (ipykernel)"}}
    notebook = nbformat.v4.new_notebook(cells=cells, metadata=kernel)
    nbformat.write(notebook, lab_folder / "sliders.ipynb")
    session = opened_and_run(browser, lab, "sliders.ipynb")
    yield session
    session.page.close()


def run(session, mark, code):
    session.page.evaluate(EDIT, [mark, f"{mark}\n{code}"])
    session.command("notebook:run-cell")
    return session.page.locator(".jp-CodeCell", has_text=mark).locator(".jp-OutputArea").first


def assert_side_by_side(cell):
    left, right = (each.bounding_box() for each in cell.locator(".mk-first").all())
    assert left["y"] == right["y"] and left["x"] + left["width"] <= right["x"]
    assert min(left["width"], right["width"]) > 350


@pytest.mark.parametrize("name", UNDER_SLIDERS)
def test_a_view_follows_its_slider_without_a_gap_and_is_freed(session, name):
    cell = run(session, "# shown", UNDER_SLIDERS[name])
    cell.get_by_text("order 2").first.wait_for()
    alive = run(session, "# counted", COUNT).get_by_text("simulators live").inner_text()
    cell.evaluate(WATCH)
    for key, state in [("ArrowRight", "visible"), ("ArrowLeft", "detached")] * 2:
        cell.get_by_role("slider", name="count").press(key)
        cell.get_by_text("order 3").first.wait_for(state=state)
        cell.locator(".mk-cover").first.wait_for(state="detached")
    assert len(seen := session.page.evaluate("[...seen]")) == 1, seen
    assert run(session, "# counted", COUNT).get_by_text("simulators live").inner_text() == alive


def test_two_views_stand_side_by_side_and_are_saved(session):
    cell = run(session, "# shown", "two(3)")
    for words in "order 0", "order 2":
        cell.get_by_text(words).first.wait_for()
    assert_side_by_side(cell)
    saved = cell.locator(".mk-saved")
    assert saved.is_hidden() and saved.locator("img[alt^='Offsets(']").count() == 2


@pytest.mark.release
@pytest.mark.parametrize("number", ["02", "04", "05", "06", "07", "08", "09"])
def test_a_chapters_first_screen_has_its_whole_view(browser, lab, number):
    page = browser.new_page(viewport={"width": 1366, "height": 768})
    page.goto(lab.format(path=next(it.file for it in CHAPTERS if it.file.startswith(number))))
    page.get_by_text("Python 3 (ipykernel) | Idle").wait_for(timeout=60_000)
    panel = page.locator(".jp-NotebookPanel:visible")
    panel.locator(".jp-CodeCell .cm-content").first.click()
    page.keyboard.press("Control+Enter")
    panel.locator(".mk-first .mk-picture text").first.wait_for(timeout=60_000)
    screen = panel.locator(".jp-WindowedPanel-outer")
    screen.evaluate("node => node.scrollTo(0, 0)")
    view, room = panel.locator(".mk-first").bounding_box(), screen.bounding_box()
    assert view["y"] + view["height"] <= room["y"] + room["height"]
    page.close()


def test_a_view_of_your_own_has_a_slider_and_follows_an_edit(session, lab_folder):
    script = lab_folder / "sizes.js"
    script.write_text(SOURCES["js"], encoding="utf-8")
    cell = run(session, "# shown", f"{SOURCES['py']}\nSizes()")
    live = cell.locator(".mk-first")
    live.get_by_text("orders-2: 3").wait_for()
    assert cell.locator(".mk-saved img").get_attribute("alt") == "Sizes('How long is each log?')"
    live.get_by_role("slider", name="Time").press("Home")
    live.get_by_text("The logs are empty.").wait_for()

    script.write_text(SOURCES["js"].replace("grows to", "rises to"), encoding="utf-8")
    cell = run(
        session, "# shown", "LiveChart(lambda count: Sizes(one(count).sim), count=IntSlider(3))"
    )
    cell.locator(".mk-first").get_by_text("orders-0 rises to offset 3.").wait_for()
    cell.get_by_role("slider", name="count").press("ArrowRight")
    cell.locator(".mk-first").get_by_text("orders-0 rises to offset 4.").wait_for()
