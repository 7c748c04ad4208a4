"""Widgets that load late or never, and whole chapters on a slow processor."""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Callable, Iterator
from importlib.metadata import version
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from packaging.version import Version

pytest.importorskip("playwright", reason="needs playwright")

from playwright.sync_api import expect

from tests.viz.theatre.visits import Reader

from .test_lab import EDIT, RAN, ROOT, SHOW, Session
from .test_sliders import SHOP
from .test_two_days import PANEL, Notebook, write

SETUP = f"""{SHOP}
from minikafka.lab.course.exercises.verdict import not_yet
from minikafka.viz import Theatre
from minikafka.viz.course.card import Card
from minikafka.viz.course.widget import Question
from minikafka.viz.render.plots import Chart
def bars(count):
    return Chart().add_bar(y=[1] * count)
"""
CHART = "LiveChart(bars, count=IntSlider(3))"
VIEW = "LiveChart(two, count=IntSlider(3))"
CARD = 'Card(Question(name="a", title="Which?", choices=["this"], actual="this"), [one(2)])'
VERDICT = 'not_yet("Look.", lambda: one(2))'
CHANGED = 'theatre = Theatre("failover")\ntheatre.title = "A later title"\ntheatre'

# Puts a statement in front of each widget's module.
PREFIX = """statement => {
  const create = URL.createObjectURL;
  window.released = new Promise(resolve => { window.release = resolve; });
  URL.createObjectURL = blob =>
    create(/javascript/.test(blob.type) ? new Blob([statement, blob], { type: blob.type }) : blob);
}"""
# The words that style sheets show in a cell.
ADVICE = """cell => [...cell.querySelectorAll(".mk-host, .jp-OutputArea-output")]
  .filter(node => node.offsetHeight)
  .map(node => getComputedStyle(node, "::before").content).join()"""

Open = Callable[..., Notebook]


@pytest.fixture
def opened(browser: Any, lab: str, lab_folder: Path) -> Iterator[Open]:
    """Opens a notebook with SETUP and the given cells."""
    notebooks = []

    def opened(*cells: str) -> Notebook:
        name = f"{uuid4().hex}.ipynb"
        write(lab_folder / name, SETUP, *cells)
        notebooks.append(Notebook(browser, lab.format(path=name)))
        return notebooks[-1]

    yield opened
    for notebook in notebooks:
        notebook.evaluate("await panel.sessionContext.shutdown()")
        notebook.page.close()


def copy_of(chapter: str, folder: Path) -> str:
    """The name of a new copy. JupyterLab saves an open notebook, which other tests would see."""
    name = f"{uuid4().hex}.ipynb"
    shutil.copy(ROOT / f"notebooks/{chapter}.ipynb", folder / name)
    return name


def run_all(notebook: Notebook) -> list[Any]:
    """The outputs of the cells after SETUP."""
    notebook.command("notebook:run-all-cells")
    cells = notebook.page.locator(".jp-NotebookPanel:visible .jp-CodeCell").all()
    return [each.locator(".jp-Cell-outputArea") for each in cells[1:]]


def wait_for_advice(cell: Any, words: str) -> None:
    has_words = f"cell => (({ADVICE})(cell) + cell.innerText).includes({json.dumps(words)})"
    cell.page.wait_for_function(has_words, arg=cell.element_handle())


