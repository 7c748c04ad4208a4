"""Brokers and controllers register with the active controller and stay registered."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.wire.messages.metadata_records import RegisterBrokerRecord, RegisterControllerRecord


def test_brokers_with_short_sessions_are_heard_often() -> None:
    sim = mk.Simulator(seed=3)
    hosts = sim.cluster(brokers=3, broker_session_timeout_ms=400, broker_heartbeat_interval_ms=100)
    node: Any = hosts[0].node
    offset = node.metadata_offset
    sim.run(10_000)
    assert len(node.image.live_brokers()) == 3
    assert node.metadata_offset == offset, "nobody was fenced meanwhile"


def test_brokers_say_which_quorums_they_know() -> None:
    """Apache Kafka's controllers refuse others when `kraft.version` is 1 (KIP-853)."""
    sim = mk.Simulator(seed=3)
    node: Any = sim.cluster(brokers=2)[0].node
    levels = {each.name: each.max_supported_version for each in node.image.brokers[1].features}
    assert levels["kraft.version"] == 1


def test_controllers_register_where_others_do() -> None:
    """Apache Kafka's controllers register, and recognize only other controllers that do."""
    sim = mk.Simulator(seed=3)
    nodes: list[Any] = [host.node for host in sim.cluster(brokers=2, controllers=2)]
    sim.run(1_000)
    assert not nodes[0].image.controllers
    active = next(node.active for node in nodes if node.is_controller)
    sim.call_later(0, lambda: active.decide([RegisterControllerRecord(controller_id=9)], sim.now))
    sim.run(1_000)
    found = nodes[0].image.controllers
    assert set(found) == {3, 4, 9}
    assert [each.port for each in found[3].end_points] == [9093]
    offset = nodes[0].metadata_offset
    sim.run(10_000)
    assert nodes[0].metadata_offset == offset, "once is enough"


def test_a_new_controller_survives_a_broker_without_listeners() -> None:
    sim = mk.Simulator(seed=3)
    _, controller = sim.cluster(brokers=1, controllers=1)
    controller.node.active.decide([RegisterBrokerRecord(broker_id=9, fenced=False)], sim.now)
    sim.run(1_000)
    controller.kill()
    controller.restart()
    sim.run(12_000)
    assert controller.node.image.brokers[9].fenced


def test_clients_are_told_which_replicas_are_offline() -> None:
    sim = mk.Simulator(seed=8)
    hosts = sim.cluster(brokers=3, controllers=1)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t", 1, 3)])
    hosts[2].kill()
    sim.run(11_000)
    (partition,) = admin.describe_topics(["t"])["t"].partitions
    assert partition.offline_replicas == (3,)
    hosts[2].restart()
    sim.run(3_000)
    (partition,) = admin.describe_topics(["t"])["t"].partitions
    assert partition.offline_replicas == ()


@pytest.mark.parametrize("latency_us", [200, 400, 600, 900, 2_000])
def test_one_of_two_processes_that_register_together_serves(latency_us):
    sim = mk.Simulator(1)
    _, old, _, _ = sim.cluster(3, 1)
    admin = mk.Admin("broker-1:9092", world=sim)
    new = sim._servers.start_member("broker-2b", old.node.static, old.node.membership)
    sim.run(1_000)
    sim.cut("broker-2b", "controller-4")
    admin.unregister_broker(2)
    sim.network.set_link("broker-2", "controller-4", mk.Link(latency_us=latency_us))
    registration = old.node.registration
    assert sim.run_until(lambda: registration.must_register and registration._is_busy, 5_000)
    sim.heal()
    sim.run(15_000)
    admin.create_topics([mk.NewTopic("t", 3, 3)])
    with mk.Producer("broker-1:9092", world=sim) as producer:
        for index in range(3):
            producer.send("t", b"x", partition=index).result()
    assert {each.leader for each in admin.describe_topics(["t"])["t"].partitions} == {1, 2, 3}
    assert [old.node.is_serving, new.node.is_serving].count(True) == 1
