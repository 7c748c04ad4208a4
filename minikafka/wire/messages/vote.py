"""Vote (52): a metadata quorum voter asks another voter for its vote (KIP-595).

Versions 0-2. v1 names the receiver and adds directory ids (KIP-853), v2 can ask for a pre-vote,
which is not binding (KIP-996).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.messages.common import LeaderEndpoint
from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import array, boolean, int16, int32, int64, string, uuid


class PartitionData(Struct):
    """`replica_*` is the sender, `voter_*` the receiver. `last_offset` is the sender's log end."""

    partition_index: int = int32()
    replica_epoch: int = int32()
    replica_id: int = int32()
    replica_directory_id: bytes = uuid("1+", ignorable=True)
    voter_directory_id: bytes = uuid("1+", ignorable=True)
    last_offset_epoch: int = int32()
    last_offset: int = int64()
    pre_vote: bool = boolean("2+")


class TopicData(Struct):
    topic_name: str = string()
    partitions: list[PartitionData] = array(PartitionData)


class VoteRequest(Message, api_key=52, versions="0-2", flexible="0+"):
    cluster_id: str | None = string(nullable="0+", default=None)
    voter_id: int = int32("1+", default=-1, ignorable=True)
    topics: list[TopicData] = array(TopicData)

    RESPONSE: ClassVar[type[VoteResponse]]


class PartitionResult(Struct):
    partition_index: int = int32()
    error_code: int = int16()
    leader_id: int = int32()
    leader_epoch: int = int32()
    vote_granted: bool = boolean()


class TopicResult(Struct):
    topic_name: str = string()
    partitions: list[PartitionResult] = array(PartitionResult)


class VoteResponse(Message, answers=VoteRequest):
    error_code: int = int16()
    topics: list[TopicResult] = array(TopicResult)
    node_endpoints: list[LeaderEndpoint] = array(LeaderEndpoint, "1+", tag=0)
