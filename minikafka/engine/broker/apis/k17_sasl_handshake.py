"""SaslHandshake: choose the mechanism for logging in (authentication.py).

Versions: 0 to 1. KIPs: KIP-43, KIP-152. After version 0, the mechanism's messages have no headers.
"""

from __future__ import annotations

from minikafka.engine.broker.authentication import Authenticator
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.sasl_handshake import SaslHandshakeResponse


def handle(
    authenticator: Authenticator | None, now: int, request: Request
) -> SaslHandshakeResponse | None:
    if authenticator is None or request.channel.is_authenticated:
        return SaslHandshakeResponse(ErrorCode.ILLEGAL_SASL_STATE)
    return authenticator.handshake(now, request)
