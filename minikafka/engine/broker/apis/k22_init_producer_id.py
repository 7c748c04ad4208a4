"""InitProducerId: assign an idempotent producer the id that is used to detect its retries.

Versions: 0 to 5. KIPs: KIP-98, KIP-360 (from 3).

An id must never be assigned twice, even across a crash, but an fsync per producer would be slow.
Ids are therefore reserved in the metadata log in blocks of 1000 and assigned from memory. A restart
wastes the rest of a block, which is harmless with 2^63 ids.

An idempotent producer needs WRITE on some topic, or IDEMPOTENT_WRITE on the cluster (KIP-679).

A producer with a transactional id asks its coordinator, and gets the id's producer id with a new
epoch. That fences earlier instances, and aborts their open transaction (transaction/shard.py).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import CLUSTER, TOPIC
from minikafka.engine.security.acls import CLUSTER_NAME, Operation
from minikafka.engine.transaction.coordinator import error_for
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.init_producer_id import (
    InitProducerIdRequest,
    InitProducerIdResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

NOT_GIVEN = -1
FENCED_VERSION = 4


def handle(broker: Broker, now: int, request: Request) -> InitProducerIdResponse | None:
    body: InitProducerIdRequest = request.body
    is_incomplete = (body.producer_id == NOT_GIVEN) != (body.producer_epoch == NOT_GIVEN)
    if is_incomplete or body.transactional_id == "":
        return refusal(ErrorCode.INVALID_REQUEST)
    if body.transactional_id is not None:
        return init_transactions(broker, now, request, body.transactional_id)
    if not broker.access.allows(request, Operation.WRITE, TOPIC, None) and (
        error := broker.access.denial(request, Operation.IDEMPOTENT_WRITE, CLUSTER, CLUSTER_NAME)
    ):
        return refusal(error.code)
    producer_id = broker.producer_ids.take(now)
    if producer_id is None:  # a new block of ids is being committed; the client retries
        return refusal(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    return InitProducerIdResponse(producer_id=producer_id, producer_epoch=0)


def init_transactions(
    broker: Broker, now: int, request: Request, transactional_id: str
) -> InitProducerIdResponse | None:
    body: InitProducerIdRequest = request.body
    timeout_ms = body.transaction_timeout_ms
    if not 0 < timeout_ms <= broker.config.transaction_max_timeout_ms:
        return refusal(ErrorCode.INVALID_TRANSACTION_TIMEOUT)

    def reply(now: int, result: tuple[int, int] | KafkaError) -> None:
        if isinstance(result, KafkaError):
            response = refusal(error_for(result, request.version >= FENCED_VERSION))
        else:
            response = InitProducerIdResponse(producer_id=result[0], producer_epoch=result[1])
        broker.respond(now, request, response)

    own = body.producer_id, body.producer_epoch
    broker.transactions.execute(
        now, transactional_id, lambda it: it.init(transactional_id, timeout_ms, *own, now), reply
    )
    return None


def refusal(error: ErrorCode) -> InitProducerIdResponse:
    return InitProducerIdResponse(error_code=error, producer_id=-1, producer_epoch=-1)
