"""DescribeGroups: return each group's state, members and assignments.

Versions: 0 to 6. KIPs: KIP-430 (authorized operations, from 3), KIP-345 (static members, from 4),
KIP-1043 (GROUP_ID_NOT_FOUND, from 6).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import GROUP
from minikafka.engine.group.classic_states import State
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_groups import (
    DescribedGroup,
    DescribeGroupsRequest,
    DescribeGroupsResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

NO_GROUP_VERSION = 6


def handle(broker: Broker, now: int, request: Request) -> None:
    body: DescribeGroupsRequest = request.body

    def described(group_id: str, result: DescribedGroup | KafkaError) -> DescribedGroup:
        if isinstance(result, DescribedGroup):
            if body.include_authorized_operations:
                result.authorized_operations = broker.access.operations(request, GROUP, group_id)
            return result
        if result.code is not ErrorCode.GROUP_ID_NOT_FOUND:
            return DescribedGroup(group_id=group_id, error_code=result.code)
        group = DescribedGroup(group_id=group_id, group_state=State.DEAD.value)
        if request.version >= NO_GROUP_VERSION:
            group.error_code, group.error_message = result.code, result.message
        elif body.include_authorized_operations:
            group.authorized_operations = broker.access.operations(request, GROUP, group_id)
        return group

    def reply(now: int, results: list[DescribedGroup | KafkaError]) -> None:
        groups = [described(*each) for each in zip(body.groups, results, strict=True)]
        broker.respond(now, request, DescribeGroupsResponse(groups=groups))

    broker.groups.execute_all(
        now,
        body.groups,
        lambda shard, group_id: shard.describe(group_id),
        reply,
        lambda shard: True,
    )
