"""How far each consumer's program has read in each log, at every moment of a run.

A *cursor* is the next offset that a program gets. Its consumer's position can be ahead of it,
because a loop over a consumer takes many records at once, and may end after the first.

If a consumer does not record its polls, its cursor is the next offset that it fetches. Its library
may fetch a record again without any seek, so the record counts once, and the move is not told.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from minikafka.simulator.account import Account
from minikafka.simulator.account.entries import EXITS
from minikafka.simulator.account.history import ABSENT, Batch, Partition, Timeline
from minikafka.simulator.account.kills import KILLS, kills_in, namesake_ends
from minikafka.simulator.account.reads import Read, ranges_of
from minikafka.viz.kit.kills import STOPPED
from minikafka.viz.kit.run import Run, moment_of

GAVE_UP = "gave up the partition"
RESTARTED = "restarted"
ENDINGS = {
    "revoke": GAVE_UP,
    "left": "left its group",
    "paused": "was paused",
    "cut": "was cut off",
    "slow": "was too slow",
    "removed": "was removed",
    "disconnected": "disconnected",
    "unplugged": "was connected until the listener closed",
}
"""The words for each way in which a group member loses partitions. It may still read on."""
DEATHS = (*KILLS.values(), STOPPED)
OF_PROGRAMS = {"process_started": RESTARTED, "process_ended": STOPPED, "process_failed": STOPPED}
ALL_ENDINGS = {*DEATHS, *ENDINGS.values(), RESTARTED}


class Deed(NamedTuple):
    """Something that has happened to a partition, such as a write, a read or an offset commit.

    It usually concerns the offsets from `first` up to `end`. A reader that jumps goes from `first`
    to `end`, and a commit has its offset in `end`.
    """

    moment: int
    kind: str  # `Sentences.step` has the words for each
    who: str  # usually a client or a group
    partition: Partition
    first: int = 0
    end: int = 0
    records: int = 0  # how many
    batch: Batch | None = None  # the one with its first record


class Cursor(NamedTuple):
    """The next offset that a consumer's program gets from a partition."""

    next: int = ABSENT
    ended: str = ""  # why its program no longer reads this partition

    @property
    def is_reading(self) -> bool:
        return self.next != ABSENT and not self.ended


class Cursors(dict[Partition, dict[str, Timeline[Cursor]]]):
    """How far each consumer's program has read over time, by partition and then by consumer."""

    def __init__(self, run: Run, unrecorded: set[str]) -> None:
        for partition in run.partitions:
            self[partition] = defaultdict(lambda: Timeline(Cursor()))
        self.deeds: list[Deed] = []  # of the kinds "read", "begin", "seek" and "reset"
        self._run = run
        self._account = run.account
        self._unrecorded = unrecorded
        self._named = {partition.name: partition for partition in run.partitions}
        reads = list(self._reads())
        moves = [*self._positions(reads), *self._rebalances(), *self._endings(), *reads]
        for deed in sorted(moves, key=moment_of):
            if deed.partition in self:
                self._follow(deed)

    def _reads(self) -> Iterator[Deed]:
        """A "read" `Deed` for each poll or fetch. A fetch that only repeats records is a "seek"."""
        fetched: dict[object, set[int]] = defaultdict(set)
        for reads in self._account.reads.polls:
            read = reads[0]
            who, partition, end = read.consumer, read.partition, reads[-1].offsets.stop
            if not read.is_polled:
                reads = [new for each in reads for new in _first_fetches(each, fetched)]
            if reads:
                first, count = reads[0].offsets.start, sum(len(each.offsets) for each in reads)
                yield Deed(read.moment, "read", who, partition, first, end, count, reads[0].batch)
            else:
                yield Deed(read.moment, "seek", who, partition, end=end)

    def _positions(self, reads: list[Deed]) -> Iterator[Deed]:
        """A `Deed` for each new position of a consumer: "reached" by reading, or else a "seek".

        The engine's consumer reports which positions it has reached by reading. For a tiny
        consumer, a poll at the same time shows it.
        """
        history = self._run.history
        reached = {report.after for report in self._account.calls_of("position_reached")}
        polled = {}
        for read in reads:
            time = history.time_of(read.moment)
            polled[time, read.who, read.partition, read.end] = read.moment
        for moment, event in self._run.events_so_far("position"):
            who = event.node
            partition = history.partition_of(event.what)
            offset = event.what["offset"]
            poll = polled.get((event.time, who, partition, offset), -1)
            kind = "reached" if moment in reached or moment <= poll else "seek"
            yield Deed(moment, kind, who, partition, end=offset)

    def _endings(self) -> Iterator[Deed]:
        """A `Deed` whenever a consumer ends, returns or loses a partition, or a topic goes."""
        partitions_of = defaultdict(list)  # by consumer
        for partition in self:
            for who in partition.positions:
                partitions_of[who].append(partition)
        for moment, who, words in lives_in(self._account):
            yield from (Deed(moment, words, who, partition) for partition in partitions_of[who])
        for moment, event in self._run.events_so_far("partitions_revoked", "partitions_lost"):
            words = GAVE_UP if event.kind == "partitions_revoked" else ENDINGS["removed"]
            for name in self._named.keys() & event.what["partitions"]:
                yield Deed(moment, words, event.node, self._named[name])
        for _, who, _, moment, what in self._account.calls_of("reading"):
            kept = set(what["partitions"])  # `assign` has replaced its partitions
            for partition in partitions_of[who]:
                if (partition.topic, partition.index) not in kept:
                    yield Deed(moment, GAVE_UP, who, partition)
        for partition in self:
            for moment in partition.deletions:
                if moment <= self._account.last:
                    yield Deed(moment, "drop", "", partition)

    def _rebalances(self) -> Iterator[Deed]:
        """A `Deed` for each partition that a member loses in its group, or resumes reading.

        "resume" is only for another library, which shows no new position if it continues where it
        has stopped.
        """
        for group in self._account.groups.by_name.values():
            for change in group.changes:
                for name in self._named.keys() & change.partitions:
                    deed = Deed(change.moment, change.kind, change.who, self._named[name])
                    if change.kind in ENDINGS:
                        yield deed._replace(kind=ENDINGS[change.kind])
                    elif change.kind == "assign" and change.who in self._unrecorded:
                        committed = deed.partition.commits[group.name].at(change.moment)
                        yield deed._replace(kind="resume", end=committed)

    def _follow(self, deed: Deed) -> None:
        """Update a consumer's next offset after a `Deed`. Deleting a topic resets all consumers."""
        cursors = self[deed.partition]
        if deed.kind == "drop":
            for timeline in cursors.values():
                timeline.set(deed.moment, Cursor())
            return
        old = cursors[deed.who].last if deed.who in cursors else Cursor()
        new = self._after(deed, old)
        if new != old:
            cursors[deed.who].set(deed.moment, new)

    def _after(self, deed: Deed, old: Cursor) -> Cursor:
        """A consumer's `Cursor` after a `Deed`. Adds reads and jumps to `self.deeds` on the way."""
        if deed.kind == "read":
            self.deeds.append(deed)
            position = deed.partition.positions[deed.who].at(deed.moment)
            if _is_gap(deed, deed.end, position):
                return Cursor(position)
            return Cursor(deed.end)
        if deed.kind == "resume":
            has_moved = old.ended and deed.end != ABSENT
            return Cursor(deed.end if has_moved else old.next)
        if deed.kind in ALL_ENDINGS or deed.kind == "resumed":
            return old if old.next == ABSENT else Cursor(old.next, _ending(old.ended, deed.kind))
        if not old.ended and _is_gap(deed, old.next, deed.end):
            return Cursor(deed.end)
        if deed.kind == "reached":
            return old
        kind = _kind_of_jump(deed, old)
        is_known = kind != "seek" or deed.who not in self._unrecorded
        if is_known and deed.end != max(0, old.next):
            self.deeds.append(deed._replace(kind=kind, first=old.next))
        return Cursor(deed.end)


