"""AddOffsetsToTxn (25): a transaction is about to commit a group's offsets (KIP-98).

Versions 0-4. v2 adds PRODUCER_FENCED (KIP-588), v3 is flexible, v4 adds TRANSACTION_ABORTABLE
(KIP-890).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.schema import Message
from minikafka.wire.types import int16, int32, int64, string


class AddOffsetsToTxnRequest(Message, api_key=25, versions="0-4", flexible="3+"):
    transactional_id: str = string()
    producer_id: int = int64()
    producer_epoch: int = int16()
    group_id: str = string()

    RESPONSE: ClassVar[type[AddOffsetsToTxnResponse]]


class AddOffsetsToTxnResponse(Message, answers=AddOffsetsToTxnRequest):
    throttle_time_ms: int = int32()
    error_code: int = int16()
