"""A partition's reassignments, as `Replication` and `Failover` draw them.

When a reassignment completes, the controller changes the replicas, the ISR and perhaps the leader
in one decision. The brokers carry it out one after another, so an old leader may delete its log
before the new one serves. That would look like a failure, so the picture shows all at the decision.
"""

from __future__ import annotations

from typing import TypedDict

from minikafka.simulator.account.history import NOT_YET, Partition
from minikafka.viz.kit.reassignments import Reassignment


class Move(TypedDict):
    """One reassignment in a scene."""

    began: int
    ended: int | None
    state: str  # see `Reassignment`
    added: list[str]
    successor: str  # the broker that leads from its end on, if it has removed the leader
    beginning: str  # the words for its first moment
    summary: str  # the words for its last state


def move_of(partition: Partition, reassignment: Reassignment) -> Move:
    ended = reassignment.ended
    old, new = partition.elected.at(ended - 1), partition.elected.at(ended)
    hands_over = old == partition.leader.at(ended) and old not in partition.assigned.at(ended)
    return Move(
        began=reassignment.began,
        ended=None if ended == NOT_YET else ended,
        state=reassignment.state,
        added=reassignment.added,
        successor=new if old and hands_over else "",
        beginning=reassignment.words("the partition", "running"),
        summary=reassignment.words("the partition"),
    )


def leaders_with(partition: Partition, moves: list[Move]) -> list[tuple[int, str]]:
    """The changes of the leader, with each successor from the end of its reassignment on."""
    rows = [(move["ended"] or 0, move["successor"]) for move in moves if move["successor"]]
    changes: list[tuple[int, str]] = []
    for moment, leader in sorted([*rows, *partition.leader], key=lambda row: row[0]):
        if not changes or leader != changes[-1][1]:
            changes.append((moment, leader))
    return changes


def decided_isrs(partition: Partition, moves: list[Move]) -> list[tuple[int, list[str]]]:
    """The ISR at the end of each reassignment, unless the partition has no leader then."""
    ends = [move["ended"] for move in moves if move["ended"]]
    return [
        (end, sorted(partition.decided_isr.at(end))) for end in ends if partition.elected.at(end)
    ]
