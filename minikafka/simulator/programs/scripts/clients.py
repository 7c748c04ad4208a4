"""What kafka-python gets while a script runs: sockets that lead to the simulated brokers.

The socket module itself stays as it is, so that any other use of the network is refused.

kafka-python 2.0.6, 2.1.5, 2.2.15, 2.3.3, 3.0.0, 3.0.12 and 3.0.13 work. So does its main branch
before 3.1 (a3b3836f), always with its selector backend. Python cannot import 2.0.2 or older.

The consumer of 3.0.12 can raise `KafkaConnectionError` while its only broker is down. A script then
restarts, although the search has killed only that broker.
"""

from __future__ import annotations

import asyncio
import math
import re
import selectors
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from errno import ECONNREFUSED, EINPROGRESS
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from pkgutil import walk_packages
from types import ModuleType, SimpleNamespace
from typing import Any
from weakref import WeakSet

from minikafka.simulator.programs.aio.environment import SETS, prepare
from minikafka.simulator.programs.aio.patches import Patch
from minikafka.simulator.programs.scripts import private_names
from minikafka.simulator.programs.scripts.threads import Threads, current_strand

WITH_SETS = tuple(
    f"kafka.{name}"
    for name in ("client_async", "cluster", "consumer.", "coordinator.", "producer.", "net")
)


def _threads() -> Threads:
    me = current_strand()
    if me is None:
        raise OSError("a script's client cannot be used outside of that script")
    return me.threads


class Socket(asyncio.Protocol):
    """A socket that never blocks. It is the protocol of a `Pipe`, or one end of a pair."""

    def __init__(self, family: int = socket.AF_INET, *_: object) -> None:
        self._threads, self.family = _threads(), family
        self._number = next(self._threads.program.numbers)
        self._peer: Any = None
        self._status = 0  # the result of `connect_ex`
        self._received, self._has_ended = bytearray(), False

    def connect_ex(self, address: tuple[str, int]) -> int:
        """A connection succeeds at once, but a dead broker's refusal takes a round trip."""
        if self._peer is None:
            self._address = address
            self._peer = self._threads.loop.sockets.connect(self, *address[:2])
            if self._peer.refused_after_s is not None:
                self._status = EINPROGRESS
                self._threads.loop.call_later(self._peer.refused_after_s, self._on_refusal)
        return self._status

    def _on_refusal(self) -> None:
        self._status = ECONNREFUSED
        self.connection_lost(None)

    def data_received(self, data: bytes) -> None:
        self._received += data
        self._threads.wake()

    def connection_lost(self, error: Exception | None) -> None:
        self._has_ended = True
        self._threads.wake()

    def ready_events(self) -> int:
        if self._status == EINPROGRESS:
            return 0
        is_readable = self._received or self._has_ended
        return selectors.EVENT_WRITE | (selectors.EVENT_READ if is_readable else 0)

    def recv(self, count: int) -> bytes:
        if not self._received and not self._has_ended:
            raise BlockingIOError
        taken = bytes(self._received[:count])
        del self._received[:count]
        return taken

    def send(self, data: Any) -> int:
        self._peer.write(data)
        return len(data)

    def close(self) -> None:
        if self._peer is not None:
            self._peer.close()

    def fileno(self) -> int:
        return self._number

    def getpeername(self) -> tuple[str, int]:
        return self._address

    def getsockopt(self, *_: object) -> None:
        """`ssl` begins with this call."""
        self._threads.loop.start_tls()

    def _ignore(self, *_: object) -> None:
        pass

    sendall, getsockname = send, getpeername
    setblocking = settimeout = setsockopt = shutdown = _ignore


def _socket_pair() -> tuple[Socket, Socket]:
    one, other = Socket(), Socket()
    one._peer = SimpleNamespace(write=other.data_received, close=bool)
    other._peer = SimpleNamespace(write=one.data_received, close=bool)
    return one, other


def _look_up(host: str, port: int, *_: object, **__: object) -> list[tuple[Any, ...]]:
    return [(socket.AF_INET, socket.SOCK_STREAM, 0, host, (host, port))]


