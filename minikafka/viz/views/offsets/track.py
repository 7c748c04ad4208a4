"""One partition in `Offsets`: its log, with its writers, readers, commits and losses."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from minikafka.simulator.account.history import ABSENT, NOT_YET, Partition
from minikafka.simulator.account.kills import Kill
from minikafka.viz.kit.kills import counted_kills
from minikafka.viz.kit.run import first_moment
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.filters import Choice
from minikafka.viz.views.offsets.logs import Logs, Row, Stored, edges_of
from minikafka.viz.views.offsets.reading import Reading
from minikafka.viz.views.offsets.record_colours import Paint
from minikafka.viz.views.offsets.stripes import Look, Marks

MOST_READERS = 3


class ReadRow(Row):
    """One partition at one step of `Offsets`. An offset is ABSENT (-1) if there is none."""

    readers: list[list[str | int | None]]
    """Nine values for each consumer in the picture; `Track._reader` explains them."""
    commits: list[list[str | int]]  # a group and its committed offset
    losses: list[list[str | int]]  # "lose" or "drop", the first offset and the number of records
    kills: list[list[str | int]]
    """For each consumer that restarts after a kill: its name, words such as "was killed at 4",
    and the offset of its last kill. Until it restarts, the words are empty and the offset is
    ABSENT, because the consumer's own label shows the kill."""
    writers: list[str]  # the clients that have written to it so far
    touched: list[int]  # the offsets that this step has written or read, if `records` is filled


class Track:
    """Chooses the readers and groups to draw for one partition, and makes its row for each step."""

    def __init__(
        self, logs: Logs, partition: Partition, deeds: list[Deed], choice: Choice, kills: list[Kill]
    ) -> None:
        self.run = logs.run
        self.logs = logs
        self.partition = partition
        self.cursors = logs.cursors[partition]
        self.commits = partition.commits

        self.writers: dict[str, int] = {}  # each with the moment of its first write
        for deed in deeds:
            if deed.kind == "write":
                self.writers.setdefault(logs.name(deed.who), deed.moment)
        in_span = [deed for deed in deeds if deed.moment > self.run.before]
        self.losses = [deed for deed in in_span if deed.kind in ("lose", "drop")]
        self._moves = {(deed.batch, deed.first) for deed in in_span if deed.kind == "rekey"}

        self.all_readers = self._ranked_readers(choice)
        self.readers = sorted(self.all_readers[:MOST_READERS], key=logs.order_of)
        self.kills: dict[str, list[Kill]] = defaultdict(list)
        for kill in kills:
            if kill.node in self.readers and self.cursors[kill.node].at(kill.moment - 1).is_reading:
                self.kills[kill.node].append(kill)

        self.readings = self._readings()
        self.all_groups = self._ranked_groups(choice)
        self.groups = self.all_groups[:MOST_READERS]

    def _ranked_readers(self, choice: Choice) -> list[str]:
        """The partition's consumers: first the active ones, beginning with the furthest behind."""
        last = {who: cursor.last for who, cursor in self.cursors.items() if who in choice.readers}
        return sorted(last, key=lambda who: (not last[who].is_reading, last[who].next))

    def _ranked_groups(self, choice: Choice) -> list[str]:
        """The groups that have committed an offset here. Those in `readings` come first."""
        groups = []
        for group, commits in self.commits.items():
            if group in choice.groups and first_moment(commits) <= self.run.last:
                groups.append(group)
        return sorted(groups, key=lambda group: group not in self.readings)

    def _readings(self) -> dict[str, Reading]:
        """What the first few readers have read, by group, or by consumer if that has no group."""
        members = defaultdict(list)
        for client in self.all_readers:
            group = self.logs.group_of(client, self.run.last, self.partition)
            members[group or self.logs.name(client), group].append(client)
        return {
            name: Reading(self.logs, self.partition, group, clients)
            for (name, group), clients in list(members.items())[:MOST_READERS]
        }

    def row(self, moment: int, deeds: list[Deed], paint: Paint) -> ReadRow:
        """What the picture shows of the partition at a moment. `deeds` have just happened."""
        partition = self.partition
        edges = paint.edges[partition] | edges_of(self._moves)
        edges.update(*(reading.edges(moment) for reading in self.readings.values()))
        stretches = self.logs.stored(partition, moment, edges)
        looks = {records.offsets: paint.look(records, moment) for records in stretches}
        marks = self._marks(stretches, moment, paint)
        row = self.logs.row(partition, moment, looks, marks, paint.key_colours(partition, moment))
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
            if (past[-1].restart or NOT_YET) <= moment:
                words += ", and restarted"
            yield [self.logs.name(who), words, offset]

    def _marks(self, stretches: list[Stored], moment: int, paint: Paint) -> Marks:
        """The marks on records that were skipped, read again, reordered or otherwise unusual."""
        marks = {}
        for name, reading in self.readings.items():
            for key, look in reading.surprises(stretches, moment).items():
                marks[key] = look._replace(detail=look.detail or name)
        for mark, places in ("late", paint.late), ("moved", self._moves):
            for offsets, batch, _ in stretches:
                if (batch, offsets.start) in places:
                    marks[offsets, mark] = Look(mark=mark)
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
            offset,  # the next one that its program gets
            ended,  # why it no longer reads, or ""
            group,  # or None
            self.logs.lag_of(name, self.partition, moment),  # in offsets; None if it is unknown
            held,  # how many offsets an open transaction holds back from it
            self.logs.lag_start(name, self.partition, moment),  # the offset at which its lag begins
            self.logs.verb_of(name),  # "read" or "fetched"
            self.run.colours.of_reader(name),
        ]
