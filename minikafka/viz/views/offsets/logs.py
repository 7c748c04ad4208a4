"""Logs with their readers, as `Offsets` and `Groups` draw them (offsets.logs.js).

        0     1     2     3
      [tea] [cake][soup] [pie]        a row: some cells, each with those who have read it,
                    ^ audit           and the position of each reader

Both views collect the *deeds* of a run, merge neighbours into steps, and take a row of each log
after each step.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from minikafka.simulator.history import ABSENT, NOT_YET, Batch, Log, Partition, Timeline
from minikafka.trace import Event
from minikafka.viz.tiny_runs import group_events
from minikafka.viz.views.run import Run, text_of

Json = dict[str, Any]
MOST_CELLS, MOST_STEPS = 20, 8
ENDINGS = {"killed": "was killed", "crashed": "was killed", "stopped": "stopped"}


class Deed(NamedTuple):
    """Something that has happened to a partition, from the offset `first` up to `end`."""

    moment: int
    kind: str
    who: str
    partition: Partition
    first: int
    end: int
    records: int = 0


class Cursor(NamedTuple):
    """The next offset that a program gets, and why it has ended reading, if it has."""

    next: int = ABSENT
    ended: str = ""


class Logs:
    """What the programs of a run have read, and how they have moved their positions."""

    def __init__(self, run: Run) -> None:
        self.run = run
        processes = {it.node: it.what.get("process") for it in run.trace.of("started")}
        self.events = [*_events_of(run, processes)]
        self.settings = {it.node: it.what for it in run.trace.calls if it.kind == "configure"}
        self.order = {name: at for at, name in enumerate(self.settings)}  # of their creation
        self.cursors: dict[Partition, dict[str, Timeline[Cursor]]] = {
            each: defaultdict(lambda: Timeline(Cursor())) for each in run.partitions
        }
        self.deeds: list[Deed] = []  # of the kinds "read", "begin", "seek" and "reset"
        self.readers: dict[tuple[Batch, int], list[Deed]] = defaultdict(list)  # of each record
        self._named = {each.name: each for each in run.partitions}
        self._outcomes: dict[Batch, Batch | None] = {}  # the marker of each transactional batch
        self._originals: dict[int, list[Batch]] = defaultdict(list)  # by the id of their bytes
        self._read_batches()
        roles = {
            name: (processes.get(name), "group_id" in it) for name, it in self.settings.items()
        }
        counts = Counter(roles.values())
        self._names = {
            name: role[0]
            for name, role in roles.items()
            if counts[role] == 1 and name.startswith(f"{role[0]}-")
        }
        for deed in sorted(self._moves(), key=lambda deed: deed.moment):
            self._follow(deed)

    def name(self, client: str) -> str:
        """A process's only consumer, or its only producer, is called like the process."""
        return self._names.get(client) or client

    def setting(self, client: str, name: str) -> Any:
        """A client's setting, or None if the trace does not have it."""
        return self.settings.get(client, {}).get(name)

    def row(self, partition: Partition, moment: int, offsets: list[int]) -> Json:
        """A log at a moment, with a cell for each of these offsets that it has."""
        log = log_of(partition, moment)
        cells = {str(offset): self._cell(log, offset, moment) for offset in offsets}
        return {
            "start": log.start.at(moment),
            "end": log.end.at(moment),
            "readable": log.high_watermark.at(moment),
            "hasGaps": bool(log.compacted or self._outcomes),  # an offset may have no record
            "cells": {offset: cell for offset, cell in cells.items() if cell},
        }

    def reads_of(self, partition: Partition, offset: int, moment: int) -> list[Deed]:
        """The polls that have returned a record."""
        batch = log_of(partition, moment).batch_with(offset, moment)
        reads = self.readers.get((batch, offset), []) if batch else []
        return [each for each in reads if each.moment <= moment]

    def original_of(self, batch: Batch, log: Log) -> Batch | None:
        """An earlier batch in this log that was written from the same bytes, before a retry."""
        earlier = (each for each in self._originals[id(batch.data)] if each.base < batch.base)
        return next((it for it in earlier if log.batch_with(it.base, batch.written) is it), None)

    def lane(self, partition: Partition, anchors: Iterable[int]) -> Json:
        """A log's name, and the offsets that are worth a cell. A narrow picture takes the first."""
        log = log_of(partition, self.run.last)
        ends = (change for each in partition.logs.values() for change in each.end)
        end = max((end for at, end in ends if at <= self.run.last), default=0)
        anchors = [*anchors, log.end.at(self.run.last) - 1, log.start.at(self.run.last)]
        near = (at + by * side for by in range(MOST_CELLS) for at in anchors for side in (-1, 1))
        offsets = [*dict.fromkeys(each for each in near if 0 <= each < end)][:MOST_CELLS]
        return {"topic": partition.topic, "index": partition.index, "end": end, "offsets": offsets}

    def _cell(self, log: Log, offset: int, moment: int) -> Json | None:
        batch = log.batch_with(offset, moment)
        if batch is None:
            return None
        cell: Json = {"record": batch.marker or record_of(batch, offset)}
        if offset < log.start.at(moment) or log.compacted.get(offset, NOT_YET) <= moment:
            cell["mark"] = "deleted"
        elif batch.marker:
            cell["mark"] = "marker"
        elif self._is_aborted(batch, moment):
            cell["mark"] = "aborted"
        elif original := self.original_of(batch, log):
            cell |= {"mark": "copy", "of": original.base + offset - batch.base}
        return cell

    def _is_aborted(self, batch: Batch, moment: int) -> bool:
        marker = self._outcomes.get(batch)
        return marker is not None and marker.marker == "abort" and marker.written <= moment

    def _read_batches(self) -> None:
        """Read backwards, so that a transaction's marker comes before its records."""
        markers = {}
        for moment, batch in reversed(self.run.history.appended.items()):
            what = self.run.trace.events[moment].what
            if batch.written == moment and batch.data is not None:
                self._originals[id(batch.data)].insert(0, batch)
            if batch.written == moment and "transaction" in what:
                key = what["topic"], what["partition"], what["transaction"]
                if batch.marker:
                    markers[key] = batch
                self._outcomes[batch] = markers.get(key)

    def _moves(self) -> list[Deed]:
        """Everything that changes a cursor. A position that a poll has moved is "taken"."""
        moves = [deed for each in self.run.partitions for deed in drops_of(each)]
        positions: dict[str, list[Deed]] = defaultdict(list)
        for moment, (_, node, kind, _, what) in self.events:
            if kind == "position" and (partition := self._partition_of(what)):
                positions[node].append(Deed(moment, "seek", node, partition, 0, what["offset"]))
            elif kind in ENDINGS or kind in ("partitions_revoked", "partitions_lost"):
                names = self._named.keys() & what.get("partitions", self._named)
                how = ENDINGS.get(kind, "stopped")
                moves += [Deed(moment, how, node, self._named[name], 0, 0) for name in names]
        for time, node, kind, after, what in self.run.trace.calls:
            partition = self._partition_of(what) if kind == "poll" else None
            if partition and time <= self.run.until:
                offsets = what["first_offset"], what["last_offset"] + 1
                moves.append(Deed(after, "read", node, partition, *offsets, what["records"]))
                _mark_taken(positions[node], moves[-1])
        return [move for each in positions.values() for move in each] + moves

    def _follow(self, deed: Deed) -> None:
        moment, kind, who, partition, _, end, _ = deed
        cursors, log = self.cursors[partition], log_of(partition, moment)
        old = cursors[who].last if who in cursors else Cursor()
        if kind == "read":
            self._note_read(deed)
            position = partition.positions[who].at(moment)
            is_past = self._hides(log, end, position, moment)
            cursors[who].set(moment, Cursor(position if is_past else end))
        elif kind == "drop":
            for each in cursors.values():
                each.set(moment, Cursor())
        elif kind in ENDINGS.values():
            if old.next != ABSENT and not old.ended:
                cursors[who].set(moment, Cursor(old.next, kind))
        elif not old.ended and self._hides(log, old.next, end, moment):
            cursors[who].set(moment, Cursor(end))
        elif kind == "seek":
            cursors[who].set(moment, Cursor(end))
            if old.ended or old.next == ABSENT:
                kind = "begin"
            elif not log.start.at(moment) <= old.next <= log.end.at(moment):
                kind = "reset"
            if end != max(0, old.next):
                self.deeds.append(deed._replace(kind=kind, first=old.next))

    def _hides(self, log: Log, first: int, end: int, moment: int) -> bool:
        """Whether a consumer may pass these offsets without returning a record."""
        return first < end and all(self._is_hidden(log, at, moment) for at in range(first, end))

    def _is_hidden(self, log: Log, offset: int, moment: int, hides_aborted: bool = True) -> bool:
        batch = log.batch_with(offset, moment)
        if batch is None:
            return False
        is_aborted = hides_aborted and self._is_aborted(batch, moment)
        return is_aborted or not has_record(log, offset, moment)

    def _note_read(self, deed: Deed) -> None:
        self.deeds.append(deed)
        log = log_of(deed.partition, deed.moment)
        is_strict = self.setting(deed.who, "isolation_level") == "read_committed"
        has_all = deed.records == deed.end - deed.first
        for offset in range(deed.first, deed.end):
            batch = log.batch_with(offset, deed.moment)
            if batch and (has_all or not self._is_hidden(log, offset, deed.moment, is_strict)):
                self.readers[batch, offset].append(deed)

    def _partition_of(self, what: Json) -> Partition | None:
        return self._named.get(f"{what['topic']}-{what['partition']}")


