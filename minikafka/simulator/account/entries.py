"""The part of a trace that an account reads."""

from __future__ import annotations

from collections import defaultdict
from functools import cached_property

from minikafka.node import NEVER
from minikafka.simulator.history import History


class Entries:
    """The events, calls and reports up to a time in µs. They stay the same if the run goes on."""

    def __init__(self, history: History, until: int = NEVER) -> None:
        self.history = history
        self.last = history.moment_at(until)
        self.events = history.trace.events[: self.last + 1]
        self.calls = [call for call in history.trace.calls if call.time <= until]
        self.reports = [report for report in history.trace.reports if report.time <= until]

    @cached_property
    def programs(self) -> dict[str, str | None]:
        """The program to which each node belongs."""
        starts = (event for event in self.events if event.kind == "started")
        return {event.node: event.what.get("process") for event in starts}

    @cached_property
    def deaths(self) -> dict[str, list[int]]:
        """When each node was killed. The clients of a program that ends have only stopped."""
        deaths = defaultdict(list)
        ends = set()
        for moment, (time, node, kind, _, _) in enumerate(self.events):
            if kind == "process_ended":
                ends.add((node, time))
            elif kind in ("killed", "crashed") and (self.programs.get(node), time) not in ends:
                deaths[node].append(moment)
        return deaths

    @property
    def is_complete(self) -> bool:
        """Whether the trace has nothing more."""
        trace = self.history.trace
        count = len(self.events) + len(self.calls) + len(self.reports)
        return count == len(trace.events) + len(trace.calls) + len(trace.reports)
