"""Keeps the listeners' threads and the user's code apart, so that the user needs no lock.

      a listener's thread   ▕█ events █▏          ▕█▏              ▕█▏       ▕█▏
      the user's thread                 ▕█ kill █▏   ▕█ a view ███▏   ▕ run waits … ▏

Every call that reads or changes a listening simulator holds one lock, except while it waits. The
lock is shared by the whole process, because a widget cannot tell which simulator it will read.
Nobody takes it while nothing listens.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial, wraps
from typing import Any, Protocol, cast

from minikafka.engine.runtime.interrupts import holding
from minikafka.simulator.interrupts import Interrupt

LOCK: Any = threading.RLock()
_QUEUE = threading.RLock()  # the garbage collector may close a widget while a thread queues
listeners: list[Any] = []
"""Those that are open."""


class Simulator(Protocol):
    """What this file needs of simulator.py, which imports it."""

    @property
    def _listener(self) -> object: ...


def is_listening(sim: Simulator) -> bool:
    """Whether this simulator has an open listener."""
    return sim._listener in listeners


def is_beside(sim: Any) -> bool:
    """Whether a listener may run this simulator's events while the caller continues."""
    return sim._listener is not None and not LOCK._is_owned()


def wait_for_turn() -> None:
    """Python's locks are not fair, so a thread that calls in a loop would starve the others."""
    holding(_QUEUE, partial(holding, LOCK, lambda: None))


@contextmanager
def unlocked() -> Iterator[None]:
    """A listener's thread waits for its sockets in this block, and then for its turn."""
    state = LOCK._release_save() if LOCK._is_owned() else None
    try:
        yield
    finally:
        wait_for_turn()
        if state is not None:
            LOCK._acquire_restore(state)


def exclusively[T](function: Callable[..., T], /, *arguments: Any, **keywords: Any) -> T:
    """Call a function at the present time, while no event runs."""
    if not listeners or LOCK._is_owned():
        return function(*arguments, **keywords)

    def call() -> T:
        try:
            for listener in listeners:
                listener._set_clock()
            return function(*arguments, **keywords)
        finally:
            for listener in listeners:
                listener._wake()

    wait_for_turn()
    return holding(LOCK, call)


def exclusive[F: Callable[..., Any]](function: F) -> F:
    """`exclusively`, as a decorator."""

    @wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        return exclusively(function, *arguments, **keywords)

    return cast(F, call)


def locked[F: Callable[..., Any]](method: F) -> F:
    """`exclusive` for a method that changes a simulator, but only while that simulator listens.

    Otherwise a long run of another simulator would stop the listening one. The method's first
    argument is the simulator, or has it in `_sim`.
    """

    @wraps(method)
    def call(self: Any, /, *arguments: Any, **keywords: Any) -> Any:
        if listeners and is_listening(getattr(self, "_sim", self)):
            return exclusively(method, self, *arguments, **keywords)
        return method(self, *arguments, **keywords)

    return cast(F, call)


class Hold:
    """The same access between `Host._acquire` and `_release`, which no `with` block can span.

    Ctrl-C waits until `release`, because it could otherwise leave the lock taken forever.
    """

    def __init__(self, sim: Any) -> None:
        self._interrupt = Interrupt(sim)
        self._listener = sim._listener if is_beside(sim) else None
        try:
            if self._listener:
                wait_for_turn()
            LOCK.acquire()
        except BaseException:  # a second Ctrl-C
            self._interrupt.release()
            raise
        if self._listener:
            self._listener._set_clock()

    def release(self) -> None:
        if self._listener:
            self._listener._wake()
        LOCK.release()
        self._interrupt.release()


def refuse_beside_listener() -> None:
    if listeners:
        raise RuntimeError(
            "mk.script and mk.asyncio_program replace the clock and the sockets of this whole "
            "process, so they cannot run while a simulator listens. Start your program as a real "
            f"process that connects to {listeners[-1].bootstrap_servers}, or close the listener"
        )
