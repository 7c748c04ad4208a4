"""DeleteRecords: advance the log start offset of partitions. Earlier records become unreadable.

Versions: 0 to 2. KIPs: KIP-107.

Only the log start offset moves immediately. The next retention check deletes the segments below it.

The response waits until the replicas on all live brokers have the new start offset. Otherwise, a
new leader would bring the records back. See Kafka's DelayedDeleteRecords.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.replica.partition import Partition
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.delete_records import (
    DeleteRecordsPartitionResult,
    DeleteRecordsRequest,
    DeleteRecordsResponse,
    DeleteRecordsTopicResult,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

HIGH_WATERMARK = -1
"""This offset means "delete all committed records"."""
UNKNOWN = -1


def handle(broker: Broker, now: int, request: Request) -> DeleteRecordsResponse | None:
    body: DeleteRecordsRequest = request.body
    wanted: dict[str, dict[int, int]] = {}  # if a partition appears twice, the last entry wins
    for topic in body.topics:
        for requested in topic.partitions:
            wanted.setdefault(topic.name, {})[requested.partition_index] = requested.offset
    response = DeleteRecordsResponse(
        topics=[
            DeleteRecordsTopicResult(
                name,
                [delete_result(broker, name, index, offset) for index, offset in offsets.items()],
            )
            for name, offsets in wanted.items()
        ]
    )
    delayed = DelayedDeleteRecords(broker, request, response, now)
    if delayed.is_complete():
        return response
    broker.purgatory.park(delayed, delayed.waiting)
    return None


class DelayedDeleteRecords:
    """A response that waits in purgatory for the followers."""

    def __init__(
        self, broker: Broker, request: Request, response: DeleteRecordsResponse, now: int
    ) -> None:
        self.broker = broker
        self.request = request
        self.response = response
        self.channel = request.channel
        self.deadline = now + max(0, request.body.timeout_ms) * MS
        self.waiting = {
            broker.replicas.partition(topic.name, result.partition_index): result
            for topic in response.topics
            for result in topic.partitions
            if result.error_code == ErrorCode.NONE
        }

    def is_complete(self) -> bool:
        live = {each.broker_id for each in self.broker.image.live_brokers()}
        for partition, result in list(self.waiting.items()):
            if partition.leadership is None:
                result.error_code, result.low_watermark = ErrorCode.NOT_LEADER_OR_FOLLOWER, UNKNOWN
            elif any(
                node_id in live and follower.log_start_offset < result.low_watermark
                for node_id, follower in partition.leadership.followers.items()
            ):
                continue
            del self.waiting[partition]
        return not self.waiting

    def try_complete(self, now: int, keys: list[Partition]) -> bool:
        if self.is_complete():
            self.broker.respond(now, self.request, self.response)
        return not self.waiting

    def expire(self, now: int) -> None:
        if not self.is_complete():
            for result in self.waiting.values():
                result.error_code, result.low_watermark = ErrorCode.REQUEST_TIMED_OUT, UNKNOWN
        self.broker.respond(now, self.request, self.response)

    def leave(self, now: int) -> None:
        """There is nothing to undo."""


def delete_result(
    broker: Broker, topic: str, index: int, offset: int
) -> DeleteRecordsPartitionResult:
    try:
        partition = broker.replicas.partition(topic, index)
        delete(partition, offset)
    except KafkaError as error:
        return DeleteRecordsPartitionResult(index, UNKNOWN, error.code)
    broker.changed(partition)  # a waiting fetch may now be below the log start offset
    return DeleteRecordsPartitionResult(index, partition.log.log_start_offset)


def delete(partition: Partition, offset: int) -> None:
    """Raises KafkaError INVALID_TOPIC_EXCEPTION, NOT_LEADER_OR_FOLLOWER, POLICY_VIOLATION or
    OFFSET_OUT_OF_RANGE."""
    if partition.is_internal:
        raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"{partition} is internal")
    partition.check_leads()
    if "delete" not in partition.log.config.cleanup_policy:
        raise KafkaError(
            ErrorCode.POLICY_VIOLATION, f"cleanup.policy of {partition} does not include delete"
        )
    if offset == HIGH_WATERMARK:
        offset = partition.high_watermark
    if not 0 <= offset <= partition.high_watermark:
        end = partition.high_watermark
        raise KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, f"{partition} is committed up to {end}")
    partition.log.advance_log_start_offset(offset)
