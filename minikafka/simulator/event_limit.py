"""A limit on the events of all simulations in a block of code, such as the check of an exercise.

    with budget(100_000):
        story()                 # raises OverBudget at the same event on every machine

A limit on virtual time is not enough: a timer of 1 µs fires a million times in one virtual second.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import wraps
from typing import Any

events_left: ContextVar[Iterator[int] | None] = ContextVar("events_left", default=None)


class OverBudget(BaseException):
    """Not an Exception, because a program that retries after errors would never end."""


@contextmanager
def budget(events: int) -> Iterator[None]:
    token = events_left.set(iter(range(events, 0, -1)))
    try:
        yield
    finally:
        events_left.reset(token)


def spend() -> None:
    """Count one event against the budget, if there is one."""
    if (left := events_left.get()) is not None and not next(left, 0):
        raise OverBudget


def counted(function: Callable[..., Any]) -> Callable[..., Any]:
    """The same function, but each call within a budget counts as an event."""

    @wraps(function)
    def call(*values: Any, **named: Any) -> Any:
        spend()
        return function(*values, **named)

    return call
