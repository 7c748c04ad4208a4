"""A single group member, with every coordinator response scripted by the test.

m = Bench(…)              a consumer state machine that has found its coordinator
m.poll()                  polls as the application would; returns the pending notification
m.join(leader=True)       JoinGroup and SyncGroup are answered
"""

from __future__ import annotations

import re
from typing import Any

import pytest

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.consumer.assignors import (
    ASSIGNORS,
    assignment_bytes,
    assignment_of,
    member_of,
)
from minikafka.engine.consumer.classic_protocol import TRANSITIONS
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.consumer.member import FencedInstanceId
from minikafka.engine.consumer.membership import CommitFailed, ListenerCall, Membership, State
from minikafka.engine.consumer.node import ConsumerNode
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.find_coordinator import (
    Coordinator,
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from minikafka.wire.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from minikafka.wire.messages.join_group import (
    JoinGroupRequest,
    JoinGroupResponse,
    JoinGroupResponseMember,
)
from minikafka.wire.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse
from minikafka.wire.messages.list_offsets import ListOffsetsRequest
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from minikafka.wire.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchResponse,
    OffsetFetchResponseGroup,
    OffsetFetchResponsePartitions,
    OffsetFetchResponseTopics,
)
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from tests.engine.client import scripted
from tests.engine.client.scripted import Cluster

from .reading import T0, T1, T2

ME, OTHER = "member-1", "member-2"


class Bench(scripted.Bench):
    """A bench whose coordinator is found immediately and whose group has no committed offsets."""

    node: ConsumerNode

    def __init__(self, cluster: Cluster | None = None, **given: object) -> None:
        configs = {"bootstrap.servers": "broker-1:9092", "group.id": "g", **given}
        super().__init__(ConsumerNode(ConsumerConfig.of(configs)), cluster or Cluster({"t": 3}))
        self.coordinator = 1
        self.committed: dict[TopicPartition, int] = {}

    def turn(self) -> None:
        """The program polls often, so that a request never waits for its next poll."""
        self.node.is_poll_turn = True
        for state in self.node.partitions.values():
            state.paused = True  # nobody would answer a fetch, and other requests wait behind it
        super().turn()

    @property
    def group(self) -> Membership:
        assert self.node.group is not None
        return self.node.group

    def _answer_to(self, body: Any) -> Any:
        match body:
            case FindCoordinatorRequest(key_type=0, coordinator_keys=["g"]):
                return FindCoordinatorResponse(
                    coordinators=[Coordinator("g", self.coordinator, "broker", 9092, 0, "")]
                )
            case OffsetFetchRequest():
                return self._offsets(body)
        return super()._answer_to(body)

    def _offsets(self, body: Any) -> OffsetFetchResponse:
        (group,) = body.groups
        topics = [
            OffsetFetchResponseTopics(
                name=topic.name,
                partitions=[
                    OffsetFetchResponsePartitions(
                        partition_index=index,
                        committed_offset=self.committed.get(TopicPartition(topic.name, index), -1),
                        committed_leader_epoch=-1,
                        metadata="",
                    )
                    for index in topic.partition_indexes
                ],
            )
            for topic in group.topics
        ]
        return OffsetFetchResponse(
            groups=[OffsetFetchResponseGroup(group_id=group.group_id, topics=topics)]
        )

    def subscribe(self, *topics: str) -> None:
        self.group.subscribe(topics or ["t"], None)
        self.poll()
        self.connect()

    def poll(self) -> ListenerCall | None:
        """Call poll as the program would, then call the listener that it returns."""
        call = self.group.on_poll(self.now)
        if call is not None:
            self.group.listener_done(call)
        self.connect()
        return call

    def wait_in_poll(self, ms: float) -> None:
        """Time passes while the program waits in poll."""
        self.group.node.in_poll = True
        self.wait(ms)
        self.group.node.in_poll = False

    def join(
        self,
        *partitions: TopicPartition,
        generation: int = 1,
        members: tuple[JoinGroupResponseMember, ...] = (),
        protocol: str = "range",
    ) -> Request:
        """Respond to a JoinGroup and the following SyncGroup, and return the SyncGroup."""
        self.answer(
            self.take_one(JoinGroupRequest), joined(generation, members, protocol_name=protocol)
        )
        self.connect()
        request = self.take_one(SyncGroupRequest)
        self.answer(request, synced(*partitions))
        self.connect()
        return request

    def beat(self, error: int = 0) -> None:
        """Wait for a heartbeat and respond to it."""
        self.wait(3_000)
        self.connect()
        self.answer(self.take_one(HeartbeatRequest), HeartbeatResponse(error_code=error))


