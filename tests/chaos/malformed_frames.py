"""Sends the fuzzer's frames to a live broker, with an occasional valid request.

      besiege("127.0.0.1:9092", seed=7, count=1_000_000)

Unlike fuzzing in one process, this shows that the broker keeps running and how long a normal client
has to wait. The caller owns the broker's process, so it can also measure memory use.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Callable
from itertools import islice
from random import Random
from typing import NamedTuple

from bench.bare_connection import Line
from minikafka.wire.messages.api_versions import ApiVersionsRequest
from tests.chaos.fuzz import cases


class Siege(NamedTuple):
    """The results of a run. `slowest_ms` is the highest latency of a valid request."""

    frames: int
    connections: int
    answered_bytes: int
    slowest_ms: float


PATIENCE_S = 10.0
PIPELINED = (1, 1, 1, 1, 1, 2, 4)
"""Choices for the number of frames per connection. Frames after an invalid one are ignored."""
PROBE_INTERVAL = 1_000
"""The number of connections between valid requests."""


def besiege(
    address: str, seed: int, count: int, advance: Callable[[int], None] = lambda _: None
) -> Siege:
    """Send `count` cases to a live broker, with an occasional valid request.

    Raises OSError if the broker has exited, or TimeoutError if it stops responding.
    """
    host, _, port = address.rpartition(":")
    row, random = islice(cases(seed), count), Random(f"siege/{seed}")
    connections, received_bytes, slowest = 0, 0, 0.0
    while frames := [case.frame for case in islice(row, random.choice(PIPELINED))]:
        with socket.create_connection((host, int(port)), PATIENCE_S) as sock:
            received_bytes += _talk(sock, b"".join(frames))
        connections += 1
        if connections % PROBE_INTERVAL == 0:
            slowest = max(slowest, ask(host, int(port)))
        advance(len(frames))
    slowest = max(slowest, ask(host, int(port)))
    return Siege(count, connections, received_bytes, slowest)


def _talk(sock: socket.socket, data: bytes) -> int:
    """Send all data, and read until the broker stops sending."""
    got = 0
    try:
        sock.settimeout(0.2)  # in case of a parked fetch or an incomplete frame
        sock.sendall(data)
        sock.shutdown(socket.SHUT_WR)
        while chunk := sock.recv(1 << 16):
            got += len(chunk)
    except TimeoutError, ConnectionError:
        pass
    return got


def ask(host: str, port: int) -> float:
    """The response time of a valid request, in ms."""
    body = ApiVersionsRequest(client_software_name="fuzz", client_software_version="1")
    began = time.perf_counter()
    with Line(f"{host}:{port}", PATIENCE_S) as line:
        line.ask(body, 3)
    return (time.perf_counter() - began) * 1000
