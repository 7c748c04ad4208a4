"""A group that changes its protocol keeps its owners, its fences and its offsets."""

import pytest

from minikafka.engine.group.records import GroupMetadataKey, GroupRecord
from minikafka.wire.messages.consumer_protocol import ConsumerProtocolAssignment, pack
from minikafka.wire.messages.leave_group import MemberIdentity
from tests.engine.group.members import (
    ILLEGAL,
    OK,
    REBALANCE_MS,
    REJOIN,
    SESSION_MS,
    UNAVAILABLE,
    UNKNOWN,
    Classic,
    Client,
    Consumer,
    ask,
    joined_pair,
    new_world,
    stable_pair,
)
from tests.engine.group.world import GROUP

NOTHING = [set()]


@pytest.fixture
def world():
    return new_world()


def mixed_pair(world, instance=None):
    """The classic member a owns both partitions in generation 1, and c waits for partition 1."""
    a, c = Classic(world, "a", instance), Consumer(world, "c")
    assert (a.join(), a.sync({a: {0, 1}}), c.join()) == ([1], [{0, 1}], NOTHING)
    return a, c


def downgraded_pair(world):
    """Two classic members that were in the epochs 3 and 2 when their group became classic again."""
    a, b = stable_pair(world)
    c = Consumer(world, "c")
    c.join()
    assert a.join(owns={0}) == [3]
    c.leave()
    return a, b


def test_an_upgrade_keeps_owners_generation_and_offsets(world):
    a, b = stable_pair(world)
    a.commit({0: 5})
    c = Consumer(world, "c")
    assert (c.join(), c.epoch) == (NOTHING, 3)
    world.check_replay()
    world.fail_over()
    assert (a.sync(), b.sync(), c.fetch()) == ([{0}], [{1}], [{0: 5}])
    assert a.commit({0: 6}, knows_epochs=False) == OK
    for other in a.at(1), a.at(3):
        assert other.commit({0: 1}) == other.heartbeat() == other.sync() == ILLEGAL


def test_a_classic_member_releases_a_partition_only_by_joining_without_it(world):
    a, c = mixed_pair(world)
    assert (a.heartbeat(), c.heartbeat()) == (REJOIN, NOTHING)
    assert (a.join(owns={0, 1}), a.sync(), c.heartbeat()) == ([1], [{0}], NOTHING)
    assert (a.heartbeat(), c.heartbeat()) == (REJOIN, NOTHING)
    assert (a.join(owns={0}), a.sync(), c.heartbeat()) == ([2], [{0}], [{1}])
    world.pass_time(REBALANCE_MS)
    assert a.heartbeat() == OK


def test_a_new_classic_member_waits_for_the_owner_of_its_target(world):
    a, c = Classic(world, "a"), Consumer(world, "c")
    c.join()
    assert (a.join(), a.sync(), c.heartbeat()) == ([3], NOTHING, [{0}])
    c.heartbeat(owns={0})
    assert (a.heartbeat(), a.join(), a.sync()) == (REJOIN, [3], [{1}])


def test_an_upgrade_waits_for_a_cooperative_member_that_is_still_revoking(world):
    a, c = Classic(world, "a"), Consumer(world, "c")
    a.join(owns={0, 1})
    a.sync({a: {0}})
    assert (c.join(), a.sync()) == (NOTHING, [{0}])
    a.join(owns={0})
    assert c.heartbeat() == [{1}]


def test_an_upgrade_gives_a_disputed_partition_to_one_member(world):
    a, b = joined_pair(world)
    a.sync({a: {0, 1}, b: {1}})
    Consumer(world, "c").join()
    assert (a.sync(), b.sync()) == ([{0, 1}], NOTHING)


def test_an_outdated_claim_does_not_release_the_partition_of_another_member(world):
    a, b = stable_pair(world, owns={0, 1})
    c = Consumer(world, "c")
    c.join()
    b.leave()
    a.join(owns={0}, topics=[])
    assert (a.sync(), c.heartbeat()) == (NOTHING, [{1}])


@pytest.mark.parametrize(
    ("kind", "assignment"),
    [
        ("connect", b""),
        ("consumer", b"?"),
        ("consumer", pack(ConsumerProtocolAssignment([], b"x"))),
    ],
)
def test_a_group_whose_owners_cannot_be_known_is_not_upgraded(world, kind, assignment):
    a = Classic(world, "a")
    a.join(protocol_type=kind)
    world.sync(a.id, 1, {a.id: assignment}, lambda response: None)
    assert (Consumer(world, "c").join(), a.heartbeat()) == (["GROUP_ID_NOT_FOUND"], OK)


def test_an_upgrade_that_the_log_refuses_leaves_the_rebalance_running(world):
    a, b = stable_pair(world)
    joined = a.join()
    world.partition.refuses = True
    assert Consumer(world, "c").join() == UNAVAILABLE
    assert b.join() == joined == [3]


def test_the_classic_group_does_not_finish_its_rebalance_after_an_upgrade(world):
    a, b = stable_pair(world)
    joined = a.join()
    Consumer(world, "c").join()
    world.pass_time(REBALANCE_MS)
    assert (joined, b.sync()) == (REJOIN, [{1}])


def test_a_classic_member_that_does_not_revoke_is_fenced_and_cannot_keep_its_partitions(world):
    a, c = mixed_pair(world)
    a.join(owns={0, 1})
    a.sync()
    world.pass_time(REBALANCE_MS)
    assert c.heartbeat() == [{0, 1}]
    assert a.commit({0: 1}) == a.heartbeat() == a.join(owns={0}) == UNKNOWN


