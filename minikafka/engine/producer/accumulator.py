"""Collects records into batches. Each partition has one open batch, closed as listed below.

    topic-0   pending ▐0-9▌▐10-19▌   waiting ▐ ▌▐ ▌   open ▐··  ▌◄─ append
              awaiting response      closed           the next record goes here

    full      it has batch.size bytes, or the next record would exceed that
    linger    it has been open for linger.ms
    request   another batch was leaving for the same broker, so this one joins the request
    memory    it is sent early, because a record is waiting for buffer.memory
    flush     flush() was called
    close     the producer is closing
    split     it is half of a batch that was too large for the broker

A naive producer appends to a list and sends it when a timer fires. This one differs in two ways.
Under load, batches close because they are full, so linger.ms does not matter. Also, while
`max.in.flight.requests.per.connection` requests are in flight, records wait here and the batches
grow, so a slow broker is not flooded with small requests.

**Order.** A sent batch stays in `pending`, in order, until it is acknowledged or has failed. When
it has to be retried, no later batch is sent before it (`Accumulator.head`). With one request in
flight, records stay in send order. With more, only idempotence preserves the order: of two batches
in flight, the broker might reject the first and append the second. With sequence numbers, it
rejects the second as well.

**Duplicates.** Numbered batches are retried one at a time. Without idempotence, retries fill all
the requests in flight again, so each further timeout duplicates as many batches as the first one
(runtime/loop.py).

Differs: after a broken connection, the batches in flight are sent again in their order. Without
idempotence, Java's producer can reverse them, so its records are reordered more often.

Differs: on sockets, a partition's first batch travels alone. Apache Kafka 4.3 can refuse it while
it creates the partition, and then accept the second (KAFKA-15591). A minikafka broker refuses both,
so the simulated producer does not wait. Java's never waits.

**Sequence numbers** (KIP-98, KIP-360). A batch gets its base sequence number when it is first sent,
and keeps it for retries, so the broker recognises a batch that it already has, and does not write
it twice. A failed batch leaves a gap in the numbers unless it was written after all, which only the
broker knows. New batches therefore wait (`unresolved`), while the pending ones are retried with
their numbers. If the broker accepts them, there was no gap. If it rejects the first of them with
OUT_OF_ORDER_SEQUENCE_NUMBER, there is one. Once all responses have arrived, the partition then
moves to the next producer epoch and renumbers its remaining batches from 0 (`restart`). Only in
this case can a record be written twice: a restarted Apache Kafka broker knows only a producer's
last batch, and mistakes the retry of an older one for a gap (see `TransactionManager.canRetry`).
The minikafka broker finds the older batch in its log (log/retries.py).

**Splitting.** A broker's limit (`max.message.bytes`) may be lower than batch.size. A batch that
gets MESSAGE_TOO_LARGE is split in two, repeatedly if necessary. A single record that is too large
fails. The halves take over the batch's place in the queue, its sequence numbers and its memory, and
are sent without a backoff. (Kafka 4.3 fills new batches up to half of the original size, which
leaves a small third batch.) A future keeps its original batch and index, and the batch knows where
that record is now (`ProducerBatch.find`). One rare case causes duplicates: a batch is written, its
response is lost, and the limit is lowered before the retry. The broker does not recognise the
sequence numbers of the halves, so they are written again.

**Compression.** A batch is full when it would reach batch.size bytes after compression. The ratio
is estimated from the topic's recent batches: the estimate improves slowly (by 0.005) after a good
batch, and worsens immediately after a bad one. An open batch holds its records uncompressed. To
grow beyond batch.size, it has to reserve more memory, and it is full if none is available. (Kafka
compresses records as they arrive, and needs only batch.size.) When the batch closes, it is
compressed and releases the extra memory.

**Memory.** A batch reserves batch.size (or its first record's size, if that is larger) from
buffer.memory when it opens, and releases it when it is done, like Kafka's `BufferPool`. There is
only one copy of its records: the encoded bytes replace the buffer in which they were collected, and
a retry sends the same bytes without building or compressing them again. Waiting threads get memory
in arrival order, but a new caller that finds enough memory takes it immediately. While one is
waiting, no batch lingers, but an open batch still takes records until it can be sent.

rules/batching.py decides when a batch is ready. This file knows nothing about brokers, connections
or requests; see sender.py for those.

Sources: `RecordAccumulator`, `ProducerBatch`, `CompressionRatioEstimator`, `BufferPool`,
`TransactionManager`, `TxnPartitionEntry`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate, takewhile
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.producer.metrics import Meters, NodeMetrics, ProducerMetrics, TopicMetrics
from minikafka.node import MS, NEVER, duration_us
from minikafka.record.batch import HEADER_BYTES, read_header
from minikafka.record.builder import BatchBuilder, size_upper_bound
from minikafka.record.compression import Compression, level_of
from minikafka.record.records import Header, decode
from minikafka.ruleset import RuleSet
from minikafka.trace import Call
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.producer.config import ProducerConfig

Key = tuple[str, int]
"""Topic and partition number. A plain tuple: it is looked up once per record."""

Record = tuple[int, bytes | None, bytes | None, Sequence[Header]]
"""Timestamp in ms, key, value, headers."""

RATIO_MARGIN = 1.05
RATIO_BETTER = 0.005
RATIO_WORSE = 0.05
SEQUENCE_MASK = (1 << 31) - 1  # wraps from 2**31 - 1 to 0
NO_OFFSET = -1
NO_ERRORS: Mapping[int, KafkaError] = MappingProxyType({})


@dataclass(frozen=True, slots=True)
class QueueStatistics:
    """The open, closed and sent batches in one partition."""

    topic: str
    partition: int
    open_records: int
    open_bytes: int
    waiting_batches: int
    pending_batches: int


@dataclass(frozen=True, slots=True)
class ProducerStatistics:
    """A snapshot of a producer's memory use, batches and metrics.

    `queues` includes only the partitions that currently have a batch.
    """

    reserved_bytes: int
    memory_bytes: int
    queues: tuple[QueueStatistics, ...]
    metrics: ProducerMetrics
    topics: Mapping[str, TopicMetrics]
    nodes: Mapping[int, NodeMetrics]


class ProducerId(NamedTuple):
    """A producer's identity. A new epoch restarts sequence numbers; older epochs are rejected."""

    producer_id: int
    epoch: int


