"""The coordinator: it keeps the members of each group, and the offsets that they commit.

                 a join, a leave,          all have joined,            the leader's
                 or a silent member        or the time is over         SyncGroup
      Empty ──► PreparingRebalance ──────► CompletingRebalance ──────► Stable
                        ▲                   generation + 1                │
                        └─────────────────────────────────────────────────┘

A rebalance is a barrier. JoinGroup returns only when every member has joined, or has been expelled.
With the default assignors, a member gives up its partitions before it joins, so no partition has
two owners. An expelled member may still be at work, but its commit is refused. The coordinator does
not assign: it sends all subscriptions to one member, the group's leader, and passes that member's
assignments on in SyncGroup.

A commit is a record in the topic `__consumer_offsets`, and **the leader of that topic's partition
is the coordinator**. Offsets are therefore replicated like any records, and a new leader has them.

Not done: several partitions of `__consumer_offsets`, Kafka's format for its records, and storing
the members, so they all join a new coordinator again (engine/group/shard.py). Not done: static
members (engine/group/classic.py), and the consumer protocol of KIP-848 (engine/group/consumer.py).
Differs: a member's session also runs out while it waits for the leader's SyncGroup. A static
member, which wants to keep its place across restarts, is treated as an ordinary one. A commit for
an unknown topic is stored.
"""

from dataclasses import dataclass
from typing import Any, TypedDict, cast

from minikafka.node import MS
from minikafka.tiny.broker import OFFSETS, Broker, Part
from minikafka.tiny.tasks import NOBODY
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import heartbeat, join_group, leave_group, offset_commit, sync_group
from minikafka.wire.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from minikafka.wire.messages.delete_groups import (
    DeletableGroupResult,
    DeleteGroupsRequest,
    DeleteGroupsResponse,
)
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from minikafka.wire.topics import partitions_of, with_partitions

EMPTY = "Empty"
PREPARING = "PreparingRebalance"
COMPLETING = "CompletingRebalance"
STABLE = "Stable"

AskedOffset = offset_commit.OffsetCommitRequestPartition

GROUP_KEY = 0
"""The `key_type` of a request for a group's coordinator. Transactions have another type."""


@dataclass
class Member:
    """What the coordinator knows of a consumer in a group."""

    request: join_group.JoinGroupRequest  # its latest, which has its timeouts
    # A key names an *assignor*, such as "range", which is a way to divide the partitions.
    # Its value is the member's list of topics, encoded.
    subscriptions: dict[str, bytes]
    heard_at: int  # the time of its last sign of life
    has_joined: bool = True  # true only while it waits in JoinGroup for the next generation


class Commit(TypedDict, total=False):
    """How far a group has read one partition."""

    committed_offset: int  # of the next record to read
    metadata: str | None  # any text that the consumer has added


