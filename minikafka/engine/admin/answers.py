"""The results of `Admin` as plain values, and the functions that read them from responses."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from typing import TYPE_CHECKING, NamedTuple

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.config import ConfigType
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.types import uuid_text

if TYPE_CHECKING:
    from minikafka.wire.messages.alter_client_quotas import AlterClientQuotasResponse
    from minikafka.wire.messages.create_partitions import CreatePartitionsTopicResult
    from minikafka.wire.messages.create_topics import CreatableTopicResult
    from minikafka.wire.messages.delete_records import DeleteRecordsResponse
    from minikafka.wire.messages.delete_topics import DeletableTopicResult
    from minikafka.wire.messages.describe_client_quotas import DescribeClientQuotasResponse
    from minikafka.wire.messages.describe_cluster import DescribeClusterResponse
    from minikafka.wire.messages.describe_configs import DescribeConfigsResponse
    from minikafka.wire.messages.describe_log_dirs import DescribeLogDirsResponse
    from minikafka.wire.messages.incremental_alter_configs import IncrementalAlterConfigsResponse
    from minikafka.wire.messages.metadata import MetadataResponse, MetadataResponseTopic


@dataclass(frozen=True, slots=True)
class CreatedTopic:
    """A newly created topic. `configs` includes the defaults."""

    name: str
    topic_id: str
    partitions: int
    replication_factor: int
    configs: Mapping[str, str | None]


@dataclass(frozen=True, slots=True)
class TopicListing:
    """A topic's name and id, from `Admin.list_topics`."""

    name: str
    topic_id: str
    is_internal: bool


@dataclass(frozen=True, slots=True)
class PartitionDescription:
    """A partition's leader and replicas. `leader` is -1 if the partition has no leader."""

    partition: int
    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    in_sync_replicas: tuple[int, ...]
    offline_replicas: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class TopicDescription:
    """A topic and its partitions, from `Admin.describe_topics`."""

    name: str
    topic_id: str
    is_internal: bool
    partitions: tuple[PartitionDescription, ...]


class ConfigSource(IntEnum):
    """Where a config's value was set (KIP-226)."""

    UNKNOWN = 0
    DYNAMIC_TOPIC_CONFIG = 1
    DYNAMIC_BROKER_CONFIG = 2
    DYNAMIC_DEFAULT_BROKER_CONFIG = 3
    STATIC_BROKER_CONFIG = 4
    DEFAULT_CONFIG = 5
    DYNAMIC_BROKER_LOGGER_CONFIG = 6
    CLIENT_METRICS_CONFIG = 7
    GROUP_CONFIG = 8


class ConfigResource(NamedTuple):
    """A resource with configs. `kind` is "topic", "group", "broker" or "logger"."""

    kind: str
    name: str


@dataclass(frozen=True, slots=True)
class ConfigEntry:
    """A config's value and where it was set. `value` is None if it is unset or sensitive."""

    name: str
    value: str | None
    source: ConfigSource
    is_read_only: bool
    is_sensitive: bool
    type: ConfigType | None
    documentation: str | None


@dataclass(frozen=True, slots=True)
class ClusterDescription:
    """A cluster's id, controller and brokers, from `Admin.describe_cluster`.

    `brokers` maps each broker id to its `"host:port"`. `racks` maps broker ids to racks, and omits
    brokers that have no rack.

    `controller` is not necessarily the active controller: a minikafka broker reports its own id.
    Use `Admin.describe_quorum` to find the active controller.
    """

    cluster_id: str
    controller: int
    brokers: Mapping[int, str]
    racks: Mapping[int, str] = field(default_factory=dict)


class Quotas(NamedTuple):
    """The quotas of one entity, from `Admin.describe_quotas`.

    For example, `entity` is `{"client-id": "reports"}` and `quotas` is
    `{"producer_byte_rate": 1000.0}`. A name of None in `entity` means the default for that entity
    type.
    """

    entity: Mapping[str, str | None]
    quotas: Mapping[str, float]


@dataclass(frozen=True, slots=True)
class LogDirDescription:
    """A broker's log directory, with the size of each partition in it.

    `total_bytes` and `usable_bytes` describe the volume, and are -1 if the broker does not report
    them.
    """

    broker: int
    path: str
    partition_bytes: Mapping[TopicPartition, int]
    total_bytes: int
    usable_bytes: int


