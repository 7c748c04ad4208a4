"""Feedback from the checks of chapter 06 on nearly correct answers."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.lab.course.exercises import check
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play
from minikafka.simulator.simulator import Simulator


@pytest.mark.slow
@pytest.mark.parametrize(
    ("copies", "least", "acks", "hint"),
    [
        (3, 1, "all", "held by only one broker"),
        (3, 2, 1, "held by only one broker"),
        (3, 2, "0", "no more orders were acknowledged"),
        (3, 3, "all", "no more orders were acknowledged"),
        (2, 2, "all", "no more orders were acknowledged"),
        (1, 1, "all", "held by only one broker"),
        (4, 2, "all", "and there are 3"),
        (3, 0, "all", "min.insync.replicas"),
        (3, 2, "most", "acks"),
    ],
)
def test_settings(copies: int, least: int, acks: Any, hint: str) -> None:
    answer = {"replication_factor": copies, "min_insync_replicas": least, "acks": acks}
    verdict = check("06.2", answer)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.slow
@pytest.mark.parametrize(
    ("acks", "acts", "hint"),
    [
        (1, [], "nothing has happened"),
        (1, ["4000k1"], "the same leader, or none"),
        (1, ["4000k3"], "What keeps the followers from copying"),
        (1, ["3900c2-3", "4000k3"], "broker-1 took over, and has all acknowledged orders. Your"),
        ("all", ["4000i3"], "must use acks=1"),
    ],
)
def test_losing_one(acks: Any, acts: list[str], hint: str) -> None:
    def shop(sim: Simulator) -> None:
        sim.cluster(brokers=3, broker_session_timeout_ms=3_000)
        sim.admin().create_topics([NewTopic("orders", replicas=[[3, 1, 2]])])
        till = sim.producer(acks=acks)
        sim.arrivals(0.004, lambda: till.send("orders", b"tea"))
        sim.run(11_000)

    verdict = check("06.3", play(shop, 7, map(Act.parse, acts)))
    assert not verdict.is_accepted and hint in verdict.why


def test_a_run_without_a_trace_gets_a_verdict_and_no_picture() -> None:
    (verdict,) = check("06.3", Simulator(trace=False)).outputs()
    assert "has no trace" in repr(verdict)


@pytest.mark.slow
def test_the_picture_says_why_a_follower_lacks_the_copy_that_it_has_fetched() -> None:
    pytest.importorskip("quickjs", reason="needs quickjs-ng for the picture")
    view: Any = check("06.1", rule=lambda old, end, *_: end).outputs()[1]
    assert "truncated “order 1”" in view.svg(940)
    assert "was past “order 1” before the loss" in view.svg(940)
