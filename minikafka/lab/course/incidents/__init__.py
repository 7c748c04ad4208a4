"""Incidents for chapter 16, On call: a running system with one fault, and the tools to find it.

    incident = Incident(1, seed=7)      the complaint, the alarm and the graph
    incident.look("lag")                investigate
    incident.deploy("consumer", instances=6)

    services.py   the shop and the consumer group, and the ledger of their records
    faults.py     what goes wrong in each incident
    reports.py    what `look` prints
    graph.py      the picture of the lag and of the harm
    outcome.py    the alarm before a remedy, and the harm after it

Nothing here knows which remedy is right. The run continues, and the ledger shows what came of it.
Only `Incident` is public.
"""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from minikafka.engine.admin import Admin
from minikafka.lab.course.incidents.faults import ALARM_MS, FAULTS
from minikafka.lab.course.incidents.graph import graph_of
from minikafka.lab.course.incidents.outcome import alarm
from minikafka.lab.course.incidents.reports import VIEWS
from minikafka.lab.course.incidents.services import System
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.simulator import Simulator
from minikafka.support.numeric import plain

_remedied: ContextVar[Incident] = ContextVar("remedied")


class OtherIncident(BaseException):
    """A remedy acts on an incident other than its argument. It must not catch this."""


class Incident:
    """A simulated system with one hidden fault, for you to investigate and repair.

        incident = Incident(1, seed=7)
        incident.look("lag")
        incident.deploy("consumer", instances=6)

    Incidents 1 to 8 start at the moment their alarm fires. Incident 0 has no fault. `seed` varies
    the names and numbers, but not the cause. As the last line of a cell, an incident shows a graph
    of the consumer lag so far.

    Its attributes `topic` and `group` are the names of the topic and the consumer group.
    """

    def __init__(self, number: int, seed: int = 0) -> None:
        number, seed = plain((number, seed))
        if type(number) is not int or not 0 <= number < len(FAULTS):
            raise ValueError(f"number must be an integer from 0 to 8, not {number!r}")
        if type(seed) is not int:
            raise TypeError(f"seed must be an integer, not {seed!r}")
        self._number = number
        self._system = system = System(seed, f"incident {number}")
        FAULTS[number].begin(system)
        system.sim.run(ALARM_MS)
        self._alarm = f"at {system.now_ms / 1_000:.0f} s, {alarm(system)}"
        self.topic, self.group = system.topic, system.group

    @property
    def sim(self) -> Simulator:
        """The simulator that runs this incident."""
        return self._to_change().sim

    @property
    def admin(self) -> Admin:
        """An `Admin` client for the cluster."""
        return self._to_change().admin

    @property
    def brokers(self) -> dict[int, SimulatedBroker]:
        """The simulated brokers, by id."""
        return self._to_change().brokers

    def _to_change(self) -> System:
        if _remedied.get(self) is not self:
            raise OtherIncident
        return self._system

    def _apply(self, remedy: Callable[[Incident], object]) -> None:
        """Call a remedy, which may change only this incident."""
        with _remedied.set(self):
            remedy(self)

    def __repr__(self) -> str:
        return (
            f"Incident {self._number}: topic {self.topic}, group {self.group}\n"
            f"Complaint: {FAULTS[self._number].complaint}\nAlarm: {self._alarm}"
        )

    def _repr_svg_(self) -> str:
        name, complaint, raised = repr(self).splitlines()
        lines = [complaint, raised, name] if self._number else [name]
        return graph_of(self._system, "\n".join(lines))._repr_svg_()

    def look(self, view: str) -> None:
        """Print a report on one part of the system.

        `view` is "lag", "group", "topic", "configs", "logs", "records" or "transactions".
        """
        if not isinstance(view, str) or view not in VIEWS:
            raise ValueError(f"view must be one of {', '.join(VIEWS)}, not {view!r}")
        print(VIEWS[view](self._system))

    def deploy(self, service: str, /, **settings: Any) -> None:
        """Restart the "producer" or the "consumer" service with new settings.

        Settings that you omit keep their values. Each service accepts its client's configs, and
        also:

        - `key` (producer): the record key, which is "customer", "order" or "random".
        - `instances` (consumer): the number of consumers.
        - `bad_records` (consumer): how to handle a bad record, either "retry" or "dead_letter".
        """
        self._to_change().deploy(service, settings)
        self.group = self._system.group
