"""The `Scene` of a partition's directory: its files as they are, with a search or a recovery."""

from __future__ import annotations

from contextlib import suppress
from itertools import islice, pairwise

from minikafka.engine.log.index import NO_TIMESTAMP
from minikafka.viz.kit.run import Missing, counted, first_few, texts_of
from minikafka.viz.views.segments.directory import Directory, StoredFile
from minikafka.viz.views.segments.files import (
    MOST_BOXES,
    MOST_ENTRIES,
    MOST_FILES,
    MOST_VALUES,
    File,
    Step,
    sample,
)
from minikafka.viz.views.segments.recovery import Recovery
from minikafka.viz.views.segments.search import (
    Batch,
    Damage,
    Damaged,
    Search,
    batch_at,
    find_offset,
    jump_and_walk,
)


class StoredLog:
    """The log in a directory. Searches see only what recovery would keep.

    Raises `Missing` if the directory has no segment.
    """

    def __init__(self, directory: Directory) -> None:
        if not directory.segments:
            raise Missing(
                f"{directory.name} has no .log file. Choose a partition’s directory, "
                "whose name is like orders-0."
            )
        self.files = directory.segments
        self.recovery = Recovery(directory)

    def find_offset(self, offset: int) -> Search:
        recovery = self.recovery
        search = find_offset(recovery.kept, recovery.start, recovery.end, offset)
        if "found" in search:
            batch = Batch(search["found"], search["end"], *search["bytes"])
            if damage := self._file_with(search["base"]).damage_in(batch):
                search["damage"] = damage
        return search

    def find_timestamp(self, timestamp: int) -> Search:
        """Find the first record at or after a time, as engine/log/timestamps.py does."""
        for file in self.recovery.kept:
            if file.newest_ms >= timestamp and (search := self._search_in(file, timestamp)):
                return search | Search(timestamp=timestamp)
        return Search(error="NONE", timestamp=timestamp)

    def _search_in(self, file: StoredFile, timestamp: int) -> Search | None:
        start = self.recovery.start
        matches: list[list[int]] = []

        def has_match(batch: Batch) -> bool:
            for record in file.records_in(batch) if batch.newest_ms >= timestamp else ():
                if record.timestamp >= timestamp and record.offset >= start:
                    matches.append([record.offset, record.timestamp])
            return bool(matches)

        entry = _time_entry(file, timestamp)
        search = jump_and_walk(file, max(start, entry or 0), has_match)
        if search and matches:
            search |= Search(timeEntry=entry, record=matches[0])
        return search

    def step(self, search: Search) -> Step:
        """The only step. It has a row for the files that a search or the recovery is about."""
        recovery = self.recovery
        damages = [it for it in (search.get("damage"), recovery.outcome["cut"]) if it]
        wanted = [search.get("base"), search.get("passed"), *(it["base"] for it in damages)]
        wanted += [None if search else recovery.outcome["base"], self.files[-1].base]
        wanted += [file.base for file in self.files[:MOST_FILES]]
        bases = sorted(first_few((base for base in wanted if base is not None), MOST_FILES))
        rows = []
        for base in bases:
            file = self._file_with(base)
            damage = next((it for it in damages if it["base"] == base), recovery.damage_in(file))
            row = _drawn(file, damage)
            row["closed"] = None if file is self.files[-1] else "other"
            number = recovery.number_of(base)
            row["isAfterHidden"] = number > 0 and self.files[number - 1].base not in bases
            rows.append(row)
        return Step(
            kind="end",
            time=0,
            files=rows,
            start=recovery.start,
            end=recovery.end,
            count=len(self.files),
            opened=len(self.files),
            removed=0,
            appended=[0, 0],
            expired=0,
            cut=None,
            loss=None,
            recovers=False,
            down="",
            isOff=False,
            death="",
        )

    def note(self) -> str:
        """What was not checked for damage so far."""
        count = len(self.recovery.unchecked)
        if not count:
            return ""
        return (
            f"The log is large, so in {counted(count, 'file')} only the end was checked for damage."
        )

    def _file_with(self, offset: int) -> StoredFile:
        return self.files[self.recovery.number_of(offset)]


def _time_entry(file: StoredFile, timestamp: int) -> int | None:
    """The offset that the time index gives for a timestamp, if the batch there has its time."""
    indexed_ms, offset = file.time_index.lookup(timestamp)
    if indexed_ms == NO_TIMESTAMP:
        return None
    search = jump_and_walk(file, offset, lambda batch: batch.end > offset)
    if not search or "error" in search:
        return None
    batch = next(file.whole_batches(search["bytes"][0]))
    return offset if batch.newest_ms == indexed_ms else None


def _drawn(file: StoredFile, damage: Damage | None) -> File:
    boxes = list(islice(file.whole_batches(), MOST_BOXES))
    count = len(boxes)
    if count == MOST_BOXES:
        boxes = _merged_boxes(file)
    end, place = (boxes[-1].end, boxes[-1].end_place) if boxes else (file.base, 0)
    has_values = sum(max(1, box.end - box.first) for box in boxes) <= MOST_VALUES
    records = [_texts_in(file, box) for box in boxes if has_values]
    if place < file.size_bytes:  # a box without offsets, for the bytes that are no batch
        boxes.append(Batch(end, end, place, file.size_bytes))
        records.append([])
    entries = map(file.entry, sample(range(len(file.index)), MOST_ENTRIES))
    row = File(
        base=file.base,
        offsets=[*(box.first for box in boxes), end],
        ends=[box.end for box in boxes],
        places=[*(box.place for box in boxes), file.size_bytes],
        index=[[*entry] for entry in entries if batch_at(file, *entry)],
        batches=count,
        entries=len(file.index),
    )
    if has_values:
        row["records"] = records
    if damage:
        row["damage"] = damage
    return row


def _merged_boxes(file: StoredFile) -> list[Batch]:
    """Boxes that each hold many batches. A long index tells where they begin."""
    if len(file.index) < MOST_BOXES:
        firsts = sample(list(file.whole_batches()), MOST_BOXES)
    else:
        entries = [(file.last_batch.end, 0)] if file.last_batch else []
        entries += map(file.entry, sample(range(len(file.index)), MOST_BOXES))
        firsts = sorted({batch for entry in entries if (batch := batch_at(file, *entry))})
        firsts.sort(key=lambda batch: batch.place)
    last = max(firsts[-1], file.last_batch or firsts[-1], key=lambda batch: batch.place)
    edges = [*((batch.first, batch.place) for batch in firsts), (last.end, last.end_place)]
    return [Batch(first, end, place, until) for (first, place), (end, until) in pairwise(edges)]


def _texts_in(file: StoredFile, batch: Batch) -> list[list[str | None]]:
    with suppress(Damaged):
        return [texts_of(record) for record in file.records_in(batch)]
    return []