def _events_of(run: Run, processes: Json) -> Iterator[tuple[int, Event]]:
    """When a program ends, the simulator kills its open clients. Here, they have only stopped."""
    exits = {(it.node, it.time) for it in run.trace.of("process_ended", "process_failed")}
    for moment, event in group_events(run.trace):
        if moment > run.last:
            return
        has_exited = event.kind == "killed" and (processes.get(event.node), event.time) in exits
        yield moment, event._replace(kind="stopped") if has_exited else event


def _mark_taken(positions: list[Deed], poll: Deed) -> None:
    """A loop over a consumer takes many records at once, but its program may get only the first."""
    end = bisect_right(positions, poll.moment, key=lambda each: each.moment)
    own = (at for at in reversed(range(end)) if positions[at].partition is poll.partition)
    first = next(own, end)
    if first < end and positions[first].kind == "seek":
        positions[first:end] = [each._replace(kind="taken") for each in positions[first:end]]


def log_of(partition: Partition, moment: int) -> Log:
    """The leader's log. Its offsets are ABSENT while the partition does not exist."""
    return partition.logs.get(partition.leader.at(moment)) or Log()


def has_record(log: Log, offset: int, moment: int) -> bool:
    batch = log.batch_with(offset, moment)
    return bool(batch and not batch.marker and log.compacted.get(offset, NOT_YET) > moment)


