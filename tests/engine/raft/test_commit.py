"""The leader commits only what a majority of the voters has flushed (Raft §5.3, §5.4.2)."""

from __future__ import annotations

import pytest

from minikafka.engine.raft.voters import Voter, VoterSet
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import fetch
from tests.engine.raft.by_hand import FLUSH_MS, Node, batches, partition_of


def leader(log: str = "", voters: tuple[int, ...] = (1, 2, 3)) -> Node:
    """A new leader. With fixed voters, it begins its epoch with exactly one control record."""
    return Node(log, voters, kraft_version=0).lead()


@pytest.mark.parametrize("voters", [(1, 2, 3, 4), (1, 2, 3, 4, 5)])
def test_a_record_is_committed_when_a_majority_has_it(voters: tuple[int, ...]) -> None:
    node = leader(voters=voters)
    assert node.append("a1", "b1") == 1
    node.catch_up(2, 2)
    assert node.applied == []
    node.catch_up(3)
    assert node.applied == ["a1", "b1"]


def test_a_fetch_acknowledges_only_the_records_before_its_offset() -> None:
    node = leader()
    node.append("a1")
    node.append("b1")
    response = node.fetch(2, offset=2, last_epoch=1)
    assert (response.records, response.high_watermark) == (batches("b1", 2), 2)
    assert node.applied == ["a1"]


def test_the_leaders_own_copy_counts_only_when_it_is_flushed() -> None:
    node = leader()
    node.slow_down_disk()
    node.append("a1")
    node.append("b1")  # too late for the flush that has begun
    node.catch_up(2)
    assert node.applied == []
    node.wait(FLUSH_MS)
    assert node.applied == ["a1"]
    node.wait(FLUSH_MS)
    assert node.applied == ["a1", "b1"]
    node.lose_power()
    assert node.log == "a1 b1"


def test_a_lone_voter_waits_for_its_disk() -> None:
    node = Node(voters=(1,))
    node.slow_down_disk()
    node.append("a1")
    node.lose_power()
    assert node.applied == ["a1"]


def test_older_records_are_committed_only_with_one_of_the_leaders_epoch() -> None:
    node = leader("a1 b1")
    node.fetch(2, offset=2, last_epoch=1)
    assert node.applied == []
    node.fetch(2, offset=3, last_epoch=2)
    assert node.applied == ["a1", "b1"]


def test_older_records_that_were_unflushed_at_the_election_are_no_exception() -> None:
    node = Node().follow(2, epoch=1)
    node.slow_down_disk()
    node.answer_fetch("a1")
    node.lead().wait(2 * FLUSH_MS)
    node.fetch(2, offset=1, last_epoch=1)
    assert node.applied == []


def test_a_new_leader_does_not_report_the_high_watermark_that_it_had_as_a_follower() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1", high_watermark=1)
    assert node.lead().fetch(3, offset=0, last_epoch=0).high_watermark == -1


def test_a_late_fetch_takes_no_commit_back() -> None:
    node = leader()
    node.append("a1")
    node.catch_up(2)
    assert node.fetch(2, offset=1, last_epoch=1).high_watermark == 2


def test_a_follower_that_has_lost_a_record_no_longer_counts_for_it() -> None:
    node = leader(voters=(1, 2, 3, 4, 5))
    node.append("a1")
    node.catch_up(2)
    node.fetch(2, offset=0, last_epoch=0)
    node.catch_up(3)
    assert node.applied == []


def test_a_voter_that_is_known_only_by_its_id_counts_with_its_latest_disk() -> None:
    node = Node(kraft_version=0)
    node.first = node.first._replace(voters=VoterSet(map(Voter, range(1, 6))))
    node.start()
    node.lead().append("a1")
    node.catch_up(2)
    node.wait(1)
    node.fetch(2, offset=0, last_epoch=0, disk=2)
    node.catch_up(3)
    assert node.applied == []
    node.catch_up(4)
    assert node.applied == ["a1"]


