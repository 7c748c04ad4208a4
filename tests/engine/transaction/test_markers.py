"""A transaction is decided once, and each of its partitions gets that decision."""

import pytest

from minikafka.engine.transaction.records import Transaction
from minikafka.wire.messages.metadata_records import RemoveTopicRecord
from tests.engine.transaction.world import TIMEOUT_MS, World

both_decisions = pytest.mark.parametrize("event", ["commit", "abort"])


@both_decisions
def test_nobody_hears_of_a_decision_before_it_is_replicated(event):
    world = World()
    producer = world.begin(0)
    world.partition.is_late = True
    ended = world.end(producer, event)
    assert (ended, world.markers()) == ([], [])
    world.replicate()
    assert (ended, world.markers()) == ([(7, 1)], [(1, event, (7, 1), [0])])


def test_a_decision_is_carried_out_however_late_it_is_replicated():
    world = World()
    producer = world.begin(0)
    world.partition.is_late = True
    ended = world.end(producer, "commit")
    world.pass_time(2 * TIMEOUT_MS)
    assert (ended, world.markers()) == (["COORDINATOR_NOT_AVAILABLE"], [])
    world.replicate()
    assert world.markers() == [(1, "commit", (7, 1), [0])]


def test_a_decision_that_the_log_refuses_has_no_effect():
    world = World()
    producer = world.begin(0)
    world.partition.refuses = True
    assert world.end(producer, "commit") == ["COORDINATOR_NOT_AVAILABLE"]
    assert (world.writable(producer), world.markers()) == ([{0}], [])


@both_decisions
def test_a_new_coordinator_carries_out_a_decision_once_it_is_replicated(event):
    world = World()
    producer = world.begin(0, 1, 2)
    world.partition.is_late = True
    ended = world.end(producer, event)
    world.reload()
    assert (ended, world.markers()) == (["NOT_COORDINATOR"], [])
    world.replicate()
    assert world.markers() == [(1, event, (7, 1), [0, 2]), (2, event, (7, 1), [1])]


@pytest.mark.parametrize(("version", "epoch"), [(0, 0), (1, 0), (2, 1)])
def test_a_marker_has_all_that_a_partition_needs_to_refuse_a_late_copy(version, epoch):
    world = World()
    producer = world.begin(0)
    world.version = version
    world.end(producer, "commit")
    world.reload()
    for coordinator_epoch in 4, 5:
        [marker] = world.sent[1][0].markers
        assert (marker.producer_epoch, marker.transaction_version) == (epoch, version)
        assert marker.coordinator_epoch == coordinator_epoch
        world.disconnect(1)


def test_an_open_transaction_keeps_all_its_partitions_at_a_new_coordinator():
    world = World()
    producer = world.begin(0)
    world.add(producer, 1)
    world.reload()
    assert world.markers() == []
    world.add(producer, 2, 1)
    world.end(producer, "commit")
    assert world.markers() == [(1, "commit", (7, 1), [0, 2]), (2, "commit", (7, 1), [1])]


def test_each_topic_of_a_transaction_gets_its_marker():
    world = World()
    world.set_leaders("u", 1)
    producer = world.begin(0)
    world.ask(lambda shard: shard.add("tx", *producer, [("u", 0)], 2, world.now))
    world.reload()
    world.end(producer, "commit")
    [marker] = world.sent[1][0].markers
    assert {each.name: each.partition_indexes for each in marker.topics} == {"t": [0], "u": [0]}


def test_a_partition_counts_as_added_only_when_that_is_replicated():
    world = World()
    producer = world.begin(0)
    world.partition.is_late = True
    first, retry = world.add(producer, 1), world.add(producer, 1)
    assert first == retry == []
    world.replicate()
    assert first == retry == ["NONE"]


def test_a_partition_is_not_added_if_the_log_refuses_it():
    world = World()
    producer = world.begin(0)
    world.partition.refuses = True
    assert world.add(producer, 1) == ["COORDINATOR_NOT_AVAILABLE"]
    assert world.writable(producer) == [{0}]


@both_decisions
def test_a_transaction_is_complete_only_after_its_last_marker(event):
    world = World()
    world.end(world.begin(0, 1), event)
    world.mark(1)
    assert world.state() == f"Prepare{event.title()}"
    world.mark(2)
    assert world.state() == f"Complete{event.title()}"
    world.reload()
    assert world.markers() == []


@pytest.mark.parametrize(
    "error",
    [
        "NOT_LEADER_OR_FOLLOWER",
        "UNKNOWN_TOPIC_OR_PARTITION",
        "NOT_ENOUGH_REPLICAS",
        "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
        "REQUEST_TIMED_OUT",
        "KAFKA_STORAGE_ERROR",
        "TRANSACTION_COORDINATOR_FENCED",
    ],
)
def test_a_failed_marker_goes_to_the_current_leader_again(error):
    world = World()
    world.end(world.begin(0, 1, 2), "commit")
    world.mark(1, {(7, 2): error})
    world.mark(2)
    world.set_leaders("t", 1, 2, 3)
    world.pass_time(20)
    assert (world.state(), world.markers()) == ("PrepareCommit", [(3, "commit", (7, 1), [2])])


def test_a_marker_without_a_response_is_sent_again():
    world = World()
    world.end(world.begin(0), "commit")
    world.disconnect(1)
    world.pass_time(20)
    assert world.markers() == [(1, "commit", (7, 1), [0])]


def test_a_marker_waits_for_a_partition_without_a_leader():
    world = World()
    world.set_leaders("t", -1)
    world.end(world.begin(0), "commit")
    assert (world.state(), world.markers()) == ("PrepareCommit", [])
    world.set_leaders("t", 0)
    world.pass_time(20)
    assert world.markers() == [(0, "commit", (7, 1), [0])]


