"""A reassignment gives up the old copies only when the new ones are complete (KIP-455)."""

from __future__ import annotations

import pytest

from minikafka.wire.errors import ErrorCode
from tests.engine.controller.by_hand import OnePartition


def test_old_replicas_stay_until_all_new_ones_are_in_sync() -> None:
    world = OnePartition((1, 2))
    world.reassign("t", 0, [3, 4])
    assert world.state == (1, [1, 2], [])
    world.propose(1, 2, 3)
    assert world.partition.replicas == (3, 4, 1, 2)
    assert world.propose(1, 2, 3, 4).error_code == ErrorCode.NEW_LEADER_ELECTED
    assert (world.partition.replicas, world.state) == ((3, 4), (3, [3, 4], []))
    assert world.partition.directories == (world.brokers[3].directory, world.brokers[4].directory)
    assert world.reassign("t", 0, None).error_code == ErrorCode.NO_REASSIGNMENT_IN_PROGRESS


def test_a_partition_shrinks_only_when_all_that_remain_are_in_sync() -> None:
    world = OnePartition()
    world.propose(1, 3)
    world.reassign("t", 0, [1, 2])
    assert world.partition.replicas == (1, 2, 3)
    result = world.propose(1, 2, 3)
    assert world.partition.replicas == (1, 2)
    assert (result.isr, result.leader_epoch) == ([1, 2], 1)  # the new epoch fences broker 3


def test_repeating_a_reassignment_does_not_finish_it() -> None:
    world = OnePartition((1, 2))
    for _ in range(2):
        world.reassign("t", 0, [1, 3, 4])
    world.propose(1, 2, 3)
    assert world.partition.replicas == (1, 3, 4, 2)
    world.reassign("t", 0, None)
    assert (world.partition.replicas, world.state) == ((1, 2), (1, [1, 2], []))
    assert not world.partition.is_reassigning


def test_a_removed_replica_is_not_eligible() -> None:
    world = OnePartition(min_isr=3)
    world.propose(1, 2)
    world.reassign("t", 0, [1])
    assert world.state == (1, [1], [])


def test_an_empty_new_replica_does_not_take_over_an_offline_partition() -> None:
    world = OnePartition((1,), unclean_leader_election_enable="true")
    world.fence(1)
    world.reassign("t", 0, [2])
    assert (world.partition.replicas, world.partition.leader) == ((2, 1), -1)


@pytest.mark.parametrize("target", [[], [1, 1], [9]])
def test_a_target_needs_real_and_distinct_brokers(target: list[int]) -> None:
    result = OnePartition().reassign("t", 0, target)
    assert result.error_code == ErrorCode.INVALID_REPLICA_ASSIGNMENT


def test_cancelling_does_not_give_up_the_only_complete_replica() -> None:
    world = OnePartition((1,), min_isr=1)
    world.reassign("t", 0, [2, 3])
    world.propose(1, 2)
    world.fence(1)
    refused = ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert world.reassign("t", 0, None).error_code == refused  # 2 is in sync
    world.fence(2)
    assert world.reassign("t", 0, None).error_code == refused  # 2 is eligible
    world.register(2, incarnation_id=b"n" * 16)
    assert world.reassign("t", 0, None).error_code == refused  # 2 was the last leader


def test_a_cancelled_replica_does_not_stay_in_the_isr_of_an_offline_partition() -> None:
    world = OnePartition((1,), has_elr=False, unclean_leader_election_enable="true")
    world.reassign("t", 0, [2, 3])
    world.propose(1, 2)
    world.fence(3, 1, 2)
    world.reassign("t", 0, None)
    assert world.state == (-1, [1], [])