@pytest.mark.release
def test_a_late_widget_keeps_its_still_picture_and_then_follows_the_kernel(opened: Open) -> None:
    notebook = opened(CHART, VIEW, CARD, VERDICT, CHANGED)
    notebook.page.evaluate(PREFIX, "await window.released;")
    chart, view, card, verdict, theatre = run_all(notebook)
    for cell in view, card, verdict, theatre:
        wait_for_advice(cell, "The live picture is loading")
        cell.locator(".mk-saved").first.wait_for()
    if Version(version("anywidget")) >= Version("0.9.18"):  # 0.9.16 still waits without a limit
        assert notebook.late, "anywidget has given up"
    notebook.shows(".bars .point", 3)
    view.locator(".noUi-handle").press("ArrowRight")
    chart.get_by_role("slider").press("ArrowRight")
    notebook.shows(".bars .point", 4)

    notebook.page.evaluate("release()")
    view.get_by_text("order 3").first.wait_for()
    chart.get_by_role("slider", name="count").wait_for()
    view.get_by_role("slider", name="count").press("ArrowRight")
    view.get_by_text("order 4").first.wait_for()
    card.get_by_role("button", name="this").click()
    for cell in card, verdict:
        cell.locator(".mk-first .mk-picture text").first.wait_for()
    theatre.get_by_role("heading", name="A later title").wait_for()
    reader = Reader(theatre.locator(".mk-theatre"))
    reader.click("broker 3")
    reader.choose("kill")
    reader.ends_with("Broker 3 is down")
    notebook.shows(".mk-saved", 0)
    assert notebook.complaints == []


@pytest.mark.release
def test_a_chart_survives_a_reload_and_the_end_of_its_kernel(opened: Open) -> None:
    notebook = opened(CHART)
    (chart,) = run_all(notebook)
    chart.get_by_role("slider").press("ArrowRight")
    notebook.shows(".bars .point", 4)
    notebook.command("docmanager:save")
    notebook.reload_with_kernel()
    notebook.shows(".bars .point", 4)
    chart.get_by_role("slider").press("ArrowRight")
    notebook.shows(".bars .point", 5)
    notebook.evaluate("await panel.sessionContext.restartKernel()")
    notebook.page.reload()
    chart.get_by_text("model not found").wait_for(state="attached")
    notebook.shows(".jp-RenderedPlotly", 1)
    assert "model not found" not in chart.inner_text() and "live" not in chart.evaluate(ADVICE)


@pytest.mark.release
def test_an_outdated_still_picture_does_not_return(opened: Open) -> None:
    notebook = opened(
        "box = two(2)\nbox", "if box.tooltip: box.children = [one(3)]\nbox.tooltip = 'a'"
    )
    box, _ = run_all(notebook)
    notebook.shows(".mk-widget", 2)
    notebook.page.evaluate(PREFIX, "await window.released;")
    notebook.run(2)
    wait_for_advice(box, "The live picture is loading")
    assert box.locator(".mk-saved").is_hidden()


@pytest.mark.release
def test_one_cell_that_runs_hides_no_stored_chart(browser: Any, lab: str, lab_folder: Path) -> None:
    notebook = Notebook(browser, lab.format(path=copy_of("04_the_producer", lab_folder)))
    notebook.evaluate("for (const cell of panel.content.model.cells) cell.trusted = true")
    notebook.page.evaluate(EDIT, ["def faster(", SETUP + CHART])
    notebook.command("notebook:run-cell")
    notebook.shows(".bars .point", 3)
    notebook.page.evaluate(SHOW, "def curve(")
    cell = notebook.page.locator(".jp-CodeCell", has_text="def curve(")
    cell.locator(".mk-before-live").wait_for(state="attached")
    cell.locator(".jp-RenderedPlotly").wait_for()
    notebook.page.close()


@pytest.mark.sample(where=lambda statement: statement.startswith("throw"))
@pytest.mark.parametrize(
    ("statement", "advice"),
    [
        ("throw new Error();", "reload the page and run this cell again"),
        ("function ResizeObserver() { throw '<b>no</b>'; }", "run this cell again. (<b>no</b>)"),
    ],
    ids=["loading", "drawing"],
)
def test_a_widget_that_fails_says_what_to_do(opened: Open, statement: str, advice: str) -> None:
    notebook = opened(VIEW, VERDICT)
    notebook.page.evaluate(PREFIX, statement)
    for cell in run_all(notebook):
        wait_for_advice(cell, advice)
        cell.locator(".mk-saved").wait_for()


