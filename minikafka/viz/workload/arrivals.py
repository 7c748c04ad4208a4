"""When the records of a workload arrive, and what they contain. Times are in µs."""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from math import log
from random import Random

from minikafka.node import MS
from minikafka.support.numeric import convert_fields

CUSTOMERS = ("alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi")
PRODUCTS = ("tea", "coffee", "scone", "soup", "juice", "milk", "bread", "an apple")


@dataclass(frozen=True, slots=True)
class Arrivals:
    """Records that a program will send: a Poisson process, the same for every configuration.

    From `burst_ms[0]` to `burst_ms[1]`, they arrive `burst` times as often. The program calls
    flush() at each time in `flush_ms`, and close() at the end of `window_ms`.
    """

    per_ms: float = 0.5
    record_bytes: int = 400
    window_ms: float = 100
    burst: float = 1
    burst_ms: tuple[float, float] = (0, 0)
    flush_ms: tuple[float, ...] = ()

    def __post_init__(self) -> None:
        convert_fields(self)

    @property
    def expected_count(self) -> float:
        """The average number of records."""
        first, last = (min(ms, self.window_ms) for ms in self.burst_ms)
        return self.per_ms * (self.window_ms + (self.burst - 1) * (last - first))

    def times(self, seed: int) -> list[int]:
        """The arrival times in µs. Every rate uses the same random numbers."""
        draw, now = Random(f"{seed}/microscope").random, 0.0
        found: list[int] = []
        first, last = self.burst_ms
        while True:
            per_us = self.per_ms / MS * (self.burst if first <= now / MS < last else 1)
            now -= log(1.0 - draw()) / per_us
            if now >= self.window_ms * MS:
                return found
            found.append(int(now))

    def values(self, seed: int) -> list[bytes]:
        """The record values: JSON lines, so that compression has an effect."""
        return list(_values(self.record_bytes, seed))


@dataclass(frozen=True, slots=True)
class ChosenArrivals(Arrivals):
    """Records that arrive at given times instead of random ones."""

    at_ms: tuple[int, ...] = ()

    def times(self, seed: int) -> list[int]:
        return [ms * MS for ms in sorted(self.at_ms)]


@lru_cache(maxsize=64)
def _values(size_bytes: int, seed: int) -> tuple[bytes, ...]:
    random = Random(f"{seed}/values")
    found = []
    for number in range(61):
        line = ""
        while len(line) < size_bytes:
            who, what = random.choice(CUSTOMERS), random.choice(PRODUCTS)
            line += f'{{"n":{random.randrange(10**6)},"who":"{who}","what":"{what}","at":{number}}}'
        found.append(line[:size_bytes].encode())
    return tuple(found)
