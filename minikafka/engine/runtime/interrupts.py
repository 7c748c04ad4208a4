"""Defers signal handlers until a client's state machine is in a consistent state.

Python runs a signal handler in the main thread, between two steps of the program. The handler may
raise an exception (Ctrl-C, `sys.exit()`), or call the client that it has interrupted (`close()`). A
node cannot recover from a half-finished turn, so while the main thread changes a node
(`Host.entered`), a signal is only recorded. Its handler runs right afterwards.

Replacing and restoring a handler takes longer than a whole `Producer.send`. A record that fits in
an open batch is therefore appended without this protection, in a step that a handler cannot divide
(`BatchBuilder.append`).

Deferring undoes `signal.siginterrupt(…, False)` and `faulthandler.register` for a signal that also
has a Python handler.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # the `signal` module is ten times slower
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any

_NAMES = "SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGALRM", "SIGUSR1", "SIGUSR2", "SIGBREAK"
SIGNALS = [getattr(_signal, name) for name in _NAMES if hasattr(_signal, name)]
"""The signals that end a program or give it orders. Each system has only some of them."""


class Interrupts:
    """Defers signals between `hold` and `release`. For nested use, create another instance."""

    __slots__ = ("_handlers", "_missed")

    def __init__(self) -> None:
        self._handlers: dict[int, Callable[[int, FrameType | None], Any]] = {}  # the program's
        self._missed: dict[int, FrameType | None] = {}

    def hold(self) -> None:
        """Call `release` even if this raises: a handler that is not yet replaced can still run."""
        if threading.get_ident() == threading.main_thread().ident:
            for number in SIGNALS:
                handler = _signal.getsignal(number)
                if callable(handler):  # neither SIG_IGN nor SIG_DFL
                    self._handlers[number] = handler
                    _signal.signal(number, self._record)

    def release(self) -> None:
        """Raises whatever the program's handlers raise, usually KeyboardInterrupt."""
        try:
            for number, handler in self._handlers.items():
                if _signal.getsignal(number) == self._record:
                    _signal.signal(number, handler)
            while self._missed:
                number = next(iter(self._missed))
                self._handlers[number](number, self._missed.pop(number))
        except BaseException:
            self.release()  # one handler has raised, but the others must still be restored and run
            raise

    def _record(self, number: int, frame: FrameType | None) -> None:
        self._missed[number] = frame


def holding[T](lock: Any, function: Callable[[], T]) -> T:
    """Call a function with a lock. On Python 3.14, Ctrl-C can make `with` alone keep the lock."""
    depth = lock._recursion_count()
    try:
        with lock:
            return function()
    except BaseException:
        if lock._recursion_count() > depth:
            lock.release()
        raise
