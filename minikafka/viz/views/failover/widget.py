"""The `Failover` view: a partition's leader fails, and its records survive or are lost."""

from __future__ import annotations

from functools import partial
from itertools import product
from typing import Any

import traitlets

from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.run import Missing
from minikafka.viz.views.replica_logs.partition import HARMS, Replicas
from minikafka.viz.views.replica_logs.three_logs import Choice, Plan, ThreeLogs, shop
from minikafka.viz.views.view import Part

ACKS = {"1": 1, "all": -1}
END_MS = 40_000
NEAR = {"delays_ms": (), "times_ms": (4_159.33, 4_159.43, 4_600, END_MS)}
FAR = {"delays_ms": (100, 100), "times_ms": (4_000, 4_080, 4_600, END_MS)}
"""A reader's Kafka may take milliseconds for a write, so this race needs distant followers."""
FAULT_MS = 4_160
"""When the partition's leader fails in the built-in story.

By then, the followers have the second order, but their next fetch has not reached the leader.
"""
FAULTS = ("cut off", "kill")
NOT_IN_SPAN = "No replica has failed in this span. Choose a wider one."
NO_FAILURE = "No replica has failed here. Call kill() on a broker, and then sim.run(…)."


class Failover(ThreeLogs, files="failover"):
    """Shows how another broker takes over from a failed leader, and whether records are lost.

        Failover(acks="all", fault="kill")

    `Failover(sim)` draws one partition from your own run. It prefers a partition that lost or
    duplicated a record, then one whose leader failed, and then one with a failed follower. Use
    `topic`, `partition`, `since_ms` and `until_ms` to choose for yourself.

    Without a simulator, the view runs a built-in scenario with Apache Kafka's default timeouts.
    These arguments change the scenario:

    - `acks`: 1 or "all". With `acks=1`, acknowledged records can be lost.
    - `fault`: what happens to the leader. Pass "cut off" for a network partition, "kill", or "" to
      show the moment before the fault.
    - `kafka`: a package such as `minikafka.tiny`, to use its brokers and producer. The followers
      are then 100 ms away from the leader.
    """

    shown = ("runs", "acks", "fault", "fault_ms")
    goals = ("write", "read", "move")
    acks = traitlets.Enum((1, "all"), 1).tag(sync=True)
    fault = traitlets.Enum(("", *FAULTS), "").tag(sync=True)
    fault_ms = traitlets.Int(FAULT_MS, read_only=True).tag(sync=True)
    _which_append = 0

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        kafka: Any = None,
        acks: int | str | None = None,
        fault: str | None = None,
        title: str | None = None,
    ) -> None:
        if title is None and sim is None:
            title = "The leader fails. Which orders survive?"
        elif title is None:
            title = "Which records survive?"
        part = Part(topic, partition, since_ms, until_ms)
        super().__init__(sim, part, title, kafka=kafka, acks=acks, fault=fault)

    def _play_story(self, kafka: Any, acks: int | str | None, fault: str | None) -> None:
        self.acks = 1 if acks is None else acks
        self.fault = fault or ""
        self._play(_plans(kafka), kafka)

    def __repr__(self) -> str:
        if not self.is_built_in:
            return f"Failover({self.settings})"
        return f"Failover(acks={self.acks!r}, fault={self.fault!r})"

    def _choose(self, partitions: list[Replicas]) -> Choice:
        for milestone in "lost", "regained", "twice", "recognised":
            if milestone == "recognised" and partitions[0].run.is_whole:
                break  # a theatre's reader looks for the fault
            for replicas in partitions:
                for write in replicas.having(milestone):
                    return replicas, write
        chosen, moment = self._failure(partitions)
        return chosen, chosen.unanswered_at(moment)

    def _failure(self, partitions: list[Replicas]) -> tuple[Replicas, int]:
        """The partition to draw if no record was lost or repeated, and the moment of its failover.

        Without a new leader, it takes the first fault of a leader, or else of a follower.
        """
        for replicas in partitions:
            changes = replicas.changes(replicas.partition.leader)
            if changes:
                return replicas, changes[-1]  # the picture ends with the last leader
        first = partitions[0]
        faults = [(at, event) for at, event in enumerate(first.run.trace) if event.kind in HARMS]
        failures = []
        for replicas, (moment, fault) in product(partitions, faults):
            partition = replicas.partition
            brokers = [*partition.logs, *partition.assigned.at(replicas.run.last)]
            if moment in replicas.run.span and fault.node in brokers:
                if fault.node == partition.leader.at(moment):
                    return replicas, moment
                failures.append((replicas, moment))
        if failures:
            return failures[0]
        if self.is_built_in or first.run.is_whole:
            return first, first.run.last
        raise Missing(NOT_IN_SPAN if self._drawn.has_span else NO_FAILURE)

    @property
    def _position(self) -> str:
        return f"{self.acks}:{self.fault}"


def _plans(kafka: Any) -> dict[str, Plan]:
    """The built-in story's run for each choice of `acks` and `fault`, by keys like "all:kill"."""
    plans = {}
    for name, acks in ACKS.items():
        story = partial(shop, kafka=kafka, acks=acks, **(NEAR if kafka is None else FAR))
        plans[f"{name}:"] = Plan(story)
        for fault in FAULTS:
            act = f"{FAULT_MS} ms: {fault} the leader of orders-0"
            plans[f"{name}:{fault}"] = Plan(story, [act])
    return plans
