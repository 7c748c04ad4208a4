"""DeleteTopics: remove topics, by name or (from version 6) by id.

Versions: 1 to 6. KIPs: KIP-4, KIP-322 (deletion may be disabled), KIP-516 (ids).

The response means that the deletion is committed and on disk; the directories are renamed in
slices (replica/manager.py) and removed after `log.segment.delete.delay.ms`. Pending fetches for a
deleted topic fail.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import TOPIC
from minikafka.engine.controller.quotas import CONTROLLER_MUTATION_RATE
from minikafka.engine.metadata.image import MetadataImage, TopicImage
from minikafka.engine.security.acls import Operation
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.delete_topics import (
    DeletableTopicResult,
    DeleteTopicsRequest,
    DeleteTopicsResponse,
    DeleteTopicState,
)
from minikafka.wire.types import ZERO_UUID, uuid_text

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

BY_ID_VERSION = 6
DISABLED_VERSION = 3
"""The first version that supports TOPIC_DELETION_DISABLED."""

STRICT_VERSION = 5
"""The first version that supports THROTTLING_QUOTA_EXCEEDED (KIP-599)."""


def handle(broker: Broker, now: int, request: Request) -> None:
    body: DeleteTopicsRequest = request.body
    quota = broker.quotas.changes(CONTROLLER_MUTATION_RATE, request, STRICT_VERSION, now)
    counts: Counter[tuple[str | None, bytes]]  # by requested name or id
    if request.version < BY_ID_VERSION:
        counts = Counter((name, ZERO_UUID) for name in body.topic_names)
    else:
        counts = Counter((each.name, each.topic_id) for each in body.topics)
    image = broker.controller.image
    requested = [DeleteTopicState(name=name, topic_id=topic_id) for name, topic_id in counts]
    mentions: Counter[str | None] = Counter()  # a topic may appear both by name and by id
    for each in requested:
        mentions[topic_name(image, each)] += counts[each.name, each.topic_id]
    to_delete: list[bytes] = []
    results: dict[tuple[str | None, bytes], DeletableTopicResult] = {}
    for each in requested:
        try:
            check_is_allowed(broker.config.delete_topic_enable, request.version)
            check_access(broker, request, each)
            topic = find(image, each)
            if mentions[topic.name] > 1:
                raise KafkaError(ErrorCode.INVALID_REQUEST, f"{topic.name} is listed twice")
            quota.charge(len(topic.partitions))
        except KafkaError as error:
            result = DeletableTopicResult(
                name=each.name,
                topic_id=each.topic_id,
                error_code=error.code,
                error_message=error.message,
            )
        else:
            to_delete.append(topic.topic_id)
            result = DeletableTopicResult(name=topic.name, topic_id=topic.topic_id)
        results[each.name, each.topic_id] = result

    def build_response(error: KafkaError | None) -> DeleteTopicsResponse:
        for result in results.values():
            if error is not None and result.error_code == ErrorCode.NONE:
                result.error_code, result.error_message = error.code, error.message
        return DeleteTopicsResponse(quota.throttle_time_ms, list(results.values()))

    records = broker.controller.plan_removal(to_delete)
    broker.decide(now, request, records, build_response, body.timeout_ms)


def check_is_allowed(enabled: bool, version: int) -> None:
    if not enabled:
        known = version >= DISABLED_VERSION
        code = ErrorCode.TOPIC_DELETION_DISABLED if known else ErrorCode.INVALID_REQUEST
        raise KafkaError(code, "delete.topic.enable is false")


def check_access(broker: Broker, request: Request, requested: DeleteTopicState) -> None:
    """A client that may describe a topic learns that it is missing. Others must not."""
    image = broker.controller.image
    if (name := topic_name(image, requested)) is not None:
        needed = [Operation.DESCRIBE] if requested.name is not None else []
        for operation in needed + [Operation.DELETE] * (name in image.topics):
            broker.access.check(request, operation, TOPIC, name, or_cluster=Operation.DELETE)


def topic_name(image: MetadataImage, requested: DeleteTopicState) -> str | None:
    """The name of a topic that was requested by name or by id."""
    topic = image.topics_by_id.get(requested.topic_id)
    return requested.name if topic is None else topic.name


def find(image: MetadataImage, requested: DeleteTopicState) -> TopicImage:
    """The topic to delete. Raises KafkaError."""
    if (requested.name is None) == (requested.topic_id == ZERO_UUID):
        raise KafkaError(ErrorCode.INVALID_REQUEST, "specify either a topic name or a topic id")
    if requested.name is None:
        topic = image.topics_by_id.get(requested.topic_id)
        if topic is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, uuid_text(requested.topic_id))
    else:
        topic = image.topics.get(requested.name)
        if topic is None:
            code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            raise KafkaError(code, code.description)
    return topic
