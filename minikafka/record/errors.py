"""Exceptions for invalid record batches.

    RecordError
    ├── CorruptBatch             the bytes contradict each other
    │   ├── BadLength            a length is wrong, or data is missing
    │   ├── BadMagic             not format v2
    │   ├── BadCrc               checksum over the bytes after it does not match
    │   ├── BadCount             number of records is not the number in the header
    │   ├── BadDelta             offset deltas that do not fit the header
    │   ├── BadCodec             compression bits that name no codec
    │   └── CorruptRecords       the compressed section does not decompress
    ├── DecompressionTooLarge    it would grow beyond the limit that the caller set
    └── CodecNotAvailable        the codec is fine, its package is not installed

Each message names the values that disagree. For produced batches, the log turns BadCount and
BadDelta into INVALID_RECORD and the others into CORRUPT_MESSAGE, as in Kafka (LogValidator).
"""

from __future__ import annotations


class RecordError(ValueError):
    """Base class of these errors."""


class CorruptBatch(RecordError):
    """The bytes of a batch contradict themselves."""


class BadLength(CorruptBatch):
    """A batch or a record is shorter or longer than it says."""


class BadMagic(CorruptBatch):
    """The batch is not in format v2."""


class BadCrc(CorruptBatch):
    """The checksum does not match the bytes."""


class BadCount(CorruptBatch):
    """The batch has no records, or their number differs from the header's count."""


class BadDelta(CorruptBatch):
    """Offset deltas do not increase, or exceed the header's last offset."""


class BadCodec(CorruptBatch):
    """The compression bits name no codec."""


class CorruptRecords(CorruptBatch):
    """The compressed section is truncated or invalid for its codec."""


class DecompressionTooLarge(RecordError):
    """Decompressed, the section would be larger than the caller allows."""


class CodecNotAvailable(RecordError):
    """The package that provides this codec cannot be imported here."""