def joined(
    generation: int = 1, members: tuple[JoinGroupResponseMember, ...] = (), **fields: Any
) -> JoinGroupResponse:
    """The response to `ME`, who leads the group if there are `members`."""
    answer = {
        "protocol_type": "consumer",
        "protocol_name": "range",
        "leader": ME if members else OTHER,
        "member_id": ME,
        "members": list(members),
        **fields,
    }
    return JoinGroupResponse(generation_id=generation, **answer)


def synced(*partitions: TopicPartition, error: int = 0) -> SyncGroupResponse:
    return SyncGroupResponse(error_code=error, assignment=assignment_bytes(partitions))


def refused_join(error: int, member_id: str = "") -> JoinGroupResponse:
    return JoinGroupResponse(error_code=error, member_id=member_id, protocol_name="", leader="")


def committed(request: Request, error: int = 0) -> OffsetCommitResponse:
    return OffsetCommitResponse(
        topics=[
            OffsetCommitResponseTopic(
                name=topic.name,
                partitions=[
                    OffsetCommitResponsePartition(partition.partition_index, error)
                    for partition in topic.partitions
                ],
            )
            for topic in request.body.topics
        ]
    )


def offsets(request: Request) -> dict[int, int]:
    return {p.partition_index: p.committed_offset for p in request.body.topics[0].partitions}


def member(*partitions: TopicPartition, **configs: object) -> Bench:
    """A member that reads these partitions from offset 0."""
    b = Bench(**configs)
    b.committed = dict.fromkeys(partitions, 0)
    b.subscribe()
    b.join(*partitions)
    b.poll()
    return b


# --- joining -------------------------------------------------------------------------------


def test_a_member_gets_its_id_first_and_then_its_partitions() -> None:
    b = Bench(session_timeout_ms=10_000, max_poll_interval_ms=60_000)
    b.subscribe()
    request = b.take_one(JoinGroupRequest)
    body = request.body
    assert (body.group_id, body.member_id, body.protocol_type) == ("g", "", "consumer")
    assert (body.session_timeout_ms, body.rebalance_timeout_ms) == (10_000, 60_000)
    assert [protocol.name for protocol in body.protocols] == ["range", "cooperative-sticky"]
    b.answer(request, refused_join(ErrorCode.MEMBER_ID_REQUIRED, ME))
    request = b.take_one(JoinGroupRequest)
    assert request.body.member_id == ME
    b.answer(request, joined(4))
    request = b.take_one(SyncGroupRequest)
    assert (request.body.generation_id, request.body.assignments) == (4, [])
    b.answer(request, synced(T1, T2))
    assert b.poll() == ListenerCall("on_assign", [T1, T2])
    assert b.poll() is None
    assert sorted(b.node.partitions) == [T1, T2]


def test_the_leader_divides_the_partitions_of_all() -> None:
    b = Bench()
    b.subscribe()
    mine = next(p.metadata for p in b.sent[-1].body.protocols if p.name == "range")
    members = tuple(JoinGroupResponseMember(name, None, mine) for name in (OTHER, ME))
    request = b.join(T0, T1, members=members)
    given = {each.member_id: assignment_of(each.assignment) for each in request.body.assignments}
    assert given == {ME: [T0, T1], OTHER: [T2]}


def test_a_subscription_that_cannot_be_read_does_not_stop_the_leader() -> None:
    b = Bench()
    b.subscribe()
    mine = b.sent[-1].body.protocols[0].metadata
    members = (
        JoinGroupResponseMember(ME, None, mine),
        JoinGroupResponseMember(OTHER, None, b"?"),
    )
    request = b.join(T0, members=members)
    given = {each.member_id: assignment_of(each.assignment) for each in request.body.assignments}
    assert given == {ME: [T0, T1, T2], OTHER: []}


