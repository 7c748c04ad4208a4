"""Groups as an administrator sees them: plain values, and how they are read from responses.

    admin.describe_consumer_groups("billing")["billing"]

    ConsumerGroupDescription(
        group_id="billing", type="classic", state="Stable", partition_assignor="range",
        members=(
            MemberDescription(member_id="till-1-5ab0…", …, assignment=(orders-0, orders-1)),
            MemberDescription(member_id="till-2-77c1…", …, assignment=(orders-2,)),
        ))

There are two types of groups. In a classic group, the members assign the partitions themselves. The
coordinator stores the result as bytes, which this file decodes. In a consumer group (KIP-848), the
coordinator assigns the partitions, and also reports epochs and targets.

Not done: a group's description does not list the authorized operations.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame
from minikafka.wire.messages.consumer_protocol import ConsumerProtocolAssignment, unpack

if TYPE_CHECKING:
    from minikafka.wire.messages import consumer_group_describe
    from minikafka.wire.messages.consumer_group_describe import ConsumerGroupDescribeResponse
    from minikafka.wire.messages.delete_groups import DeleteGroupsResponse
    from minikafka.wire.messages.describe_groups import DescribedGroupMember, DescribeGroupsResponse
    from minikafka.wire.messages.list_groups import ListGroupsResponse
    from minikafka.wire.messages.offset_commit import OffsetCommitResponse
    from minikafka.wire.messages.offset_delete import OffsetDeleteResponse
    from minikafka.wire.messages.offset_fetch import OffsetFetchResponse, OffsetFetchResponseGroup


CONSUMER = "consumer"
"""The protocol type that consumers use. Kafka Connect uses a different one."""

MEMBER_TYPES = {0: "classic", 1: "consumer"}


@dataclass(frozen=True, slots=True)
class GroupListing:
    """A consumer group, from `Admin.list_consumer_groups`.

    `state` and `type` are empty if the broker is too old to report them.
    """

    group_id: str
    type: str
    state: str


@dataclass(frozen=True, slots=True)
class MemberDescription:
    """A group member and its assigned partitions.

    `target_assignment` and `member_epoch` are None unless the group's type is `"consumer"`
    (KIP-848). While a group is being upgraded to that type, some members still have the `protocol`
    `"classic"`. `protocol` is empty if the broker is too old to report it.
    """

    member_id: str
    group_instance_id: str | None
    client_id: str
    host: str
    assignment: tuple[TopicPartition, ...]
    target_assignment: tuple[TopicPartition, ...] | None = None
    member_epoch: int | None = None
    protocol: str = "classic"


@dataclass(frozen=True, slots=True)
class ConsumerGroupDescription:
    """A consumer group and its members, from `Admin.describe_consumer_groups`.

    `type` is `"classic"` or `"consumer"`. The two epochs are None for a classic group.
    """

    group_id: str
    type: str
    state: str
    partition_assignor: str
    members: tuple[MemberDescription, ...]
    group_epoch: int | None = None
    target_assignment_epoch: int | None = None


# --- reading responses -----------------------------------------------------------------------
def check(group: str, error_code: int, why: str | None = None) -> None:
    """Raise the coordinator's error for a group, with a suggested fix if there is one."""
    if error_code == ErrorCode.NONE:
        return
    code = ErrorCode.of(error_code)
    if code in (ErrorCode.NON_EMPTY_GROUP, ErrorCode.UNKNOWN_MEMBER_ID):
        raise KafkaError(code, f"group {group} has members; stop them first")
    if code is ErrorCode.GROUP_ID_NOT_FOUND:
        raise KafkaError(code, f"there is no group {group}")
    raise KafkaError(code, f"group {group}: {why or code.description}")


def listed(response: ListGroupsResponse) -> list[GroupListing]:
    """The consumer groups that a broker coordinates.

    A group without a protocol type has never had members, and only stores committed offsets.
    """
    if response.error_code != ErrorCode.NONE:
        raise KafkaError(response.error_code)
    return [
        GroupListing(group.group_id, group.group_type.lower(), group.group_state)
        for group in response.groups
        if group.protocol_type in (CONSUMER, "")
    ]


