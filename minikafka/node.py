"""Nodes, and the interface between a node and its world.

A *node* (broker, controller, producer, consumer, admin client) is a state machine. Its *world* is
the simulator or a driver with real sockets. The world calls four methods:

      start(now)            once, before all others: open files, recover
      receive(now, message) a message has arrived
      poll(now) -> wake     time has passed; returns the time of the next poll
      stop(now)             once, at a clean shutdown: flush, close

The node puts its messages into `outbox`. They are sent after `poll` has returned and after
everything that the node wrote in this turn has reached the operating system. A response therefore
never reports a write that has not happened. (etcd/raft has the same contract and calls it `Ready`.)

A node never sleeps, opens a socket, reads the clock or uses a global random generator. As a result,
the same node runs in the simulator, where the seed determines everything, and on real sockets.

**Time** is `now`: whole microseconds since the Unix epoch. It never decreases. Kafka's configs are
in milliseconds and have to be multiplied by `MS`. Record timestamps are `now // MS`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from random import Random
from typing import TYPE_CHECKING, Any, Protocol, final

from minikafka.files import Files
from minikafka.ruleset import Rules, RuleSet
from minikafka.support.dates import SAME_AS_CLOCK
from minikafka.support.loggers import Loggers

if TYPE_CHECKING:
    from minikafka.trace import Trace

MS = 1_000
"""Microseconds in a millisecond: `now + linger_ms * MS`."""

NEVER = 1 << 62
"""The wake time that means "no poll is needed" (in µs; about 146,000 years from now)."""

ANONYMOUS = "User:ANONYMOUS"
"""The principal of a client that has not authenticated."""

HANDSHAKE_CLOSED = "closed during the TLS handshake"
"""The reason in `Closed` if the server is shutting down, is full, or does not use TLS."""


def duration_us(ms: float) -> int:
    """Convert a rule's answer, which may be fractional or infinite."""
    return round(min(ms * MS, NEVER))


@final
class Channel:
    """A connection between a client node and a server node.

    Requests travel from the client to the server, and responses come back in request order. Nodes
    use a channel only as a key, and channels compare by identity.

    A client creates a channel, such as `Channel("producer-1", "127.0.0.1:9092")`, and sends
    requests on it. The simulator or socket driver opens the connection for the first request. A
    server receives the channel with each request, and passes it back in the response.
    """

    __slots__ = (
        "client", "has_bare_tokens", "in_service", "is_accepted", "is_authenticated", "link",
        "muted", "principal", "server", "subject", "tls", "waiting",
    )  # fmt: skip

    def __init__(self, client: str, server: str) -> None:
        self.client = client
        self.server = server
        self.principal = ANONYMOUS
        """The client's principal. Only the server uses it, and sets it after authentication."""
        self.is_authenticated = False  # a server with a secured listener has set `principal`
        self.tls: Any = None  # one of the client's `tls_configs`, if the channel is encrypted
        self.subject: str | None = None  # the name in the client's verified certificate
        self.has_bare_tokens = False  # frames have no headers, as after SaslHandshake version 0
        self.is_accepted = False  # the driver has completed TCP's handshake with the server
        # The other attributes belong to the driver. Nodes must not use them.
        self.link: Any = None
        self.in_service = False  # the server is handling a request from this channel
        self.muted = False  # the server is temporarily not reading requests
        self.waiting: list[tuple[Request | Closed, int]] = []  # unread, each with its cause

    @property
    def host(self) -> str:
        """The client's IP address. In the simulator, it is the client's name."""
        host, _, port = self.client.rpartition(":")
        return host.strip("[]") if host and port.isdecimal() else self.client

    def __repr__(self) -> str:
        return f"{self.client}→{self.server}"


@final
class Request:
    """A request. `body` is a protocol message (`ProduceRequest`, …), sent in `version`."""

    __slots__ = ("body", "channel", "client_id", "correlation_id", "version")

    def __init__(
        self, channel: Channel, body: Any, version: int, correlation_id: int, client_id: str | None
    ) -> None:
        self.channel = channel
        self.body = body
        self.version = version
        self.correlation_id = correlation_id
        self.client_id = client_id

    def __repr__(self) -> str:
        return f"{self.channel} #{self.correlation_id} {self.body!r} v{self.version}"


