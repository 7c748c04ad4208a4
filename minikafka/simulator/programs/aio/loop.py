"""An event loop without a clock and without real sockets.

An event loop is two queues. `_ready` holds the callbacks that can run now, such as the next step of
a task. `_timers` holds those that must wait for a time.

      call_soon ──────────────────────────────► _ready ──► run_ready calls each of them
      call_later ──► _timers ── when it is due ───┘

When both have nothing to run, asyncio's own loop sleeps in `select`. This one returns the time of
its next timer instead. Its node (node.py) asks the simulator for a turn at that time, or takes one
earlier if a response arrives. The other nodes run in between.

Those queues and a few of asyncio's settings are all the state that a loop has, because a script can
have several loops (scripts/asyncio_run.py). They share `program`, which has the clock and knows
whether the process must end (state.py), and `sockets`, which has its connections (sockets.py).
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from errno import ECONNREFUSED
from functools import partial
from heapq import heappop, heappush
from math import ceil
from typing import Any, NoReturn
from weakref import WeakKeyDictionary

from minikafka.node import MS, NEVER
from minikafka.simulator.programs.aio.executors import Workers
from minikafka.simulator.programs.aio.sockets import Pipe, Sockets
from minikafka.simulator.programs.aio.state import FAKE, ProgramState
from minikafka.simulator.programs.aio.tasks import Future, Stepped, Task
from minikafka.simulator.programs.deaths import is_called_by_user

MAX_CALLS = 10_000
"""After this many callbacks at one instant, the loop waits for 1 ms. No task can stop the clock."""


class _Ended(BaseException):
    """Unwinds a task when its program has ended."""


class Loop(asyncio.AbstractEventLoop):
    """A program's first loop creates its `sockets`, and any later loop is given the same ones."""

    slow_callback_duration = 0.1  # asyncio's default, which some libraries read

    def __init__(self, program: ProgramState, sockets: Sockets | None = None) -> None:
        self.program = program
        self.sockets = sockets or Sockets(program, self.call_soon)
        self._ready: deque[asyncio.Handle] = deque()
        self._timers: list[tuple[int, int, asyncio.TimerHandle]] = []
        """A heap of each timer's time in µs, a number that breaks ties, and its callback."""
        self._workers: WeakKeyDictionary[Any, Workers] = WeakKeyDictionary()  # by executor
        self._default_executor: ThreadPoolExecutor | None = None
        self._exception_handler: Any = None
        self._is_debug = False
        self._is_closed = False

    # --- what the simulator calls ---
    def next_at(self) -> int:
        """The time of the next callback."""
        while self._timers and self._timers[0][2].cancelled():
            heappop(self._timers)
        if self._ready:
            return self.program.now
        return self._timers[0][0] if self._timers else NEVER

    def run_ready(self) -> int:
        """Run callbacks until all tasks wait. Returns the time when there is more to do."""
        program, ready, timers = self.program, self._ready, self._timers
        began = program.now
        for _ in range(MAX_CALLS):
            while timers and timers[0][0] <= program.now:
                _, _, timer = heappop(timers)
                ready.append(timer)
            if not ready:
                return self.next_at()
            handle = ready.popleft()
            if handle.cancelled():
                continue
            try:
                handle._run()
            except SystemExit as error:
                self.exit(error)
            has_slept = program.now > began  # in `time.sleep`, so the simulator must catch up
            if has_slept or not program.may_continue():
                return program.now
        return program.now + MS

    def exit(self, error: SystemExit) -> None:
        """`sys.exit` ends this program, and not the simulator."""
        self.program.fail(error)

    def send_signal(self, number: int) -> None:
        """Call the program's handler: in a script's main thread, or else as a callback."""
        handler = self.program.signal_handlers.get(number)
        if callable(handler) and self.program.interrupt:
            self.program.interrupt(partial(handler, number))
        elif callable(handler):
            self.call_soon(handler, number, None)

    def end_tasks(self) -> None:
        """End all of the program's tasks. Their `finally` blocks begin, but cannot wait."""
        self._is_closed = True
        self.program.has_ended = True
        self.program.is_struck = False  # or `Stepped` would not let the tasks continue
        written = self.sockets.outgoing.copy()
        for coroutine in [*self.program.coroutines]:
            # `close` would leave an inner coroutine that waits again to the garbage collector.
            with suppress(BaseException):
                for _ in range(20):  # once for each `finally` block that tries to wait
                    coroutine.throw(_Ended())
        for pipe in [*self.sockets.transports]:
            with suppress(Exception):  # or aiokafka warns of an open connection
                pipe.get_protocol().connection_lost(None)
        self._ready.clear()
        self._timers.clear()
        self.sockets.outgoing = written  # without what the `finally` blocks have added

    # --- callbacks, tasks and connections ---
    def time(self) -> float:
        return self.program.time()

    def call_soon(self, callback: Any, *arguments: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        handle = asyncio.Handle(callback, arguments, self, context)
        self._ready.append(handle)
        return handle

    call_soon_threadsafe = call_soon  # type: ignore[assignment]

    def call_later(self, delay: float, callback: Any, *arguments: Any, context: Any = None) -> Any:  # type: ignore[override]
        return self.call_at(self.time() + delay, callback, *arguments, context=context)

    def call_at(self, when: float, callback: Any, *arguments: Any, context: Any = None) -> Any:  # type: ignore[override]
        """Even a timeout of 0 takes a microsecond, so a loop that waits for a time reaches it."""
        handle = asyncio.TimerHandle(when, callback, arguments, self, context)
        when_us = ceil(min(when * 1e6 - 0.001, NEVER))  # a float's rounding error must not add 1 µs
        due = max(when_us, self.program.now + 1)
        heappush(self._timers, (due, next(self.program.numbers), handle))
        return handle

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        """A cancelled timer stays in the heap, and is skipped when it reaches the top."""

    def create_future(self) -> asyncio.Future[Any]:
        return Future(loop=self)

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        """The tasks inside aiokafka have no steps, because a user cannot change their code."""
        if not asyncio.iscoroutine(coro):
            raise TypeError(f"a coroutine was expected, got {coro!r}")
        module = getattr(getattr(coro, "cr_frame", None), "f_globals", {}).get("__name__", "")
        if not module.startswith("aiokafka."):
            coro = Stepped(self, coro)
        elif is_called_by_user():
            coro = Stepped(self, coro, has_steps=False)
        self.program.coroutines.add(coro)
        options["name"] = options.get("name") or f"Task-{next(self.program.numbers)}"
        return Task(coro, loop=self, **options)

    def run_in_executor(self, executor: Any, func: Any, *arguments: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        self.program.has_threads = True
        executor = executor or self._default_executor
        if executor is None:
            return Workers(self).submit(partial(func, *arguments))
        if executor not in self._workers:
            self._workers[executor] = Workers(self, executor)
        return self._workers[executor].submit(partial(func, *arguments))

    async def create_connection(
        self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any
    ) -> tuple[Pipe, Any]:
        if options.get("ssl"):
            self.start_tls()
        protocol = protocol_factory()
        pipe = self.sockets.connect(protocol, host, port)
        # aiokafka's attempt includes its first request, so it gets the refusal from the network.
        is_aiokafka = type(protocol).__module__.startswith("aiokafka.")
        if pipe.refused_after_s is not None and not is_aiokafka:
            await asyncio.sleep(pipe.refused_after_s)
            raise ConnectionRefusedError(ECONNREFUSED, f"Connect call failed {(host, port)}")
        self.sockets.transports.add(pipe)
        protocol.connection_made(pipe)
        return pipe, protocol

    # --- what a simulated program cannot do ---
    def _use_network(self, *arguments: Any, **options: Any) -> NoReturn:
        self.program.refuse("use the real network", FAKE)

    def _start_process(self, *arguments: Any, **options: Any) -> NoReturn:
        self.program.refuse("start a subprocess", "call a function instead, or use sim.process")

    def _use_pipe(self, *arguments: Any, **options: Any) -> NoReturn:
        self.program.refuse(
            "wait for a pipe or a file", "use an asyncio.Queue, or read the file at once"
        )

    def _run_again(self, *arguments: Any, **options: Any) -> NoReturn:
        raise RuntimeError("This event loop is already running; use `await`, or return from main")

    create_server = create_unix_server = create_unix_connection = _use_network
    create_datagram_endpoint = getaddrinfo = getnameinfo = connect_accepted_socket = _use_network
    sock_connect = sock_accept = add_reader = add_writer = _use_network  # type: ignore[assignment]
    sock_recv = sock_recv_into = sock_recvfrom = sock_recvfrom_into = _use_network
    sock_sendall = sock_sendto = sock_sendfile = _use_network
    subprocess_exec = subprocess_shell = _start_process
    connect_read_pipe = connect_write_pipe = sendfile = _use_pipe
    run_forever = run_until_complete = close = _run_again

    def start_tls(self, *arguments: Any, **options: Any) -> NoReturn:
        self.program.refuse("use TLS", "connect without it, or run the program with mk.run")

    def stop(self) -> None:
        self.program.refuse("stop its loop", "return from main, or call sys.exit")

    def set_task_factory(self, factory: Any) -> None:
        if factory is not None:  # its tasks would be hashed by their address
            self.program.refuse(
                "set a task factory", "wrap the coroutines that you give to create_task"
            )

    # --- the rest of asyncio's interface ---
    def remove_reader(self, fd: Any) -> bool:
        return False

    remove_writer = remove_reader

    def add_signal_handler(self, sig: int, callback: Any, *arguments: Any) -> None:  # type: ignore[override]
        self.program.signal_handlers[sig] = lambda *_: self.call_soon(callback, *arguments)

    def remove_signal_handler(self, sig: int) -> bool:
        return self.program.signal_handlers.pop(sig, None) is not None

    def set_default_executor(self, executor: Any) -> None:
        if not isinstance(executor, ThreadPoolExecutor):
            raise TypeError("executor must be ThreadPoolExecutor instance")
        self._default_executor = executor

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        pass

    async def shutdown_asyncgens(self) -> None:
        """Each generator is closed when it is freed (environment.py)."""

    def is_running(self) -> bool:
        return not self._is_closed

    def is_closed(self) -> bool:
        return self._is_closed

    def get_debug(self) -> bool:
        return self._is_debug

    def set_debug(self, enabled: bool) -> None:
        self._is_debug = enabled

    def get_task_factory(self) -> None:
        return None

    def get_exception_handler(self) -> Any:
        return self._exception_handler

    def set_exception_handler(self, handler: Any) -> None:
        self._exception_handler = handler

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """asyncio reports an error that nobody has handled, such as that of a freed task."""
        if death := getattr(context.get("future"), "death", None):
            death.is_unhandled = lambda: True
        if self.program.run is None:  # the garbage collector reports this between two turns
            return
        if self._exception_handler is None:
            if "handle" in context and "exception" in context:
                self.program.note_death("callback", context["exception"])
            self.default_exception_handler(context)
        else:
            self._exception_handler(self, context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        if "exception" in context:  # and not a client that was left open, which faults often cause
            logging.getLogger("asyncio").error(context["message"], exc_info=context["exception"])
