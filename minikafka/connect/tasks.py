"""The loops that move records: one for the tasks of sources, and one for those of sinks.

    source    poll ─► transform ─► convert ─► send ┄┄► acknowledged ─► store the offsets
    sink      poll ─► convert ─► transform ─► put ┄┄► flush ─► commit the offsets

Offsets always come last. A crash therefore repeats records, and never skips one. After a
RetriableError, or while Kafka is unavailable, a task starts again from its stored offsets. A
sink whose commit is refused goes on, and commits later. Any other exception fails the task. See
Kafka's `WorkerSourceTask` and `WorkerSinkTask`.

Differs: in Kafka, the tasks of a sink are members of the group `connect-NAME`. Here they commit
to that group, but divide the partitions by their numbers, so that no rebalance delays them.
"""

from __future__ import annotations

import traceback
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any
from zlib import crc32

from minikafka.connect.connector import NO_LEASE, Context, Record, RetriableError, Sink, Source
from minikafka.connect.originals import log
from minikafka.connect.schema import DataError
from minikafka.connect.settings import login_of
from minikafka.connect.store import create_topic, to_json
from minikafka.engine.consumer.member import CommitFailed, RebalanceInProgress
from minikafka.engine.producer.producer import DeliveryFuture
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.connect.settings import Setup
    from minikafka.connect.store import Store
    from minikafka.engine.consumer.records import ConsumerRecord
    from minikafka.engine.program import App, AsyncAdmin, AsyncProducer

FIRST_RETRY_MS = 250
DISCOVERY_MS = 2_000
"""How often a sink looks for new topics and partitions."""

TOO_LARGE = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)


class Task:
    """One task on this worker. It makes one attempt after another, until it is told to stop."""

    def __init__(
        self, name: str, number: int, setup: Setup, store: Store, has_lease: Callable[[], bool]
    ) -> None:
        self.name, self.number, self.setup, self.store = name, number, setup, store
        self.state, self.trace = "UNASSIGNED", ""
        self.warnings: list[str] = []  # those of the latest attempt
        self.is_stopping = False
        self.retry_ms = FIRST_RETRY_MS
        self.has_lease = has_lease
        self._config_offset = store.config_offset(name)

    def may_start(self) -> bool:
        """Whether its config is the latest, and no task of an earlier one can still run."""
        offset = self.store.config_offset(self.name)
        return offset == self._config_offset and self.store.has_switched(self.name)

    def details(self) -> str:
        """The `trace` of its status: the reason why it does not run, or else its warnings."""
        return self.trace or "\n".join(f"warning: {warning}" for warning in self.warnings[:20])

    def __str__(self) -> str:
        return f"{self.name}-{self.number}"

    async def run(self, app: App) -> None:
        while not self.is_stopping and self.state != "FAILED":
            await app.until(lambda: self.is_stopping or (self.has_lease() and self.may_start()))
            if self.is_stopping:
                return
            attempt = app.spawn(self._attempt)  # a child, so that its clients are closed
            await app.until(lambda: not (attempt.alive and self.has_lease()))  # noqa: B023
            if attempt.alive:
                self.state, self.trace = "RESTARTING", NO_LEASE
                attempt.cancel()
                await app.until(lambda: not attempt.alive)  # noqa: B023
            if self.state == "RESTARTING":
                self.retry_ms = min(self.retry_ms, self.setup.common.errors_retry_delay_max_ms)
                await app.until(lambda: self.is_stopping, self.retry_ms)
                self.retry_ms *= 2

    async def _attempt(self, app: App) -> None:
        try:
            self.setup.check()  # the worker that accepted it may have other plugins
            await self.store.catch_up()
            if self.is_stopping or not self.may_start():
                return
            loop = (SourceLoop if issubclass(self.setup.plugin, Source) else SinkLoop)(self, app)
            self.warnings = loop.context.warnings
            for text in self.setup.warnings:
                loop.context.warn(text)
            try:
                await loop.connector.start()
                self.state, self.trace = "RUNNING", ""
                await loop.run()
            finally:
                await loop.stop()
        except Exception as error:
            is_retriable = isinstance(error, RetriableError) or (
                isinstance(error, KafkaError) and error.retriable
            )
            self.state = "RESTARTING" if is_retriable else "FAILED"
            self.trace = self.describe(error) + "\n" + self.describe(error, in_full=True)
            log.warning("task %s is %s: %s", self, self.state, self.describe(error))

    def describe(self, error: BaseException, in_full: bool = False) -> str:
        """An error as text without passwords. It is cut, so that it fits into a record."""
        notes = "".join(f" ({note})" for note in getattr(error, "__notes__", ()))
        text = f"{type(error).__name__}: {error}{notes}"
        text = "".join(traceback.format_exception(error)) if in_full else text
        return self.setup.passwords.hide(text)[:20_000].encode(errors="replace").decode()


