"""Only the latest producer of a transactional id can write, end a transaction, or recover."""

import pytest

from tests.engine.transaction.world import TIMEOUT_MS, World

LAST = 32766
FENCED, BUSY = ["PRODUCER_FENCED"], ["CONCURRENT_TRANSACTIONS"]
UNKNOWN = ["INVALID_PRODUCER_ID_MAPPING"]
both_versions = pytest.mark.parametrize("version", [1, 2])


def assert_refused(world, producer, error=FENCED):
    end_offset = world.partition.log.log_end_offset
    assert world.add(producer, 1) == world.writable(producer) == error
    assert world.end(producer, "commit") == world.end(producer, "abort") == error
    assert world.init(producer) == FENCED
    assert world.partition.log.log_end_offset == end_offset


@both_versions
def test_a_new_instance_fences_the_old_one_at_every_coordinator(version):
    world = World(version)
    assert world.init() == [(7, 0)]
    world.reload()
    assert world.init() == [(7, 1)]
    assert_refused(world, (7, 0))
    world.reload()
    world.add((7, 1), 0)
    assert_refused(world, (7, 0))


@both_versions
def test_an_id_or_epoch_that_was_never_given_out_is_refused(version):
    world = World(version)
    assert world.add((7, 0), 0) == world.end((7, 0), "abort") == UNKNOWN
    world.end(world.begin(0), "commit")
    world.mark(1)
    assert_refused(world, (7, 2))
    for stranger in (6, 0), (8, 0), (8, 1), (-1, 0), (8, LAST):
        assert_refused(world, stranger, UNKNOWN)


def test_no_epoch_is_given_out_unless_it_is_in_the_log():
    world = World()
    world.init()
    world.partition.refuses = True
    assert world.init() == world.init(name="new") == ["COORDINATOR_NOT_AVAILABLE"]


def test_a_producer_waits_until_there_is_an_id_for_it():
    world = World()
    world.producer_ids = iter(())
    assert world.init() == ["COORDINATOR_LOAD_IN_PROGRESS"]


@both_versions
def test_a_new_instance_starts_only_after_the_open_transaction_is_aborted(version):
    world = World(version)
    old = world.begin(0)
    assert world.init() == world.init() == BUSY
    assert world.markers() == [(1, "abort", (7, 1), [0])]
    assert world.sent[1][0].markers[0].transaction_version == version
    world.mark(1)
    assert world.init(old) == world.add(old, 0) == FENCED
    assert world.end(old, "commit") == (FENCED if version == 1 else ["INVALID_TXN_STATE"])
    assert world.init() == [(7, 2)]
    assert world.writable((7, 2)) == [set()]


@both_versions
def test_a_producer_can_repeat_its_recovery_until_it_has_a_successor(version):
    world = World(version)
    world.begin_at(1)
    assert world.init((7, 1)) == world.init((7, 1)) == [(7, 2)]
    assert_refused(world, (7, 0))
    assert world.init((7, 2)) == [(7, 3)]
    assert world.init() == [(7, 4)]
    assert_refused(world, (7, 2))
    assert_refused(world, (7, 3))


@both_versions
def test_a_recovery_aborts_the_open_transaction_but_a_late_copy_of_it_does_not(version):
    world = World(version)
    old = world.begin(0)
    assert world.init(old) == BUSY
    assert world.markers() == [(1, "abort", (7, 1), [0])]
    world.mark(1)
    assert world.init(old) == [(7, 1)]
    world.add((7, 1), 0)
    assert_refused(world, old)


def test_a_producer_can_recover_after_it_has_missed_the_response_to_its_commit():
    world = World()
    old = world.begin(0)
    world.end(old, "commit")
    world.mark(1)
    assert world.init(old) == [(7, 1)]


def test_a_late_request_does_not_touch_the_next_transaction():
    world = World()
    first = world.begin(0)
    [second] = world.end(first, "commit")
    world.mark(1)
    world.add(second, 0)
    assert_refused(world, first)
    world.end(second, "commit")
    world.mark(1)
    assert_refused(world, first)


def test_a_commit_without_a_transaction_is_not_taken_for_a_retry():
    world = World()
    [second] = world.end(world.begin(0), "commit")
    world.mark(1)
    assert world.end(second, "commit") == ["INVALID_TXN_STATE"]