class ProducerBatch(BatchBuilder):
    """The records that are sent, acknowledged and retried together, and their outcome."""

    __slots__ = (
        "attempts",
        "base_offset",
        "callbacks",
        "compression_ratio",
        "data",
        "done",
        "errbacks",
        "error",
        "expected_ratio",
        "first_send",
        "halves",
        "key",
        "leader_epoch",
        "log_append_time_ms",
        "name",
        "on_wire",
        "opened_at",
        "owner",
        "ready_at",
        "record_errors",
        "reserved_bytes",
        "retry_at",
        "room_bytes",
        "uncompressed_bytes",
    )  # fmt: skip

    def __init__(
        self,
        key: Key,
        compression: Compression,
        level: int | None,
        opened_at: int,
        reserved_bytes: int,
        owner: Any = None,
    ) -> None:
        BatchBuilder.__init__(self, compression, level=level)  # faster than `super()`
        self.key = key
        self.name = -1  # in a trace: the id of its first event
        self.first_send: Call | None = None  # in a trace: the call that has opened it
        self.opened_at = opened_at
        self.ready_at = 0  # from then on, it causes a request
        self.reserved_bytes = reserved_bytes
        self.owner = owner
        """The Producer, shared by the futures of all records. This reference also keeps an
        abandoned Producer alive until all its batches are done."""
        self.callbacks: list[tuple[int, Callable[[], None]]] = []  # by record index
        self.errbacks = 0  # bit n is set if the future of record n has an errback
        self.room_bytes = 0  # appends need no further checks while `body` stays below this
        self.expected_ratio: float = 1  # the estimated compression ratio while it is open
        self.data = b""
        """The encoded header and records. Once this is set, `body` is empty."""
        self.uncompressed_bytes = 0  # the size of `data` before compression
        self.compression_ratio = 1.0  # compressed / uncompressed record size
        self.on_wire = False
        self.attempts = 0  # failed send attempts
        self.retry_at = 0
        self.leader_epoch = -1  # the leader epoch at the last attempt
        self.halves: tuple[ProducerBatch, ...] = ()
        """The batches that it was split into. After a split, only their state is valid."""
        # The outcome, once `done`: an error, or the position of the records.
        self.done = False
        self.error: KafkaError | None = None
        self.record_errors: Mapping[int, KafkaError] = NO_ERRORS  # by record index
        self.base_offset = NO_OFFSET
        self.log_append_time_ms = -1

    def __repr__(self) -> str:
        topic, partition = self.key
        sequence = f", sequence {self.base_sequence}" if self.base_sequence >= 0 else ""
        return f"ProducerBatch({topic}-{partition}, {self.count} records{sequence})"

    @property
    def estimated_size_bytes(self) -> int:
        """The encoded size of the batch, or an estimate while it is open."""
        return len(self.data) or HEADER_BYTES + int(len(self.body) * self.expected_ratio)

    def encode(self) -> bytes:
        """The bytes to send, with the current producer id, epoch and sequence number."""
        if not self.data:
            self.data = self.build()
            if self.compression:
                self.uncompressed_bytes = HEADER_BYTES + len(self.body)
                # `body` is empty if `send` was interrupted right after it opened the batch.
                self.compression_ratio = (len(self.data) - HEADER_BYTES) / (len(self.body) or 1)
            self.body.clear()
        else:
            header = read_header(self.data)
            numbers = header.producer_id, header.producer_epoch, header.base_sequence
            if numbers != (self.producer_id, self.producer_epoch, self.base_sequence):
                self.data = self.build_around(memoryview(self.data)[HEADER_BYTES:])
        return self.data

    def finish(self) -> None:
        """Keep the outcome for the futures, but not the records."""
        self.done = True
        self.data = b""
        self.body.clear()

    def error_of(self, index: int) -> KafkaError | None:
        """A record's own error if it has one, otherwise the batch's error."""
        return self.error and self.record_errors.get(index, self.error)

    def find(self, index: int) -> tuple[ProducerBatch, int]:
        """The current batch and index of the record that was appended at `index`."""
        batch = self
        while batch.halves:
            first, second = batch.halves
            batch, index = (first, index) if index < first.count else (second, index - first.count)
        return batch, index

    def ends(self) -> Iterator[ProducerBatch]:
        """Yield this batch or, if it was split, the batches that hold its records now."""
        if self.halves:
            for half in self.halves:
                yield from half.ends()
        else:
            yield self

    def split(self) -> tuple[ProducerBatch, ProducerBatch]:
        """Split into two halves that share its records, sequence numbers, memory and callbacks."""
        data = self.encode()
        records = decode(data, 0, read_header(data), check_crc=False)
        sizes = list(accumulate(size_upper_bound(r.key, r.value, r.headers) for r in records))
        below_half = sum(size * 2 < sizes[-1] for size in sizes)
        cut = min(below_half + 1, len(records) - 1)
        share = self.reserved_bytes * sizes[cut - 1] // sizes[-1]
        first, second = self._part(share), self._part(self.reserved_bytes - share)
        for index, record in enumerate(records):
            part = first if index < cut else second
            part.append(record.timestamp, record.key, record.value, record.headers)
        for index, call in self.callbacks:
            if index < cut:
                first.callbacks.append((index, call))
            else:
                second.callbacks.append((index - cut, call))
        if self.base_sequence >= 0:
            second.base_sequence = (self.base_sequence + cut) & SEQUENCE_MASK
        self.halves = first, second  # set last, because futures read it without a lock
        self.data = b""
        return first, second

    def _part(self, reserved_bytes: int) -> ProducerBatch:
        part = ProducerBatch(
            self.key, self.compression, self.level, self.opened_at, reserved_bytes, self.owner
        )
        part.producer_id, part.producer_epoch = self.producer_id, self.producer_epoch
        part.base_sequence, part.attributes = self.base_sequence, self.attributes
        return part


