"""A server's listening sockets and connection limits.

      PLAINTEXT://:9092              ─►  [::]:9092        every address, IPv6 and IPv4
      PLAINTEXT://0.0.0.0:9092       ─►  0.0.0.0:9092     every IPv4 address
      PLAINTEXT://localhost:9092     ─►  127.0.0.1:9092   the first address for that name

At the connection limit, the server stops accepting: the operating system queues new connections,
and the poller does not report them. See Kafka's `SocketServer.Acceptor`.

Differs: whatever its connection limits are, a broker accepts two connections, both in total and
from each local address. In Kafka, an operator who sets a limit too low may be unable to connect and
undo it.
"""

from __future__ import annotations

import errno
import socket
from collections import Counter
from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from minikafka.engine.runtime.driver_log import DriverLog
from minikafka.engine.runtime.system import READ, Poller, error_text
from minikafka.node import NEVER, Node

EVERY_ADDRESS = ("", "::")
BACKLOG = 1024
OPERATOR_CONNECTIONS = 2
"""Enough for a client to remove a limit: the Java client opens two connections per broker."""
OUT_OF_DESCRIPTORS = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
MAPPED = "::ffff:"
"""The prefix of an IPv4 address on an IPv6 socket."""


class CannotListen(OSError):
    """The server cannot listen on an address. The message gives the address and the reason."""

    def __init__(self, address: str, error: Exception) -> None:
        number = getattr(error, "errno", None) or errno.EINVAL
        # Use the system's message without Python's additions. A failed name lookup has no errno.
        reason = error_text(number) if number > 0 else getattr(error, "strerror", error)
        self.text = f"cannot listen on {address}: {reason}"
        super().__init__(number, self.text)

    def __str__(self) -> str:
        return self.text


class Accepted(NamedTuple):
    """An accepted connection."""

    sock: socket.socket
    host: str
    client: str  # the client's host:port
    server: str  # the listener's host:port
    is_local: bool  # from any local address


class Acceptor:
    """One driver's listening sockets."""

    def __init__(self, poller: Poller) -> None:
        self._poller = poller
        self.process_limit = NEVER
        """The connections that the process has descriptors for. A node may set a lower limit."""
        self._listeners: dict[int, tuple[socket.socket, str]] = {}
        self.is_open = False
        self._count_by_host: Counter[str] = Counter()
        """How many connections each host has."""

    def listen(self, host: str, port: int) -> str:
        """Bind, and return "host:port" with the actual port. Raises CannotListen."""
        try:
            sock = server_socket(host, port)
        except (OSError, UnicodeError) as error:  # UnicodeError: the host name is invalid
            raise CannotListen(written(host, port), error) from error
        sock.setblocking(False)
        address = written(host, sock.getsockname()[1])
        self._listeners[sock.fileno()] = sock, address
        return address

    def listens(self, number: int) -> bool:
        """Whether this is one of the listening sockets."""
        return number in self._listeners

    def open(self) -> None:
        """Start or resume accepting connections."""
        if not self.is_open:
            for number in self._listeners:
                self._poller.register(number, READ)
            self.is_open = True

    def pause(self) -> None:
        """Stop accepting. New connections wait in the operating system's queue."""
        if self.is_open:
            for number in self._listeners:
                self._poller.unregister(number)
            self.is_open = False

    def admit(self, number: int, open_count: int, node: Node, log: DriverLog) -> Iterator[Accepted]:
        """Yield the pending connections that the limits allow. At the total limit, pause."""
        limit = max(node.max_connections, OPERATOR_CONNECTIONS)
        while open_count < min(self.process_limit, limit):
            try:
                accepted = self.accept(number)
            except OSError:  # no descriptors are left
                break
            if accepted is None:
                return
            host, least = accepted.host, OPERATOR_CONNECTIONS if accepted.is_local else 0
            if self.count(host) > max(_limit_for(host, node, log), least):
                accepted.sock.close()
                self.forget(host)
                log.emit_rarely("too_many_connections", client=host, connections=self.count(host))
            else:
                open_count += 1
                yield accepted
        self.pause()
        log.emit_rarely("no_more_connections", connections=open_count)

    def accept(self, number: int) -> Accepted | None:
        """Accept the next pending connection on a socket, if there is one.

        Raises OSError if the system is out of file descriptors.
        """
        listener, server = self._listeners[number]
        try:
            sock, peer = listener.accept()
        except OSError as error:
            if error.errno in OUT_OF_DESCRIPTORS:
                raise
            return None  # no connection is pending, or the client has already closed it
        host = peer[0].removeprefix(MAPPED)
        try:
            sock.setblocking(False)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            # A local connection has the same address at both ends, except within 127.0.0.0/8.
            is_local = host.startswith("127.") or peer[0] == sock.getsockname()[0]
        except OSError:  # on macOS, these calls fail if the client has reset the connection
            sock.close()
            return None
        self._count_by_host[host] += 1
        return Accepted(sock, host, written(host, peer[1]), server, is_local)

    def count(self, host: str) -> int:
        return self._count_by_host[host]

    def forget(self, host: str) -> None:
        """Record that a connection from this host has closed."""
        self._count_by_host[host] -= 1
        if not self._count_by_host[host]:
            del self._count_by_host[host]

    def close(self) -> None:
        for sock, _ in self._listeners.values():
            sock.close()


def _limit_for(host: str, node: Node, log: DriverLog) -> int:
    """The node's connection limit for a host. A bug in that hook must not stop the server."""
    try:
        return int(node.max_connections_from(host))
    except Exception as error:
        log.emit_rarely("failed", where="max_connections_from", error=repr(error))
        return NEVER


def server_socket(host: str, port: int) -> socket.socket:
    """`create_server` sets SO_REUSEADDR except on Windows, where it would share a busy port."""
    if host in EVERY_ADDRESS and socket.has_dualstack_ipv6():
        return socket.create_server(
            ("::", port), family=socket.AF_INET6, backlog=BACKLOG, dualstack_ipv6=True
        )
    name = host.encode("ascii" if host.isascii() else "idna")  # the idna codec is slow to import
    found = socket.getaddrinfo(name or b"0.0.0.0", port, type=socket.SOCK_STREAM)
    family, _, _, _, address = min(found, key=lambda one: one[0] != socket.AF_INET)
    return socket.create_server(address, family=family, backlog=BACKLOG)


def written(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


@cache
def own_name() -> str:
    """This machine's fully qualified name, or 127.0.0.1 if the name does not resolve."""
    try:
        found = socket.getaddrinfo(socket.gethostname(), None, flags=socket.AI_CANONNAME)
    except OSError, UnicodeError:
        return "127.0.0.1"
    return found[0][3] or socket.gethostname()
