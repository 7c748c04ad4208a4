"""A first view of the microscope: twelve records, and when each fetch returns."""

from __future__ import annotations

from typing import Any

from minikafka.viz.instruments.microscope.widget import Microscope
from minikafka.viz.views.batching.widget import _Chosen
from minikafka.viz.views.first import FirstView

VALUE_BYTES = 130
"""Each record travels in a batch of its own, which then has 200 bytes."""
STOPS = {"fetch_min_bytes": [1, 400, 600, 800, 1_200], "fetch_max_wait_ms": [5, 10, 15, 20, 30]}


class Fetching(FirstView, Microscope, files="fetching"):
    """Twelve records of 200 bytes, how long each fetch waits at the broker, and why it returns.

        Fetching()

    `knobs["a"]` follows the sliders. `kafka` is a package such as `minikafka.tiny`, whose broker
    and clients then make the run.
    """

    shown = ("story",)

    def __init__(self, *, kafka: Any = None, title: str = "When does a fetch return?") -> None:
        self._kafka = kafka
        arrivals = _Chosen(per_ms=0.2, record_bytes=VALUE_BYTES, window_ms=60)
        settings = {"fetch_min_bytes": 800, "fetch_max_wait_ms": 20, "linger_ms": 0}
        super().__init__(settings, arrivals=arrivals, sliders=[*STOPS], title=title)
        self.stops = STOPS

    def __repr__(self) -> str:
        answered = sum(self.result.a.fetches_because.values())
        return f"Fetching({self.result.a.records} records in {answered} fetches)"
