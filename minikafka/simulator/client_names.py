"""The names of a simulation's clients, by which faults, tables and views identify them.

      sim.producer()                          producer-1, producer-2, …
      sim.consumer(client_id="a"), twice      a, a#2

Kafka lets clients share a `client.id`. But a view must show each member of a group, so a second
open consumer gets a number. So does a client whose id a real client (listening/) already has.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import Node
from minikafka.simulator.machine import ProcessHost, SimulatedHost

if TYPE_CHECKING:
    from minikafka.simulator.simulator import Simulator


class ClientNames:
    """The names that are taken in one simulator."""

    def __init__(self, sim: Simulator) -> None:
        self._sim = sim
        self._counts: Counter[str] = Counter()  # the default names so far, by their kind
        self._consumers: dict[str, SimulatedHost] = {}  # the latest one with each name
        self.outside: dict[str, Any] = {}  # the real clients, by name
        self.awaited: dict[str, None] = {}  # targets of faults that may yet connect as real clients
        self.on_start: Callable[[SimulatedHost], None] | None = None  # a sweep watches each client

    def next_name(self, kind: str) -> str:
        self._counts[kind] += 1
        return f"{kind}-{self._counts[kind]}"

    def start[Host: SimulatedHost](self, node: Node, start: Callable[[], Host]) -> Host:
        """Number the node if its name is taken, and then call `start` to create its machine."""
        is_consumer = isinstance(getattr(node, "config", None), ConsumerConfig)
        name = node.name
        number = 1
        while node.name in self.outside or (
            is_consumer and (other := self._consumers.get(node.name)) and other.alive
        ):
            number += 1
            node.name = f"{name}#{number}"
        host = start()
        if is_consumer:
            self._consumers[node.name] = host
            self._sim.network._note_newcomer(node.name)
        if self.on_start:
            self.on_start(host)
        return host

    def start_in_process(
        self, node: Node, process: str, on_turn: Callable[[], None]
    ) -> ProcessHost:
        """The same for a client that shares the faults of its process."""
        return self.start(node, lambda: ProcessHost(self._sim, node, process, on_turn))

    def namesakes(self, name: str) -> list[str]:
        """The live clients that have got a number, because this name was taken."""
        if name in self._sim.processes:  # the user has chosen that name for one process
            return []
        real = self.outside if self._sim._recording.is_listening else {}
        return [
            other
            for other in [*self._consumers, *real]
            if other.rpartition("#")[0] == name
            and (real[other].program.is_running if other in real else self._consumers[other].alive)
        ]
