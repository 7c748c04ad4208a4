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
from itertools import pairwise
from typing import Any, NamedTuple

from minikafka.record.batch import batches
from minikafka.simulator.history import ABSENT, NOT_YET, Batch, Log, Partition, Timeline
from minikafka.trace import Event
from minikafka.viz.tiny_runs import group_events
from minikafka.viz.views.run import Run, text_of
from minikafka.wire.messages.fetch import FetchRequest, FetchResponse
from minikafka.wire.topics import partitions_of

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
        self._originals: dict[int, list[Batch]] = defaultdict(list)  # by the id of their bytes
        for moment, batch in run.history.appended.items():
            if batch.written == moment and batch.data is not None:
                self._originals[id(batch.data)].append(batch)
        self.has_transactions = any(
            it.transaction is not None for it in run.history.appended.values()
        )
        self.unrecorded = {it.node for it in run.trace.of("position")} - self.settings.keys()
        """The consumers of other libraries. A record counts as read when they have fetched it."""
        self.strict = {
            name
            for name, it in self.settings.items()
            if it.get("isolation_level") == "read_committed"
        }
        """The consumers that skip aborted records, and wait for open transactions."""
        self._groups: dict[str, Timeline[str | None]] = defaultdict(lambda: Timeline(None))
        for call in run.trace.calls:
            if call.kind == "configure" and "group_id" in call.what:
                self._groups[call.node].set(call.after, call.what["group_id"])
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

    def group_of(self, client: str, moment: int) -> str | None:
        """A later consumer with the same name may be in another group."""
        return self._groups[client].at(moment)

    def note_on(self, clients: Iterable[str]) -> str:
        """A view's note, if some of these clients belong to another library."""
        names = sorted(self.unrecorded.intersection(clients))
        if not names:
            return ""
        return f"The polls of {listed(names, 'clients')} are not recorded, so “read” means fetched."

    def row(self, partition: Partition, moment: int, offsets: list[int]) -> Json:
        """A log at a moment, with a cell for each of these offsets that it has."""
        log = partition.log_at(moment)
        cells = {str(offset): self._cell(log, offset, moment) for offset in offsets}
        return {
            "start": log.start.at(moment),
            "end": log.end.at(moment),
            "readable": log.high_watermark.at(moment),
            "hasGaps": bool(log.compacted or self.has_transactions),  # offsets without a record
            "cells": {offset: cell for offset, cell in cells.items() if cell},
        }

    def reads_of(self, partition: Partition, offset: int, moment: int) -> list[Deed]:
        """The polls that have returned a record."""
        batch = partition.log_at(moment).batch_with(offset, moment)
        reads = self.readers.get((batch, offset), []) if batch else []
        return [each for each in reads if each.moment <= moment]

    def original_of(self, batch: Batch, log: Log) -> Batch | None:
        """An earlier batch in this log that was written from the same bytes, before a retry."""
        earlier = (each for each in self._originals[id(batch.data)] if each.base < batch.base)
        return next((it for it in earlier if log.batch_with(it.base, batch.written) is it), None)

    def lane(self, partition: Partition, anchors: Iterable[int]) -> Json:
        """A log's name, and the offsets that are worth a cell. A narrow picture takes the first."""
        log = partition.log_at(self.run.last)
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
        elif log.marker_of(batch, moment) == "abort":
            cell["mark"] = "aborted"
        elif original := self.original_of(batch, log):
            cell |= {"mark": "copy", "of": original.base + offset - batch.base}
        elif batch.transaction is not None and not log.marker_of(batch, moment):
            cell["mark"] = "open"
        return cell

    def _moves(self) -> list[Deed]:
        """Everything that changes a cursor. A position that a poll has moved is "taken"."""
        moves = [deed for each in self.run.partitions for deed in drops_of(each)]
        positions: dict[str, list[Deed]] = defaultdict(list)
        for moment, (_, node, kind, _, what) in self.events:
            if kind == "position" and (partition := self._partition_of(what)):
                positions[node].append(Deed(moment, "seek", node, partition, 0, what["offset"]))
            elif kind in ("sent", "delivered") and node in self.unrecorded:
                moves += self._fetched(moment, node, getattr(what, "body", None))
            elif kind == "partitions_assigned" and node in self.unrecorded:
                self._groups[node].set(moment, what["group"])
                kept = (self._named[name] for name in what["partitions"] if name in self._named)
                moves += [Deed(moment, "assigned", node, each, 0, 0) for each in kept]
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

    def _fetched(self, moment: int, who: str, body: object) -> Iterator[Deed]:
        """The records that a message brings to a consumer of another library."""
        if isinstance(body, FetchRequest) and body.isolation_level:
            self.strict.add(who)
        if not isinstance(body, FetchResponse):
            return
        for (topic, index), result in partitions_of(body).items():
            headers = [header for _, header in batches(result.records or b"")]
            if headers and (partition := self._named.get(f"{topic}-{index}")):
                log = partition.log_at(moment)
                first = max(headers[0].base_offset, partition.positions[who].at(moment))
                offsets = range(first, headers[-1].next_offset)
                count = sum(
                    not self._is_hidden(log, at, moment, who in self.strict) for at in offsets
                )
                yield Deed(moment, "read", who, partition, first, offsets.stop, count)

    def _follow(self, deed: Deed) -> None:
        moment, kind, who, partition, _, end, _ = deed
        cursors, log = self.cursors[partition], partition.log_at(moment)
        old = cursors[who].last if who in cursors else Cursor()
        if kind == "read" and old.ended and who in self.unrecorded:
            return  # it drops a response that arrives during a rebalance
        if kind == "read":
            self._note_read(deed)
            position = partition.positions[who].at(moment)
            is_past = self._hides(log, end, position, moment)
            cursors[who].set(moment, Cursor(position if is_past else end))
        elif kind == "drop":
            for each in cursors.values():
                each.set(moment, Cursor())
        elif kind == "assigned":  # such a client reports only a position that has changed
            commits = partition.commits.get(self.group_of(who, moment) or "", Timeline(ABSENT))
            offset = commits.at(moment)
            if old.ended:
                cursors[who].set(moment, Cursor(old.next if offset == ABSENT else offset))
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
        is_aborted = hides_aborted and log.marker_of(batch, moment) == "abort"
        return is_aborted or not has_record(log, offset, moment)

    def _note_read(self, deed: Deed) -> None:
        self.deeds.append(deed)
        log = deed.partition.log_at(deed.moment)
        is_strict = deed.who in self.strict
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


