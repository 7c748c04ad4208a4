"""The records of `__transaction_state`. Each holds the whole state of one transactional id.

      key    00 00 │ "checkout"                                          type 0
      value  00 01 │ producer 7, epoch 3, Ongoing, [orders-0], times     version 1
      value  null                                                        the id has expired

The format matches Apache Kafka 4.3, so a partition can move between its brokers and ours, and
`kafka-dump-log --transaction-log-decoder` can print it.
"""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct as Layout
from typing import NamedTuple

from minikafka.engine.coordinator.shard import UnknownType
from minikafka.record.builder import BatchBuilder
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.messages.common import by_topic
from minikafka.wire.schema import Message, Struct, decode, encode
from minikafka.wire.types import array, int8, int16, int32, int64, joined, string

TopicPartition = tuple[str, int]

STATES = (
    "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead",
    "PrepareEpochFence",
)  # fmt: skip
"""By number. The last two are never stored."""

_NUMBER = Layout(">h")


class TransactionLogKey(Message, api_key=0, versions="0"):
    transactional_id: str = string()


class PartitionsSchema(Struct):
    topic: str = string()
    partition_ids: list[int] = array(int32)


class TransactionLogValue(Message, api_key=0, versions="0-1", flexible="1+"):
    producer_id: int = int64()
    producer_epoch: int = int16()
    transaction_timeout_ms: int = int32()
    transaction_status: int = int8()
    transaction_partitions: list[PartitionsSchema] | None = array(PartitionsSchema, nullable="0+")
    transaction_last_update_timestamp_ms: int = int64()
    transaction_start_timestamp_ms: int = int64()
    previous_producer_id: int = int64("1+", tag=0, default=-1, ignorable=True)
    next_producer_id: int = int64("1+", tag=1, default=-1, ignorable=True)
    client_transaction_version: int = int16("1+", tag=2, ignorable=True)


class Transaction(NamedTuple):
    """The state of a transactional id. "Dead" is stored as a tombstone. Times are in ms."""

    transactional_id: str
    producer_id: int
    epoch: int
    timeout_ms: int
    state: str = "Empty"
    partitions: tuple[TopicPartition, ...] = ()
    updated_ms: int = -1
    started_ms: int = -1
    previous_producer_id: int = -1
    next_producer_id: int = -1
    """When the epochs are used up, the producer continues under a new id."""
    version: int = 0
    """The producer's transaction version: 2 if it follows KIP-890."""
    last_epoch: int = -1
    """The epoch with which the producer may repeat an InitProducerId. It is not stored."""


def build_batch(records: Sequence[Transaction], timestamp: int, version: int = 1) -> bytes:
    """Encode records as one batch. Raises ValueError when a string or a number is too large."""
    batch = BatchBuilder()
    for each in records:
        key = _NUMBER.pack(0) + joined(encode(TransactionLogKey(each.transactional_id), 0))
        if each.state == "Dead":
            batch.append(timestamp, key, None)
            continue
        topics = [PartitionsSchema(*topic) for topic in by_topic(each.partitions)]
        value = TransactionLogValue(
            each.producer_id, each.epoch, each.timeout_ms, STATES.index(each.state),
            None if each.state == "Empty" else topics, each.updated_ms, each.started_ms,
            each.previous_producer_id, each.next_producer_id, each.version,
        )  # fmt: skip
        batch.append(timestamp, key, _NUMBER.pack(version) + joined(encode(value, version)))
    return batch.build()


def decode_record(key: bytes | None, value: bytes | None) -> Transaction:
    """Decode a record. Raises UnknownType, or MalformedFrame if it is damaged."""
    if key is None or len(key) < _NUMBER.size:
        raise MalformedFrame(f"key {key!r} has no type")
    if kind := _NUMBER.unpack_from(key)[0]:
        raise UnknownType(kind)
    name = decode(TransactionLogKey, 0, key, _NUMBER.size)
    if value is None:
        return Transaction(name.transactional_id, -1, -1, 0, "Dead")
    version = _NUMBER.unpack_from(value)[0] if len(value) >= _NUMBER.size else -1
    if version not in TransactionLogValue.VERSIONS:
        raise MalformedFrame(f"TransactionLogValue has no version {version}")
    found = decode(TransactionLogValue, version, value, _NUMBER.size)
    if not 0 <= found.transaction_status <= STATES.index("Dead"):
        raise MalformedFrame(f"there is no transaction status {found.transaction_status}")
    topics = found.transaction_partitions or ()
    return Transaction(
        name.transactional_id,
        found.producer_id,
        found.producer_epoch,
        found.transaction_timeout_ms,
        STATES[found.transaction_status],
        tuple((topic.topic, index) for topic in topics for index in topic.partition_ids),
        found.transaction_last_update_timestamp_ms,
        found.transaction_start_timestamp_ms,
        found.previous_producer_id,
        found.next_producer_id,
        found.client_transaction_version,
    )
