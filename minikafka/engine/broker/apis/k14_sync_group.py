"""SyncGroup: the leader sends all assignments, and each member receives its own.

Versions: 0 to 5. KIPs: KIP-345 (static members, from 3), KIP-559 (protocol type, from 5).

The response is sent when the leader's assignments are in the log.
"""

from __future__ import annotations

from minikafka.engine.broker.apis import Respond
from minikafka.engine.group.coordinator import GroupCoordinator
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupResponse

PROTOCOL_VERSION = 5


def handle(
    groups: GroupCoordinator, respond: Respond, now: int, request: Request
) -> SyncGroupResponse | None:
    body: SyncGroupRequest = request.body
    if request.version >= PROTOCOL_VERSION and None in (body.protocol_type, body.protocol_name):
        return SyncGroupResponse(error_code=ErrorCode.INCONSISTENT_GROUP_PROTOCOL)

    def reply(now: int, result: SyncGroupResponse | KafkaError) -> None:
        if isinstance(result, KafkaError):
            result = SyncGroupResponse(error_code=result.code)
        respond(now, request, result)

    groups.execute(
        now,
        body.group_id,
        lambda shard: shard.member_group(body.group_id).sync(body, now, reply),
        reply,
    )
    return None
