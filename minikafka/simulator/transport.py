"""How a message gets onto the heap of future events (clock.py).

network.py knows the links, and when a message arrives. This file opens and closes the channels,
and can lose, delay or repeat a message in flight.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from heapq import heapify, heappush
from math import ceil
from typing import TYPE_CHECKING, Any

from minikafka.engine.client.arguments import milliseconds
from minikafka.engine.client.node import ClientNode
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
from minikafka.simulator.clock import Clock
from minikafka.simulator.listening.lock import locked
from minikafka.simulator.network import ENDED, BytesOnWire, Direction, Network
from minikafka.support.numeric import plain
from minikafka.trace import NO_CAUSE, Trace
from minikafka.wire.connection import has_response

if TYPE_CHECKING:
    from minikafka.simulator.machine import SimulatedHost

FAULTS = "paused", "cut", "slowed", "slowdown", "process_killed", "process_paused"
EXITS = "killed", "crashed", "stopped"
"""These are faults only for a server, because every client ends in one of them."""


class Path:
    """The simulator's state for a channel: both ends, both directions, and an optional codec."""

    __slots__ = ("client", "codec", "server", "to_client", "to_server")

    def __init__(
        self,
        client: SimulatedHost,
        server: SimulatedHost,
        to_server: Direction,
        to_client: Direction,
    ) -> None:
        self.client = client
        self.server = server
        self.to_server = to_server
        self.to_client = to_client
        self.codec: BytesOnWire | None = None

    def carries(self, parcel: Any, channel: Channel) -> bool:
        """Whether a parcel in the simulator's heap travels on this path's channel."""
        if type(parcel) is tuple:
            return parcel[1] is self
        return getattr(parcel, "channel", None) is channel


