"""The playground's buttons. Each offers only what is possible in its broker's present state."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from itertools import zip_longest

from minikafka.node import MS
from minikafka.simulator.listening.lock import exclusive, listeners
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.simulator import Simulator
from minikafka.viz.notebook.buttons import Button, Buttons


class FaultButtons(Buttons):
    """The widget of `fault_buttons`."""

    def __init__(
        self,
        sim: Simulator,
        more: Callable[[bool], Mapping[str, Callable[[], object] | None]] | None = None,
    ) -> None:
        if sim._listener not in listeners:
            raise ValueError("these buttons need a simulator that listens; call sim.listen() first")
        self._sim, self._more = sim, more
        self._listener = sim._listener
        super().__init__()
        self._follow(self._is_listening)

    def _is_listening(self) -> bool:
        return self._listener in listeners

    def _describe(self, text: str) -> str:
        return f"{self._sim.now / MS / 1_000:.0f} s: {text}"

    @exclusive
    def _refresh(self) -> None:
        super()._refresh()
        address = f"bootstrap.servers = {self._listener.bootstrap_servers}"
        self.caption = address if self._is_listening() else "The port is closed"

    @exclusive
    def _rows(self) -> list[list[Button]]:
        sim, is_listening = self._sim, self._is_listening()
        heal: Button = "heal all links", sim.heal if sim.network._held else None
        columns = [[heal, ("close the port", self._listener.close)]]
        columns += map(self._faults_of, sim.broker_hosts())
        if not is_listening:
            columns = [[(text, None) for text, _ in column] for column in columns]
        if self._more:
            columns[0][:0] = self._more(is_listening).items()
        return [[*row] for row in zip_longest(*columns, fillvalue=("", None))]

    def _faults_of(self, broker: SimulatedBroker) -> list[Button]:
        sim, name = self._sim, f"broker {broker.node_id}"
        others = [host.name for host in sim.cluster_hosts() if host is not broker]
        is_isolated = all((broker.name, other) in sim.network._held for other in others)
        return [
            (f"kill {name}", broker.kill) if broker.alive else (f"restart {name}", broker.restart),
            (f"resume {name}", broker.resume)
            if broker.is_paused
            else (f"pause {name}", broker.pause if broker.alive else None),
            (f"isolate {name}", None if is_isolated else partial(sim.isolate, broker)),
        ]
