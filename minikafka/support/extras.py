"""The error for an optional package that is not installed, or is too old.

    with needs("a chart", "lab"):
        import plotly

    MissingExtra: a chart needs plotly: run pip install ".[lab]" in the clone of minikafka

The extras are those of pyproject.toml. The project is on no package index, so the command names
the folder, the file or the repository from which it was installed (PEP 610).
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType
from typing import Any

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
    from urllib.parse import unquote, urlsplit
    from urllib.request import url2pathname

    pip = "pip"
    origin: dict[str, Any] = {"dir_info": {}}  # a clone, unless an installer has noted otherwise
    with suppress(PackageNotFoundError):
        installed = distribution("minikafka")
        origin = json.loads(installed.read_text("direct_url.json") or "{}")
        if (installed.read_text("INSTALLER") or "").strip() == "uv" and not find_spec("pip"):
            pip = "uv pip"
    given = urlsplit(origin.get("url", ""))
    is_gone = given.scheme == "file" and not Path(url2pathname(given.path)).exists()
    vcs = origin.get("vcs_info")
    if "dir_info" in origin or (vcs and is_gone):
        clone = "a new clone" if is_gone else "the clone"
        return f'run {pip} install ".[{extra}]" in {clone} of minikafka'
    if is_gone or not given.scheme:
        file = unquote(given.path.rpartition("/")[2]) or f"minikafka-{__version__}-py3-none-any.whl"
        return f'run {pip} install "./{file}[{extra}]" in the folder that has this file'
    # A password, a user name or a query can be a secret. SSH needs its user name.
    secret = r":[^/]*(?=@)" if "ssh" in given.scheme else r".*@"
    public = given._replace(netloc=re.sub(secret, "", given.netloc), query="")
    url = f"{vcs['vcs']}+{public.geturl()}@{vcs['commit_id']}" if vcs else public.geturl()
    if "subdirectory" in origin:
        url += f"#subdirectory={origin['subdirectory']}"
    login = "" if public == given else ", with your credentials in that address"
    return f'run {pip} install "minikafka[{extra}] @ {url}"{login}'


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