def _check(what: str, error_code: int, why: str | None = None) -> None:
    if error_code != ErrorCode.NONE:
        code = ErrorCode.of(error_code)
        raise KafkaError(code, f"{what}: {why or code.description}")


THROTTLED = ErrorCode.THROTTLING_QUOTA_EXCEEDED


type Changed = CreatableTopicResult | DeletableTopicResult | CreatePartitionsTopicResult


def changed[T: Changed](results: list[T]) -> list[T]:
    """The result for each topic. Raises temporary errors that affect the whole request."""
    codes = {topic.error_code for topic in results}
    if ErrorCode.NOT_CONTROLLER in codes or codes == {THROTTLED}:
        check_all(results)
    return results


def check_all(results: Sequence[Changed]) -> None:
    for topic in results:
        _check(f"topic {topic.name}", topic.error_code, topic.error_message)


def created(topic: CreatableTopicResult) -> CreatedTopic:
    return CreatedTopic(
        topic.name,
        uuid_text(topic.topic_id),
        topic.num_partitions,
        topic.replication_factor,
        {config.name: config.value for config in topic.configs or []},
    )


def trimmed(response: DeleteRecordsResponse) -> dict[TopicPartition, int]:
    start_offsets = {}
    for topic in response.topics:
        for partition in topic.partitions:
            tp = TopicPartition(topic.name, partition.partition_index)
            _check(str(tp), partition.error_code)
            start_offsets[tp] = partition.low_watermark
    return start_offsets


def cluster(response: DescribeClusterResponse) -> ClusterDescription:
    _check("cluster", response.error_code, response.error_message)
    return ClusterDescription(
        response.cluster_id,
        response.controller_id,
        {each.broker_id: f"{each.host}:{each.port}" for each in response.brokers},
        {each.broker_id: each.rack for each in response.brokers if each.rack},
    )


def log_dirs(broker: int, response: DescribeLogDirsResponse) -> list[LogDirDescription]:
    _check(f"broker {broker}", response.error_code)
    for each in response.results:
        _check(f"{each.log_dir} of broker {broker}", each.error_code)
    return [
        LogDirDescription(
            broker,
            each.log_dir,
            {
                TopicPartition(topic.name, partition.partition_index): partition.partition_size
                for topic in each.topics
                for partition in topic.partitions
            },
            each.total_bytes,
            each.usable_bytes,
        )
        for each in response.results
    ]


def altered(response: IncrementalAlterConfigsResponse) -> None:
    for each in response.responses:
        _check(each.resource_name or "all brokers", each.error_code, each.error_message)


def described(response: MetadataResponse) -> dict[str, TopicDescription]:
    for topic in response.topics:
        _check(f"topic {topic.name}", topic.error_code)
    return {topic.name or "": _description(topic) for topic in response.topics}


def _description(topic: MetadataResponseTopic) -> TopicDescription:
    partitions = sorted(topic.partitions, key=lambda partition: partition.partition_index)
    return TopicDescription(
        topic.name or "",
        uuid_text(topic.topic_id),
        topic.is_internal,
        tuple(
            PartitionDescription(
                partition.partition_index,
                partition.leader_id,
                partition.leader_epoch,
                tuple(partition.replica_nodes),
                tuple(partition.isr_nodes),
                tuple(partition.offline_replicas),
            )
            for partition in partitions
        ),
    )


def configs(response: DescribeConfigsResponse) -> dict[str, ConfigEntry]:
    (result,) = response.results
    _check(result.resource_name, result.error_code, result.error_message)
    return {
        config.name: ConfigEntry(
            config.name,
            config.value,
            ConfigSource(config.config_source)
            if config.config_source >= 0
            else ConfigSource.UNKNOWN,
            config.read_only,
            config.is_sensitive,
            ConfigType(config.config_type) if config.config_type else None,
            config.documentation,
        )
        for config in result.configs
    }


def quotas(response: DescribeClientQuotasResponse) -> list[Quotas]:
    _check("quotas", response.error_code, response.error_message)
    return [
        Quotas(
            {each.entity_type: each.entity_name for each in entry.entity},
            {value.key: value.value for value in entry.values},
        )
        for entry in response.entries or ()
    ]


def quotas_altered(response: AlterClientQuotasResponse) -> None:
    for entry in response.entries:
        named = ", ".join(f"{each.entity_type} {each.entity_name}" for each in entry.entity)
        _check(named or "quotas", entry.error_code, entry.error_message)
