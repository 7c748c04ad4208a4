"""Decides which code a token may run: only the user's own. Tokens come from other people.

      ./shop/tests.py                      the user's own
      ./.venv/lib/…/site-packages/x.py     installed, although it is under the working directory
      ./link.py ─► /usr/lib/…/cProfile.py  a symbolic link counts as its target
      ./shop/tests.py: from x import run   `run` belongs to x

Importing a module runs it and its parent packages, so their paths are checked before any import.

The subdirectories of the home directory count only if the user works inside them.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module
from importlib.machinery import PathFinder
from inspect import isfunction, unwrap
from pathlib import Path
from typing import Any

from minikafka.support.origins import is_installed

LANDMARKS = ("pyvenv.cfg", "conda-meta", "os.py", "EGG-INFO")
"""These mark a virtual environment, a conda environment, a standard library, and an egg."""
MINIKAFKA = Path(__file__).resolve().parent.parent


def load(name: str) -> Any:
    """Import MODULE:FUNCTION without any check. Raises ValueError if it does not exist."""
    module, _, function = name.partition(":")
    if module not in sys.modules and not {"", os.getcwd()} & {*sys.path}:
        sys.path.append(os.getcwd())  # a console script starts without it
    try:
        return vars(import_module(module))[function]
    except (ImportError, KeyError) as error:
        raise ValueError(f"cannot load the story {name!r}: {error!r}") from None


def own_function(name: str) -> Any:
    """The user's own FUNCTION (in the notebook) or MODULE:FUNCTION, or None."""
    module, _, function = name.rpartition(":")
    if module in ("", "__main__"):
        found = vars(sys.modules["__main__"]).get(function)
        if not isfunction(found) or found.__module__ != "__main__":
            return None
        file = unwrap(found).__code__.co_filename  # __main__ may also be an installed program
        return None if os.path.isfile(file) and _may_be_installed(Path(file)) else found
    found = load(name) if _is_own_module(module) else None
    return found if isfunction(found) and _is_own_module(found.__module__) else None


def _is_own_module(module: str) -> bool:
    """Whether importing this module runs only the user's own files. This imports nothing."""
    if module in sys.modules:
        return _is_own_file(vars(sys.modules[module]).get("__file__"))
    parts, folders = module.split("."), [*sys.path, os.getcwd()]
    if parts[0] in sys.stdlib_module_names or not all(parts):  # some have no file to check
        return False
    for count, part in enumerate(parts, start=1):
        if imported := sys.modules.get(".".join(parts[:count])):
            file, inside = vars(imported).get("__file__"), vars(imported).get("__path__")
        elif spec := PathFinder.find_spec(part, folders):
            file, inside = spec.origin, spec.submodule_search_locations
        else:
            return False
        if file is not None and not _is_own_file(file):  # a namespace package has no file
            return False
        folders = list(inside or ())
    return file is not None


def _is_own_file(file: str | None) -> bool:
    if file is None or not os.path.isfile(file):
        return False
    path, here = Path(file).resolve(), Path.cwd().resolve()
    if here == here.parent or Path(os.path.expanduser("~")).resolve().is_relative_to(here):
        is_near = path.parent == here  # the folders below / and the home hold all kinds of programs
    else:
        is_near = path.is_relative_to(here)
    return is_near and not _may_be_installed(path) and not _may_be_installed(Path(file).absolute())


def _may_be_installed(path: Path) -> bool:
    """A mistake would run a stranger's choice of code, so this also looks for other Pythons."""
    if is_installed(str(path)) or path.is_relative_to(MINIKAFKA):
        return True
    for folder in path.parents:
        if any(os.path.exists(folder / landmark) for landmark in LANDMARKS):
            return True
        line = f"\n{path.relative_to(folder).as_posix()},".encode()
        if any(line in b"\n" + each.read_bytes() for each in folder.glob("*.dist-info/RECORD")):
            return True  # by `pip install --target`
    return False
