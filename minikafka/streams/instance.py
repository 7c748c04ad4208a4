"""One instance of a Streams program: its loop, its commits and its recovery.

    poll ─► restore a little ─► process ─► send ─► commit, if it is time

The consumer group gives each instance some of the tasks. A commit covers all of them. With
exactly-once it is one transaction. Otherwise it writes the output, then the changelogs, and then
the offsets, so a crash in between repeats work but loses none.

There is one way to recover, whether a transaction was aborted, its result is unknown, or the group
has expelled the instance: drop the tasks and the producer, and restore from the last commit.

Differs: an instance has one thread. Start more processes to use more cores. It retries for as
long as the cluster is unavailable; there is no `task.timeout.ms`.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from math import inf
from pathlib import Path
from typing import Any

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.client.facade import warn
from minikafka.engine.consumer.consumer import CLOSE_TIMEOUT_MS
from minikafka.engine.producer.future import DeliveryFuture
from minikafka.engine.program import App, AsyncProducer
from minikafka.streams.config import StreamsConfig
from minikafka.streams.placement import Placement
from minikafka.streams.processor import ReadOnlyStore
from minikafka.streams.restoring import Restorer, Restoring, metadata_of
from minikafka.streams.stores import MemoryRows, SqliteRows, Store
from minikafka.streams.task import Output, Task
from minikafka.streams.topics import Topics
from minikafka.streams.topology import StreamsError, Topology
from minikafka.wire.errors import ErrorCode, KafkaError

POLL_MS = 100
"""The longest wait for records. The tasks also share this much time between two polls, so that slow
functions do not let the transaction or max.poll.interval.ms expire."""
MAX_CHANGES = 20_000
"""A commit comes early when this many rows have changed, which bounds the memory for them."""
PURGE_INTERVAL_MS = 30_000
CHECK_INTERVAL_MS = 5_000
"""How often an instance that commits nothing looks whether its topics still exist."""

OTHER_TOPOLOGY = (
    "an instance with this application_id has other inputs or stores. Stop it first; if it was "
    "killed, wait for its session.timeout.ms"
)

EXPELLED = {
    ErrorCode.GROUP_ID_NOT_FOUND,
    ErrorCode.ILLEGAL_GENERATION,
    ErrorCode.UNKNOWN_MEMBER_ID,
    ErrorCode.REBALANCE_IN_PROGRESS,
}
ABORTED = {
    *(ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.INVALID_TXN_STATE),
    *(ErrorCode.INVALID_PRODUCER_ID_MAPPING, ErrorCode.TRANSACTION_ABORTABLE),
    *(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.UNKNOWN_PRODUCER_ID),
}


@dataclass(frozen=True)
class TaskStatistics:
    id: str
    """The sub-topology and the partition: 1_0."""
    is_running: bool
    stream_time_ms: int
    restored: int
    """While it restores: the offsets that it has read, of `to_restore`."""
    to_restore: int


@dataclass(frozen=True)
class StreamsStatistics:
    """The counts begin when the instance starts, and include work that was repeated."""

    tasks: tuple[TaskStatistics, ...]
    processed: int
    late: int
    """Records whose window had closed, once for each such window."""
    dropped: int
    """Records without a key or a value, where an operator needs one."""
    dead_letters: int
    recoveries: int


def statistics_of(tasks: Iterable[TaskStatistics], totals: Counter[str]) -> StreamsStatistics:
    names = ("processed", "late", "dropped", "dead_letters", "recoveries")
    return StreamsStatistics(tuple(tasks), *(totals[name] for name in names))


class StreamsProgram:
    """A topology with its configs. `program["a"]` is the instance in the process a.

        builder = StreamsBuilder()
        builder.stream("orders").to("copies")
        program = builder.program(application_id="copy")
        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.admin().create_topics([mk.NewTopic("orders"), mk.NewTopic("copies")])
        sim.process(program, "a")
        sim.run(10_000)

    On a real cluster, start it with `mk.run(program, "127.0.0.1:9092")`.
    """

    def __init__(self, topology: Topology, config: StreamsConfig) -> None:
        self.topology, self.config = topology, config
        self.__name__ = config.application_id
        self._instances: dict[str, Instance] = {}
        Topics(topology, config)  # checks the names

    async def __call__(self, app: App) -> StreamsStatistics:
        instance = self._instances[app.name] = Instance(self.topology, self.config, app)
        return await instance.run()

    def __getitem__(self, name: str) -> Instance:
        if name not in self._instances:
            raise KeyError(f"no process named {name} has run this program yet")
        return self._instances[name]

    def store(self, name: str) -> ReadOnlyStore:
        """A store's parts in all running instances of this Python process."""
        self.topology.require_queryable(name)
        return ReadOnlyStore(
            lambda: [part for instance in self._instances.values() for part in instance.parts(name)]
        )

    def close(self) -> None:
        """Ask all instances to commit and return. Another thread may call this."""
        for instance in self._instances.values():
            instance.close()


