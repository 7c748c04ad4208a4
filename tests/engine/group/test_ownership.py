"""In the consumer protocol, a partition gets a new owner only after the old one has let it go."""

import pytest

from minikafka.engine.group.consumer_records import CurrentKey
from minikafka.engine.group.records import GroupRecord
from tests.engine.group.members import (
    ILLEGAL,
    OK,
    REBALANCE_MS,
    SESSION_MS,
    UNAVAILABLE,
    UNKNOWN,
    Client,
    Consumer,
    new_world,
)

FENCED, STALE = ["FENCED_MEMBER_EPOCH"], ["STALE_MEMBER_EPOCH"]
NOTHING = [set()]


@pytest.fixture(params=["one coordinator", "a new coordinator for each heartbeat"])
def world(request):
    world = new_world()
    heartbeat = world.consumer_heartbeat

    def heartbeat_and_fail_over(*arguments, **fields):
        heartbeat(*arguments, **fields)
        world.fail_over()

    if request.param != "one coordinator":
        world.consumer_heartbeat = heartbeat_and_fail_over
    yield world
    world.check_replay()


def revoking_pair(world, instance=None):
    """Member a, in epoch 2, has been told to give up partition 1. Member b waits in epoch 3."""
    a, b = Consumer(world, "a", instance=instance), Consumer(world, "b")
    assert (a.join(), b.join(), a.heartbeat()) == ([{0, 1}], NOTHING, [{0}])
    assert (a.epoch, b.epoch) == (2, 3)
    return a, b


def settled_pair(world, instance=None):
    a, b = revoking_pair(world, instance)
    assert (a.heartbeat(owns={0}), b.heartbeat()) == ([{0}], [{1}])
    return a, b


def test_a_partition_moves_only_when_its_owner_reports_that_it_has_let_go(world):
    a, b = revoking_pair(world)
    for owns in None, {0, 1}, {1}:
        assert (a.heartbeat(owns), a.epoch, b.heartbeat()) == ([{0}], 2, NOTHING)
    assert (a.heartbeat(owns={0}), a.epoch, b.heartbeat()) == ([{0}], 3, [{1}])


def test_letting_go_of_one_partition_does_not_release_another(world):
    world.set_topic("t", 4)
    a, b = Consumer(world, "a"), Consumer(world, "b")
    a.join()
    b.join()
    assert a.heartbeat(owns={0, 1, 2, 3}) == a.heartbeat(owns={0, 1, 2}) == [{0, 1}]
    assert b.heartbeat() == NOTHING


def test_a_newer_target_does_not_end_a_revocation(world):
    a, b = revoking_pair(world)
    b.leave()
    c = Consumer(world, "c")
    assert (c.join(), a.heartbeat(), c.heartbeat()) == (NOTHING, [{0}], NOTHING)
    c.leave()
    assert (a.heartbeat(), a.heartbeat(owns={0})) == ([{0}], [{0, 1}])


def test_a_member_can_commit_a_partition_until_it_lets_go(world):
    a, b = revoking_pair(world)
    assert a.commit({1: 5}) == OK
    a.heartbeat(owns={0})
    late = a.at(2)
    assert late.commit({1: 3}) == late.commit({0: 3, 1: 3}) == STALE
    assert late.commit_in_transaction({0: 3, 1: 3}) == ILLEGAL
    assert late.commit({0: 4}) == OK
    assert b.fetch(stable=True) == [{0: 4, 1: 5}]
    assert late.commit_in_transaction({0: 6}) == OK


def test_a_commit_from_an_earlier_ownership_cannot_rewind_the_offset(world):
    a, b = settled_pair(world)
    b.commit({1: 9})
    b.leave()
    assert (a.heartbeat(), a.epoch) == ([{0, 1}], 4)
    assert a.at(2).commit({1: 5}) == a.at(3).commit({1: 5}) == STALE
    assert a.fetch() == [{1: 9}]


def test_a_commit_in_flight_stays_valid_while_its_partition_is_being_revoked(world):
    a = Consumer(world, "a")
    a.join()
    a.heartbeat(subscribed_topic_names=["t", "missing"])
    Consumer(world, "b").join()
    assert (a.heartbeat(), a.epoch) == ([{0}], 3)
    assert a.at(2).commit({1: 5}) == OK


