"""Turns the target of a network fault into its name in the network.

sim.cut(consumer, leader)     is     sim.cut("billing#2", "broker-1")
"""

from __future__ import annotations

from typing import Any, Protocol

from minikafka.engine.client.facade import Facade
from minikafka.node import Host
from minikafka.simulator.listening.lock import is_listening
from minikafka.simulator.programs.process import Process
from minikafka.trace import unknown, warn_caller


class Client(Protocol):
    """A client of the engine, or of the tiny Kafka."""

    @property
    def host(self) -> Host: ...


Target = str | Host | Client | Process
"""A machine, a client or a process, or its name."""


def name_of(sim: Any, target: Target) -> str:
    """The name of a target in this simulator. Raises TypeError or ValueError if it has none."""
    if isinstance(target, str):  # "a#1" is the first client with the id "a", whose name is "a"
        return target if target in sim._starts else target.removesuffix("#1")
    if isinstance(target, Facade) and target._is_real:
        return _name_of_real(sim, target)
    owner: Any = getattr(target, "host", target)  # a machine or a process
    if not hasattr(owner, "_sim") or not hasattr(owner, "name"):
        raise TypeError(
            "expected a node name such as 'broker-1', or a machine, a client or a process, not "
            f"{target!r}. The name of another library's client is its client.id"
        )
    if owner._sim is not sim:
        raise ValueError(f"{owner.name} belongs to another simulator, perhaps of an earlier cell")
    return str(owner.name)


def check(sim: Any, *names: str) -> None:
    """Raise ValueError for a name that no node has, unless a real client may still take it."""
    servers = {host.name for host in sim._servers_by_address.values()}
    for name in names:
        if name in sim._starts or name in sim._clients._places:
            continue
        problem = unknown("node", name, sim._starts)
        if not is_listening(sim) or not servers >= {*names} - {name}:
            raise ValueError(f"{problem}. Start a node or a client before its fault")
        if name not in sim._clients.awaited:
            sim._clients.awaited[name] = None
            warn_caller(f"{problem}. The fault waits for a real client with this client.id")


def check_awaited(sim: Any) -> None:
    """Raise ValueError if a fault has named a real client that never connected."""
    awaited, sim._clients.awaited = sim._clients.awaited, {}
    for name in awaited:
        if name not in sim._starts:
            raise ValueError(f"a fault had no effect, because {unknown('node', name, sim._starts)}")


def _name_of_real(sim: Any, client: Facade) -> str:
    """The node that stands for a client of this process, which has connected to `sim.listen()`."""
    for name, node in sim._clients.outside.items():
        if node.program.client_id == client.name and node.program.may_be_ours:
            return str(name)
    raise ValueError(
        f"{client!r} uses real sockets, and has not connected to this simulator. For a fault that "
        "begins before it connects, give its client.id"
    )
