"""InitProducerId (22): get an id for an idempotent or transactional producer.

Versions 0-5. v2 is flexible, v3 lets a producer keep its id with a higher epoch (KIP-360), v4 may
return PRODUCER_FENCED (KIP-588), v5 TRANSACTION_ABORTABLE (KIP-890).

Kafka 4.3 marks version 6 (two-phase commit, KIP-939) as unstable, and does not advertise it.
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.schema import Message
from minikafka.wire.types import int16, int32, int64, string


class InitProducerIdRequest(Message, api_key=22, versions="0-5", flexible="2+"):
    transactional_id: str | None = string(nullable="0+")
    transaction_timeout_ms: int = int32()
    producer_id: int = int64("3+", default=-1)
    producer_epoch: int = int16("3+", default=-1)

    RESPONSE: ClassVar[type[InitProducerIdResponse]]


class InitProducerIdResponse(Message, answers=InitProducerIdRequest):
    throttle_time_ms: int = int32(ignorable=True)
    error_code: int = int16()
    producer_id: int = int64(default=-1)
    producer_epoch: int = int16()
