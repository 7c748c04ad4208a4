"""ConsumerGroupHeartbeat: join, stay in or leave a group that uses the consumer protocol.

Versions: 0 to 1. KIPs: KIP-848 (regular expressions, from 1), KIP-1082 (the client chooses its
member id, from 1).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.broker.apis.k11_join_group import host_of
from minikafka.engine.broker.needs import TOPIC
from minikafka.engine.controller.features import group_version
from minikafka.engine.group.classic import Client
from minikafka.engine.security.acls import Operation
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

OWN_MEMBER_ID_VERSION = 1
DISABLED = "The consumer protocol is disabled: the group.version feature is 0."


def handle(broker: Broker, now: int, request: Request) -> None:
    body: ConsumerGroupHeartbeatRequest = request.body
    may_describe = partial(broker.access.allows, request, Operation.DESCRIBE, TOPIC)
    client = Client(request.client_id or "", host_of(request), may_describe=may_describe)

    def reply(now: int, result: ConsumerGroupHeartbeatResponse | KafkaError) -> None:
        if isinstance(result, KafkaError):
            result = ConsumerGroupHeartbeatResponse(
                error_code=result.code, error_message=result.message or None
            )
        broker.respond(now, request, result)

    if not group_version(broker.image):
        reply(now, KafkaError(ErrorCode.UNSUPPORTED_VERSION, DISABLED))
    elif request.version >= OWN_MEMBER_ID_VERSION and not body.member_id.strip():
        reply(now, KafkaError(ErrorCode.INVALID_REQUEST, "The member id must not be empty."))
    else:
        broker.groups.execute(
            now, body.group_id, lambda shard: shard.consumer_heartbeat(body, client, now), reply
        )
