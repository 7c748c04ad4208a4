"""What a log may believe after a restart: which records are flushed, missing or aborted.

`Table.open` alone is a restart after a kill, because the files keep their unflushed data.
"""

import pytest

from minikafka.engine.log.directory import LogDirectory
from minikafka.record.control import ControlType

from .cleaning import Table
from .helpers import NOW, SMALL, Place, batch, values

EPOCHS = "t-0/leader-epoch-checkpoint"


def path(offset, suffix):
    return f"t-0/{offset:020}.{suffix}"


def restart(table, was_killed):
    logs = LogDirectory(table.files, table.emit, table.logs.intervals, NOW)
    list(logs.load(lambda _: table.config, NOW, was_killed))
    return logs["t", 0]


# --- the recovery point ----------------------------------------------------------------


@pytest.mark.parametrize("was_killed", [False, True])
def test_records_that_survive_a_restart_still_need_their_flush(was_killed):
    table = Table()
    table.write("a=1")
    table.log.flush(NOW)
    table.write("b=2")
    table.logs.checkpoint(NOW)
    log = restart(table, was_killed)
    assert log.recovery_point == 1
    log.flush(NOW)
    table.files.crash()
    table.open()
    assert table.text() == "0:a=1 1:b=2"


def test_without_a_checkpoint_no_record_counts_as_flushed():
    table = Table()
    table.segments("a=1")
    table.write("b=2")
    table.open()
    assert (table.log.recovery_point, table.log.log_end_offset) == (0, 2)


def test_a_recovery_point_beyond_the_end_does_not_cover_new_records():
    place = Place()
    place.open(clean=False, recovery_point=5)
    place.append([b"new"])
    place.log.flush(NOW)
    place.files.crash()
    assert values(place.open(clean=False)) == [b"new"]


def test_records_that_recovery_has_cut_off_do_not_return_after_a_crash():
    place = Place()
    place.fill(3)
    place.log.flush(NOW)
    place.files.rot(path(0, "log"), 65)
    place.open(clean=False)
    place.files.crash()
    assert place.files.read(path(0, "log")) == b""


# --- gaps ------------------------------------------------------------------------------


def three_segments(policy):
    """Each has one record, and the checkpointed recovery point is 0."""
    table = Table(cleanup_policy=(policy,))
    table.logs.checkpoint(NOW)
    table.segments("a=1", "b=2")
    table.write("c=3")
    return table


def leave_a_sign_of_compaction(table, sign):
    if sign == "policy":
        table.config = table.config.replace(cleanup_policy=("compact",))
    elif sign == "cleaner's checkpoint":
        table.files.replace("cleaner-offset-checkpoint", b"0\n1\nt 0 2\n")
    else:
        table.files.replace("t-0/segment-gap-checkpoint", b"0\n1\n1 2\n")


@pytest.mark.parametrize("sign", ["policy", "cleaner's checkpoint", "list of gaps"])
def test_any_sign_of_compaction_keeps_the_records_after_a_gap(sign):
    table = three_segments("delete")
    leave_a_sign_of_compaction(table, sign)
    table.files.replace(path(1, "log"), b"")
    assert values(restart(table, was_killed=False)) == [b"1", b"3"]


def test_a_compacted_log_ends_where_an_unflushed_segment_has_lost_records():
    table = three_segments("compact")
    table.files.replace(path(2, "unflushed"), b"")
    assert values(restart(table, was_killed=False)) == [b"1", b"2", b"3"]
    table.files.replace(path(1, "log"), b"")
    log = restart(table, was_killed=False)
    assert values(log) == [b"1"] and log.was_damaged
    assert not table.files.exists(path(2, "unflushed"))


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_after_a_kill_the_segments_after_a_damaged_one_stay(policy):
    table = three_segments(policy)
    table.files.rot(path(1, "log"), 65)
    log = restart(table, was_killed=True)
    assert (log.log_end_offset, log.missing) == (3, [range(1, 2)])


