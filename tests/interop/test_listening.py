"""Unmodified clients, each in a process of its own, go through the faults of a simulated cluster.

Each of them must be exactly one node, although many have the same client.id and all of them come
back to the bootstrap port. `minikafka/simulator/listening/names.py` decides that.
"""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from threading import Thread

import pytest
from confluent_kafka import Producer

import minikafka as mk
from bench.servers import Unavailable, java
from minikafka import tiny

from . import test_tiny
from .calls import HERE, built_in_go, installed_for_node, needs
from .clients import Kcat
from .lines import librdkafka_timeouts

PATIENCE_MS = 120_000
TOOLS = "org.apache.kafka.tools"
NAMES = {
    "confluent_kafka": "rdkafka",
    "kcat": "rdkafka",
    "kafka_python": "kafka-python-producer-1",
    "aiokafka": "aiokafka-producer-1",
    "java": "console-producer",
    "franz_go": "kgo",
    "kafkajs": "kafkajs",
}
"""Each client, and the client.id that its producer has by default."""


def command(client: str, role: str, address: str, topic: str, timeout_ms: int) -> list[str]:
    """A program that behaves like those of lines.py."""
    arguments = [role, address, topic, *([str(timeout_ms)] if timeout_ms else [])]
    match client:
        case "kcat":
            needs("kcat")
            settings = [f"-X{key}={ms}" for key, ms in librdkafka_timeouts(timeout_ms).items()]
            member = ["-u", "-Xauto.offset.reset=earliest", "-G", topic]
            mode = ["-P", "-t"] if role == "produce" else member
            return ["kcat", "-qE", "-b", address, *settings, *mode, topic]
        case "java":
            tool = [f"{TOOLS}.consumer.ConsoleConsumer", "--group", topic, "--from-beginning"]
            if role == "produce":  # unlike the library, the tool gives up after three retries
                tool = [f"{TOOLS}.ConsoleProducer", "--message-send-max-retries=1000000"]
            tool += [f"--command-property=request.timeout.ms={timeout_ms}"] if timeout_ms else []
            place = "--bootstrap-server", address, "--topic", topic
            try:
                return java(*tool, *place, options=["-Xmx128m", "-XX:TieredStopAtLevel=1"])
            except Unavailable as error:
                pytest.skip(str(error))
        case "franz_go":
            needs("go")
            return [str(built_in_go()), *arguments]
        case "kafkajs":
            needs("node", "npm")
            modules = f"NODE_PATH={installed_for_node()}"
            return ["env", modules, "node", str(HERE / "node/lines.js"), *arguments]
    return [sys.executable, str(HERE / "lines.py"), client, *arguments]


class Stage:
    """Programs at a listening simulator. Its producers get new lines while a test waits."""

    def __init__(self, sim: mk.Simulator, client: str, stack: ExitStack) -> None:
        self.sim, self.client, self.stack = sim, client, stack
        self.kafka = stack.enter_context(sim.listen())
        self.producers: list[subprocess.Popen[bytes]] = []
        self.sent: list[str] = []

    def start(self, role: str, topic: str, timeout_ms: int = 0) -> set[str]:
        """Start a program. The result grows by the lines that it prints."""
        words = command(self.client, role, self.kafka.bootstrap_servers, topic, timeout_ms)
        process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        printed: set[str] = set()
        lines = (line.decode().strip() for line in process.stdout)
        reader = Thread(target=printed.update, args=[lines])
        reader.start()
        self.stack.enter_context(process)
        self.stack.callback(reader.join)
        self.stack.callback(process.kill)
        self.producers += [process] if role == "produce" else []
        return printed

    def until(self, done: Callable[[], bool]) -> None:
        deadline = self.sim.now + 1_000 * PATIENCE_MS
        while not self.sim.run_until(done, 50):
            assert self.sim.now < deadline, self.kafka.clients
            self.sent.append(f"{len(self.sent):0100}")  # kcat reads 1,024 bytes at a time
            for producer in self.producers:
                producer.stdin.write(f"{self.sent[-1]}\n".encode())

    def until_read(self, read: set[str]) -> None:
        """Wait until a consumer has printed a line that has not been sent yet."""
        following = len(self.sent)
        self.until(lambda: not read.isdisjoint(self.sent[following:]))

    def run(self, ms: int) -> None:
        end = self.sim.now + 1_000 * ms
        self.until(lambda: self.sim.now >= end)


@contextmanager
def staged(sim: mk.Simulator, client: str) -> Iterator[Stage]:
    with ExitStack() as stack:
        yield Stage(sim, client, stack)


