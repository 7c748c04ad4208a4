"""Compares the cost of `acks=all` in three-broker clusters of minikafka and Apache Kafka.

      client ──► leader ──► file          a record is acknowledged when the followers have it
                   ├──► follower ──► file
                   └──► follower ──► file

Both clusters run with Kafka's defaults, on the same machine and disk, and the topic's three
partitions have three leaders. There are two kinds of load:

    burst     the data fits in the page cache, so the brokers and the client are the bottleneck
    disk      timing continues until all three copies are flushed, so the disk is the bottleneck

The report shows the throughput, and the CPU time per MB that the client sent. CPU time and memory
are totals for the three brokers. Rounds, order and ratios work as in `broker.py`.

Latency is measured first, after a warm-up, with single records at a steady rate. A cluster
*sustains* that rate if, in every round, the median record is acknowledged before the next one is
due. Otherwise its latency is mostly time in a queue, so the report says so and gives no ratio.
"""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from typing import Any

from bench import broker
from bench.broker import APACHE, OURS, Figures, take_turns
from bench.child_process import apart
from bench.cluster_servers import Cluster, fast_apache_node
from bench.load import (
    CHUNK,
    LARGE_BATCHES,
    PRODUCER,
    SINGLE_RECORDS,
    Client,
    copies,
    latencies,
)
from bench.stopwatch import Watch
from bench.turns import in_turn
from minikafka.engine.admin import Admin, NewTopic

PARTITIONS = 3
LATENCY_TOPIC = "latency"
MEASURES = {
    "burst_100": "burst, 100 B records, MB/s",
    "burst_100_cpu_ms": "the same, CPU ms/MB",
    "burst_1024": "burst, 1 KB records, MB/s",
    "burst_1024_cpu_ms": "the same, CPU ms/MB",
    "disk_1024": "to disk, 1 KB records, MB/s",
    "disk_1024_cpu_ms": "the same, CPU ms/MB",
    "ack_p50_ms": "acks=all, p50, ms",
    "ack_p99_ms": "acks=all, p99, ms",
    "rss_idle_mb": "memory when idle, MB",
    "rss_loaded_mb": "memory after the load, MB",
    "write": "sequential write with fsync, MB/s",
}


