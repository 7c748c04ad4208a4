"""Finds the facts that `Groups` shows: a group's latest rebalances, pauses and repeated reads."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from itertools import pairwise
from typing import NamedTuple, TypedDict

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import MS
from minikafka.simulator.account.causes import Fact
from minikafka.simulator.account.history import ABSENT, ADMINISTRATOR, NOT_YET, Partition, Timeline
from minikafka.simulator.account.kills import KILLS
from minikafka.simulator.account.members import ENDS, SILENCES, Change, Group
from minikafka.simulator.account.reads import Read, polled
from minikafka.viz.kit.kills import STOPPED
from minikafka.viz.kit.run import first_moment, moment_of
from minikafka.viz.views.offsets.cursors import RESTARTED, lives_in
from minikafka.viz.views.offsets.logs import Logs
from minikafka.viz.views.offsets.reading import Reading

POLL_LIMIT = "max_poll_interval_ms"
DEFAULT_LIMIT_MS = ConsumerConfig.DEFAULTS[POLL_LIMIT]
RETURNS = ("started", "resumed")
OUTAGES = ("killed", "crashed", "paused", "stopped", *RETURNS)  # of a broker
LIVES = {RESTARTED: "started", STOPPED: "silent", "resumed": "resumed"}
LIVES |= dict.fromkeys(KILLS.values(), "killed")
RESETS = ("reset", "rewind", "forget")
"""A committed offset is set by an administrator, moved back by a client, or lost or removed."""
WORTH_TELLING = ("assign", "killed", "disconnected", "slow", "removed", "drop")
"""The kinds of change that make the summary prefer a rebalance to later ones without them.

So it skips members that only leave at the end of a program.
"""


class Move(NamedTuple):
    """A partition's old and new owner. The old one is "" if the partition has had none."""

    old: str
    new: str


class Handover(NamedTuple):
    """A partition's change of owner, with the moment at which each of the two got it."""

    old: str
    got: int
    new: str
    taken: int


class Span(TypedDict):
    """A time in which one member has read a partition, or in which nobody has read it."""

    since: int  # in µs since the run began, like `until`
    until: int
    who: str  # the member that reads or fails to poll, or ""
    colour: int  # the number of that member's colour
    lacks: str  # what the partition has lacked: "reader", "owner", "poll", "progress", or ""


