"""A built-in story may shorten a timeout, so that it fits into a picture. The picture says so."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

SHORTENED = "Shortened here:"
KAFKA_MS = {
    "broker.session.timeout.ms": 9_000,
    "replica.lag.time.max.ms": 30_000,
    "request.timeout.ms": 30_000,
    "default.api.timeout.ms": 60_000,
    "session.timeout.ms": 45_000,
    "group.consumer.session.timeout.ms": 45_000,
    "max.poll.interval.ms": 300_000,
}
"""Apache Kafka's defaults."""


def shortened(configs: Mapping[str, Any]) -> str:
    """The words for the timeouts among `configs` that are shorter than Kafka's, or "".

    >>> shortened({"acks": 1, "request_timeout_ms": 3_000})
    'Shortened here: request.timeout.ms is 3 s (Kafka: 30 s).'
    """
    given = {name.replace("_", "."): value for name, value in configs.items()}
    parts = [
        f"{name} is {given[name] / 1_000:g} s (Kafka: {usual // 1_000} s)"
        for name, usual in KAFKA_MS.items()
        if is_shortened(name, given.get(name))
    ]
    return f"{SHORTENED} {', '.join(parts)}." if parts else ""


def shortens[T](configs: Mapping[str, Any]) -> Callable[[T], T]:
    """Mark a built-in story, so that each theatre of it names these timeouts."""

    def mark(story: T) -> T:
        vars(story)["shortened_timeouts"] = configs
        return story

    return mark


def timeouts_of(story: object) -> Mapping[str, Any]:
    return getattr(getattr(story, "func", story), "shortened_timeouts", {})


def is_shortened(name: str, value: Any) -> bool:
    return name in KAFKA_MS and value is not None and value < KAFKA_MS[name]
