"""The modules of one start of a script, which are in `sys.modules` only while its code runs.

      sys.modules     between turns                       during the script's turn
      fresh           the test's copies, if it has any    this start's own copies
      fake            the real ones, if they exist        what the test has passed to `mk.script`
      libraries       ─────────────── imported once, and shared by both ───────────────

A restart gets a new `Modules`, so it imports the fresh modules again and finds none of their old
variables. Those are the user's own modules (packages.py), and two libraries that cannot be set up
twice in one process.
"""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from importlib import import_module
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import FrameType, ModuleType
from typing import Any
from weakref import finalize

from minikafka.simulator.programs.aio.databases import connects
from minikafka.simulator.programs.aio.patches import MISSING, Patch, Patches
from minikafka.simulator.programs.scripts import packages
from minikafka.simulator.programs.scripts.command import Command
from minikafka.simulator.programs.scripts.fake_modules import StandIns, compile_with_steps
from minikafka.simulator.programs.scripts.threads import Strand, in_script
from minikafka.support.origins import SCRIPT_MARK, is_users, package_of, variables_of

IMPORT = SourceFileLoader.exec_module
DJANGO = "django", "rest_framework"
PROMETHEUS = "prometheus", "starlette_prometheus", "starlette_exporter"
"""How the names of the two fresh libraries and of their plug-ins begin."""


