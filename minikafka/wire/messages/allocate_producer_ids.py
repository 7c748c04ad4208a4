"""AllocateProducerIds (67): a broker gets a block of producer ids from the controller (KIP-730).

Version 0.
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.schema import Message
from minikafka.wire.types import int16, int32, int64


class AllocateProducerIdsRequest(Message, api_key=67, versions="0", flexible="0+"):
    broker_id: int = int32()
    broker_epoch: int = int64(default=-1)

    RESPONSE: ClassVar[type[AllocateProducerIdsResponse]]


class AllocateProducerIdsResponse(Message, answers=AllocateProducerIdsRequest):
    throttle_time_ms: int = int32()
    error_code: int = int16()
    producer_id_start: int = int64()
    producer_id_len: int = int32()
