"""Connects to a server by name: tries all its addresses, and uses the first one that accepts.

      localhost:9092   127.0.0.1   refused immediately
                       ::1         accepts               ◄─ used

      kafka:9092       10.0.0.5    silent for 250 ms
                       10.0.0.6    tried too; accepts    ◄─ used; the other attempt is cancelled

This is RFC 8305, "Happy Eyeballs": a dead address costs a quarter of a second. Kafka's clients
(`client.dns.lookup` = `use_all_dns_ips`) try the next address only after
`socket.connection.setup.timeout.ms`. Here, that timeout covers all addresses together.

A separate thread looks up the name, because the system's resolver may take seconds and must not
block the node's other connections. That thread only appends its result to a queue.
"""

from __future__ import annotations

import socket
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from minikafka.engine.runtime.system import CONNECTING, WRITE, Poller, error_text
from minikafka.node import MS, NEVER, Channel, Closed, Request

NEXT_ADDRESS_AFTER_US = 250 * MS
"""How long an address may be silent before the next one is tried too (RFC 8305, section 5)."""


class Opening:
    """A channel that is being connected, and the requests waiting for it."""

    __slots__ = ("addresses", "attempts", "channel", "failures", "next_at", "requests")

    def __init__(self, channel: Channel) -> None:
        self.channel = channel
        self.requests: list[Request] = []
        self.addresses: list[Any] = []  # not yet tried; in getaddrinfo format
        self.next_at = NEVER  # when to try the next address
        self.attempts: dict[int, tuple[socket.socket, str]] = {}
        self.failures: list[str] = []

    def failed(self, address: str, why: str) -> None:
        """Record why an address failed. Include the address unless it is the server's name."""
        host = self.channel.server.rpartition(":")[0].strip("[]")
        self.failures.append(why if address == host else f"{address}: {why}")


class Connector:
    """All connections that one driver is opening. `next_at` is the time of the next poll."""

    def __init__(
        self, poller: Poller, wake: Callable[[], None], report: Callable[[Closed], None]
    ) -> None:
        """`wake` wakes the driver. `report` is called when a channel cannot be connected."""
        self._poller = poller
        self._wake = wake
        self._report = report
        self.openings: dict[Channel, Opening] = {}
        self._by_number: dict[int, Opening] = {}
        self._looked_up: deque[tuple[Opening, list[Any], str]] = deque()
        self.next_at = NEVER

    def send(self, request: Request, now: int) -> None:
        """Queue a request until its channel is connected. The first request starts connecting."""
        opening = self.openings.get(request.channel)
        if opening is None:
            opening = self.openings[request.channel] = Opening(request.channel)
            self._begin(opening)
            self.poll(now)
        opening.requests.append(request)

    def poll(self, now: int) -> None:
        """Try the addresses that are due."""
        while self._looked_up:
            opening, found, failure = self._looked_up.popleft()
            opening.addresses, opening.next_at = found, now
            if failure:
                opening.failures.append(failure)
        for opening in list(self.openings.values()):
            if opening.next_at <= now:
                self._try_next(opening, now)
        self.next_at = min((each.next_at for each in self.openings.values()), default=NEVER)

    def answered(self, number: int, now: int) -> tuple[Opening, socket.socket] | None:
        """Handle a poller event: the socket has either connected or failed."""
        opening = self._by_number.get(number)
        if opening is None:
            return None  # another address was faster
        sock, address = opening.attempts[number]
        problem = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        self._unregister(opening, number)
        if problem:
            sock.close()
            opening.failed(address, error_text(problem))
            opening.next_at = now
            self.poll(now)
            return None
        self.forget(opening.channel)
        return opening, sock

    def forget(self, channel: Channel) -> None:
        """Stop connecting this channel."""
        opening = self.openings.pop(channel, None)
        if opening is not None:
            for number, (sock, _) in list(opening.attempts.items()):
                self._unregister(opening, number)
                sock.close()

    def close(self) -> None:
        for channel in list(self.openings):
            self.forget(channel)

    def _begin(self, opening: Opening) -> None:
        """Resolve the host. An IP address resolves immediately; a name resolves in a thread."""
        host = opening.channel.server.rpartition(":")[0]
        if ":" in host or host.replace(".", "").isdecimal():
            self._look_up(opening)
            return
        try:
            threading.Thread(target=self._look_up, args=(opening,), daemon=True).start()
        except RuntimeError:  # no thread can start at exit, but the last records must be sent
            self._look_up(opening)

    def _look_up(self, opening: Opening) -> None:
        host, _, port = opening.channel.server.rpartition(":")
        found: list[Any] = []
        failure = ""
        try:
            found = socket.getaddrinfo(host.strip("[]"), int(port), type=socket.SOCK_STREAM)
        except (OSError, ValueError) as error:
            failure = getattr(error, "strerror", None) or str(error)
        # Try IPv4 first: "localhost" has two addresses, and most servers listen on IPv4.
        found.sort(key=lambda one: one[0] != socket.AF_INET)
        self._looked_up.append((opening, found, failure))
        self._wake()

    def _try_next(self, opening: Opening, now: int) -> None:
        """Start connecting to the next address. If all addresses fail, the channel fails."""
        while opening.addresses:
            family, kind, protocol, _, address = opening.addresses.pop(0)
            try:
                sock = socket.socket(family, kind, protocol)
            except OSError as error:
                opening.failed(address[0], str(error.strerror))
                continue
            sock.setblocking(False)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            problem = sock.connect_ex(address)
            if problem in CONNECTING:
                number = sock.fileno()
                opening.attempts[number] = sock, address[0]
                self._by_number[number] = opening
                self._poller.register(number, WRITE)
                opening.next_at = now + NEXT_ADDRESS_AFTER_US if opening.addresses else NEVER
                return
            sock.close()
            opening.failed(address[0], error_text(problem))
        opening.next_at = NEVER
        if not opening.attempts:
            self.forget(opening.channel)
            reasons = "; ".join(opening.failures)
            reason = f"cannot connect to {opening.channel.server}: {reasons}"
            self._report(Closed(opening.channel, reason))

    def _unregister(self, opening: Opening, number: int) -> None:
        del opening.attempts[number], self._by_number[number]
        self._poller.unregister(number)
