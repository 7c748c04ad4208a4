"""Two clusters in one simulator share nothing but the clock and the network."""

import pytest

import minikafka as mk
from minikafka.lab.experiments.search.invariants import Invariants


def test_each_cluster_has_its_own_topics_clients_and_invariants():
    sim = mk.Simulator(seed=1)
    first, west = sim.cluster(), sim.cluster(brokers=1, controllers=1, name="west")
    assert [host.name for host in west] == ["west-broker-1", "west-controller-2"]
    assert (sim.cluster_hosts(), sim.cluster_hosts("west")) == (first, west)
    assert sim.address("west") == "west-broker-1:9092"
    Invariants(first), Invariants(west)

    async def greet(app):
        await app.producer().send("there", b"1")

    sim.process(greet, cluster="west")
    sim.producer().send("here", b"1").result()
    sim.run(1_000)
    admins = sim.admin(), sim.admin(cluster="west")
    assert [list(each.list_topics()) for each in admins] == [["here"], ["there"]]
    assert len({each.describe_cluster().cluster_id for each in admins}) == 2
    with pytest.raises(ValueError, match="no such cluster"):
        sim.consumer(cluster="east")
    with pytest.raises(ValueError, match="needs its own name"):
        sim.cluster()
