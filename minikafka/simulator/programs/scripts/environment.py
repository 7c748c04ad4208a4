"""What belongs to one start of a script, and is in place only while its code runs.

      sys.modules             its own modules, which it imports afresh, and the fake modules
      sys.argv, os.environ    its own copies, and its own working directory
      atexit, logging         what it registers or sets up does not reach the user's process
      sys.stdout, warnings    the same, and its default timeout for sockets

Most installed packages are imported once, and shared (packages.py).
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
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import thread as executors
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec, SourceFileLoader
from os import chdir
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakValueDictionary, finalize

from minikafka.simulator.programs.aio.databases import connects
from minikafka.simulator.programs.aio.patches import MISSING, Patch, Patches
from minikafka.simulator.programs.scripts import asyncio_run, files, packages, system, threads
from minikafka.simulator.programs.scripts.clients import Clients
from minikafka.simulator.programs.scripts.fake_modules import StandIns, compile_with_steps
from minikafka.support.origins import SCRIPT_MARK, is_users, package_of, variables_of

IMPORT = SourceFileLoader.exec_module


class Command(NamedTuple):
    """How a script is started."""

    file: Path
    source: bytes
    module: str  # its name with `-m`, and otherwise empty
    folder: Path  # the first entry of `sys.path`
    arguments: Sequence[str]
    env: Mapping[str, str]
    stand_ins: Mapping[str, Any]


class ExitCall(NamedTuple):
    """What `atexit.register` has got, and the same with its arguments."""

    function: object
    run: Callable[[], object]


class Surroundings:
    """It adds each shared package that the script imports to `libraries`."""

    def __init__(self, command: Command, libraries: set[str]) -> None:
        self.clients = Clients()
        self.exit_calls: list[ExitCall] = []
        self._command, self._libraries, self._stand_ins = command, libraries, command.stand_ins
        self._steps = StandIns(self._stand_ins.values())
        self._modules = {**self._stand_ins, "__main__": ModuleType("__main__")}
        self._services: set[str] = set()  # the user's own installed packages
        self._fresh_libraries = packages.fresh_libraries(self._stand_ins)
        self._hidden = {*self._fresh_among([*sys.modules.items()])}
        self._outside: dict[str, Any] = {}  # the hidden modules, while the script runs
        self._shared_count = 0  # of the modules that were there when its turn began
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
            (SourceFileLoader, "exec_module", threads.in_script(IMPORT, self._import)),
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
        command, main = self._command, self._modules["__main__"]
        main.__file__ = str(command.file)
        os.environ.update(command.env)
        _read_time_zone()
        first = command.module.partition(".")[0]
        self._sort_imports({first} if first else packages.imported_by(command.source))
        for name, stand_in in self._stand_ins.items():
            self._attach(name, stand_in)
        if command.module:
            main.__spec__ = ModuleSpec(command.module, None, origin=main.__file__)
            main.__package__ = main.__spec__.parent
        if main.__package__:
            import_module(main.__package__)
        self._run(main, command.source, main.__file__)

    def _import(self, _: threads.Strand, loader: SourceFileLoader, module: ModuleType) -> None:
        if is_users(vars(module)) or package_of(vars(module)) in self._services:
            self._run(module, loader.get_data(loader.path), loader.path)
            if package_of(vars(module)) in self._services:
                vars(module).update(_error_classes(self._outside.get(module.__name__)))
        else:
            IMPORT(loader, module)

    def _run(self, module: ModuleType, source: bytes, file: str) -> None:
        self._sort_imports(packages.imported_by(source))
        vars(module)[SCRIPT_MARK] = self._steps
        exec(compile_with_steps(source, file), vars(module))

    def _sort_imports(self, names: set[str]) -> None:
        """Decide for each installed package whether it is a library, or the user's own."""
        for name in names - {*self._stand_ins, *self._services, *self._libraries}:
            place = packages.installed_place(name, self._command.folder)
            if place and packages.is_service(place, self._command.file):
                self._services.add(name)
                self._hide(name)
            elif place and not name.startswith(self._fresh_libraries):
                self._libraries.add(name)

    def _hide(self, package: str) -> None:
        """The test may have imported the package too."""
        for name in [*sys.modules]:
            if name.partition(".")[0] == package and name not in self._modules:
                self._hidden.add(name)
                self._outside[name] = sys.modules.pop(name)
                self._shared_count -= 1

    def _fresh_among(self, modules: list[tuple[str, Any]]) -> dict[str, Any]:
        """The modules that each start imports for itself. A new copy of a driver could connect."""
        drivers = {driver.partition(".")[0] for driver, _, _ in connects()}
        return {
            name: module
            for name, module in modules
            if name.startswith(self._fresh_libraries)
            or name.partition(".")[0] in self._services
            or (
                type(module) is ModuleType
                and is_users(vars(module))
                and name.partition(".")[0] not in drivers
            )
        }

    def _attach(self, name: str, module: object) -> None:
        """Make a fake module such as "mysql.connector" an attribute of its package."""
        parent, _, child = name.rpartition(".")
        if not parent or parent in self._stand_ins:
            return
        try:
            package = import_module(parent)
        except ModuleNotFoundError as error:
            if not f"{parent}.".startswith(f"{error.name}."):  # the package imports a missing one
                raise
            package = self._modules[parent] = sys.modules[parent] = ModuleType(parent)
            package.__path__ = []
            self._attach(parent, package)
        self._patches.keep(package, child, vars(package).get(child, MISSING))
        setattr(package, child, module)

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

    def forget_finalizers(self) -> None:
        """Those of Django's signals would keep all of this start's modules in memory."""
        fresh = self._modules.keys() - self._stand_ins.keys()
        spaces = {id(variables_of(self._modules[name])) for name in fresh}
        for finalizer in [*vars(finalize)["_registry"]]:
            _, function, *_ = finalizer.peek() or (None, None)
            if id(getattr(function, "__globals__", None)) in spaces:
                finalizer.detach()

    def is_own(self, frame: FrameType) -> bool:
        """Whether a frame runs the code of the script, or of a module that it has imported."""
        name = frame.f_globals.get("__name__", "")
        module = sys.modules.get(name)
        is_loaded = getattr(module, "__dict__", None) is frame.f_globals
        return is_loaded and name not in self._stand_ins and is_users(frame.f_globals)

    def is_own_call(self) -> bool:
        """Whether the script has made this call, perhaps through a library.

        What a fake module opens survives a kill. So does what a package opens while it is imported.
        """
        frame: FrameType | None = sys._getframe()
        while frame is not None and _is_library_function(frame):
            frame = frame.f_back
        return frame is None or self.is_own(frame)

    @contextmanager
    def entered(self) -> Iterator[None]:
        modules = sys.modules
        names = {*self._hidden, *self._modules}
        self._outside = {name: modules.pop(name) for name in names if name in modules}
        self._shared_count = len(modules)
        modules.update(self._modules)
        with self._patches:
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
                if len(modules) > self._shared_count + len(self._modules):  # new ones come last
                    self._modules |= self._fresh_among([*modules.items()][self._shared_count :])
                for name in self._modules:
                    modules.pop(name, None)
                modules.update(self._outside)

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


def _error_classes(module: object) -> dict[str, type]:
    """A fake module raises the test's copy of such a class, so the script must catch that one."""
    classes = {name: it for name, it in variables_of(module).items() if type(it) is type}
    return {name: it for name, it in classes.items() if issubclass(it, Exception)}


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


def _is_library_function(frame: FrameType) -> bool:
    is_library = "__file__" in frame.f_globals and not is_users(frame.f_globals)
    return is_library and frame.f_code.co_name != "<module>"
