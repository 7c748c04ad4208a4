"""Groups under faults: members join, leave, stall and crash, connections drop, the broker restarts.

Whatever happens, for every seed:

    at least once      every record is read by some member
    one reader         no two members own a partition at the same time, as their listeners see it
    it settles         after the faults, each partition has one reader and the load is balanced
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Any

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.consumer.membership import CommitFailed
from minikafka.simulator.simulator import Simulator
from tests.engine.group.world import SEEDS, consumer_times

pytestmark = pytest.mark.slow

PARTITIONS = 5
STEPS = 120
CLASSIC = {"heartbeat_interval_ms": 100, "session_timeout_ms": 1_000}
KINDS: dict[str, dict[str, Any]] = {
    "range": {**CLASSIC, "partition_assignment_strategy": "range"},
    "cooperative": {**CLASSIC, "partition_assignment_strategy": "cooperative-sticky"},
    "consumer": {"group_protocol": "consumer"},
}


class Program:
    """A program with one consumer. Its listeners keep `owners`, which all programs share."""

    def __init__(
        self, sim: Simulator, owners: dict[TopicPartition, Program], **configs: Any
    ) -> None:
        self.sim = sim
        self.owners = owners
        self.sleeps_until = 0
        self.consumer: Consumer = sim.consumer(
            group_id="g",
            auto_offset_reset="earliest",
            max_poll_interval_ms=2_000,
            auto_commit_interval_ms=200,
            **configs,
        )
        self.consumer.subscribe(
            "t", on_assign=self.assigned, on_revoke=self.revoked, on_lost=self.lost
        )

    def assigned(self, partitions: list[TopicPartition]) -> None:
        for tp in partitions:
            owner = self.owners.get(tp)
            assert owner is None or owner.is_out(), f"{tp} has two readers"
            self.owners[tp] = self

    def revoked(self, partitions: list[TopicPartition]) -> None:
        for tp in partitions:
            assert self.owners.pop(tp) is self, f"{tp} was taken before it was given up"

    def lost(self, partitions: list[TopicPartition]) -> None:
        for tp in partitions:
            if self.owners.get(tp) is self:
                del self.owners[tp]

    def is_out(self) -> bool:
        """Whether the group has removed it. It finds out from its next heartbeat."""
        group = self.consumer._node.group
        assert group is not None and self.sim.trace is not None
        events = self.sim.trace.of("member_joined", "member_left")
        last = {event.what["member"]: event.kind for event in events}
        return group.generation < 0 or last.get(group.member_id) == "member_left"


@pytest.mark.sample(where=lambda seed: seed < 2)
@pytest.mark.parametrize("kinds", [*KINDS, "range consumer", "cooperative consumer"])
@pytest.mark.search("seed", SEEDS[: len(SEEDS) // 5])
def test_every_record_is_read_and_every_partition_has_one_reader(seed: int, kinds: str) -> None:
    """With two kinds of members, the group changes its protocol again and again."""
    random = Random(f"{seed}/{kinds}")
    sim = Simulator(seed=seed)
    broker = sim.broker(
        group_initial_rebalance_delay_ms=0,
        group_min_session_timeout_ms=100,
        log_flush_interval_messages="1",
        offsets_topic_num_partitions=1,
        **consumer_times(100, 1_000, 50),
    )
    sim.admin().create_topics([NewTopic("t", partitions=PARTITIONS)])
    producer = sim.producer()
    owners: dict[TopicPartition, Program] = {}
    programs: list[Program] = []
    read: set[tuple[int, int]] = set()
    sent: list[Any] = []

    def join() -> None:
        if len(programs) < 4:
            programs.append(Program(sim, owners, **KINDS[random.choice(kinds.split())]))

    def leave() -> None:
        if len(programs) > 1:
            programs.pop(random.randrange(len(programs))).consumer.close()

    def sleep() -> None:
        program = random.choice(programs)
        program.sleeps_until = sim.now + random.choice([500, 3_000]) * 1_000

    def restart() -> None:
        broker.crash()
        sim.run(random.choice([10, 300]))
        broker.restart()

    def send() -> None:
        sent.extend(producer.send("t", b"x", partition=random.randrange(PARTITIONS)) for _ in "123")

    def rebalance() -> None:
        consumer = random.choice(programs).consumer
        if consumer.config.group_protocol == "classic":
            consumer.enforce_rebalance()

    events: list[tuple[Callable[[], None], int]] = [
        (join, 6), (leave, 4), (sleep, 4), (restart, 1), (send, 30), (rebalance, 3),
    ]  # fmt: skip

    def poll_all() -> None:
        for program in list(programs):
            if program.sleeps_until <= sim.now:
                read.update((r.partition, r.offset) for r in _poll(program.consumer))

    join()
    for _ in range(STEPS):
        event = random.choices([e for e, _ in events], [weight for _, weight in events])[0]
        event()
        poll_all()
    producer.flush()
    for program in programs:
        program.sleeps_until = 0
    for _ in range(150):
        poll_all()
    assert read >= {(future.result().partition, future.result().offset) for future in sent}
    shares = sorted(len(program.consumer.assignment()) for program in programs)
    assert sum(shares) == PARTITIONS
    assert shares[-1] - shares[0] <= 1
    assert all(program.consumer.assignment() for program in programs if shares[0])


def _poll(consumer: Consumer) -> list[Any]:
    try:
        return consumer.poll(20)
    except CommitFailed:
        return []
