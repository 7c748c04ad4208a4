"""A proxy that records every frame between a client and a broker.

      client ──► Capture ──► broker          capture.frames ─► request, response, request, …
             ◄──         ◄──

    with Capture() as capture, mk.local_broker(advertised_listeners=capture.listener) as broker:
        capture.forward_to(broker.address)
        …                                  # any client, with capture.address as its bootstrap
    capture.frames[0].tree                 # what each byte is (wire/anatomy.py)

Clients connect to the address that a broker advertises, so the broker must advertise the proxy.

The proxy uses two threads per connection, so it is meant for inspection and not for high load.
"""

from __future__ import annotations

import socket
import threading
from collections import deque
from contextlib import suppress
from typing import NamedTuple

from minikafka.wire.anatomy import Piece, dissect_request, dissect_response
from minikafka.wire.messages import API_KEYS, REQUESTS
from minikafka.wire.messages.api_versions import ApiVersionsRequest

SIZE_BYTES = 4
HEADER_BYTES = 12
"""The length of a request from its size prefix to the end of its correlation id."""

PIECE_BYTES = 1 << 16
API_VERSIONS = ApiVersionsRequest.API_KEY


class Captured(NamedTuple):
    """A captured request or response.

    `frame` holds the raw bytes, including the size prefix. For a response, `version` is the API
    version of its request.
    """

    is_answer: bool
    api_key: int
    version: int
    correlation_id: int
    frame: bytes

    @property
    def name(self) -> str:
        known = self.api_key in API_KEYS
        return REQUESTS[self.api_key].NAME if known else f"API {self.api_key}"

    @property
    def tree(self) -> Piece:
        """The frame's fields, as far as they can be decoded."""
        if self.is_answer:
            return dissect_response(self.frame, self.api_key, self.version)
        return dissect_request(self.frame)

    def __repr__(self) -> str:
        kind = "response" if self.is_answer else "request"
        return f"{self.name} {kind} v{self.version} #{self.correlation_id}, {len(self.frame)} bytes"


class Capture:
    """A proxy that records the requests and responses between clients and a real broker.

        with mk.Capture() as capture:
            with mk.local_broker(advertised_listeners=capture.listener) as broker:
                capture.forward_to(broker.address)
                with mk.Admin(capture.address) as admin:
                    admin.list_topics()
        capture.frames[0].tree

    The proxy listens on `address`, and forwards all traffic to the broker that you pass to
    `forward_to`. The recorded requests and responses are in `frames`.
    """

    def __init__(self) -> None:
        self._server_socket = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._server_socket.getsockname()[1]}"
        self.frames: list[Captured] = []
        self.carried = bytearray()  # all bytes in both directions; with TLS, there are no frames
        self._target: tuple[str, int] | None = None
        self._lock = threading.Lock()
        self._sockets: set[socket.socket] = set()
        threading.Thread(target=self._accept, name="capture", daemon=True).start()

    @property
    def listener(self) -> str:
        """The value for the broker's `advertised.listeners`, which points clients at the proxy."""
        return f"PLAINTEXT://{self.address}"

    def forward_to(self, address: str) -> None:
        """Forward new connections to the broker at `address`, given as `"host:port"`."""
        host, _, port = address.rpartition(":")
        self._target = host, int(port)

    def close(self) -> None:
        """Stop listening and close all connections. You can still read `frames` afterwards."""
        with suppress(OSError):
            self._server_socket.shutdown(socket.SHUT_RDWR)  # wakes the thread blocked in accept
        self._server_socket.close()
        with self._lock:
            for each in self._sockets:
                with suppress(OSError):
                    each.shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> Capture:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._server_socket.accept()
            except OSError:
                return
            try:
                broker = socket.create_connection(self._target or ("", 0))
            except OSError:
                client.close()
                continue
            with self._lock:
                self._sockets |= {client, broker}
            threading.Thread(target=self._carry, args=(client, broker), daemon=True).start()

    def _carry(self, client: socket.socket, broker: socket.socket) -> None:
        """Forward one connection until both sides have closed it."""
        pending: deque[Captured] = deque()  # requests that have no response yet
        upstream = threading.Thread(
            target=self._pump, args=(client, broker, pending, False), daemon=True
        )
        upstream.start()
        self._pump(broker, client, pending, True)
        upstream.join()
        with self._lock:
            self._sockets -= {client, broker}
        client.close()
        broker.close()

    def _pump(
        self,
        source: socket.socket,
        target: socket.socket,
        pending: deque[Captured],
        is_answer: bool,
    ) -> None:
        """Forward bytes as they arrive, and record the frames that they contain."""
        rest = bytearray()
        with suppress(OSError):
            while data := source.recv(PIECE_BYTES):
                self.carried.extend(data)
                rest += data
                for frame in _frames(rest):
                    self._keep(frame, pending, is_answer)
                target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_WR)

    def _keep(self, frame: bytes, pending: deque[Captured], is_answer: bool) -> None:
        if not is_answer and len(frame) >= HEADER_BYTES:
            key, version, number = _int(frame, 4, 2), _int(frame, 6, 2), _int(frame, 8, 4)
            captured = Captured(False, key, version, number, frame)
            pending.append(captured)
        elif is_answer and len(frame) >= 2 * SIZE_BYTES:
            number = _int(frame, 4, 4)
            # A produce with acks=0 has no response.
            while pending and pending[0].correlation_id != number:
                pending.popleft()
            if not pending:
                return
            request = pending.popleft()
            version = request.version
            if request.api_key == API_VERSIONS and version not in ApiVersionsRequest.VERSIONS:
                version = 0  # a broker responds to an unknown version with version 0
            captured = Captured(True, request.api_key, version, number, frame)
        else:
            return
        with self._lock:
            self.frames.append(captured)


def _int(frame: bytes, at: int, size: int) -> int:
    return int.from_bytes(frame[at : at + size], "big", signed=True)


def _frames(rest: bytearray) -> list[bytes]:
    """Remove and return the complete frames at the start of the buffer."""
    found = []
    while len(rest) >= SIZE_BYTES:
        end = SIZE_BYTES + int.from_bytes(rest[:SIZE_BYTES], "big", signed=True)
        if end < SIZE_BYTES or len(rest) < end:
            break
        found.append(bytes(rest[:end]))
        del rest[:end]
    return found
