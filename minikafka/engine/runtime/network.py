"""All sockets of one node: bytes come in and become messages, and messages go out as bytes.

**Back-pressure.** A connection is not read while one request waits for its response and another is
queued behind it, or while more than `MAX_UNSENT_BYTES` of responses are unsent. TCP then slows the
sender down. A round takes at most `MAX_FRAMES` requests from each connection, so a client that
sends thousands at once cannot hold up the others. A frame is limited to `socket.request.max.bytes`,
and its buffer grows only as bytes arrive, so a bogus length costs almost nothing. Large frames
share `queued.max.request.bytes` (request_memory.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from minikafka.engine.runtime.accepting import Acceptor
from minikafka.engine.runtime.connecting import Connector
from minikafka.engine.runtime.driver_log import DriverLog
from minikafka.engine.runtime.logins import Gate, Logins
from minikafka.engine.runtime.request_memory import STALL_CHECK_US, RequestMemory
from minikafka.engine.runtime.stream import (
    FIRST_FRAME_BYTES,
    Connection,
    FrameReader,
    Refused,
)
from minikafka.engine.runtime.system import (
    QUIET,
    READ,
    WRITE,
    open_poller,
    reset_on_close,
    wakeup_pair,
)
from minikafka.node import (
    MS,
    NEVER,
    Channel,
    Closed,
    Message,
    Node,
    Request,
    Response,
    Unmuted,
)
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

MAX_FRAME_BYTES = (1 << 31) - 1
"""The largest frame that a client accepts. Its fetch sizes already limit the responses."""


Arrived = list[tuple[Message, int]]
"""The messages for the node's next turn, each with its cause in the trace."""


