"""The rules of compaction, one test each."""

from __future__ import annotations

import sys
from pathlib import Path
from random import Random

import pytest

from minikafka.engine.disk.files import FileSlice, RealFiles
from minikafka.engine.log.checkpoint import CLEANER_OFFSETS
from minikafka.engine.log.config import DAY_MS, UNLIMITED
from minikafka.engine.log.offset_map import OffsetMap
from minikafka.engine.log.rewrite import delete_horizon
from minikafka.engine.log.timestamps import max_timestamp_offset, offset_for_timestamp
from minikafka.node import NEVER
from minikafka.record.builder import BatchBuilder, encode
from minikafka.record.compression import Compression
from minikafka.record.control import ControlType
from minikafka.record.records import Record

from .cleaning import TOPIC_ID, Table
from .helpers import NOW_MS, batch, delete, everything


def copy(leader: Table, follower: Table) -> None:
    while (offset := follower.log.log_end_offset) < leader.log.log_end_offset:
        assert follower.log.append_copied(leader.log.read(offset, 1).records, follower.now)


# --- which records stay ---
@pytest.mark.parametrize("codec", Compression)
@pytest.mark.parametrize("times", ["CreateTime", "LogAppendTime"])
def test_the_last_record_of_each_key_stays_unchanged(codec: Compression, times: str) -> None:
    table = Table(message_timestamp_type=times)
    table.write(f"a=1 b={'x' * 9000} {'c' * 200}= a=2", codec)
    table.roll()
    table.segments("a=3")
    table.write("b=active")
    before = everything(table.log)
    table.run()
    assert everything(table.log) == [before[offset] for offset in (1, 2, 4, 5)]
    first = table.headers()[0]
    assert (first.base_offset, first.last_offset, first.compression) == (0, 3, codec)
    assert first.max_timestamp == before[2].timestamp
    assert offset_for_timestamp(table.log, before[3].timestamp + 1).offset == 4
    assert (table.log.log_start_offset, table.log.base_offsets) == (0, [0, 5])
    assert table.files.read(CLEANER_OFFSETS) == b"0\n1\nt 0 5\n"


def test_a_tombstone_stays_for_delete_retention_ms_after_its_first_cleaning() -> None:
    table = Table(delete_retention_ms=5000)
    table.segments("a=1", "a=")
    table.now += DAY_MS * 1000
    table.run()
    horizon = delete_horizon(table.headers()[0])
    table.open()
    table.segments("b=1")
    table.run(5000)
    assert table.text() == "1:a= 2:b=1" and delete_horizon(table.headers()[0]) == horizon
    table.segments("b=2")
    table.run()
    assert table.text() == "3:b=2"


def test_a_tombstone_can_stay_for_ever() -> None:
    table = Table(delete_retention_ms=UNLIMITED)
    table.segments("a=")
    before = everything(table.log)
    table.run()
    assert delete_horizon(table.headers()[0]) == UNLIMITED and everything(table.log) == before


def test_records_without_keys_go_when_a_topic_becomes_compacted() -> None:
    table = Table(cleanup_policy=("delete",))
    table.segments("a=1 a=2", "=3")
    table.run()
    assert len(everything(table.log)) == 3
    table.log.configure(table.config.replace(cleanup_policy=("compact",)))
    table.run()
    assert table.text() == "1:a=2"
    assert table.headers()[-1].next_offset == 3  # the last batch stays, so readers reach the end


def test_a_new_replica_learns_producers_and_epochs_from_empty_batches() -> None:
    leader, follower = Table(), Table()
    leader.write("a=1", producer_id=7)
    leader.write("a=2", producer_id=7, base_sequence=1)
    for epoch in (3, 3, 3):
        leader.write("a=3", epoch=epoch)
    leader.roll()
    leader.run()
    assert [(h.base_offset, h.record_count) for h in leader.headers()] == [
        (0, 0),
        (1, 0),
        (2, 0),
        (4, 1),
    ]
    copy(leader, follower)
    assert follower.log.end_offset_for_epoch(0) == (0, 2)
    for sequence in 0, 1:
        assert follower.log.append(batch(producer=(7, 0, sequence)), follower.now, 3).duplicate