@pytest.mark.parametrize(("replica", "disk"), [(7, 1), (2, 2)], ids=["observer", "new disk"])
def test_only_voters_count(replica: int, disk: int) -> None:
    node = Node("a1").lead()
    node.catch_up(replica, disk=disk)
    assert node.applied == []


@pytest.mark.parametrize(
    ("epoch", "error"), [(1, "FENCED_LEADER_EPOCH"), (3, "UNKNOWN_LEADER_EPOCH")]
)
def test_a_fetch_for_another_epoch_is_neither_served_nor_counted(epoch: int, error: str) -> None:
    node = leader("a1")
    response = node.fetch(2, offset=1, last_epoch=1, epoch=epoch)
    assert (response.error_code, response.records) == (ErrorCode[error], b"")
    node.catch_up(2, epoch=epoch)
    assert node.applied == []


def test_a_fetch_from_another_cluster_does_not_count() -> None:
    node = leader("a1")
    request = node.fetch_request(2, offset=2, last_epoch=2)
    request.cluster_id = "other"
    assert node.handle(request)[0].error_code == ErrorCode.INCONSISTENT_CLUSTER_ID
    assert node.applied == []


def test_a_fetch_of_another_topic_does_not_count() -> None:
    node = leader("a1")
    request = node.fetch_request(2, offset=2, last_epoch=2)
    request.topics[0].topic_id = b"t" * 16
    assert node.handle(request)[0].error_code == ErrorCode.INVALID_REQUEST
    assert node.applied == []


@pytest.mark.parametrize(
    ("offset", "last_epoch", "common"),
    [(3, 1, (1, 2)), (2, 2, (1, 2)), (4, 3, (3, 3)), (5, 4, (4, 4))],
)
def test_a_log_that_diverges_gets_no_records_and_does_not_count(
    offset: int, last_epoch: int, common: tuple[int, int]
) -> None:
    node = leader("a1 b1 c3")
    response = node.fetch(2, offset, last_epoch)
    assert (response.diverging_epoch, response.records) == (fetch.EpochEndOffset(*common), b"")
    node.append("d4")
    assert node.applied == []


@pytest.mark.parametrize(("offset", "last_epoch"), [(2, 3), (2, -1), (-1, 2)])
def test_an_impossible_position_is_refused(offset: int, last_epoch: int) -> None:
    assert leader("a1").fetch(2, offset, last_epoch).error_code == ErrorCode.INVALID_REQUEST


def test_a_waiting_fetch_gets_the_next_record_once_and_does_not_acknowledge_it() -> None:
    node = leader()
    request = node.fetch_request(2, offset=1, last_epoch=1)
    request.max_wait_ms = 500
    responses = node.handle(request)
    node.append("a1")
    node.append("b1")
    assert [partition_of(each).records for each in responses] == [batches("a1", 1)]
    assert node.applied == []


def test_a_clean_stop_flushes_the_log() -> None:
    node = leader()
    node.slow_down_disk()
    node.append("a1")
    node.raft.close(node.now)
    node.lose_power()
    assert node.log == "a1"


def test_acknowledgements_from_an_earlier_leadership_do_not_count() -> None:
    node = leader(voters=(1, 2, 3, 4, 5))
    node.append("a1", "b1", "c1")
    node.catch_up(5)
    node.follow(2, epoch=2).answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 1))
    node.lead().append("d3")
    node.catch_up(2)
    assert node.applied == []


def test_a_deposed_leader_commits_nothing_when_its_flush_ends() -> None:
    node = leader()
    node.slow_down_disk()
    node.append("a1")
    node.catch_up(2)
    node.follow(3, epoch=2).wait(FLUSH_MS)
    assert node.applied == []


def test_a_deposed_leader_gives_a_waiting_fetch_no_records() -> None:
    node = leader()
    request = node.fetch_request(7, offset=1, last_epoch=1)
    request.max_wait_ms = 500
    responses = node.handle(request)
    node.follow(3, epoch=2).answer_fetch("a2")
    assert partition_of(responses[0]).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    node.wait(500)
    assert len(responses) == 1
