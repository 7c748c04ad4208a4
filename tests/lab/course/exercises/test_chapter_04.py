"""Feedback from the checks of chapter 04 on nearly correct answers."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Any

import pytest

from minikafka.engine.producer.producer import Producer
from minikafka.lab.course.exercises import check
from minikafka.wire.errors import KafkaError

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        ({"linger_ms": 5, "batch_size": 16_384}, "fewer requests"),
        ({"linger_ms": 20, "batch_size": 1_024}, "fewer requests"),
        ({"linger_ms": 50, "batch_size": 65_536}, "too high"),
        ({"linger_ms": -1, "batch_size": 16_384}, "linger.ms"),
        ({"linger": 5}, "unknown setting"),
        ({"linger_ms": 20, "batch_size": 65_536, "latency_ms": 0}, "hardware is fixed"),
        ({"linger_ms": 19, "batch_size": 65_536, "acks": "0"}, "nothing is acknowledged"),
    ],
)
def test_a_goal(answer: Any, hint: str) -> None:
    verdict = check("04.2", answer)
    assert not verdict.is_accepted and hint in verdict.why


def gives_up(producer: Producer, values: list[bytes]) -> None:
    for value in values:
        with suppress(KafkaError):
            producer.send("log", value)


def repeats(producer: Producer, values: list[bytes]) -> None:
    for value in values:
        while True:
            try:
                producer.send("log", value).result(timeout_ms=100)
                break
            except KafkaError:
                pass


def backwards(producer: Producer, values: list[bytes]) -> None:
    waiting = list(values)
    while waiting:
        try:
            producer.send("log", waiting[-1])
            waiting.pop()
        except KafkaError:
            pass


def retries_and_flushes(producer: Producer, values: list[bytes], *, is_fussy: bool = False) -> None:
    """Retries each `send`, and checks no result. If it `is_fussy`, it retries only timeouts."""
    for value in values:
        while True:
            try:
                producer.send("log", value)
                break
            except KafkaError as error:
                if is_fussy and not error.retriable:
                    raise
    producer.flush()


def forgets_the_last(producer: Producer, values: list[bytes]) -> None:
    futures = []
    for value in values:
        try:
            futures.append(producer.send("log", value))
        except KafkaError:
            futures[-1].result()
            futures.append(producer.send("log", value))


def one_by_one(producer: Producer, values: list[bytes]) -> None:
    for value in values:
        producer.send("log", value).result()


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        (gives_up, "are missing"),
        (repeats, "more than once"),
        (backwards, "wrong order"),
        (retries_and_flushes, "too large, and send_all tries again for ever"),
        (partial(retries_and_flushes, is_fussy=True), "missing, but send_all raised no error"),
        (forgets_the_last, "3 of 3 lines are missing"),
    ],
)
def test_back_pressure(answer: Any, hint: str) -> None:
    verdict = check("04.3", answer)
    assert not verdict.is_accepted and hint in verdict.why


def test_a_slow_but_safe_answer_is_accepted() -> None:
    assert check("04.3", one_by_one).is_accepted


@pytest.mark.parametrize("ignored", ["full", "memory", "flush"])
def test_the_picture_shows_that_a_wrong_rule_has_waited_for_linger(ignored):
    def rule(linger_ms, is_full, needs_memory, is_flushing):
        reasons = {"full": is_full, "memory": needs_memory, "flush": is_flushing, ignored: False}
        return 0 if any(reasons.values()) else linger_ms

    assert "it waited for linger.ms" in check("04.1", rule=rule).draw().text()


@pytest.mark.parametrize(("linger_ms", "batch_size"), [(15, 100_000), (100, 16_384)])
def test_either_setting_can_close_the_batches_of_the_goal(linger_ms, batch_size):
    assert check("04.2", {"linger_ms": linger_ms, "batch_size": batch_size}).is_accepted
