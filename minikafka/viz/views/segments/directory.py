"""Reads the segment files in a partition's directory, of minikafka or of Apache Kafka.

    /tmp/kafka/orders-0/                 Directory("/tmp/kafka/orders-0")     a real one
      00000000000000000000.log           Directory("orders-0", broker.files)  on a simulated disk
      00000000000000000000.index
      00000000000000000000.timeindex

Files are opened only for reading, because a broker may be running. The engine's own readers parse
them, and only the parts that a question needs are read.
"""

from __future__ import annotations

import os
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from itertools import islice
from typing import Any, Protocol

from minikafka.engine.disk.system import read_at
from minikafka.engine.log.checkpoint import read_offsets
from minikafka.engine.log.index import NO_TIMESTAMP, OffsetIndex, TimeIndex
from minikafka.engine.log.names import (
    INDEX_SUFFIX,
    LOG_SUFFIX,
    TIME_INDEX_SUFFIX,
    file_name,
    offset_of,
    parse_partition,
)
from minikafka.engine.log.segment import HOP_BYTES, scan_headers
from minikafka.record.batch import HEADER_BYTES, check_crc, read_header
from minikafka.record.errors import BadMagic, RecordError
from minikafka.record.records import Record, decode
from minikafka.viz.views.segments.search import Batch, Damage, Damaged, batch_at

MOST_WRONG_ENTRIES = 1_000
"""If an index ends with more wrong entries than this, its file is read from the beginning."""
MARKERS: dict[bytes | None, bytes] = {b"\0\0\0\0": b"abort", b"\0\0\0\1": b"commit"}
"""The words for the keys of transaction markers."""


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


class _Entries:
    """The entries of an index file, if it exists. A running Kafka pads the file with zeros."""

    def __init__(self, file: ReadableFile | None, entry_bytes: int) -> None:
        self.size_bytes = 0
        if file is None:
            return
        self.read = file.read

        def is_padding(place: int) -> bool:
            return not any(file.read(place, entry_bytes))

        places = range(0, file.size_bytes - entry_bytes + 1, entry_bytes)
        if places:  # the first entry of a time index may be all zeros
            count = bisect_left(places, True, lo=1, key=is_padding)
            self.size_bytes = 0 if count == 1 and is_padding(0) else count * entry_bytes


class Directory:
    """A partition's directory. Raises FileNotFoundError if it does not exist.

    Without `files`, `path` is a real path.
    """

    def __init__(self, path: str | os.PathLike[str], files: ReadableFiles | None = None) -> None:
        if files is None:
            root, path = os.path.split(os.path.abspath(os.path.expanduser(path)))
            files = OnDisk(root)
        self.files = files
        self.path = os.fspath(path).rstrip("/")
        self._parent, _, self.name = self.path.rpartition("/")
        self.partition = parse_partition(self.name)
        self.names = set(files.list(self.path))
        bases = (offset_of(name, LOG_SUFFIX) for name in self.names)
        self.segments = [
            StoredFile(self, base) for base in sorted(it for it in bases if it is not None)
        ]

    def open(self, base: int, suffix: str) -> ReadableFile | None:
        name = file_name(base) + suffix
        return self.files.open(f"{self.path}/{name}") if name in self.names else None

    def has_sibling(self, name: str) -> bool:
        """Whether the broker's log directory, which holds this directory, has a file."""
        return self.files.exists(self._sibling(name))

    def checkpoint(self, name: str) -> int | None:
        """This partition's offset in one of the broker's checkpoint files."""
        files: Any = self.files  # `read_offsets` only reads
        offsets = read_offsets(files, self._sibling(name))
        return offsets.get(self.partition) if self.partition else None

    def _sibling(self, name: str) -> str:
        return f"{self._parent}/{name}" if self._parent else name


