"""Bugs that minikafka once had, or that the search once missed. Each function puts one in."""

from __future__ import annotations

from minikafka.engine.broker.member import Member
from minikafka.engine.broker.registration import Registration
from minikafka.engine.consumer.classic_protocol import ClassicMembership
from minikafka.engine.consumer.commits import Commits
from minikafka.engine.controller import elections, partitions
from minikafka.engine.controller.controller import Controller
from minikafka.engine.group import consumer
from minikafka.engine.group.classic import ClassicGroup
from minikafka.engine.log import checkpoint, gaps, recovery, retries
from minikafka.engine.log.end_offsets import EndOffsets
from minikafka.engine.log.transactions import Transactions
from minikafka.engine.metadata.image import MetadataImage
from minikafka.engine.raft.follower import Follower
from minikafka.engine.raft.raft import Raft
from minikafka.engine.raft.voters import VoterHistory
from minikafka.engine.replica.fetcher import Fetcher
from minikafka.engine.transaction.shard import Shard
from minikafka.rules import transactions
from minikafka.ruleset import RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError


def frozen_isr(patch):
    """A leader does not learn that ClearElrRecord has raised the partition epoch."""

    def clear_elr(self, name, clear=MetadataImage._clear_elr):
        before = dict(self.changed_topics)
        clear(self, name)
        self.changed_topics = before

    patch.setattr(MetadataImage, "_clear_elr", clear_elr)


def replaced_broker(patch):
    """A replaced broker goes on fetching, with an epoch that matches every epoch."""

    def on_response(self, now, response, handle=Registration._on_response):
        handle(self, now, response)
        if getattr(response, "error_code", 0) == ErrorCode.STALE_BROKER_EPOCH:
            self.epoch, self.must_register = -1, True

    patch.setattr(Registration, "_on_response", on_response)
    patch.setattr(Registration, "is_replaced", False)


def removed_voter(patch):
    """A node keeps asking a leader whose address it does not know."""

    def on_fetched(self, now, node_id, response, handle=Follower._on_fetched):
        handle(self, now, node_id, response)
        has_failed = isinstance(response, KafkaError)
        self._doubts_leader = has_failed and response.code != ErrorCode.NETWORK_EXCEPTION

    def controller_address(self, node_id):
        address = self.quorum.address_of(node_id)
        return address and f"{address[0]}:{address[1]}"

    patch.setattr(Follower, "_on_fetched", on_fetched)
    patch.setattr(Member, "controller_address", controller_address)


def old_subscription(patch):
    """A loaded group keeps each member as its first record describes it."""

    def apply(self, value, apply=ClassicGroup.apply):
        is_loaded, self.shard.is_loaded = self.shard.is_loaded, True
        apply(self, value)
        self.shard.is_loaded = is_loaded

    patch.setattr(ClassicGroup, "apply", apply)


def missing_log(patch):
    """Only the periodic checkpoint shows that a log has existed."""
    patch.setattr(EndOffsets, "read", lambda self: {})


def unchecked_indexes(patch):
    """A broker trusts whichever transaction indexes it finds."""
    patch.setattr(Transactions, "changed_since", lambda self, checksums: set())
    patch.setattr(checkpoint, "read_checksums", lambda files, emit: {})


def unnoticed_gap(patch):
    """A replica does not notice that an old segment is gone."""
    patch.setattr(recovery, "find_missing", lambda log, now_ms: None)


def forgotten_gap(patch):
    """An empty list of gaps is never flushed, and a segment keeps its incomplete batch."""

    def write_lines(files, path, lines, flush):
        entries = [*lines]
        checkpoint.write_lines(files, path, entries, flush=bool(entries))

    patch.setattr(gaps, "write_lines", write_lines)
    patch.setattr(gaps, "_valid_bytes", lambda segment: None)


def both_give_up(patch):
    """A process gives up for good when it sees another one's registration."""

    def is_replaced(self):
        found = self.metadata.image.brokers.get(self.request.broker_id)
        if found is not None and found.incarnation_id != self.request.incarnation_id:
            self._is_replaced |= self._was_unfenced or 0 <= self.epoch < found.broker_epoch
        return self._is_replaced

    patch.setattr(Registration, "is_replaced", property(is_replaced))


def cleared_eligible(patch):
    """A higher min.insync.replicas clears the eligible replicas of a partition with an ISR."""

    def plan_after_configs(self, records, planned, plan=Controller.plan_after_configs):
        return plan(self, records)

    patch.setattr(Controller, "plan_after_configs", plan_after_configs)


def forgotten_leader(patch):
    """The last leader is not noted if it was lost before eligible replicas were turned on."""

    def last_leader(old, new):
        return (old.leader,) if old.leader in new.replicas else ()

    patch.setattr(elections, "_last_leader", last_leader)


def trusted_after_kill(patch):
    """A killed broker stays eligible, although the simulator should distrust its log."""

    def register(self, now, original=Member._register):
        self.replicas.logs.had_clean_shutdown = True
        original(self, now)

    patch.setattr(Member, "_register", register)


def forgotten_vote(patch):
    """A voter forgets its vote when it follows a leader, or looks for one, in the same epoch."""

    def follow(self, epoch, leader_id, now, voted=(), follow=Raft._follow):
        follow(self, epoch, leader_id, now, voted)

    patch.setattr(Raft, "_follow", follow)


def late_truncation(patch):
    """A follower accepts a response that its leader has sent in an earlier epoch."""

    def handle_results(self, results, now, handle=Fetcher._handle_results):
        self.partitions = {each: each.leader_epoch for each in self.partitions}
        handle(self, results, now)

    patch.setattr(Fetcher, "_handle_results", handle_results)


