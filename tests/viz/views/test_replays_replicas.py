"""The frames between the steps of Failover and Replication show what the trace says."""

import re
from itertools import groupby, pairwise
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.viz import Failover, Replication

from . import replicated
from .frames import frames_of, seconds_of, texts_in
from .helpers import steps_of
from .replicated import events

pytestmark = pytest.mark.slow
either_view = pytest.mark.parametrize("view", [Failover, Replication])


def messages_in(frame, tag="text"):
    return [it for it in frame["shapes"] if it.get("opacity") == 0.97 and it["tag"] == tag]


def has_cross(frame):
    return any(it["stroke"] == "lost" for it in messages_in(frame, "path"))


def row_of(frame, broker):
    (name,) = texts_in(frame, broker.replace("-", " "))
    return name["x"], name["y"] + 3


def stored_in(frame, broker, pattern):
    """The values that rest in a broker's row."""
    x, y = row_of(frame, broker)
    resting = [it for it in texts_in(frame, pattern) if "opacity" not in it]
    return [it["text"] for it in resting if it["x"] > x and abs(it["y"] - y) < 12]


def random_faults(seed):
    """A few short values, with faults of the leader or a follower between them."""
    random = Random(seed)
    sim, till, *brokers = replicated.started(acks=random.choice([1, "all"]))
    for number, fault in enumerate(random.sample(["kill", "pause", "isolate", "mute"], 3)):
        host = random.choice(brokers)
        if fault == "isolate":
            sim.isolate(host)
        elif fault == "mute":
            sim.cut(host.name, "till", both_ways=False)
        elif host.alive:
            getattr(host, fault)()
        till.send("orders", b"r%d" % number)
        sim.run(random.choice([5, 100, 3_000, 12_000]))
    if random.random() < 0.5:
        sim.heal()
        for host in brokers:
            host.resume() if host.alive else host.restart()
        sim.run(8_000)
    return sim, brokers


@pytest.mark.sample(every=4)
@either_view
@pytest.mark.parametrize("seed", range(8))
def test_logs_timers_and_the_high_watermark_agree_with_the_trace_in_every_frame(view, seed):
    sim, brokers = random_faults(seed)
    shown = view(sim)
    frames = frames_of(shown, width=(810, 300)[seed == 7], every_ms=400)
    assert [it["time"] for it in frames] == sorted(it["time"] for it in frames)
    faults = sim.trace.of("killed", "paused", "cut")

    def ends(host, time):
        """The ends that a log has in the microsecond of a frame, from before its events on."""
        rows = [(0, 0)]
        for event in events(sim, "append", "truncate"):
            if event.node == host.name and event.time <= time:
                end = event.what.get("offset", event.what.get("last_offset", 0) + 1)
                rows.append((event.time, end))
        return {end for (_, end), (until, _) in pairwise([*rows, (time, 0)]) if until >= time}

    for frame in frames:
        for host in brokers if "deletes" not in frame["sentence"] else []:
            count = len(stored_in(frame, host.name, r"tea|r\d"))
            assert count in ends(host, frame["time"]), frame["sentence"]
        for label in texts_in(frame, r"silent for [\d.]+ s"):
            began = frame["time"] - float(label["text"].split()[2]) * 1e6
            assert any(abs(each.time - began) <= 50_001 for each in faults)
        for title in texts_in(frame, "high watermark.*"):
            assert title["x"] + 6 in [
                pytest.approx(it["x1"], abs=0.2) for it in frame["shapes"] if it["tag"] == "line"
            ]


def test_a_film_that_is_too_long_keeps_the_leaders_faults_and_the_retry():
    sim, till, leader, *_ = replicated.started(acks=1)
    sim.isolate(leader)
    till.send("orders", b"cake").result()
    leader.kill()
    till.send("orders", b"pie").result()
    sim.heal()
    leader.restart()
    sim.run(5_000)
    said = " ".join(it["sentence"] for it in steps_of(Failover(sim))[:-1])
    told = [
        "cut off",
        "acknowledges",
        "killed",
        "takes over",
        "lost",
        "After trying",
        "restarts",
        "deletes",
    ]
    assert re.findall("|".join([*told, "other changes"]), said) == told


def test_a_request_that_a_broker_has_not_handled_waits_at_its_door():
    sim, till, leader, *_ = replicated.started()
    sim.isolate(leader)
    till.send("orders", b"cake")
    till.send("orders", b"pie").result()
    frames = frames_of(Replication(sim))
    waiting = [it for it in frames if "hears nothing" in it["sentence"]]
    assert waiting and all("pie" in [it["text"] for it in messages_in(each)] for each in waiting)
    assert seconds_of(frames, "After trying broker 2, the producer sends “cake”") >= 3


