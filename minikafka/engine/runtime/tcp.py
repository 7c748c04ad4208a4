"""The driver for real sockets: a poller, a clock, and the loop that the simulator also uses.

          poller.poll ─► read frames ─► Loop.turn ─► files.write_out ─► send
            ▲                                                            │
            └────────────── until the node's next wake ◄─────────────────┘

One thread runs one node. A round reads from all connections, gives the messages to the node in one
turn, writes all appended data with one system call per file, and then sends the responses. Small
requests therefore share the cost of every system call. Nothing on this path is handed to another
thread, task or future.

The driver uses no framework, because two things need direct access to the sockets: fetched data is
sent with `sendfile` from the page cache to the socket without passing through Python, and a large
frame is received straight into the buffer that is written to the log.

**Back-pressure.** A connection is not read while one request waits for its response and another is
queued behind it, or while more than `MAX_UNSENT_BYTES` of responses are unsent. TCP then slows the
sender down. A round takes at most `MAX_FRAMES` requests from each connection, so a client that
sends thousands at once cannot hold up the others. A frame is limited to `socket.request.max.bytes`,
and its buffer grows only as bytes arrive, so a bogus length costs almost nothing. Large frames
share `queued.max.request.bytes` (stream.py); a connection is not read while its frame does not fit.

**Client threads.** A blocking call on a `Producer` or `Consumer` takes the driver's lock,
changes its node, and runs the turn itself; the driver's thread is woken only if it has something
new to wait for.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from contextvars import ContextVar
from random import Random, SystemRandom
from typing import TYPE_CHECKING, Any

from minikafka.engine.runtime.accepting import OPERATOR_CONNECTIONS, Acceptor
from minikafka.engine.runtime.clock import Clock
from minikafka.engine.runtime.connecting import Connector
from minikafka.engine.runtime.interrupts import Interrupts
from minikafka.engine.runtime.logins import Gate, Logins
from minikafka.engine.runtime.loop import Loop
from minikafka.engine.runtime.stream import (
    FIRST_FRAME_BYTES,
    MAX_HALF_SENT,
    STALL_US,
    Budget,
    Connection,
    FrameReader,
    Refused,
)
from minikafka.engine.runtime.system import (
    HANG_UP,
    LONGEST_WAIT_S,
    QUIET,
    READ,
    WRITE,
    monotonic,
    open_poller,
    reset_on_close,
    wakeup_pair,
)
from minikafka.files import Files
from minikafka.node import (
    BLOCKING_CALL,
    MS,
    NEVER,
    Channel,
    Closed,
    Message,
    Node,
    Request,
    Response,
    Unmuted,
    WorldStopped,
)
from minikafka.ruleset import RuleError
from minikafka.trace import NO_CAUSE, Trace
from minikafka.wire.connection import (
    ClientConnection,
    decode_request,
    encode_response,
    has_response,
)
from minikafka.wire.errors import KafkaError, MalformedFrame

if TYPE_CHECKING:
    from minikafka.engine.runtime.meter import Meter

SCRATCH_BYTES = 256 * 1024
"""The maximum size of one read from a connection that is at the start of a frame."""

SECOND_US = 1_000_000
STALL_CHECK_US = STALL_US // 8

MAX_FRAME_BYTES = (1 << 31) - 1
"""The largest frame that a client accepts. Its fetch sizes already limit the responses."""


LOG_INTERVAL_US = 60_000 * MS
MAX_LOG_KEYS = 100

PROGRAM_THREAD: ContextVar[int | None] = ContextVar("program_thread", default=None)
"""In a program's task, the thread of its event loop, which must not block."""


