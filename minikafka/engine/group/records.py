"""The records of `__consumer_offsets`, which hold all groups and their committed offsets.

      key    00 01 │ group "g", topic "t", partition 0            type 1: a committed offset
      value  00 04 │ offset 42, leader epoch 3, metadata, time    version 4

      key    00 02 │ group "g"                                    type 2: a group
      value  00 03 │ generation 5, protocol, leader, members      version 3, with their assignments
      value  null                                                 the group is deleted

The topic is compacted: the latest value for each key wins. Formats and versions match
Apache Kafka 4.3, so a partition can move between its brokers and ours, and `kafka-dump-log
--offsets-decoder` can print it.

The records of the newer consumer groups (KIP-848) are in consumer_records.py.

Not done: the records of share groups and streams groups in `__consumer_offsets` (types 10 to 15 and
17 to 23).
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import lru_cache
from struct import Struct as Layout
from typing import Any, NamedTuple

from minikafka.engine.coordinator.shard import UnknownType
from minikafka.engine.group.consumer_records import RECORDS
from minikafka.record.builder import BatchBuilder
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.schema import Message, Struct, decode, encode
from minikafka.wire.types import array, bytes_, int32, int64, joined, string, uuid


class OffsetCommitKey(Message, api_key=1, versions="0"):
    group: str = string()
    topic: str = string()
    partition: int = int32()


class OffsetCommitValue(Message, api_key=1, versions="0-4", flexible="4+"):
    """A committed offset. Times are in ms."""

    offset: int = int64()
    leader_epoch: int = int32("3+", default=-1, ignorable=True)
    metadata: str = string()
    commit_timestamp: int = int64()
    expire_timestamp: int = int64("1", default=-1, ignorable=True)
    topic_id: bytes = uuid("4+", tag=0, ignorable=True)


class GroupMetadataKey(Message, api_key=2, versions="0"):
    group: str = string()


class MemberMetadata(Struct):
    member_id: str = string()
    group_instance_id: str | None = string("3+", nullable="3+", default=None, ignorable=True)
    client_id: str = string()
    client_host: str = string()
    rebalance_timeout: int = int32("1+", default=-1, ignorable=True)
    session_timeout: int = int32()
    subscription: bytes = bytes_()
    assignment: bytes = bytes_()


class GroupMetadataValue(Message, api_key=2, versions="0-4", flexible="4+"):
    """A group generation, with each member's assignment."""

    protocol_type: str = string()
    generation: int = int32()
    protocol: str | None = string(nullable="0+")
    leader: str | None = string(nullable="0+")
    current_state_timestamp: int = int64("2+", default=-1, ignorable=True)
    members: list[MemberMetadata] = array(MemberMetadata)


class GroupRecord(NamedTuple):
    """A key, such as a GroupMetadataKey, and a value. A value of None deletes the key.

    An offset that was committed in a transaction has the `producer_id` of that transaction.
    """

    key: Any
    value: Any
    producer_id: int = -1


_NUMBER = Layout(">h")

_TYPES: dict[int, tuple[type[Message], type[Message], int]] = {
    OffsetCommitKey.API_KEY: (OffsetCommitKey, OffsetCommitValue, 4),
    GroupMetadataKey.API_KEY: (GroupMetadataKey, GroupMetadataValue, 3),
    **{key.API_KEY: (key, value, 0) for key, value in RECORDS},
}
"""Maps each record type to its key class, value class and the value version to write."""


class Transactional(list[GroupRecord]):
    """The records of one batch that belongs to a producer's transaction."""

    def __init__(self, records: Iterable[GroupRecord], producer_id: int, epoch: int) -> None:
        super().__init__(GroupRecord(key, value, producer_id) for key, value, _ in records)
        self.producer_id, self.epoch = producer_id, epoch


def build_batch(records: Sequence[GroupRecord], timestamp: int) -> bytes:
    """Encode records as one batch. Raises ValueError when a string or a number is too large."""
    is_transactional = isinstance(records, Transactional)
    # Apache Kafka writes the base sequence 0 here, not -1.
    batch = BatchBuilder(base_sequence=0, transactional=is_transactional)
    if isinstance(records, Transactional):
        batch.producer_id, batch.producer_epoch = records.producer_id, records.epoch
    for record in records:
        key, value = encode_record(record)
        batch.append(timestamp, key, value)
    return batch.build()


def _encode_key(key: Message) -> bytes:
    return _NUMBER.pack(key.API_KEY) + joined(encode(key, 0))


@lru_cache(maxsize=10_000)
def _offset_key(group: str, topic: str, partition: int) -> bytes:
    """The key of a committed offset. Cached, because groups keep committing the same partitions."""
    return _encode_key(OffsetCommitKey(group, topic, partition))


def encode_record(record: GroupRecord) -> tuple[bytes, bytes | None]:
    """Encode the key and value. Raises ValueError when a string or a number is too large."""
    name, value, _ = record
    if type(name) is OffsetCommitKey:
        key = _offset_key(name.group, name.topic, name.partition)
    else:
        key = _encode_key(name)
    if value is None:
        return key, None
    version = _TYPES[name.API_KEY][2]
    if type(value) is OffsetCommitValue and value.expire_timestamp >= 0:
        version = 1  # the only version with this field
    data: Any = encode(value, version)[0]  # only messages with record batches have more parts
    return key, _NUMBER.pack(version) + data


def decode_record(key: bytes | None, value: bytes | None, producer_id: int = -1) -> GroupRecord:
    """Decode a record. Raises UnknownType, or MalformedFrame if it is damaged."""
    if key is None or len(key) < _NUMBER.size:
        raise MalformedFrame(f"key {key!r} has no type")
    # Old versions of Kafka wrote type 0, which has the same fields as type 1.
    kind = _NUMBER.unpack_from(key)[0] or OffsetCommitKey.API_KEY
    if kind not in _TYPES:
        raise UnknownType(kind)
    key_class, value_class, _ = _TYPES[kind]
    name: Any = decode(key_class, 0, key, _NUMBER.size)
    if value is None:
        return GroupRecord(name, None, producer_id)
    version = _NUMBER.unpack_from(value)[0] if len(value) >= _NUMBER.size else -1
    if version not in value_class.VERSIONS:
        raise MalformedFrame(f"{value_class.__name__} has no version {version}")
    return GroupRecord(name, decode(value_class, version, value, _NUMBER.size), producer_id)
