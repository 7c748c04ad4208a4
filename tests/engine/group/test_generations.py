"""A classic group has one leader and one assignment for each generation, and fences the rest."""

import pytest

from minikafka.engine.group.classic import Client as Sender
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.sync_group import SyncGroupRequest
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
    ask,
    joined_pair,
    new_world,
    stable_pair,
)
from tests.engine.group.world import GROUP

FENCED, INCONSISTENT = ["FENCED_INSTANCE_ID"], ["INCONSISTENT_GROUP_PROTOCOL"]


@pytest.fixture
def world():
    return new_world()


def assert_refused(member, error):
    assert member.heartbeat() == member.sync({member: {0, 1}}) == error
    assert member.commit({0: 99}) == member.commit_in_transaction({0: 99}) == error
    assert Client(member.world).fetch(stable=True) == [{}]


def test_a_generation_begins_only_when_every_owner_has_rejoined(world):
    a, b = stable_pair(world)
    joined = Classic(world, "c").join()
    assert a.heartbeat() == b.heartbeat() == b.sync() == REJOIN
    assert b.join() == b.join() == joined == []
    assert a.join() == joined == [3]


def test_only_the_leader_is_asked_to_assign_and_it_sees_every_subscription(world):
    a, b = stable_pair(world)
    b.join(metadata=b"of b")
    a.join(metadata=b"of a")
    assert a.joined.leader == b.joined.leader == a.id
    seen = {each.member_id: each.metadata for each in a.joined.members}
    assert (seen, b.joined.members) == ({a.id: b"of a", b.id: b"of b"}, [])


def test_clients_with_the_same_name_are_different_members(world):
    first, second = Classic(world, "a"), Classic(world, "a")
    assert (first.join(), second.join()) == ([1], [])
    assert first.id != second.id


def test_only_the_leaders_first_assignment_counts(world):
    a, b = joined_pair(world)
    synced = b.sync({b: {0, 1}})
    assert synced == []
    assert (a.sync({a: {0}, b: {1}}), synced) == ([{0}], [{1}])
    assert a.sync({a: {0, 1}}) == [{0}]
    a.leave()
    assert synced == [{1}]


def test_a_member_that_the_leader_omits_loses_its_partitions(world):
    a, b = stable_pair(world)
    a.join()
    b.join()
    synced = b.sync()
    assert (a.sync({a: {0, 1}}), synced) == ([{0, 1}], [set()])


def test_nobody_gets_an_assignment_before_it_is_replicated(world):
    a, b = joined_pair(world)
    world.partition.is_late = True
    synced = b.sync(), a.sync({a: {0}, b: {1}}), b.sync()
    assert synced == ([], [], [])
    world.commit()
    assert synced == ([{1}], [{0}], [{1}])


def test_a_generation_is_not_announced_before_the_previous_one_is_replicated(world):
    a, b = joined_pair(world)
    world.partition.is_late = True
    a.sync({a: {0}, b: {1}})
    joined = a.join(), b.join()
    world.fail_over()
    assert joined == (["NOT_COORDINATOR"], ["NOT_COORDINATOR"])


def test_nobody_gets_an_assignment_that_the_log_refuses(world):
    a, b = joined_pair(world)
    world.partition.refuses = True
    assert b.sync() == a.sync({a: {0}, b: {1}}) == UNAVAILABLE
    assert b.sync() == REJOIN


def test_an_assignment_is_dropped_if_the_members_have_changed(world):
    a, b = joined_pair(world)
    synced = b.sync()
    Classic(world, "c").join()
    assert synced == a.sync({a: {0}, b: {1}}) == REJOIN
    a.join()
    b.join()
    a.sync({b: {0}})
    assert synced == REJOIN


@pytest.mark.parametrize("generation", [-1, 0, 1, 3])
def test_a_request_from_another_generation_is_refused(world, generation):
    a, _ = stable_pair(world)
    assert_refused(a.at(generation), ILLEGAL)


