"""Defers Ctrl-C until a client's state machine is in a consistent state.

Python can raise KeyboardInterrupt between any two steps of the main thread. A node cannot recover
from a half-finished turn, so while the main thread changes a node (`Host.entered`), the signal is
merely recorded. It is handled right afterwards.
"""

from __future__ import annotations

import threading

# The `signal` module's functions take ten times as long.
from _signal import SIGINT, getsignal, signal  # type: ignore[import-not-found]
from collections.abc import Callable
from types import FrameType
from typing import Any


class Interrupts:
    """Defers SIGINT between `hold` and `release`. The calls may be nested."""

    __slots__ = ("_held", "_missed")

    def __init__(self) -> None:
        self._held: list[Callable[[int, FrameType | None], Any]] = []  # the program's handlers
        self._missed = False

    def hold(self) -> None:
        if threading.get_ident() != threading.main_thread().ident:
            return
        handler = getsignal(SIGINT)
        if callable(handler):  # neither SIG_IGN nor SIG_DFL
            if not self._held:
                self._missed = False
            self._held.append(handler)
            signal(SIGINT, self._record)

    def release(self) -> None:
        """Raises whatever the program's handler raises, usually KeyboardInterrupt."""
        if not self._held or threading.get_ident() != threading.main_thread().ident:
            return
        handler = self._held.pop()
        signal(SIGINT, handler)
        if self._missed and not self._held:
            self._missed = False
            handler(SIGINT, None)

    def _record(self, number: int, frame: FrameType | None) -> None:
        self._missed = True