def has_record(log: Log, offset: int, moment: int) -> bool:
    batch = log.batch_with(offset, moment)
    return bool(batch and not batch.marker and log.compacted.get(offset, NOT_YET) > moment)


def drops_of(partition: Partition) -> Iterator[Deed]:
    """The deletions of its topic."""
    for moment in (at for at, leader in partition.leader if not leader):
        log = partition.log_at(moment - 1)
        offsets = range(max(0, log.start.at(moment - 1)), log.end.at(moment - 1))
        count = sum(has_record(log, each, moment - 1) for each in offsets)
        yield Deed(moment, "drop", partition.topic, partition, 0, offsets.stop, count)


def losses_of(partition: Partition, last: int) -> Iterator[Deed]:
    """The records that have gone from the end of the log, and that no later leader has."""
    drops = [at - 1 for at, leader in partition.leader if not leader]
    counted = set()
    cuts = {at for log in partition.logs.values() for at in _decreases(log.end)}
    for at in sorted(cuts | {at for at, _ in (*partition.leader, *partition.has_restarted)}):
        old, new = partition.log_at(at - 1), partition.log_at(at)
        if new.end.at(at) == ABSENT:  # its topic is deleted
            continue
        latest = min([last, *(each for each in drops if each >= at)])
        final = partition.log_at(latest)
        first = end = old.end.at(at - 1)
        count = 0
        while first > max(old.start.at(at - 1), new.start.at(at)):
            batch = old.batch_with(first - 1, at - 1)
            if batch in (new.batch_with(first - 1, at), final.batch_with(first - 1, latest)):
                break
            first -= 1
            if has_record(old, first, at - 1) and (batch, first) not in counted:
                counted.add((batch, first))  # it may come back, and go again
                count += 1
        if count:
            yield Deed(at, "lose", "", partition, first, end, count)


def _decreases(offsets: Timeline[int]) -> Iterator[int]:
    return (at for (_, old), (at, new) in pairwise(offsets) if new < old)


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
