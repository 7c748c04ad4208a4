"""Logs a node's events through Python's `logging`.

    2026-11-25 09:30:12,402 WARN  log recovered topic=orders partition=0 end_offset=4711 …
    {"time": "2026-11-25T09:30:12.402Z", "level": "WARN", "logger": "log", "event": "recovered", …}

The node's `loggers` select the events (minikafka/support/loggers.py). The program decides where
they go, by configuring the loggers `minikafka.broker`, `minikafka.network` and so on. The command
line prints one event per line on standard error, with any traceback below it. A program that has
not configured `logging` sees warnings.
"""

from __future__ import annotations

import json
import logging
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any

from minikafka.support.loggers import EVENTS, OTHERS, Level

TRACE = "trace"
"""The field that holds a traceback. The text format prints it below the other fields."""

Form = Callable[[float, Level, str, str, Mapping[str, Any]], str]


_stderr_form: list[Form] = []
"""The format of events on standard error. If the list is empty, events go to `logging`."""


def log_event(node: str, kind: str, fields: Mapping[str, Any]) -> None:
    """Log a node event. An error in the program's log handler does not affect the node."""
    name, level = EVENTS.get(kind, OTHERS)
    with suppress(Exception):
        if _stderr_form:  # bypass `logging`, which would take most of the time
            _write(_stderr_form[0](time.time(), level, name, kind, {"node": node, **fields}))
            return
        logger = logging.getLogger(f"minikafka.{name}")
        if logger.isEnabledFor(level):
            extra = {"event": kind, "fields": {"node": node, **fields}}
            arguments = node, kind, _LazyFields(fields)
            # `logger.log` would look up the caller's line, which is its slowest step.
            record = logger.makeRecord(
                logger.name, level, __file__, 0, "%s: %s %s", arguments, None, "log_event", extra
            )
            logger.handle(record)


class _LazyFields:
    """Formats the fields in a log message only when the message is printed."""

    def __init__(self, fields: Mapping[str, Any]) -> None:
        self.fields = fields

    def __str__(self) -> str:
        return " ".join(f"{key}={word(value)}" for key, value in self.fields.items())


def show_on_stderr(form: Form) -> None:
    """Print all minikafka log output on standard error, in this format."""
    _stderr_form[:] = [form]
    logger = logging.getLogger("minikafka")
    logger.setLevel(Level.TRACE)
    logger.propagate = False
    logger.handlers = [_Handler(form)]


@lru_cache(maxsize=2)
def _local_time(second: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(second))


def as_text(time_s: float, level: Level, logger: str, event: str, fields: Mapping[str, Any]) -> str:
    stamp = f"{_local_time(int(time_s))},{int(time_s * 1000) % 1000:03}"
    words = [f"{key}={word(value)}" for key, value in fields.items() if key != TRACE]
    line = " ".join([stamp, f"{level.name:5}", logger, event, *words])
    return f"{line}\n{fields[TRACE]}" if TRACE in fields else line


def as_json(time_s: float, level: Level, logger: str, event: str, fields: Mapping[str, Any]) -> str:
    stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time_s))
    row = {
        "time": f"{stamp}.{int(time_s * 1000) % 1000:03}Z",
        "level": level.name,
        "logger": logger,
        "event": event,
        **fields,
    }
    return json.dumps(row, default=str)


FORMS: dict[str, Form] = {"text": as_text, "json": as_json}


def word(value: object) -> str:
    """Format a value as one word. Quote it if it is empty or has spaces or control characters."""
    text = str(value)
    if text.isprintable():
        return text if text and " " not in text else json.dumps(text, ensure_ascii=False)
    return json.dumps(text)


class _Handler(logging.Handler):
    def __init__(self, form: Form) -> None:
        super().__init__()
        self._form = form

    def emit(self, record: logging.LogRecord) -> None:
        logger = record.name.removeprefix("minikafka.")
        event = getattr(record, "event", "message")
        fields = getattr(record, "fields", None)
        if fields is None:
            fields = {"text": record.getMessage()}
        _write(self._form(record.created, Level(record.levelno), logger, event, fields))


def _write(line: str) -> None:
    if sys.stderr is not None:
        with suppress(OSError, ValueError):  # the reader has gone, or the disk is full
            sys.stderr.write(line + "\n")
            sys.stderr.flush()