class StoredFile:
    """The first `size_bytes` of a segment's .log file, by default all, with its two indexes."""

    def __init__(self, directory: Directory, base: int, size_bytes: int | None = None) -> None:
        log = directory.open(base, LOG_SUFFIX)
        assert log is not None
        self.base = base
        self.size_bytes = log.size_bytes if size_bytes is None else size_bytes
        self._directory = directory
        self._log = log

    @cached_property
    def index(self) -> OffsetIndex:
        return OffsetIndex(self._entries(INDEX_SUFFIX, OffsetIndex.ENTRY.size), self.base)

    @cached_property
    def time_index(self) -> TimeIndex:
        return TimeIndex(self._entries(TIME_INDEX_SUFFIX, TimeIndex.ENTRY.size), self.base)

    def _entries(self, suffix: str, entry_bytes: int) -> Any:
        return _Entries(self._directory.open(self.base, suffix), entry_bytes)

    def entry(self, slot: int) -> tuple[int, int]:
        """The offset and the place of an index entry."""
        relative, place = self.index[slot]
        return self.base + relative, place

    def entry_for(self, offset: int) -> tuple[int, int] | None:
        slot = self.index.slot_of(0, offset - self.base)
        return self.entry(slot) if slot >= 0 else None

    def batches_from(self, place: int) -> Iterator[Batch]:
        with suppress(RecordError):
            for at, header in scan_headers(self._log.read, place, self.size_bytes, HOP_BYTES):
                place = at + header.size_bytes
                yield Batch(header.base_offset, header.next_offset, at, place, header.max_timestamp)
        if place < self.size_bytes:
            edges = [place, self.size_bytes]
            reason = self._why_no_batch(place)
            raise Damaged(Damage(kind="torn", base=self.base, bytes=edges, reason=reason))

    def whole_batches(self, place: int = 0) -> Iterator[Batch]:
        """The batches from a place on, as far as they are whole."""
        with suppress(Damaged):
            yield from self.batches_from(place)

    @cached_property
    def tail_place(self) -> int:
        """The place of the last index entry that is right, or else 0."""
        slots = islice(reversed(range(len(self.index))), MOST_WRONG_ENTRIES)
        batches = (batch_at(self, *self.entry(slot)) for slot in slots)
        return next((batch.place for batch in batches if batch), 0)

    @cached_property
    def last_batch(self) -> Batch | None:
        return max(self.whole_batches(self.tail_place), key=lambda it: it.place, default=None)

    @property
    def newest_ms(self) -> int:
        """The largest timestamp. The time index has it for all batches before the tail."""
        indexed_ms, _ = self.time_index.largest
        unindexed = self.whole_batches(0 if indexed_ms == NO_TIMESTAMP else self.tail_place)
        return max(indexed_ms, max((batch.newest_ms for batch in unindexed), default=indexed_ms))

    def damage_in(self, batch: Batch, reason: str = "") -> Damage | None:
        """The damage of a batch that is invalid for a `reason`, or whose CRC is wrong."""
        if not reason:
            data = self._log.read(batch.place, batch.end_place - batch.place)
            with suppress(RecordError):
                check_crc(data, 0, read_header(data))
                return None
        reason = reason or "the CRC of the batch does not match its bytes"
        edges = [batch.place, batch.end_place]
        return Damage(kind="batch", base=self.base, bytes=edges, reason=reason)

    def records_in(self, batch: Batch) -> list[Record]:
        """A batch's records. A marker's value is its result. Raises `Damaged`."""
        if damage := self.damage_in(batch):
            raise Damaged(damage)
        data = self._log.read(batch.place, batch.end_place - batch.place)
        header = read_header(data)
        try:
            records = decode(data, 0, header, check_crc=False)
        except RecordError as error:
            damage = self.damage_in(batch, str(error))
            assert damage is not None
            raise Damaged(damage) from error
        if header.is_control:
            return [it._replace(key=None, value=MARKERS.get(it.key, b"marker")) for it in records]
        return records

    def _why_no_batch(self, place: int) -> str:
        left = self.size_bytes - place
        if left < HEADER_BYTES:
            return f"a batch header needs {HEADER_BYTES} bytes, but the file has only {left} more"
        try:
            header = read_header(self._log.read(place, HEADER_BYTES))
        except BadMagic:
            return "no batch begins there, because the magic byte is not 2"
        except RecordError:
            return "no batch begins there, because the header is invalid"
        return f"the batch needs {header.size_bytes:,} bytes, but the file has only {left:,} more"
