"""Checks batches before they are appended, as Kafka's LogValidator does.

      bytes ──► complete batches? ──► size, checksum, lengths ──► may a client write this?
                                                                        │
                     timestamps, keys, codec of the topic  ◄────────────┘

All batches in an append are checked before the first one is written. Otherwise a failed check could
leave a partial append.

Reading each record would take most of a broker's time, so records are read only for compacted
topics (every record needs a key), for topics that limit the age of records, and if a header has a
timestamp in the future or claims log-append time. A compressed batch from a client is always
decompressed and its records are counted, so that invalid data causes an error for the producer
rather than for consumers. If a topic has its own codec (`compression.type=zstd`), batches in other
codecs are recompressed, which is the most expensive case.

Differs: in an ordinary topic, `message.timestamp.after.max.ms` is checked against the largest
timestamp in a batch's header. Kafka checks each record, and corrects the header.
Not done: checking each field of a produced record. Kafka rejects invalid lengths. Here the fields
after the key are never checked, and in an ordinary topic no fields are.
Differs: Kafka responds with UNKNOWN_SERVER_ERROR if records fail to decompress, and does not limit
their size. Here the errors are CORRUPT_MESSAGE and MESSAGE_TOO_LARGE. Kafka accepts extra bytes
after a gzip member, an lz4 frame or the last snappy block. Here they are refused.
"""

from __future__ import annotations

from array import array
from typing import Any, NoReturn

from minikafka.engine.log.config import UNLIMITED, LogConfig
from minikafka.record.batch import (
    CODEC_MASK,
    CONTROL,
    HEADER_BYTES,
    LOG_APPEND_TIME,
    LOG_OVERHEAD,
    NO_TIMESTAMP,
    BatchHeader,
    check_crc,
    decompressed,
    read_header,
    recompress,
    set_create_time,
    verify,
)
from minikafka.record.compression import DECOMPRESSED_LIMIT_BYTES, Compression, level_of
from minikafka.record.errors import (
    BadCount,
    BadDelta,
    CodecNotAvailable,
    CorruptBatch,
    DecompressionTooLarge,
    RecordError,
)
from minikafka.record.records import keys_and_times
from minikafka.wire.errors import ErrorCode, KafkaError

Batches = list[tuple[int, BatchHeader]]
"""The position and header of each batch in an append."""

CREATE_TIME = "CreateTime"
INSPECTED_ATTRIBUTES = CODEC_MASK | LOG_APPEND_TIME
MIN_LIMIT_BYTES, MAX_EXPANSION = 16 << 20, 100
"""A batch may decompress to this many bytes, or to this many times its size. Without a limit, a few
kilobytes could become 100 MB and delay all other clients.
"""

MAX_RECORD_ERRORS = 10_000
"""The maximum number of invalid records reported per batch."""

INVALID_RECORD = ErrorCode.INVALID_RECORD
INVALID_TIMESTAMP = ErrorCode.INVALID_TIMESTAMP


class NotOneBatch(KafkaError):
    """A client did not send exactly one v2 batch. Kafka checks this before the append."""


class RecordsRefused(KafkaError):
    """Some records in a batch are invalid, so the whole batch is rejected (KIP-467)."""

    def __init__(self, code: ErrorCode, errors: list[tuple[int, str]]) -> None:
        """`errors` holds the index and error message of each invalid record."""
        first = f"; the first is record {errors[0][0]}: {errors[0][1]}" if errors else ""
        super().__init__(code, f"{len(errors)} records are invalid{first}")
        self.record_errors = errors

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.code, self.record_errors)


class AppendRules:
    """The configs that an append needs, precomputed for speed."""

    __slots__ = (
        "config",
        "flush_messages",
        "inspects_records",
        "is_create_time",
        "keeps_codec",
        "max_ahead_ms",
        "max_bytes",
    )  # fmt: skip

    def __init__(self, config: LogConfig) -> None:
        self.config = config
        self.max_bytes = min(config.max_message_bytes, config.roll_bytes)
        self.is_create_time = config.message_timestamp_type == CREATE_TIME
        self.max_ahead_ms = config.message_timestamp_after_max_ms
        self.inspects_records = config.compact or (
            self.is_create_time and config.message_timestamp_before_max_ms != UNLIMITED
        )
        self.keeps_codec = config.compression_type == "producer"
        self.flush_messages = config.flush_messages


