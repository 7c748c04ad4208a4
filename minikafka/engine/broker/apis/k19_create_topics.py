"""CreateTopics: create topics or, with `validate_only`, only check them.

Versions: 2 to 7. KIPs: KIP-4, KIP-464 (the broker's defaults), KIP-525 (the response describes the
topic, from 5), KIP-516 (its id, from 7), KIP-599 (quotas).

Each topic succeeds or fails independently. Those that succeed are committed together, and the
response waits for the flush, so a topic that was reported as created survives any crash.
"""

from __future__ import annotations

from collections import Counter
from functools import cache, partial
from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import TOPIC
from minikafka.engine.broker.settings.described import described_configs
from minikafka.engine.controller.controller import MAX_RECORDS, NewTopic
from minikafka.engine.controller.quotas import CONTROLLER_MUTATION_RATE
from minikafka.engine.log.names import ignores_case
from minikafka.engine.security.acls import Operation
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.create_topics import (
    CreatableTopic,
    CreatableTopicConfigs,
    CreatableTopicResult,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from minikafka.wire.messages.metadata_records import PartitionRecord, TopicRecord
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


STRICT_VERSION = 6
"""The first version that supports THROTTLING_QUOTA_EXCEEDED (KIP-599)."""


def handle(broker: Broker, now: int, request: Request) -> None:
    body: CreateTopicsRequest = request.body
    quota = broker.quotas.changes(CONTROLLER_MUTATION_RATE, request, STRICT_VERSION, now)
    on_disk = str.lower if ignores_case(broker.files) else str
    counts = Counter(on_disk(topic.name) for topic in body.topics)
    results: dict[str, CreatableTopicResult] = {}
    records: list[Message] = []
    describe = cache(partial(described_configs, broker.layers))  # most topics have the same configs
    for topic in body.topics:
        try:
            if counts[on_disk(topic.name)] > 1:
                raise KafkaError(ErrorCode.INVALID_REQUEST, "Duplicate topic name.")
            new_topic = new_topic_of(topic)
            planned = broker.plan_topic(new_topic)
            first, last = planned[0], planned[-1]
            assert isinstance(first, TopicRecord) and isinstance(last, PartitionRecord)
            quota.charge(last.partition_id + 1)
        except KafkaError as error:
            results[topic.name] = CreatableTopicResult(
                name=topic.name, error_code=error.code, error_message=error.message
            )
            continue
        results[topic.name] = created(first, last, describe(*new_topic.configs.items()))
        if not broker.access.allows(request, Operation.DESCRIBE_CONFIGS, TOPIC, topic.name):
            results[topic.name] = CreatableTopicResult(
                topic.name, first.topic_id, 0, None, ErrorCode.TOPIC_AUTHORIZATION_FAILED
            )
        records += planned
    if len(records) > MAX_RECORDS:
        why = f"{len(records)} metadata records in one request: at most {MAX_RECORDS} are allowed"
        refuse_all(results, KafkaError(ErrorCode.POLICY_VIOLATION, why))
        records = []

    def build_response(error: KafkaError | None) -> CreateTopicsResponse:
        if error is not None:
            refuse_all(results, error)
        return CreateTopicsResponse(quota.throttle_time_ms, list(results.values()))

    if body.validate_only:
        records = []
    broker.decide(now, request, records, build_response, body.timeout_ms)


def refuse_all(results: dict[str, CreatableTopicResult], error: KafkaError) -> None:
    """Fail all topics that had succeeded, because they can only be committed together."""
    for name, result in results.items():
        if result.error_code == ErrorCode.NONE:
            results[name] = CreatableTopicResult(
                name=name, error_code=error.code, error_message=error.message
            )


def new_topic_of(topic: CreatableTopic) -> NewTopic:
    return NewTopic(
        topic.name,
        topic.num_partitions,
        topic.replication_factor,
        [(each.partition_index, each.broker_ids) for each in topic.assignments],
        {config.name: config.value for config in topic.configs},
    )


def created(
    topic: TopicRecord, last: PartitionRecord, configs: list[CreatableTopicConfigs]
) -> CreatableTopicResult:
    """Describe a new topic from its record and its last partition's, even with `validate_only`."""
    return CreatableTopicResult(
        name=topic.name,
        topic_id=topic.topic_id,
        error_message=None,
        num_partitions=last.partition_id + 1,
        replication_factor=len(last.replicas),
        configs=configs,
    )
