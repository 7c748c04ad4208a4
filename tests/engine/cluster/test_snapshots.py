"""Metadata log snapshots keep the log bounded, and nodes start from them."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk


def test_a_broker_that_was_away_starts_from_a_snapshot() -> None:
    sim = mk.Simulator(seed=4)
    hosts = sim.cluster(brokers=3, metadata_log_max_record_bytes_between_snapshots=2_000)
    nodes: list[Any] = [host.node for host in hosts]
    admin = sim.admin()
    hosts[2].close()
    for number in range(30):
        admin.create_topics([mk.NewTopic(f"t{number}", partitions=3, replication_factor=2)])
    sim.run(1_000)
    log = nodes[0].quorum.log
    assert log.log.log_start_offset > nodes[2].quorum.log.end_offset
    hosts[2].restart()
    sim.run(5_000)
    back: Any = hosts[2].node
    assert back.image == nodes[0].image
    assert back.image.offset == back.metadata_offset == nodes[0].metadata_offset
    assert not back.registration.is_fenced
    admin.create_topics([mk.NewTopic("after", partitions=3, replication_factor=3)])
    with sim.producer() as producer:
        for partition in range(3):
            producer.send("after", b"hello", partition=partition).result()


def test_the_snapshot_of_a_single_controller_has_its_last_decision():
    sim = mk.Simulator(1)
    (host,) = sim.cluster(brokers=1, metadata_log_max_record_bytes_between_snapshots=100)
    for name in "abc":
        sim.admin().create_topics([mk.NewTopic(name)])
        sim.run(100)
    host.close()
    host.restart()
    assert sorted(sim.admin().list_topics()) == ["a", "b", "c"]


@pytest.mark.parametrize("ending", ["kill", "close"])
@pytest.mark.parametrize("controllers", [0, 1])
@pytest.mark.parametrize("snapshot_is_older", [True, False])
def test_a_restart_from_a_snapshot_keeps_all_logs(ending, controllers, snapshot_is_older):
    sim = mk.Simulator(1, trace=False)
    hosts = sim.cluster(brokers=3, controllers=controllers)

    def take_snapshots():
        for host in hosts:
            with host.entered() as now:
                assert host.node.quorum.take_snapshot(host.node.image.copy().records(), now)

    def write():
        sim.admin().create_topics([mk.NewTopic("t", 1, 3)])
        sim.producer().send("t", b"first").result()

    for step in (take_snapshots, write) if snapshot_is_older else (write, take_snapshots):
        step()
        sim.run(1_000)
    for host in hosts:
        getattr(host, ending)()
    for host in hosts:
        host.restart()
    assert sim.producer().send("t", b"second").result().offset == 1
    assert not [name for host in hosts for name in host.files.list() if name.endswith("-stray")]


def stopped_after_a_snapshot():
    sim = mk.Simulator(1, trace=False)
    hosts = sim.cluster(brokers=3, metadata_log_max_record_bytes_between_snapshots=100)
    sim.admin().create_topics([mk.NewTopic("t", 1, 3)])
    sim.run(1_000)
    hosts[2].kill()
    return sim, hosts, hosts[2].node.quorum.log.snapshots


@pytest.mark.parametrize(
    "damage",
    [
        lambda data: b"",
        lambda data: data[: len(data) // 2],
        lambda data: data[:300] + bytes([data[300] ^ 1]) + data[301:],
        lambda data: bytes(len(data)),
    ],
    ids=["empty", "half", "flipped bit", "zeros"],
)
def test_a_node_does_not_start_from_a_damaged_snapshot(damage):
    _, (*_, host), snapshots = stopped_after_a_snapshot()
    path = snapshots.path(snapshots.latest)
    host.files.replace(path, damage(host.files.read(path)))
    with pytest.raises(OSError, match=f"the snapshot is damaged.*{path}"):
        host.restart()


def test_a_node_does_not_start_without_the_snapshot_that_its_log_needs():
    _, (*_, host), snapshots = stopped_after_a_snapshot()
    snapshots.forget_before(1_000)
    with pytest.raises(OSError, match="no snapshot covers"):
        host.restart()


def test_a_node_recovers_after_its_metadata_directory_was_emptied():
    sim, (first, _, host), snapshots = stopped_after_a_snapshot()
    for name in host.files.list(snapshots.directory):
        if name != "quorum-state":
            host.files.remove(f"{snapshots.directory}/{name}")
    host.restart()
    sim.run(3_000)
    assert host.node.image == first.node.image
    assert len(host.node.image.topics["t"].partitions[0].isr) == 3


def test_a_node_that_died_before_it_installed_a_snapshot_drops_the_older_ones():
    sim, (first, _, host), snapshots = stopped_after_a_snapshot()
    sim.admin().create_topics([mk.NewTopic("u")])
    sim.run(1_000)
    fetched = first.node.quorum.log.snapshots.latest
    host.files.replace(snapshots.path(fetched), first.files.read(snapshots.path(fetched)))
    host.restart()
    assert host.node.quorum.log.snapshots.ids == [fetched]
