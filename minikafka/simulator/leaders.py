"""Finds a partition's leader and the active controller, in the state of a cluster's nodes.

A real admin asks a broker, which takes time, and that broker may be behind. The simulator can look
into all nodes at once. Each has applied a part of the same metadata log, and only committed
records, so the node that has applied the most knows the newest leaders.

A tiny broker is recognized by its attributes, because an exported Kafka has its own classes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Any, NamedTuple

from minikafka.support.numeric import plain
from minikafka.wire.errors import ErrorCode, KafkaError

type Machine = Any  # a SimulatedBroker, whose file imports this one


class NoLeader(KafkaError, ValueError):
    """Nobody leads at the moment. Faults can cause that, so a search expects this KafkaError."""


class Metadata(NamedTuple):
    """What a node has learned from the committed metadata, up to `offset`."""

    offset: int
    topics: Mapping[str, Mapping[int, Any]]
    """The state of each partition, which has its `leader`."""


NO_METADATA = Metadata(-1, {})


def newest_metadata(hosts: Iterable[Machine]) -> Metadata:
    """The newest metadata that any of these machines has had, even before a restart."""
    known = [NO_METADATA]
    for host in hosts:
        known += [_metadata_in(host), host._earlier_metadata]
    return max(known, key=attrgetter("offset"))


def _metadata_in(host: Machine) -> Metadata:
    node = host.node
    if _is_tiny(node):
        return Metadata(node.metadata.high_watermark, node.topics)
    if hasattr(node, "image") and host._is_engine:  # it has none if it has died while starting
        topics = {name: topic.partitions for name, topic in node.image.topics.items()}
        return Metadata(node.image.offset, topics)
    return NO_METADATA


def leader_of(hosts: Sequence[Machine], topic: str, partition: int) -> Machine:
    """The machine that leads a partition. Raises ValueError if there is none."""
    partition = plain(partition)
    if not isinstance(topic, str) or type(partition) is not int:
        raise TypeError(
            "expected a topic's name and a partition's number, as in leader_of('orders', 0), "
            f"not {topic!r} and {partition!r}"
        )
    topics = newest_metadata(_kafka_among(hosts)).topics
    if topic not in topics:
        raise ValueError(f"there is no topic {topic!r}; {_about_topics(topic, sorted(topics))}")
    partitions = topics[topic]
    if partition not in partitions:
        raise ValueError(f"{topic} has the partitions 0 to {max(partitions)}, but not {partition}")
    state = partitions[partition]
    for host in hosts:
        if host.node_id == state.leader:
            return host
    raise NoLeader(
        ErrorCode.LEADER_NOT_AVAILABLE,
        f"{topic}-{partition} has no leader now. Its replicas are on the brokers "
        f"{list(state.replicas)}; repair those that have a fault, and let time pass with sim.run",
    )


def _about_topics(missing: str, names: list[str]) -> str:
    stem, _, number = missing.rpartition("-")
    if stem in names and number.isdigit():
        return f"for that partition, write leader_of({stem!r}, {number})"
    if not names:
        return "create it with sim.admin().create_topics"
    return f"the topics are {', '.join(names[:10])}{', …' if names[10:] else ''}"


def active_controller(hosts: Sequence[Machine]) -> Machine:
    """The living leader of the quorum with the highest epoch. Raises ValueError if none leads."""
    by_epoch = {}
    for host in _kafka_among(hosts):
        node = host.node
        if not host.alive:
            continue
        if host._is_engine and node.quorum.leader is not None:
            by_epoch[node.quorum.epoch] = host
        elif _is_tiny(node) and node.metadata.is_leader:
            by_epoch[node.metadata.state.leader_epoch] = host
    if not by_epoch:
        raise NoLeader(
            ErrorCode.NOT_CONTROLLER,
            "there is no active controller now. An election needs a majority of the controllers, "
            "and some time, such as sim.run(10_000). Afterwards, Election(sim) from minikafka.viz "
            "and sim.trace.of('quorum_role') show when it ended",
        )
    return by_epoch[max(by_epoch)]


def _kafka_among(hosts: Sequence[Machine]) -> list[Machine]:
    """Leave out the user's own servers. Raises ValueError if no machine is left."""
    known = [host for host in hosts if host._is_engine or _is_tiny(host.node)]
    if not known:
        raise ValueError("only the engine's brokers and tiny ones tell the simulator who leads")
    return known


def _is_tiny(node: object) -> bool:
    return hasattr(node, "part_classes") and hasattr(node, "metadata")
