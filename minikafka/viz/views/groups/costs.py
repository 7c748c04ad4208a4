"""What the changes of a group's membership have cost.

A partition is *unread* while it has no live owner. Ownership begins when the member has taken the
partition. It ends when the member gives it up, or when the coordinator removes the member, even if
the member does not know that yet. A member that is only paused or cut off counts as alive.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from minikafka.simulator.account.members import Group
from minikafka.simulator.account.reads import repeats_in
from minikafka.viz.kit.run import Run

SECOND = 1_000_000


class GroupCost(NamedTuple):
    """The cost of a group's membership changes."""

    unread_s: float  # summed over all partitions
    revoked: int  # how often a member gave up a partition
    repeated: int  # how often a record was processed again; in your own run, read again
    lag: int  # records beyond the committed offsets at the end of the run


def cost_of(run: Run, name: str) -> GroupCost:
    """The cost of a group within the run's span of time."""
    group = run.account.groups.by_name[name]
    unread_us = revoked = lag = 0
    for partition in run.partitions:
        if partition.name not in group.owners:
            continue
        states = [*_states(run, group, partition.name), (run.until, "")]
        for (since, state), (until, _) in pairwise(states):
            if state != "read":
                unread_us += until - since
            revoked += state == "revoked" and since > run.since
        high_watermark = partition.log_at(run.last).high_watermark.at(run.last)
        lag += max(0, high_watermark - max(0, partition.commits[name].at(run.last)))
    return GroupCost(round(unread_us / SECOND, 1), revoked, _repeats(run, name), lag)


def _states(run: Run, group: Group, partition: str) -> Iterator[tuple[int, str]]:
    """Each time at which a partition becomes "read", "revoked" or otherwise "unread"."""
    yield run.since, "unread"
    was_held = False
    for moment, (who, hold) in group.owners[partition]:
        if moment > run.last:
            return
        time = max(run.since, run.history.time_of(moment))
        member = group.states[who].at(moment) if who else ""
        if hold:
            yield time, "read" if hold != "dead" or member in ("paused", "cut") else "unread"
        elif was_held:
            yield time, "revoked" if member in ("member", "left") else "unread"
        was_held = bool(hold)


def _repeats(run: Run, name: str) -> int:
    """The members of a built-in scenario report their work. Of others, only the reads are known."""
    work = (event.what for _, event in run.events_so_far("processed"))
    if processed := Counter((each["partition"], each["offset"]) for each in work):
        return processed.total() - len(processed)
    chosen = set(run.partitions)
    reads = (it for it in run.account.reads.all if it.group == name and it.moment <= run.last)
    repeats = repeats_in(read for read in reads if read.partition in chosen)
    return sum(len(same[0].offsets) for same in repeats)
