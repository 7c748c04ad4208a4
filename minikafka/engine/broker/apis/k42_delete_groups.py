"""DeleteGroups: delete empty groups and their offsets.

Versions: 0 to 2. KIPs: KIP-229.
"""

from __future__ import annotations

from minikafka.engine.broker.apis import Respond
from minikafka.engine.group.coordinator import GroupCoordinator
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.delete_groups import (
    DeletableGroupResult,
    DeleteGroupsRequest,
    DeleteGroupsResponse,
)


def handle(groups: GroupCoordinator, respond: Respond, now: int, request: Request) -> None:
    body: DeleteGroupsRequest = request.body
    group_ids = list(dict.fromkeys(body.groups_names))

    def reply(now: int, results: list[ErrorCode | KafkaError]) -> None:
        codes = [each.code if isinstance(each, KafkaError) else each for each in results]
        deleted = [
            DeletableGroupResult(group_id=group_id, error_code=code)
            for group_id, code in zip(group_ids, codes, strict=True)
        ]
        respond(now, request, DeleteGroupsResponse(results=deleted))

    groups.execute_all(now, group_ids, lambda shard, group_id: shard.delete(group_id, now), reply)
