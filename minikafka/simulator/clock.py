"""Virtual time: a heap of future events, and the loop that runs them in order.

      heap:  (time, number, action, message, cause)
             pop the earliest ─► run its action ─► the action pushes later entries

An action is a machine's `deliver` with an incoming message, its `due` when its node has asked for a
poll, or a call that the program has scheduled. `cause` is the id of an earlier event in the trace.

Nothing happens between two entries, so virtual time jumps from one to the next, and an hour of
waiting costs nothing. Entries with equal times run in the order in which they were pushed.
"""

from __future__ import annotations

import gc
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from heapq import heappop, heappush
from typing import Any

from minikafka.node import MS, NEVER
from minikafka.simulator.arrivals import Arrivals
from minikafka.simulator.event_limit import counted, events_left
from minikafka.simulator.interrupts import Interrupt
from minikafka.simulator.programs.loop_guard import Deadlock
from minikafka.trace import NO_CAUSE, Trace, warn_caller

SCHEDULED_CALL = object()
"""Takes the place of the message in a heap entry for a scheduled call."""

LONG_WAIT_US = 3_600_000 * MS
LONG_WAIT = "this call has waited for a virtual hour, and may never end; give it a timeout_ms"


class Clock:
    """The simulator's time and its future events. It knows nothing about Kafka or networks."""

    def __init__(self, trace: Trace | None) -> None:
        self.now = 0
        self.trace = trace
        self._heap: list[tuple[int, int, Callable[..., object], Any, int]] = []
        self._pushed = 0  # it numbers the entries
        self._delivered = 0  # the messages that have arrived
        self._fired = 0  # the timers that have fired, including scheduled calls
        self._called_at = 0  # when the latest scheduled call began
        self._is_advancing = False  # whether `_run_to` is in progress
        self._arriving: Arrivals | None = None  # set while the code of one of its users runs
        self._is_interrupted = False
        """Whether Ctrl-C has left an event half done. Time cannot advance after that."""

    def _push(self, time: int, action: Callable[..., object], message: Any, cause: int) -> None:
        """Schedule `action` for the virtual `time` in µs."""
        self._pushed += 1
        heappush(self._heap, (time, self._pushed, action, message, cause))

    def _push_call(self, time: int, call: Callable[[], object]) -> None:
        self._push(time, call, SCHEDULED_CALL, NO_CAUSE)

    def _has_plans(self) -> bool:
        """Whether a scheduled call or a late message may still change something."""
        soon = self.now + 60_000 * MS
        return any(
            message is SCHEDULED_CALL or (message is not None and at > soon)
            for at, _, _, message, _ in self._heap
        )

    def _watching_sleep(self, function: object = None) -> AbstractContextManager[None]:
        """A block for the user's code, in which a simulator takes care of `time.sleep`."""
        return nullcontext()

    def _run_to(self, deadline: int, done: Callable[[], bool] | None) -> bool:
        """Run the events until `done()` is true. Returns False if the deadline comes first."""
        if events_left.get() is not None:
            done = counted(done or (lambda: False))  # the loop calls it before each event
        heap, trace = self._heap, self.trace
        if arriving := self._arriving:
            arriving.leave()
        was_advancing, self._is_advancing = self._is_advancing, True
        limit = self.now + LONG_WAIT_US if deadline == NEVER else deadline
        interrupt = Interrupt(self)
        sleep_watch = None  # from the first scheduled call on
        collecting = gc.isenabled()
        gc.disable()  # the trace slows down every collection, and nothing here is garbage
        try:
            while done is None or not done():
                if interrupt.is_pending:
                    interrupt.deliver()
                if not heap or heap[0][0] > limit:
                    if deadline != NEVER:
                        self.now = max(self.now, deadline)  # a blocking call may have passed it
                        if trace is not None:
                            trace.now = self.now
                        return False
                    if not heap or heap[0][0] > NEVER:
                        raise Deadlock(f"no more events are scheduled at {self.now / MS:g} ms")
                    limit = NEVER
                    warn_caller(LONG_WAIT)
                self.now, _, action, message, cause = heappop(heap)
                if trace is not None:
                    trace.now = self.now
                    trace.cause = NO_CAUSE
                if message is None:
                    action()
                elif message is SCHEDULED_CALL:
                    self._fired += 1
                    self._called_at = self.now
                    if sleep_watch is None:
                        sleep_watch = self._watching_sleep(action)
                        sleep_watch.__enter__()
                    action()
                else:
                    action(message, cause)
            return True
        finally:
            if sleep_watch is not None:
                sleep_watch.__exit__(None, None, None)
            if arriving:
                arriving.enter()
            self._is_advancing = was_advancing
            if collecting:
                gc.enable()
            interrupt.release()
