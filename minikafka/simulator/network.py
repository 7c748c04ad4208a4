"""The simulator's network: how long a message takes, and whether it arrives.

A `Channel` is a TCP connection, so each direction keeps its order. A direction is busy while a
message is put on the wire (bytes / bandwidth) and then free for the next one; the link adds latency
and jitter, but no message overtakes another:

      sender    ▕███ 1 ███▏▕█ 2 █▏              put on the wire, one after another
                          ╲       ╲
      receiver             1       2            latency + jitter, order kept

Every directed pair of nodes has its own random generator, derived from the seed and the two names,
so a new node, or an extra message on one link, does not affect other links.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from random import Random
from typing import Any

from minikafka.node import Channel, Closed, Message, Node, Request, Response, Unmuted
from minikafka.simulator.hardware import Link, links_of
from minikafka.simulator.listening.lock import exclusive
from minikafka.simulator.targets import Target
from minikafka.wire.connection import (
    SIZE_BYTES,
    ClientConnection,
    decode_request,
    encode_response,
)
from minikafka.wire.messages.fetch import FetchResponse
from minikafka.wire.messages.produce import ProduceRequest

MESSAGE_OVERHEAD_BYTES = 80
"""The size of a message without its records. It is constant even when messages are encoded, so that
a run has the same timing and outcome in both modes."""

_REMOTE = re.compile(r"(broker|controller)-\d*[02468]\b")


class Direction:
    """One direction of one pair of nodes, or of one channel between them."""

    __slots__ = ("_draw", "_last_arrival", "free_at", "link")

    def __init__(self, link: Link, random: Random) -> None:
        self.link = link
        self._draw = random.random
        self.free_at = 0.0  # when all messages so far have been put on the wire
        self._last_arrival = 0

    def arrival(self, now: int, size_bytes: int) -> int:
        """The arrival time of a message of this size that is sent at `now`."""
        link = self.link
        start = self.free_at if self.free_at > now else now
        self.free_at = end = start + size_bytes / link.bytes_per_us
        at = int(end + link.latency_us + self._draw() * link.jitter_us)
        if at < self._last_arrival:
            at = self._last_arrival
        self._last_arrival = at
        return at

    def hold(self, until: int) -> None:
        """Make all later messages arrive no earlier than `until`."""
        self._last_arrival = max(self._last_arrival, until)

    def loses(self) -> bool:
        """Decide at random whether the next message breaks its connection.

        This is called only for lossy links, so other links use no random number for it.
        """
        return self._draw() < self.link.loss


Parcel = tuple[Callable[..., None], Any, int]
"""What happens when a message arrives: the action, the message, and its cause."""


class Network:
    """The links between a simulator's nodes, available as `sim.network`.

    For example, `set_link("a", "b", Link(loss=0.1))` makes the link from "a" to "b" lossy.
    """

    def __init__(self, seed: int, default: Link | str) -> None:
        self._seed = seed
        self._defaults = links_of(default)
        self._starts: Counter[str] = Counter()  # by node name
        self._places: dict[str, str] = {}
        """The process of each client that has one. Naming such a client means its process."""
        self._links: dict[tuple[str, str], Link] = {}
        self._randoms: dict[tuple[str, str], Random] = {}
        self._open: dict[tuple[str, str], list[Direction]] = {}
        self._held: dict[tuple[str, str], list[Parcel]] = {}
        """The messages held on each cut direction, by (source, target)."""
        self._isolated: set[str] = set()  # ever, so that a new broker is cut off too (growth.py)
        self._named: set[str] = set()  # the client ids that their latest fault has named
        self._name_of: Callable[[Target], str] = str  # set by the simulator
        self._ends_of: Callable[..., list[tuple[str, ...]]] = lambda *names: [names]  # likewise

    @exclusive
    def set_link(self, source: Target, target: Target, link: Link) -> None:
        """Set the latency, bandwidth and faults of the link from `source` to `target`.

        The change applies to that direction only, and includes connections that are already open.
        Each end is a machine, a client or a process, or its name or address.

        `sim.heal` does not undo the change. To undo it, set the link that `default_link` returns.
        """
        source, target = (
            end.partition(":")[0] if isinstance(end, str) else end for end in (source, target)
        )
        if not isinstance(link, Link):
            raise TypeError(f"link must be a Link, such as Link(latency_us=5_000), not {link!r}")
        for one, other in self._ends_of(source, target):
            self._set_link((one, other), link)

    def _set_link(self, ends: tuple[str, str], link: Link) -> None:
        self._links[ends] = link
        for direction in self._open.get(ends, ()):
            direction.link = link

    def _link(self, source: str, target: str) -> Link:
        return self._links.get((source, target)) or self.default_link(source, target)

    def default_link(self, source: Target, target: Target) -> Link:
        """Return the `Link` from `source` to `target`, ignoring changes made with `set_link`."""
        near, far = self._defaults
        if near is far:
            return near
        source, target = self._name_of(source), self._name_of(target)
        return near if bool(_REMOTE.match(source)) == bool(_REMOTE.match(target)) else far

    def _place(self, name: str) -> str:
        return self._places.get(name, name)

    def _cut(self, source: str, target: str) -> None:
        """Block this direction until `heal`. The nodes are not notified."""
        self._held.setdefault((source, target), [])

    def _heal(self, source: str, target: str) -> list[Parcel]:
        """Unblock this direction. Returns the held messages in order."""
        return self._held.pop((source, target), [])

    def _latency_us(self, source: str, target: str) -> int:
        return self._link(source, target).latency_us

    def _direction(self, source: str, target: str) -> Direction:
        """A new channel's direction from `source` to `target`."""
        pair = source, target
        if pair not in self._randoms:
            self._randoms[pair] = Random(f"{self._seed}/{source}/{target}")
        direction = Direction(self._link(*pair), self._randoms[pair])
        self._open.setdefault(pair, []).append(direction)
        return direction

    def _forget(self, source: str, target: str, direction: Direction) -> None:
        """Remove the direction of a closed channel."""
        self._open[source, target].remove(direction)


