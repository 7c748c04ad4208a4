"""DescribeTopicPartitions: list partitions, sorted by topic name, one page at a time.

Versions: 0. KIPs: KIP-966.

Metadata returns all topics at once, however many there are. Here, a page has at most
`response_partition_limit` partitions, and `next_cursor` marks the start of the next page. An empty
topic list means all topics.
"""

from __future__ import annotations

from minikafka.engine.broker.access import Access
from minikafka.engine.broker.needs import TOPIC
from minikafka.engine.metadata.image import (
    INTERNAL_TOPICS,
    MetadataImage,
    PartitionImage,
    TopicImage,
)
from minikafka.engine.security.acls import Operation
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_topic_partitions import (
    Cursor,
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
)
from minikafka.wire.topics import check_topic_name

LARGEST_PAGE = 2000
"""Kafka's max.request.partition.size.limit."""


def handle(
    image: MetadataImage, access: Access, now: int, request: Request
) -> DescribeTopicPartitionsResponse:
    body: DescribeTopicPartitionsRequest = request.body
    cursor = body.cursor or Cursor()
    names = {topic.name for topic in body.topics}
    if cursor.partition_index < 0 or (names and body.cursor and cursor.topic_name not in names):
        refused = [
            DescribeTopicPartitionsResponseTopic(ErrorCode.INVALID_REQUEST, topic.name)
            for topic in body.topics
        ]
        return DescribeTopicPartitionsResponse(topics=refused)
    describe = Operation.DESCRIBE
    denied = [name for name in sorted(names) if access.denial(request, describe, TOPIC, name)]
    names = {n for n in names or image.topics if access.allows(request, describe, TOPIC, n)}
    remaining = max(1, min(body.response_partition_limit, LARGEST_PAGE))
    response = DescribeTopicPartitionsResponse()
    for name in sorted(name for name in names if name >= cursor.topic_name):
        if remaining == 0:
            response.next_cursor = Cursor(name, 0)
            break
        topic = image.topics.get(name)
        if topic is None:
            response.topics.append(missing(name, why_missing(name)))
            continue
        first = cursor.partition_index if name == cursor.topic_name else 0
        page = sorted(index for index in topic.partitions if index >= first)[:remaining]
        response.topics.append(described(image, topic, page))
        remaining -= len(page)
        if page and page[-1] < max(topic.partitions):
            response.next_cursor = Cursor(name, page[-1] + 1)
            break
    for each in response.topics:
        each.topic_authorized_operations = access.operations(request, TOPIC, each.name or "")
    code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    response.topics += [DescribeTopicPartitionsResponseTopic(code, name) for name in denied]
    return response


def why_missing(name: str) -> ErrorCode:
    try:
        check_topic_name(name)
    except KafkaError as error:
        return error.code
    return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def missing(name: str, code: ErrorCode) -> DescribeTopicPartitionsResponseTopic:
    return DescribeTopicPartitionsResponseTopic(code, name, is_internal=name in INTERNAL_TOPICS)


def described(
    image: MetadataImage, topic: TopicImage, indexes: list[int]
) -> DescribeTopicPartitionsResponseTopic:
    return DescribeTopicPartitionsResponseTopic(
        name=topic.name,
        topic_id=topic.topic_id,
        is_internal=topic.name in INTERNAL_TOPICS,
        partitions=[partition(image, index, topic.partitions[index]) for index in indexes],
    )


def partition(
    image: MetadataImage, index: int, found: PartitionImage
) -> DescribeTopicPartitionsResponsePartition:
    return DescribeTopicPartitionsResponsePartition(
        partition_index=index,
        leader_id=found.leader,
        leader_epoch=found.leader_epoch,
        replica_nodes=list(found.replicas),
        isr_nodes=list(found.isr),
        offline_replicas=image.offline_replicas(found),
        eligible_leader_replicas=list(found.eligible_leader_replicas),
        last_known_elr=list(found.last_known_elr),
    )