@pytest.mark.parametrize("epoch", [1, 4])
def test_a_request_with_a_wrong_epoch_is_refused(world, epoch):
    a = settled_pair(world)[0].at(epoch)
    assert a.heartbeat(owns={0}) == FENCED
    assert a.commit({0: 1}) == a.fetch() == a.at(-1).fetch() == STALE


def test_the_previous_epoch_is_accepted_only_from_a_member_that_reads_nothing_else(world):
    a = settled_pair(world)[0].at(2)
    assert a.heartbeat() == a.heartbeat(owns={0, 1}) == FENCED
    assert (a.heartbeat(owns={0}), a.epoch) == ([{0}], 3)


def test_a_fenced_heartbeat_releases_nothing(world):
    a, b = revoking_pair(world)
    assert a.at(1).heartbeat(owns=(), subscribed_topic_names=[]) == FENCED
    assert (a.heartbeat(), b.heartbeat(), b.epoch) == ([{0}], NOTHING, 3)


def test_a_lost_assignment_is_sent_again(world):
    a, b = settled_pair(world)
    b.leave()
    a.at(a.epoch).heartbeat()  # a does not see this response
    assert a.heartbeat(owns={0}) == [{0, 1}]
    b.join()
    a.at(a.epoch).heartbeat()
    assert a.heartbeat(owns={0, 1}, rebalance_timeout_ms=REBALANCE_MS) == [{0}]


def test_a_member_that_rejoins_gets_only_its_target(world):
    a, b = revoking_pair(world)
    assert (a.join(), a.epoch, b.heartbeat()) == ([{0}], 3, [{1}])


def test_only_members_can_commit(world):
    a, b = settled_pair(world)
    a.leave()
    assert a.commit({0: 1}) == a.commit_in_transaction({0: 1}) == UNKNOWN
    assert a.heartbeat() == a.fetch() == Client(world, epoch=0).fetch() == UNKNOWN
    assert Client(world).commit({0: 1}) == UNKNOWN
    assert b.commit({1: 1}, knows_epochs=False) == ["UNSUPPORTED_VERSION"]
    assert (b.heartbeat(), Client(world).fetch()) == ([{0, 1}], [{}])


def test_a_member_cannot_join_while_it_still_reads_partitions():
    a = Consumer(new_world(), "a", epoch=0)
    fields = {"subscribed_topic_names": ["t"], "rebalance_timeout_ms": REBALANCE_MS}
    assert a.heartbeat(owns={0}, **fields) == a.heartbeat(**fields) == ["INVALID_REQUEST"]


def test_a_partly_compacted_log_does_not_free_a_partition_that_has_moved(world):
    a, b = settled_pair(world)
    members = world.shard.group("g").members
    old, new = members["a"].current, members["b"].current
    a_owned_both = old._replace(assigned={**old.assigned, **new.assigned})
    # The cleaner has removed the record in which a let go, but not an older one.
    for member, current in ("a", a_owned_both), ("b", new), ("a", old):
        world.shard.write([GroupRecord(CurrentKey("g", member), current.to_value())], world.now)
    world.fail_over()
    b.heartbeat(subscribed_topic_names=[])
    assert a.heartbeat() == [{0}]


@pytest.mark.parametrize("assignor", ["uniform", "range"])
def test_each_new_partition_gets_one_owner(world, assignor):
    a, b = settled_pair(world)
    world.set_topic("t", 5)
    for member in a, b, a, b, a:
        member.heartbeat(member.assigned, server_assignor=assignor)
    assert sorted([*a.assigned, *b.assigned]) == [0, 1, 2, 3, 4]


def test_a_topic_that_grows_is_read_to_its_last_partition(world):
    a = Consumer(world, "a")
    a.join()
    world.set_topic("t", 3)
    assert a.heartbeat() == [{0, 1, 2}]


def test_members_that_bring_no_id_do_not_share_one(world):
    assert (Consumer(world).join(), Consumer(world).join()) == ([{0, 1}], NOTHING)


def test_a_record_from_before_kafka_4_3_allows_no_commit_from_an_earlier_epoch(world):
    _, b = settled_pair(world)
    value = world.shard.group("g").members["b"].current.to_value()
    value.assigned_partitions[0].assignment_epochs = None
    world.shard.write([GroupRecord(CurrentKey("g", "b"), value)], world.now)
    assert (b.at(2).commit({1: 1}), b.commit({1: 5})) == (STALE, OK)


