"""Chapter 05: feedback on nearly correct answers, and what its text claims."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.consumer.consumer import Consumer
from minikafka.lab.course.exercises import check
from tests.lab.course.exercises.test_broker_chapters import variables


def one_poll(consumer: Consumer) -> list[Any]:
    return list(consumer.poll(timeout_ms=1_000))


def until_empty(consumer: Consumer) -> list[Any]:
    found: list[Any] = []
    while records := consumer.poll(timeout_ms=1_000):
        found += records
    return found


def twice(consumer: Consumer) -> list[Any]:
    found: list[Any] = []
    for _ in range(2):
        consumer.seek_to_beginning()
        for _ in range(30):
            found += consumer.poll(timeout_ms=100)
    return found


def the_end_again_and_again(consumer: Consumer) -> list[Any]:
    found: list[Any] = []
    while any(
        consumer.position(tp) < end
        for tp, end in consumer.end_offsets(consumer.assignment()).items()
    ):
        found += consumer.poll(timeout_ms=1_000)
    return found


def one_partition(consumer: Consumer) -> list[Any]:
    first = consumer.assignment()[0]
    (end,) = consumer.end_offsets([first]).values()
    found: list[Any] = []
    while consumer.position(first) < end:
        found += consumer.poll(timeout_ms=1_000)
    return found


@pytest.mark.sample(every=5)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        (one_poll, "one poll returns at most 7"),
        (until_empty, "more than a second"),
        (the_end_again_and_again, "more than a second"),
        (one_partition, "are missing"),
        (twice, "read twice"),
    ],
)
def test_all_of_it(answer: Any, hint: str) -> None:
    verdict = check("05.2", answer)
    assert repr(verdict.outputs()[1]) == "Offsets(notes-0, notes-1)"
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        ({"fetch_min_bytes": 1, "fetch_max_wait_ms": 20}, "fewer fetches"),
        ({"fetch_min_bytes": 5_000, "fetch_max_wait_ms": 500}, "too high"),
        ({"fetch_min_bytes": -1, "fetch_max_wait_ms": 20}, "fetch.min.bytes"),
    ],
)
def test_a_goal(answer: Any, hint: str) -> None:
    verdict = check("05.3", answer)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.slow
def test_a_batch_above_the_limit_is_still_fetched() -> None:
    assert repr(variables("05")["limited"](50)) == "Fetching(6 records in 6 fetches)"


@pytest.mark.slow
@pytest.mark.parametrize("settings", [(50, 35), (400, 10), (400, 150)])
def test_the_playground_needs_both_sliders_and_counts_as_its_picture_does(settings: Any) -> None:
    min_bytes, wait_ms = settings
    playground = variables("05")["playground"]
    banner, view = playground(fetch_min_bytes=min_bytes, fetch_max_wait_ms=wait_ms).children
    assert "not met" in banner.value
    assert f"needed {view.scene['total']['fetches']} fetches" in banner.value


@pytest.mark.slow
@pytest.mark.parametrize("min_bytes", [1, 8_000])
def test_the_goal_counts_as_its_picture_does(min_bytes: int) -> None:
    verdict: Any = check("05.3", {"fetch_min_bytes": min_bytes, "fetch_max_wait_ms": 50})
    assert verdict.why.startswith(f"{verdict.draw().scene['total']['fetches']} fetches,")


@pytest.mark.slow
@pytest.mark.parametrize(("reset", "position"), [("earliest", 0), ("latest", 3)])
def test_the_picture_shows_where_billing_starts(reset: str, position: int) -> None:
    (row,) = variables("05")["first_start"](reset).film["steps"][-1]["rows"]
    assert row["readers"][0][:2] == ["billing", position]