def check_append(
    view: memoryview,
    rules: AppendRules,
    now: int,
    from_client: bool,
    date_ahead_ms: int = 0,
) -> Batches:
    """Check the complete batches in `view`, and return them. `now` is in ms. Raises KafkaError.

    A partial batch at the end is ignored, as in Kafka. If the timestamps in a client's batch header
    disagree with the records, the header is corrected in `view`.
    """
    found: Batches = []
    position, end = 0, len(view)
    try:
        while end - position >= HEADER_BYTES:
            header = read_header(view, position)
            size_bytes = header.batch_length + LOG_OVERHEAD
            if position + size_bytes > end:
                break
            if size_bytes > rules.max_bytes:
                refuse_size(size_bytes, rules.config)
            verify(view, position, header)
            if from_client:
                reason = _check_client_batch(header)
                date = now
                is_ahead = rules.is_create_time and header.max_timestamp > now + rules.max_ahead_ms
                if is_ahead and date_ahead_ms:  # it is not from the simulator's clock (dates.py)
                    date += date_ahead_ms
                    is_ahead = header.max_timestamp > date + rules.max_ahead_ms
                if reason or is_ahead or rules.inspects_records:
                    header = _inspect_records(view, position, header, rules, date, is_ahead)
            found.append((position, header))
            position += size_bytes
    except RecordError as error:
        raise KafkaError(code_of(error), str(error)) from error
    if not found or (from_client and len(found) > 1):
        raise NotOneBatch(
            ErrorCode.INVALID_RECORD, f"expected one batch per partition, found {len(found)}"
        )
    return found


def check_copied(view: memoryview) -> Batches:
    """The complete batches in `view`, copied from another replica. A partial batch is ignored.

    The leader has validated them, so only checksums and order are checked. Raises KafkaError
    CORRUPT_MESSAGE.
    """
    found: Batches = []
    position, end, next_offset = 0, len(view), 0
    try:
        while end - position >= HEADER_BYTES:
            header = read_header(view, position)
            if (batch_end := position + header.size_bytes) > end:
                break
            check_crc(view, position, header)
            if header.base_offset < next_offset:
                raise CorruptBatch(f"expected offset {next_offset} or later, found {header}")
            next_offset = header.next_offset
            found.append((position, header))
            position = batch_end
    except RecordError as error:
        raise KafkaError(ErrorCode.CORRUPT_MESSAGE, str(error)) from error
    return found


def code_of(error: RecordError) -> ErrorCode:
    """The protocol's error code for an invalid batch."""
    if isinstance(error, (BadCount, BadDelta)):
        return ErrorCode.INVALID_RECORD
    if isinstance(error, CodecNotAvailable):
        return ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
    if isinstance(error, DecompressionTooLarge):
        return ErrorCode.MESSAGE_TOO_LARGE
    return ErrorCode.CORRUPT_MESSAGE


def refuse_size(size_bytes: int, config: LogConfig) -> NoReturn:
    if size_bytes > config.max_message_bytes:
        code, name, limit = (
            ErrorCode.MESSAGE_TOO_LARGE,
            "max.message.bytes",
            config.max_message_bytes,
        )
    else:
        code, name, limit = ErrorCode.RECORD_LIST_TOO_LARGE, "segment.bytes", config.roll_bytes
    raise KafkaError(code, f"a batch of {size_bytes} bytes exceeds {name} ({limit})")


def _check_client_batch(header: BatchHeader) -> int:
    """Reject a base offset other than 0, a control batch, and a producer id without a sequence.

    Returns the attribute bits that require `_inspect_records`.
    """
    attributes = header.attributes
    if header.base_offset != 0:
        reason = f"base offset {header.base_offset} is invalid; a producer must send 0"
    elif attributes & CONTROL:
        reason = "only brokers write control batches"
    elif header.producer_id >= 0 and header.base_sequence < 0:
        reason = f"producer {header.producer_id} sent no sequence number"
    else:
        return attributes & INSPECTED_ATTRIBUTES
    raise KafkaError(INVALID_RECORD, f"{header}: {reason}")


