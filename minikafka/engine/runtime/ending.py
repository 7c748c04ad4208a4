"""Handles clients that are still open when a program exits or forks.

    producer = mk.Producer("localhost:9092")
    producer.send("greetings", b"hello")       # waits in a batch for linger.ms …
                                               # … and here the program ends

At exit, Python stops the clients' threads without warning, so `_end` is registered to run first: a
producer sends its remaining records, and reports on standard error those that it could not deliver.
This also happens after an exception, Ctrl-C or `sys.exit()`, but not when the process is killed.
SIGTERM kills a Python process, unless the program has installed a handler for it.

A forked child has a copy of each client, but not its thread. It shares the connections with its
parent, and two processes that write to one connection would corrupt it. The copies therefore reject
every call with an error that explains this.
"""

from __future__ import annotations

import atexit
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Protocol
from weakref import WeakSet

from minikafka.engine.runtime.system import after_fork, monotonic
from minikafka.node import WorldStopped
from minikafka.ruleset import RuleError

EXIT_TIMEOUT_S = 10.0
"""The total time that an exiting program waits for its clients."""


class Client(Protocol):
    """The methods that this module needs from `client.facade.Facade`."""

    def _begin_end(self) -> None:
        """Start sending any remaining data without waiting for the outcome."""

    def _end(self, timeout_ms: float) -> str | None:
        """Close within `timeout_ms`. Returns a warning for the user, if there is one."""

    def _leave_to_parent(self) -> None:
        """Called in a forked child: reject every call from now on."""


_clients: WeakSet[Client] = WeakSet()
_watching = False


def watch(client: Client) -> None:
    """Close `client` when the program exits, unless it is already closed."""
    global _watching
    if not _watching:
        _watching = True
        atexit.register(_end)
        after_fork(_forked)
        processes = sys.modules.get("multiprocessing.process")
        if processes is not None and processes.parent_process() is not None:
            from multiprocessing.util import Finalize  # its workers exit without `atexit`

            Finalize(None, _end, exitpriority=1)
    _clients.add(client)


def in_a_thread(end: Callable[[], object], name: str) -> None:
    """Close an unreferenced client in the background."""
    with suppress(RuntimeError):  # Python is exiting, which also stops the client's thread
        threading.Thread(target=end, name=name, daemon=True).start()


def _end() -> None:
    threading.excepthook = partial(_report, threading.excepthook)
    deadline = monotonic() + EXIT_TIMEOUT_S
    try:
        # Start closing all clients first, since one with a dead broker may use the whole timeout.
        for client in list(_clients):
            try:
                client._begin_end()
            except RuleError as error:  # no call of the program has raised it
                _warn(str(error))
    except KeyboardInterrupt, SystemExit:
        deadline = monotonic()
    for client in list(_clients):
        try:
            warning = client._end(max(0.0, deadline - monotonic()) * 1_000)
        except KeyboardInterrupt, SystemExit:  # a second signal: the user does not want to wait
            deadline = monotonic()
            warning = client._end(0)
        except RuleError as error:
            warning = str(error)
        _warn(warning)


def _warn(warning: str | None) -> None:
    if warning and sys.stderr is not None:
        print(f"minikafka: {warning}", file=sys.stderr)


def _report(
    previous_hook: Callable[[threading.ExceptHookArgs], object], failure: threading.ExceptHookArgs
) -> None:
    """Ignore WorldStopped in daemon threads: their clients are expected to close at exit."""
    if not issubclass(failure.exc_type, WorldStopped):
        previous_hook(failure)


def _forked() -> None:
    global _watching
    _watching = False
    for client in list(_clients):
        client._leave_to_parent()
    _clients.clear()
