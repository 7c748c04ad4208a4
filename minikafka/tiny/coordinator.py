"""The coordinator: it keeps the members of each group, and the offsets that they commit.

                 a join, a leave,          all have joined,            the leader's
                 or a silent member        or the time is over         SyncGroup
      Empty ──► PreparingRebalance ──────► CompletingRebalance ──────► Stable
                        ▲                   generation + 1                │
                        └─────────────────────────────────────────────────┘

A rebalance is a barrier. JoinGroup returns only when every member has given up its partitions and
joined, so no partition has two readers. The coordinator does not assign: it sends all subscriptions
to one member, the group's leader, and passes that member's assignments on in SyncGroup.

A commit is a record in the topic `__consumer_offsets`, and **the leader of that topic's partition
is the coordinator**. Offsets are therefore replicated like any records, and a new leader has them.

Not done: more than one such partition, Kafka's format for its records, and storing the members, so
a new coordinator makes all of them join again (engine/group/shard.py). Not done: static members
(engine/group/classic.py), and the consumer protocol of KIP-848 (engine/group/consumer.py).
Differs: a member's session also runs out while it waits for the leader's SyncGroup.
"""

from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from minikafka.node import MS
from minikafka.tiny.broker import OFFSETS, Broker
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import heartbeat, join_group, leave_group, offset_commit, sync_group
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from minikafka.wire.topics import partitions_of, with_partitions

PREPARING, COMPLETING = "PreparingRebalance", "CompletingRebalance"


@dataclass
class Member:
    request: join_group.JoinGroupRequest  # its latest
    subscriptions: dict[str, bytes]  # by the name of the assignor that can read each
    heard_at: int
    has_joined: bool = True  # and waits for the next generation


class Group:
    """The members of a group, by name. The first of them is its leader."""

    def __init__(self, broker: Broker) -> None:
        self.broker, self.state, self.generation = broker, "Empty", 0
        self.members: dict[str, Member] = {}
        self.assignments: dict[str, bytes] = {}

    async def join(self, request: join_group.JoinGroupRequest) -> object:
        broker, generation = self.broker, self.generation
        if request.member_id and request.member_id not in self.members:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        name = request.member_id or f"member-{broker.random.getrandbits(64):016x}"
        member = Member(request, {it.name: it.metadata for it in request.protocols}, broker.now)
        shared_assignor({**self.members, name: member})
        if name not in self.members:
            broker.spawn(self.watch(name))
        self.members[name] = member
        self.rebalance()
        await broker.wait(lambda: self.generation != generation)
        self.hear(name, self.generation)
        leader, assignor = next(iter(self.members)), shared_assignor(self.members)
        everybody = [
            join_group.JoinGroupResponseMember(other, metadata=each.subscriptions[assignor])
            for other, each in self.members.items()
        ]
        response = join_group.JoinGroupResponse(generation_id=self.generation, member_id=name)
        response.leader, response.protocol_name = leader, assignor
        response.members = everybody if name == leader else []
        return response

    def rebalance(self) -> None:
        """The other members learn of it from their next heartbeat."""
        if self.state != PREPARING:
            self.state = PREPARING
            self.broker.spawn(self.begin_generation())

    async def begin_generation(self) -> None:
        timeout_ms = max([0, *(it.request.rebalance_timeout_ms for it in self.members.values())])

        def is_complete() -> bool:
            counts = len(self.members), sum(each.has_joined for each in self.members.values())
            # It expects no others, and it is never overdue: `wait` has the time limit.
            return self.broker.rules.completes_join(*counts, False, False)

        await self.broker.wait(is_complete, timeout_ms)
        self.members = {name: each for name, each in self.members.items() if each.has_joined}
        for member in self.members.values():
            member.has_joined, member.heard_at = False, self.broker.now
        self.generation += 1
        self.state = COMPLETING if self.members else "Empty"

    async def sync(self, request: sync_group.SyncGroupRequest) -> object:
        self.hear(request.member_id, request.generation_id)
        if self.state == COMPLETING and request.member_id == next(iter(self.members)):
            self.assignments = {each.member_id: each.assignment for each in request.assignments}
            self.state = "Stable"
        await self.broker.wait(lambda: self.state != COMPLETING)
        self.hear(request.member_id, request.generation_id)
        return sync_group.SyncGroupResponse(assignment=self.assignments.get(request.member_id, b""))

    async def beat(self, request: heartbeat.HeartbeatRequest) -> object:
        self.hear(request.member_id, request.generation_id)
        return heartbeat.HeartbeatResponse()

    async def leave(self, name: str) -> object:
        if self.members.pop(name, None):
            self.rebalance()
        return leave_group.LeaveGroupResponse()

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
        while it := self.members.get(name):
            times_ms = (self.broker.now - it.heard_at) / MS, it.request.session_timeout_ms
            left_ms = self.broker.rules.expels_in_ms(*times_ms, it.has_joined)
            await (self.broker.sleep(max(left_ms, 1)) if left_ms else self.leave(name))


