"""Choose the moments of a run at which `Segments` gets the state of a log.

Between two neighbouring moments, the files that have a row only grow, and all new batches go into
one of those files or into none. So the replay can draw every frame from the two states.
"""

from __future__ import annotations

from bisect import bisect_left
from itertools import pairwise

from minikafka.simulator.account.history import Segment
from minikafka.simulator.account.log_history import ABSENT
from minikafka.viz.views.segments.files import RETENTIONS, Files, sample

MOST_SINGLES = 40
"""Up to this many batches each get a step. More arrive in `GROUPS`, which end at long pauses."""
GROUPS = 6
LONG_PAUSE = 0.15
"""The share of the time from the first batch to the last from which a pause is long."""
MOST_INCIDENTS = 15
"""The replay of a run with more failures, restarts and the like begins at a later moment."""


def moments_of(files: Files, rows: list[Segment], is_replayed: bool) -> list[tuple[int, str]]:
    """The moment and the kind of each step. `Step` in files.py lists the kinds."""
    incidents = _incidents(files)
    # A topic that was deleted and created again begins anew.
    absences = [moment for moment, end in files.log.end if end == ABSENT and moment in files.span]
    first = max([files.run.before, *absences])
    appends = [moment for moment in files.appends if first < moment <= files.last]
    if appends and files.log.end.at(first) <= 0:
        first = appends[0] - 1
    first = max([first, *sorted(incidents)[:-MOST_INCIDENTS]])

    kinds = _changes_of_rows(files, rows) | incidents
    if is_replayed:
        kinds = dict.fromkeys(_on_the_way(files, rows, appends, kinds), "way") | kinds
    steps = [(moment, kind) for moment, kind in kinds.items() if first < moment <= files.last]
    return [(first, "begin"), *sorted(steps), (files.last, "end")]


def _incidents(files: Files) -> dict[int, str]:
    """Failures and restarts, cuts, DeleteRecords requests, and changes of a retention limit."""
    kinds = {moment: files.events[moment].kind for moment in files.ends + files.starts[1:]}
    for moment in files.moments("log_start_offset"):
        if files.events[moment].what.get("reason") not in RETENTIONS:
            kinds[moment] = "trim"
    for moment, _ in files.configs:
        if any(
            files.limit_at(name, moment) != files.limit_at(name, moment - 1) for name in RETENTIONS
        ):
            kinds[moment] = "limit"
    kinds |= dict.fromkeys(files.cuts, "cut")
    return {moment: kind for moment, kind in kinds.items() if moment in files.span}


def _changes_of_rows(files: Files, rows: list[Segment]) -> dict[int, str]:
    """When each row's file begins and is deleted.

    One retention check may delete several files, and begin an empty one. That is a single step.
    """
    time_of = files.run.history.time_of
    checks = {time_of(moment): moment for moment in sorted(file.removed for file in files.gone)}
    kinds = {}
    for file in rows:
        beginning = files.beginning_of(file)
        if beginning > file.opened or checks.get(time_of(beginning), -1) < beginning:
            kinds[beginning] = "open"
        if file.removed in files.span:
            kinds[checks[time_of(file.removed)]] = "delete"
    return kinds


def _on_the_way(
    files: Files, rows: list[Segment], appends: list[int], kinds: dict[int, str]
) -> list[int]:
    """The moments between the events: appends, flushes, and the last state before each event."""
    history = files.run.history
    flushes = files.flushes.moments(files.span.start, files.last) if files.flushes else []
    closings = [files.beginning_of(new) for old, new in pairwise(files.segments) if old in rows]
    moments = list(closings)
    if len(appends) <= MOST_SINGLES:
        moments += appends + sample(flushes, MOST_SINGLES)
    else:
        long_us = LONG_PAUSE * (history.time_of(appends[-1]) - history.time_of(appends[0]))
        moments += sample(appends, GROUPS) + flushes[-1:]
        for earlier, later in pairwise(appends):
            if history.time_of(later) - history.time_of(earlier) > long_us:
                moments += [earlier, later]
    for moment in [*kinds, *closings, files.last + 1]:
        count = bisect_left(appends, moment)
        moments += appends[count - 1 : count]
        if kinds.get(moment) == "delete":
            moments.append(history.moment_at(history.time_of(moment) - 1))
    return moments
