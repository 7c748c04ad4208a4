"""A broker id belongs to one process, and a process that may be gone leads nothing (KIP-631)."""

from __future__ import annotations

from random import Random

import pytest

from minikafka.engine.controller.controller import Controller, NewTopic
from minikafka.engine.metadata.image import MetadataImage
from minikafka.node import MS
from minikafka.ruleset import RuleSet
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.allocate_producer_ids import AllocateProducerIdsRequest
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.metadata_records import (
    BeginTransactionRecord,
)
from minikafka.wire.messages.unregister_broker import UnregisterBrokerRequest
from tests.engine.controller.by_hand import OnePartition

NEW_RUN = b"n" * 16


def test_a_second_process_cannot_take_the_id_of_a_live_broker() -> None:
    world = OnePartition()
    world.wait(12_000)
    assert world.start(1).code == ErrorCode.DUPLICATE_BROKER_REGISTRATION
    world.register(1)
    assert world.start(1).code == ErrorCode.DUPLICATE_BROKER_REGISTRATION
    world.fail_over()
    assert world.start(1).code == ErrorCode.DUPLICATE_BROKER_REGISTRATION


def test_each_run_has_a_higher_epoch_which_shuts_out_the_last_run() -> None:
    world = OnePartition()
    world.fence(4)
    first = world.register(4, incarnation_id=b"f" * 16).broker_epoch
    assert first == world.follower.offset
    assert world.register(4, incarnation_id=NEW_RUN).broker_epoch > first
    for method, request in (
        (world.controller.heartbeat, BrokerHeartbeatRequest(4, first)),
        (world.controller.allocate_producer_ids, AllocateProducerIdsRequest(4, first)),
    ):
        assert world.ask(method, request).code == ErrorCode.STALE_BROKER_EPOCH


@pytest.mark.parametrize("has_elr", [True, False])
def test_a_leader_that_restarts_before_it_is_fenced_loses_its_place(has_elr: bool) -> None:
    world = OnePartition((1, 2), has_elr=has_elr)
    world.now += 9000 * MS  # the session is over, but its timer has not fired
    world.register(1, incarnation_id=NEW_RUN)
    assert world.state == (2, [2], [])
    assert world.follower.brokers[1].fenced


@pytest.mark.parametrize("has_elr", [True, False])
def test_an_only_replica_that_restarts_does_not_continue_its_leader_epoch(has_elr: bool) -> None:
    world = OnePartition((1,), has_elr=has_elr, unclean_leader_election_enable="true")
    world.now += 9000 * MS
    world.start(1)
    assert (world.partition.leader, world.partition.leader_epoch) == (1, 2)


def test_a_repeated_registration_changes_nothing() -> None:
    world = OnePartition()
    world.brokers[1].is_stopping = True
    world.heartbeat(world.brokers[1])
    world.fence(3)
    for each in 1, 2, 3:
        assert world.register(each).broker_epoch == world.brokers[each].epoch
    assert world.state == (2, [2], [3])
    assert world.follower.brokers[1].in_controlled_shutdown
    assert world.follower.brokers[3].fenced


def test_a_broker_leads_only_while_it_says_that_it_is_ready() -> None:
    world = OnePartition((1,))
    for _ in range(2):
        assert world.heartbeat(world.brokers[1], want_fence=True).is_fenced
        assert world.partition.leader == -1


@pytest.mark.parametrize("fails_over", [False, True])
def test_brokers_that_fall_silent_together_all_leave_the_isr(fails_over: bool) -> None:
    world = OnePartition()
    world.brokers[1].is_alive = world.brokers[2].is_alive = False
    if fails_over:
        world.fail_over()
    world.wait(8999)
    assert world.state == (1, [1, 2, 3], [])
    world.wait(1)
    assert world.state == (3, [3], [2])


def test_a_broker_whose_process_has_ended_loses_its_partitions_at_once() -> None:
    world = OnePartition()
    world.controller.on_gone(1, world.now)
    assert world.state == (2, [2, 3], [])


def test_an_unregistered_broker_loses_its_partitions() -> None:
    world = OnePartition()
    world.ask(world.controller.unregister_broker, UnregisterBrokerRequest(1))
    assert world.state == (2, [2, 3], [])


@pytest.mark.parametrize("fails_over", [False, True])
def test_a_leader_may_stop_only_when_all_others_know_its_successor(fails_over: bool) -> None:
    world = OnePartition()
    world.create("u", -1, -1, [[2, 1]])
    stopping = world.brokers[1]
    stopping.is_stopping = True
    assert not world.heartbeat(stopping).should_shut_down
    assert world.state == (2, [2, 3], [])
    if fails_over:
        world.fail_over()
    world.resume(2, 3)
    behind = BrokerHeartbeatRequest(4, world.brokers[4].epoch, world.follower.offset - 1)
    world.ask(world.controller.heartbeat, behind)
    assert not world.heartbeat(stopping).should_shut_down
    world.resume(4)
    response = world.heartbeat(stopping)
    assert response.should_shut_down and response.is_fenced
    assert world.follower.brokers[1].fenced


def test_a_controller_that_has_resigned_decides_nothing() -> None:
    world = OnePartition()
    offset = world.follower.offset
    world.controller.resign()
    world.controller.on_gone(1, world.now)
    assert (world.follower.offset, len(world.timers)) == (offset, 0)


def test_a_new_controller_aborts_the_half_written_decision_of_the_last() -> None:
    world = OnePartition()
    world.commit([BeginTransactionRecord("u"), world.controller.plan_topic(NewTopic("u"), 1, 1)[0]])
    world.controller.resign()
    world.controller.lead(world.now, world.timers, lambda records, now: world.commit(records))
    world.create("v", 1, 1)
    assert list(world.follower.topics) == ["t", "v"]


def test_no_producer_id_is_given_out_twice_even_by_the_next_controller() -> None:
    world = OnePartition()
    request = AllocateProducerIdsRequest(1, world.brokers[1].epoch)
    end = 0
    for _ in range(3):
        block = world.ask(world.controller.allocate_producer_ids, request)
        assert block.producer_id_start >= end
        end = block.producer_id_start + block.producer_id_len
        world.fail_over()


def test_a_stand_alone_broker_repeats_neither_its_epoch_nor_producer_ids() -> None:
    image = MetadataImage()
    for run in 1, 2:
        controller = Controller(image, 1, b"d" * 16, Random(run))
        for record in [*controller.plan_return(), *controller.plan_producer_ids()]:
            image.apply(record, image.offset + 1)
        assert image.brokers[1].broker_epoch == image.offset - 1
        assert image.next_producer_id == run * 1000


def test_a_silent_leader_is_fenced_at_the_next_check_although_others_are_heard() -> None:
    world = OnePartition()
    world.wait(2001)  # its last heartbeat is at 2 s
    world.brokers[1].is_alive = False
    world.wait(9248)  # the session has ended, but the tenth check is at 10 * 9000 / 8 ms
    assert world.partition.leader == 1
    world.wait(2)
    assert world.partition.leader == 2


@pytest.mark.parametrize(("is_heard", "leader"), [(False, 2), (True, 1)])
def test_a_broker_that_seemed_gone_keeps_its_place_if_it_is_heard_in_time(
    is_heard: bool, leader: int
) -> None:
    world = OnePartition()
    world.controller.rules = RuleSet.of(
        {"max_silence_ms": lambda timeout_ms, is_gone: 3000 if is_gone else timeout_ms}
    )
    world.brokers[1].is_alive = is_heard
    world.controller.on_gone(1, world.now)
    world.wait(3000)
    assert world.partition.leader == leader
