"""What `Groups` tells about a group: its latest rebalances, its pauses, and its repeated reads."""

from __future__ import annotations

from itertools import pairwise
from typing import NamedTuple, TypedDict

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import MS
from minikafka.simulator.account.history import ABSENT, NOT_YET, Partition
from minikafka.simulator.account.members import ENDS, Change, Group
from minikafka.simulator.account.reads import Read, polled
from minikafka.viz.views.offsets.logs import Logs
from minikafka.viz.views.offsets.reading import Reading
from minikafka.viz.views.run import first_moment, moment_of

POLL_LIMIT = "max_poll_interval_ms"
DEFAULT_LIMIT_MS = ConsumerConfig.DEFAULTS[POLL_LIMIT]
WORTH_TELLING = ("assign", "killed", "disconnected", "slow", "removed", "drop")
"""Members that only leave at the end of a program are not worth the last sentence."""


class Move(NamedTuple):
    """A partition's owners. A new partition has no old one."""

    old: str
    new: str


class Span(TypedDict):
    """A time in which a partition was read, or in which it has lacked something."""

    since: int
    until: int
    who: str
    colour: int
    lacks: str  # "reader", "owner", "poll" or ""


class Plot:
    """The last sentence is about the episodes in `told`, and `focus` is the latest of them."""

    def __init__(self, logs: Logs, group: Group) -> None:
        run = logs.run
        self.run = run
        self.group = group
        self.logs = logs
        self.partitions = {each.name: each for each in run.partitions if each.name in group.owners}
        self.readings = {
            each: Reading(self.logs, each, group.name, group.states)
            for each in self.partitions.values()
        }
        self.closed = self._closed()
        """The moment at which the listener has ended the group's story, or else the last one."""
        self.episodes = [
            changes
            for episode in group.episodes()
            if (changes := [change for change in episode if change.moment <= self.closed])
            if changes[-1].moment > run.before
        ]
        self.told = self._choose_episodes()
        self.focus: list[Change] = []
        self.before = run.last  # the moment before the focus
        self.since = run.last  # the first moment that is told
        if self.told:
            self.focus = self.told[-1]
            self.before = self.focus[0].moment - 1
            self.since = self.told[0][0].moment
        self.moves = self.moves_between(self.before, run.last)
        self.reads = [reads for each in self.readings.values() for reads in each.reads.values()]
        again = (it for reads in self.reads for it in polled(reads)[1:])
        self.repeats = [
            it for it in again if it.moment > run.before and it.consumer in group.states
        ]
        """Each read of a record that the group has read before."""
        self.repeats.sort(key=moment_of)
        pairs = (pair for reads in self.reads for pair in pairwise(reads))
        self.refetches = [later for first, later in pairs if self._is_refetch(first, later)]
        self.seeks = [
            deed
            for deed in logs.cursors.deeds
            if deed.kind == "seek" and deed.moment > run.before and deed.who in group.states
            if logs.is_in(group.name, deed.who, deed.moment)
        ]
        moments = group.rebalances()
        self.rebalances = [run.history.time_of(moment) for moment in moments if moment > run.before]
        self.holders = {name: group.holders(name) for name in group.owners}

    @property
    def protocol(self) -> str:
        """Empty for an assignor that the user has written."""
        if self.group.assignor in ("range", "roundrobin", "sticky"):
            return "eager"
        return {"": "KIP-848", "cooperative-sticky": "cooperative"}.get(self.group.assignor, "")

    def _is_refetch(self, first: Read, later: Read) -> bool:
        """Whether a new real owner has fetched what an earlier one has left uncommitted."""
        who = later.consumer
        if not {first.consumer, who} <= self.run.account.outside or later.moment <= self.run.before:
            return False
        is_owner = self.group.owners[later.partition.name].at(later.moment) == (who, "read")
        if not is_owner or later.offset < self.committed(later.partition, later.moment):
            return False
        return who != first.consumer or self.group.states[who].since(later.moment) > first.moment

    def _closed(self) -> int:
        """If the listener has unplugged the last members, their removals are no news."""
        changes = self.group.changes
        unplugged = [change.moment for change in changes if change.kind == "unplugged"]
        last = max(unplugged, default=-1)
        states = (state.last for state in self.group.states.values())
        is_over = all(state in ENDS for state in states) and last > self.run.before
        later = {change.kind for change in changes if change.moment > last}
        return last if is_over and later <= {"removed"} else self.run.last

    @property
    def until(self) -> int:
        """The time at which the lanes end."""
        run = self.run
        return run.until if self.closed == run.last else run.history.time_of(self.closed)

    def _choose_episodes(self) -> list[list[Change]]:
        """The latest two that have changed a working group."""
        end = None
        for number, episode in enumerate(self.episodes, start=1):
            if any(change.kind in WORTH_TELLING for change in episode):
                end = number
        told = self.episodes[:end][-2:]
        if told and self.group.readers_at(told[0][0].moment - 1):
            return told
        return told[-1:]

    def committed(self, partition: Partition, moment: int) -> int:
        return partition.commits[self.group.name].at(moment)

    def lag(self, partition: Partition, moment: int) -> int:
        """The group lag counts only from a commit, as in kafka-consumer-groups.sh."""
        offset = self.committed(partition, moment)
        end = partition.log_at(moment).high_watermark.at(moment)
        return 0 if offset == ABSENT else max(0, end - offset)

    def moves_between(self, before: int, after: int) -> dict[str, Move]:
        moves = {}
        for name in self.partitions:
            owner = self.group.owners[name]
            old = owner.at(before).name
            new = owner.at(after).name
            if old != new:
                moves[name] = Move(old, new)
        return moves

    def has_paused(self, partition: str) -> bool:
        """Whether reading has resumed in the episodes that are told."""
        for (_, old), (moment, new) in pairwise(self.group.owners[partition]):
            if moment >= self.since and new.hold == "read" != old.hold:
                return True
        return False

    def spans(self, partition: str) -> list[Span]:
        """A member that the group has removed may have stopped reading earlier, or not at all.

        Then it is only certain that the partition has lacked an owner.
        """
        spans: list[Span] = []
        end = self.until
        leader = self.partitions[partition].leader
        if not leader.at(self.run.last) and leader.since(self.run.last) > 0:  # it was deleted
            end = self.run.history.time_of(leader.since(self.run.last))

        def begin(time: int, who: str, lacks: str) -> None:
            time = min(time, end)
            if spans:
                time = max(time, spans[-1]["since"])
                spans[-1]["until"] = time
            name = self.logs.name(who)
            colour = self.run.colours.of_reader(who)
            spans.append(Span(since=time, until=end, who=name, colour=colour, lacks=lacks))

        unowned = self.unowned_since(partition)
        if unowned is not None:
            begin(self.run.history.time_of(unowned), "", "reader")
        for moment, (who, hold) in self.holders[partition]:
            now = self.run.history.time_of(moment)
            state = self.group.states[who].at(moment)
            if hold == "read":
                begin(now, who, "")
            elif not spans[-1]["lacks"]:
                if state == "slow":  # its last poll was that long ago
                    limit_ms = self.logs.setting(who, POLL_LIMIT) or DEFAULT_LIMIT_MS
                    begin(now - limit_ms * MS, who, "poll")
                begin(now, "", "owner" if state in ("removed", "cut") and not hold else "reader")
        return [span for span in spans if span["since"] < span["until"] or span is spans[-1]]

    def unowned_since(self, partition: str) -> int | None:
        """Since when a partition has waited for its first owner. None if it has not waited."""
        created = first_moment(self.partitions[partition].leader)
        formed = first_moment(self.group.generation, default=0)
        taken = first_moment(self.group.owners[partition])
        return max(created, formed) if formed < created < taken or taken == NOT_YET else None
