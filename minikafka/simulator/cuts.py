"""Network partitions: `Simulator.cut`, `isolate` and `heal`.

A cut direction holds its messages (`Network._held`), and delivers them when it heals, as TCP would.

Each fault first turns its targets into names (targets.py). Only the calls with those names are
recorded, because a fork of the run has its own objects.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.simulator import targets
from minikafka.simulator.replay.recording import recorded
from minikafka.simulator.targets import Target

type Simulator = Any  # its file imports this one


def cut(sim: Simulator, source: Target, target: Target, *, both_ways: bool) -> None:
    names = targets.name_of(sim, source), targets.name_of(sim, target)
    targets.check(sim, *names)
    block(sim, *names, both_ways=both_ways)
    sim.network._warn_of_spared(source, target, lambda ends: ends in sim.network._held)


def isolate(sim: Simulator, target: Target) -> None:
    name = targets.name_of(sim, target)
    targets.check(sim, name)
    servers = {host.name: host for host in sim._hosts.values()}
    if name in servers:
        others = [host.name for host in sim._servers.of(servers[name].cluster) if host.name != name]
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
    for other in others:  # afterwards, because a warning can raise an exception
        sim.network._warn_of_spared(target, other, lambda ends: ends in sim.network._held)


def heal(sim: Simulator, ends: Sequence[Target]) -> None:
    names = [targets.name_of(sim, each) for each in ends]
    targets.check(sim, *names)
    _unblock(sim, tuple(map(sim.network._place, names)))


@recorded
def block(sim: Simulator, source: str, target: str, *, both_ways: bool) -> None:
    places = sim.network._place(source), sim.network._place(target)
    for ends in [places, places[::-1]] if both_ways else [places]:
        sim._record(ends[0], "cut", {"to": ends[1]})
        sim.network._cut(*ends)


@recorded
def note_isolated(sim: Simulator, name: str) -> None:
    sim.network._isolated.add(sim.network._place(name))


@recorded
def _unblock(sim: Simulator, names: tuple[str, ...]) -> None:
    """Heal each cut direction that has all of these names among its ends."""
    matching = [ends for ends in sim.network._held if all(name in ends for name in names)]
    for ends in [names, names[::-1]] if len(names) == 2 else matching:
        if ends in matching:
            sim._record(ends[0], "healed", {"to": ends[1]})
            at = sim.now + sim.network._latency_us(*ends)
            for action, parcel, cause in sim.network._heal(*ends):
                sim._push(at, action, parcel, cause)