def test_an_assignment_for_an_earlier_generation_is_refused(world):
    a, b = joined_pair(world)
    synced = b.sync()
    assert (a.at(1).sync({a: {0, 1}}), synced) == (ILLEGAL, [])


def test_a_member_can_commit_before_it_rejoins_but_not_before_its_next_assignment(world):
    a, b = stable_pair(world)
    a.join()
    assert b.commit({1: 5}) == OK
    b.join()
    assert b.commit({1: 3}) == REJOIN
    assert b.commit_in_transaction({1: 6}) == OK
    assert (b.fetch(), b.fetch(stable=True)) == ([{1: 5}], [{1: "UNSTABLE_OFFSET_COMMIT"}])


def test_an_outsider_cannot_overwrite_the_offsets_of_members(world):
    stable_pair(world, static=True)
    assert Client(world).commit({0: 1}) == UNKNOWN
    assert Client(world, epoch=0).commit_in_transaction({0: 1}) == UNKNOWN
    assert Client(world, instance="a").commit_in_transaction({0: 1}) == FENCED
    assert Client(world).commit_in_transaction({0: 1}) == OK  # a producer from before KIP-447


def test_a_member_that_has_left_is_fenced_and_another_one_leads(world):
    a, b = stable_pair(world)
    assert a.leave() == OK
    assert_refused(a, UNKNOWN)
    assert a.join() == UNKNOWN
    assert (b.heartbeat(), b.join(), b.sync({b: {0, 1}})) == (REJOIN, [3], [{0, 1}])


def test_the_join_of_a_departed_member_does_not_stand_in_for_an_owners(world):
    a, b = stable_pair(world)
    c = Classic(world, "c")
    of_c, of_a = c.join(), a.join()
    c.leave()
    assert (of_c, of_a, b.heartbeat()) == (UNKNOWN, [], REJOIN)


def test_a_repeated_join_changes_nothing(world):
    a, b = joined_pair(world)
    assert a.join() == b.join() == [2]
    a.sync({a: {0}, b: {1}})
    assert (b.join(), b.sync(), a.heartbeat()) == ([2], [{1}], OK)


def test_all_members_use_the_same_assignor(world):
    a, b = stable_pair(world, protocols="sticky,range")
    b.join(protocols="range")
    assert Classic(world, "c").join(protocols="sticky") == INCONSISTENT
    assert Classic(world, "c").join(protocol_type="connect") == INCONSISTENT
    a.join(protocols="sticky,range")
    assert a.joined.protocol_name == b.joined.protocol_name == "range"
    request = SyncGroupRequest(GROUP, a.epoch, a.id, protocol_name="sticky")
    assert ask(world, lambda shard: shard.group(GROUP).sync(request, 0, None)) == INCONSISTENT


def test_a_full_group_keeps_its_owners():
    world = new_world(group_max_size="2")
    a, b = stable_pair(world)
    assert Classic(world, "c").join() == ["GROUP_MAX_SIZE_REACHED"]
    assert a.join() == b.join() == [3]


# --- time ---
@pytest.mark.parametrize(
    "sign_of_life", [Classic.heartbeat, Classic.sync, Classic.join, lambda b: b.commit({})]
)
def test_a_member_keeps_its_partitions_for_exactly_one_session(world, sign_of_life):
    a, b = stable_pair(world)
    world.pass_time(1000)
    sign_of_life(b)
    a.heartbeat()
    world.pass_time(SESSION_MS - 1)
    assert a.heartbeat() == OK
    world.pass_time(1)
    assert a.heartbeat() == REJOIN
    assert_refused(b, UNKNOWN)


@pytest.mark.parametrize("fails_over", [False, True])
def test_an_owner_has_the_longest_rebalance_timeout_to_rejoin(world, fails_over):
    a, b = stable_pair(world)
    if fails_over:
        world.fail_over()
    joined = a.join(rebalance_ms=1000)
    world.pass_time(REBALANCE_MS - 1)
    assert (joined, b.heartbeat()) == ([], REJOIN)
    world.pass_time(1)
    assert joined == [3]
    assert_refused(b.at(3), UNKNOWN)


