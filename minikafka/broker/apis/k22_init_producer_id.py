"""InitProducerId: assign an idempotent producer the id that is used to detect its retries.

Versions: 0 to 5. KIPs: KIP-98, KIP-360 (from 3).

An id must never be assigned twice, even across a crash, but an fsync per producer would be slow.
Ids are therefore reserved in the metadata log in blocks of 1000 and assigned from memory. A restart
wastes the rest of a block, which is harmless with 2^63 ids.

Not done: transactions. A producer with a transactional id gets COORDINATOR_NOT_AVAILABLE, as it
does from FindCoordinator.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.init_producer_id import (
    InitProducerIdRequest,
    InitProducerIdResponse,
)

if TYPE_CHECKING:
    from minikafka.broker.broker import Broker

NOT_GIVEN = -1


def handle(broker: Broker, now: int, request: Request) -> InitProducerIdResponse:
    body: InitProducerIdRequest = request.body
    is_incomplete = (body.producer_id == NOT_GIVEN) != (body.producer_epoch == NOT_GIVEN)
    if is_incomplete or body.transactional_id == "":
        return refusal(ErrorCode.INVALID_REQUEST)
    if body.transactional_id is not None:
        return refusal(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    producer_id = broker.next_producer_id(now)
    if producer_id is None:  # a new block of ids is being committed; the client retries
        return refusal(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    return InitProducerIdResponse(producer_id=producer_id, producer_epoch=0)


def refusal(error: ErrorCode) -> InitProducerIdResponse:
    return InitProducerIdResponse(error_code=error, producer_id=-1, producer_epoch=-1)
