"""Consumers whose topic, coordinator or group protocol changes, in the simulator."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk

TP, OFFSETS = ("t", 0), ("__consumer_offsets", 0)
PROTOCOLS = ["classic", "consumer"]


class World:
    def __init__(self, brokers: int = 1, partitions: int = 1) -> None:
        sim = self.sim = mk.Simulator(1, trace=False)
        configs = {
            "offsets_topic_num_partitions": 1,
            "auto_create_topics_enable": False,
            "group_initial_rebalance_delay_ms": 0,
        }
        self.hosts = sim.cluster(brokers, 1, **configs) if brokers > 1 else [sim.broker(**configs)]
        self.admin = sim.admin()
        self.topic = mk.NewTopic("t", partitions, brokers)
        self.create_topic(records=3)

    def create_topic(self, records: int) -> None:
        self.admin.create_topics([self.topic])
        with self.sim.producer() as producer:
            for _ in range(records):
                producer.send("t", b"x", partition=0)

    def consumer(self, kind: str, **configs: Any) -> mk.Consumer:
        configs |= {"auto_offset_reset": "earliest"}
        if kind != "no group":
            configs["group_id"] = "g"
        if kind in PROTOCOLS:
            consumer = self.sim.consumer(group_protocol=kind, **configs)
            consumer.subscribe("t")
        else:
            consumer = self.sim.consumer(**configs)
            consumer.assign([TP])
        return consumer

    def offsets_partition(self) -> Any:
        return self.admin.describe_topics([OFFSETS[0]])[OFFSETS[0]].partitions[0]

    def move_coordinator(self) -> None:
        first, *others = self.offsets_partition().replicas
        self.admin.reassign_partitions({OFFSETS: [*others, first]})
        self.admin.elect_leaders([OFFSETS])
        self.sim.run(200)

    def members(self) -> Any:
        return self.admin.describe_consumer_groups("g")["g"].members


def read(consumer: mk.Consumer, polls: int = 2) -> list[int]:
    return [record.offset for _ in range(polls) for record in consumer.poll(1_000)]


@pytest.mark.parametrize("kind", PROTOCOLS)
def test_a_topic_that_is_deleted_without_a_coordinator_loses_its_offsets(kind: str) -> None:
    world = World(brokers=3)
    with world.consumer(kind) as consumer:
        assert read(consumer) == [0, 1, 2]
    coordinator = world.hosts[world.offsets_partition().leader - 1]
    coordinator.kill()
    world.admin.delete_topics(["t"])
    world.sim.run(12_000)
    world.create_topic(records=5)
    assert world.admin.list_consumer_group_offsets("g") == {}
    assert read(world.consumer(kind)) == [0, 1, 2, 3, 4]


@pytest.mark.parametrize("is_paused", [False, True])
@pytest.mark.parametrize("kind", [*PROTOCOLS, "assign", "no group"])
def test_a_recreated_topic_is_read_once_from_its_start(kind: str, is_paused: bool) -> None:
    world = World()
    consumer = world.consumer(kind, auto_commit_interval_ms=500)
    assert read(consumer) == [0, 1, 2]
    if is_paused:  # it does not notice the new topic, and goes on committing its old position
        consumer.pause([TP])
        world.sim.run(600)
    world.admin.delete_topics(["t"])
    world.create_topic(records=5)
    offsets = read(consumer, 1)
    consumer.resume(consumer.assignment())
    assert offsets + read(consumer, 12) == [0, 1, 2, 3, 4]


def test_a_seek_in_a_recreated_topic_is_kept() -> None:
    world = World()
    consumer = world.consumer("assign")
    assert read(consumer) == [0, 1, 2]
    world.admin.delete_topics(["t"])
    world.create_topic(records=5)
    consumer.seek(TP, 2)
    assert read(consumer, 3) == [2, 3, 4]


@pytest.mark.parametrize("method", ["close", "unsubscribe"])
@pytest.mark.parametrize("kind", PROTOCOLS)
def test_a_member_leaves_after_the_coordinator_has_moved(kind: str, method: str) -> None:
    world = World(brokers=3)
    consumer = world.consumer(kind, enable_auto_commit=False)
    assert read(consumer) == [0, 1, 2]
    world.move_coordinator()
    getattr(consumer, method)()
    world.sim.run(500)
    assert not world.members()


@pytest.mark.parametrize("kind", PROTOCOLS)
def test_close_does_not_wait_to_leave_if_all_brokers_are_down(kind: str) -> None:
    world = World(brokers=3)
    consumer = world.consumer(kind, enable_auto_commit=False)
    assert read(consumer) == [0, 1, 2]
    for host in world.hosts:
        host.kill()
    began = world.sim.now
    consumer.close()
    assert world.sim.now - began < 2_000_000


@pytest.mark.parametrize("upgrades_again", [False, True])
@pytest.mark.parametrize("assignor", ["range", "cooperative-sticky"])
def test_a_busy_member_can_commit_after_a_downgrade(assignor: str, upgrades_again: bool) -> None:
    world = World(partitions=6)
    configs = {"partition_assignment_strategy": assignor, "heartbeat_interval_ms": 300}
    busy, other = (world.consumer("classic", **configs) for _ in range(2))

    def poll(*consumers: mk.Consumer) -> list[int]:
        for consumer in consumers * 8:
            consumer.poll(200)
        return [len(consumer.assignment()) for consumer in consumers]

    assert poll(busy, other) == [3, 3]
    with world.consumer("consumer") as third:
        poll(third, other)
    if upgrades_again:
        third = world.consumer("consumer")
        third.poll(200)
    world.sim.run(1_000)
    tp = min(busy.assignment())
    busy.commit({tp: 2})
    assert world.admin.list_consumer_group_offsets("g")[tp].offset == 2
    third.close()
    assert poll(busy, other) == [3, 3]


@pytest.mark.parametrize("is_automatic", [True, False])
@pytest.mark.parametrize(
    "protocol",
    [{}, {"partition_assignment_strategy": "cooperative-sticky"}, {"group_protocol": "consumer"}],
    ids=["eager", "cooperative", "KIP-848"],
)
def test_a_member_that_commits_at_every_poll_does_not_hold_up_a_rebalance(protocol, is_automatic):
    """Its polls never wait, so a commit is in flight during each of them."""
    sim = World(partitions=2).sim
    shop = sim.producer()
    slow = sim.consumer(group_id="g", enable_auto_commit=is_automatic, **protocol)
    slow.subscribe("t")
    read(slow)
    new = sim.consumer(group_id="g", **protocol)
    new.subscribe("t")
    for _ in range(8):
        for partition in range(2):
            shop.send("t", b"x", partition=partition)
        read(new, polls=6)  # longer than auto.commit.interval.ms
        sim.run(6_000)
        if not is_automatic:
            slow.commit_async()
        slow.poll(0)
    assert (len(slow.assignment()), len(new.assignment())) == (1, 1)


@pytest.mark.parametrize("kind", PROTOCOLS)
def test_a_rebalance_waits_for_a_later_commit_that_has_a_new_offset(kind):
    """A program may finish its work, and commit it, some polls after it has got the records."""
    world = World()
    consumer = world.consumer(kind)
    assert read(consumer) == [0, 1, 2]
    world.admin.create_topics([mk.NewTopic("other")])
    consumer.subscribe("other")
    while not consumer._node.group.revoking():
        world.sim.run(100)
        consumer.poll(0)
    world.sim.run(100)  # the rebalance's own commit ends
    errors = []
    consumer.commit_async({TP: 1}, callback=lambda _, error: errors.append(error))
    consumer.poll(0)
    assert consumer.assignment()
    consumer.poll(1_000)
    assert errors == [None] and TP not in consumer.assignment()


def test_an_assignment_restarts_the_interval_of_automatic_commits():
    """The first poll comes 3 s before the assignment, because the group waits for more members."""
    sim = mk.Simulator(seed=1)
    sim.broker()
    sim.producer().send("orders", b"tea").result()
    consumer = sim.consumer(group_id="g", auto_offset_reset="earliest")
    consumer.subscribe("orders")
    assert consumer.poll(10_000)
    admin = sim.admin()
    consumer.poll(4_500)
    assert not admin.list_consumer_group_offsets("g")
    consumer.poll(1_000)
    assert [each.offset for each in admin.list_consumer_group_offsets("g").values()] == [1]
