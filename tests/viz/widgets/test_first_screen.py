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
from tests.networks import DISTANT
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
# The size and the controls at the start, and at nine places of the track.
MEASURE = """async () => {
  const widget = document.querySelector(".mk-widget"), found = [];
  const track = widget.querySelector(".mk-track input");
  for (let i = 0; i <= (track ? 9 : 0); i++) {
    if (i) track.value = +track.min + (track.max - track.min) * (i - 1) / 8;
    if (i) track.dispatchEvent(new Event("input"));
    for (const _ of "12") await new Promise(requestAnimationFrame);
    const kinds = ":is(button, input, select, summary)";
    const controls = widget.querySelectorAll(`${kinds}:not(.mk-more, .mk-motion *)`);
    const count = [...controls].filter(node => node.checkVisibility()).length;
    found.push([Math.max(widget.offsetWidth, widget.scrollWidth), widget.offsetHeight, count]);
  }
  return found;
}"""


def brief(browser: Any, widget: Any, folder: Path) -> Opened:
    """A widget as a reader finds it: 840 px wide, on a laptop, and with a kernel's greeting."""
    opened = Opened.of(browser, widget, folder, more=False, viewport={"width": 1280, "height": 720})
    opened.page.add_style_tag(content="#widget { width: 844px }")
    opened.page.evaluate("minikafka.model.set('answered', minikafka.model.get('asked'))")
    opened.drawn()
    opened.drawn()
    return opened


def words_of(opened: Opened) -> str:
    opened.drawn()
    return " ".join(f"{opened.widget.inner_text()} {opened.text()}".split())


def sentences_of(opened: Opened) -> list[str]:
    """The sentence of each step."""
    step = """async widget => {
      const found = [], press = key => widget.dispatchEvent(new KeyboardEvent("keydown", { key }));
      for (press("Home"); found.length < 200; press("PageDown")) {
        await new Promise(requestAnimationFrame);
        found.push(widget.querySelector(".mk-now").textContent);
      }
      return found;
    }"""
    return list(opened.widget.evaluate(step))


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


@pytest.mark.release
def test_the_opening_counts_orders_in_plain_words(browser: Any, tmp_path: Path) -> None:
    acts = ["5 s: kill broker-3"]
    theatre = viz.Theatre("kafka_failover", acts=acts, at_ms=11_700, view="plain", title="Lost?")
    opened = brief(browser, theatre, tmp_path)
    assert theatre.sim is not None
    with theatre.sim.consumer(auto_offset_reset="earliest") as consumer:
        consumer.assign([("orders", 0)])
        times = [record.timestamp_ms for record in consumer.poll(5_000)]
    assert theatre.sim.trace is not None
    first_ms = theatre.sim.trace.of("batch_opened")[0].time / 1_000
    sent = sum(first_ms + time - times[0] <= 11_700 for time in times)
    acknowledged = [n for at, n in theatre.stories[-1]["acknowledged"] if at <= 11_700_000][-1]
    words = words_of(opened)
    assert f"{sent - acknowledged} orders waiting for a leader" in words and sent > 30
    assert "orders lost" not in words  # the title's question is still open
    opened.page.locator(".mk-picture").get_by_text("broker 1", exact=True).click()
    assert opened.page.get_by_role("button", name="kill", exact=True).is_visible()
    assert opened.page.get_by_role("button", name="undo", exact=True).is_visible()
    words += words_of(opened) + " ".join(sentences_of(opened)) + theatre.text()
    jargon = "orders-0|position|lag|producer|consumer|record|batch|epoch|ack|commit|fetch|broker-"
    assert not re.findall(f"(?i){jargon}", words)
    opened.press("End")
    assert "0 orders lost" in words_of(opened)
    opened.close()


@pytest.mark.release
def test_an_election_has_one_name_for_each_node(browser: Any, tmp_path: Path) -> None:
    theatre = viz.Theatre(
        "failover", acts=["5 s: kill node-1"], view="raft", title="Votes", network=DISTANT
    )
    (story,) = theatre.stories[-1:]
    won = max(time for time, _, text in story["beats"] if "leads the quorum" in text)
    theatre.at_ms = won // 1_000 - 2
    opened = brief(browser, theatre, tmp_path)
    assert "deciding vote" in words_of(opened)
    opened.page.get_by_role("button", name="more").click()
    words = words_of(opened) + " ".join(sentences_of(opened))
    assert "node 1" in words
    assert not re.findall(r"(?i)(?:broker|controller)[- ]\d|orders-|without a leader", words)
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
    assert "failed" in words and "written twice" not in words
    assert not caplog.records
    opened.close()