def test_the_leader_looks_up_topics_that_only_other_members_read() -> None:
    b = Bench(Cluster({"t": 1, "u": 2}))
    b.subscribe()
    request = b.take_one(JoinGroupRequest)
    other = Bench(Cluster({"u": 2}))
    other.subscribe("u")
    theirs = other.take_one(JoinGroupRequest).body.protocols[0].metadata
    members = (
        JoinGroupResponseMember(ME, None, request.body.protocols[0].metadata),
        JoinGroupResponseMember(OTHER, None, theirs),
    )
    b.answer(request, joined(members=members))
    assert b.take(SyncGroupRequest) == []
    b.connect()
    body = b.take_one(SyncGroupRequest).body
    assert [len(assignment_of(each.assignment)) for each in body.assignments] == [1, 2]


# KIP-814: the coordinator has the assignment of a static leader that came back.
def test_a_leader_may_skip_the_assignment() -> None:
    b = Bench()
    b.subscribe()
    request = b.take_one(JoinGroupRequest)
    members = (JoinGroupResponseMember(ME, None, request.body.protocols[0].metadata),)
    b.answer(request, joined(members=members, skip_assignment=True))
    assert b.take_one(SyncGroupRequest).body.assignments == []


@pytest.mark.parametrize(
    "error", [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.REBALANCE_IN_PROGRESS]
)
def test_joining_is_tried_again_after_a_pause(error: ErrorCode) -> None:
    b = Bench()
    b.subscribe()
    b.answer(b.take_one(JoinGroupRequest), refused_join(error))
    assert b.take(JoinGroupRequest) == []
    b.wait(120)
    b.take_one(JoinGroupRequest)


@pytest.mark.parametrize(
    ("error", "why"),
    [
        (ErrorCode.INVALID_SESSION_TIMEOUT, "session.timeout.ms = 45000 is not between"),
        (ErrorCode.INCONSISTENT_GROUP_PROTOCOL, "no assignor in .* = range,cooperative-sticky"),
        (ErrorCode.GROUP_MAX_SIZE_REACHED, "cannot join group g"),
    ],
)
def test_poll_raises_the_error_that_keeps_it_out_of_the_group(error: ErrorCode, why: str) -> None:
    b = Bench()
    b.subscribe()
    b.answer(b.take_one(JoinGroupRequest), refused_join(error))
    assert b.node.has_news()
    with pytest.raises(KafkaError, match=why):
        b.poll()
    b.poll()  # tries again
    b.take_one(JoinGroupRequest)


def test_a_member_keeps_its_id_when_the_connection_breaks_during_a_join() -> None:
    b = Bench()
    b.subscribe()
    b.answer(b.take_one(JoinGroupRequest), refused_join(ErrorCode.MEMBER_ID_REQUIRED, ME))
    b.cut(b.take_one(JoinGroupRequest))
    b.wait(200)
    b.connect()
    b.wait(200)
    b.connect()
    assert b.take_one(JoinGroupRequest).body.member_id == ME


# The coordinator answers when all have joined, which may take max.poll.interval.ms.
def test_a_join_has_a_longer_timeout_than_other_requests() -> None:
    b = Bench(max_poll_interval_ms=60_000, metadata_max_age_ms=10_000_000)
    b.subscribe()
    request = b.take_one(JoinGroupRequest)
    for _ in range(64):
        b.wait(1_000)
        b.connect()
    assert b.closed == []
    b.wait(2_000)
    assert b.closed[0].channel is request.channel


# --- heartbeats ----------------------------------------------------------------------------


def test_heartbeats_go_on_while_the_program_is_busy() -> None:
    b = member(T0)
    for _ in range(10):
        b.beat()
    request = b.take(HeartbeatRequest)
    assert request == []
    assert b.group.state is State.STABLE


