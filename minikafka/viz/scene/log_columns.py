"""What happened to the logs of a run, as columns of numbers for the log strip.

A *moment* is an event that the log strip shows. The picture depends only on the moment's number, so
scrubbing back shows exactly the earlier state:

      moment   0 started   1 produce   2 append   3 high_watermark   4 position
      batches                          0..2 born
      log end  0                       3
      HW       0                                  3
      billing                                                        3

Each row above is stored once, as the moments at which it changed (`Steps`) or as the moments of
creation and removal (`Batches`, `Segments`). The browser gets these columns once and needs no
kernel afterwards; the static picture and the text picture read the same ones.

In a cluster, each replica has a lane. Roles and the ISR are `Steps` too. They show each broker's
own view: a deposed leader leads until it learns of its successor.

log_events.py fills the columns from a trace.
"""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import asdict, dataclass, field
from typing import Any

from minikafka.simulator.account.kills import KILLS
from minikafka.viz.shared.kills import STOPPED

NEVER_ENDED = -1
"""In an `end` column: the item still exists when the trace ends."""

ABSENT = -1
"""As an offset, this means that the log no longer exists; as an epoch, that the role has ended."""

ENDINGS = (STOPPED, *KILLS.values())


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
class Batches:
    """Appended batches: offsets `base` to `end` (exclusive), alive from `born` until `gone`."""

    base: list[int] = field(default_factory=list)
    end: list[int] = field(default_factory=list)
    size_bytes: list[int] = field(default_factory=list)
    born: list[int] = field(default_factory=list)
    gone: list[int] = field(default_factory=list)
    # One [key, value] per record, as text or None. Empty if the trace lacks the records.
    records: list[list[list[str | None]]] = field(default_factory=list)
    indexed: list[bool] = field(default_factory=list)  # whether the offset index points to it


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
    batches: Batches = field(default_factory=Batches)
    segments: Segments = field(default_factory=Segments)
    readers: dict[str, Steps] = field(default_factory=dict)
    # Why a reader no longer reads, as an index of ENDINGS. It is ABSENT while it reads.
    endings: dict[str, Steps] = field(default_factory=dict)
    # The readers that are groups, because only the commits of their members are known.
    groups: list[str] = field(default_factory=list)
    # moment of a truncation -> the log end offset before it
    cut: dict[int, int] = field(default_factory=dict)
    # moments at which the broker went down (DOWN), was paused (PAUSED) and came back (UP)
    down: Steps = field(default_factory=Steps)
    # The transactional batches: [born, gone, base, end, producer id, "commit", "abort" or ""]
    transactions: list[list[Any]] = field(default_factory=list)

    @property
    def name(self) -> str:
        return f"{self.topic}-{self.partition}"

    @property
    def first(self) -> int:
        """The lowest offset that this log ever held: where its axis begins."""
        return min([*self.segments.base, *self.batches.base], default=0)

    @property
    def is_replica(self) -> bool:
        """Whether this log belongs to a cluster rather than a stand-alone broker."""
        return bool(self.in_sync.value)


@dataclass(slots=True)
class Flights:
    """Produce requests, with the moments when they were sent, ended and were acknowledged."""

    lane: list[int] = field(default_factory=list)
    label: list[list[str]] = field(default_factory=list)  # alternative labels, longest first
    sent: list[int] = field(default_factory=list)
    end: list[int] = field(default_factory=list)
    lost: list[bool] = field(default_factory=list)
    base: list[int] = field(default_factory=list)  # offset of the first record; -1: not written
    acknowledged: list[int] = field(default_factory=list)  # when the producer got the ack


@dataclass(slots=True)
class Moments:
    """The time, event kind, lane (or -1) and description of each moment."""

    time_us: list[int] = field(default_factory=list)
    kind: list[str] = field(default_factory=list)
    lane: list[int] = field(default_factory=list)
    text: list[str] = field(default_factory=list)
    events: list[int] = field(default_factory=list)  # the id of the last event that each covers

    def __len__(self) -> int:
        return len(self.time_us)


@dataclass(slots=True)
class HashedKey:
    """A key and the partition that it hashes to."""

    text: str
    hash: str
    partition: int


@dataclass(slots=True)
class LogColumns:
    """Everything a log strip shows for one run."""

    lanes: list[Lane]
    moments: Moments
    flights: Flights
    # The keys of the only topic shown, if there are few and they were partitioned by hash.
    keys: list[HashedKey]

    @property
    def last(self) -> int:
        """Number of the last moment (-1 when nothing happened)."""
        return len(self.moments) - 1

    @property
    def record_count(self) -> int:
        """The total number of appended records."""
        return sum(lane.batches.end[i] - base for lane in self.lanes
                   for i, base in enumerate(lane.batches.base))  # fmt: skip

    def to_json(self) -> dict[str, Any]:
        """The columns as plain values, for the browser."""
        plain = asdict(self)
        for lane, row in zip(self.lanes, plain["lanes"], strict=True):
            row["name"] = lane.name
            row["first"] = lane.first
        return plain
