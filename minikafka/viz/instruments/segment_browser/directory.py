"""Reads a partition's directory into columns for the segment browser.

    /tmp/kafka/orders-0/                 read("/tmp/kafka/orders-0")       ours or Apache Kafka's
      00000000000000000000.log           read("orders-0", broker.files)    on a simulated disk
      00000000000000000000.index
      00000000000000000000.timeindex     Directory
      00000000000000000024.log             segments   batches, index entries, time entries, damage
      …                                    files      every file with its size and a summary
      leader-epoch-checkpoint              cut        where recovery would cut, and why

Files are opened only for reading, because a broker may be running. Batches get the same checks as
in recovery (log/recovery.py): a batch must be complete, continue the previous offsets, and match
its CRC. Unlike recovery, this reader continues past damage, so that the later headers can be
shown.

Above a known recovery point, a gap between two valid batches also counts as damage, unless the
topic is compacted. (Apache Kafka never treats a gap as damage.) The files do not say whether a
topic is compacted, so we assume it for internal topics and those in the cleaner's checkpoint.

At most `MAX_BATCHES` headers are read: first from the file being searched, then from the newest
files. The picture marks the parts that were not read.

Not done: `.txnindex` files are listed but not read.
"""

from __future__ import annotations

import os
from bisect import bisect_right
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from itertools import accumulate, islice, pairwise
from struct import Struct
from typing import Any, Protocol

from minikafka.engine.disk.system import read_at
from minikafka.engine.log.checkpoint import (
    CLEAN_SHUTDOWN,
    LEADER_EPOCHS,
    LOG_START_OFFSETS,
    PARTITION_METADATA,
    RECOVERY_POINTS,
    read_offsets,
)
from minikafka.engine.log.dump import EpochRow, ProducerRow, Row, dump
from minikafka.engine.log.index import OffsetIndex, TimeIndex
from minikafka.engine.log.names import (
    INDEX_SUFFIX,
    LOG_SUFFIX,
    SNAPSHOT_SUFFIX,
    TIME_INDEX_SUFFIX,
    file_name,
    is_leftover,
    offset_of,
    parse_partition,
)
from minikafka.engine.log.segment import MAX_RELATIVE_OFFSET, scan_headers
from minikafka.record.batch import HEADER_BYTES, BatchHeader, check_crc, read_header
from minikafka.record.errors import BadMagic, RecordError
from minikafka.record.records import decode
from minikafka.wire.anatomy import BATCH_HEADER

MAX_BATCHES = 10_000
MAX_ENTRIES = 300_000
MAX_RECORDS = 5_000
ENTRIES_AT_ONCE = 8_192
CLEANED = "cleaner-offset-checkpoint"
"""This file records how far each partition has been compacted."""
COMPACTED = ("__consumer_offsets", "__transaction_state")
MARKERS: dict[bytes | None, bytes] = {b"\0\0\0\0": b"abort", b"\0\0\0\1": b"commit"}
"""The words that are shown for the keys of transaction markers."""
TRIES = 10
"""A running broker may remove or rename files while we read its directory."""

SMALL_BYTES = 1 << 16
"""A checkpoint or a snapshot that is larger than this is not read."""


class ReadableFile(Protocol):
    """A file that is open for reading."""

    @property
    def size_bytes(self) -> int: ...

    def read(self, position: int, count: int) -> bytes: ...


class ReadableFiles(Protocol):
    """The read-only part of `Files` (disk/files.py)."""

    def open(self, path: str) -> ReadableFile: ...
    def exists(self, path: str) -> bool: ...
    def list(self, path: str = "") -> list[str]: ...
    def read(self, path: str) -> bytes: ...


class OnDisk:
    """Read-only access to a real directory, which another process may own."""

    def __init__(self, root: str) -> None:
        self.root = root

    def open(self, path: str) -> FileOnDisk:
        return FileOnDisk(os.path.join(self.root, path))

    def exists(self, path: str) -> bool:
        return os.path.exists(os.path.join(self.root, path))

    def list(self, path: str = "") -> list[str]:
        return sorted(os.listdir(os.path.join(self.root, path)))

    def read(self, path: str) -> bytes:
        with open(os.path.join(self.root, path), "rb") as file:
            return file.read()