class Network:
    """A driver's poller and connections. Only `wake` and the poller are used without its lock."""

    def __init__(
        self, node: Node, trace: Trace | None, log: DriverLog, now: Callable[[], int]
    ) -> None:
        """Raises ConfigError if the node's certificates cannot be loaded."""
        self._logins = Logins(node.tls_configs, node.max_request_bytes)
        self.node, self.trace, self._log, self._now = node, trace, log, now
        self.poller = open_poller(self.wake)
        self.acceptor = Acceptor(self.poller)
        self._connector = Connector(self.poller, self.wake, self.report_later)
        self.connections: dict[Channel, Connection] = {}
        self._by_number: dict[int, Connection] = {}  # the same, by descriptor
        self.touched: dict[Connection, None] = {}
        """The connections that `send_queued` must look at."""
        self.deferred: Arrived = []
        """For the next turn: failed connections, and sent requests that get no response."""
        self.backlog: dict[Connection, None] = {}
        """The connections with complete frames in their buffers."""
        self.housekeeping_at = NEVER
        self._scratch = memoryview(bytearray(SCRATCH_BYTES))
        self._wakeup_reader, self.wakeup_writer = wakeup_pair()
        self._wakeup_read_fd = self._wakeup_reader.fileno()
        self.poller.register(self._wakeup_read_fd, READ)
        self._memory = RequestMemory(node.max_queued_bytes)
        self._max_request_bytes: int = node.max_request_bytes
        self._max_idle_us: int = node.max_idle_ms * MS
        self.meter: Meter | None = None
        """Measures every request and response, for metrics."""

    def listen(self, host: str, port: int, gate: Gate | None) -> str:
        address = self.acceptor.listen(host, port)
        if gate is not None:
            self._logins.gates[address] = gate
        return address

    def open(self) -> None:
        """Begin to accept connections."""
        self.acceptor.open()
        if self._max_idle_us > 0:
            self.housekeeping_at = self._now() + self._max_idle_us

    def wake(self) -> None:
        """End the poller's wait."""
        with suppress(OSError):  # if full, the loop wakes anyway; if closed, it has ended
            self.wakeup_writer.send(b"!")

    def close_sockets(self) -> None:
        for connection in self.connections.values():
            connection.sock.close()
        self.connections.clear()
        self._connector.close()
        self.acceptor.close()

    def close(self) -> None:
        self.close_sockets()
        self.poller.close()
        self._wakeup_reader.close()
        self.wakeup_writer.close()

    # --- receiving -------------------------------------------------------------------
    def receive(self, ready: Iterable[tuple[int, int]], now: int) -> Arrived:
        """Handle what the poller has reported, and return the messages for the node."""
        arrived, self.deferred = self.deferred, []
        backlog, self.backlog = self.backlog, {}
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
            elif self.acceptor.listens(number):
                self._accept(number, now)
            else:
                self._connect(now, number)
        for connection in backlog:
            is_open = self._by_number.get(connection.number) is connection
            if is_open and connection not in self.touched:  # otherwise it was already served
                self._serve(connection, READ, arrived)
        if now >= self.housekeeping_at:
            self._do_housekeeping(now, arrived)
        return arrived

    def _serve(self, connection: Connection, events: int, arrived: Arrived) -> None:
        """Write and read as the poller's events allow. After an error or a hang-up, try both."""
        if connection.events == QUIET:  # the peer has reset it with a request pending
            self._lost(connection, "closed by the peer", arrived)
            return
        self.touched[connection] = None
        try:
            if events & ~READ:
                connection.send()
                arrived += ((notice, NO_CAUSE) for notice in connection.pop_send_notices())
            if events & ~WRITE and connection.may_read():
                # A read needs no budget, so it is small while memory is short.
                scratch = (
                    self._scratch[:FIRST_FRAME_BYTES] if self._memory.starved else self._scratch
                )
                for frame in connection.receive(scratch):
                    self._decode_frame(connection, frame, arrived)
        except MalformedFrame as error:
            self._log.emit_rarely(
                "malformed_frame", client=connection.channel.client, reason=str(error)
            )
            self._lost(connection, f"malformed frame: {error}", arrived)
        except Refused as error:
            self._fail_login(connection, _reason(error), arrived)
        except OSError as error:
            self._lost(connection, _reason(error), arrived)
        except MemoryError:
            self._out_of_memory(connection, "the process is out of memory", arrived)

    def _decode_frame(self, connection: Connection, frame: bytearray, arrived: Arrived) -> None:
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

    # --- sending ---------------------------------------------------------------------
    def enqueue(self, message: Message | Unmuted, now: int) -> None:
        """Queue a message on its connection; `send_queued` then sends once per connection."""
        channel = message.channel
        connection = self.connections.get(channel)
        if type(message) is Unmuted:
            if connection is not None:  # it may need to be read again, or closed
                connection.active_at = now
                self.touched[connection] = None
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
                self.housekeeping_at = min(self.housekeeping_at, self._connector.next_at)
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
            self._log.emit_rarely("unsendable", channel=str(channel), reason=str(error))
            self.report_later(Closed(channel, str(error)))
            return
        connection.active_at = now
        self.touched[connection] = None

    def send_queued(self) -> None:
        """Send as much as possible, and update the events that the poller watches."""
        touched, self.touched = self.touched, {}
        for connection in touched:
            if self._by_number.get(connection.number) is not connection:
                continue  # the connection was dropped in the meantime
            if connection.out and not connection.events & WRITE:
                try:
                    connection.send()
                except OSError as error:
                    self._drop(connection)
                    self.report_later(Closed(connection.channel, _reason(error)))
                    continue
                if connection.send_notices:
                    self.deferred += (
                        (notice, NO_CAUSE) for notice in connection.pop_send_notices()
                    )
            if connection.is_idle():
                continue
            reader = connection.reader
            if reader.held_bytes and reader.is_between_frames and not connection.channel.waiting:
                self._release_memory(connection)
            if connection.peer is not None and not reader.is_between_frames:
                oldest = self._memory.note_half_sent(connection)
                if oldest is not None:
                    self._out_of_memory(oldest, "too many requests are half sent", self.deferred)
            if reader.is_starved and not reader.maybe_reserve():  # memory may be free by now
                self._memory.starved[connection] = None
                self.housekeeping_at = min(self.housekeeping_at, self._now() + STALL_CHECK_US)
            if connection.is_over():
                self._drop(connection)
                self.report_later(Closed(connection.channel, "closed by the peer"))
                continue
            events = connection.wants()
            if events != connection.events:
                self._watch(connection, events)
            if connection.has_more() and connection.may_read():
                self.backlog[connection] = None

    def _release_memory(self, connection: Connection) -> None:
        for other in self._memory.release(connection):
            self._watch(other, other.wants())
            if other.has_more():  # TLS has buffered the rest, so the poller does not report it
                self.backlog[other] = None

    def _watch(self, connection: Connection, events: int) -> None:
        if connection.events == 0:
            self.poller.register(connection.number, events)
        else:
            self.poller.modify(connection.number, events)
        connection.events = events

    # --- opening and closing -----------------------------------------------------------
    def _accept(self, number: int, now: int) -> None:
        """Accept pending connections. At the limit, pause for a second or until one closes."""
        for new in self.acceptor.admit(number, len(self.connections), self.node, self._log):
            reader = FrameReader(self._max_request_bytes, self._memory.budget)
            channel = Channel(new.client, new.server)
            connection = self._logins.accepted(new.sock, channel, reader, now)
            self.housekeeping_at = min(self.housekeeping_at, self._logins.next_at)
            connection.peer = new.host
            self._admit(connection, now)
            if "connected" not in self.node.loggers.unwanted:
                self._log.emit("connected", {"client": new.client})
        if not self.acceptor.is_open:
            self.housekeeping_at = min(self.housekeeping_at, now + SECOND_US)

    def _connect(self, now: int, number: int | None = None) -> None:
        """Continue opening connections. `number` is a socket that has a poller event."""
        if number is None:
            self._connector.poll(now)
        elif (opened := self._connector.answered(number, now)) is not None:
            opening, sock = opened
            opening.channel.is_accepted = True
            if self.node.resets_connections:
                reset_on_close(sock)
            connection = self._logins.opened(sock, opening.channel, FrameReader(MAX_FRAME_BYTES))
            connection.client = ClientConnection(opening.channel)
            self._admit(connection, now)
            for request in opening.requests:
                self.enqueue(request, now)
        self.housekeeping_at = min(self.housekeeping_at, self._connector.next_at)

    def _admit(self, connection: Connection, now: int) -> None:
        connection.active_at = now
        self.connections[connection.channel] = connection
        self._by_number[connection.number] = connection
        self._watch(connection, READ)

    def _do_housekeeping(self, now: int, arrived: Arrived) -> None:
        """Resume accepting, try remaining addresses, and close idle or stalled connections."""
        self.acceptor.open()
        for connection in self._logins.expired(now):
            self._fail_login(connection, "its login has taken too long", arrived)
        self.housekeeping_at = self._logins.next_at
        self._connect(now)
        if self._memory.starved:
            self.housekeeping_at = min(self.housekeeping_at, now + STALL_CHECK_US)
            self._close_stalled(now, arrived)
        if self._max_idle_us > 0:
            self.housekeeping_at = min(self.housekeeping_at, now + max(self._max_idle_us // 10, MS))
            for connection in list(self.connections.values()):
                silent_us = now - connection.active_at
                channel = connection.channel
                # Behind a parked request, a close stays unread, so only this timeout can end it.
                is_parked = channel.in_service and not channel.waiting
                waits = channel.waiting if channel.muted else is_parked
                is_excused = waits or connection in self._memory.starved
                if silent_us >= self._max_idle_us and not is_excused:
                    self._lost(connection, "idle for too long", arrived)

    def _close_stalled(self, now: int, arrived: Arrived) -> None:
        """Free memory for starved connections. A throttled client is not to blame for waiting."""
        for connection in list(self.connections.values()):
            is_exempt = connection.peer is None or connection.channel.muted
            if not is_exempt and connection.reader.has_stalled(now):
                self._out_of_memory(connection, "its request has stalled", arrived)

    def _out_of_memory(self, connection: Connection, reason: str, arrived: Arrived) -> None:
        self._log.emit_rarely("no_request_memory", client=connection.channel.client, reason=reason)
        self._lost(connection, reason, arrived)

    def _fail_login(self, connection: Connection, reason: str, arrived: Arrived) -> None:
        if connection.peer is not None:
            client = connection.channel.client
            self._log.emit_rarely("authentication_failed", client=client, reason=reason)
        self._drop(connection)
        arrived.append((Closed(connection.channel, reason, is_refusal=True), NO_CAUSE))

    def report_later(self, closed: Closed) -> None:
        """Report a failure that occurred while sending. The node gets it in the next turn."""
        closed.channel.link = _ENDED
        self.deferred.append((closed, NO_CAUSE))

    def _lost(self, connection: Connection, reason: str, arrived: Arrived) -> None:
        self._drop(connection)
        if "disconnected" not in self.node.loggers.unwanted:
            self._log.emit("disconnected", {"client": connection.channel.client, "reason": reason})
        arrived.append((Closed(connection.channel, reason), NO_CAUSE))

    def _drop(self, connection: Connection) -> None:
        if connection.events:
            self.poller.unregister(connection.number)
            connection.events = 0
        connection.sock.close()
        connection.channel.link = _ENDED
        del self.connections[connection.channel]
        del self._by_number[connection.number]
        self._logins.deadlines.pop(connection, None)
        self._memory.forget(connection)
        if connection.reader.held_bytes:
            self._release_memory(connection)
        if self.meter is not None:
            self.meter.forget(connection.channel)
        if connection.peer is not None:
            self.acceptor.forget(connection.peer)
        self.acceptor.open()


def _reason(error: OSError) -> str:
    return error.strerror or "connection reset"


_ENDED: Any = object()
"""The `link` of a closed or refused channel. Messages on it are dropped."""
