"""A script's files and SQLite databases. They are real, but they end with its process.

      at an exit    Python flushes each open file
      at a kill     the buffers are lost
      at both       the operating system closes the files, which ends their locks

A kill can strike where a script stores something. No other thread runs at those steps, because it
could then wait for a real lock of SQLite, and so stop the whole simulator.
"""

from __future__ import annotations

import builtins
import io
import os
import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache, partial
from typing import Any
from weakref import WeakSet

from minikafka.simulator.programs.aio.patches import Patch
from minikafka.simulator.programs.scripts.threads import Strand, in_script
from minikafka.support.origins import variables_of

COMMITS = "commit", "__exit__"
STATEMENTS = "execute", "executemany", "executescript"
WITHOUT_STEPS = (
    *("cursor", "rollback", "close", "fetchone", "fetchmany", "fetchall", "__next__", "backup"),
    *("blobopen", "create_function", "create_aggregate", "create_collation"),
)


class Files:
    """What one start of a script has open. `is_own_call` tells its calls from a fake module's."""

    def __init__(self, is_own_call: Callable[[], bool]) -> None:
        self.is_own_call = is_own_call
        self.opened: WeakSet[Any] = WeakSet()
        self.descriptors: dict[int, os.stat_result] = {}  # from `os.open`

    def flush(self) -> None:
        for file in [*self.opened]:
            with suppress(OSError, ValueError):  # it is closed
                file.flush()

    def close(self) -> None:
        """Close each file below its buffers. Nothing can flush them afterwards."""
        for file in [*self.opened]:
            with suppress(OSError, ValueError):
                binary = getattr(file, "buffer", file)
                getattr(binary, "raw", binary).close()
        for number, status in self.descriptors.items():
            with suppress(OSError):
                if os.path.samestat(os.fstat(number), status):  # or the number is another's by now
                    os.close(number)
        self.descriptors.clear()


def _open(real: Any, me: Strand, *arguments: Any, **named: Any) -> Any:
    files = me.threads.files
    file = real(*arguments, **named)
    if files.is_own_call():
        files.opened.add(file)
        files.descriptors.pop(file.fileno(), None)  # the file has taken it over
        if file.writable():
            me.threads.step()
    return file


def _open_descriptor(real: Any, me: Strand, *arguments: Any, **named: Any) -> Any:
    files = me.threads.files
    number = real(*arguments, **named)
    if files.is_own_call():
        files.descriptors[number] = os.fstat(number)
    return number


def _close_descriptor(real: Any, me: Strand, fd: int) -> None:
    me.threads.files.descriptors.pop(fd, None)
    real(fd)


def _check_thread(db: Any) -> None:
    """SQLite's own check sees only the one real thread that all of a script's threads share."""
    creator = getattr(db, "_only_thread", None)
    if creator is not None and creator != threading.get_ident():
        raise sqlite3.ProgrammingError(
            "SQLite objects created in a thread can only be used in that same thread. The object "
            f"was created in thread id {creator} and this is thread id {threading.get_ident()}."
        )


def _call(name: str, real: Any, me: Strand, owner: Any, /, *arguments: Any, **named: Any) -> Any:
    """A statement that only reads has no steps, and neither has one inside a transaction."""
    db = owner.connection if isinstance(owner, sqlite3.Cursor) else owner
    _check_thread(db)
    if db is owner and name in STATEMENTS and real is getattr(sqlite3.Connection, name):
        owner = sqlite3.Connection.cursor(db, _with_steps(sqlite3.Cursor))  # not a plain cursor
        real = getattr(sqlite3.Cursor, name)
    is_query = arguments and str(arguments[0]).lstrip().upper().startswith("SELECT")
    if is_query or name in WITHOUT_STEPS:
        return real(owner, *arguments, **named)
    if name in COMMITS or not db.in_transaction:
        me.threads.step()
    result = real(owner, *arguments, **named)
    if not db.in_transaction:
        me.threads.step()
    return result


@cache
def _with_steps(kind: Any) -> Any:
    """A subclass of a connection's or a cursor's class."""
    if not isinstance(kind, type):
        return kind
    names = COMMITS + STATEMENTS + WITHOUT_STEPS
    reals = {name: getattr(kind, name) for name in names if hasattr(kind, name)}
    methods = {name: in_script(real, partial(_call, name, real)) for name, real in reals.items()}
    if cursor := methods.get("cursor"):
        methods["cursor"] = lambda db, factory=sqlite3.Cursor: cursor(db, _with_steps(factory))
    return type(kind.__name__, (kind,), methods)


def _connect(real: Any, me: Strand, *arguments: Any, **named: Any) -> Any:
    if len(arguments) < 6:  # the sixth is the factory
        named["factory"] = _with_steps(named.get("factory", sqlite3.Connection))
    db = real(*arguments, **named)
    checks_thread = arguments[4] if len(arguments) > 4 else named.get("check_same_thread", True)
    if (
        checks_thread and me.threads.files.is_own_call()
    ):  # a fake module may imitate another database
        variables_of(db)["_only_thread"] = threading.get_ident()
    return db


def replacements() -> Iterator[Patch]:
    """What a script finds in `io`, `os` and `sqlite3`."""
    simulated: dict[tuple[Any, str], Callable[..., Any]] = {
        (builtins, "open"): _open,
        (io, "open"): _open,
        (os, "open"): _open_descriptor,
        (os, "close"): _close_descriptor,
        (sqlite3, "connect"): _connect,
        (sqlite3.dbapi2, "connect"): _connect,
    }
    for (owner, name), function in simulated.items():
        real = getattr(owner, name)
        yield owner, name, in_script(real, partial(function, real))
