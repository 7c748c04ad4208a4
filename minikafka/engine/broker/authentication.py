"""Finds out who is at the other end of a connection, before any of its requests is handled.

      SSL             the driver has verified the certificate; its name becomes the principal
      SASL_…          ApiVersions ─► SaslHandshake ─► SaslAuthenticate … ─► any request
                      Any other request closes the connection (security/sasl.py).

A client learns of a wrong password only after a short delay, and then loses its connection. The
driver limits the size and the duration of all this (runtime/logins.py). Only a node with a secured
listener has an `Authenticator`. See Kafka's SaslServerAuthenticator.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from minikafka.engine.broker.settings.security import ListenerConfig
from minikafka.engine.security import sasl
from minikafka.engine.security.certificates import MappingRule, mapping_rules, user_of
from minikafka.engine.timers import Timers
from minikafka.node import MS, NEVER, Channel, Closed, Node, Request
from minikafka.wire.errors import AuthenticationError, ErrorCode, cut
from minikafka.wire.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
)
from minikafka.wire.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from minikafka.wire.schema import Message

LINGER_MS = 10
"""The time for a refusal to leave before its connection closes."""
LOG_INTERVAL_MS = 1_000
"""Anybody can fail to log in, so failures must not flood the log."""


class _Listener(NamedTuple):
    config: ListenerConfig
    passwords: dict[str, str]
    rules: list[MappingRule]


class Authenticator:
    """A broker's secured listeners, and the logins that are in progress on them."""

    def __init__(
        self,
        broker: Node,
        timers: Timers,
        respond: Callable[[int, Request, Message | None], None],
        find_credential: Callable[[str, int], Any],
    ) -> None:
        self.broker = broker
        self._timers = timers
        self._respond = respond
        self._find_credential = find_credential
        self._listeners: dict[str, _Listener] = {}  # by address: a channel's `server`
        self._logins: dict[Channel, sasl.Server | None] = {}  # None after a failure
        self._logged_at = -NEVER

    def secure(self, address: str, config: ListenerConfig) -> None:
        """Raises ConfigError."""
        config.check()
        rules = mapping_rules(config.ssl_principal_mapping_rules)
        self._listeners[address] = _Listener(config, config.passwords(), rules)

    def forget(self, channel: Channel) -> None:
        self._logins.pop(channel, None)

    def admits(self, now: int, request: Request) -> bool:
        """Whether to handle this request on a channel that has not authenticated yet."""
        channel, name = request.channel, request.body.NAME
        listener = self._listeners.get(channel.server)
        if listener is None or not listener.config.uses_sasl:
            if listener is not None and channel.subject is not None:
                user = user_of(channel.subject, listener.rules)
                if user is None:
                    return self._close(now, channel, f"no mapping rule matches {channel.subject}")
                channel.principal = f"User:{user}"
            channel.is_authenticated = True
            return True
        if channel not in self._logins:
            if name in ("ApiVersions", "SaslHandshake"):
                return True
        elif name == "SaslAuthenticate" and self._logins[channel] is not None:
            return True
        return self._close(now, channel, f"{name} before authentication; the listener needs SASL")

    def handshake(self, now: int, request: Request) -> SaslHandshakeResponse | None:
        body: SaslHandshakeRequest = request.body
        channel, mechanism = request.channel, body.mechanism
        config, passwords, _ = self._listeners[channel.server]
        response = SaslHandshakeResponse(mechanisms=list(config.sasl_enabled_mechanisms))
        if mechanism not in response.mechanisms:
            response.error_code = ErrorCode.UNSUPPORTED_SASL_MECHANISM
            self._refuse(now, request, response, f"the mechanism {mechanism!r} is not enabled")
            return None
        login = sasl.server(mechanism, passwords, self._find_credential, self.broker.random_bytes)
        next(login)
        self._logins[channel] = login
        channel.has_bare_tokens = request.version == 0
        return response

    def authenticate(self, now: int, request: Request) -> SaslAuthenticateResponse | None:
        body: SaslAuthenticateRequest = request.body
        channel = request.channel
        login = self._logins[channel]
        assert login is not None
        try:
            token = login.send(bytes(body.auth_bytes))
        except StopIteration as done:
            user, token = done.value
            del self._logins[channel]
            channel.principal, channel.is_authenticated = f"User:{user}", True
            channel.has_bare_tokens = False
            self.broker.emit("authenticated", client=channel.client, principal=channel.principal)
        except AuthenticationError as error:
            response = SaslAuthenticateResponse(error.code, error.message)
            self._refuse(now, request, None if channel.has_bare_tokens else response, error.message)
            return None
        return SaslAuthenticateResponse(error_message=None, auth_bytes=token)

    def _refuse(
        self,
        now: int,
        request: Request,
        response: SaslHandshakeResponse | SaslAuthenticateResponse | None,
        why: str,
    ) -> None:
        """Send the response after the delay, and then close the connection."""
        channel = request.channel
        self._logins[channel] = None
        self._log(now, channel, why)

        def respond(now: int) -> None:
            self._respond(now, request, response)
            self._timers.at(now + LINGER_MS * MS, close)

        def close(now: int) -> None:
            self.forget(channel)
            self.broker.outbox.append(Closed(channel, "authentication failed"))

        delay_ms = self._listeners[channel.server].config.connection_failed_authentication_delay_ms
        self._timers.at(now + delay_ms * MS, respond)

    def _close(self, now: int, channel: Channel, why: str) -> bool:
        self.forget(channel)
        self._log(now, channel, why)
        self.broker.outbox.append(Closed(channel, why))
        return False

    def _log(self, now: int, channel: Channel, why: str) -> None:
        if now >= self._logged_at + LOG_INTERVAL_MS * MS:
            self._logged_at = now
            self.broker.emit("authentication_failed", client=channel.client, reason=cut(why))
