"""Text diagrams: `picture(x)` for the REPL, notebooks, transcripts and assertion messages.

    >>> picture(broker.statistics())
    orders-0  [2 3 4 5 6/7 8 9|10 11       LEO 12  HW 10  log start 2  epoch 0
    orders-1  [0 1 2|                      LEO 3   HW 3   log start 0  epoch 0
              [ log start   / next file   | high watermark

    >>> picture(sim.trace)                 # the end of a run, with its readers
    orders-0  [2 3 4 5 6/7 8 9|10 11       LEO 12  HW 10  log start 2  epoch 0
      billing      ^                       next 5, lag 5
              [ log start   / next file   | high watermark   ^ next to be read

    >>> picture(sim)                       # a cluster, after broker 3 was away for a while
    orders-0  broker-1  [0 1 2 3 4 5 6|  LEO 7     HW 7     log start 0  epoch 1  leader, ISR 1 2
              broker-2  [0 1 2 3 4 5 6|  LEO 7     HW 7     log start 0  epoch 1
              broker-3  [0 1 2 3 4|      LEO 5     HW 5     log start 0  epoch 0  out of sync
                        [ log start   | high watermark

The leader is listed first. A long log shows only its first and last offsets, with `…` between them.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any

from minikafka.simulator.listening.lock import exclusive
from minikafka.support.escaping import escaped
from minikafka.trace import Trace
from minikafka.viz.final_logs import Lane, final_logs
from minikafka.viz.kit.reassignments import NEW, REMOVED, SETTLED
from minikafka.viz.kit.trace_index import DOWN, PAUSED

ROOM = 56
"""Columns for the offsets of one log. REPLICA_ROOM is for replicas, which also show a broker."""

REPLICA_ROOM = 40

STATES = {DOWN: ["broker down"], PAUSED: ["broker paused"]}

NOT_IN_SYNC = {SETTLED: "out of sync", NEW: "new, not in sync yet", REMOVED: "removed"}

SIGNS = {"open": "?", "commit": "+", "abort": "x", "C": "C", "A": "A"}
"""The sign after a transactional offset."""

HEAD = 3
"""Offsets kept from the start of a log that does not fit."""


class Text(str):
    """Text that is its own repr, so that a notebook shows lines and not `\\n`."""

    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


@exclusive
def picture(thing: Trace | Any) -> Text:
    """Draw partition logs as text.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        print(picture(sim))

    `thing` is a simulator, its trace, or a log, partition or broker that has a `statistics()`
    method. You can also pass the result of `statistics()`.
    """
    if isinstance(thing, Trace):
        return trace_picture(thing)
    if hasattr(thing, "statistics"):
        return picture(thing.statistics())
    if hasattr(thing, "trace"):
        if thing.trace is None:
            raise ValueError(f"{thing!r} keeps no trace; draw one of its brokers instead")
        return picture(thing.trace)
    partitions = getattr(thing, "partitions", (thing,))
    return _drawing([_of_statistics(partition) for partition in partitions])


def trace_picture(trace: Trace, topics: list[str] | None = None) -> Text:
    """The logs of these topics at the end of a run. The default is all but the internal topics."""
    lanes = final_logs(trace, topics)
    if all(lane.is_in_sync is None for lane in lanes):
        return _drawing([_of_lane(lane) for lane in lanes])
    partitions = groupby(lanes, lambda lane: lane.partition.name)
    return _drawing([row for _, each in partitions for row in _replicas(list(each))])


@dataclass(slots=True)
class _Row:
    """One log, from statistics or from a trace."""

    name: str
    log_start: int
    log_end: int
    bases: Sequence[int]
    readers: dict[str, int] = field(default_factory=dict)
    note: str = ""
    high_watermark: int | None = None  # unknown for a log without a partition
    broker: str = ""  # set only if the broker is shown
    every: range = range(0)  # the offsets to align; this log's by default
    states: dict[int, str] = field(default_factory=dict)  # of the transactional offsets
    has_signs: bool = False  # whether each offset has a column for its state
    groups: Sequence[str] = ()  # the readers of which only the committed offset is known

    def __post_init__(self) -> None:
        self.every = range(self.log_start, self.log_end)
        self.readers = {escaped(name): at for name, at in self.readers.items()}


def _replicas(lanes: list[Lane]) -> list[_Row]:
    """The logs of one partition, the leader's first."""
    latest = max((lane.leads for lane in lanes if lane.leads is not None), default=None)
    isr = " ".join(lane.broker.removeprefix("broker-") for lane in lanes if lane.is_in_sync)
    lanes = sorted(lanes, key=lambda lane: latest is None or lane.leads != latest)
    rows = []
    for lane in lanes:
        marks = []
        if lane.leads is not None and lane.life != DOWN:
            marks.append("leader" if lane.leads == latest else "deposed")
        if lane is lanes[0]:
            marks.append(f"ISR {isr}")
        elif lane.is_in_sync is False:
            marks.append(NOT_IN_SYNC[lane.standing])
        rows.append(_of_lane(lane, marks))
    offsets = range(min(row.log_start for row in rows), max(row.log_end for row in rows))
    has_signs = any(row.has_signs for row in rows)
    for lane, row in zip(lanes, rows, strict=True):
        row.name = row.name if lane is lanes[0] else ""
        row.broker, row.every, row.has_signs = lane.broker, offsets, has_signs
    return rows