class FileOnDisk:
    """A real file. Each read opens it again, so that it never stays open."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.size_bytes = os.stat(path).st_size

    def read(self, position: int, count: int) -> bytes:
        with open(self.path, "rb", buffering=0) as file:
            return read_at(file.fileno(), count, position)


@dataclass(slots=True)
class Damage:
    """The first invalid byte of a .log file, and the reason.

    `readable` means that valid batches follow the damage.
    """

    position: int
    reason: str
    readable: bool = False


@dataclass(slots=True)
class SegmentFiles:
    """A .log and its two indexes. Sizes are -1 for a file that is missing.

    `batches` covers the bytes from `begin` to `end`. `bad` holds the errors of invalid batches.
    `records` holds the offset, time and key of each decoded record, by batch.
    """

    base_offset: int
    log_bytes: int
    index_bytes: int = -1
    time_index_bytes: int = -1
    entries: list[tuple[int, int]] = field(default_factory=list)
    time_entries: list[tuple[int, int]] = field(default_factory=list)
    has_all_entries: bool = True
    begin: int = 0
    end: int = 0
    batches: list[BatchHeader] = field(default_factory=list)
    bad: dict[int, str] = field(default_factory=dict)
    records: dict[int, list[tuple[int, int, str | None]]] = field(default_factory=dict)
    damage: Damage | None = None

    def position_of(self, offset: int) -> int:
        """The position where a search for `offset` begins, according to the index."""
        slot = bisect_right(self.entries, offset - self.base_offset, key=lambda e: e[0]) - 1
        return self.entries[slot][1] if slot >= 0 else 0

    def offset_of(self, timestamp: int) -> int:
        """Where a search for `timestamp` begins, according to the time index."""
        slot = bisect_right(self.time_entries, timestamp, key=lambda e: e[0]) - 1
        return self.base_offset + (self.time_entries[slot][1] if slot >= 0 else 0)

    def to_json(self) -> dict[str, Any]:
        return {
            "base": self.base_offset,
            "log_bytes": self.log_bytes,
            "index_bytes": self.index_bytes,
            "time_index_bytes": self.time_index_bytes,
            "index": _columns(self.entries),
            "time_index": _columns(self.time_entries),
            "has_all_entries": self.has_all_entries,
            "begin": self.begin,
            "end": self.end,
            "batches": {
                name: [getattr(header, name) for header in self.batches] for name in HEADER_FIELDS
            },
            "bad": self.bad,
            "records": self.records,
            "damage": asdict(self.damage) if self.damage else None,
        }


HEADER_FIELDS = [name for name, _ in BATCH_HEADER if name != "magic"]  # magic is always 2


@dataclass(frozen=True, slots=True)
class ListedFile:
    """A file in the directory. `base_offset` is -1 if it belongs to no segment."""

    name: str
    size_bytes: int
    base_offset: int
    summary: str


@dataclass(frozen=True, slots=True)
class Cut:
    """What recovery would do: truncate this segment at this byte, and remove the later ones."""

    segment: int
    position: int
    lost_bytes: int
    reason: str


@dataclass(frozen=True, slots=True)
class Directory:
    """A partition's files on disk. `recovery_point` is None when no checkpoint has one."""

    name: str
    segments: tuple[SegmentFiles, ...]
    files: tuple[ListedFile, ...]
    log_start_offset: int
    log_end_offset: int
    recovery_point: int | None
    was_closed: bool
    checked_from: int
    """The first segment that recovery checks byte by byte."""
    cut: Cut | None
    is_set_aside: bool
    """All remaining records are below the log start, so recovery starts an empty log."""

    @property
    def size_bytes(self) -> int:
        """The total size of all batches."""
        return sum(segment.log_bytes for segment in self.segments)

    def to_json(self) -> dict[str, Any]:
        return {
            "name": self.name,
            "segments": [segment.to_json() for segment in self.segments],
            "files": [asdict(file) for file in self.files],
            "log_start": self.log_start_offset,
            "log_end": self.log_end_offset,
            "recovery_point": self.recovery_point,
            "was_closed": self.was_closed,
            "checked_from": self.checked_from,
            "cut": asdict(self.cut) if self.cut else None,
            "is_set_aside": self.is_set_aside,
        }


