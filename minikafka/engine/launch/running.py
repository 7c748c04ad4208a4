"""Runs a program (program.py) on real sockets, as an asyncio task.

Each client has its own thread, as a blocking client does. While the program waits for a client,
that thread wakes the event loop after each turn. The program may also await anything else that
asyncio can run, but then it no longer runs in the simulator.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any

from minikafka.engine.program import App, Program, Servers, name_of
from minikafka.engine.runtime.tcp import PROGRAM_THREAD, Driver, Sockets

SHARE_S = 0.005
"""How long a program may make calls that need no waiting, before other tasks get a turn."""


def run[T](program: Program[T], bootstrap_servers: Servers, *, name: str | None = None) -> T:
    """Run a program against a real cluster, and return its result.

        async def send_one(app):
            await app.producer().send("orders", b"tea")
            return "done"

        mk.run(send_one, "127.0.0.1:9092")  # 'done'

    A program is an `async def` function that takes an `App`. If it raises an exception, the
    exception propagates from `run`. Ctrl-C cancels the program, closes its clients, and raises
    `KeyboardInterrupt`.

    For a secured cluster, pass a dict as `bootstrap_servers`, with `bootstrap.servers` and the
    configs that all the program's clients share. `name` defaults to the function's name plus a
    random suffix.
    """
    if _has_running_loop():
        raise RuntimeError("an event loop is running here: write `await mk.run_async(…)` instead")
    return asyncio.run(run_async(program, bootstrap_servers, name=name))


def _has_running_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


async def run_async[T](
    program: Program[T], bootstrap_servers: Servers, *, name: str | None = None
) -> T:
    """Run a program like `run`, but in the current asyncio event loop.

        import asyncio

        async def send_one(app):
            await app.producer().send("orders", b"tea")

        asyncio.run(mk.run_async(send_one, "127.0.0.1:9092"))

    In a notebook, use `await mk.run_async(...)`. Cancelling the call closes the program's clients.
    """
    random = Random()
    default = f"{name_of(program)}-{random.getrandbits(32):08x}"
    app = App(_Runner(), bootstrap_servers, name or default, random)
    token = PROGRAM_THREAD.set(threading.get_ident())
    try:
        return await app._run(program)
    finally:
        with suppress(ValueError):  # the task was dropped, and is closed in another context
            PROGRAM_THREAD.reset(token)


class _Waiter:
    """A future that a client's thread can complete."""

    def __init__(self) -> None:
        self.future: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def release(self) -> None:
        if not self.future.done():
            with suppress(RuntimeError):  # the event loop is closed
                self.future.get_loop().call_soon_threadsafe(self.complete)

    def complete(self) -> None:
        if not self.future.done():
            self.future.set_result(None)


class _Runner(Sockets):
    """Implements `Runner`."""

    _shared_at = 0.0

    def now_ms(self) -> float:
        return time.time() * 1_000

    async def wait(
        self, host: Driver | None, done: Callable[[], bool], timeout_ms: float | None
    ) -> bool:
        def is_done(waiter: _Waiter) -> bool:
            return host is not None and host.check(done, waiter)

        with suppress(TimeoutError):
            async with asyncio.timeout(None if timeout_ms is None else timeout_ms / 1_000):
                while not is_done(waiter := _Waiter()):
                    await waiter.future
                return True
        return is_done(_Waiter())

    async def blocking[T](self, work: Callable[[], T]) -> T:
        return await asyncio.to_thread(work)

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> Callable[[], object]:
        task = asyncio.create_task(coroutine)
        return partial(task.get_loop().call_soon, task.cancel)  # after the task's first step

    def on_child_error(self, child: object, error: Exception) -> None:
        pass

    def run_asyncio[T](self, main: Callable[[str], Awaitable[T]], servers: str) -> Awaitable[T]:
        return main(servers)

    async def share(self) -> None:
        if time.monotonic() - self._shared_at > SHARE_S:
            await asyncio.sleep(0)
            self._shared_at = time.monotonic()