class PartitionQueue:
    """One partition's batches, in order, and their sequence numbers."""

    __slots__ = (
        "in_flight",
        "is_known",
        "key",
        "last_acknowledged",
        "next_sequence",
        "obstacle",
        "open",
        "pending",
        "producer",
        "refused",
        "restart_wanted",
        "sent_to",
        "unresolved",
        "waiting",
    )

    def __init__(self, key: Key) -> None:
        self.key = key
        # Invariant: from oldest to newest, batches are pending, waiting, then open.
        self.pending: deque[ProducerBatch] = deque()
        self.waiting: deque[ProducerBatch] = deque()
        self.open: ProducerBatch | None = None
        self.is_known = False  # the partition was found in the latest metadata
        self.in_flight = 0  # outstanding responses, including those of failed batches
        self.obstacle = ""  # the one that the trace knows of
        self.sent_to = -1  # the broker that got the latest request
        # The number of batches waiting for a retry. All later batches wait too.
        self.refused = 0  # Invariant: this many pending batches are not on_wire
        self.producer: ProducerId | None = None  # the id and epoch of the sequence numbers
        self.next_sequence = 0
        self.last_acknowledged = -1
        self.unresolved = False  # a numbered batch failed, but may be in the log
        self.restart_wanted = False  # there is a gap, so batches must be renumbered

    def __repr__(self) -> str:
        return (
            f"PartitionQueue({self.key[0]}-{self.key[1]}, {len(self.pending)} pending, "
            f"{len(self.waiting)} waiting, {'1' if self.open else '0'} open)"
        )

    def __len__(self) -> int:
        return len(self.pending) + len(self.waiting) + (self.open is not None)

    def __iter__(self) -> Iterator[ProducerBatch]:
        yield from self.pending
        yield from self.waiting
        if self.open is not None:
            yield self.open

    @property
    def backlog(self) -> int:
        """How many batches are not in flight."""
        return self.refused + len(self.waiting) + (self.open is not None)

    def due_at(self) -> int:
        """When the next batch is due. NEVER while it has to wait for a response."""
        if self.restart_wanted:
            return NEVER if self.in_flight else 0
        if self.refused:
            retry = self.next_retry()
            return NEVER if retry is None else retry.retry_at
        if self.unresolved and (self.pending or self.in_flight):
            return NEVER
        if self.waiting:
            return self.waiting[0].ready_at
        return self.open.ready_at if self.open is not None else NEVER

    def next_retry(self) -> ProducerBatch | None:
        """The oldest refused batch. A numbered one waits for the responses to all earlier ones."""
        for batch in self.pending:
            if not batch.on_wire:
                return batch
            if self.producer is not None:
                break
        return None

    def awaits_first_ack(self) -> bool:
        """Whether the first numbered batch is in flight.

        A broker accepts any sequence number from a producer that it does not know yet.
        """
        return self.last_acknowledged < 0 and self.producer is not None and self.in_flight > 0

    def awaits_other_leader(self, leader: int) -> bool:
        """Whether a batch for this leader could overtake the producer's first one."""
        return self.sent_to != leader and self.awaits_first_ack()

    # --- sequence numbers --------------------------------------------------------------
    def number(self, batch: ProducerBatch, producer: ProducerId) -> None:
        """Give a batch its sequence number. Only `restart` changes it later."""
        if self.producer != producer:
            assert not self.pending, f"{self} changed epoch with batches still pending"
            self._begin(producer)
        batch.producer_id, batch.producer_epoch = producer
        batch.base_sequence = self.next_sequence
        self.next_sequence = (self.next_sequence + batch.count) & SEQUENCE_MASK

    def acknowledged(self, batch: ProducerBatch) -> None:
        """Record that the broker has this batch, and therefore all earlier ones."""
        if batch.base_sequence >= 0:
            self.last_acknowledged = (batch.base_sequence + batch.count - 1) & SEQUENCE_MASK

    def maybe_resolve(self) -> None:
        """Once all responses have arrived, decide whether the failed batch has left a gap."""
        if self.unresolved and not self.pending and not self.in_flight:
            self.unresolved = False
            self.restart_wanted = self.next_sequence != (self.last_acknowledged + 1) & SEQUENCE_MASK

    def restart(self, producer: ProducerId) -> None:
        """Renumber all unacknowledged batches from 0, in a new epoch."""
        assert self.in_flight == 0, f"{self} renumbered with {self.in_flight} requests in flight"
        unacknowledged, self.pending = self.pending, deque()
        self._begin(producer)
        for batch in unacknowledged:
            self.number(batch, producer)
        self.pending = unacknowledged

    def _begin(self, producer: ProducerId) -> None:
        self.producer = producer
        self.next_sequence = 0
        self.last_acknowledged = -1
        self.unresolved = self.restart_wanted = False