def test_the_timer_of_an_earlier_rebalance_expels_nobody(world):
    a, b = joined_pair(world)
    world.pass_time(REBALANCE_MS - 1)
    a.sync({a: {0}, b: {1}})
    b.heartbeat()
    joined = a.join()
    world.pass_time(REBALANCE_MS - 1)
    assert b.join() == joined == [3]


def test_a_member_that_never_fetches_its_assignment_is_expelled(world):
    a, b = joined_pair(world)
    a.sync({a: {0}, b: {1}})
    world.pass_time(REBALANCE_MS)
    assert (a.heartbeat(), b.heartbeat()) == (REJOIN, UNKNOWN)


def test_a_member_is_not_expelled_while_it_waits_and_then_gets_a_whole_session(world):
    def linger(member):
        for _ in range(2):
            world.pass_time(SESSION_MS - 1)
            member.heartbeat()

    a, b = stable_pair(world, rebalance_ms=60_000)
    a.join(rebalance_ms=60_000)
    linger(b)
    b.join()
    synced = b.sync()
    linger(a)
    a.sync({a: {0}, b: {1}})
    world.pass_time(SESSION_MS - 1)
    assert (synced, b.heartbeat()) == ([{1}], OK)


def test_an_owner_without_a_rebalance_timeout_has_its_session_to_rejoin(world):
    a, b = stable_pair(world, rebalance_ms=-1)
    joined = a.join(rebalance_ms=-1)
    world.pass_time(SESSION_MS - 1)
    assert b.join() == joined == [3]


def test_later_joins_do_not_extend_a_rebalance(world):
    a, _ = stable_pair(world)
    joined = a.join()
    world.pass_time(REBALANCE_MS - 1)
    Classic(world, "c").join()
    world.pass_time(1)
    assert joined == [3]


def test_the_timers_of_a_deleted_group_do_not_overwrite_its_successor(world):
    a, b = stable_pair(world)
    a.join(session_ms=6000)
    b.join()
    a.leave()
    b.leave()
    assert ask(world, lambda shard: shard.delete(GROUP, world.now)) == OK
    assert a.heartbeat() == a.join() == UNKNOWN
    c, d = stable_pair(world, session_ms=2 * SESSION_MS)
    world.pass_time(SESSION_MS)
    assert (c.sync(), d.sync()) == ([{0}], [{1}])


def test_an_unused_member_id_expires_without_starting_a_generation(world):
    late = Classic(world, "late")
    world.join("late", "", lambda response: setattr(late, "id", response.member_id))
    world.pass_time(SESSION_MS)
    assert (late.join(), Classic(world, "a").join()) == (UNKNOWN, [1])


# --- a new coordinator ---
def test_a_new_coordinator_continues_the_last_generation(world):
    a, b = stable_pair(world)
    world.fail_over()
    assert (b.join(), a.sync(), b.sync()) == ([2], [{0}], [{1}])
    assert a.join() == []
    assert b.join() == [3]


def test_a_new_coordinator_gives_each_member_its_latest_session_timeout(world):
    a, b = stable_pair(world, session_ms=6000)
    a.join()
    b.join()
    a.sync({a: {0}, b: {1}})
    world.fail_over()
    world.pass_time(SESSION_MS - 1)
    assert a.heartbeat() == OK
    world.pass_time(1)
    assert b.heartbeat() == UNKNOWN


def test_an_empty_group_forgets_its_members_but_not_its_generation(world):
    a, b = stable_pair(world)
    a.commit({0: 5})  # a group without offsets would be deleted
    a.leave()
    b.leave()
    world.fail_over()
    assert a.commit({0: 1}) == UNKNOWN
    assert Classic(world, "c").join() == [4]