def test_a_heartbeat_is_not_sent_behind_a_join_that_waits() -> None:
    b = member(T0)
    b.wait(3_000)
    beat = b.take_one(HeartbeatRequest)
    b.group.rejoin_reason = "why not"
    b.poll()
    b.answer(b.take_one(OffsetCommitRequest), OffsetCommitResponse(topics=[]))
    assert beat.channel not in {request.channel for request in b.take(JoinGroupRequest)}


# --- rebalances ----------------------------------------------------------------------------


def test_an_eager_member_commits_and_gives_up_everything_before_it_joins_again() -> None:
    b = member(T0, T1)
    b.node.seek(T0, 5)
    b.beat(ErrorCode.REBALANCE_IN_PROGRESS)
    b.wait(1_000)
    assert b.take(OffsetCommitRequest) == []  # the program may still process its records
    b.wait_in_poll(0)
    commit = b.take_one(OffsetCommitRequest)
    assert offsets(commit) == {0: 5, 1: 0}
    assert not b.node.has_news()
    assert b.take(JoinGroupRequest) == []
    b.answer(commit, committed(commit))
    assert b.node.has_news()
    assert b.poll() == ListenerCall("on_revoke", [T0, T1])
    request = b.take_one(JoinGroupRequest)
    assert request.body.member_id == ME
    assert member_of(ASSIGNORS["range"], ME, None, request.body.protocols[0].metadata).owned == []
    b.answer(request, joined(2))
    b.answer(b.take_one(SyncGroupRequest), synced(T1))
    assert b.poll() == ListenerCall("on_assign", [T1])


def test_a_cooperative_member_reads_on_and_gives_up_only_what_it_has_lost() -> None:
    b = Bench(partition_assignment_strategy="cooperative-sticky")
    b.committed = {T0: 0, T1: 0}
    b.subscribe()
    b.join(T0, T1, protocol="cooperative-sticky")
    assert b.poll() == ListenerCall("on_assign", [T0, T1])
    b.beat(ErrorCode.REBALANCE_IN_PROGRESS)
    assert b.poll() is None
    commit = b.take_one(OffsetCommitRequest)
    assert b.take(JoinGroupRequest) == []  # or the commit could arrive in the next generation
    b.answer(commit, committed(commit))
    assert b.poll() is None
    assert sorted(b.node.partitions) == [T0, T1]
    b.join(T0, generation=2, protocol="cooperative-sticky")
    b.node.seek(T1, 7)  # what it has read meanwhile
    b.beat()
    b.beat()  # an automatic commit is due
    assert b.poll() == ListenerCall("on_revoke", [T1])
    assert b.poll() == ListenerCall("on_assign", [])
    assert b.poll() is None
    commit = b.take_one(OffsetCommitRequest)
    assert commit.body.generation_id_or_member_epoch == 2
    assert offsets(commit) == {0: 0}  # so the next owner of T1 reads 7 records again
    b.answer(commit, committed(commit))
    assert b.poll() is None
    request = b.take_one(JoinGroupRequest)
    said = member_of(ASSIGNORS["cooperative-sticky"], ME, None, request.body.protocols[0].metadata)
    assert (said.owned, said.generation) == ([T0], 2)


def test_a_member_joins_again_after_a_sync_that_was_too_late() -> None:
    b = Bench()
    b.subscribe()
    b.answer(b.take_one(JoinGroupRequest), joined())
    b.answer(b.take_one(SyncGroupRequest), synced(error=ErrorCode.REBALANCE_IN_PROGRESS))
    assert b.take_one(JoinGroupRequest).body.member_id == ME


def test_a_new_subscription_starts_a_rebalance() -> None:
    b = member(T0, cluster=Cluster({"t": 3, "u": 1}), enable_auto_commit=False)
    b.group.subscribe(["u"], None)
    assert b.poll() == ListenerCall("on_revoke", [T0])
    request = b.take_one(JoinGroupRequest)
    assert member_of(ASSIGNORS["range"], ME, None, request.body.protocols[0].metadata).topics == [
        "u"
    ]


