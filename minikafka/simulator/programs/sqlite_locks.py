"""Ends the SQLite transactions and locks of a process that has died, as the operating system would.

An audit hook notes who opens each connection, under whatever name it calls `sqlite3.connect`. The
hook keeps only the connection's id: a reference would keep its file open, and a weak reference to a
connection is not possible. The garbage collector finds the connection again.

A connection stays open if it can. A module's variable survives a simulated kill, and the restarted
program may find the connection there, or in a pool. The next kill then ends its transaction too.
"""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from functools import cache
from typing import Any

opener: ContextVar[Databases | None] = ContextVar("opener", default=None)
"""Set while a program's code runs. Its asyncio tasks inherit the value."""
_openers: dict[int, Databases | None] = {}
"""By the id of a connection. A new connection with the same id replaces the entry."""


class Databases:
    """The connections that a process has opened, since its first start."""

    def __init__(self) -> None:
        self.classes: set[type] = set()
        self.released: set[int] = set()  # the ids of the connections from its earlier runs
        self.close_files: Callable[[], object] = bool  # a script's (scripts/files.py)
        _add_hook()

    def release(self) -> None:
        self.close_files()
        self.close_files = bool  # or `_openers` would keep the whole script in memory
        for found in gc.get_referrers(*self.classes) if self.classes else ():
            if type(found) in self.classes and _openers.get(id(found)) is self:
                # A release searches all objects, so an old connection must be in use to get one.
                if id(found) not in self.released or has_transaction(found):
                    _release(found)
                self.released.add(id(found))


@cache
def _add_hook() -> None:
    def hook(event: str, arguments: Any) -> None:
        if event == "sqlite3.connect/handle":
            _openers[id(arguments[0])] = databases = opener.get()
            if databases is not None:
                databases.classes.add(type(arguments[0]))
                databases.released.discard(id(arguments[0]))

    sys.addaudithook(hook)


def has_transaction(connection: Any) -> bool:
    import sqlite3

    with suppress(sqlite3.ProgrammingError):  # it is closed
        return bool(connection.in_transaction)
    return False


def _release(connection: Any) -> None:
    import sqlite3

    with suppress(sqlite3.ProgrammingError):  # the program has closed it
        was_open = connection.in_transaction
        for found in gc.get_referrers(connection):
            if issubclass(type(found), sqlite3.Cursor):
                with suppress(sqlite3.ProgrammingError):
                    found.execute("")  # ends an unfinished SELECT, which holds a lock
        if was_open and getattr(connection, "autocommit", None) is True:
            connection.execute("ROLLBACK")  # in this mode, `rollback` does nothing
        connection.rollback()
        if "exclusive" in str(sqlite3.Cursor(connection).execute("PRAGMA locking_mode").fetchall()):
            connection.close()  # nothing else ends this lock
