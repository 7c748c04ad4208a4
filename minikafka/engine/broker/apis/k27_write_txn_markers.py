"""WriteTxnMarkers: append the markers that commit or abort transactions, as with acks=all.

Versions: 1 to 2. KIPs: KIP-98, KIP-1228 (the transaction version, from 2).

Coordinators send it. So does `kafka-transactions abort`, for a transaction that hangs (KIP-664).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.delayed_produce import DelayedProduce, Waiting
from minikafka.engine.group.coordinator import TOPIC as GROUP_TOPIC
from minikafka.engine.replica.partition import ACKS_ALL, Partition
from minikafka.node import MS, Request
from minikafka.record.control import ControlType, encode_end_txn_marker
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

TIMEOUT_MS = 3_000
"""The coordinator then sends the marker again. Its other markers for this broker wait so long."""


def handle(broker: Broker, now: int, request: Request) -> WriteTxnMarkersResponse | None:
    body: WriteTxnMarkersRequest = request.body
    response, waiting = WriteTxnMarkersResponse(), []
    for marker in body.markers:
        topics = [WritableTxnMarkerTopicResult(topic.name, []) for topic in marker.topics]
        response.markers.append(WritableTxnMarkerResult(marker.producer_id, topics))
        for topic, results in zip(marker.topics, topics, strict=True):
            for index in topic.partition_indexes:
                result = WritableTxnMarkerPartitionResult(index)
                results.partitions.append(result)
                try:
                    partition = broker.replicas.partition(topic.name, index)
                    end_offset = append(broker, partition, marker, now)
                except KafkaError as error:
                    result.error_code = error.code
                    continue
                if not broker.rules.acknowledges(ACKS_ALL, end_offset, partition.high_watermark):
                    waiting.append(Waiting(result, partition, end_offset, ACKS_ALL))
    if not waiting:
        return response
    DelayedProduce(broker, request, response, waiting, now, TIMEOUT_MS).park()
    return None


def append(broker: Broker, partition: Partition, marker: WritableTxnMarker, now: int) -> int:
    """Append one marker, and return the offset after it. Raises KafkaError."""
    producer_id, epoch = marker.producer_id, marker.producer_epoch
    if producer_id < 0 or epoch < 0:
        raise KafkaError(ErrorCode.INVALID_REQUEST)
    partition.check_leads()
    partition.log.producers.check_marker(
        producer_id, epoch, marker.coordinator_epoch, marker.transaction_version
    )
    batch = encode_end_txn_marker(
        ControlType.COMMIT if marker.transaction_result else ControlType.ABORT,
        timestamp=now // MS + partition.log.calendar.ahead_ms,
        producer_id=producer_id,
        producer_epoch=epoch,
        coordinator_epoch=marker.coordinator_epoch,
    )
    appended = partition.append(batch, now, ACKS_ALL, from_client=False)
    partition.log.producers.transactions.forget_ended(partition.high_watermark)
    broker.changed(partition)
    if partition.topic == GROUP_TOPIC:
        broker.groups.on_marker(partition.index, producer_id, marker.transaction_result)
    return appended.last_offset + 1
