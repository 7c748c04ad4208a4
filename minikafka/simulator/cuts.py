"""Network partitions: `Simulator.cut`, `isolate` and `heal`.

A cut direction holds its messages (`Network._held`), and delivers them when it heals, as TCP would.
Each fault first turns its targets into names (targets.py).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.simulator.targets import Target

type Simulator = Any  # its file imports this one


def cut(sim: Simulator, source: Target, target: Target, *, both_ways: bool) -> None:
    for ends in sim._clients.ends_of(source, target):
        block(sim, *ends, both_ways=both_ways)


def isolate(sim: Simulator, target: Target) -> None:
    servers = {host.name: host for host in sim._hosts.values()}
    for (name,) in sim._clients.ends_of(target):
        if name in servers:
            others = [it.name for it in sim._servers.of(servers[name].cluster) if it.name != name]
        else:
            others = [host.name for host in servers.values() if host.address]
        if not others:
            raise ValueError(
                f"cannot isolate {name}, because there is no other server. To keep "
                "clients from a broker, use sim.cut(client, broker) or broker.pause()"
            )
        for other in others:
            block(sim, name, other, both_ways=True)
        note_isolated(sim, name)


def heal(sim: Simulator, targets: Sequence[Target]) -> None:
    """Heal each cut direction that has all of these targets among its ends."""
    for names in sim._clients.ends_of(*targets):
        matching = [ends for ends in sim.network._held if all(name in ends for name in names)]
        for ends in [names, names[::-1]] if len(names) == 2 else matching:
            if ends in matching:
                sim._record(ends[0], "healed", {"to": ends[1]})
                at = sim.now + sim.network._latency_us(*ends)
                for action, parcel, cause in sim.network._heal(*ends):
                    sim._push(at, action, parcel, cause)


def copy_faults(sim: Simulator, original: str, newcomer: str) -> None:
    """Give a new client the cuts and the links of an earlier one."""
    network = sim.network

    def moved(ends: tuple[str, str]) -> tuple[str, ...]:
        return tuple(newcomer if end == original else end for end in ends)

    if newcomer == original:
        return
    for ends in [each for each in network._held if original in each]:
        block(sim, *moved(ends), both_ways=False)
    for ends in [each for each in network._links if original in each]:
        network._set_link(moved(ends), network._links[ends])
    if original in network._isolated:
        note_isolated(sim, newcomer)


def block(sim: Simulator, source: str, target: str, *, both_ways: bool) -> None:
    places = sim.network._place(source), sim.network._place(target)
    for ends in [places, places[::-1]] if both_ways else [places]:
        sim._record(ends[0], "cut", {"to": ends[1]})
        sim.network._cut(*ends)


def note_isolated(sim: Simulator, name: str) -> None:
    sim.network._isolated.add(sim.network._place(name))
