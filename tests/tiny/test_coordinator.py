"""The coordinator's promises: a partition has one owner, and only its progress is stored."""

from minikafka.tiny.broker import OFFSETS
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.leave_group import LeaveGroupRequest
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from minikafka.wire.topics import with_partitions

from .bench import COORDINATOR, REPLICATION, T0, BrokerBench, E, batch


class Group(BrokerBench):
    """A group that is stable in generation 1, with the member `a`."""

    def __init__(self):
        super().__init__(COORDINATOR, REPLICATION, key=(OFFSETS, 0))
        self.a = self.become(isr=[1]).join(timeout_ms=2_000).body.member_id
        self.sync(self.a, 1, {self.a: b"all"})

    def join(self, member="", timeout_ms=1_000):
        offers = [JoinGroupRequestProtocol("range", b"t")]
        return self.send(JoinGroupRequest("g", 5_000, timeout_ms, member, protocols=offers))

    def add(self):
        """Generation 2 begins with another member. Returns that one's id."""
        joined = self.join()
        self.join(self.a)
        return joined.body.member_id

    def sync(self, member, generation, shares=()):
        assignments = [SyncGroupRequestAssignment(*each) for each in dict(shares).items()]
        return self.send(SyncGroupRequest("g", generation, member, assignments=assignments))

    def beat(self, member, generation):
        return self.send(HeartbeatRequest("g", generation, member)).body.error_code

    def commit(self, member, generation, offset=7):
        who = {"group_id": "g", "member_id": member, "generation_id_or_member_epoch": generation}
        entries = {T0: {"committed_offset": offset}}
        return self.send(with_partitions(OffsetCommitRequest, entries, **who))

    def committed(self, group="g", key=T0):
        reply = self.send(with_partitions(OffsetFetchRequest, {key: {}}, group_id=group))
        return reply.body.error_code or reply.entry.committed_offset


def test_a_newcomer_waits_until_the_owner_has_joined_again():
    group = Group()
    newcomer = group.join()
    group.run(1_999)
    assert newcomer.body is None and group.beat(group.a, 1) == E.REBALANCE_IN_PROGRESS
    leader = group.join(group.a).body
    assert leader.generation_id == newcomer.body.generation_id == 2
    assert [each.member_id for each in leader.members] == [group.a, newcomer.body.member_id]
    assert (newcomer.body.leader, newcomer.body.members) == (group.a, [])
    group.run(3_000)
    assert [group.beat(group.a, n) for n in (1, 3, 2)] == [E.ILLEGAL_GENERATION] * 2 + [E.NONE]


def test_a_member_that_misses_a_rebalance_is_out():
    group = Group()
    newcomer = group.join()
    group.run(2_000)
    group.sync(newcomer.body.member_id, 2)
    assert group.beat(group.a, 2) == group.join(group.a).body.error_code == E.UNKNOWN_MEMBER_ID
    assert group.commit(group.a, 2).entry.error_code == E.UNKNOWN_MEMBER_ID


def test_a_member_keeps_its_partitions_for_a_session_after_each_heartbeat():
    group = Group()
    for silence_ms, error in (4_999, E.NONE), (4_999, E.NONE), (5_000, E.UNKNOWN_MEMBER_ID):
        group.run(silence_ms)
        assert group.beat(group.a, 1) == error


def test_the_partitions_of_a_member_that_leaves_are_divided_again():
    group = Group()
    other = group.add()
    group.send(LeaveGroupRequest("g", other))
    assert group.beat(group.a, 2) == E.REBALANCE_IN_PROGRESS
    assert group.beat(other, 2) == E.UNKNOWN_MEMBER_ID


def test_only_the_leader_assigns_and_only_once_in_a_generation():
    group = Group()
    other = group.add()
    waiting = group.sync(other, 2, {other: b"all"})
    assert group.sync(group.a, 1, {other: b"all"}).body.error_code == E.ILLEGAL_GENERATION
    assert waiting.body is None
    assert group.sync(group.a, 2, {other: b"all"}).body.assignment == b""
    assert waiting.body.assignment == b"all"
    assert group.sync(group.a, 2, {group.a: b"all"}).body.assignment == b""


def test_a_waiting_member_gets_no_partitions_if_the_next_rebalance_begins():
    group = Group()
    waiting = group.sync(group.add(), 2)
    group.join()
    assert waiting.body.error_code == E.REBALANCE_IN_PROGRESS


def test_only_a_member_with_a_current_assignment_commits():
    group = Group()
    group.add()
    assert group.commit(group.a, 2).entry.error_code == E.REBALANCE_IN_PROGRESS
    group.sync(group.a, 2)
    assert group.commit(group.a, 1).entry.error_code == E.ILLEGAL_GENERATION
    assert group.commit("", -1).entry.error_code == E.UNKNOWN_MEMBER_ID
    assert group.committed() == -1


def test_a_commit_counts_when_it_is_replicated_and_only_for_its_group_and_partition():
    group = Group()
    group.commit(group.a, 1, offset=3)
    commit = group.become(isr=[1, 2]).commit(group.a, 1)
    assert commit.body is None and group.committed() == 3
    group.fetch(2, 2)
    assert (commit.entry.error_code, group.committed()) == (E.NONE, 7)
    assert group.committed(group="h") == group.committed(key=("t", 1)) == -1


def test_a_deposed_coordinator_confirms_nothing_and_forgets_its_members():
    group = Group().become(isr=[1, 2])
    commit = group.commit(group.a, 1)
    group.become(leader=2, epoch=1).give(committed=1)
    assert commit.entry.error_code == group.committed() == E.NOT_COORDINATOR
    assert group.beat(group.a, 1) == E.NOT_COORDINATOR
    assert group.become(epoch=2, isr=[1]).beat(group.a, 1) == E.UNKNOWN_MEMBER_ID


def test_a_new_coordinator_answers_when_it_knows_every_commit():
    group = Group().become(leader=2, epoch=1)
    group.give(batch(0, 1, value=b'["offset", ["g", "t", 0, 7, ""]]'))
    assert group.become(epoch=2, isr=[1, 3]).committed() == E.NOT_COORDINATOR
    group.fetch(3, 1)
    assert group.committed() == 7
