"""Reconciliation: how one member gets from its current assignment to its target (KIP-848).

      B has joined. The target for epoch 3 is A: 0 1, B: 2 3.

      heartbeat of        epoch   assigned   revoking   state
      A, owns 0 1 2 3     2       0 1        2 3        UnrevokedPartitions
      B                   3                             UnreleasedPartitions
      A, owns 0 1         3       0 1                   Stable
      B                   3       2 3                   Stable

Two rules ensure that a partition never has two owners. A member enters the new epoch only after it
has revoked the partitions that are not in its target. It gets a partition only when no other member
owns it. A keeps reading 0 and 1 throughout. See Kafka's CurrentAssignmentBuilder.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Set
from enum import Enum
from typing import Any, NamedTuple

from minikafka.engine.group.assignors import Partition
from minikafka.engine.group.consumer_records import CurrentPartitions, CurrentValue


class MemberState(Enum):
    """Member states, ordered by their numeric codes in the log."""

    STABLE = "Stable"
    UNREVOKED = "UnrevokedPartitions"
    UNRELEASED = "UnreleasedPartitions"


TRANSITIONS: dict[tuple[MemberState, MemberState], str] = {
    (MemberState.STABLE, MemberState.UNREVOKED): "a new target takes partitions away",
    (MemberState.STABLE, MemberState.UNRELEASED): "other members still own its new partitions",
    (MemberState.UNREVOKED, MemberState.UNRELEASED): "it is done revoking, but others are not",
    (MemberState.UNREVOKED, MemberState.STABLE): "it is done revoking and has its full target",
    (MemberState.UNRELEASED, MemberState.STABLE): "it has received all its target partitions",
    (MemberState.UNRELEASED, MemberState.UNREVOKED): "a new target takes partitions away",
}
"""All member state transitions. The figure and the property tests read this table."""

_STATES = dict(enumerate(MemberState))


class Current(NamedTuple):
    """A member's current assignment. It owns the partitions in `assigned` and `revoking`.

    Both map a partition to the epoch in which it was assigned.
    """

    epoch: int = 0
    previous_epoch: int = 0
    state: MemberState = MemberState.STABLE
    assigned: Mapping[Partition, int] = {}
    revoking: Mapping[Partition, int] = {}

    @property
    def owned(self) -> dict[Partition, int]:
        return {**self.assigned, **self.revoking}

    def has_reached(self, target_epoch: int) -> bool:
        return self.state is MemberState.STABLE and self.epoch == target_epoch

    def to_value(self) -> CurrentValue:
        def topics(epochs: Mapping[Partition, int]) -> list[CurrentPartitions]:
            return [
                CurrentPartitions(topic, indexes, [epochs[topic, index] for index in indexes])
                for topic, indexes in by_topic(epochs)
            ]

        state = list(MemberState).index(self.state)
        return CurrentValue(
            self.epoch, self.previous_epoch, state, topics(self.assigned), topics(self.revoking)
        )

    @classmethod
    def from_value(cls, value: CurrentValue) -> Current:
        def epochs(topics: list[CurrentPartitions]) -> dict[Partition, int]:
            found = dict.fromkeys(sorted(flat(topics)), max(value.member_epoch, 0))
            for topic in topics:  # Kafka 4.3 and later store these epochs
                pairs = zip(topic.partitions, topic.assignment_epochs or (), strict=False)
                found.update({(topic.topic_id, index): epoch for index, epoch in pairs})
            return found

        return cls(
            value.member_epoch,
            value.previous_member_epoch,
            _STATES.get(value.state, MemberState.UNRELEASED),  # the next heartbeat corrects it
            epochs(value.assigned_partitions),
            epochs(value.partitions_pending_revocation),
        )


def reconcile(
    current: Current,
    target: Set[Partition],
    target_epoch: int,
    reported: Set[Partition] | None,
    taken: Container[Partition],
) -> Current:
    """A member's next step towards its target.

    `reported` holds the partitions that the member says it owns, or None if its heartbeat has no
    such list. `taken` holds the partitions that have an owner.
    """

    def may_own(partitions: Mapping[Partition, int]) -> bool:
        return bool(partitions) and (reported is None or not reported.isdisjoint(partitions))

    is_done = current.has_reached(target_epoch) and current.assigned.keys() <= target
    if is_done or may_own(current.revoking):
        return current
    assigned = {
        partition: epoch for partition, epoch in current.assigned.items() if partition in target
    }
    revoking = {
        partition: epoch for partition, epoch in current.assigned.items() if partition not in target
    }
    if may_own(revoking):
        return Current(current.epoch, current.epoch, MemberState.UNREVOKED, assigned, revoking)
    for partition in sorted(target):
        if partition not in taken or partition in current.revoking:
            assigned[partition] = target_epoch
    state = MemberState.STABLE if len(assigned) == len(target) else MemberState.UNRELEASED
    if (target_epoch, state, assigned) == (current.epoch, current.state, current.assigned):
        return current
    return Current(target_epoch, current.epoch, state, assigned)


def by_topic(partitions: Iterable[Partition]) -> list[tuple[bytes, list[int]]]:
    """Topic ids with their partition indexes, sorted. Messages and records use this form."""
    topics: dict[bytes, list[int]] = {}
    for topic, index in sorted(partitions):
        topics.setdefault(topic, []).append(index)
    return list(topics.items())


def flat(topics: Iterable[Any]) -> frozenset[Partition]:
    """The partitions that a message or a record lists."""
    return frozenset((topic.topic_id, index) for topic in topics for index in topic.partitions)