def test_an_aborted_record_replaces_nothing_and_markers_outlive_their_batches() -> None:
    table = Table(delete_retention_ms=0)
    for producer, kind in ((1, ControlType.COMMIT), (2, ControlType.ABORT)):
        table.write(f"a={producer}", producer_id=producer, transactional=True)
        table.end(producer, kind)
    table.log.producers.states.clear()  # both have expired
    seen = []
    for _ in range(3):
        table.segments("b=1")
        table.run()
        seen.append(table.text().rpartition(" ")[0])
    assert seen == [*["0:a=1 1:commit 3:abort"] * 2, "0:a=1 1:commit"]


def test_the_marker_that_fences_a_producer_stays() -> None:
    table = Table(delete_retention_ms=0)
    table.write("a=1", producer_id=1, transactional=True)
    table.end(1, ControlType.ABORT, producer_epoch=1)
    for _ in range(4):
        table.segments("b=1")
        table.run()
    assert table.text() == "1:abort 5:b=1"


def test_a_transaction_counts_when_its_marker_is_committed() -> None:
    table = Table()
    table.segments("a=1")
    table.write("a=2", producer_id=1, transactional=True)
    table.roll()
    table.run()
    table.high_watermark = 2
    table.end(1, ControlType.COMMIT)
    table.run()
    assert table.text() == "0:a=1 1:a=2 2:commit"
    table.high_watermark = 3
    table.run()
    assert table.text() == "1:a=2 2:commit"


@pytest.mark.parametrize("segment_bytes", [100, 10_000])
@pytest.mark.parametrize(
    ("times", "offset"), [((5, 9, 1), 0), ((1, 9, 5), 2), ((5, 9, 5), 0), ((1, 9, 9), 2)]
)
def test_an_emptied_batch_does_not_hide_the_largest_timestamp(
    times: tuple[int, ...], offset: int, segment_bytes: int
) -> None:
    table = Table(segment_bytes=segment_bytes)
    for sequence, (key, ms) in enumerate(zip([b"a", b"b", b"b"], times, strict=True)):
        table.log.append(batch(1, NOW_MS + ms, key=key, producer=(7, 0, sequence)), table.now, 0)
    table.roll()
    table.run()
    assert [header.record_count for header in table.headers()] == [1, 0, 1]
    assert max_timestamp_offset(table.log) == (NOW_MS + times[offset], offset, 0)


def test_a_log_with_only_empty_batches_has_no_largest_timestamp() -> None:
    table = Table()
    table.segments("=1")
    table.run()
    assert table.headers() and max_timestamp_offset(table.log) is None


# --- when a log is cleaned ---
def test_an_uncommitted_record_replaces_nothing() -> None:
    table = Table()
    table.segments("a=1", "a=2", "a=3")
    table.high_watermark = 2
    table.run()
    assert table.text() == "1:a=2 2:a=3"


def test_an_unflushed_record_replaces_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    is_flushed = False
    monkeypatch.setattr("minikafka.engine.log.log.flush_later", lambda files: lambda: is_flushed)
    table = Table()
    table.segments("a=1", "a=2")
    table.run()
    assert table.text() == "0:a=1 1:a=2"
    is_flushed = True
    table.run()
    assert table.text() == "1:a=2"


def test_a_log_is_cleaned_above_the_dirty_ratio_or_after_the_longest_lag() -> None:
    table = Table(min_cleanable_dirty_ratio=0.5, max_compaction_lag_ms=60_000)
    seen = []
    for value in "1234":
        table.segments(f"a={value}")
        table.run()
        table.open()
        seen.append(table.text())
    assert seen == ["0:a=1", "0:a=1 1:a=2", "2:a=3", "2:a=3 3:a=4"]
    table.run(60_000)
    assert table.text() == "3:a=4"


def test_young_records_are_not_cleaned() -> None:
    table = Table(min_compaction_lag_ms=5000)
    table.segments("a=1", "a=2")
    table.run(4900)
    assert table.text() == "0:a=1 1:a=2"
    table.run()
    assert table.text() == "1:a=2"


@pytest.mark.parametrize("threads", [1, 2])
def test_the_dirtiest_log_comes_first(threads: int) -> None:
    table = Table(log_cleaner_threads=threads)
    table.segments("a=1")
    table.run()
    table.segments("a=2")
    table.log = table.logs.create("u", 0, TOPIC_ID, table.config, table.now)
    table.segments("a=1")
    table.events.clear()
    table.run()
    order = [at["topic"] for kind, at in table.events if kind in ("cleaning_started", "cleaned")]
    assert "".join(order) == {1: "uutt", 2: "utut"}[threads]


