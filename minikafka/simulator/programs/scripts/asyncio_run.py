"""`asyncio.run` in a script: an event loop that runs inside one of its threads.

A blocking call in a coroutine therefore stops all tasks of that loop, as it really does.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from minikafka.simulator.programs.aio.environment import NATIVE_LOOPS
from minikafka.simulator.programs.aio.loop import Loop
from minikafka.simulator.programs.aio.patches import Patch
from minikafka.simulator.programs.aio.state import watch_retrieval
from minikafka.simulator.programs.scripts.threads import Strand, current_strand, in_script


class ThreadLoop(Loop):
    """A further loop of the script. While it has nothing to run, its thread waits."""

    def __init__(self) -> None:
        me = current_strand()
        assert me is not None, "only a script's thread can create this loop"
        super().__init__(me.threads.program, me.threads.loop.sockets)
        self._threads = me.threads
        self._is_running = self._must_stop = False
        self._awaited: Any = None  # by `run_until_complete`

    def call_soon(self, callback: Any, *arguments: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        self._threads.wake()
        return super().call_soon(callback, *arguments, context=context)

    call_soon_threadsafe = call_soon

    def run_forever(self) -> None:  # type: ignore[override]
        if asyncio._get_running_loop() is not None:
            raise RuntimeError("This event loop is already running")
        asyncio._set_running_loop(self)
        self._is_running = True
        try:
            while True:
                wake = self.run_ready()
                if self._must_stop:
                    return
                is_busy = bool(self._ready)
                self._threads.wait(
                    lambda: self._ready and not is_busy,  # noqa: B023
                    (wake - self.program.now) / 1e6,
                    is_step=False,  # its tasks have the steps
                )
        finally:
            self._is_running = self._must_stop = False
            asyncio._set_running_loop(None)

    def run_until_complete(self, future: Any) -> Any:
        task = asyncio.ensure_future(future, loop=self)
        self._awaited = task
        task.add_done_callback(lambda _: self.stop() if self._awaited is task else None)
        try:
            self.run_forever()
        finally:
            self._awaited = None
            if task.done() and not task.cancelled():
                task.exception()  # or asyncio would log that nobody has seen its `sys.exit`
        if not task.done():
            raise RuntimeError("Event loop stopped before Future completed.")
        return task.result()

    def exit(self, error: SystemExit) -> None:
        """It leaves `run_forever`, and `asyncio.run` then cancels the other tasks."""
        raise error

    def run_in_executor(self, executor: Any, func: Any, *arguments: Any) -> Any:  # type: ignore[override]
        self._default_executor = self._default_executor or ThreadPoolExecutor(8)
        job = (executor or self._default_executor).submit(func, *arguments)
        future = asyncio.wrap_future(job, loop=self)

        def pass_on(job: Any) -> None:
            if death := vars(job).pop("death", None):
                watch_retrieval(death, future)

        job.add_done_callback(pass_on)
        return future

    def stop(self) -> None:
        self._must_stop = True

    def is_running(self) -> bool:
        return self._is_running

    def close(self) -> None:  # type: ignore[override]
        self._is_closed = True
        if self._default_executor is not None:
            self._default_executor.shutdown(wait=False)


def _get_loop(me: Strand, *_: object, **__: object) -> Any:
    me.event_loop = me.event_loop or ThreadLoop()
    return asyncio._get_running_loop() or me.event_loop


def replacements() -> Iterator[Patch]:
    """What a script finds in `asyncio` and uvloop. `asyncio.run` itself stays as it is."""
    simulated: dict[str, Any] = {
        "new_event_loop": lambda me: ThreadLoop(),
        "set_event_loop": lambda me, loop: setattr(me, "event_loop", loop),
        "get_event_loop": _get_loop,
        "_get_event_loop": _get_loop,
    }
    for module in asyncio, asyncio.events:
        for name in simulated.keys() & vars(module).keys():
            yield module, name, in_script(getattr(module, name), simulated[name])
    for name in NATIVE_LOOPS:
        for module in filter(None, map(sys.modules.get, [name, f"{name}.loop"])):
            yield module, "Loop", ThreadLoop  # `run`, `new_event_loop` and the policy look it up
