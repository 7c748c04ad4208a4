"""RecordBatch v2: producers send it, brokers store it and consumers read it, all in one format.

     0  base_offset             int64  ┐ not covered by the CRC: a broker can set
     8  batch_length            int32  │ offset and epoch, and the producer's
    12  partition_leader_epoch  int32  │ checksum stays valid
    16  magic = 2               int8   ┘
    17  crc                     uint32   CRC-32C over everything below
    21  attributes              int16    bits 0-2 codec, 3 log-append time, 4 transactional,
    23  last_offset_delta       int32        5 control, 6 the base timestamp is a delete horizon
    27  base_timestamp          int64    ms; records store deltas from it
    35  max_timestamp           int64    ms; the time of all records when bit 3 is set
    43  producer_id             int64    -1: none
    51  producer_epoch          int16
    53  base_sequence           int32
    57  record_count            int32
    61  records                          compressed as a whole if a codec is set

Decoding every record would take a broker longer than all its other work on a produced batch, so
there are three levels of parsing. `read_header` reads 61 bytes. `verify` also checks the CRC and
counts the records by their lengths (`decompressed` does so for compressed records). `decode`
(records.py) returns the records. A broker uses only the first two.

Sources: KIP-98 (the format), `DefaultRecordBatch`, `DefaultRecord`, `LogValidator`.

Not done: reading the old record formats v0 and v1. Kafka 4 still reads them in old logs, but does
not accept them from producers (KIP-724).
Not done: Kafka's broker decodes each record of a produced batch. minikafka checks only the record
lengths, so a client can store a batch that no consumer can read. Consumers report an error for that
batch, later batches are unaffected, and a ListOffsets timestamp lookup that reads it gets
CORRUPT_MESSAGE.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator

from minikafka.record import compression as codecs
from minikafka.record.compression import DECOMPRESSED_LIMIT_BYTES, Compression
from minikafka.record.crc import crc32c, fast_crc32c
from minikafka.record.errors import (
    BadCodec,
    BadCount,
    BadCrc,
    BadDelta,
    BadLength,
    BadMagic,
)
from minikafka.record.varint import read_uvarint

Buffer = bytes | bytearray | memoryview
LOG_OVERHEAD = 12  # base offset and batch length, which batch_length does not include
HEADER_BYTES = 61
MAGIC = 2

CODEC_MASK = 0b111
LOG_APPEND_TIME = 1 << 3
TRANSACTIONAL = 1 << 4
CONTROL = 1 << 5

NO_PRODUCER = -1
NO_TIMESTAMP = -1

_HEADER = struct.Struct(">qiibIhiqqqhii")
_CRC = struct.Struct(">I")
_PLACE = struct.Struct(">qii")  # base offset, batch length, leader epoch
_ATTRIBUTES = struct.Struct(">h")
_TIMESTAMP = struct.Struct(">q")
_LENGTH = struct.Struct(">i")
_AT_LENGTH = 8
_AT_CRC = 17
_AT_ATTRIBUTES = 21
_AT_MAX_TIMESTAMP = 35

_CODECS = tuple(Compression)
_UNCOMPRESSED = int(Compression.NONE)  # comparing with an enum member is slow


class BatchHeader:
    """The 61 bytes before the records, in order; prints as `Batch(5..8, epoch 2, pid 7)`.

    Immutable by convention. It is not a named tuple, because reading a slot is three times as fast.
    """

    __slots__ = (
        "attributes", "base_offset", "base_sequence", "base_timestamp", "batch_length", "crc",
        "last_offset_delta", "magic", "max_timestamp", "partition_leader_epoch", "producer_epoch",
        "producer_id", "record_count",
    )  # fmt: skip

    base_offset: int
    batch_length: int
    partition_leader_epoch: int
    magic: int
    crc: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    record_count: int

    @property
    def size_bytes(self) -> int:
        """The size of the whole batch, header included."""
        return self.batch_length + LOG_OVERHEAD

    @property
    def last_offset(self) -> int:
        return self.base_offset + self.last_offset_delta

    @property
    def next_offset(self) -> int:
        return self.base_offset + self.last_offset_delta + 1

    @property
    def last_sequence(self) -> int:
        """Sequence number of the last record, or -1. It wraps to 0 after 2**31 - 1."""
        if self.base_sequence < 0:
            return -1
        return (self.base_sequence + self.last_offset_delta) & 0x7FFFFFFF

    @property
    def compression(self) -> Compression:
        """Raises BadCodec if the codec bits are invalid."""
        codec = self.attributes & CODEC_MASK
        if codec >= len(_CODECS):
            raise bad_codec(self)
        return _CODECS[codec]

    @property
    def is_control(self) -> bool:
        return self.attributes & CONTROL != 0

    @property
    def is_transactional(self) -> bool:
        return self.attributes & TRANSACTIONAL != 0

    @property
    def timestamp_type(self) -> int:
        """0 for create time (set by the producer), 1 for log-append time (set by the broker)."""
        return self.attributes >> 3 & 1

    def __repr__(self) -> str:
        words = [f"{self.base_offset}..{self.last_offset}"]
        if self.partition_leader_epoch >= 0:
            words.append(f"epoch {self.partition_leader_epoch}")
        if self.producer_id >= 0:
            words.append(f"pid {self.producer_id}")
        if self.is_transactional:
            words.append("transactional")
        if self.is_control:
            words.append("control")
        return f"Batch({', '.join(words)})"


def bad_codec(header: BatchHeader) -> BadCodec:
    codec = header.attributes & CODEC_MASK
    return BadCodec(f"{header} has compression bits {codec}, expected 0 to {len(_CODECS) - 1}")


def read_header(buffer: Buffer, position: int = 0) -> BatchHeader:
    """The header of the batch at `position`; the records need not be in the buffer.

    Raises BadLength if the buffer or the batch's declared size is under 61 bytes, and BadMagic if
    the format is not v2.
    """
    header = BatchHeader()
    try:
        (
            header.base_offset,
            header.batch_length,
            header.partition_leader_epoch,
            header.magic,
            header.crc,
            header.attributes,
            header.last_offset_delta,
            header.base_timestamp,
            header.max_timestamp,
            header.producer_id,
            header.producer_epoch,
            header.base_sequence,
            header.record_count,
        ) = _HEADER.unpack_from(buffer, position)
    except struct.error:
        raise BadLength(
            f"only {max(0, len(buffer) - position)} bytes remain at {position}, "
            f"but a batch header needs {HEADER_BYTES}"
        ) from None
    if header.magic != MAGIC:
        raise BadMagic(f"magic {header.magic} at byte {position + 16}, expected {MAGIC}")
    if header.batch_length < HEADER_BYTES - LOG_OVERHEAD:
        raise BadLength(
            f"batch_length {header.batch_length} at byte {position + 8} is less than "
            f"the {HEADER_BYTES - LOG_OVERHEAD} bytes of an empty batch"
        )
    return header


def batches(buffer: Buffer) -> Iterator[tuple[int, BatchHeader]]:
    """Yield the position and header of each complete batch.

    A partial batch at the end is ignored, because fetched data may end anywhere. Raises the errors
    of `read_header`.
    """
    position, end = 0, len(buffer)
    while end - position >= HEADER_BYTES:
        header = read_header(buffer, position)
        batch_end = position + header.size_bytes
        if batch_end > end:
            return
        yield position, header
        position = batch_end


def check_crc(buffer: Buffer, position: int, header: BatchHeader) -> None:
    """Raise BadLength if the batch is incomplete, and BadCrc if its checksum is wrong.

    Stored batches get no other checks: compaction may have removed records, so the count and
    the deltas in the header may differ.
    """
    end = position + header.batch_length + LOG_OVERHEAD
    if end > len(buffer):
        raise BadLength(
            f"{header} has {header.size_bytes} bytes, but only {len(buffer) - position} remain"
        )
    view = buffer if type(buffer) is memoryview else memoryview(buffer)
    crc = fast_crc32c(view[position + _AT_ATTRIBUTES : end])
    if crc != header.crc:
        raise BadCrc(f"{header} has CRC {header.crc:#010x}, but the computed CRC is {crc:#010x}")


def verify(buffer: Buffer, position: int, header: BatchHeader) -> None:
    """Check a produced batch without decoding its records.

    Raises BadLength, BadCrc, BadCodec, BadCount or BadDelta. Compressed records are checked by
    `decompressed`.
    """
    check_crc(buffer, position, header)
    count = header.record_count
    if count <= 0:
        raise BadCount(f"{header} has an invalid record count: {count}")
    if header.last_offset_delta != count - 1:
        raise BadDelta(
            f"{header} has {count} records and last offset delta {header.last_offset_delta}"
        )
    codec = header.attributes & CODEC_MASK
    if codec >= len(_CODECS):
        raise bad_codec(header)
    if codec == _UNCOMPRESSED:
        end = position + header.batch_length + LOG_OVERHEAD
        _hop(buffer, position + HEADER_BYTES, end, header)


def _hop(buffer: Buffer, position: int, end: int, header: BatchHeader) -> None:
    """Skip from record to record by their lengths; `record_count` steps must end at `end`.

    A negative length (an odd zigzag) is rejected at the end. It still advances the position, so
    invalid data cannot prolong the loop.
    """
    left = header.record_count
    odd = 0
    if left * LEAST_RECORD_BYTES > end - position:
        raise BadCount(f"{header} claims {left} records, too many for {end - position} bytes")
    try:
        runs = _MAX_RUNS  # limited, because each run scans all remaining bytes
        while left >= SHORT_RUN and runs:
            run, stride = equal_lengths(buffer, position, end)
            odd |= buffer[position]
            run = min(run, left)
            position += run * stride
            left -= run
            runs = runs - 1 if run >= SHORT_RUN else 0
        while left:
            left -= 1
            low = buffer[position]
            odd |= low
            if low < 128:
                position += (low >> 1) + 1
            elif (high := buffer[position + 1]) < 128:
                position += (low >> 1) + (high << 6) - 62  # (low & 127 | high << 7) >> 1, + 2
            else:
                length, position = read_uvarint(buffer, position)
                position += length >> 1
    except IndexError:
        position = -1
    if position != end or odd & 1:
        raise BadCount(
            f"{header} declares {header.record_count} records, but their lengths do not add up"
        )


def decompressed(
    buffer: Buffer,
    position: int,
    header: BatchHeader,
    limit_bytes: int = DECOMPRESSED_LIMIT_BYTES,
) -> bytes:
    """The encoded records in the batch at `position`, decompressed and with lengths checked.

    Raises BadCount, CorruptRecords, DecompressionTooLarge above `limit_bytes`, CodecNotAvailable.
    """
    section = buffer[position + HEADER_BYTES : position + header.size_bytes]
    codecs.check_frame(header.compression, section)
    records = codecs.decompress(header.compression, section, limit_bytes)
    _hop(records, 0, len(records), header)
    return records


LEAST_RECORD_BYTES = 7
"""One byte each for the length, attributes, two deltas, null key, null value and header count."""

SHORT_RUN = 32
_MAX_RUNS = 8


def equal_lengths(buffer: Buffer, position: int, end: int) -> tuple[int, int]:
    """How many records from `position` on have the same length, and the step between them.

    The length prefixes of such records are `step` bytes apart and equal. One slice extracts them,
    and `lstrip` counts them, ten times as fast as a loop. Many batches consist of a few such runs,
    because offset deltas grow by a byte at 64 and at 8192.
    """
    length, body = read_uvarint(buffer, position)
    step = body - position + (length >> 1)
    prefix = bytes(buffer[position:body])
    if buffer[position + step : body + step] != prefix:
        return 1, step
    probe = position + 64 * step
    if probe < end and buffer[probe] != prefix[0]:  # a short run: do not scan the whole batch
        end = probe
    run = end
    for at in range(position, body):
        column = bytes(buffer[at:end:step])
        run = min(run, len(column) - len(column.lstrip(column[:1])))
    return run, step


# -- broker-side updates ---------------------------------------------------------


def stamp(
    buffer: bytearray | memoryview, position: int, header: BatchHeader, offset: int, epoch: int
) -> None:
    """Set the offset and the epoch of the batch at `position`. Its CRC does not cover them.

    `offset` becomes its base offset; `epoch` is the partition leader epoch (KIP-101).
    """
    _PLACE.pack_into(buffer, position, offset, header.batch_length, epoch)


def set_log_append_time(
    buffer: bytearray | memoryview, position: int, header: BatchHeader, timestamp: int
) -> BatchHeader:
    """Set the time of every record in the batch to `timestamp` (ms); returns its new header.

    The CRC must be recomputed, which is the cost of message.timestamp.type=LogAppendTime.
    """
    return _set_times(buffer, position, header, header.attributes | LOG_APPEND_TIME, timestamp)


def set_create_time(
    buffer: bytearray | memoryview, position: int, header: BatchHeader, max_timestamp: int
) -> BatchHeader:
    """Correct a header whose timestamps disagree with its records (see validate.py).

    The records keep the producer's times, and `max_timestamp` is the largest. Returns the header.
    """
    return _set_times(buffer, position, header, header.attributes & ~LOG_APPEND_TIME, max_timestamp)


def _set_times(
    buffer: bytearray | memoryview,
    position: int,
    header: BatchHeader,
    attributes: int,
    timestamp: int,
) -> BatchHeader:
    _ATTRIBUTES.pack_into(buffer, position + _AT_ATTRIBUTES, attributes)
    _TIMESTAMP.pack_into(buffer, position + _AT_MAX_TIMESTAMP, timestamp)
    end = position + header.size_bytes
    crc = crc32c(memoryview(buffer)[position + _AT_ATTRIBUTES : end])
    _CRC.pack_into(buffer, position + _AT_CRC, crc)
    return read_header(buffer, position)


def recompress(
    buffer: Buffer,
    position: int,
    header: BatchHeader,
    codec: Compression,
    level: int | None = None,
    *,
    limit_bytes: int = DECOMPRESSED_LIMIT_BYTES,
) -> bytearray:
    """The batch at `position` recompressed with another codec.

    Records are not decoded, because their encoding does not depend on the codec. Their lengths are
    checked. Raises BadCount, CorruptRecords, DecompressionTooLarge, CodecNotAvailable.
    """
    records = decompressed(buffer, position, header, limit_bytes)
    batch = bytearray(buffer[position : position + HEADER_BYTES])
    batch += codecs.compress(codec, records, level)
    _LENGTH.pack_into(batch, _AT_LENGTH, len(batch) - LOG_OVERHEAD)
    _ATTRIBUTES.pack_into(batch, _AT_ATTRIBUTES, header.attributes & ~CODEC_MASK | codec)
    _CRC.pack_into(batch, _AT_CRC, crc32c(memoryview(batch)[_AT_ATTRIBUTES:]))
    return batch
