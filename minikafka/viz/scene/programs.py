"""The programs in a trace. The theatre draws a program and all its clients as one node.

The nodes of a real program are different members, so they stay apart, and share only their links.
"""

from __future__ import annotations

from itertools import product
from typing import Any

from minikafka.simulator.account.entries import outside_clients
from minikafka.trace import Trace

STATES = {
    "process_started": ("running", "rule", "restarts"),
    "process_resumed": ("running", "rule", "resumes"),
    "process_paused": ("paused", "lost", "is paused"),
    "process_stopping": ("running", "lost", "is asked to stop"),
    "process_killed": ("killed", "lost", "is killed"),
    "process_failed": ("failed", "lost", "fails"),
    "process_ended": ("finished", "rule", "finishes"),
}
"""For each event: the state after it, and the colour and the words of its beat."""


class Programs:
    def __init__(self, trace: Trace) -> None:
        started = (event for event in trace.of("started") if event.what)
        self.owners = {event.node: event.what.get("process", event.node) for event in started}
        self._sharing: dict[str, list[str]] = {}  # all nodes of a real program, by its first
        for node in sorted(outside_clients(trace) & self.owners.keys()):
            first = self.owners.pop(node)
            self._sharing.setdefault(first, [first]).append(node)
        self.states: dict[str, list[list[Any]]] = {}  # [time, state, error]
        self.beats: list[list[Any]] = []
        for time, name, kind, _, what in trace.of(*STATES):
            (state, idea, verb), error = STATES[kind], what.get("error", "")
            if name in self.states:
                self.beats.append([time, idea, f"{name} {verb}{error and f': {error}'}"])
            self.states.setdefault(name, []).append([time, state, error])

    def with_shared_links(self, rows: list[list[Any]]) -> list[list[Any]]:
        """Repeat each [since, until, from, to] for all nodes that use that link."""
        return [
            [since, until, *link]
            for since, until, *ends in rows
            for link in product(*(self._sharing.get(end, [end]) for end in ends))
        ]

    def node(self, name: str) -> str:
        """The name under which a client is drawn."""
        return str(self.owners.get(name, name))
