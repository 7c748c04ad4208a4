"""OffsetCommit: store how far a group has read.

Versions: 2 to 10. KIPs: KIP-211 (the broker sets the retention time), KIP-320 (leader epochs, from
6), KIP-345 (static members, from 7), KIP-848 (member epochs, from 9; topic ids, from 10).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.group.commits import Commit
from minikafka.engine.group.records import GroupRecord, OffsetCommitKey, OffsetCommitValue
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.engine.metadata.image import MetadataImage, TopicImage

TOPIC_ID_VERSION = 10
MEMBER_EPOCH_VERSION = 9
"""The first version that supports member epochs and the GROUP_ID_NOT_FOUND error."""

MAX_TIMESTAMP_MS = (1 << 63) - 1
"""The largest timestamp that a record can hold."""


def handle(broker: Broker, now: int, request: Request) -> OffsetCommitResponse | None:
    body: OffsetCommitRequest = request.body
    now_ms, retention_ms = now // MS, body.retention_time_ms
    expires = -1 if retention_ms < 0 else min(now_ms + retention_ms, MAX_TIMESTAMP_MS)
    response, records, pending = OffsetCommitResponse(), [], []
    for topic in body.topics:
        key = topic.name if request.version < TOPIC_ID_VERSION else topic.topic_id
        entries: list[OffsetCommitResponsePartition] = []
        response.topics.append(OffsetCommitResponseTopic(topic.name, topic.topic_id, entries))
        for each in topic.partitions:
            index, metadata = each.partition_index, each.committed_metadata or ""
            entry = OffsetCommitResponsePartition(index)
            entries.append(entry)
            try:
                image = existing(broker.image, key, index)
            except KafkaError as error:
                entry.error_code = error.code
                continue
            pending.append(entry)
            if metadata and java_length(metadata) > broker.config.offset_metadata_max_bytes:
                entry.error_code = ErrorCode.OFFSET_METADATA_TOO_LARGE
                continue
            offset, epoch = each.committed_offset, each.committed_leader_epoch
            value = OffsetCommitValue(offset, epoch, metadata, now_ms, expires, image.topic_id)
            records.append(GroupRecord(OffsetCommitKey(body.group_id, image.name, index), value))
    if not pending:
        return response
    knows_epochs = request.version >= MEMBER_EPOCH_VERSION

    def reply(now: int, error: KafkaError | None) -> None:
        if error is not None:
            code = error.code
            if code is ErrorCode.GROUP_ID_NOT_FOUND and not knows_epochs:
                code = ErrorCode.ILLEGAL_GENERATION
            for entry in pending:
                entry.error_code = code
        broker.respond(now, request, response)

    commit = Commit(body, records, reply, knows_epochs, partial(broker.report_bug, request))
    broker.groups.commits.add(commit, now)
    return None


def java_length(text: str) -> int:
    """The length in UTF-16 units. Kafka's metadata size limit counts these, not bytes."""
    return len(text.encode("utf-16-le")) // 2


def existing(image: MetadataImage, topic: str | bytes, index: int) -> TopicImage:
    """The topic with this name or id, if it has this partition. Raises KafkaError."""
    if isinstance(topic, str):
        found = image.topics.get(topic)
    else:
        found = image.topics_by_id.get(topic)
        if found is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_ID)
    if found is None or index not in found.partitions:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return found
