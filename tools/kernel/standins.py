"""Replacements for Python features that are unavailable in a browser.

sockets, other Kafka clients    raise NeedsSockets, so that the page can skip the cell
hashlib.pbkdf2_hmac             a Python version, because Pyodide has no OpenSSL
quickjs                         the browser's own JavaScript engine
IPython                         the few names that ipywidgets and the chapters import; the
                                real package would add seconds to every start
installed packages              are downloaded on their first import
"""

from __future__ import annotations

import hashlib
import hmac
import importlib
import json
import socket
import sys
from collections.abc import Callable
from functools import partial
from types import ModuleType, SimpleNamespace
from typing import Any, NoReturn

SOCKET_MODULES = {"aiokafka", "confluent_kafka", "kafka", "trustme"}
SOCKET_MODULES |= {"minikafka.engine.launch.serve", "minikafka.engine.launch.running"}
SOCKET_MODULES |= {"minikafka.testing"}


class NeedsSockets(BaseException):
    """Not an Exception, because a client would catch that and try again."""


def install(
    archives: dict[str, str], unpack: Callable[[str], None], run_js: Callable[[str], Any]
) -> None:
    """`archives` maps modules to their archives, and `unpack` downloads and installs one."""
    sys.meta_path.insert(0, _Finder(archives, unpack))
    # Pyodide would open a WebSocket instead, which no Kafka broker accepts.
    socket.socket.__init__ = _refuse  # type: ignore[method-assign]
    socket.socketpair = socket.getaddrinfo = _refuse
    vars(hashlib).setdefault("pbkdf2_hmac", pbkdf2_hmac)
    _add_module("quickjs", Context=partial(_Context, run_js), JSException=Exception)
    _add_module("IPython", get_ipython=lambda: None)
    _add_module("IPython.core.interactiveshell", InteractiveShell=None)
    _add_module(
        "IPython.display",  # the kernel adds `display` and `clear_output`
        HTML=lambda data: SimpleNamespace(_repr_html_=lambda: data),
        Markdown=lambda data: SimpleNamespace(_repr_markdown_=lambda: data),
        SVG=lambda data: SimpleNamespace(_repr_svg_=lambda: data),
    )


def pbkdf2_hmac(name: str, password: bytes, salt: bytes, iterations: int) -> bytes:
    """The first block of PBKDF2 (RFC 8018, 5.2), which is all that SCRAM needs."""
    block, total = salt + b"\0\0\0\1", 0
    for _ in range(iterations):
        block = hmac.digest(password, block, name)
        total ^= int.from_bytes(block)
    return total.to_bytes(len(block))


def _refuse(*_: object, **__: object) -> NoReturn:
    raise NeedsSockets


def _add_module(name: str, **attributes: object) -> None:
    sys.modules[name] = ModuleType(name)
    vars(sys.modules[name]).update(attributes)


class _Finder:
    """Installs a package just before Python's own finders look for it."""

    def __init__(self, archives: dict[str, str], unpack: Callable[[str], None]) -> None:
        self._archives, self._unpack = archives, unpack
        self._unpacked: set[str] = set()

    def find_spec(self, name: str, *_: object) -> None:
        if name in SOCKET_MODULES:
            raise NeedsSockets
        if (archive := self._archives.get(name)) and archive not in self._unpacked:
            self._unpack(archive)
            self._unpacked.add(archive)
            importlib.invalidate_caches()


class _Context:
    """A quickjs.Context for viz/render/javascript.py: later code can use earlier declarations."""

    def __init__(self, run_js: Callable[[str], Any]) -> None:
        self._run_js, self._earlier = run_js, ""

    def set_time_limit(self, seconds: float) -> None:
        """The page has a Stop button instead."""

    def set_memory_limit(self, size: int) -> None:
        """The browser has its own."""

    def eval(self, code: str) -> Any:
        value = self._run_js(f"(() => {{{self._earlier}\nreturn eval({json.dumps(code)}); }})()")
        self._earlier += f"{code}\n;"
        return value
