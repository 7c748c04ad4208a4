"""The timeouts that run against a group's members: a silent one's session, and a late poll."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, NamedTuple

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import MS
from minikafka.simulator.account.history import NOT_YET, cluster_of
from minikafka.simulator.account.members import SILENCES
from minikafka.viz.kit.run import Run
from minikafka.viz.views.groups.plot import Plot, between

SESSION = "session_timeout_ms"
LEAST_STALL_US = 5_000_000  # a member that polls again sooner is only at work

Poll = tuple[int, int, bool]  # its time in µs, its moment, and whether it ends a member's work


class Timer(NamedTuple):
    """A time in which a member has sent no heartbeat, has not called `poll`, or has stalled."""

    who: str
    kind: str  # one of WAITS in ways.py
    lacks: str  # "heartbeat", "poll" or "progress"
    first: int  # the moment at which it begins
    end: int  # the moment at which it is over, or NOT_YET
    since: int  # in µs since the run began, like `deadline`
    deadline: int | None  # None if the timeout is unknown
    stall: int = 0  # its length in µs, if a member does not poll, but stays within the limit


def timers_of(plot: Plot) -> Iterator[Timer]:
    history = plot.run.history
    for moment, kind, who, *_ in plot.group.changes:
        if kind == "slow":
            deadline = history.time_of(moment)
            since = deadline - plot.poll_limit(who)
            yield Timer(who, "wait", "poll", history.moment_at(since), moment, since, deadline)
        elif kind in SILENCES and kind != "unplugged":
            yield _silence(plot, who, moment)
    for moment, who in plot.group.unnoticed_pauses():
        end = plot.next_change(who, moment)
        since = history.time_of(moment)
        yield Timer(who, "frozen", "heartbeat", moment, end, since, _session_end(plot, who, moment))
    polls = _polls_of(plot.run)
    for who in plot.group.states:
        yield from _stalls(plot, who, polls[who])
    for stall in plot.stalls:
        first, end = (history.moment_at(time) for time in (stall.since, stall.until))
        end = end if stall.is_over else NOT_YET
        yield Timer(stall.client, "blocked", "progress", first, end, stall.since, None)


def _polls_of(run: Run) -> dict[str, list[Poll]]:
    """Each consumer's polls that have returned records, and its next call of `poll` after each.

    The trace does not show the calls after an empty poll, nor those of another library or of tiny.
    """
    reporters = {report.node for report in run.account.calls_of("first_poll")}
    polls = defaultdict(list)
    for read, *_ in run.account.reads.polls:
        if read.consumer in reporters:
            polls[read.consumer].append((read.time_us, read.moment, False))
    for report in run.account.calls_of("next_poll"):
        polls[report.node].append((report.time, report.after, True))
    return polls


def _stalls(plot: Plot, who: str, polls: list[Poll]) -> Iterator[Timer]:
    """The long times from a poll that has returned records to the next poll."""
    run = plot.run
    state = plot.group.states[who]
    polls = [*polls, (run.until, NOT_YET, True)]
    for (since, first, is_done), (until, last, _) in pairwise(sorted(polls)):
        if is_done or until - since < LEAST_STALL_US or state.at(first) != "member":
            continue
        end = min(last + 1, plot.next_change(who, first))
        if end <= run.last:
            until = min(until, run.history.time_of(end))
        if until - since >= LEAST_STALL_US and state.at(end) != "slow":
            deadline = since + plot.poll_limit(who)
            yield Timer(who, "stall", "poll", first, end, since, deadline, until - since)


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
    return Timer(who, "wait", "heartbeat", first, end, time_of(first), deadline)


def _session_end(plot: Plot, who: str, moment: int) -> int | None:
    """When a member's session expires, if it sends nothing after this moment."""
    group = plot.group
    if group.assignor:
        timeout_ms = group.sessions_ms.get(who)
        if who in plot.logs.settings:
            timeout_ms = plot.logs.setting(who, SESSION) or ConsumerConfig.DEFAULTS[SESSION]
    else:
        timeout_ms = _group_session_ms(plot, moment)
    signs = between(plot.signs_of_life[who], -1, moment)
    last = plot.run.history.time_of(signs[-1].moment if signs else moment)
    return last + timeout_ms * MS if timeout_ms else None


def _group_session_ms(plot: Plot, moment: int) -> int | None:
    """The session timeout with KIP-848: the group's own, or else the one that all brokers have."""
    own = None
    for at, (*_, what) in plot.run.events_so_far("config_changed"):
        is_session = what["config"] == "consumer.session.timeout.ms"
        if at <= moment and is_session and what["resource"] == plot.group.name:
            own = what["value"]
    hosts: list[Any] = plot.run.sim.broker_hosts(cluster_of(min(plot.brokers)) or None)
    usual = {getattr(host.node.config, f"group_consumer_{SESSION}", None) for host in hosts}
    timeouts = {int(own)} if own else usual
    return timeouts.pop() if len(timeouts) == 1 else None
