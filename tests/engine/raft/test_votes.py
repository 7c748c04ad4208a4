"""An epoch has at most one leader, which has every committed record (Raft §5.2, §5.4.1)."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from minikafka.engine.raft.raft import Role
from minikafka.engine.raft.replicated_log import DIRECTORY
from minikafka.simulator.disk import FlushFailed
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.common import LeaderIdAndEpoch
from tests.engine.raft.by_hand import Node, partition_of
from tests.engine.raft.raft_world import voter

FIVE = (1, 2, 3, 4, 5)


# --- the voter ---
def test_a_voter_has_one_vote_in_each_epoch() -> None:
    node = Node()
    assert node.grants(2, epoch=5)
    assert not node.grants(3, epoch=5)
    assert node.grants(2, epoch=5)  # the first response may have been lost
    assert node.grants(3, epoch=6)
    assert not node.grants(2, epoch=6)


def test_a_vote_for_node_zero_is_a_vote() -> None:
    node = Node(voters=(0, 1, 2))
    assert node.grants(0, epoch=5)
    assert not node.grants(2, epoch=5)


def test_a_vote_outlasts_the_voters_own_failed_pre_vote() -> None:
    node = Node()
    assert node.grants(2, epoch=5)
    for role in Role.PROSPECTIVE, Role.UNATTACHED:
        node.time_out()
        assert node.raft.role is role
        assert not node.grants(3, epoch=5)


@pytest.mark.parametrize("kraft_version", [0, 1])
def test_a_vote_outlasts_power_failures(kraft_version: int) -> None:
    node = Node(kraft_version=kraft_version)
    assert node.grants(2, epoch=5)
    for _ in range(2):
        node.lose_power()
        assert not node.grants(3, epoch=5)
    assert node.grants(2, epoch=5)


def test_a_vote_that_cannot_be_stored_is_not_sent() -> None:
    node = Node("a1")
    assert not node.grants(3, epoch=5)
    node.files.fail_flush()
    with pytest.raises(FlushFailed):
        node.grants(2, epoch=5, last_epoch=1, end_offset=1)


def test_an_observer_has_one_vote_too() -> None:
    """It may have become a voter in a record that it has not fetched yet."""
    node = Node(voters=(2, 3))
    assert node.grants(2, epoch=5)
    node.lose_power()
    assert not node.grants(3, epoch=5)


def test_a_candidate_with_a_new_disk_does_not_inherit_a_vote() -> None:
    node = Node()
    assert node.grants(2, epoch=5)
    assert not node.grants(2, epoch=5, disk=2)
    node.lose_power()
    assert not node.grants(2, epoch=5, disk=2)


def test_a_voter_does_not_vote_in_the_name_of_its_former_disk() -> None:
    assert not Node().grants(2, epoch=5, voter_directory_id=voter(1, disk=2).directory_id)


def test_a_voter_does_not_vote_in_the_name_of_another_node() -> None:
    for_node_2 = Node(kraft_version=0).stand().take("Vote", 2).body
    partition_of(for_node_2).voter_directory_id = bytes(16)
    (response,) = Node().handle(for_node_2)
    assert not partition_of(response).vote_granted


def test_a_voter_never_returns_to_an_earlier_epoch() -> None:
    node = Node("a1")
    assert not node.grants(2, epoch=5)  # the candidate's log is behind, but its epoch counts
    node.lose_power()
    assert not node.grants(3, epoch=4, last_epoch=1, end_offset=1)
    assert node.announce(3, epoch=4).error_code == ErrorCode.FENCED_LEADER_EPOCH
    node.answer_fetch(current_leader=LeaderIdAndEpoch(3, 4))
    assert (node.raft.leader_id, node.raft.epoch) == (-1, 5)


def test_a_voters_epoch_is_never_behind_its_log() -> None:
    node = Node()
    old_state = node.files.read(f"{DIRECTORY}/quorum-state")
    node.follow(2, epoch=5).answer_fetch("a5")
    node.files.replace(f"{DIRECTORY}/quorum-state", old_state)
    node.start()
    assert node.announce(3, epoch=4).error_code == ErrorCode.FENCED_LEADER_EPOCH


@pytest.mark.parametrize("pre_vote", [False, True])
@pytest.mark.parametrize(
    ("last_epoch", "end_offset", "granted"),
    [(1, 9, False), (2, 2, False), (2, 3, True), (3, 1, True)],
)
def test_no_vote_goes_to_a_log_that_is_behind(
    last_epoch: int, end_offset: int, granted: bool, pre_vote: bool
) -> None:
    assert Node("a1 b2 c2").grants(2, 5, last_epoch, end_offset, pre_vote=pre_vote) == granted


def test_a_voter_compares_with_its_unflushed_records_too() -> None:
    node = Node("a1").follow(2, epoch=1)
    node.slow_down_disk()
    node.answer_fetch("b1")
    assert not node.grants(3, epoch=2, last_epoch=1, end_offset=1)


def test_a_refusal_does_not_turn_into_a_vote_when_the_candidate_asks_again() -> None:
    node = Node("a1")
    assert not node.grants(2, epoch=5)
    assert not node.grants(2, epoch=5)


def test_no_vote_is_given_in_an_epoch_that_has_had_a_leader() -> None:
    node = Node().follow(2, epoch=5)
    assert not node.grants(3, epoch=5)
    node.lose_power()
    assert not node.grants(3, epoch=5)
    assert not Node().grants(3, epoch=5, last_epoch=5, end_offset=1)


def test_a_follower_keeps_the_leader_of_its_epoch() -> None:
    assert Node().follow(2, epoch=5).announce(3, epoch=5).leader_id == 2


def test_a_pre_vote_neither_uses_nor_frees_the_vote() -> None:
    node = Node()
    assert node.grants(3, epoch=5, pre_vote=True)
    assert node.grants(2, epoch=5)
    assert node.grants(3, epoch=5, pre_vote=True)
    assert not node.grants(3, epoch=5)


def test_no_pre_vote_is_given_against_a_working_leader() -> None:
    follower = Node().follow(2, epoch=1)
    follower.answer_fetch()
    for node in follower, Node().lead():
        assert not node.grants(3, epoch=1, last_epoch=1, end_offset=9, pre_vote=True)


# --- the candidate ---
def test_a_candidate_has_voted_for_itself() -> None:
    node = Node().stand()
    assert not node.grants(2, epoch=1)
    node.lose_power()
    assert not node.grants(2, epoch=1)


def test_a_candidate_stores_its_epoch_before_it_asks_for_votes() -> None:
    node = Node()
    node.time_out()
    node.files.fail_flush()
    with pytest.raises(FlushFailed):
        node.get_votes(2)
    assert all(each.pre_vote for each in node.pending("Vote"))


def test_a_candidate_describes_itself_and_the_voter_truthfully() -> None:
    request = Node("a1 b2 c2").follow(2, epoch=5).stand().take("Vote", 3).body
    data = partition_of(request)
    assert (request.cluster_id, data.replica_epoch, data.pre_vote) == ("c", 6, False)
    assert (data.last_offset_epoch, data.last_offset) == (2, 3)
    assert (data.replica_id, data.replica_directory_id) == voter(1)[:2]
    assert (request.voter_id, data.voter_directory_id) == voter(3)[:2]


@pytest.mark.parametrize("voters", [FIVE[:4], FIVE])
def test_a_candidate_needs_more_than_half_of_the_voters(voters: tuple[int, ...]) -> None:
    node = Node(voters=voters).stand()
    request = node.take("Vote", 4)
    node.answer_vote(request)
    node.answer_vote(request)
    node.answer_vote(node.take("Vote", 3), granted=False)
    assert node.raft.role is Role.CANDIDATE
    node.get_votes(2)
    assert node.raft.role is Role.LEADER


def test_a_candidate_that_all_refuse_does_not_lead() -> None:
    node = Node().stand()
    for each in 2, 3:
        node.answer_vote(node.take("Vote", each), granted=False)
    assert node.raft.role is Role.CANDIDATE


@pytest.mark.parametrize(
    "error", ["BROKER_NOT_AVAILABLE", "REQUEST_TIMED_OUT", "UNSUPPORTED_VERSION"]
)
def test_an_error_is_no_vote(error: str) -> None:
    node = Node().stand()
    node.take("Vote", 2).then(node.now, KafkaError(ErrorCode[error]))
    node.answer_vote(node.take("Vote", 3), error_code=ErrorCode[error])
    assert (node.raft.role, node.raft.epoch) == (Role.CANDIDATE, 1)


def test_a_late_pre_vote_is_no_vote() -> None:
    node = Node()
    node.time_out()
    late = node.take("Vote", 3)
    node.get_votes(2)
    node.answer_vote(late)
    assert node.raft.role is Role.CANDIDATE


def test_the_votes_of_an_earlier_election_do_not_count() -> None:
    node = Node(voters=FIVE).stand()
    node.get_votes(4)
    late = node.take("Vote", 5)
    node.stand().get_votes(2)
    node.answer_vote(late)
    assert (node.raft.role, node.raft.epoch) == (Role.CANDIDATE, 2)


def test_a_response_from_a_later_epoch_ends_the_candidacy() -> None:
    node = Node().stand()
    node.answer_vote(node.take("Vote", 2), leader_epoch=4)
    node.get_votes(3)
    assert (node.raft.role, node.raft.epoch) == (Role.UNATTACHED, 4)


# --- the leader ---
ENDS: dict[str, Callable[[Node], object]] = {
    "a later candidate": lambda node: node.grants(2, epoch=2),
    "a later leader": lambda node: node.announce(2, epoch=2),
    "silent followers": lambda node: node.wait(3000),
    "its resignation": lambda node: node.raft.resign(node.now),
    "a restart": Node.lose_power,
}


@pytest.mark.parametrize("end", ENDS)
def test_a_leader_stops_writing_and_serving_after(end: str) -> None:
    node = Node().lead()
    node.catch_up(2)
    assert node.raft.leads
    ENDS[end](node)
    assert not node.raft.leads
    assert node.leaders[-1][0] != 1
    assert node.fetch(3, 0, last_epoch=0).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert not node.grants(3, epoch=1)
    with pytest.raises(KafkaError, match="leads the quorum"):
        node.append("a1")


def test_a_leader_that_has_resigned_leads_again_only_in_a_later_epoch() -> None:
    node = Node().lead()
    node.raft.resign(node.now)
    node.time_out()
    assert (node.raft.role, node.raft.epoch) == (Role.UNATTACHED, 2)


def test_a_late_resignation_does_not_bring_its_epoch_back() -> None:
    former = Node().lead()
    former.raft.resign(former.now)
    node = Node().follow(2, epoch=5)
    node.handle(former.take("EndQuorumEpoch").body)
    node.wait(1500)
    assert (node.raft.role, node.raft.leader_id, node.raft.epoch) == (Role.FOLLOWER, 2, 5)


def test_only_voters_keep_a_leader_in_office() -> None:
    node = Node().lead()
    for replica, role in (2, Role.LEADER), (7, Role.RESIGNED):
        for _ in range(3):
            node.wait(1100)
            node.catch_up(replica)
        assert node.raft.role is role


@pytest.mark.parametrize("epoch", [1, 2])
def test_a_restarted_leader_does_not_believe_others_that_it_leads(epoch: int) -> None:
    node = Node().lead()
    node.lose_power()
    node.answer_fetch(current_leader=LeaderIdAndEpoch(1, epoch))
    assert (node.raft.leads, node.raft.leader_id) == (False, -1)


def test_a_restarted_leader_remembers_its_own_vote() -> None:
    node = Node()
    node.slow_down_disk()
    node.lead().lose_power()
    assert node.raft.log_end_offset == 0
    assert not node.grants(2, epoch=1)


def test_an_observer_of_a_lone_voter_never_stands_for_election() -> None:
    node = Node(voters=(2,))
    node.wait(10_000)
    assert (node.raft.role, node.pending("Vote")) == (Role.OBSERVER, [])


def test_a_lone_voter_continues_the_epoch_of_its_log() -> None:
    assert Node("a1 b3", voters=(1,), kraft_version=0).leaders == [(1, 3, 2)]
