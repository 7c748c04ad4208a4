"""What recovery would do with a partition's directory. It changes no file.

Batches get the same checks as in engine/log/recovery.py: a batch must be whole, continue the
previous offsets, and match its CRC.

Above a known recovery point, a gap between two valid batches also counts as damage, unless the
topic is compacted. (Apache Kafka never treats a gap as damage.) The files do not say whether a
topic is compacted, so we assume it for internal topics and those in the cleaner's checkpoint.
"""

from __future__ import annotations

from bisect import bisect_right
from operator import attrgetter
from typing import NamedTuple, TypedDict

from minikafka.engine.log.checkpoint import CLEAN_SHUTDOWN, LOG_START_OFFSETS, RECOVERY_POINTS
from minikafka.engine.log.segment import MAX_RELATIVE_OFFSET
from minikafka.viz.views.segments.directory import Directory, StoredFile
from minikafka.viz.views.segments.search import Batch, Damage, Damaged

MOST_CHECKED_BYTES = 8_000_000
"""The newest files are checked in full up to this size. Of the others, only the ends are."""
CLEANED = "cleaner-offset-checkpoint"
COMPACTED = ("__consumer_offsets", "__transaction_state")


class Outcome(TypedDict):
    """What segments.recovery.js draws."""

    wasClosed: bool  # the broker has shut down cleanly
    point: int | None  # the offset up to which the log was flushed, if a checkpoint has it
    base: int  # of the file in which the check begins
    place: int  # at which it begins there
    cut: Damage | None  # where the log is cut
    lostBytes: int
    laterFiles: int  # how many files the cut removes
    isSetAside: bool  # all remaining records are below the log start, so the log starts empty


class _Check(NamedTuple):
    damage: Damage | None  # the first one
    is_torn: bool  # the file does not end with a whole batch


class Recovery:
    """The files that recovery would keep, and the offsets `start` to `end` that they hold."""

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self._files = files = directory.segments
        self._checks: dict[int, _Check] = {}
        self.unchecked: set[int] = set()
        """The files of which only the end was checked, by their base offsets."""
        self._whole = self._within_limit()

        was_closed = directory.has_sibling(CLEAN_SHUTDOWN)
        point = directory.checkpoint(RECOVERY_POINTS)
        self.start = max(files[0].base, directory.checkpoint(LOG_START_OFFSETS) or 0)
        allows_gaps = point is None or was_closed or self._is_compacted()
        self._gapless_from = None if allows_gaps else max(point or 0, self.start)

        first = len(files) - 1 if was_closed else self.number_of(point or 0)
        checks = (self._check(file) for file in files[first:])
        cut = next((it.damage for it in checks if (it.is_torn if was_closed else it.damage)), None)
        self.kept = files
        if cut:
            rest = StoredFile(directory, cut["base"], size_bytes=cut["bytes"][0])
            self.kept = [*files[: self.number_of(rest.base)], rest]
        last = self.kept[-1].last_batch
        end = last.end if last else self.kept[-1].base
        if end < self.start and was_closed:
            self.start = files[0].base  # everything was flushed, so the checkpoint must be wrong
        self.end = max(self.start, end)
        self.outcome = Outcome(
            wasClosed=was_closed,
            point=point,
            base=files[first].base,
            place=files[first].tail_place if was_closed and not cut else 0,
            cut=cut,
            lostBytes=sum(it.size_bytes for it in files) - sum(it.size_bytes for it in self.kept),
            laterFiles=len(files) - len(self.kept),
            isSetAside=end < self.start,
        )

    def number_of(self, offset: int) -> int:
        """The number of the file that would have an offset, from 0."""
        return bisect_right(self._files, offset, lo=1, key=attrgetter("base")) - 1

    def damage_in(self, file: StoredFile) -> Damage | None:
        """A file's first damage, even if recovery would not look there."""
        return self._check(file).damage

    def _is_compacted(self) -> bool:
        topic, _ = self._directory.partition or ("", 0)
        return topic in COMPACTED or self._directory.checkpoint(CLEANED) is not None

    def _within_limit(self) -> set[int]:
        bases, left = set(), MOST_CHECKED_BYTES
        for file in reversed(self._files):
            if file.size_bytes <= left:
                bases.add(file.base)
                left -= file.size_bytes
        return bases

    def _check(self, file: StoredFile) -> _Check:
        if file.base not in self._checks:
            self._checks[file.base] = self._scan(file)
        return self._checks[file.base]

    def _scan(self, file: StoredFile) -> _Check:
        place = 0 if file.base in self._whole else file.tail_place
        if place:
            self.unchecked.add(file.base)
        next_base = next((it.base for it in self._files[self.number_of(file.base) + 1 :]), None)
        expected = next(file.whole_batches(place)).first if place else file.base
        damage = None
        try:
            for batch in file.batches_from(place):
                damage = (
                    damage
                    or file.damage_in(batch, _why_misplaced(batch, file.base, expected, next_base))
                    or self._gap(file, batch.place, expected, batch.first)
                )
                expected = batch.end
        except Damaged as error:
            return _Check(damage or error.damage, is_torn=True)
        gap = self._gap(file, file.size_bytes, expected, next_base or 0)
        return _Check(damage or gap, is_torn=False)

    def _gap(self, file: StoredFile, place: int, expected: int, found: int) -> Damage | None:
        if self._gapless_from is None or found <= max(expected, self._gapless_from):
            return None
        reason = f"offset {expected} is missing, and {found} comes next"
        return Damage(kind="gap", base=file.base, bytes=[place, place], reason=reason)


def _why_misplaced(batch: Batch, base: int, expected: int, next_base: int | None) -> str:
    last = batch.end - 1
    if last - base > MAX_RELATIVE_OFFSET:
        return f"offset {last} is too far from {base} for an index"
    if batch.first < expected:
        return f"the batch has offset {batch.first}, but it needs {expected} or more"
    if next_base is not None and last >= next_base:
        return f"offset {last} belongs to the next file, which begins at {next_base}"
    return ""
