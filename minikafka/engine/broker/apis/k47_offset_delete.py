"""OffsetDelete: delete a group's committed offsets.

Version: 0. KIPs: KIP-496.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.apis.k08_offset_commit import existing
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.offset_delete import (
    OffsetDeleteRequest,
    OffsetDeleteResponse,
    OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    body: OffsetDeleteRequest = request.body
    response, pending = OffsetDeleteResponse(), {}
    for topic in body.topics:
        topic_entry = OffsetDeleteResponseTopic(name=topic.name)
        response.topics.append(topic_entry)
        for each in topic.partitions:
            entry = OffsetDeleteResponsePartition(partition_index=each.partition_index)
            topic_entry.partitions.append(entry)
            try:
                existing(broker.image, topic.name, each.partition_index)
                pending[topic.name, each.partition_index] = entry
            except KafkaError as error:
                entry.error_code = error.code

    def reply(now: int, results: list[ErrorCode] | KafkaError) -> None:
        if isinstance(results, KafkaError):
            broker.respond(now, request, OffsetDeleteResponse(error_code=results.code))
            return
        for entry, code in zip(pending.values(), results, strict=True):
            entry.error_code = code
        broker.respond(now, request, response)

    broker.groups.execute(
        now, body.group_id, lambda shard: shard.delete_offsets(body.group_id, pending, now), reply
    )
