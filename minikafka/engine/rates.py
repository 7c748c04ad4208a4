"""Measures a rate, such as bytes per second, and how long it stays above a limit.

      16,000 B in the last 10 s is 1,600 B/s. If the limit is 1,000 B/s, the client has to wait
      for 6 s: the rate is then 16,000 B in 16 s.

Client quotas (broker/quotas.py) and replication throttles (replica/throttle.py) use this. Times are
in µs.
"""

from __future__ import annotations

from collections import deque

from minikafka.node import MS

MOST_US = ((1 << 31) - 1) * MS
"""24 days, the maximum `throttle_time_ms`."""


class Rate:
    """Counts in time windows, like Kafka's Rate.

    All windows but one count as full from the start; otherwise the first request would look like a
    high rate.
    """

    __slots__ = ("_windows", "count", "window_us")

    def __init__(self, window_us: int, count: int) -> None:
        self.window_us = window_us
        self.count = count
        self._windows: deque[list[int]] = deque()  # [start of the window, count]

    def add(self, amount: int, now: int) -> None:
        windows = self._windows
        if not windows or now - windows[-1][0] >= self.window_us:
            late = (now - windows[-1][0]) % self.window_us if windows else 0
            windows.append([now - late, 0])
        windows[-1][1] += amount

    def over(self, now: int) -> tuple[int, int]:
        """The total count, and the time that it covers."""
        windows = self._windows
        while windows and now - windows[0][0] >= self.count * self.window_us:
            windows.popleft()
        elapsed = now - windows[0][0] if windows else 0
        return sum(window[1] for window in windows), self._length(elapsed)

    def _length(self, elapsed: int) -> int:
        lacking = max(0, self.count - 1 - elapsed // self.window_us)
        return elapsed + lacking * self.window_us or self.window_us

    def excess_us(self, bound: float, now: int) -> int:
        """The time until the rate drops to `bound`, or 0 if it does not exceed it."""
        total, elapsed = self.over(now)
        allowed = bound * elapsed / 1_000_000
        if total <= allowed:
            return 0
        return int(min((total - allowed) * elapsed / allowed, MOST_US)) if allowed else MOST_US


class SimpleRate(Rate):
    """Like `Rate`, but only the first window counts as full from the start. Kafka's SimpleRate."""

    __slots__ = ()

    def _length(self, elapsed: int) -> int:
        return max(elapsed, self.window_us)