class Loop:
    """What the two loops have in common. Each attempt has a new loop and a new connector."""

    def __init__(self, task: Task, app: App) -> None:
        self.task, self.app, self.setup, self.store = task, app, task.setup, task.store
        directories = [Path(path) for path in self.store.config.allowed_paths]
        offsets = self.store.offsets_of(task.name)
        share = task.number, self.setup.task_count
        self.context = Context(task.name, *share, offsets, directories, self.store.all_offsets)
        self.context.has_lease, self.context.all_configs = task.has_lease, self.store.all_configs
        for name in self.setup.key_files:  # a connector must not borrow any key on this machine
            self.context.path(name)
        self._admin = self.admin_like("admin")
        self.connector: Any = self.setup.plugin(self.setup.config, self.context, app)
        self.producer: AsyncProducer | None = None
        self._committed_ms = app.now_ms
        self._topics: set[str] = set()

    async def run(self) -> None:
        raise NotImplementedError

    async def stop(self) -> None:
        try:
            if self.producer is not None:
                await self.producer.close(0)  # the next attempt sends the remaining records again
            await self.connector.stop()
        except Exception as error:  # it must not hide the reason for the stop
            log.warning("task %s did not stop cleanly: %s", self.task, self.task.describe(error))

    def admin_like(self, kind: str) -> AsyncAdmin:
        """An admin client that logs in as the task's client of this kind does."""
        login = login_of(self.setup.clients[kind])
        return self.store.admin if login == self.store.admin_login else self.app.admin(**login)

    def new_producer(self) -> AsyncProducer:
        # A record that expired would leave a gap before later ones, so none ever expires.
        configs = {"delivery_timeout_ms": (1 << 31) - 1, **self.setup.clients["producer"]}
        self.producer = self.app.producer(**configs)
        self.producer.send_only_while(self.task.has_lease)
        return self.producer

    def must_commit(self, is_idle: bool) -> bool:
        interval_ms = self.store.config.offset_flush_interval_ms
        return is_idle or self.app.now_ms >= self._committed_ms + interval_ms

    def on_commit(self) -> None:
        self._committed_ms, self.task.retry_ms = self.app.now_ms, FIRST_RETRY_MS

    def skip(self, error: Exception, place: str) -> None:
        """Log a bad record, or raise its error unless errors.tolerance is all."""
        error.add_note(place)
        if self.setup.common.errors_tolerance != "all":
            raise error
        log.warning("task %s skips a record: %s", self.task, self.task.describe(error))

    async def use_topic(self, topic: str) -> None:
        """Note in the status topic that the connector uses this topic."""
        self._topics.add(topic)
        value = {"name": topic, "connector": self.task.name, "task": self.task.number}
        value["discoverTimestamp"] = int(self.app.now_ms)
        key = f"status-topic-{topic}:connector-{self.task.name}"
        await self.store.send(self.store.config.status_storage_topic, key, {"topic": value})


