"""ConsumerGroupDescribe: return the epochs, members and assignments of consumer groups.

Versions: 0 to 1. KIPs: KIP-848, KIP-1099 (the protocol of each member, from 1).

A classic group gets GROUP_ID_NOT_FOUND. Clients then send DescribeGroups.
A client sees a group only if it may describe all topics that are assigned to its members.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from minikafka.engine.broker.apis.k68_consumer_group_heartbeat import DISABLED
from minikafka.engine.broker.needs import GROUP, TOPIC
from minikafka.engine.controller.features import group_version
from minikafka.engine.security.acls import Operation
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.consumer_group_describe import (
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
    DescribedGroup,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    body: ConsumerGroupDescribeRequest = request.body

    def described(group_id: str, result: DescribedGroup | KafkaError) -> DescribedGroup:
        if isinstance(result, KafkaError):
            return DescribedGroup(result.code, result.message or None, group_id)
        for member in result.members if broker.has_authorizer else ():
            for topic in (
                member.assignment.topic_partitions + member.target_assignment.topic_partitions
            ):
                if error := broker.access.denial(
                    request, Operation.DESCRIBE, TOPIC, topic.topic_name
                ):
                    return described(group_id, error)
        if body.include_authorized_operations:
            result.authorized_operations = broker.access.operations(request, GROUP, group_id)
        return result

    def reply(now: int, results: Sequence[DescribedGroup | KafkaError]) -> None:
        groups = [described(*each) for each in zip(body.group_ids, results, strict=True)]
        broker.respond(now, request, ConsumerGroupDescribeResponse(groups=groups))

    if not group_version(broker.image):
        reply(now, [KafkaError(ErrorCode.UNSUPPORTED_VERSION, DISABLED)] * len(body.group_ids))
    else:
        broker.groups.execute_all(
            now,
            body.group_ids,
            lambda shard, id: shard.consumer_group(id).describe(),
            reply,
            lambda shard: True,
        )
