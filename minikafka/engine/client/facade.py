"""The public side of every client: a blocking API over a state machine, real or simulated.

On real sockets, a client also issues warnings through Python's `logging`:

    producer: cannot reach 127.0.0.1:9092 (Connection refused); trying again
    producer: 127.0.0.1:9092 is responding again after 4.2 s

The logger is `minikafka.client`. If the program has not configured `logging`, these lines go to
standard error. To send them elsewhere, add a handler:

    logging.getLogger("minikafka.client").addHandler(handler)    # record.getMessage() is the line

Mistakes in the program, such as an exception in a delivery callback, are also logged in the
simulator.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import Any, NoReturn, Protocol, Self, cast

from minikafka.engine.client.arguments import milliseconds
from minikafka.engine.client.node import ClientNode, Pending
from minikafka.engine.client.waiting import waits
from minikafka.engine.config import ConfigError
from minikafka.node import Host, World, WorldStopped
from minikafka.ruleset import Rules
from minikafka.trace import Trace

FORGOTTEN_TIMEOUT_MS = 10_000


class ClientHost(Host, Protocol):
    """What runs a client. It has a `trace` only on sockets, and the rest only in the simulator."""

    trace: Trace
    name: str
    alive: bool
    kill: Callable[[], None]
    crash: Callable[[], None]
    pause: Callable[[], None]
    resume: Callable[[], None]


class Facade:
    """The base class of `Producer`, `Consumer` and `Admin`. It wraps a node running in a world.

    The default world has real sockets, and a thread for each client.
    """

    _is_real = False  # whether the client has started on real sockets
    _guard: Any = (
        None  # in the simulator, it notices endless loops (simulator/programs/loop_guard.py)
    )
    _app: Any = None  # the App of the program that owns this client and awaits its calls

    def __new__(cls, *arguments: object, **configs: object) -> Self:
        """Explain what is wrong with `Consumer("my-topic", bootstrap_servers=…)`.

        Other clients take topics as the first argument. Python's own error would only mention
        multiple values.
        """
        if arguments and "bootstrap_servers" in configs:
            if isinstance(arguments[0], Mapping):  # the error must not show a password
                raise TypeError("put bootstrap.servers into the dict, with the other configs")
            raise TypeError(
                f"the first argument of {cls.__name__} is bootstrap_servers, not {arguments[0]!r}; "
                + _about_topics(cls.__name__.lower(), arguments[0])
            )
        return super().__new__(cls)

    def __init__(self, node: ClientNode, world: World | None) -> None:
        if world is not None and not hasattr(world, "host"):
            raise TypeError(f"world must be a Simulator or Sockets, not {world!r}")
        self.name = node.name
        self._trouble = node.trouble
        self._closed = False
        self._is_a_copy = False
        is_real = not getattr(world, "_is_virtual", False)
        if is_real:
            self._trouble.warn = partial(warn, node.name)
        self._host: Host = (world or _sockets()).host(node)
        self._guard = getattr(self._host, "_guard", None)
        if is_real:
            from minikafka.engine.runtime.ending import watch

            watch(self)
            self._is_real = True

    def __del__(self) -> None:
        """Close a client that the program has dropped without closing it.

        Otherwise its thread would keep running, and a consumer would stay in its group. Python may
        call this in any thread, even in the middle of a turn, so a new thread closes the client.
        """
        if self._is_real and not self._closed:
            from minikafka.engine.runtime.ending import in_a_thread

            in_a_thread(self._end_forgotten, f"end of {self.name}")

    def _end_forgotten(self) -> None:
        if warning := self._end(FORGOTTEN_TIMEOUT_MS):
            warn(self.name, warning)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.name}{', closed' if self._closed else ''})"

    @property
    def host(self) -> ClientHost:
        """The host that runs this client.

        In the simulator, `host.kill()` terminates the client abruptly, like SIGKILL.
        """
        return cast(ClientHost, self._host)

    def _require_open(self) -> None:
        if self._is_a_copy:
            raise WorldStopped(f"{self.name} belongs to the parent process: create a new client")
        if self._closed:
            raise WorldStopped(f"{self.name} is closed")

    @waits
    async def close(self) -> None:
        """Close the client and its connections. It is safe to call more than once."""
        self._closed = True
        self._host.close()

    def _begin_end(self) -> None:
        """Called at exit. Only a producer has anything left to send."""

    def _end(self, timeout_ms: float) -> str | None:
        """Close the client at exit. Returns a warning for the user, if there is one."""
        with suppress(WorldStopped):
            self.close()
        return None

    def _leave_to_parent(self) -> None:
        """Disable this copy of the client in a forked child process."""
        self._is_a_copy = True
        self._disconnect()

    def _disconnect(self) -> None:
        self._closed = True
        self._host = _NoHost(self._refuse)
        self._guard = None

    def _refuse(self, *arguments: object) -> NoReturn:
        self._require_open()
        raise AssertionError("only a closed client has no host")

    def _entered(self) -> AbstractContextManager[int]:
        """`Host.entered`. Raises WorldStopped if the client is closed."""
        self._require_open()
        self._trouble.calls += 1
        return self._host.entered()

    def _quietly(self) -> AbstractContextManager[int]:
        """Like `_entered`, but without a turn, for calls that give the node no new work."""
        self._require_open()
        return self._host.entered(turn=False)

    async def _wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        """Wait until `done()` is true. Returns False on a timeout.

        Raises AuthenticationError if a login fails meanwhile, unless the client is closing.
        """
        trouble, earlier = self._trouble, self._trouble.refusal
        refusal = None

        def is_over() -> bool:
            nonlocal refusal
            if done():
                return True
            if trouble.refusal is not earlier and not self._closed:
                refusal = trouble.refusal
            return refusal is not None

        trouble.waiting.add(is_over)
        try:
            limit_ms = None if timeout_ms is None else milliseconds(timeout_ms)
            is_done = await self._block(is_over, limit_ms)
        finally:
            trouble.waiting.discard(is_over)
        if refusal is not None:
            raise refusal
        return is_done

    async def _block(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        return self._host.wait(done, timeout_ms)

    async def _ask[T](self, pending: Pending[T]) -> T:
        """Wait for a result, or raise its KafkaError. The state machine enforces the deadline."""
        await self._wait(lambda: pending.done, None)
        return pending.result()

    async def _outcome[T](self, result: T) -> T:
        """The result of a public method or a listener. In a program, it may have to be awaited."""
        if self._app is not None and isinstance(result, Awaitable):
            return await result  # type: ignore[no-any-return]
        return result


class _NoHost:
    """Replaces a client's host after a fork, because the real host may stay locked forever."""

    def __init__(self, refuse: Callable[..., NoReturn]) -> None:
        self.entered = self._acquire = self._take_turn = self.wait = self._monotonic_us = refuse

    def _release(self) -> None:
        pass

    def _is_calling(self) -> bool:
        return False

    def close(self) -> None:
        pass


