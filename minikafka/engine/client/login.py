"""A client's SASL login on a new connection (security/sasl.py)."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from minikafka.engine.security import sasl
from minikafka.engine.security.config import SecurityConfig
from minikafka.wire.errors import AuthenticationError, ErrorCode
from minikafka.wire.messages.sasl_authenticate import SaslAuthenticateRequest
from minikafka.wire.messages.sasl_handshake import SaslHandshakeRequest

Login = Generator[Any, Any]
"""Yields requests, and receives their responses. Raises AuthenticationError."""


def login(config: SecurityConfig, random_bytes: sasl.RandomBytes) -> Login:
    """Log in. Without SASL in `config`, only check that the listener does not require it."""
    mechanism, protocol = config.sasl_mechanism, config.security_protocol
    response = yield SaslHandshakeRequest(mechanism if config.uses_sasl else "")
    code, offered = response.error_code, ", ".join(response.mechanisms)
    if not config.uses_sasl:
        if offered:
            why = f"security.protocol is {protocol}, but the listener requires SASL_{protocol}"
            raise AuthenticationError(ErrorCode.ILLEGAL_SASL_STATE, f"{why} with {offered}")
        return
    if code == ErrorCode.ILLEGAL_SASL_STATE:
        why = f"security.protocol is {protocol}, but the listener does not use SASL"
        raise AuthenticationError(code, why)
    if code:
        why = f"sasl.mechanism is {mechanism}, but the listener offers {offered}"
        raise AuthenticationError(code, why)
    user, password = config.sasl_username or "", config.sasl_password or ""
    messages = sasl.client(mechanism, user, password, random_bytes)
    message = next(messages)
    while True:
        response = yield SaslAuthenticateRequest(message)
        if response.error_code:
            why = f"cannot log in as {user} with {mechanism}: {response.error_message}"
            raise AuthenticationError(response.error_code, why)
        try:
            message = messages.send(bytes(response.auth_bytes))
        except StopIteration:
            return
