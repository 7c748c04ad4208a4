"""A follower's log becomes a copy of its leader's, and it acknowledges only what it has flushed."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import fetch
from minikafka.wire.messages.common import LeaderIdAndEpoch
from tests.engine.raft.by_hand import FLUSH_MS, Node, batches, partition_of
from tests.engine.raft.raft_world import voter


def positions(node: Node) -> list[tuple[int, int]]:
    """The offset and the last epoch in each unanswered Fetch."""
    return [(each.fetch_offset, each.last_fetched_epoch) for each in node.pending("Fetch")]


def test_a_fetch_names_the_followers_disk_epoch_and_last_record() -> None:
    node = Node("a1 b2 c2").follow(3, epoch=5)
    assert positions(node) == [(3, 2)]
    to, request, _ = node.take("Fetch")
    data = partition_of(request)
    assert (to, data.current_leader_epoch) == (3, 5)
    assert (request.replica_state.replica_id, data.replica_directory_id) == voter(1)[:2]


@pytest.mark.parametrize("next_epoch", [1, 2])
def test_records_are_flushed_before_any_leader_hears_of_them(next_epoch: int) -> None:
    node = Node().follow(2, epoch=1)
    node.slow_down_disk()
    node.answer_fetch("a1 b1")
    node.announce(2, next_epoch)
    node.wait(FLUSH_MS - 1)
    assert positions(node) == []
    node.wait(1)
    assert positions(node) == [(2, 1)]
    node.lose_power()
    assert node.log == "a1 b1"


def test_records_that_a_killed_process_left_unflushed_are_flushed_at_the_start() -> None:
    node = Node().follow(2, epoch=1)
    node.slow_down_disk()
    node.answer_fetch("a1")
    node.start()
    assert positions(node) == [(1, 1)]
    node.lose_power()
    assert node.log == "a1"


def test_only_one_fetch_is_in_flight() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch(error_code=ErrorCode.NOT_LEADER_OR_FOLLOWER)  # a retry is due
    node.follow(3, epoch=2).wait(100)
    node.raft.on_flush_polled(node.now)
    assert positions(node) == [(0, 0)]


def test_a_follower_applies_only_what_is_committed_and_in_its_log() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1 b1", high_watermark=1)
    assert (node.applied, node.applied_end) == (["a1"], 1)
    node.answer_fetch("c1", high_watermark=9)
    assert (node.applied, node.raft.high_watermark) == (["a1", "b1", "c1"], 3)


def test_a_followers_high_watermark_never_falls() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1 b1", high_watermark=2)
    node.follow(3, epoch=2).answer_fetch(high_watermark=1)
    assert (node.applied, node.raft.high_watermark) == (["a1", "b1"], 2)


def test_a_restart_commits_nothing() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1")
    node.start()
    assert (node.log, node.applied) == ("a1", [])


@pytest.mark.parametrize("next_leader", [2, 3])
def test_a_response_from_an_earlier_epoch_is_ignored(next_leader: int) -> None:
    node = Node().follow(2, epoch=1)
    late = node.take("Fetch")
    node.follow(next_leader, epoch=2).answer_fetch("a1", late, high_watermark=1)
    assert node.log == ""


def test_a_voter_takes_nothing_from_its_old_leader_after_a_vote() -> None:
    node = Node().follow(2, epoch=1)
    late = node.take("Fetch")
    assert node.grants(3, epoch=2)
    node.answer_fetch("a1", late)
    assert node.log == ""


def test_a_response_that_names_a_later_epoch_changes_only_the_leader() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1", current_leader=LeaderIdAndEpoch(2, 3))
    assert (node.log, node.raft.epoch) == ("", 3)


def test_only_the_leader_supplies_records() -> None:
    node = Node("a1")
    node.answer_fetch("b1", high_watermark=2)
    assert (node.log, node.applied) == ("a1", [])


MISMATCHES: dict[str, dict[str, Any]] = {
    "an error": {"error_code": ErrorCode.FENCED_LEADER_EPOCH},
    "a divergence": {"diverging_epoch": fetch.EpochEndOffset(2, 1)},
    "a snapshot": {"snapshot_id": fetch.SnapshotId(5, 3)},
    "a gap": {"records": batches("b2", 2)},
    "a repeated offset": {"records": batches("a2", 0)},
    "records of an earlier epoch": {"records": batches("b1", 1)},
    "records of a future epoch": {"records": batches("b4", 1)},
    "a damaged batch": {"records": batches("b2", 1).replace(b"b2", b"x2")},
}


@pytest.mark.parametrize("name", MISMATCHES)
def test_nothing_is_appended_or_committed_from_a_response_with(name: str) -> None:
    node = Node("a2").follow(2, epoch=3)
    node.answer_fetch(high_watermark=5, **MISMATCHES[name])
    assert (node.log, node.applied) == ("a2", [])


def test_fetched_records_keep_their_epochs() -> None:
    node = Node().follow(2, epoch=5)
    node.answer_fetch("a1 b3")
    assert node.lead().fetch(3, offset=0, last_epoch=0).records.startswith(batches("a1 b3"))


@pytest.mark.parametrize(
    ("epoch", "end_offset", "kept"),
    [
        (3, 3, "a1 b1 c3"),
        (1, 1, "a1"),
        (1, 3, "a1 b1"),
        (2, 4, "a1 b1"),
        (2, 1, "a1 b1"),
        (0, 0, ""),
    ],
)
def test_a_follower_cuts_its_log_where_the_common_epoch_ends(
    epoch: int, end_offset: int, kept: str
) -> None:
    node = Node("a1 b1 c3 d3").follow(2, epoch=5)
    node.answer_fetch(diverging_epoch=fetch.EpochEndOffset(epoch, end_offset))
    assert node.log == kept


def test_records_that_replace_others_are_flushed_too() -> None:
    node = Node("a1 b1 c1").follow(2, epoch=2)
    node.answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 1))
    node.answer_fetch("d2")
    node.lose_power()
    assert (node.log, positions(node)) == ("a1 d2", [(2, 2)])


def test_a_follower_stops_rather_than_cut_a_committed_record() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1 b1 c1", high_watermark=2)
    node.follow(3, epoch=2).answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 2))
    with pytest.raises(AssertionError, match="ConsistentCommittedData"):
        node.answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 1))
    assert node.log == "a1 b1"


def test_a_node_has_caught_up_only_with_all_that_was_committed_at_its_start() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1")
    assert not node.raft.is_caught_up
    node.answer_fetch("b1", high_watermark=3)
    assert not node.raft.is_caught_up
    node.answer_fetch("c1", high_watermark=9)
    assert node.raft.is_caught_up
