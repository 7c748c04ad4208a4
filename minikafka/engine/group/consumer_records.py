"""The `__consumer_offsets` records for the consumer protocol (KIP-848).

      key                                 value
      00 03 │ group                       group epoch, hash of its topics
      00 05 │ group, member               the member's identity and subscription
      00 07 │ group, member               its target assignment
      00 06 │ group                       the epoch for which the targets were calculated
      00 08 │ group, member               its current assignment and epoch
      00 10 │ group, regular expression   the topics that match it

A classic group stores all its members in one record. Here each member has its own records, so
changing one member out of a thousand writes only a small record.

The fields match Apache Kafka 4.3.1. Type 4 predates 4.1: it is read and ignored.
"""

from __future__ import annotations

from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import array, bytes_, int8, int32, int64, string, struct, uuid


class GroupEpochKey(Message, api_key=3, versions="0"):
    """Kafka's ConsumerGroupMetadataKey."""

    group: str = string()


class GroupEpochValue(Message, api_key=3, versions="0", flexible="0+"):
    epoch: int = int32()
    metadata_hash: int = int64(tag=0)


class TopicsKey(Message, api_key=4, versions="0"):
    """Kafka's ConsumerGroupPartitionMetadataKey."""

    group: str = string()


class PartitionRacks(Struct):
    partition: int = int32()
    racks: list[str] = array(string)


class TopicMetadata(Struct):
    topic_id: bytes = uuid()
    topic_name: str = string()
    num_partitions: int = int32()
    partition_metadata: list[PartitionRacks] = array(PartitionRacks)


class TopicsValue(Message, api_key=4, versions="0", flexible="0+"):
    topics: list[TopicMetadata] = array(TopicMetadata)


class MemberKey(Message, api_key=5, versions="0"):
    """Kafka's ConsumerGroupMemberMetadataKey."""

    group: str = string()
    member_id: str = string()


class ClassicProtocol(Struct):
    """An assignor, and the member's metadata for the leader."""

    name: str = string()
    metadata: bytes = bytes_()


class ClassicMetadata(Struct):
    """The JoinGroup metadata of a member that still uses the classic protocol."""

    session_timeout_ms: int = int32()
    supported_protocols: list[ClassicProtocol] = array(ClassicProtocol)


class MemberValue(Message, api_key=5, versions="0", flexible="0+"):
    instance_id: str | None = string(nullable="0+")
    rack_id: str | None = string(nullable="0+")
    client_id: str = string()
    client_host: str = string()
    subscribed_topic_names: list[str] = array(string)
    subscribed_topic_regex: str | None = string(nullable="0+")
    rebalance_timeout_ms: int = int32(default=-1)
    server_assignor: str | None = string(nullable="0+")
    # Null must be explicit: Kafka reads a missing tag as an empty struct, which means a classic
    # member.
    classic_member_metadata: ClassicMetadata | None = struct(ClassicMetadata, nullable="0+", tag=0)


class TargetEpochKey(Message, api_key=6, versions="0"):
    """Kafka's ConsumerGroupTargetAssignmentMetadataKey."""

    group: str = string()


class TargetEpochValue(Message, api_key=6, versions="0", flexible="0+"):
    assignment_epoch: int = int32()
    assignment_timestamp: int = int64(tag=0, ignorable=True)


class TargetKey(Message, api_key=7, versions="0"):
    """Kafka's ConsumerGroupTargetAssignmentMemberKey."""

    group: str = string()
    member_id: str = string()


class TargetPartitions(Struct):
    topic_id: bytes = uuid()
    partitions: list[int] = array(int32)


class TargetValue(Message, api_key=7, versions="0", flexible="0+"):
    topic_partitions: list[TargetPartitions] = array(TargetPartitions)


class CurrentKey(Message, api_key=8, versions="0"):
    """Kafka's ConsumerGroupCurrentMemberAssignmentKey."""

    group: str = string()
    member_id: str = string()


class CurrentPartitions(Struct):
    """A topic's partitions. `assignment_epochs` has the epoch in which each was assigned."""

    topic_id: bytes = uuid()
    partitions: list[int] = array(int32)
    assignment_epochs: list[int] | None = array(int32, nullable="0+", default=None, tag=0)


class CurrentValue(Message, api_key=8, versions="0", flexible="0+"):
    member_epoch: int = int32()
    previous_member_epoch: int = int32()
    state: int = int8()
    assigned_partitions: list[CurrentPartitions] = array(CurrentPartitions)
    partitions_pending_revocation: list[CurrentPartitions] = array(CurrentPartitions)


class RegularExpressionKey(Message, api_key=16, versions="0"):
    """Kafka's ConsumerGroupRegularExpressionKey."""

    group: str = string()
    regular_expression: str = string()


class RegularExpressionValue(Message, api_key=16, versions="0", flexible="0+"):
    """`version` is the metadata offset at which the expression was matched."""

    topics: list[str] = array(string)
    version: int = int64()
    timestamp: int = int64()


RECORDS: tuple[tuple[type[Message], type[Message]], ...] = (
    (GroupEpochKey, GroupEpochValue),
    (TopicsKey, TopicsValue),
    (MemberKey, MemberValue),
    (TargetEpochKey, TargetEpochValue),
    (TargetKey, TargetValue),
    (CurrentKey, CurrentValue),
    (RegularExpressionKey, RegularExpressionValue),
)
"""Keys with their values. All are written in version 0."""