class Group:
    """The consumers that share some partitions."""

    def __init__(self, broker: Broker) -> None:
        self.broker = broker
        self.state = EMPTY
        self.generation = 0  # counts the rebalances
        self.members: dict[str, Member] = {}  # by name, which the protocol calls `member_id`
        self.assignments: dict[str, bytes] = {}  # each member's partitions, in this generation

    @property
    def leader(self) -> str:
        """The first member."""
        return next(iter(self.members))

    async def join(self, request: join_group.JoinGroupRequest) -> join_group.JoinGroupResponse:
        """Add a member, or note that it has joined again. Responds when a generation begins."""
        name = request.member_id
        if not name:
            name = f"member-{self.broker.random.getrandbits(64):016x}"
        elif name not in self.members:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        subscriptions = {offer.name: offer.metadata for offer in request.protocols}
        member = Member(request, subscriptions, heard_at=self.broker.now)
        shared_assignor(self.members | {name: member})  # raises if the member shares none
        if name not in self.members:
            self.broker.spawn(self.watch(name))
        self.members[name] = member

        old_generation = self.generation
        self.rebalance()
        await self.broker.wait(lambda: self.generation != old_generation)
        # This raises if the member was expelled while it waited, or if another rebalance has begun.
        self.hear(name, self.generation)

        assignor = shared_assignor(self.members)
        response = join_group.JoinGroupResponse(
            generation_id=self.generation,
            member_id=name,
            leader=self.leader,
            protocol_name=assignor,
        )
        if name == self.leader:  # it assigns, so it needs all subscriptions
            for member_id, member in self.members.items():
                subscription = member.subscriptions[assignor]
                entry = join_group.JoinGroupResponseMember(member_id, metadata=subscription)
                response.members.append(entry)
        return response

    def rebalance(self) -> None:
        """Begin a rebalance. The other members learn of it from their next heartbeat."""
        if self.state != PREPARING:
            self.state = PREPARING
            self.broker.spawn(self.begin_generation())

    async def begin_generation(self) -> None:
        """Wait until all members have joined again. Those that do not come in time are out."""
        timeout_ms = 0
        for member in self.members.values():
            timeout_ms = max(timeout_ms, member.request.rebalance_timeout_ms)

        def is_complete() -> bool:
            return self.broker.rules.completes_join(
                member_count=len(self.members),
                joined_count=sum(member.has_joined for member in self.members.values()),
                expects_others=False,
                is_overdue=False,  # `wait` has the time limit
            )

        await self.broker.wait(is_complete, timeout_ms)
        self.members = {name: member for name, member in self.members.items() if member.has_joined}
        for member in self.members.values():
            member.has_joined = False  # for the next rebalance
            member.heard_at = self.broker.now
        self.generation += 1
        self.state = COMPLETING if self.members else EMPTY

    async def sync(self, request: sync_group.SyncGroupRequest) -> sync_group.SyncGroupResponse:
        """Give a member its partitions, as soon as the leader's request has brought them."""
        name = request.member_id
        self.hear(name, request.generation_id)
        if self.state == COMPLETING and name == self.leader:
            self.assignments = {each.member_id: each.assignment for each in request.assignments}
            self.state = STABLE
        await self.broker.wait(lambda: self.state != COMPLETING)
        self.hear(name, request.generation_id)  # the next rebalance may have begun instead
        return sync_group.SyncGroupResponse(assignment=self.assignments.get(name, b""))

    async def leave(self, name: str) -> None:
        """Remove a member. The others then share its partitions."""
        if name in self.members:
            del self.members[name]
            self.rebalance()

    def hear(self, name: str, generation: int) -> None:
        """Note a member's sign of life. Raises KafkaError if the member has to join again."""
        if name not in self.members:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        self.members[name].heard_at = self.broker.now
        if generation != self.generation:
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
        if self.state == PREPARING:
            raise KafkaError(ErrorCode.REBALANCE_IN_PROGRESS)

    async def watch(self, name: str) -> None:
        """Expel a member when it has been silent for too long."""
        while name in self.members:
            member = self.members[name]
            left_ms = self.broker.rules.expels_in_ms(
                silence_ms=(self.broker.now - member.heard_at) / MS,
                session_timeout_ms=member.request.session_timeout_ms,
                is_waiting=member.has_joined,
            )
            if left_ms > 0:
                await self.broker.sleep(max(left_ms, 1))
            else:
                await self.leave(name)


def shared_assignor(members: dict[str, Member]) -> str:
    """The leader's first assignor that all members have. Raises KafkaError if there is none."""
    leader, *others = members.values()
    for assignor in leader.subscriptions:
        if all(assignor in member.subscriptions for member in others):
            return assignor
    raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)