ENDED: Any = object()
"""The `link` of a closed or refused channel. Messages on it are dropped."""


class BytesOnWire:
    """Encodes and decodes the messages of a channel when they travel as bytes."""

    __slots__ = ("_channel", "_client", "_server")

    def __init__(self, channel: Channel, server: Node) -> None:
        self._channel = channel
        self._client = ClientConnection(channel)
        self._server = server

    def encode(self, message: Request | Response) -> bytes:
        """Encode a message as a frame with its size prefix."""
        parts: Any
        if isinstance(message, Request):
            parts = self._client.send(message)
        else:
            parts = encode_response(message)
        return b"".join(parts)

    def decode(self, data: bytes, to_server: bool) -> Message:
        frame = bytearray(memoryview(data)[SIZE_BYTES:])
        if to_server:
            return decode_request(
                self._channel, frame, self._server.served, self._server.request_types
            )
        return self._client.decode_response(frame)


def message_bytes(message: Message | Unmuted) -> int:
    """The size of a message on a link."""
    if type(message) is Closed or type(message) is Unmuted:
        return 0
    measure = _MEASURES.get(type(message.body))
    return MESSAGE_OVERHEAD_BYTES + (measure(message.body) if measure is not None else 0)


def _produce_bytes(body: ProduceRequest) -> int:
    size = 0
    for topic in body.topic_data:
        for partition in topic.partition_data:
            size += len(partition.records or b"")
    return size


def _fetch_bytes(body: FetchResponse) -> int:
    size = 0
    for topic in body.responses:
        for partition in topic.partitions:
            size += len(partition.records or b"")
    return size


_MEASURES: dict[type, Callable[[Any], int]] = {
    ProduceRequest: _produce_bytes,
    FetchResponse: _fetch_bytes,
}
