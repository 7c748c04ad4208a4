"""Compaction in simulated brokers and clusters."""

from __future__ import annotations

import os
from random import Random

import pytest

from minikafka import NewTopic, Simulator

SEEDS = range(int(os.environ.get("MINIKAFKA_SEEDS", "3")))
TP = ("t", 0)
CONFIGS = {
    "cleanup.policy": "compact",
    "internal.segment.bytes": 400,
    "min.cleanable.dirty.ratio": 0.1,
    "min.insync.replicas": 2,
}


def read(sim: Simulator) -> list[tuple[bytes, tuple[int, bytes]]]:
    records = []
    with sim.consumer(auto_offset_reset="earliest") as consumer:
        consumer.assign([TP])
        end, deadline = consumer.end_offsets([TP])[TP], sim.now + 60_000_000
        while consumer.position(TP) < end:
            assert sim.now < deadline
            records += consumer.poll(100)
    return [(each.key, (each.offset, each.value)) for each in records]


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_every_replica_keeps_the_last_acknowledged_values(seed: int) -> None:
    """Brokers fail in turn. One that returns copies a log with gaps, and may then lead."""
    sim, random = Simulator(seed), Random(seed)
    hosts = sim.cluster(3, 1, log_cleaner_backoff_ms=20, broker_session_timeout_ms=3000)
    admin = sim.admin()
    admin.create_topics([NewTopic("t", 1, 3, configs=CONFIGS)])
    producer, expected = sim.producer(linger_ms=0, request_timeout_ms=2000), {}

    def partition():
        return admin.describe_topics(["t"])["t"].partitions[0]

    for _ in range(4):
        victim, fault = random.choice(hosts[:3]), random.choice(["kill", "crash", "cut"])
        for number in range(40):
            key, value = b"%d" % random.randrange(8), random.choice([None, b"%d" % number])
            sent = producer.send("t", value, key)
            if number == 10 and fault == "cut":
                for other in hosts:
                    if other is not victim:
                        sim.cut(victim.name, other.name)
            elif number == 10:
                getattr(victim, fault)()
            expected[key] = sent.result().offset, value
            sim.run(5)
        sim.heal() if victim.alive else victim.restart()
        sim.run(6000)
        assert len(partition().in_sync_replicas) == 3
    assert {event.node for event in sim.trace.of("cleaned")} == {host.name for host in hosts[:3]}
    assert {event.what["topic"] for event in sim.trace.of("cleaning_started")} == {"t"}
    assert not sim.trace.of("cleaning_failed", "not_copied")
    for remaining in (2, 1, 0):
        records = read(sim)
        assert dict(records) == expected and len(records) < 20
        if remaining:
            hosts[partition().leader - 1].close()
            sim.run(1000)


def test_committed_offsets_survive_compaction_and_a_restart() -> None:
    sim = Simulator()
    broker = sim.broker(offsets_topic_num_partitions=1, log_roll_ms=1000)
    admin = sim.admin()
    admin.create_topics([NewTopic("t")])
    for group in ("early", "deleted"):
        admin.alter_consumer_group_offsets(group, {TP: 5})
    admin.delete_consumer_groups(["deleted"])
    for offset in range(100):
        admin.alter_consumer_group_offsets("busy", {TP: offset})
        sim.run(100)
    sim.run(15_000)
    assert sum(event.what["removed_records"] for event in sim.trace.of("cleaned")) > 80
    broker.kill()
    broker.restart()
    offsets = {
        each: admin.list_consumer_group_offsets(each)[TP].offset for each in ("early", "busy")
    }
    assert offsets == {"early": 5, "busy": 99} and set(admin.list_consumer_groups()) == set(offsets)


def test_the_cleaner_can_be_configured_while_the_broker_runs() -> None:
    sim = Simulator()
    sim.broker(log_cleaner_backoff_ms=3_600_000, log_cleanup_policy="compact", log_roll_ms=1)
    producer = sim.producer()
    for _ in range(5):
        producer.send("t", b"value", b"key").result()
    sim.run(60_000)
    assert len(read(sim)) == 5
    sim.admin().alter_configs({("broker", "1"): {"log.cleaner.backoff.ms": 100}})
    sim.run(1000)
    assert [offset for _, (offset, _) in read(sim)] == [3, 4]
