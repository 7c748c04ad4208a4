"""Feedback from the checks of chapter 07 on nearly correct answers."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.lab.course.exercises import check
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play
from minikafka.viz.replay import failover

Facts = dict[str, Any]


def to_everybody_in_a_new_term(me: Facts, candidate: Facts) -> bool:
    return bool(candidate["term"] > me["term"])


def never_twice(me: Facts, candidate: Facts) -> bool:
    return candidate["term"] >= me["term"] and me["voted_for"] is None


def whatever_the_log(me: Facts, candidate: Facts) -> bool:
    is_free = me["voted_for"] in (None, candidate["name"])
    return candidate["term"] > me["term"] or (candidate["term"] == me["term"] and is_free)


def for_the_longest_log(me: Facts, candidate: Facts) -> bool:
    return whatever_the_log(me, candidate) and candidate["log"][1] >= me["log"][1]


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        (to_everybody_in_a_new_term, "the response was lost"),
        (never_twice, "the response was lost"),
        (whatever_the_log, "lacks a record"),
        (for_the_longest_log, "the longer log is older"),
    ],
)
def test_one_vote(answer: Any, hint: str) -> None:
    verdict = check("07.1", answer)
    assert not verdict.is_accepted and hint in verdict.why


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
