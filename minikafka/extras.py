"""The error for an optional package that is not installed.

    with needs("a chart", "lab"):
        import plotly

    MissingExtra: a chart needs plotly: run pip install ".[lab]" in the clone of minikafka

The extras are those of pyproject.toml. The project is on no package index, so the command names a
folder.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager


class MissingExtra(ModuleNotFoundError):
    """An optional package is not installed. The message names the command that installs it."""


@contextmanager
def needs(what: str, extra: str) -> Iterator[None]:
    """If the `with` block imports a missing package, say that `what` needs this extra."""
    try:
        yield
    except ModuleNotFoundError as error:
        package = str(error.name).partition(".")[0].replace("_", "-")
        hint = f'run pip install ".[{extra}]" in the clone of minikafka'
        raise MissingExtra(f"{what} needs {package}: {hint}", name=error.name) from None
