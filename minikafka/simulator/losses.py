"""Counts the records that a run has sent, acknowledged, lost or written twice, from its trace.

      broker-1 leads in epoch 0    0 1 2 3 4     all five are acknowledged
      broker-2 leads in epoch 1    0 1 2         two are lost

An offset and a leader epoch identify a record. An acknowledged record is lost when a leader of its
partition lacks it, unless retention has deleted it. Every picture and every experiment takes its
numbers from here.

With acks=0, the producer reports success as soon as a request has left, so its records count as
acknowledged. They can be lost before they reach any log: when their connection breaks, or when
their broker no longer leads. A record that may still arrive at the end of the run is not lost.

Markers, and records of open or aborted transactions, never count as lost or written twice.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from minikafka.node import Channel, Closed, Request, Response
from minikafka.simulator.history import Batch, History, Partition
from minikafka.trace import NO_CAUSE, Event, Trace

Row = list[int]
"""A time in µs, and the total from then on."""
Place = tuple[str, int, int]
"""A partition, an offset and a leader epoch. They identify a record on all replicas."""
Written = tuple[int, Batch]
"""A record, as its offset and its batch."""
ACKS_0_NOTE = "With acks=0, a record counts as acknowledged once it is sent."


class _Batch(NamedTuple):
    """A batch that was sent with acks=0, and that no broker appends during the run."""

    channel: Channel
    partition: Partition
    records: int
    sent: int  # the moment at which its request left


class Tally:
    """The totals of one trace over time. The method `_on_<kind>` reads each kind of event."""

    def __init__(self, trace: Trace, history: History | None = None) -> None:
        self.sent = sum(map(_new_records, trace.of("batch_closed")))
        """The trace does not know the records of a batch that is still open."""
        self.acknowledged: list[Row] = []
        self.lost: list[Row] = []
        self.lost_despite_response: list[Row] = []  # without acks=0, which promises nothing
        self.lost_records: list[tuple[Any, ...]] = []  # a time and a Place, if a log had the record
        self.lost_requests: dict[tuple[str, int], int] = {}
        """When a batch was lost before any log had it, by its partition and `_Batch.sent`."""
        self.has_acks_0 = False
        self.duplicates: list[Row] = []
        self.kept_duplicates = 0  # without those that a later leader lacks
        self.repeats: list[tuple[int, str, int]] = []  # a duplicate's time, partition and records
        self.leaders: list[tuple[int, str, str]] = []  # a time, a partition, and its new leader
        self._trace = trace
        self._void = not_committed(trace)
        self._history = history or History(trace)
        self._moment = 0  # of the event that is being read
        self._safe: dict[str, list[Written]] = {}  # by partition: acknowledged, and not lost
        self._places: dict[tuple[str, int], int] = {}  # partition and batch -> its offset
        self._deleted: set[str] = set()  # topic ids
        self._unpromised: set[Place] = set()  # written with acks=0
        self._astray: list[_Batch] = []
        self._broken: set[Channel] = set()
        self._written = {(_sent_id(trace, it), partition_of(it.what)) for it in trace.of("append")}
        kinds = {"append", "leads", "recovered", "topic_deleted", "batch_acknowledged"}
        for moment, event in enumerate(trace):
            if event.kind == "closed" or (event.kind in kinds and event.what["topic"][:2] != "__"):
                self._moment = moment
                getattr(self, f"_on_{event.kind}")(event, event.what)

    def _on_append(self, event: Event, what: dict[str, Any]) -> None:
        partition = self._history.partition_of(what)
        batch = self._history.appended[self._moment]
        name = partition.name
        if name not in self._safe:  # a stand-alone broker emits no "leads" event
            self._safe[name] = []
            self.leaders.append((event.time, name, event.node))
        if batch.sent == NO_CAUSE or batch.written != self._moment:
            return
        count = batch.end - batch.base
        is_leader = event.node == partition.leader.at(self._moment)
        is_counted = is_leader and (name, batch.base, batch.epoch) not in self._void
        # A producer builds a batch once. The same bytes in two requests are the same records.
        if is_counted and self._places.setdefault((name, id(batch.data)), batch.base) != batch.base:
            _add(self.duplicates, count, event.time)
            self.repeats.append((event.time, name, count))
            end = len(self._trace)
            if _is_same(partition.log_at(end).batch_with(batch.base, end), batch):
                self.kept_duplicates += count
        if self._trace.events[batch.sent].what.body.acks == 0:
            offsets = range(batch.base, batch.end)
            self._unpromised.update((name, offset, batch.epoch) for offset in offsets)
            self._count_lost(partition, [(offset, batch) for offset in offsets], event.time)

    def _on_recovered(self, event: Event, what: dict[str, Any]) -> None:
        """A partition's only replica emits no "leads" event after a restart, so check it here."""
        if len(self._history.partition_of(what).logs) == 1 and partition_of(what) in self._safe:
            self._check_leader(event, what)

    def _on_leads(self, event: Event, what: dict[str, Any]) -> None:
        partition = self._history.partition_of(what)
        if what["leader_epoch"] == partition.epoch.at(self._moment):
            self.leaders.append((event.time, partition.name, event.node))
            self._check_leader(event, what)
            self._astray = self._count_astray(self._astray, event.time)

    def _on_closed(self, event: Event, closed: Closed) -> None:
        """If a client closes its connection, what it has sent before still arrives."""
        is_reset = closed.reason in ("connection reset", "connection refused")
        if is_reset or event.node != closed.channel.client:
            self._broken.add(closed.channel)
            self._astray = self._count_astray(self._astray, event.time)

    def _count_astray(self, batches: list[_Batch], time: int) -> list[_Batch]:
        """Count the batches that can no longer reach their leader. Returns the others."""
        waiting = []
        for batch in batches:
            broker = batch.channel.server.partition(":")[0]
            leader = batch.partition.leader.at(self._moment) or broker
            if batch.channel in self._broken or leader != broker:
                _add(self.lost, batch.records, time)
                self.lost_requests[batch.partition.name, batch.sent] = time
            else:
                waiting.append(batch)
        return waiting

    def _check_leader(self, event: Event, what: dict[str, Any]) -> None:
        """Acknowledged records are lost if the new leader does not have them."""
        name = partition_of(what)
        for key in [key for key, base in self._places.items() if base >= what["offset"]]:
            if key[0] == name:
                del self._places[key]
        self._count_lost(self._history.partition_of(what), self._safe.pop(name, []), event.time)

    def _count_lost(self, partition: Partition, records: list[Written], time: int) -> None:
        """Count the records that the leader lacks, and remember the others."""
        log = partition.logs.get(partition.leader.at(self._moment))
        if log is None:  # its topic is deleted
            return
        safe = self._safe.setdefault(partition.name, [])
        lost = []
        for offset, batch in records:
            place = partition.name, offset, batch.epoch
            stored = log.batch_with(offset, self._moment)
            has_expired = stored is None and offset < log.start.at(self._moment)
            if has_expired or place in self._void:
                continue
            if _is_same(stored, batch):
                safe.append((offset, batch))
            else:
                lost.append(place)
        _add(self.lost, len(lost), time)
        self.lost_records += [(time, *place) for place in lost]
        _add(self.lost_despite_response, sum(it not in self._unpromised for it in lost), time)

    def _on_topic_deleted(self, event: Event, what: dict[str, Any]) -> None:
        """Its records are not lost, and a new topic may take its name. Each broker reports it."""
        if what["topic_id"] in self._deleted:
            return
        self._deleted.add(what["topic_id"])
        for name in [each for each in self._safe if each.rpartition("-")[0] == what["topic"]]:
            del self._safe[name]

    def _on_batch_acknowledged(self, event: Event, what: dict[str, Any]) -> None:
        _add(self.acknowledged, what["records"], event.time)
        partition = self._history.partition_of(what)
        sent_id = _sent_id(self._trace, event)
        sent = self._trace.events[sent_id]
        base = what["base_offset"]
        if isinstance(sent.what, Request):  # acks=0: the cause is that the request has left
            self.has_acks_0 = True
            if partition.logs and (sent_id, partition.name) not in self._written:
                astray = _Batch(sent.what.channel, partition, what["records"], sent_id)
                self._astray += self._count_astray([astray], event.time)
        elif base >= 0 and isinstance(sent.what, Response) and sent.node in partition.logs:
            # While its response was on the way, the broker may have restarted or lost the lead.
            log = partition.logs[sent.node]
            offsets = range(base, base + what["records"])
            found = [(offset, log.batch_with(offset, sent_id)) for offset in offsets]
            records = [(offset, batch) for offset, batch in found if batch]
            self._count_lost(partition, records, event.time)


