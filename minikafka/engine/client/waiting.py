"""One definition of each waiting method, for blocking clients and for those of a program.

      @waits
      async def flush(self):         producer.flush()          `finish` runs the coroutine
          …                          await producer.flush()    the program runs it (program.py)
          await self._wait(done, timeout_ms)

In a blocking client, `Facade._block` blocks instead of suspending the coroutine. The coroutine thus
runs to its end in one step, and Ctrl-C passes through it as through an ordinary function.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine
from functools import partial, wraps
from typing import Any, Concatenate, Protocol, cast, overload


class Awaited:
    """Tells a type checker that this client belongs to a program."""


class Method[**P, T](Protocol):
    """The type of a waiting method. Its result depends on the kind of client."""

    @overload
    def __get__(self, client: Awaited, kind: Any, /) -> Callable[P, Awaitable[T]]: ...
    @overload
    def __get__(self, client: object, kind: Any, /) -> Callable[P, T]: ...


def waits[**P, T](method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Method[P, T]:
    """Make a method that blocks or, in a program's client, returns an awaitable."""

    @wraps(method)
    def call(self: Any, /, *arguments: P.args, **keywords: P.kwargs) -> Any:
        if self._app is not None:
            return self._app._call(partial(method, self, *arguments, **keywords))
        try:  # `finish`, without the cost of calling it
            method(self, *arguments, **keywords).send(None)
        except StopIteration as end:
            return end.value

    return cast("Method[P, T]", call)


def finish[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine of a blocking client, and return its result."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    raise AssertionError("a blocking client never suspends")
