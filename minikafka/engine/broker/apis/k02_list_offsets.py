"""ListOffsets: find an offset by time, or a special offset such as the log's start or end.

Versions: 1 to 11. KIPs: KIP-79, KIP-207 and KIP-320 (epochs), KIP-734 (-3), KIP-405 (-4), KIP-1005
(-5), KIP-1023 (-6).

      timestamp ≥ 0   the first record with that timestamp or a later one
      -1  latest      where the next committed record will be (the high watermark)
      -2  earliest    the log start offset
      -3  newest      the record with the largest timestamp; it may be below the log start
                      as long as its segment exists
      -4  earliest on this broker's own disk: same as -2 without tiered storage
      -5, -6          tiered storage offsets: always -1

An offset beyond the high watermark is reported as not found, because it could still be truncated. A
new leader may not yet know what its predecessor committed. It then returns OFFSET_NOT_AVAILABLE for
such offsets, so that no consumer moves backwards (KIP-207).

Kafka searches only the first segment that reaches the timestamp. If DeleteRecords has moved the log
start offset past that segment, Kafka finds nothing; minikafka also searches later segments.

With `read_committed`, the last stable offset takes the place of the high watermark.

Not done: tiered storage.
"""

from __future__ import annotations

from collections import Counter

from minikafka.engine.broker.delayed_fetch import READ_COMMITTED
from minikafka.engine.log.timestamps import earliest, max_timestamp_offset, offset_for_timestamp
from minikafka.engine.replica.cluster import NO_EPOCH
from minikafka.engine.replica.manager import ReplicaManager
from minikafka.engine.replica.partition import Partition
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.list_offsets import (
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING_UPLOAD,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)

SINCE_VERSION = {
    LATEST: 0,
    EARLIEST: 0,
    MAX_TIMESTAMP: 7,
    EARLIEST_LOCAL: 8,
    LATEST_TIERED: 9,
    EARLIEST_PENDING_UPLOAD: 11,
}
"""The API version that introduced each special timestamp."""

EPOCH_VERSION = 4
NOT_AVAILABLE_VERSION = 5
"""The first version that supports OFFSET_NOT_AVAILABLE."""

NOT_FOUND = (-1, -1, NO_EPOCH)
CONSUMER = -1
"""The replica id of a consumer. Other ids (such as -2, for debugging) see uncommitted records."""


def handle(replicas: ReplicaManager, now: int, request: Request) -> ListOffsetsResponse:
    body: ListOffsetsRequest = request.body
    counts = Counter(
        (topic.name, requested.partition_index)
        for topic in body.topics
        for requested in topic.partitions
    )
    topics = []
    for topic in body.topics:
        results: dict[int, ListOffsetsPartitionResponse] = {}
        for requested in topic.partitions:
            index = requested.partition_index
            try:
                if counts[topic.name, index] > 1:
                    raise KafkaError(ErrorCode.INVALID_REQUEST, f"duplicate {topic.name}-{index}")
                check_timestamp(requested.timestamp, request.version)
                partition = replicas.partition(topic.name, index)
                partition.check_leader_epoch(requested.current_leader_epoch)
                partition.check_leads()
                found = find(
                    partition,
                    requested.timestamp,
                    committed=body.replica_id == CONSUMER,
                    read_committed=body.isolation_level == READ_COMMITTED,
                )
            except KafkaError as error:
                code = error.code
                if (
                    code == ErrorCode.OFFSET_NOT_AVAILABLE
                    and request.version < NOT_AVAILABLE_VERSION
                ):
                    code = ErrorCode.LEADER_NOT_AVAILABLE
                results[index] = ListOffsetsPartitionResponse(
                    partition_index=index, error_code=code
                )
                continue
            timestamp, offset, leader_epoch = found
            results[index] = ListOffsetsPartitionResponse(
                partition_index=index,
                timestamp=timestamp,
                offset=offset,
                leader_epoch=leader_epoch if request.version >= EPOCH_VERSION else NO_EPOCH,
            )
        if results:
            topics.append(ListOffsetsTopicResponse(topic.name, [*results.values()]))
    return ListOffsetsResponse(topics=topics)


def check_timestamp(timestamp: int, version: int) -> None:
    """Reject a special timestamp that does not exist in this version."""
    if timestamp < 0 and version < SINCE_VERSION.get(timestamp, version + 1):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"timestamp {timestamp} in v{version}")


def find(
    partition: Partition, timestamp: int, *, committed: bool, read_committed: bool = False
) -> tuple[int, int, int]:
    """Look up `timestamp`. Returns (timestamp, offset, leader epoch), with -1 for missing values.

    `committed` hides records beyond the high watermark. Raises KafkaError OFFSET_NOT_AVAILABLE.
    """
    log = partition.log
    end = partition.readable_end(is_follower=not committed)
    leadership = partition.leadership
    is_lagging = committed and leadership is not None and end < leadership.epoch_start_offset
    why = f"{partition}: the high watermark {end} is not up to date yet"
    if read_committed:
        end = partition.readable_end(not committed, read_committed)
    if timestamp == LATEST:
        if is_lagging:
            raise KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, why)
        return -1, end, partition.leader_epoch
    if timestamp in (EARLIEST, EARLIEST_LOCAL):
        return earliest(log)
    if timestamp == MAX_TIMESTAMP:
        found = max_timestamp_offset(log)
    elif timestamp >= 0:
        found = offset_for_timestamp(log, timestamp)
    else:
        found = None
    if found is not None and found[1] < end:
        return found
    if found is not None and is_lagging:
        raise KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, why)
    return NOT_FOUND
