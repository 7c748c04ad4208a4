"""The state of one assigned partition: its position, and what is known about its leader.

                     ListOffsets              Fetch
      no position ───────────────► position ◄───────► records fetched, taken, next position
           ▲                      │        ▲
           │       a new leader   │        │ they end at or after the position
           │       or epoch       ▼        │
           │                   OffsetForLeaderEpoch: "where do records of epoch 3 end?"
           │                      │        │
           └──────────────────────┘        └─ they end before the position: resume from there
             the leader does not know that epoch

A position is an offset and the leader epoch of the record before it (KIP-320). The offset alone
does not identify a record: after an unclean election, another record may have the same offset. The
consumer therefore validates its position with each new leader.

Sources: `SubscriptionState`, KIP-320, KIP-392.
"""

from __future__ import annotations

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.metadata import PartitionInfo
from minikafka.engine.consumer.offsets import Lookup
from minikafka.engine.consumer.records import Fetched
from minikafka.wire.errors import KafkaError
from minikafka.wire.types import ZERO_UUID

NO_EPOCH = -1
NO_REPLICA = -1


class PartitionState:
    """What the consumer knows about one of its partitions."""

    __slots__ = (
        "attempts",
        "epoch",
        "error",
        "fetched",
        "high_watermark",
        "is_new",
        "last_stable_offset",
        "leader",
        "log_start_offset",
        "lookup",
        "origin",
        "paused",
        "position",
        "replica",
        "replica_until",
        "reset_policy",
        "retry_at",
        "topic_id",
        "tp",
    )  # fmt: skip

    def __init__(self, tp: TopicPartition) -> None:
        self.tp = tp
        self.paused = False
        self.high_watermark = -1
        self.last_stable_offset = -1
        self.log_start_offset = -1
        self.replica = NO_REPLICA  # the leader's preferred read replica (KIP-392)
        self.replica_until = 0
        self.origin: int | None = None  # the last position that was set, not reached by reading
        self.move(None)
        self.is_new = True  # no position yet; the group may have a committed offset

    def move(self, position: int | None, epoch: int = NO_EPOCH) -> None:
        """Set a new position, and drop the records and lookups for the old one.

        `epoch` is the previous record's leader epoch, if known.
        """
        self.is_new = False
        self.position = position  # None: it has to be looked up
        if position is not None:
            self.origin = position
        self.reset_policy = ""  # how to look it up, once that is decided
        self.epoch = epoch
        self.topic_id = ZERO_UUID  # the topic's id when this position was fetched
        self.leader: PartitionInfo | None = None  # the leader that validated the position
        self.lookup: Lookup | None = None  # the pending position lookup
        self.fetched: Fetched | None = None
        self.error: KafkaError | None = None  # for the next poll to raise
        self.attempts = 0  # consecutive failed fetches
        self.retry_at = 0

    def trouble(self) -> KafkaError | None:
        """The error that prevents finding a position. None if a lookup can still succeed."""
        return self.error or (self.lookup.missing if self.lookup is not None else None)

    def awaits_records(self) -> bool:
        """Whether fetched records can be kept. Pausing the partition does not discard them."""
        return (
            self.position is not None
            and self.fetched is None
            and self.error is None
            and self.lookup is None
        )

    def is_fetchable(self) -> bool:
        return not self.paused and self.awaits_records()

    def follow(self, leader: PartitionInfo) -> bool:
        """Store the leader. Returns whether it has to check the position first."""
        before, self.leader = self.leader, leader
        if before is not None and before[:2] == leader[:2]:
            return False
        self.replica = NO_REPLICA
        return self.epoch >= 0 and leader.leader_epoch >= 0

    def has_stale_records(self, leader: PartitionInfo) -> bool:
        """Whether the fetched records date from before this leader's epoch."""
        if self.fetched is None or self.leader is None or leader.leader < 0:
            return False
        return self.leader[:2] != leader[:2]

    def records_lag(self, read_committed: bool) -> int:
        """The distance from the position to the end of the readable records, or -1 if unknown."""
        end = self.last_stable_offset if read_committed else self.high_watermark
        return -1 if self.position is None or end < 0 else max(0, end - self.position)

    def records_lead(self) -> int:
        """The distance from the start of the log to the position, or -1 if unknown."""
        if self.position is None or self.log_start_offset < 0:
            return -1
        return max(0, self.position - self.log_start_offset)