def total(rows: list[Row]) -> int:
    """The total at the end of the run."""
    return rows[-1][1] if rows else 0


def partition_of(what: dict[str, Any]) -> str:
    """The partition that an event is about, such as "orders-0"."""
    return f"{what['topic']}-{what['partition']}"


def sending_of(trace: Trace, event: Event) -> Event:
    """The "sent" event of the message whose delivery has caused this event."""
    return trace.events[_sent_id(trace, event)]


def _sent_id(trace: Trace, event: Event) -> int:
    return trace.events[event.cause].cause


def _new_records(closed: Event) -> int:
    """The parts of a split batch are closed again."""
    return 0 if closed.what["reason"] == "split" else int(closed.what["records"])


def not_committed(trace: Trace) -> set[Place]:
    """The markers, and the records whose transaction is aborted or still open at the end.

    Nothing is promised about them, so they are never lost or duplicated. A leader appends a batch
    before its followers do, so only the first append of each batch counts.
    """
    seen: set[Place] = set()
    committed: set[Place] = set()
    ongoing: dict[tuple[str, int], list[Place]] = {}  # by partition and producer id
    is_first = False
    for _, _, kind, _, what in trace.of("append", "marker"):
        name = f"{what['topic']}-{what['partition']}"
        if kind == "append" and "transaction" in what:
            offsets = range(what["base_offset"], what["last_offset"] + 1)
            places = [(name, offset, what["leader_epoch"]) for offset in offsets]
            if is_first := places[0] not in seen:
                seen.update(places)
                ongoing.setdefault((name, what["transaction"]), []).extend(places)
        elif kind == "marker" and is_first:  # it follows its own append
            records = ongoing.pop((name, what["producer_id"]), [])[:-1]
            committed.update(records if what["result"] == "commit" else ())
    return seen - committed


def _add(rows: list[Row], more: int, time: int) -> None:
    if more:
        rows.append([time, total(rows) + more])


def _is_same(stored: Batch | None, batch: Batch) -> bool:
    """A stand-alone broker keeps its epoch after a crash, so the same place is not enough.

    A copy has no request if the cleaner has changed its offsets.
    """
    if stored is None or stored.epoch != batch.epoch:
        return False
    return stored.data is batch.data or NO_CAUSE in (stored.sent, batch.sent)
