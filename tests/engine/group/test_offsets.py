"""An acknowledged offset stays until it is replaced, deleted or expired, and no other is seen."""

import pytest

from minikafka.engine.group.records import GroupMetadataKey, GroupMetadataValue, GroupRecord
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.offset_fetch import OffsetFetchRequestGroup
from minikafka.wire.types import ZERO_UUID
from tests.engine.group.members import (
    ILLEGAL,
    OK,
    UNAVAILABLE,
    UNKNOWN,
    Classic,
    Client,
    Consumer,
    ask,
    new_world,
    stable_pair,
)
from tests.engine.group.world import GROUP

UNSTABLE = "UNSTABLE_OFFSET_COMMIT"
RETENTION_MS, LONG_MS = 60_000, 600_000


@pytest.fixture
def world():
    return new_world(
        offsets_retention_minutes="1",
        offsets_retention_check_interval_ms="10000",
        group_consumer_session_timeout_ms=str(LONG_MS),
        group_consumer_max_session_timeout_ms=str(LONG_MS),
    )


@pytest.fixture
def client(world):
    return Client(world)


def assert_stored(client, offsets, **options):
    """This coordinator and the next one both return these offsets."""
    assert client.fetch(**options) == [offsets]
    client.world.fail_over()
    client.world.pass_time(1)
    assert client.fetch(**options) == [offsets]


def end_transaction(world, is_commit, producer_id=7):
    world.write_marker(producer_id, is_commit)
    world.groups.on_marker(0, producer_id, is_commit)


def fill_a_slice(world):
    """Write so much that the following records are loaded in a later turn."""
    for _ in range(2):
        Client(world, group="filler").commit({0: 0}, metadata="x" * 20_000)


def classic_reader(world, **fields):
    member = Classic(world, "a")
    member.join(session_ms=LONG_MS, rebalance_ms=LONG_MS, **fields)
    member.sync()
    return member


def consumer_reader(world, **fields):
    member = Consumer(world, "a")
    member.join(**fields)
    return member


def regex_reader(world):
    return consumer_reader(world, subscribed_topic_names=[], subscribed_topic_regex="t.*")


all_readers = pytest.mark.parametrize("reader", [classic_reader, consumer_reader, regex_reader])


# --- commits ---
def test_a_commit_is_acknowledged_only_when_it_is_replicated(world, client):
    world.partition.is_late = True
    kept = client.commit({0: 5})
    assert kept == []
    world.commit()
    lost = client.commit({0: 9})
    world.fail_over()
    assert (kept, lost, client.fetch()) == (OK, ["NOT_COORDINATOR"], [{0: 5}])


def test_a_commit_that_the_log_refuses_fails(world, client):
    world.partition.refuses = True
    assert client.commit({0: 5}) == client.commit_in_transaction({0: 5}) == UNAVAILABLE
    assert client.fetch(stable=True) == [{}]


@pytest.mark.parametrize("error", [OSError, RuntimeError])
def test_a_commit_whose_write_crashes_is_not_acknowledged(world, client, error):
    def append(*arguments, **options):
        raise error

    world.partition.append = append
    committed = client.queue_commit({0: 5})
    with pytest.raises(error):
        world.pass_time(0)
    assert (committed, client.fetch()) == ([], [{}])


def test_the_last_commit_of_a_turn_wins_and_each_is_written_once(world, client):
    other = Client(world, group="other")
    first = client.queue_commit({0: 9, 1: 6})
    assert client.queue_commit({0: 5}) == other.commit({0: 1}) == first == OK
    other.commit({1: 2})
    assert world.partition.log.log_end_offset == 5
    assert_stored(client, {0: 5, 1: 6})
    assert_stored(other, {0: 1, 1: 2})


def test_a_zombies_commit_neither_joins_nor_reorders_the_others_of_its_turn(world):
    a, _ = stable_pair(world)
    commits = a.queue_commit({0: 5}), a.at(1).queue_commit({1: 1}), a.commit({0: 6})
    assert commits == (OK, ILLEGAL, OK)
    assert_stored(a, {0: 6})


def test_a_queued_commit_fails_if_its_member_or_its_coordinator_has_gone(world):
    a, b = stable_pair(world)
    of_a = a.queue_commit({0: 5})
    a.leave()
    world.pass_time(0)
    of_b = b.queue_commit({1: 5})
    world.groups.resign(0, world.now)
    world.pass_time(0)
    assert of_a == UNKNOWN
    assert of_b == b.fetch() == ["NOT_COORDINATOR"]


