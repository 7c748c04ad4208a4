"""The clock for a node on real sockets.

Time follows the monotonic clock, so timers ignore small or backward adjustments of the wall clock.
The wall clock is checked once a second. If it is more than a second ahead, time jumps forward, for
timers too: the machine has probably slept, and new records carry the new time.

If the wall clock is set back, time stays ahead of it by `lead_us`. Logs subtract that when they
compute the age of records, so they delete nothing early.

Differs: after the wall clock is set back, the timestamps that a process assigns stay ahead until it
is restarted. Kafka's timestamps follow the wall clock.
"""

from __future__ import annotations

from minikafka.engine.runtime.system import monotonic_ns, time_ns

SECOND_NS = 1_000_000_000


class Clock:
    """Microseconds since the Unix epoch. The value never decreases."""

    __slots__ = ("_ahead_ns", "_check_at_ns")

    def __init__(self) -> None:
        self._ahead_ns = time_ns() - monotonic_ns()
        self._check_at_ns = 0

    def now(self) -> int:
        now_ns = monotonic_ns() + self._ahead_ns
        if now_ns >= self._check_at_ns:
            now_ns = self._check_wall_clock(now_ns)
        return now_ns // 1000

    def lead_us(self) -> int:
        """How far `now` is ahead of the wall clock."""
        return max(0, self.now() - time_ns() // 1000)

    def _check_wall_clock(self, now_ns: int) -> int:
        jump_ns = time_ns() - now_ns
        if jump_ns > SECOND_NS:
            self._ahead_ns += jump_ns
            now_ns += jump_ns
        self._check_at_ns = now_ns + SECOND_NS
        return now_ns
