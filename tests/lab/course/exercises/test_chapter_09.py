"""Feedback from the checks of chapter 09 on nearly correct answers."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.lab.course.exercises import check
from minikafka.simulator.simulator import Simulator
from minikafka.viz import GroupView

pytestmark = pytest.mark.slow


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


def steps(**acts: str) -> Any:
    return [(2_000, what, name) for name, what in acts.items()]


CONFIGS = {"session_timeout_ms": 6_000, "max_poll_interval_ms": 5_000, "max_poll_records": 5}


@pytest.mark.parametrize(
    ("exercise", "answer", "hint"),
    [
        ("09.2", commit_last, "[5, 6] were billed twice"),
        ("09.2", commit_position, "nobody billed [6, 7, 8, 9]"),
        ("09.2", commit_same_offset, "[5, 6] were billed twice"),
        ("09.2", commit_each_first, "nobody billed [6]"),
        ("09.3", {**CONFIGS, "session_timeout_ms": 60_000}, "heartbeats were on time"),
        ("09.3", {**CONFIGS, "max_poll_records": 4}, "B has left"),
        ("09.3", {**CONFIGS, "max_poll_interval_ms": 8_000}, "a program that hangs"),
        ("09.4", steps(A="leave", C="join"), "still running on B"),
        ("09.4", steps(A="leave", B="leave", C="join"), "two new members"),
        ("09.4", steps(A="kill", B="leave", C="join", D="join"), "the longest gap"),
    ],
)
def test_a_wrong_answer_gets_a_hint(exercise: str, answer: Any, hint: str) -> None:
    verdict = check(exercise, answer)
    assert not verdict.is_accepted and hint in verdict.why


def test_a_static_member_gets_its_partitions_back_before_its_session_ends() -> None:
    sim = Simulator(seed=9)
    sim.broker(offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0)
    sim.admin().create_topics([NewTopic("orders", 2)])
    for _ in ("the first process", "its successor"):
        member = sim.consumer(group_id="billing", group_instance_id="B")
        member.subscribe("orders")
        member.poll(500)
        assert len(member.assignment()) == 2
        sim.cut(member.name, "broker-1")


def test_kip_848_wins_when_a_member_is_busy() -> None:
    acts = [(1_000, "slow", "B"), (3_000, "join", "D")]
    costs = GroupView(acts, members=3, seconds=12, configs={"max_poll_interval_ms": 30_000}).costs
    assert 3 * costs["KIP-848"].unread_s < min(
        costs["eager"].unread_s, costs["cooperative"].unread_s
    )
