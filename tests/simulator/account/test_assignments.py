"""The account knows each partition's replicas as `describe_topics` does, also while they move."""

from contextlib import suppress
from random import Random

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import ABSENT


def names(ids, prefix=""):
    return [f"{prefix}broker-{each}" for each in ids]


def partition_of(sim, index=0):
    return account_of(sim.trace).history.partitions["orders", index]


def values_of(timeline):
    return [value for _, value in timeline]


def test_a_reassignment_lists_old_and_new_replicas_until_the_new_ones_have_caught_up():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=3)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("orders", replicas=[[2, 1]])])
    sim.producer().send("orders", b"tea").result()
    sim.add_broker()
    before = len(sim.trace) - 1
    admin.reassign_partitions({("orders", 0): [4, 3]})
    sim.run(2_000)
    partition = partition_of(sim)
    assert values_of(partition.assigned) == [names([2, 1]), names([4, 3, 1, 2]), names([4, 3])]
    assert values_of(partition.moving_to) == [names([4, 3]), []]
    assert sorted(partition.decided_isr.last) == names([3, 4])
    assert [partition.logs[name].end.at(before) for name in names([1, 2, 3, 4])] == [1, 1, -1, -1]
    assert [partition.logs[name].end.last for name in names([1, 2, 3, 4])] == [-1, -1, 1, 1]


def test_the_decided_isr_drops_a_dead_leader_and_a_deleted_topic_has_no_replicas():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=2, controllers=1, name="west")
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("orders", replicas=[[2]])])
    sim.run(100)
    sim.leader_of("orders").kill()
    sim.run(11_000)
    assert values_of(partition_of(sim).decided_isr) == [["west-broker-2"], []]
    assert partition_of(sim).isr.last == ["west-broker-2"]
    admin.delete_topics(["orders"])
    admin.create_topics([mk.NewTopic("orders", replicas=[[1]])])
    assert values_of(partition_of(sim).assigned) == [["west-broker-2"], [], ["west-broker-1"]]


@pytest.mark.parametrize(
    ("kind", "has_reports"), [("stand-alone", True), ("tiny", True), ("tiny", False)]
)
def test_other_brokers_have_assignments_too(kind, has_reports):
    sim = mk.Simulator(seed=7)
    if kind == "tiny":
        tiny.cluster(sim, 3, default_replication_factor=2)
    else:
        sim.broker(5)
    sim.producer().send("orders", b"tea").result()
    if not has_reports:
        sim.trace.reports.clear()
    described = sim.admin().describe_topics(["orders"])["orders"].partitions[0]
    partition = partition_of(sim)
    assert sorted(partition.assigned.last) == sorted(names(described.replicas))
    assert sorted(partition.decided_isr.last) == sorted(names(described.in_sync_replicas))
    assert values_of(partition.moving_to) == []


def disturb(sim, admin, random):
    """Cause one random fault, repair or change."""
    brokers = sim.broker_hosts()
    host = random.choice(sim.cluster_hosts())
    key = "orders", random.randrange(3)
    target = [each.node_id for each in random.sample(brokers, random.randint(1, 3))]
    acts = [
        *(host.kill, host.crash, host.close, host.pause, lambda: sim.isolate(host)),
        *(sim.add_broker, lambda: repair(sim, sim.cluster_hosts())),
        *[lambda: admin.reassign_partitions({key: target})] * 5,
        *[lambda: admin.reassign_partitions(dict.fromkeys(admin.list_reassignments()))] * 2,
    ]
    with suppress(mk.KafkaError):
        random.choice(acts)()
    sim.run(random.choice([0, 5, 300, 4_000]))


def repair(sim, hosts):
    for host in hosts:
        sim.heal(host)
        host.resume()
        if not host.alive:
            host.restart()


def compare(sim, witness):
    """Compare the account with what a healthy broker and the controller say."""
    repair(sim, [host for host in sim.cluster_hosts() if host.node.membership.listeners])
    repair(sim, [witness])
    sim.run(45_000)
    with sim.admin(bootstrap_servers=witness.address) as admin:
        described = admin.describe_topics(["orders"])["orders"].partitions
        moves = admin.list_reassignments()
    for index, state in enumerate(described):
        partition, move = partition_of(sim, index), moves.get(("orders", index))
        target = [each for each in move.replicas if each not in move.removing] if move else []
        assert partition.assigned.last == names(state.replicas)
        assert partition.decided_isr.last == names(state.in_sync_replicas)
        assert partition.moving_to.last == names(target)
        if partition.logs[witness.name].end.last != ABSENT:
            assert witness.node_id in state.replicas
        else:  # a new replica's log begins when it has a leader to follow
            assert witness.node_id not in state.replicas or state.leader < 0


@pytest.mark.sample(every=6)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_random_runs_agree_with_describe_topics(seed):
    random = Random(seed)
    sim = mk.Simulator(seed)
    sim.cluster(brokers=3, controllers=random.choice([0, 1, 3]), fast_failover_enable=seed % 2 == 0)
    admin = sim.admin(default_api_timeout_ms=5_000, request_timeout_ms=2_000)
    admin.create_topics([mk.NewTopic("orders", partitions=3, replication_factor=2)])
    producer = sim.producer(max_block_ms=2_000)
    producer.send("orders", b"tea").result()

    def order():
        with suppress(mk.KafkaError):
            producer.send("orders", b"tea", partition=random.randrange(3))

    sim.arrivals(0.001, order)
    sim.run(1_000)
    for _ in range(3):
        for _ in range(6):
            disturb(sim, admin, random)
        compare(sim, random.choice(sim.broker_hosts()))
