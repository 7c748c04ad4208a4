"""What an asyncio program finds around it, while one of its turns runs and only then.

      clocks                      the simulator's; `time.sleep` blocks the program in virtual time
      random, uuid4, os.urandom   seeded
      signal handlers, alarms     the program's own, and not those of the user's process
      sockets, processes, threads refused, and so are database drivers (databases.py)
      other waits                 end in an error (watchdog.py)
      aiokafka                    its sets are sorted, so string hashes do not decide its order

time-machine replaces the wall clock, which `datetime.now` reads in C. It leaves `monotonic` alone.
"""

from __future__ import annotations

import asyncio
import logging
import os
import random
import signal
import sys
import threading
import time
from _thread import get_ident
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar
from functools import cache, partial
from importlib import import_module
from inspect import getattr_static, unwrap
from types import BuiltinFunctionType, FunctionType
from typing import Any

from minikafka.engine.consumer.lookups import CLOCK_ADVICE
from minikafka.simulator.programs import real_sleep
from minikafka.simulator.programs.aio import PATCHING, databases
from minikafka.simulator.programs.aio.loop import Loop
from minikafka.simulator.programs.aio.patches import Patch, Patches
from minikafka.simulator.programs.aio.state import FAKE, ProgramState
from minikafka.simulator.programs.aio.watchdog import is_in_debugger, watching
from minikafka.simulator.programs.deaths import CLIENT_LIBRARIES, is_kafka_error
from minikafka.simulator.programs.process import muted
from minikafka.support.extras import needs
from minikafka.support.origins import users_modules

with needs("simulated asyncio code", "lab"):
    import time_machine

THREAD = "start a thread", "run the service with mk.script, or use aiokafka and asyncio.to_thread"
REFUSED = {
    **dict.fromkeys(
        [f"socket.{it}" for it in ("connect", "sendto", "sendmsg", "getaddrinfo", "gethostbyname")],
        ("use the real network", f"use aiokafka or mk.script for Kafka, open no port, and {FAKE}"),
    ),
    **dict.fromkeys(
        ["subprocess.Popen", "os.system", "os.exec", "os.fork", "os.posix_spawn", "os.spawn"],
        ("start a subprocess", "call a function instead, or use sim.process"),
    ),
}
CONFLUENT = (
    "use confluent-kafka, which has its own threads and sockets",
    "use aiokafka or kafka-python, or kill a real process as docs/test-your-service.md shows",
)
REGISTRATOR = "faststream._internal.broker.registrator"
NATIVE_LOOPS = "uvloop", "winloop"
"""No audit hook sees their sockets, which are in C. scripts/asyncio_run.py replaces them."""
NATIVE_LOOP = "use a real loop of uvloop or winloop", "use asyncio's loop"

_current: dict[int, ProgramState] = {}
"""The running program, by thread. Other threads keep the real functions."""


def _in_turn(real: Any, simulated: Callable[..., Any]) -> Any:
    """A function that also behaves well if somebody keeps it after the turn."""

    def either(*arguments: Any, **named: Any) -> Any:
        if (running := _current.get(get_ident())) is None:
            return real(*arguments, **named)
        return simulated(running, *arguments, **named)

    return either


def _sleep(program: ProgramState, seconds: float) -> None:
    if program.sleep is not None:
        program.sleep(seconds)
    else:
        program.set_clocks(program.now + round(max(0, seconds) * 1e6))


def _get_handler(program: ProgramState, signalnum: int) -> Any:
    return program.signal_handlers.get(signalnum, signal.SIG_DFL)


def _set_handler(program: ProgramState, signalnum: int, handler: Any) -> Any:
    before = _get_handler(program, signalnum)
    program.signal_handlers[signalnum] = handler
    return before


def _raise_signal(program: ProgramState, number: int) -> None:
    if callable(handler := _get_handler(program, number)):
        handler(number, None)
    elif handler == signal.SIG_DFL:
        sys.exit(128 + number)


def _kill(program: ProgramState, pid: int, number: int) -> None:
    if pid != os.getpid():
        program.refuse("signal another process", "call `kill` on a process from sim.process")
    if number:
        _raise_signal(program, number)


SIMULATED: dict[Any, Callable[..., Any]] = {
    time.monotonic: ProgramState.time,
    time.perf_counter: ProgramState.time,
    time.monotonic_ns: lambda program: program.now * 1_000,
    time.perf_counter_ns: lambda program: program.now * 1_000,
    **dict.fromkeys([time.sleep, real_sleep.REAL_SLEEP, real_sleep.sleep], _sleep),
    os.urandom: lambda program, count: program.random.randbytes(count),
    signal.signal: _set_handler,
    signal.getsignal: _get_handler,
    signal.raise_signal: _raise_signal,
    signal.set_wakeup_fd: lambda program, fd, **_: -1,
    os.kill: _kill,
}
if sys.platform not in ("win32", "emscripten"):  # a real alarm would end the user's process
    SIMULATED[signal.alarm] = lambda program, seconds: 0
    SIMULATED[signal.setitimer] = lambda program, *_: (0.0, 0.0)