def test_the_leader_notices_new_partitions() -> None:
    b = Bench(Cluster({"t": 1}), metadata_max_age_ms=1_000)
    b.committed = {T0: 0}
    b.subscribe()
    mine = b.sent[-1].body.protocols[0].metadata
    b.join(T0, members=(JoinGroupResponseMember(ME, None, mine),))
    b.poll()
    b.wait(1_500)
    b.connect()
    assert not b.group.rejoin_reason
    b.cluster.topics["t"] = 2
    b.wait(1_500)
    b.connect()
    assert b.group.rejoin_reason == "a topic's partition count has changed"


def test_a_pattern_finds_existing_and_new_topics() -> None:
    b = Bench(Cluster({"orders-eu": 1, "reorders-eu": 1, "t": 1}), metadata_max_age_ms=1_000)
    b.committed = {TopicPartition("orders-eu", 0): 0}
    b.group.subscribe([], re.compile("orders-.*"))
    b.poll()
    assert b.group.topics == ["orders-eu"]
    b.join(TopicPartition("orders-eu", 0))
    b.poll()
    b.cluster.topics["orders-us"] = 1
    b.wait(1_500)
    b.connect()
    assert b.group.topics == ["orders-eu", "orders-us"]
    b.wait_in_poll(0)
    assert b.group.state is State.REVOKING


# --- out of the group ----------------------------------------------------------------------


@pytest.mark.parametrize(
    ("error", "member_id"),
    [(ErrorCode.UNKNOWN_MEMBER_ID, ""), (ErrorCode.ILLEGAL_GENERATION, ME)],
)
def test_a_removed_member_gets_an_error_and_joins_again(error: ErrorCode, member_id: str) -> None:
    b = member(T0)
    b.beat(error)
    with pytest.raises(CommitFailed, match=r"max\.poll\.interval\.ms") as failed:
        commit(b, {T0: OffsetAndMetadata(1)})
    assert failed.value.code is error
    assert b.poll() == ListenerCall("on_lost", [T0])
    b.poll()
    assert b.take(OffsetCommitRequest) == []
    request = b.take_one(JoinGroupRequest)
    assert request.body.member_id == member_id


def commit(b: Bench, positions: dict[TopicPartition, OffsetAndMetadata]) -> None:
    """Start a commit, and raise its error if it fails immediately."""
    errors: list[KafkaError | None] = []
    b.group.commits.commit(positions, b.now + 60_000 * MS, errors.append)
    b.connect()
    if errors and errors[0] is not None:
        raise errors[0]


def test_a_commit_may_find_out_that_the_member_was_removed() -> None:
    b = member(T0)
    errors: list[KafkaError | None] = []
    b.group.commits.commit({T0: OffsetAndMetadata(1)}, b.now + 60_000 * MS, errors.append)
    b.turn()
    request = b.take_one(OffsetCommitRequest)
    b.answer(request, committed(request, ErrorCode.UNKNOWN_MEMBER_ID))
    assert isinstance(errors[0], CommitFailed)
    assert b.poll() == ListenerCall("on_lost", [T0])


# KIP-62
def test_a_slow_program_loses_its_partitions_and_the_error_names_the_config() -> None:
    b = member(T0, max_poll_interval_ms=8_000)
    warnings: list[str] = []
    b.node.trouble.warn = warnings.append
    b.beat()
    b.beat()
    b.wait(2_500)
    b.connect()
    (leaving,) = b.take_one(LeaveGroupRequest).body.members
    assert (leaving.member_id, leaving.reason) == (
        ME,
        "poll was not called within max.poll.interval.ms",
    )
    for call in b.node.calls:
        call()
    assert "poll was not called within max.poll.interval.ms (8000)" in warnings[0]
    with pytest.raises(CommitFailed, match=r"max.poll.interval.ms \(8000\)"):
        commit(b, {T0: OffsetAndMetadata(1)})
    assert b.poll() == ListenerCall("on_lost", [T0])
    assert b.poll() is None
    assert b.take_one(JoinGroupRequest).body.member_id == ""


# KIP-345
def test_a_static_member_keeps_its_place_when_it_leaves() -> None:
    b = member(T0, group_instance_id="i")
    b.group.leave(b.now)
    b.turn()
    assert b.take(LeaveGroupRequest) == []


