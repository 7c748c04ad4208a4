"""A script's threads. One runs at a time, until it blocks, and its code takes no virtual time.

Python builds `Event`, `Condition`, `Queue` and `ThreadPoolExecutor` on `Lock` and `Thread`. So only
those two are replaced, and everything that blocks ends up in `Threads.wait`. Each wait has two
*steps*, at which a kill can strike (simulator/programs/process.py).

As in Python, a signal's handler runs in the main thread, whose wait then continues.
"""

from __future__ import annotations

import ast
import asyncio
import linecache
import sys
import threading
from _thread import allocate_lock
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import AbstractContextManager, contextmanager, suppress
from contextvars import Context, copy_context
from functools import lru_cache, partial
from math import ceil
from types import FrameType
from typing import Any, NamedTuple

from greenlet import GreenletExit, getcurrent, greenlet  # type: ignore[import-untyped]

from minikafka.engine.program import never
from minikafka.node import NEVER
from minikafka.simulator.programs.aio.loop import Loop
from minikafka.simulator.programs.aio.patches import Patch
from minikafka.simulator.programs.aio.state import ProgramState
from minikafka.simulator.programs.aio.watchdog import is_in_debugger
from minikafka.simulator.programs.deaths import is_called_by_user, is_kafka_error
from minikafka.simulator.programs.sqlite_locks import opener
from minikafka.support.origins import package_of

SWITCHES_AT_ONCE, LONGEST_REST_S = 200, 0.25
"""After so many switches at one instant, the threads rest. So a busy loop cannot stop the clock."""

LOCKS_AT_ONCE = 10_000
"""After so many locks without a wait, a thread rests. kafka-python can spin until a deadline."""

GIVING_UP_US = 60_000_000
"""An exit is the result of a KafkaError that the script has caught within this time."""

_abandoned: list[Strand] = []
"""Threads that catch every exception, or must not run again. Freeing one would resume it."""


class Strand(greenlet):  # type: ignore[misc]
    """The greenlet of one thread. A client's own thread has no steps, as its code is not yours."""

    threads: Threads
    thread: threading.Thread
    has_steps: bool
    is_main: bool
    event_loop: Any = None  # what `asyncio.get_event_loop` returns in this thread
    is_exiting = False  # the main thread, once it only waits for the others
    lock_count = 0  # since its last wait
    refusals = 0  # how often it has tried to wait after the end


class Wait(NamedTuple):
    done: Callable[[], object]
    end: int


