"""Requests to a controller that is cut off go to its successor without waiting for a timeout."""

import pytest

import minikafka as mk


@pytest.mark.parametrize("need", ["a topic", "a producer id", "a smaller ISR"])
def test_a_request_goes_to_the_next_controller(need):
    sim = mk.Simulator(1, trace=False)
    hosts = sim.cluster(2, 3, replica_lag_time_max_ms=600, min_insync_replicas=1)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t", 1, 2)])
    sim.run(1_000)
    active = next(host for host in hosts if host.node.active)
    for host in hosts:
        if host is not active:
            sim.cut(host.name, active.name)
    start = sim.now
    if need == "a topic":
        admin.create_topics([mk.NewTopic("u")])
    elif need == "a producer id":
        sim.producer().send("t", b"v").result()
    else:
        sim.cut("broker-1", "broker-2")
        sim.producer(enable_idempotence=False).send("t", b"v").result()
    assert sim.now - start < 6_000_000
