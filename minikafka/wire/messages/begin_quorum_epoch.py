"""BeginQuorumEpoch (53): a new leader of the metadata quorum announces itself (KIP-595).

Versions 0-1. v1 is flexible, names the receiver and adds the leader's addresses (KIP-853).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.messages.common import ControllerListener, LeaderEndpoint
from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import array, int16, int32, string, uuid


class PartitionData(Struct):
    partition_index: int = int32()
    voter_directory_id: bytes = uuid("1+", ignorable=True)
    leader_id: int = int32()
    leader_epoch: int = int32()


class TopicData(Struct):
    topic_name: str = string()
    partitions: list[PartitionData] = array(PartitionData)


class BeginQuorumEpochRequest(Message, api_key=53, versions="0-1", flexible="1+"):
    cluster_id: str | None = string(nullable="0+", default=None)
    voter_id: int = int32("1+", default=-1, ignorable=True)
    topics: list[TopicData] = array(TopicData)
    leader_endpoints: list[ControllerListener] = array(ControllerListener, "1+", ignorable=True)

    RESPONSE: ClassVar[type[BeginQuorumEpochResponse]]


class PartitionResult(Struct):
    partition_index: int = int32()
    error_code: int = int16()
    leader_id: int = int32()
    leader_epoch: int = int32()


class TopicResult(Struct):
    topic_name: str = string()
    partitions: list[PartitionResult] = array(PartitionResult)


class BeginQuorumEpochResponse(Message, answers=BeginQuorumEpochRequest):
    error_code: int = int16()
    topics: list[TopicResult] = array(TopicResult)
    node_endpoints: list[LeaderEndpoint] = array(LeaderEndpoint, "1+", tag=0)