@pytest.mark.release
@pytest.mark.parametrize("extension", ["anywidget", "@jupyter-widgets", "jupyterlab-plotly"])
def test_a_missing_extension_is_named(opened: Open, extension: str) -> None:
    is_plotly = "plotly" in extension
    notebook = opened(CHART) if is_plotly else opened(VIEW, CARD, VERDICT)
    notebook.page.route(f"**/extensions/{extension}/**", lambda route: route.abort())
    notebook.page.reload()
    notebook.wait_for_kernel()
    for cell in run_all(notebook):
        wait_for_advice(cell, "install plotly" if is_plotly else "version of anywidget")
        assert "javascript error" not in cell.inner_text()
        if not is_plotly:
            cell.locator(".mk-saved").first.wait_for()


SLOW_MS = 300_000
# The indexes of the cells that show a widget or a chart.
WITH_PICTURES = f"""[...{PANEL}.content.model.cells].flatMap((cell, index) =>
  cell.sharedModel.outputs?.some(it => /widget-view|plotly/.test(Object.keys(it.data ?? {{}})))
    ? [index] : [])"""
DRAWN = ":is(.mk-picture text, .mk-question, .js-plotly-plot .trace .point):visible"
AT_REST = "cell => !cell.querySelector(`.mk-first:not([data-progress='1'])`)"
WORDS = 'cell => [...cell.querySelectorAll("svg text, .mk-small")].map(it => it.textContent).join()'


@pytest.mark.release
@pytest.mark.parametrize("chapter", ["01_the_log", "04_the_producer", "09_groups"])
def test_after_run_all_every_picture_is_drawn_and_follows_its_control(
    browser: Any, lab: str, lab_folder: Path, chapter: str
) -> None:
    """The processor is six times slower, and nothing in the page is changed."""
    page = browser.new_page(viewport={"width": 1366, "height": 768})
    page.set_default_timeout(SLOW_MS)
    session = Session(page)
    page.goto(lab.format(path=copy_of(chapter, lab_folder)))
    page.get_by_text("Python 3 (ipykernel) | Idle").wait_for()
    page.context.new_cdp_session(page).send("Emulation.setCPUThrottlingRate", {"rate": 6})
    session.command("notebook:run-all-cells")
    page.wait_for_function(RAN)
    followed = 0
    for index in page.evaluate(WITH_PICTURES):
        cell = scroll_to_picture(page, index)
        expect(cell.locator(".mk-saved:visible, .mk-host:empty, .mk-failed")).to_have_count(
            0, timeout=SLOW_MS
        )
        for live in cell.locator(".mk-live").all():
            move_a_control(live)
            followed += 1
    assert followed == (lab_folder / f"src/{chapter}.py").read_text("utf-8").count("\nLiveChart(")
    assert session.complaints == []
    page.close()


def scroll_to_picture(page: Any, index: int) -> Any:
    """Scrolls repeatedly, because cells that are laid out late push this one out of the window."""
    cell = page.locator(f".jp-NotebookPanel:visible [data-windowed-list-index='{index}']")
    deadline = time.monotonic() + SLOW_MS / 1000
    while True:
        page.evaluate(f"{PANEL}.content.scrollToItem({index}, 'end')")
        page.wait_for_timeout(1_000)
        if cell.locator(DRAWN).count():
            return cell
        assert time.monotonic() < deadline, f"cell {index} shows no picture"


def move_a_control(live: Any) -> None:
    """Move the last control of a LiveChart, and wait for another picture."""
    live.page.wait_for_function(AT_REST, arg=live.element_handle())
    before = json.dumps(live.evaluate(WORDS))
    control = live.locator(".noUi-handle, .widget-dropdown select").last
    value = control.get_attribute("aria-valuenow")
    control.press("Home" if value and value == control.get_attribute("aria-valuemax") else "End")
    has_changed = f"cell => !['', {before}].includes(({WORDS})(cell))"
    live.page.wait_for_function(has_changed, arg=live.element_handle())
    live.locator(DRAWN).first.wait_for()
