"""Counts the records that a run has acknowledged, lost or written twice. It reads only the trace.

      broker-1 leads in epoch 0    0 1 2 3 4     all five are acknowledged
      broker-2 leads in epoch 1    0 1 2         two are lost

An offset and a leader epoch identify a record. An acknowledged record is lost when a leader of its
partition lacks it. Every picture and every experiment takes its numbers from here.

Not done: the loss of records that were sent with acks=0 is not counted.
"""

from __future__ import annotations

from typing import Any

from minikafka.node import Response
from minikafka.trace import Event, Trace
from minikafka.wire.messages.produce import ProduceRequest

Row = list[int]
"""A time in µs, and the total from then on."""
Place = tuple[str, int, int]
"""A partition, an offset and a leader epoch. They identify a record on all replicas."""


class Tally:
    """The totals of one trace over time. The method `_on_<kind>` reads each kind of event."""

    def __init__(self, trace: Trace) -> None:
        self.acknowledged: list[Row] = []
        self.lost: list[Row] = []
        self.duplicates: list[Row] = []
        self.repeats: list[tuple[int, str, int]] = []  # a duplicate's time, partition and records
        self._trace = trace
        self._void = not_committed(trace)
        self._brokers: dict[str, set[str]] = {}  # by partition
        self._leaders: dict[str, str] = {}
        self._epochs: dict[str, int] = {}
        self._logs: dict[tuple[str, str], dict[int, int]] = {}  # the epoch at each offset
        self._safe: dict[str, list[tuple[int, int | None]]] = {}  # acknowledged offsets and epochs
        self._places: dict[tuple[str, int], int] = {}  # partition and batch -> its offset
        self._deleted: set[str] = set()  # topic ids
        for event in trace.of("leads", "follows", "append", "recovered"):
            self._brokers.setdefault(partition_of(event.what), set()).add(event.node)
        kinds = "append", "leads", "recovered", "topic_deleted", "batch_acknowledged"
        for event in trace.of(*kinds):
            if not event.what["topic"].startswith("__"):
                getattr(self, f"_on_{event.kind}")(event, event.what)

    def _on_append(self, event: Event, what: dict[str, Any]) -> None:
        name, base, epoch = partition_of(what), what["base_offset"], what["leader_epoch"]
        log = self._logs.setdefault((event.node, name), {})
        _truncate(log, base)
        log.update(dict.fromkeys(range(base, what["last_offset"] + 1), epoch))
        is_leader = event.node == self._leaders.setdefault(name, event.node)
        if is_leader and (name, base, epoch) not in self._void:
            self._maybe_duplicate(event, name, what)

    def _maybe_duplicate(self, event: Event, name: str, what: dict[str, Any]) -> None:
        """A producer builds a batch once. The same bytes in two requests are the same records."""
        body = getattr(sending_of(self._trace, event).what, "body", None)
        if not isinstance(body, ProduceRequest):
            return
        base, count = what["base_offset"], what["last_offset"] + 1 - what["base_offset"]
        for topic in body.topic_data:
            for data in topic.partition_data:
                if (topic.name, data.index) != (what["topic"], what["partition"]):
                    continue
                if self._places.setdefault((name, id(data.records)), base) != base:
                    _add(self.duplicates, count, event.time)
                    self.repeats.append((event.time, name, count))

    def _on_recovered(self, event: Event, what: dict[str, Any]) -> None:
        """A partition's only replica emits no "leads" event after a restart, so check it here."""
        if len(self._brokers[partition_of(what)]) == 1:
            self._check_leader(event, what)

    def _on_leads(self, event: Event, what: dict[str, Any]) -> None:
        name = partition_of(what)
        if what["leader_epoch"] >= self._epochs.get(name, 0):
            self._leaders[name] = event.node
            self._epochs[name] = what["leader_epoch"]
            self._check_leader(event, what)

    def _check_leader(self, event: Event, what: dict[str, Any]) -> None:
        """Acknowledged records are lost if the new leader does not have them."""
        name = partition_of(what)
        for key in [key for key, base in self._places.items() if base >= what["offset"]]:
            if key[0] == name:
                del self._places[key]
        _truncate(self._logs.setdefault((event.node, name), {}), what["offset"])
        self._count_lost(name, self._safe.pop(name, []), event.time)

    def _count_lost(self, name: str, records: list[tuple[int, int | None]], time: int) -> None:
        """Count the records that the leader lacks, and remember the others."""
        log = self._logs.get((self._leaders.get(name, ""), name), {})
        records = [each for each in records if (name, *each) not in self._void]
        safe = [(offset, epoch) for offset, epoch in records if log.get(offset) == epoch]
        self._safe.setdefault(name, []).extend(safe)
        if lost := len(records) - len(safe):
            _add(self.lost, lost, time)

    def _on_topic_deleted(self, event: Event, what: dict[str, Any]) -> None:
        """Its records are not lost, and a new topic may take its name. Each broker reports it."""
        if what["topic_id"] in self._deleted:
            return
        self._deleted.add(what["topic_id"])
        for name in [each for each in self._leaders if each.rpartition("-")[0] == what["topic"]]:
            for table in self._safe, self._epochs, self._leaders:
                table.pop(name, None)

    def _on_batch_acknowledged(self, event: Event, what: dict[str, Any]) -> None:
        _add(self.acknowledged, what["records"], event.time)
        name, base, sent = partition_of(what), what["base_offset"], sending_of(self._trace, event)
        if base >= 0 and isinstance(sent.what, Response):  # acks=0 gives no offset
            log = self._logs.get((sent.node, name), {})
            records = [(offset, log.get(offset)) for offset in range(base, base + what["records"])]
            self._count_lost(name, records, event.time)  # the sender may be a deposed leader


def partition_of(what: dict[str, Any]) -> str:
    """The partition that an event is about, such as "orders-0"."""
    return f"{what['topic']}-{what['partition']}"


def sending_of(trace: Trace, event: Event) -> Event:
    """The "sent" event of the message whose delivery has caused this event."""
    return trace.events[trace.events[event.cause].cause]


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
    rows.append([time, more + (rows[-1][1] if rows else 0)])


def _truncate(log: dict[int, int], end: int) -> None:
    while log and next(reversed(log)) >= end:
        log.popitem()
