"""Logs with their readers, as `Offsets` and `Groups` draw them (offsets.logs.js).

        0     1     2     3
      [tea] [cake][soup] [pie]        a row: some cells, each with those who have read it,
                    ^ audit           and the position of each reader

Both views merge what has happened into steps, and take a row of each log after each step.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NotRequired, TypedDict

from minikafka.simulator.account.clients import short_names
from minikafka.simulator.history import Batch, Log, Partition
from minikafka.viz.views.offsets.cursors import Cursors, is_compacted
from minikafka.viz.views.run import Run, text_of

MOST_CELLS = 20
MOST_STEPS = 8


class Cell(TypedDict, total=False):
    record: str | list[str | None]  # a marker's result, or a key and a value
    mark: str
    of: int  # the offset of a copy's original
    just: str  # what this step has done with it
    by: list[str]  # its readers


class Row(TypedDict):
    start: int
    end: int
    readable: int
    hasGaps: bool  # some offsets have no record
    cells: dict[str, Cell]


class Lane(TypedDict):
    """What all rows of a log share."""

    topic: str
    index: int
    end: int
    offsets: list[int]  # those that are worth a cell; a narrow picture takes the first
    name: NotRequired[str]
    readers: NotRequired[list[str]]
    groups: NotRequired[list[str]]


class Logs:
    """The clients of a run, and its logs at any moment."""

    def __init__(self, run: Run) -> None:
        self.run = run
        starts = [call for call in run.trace.calls if call.kind == "configure"]
        self.settings = {call.node: call.what for call in starts}
        self.order = {name: place for place, name in enumerate(self.settings)}  # of their creation
        readers = {name for partition in run.partitions for name in partition.positions}
        self.unrecorded = readers - self.settings.keys()  # the consumers of other libraries
        self.cursors = Cursors(run, self.unrecorded)
        self._names = short_names(run.account)
        batches = run.history.appended.values()
        self._has_transactions = any(batch.transaction is not None for batch in batches)

    def name(self, client: str) -> str:
        return self._names.get(client, client)

    def setting(self, client: str, name: str) -> Any:
        """A client's setting, or None if the trace does not have it."""
        return self.settings.get(client, {}).get(name)

    def note_on(self, clients: Iterable[str]) -> str:
        """A view's note, if some of these clients belong to another library."""
        names = sorted(self.unrecorded.intersection(clients))
        if not names:
            return ""
        return f"The polls of {listed(names, 'clients')} are not recorded, so “read” means fetched."

    def lane(self, partition: Partition, anchors: Iterable[int]) -> Lane:
        """Choose the offsets that are nearest to these anchors, and to both ends of the log."""
        last = self.run.last
        ends = (change for log in partition.logs.values() for change in log.end)
        end = max((offset for moment, offset in ends if moment <= last), default=0)
        log = partition.log_at(last)
        anchors = [*anchors, log.end.at(last) - 1, log.start.at(last)]
        near = []
        for distance in range(MOST_CELLS):
            for anchor in anchors:
                near += [anchor - distance, anchor + distance]
        offsets = [offset for offset in dict.fromkeys(near) if 0 <= offset < end][:MOST_CELLS]
        return Lane(topic=partition.topic, index=partition.index, end=end, offsets=offsets)

    def row(self, partition: Partition, moment: int, offsets: list[int]) -> Row:
        """A log at a moment, with a cell for each of these offsets that it has."""
        log = partition.log_at(moment)
        cells = {}
        for offset in offsets:
            if batch := log.batch_with(offset, moment):
                cells[str(offset)] = self._cell(log, batch, offset, moment)
        return Row(
            start=log.start.at(moment),
            end=log.end.at(moment),
            readable=log.high_watermark.at(moment),
            hasGaps=bool(log.compacted or self._has_transactions),
            cells=cells,
        )

    def _cell(self, log: Log, batch: Batch, offset: int, moment: int) -> Cell:
        cell = Cell(record=batch.marker or record_of(batch, offset))
        result = log.marker_of(batch, moment)
        write = self.run.account.writes.by_batch.get(batch)
        if offset < log.start.at(moment) or is_compacted(log, batch, offset, moment):
            cell["mark"] = "deleted"
        elif batch.marker:
            cell["mark"] = "marker"
        elif result == "abort":
            cell["mark"] = "aborted"
        elif write and write.is_written_twice and batch in write.kept[1:]:
            cell["mark"] = "copy"
            cell["of"] = write.kept[0].base + offset - batch.base
        elif batch.transaction is not None and not result:
            cell["mark"] = "open"
        return cell


def record_of(batch: Batch, offset: int) -> list[str | None]:
    if not batch.records:
        return [None, "?"]
    record = batch.records[offset - batch.base]
    return [text_of(record.key), text_of(record.value)]


def chosen_steps(kinds: Sequence[object]) -> list[int]:
    """The numbers of the steps to tell: the first of each kind, and then the last ones."""
    firsts: dict[object, int] = {}
    for number, kind in enumerate(kinds):
        firsts.setdefault(kind, number)
    backwards = reversed(range(len(kinds)))
    wanted = dict.fromkeys([*firsts.values(), *backwards])
    return sorted(list(wanted)[:MOST_STEPS])


def listed(names: Iterable[object], noun: str = "") -> str:
    """`A`, `A and B`, `A, B and C`. With a noun, more than three are only counted."""
    *others, last = dict.fromkeys(map(str, names))
    if noun and len(others) > 2:
        return f"{len(others) + 1} {noun}"
    return f"{', '.join(others)} and {last}" if others else last
