"""Reads the logs, leaders, positions and commits of a run from its trace.

      history = History(sim.trace)
      partition = history.partitions["orders", 0]
      moment = history.moment_at(5_000_000)
      log = partition.logs[partition.leader.at(moment)]
      log.high_watermark.at(moment), [batch.records for batch in log.batches_at(moment)]

A *moment* is the id of an event, and a value at a moment is the value just after that event. Many
events share one time, so only moments say what came first. The pictures and the count of losses ask
a history, and do not rebuild the logs themselves.

An append names only offsets. Its records are in the produce request that has caused it, and they
are decoded when somebody asks for them.
"""

from __future__ import annotations

import sys
from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from operator import attrgetter
from typing import Any, Generic, TypeVar

from minikafka.record.batch import batches
from minikafka.record.records import Record, decode
from minikafka.trace import NO_CAUSE, Call, Event, Trace
from minikafka.wire.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.types import uuid_text

T = TypeVar("T")
Key = tuple[str, int]
"""A topic and the number of a partition."""
Number = tuple[int, int]
"""A batch's producer epoch and first sequence number."""

NOT_YET = sys.maxsize
"""The moment of something that has not happened when the trace ends."""
ABSENT = -1
"""An offset of a log that does not exist, or of a reader that has none."""


class Timeline(Generic[T]):
    """A value that changes. Iterating gives each change, as its moment and the new value."""

    def __init__(self, initial: T) -> None:
        self._moments = [-1]
        self._values = [initial]

    def set(self, moment: int, value: T) -> None:
        if value != self.last:
            self._moments.append(moment)
            self._values.append(value)

    def at(self, moment: int) -> T:
        return self._values[bisect_right(self._moments, moment, lo=1) - 1]

    @property
    def last(self) -> T:
        return self._values[-1]

    def __iter__(self) -> Iterator[tuple[int, T]]:
        return zip(self._moments[1:], self._values[1:], strict=True)


@dataclass(eq=False)
class Batch:
    """A batch that a leader has appended. Its followers' logs have the same object."""

    base: int
    end: int
    epoch: int
    size_bytes: int
    written: int  # the moment at which the leader appended it
    sent: int = NO_CAUSE  # the moment at which its produce request left
    data: Any = None  # its bytes in that request. A retry carries the same object
    marker: str = ""  # "commit" or "abort", if it ends a transaction
    transaction: int | None = None  # its producer's id, if it is in one

    @cached_property
    def records(self) -> list[Record]:
        """Its records with their offsets. Empty if no request in the trace has them."""
        records = records_of(self.data)
        if len(records) != self.end - self.base:
            return []
        return [each._replace(offset=offset) for offset, each in enumerate(records, self.base)]


@dataclass(slots=True, eq=False)
class Copy:
    """A batch in one log, between two moments. The event at `removed` says why it has gone."""

    batch: Batch
    appended: int
    removed: int = NOT_YET


@dataclass(slots=True)
class Segment:
    """A log's file, between two moments."""

    base: int
    opened: int
    removed: int = NOT_YET


