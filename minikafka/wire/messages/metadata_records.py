"""The records of `__cluster_metadata-0`: the state of the cluster, as a log of changes.

A record's value starts with its type and version (`AbstractApiMessageSerde`), followed by the
message. All these messages are flexible:

      uvarint 1 | uvarint type | uvarint version | message
      ^ the version of this frame

      value = encode_record(TopicRecord(name="t", topic_id=id), 0)
      decode_record(value)          # TopicRecord(name='t', …)

This file covers every record type in Apache Kafka 4.3. The cluster's `metadata.version` determines
the version in which a record is written: see `record_version`.
"""

from __future__ import annotations

from minikafka.wire.errors import MalformedFrame
from minikafka.wire.primitives import UVARINT, uvarint
from minikafka.wire.schema import Message, Struct, decode, encode
from minikafka.wire.types import (
    array,
    boolean,
    bytes_,
    float64,
    int8,
    int16,
    int32,
    int64,
    string,
    uint16,
    uuid,
)

FRAME_VERSION = 1

NO_LEADER = -1
NO_LEADER_CHANGE = -2
RECOVERED, RECOVERING = 0, 1
"""Leader recovery states. A leader is recovering after an unclean election (KIP-704)."""


class NodeListener(Struct):
    """A broker or controller listener. Security protocol 0 is PLAINTEXT."""

    name: str = string()
    host: str = string()
    port: int = uint16()
    security_protocol: int = int16()


class SupportedFeature(Struct):
    """The levels of a feature that a node supports."""

    name: str = string()
    min_supported_version: int = int16()
    max_supported_version: int = int16()


class RegisterBrokerRecord(Message, api_key=0, versions="0-4", flexible="0+"):
    """A broker has registered. v3 adds directories (KIP-858), v4 cordoned ones (KIP-1066)."""

    broker_id: int = int32()
    is_migrating_zk_broker: bool = boolean("2+")
    incarnation_id: bytes = uuid()
    broker_epoch: int = int64()
    end_points: list[NodeListener] = array(NodeListener)
    features: list[SupportedFeature] = array(SupportedFeature)
    rack: str | None = string(nullable="0+", default=None)
    fenced: bool = boolean(default=True)
    in_controlled_shutdown: bool = boolean("1+")
    log_dirs: list[bytes] = array(uuid, "3+", tag=0)
    cordoned_log_dirs: list[bytes] | None = array(uuid, "4+", nullable="4+", default=None, tag=1)


class UnregisterBrokerRecord(Message, api_key=1, versions="0", flexible="0+"):
    """A broker is unregistered."""

    broker_id: int = int32()
    broker_epoch: int = int64()


class TopicRecord(Message, api_key=2, versions="0", flexible="0+"):
    """A topic is created."""

    name: str = string()
    topic_id: bytes = uuid()


class PartitionRecord(Message, api_key=3, versions="0-2", flexible="0+"):
    """A partition is created. v1 adds directories (KIP-858), v2 eligible leaders (KIP-966)."""

    partition_id: int = int32(default=-1)
    topic_id: bytes = uuid()
    replicas: list[int] = array(int32)
    isr: list[int] = array(int32)
    removing_replicas: list[int] = array(int32)
    adding_replicas: list[int] = array(int32)
    leader: int = int32(default=-1)
    leader_recovery_state: int = int8(tag=0)  # 1 after an unclean election
    leader_epoch: int = int32(default=-1)
    partition_epoch: int = int32(default=-1)
    directories: list[bytes] = array(uuid, "1+")
    eligible_leader_replicas: list[int] | None = array(
        int32, "2+", nullable="2+", default=None, tag=1
    )
    last_known_elr: list[int] | None = array(int32, "2+", nullable="2+", default=None, tag=2)


class ConfigRecord(Message, api_key=4, versions="0", flexible="0+"):
    """A config is set, or deleted if the value is None."""

    resource_type: int = int8()
    resource_name: str = string()
    name: str = string()
    value: str | None = string(nullable="0+")


