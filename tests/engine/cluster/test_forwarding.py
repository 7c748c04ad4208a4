"""A request that a broker has to send to the controller twice keeps its first outcome."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.client.waiting import finish
from minikafka.node import Closed
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import (
    add_raft_voter,
    alter_partition_reassignments,
    create_partitions,
    create_topics,
    delete_topics,
    elect_leaders,
    update_features,
)
from minikafka.wire.messages.remove_raft_voter import RemoveRaftVoterRequest
from minikafka.wire.messages.unregister_broker import UnregisterBrokerRequest

OK = ErrorCode.NONE


class World:
    """Controllers 4 to 6, and brokers 1 to 3. Broker 3 is down; broker 1 gets the requests."""

    def __init__(self, fault: str) -> None:
        self.fault = fault
        self.sim = mk.Simulator(1, trace=False)
        self.hosts: list[Any] = self.sim.cluster(3, 3)
        self.admin = self.sim.admin()
        self.admin.create_topics([mk.NewTopic("old", 2, 2), mk.NewTopic("other", 1, 2)])
        self.admin.reassign_partitions({("old", 0): [1, 2], ("old", 1): [1, 2]})
        self.sim.run(200)
        self.hosts[2].kill()
        self.sim.run(200)

    @property
    def controller(self) -> Any:
        return next(each for each in self.hosts if each.alive and each.node.is_controller)

    def ask(self, body: Any) -> Any:
        return finish(self.admin._call(1, body, lambda response: response))

    def ask_twice(self, body: Any) -> Any:
        """The controller decides, but its response never arrives."""
        host = self.controller

        def lose(now: int, request: Any, *rest: Any, **named: Any) -> None:
            outer = host.node._envelopes.pop(request.channel, None)
            if outer is None:
                type(host.node).respond(host.node, now, request, *rest, **named)
                return
            del host.node.respond
            if self.fault == "kill":
                self.sim.call_later(0, host.kill)
            else:
                host.node.outbox.append(Closed(outer.channel, "reset"))

        host.node.respond = lose
        response = self.ask(body)
        assert "respond" not in vars(host.node)
        return response


@pytest.fixture(params=["kill", "reset"])
def world(request: pytest.FixtureRequest) -> World:
    return World(request.param)


def codes(results: list[Any]) -> list[int]:
    return [each.error_code for each in results]


def creation(*names: str, partitions: int = 3) -> Any:
    topics = [create_topics.CreatableTopic(name, partitions, 2) for name in names]
    return create_topics.CreateTopicsRequest(topics)


def test_create_topics(world: World) -> None:
    world.ask(creation("just"))  # broker 1 may not know yet that this is committed
    results = world.ask_twice(creation("new", "old", "just")).topics
    assert codes(results) == [OK, ErrorCode.TOPIC_ALREADY_EXISTS, ErrorCode.TOPIC_ALREADY_EXISTS]
    new = results[0]
    assert new.topic_id == world.controller.node.image.topics["new"].topic_id
    assert (new.num_partitions, new.replication_factor, new.error_message) == (3, 2, None)
    assert "retention.ms" in [each.name for each in new.configs]


def test_delete_topics(world: World) -> None:
    topic_id = world.controller.node.image.topics["other"].topic_id
    world.ask(creation("just"))
    topics = [delete_topics.DeleteTopicState(name) for name in ("old", "just", "absent")]
    topics += [delete_topics.DeleteTopicState(None, each) for each in (topic_id, b"x" * 16)]
    results = world.ask_twice(delete_topics.DeleteTopicsRequest(topics, [], 10_000)).responses
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert codes(results) == [OK, OK, unknown, OK, ErrorCode.UNKNOWN_TOPIC_ID]
    assert results[3].name == "other"


def test_create_partitions(world: World) -> None:
    counts = {"old": 4, "other": 1}
    topics = [create_partitions.CreatePartitionsTopic(*each, None) for each in counts.items()]
    results = world.ask_twice(create_partitions.CreatePartitionsRequest(topics, 10_000)).results
    assert codes(results) == [OK, ErrorCode.INVALID_PARTITIONS]


def test_elect_leaders(world: World) -> None:
    first, second = (each.leader for each in world.admin.describe_topics(["old"])["old"].partitions)
    replicas = {("old", 0): [3 - first, first], ("old", 1): [second, 3 - second]}
    world.admin.reassign_partitions(replicas)
    body = elect_leaders.ElectLeadersRequest(0, [elect_leaders.TopicPartitions("old", [0, 1])])
    (topic,) = world.ask_twice(body).replica_election_results
    assert codes(topic.partition_result) == [OK, ErrorCode.ELECTION_NOT_NEEDED]


def test_cancel_reassignments(world: World) -> None:
    api = alter_partition_reassignments
    world.admin.reassign_partitions({("old", 0): [1, 3]})
    cancelled = api.ReassignableTopic("old", [api.ReassignablePartition(i, None) for i in (0, 1)])
    (topic,) = world.ask_twice(api.AlterPartitionReassignmentsRequest(topics=[cancelled])).responses
    assert codes(topic.partitions) == [OK, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS]


@pytest.mark.parametrize(("node_id", "code"), [(3, OK), (9, ErrorCode.BROKER_ID_NOT_REGISTERED)])
def test_unregister_broker(world: World, node_id: int, code: int) -> None:
    assert world.ask_twice(UnregisterBrokerRequest(node_id)).error_code == code


def test_change_voters() -> None:
    world = World("reset")
    upgrade = [update_features.FeatureUpdateKey("kraft.version", 1)]
    body = update_features.UpdateFeaturesRequest(feature_updates=upgrade)
    assert world.ask_twice(body).error_code == OK
    quorum = world.controller.node.quorum
    voter = quorum.voters.others(quorum.me.node_id)[0]
    remove = RemoveRaftVoterRequest(None, voter.node_id, voter.directory_id)
    assert world.ask_twice(remove).error_code == OK
    assert world.ask_twice(remove).error_code == ErrorCode.VOTER_NOT_FOUND
    listeners = [add_raft_voter.Listener(*each) for each in voter.listeners]
    add = add_raft_voter.AddRaftVoterRequest(
        None, 10_000, voter.node_id, voter.directory_id, listeners
    )
    assert world.ask_twice(add).error_code == OK
    assert world.ask_twice(add).error_code == ErrorCode.DUPLICATE_VOTER


def test_a_different_topic_of_the_same_name_is_not_a_success() -> None:
    world = World("reset")
    sim, controller = world.sim, world.controller
    sim.cut("broker-1", controller.name)
    rival = world.admin._node.add  # both requests are under way at the same time
    with world.admin._entered() as now:
        lost = rival(1, creation("new"), lambda response: response, now + 60_000_000, None, ())
    sim.run(100)
    finish(world.admin._call(2, creation("new", partitions=5), lambda response: response))
    controller.kill()
    assert sim.run_until(lambda: lost.done, 20_000)
    assert codes(lost.result().topics) == [ErrorCode.TOPIC_ALREADY_EXISTS]


@pytest.mark.parametrize("is_forwarded", [False, True])
def test_a_controller_is_deposed_before_it_learns_of_the_commit(is_forwarded: bool) -> None:
    sim = mk.Simulator(1, trace=False)
    hosts: list[Any] = sim.cluster(4)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t")])
    sim.run(10)
    (controller,) = (each for each in hosts if each.node.is_controller)
    for host in hosts[:3]:
        if host is not controller:
            sim.cut(host.name, controller.name, both_ways=False)
    sim.call_later(3_500, sim.heal)
    body = delete_topics.DeleteTopicsRequest([delete_topics.DeleteTopicState("t")], [], 20_000)
    asked = 4 if is_forwarded else controller.node.static.node_id
    assert codes(finish(admin._call(asked, body, lambda response: response)).responses) == [OK]
    assert sim.now > 2_000_000
    assert not admin.list_topics()