class Log:
    """One partition's log on one broker."""

    def __init__(self) -> None:
        self.start = Timeline(ABSENT)
        self.high_watermark = Timeline(ABSENT)
        self.end = Timeline(ABSENT)
        self.copies: list[Copy] = []
        self.segments: list[Segment] = []
        self.compacted: dict[int, int] = {}  # an offset -> the moment when the cleaner removed it
        self._files: list[Segment] = []  # those that exist now
        self._kept: list[Copy] = []  # those that no truncation has removed, by offset
        self._cut: dict[int, list[Copy]] = defaultdict(list)  # the others, at each of their offsets
        self._markers: dict[int | None, list[Batch]] = defaultdict(list)  # by producer, in order
        self._discarded: list[int] = []  # by a cleaning that is under way

    def batches_at(self, moment: int) -> list[Batch]:
        """The batches in the log's files."""
        return [each.batch for each in self.copies if each.appended <= moment < each.removed]

    def batch_with(self, offset: int, moment: int) -> Batch | None:
        """The batch with this offset. Retention does not change the answer, but truncation does."""
        for copy in self._cut.get(offset, ()):
            if copy.appended <= moment < copy.removed:
                return copy.batch
        place = bisect_right(self._kept, offset, key=lambda copy: copy.batch.base)
        for copy in self._kept[place - 1 : place]:
            if copy.appended <= moment and offset < copy.batch.end:
                return copy.batch
        return None

    def marker_of(self, batch: Batch, moment: int) -> str:
        """How a batch's transaction has ended in this log: "commit", "abort", or "" if not yet."""
        markers = self._markers[batch.transaction]
        for at in range(
            bisect_right(markers, batch.base, key=lambda each: each.base), len(markers)
        ):
            if self.batch_with(markers[at].base, moment) is markers[at]:
                return markers[at].marker
        return ""

    def stable_at(self, moment: int) -> int:
        """The last stable offset: the high watermark, or else the first open transaction."""
        high_watermark = self.high_watermark.at(moment)
        firsts: dict[int, int] = {}  # of each producer's open transaction
        for batch in self.batches_at(moment):
            if batch.transaction is None or batch.end > high_watermark:
                continue
            firsts.setdefault(batch.transaction, batch.base)
            if batch.marker:
                del firsts[batch.transaction]
        return min([high_watermark, *firsts.values()])

    def mark(self, result: str) -> None:
        """The last batch is a marker."""
        marker = self.copies[-1].batch
        marker.marker = result
        insort(self._markers[marker.transaction], marker, key=lambda each: each.base)

    def last_number(self, producer_id: int) -> Number:
        """The number of a producer's last batch."""
        for copy in reversed(self._kept):
            for _, header in batches(copy.batch.data or b""):
                if header.producer_id == producer_id:
                    return header.producer_epoch, header.base_sequence
        return -1, -1

    def open(self, moment: int, offset: int) -> None:
        """Begin at this offset, unless the log exists."""
        if not self._files:
            self._roll(moment, offset)
        if self.end.last == ABSENT:
            self._move_to(moment, offset)

    def append(self, moment: int, batch: Batch) -> None:
        self._remove_batches(moment, batch.base)  # a tiny broker does not report its recovery
        self.open(moment, batch.base)
        self.copies.append(Copy(batch, moment))
        self._kept.append(self.copies[-1])
        self.end.set(moment, batch.end)

    def apply(self, moment: int, kind: str, what: dict[str, Any]) -> None:
        """Read any other event of this log."""
        match kind:
            case "high_watermark":
                self.high_watermark.set(moment, what["offset"])
            case "log_start_offset":
                self.start.set(moment, what["offset"])
            case "leads" | "follows":
                self.open(moment, 0)
                if what.get("offset", NOT_YET) < self.end.last:  # as in `append`
                    self._truncate(moment, what)
            case "roll":
                self._roll(moment, what["base_offset"])
                self.open(moment, what["base_offset"])
            case "segment_deleted":
                self._delete_segment(moment, what["base_offset"])
            case "truncate" if what["offset"] > max(0, self.end.last):  # its leader begins there
                for file in [*self._files]:
                    self._delete_segment(moment, file.base)
                self._roll(moment, what["offset"])
                self._move_to(moment, what["offset"])
            case "truncate" | "recovered":
                self._truncate(moment, what)
            case "replica_removed" | "topic_deleted":
                self._remove_batches(moment, 0)
                self._remove_files(moment, self._files)
                self._move_to(moment, ABSENT)
            case "cleaning_started":
                self._discarded = []
            case "record_discarded":
                self._discarded.append(what["offset"])
            case "segments_swapped":
                self.compacted |= dict.fromkeys(self._discarded, moment)
                self._discarded = []
                merged = what["base_offsets"][1:]
                self._remove_files(moment, [each for each in self._files if each.base in merged])

    def _move_to(self, moment: int, offset: int) -> None:
        for timeline in self.start, self.high_watermark, self.end:
            timeline.set(moment, offset)

    def _roll(self, moment: int, base: int) -> None:
        if not self._files or self._files[-1].base != base:
            self.segments.append(Segment(base, moment))
            self._files.append(self.segments[-1])

    def _truncate(self, moment: int, what: dict[str, Any]) -> None:
        end = what["offset"]
        self.open(moment, 0)
        # A crash undoes the DeleteRecords requests since the last checkpoint.
        self.start.set(moment, min(what.get("log_start_offset", self.start.last), end))
        self.high_watermark.set(moment, min(self.high_watermark.last, end))
        self.end.set(moment, end)
        self._remove_batches(moment, end)
        self._remove_files(moment, [each for each in self._files if each.base > end])

    def _delete_segment(self, moment: int, base: int) -> None:
        end = next((each.base for each in self._files if each.base > base), self.end.last)
        first = bisect_right(self._kept, base, key=lambda copy: copy.batch.end)
        last = bisect_right(self._kept, end, key=lambda copy: copy.batch.end)
        for copy in self._kept[first:last]:
            copy.removed = min(copy.removed, moment)
        self._remove_files(moment, [each for each in self._files if each.base == base])

    def _remove_batches(self, moment: int, offset: int) -> None:
        while self._kept and self._kept[-1].batch.base >= offset:
            copy = self._kept.pop()
            copy.removed = min(copy.removed, moment)
            for each in range(copy.batch.base, copy.batch.end):
                self._cut[each].append(Copy(copy.batch, copy.appended, moment))

    def _remove_files(self, moment: int, files: list[Segment]) -> None:
        for file in files:
            file.removed = moment
        self._files = [each for each in self._files if each.removed == NOT_YET]