FUNCTIONS = {real: _in_turn(real, simulated) for real, simulated in SIMULATED.items()}


class _IsAnySet(type):
    def __instancecheck__(cls, value: object) -> bool:
        return isinstance(value, cls.__bases__[0])


def _sorted(kind: type) -> type:
    """A kind of set that yields tuples and strings in sorted order."""

    def in_order(items: Any) -> Iterator[Any]:
        found = [*kind.__iter__(items)]  # type: ignore[attr-defined]
        if found and isinstance(found[0], tuple | str):
            found.sort(key=repr)
        return iter(found)

    return _IsAnySet(kind.__name__, (kind,), {"__iter__": in_order})


SETS = {"set": _sorted(set), "frozenset": _sorted(frozenset)}
WITH_SETS = [
    *("client", "cluster", "admin.client", "producer.transaction_manager"),
    *("consumer.consumer", "consumer.group_coordinator", "consumer.subscription_state"),
]


_SEND_BEGAN: ContextVar[int] = ContextVar("send_began", default=0)


async def _send(real: Any, program: ProgramState, *given: Any, **named: Any) -> Any:
    """A record may wait for metadata or memory before `_append` sees it."""
    _SEND_BEGAN.set(program.now)
    try:
        return await real(*given, **named)
    finally:
        _SEND_BEGAN.set(0)


def content_of(timestamp: int, *parts: object) -> tuple[object, ...]:
    """What identifies a record, whether its key and value are bytes or another kind of buffer."""
    buffers = (part for part in parts if isinstance(part, bytes | bytearray | memoryview))
    return timestamp, *map(bytes, buffers)


def _append(
    program: ProgramState, real: Any, builder: Any, *, timestamp: Any, **fields: Any
) -> Any:
    """aiokafka reads the clock for a record's timestamp in C. A sweep needs the exact time."""
    timestamp = program.now // 1_000 if timestamp is None else timestamp
    appended = real(builder, timestamp=timestamp, **fields)
    if appended is not None:  # otherwise the batch is full
        content = content_of(timestamp, fields["key"], fields["value"])
        program.sends.setdefault(content, deque()).append(_SEND_BEGAN.get() or program.now)
    return appended


async def _add_message(
    real: Any, program: ProgramState, buffer: Any, place: Any, *given: Any, **named: Any
) -> Any:
    """aiokafka takes a record. In a transaction, only the commit promises anything."""
    future = await real(buffer, place, *given, **named)
    if not getattr(buffer._txn_manager, "transactional_id", None):
        batch = buffer._batches[place][-1]  # the caller may cancel the record's own future
        program.note_buffered(place, [*given[:2]], batch.future.done)
    return future


def _accumulate(
    real: Any, program: ProgramState, buffer: Any, place: Any, *given: Any, **named: Any
) -> Any:
    """The same for kafka-python, which fails its records itself if it has to close by force."""
    result = real(buffer, place, *given, **named)
    manager = buffer.config.get("transaction_manager")
    if (future := result[0]) is not None and not getattr(manager, "transactional_id", None):
        program.note_buffered(
            place,
            [*given[1:3]],
            lambda: future.is_done and "forcefully" not in str(future.exception),
        )
    return result


def _check_times(
    real: Any, _: ProgramState, consumer: Any, timestamps: Any, *rest: Any, **named: Any
) -> Any:
    """Both clients refuse a negative time, but their error would blame the user's code."""
    for time_ms in map(int, timestamps.values()):
        if time_ms < 0:
            raise ValueError(f"The target time {time_ms} cannot be negative. {CLOCK_ADVICE}")
    return real(consumer, timestamps, *rest, **named)


async def _run_in_place(work: Any, *arguments: Any, **_: Any) -> Any:
    """anyio has its own threads, in which FastStream runs handlers without `async`."""
    return await asyncio.get_running_loop().run_in_executor(None, work, *arguments)


def _in_order(
    _: ProgramState, awaitables: Any, real: Any = asyncio.as_completed, **named: Any
) -> Any:
    """`as_completed` would start coroutines in the order of their addresses."""
    return real([*map(asyncio.ensure_future, dict.fromkeys(awaitables))], **named)


def _as_declared(real: Any, broker: Any) -> list[Any]:
    """FastStream would start its subscribers in the order of their addresses."""
    declared = getattr(broker, "_Registrator__persistent_subscribers", [])
    places = {subscriber: place for place, subscriber in enumerate(declared)}
    return sorted(real.fget(broker), key=lambda it: places.get(it, len(places)))