class Threads:
    """The threads of one start of a script. `surroundings` holds while any of them runs."""

    files: Any  # what they have open (files.py)

    def __init__(
        self,
        loop: Loop,
        surroundings: Callable[[], AbstractContextManager[None]],
        is_own: Callable[[FrameType], bool],
    ) -> None:
        self.loop, self.program = loop, loop.program
        self._surroundings, self._is_own = surroundings, is_own
        self.strands: dict[threading.Thread, Strand] = {}
        self.gi_frame: FrameType | None = None
        """The script's own frame at the latest step. A kill reads its line, as of a generator."""
        self._waiting: dict[Strand, Wait] = {}
        self._next: asyncio.Handle | None = None
        self._is_due = self._is_ended = False
        self._rest_s = 0.0
        self.signal_count = 0
        self._handlers: list[Callable[[Any], object]] = []  # of the signals that have arrived
        self._caught: tuple[int, int, BaseException | None] = 0, 0, None
        self.checked_errors: set[object] = set()
        """The type and the line of each job's error that the script has asked for."""

    def spawn(self, thread: threading.Thread, run: Callable[[], object], has_steps: bool) -> None:
        strand = self.strands[thread] = Strand(run)
        strand.threads, strand.thread, strand.has_steps = self, thread, has_steps
        vars(thread)["_ident"] = len(self.strands)
        strand.is_main = len(self.strands) == 1
        strand.gr_context = copy_context() if strand.is_main else Context()
        strand.gr_context.run(opener.set, opener.get())
        self._waiting[strand] = Wait(never, self.program.now)
        self.wake()

    def is_alive(self, thread: threading.Thread) -> bool:
        strand = self.strands.get(thread)
        return strand is not None and not strand.dead and not strand.is_exiting

    def wake(self) -> None:
        """Look soon whether a wait is over."""
        if not self._is_due:
            self._plan(self.loop.call_soon(self._run))
            self._is_due = True

    def _plan(self, handle: asyncio.Handle | None) -> None:
        if self._next is not None:
            self._next.cancel()
        self._next, self._is_due = handle, False

    def _run(self) -> None:
        """Let the threads run in turn, until all of them wait."""
        loop, program = self.loop, self.program
        if next(self._ready(), None) is None:
            self._plan_next_end()
            return
        with self._surroundings(), _without_loop():
            for _ in range(SWITCHES_AT_ONCE):
                strand = next(self._ready(), None)
                if strand is None or program.is_struck or program.fatal:
                    self._rest_s = 0
                    self._plan_next_end()
                    return
                if not program.may_continue():  # a fake module has paused or killed the process
                    self._plan(loop.call_soon(self._run))
                    return
                del self._waiting[strand]
                strand.parent = getcurrent()
                strand.switch()
        self._rest_s = min(2 * self._rest_s + 0.001, LONGEST_REST_S)
        self._plan(loop.call_later(self._rest_s, self._run))

    def _ready(self) -> Iterator[Strand]:
        for strand, wait in self._waiting.items():
            if wait.end <= self.program.now or wait.done() or (self._handlers and strand.is_main):
                yield strand

    def _plan_next_end(self) -> None:
        end = min((wait.end for wait in self._waiting.values()), default=NEVER)
        self._plan(self.loop.call_at(end / 1e6, self._run) if end < NEVER else None)

    def wait(
        self, done: Callable[[], object], timeout_s: float | None = None, is_step: bool = True
    ) -> bool:
        """Let the other threads run until `done()` is true. Returns False after the timeout."""
        me = getcurrent()
        assert isinstance(me, Strand)
        if self._is_ended:
            me.refusals += 1
            if me.refusals > 100:
                _abandoned.append(me)
                me.parent.switch()
            raise GreenletExit
        me.lock_count = 0
        end = NEVER
        if timeout_s is not None:
            end = self.program.now + ceil(min(max(timeout_s, 0) * 1e6, NEVER))
        if is_step:
            self._count_step()
        self._suspend(me, Wait(done, end))
        if is_step:
            self._count_step()
        while self._handle_signal():
            self._suspend(me, Wait(done, end))
        return bool(done())

    def _suspend(self, me: Strand, wait: Wait) -> None:
        with _without_loop():
            self._waiting[me] = wait
            me.parent.switch()

    def step(self, before_death: Callable[[], object] | None = None) -> None:
        """A step without a wait: a kill or a signal can strike, but no other thread runs."""
        if not self._is_ended:
            self._count_step(before_death)
            self._handle_signal()

    def _count_step(self, before_death: Callable[[], object] | None = None) -> None:
        if getcurrent().has_steps and not self._survives_step():
            if before_death:
                before_death()
            self.wait(never, is_step=False)

    def interrupt(self, handler: Callable[[Any], object]) -> None:
        """Make the main thread call a signal's handler, with a frame."""
        self._handlers.append(handler)
        self.wake()

    def _handle_signal(self) -> bool:
        if not (self._handlers and getcurrent().is_main):
            return False
        self.signal_count += 1
        self._handlers.pop(0)(self.gi_frame)
        return True

    def note_error(self, error: BaseException) -> None:
        """The script has caught an error."""
        self.program.forget_death(error)
        if is_kafka_error(error):
            self._caught = self.program.now, self.program.fetch_count, error

    def with_cause(self, ending: SystemExit) -> SystemExit:
        """Many scripts leave their `except KafkaError` before they call `sys.exit(1)`."""
        caught_at, fetch_count, error = self._caught
        has_gone_on = self.program.fetch_count > fetch_count + 1  # one may have been on its way
        if not (ending.__context__ or has_gone_on or self.program.now > caught_at + GIVING_UP_US):
            ending.__context__ = error
        return ending

    def sleep(self, seconds: float) -> None:
        self.wait(never, seconds)

    def exit_at_once(self, status: object) -> None:
        """`os._exit`: no thread runs again, not even its `finally` blocks."""
        self.program.fail(self.with_cause(SystemExit(status)))
        _abandoned.extend(self.strands.values())
        self.strands.clear()
        self.wait(never, is_step=False)

    def _survives_step(self) -> bool:
        frame: FrameType | None = sys._getframe()
        while frame is not None and not self._is_own(frame):
            frame = frame.f_back
        self.gi_frame = frame or self.gi_frame
        return self.program.survives_step(self)

    def end(self) -> None:
        """End all threads, to free their memory. Their `finally` blocks begin, but cannot wait."""
        self._is_ended = True
        with self._surroundings(), _without_loop():
            for strand in [*self.strands.values()]:
                if self._would_go_on(strand):
                    _abandoned.append(strand)
                    continue
                with suppress(BaseException):
                    strand.parent = getcurrent()
                    strand.throw()
        self._waiting.clear()
        self.strands.clear()
        self.gi_frame = None

    def _would_go_on(self, strand: Strand) -> bool:
        """Whether the script would catch the exception that ends this thread."""
        frame = strand.gr_frame
        while frame is not None:
            if self._is_own(frame):
                source = "".join(linecache.getlines(frame.f_code.co_filename))
                if frame.f_lineno in _lines_that_catch_all(source):
                    return True
            frame = frame.f_back
        return False


