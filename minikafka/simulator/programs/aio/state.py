"""The state of one start of an asyncio program or a script, apart from its event loops.

A script can have an event loop in each of its threads. Each loop has its own callbacks and timers
(loop.py). Everything that a real process has only once is here: the clock, the signal handlers,
and whether the process must end.

A program can end in three ways before it returns:

      a kill at a step     `survives_step` sets `is_struck`, and the node kills the process
      `sys.exit`           the SystemExit becomes `fatal`, and the process ends with it
      a forbidden call     `refuse` makes a NotSimulated error `fatal`

These are fields and not just exceptions, because the program's own code could catch an exception.
The loops check them after each callback.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from itertools import count
from random import Random
from typing import Any, NamedTuple, NoReturn
from weakref import WeakSet, ref

from minikafka.simulator.programs.deaths import Death, is_in_users_code
from minikafka.simulator.programs.source_lines import summary

FAKE = "replace other services with objects in memory"
"""The advice in most refusals."""


class NotSimulated(RuntimeError):
    """The program has tried to leave the simulator. That ends it, even if it catches this."""


class Buffered(NamedTuple):
    """A record that kafka-python or aiokafka has taken."""

    record: tuple[str, int, bytes | None, bytes | None]  # its topic, partition, key and value
    has_outcome: Callable[[], bool]


class ProgramState:
    """What all of a program's event loops and threads share."""

    def __init__(self, now: int, random: Random) -> None:
        self.now = now
        """In microseconds. A blocking sleep moves it ahead of the simulator's time."""
        self.random = random
        self.numbers = count()
        """Numbers the futures, timers and sockets, so that their order is the same in each run."""

        # These two are set only during a turn. A killed program is kept forever (process.py), and
        # a lasting reference to its run would keep the whole simulator in memory.
        self.run: Any = None  # the `_Run` of process.py
        self.wall_clock: Any = None  # time-machine's, for `datetime.now`

        # How the program ends.
        self.is_struck = False
        self.fatal: NotSimulated | SystemExit | None = None
        self.has_ended = False
        self.coroutines: WeakSet[Any] = WeakSet()  # of all its tasks, which must end with it
        self.signal_handlers: dict[int, Any] = {}

        # What a search or a sweep reports.
        self.deaths: list[Death] = []  # the errors that have ended a task, a thread or the like
        self.has_threads = False  # whether it has given work to an executor
        self.fetch_count = 0  # of the responses that have brought records
        self.sends: dict[object, deque[int]] = {}
        """When aiokafka got each record that has not been sent yet, by the record's contents."""
        self.buffered: deque[Buffered] = deque()
        """The records that its producers have taken. Those with an outcome leave in order."""

        # Only a script sets these (scripts/main.py).
        self.sleep: Callable[[float], None] | None = None  # suspends only the calling thread
        self.interrupt: Callable[[Any], None] | None = None  # runs a handler in the main thread
        self.drivers: set[str] = set()  # the database drivers that may connect

    def time(self) -> float:
        return self.now / 1e6

    def set_clocks(self, now: int) -> None:
        self.now = now
        self.wall_clock.move_to(self.time())

    def may_continue(self) -> bool:
        """False once the program must end, or a fake module has paused or killed its process."""
        is_running = self.run is not None and self.run.state == "running"
        return is_running and not (self.is_struck or self.fatal)

    def survives_step(self, coroutine: Any) -> bool:
        """Count a step, a point at which a kill can happen. False if the program must die here."""
        if self.run is not None and not self.run.survives_step(coroutine):
            self.is_struck = True
        return not self.is_struck

    def fail(self, error: NotSimulated | SystemExit) -> None:
        """End the program after the current callback. The first error is the one to report."""
        self.fatal = self.fatal or error

    def refuse(self, attempt: str, advice: str) -> NoReturn:
        error = NotSimulated(f"a simulated program cannot {attempt}; {advice}")
        self.fail(error)
        raise error

    def note_buffered(self, place: Any, parts: list[Any], has_outcome: Callable[[], bool]) -> None:
        """Remember a record until it has an outcome. `parts` are its key and its value."""
        while self.buffered and self.buffered[0].has_outcome():
            self.buffered.popleft()
        key, value = (None if each is None else bytes(each) for each in parts)
        self.buffered.append(Buffered((place.topic, place.partition, key, value), has_outcome))

    def note_death(
        self, kind: str, error: BaseException, future: Any = None, *, is_users: bool = False
    ) -> Death:
        """Remember an error in the user's code, or in work that `is_users`. `future` holds it."""
        death = Death(self.now, kind, error)
        if not self.has_ended and (is_users or is_in_users_code(error)):
            self.deaths.append(death)
            if self.run is not None:
                self.run.note_failure(error, death)
        if future is not None:
            watch_retrieval(death, future)
        return death

    def forget_death(self, error: BaseException) -> None:
        """The script has received this error from its task or job, and has handled it."""
        for death in self.deaths[-1:]:
            if death.kind in ("task", "job") and death.summary == summary(error):
                self.deaths.pop().is_unhandled = lambda: False


def watch_retrieval(death: Death, future: Any) -> None:
    """Count a future's error as unhandled until the program retrieves it.

    If the future is freed before that, asyncio reports it to `Loop.call_exception_handler`.
    """
    weak = ref(future)
    death.is_unhandled = lambda: getattr(weak(), "_log_traceback", False)
    future.death = death
