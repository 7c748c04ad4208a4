"""ControllerRegistration (70): a controller tells the active one how to reach it (KIP-919).

Version 0.
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.messages.metadata_records import NodeListener, SupportedFeature
from minikafka.wire.schema import Message
from minikafka.wire.types import array, boolean, int16, int32, string, uuid


class ControllerRegistrationRequest(Message, api_key=70, versions="0", flexible="0+"):
    controller_id: int = int32()
    incarnation_id: bytes = uuid()
    zk_migration_ready: bool = boolean()
    listeners: list[NodeListener] = array(NodeListener)
    features: list[SupportedFeature] = array(SupportedFeature)

    RESPONSE: ClassVar[type[ControllerRegistrationResponse]]


class ControllerRegistrationResponse(Message, answers=ControllerRegistrationRequest):
    throttle_time_ms: int = int32()
    error_code: int = int16()
    error_message: str | None = string(nullable="0+")
