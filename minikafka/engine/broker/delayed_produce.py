"""A produce request with acks=all, which waits until every in-sync replica has its records.

      append 8..9 ─► park, watch t-0 ─► a follower fetches from 10 ─► high watermark 10: respond

      the high watermark has passed it      no error, or NOT_ENOUGH_REPLICAS_AFTER_APPEND if the ISR
                                            has since become too small
      the leader changed                    NOT_LEADER_OR_FOLLOWER: the records may be lost
      timeout_ms has passed                 REQUEST_TIMED_OUT: the records may still be committed

In the last two cases the producer retries, and idempotence, if enabled, prevents duplicates. See
Kafka's DelayedProduce.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.replica.partition import ACKS_ALL, Partition
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.wire.messages.produce import PartitionProduceResponse, ProduceResponse
    from minikafka.wire.messages.write_txn_markers import (
        WritableTxnMarkerPartitionResult,
        WriteTxnMarkersResponse,
    )


class Waiting:
    """Records that were appended to one partition, but are not committed yet."""

    __slots__ = ("acks", "end_offset", "leadership", "partition", "result")

    def __init__(
        self,
        result: PartitionProduceResponse | WritableTxnMarkerPartitionResult,
        partition: Partition,
        end_offset: int,
        acks: int,
    ) -> None:
        """`result` is the partition's part of the response, which has an `error_code`."""
        self.acks = acks
        self.result = result
        self.partition = partition
        self.end_offset = end_offset
        # After a leader change, these offsets may hold different records.
        self.leadership = partition.leadership

    def outcome(self) -> ErrorCode | None:
        """The error code for the response, or None if the outcome is not known yet."""
        partition = self.partition
        if partition.leadership is not self.leadership:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        if not partition.rules.acknowledges(self.acks, self.end_offset, partition.high_watermark):
            return None
        if self.acks == ACKS_ALL and partition.is_under_min_isr:
            return ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
        return ErrorCode.NONE


class DelayedProduce:
    """A Produce or WriteTxnMarkers request waiting in purgatory."""

    def __init__(
        self,
        broker: Broker,
        request: Request,
        response: ProduceResponse | WriteTxnMarkersResponse,
        waiting: list[Waiting],
        now: int,
        timeout_ms: int | None = None,
    ) -> None:
        self.broker = broker
        self.request = request
        self.response = response
        self.waiting = waiting
        self.channel = request.channel
        self.since = now
        self.deadline = now + (timeout_ms or request.body.timeout_ms) * MS

    def park(self) -> None:
        self.broker.purgatory.park(self, [waiting.partition for waiting in self.waiting])
        if self.broker.trace is not None:
            missing = ", ".join(
                f"{waiting.partition} {waiting.end_offset}" for waiting in self.waiting
            )
            self.broker.emit(
                "parked",
                api=self.request.body.NAME,
                channel=str(self.channel),
                reason=f"high watermark {missing}",
            )

    # --- called by the purgatory (Delayed) ---
    def try_complete(self, now: int, keys: list[Partition]) -> bool:
        remaining = []
        for waiting in self.waiting:
            outcome = waiting.outcome()
            if outcome is None:
                remaining.append(waiting)
            else:
                waiting.result.error_code = outcome
        self.waiting = remaining
        if not remaining:
            self._complete(now, "committed")
        return not remaining

    def expire(self, now: int) -> None:
        for waiting in self.waiting:
            waiting.result.error_code = ErrorCode.REQUEST_TIMED_OUT
        self._complete(now, "timeout")

    def leave(self, now: int) -> None:
        self._emit_completed(now, "closed")

    def _complete(self, now: int, reason: str) -> None:
        self._emit_completed(now, reason)
        self.broker.respond(now, self.request, self.response)

    def _emit_completed(self, now: int, reason: str) -> None:
        if self.broker.trace is not None:
            self.broker.emit(
                "completed",
                api=self.request.body.NAME,
                channel=str(self.channel),
                reason=reason,
                waited_us=now - self.since,
            )
