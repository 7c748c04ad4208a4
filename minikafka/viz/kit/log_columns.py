"""What happened to the logs of a run, as columns of numbers for the theatre and `picture`.

A *moment* is an event that changes a log, its broker or its readers:

      moment   0 started   1 append   2 high_watermark   3 position
      log end  0           3
      HW       0                      3
      billing                                            3

Each row above is stored once, as the moments at which it changed (`Steps`) or as the moments of
creation and removal (`Segments`).

In a cluster, each replica has a lane. Roles and the ISR are `Steps` too. They show each broker's
own view: a deposed leader leads until it learns of its successor.

log_events.py fills the columns from a trace.
"""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import dataclass, field
from typing import Any

NEVER_ENDED = -1
"""In a `gone` column: the item still exists when the trace ends."""

ABSENT = -1
"""As an offset, this means that the log no longer exists; as an epoch, that the role has ended."""


@dataclass(slots=True)
class Steps:
    """A number that changes at some moments: `value[i]` holds from `moment[i]` on."""

    moment: list[int] = field(default_factory=list)
    value: list[int] = field(default_factory=list)

    def set(self, moment: int, value: int) -> None:
        if not self.value or self.value[-1] != value:
            self.moment.append(moment)
            self.value.append(value)

    def at(self, moment: int) -> int | None:
        """The value at a moment; None before the first one, and where it is ABSENT."""
        place = bisect_right(self.moment, moment)
        return self.value[place - 1] if place and self.value[place - 1] != ABSENT else None

    @property
    def last(self) -> int:
        return max(0, self.value[-1]) if self.value else 0


@dataclass(slots=True)
class Segments:
    """Files by base offset; each ends where the next existing one begins."""

    base: list[int] = field(default_factory=list)
    born: list[int] = field(default_factory=list)
    gone: list[int] = field(default_factory=list)


@dataclass(slots=True)
class Lane:
    """One partition's log on one broker."""

    broker: str
    topic: str
    partition: int
    log_start: Steps = field(default_factory=Steps)
    high_watermark: Steps = field(default_factory=Steps)
    log_end: Steps = field(default_factory=Steps)
    # The epochs in which this broker leads; empty until the trace reports one.
    epoch: Steps = field(default_factory=Steps)
    # The epochs in which it follows, and whether it is in sync (1 or 0); empty outside clusters.
    follows: Steps = field(default_factory=Steps)
    in_sync: Steps = field(default_factory=Steps)
    # NEW or REMOVED in a reassignment, and then SETTLED; see `standing_of`.
    standing: Steps = field(default_factory=Steps)
    segments: Segments = field(default_factory=Segments)
    readers: dict[str, Steps] = field(default_factory=dict)
    # The readers that are groups, because only the commits of their members are known.
    groups: list[str] = field(default_factory=list)
    # moments at which the broker went down (DOWN), was paused (PAUSED) and came back (UP)
    down: Steps = field(default_factory=Steps)
    # The transactional batches: [born, gone, base, end, producer id, "commit", "abort" or ""]
    transactions: list[list[Any]] = field(default_factory=list)

    @property
    def name(self) -> str:
        return f"{self.topic}-{self.partition}"

    @property
    def is_replica(self) -> bool:
        """Whether this log belongs to a cluster rather than a stand-alone broker."""
        return bool(self.in_sync.value)


@dataclass(slots=True)
class Moments:
    """The time and the event kind of each moment. Only some have a description."""

    time_us: list[int] = field(default_factory=list)
    kind: list[str] = field(default_factory=list)
    text: list[str] = field(default_factory=list)
    events: list[int] = field(default_factory=list)  # the id of the last event that each covers

    def __len__(self) -> int:
        return len(self.time_us)


@dataclass(slots=True)
class LogColumns:
    """The logs of one run."""

    lanes: list[Lane]
    moments: Moments

    @property
    def last(self) -> int:
        """Number of the last moment (-1 when nothing happened)."""
        return len(self.moments) - 1
