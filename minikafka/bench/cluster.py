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
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from minikafka.admin import Admin, NewTopic
from minikafka.bench import broker
from minikafka.bench.apart import apart
from minikafka.bench.broker import APACHE, OURS, Figures, Plan, take_turns
from minikafka.bench.cluster_servers import Cluster, fast_apache_node
from minikafka.bench.load import CHUNK, LARGE_BATCHES, PRODUCER, Client, copies, latencies
from minikafka.bench.watch import Watch

PARTITIONS = 3
MEASURES = {
    "burst_100": "burst, 100 B records, MB/s",
    "burst_100_cpu_ms": "the same, CPU ms/MB",
    "burst_1024": "burst, 1 KB records, MB/s",
    "burst_1024_cpu_ms": "the same, CPU ms/MB",
    "disk_1024": "to disk, 1 KB records, MB/s",
    "disk_1024_cpu_ms": "the same, CPU ms/MB",
    "ack_p50_ms": "acks=all at 1,000/s, p50, ms",
    "ack_p99_ms": "acks=all at 1,000/s, p99, ms",
    "rss_idle_mb": "memory when idle, MB",
    "rss_loaded_mb": "memory after the load, MB",
    "write": "sequential write with fsync, MB/s",
}


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Returns results like those of `broker.run`. Raises Unavailable without Java or Maven."""
    with tempfile.TemporaryDirectory(prefix="minikafka-bench-") as place, ExitStack() as stack:
        clusters = {OURS: Cluster(Path(place, OURS))}
        if plan.beside_apache:
            clusters[APACHE] = Cluster(Path(place, APACHE), [fast_apache_node] * 3)
        for cluster in clusters.values():
            stack.enter_context(cluster)
        once = {name: {"rss_idle_mb": rss_mb(cluster)} for name, cluster in clusters.items()}
        rounds = take_turns(plan, clusters, one_round, Path(place), advance)
        for name, cluster in clusters.items():
            once[name]["rss_loaded_mb"] = rss_mb(cluster)
    return broker.summary(plan, rounds, once, MEASURES)


def report(results: dict[str, Any]) -> str:
    """The results as a table: the best round, with the median in parentheses."""
    return broker.report(results, MEASURES)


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
        figures |= apart(acknowledgements, cluster.address, topic)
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


def acknowledgements(address: str, topic: str) -> Figures:
    """The acknowledgement latency of individual records."""
    times = latencies(address, topic)
    return {"ack_p50_ms": times[len(times) // 2], "ack_p99_ms": times[len(times) * 99 // 100]}