def _inspect_records(
    view: memoryview,
    position: int,
    header: BatchHeader,
    rules: AppendRules,
    now: int,
    is_ahead: bool,
) -> BatchHeader:
    """Decompress a client's batch, and check each record if necessary.

    Returns the header, which is corrected in `view` if it disagrees with the records.
    """
    claims = header.attributes & LOG_APPEND_TIME != 0
    limit = limit_bytes(header)
    if not (is_ahead or claims or rules.inspects_records):
        if rules.keeps_codec or target_codec(header, rules.config) is None:
            decompressed(view, position, header, limit)
        return header  # otherwise `recompress_batch` checks the records
    has_key, times = keys_and_times(decompressed(view, position, header, limit), header)
    _check_records(has_key, times, claims, rules, now)
    largest = max(NO_TIMESTAMP, max(times))
    if rules.is_create_time and (claims or largest != header.max_timestamp):
        return set_create_time(view, position, header, largest)
    return header


def limit_bytes(header: BatchHeader) -> int:
    """The largest allowed size of a client's batch after decompression."""
    return min(DECOMPRESSED_LIMIT_BYTES, max(MIN_LIMIT_BYTES, MAX_EXPANSION * header.size_bytes))


def _check_records(
    has_key: bytearray, times: array[int], claims: bool, rules: AppendRules, now: int
) -> None:
    """Raises RecordsRefused, listing each record that this topic does not allow and why.

    A compacted topic needs keys. By default, a producer's clock may be an hour ahead. A batch that
    `claims` log-append time has one timestamp for all records. In a topic with CreateTime, that
    timestamp is checked like any other.
    """
    needs_key, is_create_time = rules.config.compact, rules.is_create_time
    earliest = now - rules.config.message_timestamp_before_max_ms
    latest = now + rules.max_ahead_ms
    code = INVALID_RECORD
    errors: list[tuple[int, str]] = []
    for index, (time, is_keyed) in enumerate(zip(times, has_key, strict=True)):
        if len(errors) == MAX_RECORD_ERRORS:
            break
        if needs_key and not is_keyed:
            errors.append((index, "Compacted topic cannot accept message without key"))
        elif is_create_time and time != NO_TIMESTAMP:
            if not earliest <= time <= latest:
                code = INVALID_TIMESTAMP  # one such record determines the batch's error code
                errors.append((index, f"Timestamp {time} is not within [{earliest}, {latest}]"))
        elif claims:
            code = INVALID_TIMESTAMP
            errors.append((index, "Producer should not set timestamp type to LogAppendTime"))
    if errors:
        raise RecordsRefused(code, errors)


def needs_topic_codec(found: Batches, config: LogConfig) -> bool:
    """Whether any of the batches must be recompressed."""
    return any(target_codec(header, config) is not None for _, header in found)


def with_topic_codec(view: memoryview, found: Batches, config: LogConfig) -> memoryview:
    """A copy of the batches, compressed with the topic's codec."""
    copy = bytearray()
    for position, header in found:
        codec = target_codec(header, config)
        if codec is None:
            copy += view[position : position + header.size_bytes]
        else:
            copy += recompress_batch(view, position, header, codec, config)
    return memoryview(copy)


def target_codec(header: BatchHeader, config: LogConfig) -> Compression | None:
    """The codec to recompress this batch with, or None if it can stay as it is."""
    if config.compression_type == "producer" or header.is_control:
        return None
    name = config.compression_type
    target = Compression.NONE if name == "uncompressed" else Compression.by_name(name)
    return None if target is header.compression else target


def recompress_batch(
    view: memoryview, position: int, header: BatchHeader, codec: Compression, config: LogConfig
) -> bytearray:
    """The batch at `position` with the same records, compressed with `codec`."""
    try:
        level, limit = level_of(codec, config), limit_bytes(header)
        return recompress(view, position, header, codec, level, limit_bytes=limit)
    except RecordError as error:
        raise KafkaError(code_of(error), str(error)) from error
