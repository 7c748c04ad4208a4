"""Decisions on a log whose commits come at once, late, or never."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from minikafka.engine.replica.decisions import Decisions
from minikafka.engine.timers import Timers
from minikafka.wire.errors import ErrorCode, KafkaError


class LateLog:
    """A log whose records are committed when the test says so."""

    def __init__(self) -> None:
        self.records: list[str] = []
        self.high_watermark = 0

    @property
    def log_end_offset(self) -> int:
        return len(self.records)

    def append(self, records: Sequence[str], now: int) -> int:
        if "too large" in records:
            raise KafkaError(ErrorCode.RECORD_LIST_TOO_LARGE)
        self.records += records
        return len(self.records) - len(records)


class Decider:
    """Records events in order."""

    def __init__(self) -> None:
        self.log, self.timers = LateLog(), Timers()
        self.story: list[str] = []
        self.decisions = Decisions(
            self.log,
            self.timers,
            lambda record, offset: self.story.append(f"{record} applied at {offset}"),
            lambda records, offset, now: self.story.append(f"{records} followed from {offset}"),
        )

    def propose(self, *records: str, deadline: int | None = None) -> None:
        name = "+".join(records) or "question"

        def then(now: int, error: KafkaError | None) -> None:
            self.story.append(f"{name} answered: {error.code.name if error else 'ok'}")

        self.decisions.propose(records, 0, then, deadline)

    def commit(self, offset: int) -> list[str]:
        self.story.clear()
        self.log.high_watermark = offset
        self.decisions.advance(0)
        return self.story


@pytest.fixture
def decider() -> Decider:
    return Decider()


def test_an_answer_waits_until_its_records_are_committed(decider: Decider) -> None:
    decider.propose("a", "b")
    decider.propose("c")
    assert decider.story == ["a applied at 0", "b applied at 1", "c applied at 2"]
    assert decider.commit(1) == []
    assert decider.commit(2) == ["('a', 'b') followed from 0", "a+b answered: ok"]
    assert decider.commit(3) == ["('c',) followed from 2", "c answered: ok"]
    assert len(decider.decisions) == 0


def test_an_answer_to_a_question_waits_for_what_it_has_seen(decider: Decider) -> None:
    decider.propose()
    assert decider.story == ["question answered: ok"], "nothing is open"
    decider.propose("a")
    decider.propose()
    assert decider.story[1:] == ["a applied at 0"]
    assert decider.commit(1)[1:] == ["a answered: ok", "question answered: ok"]


def test_what_cannot_be_written_changes_nothing(decider: Decider) -> None:
    decider.propose("a", "too large")
    assert decider.story == ["a+too large answered: RECORD_LIST_TOO_LARGE"]
    assert decider.log.records == []


def test_a_late_commit_is_followed_though_nobody_waits_for_it_any_more(decider: Decider) -> None:
    decider.propose("a", deadline=10)
    decider.propose("b", deadline=20)
    assert decider.timers.fire(10) == 20
    assert decider.story[2:] == ["a answered: REQUEST_TIMED_OUT"]
    assert decider.commit(2) == [
        "('a',) followed from 0",
        "('b',) followed from 1",
        "b answered: ok",
    ]
    assert len(decider.timers) == 0


def test_who_decides_no_longer_says_so_to_all_who_wait(decider: Decider) -> None:
    decider.propose("a", deadline=10)
    decider.propose()
    decider.decisions.resign(0, KafkaError(ErrorCode.NOT_COORDINATOR))
    assert decider.story[1:] == [
        "a answered: NOT_COORDINATOR",
        "question answered: NOT_COORDINATOR",
    ]
    assert decider.commit(1) == []
    assert len(decider.timers) == 0


def test_an_answer_waits_for_the_uncommitted_records_of_an_earlier_leader(decider: Decider) -> None:
    decider.log.records.append("inherited")
    assert not decider.decisions.is_settled
    decider.propose()
    assert decider.story == []
    assert decider.commit(1) == ["question answered: ok"]
    assert decider.decisions.is_settled


def test_an_answer_does_not_overtake_a_decision_that_was_just_committed(decider: Decider) -> None:
    decider.propose("a")
    decider.log.high_watermark = 1
    assert not decider.decisions.is_settled
    decider.propose()
    assert decider.story[1:] == [
        "('a',) followed from 0",
        "a answered: ok",
        "question answered: ok",
    ]


def test_a_decision_that_commits_at_once_is_followed_before_its_answer(decider: Decider) -> None:
    decider.log.high_watermark = 1  # as the append leaves it, with one replica
    decider.propose("a")
    assert decider.story == ["a applied at 0", "('a',) followed from 0", "a answered: ok"]