class Partition:
    """A partition's replicas, and those who read it."""

    def __init__(self, topic: str, index: int) -> None:
        self.topic = topic
        self.index = index
        self.name = f"{topic}-{index}"
        self.logs: dict[str, Log] = defaultdict(Log)  # by broker
        self.leader = Timeline("")  # the broker that has led the latest epoch, even if it has died
        self.has_restarted = Timeline(False)  # that broker, since it became the leader
        self.takeovers: list[int] = []
        """The moments at which a leader has begun to serve, or the only replica has restarted."""
        self.deletions: list[int] = []  # the moments at which a topic of this name was deleted
        self.epoch = Timeline(0)
        self.isr: Timeline[list[str]] = Timeline([])  # empty on a stand-alone broker
        self.positions: dict[str, Timeline[int]] = defaultdict(lambda: Timeline(ABSENT))
        """The next offset of each consumer."""
        self.commits: dict[str, Timeline[int]] = defaultdict(lambda: Timeline(ABSENT))
        """The committed offset of each group."""

    def log_at(self, moment: int) -> Log:
        """The leader's log. Its offsets are ABSENT while the partition does not exist.

        A leader that has restarted may lack records that its followers still have. Until the next
        election, the longest log in the ISR takes its place.
        """
        log = self.logs.get(self.leader.at(moment)) or Log()
        if log.end.at(moment) == ABSENT or not self.has_restarted.at(moment):
            return log
        in_sync = [self.logs[name] for name in self.isr.at(moment)]
        return max([log, *in_sync], key=lambda each: each.end.at(moment))


LOG_EVENTS = {
    *("high_watermark", "log_start_offset", "leads", "follows", "roll", "segment_deleted"),
    *("truncate", "recovered", "replica_removed"),
    *("cleaning_started", "record_discarded", "segments_swapped"),
}


