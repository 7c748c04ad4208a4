"""Structs that several messages share.

The field that contains such a struct has its own versions, so the struct needs none.
"""

from __future__ import annotations

from collections.abc import Iterable

from minikafka.wire.schema import Struct
from minikafka.wire.types import int16, int32, string, uint16


def by_topic[T, P](partitions: Iterable[tuple[T, P]]) -> list[tuple[T, list[P]]]:
    """Each topic once, with its partitions. Messages list them like this."""
    topics: dict[T, list[P]] = {}
    for topic, partition in partitions:
        topics.setdefault(topic, []).append(partition)
    return list(topics.items())


class LeaderIdAndEpoch(Struct):
    """The current leader of a partition, sent with NOT_LEADER_OR_FOLLOWER (KIP-951)."""

    leader_id: int = int32(default=-1)
    leader_epoch: int = int32(default=-1)


class NodeEndpoint(Struct):
    """The address of such a leader."""

    node_id: int = int32()
    host: str = string()
    port: int = int32()
    rack: str | None = string(nullable="0+", default=None)


class LeaderEndpoint(Struct):
    """The address of the metadata quorum's leader, as its voters report it (KIP-853)."""

    node_id: int = int32()
    host: str = string()
    port: int = uint16()


class ControllerListener(Struct):
    """A named controller listener (KIP-853)."""

    name: str = string()
    host: str = string()
    port: int = uint16()


class KRaftVersionFeature(Struct):
    """The `kraft.version` levels that a voter supports (KIP-853)."""

    min_supported_version: int = int16()
    max_supported_version: int = int16()
