"""Secured listeners and connections, for the driver.

A stranger can connect to a secured listener, so a connection costs little until it has logged in:
its requests are limited to `LOGIN_BYTES`, and its time to `LOGIN_US`.

Differs: a login may take 10 s, and each of its requests 4 KiB; `sasl.server.max.receive.size` can
only lower that size. Kafka allows `connections.max.idle.ms` for each step, and 512 KiB by default.
"""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.runtime.stream import Connection, FrameReader
from minikafka.node import MS, NEVER, Channel

if TYPE_CHECKING:
    from minikafka.engine.security.config import SslConfig

LOGIN_US = 10_000 * MS
LOGIN_BYTES = 4096
"""PLAIN and SCRAM need far less. Decoding a large request would delay all other clients."""


class Gate(NamedTuple):
    """What a secured listener requires."""

    context: Any  # an ssl.SSLContext, or None without TLS
    max_login_bytes: int | None  # None without SASL


class Logins:
    """Creates a driver's connections, and watches those that have not logged in yet."""

    def __init__(self, configs: tuple[SslConfig, ...], max_request_bytes: int) -> None:
        """`configs` are those of the node's own channels. Raises ConfigError."""
        self.gates: dict[str, Gate] = {}  # by the listener's address
        self.deadlines: dict[Connection, int] = {}  # the earliest first
        self._max_request_bytes = max_request_bytes
        self._contexts: dict[int, Any] = {}
        for config in configs:
            from minikafka.engine.runtime.certificates import client_context  # `ssl` loads slowly

            self._contexts[id(config)] = client_context(config)

    def opened(self, sock: socket.socket, channel: Channel, reader: FrameReader) -> Connection:
        """A connection to a server."""
        context = None if channel.tls is None else self._contexts[id(channel.tls)]
        return _connection(sock, channel, reader, context)

    def accepted(
        self, sock: socket.socket, channel: Channel, reader: FrameReader, now: int
    ) -> Connection:
        """A connection from a client."""
        gate = self.gates.get(channel.server)
        if gate is None:
            return Connection(sock, channel, reader)
        if gate.max_login_bytes is not None:
            reader.limit_bytes = min(gate.max_login_bytes, LOGIN_BYTES, self._max_request_bytes)
        connection = _connection(sock, channel, reader, gate.context)
        self.deadlines[connection] = now + LOGIN_US
        return connection

    def maybe_end(self, connection: Connection) -> None:
        """Lift the limits if the node has authenticated this connection."""
        if connection.channel.is_authenticated and connection in self.deadlines:
            del self.deadlines[connection]
            connection.reader.limit_bytes = self._max_request_bytes

    @property
    def next_at(self) -> int:
        return next(iter(self.deadlines.values()), NEVER)

    def expired(self, now: int) -> list[Connection]:
        """The connections whose time is over. Without SASL, the handshake is the whole login."""
        found = []
        while self.next_at <= now:
            connection = next(iter(self.deadlines))
            del self.deadlines[connection]
            needs_sasl = self.gates[connection.channel.server].max_login_bytes is not None
            if needs_sasl or not connection.is_established:
                found.append(connection)
        return found


def _connection(
    sock: socket.socket, channel: Channel, reader: FrameReader, context: Any
) -> Connection:
    if context is None:
        return Connection(sock, channel, reader)
    from minikafka.engine.runtime.tls import TlsConnection

    return TlsConnection(sock, channel, reader, context)
