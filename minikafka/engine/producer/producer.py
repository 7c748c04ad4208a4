"""The producer's public API.

    with Producer("localhost:9092", linger_ms=5) as producer:
        future = producer.send("greetings", b"hello", key=b"en")
        producer.flush()
        future.result()            # RecordMetadata(topic='greetings', partition=0, offset=0, …)

`send` only puts the record into a batch, and returns a future for its outcome. The same class works
in the simulator (`Producer(…, world=sim)`), where a blocking call advances virtual time.

`send` is the only client code that runs once per record, so it is kept minimal. It takes the node's
lock (`Host._acquire`). Only if the record closes or opens a batch does it defer signal handlers and
run a turn. A future holds no lock, event or timestamp, only its batch and its index. That makes it
48 bytes, which matters because a program may keep one per record. Waiting uses the host's lock.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from math import inf
from sys import gettrace
from typing import TYPE_CHECKING, Any, cast
from weakref import ref

from minikafka.call_entries import send_fields
from minikafka.engine.client.arguments import (
    INT32_MAX,
    INT64_MAX,
    OffsetAndMetadata,
    checked_offsets,
    function,
    milliseconds,
    several,
    topic_name,
    utf8,
    whole_number,
)
from minikafka.engine.client.facade import Facade, given_configs, given_rules, warn
from minikafka.engine.client.waiting import finish, waits
from minikafka.engine.config_help import lists_configs
from minikafka.engine.producer.accumulator import ProducerBatch, ProducerStatistics, Record
from minikafka.engine.producer.block import TransactionBlock
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.producer.errors import TransactionError
from minikafka.engine.producer.future import DeliveryFuture as DeliveryFuture
from minikafka.engine.producer.partitioner import Partitioner, ask
from minikafka.engine.producer.sender import SenderNode
from minikafka.node import MS, World, WorldStopped
from minikafka.record.batch import HEADER_BYTES
from minikafka.record.builder import size_upper_bound
from minikafka.record.records import Header
from minikafka.ruleset import RuleError, Rules
from minikafka.trace import Call
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.client.node import Pending
    from minikafka.engine.producer.transactions import TransactionalSender


Bytes = bytes | bytearray | memoryview
"""The types of keys and values. Mutable ones are copied."""

Serializer = Callable[[Any], Bytes]

INTERRUPTED_CLOSE_MS = 3_000
"""How much longer `close` waits for the brokers after Ctrl-C or another signal."""

_new = object.__new__


class _Waiting:
    """A record that could not be added to a batch immediately, and its outcome."""

    __slots__ = ("call", "error", "future", "partition", "record", "since", "topic")

    def __init__(self, topic: str, partition: int | None, record: Record) -> None:
        self.call: dict[str, Any] = {}  # what its entries in the trace share
        self.topic = topic
        self.partition = partition
        self.record = record
        self.since = 0  # when it was queued
        self.future: DeliveryFuture | None = None
        self.error: Exception | None = None

    @property
    def is_over(self) -> bool:
        return self.future is not None or self.error is not None


@lists_configs(ProducerConfig)
class Producer(Facade):
    """A Kafka producer, which sends records to topics in batches.

        with mk.Producer("127.0.0.1:9092", linger_ms=20) as producer:
            future = producer.send("orders", b"tea", key=b"alice")
            print(future.result().offset)

    Pass Kafka's producer configs as keyword arguments in snake case, or as one dict with Kafka's
    names: `Producer({"bootstrap.servers": "localhost:9092"})`. An unknown or invalid config raises
    `ConfigError`. You can also pass:

    - `key_serializer`, `value_serializer`: functions that convert a key or value to bytes, such as
      `str.encode`. They are called for everything except None, so they also receive bytes.
    - `partitioner`: a function `(topic, key, value, partitions)` that returns a partition number.
      It replaces Kafka's default partitioner, and the `partitioner.*` configs, for all records sent
      without a `partition`. `key` and `value` are bytes or None, after serialization. `partitions`
      is a mapping from each partition's number to its `leader` (a broker id, or -1 for none),
      `replicas`, `in_sync_replicas` and `backlog`. The backlog is the number of this producer's
      batches that wait to be sent, including the one that is being filled. `send` calls the
      function once, while it holds the producer's lock, so it must be quick and must not call a
      client. `send` raises its exceptions.
    - `rules`: replacements, by name, for functions in `minikafka.rules`. These functions make
      Kafka's decisions, such as when to send a batch.
    - `world`: where the client runs. The default is real sockets, and `sim.producer()` passes the
      simulator. Pass `mk.Sockets(trace=True)` to record a real client's events.

    Call `close` when you are done, or use a `with` block. If you do neither, Python waits up to 10
    seconds at exit for the remaining records to be delivered, and reports on standard error how
    many may be lost. A producer that is no longer referenced closes itself once all its records
    have been delivered or have failed, and logs a warning if any failed.

    A producer is thread-safe, and can be called from a signal handler. If Ctrl-C interrupts `send`,
    that record may or may not be sent, but other records are not affected.
    """

    def __init__(
        self,
        bootstrap_servers: str | Sequence[str] | Mapping[str, Any],
        *,
        world: World | None = None,
        rules: Rules = None,
        partitioner: Partitioner | None = None,
        key_serializer: Serializer | None = None,
        value_serializer: Serializer | None = None,
        **configs: object,
    ) -> None:
        for name, given, example in (
            ("partitioner", partitioner, "by_customer"),
            ("key_serializer", key_serializer, "str.encode"),
            ("value_serializer", value_serializer, "str.encode"),
        ):
            if given is not None:
                function(name, given, example)
        if TYPE_CHECKING:
            ProducerConfig(**configs)  # type: ignore[arg-type]  # for Tab (config_help.py)
        self.config = ProducerConfig.of(given_configs(bootstrap_servers, configs))
        self._key_serializer, self._value_serializer = key_serializer, value_serializer
        sender = SenderNode
        if self.config.transactional_id is not None:
            from minikafka.engine.producer.transactions import TransactionalSender

            sender = TransactionalSender
        self._node = sender(self.config, given_rules(rules, world))
        self._node.accumulator.owner = ref(self)
        super().__init__(self._node, world)
        self._node.accumulator.sends_first_batch_alone = self._is_real and sender is SenderNode
        self._is_finished = False  # closed, with all batches and callbacks done
        self._lock, self._unlock = self._host._acquire, self._host._release
        self._topics = self._node.metadata.topics
        self._partitioner = partitioner
        self._blocked_us = 0  # how long all sends together have blocked

    def send(
        self,
        topic: str,
        value: Any = None,
        key: Any = None,
        *,
        headers: Sequence[Header] | Mapping[str, bytes | None] | None = (),
        timestamp_ms: int | None = None,
        partition: int | None = None,
    ) -> DeliveryFuture:
        """Queue a record for sending, and return a `DeliveryFuture` for its result.

        The record is added to a batch, which is sent in the background.

        - `topic`: the name of the topic.
        - `value`, `key`: bytes or None. Other types need a serializer on the producer.
        - `headers`: a dict or a list of `(name, value)` pairs. Each value is bytes or None.
        - `timestamp_ms`: the record's timestamp. Defaults to the current time.
        - `partition`: the partition to write to. By default, the partitioner chooses one.

        If the topic's metadata is not available or `buffer.memory` is full, the call blocks for up
        to `max.block.ms`, and then raises `KafkaError` with the code `REQUEST_TIMED_OUT`.

        An invalid topic or an oversized record raises `KafkaError` immediately, whereas Kafka's
        Java client returns a failed future. Invalid arguments raise `TypeError` or `ValueError`.
        After a `KafkaError`, an open transaction can only be aborted.
        """
        node = self._node
        if type(topic) is not str or topic not in self._topics:
            topic_name(topic)
        if key is not None and (type(key) is not bytes or self._key_serializer is not None):
            key = _as_bytes("key", key, self._key_serializer)
        if value is not None and (type(value) is not bytes or self._value_serializer is not None):
            value = _as_bytes("value", value, self._value_serializer)
        if headers != ():
            headers = _as_headers(headers)
        if partition is not None and (type(partition) is not int or partition < 0):
            partition = whole_number("partition", partition, INT32_MAX)
        if timestamp_ms is not None:
            timestamp_ms = whole_number("timestamp_ms", timestamp_ms, INT64_MAX)
        now = self._lock()
        try:
            if self._closed:  # checked under the lock, so that `close` sees every record
                self._require_open()
            if timestamp_ms is None:
                timestamp_ms = now // MS + node._calendar.ahead_ms
            record: Record = (timestamp_ms, key, value, headers)
            if partition is None and self._partitioner is not None:
                partition = self._choose(topic, record)
            # Under a debugger, a signal handler can run between any two bytecodes.
            placed = None if gettrace() else node.append(now, topic, partition, record, False)
        except KafkaError as error:
            self._on_refused(topic, record, error)
            raise
        finally:
            self._unlock()
        if placed is None or node.turn_wanted:
            with self._host.entered(turn=False) as now:
                if placed is None:
                    self._require_open()
                    if partition is None:  # the topic may have become known
                        partition = self._choose(topic, record)
                    try:
                        placed = node.append(now, topic, partition, record)
                    except KafkaError as error:
                        self._on_refused(topic, record, error)
                        raise
                if placed is not None and node.turn_wanted:
                    self._host._take_turn()
            if placed is None:
                return self._send_later(topic, partition, record, now)
        future = _new(DeliveryFuture)  # calling `__init__` would take twice as long
        future._batch, future._index = placed
        return future

    def _choose(self, topic: str, record: Record) -> int | None:
        """Call the application's partitioner. Returns None while the topic is unknown."""
        info = self._topics.get(topic)
        if self._partitioner is None or info is None or info.error or not info.partitions:
            return None
        return ask(self._partitioner, info, record, self._node.accumulator)

    @waits
    async def _send_later(
        self, topic: str, partition: int | None, record: Record, began: int
    ) -> DeliveryFuture:
        """Block until the record can be added to a batch. Retries after every turn."""
        pending = _Waiting(topic, partition, record)
        if (trace := self._node.trace) is not None:
            pending.call = {
                "began": began,
                "arrival": trace.arrival,
                "ticket": len(trace.call_entries),
            }
        self._require_may_wait()
        with self._entered():  # the turn requests metadata, or sends batches to free memory
            info = self._topics.get(topic)
            if info is None or info.error or (partition or 0) not in info.partitions:
                self._record_unsent(
                    "send_blocked", topic, record, reason="metadata", **pending.call
                )
        left_ms = self.config.max_block_ms
        if user := getattr(self._host, "_arriving", None):  # a user of `Simulator.arrivals`
            # The user's wait so far counts, up to the time for which this producer has blocked.
            left_ms -= user.spend_lateness(min(left_ms * MS, self._blocked_us)) / MS
        try:
            await self._wait(lambda: self._try_to_place(pending), left_ms)
        except (Exception, KeyboardInterrupt) as interruption:
            if pending.future is None:
                name = type(interruption).__name__
                self._record_unsent("send_failed", topic, record, error=name, **pending.call)
            raise
        finally:
            # This turn wakes the other waiting sends, unless the producer was closed meanwhile.
            with suppress(WorldStopped), self._host.entered() as now:
                self._set_queued(now, pending, False)
                self._blocked_us += now - began
        if pending.future is not None:
            return pending.future
        error = pending.error or self._timeout_error(topic, pending.partition, record)
        with suppress(WorldStopped), self._host.entered(turn=False):
            self._on_refused(topic, record, error, **pending.call)
        raise error

    def _on_refused(self, topic: str, record: Record, error: Exception, **call: Any) -> None:
        name = type(error).__name__
        if isinstance(error, KafkaError):
            name = error.code.name
            self._node.on_refused(error)
        self._record_unsent("send_failed", topic, record, error=name, **call)

    def _record_unsent(self, kind: str, topic: str, record: Record, **why: Any) -> None:
        if (trace := self._node.trace) is not None:
            what = send_fields(trace, topic, record[1], record[2])
            trace.add_call(self._node.name, kind, what | why)

    def _try_to_place(self, pending: _Waiting) -> bool:
        """Retry a waiting record. If it is queued, serve the whole queue in order.

        In the simulator, a later `send` may run inside an earlier one (`Simulator.call_later`), so
        the earlier one cannot retry by itself.
        """
        node, line = self._node, self._node.accumulator.line
        if pending.is_over:  # another `send` has handled it
            return True
        with self._quietly() as now:
            if pending.is_over:  # a signal handler or a thread has done so just now
                return True
            for waiting in line.copy() if pending in line else [pending]:
                self._place(now, waiting)
                if waiting in line:
                    break
            if node.turn_wanted and not pending.is_over:
                self._host._take_turn()  # send batches to free memory
        return pending.is_over

    def _place(self, now: int, waiting: _Waiting) -> None:
        """Try to add a record to a batch. Records that only need buffer memory are queued."""
        node, topic, record = self._node, waiting.topic, waiting.record
        needs_memory = False
        try:
            if waiting.partition is None:
                waiting.partition = self._choose(topic, record)
            placed = node.append(now, topic, waiting.partition, record)
            if placed is not None:
                waiting.future = DeliveryFuture(*placed)
                if node.trace is not None:
                    node.trace.call_entries[-1] = call = Call(
                        *node.trace.call_entries[-1]
                    )  # not a LaterSend
                    call.what.update(waiting.call)
            else:
                needs_memory = node.knows(topic, waiting.partition)
        except Exception as error:  # raised by the record's own `send`, not by this caller
            waiting.error = error
        self._set_queued(now, waiting, needs_memory)

    def _set_queued(self, now: int, waiting: _Waiting, needs_memory: bool) -> None:
        accumulator = self._node.accumulator
        if needs_memory and waiting not in accumulator.line:
            waiting.since = now
            accumulator.line.append(waiting)
            accumulator.update_ready()
            self._node.turn_wanted = True
            topic, record = waiting.topic, waiting.record
            self._record_unsent("send_blocked", topic, record, reason="memory", **waiting.call)
        elif not needs_memory and waiting in accumulator.line:
            accumulator.line.remove(waiting)
            accumulator.update_ready()
            accumulator.meters.total.at(now).waited_us += now - waiting.since

    def _timeout_error(
        self, topic: str, partition: int | None, record: Record | None = None
    ) -> KafkaError:
        """The error for a `send` (or a `partitions_for`, without a record) that has timed out."""
        more = ""
        with self._quietly() as now:
            metadata = self._node.metadata
            if partition is not None:
                metadata.give_up_partition(topic, partition)
            info = metadata.topics.get(topic)
            if info is None or not info.partitions:
                # Keep the topic if the next call still needs its pending lookup.
                if info is not None and self.config.max_block_ms:
                    metadata.forget(topic)
                what = f"topic {topic} is unknown"
            elif (missing := metadata.missing(topic, partition or 0)) is not None:
                what = missing.message
            else:
                what = f"buffer.memory = {self.config.buffer_memory} is used up"
                if record is not None:
                    least = HEADER_BYTES + size_upper_bound(*record[1:])
                    more = (
                        f": the record's batch needs {max(self.config.batch_size, least)} bytes, "
                        f"but only {self._node.accumulator.free_bytes} are free"
                    )
                    self._node.accumulator.meters.total.at(now).exhausted += 1
        return KafkaError(
            ErrorCode.REQUEST_TIMED_OUT,
            f"{what} after max.block.ms = {self.config.max_block_ms}{more}{self._node.trouble}",
        )

    @waits
    async def partitions_for(self, topic: str) -> list[int]:
        """Return a topic's partition numbers.

        Like `send`, this blocks for up to `max.block.ms` if the topic's metadata is not available.
        """
        topic_name(topic)
        self._require_may_wait()
        with self._entered():
            self._node.metadata.want(topic)
        partitions: list[int] = []

        def is_known() -> bool:
            if self._node.knows(topic, None):
                partitions.extend(sorted(self._topics[topic].partitions))
            return bool(partitions)

        if not await self._wait(is_known, self.config.max_block_ms):
            raise self._timeout_error(topic, None)
        return partitions

    @waits
    async def flush(self, timeout_ms: float | None = None) -> None:
        """Send all queued records now, and wait until each is acknowledged or has failed.

        This also waits for their callbacks to finish. A failed record does not make `flush` raise,
        so check its future. Raises `KafkaError` with the code `REQUEST_TIMED_OUT` if `timeout_ms`
        expires.
        """
        await self._flush(timeout_ms)

    async def _flush(self, timeout_ms: float | None) -> None:
        self._require_may_wait()
        with self._entered():
            if self._node.trace is not None:
                self._node.trace.add_call(self._node.name, "flush", {})
            self._node.accumulator.close_all("flush")
            is_flushed = self._node.all_finished()
        if not await self._wait(is_flushed, timeout_ms):
            why = f"flush took more than {timeout_ms:g} ms{self._node.trouble}"
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT, why)

    # --- transactions ---
    @waits
    async def init_transactions(self) -> None:
        """Prepare the producer for transactions. Call this once, before the first transaction.

        This fences earlier producers with the same `transactional.id`, and ends any transaction
        that they left unfinished.

        Like the other transactional methods that contact a broker, it blocks for up to
        `max.block.ms`. On failure it raises `TransactionError`, whose `action` attribute tells you
        how to recover.
        """
        await self._transact(lambda node, now: node.init())

    def begin_transaction(self) -> None:
        """Begin a transaction.

        A producer with a `transactional.id` can only send records inside a transaction.
        """
        with self._quietly():
            self._transactional.begin()

    @waits
    async def send_offsets_to_transaction(
        self, offsets: Mapping[Any, int | OffsetAndMetadata], group_metadata: Any
    ) -> None:
        """Add a consumer's offsets to the transaction, so that they are committed only if it is.

        As in `Consumer.commit`, each offset is that of the next record to read. Pass
        `consumer.group_metadata()` as `group_metadata`, which lets the coordinator reject offsets
        from a consumer that is no longer in the group.
        """
        if not hasattr(group_metadata, "generation_id"):
            raise TypeError(f"expected consumer.group_metadata(), not {group_metadata!r}")
        checked = checked_offsets(offsets)
        await self._transact(lambda node, now: node.send_offsets(checked, group_metadata))

    @waits
    async def commit_transaction(self) -> None:
        """Flush the remaining records and commit the transaction.

        Raises `TransactionError` if the delivery of any record in the transaction failed, or if
        `send` refused one with a `KafkaError`. A commit that comes after the coordinator has
        aborted the transaction (`transaction.timeout.ms`) is fatal for the producer.
        """
        await self._transact(lambda node, now: node.commit())

    @waits
    async def abort_transaction(self) -> None:
        """Abort the transaction.

        Records that are still pending fail. Records that were already written stay hidden from
        `read_committed` consumers.
        """
        await self._transact(lambda node, now: node.abort(now))

    def transaction(self, consumer: Any = None) -> TransactionBlock:
        """Return a context manager that runs a `with` block in a transaction.

        The transaction is committed at the end of the block. It is aborted if the block raises an
        exception or the transaction cannot be committed. The first block calls `init_transactions`
        if you have not already done so.

        If you pass a `consumer`, its positions are committed as part of the transaction, and an
        abort rewinds it to its committed offsets.

        If the commit times out, call `commit_transaction()` to find out whether it succeeded. If
        `init_transactions` or an abort times out, the next block completes that call first.
        """
        return TransactionBlock(self, consumer)

    @property
    def _transactional(self) -> TransactionalSender:
        if self.config.transactional_id is None:
            raise ValueError('transactions need an id: Producer(…, transactional_id="my-program")')
        return cast("TransactionalSender", self._node)

    async def _transact(
        self, start: Callable[[TransactionalSender, int], Pending[None]], at_most_ms: float = inf
    ) -> None:
        node, limit_ms = self._transactional, min(self.config.max_block_ms, at_most_ms)
        self._require_may_wait()
        with self._entered() as now:
            pending, call = start(node, now), node.unfinished
        if not await self._wait(lambda: pending.done, limit_ms):
            last = f" (last error: {node.retried.name})" if node.retried else ""
            why = f"{call} has no result after max.block.ms = {limit_ms}{last}{node.trouble}"
            raise TransactionError(ErrorCode.REQUEST_TIMED_OUT, why, "retry")
        with self._quietly():
            node.on_result(pending)
        pending.result()

    def statistics(self) -> ProducerStatistics:
        """Return a snapshot of the producer's memory use, batches and Kafka metrics.

        The metrics are described in engine/producer/metrics.py.
        """
        with self._quietly() as now:
            return self._node.statistics(now)

    @waits
    async def close(self, timeout_ms: float | None = None) -> None:
        """Deliver the remaining records and close the producer.

        Records that are still pending after `timeout_ms` fail, and a warning is logged about
        undelivered records. The call returns after all callbacks have run. It is safe to call more
        than once.

        If Ctrl-C or an exception from a signal handler interrupts the call, it keeps waiting for up
        to 3 more seconds, or until the next interrupt. A delivery callback must not block, so it
        can only call `close(timeout_ms=0)`.
        """
        if timeout_ms is not None:
            timeout_ms = milliseconds(timeout_ms)
        if self._closed:
            if self._is_real and not self._host._is_calling():
                with suppress(WorldStopped):  # a signal handler may have interrupted another close
                    await self._wait(self._node.is_idle, timeout_ms)
            return
        if timeout_ms != 0:
            self._require_may_wait()
        before = self._failed_while_open()
        try:
            await self._finish(timeout_ms)
        finally:
            lost = self._lost_since(before, "it was closed")
            if lost is not None and self._trouble.warn is not None:
                self._trouble.warn(lost)

    def _begin_end(self) -> None:
        """At exit: start sending the open batches while other clients are being closed."""
        with suppress(WorldStopped), self._host.entered():
            self._node.accumulator.close_all("close")

    def _end(self, timeout_ms: float) -> str | None:
        """At exit: deliver the remaining records of a producer that is still open."""
        if self._closed:
            return None
        before = self._failed_while_open()
        with suppress(WorldStopped, KeyboardInterrupt, SystemExit):  # a signal shortens the wait
            finish(self._finish(timeout_ms))
        lost = self._lost_since(before, "the program ended")
        return None if lost is None else f"{self.name}: {lost}"

    def _end_forgotten(self) -> None:
        """Close an abandoned producer. It has no batches left, because they would refer to it."""
        super()._end_forgotten()
        lost = self._node.accumulator.failed_count
        if lost and self._trouble.warn is not None:
            were = "records were" if lost != 1 else "record was"
            self._trouble.warn(f"{lost} {were} not delivered, and the producer was never closed")

    async def _finish(self, timeout_ms: float | None) -> None:
        try:
            await self._deliver(timeout_ms)
        except WorldStopped as stopped:
            is_known = isinstance(stopped.__cause__, KeyboardInterrupt | RuleError)  # raised before
            if not self._is_finished and not is_known:  # a signal handler may have finished it
                raise
        except BaseException:
            if self._is_real and timeout_ms != 0:
                with suppress(WorldStopped):
                    await self._deliver(
                        min(timeout_ms or INTERRUPTED_CLOSE_MS, INTERRUPTED_CLOSE_MS)
                    )
            raise
        finally:
            self._closed = True
            self._host.close()  # stops the node, which fails the remaining records
            self._make_last_calls()
            self._is_finished = True

    def _make_last_calls(self) -> None:
        """Run the remaining callbacks, which the stopped driver no longer does."""
        last, self._node.calls = self._node.calls, []
        for call in last:
            call()

    async def _deliver(self, timeout_ms: float | None) -> None:
        """Accept no more records, and wait for the others. Those left after the timeout fail."""
        with self._host.entered() as now:
            self._closed = True
            self._node.prepare_close(now)
        if not await self._wait(self._node.is_idle, timeout_ms):
            with self._host.entered() as now:
                self._node.stop(now)

    def _failed_while_open(self) -> int:
        """The number of records that failed before the producer was closed."""
        accumulator = self._node.accumulator
        return accumulator.failed_count - accumulator.given_up_count

    def _lost_since(self, before: int, when: str) -> str | None:
        """A warning about records that failed during the close, whose futures may go unread."""
        lost = self._node.accumulator.failed_count - before
        if not lost:
            return None
        return (
            f"{lost} record{'s' * (lost != 1)} may be lost: no broker had acknowledged "
            f"{'them' if lost != 1 else 'it'} when {when}{self._trouble}"
        )

    def _disconnect(self) -> None:
        super()._disconnect()
        self._lock, self._unlock = self._refuse, self._host._release

    def __enter__(self) -> Producer:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @waits
    async def _wait_for(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        """Block until `done()` is true. Returns False on a timeout."""
        self._require_may_wait()
        return await self._wait(done, timeout_ms)

    def _require_may_wait(self) -> None:
        """Reject blocking in a callback: the producer's thread would wait for itself."""
        if self._host._is_calling():
            raise RuntimeError("a delivery callback must not block")

    def _add_callback(self, batch: ProducerBatch, index: int, call: Callable[[], None]) -> None:
        """The implementation of `DeliveryFuture.add_callback`."""
        if self._is_finished:
            call()
            return
        try:
            self._lock()
        except WorldStopped:  # the driver is stopping: wait for its thread to finish
            self._host.close()
            batch, index = batch.find(index)
            if batch.done:
                call()
            else:
                batch.callbacks.append((index, call))
            return
        try:
            is_late = self._node.add_callback(batch, index, call)
        finally:
            self._unlock()
        if is_late:
            # The callback runs after this turn. If the driver has stopped, `close` runs it.
            with suppress(WorldStopped), self._host.entered():
                pass
            if self._is_finished:  # a signal handler has closed the producer during this call
                self._make_last_calls()

    def _tell(self, future: DeliveryFuture, callback: Callable[[DeliveryFuture], Any]) -> None:
        """Run a callback. If it raises, later callbacks still run."""
        try:
            callback(future)
        except BaseException as error:  # SystemExit would end the producer's thread
            in_own_thread = self._is_real and self._host._is_calling()
            if isinstance(error, KeyboardInterrupt) and not in_own_thread:
                raise  # Ctrl-C is meant for the program, not for this callback
            self._node.emit("callback_failed", error=repr(error))
            if self._is_real:
                warn(self.name, f"a callback of {future} raised {error!r}", error)
            else:  # it fails the run
                self._host._report(error)  # type: ignore[attr-defined]


def _as_bytes(what: str, given: object, serializer: Serializer | None = None) -> bytes:
    data = given if serializer is None else serializer(given)
    if isinstance(data, bytes | bytearray | memoryview):
        return bytes(data)
    if serializer is not None:
        raise TypeError(f"{what}_serializer must return bytes, not {type(data).__name__}")
    if isinstance(given, str):
        hint = "encode it, as in 'text'.encode()"
    elif isinstance(given, dict | list | tuple):
        hint = "convert it with json.dumps(…).encode()"
    else:
        hint = "convert it with str(…).encode()"
    raise TypeError(f"{what} must be bytes, not {type(given).__name__}: {hint}")


def _as_headers(given: object) -> tuple[Header, ...]:
    """Convert pairs, a dict or None to a tuple of headers."""
    if given is None:
        return ()
    if isinstance(given, Mapping):
        given = list(given.items())
    headers: list[Header] = []
    for header in several("headers", given, ()):
        if (
            not isinstance(header, (tuple, list))
            or len(header) != 2
            or not isinstance(header[0], str)
        ):
            raise TypeError(f"a header must be a pair (str, bytes or None), not {header!r}")
        name, value = header
        utf8(f"header {name!r}", name)
        headers.append((name, None if value is None else _as_bytes(f"header {name}", value)))
    return tuple(headers)
