"""A snapshot stands for exactly the records that it replaces, even after a crash (KIP-630)."""

from __future__ import annotations

from itertools import count
from typing import Any

import pytest

from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.raft import replicated_log, snapshots
from minikafka.engine.raft.replicated_log import DIRECTORY
from minikafka.engine.raft.snapshots import SnapshotId
from minikafka.record import batch
from minikafka.simulator.disk import Killed
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import fetch, fetch_snapshot
from tests.engine.raft.by_hand import FLUSH_MS, Node, batches, partition_of, voters_batch


def with_snapshots(*logs: str, voters: tuple[int, ...] = (1, 2, 3)) -> Node:
    """A follower in epoch 5 that has taken a snapshot after each of these parts of its log."""
    node = Node(voters=voters).follow(2, epoch=5)
    for log in logs:
        node.answer_fetch(log, high_watermark=99)
        node.wait(1)
        assert node.take_snapshot()
        node.wait(10)
    return node


def paths(node: Node, suffix: str = ".checkpoint") -> list[str]:
    return [f"{DIRECTORY}/{name}" for name in node.files.list(DIRECTORY) if name.endswith(suffix)]


def offer(node: Node, log: str, voters: tuple[int, ...] = (1, 2, 3)) -> bytes:
    """Tell the node to fetch a snapshot of this log. Returns the snapshot's file."""
    source = with_snapshots(log, voters=voters)
    node.answer_fetch(snapshot_id=fetch.SnapshotId(len(log.split()), int(log[-1])))
    return source.files.read(*paths(source))


def fetch_piece(node: Node, snapshot: tuple[int, int], position: int = 0, epoch: int = 6) -> Any:
    data = fetch_snapshot.PartitionSnapshot(
        current_leader_epoch=epoch, snapshot_id=fetch.SnapshotId(*snapshot), position=position
    )
    topics = [fetch_snapshot.TopicSnapshot(METADATA_TOPIC, [data])]
    request = fetch_snapshot.FetchSnapshotRequest(replica_id=2, max_bytes=100, topics=topics)
    return partition_of(*node.handle(request))


