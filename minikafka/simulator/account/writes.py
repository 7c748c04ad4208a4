"""Follows each batch from its producer, through its produce requests, into the logs.

A request carries the same bytes object from the producer to the leader's append, so that object
identifies a batch, even if another one has equal records.

Another library says nothing about its batches. Its records exist here once a request carries them,
and a request is a retry if it repeats the records and timestamps of one that has failed. A real
client may batch its records again, so retries.py finds its retries after all requests are read.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from functools import cached_property
from itertools import chain, repeat
from operator import attrgetter
from typing import Any, NamedTuple

from minikafka.node import Channel
from minikafka.record.batch import HEADER_BYTES, read_header
from minikafka.record.records import Record
from minikafka.simulator.account.entries import Entries
from minikafka.simulator.account.fates import Fates, copies_of, fate_of, fates_of
from minikafka.simulator.account.history import Batch, Key, Partition
from minikafka.simulator.account.index import MESSAGES
from minikafka.simulator.account.producers import Producers, valid_records
from minikafka.simulator.account.retries import HangUps, Retries, acknowledge_earlier
from minikafka.simulator.account.sends import Attempt, Send, Write
from minikafka.simulator.account.timestamps import Timestamps
from minikafka.trace import Call, Event
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.end_txn import EndTxnRequest, EndTxnResponse
from minikafka.wire.messages.produce import ProduceRequest, ProduceResponse

Carried = dict[Key, tuple[Write, Attempt]]
"""The batches in one produce request, by partition, each with its attempt."""


class Lot(NamedTuple):
    """Records of one batch that have one fate."""

    send: Send  # the earliest
    records: int
    fate: str | None


class Writes:
    """All batches (`all`) and records (`sends`) of a run's producers, in the order sent."""

    def __init__(self, entries: Entries) -> None:
        self.by_batch: dict[Batch, Write] = {}  # the first write in each stored batch
        self._timestamps = Timestamps(entries.reports)
        self.outside = self._timestamps.connected_us.keys()  # the real clients
        self._history = entries.history
        self._producers = Producers(entries)
        self._entries = entries
        self._fates = Fates(entries)
        self._requests: dict[int, Carried] = {}  # by the moment at which each has left
        self._exchanges: dict[tuple[Channel, int], Carried] = {}  # by their correlation ids
        self._on_channel: dict[Channel, list[tuple[Write, Attempt]]] = defaultdict(list)
        self._foreign: dict[Write, object] = {}  # with what identifies its retry
        self._to_retry: dict[object, list[Write]] = defaultdict(list)
        self._endings: dict[tuple[Channel, int], tuple[int, EndTxnRequest]] = {}
        self._outside_batches: dict[Write, list[Record]] = {}
        self._hang_ups = HangUps(entries.reports)
        self._shared: dict[Batch, list[Write]] = {}  # the stored batches that retries.py has split
        self._by_offset: dict[Batch | None, dict[int, Send]] = {}

        self._read(entries)
        self._join_retries()
        self.made = [send for send in self._producers.sends if send not in self._producers.void]
        """The records in the order sent, except those that `Write.later` stands for."""
        if self._producers.has_split:
            self.made = self.sends
        self.all = list(dict.fromkeys(send.write for send in self.made if send.write))
        self.unbatched = [send for send in self.made if not send.write]
        self.count = len(self.unbatched) + sum(write.count for write in self.all)  # of records
        acknowledge_earlier([write for write in self.all if write.producer in self.outside])

        self.by_partition: dict[Partition, list[Write]] = {}
        for write in self.all:
            self.by_partition.setdefault(write.partition, []).append(write)
            if write.outcome != "acknowledged":
                self._explain(write)
        for partition, writes in self.by_partition.items():
            self._fates.decide(partition, writes)
        self.losses = sorted(self._fates.losses, key=lambda loss: loss.moment)

    @cached_property
    def sends(self) -> list[Send]:
        """All records in the order sent. A large run has many, so prefer `all` or `lots`."""
        writes = dict.fromkeys(send.write for send in self.made if send.write)
        return self.in_order([*self.made, *(send for write in writes for send in write.sends)])

    def in_order(self, sends: list[Send]) -> list[Send]:
        """Some records in the order sent, each once."""
        by_call = {id(send.call): send for send in sends}
        calls = self._entries.calls
        moments = [send.moment for send in sends] or [0]
        first = bisect_left(calls, min(moments), key=attrgetter("after"))
        end = bisect_right(calls, max(moments), key=attrgetter("after"))
        ordered = [send for send in dict.fromkeys(sends) if send.call is None]
        ordered += filter(None, map(by_call.get, map(id, calls[first:end])))
        return sorted(ordered, key=attrgetter("moment"))

    @cached_property
    def lots(self) -> list[Lot]:
        """All records with their fates, in the order sent.

        A batch is one lot, unless its fates differ. Another library's records are single lots,
        because they may have been sent in any order.
        """
        last = self._entries.last
        lots = []
        seen = set()
        for send in self.made:
            write = send.write
            if write is None or write.is_foreign:
                lots.append(Lot(send, 1, fate_of(send, last)))
            elif write not in seen:
                seen.add(write)
                fates = fates_of(write, copies_of(write, last))
                if fates.count(fates[0]) == len(fates):
                    lots.append(Lot(send, len(fates), fates[0]))
                else:
                    lots += map(Lot, write.sends, repeat(1), fates)
        return lots

    def _explain(self, write: Write) -> None:
        """Note what an unacknowledged batch waits for, and a real client's latest error."""
        if write.outcome == "waiting":
            self._producers.note_obstacle(write)
        if write.producer in self.outside:
            errors = (each.error for each in reversed(write.attempts) if each.known)
            write.error = next(errors, "")

    def send_at(self, batch: Batch | None, offset: int) -> Send | None:
        """The producer's record at this offset of a stored batch, or None if none is known."""
        return self.sends_in(batch).get(offset)

    def sends_in(self, batch: Batch | None) -> dict[int, Send]:
        """The producers' records that are known to be in a stored batch, by offset."""
        if batch and batch not in self._by_offset:
            writes = self.writes_in(batch)
            pairs = (zip(write.offsets_in(batch), write.sends, strict=False) for write in writes)
            self._by_offset[batch] = dict(chain.from_iterable(pairs))
        return self._by_offset.get(batch, {})

    def writes_in(self, batch: Batch) -> list[Write]:
        """The `Write`s whose records a stored batch holds, by offset.

        There is usually one. Only a real client's retry makes several.
        """
        return self._shared.get(batch) or ([self.by_batch[batch]] if batch in self.by_batch else [])

    def seen_us(self, send: Send) -> int:
        """The time in µs at which the trace first shows a record.

        A real client's timestamp may be much older, so the time of its request counts instead.
        """
        if send.write and (send.sent_us is None or send.producer in self.outside):
            return self._history.time_of(send.write.opened)
        return send.sent_us or 0

    def _join_retries(self) -> None:
        retries = Retries(self._history, self._hang_ups)
        for write, records in self._outside_batches.items():
            retries.add(write, records)
        self._outside_batches.clear()
        self._producers.void |= retries.copies
        for write in retries.runs():
            for batch in write.appends:
                self._shared.setdefault(batch, []).append(write)
        for batch, writes in self._shared.items():
            writes.sort(key=lambda write: write.positions[batch])
            self.by_batch[batch] = writes[0]

    def _read(self, entries: Entries) -> None:
        handlers: dict[str, list[Callable[..., None]]] = defaultdict(list)
        for reader in self._producers, self._fates, self:
            for name in dir(reader):
                if name.startswith("on_"):
                    handlers[name.removeprefix("on_")].append(getattr(reader, name))
        messages = MESSAGES if self.outside else ("Produce", "EndTxn", "left")
        for moment, entry in entries.of(*handlers.keys() - MESSAGES, *messages):
            for handler in handlers[entry.kind]:
                handler(moment, entry)

    def on_sent(self, moment: int, event: Event) -> None:
        message = event.what
        exchange = message.channel, message.correlation_id
        kind = type(message.body)
        if event.node in self.outside:
            self._hang_ups.note_message(event)
        if kind is ProduceRequest:
            self._requests[moment] = self._read_request(moment, event)
            self._exchanges[exchange] = self._requests[moment]
            self._on_channel[message.channel] += self._requests[moment].values()
        elif kind is ProduceResponse:
            self._read_response(moment, message.body, self._exchanges.get(exchange, {}))
        elif kind is EndTxnRequest:
            self._endings[exchange] = moment, message.body
        elif kind is EndTxnResponse and exchange in self._endings and not message.body.error_code:
            asked, request = self._endings[exchange]
            self._fates.end_transaction(
                asked, event.node, request.producer_id, is_commit=request.committed
            )

    def _read_request(self, moment: int, event: Event) -> Carried:
        request = event.what
        broker = request.channel.server.partition(":")[0]
        carried: Carried = {}
        for key, data in self._history.produced(request.body).items():
            write = self._producers.by_data.get(id(data))
            if event.node in self.outside:
                write = self._outside_write(moment, event, key, data)
            elif write is None:
                write = self._foreign_write(moment, event.node, key, data)
            if write is not None:
                write.partition = self._history.partition_at(key, broker)
                write.data = data
                write.acks = request.body.acks
                write.attempts.append(Attempt(broker, len(data), moment))
                carried[key] = write, write.attempts[-1]
                if write.is_foreign and write.acks == 0:  # it may close before its "left" event
                    self._producers.finish(write, "acknowledged", moment)
        for write, _ in carried.values():  # a tiny producer says this whenever a batch leaves early
            if write.reason == "request" and len(carried) == len(write.attempts) == 1:
                write.reason = None
        return carried

    def _outside_write(self, moment: int, event: Event, key: Key, data: Any) -> Write | None:
        """Create a `Write` for a real client's batch, even if it later proves to be a retry."""
        records = valid_records(data)
        if not records:
            return None
        stamps = [record.timestamp for record in records]
        sent_us = self._timestamps.sent_us
        times = {stamp: sent_us(event.node, stamp, event.time) for stamp in set(stamps)}
        write = self._open(moment, event.node, key, records, map(times.get, stamps))
        self._outside_batches[write] = records
        return write

    def _foreign_write(self, moment: int, producer: str, key: Key, data: Any) -> Write | None:
        """The `Write` for another library's batch: a failed one that it retries, or a new one."""
        records = valid_records(data)
        if not records:
            return None
        partition = self._history.partition_at(key)
        times = iter(self._producers.send_times.pop((producer, partition), ()))
        content = producer, key, read_header(data).max_timestamp, bytes(data[HEADER_BYTES:])
        unfinished = self._producers.unfinished[producer]
        failed = self._to_retry[content]
        while failed and failed[0] not in unfinished:  # its program has been restarted
            del failed[0]
        if failed:
            write = failed.pop(0)
            write.outcome = "waiting"
        else:
            write = self._open(moment, producer, key, records, times)
            unfinished.add(write)
            self._foreign[write] = content
        self._producers.by_data[id(data)] = write
        return write

    def _open(
        self, moment: int, producer: str, key: Key, records: list[Record], times: Iterator[Any]
    ) -> Write:
        partition = self._history.partition_at(key)
        write = Write(producer, partition, moment, closed=moment, is_foreign=True)
        for record in records:
            send = Send(producer, partition.topic, record.key, record.value, moment)
            self._producers.sends.append(send)
            send.sent_us = next(times, None)
            write.add(send)
        return write

    def _read_response(self, moment: int, response: ProduceResponse, carried: Carried) -> None:
        for topic in response.responses:
            name = self._history.name_of(topic)
            for result in topic.partition_responses:
                if (name, result.index) not in carried:
                    continue
                _, attempt = carried[name, result.index]
                attempt.answered = moment
                if result.error_code:
                    attempt.error = ErrorCode.of(result.error_code).name
                elif result.base_offset >= 0:
                    attempt.offset = result.base_offset

    def on_abandoned(self, moment: int, report: Call) -> None:
        """A program has ended normally, and its library still had these records.

        Some may be in requests already. The others appear only now.
        """
        left = Counter(report.what["records"])
        for write in sorted(self._producers.unfinished[report.node], key=attrgetter("opened")):
            place = write.partition.topic, write.partition.index
            records = Counter((*place, each.key, each.value) for each in write.sends)
            if records <= left:
                left -= records
                write.abandoned = moment
        unsent: dict[Key, Write] = {}
        for topic, index, key, value in left.elements():
            if (topic, index) not in unsent:
                unsent[topic, index] = write = self._open(
                    moment, report.node, (topic, index), [], iter(())
                )
                write.abandoned = moment
                self._producers.finish(write, "dropped", moment)
            self._producers.sends.append(send := Send(report.node, topic, key, value, moment))
            unsent[topic, index].add(send)

    def on_append(self, moment: int, event: Event) -> None:
        batch = self._history.appended[moment]
        carried = self._requests.get(batch.sent, {})
        key = event.what["topic"], event.what["partition"]
        if batch.written == moment and key in carried:
            write, attempt = carried[key]
            attempt.written = moment
            write.appends.append(batch)
            self.by_batch[batch] = write

    def on_delivered(self, moment: int, event: Event) -> None:
        if event.node in self.outside:
            self._hang_ups.note_message(event)
        if event.cause in self._requests:
            for _, attempt in self._requests[event.cause].values():
                attempt.arrived = moment
        elif type(event.what.body) is ProduceResponse:
            self.on_left(moment, event)

    def on_left(self, moment: int, event: Event) -> None:
        """Note that a producer has got its response, or that a request with acks=0 has left."""
        exchange = event.what.channel, event.what.correlation_id
        for write, attempt in self._exchanges.get(exchange, {}).values():
            attempt.known = moment
            if attempt.error:
                self._expect_retry(write)
            elif write.ended is None:
                write.offset = attempt.offset
                self._find_append(write, attempt)
                if write.is_foreign:
                    self._producers.finish(write, "acknowledged", moment)

    def _find_append(self, write: Write, attempt: Attempt) -> None:
        """Link an acknowledged batch to its copy in the log by offset, if no append is known.

        A learner's broker may append a batch in a later step than the one that handles its request.
        """
        log = write.partition.logs.get(attempt.broker)
        if attempt.written is None and attempt.offset is not None and log is not None:
            batch = log.batch_with(attempt.offset, attempt.answered or 0)
            if batch and batch.data is None and batch not in self.by_batch:
                write.appends.append(batch)
                self.by_batch[batch] = write

    def on_closed(self, moment: int, event: Event) -> None:
        self._fates.note_closing(moment, event)
        if event.node == event.what.channel.client:
            if event.what.reason == "closed":
                self._hang_ups.note_hang_up(moment, event)
            for write, attempt in self._on_channel.pop(event.what.channel, ()):
                if attempt.known is None:
                    attempt.broken = moment
                    self._expect_retry(write)

    def _expect_retry(self, write: Write) -> None:
        if write.is_foreign and write.outcome == "waiting":
            write.outcome = None
            if write in self._foreign:
                self._to_retry[self._foreign[write]].append(write)
