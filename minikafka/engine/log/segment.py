"""One segment: a file of batches, and its two indexes.

    topic-0/00000000000000004200.log         consecutive batches, as sent by producers
            00000000000000004200.index       some offsets → positions    } index.py
            00000000000000004200.timeindex   some timestamps → offsets   }

The name is the base offset: no offset in the segment is smaller. A log is a list of segments, and
only the last one, the active segment, grows. Retention removes whole files from the front, without
reading them.

An index only provides the starting point for a search. Each lookup compares the index entry with
the batch at that position. If they disagree, both indexes are rebuilt and the lookup is retried. A
damaged index therefore delays a reader but causes no error. See Kafka's LogSegment.

Differs: each lookup checks its index entry, and rebuilds a damaged index. Kafka rebuilds an index
only when it opens the log.
Differs: a segment remembers where its newest batch is, and finds that batch without a search. Kafka
asks the index and then walks, for every offset.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from struct import Struct
from typing import NamedTuple

from minikafka.engine.disk.files import Bytes
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.index import NO_TIMESTAMP, OffsetIndex, TimeIndex
from minikafka.engine.log.names import INDEX_SUFFIX, LOG_SUFFIX, TIME_INDEX_SUFFIX
from minikafka.files import File, Files
from minikafka.record.batch import (
    HEADER_BYTES,
    LOG_OVERHEAD,
    MAGIC,
    BatchHeader,
    check_crc,
    read_header,
)
from minikafka.record.crc import crc32c
from minikafka.record.errors import BadDelta, BadLength, CorruptBatch
from minikafka.record.records import Record, decode
from minikafka.ruleset import RuleSet
from minikafka.support.dates import SAME_AS_CLOCK, Calendar
from minikafka.wire.types import Sendable

MAX_POSITION = (1 << 31) - 1
MAX_RELATIVE_OFFSET = (1 << 31) - 1
"""Indexes hold offsets as 32-bit deltas from the base offset."""

MIN_BATCH_LENGTH = HEADER_BYTES - LOG_OVERHEAD

HOP_BYTES = 8192
"""The read size when only headers are needed: two index intervals."""

CHECK_BYTES = 1 << 20
"""The read size when every byte is checked."""

NO_BATCH = (0, -1, 0, 0)

_HOP = Struct(">qi4xb6xi")  # base offset, batch length, magic, last offset delta
ANY_OFFSET = 1 << 63


class BadIndexEntry(CorruptBatch):
    """An index entry does not point to its batch. The log catches this and rebuilds the index."""


class Place(NamedTuple):
    """The location of a batch in its segment."""

    position: int
    base_offset: int
    size_bytes: int


class Scan(NamedTuple):
    """The result of scanning a segment. `damage` is None if all batches are valid."""

    valid_bytes: int
    next_offset: int
    damage: str | None


class FoundTime(NamedTuple):
    """A record found by its timestamp (ms), with the leader epoch of its batch (-1: none)."""

    timestamp: int
    offset: int
    leader_epoch: int


class RollLimits:
    """The segment roll limits, computed once from the topic's config."""

    __slots__ = ("age_ms", "index_bytes", "jitter_ms", "size_bytes", "time_index_bytes")

    def __init__(self, config: LogConfig) -> None:
        self.size_bytes = config.roll_bytes
        self.age_ms = config.roll_ms
        self.jitter_ms = min(config.segment_jitter_ms, config.segment_ms)
        # A larger index has no room for another entry. The time index reserves one more entry for
        # sealing the segment.
        self.index_bytes = config.segment_index_bytes - OffsetIndex.ENTRY.size
        self.time_index_bytes = config.segment_index_bytes - 2 * TimeIndex.ENTRY.size