@pytest.mark.parametrize(
    "configs", [{"cleanup_policy": ("delete",)}, {"log_cleaner_enable": False}]
)
def test_without_work_there_is_no_timer_and_no_file(configs: dict) -> None:
    table = Table(**configs)
    table.segments("a=1", "a=2")
    assert table.logs.cleaner.poll(table.now) == NEVER
    table.logs.close(table.now)
    assert not table.files.exists(CLEANER_OFFSETS)


def test_a_clean_log_needs_no_timer_and_its_old_files_are_removed() -> None:
    table = Table(file_delete_delay_ms=10)
    table.segments("a=1", "a=2")
    table.run()
    assert table.logs.cleaner.poll(table.now) == NEVER
    assert not [name for name in table.files.list("t-0") if name.endswith(".deleted")]


# --- limits ---
def test_the_offset_map_agrees_with_a_dict_and_needs_about_24_bytes_per_key() -> None:
    random, ours, expected = Random(0), OffsetMap(2000), {}
    for offset in range(6000):
        key = b"%d" % random.randrange(3000)
        fits = key in expected or len(expected) < 2000
        assert ours.put(key, offset << 40) == fits
        if fits:
            expected[key] = offset << 40
    assert all(ours.get(b"%d" % n) == expected.get(b"%d" % n, -1) for n in range(3000))
    assert sum(map(sys.getsizeof, ours._buckets)) < 2000 * 25


def test_a_small_map_needs_several_cleanings_and_loses_no_tombstone() -> None:
    table = Table(log_cleaner_dedupe_buffer_size=60, delete_retention_ms=0)
    table.segments("a=1 b= c=1 d=1 e=1 c=2 a=")
    table.run()
    assert [each["end_offset"] for each in table.of("cleaned")] == [2, 4, 6, 7]
    assert table.text() == "1:b= 3:d=1 4:e=1 5:c=2 6:a="


def test_a_large_batch_is_cleaned_in_slices() -> None:
    table = Table()
    table.segments("a=1 " * 5000)
    table.run(until=lambda: table.of("record_discarded"))
    assert 0 < len(table.of("record_discarded")) <= 1000


def test_the_cleaner_is_throttled() -> None:
    table = Table(log_cleaner_io_max_bytes_per_second=1000, log_cleaner_io_buffer_size=100)
    table.segments(*(f"{key}={'x' * 930}" for key in "abc"))  # 3 kB: read twice, written once
    table.run(9000)
    assert not table.of("cleaned")
    table.run()
    assert table.of("cleaned")


def test_segments_are_merged_as_far_as_they_fit() -> None:
    table = Table(segment_bytes=160)
    table.segments("a=1", "b=1", "c=1", "d=1", "e=1")
    table.run()
    assert table.log.base_offsets == [0, 2, 4, 5]


def test_a_copy_that_outgrows_the_largest_segment_is_split(monkeypatch: pytest.MonkeyPatch) -> None:
    table = Table()
    for key in "abc":
        table.write(f"{key}=")
    table.roll()
    before = everything(table.log)
    monkeypatch.setattr("minikafka.engine.log.cleaning.MAX_SEGMENT_BYTES", table.log.size_bytes)
    table.run()
    for _ in range(2):
        assert table.log.base_offsets == [0, 2, 3] and everything(table.log) == before
        table.open()


def test_a_gap_may_be_larger_than_an_index_can_hold() -> None:
    table = Table()
    for offset in (1 << 32, 1 << 33):
        table.log.append_copied(encode([Record(offset, NOW_MS, b"a", b"1")]), table.now)
    table.roll()
    table.run()
    table.open()
    assert table.text() == f"{1 << 33}:a=1"


# --- other things happen meanwhile ---
def half_done(**configs: object) -> Table:
    table = Table(**configs)
    table.segments("a=1", "a=2", "a=3")
    table.run(until=table.copies)
    assert table.copies()
    return table


def test_a_truncation_aborts_a_cleaning() -> None:
    table = half_done()
    table.log.truncate_to(2, table.now)
    assert not table.copies()
    table.run()
    assert table.text() == "1:a=2"


