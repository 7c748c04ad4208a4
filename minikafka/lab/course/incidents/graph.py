"""The graph of an incident: the lag of each partition, and below it what the customers notice.

The lag alone cannot judge a remedy, because it also falls when a group skips its records.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil
from textwrap import wrap

from minikafka.engine import alarms
from minikafka.lab.course.incidents.services import System
from minikafka.lab.course.scratch.diagrams import Diagram
from minikafka.simulator.account import account_of
from minikafka.simulator.history import ABSENT
from minikafka.viz.shapes import Picture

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
    curves: dict[int, Curve] = {}
    for partition in history.all_partitions():
        for time in times if partition.topic == system.topic else ():
            moment = history.moment_at(time * 1_000)
            group = system.groups[max(since for since in system.groups if since <= time)]
            if (offset := partition.commits[group].at(moment)) != ABSENT:
                lag = alarms.lag(partition.log_at(moment).high_watermark.at(moment), offset)
                curves.setdefault(partition.index, []).append((time, lag))
    return curves


def graph_of(system: System, heading: str) -> Diagram:
    """The run so far."""
    picture, end, remedy = Picture(WIDTH, label=heading), system.now_ms, system.remedy_ms
    for line in (line for part in heading.splitlines() for line in wrap(part, 95)):
        picture.text(0, picture.height + 12, line, size=13, bold=not picture.height)
        picture.height += LINE
    top, step = picture.height + 8, STEP_MS * ceil(end / 60_000)
    times = [end - past for past in range(0, int(end), step)][::-1]
    lags = {str(index): curve for index, curve in lags_of(system, times).items()}
    _draw_panel(picture, "Kafka: the lag of each partition", lags, end, 100, "read")
    spans = [(it.sent_ms, min(it.handled_ms, it.failed_ms)) for it in system.ledger.values()]
    waiting = [(time, sum(since <= time < until for since, until in spans)) for time in times]
    _draw_panel(
        picture, "The shop: records that wait for a confirmation", {"": waiting}, end, 50, "write"
    )
    for kind, moments in system.mistakes.items():
        y, words = picture.height + 10, WORDS.get(kind, kind)
        has_ended = remedy is not None and not system.harms[kind]  # the verdict does not count it
        colour, ink = ("edge", "ink-3") if has_ended else ("lost", "lost-text")
        for place in sorted({round(_x(time, end)) for time in moments}):
            picture.line(place, y - 4, place, y + 6, stroke=colour, stroke_width=2)
        picture.text(RIGHT + 8, y + 5, words + ", before" * has_ended, ink, bold=not has_ended)
        picture.label += f"\n{words}{', before' * has_ended}"
        picture.height += LINE
    for time in dict.fromkeys(remedy or ()):
        x = _x(time, end)
        picture.line(x, top + LINE, x, picture.height, stroke="ink", stroke_dasharray="4 3")
    if remedy:
        picture.text(_x(remedy[1], end) + 4, top + LINE + 12, "your remedy", bold=1)
    picture.height += LINE
    for second in range(0, int(end / 1_000) + 1, 10 * ceil(end / 100_000)):
        x = _x(1_000 * second, end)
        picture.text(x, picture.height - 3, f"{second} s", "ink-3", 11, text_anchor="middle")
    return Diagram(picture)


def _x(time: float, end: float) -> float:
    return LEFT + (RIGHT - LEFT) * time / end


def _draw_panel(
    picture: Picture, title: str, curves: Mapping[str, Curve], end: float, height: int, colour: str
) -> None:
    """Add curves at the bottom. Partitions whose curves end at one height share a label."""
    peak = max((count for curve in curves.values() for _, count in curve), default=0)
    most, bottom = 50 * ceil(max(peak, 1) / 50), picture.height + 28 + height
    picture.text(LEFT, bottom - height - 6, title, "ink-2")
    for count, y in (0, bottom), (most, bottom - height):
        picture.line(LEFT, y, RIGHT, y, stroke="line")
        picture.text(LEFT - 5, y + 4, str(count), "ink-3", 11, text_anchor="end")
    labels: dict[float, list[str]] = {}
    for name, curve in sorted(curves.items(), key=lambda pair: pair[1][-1][1]):
        points = [(_x(time, end), bottom - height * count / most) for time, count in curve]
        picture.polyline(points, stroke=colour, stroke_width=1.8)
        y = points[-1][1]
        labels.setdefault(next((it for it in labels if it - y < 13), y), []).append(name)
    for y, names in labels.items():
        words = (
            f"partition {', '.join(sorted(names, key=int))}" if names[0] else str(curves[""][-1][1])
        )
        picture.text(RIGHT + 8, y + 4, words, f"{colour}-text")
        picture.width = max(picture.width, RIGHT + 8 + 6.5 * len(words))
    picture.height = bottom + 4
