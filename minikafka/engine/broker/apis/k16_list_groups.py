"""ListGroups: list the groups whose coordinator is this broker.

Versions: 0 to 5. KIPs: KIP-518 (by state, from 4), KIP-848 (by type, from 5).

While a `__consumer_offsets` partition is loading, the list would be incomplete, so the request
fails.
"""

from __future__ import annotations

from collections.abc import Sequence

from minikafka.engine.broker.apis import Respond
from minikafka.engine.group.coordinator import GroupCoordinator
from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.list_groups import ListedGroup, ListGroupsRequest, ListGroupsResponse


def handle(groups: GroupCoordinator, respond: Respond, now: int, request: Request) -> None:
    body: ListGroupsRequest = request.body
    states = {each.strip().lower() for each in body.states_filter}
    types = {each.strip().lower() for each in body.types_filter}

    def reply(now: int, results: Sequence[list[ListedGroup] | KafkaError]) -> None:
        response = ListGroupsResponse()
        for result in results:
            if isinstance(result, KafkaError):
                response = ListGroupsResponse(error_code=result.code)
                break
            response.groups += [
                group
                for group in result
                if (not states or group.group_state.lower() in states)
                and (not types or group.group_type in types)
            ]
        respond(now, request, response)

    groups.execute_all(
        now, list(groups.shards), lambda shard, _: shard.listed(), reply, lambda shard: True
    )