class SourceLoop(Loop):
    connector: Source

    def __init__(self, task: Task, app: App) -> None:
        super().__init__(task, app)
        self._producer = self.new_producer()
        # A late offset would replace a successor's, so it needs the lease too.
        self._offset_writer = app.producer(linger_ms=0)
        self._offset_writer.send_only_while(task.has_lease)
        self._unacknowledged: deque[tuple[Record, Any]] = deque()
        self._offsets: dict[bytes, tuple[Any, Any]] = {}  # of the records since the last commit
        self._partition: tuple[Any, bytes] = (None, b"")  # the latest one, and its JSON
        self._has_news = False

    async def stop(self) -> None:
        await self._offset_writer.close(0)
        await super().stop()

    async def run(self) -> None:
        while not self.task.is_stopping:
            records = await self.connector.poll()
            rejected = {id(record): error for record, error in self.context.rejected}
            for record in records:
                if error := (rejected and rejected.get(id(record))) or await self._send(record):
                    if self.setup.common.errors_tolerance != "all":
                        await self._store_offsets()  # a restart begins at the bad record
                    self.skip(error, _place(record))
                self._note_offset(record)
            self.context.rejected.clear()
            self._take_acknowledged()
            if self.must_commit(is_idle=not records):
                await self._commit()
            await self.app.sleep(0 if records else 5)  # in case `poll` never waits
        await self._commit()

    async def _send(self, record: Record) -> Exception | None:
        """Returns the error of a bad record."""
        setup = self.setup
        if self.connector.stamps_records and setup.common.transforms:
            record = record._replace(timestamp_ms=int(self.app.now_ms))
        try:
            out = None if record.topic is None else setup.transform(record)
            if out is None or out.topic is None:
                return None
            key = setup.key_converter.to_bytes(out.key, out.key_schema)
            value = setup.value_converter.to_bytes(out.value, out.value_schema)
            if out.topic not in self._topics:
                await self.use_topic(out.topic)
            future = self._producer.send_or_wait(
                out.topic,
                value,
                key,
                headers=out.headers,
                timestamp_ms=out.timestamp_ms,
                partition=out.partition,
            )
            if not isinstance(future, DeliveryFuture):
                future = await future
        except DataError as error:
            return error
        except KafkaError as error:
            if error.code not in TOO_LARGE:
                raise
            return error
        self._unacknowledged.append((record, future))
        return None

    async def use_topic(self, topic: str) -> None:
        common = self.setup.common
        if partitions := common.topic_creation_default_partitions:
            replicas = common.topic_creation_default_replication_factor
            given = {
                "cleanup.policy": common.topic_creation_default_cleanup_policy,
                "compression.type": common.topic_creation_default_compression_type,
            }
            configs = {name: value for name, value in given.items() if value}
            await create_topic(self._admin, topic, partitions, replicas, configs)
        await super().use_topic(topic)

    def _note_offset(self, record: Record) -> None:
        self._has_news = True
        if (partition := record.source_partition) is not None and record.source_offset is not None:
            if partition != self._partition[0]:
                self._partition = dict(partition), to_json(dict(partition))
            self._offsets[self._partition[1]] = self._partition[0], record.source_offset

    def _take_acknowledged(self) -> None:
        while self._unacknowledged and self._unacknowledged[0][1].done():
            record, future = self._unacknowledged.popleft()
            if (error := future.error()) is None:
                self.connector.acknowledged(record, future.offset)
            elif error.code in TOO_LARGE:
                self.skip(error, _place(record))
            else:
                raise error

    async def _store_offsets(self) -> None:
        try:
            await self._producer.flush()
        except KafkaError as error:
            if error.code not in TOO_LARGE:
                raise
        self._take_acknowledged()
        offsets = [(partition, dict(offset)) for partition, offset in self._offsets.values()]
        await self.store.write_offsets(self.task.name, offsets, self._offset_writer)
        self._offsets.clear()

    async def _commit(self) -> None:
        if self._has_news:
            await self._store_offsets()
            await self.connector.commit()
        self._has_news = False
        self.on_commit()


def _place(record: Record) -> str:
    """Where a source's record comes from, as far as it says."""
    parts = {"at": record.source_offset, "of": record.source_partition}
    words = [f"{word} {to_json(dict(part)).decode()}" for word, part in parts.items() if part]
    return " ".join(["a record", *([f"for {record.topic}"] if record.topic else []), *words])


