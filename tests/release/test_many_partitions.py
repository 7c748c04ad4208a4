"""Three broker processes with default timeouts and 3,000 partitions stay responsive.

Run with `-s` to see the figures. docs/performance.md describes them.
"""

from __future__ import annotations

import multiprocessing
import re
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pytest

import minikafka as mk
from bench.cluster_servers import Cluster, MinikafkaNode
from bench.stopwatch import cpu_s
from tests import waiting

pytestmark = pytest.mark.real_time

WRITES = 2_000
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, 0)

TIMED_BROKER = """
import sys, time
from minikafka.cli import main
from minikafka.engine.runtime.tcp import Driver

def timed(driver, run=Driver.run_round):
    began = time.thread_time()
    run(driver)
    if (used := time.thread_time() - began) > 0.005:
        print(f"turn_cpu_s={used:.3f}", file=sys.stderr)

Driver.run_round = timed
main()
"""


class TimedNode(MinikafkaNode):
    """A node that logs the CPU time of its long turns."""

    def command(self) -> list[str]:
        return [sys.executable, "-c", TIMED_BROKER, "broker", "--config", str(self.file)]


def ping(address: str, longest: Any) -> None:
    """Ask a node for its API versions every 10 ms, and keep the longest wait."""
    host, _, port = address.rpartition(":")
    deadline = time.monotonic() + 900
    while time.monotonic() < deadline:
        began = time.monotonic()
        # A node that is down refuses at once, so nobody waits for it.
        with (
            suppress(OSError),
            socket.create_connection((host, int(port))) as sock,
            sock.makefile("rb") as stream,
        ):
            while began < deadline:
                sock.sendall(API_VERSIONS)
                if not stream.read(int.from_bytes(stream.read(4))):
                    break
                longest.value = max(longest.value, time.monotonic() - began)
                time.sleep(0.01)
                began = time.monotonic()
        longest.value = max(longest.value, time.monotonic() - began)
        time.sleep(0.01)


class Figures(NamedTuple):
    wall_s: float
    cpu_s: float
    turn_cpu_s: float
    silence_s: float
    elections: int


class Run:
    """One cluster, and the figures of each step."""

    def __init__(self, cluster: Cluster, admin: mk.Admin, silences: list[Any]) -> None:
        self.cluster = cluster
        self.admin = admin
        self.silences = silences
        self.figures: dict[str, Figures] = {}
        self.running = dict(cluster.nodes)

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        nodes = self.cluster.nodes.values()
        epoch = self.admin.describe_quorum().leader_epoch
        read = [len(node.output()) for node in nodes]
        used = {node.pid: cpu_s(node.pid) for node in self.running.values()}
        for each in self.silences:
            each.value = 0
        began = time.monotonic()
        yield
        wall_s = time.monotonic() - began
        time.sleep(1)  # the other brokers may still be at work
        output = "".join(node.output()[start:] for node, start in zip(nodes, read, strict=True))
        assert " ERROR " not in output
        self.figures[name] = Figures(
            wall_s,
            sum(cpu_s(node.pid) - used.get(node.pid, 0) for node in self.running.values()),
            max(map(float, re.findall(r"turn_cpu_s=([\d.]+)", output)), default=0),
            max(each.value for each in self.silences),
            self.admin.describe_quorum().leader_epoch - epoch,
        )

    def wait_for(self, topics: list[str], is_right: Callable[[Any], bool]) -> None:
        """Wait until every partition of these topics satisfies `is_right`."""

        def holds() -> bool:
            described = self.admin.describe_topics(topics).values()
            return all(is_right(each) for topic in described for each in topic.partitions)

        wait_until(holds)

    def logs(self, node_id: int) -> int:
        """The number of partition directories on a node's disk."""
        names = (each.name for each in self.cluster.nodes[node_id].data.iterdir())
        return sum(re.fullmatch(r"t\d+-\d+", name) is not None for name in names)


wait_until = partial(waiting.wait_until, within_s=120, pause_s=0.5)