@lru_cache
def _lines_that_catch_all(source: str) -> set[int]:
    """The lines inside each `try` that has a bare `except`, or one for BaseException."""
    lines: set[int] = set()
    with suppress(SyntaxError):  # the file has changed since it was imported
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Try) and any(map(_catches_all, node.handlers)):
                lines.update(range(node.lineno, node.handlers[0].lineno))
    return lines


def _catches_all(handler: ast.ExceptHandler) -> bool:
    return handler.type is None or "BaseException" in ast.unparse(handler.type)


@contextmanager
def _without_loop() -> Iterator[None]:
    """Python keeps the running loop and its task for each real thread, which all strands share."""
    loop = asyncio._get_running_loop()
    task = loop and asyncio.current_task(loop)
    if loop and task:
        asyncio._leave_task(loop, task)
    asyncio._set_running_loop(None)
    try:
        yield
    finally:
        asyncio._set_running_loop(loop)
        if loop and task:
            asyncio._enter_task(loop, task)


def _current() -> greenlet | None:
    """None while Python exits, when a client's `__del__` may still take a lock."""
    return None if sys.is_finalizing() else getcurrent()


def current_strand() -> Strand | None:
    """None outside of a script."""
    me = _current()
    return me if isinstance(me, Strand) else None


class Lock:
    """A real lock, so a library may keep it afterwards. A strand waits for it in virtual time."""

    def __init__(self) -> None:
        self._real = allocate_lock()
        self._waiter_count = 0
        self.release, self.locked = self._real.release, self._real.locked

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        real = self._real
        me = current_strand()
        if me is None or not blocking or (real.locked() and is_in_debugger()):
            return real.acquire(blocking, timeout)
        me.lock_count += 1
        if me.lock_count > LOCKS_AT_ONCE:
            me.threads.wait(never, 0.001, is_step=False)
        if real.locked() or self._waiter_count:  # or a loop that takes it again would starve them
            self._waiter_count += 1
            try:
                me.threads.wait(lambda: not real.locked(), None if timeout < 0 else timeout)
            finally:
                self._waiter_count -= 1
        return real.acquire(blocking=False)

    __enter__ = acquire

    def __exit__(self, *_: object) -> None:
        self.release()

    def _at_fork_reinit(self) -> None:
        self._real._at_fork_reinit()  # type: ignore[attr-defined]


class RLock:
    """A lock that its owner may acquire again. Python itself calls the private methods."""

    def __init__(self) -> None:
        self._lock, self._count = Lock(), 0
        self._owner: greenlet | None = None
        self.locked, self._at_fork_reinit = self._lock.locked, self._lock._at_fork_reinit

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if not self._is_owned() and not self._lock.acquire(blocking, timeout):
            return False
        self._owner = _current()
        self._count += 1
        return True

    def release(self, *_: object) -> None:
        if not self._is_owned():
            raise RuntimeError("cannot release un-acquired lock")
        self._count -= 1
        if self._count == 0:
            self._release_save()

    __enter__, __exit__ = acquire, release

    def _is_owned(self) -> bool:
        return self._count > 0 and self._owner is _current()

    def _recursion_count(self) -> int:
        return self._count if self._is_owned() else 0

    def _release_save(self) -> int:
        count, self._count, self._owner = self._count, 0, None
        self._lock.release()
        return count

    def _acquire_restore(self, count: int) -> None:
        self.acquire()
        self._count = count


