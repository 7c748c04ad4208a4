"""Keeps `time.sleep` from taking real time instead of virtual time.

      in a story or a scheduled function     it is `sim.run`
      in a program or a delivery callback    it is an error, because neither may block

In a script or an asyncio program, it suspends only that program (programs/aio/environment.py).
"""

from __future__ import annotations

import sys
import time
from contextvars import ContextVar
from functools import lru_cache, partial
from inspect import unwrap
from typing import Any, Protocol
from weakref import ref

from minikafka.simulator.programs.failures import Failures
from minikafka.support.origins import package_of, users_modules, variables_of

Name = tuple[dict[str, Any], str]

REAL_SLEEP = time.sleep
IN_PROGRAM = (
    "time.sleep takes no virtual time, so a simulated program cannot call it. Write "
    "`await app.sleep({ms:g})`, which counts milliseconds"
)
IN_CALLBACK = (
    "time.sleep takes no virtual time, so a callback cannot call it. "
    "To do something later, call `sim.call_later({ms:g}, function)`"
)
OVERLAP = (
    "time.sleep in this scheduled function would hold up another one that is sleeping. Write both "
    "as programs, or continue with `sim.call_later({ms:g}, function)`"
)
current_watch: ContextVar[SleepWatch | None] = ContextVar("current_watch", default=None)


class Simulator(Protocol):
    """What this file needs of simulator.py, which imports it."""

    _failures: Failures
    _is_advancing: bool
    _is_sleeping_in_call: bool

    def run(self, ms: float) -> None: ...


def sleep(seconds: float, /) -> None:
    """Replaces `time.sleep` while simulated code runs. Anywhere else, it only sleeps.

    It also sleeps for the standard library and for minikafka, which wait in this way for a real
    process or lock.
    """
    watch, caller = current_watch.get(), package_of(sys._getframe(1).f_globals)
    if watch is None or seconds <= 0 or caller in sys.stdlib_module_names or caller == "minikafka":
        REAL_SLEEP(seconds)
    else:
        watch.sleep(float(seconds) * 1_000)


class SleepWatch:
    """A context manager around simulated code. `refusal` is the error's text, if it may not block.

    It leaves a mock in place, even one that the code has set. `Patches` would remove that one.
    """

    def __init__(self, sim: Simulator, function: object = None, refusal: str = "") -> None:
        while isinstance(function, partial):
            function = function.func
        self.sim = ref(sim)  # a killed program's tasks keep their context for ever
        self.refusal = refusal
        # In a worker, the function's variables are in no module.
        own = getattr(unwrap(function) if callable(function) else None, "__globals__", None)
        own = variables_of(sys.modules.get("__main__")) if own is None else own
        self._names = [(vars(time), "sleep"), *_names_in(own), *_users_names(len(sys.modules))]

    def sleep(self, ms: float) -> None:
        sim = self.sim()
        assert sim is not None
        if refusal := self.refusal or (sim._is_sleeping_in_call and OVERLAP):
            error = RuntimeError(refusal.format(ms=ms))
            sim._failures.add_mistake(error)  # the code may catch it
            raise error
        sim._is_sleeping_in_call = sim._is_advancing
        try:
            sim.run(ms)
        finally:
            sim._is_sleeping_in_call = False

    def __enter__(self) -> None:
        self._token = current_watch.set(self)
        self._replaced = _replace(self._names, REAL_SLEEP, sleep)

    def __exit__(self, *_: object) -> None:
        current_watch.reset(self._token)
        del self._token
        _replace(self._replaced if current_watch.get() else self._names, sleep, REAL_SLEEP)


def _replace(names: list[Name], old: object, new: object) -> list[Name]:
    """Returns the names that it has changed."""
    found = [(variables, name) for variables, name in names if variables.get(name) is old]
    for variables, name in found:
        variables[name] = new
    return found


def _names_in(variables: dict[str, Any]) -> list[Name]:
    """The names from `from time import sleep`."""
    items = [*variables.items()]
    return [(variables, name) for name, value in items if value is REAL_SLEEP or value is sleep]


@lru_cache(maxsize=1)
def _users_names(module_count: int) -> list[Name]:
    """The argument makes this look again after an import."""
    return [name for variables in users_modules() for name in _names_in(variables)]
