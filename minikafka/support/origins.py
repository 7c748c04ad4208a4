"""Tells the user's own code from that of Python, of minikafka, and of installed packages."""

from __future__ import annotations

import sys
import sysconfig
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

PACKAGE_FOLDERS = {"site-packages", "dist-packages", "node_modules"}
PYTHON_FOLDERS = (
    Path(sysconfig.get_path("stdlib")),
    Path(sys.base_prefix, "DLLs"),
    Path(sys.base_prefix, "lib", "python{}{}.zip".format(*sys.version_info)),
)
CLIENTS = "minikafka", "kafka", "aiokafka", "faststream"
"""These are libraries in any folder, such as a checkout."""
SCRIPT_MARK = "__stand_ins__"
"""A script's own modules have this variable, even if pip has installed them."""


@cache
def is_installed(file: str) -> bool:
    """Whether a file belongs to Python, or to a package in one of pip's folders."""
    path = Path(file)
    is_pythons = any(path.is_relative_to(folder) for folder in PYTHON_FOLDERS)
    return is_pythons or not PACKAGE_FOLDERS.isdisjoint(path.parts)


def is_users(variables: Mapping[str, Any]) -> bool:
    """Whether these are the global variables of a notebook, a script, or the user's own module."""
    package = package_of(variables)
    if package == "__main__" or SCRIPT_MARK in variables:
        return True
    if package in CLIENTS:
        return False
    place = variables.get("__file__") or next(iter(variables.get("__path__", ())), "")
    return bool(place) and not is_installed(place)


def users_modules() -> list[dict[str, Any]]:
    """The global variables of each of the user's modules."""
    return [*filter(is_users, map(variables_of, [*sys.modules.values()]))]


def package_of(variables: Mapping[str, Any]) -> str:
    """For the global variables of `kafka.errors`, this is "kafka"."""
    return str(variables.get("__name__", "")).partition(".")[0]


def variables_of(owner: object) -> dict[str, Any]:
    """Like `vars(owner)`, but it never fails, and does not make a lazy module or a proxy load."""
    try:
        return object.__getattribute__(owner, "__dict__")  # type: ignore[no-any-return]
    except AttributeError, TypeError:
        return {}
