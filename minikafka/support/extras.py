"""The error for an optional package that is not installed, or is too old.

    with needs("a chart", "lab"):
        import plotly

    MissingExtra: a chart needs plotly: run pip install ".[lab]" in the clone of minikafka

The extras are those of pyproject.toml. The project is on no package index, so the command names
the clone or the wheel from which it was installed.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType

from minikafka.version import __version__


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
    """The advice that names the command which adds an extra to this installation."""
    # These imports are slow, and rarely needed.
    from importlib.metadata import PackageNotFoundError, distribution
    from urllib.parse import urlsplit
    from urllib.request import url2pathname

    pip = "pip"
    origin: dict[str, object] = {"dir_info": {}}  # a clone, unless an installer has noted otherwise
    with suppress(PackageNotFoundError):
        installed = distribution("minikafka")
        origin = json.loads(installed.read_text("direct_url.json") or "{}")
        if (installed.read_text("INSTALLER") or "").strip() == "uv" and not find_spec("pip"):
            pip = "uv pip"
    if "dir_info" in origin or "vcs_info" in origin:
        return f'run {pip} install ".[{extra}]" in the clone of minikafka'
    url = str(origin.get("url", ""))
    is_gone = url.startswith("file:") and not Path(url2pathname(urlsplit(url).path)).exists()
    if url.endswith(".whl") and not is_gone:
        return f'run {pip} install "minikafka[{extra}] @ {url}"'
    wheel = f"minikafka-{__version__}-py3-none-any.whl"
    return f'run {pip} install "./{wheel}[{extra}]" in the folder that has this file'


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
