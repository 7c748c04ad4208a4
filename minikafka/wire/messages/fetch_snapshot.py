"""FetchSnapshot (59): read a snapshot of the metadata log from the leader, in pieces (KIP-630).

Versions 0-1. v1 adds the reader's directory id and the leader's address (KIP-853).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.messages.common import LeaderEndpoint
from minikafka.wire.messages.fetch import SnapshotId
from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import Records, array, int16, int32, int64, records, string, struct, uuid


class PartitionSnapshot(Struct):
    partition: int = int32()
    current_leader_epoch: int = int32()
    snapshot_id: SnapshotId = struct(SnapshotId)
    position: int = int64()
    replica_directory_id: bytes = uuid("1+", tag=0, ignorable=True)


class TopicSnapshot(Struct):
    name: str = string()
    partitions: list[PartitionSnapshot] = array(PartitionSnapshot)


class FetchSnapshotRequest(Message, api_key=59, versions="0-1", flexible="0+"):
    cluster_id: str | None = string(nullable="0+", default=None, tag=0)
    replica_id: int = int32(default=-1)
    max_bytes: int = int32(default=0x7FFF_FFFF)
    topics: list[TopicSnapshot] = array(TopicSnapshot)

    RESPONSE: ClassVar[type[FetchSnapshotResponse]]


class CurrentLeader(Struct):
    """The leader. Unlike in other messages, the default is 0, so -1 (none) must be explicit."""

    leader_id: int = int32()
    leader_epoch: int = int32()


class PartitionPiece(Struct):
    """`unaligned_records` are the bytes from `position` on, and may end within a batch."""

    index: int = int32()
    error_code: int = int16()
    snapshot_id: SnapshotId = struct(SnapshotId)
    current_leader: CurrentLeader = struct(CurrentLeader, tag=0)
    size: int = int64()
    position: int = int64()
    unaligned_records: Records = records()


class TopicPiece(Struct):
    name: str = string()
    partitions: list[PartitionPiece] = array(PartitionPiece)


class FetchSnapshotResponse(Message, answers=FetchSnapshotRequest):
    throttle_time_ms: int = int32(ignorable=True)
    error_code: int = int16()
    topics: list[TopicPiece] = array(TopicPiece)
    node_endpoints: list[LeaderEndpoint] = array(LeaderEndpoint, "1+", tag=0)
