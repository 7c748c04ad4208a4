"""The steps of `Offsets`: who has written, read, moved and committed. offsets.js draws them."""

from __future__ import annotations

from collections import defaultdict
from itertools import groupby
from typing import NotRequired, TypedDict

from minikafka.simulator.account.reads import Read
from minikafka.simulator.history import Partition
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.deeds import birth_of, deeds_of
from minikafka.viz.views.offsets.logs import Lane, Logs, Row, chosen_steps
from minikafka.viz.views.offsets.sentences import MOST_READERS, Sentences
from minikafka.viz.views.run import Missing, Run, left_out
from minikafka.viz.views.waiting import empty_text, waits_text

MOST_GROUPS = 2
MOST_LOSSES = 2
MOST_LINES = 23  # the picture's height; a reader, a group or a loss takes one line
LOG_LINES = 3.75
NOTABLE = (
    *("lose", "miss", "drop", "repeat", "rekey", "delete", "compact"),
    *("reset", "seek", "grow", "commit", "begin"),
)
"""The kinds of deed that the last sentence may mention, the most surprising first."""


class ReadRow(Row):
    readers: list[list[str | int | None]]  # the name, cursor, ending, group and lag of each
    commits: list[list[str | int]]  # a group and its offset
    losses: list[list[str | int]]  # the kind, the first offset and the number of records
    writers: list[str]


class Step(TypedDict):
    sentence: str
    rows: list[ReadRow]
    who: str


class Film(TypedDict):
    lanes: list[Lane]
    steps: list[Step]
    key: NotRequired[int]  # a new one makes the built-in story play