@dataclass(frozen=True, slots=True)
class Plan(broker.Plan):
    """Adds the latency test: its rate, and the length of each cluster's warm-up and rounds."""

    rate_per_s: int = 200
    warm_up_s: float = 25
    round_s: float = 5
    only_latency: bool = False

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return (self.rounds + 1) * (1 + self.beside_apache) * (1 if self.only_latency else 2)


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Returns results like those of `broker.run`. Raises Unavailable without Java or Maven."""
    with tempfile.TemporaryDirectory(prefix="minikafka-bench-") as place, ExitStack() as stack:
        clusters = {OURS: Cluster(Path(place, OURS))}
        if plan.beside_apache:
            clusters[APACHE] = Cluster(Path(place, APACHE), [fast_apache_node] * 3)
        for cluster in clusters.values():
            stack.enter_context(cluster)
        once = {name: {"rss_idle_mb": rss_mb(cluster)} for name, cluster in clusters.items()}
        rounds = latency_rounds(plan, clusters, advance)
        behind = [
            name
            for name in clusters
            if any(each["ack_p50_ms"] > 1000 / plan.rate_per_s for each in rounds[name])
        ]
        if not plan.only_latency:
            for name, more in take_turns(plan, clusters, one_round, Path(place), advance).items():
                rounds[name] = [*rounds.get(name, ()), *more]
            for name, cluster in clusters.items():
                once[name]["rss_loaded_mb"] = rss_mb(cluster)
    results = broker.summary(plan, rounds, once, MEASURES)
    for measure in ("ack_p50_ms", "ack_p99_ms") if behind else ():
        results["times_better"].pop(measure, None)
    return results | {"not_sustained": behind}


def latency_rounds(
    plan: Plan, clusters: dict[str, Cluster], advance: Callable[[], object]
) -> dict[str, list[Figures]]:
    """Warm up each cluster, and then measure them in turn."""
    rounds: dict[str, list[Figures]] = {name: [] for name in clusters}
    for cluster in clusters.values():
        with Admin(cluster.address) as admin:
            admin.create_topics([NewTopic(LATENCY_TOPIC, 1, 3)])
        apart(warm_up, cluster.address, plan.warm_up_s)
        advance()
    for _, name in in_turn(plan.rounds, clusters):
        address = clusters[name].address
        rounds[name].append(apart(acknowledgements, address, plan.rate_per_s, plan.round_s))
        advance()
    return rounds


def report(results: dict[str, Any]) -> str:
    """The results as a table: the best round, with the median in parentheses."""
    rate = f"{results['plan']['rate_per_s']:,} records/s"
    names = {OURS: "minikafka", APACHE: "Apache Kafka"}
    notes = [
        f"{names[name]} did not sustain {rate}: its latency is time in a queue; lower --rate"
        for name in results["not_sustained"]
    ] or [f"latency at {rate}, which every cluster sustained"]
    return "\n".join([broker.report(results, MEASURES), *notes])


def rss_mb(cluster: Cluster) -> float:
    """The total resident memory of all nodes."""
    return sum(node.rss_bytes() for node in cluster.nodes.values()) / 1e6


def one_round(cluster: Cluster, prefix: str, size_bytes: int) -> Figures:
    """Take all measurements on one cluster, each with its own topic."""
    pids = [node.pid for node in cluster.nodes.values()]
    directories = [str(node.data) for node in cluster.nodes.values()]
    figures: Figures = {}
    with Admin(cluster.address) as admin:
        for measure, length, places in (
            ("burst_100", 100, []),
            ("burst_1024", 1024, []),
            ("disk_1024", 1024, directories),
        ):
            topic = f"{prefix}-{measure}"
            admin.create_topics([NewTopic(topic, PARTITIONS, 3)])
            done = apart(produce, cluster.address, topic, length, size_bytes, pids, places)
            figures |= {measure: done["mb_s"], f"{measure}_cpu_ms": done["cpu_ms_mb"]}
            for place in directories:
                flush(place, topic)  # otherwise these writes would slow down the next load
        admin.delete_topics(
            [f"{prefix}-{name}" for name in ("burst_100", "burst_1024", "disk_1024")]
        )
    return figures


# --- the load, in a separate process -----------------------------------------------------------
def produce(
    address: str, topic: str, length: int, size_bytes: int, pids: list[int], places: list[str]
) -> Figures:
    """Payload MB/s from the first record to the last acknowledgement, and CPU ms per MB.

    If `places` lists the brokers' directories, timing continues until all data is on disk.
    """
    client, value = Client(PRODUCER, address, topic, LARGE_BATCHES), b"x" * length
    partitions, chunk, chunk_count = (
        range(PARTITIONS),
        copies(value, CHUNK),
        size_bytes // length // CHUNK,
    )
    for partition in partitions:  # warm-up: find the leaders and connect
        client.enqueue(chunk, 1, partition)
    client.flush()
    with Watch(*pids) as watch:
        for number in range(chunk_count):
            client.enqueue(chunk, CHUNK, number % PARTITIONS)
        client.flush()
        for place in places:
            flush(place, topic)
    arrived = sum(client.end_offset(partition) for partition in partitions)
    client.close()
    if arrived != chunk_count * CHUNK + PARTITIONS:
        raise RuntimeError(f"{chunk_count * CHUNK + PARTITIONS} records sent, {arrived} arrived")
    megabytes = chunk_count * CHUNK * length / 1e6
    return {"mb_s": megabytes / watch.wall_s, "cpu_ms_mb": 1000 * watch.cpu_s / megabytes}


def flush(directory: str, topic: str) -> None:
    """Flush one broker's log files for a topic to disk."""
    for path in Path(directory).glob(f"{topic}-*/*.log"):
        with path.open("rb") as file:
            os.fsync(file.fileno())


def warm_up(address: str, seconds: float) -> None:
    """Send single records as fast as they are acknowledged, so that a JVM compiles its hot code."""
    client, value = Client(PRODUCER, address, LATENCY_TOPIC, SINGLE_RECORDS), b"x" * 100
    chunk = copies(value, 100)
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        client.enqueue(chunk, len(chunk), 0)
        client.flush()
    client.close()


def acknowledgements(address: str, rate_per_s: int, seconds: float) -> Figures:
    """The acknowledgement latency of individual records."""
    times = latencies(address, LATENCY_TOPIC, rate_per_s, ceil(rate_per_s * seconds))
    return {"ack_p50_ms": times[len(times) // 2], "ack_p99_ms": times[len(times) * 99 // 100]}
