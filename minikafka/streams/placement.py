"""Checks that the equal keys of a join's inputs are in the same partition.

    users, written by another program     {"id": 7}  ─► partition 2
    orders, repartitioned here            {"id":7}   ─► partition 0      the join finds no user

A partition follows from a key's bytes and the producer's partitioner. A join compares decoded
keys, and sees only its own partition. Each record's partition is therefore checked, when the record
reaches a join or a store:

- If the program repartitions one side, the other side must be where Kafka's partitioner puts the
  serde's bytes. Otherwise the program stops.
- If other programs wrote all sides, any rule works that they share. The program warns about a rule
  other than Kafka's, and stops when an instance has seen one key in two partitions.

To find a key that is in two partitions, an instance remembers up to 50,000 keys.

Differs: a program stops if it finds equal keys of a join's inputs in different partitions. Kafka
Streams checks only that the inputs have the same number of partitions.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from minikafka.engine.client.facade import warn
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.rules.batching import partition_of_key
from minikafka.streams.serdes import SERDES
from minikafka.streams.topology import StreamsError, Topic, Topology

REMEMBERED_KEYS = 50_000
REMEDY = (
    "Write all inputs with Kafka's partitioner and the same bytes for a key, or repartition them: "
    "builder.stream(…).repartition(), followed by to_table() for a table"
)

partition_of = lru_cache(4_096)(partition_of_key)


class PlacementError(StreamsError):
    """A join would miss rows. One record is not to blame, so it is never a dead letter."""


class Placement:
    """What one instance has seen of the keys of its joins."""

    def __init__(self, topology: Topology, name: str) -> None:
        self._codec, self._name = topology.codec, name
        self._groups = topology.joined_topics()
        self._serdes = {name: topology.hashed_as(name) for name in self._groups}
        self._seen: dict[tuple[str, int, str], tuple[int, str]] = {}  # partition and topic
        self._warned: set[str] = set()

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
            fact = f"the key {record.key!r:.100} of {topic.name} is in partition {record.partition}"
            fact += f", but Kafka's partitioner puts {data!r:.100} into partition {usual}"
            if is_mixed:
                raise PlacementError(f"a join would miss rows: {fact}. {REMEDY}")
            if topic.name not in self._warned:
                self._warned.add(topic.name)
                risk = "A join misses rows unless all its inputs are partitioned alike"
                warn(self._name, f"{fact}. {risk}. {REMEDY}")
        self.on_placed(topic, key, record.partition, count)

    def on_placed(self, topic: Topic, key: Any, partition: int, count: int) -> None:
        """Compare a key's partition with the one in which it was seen before."""
        if len(self._seen) >= REMEMBERED_KEYS:
            self._seen.clear()
        id = self._groups[topic.name][0].name, count, self._codec.key_text(key)
        first, other = self._seen.setdefault(id, (partition, topic.name))
        if first != partition:
            places = f"partition {first} of {other}, and in partition {partition} of {topic.name}"
            raise PlacementError(f"a join would miss rows: {key!r:.100} is in {places}. {REMEDY}")
