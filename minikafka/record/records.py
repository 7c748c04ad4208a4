"""Decodes the records in a batch for consumers.

All numbers in a record are varints (varint.py), except the attributes:

    length  attributes=0  timestamp delta  offset delta  |key| key  |value| value
    |headers|  then for each header: |key| key  |value| value        (length -1: null)

A record with the key "k" and the value "hello" takes 13 bytes, or 74 with the batch header:

    18 00 00 00 02 6b 0a 68 65 6c 6c 6f 00
    │  │  │  │  │  k  │  h  e  l  l  o  │
    12 │  Δt Δo 1     5                 no headers
       attributes

A consumer spends most of its time here, so there are two decoding paths: record by record, without
function calls in the common case, and column by column for runs of similar records.

Sources: `DefaultRecord`, KIP-98, KIP-82 (headers).
"""

from __future__ import annotations

from array import array
from collections.abc import Callable
from itertools import repeat
from struct import unpack_from
from typing import NamedTuple

from minikafka.record import compression as codecs
from minikafka.record.batch import (
    CODEC_MASK,
    HEADER_BYTES,
    SHORT_RUN,
    BatchHeader,
    Buffer,
    batches,
    check_crc,
    equal_lengths,
)
from minikafka.record.compression import DECOMPRESSED_LIMIT_BYTES
from minikafka.record.errors import BadCount, BadDelta, BadLength
from minikafka.record.varint import VARINTS, read_uvarint, read_varint

Header = tuple[str, bytes | None]


class Record(NamedTuple):
    """One record, with its absolute offset and its timestamp in ms.

    A named tuple, because consumers create millions of records, and tuples are the fastest
    immutable objects that print their field names.
    """

    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: tuple[Header, ...] = ()

    def __str__(self) -> str:
        headers = f" {dict(self.headers)}" if self.headers else ""
        return f"{self.offset} @{self.timestamp} {self.key!r}: {self.value!r}{headers}"


Columns = tuple[
    list[int], list[int], list[bytes | None], list[bytes | None], list[tuple[Header, ...]]
]
"""The fields of all records in a batch, in the order of `Record`."""

# Calling tuple's constructor directly is faster than Record(...).
_new_record: Callable[[type[Record], tuple[object, ...]], Record] = tuple.__new__


def decode(
    buffer: Buffer,
    position: int,
    header: BatchHeader,
    *,
    limit_bytes: int = DECOMPRESSED_LIMIT_BYTES,
    check_crc: bool = True,
) -> list[Record]:
    """The records in a batch, with absolute offsets and timestamps.

    Also handles control batches, whose keys control.py decodes. Raises a subclass of CorruptBatch,
    DecompressionTooLarge above `limit_bytes`, or CodecNotAvailable.
    """
    columns = decode_columns(buffer, position, header, limit_bytes=limit_bytes, check_crc=check_crc)
    return list(map(_new_record, repeat(Record), zip(*columns, strict=True)))


def records_in(buffer: Buffer) -> list[Record]:
    """The records in the whole batches of fetched data, without the markers of transactions."""
    ordinary = ((at, header) for at, header in batches(buffer) if not header.is_control)
    return [record for at, header in ordinary for record in decode(buffer, at, header)]


def decode_columns(
    buffer: Buffer,
    position: int,
    header: BatchHeader,
    *,
    limit_bytes: int = DECOMPRESSED_LIMIT_BYTES,
    check_crc: bool = True,
) -> Columns:
    """Like `decode`, but returns `Columns`, for callers that need no `Record` objects."""
    if check_crc:
        _check_crc(buffer, position, header)
    data = bytes(buffer[position + HEADER_BYTES : position + header.size_bytes])
    if data and header.attributes & CODEC_MASK:  # compaction leaves empty batches
        data = codecs.decompress(header.compression, data, limit_bytes)
    columns: Columns = [], [], [], [], []
    try:
        _decode_records(data, header, columns)
    except IndexError:
        raise BadLength(f"{header}: the data ends inside a record") from None
    return columns