class PartitionChangeRecord(Message, api_key=5, versions="0-2", flexible="0+"):
    """A partition has changed. Fields that are None are unchanged.

    Each record adds 1 to the partition epoch, and 1 to the leader epoch if it names a leader, even
    the same one.
    """

    partition_id: int = int32(default=-1)
    topic_id: bytes = uuid()
    isr: list[int] | None = array(int32, nullable="0+", default=None, tag=0)
    leader: int = int32(default=NO_LEADER_CHANGE, tag=1)
    replicas: list[int] | None = array(int32, nullable="0+", default=None, tag=2)
    removing_replicas: list[int] | None = array(int32, nullable="0+", default=None, tag=3)
    adding_replicas: list[int] | None = array(int32, nullable="0+", default=None, tag=4)
    leader_recovery_state: int = int8(default=-1, tag=5)
    eligible_leader_replicas: list[int] | None = array(
        int32, "2+", nullable="2+", default=None, tag=6
    )
    last_known_elr: list[int] | None = array(int32, "2+", nullable="2+", default=None, tag=7)
    directories: list[bytes] | None = array(uuid, "1+", nullable="1+", default=None, tag=8)


class FenceBrokerRecord(Message, api_key=7, versions="0", flexible="0+"):
    """A broker is fenced. Since Kafka 3.3, BrokerRegistrationChangeRecord is used instead."""

    id: int = int32()
    epoch: int = int64()


class UnfenceBrokerRecord(Message, api_key=8, versions="0", flexible="0+"):
    """A broker is unfenced. Since Kafka 3.3, BrokerRegistrationChangeRecord is used instead."""

    id: int = int32()
    epoch: int = int64()


class RemoveTopicRecord(Message, api_key=9, versions="0", flexible="0+"):
    """A topic and its partitions are deleted."""

    topic_id: bytes = uuid()


class DelegationTokenRecord(Message, api_key=10, versions="0", flexible="0+"):
    """A delegation token (KIP-900)."""

    owner: str = string()
    requester: str = string()
    renewers: list[str] = array(string)
    issue_timestamp: int = int64()
    max_timestamp: int = int64()
    expiration_timestamp: int = int64()
    token_id: str = string()


class UserScramCredentialRecord(Message, api_key=11, versions="0", flexible="0+"):
    """The data used to verify a user's password (KIP-900)."""

    name: str = string()
    mechanism: int = int8()
    salt: bytes = bytes_()
    stored_key: bytes = bytes_()
    server_key: bytes = bytes_()
    iterations: int = int32()


class FeatureLevelRecord(Message, api_key=12, versions="0", flexible="0+"):
    """A feature has a new level. The first such record determines how the rest is read."""

    name: str = string()
    feature_level: int = int16()


class QuotaEntityData(Struct):
    """The target of a quota. Without a name, it is the default for its type."""

    entity_type: str = string()
    entity_name: str | None = string(nullable="0+")


class ClientQuotaRecord(Message, api_key=14, versions="0", flexible="0+"):
    """A quota is set or removed (KIP-546)."""

    entity: list[QuotaEntityData] = array(QuotaEntityData)
    key: str = string()
    value: float = float64()
    remove: bool = boolean()


class ProducerIdsRecord(Message, api_key=15, versions="0", flexible="0+"):
    """A broker has taken a block of producer ids; the next block starts at `next_producer_id`."""

    broker_id: int = int32()
    broker_epoch: int = int64(default=-1)
    next_producer_id: int = int64()


class BrokerRegistrationChangeRecord(Message, api_key=17, versions="0-3", flexible="0+"):
    """A broker was fenced (1) or unfenced (-1), is shutting down (1), or changed directories."""

    broker_id: int = int32()
    broker_epoch: int = int64()
    fenced: int = int8(tag=0)
    in_controlled_shutdown: int = int8("1+", tag=1)
    log_dirs: list[bytes] = array(uuid, "2+", tag=2)
    cordoned_log_dirs: list[bytes] | None = array(uuid, "3+", nullable="3+", default=None, tag=3)


class AccessControlEntryRecord(Message, api_key=18, versions="0", flexible="0+"):
    """An access control entry allows or denies an operation on resources."""

    id: bytes = uuid()
    resource_type: int = int8()
    resource_name: str = string()
    pattern_type: int = int8()
    principal: str = string()
    host: str = string()
    operation: int = int8()
    permission_type: int = int8()


