"""Timers for work that a node has to do later.

      at(12 ms, expire fetch A)      ┐
      at(500 ms, expire fetch B)     ├─►  fire(now): runs the due timers in time order
      at(45 s, end a session)        ┘    and returns the time of the next call

minikafka uses a heap, whereas Kafka uses hierarchical timing wheels. A cancelled timer stays in the
heap until it is due, or until cancelled timers are in the majority. Timers with the same time are
called in the order in which they were set, so the same seed gives the same trace.

A timeout that is often extended, such as a group member's session, does not need a new timer each
time. Let the old timer fire, check whether the timeout has really passed, and if not, set the next
timer.

A timer that is set for `now` fires in the same turn, so a callback that always sets one causes an
infinite loop.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heapify, heappop, heappush

from minikafka.node import NEVER

Call = Callable[[int], None]
"""Called with `now`."""


class Timer:
    """A scheduled call. `Timers.cancel` cancels it."""

    __slots__ = ("call", "time")

    def __init__(self, time: int, call: Call) -> None:
        self.time = time
        self.call: Call | None = call  # None once fired or cancelled

    def __repr__(self) -> str:
        return f"Timer(at {self.time}{'' if self.call else ', over'})"


class Timers:
    """A node's timers. Invariant: `len` counts the pending timers."""

    __slots__ = ("_heap", "_waiting", "created_count")

    def __init__(self) -> None:
        self._heap: list[tuple[int, int, Timer]] = []
        self.created_count = 0  # also orders timers with the same time
        self._waiting = 0

    def __len__(self) -> int:
        return self._waiting

    def at(self, time: int, call: Call) -> Timer:
        """Call `call` in the first turn at or after `time`."""
        timer = Timer(time, call)
        self.created_count += 1
        self._waiting += 1
        heappush(self._heap, (time, self.created_count, timer))
        return timer

    def cancel(self, timer: Timer) -> None:
        """Cancel a timer. Has no effect if it has already fired."""
        if timer.call is None:
            return
        timer.call = None
        self._waiting -= 1
        if len(self._heap) > 2 * self._waiting + 100:
            self._heap = [entry for entry in self._heap if entry[2].call is not None]
            heapify(self._heap)

    def fire(self, now: int) -> int:
        """Fire all timers that are due; returns the time of the next one, or NEVER.

        If a call sets a timer for `now` or earlier, that timer fires in the same turn.
        """
        while self._heap:
            time, _, timer = self._heap[0]
            call = timer.call
            if call is not None and time > now:
                return time
            heappop(self._heap)
            if call is not None:
                timer.call = None
                self._waiting -= 1
                call(now)
        return NEVER
