"""Replication throttles (KIP-73) limit the rate of a reassignment without delaying clients."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk

RATE = 1_000_000
MOVED = 6_000_000
"""Bytes that a new replica has to copy. Until the first second is over, all of them may come."""

LEADER = "leader.replication.throttled"
FOLLOWER = "follower.replication.throttled"


class Move:
    """A cluster in which partition t-0 is on brokers 1 and 2, and is to move to 1, 2 and 3."""

    def __init__(self) -> None:
        self.sim = mk.Simulator(seed=5, trace=False)
        self.hosts = self.sim.cluster(brokers=3, min_insync_replicas=1)
        self.admin = self.sim.admin()
        self.admin.create_topics([mk.NewTopic("t", 1, 2)])
        replicas = self.partition.replicas
        self.others = [each for each in (1, 2, 3) if each not in replicas]
        self.target = [*replicas, *self.others]
        self.producer = self.sim.producer(linger_ms=0, batch_size=1_000_000)
        for _ in range(MOVED // 100_000):
            self.producer.send("t", bytes(100_000))
        self.producer.flush()

    @property
    def partition(self) -> Any:
        return self.admin.describe_topics(["t"])["t"].partitions[0]

    def throttle(self, side: str, replicas: str | None, rate: int | None) -> None:
        self.admin.alter_configs({("topic", "t"): {f"{side}.replicas": replicas}})
        for broker in "123":
            self.admin.alter_configs({("broker", broker): {f"{side}.rate": rate}})

    def begin(self) -> None:
        self.began = self.sim.now
        self.admin.reassign_partitions({("t", 0): self.target})

    def seconds(self) -> float:
        """How long the move takes."""
        self.sim.run_until(lambda: not self.admin.list_reassignments(), 60_000)
        assert len(self.partition.in_sync_replicas) == 3
        return (self.sim.now - self.began) / 1e6


@pytest.fixture
def move() -> Move:
    return Move()


def test_without_a_throttle_it_takes_no_time(move: Move) -> None:
    move.begin()
    assert move.seconds() < 1


@pytest.mark.parametrize("side", [LEADER, FOLLOWER])
@pytest.mark.parametrize("replicas", ["*", "named"])
def test_a_move_takes_as_long_as_it_must(move: Move, side: str, replicas: str) -> None:
    brokers = move.partition.replicas if side == LEADER else move.others
    named = ",".join(f"0:{broker}" for broker in brokers)
    move.throttle(side, replicas.replace("named", named), RATE)
    move.begin()
    assert 4 < move.seconds() < 9


@pytest.mark.parametrize("side", [LEADER, FOLLOWER])
def test_other_replicas_are_not_throttled(move: Move, side: str) -> None:
    """Entries for the other side, another partition or another broker do not apply."""
    brokers = move.others if side == LEADER else move.partition.replicas
    named = [f"0:{broker}" for broker in brokers] + ["1:1", "1:2", "1:3"]
    move.throttle(side, ",".join(named), RATE)
    move.begin()
    assert move.seconds() < 1


@pytest.mark.parametrize("side", [LEADER, FOLLOWER])
def test_producers_do_not_wait_for_what_is_throttled(move: Move, side: str) -> None:
    """In-sync replicas run at full speed, even though their traffic far exceeds the throttle."""
    move.throttle(side, "*", 1_000)
    move.begin()
    for _ in range(5):
        before = move.sim.now
        for _ in range(10):
            move.producer.send("t", bytes(100_000))
        move.producer.flush()
        assert move.sim.now - before < 200_000
    assert move.admin.list_reassignments()


@pytest.mark.parametrize("side", [LEADER, FOLLOWER])
def test_a_throttle_that_is_removed_holds_nothing_up(move: Move, side: str) -> None:
    move.throttle(side, "*", 1_000)
    move.begin()
    move.sim.run(5_000)
    assert move.admin.list_reassignments()
    removed = move.sim.now
    move.throttle(side, None, None)
    move.seconds()
    assert move.sim.now - removed < 2_000_000
