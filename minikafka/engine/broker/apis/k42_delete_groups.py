"""DeleteGroups: delete empty groups and their offsets.

Versions: 0 to 2. KIPs: KIP-229.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.delete_groups import (
    DeletableGroupResult,
    DeleteGroupsRequest,
    DeleteGroupsResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    body: DeleteGroupsRequest = request.body
    groups = list(dict.fromkeys(body.groups_names))

    def reply(now: int, results: list[ErrorCode | KafkaError]) -> None:
        codes = [each.code if isinstance(each, KafkaError) else each for each in results]
        deleted = [
            DeletableGroupResult(group_id=group_id, error_code=code)
            for group_id, code in zip(groups, codes, strict=True)
        ]
        broker.respond(now, request, DeleteGroupsResponse(results=deleted))

    broker.groups.execute_all(
        now, groups, lambda shard, group_id: shard.delete(group_id, now), reply
    )