class Story:
    """Raises Missing."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.partitions = [each for each in run.partitions if birth_of(each) <= run.last]
        if not self.partitions:
            raise Missing(empty_text(run, "logs", "This run has no log yet."))
        self.logs = Logs(run)
        self.say = Sentences(self.logs, self.partitions)
        self.deeds: list[Deed] = []
        self.writers: dict[Partition, dict[str, int]] = {each: {} for each in self.partitions}
        """Each has the moment of its first write."""
        deeds = [*deeds_of(run, self.partitions), *self.logs.cursors.deeds]
        for deed in sorted(deeds, key=lambda deed: deed.moment):
            if deed.partition not in self.writers or deed.moment > run.last:
                continue
            if deed.kind == "write":
                self.writers[deed.partition].setdefault(deed.who, deed.moment)
            if deed.moment > run.before:
                self.deeds.append(deed)
        self.notable = [deed for deed in reversed(self.deeds) if deed.kind in NOTABLE]
        self.notable.sort(key=lambda deed: NOTABLE.index(deed.kind))
        self.lanes = self._choose_lanes()
        self._starts = [call for call in run.account.calls if "group_id" in call.what]
        self._reads: dict[object, list[Read]] = defaultdict(list)  # of the records with a cell
        for read in run.account.reads.all:
            lane = self.lanes.get(read.partition)
            if lane and read.offset in lane["offsets"]:
                self._reads[read.batch, read.offset].append(read)
        series = self._series()
        chosen = chosen_steps([_subject_of(deeds[0]) for deeds in series])
        steps = self._steps(series, chosen)
        self.film = Film(lanes=list(self.lanes.values()), steps=steps)
        self.note = self._note(skipped=len(series) - len(chosen))

    # --- steps ---
    def _series(self) -> list[list[Deed]]:
        """Neighbouring deeds of one kind and one actor make one step, if a lane shows any."""
        series = []
        for _, neighbours in groupby(self.deeds, key=_subject_of):
            deeds = list(neighbours)
            if any(deed.partition in self.lanes for deed in deeds):
                series.append(deeds)
        return series

    def _steps(self, series: list[list[Deed]], chosen: list[int]) -> list[Step]:
        last = self.run.last
        steps = []
        if series:
            first = series[0][0]
            opening = self.say.opening(first)
            steps.append(self._step(first.moment - 1, [], opening))
        if len(self.deeds) == 1:
            lesson = self.say.lesson(self.deeds[0])
            return [*steps, self._step(last, self.deeds, self._ending(lesson))]
        ends = [deeds[0].moment - 1 for deeds in series[1:]] + [last]
        for number in chosen:
            deeds = series[number]
            moment = max(deeds[-1].moment, ends[number])
            steps.append(self._step(moment, deeds, self.say.step(deeds)))
        summary = self.say.summary(self.deeds, self.notable)
        return [*steps, self._step(last, [], self._ending(summary))]

    def _ending(self, said: str) -> str:
        if said or self.run.has_span:
            said = said or "Nothing was written or read in this time."
            return f"{said} {waits_text(self.run, 'logs')}".strip()
        return empty_text(self.run, "logs", "No record has reached the log.")

    def _note(self, skipped: int) -> str:
        readers = [self._readers(partition) for partition in self.lanes]
        groups = [self._groups(partition) for partition in self.lanes]
        note = left_out(
            partition=len(self.partitions) - len(self.lanes),
            reader=len({name for names in readers for name in names[MOST_READERS:]}),
            group=len({name for names in groups for name in names[MOST_GROUPS:]}),
            steps=skipped,
        )
        on_polls = self.logs.note_on(name for names in readers for name in names)
        return f"{note} {on_polls}".strip()

    # --- lanes ---
    def _readers(self, partition: Partition) -> list[str]:
        """Those that still read come first."""
        cursors = self.logs.cursors[partition]
        names = sorted(cursors, key=lambda name: self.logs.order.get(name, 0))
        return sorted(names, key=lambda name: bool(cursors[name].last.ended))

    def _groups(self, partition: Partition) -> list[str]:
        return [
            name
            for name, commits in partition.commits.items()
            if any(moment <= self.run.last for moment, _ in commits)
        ]

    def _losses(self, partition: Partition) -> list[Deed]:
        own = (deed for deed in self.notable if deed.partition is partition)
        losses = [deed for deed in own if deed.kind in ("lose", "drop")]
        return losses[:MOST_LOSSES][::-1]

    def _by_interest(self) -> list[Partition]:
        """A key's old partition comes first if its move is the main news, and deleted ones last."""
        wanted = []
        if self.notable and self.notable[0].kind == "rekey":
            move = self.notable[0]
            home = (move.partition.topic, move.end)
            wanted += [each for each in self.partitions if (each.topic, each.index) == home]
        wanted += [deed.partition for deed in self.notable if deed.kind != "commit"]
        wanted += sorted(self.partitions, key=lambda each: not self.writers[each])
        wanted.sort(key=lambda each: not each.leader.at(self.run.last))
        return list(dict.fromkeys(wanted))

    def _choose_lanes(self) -> dict[Partition, Lane]:
        """The most eventful partitions that fit."""
        lanes = {}
        lines = 0.0
        for partition in self._by_interest():
            readers = self._readers(partition)[:MOST_READERS]
            groups = self._groups(partition)[:MOST_GROUPS]
            lines += LOG_LINES + len(readers) + len(groups) + len(self._losses(partition))
            if lines > MOST_LINES:
                break
            anchors = [_anchor_of(deed) for deed in self.notable if deed.partition is partition][:1]
            anchors += [self.logs.cursors[partition][name].last.next for name in readers]
            anchors += [partition.commits[name].at(self.run.last) for name in groups]
            lane = self.logs.lane(partition, anchors)
            lane["readers"] = readers
            lane["groups"] = groups
            lanes[partition] = lane
        return {each: lanes[each] for each in self.partitions if each in lanes}

    # --- rows ---
    def _step(self, moment: int, deeds: list[Deed], sentence: str) -> Step:
        rows = [self._row(partition, moment, deeds) for partition in self.lanes]
        who = self.logs.name(deeds[0].who) if deeds else ""
        return Step(sentence=sentence, rows=rows, who=who)

    def _row(self, partition: Partition, moment: int, deeds: list[Deed]) -> ReadRow:
        lane = self.lanes[partition]
        row = self.logs.row(partition, moment, lane["offsets"])
        moves = (deed for deed in self.notable if deed.kind == "rekey")
        moved_keys = {deed.who for deed in moves if deed.moment <= moment}
        touched: set[int] = set()
        for deed in deeds:
            if deed.partition is partition and deed.records:
                touched.update(range(deed.first, deed.end))
        for offset, cell in row["cells"].items():
            if self._is_read_again(partition, int(offset), moment):
                cell.setdefault("mark", "again")
            if cell["record"][0] in moved_keys:
                cell.setdefault("mark", "moved")
            if int(offset) in touched:
                cell["just"] = deeds[0].kind
        losses = [deed for deed in self._losses(partition) if deed.moment <= moment]
        writers = self.writers[partition]
        return ReadRow(
            **row,
            readers=[self._reader(name, partition, moment) for name in lane["readers"]],
            commits=[[name, partition.commits[name].at(moment)] for name in lane["groups"]],
            losses=[[deed.kind, deed.first, deed.records] for deed in losses],
            writers=[self.logs.name(name) for name in writers if writers[name] <= moment],
        )

    def _is_read_again(self, partition: Partition, offset: int, moment: int) -> bool:
        """The members of a group count as one reader."""
        batch = partition.log_at(moment).batch_with(offset, moment)
        reads = self._reads[batch, offset]
        readers = [read.group or read.consumer for read in reads if read.moment <= moment]
        return len(set(readers)) < len(readers)

    def _reader(self, name: str, partition: Partition, moment: int) -> list[str | int | None]:
        cursor = self.logs.cursors[partition][name].at(moment)
        log = partition.log_at(moment)
        end = log.high_watermark.at(moment)
        if name in self.run.account.reads.read_committed:
            end = log.stable_at(moment)
        lag = max(0, end - cursor.next)
        return [self.logs.name(name), *cursor, self._group_of(name, moment), lag]

    def _group_of(self, name: str, moment: int) -> str | None:
        """A later consumer with the same name may be in another group."""
        for call in reversed(self._starts):
            if call.node == name and call.after <= moment:
                return call.what["group_id"] or None
        groups = self.run.account.groups.by_name.values()
        joined = [group.name for group in groups if name in group.states]
        return joined[0] if len(joined) == 1 and name in self.logs.unrecorded else None


def _subject_of(deed: Deed) -> tuple[str, str]:
    return deed.kind, deed.who


def _anchor_of(deed: Deed) -> int:
    is_move = deed.kind in ("delete", "seek", "reset", "begin")
    return deed.end if is_move else deed.first
