"""Dedicated broker and controller nodes, and their listeners."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.metadata.image import changed
from minikafka.node import Channel, Closed, Message, Node, Request
from minikafka.simulator.machine import SimulatedBroker
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import REQUESTS
from minikafka.wire.messages.api_versions import ApiVersionsRequest
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.describe_cluster import DescribeClusterRequest
from minikafka.wire.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from minikafka.wire.messages.metadata import MetadataRequest
from tests.chaos.chaos import Chaos, invent


class Asker(Node):
    """Sends single requests and stores the responses."""

    def __init__(self) -> None:
        super().__init__("asker")
        self.heard: list[Message] = []

    def receive(self, now: int, message: Message) -> None:
        self.heard.append(message)


def ask(sim: mk.Simulator, address: str, body: Any, version: int | None = None) -> Any:
    """The response to a request, or Closed."""
    asker = Asker()
    host = sim.host(asker)
    version = body.VERSIONS.max if version is None else version
    with host.entered():
        asker.outbox.append(Request(Channel("asker", address), body, version, 0, "asker"))
    sim.run_until(lambda: bool(asker.heard), 5_000)
    (heard,) = asker.heard
    return heard if isinstance(heard, Closed) else heard.body


def dedicated() -> tuple[mk.Simulator, list[SimulatedBroker], list[SimulatedBroker]]:
    sim = mk.Simulator(seed=5)
    hosts = sim.cluster(brokers=3, controllers=3, min_insync_replicas=2)
    return sim, hosts[:3], hosts[3:]


def active(controllers: list[SimulatedBroker]) -> SimulatedBroker:
    return next(host for host in controllers if host.alive and host.node.is_controller)


def test_a_controller_keeps_metadata_and_no_partitions() -> None:
    sim, brokers, controllers = dedicated()
    assert sim.broker_hosts() == brokers
    assert [host.name for host in controllers] == ["controller-4", "controller-5", "controller-6"]
    sim.admin().create_topics([mk.NewTopic("t", partitions=6, replication_factor=3)])
    with sim.producer() as producer:
        producer.send("t", b"hello").result()
    image = active(controllers).node.image
    assert sorted(image.brokers) == [1, 2, 3]
    assert {each for _, _, one in image.partitions() for each in one.replicas} == {1, 2, 3}
    for host in controllers:
        assert not host.statistics().partitions
        assert [name for name in host.files.list() if "-0" in name] == ["__cluster_metadata-0"]


def test_brokers_go_on_when_controllers_die() -> None:
    sim, brokers, controllers = dedicated()
    admin = sim.admin()
    first = active(controllers)
    first.kill()
    admin.create_topics([mk.NewTopic("t", partitions=3, replication_factor=3)])
    assert active(controllers) is not first
    with sim.producer() as producer:
        producer.send("t", b"a").result()
        for host in controllers:
            host.kill()
        for partition in range(3):  # no controller is left, and none is needed
            producer.send("t", b"b", partition=partition).result()
    for host in controllers:
        host.restart()
    brokers[0].kill()
    assert sim.run_until(
        lambda: all(1 not in each.isr for _, _, each in brokers[1].node.image.partitions()), 20_000
    )


def test_all_stop_quickly_the_brokers_first() -> None:
    sim, brokers, controllers = dedicated()
    sim.admin().create_topics([mk.NewTopic("t", partitions=3, replication_factor=3)])
    began = sim.now
    for host in (*brokers, *controllers):
        host.close()
    assert sim.now - began < 300_000


def test_brokers_do_not_wait_long_for_controllers_that_are_gone() -> None:
    sim, brokers, controllers = dedicated()
    sim.admin().create_topics([mk.NewTopic("t", partitions=3, replication_factor=3)])
    for host in controllers:
        host.kill()
    began = sim.now
    brokers[0].close()
    assert sim.now - began < 2_500_000


def test_a_controller_says_what_it_answers_and_who_the_others_are() -> None:
    sim, _, controllers = dedicated()
    versions = ask(sim, "controller-4:9093", ApiVersionsRequest("test", "1"))
    # Apache Kafka's list without DescribeUserScramCredentials (50).
    assert [each.api_key for each in versions.api_keys] == [
        *(1, 17, 18, 19, 20, 29, 30, 31, 32, 33, 36, 37, 38, 39, 40, 41, 43, 44, 45, 46, 49, 51),
        *(52, 53, 54, 55, 56, 57, 58, 59, 60, 62, 63, 64, 67, 70, 73, 80, 81, 82),
    ]
    features = {each.name: each.max_version for each in versions.supported_features}
    assert features["kraft.version"] == 1 and features["metadata.version"] == 30
    found = ask(sim, "controller-4:9093", DescribeClusterRequest(endpoint_type=2))
    assert [(each.broker_id, each.host, each.port) for each in found.brokers] == [
        (number, f"controller-{number}", 9093) for number in (4, 5, 6)
    ]
    assert found.controller_id == active(controllers).node.static.node_id
    wrong = ask(sim, "controller-4:9093", DescribeClusterRequest(endpoint_type=1))
    assert wrong.error_code == ErrorCode.MISMATCHED_ENDPOINT_TYPE


def test_a_controller_refuses_describe_cluster_version_0_with_a_response() -> None:
    sim = mk.Simulator(seed=5, bytes_on_wire=True)
    sim.cluster(brokers=1)
    refusal = ask(sim, "broker-1:9093", DescribeClusterRequest(), version=0)
    assert refusal.error_code == ErrorCode.INVALID_REQUEST


def test_a_listener_serves_only_what_it_is_for() -> None:
    sim = mk.Simulator(seed=5)
    sim.cluster(brokers=3)  # which are controllers, too
    closed = ask(sim, "broker-1:9093", MetadataRequest())
    assert isinstance(closed, Closed) and "Metadata is not served on a controller" in closed.reason
    closed = ask(sim, "broker-1:9092", REQUESTS[52](None, 1, []))
    assert isinstance(closed, Closed) and "Vote is not served on a client listener" in closed.reason


def test_a_controller_that_is_not_active_says_so_to_brokers_and_forwards_for_tools() -> None:
    sim, _, controllers = dedicated()
    other = next(host for host in controllers if host is not active(controllers))
    address = f"{other.name}:9093"
    refused = ask(sim, address, BrokerHeartbeatRequest(broker_id=1))
    assert refused.error_code == ErrorCode.NOT_CONTROLLER
    create = REQUESTS[19]
    created = ask(sim, address, create([], timeout_ms=1_000))
    assert created.topics == []


LISTENERS = {
    "listeners": "INSIDE://:9092,OUTSIDE://:9094",
    "listener_security_protocol_map": "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
}


@pytest.mark.parametrize("port", [9092, 9094])
def test_clients_stay_with_the_listener_that_they_came_through(port: int) -> None:
    sim = mk.Simulator(seed=5)
    sim.cluster(brokers=3, controllers=1, **LISTENERS)
    server = f"broker-2:{port}"
    with mk.Admin(server, world=sim) as admin:
        expected = {number: f"broker-{number}:{port}" for number in (1, 2, 3)}
        assert admin.describe_cluster().brokers == expected
        admin.create_topics([mk.NewTopic("t", partitions=3, replication_factor=3)])
    with mk.Producer(server, world=sim) as producer:
        for partition in range(3):
            producer.send("t", b"hello", partition=partition).result()
    with mk.Consumer(server, world=sim, group_id="g", auto_offset_reset="earliest") as consumer:
        consumer.subscribe(["t"])
        values: list[bytes | None] = []
        while len(values) < 3:
            values += [record.value for record in consumer.poll(100)]


def test_a_leader_without_a_listener_of_that_name_cannot_be_found() -> None:
    sim = mk.Simulator(seed=5)
    hosts = sim.cluster(brokers=2, controllers=1, **LISTENERS)
    sim.admin().create_topics([mk.NewTopic("t", partitions=2)])
    node: Any = hosts[0].node
    old = node.image.brokers[2]  # as if broker 2 had only the first listener
    node.image.brokers[2] = changed(old, end_points=old.end_points[:1])
    answer = ask(sim, "broker-1:9094", MetadataRequest(topics=None))
    assert [each.node_id for each in answer.brokers] == [1]
    assert {(each.leader_id, each.error_code) for each in answer.topics[0].partitions} == {
        (1, ErrorCode.NONE),
        (-1, ErrorCode.LISTENER_NOT_FOUND),
    }


@pytest.mark.sample(where=lambda seed: seed == 0)
@pytest.mark.parametrize("seed", range(6))
def test_dedicated_controllers_survive_what_brokers_survive(seed: int) -> None:
    """Every second fault of a story happens to a controller instead of a broker."""
    brokers, faults = invent(seed)
    for index, fault in enumerate(faults):
        if index % 2 and fault.target.startswith("broker-") and fault.what != "power":
            number = brokers + 1 + int(fault.target.removeprefix("broker-")) % 3
            faults[index] = fault._replace(target=f"controller-{number}")
    assert Chaos(seed, faults, controllers=3).outcome() is None


@pytest.mark.parametrize("port", [9092, 9094])
def test_who_asks_the_wrong_broker_hears_where_the_leader_is(port: int) -> None:
    """The address is for the same listener (KIP-951), so a producer can use it immediately."""
    sim = mk.Simulator(seed=5)
    hosts = sim.cluster(brokers=3, controllers=1, **LISTENERS)
    sim.admin().create_topics([mk.NewTopic("t", partitions=1)])
    (topic,) = hosts[0].node.image.topics.values()
    leader = topic.partitions[0].leader
    wrong = leader % 3 + 1
    partition = FetchPartition(partition=0, current_leader_epoch=-1)
    body = FetchRequest(topics=[FetchTopic(topic_id=topic.topic_id, partitions=[partition])])
    answer = ask(sim, f"broker-{wrong}:{port}", body)
    (refused,) = answer.responses[0].partitions
    assert refused.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert refused.current_leader.leader_id == leader
    assert [(each.node_id, each.host, each.port) for each in answer.node_endpoints] == [
        (leader, f"broker-{leader}", port)
    ]