def shared_assignor(members: dict[str, Member]) -> str:
    """The leader's first assignor that all members have. Raises KafkaError if there is none."""
    leader, *others = members.values()
    for name in leader.subscriptions:
        if all(name in each.subscriptions for each in others):
            return name
    raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)


class Coordinator:
    """The part of a broker that serves groups."""

    def __init__(self, broker: Broker) -> None:
        self.broker, route, group = broker, broker.route, self.group
        self.groups: dict[tuple[str, int], Group] = {}
        self.offsets: dict[str, dict[tuple[str, int], dict[str, Any]]] = {}  # by group
        broker.appliers["offset"] = self.apply
        route(FindCoordinatorRequest, self.handle_find_coordinator)
        route(join_group.JoinGroupRequest, lambda request: group(request).join(request))
        route(sync_group.SyncGroupRequest, lambda request: group(request).sync(request))
        route(heartbeat.HeartbeatRequest, lambda request: group(request).beat(request))
        route(leave_group.LeaveGroupRequest, lambda it: group(it).leave(it.member_id))
        route(offset_commit.OffsetCommitRequest, self.handle_offset_commit)
        route(OffsetFetchRequest, self.handle_offset_fetch)

    async def handle_find_coordinator(self, request: FindCoordinatorRequest) -> object:
        if request.key_type != 0:
            raise KafkaError(ErrorCode.INVALID_REQUEST)  # it asks about a transaction
        await self.broker.create_topic(OFFSETS, 1, min(3, len(self.broker.addresses)))
        state = self.broker.topics.get(OFFSETS, {}).get(0)
        if state is None or state.leader < 0:
            raise KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        return FindCoordinatorResponse(0, 0, "", *self.broker.endpoint_of(state.leader))

    def group(self, request: Any) -> Group:
        """A new leader serves groups once it has applied all that its predecessor has committed."""
        with suppress(KafkaError):
            it = self.broker.led(OFFSETS, 0)
            if it.high_watermark >= it.epoch_start:
                key = request.group_id, it.state.leader_epoch  # members of an earlier one are gone
                return self.groups.setdefault(key, Group(self.broker))
        raise KafkaError(ErrorCode.NOT_COORDINATOR)

    async def handle_offset_commit(self, request: offset_commit.OffsetCommitRequest) -> object:
        async def commit(topic: str, index: int, it: Any) -> dict[str, int]:
            group, given = self.group(request), request.generation_id_or_member_epoch
            current = group.generation if request.member_id in group.members else None
            owned_since = [group.generation]  # a classic group knows no better
            if error := self.broker.rules.commit_error(group.state, given, current, owned_since):
                raise KafkaError(ErrorCode[error])
            entry = [request.group_id, topic, index, it.committed_offset, it.committed_metadata]
            try:
                await self.broker.led(OFFSETS, 0).store(("offset", entry))
            except KafkaError as failure:
                raise KafkaError(ErrorCode.NOT_COORDINATOR) from failure
            return {}

        return await self.broker.for_each_partition(request, commit)

    def apply(self, entry: list[Any]) -> None:
        group, topic, index, offset, text = entry
        fields = {"committed_offset": offset, "metadata": text}
        self.offsets.setdefault(group, {})[topic, index] = fields

    async def handle_offset_fetch(self, request: OffsetFetchRequest) -> object:
        self.group(request)
        known = self.offsets.get(request.group_id, {})
        asked = known if request.topics is None else partitions_of(request)
        results = {key: known.get(key, {"committed_offset": -1}) for key in asked}
        return with_partitions(OffsetFetchResponse, results)
