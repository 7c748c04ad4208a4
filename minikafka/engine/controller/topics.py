"""Plans the creation of topics and partitions, and validates topic names.

      create(NewTopic("t", partitions=2))  ──►  TopicRecord, ConfigRecord…, PartitionRecord × 2
                     │                              │
                     └── or KafkaError, if invalid  └── in effect once the metadata log has them

Rules and error codes follow Kafka's ReplicationControlManager.

Differs: a topic name that the controller's disk cannot hold is refused, such as `Orders` beside
`orders` on a disk that ignores case (`check_case`, disk/system.py).
Not done: create-topic policies.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import NamedTuple

from minikafka.engine.config import ConfigError, Value
from minikafka.engine.controller.configs import elr_records
from minikafka.engine.controller.placement import place
from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.log.config import LogConfig
from minikafka.engine.metadata.cluster import Cluster
from minikafka.engine.metadata.image import (
    INTERNAL_TOPICS,
    TOPIC_RESOURCE,
    PartitionImage,
    is_active,
    partition_record,
)
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import ConfigRecord, PartitionRecord, TopicRecord
from minikafka.wire.schema import Message
from minikafka.wire.topics import check_topic_name
from minikafka.wire.types import random_uuid

DEFAULT = -1
"""As a partition count or replication factor: use the broker's default or the assignments."""


MAX_RECORDS = 10_000
"""The maximum number of records per request, from Kafka's QuorumController (KIP-599 has none)."""


class NewTopic(NamedTuple):
    """A topic to create. With `assignments` (partition, brokers), both numbers must be DEFAULT."""

    name: str
    partitions: int = DEFAULT
    replication_factor: int = DEFAULT
    assignments: Sequence[tuple[int, Sequence[int]]] = ()
    configs: Mapping[str, str | None] = {}


def plan_topic(
    cluster: Cluster,
    random: Random,
    new_topic: NewTopic,
    partitions: int,
    replication_factor: int,
    broker: Mapping[str, Value] | None = None,
) -> list[Message]:
    """The records that create this topic. The two numbers replace its DEFAULT values.

    `broker` holds the broker's parsed configs. The topic's configs must not contradict them.

    Raises KafkaError for an invalid name, number, assignment or config.
    """
    check_topic_name(new_topic.name)
    if new_topic.name == METADATA_TOPIC:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST, f"{METADATA_TOPIC} is reserved for the metadata log"
        )
    _check_is_free(cluster, new_topic.name)
    configs = _config_records(new_topic, broker)
    placed: Sequence[Sequence[int]]
    if new_topic.assignments:
        placed = _assigned(cluster, new_topic)
        _check_size(1 + len(placed))
    else:
        _check_numbers(new_topic)
        count = partitions if new_topic.partitions == DEFAULT else new_topic.partitions
        factor = new_topic.replication_factor
        factor = replication_factor if factor == DEFAULT else factor
        _check_size(1 + count)
        placed = place(cluster.brokers.values(), count, factor, random)
    topic_id = random_uuid(random)
    while topic_id in cluster.image.topics_by_id:  # two topics with one id would share partitions
        topic_id = random_uuid(random)
    records = [TopicRecord(name=new_topic.name, topic_id=topic_id), *configs]
    if cluster.has_elr:
        records += elr_records(configs)
    return records + [_partition(cluster, topic_id, *each) for each in enumerate(placed)]


def plan_partitions(
    cluster: Cluster,
    random: Random,
    name: str,
    count: int,
    assignments: Sequence[Sequence[int]] | None,
) -> list[Message]:
    """The records that grow a topic to `count` partitions. `assignments` are for the new ones.

    Raises KafkaError if the topic does not exist or would not grow, or if its replicas cannot be
    placed.
    """
    topic = cluster.image.topics.get(name)
    if topic is None:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"{name} does not exist")
    current = len(topic.partitions)
    if count == current:
        raise KafkaError(ErrorCode.INVALID_PARTITIONS, f"Topic already has {current} partition(s).")
    if count < current:
        raise KafkaError(
            ErrorCode.INVALID_PARTITIONS,
            f"The topic {name} currently has {current} partition(s); "
            f"{count} would not be an increase.",
        )
    factor = len(topic.partitions[0].replicas)
    if assignments is None:
        _check_size(count - current)
        placed: Sequence[Sequence[int]] = place(
            cluster.brokers.values(), count - current, factor, random
        )
    else:
        if len(assignments) != count - current:
            raise KafkaError(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"Attempted to add {count - current} additional partition(s), but only "
                f"{len(assignments)} assignment(s) were specified.",
            )
        _check_size(count - current)
        for brokers in assignments:
            check_replicas(cluster, brokers, factor)
        placed = assignments
    return [_partition(cluster, topic.topic_id, *each) for each in enumerate(placed, current)]