def _log_exception(
    real: Any, program: ProgramState, logger: logging.Logger, *given: Any, **named: Any
) -> None:
    """A library catches the exception of a callback or a rebalance listener, and only logs it.

    A listener's commit often fails, and the consumer is written to go on after that.
    """
    error, package = sys.exception(), logger.name.partition(".")[0]
    if error and package in (*CLIENT_LIBRARIES, "concurrent"):
        is_listener = "coordinator" in logger.name
        if not (is_listener and is_kafka_error(error)):
            program.note_death("callback", error)
    real(logger, *given, **named | {"stacklevel": named.get("stacklevel", 1) + 2})


def _library_changes() -> Iterator[Patch]:
    modules = sys.modules
    start = _in_turn(threading.Thread.start, lambda program, _: program.refuse(*THREAD))
    yield threading.Thread, "start", start
    log = logging.Logger.exception
    yield logging.Logger, "exception", _in_turn(log, partial(_log_exception, log))
    yield asyncio, "as_completed", _in_turn(asyncio.as_completed, _in_order)
    if set_policy := vars(asyncio).get("set_event_loop_policy"):  # it would outlive the program
        yield asyncio, "set_event_loop_policy", _in_turn(set_policy, lambda program, policy: None)
    for name in NATIVE_LOOPS:
        if isinstance(kind := getattr(modules.get(name), "Loop", None), type):
            yield (
                kind,
                "__new__",
                _in_turn(kind.__new__, lambda program, _: program.refuse(*NATIVE_LOOP)),
            )
    for name in WITH_SETS:
        if module := modules.get(f"aiokafka.{name}"):
            yield from ((module, *each) for each in SETS.items())
    if module := modules.get("aiokafka.producer.message_accumulator"):
        real = module.BatchBuilder.append
        append = _in_turn(
            real, lambda program, *given, **named: _append(program, real, *given, **named)
        )
        yield module.BatchBuilder, "append", append
        add = module.MessageAccumulator.add_message
        yield module.MessageAccumulator, "add_message", _in_turn(add, partial(_add_message, add))
        kind = modules["aiokafka"].AIOKafkaProducer
        yield kind, "send", _in_turn(kind.send, partial(_send, kind.send))
        yield logging.getLogger("aiokafka"), "handlers", _quiet(logging.getLogger("aiokafka"))
    if module := modules.get("kafka.producer.record_accumulator"):
        add = module.RecordAccumulator.append
        yield module.RecordAccumulator, "append", _in_turn(add, partial(_accumulate, add))
    for package, name in ("kafka", "KafkaConsumer"), ("aiokafka", "AIOKafkaConsumer"):
        if kind := getattr(modules.get(package), name, None):
            look_up = kind.offsets_for_times
            yield kind, "offsets_for_times", _in_turn(look_up, partial(_check_times, look_up))
    if kind := getattr(modules.get(REGISTRATOR), "Registrator", None):
        yield kind, "subscribers", property(partial(_as_declared, kind.subscribers))
    if module := modules.get("anyio.to_thread"):
        real_run = module.run_sync
        yield module, "run_sync", _in_turn(real_run, lambda _, *it, **named: _run_in_place(*it))


def _quiet(logger: logging.Logger) -> list[logging.Handler]:
    """Each fault makes aiokafka log errors. They appear only if the user has set up logging."""
    return logger.handlers or [logging.NullHandler()]


def _replacement(value: object) -> Any:
    if type(value) in (BuiltinFunctionType, FunctionType):
        return FUNCTIONS.get(value)
    is_client = isinstance(value, type) and any(
        it.__name__.endswith(("Producer", "Consumer", "Impl")) and it.__module__.endswith("cimpl")
        for it in value.__mro__
    )
    return (
        _in_turn(value, lambda program, *_, **__: program.refuse(*CONFLUENT)) if is_client else None
    )


def _database_changes(allowed: set[str], spaces: list[dict[str, Any]]) -> Iterator[Patch]:
    refusals = {}
    for driver, owner, name in databases.connects():
        if driver in allowed:
            continue
        why = f"connect to a real database with {driver}", databases.ADVICE.format(driver)

        def refuse(
            program: ProgramState, *_: object, _why: tuple[str, str] = why, **__: object
        ) -> None:
            program.refuse(*_why)

        real = getattr_static(owner, name)
        if isinstance(real, classmethod):
            yield owner, name, classmethod(_in_turn(real.__func__, refuse))
        else:
            refusals[id(real)] = _in_turn(real, refuse)
            yield owner, name, refusals[id(real)]
    for space in spaces:  # for `from psycopg import connect`
        names = [name for name, value in [*space.items()] if id(value) in refusals]
        yield from ((_Space(space), name, refusals[id(space[name])]) for name in names)


