"""DescribeProducers: list each partition's producers and their last writes.

Versions: 0. KIPs: KIP-664 (to find hanging transactions).
"""

from __future__ import annotations

from minikafka.engine.replica.manager import ReplicaManager
from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.describe_producers import (
    DescribeProducersRequest,
    DescribeProducersResponse,
    PartitionResponse,
    ProducerState,
    TopicResponse,
)
from minikafka.wire.topics import check_topic_name


def handle(replicas: ReplicaManager, now: int, request: Request) -> DescribeProducersResponse:
    body: DescribeProducersRequest = request.body
    return DescribeProducersResponse(
        topics=[
            TopicResponse(
                topic.name,
                [
                    described(replicas, topic.name, index)
                    for index in dict.fromkeys(topic.partition_indexes)
                ],
            )
            for topic in body.topics
        ]
    )


def described(replicas: ReplicaManager, topic: str, index: int) -> PartitionResponse:
    try:
        check_topic_name(topic)
        partition = replicas.partition(topic, index)
    except KafkaError as error:
        return PartitionResponse(index, error.code, error.message)
    return PartitionResponse(
        index,
        active_producers=[
            ProducerState(
                producer_id=producer_id,
                producer_epoch=state.epoch,
                last_sequence=state.batches[-1].last_sequence if state.batches else -1,
                last_timestamp=state.last_timestamp,
                coordinator_epoch=state.coordinator_epoch,
                current_txn_start_offset=state.open_since,
            )
            for producer_id, state in partition.log.producers.states.items()
        ],
    )
