"""Keeps the import paths of earlier releases working.

For `import minikafka.log.dump`, Python asks the `Finder`, which answers with the module
`minikafka.engine.log.dump` itself. Nothing in the package uses the old paths.
"""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType

from minikafka.compat.old_paths import OLD_PATHS

PREFIX = "minikafka."
REMOVED_PACKAGE = "minikafka.quorum"


def new_name(name: str) -> str:
    """A module's name today. The longest entry that matches is used."""
    if not name.startswith(PREFIX):
        return name
    path = start = name.removeprefix(PREFIX)
    while start:
        if start in OLD_PATHS:
            return new_name(PREFIX + OLD_PATHS[start] + path.removeprefix(start))
        start = start.rpartition(".")[0]
    return name


def attribute(package: str, name: str, was: str = "") -> object:
    """The `__getattr__` of a folder, which finds the modules that have left it.

    If the folder itself was once a module, `was` names the file that has its contents now. That
    file is imported on first use, so the folder's other files load without it.
    """
    from importlib.util import find_spec

    path = f"{package}.{name}"
    if new_name(path) != path:
        return import_module(path)
    if not was or name.startswith("__") or find_spec(path):
        raise AttributeError(f"module {package!r} has no attribute {name!r}")
    return getattr(import_module(f"{package}.{was}"), name)


def _add_old_names(module: ModuleType) -> None:
    for old, new in OLD_PATHS.items():
        old_module, _, old_name = old.partition(":")
        if old_name and new_name(PREFIX + old_module) == module.__name__:
            home, _, name = new.partition(":")
            setattr(module, old_name, getattr(import_module(PREFIX + home), name))


class Finder:
    """Finds and loads the modules that have moved.

    It comes first in `sys.meta_path`. Otherwise Python would find the files of a moved package, and
    load them a second time.
    """

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        if new_name(name) != name or name == REMOVED_PACKAGE:
            return ModuleSpec(name, self, is_package=name == REMOVED_PACKAGE)  # type: ignore[arg-type]
        return None

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create a placeholder."""

    def exec_module(self, module: ModuleType) -> None:
        """Replace the placeholder. An import returns whatever it finds in `sys.modules`."""
        if module.__name__ != REMOVED_PACKAGE:
            sys.modules[module.__name__] = moved = import_module(new_name(module.__name__))
            _add_old_names(moved)

    def get_code(self, name: str) -> CodeType:
        """The program that `python -m` runs for an old path."""
        program = f"import runpy; runpy.run_module({new_name(name)!r}, run_name='__main__')"
        return compile(program, name, "exec")
