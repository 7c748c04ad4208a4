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
from minikafka.viz.views.run import Run, Texts, first_few, listed, texts_of

MOST_CELLS = 20
MOST_STEPS = 8


class Cell(TypedDict, total=False):
    record: str | Texts  # a marker's result, or a key and a value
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
        self._order = {name: place for place, name in enumerate(self.settings)}
        self._consumers = [call for call in run.account.calls if "group_id" in call.what]
        readers = {name for partition in run.partitions for name in partition.positions}
        self.unrecorded = readers - self.settings.keys()  # the consumers of other libraries
        self.cursors = Cursors(run, self.unrecorded)
        self._names = short_names(run.account)
        batches = run.history.appended.values()
        self._has_transactions = any(batch.transaction is not None for batch in batches)

    def name(self, client: str) -> str:
        return self._names.get(client, client)

    def order_of(self, client: str) -> int:
        """Sorts clients by their creation."""
        return self._order.get(client, 0)

    def group_of(self, client: str, moment: int) -> str | None:
        """A later consumer with the same name may be in another group."""
        for call in reversed(self._consumers):
            if call.node == client and call.after <= moment:
                return call.what["group_id"] or None
        groups = self.run.account.groups.by_name.values()
        joined = [group.name for group in groups if client in group.states]
        if len(joined) == 1 and client in self.unrecorded:
            return joined[0]
        return None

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
        end = self.run.reach(partition)
        log = partition.log_at(last)
        anchors = [*anchors, log.end.at(last) - 1, log.start.at(last)]
        offsets = []
        for distance in range(MOST_CELLS):
            for anchor in anchors:
                for offset in anchor - distance, anchor + distance:
                    if 0 <= offset < end:
                        offsets.append(offset)
        offsets = first_few(offsets, MOST_CELLS)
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


def record_of(batch: Batch, offset: int) -> Texts:
    if not batch.records:
        return [None, "?"]
    record = batch.records[offset - batch.base]
    return texts_of(record)


def chosen_steps(kinds: Sequence[object]) -> list[int]:
    """The numbers of the steps to tell: the first of each kind, and then the last ones."""
    firsts: dict[object, int] = {}
    for number, kind in enumerate(kinds):
        firsts.setdefault(kind, number)
    backwards = reversed(range(len(kinds)))
    wanted = [*firsts.values(), *backwards]
    return sorted(first_few(wanted, MOST_STEPS))
