"""Feedback from the checks of chapter 08 on nearly correct answers."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.admin import NewTopic
from minikafka.lab.course.exercises import check
from minikafka.simulator.replay.fault_phrases import parse_acts
from minikafka.simulator.replay.stories import play
from minikafka.simulator.simulator import Simulator


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        ((1, None, None), "which running broker is in the ISR"),
        ((3, 1, None), "broker 1 may lack records"),
        ((3, None, 2), "broker 2 died first"),
        ((3, ..., None), "fill in"),
    ],
)
def test_who_leads(answer: Any, hint: str) -> None:
    verdict = check("08.1", answer)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.slow
@pytest.mark.parametrize(
    ("acts", "hint"),
    [
        (["2000k1"], "always had a second replica"),
        (["2000k2", "2000k3", "4000k1", "4500m2"], "you killed broker-2"),
        (["2000c1-2", "2000c1-3"], "a follower must replace it"),
    ],
)
def test_unclean_loss(acts: list[str], hint: str) -> None:
    def risky(sim: Simulator) -> None:
        sim.cluster(brokers=3, controllers=1, replica_lag_time_max_ms=1_000)
        configs = {"unclean.leader.election.enable": True}
        sim.admin().create_topics([NewTopic("orders", 1, 3, configs=configs)])
        till = sim.producer()
        sim.arrivals(0.004, lambda: till.send("orders", b"tea"))
        sim.run(6_000)

    verdict = check("08.2", play(risky, 7, parse_acts(acts)))
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "words"),
    [((1, 1, 1), "broker 3 took over"), ((3, 1, 1), "nobody"), ((3, None, 2), "Only broker 3 has")],
)
def test_a_wrong_leader_gets_a_picture(answer: Any, words: str) -> None:
    pytest.importorskip("quickjs", reason="needs quickjs-ng for the picture")
    view: Any = check("08.1", answer).outputs()[1]
    assert words in view.text()


@pytest.mark.slow
@pytest.mark.parametrize(
    "rule", [lambda *_: None, lambda _, alive, isr, *rest: min({*alive} & {*isr}, default=None)]
)
def test_a_rule_that_leaves_no_leader_is_drawn_without_one(rule: Any) -> None:
    pytest.importorskip("quickjs", reason="needs quickjs-ng for the picture")
    view: Any = check("08.3", rule=rule).outputs()[1]
    assert "nobody leads" in view.text() and "no longer leads" in view.svg(940)


@pytest.mark.slow
@pytest.mark.parametrize("wait_ms", [0, 1_000])
def test_a_reader_who_pauses_the_followers_is_told_to_wait(wait_ms):
    sim = mk.Simulator(seed=8)
    sim.cluster(brokers=3, controllers=1, unclean_leader_election_enable=True)
    leader, *followers = sim.broker_hosts()
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    shop = sim.producer(client_id="shop")
    shop.send("orders", b"tea").result()
    for each in followers:
        each.pause()
    sim.run(wait_ms)
    shop.send("orders", b"cake").result()
    leader.kill()
    for each in followers:
        each.resume()
    sim.run(12_000)
    verdict = check("08.2", sim)
    assert verdict.is_accepted if wait_ms else "wait before you send" in verdict.why
