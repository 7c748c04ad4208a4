"""A partition leader's view of its followers, and which of them are in sync.

      leader        0  1  2  3  4  5  6  7 │ 8  9       log end offset 10
      follower 2    ──────────────────────►│            fetches from 8: in sync
      follower 3    ──────────────►        │            fetches from 5, for 31 s: leaves the ISR
                                           └ high watermark: all in-sync replicas have reached it

When a follower fetches from offset 8, the leader learns that it has everything up to 7. This file
keeps track of that, and rules/partitions.py decides what follows from it.

The leader proposes an ISR, and the controller decides. Until the response arrives, either the old
or the new ISR may be in effect. So a record is committed only when both sets have it (the *maximal*
ISR, KIP-497): whichever replica is elected, it has every committed record.

The leader also waits for a follower that has almost caught up but is not in sync yet. Otherwise,
that follower would never reach the high watermark. See Kafka's Partition and Replica.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import NamedTuple

from minikafka.engine.metadata.image import PartitionImage
from minikafka.engine.replica.cluster import NO_EPOCH
from minikafka.node import MS, NEVER
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.alter_partition import PartitionResult

UNKNOWN_OFFSET = -1
LONG_AGO = -NEVER
"""Not 0: simulated time starts there, so a new replica would count as nearly caught up."""

REFUSED = (ErrorCode.INELIGIBLE_REPLICA, ErrorCode.OPERATION_NOT_ATTEMPTED)
"""These errors mean that the ISR is unchanged."""

OUTDATED = (
    ErrorCode.FENCED_LEADER_EPOCH,
    ErrorCode.INVALID_REQUEST,
    ErrorCode.INVALID_UPDATE_VERSION,
    ErrorCode.NEW_LEADER_ELECTED,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
)
"""These errors mean that the partition has changed. The new state arrives with the metadata."""


class Follower:
    """The state of another replica, as seen from its fetches. Times are in µs."""

    __slots__ = (
        "_fetched_at", "_leader_end_offset", "broker_epoch", "caught_up_at", "is_within_lag",
        "log_end_offset", "log_start_offset",
    )  # fmt: skip

    def __init__(self, caught_up_at: int) -> None:
        self.broker_epoch = NO_EPOCH
        self.log_start_offset = self.log_end_offset = UNKNOWN_OFFSET
        self.caught_up_at = caught_up_at  # when it last had the whole log
        self.is_within_lag = False  # it was within the permitted lag at its last fetch
        self._fetched_at = LONG_AGO
        self._leader_end_offset = 0  # at the time of its last fetch

    def on_fetch(self, offset: int, leader_end_offset: int, now: int) -> None:
        """Record that the follower has everything below `offset`.

        Under steady load it never fetches from the very end, so it also counts as caught up, at
        the time of its previous fetch, if it now has everything that the leader had then.
        """
        if offset >= leader_end_offset:
            self.caught_up_at = now
        elif offset >= self._leader_end_offset:
            self.caught_up_at = max(self.caught_up_at, self._fetched_at)
        self.log_end_offset = offset
        self._fetched_at, self._leader_end_offset = now, leader_end_offset

    def __repr__(self) -> str:
        return f"Follower(log end offset {self.log_end_offset})"


class Proposal(NamedTuple):
    """A proposed ISR, with the broker epochs in which its members were in sync."""

    isr: tuple[int, ...]
    broker_epochs: tuple[int, ...]
    leader_epoch: int
    partition_epoch: int
    expands: bool = False


class Leadership:
    """The followers of a partition and its ISR, for as long as this broker leads it.

    Invariant: `maximal_isr` is the union of `isr` and the proposed ISR.
    """

    __slots__ = (
        "epoch_start_offset", "followers", "isr", "maximal_isr", "may_join", "partition_epoch",
        "proposal", "rules",
    )  # fmt: skip

    may_join: Callable[[int, int], bool]
    """Whether the controller would accept a broker, given its epoch."""

    def __init__(self, rules: RuleSet = OUR_RULES) -> None:
        self.rules = rules
        self.followers: dict[int, Follower] = {}
        self.epoch_start_offset = 0  # where the log ended when the leader epoch began
        self.partition_epoch = -1
        self.isr: tuple[int, ...] = ()
        self.maximal_isr: frozenset[int] = frozenset()
        self.proposal: Proposal | None = None

    def follow(self, image: PartitionImage, now: int) -> None:
        """Apply the partition's metadata, which may be older than the response to a proposal."""
        if image.partition_epoch > self.partition_epoch:
            self._settle(image.isr, image.partition_epoch)
        known = self.followers
        self.followers = {
            replica: known.get(replica) or Follower(now if replica in image.isr else LONG_AGO)
            for replica in image.replicas
            if replica != image.leader
        }

    def joining(self) -> list[int]:
        """The followers outside of the ISR that are proposed for it, or soon will be."""
        return [
            node_id
            for node_id, follower in self.followers.items()
            if node_id not in self.isr
            and (
                node_id in self.maximal_isr
                or (follower.is_within_lag and self.may_join(node_id, follower.broker_epoch))
            )
        ]

    def keeps_up(self, follower: Follower, log_end_offset: int, now: int, max_lag_ms: int) -> bool:
        lag_ms = (now - follower.caught_up_at) / MS
        return self.rules.stays_in_sync(follower.log_end_offset, log_end_offset, lag_ms, max_lag_ms)

    def with_joined(self, node_id: int, high_watermark: int) -> tuple[int, ...] | None:
        """The ISR with this follower added, or None if no such proposal is due."""
        follower = self.followers[node_id]
        end_offset = follower.log_end_offset
        if (
            node_id in self.isr
            or self.proposal is not None
            or not self.rules.joins_isr(end_offset, high_watermark, self.epoch_start_offset)
            or not self.may_join(node_id, follower.broker_epoch)
        ):
            return None
        return (*self.isr, node_id)

    def without_lagging(
        self, log_end_offset: int, now: int, max_lag_ms: int
    ) -> tuple[int, ...] | None:
        """The ISR without the followers that do not keep up, if a change is due."""
        lagging = set()
        for node_id, follower in self.followers.items():
            if not self.keeps_up(follower, log_end_offset, now, max_lag_ms):
                follower.is_within_lag = False
                lagging.add(node_id)
        if self.proposal is not None or lagging.isdisjoint(self.isr):
            return None
        return tuple(replica for replica in self.isr if replica not in lagging)

    def propose(self, isr: tuple[int, ...], leader_epoch: int, broker_epoch: int) -> Proposal:
        """Propose a new ISR; `broker_epoch` is the leader's own."""
        epochs = (
            self.followers[replica].broker_epoch if replica in self.followers else broker_epoch
            for replica in isr
        )
        proposal = self.proposal = Proposal(
            isr, tuple(epochs), leader_epoch, self.partition_epoch, len(isr) > len(self.isr)
        )
        self.maximal_isr = frozenset((*self.isr, *isr))
        return proposal

    def on_result(self, proposal: Proposal, result: PartitionResult) -> bool:
        """Handle the controller's response. Returns False if the proposal must be sent again."""
        code = result.error_code
        if self.proposal is not proposal or code in OUTDATED:
            return True
        if code in REFUSED:
            self._settle(self.isr, self.partition_epoch)
        elif code != ErrorCode.NONE:
            return False
        elif result.leader_epoch == proposal.leader_epoch:
            self._settle(result.isr, result.partition_epoch)
        return True

    def _settle(self, isr: Iterable[int], partition_epoch: int) -> None:
        """Set the ISR, and clear the proposal."""
        self.isr = tuple(isr)
        self.maximal_isr = frozenset(self.isr)
        self.partition_epoch = partition_epoch
        self.proposal = None
