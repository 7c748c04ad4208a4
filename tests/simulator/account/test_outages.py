"""An outage lasts from a leader's fault until the partition has a leader that works."""

from functools import partial

import pytest

import minikafka as mk
from minikafka.simulator.account import account_of
from minikafka.simulator.account.outages import Outages, seconds_in

from .helpers import one_broker, two_brokers


def outages(sim):
    return Outages(account_of(sim.trace).history)


def play(sim, *steps, wait_ms=100):
    """Take the steps, wait after each, and return their times."""
    times = []
    for step in steps:
        times.append(sim.now)
        step()
        sim.run(wait_ms)
    return times


def last_takeover(sim):
    return sim.trace.of("leads")[-1].time


def test_overlapping_outages_count_once_in_the_total():
    sim, first, second = two_brokers()
    sim.admin().create_topics([mk.NewTopic("u", replicas=[[2]])])
    sim.run(100)
    times = play(sim, first.pause, second.pause, first.resume, second.resume)
    found = outages(sim)
    assert list(found.by_partition.values()) == [[[times[0], times[2]]], [[times[1], times[3]]]]
    assert found.intervals == [[times[0], times[3]]]
    assert seconds_in(found.intervals) == 0.3


def test_internal_topics_do_not_count():
    sim, _ = one_broker()
    sim.producer(transactional_id="till").init_transactions()
    assert [partition.name for partition in outages(sim).by_partition] == ["t-0", "t-1"]


def test_a_cut_does_not_wake_a_paused_leader():
    sim, first, second = two_brokers()
    paused, _ = play(sim, first.pause, partial(sim.cut, first, second))
    assert outages(sim).intervals == [[paused, sim.now]]


def test_a_leader_does_not_work_once_it_is_cut_off_from_all_its_followers():
    sim, first, second = two_brokers()
    sim.cluster(brokers=1, name="west")
    cut_follower = partial(sim.cut, second, first, both_ways=False)
    cut_controller = partial(sim.cut, first, "controller-3", both_ways=False)
    cut, _, healed = play(sim, cut_follower, cut_controller, sim.heal)
    assert outages(sim).intervals == [[cut, healed]]


def test_a_restarted_leader_has_to_be_elected_again():
    sim, first, _ = two_brokers()
    controller = sim.active_controller()
    _, killed, _ = play(sim, controller.pause, first.kill, first.restart)
    assert outages(sim).intervals == [[killed, sim.now]]
    play(sim, controller.resume, wait_ms=2_000)
    assert outages(sim).intervals == [[killed, last_takeover(sim)]]


@pytest.mark.parametrize("brokers", [0, 1, 3], ids=["stand-alone", "1 broker", "3 brokers"])
def test_the_only_replica_is_out_for_as_long_as_a_write_has_to_wait(brokers):
    sim = mk.Simulator(seed=1)
    sim.cluster(brokers) if brokers else sim.broker()
    producer = sim.producer()
    producer.send("t", b"tea").result()
    leader, began = sim.leader_of("t"), sim.now
    play(sim, leader.kill, leader.restart)
    producer.send("t", b"cake").result()
    assert seconds_in(outages(sim).intervals) == pytest.approx((sim.now - began) / 1e6, abs=0.3)


def test_a_running_leader_does_not_count_once_the_controller_has_chosen_nobody():
    sim, first, second = two_brokers()
    _, cut = play(sim, second.kill, partial(sim.cut, first, "controller-3"), wait_ms=2_000)
    ((since, until),) = outages(sim).intervals
    assert 700_000 <= since - cut <= 1_200_000  # the session ends 1 s after the last heartbeat
    assert until == sim.now


def test_a_running_leader_does_not_count_once_the_controller_has_chosen_a_paused_one():
    sim, first, second = two_brokers()
    cut_controller = partial(sim.cut, first, "controller-3")
    cut, _, resumed = play(sim, cut_controller, second.pause, second.resume, wait_ms=600)
    ((since, until),) = outages(sim).intervals
    assert cut + 700_000 <= since < resumed == until


def test_a_deleted_topic_needs_no_leader():
    sim, _, _ = two_brokers()
    sim.admin().delete_topics(["t"])
    sim.run(100)
    assert outages(sim).intervals == []
