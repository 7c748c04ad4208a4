"""The steps of `Groups`: a member comes or goes, and partitions change hands.

plot.py chooses what to tell, and sentences.py has the words. groups.js draws the `Film`.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from statistics import mean
from typing import TypedDict

from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.members import Change, Group
from minikafka.simulator.account.waits import Wait
from minikafka.viz.views.groups.plot import Plot
from minikafka.viz.views.groups.sentences import Sentences
from minikafka.viz.views.groups.times import Times, times_of
from minikafka.viz.views.offsets.filters import Choice
from minikafka.viz.views.offsets.logs import (
    MOST_PARTITIONS,
    MOST_STEPS,
    Lane,
    Logs,
    Row,
    choices_text,
    chosen_steps,
    stored_in,
)
from minikafka.viz.views.offsets.stripes import Look
from minikafka.viz.views.run import Missing, Run, first_few, left_out, moment_of, paragraph
from minikafka.viz.views.timing import starts_of
from minikafka.viz.views.waiting import empty_text

MOST_MEMBERS = 12

Series = list[Change]  # the changes that one step tells
Member = list[str | int]  # a name, a state, a number of partitions and a colour


class OwnedRow(Row):
    """A log with its latest owner."""

    owner: str
    hold: str
    committed: int
    lag: int
    verb: str


class Step(TypedDict):
    moment: int
    sentence: str
    time: int
    rows: list[OwnedRow]
    members: list[Member]


class Film(TypedDict):
    group: str
    times: Times
    lanes: list[Lane]
    steps: list[Step]


class Story:
    """The story of the group with the most changes. Raises Missing."""

    def __init__(
        self, run: Run, waits: list[Wait], name: str | None = None, client: str | None = None
    ) -> None:
        self.run = run
        self.logs = Logs(run)
        choice = Choice(self.logs, name, client)
        self.chosen = sorted(choice.clients or ()) if client else []
        self.waits = [wait for wait in waits if not client or wait.client in self.chosen]
        names = {partition.name for partition in run.partitions}
        known = sorted(run.account.groups.by_name.items())
        groups = [it for key, it in known if key in choice.groups and names.intersection(it.owners)]
        if not groups:
            who = f"member of group {name}" if name else "group member"
            raise Missing(empty_text(run, "groups", f"No {who} has a partition yet."))
        self.group = max(groups, key=self._count_changes)
        starts_of(run, "group_id", self.group.states)  # it refuses members that share a name
        self.plot = Plot(self.logs, self.group)
        self.say = Sentences(self.plot)
        self.lanes = self._choose_lanes()
        self.owners = {it.name for owner in self.group.owners.values() for _, it in owner}
        self.members = self._choose_members()
        self.colours = {who: run.colours.of_reader(who) for who in self.members}
        self.others = self.group.states.keys() - self.members
        every = self._merge_changes()
        chosen = self._choose_changes(every)
        self.film = Film(
            group=self.group.name,
            times=times_of(self.plot, [partition.name for partition in self.lanes]),
            lanes=[self.logs.lane(partition) for partition in self.lanes],
            steps=list(self._steps(chosen)),
        )
        note = left_out(
            partition=len(self.plot.partitions) - len(self.lanes),
            steps=len(every) - len(chosen),
        )
        others = choices_text("group", (each.name for each in groups if each is not self.group))
        hidden = choices_text("client", map(self.logs.name, self.others))
        self.note = paragraph(others, hidden, note, self.logs.note_on(self.group.states))

    # --- what fits into the picture ---
    def _count_changes(self, group: Group) -> int:
        return sum(change.moment > self.run.before for change in group.changes)

    def _choose_lanes(self) -> list[Partition]:
        """Prefer the partitions with repeats, then those that have moved, then the unread ones."""
        plot = self.plot
        last = self.run.last
        repeated = {read.partition.name for read in plot.repeats + plot.refetches}
        readers = self.group.readers_at(last)

        def rank(name: str) -> tuple[bool, ...]:
            return name not in repeated, name not in plot.moves, name in readers

        owners = self.group.owners
        own = [
            it for it in plot.partitions if any(who in self.chosen for _, (who, _) in owners[it])
        ]
        chosen = sorted(own or plot.partitions, key=rank)[:MOST_PARTITIONS]
        return [partition for name, partition in plot.partitions.items() if name in chosen]

    def _choose_members(self) -> list[str]:
        """Prefer the chosen member, the one that has begun the latest episode, and the owners."""
        states = self.group.states
        involved = [change.who for change in self.plot.focus if change.who in states]
        latest = (self.group.owners[partition.name].last.name for partition in self.lanes)
        owners = filter(None, latest)
        chosen = first_few(
            [*states.keys() & self.chosen, *involved[:1], *owners, *states], MOST_MEMBERS
        )
        return sorted(chosen, key=self._place_of)

    def _place_of(self, who: str) -> tuple[float, int]:
        """A member stands beside its latest partitions, so that few lines cross."""
        owners = [self.group.owners[partition.name] for partition in self.lanes]
        now = [at for at, owner in enumerate(owners) if owner.last.name == who]
        ever = [at for at, owner in enumerate(owners) if any(it.name == who for _, it in owner)]
        return mean(now or ever or [len(owners)]), self.logs.order_of(who)

    def _merge_changes(self) -> list[Series]:
        """The changes in the span, in a list for each step."""
        latest = {read.consumer: read.moment for read in self.plot.repeats}
        changes = [Change(moment, "again", who) for who, moment in latest.items()]
        changes += [Change(seek.moment, "seek", seek.who) for seek in self.plot.seeks]
        for change in self.group.changes:
            is_empty = change.kind == "assign" and not change.partitions
            if self.run.before < change.moment <= self.plot.closed and not is_empty:
                changes.append(change)
        changes.sort(key=moment_of)
        return [list(alike) for _, alike in groupby(changes, _subject_of)]

    def _choose_changes(self, steps: list[Series]) -> list[Series]:
        if len(steps) > MOST_STEPS:
            steps = [changes for changes in steps if changes[-1].moment >= self.plot.since]
        kinds = [changes[0].kind for changes in steps]
        return [steps[number] for number in chosen_steps(kinds)]

    # --- steps ---
    def _steps(self, chosen: list[Series]) -> Iterator[Step]:
        if chosen:
            before = chosen[0][0].moment - 1
            if sentence := self.say.sharing(before):
                yield self._step(before, sentence)
        for changes in chosen:
            yield self._step(changes[-1].moment, self.say.step(changes))
        state = self.say.error(self.waits), self.say.waiting(self.waits)
        summary = paragraph(self.say.summary(), *state)
        yield self._step(self.run.last, summary)

    def _step(self, moment: int, sentence: str) -> Step:
        rows = [self._row(partition, moment) for partition in self.lanes]
        members: list[Member] = []
        for who in self.members:
            state = self.group.states[who].at(moment)
            if state in ("left", "silent") and who not in self.owners:
                state = "was idle"
            owned = self.group.owned_by(who, moment)
            if state == "member" and self.plot.group.is_paused[who].at(moment):
                state = "paused"
                owned = []
            members.append([self.logs.name(who), state, len(owned), self.colours[who]])
        if self.others:  # they share a box, so that each partition has a line to its owner
            count = sum(it.at(moment).name in self.others for it in self.group.owners.values())
            members.append([f"{len(self.others)} more", "member" if count else "", count, 0])
        time = self.plot.until if moment == self.run.last else self.run.history.time_of(moment)
        return Step(moment=moment, time=time, sentence=sentence, rows=rows, members=members)

    def _row(self, partition: Partition, moment: int) -> OwnedRow:
        """A record has the colour of its latest reader."""
        reading = self.plot.readings[partition]
        records = stored_in(partition, moment)
        looks = []
        for record in records:
            readers = [self.colours.get(it.consumer, 0) for it in reading.reads_of(record, moment)]
            if readers:
                looks.append(Look(readers[-1], record.state, former=readers[0]))
            else:
                looks.append(Look(mark=record.state or "unread"))
        who, hold = self.plot.holders[partition.name].at(moment)
        return OwnedRow(
            **self.logs.row(partition, moment, looks, reading.surprises(records, moment)),
            owner=self.logs.name(who),
            hold=hold,
            committed=self.plot.committed(partition, moment),
            lag=self.plot.lag(partition, moment),
            verb=self.logs.verb_of(*self.group.states),
        )


def _subject_of(change: Change) -> object:
    """Several members join, give up or get partitions in one step."""
    if change.kind in ("join", "rejoin", "revoke", "assign", "unplugged"):
        return change.kind
    return change.kind, change.who
