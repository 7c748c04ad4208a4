"""Refuses `time.sleep` in a program, where it would take real time instead of virtual time.

A coroutine can wait only at an `await`. In a script or an asyncio program, `time.sleep` does take
virtual time (programs/aio/environment.py).
"""

from __future__ import annotations

import sys
import time
from contextvars import ContextVar
from functools import lru_cache, partial
from inspect import unwrap
from typing import Any

from minikafka.support.origins import package_of, users_modules

Name = tuple[dict[str, Any], str]

REAL_SLEEP = time.sleep
_watch: ContextVar[SleepWatch | None] = ContextVar("sleep_watch", default=None)


def sleep(seconds: float, /) -> None:
    """Replaces `time.sleep` during a program's step. Anywhere else, it only sleeps.

    It also sleeps for the standard library, which waits in this way for a real process or lock.
    """
    watch, caller = _watch.get(), package_of(sys._getframe(1).f_globals)
    if watch is not None and seconds > 0 and caller not in sys.stdlib_module_names:
        watch.error = RuntimeError(
            "time.sleep takes no virtual time, so a simulated program cannot call it. Write "
            f"`await app.sleep({float(seconds) * 1_000:g})`, which counts milliseconds"
        )
        raise watch.error
    REAL_SLEEP(seconds)


class SleepWatch:
    """A context manager for each step of one program.

    It leaves a mock in place, even one that the program has set. `Patches` would remove that one.
    """

    def __init__(self, program: Any) -> None:
        while isinstance(program, partial):
            program = program.func
        own = _names_in(getattr(unwrap(program), "__globals__", {}))
        self._names = [(vars(time), "sleep"), *own, *_users_names(len(sys.modules))]
        self.error: RuntimeError | None = None

    def __enter__(self) -> None:
        self._token = _watch.set(self)
        self._replace(REAL_SLEEP, sleep)

    def __exit__(self, *_: object) -> None:
        self._replace(sleep, REAL_SLEEP)
        _watch.reset(self._token)
        del self._token

    def _replace(self, old: object, new: object) -> None:
        for variables, name in self._names:
            if variables.get(name) is old:
                variables[name] = new


def _names_in(variables: dict[str, Any]) -> list[Name]:
    """The names from `from time import sleep`."""
    return [(variables, name) for name, value in [*variables.items()] if value is REAL_SLEEP]


@lru_cache(maxsize=1)
def _users_names(module_count: int) -> list[Name]:
    """The argument makes this look again after an import."""
    return [name for variables in users_modules() for name in _names_in(variables)]
