"""Compares our broker with Apache Kafka and with the bare disk, in one run.

    round 0   minikafka  Apache Kafka  disk     discarded: a JVM is slow while it is cold
    round 1   Apache Kafka  minikafka  disk     each round changes the order
    round 2   minikafka  Apache Kafka  disk
    …

Results vary more from day to day than between the two brokers: other work, the page cache
and the disk change them by up to half. Results are therefore never compared across runs. Both
brokers stay up and take turns, and the report gives the ratios of their best rounds and of their
medians. Comparing Apache Kafka with itself gives ratios from 0.88 to 1.12 for the best of six
rounds, so trust a smaller difference only if it repeats.

Each round uses a new topic and deletes it afterwards. The topic is created and its metadata is
fetched before timing starts, because Apache Kafka needs a second to create one. The load runs in a
third process (`load.py`).
"""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import asdict, dataclass, field
from pathlib import Path
from statistics import median
from typing import Any

from bench.child_process import apart
from bench.servers import FAST, ApacheKafka, Minikafka, Server, Tiny
from bench.turns import in_turn
from minikafka.testing.security import Security

OURS, APACHE, DISK = "minikafka", "apache", "disk"
Figures = dict[str, float]
SMALLER_IS_BETTER = ("_ms", "_us", "_mb")

MEASURES = {
    "produce_100": "produce, 100 B records, MB/s",
    "produce_1024": "produce, 1 KB records, MB/s",
    "consume_100": "consume, 100 B records, MB/s",
    "consume_1024": "consume, 1 KB records, MB/s",
    "single_pipelined": "single-record requests/s, pipelined",
    "single_5": "single-record requests/s, 5 in flight",
    "single_1": "single-record requests/s, 1 in flight",
    "ack_p50_ms": "acks=all at 1,000/s, p50, ms",
    "ack_p99_ms": "acks=all at 1,000/s, p99, ms",
    "ready_ms": "start to first response, ms",
    "ready_again_ms": "restart after the load, ms",
    "rss_idle_mb": "memory when idle, MB",
    "rss_loaded_mb": "memory after the load, MB",
    "write": "sequential write with fsync, MB/s",
}


@dataclass(frozen=True, slots=True)
class Plan:
    """How much to measure. Each round sends `size_bytes` of values per record length."""

    rounds: int = 6
    size_bytes: int = 200_000_000
    beside_apache: bool = True
    tls: bool = field(default=False, kw_only=True)
    tiny: bool = field(default=False, kw_only=True)
    """Put the tiny broker in our place, and the engine in Apache Kafka's."""

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return (self.rounds + 1) * (2 if self.beside_apache else 1)


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Run the benchmark. Returns all rounds, with the best values, medians and ratios.

    `advance` is called after each step. Raises Unavailable if the plan includes Apache Kafka and
    Java or Maven is missing.
    """
    with tempfile.TemporaryDirectory(prefix="minikafka-bench-") as place, ExitStack() as stack:
        directory = Path(place)
        servers: dict[str, Server] = {OURS: Minikafka(directory / OURS)}
        if plan.tiny:
            servers = {OURS: Tiny(directory / "tiny"), APACHE: servers[OURS]}
        elif plan.beside_apache:
            servers[APACHE] = ApacheKafka(directory / APACHE, jvm=FAST)
        security = Security(None, plan.tls, place)
        addresses = {}
        for server in servers.values():
            addresses[server] = server.add_listener("SSL") if plan.tls else server.address
            if plan.tls:
                configs = security.broker_configs() | {"ssl_client_auth": "none"}
                server.configs |= {key.replace("_", "."): text for key, text in configs.items()}
            stack.enter_context(server)

        def measure(server: Server, topic: str, size_bytes: int) -> Figures:
            configs = security.client_configs(None, "confluent-kafka", "")
            return one_round(server, topic, size_bytes, addresses[server], configs)

        once = {name: {"ready_ms": 1000 * s.ready_s} for name, s in servers.items()}
        for name, server in servers.items():
            once[name]["rss_idle_mb"] = server.rss_bytes() / 1e6
        rounds = take_turns(plan, servers, measure, directory, advance)
        for name, server in servers.items():
            once[name]["rss_loaded_mb"] = server.rss_bytes() / 1e6
            server.stop()
            server.start()
            once[name]["ready_again_ms"] = 1000 * server.ready_s
    return summary(plan, rounds, once)


def take_turns[T](
    plan: Plan,
    servers: Mapping[str, T],
    one_round: Callable[[T, str, int], Figures],
    directory: Path,
    advance: Callable[[], object],
) -> dict[str, list[Figures]]:
    """Measure the servers and the disk of `directory` in turn. The first round is discarded.

    `one_round` is called with a server, a name for the topics it creates, and `plan.size_bytes`.
    """
    rounds: dict[str, list[Figures]] = {OURS: [], APACHE: [], DISK: []}
    for number, name in in_turn(plan.rounds + 1, servers):
        rounds[name].append(one_round(servers[name], f"round-{number}", plan.size_bytes))
        advance()
        if all(len(rounds[each]) > number for each in servers):  # the round is over
            rounds[DISK].append({"write": disk_write(directory, plan.size_bytes)})
    return {name: figures[1:] for name, figures in rounds.items()}


def one_round(
    server: Server, topic: str, size_bytes: int, address: str = "", security: Mapping[str, str] = {}
) -> Figures:
    """Run the load once against one server, by default on its first listener."""
    from confluent_kafka.admin import AdminClient
    from confluent_kafka.cimpl import NewTopic

    from bench import load

    admin = AdminClient({"bootstrap.servers": server.address, "log_level": 0})
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result()
    figures = apart(load.measure, address or server.address, topic, size_bytes, security)
    if not isinstance(server, Tiny):  # it cannot delete anything
        admin.delete_topics([topic])[topic].result()
    return figures


def disk_write(directory: Path, size_bytes: int) -> float:
    """Throughput in MB/s for writing one file in 1 MB chunks, with one final flush."""
    piece = os.urandom(1_000_000)
    path = directory / "disk"
    started = time.perf_counter()
    with path.open("wb", buffering=0) as file:
        for _ in range(max(1, size_bytes // len(piece))):
            file.write(piece)
        os.fsync(file.fileno())
    taken = time.perf_counter() - started
    written = path.stat().st_size
    path.unlink()
    return written / taken / 1e6


def summary(
    plan: Any,
    rounds: dict[str, list[Figures]],
    once: dict[str, Figures],
    measures: Mapping[str, str] = MEASURES,
) -> dict[str, Any]:
    """The best and median value of each metric, and their ratios to Apache Kafka's."""
    figures: dict[str, dict[str, Any]] = {name: {} for name, kept in rounds.items() if kept}
    for name in figures:
        for measure in measures:
            values = [figure[measure] for figure in rounds[name] if measure in figure]
            if measure in once.get(name, {}):
                values = [once[name][measure]]
            if values:
                figures[name][measure] = of_rounds(measure, values)
    ratios = {
        measure: ratios_of(measure, ours, theirs)
        for measure, ours in figures[OURS].items()
        if (theirs := figures.get(APACHE, {}).get(measure))
    }
    return {
        "plan": asdict(plan),
        "machine": machine(),
        "jvm": FAST,
        "figures": figures,
        "times_better": ratios,
    }


