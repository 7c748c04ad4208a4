"""Controlled shutdown: leadership moves to other brokers before a broker stops."""

from __future__ import annotations

from functools import partial

import pytest

import minikafka as mk
from minikafka.engine.raft.raft import Role
from minikafka.simulator.machine import SimulatedBroker
from minikafka.wire.messages.end_quorum_epoch import EndQuorumEpochRequest


def cluster(seed: int = 4, **configs) -> tuple[mk.Simulator, list[SimulatedBroker]]:
    sim = mk.Simulator(seed)
    hosts = sim.cluster(brokers=3, min_insync_replicas=2, **configs)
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
    hosts = sim.cluster(3, controllers)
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
    assert sim.now - began == 5_000_000
    assert leaver.node.quorum.role is Role.RESIGNED  # it has not begun another epoch


def quorum(controllers=3):
    """A simulator with Apache Kafka's failover, its active controller, and the other voters."""
    sim = mk.Simulator(7)
    voters = sim.cluster(1, controllers)[1:]
    sim.run(3_000)
    leader = sim.active_controller()
    return sim, leader, [host for host in voters if host is not leader]


def resignations(sim):
    sent = (getattr(event.what, "body", None) for event in sim.trace.of("sent"))
    return sum(isinstance(body, EndQuorumEpochRequest) for body in sent)


@pytest.mark.parametrize("controllers", [3, 5])
def test_a_resignation_that_is_answered_is_sent_once(controllers):
    sim, leader, followers = quorum(controllers)
    leader.close()
    assert resignations(sim) == len(followers)


@pytest.mark.parametrize("lossy_ms", [2, 100])
@pytest.mark.parametrize("lossy_count", [1, 2])
def test_a_resignation_is_repeated_until_it_is_answered(lossy_ms, lossy_count):
    """Otherwise the followers wait for their fetch timeout of 2 s."""
    sim, leader, followers = quorum()
    for host in followers[:lossy_count]:
        sim.network.set_link(leader, host, mk.Link(loss=1))
        sim.call_later(lossy_ms, partial(sim.network.set_link, leader, host, mk.Link()))
    began = sim.now
    leader.close()
    assert any(host.node.quorum.role is Role.LEADER for host in followers)
    assert sim.now - began < 700_000


@pytest.mark.parametrize("how", ["kill", "close"])
def test_a_controller_does_not_wait_for_voters_that_are_gone(how):
    sim, leader, followers = quorum()
    getattr(followers[0], how)()
    began = sim.now
    leader.close()
    assert sim.now - began < 100_000


def test_a_controller_waits_a_second_for_voters_that_have_answered():
    sim, leader, followers = quorum()
    for host in followers:
        sim.call_later(1, host.close)
    began = sim.now
    leader.close()
    assert 1_000_000 < sim.now - began < 1_100_000


def test_a_program_closes_each_controller_at_once():
    sim, leader, followers = quorum()
    seen, successors = [], []

    async def roll(app):
        for host in leader, *followers:
            host.close()
            seen.append(host.alive)
            await app.sleep(200)
            if host is leader:
                successors.append(sim.active_controller())
            host.restart()
            await app.sleep(3_000)

    process = sim.process(roll)
    sim.run(10_000)
    assert (process.error, seen) == (None, [False] * 3)
    assert successors[0] in followers


@pytest.mark.parametrize("controllers", [0, 3])
@pytest.mark.parametrize("caller", ["program", "callbacks"])
def test_a_restart_may_follow_a_close_at_once(caller, controllers):
    sim = mk.Simulator(4)
    hosts = sim.cluster(3, controllers)
    sim.admin().create_topics([mk.NewTopic("t", partitions=3, replication_factor=3)])

    async def bounce(app, host):
        host.close()
        host.restart()

    for host in hosts:
        if caller == "program":
            sim.process(partial(bounce, host=host))
        else:
            sim.call_later(0, host.close)
            sim.call_later(0, host.restart)
        sim.run(3_000)
        life = [it.kind for it in sim.trace.of("started", "stopped") if it.node == host.name]
        assert life == ["started", "stopped", "started"]
        partitions = sim.admin().describe_topics(["t"])["t"].partitions
        assert [len(each.in_sync_replicas) for each in partitions] == [3, 3, 3]
    assert not any(process.error for process in sim.processes.values())


def test_a_broker_that_a_program_closes_hands_over_first():
    sim, (leaver, other, _) = cluster()

    async def close(app):
        leaver.close()

    sim.process(close)
    assert sim.run_until(lambda: not leaver.alive, 200)
    assert all(1 not in each.isr for _, _, each in other.node.image.partitions())


def test_the_error_for_stop_names_close():
    _, (host, *_) = cluster()
    with pytest.raises(AttributeError, match="`close` shuts it down cleanly"):
        host.stop()
    assert "stop" not in dir(host)


def test_a_killed_broker_is_told_to_wait_for_its_earlier_session():
    sim = mk.Simulator(4)
    host, *_ = sim.cluster(2, 1)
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
    for host in hosts[:2]:
        host.close()
    assert sim.now - began < 300_000
    hosts[2].close()  # it waits for one election, which no longer has a majority
    assert sim.now - began < 2_000_000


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
def test_fast_failover_replaces_a_killed_controller_at_once(seed: int) -> None:
    """The other two notice simultaneously. A split vote would cost a second."""
    sim, hosts = cluster(seed, fast_failover_enable=True)
    (controller,) = (host for host in hosts if host.node.is_controller)
    others = [host for host in hosts if host is not controller]
    controller.kill()
    assert sim.run_until(lambda: any(host.node.is_controller for host in others), 500)


def test_a_stop_does_not_wait_for_the_next_heartbeat_of_the_only_voter():
    sim = mk.Simulator(seed=1)
    sim.cluster(1)
    added = sim.add_broker()
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[added.node_id, 1]])])
    sim.run(100)
    began = sim.now
    added.close()
    assert sim.now - began < 200_000


def test_a_broker_reports_new_leaders_that_it_learned_during_a_heartbeat():
    """Otherwise the stopping broker waits 2 s for the other broker's next heartbeat."""
    sim = mk.Simulator(seed=1)
    leaver, other, controller = sim.cluster(2, controllers=1)
    sim.admin().create_topics([mk.NewTopic("t", partitions=2, replication_factor=2)])
    sim.run(500)
    sim.network.set_link(other, controller, mk.Link(latency_us=100_000))
    assert sim.run_until(lambda: other.node.registration._is_busy)
    began = sim.now
    leaver.close()
    assert sim.now - began < 500_000
