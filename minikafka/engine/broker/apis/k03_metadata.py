"""Metadata: list the brokers, and the leader of each partition.

Versions: 0 to 13. KIPs: KIP-78 (cluster id), KIP-204 and KIP-430 (authorised operations),
KIP-516 (topic ids, from 10; in requests from 12).

      topics                  before version 1     from version 1
      null                    (not allowed)        all topics
      []                      all topics           no topics, only brokers
      [names]                 these topics; created if client and broker allow it

The request that causes a topic to be auto-created gets UNKNOWN_TOPIC_OR_PARTITION, and the client
retries. If the creation fails, the topic stays unknown, and only the log says why.

A list of all topics leaves out those that the client may not describe. If it names such a topic, it
gets TOPIC_AUTHORIZATION_FAILED, whether the topic exists or not.
"""

from __future__ import annotations

from collections.abc import Sequence, Set
from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import CLUSTER, TOPIC
from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.metadata.image import (
    INTERNAL_TOPICS,
    MetadataImage,
    PartitionImage,
    TopicImage,
)
from minikafka.engine.security.acls import CLUSTER_NAME, Operation
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
    MetadataResponsePartition,
    MetadataResponseTopic,
)
from minikafka.wire.topics import check_topic_name
from minikafka.wire.types import ZERO_UUID, uuid_text

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

TOPIC_ID_VERSION = 12
NULL_NAME_VERSION = 12
LISTENER_VERSION = 6
"""The first version that supports LISTENER_NOT_FOUND."""


def handle(broker: Broker, now: int, request: Request) -> MetadataResponse:
    body: MetadataRequest = request.body
    topics = body.topics
    if topics is None or (request.version == 0 and not topics):
        return response(broker, request, None)
    # A topic that is listed repeatedly is looked up and returned once. If the request has any topic
    # id, Kafka ignores all names.
    by_id = {each.topic_id: each for each in topics if each.topic_id != ZERO_UUID}
    requested = list(by_id.values() or {each.name: each for each in topics}.values())
    result = response(broker, request, requested)  # first: a lone broker creates topics at once
    if creates_topics(broker, request):
        for each in requested:
            if name := creatable_name(broker, request, each):
                broker.create_topic(now, name, request.channel)
    return result


def response(
    broker: Broker, request: Request, requested: Sequence[MetadataRequestTopic] | None
) -> MetadataResponse:
    """The committed metadata of these topics, or of all topics."""
    body: MetadataRequest = request.body
    access = broker.access
    if requested is None:
        results = [
            described(broker.image, topic)
            for topic in broker.image.topics.values()
            if access.allows(request, Operation.DESCRIBE, TOPIC, topic.name)
        ]
    else:
        results = [look_up(broker, each, request) for each in requested]
    if body.include_topic_authorized_operations:
        for each in results:
            if each.error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                each.topic_authorized_operations = access.operations(
                    request, TOPIC, each.name or ""
                )
    brokers = broker.endpoints(request.channel)
    hidden = {each.broker_id for each in broker.image.live_brokers()} - brokers.keys()
    if hidden:
        hide_leaders(results, hidden, request.version)
    result = MetadataResponse(
        brokers=list(brokers.values()),
        cluster_id=broker.identity.cluster_id,
        controller_id=broker.config.node_id,
        topics=results,
    )
    if body.include_cluster_authorized_operations:
        result.cluster_authorized_operations = access.operations(request, CLUSTER, CLUSTER_NAME)
    return result


def hide_leaders(results: list[MetadataResponseTopic], hidden: Set[int], version: int) -> None:
    """Hide leaders that lack the listener this client connected to."""
    is_known = version >= LISTENER_VERSION
    code = ErrorCode.LISTENER_NOT_FOUND if is_known else ErrorCode.LEADER_NOT_AVAILABLE
    for topic in results:
        for each in topic.partitions:
            if each.leader_id in hidden:
                each.leader_id, each.error_code = -1, code


def look_up(
    broker: Broker, requested: MetadataRequestTopic, request: Request
) -> MetadataResponseTopic:
    """The response entry for one requested topic."""
    try:
        return described(broker.image, find(broker, requested, request))
    except KafkaError as error:
        name = requested.name if requested.topic_id == ZERO_UUID else None
        no_name = None if request.version >= NULL_NAME_VERSION else ""
        return MetadataResponseTopic(
            error_code=error.code,
            name=no_name if name is None else name,
            topic_id=requested.topic_id,
            is_internal=name in INTERNAL_TOPICS
            and error.code != ErrorCode.TOPIC_AUTHORIZATION_FAILED,
        )


def find(broker: Broker, requested: MetadataRequestTopic, request: Request) -> TopicImage:
    """The requested topic. Raises KafkaError if there is none."""
    image, version = broker.image, request.version
    if requested.topic_id != ZERO_UUID or requested.name is None:
        if version < TOPIC_ID_VERSION:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"v{version} does not support topic ids")
        if requested.topic_id not in image.topics_by_id:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, uuid_text(requested.topic_id))
        name = image.topics_by_id[requested.topic_id].name
    else:
        name = requested.name
    check_access(broker, request, name)
    if name not in image.topics:
        check_topic_name(name)
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, name)
    return image.topics[name]


def creates_topics(broker: Broker, request: Request) -> bool:
    return broker.config.auto_create_topics_enable and request.body.allow_auto_topic_creation


def check_access(broker: Broker, request: Request, name: str) -> None:
    """Raise KafkaError unless the client may see this topic and, if necessary, create it."""
    broker.access.check(request, Operation.DESCRIBE, TOPIC, name)
    if name not in broker.image.topics and creates_topics(broker, request):
        broker.access.check(request, Operation.CREATE, TOPIC, name, or_cluster=Operation.CREATE)


def creatable_name(broker: Broker, request: Request, requested: MetadataRequestTopic) -> str | None:
    """The requested name, if it is valid and permitted, and no such topic exists yet."""
    name = requested.name
    if name is None or requested.topic_id != ZERO_UUID or name in broker.image.topics:
        return None
    try:
        check_topic_name(name)
        check_access(broker, request, name)
    except KafkaError:
        return None
    return None if name == METADATA_TOPIC else name


def described(image: MetadataImage, topic: TopicImage) -> MetadataResponseTopic:
    return MetadataResponseTopic(
        name=topic.name,
        topic_id=topic.topic_id,
        is_internal=topic.name in INTERNAL_TOPICS,
        partitions=[partition(image, index, each) for index, each in topic.partitions.items()],
    )


def partition(image: MetadataImage, index: int, found: PartitionImage) -> MetadataResponsePartition:
    return MetadataResponsePartition(
        error_code=ErrorCode.NONE if found.leader >= 0 else ErrorCode.LEADER_NOT_AVAILABLE,
        partition_index=index,
        leader_id=found.leader,
        leader_epoch=found.leader_epoch,
        replica_nodes=list(found.replicas),
        isr_nodes=list(found.isr),
        offline_replicas=image.offline_replicas(found),
    )
