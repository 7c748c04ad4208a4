"""The timeouts that run against a group's members: a silent one's session, and a late poll."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import MS
from minikafka.simulator.account.history import NOT_YET
from minikafka.simulator.account.members import SILENCES
from minikafka.viz.views.groups.plot import Plot

SESSION = "session_timeout_ms"


class Timer(NamedTuple):
    """A time in which a member has sent no heartbeat, or has not called `poll`."""

    who: str
    lacks: str  # "heartbeat" or "poll"
    first: int  # the moment at which it begins
    end: int  # the moment at which it is over, or NOT_YET
    since: int  # in µs since the run began, like `deadline`
    deadline: int | None  # None if the timeout is unknown


def timers_of(plot: Plot) -> Iterator[Timer]:
    history = plot.run.history
    for moment, kind, who, *_ in plot.group.changes:
        if kind == "slow":
            deadline = history.time_of(moment)
            since = deadline - plot.poll_limit(who)
            yield Timer(who, "poll", history.moment_at(since), moment, since, deadline)
        elif kind in SILENCES and kind != "unplugged":
            yield _silence(plot, who, moment)
    for moment, who in plot.group.unnoticed_pauses():
        end = plot.end_of_pause(who, moment)
        since = history.time_of(moment)
        yield Timer(who, "heartbeat", moment, end, since, _session_end(plot, who, moment))


def _silence(plot: Plot, who: str, first: int) -> Timer:
    """The timer of a member that has ended unannounced. It runs until the group removes it."""
    time_of = plot.run.history.time_of
    end = min(plot.group.states[who].moments(first + 1, NOT_YET), default=NOT_YET)
    deadline = _session_end(plot, who, first)
    for change in plot.group.changes:
        if change.who == who and change.moment > first and change.kind in (*SILENCES, "removed"):
            if change.kind == "removed" and change.why != "replaced":
                end = change.moment
                deadline = time_of(end)
            break
    return Timer(who, "heartbeat", first, end, time_of(first), deadline)


def _session_end(plot: Plot, who: str, moment: int) -> int | None:
    """When a classic member's session expires, if it sends nothing after this moment."""
    group = plot.group
    timeout_ms = group.sessions_ms.get(who)
    if who in plot.logs.settings:
        timeout_ms = plot.logs.setting(who, SESSION) or ConsumerConfig.DEFAULTS[SESSION]
    if not timeout_ms or not group.assignor:
        return None
    signs = [each for each in group.details if each.kind == "heartbeat"]
    signs += [each for each in group.changes if each.kind == "assign"]
    moments = (each.moment for each in signs if each.who == who and each.moment <= moment)
    return plot.run.history.time_of(max(moments, default=moment)) + timeout_ms * MS
