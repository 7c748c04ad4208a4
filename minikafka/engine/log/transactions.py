"""The transactions in one log: which are undecided, and which were aborted (KIP-98).

      offset    0    1    2    3      4    5    6       7
                a    b    a    a ✗    b    c    b ✓     c          ✗ abort marker, ✓ commit marker
                                           ↑ last stable offset: c is still open

Aborted records stay in the log. A `read_committed` consumer reads only up to the last stable
offset, and each fetch response lists the aborted transactions in it, so the consumer can skip them.

That list comes from the `.txnindex` files. Each has an entry for every abort marker in its segment:

    version = 0 int16, then int64: producer id, first offset, marker's offset, last stable offset

An index is flushed before each producer snapshot. Later entries are written again from the log
when the producers' state is rebuilt (retries.py). A cleaned segment needs no index, because the
cleaner has removed its aborted records. See TransactionIndex and ProducerStateManager.

A missing or wrong entry would show aborted records as committed, and the format has no checksum.
So `txnindex-checksum-checkpoint` has one for each index, and is written before the recovery points.
At a start, the indexes are rebuilt from the first one that differs, or from the recovery point.

Differs: each `.txnindex` file has a checksum in `txnindex-checksum-checkpoint`, and is rebuilt if
it is damaged. Kafka has no such checksums, and rebuilds one when its segment's `.index` is gone.
Differs: the entries of the `.txnindex` files are also kept in memory, 34 bytes each.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Iterator, Mapping
from struct import Struct
from typing import NamedTuple

from minikafka.engine.log.names import TXN_INDEX_SUFFIX, file_name, offset_of
from minikafka.files import Files
from minikafka.record.crc import crc32c

ENTRY = Struct(">2xqqqq")


class Aborted(NamedTuple):
    """An index entry. All transactions that began before `last_stable_offset` had ended by then."""

    producer_id: int
    first_offset: int
    last_offset: int
    last_stable_offset: int


def entries(data: bytes | bytearray, from_offset: int = 0) -> Iterator[Aborted]:
    """The entries of an index whose markers are at or after this offset."""
    for position in range(_position(data, from_offset), len(data) - ENTRY.size + 1, ENTRY.size):
        yield Aborted(*ENTRY.unpack_from(data, position))


def _position(data: bytes | bytearray, offset: int) -> int:
    """Where the entries for markers at or after `offset` begin."""
    positions = range(0, len(data) - ENTRY.size + 1, ENTRY.size)
    return ENTRY.size * bisect_left(
        positions, offset, key=lambda at: ENTRY.unpack_from(data, at)[2]
    )


class Transactions:
    """See the module docstring."""

    __slots__ = ("_unflushed", "directory", "ended", "files", "indexes", "open")

    def __init__(self, files: Files, directory: str) -> None:
        self.files = files
        self.directory = directory
        self.open: dict[int, int] = {}
        """The first offset of each open transaction, by producer id, oldest first."""
        self.ended: deque[tuple[int, int]] = deque()
        """The first offset and the marker's offset of those whose marker may not be committed."""
        self.indexes: dict[int, bytearray] = {}  # by the segment's base offset, in order
        self._unflushed: dict[int, None] = {}

    def load(self, names: list[str]) -> None:
        """Read the index files among these names."""
        for name in sorted(names):
            if (base_offset := offset_of(name, TXN_INDEX_SUFFIX)) is not None:
                file = self.files.open(self._path(base_offset))
                self.indexes[base_offset] = bytearray(file.read(0, file.size_bytes))
                file.close()

    def checksums(self) -> dict[int, int]:
        """The CRC of each index that has entries, by base offset."""
        return {base_offset: crc32c(data) for base_offset, data in self.indexes.items() if data}

    def changed_since(self, checksums: Mapping[int, int]) -> set[int]:
        """The base offsets of the indexes that do not have these checksums."""
        return {base_offset for base_offset, _ in self.checksums().items() ^ checksums.items()}

    def end(self, producer_id: int, offset: int, is_abort: bool, base_offset: int) -> None:
        """Note the marker at `offset`, in the segment that begins at `base_offset`."""
        first_offset = self.open.pop(producer_id, None)
        if first_offset is not None:
            self.ended.append((first_offset, offset))
            if is_abort:
                stable_offset = next(iter(self.open.values()), offset + 1)
                entry = ENTRY.pack(producer_id, first_offset, offset, stable_offset)
                self.write(base_offset, entry)

    def write(self, base_offset: int, entry: bytes) -> None:
        """Append to an index, which is created if necessary."""
        if base_offset not in self.indexes:
            self.indexes = dict(sorted({**self.indexes, base_offset: bytearray()}.items()))
        self.indexes[base_offset] += entry
        self._unflushed[base_offset] = None
        file = self.files.open(self._path(base_offset))
        file.append(entry)
        file.close()

    def unstable(self, high_watermark: int) -> list[int]:
        """The first offsets of the transactions that have no marker below the high watermark."""
        self.forget_ended(high_watermark)
        return [*self.open.values(), *(first_offset for first_offset, _ in self.ended)]

    def forget_ended(self, high_watermark: int) -> None:
        """Forget the transactions whose markers are committed."""
        while self.ended and self.ended[0][1] < high_watermark:
            self.ended.popleft()

    def aborted(self, start: int, end: int) -> Iterator[Aborted]:
        """The aborted transactions that overlap the offsets from `start` to `end` (exclusive)."""
        for data in self.indexes.values():
            for entry in entries(data, start):
                if entry.first_offset < end:
                    yield entry
                if entry.last_stable_offset >= end:
                    return

    def rewind(self, offset: int, open: dict[int, int]) -> None:
        """Return to the state at `offset`, when these transactions were open."""
        self.open = dict(sorted(open.items(), key=lambda entry: entry[1]))
        self.ended = deque(transaction for transaction in self.ended if transaction[1] < offset)
        for base_offset, data in self.indexes.items():
            size_bytes = _position(data, offset) if base_offset < offset else 0
            if size_bytes < len(data):
                del data[size_bytes:]
                self._unflushed[base_offset] = None
                file = self.files.open(self._path(base_offset))
                file.truncate(size_bytes)
                file.close()

    def flush(self) -> None:
        """Flush the indexes that have changed."""
        unflushed, self._unflushed = self._unflushed, {}
        for base_offset in unflushed:
            file = self.files.open(self._path(base_offset))
            file.flush()
            file.close()

    def release(self, base_offset: int) -> bool:
        """Return whether this segment has an index. If so, the caller removes its file."""
        self._unflushed.pop(base_offset, None)
        return self.indexes.pop(base_offset, None) is not None

    def _path(self, base_offset: int) -> str:
        return f"{self.directory}/{file_name(base_offset)}{TXN_INDEX_SUFFIX}"
