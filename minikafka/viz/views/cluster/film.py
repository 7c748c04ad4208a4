"""Cuts a run into the scenes that cluster.film.js plays.

    opening ─ flow ─ change ─ flow ─ change ─ flow ─ summary

A *change* is a fault, a repair, a decision of the controller, a truncation or a rebalance. In the
*flow* between two changes, records are written, copied and read.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import pairwise
from typing import Any, NotRequired, TypedDict

from minikafka.node import MS
from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.stall import Stall
from minikafka.viz.kit.reassignments import reassignments_of
from minikafka.viz.kit.run import paragraph
from minikafka.viz.views.cluster import words
from minikafka.viz.views.cluster.past import Past
from minikafka.viz.views.cluster.selection import Selection
from minikafka.viz.views.cluster.snapshot import FAULTS, Snapshot

MOST_FAULTS = 8  # with repairs; the replay tells the latest ones, and counts the others
MOST_CHANGES = 16
MOST_STOPS = 12  # a flow with more hops is sampled at equal intervals
FIRST_HOPS = 3  # a write, its copy and its read
SAMPLES = 4
TOGETHER_US = 50 * MS
LONG_US = 1_000 * MS  # a wait for the controller gets a timer from here on
RANKS = {
    **dict.fromkeys(["fault", "repair"], 0),
    **dict.fromkeys(["truncation", "stale writes"], 1),
    **dict.fromkeys(["decision", "silence"], 2),
    **dict.fromkeys(["wait", "assign", "flow"], 3),
    **dict.fromkeys(["revoke", "in sync"], 4),
}
"""The kinds of scene. In a long replay, the higher ranks lose their sentences first."""
KINDS = {**dict.fromkeys(FAULTS, "fault"), "stopping": "decision"}
"""The scene of a node's new state. A clean shutdown counts as one fault, at its end."""


class Scene(TypedDict):
    sentence: str
    rank: int
    snapshots: list[dict[str, Any]]  # the picture moves through these
    silent: NotRequired[dict[str, int]]
    """The brokers whose silence the controller is about to notice, and when their faults began."""


class Film(TypedDict):
    opening: Scene
    scenes: list[Scene]
    summary: str
    key: NotRequired[int]  # the film plays when this changes
    doing: NotRequired[str]  # the sentence while it plays after a click; with "", it does not
    is_live: NotRequired[bool]


@dataclass
class Change:
    """Events of one kind that follow each other closely, from the `first` moment to the `last`."""

    kind: str
    first: int
    last: int


def scene(kind: str, sentence: str, *snapshots: Snapshot) -> Scene:
    return Scene(sentence=sentence, rank=RANKS[kind], snapshots=[*map(asdict, snapshots)])