def check_replicas(cluster: Cluster, brokers: Sequence[int], factor: int | None = None) -> None:
    """Raises KafkaError INVALID_REPLICA_ASSIGNMENT unless these brokers can hold a partition.

    `factor` is the number of replicas that other partitions of the topic have.
    """
    prefix = "The manual partition assignment includes"
    if not brokers:
        reason = f"{prefix} an empty replica list."
    elif unknown := [each for each in brokers if each not in cluster.brokers]:
        reason = f"{prefix} broker {unknown[0]}, but no such broker is registered."
    elif len(set(brokers)) < len(brokers):
        duplicate = next(each for each in brokers if brokers.count(each) > 1)
        reason = f"{prefix} the broker {duplicate} more than once."
    elif factor is not None and len(brokers) != factor:
        reason = (
            f"{prefix} a partition with {len(brokers)} replica(s), but this is not consistent with "
            f"previous partitions, which have {factor} replica(s)."
        )
    else:
        return
    raise KafkaError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, reason)


def _check_is_free(cluster: Cluster, name: str) -> None:
    """Reject a name that is taken. `.` and `_` count as equal, as they do in Kafka's metrics."""
    topics = cluster.image.topics
    if name in topics:
        raise KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{name}' already exists.")
    if "." not in name and "_" not in name:
        return
    metric = name.replace(".", "_")
    for other in topics:
        if other.replace(".", "_") == metric:
            raise KafkaError(
                ErrorCode.INVALID_TOPIC_EXCEPTION,
                f"Topic '{name}' collides with existing topic: {other}",
            )


def check_case(cluster: Cluster, name: str) -> None:
    """Reject a name that differs from another only in case. Some disks cannot tell them apart."""
    folded = name.lower()
    for other in (METADATA_TOPIC, *INTERNAL_TOPICS, *cluster.image.topics):
        if other.lower() == folded and other != name:
            raise KafkaError(
                ErrorCode.INVALID_TOPIC_EXCEPTION,
                f"Topic '{name}' collides with topic '{other}': the broker's disk ignores case",
            )


def _assigned(cluster: Cluster, new_topic: NewTopic) -> list[Sequence[int]]:
    """Validate a manual assignment, and return each partition's replicas. Raises KafkaError."""
    if (new_topic.partitions, new_topic.replication_factor) != (DEFAULT, DEFAULT):
        raise KafkaError(
            ErrorCode.INVALID_REQUEST,
            "with an assignment, partitions and replication factor must both be -1",
        )
    for _, brokers in new_topic.assignments:
        check_replicas(cluster, brokers, len(new_topic.assignments[0][1]))
    placed = dict(new_topic.assignments)
    if sorted(placed) != list(range(len(new_topic.assignments))):
        raise KafkaError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "the assigned partitions must be unique and consecutive, starting at 0",
        )
    return [placed[index] for index in range(len(placed))]


def _check_numbers(new_topic: NewTopic) -> None:
    replicas, count = new_topic.replication_factor, new_topic.partitions
    if replicas < DEFAULT or replicas == 0:
        raise KafkaError(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"replication factor {replicas}: must be positive, or -1 for the default",
        )
    if count < DEFAULT or count == 0:
        raise KafkaError(
            ErrorCode.INVALID_PARTITIONS,
            f"{count} partitions: must be positive, or -1 for the default",
        )


def _partition(
    cluster: Cluster, topic_id: bytes, index: int, replicas: Sequence[int]
) -> PartitionRecord:
    """A new partition, whose ISR consists of its replicas on active brokers."""
    isr = tuple(each for each in replicas if is_active(cluster.brokers[each]))
    if not isr:
        raise KafkaError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "All brokers specified in the manual partition assignment for partition "
            f"{index} are fenced or in controlled shutdown.",
        )
    directories = tuple(map(cluster.default_directory, replicas))
    partition = PartitionImage(isr[0], tuple(replicas), isr, 0, 0, directories)
    return partition_record(topic_id, index, partition)


def _config_records(new_topic: NewTopic, broker: Mapping[str, Value] | None) -> list[ConfigRecord]:
    """The records for the topic's config overrides. Raises KafkaError INVALID_CONFIG."""
    unknown = [name for name in new_topic.configs if name not in LogConfig.TABLE.keys]
    if unknown:
        raise KafkaError(ErrorCode.INVALID_CONFIG, f"Unknown topic config name: {unknown[0]}")
    try:
        LogConfig.TABLE.parse_given(new_topic.configs)
        LogConfig.check_together(new_topic.configs, broker)
        return [
            ConfigRecord(
                resource_type=TOPIC_RESOURCE,
                resource_name=new_topic.name,
                name=LogConfig.TABLE[name].name,
                value=value,
            )
            for name, value in new_topic.configs.items()
        ]
    except ConfigError as error:
        raise KafkaError(ErrorCode.INVALID_CONFIG, str(error)) from None


def _check_size(count: int) -> None:
    """Reject a change that needs too many records, before creating them."""
    if count > MAX_RECORDS:
        raise KafkaError(
            ErrorCode.POLICY_VIOLATION,
            f"{count} metadata records in one request: at most {MAX_RECORDS} are allowed",
        )
