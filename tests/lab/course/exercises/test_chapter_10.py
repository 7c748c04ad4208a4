"""The checks of chapter 10 refuse wrong answers with a useful hint."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.lab.course.exercises import check

COMPACT = {"cleanup.policy": "compact"}
PROMPT = COMPACT | {"max.compaction.lag.ms": 300_000}


def last(log: list) -> list:
    return sorted({entry[1]: entry for entry in log}.values())


@pytest.mark.parametrize(
    ("exercise", "answer", "hint"),
    [
        ("10.1", lambda log: {k: v for _, k, v in log if v is not None}, "last record wins"),
        ("10.1", lambda log: {k: v for _, k, v in last(log) if v}, "Only None deletes"),
        ("10.1", lambda log: None, "Return a dict"),
        ("10.3", COMPACT | {"segment.ms": 60_000}, "can still be read"),
        ("10.3", {"retention.ms": 60_000, "segment.ms": 60_000}, "Bob's address was lost"),
        ("10.3", PROMPT, "still there after an hour"),
        ("10.3", PROMPT | {"delete.retention.ms": 0}, "misses the tombstone"),
    ],
)
def test_a_wrong_answer_gets_a_hint(exercise: str, answer: Any, hint: str) -> None:
    verdict = check(exercise, answer)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.slow
def test_the_other_solution_of_the_goal_is_accepted() -> None:
    other = {"segment.ms": 60_000, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 2_000_000}
    assert check("10.3", COMPACT | other).is_accepted
