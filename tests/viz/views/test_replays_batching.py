"""The frames of the replays of `Batching`."""

import re
from itertools import groupby

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.viz import Batching

from .frames import frames_of, seconds_of, texts_in
from .timed_runs import RandomStory, broker_down, shop


@pytest.mark.slow
def test_batches_that_only_share_a_request_are_not_counted_with_its_reason():
    frames = frames_of(Batching(shop(18, 4, partitions=3, linger_ms=20)))
    counted = {frame["sentence"] for frame in frames if "more batches" in frame["sentence"]}
    assert counted and all(sentence.endswith("more batches leave.") for sentence in counted)


@pytest.mark.slow
def test_records_that_are_sent_in_one_go_gather_one_at_a_time():
    frames = frames_of(Batching(shop(5, 0)))
    counts = [sum(it.get("r") == 3.5 for it in frame["shapes"]) for frame in frames]
    assert [count for count, _ in groupby(counts)] == [1, 2, 3, 4, 5]


@pytest.mark.slow
@pytest.mark.parametrize("gap_ms", [1, 3, 7, 30])
def test_a_batch_leaves_for_the_reason_that_the_sentence_gives(gap_ms):
    sim = shop(12, gap_ms, linger_ms=20, batch_size=130)
    frames = frames_of(Batching(sim), every_ms=100)
    said = {"full": "full", "linger": "linger.ms", "flush": "flush"}
    for closed in sim.trace.of("batch_closed"):
        sentence = next(it["sentence"] for it in frames if it["time"] > closed.time)
        assert said[closed.what["reason"]] in sentence or sentence.endswith("batches leave.")
    opened = [each.time for each in sim.trace.of("batch_opened")]
    timers = [(it, *texts_in(it, r"linger.ms: .* left")) for it in frames]
    running = [timer for timer in timers if len(timer) == 2]
    for frame, label in running:
        since = max(time for time in opened if time <= frame["time"])
        left_ms = 20 - (frame["time"] - since) / 1_000
        assert float(label["text"].split()[1]) == pytest.approx(left_ms, abs=0.51)
    assert len(running) > len(frames) / 3


@pytest.mark.slow
def test_an_outage_gets_more_time_than_the_batch_before_it():
    frames = frames_of(Batching(broker_down(restarts=True)))
    assert seconds_of(frames, frames[0]["sentence"]) <= 3
    for sentence, timer in (
        ("no leader is reachable", "waits for a leader"),
        ("blocks", "send() waits"),
    ):
        own = [frame for frame in frames[:-1] if sentence in frame["sentence"]]
        labels = {it["text"] for frame in own for it in texts_in(frame, f"{re.escape(timer)}: .*")}
        assert seconds_of(frames, sentence) >= 6 and len(labels) > 10


@pytest.mark.slow
def test_the_wait_for_a_leader_does_not_count_the_time_of_lingering():
    sim = mk.Simulator(seed=4)
    broker, producer = sim.broker(), sim.producer(linger_ms=100)
    producer.send("orders", b"tea").result()
    broker.kill()
    ready = sim.now + 100_000
    producer.send("orders", b"pie")
    sim.run(600)
    errors_ms = [
        float(label["text"].split()[-2]) - (frame["time"] - ready) / 1_000
        for frame in frames_of(Batching(sim))
        for label in texts_in(frame, "waits for a leader: .*")
    ]
    assert len(errors_ms) > 5 and max(map(abs, errors_ms)) < 1


@pytest.mark.slow
def test_a_long_wait_for_an_acknowledgement_plays_under_its_own_sentence():
    sim = mk.Simulator(seed=4)
    broker, producer = sim.broker(), sim.producer()
    producer.send("orders", b"tea").result()
    broker.pause()
    sim.call_later(2_000, broker.resume)
    producer.send("orders", b"pie").result()
    times = [
        it["time"] for it in frames_of(Batching(sim)) if "A request waits 2 s" in it["sentence"]
    ]
    assert max(times) - min(times) > 1_900_000 and len(times) >= 24


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_batches_leave_in_the_order_of_the_trace(seed):
    view = Batching(RandomStory(seed, is_tiny=seed % 2).sim)
    lefts = [attempt["left"] for batch in view.scene["batches"] for attempt in batch["tries"]]
    frames = frames_of(view, width=(264, 810)[seed < 4], every_ms=400)
    assert [it["time"] for it in frames] == sorted(it["time"] for it in frames)
    for frame in frames:
        arrows = [
            it for it in frame["shapes"] if it.get("stroke-width") == 1.3 and it["y1"] != it["y2"]
        ]
        assert len(arrows) == sum(left + 0.25 < frame["time"] for left in lefts)


@pytest.mark.slow
def test_a_full_batch_that_was_held_back_has_one_reason_in_its_label_and_its_sentence():
    sim = mk.Simulator(seed=4)
    sim.cluster(brokers=2, controllers=1)
    producer = sim.producer(batch_size=1_000, buffer_memory=3_000)
    producer.send("orders", b"tea").result()
    broker = sim.leader_of("orders")
    broker.kill()
    sim.call_later(300, broker.restart)
    for _ in range(8):
        sim.run(20)
        producer.send("orders", bytes(400))
    producer.flush()
    view = Batching(sim)
    assert [batch["reason"] for batch in view.scene["batches"]].count("full") == 3
    frames = frames_of(view)
    told = [it for it in frames if "3 batches leave, now that a leader is" in it["sentence"]]
    assert texts_in(told[-1], "3 batches leave once a leader is reachable")
    assert not any(texts_in(frame, "(.*leaves? )?full") for frame in frames)


@pytest.mark.slow
def test_full_batches_that_wait_for_a_request_slot_are_not_said_to_leave_for_being_full():
    sim = mk.Simulator(seed=4, network=mk.Link(latency_us=10_000))
    sim.broker()
    producer = sim.producer(batch_size=100, max_in_flight_requests_per_connection=1)
    producer.send("orders", b"tea").result()
    for _ in range(12):
        producer.send("orders", b"tea")
    sim.run(500)
    frames = frames_of(Batching(sim))
    assert texts_in(frames[-1], r"\d batches leave once a request ends")
    assert not any("batches leave full" in frame["sentence"] for frame in frames)
