"""Two settings compared over many seeds: the counts and their statistical confidence."""

from __future__ import annotations

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.lab.experiments.sweep.rows import Rows
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.price import Price
from minikafka.viz.twins import Twin, Twins, twins
from tests.networks import DISTANT


def rush(sim: Simulator, acks: int | str) -> None:
    """The leader dies during a rush of orders."""
    brokers = sim.cluster(brokers=3, fast_failover_enable=True)
    sim.admin().create_topics([NewTopic("orders", 1, 3)])
    (told,) = sim.admin().describe_topics(["orders"]).values()
    shop = sim.producer(acks=acks, enable_idempotence=False, linger_ms=0)
    sim.arrivals(0.2, lambda: shop.send("orders", b"tea"))
    sim.call_later(200, brokers[told.partitions[0].leader - 1].kill)
    sim.run(500)


@pytest.mark.slow
def test_acks_1_loses_records_and_acks_all_does_not() -> None:
    both = twins(rush, {"acks": 1}, {"acks": "all"}, seeds=3, network=DISTANT)
    assert any(both.a.lost) and not any(both.b.lost)
    assert str(both).startswith("acks = 1: 2 of 3 runs lose records")
    assert (
        twins(rush, {"acks": 1}, {"acks": 1}, seeds=[1], network=DISTANT).a.lost == both.a.lost[1:2]
    )


@pytest.mark.slow
def test_the_faults_may_come_from_outside() -> None:
    def calm(sim: Simulator) -> None:
        sim.cluster(brokers=3)
        sim.admin().create_topics([NewTopic("orders", 1, 3)])
        sim.run(18_000)

    assert twins(calm, {}, {}, seeds=1, acts=["4000k1", "4000k2", "4000k3"]).a.runs[0].leaderless_s


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill", "isolate", "pause"])
def test_a_story_that_ends_during_a_failover_is_refused(fault: str) -> None:
    def shop(sim: Simulator, ms: int) -> None:
        sim.cluster(brokers=3, controllers=1)
        sim.admin().create_topics([NewTopic("orders", replicas=[[2, 3, 1]])])
        till = sim.producer(acks=1)
        sim.arrivals(0.01, lambda: till.send("orders", b"tea"))
        sim.run(ms)

    acts = [f"2 s: {fault} broker-2"]
    with pytest.raises(ValueError, match=r"failover of orders-0, .* run 12 s longer"):
        twins(shop, {"ms": 15_500}, {"ms": 3_500}, seeds=1, acts=acts)
    (run,) = twins(shop, {"ms": 15_500}, {"ms": 15_500}, seeds=1, acts=acts).a.runs
    assert 7 < run.leaderless_s < 11 and bool(run.lost) == (fault == "isolate")


def test_the_text_counts_duplicates() -> None:
    runs = Price(9, 0, 0, duplicates=2), Price(9, 0, 0), Price(9, 0, 0, duplicates=1)
    assert str(Twin("a", runs)).endswith("; 3 written twice")


def test_the_figure_is_that_of_a_sweep() -> None:
    pytest.importorskip("plotly")
    both = Twins(Twin("a", (Price(9, 3, 0),)), Twin("b", (Price(9, 0, 0),)), seeds=(4,))
    rows = Rows(
        {"setting": name, "seed": 4, "lost": lost} for name, lost in (("A: a", 3), ("B: b", 0))
    )
    assert both.figure("Losses").to_dict() == rows.figure("lost", title="Losses").to_dict()


def test_a_figure_can_show_the_time_without_a_leader() -> None:
    pytest.importorskip("plotly")
    slow, quick = (Price(0, 0, 1.2), Price(0, 0, 2.4)), (Price(0, 0, 0.5), Price(0, 0, 0.6))
    both = Twins(Twin("a", slow), Twin("b", quick), seeds=(0, 1))
    (box,) = both.figure(of="leaderless_s").data
    assert box.y == (1.2, 2.4, 0.5, 0.6) and box.text == ("seed 0", "seed 1") * 2
    assert str(both.a) == "a: 1.80 s without a leader on average"
    with pytest.raises(ValueError, match="of must be one of lost, "):
        both.figure(of="time")


@pytest.mark.slow
def test_five_controllers_replace_a_leader_at_once_after_two_of_them_have_failed() -> None:
    """The new active controller still has a connection to the broker from its first probe."""

    def separate(sim: Simulator, controllers: int) -> None:
        sim.cluster(brokers=2, controllers=controllers, fast_failover_enable=True)
        sim.admin().create_topics([NewTopic("orders", replicas=[[2, 1]])])
        sim.run(18_000)

    acts = ["3000k3", "3000k4", "5000k2"]
    both = twins(separate, {"controllers": 3}, {"controllers": 5}, seeds=[7], acts=acts)
    assert both.a.runs[0].leaderless_s > 1 and 0 < both.b.runs[0].leaderless_s < 0.5
