"""SaslHandshake: choose the mechanism for logging in (authentication.py).

Versions: 0 to 1. KIPs: KIP-43, KIP-152. After version 0, the mechanism's messages have no headers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.sasl_handshake import SaslHandshakeResponse

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> SaslHandshakeResponse | None:
    if broker.authenticator is None or request.channel.is_authenticated:
        return SaslHandshakeResponse(ErrorCode.ILLEGAL_SASL_STATE)
    return broker.authenticator.handshake(now, request)
