"""DescribeTransactions: the state, the producer and the partitions of transactional ids.

Versions: 0. KIPs: KIP-664.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import TOPIC
from minikafka.engine.coordinator.coordinator import gather
from minikafka.engine.security.acls import Operation
from minikafka.engine.transaction.shard import Shard
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.common import by_topic
from minikafka.wire.messages.describe_transactions import (
    DescribeTransactionsResponse,
    TopicData,
    TransactionState,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    names: list[str] = request.body.transactional_ids

    def reply(now: int, results: list[TransactionState | KafkaError]) -> None:
        states = [
            TransactionState(result.code, name) if isinstance(result, KafkaError) else result
            for name, result in zip(names, results, strict=True)
        ]
        may_describe = partial(broker.access.allows, request, Operation.DESCRIBE, TOPIC)
        for state in states:
            state.topics = [each for each in state.topics if may_describe(each.topic)]
        broker.respond(now, request, DescribeTransactionsResponse(transaction_states=states))

    for name, collect in zip(names, gather(len(names), now, reply), strict=True):
        if name:
            broker.transactions.execute(now, name, partial(described, name), collect)
        else:
            collect(now, KafkaError(ErrorCode.INVALID_REQUEST))


def described(name: str, shard: Shard) -> TransactionState:
    found = shard.transactions.get(name)
    if found is None:
        raise KafkaError(ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
    return TransactionState(
        transactional_id=name,
        transaction_state=found.state,
        transaction_timeout_ms=found.timeout_ms,
        transaction_start_time_ms=found.started_ms,
        producer_id=found.producer_id,
        producer_epoch=found.epoch,
        topics=[TopicData(*each) for each in by_topic(found.partitions)],
    )
