"""A broker notices what its disk has lost, and never takes one log for another."""

from __future__ import annotations

from contextlib import suppress
from itertools import count
from typing import Any

import pytest

from minikafka.engine.log.checkpoint import (
    HIGH_WATERMARKS,
    LOG_START_OFFSETS,
    PARTITION_METADATA,
    RECOVERY_POINTS,
    read_offsets,
)
from minikafka.engine.metadata.image import LOST, UNASSIGNED, MetadataImage
from minikafka.engine.replica import manager
from minikafka.node import MS
from minikafka.simulator.disk import Killed, MemoryFiles
from minikafka.wire.errors import KafkaError

from .bench import CONFIG, TOPIC_ID, Bench, copied
from .world import records_of

CHECKPOINT_MS = CONFIG.replica_high_watermark_checkpoint_interval_ms
CHECKPOINTS = HIGH_WATERMARKS, RECOVERY_POINTS, LOG_START_OFFSETS
OTHER_ID = b"u" * 16


def segment(offset: int) -> str:
    return f"t-0/{offset:020}.log"


def checkpointed() -> Bench:
    """A leader with "abc" on its disk, of which "ab" is committed."""
    b = Bench()
    b.write("abc")
    b.fetch(2, 3, offset=2)
    b.flush()
    b.wait(CHECKPOINT_MS)
    return b