def test_a_lost_acknowledgement_that_gives_way_does_not_return():
    sim, till, leader, *_ = replicated.started()
    sim.cut(leader.name, "till", both_ways=False)
    till.send("orders", b"cake")
    sim.run(1_000)
    leader.kill()
    till.send("orders", b"pie").result()
    frames = frames_of(Failover(sim))
    lost = [any(it["stroke"] == "lost" for it in messages_in(each, "circle")) for each in frames]
    assert [is_drawn for is_drawn, _ in groupby(lost)] == [False, True, False]


@either_view
@pytest.mark.parametrize("is_outward", [True, False])
def test_a_one_way_cut_is_told_in_its_direction(view, is_outward):
    sim, till, leader, _, follower = replicated.started()
    for other, host in ("controller-4", follower), (leader.name, follower):
        sim.cut(*(host.name, other)[:: 1 if is_outward else -1], both_ways=False)
    till.send("orders", b"cake")
    sim.run(50_000)
    steps = steps_of(view(sim))
    said = " ".join(it["sentence"] for it in steps)
    assert ("hears nothing" in said, "cannot reach" in said) == (is_outward, not is_outward)
    assert ("cut ↑" if is_outward else "cut ↓") in steps[-1]["labels"]


def test_the_high_watermark_does_not_step_back_at_a_takeover():
    sim = mk.Simulator(seed=6, network=mk.Link(latency_us=10_000))
    sim.cluster(brokers=3, controllers=1, default_replication_factor=3)
    shop = sim.producer(acks=1, linger_ms=0)
    shop.send("orders", b"tea").result()
    sim.run(200)
    sim.isolate(sim.leader_of("orders"))
    shop.send("orders", b"cake")
    sim.run(15_000)
    frames = frames_of(Replication(sim))
    assert seconds_of(frames, "takes over") >= 3
    assert len({it["x"] for frame in frames for it in texts_in(frame, "high watermark.*")}) == 1


@either_view
def test_a_record_with_acks_0_is_not_said_to_be_lost_before_it_is_sent(view):
    sim, till, leader, *_ = replicated.started(acks=0)
    leader.kill()
    sim.run(11_000)
    leader.restart()
    sim.run(1_000)
    till.send("orders", b"cake")
    sim.run(3_000)
    *steps, last = (it["sentence"] for it in steps_of(view(sim)))
    assert [it for it in steps if "cake" in it] == [
        "Broker 2 gets “cake”, but does not write anything."
    ]
    assert "“cake” is lost" in last


@either_view
def test_a_wait_for_min_insync_replicas_is_told(view):
    sim, till, _, *followers = replicated.started(topic={"min.insync.replicas": 2})
    for each in followers:
        each.kill()
    till.send("orders", b"cake")
    sim.run(20_000)
    assert seconds_of(frames_of(view(sim)), "“cake” must wait: too few replicas") >= 4


@pytest.mark.parametrize("program", [replicated.copied, lambda: replicated.retried(True)])
def test_the_producer_has_its_answer_at_the_step_that_tells_it(program):
    steps = steps_of(Replication(program()))
    (step,) = [it for it in steps[:-1] if "acknowledges" in it["sentence"]]
    assert "no answer yet" not in step["labels"]


def test_a_lingering_record_is_seen_in_the_producer_before_it_leaves():
    sim, *_ = replicated.started()
    sim.producer(linger_ms=500).send("orders", b"cake").result()
    frames = frames_of(Replication(sim))
    assert sum(bool(texts_in(it, "waits to be sent")) for it in frames) >= 8


def test_an_acknowledgement_travels_to_a_one_way_cut_and_ends_in_a_cross():
    frames = frames_of(Failover(replicated.retried(is_idempotent=False)))
    own = [it for it in frames if "acknowledgement of “cake” does not reach" in it["sentence"]]
    xs = [messages_in(it, "circle")[0]["cx"] for it in own]
    assert xs == sorted(xs, reverse=True) and len({*xs}) > 10
    assert not has_cross(own[0]) and has_cross(own[-1]) and has_cross(frames[-1])
    shapes = own[-1]["shapes"]
    (dotted,) = [it for it in shapes if it["tag"] == "line" and it.get("stroke-dasharray") == "3 4"]
    assert dotted["x2"] < (dotted["x1"] + dotted["x2"]) / 2 < xs[-1] < dotted["x1"]
    assert any(it["tag"] == "line" and it["stroke"] == "write" for it in shapes)


@either_view
def test_a_request_travels_to_a_dead_broker_and_never_vanishes_on_its_way(view):
    sim, till, leader, *_ = replicated.started()
    till.send("orders", b"cake")
    sim.run(5)
    leader.kill()
    till.flush()
    frames = frames_of(view(sim), every_ms=100)
    last = max(i for i, it in enumerate(frames) if "does not reach" in it["sentence"])
    first = min(i for i, it in enumerate(frames) if "sends “cake”" in it["sentence"])
    xs = [messages_in(it)[0]["x"] for it in frames[first + 1 : last + 1]]
    assert xs == sorted(xs) and xs[-1] < row_of(frames[0], leader.name)[0]
    assert [crossed for crossed, _ in groupby(map(has_cross, frames))] == [False, True, False]


