"""A fork from a checkpoint or a recording has the same trace as a run from time 0.

MINIKAFKA_FORK_SEEDS=100 tries more random faults.
"""

from __future__ import annotations

import os
import random
from contextlib import suppress
from functools import cache
from itertools import count, islice
from typing import Any
from unittest import mock

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.simulator.replay import recording
from minikafka.simulator.replay.fault_phrases import ACTS, FOR_LINKS, FOR_MESSAGES, Act, parse_acts
from minikafka.simulator.replay.stories import play
from minikafka.viz import Theatre
from minikafka.viz.instruments.theatre import forks
from minikafka.viz.instruments.theatre.forks import Forks
from minikafka.viz.replay import ENDINGS, failover, replay, scene_of, then_runs

SEEDS = range(int(os.environ.get("MINIKAFKA_FORK_SEEDS", "1")))


def assert_same(one: Any, two: Any) -> None:
    for line, other in zip(one.trace.lines(), two.trace.lines(), strict=True):
        assert line == other
    assert scene_of(one) == scene_of(two)


@then_runs(8_000)
def compacted(sim: mk.Simulator) -> None:
    """Compression, the cleaner, KIP-848, and retries without idempotence."""
    sim.cluster(brokers=3, offsets_topic_num_partitions=1, log_cleaner_backoff_ms=500)
    configs = {"cleanup.policy": "compact", "segment.ms": 500}
    sim.admin().create_topics([mk.NewTopic("t", 1, 3, configs=configs)])
    shop = sim.producer(enable_idempotence=False, request_timeout_ms=500, compression_type="gzip")
    reader = sim.consumer(group_id="g", group_protocol="consumer")
    reader.subscribe("t")
    dice = sim.random_for("keys")
    sim.arrivals(0.004, lambda: shop.send("t", b"tea", b"%d" % dice.randrange(3)))
    sim.arrivals(0.02, reader.poll)


@pytest.mark.slow
@pytest.mark.sample(where=lambda story: story is failover)
@pytest.mark.parametrize("story", [failover, compacted])
@pytest.mark.parametrize("seed", SEEDS)
def test_random_forks_from_checkpoints(story: Any, seed: int, monkeypatch: Any) -> None:
    monkeypatch.setattr(forks, "CHECKPOINT_EVENTS", 400)
    starts = []

    @then_runs(*ENDINGS[story][1:])
    def counted(sim: mk.Simulator) -> None:
        starts.append(sim)
        ENDINGS[story].opening(sim)

    runs, dice, acts = Forks(counted, seed), random.Random(seed), ()
    sim = runs.play(())
    at_ms = runs.checkpoints[()][0].time // 1_000 + 1
    for what in (dice.choice(FOR_MESSAGES), *dice.sample(sorted({*ACTS} - {*FOR_MESSAGES}), 3)):
        one, two = dice.sample([1, 2, 3], 2)
        act = Act(at_ms, what, one, two if what in FOR_LINKS else 0)
        if what in FOR_MESSAGES:  # one that was probably in flight at the checkpoint
            sent = [row[-1] for row in scene_of(sim).messages if row[0] < at_ms * 1_000]
            act = Act(at_ms, what, sent[-1], 1_000)
        sim = runs.play(acts := (*acts, act))
        at_ms += dice.randrange(2_500)
    acts = (*acts, Act(at_ms, "mend", one))
    assert_same(runs.play(acts), play(story, seed, acts))
    assert len(starts) == 1, "every fork started from a checkpoint"


def shop(sim: mk.Simulator, value: Any = lambda: b"tea") -> mk.Producer:
    sim.broker()
    producer = sim.producer(metadata_recovery_strategy="none")
    sim.arrivals(0.02, lambda: producer.send("t", value()))
    return producer


SOLD: list[int] = []


@then_runs(800)
def plain(sim: mk.Simulator) -> None:
    shop(sim)
    sim.run(200)


@then_runs(1_000)
def with_a_global(sim: mk.Simulator) -> None:
    SOLD.clear()
    shop(sim, lambda: SOLD.append(1) or bytes(SOLD))


@then_runs(1_000)
def with_a_generator(sim: mk.Simulator) -> None:
    values = (bytes(size) for size in range(1_000))
    shop(sim, lambda: next(values))


def with_a_reaction(sim: mk.Simulator) -> None:
    plain(sim)
    if not sim.broker_hosts()[0].alive:
        sim.broker_hosts()[0].restart()


def with_a_handler(sim: mk.Simulator) -> None:
    sim.call_later(950, lambda: 1 / 0)
    with suppress(ZeroDivisionError):
        plain(sim)


@pytest.mark.slow
@pytest.mark.parametrize(
    "story", [plain, with_a_global, with_a_generator, with_a_reaction, with_a_handler]
)
def test_a_story_that_cannot_be_copied_starts_again(story: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(forks, "CHECKPOINT_EVENTS", 70)
    runs = Forks(story, 7)
    runs.play(())
    assert bool(runs.checkpoints[()]) == (story is plain)
    for acts in (parse_acts(["900k1"]), parse_acts(["901z1"])):
        assert_same(runs.play(acts), play(story, 7, acts))


def program(sim: mk.Simulator) -> list[Any]:
    """What a reader might write in a cell, with each kind of call that is recorded."""
    seen: list[Any] = []
    hosts = sim.cluster(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("t", 1, 3)])
    sim.network.set_link("broker-1", "broker-2", mk.Link(latency_us=5_000))
    with mk.Producer(hosts[0].address, world=sim, value_serializer=str.encode) as producer:
        first = producer.send("t", "tea")
        first.add_callback(seen.append)
        sim.run_until(first.done)
        end = sim.arrivals(0.005, lambda: seen.append(producer.send("t", "milk")))
        sim.call_later(100, hosts[1].pause)
        sim.call_later(delay_ms=200, call=hosts[1].resume)
        reader = sim.consumer(group_id="g")
        reader.subscribe("t", on_assign=lambda found: reader.seek_to_beginning(*found))
        seen += islice(reader, 3)
        end()
        for _ in range(8):
            producer.send("t", "tea").result()
            sim.run(ms=300)
            seen += reader.poll(100)
        reader.commit()
    return seen


