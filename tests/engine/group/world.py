"""A coordinator without a broker: one partition of `__consumer_offsets`, and a clock that the test
moves. The log is a real one, and the test decides how much of it is committed."""

from __future__ import annotations

import os
from collections.abc import Callable
from random import Random
from typing import Any

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.disk.files import Bytes
from minikafka.engine.group.classic import Client
from minikafka.engine.group.commits import Commit
from minikafka.engine.group.consumer import ConsumerGroup
from minikafka.engine.group.coordinator import TOPIC, GroupCoordinator
from minikafka.engine.group.records import (
    GroupRecord,
    OffsetCommitKey,
    OffsetCommitValue,
    decode_record,
    encode_record,
)
from minikafka.engine.group.shard import Shard
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.log import Appended
from minikafka.engine.log.recovery import open_log
from minikafka.engine.metadata.image import MetadataImage, PartitionImage
from minikafka.engine.replica.partition import Partition
from minikafka.engine.timers import Timers
from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.record.builder import BatchBuilder
from minikafka.record.control import ControlType, encode_end_txn_marker
from minikafka.record.records import decode
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.leave_group import MemberIdentity
from minikafka.wire.messages.metadata_records import PartitionRecord, RemoveTopicRecord, TopicRecord
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequestGroup
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from minikafka.wire.types import ZERO_UUID

START = 1_700_000_000_000 * MS
GROUP = "g"
Reply = Callable[[Any], None]


SEEDS = range(int(os.environ.get("MINIKAFKA_SEEDS", "40")))
"""How many random stories a property test plays."""


def consumer_times(heartbeat_ms: int, session_ms: int, assignment_ms: int = 0) -> dict[str, Any]:
    """Broker configs that give consumer groups shorter timeouts than Kafka's."""
    return {
        "group_consumer_heartbeat_interval_ms": str(heartbeat_ms),
        "group_consumer_min_heartbeat_interval_ms": "1",
        "group_consumer_session_timeout_ms": str(session_ms),
        "group_consumer_min_session_timeout_ms": "1",
        "group_consumer_assignment_interval_ms": str(assignment_ms),
    }


class ReplicatedPartition(Partition):
    """A partition whose followers lag behind, if `is_late`, or are too few, if it `refuses`."""

    is_late = False
    refuses = False

    def append(self, records: Bytes, now: int, acks: int, *, from_client: bool = True) -> Appended:
        if self.refuses:
            raise KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS)
        return super().append(records, now, acks, from_client=from_client)

    def maybe_advance_high_watermark(self) -> bool:
        return not self.is_late and super().maybe_advance_high_watermark()


def stored(shard: Shard) -> object:
    """The part of a consumer group that has to survive its coordinator."""
    group = shard.groups.get(GROUP)
    if not isinstance(group, ConsumerGroup):
        return type(group)
    members = {id: (m.metadata, m.target, m.current) for id, m in group.members.items()}
    owners = {partition: member.member_id for partition, member in group.owners.items()}
    topics = group.subscriptions.names, group.subscriptions.regexes, group.subscriptions.matches
    return group.epoch, group.assignment_epoch, group.metadata_hash, members, owners, topics


