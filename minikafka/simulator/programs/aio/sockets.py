"""A program's connections to the simulated brokers.

      the program ── Pipe.write ──► Sockets.outgoing ──► node.py makes requests of the bytes
      the program ◄── Pipe.deliver ◄─────────────────── node.py encodes a response

Nothing is sent while the program runs. Its node empties `outgoing` at the end of the turn, so a
kill during the turn can still discard the latest requests.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from typing import Any
from weakref import WeakSet

from minikafka.simulator.programs.aio.state import FAKE, ProgramState


class Sockets:
    """The connections of one program. `call_soon` is that of its first event loop."""

    def __init__(self, program: ProgramState, call_soon: Callable[..., object]) -> None:
        self._program = program
        self.call_soon = call_soon
        self.addresses: Collection[str] = ()  # of the simulator's servers; all others are refused
        self.aliases: dict[str, list[str]] = {}
        """The brokers' addresses for each address that a script uses, such as localhost:9092."""
        self.outgoing: list[tuple[Pipe, bytes | None]] = []
        """What the program has written in this turn. None closes the connection."""
        self.transports: WeakSet[Pipe] = WeakSet()  # those that asyncio's protocols hold

    def connect(self, protocol: Any, host: str, port: int) -> Pipe:
        address = f"{host}:{port}"
        if address in self.aliases:
            address = self._program.random.choice(self.aliases[address])
        if address not in self.addresses:
            advice = "use its bootstrap_servers"
            if self.aliases:
                advice = f"if that is Kafka, give mk.script address={address!r}"
            self._program.refuse(f"connect to {address}", f"{advice}, and {FAKE}")
        return Pipe(self, address, protocol)

    def refusals(self) -> dict[str, float]:
        """For each dead broker's address, the seconds until it refuses a connection."""
        run = self._program.run
        return run.refusals() if run else {}


class Pipe(asyncio.Transport):
    """The program's end of one connection."""

    def __init__(self, sockets: Sockets, address: str, protocol: Any) -> None:
        host, _, port = address.rpartition(":")
        super().__init__({"peername": (host, int(port))})
        self.address = address
        self.refused_after_s = sockets.refusals().get(address)  # None unless the broker is dead
        self._sockets = sockets
        self._protocol = protocol
        self._is_closing = False

    def write(self, data: Any) -> None:
        if not self._is_closing:
            self._sockets.outgoing.append((self, bytes(data)))

    def deliver(self, data: bytes) -> None:
        if not self._is_closing:
            self._protocol.data_received(data)

    def close(self, error: Exception | None = None) -> None:
        if not self._is_closing:
            self._is_closing = True
            self._sockets.outgoing.append((self, None))
            self._sockets.call_soon(self._protocol.connection_lost, error)

    def abort(self) -> None:
        self.close()

    def get_protocol(self) -> Any:
        return self._protocol

    def is_closing(self) -> bool:
        return self._is_closing

    def pause_reading(self) -> None:
        """Buffers have no limit here."""

    def resume_reading(self) -> None:
        pass

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        pass

    def get_write_buffer_size(self) -> int:
        return 0

    def can_write_eof(self) -> bool:
        return False
