"""Which links have been cut or healed together.

While a simulator listens, real time passes in a loop of cuts, so each cut has its own time.
"""

from __future__ import annotations

from collections.abc import Iterable

from minikafka.node import MS
from minikafka.trace import Event, Trace

TOGETHER_US = 50 * MS


def together(trace: Trace, faults: Iterable[tuple[int, Event]]) -> list[tuple[int, Event]]:
    """Give the cuts or repairs of one such loop the moment and the time of the last one."""
    found = list(faults)
    if not any(report.kind == "date_set" for report in trace.reports):
        return found
    for place in reversed(range(len(found) - 1)):
        _, event = found[place]
        moment, later = found[place + 1]
        is_alike = event.kind == later.kind and event.kind in ("cut", "healed")
        if is_alike and later.time - event.time < TOGETHER_US:
            found[place] = moment, event._replace(time=later.time)
    return found
