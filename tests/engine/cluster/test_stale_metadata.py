"""A broker that is cut off from the others still answers its clients, with old metadata."""

import pytest

import minikafka as mk
from tests.chaos.chaos import Chaos


def isolate_first_broker(sim):
    for other in "broker-2", "broker-3":
        sim.cut("broker-1", other)
    sim.run(15_000)
    return sim.admin(bootstrap_servers="broker-2:9092")


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=1, trace=False)
    sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2], [2, 3], [3, 2]])])
    return sim


@pytest.mark.parametrize(("connection_count", "max_block_ms"), [(3, 3_000), (1, 20_000)])
def test_a_producer_finds_a_new_topic_at_another_broker(sim, connection_count, max_block_ms):
    producer = sim.producer(bootstrap_servers="broker-1:9092", max_block_ms=max_block_ms)
    for partition in range(connection_count):
        producer.send("orders", b"tea", partition=partition).result()
    isolate_first_broker(sim).create_topics([mk.NewTopic("bills", replicas=[[2, 3]])])
    assert producer.send("bills", b"tea").result().offset == 0


def test_a_consumer_also_asks_the_brokers_where_its_fetches_wait(sim):
    consumer = sim.consumer(bootstrap_servers="broker-1:9092", auto_offset_reset="earliest")
    consumer.assign([("orders", 1), ("orders", 2)])
    consumer.poll(1_000)
    isolate_first_broker(sim).create_topics([mk.NewTopic("bills", replicas=[[2, 3]])])
    sim.producer(bootstrap_servers="broker-2:9092").send("bills", b"tea").result()
    consumer.assign([("orders", 1), ("orders", 2), ("bills", 0)])
    assert [record.value for record in consumer.poll(20_000)] == [b"tea"]


@pytest.mark.slow
def test_a_producer_finds_the_leaders_that_the_majority_has_elected():
    assert Chaos(659000016).outcome() is None