def test_records_that_replace_truncated_ones_are_dirty() -> None:
    table = Table()
    table.segments("a=1", "b=1")
    table.run()
    table.logs.truncate("t", 0, 1, table.now)
    table.segments("a=2")
    table.open()
    table.run()
    assert table.text() == "1:a=2"


def test_a_deleted_partition_leaves_nothing_for_its_successor() -> None:
    table = half_done()
    delete(table.logs, "t", 0, table.now)
    assert table.files.read(CLEANER_OFFSETS) == b"0\n0\n"
    table.log = table.logs.create("t", 0, TOPIC_ID, table.config, table.now)
    table.segments("b=1 b=2")
    table.run()
    assert table.text() == "1:b=2"


def test_a_change_of_the_policy_aborts_a_cleaning() -> None:
    table = half_done()
    table.log.configure(table.config.replace(cleanup_policy=("delete",)))
    table.run()
    assert table.text() == "0:a=1 1:a=2 2:a=3" and not table.copies()


def test_retention_waits_for_a_cleaning() -> None:
    table = half_done(cleanup_policy=("compact", "delete"), retention_ms=1)
    table.logs.apply_retention(table.now)
    table.run()
    assert table.of("cleaned") and table.log.log_start_offset == 3


def test_a_cleaning_starts_again_after_a_stop() -> None:
    table = half_done()
    table.logs.close(table.now)
    table.open()
    table.run()
    assert table.text() == "2:a=3"


def test_a_response_in_flight_keeps_the_old_bytes(tmp_path: Path) -> None:
    table = Table(RealFiles(str(tmp_path)), file_delete_delay_ms=0)
    table.segments("a=1 a=2", "a=3")
    sending = table.log.read(0, 1000).records
    assert isinstance(sending, FileSlice)
    before = sending.read()
    table.run(DAY_MS, until=lambda: table.of("cleaned"))
    table.files.in_background(lambda: None).result()
    assert not [*tmp_path.glob("t-0/*.deleted")]
    assert table.text() == "2:a=3" and sending.read() == before


def test_recovery_accepts_gaps_after_the_policy_has_changed() -> None:
    leader, follower = Table(), Table(cleanup_policy=("delete",))
    for table in (leader, follower):
        table.logs.checkpoint_recovery_points(table.now)
    leader.segments("a=1", "b=1", "b=2")
    leader.run()
    copy(leader, follower)
    leader.config = follower.config
    for table in (leader, follower):
        table.open()
        assert table.text() == "0:a=1 2:b=2"


@pytest.mark.parametrize("position", [5, 10, 16, 65], ids=["offset", "length", "magic", "record"])
def test_a_damaged_log_is_reported_and_left_as_it_is(position: int) -> None:
    table = Table()
    table.segments("a=1")
    table.run()
    table.segments("a=2")
    table.files.rot(f"t-0/{0:020}.log", position)
    table.run(10_000)
    assert len(table.of("cleaning_failed")) == 1
    assert table.log.base_offsets == [0, 1, 2] and not table.copies()


@pytest.mark.parametrize("position", [3, 4], ids=["offset delta", "key length"])
def test_an_invalid_record_with_a_valid_crc_is_reported(position: int) -> None:
    """A client can store such a record while the topic is not compacted."""
    table, builder = Table(), BatchBuilder()
    builder.append(NOW_MS, b"a", b"1")
    builder.body[position] = 100
    table.log.append(builder.build(), table.now, 0, from_client=False)
    table.segments("a=2")
    table.run()
    assert table.of("cleaning_failed") and len(table.headers()) == 2


def test_the_cleaner_does_not_fill_the_disk() -> None:
    table = half_done()
    table.files.space = lambda: (1 << 30, 1000)
    table.run()
    assert "almost full" in table.of("cleaning_failed")[0]["reason"] and not table.copies()
    del table.files.space
    table.run(600_000)
    assert table.text() == "2:a=3"


def test_a_swap_that_kafka_had_only_begun_is_undone() -> None:
    table = Table()
    table.segments("a=1")
    for suffix in (".log.swap", ".index.cleaned"):
        table.files.replace(f"t-0/{0:020}{suffix}", b"")
    table.open()
    assert table.text() == "0:a=1" and not table.copies()
