"""Choose the moments of a run at which `Segments` gets the state of a log.

Between two neighbouring moments, all new batches go into the active file, which has a row. So the
replay can draw every frame from the two states. The exception is a log with many files and batches:
its replay shows how a few files fill, and skips the files between them.
"""

from __future__ import annotations

from bisect import bisect_left
from itertools import pairwise

from minikafka.node import MS
from minikafka.simulator.account.history import Segment
from minikafka.simulator.account.log_history import ABSENT
from minikafka.viz.views.segments.files import RETENTIONS, Files, sample
from minikafka.viz.views.segments.ruler import Rulers

MOST_SINGLES = 40
"""Up to this many batches each get a step. More arrive in `GROUPS`, which end at long pauses."""
GROUPS = 6
LONG_PAUSE = 0.15
"""The share of the time from the first batch to the last from which a pause is long."""
MOST_INCIDENTS = 15
"""The replay of a run with more failures, restarts and the like begins at a later moment."""
CHECK_US = 50 * MS
"""Files that are deleted within this time belong to one retention check."""


def moments_of(files: Files, chosen: list[Segment], rulers: Rulers | None) -> list[tuple[int, str]]:
    """The moment and the kind of each step. `Step` in files.py lists the kinds.

    A search has no `rulers`, and needs no moments between the events.
    """
    incidents = _incidents(files)
    # A topic that was deleted and created again begins anew.
    absences = [moment for moment, end in files.log.end if end == ABSENT and moment in files.span]
    first = max([files.run.before, *absences])
    appends = [moment for moment in files.appends if first < moment <= files.last]
    if appends and files.log.end.at(first) <= 0:
        first = appends[0] - 1
    first = max([first, *sorted(incidents)[:-MOST_INCIDENTS]])

    checks = _checks(files, chosen)
    kinds = _changes_of(files, chosen, checks) | incidents
    if rulers:
        marks = _samples(files, appends) + rulers.crossing_appends()
        marks += [check.start - 1 for check in checks]
        for moment in [*kinds, files.last + 1]:
            marks += _last_before(appends, moment)
        filled = _filled(files, first, [*marks, *kinds, *sample(appends, GROUPS)])
        marks += [copy.appended for file in filled for copy in files.copies[file][-1:]]
        if rulers.unit == "ms":  # the batches of a group arrive at an even pace
            marks += sample(appends, GROUPS)
        way = [moment for moment in marks if not any(moment in check for check in checks)]
        kinds = dict.fromkeys(way, "way") | _changes_of(files, filled, checks) | kinds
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


def _checks(files: Files, chosen: list[Segment]) -> list[range]:
    """The moments of each retention check that gets a step, up to its last deletion.

    Those are the first check, and the checks that delete a chosen file or all records.
    """
    history, log = files.run.history, files.log
    checks: list[range] = []
    for removal in sorted(file.removed for file in files.gone):
        earlier = history.moment_at(history.time_of(removal) - CHECK_US)
        start = max([earlier, *_last_before(files.appends, removal)]) + 1
        if checks and start in checks[-1]:
            start = checks.pop().start
        checks.append(range(start, removal + 1))
    return checks[:1] + [
        check
        for check in checks[1:]
        if any(file.removed in check for file in chosen)
        or log.start.at(check[-1]) == log.end.at(check[-1])
    ]


def _filled(files: Files, first: int, moments: list[int]) -> list[Segment]:
    """The files that are seen to fill: the first few, and those that are active at the moments."""
    later = [file for file in files.segments if file.opened > first]
    active = [file for moment in [first, *moments] for file in files.active_at(moment)]
    return later[:GROUPS] + active


def _changes_of(files: Files, begun: list[Segment], checks: list[range]) -> dict[int, str]:
    """When these files begin, and when these retention checks end.

    One check may delete several files, and begin an empty one. That is a single step.
    """
    beginnings = map(files.beginning_of, begun)
    kinds = {at: "open" for at in beginnings if not any(at in check for check in checks)}
    return kinds | {check[-1]: "delete" for check in checks}


def _samples(files: Files, appends: list[int]) -> list[int]:
    """The appends and flushes that get a step, and the last deletion in each long pause."""
    time_of = files.run.history.time_of
    flushes = files.flushes.moments(files.span.start, files.last) if files.flushes else []
    are_few = len(appends) <= MOST_SINGLES
    moments = appends + sample(flushes, MOST_SINGLES) if are_few else flushes[-1:]
    for earlier, later in pairwise(appends):
        span_us = time_of(appends[-1]) - time_of(appends[0])
        if time_of(later) - time_of(earlier) > LONG_PAUSE * span_us:
            deletions = [file.removed for file in files.gone if earlier < file.removed < later]
            moments += [earlier, *deletions[-1:], later]
    return moments


def _last_before(moments: list[int], until: int) -> list[int]:
    """The last of these sorted moments before `until`, in a list that is empty if there is none."""
    count = bisect_left(moments, until)
    return moments[count - 1 : count]