def test_a_replaced_static_member_does_not_join_again() -> None:
    b = member(T0, group_instance_id="i")
    b.beat(ErrorCode.FENCED_INSTANCE_ID)
    for _ in range(3):
        with pytest.raises(FencedInstanceId, match=r"group\.instance\.id \(i\)"):
            b.poll()
    assert b.take(JoinGroupRequest) == []


def test_leaving_sends_leave_group_and_ignores_late_answers() -> None:
    b = member(T0)
    b.beat(ErrorCode.REBALANCE_IN_PROGRESS)
    b.poll()
    request = b.take_one(OffsetCommitRequest)
    b.answer(request, committed(request))
    b.poll()
    join = b.take_one(JoinGroupRequest)
    b.group.leave(b.now)
    b.turn()
    request = b.take_one(LeaveGroupRequest)
    assert request.channel is not join.channel  # behind the join it would wait as well
    assert b.group.is_leaving
    b.answer(request, LeaveGroupResponse())
    assert not b.group.is_leaving
    b.answer(join, joined(2))
    b.wait(10_000)
    assert b.group.state is State.UNJOINED
    assert b.take(SyncGroupRequest) + b.take(HeartbeatRequest) == []


# --- the coordinator -----------------------------------------------------------------------


@pytest.mark.parametrize("how", ["it says so", "its connection breaks"])
def test_a_coordinator_that_has_moved_is_found_again(how: str) -> None:
    b = member(T0, cluster=Cluster({"t": 3}, brokers=(1, 2)))
    b.wait(3_000)
    beat = b.take_one(HeartbeatRequest)
    b.coordinator = 2
    if how == "it says so":
        b.answer(beat, HeartbeatResponse(error_code=ErrorCode.NOT_COORDINATOR))
    else:
        b.cut(beat)
    for _ in range(3):
        b.wait(200)
        b.connect()
    beat = b.take_one(HeartbeatRequest)
    assert beat.channel.server == "broker-2:9092"
    assert beat.body.member_id == ME
    assert b.group.state is State.STABLE


def test_a_group_without_authorization_is_an_error() -> None:
    b = Bench()
    b.group.subscribe(["t"], None)
    b.group.on_poll(b.now)
    b.turn()
    while not (asked := b.take(FindCoordinatorRequest)):
        assert b.serve_one()
    denied = Coordinator("g", -1, "", -1, ErrorCode.GROUP_AUTHORIZATION_FAILED, "not for you")
    b.answer(asked[0], FindCoordinatorResponse(coordinators=[denied]))
    assert b.node.has_news()
    with pytest.raises(KafkaError, match="group g: not for you"):
        b.poll()


# --- positions and commits -----------------------------------------------------------------


def test_reading_begins_at_the_committed_offset() -> None:
    b = Bench()
    b.committed = {T0: 17}
    b.subscribe()
    b.join(T0, T1)
    b.poll()
    assert b.node.partitions[T0].position == 17
    question = b.take_one(ListOffsetsRequest)  # by auto.offset.reset
    assert [p.partition_index for p in question.body.topics[0].partitions] == [1]


def test_a_consumer_that_uses_assign_begins_there_too_and_can_commit() -> None:
    b = Bench()
    b.committed = {T0: 17}
    b.node.assign([T0])
    b.connect()
    assert b.node.partitions[T0].position == 17
    assert b.poll() is None
    request = b.take_one(OffsetCommitRequest)
    assert (request.body.generation_id_or_member_epoch, request.body.member_id) == (-1, "")
    assert b.take(JoinGroupRequest) == []


def test_a_seek_overrides_the_committed_offset() -> None:
    b = Bench()
    b.committed = {T0: 17}
    b.node.assign([T0])
    b.node.seek(T0, 3)
    b.connect()
    assert b.node.partitions[T0].position == 3


