"""The groups and committed offsets stored in one `__consumer_offsets` partition.

Groups and offsets are derived from the log alone. Sessions and waiting requests exist only in
memory and are lost when the leader changes.

An operation sees records that the log's other replicas may not have yet, so its response waits
until those records are committed. A request that only reads does not wait for long: if replication
stalls, it is answered from a second shard, loaded from the committed records alone. See Kafka's
GroupCoordinatorShard, which keeps snapshots of its state for such reads.

The reports for the account of a run wait in the same way, so they say what a reader would get.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

from minikafka.engine.coordinator.context import CoordinatorContext, Reply, attempt
from minikafka.engine.coordinator.shard import ShardBase, ShardLog
from minikafka.engine.group.classic import CONSUMER, ClassicGroup, Client
from minikafka.engine.group.classic_states import State
from minikafka.engine.group.config import CoordinatorConfig
from minikafka.engine.group.consumer import (
    JOIN,
    ConsumerGroup,
    Member,
    check_heartbeat,
    group_records,
)
from minikafka.engine.group.consumer_records import GroupEpochKey
from minikafka.engine.group.migration import ClassicAdapter, plan_downgrade, plan_upgrade
from minikafka.engine.group.offsets import Offsets, TopicPartition
from minikafka.engine.group.records import (
    GroupMetadataKey,
    GroupMetadataValue,
    GroupRecord,
    OffsetCommitKey,
    OffsetCommitValue,
    Transactional,
    decode_record,
)
from minikafka.node import MS
from minikafka.record.batch import BatchHeader
from minikafka.record.control import ControlType, decode_control_key
from minikafka.record.records import Record
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from minikafka.wire.messages.describe_groups import DescribedGroup, DescribedGroupMember
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupResponse
from minikafka.wire.messages.list_groups import ListedGroup
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.offset_fetch import (
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
    OffsetFetchResponseGroup,
    OffsetFetchResponsePartitions,
    OffsetFetchResponseTopics,
)
from minikafka.wire.messages.txn_offset_commit import TxnOffsetCommitRequest
from minikafka.wire.types import ZERO_UUID

READ_WAIT_MS = 200
"""How long a read waits for a commit, before it loads the committed state instead."""

Group = ClassicGroup | ConsumerGroup


class Shard(ShardBase[CoordinatorConfig, GroupRecord]):
    """Owns the groups and offsets, and passes each request and each record to its group."""

    SKIPPED, NOT_WRITTEN = "group_record_skipped", "group_records_not_written"

    def __init__(
        self, context: CoordinatorContext[CoordinatorConfig], log: ShardLog[GroupRecord]
    ) -> None:
        super().__init__(context, log)
        self.groups: dict[str, Group] = {}
        self.offsets = Offsets()
        self._deleted_topics: list[str] = []  # topics deleted during loading
        self._committed: tuple[int, Shard] | None = None  # a high watermark, and the state there
        topic = self.image.topics.get(log.partition.topic)
        self._id = (topic and topic.topic_id, log.partition.index)  # unique among all clusters
        self._reports: deque[tuple[int, Callable[[], None]]] = deque()  # each waits for an offset

    # --- the log ------------------------------------------------------------------------
    @property
    def commit_timeout_ms(self) -> int:
        return self.config.offsets_commit_timeout_ms

    def read[T](self, now: int, operation: Callable[[Shard], T], reply: Reply[T]) -> None:
        """Call `reply` with the result of an operation that writes nothing."""
        result = attempt(operation, self)

        def then(now: int, error: KafkaError | None) -> None:
            if error is None or error.code != ErrorCode.REQUEST_TIMED_OUT:
                self._committed = None
                reply(now, error or result)
                return
            end_offset = self.log.high_watermark
            if self._committed is None or self._committed[0] != end_offset:
                self._committed = end_offset, Shard(self.context, self.log)
            self._committed[1]._read_at(end_offset, operation, reply, now)

        self.decisions.propose([], now, then, now + READ_WAIT_MS * MS)

    def _read_at[T](
        self, end_offset: int, operation: Callable[[Shard], T], reply: Reply[T], now: int
    ) -> None:
        """Load this shard up to `end_offset`, one slice per turn, and then run the operation."""
        if self.log.partition.leadership is None:
            reply(now, KafkaError(ErrorCode.NOT_COORDINATOR))
        elif self._position < end_offset:
            self._load_next(end_offset)
            self.timers.at(now + 1, partial(self._read_at, end_offset, operation, reply))
        else:
            for group in self.groups.values():
                if isinstance(group, ConsumerGroup):
                    group.state = group.derive_state()
            reply(now, attempt(operation, self))

    @property
    def knows_committed(self) -> bool:
        """False while a new leader's high watermark may be below what its predecessor committed."""
        leadership = self.log.partition.leadership
        return leadership is not None and self.log.high_watermark >= leadership.epoch_start_offset

    def _apply(self, record: GroupRecord, offset: int) -> None:
        """Apply a log record to a group or an offset. Nothing else changes them."""
        key, value, _ = record
        if isinstance(key, OffsetCommitKey):
            self.offsets.apply(record, offset)
            if self.is_loaded and self.context.add_report is not None:
                self.report_offset(key)
            if value is not None and key.group not in self.groups:
                self.groups[key.group] = ClassicGroup(key.group, self)
            return
        group = self.groups.get(key.group)
        kind = ClassicGroup if isinstance(key, GroupMetadataKey) else ConsumerGroup
        if group is None or type(group) is not kind:
            if value is None:
                return  # compaction has removed the records that this tombstone deletes
            if kind is ClassicGroup:
                group = ClassicGroup(key.group, self)
            else:
                group = ConsumerGroup(key.group, self, self.maybe_downgrade)
            self.groups[key.group] = group
        if value is None and isinstance(key, GroupMetadataKey | GroupEpochKey):
            self.groups.pop(key.group).delete()
        elif isinstance(group, ClassicGroup):
            group.apply(value)
        else:
            group.apply(record)

    def _replay(self, header: BatchHeader, record: Record) -> None:
        if not header.is_control:
            self._apply(decode_record(record.key, record.value, header.producer_id), record.offset)
        elif (kind := decode_control_key(record.key)) in (ControlType.COMMIT, ControlType.ABORT):
            self.offsets.end_transaction(header.producer_id, kind is ControlType.COMMIT)

    def _on_loaded(self, now: int) -> None:
        self._report_loaded()
        for group in list(self.groups.values()):
            group.on_loaded(now)
        self.delete_topic_offsets(self._deleted_topics, now)
        self.expire(now)

    # --- reports ------------------------------------------------------------------------
    def advance(self, now: int) -> None:
        self._release_reports()
        super().advance(now)

    def report_offset(self, key: OffsetCommitKey) -> None:
        """Report a group's current offset in a partition, or -1 if it has none."""
        committed = self.offsets.of(key.group).get((key.topic, key.partition))
        offset = -1 if committed is None else committed.value.offset
        self.report(
            "committed", group=key.group, topic=key.topic, partition=key.partition, offset=offset
        )

    def _report_loaded(self) -> None:
        """Report the whole state, because the log may lack the last coordinator's decisions."""
        if self.context.add_report is None:
            return
        offsets = {}
        for group_id, group in self.groups.items():
            self.context.add_report("members_loaded", group=group_id, members=list(group.members))
            for tp, committed in self.offsets.of(group_id).items():
                if not self._is_topic_deleted(committed.value):
                    offsets[group_id, tp] = committed.value.offset
        self.report("offsets_loaded", offsets=offsets)

    def report(self, kind: str, **fields: Any) -> None:
        """Make a report as soon as everything that is written so far is committed."""
        if self.context.add_report is not None:
            epoch = self.log.partition.leader_epoch
            report = partial(self.context.add_report, kind, shard=self._id, epoch=epoch, **fields)
            self._reports.append((self.log.log_end_offset, report))
            self._release_reports()

    def _release_reports(self) -> None:
        while self._reports and self._reports[0][0] <= self.log.high_watermark:
            _, report = self._reports.popleft()
            report()

    # --- groups ---------------------------------------------------------------------------
    def group(self, group_id: str) -> Group:
        """Raises KafkaError GROUP_ID_NOT_FOUND."""
        group = self.groups.get(group_id)
        if group is None:
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} not found.")
        return group

    def classic_group(self, group_id: str) -> ClassicGroup:
        """Raises KafkaError GROUP_ID_NOT_FOUND if the group is missing or is a consumer group."""
        group = self.group(group_id)
        if not isinstance(group, ClassicGroup):
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is a consumer group.")
        return group

    def consumer_group(self, group_id: str) -> ConsumerGroup:
        """Raises KafkaError GROUP_ID_NOT_FOUND if the group is missing or is a classic group."""
        group = self.group(group_id)
        if not isinstance(group, ConsumerGroup):
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is a classic group.")
        return group

    def member_group(self, group_id: str) -> ClassicGroup | ClassicAdapter:
        """Look up the group for a request that only classic-protocol members send.

        Raises KafkaError UNKNOWN_MEMBER_ID if there is no such group, or INVALID_GROUP_ID.
        """
        if not group_id:
            raise KafkaError(ErrorCode.INVALID_GROUP_ID)
        group = self.groups.get(group_id)
        if group is None:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        return group if isinstance(group, ClassicGroup) else ClassicAdapter(group, self)

    def join(
        self, request: JoinGroupRequest, client: Client, now: int, reply: Reply[JoinGroupResponse]
    ) -> JoinGroupResponse | None:
        """Handle a JoinGroup. The first member creates the group."""
        config, group_id = self.config, request.group_id
        shortest, longest = config.group_min_session_timeout_ms, config.group_max_session_timeout_ms
        if group_id and not shortest <= request.session_timeout_ms <= longest:
            raise KafkaError(ErrorCode.INVALID_SESSION_TIMEOUT)
        old = self.groups.get(group_id)
        if group_id and (old is None or (isinstance(old, ConsumerGroup) and old.is_empty)):
            if request.member_id:
                raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
            if not (request.protocol_type and request.protocols):
                raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
            value = GroupMetadataValue(
                protocol=None, leader=None, current_state_timestamp=now // MS
            )
            tombstones = [] if old is None else old.tombstones()
            self.write([*tombstones, GroupRecord(GroupMetadataKey(group_id), value)], now)
        return self.member_group(group_id).join(request, client, now, reply)

    def consumer_heartbeat(
        self, request: ConsumerGroupHeartbeatRequest, client: Client, now: int
    ) -> ConsumerGroupHeartbeatResponse:
        """Handle a ConsumerGroupHeartbeat. The first member creates or upgrades the group."""
        check_heartbeat(request, self.config)
        group_id, joins = request.group_id, request.member_epoch == JOIN
        old = self.groups.get(group_id)
        if old is None and joins:
            self.write(group_records(group_id), now)
        elif isinstance(old, ClassicGroup):
            if not joins:  # removing this member downgraded the group; the error makes it rejoin
                raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
            self._convert(old, plan_upgrade(old, self.image), now)
        return self.consumer_group(group_id).heartbeat(request, client, now)

    def maybe_downgrade(self, group: ConsumerGroup, leaving: Member, why: str, now: int) -> bool:
        """Convert the group and remove this member, if only classic members would remain."""
        records = plan_downgrade(group, leaving, now)
        if not records:
            return False
        epochs = {member_id: member.current.epoch for member_id, member in group.members.items()}
        try:
            self._convert(group, records, now)
        except KafkaError as error:  # a classic group is one record, which can be too large
            self.emit("group_records_not_written", reason=str(error))
            return False
        classic = self.classic_group(group.group_id)
        classic.member_epochs = epochs
        classic.expel(classic.members[leaving.member_id], why, now)
        return True

    def _convert(self, old: Group, records: Sequence[GroupRecord], now: int) -> None:
        """Replace a group with one that uses the other protocol. Waiting members must rejoin."""
        self.write(records, now)
        new = self.groups[old.group_id]
        new.on_loaded(now)
        self.emit("group_converted", group=new.group_id, type=new.TYPE, state=new.state.value)
        old.close(now, KafkaError(ErrorCode.REBALANCE_IN_PROGRESS))

    def describe(self, group_id: str) -> DescribedGroup:
        group = self.classic_group(group_id)
        is_stable = group.state is State.STABLE
        return DescribedGroup(
            group_id=group_id,
            group_state=group.state.value,
            protocol_type=group.protocol_type,
            protocol_data=(is_stable and group.protocol) or "",
            members=[
                DescribedGroupMember(
                    member_id=member.member_id,
                    group_instance_id=member.instance_id,
                    client_id=member.client_id,
                    client_host=member.client_host,
                    member_metadata=member.protocols[group.protocol or ""] if is_stable else b"",
                    member_assignment=member.assignment,
                )
                for member in group.members.values()
            ],
        )

    def listed(self) -> list[ListedGroup]:
        return [
            ListedGroup(
                group_id=group.group_id,
                protocol_type=group.protocol_type,
                group_state=group.state.value,
                group_type=group.TYPE,
            )
            for group in self.groups.values()
        ]

    def delete(self, group_id: str, now: int) -> ErrorCode:
        """Delete an empty group and its offsets."""
        group = self.group(group_id)
        if not group.is_empty:
            raise KafkaError(ErrorCode.NON_EMPTY_GROUP)
        self.write_many([*self.offsets.plan_removal(group_id), *group.tombstones()], now)
        return ErrorCode.NONE

    # --- offsets --------------------------------------------------------------------------
    def check_commit(
        self, request: OffsetCommitRequest, records: list[GroupRecord], knows_epochs: bool, now: int
    ) -> None:
        """Raise KafkaError unless the sender may commit these offsets."""
        generation = request.generation_id_or_member_epoch
        if generation < 0 and request.group_id not in self.groups:
            return
        group = self.group(request.group_id)
        if isinstance(group, ClassicGroup):
            group.check_commit(request.member_id, request.group_instance_id, generation, now)
        else:
            partitions = ((value.topic_id, key.partition) for key, value, _ in records)
            group.check_commit(request.member_id, generation, partitions, knows_epochs)

    def commit_in_transaction(
        self, request: TxnOffsetCommitRequest, records: list[GroupRecord], now: int
    ) -> ErrorCode:
        """Write offsets that take effect when the producer's transaction commits.

        A producer that names its consumer is refused if the group has moved on (KIP-447).
        """
        member_id, instance_id = request.member_id, request.group_instance_id
        generation, group = request.generation_id, self.groups.get(request.group_id)
        if group is None and generation >= 0:
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
        if group is not None and (generation >= 0 or member_id or instance_id is not None):
            try:
                if isinstance(group, ClassicGroup):
                    group.check_commit(member_id, instance_id, generation, now)
                else:
                    partitions = ((value.topic_id, key.partition) for key, value, _ in records)
                    group.check_commit(member_id, generation, partitions, knows_epochs=True)
            except KafkaError as error:
                if error.code == ErrorCode.STALE_MEMBER_EPOCH:
                    raise KafkaError(ErrorCode.ILLEGAL_GENERATION) from None
                if error.code != ErrorCode.REBALANCE_IN_PROGRESS:  # the generation is right
                    raise
        self.write(Transactional(records, request.producer_id, request.producer_epoch), now)
        return ErrorCode.NONE

    def fetch(
        self, request: OffsetFetchRequestGroup, require_stable: bool
    ) -> OffsetFetchResponseGroup:
        """The committed offsets for the requested topics, or for all. Missing offsets are -1."""
        group = self.groups.get(request.group_id)
        if isinstance(group, ConsumerGroup):
            group.check_fetch(request.member_id, request.member_epoch)
        committed = self.offsets.of(request.group_id)
        unstable = self.offsets.pending(request.group_id) if require_stable else ()
        wanted = request.topics
        if wanted is None:
            indexes: dict[str, list[int]] = {}
            for (topic, partition), offset in committed.items():
                if not self._is_topic_deleted(offset.value):
                    indexes.setdefault(topic, []).append(partition)
            wanted = [
                OffsetFetchRequestTopics(name=name, partition_indexes=numbers)
                for name, numbers in indexes.items()
            ]

        def found(tp: TopicPartition) -> OffsetFetchResponsePartitions:
            response = OffsetFetchResponsePartitions(
                partition_index=tp[1], committed_offset=-1, metadata=""
            )
            if tp in unstable:
                response.error_code = ErrorCode.UNSTABLE_OFFSET_COMMIT
            elif tp in committed and not self._is_topic_deleted(committed[tp].value):
                value = committed[tp].value
                response.committed_offset = value.offset
                response.committed_leader_epoch = value.leader_epoch
                response.metadata = value.metadata
            return response

        topics = [
            OffsetFetchResponseTopics(
                name=topic.name,
                topic_id=topic.topic_id,
                partitions=[found((topic.name, index)) for index in topic.partition_indexes],
            )
            for topic in wanted
        ]
        return OffsetFetchResponseGroup(group_id=request.group_id, topics=topics)

    def delete_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition], now: int
    ) -> list[ErrorCode]:
        """Delete the offsets of these partitions, unless the group is subscribed to their topic."""
        group = self.group(group_id)
        if not group.is_empty and group.protocol_type != CONSUMER:
            raise KafkaError(ErrorCode.NON_EMPTY_GROUP)
        wanted = dict.fromkeys(partitions)
        in_use = group.subscribed(topic for topic, _ in wanted)
        self.write_many(
            list(
                self.offsets.plan_removal(group_id, lambda tp: tp in wanted and tp[0] not in in_use)
            ),
            now,
        )
        subscribed = ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
        return [subscribed if topic in in_use else ErrorCode.NONE for topic, _ in wanted]

    def delete_topic_offsets(self, topics: list[str], now: int) -> None:
        """Remove deleted topics' offsets, so that a recreated topic does not inherit them."""
        if not self.is_loaded:
            self._deleted_topics += topics
            return
        records: dict[str, list[GroupRecord]] = {topic: [] for topic in topics}
        for group_id in self.offsets if topics else ():
            for record in self.offsets.plan_removal(group_id, lambda tp: tp[0] in records):
                records[record.key.topic].append(record)
        for removals in records.values():
            self.maybe_write(removals, now)

    def expire(self, now: int) -> None:
        """Delete expired offsets, offsets of deleted topics, and empty groups without offsets."""
        date_ms = (now - self.context.clock_lead_us()) // MS
        records: list[GroupRecord] = []
        for group_id, group in self.groups.items():
            committed = self.offsets.of(group_id)
            in_use = group.subscribed(topic for topic, _ in committed)
            pending = self.offsets.pending(group_id)
            old = {
                tp
                for tp, offset in committed.items()
                if tp not in pending
                and (
                    self._is_topic_deleted(offset.value)
                    or (tp[0] not in in_use and self._is_expired(group, offset.value, date_ms))
                )
            }
            records += self.offsets.plan_removal(group_id, old.__contains__)
            if group.is_empty and not pending and len(old) == len(committed):
                records += group.tombstones()
        self.maybe_write(records, now)
        interval_ms = self.config.offsets_retention_check_interval_ms
        self._expiry = self.timers.at(now + interval_ms * MS, self.expire)

    def _is_topic_deleted(self, value: OffsetCommitValue) -> bool:
        """An offset outlives its topic if no coordinator could write a tombstone on deletion.

        An unknown id never belongs to a new topic: the metadata log creates the topic before it
        makes this broker the next coordinator. Records in old formats have no id.
        """
        return value.topic_id != ZERO_UUID and value.topic_id not in self.image.topics_by_id

    def _is_expired(self, group: Group, value: OffsetCommitValue, now_ms: int) -> bool:
        since_ms = group.unused_since_ms(value.commit_timestamp)
        if since_ms is None:
            return False
        if value.expire_timestamp >= 0:  # set by OffsetCommit v2 to v4
            return now_ms >= value.expire_timestamp
        return now_ms - since_ms >= self.config.offsets_retention_minutes * 60_000

    def close(self, now: int, error: KafkaError) -> None:
        """Close the shard when this broker stops leading the partition."""
        if self.is_loaded:
            self.timers.cancel(self._expiry)
        super().close(now, error)
        for group in self.groups.values():
            group.close(now, error)
