"""Keeps Ctrl-C, and Jupyter's stop button, from breaking a simulation.

      event ── event ── ev│ent ──► KeyboardInterrupt            the simulator can continue
                        Ctrl-C
      event ── endless lo│op ···│──► KeyboardInterrupt          the simulator is `is_interrupted`
                       Ctrl-C  Ctrl-C

Python raises KeyboardInterrupt at any line, and a node cannot recover from half a turn. So the
first interrupt waits for the end of the event. A second one does not, as the event may never end.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # the `signal` module is ten times slower
from contextlib import suppress
from types import FrameType
from typing import Any

from minikafka.engine.runtime.interrupts import SIGNALS

INTERRUPTED = "this simulator was interrupted in the middle of an event; create a new one"


class Interrupt:
    """The handler of SIGINT while a simulator runs, until `release`.

    A scheduled call that blocks is one event, so only the outermost run has a handler.
    """

    def __init__(self, sim: Any) -> None:
        self.is_pending = False
        self._sim, self._handler = sim, _signal.getsignal(_signal.SIGINT)
        if callable(self._handler) and type(self._handler) is not Interrupt:
            with suppress(ValueError):  # only the main thread gets signals
                _signal.signal(_signal.SIGINT, self)

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if self._sim is None:  # somebody has kept this handler
            self._handler(number, frame)
        elif not self.is_pending:
            self.is_pending = True
        else:
            self._sim._is_interrupted = True
            self.deliver()
            self._sim._is_interrupted = False  # the user's handler has not raised

    def deliver(self) -> None:
        """Call the user's handler, which usually raises KeyboardInterrupt."""
        self.is_pending = False
        self._handler(_signal.SIGINT, None)

    def release(self) -> None:
        if _signal.getsignal(_signal.SIGINT) is self:
            _signal.signal(_signal.SIGINT, self._handler)
        self._sim = None  # only now, or Ctrl-C would raise at once, and leave this handler in place
        if self.is_pending:
            self.deliver()


def signal_handlers() -> list[Any]:
    return [*map(_signal.getsignal, SIGNALS)]


def restore_signal_handlers(handlers: list[Any]) -> None:
    """Remove the handlers that a simulated program has set in the user's process."""
    if signal_handlers() != handlers:
        with suppress(ValueError, TypeError):  # another thread has set them, or C code
            for number, handler in zip(SIGNALS, handlers, strict=True):
                _signal.signal(number, handler)
