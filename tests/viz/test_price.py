"""The price of a run: its lost records, and its time without a leader or a reader.

PRICE_SEEDS=100-150 tries other random runs.
"""

from __future__ import annotations

import os
from random import Random
from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.admin import NewTopic
from minikafka.lab.experiments.scenarios import read_all
from minikafka.simulator.account import account_of
from minikafka.simulator.account.outages import Outages
from minikafka.simulator.account.totals import Tally
from minikafka.simulator.replay.fault_phrases import FOR_LINKS, Act
from minikafka.simulator.replay.stories import begin, play
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.price import price_of

SEEDS = range(*map(int, os.environ.get("PRICE_SEEDS", "4-8").split("-")))
FAULTS = ("kill", "power", "pause", "isolate", "isolate", "mend", *FOR_LINKS)


def outages_of(sim: Simulator) -> list[list[int]]:
    return Outages(account_of(sim.trace).history).intervals


@pytest.mark.slow
def test_lost_records_are_counted() -> None:
    """With acks=1, unreplicated records are acknowledged and then lost with the leader."""

    def hasty(sim: Any) -> None:
        sim.cluster(brokers=3)
        sim.admin().create_topics([NewTopic("t", 1, 3)])
        producer = sim.producer(acks=1, enable_idempotence=False)
        producer.send("t", b"kept").result()
        leader = next(e.node for e in sim.trace.of("leads") if e.what["topic"] == "t")
        for host in sim.broker_hosts():
            if host.name != leader:
                sim.cut(leader, host.name)
        for _ in range(3):
            producer.send("t", b"lost").result()
        sim.broker_hosts()[int(leader[-1]) - 1].kill()
        sim.heal()
        sim.run(12_000)

    sim = play(hasty, 7)
    assert sim.trace is not None
    price = price_of(sim.trace)
    assert price.acknowledged == 4
    assert price.lost == 4 - len(read_all(sim, "t")) > 0


@pytest.mark.slow
def test_what_a_deposed_leader_acknowledges_is_lost() -> None:
    """This includes records that it acknowledges after another broker has become leader."""

    def hasty(sim: Any) -> None:
        sim.cluster(brokers=3, broker_session_timeout_ms=3_000)
        sim.admin().create_topics([NewTopic("t", 1, 3)])
        producer = sim.producer(acks=1)
        sim.arrivals(0.005, lambda: producer.send("t", b"tea"))
        sim.run(9_000)

    def leader(sim: Any) -> str:
        return next(e.node[-1] for e in sim.trace.of("leads") if e.what["topic"] == "t")

    cut_off = Act(4_000, "isolate", int(leader(play(hasty, 7))))
    sim = play(hasty, 7, [cut_off])
    assert sim.trace is not None
    price, (first, second) = price_of(sim.trace), sim.trace.of("leads")
    acknowledged = [e for e in sim.trace.of("batch_acknowledged") if e.time > second.time]
    assert first.node != second.node and acknowledged
    assert price.lost == price.acknowledged - second.what["offset"]


@pytest.mark.slow
def test_a_leader_that_is_elected_again_ends_the_outage_and_the_loss():
    sim = mk.Simulator(seed=1)
    _, second, _ = sim.cluster(brokers=2, controllers=1, unclean_leader_election_enable=True)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    producer = sim.producer(acks=1)
    producer.send("orders", b"tea").result()
    sim.run(1_000)
    sim.cut("broker-1", "broker-2")
    sim.cut("broker-1", "controller-3")
    producer.send("orders", b"cake").result()
    sim.run(12_000)
    second.kill()
    killed = sim.now
    sim.run(50)
    sim.heal()
    sim.run(15_000)
    (lost_at, count), (back, _) = Tally(sim.trace).lost
    assert count == 1 and lost_at < killed < back < sim.now
    assert outages_of(sim)[-1] == [killed, back]
    assert price_of(sim.trace).lost == 0


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["pause", "isolate"])
def test_a_paused_or_isolated_leader_counts_as_no_leader(fault: str) -> None:
    def idle(sim: Simulator) -> None:
        sim.cluster(brokers=3, broker_session_timeout_ms=3_000)
        sim.admin().create_topics([NewTopic("t", replicas=[[3, 1, 2]])])
        sim.run(7_000)

    act = f"3 s: {fault} broker-3"
    sim = play(idle, 7, [act])
    old, new = sim.trace.of("leads")
    assert old.node == "broker-3" and outages_of(sim) == [[3_000_000, new.time]]
    assert price_of(play(idle, 7, [act, "3500m3"]).trace).leaderless_s == 0.5
    assert price_of(play(idle, 7, [f"3 s: {fault} broker-2"]).trace).leaderless_s == 0


