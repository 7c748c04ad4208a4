"""A history's commits are those that an admin client gets from the coordinator."""

from contextlib import suppress
from random import Random

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.simulator.account.history import History

KEY = ("meals", 0)


def start(kind="broker", seed=1, **configs):
    sim = mk.Simulator(seed)
    if kind == "tiny":
        brokers = tiny.cluster(sim)
    elif kind == "cluster":
        brokers = sim.cluster(brokers=3, offsets_topic_num_partitions=1)
    else:
        brokers = [sim.broker(**configs)]
    sim.producer().send("meals", b"tea").result()
    consumer = sim.consumer(group_id="g", enable_auto_commit=False)
    consumer.commit({KEY: 1})
    return sim, brokers, consumer


def commits(sim):
    """Each offset that the group has had. The last one is checked."""
    found = History(sim.trace).partitions[KEY].commits["g"]
    told = sim.admin().list_consumer_group_offsets("g").get(KEY)
    assert found.last == (told.offset if told else -1)
    return [offset for _, offset in found]


def test_an_offset_in_a_transaction_counts_when_that_commits():
    sim, _, consumer = start()
    producer = sim.producer(transactional_id="t")
    producer.init_transactions()
    for offset, end in (2, producer.abort_transaction), (3, producer.commit_transaction):
        producer.begin_transaction()
        producer.send_offsets_to_transaction({KEY: offset}, consumer.group_metadata())
        assert commits(sim) == [1]
        end()
        sim.run(100)
    assert commits(sim) == [1, 3]


REMOVALS = {
    "offset": lambda sim: sim.admin().delete_consumer_group_offsets("g", [KEY]),
    "group": lambda sim: sim.admin().delete_consumer_groups(["g"]),
    "topic": lambda sim: sim.admin().delete_topics(["meals"]),
    "all offsets": lambda sim: sim.admin().delete_topics(["__consumer_offsets"]),
    "expiry": lambda sim: sim.run(70_000),
}


@pytest.mark.parametrize("name", REMOVALS)
def test_an_offset_is_removed(name):
    sim, *_ = start(offsets_retention_minutes=1, offsets_retention_check_interval_ms=1_000)
    REMOVALS[name](sim)
    assert commits(sim) == [1, -1]


@pytest.mark.parametrize(("fault", "expected"), [("kill", [1, 2]), ("crash", [1, 2, -1])])
def test_only_a_power_loss_takes_commits(fault, expected):
    sim, (broker,), consumer = start()
    consumer.commit({KEY: 2})
    getattr(broker, fault)()
    broker.restart()
    sim.run(1_000)
    assert commits(sim) == expected


def test_a_commit_that_is_not_replicated_never_counts():
    sim, brokers, consumer = start("cluster")
    coordinator = sim.trace.of("committed")[0].node
    for other in {broker.name for broker in brokers} - {coordinator}:
        sim.cut(coordinator, other)
    consumer.commit_async({KEY: 2})
    sim.run(500)
    assert sim.trace.of("committed")[-1].what["offset"] == 2
    assert History(sim.trace).partitions[KEY].commits["g"].last == 1


def test_a_tiny_kafka_without_reports_is_read_from_its_responses():
    sim, *_ = start("tiny")
    sim.trace.reports.clear()
    assert commits(sim) == [1]


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["broker", "cluster", "tiny"])
@pytest.mark.parametrize("seed", range(3))
def test_commits_during_random_faults(kind, seed):
    sim, brokers, consumer = start(kind, seed)
    random = Random(seed)
    for offset in range(2, 6):
        with suppress(mk.KafkaError):
            consumer.commit_async({KEY: offset})
        sim.run(random.random() * 2)
        victims = random.sample(brokers, random.randint(1, len(brokers)))
        for broker in victims:
            random.choice([broker.kill, broker.crash, broker.pause])()
        sim.run(random.choice([100, 12_000]))
        for broker in victims:
            broker.resume() if broker.alive else broker.restart()
        sim.run(15_000)
        commits(sim)
