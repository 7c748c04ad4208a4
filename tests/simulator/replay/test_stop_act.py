"""The act "stop broker-3", which begins a clean shutdown."""

import pytest

import minikafka as mk
from minikafka import viz
from minikafka.lab import sweep
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play


def shop(sim, brokers=3, controllers=0, ms=6_000):
    sim.cluster(brokers, controllers)
    sim.admin().create_topics([mk.NewTopic("orders", brokers, brokers)])
    producer = sim.producer()
    sim.arrivals(0.02, lambda: producer.send("orders", b"tea"))
    sim.run(ms)


def life(sim, name):
    kinds = "started", "stopped", "killed", "paused", "resumed"
    return " ".join(event.kind for event in sim.trace.of(*kinds) if event.node == name)


@pytest.mark.parametrize(
    ("words", "short_form"),
    [("3 s: stop broker-3", "3000q3"), ("3 s: stop the leader of orders-0", "3000q=orders-0")],
)
def test_it_has_words_and_a_short_form(words, short_form):
    assert str(Act.parse(words)) == short_form
    assert Act.parse(short_form).spelled == words


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        ("3 s: stop billing-1", "write 'send SIGTERM to program NAME'"),
        ("3 s: stop program broker-3", "write 'send SIGTERM to program NAME'"),
        ("3 s: send SIGTERM to broker-3", "the nearest is 'stop broker-1'"),
        ("3000x3", "write 'stop broker-3'"),
    ],
)
def test_a_program_has_other_words(words, hint):
    with pytest.raises(ValueError, match=hint):
        Act.parse(words)


@pytest.mark.parametrize(
    ("verbs", "expected"),
    [
        ("stop", "started stopped"),
        ("stop stop", "started stopped"),
        ("stop restart", "started stopped started"),
        ("stop restart restart", "started stopped started"),
        ("stop restart stop", "started stopped"),
        ("stop restart kill", "started killed"),
        ("stop kill restart", "started killed started"),
        ("kill stop", "started killed"),
        ("pause stop", "started paused resumed stopped"),
        ("stop pause", "started paused"),
        ("stop pause restart", "started paused resumed stopped started"),
    ],
)
def test_another_act_may_come_during_the_shutdown(verbs, expected):
    acts = [f"{3_000 + n} ms: {verb} broker-3" for n, verb in enumerate(verbs.split())]
    assert life(play(shop, 7, acts), "broker-3") == expected


def test_it_does_not_block_the_story():
    def story(sim):
        sim.cluster(3)
        sim.run(3_001 - sim.now / 1_000)

    sim = play(story, 7, ["3 s: stop broker-3"])
    assert (sim.now // 1_000, life(sim, "broker-3")) == (3_001, "started")
    sim.run(1_000)
    assert life(sim, "broker-3") == "started stopped"


def test_it_stops_a_stand_alone_broker():
    def story(sim):
        sim.broker()
        sim.run(3_000)

    sim = play(story, 7, ["1 s: stop broker-1", "1 s: restart broker-1"])
    assert life(sim, "broker-1") == "started stopped started"


def test_the_active_controller_hands_over():
    def story(sim):
        shop(sim, controllers=3, ms=3_500 - sim.now / 1_000)

    leader = play(story, 7, at_ms=3_000).active_controller().name
    sim = play(story, 7, [f"3 s: stop {leader}"], at_ms=3_500)
    assert life(sim, leader) == "started stopped"
    assert sim.active_controller().name != leader


def test_a_theatre_plays_it():
    acts = ["3 s: stop the leader of orders-0", "3.01 s: restart the former leader of orders-0"]
    theatre = viz.Theatre("failover", acts=acts)
    (targeted,) = theatre.sim.trace.of("targeted")
    assert life(theatre.sim, targeted.node) == "started stopped started"


@pytest.mark.slow
def test_a_rolling_restart_loses_nothing_and_waits_less_than_with_kills():
    def roll(verb):
        acts = [f"{15 * n - 12} s: {verb} broker-{n}" for n in (1, 2, 3)]
        acts += [f"{15 * n - 10} s: restart broker-{n}" for n in (1, 2, 3)]
        return sweep(shop, {"ms": [50_000]}, seeds=2, acts=acts, workers=1)

    stopped, killed = roll("stop"), roll("kill")
    assert [(row["lost"], row["duplicated"], row["failed"]) for row in stopped] == [(0, 0, 0)] * 2
    assert max(row["p99_ms"] for row in stopped) < 500
    assert min(row["p99_ms"] for row in killed) > 8_000
