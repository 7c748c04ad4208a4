"""Invariants of three brokers under random faults, checked for many seeds.

      AcknowledgedSurvive   a record acknowledged with acks=all is never lost or changed
      ConsistentReads       nor is a record that a consumer has read from any replica
      LogsAgree             replicas are identical up to their high watermarks
      StrongIsr             every ISR member has all committed records
      TrueEpochs            a log's leader epochs are those of its batches

These hold as long as fewer than min.insync.replicas machines lose power at a time. A machine counts
towards that limit until it has caught up.
"""

from __future__ import annotations

import os

import pytest

from minikafka.engine.broker.broker import Broker
from minikafka.record.batch import batches

from .world import CONTROLLER, World, log_of

pytestmark = pytest.mark.slow

SEEDS = int(os.environ.get("MINIKAFKA_SEEDS", "60"))
"""Seeds of each property; there are as many as one likes."""


def check(world: World) -> None:
    """Check the invariants on the current state."""
    committed = max(world.acknowledged, default=-1) + 1
    live = [each for each in world.machines.values() if each.broker is not None]
    logs = {each.node_id: log_of(each.partition) for each in live}
    for machine in live:
        partition, log = machine.partition, logs[machine.node_id]
        assert partition.high_watermark <= partition.log.log_end_offset
        for other in live:
            end = min(partition.high_watermark, other.partition.high_watermark)
            both = [
                {at: v for at, v in logs[n].items() if at < end}
                for n in (machine.node_id, other.node_id)
            ]
            assert both[0] == both[1], f"LogsAgree: {machine.node_id} and {other.node_id}"
        if machine.node_id in world.isr:
            for offset, value in world.acknowledged.items():
                assert log.get(offset) == value, f"StrongIsr: {machine.node_id}, offset {offset}"
            assert partition.log.log_end_offset >= committed
        data = partition.log.read(partition.log.log_start_offset, 1 << 20).records
        for _, header in batches(bytes(data)):
            known = partition.log.epochs.epoch_at(header.base_offset)
            assert known == header.partition_leader_epoch, f"TrueEpochs: {machine.node_id}"


def play(seed: int, steps: int = 60, loss: float = 0.02, broker: type[Broker] = Broker) -> World:
    """Run a random scenario that ends with all brokers healthy and one more record."""
    world = World(seed, loss=loss, broker=broker)
    random = world.random
    world.run(300)
    weak: set[int] = set()  # lost power, and have not caught up since
    for number in range(steps):
        weak -= {each for each in weak if each in world.isr and world.machines[each].broker}
        node = random.choice(list(world.machines))
        match random.choices(
            ("produce", "stale", "acks 1", "read", "kill", "power", "start", "cut", "heal"),
            (30, 3, 5, 10, 4, 4, 12, 4, 6),
        )[0]:
            case "produce" if world.leader > 0:
                world.produce(f"r{number}")
            case "stale":  # to whoever it is: it may still believe that it leads
                world.produce(f"s{number}", node)
            case "acks 1":
                world.produce(f"o{number}", node, acks=1)
            case "read":
                world.read(node)
            case "kill":
                world.kill(node)
            case "power" if len(weak | {node}) < world.min_isr:
                world.cut_power(node)
                weak.add(node)
            case "start":
                world.start(node)
            case "cut":
                world.separate(node, random.choice([CONTROLLER, node % 3 + 1]))
            case "heal":
                world.heal()
        world.run(random.choice((1, 5, 20, 100, 400)))
        check(world)
    world.loss = 0
    world.heal()
    for node in world.machines:
        world.start(node)
    world.run(3000)
    check(world)
    assert set(world.isr) == set(world.machines), "all are in sync in the end"
    world.produce("last")
    world.run(500)
    assert "last" in world.acknowledged.values()
    check(world)
    ends = {each.partition.log.log_end_offset for each in world.machines.values()}
    assert len(ends) == 1
    return world


@pytest.mark.sample(where=lambda seed: seed < 20)
@pytest.mark.search("seed", range(SEEDS))
def test_what_was_acknowledged_survives(seed: int) -> None:
    play(seed)
