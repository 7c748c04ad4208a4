"""`make bench ARGS=widgets` measures what it claims to. Speed is not tested."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")
pytest.importorskip("playwright", reason="needs playwright")

from bench.chromium import executable


def in_a_thread(rows: Iterator[Any]) -> list[Any]:
    """A benchmark starts its own browser, and this thread may already have the folder's."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(list, rows).result()


def test_each_widget_has_a_row() -> None:
    if executable() is None:
        pytest.skip("needs Chromium (apt-get install chromium)")
    from bench.widgets import measure

    rows = in_a_thread(measure(events=(200,), plays_ms=200, rounds=1))
    assert [row["widget"] for row in rows] == [
        *["LogStrip", "SpaceTime"] * 3,
        "SegmentBrowser",
        "Microscope",
    ]
    assert [row["brokers"] for row in rows] == [1, 1, 3, 3, 5, 5, 1, 1]
    for row in rows:
        assert row["first"] > 0 and 0 < row["p50"] <= row["p95"] and row["work"] > 0
