"""How a running group changes from the classic protocol to the consumer protocol, and back.

      classic group ── the first consumer-protocol member joins ─────────► consumer group
                    ◄─ the last one leaves, and classic members remain ───

This lets an application change `group.protocol` with a rolling restart. One batch deletes the old
group's records and creates the new group. Partition assignments and offsets are preserved.

In between, the coordinator translates classic members' requests (`ClassicAdapter`):

      Heartbeat   REBALANCE_IN_PROGRESS if the member can take a step towards its target
      JoinGroup   takes that step. The generation is the member's epoch, and there is no leader
      SyncGroup   returns the member's current assignment

Members can have different epochs at a downgrade, but a classic group has one generation. It
therefore also accepts each member's epoch until the next generation. Kafka's record has no field
for these epochs: if the coordinator fails before then, a member with an older epoch loses its
partitions and rejoins.

`group.consumer.migration.policy` can forbid either direction for groups with members. See KIP-848.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from minikafka.engine.coordinator.context import Reply
from minikafka.engine.group import classic_member
from minikafka.engine.group.assignors import Partition
from minikafka.engine.group.classic import CONSUMER, ClassicGroup, Client
from minikafka.engine.group.classic_member import protocols_of, uuid4
from minikafka.engine.group.consumer import (
    FIRST_EPOCH,
    REBALANCE,
    ConsumerGroup,
    Member,
    group_records,
    member_records,
)
from minikafka.engine.group.consumer_records import ClassicMetadata, ClassicProtocol, MemberValue
from minikafka.engine.group.reconciliation import Current, MemberState
from minikafka.engine.group.records import (
    GroupMetadataKey,
    GroupMetadataValue,
    GroupRecord,
    MemberMetadata,
)
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame
from minikafka.wire.messages.consumer_protocol import (
    ConsumerProtocolAssignment,
    ConsumerProtocolSubscription,
    TopicPartitions,
    pack,
    unpack,
)
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupResponse
from minikafka.wire.messages.leave_group import MemberIdentity
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from minikafka.wire.schema import encode
from minikafka.wire.types import joined

if TYPE_CHECKING:
    from minikafka.engine.group.shard import Shard
    from minikafka.engine.metadata.image import MetadataImage


def plan_upgrade(group: ClassicGroup, image: MetadataImage) -> list[GroupRecord]:
    """The records that turn a classic group into a consumer group. Raises KafkaError."""
    config = group.shard.config
    if not group.members:
        return group.tombstones() + group_records(group.group_id)
    if not config.allows_migration("upgrade"):
        raise _no_upgrade("group.consumer.migration.policy forbids it")
    if group.protocol_type != CONSUMER:
        raise _no_upgrade("its members are not consumers")
    if len(group.members) >= config.group_consumer_max_size:
        raise _no_upgrade("it has reached group.consumer.max.size")
    try:
        return group.tombstones() + _upgraded(group, image)
    except MalformedFrame:
        raise _no_upgrade("a subscription or an assignment cannot be read") from None


def _upgraded(group: ClassicGroup, image: MetadataImage) -> list[GroupRecord]:
    epoch = max(group.generation, FIRST_EPOCH)
    epochs = {id: group.member_epochs.get(id, epoch) for id in group.members}
    owners: dict[Partition, str] = {}

    def claim(partitions: Iterable[Partition], member_id: str) -> dict[Partition, int]:
        since = epochs[member_id]
        return {p: since for p in partitions if owners.setdefault(p, member_id) == member_id}

    assignments = {id: claim(_assigned(each, image), id) for id, each in group.members.items()}
    records = group_records(group.group_id, epoch)
    for member_id, assigned in assignments.items():
        metadata, reported = _translate(group.members[member_id], image)
        # A cooperative member may still read partitions that its last assignment took away.
        revoking = claim(reported.difference(assigned), member_id)
        state = MemberState.UNREVOKED if revoking else MemberState.STABLE
        current = Current(epochs[member_id], epochs[member_id], state, assigned, revoking)
        records += member_records(group.group_id, member_id, metadata, assigned, current)
    return records


def _no_upgrade(reason: str) -> KafkaError:
    why = f"The group uses the classic protocol and cannot be upgraded: {reason}."
    return KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, why)


def can_downgrade(group: ConsumerGroup, leaving: Member) -> bool:
    """Whether the group may use the classic protocol after this member has left."""
    config = group.shard.config
    return (
        config.allows_migration("downgrade")
        and all(each.is_classic or each is leaving for each in group.members.values())
        and len(group.members) - 1 <= config.group_max_size
    )


def plan_downgrade(group: ConsumerGroup, leaving: Member, now: int) -> list[GroupRecord]:
    """The records that turn a consumer group into a classic group. Empty if it cannot be converted.

    The new group still has the departing member. If the coordinator fails before the rebalance
    ends, this member times out at the next coordinator. Without it, the group would look stable
    there, and its partitions would never be reassigned.
    """
    if len(group.members) == 1 or not can_downgrade(group, leaving):
        return []
    staying = [each for each in group.members.values() if each is not leaving]
    protocol = _common_protocol(_protocols(staying[0]), staying)
    if protocol is None:
        return []

    def converted(member: Member) -> MemberMetadata:
        metadata, joined_with = member.metadata, member.metadata.classic_member_metadata
        session_ms = group.config("consumer.session.timeout.ms")
        return MemberMetadata(
            member_id=member.member_id,
            group_instance_id=metadata.instance_id,
            client_id=metadata.client_id,
            client_host=metadata.client_host,
            rebalance_timeout=metadata.rebalance_timeout_ms,
            session_timeout=joined_with.session_timeout_ms if joined_with else session_ms,
            subscription=_protocols(member).get(protocol) or pack(ConsumerProtocolSubscription()),
            assignment=_assignment_bytes(group.named(member.current.owned)),
        )

    value = GroupMetadataValue(
        protocol_type=CONSUMER,
        generation=max(each.current.epoch for each in staying),
        protocol=protocol,
        leader=staying[0].member_id,
        current_state_timestamp=now // MS,
        members=[converted(each) for each in group.members.values()],
    )
    return [*group.tombstones(), GroupRecord(GroupMetadataKey(group.group_id), value)]


class ClassicAdapter:
    """Handles classic requests for a consumer group. It has the methods of ClassicGroup."""

    def __init__(self, group: ConsumerGroup, shard: Shard) -> None:
        self.group = group
        self.shard = shard

    def join(
        self, request: JoinGroupRequest, client: Client, now: int, reply: Reply[JoinGroupResponse]
    ) -> JoinGroupResponse | None:
        group, member_id, instance_id = self.group, request.member_id, request.group_instance_id
        metadata, reported = self._read_join(request, client)
        if not member_id:
            member_id = f"{instance_id or client.client_id}-{uuid4(group.shard.random)}"
            if instance_id is None and client.joins_twice:
                code = ErrorCode.MEMBER_ID_REQUIRED
                return JoinGroupResponse(error_code=code, member_id=member_id)
            former = group.static_member(instance_id)
            if former is not None and can_downgrade(group, former):
                group.remove(former, "replaced", now)
                return self.shard.join(request, client, now, reply)
            member = group.add(member_id, metadata, now)
        elif member_id in group.members or instance_id is not None:
            member = self._member(member_id, instance_id)
            group.update(member, metadata, now)
        elif reported:  # it was removed, and must be told that it lost these partitions
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        else:
            member = group.add(member_id, metadata, now)
        group.extend_session(member, now)
        group.advance(member, reported, client, now)
        self._on_expected_request(member)
        group.start_rebalance_timer(member, now)  # for its SyncGroup
        return JoinGroupResponse(
            generation_id=member.current.epoch,
            protocol_type=CONSUMER,
            protocol_name=request.protocols[0].name,
            member_id=member_id,
        )

    def _read_join(
        self, request: JoinGroupRequest, client: Client
    ) -> tuple[MemberValue, set[Partition]]:
        """Classic members need a common assignor, because the group may become classic again."""
        sender = classic_member.Member("", request.group_instance_id, client.client_id, client.host)
        sender.protocols = protocols_of(request)
        sender.set_timeouts(request.session_timeout_ms, request.rebalance_timeout_ms)
        others = [each for each in self.group.members.values() if each.is_classic]
        if request.protocol_type != CONSUMER or _common_protocol(sender.protocols, others) is None:
            raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
        try:
            return _translate(sender, self.group.shard.image)
        except MalformedFrame:
            raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL) from None

    def sync(
        self, request: SyncGroupRequest, now: int, reply: Reply[SyncGroupResponse]
    ) -> SyncGroupResponse:
        member = self._member(request.member_id, request.group_instance_id, request.generation_id)
        kind, name = request.protocol_type, request.protocol_name
        if kind not in (None, CONSUMER) or name not in (None, *_protocols(member)):
            raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
        self.group.extend_session(member, now)
        self._on_expected_request(member)
        # The target can be older than the subscription, and clients reject unexpected topics.
        names = member.metadata.subscribed_topic_names
        topics = [each for each in self.group.named(member.current.assigned) if each[1] in names]
        return SyncGroupResponse(
            protocol_type=kind, protocol_name=name, assignment=_assignment_bytes(topics)
        )

    def heartbeat(self, request: HeartbeatRequest, now: int) -> ErrorCode:
        group = self.group
        member = self._member(request.member_id, request.group_instance_id, request.generation_id)
        group.extend_session(member, now)
        group.update_targets(now)
        if group.next_step(member, reported=frozenset()) is member.current:
            return ErrorCode.NONE
        group.start_rebalance_timer(member, now)  # for its JoinGroup
        return ErrorCode.REBALANCE_IN_PROGRESS

    def leave(self, leaving: Iterable[MemberIdentity], now: int) -> list[ErrorCode]:
        """Remove members. Operators can use this for members of either protocol."""
        group, results = self.group, list[ErrorCode]()
        for each in leaving:
            if self.shard.groups[group.group_id] is not group:  # a removal has downgraded it
                results += self.shard.member_group(group.group_id).leave([each], now)
                continue
            try:
                static = None if each.member_id else group.static_member(each.group_instance_id)
                member = static or group.member(each.member_id, each.group_instance_id)
            except KafkaError as error:
                results.append(error.code)
            else:
                group.remove(member, "left", now)
                results.append(ErrorCode.NONE)
        return results

    def _member(self, member_id: str, instance_id: str | None, epoch: int | None = None) -> Member:
        member = self.group.member(member_id, instance_id)
        if not member.is_classic:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        if epoch not in (None, member.current.epoch):
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
        return member

    def _on_expected_request(self, member: Member) -> None:
        """Stop the rebalance timer, unless the member still has to revoke partitions."""
        if not member.current.revoking:
            self.group.stop_timers(member, REBALANCE)


def _translate(
    member: classic_member.Member, image: MetadataImage
) -> tuple[MemberValue, set[Partition]]:
    """A classic member's metadata, and the partitions that it owned when it joined.

    Raises MalformedFrame.
    """
    subscription = unpack(ConsumerProtocolSubscription, next(iter(member.protocols.values())))
    protocols = [ClassicProtocol(name, bytes(data)) for name, data in member.protocols.items()]
    metadata = MemberValue(
        instance_id=member.instance_id,
        rack_id=subscription.rack_id or None,
        client_id=member.client_id,
        client_host=member.client_host,
        subscribed_topic_names=sorted(set(subscription.topics)),
        subscribed_topic_regex="",
        rebalance_timeout_ms=member.rebalance_timeout_ms,
        server_assignor=None,
        classic_member_metadata=ClassicMetadata(member.session_timeout_ms, protocols),
    )
    return metadata, _with_ids(subscription.owned_partitions, image)


def _assigned(member: classic_member.Member, image: MetadataImage) -> set[Partition]:
    if not member.assignment:
        return set()
    assignment = unpack(ConsumerProtocolAssignment, member.assignment)
    if assignment.user_data:  # Kafka Streams, for instance, cannot work without it
        raise _no_upgrade("its assignor sends user data")
    return _with_ids(assignment.assigned_partitions, image)


def _with_ids(topics: Iterable[TopicPartitions], image: MetadataImage) -> set[Partition]:
    known = [each for each in topics if each.topic in image.topics]
    return {(image.topics[t.topic].topic_id, index) for t in known for index in t.partitions}


def _assignment_bytes(topics: Iterable[tuple[bytes, str, list[int]]]) -> bytes:
    """A version 0 assignment, which all clients can read. Later versions have the same fields."""
    partitions = [TopicPartitions(name, indexes) for _, name, indexes in topics]
    return bytes(2) + joined(encode(ConsumerProtocolAssignment(partitions), 0))


def _protocols(member: Member) -> dict[str, bytes]:
    metadata = member.metadata.classic_member_metadata
    return {each.name: each.metadata for each in metadata.supported_protocols} if metadata else {}


def _common_protocol(protocols: Mapping[str, bytes], members: Iterable[Member]) -> str | None:
    """The first of `protocols` that all these members support."""
    common = set(protocols).intersection(*map(_protocols, members))
    return next((name for name in protocols if name in common), None)
