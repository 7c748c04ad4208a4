"""Checks that the equal keys of a join's inputs are in the same partition.

    users, written by another program     {"id": 7}  ─► partition 2
    orders, repartitioned here            {"id":7}   ─► partition 0      the join finds no user

A partition follows from a key's bytes and the producer's partitioner. A join compares decoded
keys, and sees only its own partition. Each record's partition is therefore checked, when the record
reaches a join or a store:

- If the program repartitions one side, the other side must be where Kafka's partitioner puts the
  serde's bytes. Otherwise the program stops.
- If other programs wrote all sides, any rule works that they share. The program stops when it
  finds one key in two partitions.

The other partition may belong to another instance. Of two different partitions, at least one is
not that of Kafka's partitioner, though. The instance that sees such a key therefore reads a sample
of the keys in all partitions of the join's inputs: the latest ones, and those that follow. It
remembers up to 50,000 keys that have reached its joins, and as many from each sampled topic.

Differs: a program stops if it finds equal keys of a join's inputs in different partitions. Kafka
Streams checks only that the inputs have the same number of partitions.
Not done: a restart forgets the keys, and a sample has keys that a filter would drop.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.engine.program import App
from minikafka.rules.batching import partition_of_key
from minikafka.streams.serdes import SERDES
from minikafka.streams.topology import StreamsError, Topic, Topology
from minikafka.wire.errors import KafkaError

REMEMBERED_KEYS = 50_000
SAMPLE_WAIT_MS = 1_000
REMEDY = (
    "Write all inputs with Kafka's partitioner and the same bytes for a key, or repartition them: "
    "builder.stream(…).repartition(), followed by to_table() for a table"
)

partition_of = lru_cache(4_096)(partition_of_key)


class PlacementError(StreamsError):
    """A join would miss rows. One record is not to blame, so it is never a dead letter."""


class Placement:
    """What one instance has seen of the keys of its joins."""

    def __init__(self, topology: Topology) -> None:
        self._codec = topology.codec
        self._groups = topology.joined_topics()
        self._serdes = {name: topology.hashed_as(name) for name in self._groups}
        self._seen: dict[tuple[str, int, str], tuple[int, str]] = {}  # partition and topic
        self._samples: dict[str, dict[tuple[str, int, str], int]] = {}  # by topic
        self.to_sample: list[Topic] = []
        """The topics for which the instance has yet to start `sample`."""
        self.conflict: PlacementError | None = None
        """What a sample has found. The instance must stop with it."""

    def watches(self, topic: Topic, counts: Mapping[str, int]) -> bool:
        return topic.name in self._groups and counts[topic.name] > 1

    def on_read(self, topic: Topic, key: Any, record: ConsumerRecord, count: int) -> None:
        """Check a record that another program has written."""
        group, serde = self._groups[topic.name], self._serdes[topic.name]
        is_mixed = any(each.is_internal for each in group)
        data = (
            serde.serialize(key) if serde and (is_mixed or serde is SERDES["json"]) else record.key
        )
        if (usual := partition_of(data, count)) != record.partition:
            if is_mixed:
                raise _error(
                    f"the key {record.key!r:.100} of {topic.name} is in partition "
                    f"{record.partition}, but Kafka's partitioner puts {data!r:.100} into "
                    f"partition {usual}"
                )
            if topic.name not in self._samples and len(group) > 1:
                self._samples |= {each.name: {} for each in group}
                self.to_sample += group
        self.on_placed(topic, key, record.partition, count)

    def on_placed(self, topic: Topic, key: Any, partition: int, count: int) -> None:
        """Compare a key's partition with the one in which it was seen before."""
        if len(self._seen) >= REMEMBERED_KEYS:
            self._seen.clear()
        id, here = self._id(topic, key, count), (partition, topic.name)
        _require_same(key, self._seen.setdefault(id, here), here)
        for name, sample in self._samples.items():
            if id in sample and name != topic.name:
                _require_same(key, (sample[id], name), here)

    def _id(self, topic: Topic, key: object, count: int) -> tuple[str, int, str]:
        return self._groups[topic.name][0].name, count, self._codec.key_text(key)

    async def sample(
        self, topic: Topic, count: int, configs: Mapping[str, object], app: App
    ) -> None:
        """Read an equal share of each partition, half of which may lie before its present end."""
        share = max(2, REMEMBERED_KEYS // count)
        left = {TopicPartition(topic.name, number): share for number in range(count)}
        async with app.consumer(**configs) as reader:
            while any(left.values()) and self.conflict is None:
                try:
                    if not reader.assignment():
                        starts = await reader.beginning_offsets(left)
                        ends = await reader.end_offsets(left)
                        reader.assign(left)
                        for tp in left:
                            reader.seek(tp, max(starts[tp], ends[tp] - share // 2))
                    for record in await reader.poll(SAMPLE_WAIT_MS):
                        if left[tp := TopicPartition(topic.name, record.partition)]:
                            left[tp] -= 1
                            self._on_sampled(topic, record, count)
                    reader.pause(*[tp for tp in left if not left[tp]])
                except KafkaError:  # the instance reads the same topic, and reports a lasting error
                    await app.sleep(SAMPLE_WAIT_MS)
                except PlacementError as error:
                    self.conflict = error

    def _on_sampled(self, topic: Topic, record: ConsumerRecord, count: int) -> None:
        if record.key is None or topic.key_serde is None:
            return
        try:
            key = topic.key_serde.deserialize(record.key)
            id = self._id(topic, key, count)
        except Exception:  # the task that owns the partition reports a bad record
            return
        self._samples[topic.name][id] = record.partition
        if (seen := self._seen.get(id)) and seen[1] != topic.name:
            _require_same(key, seen, (record.partition, topic.name))


def _require_same(key: object, first: tuple[int, str], second: tuple[int, str]) -> None:
    if first[0] != second[0]:
        places = [f"partition {partition} of {topic}" for partition, topic in (first, second)]
        raise _error(f"{key!r:.100} is in {', and in '.join(places)}")


def _error(fact: str) -> PlacementError:
    return PlacementError(f"a join would miss rows, or an aggregate split them: {fact}. {REMEDY}")