@pytest.mark.parametrize("sign", ["policy", "cleaner's checkpoint"])
def test_damage_that_would_pass_for_compaction_ends_the_log_even_after_a_kill(sign):
    table = three_segments("delete")
    leave_a_sign_of_compaction(table, sign)
    table.files.rot(path(1, "log"), 65)
    assert restart(table, was_killed=True).log_end_offset == 1


@pytest.mark.parametrize(("recovery_point", "kept"), [(1, [b"0"]), (2, [b"0", b"2"])])
def test_a_gap_in_a_segment_ends_the_log_only_above_the_recovery_point(recovery_point, kept):
    place = Place()
    place.fill(3)
    data = place.files.read(path(0, "log"))
    size = len(data) // 3
    place.files.replace(path(0, "log"), data[:size] + data[2 * size :])
    assert values(place.open(clean=False, recovery_point=recovery_point)) == kept


def test_a_gap_below_the_log_start_costs_no_record():
    place = Place(SMALL.replace(segment_bytes=len(batch())))
    place.fill(3)
    place.files.replace(path(1, "log"), b"")
    assert values(place.open(clean=False, recovery_point=0, log_start_offset=2)) == [b"2"]


def test_a_closed_log_that_has_lost_its_tail_says_that_it_was_damaged():
    place = Place()
    place.fill(3)
    assert not place.reopen().was_damaged
    place.files.replace(path(0, "log"), place.files.read(path(0, "log"))[:-1])
    assert place.open(clean=True).was_damaged


def test_a_log_starts_at_its_first_segment_after_retention():
    table = Table(cleanup_policy=("delete",), retention_bytes=1)
    table.segments("a=1")
    table.write("b=2")
    table.logs.apply_retention(table.now)
    table.open()
    assert table.log.log_start_offset == 1


def test_a_cleaned_copy_takes_the_place_of_its_deleted_segment():
    table = three_segments("compact")
    table.files.rename(path(1, "log"), path(1, "log.swap"))
    table.open()
    assert table.text() == "0:a=1 1:b=2 2:c=3"


# --- what is derived from the records --------------------------------------------------


@pytest.mark.parametrize("damage", ["none", "index", "index and checksums"])
def test_an_aborted_transaction_stays_aborted(damage):
    table = Table()
    table.write("a=1", producer_id=7, transactional=True)
    table.end(7, ControlType.ABORT)
    table.roll()
    table.logs.close(table.now)
    if "index" in damage:
        table.files.remove(path(0, "txnindex"))
    if "checksums" in damage:
        table.files.replace("txnindex-checksum-checkpoint", b"garbage")
    table.open()
    assert [each.producer_id for each in table.log.aborted_transactions(0, 1_000)] == [7]
    assert bool(table.of("index_rebuilt")) == (damage != "none")


def test_an_epoch_that_recovery_has_found_survives_the_next_restart():
    place = Place()
    place.append(epoch=0)
    old = place.files.read(EPOCHS)
    place.append(epoch=4)
    place.files.replace(EPOCHS, old)
    place.open(clean=False)
    assert place.reopen().epochs.entries == [(0, 0), (4, 1)]


@pytest.mark.parametrize("checkpoint", [b"0\n2\n0 0\n4 1\n", b"0\n1\n4 1\n"])
def test_a_log_claims_only_the_epochs_of_its_records(checkpoint):
    place = Place()
    place.append(epoch=0)
    place.files.replace(EPOCHS, checkpoint)
    assert place.open(clean=False).epochs.entries == [(0, 0)]


def test_a_cleaner_checkpoint_beyond_the_end_does_not_cover_new_records():
    table = three_segments("compact")
    table.files.replace("cleaner-offset-checkpoint", b"0\n1\nt 0 9\n")
    table.open()
    assert table.log.first_dirty_offset == 0
