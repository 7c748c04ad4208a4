"""The time chart of `Groups` (groups.time.js): who has read each partition, and when nobody has.

orders-0  [A               ]|[A     ]
orders-1  [B     ]///////////[A     ]       times are in µs since the run began
                 B killed
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TypedDict

from minikafka.simulator.account.members import ENDS, SILENCES
from minikafka.viz.kit.run import first_moment
from minikafka.viz.views.groups.plot import Plot, Span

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
    time_of = run.history.time_of
    events = [Event(time=time_of(at), kind=kind, who=who) for at, kind, who in _events(plot)]
    events = [event for event in events if since <= event["time"] <= plot.until]
    events.sort(key=lambda event: event["time"])
    return Times(
        since=since,
        until=plot.until,
        protocol=plot.protocol,
        rebalances=plot.rebalances[-MOST_REBALANCES:],
        earlier=len(plot.rebalances[:-MOST_REBALANCES]),
        events=events[-MOST_EVENTS:],
        lanes=[[it for it in _lane(plot, name) if it["until"] >= since] for name in partitions],
    )


def _lane(plot: Plot, partition: str) -> Iterator[Span]:
    """A partition's spans. Those of a reader are broken wherever it has got nothing in a stall."""
    stalls = sorted((it.since, it.until, it.name) for it in plot.stalls if it.place == partition)
    for span in plot.spans(partition):
        rest = span["since"]
        for since, until, who in [] if span["lacks"] else stalls:
            since, until = max(since, rest), min(until, span["until"])
            if who == span["who"] and since < until:
                yield span | {"since": rest, "until": since}
                yield span | {"since": since, "until": until, "lacks": "progress"}
                rest = until
        if rest == span["since"] or rest < span["until"]:
            yield span | {"since": rest}


def _events(plot: Plot) -> Iterator[tuple[int, str, str]]:
    """The moment, kind and name of each change of the group, pause, seek, reset and outage."""
    name_of = plot.logs.name
    has_begun = False
    for moment, kind, who, _, why in plot.group.changes:
        has_begun = has_begun or kind == "assign"
        if kind in SILENCES or (has_begun and kind not in ("assign", "revoke")):
            name = name_of(who)
            if kind == "unplugged":
                name = "listener"
            elif kind == "removed" and plot.group.states[who].at(moment) not in ENDS:
                name = f"old {name}"
            yield moment, why if why in ("session timeout", "replaced") else kind, name
    yield from ((moment, "paused", name_of(who)) for moment, who in plot.group.unnoticed_pauses())
    yield from ((seek.moment, "seek", name_of(seek.who)) for seek in plot.seeks)
    yield from ((each.moment, each.kind, each.who) for each in plot.outages)
    yield from ((each.moment, each.kind, name_of(each.who)) for each in plot.resets)
