"""The producer's state machine: sends the accumulator's batches, and handles the responses.

      append ─► accumulator ─► due? ─► leader known? ─► connection ready, fewer than
                    ▲                                    max.in.flight open on it? ─► Produce
                    │                                                                   │
                    └── retry, after a backoff ◄── retriable ── error? ◄────────────────┘
                                                        │ no        └─ fatal ─► the futures fail
                                                        └─► the futures get their offsets

A request carries at most one batch per partition, and goes to a broker as soon as one of the
broker's partitions has a batch that is due; the batches of its other partitions join the request,
full or not (rules/batching.py).

With idempotence, no batch is sent until InitProducerId has returned a producer id. accumulator.py
explains the id, and what happens after a sequence error. transactions.py extends this class.

Sources: `Sender`, `KafkaProducer`, KIP-98, KIP-91 (delivery.timeout.ms), KIP-480, KIP-794, KIP-951.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from minikafka.call_entries import LaterSend, send_fields
from minikafka.engine.client.connections import Connection
from minikafka.engine.client.metadata import NO_LEADER, TopicInfo
from minikafka.engine.client.node import ClientNode
from minikafka.engine.producer.accumulator import (
    NO_OFFSET,
    Accumulator,
    PartitionQueue,
    ProducerBatch,
    ProducerId,
    ProducerStatistics,
    Record,
)
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.producer.obstacles import report_obstacles
from minikafka.engine.producer.partitioner import KeylessChooser, StickyPartition
from minikafka.node import MS, NEVER
from minikafka.record.batch import HEADER_BYTES
from minikafka.record.builder import RECORD_OVERHEAD_BYTES, size_upper_bound
from minikafka.record.compression import Compression, compress
from minikafka.ruleset import Rules
from minikafka.trace import Trace
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from minikafka.wire.messages.produce import (
    BatchIndexAndErrorMessage,
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from minikafka.wire.types import ZERO_UUID

if TYPE_CHECKING:
    from minikafka.wire.messages.metadata import MetadataResponse

LAST_EPOCH = (1 << 15) - 1
LAST_VERSION_WITH_NAMES = 12  # since Produce 13, topics are identified by id (KIP-516)

SEQUENCE_ERRORS = (ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.UNKNOWN_PRODUCER_ID)
"""The broker lacks earlier sequence numbers, or has forgotten this producer."""

_SECOND = itemgetter(1)


class SenderNode(ClientNode):
    """One producer's accumulator, partitioner and connections."""

    def __init__(self, config: ProducerConfig, rules: Rules = None) -> None:
        super().__init__(config, rules)
        self.config = config
        self.accumulator = Accumulator(config, self.rules)
        self._queues: dict[tuple[str, Any], PartitionQueue] = self.accumulator.queues
        self.producer: ProducerId | None = None
        self.transactional_id = config.transactional_id
        self.produce_at_most: int | None = None  # the highest Produce version to use
        self.fatal: KafkaError | None = None
        """Set when this producer can never send again."""
        self.failure: KafkaError | None = None
        """The first error of a record, until the `flush` of a program has raised it."""
        self.may_send: Callable[[], bool] | None = None
        self.turn_wanted = False
        """Set when `append` has made a batch ready, or due earlier than planned."""
        self._pending_callbacks: dict[object, None] = {}  # batches and calls with callbacks to run
        self._used_at: dict[str, int] = {}  # when a topic's last batch was opened
        self._sticky: dict[str, StickyPartition] = {}
        self._keyless = KeylessChooser(config, self.accumulator)
        self._asking_id = False
        self._id_attempts = 0
        self._id_not_before = 0
        self.compression_type = config.compression_type
        compress(Compression.by_name(config.compression_type), b"")  # fails if not installed

    def start(self, now: int) -> None:
        self.record_settings(self.config)
        if self.trace is not None:
            self.accumulator.emit = self._emit_about

    def has_work(self) -> bool:
        return bool(self.accumulator.busy)

    def statistics(self, now: int) -> ProducerStatistics:
        accumulator = self.accumulator
        total, free = accumulator.memory_bytes, accumulator.free_bytes
        in_flight = sum(
            len(connection.in_flight) for connection in self.connections.by_address.values()
        )
        waiting = len(accumulator.line)
        meters = accumulator.meters
        metrics = meters.total.metrics(now, in_flight, waiting, total, free)
        parts = meters.parts.items()
        topics = {part: meter.of_topic(now) for part, meter in parts if isinstance(part, str)}
        nodes = {part: meter.of_node(now) for part, meter in parts if isinstance(part, int)}
        queues = accumulator.statistics()
        return ProducerStatistics(total - free, total, queues, metrics, topics, nodes)

    # --- appending records ---------------------------------------------------------------
    def append(
        self, now: int, topic: str, partition: int | None, record: Record, may_open: bool = True
    ) -> tuple[ProducerBatch, int] | None:
        """Put a record into a batch.

        Returns the batch and the record's index in it, or None if the topic is not known yet
        (`knows`) or buffer.memory is used up. Raises KafkaError when the record is too large, the
        topic has an error, or the producer can no longer send.

        Without `may_open`, it also returns None unless the record easily fits in an open batch.
        Only that form may be interrupted by a signal handler.
        """
        timestamp, key, value, headers = record
        sticky = None
        if partition is None:
            if key is None or self.config.partitioner_ignore_keys:
                sticky = self._sticky.get(topic) or self._sticky.setdefault(
                    topic, StickyPartition(self.config.batch_size, self.random)
                )
                partition = sticky.current
            else:
                info = self._info(topic, None)
                if info is None:
                    return None
                partition = self.rules.partition_of_key(key, len(info.partitions))
        size_bytes = RECORD_OVERHEAD_BYTES + len(key or b"") + len(value or b"")
        if headers:
            size_bytes = size_upper_bound(key, value, headers)
        # A record that fits in an open batch needs no more checks: the first record passed them.
        queue = self._queues.get((topic, partition))
        batch = queue.open if queue is not None and queue.is_known else None
        is_near_limit = False
        if batch is None or len(batch.body) + size_bytes > batch.room_bytes:
            if not may_open:
                return None
            batch = self._batch_for(now, topic, partition, sticky, record, size_bytes)
            if batch is None:
                return None
            is_near_limit = len(batch.body) + size_bytes > batch.room_bytes
        if sticky is None:
            index = batch.append(timestamp, key, value, headers)
        else:
            before = len(batch.body) or -HEADER_BYTES  # include a new batch's header
            index = batch.append(timestamp, key, value, headers)
            sticky.count((len(batch.body) - before) * batch.expected_ratio)
        if index < 0:
            return None
        if self.trace is not None:
            self._record_send(self.trace, batch, key, value, sticky is not None)
        if is_near_limit and self.accumulator.is_full(batch):
            self.accumulator.close(self._queues[batch.key], "full")
            self.turn_wanted = True
        return batch, index

    def _record_send(
        self, trace: Trace, batch: ProducerBatch, key: Any, value: Any, is_sticky: bool
    ) -> None:
        if batch.first_send and not trace.arrival:
            key = key if key is None else bytes(key)
            value = value if value is None else bytes(value)
            after = len(trace.events) - 1
            later: Any = LaterSend(batch.first_send, trace.now, after, key, value, is_sticky)
            trace.call_entries.append(later)
        else:
            what = send_fields(trace, batch.key[0], key, value)
            what.update(partition=batch.key[1], batch=batch.name, is_sticky=is_sticky)
            trace.add_call(self.name, "send", what)
            batch.first_send = batch.first_send or trace.call_entries[-1]

    def _batch_for(
        self,
        now: int,
        topic: str,
        partition: int,
        sticky: StickyPartition | None,
        record: Record,
        size_bytes: int,
    ) -> ProducerBatch | None:
        """The batch for a record in `append`. Opens a new batch if necessary."""
        info = self._info(topic, None if sticky else partition)
        if info is None:
            return None
        if size_bytes + HEADER_BYTES > self.config.max_request_size:
            self._require_fits(record, "max.request.size", self.config.max_request_size)
        if sticky is not None:
            if self._keyless.maybe_draw(now, info, sticky, record):
                self.turn_wanted = True  # a batch may have been closed
            partition = sticky.current
        elif partition not in info.partitions:
            self.metadata.want_partition(topic, partition)  # partitions may have been added
            return None
        batch = self.accumulator.batch_for(now, (topic, partition), record, size_bytes)
        self._queues[topic, partition].is_known = True
        if batch is None:
            self._require_fits(record, "buffer.memory", self.config.buffer_memory)
        elif batch.count == 0:
            self.turn_wanted = True  # linger.ms starts, and the previous batch can be sent
            self._used_at[topic] = now
        return batch

    def on_refused(self, error: KafkaError) -> None:
        """Called when `send` raises this error for a record. Only a transaction is affected."""

    def _require_fits(self, record: Record, config: str, limit_bytes: int) -> None:
        size_bytes = HEADER_BYTES + size_upper_bound(*record[1:])
        if size_bytes > limit_bytes:
            raise KafkaError(
                ErrorCode.MESSAGE_TOO_LARGE,
                f"the record needs up to {size_bytes} bytes, but {config} is {limit_bytes}",
            )

    def _info(self, topic: str, partition: int | None) -> TopicInfo | None:
        """A topic's metadata, or None if records cannot be sent to it yet."""
        info = self.metadata.topics.get(topic)
        if info is None or info.error is not None or self.fatal is not None:
            return self.metadata.topics[topic] if self.knows(topic, partition) else None
        return info

    def _learn_metadata(self, now: int, response: MetadataResponse | KafkaError) -> None:
        self._doubt_queues()
        super()._learn_metadata(now, response)

    def _maybe_rebootstrap(self) -> None:
        """Forget the topics too, as Java does. `send` then blocks until a broker responds."""
        if self.metadata.maybe_rebootstrap():
            self.metadata.topics.clear()
            self._doubt_queues()

    def _doubt_queues(self) -> None:
        """Make `append` look at the metadata again, even if a record fits in an open batch."""
        for queue in self._queues.values():
            queue.is_known = False

    def knows(self, topic: str, partition: int | None) -> bool:
        """Whether a record for this topic and partition can be placed; asks for metadata if not.

        Raises KafkaError if the record can never be placed.
        """
        if self.fatal is not None:
            raise self.fatal
        info = self.metadata.want(topic)
        if info is None:
            return False
        if info.error is not None:
            if not info.error.retriable:
                self.metadata.forget(topic)
                raise info.error
            return False
        return bool(info.partitions) if partition is None else partition in info.partitions

    # --- sending batches -------------------------------------------------------------------
    def work(self, now: int) -> None:
        self.turn_wanted = False
        accumulator = self.accumulator
        busy = accumulator.busy
        if busy and self.may_send is not None and not self.may_send():
            why = f"{self.name} has lost its permission to send"
            self._fail_fatally(now, KafkaError(ErrorCode.REQUEST_TIMED_OUT, why))
        if busy:
            if accumulator.expiry_at <= now:
                for batch in accumulator.expired(now):
                    self._fail(now, batch, self._expired(batch))
            self.wake_at(accumulator.expiry_at)
            for queue in busy.values():
                if queue.unresolved or queue.restart_wanted:
                    self._maybe_restart(queue)
                if queue.refused:
                    self._maybe_skip_backoff(queue)
        if (self.producer is not None or self._has_id(now)) and busy:
            self._send_due(now)
        if self.trace is not None:
            report_obstacles(self, now)

    def _maybe_skip_backoff(self, queue: PartitionQueue) -> None:
        """Skip the backoff if the leader has changed since the last attempt (KIP-951)."""
        epoch = self.metadata.epoch_of(*queue.key)
        for batch in queue.pending:
            if epoch > batch.leader_epoch:
                batch.retry_at = 0

    def topics_to_ask(self, now: int) -> list[str] | None:
        """The topics used within metadata.max.idle.ms. The others are forgotten (KIP-526).

        A request for new topics leaves out the known ones, unless they need an update too.
        """
        began = now - self.config.metadata_max_idle_ms * MS
        for topic in self.metadata.wanted.copy():
            if self._used_at.setdefault(topic, now) < began:
                del self._used_at[topic]
                self.metadata.forget(topic)
        return self.metadata.only_new_topics(now) or super().topics_to_ask(now)

    def _send_due(self, now: int) -> None:
        """Send to each broker that leads a partition with a due batch."""
        leaders: dict[int, None] = {}
        for queue in self.accumulator.busy.values():
            at = queue.due_at()
            if at <= now:
                topic, index = queue.key
                leaders[self.metadata.leader_of(topic, index)] = None
            elif at < NEVER:
                self.wake_at(at)
        if stuck := self._keyless.stuck_since:
            self._keyless.stuck_since = {}
        if NO_LEADER in leaders:
            self._fail_denied(now)
        for leader in leaders:
            connection = self.ready(now, leader) if leader != NO_LEADER else None
            if connection is None or not self._send_to(now, connection, leader):
                self._keyless.stuck_since[leader] = stuck.get(leader, now)

    def _fail_denied(self, now: int) -> None:
        """Fail the batches that wait for a leader which the brokers will never name."""
        for queue in list(self.accumulator.busy.values()):
            error = self.metadata.missing(*queue.key)
            if error is not None and error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                for batch in [queued for queued in queue if not queued.on_wire]:
                    self._fail(now, batch, error)

    def _send_to(self, now: int, connection: Connection, leader: int) -> bool:
        """Send requests as long as a batch is due and the in-flight limit allows it.

        Returns False if the connection was already at its limit.
        """
        limit = self.config.max_in_flight_requests_per_connection
        if len(connection.in_flight) >= limit:
            return False
        while batches := self._drain(now, leader):
            self._send_produce(now, connection, leader, batches)
            if len(connection.in_flight) >= limit or not self._is_due(now, leader):
                break
        return True

    def _is_due(self, now: int, leader: int) -> bool:
        for queue in self.accumulator.busy.values():
            at = queue.due_at()
            if at <= now and self.metadata.leader_of(*queue.key) == leader:
                return True
            if queue.refused and at > now:  # the next retry has a backoff of its own
                self.wake_at(at)
        return False

    def _drain(self, now: int, leader: int) -> list[ProducerBatch]:
        """Take the batches for one request. Each of the leader's partitions offers one."""
        accumulator, producer = self.accumulator, self.producer
        offered: list[ProducerBatch] = []
        sizes_bytes: list[int] = []
        for queue in accumulator.busy.values():
            batch = accumulator.head(queue, now, producer)
            topic, index = queue.key
            if batch is None or self.metadata.leader_of(topic, index) != leader:
                continue
            if not queue.awaits_other_leader(leader):
                offered.append(batch)
                sizes_bytes.append(batch.estimated_size_bytes)
        if not offered:
            return []
        batches = []
        for index in self.rules.batches_in_request(sizes_bytes, self.config.max_request_size):
            batch = offered[index]
            queue = self._queues[batch.key]
            accumulator.take(queue, batch, now, producer)
            queue.sent_to = leader
            batches.append(batch)
        return batches

    def _send_produce(
        self, now: int, connection: Connection, leader: int, batches: list[ProducerBatch]
    ) -> None:
        topics: dict[str, TopicProduceData] = {}
        sent: dict[tuple[str | bytes, int], ProducerBatch] = {}
        at_most = self.produce_at_most
        for batch in batches:
            name, index = batch.key
            info = self.metadata.topics[name]
            topic = topics.get(name)
            if topic is None:
                topic = topics[name] = TopicProduceData(name, info.topic_id, [])
                if info.topic_id == ZERO_UUID:
                    at_most = at_most or LAST_VERSION_WITH_NAMES
            batch.leader_epoch = info.partitions[index].leader_epoch
            data = batch.encode()
            if self.trace is not None:
                self.add_report("batch_sent", batch=batch.name, data=data, ready_us=batch.ready_at)
            if not batch.attempts:  # a retry is not compressed again
                self.compressed_bytes += batch.uncompressed_bytes
            counts = self.accumulator.meters.counts(now, name)
            counts.requests += not sent  # once per request
            counts.batch(batch.count, len(data), batch.compression_ratio, now - batch.opened_at)
            topic.partition_data.append(PartitionProduceData(index, data))
            sent[name, index] = sent[topic.topic_id, index] = batch
        # Keyword arguments would double the cost of creating the object.
        config, topic_data = self.config, list(topics.values())
        body = ProduceRequest(
            self.transactional_id, config.acks, config.request_timeout_ms, topic_data
        )
        self.send(
            now, connection, body, partial(self._on_produce_response, sent, leader, now), at_most
        )

    # --- handling responses --------------------------------------------------------------
    def _on_produce_response(
        self,
        sent: Mapping[tuple[str | bytes, int], ProducerBatch],
        leader: int,
        sent_at: int,
        now: int,
        response: ProduceResponse | KafkaError | None,
    ) -> None:
        """Handle the outcome of a request. `sent` holds its batches, by topic name and topic id."""
        if response is None:  # acks=0: the request was sent, and gets no response
            for left in sent.values():
                if left.on_wire:
                    self._acknowledge(now, left, NO_OFFSET, -1)
        elif not isinstance(response, KafkaError):
            self.accumulator.meters.counts(now, leader).answer(now - sent_at)
            for topic in response.responses:
                key = topic.name or topic.topic_id
                for partition in topic.partition_responses:
                    batch = sent.get((key, partition.index))
                    if batch is not None and batch.on_wire:
                        hint = partition.current_leader
                        if hint.leader_id != NO_LEADER:
                            self.metadata.learn_leader(*batch.key, hint, response.node_endpoints)
                        self._on_partition_response(now, batch, partition)
        for batch in sent.values():
            if batch.on_wire:
                self._refused(
                    now, batch, response if isinstance(response, KafkaError) else _missing()
                )

    def _on_partition_response(
        self, now: int, batch: ProducerBatch, partition: PartitionProduceResponse
    ) -> None:
        if partition.error_code == 0:
            self._acknowledge(now, batch, partition.base_offset, partition.log_append_time_ms)
            return
        code = ErrorCode.of(partition.error_code)
        if code is ErrorCode.DUPLICATE_SEQUENCE_NUMBER:
            # The broker has the batch from an earlier attempt, but no longer knows its offset.
            self._acknowledge(now, batch, NO_OFFSET, -1)
        else:
            where = "-".join(map(str, batch.key))
            why = partition.error_message or code.description
            error = KafkaError(code, why if why.startswith(f"{where}: ") else f"{where}: {why}")
            if partition.record_errors and not (batch.done or error.retriable):
                batch.record_errors = _by_record(batch, error, partition.record_errors)
            self._refused(now, batch, error)

    def _end_attempt(self, batch: ProducerBatch) -> PartitionQueue:
        """Mark a batch as no longer in flight, whatever the outcome."""
        queue = self._queues[batch.key]
        queue.in_flight -= 1
        queue.refused += not batch.done  # until it is sent again, or removed
        batch.on_wire = False
        return queue

    def _acknowledge(
        self, now: int, batch: ProducerBatch, offset: int, append_time_ms: int
    ) -> None:
        self._end_attempt(batch).acknowledged(batch)
        if batch.done:  # it has already failed here, but the broker's sequence has advanced
            return
        batch.base_offset = offset
        batch.log_append_time_ms = append_time_ms
        self.accumulator.remove(batch)
        if self.trace is not None:
            self._emit_about(
                "batch_acknowledged",
                batch,
                base_offset=offset,
                records=batch.count,
                latency_us=now - batch.opened_at,
            )
        self._call_back(batch)

    def _refused(self, now: int, batch: ProducerBatch, error: KafkaError) -> None:
        """Decide whether to retry a batch, whole or split (`Sender.canRetry`)."""
        queue = self._end_attempt(batch)
        if batch.done:
            return
        if error.code is ErrorCode.MESSAGE_TOO_LARGE and batch.count > 1:
            self.accumulator.split(batch)
            self.accumulator.meters.total.at(now).splits += 1
            return
        if error.code.refresh:
            self.metadata.request_update()
        may_retry = error.retriable
        if error.code in SEQUENCE_ERRORS and batch.base_sequence >= 0:
            may_retry = True
            # This is expected behind an unacknowledged batch. For the first batch, it means a gap.
            queue.restart_wanted |= batch is queue.pending[0]
        if may_retry and batch.attempts < self.config.retries:
            batch.retry_at = now + self.backoff.delay_us(batch.attempts, self.random)
            batch.attempts += 1
            self.accumulator.meters.counts(now, batch.key[0]).retried += batch.count
            self._emit_error("batch_retried", batch, error)
        else:
            self._fail(now, batch, error)

    def _fail(self, now: int, batch: ProducerBatch, error: KafkaError) -> None:
        if batch.base_sequence >= 0:
            self.accumulator.queue(batch.key).unresolved = True
        batch.error = error
        self.failure = self.failure or error
        self.accumulator.failed_count += batch.count
        self.accumulator.meters.counts(now, batch.key[0]).failed += batch.count
        self._emit_error("batch_failed", batch, error)
        self.accumulator.remove(batch)
        self._call_back(batch)

    def _expired(self, batch: ProducerBatch) -> KafkaError:
        topic, partition = batch.key
        sent = batch.attempts + batch.on_wire
        return KafkaError(
            ErrorCode.REQUEST_TIMED_OUT,
            f"{batch.count} records for {topic}-{partition} expired after "
            f"delivery.timeout.ms = {self.config.delivery_timeout_ms}, sent {sent} times"
            f"{self.trouble}",
        )

    def _emit_error(self, kind: str, batch: ProducerBatch, error: KafkaError) -> None:
        self._emit_about(kind, batch, records=batch.count, error=error.code.name)

    def _emit_about(self, kind: str, batch: ProducerBatch, **fields: object) -> None:
        if self.trace is not None:
            if batch.name < 0:
                batch.name = self.trace.next_id
            fields["batch"] = batch.name
        self.emit(kind, topic=batch.key[0], partition=batch.key[1], **fields)

    def _call_back(self, batch: ProducerBatch) -> None:
        """Schedule a batch's callbacks to run after the turn (`Node.calls`)."""
        if batch.callbacks:
            self._call_later(batch, map(_SECOND, batch.callbacks))
            batch.callbacks = []

    def add_callback(self, batch: ProducerBatch, index: int, call: Callable[[], None]) -> bool:
        """Run `call` after the turn that finishes a record. Returns whether it is already done.

        In that case, the call runs after the next turn. It never runs here, under the lock.
        """
        batch, index = batch.find(index)
        if batch.done:
            self._call_later(call, [call])
        else:
            batch.callbacks.append((index, call))
        return batch.done

    def _call_later(self, what: object, calls: Iterable[Callable[[], None]]) -> None:
        # The last call runs after the callbacks. Removing one key from a dict needs no lock.
        self.calls += [*calls, partial(self._pending_callbacks.pop, what, None)]
        self._pending_callbacks[what] = None  # last, so that an interrupt cannot leave it forever

    def is_idle(self) -> bool:
        """Whether all batches are finished and their callbacks have run."""
        return not self.accumulator.busy and not self._pending_callbacks

    def all_finished(self) -> Callable[[], bool]:
        """Return a predicate: all current batches are finished and their callbacks have run."""
        left, waited = deque(self.accumulator), list(self._pending_callbacks)

        def is_finished() -> bool:
            while left:  # a finished batch stays finished, so it is checked only once
                ends = list(left[0].ends())
                if not all(end.done for end in ends):
                    return False
                waited.extend(ends)
                left.popleft()
            return self._pending_callbacks.keys().isdisjoint(waited)

        return is_finished

    def prepare_close(self, now: int) -> None:
        """The program has closed the producer, so no batch can grow."""
        self.accumulator.close_all("close")

    def stop(self, now: int) -> None:
        """Fail all remaining batches."""
        why = f"{self.name} was closed before the record was acknowledged"
        before = self.accumulator.failed_count
        self._fail_all(now, KafkaError(ErrorCode.REQUEST_TIMED_OUT, why))
        self.accumulator.given_up_count += self.accumulator.failed_count - before

    def _fail_all(self, now: int, error: KafkaError) -> None:
        for batch in list(self.accumulator):
            self._fail(now, batch, error)

    # --- producer id (idempotence) -----------------------------------------------------------
    def _has_id(self, now: int) -> bool:
        """Whether batches can be sent. Requests a producer id once there is something to send."""
        if not self.config.enable_idempotence:
            return True
        if self._asking_id or self.fatal is not None or not self.metadata.wanted:
            return False
        if now < self._id_not_before:
            self.wake_at(self._id_not_before)
            return False
        connection = self.any_ready(now, self._id_attempts)
        if connection is not None:
            self._ask_id(now, connection)
        return False

    def _ask_id(self, now: int, connection: Connection) -> None:
        body = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=(1 << 31) - 1)
        self._asking_id = True
        self.send(now, connection, body, self._learn_id)

    def _learn_id(self, now: int, response: InitProducerIdResponse | KafkaError) -> None:
        self._asking_id = False
        if not isinstance(response, KafkaError):
            if response.error_code == ErrorCode.NONE:
                self._id_attempts = 0
                self._set_producer_id(ProducerId(response.producer_id, response.producer_epoch))
                return
            why = None
            if response.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                why = "an idempotent producer needs an ACL that allows WRITE on a topic"
            response = KafkaError(response.error_code, why)
        if response.retriable:
            self._id_not_before = now + self.backoff.delay_us(self._id_attempts, self.random)
            self._id_attempts += 1
        else:
            self._fail_fatally(now, response)

    def _set_producer_id(self, producer: ProducerId) -> None:
        self.producer = producer
        self.emit("producer_id", producer_id=producer.producer_id, epoch=producer.epoch)

    def _fail_fatally(self, now: int, error: KafkaError) -> None:
        self.fatal = error
        self._fail_all(now, error)

    def _maybe_restart(self, queue: PartitionQueue) -> None:
        """Renumber a partition's batches if it has a gap and no request in flight."""
        queue.maybe_resolve()
        if not queue.restart_wanted or queue.in_flight or self.producer is None:
            return
        if self.producer == queue.producer:
            if self.producer.epoch == LAST_EPOCH:
                self.producer = None  # epochs are exhausted: request a new id
                return
            self._set_producer_id(self.producer._replace(epoch=self.producer.epoch + 1))
        queue.restart(self.producer)


def _missing() -> KafkaError:
    return KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "missing from the broker's response")


def _by_record(
    batch: ProducerBatch, error: KafkaError, wrong: list[BatchIndexAndErrorMessage]
) -> dict[int, KafkaError]:
    """The error of each record in a refused batch. Only the invalid ones get the broker's code.

    The broker sends one code for all of them, which may not fit each (KIP-467).
    """
    where = "-".join(map(str, batch.key))
    cause = wrong[0].batch_index_error_message or error.message
    why = f"{where}: not appended, because another record in its batch is invalid: {cause}"
    errors = dict.fromkeys(range(batch.count), KafkaError(ErrorCode.OPERATION_NOT_ATTEMPTED, why))
    code = error.code if len(wrong) == 1 else ErrorCode.INVALID_RECORD
    for each in wrong:
        errors[each.batch_index] = KafkaError(code, each.batch_index_error_message or error.message)
    return errors
