"""The course in JupyterLab: interaction between widgets and notebooks, and saved state.

tests/viz covers widgets in isolation, where a page opens in a second. tests/bench/test_widgets.py
covers sliders that call the simulator in JupyterLab.
"""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from minikafka.lab.course import notebook_copies
from minikafka.lab.course.build_kafka.kafka import our_code
from tests import waiting
from tests.viz.theatre.visits import Reader, break_the_quorum

ROOT = Path(__file__).parent.parent.parent
INSIDE = re.compile(r"((https?|wss?)://(127\.0\.0\.1|localhost)[:/]|data:|blob:|about:)")
LATE = "[anywidget] Failed to initialize model."
"""anywidget logs this after 2 s. test_slow_laptop.py shows that such a widget works."""
CHAPTER = "00_the_whole_game.ipynb"
THEATRE = """from minikafka.viz import Theatre
Theatre("election", seed=82, view="raft")"""


class Session:
    """An open notebook, with its page's errors and network requests."""

    def __init__(self, page: Any) -> None:
        self.page = page
        self.complaints: list[str] = []
        self.late: list[str] = []
        self.outside: list[str] = []
        page.on("request", self._requested)
        page.on("pageerror", lambda error: self._complain(str(error)))
        page.on("console", self._said)

    def _requested(self, request: Any) -> None:
        if not INSIDE.match(request.url):
            self.outside.append(request.url)

    def _said(self, message: Any) -> None:
        if message.type == "error":
            self._complain(message.text)

    def _complain(self, text: str) -> None:
        (self.late if LATE in text else self.complaints).append(text)

    def command(self, name: str, **arguments: str) -> None:
        self.page.evaluate(
            "async ([name, args]) => { await window.jupyterapp.commands.execute(name, args); }",
            [name, arguments],
        )


@pytest.fixture(scope="module")
def session(browser: Any, lab: str) -> Iterator[Session]:
    """Chapter 00, opened and run to its end."""
    session = opened_and_run(browser, lab, CHAPTER)
    yield session
    session.page.close()


def test_code_cells_have_the_line_numbers_that_errors_quote(session: Session) -> None:
    assert session.page.locator(".jp-CodeCell .cm-lineNumbers").count() > 0


def opened_and_run(browser: Any, lab: str, chapter: str, slowdown: int = 1) -> Session:
    """The `slowdown` of the browser begins once JupyterLab has loaded, which is slow enough."""
    page = browser.new_page(viewport={"width": 1440, "height": 1100})
    session = Session(page)
    page.goto(lab.format(path=chapter))
    page.wait_for_selector(".jp-NotebookPanel .jp-Cell", timeout=60_000)
    page.get_by_text("Python 3 (ipykernel) | Idle").wait_for(timeout=60_000)
    page.context.new_cdp_session(page).send("Emulation.setCPUThrottlingRate", {"rate": slowdown})
    session.command("notebook:run-all-cells")  # on a busy machine the menu closes again
    page.wait_for_function(RAN, timeout=120_000)
    return session


