"""Finds a script's modules, and decides which installed packages begin afresh at each start.

A real restart imports everything again. Here that would take seconds, and C extensions refuse it.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Collection
from contextlib import suppress
from functools import cache
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path

from minikafka.simulator.programs.aio.patches import Patches
from minikafka.support.origins import CLIENTS, is_installed

DJANGO = "django", "rest_framework"
PROMETHEUS = "prometheus", "starlette_prometheus", "starlette_exporter"
"""How the names of these libraries and of their plug-ins begin."""


def fresh_libraries(stand_ins: Collection[str]) -> tuple[str, ...]:
    """The libraries that are known to keep state, unless the test shares them with the script."""
    settings = getattr(sys.modules.get("django.conf"), "settings", None)
    shares_django = "django" in stand_ins or getattr(settings, "configured", False)
    shares_prometheus = "prometheus_client" in stand_ins
    return (() if shares_django else DJANGO) + (() if shares_prometheus else PROMETHEUS)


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


def imported_by(source: bytes) -> set[str]:
    """The packages that a file imports, apart from Python's own."""
    names = re.findall(rb"(?m)^[ \t]*from +(\w+)[\w.]* +import\b", source)
    for listed in re.findall(rb"(?m)^[ \t]*import +([\w., ]+)", source):
        names += re.findall(rb"(?:^|,) *(\w+)", listed)
    return {name.decode() for name in names} - sys.stdlib_module_names


def installed_place(name: str, folder: Path) -> Path | None:
    """The folder or the only file of an installed package. None for a client of Kafka."""
    spec = None if name in CLIENTS else find_package(name, folder)
    place = spec and next(iter(spec.submodule_search_locations or ()), spec.origin)
    return Path(place) if place and is_installed(place) else None


@cache
def is_service(place: Path, script: Path) -> bool:
    """Whether an installed package is the user's own.

    It is if it has the script, or uses Kafka, or if pip has built it from a folder on this machine.
    """
    files = [*place.rglob("*")] if place.is_dir() else [place]
    if any(file.suffix in (".so", ".pyd") for file in files):
        return False
    if script.resolve().is_relative_to(place.resolve()):
        return True
    for origin in place.parent.glob("*.dist-info/direct_url.json"):
        with suppress(OSError):
            lists_it = (
                f"\n{place.name}/".encode() in b"\n" + (origin.parent / "RECORD").read_bytes()
            )
            is_from_conda = b"conda" in (origin.parent / "INSTALLER").read_bytes()
            if lists_it and not is_from_conda and b"dir_info" in origin.read_bytes():
                return True
    sources = (file.read_bytes() for file in files if file.suffix == ".py")
    return any(imported_by(source) & {*CLIENTS} for source in sources)