def described_classic(response: DescribeGroupsResponse) -> ConsumerGroupDescription | None:
    """None if there is no such classic group. Versions before 6 report that as "Dead"."""
    (group,) = response.groups
    if group.error_code == ErrorCode.GROUP_ID_NOT_FOUND or group.group_state == "Dead":
        return None
    check(group.group_id, group.error_code, group.error_message)
    if group.protocol_type not in (CONSUMER, ""):
        why = f"its members are not consumers; their protocol is {group.protocol_type}"
        check(group.group_id, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, why)
    members = tuple(
        MemberDescription(
            member.member_id,
            member.group_instance_id,
            member.client_id,
            member.client_host,
            _assigned(member),
        )
        for member in group.members
    )
    return ConsumerGroupDescription(
        group.group_id, "classic", group.group_state, group.protocol_data, members
    )


def described(response: ConsumerGroupDescribeResponse) -> ConsumerGroupDescription:
    """A group that uses the consumer protocol."""
    (group,) = response.groups
    check(group.group_id, group.error_code, group.error_message)
    members = tuple(
        MemberDescription(
            member.member_id,
            member.instance_id,
            member.client_id,
            member.client_host,
            _partitions(member.assignment),
            _partitions(member.target_assignment),
            member.member_epoch,
            MEMBER_TYPES.get(member.member_type, ""),
        )
        for member in group.members
    )
    return ConsumerGroupDescription(
        group.group_id,
        CONSUMER,
        group.group_state,
        group.assignor_name,
        members,
        group.group_epoch,
        group.assignment_epoch,
    )


def _partitions(assignment: consumer_group_describe.Assignment) -> tuple[TopicPartition, ...]:
    topics = assignment.topic_partitions
    return tuple(
        sorted(TopicPartition(t.topic_name, index) for t in topics for index in t.partitions)
    )


def committed(
    group: str, response: OffsetFetchResponse | OffsetFetchResponseGroup
) -> dict[TopicPartition, OffsetAndMetadata]:
    """A group's committed offsets. In the response, -1 means no offset."""
    check(group, response.error_code)
    offsets = {}
    for topic in response.topics:
        for partition in topic.partitions:
            check(group, partition.error_code)
            if partition.committed_offset >= 0:
                offsets[TopicPartition(topic.name, partition.partition_index)] = OffsetAndMetadata(
                    partition.committed_offset,
                    partition.metadata or "",
                    partition.committed_leader_epoch,
                )
    return offsets


def changed(group: str, response: OffsetCommitResponse | OffsetDeleteResponse) -> None:
    """Raise KafkaError unless every partition of an OffsetCommit or OffsetDelete was accepted."""
    check(group, getattr(response, "error_code", ErrorCode.NONE))
    for topic in response.topics:
        for partition in topic.partitions:
            code = ErrorCode.of(partition.error_code)
            tp = TopicPartition(topic.name, partition.partition_index)
            if code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                raise KafkaError(code, f"there is no partition {tp}")
            check(group, code, f"{tp}: {code.description}")


def deleted(response: DeleteGroupsResponse) -> None:
    (result,) = response.results
    check(result.group_id, result.error_code)


def by_topic[V](partitions: Mapping[TopicPartition, V]) -> dict[str, dict[int, V]]:
    """Requests name each topic once, followed by its partitions."""
    topics: dict[str, dict[int, V]] = {}
    for (topic, partition), value in partitions.items():
        topics.setdefault(topic, {})[partition] = value
    return topics


def _assigned(member: DescribedGroupMember) -> tuple[TopicPartition, ...]:
    """A member's partitions. Empty while the group is rebalancing."""
    data = bytes(member.member_assignment)
    if not data:
        return ()
    try:
        assignment = unpack(ConsumerProtocolAssignment, data)
    except MalformedFrame as error:
        why = f"the assignment of member {member.member_id} cannot be read: {error}"
        raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, why) from None
    return tuple(
        TopicPartition(topic.topic, partition)
        for topic in assignment.assigned_partitions
        for partition in sorted(topic.partitions)
    )
