"""An executor without threads, for `mk.asyncio_program`. A script has real executors.

A job runs as soon as a worker is free, and all at once. If it sleeps, only its own clocks move. Its
worker is then busy for that long, and its result arrives that much later.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from math import inf
from typing import Any


class Workers:
    """The workers of one executor. Without an executor, their number has no limit."""

    def __init__(self, loop: Any, executor: Any = None) -> None:
        self._loop = loop
        self._free_count = getattr(executor, "_max_workers", inf)
        self._jobs: deque[tuple[Callable[[], Any], asyncio.Future[Any]]] = deque()
        if hasattr(executor, "_create_worker_context"):  # a pool of threads
            executor._create_worker_context().initialize()
        elif getattr(executor, "_initializer", None):  # a pool of processes
            executor._initializer(*executor._initargs)

    def submit(self, job: Callable[[], Any]) -> asyncio.Future[Any]:
        future: asyncio.Future[Any] = self._loop.create_future()
        self._jobs.append((job, future))
        self._start_jobs()
        return future

    def _start_jobs(self) -> None:
        while self._jobs and self._free_count:
            job, future = self._jobs.popleft()
            if not future.cancelled():
                self._run(job, future)

    def _run(self, job: Callable[[], Any], future: asyncio.Future[Any]) -> None:
        program = self._loop.program
        began = program.now
        try:
            end, value = future.set_result, job()
        except Exception as error:
            end, value = future.set_exception, error
            program.note_death("job", error, future)
        slept_s = (program.now - began) / 1e6
        program.set_clocks(began)
        if slept_s:
            self._free_count -= 1

        def finish() -> None:
            if not future.cancelled():
                end(value)
            if slept_s:
                self._free_count += 1
                self._start_jobs()

        self._loop.call_later(slept_s, finish)
