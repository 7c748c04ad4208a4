"""The timing of a group's replay: the points at which it takes a picture, and the time to each.

    ── way ──►│ act ── way ── act │── way ──►
              └────── a part ─────┘

An *act* is a moment that a sentence tells. The clock stands while the picture shows it. On a *way*
the clock runs, and records are written, read and committed. view.director.js has the timing rule.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, NamedTuple

from minikafka.node import MS
from minikafka.simulator.account.history import Partition, Timeline
from minikafka.viz.views.groups.plot import Plot
from minikafka.viz.views.groups.timers import Timer

WORD_MS = 500  # as in view.director.js
LOOK_MS = 500  # likewise
ACTS_MS = 1_200  # the least time for all acts of a part
MOST_WAIT_MS = 6_000  # a shorter wait plays in real time, or as slowly as its sentence needs
CHANGE_MS = 160  # for a write, a read or a commit on a way
CLOCK_MS = 2_000  # for the clock to cross the whole run
MOST_WAY_MS = 1_600
MOST_ACTS = 8  # of a part; the others are shown on its ways
MOST_RECORDS = 12_000  # in all pictures of one way, because each takes time to compute
LEAST_POINTS = 3  # that a way may have, however long the logs are
WAITS = ("wait", "stall", "frozen")  # for a timeout, a busy member, or a pause that ends in time


class Instant(NamedTuple):
    moment: int
    time: int  # in µs since the run began; it may lie between two moments


class Part(NamedTuple):
    """The stretch of a run that one sentence tells."""

    begin: Instant
    end: Instant
    kind: str  # that of a `Change`, one of WAITS, "opening", "earlier", "lull", "read" or "commit"
    sentence: str
    acts: tuple[int, ...] = ()
    is_sudden: bool = False  # its sentence then stays during the way after it

    def overlaps(self, other: Part) -> bool:
        return self == other or (self.begin < other.end and other.begin < self.end)


class Point(NamedTuple):
    """An instant of the replay, and the movement that leads to it."""

    at: Instant
    ms: float
    share: float = 1  # the logs and lines move only in this last share of `ms`
    part: Part | None = None  # if the movement is under the sentence of this coming part
    is_act: bool = False


class Pace:
    """Turns the parts of a replay into its points."""

    def __init__(self, plot: Plot, lanes: list[Partition], timers: list[Timer]) -> None:
        run = plot.run
        self._history = run.history
        self.start = Instant(max(0, run.before), run.since)
        self.end = Instant(run.last, plot.until)
        self._most_points = max(LEAST_POINTS, MOST_RECORDS // (1 + sum(map(run.reach, lanes))))

        timelines: list[Timeline[Any]] = [*plot.group.states.values(), *plot.holders.values()]
        moments = {timer.end for timer in timers}
        for partition in lanes:
            reads = plot.readings[partition].reads.values()
            moments.update(read.moment for same in reads for read in same)
            moments.update(moment for moment, _ in partition.commits[plot.group.name])
            for log in partition.logs.values():
                for moment, _ in (*log.high_watermark, *log.start):
                    if partition.log_at(moment) is log:
                        moments.add(moment)
        moments.update(moment for timeline in timelines for moment, _ in timeline)
        self._moments = sorted(moments)  # at which the picture changes

    def part(self, kind: str, sentence: str, acts: list[int], is_sudden: bool = False) -> Part:
        few = (*acts[:-1][: min(MOST_ACTS, self._most_points) - 1], acts[-1])
        return Part(self.before(acts[0]), self._at(acts[-1]), kind, sentence, few, is_sudden)

    def between(self, begin: Instant, end: Instant, share: float) -> Instant:
        time = begin.time + int(share * (end.time - begin.time))
        return Instant(min(end.moment, max(begin.moment, self._history.moment_at(time))), time)

    def length_ms(self, parts: list[Part]) -> float:
        own = (self._own_ms(part) + LOOK_MS for part in parts if not part.is_sudden)
        return sum(own) + sum(ms for _, _, ms in self._aftermaths(parts))

    def points(self, parts: list[Part]) -> Iterator[tuple[Part | None, list[Point]]]:
        """Each part with the points that lead to its end, and last the points to the run's end."""
        way = [Point(parts[0].begin, 0)] if parts and not parts[0].is_sudden else []
        for part, (begin, end, ms) in zip(parts, self._aftermaths(parts), strict=True):
            yield part, [*way, *self._within(part)]
            way = self._way(begin, end, ms) if begin < end else []
        if not way or way[-1].at != self.end:
            way.append(Point(self.end, 0))
        yield None, way

    def _at(self, moment: int) -> Instant:
        return Instant(moment, min(self.end.time, self._history.time_of(moment)))

    def before(self, moment: int) -> Instant:
        """The instant just before a moment, so that the time chart does not show its event yet."""
        return Instant(moment - 1, max(self._at(moment).time - 1, self._at(moment - 1).time))

    def _changes(self, begin: Instant, end: Instant) -> list[int]:
        first, last = (bisect_right(self._moments, each.moment) for each in (begin, end))
        return self._moments[first:last]

    def _way_ms(self, begin: Instant, end: Instant) -> float:
        clock_ms = CLOCK_MS * (end.time - begin.time) / max(1, self.end.time - self.start.time)
        return min(MOST_WAY_MS, max(0, clock_ms) + CHANGE_MS * len(self._changes(begin, end)))

    def _own_ms(self, part: Part) -> float:
        least_ms: float = ACTS_MS
        if part.kind in WAITS:
            least_ms = min(MOST_WAIT_MS, (part.end.time - part.begin.time) / MS)
        return max(least_ms, _reading_ms(part) - LOOK_MS)

    def _aftermaths(self, parts: list[Part]) -> Iterator[tuple[Instant, Instant, float]]:
        """The way after each part: its beginning, its end and its length."""
        ends = [*(part.begin for part in parts[1:]), self.end]
        for part, end in zip(parts, ends, strict=False):
            ms = self._way_ms(part.end, end)
            yield part.end, end, max(ms, _reading_ms(part)) if part.is_sudden else ms

    def _within(self, part: Part) -> list[Point]:
        if part.is_sudden:
            return [Point(part.end, 0)]
        points = [] if part.acts else self._way(part.begin, part.end, self._own_ms(part))
        reached = part.begin
        for moment in part.acts:
            before = self.before(moment)
            if reached < before:
                points += self._way(reached, before, self._way_ms(reached, before))
            reached = self._at(moment)
            points.append(Point(reached, ACTS_MS, is_act=True))
        scale = self._own_ms(part) / sum(point.ms for point in points)
        return [point._replace(ms=point.ms * scale, part=part) for point in points]

    def _way(self, begin: Instant, end: Instant, ms: float) -> list[Point]:
        """A point for each change, or points at equal intervals if the changes are too many."""
        changes = self._changes(begin, end)
        most = max(1, min(self._most_points, int(2 * ms / CHANGE_MS)))
        if len(changes) > most:
            slices = [self.between(begin, end, number / most) for number in range(1, most)]
            return [Point(instant, ms / most) for instant in (*slices, end)]

        instants = [self._at(moment) for moment in changes]
        change_ms = min(CHANGE_MS, ms / (len(changes) + 1))
        clock_ms = ms - change_ms * len(changes)
        points = []
        for number, (last, instant) in enumerate(pairwise([begin, *instants, end])):
            is_change = number < len(changes)
            if end.time > begin.time:
                share = (instant.time - last.time) / (end.time - begin.time)
            else:
                share = not is_change
            point_ms = clock_ms * share + change_ms * is_change
            points.append(Point(instant, point_ms, min(1, 2 * CHANGE_MS / max(1, point_ms))))
        return points


def _reading_ms(part: Part) -> int:
    return len(part.sentence.split()) * WORD_MS
