"""The first view of the microscope: twelve records, and when each batch leaves."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import traitlets

from minikafka.engine.client.arguments import whole_number
from minikafka.node import MS
from minikafka.record.batch import HEADER_BYTES
from minikafka.viz.instruments.microscope.widget import Microscope
from minikafka.viz.microscope import Arrivals
from minikafka.viz.views.first import FirstView

VALUE_BYTES, RECORD_BYTES = 91, 100
"""A batch adds 9 bytes to such a value."""
TIMES_MS = (1, 4, 9, 18, 20, 22, 24, 26, 33, 49, 53, 57)
LAST_MS = 59


@dataclass(frozen=True, slots=True)
class _Chosen(Arrivals):
    """Records that arrive at the times that the reader has chosen."""

    at_ms: tuple[int, ...] = TIMES_MS

    def times(self, seed: int) -> list[int]:
        return [ms * MS for ms in sorted(self.at_ms)]


class Batching(FirstView, Microscope, files="batching"):
    """Twelve records of 100 bytes, how long each waits, and why each batch leaves.

        Batching()

    `knobs["a"]` follows the sliders, and `times_ms` the records that the reader drags. `producer`
    is a class such as `minikafka.tiny.Producer`, in place of the engine's producer. With
    `kafka=minikafka.tiny` or your own Kafka, it is that package's producer.
    """

    shown = ("story",)
    times_ms: traitlets.List[int] = traitlets.List(list(TIMES_MS)).tag(sync=True)

    def __init__(
        self, *, producer: Any = None, kafka: Any = None, title: str = "When does a batch leave?"
    ) -> None:
        if producer is not None and kafka is not None:
            raise TypeError("pass either producer= or kafka=, not both")
        self._producer = producer if kafka is None else kafka.Producer
        sizes = {count: HEADER_BYTES + count * RECORD_BYTES for count in (2, 3, 4, 5, 8)}
        arrivals = _Chosen(per_ms=0.2, record_bytes=VALUE_BYTES, window_ms=81)
        super().__init__({"linger_ms": 10, "batch_size": sizes[5]}, arrivals=arrivals, title=title)
        stops = {"linger_ms": [0, 2, 5, 10, 15, 20], "batch_size": [*sizes.values()]}
        self.stops = {name: stops[name] for name in self.stops if name in stops}

    def __repr__(self) -> str:
        return f"Batching({len(self.times_ms)} records in {self.result.a.requests} requests)"

    @traitlets.validate("times_ms")
    def _check_times(self, proposal: Any) -> list[int]:
        whole_number("the number of records", len(proposal.value), len(TIMES_MS), least=1)
        return [whole_number("a time", ms, LAST_MS) for ms in proposal.value]

    @traitlets.observe("times_ms")
    def _on_times(self, _: object = None) -> None:
        assert isinstance(self._arrivals, _Chosen)
        self._arrivals = replace(self._arrivals, at_ms=tuple(self.times_ms))
        with self.hold_sync():
            self.stored = {}  # those runs had the old times
            self._on_knobs()