def test_make_lab_opens_the_contents_page_and_nothing_in_front_of_it(
    browser: Any, tmp_path: Path
) -> None:
    """Uses the printed URL and the settings of a first-time user."""
    private = {
        name: str(tmp_path / name)
        for name in ("JUPYTERLAB_SETTINGS_DIR", "JUPYTER_CONFIG_DIR", "JUPYTER_DATA_DIR", "HOME")
    }
    log = tmp_path / "lab.log"
    with log.open("w") as output:
        make = subprocess.Popen(
            ["make", "lab", "ARGS=--no-browser --ip=127.0.0.1"],
            cwd=ROOT,
            env={**os.environ, **private},
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
    try:
        deadline = time.monotonic() + 60
        while not (found := re.search(r"http://127\.0\.0\.1:\S+token=\w+", log.read_text())):
            assert make.poll() is None and time.monotonic() < deadline, log.read_text()
            time.sleep(0.1)
        page = browser.new_page(viewport={"width": 1440, "height": 1100})
        session = Session(page)
        page.goto(found.group())
        page.get_by_role("heading", name="Learn Kafka by running it").wait_for(timeout=60_000)
        page.get_by_text("Python 3 (ipykernel) | Idle").wait_for(timeout=60_000)
        assert page.locator(".Toastify__toast").count() == 0
        # The opening works before any cell has run.
        page.get_by_role("button", name="kill the leader").click(timeout=60_000)
        page.locator(".mk-now", has_text="killed").wait_for(timeout=60_000)
        page.get_by_role("link", name="00 · The whole game").first.click()
        page.get_by_role("heading", name="How do I write a record?").wait_for(timeout=60_000)
        assert session.outside == []
        page.close()
    finally:
        os.killpg(make.pid, signal.SIGKILL)
        make.wait()


# Every code cell has its number, and none is running.
RAN = """() => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  const code = [...notebook.model.cells].filter(cell => cell.type === "code");
  return code.every(cell => cell.executionCount !== null && cell.executionState !== "running");
}"""


@pytest.fixture
def view(session: Session) -> Any:
    return first_view(session)


def first_view(session: Session) -> Any:
    """The chapter's built-in view of offsets. JupyterLab draws only the cells near the screen."""
    session.page.evaluate(SHOW, "Offsets(")
    view = session.page.locator(".mk-first:has(.mk-send)")
    view.wait_for(timeout=20_000)
    view.scroll_into_view_if_needed()
    view.locator(".mk-picture text").first.wait_for(timeout=20_000)
    return view


SHOW = """async widget => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  const cells = [...notebook.model.cells];
  const index = cells.findIndex(cell => cell.sharedModel.source.includes(widget));
  await notebook.scrollToItem(index, "center");
}"""


def progress(view: Any) -> float:
    """How far the replay is, after pending drawing has finished."""
    view.evaluate(DRAWN)
    return float(view.get_attribute("data-progress"))


DRAWN = """() => new Promise(drawn =>
  requestAnimationFrame(() => requestAnimationFrame(drawn)))"""


def test_every_cell_ran_without_an_error(session: Session) -> None:
    errors = session.page.evaluate(
        """() => [...window.jupyterapp.shell.currentWidget.content.model.cells]
            .filter(cell => cell.type === "code")
            .flatMap(cell => cell.sharedModel.outputs)
            .filter(output => output.output_type === "error")"""
    )
    assert not errors


def assert_closed(card: Any) -> None:
    """Chapter 00's card shows its question and its choices, and nothing else."""
    card.get_by_role("button", name="Skip").wait_for(timeout=60_000)
    # A browser gives no text for a cell that it has not drawn, such as one outside the screen.
    card.scroll_into_view_if_needed()
    card.page.wait_for_function("node => node.innerText", arg=card.element_handle())
    question = "Billing has read all four records. How many does audit get?"
    assert (
        card.inner_text().split() == f"PREDICT {question} 0 1 4 Skip, and show the answer".split()
    )


def assert_open(card: Any, verdict: str) -> None:
    for text in verdict, "Reading removes nothing", "audit read 4 records":
        card.get_by_text(text).wait_for(timeout=60_000)


def test_a_card_opens_with_its_answer_and_says_the_same_after_a_second_run(
    session: Session, progress_file: Path
) -> None:
    page = session.page
    page.evaluate(SHOW, "ask(")
    card = page.locator(".mk-card")
    assert_closed(card)
    assert page.locator(".mk-saved:visible details").count() == 0
    card.get_by_role("button", name="0", exact=True).press("Enter")
    assert_open(card, "✗ You predicted 0. The answer: 4.")
    kept = {"actual": "4", "within": 0, "choices": ["0", "1", "4"], "answer": "0"}
    wait_until(lambda: json.loads(progress_file.read_text())["predictions"]["00.audit"] == kept)
    first = card.element_handle()
    page.keyboard.press("Control+Enter")
    first.wait_for_element_state("hidden")
    assert_open(card, "✗ You predicted 0. The answer: 4.")
    card.get_by_role("button", name="Ask again").click()
    assert_closed(card)
    card.get_by_role("button", name="4", exact=True).click()
    assert_open(card, "✓ You predicted 4. That is right.")


def test_an_exercise_is_your_turn_until_its_cell_changes(session: Session) -> None:
    page = session.page
    page.evaluate(SHOW, 'check("00.1"')
    page.locator(".mk-verdict", has_text="Your turn").wait_for()
    page.evaluate(EDIT, ['check("00.1"', 'check("00.1", (..., 4, 6))'])  # it gets the same hint
    session.command("notebook:run-cell")
    page.locator(".mk-verdict", has_text="✗ not yet").wait_for()


def test_keys_belong_to_the_view_and_not_to_the_notebook(session: Session, view: Any) -> None:
    cells = session.page.evaluate(
        "() => window.jupyterapp.shell.currentWidget.content.model.cells.length"
    )
    view.focus()
    view.press("Home")
    assert progress(view) == 0
    view.press("ArrowRight")
    assert progress(view) > 0
    for key in "adx":  # in a notebook: insert a cell, delete, cut
        view.press(key)
    view.press("End")
    after = session.page.evaluate(
        "() => window.jupyterapp.shell.currentWidget.content.model.cells.length"
    )
    assert after == cells


def test_a_cell_is_run_and_left_from_its_widget(session: Session, view: Any) -> None:
    """Ctrl+Enter runs it; after Escape the notebook's keys work: b adds a cell, z undoes that."""
    count = "() => window.jupyterapp.shell.currentWidget.content.model.cells.length"
    times = (
        """() => window.jupyterapp.shell.currentWidget.content.activeCell.model.executionCount"""
    )
    cells = session.page.evaluate(count)
    view.get_by_role("button", name="step").click()
    before = session.page.evaluate(times)
    session.page.keyboard.press("Control+Enter")
    wait_until(lambda: (session.page.evaluate(times) or 0) > before)
    session.page.get_by_role("button", name="send an order").wait_for(timeout=20_000)
    first_view(session).get_by_role("button", name="step").click()
    session.page.keyboard.press("Escape")
    session.page.keyboard.press("b")
    assert session.page.evaluate(count) == cells + 1
    session.page.wait_for_selector(".jp-Cell.jp-mod-active:focus")  # JupyterLab 4.2 moves it late
    session.page.keyboard.press("z")
    assert session.page.evaluate(count) == cells


def test_a_reader_breaks_a_quorum_and_repairs_it(session: Session) -> None:
    session.page.evaluate(EDIT, ['check("00.1"', THEATRE])
    session.command("notebook:run-cell")
    session.page.evaluate(SHOW, "Theatre(")
    theatre = session.page.locator(".mk-theatre")
    theatre.get_by_text("Click a node").wait_for(timeout=60_000)
    break_the_quorum(Reader(theatre), leader=3)


def test_light_and_dark_follow_jupyterlab(session: Session, view: Any) -> None:
    grounds = {}
    for name in ("Light", "Dark"):
        session.command("apputils:change-theme", theme=f"JupyterLab {name}")
        light = str(name == "Light").lower()
        session.page.wait_for_selector(f"body[data-jp-theme-light={light}]", state="attached")
        grounds[name] = view.evaluate("node => getComputedStyle(node).backgroundColor")
    session.command("apputils:change-theme", theme="JupyterLab Light")
    assert grounds == {"Light": "rgb(255, 255, 255)", "Dark": "rgb(21, 24, 28)"}


def test_nothing_was_asked_from_outside_and_nothing_went_wrong(session: Session) -> None:
    assert not session.outside
    assert not session.complaints


@pytest.mark.release
def test_the_contents_page_sees_the_progress_of_other_notebooks(
    browser: Any, lab: str, progress_file: Path
) -> None:
    session = opened_and_run(browser, lab, "index.ipynb")
    page = session.page
    page.set_viewport_size({"width": 1366, "height": 768})
    page.locator(".mk-progress .mk-more").click()
    # Another notebook has an exercise accepted; the page looks again when it comes into sight.
    page.evaluate(SHOW, "# Learn Kafka")
    wait_until(lambda: not in_sight(page, ".mk-progress"))
    progress_file.write_text(json.dumps({"exercises": ["00.1"]}))
    page.evaluate(SHOW, "Progress(")
    page.get_by_title("exercise 1: accepted").wait_for(timeout=20_000)
    page.locator(".mk-progress").get_by_role("link", name="The whole game").click()
    page.get_by_role("heading", name="How do I write a record?").wait_for(timeout=60_000)
    tabs = page.locator(".lm-DockPanel-tabBar .lm-TabBar-tabLabel").all_text_contents()
    assert tabs == ["index.ipynb", CHAPTER]
    assert (session.complaints, session.outside) == ([], [])
    page.close()


@pytest.mark.release
def test_a_reader_reads_a_rule_and_writes_one(
    browser: Any, lab: str, lab_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In the reader's copy of chapter 10, after Run All."""
    monkeypatch.setattr(notebook_copies, "_sign", lambda text: None)
    monkeypatch.setattr(notebook_copies, "add_recording", lambda cells: None)
    notebook_copies.copy_chapters(lab_folder / "mine")
    session = opened_and_run(browser, lab, "mine/10_compaction.ipynb")
    page = session.page
    page.evaluate(SHOW, 'check("10.2"')
    cell = page.locator(".jp-CodeCell", has_text='check("10.2"')
    cell.locator(".mk-verdict", has_text="Your turn").wait_for()
    page.evaluate(EDIT, ['check("10.2"', 'check("10.2", rule=lambda *given: None)'])
    session.command("notebook:run-cell")
    cell.get_by_text("the record for tea at offset 0 is obsolete").wait_for()
    cell.locator(".mk-widget").get_by_text("What your rule did").first.wait_for()

    page.evaluate(SHOW, "show_rule(")
    answer = page.locator("details", has_text="minikafka's own rule")
    answer.locator("summary").click()
    assert answer.locator("pre span").count() > 10  # the code is highlighted
    pasted = answer.locator("pre").inner_text()
    page.evaluate(EDIT, ['check("10.2"', f'{pasted}\ncheck("10.2", rule=compaction_reason)'])
    session.command("notebook:run-cell")
    page.get_by_text("accepted: your rule did no harm").wait_for()

    move_a_slider(session)

    page.evaluate(SHOW, "show_rule(")
    answer.get_by_role("link", name="minikafka/rules/segments.py").click()
    page.locator(".jp-FileEditor").get_by_text("Why the cleaner removes a record").wait_for()
    page.wait_for_function(CURSOR_LINE + '?.startsWith("def compaction_reason(")')
    assert (session.complaints, session.outside) == ([], [])
    page.close()


@pytest.mark.release
def test_a_learners_function_outlives_the_kernel(
    browser: Any, lab: str, lab_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In the reader's copies of Build Kafka."""
    monkeypatch.setattr(notebook_copies, "_sign", lambda text: None)
    monkeypatch.setattr(notebook_copies, "add_recording", lambda cells: None)
    notebook_copies.copy_chapters(lab_folder / "builder")
    session = opened_and_run(browser, lab, "builder/from_scratch/1_segments.ipynb")
    page, code = session.page, our_code("Segment.position_of")
    call = 'check("Segment.position_of", position_of)'
    for text, verdict in ((code.replace(">=", ">"), "position_of(25)"), (code, "is now part of")):
        page.evaluate(EDIT, [call, f"{text}\n{call}"])
        session.command("notebook:run-cell")
        page.locator(".jp-OutputArea").get_by_text(verdict).wait_for()
    page.evaluate("window.jupyterapp.shell.currentWidget.sessionContext.restartKernel()")
    page.close()

    session = opened_and_run(browser, lab, "builder/from_scratch/2_broker.ipynb")
    page = session.page
    page.evaluate(SHOW, "whose_functions(kafka")
    page.get_by_text("Yours from other lessons that ran: Segment.position_of").first.wait_for()
    page.evaluate(SHOW, 'show_tiny("Tasks.poll"')
    answer = page.locator(".jp-CodeCell", has_text='show_tiny("Tasks.poll"')
    answer.get_by_text("Answer: minikafka's own function").click()
    answer.get_by_role("link", name="minikafka/tiny/tasks.py").click()
    page.wait_for_function(CURSOR_LINE + '?.includes("def poll(")')
    page.close()


CHART = """from ipywidgets import IntSlider
from minikafka.lab import LiveChart
from minikafka.viz import Chart
from tests.viz.theatre.visits import Reader, break_the_quorum

def load(partitions):
    title = f"Each partition gets {1_000 // partitions} orders"
    return Chart(layout={"title": title}).add_bar(y=[1_000 // partitions] * partitions)

LiveChart(load, partitions=IntSlider(2, min=1, max=4))"""


def move_a_slider(session: Session) -> None:
    """The reader puts a chart under a slider into the notebook. Its saved figure stays hidden."""
    page = session.page
    page.evaluate(EDIT, ['check("10.2"', CHART])
    session.command("notebook:run-cell")
    page.evaluate(SHOW, "def load(")
    cell = page.locator(".jp-CodeCell", has_text="def load(")
    title = cell.locator(".mk-live .gtitle")
    title.filter(has_text="gets 500 orders").wait_for()
    cell.get_by_role("slider").first.press("End")
    title.filter(has_text=re.compile(r"gets 2\d\d orders")).wait_for()
    assert cell.locator(".jp-RenderedPlotly:visible").count() == 1


EDIT = """([old, source]) => {
  const notebook = window.jupyterapp.shell.currentWidget.content;
  const cells = [...notebook.model.cells];
  notebook.activeCellIndex = cells.findIndex(cell => cell.sharedModel.source.includes(old));
  notebook.activeCell.model.sharedModel.source = source;
}"""
CURSOR_LINE = """(editor => editor?.getLine(editor.getCursorPosition().line))(
  window.jupyterapp.shell.currentWidget.content.editor)"""


def in_sight(page: Any, selector: str) -> bool:
    box = page.locator(selector).bounding_box() if page.locator(selector).count() else None
    return box is not None and -box["height"] < box["y"] < page.viewport_size["height"]


wait_until = partial(waiting.wait_until, within_s=20)


@pytest.mark.release
def test_shift_enter_leaves_a_view_on_the_screen(browser: Any, lab: str) -> None:
    page = browser.new_page(viewport={"width": 1280, "height": 720})
    page.goto(lab.format(path="04_the_producer.ipynb"))
    page.get_by_text("Python 3 (ipykernel) | Idle").wait_for(timeout=60_000)
    for _ in range(2):  # over the stored picture, and then over the live one
        page.locator(".jp-CodeCell .cm-content").first.click()
        page.keyboard.press("Shift+Enter")
        page.locator(".mk-first .mk-picture text").first.wait_for(timeout=60_000)
        page.wait_for_timeout(2_500)  # JupyterLab goes on scrolling for a while
        view = page.locator(".mk-first").bounding_box()
        screen = page.locator(".jp-NotebookPanel:visible .jp-WindowedPanel-outer").bounding_box()
        assert screen["y"] - 3 <= view["y"] <= screen["y"] + screen["height"] - view["height"] + 3
    page.close()