@pytest.mark.parametrize("waits_in", [Classic.sync, lambda b: b.join(topics=["u"])])
def test_a_deposed_coordinator_fails_waiting_requests_and_writes_nothing(world, waits_in):
    _, b = joined_pair(world)
    waiting, end_offset = waits_in(b), world.partition.log.log_end_offset
    world.groups.resign(0, world.now)
    world.pass_time(100 * SESSION_MS)
    assert (waiting, world.partition.log.log_end_offset) == (["NOT_COORDINATOR"], end_offset)


def test_a_deposed_coordinator_does_not_end_a_rebalance_that_waited_for_a_newcomer(world):
    a, b = stable_pair(world)
    world.join("c", "", lambda response: None)
    a.leave()
    b.leave()
    end_offset = world.partition.log.log_end_offset
    world.groups.resign(0, world.now)
    world.pass_time(SESSION_MS)
    assert world.partition.log.log_end_offset == end_offset


# --- static members ---
def test_a_restarted_static_member_fences_its_predecessor_at_every_coordinator(world):
    a, old = stable_pair(world, static=True)
    new = Classic(world, "b", "b")
    assert new.join() == [2]
    for _ in range(2):
        assert_refused(old, FENCED)
        assert old.join() == old.leave() == FENCED
        assert (a.sync(), new.sync()) == ([{0}], [{1}])
        world.fail_over()


def test_a_static_member_joins_in_one_step_so_that_two_instances_cannot_both_get_in(world):
    first = []
    world.join("a", "", first.append, instance="i")
    world.pass_time(0)
    Classic(world, "a", "i").join()
    zombie = Classic(world, "a", "i")
    zombie.id = first[0].member_id
    assert zombie.join() == FENCED


def test_a_member_cannot_use_the_instance_id_of_another(world):
    a, _ = stable_pair(world, static=True)
    a.instance = "b"
    assert_refused(a, FENCED)


def test_the_next_rebalance_waits_for_a_restarted_static_member(world):
    a, _ = stable_pair(world, static=True)
    world.pass_time(SESSION_MS - 1)
    new = Classic(world, "b", "b")
    new.join()
    joined = a.join()
    world.pass_time(1000)  # past the end of its predecessor's session
    assert joined == []
    assert new.join() == joined == [3]


def test_a_static_member_gets_no_partitions_if_the_log_refuses_its_new_id(world):
    a, _ = stable_pair(world, static=True)
    world.partition.refuses = True
    assert (Classic(world, "b", "b").join(), a.heartbeat()) == ([], REJOIN)


def test_a_static_member_that_restarts_in_a_rebalance_does_not_revive_the_old_assignment(world):
    a, old = stable_pair(world, static=True)
    a.join()
    old.join()
    synced = old.sync()
    assert Classic(world, "b", "b").join() == []
    assert (synced, a.sync({a: {1}, old: {0}})) == (FENCED, REJOIN)


def test_a_static_member_that_changes_the_assignor_causes_a_rebalance(world):
    a, _ = stable_pair(world, static=True, protocols="range,sticky")
    assert (Classic(world, "b", "b").join(protocols="sticky"), a.heartbeat()) == ([], REJOIN)


def test_a_restarted_leader_does_not_assign_again(world):
    stable_pair(world, static=True)
    new = Classic(world, "a", "a")
    new.join()
    assert (new.joined.leader, new.joined.skip_assignment) == (new.id, True)
    protocols = [JoinGroupRequestProtocol("range", b"")]
    request = JoinGroupRequest(GROUP, SESSION_MS, REBALANCE_MS, "", "a", "consumer", protocols)
    old_client = Sender("a", "/here", can_skip_assignment=False)
    [joined] = ask(world, lambda shard: shard.join(request, old_client, world.now, None))
    assert (joined.leader, joined.members) == (new.id, [])


def test_a_static_member_that_misses_a_rebalance_stays_but_cannot_lead_or_commit(world):
    a, b = stable_pair(world, static=True)
    b.join(topics=["t", "u"])
    world.pass_time(REBALANCE_MS)
    assert (b.joined.leader, len(b.joined.members)) == (b.id, 2)
    assert_refused(a, ILLEGAL)
