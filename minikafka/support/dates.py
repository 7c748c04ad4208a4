"""The date, which differs from a node's `now` once a simulator has listened to real clients.

A simulator's clock begins in 1970, but real clients put today's date on their records. The clock
cannot jump to today, because every session would expire, and retention would delete the earlier
records. So it goes on, the date runs ahead of it, and each timestamp is judged by its own clock.
"""

from __future__ import annotations

DAY_MS = 24 * 3_600_000


class Calendar:
    """`ahead_ms` is how far the date is ahead of `now`. Only a listener changes it."""

    __slots__ = ("ahead_ms",)

    def __init__(self) -> None:
        self.ahead_ms = 0

    def on_clock(self, timestamp_ms: int, now_ms: int) -> int:
        """A record's timestamp as a time that can be compared with `now_ms`."""
        is_date = timestamp_ms > now_ms + DAY_MS
        return timestamp_ms - self.ahead_ms if is_date else timestamp_ms


SAME_AS_CLOCK = Calendar()
