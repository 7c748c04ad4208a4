"""Measures the requests that pass through a socket driver. launch/metrics.py serves the results."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from time import perf_counter
from typing import Any

from prometheus_client import CollectorRegistry, Counter, Histogram

from minikafka.node import Channel, Request, Response
from minikafka.wire.errors import ErrorCode
from minikafka.wire.schema import Struct


class Meter:
    """Measures individual requests. A connection may have several in flight."""

    def __init__(self, registry: CollectorRegistry) -> None:
        def counter(name: str, text: str, *labels: str) -> Counter:
            return Counter(name, text, ["api", *labels], registry=registry)

        self._seconds = Histogram(
            "kafka_server_request_seconds",
            "Time from the arrival of a request to its response.",
            ["api"],
            registry=registry,
            buckets=(0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5),
        )
        self._request_bytes = counter("kafka_server_request_bytes", "Request size.")
        self._response_bytes = counter("kafka_server_response_bytes", "Response size.")
        self._errors = counter("kafka_server_errors", "Error codes in responses.", "error")
        self._in_flight: dict[Channel, deque[tuple[str, float]]] = {}

    def arrived(self, request: Request, size_bytes: int) -> None:
        api = request.body.NAME
        self._request_bytes.labels(api).inc(size_bytes)
        self._in_flight.setdefault(request.channel, deque()).append((api, perf_counter()))

    def answered(self, response: Response, parts: Sequence[Any]) -> None:
        api, since = self._in_flight[response.channel].popleft()
        self._seconds.labels(api).observe(perf_counter() - since)
        if response.body is not None:
            self._response_bytes.labels(api).inc(sum(map(len, parts)))
            for code in errors_in(response.body):
                self._errors.labels(api, ErrorCode.of(code).name).inc()

    def forget(self, channel: Channel) -> None:
        self._in_flight.pop(channel, None)


def errors_in(answer: Struct) -> Iterator[int]:
    """Every error code in a response, including those of its topics and partitions."""
    for field in answer.FIELDS:
        part = getattr(answer, field.name)
        if field.name == "error_code" and part != ErrorCode.NONE:
            yield part
        elif isinstance(part, list):
            for each in part:
                if isinstance(each, Struct):
                    yield from errors_in(each)
