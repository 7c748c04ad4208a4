"""How far each group, and each consumer without a group, is behind.

The lag is the high watermark minus the position. While no member reads a partition, the group's
committed offset takes the place of the position, because the next owner will begin there. Without
a commit, `auto.offset.reset` decides where it will begin.

If a consumer does not record its polls, its position is unknown. The lag then counts only from a
commit, as in Kafka's tools.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import cached_property
from operator import itemgetter
from typing import Any

from minikafka.simulator.account.history import ABSENT, NOT_YET, Batch, Log, Partition, Timeline
from minikafka.simulator.account.reads import Read
from minikafka.viz.kit.kills import STOPPED
from minikafka.viz.kit.run import first_moment
from minikafka.viz.views.offsets.cursors import Cursor
from minikafka.viz.views.offsets.logs import Logs
from minikafka.viz.views.offsets.reading import Reading

END = NOT_YET - 1


class Reader:
    """The positions, reads and lag of a consumer group, or of a consumer without a group."""

    def __init__(self, logs: Logs, group: str | None, node: str) -> None:
        self._logs = logs
        self._run = logs.run
        self._reset = logs.setting(node, "auto_offset_reset")  # None for another library
        self.group = group
        self.name = group or logs.name(node)
        self.began = logs.run.last  # its lag is known from then on
        self.cursors: dict[Partition, Timeline[tuple[str, Cursor]]] = {}  # with their consumers
        self.reads: dict[Partition, list[Read]] = defaultdict(list)

    def follow(self, partition: Partition, moment: int, node: str, cursor: Cursor) -> None:
        """Record a consumer's new position in a partition.

        The first position also holds for all earlier moments, because its records were waiting
        then. A consumer's end is ignored if another consumer has taken over.
        """
        timeline = self.cursors.setdefault(partition, Timeline((node, cursor)))
        if not cursor.ended or timeline.last[0] == node:
            timeline.set(moment, (node, cursor))

    @property
    def verb(self) -> str:
        return self._logs.verb_of(*self.consumers_of([*self.cursors]))

    def position(self, partition: Partition, moment: int) -> int:
        """The offset from which the lag in a partition counts.

        It is ABSENT if it is unknown, or if a consumer without a group has been closed.
        """
        node, cursor = self.cursors[partition].at(moment)
        if not cursor.ended and node not in self._logs.unrecorded:
            return cursor.next
        commits = partition.commits[self.group or ""]
        if commits.since(moment) >= 0:  # it is ABSENT again if the group has been deleted
            return commits.at(moment)
        return 0 if self.group and self._reset == "earliest" else ABSENT

    def lag_in(self, partition: Partition, moment: int) -> int:
        position = self.position(partition, moment)
        if position == ABSENT or moment < self.began:
            return 0
        log = partition.log_at(moment)
        return max(0, log.high_watermark.at(moment) - max(position, log.start.at(moment)))

    def missed_in(self, partition: Partition) -> Counter[str]:
        """How many of a log's records this reader has missed, by reason: "skipped" or "expired"."""
        reading = Reading(self._logs, partition, self.group, self.consumers_of([partition]))
        return reading.count_missed(self._run.last)

    def consumers_of(self, partitions: list[Partition]) -> list[str]:
        """The consumers that have read these partitions, in the order in which they began."""
        moves = []
        for partition in self.cursors.keys() & partitions:
            timeline = self.cursors[partition]
            moves += [(-1, timeline.at(-1)), *timeline]
        return list(dict.fromkeys(node for _, (node, _) in sorted(moves) if node))

    @cached_property
    def lag(self) -> Timeline[int]:
        """The reader's lag over time, summed over its partitions."""
        changes: Counter[int] = Counter()
        for partition in self.cursors:
            before = 0
            for moment in self._moments_of(partition):
                lag = self.lag_in(partition, moment)
                changes[moment] += lag - before
                before = lag
        total = Timeline(0)
        for moment in sorted(changes):
            total.set(moment, total.last + changes[moment])
        return total

    @cached_property
    def peak(self) -> tuple[int, int]:
        """The moment and the size of the highest lag."""
        return max(self.lag, key=itemgetter(1), default=(self.began, 0))

    def _moments_of(self, partition: Partition) -> list[int]:
        """The moments at which the lag in a partition may have changed.

        Without a group, they end when the consumer ends.
        """
        cursors = self.cursors[partition]
        last = self._run.last
        if not self.group and cursors.last[1].ended:
            last = cursors.since(last)
        timelines: list[Timeline[Any]] = [cursors, partition.leader, partition.has_restarted]
        timelines.append(partition.commits[self.group or ""])
        for log in partition.logs.values():
            timelines += [log.high_watermark, log.start]
        moments = {moment for each in timelines for moment in each.moments(self.began, last)}
        return sorted({self.began, last, *moments})


def batches_with_records(log: Log, offset: int, end: int) -> Iterator[tuple[Batch, int]]:
    """The batches that have records between two offsets in the end, each with their number.

    Markers and compacted records do not count.
    """
    end = min(end, log.end.last)
    while offset < end:
        batch = log.batch_with(offset, END)
        offsets = range(offset, min(end, batch.end) if batch else offset + 1)
        if batch and not batch.marker:
            doubtful = offsets if log.compacted else ()
            if count := len(offsets) - sum(log.is_compacted(batch, it, END) for it in doubtful):
                yield batch, count
        offset = offsets.stop


def readers_of(logs: Logs) -> list[Reader]:
    """A run's groups and its consumers without a group, with the largest lag first."""
    run = logs.run
    readers: dict[tuple[str | None, str], Reader] = {}
    starts: dict[str, Timeline[int]] = defaultdict(lambda: Timeline(0))
    for moment, event in run.events("started"):
        starts[event.node].set(moment, moment)

    def reader_of(node: str, moment: int, partition: Partition) -> Reader:
        group = logs.group_of(node, moment, partition)
        key = group, "" if group else node
        if key not in readers:
            readers[key] = Reader(logs, group, node)
        return readers[key]

    for partition, cursors in logs.cursors.items():
        moves = [(moment, node, cursor) for node in cursors for moment, cursor in cursors[node]]
        for moment, node, cursor in sorted(moves, key=itemgetter(0)):
            reader = reader_of(node, moment, partition)
            reader.began = min(reader.began, starts[node].at(moment))
            reader.follow(partition, moment, node, cursor)

    for reader in readers.values():
        if group := run.account.groups.by_name.get(reader.group or ""):
            for partition in run.partitions:
                if partition.name in group.owners:  # its owner may never have begun to read
                    reader.cursors.setdefault(partition, Timeline(("", Cursor(ended=STOPPED))))

    for poll in run.account.reads.polls:
        read = poll[0]
        if read.partition in logs.cursors:
            reader_of(read.consumer, read.moment, read.partition).reads[read.partition] += poll

    for reader in readers.values():  # without recorded polls, the lag begins with a commit
        if logs.unrecorded.issuperset(reader.consumers_of(run.partitions)):
            commits = (first_moment(each.commits[reader.group or ""]) for each in reader.cursors)
            reader.began = max(reader.began, min(commits, default=NOT_YET))
    return sorted(
        readers.values(), key=lambda reader: (-reader.lag.last, not reader.group, -reader.peak[1])
    )