class Instance:
    def __init__(self, topology: Topology, config: StreamsConfig, app: App) -> None:
        self._topology, self._config, self._app = topology, config, app
        self._topics = Topics(topology, config)
        self._consumer = app.consumer(
            **config.client_configs["consumer"],
            group_id=config.application_id,
            enable_auto_commit=False,
            allow_auto_create_topics=False,
            partition_assignment_strategy=[self._topics],
        )
        self._restorer = Restorer(app, config, self._topics, self._consumer)
        self._placement = Placement(topology)
        self._producer: AsyncProducer | None = None
        self._tasks: dict[tuple[int, int], Task] = {}  # by sub-topology and partition
        self._totals: Counter[str] = Counter()
        self._committed: dict[TopicPartition, OffsetAndMetadata] = {}
        self._changelog_ends: dict[Store, DeliveryFuture] = {}  # since the last commit
        self._commit_at_ms = app.now_ms + config.commit_interval_ms
        self._paused: set[TopicPartition] | None = None
        self._has_sent = False  # since the last commit; with exactly-once, a transaction is open
        self._is_polling = self._is_closing = False
        self._is_busy = False  # a task has run out of time

    # --- for the application ---
    def statistics(self) -> StreamsStatistics:
        def of(task: Task) -> TaskStatistics:
            state = self._restorer.waiting.get(task.id)
            progress = (0, 0) if state is None else state.progress()
            return TaskStatistics(task.id, task.is_running, task.time_ms, *progress)

        return statistics_of([of(task) for task in self._live_tasks()], self._totals)

    def store(self, name: str) -> ReadOnlyStore:
        """This instance's parts of a store, with changes that are not committed yet.

        Reading it raises StreamsError while one of them is being restored.
        """
        self._topology.require_queryable(name)
        return ReadOnlyStore(lambda: self.parts(name))

    def parts(self, name: str) -> list[Store]:
        tasks = [task for task in self._live_tasks() if name in task.stores]
        if not all(task.is_running for task in tasks):
            raise StreamsError(f"{self._app.name} is restoring {name}; try again later")
        return [task.stores[name] for task in tasks]

    def _live_tasks(self) -> list[Task]:
        return [task for _, task in sorted(self._tasks.copy().items())] if self._app.alive else []

    def close(self) -> None:
        self._is_closing = True

    # --- the loop ---
    async def run(self) -> StreamsStatistics:
        try:
            while True:
                try:
                    if self._is_closing:
                        await self._commit_last()
                        return self.statistics()
                    await self._step()
                except KafkaError as error:
                    if error.code is ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
                        raise StreamsError(OTHER_TOPOLOGY) from error
                    if not error.code.retriable and error.code not in EXPELLED | ABORTED:
                        raise
                    warn(self._app.name, f"continuing from the last commit after {error}")
                    await self._recover()
                    await self._app.sleep(POLL_MS)
        except Exception, GeneratorExit, KeyboardInterrupt:
            raise
        except BaseException:  # Ctrl-C has cancelled the program
            if self._is_polling:
                with suppress(KafkaError):
                    await self._commit_last()
            raise
        finally:
            self._has_sent = False
            while self._tasks:
                self._tasks.popitem()[1].close()

    async def _commit_last(self) -> None:
        """A rebalance refuses commits, so go on until it ends, or the next owner repeats work."""
        deadline_ms = self._app.now_ms + CLOSE_TIMEOUT_MS
        while not await self._commit() and self._app.now_ms < deadline_ms:
            await self._step()

    async def _step(self) -> None:
        consumer, now_ms = self._consumer, self._app.now_ms
        if not self._topics.found:
            await self._topics.prepare(self._app)
            consumer.subscribe(
                self._topics.part_of,
                on_assign=self._on_assign,
                on_revoke=self._on_revoke,
                on_lost=self._on_lost,
            )
            if self._topics.repartitions:
                self._app.spawn(self._purge)
        if self._producer is None:
            await self._start_producer()
        wait_ms = min(POLL_MS, max(0, self._commit_at_ms - now_ms) if self._has_sent else inf)
        wait_ms = 0 if self._is_busy else wait_ms
        self._is_polling = True
        records = await consumer.poll(0 if self._restorer.waiting else wait_ms)
        self._is_polling = False
        await self._topics.require_same(self._app, every_ms=CHECK_INTERVAL_MS)
        part_of = self._topics.part_of
        for record in records:
            self._tasks[part_of[record.topic], record.partition].queues[record.topic].append(record)
        if self._restorer.waiting:
            self._committed |= await self._restorer.step(0 if records else wait_ms / 10)
        self._is_busy, tasks = False, self._running()
        for task in tasks:
            await self._process(task, self._app.now_ms + POLL_MS / len(tasks))
        self._check_placement()
        self._pause_full_queues()
        changes = sum(store.change_count for task in tasks for store in task.stores.values())
        if self._app.now_ms >= self._commit_at_ms or changes >= MAX_CHANGES:
            await self._commit()

    async def _process(self, task: Task, end_ms: float) -> None:
        app, lag = self._app, self._consumer.current_lag
        self._is_busy |= task.process(
            lambda topic: lag((topic, task.partition)) != 0, lambda: app.now_ms > end_ms
        )
        task.punctuate(int(app.now_ms))
        if task.output:
            await self._send(task.output)
            task.output.clear()

    def _check_placement(self) -> None:
        placement = self._placement
        if placement.conflict:
            raise placement.conflict
        while placement.to_sample:
            topic = placement.to_sample.pop()
            count, configs = self._topics.counts[topic.name], self._config.reader_configs()
            self._app.spawn(partial(placement.sample, topic, count, configs))

    def _running(self) -> list[Task]:
        return [task for task in self._tasks.values() if task.is_running]

    def _pause_full_queues(self) -> None:
        limit = self._config.buffered_records_per_partition
        wanted = {
            TopicPartition(topic, task.partition)
            for task in self._tasks.values()
            for topic, queue in task.queues.items()
            if not task.is_running or len(queue) > limit
        }
        if wanted != self._paused:
            self._consumer.pause(*sorted(wanted))
            self._consumer.resume(*[tp for tp in self._consumer.assignment() if tp not in wanted])
            self._paused = wanted

    # --- the group ---
    async def _on_assign(self, partitions: Sequence[TopicPartition]) -> None:
        self._add(partitions)
        if not all(map(self._topics.is_known, partitions)):  # an input has grown
            await self._topics.require_same(self._app)
            await self._topics.prepare(self._app)

    def _add(self, partitions: Sequence[TopicPartition]) -> None:
        for topic, number in partitions:
            part = self._topics.part_of[topic]
            if (part, number) not in self._tasks:
                self._tasks[part, number] = task = self._new_task(part, number)
                self._restorer.waiting[task.id] = Restoring(task)
            self._tasks[part, number].queues.setdefault(topic, deque())
        self._paused = None
        self._pause_full_queues()

    def _new_task(self, part: int, number: int) -> Task:
        config, codec, stores = self._config, self._topology.codec, []
        for spec in self._topology.stores(part):
            path = None
            if config.state_dir is not None:
                folder = Path(config.state_dir.replace("{name}", self._app.name)).expanduser()
                path = folder.resolve() / config.application_id / f"{spec.name}-{number}.sqlite"
            is_sqlite = config.default_dsl_store == "sqlite"
            rows = SqliteRows(codec, path, self._app.name) if is_sqlite else MemoryRows(spec)
            stores.append(Store(spec, codec, rows))
        task = Task(self._topology, config, part, number, self._topics.counts, stores, self._totals)
        task.placement = self._placement
        return task

    async def _on_revoke(self, partitions: Sequence[TopicPartition]) -> None:
        self._is_polling = False
        try:
            await self._commit()
        finally:
            self._drop({(self._topics.part_of[topic], n): None for topic, n in partitions})

    async def _on_lost(self, partitions: Sequence[TopicPartition]) -> None:
        self._is_polling = False
        if self._tasks:
            self._drop(list(self._tasks))
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, "the group has expelled this instance")

    def _drop(self, keys: Iterable[tuple[int, int]]) -> None:
        for task in [self._tasks.pop(key) for key in keys if key in self._tasks]:
            task.close()
            self._restorer.remove(task)
            for topic in task.queues:
                self._committed.pop(TopicPartition(topic, task.partition), None)

    async def _recover(self) -> None:
        self._totals["recoveries"] += 1
        self._drop(list(self._tasks))
        self._changelog_ends.clear()
        self._has_sent = self._is_polling = False
        producer, self._producer = self._producer, None
        if producer is not None:
            await producer.close(0)

    async def _start_producer(self) -> None:
        """With exactly-once, this ends the transaction that was left open."""
        configs = dict(self._config.client_configs["producer"])
        if self._config.is_exactly_once:
            configs["transactional_id"] = f"{self._config.application_id}-{self._app.name}"
        self._producer = self._app.producer(**configs)
        if self._config.is_exactly_once:
            await self._producer.init_transactions()
        self._consumer.seek_to_committed()
        self._add(self._consumer.assignment())

    # --- output and commits ---
    def _begin(self) -> AsyncProducer:
        assert self._producer is not None
        if not self._has_sent and self._config.is_exactly_once:
            self._producer.begin_transaction()
        self._has_sent = True
        return self._producer

    async def _send(self, records: Iterable[Output]) -> DeliveryFuture | None:
        """Returns the future of the last record."""
        sent: Any = None
        send = self._begin().send_or_wait
        for topic, partition, key, value, time_ms, headers in records:
            try:
                sent = send(
                    topic, value, key, headers=headers, timestamp_ms=time_ms, partition=partition
                )
                if type(sent) is not DeliveryFuture:
                    sent = await sent
            except KafkaError as error:
                if error.code is ErrorCode.MESSAGE_TOO_LARGE:
                    raise StreamsError(f"key {key!r:.100} of {topic}: {error}") from None
                if error.code is ErrorCode.REQUEST_TIMED_OUT:
                    await self._topics.require_output(self._app, topic)
                raise
        return sent  # type: ignore[no-any-return]

    def _offsets(self) -> dict[TopicPartition, OffsetAndMetadata]:
        """The first unprocessed offset of each input, with its task's stream times."""
        positions, offsets = self._consumer.positions(), {}
        for task in self._running():
            times = metadata_of(task.times)
            for topic, queue in task.queues.items():
                if (tp := TopicPartition(topic, task.partition)) in positions:
                    offset = queue[0].offset if queue else positions[tp].offset
                    offsets[tp] = OffsetAndMetadata(offset, times)
        return offsets

    async def _commit(self) -> bool:
        """Returns False if the group has refused the offsets. A later commit then includes them."""
        self._commit_at_ms = self._app.now_ms + self._config.commit_interval_ms
        offsets = self._offsets()
        stores = [(task, store) for task in self._running() for store in task.stores.values()]
        has_changes = any(store.has_changes for _, store in stores)
        if not (self._has_sent or has_changes or offsets.items() - self._committed.items()):
            return True
        await self._topics.require_same(self._app)  # or a new topic would get the old offsets
        producer = self._begin()
        if not self._config.is_exactly_once:
            await producer.flush()
            # An instance that was expelled must not overwrite the changelog of its successor.
            if has_changes and not await self._commit_offsets(self._committed):
                return False
        for task, store in stores:
            topic = self._config.changelog(store.spec.name)
            if last := await self._send(
                (topic, task.partition, *it) for it in store.take_changes()
            ):
                self._changelog_ends[store] = last
        if self._config.is_exactly_once:
            await producer.send_offsets_to_transaction(offsets, self._consumer.group_metadata())
            await producer.commit_transaction()
        else:
            await producer.flush()
            if not await self._commit_offsets(offsets):
                return False
        self._has_sent = False
        self._committed |= offsets
        for _, store in stores:
            checkpoint = store.rows.checkpoint
            if store in self._changelog_ends:
                offset = (await self._changelog_ends[store].result()).offset + 1  # type: ignore[misc]
                checkpoint = checkpoint._replace(offset=offset, saved_ms=self._app.now_ms)
            store.on_commit(checkpoint)
        self._changelog_ends.clear()
        return True

    async def _commit_offsets(self, offsets: dict[Any, OffsetAndMetadata]) -> bool:
        """Without a transaction, a commit that a rebalance has prevented can be repeated later."""
        try:
            await self._consumer.commit(offsets)
        except KafkaError as error:
            if error.code not in EXPELLED:
                raise
            return False
        return True

    async def _purge(self, app: App) -> None:
        """Delete the committed records of repartition topics. A failure only postpones that."""
        names = self._topics.repartitions
        purged: dict[TopicPartition, int] = {}
        has_warned = False
        while True:
            await app.sleep(PURGE_INTERVAL_MS)
            ends = {tp: it.offset for tp, it in self._committed.items() if tp.topic in names}
            if ends != purged:
                try:
                    async with app.admin(**self._config.client_configs["admin"]) as admin:
                        await admin.delete_records(ends)
                    purged = ends
                except KafkaError as error:
                    if error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED and not has_warned:
                        has_warned = True
                        warn(app.name, f"repartition topics grow without the right delete: {error}")