def test_a_stand_alone_broker_is_missed_until_it_restarts() -> None:
    sim = Simulator(seed=3)
    broker = sim.broker()
    sim.admin().create_topics([NewTopic("t")])
    producer = sim.producer()
    producer.send("t", b"tea").result()
    broker.kill()
    sim.run(500)
    broker.restart()
    producer.send("t", b"tea").result()
    assert price_of(sim.trace)[:3] == (2, 0, 0.5)


def test_the_longest_time_that_a_record_is_unread_is_counted() -> None:
    """A consumer that stops reading for a second, and one that never reads the last record."""

    def slow(sim: Any) -> None:
        sim.cluster(brokers=1)
        sim.admin().create_topics([NewTopic("t")])
        shop, reader = sim.producer(), sim.consumer(auto_offset_reset="earliest")
        reader.assign([("t", 0)])
        for pause_ms in (0, 1_000):
            shop.send("t", b"tea").result()
            sim.run(pause_ms)
            assert len(reader.poll(timeout_ms=500)) == 1
        shop.send("t", b"tea").result()
        sim.run(300)

    sim = play(slow, 7)
    assert sim.trace is not None
    written = [e.time for e in sim.trace.of("append") if e.what["topic"] == "t"]
    read = [e.time for e in sim.trace.of("position") if e.what["topic"] == "t"]
    assert price_of(sim.trace).unread_s == round((read[-1] - written[1]) / 1e6, 3) >= 1


@pytest.mark.slow
def test_a_marker_or_an_aborted_record_does_not_wait_for_a_reader():
    sim = mk.Simulator(seed=7)
    sim.broker()
    sim.admin().create_topics([NewTopic("orders")])
    consumer = sim.consumer(isolation_level="read_committed")
    consumer.assign([("orders", 0)])
    consumer.poll(100)
    producer = sim.producer(transactional_id="shop")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("orders", b"tea").result()
    producer.abort_transaction()
    sim.run(1_000)
    assert price_of(sim.trace).unread_s == 0


def random_run(seed: int) -> tuple[Simulator, int, list[Any]]:
    """A run that ends with all faults repaired, its partition count, and its sent records."""
    random, sent = Random(seed), []
    brokers, partitions = 1 + seed % 7, random.choice([1, 2, 5])

    def story(sim: Simulator) -> None:
        hosts = sim.cluster(
            brokers, random.choice([0, 0, 1, 3, 5, 7]), broker_session_timeout_ms=2_500,
            group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1,
            offsets_topic_replication_factor=1,
        )  # fmt: skip
        configs = {"unclean.leader.election.enable": random.random() < 0.5}
        topic = NewTopic("payments", partitions, random.randint(1, brokers), configs=configs)
        sim.admin().create_topics([topic])
        acks = random.choice([1, "all"])
        producer = sim.producer(
            acks=acks, request_timeout_ms=1_000, metadata_recovery_strategy="none"
        )

        def send() -> None:
            value = b"%d" % len(sent)
            sent.append((value, producer.send("payments", value, key=value)))

        stops = [sim.arrivals(0.005, send)]
        for _ in range(random.randrange(4)):
            consumer = sim.consumer(group_id="billing")
            consumer.subscribe("payments")
            stops.append(sim.arrivals(0.02, consumer.poll))
        ids = range(1, len(hosts) + 1)
        for _ in range(5):
            sim.run(random.randrange(500, 2_000))
            what, nodes = random.choice(FAULTS), random.sample(ids, min(2, len(ids)))
            begin(sim, Act(0, what, *nodes[: 1 + (what in FOR_LINKS)]))
        sim.run(2_000)
        for stop in stops:
            stop()
        for node in ids:
            begin(sim, Act(0, "mend", node))
        sim.run(3_000)
        producer.flush()

    return play(story, seed), partitions, sent


# In the two extra runs, an only replica loses power, and a broker changes its role twice at once.
@pytest.mark.slow
@pytest.mark.parametrize("seed", [*SEEDS, 1798158908, 1798172657])
def test_lost_records_are_those_that_a_consumer_does_not_find(seed: int) -> None:
    sim, partitions, sent = random_run(seed)
    sim.run(3_000)
    logs = [read_all(sim, "payments", number) for number in range(partitions)]
    results = [(value, future.result()) for value, future in sent if future.error() is None]
    lost = sum(logs[at.partition][at.offset : at.offset + 1] != [value] for value, at in results)
    assert price_of(sim.trace)[:2] == (len(results), lost)
    assert all(until < sim.now for _, until in outages_of(sim))