def test_a_message_that_is_only_held_up_has_no_cross():
    sim, till, leader, *_ = replicated.started()
    sim.cut("till", leader.name, both_ways=False)
    sim.call_later(2_000, sim.heal)
    till.send("orders", b"cake").result()
    frames = frames_of(Replication(sim))
    assert not any(map(has_cross, frames)) and "does not reach" not in str(frames)
    assert seconds_of(frames, "now writes “cake”") >= 2


def test_a_record_waits_in_the_producer_from_its_send():
    sim = mk.Simulator(seed=7)
    sim.cluster(3, default_replication_factor=3)
    shop = sim.producer()
    shop.send("orders", b"tea").result()
    sim.leader_of("orders").kill()
    sim.run(3_000)
    called = sim.now
    shop.send("orders", b"cake")
    for more_ms in 2_000, 15_000:
        sim.run(more_ms)
        frames = frames_of(Failover(sim))
        listed = {
            frame["time"] > called: any(it["x"] == 10 for it in texts_in(frame, "cake"))
            for frame in frames
        }
        assert listed == {False: False, True: True}
        assert sum(bool(texts_in(it, "waits to be sent")) for it in frames) > 4


def test_a_silent_follower_has_a_running_timer_and_a_sentence():
    frames = frames_of(Replication(replicated.paused_follower(resumes=False)))
    own = [it for it in frames if "“cake” waits while the controller hears" in it["sentence"]]
    waits = [label["text"] for it in own for label in texts_in(it, r"(silent for )?[\d.]+ s")]
    assert len({*waits}) > 10 and not texts_in(frames[-1], "silent.*")


def test_a_record_is_seen_to_be_lost_and_then_to_be_truncated():
    frames = frames_of(Failover(replicated.lost(returns=True)))
    losing = [it for it in frames if "“cake” is lost: the leader" in it["sentence"]]
    washes = [it["width"] for each in losing for it in each["shapes"] if it.get("opacity") == 0.3]
    assert washes == sorted(washes) and len(washes) > 10 and texts_in(losing[5], "missing")
    going = [it for it in frames if "deletes “cake”" in it["sentence"]]
    falls = [it["y"] for each in going for it in texts_in(each, "cake") if "opacity" in it]
    assert falls == sorted(falls) and len({*falls}) > 10


def test_a_travelling_batch_has_all_its_records_and_a_retry_its_number():
    def travellers(sim):
        return {it["text"] for frame in frames_of(Failover(sim)) for it in messages_in(frame)}

    sim, till, leader, *_ = replicated.started()
    leader.kill()
    sim.run(100)
    till.send("orders", b"cake")
    till.send("orders", b"pie").result()
    assert "cake, pie" in travellers(sim)
    assert "sequence 1:" in travellers(replicated.retried(is_idempotent=True))


def test_a_still_picture_shows_how_far_a_fetch_has_come():
    def bubble_after(ms):
        sim, till, leader, _, follower = replicated.started()
        for link in (leader.name, follower.name), (follower.name, leader.name):
            sim.network.set_link(*link, mk.Link(latency_us=40_000))
        sim.run(1_000)
        till.send("orders", b"cake")
        sim.run(ms)
        still = frames_of(Replication(sim), every_ms=60_000)[-1]
        return max(it["y"] for it in texts_in(still, r"I have cake\. More\?"))

    assert bubble_after(55) > bubble_after(70) > bubble_after(85)


def test_a_consumer_stops_at_the_high_watermark():
    sim, till, _, follower, _ = replicated.started(acks=1)
    billing = sim.consumer(client_id="billing", auto_offset_reset="earliest")
    billing.assign(billing.partitions_for("orders"))
    follower.pause()
    till.send("orders", b"cake").result()
    assert [it.value for it in billing.poll(1_000)] == [b"tea"]
    frames = frames_of(Replication(sim))
    xs = [it["x"] for frame in frames for it in texts_in(frame, "billing reads")]
    assert xs == sorted(xs) and len({*xs}) > 10 and texts_in(frames[-1], "billing must stop here")


def test_the_controllers_are_marked_if_they_have_no_majority():
    sim = mk.Simulator(seed=8)
    brokers = sim.cluster(brokers=4, default_replication_factor=4)
    sim.producer().send("orders", b"tea").result()
    brokers[3].kill()
    assert len(texts_in(frames_of(Failover(sim))[-1], "controller")) == 1
    for broker in brokers[:2]:
        broker.kill()
    sim.run(20_000)
    frames = frames_of(Failover(sim))
    assert len(texts_in(frames[-1], "controller")) == 4
    assert re.search("no majority|are silent", str([it["sentence"] for it in frames]))
