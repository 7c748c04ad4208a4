"""EndQuorumEpoch (54): the leader of the metadata quorum resigns (KIP-595).

The other voters can then start an election without waiting for a timeout.

Versions 0-1. v1 is flexible and adds directory ids and the leader's addresses (KIP-853).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.messages.common import ControllerListener, LeaderEndpoint
from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import array, int16, int32, string, uuid


class ReplicaInfo(Struct):
    candidate_id: int = int32()
    candidate_directory_id: bytes = uuid()


class PartitionData(Struct):
    """The preferred candidates come first: they have the longest logs."""

    partition_index: int = int32()
    leader_id: int = int32()
    leader_epoch: int = int32()
    preferred_successors: list[int] = array(int32, "0", ignorable=True)
    preferred_candidates: list[ReplicaInfo] = array(ReplicaInfo, "1+", ignorable=True)


class TopicData(Struct):
    topic_name: str = string()
    partitions: list[PartitionData] = array(PartitionData)


class EndQuorumEpochRequest(Message, api_key=54, versions="0-1", flexible="1+"):
    cluster_id: str | None = string(nullable="0+", default=None)
    topics: list[TopicData] = array(TopicData)
    leader_endpoints: list[ControllerListener] = array(ControllerListener, "1+", ignorable=True)

    RESPONSE: ClassVar[type[EndQuorumEpochResponse]]


class PartitionResult(Struct):
    partition_index: int = int32()
    error_code: int = int16()
    leader_id: int = int32()
    leader_epoch: int = int32()


class TopicResult(Struct):
    topic_name: str = string()
    partitions: list[PartitionResult] = array(PartitionResult)


class EndQuorumEpochResponse(Message, answers=EndQuorumEpochRequest):
    error_code: int = int16()
    topics: list[TopicResult] = array(TopicResult)
    node_endpoints: list[LeaderEndpoint] = array(LeaderEndpoint, "1+", tag=0)
