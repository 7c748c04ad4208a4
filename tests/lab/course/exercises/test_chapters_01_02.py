"""Chapters 01 and 02: feedback on nearly correct answers, and what their texts claim."""

from __future__ import annotations

from bisect import bisect_right
from typing import Any

import pytest

from minikafka.engine.producer.partitioner import murmur2, partition_of_key
from minikafka.engine.producer.producer import Producer
from minikafka.lab.course.exercises import check
from tests.lab.course.exercises.test_broker_chapters import script, variables


@pytest.mark.parametrize(
    "answer",
    [
        lambda key, count: murmur2(key) % count,
        lambda key, count: (murmur2(key) & 0x7FFFFFFF) & (count - 1),
        lambda key, count: len(key) % count,
    ],
    ids=["with its sign", "by bits", "another hash"],
)
def test_a_partition_by_hand(answer: Any) -> None:
    verdict = check("01.1", answer)
    assert not verdict.is_accepted and "without its sign bit" in verdict.why


def sender(**how: str) -> Any:
    def send(producer: Producer, event: dict[str, str]) -> None:
        key = event[how["key"]].encode() if "key" in how else None
        place = int(how["partition"]) if "partition" in how else None
        producer.send("trips", event["what"].encode(), key=key, partition=place)

    return send


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        (sender(key="trip"), "Which key keeps them together?"),
        (sender(), "Which key keeps them together?"),
        (sender(partition="0"), "three are idle"),
        (lambda producer, event: None, "0 of 72 events"),
    ],
    ids=["trip", "no key", "one partition", "nothing"],
)
def test_in_order_and_not_in_one_place(answer: Any, hint: str) -> None:
    verdict = check("01.2", answer)
    assert not verdict.is_accepted and hint in verdict.why


def key(number: int) -> bytes:
    return b"customer-%d" % number


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        (lambda n: partition_of_key(key(n), 8), "are in partition"),
        (lambda n: partition_of_key(key(n), 4), "partition 7 gets 0"),
        (lambda n: partition_of_key(key(n), 4 if n <= 1_000 else 9), "there are 8"),
        (lambda n: partition_of_key(key(n), 4) if n < 999 else 5, "customer 999"),
    ],
    ids=["all move", "nobody uses the new", "one too many", "one too early"],
)
def test_grow_without_moving(answer: Any, hint: str) -> None:
    verdict = check("01.3", answer)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        (lambda offset, entries: 0, "reads more than necessary"),
        (
            lambda offset, entries: next((p for last, p in entries if last >= offset), 7_400),
            "skips the batch",
        ),
        (
            lambda offset, entries: max((p for last, p in entries if last < offset), default=0),
            "reads more than necessary",
        ),
        (
            lambda offset, entries: (
                entries[bisect_right([e[0] for e in entries], offset) - 1][1]
                if offset >= entries[0][0]
                else 0
            ),
            "IndexError",
        ),
    ],
    ids=["from the beginning", "the next entry", "one too early", "an empty index"],
)
def test_where_to_begin(answer: Any, hint: str) -> None:
    verdict = check("02.2", answer)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.slow
@pytest.mark.parametrize(
    ("configs", "hint"),
    [
        ({"retention.ms": "3600000"}, "Which file is it in?"),
        ({"retention.ms": "2400000", "segment.ms": "600000"}, "was deleted when it was"),
        ({"retention.ms": "3600000", "segment.ms": "1800000"}, "is still there"),
        ({"retention.ms": "soon"}, "the broker rejects that"),
    ],
    ids=["no segment.ms", "too short", "half an hour", "no number"],
)
def test_an_hour_and_not_much_more(configs: dict[str, str], hint: str) -> None:
    verdict = check("02.3", configs)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.slow
def test_a_failure_is_drawn_where_it_happens() -> None:
    taxi: Any = check("01.2", sender(key="trip")).outputs()[1]
    assert sum(lane["end"] for lane in taxi.film["lanes"]) == 6
    late = check("02.3", {"retention.ms": 3_600_000})
    assert repr(late.outputs()[1]) == "Segments(80 records in 1 file)"


@pytest.mark.slow
def test_billing_reads_one_partition_after_the_other() -> None:
    work, _, picture = script("01").split("# %%")[2].strip().rpartition("\n")
    orders = []
    for count in 1, 2, 3:
        exec(work.replace("partitions = 2", f"partitions = {count}"), names := {})
        orders.append(eval(picture, names).film["order"])
    got = [" ".join(each["record"][1] for each in order) for order in orders]
    assert got == ["", "a c e g b d f h", "a d g b e h c f"]  # an unchanged order is not drawn


@pytest.mark.slow
@pytest.mark.parametrize("name", ["number", "city"])
def test_no_number_of_partitions_makes_up_for_a_wrong_key(name: str) -> None:
    for count in range(1, 7):
        assert "not met" in variables("01")["playground"](name, count).children[0].value


@pytest.mark.slow
def test_files_can_be_too_small_or_too_large_for_the_tiny_disk() -> None:
    for segment_bytes in 100, 800:
        assert "not met" in variables("02")["playground"](700, segment_bytes).children[0].value


def test_a_wrong_search_is_drawn_with_the_index_of_its_verdict() -> None:
    verdict: Any = check("02.2", lambda offset, entries: 0)
    assert str([*map(tuple, verdict.draw().log["files"][0]["index"])]) in verdict.why


def test_a_moved_customer_is_drawn_if_the_partition_exists() -> None:
    assert len(check("01.3", lambda number: 7).outputs()) == 2
    assert not check("01.3", lambda number: 8).draw


@pytest.mark.slow
def test_the_numbers_in_the_prose_and_the_peak_in_the_picture() -> None:
    assert murmur2(b"carol") == 271_431_602
    names = variables("02")
    assert "oldest batch is 80 minutes old" in names["after"](130).text()
    banner, view = names["playground"](1_100, 600).children
    size = sum(file["places"][-1] for file in view.log["files"] if "deleted" not in file)
    assert f"{size:,} bytes" in banner.value and "Too large" in banner.value
