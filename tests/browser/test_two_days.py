"""A notebook after its first run: reruns, a reload, a restart, and the next morning.

The server has none of our code, like a reader's own.
"""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import nbformat
import pytest

pytest.importorskip("playwright", reason="needs playwright")

from playwright.sync_api import expect

from bench.lab import jupyterlab
from tests.viz.theatre.visits import Reader

from .test_lab import ROOT, Session, wait_until

WAIT_MS = 60_000
PANEL = "window.jupyterapp.shell.currentWidget"
SETUP = """
import weakref
import minikafka as mk
from minikafka.lab import predict
from minikafka.viz import *
from minikafka.viz.workload.arrivals import Arrivals

def shop(sim):
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])
    sim.producer().send("orders", b"tea", key=b"bob")
    sim.run(2_000)

sim, runs = mk.Simulator(seed=7), weakref.WeakSet()
shop(sim)
"""
THEATRE = "theatre = Theatre(shop, at_ms=1_000)\nruns.add(theatre.sim)\ntheatre"
GROUP = 'GroupView([], seconds=3, protocols="eager")'
MICROSCOPE = 'Microscope({"linger_ms": 0}, arrivals=Arrivals(window_ms=10))'
QUESTION = 'predict("01.a", "Where?", ["left", "right"])'
VIEWS = [GROUP, MICROSCOPE, "LogStrip(sim.trace)"]
WIDGETS = [THEATRE, *VIEWS, QUESTION]
WIDGET_OUTPUTS = ".jp-OutputArea-output.lm-Panel"  # only ipywidgets draws an output as a panel
NOT_FOUND = "model not found"
HAVE_LOADED = f"""() => {{
  const outputs = [...document.querySelectorAll("{WIDGET_OUTPUTS}")];
  const hasLoaded = node => node.firstElementChild || node.textContent.includes("{NOT_FOUND}");
  return outputs.length && outputs.every(hasLoaded);
}}"""


class Notebook(Session):
    """A notebook in a window that is tall enough for all its cells."""

    def __init__(self, browser: Any, address: str) -> None:
        super().__init__(browser.new_page(viewport={"width": 1300, "height": 3800}))
        self.page.set_default_timeout(WAIT_MS)
        self.page.goto(address)
        self.wait_for_kernel()

    def wait_for_kernel(self) -> None:
        self.page.get_by_text("Python 3 (ipykernel) | Idle").wait_for()

    def reload_with_kernel(self) -> None:
        """Reload the page, and do it again if ipywidgets has missed a widget, as the manual says.

        ipywidgets looks for a widget every 100 ms, for 2 s. If the kernel's widgets all arrive
        during the last pause, it does not look again. On a busy machine, that pause is long.
        """
        for _ in range(4):
            self.page.reload()
            self.page.wait_for_function(HAVE_LOADED)
            if not self.page.locator(WIDGET_OUTPUTS, has_text=NOT_FOUND).count():
                return
        pytest.fail("the kernel's widgets were not found after any of four reloads")

    def evaluate(self, code: str) -> Any:
        return self.page.evaluate(f"async () => {{ const panel = {PANEL}; {code} }}")

    def run(self, cell: int) -> None:
        self.evaluate(f"panel.content.activeCellIndex = {cell}")
        self.command("notebook:run-cell")

    def shows(self, selector: str, count: int) -> None:
        expect(self.page.locator(f"{selector} >> visible=true")).to_have_count(
            count, timeout=WAIT_MS
        )

    def kill_the_broker(self) -> None:
        reader = Reader(self.page.locator(".mk-theatre").first)
        reader.widget.press("Home")
        reader.click("broker 1")
        reader.menu.get_by_role("button", name="kill").click()


def write(path: Path, *cells: str) -> None:
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(each) for each in cells])
    notebook.metadata.kernelspec = {"name": "python3", "display_name": "Python 3 (ipykernel)"}
    nbformat.write(notebook, path)


@pytest.mark.release
def test_a_card_says_if_a_restart_has_kept_its_answer_from_being_saved(
    browser: Any, tmp_path: Path
) -> None:
    progress = tmp_path / "progress.json"

    def saved_answer(name: str) -> str:
        return str(json.loads(progress.read_text())["predictions"][name].get("answer", ""))

    cards = [f'ask("04.{name}")' for name in ("careful", "outage")]
    write(tmp_path / "cards.ipynb", "from minikafka.lab import ask", *cards)
    with jupyterlab(tmp_path, tmp_path, MINIKAFKA_PROGRESS=str(progress)) as address:
        notebook = Notebook(browser, address.format(path="cards.ipynb"))
        before, after = (notebook.page.locator(".mk-question").nth(n) for n in range(2))
        notebook.command("notebook:run-all-cells")
        before.get_by_role("button", name="6", exact=True).click()
        wait_until(lambda: saved_answer("04.careful") == "6")

        notebook.evaluate("await panel.sessionContext.restartKernel()")
        after.get_by_role("button", name="0", exact=True).click()
        after.get_by_text("Your answer is not saved").wait_for()
        expect(after).to_contain_text("run the cells up to this one again")
        expect(before.locator(".mk-unsaved")).to_be_empty()
        assert saved_answer("04.outage") == ""

        notebook.wait_for_kernel()
        notebook.command("notebook:run-all-cells")
        wait_until(lambda: saved_answer("04.outage") == "0")
        expect(after).to_contain_text("That is right")
        expect(after.locator(".mk-unsaved")).to_be_empty()
        notebook.page.close()


