"""One replica of a partition: its log, its role and its high watermark.

      log start            high watermark          log end
          │                       │                   │
          ▼                       ▼                   ▼
          3   4   5   6   7   8 │ 9   10   11         12
          └── readers see these ┘ └ written, but not ┘
                                    on every in-sync replica yet

A record is committed when every in-sync replica has it, so a leader change cannot lose it.
The high watermark is the end of the committed records. Consumers do not read past it.

Textbook Raft commits by majority. Kafka waits for *all in-sync replicas*, and lets the
in-sync set shrink when one falls behind: f + 1 copies then survive f failures, whereas a
majority needs 2f + 1. `min.insync.replicas` bounds how far the set may shrink before
`acks=all` is refused.

The leader epoch increases with each new leader. Every batch carries the epoch in which it was
written, and a client sends its last known epoch. This lets either side detect a missed
leader change (KIP-320). See Kafka's Partition.

A replica is either a leader or a follower. The leader assigns offsets to client batches. A follower
copies batches with their offsets and epochs (fetcher.py). Leader-only state is in `leadership`
(leadership.py).

If a leader dies with records that no other replica has, it truncates them when it returns:

      old leader   0 0 0 0 1 1 1      (the epoch of each record)        "I have up to 7, epoch 1"
      new leader   0 0 0 0 1 2 2 2                                      "epoch 1 ends at 5 here"
      old leader   0 0 0 0 1                                            truncates and continues

Differs: a stand-alone broker does not begin a new leader epoch when it starts. Kafka's does.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.log.checkpoint import Emit
from minikafka.engine.log.log import Appended, FetchedData, Log, SegmentStatistics
from minikafka.engine.metadata.image import INTERNAL_TOPICS, PartitionImage
from minikafka.engine.replica.cluster import NO_EPOCH
from minikafka.engine.replica.leadership import Leadership
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.disk.files import Bytes

ACKS_ALL = -1


def deny_join(node_id: int, broker_epoch: int) -> bool:
    """Without a cluster, no broker may join the ISR."""
    return False


class PartitionStatistics(NamedTuple):
    """The state of a partition, for figures, tests and the command line."""

    topic: str
    partition: int
    leader_epoch: int
    log_start_offset: int
    high_watermark: int
    log_end_offset: int
    isr: tuple[int, ...]
    size_bytes: int
    segments: tuple[SegmentStatistics, ...]


class Partition:
    """See the module docstring. `emit` adds an event to the broker's trace, if there is one.

    Invariant: log.log_start_offset <= high_watermark <= log.log_end_offset.
    """

    __slots__ = (
        "emit", "high_watermark", "idle_readers", "image", "index", "is_internal", "leader_epoch",
        "leadership", "log", "rules", "topic",
    )  # fmt: skip

    def __init__(
        self,
        topic: str,
        index: int,
        image: PartitionImage,
        log: Log,
        emit: Emit,
        high_watermark: int = 0,
        rules: RuleSet = OUR_RULES,
    ) -> None:
        """`high_watermark` comes from the checkpoint.

        A sole replica becomes the leader immediately. Other replicas wait for their role.
        """
        self.rules = rules
        self.topic = topic
        self.is_internal = topic in INTERNAL_TOPICS
        self.index = index
        self.image = image
        self.leader_epoch = image.leader_epoch
        self.log = log
        restored = 0 if log.missing else min(high_watermark, log.log_end_offset)
        self.high_watermark = max(log.log_start_offset, restored)
        self.leadership: Leadership | None = None
        self.idle_readers: dict[Any, Callable[[Any], None]] = {}
        """Readers that skip this partition until it changes, with the function that wakes each."""
        self.emit: Emit = None  # the initial high watermark causes no event
        if image.replicas == (image.leader,):
            self.become_leader(image, 0)
        self.emit = emit

    # --- roles ---
    def become_leader(
        self, image: PartitionImage, now: int, may_join: Callable[[int, int], bool] = deny_join
    ) -> bool:
        """Become the leader, or update the leadership from a new image.

        Returns whether the role is new. The log is not truncated, because records above the high
        watermark may be committed.
        """
        is_new = self.leadership is None
        leadership = self.leadership = self.leadership or Leadership(self.rules)
        leadership.may_join = may_join
        if image.leader_epoch > self.leader_epoch + 1:
            leadership.followers.clear()  # another leader may have made them truncate their logs
        if is_new or image.leader_epoch != self.leader_epoch:
            self.leader_epoch = image.leader_epoch
            # An epoch begins at the end of the log, even if it gets no records (KIP-101).
            self.log.epochs.note(self.leader_epoch, self.log.log_end_offset)
            leadership.epoch_start_offset = self.log.log_end_offset
        self.image = image
        leadership.follow(image, now)
        self.maybe_advance_high_watermark()
        return is_new

    def become_follower(self, image: PartitionImage) -> bool:
        """Follow the leader given in the image. Returns whether the role or epoch is new."""
        is_new = self.leadership is not None or image.leader_epoch != self.leader_epoch
        self.leadership = None
        self.image = image
        self.leader_epoch = image.leader_epoch
        # Forget an epoch in which this replica led but wrote nothing.
        self.log.epochs.truncate_from_end(self.log.log_end_offset)
        return is_new

    def check_leads(self) -> None:
        """Raises KafkaError NOT_LEADER_OR_FOLLOWER."""
        if self.leadership is None:
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"this broker does not lead {self}")

    @property
    def isr(self) -> tuple[int, ...]:
        """The in-sync replicas, as known to this broker."""
        return self.image.isr if self.leadership is None else self.leadership.isr

    @property
    def is_under_min_isr(self) -> bool:
        """Whether the ISR is smaller than both `min.insync.replicas` and the replica set."""
        replicas = len(self.image.replicas)
        return len(self.isr) < min(self.log.config.min_insync_replicas, replicas)

    # --- records ---
    def append(self, records: Bytes, now: int, acks: int, from_client: bool = True) -> Appended:
        """Write a producer's batch; it is stamped in place when its memory is writable.

        If `from_client` is False, this broker built the batch, and its records are not checked.

        Raises KafkaError, and writes nothing: NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS if
        acks=all and too few replicas are in sync, or an error from `Log.append`.
        """
        leadership = self.leadership
        if leadership is None:
            self.check_leads()
        elif acks == ACKS_ALL and leadership.followers and self.is_under_min_isr:
            raise KafkaError(
                ErrorCode.NOT_ENOUGH_REPLICAS,
                f"{self}: {len(self.isr)} in sync, {self.log.config.min_insync_replicas} needed",
            )
        appended = self.log.append(records, now, self.leader_epoch, from_client)
        self.maybe_advance_high_watermark()
        return appended

    def read(
        self,
        offset: int,
        max_bytes: int,
        at_least_one: bool,
        is_follower: bool = False,
        read_committed: bool = False,
    ) -> FetchedData:
        """Read from the batch that holds `offset`. Raises KafkaError OFFSET_OUT_OF_RANGE.

        Returns at most `max_bytes`, so the last batch may be cut off. The first is never cut: if it
        is too large, it is returned whole if `at_least_one` is set, and omitted otherwise.

        A reader gets KAFKA_STORAGE_ERROR for missing records, and retries until a replica that has
        them leads. With `read_committed` it gets that for all records, as markers may be missing.
        """
        for gap in self.log.missing:
            if read_committed or offset in gap:
                why = f"this replica of {self} has lost the offsets {gap[0]} to {gap[-1]}"
                raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, why)
        end = self.readable_end(is_follower, read_committed)
        return self.log.read(offset, max_bytes, end=end, at_least_one=at_least_one)

    def readable_end(self, is_follower: bool, read_committed: bool = False) -> int:
        """The offset before which a follower or a consumer must stop."""
        visible = self.last_stable_offset if read_committed else self.high_watermark
        return self.rules.readable_end(is_follower, visible, self.log.log_end_offset)

    @property
    def last_stable_offset(self) -> int:
        """The offset before which every transaction is decided."""
        log, high_watermark = self.log, self.high_watermark
        transactions = log.producers.transactions
        if not (transactions.open or transactions.ended):
            return high_watermark
        unstable = transactions.unstable(high_watermark)
        return self.rules.last_stable_offset(high_watermark, log.log_start_offset, unstable)

    def check_leader_epoch(self, epoch: int) -> None:
        """Reject a mismatched epoch with FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH."""
        if epoch == self.leader_epoch or epoch == NO_EPOCH:
            return
        older = epoch < self.leader_epoch
        raise KafkaError(
            ErrorCode.FENCED_LEADER_EPOCH if older else ErrorCode.UNKNOWN_LEADER_EPOCH,
            f"{self}: the leader epoch is {self.leader_epoch}, not {epoch}",
        )

    def diverging_epoch(self, offset: int, last_fetched_epoch: int) -> tuple[int, int] | None:
        """Where the reader's log diverges from this one; None if it is a prefix (KIP-595).

        The result is the largest epoch that the logs may share, and its end offset in this log.
        """
        if last_fetched_epoch < 0:
            return None
        epoch, end_offset = self.log.end_offset_for_epoch(last_fetched_epoch)
        if epoch == NO_EPOCH or offset < self.log.log_start_offset:
            raise KafkaError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"{self}: unknown epoch {last_fetched_epoch} at offset {offset}",
            )
        if self.rules.has_diverged(offset, last_fetched_epoch, epoch, end_offset):
            return epoch, end_offset
        return None

    def truncation_offset(self, epoch: int, end_offset: int) -> int:
        """Where to truncate this log if `epoch` ends at `end_offset` in the leader's log."""
        own_epoch, own_end_offset = self.log.end_offset_for_epoch(epoch)
        return self.rules.truncation_offset(epoch, end_offset, own_epoch, own_end_offset)

    def learn_high_watermark(self, offset: int) -> bool:
        """Adopt the leader's high watermark. Returns whether the local value has changed.

        A new leader may report a lower one, which is ignored.
        """
        offset = min(offset, self.log.log_end_offset)
        if offset <= self.high_watermark:
            return False
        self.high_watermark = offset
        self._emit_high_watermark()
        if self.log.producers.transactions.ended:
            self.log.producers.transactions.forget_ended(offset)
        return True

    def on_truncated(self) -> None:
        """Lower the high watermark to the end of the log. This is only necessary if committed
        records were lost, in an unclean election or because too many disks failed.
        """
        self.high_watermark = min(self.high_watermark, self.log.log_end_offset)

    def maybe_advance_high_watermark(self) -> bool:
        """Call this after an append, a fetch or an ISR change. Returns whether it has moved."""
        leadership, log = self.leadership, self.log
        if leadership is None:
            return False
        ends, joining = {}, []
        if leadership.followers:
            ends = {
                node_id: follower.log_end_offset
                for node_id, follower in leadership.followers.items()
            }
            joining = leadership.joining()
        committed = self.rules.high_watermark(
            self.high_watermark, log.log_end_offset, ends, leadership.isr, joining,
            log.config.min_insync_replicas,
        )  # fmt: skip
        if committed == self.high_watermark:
            return False
        self.high_watermark = committed
        if self.emit is not None:
            self._emit_high_watermark()
        return True

    def _emit_high_watermark(self) -> None:
        if self.emit is not None:
            offset = self.high_watermark
            self.emit("high_watermark", topic=self.topic, partition=self.index, offset=offset)

    def statistics(self) -> PartitionStatistics:
        log = self.log.statistics()
        return PartitionStatistics(
            topic=self.topic,
            partition=self.index,
            leader_epoch=self.leader_epoch,
            log_start_offset=log.log_start_offset,
            high_watermark=self.high_watermark,
            log_end_offset=log.log_end_offset,
            isr=self.isr,
            size_bytes=log.size_bytes,
            segments=log.segments,
        )

    def __repr__(self) -> str:
        return f"{self.topic}-{self.index}"