class _Entered(Interrupts):
    """The context manager for `entered`: takes the lock, returns `now`, and ends with a turn.

    Signal handlers are deferred until the end of the block.
    """

    __slots__ = ("_driver", "_turn")

    def __init__(self, driver: Driver, turn: bool) -> None:
        Interrupts.__init__(self)
        self._driver = driver
        self._turn = turn

    def __enter__(self) -> int:
        try:
            self.hold()
            return self._driver.lock()
        except BaseException:
            self.release()
            raise

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        try:
            if kind is None and self._turn:
                self._driver.turn()
        finally:
            self._driver.unlock()
            self.release()


class Driver:
    """Runs one node on real sockets and files. Implements `Host`."""

    # Slots are for speed: CPython gives an object with more than 30 attributes its own dict, and a
    # round reads attributes of this object 35 times.
    __slots__ = (
        "_acceptor", "_backlog", "_budget", "_by_number", "_calling", "_clock", "_connections",
        "_connector", "_deferred", "_ended", "_files", "_half_sent", "_has_raised_failure",
        "_housekeeping_at", "_last_logged", "_lock", "_logins", "_loop", "_max_idle_us",
        "_max_request_bytes", "_poller", "_scratch", "_starved", "_stop", "_thread",
        "_touched", "_waiters", "_wake", "_wakeup_read_fd", "_wakeup_reader", "_wakeup_writer",
        "address", "connection_limit", "failure", "has_started", "meter", "node", "trace", "unlock",
        "wakeup_fd",
    )  # fmt: skip

    def __init__(self, node: Node, files: Files | None, trace: Trace | None) -> None:
        """Raises ConfigError if the node's certificates cannot be loaded."""
        self._max_request_bytes: int = node.max_request_bytes
        self._logins = Logins(node.tls_configs, self._max_request_bytes)
        self.node = node
        self.trace = trace
        self.address: str | None = None
        self.has_started = False
        self._files = files
        self._clock = Clock()
        self._loop = Loop(node, trace, self._failed)
        self._poller = open_poller(self._wake_loop)
        self._acceptor = Acceptor(self._poller)
        self._connector = Connector(self._poller, self._wake_loop, self._report_later)
        self._connections: dict[Channel, Connection] = {}
        self._by_number: dict[int, Connection] = {}  # the same, by descriptor
        self._touched: dict[Connection, None] = {}  # handled by `_send_queued`
        # Notifications for the next turn: failed connections, and sent requests that get no
        # response.
        self._deferred: list[tuple[Message, int]] = []
        self._backlog: dict[Connection, None] = {}  # connections with buffered complete frames
        self._calling: int | None = None  # the thread that is running `node.calls`
        # Maps (kind, location) to the time last logged and the number of events suppressed since.
        self._last_logged: dict[tuple[str, str], tuple[int, int]] = {}
        self._housekeeping_at = NEVER
        self._scratch = memoryview(bytearray(SCRATCH_BYTES))
        self._lock = threading.RLock()
        self._waiters: list[threading.Lock] = []  # each blocks one `wait` until the next turn
        self._wake = NEVER
        self._stop = False
        self._ended = False
        self.unlock = self._lock.release
        self._wakeup_reader, self._wakeup_writer = wakeup_pair()
        self._wakeup_read_fd = self._wakeup_reader.fileno()
        self.wakeup_fd = self._wakeup_writer.fileno()
        """Writing to this descriptor wakes the loop."""
        self._poller.register(self._wakeup_read_fd, READ)
        self._thread: threading.Thread | None = None
        self._budget = Budget(node.max_queued_bytes)
        self._starved: dict[Connection, None] = {}  # connections that wait for the budget
        # Connections that were in the middle of a request after a read, the latest at the end.
        self._half_sent: dict[Connection, None] = {}
        self._max_idle_us: int = node.max_idle_ms * MS
        self.connection_limit = NEVER
        """The process-wide connection limit; a node may set a lower limit."""
        self.meter: Meter | None = None
        """Measures every request and response, for metrics."""
        self.failure: BaseException | None = None
        self._has_raised_failure = False
        node.random = Random(os.urandom(16))
        node.entropy = SystemRandom()
        node.trace = trace
        node.clock_lead_us = self._clock.lead_us
        if node.served:  # only servers log their events
            node.journal = log_event
        if files is not None:
            node.files = files

    # --- lifecycle ---------------------------------------------------------------
    def listen(self, host: str, port: int, gate: Gate | None = None) -> str:
        """Add a listener, and return "host:port" with the actual port.

        An empty host means all interfaces. Raises CannotListen, an OSError.
        """
        address = self._acceptor.listen(host, port)
        self.address = self.address or address
        if gate is not None:
            self._logins.gates[address] = gate
        return address

    def start(self) -> None:
        """Start the node. Opening its files can be slow; connections are accepted afterwards."""
        now = self._now()
        self._record("started")
        self.node.start(now)
        self._acceptor.open()
        if self._max_idle_us > 0:
            self._housekeeping_at = self._now() + self._max_idle_us
        self._turn(self._now(), [])
        self.has_started = True

    def run(self) -> None:
        """Run the node until `stop`, then stop it cleanly. Raises the node's error if it fails."""
        try:
            while not self._stop:
                self._round()
            with self._lock:
                if self.failure is None:
                    self.node.prepare_stop(self._now())
                    self._turn(self._now(), [])
            while self.failure is None and self.node.is_leaving:
                self._round()
            with self._lock:
                self._close_sockets()  # closing many logs takes seconds, and no peer should wait
                self.node.stop(self._now())
                if self._files is not None:
                    self._files.write_out()
                self._record("stopped")
        except BaseException as failure:
            self.failure = failure
            if isinstance(failure, OSError):
                self.node.on_disk_error()
            raise
        finally:
            if isinstance(self.failure, RuleError):
                self._log("failed", {"error": str(self.failure)})
            self._release()

    def run_in_thread(self) -> None:
        self._thread = threading.Thread(target=self._run_quietly, name=self.node.name, daemon=True)
        self._thread.start()

    @property
    def connection_count(self) -> int:
        return len(self._connections)

    def stop(self) -> None:
        """Ask the loop to stop, without waiting. Safe in any thread or signal handler."""
        self._stop = True
        self._wake_loop()

    def close(self) -> None:
        self.stop()
        thread = self._thread
        if thread is not None and thread is not threading.current_thread() and thread.is_alive():
            self._wait(lambda: self._ended, None)  # unlike `join`, this releases the lock
            thread.join()

    def _run_quietly(self) -> None:
        with suppress(BaseException):  # kept in `failure`, and `wait` raises it
            self.run()

    def _close_sockets(self) -> None:
        for connection in self._connections.values():
            connection.sock.close()
        self._connections.clear()
        self._connector.close()
        self._acceptor.close()

    def _release(self) -> None:
        with self._lock:
            self._ended = True
            self._close_sockets()
            self._poller.close()
            self._wakeup_reader.close()
            self._wakeup_writer.close()
            self._wake_waiters()

    # --- Host --------------------------------------------------------------------
    def entered(self, turn: bool = True) -> _Entered:
        return _Entered(self, turn)

    def lock(self) -> int:
        """Get exclusive access to the node until `unlock`. Raises WorldStopped."""
        try:
            self._lock.acquire()  # a pending interrupt is raised right after this call
            if self._ended or self._stop:
                self._require_running()
            if self.trace is None:
                return self._clock.now()
            if not self.calling():
                self.trace.cause = NO_CAUSE
            return self._now()
        except BaseException:
            with suppress(RuntimeError):  # the interrupt came before the lock was acquired
                self._lock.release()
            raise

    def turn(self) -> None:
        """Run a turn after the caller has changed the node. The caller must hold the lock.

        A node cannot recover from a half-finished turn, so an exception here stops the driver,
        as it would in the driver's own thread.
        """
        before = min(self._wake, self._housekeeping_at)
        try:
            self._turn(self._now(), [])
        except BaseException as failure:
            self.failure = failure
            self.stop()
            raise
        if min(self._wake, self._housekeeping_at) < before or self.node.calls or self._deferred:
            self._wake_loop()

    def wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        def is_done() -> bool:
            if done():
                return True
            self._require_running()
            return False

        if PROGRAM_THREAD.get() == threading.get_ident():
            raise RuntimeError(BLOCKING_CALL)
        return self._wait(is_done, timeout_ms)

    def check(self, done: Callable[[], bool], waiter: Any) -> bool:
        """Like `wait`, but without blocking. `waiter.release()` is called after the next turn."""
        with self._lock:
            if done():
                return True
            self._require_running()
            self._waiters.append(waiter)
            return False

    def _wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        """Check `done` after each turn. (An interrupt can make a `Condition` lose its lock.)"""
        deadline = None if timeout_ms is None else monotonic() + timeout_ms / 1000
        while True:
            waiter = threading.Lock()
            waiter.acquire()
            with self._lock:
                self._waiters.append(waiter)  # first, because a signal handler may run a turn
                if done():
                    return True
            if deadline is None:
                self._sleep(waiter, LONGEST_WAIT_S)
            elif (left_s := deadline - monotonic()) > 0:
                self._sleep(waiter, left_s if left_s < LONGEST_WAIT_S else LONGEST_WAIT_S)
            else:
                return False

    def _sleep(self, waiter: threading.Lock, timeout_s: float) -> None:
        """Block without the lock, which a signal handler may inherit from the interrupted call."""
        lock: Any = self._lock
        held = lock._release_save() if lock._is_owned() else None
        try:
            waiter.acquire(True, timeout_s)
        finally:
            if held is not None:
                lock._acquire_restore(held)

    def _wake_waiters(self) -> None:
        while self._waiters:
            self._waiters.pop().release()

    def monotonic_us(self) -> int:
        return int(monotonic() * SECOND_US)

    def calling(self) -> bool:
        return self._calling == threading.get_ident()

    def _require_running(self) -> None:
        if self._ended or self._stop:
            if isinstance(self.failure, RuleError) and not self._has_raised_failure:
                self._has_raised_failure = True  # later calls, which clean up, get WorldStopped
                raise self.failure
            raise WorldStopped(f"{self.node.name} is closed") from self.failure

    def _wake_loop(self) -> None:
        with suppress(OSError):  # if full, the loop wakes anyway; if closed, it has ended
            self._wakeup_writer.send(b"!")

    # --- one round -----------------------------------------------------------------
    def _round(self) -> None:
        ready = self._poller.poll(self._poll_timeout())
        with self._lock:
            arrived, self._deferred = self._deferred, []
            backlog, self._backlog = self._backlog, {}
            now = self._now()
            for number, events in ready:
                connection = self._by_number.get(number)
                if connection is not None:
                    connection.active_at = now
                    self._serve(connection, events, arrived)
                elif number == self._wakeup_read_fd:
                    with suppress(BlockingIOError):
                        self._wakeup_reader.recv(4096)
                    if self._connector.openings:  # a DNS lookup may have finished
                        self._connect(now)
                elif self._acceptor.listens(number):
                    self._accept(number, now)
                else:
                    self._connect(now, number)
            for connection in backlog:
                is_open = self._by_number.get(connection.number) is connection
                if is_open and connection not in self._touched:  # otherwise it was already served
                    self._serve(connection, READ, arrived)
            if now >= self._housekeeping_at:
                self._do_housekeeping(now, arrived)
            if self.trace is not None and not arrived:
                self.trace.cause = NO_CAUSE
            if arrived or self._wake <= now:
                self._turn(now, arrived)
            elif self._touched:
                self._send_queued()
        if self.node.calls:
            self._make_calls()

    def _make_calls(self) -> None:
        """Run the application's callbacks: without the lock, and only in the driver's thread."""
        with self._lock:
            calls, self.node.calls = self.node.calls, []
        self._calling = threading.get_ident()
        try:
            for call in calls:
                call()
        finally:
            self._calling = None
        with self._lock:
            self._wake_waiters()

    def _poll_timeout(self) -> float | None:
        """How long to wait for sockets, in seconds. None means no limit."""
        if self._backlog or self._deferred or self.node.calls:
            return 0.0
        wake = self._wake if self._wake < self._housekeeping_at else self._housekeeping_at
        if wake >= NEVER:
            return None
        left = wake - self._clock.now()
        return left / 1e6 if left > 0 else 0.0

    def _turn(self, now: int, arrived: list[tuple[Message, int]]) -> None:
        self._wake = self._loop.turn(now, arrived)
        if self._files is not None:
            self._files.write_out()
        leaving = self._loop.leaving
        if leaving:
            for message, _ in leaving:
                self._enqueue(message, now)
            leaving.clear()
        if self._touched:
            self._send_queued()
        if self._waiters:
            self._wake_waiters()

    def _enqueue(self, message: Message | Unmuted, now: int) -> None:
        """Queue a message on its connection; `_send_queued` then sends once per connection."""
        channel = message.channel
        connection = self._connections.get(channel)
        if type(message) is Unmuted:
            if connection is not None:  # it may need to be read again, or closed
                connection.active_at = now
                self._touched[connection] = None
            return
        if type(message) is Closed:
            if connection is not None:
                self._drop(connection)
            else:
                self._connector.forget(channel)
            return
        if connection is None:
            if type(message) is Request and channel.link is not _ENDED:
                self._connector.send(message, now)
                self._housekeeping_at = min(self._housekeeping_at, self._connector.next_at)
            return
        try:
            if type(message) is Response:
                parts = encode_response(message)
                connection.queue(parts)
                if self.meter is not None:
                    self.meter.answered(message, parts)
                if self._logins.deadlines:
                    self._logins.maybe_end(connection)
            elif connection.client is not None:
                connection.queue(connection.client.send(message))
                if not has_response(message):
                    notice = Response(channel, None, message.version, message.correlation_id)
                    connection.send_notices.append((connection.queued_bytes, notice))
        except (ValueError, KafkaError) as error:  # a value does not fit the version or the field
            self._drop(connection)
            self._log_rate_limited("unsendable", channel=str(channel), reason=str(error))
            self._report_later(Closed(channel, str(error)))
            return
        connection.active_at = now
        self._touched[connection] = None

    def _send_queued(self) -> None:
        """Send as much as possible, and update the events that the poller watches."""
        touched, self._touched = self._touched, {}
        for connection in touched:
            if self._by_number.get(connection.number) is not connection:
                continue  # the connection was dropped in the meantime
            if connection.out and not connection.events & WRITE:
                try:
                    connection.send()
                except OSError as error:
                    self._drop(connection)
                    self._report_later(Closed(connection.channel, _reason(error)))
                    continue
                if connection.send_notices:
                    self._deferred += (
                        (notice, NO_CAUSE) for notice in connection.pop_send_notices()
                    )
            if connection.is_idle():
                continue
            reader = connection.reader
            if reader.held_bytes and reader.is_between_frames and not connection.channel.waiting:
                self._release_memory(connection)
            if connection.peer is not None and not reader.is_between_frames:
                self._note_half_sent(connection)
            if reader.is_starved and not reader.maybe_reserve():  # memory may be free by now
                self._starved[connection] = None
                self._housekeeping_at = min(self._housekeeping_at, self._now() + STALL_CHECK_US)
            if connection.is_over():
                self._drop(connection)
                self._report_later(Closed(connection.channel, "closed by the peer"))
                continue
            events = connection.wants()
            if events != connection.events:
                self._watch(connection, events)
            if connection.has_more() and connection.may_read():
                self._backlog[connection] = None

    def _release_memory(self, connection: Connection) -> None:
        """Pass a connection's memory on to starved frames, the smallest first."""
        connection.reader.release()
        for other in sorted(self._starved, key=lambda each: each.reader.size_bytes):
            if other.reader.maybe_reserve():
                del self._starved[other]
                self._watch(other, other.wants())
                if other.has_more():  # TLS has buffered the rest, so the poller does not report it
                    self._backlog[other] = None

    def _note_half_sent(self, connection: Connection) -> None:
        """If too many requests are half sent, close the connection that was read longest ago."""
        self._half_sent.pop(connection, None)
        self._half_sent[connection] = None
        if len(self._half_sent) > MAX_HALF_SENT and self._budget.limit_bytes != NEVER:
            oldest = next(iter(self._half_sent))
            del self._half_sent[oldest]
            if not oldest.reader.is_between_frames:
                self._out_of_memory(oldest, "too many requests are half sent", self._deferred)

    def _watch(self, connection: Connection, events: int) -> None:
        if connection.events == 0:
            self._poller.register(connection.number, events)
        else:
            self._poller.modify(connection.number, events)
        connection.events = events

    # --- connections -----------------------------------------------------------------
    def _accept(self, number: int, now: int) -> None:
        """Accept pending connections. At the limit, pause for a second or until one closes."""
        acceptor = self._acceptor
        limit = max(self.node.max_connections_from(None), OPERATOR_CONNECTIONS)
        limit = min(self.connection_limit, limit)
        while len(self._connections) < limit:
            try:
                accepted = acceptor.accept(number)
            except OSError:  # no descriptors are left
                break
            if accepted is None:
                return
            sock, host, client, server, is_local = accepted
            host_limit = max(self._limit_for(host), OPERATOR_CONNECTIONS if is_local else 0)
            if acceptor.count(host) > host_limit:
                sock.close()
                acceptor.forget(host)
                self._log_rate_limited(
                    "too_many_connections", client=host, connections=acceptor.count(host)
                )
                continue
            reader = FrameReader(self._max_request_bytes, self._budget)
            connection = self._logins.accepted(sock, Channel(client, server), reader, now)
            self._housekeeping_at = min(self._housekeeping_at, self._logins.next_at)
            connection.peer = host
            self._admit(connection, now)
            if "connected" not in self.node.loggers.unwanted:
                self._log("connected", {"client": client})
        acceptor.pause()
        self._housekeeping_at = min(self._housekeeping_at, now + SECOND_US)
        self._log_rate_limited("no_more_connections", connections=len(self._connections))

    def _limit_for(self, host: str) -> int:
        """The node's connection limit for a host. A bug in that hook must not stop the server."""
        try:
            return int(self.node.max_connections_from(host))
        except Exception as error:
            self._log_rate_limited("failed", where="max_connections_from", error=repr(error))
            return NEVER

    def _connect(self, now: int, number: int | None = None) -> None:
        """Continue opening connections. `number` is a socket that has a poller event."""
        if number is None:
            self._connector.poll(now)
        elif (opened := self._connector.answered(number, now)) is not None:
            opening, sock = opened
            if self.node.resets_connections:
                reset_on_close(sock)
            connection = self._logins.opened(sock, opening.channel, FrameReader(MAX_FRAME_BYTES))
            connection.client = ClientConnection(opening.channel)
            self._admit(connection, now)
            for request in opening.requests:
                self._enqueue(request, now)
        self._housekeeping_at = min(self._housekeeping_at, self._connector.next_at)

    def _admit(self, connection: Connection, now: int) -> None:
        connection.active_at = now
        self._connections[connection.channel] = connection
        self._by_number[connection.number] = connection
        self._watch(connection, READ)

    def _do_housekeeping(self, now: int, arrived: list[tuple[Message, int]]) -> None:
        """Resume accepting, try remaining addresses, and close idle or stalled connections."""
        self._acceptor.open()
        for connection in self._logins.expired(now):
            self._fail_login(connection, "its login has taken too long", arrived)
        self._housekeeping_at = self._logins.next_at
        self._connect(now)
        if self._starved:
            self._housekeeping_at = min(self._housekeeping_at, now + STALL_CHECK_US)
            self._close_stalled(now, arrived)
        if self._max_idle_us > 0:
            self._housekeeping_at = min(
                self._housekeeping_at, now + max(self._max_idle_us // 10, MS)
            )
            for connection in list(self._connections.values()):
                silent_us = now - connection.active_at
                channel = connection.channel
                waits = channel.waiting if channel.muted else channel.in_service
                if silent_us >= self._max_idle_us and not waits and connection not in self._starved:
                    self._lost(connection, "idle for too long", arrived)

    def _close_stalled(self, now: int, arrived: list[tuple[Message, int]]) -> None:
        """Free memory for starved connections. A throttled client is not to blame for waiting."""
        for connection in list(self._connections.values()):
            is_exempt = connection.peer is None or connection.channel.muted
            if not is_exempt and connection.reader.has_stalled(now):
                self._out_of_memory(connection, "its request has stalled", arrived)

    def _out_of_memory(
        self, connection: Connection, reason: str, arrived: list[tuple[Message, int]]
    ) -> None:
        self._log_rate_limited("no_request_memory", client=connection.channel.client, reason=reason)
        self._lost(connection, reason, arrived)

    def _fail_login(
        self, connection: Connection, reason: str, arrived: list[tuple[Message, int]]
    ) -> None:
        if connection.peer is not None:
            client = connection.channel.client
            self._log_rate_limited("authentication_failed", client=client, reason=reason)
        self._drop(connection)
        arrived.append((Closed(connection.channel, reason, is_refusal=True), NO_CAUSE))

    def _report_later(self, closed: Closed) -> None:
        """Report a failure that occurred while sending. The node gets it in the next turn."""
        closed.channel.link = _ENDED
        self._deferred.append((closed, NO_CAUSE))

    def _serve(
        self, connection: Connection, events: int, arrived: list[tuple[Message, int]]
    ) -> None:
        """Write and read as the poller's events allow. After an error or a hang-up, try both."""
        if connection.events in (HANG_UP, QUIET):  # the peer hung up with a request pending
            self._lost(connection, "closed by the peer", arrived)
            return
        self._touched[connection] = None
        try:
            if events & ~READ:
                connection.send()
                arrived += ((notice, NO_CAUSE) for notice in connection.pop_send_notices())
            if events & ~WRITE and connection.may_read():
                # A read needs no budget, so it is small while memory is short.
                scratch = self._scratch[:FIRST_FRAME_BYTES] if self._starved else self._scratch
                for frame in connection.receive(scratch):
                    self._decode_frame(connection, frame, arrived)
        except MalformedFrame as error:
            self._log_rate_limited(
                "malformed_frame", client=connection.channel.client, reason=str(error)
            )
            self._lost(connection, f"malformed frame: {error}", arrived)
        except Refused as error:
            self._fail_login(connection, _reason(error), arrived)
        except OSError as error:
            self._lost(connection, _reason(error), arrived)
        except MemoryError:
            self._out_of_memory(connection, "the process is out of memory", arrived)

    def _decode_frame(
        self, connection: Connection, frame: bytearray, arrived: list[tuple[Message, int]]
    ) -> None:
        message: Message
        if connection.client is None:
            node = self.node
            message = decode_request(connection.channel, frame, node.served, node.request_types)
            if self.meter is not None:
                self.meter.arrived(message, len(frame))
        else:
            message = connection.client.decode_response(frame)
        cause = NO_CAUSE
        if self.trace is not None:
            self.trace.cause = NO_CAUSE
            cause = self.trace.add(self.node.name, "delivered", message)
        arrived.append((message, cause))

    def _lost(
        self, connection: Connection, reason: str, arrived: list[tuple[Message, int]]
    ) -> None:
        self._drop(connection)
        if "disconnected" not in self.node.loggers.unwanted:
            self._log("disconnected", {"client": connection.channel.client, "reason": reason})
        arrived.append((Closed(connection.channel, reason), NO_CAUSE))

    def _drop(self, connection: Connection) -> None:
        if connection.events:
            self._poller.unregister(connection.number)
            connection.events = 0
        connection.sock.close()
        connection.channel.link = _ENDED
        del self._connections[connection.channel]
        del self._by_number[connection.number]
        self._logins.deadlines.pop(connection, None)
        self._starved.pop(connection, None)
        self._half_sent.pop(connection, None)
        if connection.reader.held_bytes:
            self._release_memory(connection)
        if self.meter is not None:
            self.meter.forget(connection.channel)
        if connection.peer is not None:
            self._acceptor.forget(connection.peer)
        self._acceptor.open()

    def _failed(self, message: Message, error: Exception) -> None:
        """Handle a bug in the node by closing only the connection that triggered it."""
        if isinstance(error, OSError | RuleError):
            raise error  # a disk or a rule has failed, so the node cannot continue
        import traceback  # slow to import, and rarely needed

        last = traceback.extract_tb(error.__traceback__)[-1]
        text = "".join(traceback.format_exception(error))
        self._log_rate_limited(
            "failed", where=f"{last.filename}:{last.lineno}", error=repr(error), trace=text
        )
        self.node.outbox.append(Closed(message.channel, f"internal error: {error}"))
        self._report_later(Closed(message.channel, f"internal error: {error}"))

    def _log_rate_limited(self, kind: str, where: str = "", **fields: Any) -> None:
        """Log an event at most once a minute per kind and location, to keep the log readable."""
        now = self._clock.now()
        since, suppressed = self._last_logged.get((kind, where), (-LOG_INTERVAL_US, 0))
        if now - since < LOG_INTERVAL_US:
            self._last_logged[kind, where] = since, suppressed + 1
            return
        if len(self._last_logged) > MAX_LOG_KEYS:
            self._last_logged.clear()
        self._last_logged[kind, where] = now, 0
        if where:
            fields["where"] = where
        if suppressed:
            fields["more_like_this"] = suppressed
        self._log(kind, fields)

    def _log(self, kind: str, fields: Mapping[str, Any]) -> None:
        if kind not in self.node.loggers.unwanted:
            log_event(self.node.name, kind, fields)

    # --- the trace ---------------------------------------------------------------------
    def _now(self) -> int:
        now = self._clock.now()
        if self.trace is not None:
            self.trace.now = now
        return now

    def _record(self, kind: str) -> None:
        if self.trace is not None:
            self.trace.cause = NO_CAUSE
            self.trace.add(self.node.name, kind, {})
        if self.node.journal is not None:
            self._log(kind, {})


def log_event(node: str, kind: str, fields: Mapping[str, Any]) -> None:
    """Call `journal.log_event`. It is imported on first use, because `logging` loads slowly."""
    from minikafka.engine.runtime.journal import log_event

    log_event(node, kind, fields)


def _reason(error: OSError) -> str:
    return error.strerror or "connection reset"


_ENDED: Any = object()
"""The `link` of a closed or refused channel. Messages on it are dropped."""


class Sockets:
    """A `World` that uses real sockets. `trace=True` gives every host its own `Trace`."""

    def __init__(self, *, trace: bool = False) -> None:
        self._trace = trace

    def host(self, node: Node, *, listen: str | None = None, files: Files | None = None) -> Driver:
        """Run `node` in its own thread (`World.host`)."""
        driver = Driver(node, files, Trace() if self._trace else None)
        if listen is not None:
            host, _, port = listen.rpartition(":")
            driver.listen(host.strip("[]"), int(port))
        driver.start()
        driver.run_in_thread()
        return driver