def keys_and_times(data: bytes, header: BatchHeader) -> tuple[bytearray, array[int]]:
    """For each record, return whether it has a key (1 or 0) and its timestamp in ms.

    Brokers use this to check produced records. It skips values and headers, so the result is always
    smaller than the data. Raises BadLength or BadDelta.
    """
    has_key, times = bytearray(), array("q")
    base, at = header.base_timestamp, 0
    try:
        for index in range(header.record_count):
            length, at = read_varint(data, at)
            end = at + length
            time, at = read_varint(data, at + 1)
            delta, at = read_varint(data, at)
            key_bytes, at = read_varint(data, at)
            if length < 0 or at + key_bytes > end:
                raise BadLength(f"{header}: record {index} is shorter than its key")
            if delta != index:
                raise BadDelta(f"{header}: record {index} has offset delta {delta}")
            has_key.append(key_bytes >= 0)
            if header.timestamp_type:
                times.append(header.max_timestamp)
            else:
                times.append((base + time + _HALF) % (2 * _HALF) - _HALF)  # wraps like a Java long
            at = end
    except IndexError:
        raise BadLength(f"{header}: the data ends inside a record") from None
    return has_key, times


_HALF = 1 << 63


_check_crc = check_crc  # `decode` has an argument of that name


def _decode_records(data: bytes, header: BatchHeader, columns: Columns) -> None:
    """Decode record by record. Varints of one or two bytes are decoded inline, without a call.

    `low + (high << 7) - 128` is a two-byte varint that is still zigzag-encoded. An odd number is
    negative, and 1 stands for -1, which means null. A record's length is checked once, at its
    end: a slice beyond the data is too short, but `at` still advances, so the error is detected.
    """
    base_offset, base_timestamp = header.base_offset, header.base_timestamp
    timestamp = header.max_timestamp
    is_create_time = not header.timestamp_type
    offsets, timestamps, keys, values, all_headers = columns
    at = _decode_similar(data, header, columns) if header.record_count >= SHORT_RUN else 0
    first = len(offsets)
    previous = 2 * first - 1
    for index in range(first, header.record_count):
        number = data[at]
        at += 1
        if number > 127:
            if (high := data[at]) < 128:
                number += (high << 7) - 128
                at += 1
            else:
                number, at = read_uvarint(data, at - 1)
        if number & 1:
            raise BadLength(f"{header}: record {index} has a negative length")
        end = at + (number >> 1)
        number = data[at + 1]  # data[at] is the attributes: none are defined
        at += 2
        if number > 127:
            if (high := data[at]) < 128:
                number += (high << 7) - 128
                at += 1
            else:
                number, at = read_uvarint(data, at - 1)
        if is_create_time:
            timestamp = base_timestamp + (number >> 1 ^ -(number & 1))
        delta = data[at]
        at += 1
        if delta > 127:
            if (high := data[at]) < 128:
                delta += (high << 7) - 128
                at += 1
            else:
                delta, at = read_uvarint(data, at - 1)
        if delta & 1 or delta <= previous:
            raise BadDelta(f"{header}: record {index} does not follow the one before it")
        previous = delta
        key = None
        number = data[at]
        at += 1
        if number != 1:
            if number > 127:
                number, at = read_uvarint(data, at - 1)
            if number & 1:
                raise BadLength(f"{header}: the key of record {index} has a negative length")
            key = data[at : (at := at + (number >> 1))]
        value = None
        number = data[at]
        at += 1
        if number != 1:
            if number > 127:
                if (high := data[at]) < 128:
                    number += (high << 7) - 128
                    at += 1
                else:
                    number, at = read_uvarint(data, at - 1)
            if number & 1:
                raise BadLength(f"{header}: the value of record {index} has a negative length")
            value = data[at : (at := at + (number >> 1))]
        headers: tuple[Header, ...] = ()
        if data[at]:
            headers, at = _decode_headers(data, at)
        else:
            at += 1
        if at != end:
            raise BadLength(f"{header}: record {index} ends at byte {at}, but should end at {end}")
        offsets.append(base_offset + (delta >> 1))
        timestamps.append(timestamp)
        keys.append(key)
        values.append(value)
        all_headers.append(headers)
    if at != len(data):
        raise BadCount(
            f"{header} declares {header.record_count} records, but more bytes follow them"
        )
    if previous >> 1 > header.last_offset_delta:
        raise BadDelta(
            f"{header}: last offset delta is {previous >> 1}, not {header.last_offset_delta}"
        )


LONGEST_RUN = 1024
"""The number of records decoded at once. `struct` caches a format for each count."""