class Segment:
    """See the module docstring. `created_ms` is when the segment was created or opened.

    `on_rebuilt` is called with the base offset and the reason when the indexes are rebuilt.
    `suffix` is added to the names of all three files (swap.py).
    """

    __slots__ = (
        "_first_timestamp",
        "_largest",
        "_newest",
        "base_offset",
        "bytes_since_entry",
        "created_ms",
        "index_interval_bytes",
        "log",
        "offset_index",
        "on_rebuilt",
        "path",
        "time_index",
    )

    def __init__(
        self,
        files: Files,
        path: str,
        index_interval_bytes: int,
        created_ms: int,
        on_rebuilt: Callable[[int, str], None],
        suffix: str = "",
    ) -> None:
        self.path = path  # without suffix
        self.base_offset = int(path.rpartition("/")[2])
        self.log = files.open(path + LOG_SUFFIX + suffix)
        self.offset_index = OffsetIndex(files.open(path + INDEX_SUFFIX + suffix), self.base_offset)
        self.time_index = TimeIndex(files.open(path + TIME_INDEX_SUFFIX + suffix), self.base_offset)
        self.index_interval_bytes = index_interval_bytes
        self.created_ms = created_ms
        self.on_rebuilt = on_rebuilt
        self.bytes_since_entry = 0
        self._first_timestamp: int | None = None
        # The offsets and location of the last appended batch. Readers at the end of the log request
        # this batch, so no search is needed.
        self._newest = NO_BATCH
        is_empty = self.log.size_bytes == 0
        self._largest = (NO_TIMESTAMP, self.base_offset) if is_empty else None

    def __repr__(self) -> str:
        return f"Segment({self.base_offset}.., {self.size_bytes} bytes)"

    @property
    def size_bytes(self) -> int:
        return self.log.size_bytes

    @property
    def largest(self) -> tuple[int, int]:
        """The largest timestamp (ms) and the last offset of the first batch that has it.

        In a sealed segment, this is the last time index entry. That entry may be missing or
        damaged, so the first call checks it against its batch, and also reads the batches after the
        last offset index entry.
        """
        if self._largest is None:
            self._largest = self._find_largest()
        return self._largest

    def _find_largest(self) -> tuple[int, int]:
        try:
            if self._trusted_time_entry(*self.time_index.largest):
                largest = self.time_index.largest
                for _, header in self._tail():
                    if header.max_timestamp > largest[0]:
                        largest = (header.max_timestamp, header.last_offset)
                return largest
        except BadIndexEntry as error:
            self.rebuild(str(error))
        except CorruptBatch:
            pass  # the log is damaged, so rely on the index
        return self.time_index.largest

    @property
    def first_timestamp(self) -> int:
        """The largest timestamp of the first batch; -1 if it is missing or damaged."""
        if self._first_timestamp is None:
            try:
                first = next(self.headers(), None)
            except CorruptBatch:
                first = None
            if first is None:
                return NO_TIMESTAMP
            self._first_timestamp = first[1].max_timestamp
        return self._first_timestamp

    # --- appending ---------------------------------------------------------------

    def must_roll(
        self,
        rules: RuleSet,
        limits: RollLimits,
        size_bytes: int,
        largest_timestamp: int,
        last_offset: int,
        now: int,
        calendar: Calendar = SAME_AS_CLOCK,
    ) -> bool:
        """Whether this batch requires a new segment. `now` is in ms.

        The rule decides, unless an index could not hold the batch's offset or position. `now` is
        used only if the first batch has no timestamp.
        """
        size = self.log.size_bytes
        # A follower may copy a batch that comes after a large gap.
        if last_offset - self.base_offset > MAX_RELATIVE_OFFSET or size > MAX_POSITION:
            return True
        if size == 0:
            return False
        first = self._first_timestamp
        if first is None:
            first = self.first_timestamp
        age_ms = largest_timestamp - first if first >= 0 else now - self.created_ms
        if calendar.ahead_ms and first >= 0:
            age_ms = calendar.on_clock(largest_timestamp, now) - calendar.on_clock(first, now)
        is_index_full = (
            self.offset_index.file.size_bytes > limits.index_bytes
            or self.time_index.file.size_bytes > limits.time_index_bytes
        )
        segment_ms = limits.age_ms - (limits.jitter_ms and self._jitter_ms(limits))
        return rules.rolls(size, size_bytes, age_ms, is_index_full, limits.size_bytes, segment_ms)

    def _jitter_ms(self, limits: RollLimits) -> int:
        """A fraction of segment.jitter.ms. It differs between segments, but not between runs."""
        return crc32c(self.path.encode()) % (limits.jitter_ms + 1)

    def append(
        self, batch: Bytes, base_offset: int, last_offset: int, largest_timestamp: int
    ) -> bool:
        """Append a batch, and add index entries every `index.interval.bytes`.

        Returns whether an offset index entry was added.
        """
        position = self.log.size_bytes
        if position == 0:
            self._first_timestamp = largest_timestamp
        largest = self._largest or self.largest
        self.log.append(batch)
        self._newest = base_offset, last_offset, position, len(batch)
        if largest_timestamp > largest[0]:
            self._largest = largest = (largest_timestamp, last_offset)
        if self.bytes_since_entry > self.index_interval_bytes:
            self.offset_index.append(last_offset, position)
            self.time_index.maybe_append(*largest)
            self.bytes_since_entry = len(batch)
            return True
        self.bytes_since_entry += len(batch)
        return False

    def seal(self) -> None:
        """Finish the segment: write its largest timestamp as the last time index entry.

        Retention and timestamp lookups read it from there after a restart.
        """
        self.time_index.maybe_append(*self.largest)
        self.offset_index.cool()
        self.time_index.cool()

    # --- reading -----------------------------------------------------------------

    def find(self, offset: int) -> Place | None:
        """The first batch whose last offset is at least `offset`; None if all are smaller.

        Raises CorruptBatch if the search reaches a damaged part of the log file.
        """
        base_offset, last_offset, position, size_bytes = self._newest
        if base_offset <= offset <= last_offset:
            return Place(position, base_offset, size_bytes)
        try:
            return self._hop_to(offset)
        except BadIndexEntry as error:
            self.rebuild(str(error))
            return self._hop_to(offset)

    def _hop_to(self, offset: int) -> Place | None:
        """Find the first batch that reaches `offset`, starting at the nearest index entry."""
        indexed_offset, position = self.offset_index.lookup(offset)
        expected = indexed_offset if position else ANY_OFFSET
        if not 0 <= position <= self.log.size_bytes:
            raise BadIndexEntry(f"offset {indexed_offset} at {position}, outside of {self}")
        unpack, read, end = _HOP.unpack_from, self.log.read, self.log.size_bytes
        while position < end:
            chunk = read(position, HOP_BYTES)
            at, last = 0, len(chunk) - HEADER_BYTES
            while at <= last:
                base_offset, length, magic, last_delta = unpack(chunk, at)
                if base_offset > expected:
                    raise BadIndexEntry(f"{base_offset} at {position}, not {indexed_offset}")
                if length < MIN_BATCH_LENGTH or magic != MAGIC:
                    error_type = BadIndexEntry if expected != ANY_OFFSET else BadLength
                    raise error_type(f"{self}: no batch at {position + at}")
                if base_offset + last_delta >= offset:
                    return Place(position + at, base_offset, length + LOG_OVERHEAD)
                at += length + LOG_OVERHEAD
                expected = ANY_OFFSET
            if at == 0:
                raise BadLength(f"{self}: {len(chunk)} bytes at {position}, no batch")
            position += at
        return None

    def offset_after(self, position: int) -> int | None:
        """An offset above all batches that begin before `position`.

        Returns None near the end, and if the index entry does not match its batch.
        """
        slot = self.offset_index.slot_of(1, position) + 1
        if slot >= len(self.offset_index):
            return None
        relative, indexed = self.offset_index[slot]
        if not position <= indexed <= self.size_bytes - HEADER_BYTES:
            return None
        base_offset, _, _, last_delta = _HOP.unpack(self.log.read(indexed, _HOP.size))
        offset = self.base_offset + relative
        return offset if offset == base_offset + last_delta else None

    def slice(self, position: int, count: int) -> bytes | Sendable:
        """A slice of the log file, for sending."""
        return self.log.slice(position, count)

    def headers(
        self, position: int = 0, chunk_bytes: int = HOP_BYTES
    ) -> Iterator[tuple[int, BatchHeader]]:
        """The batches from `position` to the end of the file: see `scan_headers`."""
        return scan_headers(self.log.read, position, self.log.size_bytes, chunk_bytes)

    def checked(self) -> Iterator[tuple[int, BatchHeader]]:
        """Like `headers`, but reads every byte and verifies each checksum."""
        position, end = 0, self.log.size_bytes
        while position + HEADER_BYTES <= end:
            chunk = self.log.read(position, CHECK_BYTES)
            at = 0
            while at + HEADER_BYTES <= len(chunk):
                header = read_header(chunk, at)
                if position + at + header.size_bytes > end:
                    return
                if at + header.size_bytes > len(chunk):
                    break
                check_crc(chunk, at, header)
                yield position + at, header
                at += header.size_bytes
            if at == 0:  # one batch larger than the chunk
                check_crc(self.log.read(position, header.size_bytes), 0, header)
                yield position, header
                at = header.size_bytes
            position += at

    def records(self, place: Place) -> tuple[BatchHeader, list[Record]]:
        """The batch at `place`, decoded."""
        data = self.log.read(place.position, place.size_bytes)
        header = read_header(data)
        return header, decode(data, 0, header)

    def find_timestamp(self, timestamp: int, from_offset: int) -> FoundTime | None:
        """The first record at or after `from_offset` whose time is at least `timestamp` (ms)."""
        if not self._trusted_time_entry(*self.time_index.lookup(timestamp)):
            return self.find_timestamp(timestamp, from_offset)
        start = self.find(max(self.time_index.lookup(timestamp)[1], from_offset))
        if start is None:
            return None
        for position, header in self.headers(start.position):
            if header.max_timestamp >= timestamp:
                place = Place(position, header.base_offset, header.size_bytes)
                for record in self.records(place)[1]:
                    if record.timestamp >= timestamp and record.offset >= from_offset:
                        return FoundTime(
                            record.timestamp, record.offset, header.partition_leader_epoch
                        )
        return None

    def find_max_timestamp(self) -> FoundTime | None:
        """The first record with the largest timestamp; None if the segment has no records.

        A batch that the cleaner has emptied keeps its timestamp. If that is the largest one, the
        indexes do not help, so all headers are read.
        """
        found = self.find_timestamp(self.largest[0], self.base_offset)
        if found is not None:
            return found
        timestamps = (header.max_timestamp for _, header in self.headers() if header.record_count)
        return self.find_timestamp(max(timestamps, default=NO_TIMESTAMP), self.base_offset)

    def _trusted_time_entry(self, timestamp: int, offset: int) -> bool:
        """Whether a time index entry matches the largest timestamp of the batch at `offset`.

        If not, this rebuilds the indexes.
        """
        if (timestamp, offset) == (NO_TIMESTAMP, self.base_offset):  # there is no entry
            return True
        place = self.find(offset) if offset >= self.base_offset else None
        if place is not None:
            header = read_header(self.log.read(place.position, HEADER_BYTES))
            if header.max_timestamp == timestamp:
                return True
        self.rebuild(f"time index: no batch with timestamp {timestamp} holds offset {offset}")
        return False

    # --- opening and repairing -----------------------------------------------------

    def check_indexes(self) -> None:
        """Rebuild the indexes if their sizes are wrong. A clean start checks nothing else.

        A segment that holds timestamps has at least one time index entry when it is sealed.
        """
        problem = ""
        try:
            if not self.offset_index.is_whole or not self.time_index.is_whole:
                problem = "an index file has an incomplete entry"
            elif len(self.time_index) == 0 and self.first_timestamp >= 0:
                problem = "the time index is empty"
            elif len(self.offset_index) == 0 and self._needs_entry():
                problem = "the offset index is empty"
        except CorruptBatch as error:
            problem = f"an index is empty, and its log file is damaged: {error}"
        if problem:
            self.rebuild(problem)

    def _needs_entry(self) -> bool:
        """Whether the second batch lies far enough into the file to have an index entry."""
        if self.size_bytes <= self.index_interval_bytes:
            return False
        return any(position > self.index_interval_bytes for position, _ in self.headers())

    def load_tail(self) -> int:
        """Scan from the last index entry to the end; returns the next offset.

        Prepares the segment for appends. Raises CorruptBatch when the file does not end with a
        complete batch, or the last entry does not point to one.
        """
        next_offset = self.base_offset
        _, indexed = self.offset_index.last or (0, 0)
        end = indexed
        for at, header in self._tail():
            self._check_order(header, next_offset)
            next_offset = header.next_offset
            end = at + header.size_bytes
        if end != self.size_bytes:
            raise BadLength(f"{self}: {self.size_bytes - end} bytes after the last whole batch")
        self._largest, self._newest = None, NO_BATCH
        self.bytes_since_entry = end - indexed
        return next_offset

    def _tail(self) -> Iterator[tuple[int, BatchHeader]]:
        """The batches from the last index entry on. Raises BadIndexEntry if it is invalid."""
        relative, position = self.offset_index.last or (0, 0)
        if not 0 <= position <= self.size_bytes:
            raise BadIndexEntry(f"offset +{relative} at {position}, outside of {self}")
        batches = self.headers(position)
        if self.offset_index.last is not None:
            try:
                first = next(batches, None)
            except CorruptBatch as error:
                raise BadIndexEntry(f"offset +{relative} at {position}: {error}") from error
            if first is None or first[1].base_offset > self.base_offset + relative:
                raise BadIndexEntry(f"offset +{relative} is not at {position} of {self}")
            yield first
        yield from batches

    def rebuild(self, reason: str) -> Scan:
        """Rebuild the indexes from the headers. The log file does not change."""
        scan = self.reindex(self.headers())
        self.offset_index.file.flush()
        self.time_index.file.flush()
        self.on_rebuilt(self.base_offset, reason)
        return scan

    def reindex(self, batches: Iterable[tuple[int, BatchHeader]]) -> Scan:
        """Rebuild the indexes from these batches, stopping at the first damaged one."""
        self._newest = NO_BATCH
        self.offset_index.cut(0)
        self.time_index.cut(0)
        largest = (NO_TIMESTAMP, self.base_offset)
        valid_bytes = indexed = 0
        next_offset = self.base_offset
        damage = None
        try:
            for position, header in batches:
                self._check_order(header, next_offset)
                if header.max_timestamp > largest[0]:
                    largest = (header.max_timestamp, header.last_offset)
                if position - indexed > self.index_interval_bytes:
                    self.offset_index.append(header.last_offset, position)
                    self.time_index.maybe_append(*largest)
                    indexed = position
                valid_bytes = position + header.size_bytes
                next_offset = header.next_offset
        except CorruptBatch as error:
            damage = str(error)
        if damage is None and valid_bytes < self.size_bytes:
            damage = f"{self.size_bytes - valid_bytes} bytes of an incomplete batch"
        self._largest = largest
        self.bytes_since_entry = valid_bytes - indexed
        self.seal()
        return Scan(valid_bytes, next_offset, damage)

    def _check_order(self, header: BatchHeader, next_offset: int) -> None:
        if header.base_offset < next_offset:
            raise BadDelta(f"{self}: expected offset {next_offset} or later, found {header}")
        if header.last_offset - self.base_offset > MAX_RELATIVE_OFFSET:
            raise BadDelta(f"{header} is too far from the start of {self}")

    def truncate_to(self, offset: int) -> int:
        """Remove the batches that end at or after `offset`. Returns the next offset.

        This flushes the segment, because a truncated record must not reappear after a crash.
        """
        is_emptied = offset <= self.base_offset and self.size_bytes > 0  # it may be unreadable
        place = Place(0, offset, 0) if is_emptied else self.find(offset)
        if place is not None:
            self.offset_index.truncate_to(offset)
            self.time_index.truncate_to(offset)
            self.log.truncate(place.position)
            self._newest = NO_BATCH
            self.flush()
        if self.size_bytes == 0:
            self._first_timestamp = None
        try:
            return self.load_tail()
        except BadIndexEntry as error:
            return self.rebuild(str(error)).next_offset

    @property
    def files(self) -> tuple[File, File, File]:
        return self.log, self.offset_index.file, self.time_index.file

    def flush(self) -> None:
        """Flush all three files to disk (fsync)."""
        for file in self.files:
            file.flush()

    def close(self) -> None:
        """Close the files."""
        for file in self.files:
            file.close()


def scan_headers(
    read: Callable[[int, int], bytes], position: int, end: int, chunk_bytes: int
) -> Iterator[tuple[int, BatchHeader]]:
    """Yield the position and header of each complete batch of a file, from `position` to `end`.

    A partial batch at the end is ignored. Raises CorruptBatch for an invalid header.
    """
    while position + HEADER_BYTES <= end:
        chunk, at = read(position, chunk_bytes), 0
        while at + HEADER_BYTES <= len(chunk):
            header = read_header(chunk, at)
            if position + at + header.size_bytes > end:
                return
            yield position + at, header
            at += header.size_bytes
        if at == 0:  # the file has been truncated meanwhile
            return
        position += at
