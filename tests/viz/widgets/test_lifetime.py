"""Widgets in a long-lived kernel: reruns, threads, huge inputs and missing packages."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from IPython.core.interactiveshell import InteractiveShell

from minikafka.lab import has_package
from minikafka.trace import Trace
from minikafka.viz import Microscope, Pipelines, SpaceTime, Theatre
from minikafka.viz.instruments.space_time import messages
from minikafka.viz.render import javascript
from minikafka.viz.workload.arrivals import Arrivals
from tests.viz.instruments.test_space_time import a_world
from tests.viz.opened import Opened
from tests.viz.theatre.visits import Reader

from .test_every_widget import WIDGETS

ROOT = Path(__file__).parents[3]
VIEW = "application/vnd.jupyter.widget-view+json"
Run = Callable[..., Any]


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Run]:
    """Runs a cell with the metadata that JupyterLab sends, and returns its result."""
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path))
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # IPython replaces it
    shell = InteractiveShell.instance(user_ns={"Pipelines": Pipelines})

    def run(cell: str, code: str, *deleted: str) -> Any:
        shell.parent_header = {"metadata": {"cellId": cell, "deletedCells": deleted}}
        done = shell.run_cell(code, store_history=True)
        done.raise_error()
        return done.result

    yield run
    InteractiveShell.clear_instance()


@pytest.mark.slow
def test_a_widget_is_closed_when_no_cell_uses_it(run: Run) -> None:
    run("a", "view = Pipelines()")
    first = run("b", "view")
    run("c", "view")
    run("a", "view = Pipelines()")
    second = run("b", "view")
    assert first.comm is not None, "cell c still shows it"
    run("d", "pass", "c")
    assert first.comm is None and second.comm is not None
    assert first not in run("d", "list(Out.values())")


@pytest.mark.slow
def test_a_closed_widget_can_be_displayed_again_and_a_box_keeps_it_open(run: Run) -> None:
    kept = run("a", "kept = Pipelines(); kept")
    run("a", "pass")
    assert kept.comm is None
    run("a", "kept")
    assert kept.comm is not None and kept.layout.comm is not None
    run("b", "import ipywidgets; ipywidgets.VBox([kept])")
    run("c", "import plotly.graph_objects as go; ipywidgets.VBox([go.FigureWidget()])")
    other = run("d", "Pipelines()")
    run("d", "pass")
    assert other.comm is None
    run("a", "pass")
    assert kept.comm is not None


@pytest.mark.slow
def test_any_thread_can_draw() -> None:
    widget = Pipelines()
    first = widget.svg()
    with ThreadPoolExecutor(3) as threads:
        assert set(threads.map(widget.svg, [720] * 6)) == {first}


def test_too_many_messages_are_refused_with_a_part_that_can_be_drawn(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    trace = a_world(500)
    monkeypatch.setattr(messages, "MAX_MESSAGES", 20)
    with pytest.raises(ValueError, match=r"the limit is 20\. .* since_ms=") as refused:
        SpaceTime(trace)
    assert eval(f"SpaceTime(trace, {str(refused.value).partition('such as')[2]})").svg()


def test_too_many_arrivals_are_refused() -> None:
    with pytest.raises(ValueError, match=r"1,000,000 records.* window_ms"):
        Microscope({}, arrivals=Arrivals(per_ms=100, window_ms=10_000))


@pytest.mark.sample(every=5)
@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in WIDGETS if " " not in name])
def test_without_quickjs_only_the_still_picture_is_missing(
    name: str, trace: Trace, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "quickjs", None)
    monkeypatch.setattr(javascript, "_engines", threading.local())
    data, _ = WIDGETS[name](trace)._repr_mimebundle_()
    assert set(data) == {VIEW, "text/html", "text/plain"}
    assert "quickjs-ng" in data["text/plain"] and "quickjs-ng" in data["text/html"]


@pytest.mark.release
def test_chapter_02_needs_no_quickjs_for_its_searches(monkeypatch: pytest.MonkeyPatch) -> None:
    variables: dict[str, Any] = {}
    with monkeypatch.context() as without:
        without.setitem(sys.modules, "quickjs", None)
        without.setattr(javascript, "_engines", threading.local())
        exec((ROOT / "notebooks/src/02_segments_and_indexes.py").read_text("utf-8"), variables)
    assert repr(variables["view"]) == "Segments(30 records in 1 file)"


def test_without_confluent_kafka_a_cell_says_so_and_continues(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(sys.modules, "confluent_kafka", None)
    assert not has_package("confluent-kafka")
    assert "This cell needs confluent-kafka" in capsys.readouterr().out


def test_a_theatre_stops_waiting_for_a_silent_kernel(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, Theatre("failover"), tmp_path)
    opened.page.clock.install()
    opened.page.evaluate("() => minikafka.model.update({ greeted: 'once, and never again' })")
    reader = Reader(opened.widget)
    reader.click("broker 3")
    reader.menu.get_by_role("button", name="kill").click()
    opened.page.clock.fast_forward(10_000)
    reader.says("The kernel has not responded yet")
    reader.button("replay").click()
    reader.button("pause").wait_for()
    opened.close()
