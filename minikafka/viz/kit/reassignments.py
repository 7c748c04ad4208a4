"""Finds a partition's reassignments in its history, and gives every view the same words for them.

      assigned    1 ──► 3 1 ──► 3           "moved orders-0 from broker 1 to broker 3"
      moving_to         3       (empty)

A reassignment that only removes replicas has nothing to copy, so it begins and ends at one moment.
One that only changes their order moves nothing, and is left out.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from minikafka.simulator.account.history import NOT_YET, Partition, Timeline

MOST_NAMED = 4
SETTLED, NEW, REMOVED = range(3)  # a replica's standing; see `standing_of`


@dataclass
class Reassignment:
    source: list[str]  # the replicas before it
    target: list[str]
    began: int  # a moment, like `ended`
    ended: int = NOT_YET
    state: Literal["running", "complete", "cancelled", "replaced"] = "running"

    @property
    def added(self) -> list[str]:
        return [broker for broker in self.target if broker not in self.source]

    @property
    def removed(self) -> list[str]:
        return [broker for broker in self.source if broker not in self.target]

    def words(self, partition: str, state: str = "") -> str:
        """A sentence without its full stop, for the last state or for another one."""
        added, removed = brokers_text(self.added), brokers_text(self.removed)
        if added and removed:
            doing, done, where = "moving", "moved", f"from {removed} to {added}"
            if self.added != self.target:  # other replicas stay where they are
                some = "a replica" if len(self.added) == len(self.removed) == 1 else "replicas"
                partition = f"{some} of {partition}"
        elif added:
            doing, done, where = "copying", "copied", f"to {added}"
        elif removed:
            doing, done, where = "removing", "removed", f"from {removed}"
        else:  # it has replaced another one, and returns to the same brokers
            doing, done, where = "returning", "returned", f"to {brokers_text(self.target)}"
        match state or self.state:
            case "running":
                return f"a reassignment is {doing} {partition} {where}"
            case "complete":
                return f"a reassignment {done} {partition} {where}"
        return f"the reassignment that was {doing} {partition} {where} was {self.state}"


def reassignments_of(partition: Partition, last: int) -> list[Reassignment]:
    """A partition's reassignments in their order, as they are known at the moment `last`."""
    found: list[Reassignment] = []
    settled: list[str] = []  # the replicas while no reassignment runs
    for moment in sorted(
        {*partition.assigned.moments(0, last), *partition.moving_to.moments(0, last)}
    ):
        assigned, target = partition.assigned.at(moment), partition.moving_to.at(moment)
        running = found[-1] if found and found[-1].state == "running" else None
        if running and set(target) == set(running.target):
            continue
        if running:
            running.ended, running.state = moment, "replaced"
            if not target and set(assigned) == set(running.target):
                running.state = "complete"
            elif not target and set(assigned) in (set(settled), set()):  # or its topic is deleted
                running.state = "cancelled"
        if target:
            found.append(Reassignment(settled, target, moment))
            continue
        is_instant = running.state == "replaced" if running else set() < {*assigned} < {*settled}
        if is_instant:
            found.append(Reassignment(settled, assigned, moment, moment, "complete"))
        settled = assigned
    return found


def standing_of(partition: Partition, broker: str) -> Timeline[int]:
    """Whether a reassignment, and not a fault, keeps a broker's replica out of the ISR.

    An added replica is NEW until it first joins the ISR. If it falls behind after that, it is out
    of sync like any other, even while its reassignment runs.
    """
    standing = Timeline(SETTLED)
    was_assigned = False
    for moment in sorted(at for at, _ in (*partition.assigned, *partition.isr)):
        assigned = partition.assigned.at(moment)
        if broker not in assigned:
            if was_assigned:
                standing.set(moment, REMOVED if assigned else SETTLED)  # or its topic is deleted
        elif not was_assigned:
            standing.set(moment, NEW if broker in partition.moving_to.at(moment) else SETTLED)
        elif broker in partition.isr.at(moment):
            standing.set(moment, SETTLED)
        was_assigned = broker in assigned
    return standing


def brokers_text(brokers: list[str]) -> str:
    """Brokers of one cluster in a sentence: "broker 3", "brokers 1 and 2", or "" for none."""
    if not brokers:
        return ""
    kind = brokers[0].rpartition("-")[0]
    *others, last = sorted((broker.rpartition("-")[2] for broker in brokers), key=int)
    if len(brokers) > MOST_NAMED:
        return f"{len(brokers)} {kind.rpartition('-')[2]}s"
    return f"{kind}s {', '.join(others)} and {last}" if others else f"{kind} {last}"