@final
class Response:
    """A response.

    `body` is None if nothing is sent (produce with acks=0). A server puts such a response into its
    outbox when the channel's next request may be handled. A client receives one when its request
    has been sent.

    With `muted`, a server postpones the channel's next request until it sends `Unmuted`. The
    response to a request that had to wait has a `cause`: the event that ended the wait.
    """

    __slots__ = ("body", "cause", "channel", "correlation_id", "muted", "version")

    def __init__(
        self,
        channel: Channel,
        body: Any,
        version: int,
        correlation_id: int,
        muted: bool = False,
        cause: int | None = None,
    ) -> None:
        self.cause = cause
        self.channel = channel
        self.body = body
        self.version = version
        self.correlation_id = correlation_id
        self.muted = muted

    def __repr__(self) -> str:
        return f"{self.channel} #{self.correlation_id} {self.body!r} v{self.version}"


@final
class Closed:
    """Reports a closed channel when received, and closes the channel when put in the outbox.

    `is_refusal` means that TLS has failed in a way that another attempt will not mend.
    """

    __slots__ = ("channel", "is_orderly", "is_refusal", "reason")

    def __init__(self, channel: Channel, reason: str, is_refusal: bool = False) -> None:
        self.channel = channel
        self.is_refusal = is_refusal
        self.is_orderly = False  # a client's FIN, which the server reads after the requests
        self.reason = reason

    def __repr__(self) -> str:
        return f"{self.channel} closed: {self.reason}"


@final
class Unmuted:
    """Sent by a server to resume handling requests on a muted channel."""

    __slots__ = ("channel",)
    muted = False

    def __init__(self, channel: Channel) -> None:
        self.channel = channel

    def __repr__(self) -> str:
        return f"{self.channel} unmuted"


Message = Request | Response | Closed


class Node:
    """The base class of all brokers and clients: a state machine with no clock or sockets.

        class Clock(mk.Node):
            def poll(self, now):
                print(now)
                return now + 1_000_000  # the time of the next poll, in µs

        sim = mk.Simulator()
        sim.host(Clock("clock"))
        sim.run(3_000)

    A driver (the simulator or the socket driver) calls `start`, `receive`, `poll` and `stop`, and
    sends the messages that the node puts in `outbox`. See docs/nodes.md for the full interface.
    """

    # Slots, because CPython finds methods much more slowly if an object's `__dict__` has more than
    # 29 names.
    __slots__ = (
        "__dict__", "_calendar", "calls", "clock_lead_us", "entropy", "files", "name", "outbox",
        "random", "rules", "tls_configs", "trace",
    )  # fmt: skip

    loggers = Loggers()
    """Selects the events to log. A node with adjustable log levels has its own instance."""
    journal: Callable[[str, str, Mapping[str, Any]], None] | None = None
    """Logs an event, given the node's name, the kind and the fields. Set by the driver."""

    on_bug: Callable[[Message, Exception], None] | None = None
    """Closes a request's connection if handling it raised an error. Set by the socket driver."""

    served: Mapping[int, tuple[int, int]] = {}
    """The lowest and highest request version that a server accepts, by API key. Any other request
    closes its connection. Use `serve` to add entries."""
    request_types: Mapping[int, type[Any]] = {}
    """The request classes, by API key. Kafka's standard requests need not be listed."""

    # A server's limits, which the socket driver enforces:
    max_request_bytes = (1 << 31) - 1
    max_queued_bytes = -1  # for all requests that are being received; negative: no limit
    max_connections = NEVER
    max_idle_ms = 0  # then a silent connection is closed; 0 or less: never

    resets_connections = False
    """Whether closing a connection discards its unsent bytes. Otherwise TCP still sends them."""

    compression_type = "none"
    compressed_bytes = 0
    """The number of bytes compressed so far. The simulator uses it to model compression time,
    which it cannot infer from the messages."""

    def __init__(self, name: str, rules: Rules = None) -> None:
        self.name = name
        self.rules = RuleSet.of(rules)
        self.outbox: list[Message | Unmuted] = []
        self.calls: list[Callable[[], None]] = []
        """Application callbacks, such as delivery callbacks.

        The driver runs them after the node's turn: in order, one at a time and without a lock.
        """
        self.tls_configs: tuple[Any, ...] = ()
        """The SslConfigs for this node's channels. The driver loads their files before `start`."""
        # Set by the world in `World.host`, before `start`:
        self.random: Random = Random(name)
        self.entropy: Random | None = None  # on sockets, the operating system's generator
        self.trace: Trace | None = None
        # how far `now` is ahead of the wall clock
        self.clock_lead_us: Callable[[], int] = lambda: 0
        self._calendar = SAME_AS_CLOCK
        self.files: Files  # only for nodes that are hosted with files

    def serve(self, request: type[Any], first: int, last: int) -> None:
        """Accept versions `first` to `last` of a request type.

        `request` is one of Kafka's request classes, or your own `Message` class.
        """
        self.served = {**self.served, request.API_KEY: (first, last)}
        self.request_types = {**self.request_types, request.API_KEY: request}

    def max_connections_from(self, address: str) -> int:
        """Return the maximum number of connections that this server accepts from an IP address."""
        return NEVER

    def start(self, now: int) -> None:
        """Called once when the node starts, before the driver calls any other method."""

    def receive(self, now: int, message: Message) -> None:
        """Handle an incoming message. Put any outgoing messages in `outbox`."""
        raise NotImplementedError

    def poll(self, now: int) -> int:
        """Do the work that is due at `now`, and return the time of the next poll, or `NEVER`.

        The driver calls this after each batch of `receive` calls, and at the returned time.
        """
        return NEVER

    is_leaving = False
    """Whether the node still has shutdown work to finish before `stop`."""

    def prepare_stop(self, now: int) -> None:
        """Called once before a clean shutdown. `stop` follows when `is_leaving` is false."""

    def stop(self, now: int) -> None:
        """Called once at a clean shutdown, but not after a crash."""

    def report_bug(self, request: Request, error: Exception) -> None:
        """Report an exception from deferred work on `request`, as if `receive` had raised it."""
        if self.on_bug is None:
            raise error
        self.on_bug(request, error)

    def on_disk_error(self) -> None:
        """Called instead of `stop` when the process ends because of an OSError."""

    def random_bytes(self, count: int) -> bytes:
        """Return random bytes for a nonce or salt. They are predictable only in the simulator."""
        return (self.entropy or self.random).randbytes(count)

    def emit(self, kind: str, **fields: Any) -> None:
        """Record a significant state change in the trace and in the log."""
        if self.trace is not None:
            self.trace.add(self.name, kind, fields)
        if self.journal is not None and kind not in self.loggers.unwanted:
            self.journal(self.name, kind, fields)

    def add_report(self, kind: str, **fields: Any) -> None:
        """Record extra information in the trace's `reports`, for analysing the run later.

        Unlike `emit`, this adds no event, so event ids are unaffected.
        """
        if self.trace is not None:
            self.trace.add_report(self.name, kind, fields)


