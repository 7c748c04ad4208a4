"""Lets the pictures of consumers play and read a run of a tiny Kafka.

The tiny consumer has a smaller interface than the engine's, and a tiny group records no events of
its own. Its messages are in the trace, and they say the same.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event, Trace
from minikafka.wire.messages import consumer_protocol as protocol
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupResponse
from minikafka.wire.messages.offset_commit import OffsetCommitResponse
from minikafka.wire.messages.sync_group import SyncGroupResponse
from minikafka.wire.topics import partitions_of

AT_THE_LATEST = "by this time at the latest"


class Polled(NamedTuple):
    partition: int
    offset: int


class TinyConsumer:
    """A consumer of the package `kafka`, with the methods that the pictures' programs call."""

    def __init__(self, kafka: Any, sim: Simulator, topic: str, **configs: Any) -> None:
        self.own = kafka.Consumer(sim, sim.address(), topic, **configs)
        self.close = self.own.close

    def poll(self) -> list[Polled]:
        polled = self.own.poll()
        return [Polled(index, record.offset) for index in polled for record in polled[index]]

    def commit_async(self) -> None:
        with self.own.host.entered():
            self.own.node.spawn(self.own.send_commit())


def noting_expulsions(kafka: Any, sim: Simulator, group: str) -> Callable[[], bool]:
    """A condition for `run_until` that never holds. It records when a member is expelled."""
    (host,) = sim.broker_hosts()
    broker: Any = host.node
    (coordinator,) = (part for part in broker.parts if isinstance(part, kafka.Coordinator))
    members: list[str] = []

    def look() -> bool:
        current = [name for each in coordinator.groups.values() for name in each.members]
        for name in members:
            if name not in current:
                fields = {"group": group, "member": name, "why": "expelled"}
                sim.record(host.name, "member_left", fields)
        members[:] = current
        return False

    return look


def group_events(trace: Trace) -> Iterator[tuple[int, Event]]:
    """A run's events with their moments, and those that the engine would add for a tiny group.

    No message says when the coordinator expels a member. Unless `noting_expulsions` has recorded
    that, a member leaves here when the next generation begins, which is up to one heartbeat later.
    """
    expelled = {event.what["member"] for event in trace.of("member_left")}
    reporters = {event.node for event in trace.of("member_state", "group_state", "committed")}
    asked: dict[Any, Any] = {}  # the requests, by connection and correlation id
    owned: dict[str, list[str]] = {}
    members: dict[str, list[str]] = {}  # by group
    for moment, event in enumerate(trace):
        yield moment, event
        if event.kind != "sent":
            continue
        body, channel = event.what.body, event.what.channel
        request = asked.setdefault((channel, event.what.correlation_id), body)
        name = channel.client
        added: list[tuple[str, str, dict[str, Any]]] = []
        match body:
            case JoinGroupRequest():
                added.append((name, "partitions_revoked", {"partitions": owned.pop(name, [])}))
            case JoinGroupResponse() if body.members:
                before = members.get(request.group_id, [])
                members[request.group_id] = now = [each.member_id for each in body.members]
                for missing in (each for each in before if each not in {*now, *expelled}):
                    fields = {"member": missing, "why": AT_THE_LATEST}
                    added.append((event.node, "member_left", fields))
            case SyncGroupResponse() if not body.error_code and name not in reporters:
                assignment = protocol.unpack(protocol.ConsumerProtocolAssignment, body.assignment)
                owned[name] = [f"{topic}-{index}" for topic, index in partitions_of(assignment)]
                added.append((name, "partitions_assigned", {"partitions": owned[name]}))
            case OffsetCommitResponse() if event.node not in reporters:
                for (topic, index), result in partitions_of(body).items():
                    offset = partitions_of(request)[topic, index].committed_offset
                    if not result.error_code:
                        place = {"topic": topic, "partition": index}
                        added.append((event.node, "committed", {**place, "offset": offset}))
        for node, kind, what in added:
            if node not in reporters:
                fields = {"group": request.group_id, **what}
                yield moment, event._replace(node=node, kind=kind, what=fields)
