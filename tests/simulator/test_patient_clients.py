"""Clients wait for a silent broker as Java's do.

tests/release/test_experiments_beside_kafka.py measures a hung leader on Apache Kafka.
"""

import pytest

import minikafka as mk
from minikafka.lab import feed, verify


def cluster(seed=1, is_fast=False, **configs):
    sim = mk.Simulator(seed, network="one region")
    sim.cluster(3, 1, default_replication_factor=3, fast_failover_enable=is_fast, **configs)
    return sim


def hang(sim, broker):
    broker.pause()


def kill(sim, broker):
    broker.kill()


def power_off(sim, broker):
    broker.crash()


def unplug(sim, broker):
    sim.isolate(broker)
    for client in "producer-1", "reader-1":
        sim.cut(client, broker)


def longest_waits_s(seed=1, fault=hang, is_fast=False, **configs):
    """The longest wait for an acknowledgement, and for a read, when the leader falls silent."""

    async def reader(app):
        consumer = app.consumer(auto_offset_reset="earliest", **configs)
        consumer.assign([("orders", 0)])
        await consumer.end_offsets([("orders", 0)])  # leaves an idle connection to the leader
        while True:
            await consumer.poll(1_000)

    sim = cluster(seed, is_fast)
    shop = sim.producer(**configs)
    shop.send("orders", b"warm-up").result()
    sim.process(reader)
    sim.arrivals(0.005, lambda: shop.send("orders", b"tea"))
    sim.run(3_000)
    fault(sim, sim.leader_of("orders"))
    sim.run(36_000)
    writes = [row for row in sim.records() if row["acknowledged_ms"]]
    assert len(writes) > 150 and len(sim.reads()) > 150
    return [max(row["latency_ms"] for row in rows) / 1_000 for rows in (writes, sim.reads())]


@pytest.mark.parametrize("fault", [hang, unplug, power_off])
@pytest.mark.parametrize("timeout_s", [30, 15])
def test_writes_and_reads_wait_for_the_request_timeout(timeout_s, fault):
    waits_s = longest_waits_s(fault=fault, request_timeout_ms=timeout_s * 1_000)
    assert waits_s == pytest.approx([timeout_s, timeout_s], abs=1.5)


@pytest.mark.parametrize(("is_fast", "least_s", "most_s"), [(False, 7, 11), (True, 0, 1)])
def test_a_killed_leader_costs_one_session_unless_failover_is_fast(is_fast, least_s, most_s):
    assert all(least_s < wait_s < most_s for wait_s in longest_waits_s(1, kill, is_fast))


def test_fast_failover_does_not_shorten_the_wait():
    assert longest_waits_s(is_fast=True) == pytest.approx([30, 30], abs=1.5)


@pytest.mark.parametrize(("fault", "expected_s"), [(hang, 10), (unplug, 15)])
def test_a_new_connection_waits_for_the_setup_timeout_only_behind_a_cut(fault, expected_s):
    """The first timeout comes before the failover, so the producer connects to the old leader."""
    write_s, _ = longest_waits_s(fault=fault, request_timeout_ms=5_000)
    assert write_s == pytest.approx(expected_s, abs=2.2)


@pytest.mark.parametrize(("session_s", "expected_s"), [(45, 30), (15, 15)])
def test_a_classic_member_waits_for_its_coordinator_at_most_one_session(session_s, expected_s):
    sim = cluster(offsets_topic_num_partitions=1)
    sim.producer().send("orders", b"tea").result()
    configs = {"auto_offset_reset": "earliest", "session_timeout_ms": session_s * 1_000}
    consumer = sim.consumer(group_id="billing", enable_auto_commit=False, **configs)
    consumer.subscribe("orders")
    assert consumer.poll(20_000)
    sim.leader_of("__consumer_offsets").pause()
    began = sim.now
    consumer.commit()
    assert (sim.now - began) / 1e6 == pytest.approx(expected_s, abs=3)
    assert not sim.trace.of("member_left")


@pytest.mark.slow
def test_a_verdict_says_why_a_consumer_has_not_left_an_isolated_leader():
    def story(sim):
        async def bill(app):
            consumer = app.consumer(group_id="billing", auto_offset_reset="earliest")
            consumer.subscribe("orders")
            while True:
                billed.extend(record.value for record in await consumer.poll(500))

        sim.cluster(3, 1, default_replication_factor=3)
        billed = []
        feed(sim, bill, "orders", [b"%d" % n for n in range(20)], done=billed, may_repeat=True)

    with pytest.raises(AssertionError, match=r"still cut\. As on Apache Kafka, a consumer can"):
        verify(story, acts=["5 s: isolate the leader of orders-0"])