class Accumulator:
    """All of a producer's open and waiting batches, limited by buffer.memory."""

    def __init__(self, config: ProducerConfig, rules: RuleSet) -> None:
        self._rules = rules
        self.batch_size = config.batch_size
        self._largest_bytes = config.max_request_size - HEADER_BYTES  # per record
        self._linger_ms = config.linger_ms
        self.delivery_timeout_us = config.delivery_timeout_ms * MS
        self.expiry_at = NEVER
        """No batch expires before this time. `expired` updates it."""
        self.memory_bytes = config.buffer_memory
        self.reserved_bytes = 0
        # Invariant: 0 <= reserved_bytes <= memory_bytes
        self.line: list[Any] = []
        """The records waiting for memory, in order of arrival."""
        self.queues: dict[Key, PartitionQueue] = {}
        """The queue of every partition that has ever been used."""
        self.busy: dict[Key, PartitionQueue] = {}
        """The non-empty queues, in the order in which they are served."""
        self._compression = Compression.by_name(config.compression_type)
        self._level = level_of(self._compression, config)
        self._ratios: dict[str, float] = {}  # the estimated compression ratio of each topic
        # Kept here, not in the node: attribute access slows down beyond 30 attributes.
        self.meters = Meters(config.metrics_sample_window_ms, config.metrics_num_samples)
        self.emit: Callable[..., None] | None = None
        """Records an event about a batch, when there is a trace."""
        self.owner: Callable[[], Any] = lambda: None
        """Returns the `owner` for new batches. The accumulator holds no other reference to it."""
        self.sends_first_batch_alone = False
        self.failed_count = 0  # records that were not delivered
        self.given_up_count = 0  # the subset that failed because the producer stopped

    def statistics(self) -> tuple[QueueStatistics, ...]:
        return tuple(
            QueueStatistics(
                *queue.key,
                queue.open.count if queue.open else 0,
                queue.open.estimated_size_bytes if queue.open else 0,
                len(queue.waiting),
                len(queue.pending),
            )
            for queue in self.busy.values()
        )

    @property
    def free_bytes(self) -> int:
        return self.memory_bytes - self.reserved_bytes

    def __iter__(self) -> Iterator[ProducerBatch]:
        """All unfinished batches."""
        for queue in self.busy.values():
            yield from queue

    def queue(self, key: Key) -> PartitionQueue:
        queue = self.queues.get(key)
        if queue is None:
            queue = self.queues[key] = PartitionQueue(key)
        return queue

    def open_batch(self, queue: PartitionQueue, record: Record) -> ProducerBatch | None:
        """Return the open batch if it has room for this record. Otherwise, close it as full."""
        batch = queue.open
        if batch is None or self._has_room(batch, batch.size_of(*record)):
            return batch
        self.close(queue, "full")
        return None

    def _has_room(self, batch: ProducerBatch, size_bytes: int) -> bool:
        """Whether this many additional bytes fit in a batch. May reserve more memory for it."""
        left_bytes = self.batch_size - batch.estimated_size_bytes
        if size_bytes > left_bytes:
            return self._may_grow(batch) and self._has_room(batch, size_bytes)
        left_bytes = int(left_bytes / max(1, batch.expected_ratio))
        batch.room_bytes = len(batch.body) + min(left_bytes, self._largest_bytes)
        return True

    def is_full(self, batch: ProducerBatch) -> bool:
        """Whether a batch has reached its limit, so it can close without another record."""
        limit_bytes = self.batch_size if batch.count > 1 else batch.reserved_bytes
        return batch.estimated_size_bytes >= limit_bytes

    def _may_grow(self, batch: ProducerBatch) -> bool:
        """Try to reserve enough memory for the batch to reach batch.size after compression."""
        ratio = self._ratio(batch.key[0])
        if ratio >= batch.expected_ratio:
            return False
        held_bytes = max(batch.reserved_bytes, int(self.batch_size / ratio))
        if held_bytes - batch.reserved_bytes > self.free_bytes:
            return False
        self._reserve(batch, held_bytes)
        batch.expected_ratio = ratio
        return True

    def _reserve(self, batch: ProducerBatch, size_bytes: int) -> None:
        self.reserved_bytes += size_bytes - batch.reserved_bytes
        batch.reserved_bytes = size_bytes

    def _ratio(self, topic: str) -> float:
        """A topic's estimated compression ratio (compressed / uncompressed), plus 5%."""
        return self._ratios.get(topic, 1.0) * RATIO_MARGIN

    def _compress(self, batch: ProducerBatch) -> None:
        """Compress a batch, release its extra memory, and update the topic's estimate."""
        batch.encode()
        self._reserve(batch, min(batch.reserved_bytes, max(self.batch_size, len(batch.data))))
        topic, seen = batch.key[0], batch.compression_ratio
        expected = self._ratios.get(topic, 1.0)
        if seen > expected:
            self._ratios[topic] = max(expected + RATIO_WORSE, seen)
        else:
            self._ratios[topic] = max(expected - RATIO_BETTER, seen)

    def batch_for(
        self, now: int, key: Key, record: Record, most_bytes: int
    ) -> ProducerBatch | None:
        """Return the batch for a record: the partition's open batch, or a new one.

        The record takes at most `most_bytes`. Returns None if buffer.memory has no room for a new
        batch.
        """
        queue = self.queue(key)
        if queue.open is not None and (batch := self.open_batch(queue, record)) is not None:
            return batch
        size_bytes = self.batch_size
        if HEADER_BYTES + most_bytes > size_bytes:
            size_bytes = max(size_bytes, HEADER_BYTES + size_upper_bound(*record[1:]))
        if self.reserved_bytes + size_bytes > self.memory_bytes:
            return None
        ready_at = self._ready_at(now)
        self.reserved_bytes += size_bytes
        batch = queue.open = ProducerBatch(
            queue.key, self._compression, self._level, now, size_bytes, self.owner()
        )
        batch.ready_at = ready_at
        left_bytes = self.batch_size - HEADER_BYTES
        if self._compression:
            batch.expected_ratio = max(1.0, self._ratio(queue.key[0]))
            left_bytes = int(left_bytes / batch.expected_ratio)
        batch.room_bytes = left_bytes if left_bytes < self._largest_bytes else self._largest_bytes
        self.busy[queue.key] = queue
        if now + self.delivery_timeout_us < self.expiry_at:
            self.expiry_at = now + self.delivery_timeout_us
        if self.emit is not None:
            self.emit("batch_opened", batch)
        return batch

    def _ready_at(self, opened_at: int, reason: str = "") -> int:
        """When a batch is ready. `reason` says why it closes, if it does."""
        is_flushing = reason in ("flush", "close")
        wait_ms = self._rules.ready_after_ms(
            self._linger_ms, reason == "full", bool(self.line), is_flushing
        )
        return opened_at + duration_us(wait_ms) if wait_ms else 0  # the clock may be set back

    def update_ready(self) -> None:
        """Decide again when the open batches are ready, because `line` has changed."""
        for queue in self.busy.values():
            if queue.open is not None:
                queue.open.ready_at = self._ready_at(queue.open.opened_at)

    def close(self, queue: PartitionQueue, reason: str) -> None:
        """Close a partition's open batch, so that it takes no more records and can be sent."""
        batch = queue.open
        assert batch is not None
        if reason not in (
            "linger",
            "request",
            "memory",
        ):  # otherwise it is being sent already
            batch.ready_at = self._ready_at(batch.opened_at, reason)
        queue.open = None
        batch.is_closed = True
        queue.waiting.append(batch)
        self._emit_closed(batch, reason)
        if self._compression:  # 0 means no compression
            self._compress(batch)

    def _emit_closed(self, batch: ProducerBatch, reason: str) -> None:
        if self.emit is not None:
            size_bytes = batch.estimated_size_bytes
            self.emit(
                "batch_closed", batch, records=batch.count, size_bytes=size_bytes, reason=reason
            )

    def close_all(self, reason: str) -> None:
        """Close every open batch."""
        for queue in self.busy.values():
            if queue.open is not None:
                self.close(queue, reason)

    def head(
        self, queue: PartitionQueue, now: int, producer: ProducerId | None
    ) -> ProducerBatch | None:
        """The batch that a request to the partition's leader should carry, if there is one.

        This is the first batch to retry, or else the first closed batch, or else the open one.
        Returns None while the partition waits for a response or for a retry backoff.
        """
        if queue.restart_wanted or (self.sends_first_batch_alone and queue.awaits_first_ack()):
            return None
        if queue.refused:
            retry = queue.next_retry()
            return None if retry is None or retry.retry_at > now else retry
        if queue.unresolved or (queue.pending and queue.producer != producer):
            return None
        return queue.waiting[0] if queue.waiting else queue.open

    def take(
        self, queue: PartitionQueue, batch: ProducerBatch, now: int, producer: ProducerId | None
    ) -> None:
        """Mark the queue's `head` as sent, and number it if there is a producer id."""
        if batch is queue.open:
            is_early = now < batch.opened_at + self._linger_ms * MS
            due = "memory" if self.line and is_early else "linger"
            self.close(queue, due if batch.ready_at <= now else "request")
        if queue.waiting and batch is queue.waiting[0]:
            queue.waiting.popleft()
            if producer is not None:
                queue.number(batch, producer)
            queue.pending.append(batch)
        else:
            queue.refused -= 1
        batch.on_wire = True
        queue.in_flight += 1
        # Start the next request with a different partition, so that each gets a turn.
        if len(self.busy) > 1:
            self.busy[queue.key] = self.busy.pop(queue.key)

    def split(self, batch: ProducerBatch) -> None:
        """Replace a rejected batch with its two halves."""
        queue = self.queues[batch.key]
        at = queue.pending.index(batch)
        first, second = batch.split()
        self._ratios[batch.key[0]] = max(1.0, batch.compression_ratio)
        queue.pending[at] = first
        queue.pending.insert(at + 1, second)
        queue.refused += 1
        if self.emit is not None:
            self.emit("batch_split", batch, records=batch.count)
        for half in (first, second):
            half.encode()  # its reserved memory covers only compressed records
            self._emit_closed(half, "split")

    def expired(self, now: int) -> list[ProducerBatch]:
        """The batches that were not acknowledged within delivery.timeout.ms, in order."""
        began = now - self.delivery_timeout_us
        late = [
            batch
            for queue in self.busy.values()
            for batch in takewhile(lambda batch: batch.opened_at <= began, queue)
        ]
        others = [batch.opened_at for batch in self if batch.opened_at > began]
        self.expiry_at = min(others) + self.delivery_timeout_us if others else NEVER
        return late

    def remove(self, batch: ProducerBatch) -> None:
        """Remove a finished batch, and release its memory."""
        queue = self.queues[batch.key]
        if batch in queue.pending:
            queue.pending.remove(batch)
            queue.refused -= not batch.on_wire
        elif batch is queue.open:
            queue.open = None
        else:
            queue.waiting.remove(batch)
        if not (queue.pending or queue.waiting or queue.open):
            del self.busy[batch.key]
        self.reserved_bytes -= batch.reserved_bytes
        batch.finish()
