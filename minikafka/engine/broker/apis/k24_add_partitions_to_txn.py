"""AddPartitionsToTxn: tell the coordinator which partitions will need a marker.

Versions: 0 to 5. KIPs: KIP-98, KIP-588 (PRODUCER_FENCED, from 2), KIP-890 (from 4).

Producers use versions 0 to 3. Partition leaders use the later ones, for several transactions at
once, either to add partitions for a producer or only to verify that it has added them.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import TOPIC
from minikafka.engine.coordinator.coordinator import gather
from minikafka.engine.metadata.image import INTERNAL_TOPICS
from minikafka.engine.security.acls import Operation
from minikafka.engine.transaction.coordinator import error_for
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.add_partitions_to_txn import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

FENCED_VERSION = 2
BROKER_VERSION = 4


def handle(broker: Broker, now: int, request: Request) -> None:
    body: AddPartitionsToTxnRequest = request.body
    is_from_broker = request.version >= BROKER_VERSION
    own = AddPartitionsToTxnTransaction(
        body.v3_and_below_transactional_id, body.v3_and_below_producer_id,
        body.v3_and_below_producer_epoch, False, body.v3_and_below_topics,
    )  # fmt: skip
    transactions = body.transactions if is_from_broker else [own]

    def reply(now: int, results: list[AddPartitionsToTxnResult]) -> None:
        if is_from_broker:
            response = AddPartitionsToTxnResponse(results_by_transaction=results)
        else:
            topics = results[0].topic_results
            response = AddPartitionsToTxnResponse(results_by_topic_v3_and_below=topics)
        broker.respond(now, request, response)

    for each, collect in zip(transactions, gather(len(transactions), now, reply), strict=True):
        add(broker, each, request, collect, now)


def add(
    broker: Broker,
    wanted: AddPartitionsToTxnTransaction,
    request: Request,
    reply: Callable[[int, AddPartitionsToTxnResult], None],
    now: int,
) -> None:
    """Add or verify one transaction's partitions. `reply` gets its AddPartitionsToTxnResult."""
    producer = wanted.transactional_id, wanted.producer_id, wanted.producer_epoch
    partitions = [(topic.name, index) for topic in wanted.topics for index in topic.partitions]
    topics, version = broker.image.topics, request.version
    denied = {
        name
        for name, _ in (partitions if broker.has_authorizer and version < BROKER_VERSION else ())
        if name in INTERNAL_TOPICS or broker.access.denial(request, Operation.WRITE, TOPIC, name)
    }
    known = {tp for tp in partitions if tp[0] in topics and tp[1] in topics[tp[0]].partitions}

    def code_of(partition: tuple[str, int], result: object) -> ErrorCode:
        if partition[0] in denied:
            return ErrorCode.TOPIC_AUTHORIZATION_FAILED
        if partition not in known:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if isinstance(result, frozenset) and partition not in result:
            return ErrorCode.TRANSACTION_ABORTABLE
        return error_for(result, version >= FENCED_VERSION)

    def respond(now: int, result: object) -> None:
        results = [
            AddPartitionsToTxnTopicResult(
                topic.name,
                [
                    AddPartitionsToTxnPartitionResult(index, code_of((topic.name, index), result))
                    for index in topic.partitions
                ],
            )
            for topic in wanted.topics
        ]
        reply(now, AddPartitionsToTxnResult(wanted.transactional_id, results))

    if denied or not known.issuperset(partitions):
        respond(now, KafkaError(ErrorCode.OPERATION_NOT_ATTEMPTED))
    elif wanted.verify_only and wanted.transactional_id:
        broker.transactions.execute(now, producer[0], lambda it: it.partitions(*producer), respond)
    else:
        broker.transactions.add(producer, partitions, 2 * (version >= BROKER_VERSION), respond, now)