@pytest.mark.parametrize("generation", [0, 3])
def test_a_member_of_a_deleted_group_cannot_commit(world, generation):
    zombie = Client(world, "a", generation)
    assert zombie.commit({0: 1}) == ["GROUP_ID_NOT_FOUND"]
    assert zombie.commit_in_transaction({0: 1}) == ILLEGAL


def test_an_offset_keeps_the_leader_epoch_that_reveals_a_truncation(world, client):
    client.commit({0: 5}, leader_epoch=3, metadata="m")
    world.fail_over()
    request = OffsetFetchRequestGroup(GROUP, topics=None)
    [found] = world.shard.fetch(request, False).topics[0].partitions
    assert (found.committed_offset, found.committed_leader_epoch, found.metadata) == (5, 3, "m")


# --- reads ---
def test_a_read_does_not_see_a_later_commit_that_may_be_lost(world, client):
    world.partition.is_late = True
    client.commit({0: 5})
    first = client.fetch()
    client.commit({0: 9})
    second = client.fetch()
    world.partition.high_watermark = 1
    world.groups.advance(world.partition, world.now)
    world.fail_over()
    assert (first, second) == ([{0: 5}], ["NOT_COORDINATOR"])


def test_while_replication_stalls_a_read_gets_exactly_the_replicated_offsets(world, client):
    fill_a_slice(world)
    world.partition.is_late = True
    for offset in 5, 7:
        client.commit({0: offset})
        world.commit()
        client.commit({0: offset + 1})
        fetched, stable = client.fetch(), client.fetch(stable=True)
        world.pass_time(201)
        assert (fetched, stable) == ([{0: offset}], [])


def test_a_new_leader_does_not_read_at_its_outdated_high_watermark(world, client):
    client.commit({0: 5})
    client.commit({0: 9})
    world.partition.is_late = True
    world.partition.high_watermark = 1
    world.partition.become_leader(world.partition.image._replace(leader_epoch=1), world.now)
    world.start()
    fetched = client.fetch()
    world.pass_time(1000)
    world.commit()
    assert fetched == [{0: 9}]


def test_a_slow_read_fails_if_the_broker_stops_leading(world, client):
    client.commit({0: 5})
    world.partition.is_late = True
    client.commit({0: 9})
    fetched = client.fetch()
    world.pass_time(200)
    world.partition.become_follower(world.partition.image)
    world.groups.resign(0, world.now)
    world.pass_time(1)
    assert fetched == ["NOT_COORDINATOR"]


def test_a_half_loaded_coordinator_serves_nobody(world, client):
    client.commit({0: 5})
    fill_a_slice(world)
    client.commit({0: 9})
    world.fail_over()
    assert client.fetch() == client.commit({0: 1}) == ["COORDINATOR_LOAD_IN_PROGRESS"]
    world.pass_time(1)
    assert client.fetch() == [{0: 9}]


# --- transactions ---
@pytest.mark.parametrize("producer_id", [0, 7])
@pytest.mark.parametrize(("is_commit", "offsets"), [(True, {0: 9, 1: 9}), (False, {0: 5})])
def test_offsets_in_a_transaction_count_only_if_it_commits(client, producer_id, is_commit, offsets):
    client.commit({0: 5})
    for partition in 0, 1:
        assert client.commit_in_transaction({partition: 9}, (producer_id, 0)) == OK
    assert_stored(client, {0: UNSTABLE, 1: UNSTABLE}, stable=True)
    assert client.fetch() == [{0: 5}]
    end_transaction(client.world, is_commit, producer_id)
    assert_stored(client, offsets, stable=True)


def test_a_marker_ends_only_its_own_transaction_but_in_every_group(world, client):
    other = Client(world, group="other")
    client.commit_in_transaction({0: 5})
    other.commit_in_transaction({0: 6})
    client.commit_in_transaction({1: 7}, producer=(8, 0))
    assert client.fetch(stable=True) == [{0: UNSTABLE, 1: UNSTABLE}]
    end_transaction(world, True)
    assert_stored(client, {0: 5, 1: UNSTABLE}, stable=True)
    assert_stored(other, {0: 6}, stable=True)


def test_a_marker_in_another_partition_ends_nothing_here(world, client):
    client.commit_in_transaction({0: 5})
    world.groups.on_marker(1, 7, True)
    assert client.fetch(stable=True) == [{0: UNSTABLE}]