class RemoveAccessControlEntryRecord(Message, api_key=19, versions="0", flexible="0+"):
    """An access control entry is removed."""

    id: bytes = uuid()


class NoOpRecord(Message, api_key=20, versions="0", flexible="0+"):
    """A no-op that advances the log, so that readers can tell that it is still active."""


class ZkMigrationStateRecord(Message, api_key=21, versions="0", flexible="0+"):
    """The progress of a migration from ZooKeeper."""

    zk_migration_state: int = int8()


class RemoveUserScramCredentialRecord(Message, api_key=22, versions="0", flexible="0+"):
    """A user's password is no longer valid."""

    name: str = string()
    mechanism: int = int8()


class BeginTransactionRecord(Message, api_key=23, versions="0", flexible="0+"):
    """A transaction begins. Its records take effect together or not at all (KIP-868)."""

    name: str | None = string(nullable="0+", default=None, tag=0)


class EndTransactionRecord(Message, api_key=24, versions="0", flexible="0+"):
    """The transaction ends, and its records take effect."""


class AbortTransactionRecord(Message, api_key=25, versions="0", flexible="0+"):
    """The transaction is aborted, and its records are ignored."""

    reason: str | None = string(nullable="0+", default=None, tag=0)


class RemoveDelegationTokenRecord(Message, api_key=26, versions="0", flexible="0+"):
    """A delegation token is removed."""

    token_id: str = string()


class RegisterControllerRecord(Message, api_key=27, versions="0", flexible="0+"):
    """A controller has registered (KIP-919)."""

    controller_id: int = int32()
    incarnation_id: bytes = uuid()
    zk_migration_ready: bool = boolean()
    end_points: list[NodeListener] = array(NodeListener)
    features: list[SupportedFeature] = array(SupportedFeature)


class ClearElrRecord(Message, api_key=28, versions="0", flexible="0+"):
    """Clears the eligible leader replicas of one topic, or of all topics (""), after
    min.insync.replicas changes (KIP-966)."""

    topic_name: str = string()


RECORD_TYPES: dict[int, type[Message]] = {
    cls.API_KEY: cls
    for cls in vars().copy().values()
    if isinstance(cls, type) and issubclass(cls, Message) and cls is not Message
}


METADATA_VERSION = "metadata.version"
"""The feature whose level determines the format of metadata records."""
ELR_LEVEL, CORDONED_LEVEL = 23, 30
"""The levels of `metadata.version` that introduce newer partition and broker records."""


def record_version(record: Message, level: int) -> int:
    """The version in which Kafka writes this record when `metadata.version` has this level.

    The lowest level is 17 (3.7-IV2), the first with directories.
    """
    match record:
        case PartitionRecord() | PartitionChangeRecord():
            return 2 if level >= ELR_LEVEL else 1
        case RegisterBrokerRecord():
            return 4 if level >= CORDONED_LEVEL else 3
        case BrokerRegistrationChangeRecord():
            if record.cordoned_log_dirs is not None:
                return 3
            return 2 if record.log_dirs else abs(record.in_controlled_shutdown)
    return 0


def encode_record(message: Message, version: int) -> bytes:
    """Encode a message as the value of a metadata record."""
    body = encode(message, version)
    head = UVARINT[FRAME_VERSION] + UVARINT[message.API_KEY] + UVARINT[version]
    return head + b"".join(body)  # type: ignore[arg-type]  # there are no records in records


def decode_record(value: bytes) -> Message:
    """Decode the value of a metadata record. Raises MalformedFrame."""
    try:
        frame_version, position = uvarint(value, 0)
        record_type, position = uvarint(value, position)
        version, position = uvarint(value, position)
    except IndexError as error:
        raise MalformedFrame(f"a metadata record of {len(value)} bytes has no header") from error
    if frame_version != FRAME_VERSION:
        raise MalformedFrame(f"a metadata record has unknown frame version {frame_version}")
    cls = RECORD_TYPES.get(record_type)
    if cls is None or version not in cls.VERSIONS:
        raise MalformedFrame(f"a metadata record has unknown type {record_type} v{version}")
    return decode(cls, version, value, position, exact=True)
