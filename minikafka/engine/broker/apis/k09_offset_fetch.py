"""OffsetFetch: return each group's committed offsets.

Versions: 1 to 10. KIPs: KIP-320 (leader epochs, from 5), KIP-447 (stable offsets, from 7), KIP-709
(several groups at once, from 8), KIP-848 (member epochs, from 9; topic ids, from 10).

      a partition without a committed offset    offset -1, and no error
      a group that does not exist               the same for each partition
      topics: null                              all committed offsets for the group

The coordinator responds in the newest version's format, which is converted for older clients.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import GROUP, TOPIC
from minikafka.engine.security.acls import Operation
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
    OffsetFetchResponseGroup,
    OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

GROUP_ERROR_VERSION = 2
MANY_GROUPS_VERSION = 8
TOPIC_ID_VERSION = 10


def handle(broker: Broker, now: int, request: Request) -> None:
    body: OffsetFetchRequest = request.body
    wanted: dict[str, list[OffsetFetchRequestGroup]] = {}  # a request may name a group twice
    for group in groups_of(broker, body, request.version):
        wanted.setdefault(group.group_id, []).append(group)

    def reply(now: int, results: list[list[OffsetFetchResponseGroup] | KafkaError]) -> None:
        fetched: list[OffsetFetchResponseGroup] = []
        for groups, result in zip(wanted.values(), results, strict=True):
            denial = broker.access.denial(request, Operation.DESCRIBE, GROUP, groups[0].group_id)
            if isinstance(result := denial or result, KafkaError):
                result = [refusal(group, result, request.version) for group in groups]
            elif broker.has_authorizer:
                for asked, found in zip(groups, result, strict=True):
                    hide_topics(broker, request, found, are_named=asked.topics is not None)
            fetched += result
        if request.version >= TOPIC_ID_VERSION:
            for group in fetched:
                group.topics = with_ids(broker, group.topics)
        if request.version >= MANY_GROUPS_VERSION:
            response = OffsetFetchResponse(groups=fetched)
        else:
            response = OffsetFetchResponse(
                topics=[old_form(topic) for topic in fetched[0].topics],
                error_code=fetched[0].error_code,
            )
        broker.respond(now, request, response)

    broker.groups.execute_all(
        now,
        list(wanted),
        lambda shard, group_id: [
            shard.fetch(group, body.require_stable) for group in wanted[group_id]
        ],
        reply,
        lambda shard: shard.knows_committed and not body.require_stable,
    )


def hide_topics(
    broker: Broker, request: Request, group: OffsetFetchResponseGroup, are_named: bool
) -> None:
    """Leave out the topics that the client may not describe, or refuse them if it named them."""
    access, describe = broker.access, Operation.DESCRIBE
    if not are_named:
        group.topics = [t for t in group.topics if access.allows(request, describe, TOPIC, t.name)]
    for topic in group.topics:
        if topic.name and (error := access.denial(request, describe, TOPIC, topic.name)):
            topic.partitions = [
                OffsetFetchResponsePartitions(each.partition_index, -1, -1, "", error.code)
                for each in topic.partitions
            ]


def groups_of(
    broker: Broker, body: OffsetFetchRequest, version: int
) -> list[OffsetFetchRequestGroup]:
    """A request's groups, in the newest version's format and with topic names."""
    if version < MANY_GROUPS_VERSION:
        topics = None
        if body.topics is not None:
            topics = [
                OffsetFetchRequestTopics(name=each.name, partition_indexes=each.partition_indexes)
                for each in body.topics
            ]
        return [OffsetFetchRequestGroup(group_id=body.group_id, topics=topics)]
    if version < TOPIC_ID_VERSION:
        return body.groups
    known = broker.image.topics_by_id
    return [
        OffsetFetchRequestGroup(
            group_id=group.group_id,
            member_id=group.member_id,
            member_epoch=group.member_epoch,
            topics=group.topics
            and [
                OffsetFetchRequestTopics(
                    name=known[each.topic_id].name if each.topic_id in known else "",
                    topic_id=each.topic_id,
                    partition_indexes=each.partition_indexes,
                )
                for each in group.topics
            ],
        )
        for group in body.groups
    ]


def refusal(
    group: OffsetFetchRequestGroup, error: KafkaError, version: int
) -> OffsetFetchResponseGroup:
    """An error for a whole group. Version 1 has no field for it, so each partition gets it."""
    code = error.code
    if code is ErrorCode.COORDINATOR_NOT_AVAILABLE:
        code = ErrorCode.NOT_COORDINATOR  # consumers fail on the original code
    if version >= GROUP_ERROR_VERSION:
        return OffsetFetchResponseGroup(group_id=group.group_id, error_code=code)
    topics = [
        OffsetFetchResponseTopics(
            name=topic.name,
            partitions=[
                OffsetFetchResponsePartitions(
                    partition_index=index, committed_offset=-1, metadata="", error_code=code
                )
                for index in topic.partition_indexes
            ],
        )
        for topic in group.topics or ()
    ]
    return OffsetFetchResponseGroup(group_id=group.group_id, topics=topics)


def with_ids(
    broker: Broker, topics: list[OffsetFetchResponseTopics]
) -> list[OffsetFetchResponseTopics]:
    """Add the topic ids. A topic has no name if the request gave an unknown id."""
    known = []
    for topic in topics:
        image = broker.image.topics.get(topic.name)
        if not topic.name:
            for each in topic.partitions:
                each.error_code = ErrorCode.UNKNOWN_TOPIC_ID
        elif image is None:
            continue  # deleted; the request did not name it, but asked for all topics
        else:
            topic.topic_id = image.topic_id
        known.append(topic)
    return known


def old_form(topic: OffsetFetchResponseTopics) -> OffsetFetchResponseTopic:
    return OffsetFetchResponseTopic(
        name=topic.name,
        partitions=[
            OffsetFetchResponsePartition(
                partition_index=each.partition_index,
                committed_offset=each.committed_offset,
                committed_leader_epoch=each.committed_leader_epoch,
                metadata=each.metadata,
                error_code=each.error_code,
            )
            for each in topic.partitions
        ],
    )