@pytest.mark.release
def test_a_notebook_lives_through_two_days(browser: Any, tmp_path: Path) -> None:
    progress = tmp_path / "progress.json"
    own = {
        "JUPYTER_CONFIG_PATH": str(ROOT / "minikafka/lab/course/jupyter"),
        "MINIKAFKA_PROGRESS": str(progress),
    }
    cells = [SETUP, *WIDGETS, "len(runs)"]
    write(tmp_path / "mine.ipynb", *cells)
    with jupyterlab(tmp_path, tmp_path, **own) as address:
        notebook = Notebook(browser, address.format(path="mine.ipynb"))
        page, theatre = notebook.page, notebook.page.locator(".mk-theatre")
        notebook.command("notebook:run-all-cells")
        notebook.shows(".mk-widget", len(WIDGETS))
        notebook.shows(".mk-saved", 0)

        # Running a cell again releases its simulators. IPython keeps the last three results.
        for _ in range(30):
            notebook.run(1)
        notebook.run(6)
        expect(page.locator(".jp-OutputArea-output").last).to_have_text(re.compile(r"^[1-5]\s*$"))

        # After a reload, the kernel still responds.
        notebook.command("docmanager:save")
        notebook.reload_with_kernel()
        notebook.shows(".mk-widget", len(WIDGETS))
        notebook.shows(".mk-saved", 0)
        notebook.kill_the_broker()
        theatre.get_by_text("kill broker-1").wait_for()
        assert notebook.complaints == []

        # The kernel restarts while the theatre waits for it.
        Reader(theatre).undo()
        deaf = json.dumps({"code": "theatre.unobserve_all('request')"})
        notebook.evaluate(f"await panel.sessionContext.session.kernel.requestExecute({deaf}).done")
        notebook.kill_the_broker()
        theatre.get_by_text("The story runs again …").wait_for()
        notebook.evaluate("await panel.sessionContext.restartKernel()")
        notebook.shows(".mk-ended", len(WIDGETS))
        Reader(theatre).says("This is a recording.")
        for widget in page.locator(".mk-first").all():
            widget.press("Home")
            widget.get_by_role("button", name=re.compile("^[Pp]lay$")).click()
            expect(widget.locator(".mk-track input")).not_to_have_value("0", timeout=WAIT_MS)
            widget.press("End")
        page.get_by_role("radio", name="left").press("Space")

        # Running the cells makes them live again, and saves the answer that was given meanwhile.
        notebook.command("notebook:run-all-cells")
        theatre.get_by_text("Click a node or a link to break it.").wait_for()
        notebook.shows(".mk-ended", 0)
        wait_until(lambda: progress.exists() and "left" in progress.read_text())
        notebook.command("docmanager:save")
        page.close()

    # The next morning. A colleague opens a copy, which is not trusted.
    saved = json.loads((tmp_path / "mine.ipynb").read_bytes())
    saved["cells"][0]["source"] = "# changed"
    (tmp_path / "theirs.ipynb").write_text(json.dumps(saved))
    with jupyterlab(tmp_path, tmp_path, **own) as address:
        notebook = Notebook(browser, address.format(path="mine.ipynb"))
        for name in ("mine.ipynb", "theirs.ipynb"):
            notebook.command("docmanager:open", path=name)
            notebook.wait_for_kernel()
            notebook.shows(".mk-saved img", len(WIDGETS))
            for image in notebook.page.locator(".mk-saved img >> visible=true").all():
                expect(image).to_have_js_property("naturalWidth", 720)
            assert not re.search("model not found|Loading widget", notebook.page.inner_text("body"))
        notebook.page.close()


@pytest.mark.release
def test_without_quickjs_widgets_are_live(browser: Any, lab: str, lab_folder: Path) -> None:
    segments = 'SegmentBrowser("orders-0", files=broker.files)'
    setup = SETUP.replace("sim.broker()", "global broker; broker = sim.broker()")
    cells = [f'import sys; sys.modules["quickjs"] = None{setup}', segments, THEATRE, QUESTION]
    write(lab_folder / "plain.ipynb", *cells)
    notebook = Notebook(browser, lab.format(path="plain.ipynb"))
    notebook.command("notebook:run-all-cells")
    notebook.shows(".mk-widget", 3)
    notebook.shows(".mk-saved", 0)
    notebook.kill_the_broker()
    notebook.page.get_by_text("kill broker-1").wait_for()
    assert notebook.complaints == []
    notebook.page.close()
