"""The programs in a trace. The theatre draws a program and all its clients as one node."""

from __future__ import annotations

from typing import Any

from minikafka.trace import Trace

STATES = {
    "process_started": ("running", "rule", "restarts"),
    "process_resumed": ("running", "rule", "resumes"),
    "process_paused": ("paused", "lost", "is paused"),
    "process_stopping": ("running", "lost", "gets SIGTERM"),
    "process_killed": ("killed", "lost", "is killed"),
    "process_failed": ("failed", "lost", "fails"),
    "process_ended": ("finished", "rule", "finishes"),
}
"""For each event: the state after it, and the colour and the words of its beat."""


class Programs:
    def __init__(self, trace: Trace) -> None:
        started = (event for event in trace.of("started") if event.what)
        self.owners = {event.node: event.what.get("process", event.node) for event in started}
        self.states: dict[str, list[list[Any]]] = {}  # [time, state, error]
        self.beats: list[list[Any]] = []
        for time, name, kind, _, what in trace.of(*STATES):
            (state, idea, verb), error = STATES[kind], what.get("error", "")
            if name in self.states:
                self.beats.append([time, idea, f"{name} {verb}{error and f': {error}'}"])
            self.states.setdefault(name, []).append([time, state, error])

    def node(self, name: str) -> str:
        """The name under which a client is drawn."""
        return str(self.owners.get(name, name))
