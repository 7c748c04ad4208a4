"""Heartbeat: extend a member's session, and tell it whether it must rejoin.

Versions: 0 to 4. KIPs: KIP-345 (static members, from 3).
"""

from __future__ import annotations

from minikafka.engine.broker.apis import Respond
from minikafka.engine.group.coordinator import GroupCoordinator
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.heartbeat import HeartbeatRequest, HeartbeatResponse


def handle(groups: GroupCoordinator, respond: Respond, now: int, request: Request) -> None:
    body: HeartbeatRequest = request.body

    def reply(now: int, result: ErrorCode | KafkaError) -> None:
        code = result.code if isinstance(result, KafkaError) else result
        if code is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
            code = ErrorCode.NONE  # otherwise the member would look for another coordinator
        respond(now, request, HeartbeatResponse(error_code=code))

    groups.execute(
        now,
        body.group_id,
        lambda shard: shard.member_group(body.group_id).heartbeat(body, now),
        reply,
    )
