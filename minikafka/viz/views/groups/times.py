"""The time chart of `Groups` (groups.time.js): who has read each partition, and when nobody has.

orders-0  [A               ]|[A     ]
orders-1  [B     ]///////////[A     ]       times are in µs since the run began
                 B killed
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TypedDict

from minikafka.simulator.account.members import ENDS, SILENCES
from minikafka.viz.views.groups.plot import Plot, Span
from minikafka.viz.views.run import first_moment

MOST_REBALANCES = 60
MOST_EVENTS = 120


class Event(TypedDict):
    time: int
    kind: str  # a key of EVENTS in groups.time.js
    who: str  # the name of a member, a broker or a topic, or "listener"


class Times(TypedDict):
    since: int
    until: int
    protocol: str  # see `Plot.protocol`
    rebalances: list[int]  # their times
    earlier: int  # the number of rebalances that the chart has no room for
    events: list[Event]
    lanes: list[list[Span]]  # one for each drawn partition


def times_of(plot: Plot, partitions: Iterable[str]) -> Times:
    run = plot.run
    began = run.history.time_of(first_moment(plot.group.generation, default=0))
    since = max(run.since, began, *plot.rebalances[:-MOST_REBALANCES])
    events = [each for each in _events(plot) if since <= each["time"] <= plot.until]
    events.sort(key=lambda event: event["time"])
    return Times(
        since=since,
        until=plot.until,
        protocol=plot.protocol,
        rebalances=plot.rebalances[-MOST_REBALANCES:],
        earlier=len(plot.rebalances[:-MOST_REBALANCES]),
        events=events[-MOST_EVENTS:],
        lanes=[
            [span for span in plot.spans(name) if span["until"] >= since] for name in partitions
        ],
    )


def _events(plot: Plot) -> Iterator[Event]:
    """The events that the time chart marks: changes of the group, seeks, and brokers' faults."""
    run = plot.run
    has_begun = False
    for moment, kind, who, _, why in plot.group.changes:
        has_begun = has_begun or kind == "assign"
        if kind in SILENCES or (has_begun and kind not in ("assign", "revoke")):
            reason = why if why in ("session timeout", "replaced") else kind
            name = plot.logs.name(who)
            if kind == "unplugged":
                name = "listener"
            elif kind == "removed" and plot.group.states[who].at(moment) not in ENDS:
                name = f"old {name}"
            yield Event(time=run.history.time_of(moment), kind=reason, who=name)

    for moment, who in plot.group.unnoticed_pauses():
        yield Event(time=run.history.time_of(moment), kind="paused", who=plot.logs.name(who))
    for seek in plot.seeks:
        yield Event(
            time=run.history.time_of(seek.moment), kind="seek", who=plot.logs.name(seek.who)
        )

    brokers = {name for each in run.history.partitions.values() for name in each.logs}
    for moment, event in run.events("killed", "crashed", "paused", "stopped"):
        if event.node in brokers and moment not in run.account.idle_kills:
            yield Event(time=event.time, kind=event.kind, who=event.node)
