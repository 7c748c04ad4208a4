"""What belongs to one start of a script, and is in place only while its code runs.

sys.modules             its own modules, and the fake modules (modules.py)
sys.argv, os.environ    its own copies, and its own working directory
atexit, logging         what it registers or sets up does not reach the user's process
sys.stdout, warnings    the same, and its default timeout for sockets
"""

from __future__ import annotations

import _threading_local
import atexit
import logging
import os
import queue
import socket
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import thread as executors
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from os import chdir
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakValueDictionary

from minikafka.simulator.programs.aio.patches import Patch, Patches
from minikafka.simulator.programs.scripts import asyncio_run, files, system, threads
from minikafka.simulator.programs.scripts.clients import Clients
from minikafka.simulator.programs.scripts.command import Command
from minikafka.simulator.programs.scripts.modules import Modules


class ExitCall(NamedTuple):
    """What `atexit.register` has got, and the same with its arguments."""

    function: object
    run: Callable[[], object]


class Surroundings:
    """The settings of the script while it is not running, and of the test while it is."""

    def __init__(self, command: Command, modules: Modules) -> None:
        self.clients = Clients()
        self.exit_calls: list[ExitCall] = []
        self._command = command
        self._modules = modules
        self._executor_queues: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()
        self._loggers = [(each, _copy_state(each)) for each in _loggers()]
        self._timeout = socket.getdefaulttimeout()
        self._environ = os.environ
        self._variables = _variables_in(os.environ)
        self._shared_streams = ["stdin", "stdout", "stderr"]  # until the script replaces one
        self._other_directory: str | None = None  # only after the script has changed its own
        patches: list[Patch] = [
            *threads.replacements(),
            *asyncio_run.replacements(),
            *files.replacements(),
            *system.replacements(),
            *self.clients.replacements(),
            *_for_threads(),
            (executors, "_threads_queues", self._executor_queues),
            (executors, "_shutdown", False),
            (executors, "_global_shutdown_lock", nullcontext()),  # a thread may rest inside it
            *modules.replacements(),
            (sys, "argv", [str(command.file), *command.arguments]),
            (sys, "path", [str(command.folder), *sys.path]),
            (sys, "excepthook", sys.excepthook),
            (threading, "excepthook", threading.excepthook),
            (os, "chdir", threads.in_script(os.chdir, lambda _, path: self._move_to(path))),
            (os, "environ", os.environ),
            (atexit, "register", self._at_exit),
            (atexit, "unregister", self._not_at_exit),
            (warnings, "filters", [*warnings.filters]),
            (warnings, "showwarning", warnings.showwarning),
            (logging, "_warnings_showwarning", None),
            (logging, "_handlerList", []),  # `dictConfig` closes all of these
            (logging, "_handlers", WeakValueDictionary()),
            (logging.root.manager, "_disable", logging.root.manager.disable),
            (logging.root.manager, "loggerDict", {**logging.root.manager.loggerDict}),
        ]
        self._patches = Patches(patches)

    def run_main(self) -> None:
        os.environ.update(self._command.env)
        _read_time_zone()
        self._modules.run_main(self._patches)

    def _move_to(self, directory: str) -> None:
        self._other_directory = self._other_directory or os.getcwd()
        chdir(directory)

    def _at_exit(self, call: Callable[..., Any], /, *arguments: Any, **named: Any) -> Any:
        self.exit_calls.append(ExitCall(call, partial(call, *arguments, **named)))
        return call

    def _not_at_exit(self, call: object) -> None:
        self.exit_calls = [each for each in self.exit_calls if each.function != call]

    def stop_executors(self) -> None:
        """At its exit, Python tells the workers of each `ThreadPoolExecutor` to finish."""
        vars(executors)["_shutdown"] = True
        for work in [*self._executor_queues.values()]:
            work.put(None)

    @contextmanager
    def entered(self) -> Iterator[None]:
        with self._modules.entered(), self._patches:
            self._swap_settings()
            streams = {name: getattr(sys, name) for name in self._shared_streams}
            try:
                yield
            finally:
                for name, stream in streams.items():
                    if getattr(sys, name) is not stream:
                        self._shared_streams.remove(name)
                        self._patches.keep(sys, name, stream)
                self._swap_settings()

    def _swap_settings(self) -> None:
        """Exchange the script's settings that are no attributes with those of the process."""
        if directory := self._other_directory:
            self._other_directory = os.getcwd()
            with suppress(FileNotFoundError):  # a temporary folder can go before the run is closed
                chdir(directory)
        for place, (logger, state) in enumerate(self._loggers):
            self._loggers[place] = logger, vars(logger)
            logger.__dict__ = state
        timeout, self._timeout = self._timeout, socket.getdefaulttimeout()
        socket.setdefaulttimeout(timeout)
        self._swap_variables()

    def _swap_variables(self) -> None:
        """The script uses the real `os.environ`, which refuses what it would in a real process."""
        environ, wanted = self._environ, self._variables
        self._variables = present = _variables_in(environ)
        if wanted == present:
            return
        zone = environ.get("TZ")
        for name in present.keys() - wanted.keys():
            del environ[os.fsdecode(name)]
        for name, value in wanted.items() - present.items():
            environ[os.fsdecode(name)] = os.fsdecode(value)
        if environ.get("TZ") != zone:
            _read_time_zone()


def _read_time_zone() -> None:
    """The C library remembers the zone, which a script may have of its own, as under Django."""
    if sys.platform != "win32":
        time.tzset()


def _variables_in(environ: Mapping[str, str]) -> dict[Any, Any]:
    """A copy that is not decoded, because that would slow down each turn."""
    return {**getattr(environ, "_data", environ)}  # a test may have replaced it with a dict


def _loggers() -> list[logging.Logger]:
    known = [logging.root, *logging.root.manager.loggerDict.values()]
    return [each for each in known if isinstance(each, logging.Logger)]


def _copy_state(logger: logging.Logger) -> dict[str, Any]:
    return vars(logger) | {
        "handlers": [*logger.handlers],
        "filters": [*logger.filters],
        "_cache": {},
    }


def _for_threads() -> Iterator[Patch]:
    """Modules that have taken a name from `time` or `threading`, or are written in C."""
    yield threading, "_time", time.monotonic
    yield threading, "local", _threading_local.local
    yield _threading_local, "RLock", threads.RLock
    yield _threading_local, "current_thread", lambda: threading.current_thread()
    yield queue, "time", time.monotonic
    for module in queue, sys.modules.get("aiosqlite.core"):
        if hasattr(module, "SimpleQueue"):
            yield module, "SimpleQueue", queue.Queue