# --- writing and loading ---
@pytest.mark.parametrize("slice_bytes", [70, 1 << 20])
def test_a_restart_applies_the_latest_snapshot_and_then_the_rest(
    slice_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(replicated_log, "SLICE_BYTES", slice_bytes)
    monkeypatch.setattr(snapshots, "READ_BYTES", slice_bytes)
    node = with_snapshots("a1", "b1", "c2")
    node.answer_fetch("d2")
    node.lose_power()
    node.wait(1)
    assert (node.applied, node.applied_end, node.log) == (["a1", "b1", "c2"], 3, "c2 d2")
    assert not node.raft.is_caught_up
    node.answer_fetch(high_watermark=4)
    assert node.applied == ["a1", "b1", "c2", "d2"]


def test_a_snapshot_replaces_nothing_until_it_is_flushed() -> None:
    node = with_snapshots("a1")
    node.answer_fetch("b1", high_watermark=2)
    node.slow_down_disk()
    assert node.take_snapshot()
    node.wait(FLUSH_MS - 1)
    node.lose_power()
    node.wait(1)
    assert (node.applied, node.log, paths(node, ".part")) == (["a1"], "b1", [])


def test_a_snapshot_is_written_only_once() -> None:
    node = Node("a1", voters=(1,))
    node.slow_down_disk()
    assert node.take_snapshot()
    assert not node.take_snapshot()
    node.wait(FLUSH_MS)
    assert not node.take_snapshot()


@pytest.mark.parametrize("damage", ["a wrong byte", "no footer", "only the header", "no bytes"])
def test_a_node_does_not_start_from_a_snapshot_with(damage: str) -> None:
    node = with_snapshots("a1")
    (path,) = paths(node)
    data = node.files.read(path)
    _, body, footer = (position for position, _ in batch.batches(data))
    damaged = {
        "a wrong byte": data.replace(b"a1", b"x1"),
        "no footer": data[:footer],
        "only the header": data[:body],
        "no bytes": b"",
    }
    node.files.replace(path, damaged[damage])
    with pytest.raises(OSError, match="the snapshot is damaged"):
        node.start()


def test_a_node_does_not_start_without_the_beginning_of_its_log() -> None:
    node = with_snapshots("a1", "b1")
    for path in paths(node):
        node.files.remove(path)
    with pytest.raises(OSError, match="no snapshot covers"):
        node.start()


def with_a_lost_segment(snapshot_end: int) -> Node:
    """A node with the log "a1 b1 c1 d1", whose segment with c is gone."""
    node = with_snapshots("a1")
    for name in "b1", "c1":
        node.answer_fetch(name, high_watermark=snapshot_end)
        node.raft.log.log.roll(node.now // 1000)
    node.take_snapshot()
    node.answer_fetch("d1")
    node.files.remove(paths(node, ".log")[-2])
    return node


def test_a_node_does_not_start_with_a_hole_after_its_snapshot() -> None:
    with pytest.raises(OSError, match="is missing"):
        with_a_lost_segment(snapshot_end=2).start()


def test_a_hole_before_the_snapshot_is_never_served() -> None:
    node = with_a_lost_segment(snapshot_end=3)
    node.start()
    assert node.lead().fetch(2, offset=2, last_epoch=1).snapshot_id == fetch.SnapshotId(3, 1)


# --- the leader ---
@pytest.mark.parametrize(("offset", "last_epoch"), [(0, 0), (1, 2), (2, 1), (2, 3), (9, 1)])
def test_a_log_that_the_leader_cannot_compare_gets_the_snapshot(
    offset: int, last_epoch: int
) -> None:
    node = with_snapshots("a2 b2", "c4").lead()
    response = node.fetch(2, offset, last_epoch)
    assert (response.snapshot_id, response.records) == (fetch.SnapshotId(3, 4), b"")
    node.append("d6")
    assert not node.raft.leads  # the fetch has committed nothing


def test_a_log_is_compared_with_the_snapshot_at_which_the_leaders_log_begins() -> None:
    node = with_snapshots("a1", "b2", "c3").lead()
    assert node.fetch(2, offset=2, last_epoch=1).snapshot_id == fetch.SnapshotId(3, 3)


def test_the_file_with_the_first_voters_is_no_snapshot_of_the_log() -> None:
    node = Node("a1")
    node.files.replace(
        f"{DIRECTORY}/{SnapshotId(0, 0).name}.checkpoint", voters_batch([1, 2], 0, 0)
    )
    node.start()
    assert node.voters == [1, 2]
    node.lead().catch_up(2)
    assert node.applied == ["a1"]
    assert fetch_piece(node, (0, 0), epoch=2).error_code == ErrorCode.SNAPSHOT_NOT_FOUND


def test_a_log_that_matches_is_not_replaced_by_a_snapshot() -> None:
    node = with_snapshots("a2 b2", "c4").lead()
    assert node.fetch(2, offset=2, last_epoch=2).records == batches("c4", 2)
    assert node.fetch(2, offset=3, last_epoch=4).records


@pytest.mark.parametrize(("last_epoch", "common"), [(2, (2, 2)), (3, (2, 2)), (4, (4, 3))])
def test_a_log_that_diverges_after_the_snapshot_is_cut(
    last_epoch: int, common: tuple[int, int]
) -> None:
    node = with_snapshots("a2 b2", "c4").lead()
    assert node.fetch(2, 4, last_epoch).diverging_epoch == fetch.EpochEndOffset(*common)


def test_the_pieces_add_up_to_the_requested_snapshot() -> None:
    node = with_snapshots("a1", "b2").lead()
    file = node.files.read(paths(node)[0])
    pieces = [fetch_piece(node, (1, 1), position) for position in range(0, len(file), 100)]
    assert b"".join(each.unaligned_records for each in pieces) == file
    assert {each.size for each in pieces} == {len(file)}


def test_a_piece_that_the_leader_cannot_give_is_an_error() -> None:
    node = with_snapshots("a1").lead()
    assert fetch_piece(node, (2, 1)).error_code == ErrorCode.SNAPSHOT_NOT_FOUND
    assert fetch_piece(node, (1, 1), 9999).error_code == ErrorCode.POSITION_OUT_OF_RANGE
    assert fetch_piece(node, (1, 1), epoch=5).error_code == ErrorCode.FENCED_LEADER_EPOCH


# --- the follower ---
def test_a_fetched_snapshot_replaces_the_log_the_state_and_the_voters() -> None:
    node = with_snapshots("a1")
    node.answer_fetch("x1 y1 z1")
    file = offer(node, "a1 b2", voters=(1, 2, 4))
    node.answer_piece(file, 0, len(file) - 1)
    assert node.log == "a1 x1 y1 z1"
    node.answer_piece(file, node.pending("FetchSnapshot")[0].position)
    for _ in range(2):
        node.wait(1)
        assert (node.log, node.applied, node.voters) == ("", ["a1", "b2"], [1, 2, 4])
        assert len(paths(node)) == 1
        (request,) = node.pending("Fetch")
        assert (request.fetch_offset, request.last_fetched_epoch) == (2, 2)
        node.lose_power()


def test_a_voter_with_only_a_snapshot_still_refuses_a_log_that_is_behind() -> None:
    node = Node().follow(2, epoch=5)
    node.answer_piece(offer(node, "a1 b2"))
    assert not node.grants(3, epoch=6, last_epoch=1, end_offset=9)


@pytest.mark.parametrize(
    ("position", "error"), [(50, 0), (150, 0), (100, ErrorCode.SNAPSHOT_NOT_FOUND)]
)
def test_a_download_starts_over_after_a_piece_that_does_not_fit(position: int, error: int) -> None:
    node = Node().follow(2, epoch=5)
    file = offer(node, "a1 b2")
    node.answer_piece(file, 0, 100)
    node.answer_piece(file, position, error_code=error)
    node.wait(100)
    assert paths(node) == []
    node.answer_piece(offer(node, "a1 b2"))
    node.wait(1)
    assert node.applied == ["a1", "b2"]


def test_a_snapshot_from_a_former_leader_does_not_erase_newer_records() -> None:
    node = Node().follow(2, epoch=5)
    node.slow_down_disk()
    node.answer_piece(offer(node, "a1"))
    node.follow(3, epoch=6).answer_fetch("a1 b6")
    node.wait(FLUSH_MS)
    assert node.log == "a1 b6"


@pytest.mark.parametrize("log", ["b2", "x1 y1 z1"], ids=["shorter", "diverging"])
def test_a_crash_during_an_installation_leaves_the_old_log_or_the_snapshot(log: str) -> None:
    outcomes = set()
    for operations in count():
        node = with_snapshots("a1")
        node.answer_fetch(log)
        file = offer(node, "a1 b2 c2")
        node.files.kill_after(operations)
        try:
            node.answer_piece(file)
        except Killed:
            node.lose_power()
            node.wait(1)
            outcomes.add((" ".join(node.applied), node.log, node.raft.log_end_offset))
            assert len(paths(node)) == 1
        else:
            break
    assert outcomes == {("a1", log, 1 + len(log.split())), ("a1 b2 c2", "", 3)}


def test_a_snapshot_that_arrives_while_another_is_loading_replaces_it() -> None:
    node = Node().follow(2, epoch=5)
    node.answer_piece(offer(node, "a1"))
    node.answer_piece(offer(node, "a1 b2"))
    node.wait(0.001)
    assert node.applied == []
    node.wait(1)
    assert node.applied == ["a1", "b2"]