class History:
    """Reads a trace once. The method `_on_<kind>` handles each kind of event."""

    def __init__(self, trace: Trace) -> None:
        self.trace = trace
        self.partitions: dict[Key, Partition] = {}
        self.appended: dict[int, Batch] = {}  # by the moment of each append, on any replica
        self.topics: dict[str, str] = {}  # the name of each topic id
        self._deleted: set[str] = set()  # topic ids
        self._batches: dict[tuple[Key, int, int, int], Batch] = {}  # by base, end and epoch
        self._verifying: dict[tuple[str, Key, int], dict[Number, int]] = defaultdict(dict)
        self._committing: dict[tuple[object, int], OffsetCommitRequest] = {}
        self._reports_commits = bool(trace.of("committed"))
        self.replicas = _find_replicas(trace)
        """The brokers of each partition. A stand-alone broker's partitions are not among them."""
        handlers = {name[4:]: getattr(self, name) for name in dir(self) if name[:4] == "_on_"}
        for moment, (_, node, kind, _, what) in in_order(trace.events, trace.reports):
            if kind in LOG_EVENTS:
                self.partition_of(what).logs[node].apply(moment, kind, what)
            if kind in handlers:
                handlers[kind](moment, node, what)

    def time_of(self, moment: int) -> int:
        """A moment's time in µs."""
        return self.trace.events[moment].time

    def moment_at(self, time: float) -> int:
        """The last moment that is not after this time in µs."""
        return bisect_right(self.trace.events, time, key=lambda event: event.time) - 1

    def partition_of(self, what: dict[str, Any]) -> Partition:
        """The partition that an event's fields name."""
        return self._partition((what["topic"], what["partition"]))

    def log_of(self, event: Event) -> Log:
        """The log that a broker's event is about."""
        return self.partition_of(event.what).logs[event.node]

    def produced(self, request: ProduceRequest) -> dict[Key, Any]:
        """The bytes for each partition in a request."""
        return {
            (topic.name or self.topics.get(uuid_text(topic.topic_id), ""), part.index): part.records
            for topic in request.topic_data
            for part in topic.partition_data
        }

    def _partition(self, key: Key) -> Partition:
        if key not in self.partitions:
            self.partitions[key] = Partition(*key)
            self.partitions[key].logs.update((each, Log()) for each in self.replicas.get(key, ()))
        return self.partitions[key]

    def _on_topic_created(self, moment: int, node: str, what: dict[str, Any]) -> None:
        self.topics[str(what.get("topic_id"))] = what["topic"]
        for index in range(what["partitions"]):
            key = what["topic"], index
            partition = self._partition(key)
            if key not in self.replicas:
                partition.leader.set(moment, node)
            if node in self.replicas.get(key, [node]):
                partition.logs[node].open(moment, 0)

    _on_partitions_created = _on_topic_created

    def _on_topic_deleted(self, moment: int, node: str, what: dict[str, Any]) -> None:
        """Each broker reports it. A new topic may have taken the name before the last one does."""
        for partition in self.partitions.values():
            if partition.topic != what["topic"]:
                continue
            if node in partition.logs:
                partition.logs[node].apply(moment, "topic_deleted", what)
            if what.get("topic_id") not in self._deleted:
                partition.deletions.append(moment)
                partition.leader.set(moment, "")
                partition.epoch.set(moment, 0)
                for offsets in *partition.commits.values(), *partition.positions.values():
                    offsets.set(moment, ABSENT)
        self._deleted.add(what.get("topic_id", ""))

    def _on_leads(self, moment: int, node: str, what: dict[str, Any]) -> None:
        partition = self.partition_of(what)
        if what["leader_epoch"] >= partition.epoch.last:
            partition.epoch.set(moment, what["leader_epoch"])
            partition.leader.set(moment, node)
            partition.takeovers.append(moment)
            partition.has_restarted.set(moment, False)
            self._on_isr_changed(moment, node, what)

    def _on_recovered(self, moment: int, node: str, what: dict[str, Any]) -> None:
        partition = self.partition_of(what)
        if node == partition.leader.last:
            partition.has_restarted.set(moment, True)
            if len(partition.logs) == 1:
                partition.takeovers.append(moment)

    def _on_isr_changed(self, moment: int, node: str, what: dict[str, Any]) -> None:
        partition = self.partition_of(what)
        if node == partition.leader.last:
            partition.isr.set(moment, _isr_of(node, what))

    def _on_append(self, moment: int, node: str, what: dict[str, Any]) -> None:
        key = what["topic"], what["partition"]
        partition = self._partition(key)
        if not partition.leader.last:  # a stand-alone broker emits no "leads" event
            partition.leader.set(moment, node)
        place = key, what["base_offset"], what["last_offset"] + 1, what.get("leader_epoch", 0)
        delivery = self._delivery_of(moment, key)
        if delivery or node == partition.leader.last or place not in self._batches:
            self._batches[place] = Batch(*place[1:], what["size_bytes"], moment)
            self._batches[place].transaction = what.get("transaction")
        if delivery:
            self._batches[place].sent = delivery.cause
            self._batches[place].data = self.produced(delivery.what.body).get(key)
        self.appended[moment] = self._batches[place]
        partition.logs[node].append(moment, self._batches[place])

    def _delivery_of(self, append: int, key: Key) -> Event | None:
        """The arrival of the produce request that an append belongs to, if there is one.

        It is usually the append's cause. In a transaction, the leader first asks the coordinator.
        """
        events = self.trace.events
        _, node, _, cause, what = events[append]
        if "transaction" in what and not _is_produce(events[cause]):
            is_marker = any(each.kind == "marker" for each in events[append + 1 : append + 2])
            if not is_marker and node == self.partitions[key].leader.last:
                cause = self._next_delivery(node, key, what["transaction"])
        return events[cause] if cause != NO_CAUSE and _is_produce(events[cause]) else None

    def _next_delivery(self, node: str, key: Key, producer_id: int) -> int:
        """Several batches and retries may wait. The leader appends them in sequence."""
        last = self.partitions[key].logs[node].last_number(producer_id)
        waiting = self._verifying[node, key, producer_id]
        newest_epoch, _ = max(waiting, default=last)
        for number in sorted(waiting):
            delivery = waiting.pop(number)
            if number > last and number[0] == newest_epoch:
                return delivery
        return NO_CAUSE

    def _on_marker(self, moment: int, node: str, what: dict[str, Any]) -> None:
        self.partition_of(what).logs[node].mark(what["result"])

    def _on_position(self, moment: int, node: str, what: dict[str, Any]) -> None:
        self.partition_of(what).positions[node].set(moment, what["offset"])

    def _on_committed(self, moment: int, node: str, what: dict[str, Any]) -> None:
        self.partition_of(what).commits[what["group"]].set(moment, what["offset"])

    def _on_delivered(self, moment: int, node: str, message: Any) -> None:
        body = getattr(message, "body", None)
        if isinstance(body, ProduceRequest) and body.transactional_id:
            for key, data in self.produced(body).items():
                for _, header in batches(data or b""):
                    number = header.producer_epoch, header.base_sequence
                    self._verifying[node, key, header.producer_id][number] = moment
        elif isinstance(body, OffsetCommitRequest) and not self._reports_commits:
            self._committing[message.channel, message.correlation_id] = body

    def _on_sent(self, moment: int, node: str, message: Any) -> None:
        """A tiny broker reports no commit, so its response stands for one."""
        if not (self._committing and isinstance(message.body, OffsetCommitResponse)):
            return
        request = self._committing.pop((message.channel, message.correlation_id))
        for asked, answered in zip(request.topics, message.body.topics, strict=False):
            stored = {each.partition_index for each in answered.partitions if not each.error_code}
            for each in asked.partitions:
                if each.partition_index in stored:
                    commits = self._partition((asked.name, each.partition_index)).commits
                    commits[request.group_id].set(moment, each.committed_offset)


