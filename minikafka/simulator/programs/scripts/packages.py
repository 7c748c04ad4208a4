"""Decides whether an installed package is the user's own, or a library. It keeps no state.

A real restart imports everything again. Here that would take seconds, and C extensions refuse it.
So only the user's own code begins afresh (modules.py). A file outside `site-packages` is always the
user's. A package in there is the user's if it is pure Python, and one of these is true:

      it contains the script                  mk.script("-m", "billing")
      pip has built it from a local folder    pip install .
      it imports a Kafka client               a service from a company's own index

The last two matter for a script that only starts an installed service. As a library, that service
would keep its variables through a kill, and the fake modules of the first run in all later runs.
"""

from __future__ import annotations

import ast
import sys
from functools import cache, lru_cache
from importlib.machinery import ModuleSpec, PathFinder
from importlib.metadata import distributions
from pathlib import Path

from minikafka.simulator.programs.aio.patches import Patches
from minikafka.support.origins import CLIENTS, is_installed


@cache
def is_own(place: Path, script: Path) -> bool:
    """The rule above, for the folder or the only file of an installed package."""
    files = [*place.rglob("*")] if place.is_dir() else [place]
    if any(file.suffix in (".so", ".pyd") for file in files):
        return False
    has_script = script.resolve().is_relative_to(place.resolve())
    return has_script or _is_from_local_folder(place) or any(map(_imports_client, files))


def _is_from_local_folder(place: Path) -> bool:
    """pip notes a package's origin (PEP 610). conda builds all of its packages from folders."""
    return any(
        hasattr(each.origin, "dir_info")
        and "conda" not in (each.read_text("INSTALLER") or "")
        and any(file.parts[0] == place.name for file in each.files or ())
        for each in distributions(path=[str(place.parent)])
    )


def _imports_client(file: Path) -> bool:
    source = file.read_bytes() if file.suffix == ".py" else b""
    names_client = any(name.encode() in source for name in CLIENTS)  # parsing all would be slow
    return names_client and not imported_by(source).isdisjoint(CLIENTS)


@lru_cache(maxsize=1_000)
def imported_by(source: bytes) -> frozenset[str]:
    """The packages that a file imports, apart from Python's own."""
    try:
        tree = ast.parse(source)
    except SyntaxError:  # a package may contain a template; otherwise the import reports this
        return frozenset()
    names = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            names.append(node.module)
    return frozenset(name.partition(".")[0] for name in names) - sys.stdlib_module_names


# --- finding a package without importing it ---
def installed_place(name: str, folder: Path) -> Path | None:
    """The folder or the only file of an installed package. None for a client of Kafka."""
    spec = None if name in CLIENTS else find_package(name, folder)
    place = spec and next(iter(spec.submodule_search_locations or ()), spec.origin)
    return Path(place) if place and is_installed(place) else None


def find_package(name: str, folder: Path) -> ModuleSpec | None:
    """What `import name` would load in a new process that starts in this folder."""
    with Patches([(sys, "path", [str(folder), *sys.path])]):
        for finder in sys.meta_path[::-1]:  # the hooks of pytest and of workers come first
            if spec := getattr(finder, "find_spec", lambda *_: None)(name, None):
                spec.submodule_search_locations = [*(spec.submodule_search_locations or ())]
                return spec  # type: ignore[no-any-return]
    return None


def find_main(name: str, folder: Path) -> tuple[Path, str]:
    """The file that `python -m name` runs, and its module's name. This imports nothing."""
    first, *rest = name.split(".")
    spec = find_package(first, folder) if first.isidentifier() else None
    for part in rest:
        spec = spec and PathFinder.find_spec(part, [*(spec.submodule_search_locations or ())])
    if spec and spec.submodule_search_locations:
        return find_main(f"{name}.__main__", folder)
    if not spec or not spec.origin or not spec.origin.endswith(".py"):
        raise ModuleNotFoundError(f"there is no module {name!r} in {folder}, or on sys.path")
    return Path(spec.origin), name
