"""The steps of `Groups`: a member comes or goes, and partitions change hands.

plot.py finds the facts, parts.py ranks them, ways.py finds the points between them, and
sentences.py has the words. groups.js draws the `Film`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from statistics import mean
from typing import Any, TypedDict

from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.members import Group
from minikafka.simulator.account.waits import Wait
from minikafka.support.escaping import escaped
from minikafka.viz.kit.run import Missing, Run, first_few, left_out, listed, paragraph
from minikafka.viz.kit.timing import starts_of
from minikafka.viz.kit.waiting import empty_text
from minikafka.viz.views.groups.parts import OPENING_RANK, Parts
from minikafka.viz.views.groups.plot import Plot
from minikafka.viz.views.groups.sentences import Sentences
from minikafka.viz.views.groups.timers import timers_of
from minikafka.viz.views.groups.times import Times, times_of
from minikafka.viz.views.groups.ways import Point, Ways
from minikafka.viz.views.offsets.filters import Choice
from minikafka.viz.views.offsets.logs import (
    MOST_PARTITIONS,
    Lane,
    Logs,
    Row,
    choices_text,
)
from minikafka.viz.views.offsets.stripes import Look

MOST_MEMBERS = 12

Member = list[str | int]  # a name, a state, how many partitions it reads, and a colour's number


class OwnedRow(Row):
    """A partition's log at one step, with its latest owner and the group's committed offset."""

    owner: str  # a member's name, or "" before the first assignment
    hold: str  # "read", "dead" if the owner keeps it without reading, or "" if it has given it up
    committed: int  # an offset, or ABSENT without a commit
    lag: int  # the number of offsets from there to the high watermark
    verb: str  # "read", or "fetched" if a member does not record its polls


class Step(TypedDict):
    moment: int
    sentence: str
    time: int  # in µs since the run began
    rows: list[OwnedRow]  # in the order of the film's `lanes`
    members: list[Member]
    kind: str  # that of its `Part`, or "summary"
    rank: int  # see `Parts.ranks`
    way: list[dict[str, Any]]
    """The points that lead to this step, of which it is the last. groups.film.js describes them."""


class Film(TypedDict):
    group: str
    times: Times
    lanes: list[Lane]
    states: list[list[tuple[int, str]]]  # each drawn member's states, with their times
    steps: list[Step]


class Story:
    """Builds the `Film` of the group with the most changes. Raises `Missing` without a group."""

    def __init__(
        self, run: Run, waits: list[Wait], name: str | None = None, client: str | None = None
    ) -> None:
        self.run = run
        self.logs = Logs(run)
        choice = Choice(self.logs, name, client)
        self.chosen = sorted(choice.clients or ()) if client else []
        self.waits = [wait for wait in waits if not client or wait.client in self.chosen]

        self.non_members = (choice.readers & (choice.clients or choice.readers)) - self.logs.members

        groups = self._candidates(choice, name)
        self.group = max(groups, key=self._count_changes)
        starts_of(run, "group_id", self.group.states)  # it refuses members that share a name
        self.plot = Plot(self.logs, self.group)
        self.say = Sentences(self.plot)

        self.lanes = self._choose_lanes()
        self.members = self._choose_members()
        self.colours = {who: run.colours.of_reader(who) for who in self.members}
        self.hidden_members = self.group.states.keys() - self.members

        self.timers = sorted(timers_of(self.plot), key=lambda timer: timer.first)
        ways = Ways(self.plot, self.lanes, self.timers)
        parts = Parts(self.plot, self.say, ways, self.lanes, self.timers)
        self.film = Film(
            group=self.group.name,
            times=times_of(self.plot, [partition.name for partition in self.lanes]),
            lanes=[self.logs.lane(partition) for partition in self.lanes],
            states=[
                [(run.history.time_of(moment), state) for moment, state in self.plot.states[who]]
                for who in self.members
            ],
            steps=list(self._steps(ways, parts)),
        )
        self.note = self._note(groups)

    # --- what fits into the picture ---
    def _candidates(self, choice: Choice, name: str | None) -> list[Group]:
        """The chosen groups that have had a chosen partition. Raises `Missing` if none has."""
        partitions = {partition.name for partition in self.run.partitions}
        groups = [
            group
            for group_id, group in sorted(self.run.account.groups.by_name.items())
            if group_id in choice.groups and partitions.intersection(group.owners)
        ]
        if not groups:
            who = f"member of group {name}" if name else "group member"
            fact = paragraph(f"No {who} has a partition yet.", self._unjoined(self.run.partitions))
            raise Missing(empty_text(self.run, "groups", fact))
        return groups

    def _unjoined(self, partitions: list[Partition]) -> str:
        """The sentence about the consumers that read these partitions outside any group, or ""."""
        readers = {who for partition in partitions for who in self.logs.cursors[partition]}
        names = sorted(escaped(self.logs.name(who)) for who in readers & self.non_members)
        if not names:
            return ""
        verb = "read" if names[1:] else "reads"
        return f"{listed(names, 'consumers')} {verb} without joining a group; see Offsets(sim)."

    def _note(self, groups: list[Group]) -> str:
        """The sentences about the groups, members and partitions that are left out."""
        return paragraph(
            choices_text("group", (group.name for group in groups if group is not self.group)),
            choices_text("client", map(self.logs.name, self.hidden_members)),
            left_out(partition=len(self.plot.partitions) - len(self.lanes)),
            self._unjoined(self.lanes),
            self.logs.note_on(self.group.states),
        )

    def _count_changes(self, group: Group) -> int:
        return sum(change.moment > self.run.before for change in group.changes)

    def _choose_lanes(self) -> list[Partition]:
        """The partitions to draw: first those read twice, then the moved, then the unread ones."""
        plot = self.plot
        last = self.run.last
        repeated = {read.partition.name for read in plot.repeats + plot.refetches}
        readers = self.group.readers_at(last)

        def rank(name: str) -> tuple[bool, ...]:
            return name not in repeated, name not in plot.moves, name in readers

        def had_chosen_owner(name: str) -> bool:
            return any(owner.name in self.chosen for _, owner in self.group.owners[name])

        candidates = list(filter(had_chosen_owner, plot.partitions)) or list(plot.partitions)
        chosen = sorted(candidates, key=rank)[:MOST_PARTITIONS]
        return [partition for name, partition in plot.partitions.items() if name in chosen]

    def _choose_members(self) -> list[str]:
        """The members to draw: the chosen one, the cause of the latest rebalance, then owners."""
        states = self.group.states
        involved = [change.who for change in self.plot.focus if change.who in states]
        latest = (self.group.owners[partition.name].last.name for partition in self.lanes)
        owners = filter(None, latest)
        chosen = first_few(
            [*states.keys() & self.chosen, *involved[:1], *owners, *states], MOST_MEMBERS
        )
        return sorted(chosen, key=self._place_of)

    def _place_of(self, who: str) -> tuple[float, int]:
        """The sort key that puts a member beside its latest partitions, so that few lines cross."""
        lanes = list(enumerate(self.group.owners[partition.name] for partition in self.lanes))
        now = [row for row, owners in lanes if owners.last.name == who]
        ever = [row for row, owners in lanes if any(owner.name == who for _, owner in owners)]
        return mean(now or ever or [len(lanes)]), self.logs.order_of(who)

    # --- steps ---
    def _steps(self, ways: Ways, parts: Parts) -> Iterator[Step]:
        state = self.say.error(self.waits), self.say.waiting(self.waits)
        summary = paragraph(self.say.summary(), *state)
        shown: dict[str, Any] = {"rows": [{} for _ in self.lanes]}
        for part, points in ways.points(parts.chosen()):
            way = []
            for point in points:
                old, shown = shown, self._picture(point.at.moment)
                rows = list(map(_news_of, old["rows"], shown["rows"], strict=False))
                way.append(_movement(point) | _news_of(old, shown) | {"rows": rows})
            yield Step(
                moment=point.at.moment,
                time=point.at.time,
                sentence=part.sentence if part else summary,
                rows=shown["rows"],
                members=shown["members"],
                kind=part.kind if part else "summary",
                rank=parts.ranks.get(part, OPENING_RANK) if part else 0,
                way=way,
            )

    def _picture(self, moment: int) -> dict[str, Any]:
        rows = [self._row(partition, moment) for partition in self.lanes]
        rings = [
            {"who": self.logs.name(who), "lacks": lacks, "since": since, "deadline": deadline}
            for who, _, lacks, first, end, since, deadline, _ in self.timers
            if first <= moment < end and deadline is not None
        ]
        return {"rows": rows, "members": self._members(moment), "rings": rings}

    def _members(self, moment: int) -> list[Member]:
        members: list[Member] = []
        for who in self.members:
            state = self.plot.states[who].at(moment)
            owned = [] if state == "paused" else self.group.owned_by(who, moment)
            members.append([self.logs.name(who), state, len(owned), self.colours[who]])

        hidden = self.hidden_members
        if hidden:  # they share a box, so that each partition has a line to its owner
            count = sum(owner.at(moment).name in hidden for owner in self.group.owners.values())
            members.append([f"{len(hidden)} more", "member" if count else "", count, 0])
        return members

    def _row(self, partition: Partition, moment: int) -> OwnedRow:
        """A partition's log at a moment, with each record in the colour of its latest reader."""
        reading = self.plot.readings[partition]
        stretches = self.logs.stored(partition, moment, reading.edges(moment))
        looks = {}
        for records in stretches:
            reads = reading.reads_of(records, moment)
            readers = [self.colours.get(read.consumer, 0) for read in reads]
            if readers:
                looks[records.offsets] = Look(readers[-1], records.state, former=readers[0])
            else:
                looks[records.offsets] = Look(mark=records.state or "unread")
        who, hold = self.plot.holders[partition.name].at(moment)
        return OwnedRow(
            **self.logs.row(partition, moment, looks, reading.surprises(stretches, moment)),
            owner=self.logs.name(who),
            hold=hold,
            committed=self.plot.committed(partition, moment),
            lag=self.plot.lag(partition, moment),
            verb=self.logs.verb_of(*self.group.states),
        )


def _movement(point: Point) -> dict[str, Any]:
    movement: dict[str, Any] = {"time": point.at.time, "moves": round(point.moves, 3)}
    movement["share"] = round(point.share, 2)
    if point.part:
        movement["isEarly"] = True
    if point.part and point.is_act:
        movement["act"] = point.part.kind
    return movement


def _news_of(old: Mapping[str, object], new: Mapping[str, object]) -> dict[str, object]:
    return {name: value for name, value in new.items() if old.get(name) != value}