class Selector(selectors.SelectSelector):
    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        # Round up to whole ms, as epoll does. kafka-python's backoff is many waits of a few µs.
        _threads().wait(self._ready, timeout and math.ceil(timeout * 1_000) / 1_000)
        return self._ready()

    def _ready(self) -> list[tuple[selectors.SelectorKey, int]]:
        """In the order of the sockets' numbers, as kafka-python 2 registers them from a set."""
        keys: Any = [key for _, key in sorted(self._fd_to_key.items())]  # type: ignore[attr-defined]
        return [(key, both) for key in keys if (both := key.events & key.fileobj.ready_events())]


SOCKET = ModuleType("socket")
vars(SOCKET).update(vars(socket), socket=Socket, socketpair=_socket_pair, getaddrinfo=_look_up)


@cache
def load() -> dict[str, ModuleType]:
    """Import and check the clients that are installed. Returns the modules of kafka-python."""
    prepare()
    _import_kafka_python()
    private_names.check()
    return {name: each for name, each in [*sys.modules.items()] if name.startswith("kafka.")}


def _import_kafka_python() -> None:
    spec = find_spec("kafka")
    if spec is None or spec.origin is None:
        return  # the script may use aiokafka
    six = Path(spec.origin).parent / "vendor/six.py"
    if six.exists() and b"find_spec" not in six.read_bytes():
        raise ImportError(
            "mk.script cannot use kafka-python 2.0.2 or older, whose import hook fails on "
            "this Python; install kafka-python 2.0.6 or newer"
        )
    import_module("kafka")
    # Version 3.1 imports its network code when a client is created, too late for our changes.
    for found in walk_packages([str(Path(spec.origin).parent / "net")], "kafka.net."):
        with suppress(ImportError):  # it needs an optional package
            import_module(found.name)


class Clients:
    """The clients of one start of a script."""

    def __init__(self) -> None:
        self._made: WeakSet[Any] = WeakSet()

    def replacements(self) -> Iterator[Patch]:
        modules = load()
        for name, module in modules.items():
            if vars(module).get("socket") is socket:
                yield module, "socket", SOCKET
            if name.startswith(WITH_SETS) and _uses_sets(module):
                yield from ((module, *each) for each in SETS.items())
            for kind in _classes_of(module):
                defaults = vars(kind).get("DEFAULT_CONFIG")
                if isinstance(defaults, dict) and "selector" in defaults:
                    yield kind, "DEFAULT_CONFIG", defaults | {"selector": Selector}
                if "__del__" in vars(kind) or kind.__name__ == "NetworkSelector":
                    yield kind, "__init__", self._noting(kind.__init__)
                if kind.__name__ == "Task":  # it would order timers by address
                    yield kind, "__lt__", lambda *_: False
        if producer := modules.get("kafka.producer.kafka"):  # it numbers the client ids
            yield producer, "PRODUCER_CLIENT_ID_SEQUENCE", producer.AtomicInteger()
        if net := modules.get("kafka.net.backend.abstract"):
            # Its asyncio backend would pass a refusal that follows `connect` on to the script.
            yield net, "_BACKENDS", net._BACKENDS | {"asyncio": net._BACKENDS["selector"]}

    def _noting(self, real: Any) -> Any:
        def init(client: Any, *arguments: Any, **named: Any) -> None:
            self._made.add(client)
            real(client, *arguments, **named)
            if hasattr(client, "last_attempt") and not hasattr(client, "connect_failed"):
                # Version 2.0 and kafka-python-ng say 0 for "long ago", but our clock begins at 0.
                client.last_attempt = client.last_activity = -1e9

        return init

    def mark_closed(self) -> None:
        """Otherwise `__del__` would close them when their thread ends, or during another run."""
        for client in [*self._made]:
            if hasattr(client, "__del__"):  # a closed selector would raise in `finally` blocks
                client._closed = True

    def close_tasks(self) -> None:
        """The garbage collector would run their `finally` blocks during another run."""
        for client in [*self._made]:
            client._closed = True
            for task in [*getattr(client, "_pending_tasks", ())]:
                with suppress(BaseException):
                    task.close()


@cache
def _classes_of(module: ModuleType) -> list[Any]:
    classes = [each for each in vars(module).values() if isinstance(each, type)]
    return [each for each in classes if each.__module__ == module.__name__]


@cache
def _uses_sets(module: ModuleType) -> bool:
    return bool(re.search(rb"\b(frozen)?set\(", Path(module.__file__ or "").read_bytes()))