def _decode_similar(data: bytes, header: BatchHeader, columns: Columns) -> int:
    """Decode the leading similar records. Returns their end, or 0 if there are too few.

    Many producers send records of the same size, with keys of the same size or none, and without
    headers. Such records differ only in content and in one byte of the timestamp. Their other bytes
    form columns, `step` bytes apart, with known values:

        18 00 │00│ 00 01 0a h e l l o 00
        18 00 │02│ 02 01 0a w o r l d 00      a run ends where the offset delta gets
        18 00 │02│ 04 01 0a a g a i n 00      another byte: at 64, and beyond the table at 8192

    This is twice as fast as decoding one record at a time. All other records, invalid ones
    included, are left to the general path.
    """
    at = 0
    try:
        while header.record_count - len(columns[0]) >= SHORT_RUN:
            end = _decode_run(data, at, header, columns)
            if end == at:
                break
            at = end
    except IndexError, BadLength:
        pass  # the general path reports the error
    return at


def _decode_run(data: bytes, at: int, header: BatchHeader, columns: Columns) -> int:
    """Decode one run of similar records; returns its end, or `at` if there is none."""
    offsets, timestamps, keys, values, headers = columns
    first = len(offsets)
    run, step = equal_lengths(data, at, len(data))
    limit = 64 if first < 64 else min(first + LONGEST_RUN, len(_DELTA_LOW))
    last = min(first + run, header.record_count, limit)
    run, end = last - first, at + (last - first) * step
    # Check from left to right, because each column is valid only if those before it are.
    prefix = 1 if data[at] < 128 else 2
    time, delta = at + prefix + 1, at + prefix + 2
    key = delta + (1 if first < 64 else 2)
    times = data[time:end:step]
    numbers = set(times)  # a small set: a batch's records are created within milliseconds
    if (
        run < SHORT_RUN
        or data[at + prefix - 1] > 127
        or max(numbers) > 127
        or data[delta:end:step] != _DELTA_LOW[first:last]
        or (first >= 64 and data[delta + 1 : end : step] != _DELTA_HIGH[first:last])
        or data[key] > 127
        or (data[key] & 1 and data[key] != 1)
    ):
        return at
    key_bytes = data[key] >> 1
    length = key + 1 + key_bytes  # the position of the value's length
    size, value = data[length], length + 1
    if size > 127:
        size += (data[value] << 7) - 128
        value += 1
    constant = (key, *range(length, value), at + step - 1)
    if (
        data[value - 1] > 127
        or size & 1
        or value + (size >> 1) + 1 != at + step
        or data[at + step - 1]
        or any(data[one:end:step] != data[one : one + 1] * run for one in constant)
    ):
        return at
    # One `struct` call is several times as fast as a slice for each record.
    if data[key] == 1:
        contents = unpack_from(f"{value - at}x{size >> 1}sx" * run, data, at)
        keys.extend(repeat(None, run))
        values.extend(contents)
    else:
        shape = f"{key + 1 - at}x{key_bytes}s{value - length}x{size >> 1}sx"
        contents = unpack_from(shape * run, data, at)
        keys.extend(contents[0::2])
        values.extend(contents[1::2])
    offsets.extend(range(header.base_offset + first, header.base_offset + last))
    if header.timestamp_type:
        timestamps.extend(repeat(header.max_timestamp, run))
    else:
        base = header.base_timestamp
        time_of = {number: base + (number >> 1 ^ -(number & 1)) for number in numbers}
        timestamps.extend(map(time_of.__getitem__, times))
    headers.extend(repeat((), run))
    return end


_DELTA_LOW = bytes(varint[0] for varint in VARINTS)
_DELTA_HIGH = bytes(varint[-1] for varint in VARINTS)


def _decode_headers(data: bytes, at: int) -> tuple[tuple[Header, ...], int]:
    """The headers of one record and the position after them.

    In keys that are not UTF-8, invalid bytes become replacement characters, as in the Java client.
    An error would stop the consumer at this record forever.
    """
    count, at = read_varint(data, at)
    if count < 0:
        raise BadLength(f"a record has {count} headers")
    headers = []
    for _ in range(count):
        length, at = read_varint(data, at)
        key = data[at : at + length]
        size, value_at = read_varint(data, at + length)
        if length < 0 or size < -1:
            raise BadLength(f"a header has key length {length} and value length {size}")
        value = None if size < 0 else data[value_at : value_at + size]
        headers.append((key.decode("utf-8", "replace"), value))
        at = value_at + max(size, 0)
    return tuple(headers), at
