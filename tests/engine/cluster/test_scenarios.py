"""Node failures as clients and brokers see them: runs tests/scenarios/cluster.txt."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import minikafka as mk
from minikafka.engine.producer.producer import DeliveryFuture
from minikafka.node import MS
from minikafka.trace import Event
from tests.engine.broker.transcripts import play
from tests.engine.replica.test_scenarios import numbers, picture

TOPIC = "t"
NODES = "broker", "controller"


class Story:
    """A cluster for each block that begins with `brokers`."""

    sim: mk.Simulator

    def run(self, commands: list[str]) -> list[str]:
        self.told: list[str] = []
        for command in commands:
            verb, *words = command.split()
            getattr(self, verb.replace("-", "_"))(*words)
        return self.told

    def tell(self, name: str, text: str) -> None:
        self.told.append(f"{(self.sim.now - self.began) // MS:>6} ms  {name}: {text}")

    def hear(self, ident: int, event: Event) -> None:
        what = event.what
        match event.kind:
            case "killed" | "started" | "quorum_truncated" if event.node.startswith(NODES):
                text = event.kind.replace("quorum_truncated", "cuts the end of its metadata log")
            case "quorum_role" if what["role"] == "Leader":
                text = f"controller in epoch {what['epoch']}"
            case "leads" if what["topic"] == TOPIC:
                text = f"leads t-0 in epoch {what['leader_epoch']}"
            case "follows" if what["topic"] == TOPIC and what["leader"] > 0:
                text = f"follows broker {what['leader']} in epoch {what['leader_epoch']}"
            case "isr_changed" if what["topic"] == TOPIC:
                text = f"isr is {numbers(what['isr'])}"
            case "truncate" if what["topic"] == TOPIC:
                text = f"cuts its log at {what['offset']}"
            case _:
                return
        self.tell(event.node, text)

    def host(self, who: str) -> Any:
        """`2`, `dead`, `controller`, `leader` of t-0, or `coordinator` of the group."""
        node = next(host.node for host in self.hosts if host.alive)
        image: Any = node.image
        if who == "controller":
            return next(host for host in self.hosts if host.alive and host.node.is_controller)
        if who == "leader":
            who = str(image.topics[TOPIC].partitions[0].leader)
        elif who == "coordinator":
            who = str(image.topics["__consumer_offsets"].partitions[0].leader)
        elif who == "dead":
            return next(host for host in self.hosts if not host.alive)
        return self.hosts[int(who) - 1]

    # --- the commands ---
    def brokers(self, count: str, *controllers: str) -> None:
        """`brokers 3`, or `brokers 3 controllers 3` for dedicated controllers."""
        self.sim = mk.Simulator(seed=1)
        self.reader: mk.Consumer | None = None
        self.began = 0
        self.hosts = self.sim.cluster(
            brokers=int(count),
            controllers=int(controllers[-1]) if controllers else 0,
            min_insync_replicas=2,
            offsets_topic_num_partitions=1,
        )
        self.sim.admin().create_topics([mk.NewTopic(TOPIC, replication_factor=3)])
        self.producers = {acks: self.sim.producer(acks=acks) for acks in ("all", "1")}
        self.sim.run(1_000)
        self.began = self.sim.now
        assert self.sim.trace is not None
        self.sim.trace.listeners.append(self.hear)
        self.partitions()

    def produce(self, value: str, acks: str = "all") -> None:
        """Send a record, and wait until it is acknowledged."""
        future = self.producers[acks].send(TOPIC, value.encode())
        future.add_callback(self.acknowledged(value))
        self.sim.run_until(future.done)
        self.sim.run(1)

    def acknowledged(self, value: str) -> Callable[[DeliveryFuture], None]:
        return lambda future: self.tell(
            "producer", f"{value} is at offset {future.result().offset}"
        )

    def wait(self, ms: str) -> None:
        self.sim.run(int(ms))

    def kill(self, who: str) -> None:
        for host in self.controllers() if who == "controllers" else [self.host(who)]:
            if host.alive:
                host.kill()

    def start(self, who: str) -> None:
        for host in self.controllers() if who == "controllers" else [self.host(who)]:
            host.restart()

    def controllers(self) -> list[Any]:
        """The dedicated controller nodes."""
        return [host for host in self.hosts if host.name.startswith("controller")]

    def cut_off(self, who: str) -> None:
        host = self.host(who)
        self.tell(host.name, "is cut off from the other brokers")
        for other in self.hosts:
            if other is not host:
                self.sim.cut(host.name, other.name)

    def heal(self) -> None:
        self.sim.heal()

    def create_and_kill(self, name: str) -> None:
        """Create a topic, and kill the controller before the record it wrote is replicated."""
        controller = self.host("controller")
        for other in self.hosts:
            if other is not controller:
                self.sim.cut(controller.name, other.name, both_ways=False)
        end_offset = controller.node.quorum.log.end_offset

        def kill(*_: Any) -> None:
            assert controller.node.quorum.log.end_offset > end_offset
            self.tell(controller.name, f"has written topic {name}, and dies")
            controller.kill()
            self.sim.heal()

        self.sim.call_later(1_000, kill)
        admin = self.sim.admin()
        admin.create_topics([mk.NewTopic(name, replication_factor=3)])
        self.tell("admin", f"topic {name} is created")

    def read(self, count: str) -> None:
        """Let a group read this many records, and commit."""
        if self.reader is None:
            self.reader = self.sim.consumer(
                group_id="g", auto_offset_reset="earliest", enable_auto_commit=False
            )
            self.reader.subscribe([TOPIC])
        values: list[str] = []
        while len(values) < int(count):
            values += [str(record.value, "utf-8") for record in self.reader.poll(timeout_ms=100)]
        self.reader.commit()
        self.tell("reader", f"has read {' '.join(values)}, and committed")

    def committed(self) -> None:
        with self.sim.consumer(group_id="g") as other:
            (found,) = other.committed([(TOPIC, 0)]).values()
        assert found is not None
        self.tell("group", f"goes on at offset {found.offset}")

    def partitions(self) -> None:
        nodes: list[Any] = [host.node for host in self.hosts if host.alive]
        image = max(nodes, key=lambda node: node.metadata_offset).image
        for topic in image.topics.values():
            for index, each in topic.partitions.items():
                self.tell(f"{topic.name}-{index}", f"leader {each.leader}, isr {numbers(each.isr)}")

    def logs(self) -> None:
        """Each record with its leader epoch; | is the high watermark."""
        for host in self.hosts:
            if host.alive and host not in self.controllers():
                log = picture(host.node.replicas.partition(TOPIC, 0))
                self.told.append(f"  {host.name}  {log}")


def test_what_happens_when_nodes_fail() -> None:
    play("cluster", Story().run)
