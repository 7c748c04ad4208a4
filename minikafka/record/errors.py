"""Exceptions for invalid record batches.

    RecordError
    ├── CorruptBatch             the batch is malformed
    │   ├── BadLength            a length is wrong, or data is missing
    │   ├── BadMagic             not format v2
    │   ├── BadCrc               the checksum does not match
    │   ├── BadCount             the record count does not match the header
    │   ├── BadDelta             offset deltas do not match the header
    │   ├── BadCodec             the codec id is unknown
    │   └── CorruptRecords       the compressed section does not decompress
    ├── DecompressionTooLarge    the output would exceed the caller's limit
    └── CodecNotAvailable        the codec's package is not installed

Each message names the values that disagree. For produced batches, the log turns BadCount and
BadDelta into INVALID_RECORD and the others into CORRUPT_MESSAGE, as in Kafka (LogValidator).
"""

from __future__ import annotations


class RecordError(ValueError):
    """Base class of these errors."""


class CorruptBatch(RecordError):
    """The batch is malformed."""


class BadLength(CorruptBatch):
    """A batch or a record is shorter or longer than its declared length."""


class BadMagic(CorruptBatch):
    """The batch is not in format v2."""


class BadCrc(CorruptBatch):
    """The checksum does not match the bytes."""


class BadCount(CorruptBatch):
    """The batch has no records, or their number differs from the header's count."""


class BadDelta(CorruptBatch):
    """Offset deltas do not increase, or exceed the header's last offset."""


class BadCodec(CorruptBatch):
    """The compression bits specify an unknown codec."""


class CorruptRecords(CorruptBatch):
    """The compressed section is truncated or invalid for its codec."""


class DecompressionTooLarge(RecordError):
    """The decompressed section would exceed the caller's limit."""


class CodecNotAvailable(RecordError):
    """The package that provides this codec cannot be imported here."""
