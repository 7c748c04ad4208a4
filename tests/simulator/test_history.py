"""A history agrees with what a consumer reads at the end of the run."""

from random import Random

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.engine.admin import NewTopic
from minikafka.simulator.history import NOT_YET, History
from minikafka.simulator.losses import Tally


@pytest.mark.parametrize("is_transactional", [False, True])
@pytest.mark.parametrize("seed", range(3))
def test_each_log_has_the_records_that_a_consumer_reads(seed, is_transactional):
    """Several batches of a transaction wait while their leader asks the coordinator."""
    sim, random = mk.Simulator(seed=seed), Random(seed)
    brokers = sim.cluster(3)
    sim.admin().create_topics([NewTopic("orders", 1, 3)])
    producer = sim.producer(linger_ms=0, transactional_id="shop" if is_transactional else None)
    if is_transactional:
        producer.init_transactions()
    for number in range(3):
        if is_transactional:
            producer.begin_transaction()
        for item in range(6):
            producer.send("orders", b"%d.%d" % (number, item))
            sim.run(random.choice([0.3, 1, 9]))
        broker = random.choice(brokers)
        broker.crash()
        broker.restart()
        producer.commit_transaction() if is_transactional else producer.flush()
    sim.run(15_000)
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("orders", 0)])
    read = [(each.offset, each.value) for each in consumer.poll(2_000)]
    assert len(read) == 18
    for log in History(sim.trace).partitions["orders", 0].logs.values():
        records = [each for batch in log.batches_at(NOT_YET - 1) for each in batch.records]
        assert [(each.offset, each.value) for each in records] == read


@pytest.mark.parametrize("is_tiny", [False, True])
def test_a_commit_follows_the_position(is_tiny):
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, 1) if is_tiny else sim.broker()
    sim.producer().send("orders", b"tea").result()
    consumer = tiny.Consumer(
        sim, sim.address(), "orders", "A", group_id="billing", auto_offset_reset="earliest"
    )
    assert consumer.poll(10_000) and consumer.commit()
    partition = History(sim.trace).partitions["orders", 0]
    ((moment, offset),) = partition.commits["billing"]
    assert offset == partition.positions["A"].at(moment) == 1


def test_a_record_that_expired_while_the_next_leader_was_down_is_not_lost():
    sim = mk.Simulator(seed=7)
    brokers = {each.name: each for each in sim.cluster(3, log_retention_check_interval_ms=1_000)}
    sim.admin().create_topics([NewTopic("orders", 1, 2, configs={"retention.ms": "1000"})])
    sim.run(1_000)
    partition = History(sim.trace).partitions["orders", 0]
    leader = partition.leader.last
    (follower,) = {*partition.logs} - {leader}
    brokers[follower].crash()
    sim.producer().send("orders", b"tea").result()
    sim.run(40_000)
    brokers[follower].restart()
    sim.run(15_000)
    brokers[leader].crash()
    sim.run(15_000)
    partition = History(sim.trace).partitions["orders", 0]
    assert partition.leader.last == follower and not partition.logs[follower].copies
    assert Tally(sim.trace).lost == []
