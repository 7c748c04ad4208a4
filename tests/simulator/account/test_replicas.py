"""A record's fate does not depend on which replica leads in the end, or on another cluster."""

from collections import Counter

import pytest

import minikafka as mk
from minikafka.lab import sweep, verify
from minikafka.simulator.account import account_of
from minikafka.wire.messages.fetch import FetchResponse


def drain(sim, **configs):
    consumer = sim.consumer(auto_offset_reset="earliest", **configs)
    consumer.assign([("t", 0)])
    values = []
    while records := consumer.poll(1_000):
        values += [record.value for record in records]
    return values


def fates(sim):
    return Counter((row["value"], row["fate"]) for row in sim.records())


def two_replicas(**configs):
    sim = mk.Simulator(seed=1)
    brokers = sim.cluster(brokers=2, controllers=1, log_cleaner_backoff_ms=500)
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2]], configs=configs)])
    sim.run(100)
    return sim, *brokers[:2]


@pytest.mark.parametrize("start", [3, 6, 8, 11])
def test_a_diverged_tail_below_the_leaders_start_stays_lost(start):
    sim, first, second = two_replicas()
    producer = sim.producer(acks=1)
    producer.send("t", b"safe").result()
    sim.run(100)
    sim.cut("broker-1", "broker-2")
    for _ in range(5):
        producer.send("t", b"tail").result()
    first.kill()
    sim.run(15_000)
    sim.heal()
    for _ in range(10):
        producer.send("t", b"safe").result()
    sim.admin().delete_records({("t", 0): start})
    first.restart()
    sim.run(10_000)
    second.close()
    assert drain(sim) == [b"safe"] * (11 - start)
    expected = {(b"tail", "lost"): 5, (b"safe", "deleted"): start, (b"safe", "stored"): 11 - start}
    assert fates(sim) == Counter(expected)


def test_a_follower_fetches_cleaned_batches():
    configs = {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0"}
    sim, first, second = two_replicas(**configs)
    second.close()
    producer = sim.producer()
    for number in range(8):
        producer.send("t", b"a%d" % number, key=b"same")
        if number % 2:
            producer.send("t", b"b%d" % number, key=b"%d" % number)
        sim.run(1_100)
    second.restart()
    sim.run(5_000)
    first.close()
    sim.run(5_000)
    assert drain(sim) == [value for value, fate in fates(sim) if fate == "stored"]
    assert {fate for _, fate in fates(sim)} == {"stored", "deleted"}


def transact(sim, value, ending, **configs):
    producer = sim.producer(transactional_id="x", **configs)
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("t", value).result()
    if ending:
        getattr(producer, f"{ending}_transaction")()


def test_a_leader_may_append_in_the_turn_of_a_metadata_fetch():
    sim, _, _ = two_replicas()
    transact(sim, b"v", "commit")
    events = sim.trace.events
    append = next(each for each in sim.trace.of("append") if each.what["topic"] == "t")
    arrivals = sim.trace.of("delivered")
    fetch = next(each for each in arrivals if isinstance(each.what.body, FetchResponse))
    events[events.index(append)] = append._replace(cause=events.index(fetch))
    (write,) = account_of(sim.trace).writes.all
    assert write.attempts[-1].written == write.kept[0].written


def test_each_member_polls_with_its_own_isolation_level():
    def story(sim, level):
        sim.broker()
        transact(sim, b"v", "abort")
        assert drain(sim, group_id="g") == [b"v"]
        drain(sim, group_id="g", isolation_level=level)

    (row,) = sweep(story, {"level": ["read_committed"]}, seeds=1, workers=1)
    assert row["unpolled"] == 0


def two_clusters(sim, brokers=1):
    for name, count in ("", 3), ("west", 5):
        sim.cluster(brokers=brokers, name=name, default_replication_factor=brokers)
        producer = sim.producer(cluster=name)
        for _ in range(count):
            producer.send("t", name.encode()).result()
        assert len(drain(sim, cluster=name, group_id="g")) == count


def test_the_totals_of_two_clusters_with_one_topic_name():
    verify(two_clusters, acts=[])
    for row in sweep(two_clusters, {"brokers": [1, 3]}, seeds=1, workers=1):
        assert [row[name] for name in ("sent", "lost", "unpolled", "peak_lag")] == [8, 0, 0, 5]


def test_the_rows_of_two_clusters_with_one_topic_name():
    sim = mk.Simulator(seed=1)
    two_clusters(sim)
    assert [row["record"] for row in sim.reads()] == list(range(8))
    assert [row["lag"] for row in sim.reads()] == [2, 1, 0, 4, 3, 2, 1, 0]
    transact(sim, b"open", None)
    transact(sim, b"void", "abort", cluster="west")
    assert [row["transaction"] for row in sim.records()[8:]] == ["open", "aborted"]
    sim.admin(cluster="west").delete_topics(["t"])
    sim.run(1_000)
    assert [row["fate"] for row in sim.records()[:8]] == ["stored"] * 3 + ["deleted"] * 5