def in_order(events: list[Event], calls: Iterable[Call]) -> Iterator[tuple[int, Event | Call]]:
    """The events with their moments. Each call or report has the moment of the event before it."""
    start = 0
    for call in sorted(calls, key=attrgetter("after")):
        if call.after >= start:
            yield from enumerate(events[start : call.after + 1], start)
            start = call.after + 1
        yield call.after, call
    yield from enumerate(events[start:], start)


def records_of(data: Any) -> list[Record]:
    """The records in the bytes of a request or a response."""
    view = memoryview(data or b"")
    return [
        record
        for position, header in batches(view)
        for record in decode(view, position, header, check_crc=False)
    ]


def _is_produce(event: Event) -> bool:
    return isinstance(getattr(event.what, "body", None), ProduceRequest)


def _isr_of(node: str, what: dict[str, Any]) -> list[str]:
    prefix = node.rpartition("-")[0]  # "broker", or "west-broker" in a named cluster
    return [f"{prefix}-{node_id}" for node_id in sorted(what.get("isr", ()))]


def _find_replicas(trace: Trace) -> dict[Key, list[str]]:
    found: dict[Key, set[str]] = defaultdict(set)
    for _, node, _, _, what in trace.of("leads", "isr_changed", "follows"):
        found[what["topic"], what["partition"]].update([node, *_isr_of(node, what)])
    return {key: sorted(brokers) for key, brokers in found.items()}
