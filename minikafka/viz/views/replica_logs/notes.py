"""The small print below `Replication` and `Failover`: the settings that matter, and notes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from minikafka.node import MS
from minikafka.record.batch import read_header
from minikafka.simulator.account.sends import Write
from minikafka.viz.kit.labels import NEW_TIMESTAMP, records_text
from minikafka.viz.kit.reassignments import brokers_text
from minikafka.viz.kit.run import left_out, sentence_of, settings_text
from minikafka.viz.kit.shortened_timeouts import KAFKA_MS, is_shortened
from minikafka.viz.views.replica_logs.partition import DEATHS, Replicas
from minikafka.viz.views.replica_logs.scene import Scene

USUAL = {"min.insync.replicas": "1", "unclean.leader.election.enable": "false"}


class SmallPrint:
    def __init__(self, replicas: Replicas, focus: Write, scene: Scene) -> None:
        self.replicas = replicas
        self.run = replicas.run
        self.partition = replicas.partition
        self.focus = focus
        self.scene = scene
        configs = replicas.configs
        self.config = next((configs[name] for name in configs if name in scene["logs"]), None)
        has_died = any(fault[1] in (*DEATHS, "erased") for fault in scene["faults"])
        self.is_fast = has_died and self._of_broker("fast.failover.enable")

    def settings(self) -> str:
        writes = [self.focus]
        if self.focus.producer in self.run.account.outside:  # its node may have several producers
            writes = [each for each in self.replicas.writes if each.producer == self.focus.producer]
        acks = {"all" if each.acks == -1 else str(each.acks) for each in writes}
        settings: dict[str, object] = {"acks": " or ".join(sorted(acks))}
        if self.replicas.having("twice") or self.replicas.having("recognised"):
            header = read_header(self.focus.data)
            settings["enable.idempotence"] = header.producer_id >= 0
        for name, usual in USUAL.items():
            value = self.of_topic(name) or usual
            if str(value).lower() != usual:
                settings[name] = value
        if self.is_fast:
            settings["fast.failover.enable"] = True
        if self.scene["faults"]:
            for name in self._awaited_timeouts():
                if (timeout_ms := self._of_broker(name)) is not None:
                    settings[name] = timeout_ms
            settings.update(self._shortened_timeouts())
        return f"{self.partition.name}, {settings_text(settings)}"

    def notes(self) -> Iterator[str]:
        scene = self.scene
        yield from sorted(self.replicas.notes)
        yield left_out(
            partition=len(self.run.partitions) - 1,
            replica=len(self.partition.logs.keys() - scene["logs"].keys()),
            producer=0 if scene["is_long"] else scene["producers"] - 1,
        )
        if len(self.run.partitions) > 1 and not self.run.is_whole:
            yield "Choose with topic= and partition=."
        yield from self._added_brokers()
        if self.focus.transaction:
            yield "A read_committed consumer also waits for the end of the transaction."
        if scene.get("has_outside") and any(each.outcome is None for each in self.replicas.writes):
            yield NEW_TIMESTAMP
        unsent = sum(write.count for write in self.replicas.unsent)
        if unsent:
            yield f"{records_text(unsent)} never left the producer."

    def _added_brokers(self) -> Iterator[str]:
        names = self.replicas.servers
        moments = self.run.history.added
        if added := [name for name in moments if name in names and moments[name] in self.run.span]:
            is_one = len(added) == 1
            words = f"{brokers_text(added)} {'was' if is_one else 'were'} added to the cluster"
            if self.partition.logs.keys().isdisjoint(added) and not self.replicas.moves:
                words += f", but {'has' if is_one else 'have'} no replica of this partition"
            yield sentence_of(words)

    def timeouts_us(self) -> dict[str, int]:
        """How long a broker may be silent ("session"), and a follower may be behind ("lag")."""
        names = {"session": "broker.session.timeout.ms", "lag": "replica.lag.time.max.ms"}
        return {key: (self._of_broker(name) or 0) * MS for key, name in names.items()}

    def _awaited_timeouts(self) -> Iterator[str]:
        """The names of the timeouts after which a broker may have left the ISR."""
        if self.is_fast or not self.replicas.changes(self.partition.isr):
            return
        if not self.replicas.changes(self.partition.leader):
            yield "replica.lag.time.max.ms"
        yield "broker.session.timeout.ms"

    def _shortened_timeouts(self) -> Iterator[tuple[str, int]]:
        of_producer = {}
        for call in self.run.account.calls_of("configure"):
            if call.node == self.focus.producer:
                of_producer = call.what
        for name in KAFKA_MS:
            timeout_ms = of_producer.get(name.replace(".", "_")) or self._of_broker(name)
            if is_shortened(name, timeout_ms):
                yield name, timeout_ms

    def of_topic(self, name: str) -> Any:
        """A setting's value for the drawn topic: its own, else the cluster's, else the broker's."""
        values = {}
        for _, event in self.run.events_so_far("config_changed"):
            what = event.what
            if what["config"] == name:
                values[what["resource"]] = what["value"]
        return values.get(self.partition.topic) or values.get("") or self._of_broker(name)

    def _of_broker(self, name: str) -> Any:
        """A setting's value in the broker's config, or None if it is missing or unknown."""
        return getattr(self.config, name.replace(".", "_"), None)