def stale_eligible(patch):
    """Replicas stay eligible when a lower min.insync.replicas lets the leader commit alone."""
    patch.setattr(Controller, "plan_after_configs", lambda self, records, planned=None: [])


def hasty_coordinator(patch):
    """A new coordinator tells offsets before it knows what its predecessor has committed."""
    patch.setattr("minikafka.engine.group.shard.Shard.knows_committed", True)


def shared_partition(patch):
    """A member gets a partition that its last owner has not given up yet."""

    def reconcile(current, target, epoch, reported, taken, reconcile=consumer.reconcile):
        return reconcile(current, target, epoch, reported, taken=())

    patch.setattr(consumer, "reconcile", reconcile)


def late_proposal(patch):
    """The controller accepts an ISR proposal although the ISR has changed since it was made."""

    def check(old, sender, requested, isr, check=partitions._check_alteration):
        epoch = min(old.partition_epoch, requested.partition_epoch)
        check(old._replace(partition_epoch=epoch), sender, requested, isr)

    patch.setattr(partitions, "_check_alteration", check)


def late_marker(patch):
    """A partition lets a second copy of a marker end the producer's next transaction."""

    def marker_error(epoch, known_epoch, coordinator_epoch, known, is_open, version):
        return transactions.marker_error(
            epoch, known_epoch, coordinator_epoch, known, False, version
        )

    patch.setattr(RuleSet, "marker_error", staticmethod(marker_error))


def late_commit(patch):
    """A coordinator accepts an offset commit from a member that it has expelled."""

    def commit_error(*arguments, check=RuleSet.commit_error):
        error = check(*arguments)
        return None if error == "UNKNOWN_MEMBER_ID" else error

    patch.setattr(RuleSet, "commit_error", staticmethod(commit_error))


def endless_commits(patch):
    """A member rejoins its group only at a poll at which it has no commit in flight."""
    patch.setattr(Commits, "delays_rebalance", lambda self, revoked: self.is_busy())


def missed_topic(patch):
    """A group's leader ignores the partitions that it discovers during its SyncGroup."""

    def watch_topics(self, reassign=ClassicMembership._maybe_reassign):
        super(ClassicMembership, self).watch_topics()
        reassign(self)

    patch.setattr(ClassicMembership, "watch_topics", watch_topics)
    patch.setattr(ClassicMembership, "_maybe_reassign", lambda self: None)


def truncated_voters(patch):
    """A node keeps a voter set although it has truncated the record of that set."""
    patch.setattr(VoterHistory, "truncate", lambda self, end_offset: None)


def silent_stop(patch):
    """The quorum's leader stops cleanly, but sends no EndQuorumEpoch."""
    patch.setattr(Member, "_resign", lambda self, now: setattr(self, "is_leaving", False))


def single_resignation(patch):
    """A stopping controller leaves when one EndQuorumEpoch has failed, or after 1 s."""
    resign = Raft.resign

    def resign_once(self, now, then=lambda now, node_id, response: None):
        def on_response(now, node_id, response):
            then(now, node_id, response)
            if isinstance(response, KafkaError):
                self.context.is_leaving = False

        resign(self, now, on_response)

    patch.setattr(Raft, "resign", resign_once)
    patch.setattr("minikafka.engine.broker.member.RESIGN_MS", 1_000)


FOUND_AS = {
    "single_resignation": "LeaderResigns",
    "silent_stop": "LeaderResigns",
    "truncated_voters": "VotersInLog",
    "late_commit": "lost-commit",
    "missed_topic": "GroupProgress",
    "endless_commits": "GroupProgress",
    "late_proposal": "StrongIsr",
    "late_marker": "aborted-read",
    "hasty_coordinator": "CurrentOffsets",
    "shared_partition": "SingleOwner",
    "forgotten_vote": "SingleVote",
    "late_truncation": "MonotonicHighWatermark",
    "stale_eligible": "StrongElr",
    "forgotten_leader": "Recovery",
    "unchecked_indexes": "wrong-index",
    "unnoticed_gap": "lost-write",
    "forgotten_gap": "KafkaError",
    "both_give_up": "Recovery",
    "cleared_eligible": "Recovery",
    "frozen_isr": "Recovery",
    "replaced_broker": "SingleLeader",
    "removed_voter": "Recovery",
    "old_subscription": "LoadedGroupsAreEqual",
    "missing_log": "LossIsReported",
    "forgotten_marker": "torn-transaction",
    "epoch_not_raised": "zombie-commit",
    "lost_index_entry": "wrong-index",
    "trusted_after_kill": "UncleanIsNotEligible",
}
"""The check that fails in each bug's story, in tests/scenarios/chaos/."""


def forgotten_marker(patch):
    """A new coordinator completes a decided transaction without sending its markers."""

    def on_loaded(self, now):
        for each in list(self.transactions.values()):
            if each.state.startswith("Prepare"):
                self.transactions[each.transactional_id] = unmarked = each._replace(partitions=())
                self._finish(unmarked, now)

    patch.setattr(Shard, "_on_loaded", on_loaded)


def epoch_not_raised(patch):
    """A new instance gets the epoch that the old one still uses."""

    def raises_epoch(event, transaction_version):
        return event != "init" and transaction_version >= 2

    patch.setattr(RuleSet, "raises_epoch", staticmethod(raises_epoch))


def lost_index_entry(patch):
    """A broker that replays its log after a crash does not write the aborts to the index."""

    def replay(producers, segment, offset, original=retries._replay):
        with patch.context() as replaying:
            replaying.setattr(Transactions, "write", lambda *arguments: None)
            original(producers, segment, offset)

    patch.setattr(retries, "_replay", replay)