class Plot:
    """The facts about one group that `Groups` tells: its rebalances, moves and repeated reads.

    An *episode* is a list of changes, from a cause to the assignments that follow. The summary
    explains the episodes in `told`, and `focus` is the latest of them.
    """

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
        self.episodes = self._episodes_in_span()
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
        self.repeats = self._repeats()
        pairs = (pair for reads in self.reads for pair in pairwise(reads))
        self.refetches = [read for pair in pairs if (read := self._refetch(*pair))]
        self.seeks = [
            deed
            for deed in logs.cursors.deeds
            if deed.kind == "seek" and deed.moment > run.before and deed.who in group.states
            if logs.is_in(group.name, deed.who, deed.moment)
        ]

        moments = group.rebalances()
        self.rebalances = [run.history.time_of(moment) for moment in moments if moment > run.before]
        self.holders = {name: group.holders(name) for name in group.owners}
        self.brokers = {name for each in run.history.partitions.values() for name in each.logs}
        self.formed = max(run.before, first_moment(group.generation, default=0))
        self.outages = list(self._outages())
        self.resets = sorted(self._resets(), key=moment_of)
        self.states = self._states()
        self.stalls = [
            stall
            for stall in run.account.stalls.between(run.since, self.until)
            if stall.goal == "read" and stall.place in self.partitions
            if stall.client in group.states
            if stall.shares()[0][0] != (Fact("own pause"),)  # a pause is drawn as such
        ]

    @property
    def protocol(self) -> str:
        """The rebalance protocol: "eager", "cooperative", "KIP-848", or "" if it is unknown."""
        if self.group.assignor in ("range", "roundrobin", "sticky"):
            return "eager"
        return {"": "KIP-848", "cooperative-sticky": "cooperative"}.get(self.group.assignor, "")

    @cached_property
    def signs_of_life(self) -> dict[str, list[Change]]:
        """Each member's heartbeats, and whatever else renews its session."""
        signs = [each for each in self.group.details if each.kind == "heartbeat"]
        if self.group.assignor:
            signs += [each for each in self.group.changes if each.kind == "assign"]
        by_member = defaultdict(list)
        for sign in sorted(signs, key=moment_of):
            by_member[sign.who].append(sign)
        return by_member

    def _episodes_in_span(self) -> list[list[Change]]:
        episodes = []
        for episode in self.group.episodes():
            changes = [change for change in episode if change.moment <= self.closed]
            if changes and changes[-1].moment > self.run.before:
                episodes.append(changes)
        return episodes

    def _outages(self) -> Iterator[Change]:
        """The faults of the cluster's brokers since the group has formed, and their returns."""
        run = self.run
        down = set()
        for moment, (_, node, kind, *_) in run.events_so_far(*OUTAGES):
            if (
                node not in self.brokers
                or moment <= self.formed
                or moment in run.account.idle_kills
            ):
                continue
            if kind not in RETURNS:
                down.add(node)
            if node in down:
                yield Change(moment, kind, node)

    def _resets(self) -> Iterator[Change]:
        """The commits that an administrator has set, and those that have gone back or vanished."""
        for name, partition in self.partitions.items():
            commits = partition.commits[self.group.name]
            for moment in commits.moments(self.formed + 1, self.run.last):
                who = partition.committers.get((self.group.name, moment), "")
                if who == ADMINISTRATOR:
                    yield Change(moment, "reset", "administrator", [name])
                elif commits.at(moment) < commits.at(moment - 1) and partition.leader.at(moment):
                    yield Change(moment, "rewind" if who else "forget", who or "group", [name])

    def _states(self) -> dict[str, Timeline[str]]:
        """Each member's label: its state in the group, unless its process shows something newer."""
        lives: dict[str, dict[int, str]] = defaultdict(dict)
        for moment, who, words in lives_in(self.run.account):
            if words in LIVES:
                lives[who][moment] = LIVES[words]
        owners = {owner.name for each in self.group.owners.values() for _, owner in each}
        labels = {}
        for who, states in self.group.states.items():
            is_paused = self.group.is_paused[who]
            labels[who] = label = Timeline("")
            for moment in sorted({at for at, _ in (*states, *is_paused)} | lives[who].keys()):
                state = states.at(moment)
                if state == "member" and is_paused.at(moment):
                    state = "paused"
                elif state in SILENCES and states.since(moment) < moment:
                    state = _label_after(label.last, lives[who].get(moment, ""))
                elif state in ("left", "silent") and who not in owners:
                    state = "was idle"
                label.set(moment, state)
        return labels

    def _repeats(self) -> list[Read]:
        """The reads in the span of records that the group has read before, in order."""
        repeats = []
        for reads in self.reads:
            for read in polled(reads)[1:]:
                if read.moment > self.run.before and read.consumer in self.group.states:
                    repeats.append(read)
        return sorted(repeats, key=moment_of)

    def _refetch(self, first: Read, later: Read) -> Read | None:
        """The uncommitted records that a real client has fetched again after taking a partition."""
        who = later.consumer
        if not {first.consumer, who} <= self.run.account.outside or later.moment <= self.run.before:
            return None
        is_owner = self.group.owners[later.partition.name].at(later.moment) == (who, "read")
        is_new = who != first.consumer or self.group.states[who].since(later.moment) > first.moment
        begin = max(later.offsets.start, self.committed(later.partition, later.moment))
        has_uncommitted = begin in later.offsets
        return (
            later.part(begin, later.offsets.stop)
            if is_owner and is_new and has_uncommitted
            else None
        )

    def _closed(self) -> int:
        """The moment at which the picture of the group ends, which is usually the span's last.

        It ends earlier if the listener has disconnected the last members, because the group is
        then certain to remove them.
        """
        changes = self.group.changes
        unplugged = [change.moment for change in changes if change.kind == "unplugged"]
        last = max(unplugged, default=-1)
        states = (state.last for state in self.group.states.values())
        is_over = all(state in ENDS for state in states) and last > self.run.before
        later = {change.kind for change in changes if change.moment > last}
        return last if is_over and later <= {"removed"} else self.run.last

    @property
    def until(self) -> int:
        """The time at which the picture's time axis ends, in µs."""
        run = self.run
        return run.until if self.closed == run.last else run.history.time_of(self.closed)

    def _choose_episodes(self) -> list[list[Change]]:
        """The one or two latest rebalances, each as a list of changes, that the summary explains.

        The earlier of two counts only if the group was already reading before it.
        """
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
        """The high watermark minus the group's committed offset, or 0 without a commit."""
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

    def handovers(self, partition: str) -> list[Handover]:
        """A partition's changes of owner in the time that the summary explains."""
        owners = self.group.owners[partition]
        takings = [(who, moment) for moment, (who, hold) in owners if hold == "read"]
        handovers = (Handover(*old, *new) for old, new in pairwise(takings))
        return [each for each in handovers if each.old != each.new and each.taken >= self.since]

    def poll_limit(self, who: str) -> int:
        """A member's max.poll.interval.ms, in µs."""
        return int((self.logs.setting(who, POLL_LIMIT) or DEFAULT_LIMIT_MS) * MS)

    def next_change(self, who: str, moment: int) -> int:
        """The next moment at which a member pauses, resumes or changes its state, or NOT_YET."""
        timelines = self.group.is_paused[who], self.group.states[who]
        return min(
            [NOT_YET, *(at for each in timelines for at in each.moments(moment + 1, NOT_YET))]
        )

    def reads_between(self, before: int, last: int) -> list[Read]:
        """The group's reads after the moment `before`, up to the moment `last`."""
        readings = self.readings.values()
        return [read for each in readings for read in between(each.in_order, before, last)]

    def is_unread(self, partition: str, first: int, last: int) -> bool:
        """Whether a partition has had no reader, and no read, between two moments."""
        if between(self.readings[self.partitions[partition]].in_order, first, last):
            return False
        return self.holders[partition].at(first).hold != "read"

    def count_paused(self) -> int:
        """In how many partitions reading has paused in the time that the summary explains."""
        since = self.run.history.time_of(self.since)
        stalled = {stall.place for stall in self.stalls if stall.until > since}
        return sum(name in stalled or self._has_resumed(name) for name in self.partitions)

    def _has_resumed(self, partition: str) -> bool:
        for (_, old), (moment, new) in pairwise(self.group.owners[partition]):
            if moment >= self.since and new.hold == "read" != old.hold:
                return True
        return False

    def spans(self, partition: str) -> list[Span]:
        """A partition's history, as the times in which it was read and the gaps between them.

        A member that the group has removed may have stopped reading earlier, or not at all. Such a
        gap therefore only says that the partition has lacked an owner.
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
                    begin(now - self.poll_limit(who), who, "poll")
                begin(now, "", "owner" if state in ("removed", "cut") and not hold else "reader")
        return [span for span in spans if span["since"] < span["until"] or span is spans[-1]]

    def unowned_since(self, partition: str) -> int | None:
        """The moment since which a partition has waited for its first owner, if it has waited."""
        created = first_moment(self.partitions[partition].leader)
        formed = first_moment(self.group.generation, default=0)
        taken = first_moment(self.group.owners[partition])
        return max(created, formed) if formed < created < taken or taken == NOT_YET else None


def between[T: (Read, Change)](items: list[T], before: int, last: int) -> list[T]:
    """Of items in the run's order, those after the moment `before`, up to the moment `last`."""
    first, end = (bisect_right(items, moment, key=moment_of) for moment in (before, last))
    return items[first:end]


def _label_after(old: str, news: str) -> str:
    """The label of a member that has fallen silent, after `news` from LIVES or after nothing."""
    if news == "resumed":  # too late, because its session has expired
        return "removed" if old == "paused" else old
    return old if not news or {old, news} <= {"killed", "silent"} else news