def warn(name: str, text: str, error: BaseException | None = None) -> None:
    """Log a warning, with the traceback of `error`. A log handler must not stop the client."""
    import logging  # slow to import, and rarely needed

    with suppress(Exception):
        logging.getLogger("minikafka.client").warning("%s: %s", name, text, exc_info=error)


def given_configs(servers: object, configs: Mapping[str, object]) -> dict[str, Any]:
    """Collect a client's configs from `Client("host:9092", linger_ms=5)` or from one dict."""
    if isinstance(servers, Mapping):
        return {**servers, **configs}
    is_list = isinstance(servers, list | tuple) and all(isinstance(each, str) for each in servers)
    if not isinstance(servers, str) and not is_list:
        # A container may hold configs, and so a password.
        shown = f"a {type(servers).__name__}" if isinstance(servers, Iterable) else repr(servers)
        raise ConfigError(
            f"bootstrap.servers must be a string such as 'localhost:9092', not {shown}"
        )
    return {"bootstrap.servers": servers, **configs}


def as_keywords(kind: str, given: object, keywords: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of a call such as `sim.producer({"client.id": "till"}, linger_ms=5)`.

    Such a call has defaults for two configs, so these get one spelling.
    """
    if not isinstance(given, Mapping | str | list | tuple | None):
        raise TypeError(f"{kind}() takes a dict of configs, and not a {type(given).__name__}")
    if isinstance(given, str | list | tuple) and ":" not in str(given):
        about = _about_topics(kind, given)
        raise TypeError(f"{kind}() takes configs, as a dict or by name, and not {given!r}; {about}")
    configs = keywords if given is None else given_configs(given, keywords)
    spellings = {"client.id": "client_id", "bootstrap.servers": "bootstrap_servers"}
    return {spellings.get(name, name): value for name, value in configs.items()}


def _about_topics(kind: str, given: object) -> str:
    topic = given if isinstance(given, str) and ":" not in given else "my-topic"
    if "consumer" in kind:
        return (
            f"to read a topic, call consumer.subscribe({topic!r}) with a group_id, or "
            f"consumer.assign([({topic!r}, 0)])"
        )
    if "producer" in kind:
        return f"to write to a topic, call producer.send({topic!r}, b'hello')"
    return f"to create a topic, call admin.create_topics([mk.NewTopic({topic!r})])"


def given_rules(rules: Rules, world: World | None) -> Rules:
    """A client without its own rules follows those of its simulator."""
    return getattr(world, "rules", None) if rules is None else rules


def _sockets() -> World:
    # Imported here, since a simulated client needs neither sockets nor threads.
    from minikafka.engine.runtime.tcp import Sockets

    return Sockets()
