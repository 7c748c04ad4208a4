"""A built-in story may shorten a timeout, so that it fits into a picture. The picture says so."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

SHORTENED = "Shortened here:"
KAFKA_MS = {
    "broker.session.timeout.ms": 9_000,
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
        if given.get(name, usual) < usual
    ]
    return f"{SHORTENED} {', '.join(parts)}." if parts else ""


def shortened_in(settings: str) -> str:
    """The words of `shortened` at the end of a widget's settings, or ""."""
    return "".join(settings.partition(SHORTENED)[1:])
