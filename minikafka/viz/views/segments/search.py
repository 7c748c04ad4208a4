"""Apache Kafka's search for an offset, as in `LogSegment.translateOffset`.

    file names ─► .index ─► batch headers in the .log
    pick          jump      walk

It works on the files of a run (files.py), and on those of a directory (directory.py).
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from operator import attrgetter
from typing import NamedTuple, Protocol, TypedDict


class Batch(NamedTuple):
    """A batch in its file. A *place* is a position in a file, in bytes."""

    first: int  # its first offset
    end: int  # the offset after it
    place: int
    end_place: int
    newest_ms: int = -1  # its largest timestamp, if that is known


class Damage(TypedDict):
    """Bytes of a file that are not a valid batch, or the place at which offsets are missing."""

    kind: str  # "torn" if no whole batch begins there, "batch" for an invalid batch, or "gap"
    base: int  # of the file
    bytes: list[int]  # the places at which it begins and ends
    reason: str


class Damaged(Exception):
    """Raised when a walk reaches bytes at which no whole batch begins."""

    def __init__(self, damage: Damage) -> None:
        super().__init__(damage["reason"])
        self.damage = damage


class Searchable(Protocol):
    """A segment with its offset index."""

    @property
    def base(self) -> int: ...

    def entry_for(self, offset: int) -> tuple[int, int] | None:
        """The offset and the place of the last index entry at or before an offset."""

    def batches_from(self, place: int) -> Iterator[Batch]:
        """The batches from a place on. Raises `Damaged`."""


class Search(TypedDict, total=False):
    """The result of a search: an error, or a walk through the file `base` from byte `start`."""

    error: str  # a Kafka error's name, "NONE" if no record is new enough, or "COMPACTED"
    damage: Damage  # what has ended the walk, or is wrong with the batch that it finds
    base: int
    passed: int  # the file that was picked by its name, if it has no batch that reaches the offset
    start: int
    entry: int | None  # the offset of the index entry for that byte; None without an entry
    wrongEntry: int  # the offset of an entry that does not point to its batch
    first: int  # the offset at that byte
    walked: int  # how many batches it passes
    found: int  # the first offset of the batch that it finds
    end: int  # the offset after that batch
    bytes: list[int]  # the places at which that batch begins and ends
    whyNotDrawn: str  # set if a learner's broker has searched in another way
    # Only in a search by timestamp:
    timestamp: int
    timeEntry: int | None  # the offset that the time index gives; None without a valid entry
    record: list[int]  # the offset and the timestamp of the record that it finds


def find_offset(files: Sequence[Searchable], start: int, end: int, offset: int) -> Search:
    """Find the first batch that reaches an offset, in a log with the offsets `start` to `end`."""
    if not start <= offset <= end:
        return Search(error="OFFSET_OUT_OF_RANGE")
    picked = bisect_right(files, offset, lo=1, key=attrgetter("base")) - 1
    for file in files[picked:] if offset < end else ():
        if search := jump_and_walk(file, offset, lambda batch: batch.end > offset):
            return search if file is files[picked] else search | Search(passed=files[picked].base)
    return Search(error="NONE")


def jump_and_walk(file: Searchable, offset: int, is_goal: Callable[[Batch], bool]) -> Search | None:
    """Walk from the index entry for an offset, or from byte 0 if that entry is missing or wrong."""
    entry = file.entry_for(offset)
    if entry and batch_at(file, *entry):
        indexed, place = entry
        return walk(file, place, indexed, is_goal)
    search = walk(file, 0, None, is_goal)
    return search | Search(wrongEntry=entry[0]) if search and entry else search


def walk(
    file: Searchable, start: int, entry: int | None, is_goal: Callable[[Batch], bool]
) -> Search | None:
    """Walk from the byte `start` to the first batch that `is_goal`. None if the file has none."""
    try:
        for walked, batch in enumerate(file.batches_from(start)):
            if not walked:
                first = batch.first
            if is_goal(batch):
                return Search(
                    base=file.base,
                    start=start,
                    entry=entry,
                    first=first,
                    walked=walked,
                    found=batch.first,
                    end=batch.end,
                    bytes=[batch.place, batch.end_place],
                )
    except Damaged as error:
        return Search(error="CORRUPT_MESSAGE", damage=error.damage)
    return None


def batch_at(file: Searchable, offset: int, place: int) -> Batch | None:
    """The batch to which an index entry points, or None if the entry is wrong."""
    try:
        batch = next(file.batches_from(place), None) if place >= 0 else None
    except Damaged:
        return None
    return batch if batch and batch.first <= offset else None
