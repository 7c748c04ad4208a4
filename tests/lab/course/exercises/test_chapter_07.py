"""Feedback from the checks of chapter 07 on nearly correct answers."""

from __future__ import annotations

import pytest

from minikafka.lab.course.exercises import check
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play
from minikafka.viz.theatre.stories import failover


@pytest.mark.slow
@pytest.mark.parametrize(
    ("exercise", "seed", "acts", "hint"),
    [
        ("07.2", 7, ["5000k1"], "the leader has not changed"),
        ("07.2", 7, ["5000k2"], "must run out together"),
        ("07.3", 7, ["5000k1"], "has had one leader"),
        ("07.3", 7, ["5000k3"], "one change, to broker-1"),
        ("07.3", 7, ["5000k3", "19000k1"], "one change, to broker-1"),
    ],
)
def test_goals(exercise: str, seed: int, acts: list[str], hint: str) -> None:
    verdict = check(exercise, play(failover, seed, map(Act.parse, acts)))
    assert not verdict.is_accepted and hint in verdict.why
