"""Threads that wait until a node has reached some state. They look again after each of its turns.

Each wait has its own plain lock, because an interrupt can make a `Condition` lose the driver's.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from minikafka.engine.runtime.interrupts import holding
from minikafka.engine.runtime.system import LONGEST_WAIT_S, monotonic

INHERITED_WAIT_S = 0.002


class Waiters:
    """`lock` is the driver's, which guards the node and `waiting`."""

    def __init__(self, lock: threading.RLock) -> None:
        self._lock = lock
        self._inherited = threading.Condition(lock)
        self.waiting: list[Any] = []
        """Objects whose `release` is called after the next turn."""

    def wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        """Block until `done()`, which is called with the lock. Returns False after the timeout."""
        deadline = None if timeout_ms is None else monotonic() + timeout_ms / 1000

        def is_done() -> bool:
            self.waiting.append(waiter)  # first, because a signal handler may run a turn
            return done()

        while True:
            waiter = threading.Lock()
            waiter.acquire()
            if holding(self._lock, is_done):
                return True
            if deadline is None:
                self._sleep(waiter, LONGEST_WAIT_S)
            elif (left_s := deadline - monotonic()) > 0:
                self._sleep(waiter, left_s if left_s < LONGEST_WAIT_S else LONGEST_WAIT_S)
            else:
                return False

    def _sleep(self, waiter: threading.Lock, timeout_s: float) -> None:
        """A signal handler may have inherited the driver's lock from the call that it interrupted.

        It must give that lock up while it sleeps. A condition does that, but nobody notifies it.
        """
        if self._holds_lock():
            self._inherited.wait(min(timeout_s, INHERITED_WAIT_S))
        else:
            waiter.acquire(True, timeout_s)

    def _holds_lock(self) -> bool:
        try:
            self._inherited.notify(0)  # this wakes nobody, but only the lock's owner may call it
        except RuntimeError:
            return False
        return True

    def wake(self) -> None:
        while self.waiting:
            self.waiting.pop().release()
