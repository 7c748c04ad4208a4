"""Only the current leader changes the ISR, and only with a current view (KIP-497, KIP-903)."""

from __future__ import annotations

from minikafka.engine.controller.controller import refuse
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_partition import (
    AlterPartitionRequest,
    BrokerState,
    PartitionData,
    TopicData,
)
from tests.engine.controller.by_hand import OnePartition


def request(world: OnePartition, *isrs: list[int]) -> AlterPartitionRequest:
    """Broker 1's proposals for the partition's first state, without its members' broker epochs."""
    partitions = [PartitionData(0, leader_epoch=0, partition_epoch=0, new_isr=isr) for isr in isrs]
    topics = [TopicData(world.follower.topics["t"].topic_id, partitions)]
    return AlterPartitionRequest(1, world.brokers[1].epoch, topics)


def test_the_response_says_what_the_log_says() -> None:
    world = OnePartition()
    world.fence(1)
    result = world.propose(2)
    assert (result.leader_id, result.isr, result.leader_epoch, result.partition_epoch) == (
        2,
        [2],
        1,
        2,
    )
    assert (world.partition.leader_epoch, world.partition.partition_epoch) == (1, 2)
    assert world.propose(2).partition_epoch == world.partition.partition_epoch


def test_a_late_proposal_does_not_bring_a_replica_back() -> None:
    world = OnePartition()
    late = request(world, [1, 2])
    world.propose(1, 3)
    world.ask(world.controller.alter_partition, late)
    assert world.partition.isr == (1, 3)


def test_of_two_proposals_in_one_request_only_the_first_is_current() -> None:
    world = OnePartition()
    world.ask(world.controller.alter_partition, request(world, [1, 3], [1, 2]))
    assert world.partition.isr == (1, 3)


def test_an_earlier_run_of_the_leader_changes_nothing() -> None:
    world = OnePartition()
    stale = request(world, [1])
    stale.broker_epoch -= 1
    assert world.ask(world.controller.alter_partition, stale).code == ErrorCode.STALE_BROKER_EPOCH


def test_a_proposal_for_a_deleted_topic_does_not_change_its_namesake() -> None:
    world = OnePartition()
    late = request(world, [1])
    world.commit(world.controller.plan_removal([late.topics[0].topic_id]))
    world.create("t", -1, -1, [[1, 2, 3]])
    world.ask(world.controller.alter_partition, late)
    assert world.partition.isr == (1, 2, 3)


def test_a_replica_that_has_restarted_since_it_caught_up_does_not_join() -> None:
    world = OnePartition()
    members = [BrokerState(each, world.brokers[each].epoch) for each in (1, 2, 3)]
    world.fence(3)
    world.start(3)
    assert world.propose(new_isr_with_epochs=members).error_code == ErrorCode.INELIGIBLE_REPLICA


def test_a_replica_that_is_shutting_down_does_not_join() -> None:
    world = OnePartition()
    world.brokers[1].is_stopping = True
    assert not world.heartbeat(world.brokers[1]).is_fenced
    assert world.propose(1, 2, 3).error_code == ErrorCode.INELIGIBLE_REPLICA


def test_a_change_that_was_not_committed_is_not_reported_as_done() -> None:
    world = OnePartition()
    _, response = world.controller.alter_partition(request(world, [1]), world.now)
    refuse(response, KafkaError(ErrorCode.NOT_CONTROLLER), version=2)
    assert response.error_code == ErrorCode.NOT_CONTROLLER
    assert response.topics[0].partitions[0].error_code == ErrorCode.NOT_CONTROLLER
