"""The facts about a trace that `picture`, the space-time diagram and some views need.

An event knows only its own moment. A message names its server by address and its topics by id, and
does not know whether it will arrive. An `Index` looks these things up in the whole trace.
"""

from __future__ import annotations

from collections.abc import Iterator

from minikafka.node import Request, Response
from minikafka.trace import Event, Trace
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.types import uuid_text

LOST, IN_TRANSIT = -1, -2
"""Placeholder arrival times for messages that did not arrive."""

UP, DOWN, PAUSED = 0, 1, 2
LIFE = {
    "started": UP, "resumed": UP, "paused": PAUSED,
    "killed": DOWN, "crashed": DOWN, "stopped": DOWN,
}  # fmt: skip
"""The state of a node after each of these events."""

CREATED = ("topic_created", "partitions_created")

FOLLOWER_FETCH, QUORUM_FETCH = "Fetch by followers", "Fetch in the quorum"
"""Followers fetch to copy a partition, and quorum nodes to copy the metadata log."""
METADATA_TOPIC = "__cluster_metadata"
METADATA_ID = bytes(15) + b"\1"
"""Kafka's fixed topic id for the metadata log."""


def harm_of(event: Event) -> str:
    """An event's kind, except that a power failure that comes with a new disk is "erased"."""
    return "erased" if event.kind == "crashed" and event.what.get("disk_replaced") else event.kind


class Index:
    """Reads a trace once."""

    def __init__(self, trace: Trace) -> None:
        self.servers: dict[str, str] = {}  # address -> node name
        self.topics: dict[str, str] = {}  # topic id -> name
        self.arrivals: dict[int, int] = {}  # a "sent" event -> its "delivered" or "dropped" event
        self.closings: dict[int, list[int]] = {}  # the id() of a channel -> when its ends closed
        self._fetches: dict[tuple[int, int], str] = {}  # by exchange
        for ident, (time, node, kind, cause, what) in enumerate(trace):
            if kind in ("delivered", "dropped"):
                self.arrivals[cause] = ident
            elif kind == "closed":
                self.closings.setdefault(id(what.channel), []).append(time)
            elif kind in CREATED:
                self.topics[str(what.get("topic_id"))] = what["topic"]
            if isinstance(what, Request) and kind == "delivered":
                self.servers[what.channel.server] = node
            if isinstance(what, Request) and isinstance(what.body, FetchRequest):
                self._fetches[exchange_of(what)] = _fetch_by(what.body)

    def kind_of(self, message: Request | Response) -> str:
        """The API's name. For a fetch and its response, it also says who fetches."""
        api = api_of(message)
        return self._fetches.get(exchange_of(message), api) if api == "Fetch" else api

    def topic(self, topic_id: bytes) -> str:
        """A topic's name, or "" if the trace lacks it. Newer requests carry only the id."""
        return self.topics.get(uuid_text(topic_id), "")

    def partitions(self, body: FetchRequest | ProduceRequest) -> Iterator[tuple[str, int]]:
        """The partitions that a request refers to."""
        if isinstance(body, FetchRequest):
            for asked in body.topics:
                name = asked.topic or self.topic(asked.topic_id)
                yield from ((name, each.partition) for each in asked.partitions)
        else:
            for topic in body.topic_data:
                name = topic.name or self.topic(topic.topic_id)
                yield from ((name, each.index) for each in topic.partition_data)


def exchange_of(message: Request | Response) -> tuple[int, int]:
    """A key that is the same for a request and its response."""
    return id(message.channel), message.correlation_id


def api_of(message: Request | Response) -> str:
    name = "" if message.body is None else type(message.body).__name__
    return name.removesuffix("Request").removesuffix("Response")


def is_quorum_fetch(body: object) -> bool:
    """Whether a request is a node's fetch of the metadata log."""
    return isinstance(body, FetchRequest) and _fetch_by(body) == QUORUM_FETCH


def _fetch_by(body: FetchRequest) -> str:
    if max(body.replica_id, body.replica_state.replica_id) < 0:
        return "Fetch"
    is_metadata = any(
        topic.topic_id == METADATA_ID or topic.topic == METADATA_TOPIC for topic in body.topics
    )
    return QUORUM_FETCH if is_metadata else FOLLOWER_FETCH
