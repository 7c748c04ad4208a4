"""Only a replica with every committed record leads, and each leader has its own epoch."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.controller.partitions import UNCLEAN
from minikafka.engine.metadata.image import LOST
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import assign_replicas_to_dirs
from minikafka.wire.messages.metadata_records import (
    RECOVERING,
)
from tests.engine.controller.by_hand import OnePartition

both_ways = pytest.mark.parametrize("has_elr", [True, False], ids=["elr", "no-elr"])


@both_ways
def test_the_next_leader_is_in_sync_and_has_a_new_epoch(has_elr: bool) -> None:
    world = OnePartition(min_isr=1, has_elr=has_elr, unclean_leader_election_enable="true")
    world.propose(1, 3)
    world.fence(1)
    assert world.state == (3, [3], [])
    assert (world.partition.leader_epoch, world.partition.leader_recovery_state) == (1, 0)


@both_ways
def test_a_partition_waits_for_its_last_complete_replica(has_elr: bool) -> None:
    world = OnePartition((2, 1, 3), min_isr=1, has_elr=has_elr)
    world.fence(2, 3, 1)
    world.resume(2, 3)
    world.elect("t", 0)
    world.reassign("t", 0, [3, 2, 1])
    world.wait(20_000)  # a round of leader balancing
    assert world.partition.leader == -1
    world.resume(1)
    assert (world.state, world.partition.leader_epoch) == ((1, [1], []), 3)


def test_the_preferred_replica_leads_again_only_when_it_is_in_sync() -> None:
    world = OnePartition((1, 2))
    world.fence(1)
    world.resume(1)
    assert world.elect("t", 0).error_code == ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
    world.wait(20_000)
    assert world.state == (2, [2], [1])
    world.propose(1, 2)
    assert world.partition.leader == 2
    world.elect("t", 0)
    assert (world.partition.leader, world.partition.leader_epoch) == (1, 2)


def test_after_an_unclean_election_only_the_new_leader_counts_as_complete() -> None:
    world = OnePartition()
    world.fence(3, 2, 1)
    world.resume(3)
    world.elect("t", 0, UNCLEAN)
    assert (world.state, world.partition.leader_recovery_state) == ((3, [3], []), RECOVERING)
    world.resume(2)
    assert world.propose(3, 2, leader_recovery_state=RECOVERING).error_code
    assert world.propose(3, 2).leader_recovery_state == 0


def test_a_new_partition_has_no_fenced_broker_in_its_isr() -> None:
    world = OnePartition()
    world.fence(1)
    world.create("u", -1, -1, [[1, 2]])
    partition = world.follower.topics["u"].partitions[0]
    assert (partition.leader, partition.isr) == (2, (2,))


# --- directories ---
def assign(world: OnePartition, broker_id: int, directory: bytes, age: int = 0) -> Any:
    api = assign_replicas_to_dirs
    topics = [api.TopicData(world.follower.topics["t"].topic_id, [api.PartitionData(0)])]
    epoch = world.brokers[broker_id].epoch - age
    request = api.AssignReplicasToDirsRequest(
        broker_id, epoch, [api.DirectoryData(directory, topics)]
    )
    return world.ask(world.controller.assign_directories, request)


def test_a_replica_whose_directory_is_lost_leaves_the_isr() -> None:
    world = OnePartition()
    assert assign(world, 1, LOST, age=1).code == ErrorCode.STALE_BROKER_EPOCH
    assign(world, 1, LOST)
    assert world.state == (2, [2, 3], [])


def test_reporting_a_directory_does_not_make_a_replica_the_leader() -> None:
    world = OnePartition(min_isr=1)
    world.propose(1)
    world.fence(1)
    assign(world, 2, world.brokers[2].directory)
    assert world.partition.leader == -1


def test_the_last_replica_does_not_lead_from_a_new_disk() -> None:
    world = OnePartition(has_elr=False)
    world.fence(3, 2, 1)
    world.brokers[1].directory = b"n" * 16
    world.start(1)
    world.reassign("t", 0, [2, 1, 3])
    world.elect("t", 0)
    assert world.partition.leader == -1


# --- special cases ---
def test_a_topic_can_allow_unclean_elections() -> None:
    world = OnePartition(min_isr=1, unclean_leader_election_enable="true")
    world.propose(1)
    world.fence(1)
    assert (world.state, world.partition.leader_recovery_state) == ((2, [2], []), RECOVERING)


def test_broker_zero_is_remembered_as_the_last_leader() -> None:
    world = OnePartition((1,))
    world.start(0)
    world.reassign("t", 0, [1, 0])
    world.propose(1, 0)
    world.fence(1, 0)
    world.start(1)
    world.start(0)
    assert world.state == (0, [0], [])


def test_the_last_leader_is_remembered_if_it_was_lost_before_replicas_could_be_eligible() -> None:
    world = OnePartition(has_elr=False)
    world.fence(1, 3, 2)
    world.switch_elr(True)
    world.start(1)
    world.start(2)
    assert world.state == (2, [2], [])
