"""Replicas of a compacted topic agree after failures, although their logs have gaps."""

import minikafka as mk
from minikafka.engine.log import log


def cluster(**configs):
    sim = mk.Simulator(1, trace=False)
    hosts, admin = sim.cluster(3, 1, log_cleaner_backoff_ms=100, **configs), sim.admin()
    small = {"cleanup.policy": "compact", "internal.segment.bytes": 800}
    admin.create_topics([mk.NewTopic("t", 1, 3, configs=small)])
    replicas = admin.describe_topics(["t"])["t"].partitions[0].replicas
    return sim, sim.producer(), [hosts[each - 1] for each in replicas]


def table(sim):
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("t", 0)])
    return {record.key: record.value for _ in range(6) for record in consumer.poll(500)}


def test_a_segment_that_was_not_flushed_is_not_taken_for_a_compacted_one(monkeypatch):
    sim, producer, (leader, follower, _) = cluster()

    def flush_later(files, flush=log.flush_later):  # the follower's disk never finishes
        return (lambda: False) if files[0]._disk is follower.files else flush(files)

    monkeypatch.setattr(log, "flush_later", flush_later)
    for number in range(15):
        producer.send("t", b"v", b"%d" % number).result()
    follower.crash()
    monkeypatch.undo()
    follower.restart()
    sim.run(12_000)
    leader.close()
    assert len(table(sim)) == 15
    assert not [name for name in follower.files.list("t-0") if name.endswith(".unflushed")]


def test_a_replaced_value_returns_when_an_unclean_election_loses_the_new_one():
    sim, producer, (first, second, third) = cluster(unclean_leader_election_enable=True)
    producer.send("t", b"old", b"k").result()
    producer.send("t", b"v", b"stays").result()
    second.kill()
    third.kill()
    for _ in range(16):
        producer.send("t", b"new", b"k").result()
    sim.run(1_000)
    first.kill()
    second.restart()
    sim.run(12_000)
    first.restart()
    sim.run(8_000)
    second.close()
    assert table(sim) == {b"k": b"old", b"stays": b"v"}
