"""Assigns a logger and a log level to each node event.

      event            logger      level
      topic_created    broker      INFO
      recovered        log         WARN
      malformed_frame  network     WARN
      request          request     DEBUG

Each log line is a trace event (`Node.emit`). As in Kafka, log levels can be changed at runtime
(config resource BROKER_LOGGER, KIP-412); a change lasts until the node stops. Frequent events, such
as appends to topics, appear only in the trace.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum


class Level(IntEnum):
    """Log4j's levels, with the numeric values of Python's logging module."""

    TRACE = 5
    DEBUG = 10
    INFO = 20
    WARN = 30
    ERROR = 40
    FATAL = 50


ROOT = "root"
"""The root level applies to every logger without a level of its own."""

BROKER, GROUP, LOG, NETWORK, QUOTA, REQUEST, TRANSACTION = LOGGERS = (
    "broker", "group", "log", "network", "quota", "request", "transaction",
)  # fmt: skip

EVENTS = {
    "started": (BROKER, Level.INFO),
    "stopped": (BROKER, Level.INFO),
    "topic_created": (BROKER, Level.INFO),
    "topic_not_created": (BROKER, Level.WARN),
    "topic_deleted": (BROKER, Level.INFO),
    "partitions_created": (BROKER, Level.INFO),
    "settings_without_effect": (BROKER, Level.WARN),
    "join_problem": (BROKER, Level.WARN),
    "quorum_role": (BROKER, Level.INFO),
    "quorum_truncated": (BROKER, Level.WARN),
    "quorum_records_refused": (BROKER, Level.WARN),
    "leads": (BROKER, Level.INFO),
    "replica_removed": (BROKER, Level.INFO),
    "follows": (BROKER, Level.DEBUG),
    "isr_changed": (BROKER, Level.INFO),
    "not_copied": (BROKER, Level.WARN),
    "config_changed": (BROKER, Level.INFO),
    "config_left_out": (BROKER, Level.WARN),
    "quota_changed": (BROKER, Level.INFO),
    "level_changed": (BROKER, Level.INFO),
    "group_state": (GROUP, Level.INFO),
    "member_joined": (GROUP, Level.INFO),
    "member_left": (GROUP, Level.INFO),
    "group_converted": (GROUP, Level.INFO),
    "group_topics_changed": (GROUP, Level.DEBUG),
    "member_updated": (GROUP, Level.DEBUG),
    "member_reconciled": (GROUP, Level.DEBUG),
    "assigned": (GROUP, Level.DEBUG),
    "committed": (GROUP, Level.TRACE),
    "group_record_skipped": (GROUP, Level.WARN),
    "group_records_not_written": (GROUP, Level.WARN),
    "transaction_state": (TRANSACTION, Level.DEBUG),
    "transaction_timed_out": (TRANSACTION, Level.INFO),
    "transaction_record_skipped": (TRANSACTION, Level.WARN),
    "transaction_records_not_written": (TRANSACTION, Level.WARN),
    "marker": (LOG, Level.TRACE),
    "recovered": (LOG, Level.INFO),
    "stray": (LOG, Level.WARN),
    "log_not_created": (LOG, Level.ERROR),
    "records_missing": (LOG, Level.ERROR),
    "damaged": (LOG, Level.WARN),
    "file_damaged": (LOG, Level.WARN),
    "truncate": (LOG, Level.WARN),
    "index_rebuilt": (LOG, Level.WARN),
    "log_start_offset": (LOG, Level.INFO),
    "segment_deleted": (LOG, Level.INFO),
    "cleaning_started": (LOG, Level.DEBUG),
    "keys_mapped": (LOG, Level.DEBUG),
    "record_discarded": (LOG, Level.TRACE),
    "delete_horizon": (LOG, Level.TRACE),
    "segments_swapped": (LOG, Level.DEBUG),
    "cleaned": (LOG, Level.INFO),
    "cleaning_aborted": (LOG, Level.INFO),
    "cleaning_failed": (LOG, Level.ERROR),
    "swap_completed": (LOG, Level.INFO),
    "roll": (LOG, Level.DEBUG),
    "flush": (LOG, Level.DEBUG),
    "append": (LOG, Level.TRACE),
    "high_watermark": (LOG, Level.TRACE),
    "connected": (NETWORK, Level.DEBUG),
    "disconnected": (NETWORK, Level.DEBUG),
    "authenticated": (NETWORK, Level.DEBUG),
    "authentication_failed": (NETWORK, Level.INFO),
    "login_refused": (NETWORK, Level.WARN),
    "malformed_frame": (NETWORK, Level.WARN),
    "no_more_connections": (NETWORK, Level.WARN),
    "no_request_memory": (NETWORK, Level.WARN),
    "too_many_connections": (NETWORK, Level.WARN),
    "unsendable": (NETWORK, Level.WARN),
    "failed": (NETWORK, Level.ERROR),
    "throttled": (QUOTA, Level.DEBUG),
    "denied": (REQUEST, Level.INFO),
    "request": (REQUEST, Level.DEBUG),
}
OTHERS = (BROKER, Level.WARN)
"""The logger and level for all other events, so that none is lost."""


class Loggers:
    """The current levels of all loggers."""

    def __init__(self, root: Level = Level.INFO) -> None:
        self._levels = {ROOT: root}
        self.unwanted: frozenset[str] = frozenset()
        """The events that are currently not logged. Cached, because every request checks it."""
        self._update_unwanted()

    def __iter__(self) -> Iterator[tuple[str, Level]]:
        """Every logger with its level, by name."""
        for name in sorted((ROOT, *LOGGERS)):
            yield name, self.level(name)

    def level(self, name: str) -> Level:
        return self._levels.get(name) or self._levels[ROOT]

    def set(self, name: str, level: Level | None) -> None:
        """Set a logger's level. None inherits the root's level, and is not valid for the root."""
        assert name in (ROOT, *LOGGERS)
        if level is None:
            self._levels.pop(name, None)
        else:
            self._levels[name] = level
        self._update_unwanted()

    def _update_unwanted(self) -> None:
        self.unwanted = frozenset(
            kind for kind, (name, level) in EVENTS.items() if level < self.level(name)
        )


SECRET_ENDINGS = ("password", "passphrase", "secret", "jaas.config", "keystore.key", "key.pem")


def is_secret(name: str) -> bool:
    """Whether the value of this config must never be shown. The name may have a prefix."""
    return name.lower().replace("_", ".").endswith(SECRET_ENDINGS)


def hidden(name: str, value: str | None) -> str | None:
    """A config's value for a log or a trace."""
    return "***" if value and is_secret(name) else value
