"""The names of a simulation's clients, by which faults, tables and views identify them.

      sim.producer()                          producer-1, producer-2, …
      sim.consumer(client_id="a"), twice      a, a#2

Kafka lets clients share a `client.id`. But a view must show each member of a group, so a second
open consumer gets a number. So does a client whose id a real client (listening/) already has.
A fault that names the id reaches all of them, even those that start while it lasts.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable
from itertools import product
from typing import TYPE_CHECKING, Any

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import Node
from minikafka.simulator import cuts, targets
from minikafka.simulator.machine import ProcessHost, SimulatedHost

if TYPE_CHECKING:
    from minikafka.simulator.simulator import Simulator


class ClientNames:
    """The names that are taken in one simulator."""

    def __init__(self, sim: Simulator) -> None:
        self._sim = sim
        self._counts: Counter[str] = Counter()  # the default names so far, by their kind
        self._consumers: dict[str, SimulatedHost] = {}  # the latest one with each name
        self._places: dict[str, dict[str, None]] = defaultdict(dict)  # in the network, by client id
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
        if not host.address:
            self._add_place(host, getattr(getattr(node, "config", None), "client_id", "") or name)
        if self.on_start:
            self.on_start(host)
        return host

    def start_in_process(
        self, node: Node, process: str, on_turn: Callable[[], None]
    ) -> ProcessHost:
        """The same for a client that shares the faults of its process."""
        return self.start(node, lambda: ProcessHost(self._sim, node, process, on_turn))

    def _add_place(self, host: SimulatedHost, client_id: str) -> None:
        first, _, number = client_id.rpartition("#")  # a real client has its number already
        client_id = first if first and number.isdecimal() else client_id
        places = self._places[client_id]
        if host._place not in places and client_id in self._sim.network._named:
            cuts.copy_faults(self._sim, next(iter(places), client_id), host._place)
        places[host._place] = None

    def ends_of(self, *ends: targets.Target) -> list[tuple[str, ...]]:
        """Each combination of the places in the network that these targets mean."""
        network = self._sim.network
        names = [targets.name_of(self._sim, each) for each in ends]
        targets.check(self._sim, *names)
        choices = []
        for target, name in zip(ends, names, strict=True):
            if target == name:
                network._named.add(name)
                choices.append(self.places_of(name))
            else:
                network._named.discard(name)
                choices.append([network._place(name)])
        return [*product(*choices)]

    def places_of(self, name: str) -> list[str]:
        """The places in the network that a name means. A client id means all its clients."""
        is_id = name in self._places and name not in self._sim.processes
        return [*self._places[name]] if is_id else [self._sim.network._place(name)]
