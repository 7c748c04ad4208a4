"""Encodes batches: each record when it is appended, and the header when the batch is sent."""

from __future__ import annotations

import struct
from array import array
from bisect import bisect_right
from collections.abc import Iterable, Sequence

from minikafka.record import compression as codecs
from minikafka.record.batch import (
    CONTROL,
    HEADER_BYTES,
    LOG_OVERHEAD,
    MAGIC,
    NO_PRODUCER,
    NO_TIMESTAMP,
    TRANSACTIONAL,
    Buffer,
)
from minikafka.record.compression import Compression
from minikafka.record.crc import crc32c
from minikafka.record.errors import BadDelta
from minikafka.record.records import Header, Record
from minikafka.record.varint import VARINTS, encode_varint, varint_size

_AFTER_CRC = struct.Struct(">hiqqqhii")
_UP_TO_CRC = struct.Struct(">qiibI")


def size_upper_bound(key: bytes | None, value: bytes | None, headers: Sequence[Header] = ()) -> int:
    """The largest possible size of a record, uncompressed, anywhere in a batch.

    `AbstractRecords.estimateSizeInBytesUpperBound` without the batch header.
    """
    return FIELDS_BYTES + _size_of(key, value, headers)


FIELDS_BYTES = 21
"""The maximum size of a record's length, attributes, time and offset: 5, 1, 10 and 5 bytes."""
RECORD_OVERHEAD_BYTES = FIELDS_BYTES + 5 + 5 + 1
"""The maximum overhead of a record without headers, including length prefixes and header count."""


NO_TIMES = array("q")