class Coordinator(Part):
    """The part of a broker that serves groups."""

    def __init__(self, broker: Broker) -> None:
        super().__init__(broker)
        # By name and leader epoch, so that a broker that coordinates again has no old members.
        self.groups: dict[tuple[str, int], Group] = {}
        self.offsets: dict[str, dict[tuple[str, int], Commit]] = {}  # by group, then by partition
        broker.route(FindCoordinatorRequest, self.handle_find_coordinator)
        broker.route(join_group.JoinGroupRequest, self.handle_join)
        broker.route(sync_group.SyncGroupRequest, self.handle_sync)
        broker.route(heartbeat.HeartbeatRequest, self.handle_heartbeat)
        broker.route(leave_group.LeaveGroupRequest, self.handle_leave)
        broker.route(offset_commit.OffsetCommitRequest, self.handle_offset_commit)
        broker.route(OffsetFetchRequest, self.handle_offset_fetch)
        broker.route(ConsumerGroupHeartbeatRequest, self.refuse_consumer_protocol)
        broker.route(DeleteGroupsRequest, self.refuse_delete_groups)
        # Version 5 adds `group.instance.id`. Accept it, to report that we ignore that field.
        broker.serve(join_group.JoinGroupRequest, first=2, last=5)

    def group(self, name: str) -> Group:
        """A group, which may be new. Raises KafkaError unless this broker is the coordinator."""
        try:
            partition = self.broker.led(OFFSETS, 0)
        except KafkaError as error:
            raise KafkaError(ErrorCode.NOT_COORDINATOR) from error
        if not partition.knows_all_commits:  # it would answer with old offsets
            raise KafkaError(ErrorCode.NOT_COORDINATOR)
        key = (name, partition.state.leader_epoch)
        if key not in self.groups:
            self.groups[key] = Group(self.broker)
        return self.groups[key]

    async def handle_find_coordinator(
        self, request: FindCoordinatorRequest
    ) -> FindCoordinatorResponse:
        """Name the leader of the offsets' partition. The first such request creates its topic."""
        if request.key_type != GROUP_KEY:
            # The code is not apt, but librdkafka would retry any other.
            code = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            raise KafkaError(code, self.broker.report_lack("transactions"))
        copies = min(3, len(self.broker.addresses))
        await self.broker.create_topic(OFFSETS, count=1, copies=copies)  # usually, it exists
        topic = self.broker.topics.get(OFFSETS)
        leader = topic[0].leader if topic else NOBODY
        if leader == NOBODY:
            raise KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        _, host, port = self.broker.endpoint_of(leader)
        return FindCoordinatorResponse(node_id=leader, host=host, port=port)

    async def handle_join(
        self, request: join_group.JoinGroupRequest
    ) -> join_group.JoinGroupResponse:
        if request.group_instance_id is not None:
            self.broker.report_lack("static members, so it ignores group.instance.id")
        return await self.group(request.group_id).join(request)

    async def handle_sync(
        self, request: sync_group.SyncGroupRequest
    ) -> sync_group.SyncGroupResponse:
        return await self.group(request.group_id).sync(request)

    async def handle_heartbeat(
        self, request: heartbeat.HeartbeatRequest
    ) -> heartbeat.HeartbeatResponse:
        self.group(request.group_id).hear(request.member_id, request.generation_id)
        return heartbeat.HeartbeatResponse()

    async def handle_leave(
        self, request: leave_group.LeaveGroupRequest
    ) -> leave_group.LeaveGroupResponse:
        await self.group(request.group_id).leave(request.member_id)
        return leave_group.LeaveGroupResponse()

    async def refuse_consumer_protocol(self, request: ConsumerGroupHeartbeatRequest) -> None:
        """Without this handler, librdkafka would wait for ever, and report nothing."""
        text = self.broker.report_lack("group.protocol=consumer")
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, text)

    async def refuse_delete_groups(self, request: DeleteGroupsRequest) -> DeleteGroupsResponse:
        """Without this handler, librdkafka would crash its program."""
        self.broker.report_lack("deleting groups")
        code = ErrorCode.UNSUPPORTED_VERSION
        results = [DeletableGroupResult(name, code) for name in request.groups_names]
        return DeleteGroupsResponse(results=results)

    # --- offsets ---
    async def handle_offset_commit(
        self, request: offset_commit.OffsetCommitRequest
    ) -> offset_commit.OffsetCommitResponse:
        """Commit the offset of each partition."""

        async def commit(topic: str, index: int, asked: AskedOffset) -> dict[str, int]:
            await self.commit_offset(request, topic, index, asked)
            return {}  # a success has no fields

        response = await self.broker.for_each_partition(request, commit)
        return cast(offset_commit.OffsetCommitResponse, response)

    async def commit_offset(
        self, request: offset_commit.OffsetCommitRequest, topic: str, index: int, asked: AskedOffset
    ) -> None:
        """Store an offset, unless a rebalance may have given its partition to another member."""
        group = self.group(request.group_id)
        is_member = request.member_id in group.members
        refusal = self.broker.rules.commit_error(
            group_state=group.state,
            generation=request.generation_id_or_member_epoch,
            current_generation=group.generation if is_member else None,
            # The rule wants the generation in which the member got each of its partitions. Each
            # rebalance here reassigns all of them, so it is always this generation.
            owned_since=[group.generation],
        )
        if refusal is not None:
            raise KafkaError(ErrorCode[refusal])
        await self.store_offset(request.group_id, topic, index, asked)

    async def store_offset(self, group_id: str, topic: str, index: int, asked: AskedOffset) -> None:
        """Write an offset to the log of all offsets, and wait until it is safe there."""
        value = [group_id, topic, index, asked.committed_offset, asked.committed_metadata]
        try:
            await self.broker.led(OFFSETS, 0).store(("offset", value))
        except KafkaError as error:  # the consumer then looks for its coordinator again
            raise KafkaError(ErrorCode.NOT_COORDINATOR) from error

    def apply(self, kind: str, value: Any) -> None:
        """Every replica takes note of a committed offset, so each of them can take over."""
        if kind == "offset":
            group, topic, index, offset, text = value
            commits = self.offsets.setdefault(group, {})
            commits[topic, index] = Commit(committed_offset=offset, metadata=text)
            self.broker.add_report("offset_applied", group=group, key=(topic, index), offset=offset)

    async def handle_offset_fetch(self, request: OffsetFetchRequest) -> OffsetFetchResponse:
        """Tell a group's offsets. A partition without one gets -1."""
        self.group(request.group_id)  # raises unless this broker is the coordinator
        commits = self.offsets.get(request.group_id, {})
        if request.topics is None:  # it asks for all
            return with_partitions(OffsetFetchResponse, commits)
        results = {}
        for key in partitions_of(request):
            results[key] = commits.get(key, Commit(committed_offset=-1))
        return with_partitions(OffsetFetchResponse, results)
