"""AddOffsetsToTxn: add the `__consumer_offsets` partition of a group to a transaction.

Versions: 0 to 4. KIPs: KIP-98, KIP-588 (PRODUCER_FENCED, from 2).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.coordinator.coordinator import java_hash
from minikafka.engine.group.coordinator import TOPIC
from minikafka.engine.transaction.coordinator import error_for
from minikafka.node import Request
from minikafka.wire.messages.add_offsets_to_txn import (
    AddOffsetsToTxnRequest,
    AddOffsetsToTxnResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

FENCED_VERSION = 2


def handle(broker: Broker, now: int, request: Request) -> None:
    body: AddOffsetsToTxnRequest = request.body
    count = broker.groups.partition_count or broker.config.offsets_topic_num_partitions
    partition = TOPIC, abs(java_hash(body.group_id)) % count  # the topic may not exist yet

    def reply(now: int, result: object) -> None:
        code = error_for(result, request.version >= FENCED_VERSION)
        broker.respond(now, request, AddOffsetsToTxnResponse(error_code=code))

    producer = body.transactional_id, body.producer_id, body.producer_epoch
    broker.transactions.add(producer, [partition], 0, reply, now)
