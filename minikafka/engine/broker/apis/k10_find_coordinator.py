"""FindCoordinator: return the broker that coordinates a group or a transaction.

Versions: 0 to 6. KIPs: KIP-98 (transactions), KIP-699 (many keys at once, from 4).

Groups are stored in `__consumer_offsets`, and transactions in `__transaction_state`. The first
request creates the topic. Apache Kafka fails that request, and the client retries; here a
controller's response waits until the topic exists.

Not done: share groups, which are rejected.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.group.coordinator import TOPIC
from minikafka.engine.security.acls import Operation, ResourceType
from minikafka.engine.transaction.coordinator import TOPIC as TRANSACTION_TOPIC
from minikafka.node import Channel, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.find_coordinator import (
    Coordinator,
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

GROUP, TRANSACTION = 0, 1
TOPICS = {GROUP: TOPIC, TRANSACTION: TRANSACTION_TOPIC}
MANY_KEYS_VERSION = 4
NO_NODE = -1


def handle(broker: Broker, now: int, request: Request) -> FindCoordinatorResponse | None:
    body: FindCoordinatorRequest = request.body
    name = TOPICS.get(body.key_type)
    if name is None:
        return response(request, partial(refusal, ErrorCode.INVALID_REQUEST))
    kind = ResourceType.GROUP if body.key_type == GROUP else ResourceType.TRANSACTIONAL_ID
    keys = body.coordinator_keys if request.version >= MANY_KEYS_VERSION else [body.key]
    denials = {key: broker.access.denial(request, Operation.DESCRIBE, kind, key) for key in keys}
    if name not in broker.image.topics and None in denials.values():
        broker.create_topic(now, name)

    def find(key: str) -> Coordinator:
        if denial := denials[key]:
            return refusal(denial.code, key)
        return coordinator_of(broker, request.channel, key, name)

    def build_response(error: KafkaError | None) -> FindCoordinatorResponse:
        return response(request, find)

    if not broker.is_controller:
        return build_response(None)
    broker.decide(now, request, [], build_response)
    return None


def coordinator_of(broker: Broker, channel: Channel, key: str, name: str = TOPIC) -> Coordinator:
    """The leader of the partition that holds this key, in the topic with this name."""
    topic = broker.image.topics.get(name)
    if topic is not None:
        partition = topic.partitions[broker.coordinators[name].partition_of(key)]
        leader = broker.endpoints(channel).get(partition.leader)
        if leader is not None:
            return Coordinator(key, leader.node_id, leader.host, leader.port, error_message="")
    return refusal(ErrorCode.COORDINATOR_NOT_AVAILABLE, key)


def refusal(error: ErrorCode, key: str) -> Coordinator:
    return Coordinator(key, NO_NODE, "", -1, error, error.description)


def response(request: Request, find: Callable[[str], Coordinator]) -> FindCoordinatorResponse:
    """Build the response by calling `find` for each key in the request."""
    body: FindCoordinatorRequest = request.body
    if request.version >= MANY_KEYS_VERSION:
        return FindCoordinatorResponse(coordinators=list(map(find, body.coordinator_keys)))
    found = find(body.key)
    return FindCoordinatorResponse(
        error_code=found.error_code,
        error_message=found.error_message,
        node_id=found.node_id,
        host=found.host,
        port=found.port,
    )
