"""What a process remembers of an exception that has ended its program, or a part of it.

It does not keep the exception itself, because a traceback keeps all of the program's variables.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterator
from itertools import dropwhile
from traceback import walk_stack, walk_tb
from types import FrameType

from minikafka.simulator.programs.source_lines import line_of_error, summary
from minikafka.support.origins import SCRIPT_MARK, is_users, package_of

FENCING = re.compile(
    "CommitFailed|Rebalance_?In_?Progress|Illegal_?Generation|Unknown_?Member_?Id|Member_?Epoch"
    "|Fenced_?Instance|Unreleased_?Instance|not assigned|No current assignment"
    "|Producer_?Fenced|Invalid_?Producer_?(Epoch|Id)|Invalid_?Txn_?State|Concurrent_?Transactions",
    re.IGNORECASE,
)
"""The errors of fencing and of rebalances. kafka-python may quote one in a plain KafkaError."""
ASKING_US = 200_000
"""How long a program may take to ask for a result. `App.until` looks every 100 ms."""
CLIENT_LIBRARIES = "kafka", "aiokafka"


class Death:
    """`kind` is "program", "main thread", "thread", "task", "job", "child" or "callback"."""

    def __init__(self, time: int, kind: str, error: BaseException) -> None:
        self.time = time
        self.kind = kind
        self.summary = summary(error)
        self.line = line_of_error(error)
        self.is_kafka_error = is_kafka_error(error)
        self.is_fencing = self.is_kafka_error and any(
            FENCING.search(summary(each)) for each in _chain(error)
        )
        is_exit = not (isinstance(error, Exception) or is_pytest_failure(error))
        if hidden := _hidden_by(error):
            error = hidden
            self.summary += f", after {summary(error)}"
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        self.is_assertion = is_pytest_failure(error) or isinstance(error, AssertionError)
        self.is_from_story = _is_from_story(error.__cause__ or error)
        frames = [frame for frame, _ in walk_tb((error.__cause__ or error).__traceback__)]
        self.is_from_library = not (frames and is_users(frames[-1].f_globals))
        self.is_own_bug = not (is_exit or self.is_kafka_error or _is_from_a_client(frames))
        self.is_expected = False  # see failures.py
        self.is_unhandled: Callable[[], bool] = lambda: True
        """A task, a job or a child keeps its error, so the program may still ask for it."""

    def __repr__(self) -> str:
        return f"{self.summary}, at {self.line}" if self.line else self.summary

    def was_ignored_until(self, time: int) -> bool:
        """Whether the program has had the time to ask for this error."""
        return time >= self.time + ASKING_US

    def subject(self, program: str) -> str:
        """Such as "a task of the program billing-1"."""
        if self.kind == "program":
            return f"the program {program}"
        return (
            f"{'the' if self.kind == 'main thread' else 'a'} {self.kind} of the program {program}"
        )


def _chain(error: BaseException | None) -> Iterator[BaseException]:
    """An error, and then the earlier ones that have led to it."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


def _hidden_by(error: BaseException | None) -> BaseException | None:
    """The error before an exit, or before a CancelledError such as aiokafka's `stop` can raise."""
    if type(error).__name__ == "CancelledError":
        return next((each for each in _chain(error) if type(each) is not type(error)), None)
    return error.__context__ if isinstance(error, SystemExit) else None


def is_in_users_code(error: BaseException) -> bool:
    """False for an error that has stayed inside a library, such as a client's own task."""
    return any(is_users(frame.f_globals) for frame, _ in walk_tb(error.__traceback__))


def _is_from_a_client(frames: list[FrameType]) -> bool:
    """Whether kafka-python or aiokafka has failed, as they do if a signal handler closes them."""
    packages = (package_of(frame.f_globals) for frame in reversed(frames))
    others = (it for it in packages if it != "minikafka" and it not in sys.stdlib_module_names)
    return next(others, "") in CLIENT_LIBRARIES


def is_called_by_user() -> bool:
    """Whether the user's code has called the simulator's current function, perhaps via Python's."""
    frames = (frame.f_globals for frame, _ in walk_stack(sys._getframe()))
    outside = dropwhile(lambda each: package_of(each) == "minikafka", frames)
    callers = dropwhile(lambda each: package_of(each) in sys.stdlib_module_names, outside)
    return is_users(next(callers, {}))


def _is_from_story(error: BaseException) -> bool:
    """Whether a mock, or the user's code outside of any script, has raised an error."""
    for frame, _ in reversed([*walk_tb(error.__traceback__)]):
        if is_users(frame.f_globals) or package_of(frame.f_globals) == "unittest":
            return SCRIPT_MARK not in frame.f_globals
    return False


def is_kafka_error(error: BaseException | None) -> bool:
    """Whether this is any client's KafkaError, or the result of one. Faults can cause those."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_kafka_error, error.exceptions))
    if any(kind.__name__ == "KafkaError" for kind in type(error).__mro__):
        return True
    if handled := _hidden_by(error):
        return is_kafka_error(handled) or is_kafka_error(handled.__context__)
    if error is None or isinstance(error, AssertionError) or error.__cause__ is error:
        return False
    return is_kafka_error(error.__cause__)


def is_pytest_failure(error: BaseException) -> bool:
    """Whether `pytest.fail` or `pytest.raises` has raised this. pytest may not be installed."""
    return type(error).__name__ == "Failed" and not isinstance(error, Exception)
