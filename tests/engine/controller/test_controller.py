"""The controller's plan for each request. test_scenarios.py covers its reaction to events."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

from minikafka.engine.controller.controller import Controller, NewTopic, refuse
from minikafka.engine.controller.features import SUPPORTED, supported_features
from minikafka.engine.metadata.image import UNASSIGNED, MetadataImage
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.allocate_producer_ids import AllocateProducerIdsRequest
from minikafka.wire.messages.alter_partition import BrokerState
from minikafka.wire.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from minikafka.wire.messages.assign_replicas_to_dirs import (
    AssignReplicasToDirsRequest,
    DirectoryData,
    PartitionData,
    TopicData,
)
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.broker_registration import BrokerRegistrationRequest
from minikafka.wire.messages.controller_registration import ControllerRegistrationRequest
from minikafka.wire.messages.elect_leaders import ElectLeadersRequest
from minikafka.wire.messages.list_partition_reassignments import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsTopics,
)
from minikafka.wire.messages.metadata_records import ConfigRecord, SupportedFeature
from minikafka.wire.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest
from minikafka.wire.types import random_uuid
from tests.engine.controller.cluster import CLUSTER, World


def controller(image: MetadataImage) -> Controller:
    return Controller(image, node_id=1, directory_id=bytes(16), random=Random(3))


def test_an_id_that_a_topic_has_is_drawn_again() -> None:
    image = MetadataImage()
    first = random_uuid(Random(3))
    topic, partition = controller(image).plan_topic(NewTopic("a"), 1, 1)
    assert topic.topic_id == partition.topic_id == first
    image.apply(topic, 0)
    topic, partition = controller(image).plan_topic(NewTopic("b"), 1, 1)
    assert topic.topic_id == partition.topic_id != first


def test_the_metadata_log_is_nobodys_topic() -> None:
    with pytest.raises(KafkaError, match="is reserved for the metadata log") as caught:
        controller(MetadataImage()).plan_topic(NewTopic("__cluster_metadata"), 1, 1)
    assert caught.value.code == ErrorCode.INVALID_REQUEST


@pytest.fixture
def world() -> World:
    """Three brokers, and a topic t with one partition on 1, 2 and 3."""
    world = World()
    for broker_id in (1, 2, 3):
        world.start(broker_id)
    world.create("t", -1, -1, [[1, 2, 3]])
    return world


# --- topics ---
def test_a_cluster_without_brokers_has_no_topics() -> None:
    assert World().create("t", 1, 1).code == ErrorCode.INVALID_REPLICATION_FACTOR


def test_a_topic_needs_enough_brokers(world: World) -> None:
    error = world.create("u", 1, 4)
    assert error.code == ErrorCode.INVALID_REPLICATION_FACTOR
    assert "only 3 broker(s) are registered" in error.message


@pytest.mark.parametrize(
    ("assignments", "why"),
    [
        ([[1, 4]], "broker 4, but no such broker"),
        ([[1, 1]], "broker 1 more than once"),
        ([[]], "an empty replica list"),
        ([[1, 2], [1]], "1 replica.s., but this is not consistent"),
    ],
)
def test_an_assignment_must_be_possible(
    world: World, assignments: list[list[int]], why: str
) -> None:
    error = world.create("u", -1, -1, assignments)
    assert error.code == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    with pytest.raises(KafkaError, match=why):
        raise error
    with pytest.raises(KafkaError) as caught:
        world.controller.plan_partitions("t", 2, assignments[-1:])
    assert caught.value.code == ErrorCode.INVALID_REPLICA_ASSIGNMENT


def test_new_partitions_have_as_many_replicas_as_the_first(world: World) -> None:
    records = world.controller.plan_partitions("t", 3, None)
    assert [record.partition_id for record in records] == [1, 2]
    assert [sorted(record.replicas) for record in records] == [[1, 2, 3]] * 2


# --- AlterPartition ---
def test_an_isr_is_answered_with_the_new_epoch(world: World) -> None:
    result = world.alter("t", 0, [1, 2])
    assert (result.isr, result.leader_epoch, result.partition_epoch) == ([1, 2], 0, 1)
    assert world.follower.topics["t"].partitions[0].isr == (1, 2)


REFUSED: dict[str, tuple[list[int], dict[str, Any], str]] = {
    "an old leader epoch": ([1], {"leader_epoch": 0}, "FENCED_LEADER_EPOCH"),
    "a future leader epoch": ([1], {"leader_epoch": 9}, "NOT_CONTROLLER"),
    "an old partition epoch": ([1], {"partition_epoch": 0}, "INVALID_UPDATE_VERSION"),
    "a future partition epoch": ([1], {"partition_epoch": 9}, "NOT_CONTROLLER"),
    "a sender that does not lead": ([1, 2], {"sender": 2}, "INVALID_REQUEST"),
    "no leader": ([2, 3], {}, "INVALID_REQUEST"),
    "a broker without a replica": ([1, 4], {}, "INVALID_REQUEST"),
    "a broker twice": ([1, 2, 2], {}, "INVALID_REQUEST"),
    "a leader that recovers, and others": ([1, 2], {"leader_recovery_state": 1}, "INVALID_REQUEST"),
    "a leader that had recovered": ([1], {"leader_recovery_state": 1}, "INVALID_REQUEST"),
    "a fenced broker": ([1, 3], {}, "INELIGIBLE_REPLICA"),
    "an earlier run of a broker": (
        [1, 2],
        {"new_isr_with_epochs": [BrokerState(1), BrokerState(2, 0)]},
        "INELIGIBLE_REPLICA",
    ),
    "an unknown partition": ([1], {"partition_index": 7}, "UNKNOWN_TOPIC_OR_PARTITION"),
}


@pytest.mark.parametrize("name", REFUSED)
def test_an_isr_is_refused_with(world: World, name: str) -> None:
    world.commit(world.controller.lost(3, 0))
    world.elect("t", 0)
    for leader in (2, 1):  # so that there are old epochs
        world.commit(world.controller.lost(3 - leader, 0))
        world.brokers[3 - leader].is_alive = False
        world.start(3 - leader)
        world.alter("t", 0, [leader, 3 - leader])
    before = world.follower.topics["t"].partitions[0]
    assert (before.leader, before.leader_epoch) == (1, 2)
    isr, changes, error = REFUSED[name]
    assert ErrorCode(world.alter("t", 0, isr, **changes).error_code).name == error
    assert world.follower.topics["t"].partitions[0] == before


# --- elections and reassignments ---
def test_who_asks_for_all_partitions_hears_of_those_that_change(world: World) -> None:
    world.create("u", -1, -1, [[2, 1], [1, 2]])
    world.commit(world.controller.lost(2, 0))
    world.brokers[2].is_alive = False
    world.start(2)
    world.alter("u", 0, [1, 2])
    answer = world.ask(world.controller.elect_leaders, ElectLeadersRequest(0, None))
    assert [
        (each.topic, [(one.partition_id, one.error_code) for one in each.partition_result])
        for each in answer.replica_election_results
    ] == [("t", []), ("u", [(0, 0)])]
    unknown = world.ask(world.controller.elect_leaders, ElectLeadersRequest(5, None))
    assert unknown.code == ErrorCode.INVALID_REQUEST
    assert world.elect("u", 9).error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def test_reassignments_are_listed(world: World) -> None:
    world.create("u", -1, -1, [[1], [2]])
    world.reassign("u", 0, [3])
    asked = [
        ListPartitionReassignmentsTopics("u", [0, 1, 7]),
        ListPartitionReassignmentsTopics("v"),
    ]
    for topics in (None, asked):
        request = ListPartitionReassignmentsRequest(topics=topics)
        answer = world.ask(world.controller.list_reassignments, request)
        (topic,) = answer.topics
        (partition,) = topic.partitions
        assert (topic.name, partition.partition_index, partition.replicas) == ("u", 0, [3, 1])
        assert (partition.adding_replicas, partition.removing_replicas) == ([3], [1])


def test_the_number_of_replicas_may_have_to_stay(world: World) -> None:
    result = world.reassign("t", 0, [1, 2], allow_replication_factor_change=False)
    assert result.error_code == ErrorCode.INVALID_REPLICATION_FACTOR
    assert result.error_message == "The replication factor is changed from 3 to 2"
    assert world.reassign("t", 0, [1, 2]).error_code == ErrorCode.NONE
    assert world.follower.topics["t"].partitions[0].replicas == (1, 2)


def test_a_partition_that_is_named_twice_is_changed_twice(world: World) -> None:
    """The second change begins where the first one ends, though neither is in the log yet."""
    world.create("u", -1, -1, [[1]])
    wanted = [ReassignablePartition(0, [2]), ReassignablePartition(0, [1, 3])]
    request = AlterPartitionReassignmentsRequest(topics=[ReassignableTopic("u", wanted)])
    world.ask(world.controller.alter_reassignments, request)
    partition = world.follower.topics["u"].partitions[0]
    assert (partition.replicas, partition.removing_replicas) == ((1, 3, 2), (2,))


# --- directories ---
def test_a_failed_directory_takes_its_replicas_out_of_service(world: World) -> None:
    broker, good = world.brokers[1], b"g" * 16
    registration = world.follower.brokers[1]
    request = BrokerRegistrationRequest(
        broker_id=1,
        cluster_id=CLUSTER,
        incarnation_id=registration.incarnation_id,
        features=supported_features(),
        log_dirs=[broker.directory, good],
    )
    assert world.ask(world.controller.register_broker, request).broker_epoch == broker.epoch
    assert not world.follower.brokers[1].fenced  # it is the same process, and says more
    world.create("u", -1, -1, [[1]])
    assert world.follower.topics["u"].partitions[0].directories == (UNASSIGNED,)
    topic_id = world.follower.topics["u"].topic_id
    topics = [TopicData(topic_id, [PartitionData(0), PartitionData(1)]), TopicData(b"x" * 16)]
    assign = AssignReplicasToDirsRequest(1, broker.epoch, [DirectoryData(good, topics)])
    answer = world.ask(world.controller.assign_directories, assign)
    assert [each.error_code for each in answer.directories[0].topics[0].partitions] == [0, 3]
    world.heartbeat(broker, offline_log_dirs=[broker.directory])
    assert world.follower.brokers[1].log_dirs == [good]
    assert world.follower.topics["t"].partitions[0].leader == 2
    assert world.follower.topics["u"].partitions[0].leader == 1
    assert world.follower.offline_replicas(world.follower.topics["t"].partitions[0]) == [1]


# --- registration ---
def test_a_registration_must_fit(world: World) -> None:
    def register(**changes: Any) -> str:
        values: dict[str, Any] = {
            "broker_id": 4,
            "cluster_id": CLUSTER,
            "features": supported_features(),
            "log_dirs": [b"d" * 16],
            **changes,
        }
        answer = world.ask(world.controller.register_broker, BrokerRegistrationRequest(**values))
        return answer.code.name if isinstance(answer, KafkaError) else "NONE"

    others = [each for each in supported_features() if each.name != "metadata.version"]
    assert register(cluster_id="other") == "INCONSISTENT_CLUSTER_ID"
    assert register(log_dirs=[]) == "INVALID_REGISTRATION"
    assert register(log_dirs=[world.brokers[1].directory]) == "INVALID_REGISTRATION"
    assert register(log_dirs=[UNASSIGNED]) == "INVALID_REGISTRATION"
    assert register(features=others) == "INVALID_REGISTRATION"
    old = SupportedFeature("metadata.version", 7, 29)
    assert register(features=[*others, old]) == "UNSUPPORTED_VERSION"
    assert register(features=supported_features()[:1]) == "UNSUPPORTED_VERSION"
    more = SupportedFeature("my.feature", 0, 5)
    assert register(features=[*supported_features(), more]) == "NONE"


def test_a_heartbeat_with_another_epoch_is_refused(world: World) -> None:
    for broker_id, epoch in ((1, 0), (9, 1)):
        request = BrokerHeartbeatRequest(broker_id, epoch)
        assert world.ask(world.controller.heartbeat, request).code == ErrorCode.STALE_BROKER_EPOCH


def test_a_broker_stays_fenced_until_it_has_read_its_registration(world: World) -> None:
    broker = world.brokers[1]
    world.commit(world.controller.lost(1, 0))
    early = BrokerHeartbeatRequest(1, broker.epoch, current_metadata_offset=broker.epoch - 1)
    answer = world.ask(world.controller.heartbeat, early)
    assert (answer.is_caught_up, answer.is_fenced) == (False, True)
    answer = world.heartbeat(broker)
    assert (answer.is_caught_up, answer.is_fenced) == (True, False)


def test_a_session_of_no_length_ends_at_once() -> None:
    """Kafka accepts any number for `broker.session.timeout.ms`."""
    world = World(broker_session_timeout_ms=0)
    world.start(1)
    world.wait(1000)
    assert world.follower.brokers[1].fenced


def test_the_time_in_which_the_controller_was_away_is_no_silence(world: World) -> None:
    world.now += 3_600_000 * MS  # its clock was put forward, or its process was stopped
    world.timers.fire(world.now)
    assert not any(broker.fenced for broker in world.follower.brokers.values())
    world.brokers[1].is_alive = False
    world.wait(8_000)
    assert not world.follower.brokers[1].fenced
    world.wait(3_000)
    assert world.follower.brokers[1].fenced


def test_a_broker_that_lags_holds_up_the_shutdown_of_others(world: World) -> None:
    """A broker that still sees the stopping broker as the leader would send its clients there."""
    slow, stopping = world.brokers[2], world.brokers[1]
    stopping.is_stopping = True
    assert not world.heartbeat(stopping).should_shut_down
    slow.is_alive = False
    world.wait(4000)
    assert stopping.is_alive
    slow.is_alive = True
    world.wait(4000)
    assert not stopping.is_alive


# --- the rest ---
def test_each_broker_gets_its_own_producer_ids(world: World) -> None:
    starts = [
        world.ask(
            world.controller.allocate_producer_ids,
            AllocateProducerIdsRequest(broker.broker_id, broker.epoch),
        ).producer_id_start
        for broker in world.brokers.values()
    ]
    assert starts == [0, 1000, 2000]


def test_controllers_register(world: World) -> None:
    request = ControllerRegistrationRequest(101, b"i" * 16, features=supported_features())
    world.ask(world.controller.register_controller, request)
    assert world.follower.controllers[101].incarnation_id == b"i" * 16


def test_features_change_together_or_not_at_all(world: World) -> None:
    def update(*updates: FeatureUpdateKey, **options: Any) -> Any:
        request = UpdateFeaturesRequest(feature_updates=list(updates), **options)
        answer = world.ask(world.controller.update_features, request)
        return answer.message if isinstance(answer, KafkaError) else answer.error_code

    group, metadata = "group.version", "metadata.version"
    assert world.follower.features == {name: high for name, (_, high) in SUPPORTED.items()}
    assert "without setting the upgrade type" in update(FeatureUpdateKey(group, 0))
    assert "supports versions 0 to 1" in update(FeatureUpdateKey(group, 2))
    assert "supports versions 0 to 0" in update(FeatureUpdateKey("my.feature", 1))
    down = FeatureUpdateKey(group, 0, upgrade_type=2)
    assert "might delete" in update(down, FeatureUpdateKey(metadata, 29, upgrade_type=2))
    assert update(down, validate_only=True) == 0
    assert world.follower.features[group] == 1
    assert update(down) == 0
    assert group not in world.follower.features
    assert update(FeatureUpdateKey(group, 1)) == 0


def test_min_insync_replicas_is_the_same_for_all_brokers(world: World) -> None:
    """Applies with eligible leader replicas, where the next controller must use the same value."""

    def plan(name: str, value: str | None) -> list[Any]:
        record = ConfigRecord(4, name, "min.insync.replicas", value)
        return world.controller.plan_after_configs([record])

    assert [record.topic_name for record in plan("", "2")] == [""]
    for name, value in (("1", "2"), ("", None)):
        with pytest.raises(KafkaError, match="while ELR is enabled"):
            plan(name, value)


def test_an_answer_is_refused_wherever_it_has_no_error(world: World) -> None:
    request = AlterPartitionReassignmentsRequest(
        topics=[ReassignableTopic("t", [ReassignablePartition(0, [1]), ReassignablePartition(1)])]
    )
    _, answer = world.controller.alter_reassignments(request, 0)
    refuse(answer, KafkaError(ErrorCode.NOT_CONTROLLER), 1)
    codes = [each.error_code for each in answer.responses[0].partitions]
    assert (answer.error_code, codes) == (41, [41, 3])
    _, elected = world.controller.elect_leaders(ElectLeadersRequest(1, None), 0)
    refuse(elected, KafkaError(ErrorCode.NOT_CONTROLLER), 0)
    assert elected.error_code == 0  # version 0 has no such field
