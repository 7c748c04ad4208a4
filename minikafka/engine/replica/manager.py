"""Opens the logs that the metadata image assigns to this broker, and gives them their roles.

      image (this is broker 1)           disk                     here
      t-0: replicas 1 2, leader 1  ──►   t-0/                ──►  leads: serves fetches from 2
      t-1: replicas 2 1, leader 2  ──►   t-1/                ──►  follows: a fetcher copies from 2
      t-2: replicas 2 3                                           NOT_LEADER_OR_FOLLOWER
      (nothing about u)            ──►   u-0/ → u-0.…-stray/      "stray": set aside, reported

If a partition is in the image but not on disk, it is created empty: the broker may have died
before it could create it. If a log is on disk but not in the image, it belongs to another
broker or its deletion was interrupted. Its records may be valuable, so it is only renamed. A
directory without a log is left unchanged. See Kafka's ReplicaManager and LogManager.

A broker starts with its last run's image, whose leaders may be out of date. So partitions with
other replicas get their roles only after the broker has joined the cluster (`join`).

A replica with missing records (log/gaps.py) makes its broker register as after a power failure, so
it leaves the ISR. Once it follows a leader, it truncates its log before the gap and copies the rest
again. It leads only as a last resort, until broker/directories.py hands the partition over. Its
followers wait at the gap, because one that crossed it would pass for complete.

One decision may create or delete thousands of logs. Roles change at once, but the directories are
created and renamed in slices, one per turn. Until its log exists, a partition answers
NOT_LEADER_OR_FOLLOWER, and clients retry.

Not done: moving a partition between directories.
Differs: Kafka flushes a log's topic id before the first append. Here a power failure can lose the
id. A log without an id is set aside, unless it may be the last copy: then it is matched by topic
name.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from itertools import islice
from typing import TYPE_CHECKING

from minikafka.engine.log.checkpoint import HIGH_WATERMARKS, Emit, TopicPartition, has_offsets
from minikafka.engine.log.directory import LOGS_PER_TURN, LogDirectory
from minikafka.engine.log.gaps import accept_gaps, give_up_missing, last_good_offset, set_aside
from minikafka.engine.log.log import Log
from minikafka.engine.log.names import STRAY_SUFFIX
from minikafka.engine.metadata.image import (
    INTERNAL_TOPICS,
    LOST,
    MetadataImage,
    PartitionImage,
    TopicImage,
    is_active,
)
from minikafka.engine.replica.cluster import NO_EPOCH, Cluster
from minikafka.engine.replica.fetcher import Fetcher
from minikafka.engine.replica.isr_changes import IsrChanges
from minikafka.engine.replica.leadership import Leadership, Proposal
from minikafka.engine.replica.partition import Partition
from minikafka.engine.replica.throttle import Throttle
from minikafka.engine.timers import Call, Timers
from minikafka.node import MS
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_partition import PartitionResult
from minikafka.wire.messages.fetch import ReplicaState
from minikafka.wire.types import uuid_from_text, uuid_text

if TYPE_CHECKING:
    from minikafka.engine.log.config import LogConfig
    from minikafka.engine.replica.config import ReplicaConfig

TopicKey = str | bytes
"""How requests name a topic: by its name, or (since KIP-516) by its 16-byte id."""

NO_LEADER = -1

_uuid = lru_cache(maxsize=1000)(uuid_from_text)
"""Cached, because every follower fetch needs the same ids."""


class ReplicaManager:
    """This broker's partitions. `changed` wakes the requests waiting on a partition.

    Invariant: every partition that the image assigns to this broker has its log open, is in
    `_uncreated`, or has a name that the disk cannot hold.
    """

    def __init__(
        self,
        logs: LogDirectory,
        config: ReplicaConfig,
        image: MetadataImage,
        now: int,
        emit: Emit,
        emits_appends: bool,
        timers: Timers,
        changed: Callable[[Partition], None],
        lost_power: bool = False,
        on_loss: Callable[[], None] = lambda: None,
        rules: RuleSet = OUR_RULES,
        report: Emit = None,
    ) -> None:
        """`on_loss` must record `has_lost_records` durably, because the evidence goes away."""
        self.logs = logs
        self.rules = rules
        self.config = config
        self.image = image
        self.emit = emit
        self.report = report
        self.emits_appends = emits_appends  # whether to emit appends and high watermarks
        self.timers = timers
        self.changed = changed
        self._lost_power = lost_power  # unflushed writes of the previous run may be missing
        self.node_id = config.node_id
        self.cluster: Cluster | None = None  # None until `join`
        self.isr_shrinks = self.isr_expands = 0  # this broker's accepted proposals
        self.fetchers: dict[int, Fetcher] = {}  # by leader
        window_us = config.replication_quota_window_size_seconds * 1_000_000
        windows = window_us, config.replication_quota_window_num
        self.sending = Throttle(config.node_id, *windows)  # as a leader
        self.copying = Throttle(config.node_id, *windows)  # as a follower
        self._throttle()
        self._checkpointed: dict[TopicPartition, int] | None = None
        self._uncreated: dict[tuple[bytes, int], None] = {}  # topic id and index, in order
        self._has_stale_checkpoints = False  # they still list discarded logs
        self._slice_at, self._slice_left = now, LOGS_PER_TURN
        self._waiting: list[Call] | None = None  # for the last slice; None if no slice is due
        self._topics: dict[TopicKey, dict[int, Partition]] = {}
        self._restored = self.logs.high_watermarks()
        self._has_evidence = has_offsets(logs.files, HIGH_WATERMARKS)  # written at each `join`
        self.logs.high_watermark = lambda log: min(self._replicated_to(log), log.complete_to)
        self.logs.cleaner.configure(config)
        checkpointed, found = self._restored | logs.ends.read(), dict(logs.logs)
        for log in found.values():
            reason = self._why_stray(log)
            if reason is not None:
                self._set_aside(log, now, reason)
        self.has_lost_records = False
        """Whether a log was damaged, incomplete or missing when the broker started."""
        for topic, index, state in image.partitions_of(self.node_id):
            key = topic.name, index
            own, stored = found.get(key), checkpointed.get(key)
            if self._lacks_records(state, own, stored):
                self.has_lost_records = True
                self._report_lost_end(key, own, stored or 0)
        if self.has_lost_records:
            on_loss()
        if {*checkpointed, *found} - logs.logs.keys():  # new logs must not inherit their offsets
            logs.checkpoint(now)
            self._write_high_watermarks()
        for topic in image.topics.values():
            self.update(topic, now)
        self._work(now)

    def _lacks_records(self, image: PartitionImage, found: Log | None, stored: int | None) -> bool:
        """Compare the log that was `found` on disk with the `stored` offset that it has reached."""
        if found is None:
            is_expected = self.node_id in image.complete_replicas and not self._has_evidence
            return stored is not None or is_expected
        if found.directory in self.logs.discarded:  # the topic was recreated, or its id is damaged
            return bool(stored) and self.node_id in image.complete_replicas
        return found.was_damaged or bool(found.missing) or found.log_end_offset < (stored or 0)

    def _report_lost_end(self, key: TopicPartition, found: Log | None, stored: int) -> None:
        end = 0 if found is None else found.log_end_offset
        if end < stored and self.emit is not None:
            self.emit(
                "records_missing", topic=key[0], partition=key[1], first=end, last=stored - 1,
                reason="the log was longer before this start",
            )  # fmt: skip

    def __iter__(self) -> Iterator[Partition]:
        for topic in self.image.topics:
            yield from self._topics[topic].values()

    def partition(self, topic: TopicKey, index: int) -> Partition:
        """Raises KafkaError UNKNOWN_TOPIC_OR_PARTITION or UNKNOWN_TOPIC_ID.

        Raises NOT_LEADER_OR_FOLLOWER if only other brokers have it, or its log is not created yet.
        """
        partitions = self._topics.get(topic)
        if partitions is None:
            if isinstance(topic, str):
                raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, topic)
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, uuid_text(topic))
        partition = partitions.get(index)
        if partition is None:
            images = self.image.topics if isinstance(topic, str) else self.image.topics_by_id
            if topic in images and index in images[topic].partitions:  # type: ignore[index]
                raise KafkaError(
                    ErrorCode.NOT_LEADER_OR_FOLLOWER, f"partition {index} is not on this broker"
                )
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"no partition {index}")
        return partition

    def find(self, topic: TopicKey, index: int) -> Partition | None:
        """Like `partition`, but returns None instead of raising an error."""
        return self._topics.get(topic, {}).get(index)

    def topic_id(self, partition: Partition) -> bytes:
        """The id of a partition's topic, even if the topic is no longer in the image."""
        assert partition.log.topic_id is not None
        return _uuid(partition.log.topic_id)

    # --- applying the image ---
    def update(self, topic: TopicImage, now: int) -> None:
        """Open, lead, follow or remove the partitions of a topic, to match the image."""
        partitions = self._topics.setdefault(topic.name, {})
        self._topics[topic.topic_id] = partitions
        found = []
        for index, image in topic.partitions.items():
            if self.node_id not in image.replicas:
                if index in partitions:
                    partitions[index].log.emit_event("replica_removed")
                    self._discard(partitions.pop(index), now)
            elif index in partitions:
                if partitions[index].image is not image and self.cluster is not None:
                    self._assign(partitions[index], image, now)
            elif (
                (topic.name, index) in self.logs.logs
                or topic.name in INTERNAL_TOPICS  # coordinators need their partitions at once
                or self._take(1, now)
            ):
                found.append(index)
            else:
                self._uncreated[topic.topic_id, index] = None
                self._work_soon(now)
        if found:
            self._open(topic, found, now)

    def _open(self, topic: TopicImage, indexes: list[int], now: int) -> None:
        """Add these partitions of a topic, and create their logs if necessary."""
        config = self.config.topic(self.image.topic_configs(topic.name))
        self._throttle_topic(topic.name, config)
        self._rename(self.logs.in_the_way(f"{topic.name}-{index}" for index in indexes), now)
        emit = self.emit if self.emits_appends else None
        for index in indexes:
            self._uncreated.pop((topic.topic_id, index), None)
            reason = self.logs.why_unusable(topic.name, index)
            if reason is not None:  # a controller with another kind of disk has accepted the name
                if self.emit is not None:
                    self.emit("log_not_created", directory=f"{topic.name}-{index}", reason=reason)
                continue
            log = self.logs.create(topic.name, index, uuid_text(topic.topic_id), config, now)
            log.configure(config)  # it may have changed while the logs were loading
            log.emits_appends = self.emits_appends
            image, restored = topic.partitions[index], self._restored.pop((topic.name, index), 0)
            if log.missing and len(image.replicas) == 1:
                give_up_missing(log)
            partition = Partition(topic.name, index, image, log, emit, restored, self.rules)
            self._topics[topic.name][index] = partition
            if self.cluster is not None:
                self._assign(partition, image, now)
                if len(image.replicas) == 1:
                    self._emit_leadership(partition, image)

    def _assign(self, partition: Partition, image: PartitionImage, now: int) -> None:
        """Give a partition the role that the image assigns to it."""
        if self.joined.is_replaced:
            image = image._replace(leader=NO_LEADER)
        log = partition.log
        if log.ends is None and len(image.replicas) > 1 and log.log_end_offset:
            self.logs.ends.grown[log] = None  # no checkpoint covers the records of a sole replica
        log.ends = self.logs.ends if len(image.replicas) > 1 else None
        if log.missing and image.replicas == (image.leader,):  # the others were removed
            give_up_missing(log)
        isr = None if partition.leadership is None else partition.leadership.isr
        if image.leader == self.node_id:
            is_new_epoch = image.leader_epoch != partition.leader_epoch
            if partition.become_leader(image, now, self.may_join) and len(image.replicas) > 1:
                self._emit_leadership(partition, image)
            else:
                if isr is not None:
                    self._emit_isr_change(partition, isr)
                if is_new_epoch and self.report is not None:  # another may have led in between
                    self.report(
                        "leads_again", topic=partition.topic, partition=partition.index,
                        leader_epoch=image.leader_epoch, isr=image.isr,
                    )  # fmt: skip
        elif partition.become_follower(image):
            log.emit_event("follows", leader=image.leader, leader_epoch=image.leader_epoch)
        for leader, fetcher in self.fetchers.items():
            if leader != image.leader:
                fetcher.remove(partition)
        is_following = image.leader not in (self.node_id, NO_LEADER)
        if is_following and log.missing:
            self._maybe_copy_again(partition, now)
        if is_following and not log.missing:
            if image.leader not in self.fetchers:
                self.fetchers[image.leader] = Fetcher(self, image.leader)
            fetcher = self.fetchers[image.leader]
            if partition not in fetcher.partitions:
                self._begin_following(partition, now)
            fetcher.add(partition, now)
        self.changed(partition)

    def _maybe_copy_again(self, partition: Partition, now: int) -> None:
        """Truncate a log before its missing records, unless the controller could still elect it."""
        image, log = partition.image, partition.log
        is_offline = image.directory(self.node_id) == LOST
        if self.node_id in (image.isr if is_offline else image.complete_replicas):
            return
        offset = last_good_offset(log)
        starts_anew = offset < max(log.log_start_offset, log.cleaned_to or 0)  # see `truncate`
        if len(image.complete_replicas) == 1:  # that leader may have a gap too
            set_aside(log, log.segments_from(0 if starts_anew else log.missing[0].stop), now)
        if starts_anew:
            log.start_anew_at(offset := log.log_start_offset, now)
        self.truncate(partition, offset, now)
        self.logs.checkpoint(now)

    def _begin_following(self, partition: Partition, now: int) -> None:
        """Prepare a log for its first fetch from a leader, after an election or a restart."""
        end_offset = partition.log.log_end_offset
        offset = self.rules.offset_to_follow_from(partition.high_watermark, end_offset)
        if offset < end_offset and self.truncate(partition, offset, now):
            self.logs.checkpoint_recovery_points(now)

    def truncate(self, partition: Partition, offset: int, now: int) -> bool:
        """Remove a follower's records from `offset` on. Returns whether there were any.

        If so, the caller must checkpoint the recovery points before the next append.
        """
        log, start_offset = partition.log, partition.log.log_start_offset
        if offset < (log.cleaned_to or 0):
            # Records lost in an unclean election may have compacted away others, so refetch those.
            offset = min(offset, start_offset)
        was_truncated = log.truncate_to(offset, now)
        if log.log_start_offset < start_offset:  # a stale checkpoint would hide records
            self.logs.checkpoint_log_start_offsets(now)
        partition.on_truncated()
        self.changed(partition)
        return was_truncated

    def remove(self, topic: TopicImage, now: int) -> None:
        """Delete the logs of a topic that is no longer in the image."""
        for partition in self._topics.pop(topic.name).values():
            self._discard(partition, now)
        del self._topics[topic.topic_id]
        self.sending.throttle(topic.name, ())
        self.copying.throttle(topic.name, ())

    def _discard(self, partition: Partition, now: int) -> None:
        """Stop serving a partition that this broker no longer hosts. A slice deletes its log."""
        for fetcher in self.fetchers.values():
            fetcher.remove(partition)
        partition.leadership = None
        self.changed(partition)
        self.logs.discard(partition.log, now)
        self._has_stale_checkpoints = True
        self._work_soon(now)

    # --- slices ---
    def when_settled(self, now: int, then: Call) -> None:
        """Call `then` as soon as the directories on disk match the image."""
        self._work(now)
        if self._waiting is not None and (self._uncreated or self.logs.discarded):
            self._waiting.append(then)
        else:
            then(now)

    def _take(self, count: int, now: int) -> int:
        """Take up to `count` logs from this turn's allowance."""
        if now != self._slice_at:
            self._slice_at, self._slice_left = now, LOGS_PER_TURN
        count = min(count, self._slice_left)
        self._slice_left -= count
        return count

    def _work_soon(self, time: int) -> None:
        if self._waiting is None:
            self._waiting = []
            self.timers.at(time, self._on_slice_due)

    def _on_slice_due(self, now: int) -> None:
        waiting, self._waiting = self._waiting or [], None
        self._work(now)
        for then in waiting:
            self.when_settled(now, then)

    def _work(self, now: int) -> None:
        """Create and rename as many directories as this turn allows."""
        indexes: dict[bytes, list[int]] = {}
        for topic_id, index in list(islice(self._uncreated, self._take(len(self._uncreated), now))):
            del self._uncreated[topic_id, index]
            topic = self.image.topics_by_id.get(topic_id)
            if topic is not None and self.node_id in topic.partitions[index].replicas:
                indexes.setdefault(topic_id, []).append(index)
        for topic_id, partition_indexes in indexes.items():
            self._open(self.image.topics_by_id[topic_id], partition_indexes, now)
        discarded = self.logs.discarded
        self._rename(list(islice(discarded, self._take(len(discarded), now))), now)
        if self._uncreated or discarded:
            self._work_soon(now + 1)

    def _rename(self, directories: list[str], now: int) -> None:
        """Rename the directories of discarded logs, once the checkpoints no longer list them."""
        if not directories:
            return
        if self._has_stale_checkpoints:
            self._has_stale_checkpoints = False
            self.logs.checkpoint(now)
            if self.logs.files.exists(HIGH_WATERMARKS):
                self._write_high_watermarks()
        # The topic's own `file.delete.delay.ms` is for its segments only, as in Kafka.
        delay_ms = self.config.topic({}).file_delete_delay_ms
        self.logs.rename_discarded(directories, now + delay_ms * MS)

    # --- the cluster ---
    @property
    def joined(self) -> Cluster:
        """The cluster that this broker has joined."""
        assert self.cluster is not None
        return self.cluster

    def join(self, cluster: Cluster, now: int) -> None:
        """Start replicating with the roles in the image, which must be up to date from now on.

        Called once, when the broker has registered and has caught up with the metadata.
        """
        self.cluster = cluster
        timeout_ms = self.config.replica_socket_timeout_ms
        self.isr_changes = IsrChanges(
            self.node_id, cluster, self.timers, timeout_ms, self._on_isr_result
        )
        self.assign_all(now)
        self._shrink_isrs(now)
        self.checkpoint(now)

    def assign_all(self, now: int) -> None:
        for topic in self.image.topics.values():
            for index, partition in self._topics[topic.name].items():
                self._assign(partition, topic.partitions[index], now)

    def may_join(self, node_id: int, broker_epoch: int) -> bool:
        """Whether the controller would accept this broker, with this epoch, in an ISR."""
        broker = self.image.brokers.get(node_id)
        if broker is None or not is_active(broker):
            return False
        return broker_epoch in (NO_EPOCH, broker.broker_epoch)

    def on_fetch(
        self, partition: Partition, sender: ReplicaState, offset: int, start_offset: int, now: int
    ) -> None:
        """Record a follower's fetch offset, and update the ISR and the high watermark.

        Raises KafkaError UNKNOWN_LEADER_EPOCH for a broker that has no replica, and
        NOT_LEADER_OR_FOLLOWER for a request sent before that broker restarted.
        """
        partition.check_leads()
        leadership, node_id = partition.leadership, sender.replica_id
        if leadership is None or node_id not in leadership.followers:
            why = f"{partition} has no replica on broker {node_id}"
            raise KafkaError(ErrorCode.UNKNOWN_LEADER_EPOCH, why)
        broker = self.image.brokers.get(node_id)
        if broker is not None and NO_EPOCH < sender.replica_epoch < broker.broker_epoch:
            why = f"broker {node_id} has restarted since it sent this request"
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, why)
        follower, log_end_offset = leadership.followers[node_id], partition.log.log_end_offset
        follower.on_fetch(offset, log_end_offset, now)
        if follower.log_start_offset != start_offset:
            follower.log_start_offset = start_offset
            self.changed(partition)  # DeleteRecords waits for this
        follower.broker_epoch = sender.replica_epoch
        if partition.log.missing:
            _maybe_accept_gap(partition.log, leadership)
        follower.is_within_lag = leadership.keeps_up(follower, log_end_offset, now, self._lag_ms)
        self._maybe_propose(
            partition, leadership.with_joined(node_id, partition.high_watermark), now
        )
        if partition.maybe_advance_high_watermark():
            self.changed(partition)

    @property
    def _lag_ms(self) -> int:
        return self.config.replica_lag_time_max_ms

    def _shrink_isrs(self, now: int) -> None:
        """Propose removing lagging followers from the ISRs, and set the next timer."""
        for partition in self:
            leadership = partition.leadership
            if leadership is not None and leadership.followers:
                end_offset = partition.log.log_end_offset
                isr = leadership.without_lagging(end_offset, now, self._lag_ms)
                self._maybe_propose(partition, isr, now)
                # Lagging followers may have held the high watermark back.
                if partition.maybe_advance_high_watermark():
                    self.changed(partition)
        self.timers.at(now + max(1, self._lag_ms * MS // 2), self._shrink_isrs)

    def _maybe_propose(self, partition: Partition, isr: tuple[int, ...] | None, now: int) -> None:
        if isr is not None and partition.leadership is not None:
            proposal = partition.leadership.propose(
                isr, partition.leader_epoch, self.joined.broker_epoch
            )
            self.isr_changes.propose(self.topic_id(partition), partition, proposal, now)

    def _on_isr_result(
        self, now: int, partition: Partition, proposal: Proposal, result: PartitionResult
    ) -> bool:
        """Handle the controller's response. Returns whether the proposal is settled."""
        leadership = partition.leadership
        if leadership is None:
            return True
        if result.error_code == ErrorCode.NONE:
            self.isr_expands += proposal.expands
            self.isr_shrinks += not proposal.expands
        before = leadership.isr
        is_settled = leadership.on_result(proposal, result)
        if leadership.isr != before:
            self._emit_isr_change(partition, before)
            partition.maybe_advance_high_watermark()
            self.changed(partition)
        return is_settled

    def _emit_leadership(self, partition: Partition, image: PartitionImage) -> None:
        partition.log.emit_event(
            "leads",
            leader_epoch=image.leader_epoch,
            isr=image.isr,
            offset=partition.log.log_end_offset,
        )

    def _emit_isr_change(self, partition: Partition, before: tuple[int, ...]) -> None:
        if partition.isr != before:
            partition.log.emit_event("isr_changed", isr=partition.isr, before=before)

    def preferred_replica(self, partition: Partition, rack: str, offset: int) -> int | None:
        """The follower that a consumer in this rack should read from, or None for the leader.

        Of the in-sync followers that have `offset`, this is the one with the longest log.
        """
        leadership = partition.leadership
        if leadership is None or rack == self.config.broker_rack:
            return None
        near = [
            (follower.log_end_offset, -node_id)
            for node_id, follower in leadership.followers.items()
            if node_id in leadership.isr
            and follower.log_start_offset <= offset <= follower.log_end_offset
            and (broker := self.image.brokers.get(node_id)) is not None
            and broker.rack == rack
        ]
        return -max(near)[1] if near else None

    # --- high watermarks ---
    def _replicated_to(self, log: Log) -> int:
        """The high watermark of a log, for retention and compaction."""
        partition = self.find(log.topic, log.partition)
        if partition is None:  # the broker is starting
            return min(self._restored.get((log.topic, log.partition), 0), log.log_end_offset)
        return partition.high_watermark

    def checkpoint(self, now: int) -> None:
        """Write the high watermarks if any has moved, and set the next timer.

        In a cluster, a partition with one replica does not cause a write, because its whole log is
        committed. A stand-alone broker writes the file only for Kafka's tools.
        """
        offsets = {
            (partition.topic, partition.index): partition.high_watermark
            for partition in self
            if len(partition.image.replicas) > 1 or self.cluster is None
        }
        if offsets != self._checkpointed or self.logs.ends.has_new_lines:
            self._checkpointed = offsets
            self._write_high_watermarks()
        interval_ms = self.config.replica_high_watermark_checkpoint_interval_ms
        self.timers.at(now + max(1, interval_ms * MS), self.checkpoint)

    def _write_high_watermarks(self) -> None:
        offsets = {key: self._replicated_to(log) for key, log in self.logs.logs.items()}
        self.logs.checkpoint_high_watermarks(offsets)

    # --- maintenance ---
    def configure(self, config: ReplicaConfig, topics: Iterable[str]) -> None:
        """Use the broker's `config` from now on, and update the configs of `topics`."""
        self.config = config
        self.logs.cleaner.configure(config)
        self._throttle()
        for name in topics:
            changed = config.topic(self.image.topic_configs(name))
            self._throttle_topic(name, changed)
            for index, partition in self._topics.get(name, {}).items():
                partition.log.configure(changed)
                # min.insync.replicas may be lower. But a leader that is about to be deposed by the
                # same metadata must not commit; if it stays, `update` does so.
                is_current = partition.image is self.image.topics[name].partitions[index]
                if is_current and partition.maybe_advance_high_watermark():
                    self.changed(partition)

    def _throttle(self) -> None:
        """Set the replication rate limits from the broker's config."""
        self.sending.bound = self.config.leader_replication_throttled_rate
        self.copying.bound = self.config.follower_replication_throttled_rate

    def _throttle_topic(self, name: str, config: LogConfig) -> None:
        """Throttle the replicas listed in a topic's config."""
        self.sending.throttle(name, config.leader_replication_throttled_replicas)
        self.copying.throttle(name, config.follower_replication_throttled_replicas)

    def poll(self, now: int) -> int:
        """Run the logs' periodic tasks. Returns the time of the next call."""
        due = self.logs.poll(now)
        if self.logs.ends.grown:
            self.logs.ends.write()
        return due

    def close(self, now: int) -> None:
        """Flush and close all logs, and write the clean-shutdown file."""
        self._rename(list(self.logs.discarded), now)
        self._write_high_watermarks()
        self.logs.close(now)

    def _why_stray(self, log: Log) -> str | None:
        """The reason to set this log aside, or None if it belongs to a partition in the image."""
        topic = self.image.topics.get(log.topic)
        if topic is None or log.partition not in topic.partitions:
            return "no such partition in the metadata"
        if self.node_id not in topic.partitions[log.partition].replicas:
            return "its replicas are on other brokers"
        topic_id = uuid_text(topic.topic_id)
        if log.topic_id not in (None, topic_id):
            return f"its topic id is {log.topic_id}, but the metadata has {topic_id}"
        if log.topic_id is None and log.size_bytes and self._should_refetch(topic, log.partition):
            return "its topic id is missing, and the topic may have been recreated in the meantime"
        return None

    def _should_refetch(self, topic: TopicImage, index: int) -> bool:
        """Whether to replace a log that has no topic id with another broker's copy."""
        image = topic.partitions[index]
        if self.node_id in image.complete_replicas:
            # After a power failure, this broker leaves the ISR anyway when it registers.
            return self._lost_power and image.leader not in (self.node_id, NO_LEADER)
        return bool(image.complete_replicas)

    def _set_aside(self, log: Log, now: int, reason: str) -> None:
        name = self.logs.discard(log, now, STRAY_SUFFIX)
        if self.emit is not None:
            self.emit("stray", directory=log.directory, renamed=name, reason=reason)


def _maybe_accept_gap(log: Log, leadership: Leadership) -> None:
    """If all followers wait at gaps, no replica has the records of the last of these gaps."""
    ends = [follower.log_end_offset for follower in leadership.followers.values()]
    if all(any(end in gap for gap in log.missing) for end in ends):
        accept_gaps(log, [gap for gap in log.missing if max(ends) in gap])
