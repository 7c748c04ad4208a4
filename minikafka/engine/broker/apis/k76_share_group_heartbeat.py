"""ShareGroupHeartbeat: tell a share consumer that there are no share groups.

Versions: 1. KIPs: KIP-932.

The error is that of a Kafka broker whose share groups are turned off. The API is listed because
librdkafka would otherwise wait for a coordinator that has it, without reporting an error.

Not done: share groups.
"""

from __future__ import annotations

from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.share_group_heartbeat import ShareGroupHeartbeatResponse


def handle(now: int, request: Request) -> ShareGroupHeartbeatResponse:
    return ShareGroupHeartbeatResponse(
        error_code=ErrorCode.UNSUPPORTED_VERSION,
        error_message="minikafka does not support share groups",
    )
