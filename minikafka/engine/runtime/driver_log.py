"""A driver's own log events. A flood of bad connections adds only one line a minute."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from minikafka.node import MS, Node

LOG_INTERVAL_US = 60_000 * MS
MAX_LOG_KEYS = 100


class DriverLog:
    """Logs in the name of a node, and obeys its log levels."""

    def __init__(self, node: Node, now: Callable[[], int]) -> None:
        self._node, self._now = node, now
        # Maps (kind, location) to the time last logged and the number of events suppressed since.
        self._last_logged: dict[tuple[str, str], tuple[int, int]] = {}

    def emit(self, kind: str, fields: Mapping[str, Any]) -> None:
        if kind not in self._node.loggers.unwanted:
            log_event(self._node.name, kind, fields)

    def emit_rarely(self, kind: str, where: str = "", **fields: Any) -> None:
        """Log an event at most once a minute per kind and location, to keep the log readable."""
        now = self._now()
        since, suppressed = self._last_logged.get((kind, where), (-LOG_INTERVAL_US, 0))
        if now - since < LOG_INTERVAL_US:
            self._last_logged[kind, where] = since, suppressed + 1
            return
        if len(self._last_logged) > MAX_LOG_KEYS:
            self._last_logged.clear()
        self._last_logged[kind, where] = now, 0
        if where:
            fields["where"] = where
        if suppressed:
            fields["more_like_this"] = suppressed
        self.emit(kind, fields)


def log_event(node: str, kind: str, fields: Mapping[str, Any]) -> None:
    """Call `journal.log_event`. It is imported on first use, because `logging` loads slowly."""
    from minikafka.engine.runtime.journal import log_event

    log_event(node, kind, fields)
