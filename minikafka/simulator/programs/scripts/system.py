"""Calls to the operating system that would end, block or expose the user's process.

simulator/programs/aio/environment.py has those that it also replaces for `mk.asyncio_program`.
"""

from __future__ import annotations

import _thread
import os
import select
import signal
import socket
import threading
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from errno import ECONNREFUSED
from functools import partial
from multiprocessing.pool import ThreadPool
from multiprocessing.process import BaseProcess
from multiprocessing.synchronize import Condition
from typing import Any

from minikafka.simulator.programs.aio.environment import REFUSED
from minikafka.simulator.programs.aio.patches import Patch
from minikafka.simulator.programs.scripts.threads import Strand, in_script

SERVER = "start a server", "give mk.script a fake module for that module"
THREADING = "use threading, or concurrent.futures.ThreadPoolExecutor"

_is_in_handler = ContextVar("is_in_handler", default=False)
"""A real handler runs in the main thread, so it may call `signal.signal`."""


def _connect(me: Strand, address: Any, *_: object, **__: object) -> socket.socket:
    """Many scripts wait until Kafka's port is open. It is, unless all brokers are dead."""
    sockets = me.threads.loop.sockets
    brokers = sockets.aliases.get(f"{address[0]}:{address[1]}")
    if brokers is None:
        me.threads.program.refuse(*REFUSED["socket.connect"])
    refusals = sockets.refusals()
    if all(broker in refusals for broker in brokers):
        me.threads.sleep(refusals[brokers[0]])
        raise ConnectionRefusedError(ECONNREFUSED, "Connection refused")
    return socket.socket()


def _select(me: Strand, *arguments: Any, real: Any = select.select) -> Any:
    """It looks at the real files, but waits in virtual time."""
    look = partial(real, *arguments[:3], 0)
    if not any(look()):
        me.threads.wait(lambda: any(look()), *arguments[3:])
    return look()


def _signal(send: Callable[..., None], me: Strand, *arguments: int) -> None:
    """The handler runs in the sender's thread, where `sys.exit` would end only that thread."""
    before = _is_in_handler.set(True)
    try:
        send(*arguments)
    except SystemExit as error:
        if me.thread is threading.main_thread():
            raise
        me.threads.exit_at_once(error.code)
    finally:
        _is_in_handler.reset(before)


def _set_handler(real: Any, me: Strand, signalnum: int, handler: Any) -> Any:
    if me.thread is not threading.main_thread() and not _is_in_handler.get():
        raise ValueError("signal only works in main thread of the main interpreter")
    return real(signalnum, handler)


def _pause(me: Strand) -> None:
    count = me.threads.signal_count
    me.threads.wait(lambda: me.threads.signal_count > count)


def _refusal(attempt: str, advice: str) -> Callable[..., Any]:
    return lambda me, *_, **__: me.threads.program.refuse(attempt, advice)


def replacements() -> Iterator[Patch]:
    """What a script finds in `os`, `signal`, `socket`, `multiprocessing` and their like."""
    simulated: dict[tuple[Any, str], Callable[..., Any]] = {
        (os, "_exit"): lambda me, status: me.threads.exit_at_once(status),
        (signal, "pause"): _pause,
        (signal, "signal"): partial(_set_handler, signal.signal),
        (socket, "create_connection"): _connect,
        (socket, "gethostbyaddr"): lambda me, name: (name, [], []),  # `getfqdn` would ask DNS
        (socket.socket, "listen"): _refusal(*SERVER),
        (BaseProcess, "start"): _refusal(*REFUSED["os.fork"]),
        (select, "select"): _select,
        (ThreadPool, "_setup_queues"): _refusal("use a pool of multiprocessing", THREADING),
        (Condition, "wait"): _refusal("wait for an event of multiprocessing", THREADING),
        (_thread, "start_new_thread"): _refusal("start a thread with _thread", THREADING),
        (_thread, "interrupt_main"): _refusal("interrupt its main thread", "set a threading.Event"),
        (os, "kill"): partial(_signal, os.kill),
        (signal, "raise_signal"): partial(_signal, signal.raise_signal),
    }
    for (owner, name), function in simulated.items():
        if hasattr(owner, name):  # Windows has no `pause`
            yield owner, name, in_script(getattr(owner, name), function)