@pytest.mark.release
def test_a_simulation_forks_as_if_its_program_ran_again(monkeypatch: Any) -> None:
    monkeypatch.setattr(forks, "CHECKPOINT_EVENTS", 400)
    sim = mk.Simulator(7)
    seen = program(sim)
    before = len(seen), len(sim.trace), sim.now
    acts = parse_acts([f"{sim.now // 1_000 - 1_500}k3"])
    theatre = Theatre(sim, acts=acts)
    assert_same(theatre.sim, play(program, 7, acts))
    assert_same(theatre.sim, replay(theatre.token, sim))
    assert theatre.price.leaderless_s > 0
    assert (len(seen), len(sim.trace), sim.now) == before, "the reader's objects do not change"


def one_record() -> tuple[mk.Simulator, mk.Producer]:
    sim = mk.Simulator()
    sim.broker()
    producer = sim.producer(enable_idempotence=False)
    producer.send("t", b"tea").result()
    return sim, producer


def test_a_fork_ends_although_a_call_still_blocks() -> None:
    sim, _ = one_record()
    fork = Theatre(sim, acts=["1k1"]).sim
    assert fork.now // 1_000 == sim.now // 1_000 + forks.OVERTIME_MS


def test_a_message_that_takes_less_than_a_millisecond_can_be_duplicated() -> None:
    theatre = Theatre(one_record()[0])
    sent, arrived, *_, number = theatre.stories[0]["messages"][-2]
    assert sent // 1_000 == arrived // 1_000
    theatre.act(f"{sent // 1_000}r{number}")
    assert theatre.price.duplicates == 1


def test_a_run_that_cannot_be_repeated_says_why(monkeypatch: Any) -> None:
    sim, producer = one_record()
    producer.send("t", b"tea").add_callback(lambda _: producer.send("t", b"milk"))
    sim.run(100)
    theatre = Theatre(sim)
    theatre.asked = "anybody?"
    assert "did something that is not recorded" in theatre.problem and not theatre.answered
    assert theatre.price.acknowledged == 3
    monkeypatch.setattr(recording, "MOST_CALLS", 3)
    sim, producer = one_record()
    assert type(producer) is mk.Producer
    assert "more than 3 calls" in Theatre(sim).problem and not sim._recording.calls


def test_without_a_trace_nothing_is_recorded() -> None:
    sim = mk.Simulator(trace=False)
    assert type(shop(sim)) is mk.Producer and not sim._recording.calls


def test_a_fork_gets_the_arguments_as_they_were() -> None:
    sim, first = one_record()
    sim.admin().create_topics(mk.NewTopic(name, 1, 1) for name in "ab")
    producer = type(first)("broker-1:9092", world=sim, value_serializer=lambda v: bytes(v["n"]))
    order = {"n": [0]}
    for number in range(2):
        order["n"][0] = number
        producer.send("a", order).result()
    reader = replay("run.0.", sim).consumer(auto_offset_reset="earliest")
    reader.assign([("a", 0)])
    assert [record.value for record in reader.poll(500)] == [b"\0", b"\1"]


def test_a_run_whose_records_would_differ_does_not_fork() -> None:
    sim, numbers = one_record()[0], count()
    sim.producer(value_serializer=lambda _: b"%d" % next(numbers)).send("t", "tea").result()
    assert "state in a partitioner or serializer" in Theatre(sim).problem


@pytest.mark.slow
def test_a_fork_does_not_commit_a_record_that_raised() -> None:
    sim, _ = one_record()
    with suppress(KeyError), sim.consumer(group_id="g", auto_offset_reset="earliest") as reader:
        reader.subscribe("t")
        for record in reader:
            raise KeyError(record)
    assert_same(replay("run.0.", sim), sim)


def test_the_class_of_a_recorded_client_can_be_patched() -> None:
    _, producer = one_record()
    with mock.patch.object(mk.Producer, "send") as send:
        producer.send("t", b"milk")
    send.assert_called_once_with("t", b"milk")
    assert producer.send("t", b"tea").result().offset == 1


def test_a_recording_of_large_values_is_discarded(monkeypatch: Any) -> None:
    monkeypatch.setattr(recording, "MOST_BYTES", 1 << 20)
    sim, producer = one_record()
    for _ in range(2):
        producer.send("t", bytes(600_000))
    assert "more than 1 MiB" in sim._recording.problem and not sim._recording.calls


@pytest.mark.slow
def test_a_serializer_that_cannot_be_copied_only_costs_checkpoints(monkeypatch: Any) -> None:
    monkeypatch.setattr(forks, "CHECKPOINT_EVENTS", 10)
    sim, _ = one_record()
    sim.producer(value_serializer=cache(lambda text: text.encode())).send("t", "tea").result()
    assert_same(replay("run.0.", sim), sim)