@pytest.mark.sample(where=lambda client: client in ("confluent_kafka", "java"), every=2)
@pytest.mark.parametrize("client", NAMES)
def test_a_client_produces_and_consumes_in_a_group_through_a_failover(client: str) -> None:
    sim = mk.Simulator(seed=7)
    leader, coordinator, *_ = sim.cluster(brokers=3, controllers=1)
    topics = {"orders": [1, 2, 3], "__consumer_offsets": [2, 1, 3]}
    admin = sim.admin()
    admin.create_topics([mk.NewTopic(name, replicas=[ids]) for name, ids in topics.items()])
    with staged(sim, client) as stage:
        stage.start("produce", "orders")
        read = stage.start("consume", "orders")
        stage.until_read(read)
        leader.kill()
        coordinator.kill()
        stage.until_read(read)
        (producer,) = stage.producers
        producer.stdin.close()
        assert producer.wait(PATIENCE_MS / 1_000) == 0
        assert sim.run_until(lambda: read >= set(stage.sent), PATIENCE_MS), set(stage.sent) - read

        def has_committed() -> bool:
            offsets = admin.list_consumer_group_offsets("orders").values()
            return sum(each.offset for each in offsets) >= len(stage.sent)

        assert sim.run_until(has_committed, PATIENCE_MS)
        assert len(stage.kafka.clients) == 2 and NAMES[client] in stage.kafka.clients


def with_topics(brokers: int, *topics: str) -> mk.Simulator:
    """A cluster, or one stand-alone broker. Each broker has a replica of each topic."""
    sim = mk.Simulator(seed=7)
    hosts = sim.cluster(brokers=brokers) if brokers > 1 else [sim.broker()]
    replicas = [[host.node_id for host in hosts]]
    sim.admin().create_topics([mk.NewTopic(topic, replicas=replicas) for topic in topics])
    return sim


def restart_all(sim: mk.Simulator, after_ms: int) -> None:
    for broker in sim.broker_hosts():
        broker.kill()
    sim.run(after_ms)
    for broker in sim.broker_hosts():
        broker.restart()


@pytest.mark.release
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("client", NAMES)
def test_two_copies_of_a_producer_keep_their_nodes(client: str, brokers: int) -> None:
    sim = with_topics(brokers, "first", "second")
    reader = sim.consumer()
    timeout_ms = 0 if client == "aiokafka" else 2_000  # its `send` would raise an error

    def end_of(topic: str) -> int:
        return reader.end_offsets([(topic, 0)])[topic, 0]

    def until_written(*topics: str) -> None:
        ends = {topic: end_of(topic) for topic in topics}
        stage.until(lambda: all(end_of(topic) > end for topic, end in ends.items()))

    with staged(sim, client) as stage:
        stage.start("produce", "first", timeout_ms)
        until_written("first")
        restart_all(sim, 0)
        if client in ("aiokafka", "kafka_python"):  # they exit if they start during the outage
            until_written("first")
        stage.start("produce", "second", timeout_ms)
        until_written("first", "second")
        restart_all(sim, 2_500)
        until_written("first", "second")
        for broker in sim.broker_hosts():
            sim.cut(f"{NAMES[client]}#1", broker.name)
        stage.run(500)
        end = end_of("first")
        stage.run(5_000)
        until_written("second")
        assert end_of("first") == end
        sim.heal()
        until_written("first")
        assert stage.kafka.clients == [NAMES[client], f"{NAMES[client]}#2"]


def test_a_program_that_is_started_again_keeps_its_node() -> None:
    with staged(with_topics(1, "orders"), "kcat") as stage:
        for _ in range(3):
            Kcat(stage.kafka.bootstrap_servers).run("-P", "-t", "orders", stdin=b"tea\n")
            stage.sim.run(100)
        assert stage.kafka.clients == ["rdkafka"]


@pytest.mark.sample(where=lambda brokers: brokers == 1)
@pytest.mark.parametrize("brokers", [1, 3])
def test_idempotent_producers_in_one_process_are_cut_together(brokers: int) -> None:
    sim = with_topics(brokers, "orders")
    delivered: list[object] = []

    def send(*producers: Producer) -> None:
        for each in producers:
            each.produce("orders", b"tea", on_delivery=lambda error, _: delivered.append(error))
        assert not any(each.flush(PATIENCE_MS / 1_000) for each in producers)

    with sim.listen() as kafka, ExitStack() as stack:
        configs = {"bootstrap.servers": kafka.bootstrap_servers, "enable.idempotence": True}
        first = stack.enter_context(Producer(configs))
        send(first)
        others = [stack.enter_context(Producer(configs)) for _ in range(2)]
        for after_ms in 0, 500:
            send(first, *others)
            restart_all(sim, after_ms)
        send(first, *others)
        for broker in sim.broker_hosts():
            sim.cut("rdkafka", broker.name)
        for each in first, *others:
            each.produce("orders", b"held")
            assert each.flush(0.5) == 1
        sim.heal()
        send(first, *others)
        assert not any(delivered)
        assert kafka.clients == ["rdkafka"]
    assert [row["fate"] for row in sim.records()] == ["stored"] * 16


@pytest.mark.sample(where=lambda brokers, client: brokers == 3 and client != test_tiny.with_tiny)
@pytest.mark.parametrize("client", [*test_tiny.CLIENTS, test_tiny.with_tiny])
@pytest.mark.parametrize("brokers", [1, 3])
def test_the_tiny_kafka_listens(brokers: int, client: Callable, request: pytest.FixtureRequest):
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, brokers)
    with sim.listen() as kafka:
        test_tiny.resumes(client, kafka.bootstrap_servers, "orders", request)
