"""Exercises for chapter 08: failover."""

from __future__ import annotations

from functools import partial
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.lab.course.exercises.rule_check import Cafe, Replaced, RuleJudge, draw, drawn
from minikafka.simulator.account.totals import Tally, total
from minikafka.simulator.simulator import Simulator


def exercise_1(answer: Any) -> str:
    """08.1: only an in-sync replica can become the leader."""
    first, second, third = answer
    assert ... not in answer, "fill in all three. Write None if there is no leader."
    assert first == 3, (
        "after the first crash: which running broker is in the ISR?",
        partial(_draw_events, 1),
    )
    assert second is None, (
        f"after the second crash: broker {second} may lack records.",
        partial(_draw_events, 2),
    )
    assert third is None, (
        "at the end: broker 2 died first. Which records might only broker 3 have?",
        partial(_draw_events, 3),
    )
    return "broker 3, then nobody, until broker 3 itself comes back."


def _draw_events(count: int) -> object:
    """The run of 08.1, up to the event that the learner has got wrong."""
    sim = Simulator(seed=8)
    _, two, three, _ = sim.cluster(3, 1, replica_lag_time_max_ms=2_000)
    sim.admin().create_topics([NewTopic("orders", replicas=[[2, 1, 3]])])
    for other in two, three:
        sim.cut("broker-1", other.name)
    shop = sim.producer(client_id="shop")
    shop.send("orders", b"tea").result()
    for event, order in [(two.kill, b"cake"), (three.kill, b"pie"), (two.restart, b"soup")][:count]:
        event()
        shop.send("orders", order)
        sim.run(12_000)
    return draw("Failover", sim, f"After event {count} of 3")


def unclean_loss(sim: Simulator) -> str:
    """08.2: an unclean election loses records, even though no follower was killed."""
    trace = sim.trace
    assert trace is not None, "this run has no trace."
    assert trace.of("killed", "crashed", "paused", "cut", "slowed"), (
        "nothing is broken yet. How can you make the followers leave the ISR?"
    )
    leader, was_alone = "", False
    for event in trace.of("leads", "isr_changed", "killed", "crashed"):
        if event.kind in ("leads", "isr_changed"):
            leader = event.node
            was_alone |= len(event.what["isr"]) == 1
        else:
            assert event.node == leader, (
                f"you killed {event.node}, which was not the leader. Cut links instead."
            )
    assert was_alone, "the ISR always had a second replica with all acknowledged orders."
    tally = Tally(trace)
    acknowledged, lost = total(tally.acknowledged), total(tally.ever_lost)
    assert lost or not trace.of("paused"), (
        "nothing is lost. A paused follower gets the answer to its last fetch when it wakes "
        "up, so wait before you send. Then a running follower must replace the leader."
    )
    assert lost, "let the leader acknowledge orders alone. Then a follower must replace it."
    return f"an unclean election lost {lost} of {acknowledged} acknowledged orders."


# --- the stories for the learner's rule (rule_check.py) ---


UNCLEAN = {"unclean.leader.election.enable": True}


def _one_lags(rules: Replaced) -> None:
    """One follower is cut off until it leaves the ISR. Then the leader is killed. Unclean elections
    are allowed, but the other follower is in sync."""
    for follower in (2, 3):
        cafe = Cafe(rules, UNCLEAN)
        cafe.cut(1, follower)
        cafe.order()
        cafe.hosts[1].kill()
        cafe.await_leader()
        cafe.order()


def _all_die(cafe: Cafe) -> None:
    """Broker 1 dies last, after it has acknowledged an order alone. Broker 2 restarts."""
    cafe.hosts[3].kill()
    cafe.hosts[2].kill()
    cafe.order()
    cafe.hosts[1].crash()
    cafe.sim.run(300)
    cafe.hosts[2].restart()


def _waits(rules: Replaced) -> None:
    """Both followers are killed. Broker 1 flushes and acknowledges an order alone, and loses
    power. Broker 2 restarts, and later broker 1. Unclean elections are off."""
    cafe = Cafe(rules, {"flush.messages": 1})
    _all_die(cafe)
    cafe.await_leader()
    cafe.hosts[1].restart()
    cafe.order()


def _goes_on(rules: Replaced) -> None:
    """All brokers die, and only a follower restarts. Unclean elections are allowed."""
    cafe = Cafe(rules, UNCLEAN)
    _all_die(cafe)
    cafe.order()


def _eligible(rules: Replaced) -> None:
    """min.insync.replicas is 2. The followers shut down, so broker 2 is eligible. The leader loses
    power and its records. It restarts first, and the followers later."""
    cafe = Cafe(rules, {"min.insync.replicas": 2})
    cafe.order()
    for end in cafe.hosts[3].close, cafe.hosts[2].close, cafe.hosts[1].crash:
        end()
        cafe.sim.run(300)
    for node in (1, 3, 2):
        cafe.hosts[node].restart()
        cafe.await_leader()
    cafe.order()


def _eligible_first(rules: Replaced) -> None:
    """min.insync.replicas is 2. One follower misses an order. The other leaves the ISR later, so it
    is eligible. Then the leader is killed. Unclean elections are allowed, but not needed."""
    for behind, eligible in (2, 3), (3, 2):
        cafe = Cafe(rules, {"min.insync.replicas": 2, **UNCLEAN})
        cafe.cut(1, behind)
        cafe.order()
        cafe.cut(1, eligible)
        cafe.sim.producer(client_id="app", acks=1).send("orders", b"tea").result()
        cafe.sim.run(3_500)
        cafe.hosts[1].kill()
        cafe.await_leader()


exercise_3 = RuleJudge(
    "next_leader",
    (_one_lags, _waits, _goes_on, _eligible, _eligible_first),
    "The partition had a leader whenever it could, and lost orders only where you allowed it.",
)
exercise_2 = drawn(unclean_loss)