def in_script(real: Any, simulated: Callable[..., Any]) -> Any:
    """A function that calls `simulated` with the current strand first, or `real` without one."""

    def either(*arguments: Any, **named: Any) -> Any:
        me = current_strand()
        return simulated(me, *arguments, **named) if me is not None else real(*arguments, **named)

    return either


def is_teardown(error: BaseException, program: ProgramState) -> bool:
    """Whether the simulator has raised this to end a thread."""
    is_ending = program.has_ended or program.fatal is not None
    return isinstance(error, GreenletExit) or (is_ending and not isinstance(error, Exception))


def _start(me: Strand, thread: threading.Thread) -> None:
    if thread in me.threads.strands:
        raise RuntimeError("threads can only be started once")
    is_users = is_called_by_user()

    def run() -> None:
        try:
            thread.run()
        except SystemExit:
            pass
        except BaseException as error:  # it ends this thread, and not the process
            if isinstance(error, KeyboardInterrupt) or is_teardown(error, me.threads.program):
                raise
            me.threads.program.note_death("thread", error, is_users=is_users)
            details = type(error), error, error.__traceback__, thread
            threading.excepthook(threading.ExceptHookArgs(details))

    code = getattr(thread, "_target", None) or thread.run
    is_clients = str(getattr(code, "__module__", "")).startswith("kafka.")
    me.threads.spawn(thread, run, has_steps=not is_clients)


def _join(me: Strand, thread: threading.Thread, timeout: float | None = None) -> None:
    if thread is me.thread or thread not in me.threads.strands:
        raise RuntimeError("cannot join the current thread, or one that has not started")
    me.threads.wait(lambda: not me.threads.is_alive(thread), timeout)


def _fail(me: Strand, future: Any, exception: Any, real: Any = Future.set_exception) -> None:
    """An executor keeps a job's error to itself, unless somebody asks for the result.

    A loop over several results ends at the first error, so that one stands for all of its kind.
    """
    if not hasattr(future, "is_unwanted"):
        is_job = package_of(sys._getframe(2).f_globals) == "concurrent"
        death = future.death = me.threads.program.note_death("job", exception, is_users=is_job)
        origin = future.origin = type(exception).__name__, death.line
        checked = me.threads.checked_errors
        death.is_unhandled = lambda: origin not in checked
    real(future, exception)


def _retrieve(real: Any, me: Strand, future: Any, timeout: float | None = None) -> Any:
    try:
        return real(future, timeout)
    finally:
        if hasattr(future, "death"):
            me.threads.checked_errors.add(future.origin)


def _cancel(me: Strand, future: Any, real: Any = Future.cancel) -> Any:
    """The script gives up a result, as `Executor.map` does after an error or a timeout."""
    future.is_unwanted = True
    if death := getattr(future, "death", None):
        death.is_unhandled = lambda: False
    return real(future)


def _living(me: Strand) -> list[threading.Thread]:
    return [*filter(me.threads.is_alive, me.threads.strands)]


def replacements() -> Iterator[Patch]:
    """What a script finds in `threading`."""
    yield from ((threading, "Lock", Lock), (threading, "RLock", RLock))
    yield threading, "_allocate_lock", Lock  # `Condition.wait` sleeps on one
    simulated: dict[tuple[Any, str], Callable[..., Any]] = {
        (threading.Thread, "start"): _start,
        (Future, "set_exception"): _fail,
        (Future, "cancel"): _cancel,
        (Future, "result"): partial(_retrieve, Future.result),
        (Future, "exception"): partial(_retrieve, Future.exception),
        (threading.Thread, "join"): _join,
        (threading.Thread, "is_alive"): lambda me, thread: me.threads.is_alive(thread),
        (threading, "current_thread"): lambda me: me.thread,
        (threading, "main_thread"): lambda me: next(iter(me.threads.strands)),
        (threading, "get_ident"): lambda me: 1 + [*me.threads.strands].index(me.thread),
        (threading, "enumerate"): _living,
        (threading, "active_count"): lambda me: len(_living(me)),
    }
    for (owner, name), function in simulated.items():
        yield owner, name, in_script(getattr(owner, name), function)
