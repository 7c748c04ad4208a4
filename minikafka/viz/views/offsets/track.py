"""One partition in `Offsets`: its log, with its writers, readers, commits and losses."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from minikafka.simulator.account.history import ABSENT, Partition
from minikafka.simulator.account.kills import Kill
from minikafka.viz.shared.kills import counted_kills
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.filters import Choice
from minikafka.viz.views.offsets.logs import Logs, Row, Stored, stored_in
from minikafka.viz.views.offsets.reading import Reading
from minikafka.viz.views.offsets.record_colours import Paint
from minikafka.viz.views.offsets.sentences import MOST_READERS
from minikafka.viz.views.offsets.stripes import Look, Marks
from minikafka.viz.views.run import first_moment


class ReadRow(Row):
    readers: list[list[str | int | None]]
    """Name, cursor, ending, group and lag, what an open transaction holds back, the offset from
    which the lag counts, the verb, and the colour."""
    commits: list[list[str | int]]  # a group and its offset
    losses: list[list[str | int]]  # the kind, the first offset and the number of records
    kills: list[list[str | int]]
    """For each reader that reads again after a kill: its name, the words, and the offset at which
    it was last killed. That is ABSENT until it reads again, because its label tells it so far."""
    writers: list[str]
    touched: list[int]  # the named records that this step has written or read


class Track:
    """Chooses what a partition's lane shows, and makes its row for each step."""

    def __init__(
        self, logs: Logs, partition: Partition, deeds: list[Deed], choice: Choice, kills: list[Kill]
    ) -> None:
        self.run = logs.run
        self.logs = logs
        self.partition = partition
        self.writers: dict[str, int] = {}  # each with the moment of its first write
        for deed in deeds:
            if deed.kind == "write":
                self.writers.setdefault(logs.name(deed.who), deed.moment)
        self.cursors = logs.cursors[partition]
        self.commits = partition.commits
        told = [deed for deed in deeds if deed.moment > self.run.before]
        self.losses = [deed for deed in told if deed.kind in ("lose", "drop")]
        self._moves = {(deed.batch, deed.first) for deed in told if deed.kind == "rekey"}

        last = {name: it.last for name, it in self.cursors.items() if name in choice.readers}
        self.all_readers = sorted(last, key=lambda it: (not last[it].is_reading, last[it].next))
        """Those that still read come first, and among them those that are furthest behind."""
        self.readers = sorted(self.all_readers[:MOST_READERS], key=logs.order_of)
        self.kills: dict[str, list[Kill]] = defaultdict(list)
        for kill in kills:
            if kill.node in self.readers and self.cursors[kill.node].at(kill.moment - 1).is_reading:
                self.kills[kill.node].append(kill)
        self.readings = self._readings()
        self.all_groups = []
        for group, commits in self.commits.items():
            if group in choice.groups and first_moment(commits) <= self.run.last:
                self.all_groups.append(group)
        self.all_groups.sort(key=lambda group: group not in self.readings)
        self.groups = self.all_groups[:MOST_READERS]

    def _readings(self) -> dict[str, Reading]:
        """By the name of a group, or of a consumer without one."""
        members = defaultdict(list)
        for client in self.all_readers:
            group = self.logs.group_of(client, self.run.last, self.partition)
            members[group or self.logs.name(client), group].append(client)
        return {
            name: Reading(self.logs, self.partition, group, clients)
            for (name, group), clients in list(members.items())[:MOST_READERS]
        }

    def row(self, moment: int, deeds: list[Deed], paint: Paint) -> ReadRow:
        """The partition at a moment, just after these deeds."""
        records = stored_in(self.partition, moment)
        looks = [paint.look(record, moment) for record in records]
        row = self.logs.row(self.partition, moment, looks, self._marks(records, moment, paint))
        touched: set[int] = set()
        for deed in deeds:
            if deed.partition is self.partition and deed.records and row["records"]:
                touched.update(range(deed.first, deed.end))
        return ReadRow(
            **row,
            readers=[self._reader(name, moment) for name in self.readers],
            commits=[[name, self.commits[name].at(moment)] for name in self.groups],
            losses=list(self._losses_at(moment)),
            kills=list(self._kills_at(moment)),
            writers=[name for name, since in self.writers.items() if since <= moment],
            touched=sorted(touched),
        )

    def _losses_at(self, moment: int) -> Iterator[list[str | int]]:
        for kind in "drop", "lose":
            deeds = [deed for deed in self.losses if deed.kind == kind and deed.moment <= moment]
            if deeds:
                yield [kind, min(deed.first for deed in deeds), sum(deed.records for deed in deeds)]

    def _kills_at(self, moment: int) -> Iterator[list[str | int]]:
        for who, kills in self.kills.items():
            cursor = self.cursors[who]
            if cursor.since(self.run.last) <= kills[0].moment:
                continue
            past = [kill for kill in kills if kill.moment <= moment]
            if not past or cursor.since(moment) <= kills[0].moment:
                yield [self.logs.name(who), "", ABSENT]
                continue
            offset = cursor.at(past[-1].moment).next
            place = f" at {offset}" if len(past) == 1 else f", last at {offset}"
            words = counted_kills(past) + ("" if who in self.logs.unrecorded else place)
            yield [self.logs.name(who), words, offset]

    def _marks(self, records: list[Stored], moment: int, paint: Paint) -> Marks:
        marks = {}
        for name, reading in self.readings.items():
            for key, look in reading.surprises(records, moment).items():
                marks[key] = look._replace(detail=look.detail or name)
        for mark, places in ("late", paint.late), ("moved", self._moves):
            for offset, batch, _ in records:
                if (batch, offset) in places:
                    marks[offset, mark] = Look(mark=mark)
        return marks

    def _reader(self, name: str, moment: int) -> list[str | int | None]:
        offset, ended = self.cursors[name].at(moment)
        log = self.partition.log_at(moment)
        end = self.logs.end_for(name, self.partition, moment)
        group = self.logs.group_of(name, moment, self.partition)
        seen = self.cursors[name].since(moment) if ended else moment
        held = max(0, log.high_watermark.at(seen) - end)
        return [
            self.logs.name(name),
            offset,
            ended,
            group,
            self.logs.lag_of(name, self.partition, moment),
            held,
            self.logs.lag_start(name, self.partition, moment),
            self.logs.verb_of(name),
            self.run.colours.of_reader(name),
        ]