class Modules:
    """Imports a script's modules, and exchanges them with the test's around each turn."""

    def __init__(self, command: Command, libraries: set[str]) -> None:
        self._command = command
        self._fakes = command.stand_ins
        self._steps = StandIns(self._fakes.values())  # makes each call of a fake module a step

        # The installed packages that the script has imported so far are of three kinds.
        self._own_packages: set[str] = set()
        self._fresh_libraries = _fresh_libraries(self._fakes)
        self._libraries = libraries  # of all starts, so that a search can name one that has state

        self._own = {**self._fakes, "__main__": ModuleType("__main__")}
        """What only this start sees in `sys.modules`."""
        self._hidden = {*self._fresh_among([*sys.modules.items()])}
        """The names of the test's copies of fresh modules, which the script must not see."""
        self._outside: dict[str, Any] = {}  # during a turn, the modules to put back afterwards
        self._shared_count = 0  # during a turn, how many shared modules there were at its start

    # --- turns ---
    @contextmanager
    def entered(self) -> Iterator[None]:
        modules = sys.modules
        names = {*self._hidden, *self._own}
        self._outside = {name: modules.pop(name) for name in names if name in modules}
        self._shared_count = len(modules)
        modules.update(self._own)
        try:
            yield
        finally:
            if len(modules) > self._shared_count + len(self._own):  # new ones come last
                self._own |= self._fresh_among([*modules.items()][self._shared_count :])
            for name in self._own:
                modules.pop(name, None)
            modules.update(self._outside)

    def _fresh_among(self, modules: list[tuple[str, Any]]) -> dict[str, Any]:
        """The modules that each start imports for itself. A new copy of a driver could connect."""
        drivers = {driver.partition(".")[0] for driver, _, _ in connects()}
        return {
            name: module
            for name, module in modules
            if name.startswith(self._fresh_libraries)
            or name.partition(".")[0] in self._own_packages
            or (
                type(module) is ModuleType
                and is_users(vars(module))
                and name.partition(".")[0] not in drivers
            )
        }

    # --- importing ---
    def replacements(self) -> Iterator[Patch]:
        yield SourceFileLoader, "exec_module", in_script(IMPORT, self._import)

    def run_main(self, patches: Patches) -> None:
        """Run the script. `patches` undoes its changes to shared packages after each turn."""
        command, main = self._command, self._own["__main__"]
        main.__file__ = str(command.file)
        first = command.module.partition(".")[0]
        self._classify({first} if first else packages.imported_by(command.source))
        for name, fake in self._fakes.items():
            self._attach(name, fake, patches)
        if command.module:
            main.__spec__ = ModuleSpec(command.module, None, origin=main.__file__)
            main.__package__ = main.__spec__.parent
        if main.__package__:
            import_module(main.__package__)
        self._run(main, command.source, main.__file__)

    def _import(self, _: Strand, loader: SourceFileLoader, module: ModuleType) -> None:
        is_in_own_package = package_of(vars(module)) in self._own_packages
        if not (is_in_own_package or is_users(vars(module))):
            IMPORT(loader, module)
            return
        self._run(module, loader.get_data(loader.path), loader.path)
        if is_in_own_package:
            vars(module).update(_error_classes(self._outside.get(module.__name__)))

    def _run(self, module: ModuleType, source: bytes, file: str) -> None:
        self._classify(packages.imported_by(source))
        vars(module)[SCRIPT_MARK] = self._steps
        exec(compile_with_steps(source, file), vars(module))

    def _classify(self, names: Collection[str]) -> None:
        """Before a module runs, decide the kind of each installed package that it imports."""
        for name in {*names} - {*self._fakes, *self._own_packages, *self._libraries}:
            place = packages.installed_place(name, self._command.folder)
            if place and packages.is_own(place, self._command.file):
                self._own_packages.add(name)
                self._hide(name)
            elif place and not name.startswith(self._fresh_libraries):
                self._libraries.add(name)

    def _hide(self, package: str) -> None:
        """The test may have imported the package too."""
        for name in [*sys.modules]:
            if name.partition(".")[0] == package and name not in self._own:
                self._hidden.add(name)
                self._outside[name] = sys.modules.pop(name)
                self._shared_count -= 1

    def _attach(self, name: str, module: object, patches: Patches) -> None:
        """Make a fake module such as "mysql.connector" an attribute of its package."""
        parent, _, child = name.rpartition(".")
        if not parent or parent in self._fakes:
            return
        try:
            package = import_module(parent)
        except ModuleNotFoundError as error:
            if not f"{parent}.".startswith(f"{error.name}."):  # the package imports a missing one
                raise
            package = self._own[parent] = sys.modules[parent] = ModuleType(parent)
            package.__path__ = []
            self._attach(parent, package, patches)
        patches.keep(package, child, vars(package).get(child, MISSING))
        setattr(package, child, module)

    # --- whose code is running ---
    def is_own(self, frame: FrameType) -> bool:
        """Whether a frame runs the code of the script, or of a module that it has imported."""
        name = frame.f_globals.get("__name__", "")
        module = sys.modules.get(name)
        is_loaded = getattr(module, "__dict__", None) is frame.f_globals
        return is_loaded and name not in self._fakes and is_users(frame.f_globals)

    def is_own_call(self) -> bool:
        """Whether the script has made this call, perhaps through a library.

        What a fake module opens survives a kill. So does what a package opens while it is imported.
        """
        frame: FrameType | None = sys._getframe()
        while frame is not None and _is_library_function(frame):
            frame = frame.f_back
        return frame is None or self.is_own(frame)

    def forget_finalizers(self) -> None:
        """Those of Django's signals would keep all of this start's modules in memory."""
        fresh = self._own.keys() - self._fakes.keys()
        spaces = {id(variables_of(self._own[name])) for name in fresh}
        for finalizer in [*vars(finalize)["_registry"]]:
            _, function, *_ = finalizer.peek() or (None, None)
            if id(getattr(function, "__globals__", None)) in spaces:
                finalizer.detach()


def _fresh_libraries(fakes: Collection[str]) -> tuple[str, ...]:
    """The libraries that are known to keep state, unless the test shares them with the script."""
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    shares_django = "django" in fakes or getattr(settings, "configured", False)
    shares_prometheus = "prometheus_client" in fakes
    return (() if shares_django else DJANGO) + (() if shares_prometheus else PROMETHEUS)


def _error_classes(module: object) -> dict[str, type]:
    """A fake module raises the test's copy of such a class, so the script must catch that one."""
    classes = {name: it for name, it in variables_of(module).items() if type(it) is type}
    return {name: it for name, it in classes.items() if issubclass(it, Exception)}


def _is_library_function(frame: FrameType) -> bool:
    is_library = "__file__" in frame.f_globals and not is_users(frame.f_globals)
    return is_library and frame.f_code.co_name != "<module>"
