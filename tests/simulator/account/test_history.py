"""A history agrees with what a consumer reads at the end of the run."""

from random import Random

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.engine.admin import NewTopic
from minikafka.simulator.account.history import ABSENT, NOT_YET, Batch, History, Log
from minikafka.simulator.account.totals import Tally


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize("is_transactional", [False, True])
@pytest.mark.parametrize("seed", range(3))
def test_each_log_has_the_records_that_a_consumer_reads(seed, is_transactional):
    """Several batches of a transaction wait while their leader asks the coordinator."""
    sim, random = mk.Simulator(seed=seed), Random(seed)
    brokers = sim.cluster(3, log_flush_interval_messages=1)  # all three may lose power at once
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


@pytest.mark.slow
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


def values_of(timeline):
    return [value for _, value in timeline]


def test_a_cut_off_leader_that_is_elected_again_takes_over():
    sim = mk.Simulator(seed=1)
    _, second, _ = sim.cluster(brokers=2, controllers=1, unclean_leader_election_enable=True)
    sim.admin().create_topics([NewTopic("orders", replicas=[[1, 2]])])
    sim.run(1_000)
    sim.cut("broker-1", "broker-2")
    sim.cut("broker-1", "controller-3")
    sim.run(12_000)
    second.kill()
    sim.run(11_000)
    sim.heal()
    sim.run(15_000)
    partition = History(sim.trace).partitions["orders", 0]
    assert len(sim.trace.of("leads")) == 2
    assert values_of(partition.elected) == ["broker-1", "broker-2", "", "broker-1"]
    leaders = [partition.leader.at(moment) for moment in partition.takeovers]
    assert leaders == ["broker-1", "broker-2", "broker-1"]
    for report in sim.trace.reports:
        if report.kind in ("elected", "leads_again"):
            assert sim.trace.events[report.after].time == report.time


@pytest.mark.slow
@pytest.mark.parametrize("has_reports", [True, False])
def test_the_followers_stand_for_a_tiny_leader_that_restarts_with_less(has_reports):
    sim = mk.Simulator(seed=7)
    brokers = {each.name: each for each in tiny.cluster(sim, 3, default_replication_factor=3)}
    sim.producer().send("orders", b"tea").result()
    old = brokers[History(sim.trace).partitions["orders", 0].leader.last]
    files = old.node.files
    old.kill()
    killed = len(sim.trace)
    files.rot(f"orders-0/{0:020}.log", 65)
    old.restart()
    sim.run(15_000)
    if not has_reports:
        sim.trace.reports.clear()
    partition = History(sim.trace).partitions["orders", 0]
    assert values_of(partition.elected) == [old.name, "", partition.leader.last]
    assert partition.leader.last != old.name
    assert all(partition.log_at(at).batch_with(0, at) for at in range(killed, len(sim.trace)))


@pytest.mark.parametrize("parts", [(), tiny.PARTS])
def test_a_lone_tiny_broker_takes_over_with_what_it_has_recovered(parts):
    sim = mk.Simulator(seed=7)
    (broker,) = tiny.cluster(sim, 1, parts)
    for value in b"tea", b"cake":
        sim.producer().send("orders", value).result()
    files = broker.node.files
    broker.kill()
    files.rot(f"orders-0/{0:020}.log", 135)
    broker.restart()
    sim.run(15_000)
    partition = History(sim.trace).partitions["orders", 0]
    moment = partition.takeovers[-1]
    assert partition.elected.last == "broker-1"
    assert partition.log_at(moment).end.at(moment) == 1


def test_a_question_about_a_stranger_does_not_change_the_history():
    partition = History(mk.Simulator().trace).partition_at(("orders", 0))
    assert partition.logs["broker-9"].end.last == ABSENT
    assert partition.positions["A"].last == partition.commits["billing"].last == ABSENT
    assert not (partition.logs or partition.positions or partition.commits)


@pytest.mark.parametrize("seed", range(5))
def test_markers_and_the_stable_offset_agree_with_a_scan_of_the_log(seed):
    random, log = Random(seed), Log()
    log.open(0, 0)
    for moment in range(1, 200):
        end = log.end.last
        kind = random.choice(["append", "append", "marker", "high_watermark"] * 3 + ["truncate"])
        if kind in ("high_watermark", "truncate"):
            log.apply(moment, kind, {"offset": max(0, end - random.randrange(5))})
            continue
        log.append(moment, Batch(end, end + 1, 0, 70, moment, transaction=random.randrange(3)))
        if kind == "marker":
            log.mark(random.choice(["commit", "abort"]))
    for moment in range(200):
        batches = log.batches_at(moment)
        stable = high = log.high_watermark.at(moment)
        for batch in [each for each in batches if not each.marker]:
            own = [each for each in batches[batch.base :] if each.transaction == batch.transaction]
            marker = next((each for each in own if each.marker), None)
            assert log.marker_of(batch, moment) == (marker.marker if marker else "")
            if not marker or marker.end > high:
                stable = min(stable, batch.base)
        assert log.stable_at(moment) == stable