def test_a_recreated_topic_is_revoked_and_assigned_anew(world):
    a = Consumer(world, "a")
    a.join()
    world.set_topic("t", 0)
    world.set_topic("t", 2)
    assert (a.heartbeat(), a.heartbeat(owns=())) == (NOTHING, [{0, 1}])


def test_a_member_enters_an_epoch_only_when_its_targets_are_known():
    world = new_world(group_consumer_assignment_interval_ms="1000")
    a, b = Consumer(world, "a"), Consumer(world, "b")
    assert (a.join(), b.join(), a.heartbeat()) == ([{0, 1}], NOTHING, [{0, 1}])
    assert a.epoch == b.epoch == 2
    assert a.heartbeat(subscribed_topic_names=[]) == NOTHING
    world.pass_time(1000)
    assert b.heartbeat() == NOTHING
    a.heartbeat(owns=())
    assert b.heartbeat() == [{0, 1}]


def test_nobody_gets_a_partition_before_that_is_replicated():
    world = new_world()
    a, b = revoking_pair(world)
    a.heartbeat(owns={0})
    world.partition.refuses = True
    assert b.heartbeat() == b.heartbeat() == UNAVAILABLE
    world.partition.refuses = False
    world.partition.is_late = True
    assigned = b.heartbeat()
    assert assigned == []
    world.commit()
    assert assigned == [{1}]


# --- static members ---
def test_an_instance_id_has_one_user(world):
    old, b = settled_pair(world, instance="i")
    new = Consumer(world, "new", instance="i")
    assert new.join() == ["UNRELEASED_INSTANCE_ID"]
    old.leave()
    assert old.heartbeat(owns={0}) == old.at(2).heartbeat(owns={0}) == FENCED
    assert (b.heartbeat(), new.join(), new.epoch) == ([{1}], [{0}], 3)
    assert old.commit({0: 1}) == UNKNOWN
    b.instance = "i"
    assert old.heartbeat() == old.leave() == b.heartbeat() == ["FENCED_INSTANCE_ID"]


def test_a_static_member_that_stops_releases_only_what_it_was_revoking(world):
    old, b = revoking_pair(world, instance="i")
    old.leave()
    assert (b.heartbeat(), Consumer(world, "new", instance="i").join()) == ([{1}], [{0}])


def test_a_restarted_static_member_still_waits_for_the_owner_of_its_target(world):
    Consumer(world, "a").join()
    old = Consumer(world, "old", instance="i")
    old.join()
    old.leave()
    assert Consumer(world, "new", instance="i").join() == NOTHING


# --- time ---
@pytest.mark.parametrize("fails_over", [False, True])
@pytest.mark.parametrize(
    ("pair", "timeout_ms"), [(revoking_pair, REBALANCE_MS), (settled_pair, SESSION_MS)]
)
def test_an_owner_is_fenced_exactly_at_its_timeout(pair, timeout_ms, fails_over):
    world = new_world()
    a, b = pair(world)
    before = b.heartbeat()
    if fails_over:
        world.pass_time(1000)
        world.fail_over()
    world.pass_time(timeout_ms - 1)
    assert b.heartbeat() == before
    world.pass_time(1)
    assert (b.heartbeat(), a.commit({0: 1})) == ([{0, 1}], UNKNOWN)


def test_the_timers_of_an_earlier_membership_expel_nobody():
    world = new_world()
    a, b = revoking_pair(world)
    a.leave()
    b.leave()
    world.pass_time(1000)
    a.join()
    world.pass_time(SESSION_MS - 1)
    assert a.heartbeat() == [{0, 1}]


def test_a_member_is_expelled_only_when_the_log_accepts_that():
    world = new_world()
    a, b = revoking_pair(world)
    world.partition.refuses = True
    world.pass_time(REBALANCE_MS)
    world.partition.refuses = False
    assert b.heartbeat() == NOTHING
    world.pass_time(1000)
    assert (b.heartbeat(), a.heartbeat()) == ([{0, 1}], UNKNOWN)


def test_a_deposed_coordinator_expels_nobody():
    world = new_world()
    a, b = revoking_pair(world)
    world.groups.resign(0, world.now)
    world.pass_time(SESSION_MS)
    world.start()
    assert (a.heartbeat(), b.heartbeat()) == ([{0}], NOTHING)
