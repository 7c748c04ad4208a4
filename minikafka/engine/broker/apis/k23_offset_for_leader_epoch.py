"""OffsetForLeaderEpoch: find where a leader epoch ends in this broker's log.

Versions: 2 to 4. KIPs: KIP-101, KIP-279, KIP-320.

A consumer sends this request after a leader change. If the epoch ends before the consumer's
position, the consumer has read records that the new leader lacks (KIP-320). The response is for the
largest epoch that does not exceed the requested one.
"""

from __future__ import annotations

from minikafka.engine.replica.manager import ReplicaManager
from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.offset_for_leader_epoch import (
    EpochEndOffset,
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
    OffsetForLeaderTopicResult,
)


def handle(replicas: ReplicaManager, now: int, request: Request) -> OffsetForLeaderEpochResponse:
    body: OffsetForLeaderEpochRequest = request.body
    return OffsetForLeaderEpochResponse(
        topics=[
            OffsetForLeaderTopicResult(
                topic.topic,
                [epoch_end(replicas, topic.topic, requested) for requested in topic.partitions],
            )
            for topic in body.topics
        ]
    )


def epoch_end(
    replicas: ReplicaManager, topic: str, requested: OffsetForLeaderPartition
) -> EpochEndOffset:
    index = requested.partition
    try:
        partition = replicas.partition(topic, index)
        partition.check_leader_epoch(requested.current_leader_epoch)
        partition.check_leads()
    except KafkaError as error:
        return EpochEndOffset(error_code=error.code, partition=index)
    epoch, end_offset = partition.log.end_offset_for_epoch(requested.leader_epoch)
    return EpochEndOffset(partition=index, leader_epoch=epoch, end_offset=end_offset)
