"""Controlled shutdown: leadership moves to other brokers before a broker stops."""

from __future__ import annotations

import pytest

import minikafka as mk
from minikafka.simulator.machine import SimulatedBroker


def cluster(seed: int = 4) -> tuple[mk.Simulator, list[SimulatedBroker]]:
    sim = mk.Simulator(seed)
    hosts = sim.cluster(brokers=3, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("t", partitions=3, replication_factor=3)])
    return sim, hosts


@pytest.mark.parametrize("which", range(3))
def test_a_broker_hands_over_before_it_stops(which: int) -> None:
    sim, hosts = cluster()
    leaver, other = hosts[which], hosts[which - 1]
    began = sim.now
    leaver.close()
    assert sim.now - began < 200_000
    for _, _, partition in other.node.image.partitions():
        assert partition.leader in partition.isr
        assert which + 1 not in partition.isr
    leaver.restart()
    assert sim.run_until(
        lambda: all(len(each.isr) == 3 for _, _, each in other.node.image.partitions()), 3_000
    )


@pytest.mark.parametrize("controllers", [0, 3])
def test_a_controller_hands_over_before_it_stops(controllers):
    sim = mk.Simulator(4)
    hosts = sim.cluster(3, controllers, fast_failover_enable=False)
    (leaver,) = (host for host in hosts if host.node.is_controller)
    began = sim.now
    leaver.close()
    assert sim.run_until(lambda: any(host.node.is_controller for host in hosts), 200)
    assert sim.now - began < 200_000
    sim.run(500)
    assert leaver.node_id not in sim.admin().describe_cluster().brokers


def test_a_controller_stops_although_no_voter_answers():
    sim = mk.Simulator(4)
    voters = sim.cluster(1, 3)[1:]
    (leaver,) = (host for host in voters if host.node.is_controller)
    for host in voters:
        sim.cut(leaver.name, host.name)
    began = sim.now
    leaver.close()
    assert sim.now - began == 1_000_000


def test_a_killed_broker_is_told_to_wait_for_its_earlier_session():
    sim = mk.Simulator(4)
    host, *_ = sim.cluster(2, 1, fast_failover_enable=False)
    host.kill()
    host.restart()
    sim.run(10_000)
    assert [event.what["why"] for event in sim.trace.of("join_problem")] == [
        "node.id = 1: waiting until this broker's earlier process at broker-1:9092 has been "
        "silent for broker.session.timeout.ms; if this wait does not end, that process is still "
        "running"
    ]
    assert not host.node.registration.is_fenced


def test_a_whole_cluster_stops_quickly() -> None:
    sim, hosts = cluster()
    began = sim.now
    for host in hosts:
        host.close()
    assert sim.now - began < 300_000


def test_a_cluster_keeps_its_min_insync_replicas() -> None:
    sim, (one, *others) = cluster()
    for host in others:
        host.kill()
    with sim.producer(delivery_timeout_ms=5_000, request_timeout_ms=1_000) as producer:
        future = producer.send("t", b"too few copies")
        sim.run_until(future.done)
    assert one.alive
    assert future.error() is not None


def test_a_broker_that_dies_while_it_stops_may_be_back_at_once() -> None:
    sim, (host, *_) = cluster()
    stopping = host.node

    def die_and_return() -> None:
        assert stopping.is_leaving
        host.kill()
        host.restart()

    sim.call_later(1, die_and_return)
    host.close()
    assert host.alive
    assert host.node is not stopping


@pytest.mark.parametrize("seed", range(5))
def test_a_killed_controller_is_replaced_at_once(seed: int) -> None:
    """The other two notice simultaneously. A split vote would cost a second."""
    sim, hosts = cluster(seed)
    (controller,) = (host for host in hosts if host.node.is_controller)
    others = [host for host in hosts if host is not controller]
    controller.kill()
    assert sim.run_until(lambda: any(host.node.is_controller for host in others), 500)
