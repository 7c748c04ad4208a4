"""FindCoordinator (10): find the broker that coordinates a group or a transactional id.

Versions 0-6. v1 adds transactions (KIP-98), v3 is flexible, v4 asks for many keys at once
(KIP-699), v5 may return TRANSACTION_ABORTABLE (KIP-890), v6 adds share groups (KIP-932).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import array, int8, int16, int32, string


class FindCoordinatorRequest(Message, api_key=10, versions="0-6", flexible="3+"):
    key: str = string("0-3")
    key_type: int = int8("1+")  # 0 group, 1 transaction, 2 share
    coordinator_keys: list[str] = array(string, "4+")

    RESPONSE: ClassVar[type[FindCoordinatorResponse]]


class Coordinator(Struct):
    key: str = string()
    node_id: int = int32()
    host: str = string()
    port: int = int32()
    error_code: int = int16()
    error_message: str | None = string(nullable="0+", ignorable=True)


class FindCoordinatorResponse(Message, answers=FindCoordinatorRequest):
    throttle_time_ms: int = int32("1+", ignorable=True)
    error_code: int = int16("0-3")
    error_message: str | None = string("1-3", nullable="1-3", ignorable=True)
    node_id: int = int32("0-3")
    host: str = string("0-3")
    port: int = int32("0-3")
    coordinators: list[Coordinator] = array(Coordinator, "4+")