def of_rounds(measure: str, values: list[float]) -> dict[str, Any]:
    best = min(values) if measure.endswith(SMALLER_IS_BETTER) else max(values)
    return {"best": best, "median": median(values), "rounds": values}


def ratios_of(measure: str, ours: Figures, theirs: Figures) -> Figures:
    """Ratios that are above 1 if our value is better, whether it is a rate, a time or a size."""
    if measure.endswith(SMALLER_IS_BETTER):
        ours, theirs = theirs, ours
    return {kind: ours[kind] / theirs[kind] for kind in ("best", "median")}


def machine() -> dict[str, Any]:
    return {"cpus": os.cpu_count(), "load": os.getloadavg()[0]}


def machine_text(results: dict[str, Any]) -> str:
    return "{cpus} CPUs, load {load:.1f} at the end".format(**results["machine"])


def report(results: dict[str, Any], measures: Mapping[str, str] = MEASURES) -> str:
    """The results as a table: the best round, with the median in parentheses."""
    figures, ratios = results["figures"], results["times_better"]
    is_tiny = results["plan"].get("tiny")
    ours, other = ("tiny", "the engine") if is_tiny else ("minikafka", "Apache Kafka")
    lines = [f"{'best (median)':40}{ours:>20}{other:>20}{'times better':>20}"]
    for measure, title in measures.items():
        if measure in figures[OURS]:
            theirs = figures.get(APACHE, {}).get(measure)
            cells = [figures[OURS][measure], theirs, ratios.get(measure)]
            lines.append(f"{title:40}" + "".join(f"{cell(entry):>20}" for entry in cells))
    if DISK in figures:
        lines.append(f"{'bare disk: ' + MEASURES['write']:40}{cell(figures[DISK]['write']):>20}")
    lines.append(machine_text(results))
    if APACHE in figures and not is_tiny:
        options = " ".join(results["jvm"])
        lines.append(f"Apache Kafka runs with its start script's options: java {options}")
    return "\n".join(lines)


def cell(entry: dict[str, float] | None) -> str:
    """`best (median)`, with three significant digits."""
    if entry is None:
        return "-"
    best, middle = short(entry["best"]), short(entry["median"])
    return best if best == middle else f"{best} ({middle})"


def short(value: float) -> str:
    """`0.071`, `1.25`, `38.2`, `272`, `16,400`."""
    if value >= 100:
        return f"{value:,.0f}"
    return f"{value:.3g}"