def _first_fetches(read: Read, fetched: dict[object, set[int]]) -> list[Read]:
    """The parts of a read that its consumer has not `fetched` before. Adds them to those."""
    known = fetched[read.consumer, read.batch]
    new = sorted(set(read.offsets) - known)
    known.update(new)
    return [read.part(offsets.start, offsets.stop) for offsets in ranges_of(new)]


def lives_in(account: Account) -> list[tuple[int, str, str]]:
    """When each node or its program has ended, RESTARTED or "resumed", with the words for that."""
    kills = kills_in(account)
    strikes = {kill.moment: kill.how for kill in kills if kill.has_struck}
    survived = namesake_ends(account)
    lives = [(kill.moment, kill.node, kill.how) for kill in kills if not kill.has_struck]
    nodes = defaultdict(list)
    for node, program in account.programs.items():
        nodes[program].append(node)
    kinds = *EXITS, "started", "resumed", "closed", *OF_PROGRAMS
    for moment, (_, who, kind, _, _) in account.events_of(*kinds):
        if kind in EXITS and moment not in survived:
            lives.append((moment, who, strikes.get(moment, STOPPED)))
        elif kind in ("started", "resumed"):
            lives.append((moment, who, RESTARTED if kind == "started" else kind))
        elif kind in OF_PROGRAMS:
            lives += [(moment, node, OF_PROGRAMS[kind]) for node in nodes[who]]
        elif how := account.hang_ups.get(moment):
            lives.append((moment, who, ENDINGS[how]))
    return sorted(lives)


def _ending(old: str, news: str) -> str:
    """Why a consumer does not read a partition, if it did not for the `old` reason before `news`.

    The first reason stays for as long as it describes the consumer.
    """
    if news == "resumed":
        return ENDINGS["removed"] if old == ENDINGS["paused"] else old
    if news == RESTARTED:
        return news if old in DEATHS else old
    if news in DEATHS:
        return old if old in (*DEATHS, GAVE_UP) else news
    return old if old and (old, news) != (ENDINGS["cut"], ENDINGS["removed"]) else news


def _kind_of_jump(deed: Deed, old: Cursor) -> str:
    """Why a position has jumped: "begin", "seek", or "reset" if the old one is outside the log."""
    if not old.is_reading:
        return "begin"
    log = deed.partition.log_at(deed.moment)
    start = log.start.at(deed.moment)
    end = log.end.at(deed.moment)
    return "seek" if start <= old.next <= end else "reset"


def _is_gap(deed: Deed, first: int, end: int) -> bool:
    """Whether a range of offsets has only markers, aborted records and compacted ones.

    A consumer passes such offsets without returning a record. An empty range is no gap.
    """
    if first >= end:
        return False
    moment = deed.moment
    log = deed.partition.log_at(moment)
    while first < end and (batch := log.batch_with(first, moment)):
        if batch.marker or log.marker_of(batch, moment) == "abort":
            first = batch.end
        elif log.is_compacted(batch, first, moment):
            first += 1
        else:
            break
    return first >= end
