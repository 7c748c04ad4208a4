"""LeaveGroup: remove members without waiting for their sessions to expire.

Versions: 0 to 5. KIPs: KIP-345 (several members, from 3), KIP-800 (a reason, from 5).
"""

from __future__ import annotations

from minikafka.engine.broker.apis import Respond
from minikafka.engine.group.coordinator import GroupCoordinator
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.leave_group import (
    LeaveGroupRequest,
    LeaveGroupResponse,
    MemberIdentity,
    MemberResponse,
)

MANY_MEMBERS_VERSION = 3


def handle(groups: GroupCoordinator, respond: Respond, now: int, request: Request) -> None:
    body: LeaveGroupRequest = request.body
    leaving = body.members
    if request.version < MANY_MEMBERS_VERSION:
        leaving = [MemberIdentity(member_id=body.member_id)]

    def reply(now: int, result: list[ErrorCode] | KafkaError) -> None:
        if isinstance(result, KafkaError):
            if result.code is not ErrorCode.UNKNOWN_MEMBER_ID:
                respond(now, request, LeaveGroupResponse(error_code=result.code))
                return
            result = [result.code] * len(leaving)  # there is no such group
        if request.version < MANY_MEMBERS_VERSION:
            respond(now, request, LeaveGroupResponse(error_code=result[0]))
            return
        members = [
            MemberResponse(
                member_id=each.member_id, group_instance_id=each.group_instance_id, error_code=code
            )
            for each, code in zip(leaving, result, strict=True)
        ]
        respond(now, request, LeaveGroupResponse(members=members))

    groups.execute(
        now,
        body.group_id,
        lambda shard: shard.member_group(body.group_id).leave(leaving, now),
        reply,
    )