@pytest.mark.parametrize("sign_of_life", [Classic.heartbeat, Classic.sync, Classic.join])
def test_a_classic_member_keeps_its_own_session_timeout(sign_of_life):
    world = new_world(group_consumer_session_timeout_ms="5000")
    a, c = mixed_pair(world)
    a.join()
    a.sync()
    for _ in range(3):
        world.pass_time(3000)
        c.heartbeat()
    sign_of_life(a)
    world.pass_time(3000)
    assert c.heartbeat() == [{1}]


def test_a_silent_classic_member_is_expelled_after_an_upgrade(world):
    _, c = mixed_pair(world)
    world.pass_time(SESSION_MS - 1)
    assert c.heartbeat() == NOTHING
    world.pass_time(1)
    assert c.heartbeat() == [{0, 1}]


def test_a_classic_request_cannot_act_for_a_member_of_the_other_protocol(world):
    a, c = mixed_pair(world)
    a.id, a.epoch = c.id, c.epoch
    assert a.sync() == a.heartbeat() == a.join() == UNKNOWN


@pytest.mark.parametrize("kind", [Classic, Consumer])
def test_a_restarted_static_member_fences_its_classic_predecessor(world, kind):
    old, _ = mixed_pair(world, instance="i")
    assert kind(world, "new", instance="i").join() == ([2] if kind is Classic else [{0}])
    assert old.heartbeat() == old.sync() == old.join() == old.leave() == ["FENCED_INSTANCE_ID"]


def test_a_static_member_that_returns_to_the_classic_protocol_waits_for_the_owners(world):
    a, b = stable_pair(world)
    old = Consumer(world, "c", instance="i")
    old.join()
    joined = Classic(world, "c", "i").join()
    assert (joined, old.heartbeat()) == ([], UNKNOWN)
    assert a.join() == b.join() == joined == [3]


def test_a_group_is_not_downgraded_while_another_member_needs_the_consumer_protocol(world):
    _, c = mixed_pair(world)
    d = Consumer(world, "d")
    d.join()
    d.leave()
    assert c.heartbeat() == NOTHING


def test_after_a_downgrade_each_members_epoch_is_valid_until_the_next_generation(world):
    a, b = downgraded_pair(world)
    assert a.heartbeat() == b.heartbeat() == REJOIN
    assert a.commit({0: 5}) == b.commit({1: 5}) == OK
    assert a.at(2).commit({0: 1}) == b.at(1).commit({1: 1}) == b.at(4).commit({1: 1}) == ILLEGAL
    assert a.join() == b.join() == [4]
    a.sync({a: {1}, b: {0}})
    assert a.at(3).commit({0: 1}) == b.at(2).commit({1: 1}) == ILLEGAL


def test_a_downgrade_does_not_shorten_a_classic_members_session():
    world = new_world(group_consumer_session_timeout_ms="5000")
    a, _ = downgraded_pair(world)
    world.pass_time(5000)
    assert a.commit({0: 5}) == OK


def test_a_tombstone_of_the_other_protocol_does_not_delete_the_group(world):
    a, _ = mixed_pair(world)
    world.shard.write([GroupRecord(GroupMetadataKey(GROUP), None)], world.now)
    world.fail_over()
    assert a.sync() == [{0, 1}]


def test_a_second_upgrade_keeps_each_members_epoch(world):
    a, b = downgraded_pair(world)
    Consumer(world, "d").join()
    assert (a.sync(), b.sync()) == ([{0}], [{1}])


def test_a_downgrade_remembers_a_partition_that_is_being_revoked(world):
    a, c = mixed_pair(world)
    a.join(owns={0, 1})
    c.leave()
    world.fail_over()
    assert a.sync() == [{0, 1}]


def test_a_new_coordinator_still_knows_the_member_that_caused_a_downgrade(world):
    a, _ = downgraded_pair(world)
    world.fail_over()
    assert (a.sync(), len(world.shard.describe(GROUP).members)) == ([{0}], 3)


def test_the_consumer_group_expels_nobody_after_a_downgrade(world):
    a, c = mixed_pair(world)
    c.leave()
    a.join()
    a.sync({a: {0, 1}})
    for _ in range(2):
        world.pass_time(SESSION_MS - 1)
        assert (c.heartbeat(), a.heartbeat()) == (UNKNOWN, OK)


def test_a_downgrade_that_the_log_refuses_is_not_acknowledged(world):
    _, c = mixed_pair(world)
    world.partition.refuses = True
    assert c.leave() == UNAVAILABLE


def test_removing_several_members_across_a_downgrade_keeps_the_other_owners(world):
    a, b = stable_pair(world)
    Consumer(world, "c").join()
    leaving = [MemberIdentity("c"), MemberIdentity(b.id)]
    assert ask(world, lambda shard: shard.member_group(GROUP).leave(leaving, world.now)) == [[0, 0]]
    assert (a.heartbeat(), b.heartbeat()) == (REJOIN, UNKNOWN)


def test_an_empty_group_keeps_its_offsets_in_both_directions(world):
    Client(world).commit({0: 5})
    for member in Consumer(world, "c"), Classic(world, "a"), Consumer(world, "d"):
        member.join()
        world.check_replay()
        assert member.fetch() == [{0: 5}]
        member.leave()
