"""Runs a topology in a test, without a broker.

    driver = TopologyTestDriver(builder)
    driver.pipe("lines", "to be or not to be")
    assert driver.store("count-1").get("be") == 2

It runs the same tasks as a program, with one partition for each topic. Records pass through their
serdes, so a missing one shows here too.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from minikafka.engine.client.arguments import INT64_MAX, whole_number
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.record.records import Header
from minikafka.streams.config import StreamsConfig
from minikafka.streams.dsl import StreamsBuilder
from minikafka.streams.instance import StreamsStatistics, TaskStatistics, statistics_of
from minikafka.streams.processor import ReadOnlyStore
from minikafka.streams.serdes import SERDES
from minikafka.streams.stores import Checkpoint, MemoryRows, SqliteRows, Store
from minikafka.streams.task import Task
from minikafka.streams.topology import Topic
from minikafka.support.numeric import plain


class Result(NamedTuple):
    key: Any
    value: Any
    timestamp_ms: int
    headers: Sequence[Header] = ()


class TopologyTestDriver:
    """Runs a topology in a test, one record at a time and without a broker.

        builder = StreamsBuilder()
        words = builder.stream("lines", value_serde="string").flat_map_values(str.split)
        words.group_by(lambda key, word: word).count(name="counts")
        driver = TopologyTestDriver(builder)
        driver.pipe("lines", "to be or not to be")
        driver.store("counts").get("be")  # 2

    `configs` are those of `builder.program`. The wall clock starts at 0.
    """

    __test__ = False  # for pytest

    def __init__(self, builder: StreamsBuilder, **configs: object) -> None:
        self._topology = topology = builder.build()
        self._config = config = StreamsConfig.with_clients({"application_id": "test", **configs})
        self._totals: Counter[str] = Counter()
        self._offsets: Counter[str] = Counter()
        self._written: dict[str, list[ConsumerRecord]] = {}
        self._waiting: deque[ConsumerRecord] = deque()
        self._now_ms = 0
        counts, codec = dict.fromkeys(topology.inputs, 1), topology.codec
        self._tasks = []
        for part in range(len(topology.parts)):
            is_sqlite = config.default_dsl_store == "sqlite"
            stores = [
                Store(it, codec, SqliteRows(codec, None, "") if is_sqlite else MemoryRows(it))
                for it in topology.stores(part)
            ]
            self._tasks.append(Task(topology, config, part, 0, counts, stores, self._totals))
            self._tasks[part].start({}, 0)
        self._readers = {
            config.topic_name(topic): self._tasks[topology.part_of[name]]
            for name, topic in topology.inputs.items()
        }

    def pipe(
        self,
        topic: str,
        value: Any = None,
        key: Any = None,
        *,
        timestamp_ms: int | None = None,
        headers: Sequence[Header] = (),
    ) -> None:
        """Process one record and all that follows from it. Bytes skip the topic's serdes."""
        reads = self._topology.inputs.get(topic)
        if reads is None or reads.key_serde is None or reads.value_serde is None:
            raise ValueError(f"the topology does not read {topic!r}")
        key, value = (
            it if it is None or type(it) is bytes else serde.serialize(it)
            for it, serde in ((key, reads.key_serde), (value, reads.value_serde))
        )
        self._write(topic, key, value, plain(timestamp_ms), headers, is_output=False)
        self._run()

    def advance_wall_clock(self, ms: int) -> None:
        """Let `ms` milliseconds pass, and run the wall-clock punctuations that are then due."""
        self._now_ms += whole_number("ms", ms, INT64_MAX)
        for task in self._tasks:
            task.punctuate(self._now_ms)
        self._run()

    def read(self, topic: str) -> list[Result]:
        """The records that were written to an output topic since the last call."""
        writes = self._topology.outputs.get(topic)
        if topic == self._config.errors_dead_letter_queue_topic_name:
            writes = Topic(topic, SERDES["bytes"], SERDES["bytes"])
        if writes is None or writes.key_serde is None or writes.value_serde is None:
            raise ValueError(f"the topology does not write {topic!r}")
        key, value = (
            _or_none(writes.key_serde.deserialize),
            _or_none(writes.value_serde.deserialize),
        )
        records = self._written.pop(topic, [])
        return [Result(key(it.key), value(it.value), it.timestamp_ms, it.headers) for it in records]

    def store(self, name: str) -> ReadOnlyStore:
        """A read-only view of the store with this name. Raises ValueError if there is none."""
        self._topology.require_queryable(name)
        return ReadOnlyStore(lambda: [it.stores[name] for it in self._tasks if name in it.stores])

    def statistics(self) -> StreamsStatistics:
        """The tasks with their stream times, and the counts of their records so far."""
        tasks = [TaskStatistics(task.id, True, task.time_ms, 0, 0) for task in self._tasks]
        return statistics_of(tasks, self._totals)

    def _write(
        self, topic: str, key: Any, value: Any, time_ms: int | None, headers: Any, is_output: bool
    ) -> None:
        time_ms = self._now_ms if time_ms is None else time_ms
        record = ConsumerRecord(topic, 0, self._offsets[topic], time_ms, 0, key, value, (*headers,))
        self._offsets[topic] += 1
        if topic in self._readers:
            self._waiting.append(record)
        if is_output and (topic in self._topology.outputs or topic not in self._readers):
            self._written.setdefault(topic, []).append(record)

    def _run(self) -> None:
        while True:
            for task in self._tasks:
                for topic, _, key, value, time_ms, headers in task.output:
                    self._write(topic, key, value, time_ms, headers, is_output=True)
                task.output.clear()
                for store in task.stores.values():
                    deque(store.take_changes(), 0)
                    store.on_commit(Checkpoint())
            if not self._waiting:
                return
            record = self._waiting.popleft()
            task = self._readers[record.topic]
            task.queues = {record.topic: deque([record])}
            task.process(is_behind=lambda topic: False, is_time_up=lambda: False)


def _or_none(deserialize: Callable[[bytes], Any]) -> Callable[[bytes | None], Any]:
    return lambda data: None if data is None else deserialize(data)