class Transport(Clock):
    """A clock with a network. A simulator's machines send their messages through it."""

    def __init__(self, network: Network, trace: Trace | None, bytes_on_wire: bool) -> None:
        super().__init__(trace)
        self.network = network
        self._bytes_on_wire = bytes_on_wire
        self._hosts: dict[str, SimulatedHost] = {}  # by address, servers only
        self._first_fault_at = NEVER

    @property
    def _servers_by_address(self) -> Mapping[str, SimulatedHost]:
        """The server machines, keyed by the addresses they listen on."""
        return self._hosts

    def _withdraw(self, after: int, last: int) -> None:
        """Remove messages whose sender died before it could send them.

        This removes the heap entries numbered from `after + 1` to `last`. `Closed` notifications
        are still delivered.
        """
        self._heap[:] = [
            entry
            for entry in self._heap
            if not after < entry[1] <= last or type(entry[3]) is Closed
        ]
        heapify(self._heap)

    def _withdraw_requests(self, after: int) -> None:
        """Remove the requests numbered above `after`, and keep all other heap entries."""
        self._heap[:] = [
            entry
            for entry in self._heap
            if entry[1] <= after or type(entry[3]) not in (Request, tuple)  # a tuple has its bytes
        ]
        heapify(self._heap)

    def _record(self, node: str, kind: str, fields: dict[str, Any]) -> None:
        """Trace an external action on a machine, as the cause of the next events."""
        if kind in FAULTS or (
            kind in EXITS and any(it.name == node for it in self._hosts.values())
        ):
            self._first_fault_at = min(self._first_fault_at, self.now)
        if self.trace is not None:
            self.trace.cause = NO_CAUSE
            self.trace.cause = self.trace.add(node, kind, fields)

    def _send(
        self, source: SimulatedHost, message: Message | Unmuted, sent: int, size_bytes: int
    ) -> None:
        """Send one message from `source` when its current turn ends."""
        if type(message) is Unmuted:
            return
        channel = message.channel
        if type(message) is Closed:
            self._close(channel, by=source, reason=message.reason)
            return
        if channel.link is None and not self._connect(source, channel, sent):
            return
        path: Path = channel.link
        if message.body is None:
            return
        if path is ENDED:
            if channel.waiting and type(message) is Response:
                self._provoke_reset(source, channel)
            return
        if type(message) is Request:
            to_server, direction, target = True, path.to_server, path.server
        else:
            to_server, direction, target = False, path.to_client, path.client
        parcel: Any = message
        if path.codec is not None:
            parcel = (path.codec.encode(message), path, to_server)
        is_lost = direction.link.loss > 0.0 and direction.loses()
        at = direction.arrival(source._busy_until, size_bytes)
        if type(message) is Request and not has_response(message):
            left = Response(channel, None, message.version, message.correlation_id)
            self._push(ceil(direction.free_at), source._deliver, left, sent)
        if is_lost:
            self._lose(source, channel, message, sent)
            return
        if self.network._held and self._hold(source._place, target, parcel, sent):
            return
        self._pushed += 1
        heappush(self._heap, (at, self._pushed, target._deliver, parcel, sent))
        if direction.link.duplicates and type(message) is Request:
            self._send_copy(message, path.server, at, sent)

    def _provoke_reset(self, server: SimulatedHost, channel: Channel) -> None:
        """The client's machine answers a response on a closed connection with a reset."""
        network = self.network
        there = server._place, network._place(channel.client)
        back = there[1], there[0]
        if there not in network._held and back not in network._held:
            round_trip_us = network._latency_us(*there) + network._latency_us(*back)
            self._push(server._busy_until + round_trip_us, partial(_reset, channel), None, NO_CAUSE)

    def _send_copy(self, message: Request, server: SimulatedHost, at: int, cause: int) -> None:
        """Deliver a request again, on a connection that drops the response."""
        channel = Channel(message.channel.client, message.channel.server)
        channel.link = ENDED
        channel.principal = message.channel.principal  # the proxy has logged in, too
        channel.is_authenticated = message.channel.is_authenticated
        server._channels[channel] = None
        copy = Request(
            channel, message.body, message.version, message.correlation_id, message.client_id
        )
        if self.trace is not None:
            self.trace.cause = cause
            cause = self.trace.add(channel.client, "sent", copy)
        self._push(at, server._deliver, copy, cause)
        self._push(at, server._deliver, Closed(channel, "the copy has arrived"), cause)

    def _hold(self, source: str, target: SimulatedHost, parcel: Any, cause: int) -> bool:
        """Hold a message if its direction is cut. TCP would retransmit it until it arrives."""
        held = self.network._held.get((source, target._place))
        if held is None:
            return False
        held.append((target._deliver, parcel, cause))
        return True

    def _connect(self, source: SimulatedHost, channel: Channel, sent: int) -> bool:
        """Open a channel for its first message. Returns False if it is refused.

        A machine without power cannot refuse, so its channel opens, and then carries nothing.
        """
        server = self._hosts.get(channel.server)
        self._note_wrong_address(source.node, channel.server)
        if server is None or (server._has_power and not server.alive):
            latency = self.network._direction(source._place, channel.server).link.latency_us
            closed = Closed(channel, "connection refused")
            channel.link = ENDED
            if not self._hold(channel.server.partition(":")[0], source, closed, sent):
                self._push(source._busy_until + 2 * latency, source._deliver, closed, sent)
            return False
        channel.link = path = Path(
            source,
            server,
            self.network._direction(source._place, server._place),
            self.network._direction(server._place, source._place),
        )
        ends = source._place, server._place
        is_cut = ends in self.network._held or ends[::-1] in self.network._held
        channel.is_accepted = server.alive and not is_cut
        if self._bytes_on_wire:
            path.codec = BytesOnWire(channel, server.node)
        source._channels[channel] = server._channels[channel] = None
        return True

    def _note_wrong_address(self, client: Node, address: str) -> None:
        """If a broker advertises this address without having it, tell the trace and the client.

        A real client sees only the consequences. The simulator also knows the reason.
        """
        server = self._hosts.get(address)
        wrong = {
            host.node.name: own
            for own, host in self._hosts.items()
            if host is not server and address in getattr(host.node, "advertised_addresses", ())
        }
        if not wrong:
            return
        who, truth = f"{len(wrong)} brokers advertise", "do not listen there"
        if len(wrong) == 1:
            name, own = wrong.popitem()
            who, truth = f"{name} advertises", f"its simulated address is {own}"
        mistake = f"{who} {address} (advertised.listeners), but {truth}"
        client.add_report("wrong_address", mistake=mistake, owner=server and server.node.name)
        if isinstance(client, ClientNode):
            client.trouble.mistakes[address] = mistake

    def _lose(self, source: SimulatedHost, channel: Channel, message: Message, sent: int) -> None:
        self._first_fault_at = min(self._first_fault_at, self.now)
        if self.trace is not None:
            self.trace.cause = sent
            self.trace.add(channel.client, "dropped", message)
        path: Path = channel.link
        self._end(channel, path)
        at = max(self.now, source._busy_until) + path.to_server.link.latency_us
        for host in (path.client, path.server):
            self._push(
                at,
                host._deliver,
                Closed(channel, "connection reset"),
                sent,
            )

    def _close(self, channel: Channel, by: SimulatedHost, reason: str) -> None:
        """Close one end of a channel. The other end notices after the link's latency."""
        by._channels.pop(channel, None)
        path = channel.link
        if not isinstance(path, Path):
            return
        self._end(channel, path)
        if by is path.client:
            other, direction = path.server, path.to_server
        else:
            other, direction = path.client, path.to_client
        cause = self.trace.cause if self.trace is not None else NO_CAUSE
        closed = Closed(channel, reason)
        closed.is_orderly = by is path.client and not by.node.resets_connections
        if by.node.resets_connections and (
            held := self.network._held.get((by._place, other._place))
        ):
            held[:] = [each for each in held if not path.carries(each[1], channel)]
        if not self._hold(by._place, other, closed, cause):
            self._push(direction.arrival(self.now, 0), other._deliver, closed, cause)

    def _end(self, channel: Channel, path: Path) -> None:
        channel.link = ENDED
        self.network._forget(path.client._place, path.server._place, path.to_server)
        self.network._forget(path.server._place, path.client._place, path.to_client)

    # --- faults of one message ---
    @locked
    def lose(self, sent: int) -> bool:
        """Drop an in-flight message. `sent` is the id of its "sent" event in the trace.

        The message's connection breaks, as on a link with `loss`, so the messages behind it are
        lost too. Returns False if the message is not in flight.
        """
        found = self._find_in_flight(sent)
        if found is None:
            return False
        message, path, entry = found
        arrive = entry[2]

        def is_behind(action: object, parcel: object, cause: int) -> bool:
            return cause >= sent and action == arrive and path.carries(parcel, message.channel)

        self._heap[:] = [each for each in self._heap if not is_behind(*each[2:])]
        heapify(self._heap)
        source = path.client if type(message) is Request else path.server
        self._lose(source, message.channel, message, plain(sent))
        return True

    @locked
    def delay(self, sent: int, ms: float) -> bool:
        """Delay an in-flight message by `ms` milliseconds.

        `sent` is the id of the message's "sent" event in the trace. Later messages on the same
        connection do not overtake it. Returns False if the message is not in flight.
        """
        found = self._find_in_flight(sent)
        if found is None:
            return False
        message, path, entry = found
        first, arrive = entry[0], entry[2]
        late = first + int(milliseconds(ms, "ms") * MS)
        direction = path.to_server if type(message) is Request else path.to_client
        direction.hold(late)
        for place, (at, number, action, parcel, cause) in enumerate(self._heap):
            if action == arrive and first <= at < late and path.carries(parcel, message.channel):
                self._heap[place] = late, number, action, parcel, cause
        heapify(self._heap)
        return True

    @locked
    def repeat(self, sent: int) -> bool:
        """Deliver an in-flight request twice, as if a proxy had resent it.

        `sent` is the id of the request's "sent" event in the trace. The duplicate uses its own
        connection, which closes on arrival, so the response to it is dropped. Returns False if the
        message is not in flight, or is a response.
        """
        found = self._find_in_flight(sent)
        if found is None or self.trace is None:
            return False
        message, path, (at, *_) = found
        if not isinstance(message, Request):
            return False
        self._send_copy(message, path.server, at, plain(sent))
        return True

    def _find_in_flight(self, sent: int) -> tuple[Request | Response, Path, Any] | None:
        """The message for a "sent" event, the path that it takes, and its entry in the heap."""
        if self.trace is None or not 0 <= sent < len(self.trace):
            return None
        message = self.trace.events[sent].what
        path = message.channel.link if isinstance(message, (Request, Response)) else None
        if not isinstance(path, Path):
            return None
        arrive = (path.server if type(message) is Request else path.client)._deliver
        for entry in self._heap:
            if entry[4] == sent and entry[2] == arrive:
                return message, path, entry
        return None


def _reset(channel: Channel) -> None:
    """The server's next response will fail, so it never reads the requests behind that one."""
    waiting = channel.waiting
    first = int(channel.muted)  # a throttled channel has no request in progress, and reads one more
    waiting[first:] = [each for each in waiting[first:] if type(each[0]) is Closed]
