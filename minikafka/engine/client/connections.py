"""The connections that a node opens to others: clients to brokers, and brokers to each other.

      connect ──► ApiVersions              which versions does the other side support?
                  SaslHandshake, …         with SASL: who is this? (login.py)
                  Produce, Fetch, Vote, …

A machine calls `ready` in each turn in which it has something to send. The call returns None during
connection setup or a backoff, and the machine tries again in a later turn. Requests therefore never
queue for a connection.

**One connection, one queue.** A broker answers the requests on a connection strictly in order
(`Channel`), so a response belongs to the oldest in-flight request, which is also the first to time
out. A timeout closes the whole connection, because later responses cannot overtake the missing one.
Requests that may wait at the broker get their own connection, called a `lane`. Otherwise, a request
behind a fetch would wait for `fetch.max.wait.ms`.

**Silence.** A broker that hangs, loses power or is cut off does not close its connections, so only
a timeout ends the wait. The timeouts are those of Java's client. Until TCP's handshake and any
login are complete, `socket.connection.setup.timeout.ms` applies, and then `request.timeout.ms`.
A hung broker's machine still completes TCP's handshake. A response that is 4 s overdue causes a
warning, and nothing else.

**Versions** (KIP-35, KIP-511). The first request on a connection is ApiVersions, in the newest
version that the client supports. An older broker responds in version 0 with UNSUPPORTED_VERSION and
its supported versions, and the client retries with one of those. Every later request uses the
newest version that both sides support.

Connections are keyed by address. Kafka keys them by broker id, so its bootstrap
connection is used for one Metadata request and then replaced by one to the same machine.

A broker that throttles a client responds with a `throttle_time_ms`, and does not read from that
connection for that long. The client sends nothing during that time (KIP-219), because requests
would time out before they are read. Requests sent earlier may still time out. The client then
reconnects and resends the request, and the broker handles both copies (runtime/loop.py). Without
idempotence, records are written twice.

**The wrong protocol.** A listener that expects another protocol only closes the connection, as one
that is shutting down does. If that happens twice before any request has succeeded, the next
connection is a *probe*: it asks whether the listener wants SASL, or sends ApiVersions without TLS.

Not done: closing idle connections (`connections.max.idle.ms`), and logging in again on an open
connection (KIP-368). When the broker closes a connection, the client opens a new one.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.client.metadata import Backoff
from minikafka.engine.peers import Answered
from minikafka.engine.security.config import SecurityConfig
from minikafka.node import (
    HANDSHAKE_CLOSED,
    MS,
    NEVER,
    Channel,
    Closed,
    Message,
    Node,
    Request,
    Response,
)
from minikafka.version import __version__
from minikafka.wire import schema
from minikafka.wire.errors import AuthenticationError, ErrorCode, KafkaError
from minikafka.wire.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from minikafka.wire.schema import RequestFor

if TYPE_CHECKING:
    from minikafka.engine.client.login import Login
    from minikafka.engine.client.trouble import Trouble
    from minikafka.wire.messages.sasl_authenticate import SaslAuthenticateResponse
    from minikafka.wire.messages.sasl_handshake import SaslHandshakeResponse


SILENCE_US = 4_000 * MS
"""A broker that takes longer than this to respond may have stopped."""

LONG_POLLS = ("Fetch", "JoinGroup", "SyncGroup")
"""A healthy broker holds these requests until it has something to say."""

NO_SECURITY = SecurityConfig.of()
SASL_HANDSHAKE = 17
PROBE_AFTER = 2


class _Call(NamedTuple):
    """A request in flight. It becomes overdue at `overdue_at`, and fails at `deadline`."""

    correlation_id: int
    what: str
    overdue_at: int
    deadline: int
    then: Answered[Any]


# Use tuple's constructor directly: _Call(...) would cost an extra call.
_new_call: Callable[[type[_Call], tuple[object, ...]], _Call] = tuple.__new__


class Connection:
    """One connection to one address. It is connecting, usable, or waiting to reconnect."""

    __slots__ = (
        "address", "attempts", "channel", "chosen", "features", "in_flight", "lane",
        "not_before", "refusal", "setup_deadlines", "throttled_until", "versions",
    )  # fmt: skip

    def __init__(self, address: str, lane: str) -> None:
        self.address = address
        self.lane = lane
        self.channel: Channel | None = None
        self.versions: dict[int, tuple[int, int]] | None = None  # by API key; None until usable
        self.chosen: dict[tuple[type, int | None], int] = {}  # cache for `version_of`
        self.features: dict[str, int] = {}  # the cluster's levels when it was opened
        self.in_flight: deque[_Call] = deque()
        self.attempts = 0  # consecutive failures
        self.refusal: AuthenticationError | None = None  # why the last attempt has failed
        self.not_before = 0
        self.setup_deadlines = NEVER, NEVER  # before and after TCP's handshake
        self.throttled_until = 0  # send nothing before this time (KIP-219)

    def __repr__(self) -> str:
        state = "closed" if self.channel is None else "up" if self.versions else "connecting"
        lane = f" {self.lane}" if self.lane else ""
        return f"Connection({self.address}{lane}, {state}, {len(self.in_flight)} in flight)"

    def version_of[R: schema.Message](
        self, request: RequestFor[R], at_most: int | None = None
    ) -> int:
        """The newest version of a request that both sides support.

        Raises KafkaError(UNSUPPORTED_VERSION) if there is none.
        """
        key = type(request), at_most
        if (chosen := self.chosen.get(key)) is not None:
            return chosen
        ours_low, ours_high = request.VERSIONS
        low, high = (self.versions or {}).get(request.API_KEY, (0, -1))
        best: int = min(high, ours_high if at_most is None else min(ours_high, at_most))
        if high < 0:
            text = f"{self.address} does not support {request.NAME}"
            raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, text)
        if best < max(low, ours_low):
            raise KafkaError(
                ErrorCode.UNSUPPORTED_VERSION,
                f"{self.address} supports {request.NAME} {low} to {high}, "
                f"this client {ours_low} to {ours_high if at_most is None else at_most}",
            )
        self.chosen[key] = best
        return best


class Connections:
    """All connections that `node` opens. `wake` is the time of its next poll.

    `lost` is called when a connection closes, because the other node may have moved. `trouble`
    issues a client's warnings.
    """

    def __init__(
        self,
        node: Node,
        request_timeout_ms: int,
        reconnect: Backoff,
        setup_timeout: Backoff,
        lost: Callable[[], None],
        trouble: Trouble | None = None,
        security: SecurityConfig = NO_SECURITY,
    ) -> None:
        self.node = node
        self.security = security
        if security.uses_tls:
            node.tls_configs += (security,)
        self.on_refused: Callable[[Connection], None] = lambda connection: None
        """Called when a connection has a new `refusal`."""
        self._has_worked = False  # whether a request has succeeded after a connection's setup
        self._lost_handshakes = 0  # until then, the connections that were closed in TLS's handshake
        self._lost_requests = 0  # and those that were closed after their setup
        self.client_id = ""  # for requests, if it is not the node's name
        self.wake = NEVER
        self.is_wake_stale = False  # whether `wake` may be for a request that has ended
        self.silence_us = SILENCE_US
        self.by_address: dict[tuple[str, str], Connection] = {}
        """Keyed by address and lane."""
        self._by_channel: dict[Channel, Connection] = {}
        self._request_timeout_us = request_timeout_ms * MS
        self._reconnect = reconnect
        self._setup_timeout = setup_timeout
        self._on_lost = lost
        self._trouble = trouble
        self._correlation_id = 0

    def wake_at(self, time: int) -> None:
        """Request a poll no later than `time`."""
        if time < self.wake:
            self.wake = time

    # --- the node interface ----------------------------------------------------------
    def receive(self, now: int, message: Message) -> None:
        """Handle a response or a disconnect."""
        connection = self._by_channel.get(message.channel)
        if connection is None:
            return  # this node has closed the connection
        if type(message) is Response:
            self._on_response(now, connection, message)
        elif type(message) is Closed:
            self._on_closed(now, connection, message)

    def poll(self, now: int) -> None:
        """Close connections whose responses have timed out. Sets `wake`."""
        self.wake, self.is_wake_stale, late = NEVER, False, []
        for channel, connection in self._by_channel.items():
            if connection.in_flight:
                call = connection.in_flight[0]
                due = call.overdue_at
                if due <= now:
                    due = call.deadline
                    if connection.versions is None:
                        due = connection.setup_deadlines[channel.is_accepted]
                    if due <= now:
                        late.append(connection)
                        continue
                    self._note_overdue(now, connection)
                if due < self.wake:
                    self.wake = due
        for connection in late:
            self._time_out(now, connection)

    def _note_overdue(self, now: int, connection: Connection) -> None:
        """Warn of a silent broker, unless it is throttling this client."""
        if now < connection.throttled_until + SILENCE_US and connection.throttled_until:
            self.wake_at(connection.throttled_until + SILENCE_US)
        elif self._trouble is not None:
            since = connection.in_flight[0].overdue_at - self.silence_us
            self._trouble.waits(now, since, connection.address)

    def _time_out(self, now: int, connection: Connection) -> None:
        reason = f"no response to {connection.in_flight[0].what} in time"
        lost = [connection]
        if self._trouble is not None:  # Java's client has one connection for all lanes
            self._trouble.cannot_reach(now, connection.address, reason)
            idle = (each for each in self._by_channel.values() if not each.in_flight)
            lost += [each for each in idle if each.address == connection.address]
        for each in lost:
            if each.channel is not None:
                self.give_up(now, each, reason)

    # --- sending ---------------------------------------------------------------------
    def ready(self, now: int, address: str, lane: str = "") -> Connection | None:
        """Return the connection to an address, if a request can be sent now.

        Otherwise start connecting.
        """
        connection = self.by_address.get((address, lane)) or self.connection(address, lane)
        if connection.channel is None:
            self._maybe_connect(now, connection)
        if connection.throttled_until > now:
            self.wake_at(connection.throttled_until)
            return None
        return connection if connection.versions is not None else None

    def any_ready(self, now: int, addresses: Sequence[str], rotation: int = 0) -> Connection | None:
        """Return the least busy connection to any of these addresses, or start connecting.

        `rotation` chooses among those that are equally busy.
        """
        candidates = [self.connection(address) for address in addresses]
        up = [connection for connection in candidates if connection.versions is not None]
        if up:
            unthrottled = [connection for connection in up if connection.throttled_until <= now]
            if not unthrottled:
                self.wake_at(min(connection.throttled_until for connection in up))
                return None
            fewest = min(len(connection.in_flight) for connection in unthrottled)
            least_busy = [each for each in unthrottled if len(each.in_flight) == fewest]
            return least_busy[rotation % len(least_busy)]
        if any(connection.channel is not None for connection in candidates):
            return None
        # Like Java's clients, prefer another broker to one that has just been silent.
        earliest = min((connection.not_before for connection in candidates), default=None)
        if earliest is not None and earliest <= now:
            rested = [each for each in candidates if each.not_before == earliest]
            self._maybe_connect(now, self.node.random.choice(rested))
        elif earliest is not None:
            self.wake_at(earliest)
        return None

    def cannot_reach(self, now: int, addresses: Sequence[str]) -> bool:
        """Whether every address is backing off after a failure."""
        return all(
            connection.channel is None and connection.not_before > now
            for connection in map(self.connection, addresses)
        )

    def connection(self, address: str, lane: str = "") -> Connection:
        connection = self.by_address.get((address, lane))
        if connection is None:
            connection = self.by_address[address, lane] = Connection(address, lane)
        return connection

    def awaited(self) -> list[str]:
        """The addresses that owe a prompt response, including those that are being connected to."""
        return [
            connection.address
            for connection in list(self.by_address.values())
            if any(call.what not in LONG_POLLS for call in list(connection.in_flight)[:1])
        ]

    def send[R: schema.Message](
        self,
        now: int,
        connection: Connection,
        body: RequestFor[R],
        then: Answered[R],
        at_most: int | None = None,
        longer_ms: int = 0,
    ) -> None:
        """Send a request in the newest version that both sides support, up to `at_most`.

        Its timeout is request.timeout.ms plus `longer_ms`.

        `then` is called once, with the response or a KafkaError. If the broker supports no such
        version, it is called immediately. For a request that gets no response (acks=0), it is
        called with None when the request has been sent.
        """
        try:
            version = connection.version_of(body, at_most)
        except KafkaError as error:
            then(now, error)
            return
        expected_at = now + longer_ms * MS
        self._send(
            connection, body, version, expected_at, expected_at + self._request_timeout_us, then
        )

    def _send[R: schema.Message](
        self,
        connection: Connection,
        body: RequestFor[R],
        version: int,
        expected_at: int,
        deadline: int,
        then: Answered[R],
    ) -> None:
        node, channel = self.node, connection.channel
        assert channel is not None, f"{connection} is closed"
        self._correlation_id = number = (self._correlation_id + 1) & 0x7FFFFFFF
        node.outbox.append(Request(channel, body, version, number, self.client_id or node.name))
        overdue_at = expected_at + self.silence_us
        if overdue_at > deadline:
            overdue_at = deadline
        call = _new_call(_Call, (number, body.NAME, overdue_at, deadline, then))
        connection.in_flight.append(call)
        if overdue_at < self.wake:
            self.wake = overdue_at

    # --- connection lifecycle ---------------------------------------------------------
    def _maybe_connect(self, now: int, connection: Connection) -> None:
        if now < connection.not_before:
            self.wake_at(connection.not_before)
            return
        connection.channel = Channel(self.node.name, connection.address)
        if self.security.uses_tls and self._lost_handshakes < PROBE_AFTER:
            connection.channel.tls = self.security
        self._by_channel[connection.channel] = connection
        self._ask_versions(now, connection, ApiVersionsRequest.VERSIONS[1])

    def _ask_versions(self, now: int, connection: Connection, version: int) -> None:
        body = ApiVersionsRequest(
            client_software_name="minikafka", client_software_version=__version__
        )
        self._set_up(now, connection, body, version, partial(self._learn_versions, connection))

    def _set_up[R: schema.Message](
        self, now: int, connection: Connection, body: RequestFor[R], version: int, then: Answered[R]
    ) -> None:
        attempts = connection.attempts
        if connection.chosen:
            attempts -= 1  # Java does not count the loss of a connection that has worked
        unaccepted = accepted = now + self._setup_timeout.delay_us(attempts, self.node.random)
        if self._request_timeout_us and not (self.security.uses_tls or self.security.uses_sasl):
            accepted = now + self._request_timeout_us
        connection.setup_deadlines = unaccepted, accepted
        self._send(connection, body, version, now, min(unaccepted, accepted), then)

    def _learn_versions(
        self, connection: Connection, now: int, response: ApiVersionsResponse | KafkaError
    ) -> None:
        if isinstance(response, KafkaError):
            return  # `_lose` handles it
        offered = {api.api_key: (api.min_version, api.max_version) for api in response.api_keys}
        security, channel = self.security, connection.channel
        if security.uses_tls and channel is not None and channel.tls is None:
            self._lost_handshakes = 0
            why = f"security.protocol is {security.security_protocol}, but the listener has no TLS"
            self._refuse(now, connection, AuthenticationError(ErrorCode.INVALID_CONFIG, why))
        elif response.error_code == ErrorCode.NONE:
            features = response.finalized_features
            connection.features = {each.name: each.max_version_level for each in features}
            is_probe = self._lost_requests >= PROBE_AFTER and SASL_HANDSHAKE in offered
            if security.uses_sasl or is_probe:
                from minikafka.engine.client.login import login  # `hashlib` loads slowly

                self._log_in(connection, login(security, self.node.random_bytes), offered, now)
            else:
                self._establish(now, connection, offered)
        elif response.error_code == ErrorCode.UNSUPPORTED_VERSION:
            highest = offered.get(ApiVersionsRequest.API_KEY, (0, 0))[1]
            self._ask_versions(now, connection, min(highest, ApiVersionsRequest.VERSIONS[1]))
        else:
            self.give_up(now, connection, f"ApiVersions: {ErrorCode.of(response.error_code).name}")

    def _log_in(
        self,
        connection: Connection,
        login: Login,
        offered: dict[int, tuple[int, int]],
        now: int,
        response: SaslHandshakeResponse | SaslAuthenticateResponse | KafkaError | None = None,
    ) -> None:
        """Send the next request of the login."""
        if isinstance(response, KafkaError):
            return  # `_lose` handles it
        try:
            body = login.send(response)
        except StopIteration:
            self._lost_requests = 0
            self._establish(now, connection, offered)
        except AuthenticationError as error:
            self._refuse(now, connection, error)
        else:
            version = min(body.VERSIONS.max, offered.get(body.API_KEY, body.VERSIONS)[1])
            then = partial(self._log_in, connection, login, offered)
            self._set_up(now, connection, body, version, then)

    def _establish(
        self, now: int, connection: Connection, offered: dict[int, tuple[int, int]]
    ) -> None:
        if self._trouble is not None:
            self._trouble.refusal = None
            self._note_response(self._trouble, now, connection.address)
        connection.versions = offered
        connection.chosen.clear()
        connection.attempts = 0

    def _on_closed(self, now: int, connection: Connection, closed: Closed) -> None:
        if self.security.uses_tls and closed.channel.tls is None:
            self._lost_handshakes = 0  # the probe has failed, so TLS was not the problem
            if closed.is_refusal:  # the listener is alive, so this attempt must not count as failed
                del self._by_channel[closed.channel]
                connection.channel = None
                connection.in_flight.clear()
                return
        elif closed.is_refusal:
            error = AuthenticationError(ErrorCode.INVALID_CONFIG, closed.reason)
            self._refuse(now, connection, error)
            return
        elif closed.reason == HANDSHAKE_CLOSED and not self._has_worked:
            self._lost_handshakes += 1
        elif connection.versions is not None and not self._has_worked:
            self._lost_requests += 1
        self._lose(now, connection, closed.reason)

    def _refuse(self, now: int, connection: Connection, error: AuthenticationError) -> None:
        """End a failed login. The next attempt follows after the usual backoff."""
        assert connection.channel is not None
        self.node.outbox.append(Closed(connection.channel, error.message))
        refusal = AuthenticationError(error.code, f"{connection.address}: {error.message}")
        self._lose(now, connection, error.message, refusal)
        self.on_refused(connection)

    def _on_response(self, now: int, connection: Connection, response: Response) -> None:
        calls = connection.in_flight
        if response.body is None:
            self._on_sent(now, calls, response.correlation_id)
            return
        if not calls or calls[0].correlation_id != response.correlation_id:
            self.give_up(
                now, connection, f"response {response.correlation_id} arrived out of order"
            )
            return
        throttle_ms = getattr(response.body, "throttle_time_ms", 0)
        if throttle_ms > 0:
            connection.throttled_until = now + throttle_ms * MS
            self.node.emit("throttled", address=connection.address, throttle_time_ms=throttle_ms)
        if not self._has_worked:
            self._has_worked = connection.versions is not None
        call, trouble = calls.popleft(), self._trouble
        self.is_wake_stale = True
        # Until the connection has its versions, a login may still fail.
        if trouble and trouble.unreachable and connection.versions is not None:
            self._note_response(trouble, now, connection.address)
        call.then(now, response.body)

    def _note_response(self, trouble: Trouble, now: int, address: str) -> None:
        """A broker has not recovered while a response on any of its lanes is overdue."""
        if not any(
            other.address == address and other.in_flight and other.in_flight[0].overdue_at <= now
            for other in self._by_channel.values()
        ):
            trouble.reached(now, address)

    def _on_sent(self, now: int, calls: deque[_Call], correlation_id: int) -> None:
        """Finish a sent request that gets no response. Earlier requests may still be waiting."""
        for call in calls:
            if call.correlation_id == correlation_id:
                calls.remove(call)
                call.then(now, None)
                return

    def give_up(self, now: int, connection: Connection, reason: str) -> None:
        """Close a connection and fail its in-flight requests."""
        assert connection.channel is not None
        self.node.outbox.append(Closed(connection.channel, reason))
        self._lose(now, connection, reason)

    def _lose(
        self,
        now: int,
        connection: Connection,
        reason: str,
        refusal: AuthenticationError | None = None,
    ) -> None:
        """Handle a lost connection by failing all its requests."""
        assert connection.channel is not None
        del self._by_channel[connection.channel]
        connection.refusal = refusal
        if connection.versions is None and self._trouble is not None:
            is_cut_off = all(other.versions is None for other in self._by_channel.values())
            self._trouble.refusal = refusal if is_cut_off else None
            will_probe = reason == HANDSHAKE_CLOSED and not self._has_worked
            self._trouble.cannot_reach(now, connection.address, reason, is_quiet=will_probe)
        calls, connection.in_flight = connection.in_flight, deque()
        self.is_wake_stale = True
        connection.channel = connection.versions = None
        delay_us = self._reconnect.delay_us(connection.attempts, self.node.random)
        connection.not_before = now + delay_us
        connection.attempts += 1
        self._on_lost()
        error = KafkaError(ErrorCode.NETWORK_EXCEPTION, f"{connection.address}: {reason}")
        for call in calls:
            call.then(now, error)
