"""Feedback from the checks of chapter 09 on nearly correct answers."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from minikafka.lab.exercises import check
from minikafka.viz.group_run import GroupRun


def commit_last(consumer: Any, records: Any, bill: Any) -> None:
    for record in records:
        bill(record)
    consumer.commit()


def commit_position(consumer: Any, records: Any, bill: Any) -> None:
    for record in records:
        bill(record)
        consumer.commit()


def commit_same_offset(consumer: Any, records: Any, bill: Any) -> None:
    for record in records:
        bill(record)
        consumer.commit({("orders", 0): record.offset})


def commit_each_first(consumer: Any, records: Any, bill: Any) -> None:
    for record in records:
        consumer.commit({("orders", 0): record.offset + 1})
        bill(record)


def view(**acts: str) -> Any:
    return SimpleNamespace(run=GroupRun([(2_000, what, name) for name, what in acts.items()]))


CONFIGS = {"session_timeout_ms": 6_000, "max_poll_interval_ms": 5_000, "max_poll_records": 5}


@pytest.mark.parametrize(
    ("exercise", "answer", "hint"),
    [
        ("09.1", (49, 40), "the next record to read"),
        ("09.1", (44, 40), "all records that poll has returned"),
        ("09.1", (50, 44), "reach its commit"),
        ("09.2", commit_last, "[5, 6] were billed twice"),
        ("09.2", commit_position, "nobody billed [6, 7, 8, 9]"),
        ("09.2", commit_same_offset, "[5, 6] were billed twice"),
        ("09.2", commit_each_first, "nobody billed [6]"),
        ("09.3", {**CONFIGS, "session_timeout_ms": 60_000}, "heartbeats were on time"),
        ("09.3", {**CONFIGS, "max_poll_records": 4}, "B has left"),
        ("09.3", {**CONFIGS, "max_poll_interval_ms": 8_000}, "a program that hangs"),
        ("09.4", view(A="leave", C="join"), "still running on B"),
        ("09.4", view(A="leave", B="leave", C="join"), "two new members"),
        ("09.4", view(A="kill", B="leave", C="join", D="join"), "the longest gap"),
    ],
)
def test_a_wrong_answer_gets_a_hint(exercise: str, answer: Any, hint: str) -> None:
    verdict = check(exercise, answer)
    assert not verdict.is_accepted and hint in verdict.why
