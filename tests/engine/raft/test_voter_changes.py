"""Voters change one at a time, so that any two majorities overlap (Raft thesis §4.1, KIP-853)."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.raft.raft import Role
from minikafka.engine.raft.voters import Voter, VoterSet
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import fetch
from minikafka.wire.messages.add_raft_voter import AddRaftVoterRequest
from minikafka.wire.messages.api_versions import ApiVersionsResponse, SupportedFeatureKey
from minikafka.wire.messages.remove_raft_voter import RemoveRaftVoterRequest
from minikafka.wire.messages.update_raft_voter import UpdateRaftVoterRequest
from tests.engine.raft.by_hand import Node, voters_batch
from tests.engine.raft.raft_world import voter

DONE = [ErrorCode.NONE]
NOT_NOW = [ErrorCode.REQUEST_TIMED_OUT]


@pytest.fixture
def node() -> Node:
    """The leader of 1, 2 and 3. All have its whole log, and so has observer 4."""
    node = Node().lead()
    node.catch_up(2, 3, 4)
    return node


def add(node: Node, node_id: int, disk: int = 1, **fields: Any) -> list[Any]:
    new = voter(node_id, disk)
    return node.handle(
        AddRaftVoterRequest("c", 1000, node_id, new.directory_id, new.endpoints, **fields)
    )


def answer_versions(node: Node, highest: int = 1) -> None:
    features = [SupportedFeatureKey("kraft.version", 0, highest)]
    node.take("ApiVersions").then(node.now, ApiVersionsResponse(supported_features=features))


def remove(node: Node, node_id: int, disk: int = 1) -> list[Any]:
    return node.handle(RemoveRaftVoterRequest("c", node_id, voter(node_id, disk).directory_id))


def update(node: Node, node_id: int, disk: int = 1, epoch: int = 1) -> list[Any]:
    new = voter(node_id, disk)
    return node.handle(UpdateRaftVoterRequest("c", epoch, node_id, new.directory_id, new.endpoints))


def codes(responses: list[Any]) -> list[int]:
    return [each.error_code for each in responses]


# --- the leader ---
def test_a_change_is_done_when_a_majority_of_the_new_voters_has_it(node: Node) -> None:
    responses = add(node, 4)
    answer_versions(node)
    node.catch_up(2)
    assert responses == []
    node.catch_up(4)
    assert codes(responses) == DONE


def test_a_change_is_not_done_before_it_is_written(node: Node) -> None:
    responses = add(node, 4)
    node.append("a1")
    node.catch_up(2)
    assert responses == []


def test_a_removed_voter_stops_counting_at_once(node: Node) -> None:
    responses = remove(node, 3)
    node.catch_up(3)
    assert responses == []
    node.catch_up(2)
    assert codes(responses) == DONE


@pytest.mark.parametrize(("change", "node_id"), [(add, 5), (remove, 3), (update, 3)])
def test_a_change_waits_until_the_last_one_is_committed(
    node: Node, change: Any, node_id: int
) -> None:
    first = add(node, 4, ack_when_committed=False)
    assert codes(change(node, node_id)) == NOT_NOW
    answer_versions(node)
    assert codes(first) == DONE
    assert codes(change(node, node_id)) == NOT_NOW


def test_a_change_waits_until_the_leader_has_committed_in_its_epoch(node: Node) -> None:
    """An earlier leader may have begun another change, which only that commit rules out."""
    node.follow(2, epoch=2).lead()
    assert codes(remove(node, 3)) == NOT_NOW


def test_a_deposed_leader_does_not_write_the_change_that_it_began(node: Node) -> None:
    responses = add(node, 4)
    node.announce(2, epoch=2)
    answer_versions(node)
    assert (codes(responses), node.voters) == ([ErrorCode.NOT_LEADER_OR_FOLLOWER], [1, 2, 3])


def test_a_new_disk_cannot_take_a_voters_place_in_one_step(node: Node) -> None:
    assert codes(add(node, 3, disk=2)) == [ErrorCode.DUPLICATE_VOTER]
    assert codes(update(node, 3, disk=2)) == [ErrorCode.VOTER_NOT_FOUND]
    assert codes(remove(node, 3, disk=2)) == [ErrorCode.VOTER_NOT_FOUND]


@pytest.mark.parametrize("epoch", [0, 2])
def test_an_update_for_another_epoch_is_refused(node: Node, epoch: int) -> None:
    assert codes(update(node, 3, epoch=epoch)) == [ErrorCode.FENCED_LEADER_EPOCH]


def test_a_node_that_lags_is_not_added(node: Node) -> None:
    for _ in range(2):
        node.fetch(5, offset=0, last_epoch=0)
    responses = add(node, 5)
    answer_versions(node)
    assert (codes(responses), node.voters) == (NOT_NOW, [1, 2, 3])


def test_a_node_that_would_not_read_the_voters_from_the_log_is_not_added(node: Node) -> None:
    add(node, 4)
    answer_versions(node, highest=0)
    assert node.voters == [1, 2, 3]


def test_a_leader_that_removes_itself_does_not_count_and_then_resigns(node: Node) -> None:
    responses = remove(node, 1)
    node.catch_up(2)
    assert (responses, node.raft.leads) == ([], True)
    last = node.fetch(3, node.raft.log_end_offset, last_epoch=1)
    assert (codes(responses), node.raft.leads) == (DONE, False)
    assert last.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER


def test_the_last_voter_stays() -> None:
    assert codes(remove(Node(voters=(1,)), 1)) == [ErrorCode.INVALID_REQUEST]


def test_a_lone_voter_begins_a_new_epoch_if_it_loses_the_record_of_a_second_voter() -> None:
    """The other node may have fetched the record, so its offset must not recur in that epoch."""
    node = Node(voters=(1,))
    node.catch_up(2)
    node.slow_down_disk()
    add(node, 2)
    answer_versions(node)
    node.lose_power()
    assert (node.voters, node.raft.epoch, node.raft.leads) == ([1], 2, True)


def test_a_voter_that_is_no_longer_alone_resigns_without_a_majority() -> None:
    node = Node(voters=(1,))
    node.catch_up(2)
    add(node, 2)
    answer_versions(node)
    node.wait(3000)
    assert not node.raft.leads


def test_voters_are_fixed_until_an_upgrade_writes_them_with_their_disks() -> None:
    node = Node(kraft_version=0)
    node.first = node.first._replace(voters=VoterSet(map(Voter, (1, 2, 3))))
    node.start()
    node.lead().catch_up(2)
    assert codes(remove(node, 3)) == [ErrorCode.UNSUPPORTED_VERSION]
    with pytest.raises(KafkaError, match="3 has not fetched"):
        node.raft.upgrade(node.now)
    node.catch_up(3, disk=2)
    node.wait(1)
    node.catch_up(3)
    node.raft.upgrade(node.now)
    node.lose_power()
    assert node.raft.kraft_version == 1
    assert [each[:2] for each in node.raft.voters] == [voter(each)[:2] for each in (1, 2, 3)]


def test_the_first_leader_tells_observers_who_the_voters_are(node: Node) -> None:
    observer = Node(voters=(), kraft_version=0).follow(2, epoch=1)
    observer.answer_fetch(records=node.fetch(7, offset=0, last_epoch=0).records)
    assert (observer.voters, observer.raft.kraft_version) == ([1, 2, 3], 1)


# --- a follower ---
def follower_with(voters: list[int]) -> Node:
    """A follower whose second record changes the voters from 1 2 3, and is not committed."""
    node = Node("a1").follow(2, epoch=1)
    node.answer_fetch(records=voters_batch(voters, offset=1, epoch=1), high_watermark=1)
    return node


def test_an_uncommitted_change_counts_in_an_election() -> None:
    node = follower_with([1, 2, 3, 4])
    node.stand().get_votes(2)
    assert node.raft.role is Role.CANDIDATE


def test_a_truncated_change_is_undone() -> None:
    node = follower_with([1, 2, 3, 4])
    node.follow(3, epoch=2).answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 1))
    assert node.voters == [1, 2, 3]


def test_a_change_is_undone_even_if_the_leaders_epoch_ends_after_it() -> None:
    node = Node("a1").follow(2, epoch=2)
    node.answer_fetch(records=voters_batch([1, 2], offset=1, epoch=2))
    node.follow(3, epoch=3).answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 5))
    assert node.voters == [1, 2, 3]


def test_a_change_before_the_cut_stays() -> None:
    node = follower_with([1, 2, 3, 4])
    node.answer_fetch("b1")
    node.follow(3, epoch=2).answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 2))
    assert node.voters == [1, 2, 3, 4]


def test_a_snapshot_holds_only_committed_voters() -> None:
    node = follower_with([1, 2, 3, 4])
    assert node.take_snapshot()
    node.lose_power()
    assert node.voters == [1, 2, 3, 4]
    node.follow(3, epoch=2).answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 1))
    assert node.voters == [1, 2, 3]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_change_outlasts_the_deletion_of_its_record(restarts: bool) -> None:
    node = follower_with([1, 2, 3, 4])
    node.answer_fetch("b1", high_watermark=3)
    assert node.take_snapshot()
    node.answer_fetch("c1", high_watermark=4)
    node.answer_fetch(records=voters_batch([1, 3, 4], offset=4, epoch=1))
    assert node.take_snapshot()
    if restarts:
        node.first = node.first._replace(kraft_version=0)
        node.lose_power()
    node.follow(3, epoch=2).answer_fetch(diverging_epoch=fetch.EpochEndOffset(1, 4))
    assert (node.voters, node.raft.kraft_version) == ([1, 2, 3, 4], 1)


def test_a_voter_that_is_being_removed_stands_without_its_own_vote() -> None:
    node = follower_with([2, 3])
    node.time_out()
    node.get_votes(2)
    assert node.raft.role is Role.PROSPECTIVE
    node.get_votes(3, 2)
    assert node.raft.role is Role.CANDIDATE
    node.get_votes(3)
    assert (node.raft.role, node.voters) == (Role.LEADER, [2, 3])


def test_a_removed_voter_never_stands_for_election() -> None:
    node = follower_with([2, 3])
    node.answer_fetch(high_watermark=2)
    assert len(node.pending("Fetch")) == 1
    node.wait(10_000)
    assert (node.raft.role, node.pending("Vote")) == (Role.OBSERVER, [])