def _changes_for(main: Any, drivers: set[str]) -> list[Patch]:
    """A name from `from time import monotonic` is replaced too, in the user's own modules."""
    while isinstance(main, partial):
        main = main.func
    clients = ("confluent_kafka", "confluent_kafka.admin", "confluent_kafka.cimpl")
    spaces = [
        vars(time),
        vars(os),
        vars(signal),
        getattr(unwrap(main), "__globals__", {}),  # in a worker, it is not in any module
        *users_modules(),
        *(vars(sys.modules[it]) for it in clients if it in sys.modules),
    ]
    changes = [*_library_changes(), *_database_changes(drivers, spaces)]
    for space in spaces:
        found = ((name, _replacement(value)) for name, value in [*space.items()])
        changes += [(_Space(space), name, new) for name, new in found if new]
    for cell in getattr(main, "__closure__", None) or ():
        with suppress(ValueError):  # the cell is empty
            changes += [
                (cell, "cell_contents", new) for new in [_replacement(cell.cell_contents)] if new
            ]
    return changes


class _Space:
    """The variables of a module, as attributes."""

    def __init__(self, names: dict[str, Any]) -> None:
        self.__dict__ = names


@cache
def prepare() -> None:
    """Python cannot remove an audit hook, so this one does nothing outside of a turn.

    A library that is first imported during a turn would run that turn without our changes.
    """
    for name in ("aiokafka.admin", "anyio.to_thread", REGISTRATOR, *NATIVE_LOOPS):
        with suppress(ImportError):
            import_module(name)
    databases.connects()

    def hook(event: str, arguments: Any) -> None:
        if _current and (running := _current.get(get_ident())):
            if event == "socket.getaddrinfo" and arguments[0] == "localhost" and is_in_debugger():
                return  # `breakpoint()` looks it up
            if event == "socket.getaddrinfo" and running.drivers:
                return  # psycopg looks up its server in Python
            if event in REFUSED:
                running.refuse(*REFUSED[event])
            if event == "import" and arguments[0] == "confluent_kafka":
                running.refuse(*CONFLUENT)
            if event == "import" and arguments[0] in ("uvloop.loop", "winloop.loop"):
                running.refuse(*NATIVE_LOOP)  # a fresh copy would not have our changes

    sys.addaudithook(hook)


class World:
    """The surroundings of one program."""

    def __init__(self, loop: Loop, main: Any) -> None:
        self.loop, self._main = loop, main
        self._random_state = random.Random(loop.program.random.random()).getstate()
        self._patches, self._module_count = Patches(), 0
        prepare()
        if getattr(main, "is_script", False):
            loop.program.drivers = databases.real_among(main.command.stand_ins)

    @contextmanager
    def entered(self) -> Iterator[None]:
        program, thread = self.loop.program, get_ident()
        with PATCHING, ExitStack() as undo:
            if self._module_count != len(sys.modules):  # the program may import a library later
                self._patches = Patches(_changes_for(self._main, program.drivers))
                self._module_count = len(sys.modules)
            undo.enter_context(watching(program))
            undo.enter_context(self._patches)
            undo.callback(self._swap_random)
            self._swap_random()
            undo.enter_context(_as_running(self.loop))
            program.wall_clock = undo.enter_context(time_machine.travel(program.time(), tick=False))
            outer = _current.get(thread)  # the garbage collector can close a loop at any time
            undo.callback(
                lambda: _current.update({thread: outer}) if outer else _current.pop(thread)
            )
            _current[thread] = program
            yield

    def close(self) -> None:
        """End the tasks of a program whose run is over."""
        if not self.loop.is_closed():
            silence = Patches([(logging.Logger, "handle", lambda *_: None)])
            with muted(), silence, self.entered():
                self.loop.end_tasks()

    def _swap_random(self) -> None:
        state, self._random_state = self._random_state, random.getstate()
        random.setstate(state)


@contextmanager
def _as_running(loop: Loop) -> Iterator[None]:
    """In Jupyter, another loop is running, and one of its tasks has called the simulator."""
    outer, hooks = asyncio._get_running_loop(), sys.get_asyncgen_hooks()
    if task := outer and asyncio.current_task(outer):
        asyncio._leave_task(outer, task)
    asyncio._set_running_loop(loop)
    sys.set_asyncgen_hooks(None, lambda it: loop.is_closed() or loop.create_task(it.aclose()))  # type: ignore[arg-type]
    try:
        yield
    finally:
        sys.set_asyncgen_hooks(*hooks)
        asyncio._set_running_loop(outer)
        if outer and task:
            asyncio._enter_task(outer, task)
