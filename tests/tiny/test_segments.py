"""A tiny log: reads, rolling, truncation, and what a crash leaves."""

from contextlib import suppress

import pytest

import minikafka as mk
from minikafka.record.builder import BatchBuilder
from minikafka.record.records import records_in
from minikafka.simulator.disk import Killed, MemoryFiles
from minikafka.tiny.segments import Config, Log

from .stories import flip

FIRST = f"t-0/{0:020}.log"


def opened(files, has_copies=False, **configs):
    node = mk.Node("n")
    node.files = files
    return Log(node, "t", 0, Config(**configs), has_copies)


def append(log, count=1, epoch=0):
    """Add batches of three records, whose values are their offsets."""
    for _ in range(count):
        batch = BatchBuilder()
        for offset in range(log.end_offset, log.end_offset + 3):
            batch.append(0, None, b"%08d" % offset)
        log.append(batch.build(log.end_offset, epoch))
    return log


def offsets(data):
    records = records_in(data)
    assert [int(each.value) for each in records] == [each.offset for each in records]
    return [each.offset for each in records]


@pytest.mark.parametrize("segment_bytes", [1, 500, 1 << 30])
def test_each_offset_is_found_before_and_after_a_restart(segment_bytes):
    log = append(opened(files := MemoryFiles(), log_segment_bytes=segment_bytes), 100)
    files.crash(None)
    for each in log, opened(files):
        for offset in range(300):
            first = offset - offset % 3
            assert offsets(each.read(offset, 300, 1)) == [first, first + 1, first + 2]
        assert each.read(300, 300, 1_000) == b""
    assert len(files.list("t-0")) == {1: 100, 500: 25, 1 << 30: 1}[segment_bytes]


def test_a_read_stops_at_the_given_end():
    assert offsets(append(opened(MemoryFiles()), 5).read(3, 9, 1_000)) == [*range(3, 9)]


def test_a_torn_tail_is_cut_at_the_start():
    whole = append(opened(MemoryFiles()), 2).read(0, 6, 1_000)
    half = len(whole) // 2
    torn = [whole[:size] for size in range(half, len(whole))]
    for data in *torn, whole[:-1] + b"!", whole[:half] + bytes(half):
        (files := MemoryFiles()).make_directory("t-0")
        files.replace(FIRST, data)
        assert offsets(append(opened(files)).read(0, 6, 1_000)) == [*range(6)]
        assert files.read(FIRST) == whole


def test_damage_before_the_last_segment_is_refused_and_nothing_is_deleted():
    append(opened(files := MemoryFiles(), log_segment_bytes=250), 6)
    files.replace(FIRST, files.read(FIRST)[:-1] + b"!")
    before = {name: files.read(f"t-0/{name}") for name in files.list("t-0")}
    with pytest.raises(OSError, match="t-0 is damaged at offset 3"):
        opened(files)
    assert {name: files.read(f"t-0/{name}") for name in files.list("t-0")} == before


@pytest.mark.parametrize("offset", range(19))
def test_truncation_removes_whole_batches_and_their_epochs_for_good(offset):
    log = opened(files := MemoryFiles(), log_segment_bytes=250)
    for epoch in range(6):
        append(log, epoch=epoch)
    log.truncate(offset)
    end = offset - offset % 3
    assert (log.end_offset, log.end_of_epoch(9)) == (end, (end // 3 - 1, end))
    append(log, 2, epoch=7)
    files.crash(None)
    assert opened(files).end_of_epoch(9) == (7, end + 6)


def test_the_work_for_a_batch_does_not_grow_with_the_log(monkeypatch):
    def reads(count):
        log, sizes = append(opened(MemoryFiles()), count), []
        file, read = type(log.segments[0].file), type(log.segments[0].file).read
        with monkeypatch.context() as patch:
            patch.setattr(file, "read", lambda *given: sizes.append(given[2]) or read(*given))
            for offset in range(0, log.end_offset, log.end_offset // 100):
                append(log).read(offset, log.end_offset, 200)
        return sum(sizes)

    assert reads(10_000) <= 1.5 * reads(1_000)


def test_a_checked_read_accepts_every_offset_and_no_other_first_offset():
    files = MemoryFiles()
    log = opened(files)
    append(log, 3)
    for offset in range(9):
        assert log.read_intact(offset, 9, 1) == log.read(offset, 9, 1)
    flip(files, FIRST, len(log.read(0, 9, 1)) + 7, 1)  # the second batch now claims 2 to 4
    with pytest.raises(OSError, match="damaged at or after offset 3"):
        log.read_intact(3, 9, 1)


def test_what_is_cut_off_gets_a_name_that_fits():
    node = mk.Node("n")
    node.files = MemoryFiles()
    log = Log(node, "x" * 249, 99, Config())
    append(log)
    log.truncate(0)
    (name,) = node.files.list("cut_off")
    assert len(f"{name}.tmp") <= 255


@pytest.mark.parametrize(
    ("position", "bits"), [(7, 1), (7, 4), (15, 1)], ids=["overlap", "gap", "older epoch"]
)
def test_a_log_ends_before_a_batch_that_does_not_follow_the_last(position, bits):
    log = append(opened(files := MemoryFiles()), 2, epoch=1)
    flip(files, FIRST, len(log.read(0, 3, 1)) + position, bits)
    assert opened(files, has_copies=True).end_offset == 3


def test_a_segment_behind_a_gap_is_set_aside_and_never_returns():
    log = append(opened(files := MemoryFiles(), log_segment_bytes=1), 3)
    behind = [log.read(offset, 9, 1) for offset in (3, 6)]
    files.replace(FIRST, b"")
    append(opened(files, has_copies=True))
    assert files.list("t-0") == [f"{0:020}.log"]
    assert [files.read(f"cut_off/{name}") for name in files.list("cut_off")] == behind


def test_a_read_after_a_truncation_finds_the_new_batches():
    log = append(opened(MemoryFiles(), log_segment_bytes=1), 8)
    log.truncate(3)
    log.config = Config()
    assert offsets(append(log, 3).read(9, 12, 1_000)) == [9, 10, 11]


def test_a_batch_that_a_restart_finds_survives_a_power_failure():
    opened(files := MemoryFiles())
    files.open(FIRST).append(append(opened(MemoryFiles())).read(0, 3, 1))
    assert opened(files).end_offset == 3
    files.crash(None)
    assert opened(files).end_offset == 3


def test_a_truncation_that_would_drop_more_than_was_asked_for_fails():
    log = append(opened(files := MemoryFiles()), 3)
    flip(files, FIRST, 70, 1)
    with pytest.raises(OSError, match="is damaged"):
        log.truncate(6)


def test_a_power_failure_during_a_truncation_leaves_no_gap():
    for operation_count in range(20):
        log = append(opened(files := MemoryFiles(), log_segment_bytes=1), 4)
        files.kill_after(operation_count)
        with suppress(Killed):
            log.truncate(3)
        files.kill_after(None)
        files.crash(None)
        assert opened(files).end_offset in (3, 6, 9, 12)
    assert opened(files).end_offset == 3
