"""OffsetCommit: store how far a group has read.

Versions: 2 to 10. KIPs: KIP-211 (the broker sets the retention time), KIP-320 (leader epochs, from
6), KIP-345 (static members, from 7), KIP-848 (member epochs, from 9; topic ids, from 10).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from minikafka.group.offsets import Commit
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)

if TYPE_CHECKING:
    from minikafka.broker.broker import Broker
    from minikafka.quorum.image import TopicImage

TOPIC_ID_VERSION = 10
MEMBER_EPOCH_VERSION = 9
"""The first version in which clients know member epochs and the error GROUP_ID_NOT_FOUND."""


def handle(broker: Broker, now: int, request: Request) -> OffsetCommitResponse | None:
    body: OffsetCommitRequest = request.body
    response, commits, pending = OffsetCommitResponse(), [], []
    for topic in body.topics:
        key = topic.name if request.version < TOPIC_ID_VERSION else topic.topic_id
        topic_entry = OffsetCommitResponseTopic(topic.name, topic.topic_id, [])
        response.topics.append(topic_entry)
        for each in topic.partitions:
            entry = OffsetCommitResponsePartition(each.partition_index)
            topic_entry.partitions.append(entry)
            try:
                image = existing(broker, key, each.partition_index)
            except KafkaError as error:
                entry.error_code = error.code
                continue
            pending.append(entry)
            commits.append(
                Commit(
                    image.name,
                    image.topic_id,
                    each.partition_index,
                    each.committed_offset,
                    each.committed_leader_epoch,
                    each.committed_metadata or "",
                )
            )
    if not commits:
        return response

    def reply(now: int, results: Any) -> None:
        if isinstance(results, KafkaError):
            code = results.code
            if code is ErrorCode.GROUP_ID_NOT_FOUND and request.version < MEMBER_EPOCH_VERSION:
                code = ErrorCode.ILLEGAL_GENERATION
            results = [code] * len(pending)
        for entry, result in zip(pending, results, strict=True):
            entry.error_code = result
        broker.respond(now, request, response)

    knows_epochs = request.version >= MEMBER_EPOCH_VERSION
    broker.groups.execute(
        now, body.group_id, lambda shard: shard.commit(body, commits, now, knows_epochs), reply
    )
    return None


def existing(broker: Broker, topic: str | bytes, index: int) -> TopicImage:
    """The topic with this name or id, if it has this partition. Raises KafkaError."""
    image = broker.image
    if isinstance(topic, str):
        found = image.topics.get(topic)
    else:
        found = image.topics_by_id.get(topic)
        if found is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_ID)
    if found is None or index not in found.partitions:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return found
