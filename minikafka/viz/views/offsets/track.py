"""One partition in `Offsets`: its log, with its writers, readers, commits and losses."""

from __future__ import annotations

from collections import defaultdict

from minikafka.simulator.account.reads import Read
from minikafka.simulator.history import Partition
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.logs import Lane, Logs, Row
from minikafka.viz.views.offsets.sentences import MOST_READERS
from minikafka.viz.views.run import first_moment

MOST_GROUPS = 2
MOST_LOSSES = 2
LOG_LINES = 3.75  # the height of a log; a reader, a group or a loss takes one line

Writers = dict[str, int]  # each with the moment of its first write


class ReadRow(Row):
    readers: list[list[str | int | None]]  # the name, cursor, ending, group and lag of each
    commits: list[list[str | int]]  # a group and its offset
    losses: list[list[str | int]]  # the kind, the first offset and the number of records
    writers: list[str]


class Track:
    """Chooses what a partition's lane shows, and makes its row for each step."""

    def __init__(
        self, logs: Logs, partition: Partition, notable: list[Deed], writers: Writers
    ) -> None:
        self.run = logs.run
        self.logs = logs
        self.partition = partition
        self.writers = writers
        self.cursors = logs.cursors[partition]
        self.commits = partition.commits
        self.moves = [deed for deed in notable if deed.kind == "rekey"]
        own = [deed for deed in notable if deed.partition is partition]
        losses = [deed for deed in own if deed.kind in ("lose", "drop")]
        self.losses = losses[:MOST_LOSSES]
        self.losses.reverse()

        self.all_readers = sorted(self.cursors, key=self._rank)
        self.readers = self.all_readers[:MOST_READERS]
        self.all_groups = []
        for group, commits in self.commits.items():
            if first_moment(commits) <= self.run.last:
                self.all_groups.append(group)
        self.groups = self.all_groups[:MOST_GROUPS]
        self.lines = LOG_LINES + len(self.readers) + len(self.groups) + len(self.losses)

        self.lane = self._lane(own)
        self._reads: dict[object, list[Read]] = defaultdict(list)  # of the records with a cell
        for read in self.run.account.reads.all:
            if read.partition is partition and read.offset in self.lane["offsets"]:
                self._reads[read.batch, read.offset].append(read)

    def _rank(self, reader: str) -> tuple[bool, int]:
        """Those that still read come first."""
        cursor = self.cursors[reader].last
        return bool(cursor.ended), self.logs.order_of(reader)

    def _lane(self, notable: list[Deed]) -> Lane:
        """The cells are near the most surprising deed, the readers and the commits."""
        anchors = []
        if notable:
            deed = notable[0]
            is_move = deed.kind in ("delete", "seek", "reset", "begin")
            anchors.append(deed.end if is_move else deed.first)
        for reader in self.readers:
            anchors.append(self.cursors[reader].last.next)
        for group in self.groups:
            anchors.append(self.commits[group].at(self.run.last))
        lane = self.logs.lane(self.partition, anchors)
        lane["readers"] = self.readers
        lane["groups"] = self.groups
        return lane

    def row(self, moment: int, deeds: list[Deed]) -> ReadRow:
        """The partition at a moment, just after these deeds."""
        row = self.logs.row(self.partition, moment, self.lane["offsets"])
        moved_keys = {move.who for move in self.moves if move.moment <= moment}
        touched: set[int] = set()
        for deed in deeds:
            if deed.partition is self.partition and deed.records:
                touched.update(range(deed.first, deed.end))
        for text, cell in row["cells"].items():
            offset = int(text)
            if self._is_read_again(offset, moment):
                cell.setdefault("mark", "again")
            if cell["record"][0] in moved_keys:
                cell.setdefault("mark", "moved")
            if offset in touched:
                cell["just"] = deeds[0].kind
        losses = [deed for deed in self.losses if deed.moment <= moment]
        return ReadRow(
            **row,
            readers=[self._reader(name, moment) for name in self.readers],
            commits=[[name, self.commits[name].at(moment)] for name in self.groups],
            losses=[[deed.kind, deed.first, deed.records] for deed in losses],
            writers=[self.logs.name(who) for who, since in self.writers.items() if since <= moment],
        )

    def _is_read_again(self, offset: int, moment: int) -> bool:
        """The members of a group count as one reader."""
        log = self.partition.log_at(moment)
        batch = log.batch_with(offset, moment)
        reads = self._reads[batch, offset]
        readers = [read.group or read.consumer for read in reads if read.moment <= moment]
        return len(set(readers)) < len(readers)

    def _reader(self, name: str, moment: int) -> list[str | int | None]:
        offset, ended = self.cursors[name].at(moment)
        log = self.partition.log_at(moment)
        if name in self.run.account.reads.read_committed:
            end = log.stable_at(moment)
        else:
            end = log.high_watermark.at(moment)
        lag = max(0, end - offset)
        group = self.logs.group_of(name, moment)
        return [self.logs.name(name), offset, ended, group, lag]
