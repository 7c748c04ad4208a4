"""Sparse indexes, which locate an offset or a timestamp without scanning the segment.

      00000000000000004200.log        .index: 8 bytes per entry   .timeindex: 12 bytes
      position  batch                 offset - 4200 → position    timestamp → offset - 4200
           0    4200..4201
        1800    4202..4202
        4700    4203..4210            10 → 4700                   1700000000123 → 10
        6900    4211..4219
        9100    4220..4220            20 → 9100                   1700000000456 → 19

About one batch per 4 KiB (`index.interval.bytes`) gets an entry. A lookup takes the last entry at
or before the target, and scans at most one interval of the log from there. An entry holds the
*last* offset of its batch, so a lookup of any earlier offset in that batch starts at the previous
entry.

A time index entry holds the largest timestamp up to its offset, so a record with an earlier
timestamp adds no entry.

A textbook index lives in memory, and Kafka maps the files into memory. Here entries written since
the segment was opened are kept in two arrays (readers near the end of the log use these), and older
ones stay on disk: a binary search over 10 MB of index takes 20 reads of 8 bytes, about 20 µs. A
broker therefore starts without reading any index, and its memory use does not grow with its data.

Not done: preallocating indexes. Kafka creates the active segment's index files at their full size
of 10 MB and trims them later. Here the files hold only the entries.
"""

from __future__ import annotations

from array import array
from bisect import bisect_right
from struct import Struct

from minikafka.files import File

NO_TIMESTAMP = -1


class SparseIndex:
    """A file of entries with two increasing numbers. The newest entries are also in memory.

    Invariant: the file holds `cold_count` entries, then those of `warm`, in order.
    """

    __slots__ = ("_last", "cold_count", "entry", "file", "warm")

    def __init__(self, file: File, entry: Struct) -> None:
        self.file = file
        self.entry = entry
        self.cold_count = file.size_bytes // entry.size
        self.warm = (array("q"), array("q"))
        self._last: tuple[int, int] | None = None

    def __len__(self) -> int:
        return self.cold_count + len(self.warm[0])

    @property
    def is_whole(self) -> bool:
        """Whether all entries are complete. A crash or a bad disk may leave a partial one."""
        return self.file.size_bytes == len(self) * self.entry.size

    def __getitem__(self, slot: int) -> tuple[int, int]:
        """The entry at `slot`."""
        if slot >= self.cold_count:
            keys, values = self.warm
            return keys[slot - self.cold_count], values[slot - self.cold_count]
        size = self.entry.size
        key, value = self.entry.unpack(self.file.read(slot * size, size))
        return key, value

    @property
    def last(self) -> tuple[int, int] | None:
        """The last entry, or None if there is none."""
        if self._last is None and len(self):
            self._last = self[len(self) - 1]
        return self._last

    def add(self, key: int, value: int) -> None:
        """Append an entry, in memory and in the file."""
        self.file.append(self.entry.pack(key, value))
        self.warm[0].append(key)
        self.warm[1].append(value)
        self._last = (key, value)

    def slot_of(self, column: int, target: int) -> int:
        """The last slot whose `column` (0 key, 1 value) is at most `target`; -1 if none is."""
        warm = self.warm[column]
        if warm and warm[0] <= target:
            return self.cold_count + bisect_right(warm, target) - 1
        low, high = 0, self.cold_count
        while low < high:
            middle = (low + high) // 2
            if self[middle][column] <= target:
                low = middle + 1
            else:
                high = middle
        return low - 1

    def cut(self, count: int) -> None:
        """Keep the first `count` entries."""
        self.file.truncate(count * self.entry.size)
        warm_count = max(0, count - self.cold_count)
        for column in self.warm:
            del column[warm_count:]
        self.cold_count = min(self.cold_count, count)
        self._last = None

    def cool(self) -> None:
        """Free the in-memory entries, because the index is complete."""
        self.cold_count = len(self)
        self.warm = (array("q"), array("q"))


class OffsetIndex(SparseIndex):
    """The `.index` file, which maps offsets to positions in the log file."""

    __slots__ = ("base_offset",)

    ENTRY = Struct(">ii")  # relative offset, position

    def __init__(self, file: File, base_offset: int) -> None:
        super().__init__(file, self.ENTRY)
        self.base_offset = base_offset

    def lookup(self, offset: int) -> tuple[int, int]:
        """The last (offset, position) entry at or before `offset`, or else the segment's start."""
        slot = self.slot_of(0, offset - self.base_offset)
        if slot < 0:
            return self.base_offset, 0
        relative, position = self[slot]
        return self.base_offset + relative, position

    def append(self, offset: int, position: int) -> None:
        """Record that the batch that ends with `offset` begins at `position`."""
        self.add(offset - self.base_offset, position)

    def truncate_to(self, offset: int) -> None:
        """Remove the entries at or above `offset`."""
        self.cut(self.slot_of(0, offset - self.base_offset - 1) + 1)


class TimeIndex(SparseIndex):
    """The `.timeindex` file, which holds the largest timestamp up to each indexed offset."""

    __slots__ = ("base_offset",)

    ENTRY = Struct(">qi")  # timestamp in ms, relative offset

    def __init__(self, file: File, base_offset: int) -> None:
        super().__init__(file, self.ENTRY)
        self.base_offset = base_offset

    @property
    def largest(self) -> tuple[int, int]:
        """The largest indexed timestamp, with its offset; (-1, base offset) if none."""
        if self.last is None:
            return NO_TIMESTAMP, self.base_offset
        timestamp, relative = self.last
        return timestamp, self.base_offset + relative

    def lookup(self, timestamp: int) -> tuple[int, int]:
        """The last entry with at most this timestamp; no record up to its offset is newer."""
        slot = self.slot_of(0, timestamp)
        if slot < 0:
            return NO_TIMESTAMP, self.base_offset
        found, relative = self[slot]
        return found, self.base_offset + relative

    def maybe_append(self, timestamp: int, offset: int) -> None:
        """Add an entry if its timestamp is larger than the last entry's."""
        if timestamp > self.largest[0]:
            self.add(timestamp, offset - self.base_offset)

    def truncate_to(self, offset: int) -> None:
        """Remove the entries at or above `offset`."""
        self.cut(self.slot_of(1, offset - self.base_offset - 1) + 1)
