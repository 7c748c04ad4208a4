"""The records that the controller writes for each event: tests/scenarios/controller.txt."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.engine.metadata.image import NO_LEADER_CHANGE
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import (
    BrokerRegistrationChangeRecord,
    ClearElrRecord,
    ConfigRecord,
    FeatureLevelRecord,
    PartitionChangeRecord,
    PartitionRecord,
    RegisterBrokerRecord,
    TopicRecord,
    UnregisterBrokerRecord,
)
from minikafka.wire.messages.unregister_broker import UnregisterBrokerRequest
from tests.engine.broker.transcripts import play
from tests.engine.controller.cluster import World

LISTS = {
    "isr": "isr",
    "replicas": "replicas",
    "removing_replicas": "removing",
    "adding_replicas": "adding",
    "eligible_leader_replicas": "ELR",
    "last_known_elr": "last known ELR",
}


def change(record: PartitionChangeRecord) -> str:
    """A partition's change as {isr 2 3; leader 2}."""
    parts = [
        f"{name} {' '.join(map(str, value)) or 'empty'}"
        for field, name in LISTS.items()
        if (value := getattr(record, field)) is not None
    ]
    if record.leader != NO_LEADER_CHANGE:
        parts.insert(1 if record.isr is not None else 0, f"leader {record.leader}")
    if record.leader_recovery_state >= 0:
        parts.append(f"recovery state {record.leader_recovery_state}")
    if record.directories is not None:
        parts.append("directories")
    return "{" + "; ".join(parts) + "}"


class Story:
    """The commands, and how records are printed. An indented line is a record of the log."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.begun = 0
        self.world = World(on_records=self.on_records, auto_leader_rebalance_enable=False)

    def run(self, commands: list[str]) -> list[str]:
        self.lines, self.begun = [], self.world.now
        for line in commands:
            command, *words = line.split()
            options = dict(word.split("=", 1) for word in words if "=" in word)
            names = [word for word in words if "=" not in word]
            getattr(self, f"do_{command.replace('-', '_')}")(*names, **options)
        return self.lines

    def print(self, text: str) -> None:
        self.lines.append(f"{(self.world.now - self.begun) // MS:>5} ms  {text}")

    def on_records(self, records: Sequence[Any]) -> None:
        if hasattr(self, "world"):  # else these are the bootstrap records
            for record in records:
                self.print(f"  {self.text(record)}")

    def text(self, record: Any) -> str:
        topics = self.world.follower.topics_by_id
        match record:
            case RegisterBrokerRecord():
                return f"RegisterBroker {record.broker_id}{', fenced' if record.fenced else ''}"
            case UnregisterBrokerRecord():
                return f"UnregisterBroker {record.broker_id}"
            case BrokerRegistrationChangeRecord():
                said = {
                    "fenced": record.fenced,
                    "in controlled shutdown": record.in_controlled_shutdown,
                    "cordoned directories": record.cordoned_log_dirs,
                }
                changes = [f"{name} {value}" for name, value in said.items() if value]
                text = "; ".join(changes) or "no cordoned directories"
                return f"BrokerRegistrationChange {record.broker_id} {{{text}}}"
            case TopicRecord():
                return f"Topic {record.name}"
            case ConfigRecord():
                return f"Config {record.resource_name} {record.name}={record.value}"
            case ClearElrRecord():
                return f"ClearElr {record.topic_name}"
            case FeatureLevelRecord():
                return f"FeatureLevel {record.name} {record.feature_level}"
            case PartitionRecord():
                place = f"{topics[record.topic_id].name}-{record.partition_id}"
                replicas, isr = (" ".join(map(str, x)) for x in (record.replicas, record.isr))
                return f"Partition {place} replicas {replicas}, isr {isr}, leader {record.leader}"
            case PartitionChangeRecord():
                place = f"{topics[record.topic_id].name}-{record.partition_id}"
                return f"PartitionChange {place} {change(record)}"
        return type(record).__name__.removesuffix("Record")

    def answer(self, result: Any) -> None:
        if isinstance(result, KafkaError):
            self.print(result.code.name)
        elif getattr(result, "error_code", 0):
            self.print(ErrorCode(result.error_code).name)

    # --- commands ---
    def do_start(self, *brokers: str, rack: str | None = None) -> None:
        for broker in brokers:
            self.answer(self.world.start(int(broker), rack))

    def do_stop(self, broker: str) -> None:
        """SIGTERM: the broker asks whether it may stop, now and every two seconds."""
        self.world.brokers[int(broker)].is_stopping = True
        self.world.heartbeat(self.world.brokers[int(broker)])

    def do_kill(self, broker: str) -> None:
        self.world.brokers[int(broker)].is_alive = False

    def do_lost(self, broker: str) -> None:
        """The connection of a killed broker has closed."""
        self.world.brokers[int(broker)].is_alive = False
        self.world.commit(self.world.controller.lost(int(broker), self.world.now))

    def do_unregister(self, broker: str) -> None:
        request = UnregisterBrokerRequest(int(broker))
        self.answer(self.world.ask(self.world.controller.unregister_broker, request))

    def do_wait(self, ms: str) -> None:
        self.world.wait(int(ms))

    def do_fail_over(self) -> None:
        self.world.fail_over()

    def do_topic(self, name: str, shape: str, **configs: str) -> None:
        """`2x3`: two partitions with three replicas; `1,2/2,3`: two with these replicas."""
        if "x" in shape:
            partitions, factor = map(int, shape.split("x"))
            self.answer(self.world.create(name, partitions, factor, **configs))
        else:
            assigned = [[int(each) for each in part.split(",")] for part in shape.split("/")]
            self.answer(self.world.create(name, -1, -1, assigned, **configs))

    def do_isr(self, place: str, isr: str) -> None:
        """AlterPartition by the leader."""
        name, _, index = place.rpartition("-")
        self.answer(self.world.alter(name, int(index), [int(each) for each in isr.split(",")]))

    def do_reassign(self, place: str, replicas: str) -> None:
        name, _, index = place.rpartition("-")
        wanted = None if replicas == "cancel" else [int(each) for each in replicas.split(",")]
        self.answer(self.world.reassign(name, int(index), wanted))

    def do_elect(self, kind: str, place: str) -> None:
        name, _, index = place.rpartition("-")
        self.answer(self.world.elect(name, int(index), ["preferred", "unclean"].index(kind)))


def test_events_and_their_records() -> None:
    play("controller", Story().run)
