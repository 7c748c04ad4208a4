"""A broker hands out producer ids from a block that the controller has reserved for it."""

from __future__ import annotations

from collections.abc import Callable

Reserved = Callable[[range], None]
"""Gets the new block, which is empty after a failure."""


class ProducerIds:
    """`reserve(now, reserved)` asks the controller for the next block."""

    def __init__(self, reserve: Callable[[int, Reserved], None]) -> None:
        self._reserve = reserve
        self._unused = range(0)
        self._is_reserving = False

    def take(self, now: int) -> int | None:
        """An unused producer id, or None while the next block is being reserved."""
        if not self._unused and not self._is_reserving:
            self._is_reserving = True
            self._reserve(now, self._on_reserved)
        if not self._unused:
            return None
        producer_id, self._unused = self._unused[0], self._unused[1:]
        return producer_id

    def _on_reserved(self, block: range) -> None:
        self._is_reserving, self._unused = False, block
