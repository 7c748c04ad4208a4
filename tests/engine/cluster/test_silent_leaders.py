"""Clients find the new leader even if the old one silently hangs or is cut off.

They wait for request.timeout.ms, 30 s, as Java's clients do. A killed leader resets its
connections, so the wait lasts only until the cluster has elected another, after
broker.session.timeout.ms (9 s). Here the leader is the active controller too, so another controller
must be elected first.
"""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.simulator.machine import SimulatedBroker

SECONDS = 1_000_000
FAULTS = [("pause", 30), ("cut", 30), ("kill", 12)]


class Quiet:
    """A cluster with an active producer and consumer, in which the leader of t-0 goes silent."""

    def __init__(self, seed: int = 3) -> None:
        self.sim = mk.Simulator(seed)
        self.hosts = self.sim.cluster(brokers=3, offsets_topic_num_partitions=1)
        self.admin = self.sim.admin()
        self.admin.create_topics([mk.NewTopic("t", 1, 3)])
        self.producer = self.sim.producer()
        self.producer.send("t", b"before").result()

    def leader(self, topic: str = "t") -> SimulatedBroker:
        image: Any = self.hosts[0].node.image
        return self.hosts[image.topics[topic].partitions[0].leader - 1]

    def pause(self, host: SimulatedBroker) -> None:
        host.pause()

    def kill(self, host: SimulatedBroker) -> None:
        host.kill()

    def cut(self, host: SimulatedBroker) -> None:
        names = [other.name for other in self.hosts if other is not host]
        self.sim._starts.setdefault("consumer-1", 0)  # not every test has one
        for name in [*names, "producer-1", "consumer-1", "admin-1"]:
            self.sim.cut(host.name, name)


@pytest.mark.parametrize(("how", "seconds"), FAULTS)
def test_a_producer_goes_on_when_there_is_another_leader(how: str, seconds: int) -> None:
    quiet = Quiet()
    getattr(quiet, how)(quiet.leader())
    began = quiet.sim.now
    sent = [quiet.producer.send("t", b"%d" % number) for number in range(3)]
    assert [future.result().offset for future in sent] == [1, 2, 3]  # once, and in order
    assert (quiet.sim.now - began) / SECONDS == pytest.approx(seconds, abs=1.5)


@pytest.mark.parametrize(("how", "seconds"), FAULTS)
def test_a_consumer_goes_on_when_there_is_another_leader(how: str, seconds: int) -> None:
    quiet = Quiet()
    consumer = quiet.sim.consumer(auto_offset_reset="earliest")
    consumer.assign(("t", 0))
    assert [record.value for record in consumer.poll(5_000)] == [b"before"]
    getattr(quiet, how)(quiet.leader())
    began = quiet.sim.now
    quiet.producer.send("t", b"after")
    assert [record.value for record in consumer.poll(40_000)] == [b"after"]
    assert (quiet.sim.now - began) / SECONDS == pytest.approx(seconds, abs=1.5)


def test_a_member_of_a_group_commits_with_the_next_coordinator() -> None:
    quiet = Quiet()
    consumer = quiet.sim.consumer(
        group_id="g", auto_offset_reset="earliest", enable_auto_commit=False
    )
    consumer.subscribe("t")
    quiet.sim.run_until(lambda: bool(consumer.poll(100)), 10_000)
    quiet.pause(quiet.leader("__consumer_offsets"))
    began = quiet.sim.now
    consumer.commit()
    assert (quiet.sim.now - began) / SECONDS == pytest.approx(30, abs=1.5)


@pytest.mark.slow
def test_a_consumer_joins_its_group_with_the_next_coordinator() -> None:
    """A JoinGroup response may take as long as max.poll.interval.ms, which is 5 minutes."""
    quiet = Quiet()
    consumer = quiet.sim.consumer(group_id="g", auto_offset_reset="earliest")
    consumer.subscribe("t")
    consumer.poll(1_000)  # a new group waits 3 s for more members
    quiet.pause(quiet.leader("__consumer_offsets"))
    assert not consumer.poll(300_000)
    assert [record.value for record in consumer.poll(40_000)] == [b"before"]


def test_an_administrator_is_answered_by_another_broker() -> None:
    quiet = Quiet()
    quiet.pause(quiet.hosts[0])
    waits_s = []
    for _ in range(3):  # some of these calls go to the paused broker first
        began = quiet.sim.now
        assert "t" in quiet.sim.admin().list_topics()
        waits_s.append(round((quiet.sim.now - began) / SECONDS))
    assert set(waits_s) == {0, 30}


@pytest.mark.parametrize("acks", [1, "all"])
def test_a_broker_that_is_slow_but_there_is_waited_for(acks: object) -> None:
    """A pause shorter than the broker's session causes no resends and no leader change."""
    quiet = Quiet()
    producer = quiet.sim.producer(acks=acks, enable_idempotence=False)
    producer.send("t", b"first").result()
    leader = quiet.leader()
    leader.pause()
    future = producer.send("t", b"slow")
    quiet.sim.run(6_000)
    assert not future.done()
    leader.resume()
    assert future.result(1_000).offset == 2
    assert quiet.leader() is leader


def test_an_admin_call_names_the_broker_that_does_not_respond() -> None:
    quiet = Quiet()
    admin = quiet.sim.admin(request_timeout_ms=5_000)
    admin.describe_cluster()
    quiet.pause(quiet.hosts[2])
    with pytest.raises(mk.KafkaError, match="broker 3 does not respond"):
        admin.list_consumer_groups()
