"""The state in which a run leaves its consumers, and the names by which sentences call clients.

Our own consumer reports what its program has asked for. Of any other, only the messages are known.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import Any

from minikafka.node import Channel, Request, Response
from minikafka.simulator.account.entries import Entries
from minikafka.simulator.account.reads import entries_of, is_consumer_fetch
from minikafka.simulator.history import Key, in_order
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.list_offsets import LATEST
from minikafka.wire.topics import partitions_of


@dataclass
class Client:
    """The latest client of one name."""

    settings: dict[str, Any] = field(default_factory=dict)  # of a consumer that records its calls
    group: str | None = None
    phase: str = ""  # of our own consumer's membership
    topics: list[str] | None = None  # its subscription
    assigned: list[Key] | None = None
    granted: int | None = None  # how many partitions a coordinator lets it keep (KIP-848)
    unknown: list[str] = field(default_factory=list)  # the topics that its metadata lacks
    starts: dict[Key, tuple[int, int]] = field(default_factory=dict)  # a moment and an offset
    offsets: dict[Key, int] = field(default_factory=dict)  # in its latest fetches
    asked_ends: set[Key] = field(default_factory=set)
    channel: Channel | None = None  # of its latest fetch
    began: int = 0
    nodes: int = 0  # that have this name now
    has_polled: bool = False
    has_asked: bool = False  # for offsets, which may be all that its program wants
    has_ended: bool = False
    is_shared: bool = False  # the trace cannot tell it from another client of this name


class Clients:
    """Reads a run to its end."""

    def __init__(self, entries: Entries) -> None:
        self.by_name: dict[str, Client] = defaultdict(Client)
        self.joins: dict[Channel, Any] = {}  # the JoinGroup requests that wait at a coordinator
        self.members: dict[str, dict[str, str]] = defaultdict(dict)  # each group's ids and clients
        self.group_states: dict[str, list[str]] = defaultdict(lambda: ["Empty"])
        self.outages: dict[str, str] = {}  # the nodes that are "down" or "paused"
        self._history = entries.history
        starts = [call for call in entries.calls if "group_id" in call.what]
        for moment, entry in in_order(entries.events, starts + entries.reports):
            _, node, kind, _, what = entry
            if isinstance(what, dict):
                self._on_event(moment, node, kind, what)
            elif kind == "closed":
                self._on_closed(node, what.channel, what.reason)
            elif kind == "sent" and isinstance(what, Response):
                self._on_response(what.channel, what.body)
            elif kind == "sent":
                self._on_request(moment, self.by_name[node], what)
            elif isinstance(what, Request) and _api_of(what.body) == "JoinGroup":
                self.joins[what.channel] = what.body

    def _on_event(self, moment: int, node: str, kind: str, what: dict[str, Any]) -> None:
        client = self.by_name[node]
        match kind:
            case "started" if client.has_ended:
                self.by_name[node] = Client(began=moment, nodes=1)
                self.outages.pop(node, None)
            case "started":
                client.nodes += 1
            case "killed" | "crashed" | "stopped" if client.nodes > 1:
                client.nodes -= 1
                client.is_shared = True
            case "killed" | "crashed" | "stopped":
                client.has_ended = True
                self.outages[node] = "down"
            case "paused":
                self.outages[node] = "paused"
            case "resumed":
                self.outages.pop(node, None)
            case "configure":
                client.is_shared = bool(client.settings)
                client.settings = what
                client.group = what["group_id"] or None
            case "subscribed":
                client.topics = what["topics"]
            case "reading":
                client.assigned = what["partitions"]
            case "first_poll":
                client.has_polled = True
            case "member_state":
                client.phase = what["state"]
            case "member_left":
                self.members[what["group"]].pop(what["member"], None)
            case "group_state":
                self.group_states[what["group"]].append(what["state"])

    def _on_request(self, moment: int, client: Client, request: Request) -> None:
        body = request.body
        api = _api_of(body)
        if is_consumer_fetch(body):
            client.channel = request.channel
            for key, entry in entries_of(self._history, body):
                client.starts.setdefault(key, (moment, entry.fetch_offset))
                client.offsets[key] = entry.fetch_offset
        elif api == "ListOffsets":
            entries = partitions_of(body)
            client.asked_ends.update(key for key in entries if entries[key].timestamp == LATEST)
        elif api == "JoinGroup":
            client.group = body.group_id
        if api in ("ListOffsets", "OffsetFetch", "OffsetCommit"):
            client.has_asked = True

    def _on_response(self, channel: Channel, body: Any) -> None:
        client = self.by_name[channel.client]
        match _api_of(body):
            case "Metadata":
                code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
                client.unknown = [topic.name for topic in body.topics if topic.error_code == code]
            case "ConsumerGroupHeartbeat" if body.assignment:
                client.granted = len(partitions_of(body.assignment))
            case "JoinGroup" if channel in self.joins:
                members = self.members[self.joins.pop(channel).group_id]
                if body.members:  # the group's leader gets the whole list
                    for gone in members.keys() - {member.member_id for member in body.members}:
                        del members[gone]
                if not body.error_code:
                    members[body.member_id] = channel.client

    def _on_closed(self, node: str, channel: Channel, reason: str) -> None:
        """A program may go on after it has closed another library's consumer."""
        self.joins.pop(channel, None)
        client = self.by_name[node]
        if channel is client.channel and not client.settings:
            client.channel = None  # it also closes a connection that has broken
            if reason == "closed":
                client.offsets.clear()


def _api_of(body: object) -> str:
    return getattr(body, "NAME", "")


def short_names(entries: Entries) -> dict[str, str]:
    """A process's only consumer, or its only producer, is called like the process."""
    starts = (event for event in entries.events if event.kind == "started")
    processes = {event.node: event.what.get("process") for event in starts}
    roles = {}
    for call in entries.calls:
        if call.kind == "configure" and processes.get(call.node):
            is_consumer = "group_id" in call.what
            roles[call.node] = (processes[call.node], is_consumer)
    counts = Counter(roles.values())
    return {client: processes[client] for client, role in roles.items() if counts[role] == 1}