def loss(moment: int, kind: str, who: str, partition: Partition, first: int) -> Deed:
    """The deed that removes all records from the offset `first` on."""
    log = log_of(partition, moment - 1)
    offsets = range(max(first, log.start.at(moment - 1)), log.end.at(moment - 1))
    count = sum(has_record(log, each, moment - 1) for each in offsets)
    return Deed(moment, kind, who, partition, first, offsets.stop, count)


def drops_of(partition: Partition) -> list[Deed]:
    """The deletions of its topic."""
    return [
        loss(at, "drop", partition.topic, partition, 0) for at, to in partition.leader if not to
    ]


def record_of(batch: Batch, offset: int) -> list[str | None]:
    if not batch.records:
        return [None, "?"]
    record = batch.records[offset - batch.base]
    return [text_of(record.key), text_of(record.value)]


def chosen_steps(kinds: Sequence[object]) -> list[int]:
    """The numbers of the steps to tell: the first of each kind, and then the last ones."""
    firsts = {kind: at for at, kind in reversed([*enumerate(kinds)])}
    wanted = dict.fromkeys([*sorted(firsts.values()), *reversed(range(len(kinds)))])
    return sorted([*wanted][:MOST_STEPS])


def listed(names: Iterable[object], noun: str = "") -> str:
    """`A`, `A and B`, `A, B and C`. With a noun, more than three are only counted."""
    *others, last = dict.fromkeys(map(str, names))
    if noun and len(others) > 2:
        return f"{len(others) + 1} {noun}"
    return f"{', '.join(others)} and {last}" if others else last


def left_out(**counts: int) -> str:
    """A view's note. Each keyword is a plural noun."""
    parts = [f"{n:,} {noun if n > 1 else noun[:-1]}" for noun, n in counts.items() if n > 0]
    return f"Left out: {listed(parts)}." if parts else ""
