"""A task: one sub-topology, one partition of each of its inputs, and the stores for them.

    queues, one per input ─► the oldest record ─► operators ─► output, a list for the producer

A task does no I/O with Kafka, so a program and the test driver run the same one. With several
inputs, it takes the record with the smallest timestamp next, and a table wins a tie. It waits for
an input that is behind, but not for one that has no more records.

Not done: `max.task.idle.ms` other than Kafka's default of 0; the record cache, so every update of
a table is an output.
"""

from __future__ import annotations

import sqlite3
from collections import Counter, deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.streams.config import StreamsConfig
from minikafka.streams.placement import Placement, PlacementError, partition_of
from minikafka.streams.serdes import SERDES
from minikafka.streams.stores import LAST, Store, bytes_of, text_of
from minikafka.streams.topology import Forward, Node, StreamsError, Topic, Topology
from minikafka.support.numeric import plain

Output = tuple[str, int | None, bytes | None, bytes | None, int | None, Any]
"""A record's topic, partition, key, value, timestamp and headers."""
Decoded = tuple[Any, Any, int]

BATCH_OVERHEAD_BYTES = 100


@dataclass
class Punctuation:
    """A function that is called at each multiple of an interval."""

    interval_ms: int
    call: Callable[[int], object]
    last_ms: int

    def maybe_call(self, now_ms: int) -> None:
        is_due = now_ms // self.interval_ms > self.last_ms // self.interval_ms
        self.last_ms = max(self.last_ms, now_ms)
        if is_due:
            self.call(now_ms)


