"""The compaction widget shows what the broker has stored and what consumers have read."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import NewTopic, Simulator
from minikafka.viz import Compaction
from tests.viz.opened import Opened

TP = ("prices", 0)
CONFIGS = {"cleanup.policy": "compact", "segment.ms": 25_000, "delete.retention.ms": 0}


def prices(changes: str = "tea=1 <b>=2 tea=3 <b>= tea=4 tea=5 tea=6 tea=7 tea=8 tea=9") -> Any:
    """A consumer reads the first two records, and the rest after the last cleaning."""
    sim = Simulator(seed=1)
    sim.broker(log_cleaner_backoff_ms=1000)
    sim.admin().create_topics([NewTopic("prices", configs=CONFIGS)])
    producer = sim.producer(enable_idempotence=False)  # so no empty batches are kept
    board = sim.consumer(client_id="board", auto_offset_reset="earliest")
    for offset, change in enumerate(changes.encode().split()):
        key, _, value = change.partition(b"=")
        producer.send("prices", value or None, key).result()
        if offset == 1:
            board.assign([TP])
            assert len(board.poll(1000)) == 2
            board.pause([TP])
        sim.run(10_000)
    board.resume([TP])
    while board.poll(1000):
        pass
    return sim


def test_the_last_frame_is_the_log_of_the_broker() -> None:
    sim = prices()
    widget = Compaction(sim.trace, "prices")
    assert widget.text().splitlines()[1:] == [
        "log: 8 tea=8, 9 tea=9",
        "table: tea=9",
        "board: tea=9, <b>=2",
    ]
    (partition,) = sim.broker_hosts()[0].statistics().partitions
    assert widget.story["frames"][-1]["segments"] == [each[0] for each in partition.segments]
    assert "&lt;b&gt;" in widget.svg()


@pytest.mark.parametrize(
    ("changes", "result"),
    [
        ("a=1 b=2 a=3 a=4", "The log keeps 3 of 4 records, including the latest one of each key."),
        ("a=1 b=2 b=", "The tombstone at offset 2 deletes b from the table."),
        ("a=1 b=2 b= b=3", "The log keeps "),
        ("a=1 b=2 b=" + " a=3" * 7, "board still has b = 2, but the log has no value for b."),
        ("a=1 a=2 b=" + " a=3" * 7, "The log keeps 2 of 10 records."),
    ],
)
def test_the_last_sentence_is_the_result(changes: str, result: str) -> None:
    assert Compaction(prices(changes), "prices").text().startswith(result)


def test_a_run_that_cannot_be_drawn_is_refused() -> None:
    sim = prices("a b c d e f g h i")
    with pytest.raises(ValueError, match="at most 48 records and 8 keys"):
        Compaction(sim.trace, "prices")
    with pytest.raises(ValueError, match="no producer writes to price-0"):
        Compaction(sim.trace, "price")
    with pytest.raises(TypeError, match=r"such as sim\.trace"):
        Compaction("prices", "prices")


def test_it_steps_through_a_cleaning(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, Compaction(prices().trace, "prices", at="keys_mapped"), tmp_path)
    opened.widget.press("ArrowRight")
    opened.page.get_by_text("does not copy offset 3, a tombstone for <b>").wait_for()
    assert "the cleaner copies this part" in opened.text()
    assert "Offset 3 is not copied. This tombstone has expired." in opened.widget.inner_text()
    assert opened.barriers() == []
    opened.press("End")
    assert "board is wrong about <b>." in opened.page.locator(".mk-look").inner_text()
    opened.close()