class BatchBuilder:
    """Collects records and builds a batch from them.

        builder = BatchBuilder(Compression.LZ4)
        builder.append(1_700_000_000_000, b"key", b"value")   # 0, its offset delta
        builder.build()                                       # the bytes

    Records are encoded when they are appended, so the size is always known. `build` compresses
    them, and may be called again: a producer sets its id, epoch and base sequence just before it
    sends the batch.
    """

    __slots__ = (
        "_last_timestamp",
        "_times",
        "attributes",
        "base_sequence",
        "base_timestamp",
        "body",
        "compression",
        "count",
        "is_closed",
        "level",
        "max_timestamp",
        "producer_epoch",
        "producer_id",
    )

    def __init__(
        self,
        compression: Compression = Compression.NONE,
        *,
        level: int | None = None,
        producer_id: int = NO_PRODUCER,
        producer_epoch: int = -1,
        base_sequence: int = -1,
        transactional: bool = False,
        control: bool = False,
    ) -> None:
        self.compression = compression
        self.level = level
        self.attributes = (
            compression | (TRANSACTIONAL if transactional else 0) | (CONTROL if control else 0)
        )
        self.producer_id = producer_id
        self.producer_epoch = producer_epoch
        self.base_sequence = base_sequence
        self.count = 0
        self.base_timestamp = self.max_timestamp = NO_TIMESTAMP
        self._last_timestamp: int | None = None
        # Pairs of numbers: the index and the timestamp of each record whose timestamp differs from
        # the one before. Most batches have one timestamp and no such list.
        self._times: array[int] = NO_TIMES
        self.is_closed = False
        """Set by a producer when the batch must not take more records."""
        self.body = bytearray()

    @property
    def estimated_size_bytes(self) -> int:
        """Size of the batch so far, before compression."""
        return HEADER_BYTES + len(self.body)

    def size_of(
        self, timestamp: int, key: bytes | None, value: bytes | None, headers: Sequence[Header] = ()
    ) -> int:
        """How many bytes this record would add, before compression."""
        delta_ms = timestamp - self.base_timestamp if self.count else 0
        size = 1 + _size_of(key, value, headers)
        size += varint_size(delta_ms) + varint_size(self.count)
        return varint_size(size) + size

    def append(
        self,
        timestamp: int,
        key: bytes | None,
        value: bytes | None,
        headers: Sequence[Header] = (),
    ) -> int:
        """Add a record (`timestamp` in ms); returns its offset delta.

        A signal handler may interrupt this (runtime/interrupts.py). If the handler raises, the
        record is added completely or not at all. If it closes the batch or adds another record,
        this one is not added, and the result is -1.
        """
        delta = self.count
        if timestamp != self._last_timestamp:
            self._note_time(timestamp)
        delta_ms = timestamp - self.base_timestamp
        try:
            record = b"".join(
                (
                    b"\0",
                    VARINTS[delta_ms] if delta_ms >= 0 else encode_varint(delta_ms),
                    VARINTS[delta],
                    b"\1" if key is None else VARINTS[len(key)] + key,
                    b"\1" if value is None else VARINTS[len(value)],
                    value or b"",
                    _encode_headers(headers) if headers else b"\0",
                )
            )
            length = VARINTS[len(record)]
        except IndexError:  # a number is too large for the table
            record = self._encode(timestamp, key, value, headers)
            length = encode_varint(len(record))
        # CPython runs handlers only at calls and in loops, so neither may be used from here on.
        if self.is_closed or self.count != delta:
            self._last_timestamp = None
            return -1
        self.body += length
        self.body += record
        self.count = delta + 1
        return delta

    def _note_time(self, timestamp: int) -> None:
        if self.count == 0:
            self.base_timestamp = self.max_timestamp = timestamp
        else:
            if timestamp > self.max_timestamp:
                self.max_timestamp = timestamp
            if not self._times:
                self._times = NO_TIMES[:]
            self._last_timestamp = None  # in case the next line is the last to run
            self._times.extend((self.count, timestamp))
        self._last_timestamp = timestamp

    def timestamp_of(self, index: int) -> int:
        """The timestamp of the record with this offset delta."""
        times = self._times
        changes = bisect_right(range(0, len(times), 2), index, key=times.__getitem__)
        return times[2 * changes - 1] if changes else self.base_timestamp

    def _encode(
        self, timestamp: int, key: bytes | None, value: bytes | None, headers: Sequence[Header]
    ) -> bytes:
        """Encode a record without the varint table, for the rare case of a large number."""
        return b"".join(
            (
                b"\0",
                encode_varint(timestamp - self.base_timestamp),
                encode_varint(self.count),
                _encode_bytes(key),
                _encode_bytes(value),
                _encode_headers(headers),
            )
        )

    def build(self, base_offset: int = 0, leader_epoch: int = -1) -> bytes:
        """The batch as bytes. Raises CodecNotAvailable if the codec's package is missing."""
        records: Buffer = self.body
        if self.compression:  # 0 means no compression
            records = codecs.compress(self.compression, self.body, self.level)
        return self.build_around(records, base_offset, leader_epoch)

    def build_around(self, records: Buffer, base_offset: int = 0, leader_epoch: int = -1) -> bytes:
        """The batch as bytes, with records that are already encoded and compressed."""
        after_crc = _AFTER_CRC.pack(
            self.attributes,
            self.count - 1,
            self.base_timestamp,
            self.max_timestamp,
            self.producer_id,
            self.producer_epoch,
            self.base_sequence,
            self.count,
        )
        crc = crc32c(records, crc32c(after_crc))
        length = HEADER_BYTES - LOG_OVERHEAD + len(records)
        before = _UP_TO_CRC.pack(base_offset, length, leader_epoch, MAGIC, crc)
        return b"".join((before, after_crc, records))


def encode(
    records: Iterable[Record], compression: Compression = Compression.NONE, leader_epoch: int = -1
) -> bytes:
    """Encode these records as one batch. Their offsets must be consecutive.

    For tests, tools and the metadata log. Producers use a BatchBuilder.
    """
    builder = BatchBuilder(compression)
    base_offset = 0
    for record in records:
        if builder.count == 0:
            base_offset = record.offset
        elif record.offset != base_offset + builder.count:
            raise BadDelta(
                f"offset {record.offset} cannot follow {base_offset + builder.count - 1}"
            )
        builder.append(record.timestamp, record.key, record.value, record.headers)
    return builder.build(base_offset, leader_epoch)


def _size_of(key: bytes | None, value: bytes | None, headers: Sequence[Header]) -> int:
    """The size in bytes of the key, value and headers, including their length prefixes."""
    size = len(_encode_headers(headers)) if headers else 1
    for data in (key, value):
        size += 1 if data is None else varint_size(len(data)) + len(data)
    return size


def _encode_bytes(data: bytes | None) -> bytes:
    return b"\1" if data is None else encode_varint(len(data)) + data


def _encode_headers(headers: Sequence[Header]) -> bytes:
    parts = [encode_varint(len(headers))]
    for key, value in headers:
        parts.append(_encode_bytes(key.encode()))
        parts.append(_encode_bytes(value))
    return b"".join(parts)