class Task:
    """`counts` has the partition count of each input. `start` is called once it is restored."""

    def __init__(
        self,
        topology: Topology,
        config: StreamsConfig,
        part: int,
        partition: int,
        counts: Mapping[str, int],
        stores: Iterable[Store],
        totals: Counter[str],
    ) -> None:
        self.topology, self.config, self.part, self.partition = topology, config, part, partition
        self.id = f"{part}_{partition}"
        self.stores = {store.spec.name: store for store in stores}
        self.totals = totals
        """Counts the records that were processed, late, dropped and dead_letters."""
        self.queues: dict[str, deque[ConsumerRecord]] = {}
        self.output: list[Output] = []
        self.record: ConsumerRecord | None = None  # the one that is being processed
        self.time_ms = self.now_ms = -1  # stream time, and the wall clock
        self.by_stream_time: list[Punctuation] = []
        self.by_wall_clock: list[Punctuation] = []
        self.is_running = False
        self.placement = Placement(topology)
        """An instance gives all its tasks the same one."""
        self._counts = counts
        self._watched = {
            config.topic_name(topic): topic
            for topic in topology.inputs.values()
            if not topic.is_internal and self.placement.watches(topic, counts)
        }
        self._unchecked_key: Any = None  # of `record`, until an operator needs its placement
        self._sources: dict[str, tuple[Callable[[ConsumerRecord], Decoded], Forward, bool]] = {}
        self._heads: dict[str, Decoded | Exception] = {}  # the first record of each queue

    @property
    def times(self) -> dict[str, int]:
        """The stream times that are committed with the offsets. The task's own has no name."""
        stores = {name: store.time_ms for name, store in self.stores.items() if store.time_ms >= 0}
        return {"": self.time_ms} | stores

    def start(self, times: Mapping[str, int], now_ms: int) -> None:
        self.time_ms, self.now_ms = times.get("", -1), now_ms
        for name, store in self.stores.items():
            store.time_ms = times.get(name, -1)
            for _ in store.expire():  # they were handled before the commit
                pass
        children: dict[Node, list[Forward]] = {}
        for node in reversed(self.topology.parts[self.part]):
            forward = _to_all(children.get(node, [])[::-1])
            if node.reads is not None:
                source = self._decoder(node.reads), forward, node.reads.is_table
                self._sources[self.config.topic_name(node.reads)] = source
                continue
            made = self._sink(node.writes) if node.writes else node.make(self, forward)
            functions = made if isinstance(made, Sequence) else [made] * len(node.parents)
            if self._watched and (node.is_keyed or node.stores):
                functions = [partial(self._check_and_call, each) for each in functions]
            for parent, function in reversed([*zip(node.parents, functions, strict=True)]):
                children.setdefault(parent, []).append(function)
        self.is_running = True

    # --- input ---
    def process(self, is_behind: Callable[[str], bool], is_time_up: Callable[[], bool]) -> bool:
        """Process the queued records, until an empty queue's partition `is_behind`.

        Returns True if it has stopped early because the time is up.
        """
        queues = self.queues
        if len(queues) == 1:
            [queue] = queues.values()
            while queue:
                self._process(queue.popleft(), None)
                if is_time_up():
                    return True
            return False
        ready = sorted(name for name in queues if queues[name])
        if any(is_behind(name) for name in queues if name not in ready):
            return False
        while ready:
            name = min(ready, key=self._rank)
            self._process(queues[name].popleft(), self._heads.pop(name))
            if is_time_up():
                return True
            if not queues[name]:
                if is_behind(name):
                    break
                ready.remove(name)
        return False

    def _rank(self, name: str) -> tuple[int, bool]:
        if name not in self._heads:
            record = self.queues[name][0]
            try:
                self._heads[name] = self._sources[name][0](record)
            except Exception as error:
                self._heads[name] = error
        head = self._heads[name]
        return -1 if isinstance(head, Exception) else head[2], not self._sources[name][2]

    def _process(self, record: ConsumerRecord, decoded: Decoded | Exception | None) -> None:
        self.record = record
        decode, forward, _ = self._sources[record.topic]
        try:
            if isinstance(decoded, Exception):
                raise decoded
            key, value, timestamp_ms = decoded or decode(record)
            if timestamp_ms > self.time_ms:
                self.time_ms = timestamp_ms
            self._unchecked_key = key
            forward(key, value, timestamp_ms)
        except Exception as error:
            self._reject(record, error)
        self.record = None
        self.totals["processed"] += 1
        for punctuation in self.by_stream_time:
            punctuation.maybe_call(self.time_ms)

    def _check_and_call(self, function: Forward, key: Any, value: Any, timestamp_ms: int) -> None:
        """A record that a filter drops, such as a heartbeat, may be in any partition."""
        record, read, self._unchecked_key = self.record, self._unchecked_key, None
        if record is not None and read is not None and (topic := self._watched.get(record.topic)):
            self.placement.on_read(topic, read, record, self._counts[topic.name])
        function(key, value, timestamp_ms)

    def _decoder(self, topic: Topic) -> Callable[[ConsumerRecord], Decoded]:
        codec, extract = self.topology.codec, topic.timestamp
        read_key = topic.key_serde.deserialize if topic.key_serde else None
        read_value = topic.value_serde.deserialize if topic.value_serde else codec.loads

        def decode(record: ConsumerRecord) -> Decoded:
            key: Any = record.key
            if key is not None:
                key = read_key(key) if read_key else codec.key_of(text_of(key))
            value = None if record.value is None else read_value(record.value)
            timestamp_ms = record.timestamp_ms if extract is None else extract(key, value)
            is_int = type(timestamp_ms) is int or type(timestamp_ms := plain(timestamp_ms)) is int
            if not is_int or not 0 <= timestamp_ms < LAST:
                why = "a timestamp must be an int, the milliseconds since 1970"
                raise ValueError(f"{why}, not {timestamp_ms!r}")
            return key, value, timestamp_ms

        return decode

    def _reject(self, record: ConsumerRecord, error: Exception) -> None:
        """Send a bad record to the dead letter topic (KIP-1034), or stop the program."""
        topic = self.config.errors_dead_letter_queue_topic_name
        if topic is None or isinstance(error, sqlite3.Error | MemoryError | PlacementError):
            place = f"topic {record.topic}, partition {record.partition}, offset {record.offset}"
            raise StreamsError(f"the record at {place} has failed: {error!r}") from error
        facts = {"exception": type(error).__name__, "message": str(error)[:1_000]}
        facts |= {name: str(getattr(record, name)) for name in ("topic", "partition", "offset")}
        headers = [(f"__streams.errors.{name}", bytes_of(text)) for name, text in facts.items()]
        self.output.append(
            (topic, None, record.key, record.value, None, [*record.headers, *headers])
        )
        self.totals["dead_letters"] += 1
        for store in self.stores.values():
            store.postpone()

    def punctuate(self, now_ms: int) -> None:
        self.now_ms = now_ms
        for punctuation in self.by_wall_clock:
            punctuation.maybe_call(now_ms)

    # --- output ---
    def _sink(self, topic: Topic) -> Forward:
        codec, append = self.topology.codec, self.output.append
        name = self.config.topic_name(topic)
        limit_bytes = self.config.max_request_size - BATCH_OVERHEAD_BYTES
        write_value = topic.value_serde.serialize if topic.value_serde else codec.dumps
        write_key = topic.key_serde.serialize if topic.key_serde else None
        hashed_as = self.topology.hashed_as(topic.name) if topic.is_internal else None
        count = self._counts[topic.name] if topic.is_internal else 0
        is_joined = hashed_as is not None and topic.name in self.topology.joined_topics()
        is_built_in = hashed_as in SERDES.values()

        def place(key: Any, text: str) -> int:
            data = hashed_as.serialize(key) if hashed_as else bytes_of(text)
            if hashed_as and is_joined and not (is_built_in and type(key) in (str, bytes, int)):
                if codec.key_text(read := hashed_as.deserialize(data)) != text:
                    why = f"the other input's key serde reads it as {read!r:.100}"
                    raise TypeError(f"the key {key!r:.100} can never join, because {why}")
                # Equal dicts have other bytes if their fields are in another order.
                self.placement.on_placed(topic, key, partition_of(data, count), count)
            return partition_of(data, count)

        def write(key: Any, value: Any, timestamp_ms: int) -> None:
            data = partition = None
            if key is not None and write_key is not None:
                data = write_key(key)
            elif key is not None:
                text = codec.key_text(key)
                data, partition = bytes_of(text), place(key, text)
            if value is not None:
                value = write_value(value)
            if type(data or b"") is not bytes or type(value or b"") is not bytes:
                raise TypeError(f"the serdes of {name} must return bytes")
            if len(data or b"") + len(value or b"") > limit_bytes:
                raise ValueError(f"the record for {name} is larger than max.request.size")
            headers = () if self.record is None else self.record.headers
            append((name, partition, data, value, timestamp_ms, headers))

        return write

    def close(self) -> None:
        self.is_running = False
        for store in self.stores.values():
            store.rows.close()


def _to_all(functions: Sequence[Forward]) -> Forward:
    if len(functions) == 1:
        return functions[0]

    def forward(key: Any, value: Any, timestamp_ms: int) -> None:
        for function in functions:
            function(key, value, timestamp_ms)

    return forward