def test_poll_commits_the_records_of_earlier_polls() -> None:
    b = member(T0, auto_commit_interval_ms=1_000)
    b.node.seek(T0, 5)
    b.wait(1_500)
    assert b.take(OffsetCommitRequest) == []  # the program may be at work on it
    b.poll()
    request = b.take_one(OffsetCommitRequest)
    assert offsets(request) == {0: 5}
    assert (request.body.generation_id_or_member_epoch, request.body.member_id) == (1, ME)
    b.answer(request, committed(request))
    b.poll()
    assert b.take(OffsetCommitRequest) == []


def test_commits_keep_their_order_and_waiting_ones_share_a_request() -> None:
    b = member(T0, T1, enable_auto_commit=False)
    done: list[tuple[int, KafkaError | None]] = []

    def add(number: int, tp: TopicPartition, offset: int) -> None:
        b.group.commits.commit(
            {tp: OffsetAndMetadata(offset)},
            b.now + 60_000 * MS,
            lambda error: done.append((number, error)),
        )
        b.turn()

    add(1, T0, 5)
    first = b.take_one(OffsetCommitRequest)
    add(2, T0, 6)
    add(3, T1, 7)
    assert b.take(OffsetCommitRequest) == []
    b.answer(first, committed(first, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
    add(4, T0, 8)
    b.wait(200)
    request = b.take_one(OffsetCommitRequest)
    assert offsets(request) == {0: 8, 1: 7}
    b.answer(request, committed(request))
    assert done == [(1, None), (2, None), (3, None), (4, None)]


@pytest.mark.parametrize(
    ("answered", "why"), [(True, "COORDINATOR_LOAD_IN_PROGRESS"), (False, "the request was sent")]
)
def test_a_commit_that_takes_too_long_fails_and_names_the_reason(answered: bool, why: str) -> None:
    b = member(T0, enable_auto_commit=False)
    errors: list[KafkaError | None] = []
    b.group.commits.commit({T0: OffsetAndMetadata(1)}, b.now + 500 * MS, errors.append)
    b.turn()
    request = b.take_one(OffsetCommitRequest)
    if answered:
        b.answer(request, committed(request, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
    b.wait(600)
    (error,) = errors
    assert error is not None
    assert error.code is ErrorCode.REQUEST_TIMED_OUT
    assert why in error.message


def test_a_commit_does_not_wait_for_a_deleted_topic() -> None:
    b = member(T0, enable_auto_commit=False)
    errors: list[KafkaError | None] = []
    b.group.commits.commit({T0: OffsetAndMetadata(1)}, b.now + 60_000 * MS, errors.append)
    b.turn()
    request = b.take_one(OffsetCommitRequest)
    b.answer(request, committed(request, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
    assert "cannot commit the offset for t-0" in str(errors[0])


def test_old_brokers_get_old_versions() -> None:
    newest = {
        FindCoordinatorRequest: 2,
        OffsetFetchRequest: 5,
        LeaveGroupRequest: 1,
        JoinGroupRequest: 3,
    }
    b = Bench(Cluster({"t": 1}, newest=newest))
    b.group.subscribe(["t"], None)
    b.group.on_poll(b.now)
    b.turn()
    while not (asked := b.take(FindCoordinatorRequest)):
        assert b.serve_one()
    assert asked[0].body.key == "g"
    b.answer(asked[0], FindCoordinatorResponse(node_id=1, host="broker-1", port=9092))
    b.connect()
    b.answer(b.take_one(JoinGroupRequest), joined())
    b.answer(b.take_one(SyncGroupRequest), synced(T0))
    b.group.on_poll(b.now)
    b.turn()
    request = b.take_one(OffsetFetchRequest)
    assert (request.body.group_id, request.body.topics[0].name) == ("g", "t")
    b.group.leave(b.now)
    b.turn()
    assert b.take_one(LeaveGroupRequest).body.member_id == ME


# --- the table -----------------------------------------------------------------------------


def test_every_state_can_be_reached_and_left() -> None:
    reached, before = {State.UNJOINED}, set[State]()
    while reached != before:
        before = set(reached)
        reached |= {after for (state, _), after in TRANSITIONS.items() if state in before}
    assert reached == set(State)
    assert {state for state, _ in TRANSITIONS} == set(State)
