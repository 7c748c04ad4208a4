"""A sentence about a cut describes all cuts that are in force."""

import pytest

import minikafka as mk
from minikafka.viz import Election, Failover, Overview

pytestmark = pytest.mark.slow


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=3)
    sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    sim.producer(client_id="shop").send("orders", b"tea").result()
    sim.run(500)
    return sim


def cut(sim, *links, gap_ms=100):
    for one, other in links:
        sim.cut(f"broker-{one}", f"broker-{other}")
        sim.run(gap_ms)
    sim.run(15_000)


@pytest.mark.parametrize("later", [[], [(2, 1)]])
def test_two_cuts_at_different_times_cut_the_leader_off(sim, later):
    sim.cut("shop", "broker-2")
    sim.run(100)
    cut(sim, (2, 1), (3, 1), *later)
    assert Failover(sim).text().startswith("Broker 1 was cut off from the other brokers, and")


def test_a_healed_cut_does_not_count(sim):
    sim.cut("broker-2", "broker-1")
    sim.run(100)
    sim.heal()
    cut(sim, (3, 1))
    assert Failover(sim).text().startswith("Broker 3 was cut off from broker 1, and")


@pytest.mark.parametrize("links", [[(2, 3), (1, 2), (1, 3)], [(1, 2), (1, 3), (2, 3)]])
def test_a_cut_between_the_followers_is_named_too(sim, links):
    cut(sim, *links)
    assert (
        Failover(sim)
        .text()
        .startswith(
            "Broker 1 was cut off from the other brokers, and broker 1 still leads. "
            "Broker 2 was also cut off from broker 3."
        )
    )


def test_a_later_cut_of_the_producer_is_named_until_it_is_healed(sim):
    cut(sim, (1, 2), (1, 3))
    sim.cut("broker-2", "shop")
    sim.run(100)
    assert "Broker 2 was also cut off from shop." in Failover(sim).text()
    sim.heal("shop")
    assert "shop" not in Failover(sim).text()


def test_a_healed_direction_is_not_named(sim):
    cut(sim, (1, 2), gap_ms=0)
    sim.heal()
    sim.cut("broker-1", "broker-2", both_ways=False)
    sim.run(100)
    text = Failover(sim).text()
    assert "link from broker 1 to broker 2 was cut" in text and "also" not in text


def test_election_says_that_the_leader_was_cut_off(sim):
    *_, won = (event for event in sim.trace.of("quorum_role") if event.what["role"] == "Leader")
    leader = won.node[-1]
    cut(sim, *((other, leader) for other in "123" if other != leader))
    others = " and ".join(other for other in "123" if other != leader)
    assert f"the leader, node {leader}, was cut off from nodes {others}." in Election(sim).text()


@pytest.mark.real_time
def test_a_loop_of_cuts_is_one_fault_in_a_run_that_has_listened(sim):
    sim.listen().close()
    cut(sim, (1, 2), (1, 3), gap_ms=1)
    assert [words for *_, words in Overview(sim).scene["faults"]] == ["2 links of broker 1 cut"]
    assert Election(sim).text().count("was cut off") == 1
