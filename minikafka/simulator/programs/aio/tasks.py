"""The futures and tasks of a simulated program. They differ from asyncio's in two ways.

They are hashed by their order of creation. asyncio keeps futures in sets, for example in `wait`,
and a hash from a memory address would order those sets differently in each run.

They have *steps*. A program's code takes no virtual time, so a kill at some time could never
separate two of its lines. A kill therefore counts the points at which a task stops or continues:

      bill(record)
      await consumer.commit()      a step when it begins to wait, and another when it continues
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from minikafka.simulator.programs.aio.state import ProgramState


class _Numbered:
    def __init__(self, *arguments: Any, loop: Any, **options: Any) -> None:
        self._number: int = next(loop.program.numbers)
        super().__init__(*arguments, loop=loop, **options)  # type: ignore[call-arg]

    def __hash__(self) -> int:
        return self._number


class Future(_Numbered, asyncio.Future[Any]):
    pass


class Task(_Numbered, asyncio.Task[Any]):
    pass


class Stepped(Coroutine[Any, Any, Any]):
    """Wraps a task's coroutine, to count its steps and to note the error that ends it.

    A client's coroutine that the user has made a task has no steps.
    """

    def __init__(self, loop: Any, coroutine: Any, *, has_steps: bool = True) -> None:
        self._has_steps = has_steps
        self._loop = loop
        self._program: ProgramState = loop.program
        self._coroutine = coroutine

    def _resume(self, method: Callable[..., Any], *arguments: Any) -> Any:
        if self._has_steps and not self._program.survives_step(self._coroutine):
            return None  # the task yields, and its loop never runs it again
        try:
            awaited = method(*arguments)
        except Exception as error:
            if not isinstance(error, StopIteration):
                task = asyncio.current_task(self._loop)
                self._program.note_death("task", error, task, is_users=not self._has_steps)
            raise
        if self._has_steps:
            self._program.survives_step(self._coroutine)
        return awaited

    def send(self, value: Any) -> Any:
        return self._resume(self._coroutine.send, value)

    def throw(self, *error: Any) -> Any:
        return self._resume(self._coroutine.throw, *error)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Any:
        return self._coroutine.__await__()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._coroutine, name)
