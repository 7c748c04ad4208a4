"""The graph of an incident: the lag of each partition, and below it what the customers notice.

The lag alone cannot judge a remedy, because it also falls when a group skips its records.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from math import ceil
from textwrap import wrap

from minikafka.engine import alarms
from minikafka.lab.course.helpers.diagrams import Diagram
from minikafka.lab.course.incidents.services import System
from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import ABSENT
from minikafka.viz.render.shapes import Picture

LEFT, RIGHT, WIDTH, LINE = 36, 560, 700, 17  # in pixels
STEP_MS = 400
"""The shop sends once a second, so samples at whole seconds would all meet the same phase."""
WORDS = {
    "failed": "send failed",
    "reordered": "out of order",
    "unreal": "not an order",
    "one_copy": "only one copy",
}

Curve = list[tuple[float, int]]
"""Times in ms, each with a count."""


def lags_of(system: System, times: Sequence[float]) -> dict[int, Curve]:
    """As in Kafka's tools, a partition without a committed offset has no lag."""
    assert system.sim.trace is not None
    history = account_of(system.sim.trace).history
    partitions = [it for it in history.all_partitions() if it.topic == system.topic]
    curves: dict[int, Curve] = {it.index: [] for it in partitions}
    for time in times:
        moment = history.moment_at(time * 1_000)
        group = system.group_at(time)
        for partition in partitions:
            committed = partition.commits[group].at(moment)
            if committed != ABSENT:
                end = partition.log_at(moment).high_watermark.at(moment)
                curves[partition.index].append((time, alarms.lag(end, committed)))
    return {index: curve for index, curve in curves.items() if curve}


def _unconfirmed(system: System, times: Sequence[float]) -> Curve:
    """A record waits until it is handled, or until its send has failed."""
    spans = [(it.sent_ms, min(it.handled_ms, it.failed_ms)) for it in system.ledger.values()]
    return [(time, sum(since <= time < until for since, until in spans)) for time in times]


def graph_of(system: System, heading: str) -> Diagram:
    """The run so far."""
    end = system.now_ms
    step = STEP_MS * ceil(end / 60_000)
    times = [end - past for past in reversed(range(0, int(end), step))]
    graph = Graph(heading, end, step)
    graph.add_lags(lags_of(system, times))
    graph.add_unconfirmed(_unconfirmed(system, times))
    for kind, moments in system.mistakes.items():
        is_forgiven = system.remedy_ms is not None and not system.harms[kind]
        graph.add_marks(WORDS.get(kind, kind), moments, is_forgiven)
    if system.remedy_ms:
        graph.add_remedy(*system.remedy_ms)
    graph.add_axis()
    return Diagram(graph.picture)


class Graph:
    """Each part is added below the one before. All share one axis of time, which ends at `end`."""

    def __init__(self, heading: str, end: float, step: int) -> None:
        self.picture = picture = Picture(WIDTH, label=heading)
        self.end = end
        self.step = step  # between two points of a curve
        for part in heading.splitlines():
            for line in wrap(part, 95):
                is_first = picture.height == 0
                picture.text(0, picture.height + 12, line, size=13, bold=is_first)
                picture.height += LINE
        self.top = picture.height + 8 + LINE

    def add_lags(self, lags: dict[int, Curve]) -> None:
        """Partitions whose curves end at about the same height share a label."""
        indexes = sorted(lags, key=lambda index: lags[index][-1][1])
        curves = [lags[index] for index in indexes]
        ends = self._add_panel("Kafka: the lag of each partition", curves, 100, "read")
        labels: dict[float, list[int]] = {}
        for index, y in zip(indexes, ends, strict=True):
            place = next((it for it in labels if it - y < 13), y)
            labels.setdefault(place, []).append(index)
        for y, together in labels.items():
            names = ", ".join(map(str, sorted(together)))
            self._add_label(y, f"partition {names}", "read-text")

    def add_unconfirmed(self, curve: Curve) -> None:
        title = "The shop: records that wait for a confirmation"
        (y,) = self._add_panel(title, [curve], 50, "write")
        _, count = curve[-1]
        self._add_label(y, str(count), "write-text")

    def add_marks(self, words: str, times: Sequence[float], is_forgiven: bool) -> None:
        """A row for one kind of harm. It is grey if the remedy has ended that harm."""
        picture = self.picture
        y = picture.height + 10
        colour, ink = "lost", "lost-text"
        if is_forgiven:
            colour, ink = "edge", "ink-3"
            words += ", before"
        for x in sorted({round(self._x(time)) for time in times}):
            picture.line(x, y - 4, x, y + 6, stroke=colour, stroke_width=2)
        picture.text(RIGHT + 8, y + 5, words, ink, bold=not is_forgiven)
        picture.label += f"\n{words}"
        picture.height += LINE

    def add_remedy(self, began: float, ended: float) -> None:
        picture = self.picture
        for time in sorted({began, ended}):
            x = self._x(time)
            picture.line(x, self.top, x, picture.height, stroke="ink", stroke_dasharray="4 3")
        picture.text(self._x(ended) + 4, self.top + 12, "your remedy", bold=1)

    def add_axis(self) -> None:
        self.picture.height += LINE
        y = self.picture.height - 3
        step = 10 * ceil(self.end / 100_000)
        for second in range(0, int(self.end / 1_000) + 1, step):
            x = self._x(1_000 * second)
            self.picture.text(x, y, f"{second} s", "ink-3", 11, text_anchor="middle")

    def _add_panel(self, title: str, curves: list[Curve], height: int, colour: str) -> list[float]:
        """Returns the y at which each curve ends."""
        picture = self.picture
        peak = max((count for curve in curves for _, count in curve), default=0)
        most = 50 * ceil(max(peak, 1) / 50)
        top = picture.height + 28
        bottom = top + height
        picture.text(LEFT, top - 6, title, "ink-2")
        for count, y in (0, bottom), (most, top):
            picture.line(LEFT, y, RIGHT, y, stroke="line")
            picture.text(LEFT - 5, y + 4, str(count), "ink-3", 11, text_anchor="end")
        ends = []
        for curve in curves:
            for piece in self._pieces_of(curve):
                points = [(self._x(time), bottom - height * count / most) for time, count in piece]
                picture.polyline(points, stroke=colour, stroke_width=1.8)
            ends.append(points[-1][1])
        picture.height = bottom + 4
        return ends

    def _pieces_of(self, curve: Curve) -> list[Curve]:
        """A line across a gap would show a lag for a time in which the partition had none."""
        pieces = [curve[:1]]
        for (before, _), (time, count) in pairwise(curve):
            if round(time - before) > self.step:
                pieces.append([])
            pieces[-1].append((time, count))
        return pieces

    def _add_label(self, y: float, words: str, colour: str) -> None:
        self.picture.text(RIGHT + 8, y + 4, words, colour)
        self.picture.width = max(self.picture.width, RIGHT + 8 + 6.5 * len(words))

    def _x(self, time: float) -> float:
        return LEFT + (RIGHT - LEFT) * time / self.end
