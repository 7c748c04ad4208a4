"""Heartbeat (12): keep a member in its group, and learn whether the group is rebalancing.

Versions 0-4. v3 adds static members (KIP-345), v4 is flexible.
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.schema import Message
from minikafka.wire.types import int16, int32, string


class HeartbeatRequest(Message, api_key=12, versions="0-4", flexible="4+"):
    group_id: str = string()
    generation_id: int = int32()
    member_id: str = string()
    group_instance_id: str | None = string("3+", nullable="3+", default=None)

    RESPONSE: ClassVar[type[HeartbeatResponse]]


class HeartbeatResponse(Message, answers=HeartbeatRequest):
    throttle_time_ms: int = int32("1+", ignorable=True)
    error_code: int = int16()