class SinkLoop(Loop):
    connector: Sink

    def __init__(self, task: Task, app: App) -> None:
        super().__init__(task, app)
        configs = {"group_id": f"connect-{task.name}", "auto_offset_reset": "earliest"}
        configs |= self.setup.clients["consumer"]
        self._consumer = app.consumer(**{**configs, "enable_auto_commit": False})
        self._finder = self.admin_like("consumer")  # it must see the topics that the consumer sees
        self._offsets: dict[tuple[str, int], int] = {}  # of the records since the last commit
        self._discovery_ms = 0.0

    async def run(self) -> None:
        for topic in self.setup.common.topics:  # in a listing, a forbidden one would seem missing
            try:
                await self._finder.describe_topics([topic])
            except KafkaError as error:
                if error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                    raise
        while not self.task.is_stopping:
            if self.app.now_ms >= self._discovery_ms:
                await self._discover()
            if not self._consumer.assignment():
                await self.app.sleep(250)
                continue
            if records := await self._consumer.poll(500):
                await self._deliver(records)
            if self.must_commit(is_idle=not records):
                await self._commit()
        await self._commit()

    async def _discover(self) -> None:
        """Assign this task's share of the partitions."""
        admin, count = self._finder, self.setup.task_count
        topics = [topic for topic in await admin.list_topics() if self.setup.reads(topic)]
        share = [
            (topic, number)
            for topic, found in (await admin.describe_topics(topics) if topics else {}).items()
            for number in range(len(found.partitions))
            if (crc32(topic.encode()) + number) % count == self.task.number
        ]
        if sorted(share) != self._consumer.assignment():
            await self._commit()
            self._consumer.assign(share)
        self._discovery_ms = self.app.now_ms + (DISCOVERY_MS if topics else 0)

    async def _deliver(self, polled: Sequence[ConsumerRecord]) -> None:
        records: list[Record] = []
        originals: dict[int, ConsumerRecord] = {}  # by the id of the converted record
        for index, raw in enumerate(polled):
            if raw.topic not in self._topics:
                await self.use_topic(raw.topic)
            stage, record = self._convert(raw)
            if isinstance(record, DataError):
                if self.setup.common.errors_tolerance != "all":  # a restart begins at this record
                    await self._put(records, originals, polled[:index])
                    await self._commit()
                await self._reject(raw, record, stage)
            elif record is not None:
                records.append(record)
                originals[id(record)] = raw
        await self._put(records, originals, polled)

    def _convert(self, raw: ConsumerRecord) -> tuple[str, Record | DataError | None]:
        """The last stage that the record has reached, and the result."""
        try:
            stage = "KEY_CONVERTER"
            key, key_schema = self.setup.key_converter.from_bytes(raw.key)
            stage = "VALUE_CONVERTER"
            value, schema = self.setup.value_converter.from_bytes(raw.value)
            stage = "TRANSFORMATION"
            place = raw.partition, raw.timestamp_ms, raw.headers
            record = Record(raw.topic, value, key, schema, key_schema, *place, offset=raw.offset)
            return stage, self.setup.transform(record)
        except DataError as error:
            return stage, error

    async def _put(
        self, records: list[Record], originals: dict[Any, Any], done: Sequence[ConsumerRecord]
    ) -> None:
        if records:
            self.context.require_lease()
            await self.connector.put(records)
        for record, error in self.context.rejected:
            await self._reject(originals[id(record)], error, "TASK_PUT")
        self.context.rejected.clear()
        self._offsets |= {(raw.topic, raw.partition): raw.offset + 1 for raw in done}

    async def _reject(self, raw: ConsumerRecord, error: Exception, stage: str) -> None:
        """Apply errors.tolerance, and copy the record's bytes to the dead letter queue."""
        self.skip(error, f"at offset {raw.offset} of {raw.topic}-{raw.partition}")
        common = self.setup.common
        if not (topic := common.errors_deadletterqueue_topic_name):
            return
        if self.producer is None:
            replicas = common.errors_deadletterqueue_topic_replication_factor
            await create_topic(self._admin, topic, 1, replicas)
        culprits = {
            "KEY_CONVERTER": type(self.setup.key_converter).__name__,
            "VALUE_CONVERTER": type(self.setup.value_converter).__name__,
            "TRANSFORMATION": "transforms",
        }
        context = {
            "topic": raw.topic,
            "partition": raw.partition,
            "offset": raw.offset,
            "connector.name": self.task.name,
            "task.id": self.task.number,
            "stage": stage,
            "class.name": culprits.get(stage, self.setup.plugin.__name__),
            "exception.class.name": type(error).__name__,
            "exception.message": self.task.describe(error),
            "exception.stacktrace": self.task.describe(error, in_full=True),
        }
        headers = list(raw.headers)
        if common.errors_deadletterqueue_context_headers_enable:
            headers += [(f"__connect.errors.{k}", str(v).encode()) for k, v in context.items()]
        producer = self.producer or self.new_producer()
        await producer.send(topic, raw.value, raw.key, headers=headers)

    async def _commit(self) -> None:
        if self._offsets:
            self.context.require_lease()
            await self.connector.flush()
            if self.producer is not None:
                await self.producer.flush()
            try:
                await self._consumer.commit(self._offsets)
                self._offsets = {}
            except (CommitFailed, RebalanceInProgress) as error:  # the next commit includes them
                self.context.warn(f"a commit was refused, and will be repeated: {error}")
            self.on_commit()
