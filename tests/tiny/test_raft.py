"""The promises of one voter: one leader for each epoch, and that leader has all commits."""

import pytest

from minikafka.tiny.partitions import KEY
from minikafka.tiny.raft import END_FILE, PATIENCE_MS, VOTE_FILE, StatusRequest, StatusResponse
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.vote import VoteRequest, VoteResponse
from minikafka.wire.topics import with_partitions

from .bench import FAILOVER, QUORUM, REPLICATION, T0, BrokerBench, E, batch, only
from .stories import flip

LOG = f"__cluster_metadata-0/{0:020}.log"


def status(epoch=0, leader=-1, end_offset=0, cluster_id=-1):
    return StatusResponse(epoch, leader, end_offset, cluster_id)


class Voter(BrokerBench):
    """Voter 1, with an empty disk."""

    def __init__(self, *parts, brokers=3):
        super().__init__(REPLICATION, QUORUM, *parts, key=KEY, brokers=brokers)

    def hear(self, statuses):
        """From now on, these voters tell their status, and the others are down."""
        self.peers[StatusRequest] = lambda voter, request: statuses.get(voter)
        for request in self.open(StatusRequest):
            self.answer(StatusRequest, statuses.get(self.receiver(request)))
        return self

    def votes(self, candidate, epoch, log=(9, 9), pre_vote=False):
        asked = {"replica_id": candidate, "replica_epoch": epoch, "pre_vote": pre_vote}
        asked |= {"last_offset_epoch": log[0], "last_offset": log[1]}
        self.reply = self.send(with_partitions(VoteRequest, {KEY: asked}))
        return not self.reply.body.error_code and self.reply.entry.vote_granted

    def gets(self, voter, granted=True, epoch=0, leader=-1):
        """Answer its request for a vote, and return that request."""
        result = {"vote_granted": granted, "leader_epoch": epoch, "leader_id": leader}
        return only(self.answer(VoteRequest, with_partitions(VoteResponse, {KEY: result}), voter))

    def win(self):
        self.gets(2)
        self.gets(2)
        assert self.status.leader == 1
        return self

    @property
    def status(self):
        return self.send(StatusRequest()).body


def founder(*parts, brokers=3):
    return Voter(*parts, brokers=brokers).hear(dict.fromkeys(range(2, 6), status()))


def follower():
    """It has voted for 2 in epoch 3, and has two records of epoch 2."""
    voter = founder()
    assert voter.votes(2, epoch=3)
    voter.give(batch(0, epoch=2), batch(1, epoch=2))
    return voter.hear({})


# --- voting ---
@pytest.mark.parametrize("meanwhile", [Voter.run, Voter.restart, lambda voter: voter.run(3_000)])
def test_a_voter_votes_for_one_candidate_in_each_epoch(meanwhile):
    voter = follower()
    meanwhile(voter)
    assert not voter.votes(3, epoch=3)
    assert voter.votes(2, epoch=3)
    assert voter.votes(3, epoch=4)


def test_a_candidate_has_voted_for_itself():
    voter = founder()
    voter.gets(2)
    voter.restart()
    assert not voter.votes(3, epoch=1)


@pytest.mark.parametrize("pre_vote", [False, True])
@pytest.mark.parametrize(
    ("log", "grants"), [((1, 9), False), ((2, 1), False), ((2, 2), True), ((3, 1), True)]
)
def test_a_log_that_is_behind_gets_no_vote(log, grants, pre_vote):
    assert follower().votes(3, 4, log, pre_vote) == grants


def test_a_later_epoch_is_stored_and_an_earlier_one_gets_no_vote():
    voter = follower()
    assert not voter.votes(3, epoch=5, log=(0, 0))
    voter.restart()
    assert not voter.votes(3, epoch=4)
    assert (voter.reply.entry.leader_epoch, voter.reply.entry.leader_id) == (5, -1)


def test_a_pre_vote_binds_nobody():
    voter = founder()
    assert voter.votes(2, epoch=1, pre_vote=True) and voter.votes(3, epoch=1)


def test_a_stranger_gets_no_vote():
    assert not founder().votes(7, epoch=1)


def test_a_voter_that_knows_a_leader_votes_for_nobody_else_in_its_epoch():
    voter = founder()
    voter.gets(2, granted=False, epoch=1, leader=2)
    assert not voter.votes(3, epoch=1)
    assert not voter.votes(3, epoch=1, pre_vote=True)


def test_a_voter_does_not_follow_the_leader_of_an_earlier_epoch():
    voter = follower()
    voter.gets(3, granted=False, epoch=2, leader=3)
    assert not voter.open(FetchRequest, to=3)


def test_a_voter_copies_nothing_from_the_old_leader_after_its_vote():
    voter = follower()
    assert voter.votes(3, epoch=4, log=(2, 2))
    voter.give(batch(2, epoch=3))
    assert voter.status.end_offset == 2


# --- standing for election ---
def test_a_candidate_tells_its_true_log_and_begins_a_new_epoch():
    voter = follower()
    first, second = voter.gets(2), voter.gets(2)
    assert [(it.pre_vote, it.replica_epoch) for it in (first, second)] == [(True, 3), (False, 4)]
    assert (second.replica_id, second.last_offset_epoch, second.last_offset) == (1, 2, 2)


@pytest.mark.parametrize("granted", [False, True, None])
def test_a_candidate_needs_a_majority_of_all_voters(granted):
    voter = founder(brokers=4)
    for other in 2, 3, 2, 4:  # two pre-votes, one vote, and a late pre-vote
        voter.gets(other)
    if granted is not None:
        voter.gets(3, granted)
    voter.run(1_000)
    assert (voter.status.leader == 1) == bool(granted)


