"""An event loop without a clock and without sockets. Its node sets the time, and carries the bytes.

It refers neither to its node nor to the simulator, because the loop of a killed program is kept
(process.py).
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Collection, Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from errno import ECONNREFUSED
from functools import partial
from heapq import heappop, heappush
from itertools import count
from math import ceil
from random import Random
from typing import Any, NoReturn
from weakref import WeakKeyDictionary, WeakSet, ref

from minikafka.node import NEVER
from minikafka.simulator.programs.aio.executors import Workers
from minikafka.simulator.programs.deaths import Death, is_in_users_code
from minikafka.simulator.programs.source_lines import summary

FAKE = "replace other services with objects in memory"
MAX_CALLS = 10_000
"""After this many callbacks at one instant, the loop waits for 1 ms. No task can stop the clock."""


class NotSimulated(RuntimeError):
    """The program has tried to leave the simulator. That ends it, even if it catches this."""


class _Numbered:
    """Hashed by order of creation, so that a set of futures has the same order in every run."""

    def __init__(self, *arguments: Any, loop: Loop, **options: Any) -> None:
        self._number = next(loop.numbers)
        super().__init__(*arguments, loop=loop, **options)  # type: ignore[call-arg]

    def __hash__(self) -> int:
        return self._number


class _Future(_Numbered, asyncio.Future[Any]):
    pass


class _Task(_Numbered, asyncio.Task[Any]):
    pass


class _Stepped(Coroutine[Any, Any, Any]):
    """A coroutine of the program. The loop can stop it where an `await` begins or ends."""

    def __init__(self, loop: Loop, coroutine: Any) -> None:
        self._loop, self._coroutine = loop, coroutine

    def _resume(self, method: Callable[..., Any], *arguments: Any) -> Any:
        if not self._loop.survives_step(self._coroutine):
            return None
        try:
            awaited = method(*arguments)
        except Exception as error:
            if not isinstance(error, StopIteration):
                self._loop.note_death("task", error, asyncio.current_task(self._loop))
            raise
        self._loop.survives_step(self._coroutine)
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


def watch_retrieval(death: Death, future: Any) -> None:
    """The error is unhandled until it is retrieved. A future that is freed before reports that."""
    weak = ref(future)
    death.is_unhandled = lambda: getattr(weak(), "_log_traceback", False)
    future.death = death


class _Ended(BaseException):
    """Unwinds a task when its loop is closed."""


class Pipe(asyncio.Transport):
    """The program's end of a connection. `Loop.outgoing` gets its bytes, and None at its end."""

    def __init__(self, loop: Loop, address: str, protocol: Any) -> None:
        host, _, port = address.rpartition(":")
        super().__init__({"peername": (host, int(port))})
        self.address, self._loop, self._protocol = address, loop, protocol
        self._is_closing = False
        self.refused_after_s = loop.refusals().get(address)  # None unless the broker is dead

    def write(self, data: Any) -> None:
        if not self._is_closing:
            self._loop.outgoing.append((self, bytes(data)))

    def deliver(self, data: bytes) -> None:
        if not self._is_closing:
            self._protocol.data_received(data)

    def close(self, error: Exception | None = None) -> None:
        if not self._is_closing:
            self._is_closing = True
            self._loop.outgoing.append((self, None))
            self._loop.call_soon(self._protocol.connection_lost, error)

    def abort(self) -> None:
        self.close()

    def get_protocol(self) -> Any:
        return self._protocol

    def is_closing(self) -> bool:
        return self._is_closing

    def pause_reading(self) -> None:
        """Buffers have no limit here."""

    def resume_reading(self) -> None:
        pass

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        pass

    def get_write_buffer_size(self) -> int:
        return 0

    def can_write_eof(self) -> bool:
        return False


