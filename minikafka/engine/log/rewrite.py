"""Splits a stored batch into records, and rebuilds it from some of them.

    before   Batch(10..13, pid 7)   10 tea=3   11 jam=4   12 tea=5   13 bun=2
    after    Batch(10..13, pid 7)              11 jam=4   12 tea=5

The header keeps its first and last offset, its producer and its sequence numbers, so replicas agree
on batch boundaries, however far each has cleaned. A record stores its offset as a delta from the
batch's base offset, so its bytes can be copied.

The *delete horizon* of a batch is the time after which its tombstones may be removed (KIP-534). The
header has no field for it, so it replaces the base timestamp, and an attribute bit signals this.
Records store their timestamps as deltas from the base timestamp, so they must be re-encoded. See
Kafka's MemoryRecords.filterTo.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct

from minikafka.record.batch import (
    CODEC_MASK,
    HEADER_BYTES,
    LOG_OVERHEAD,
    MAGIC,
    NO_TIMESTAMP,
    BatchHeader,
)
from minikafka.record.compression import DECOMPRESSED_LIMIT_BYTES, compress, decompress
from minikafka.record.crc import crc32c
from minikafka.record.errors import BadCount, BadDelta, BadLength
from minikafka.record.varint import encode_varint, read_varint

DELETE_HORIZON = 1 << 6
NULL = b"\1"  # the length -1
CHUNK_RECORDS = 200

_UP_TO_CRC = Struct(">qiibI")
_AFTER_CRC = Struct(">hiqqqhii")

StoredRecord = tuple[int, int, bytes | None, bool, bytes]
"""Offset, timestamp delta, key, whether it is a tombstone, and the encoded record."""


def delete_horizon(header: BatchHeader) -> int | None:
    """A batch's delete horizon in ms, or None if the cleaner has not set one."""
    return header.base_timestamp if header.attributes & DELETE_HORIZON else None


def body_of(batch: bytes, header: BatchHeader) -> bytes:
    """A batch's encoded records, decompressed. Raises RecordError."""
    body = batch[HEADER_BYTES:]
    if body and header.attributes & CODEC_MASK:
        return decompress(header.compression, body, DECOMPRESSED_LIMIT_BYTES)
    return body


def chunks(body: bytes, header: BatchHeader, record_count: int) -> Iterator[list[StoredRecord]]:
    """The records in short lists, so that the cleaner can pause within a large batch.

    Values and headers are not decoded. Raises CorruptBatch.
    """
    base_offset, last_offset = header.base_offset, header.last_offset
    end, offset = 0, base_offset - 1
    for first in range(0, record_count, CHUNK_RECORDS):
        chunk = []
        try:
            for _ in range(min(CHUNK_RECORDS, record_count - first)):
                start = end
                length, at = _varint(body, start)
                end = at + length
                time_delta, at = _varint(body, at + 1)
                offset_delta, at = _varint(body, at)
                key_bytes, at = _varint(body, at)
                key = None if key_bytes < 0 else body[at : (at := at + key_bytes)]
                if at > end:
                    raise BadLength(f"{header}: a record is shorter than its key")
                if not offset < base_offset + offset_delta <= last_offset:
                    raise BadDelta(f"{header}: a record has offset delta {offset_delta}")
                is_tombstone = body[at : at + 1] == NULL
                offset = base_offset + offset_delta
                chunk.append((offset, time_delta, key, is_tombstone, body[start:end]))
        except IndexError:
            raise BadLength(f"{header}: the data ends inside a record") from None
        yield chunk
    if end != len(body):
        raise BadCount(f"{header} does not contain exactly {record_count} records")


def _varint(data: bytes, at: int) -> tuple[int, int]:
    """`read_varint`, but faster for numbers from 0 to 8191."""
    low = data[at]
    if not low & 0x81:
        return low >> 1, at + 1
    if not low & 1 and (high := data[at + 1]) < 0x80:
        return (low & 0x7F | high << 7) >> 1, at + 2
    return read_varint(data, at)


def shifted(record: bytes, shift_ms: int) -> bytes:
    """The encoded record with `shift_ms` added to its timestamp delta."""
    _, at = _varint(record, 0)
    time_delta, rest = _varint(record, at + 1)
    fields = record[at : at + 1] + encode_varint(_int64(time_delta + shift_ms)) + record[rest:]
    return encode_varint(len(fields)) + fields


def rebuilt(
    header: BatchHeader,
    body: bytes = b"",
    record_count: int = 0,
    max_time_delta: int = 0,
    horizon_ms: int | None = None,
) -> bytes:
    """Rebuild the batch for `header` with the given records (none by default).

    `max_time_delta` is relative to the old base timestamp. With a new `horizon_ms`, the records
    must already be `shifted`.
    """
    attributes, base_ms, max_ms = header.attributes, header.base_timestamp, header.max_timestamp
    if record_count == 0:
        attributes, base_ms = attributes & ~(CODEC_MASK | DELETE_HORIZON), NO_TIMESTAMP
    elif not header.timestamp_type:
        max_ms = _int64(base_ms + max_time_delta)
    if horizon_ms is not None:
        attributes, base_ms = attributes | DELETE_HORIZON, horizon_ms
    if attributes & CODEC_MASK:
        body = compress(header.compression, body)
    producer = header.producer_id, header.producer_epoch, header.base_sequence
    after_crc = _AFTER_CRC.pack(
        attributes, header.last_offset_delta, base_ms, max_ms, *producer, record_count
    )
    length, crc = HEADER_BYTES - LOG_OVERHEAD + len(body), crc32c(body, crc32c(after_crc))
    start = _UP_TO_CRC.pack(header.base_offset, length, header.partition_leader_epoch, MAGIC, crc)
    return start + after_crc + body


def _int64(number: int) -> int:
    """Overflow as a Java long does. A producer may send any timestamp."""
    return (number + (1 << 63)) % (1 << 64) - (1 << 63)