def test_without_pre_votes_no_epoch_begins():
    voter = founder()
    voter.run(3_000)
    assert voter.status.epoch == 0


def test_votes_of_an_earlier_epoch_make_no_leader():
    voter = founder()
    voter.gets(2)
    assert voter.votes(3, epoch=2)
    voter.gets(2, epoch=1)
    assert voter.status.leader == -1


# --- leading ---
def test_a_majority_commits_only_with_a_record_of_the_leaders_epoch():
    voter = follower().win()
    voter.fetch(3, 2)
    assert voter.partition.high_watermark == 0
    voter.fetch(3, 3)
    assert voter.partition.high_watermark == 3


@pytest.mark.parametrize(
    "event",
    [Voter.restart, lambda voter: voter.run(3_500), lambda voter: voter.votes(3, 2, log=(0, 0))],
    ids=["a restart", "no fetches", "a later epoch"],
)
def test_a_leader_steps_down(event):
    voter = founder().win()
    event(voter)
    assert voter.status.leader == -1


@pytest.mark.parametrize(
    ("epochs", "error"), [([1, 1], E.NONE), ([1, 2], E.NOT_CONTROLLER), ([1], E.NOT_CONTROLLER)]
)
def test_a_lease_needs_a_majority_that_knows_no_later_epoch(epochs, error):
    voter = founder(FAILOVER, brokers=4)
    for other in 2, 3, 2, 3:
        voter.gets(other)
    voter.hear({other: status(epoch) for other, epoch in enumerate(epochs, start=2)})
    beat = voter.send(BrokerHeartbeatRequest(broker_id=2, broker_epoch=7))
    for other in 2, 3, 2, 3:
        voter.fetch(other, voter.status.end_offset)
    assert beat.body.error_code == error


def test_only_the_metadata_log_is_committed_by_a_majority():
    voter = founder()
    voter.key = T0
    write = voter.become().produce()
    voter.fetch(2, 1)
    assert write.body is None


# --- a disk that has lost something ---
def test_a_restart_keeps_the_records_of_the_current_epoch():
    voter = follower()
    voter.give(batch(2, epoch=3))
    voter.restart()
    assert voter.status.end_offset == 3


@pytest.mark.parametrize(
    "damage",
    [
        lambda files: files.remove(VOTE_FILE),
        lambda files: files.replace(END_FILE, b"?"),
        lambda files: files.replace(LOG, batch(0, epoch=2)),
    ],
)
def test_a_voter_that_has_lost_something_neither_votes_nor_stands(damage):
    voter = follower()
    damage(voter.files)
    for _ in range(2):
        voter.restart()
        voter.hear({2: status(), 3: status()}).run(1_000)
        assert not voter.open(VoteRequest) and not voter.votes(3, epoch=9)


def test_a_truncation_is_no_loss():
    voter = follower()
    voter.give(diverging=(2, 1))
    voter.restart()
    assert voter.votes(3, epoch=4, log=(2, 1))


def test_a_record_that_a_crash_has_left_unnoted_is_missed_later():
    voter = follower()
    voter.files.replace(END_FILE, b"1")
    voter.restart()
    voter.files.replace(LOG, batch(0, epoch=2))
    voter.restart()
    assert not voter.votes(3, epoch=4)


def test_a_damaged_epoch_does_not_put_a_log_ahead():
    voter = follower()
    voter.files.remove(voter.partition.epochs_file)
    flip(voter.files, LOG, len(batch()) + 15, 4)
    voter.restart()
    assert voter.status.end_offset == 1


def test_a_recovery_ends_with_a_record_of_the_current_epoch_and_all_commits():
    voter = Voter().hear({2: status(3, leader=2, end_offset=3), 3: status(3)})
    voter.give(batch(0, epoch=2), batch(1, epoch=2))
    voter.give(diverging=(2, 1))
    assert not voter.votes(3, epoch=4)
    voter.give(batch(1, epoch=3), committed=3)
    assert not voter.votes(3, epoch=4)
    voter.give(batch(2, epoch=3), committed=3)
    assert voter.votes(3, epoch=4)


def test_a_recovering_voter_follows_no_leader_that_may_have_been_replaced():
    voter = Voter().hear({2: status(3, leader=2, end_offset=3)})
    voter.run(1_000)
    assert not voter.open(FetchRequest)


@pytest.mark.parametrize(("brokers", "begins"), [(3, True), (4, False)])
def test_only_a_majority_of_empty_voters_begins_a_cluster_and_it_waits_first(brokers, begins):
    voter = Voter(brokers=brokers).hear({2: status()})
    voter.run(PATIENCE_MS)
    assert not voter.votes(2, epoch=1)
    voter.run(500)
    assert voter.votes(2, epoch=1) == begins


def test_a_voter_with_topics_begins_no_new_cluster():
    voter = Voter()
    voter.files.make_directory("orders-0")
    voter.restart()
    assert not voter.hear({2: status(), 3: status()}).votes(2, epoch=1)


def test_a_voter_tells_its_cluster_once_the_first_batch_is_committed():
    voter = follower()
    assert voter.status.cluster_id == -1
    voter.give(committed=1)
    assert voter.status.cluster_id != -1


def test_a_voter_does_not_mix_its_log_with_another_clusters():
    voter = follower().hear({2: status(cluster_id=7)})
    voter.files.make_directory("orders-0")
    voter.restart()
    assert not voter.votes(2, epoch=4)
    with pytest.raises(OSError, match="belongs to another cluster"):
        voter.hear({2: status(cluster_id=7), 3: status(cluster_id=7)}).run(200)