def test_an_abort_fences_a_first_write_that_has_not_arrived_yet():
    world = World()
    [producer] = world.init()
    assert world.end(producer, "abort") == [(7, 1)]
    assert world.add(producer, 0) == FENCED
    assert world.state() == "CompleteAbort"


def test_a_zombie_does_not_get_the_epoch_of_a_successor_with_the_old_protocol():
    world = World()
    [zombie] = world.init()
    world.version = 1
    successor = world.begin(0)
    world.end(successor, "commit")
    world.mark(1)
    assert world.end(successor, "commit") == [successor]
    world.version = 2
    assert_refused(world, zombie)


@both_versions
def test_a_timeout_aborts_the_transaction_and_its_producer_cannot_continue_it(version):
    world = World(version)
    world.init(timeout_ms=1)
    [producer] = world.init()
    world.pass_time(30_000)
    world.add(producer, 0)  # the time counts from here
    world.pass_time(TIMEOUT_MS)
    assert world.add(producer, 2) == ["NONE"]
    world.reload()
    world.pass_time(10_000)
    assert world.markers() == [(1, "abort", (7, 2), [0, 2])]
    world.mark(1)
    world.pass_time(2 * TIMEOUT_MS)
    assert world.add(producer, 1) == FENCED
    assert world.init(producer) == (FENCED if version == 1 else [(7, 2)])


def test_a_timeout_that_the_log_refuses_is_tried_again():
    world = World()
    world.begin(0)
    world.partition.refuses = True
    world.pass_time(2 * TIMEOUT_MS)
    assert world.markers() == []
    world.partition.refuses = False
    world.pass_time(10_000)
    assert world.markers() == [(1, "abort", (7, 1), [0])]


# --- when the epochs are used up ---
def test_a_new_instance_gets_a_new_producer_id_after_the_last_epoch():
    world = World()
    world.begin_at(LAST - 1)
    assert world.init((7, LAST - 1)) == world.init((7, LAST - 1)) == [(7, LAST)]
    assert world.init() == [(8, 0)]
    assert_refused(world, (7, LAST), UNKNOWN)


def test_only_the_producer_itself_can_repeat_the_recovery_that_changed_its_id():
    world = World()
    world.begin_at(LAST)
    assert world.init((7, LAST)) == world.init((7, LAST)) == [(8, 0)]
    assert world.init((6, LAST)) == FENCED
    assert world.init((8, 0)) == [(8, 1)]
    assert world.init((7, 0)) == world.init((7, LAST)) == FENCED


def test_the_last_transaction_is_marked_under_the_old_id_before_the_new_id_is_used():
    world = World()
    world.begin_at(LAST - 1)
    assert world.end((7, LAST - 1), "abort") == [(7, LAST)]
    world.add((7, LAST), 0)
    assert world.end((7, LAST), "commit") == [(8, 0)]
    world.disconnect(1)
    world.reload()
    assert world.markers() == [(1, "commit", (7, LAST + 1), [0])]
    assert world.writable((8, 0)) == BUSY
    world.mark(1)
    assert world.add((8, 0), 1) == ["NONE"]
    assert world.end((8, 0), "commit") == [(8, 1)]


def test_the_last_decision_under_the_old_id_can_be_repeated_until_the_next_one():
    world = World()
    world.begin_at(LAST)
    world.end((7, LAST), "abort")
    world.reload()
    assert world.end((7, LAST), "abort") == [(8, 0)]
    assert_refused(world, (7, LAST - 1), UNKNOWN)
    assert_refused(world, (9, LAST), UNKNOWN)
    world.end((8, 0), "abort")
    assert_refused(world, (7, LAST), UNKNOWN)


def test_an_old_protocol_zombie_does_not_take_its_successors_commit_for_its_own():
    world = World(1)
    world.begin_at(LAST)
    world.end(world.begin(0), "commit")
    world.mark(1)
    assert_refused(world, (7, LAST), UNKNOWN)


def test_no_producer_gets_the_epoch_that_is_reserved_for_a_marker():
    world = World(1)
    world.begin_at(LAST)
    world.add((7, LAST), 0)
    assert world.init() == BUSY
    assert world.markers() == [(1, "abort", (7, LAST + 1), [0])]
    world.mark(1)
    assert world.add((7, LAST + 1), 0) == FENCED
    assert world.init() == [(8, 0)]