def test_the_next_transaction_does_not_commit_aborted_offsets(world, client):
    client.commit_in_transaction({0: 5})
    end_transaction(world, False)
    client.commit_in_transaction({1: 6})
    end_transaction(world, True)
    assert_stored(client, {1: 6})


@pytest.mark.parametrize(("earlier", "later"), [(5, 9), (9, 5)])
def test_a_late_marker_does_not_undo_a_later_commit(world, client, earlier, later):
    client.commit_in_transaction({0: earlier, 1: earlier})
    client.commit({0: later})
    client.commit_in_transaction({1: later}, producer=(8, 0))
    end_transaction(world, True, producer_id=8)
    end_transaction(world, True)
    assert_stored(client, {0: later, 1: later})


def test_a_marker_that_arrives_during_loading_does_not_end_an_earlier_transaction(world, client):
    client.commit_in_transaction({0: 5})
    fill_a_slice(world)
    end_transaction(world, False)
    client.commit_in_transaction({1: 6})
    world.fail_over()
    end_transaction(world, True)
    world.pass_time(1)
    assert client.fetch(stable=True) == [{1: 6}]


def test_a_fenced_producer_cannot_commit_offsets(client):
    client.commit_in_transaction({0: 9}, producer=(7, 3))
    assert client.commit_in_transaction({0: 5}, producer=(7, 2)) == ["INVALID_PRODUCER_EPOCH"]


def test_the_log_knows_which_offsets_are_undecided(world, client):
    """Otherwise, compaction could replace a committed offset with one that is aborted later."""
    client.commit({0: 5})
    client.commit_in_transaction({0: 9})
    assert world.partition.last_stable_offset == 1


# --- deletion ---
def delete_offsets(world, *partitions):
    return ask(world, lambda shard: shard.delete_offsets(GROUP, partitions, world.now))


def delete_group(world):
    return ask(world, lambda shard: shard.delete(GROUP, world.now))


@all_readers
def test_offsets_in_use_cannot_be_deleted(world, client, reader):
    reader(world).commit({0: 5})
    assert delete_group(world) == ["NON_EMPTY_GROUP"]
    assert delete_offsets(world, ("t", 0)) == [[ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC]]
    assert_stored(client, {0: 5})


@pytest.mark.parametrize("fields", [{"protocol_type": "connect"}, {"metadata": b"?"}])
def test_members_with_unknown_subscriptions_keep_all_offsets(world, client, fields):
    classic_reader(world, **fields).commit({0: 5})
    delete_offsets(world, ("t", 0))
    world.pass_time(RETENTION_MS)
    assert_stored(client, {0: 5})


def test_deleting_one_offset_keeps_the_others(world, client):
    client.commit({0: 5, 1: 6})
    client.commit_in_transaction({0: 8, 1: 9})
    delete_offsets(world, ("t", 0))
    assert_stored(client, {1: 6})
    end_transaction(world, True)
    assert_stored(client, {1: 9})


@all_readers
def test_a_deleted_group_leaves_nothing_to_its_successor(world, client, reader):
    other = Client(world, group="other")
    other.commit({0: 1})
    reader(world).leave()
    client.commit({0: 5})
    client.commit_in_transaction({1: 6})
    assert delete_group(world) == OK
    assert [each.group_id for each in world.shard.listed()] == ["other"]
    end_transaction(world, True)
    assert_stored(client, {})
    assert other.fetch() == [{0: 1}]


@pytest.mark.parametrize("is_loading", [False, True])
def test_a_deleted_topic_takes_only_its_own_offsets_with_it(world, client, is_loading):
    world.set_topic("u", 1)
    fill_a_slice(world)
    client.commit({0: 5}, topic_id=ZERO_UUID)  # an old format, without the topic's id
    client.commit({0: 6}, topic="u", topic_id=ZERO_UUID)
    undecided = Client(world, group="undecided")
    undecided.commit_in_transaction({0: 7})
    if is_loading:
        world.fail_over()
    world.groups.on_topics_deleted(["t"], world.now)
    world.pass_time(1)
    assert client.fetch() == undecided.fetch(stable=True) == [{}]
    assert_stored(client, {0: 6}, topic="u")


def test_a_recreated_topic_inherits_no_offset_even_without_a_tombstone(world, client):
    client.commit({0: 5})
    world.set_topic("t", 0)
    world.set_topic("t", 2)
    assert_stored(client, {})