def play(run: Run, producer: mk.Producer, count: int) -> None:
    """A third of the partitions are in topics of two, and the others are in one large topic."""
    cluster, admin = run.cluster, run.admin
    sizes = {f"t{number + 1}": 2 for number in range(count // 6)} | {"t0": count * 2 // 3}
    topics = list(sizes)
    partitions = [(topic, index) for topic, size in sizes.items() for index in range(size)]
    written: dict[tuple[str, int], list[bytes]] = {each: [] for each in partitions}

    def write(chosen: list[tuple[str, int]], value: bytes) -> None:
        sent = [producer.send(topic, value, partition=index) for topic, index in chosen]
        producer.flush()
        for each, future in zip(chosen, sent, strict=True):
            assert future.result().offset == len(written[each])
            written[each].append(value)

    def is_whole(partition: Any) -> bool:
        return len(partition.in_sync_replicas) == len(partition.replicas)

    with run.step("create"):
        admin.create_topics([mk.NewTopic(topic, size, 3) for topic, size in sizes.items()])
        wait_until(lambda: all(run.logs(node_id) == count for node_id in cluster.nodes))
    with run.step("write to all"):
        write(partitions, b"first")
    with run.step("write to one"):
        for _ in range(WRITES):
            write(partitions[:1], b"again")
    victim = admin.describe_quorum().leader
    with run.step("kill the controller"):
        run.running.pop(victim).kill()
        run.wait_for(topics, lambda each: each.leader in run.running)
        write(partitions, b"second")
    with run.step("restart it"):
        cluster.start([victim])
        run.running = dict(cluster.nodes)
        run.wait_for(topics, is_whole)
    with run.step("elect preferred leaders"):
        admin.elect_leaders()
        run.wait_for(topics, lambda each: each.leader == each.replicas[0])
    victim = admin.describe_quorum().leader
    with run.step("stop the controller"):
        run.running.pop(victim).stop()
        run.wait_for(topics, lambda each: each.leader in run.running)
    with run.step("start it"):
        cluster.start([victim])
        run.running = dict(cluster.nodes)
        run.wait_for(topics, is_whole)
    drained = admin.describe_quorum().leader
    kept = [node_id for node_id in cluster.nodes if node_id != drained]
    with run.step("drain the controller"):
        admin.reassign_partitions({each: kept[:: (-1) ** each[1]] for each in partitions})
        wait_until(lambda: run.logs(drained) == 0)
        write(partitions, b"third")
    with run.step("read"):
        assert read(cluster.address, written) == written
    with run.step("delete the small topics"):
        admin.delete_topics(topics[:-1])
        wait_until(lambda: all(run.logs(each) == sizes["t0"] for each in kept))
    assert list(admin.list_topics()) == ["t0"]
    with run.step("recreate the large one"):
        admin.delete_topics(["t0"])
        admin.create_topics([mk.NewTopic("t0", sizes["t0"], 3)])
        wait_until(lambda: all(run.logs(each) == sizes["t0"] for each in cluster.nodes))
    assert not any(read_ends(cluster.address, partitions[-sizes["t0"] :]))


def read_ends(address: str, partitions: list[tuple[str, int]]) -> list[int]:
    with mk.Consumer(address) as consumer:
        return list(consumer.end_offsets(partitions).values())


def read(address: str, expected: dict[Any, list[bytes]]) -> dict[Any, list[bytes]]:
    found: dict[Any, list[bytes]] = {each: [] for each in expected}
    missing, deadline = sum(map(len, expected.values())), time.monotonic() + 120
    with mk.Consumer(address, auto_offset_reset="earliest") as consumer:
        consumer.assign(list(expected))
        while missing > 0 and time.monotonic() < deadline:
            for record in consumer.poll(500):
                found[record.topic, record.partition].append(record.value)
                missing -= 1
    return found


def measure(directory: Path, count: int) -> dict[str, Figures]:
    """Pings come from processes of their own, so that the clients' work does not delay them.

    They go to the controller listeners, because a starting node holds back its clients' requests
    until it has joined the cluster. One thread serves both listeners.
    """
    context = multiprocessing.get_context("fork")
    with Cluster(directory, [TimedNode] * 3) as cluster, ExitStack() as stack:
        silences = [context.Value("d", 0.0, lock=False) for _ in cluster.controllers]
        for address, longest in zip(cluster.controllers.values(), silences, strict=True):
            process = context.Process(target=ping, args=(address, longest), daemon=True)
            process.start()
            stack.callback(process.kill)
        run = Run(cluster, stack.enter_context(mk.Admin(cluster.address)), silences)
        with mk.Producer(cluster.address, acks="all", linger_ms=1_000) as producer:
            play(run, producer, count)
    return run.figures


def test_no_broker_stalls(tmp_path: Path) -> None:
    small, large = measure(tmp_path / "small", 300), measure(tmp_path / "large", 3_000)
    print(
        f"\n{'3,000 partitions':24} wall s   CPU s  CPU/300's  turn CPU ms  silence ms  elections"
    )
    for name, each in large.items():
        print(
            f"{name:24} {each.wall_s:6.1f} {each.cpu_s:7.2f} {each.cpu_s / small[name].cpu_s:10.1f}"
            f" {each.turn_cpu_s * 1000:12.0f} {each.silence_s * 1000:11.0f} {each.elections:10}"
        )
    for name, each in (*small.items(), *large.items()):
        assert each.silence_s < 1, name
        assert each.elections == 0 or name in ("kill the controller", "stop the controller"), name
