"""The count of lost records agrees with what a consumer can read afterwards."""

from functools import partial

import pytest

import minikafka as mk
from minikafka.lab import sweep, verify
from minikafka.simulator.account.totals import Tally, total
from minikafka.simulator.replay.stories import play
from minikafka.viz import TwoTheatres
from minikafka.viz.twins import twins
from tests.tiny import stories

FAULTS = {
    "none": [],
    "kill": ["3 s: kill broker-1", "4 s: restart broker-1"],
    "power": ["3 s: power off broker-1", "3.01 s: restart broker-1"],
    "isolate": ["3 s: isolate broker-1", "6 s: repair broker-1"],
    "short pause": ["3 s: pause broker-1", "3.5 s: resume broker-1"],
    "endless pause": ["3 s: pause broker-1"],
}


def cluster(sim):
    timing = {"broker_session_timeout_ms": 1_500, "broker_heartbeat_interval_ms": 300}
    sim.cluster(brokers=3, controllers=1, **timing)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])


def alone(sim):
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])


def tiny(sim):
    stories.start(sim, 1, 3)


def shop(sim, acks, start=cluster):
    start(sim)
    till = sim.producer(acks=acks, linger_ms=0, request_timeout_ms=2_000)
    stop = sim.arrivals(0.02, lambda: till.send("orders", b"tea"))
    sim.run(5_000)
    stop()
    sim.run(6_000)


def readable(sim):
    reader = sim.consumer(auto_offset_reset="earliest")
    reader.assign([("orders", 0)])
    return sum(len(records) for records in iter(lambda: list(reader.poll(8_000)), []))


@pytest.mark.sample(every=4)
@pytest.mark.slow
@pytest.mark.parametrize("acks", [0, 1])
@pytest.mark.parametrize(
    ("start", "fault"),
    [
        *((cluster, fault) for fault in FAULTS),
        *((alone, fault) for fault in ("none", "kill", "power", "short pause")),
        *((tiny, fault) for fault in ("none", "kill", "isolate")),
    ],
)
def test_what_is_not_lost_can_be_read(start, fault, acks):
    sim = play(partial(shop, acks=acks, start=start), 7, FAULTS[fault])
    tally = Tally(sim.trace)
    kept = total(tally.acknowledged) - total(tally.lost) + total(tally.duplicates)
    assert tally.sent == total(tally.acknowledged) > 50
    assert kept == readable(sim)
    assert tally.ever_lost == tally.lost


def test_a_record_on_its_way_is_not_lost():
    def hurry(sim):
        alone(sim)
        with sim.producer(acks=0) as till:
            till.send("orders", b"tea").result()
            sim.run(100)
            till.send("orders", b"jam")

    trace = play(hurry, 7).trace
    written = [each for each in trace.of("append") if each.what["topic"] == "orders"]
    assert (total(Tally(trace).acknowledged), len(written)) == (2, 1)
    assert Tally(trace).lost == []


@pytest.mark.slow
def test_every_tool_gives_the_same_count_for_acks_0():
    acts = FAULTS["isolate"]
    sim = play(partial(shop, acks=0), 7, acts)
    sent = Tally(sim.trace).sent
    lost = sent - readable(sim)
    assert lost > 10
    (row,) = sweep(shop, {"acks": [0]}, seeds=[7], acts=acts, workers=1)
    assert (row["sent"], row["lost"]) == (sent, lost)
    assert twins(shop, {"acks": 0}, {"acks": 1}, seeds=[7], acts=acts).a.lost == [lost]
    both = TwoTheatres(shop, {"acks": 0}, {"acks": 1}, acts=acts)
    assert (both.prices[0].acknowledged, both.prices[0].lost) == (sent, lost)
    assert f"A (acks = 0): {lost} " in both.text()
    with pytest.raises(AssertionError, match=r"(?s)records are lost.*With acks=0"):
        verify(shop, {"acks": 0}, acts=acts)