def _of_lane(lane: Lane, marks: Sequence[str] = ()) -> _Row:
    readers = {name: offset for name, offset in lane.readers.items() if offset is not None}
    epoch = lane.follows if lane.leads is None else lane.leads
    note = f"  epoch {epoch}" if epoch is not None else ""
    marks = [*marks, *STATES.get(lane.life, ())]
    note += f"  {', '.join(marks)}" if marks else ""
    log = lane.log
    row = _Row(lane.partition.name, max(0, log.start.last), log.end.last, lane.bases, readers, note)
    row.groups = [escaped(name) for name in readers if name in lane.groups]
    row.high_watermark = max(0, log.high_watermark.last)
    if lane.has_transactions:
        row.states, stable = lane.transactions()
        row.note, row.has_signs = f"  LSO {stable}{note}", True
    return row


def _of_statistics(statistics: Any) -> _Row:
    row = _Row(
        f"{statistics.topic}-{statistics.partition}",
        statistics.log_start_offset,
        statistics.log_end_offset,
        [segment.base_offset for segment in statistics.segments],
    )
    row.high_watermark = getattr(statistics, "high_watermark", None)
    epoch = getattr(statistics, "leader_epoch", None)
    row.note = f"  epoch {epoch}" if epoch is not None else ""
    return row


def _drawing(rows: list[_Row]) -> Text:
    if not rows:
        return Text("no partition")
    names = [row.name for row in rows] + [f"  {name}" for row in rows for name in row.readers]
    indent = max(len(name) for name in names) + 2
    brokers = max(len(row.broker) + 2 if row.broker else 0 for row in rows)
    drawn = [_offsets(row) for row in rows]
    room = max(len(text) for text, _ in drawn) + 2
    lines = []
    for row, (text, columns) in zip(rows, drawn, strict=True):
        high = "" if row.high_watermark is None else f"  HW {row.high_watermark:<4}"
        numbers = f"LEO {row.log_end:<4}{high}  log start {row.log_start}{row.note}"
        lines.append(f"{row.name:<{indent}}{row.broker:<{brokers}}{text:<{room}}{numbers}")
        for name, at in row.readers.items():
            pointer = " " * _column(columns, at) + "^"
            lag = "" if row.high_watermark is None else f", lag {max(0, row.high_watermark - at)}"
            kind = "committed" if name in row.groups else "next"
            lines.append(f"{'  ' + name:<{indent + brokers}}{pointer:<{room}}{kind} {at}{lag}")
    lines.append(" " * (indent + brokers) + _legend(rows))
    if any(row.states for row in rows):
        signs = "? open   + committed   x aborted   C, A markers   LSO last stable offset"
        lines.append(" " * (indent + brokers) + f"transactions: {signs}")
    return Text("\n".join(escaped(line.rstrip()) for line in lines))


def _legend(rows: list[_Row]) -> str:
    marks = ["[ log start"]
    if any(len(row.bases) > 1 for row in rows):
        marks.append("/ next file")
    if any(row.high_watermark is not None for row in rows):
        marks.append("| high watermark")
    if any(len(row.readers) > len(row.groups) for row in rows):
        marks.append("^ next to be read")
    if any(row.groups for row in rows):
        marks.append("^ a group’s committed offset")
    return "   ".join(marks)


def _offsets(row: _Row) -> tuple[str, list[tuple[int, int]]]:
    """The offsets with their marks, and where each drawn offset begins: (offset, column)."""
    every, end = row.every, row.every.stop
    width = len(str(end)) + 1 + row.has_signs
    room = REPLICA_ROOM if row.broker else ROOM
    if len(every) * width > room:
        tail = max(HEAD, room // width - HEAD - 1)
        shown = [*every[:HEAD], -1, *every[-tail:]]
    else:
        shown = list(every)
    text, columns = "", []
    for offset in [*shown, end]:
        word = "…" if offset < 0 else str(offset)
        word += SIGNS.get(row.states.get(offset, ""), " " * row.has_signs)
        if (offset if offset >= 0 else shown[HEAD + 1] - 1) < row.log_start:
            text += " " * (len(word) + 1)  # only another replica has it
            continue
        text += _mark(row, min(offset, row.log_end))
        if offset >= 0:
            columns.append((offset, len(text)))
        if offset >= row.log_end:
            break
        text += word
    return text, columns


def _mark(row: _Row, offset: int) -> str:
    """The mark before an offset. The high watermark hides a file's end."""
    if offset == row.high_watermark and offset > row.log_start:
        return "|"
    if offset == row.log_start:
        return "[|" if offset == row.high_watermark else "["
    return "/" if offset in row.bases and offset < row.log_end else " "


def _column(columns: list[tuple[int, int]], at: int) -> int:
    """The column of an offset. If it is left out, the column of the previous drawn offset."""
    return max((column for offset, column in columns if offset <= at), default=0)
