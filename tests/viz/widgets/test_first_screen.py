"""Before "more", a widget is one picture, one sentence and a few controls, and fits a laptop."""

from __future__ import annotations

import linecache
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import viz
from minikafka.lab import predict
from minikafka.simulator.simulator import Simulator
from minikafka.viz.notebook.base import Widget
from tests.viz.instruments.test_compaction import prices
from tests.viz.opened import Opened

SCRIPTS = Path(__file__).parents[3] / "notebooks/src"
SHOWS_A_WIDGET = re.compile(
    r"(?m)^[^#\n]*\b(Theatre|TwoTheatres|LogStrip|Microscope|SegmentBrowser|WireExplorer|GroupView"
    r"|Compaction|Pipelines|SpaceTime|EventTime|ClusterWatch|Offsets|Batching|Election|theatre"
    r"|Segments|Fetching|Groups|Replication|Failover)\("
)
CHAPTERS = sorted(
    path.stem for path in SCRIPTS.glob("*.py") if SHOWS_A_WIDGET.search(path.read_text("utf-8"))
)
# The size and the controls at the start, and at nine places of the track. A choice is one control.
MEASURE = """async () => {
  const widget = document.querySelector(".mk-widget"), found = [];
  const track = widget.querySelector(".mk-track input");
  for (let i = 0; i <= (track ? 9 : 0); i++) {
    if (i) track.value = +track.min + (track.max - track.min) * (i - 1) / 8;
    if (i) track.dispatchEvent(new Event("input"));
    for (const _ of "12") await new Promise(requestAnimationFrame);
    const kinds = ":is(button:not([aria-checked=false]), input, select, summary)";
    const controls = widget.querySelectorAll(`${kinds}:not(.mk-more, .mk-motion *)`);
    const count = [...controls].filter(node => node.checkVisibility()).length;
    found.push([Math.max(widget.offsetWidth, widget.scrollWidth), widget.offsetHeight, count]);
  }
  return found;
}"""


def brief(browser: Any, widget: Any, folder: Path) -> Opened:
    """A widget as a reader finds it: 840 px wide, on a laptop."""
    opened = Opened.of(browser, widget, folder, more=False, viewport={"width": 1280, "height": 720})
    opened.page.add_style_tag(content="#widget { width: 844px }")
    opened.drawn()
    opened.drawn()
    return opened


def words_of(opened: Opened) -> str:
    opened.drawn()
    return " ".join(f"{opened.widget.inner_text()} {opened.text()}".split())


def widgets_in(chapter: str, patch: pytest.MonkeyPatch) -> Iterator[Any]:
    """Run a chapter's script, and yield each widget after the cell that has made it."""
    text = (SCRIPTS / f"{chapter}.py").read_text(encoding="utf-8")
    cells = re.split(r"(?m)^(?=# %%)", text)
    made: list[Any] = []
    names: dict[str, Any] = {"display": lambda *_: None}
    patch.setenv("MINIKAFKA_PROGRESS", "")
    patch.setattr("logging.disable", lambda level=0: None)
    patch.setattr("ipywidgets.Widget._widget_construction_callback", made.append)
    for number, cell in enumerate(cells):
        file = f"<{chapter} {number}>"
        patch.setitem(linecache.cache, file, (len(cell), None, cell.splitlines(True), file))
        exec(compile(cell, file, "exec"), names)
        widgets, made[:] = [each for each in made if isinstance(each, Widget)], []
        yield from (each for each in widgets if each.files.stem != "course")  # not questions
    if chapter.startswith("20_"):  # it leaves its brokers running for the reader
        for name in "watch", "admin", "cluster":
            names[name].close()


@pytest.mark.sample(where=lambda chapter: chapter[:2] in ("00", "10"), every=2)
@pytest.mark.parametrize("chapter", CHAPTERS)
def test_a_widget_of_the_course_fits_with_four_controls(
    browser: Any, chapter: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if "confluent_kafka" in (SCRIPTS / f"{chapter}.py").read_text(encoding="utf-8"):
        pytest.importorskip("confluent_kafka", reason="the chapter uses librdkafka")
    monkeypatch.chdir(tmp_path)
    measured = []
    for widget in widgets_in(chapter, monkeypatch):
        opened = brief(browser, widget, tmp_path)
        measured.append((widget.title, *map(max, zip(*opened.page.evaluate(MEASURE), strict=True))))
        opened.close()
    assert measured
    assert [each for each in measured if each[1] != 840 or each[2] > 560 or each[3] > 4] == []


def test_more_shows_the_rest_and_less_hides_it(browser: Any, tmp_path: Path) -> None:
    opened = brief(browser, viz.Compaction(prices(), "prices"), tmp_path)
    before, discs = words_of(opened), opened.page.locator("circle[r='8.5']")
    assert "look for" not in before.lower() and not discs.count()
    assert opened.barriers() == []
    opened.page.get_by_role("button", name="more").click()
    discs.first.wait_for()
    assert "look for" in words_of(opened).lower() and discs.count()
    opened.page.get_by_role("button", name="less").click()
    assert words_of(opened) == before
    opened.close()


def test_a_question_hides_nothing(
    browser: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("MINIKAFKA_PROGRESS", "")
    opened = Opened.of(browser, predict("try.b", "Which?", [1, 2]), tmp_path, more=False)
    assert not opened.page.locator(".mk-more, .mk-brief").count()
    opened.close()


def test_a_failed_program_is_drawn_but_not_logged(
    browser: Any, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def program(app: Any) -> None:
        producer = app.producer(max_block_ms=100)
        await producer.send("orders", b"tea")
        await producer.flush()
        await producer.send("orders", b"tea", partition=7)

    def story(sim: Simulator) -> None:
        sim.broker()
        sim.process(program, name="a")
        sim.run(2_000)

    opened = Opened.of(browser, viz.Theatre(story, at_ms=1_900), tmp_path)
    words = words_of(opened)
    assert "a failed with" in words and "written twice" not in words
    assert not caplog.records
    opened.close()
