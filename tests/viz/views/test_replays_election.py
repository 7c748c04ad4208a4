"""The frames of the replays of `Election`."""

import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.node import Request
from minikafka.viz import Election
from minikafka.viz.kit.trace_index import api_of

from .frames import frames_of, seconds_of
from .helpers import steps_of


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


def killed_leader(seed, controllers, after_ms):
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=10_000))
    sim.cluster(**({"brokers": 3} if controllers == 3 else {"brokers": 1, "controllers": 5}))
    leader = sim.active_controller()
    sim.run(2_000)
    leader.kill()
    sim.run(after_ms)
    return sim


def roles_in(sim, role):
    return [each for each in sim.trace.of("quorum_role") if each.what["role"] == role]


@pytest.mark.sample(every=7)
@pytest.mark.slow
@pytest.mark.parametrize("controllers", [3, 5])
@pytest.mark.parametrize("seed", range(8))
def test_the_deciding_vote_has_a_step_of_its_own(seed, controllers):
    sim = killed_leader(seed, controllers, 8_000)
    _, *_, won = roles_in(sim, "Leader")
    view = Election(sim)
    (step,) = [it for it in steps_of(view)[:-1] if 0 < won.time - it["time"] < 100]
    assert re.search(rf"term {won.what['epoch']}, and .*has .*a majority", step["sentence"])
    assert re.search(f"(?i)node {won.node[-1]}", step["sentence"])
    counts = re.findall(rf"(\d) of {controllers} votes", str(step["labels"]))
    assert max(map(int, counts)) > controllers / 2
    assert "leader" not in step["labels"] and len(frames_of(view, every_ms=1_000)) <= 31


@pytest.mark.sample(every=8)
@pytest.mark.slow
@pytest.mark.parametrize("controllers", [3, 5])
@pytest.mark.parametrize("seed", range(8))
def test_an_undecided_election_names_all_candidates_in_its_picture(seed, controllers):
    sim = killed_leader(seed, controllers, 8_000)
    _, *_, won = roles_in(sim, "Leader")
    killed = sim.trace.of("killed")[0].time
    times = {it.time + 5_000 for it in roles_in(sim, "Candidate") if it.time > killed}
    for time in sorted(each for each in times if each < won.time):
        last = steps_of(Election(sim, until_ms=time / 1_000))[-1]
        roles = {it.node: it.what["role"] for it in sim.trace.of("quorum_role") if it.time <= time}
        candidates = {node[-1] for node, role in roles.items() if role == "Candidate"}
        assert last["labels"].count("candidate") == len(candidates)
        if len(candidates) > 1:
            (named,) = re.findall(r"Nodes (.*) are candidates", last["sentence"])
            assert {*re.findall(r"\d", named)} == candidates


@pytest.mark.slow
def test_a_refused_log_and_the_deciding_vote_fit_into_30_seconds():
    sim = mk.Simulator(seed=1, network=mk.Link(latency_us=10_000))
    nodes = sim.cluster(3)
    nodes.remove(leader := sim.active_controller())
    sim.run(2_000)
    sim.isolate(nodes[0])
    sim.admin().create_topics([mk.NewTopic("menu")])
    leader.kill()
    sim.call_later(2_500, sim.heal)
    sim.run(6_000)
    *frames, _ = frames_of(Election(sim))
    assert seconds_of(frames, "") <= 30
    for words in "cut off", "killed", "reconnected", "its own log is ahead", "a majority":
        assert seconds_of(frames, words) >= 1.75