class Host(Protocol):
    """How blocking methods such as `Producer.flush` reach their node.

    In the simulator, `wait` advances virtual time. On sockets, it waits for the driver thread.
    """

    def entered(self, turn: bool = True) -> AbstractContextManager[int]:
        """Take exclusive access to the node for a `with` block; yields `now`.

        After the block, the node gets a turn, and its messages are sent, unless `turn` is false.
        On sockets, signal handlers do not run during the block.
        """
        ...

    def _acquire(self) -> int:
        """Take exclusive access to the node until `_release`, without a turn; returns `now`.

        The caller has to call `_take_turn` if the node has something to do. `Producer.send` uses
        these methods for each record, because `entered` is too slow. They do not defer signal
        handlers.
        """
        ...

    def _take_turn(self) -> None:
        """Give the node a turn. Valid only between `_acquire` and `_release`."""
        ...

    def _release(self) -> None: ...

    def wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        """Wait until `done()` is true or the timeout expires. `done` runs with exclusive access.

        Returns False on a timeout. Raises WorldStopped if the node's world has ended.
        """
        ...

    def _monotonic_us(self) -> int:
        """The clock that `wait` uses. Unlike `now`, it does not jump with the wall clock."""
        ...

    def _is_calling(self) -> bool:
        """Whether the caller is in one of the node's `calls`, and so must not `wait`."""
        ...

    def close(self) -> None:
        """Stop the node cleanly. Further calls have no effect."""
        ...


class World(Protocol):
    """Runs nodes: `Simulator` or `Sockets`."""

    def host(self, node: Node, *, listen: str | None = None, files: Files | None = None) -> Host:
        """Start a node and deliver its messages. Servers need `listen`, as "host:port"."""
        ...


BLOCKING_CALL = (
    "a program must not make a blocking call: create its clients with app.producer(), "
    "app.consumer() or app.admin() and await their methods, and wait with `await app.sleep(ms)`"
)


class WorldStopped(Exception):
    """The node's world has been closed."""
