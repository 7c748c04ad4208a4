"""Replica convergence: runs tests/scenarios/replication.txt."""

from __future__ import annotations

from typing import Any

from minikafka.engine.replica.partition import Partition
from minikafka.node import MS
from minikafka.simulator.disk import MemoryFiles
from tests.engine.broker.transcripts import play

from .test_properties import check
from .world import CONTROLLER, World, log_of


class Story:
    """A world for each block that begins with `brokers`."""

    world: World

    def run(self, commands: list[str]) -> list[str]:
        self.told: list[str] = []
        for command in commands:
            verb, *words = command.split()
            options = {
                key: int(value) for key, _, value in (w.partition("=") for w in words) if value
            }
            getattr(self, verb.replace("-", "_"))(*(w for w in words if "=" not in w), **options)
        check(self.world)
        return self.told

    def hear(self, name: str, kind: str, fields: Any) -> None:
        what = dict(fields)
        match kind:
            case "partition":
                leader = what["leader"]
                text = f"leader {leader if leader > 0 else 'none'}, isr {numbers(what['isr'])}"
            case "leads":
                text = f"leads in epoch {what['leader_epoch']}, its log ends at {what['offset']}"
            case "follows" if what["leader"] > 0:
                text = f"follows {what['leader']} in epoch {what['leader_epoch']}"
            case "isr_changed":
                text = f"isr is {numbers(what['isr'])}"
            case "truncate":
                text = f"cuts its log at {what['offset']}"
            case _ if name == "producer":
                name, text = f"producer of {kind}", what["answer"]
            case _:
                return
        ms = (self.world.now - self.began) // MS
        self.told.append(f"{ms:>5} ms  {name}: {text}")

    # --- the commands ---
    def brokers(self, count: str, min_isr: int = 1, **configs: int) -> None:
        self.world = World(nodes=int(count), min_isr=min_isr)
        self.world.run(500)
        self.world.emit = self.hear
        self.began = self.world.now

    def produce(self, value: str, node: str = "0", acks: int = -1) -> None:
        self.world.produce(value, int(node) or None, acks)
        self.world.run(5)

    def wait(self, ms: str) -> None:
        self.world.run(int(ms))

    def kill(self, node: str) -> None:
        self.world.kill(int(node))

    def cut_power(self, node: str) -> None:
        self.world.cut_power(int(node))

    def flush(self, node: str) -> None:
        self.world.machines[int(node)].partition.log.flush(self.world.now)

    def wipe(self, node: str) -> None:
        """Put an empty disk into a machine."""
        machine = self.world.machines[int(node)]
        machine.files, machine.applied = MemoryFiles(), 0
        self.world.remove(int(node), is_clean=False)

    def start(self, node: str) -> None:
        self.world.start(int(node))

    def separate(self, one: str, *others: str) -> None:
        for other in others:
            self.world.separate(int(one), CONTROLLER if other == "controller" else int(other))

    def heal(self) -> None:
        self.world.heal()

    def logs(self) -> None:
        """Each record with its leader epoch; | is the high watermark."""
        for node, machine in self.world.machines.items():
            if machine.broker is not None:
                self.told.append(f"  broker {node}  {picture(machine.partition)}")


def numbers(values: Any) -> str:
    return " ".join(map(str, sorted(values))) or "none"


def picture(partition: Partition) -> str:
    epoch_at = partition.log.epochs.epoch_at
    shown = [
        f"{'|' if at == partition.high_watermark else ' '}{value}{epoch_at(at)}"
        for at, value in log_of(partition).items()
    ]
    end = "|" if partition.high_watermark == partition.log.log_end_offset else ""
    return "".join(shown) + end


def test_how_replicas_come_to_agree() -> None:
    play("replication", Story().run)
