"""Lets the pictures of consumers play a run of a tiny Kafka.

The tiny consumer has a smaller interface than the engine's, and a tiny group records no events of
its own, so no event would say when it expels a member.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from minikafka.simulator.simulator import Simulator


class Polled(NamedTuple):
    partition: int
    offset: int


class TinyConsumer:
    """A consumer of the package `kafka`, with the methods that the pictures' programs call."""

    def __init__(self, kafka: Any, sim: Simulator, topic: str, **configs: Any) -> None:
        self.own = kafka.Consumer(sim, sim.address(), topic, **configs)
        self.close = self.own.close

    def poll(self) -> list[Polled]:
        polled = self.own.poll()
        return [Polled(index, record.offset) for index in polled for record in polled[index]]

    def commit_async(self) -> None:
        with self.own.host.entered():
            self.own.node.spawn(self.own.send_commit())


def noting_expulsions(kafka: Any, sim: Simulator, group: str) -> Callable[[], bool]:
    """A condition for `run_until` that never holds. It records when a member is expelled."""
    (host,) = sim.broker_hosts()
    broker: Any = host.node
    (coordinator,) = (part for part in broker.parts if isinstance(part, kafka.Coordinator))
    members: list[str] = []

    def look() -> bool:
        current = [name for each in coordinator.groups.values() for name in each.members]
        for name in members:
            if name not in current:
                fields = {"group": group, "member": name, "why": "expelled"}
                sim._record(host.name, "member_left", fields)
        members[:] = current
        return False

    return look
