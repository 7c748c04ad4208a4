"""JoinGroup: become a member of a group, or take part in its next rebalance.

Versions: 0 to 9. KIPs: KIP-62 (rebalance timeout, from 1), KIP-394 (member id first, from 4),
KIP-345 (static members, from 5), KIP-559 (protocol type, from 7), KIP-814 (a leader that skips the
assignment, from 9).

The response is sent when all members have joined or the rebalance times out: see group/classic.py.
"""

from __future__ import annotations

from minikafka.engine.broker.apis import Respond
from minikafka.engine.group.classic import Client
from minikafka.engine.group.coordinator import GroupCoordinator
from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupResponse

MEMBER_ID_FIRST_VERSION = 4
NULL_PROTOCOL_VERSION = 7
SKIP_ASSIGNMENT_VERSION = 9


def handle(groups: GroupCoordinator, respond: Respond, now: int, request: Request) -> None:
    body: JoinGroupRequest = request.body
    joins_twice = request.version >= MEMBER_ID_FIRST_VERSION
    can_skip_assignment = request.version >= SKIP_ASSIGNMENT_VERSION
    client = Client(request.client_id or "", host_of(request), joins_twice, can_skip_assignment)

    def reply(now: int, result: JoinGroupResponse | KafkaError) -> None:
        if isinstance(result, KafkaError):
            result = JoinGroupResponse(error_code=result.code, member_id=body.member_id)
        if result.protocol_name == "" and request.version >= NULL_PROTOCOL_VERSION:
            result.protocol_name = None
        respond(now, request, result)

    groups.execute(now, body.group_id, lambda shard: shard.join(body, client, now, reply), reply)


def host_of(request: Request) -> str:
    """The client's address in Java's format: `/127.0.0.1`."""
    host, _, _ = request.channel.client.rpartition(":")
    return f"/{host.strip('[]')}"
