"""CreatePartitions: add partitions to topics. This cannot be undone.

Versions: 0 to 3. KIPs: KIP-195, KIP-599 (quotas).

Each topic succeeds or fails independently; those that succeed are committed together. Afterwards,
keys map to different partitions, because the divisor in `hash(key) % partitions` has changed.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from minikafka.engine.controller.controller import MAX_RECORDS
from minikafka.engine.controller.quotas import CONTROLLER_MUTATION_RATE
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.create_partitions import (
    CreatePartitionsRequest,
    CreatePartitionsResponse,
    CreatePartitionsTopicResult,
)
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


STRICT_VERSION = 3
"""The first version that supports THROTTLING_QUOTA_EXCEEDED (KIP-599)."""


def handle(broker: Broker, now: int, request: Request) -> None:
    body: CreatePartitionsRequest = request.body
    quota = broker.quotas.changes(CONTROLLER_MUTATION_RATE, request, STRICT_VERSION, now)
    counts = Counter(topic.name for topic in body.topics)
    results: dict[str, CreatePartitionsTopicResult] = {}
    records: list[Message] = []
    for topic in body.topics:
        assignments = topic.assignments
        brokers = None if assignments is None else [each.broker_ids for each in assignments]
        try:
            if counts[topic.name] > 1:
                raise KafkaError(ErrorCode.INVALID_REQUEST, "Duplicate topic name.")
            planned = broker.controller.plan_partitions(topic.name, topic.count, brokers)
            if len(records) + len(planned) > MAX_RECORDS:
                raise KafkaError(ErrorCode.POLICY_VIOLATION, f"more than {MAX_RECORDS} partitions")
            quota.charge(len(planned))
        except KafkaError as error:
            results[topic.name] = CreatePartitionsTopicResult(topic.name, error.code, error.message)
            continue
        results[topic.name] = CreatePartitionsTopicResult(topic.name)
        records += planned

    def build_response(error: KafkaError | None) -> CreatePartitionsResponse:
        if error is not None:
            for name, result in results.items():
                if result.error_code == ErrorCode.NONE:
                    results[name] = CreatePartitionsTopicResult(name, error.code, error.message)
        return CreatePartitionsResponse(quota.throttle_time_ms, list(results.values()))

    if body.validate_only:
        records = []
    broker.decide(now, request, records, build_response, body.timeout_ms)
