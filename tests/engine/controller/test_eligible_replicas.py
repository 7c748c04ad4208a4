"""A replica outside the ISR may lead only while nothing was committed without it (KIP-966)."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.controller.configs import (
    changed_configs,
)
from minikafka.engine.controller.features import supported_features
from minikafka.engine.metadata.cluster import ELR_VERSION, MIN_ISR
from minikafka.engine.metadata.image import BROKER_RESOURCE, TOPIC_RESOURCE
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import (
    RECOVERING,
    ConfigRecord,
)
from minikafka.wire.messages.unregister_broker import UnregisterBrokerRequest
from tests.engine.controller.by_hand import OnePartition


def set_min_isr(
    world: OnePartition, value: str | None, kind: int = TOPIC_RESOURCE, name: str = "t"
) -> None:
    records = [ConfigRecord(kind, name, MIN_ISR, value)]
    planned = dict(world.follower.configs)
    planned[kind, name] = changed_configs(planned.get((kind, name), {}), records)
    world.commit([*records, *world.controller.plan_after_configs(records, planned)])


def test_a_replica_is_eligible_only_while_the_isr_is_too_small_to_commit() -> None:
    world = OnePartition()
    world.propose(1, 2)
    assert world.state == (1, [1, 2], [])
    world.propose(1)
    assert world.state == (1, [1], [2])
    world.propose(1, 3)
    assert world.state == (1, [1, 3], [])


def test_no_replica_is_eligible_without_the_feature() -> None:
    world = OnePartition(has_elr=False)
    world.propose(1)
    world.fence(1)
    assert world.state == (-1, [1], [])


def test_a_last_leader_that_has_crashed_gives_way_to_an_eligible_replica() -> None:
    world = OnePartition()
    world.fence(3, 2, 1)
    world.start(1)
    assert world.state == (-1, [], [2])
    world.resume(3, 2)
    assert (world.state, world.partition.leader_recovery_state) == ((2, [2], []), 0)


@pytest.mark.parametrize(
    ("age", "state"), [(0, (2, [2], [1])), (1, (-1, [], [1])), (-1, (-1, [], [1]))]
)
def test_only_a_clean_stop_of_its_latest_run_keeps_a_replica_eligible(age: int, state: Any) -> None:
    world = OnePartition()
    world.fence(3, 2, 1)
    world.brokers[2].clean_epoch = world.brokers[2].epoch - age
    world.start(2)
    assert world.state == state


def test_a_broker_that_was_unregistered_does_not_return_as_eligible() -> None:
    world = OnePartition()
    world.fence(3, 2, 1)
    world.ask(world.controller.unregister_broker, UnregisterBrokerRequest(2))
    world.start(2)
    assert world.state == (-1, [], [1])


def test_if_all_have_crashed_the_most_recent_leader_leads() -> None:
    world = OnePartition((1, 2))
    world.fence(2, 1)
    world.resume(2)
    world.fence(2)
    world.start(1)
    assert world.partition.leader == -1
    world.start(2)
    assert (world.state, world.partition.leader_recovery_state) == ((2, [2], []), RECOVERING)


# --- changes of min.insync.replicas ---
@pytest.mark.parametrize("resource", [(TOPIC_RESOURCE, "t"), (BROKER_RESOURCE, "")])
def test_a_minimum_that_lets_the_isr_commit_ends_eligibility(resource: tuple[int, str]) -> None:
    world = OnePartition()
    set_min_isr(world, None)
    set_min_isr(world, "3", *resource)
    world.propose(1)
    set_min_isr(world, "2", *resource)
    assert world.state == (1, [1], [2, 3])
    set_min_isr(world, "1", *resource)
    assert world.state == (1, [1], [])


def test_deleting_the_topics_minimum_ends_eligibility_too() -> None:
    world = OnePartition()
    world.propose(1)
    set_min_isr(world, None)
    assert world.state == (1, [1], [])


@pytest.mark.parametrize(
    "change", [lambda world: set_min_isr(world, "1"), lambda world: world.switch_elr(False)]
)
def test_replicas_stay_eligible_until_a_leader_can_commit_alone(change: Any) -> None:
    world = OnePartition()
    world.fence(3, 2, 1)
    change(world)
    world.resume(3)
    assert world.state == (-1, [], [1, 2])
    world.resume(2)
    assert world.state == (2, [2], [])


@pytest.mark.parametrize(("broker", "value"), [("1", "1"), ("", None)])
def test_no_broker_can_get_a_minimum_of_its_own(broker: str, value: str | None) -> None:
    with pytest.raises(KafkaError, match="while ELR is enabled"):
        set_min_isr(OnePartition(), value, BROKER_RESOURCE, broker)


# --- turning the feature on ---
def test_a_new_cluster_gives_all_brokers_one_minimum() -> None:
    assert OnePartition().follower.configs[BROKER_RESOURCE, ""] == {MIN_ISR: "1"}


@pytest.mark.parametrize("before", [None, "2"])
def test_turning_the_feature_on_gives_all_brokers_one_minimum(before: str | None) -> None:
    world = OnePartition(has_elr=False)
    set_min_isr(world, before, BROKER_RESOURCE, "")
    set_min_isr(world, "3", BROKER_RESOURCE, "1")
    world.switch_elr(True)
    configs = {name: each[MIN_ISR] for (_, name), each in world.follower.configs.items() if each}
    assert configs == {"": before or "1", "t": "2"}


@pytest.mark.parametrize(("fenced", "eligible"), [((3, 2), []), ((3, 2, 1), [1, 2])])
def test_eligibility_outlasts_a_pause_of_the_feature_only_without_a_leader(
    fenced: tuple[int, ...], eligible: list[int]
) -> None:
    world = OnePartition()
    world.create("u", -1, -1, [[4]])
    world.fence(*fenced)
    world.switch_elr(False)
    world.switch_elr(True)
    assert sorted(world.partition.eligible_leader_replicas) == eligible


def test_the_feature_stays_off_while_a_broker_lacks_it() -> None:
    world = OnePartition(has_elr=False)
    world.register(4, features=[each for each in supported_features() if each.name != ELR_VERSION])
    assert world.switch_elr(True).code == ErrorCode.INVALID_UPDATE_VERSION
