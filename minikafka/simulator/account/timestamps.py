"""Estimates from a record's timestamp when a real client's program has called `send`.

A program may choose any timestamp, so only a plausible one counts. The date runs ahead of virtual
time (dates.py), and it jumps when the listener skips a stall. A date inside a stall becomes the
time of that stall.
"""

from __future__ import annotations

from bisect import bisect_right

from minikafka.node import MS, NEVER
from minikafka.trace import Call

ROUNDING_US = 3 * MS
"""How far a timestamp may be after its request, because timestamps and dates are rounded to ms."""
BEFORE_CONNECTING_US = 1_000 * MS
"""How long before a client's first connection its program may have called `send`."""
LONGEST_WAIT_US = 300_000 * MS
"""The longest time for which a record can plausibly wait in its producer.

It is librdkafka's default for message.timeout.ms. Other clients give up sooner.
"""


class Timestamps:
    """Converts the timestamps of real clients, which are dates, to the simulator's time."""

    def __init__(self, reports: list[Call]) -> None:
        self.connected_us = {each.node: each.time for each in reports if each.kind == "outside"}
        """The time in µs at which each real client has first connected."""
        changes = [each for each in reports if each.kind == "date_set"]
        self._times = [each.time for each in changes] + [NEVER]  # when the date was set
        self._dates = [each.time + each.what["ahead_us"] for each in changes]  # to what, in µs

    def sent_us(self, client: str, timestamp_ms: int, left_us: int) -> int | None:
        """The time at which a program gave a record to its producer, judged by its timestamp.

        None if the timestamp is not plausible for a request that has left at `left_us`.
        """
        known = bisect_right(self._times, left_us)
        place = bisect_right(self._dates, (timestamp_ms + 1) * MS, hi=known) - 1
        if place < 0:
            return None
        time: int = self._times[place] + max(0, timestamp_ms * MS - self._dates[place])
        if place + 1 < known:
            time = min(time, self._times[place + 1])
        earliest = max(self.connected_us[client] - BEFORE_CONNECTING_US, left_us - LONGEST_WAIT_US)
        return min(time, left_us) if earliest <= time <= left_us + ROUNDING_US else None