def without_segments(*offsets: int, **partition: Any) -> Bench:
    """A leader that had committed "abcde" in five segments, and restarts without some of them."""
    b = Bench(isr=[1], **partition)
    for letter in "abcde":
        b.write(letter)
        b.partition.log.roll(b.now // MS)
    b.replicas.close(b.now)
    for offset in offsets:
        b.files.remove(segment(offset))
    b.start()
    return b


def set_aside(b: Bench) -> str:
    """The records in the stray directories."""
    strays = [name for name in b.files.list() if name.endswith("-stray")]
    paths = [f"{stray}/{name}" for stray in strays for name in sorted(b.files.list(stray))]
    data = b"".join(b.files.read(path) for path in paths if path.endswith(".log"))
    return "".join(records_of(data).values())


# --- the high watermark ---
def test_a_restart_commits_nothing_and_loses_nothing() -> None:
    b = checkpointed()
    b.start()
    b.join()
    assert (b.letters, b.read()) == ("abc", "ab")
    assert not b.replicas.has_lost_records
    assert b.disk_at_loss is None


def test_a_sole_replica_has_committed_its_whole_log() -> None:
    b = Bench(replicas=[1], isr=[1])
    b.write("a")
    b.start()
    assert b.read() == "a"


def test_a_commit_without_new_records_is_checkpointed() -> None:
    b = checkpointed()
    b.fetch(2, 3, offset=3)
    b.wait(CHECKPOINT_MS)
    assert b.stored(HIGH_WATERMARKS) == 3


def test_a_shutdown_saves_the_records_and_the_high_watermark() -> None:
    b = Bench()
    b.write("ab")
    b.fetch(2, 3, offset=1)
    b.replicas.close(b.now)
    assert b.stored(HIGH_WATERMARKS) == 1
    b.files.crash()
    b.start()
    assert b.letters == "ab"


def test_a_restored_high_watermark_is_not_beyond_the_log() -> None:
    b = checkpointed()
    b.files.open(segment(0)).truncate(len(copied("a")))
    b.start()
    assert b.partition.high_watermark == 1


def test_a_restored_high_watermark_is_not_before_the_log() -> None:
    b = Bench(leader=2)
    b.respond(records=copied("abc"), high_watermark=2, log_start_offset=2)
    b.flush()
    b.start()
    assert b.partition.high_watermark == 2


def test_a_start_that_rewrites_the_checkpoint_commits_nothing() -> None:
    b = checkpointed()
    b.add_partition(1)
    b.update()
    b.decide(index=1, leader=2, replicas=[2], isr=[2])
    b.start()
    assert b.stored(HIGH_WATERMARKS) == 2


def test_the_checkpoint_of_a_start_is_not_beyond_a_shortened_log() -> None:
    b = checkpointed()
    b.add_partition(1)
    b.update()
    b.decide(index=1, leader=2, replicas=[2], isr=[2])
    b.files.open(segment(0)).truncate(len(copied("a")))
    b.start()
    assert b.stored(HIGH_WATERMARKS) == 1


# --- noticing a loss ---
@pytest.mark.parametrize("left", ["a", "ab"])
def test_a_shorter_log_is_a_loss_even_above_the_high_watermark(left: str) -> None:
    b = Bench()
    b.write("ab")
    b.fetch(2, 3, offset=2)
    b.wait(CHECKPOINT_MS)
    b.write("c")
    b.files.open(segment(0)).truncate(len(copied(left)))
    b.start()
    assert b.replicas.has_lost_records


def test_a_loss_of_records_from_before_the_second_replica_is_noticed() -> None:
    b = Bench(replicas=[1], isr=[1])
    b.write("a")
    b.change(replicas=[1, 2])
    b.files.open(segment(0)).truncate(0)
    b.start()
    assert b.replicas.has_lost_records


def test_a_damaged_log_is_a_loss_even_without_a_checkpoint() -> None:
    b = Bench(replicas=[1], isr=[1])
    b.write("ab")
    b.files.rot(segment(0), len(copied("a")) - 1)
    b.start()
    assert b.replicas.has_lost_records


def test_a_lost_directory_is_reported_before_its_evidence_is_removed() -> None:
    b = checkpointed()
    b.files.remove("t-0")
    b.start()
    assert b.disk_at_loss is not None
    assert read_offsets(b.disk_at_loss, HIGH_WATERMARKS) == {("t", 0): 2}
    assert not any(map(b.stored, CHECKPOINTS))


@pytest.mark.parametrize(
    ("state", "is_loss"),
    [
        ({"isr": [1, 2]}, True),
        ({"isr": [2], "eligible_leader_replicas": [1]}, True),
        ({"isr": [2]}, False),
    ],
)
def test_an_empty_disk_is_a_loss_if_the_replica_could_be_elected(state: Any, is_loss: bool) -> None:
    b = Bench(leader=2, **state)
    b.files = MemoryFiles()
    b.start()
    assert b.replicas.has_lost_records == is_loss


def test_a_log_that_was_never_created_is_no_loss() -> None:
    b = Bench()
    b.add_partition(1)
    b.start()
    assert not b.replicas.has_lost_records


# --- logs of other topics ---
def test_a_log_with_another_topic_id_is_set_aside_and_counts_as_a_loss() -> None:
    b = checkpointed()
    b.create_topic(OTHER_ID)
    b.start()
    assert (b.letters, set_aside(b)) == ("", "abc")
    assert b.replicas.has_lost_records
    assert not any(map(b.stored, CHECKPOINTS))


def test_a_log_that_the_metadata_places_elsewhere_is_set_aside() -> None:
    b = checkpointed()
    b.decide(leader=2, replicas=[2, 3], isr=[2, 3])
    b.start()
    assert set_aside(b) == "abc"


def test_a_log_of_an_unknown_topic_is_set_aside() -> None:
    b = checkpointed()
    b.image = MetadataImage()
    b.start()
    assert set_aside(b) == "abc"


@pytest.mark.parametrize(
    ("state", "lost_power", "is_kept"),
    [
        ({"leader": 2, "isr": [2]}, False, False),
        ({"leader": 2, "isr": [1, 2]}, True, False),
        ({"leader": 2, "isr": [1, 2]}, False, True),
        ({"leader": 1, "isr": [1]}, True, True),
        ({"leader": -1, "isr": [], "eligible_leader_replicas": [1]}, True, True),
        ({"leader": -1, "isr": []}, True, True),
    ],
)
def test_a_log_without_a_topic_id_is_kept_only_if_it_may_be_needed(
    state: Any, lost_power: bool, is_kept: bool
) -> None:
    b = checkpointed()
    b.files.remove(f"t-0/{PARTITION_METADATA}")
    b.decide(**state)
    b.start(lost_power)
    assert (b.letters, set_aside(b)) == (("abc", "") if is_kept else ("", "abc"))


def test_a_log_with_its_topic_id_is_kept_outside_the_isr() -> None:
    b = checkpointed()
    b.decide(leader=2, isr=[2])
    b.start(lost_power=True)
    assert b.letters == "abc"


def test_a_recreated_topic_inherits_no_records_offsets_or_requests() -> None:
    b = checkpointed()
    b.replicas.remove(b.image.topics["t"], b.now)
    b.create_topic(OTHER_ID)
    b.update()
    assert b.letters == ""
    assert not any(map(b.stored, CHECKPOINTS))
    with pytest.raises(KafkaError, match="UNKNOWN_TOPIC_ID"):
        b.replicas.partition(TOPIC_ID, 0)


def test_a_log_that_is_removed_just_before_a_shutdown_does_not_return() -> None:
    b = checkpointed()
    b.replicas.remove(b.image.topics["t"], b.now)
    b.replicas.close(b.now)
    assert not b.files.exists("t-0")


def test_a_log_that_is_opened_early_is_not_opened_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(manager, "LOGS_PER_TURN", 2)
    b = Bench()
    b.add_partition(1)
    b.add_partition(2)
    b.update()
    b.now += MS
    b.replicas.update(b.image.topics["t"], b.now)
    leader = b.replicas.partition("t", 2)
    b.wait(1)
    assert b.replicas.partition("t", 2) is leader


def test_a_removed_log_leaves_the_checkpoints_before_its_directory_goes() -> None:
    for operations in count():
        b = checkpointed()
        b.files.kill_after(operations)
        with suppress(Killed):
            b.change(leader=2, replicas=[2, 3], isr=[2, 3])
            assert not b.files.exists("t-0")
            break
        assert b.files.exists("t-0") or not any(map(b.stored, CHECKPOINTS))


def test_a_replica_that_moves_away_before_its_log_exists_is_not_created(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(manager, "LOGS_PER_TURN", 1)
    b = Bench()
    b.add_partition(1)
    b.add_partition(2)
    b.update()
    b.change(index=1, leader=2, replicas=[2], isr=[2])
    b.wait(1)
    b.wait(1)
    assert [each.index for each in b.replicas] == [0, 2]


def test_two_topics_never_share_a_directory() -> None:
    b = Bench()
    b.replicas.logs.why_unusable = lambda topic, index: "another topic has this directory"
    b.add_partition(1)
    b.update()
    assert b.replicas.find("t", 1) is None


# --- missing segments ---
def test_a_missing_segment_is_a_loss_and_voids_the_high_watermark() -> None:
    b = without_segments(2)
    assert b.replicas.has_lost_records
    assert b.partition.high_watermark == 0


@pytest.mark.parametrize(
    "reader", [{"offset": 2}, {"offset": 2, "is_follower": True}, {"read_committed": True}], ids=str
)
def test_no_reader_skips_records_that_another_replica_may_have(reader: Any) -> None:
    b = without_segments(2)
    b.join()
    assert b.read() == "a"
    with pytest.raises(KafkaError, match="KAFKA_STORAGE_ERROR"):
        b.read(**reader)


def test_retention_stops_at_missing_records() -> None:
    b = without_segments(2)
    b.join()
    b.wait(b.partition.log.config.retention_ms + 1)
    assert b.letters.endswith("de")


def test_a_sole_replica_goes_on_without_its_missing_records() -> None:
    assert without_segments(2, replicas=[1]).read(2) == "d"
    b = without_segments(2)
    b.join()
    b.change(replicas=[1])
    assert b.read(2) == "d"


def test_a_leader_gives_up_only_the_records_that_no_follower_has() -> None:
    b = without_segments(1, 3)
    b.join()
    b.fetch(2, offset=1)
    assert b.partition.log.missing == [range(1, 2), range(3, 4)]
    b.fetch(3, offset=3)
    assert b.partition.log.missing == [range(1, 2)]


@pytest.mark.parametrize("state", [{"isr": [1, 2]}, {"isr": [2], "eligible_leader_replicas": [1]}])
def test_a_replica_with_a_gap_neither_truncates_nor_fetches_while_it_could_be_elected(
    state: Any,
) -> None:
    b = without_segments(2)
    b.decide(leader=2, **state)
    b.join()
    assert (b.letters, b.sent) == ("abde", [])


def test_a_replica_with_a_gap_keeps_its_records_while_there_is_no_leader() -> None:
    b = without_segments(2)
    b.decide(leader=-1, isr=[])
    b.join()
    assert b.letters == "abde"


@pytest.mark.parametrize(
    ("state", "saved"),
    [
        ({"isr": [2, 3]}, ""),
        ({"isr": [2]}, "de"),  # this leader may have a gap too
        (
            {
                "isr": [2],
                "eligible_leader_replicas": [1],
                "directories": [LOST, UNASSIGNED, UNASSIGNED],
            },
            "",
        ),
    ],
)
def test_a_follower_copies_everything_from_its_gap_on_again(state: Any, saved: str) -> None:
    b = without_segments(2)
    b.decide(leader=2, **state)
    b.join()
    assert (b.letters, set_aside(b)) == ("ab", saved)
    assert b.fetch_offsets == [2]
    assert b.stored(RECOVERY_POINTS) == 2


def test_a_compacted_log_with_a_gap_is_saved_and_copied_from_its_start() -> None:
    b = without_segments(2)
    b.partition.log.cleaned_to = 4
    b.decide(leader=2, isr=[2])
    b.join()
    assert (b.fetch_offsets, set_aside(b)) == ([0], "abde")


def test_a_log_that_starts_within_a_gap_is_copied_from_its_start() -> None:
    b = without_segments(1, 2)
    b.partition.log.advance_log_start_offset(2)
    b.decide(leader=2, isr=[2, 3])
    b.join()
    assert (b.letters, b.fetch_offsets) == ("", [2])
