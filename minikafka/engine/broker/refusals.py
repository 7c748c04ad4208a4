"""Remembers batches refused during a failover, so that the batches behind them fail the same way.

      sequence 5    NOT_ENOUGH_REPLICAS
                    a follower joins the ISR
      sequence 6    NOT_ENOUGH_REPLICAS again, because the broker caused the gap

Differs: Kafka refuses the batch after a temporarily refused one with OUT_OF_ORDER_SEQUENCE_NUMBER.
librdkafka then sends the unacknowledged batches in all partitions under a new epoch, so those that
were already written are written twice. Here that batch gets the same error as the one before it.
Differs: if the refused batch was a producer's first, Kafka accepts the next one, and the records
are reordered. Here the next one is refused, too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.log.producers import LAST_SEQUENCE
from minikafka.node import MS
from minikafka.record.batch import read_header
from minikafka.record.errors import RecordError
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.disk.files import Bytes
    from minikafka.engine.replica.partition import Partition

TEMPORARY = (
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.UNKNOWN_TOPIC_ID,
)
MAX_REFUSALS = 10_000
MAX_NAME_LENGTH = 249
"""No topic has a longer name, so such a refusal is final."""
RETENTION_MS = 120_000
"""The default `delivery.timeout.ms`. By then, no batch is still in flight behind a refused one."""


class Refusals:
    """The latest temporary errors, by partition, producer and next sequence number."""

    def __init__(self) -> None:
        self.codes: dict[tuple[object, ...], ErrorCode] = {}
        """Empty in normal operation, so that Produce can skip `check`."""
        self._expires_at: dict[tuple[object, ...], int] = {}  # in ascending order

    def check(self, topic: str | bytes, partition: Partition, records: Bytes, now: int) -> None:
        """Raise KafkaError for a gap that the log cannot detect because the producer is new."""
        self._expire(now)
        if not self.codes:
            return
        try:
            header = read_header(records)
        except RecordError:
            return
        stream = topic, partition.index, header.producer_id, header.producer_epoch
        is_known = header.producer_id in partition.log.producers.states
        if not is_known and (stream, header.base_sequence) in self.codes:
            raise KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)

    def error_for(
        self, topic: str | bytes, index: int, records: Bytes | None, error: KafkaError, now: int
    ) -> KafkaError:
        """The error that the producer gets for a batch that failed with `error`."""
        if error.code not in (*TEMPORARY, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER):
            return error
        try:
            header = read_header(records or b"")
        except RecordError:
            return error
        if header.producer_id < 0 or len(topic) > MAX_NAME_LENGTH:
            return error
        stream = topic, index, header.producer_id, header.producer_epoch
        self._expire(now)
        before = self.codes.pop((stream, header.base_sequence), None)
        self._expires_at.pop((stream, header.base_sequence), None)
        if error.code not in TEMPORARY:
            if before is None:
                return error
            error = KafkaError(before, "the previous batch was refused")
        key = stream, (header.last_sequence + 1) & LAST_SEQUENCE
        self.codes[key] = error.code
        self._expires_at.pop(key, None)
        self._expires_at[key] = now + RETENTION_MS * MS
        return error

    def _expire(self, now: int) -> None:
        """Forget the entries that are too old, and the oldest ones if there are too many."""
        while self.codes:
            key, expires_at = next(iter(self._expires_at.items()))
            if now < expires_at and len(self.codes) < MAX_REFUSALS:
                return
            del self.codes[key], self._expires_at[key]
