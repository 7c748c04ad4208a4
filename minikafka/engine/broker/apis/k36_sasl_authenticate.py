"""SaslAuthenticate: carry one message of the chosen mechanism (authentication.py).

Versions: 0 to 2. KIPs: KIP-152.
"""

from __future__ import annotations

from minikafka.engine.broker.authentication import Authenticator
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.sasl_authenticate import SaslAuthenticateResponse


def handle(
    authenticator: Authenticator | None, now: int, request: Request
) -> SaslAuthenticateResponse | None:
    if authenticator is None or request.channel.is_authenticated:
        why = "this connection needs no authentication, or has completed it"
        return SaslAuthenticateResponse(ErrorCode.ILLEGAL_SASL_STATE, why)
    return authenticator.authenticate(now, request)