# --- expiry ---
@pytest.mark.parametrize("is_consumer_group", [False, True])
def test_each_unused_offset_is_kept_for_the_whole_retention_time(world, client, is_consumer_group):
    if is_consumer_group:
        consumer_reader(world).leave()
    client.commit({0: 5})
    world.pass_time(1)
    client.commit({1: 6})
    world.pass_time(RETENTION_MS)
    assert client.fetch() == [{1: 6}]
    world.pass_time(10_000)
    assert_stored(client, {})


@all_readers
def test_only_offsets_without_a_subscriber_expire(world, client, reader):
    world.set_topic("u", 1)
    client.commit({0: 5})
    client.commit({0: 6}, topic="u")
    reader(world)
    world.pass_time(RETENTION_MS)
    assert client.fetch("u") == [{}]
    assert_stored(client, {0: 5})


def test_the_subscription_of_any_member_keeps_an_offset(world, client):
    a, b = stable_pair(world)
    a.join(topics=["u"], session_ms=LONG_MS)
    b.join(session_ms=LONG_MS)
    a.sync()
    b.sync()
    b.commit({0: 5})
    world.pass_time(RETENTION_MS)
    assert_stored(client, {0: 5})


@pytest.mark.parametrize("reader", [consumer_reader, regex_reader])
def test_a_shared_subscription_outlives_one_of_its_members(world, client, reader):
    reader(world).commit({0: 5})
    other = Consumer(world, "b")
    other.join(subscribed_topic_regex="t.*")
    other.leave()
    world.pass_time(RETENTION_MS)
    assert_stored(client, {0: 5})


def test_a_group_record_without_a_time_does_not_expire_a_fresh_offset(world, client):
    client.commit({0: 5})
    value = GroupMetadataValue("consumer", 1, None, None, current_state_timestamp=-1)
    world.shard.write([GroupRecord(GroupMetadataKey(GROUP), value)], world.now)
    assert_stored(client, {0: 5})


def test_a_group_does_not_expire_while_its_first_offset_is_undecided(world, client):
    client.commit_in_transaction({0: 5})
    world.pass_time(RETENTION_MS)
    assert [each.group_id for each in world.shard.listed()] == [GROUP]
    end_transaction(world, True)
    assert client.fetch() == [{0: 5}]


def test_nothing_expires_or_is_deleted_during_a_rebalance(world, client):
    client.commit({0: 5})
    Classic(world, "a").join(topics=["u"], session_ms=LONG_MS, rebalance_ms=LONG_MS)
    world.pass_time(RETENTION_MS)
    assert (delete_group(world), client.fetch()) == (["NON_EMPTY_GROUP"], [{0: 5}])


def test_retention_begins_when_the_last_classic_member_leaves(world, client):
    member = classic_reader(world)
    member.commit({0: 5})
    world.pass_time(RETENTION_MS)
    member.leave()
    world.pass_time(RETENTION_MS - 2)
    assert_stored(client, {0: 5})
    world.pass_time(10_000)
    assert client.fetch() == [{}]


@all_readers
def test_a_group_with_members_does_not_expire(world, reader):
    member = reader(world)
    world.pass_time(RETENTION_MS)
    assert member.commit({0: 5}) == OK


def test_an_offset_does_not_expire_while_a_transaction_replaces_it(world, client):
    client.commit({0: 5})
    client.commit_in_transaction({0: 9})
    world.pass_time(RETENTION_MS)
    end_transaction(world, True)
    assert client.fetch() == [{0: 9}]


def test_an_offset_with_its_own_expiry_time_outlives_the_retention_time(world, client):
    client.commit({0: 5}, expire_timestamp=world.now // MS + LONG_MS)
    world.pass_time(RETENTION_MS)
    assert_stored(client, {0: 5})


def test_a_clock_that_runs_ahead_expires_nothing_early(world, client):
    client.commit({0: 5})
    world.groups.clock_lead_us = lambda: 1000 * MS
    world.pass_time(RETENTION_MS)
    assert client.fetch() == [{0: 5}]


def test_an_earlier_coordinator_does_not_expire_its_successors_offsets(world, client):
    client.commit({0: 5})
    world.groups.resign(0, world.now)
    world.groups.lead([world.partition], 1, world.now)
    world.pass_time(RETENTION_MS - 1)
    client.commit({0: 9})
    world.pass_time(1)
    assert_stored(client, {0: 9})