def read(
    path: str | os.PathLike[str],
    files: ReadableFiles | None = None,
    *,
    offset: int | None = None,
    timestamp_ms: int | None = None,
) -> Directory:
    """Read a partition's directory. Raises FileNotFoundError if it does not exist.

    Without `files`, `path` is a real path. Batches near `offset` or `timestamp_ms` are read first.
    """
    if files is None:
        root, path = os.path.split(os.path.abspath(os.path.expanduser(path)))
        files = OnDisk(root)
    path = os.fspath(path).rstrip("/")
    for _ in range(TRIES):
        try:
            return _Reader(files, path, offset, timestamp_ms).directory()
        except FileNotFoundError:
            if not files.exists(path):
                raise
    raise FileNotFoundError(f"the files of {path} are changing too fast to read")


class _Reader:
    """Reads one directory, within the limits on batches, entries and records."""

    def __init__(
        self, files: ReadableFiles, path: str, offset: int | None, timestamp_ms: int | None
    ) -> None:
        self.files = files
        self.path = path
        self.names = files.list(path)
        self.topic = parse_partition(path.rpartition("/")[2])
        self.offset = offset
        self.timestamp_ms = timestamp_ms
        self.batches_left = MAX_BATCHES
        self.entries_left = MAX_ENTRIES
        self.records_left = MAX_RECORDS

    def directory(self) -> Directory:
        found = (offset_of(name, LOG_SUFFIX) for name in self.names)
        bases = sorted(base for base in found if base is not None)
        segments = [self._segment(base) for base in bases]
        start = self._log_start(bases)
        if self.offset is None and self.timestamp_ms is None:
            self.offset = (start + self._end_offset(segments, None)) // 2
        for at in self._in_order(segments):
            end = bases[at + 1] if at + 1 < len(bases) else None
            self._read_segment(segments[at], end)
        point = self._checkpoint(RECOVERY_POINTS).get(self.topic) if self.topic else None
        was_closed = self.files.exists(self._sibling_path(CLEAN_SHUTDOWN))
        checked_from = max(0, bisect_right(bases, point or 0) - 1)
        if was_closed:
            checked_from = max(0, len(bases) - 1)
        floor = None if point is None or self._is_compacted() else max(point, start)
        cut = _cut(segments, checked_from, was_closed, floor)
        end = self._end_offset(segments, cut)
        is_set_aside = bool(bases) and end < start and not was_closed
        if bases and end < start and was_closed:
            start = bases[0]  # everything was flushed, so the checkpoint must be wrong
        return Directory(
            name=self.path.rpartition("/")[2],
            segments=tuple(segments),
            files=tuple(self._listed(name) for name in self.names),
            log_start_offset=start,
            log_end_offset=max(start, end),
            recovery_point=point,
            was_closed=was_closed,
            checked_from=checked_from,
            cut=cut,
            is_set_aside=is_set_aside,
        )

    def _log_start(self, bases: list[int]) -> int:
        stored = self._checkpoint(LOG_START_OFFSETS).get(self.topic, 0) if self.topic else 0
        return max(stored, bases[0] if bases else 0)

    def _is_compacted(self) -> bool:
        topic = self.topic and self.topic[0]
        return topic in COMPACTED or self.topic in self._checkpoint(CLEANED)

    def _in_order(self, segments: list[SegmentFiles]) -> list[int]:
        """The segment being searched first, then the others from newest to oldest."""
        order = list(reversed(range(len(segments))))
        asked = self._asked(segments)
        return order if asked is None else [asked, *(at for at in order if at != asked)]

    def _asked(self, segments: list[SegmentFiles]) -> int | None:
        if self.offset is not None:
            at = bisect_right(segments, self.offset, key=lambda s: s.base_offset) - 1
            return at if at >= 0 else None
        if self.timestamp_ms is not None:
            for at, segment in enumerate(segments):
                last = self._last_time_entry(segment)
                if last is not None and last >= self.timestamp_ms:
                    return at
        return None

    # -- a segment --------------------------------------------------------------------------

    def _segment(self, base: int) -> SegmentFiles:
        log, index, time_index = (
            self._open(base, suffix).size_bytes if self._has(base, suffix) else -1
            for suffix in (LOG_SUFFIX, INDEX_SUFFIX, TIME_INDEX_SUFFIX)
        )
        segment = SegmentFiles(base, log, index, time_index)
        for suffix, entry, column, into in (
            (INDEX_SUFFIX, OffsetIndex.ENTRY, 0, segment.entries),
            (TIME_INDEX_SUFFIX, TimeIndex.ENTRY, 1, segment.time_entries),
        ):
            if self._has(base, suffix):
                into += self._entries(segment, self._open(base, suffix), entry, column)
        return segment

    def _has(self, base: int, suffix: str) -> bool:
        return file_name(base) + suffix in self.names

    def _open(self, base: int, suffix: str) -> ReadableFile:
        return self.files.open(f"{self.path}/{file_name(base)}{suffix}")

    def _last_time_entry(self, segment: SegmentFiles) -> int | None:
        size = TimeIndex.ENTRY.size
        if segment.time_index_bytes < size:
            return None
        at = segment.time_index_bytes // size * size - size
        entry = self._open(segment.base_offset, TIME_INDEX_SUFFIX).read(at, size)
        return int(TimeIndex.ENTRY.unpack(entry)[0])

    def _read_segment(self, segment: SegmentFiles, end: int | None) -> None:
        log = self._open(segment.base_offset, LOG_SUFFIX)
        begin = 0 if self._fits(segment, log) else self._start(segment)
        self._read_batches(segment, log, begin, end)
        self._read_records(segment, log)

    def _fits(self, segment: SegmentFiles, log: ReadableFile) -> bool:
        """Whether all batches in a segment can be read, or all up to the first damage."""
        found = islice(_headers(log, 0, segment.log_bytes), self.batches_left)
        sizes = [header.size_bytes for _, header in found]
        return len(sizes) < self.batches_left or sum(sizes) >= segment.log_bytes

    def _start(self, segment: SegmentFiles) -> int:
        """The position at which the search starts to read."""
        offset = self.offset
        if offset is None and self.timestamp_ms is not None:
            offset = segment.offset_of(self.timestamp_ms)
        if offset is None:
            return 0
        position = segment.position_of(offset)
        log = self._open(segment.base_offset, LOG_SUFFIX)
        return position if _is_entry_of(log, segment.log_bytes, offset, position) else 0

    def _entries(
        self, segment: SegmentFiles, file: ReadableFile, entry: Struct, relative: int
    ) -> list[tuple[int, int]]:
        """The entries in an index. A running Kafka pads its index files with zeros."""
        found: list[tuple[int, int]] = []
        count = file.size_bytes // entry.size
        for first in range(0, count, ENTRIES_AT_ONCE):
            data = file.read(first * entry.size, ENTRIES_AT_ONCE * entry.size)
            for one, two in entry.iter_unpack(data[: len(data) // entry.size * entry.size]):
                if found and (one, two)[relative] == 0:
                    return found
                if self.entries_left == 0:
                    segment.has_all_entries = False
                    return found
                self.entries_left -= 1
                found.append((one, two))
        return [] if found == [(0, 0)] and count > 1 else found

    def _read_batches(
        self, segment: SegmentFiles, log: ReadableFile, begin: int, end: int | None
    ) -> None:
        """Read and check the batches from `begin` on. `end` is the next segment's base."""
        segment.begin = segment.end = begin
        following = segment.base_offset
        for position, header in islice(_headers(log, begin, segment.log_bytes), self.batches_left):
            reason = _misplaced(header, segment.base_offset, following, end)
            reason = reason or _wrong_crc(log.read(position, header.size_bytes), header)
            if reason:
                self._damaged(segment, position, reason)
                segment.bad[len(segment.batches)] = reason
            else:
                following = header.next_offset
                if segment.damage:
                    segment.damage.readable = True
            self.batches_left -= 1
            segment.batches.append(header)
            segment.end = position + header.size_bytes
        if self.batches_left and segment.end < segment.log_bytes:
            self._damaged(segment, segment.end, _why_no_batch(log, segment.end, segment.log_bytes))

    def _damaged(self, segment: SegmentFiles, position: int, reason: str) -> None:
        if segment.damage is None:
            segment.damage = Damage(position, reason)

    def _read_records(self, segment: SegmentFiles, log: ReadableFile) -> None:
        """Decode records up to the limit, beginning with the batch where the search starts."""
        positions = [*accumulate((h.size_bytes for h in segment.batches), initial=segment.begin)]
        first = bisect_right(positions, self._start(segment)) - 1
        count = len(segment.batches)
        for at in (*range(first, count), *range(min(first, count))):
            header, position = segment.batches[at], positions[at]
            if 0 < header.record_count <= self.records_left and at not in segment.bad:
                data = log.read(position, header.size_bytes)
                try:
                    records = decode(data, 0, header, check_crc=False)
                except RecordError as error:
                    segment.bad[at] = str(error)
                else:
                    self.records_left -= len(records)
                    names = MARKERS if header.is_control else {}
                    segment.records[at] = [
                        (r.offset, r.timestamp, _text(names.get(r.key, r.key))) for r in records
                    ]

    def _end_offset(self, segments: list[SegmentFiles], cut: Cut | None) -> int:
        """The log end offset after recovery, even if the last batches were not read."""
        if not segments:
            return 0
        segment = segments[cut.segment if cut else -1]
        limit = cut.position if cut else segment.log_bytes
        log = self._open(segment.base_offset, LOG_SUFFIX)
        offset, position = segment.base_offset, 0
        if segment.entries and segment.has_all_entries:
            relative, at = segment.entries[-1]
            position = at if _is_entry_of(log, limit, offset + relative, at) else 0
        for _, header in _headers(log, position, limit):
            offset = header.next_offset
        return offset

    # -- the other files ----------------------------------------------------------------------

    def _sibling_path(self, name: str) -> str:
        """The path of a file in the partition's parent directory."""
        above = self.path.rpartition("/")[0]
        return f"{above}/{name}" if above else name

    def _checkpoint(self, name: str) -> dict[tuple[str, int], int]:
        return read_offsets(self.files, self._sibling_path(name))  # type: ignore[arg-type]  # only reads

    def _listed(self, name: str) -> ListedFile:
        file = self.files.open(f"{self.path}/{name}")
        suffixes = (LOG_SUFFIX, INDEX_SUFFIX, TIME_INDEX_SUFFIX, SNAPSHOT_SUFFIX, ".txnindex")
        bases = [offset_of(name, suffix) for suffix in suffixes]
        base = next((each for each in bases if each is not None), -1)
        return ListedFile(name, file.size_bytes, base, self._summary(name, file.size_bytes))

    def _summary(self, name: str, size_bytes: int) -> str:
        """Describe the content of a small file, or the origin of a leftover file."""
        if is_leftover(name):
            return "left over; the next start removes it"
        if ".cut-from-" in name:
            return "cut off by recovery, kept for inspection"
        if name.endswith(".swap"):
            return "from an unfinished compaction"
        if size_bytes > SMALL_BYTES:
            return ""
        if name == PARTITION_METADATA:
            lines = self._content(name).decode(errors="replace").splitlines()
            return next((line for line in lines if "id" in line), "")
        if name == LEADER_EPOCHS or name.endswith(SNAPSHOT_SUFFIX):
            rows = [_describe_row(row) for row in dump(name, self._content(name))]
            more = f", and {len(rows) - 2} more" if len(rows) > 2 else ""
            return (", ".join(rows[:2]) or "nothing") + more
        return ""

    def _content(self, name: str) -> bytes:
        return self.files.read(f"{self.path}/{name}")


# -- helpers ------------------------------------------------------------------------------


def _headers(log: ReadableFile, position: int, end: int) -> Iterator[tuple[int, BatchHeader]]:
    """The log's own scan, which here stops at an invalid header."""
    with suppress(RecordError):
        yield from scan_headers(log.read, position, end, HEADER_BYTES)


def _why_no_batch(log: ReadableFile, position: int, size: int) -> str:
    """Explain why the scan has stopped at `position`."""
    left = size - position
    if left < HEADER_BYTES:
        return f"{left} bytes are left, but a batch header needs {HEADER_BYTES}"
    head = log.read(position, HEADER_BYTES)
    try:
        header = read_header(head)
    except BadMagic:
        return f"no batch begins here: the magic byte is {head[16]}, not 2"
    except RecordError:
        length = int.from_bytes(head[8:12], "big", signed=True)
        return f"no batch begins here: its length would be {length}"
    return f"the header says {header.size_bytes} bytes, but {left} are left"


def _misplaced(header: BatchHeader, base: int, following: int, end: int | None) -> str:
    if header.last_offset - base > MAX_RELATIVE_OFFSET:
        return f"offset {header.last_offset} is too far from {base} for an index"
    if header.base_offset < following:
        return f"offset {header.base_offset} where {following} or more is expected"
    if end is not None and header.next_offset > end:
        return f"offset {header.last_offset} belongs to the next file, which begins at {end}"
    return ""


def _wrong_crc(data: bytes, header: BatchHeader) -> str:
    try:
        check_crc(data, 0, header)
    except RecordError:
        return "its CRC does not match its bytes"
    return ""


def _is_entry_of(log: ReadableFile, limit: int, offset: int, position: int) -> bool:
    """Whether an index entry points to the batch that may hold `offset`, or to an earlier one."""
    first = next(_headers(log, position, limit), None) if position >= 0 else None
    return first is not None and first[1].base_offset <= offset


def _cut(
    segments: list[SegmentFiles], first: int, was_closed: bool, floor: int | None
) -> Cut | None:
    """Where recovery would truncate. After a clean stop, it checks only the end of the last file.
    After a crash, a gap above the offset `floor` also counts as damage."""
    for at in range(first, len(segments)):
        segment, damage = segments[at], segments[at].damage
        if was_closed and segment.end == segment.log_bytes:
            continue
        if floor is not None and not was_closed:
            end = segments[at + 1].base_offset if at + 1 < len(segments) else None
            gap = _gap(segment, end, floor)
            damage = min(filter(None, (damage, gap)), key=lambda d: d.position, default=None)
        if damage:
            later = sum(each.log_bytes for each in segments[at + 1 :])
            lost = segment.log_bytes - damage.position + later
            return Cut(at, damage.position, lost, damage.reason)
    return None


def _gap(segment: SegmentFiles, end: int | None, floor: int) -> Damage | None:
    """Where records are missing above `floor`; `end` is the next segment's base."""
    if segment.begin > 0:
        return None
    position, following = 0, segment.base_offset
    for header in segment.batches:
        if following < header.base_offset > floor:
            return Damage(position, f"offset {following} is missing; {header.base_offset} is next")
        position, following = position + header.size_bytes, header.next_offset
    if position == segment.log_bytes and end is not None and following < end > floor:
        return Damage(position, f"offset {following} is missing; the next segment begins at {end}")
    return None


def _describe_row(row: Row) -> str:
    match row:
        case EpochRow(epoch, start_offset):
            return f"epoch {epoch} from {start_offset}"
        case ProducerRow(producer_id, last_sequence=last) if last is not None:
            return f"producer {producer_id} up to sequence {last}"
        case ProducerRow(producer_id):
            return f"producer {producer_id}"
    return str(row)


def _columns(entries: list[tuple[int, int]]) -> list[list[int]]:
    """Both columns, delta-encoded to save space: an index may have 250,000 entries."""
    return [list(_differences(entry[column] for entry in entries)) for column in (0, 1)]


def _differences(values: Iterator[int]) -> Iterator[int]:
    for before, value in pairwise([0, *values]):
        yield value - before


def _text(key: bytes | None) -> str | None:
    return None if key is None else key.decode(errors="backslashreplace")[:24]