class Loop(asyncio.AbstractEventLoop):
    """`now` is in microseconds. A blocking sleep moves it ahead of the simulator's time."""

    slow_callback_duration = 0.1

    def __init__(self, now: int, random: Random) -> None:
        self.now, self.random, self.numbers = now, random, count()
        self.addresses: Collection[str] = ()
        self.refusals: Callable[[], dict[str, float]] = dict
        """Set during a turn. It returns the seconds that each dead broker's refusal takes."""
        self.drivers: set[str] = set()  # the database drivers that may connect
        self.aliases: dict[str, list[str]] = {}
        """A script's own names for the cluster, each with the addresses of its brokers."""
        self.sleep: Callable[[float], None] | None = None  # a script's `time.sleep`
        self.interrupt: Callable[[Any], None] | None = None  # runs a script's signal handler
        self.deaths: list[Death] = []
        self.fetch_count = 0  # of the responses that have brought records
        self.may_run: Callable[[], bool] = bool  # false once the process is paused or killed
        self.outgoing: list[tuple[Pipe, bytes | None]] = []
        self.fatal: NotSimulated | SystemExit | None = None
        self.on_step: Callable[[Any], bool] | None = None
        """Set during a turn. It returns False if the process is to die at this step."""
        self.wall_clock: Any = None  # time-machine's, during a turn
        self.signal_handlers: dict[int, Any] = {}
        self.sends: dict[object, deque[int]] = {}
        """By their contents, when aiokafka got the records that have not left yet."""
        self.is_struck = self.has_threads = self._is_closed = self._is_debug = False
        self._ready: deque[asyncio.Handle] = deque()
        self._timers: list[tuple[int, int, asyncio.TimerHandle]] = []
        self._coroutines: WeakSet[Any] = WeakSet()
        self._pipes: WeakSet[Pipe] = WeakSet()
        self._handler: Any = None
        self._executor: ThreadPoolExecutor | None = None  # the default one
        self._workers: WeakKeyDictionary[Any, Workers] = WeakKeyDictionary()  # by executor

    # --- for the node ---
    def next_at(self) -> int:
        """The time of the next callback."""
        while self._timers and self._timers[0][2].cancelled():
            heappop(self._timers)
        return self.now if self._ready else self._timers[0][0] if self._timers else NEVER

    def run_ready(self, may_run: Callable[[], bool]) -> int:
        """Run callbacks until all tasks wait. Returns the time when there is more to do."""
        ready, timers, began = self._ready, self._timers, self.now
        for _ in range(MAX_CALLS):
            while timers and timers[0][0] <= self.now:
                ready.append(heappop(timers)[2])
            if not ready:
                return self.next_at()
            if not (handle := ready.popleft()).cancelled():
                try:
                    handle._run()
                except SystemExit as error:
                    self.exit(error)
                if self.now > began or self.is_struck or self.fatal or not may_run():
                    return self.now
        return self.now + 1_000

    def exit(self, error: SystemExit) -> None:
        """`sys.exit` ends this program, and not the simulator."""
        self.fatal = self.fatal or error

    def send_signal(self, number: int) -> None:
        handler = self.signal_handlers.get(number)
        if callable(handler) and self.interrupt:
            self.interrupt(partial(handler, number))
        elif callable(handler):
            self.call_soon(handler, number, None)

    def note_death(self, kind: str, error: BaseException, future: Any = None) -> Death:
        """Remember an error in the user's code. `future` is the one that keeps it."""
        death = Death(self.now, kind, error)
        if not self._is_closed and is_in_users_code(error):
            self.deaths.append(death)
        if future is not None:
            watch_retrieval(death, future)
        return death

    def forget_death(self, error: BaseException) -> None:
        """The script has got this error from its task or job, and has handled it."""
        for death in self.deaths[-1:]:
            if death.kind in ("task", "job") and death.summary == summary(error):
                self.deaths.pop()

    def set_clocks(self, now: int) -> None:
        self.now = now
        self.wall_clock.move_to(self.time())

    def survives_step(self, coroutine: Any) -> bool:
        self.is_struck |= self.on_step is not None and not self.on_step(coroutine)
        return not self.is_struck

    def refuse(self, attempt: str, advice: str) -> NoReturn:
        error = NotSimulated(f"a simulated program cannot {attempt}; {advice}")
        self.fatal = self.fatal or error
        raise error

    def end_tasks(self) -> None:
        """End all tasks at once. Their `finally` blocks begin, but cannot wait."""
        self._is_closed, self.is_struck = True, False
        written = self.outgoing.copy()
        for coroutine in [*self._coroutines]:
            # `close` would leave an inner coroutine that waits again to the garbage collector.
            with suppress(BaseException):
                for _ in range(20):  # once for each `finally` block that tries to wait
                    coroutine.throw(_Ended())
        for pipe in [*self._pipes]:
            with suppress(Exception):  # or aiokafka warns of an open connection
                pipe.get_protocol().connection_lost(None)
        self._ready.clear()
        self._timers.clear()
        self.outgoing = written  # without what the `finally` blocks have added

    # --- asyncio's interface ---
    def time(self) -> float:
        return self.now / 1e6

    def call_soon(self, callback: Any, *arguments: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        self._ready.append(handle := asyncio.Handle(callback, arguments, self, context))
        return handle

    call_soon_threadsafe = call_soon  # type: ignore[assignment]

    def call_later(self, delay: float, callback: Any, *arguments: Any, context: Any = None) -> Any:  # type: ignore[override]
        return self.call_at(self.time() + delay, callback, *arguments, context=context)

    def call_at(self, when: float, callback: Any, *arguments: Any, context: Any = None) -> Any:  # type: ignore[override]
        """Even a timeout of 0 takes a microsecond, so a loop that waits for a time reaches it."""
        handle = asyncio.TimerHandle(when, callback, arguments, self, context)
        due = max(ceil(min(when * 1e6 - 0.001, NEVER)), self.now + 1)
        heappush(self._timers, (due, next(self.numbers), handle))
        return handle

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        pass

    def create_future(self) -> asyncio.Future[Any]:
        return _Future(loop=self)

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        """The tasks inside aiokafka have no steps, because a user cannot change their code."""
        if not asyncio.iscoroutine(coro):
            raise TypeError(f"a coroutine was expected, got {coro!r}")
        module = getattr(getattr(coro, "cr_frame", None), "f_globals", {}).get("__name__", "")
        if not module.startswith("aiokafka."):
            coro = _Stepped(self, coro)
        self._coroutines.add(coro)
        options["name"] = options.get("name") or f"Task-{next(self.numbers)}"
        return _Task(coro, loop=self, **options)

    def run_in_executor(self, executor: Any, func: Any, *arguments: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        self.has_threads = True
        executor = executor or self._executor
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
        pipe = self.connect(protocol, host, port)
        # aiokafka's attempt includes its first request, so it gets the refusal from the network.
        is_aiokafka = type(protocol).__module__.startswith("aiokafka.")
        if pipe.refused_after_s is not None and not is_aiokafka:
            await asyncio.sleep(pipe.refused_after_s)
            raise ConnectionRefusedError(ECONNREFUSED, f"Connect call failed {(host, port)}")
        self._pipes.add(pipe)
        protocol.connection_made(pipe)
        return pipe, protocol

    def connect(self, protocol: Any, host: str, port: int) -> Pipe:
        address = f"{host}:{port}"
        if address in self.aliases:
            address = self.random.choice(self.aliases[address])
        if address not in self.addresses:
            advice = "use its bootstrap_servers"
            if self.aliases:
                advice = f"if that is Kafka, give mk.script address={address!r}"
            self.refuse(f"connect to {address}", f"{advice}, and {FAKE}")
        return Pipe(self, address, protocol)

    def _use_network(self, *arguments: Any, **options: Any) -> NoReturn:
        self.refuse("use the real network", FAKE)

    def _start_process(self, *arguments: Any, **options: Any) -> NoReturn:
        self.refuse("start a subprocess", "call a function instead, or use sim.process")

    def _use_pipe(self, *arguments: Any, **options: Any) -> NoReturn:
        self.refuse("wait for a pipe or a file", "use an asyncio.Queue, or read the file at once")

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
        self.refuse("use TLS", "connect without it, or run the program with mk.run")

    def stop(self) -> None:
        self.refuse("stop its loop", "return from main, or call sys.exit")

    def set_task_factory(self, factory: Any) -> None:
        if factory is not None:  # its tasks would be hashed by their address
            self.refuse("set a task factory", "wrap the coroutines that you give to create_task")

    def remove_reader(self, fd: Any) -> bool:
        return False

    remove_writer = remove_reader

    def add_signal_handler(self, sig: int, callback: Any, *arguments: Any) -> None:  # type: ignore[override]
        self.signal_handlers[sig] = lambda *_: self.call_soon(callback, *arguments)

    def remove_signal_handler(self, sig: int) -> bool:
        return self.signal_handlers.pop(sig, None) is not None

    def set_default_executor(self, executor: Any) -> None:
        if not isinstance(executor, ThreadPoolExecutor):
            raise TypeError("executor must be ThreadPoolExecutor instance")
        self._executor = executor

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
        return self._handler

    def set_exception_handler(self, handler: Any) -> None:
        self._handler = handler

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """What the garbage collector reports outside of a turn is not part of the run."""
        if death := getattr(context.get("future"), "death", None):
            death.is_unhandled = lambda: True
        if self.on_step is not None and self._handler is not None:
            self._handler(self, context)
        elif self.on_step is not None:
            self.default_exception_handler(context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        if "exception" in context:  # and not a client that was left open, which faults often cause
            logging.getLogger("asyncio").error(context["message"], exc_info=context["exception"])