def test_a_partition_that_knows_a_later_epoch_needs_no_marker():
    world = World()
    world.end(world.begin(0), "commit")
    world.mark(1, {(7, 0): "INVALID_PRODUCER_EPOCH"})
    assert world.state() == "CompleteCommit"


@pytest.mark.parametrize("is_recreated", [False, True])
def test_a_deleted_partition_needs_no_marker(is_recreated):
    world = World()
    producer = world.begin(2)
    world.image.apply(RemoveTopicRecord(world.image.topics["t"].topic_id), world.image.offset + 1)
    if is_recreated:
        world.set_leaders("t", 1)
    world.end(producer, "commit")
    assert world.state() == "CompleteCommit"


def test_transactions_that_share_a_request_get_their_own_results():
    world = World()
    for name in "abc":
        world.end(world.begin(0, name=name), "commit", name)
    world.mark(1)
    world.mark(1, {(8, 0): "REQUEST_TIMED_OUT"})
    assert [*map(world.state, "abc")] == ["CompleteCommit", "PrepareCommit", "CompleteCommit"]


def test_a_deposed_coordinator_sends_and_writes_nothing_more():
    world = World()
    world.end(world.begin(0), "commit")
    world.end(world.begin(1, name="other"), "commit", "other")
    world.resign()
    world.mark(1)
    world.disconnect(2)
    world.pass_time(1000)
    assert (world.state(), world.markers()) == ("PrepareCommit", [])


def test_the_next_transaction_waits_for_the_markers_and_inherits_no_partition():
    world = World()
    [producer] = world.end(world.begin(0), "commit")
    first, second = world.add(producer, 1), world.add(producer, 2)
    assert first == second == []
    world.mark(1)
    assert first == second == ["NONE"]
    assert world.writable(producer) == [{1, 2}]


@both_decisions
@pytest.mark.parametrize("version", [1, 2])
def test_no_request_replaces_a_decision_whose_markers_are_missing(version, event):
    world = World(version)
    [producer] = world.end(world.begin(0), event)
    added = world.add(producer, 1)
    world.pass_time(100)
    for refused in added, world.init(), world.writable(producer), world.end(producer, event):
        assert refused == ["CONCURRENT_TRANSACTIONS"]
    assert world.state() == f"Prepare{event.title()}"


def test_a_deposed_coordinator_refuses_the_partitions_that_wait_for_markers():
    world = World()
    [producer] = world.end(world.begin(0), "commit")
    added = world.add(producer, 1)
    world.resign()
    assert added == ["NOT_COORDINATOR"]


def test_a_refused_complete_record_is_written_later():
    world = World()
    world.end(world.begin(0), "commit")
    world.partition.refuses = True
    world.mark(1)
    world.partition.refuses = False
    world.pass_time(100)
    assert world.state() == "CompleteCommit"


@pytest.mark.parametrize("version", [0, 1, 2])
@pytest.mark.parametrize(("event", "opposite"), [("commit", "abort"), ("abort", "commit")])
def test_a_decision_can_be_repeated_but_not_changed(version, event, opposite):
    world = World(version)
    producer = world.begin(0)
    ended = world.end(producer, event)
    assert world.end(producer, opposite) == ["INVALID_TXN_STATE"]
    assert world.end(producer, event) == ["CONCURRENT_TRANSACTIONS"]
    world.mark(1)
    world.reload()
    assert world.end(producer, opposite) == ["INVALID_TXN_STATE"]
    assert (world.end(producer, event), world.markers()) == (ended, [])


def test_only_idle_ids_expire():
    world = World(
        transactional_id_expiration_ms="2000",
        transaction_remove_expired_transaction_cleanup_interval_ms="1000",
    )
    [idle] = world.init()
    world.begin(0, name="open")
    world.end(world.begin(0, name="decided"), "commit", "decided")
    world.end(world.begin(1, name="completed"), "commit", "completed")
    world.init(name="restarted")
    world.pass_time(1000)
    world.mark(2)
    world.init(name="restarted")
    world.init(name="new")
    world.pass_time(1000)
    names = "tx", "open", "decided", "completed", "restarted", "new"
    assert [name for name in names if world.state(name) == "Dead"] == ["tx"]
    world.reload()
    assert world.add(idle, 0) == ["INVALID_PRODUCER_ID_MAPPING"]
    assert world.init() == [(13, 0)]


def test_a_half_loaded_coordinator_does_not_abort_a_committed_transaction():
    world = World()
    world.now += 10_000_000  # the next check for timeouts is due
    ongoing = Transaction("tx", 7, 0, TIMEOUT_MS, "Ongoing", (("t", 0),))
    filler = Transaction("x" * 20_000, 8, 0, TIMEOUT_MS)
    world.inherit([ongoing], [filler], [filler], [ongoing._replace(state="PrepareCommit", epoch=1)])
    world.pass_time(1)
    assert world.markers() == [(1, "commit", (7, 1), [0])]


def test_a_clock_that_runs_ahead_ends_nothing_early():
    world = World(
        transactional_id_expiration_ms=str(TIMEOUT_MS),
        transaction_remove_expired_transaction_cleanup_interval_ms="10000",
    )
    world.begin(0)
    world.init(name="idle")
    world.coordinator.clock_lead_us = lambda: 20_000_000
    world.pass_time(TIMEOUT_MS + 10_000)
    assert (world.state(), world.state("idle")) == ("Ongoing", "Empty")
