"""The error for an optional package that is not installed, or is too old.

    with needs("a chart", "lab"):
        import plotly

    MissingExtra: a chart needs plotly: run pip install ".[lab]" in the clone of minikafka, or …

The extras are those of pyproject.toml. The project is on no package index, so users install it
from a clone or a wheel.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType


class MissingExtra(ModuleNotFoundError):
    """An optional package is missing or too old. The message names the command that installs it."""


@contextmanager
def needs(what: str, extra: str) -> Iterator[None]:
    """If the `with` block imports a missing package, say that `what` needs this extra."""
    try:
        yield
    except ModuleNotFoundError as error:
        package = str(error.name).partition(".")[0].replace("_", "-")
        message = f"{what} needs {package}: {install_hint(extra)}"
        raise MissingExtra(message, name=error.name) from None


def install_hint(extra: str) -> str:
    """The advice that names the command which installs an extra."""
    return (
        f'run pip install ".[{extra}]" in the clone of minikafka, '
        f"or add [{extra}] to the path of its wheel"
    )


def require_versions(what: str, lowest: dict[ModuleType, str]) -> None:
    """Refuse packages that were installed without our extra, and are too old to work."""
    old = [each for each in lowest if _numbers(each.__version__) < _numbers(lowest[each])]
    if old:
        found = " and ".join(f"{each.__name__} {each.__version__}" for each in old)
        wanted = " ".join(f'"{each.__name__}>={lowest[each]}"' for each in old)
        raise MissingExtra(
            f"{what} does not work with {found}: run pip install {wanted}, and restart Python"
        )


def _numbers(version: str) -> list[int]:
    return [int(each) for each in re.findall(r"\d+", version)]