class World:
    """`emit` gets every event. `reply` gets the response to a request, maybe later."""

    def __init__(self, emit: Callable[..., None], seed: int = 7, **configs: object) -> None:
        self.now = START
        self.random = Random(seed)
        self.emit = emit
        self.config = BrokerConfig.of(configs)
        self.image = MetadataImage()
        log = open_log(MemoryFiles(), f"{TOPIC}-0", LogConfig(), self.now, None, clean=True)
        image = PartitionImage(1, (1,), (1,), leader_epoch=0, partition_epoch=0)
        self.partition = ReplicatedPartition(TOPIC, 0, image, log, None)
        self.start()

    def start(self) -> None:
        """Start a coordinator, which loads its log. The previous one is dropped, as in a crash."""
        self.timers = Timers()
        self.groups = GroupCoordinator(
            self.config, self.timers, self.random, self.emit, lambda partition: None, self.image
        )
        self.groups.lead([self.partition], 1, self.now)

    def commit(self) -> None:
        """The followers catch up, so everything in the log is committed."""
        self.partition.high_watermark = self.partition.log.log_end_offset
        self.groups.advance(self.partition, self.now)

    def fail_over(self) -> None:
        """Another broker becomes the leader, which has only the committed records."""
        self.groups.resign(0, self.now)
        self.partition.log.truncate_to(self.partition.high_watermark, self.now)
        self.start()

    def pass_time(self, ms: float) -> None:
        until = self.now + int(ms * MS)
        while (wake := self.timers.fire(self.now)) <= until:
            self.now = max(self.now, wake)
        self.now = until

    @property
    def shard(self) -> Shard:
        return self.groups.shards[0]

    def set_topic(self, name: str, count: int) -> None:
        """Create a topic or add partitions to it. A count of 0 deletes it."""
        image = self.image
        if name not in image.topics:
            image.apply(TopicRecord(name, (image.offset + 2).to_bytes(16)), image.offset + 1)
        topic = image.topics[name]
        for index in range(len(topic.partitions), count):
            record = PartitionRecord(partition_id=index, topic_id=topic.topic_id)
            image.apply(record, image.offset + 1)
        if not count:
            image.apply(RemoveTopicRecord(topic.topic_id), image.offset + 1)

    def check_replay(self) -> None:
        """The log gives the same consumer group again, and so does the compacted log."""
        found = self.partition.log.read(0, 1 << 30).records
        data = found if isinstance(found, bytes) else found.read()
        log = [each for at, header in batches(data) for each in decode(data, at, header)]
        compacted = sorted({each.key: each for each in log}.values(), key=lambda each: each.offset)
        for records in (log, compacted, [each for each in compacted if each.value is not None]):
            shard = Shard(self.groups, self.shard.log)
            for each in records:
                shard._apply(decode_record(each.key, each.value), each.offset)
            assert stored(shard) == stored(self.shard)

    # --- requests ---
    def consumer_heartbeat(self, member_id: str, epoch: int, reply: Reply, **fields: Any) -> None:
        request = ConsumerGroupHeartbeatRequest(GROUP, member_id, epoch, **fields)
        client = Client(member_id, "/here")
        self.ask(lambda shard: shard.consumer_heartbeat(request, client, self.now), reply)

    def ask(self, operation: Callable[[Shard], Any], reply: Reply) -> None:
        self.groups.execute(self.now, GROUP, operation, lambda now, result: reply(result))

    def join(
        self,
        name: str,
        member_id: str,
        reply: Reply,
        instance: str | None = None,
        protocols: str = "range",
        session_ms: int = 10_000,
        rebalance_ms: int = 20_000,
        metadata: bytes = b"\0\0\0\0\0\1\0\1t",  # a subscription to the topic t
        protocol_type: str = "consumer",
    ) -> None:
        request = JoinGroupRequest(
            group_id=GROUP,
            session_timeout_ms=session_ms,
            rebalance_timeout_ms=rebalance_ms,
            member_id=member_id,
            group_instance_id=instance,
            protocol_type=protocol_type,
            protocols=[JoinGroupRequestProtocol(each, metadata) for each in protocols.split(",")],
        )
        self.groups.execute(
            self.now,
            GROUP,
            lambda shard: shard.join(
                request, Client(name, "/here"), self.now, lambda now, result: reply(result)
            ),
            lambda now, result: reply(result),
        )

    def sync(
        self,
        member_id: str,
        generation: int,
        assignments: dict[str, bytes],
        reply: Reply,
        instance: str | None = None,
    ) -> None:
        request = SyncGroupRequest(
            group_id=GROUP,
            generation_id=generation,
            member_id=member_id,
            group_instance_id=instance,
            assignments=[SyncGroupRequestAssignment(*each) for each in assignments.items()],
        )
        self.ask(
            lambda shard: shard.member_group(GROUP).sync(
                request, self.now, lambda now, result: reply(result)
            ),
            reply,
        )

    def heartbeat(
        self, member_id: str, generation: int, reply: Reply, instance: str | None = None
    ) -> None:
        request = HeartbeatRequest(
            group_id=GROUP,
            generation_id=generation,
            member_id=member_id,
            group_instance_id=instance,
        )
        self.ask(lambda shard: shard.member_group(GROUP).heartbeat(request, self.now), reply)

    def leave(self, member_id: str, reply: Reply, instance: str | None = None) -> None:
        leaving = [MemberIdentity(member_id=member_id, group_instance_id=instance)]
        self.ask(lambda shard: shard.member_group(GROUP).leave(leaving, self.now), reply)

    def commit_offset(
        self,
        member_id: str,
        generation: int,
        partition: int,
        offset: int,
        reply: Reply,
        instance: str | None = None,
    ) -> None:
        request = OffsetCommitRequest(
            group_id=GROUP,
            generation_id_or_member_epoch=generation,
            member_id=member_id,
            group_instance_id=instance,
        )
        topic_id = self.image.topics["t"].topic_id if "t" in self.image.topics else ZERO_UUID
        value = OffsetCommitValue(offset, -1, "", self.now // MS, -1, topic_id)
        records = [GroupRecord(OffsetCommitKey(GROUP, "t", partition), value)]
        commit = Commit(request, records, lambda now, error: reply(error or [ErrorCode.NONE]))
        self.groups.commits.add(commit, self.now)
        self.timers.fire(self.now)

    def fetch_offsets(self, reply: Reply, require_stable: bool = False) -> None:
        """`reply` gets the committed offset of each partition of t, or an error."""

        def convert(result: Any) -> None:
            if isinstance(result, Exception):
                reply(result)
                return
            found = [each for topic in result.topics for each in topic.partitions]
            errors = [each.error_code for each in found if each.error_code]
            reply(errors or {each.partition_index: each.committed_offset for each in found})

        request = OffsetFetchRequestGroup(GROUP, topics=None)
        self.ask(lambda shard: shard.fetch(request, require_stable), convert)

    # --- what a transaction coordinator writes into the log ---
    def write_transactional(self, producer_id: int, partition: int, offset: int) -> None:
        value = OffsetCommitValue(offset=offset, metadata="", commit_timestamp=self.now // MS)
        record = GroupRecord(OffsetCommitKey(GROUP, "t", partition), value)
        batch = BatchBuilder(
            producer_id=producer_id, producer_epoch=0, base_sequence=0, transactional=True
        )
        batch.append(self.now // MS, *encode_record(record))
        self.partition.log.append(batch.build(), self.now, 0, from_client=False)
        self.commit()

    def write_marker(self, producer_id: int, is_committed: bool) -> None:
        marker = encode_end_txn_marker(
            ControlType.COMMIT if is_committed else ControlType.ABORT,
            timestamp=self.now // MS,
            producer_id=producer_id,
            producer_epoch=0,
            coordinator_epoch=0,
        )
        self.partition.log.append(marker, self.now, 0, from_client=False)
        self.commit()
