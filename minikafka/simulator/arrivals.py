"""Users who arrive at random times, whether or not the earlier ones have been served.

      arrivals   a    b  c     d          e
      calls      a──── blocks ────┤b c d  e         b, c and d are late

The simulator has one thread, so a call that blocks holds back the later ones. If their clocks
started only then, a long stall would seem to delay one user. That mistake is called *coordinated
omission*. So each call knows how late it is, and `send` and a sweep count that time too.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from math import log
from random import Random
from typing import Any

from minikafka.node import MS


class Arrivals:
    """The users of one `Simulator.arrivals`. During a user's call, this is `sim._arriving`."""

    def __init__(self, sim: Any, per_ms: float, call: Callable[[], object], random: Random) -> None:
        self._sim, self._call, self._random = sim, call, random
        self._mean_us = MS / per_ms
        self._due: float = sim.now  # in µs; a float, so fractions add up
        self._stopped_at: int | None = None
        self.calls = 0
        self.late_calls = 0
        self.late_us = 0  # how long the current user has waited for the earlier ones
        self._unspent_us = 0
        self._schedule()

    def enter(self) -> None:
        """The code of the current user runs from now on."""
        self._sim._arriving = self
        if self._sim.trace is not None:
            self._sim.trace.arrival = self._due, self.late_us

    def leave(self) -> None:
        self._sim._arriving = None
        if self._sim.trace is not None:
            self._sim.trace.arrival = None

    def spend_lateness(self, most_us: int) -> int:
        """The wait that counts towards a send's max.block.ms. A retry does not count it again."""
        spent_us = min(self._unspent_us, most_us)
        self._unspent_us -= spent_us
        return spent_us

    def stop(self) -> None:
        if self._stopped_at is None:
            self._stopped_at = self._sim.now

    def count_missed(self) -> int:
        """The number of users who have arrived, but whose call has not begun."""
        end = self._sim.now if self._stopped_at is None else self._stopped_at
        count, due, random = 0, self._due, copy(self._random)
        while due < end:
            count += 1
            due += self._interval_us(random)
        return count

    def _interval_us(self, random: Random) -> float:
        return -self._mean_us * log(1.0 - random.random())

    def _schedule(self) -> None:
        self._due += self._interval_us(self._random)
        self._sim._push_call(max(int(self._due), self._sim.now), self._arrive)

    def _arrive(self) -> None:
        if self._stopped_at is not None:
            return
        self.late_us = self._unspent_us = self._sim.now - int(self._due)
        self.calls += 1
        self.late_calls += self.late_us > 0
        self.enter()
        try:
            self._call()
        except Exception:
            self.stop()
            raise
        finally:  # a KeyboardInterrupt does not stop the arrivals
            self.leave()
            self._schedule()
