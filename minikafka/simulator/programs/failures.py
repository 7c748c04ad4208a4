"""An exception that the user's code does not handle fails the run.

The call that advances time raises it, so that a plain test fails too:

      an exception in                        is raised
      a program, a thread or a callback      at once
      a task, a job or a child               when a call returns or the program ends, unless the
                                             program has asked for that result by then
      a KafkaError after a fault             when a call times out, unless a restart has followed

A supervisor handles an exception by restarting the program, until it gives up. `Simulator.expect`
exempts a kind of exception. So does a shutdown, which can make any call of a library fail.

A search, a sweep and a theatre go on to the story's end instead, and then read each process's
`_deaths` (lab/experiments/findings/exceptions.py).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Protocol

from minikafka.simulator.programs.deaths import Death, is_pytest_failure
from minikafka.trace import NO_CAUSE

HELD = "task", "job", "child", "main thread"
"""These keep their exception, for the program to ask for it or to end with it."""

type Kinds = tuple[type[BaseException], ...]


class Simulator(Protocol):
    """What this file needs of simulator.py, which imports it."""

    now: int
    _first_fault_at: int
    _is_advancing: bool

    @property
    def _listener(self) -> object: ...

    def _push(
        self, time: int, action: Callable[..., object], message: None, cause: int
    ) -> None: ...


class Run(Protocol):
    """One run of a process (process.py)."""

    name: str
    state: str
    ended_at: int
    is_stopped: bool
    is_restarting: bool

    @property
    def is_latest(self) -> bool: ...


class _Failure(NamedTuple):
    error: BaseException
    death: Death | None = None  # with `run`, if it has happened in a process
    run: Run | None = None


class Failures:
    """The exceptions of one simulator that may yet fail its run."""

    def __init__(self, sim: Simulator) -> None:
        self.is_judged = False
        """Whether somebody reads the programs' exceptions after the run."""
        self.open: list[_Failure] = []
        self._sim = sim
        self._expected: list[tuple[Kinds, list[BaseException]]] = []

    def expect(self, kinds: Kinds) -> list[BaseException]:
        self._expected.append((kinds, []))
        return self._expected[-1][1]

    def _is_expected(self, error: BaseException) -> bool:
        lists = [errors for kinds, errors in self._expected if isinstance(error, kinds)]
        for errors in lists:
            if error not in errors[-1:]:  # a task's error can go on to end its program
                errors.append(error)
        return bool(lists)

    def add_from_process(self, error: BaseException, death: Death, run: Run) -> None:
        is_from_shutdown = run.is_stopped and not death.is_own_bug
        death.is_expected = is_from_shutdown or self._is_expected(error)
        if not (death.is_expected or self.is_judged):
            self._add(_Failure(error, death, run))

    def add_from_callback(self, error: BaseException) -> None:
        """The callback of a client outside any process is a part of the story itself."""
        if not self._is_expected(error):
            self._add(_Failure(error))
            if not (self._sim._is_advancing or self._sim._listener):  # its record was done already
                self.raise_due()

    def add_mistake(self, error: Exception) -> None:
        """The run cannot be what the test describes, so nothing excuses this error."""
        self._add(_Failure(error))

    def _add(self, failure: _Failure) -> None:
        self.open.append(failure)
        self._sim._push(self._sim.now, self.raise_due, None, NO_CAUSE)

    def raise_due(self, *, is_timeout: bool = False) -> None:
        """Raise the earliest exception that fails the run by now. Each is raised only once."""
        self.open = [each for each in self.open if not self._is_handled(each)]
        for error, death, run in self.open:
            if death is None or run is None or self._is_due(death, run, is_timeout):
                self.open = [each for each in self.open if each.error is not error]
                raise _for_the_test(error, death.subject(run.name) if death and run else "")

    def _is_handled(self, failure: _Failure) -> bool:
        _, death, run = failure
        if death is None or run is None:
            return False
        if death.kind in HELD:
            if run.state == "killed" and not death.was_ignored_until(run.ended_at):
                return True
            if not death.is_unhandled() or run.state == "failed":
                return True
        if death.kind == "program" and run.is_restarting:
            return True
        return self._may_follow_a_fault(death) and not run.is_latest

    def _is_due(self, death: Death, run: Run, is_timeout: bool) -> bool:
        if death.kind in HELD:
            is_ignored = death.was_ignored_until(self._sim.now)
            return run.state == "ended" or is_ignored or (is_timeout and death.is_assertion)
        return is_timeout or not self._may_follow_a_fault(death)

    def _may_follow_a_fault(self, death: Death) -> bool:
        return death.is_kafka_error and self._sim._first_fault_at <= death.time


def _for_the_test(error: BaseException, subject: str) -> BaseException:
    """A program's SystemExit or CancelledError must not end the user's own process."""
    kind = type(error).__name__
    if not (isinstance(error, Exception) or is_pytest_failure(error)):
        cause, error = error, RuntimeError(f"the simulated code has ended with {error!r}")
        error.__cause__ = cause
    if subject:
        error.add_note(f"This is from {subject}. If that is intended, call sim.expect({kind}).")
    return error
