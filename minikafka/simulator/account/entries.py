"""The part of a trace that an account reads."""

from __future__ import annotations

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

    @property
    def is_complete(self) -> bool:
        """Whether the trace has nothing more."""
        trace = self.history.trace
        count = len(self.events) + len(self.calls) + len(self.reports)
        return count == len(trace.events) + len(trace.calls) + len(trace.reports)
