"""Decides which connection gets the memory for a large request, and which must give it up.

Large frames share `queued.max.request.bytes` (`Budget` in stream.py). A connection whose frame does
not fit is *starved*: it is not read until another one has released memory.

A frame is large if it has more than 64 KiB. While one is starved, the broker closes connections
that hold memory and have received less than a 16th of it in 2 s, and logs `no_request_memory`. It
keeps at most 2,048 connections with half-sent requests.
"""

from __future__ import annotations

from collections.abc import Iterator

from minikafka.engine.runtime.stream import MAX_HALF_SENT, STALL_US, Budget, Connection
from minikafka.node import NEVER

STALL_CHECK_US = STALL_US // 8


class RequestMemory:
    """The budget of one server, and the connections that compete for it."""

    def __init__(self, limit_bytes: int) -> None:
        self.budget = Budget(limit_bytes)
        self.starved: dict[Connection, None] = {}
        # Connections that were in the middle of a request after a read, the latest at the end.
        self._half_sent: dict[Connection, None] = {}

    def release(self, connection: Connection) -> Iterator[Connection]:
        """Pass a connection's memory on to starved frames, the smallest first, and yield those."""
        connection.reader.release()
        for other in sorted(self.starved, key=lambda each: each.reader.size_bytes):
            if other.reader.maybe_reserve():
                del self.starved[other]
                yield other

    def note_half_sent(self, connection: Connection) -> Connection | None:
        """If too many requests are half sent, return the connection that was read longest ago."""
        self._half_sent.pop(connection, None)
        self._half_sent[connection] = None
        if len(self._half_sent) <= MAX_HALF_SENT or self.budget.limit_bytes == NEVER:
            return None
        oldest = next(iter(self._half_sent))
        del self._half_sent[oldest]
        return None if oldest.reader.is_between_frames else oldest

    def forget(self, connection: Connection) -> None:
        self.starved.pop(connection, None)
        self._half_sent.pop(connection, None)
