"""FindCoordinator: return the broker that coordinates a group or a transaction.

Versions: 0 to 6. KIPs: KIP-98 (transactions), KIP-699 (many keys at once, from 4).

Groups are stored in `__consumer_offsets`, and transactions in `__transaction_state`. The first
request causes the topic to be created, and gets COORDINATOR_NOT_AVAILABLE, so the client retries.

Differs: if an internal topic needs more brokers than there are, the error message of
FindCoordinator says so. Kafka says it only in the broker's log.

Not done: share groups, which are rejected.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.broker.internal_topics import shortage
from minikafka.engine.group.coordinator import TOPIC
from minikafka.engine.security.acls import Operation, ResourceType
from minikafka.engine.transaction.coordinator import TOPIC as TRANSACTION_TOPIC
from minikafka.node import Channel, Request
from minikafka.wire.errors import ErrorCode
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


def handle(broker: Broker, now: int, request: Request) -> FindCoordinatorResponse:
    body: FindCoordinatorRequest = request.body
    name = TOPICS.get(body.key_type)
    if name is None:
        return response(request, partial(refusal, ErrorCode.INVALID_REQUEST))
    kind = ResourceType.GROUP if body.key_type == GROUP else ResourceType.TRANSACTIONAL_ID
    keys = body.coordinator_keys if request.version >= MANY_KEYS_VERSION else [body.key]
    denials = {key: broker.access.denial(request, Operation.DESCRIBE, kind, key) for key in keys}

    def find(key: str) -> Coordinator:
        if denial := denials[key]:
            return refusal(denial.code, key)
        return coordinator_of(broker, request.channel, key, name)

    result = response(request, find)  # first: a lone broker creates topics at once
    if name not in broker.image.topics and None in denials.values():
        broker.create_topic(now, name)
    return result


def coordinator_of(broker: Broker, channel: Channel, key: str, name: str = TOPIC) -> Coordinator:
    """The leader of the partition that holds this key, in the topic with this name."""
    topic = broker.image.topics.get(name)
    if topic is None:
        why = shortage(broker.automatic_topic(name), broker.broker_count)
        return refusal(ErrorCode.COORDINATOR_NOT_AVAILABLE, key, why)
    partition = topic.partitions[broker.coordinators[name].partition_of(key)]
    leader = broker.endpoints(channel).get(partition.leader)
    if leader is None:
        return refusal(ErrorCode.COORDINATOR_NOT_AVAILABLE, key)
    return Coordinator(key, leader.node_id, leader.host, leader.port, error_message="")


def refusal(error: ErrorCode, key: str, why: str | None = None) -> Coordinator:
    return Coordinator(key, NO_NODE, "", -1, error, why or error.description)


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
