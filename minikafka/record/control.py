"""Control batches, which brokers write between the records for other brokers and for clients.

A control batch holds one record (KRaft's may hold more) whose key gives its type:

    key    00 00  00 01                version 0, type 1: COMMIT
    value  00 00  00 00 00 05          version 0, coordinator epoch 5

Consumers do not pass them to applications. Each still takes an offset, so the offsets of a
transactional topic have gaps.

Sources: `ControlRecordType`, `EndTransactionMarker`, KIP-98; KIP-595 and KIP-853 for the metadata
quorum's types, whose values are protocol messages (wire/).
"""

from __future__ import annotations

import struct
from enum import IntEnum

from minikafka.record.builder import BatchBuilder
from minikafka.record.errors import BadLength

_KEY = struct.Struct(">hh")
_END_TXN_MARKER = struct.Struct(">hi")


class ControlType(IntEnum):
    """The type of a control record. UNKNOWN stands for newer types, which are ignored."""

    UNKNOWN = -1
    ABORT = 0
    COMMIT = 1
    LEADER_CHANGE = 2
    SNAPSHOT_HEADER = 3
    SNAPSHOT_FOOTER = 4
    KRAFT_VERSION = 5
    KRAFT_VOTERS = 6


def encode_control_key(control_type: ControlType) -> bytes:
    return _KEY.pack(0, control_type)


def decode_control_key(key: bytes | None) -> ControlType:
    """The type of the control record with this key. Raises BadLength if the key is too short.

    For longer keys and later versions, only the first four bytes are read, as in Kafka.
    """
    if key is None or len(key) < _KEY.size:
        raise BadLength(f"control record key {key!r} has fewer than {_KEY.size} bytes")
    number = _KEY.unpack_from(key)[1]
    return ControlType(number) if number in _KNOWN else ControlType.UNKNOWN


_KNOWN = frozenset(ControlType)


def encode_end_txn_marker(
    control_type: ControlType,
    *,
    timestamp: int,
    producer_id: int,
    producer_epoch: int,
    coordinator_epoch: int,
) -> bytes:
    """The batch that ends a transaction: ABORT or COMMIT (KIP-98). `timestamp` is in ms."""
    builder = BatchBuilder(
        producer_id=producer_id, producer_epoch=producer_epoch, transactional=True, control=True
    )
    builder.append(
        timestamp, encode_control_key(control_type), _END_TXN_MARKER.pack(0, coordinator_epoch)
    )
    return builder.build()


def decode_end_txn_marker(value: bytes | None) -> int:
    """The coordinator epoch in a marker's value. Raises BadLength if the value is too short."""
    if value is None or len(value) < _END_TXN_MARKER.size:
        raise BadLength(f"marker {value!r} has fewer than {_END_TXN_MARKER.size} bytes")
    epoch: int = _END_TXN_MARKER.unpack_from(value)[1]
    return epoch