class Replay:
    """The `film` of a run's span, with the `note` on what it leaves out."""

    def __init__(self, past: Past, stalls: Sequence[Stall] = ()) -> None:
        self._past = past
        self._stalls = stalls
        self._run = run = past.run
        self.last = past.snapshot(run.last)
        self._lasting = [stall for stall in stalls if stall.lasts_at(run.until)]
        changed = [it.name for it in past.partitions if self._has_changed(it)]
        changed += [stall.place for stall in stalls]
        changed += [name for name, it in past.faults.items() if any(map(self._is_fault, it))]
        self._selection = Selection(self._with_deleted_rows(self.last), changed, self._lasting)
        self._partitions = [it for it in past.partitions if it.name in self._selection.rows]
        self._snapshots: dict[int, Snapshot] = {}
        self._reads = past.reads_of(self._partitions)
        self._has_followed_a_record = False

        created = [it.assigned.moments(0, run.last)[0] for it in self._partitions]
        topic_time = run.history.time_of(min(created, default=run.last))
        together = [it for it in created if run.history.time_of(it) == topic_time]
        self._begin = max(run.before, max(together, default=self._start_of_cluster()))

        changes = self._changes()
        self._skipped = [it for it in changes if not RANKS[it.kind]][:-MOST_FAULTS]
        skipped_until = max((it.last for it in self._skipped), default=0)
        later = [it for it in changes if it.last > skipped_until or it.kind == "truncation"]
        told = sorted(later, key=lambda it: (RANKS[it.kind], -it.last))[:MOST_CHANGES]
        self.note = paragraph(self._selection.note(can_choose=not run.is_whole), *past.notes())
        if any(row.reader and row.reader.is_committed for row in self._at(run.last).rows):
            self.note = paragraph(
                self.note, "A commit lag counts from the group’s committed offset."
            )
        if len(told) < len(changes):
            self.note = paragraph(self.note, "The replay skips some changes.")
        self.film = Film(
            opening=scene("flow", words.layout(past.snapshot(self._begin)), self._at(self._begin)),
            scenes=[*self._scenes(sorted(told, key=lambda it: it.first))],
            summary=self._summary(),
        )

    def _start_of_cluster(self) -> int:
        """The moment at which all the first nodes have started."""
        time_of, last = self._run.history.time_of, self._run.last
        starts = sorted(at for it in self._past.faults.values() for at in it.moments(0, last)[:1])
        return max(at for at in starts if time_of(at) == time_of(starts[0]))

    def _with_deleted_rows(self, snapshot: Snapshot) -> Snapshot:
        """The last snapshot, with the last state of each partition that was deleted in the span."""
        rows = {row.name: row for row in snapshot.rows}
        deletions = {at for it in self._past.partitions for at in it.deletions[-1:]}
        for moment in sorted(at for at in deletions if at in self._run.span):
            rows = {row.name: row for row in self._past.snapshot(moment - 1).rows} | rows
        return replace(snapshot, rows=[*rows.values()])

    def _summary(self) -> str:
        held = {name for it in self._past.partitions for _, names in it.assigned for name in names}
        unused = [name for name in self.last.brokers if name not in held]
        added = [name for name in unused if self._past.faults[name].at(self._begin) is None]
        has_moved = any(
            move.state == "complete" and move.ended > self._begin
            for partition in self._past.partitions
            for move in reassignments_of(partition, self._run.last)
        )
        return words.summary(self.last, self._lasting, added, has_moved)

    def _is_fault(self, change: tuple[int, str | None]) -> bool:
        return change[0] in self._run.span and change[1] in FAULTS

    def _has_changed(self, partition: Partition) -> bool:
        """Whether the controller has changed a partition in the span, other than by creating it."""
        timelines = partition.elected, partition.assigned
        created = partition.assigned.moments(0, self._run.last)[:1]
        since = max([self._run.before, *created]) + 1
        return any(it.moments(since, self._run.last) for it in timelines)

    def _at(self, moment: int) -> Snapshot:
        if moment not in self._snapshots:
            self._snapshots[moment] = self._selection.of(self._past.snapshot(moment))
        return self._snapshots[moment]

    def _events(self) -> Iterator[tuple[int, str]]:
        """The moment and the kind of each event that changes the picture, other than a flow."""
        for node, faults in self._past.faults.items():
            if node in self._selection.brokers or node not in self.last.brokers:
                yield from ((at, KINDS.get(it or "", "repair")) for at, it in faults)
        cuts = [(0, self._past.cuts.at(-1)), *self._past.cuts]
        for (_, old), (moment, new) in pairwise(cuts):
            yield moment, "fault" if new > old else "repair"
        for partition in self._partitions:
            yield from self._past.changes_in(partition)

    def _changes(self) -> list[Change]:
        """The changes in the span. The start of a reassignment is apart from its end."""
        time_of = self._run.history.time_of
        starts = {at for it in self._partitions for at, target in it.moving_to if target}
        changes: list[Change] = []
        for moment, kind in sorted(
            set(self._events()), key=lambda it: (it[0], RANKS[it[1]], it[1])
        ):
            if not self._begin < moment <= self._run.last:
                continue
            last = changes[-1] if changes else None
            is_alike = last and last.kind == kind and (last.last in starts) == (moment in starts)
            if last and last.last == moment:
                continue
            if last and is_alike and time_of(moment) - time_of(last.last) <= TOGETHER_US:
                last.last = moment
            else:
                changes.append(Change(kind, moment, moment))
        return [it for it in changes if RANKS[it.kind] or self._tell(it)]

    def _tell(self, change: Change) -> str:
        """A change's sentence, or "" if the picture does not show that change."""
        return words.changes(self._at(change.first - 1), self._at(change.last))

    def _scenes(self, changes: list[Change]) -> Iterator[Scene]:
        reached = self._begin
        for change in changes:
            if sentence := self._tell(change):
                after = self._at(change.last)
                yield from self._flow(reached, change.first - 1, after)
                yield scene(change.kind, sentence, after)
                reached = change.last
        yield from self._flow(reached, self._run.last, self._at(self._run.last))

    def _flow(self, first: int, last: int, coming: Snapshot) -> Iterator[Scene]:
        """The scenes between two changes, if anything moves. `coming` ends the next change."""
        before, after = self._at(first), self._at(last)
        stops = self._stops(first, last)
        is_sampled = len(stops) > MOST_STOPS
        if is_sampled:
            stops = [stops[len(stops) * each // SAMPLES - 1] for each in range(1, SAMPLES + 1)]
        if count := sum(first < it.last <= last for it in self._skipped):
            yield scene("fault", words.skipped(count), *map(self._at, stops))
            return
        silent = _noticed(before, after, coming)
        if silent and after.time - before.time >= LONG_US:
            yield self._wait(first, stops, silent, coming)
            return

        stops = [at for previous, at in pairwise([first, *stops]) if self._moves(previous, at)]
        followed = [] if is_sampled else self._first_journey(first, stops)
        for part in filter(None, [*([stop] for stop in followed), stops[len(followed) :]]):
            end = part[-1]
            reading = [name for moment, name in self._reads if first < moment <= end]
            sentence = words.flow(
                self._at(first), self._at(end), self._written(first, end), reading
            )
            yield scene("flow", sentence, *map(self._at, part))
            first = end
        since = self._at(first).time  # the line about a stall needs its time to pass
        is_stalled = any(it.since < after.time and since < it.until for it in self._stalls)
        is_long = self._run.is_whole and after.time - since >= LONG_US
        if first < last and (is_stalled or is_long):
            yield scene("flow", "", after)

    def _wait(self, first: int, stops: list[int], silent: list[str], coming: Snapshot) -> Scene:
        """The scene in which the controller has not yet noticed that these brokers are silent."""
        now = self._at(first).time
        began = {name: self._fault_began(name, first) for name in silent}
        since = {name: self._at(moment).time for name, moment in began.items()}
        had_another_fault = any(self._fault_of(name, at - 1) for name, at in began.items())
        is_continued = had_another_fault or min(since.values()) < now - TOGETHER_US

        leaders = {row.name: row.leader for row in coming.rows}
        led = [row for row in self._at(stops[-1]).rows if row.leader in silent]
        taken_over = {row.name for row in led if leaders.get(row.name) != row.leader}
        written = self._written(first, stops[-1], taken_over)
        sentence = words.wait(coming.time - now, is_continued, written)
        kind = "stale writes" if written else "wait"
        return scene(kind, sentence, *map(self._at, stops)) | {"silent": since}

    def _fault_of(self, name: str, moment: int) -> str:
        broker = self._at(moment).brokers.get(name)
        return broker.fault if broker else ""

    def _fault_began(self, name: str, moment: int) -> int:
        """The moment from which a broker has had the fault that it has at this one."""
        timelines = self._past.faults[name], self._past.cuts
        earlier = sorted((at for it in timelines for at in it.moments(0, moment)), reverse=True)
        starts = {self._run.history.time_of(at): at for at in earlier}  # `isolate` cuts many links
        fault = self._fault_of(name, moment)
        return next((at for at in starts.values() if self._fault_of(name, at - 1) != fault), moment)

    def _first_journey(self, first: int, stops: list[int]) -> list[int]:
        """The stops that get their own sentences: the replay's first write, and where it goes."""
        if self._has_followed_a_record or not stops or not self._written(first, stops[0]):
            return []
        journey = [at for at in stops[:FIRST_HOPS] if not self._written(stops[0], at)]
        self._has_followed_a_record = len(journey) > 1
        return journey if self._has_followed_a_record else []

    def _moves(self, first: int, last: int) -> bool:
        return replace(self._at(first), time=0) != replace(self._at(last), time=0)

    def _written(self, first: int, last: int, rows: set[str] | None = None) -> Counter[str]:
        """How many records of each producer the leaders have appended between two moments."""
        written: Counter[str] = Counter()
        for row in self._past.written if rows is None else sorted(rows):
            for moment, producer, count in self._past.written[row]:
                if first < moment <= last:
                    written[producer] += count
        return written

    def _stops(self, first: int, last: int) -> list[int]:
        """The moments in a flow after each hop, and `last`.

        A *hop* brings records to a leader, a follower or a reader. Hops in different rows that
        follow each other at once share a stop. A client that turns to another broker gets one too.
        """
        time_of = self._run.history.time_of
        hops = sorted(
            (moment, partition.name)
            for partition in self._partitions
            for timeline in self._past.flowing(partition)
            for moment in timeline.moments(first + 1, last)
        )
        stops: list[int] = []
        moving: set[str] = set()
        for (previous, name), (moment, next_name) in pairwise(hops):
            moving.add(name)
            is_apart = next_name in moving or time_of(moment) - time_of(previous) > TOGETHER_US
            if is_apart and moment > previous:
                stops.append(previous)
                moving = set()
        turns = [
            at
            for it in self._partitions
            for at in self._past.routes.changes(it.name, first + 1, last)
        ]
        return sorted({*stops, *turns, last})


def _noticed(before: Snapshot, after: Snapshot, coming: Snapshot) -> list[str]:
    """The brokers that have a fault throughout a flow, and lose a role in the coming change."""
    next_rows = {row.name: row for row in coming.rows}
    demoted = set()
    for row in after.rows:
        later = next_rows.get(row.name, row)
        if later.replicas.keys() != row.replicas.keys():  # a reassignment, and not a reaction
            continue
        if later.leader != row.leader:
            demoted.add(row.leader)
        for name in row.replicas.keys() & later.replicas:
            if row.replicas[name].is_in_sync and not later.replicas[name].is_in_sync:
                demoted.add(name)
    return [
        name
        for name, broker in before.brokers.items()
        if name in demoted and broker.fault and broker.fault == after.brokers[name].fault
    ]
