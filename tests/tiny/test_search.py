"""The search finds no harm with our rules, and finds it with wrong ones."""

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.lab import museum, search, sweep
from minikafka.simulator.replay.stories import play

from . import stories


@pytest.mark.sample(every=4)
@pytest.mark.slow
@pytest.mark.parametrize(
    "story", [stories.group, stories.own_clients, stories.roaming_reader, stories.damaged_disks]
)
def test_faults_do_no_harm(story):
    """tests/release/test_tiny_seeds.py plays more seeds of the first and the last."""
    assert not search(story, seeds=6, workers=1)


@pytest.mark.slow
def test_a_leader_that_forgets_who_is_joining_loses_records(monkeypatch):
    assert not search(stories.unanswered_proposal, seeds=2, workers=1)
    nobody = property(lambda replica: set(), lambda replica, followers: None)
    monkeypatch.setattr(tiny.partitions.Replica, "joining", nobody, raising=False)
    assert search(stories.unanswered_proposal, seeds=2, workers=1).harm.kind == "lost"


def commit_alone(high_watermark, log_end_offset, *others):
    return log_end_offset


def anybody(preferences, alive, *others):
    return next((each for each in preferences if each in alive), None)


WRONG = {
    "batch_verdict": (museum.always_new, "duplicated"),
    "offset_to_follow_from": (museum.trust_only_committed, "lost"),
    "high_watermark": (commit_alone, "lost"),
    "next_leader": (anybody, "lost"),
}


@pytest.mark.slow
@pytest.mark.sample(where=lambda name: name in ("batch_verdict", "high_watermark"))
@pytest.mark.parametrize("name", WRONG)
def test_a_wrong_rule_does_harm(name):
    rule, kind = WRONG[name]
    found = search(stories.shop, {"copies": 2}, rules={name: rule}, seeds=300, workers=1)
    assert found and found.harm.kind == kind, found


@pytest.mark.slow
def test_acks_1_loses_records_with_an_isolated_leader():
    rows = sweep(stories.shop, {"acks": [1, "all"]}, seeds=1, acts=["3 s: isolate broker-1"])
    assert [row["lost"] > 0 for row in rows] == [True, False]
    assert all(row["acknowledged"] > 40 for row in rows)


def test_the_same_seed_gives_the_same_trace():
    one, two = (play(stories.own_clients, 3, ["4 s: kill broker-1"]) for _ in "12")
    assert [*one.trace.lines()] == [*two.trace.lines()]


def test_both_brokers_store_the_same_records():
    def story(start):
        sim = mk.Simulator(seed=7)
        hosts = start(sim)
        sim.admin().create_topics([mk.NewTopic("orders", 3, 3)])
        till = sim.producer()
        for number in range(90):
            till.send("orders", b"%d" % number, key=b"%d" % (number % 7), timestamp_ms=number)
            sim.run(10)
            if number % 30 == 15:
                hosts[number // 30].kill()
            if number % 30 == 29:
                till.flush()
                hosts[number // 30].restart()
                sim.run(5_000)
        reader, records = sim.consumer(auto_offset_reset="earliest"), []
        reader.assign([("orders", index) for index in range(3)])
        while polled := reader.poll(3_000):
            records += polled
        return sorted(
            (it.partition, it.offset, it.key, it.value, it.timestamp_ms) for it in records
        )

    records = story(tiny.cluster)
    assert len(records) == 90 and records == story(mk.Simulator.cluster)
