"""The frames of the replays of `Election`."""

import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.node import Request
from minikafka.viz import Election
from minikafka.viz.shared.trace_index import api_of

from .frames import frames_of, seconds_of


def messages_in(sim):
    """Each request for a vote and each answer that has arrived: its times, its way, its word."""
    for delivered in sim.trace.of("delivered"):
        if api_of(delivered.what) == "Vote":
            sent = sim.trace.events[delivered.cause]
            (entry,) = sent.what.body.topics[0].partitions
            if isinstance(sent.what, Request):
                colour = "rule"
            else:
                colour = "commit" if entry.vote_granted else "ink"
            yield sent.time, delivered.time, (sent.node, delivered.node), colour


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_messages_that_are_in_flight_together_are_drawn_together(seed):
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=10_000))
    sim.cluster(1, controllers=(3, 5)[seed % 2])
    leader = sim.active_controller()
    sim.run(2_000)
    leader.kill()
    sim.run(8_000)
    messages, most = list(messages_in(sim)), 0
    *frames, last = frames_of(Election(sim), every_ms=300)
    for frame in (each for each in frames if each["sentence"] != last["sentence"]):
        flying = {
            way: colour for sent, end, way, colour in sorted(messages) if sent < frame["time"] < end
        }
        lines = [
            it for it in frame["shapes"] if it["tag"] == "line" and it.get("stroke-width") == 2
        ]
        for colour in flying.values():
            assert sum(it["stroke"] == colour for it in lines) >= [*flying.values()].count(colour)
        if "says no" in frame["sentence"] and "commit" in flying.values():
            assert re.search("yes|would vote|votes", frame["sentence"])
        most = max(most, len(flying))
    assert most >= 1 + seed % 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "latency_us", "cluster"),
    [(0, 10_000, {"brokers": 3}), (5, 5_000, {"brokers": 1, "controllers": 5})],
)
def test_the_wait_and_the_vote_that_end_a_split_vote_get_their_time(seed, latency_us, cluster):
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=latency_us))
    sim.cluster(**cluster)
    leader = sim.active_controller()
    sim.run(2_000)
    leader.kill()
    sim.run(8_000)
    frames = frames_of(Election(sim))
    assert "Nobody won term 2" in frames[-1]["sentence"]
    assert seconds_of(frames, "Each candidate waits for a random time") >= 5
    assert seconds_of(frames, "term 3") >= 6
