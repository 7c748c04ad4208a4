"""Compares our Connect worker with Apache Kafka's, in one run.

Both workers use minikafka brokers, and get the same connectors through their REST API. A worker
first copies one line from a file. Then it mirrors a topic from a second broker in each round, with
MirrorSourceConnector, which is the part of MirrorMaker 2 that copies records.

Apache Kafka has no database connectors, so only our worker copies a small and a large table.

The brokers have `group.initial.rebalance.delay.ms=0`; the default adds 3 s to either start.
Apache's worker has its start script's JVM options and `plugin.discovery=service_load`, which starts
faster than its default. The mirror's `batch.size` is 128 KiB. One round is discarded.
"""

from __future__ import annotations

import json
import sqlite3
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from bench import broker, servers
from bench.broker import APACHE, OURS, Figures
from bench.servers import Minikafka, Server
from bench.stopwatch import Watch, cpu_s
from bench.turns import in_turn
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.producer import Producer
from minikafka.engine.properties import properties_text

MEASURES = {
    "first_ms": "from start to the first record, ms",
    "first_cpu_ms": "the same, worker's CPU ms",
    "first_mb": "memory then, MB",
    "mirror": "mirrored records per s",
    "mirror_cpu_us": "worker's CPU µs for each",
    "mirror_mb": "peak memory after mirroring, MB",
    "table_mb": "peak memory, copying a table, MB",
    "large_table_mb": "the same at ten times the rows, MB",
}
JVM = ("-Xms256M", "-Xmx2G", *(each for each in servers.FAST if not each.startswith("-Xm")))
"""As in Kafka's start script for workers (connect-distributed.sh)."""
CONNECT = "org.apache.kafka.connect"
BYTES = f"{CONNECT}.converters.ByteArrayConverter"


@dataclass(frozen=True, slots=True)
class Plan:
    """Each round mirrors `records` of 100 bytes. The first `warm_rounds` are discarded."""

    rounds: int = 3
    beside_apache: bool = True
    records: int = 200_000
    rows: int = 10_000
    warm_rounds: int = 1

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return (self.warm_rounds + self.rounds) * (1 + self.beside_apache) + 2


class Worker(Server):
    """Our worker. It names its group and its topics after its directory."""

    name = "minikafka's worker"

    def __init__(self, directory: Path, bootstrap_servers: str) -> None:
        super().__init__(directory, bootstrap_servers=bootstrap_servers, group_id=directory.name)
        for kind in "config", "offset", "status":
            self.configs[f"{kind}.storage.topic"] = f"{directory.name}-{kind}"
            self.configs[f"{kind}.storage.replication.factor"] = "1"
        for part in "key", "value":
            self.configs[f"{part}.converter"] = f"{CONNECT}.json.JsonConverter"

    def command(self) -> list[str]:
        file = self.settings({"allowed.paths": str(self.directory)})
        options = "--config", file, "--listen", self.address
        return [sys.executable, "-m", "minikafka", "connect", *options]

    def settings(self, more: dict[str, str]) -> str:
        """Write the worker's settings to a file, and return its path."""
        file = self.directory / "worker.properties"
        file.write_text(properties_text(self.configs | more), encoding="utf-8")
        return str(file)

    def request(self, method: str, path: str, body: object = None) -> tuple[int, str]:
        with closing(HTTPConnection(self.address, timeout=servers.READY_WITHIN_S)) as connection:
            headers = {"Content-Type": "application/json"}
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def create(self, name: str, kind: str, config: dict[str, str]) -> None:
        config = {"connector.class": kind, **config}
        status, text = self.request("PUT", f"/connectors/{name}/config", config)
        if status != 201:
            raise RuntimeError(f"{self.name} refused the connector {name}: {text}")

    def wait_for(self, progress: Callable[[], int], goal: int) -> int:
        """Returns the first value of `progress` that has reached the goal."""
        deadline = time.monotonic() + servers.READY_WITHIN_S
        while (reached := progress()) < goal:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{self.name} copied {reached} of {goal}:\n{self.output()}")
            time.sleep(0.02)
        return reached

    def is_ready(self) -> bool:
        with suppress(OSError):
            return self.request("GET", "/health")[0] == 200
        return False


class ApacheWorker(Worker):
    """Apache Kafka's distributed worker, with the faster of its two ways to find plugins."""

    name = "Apache Kafka's worker"

    def __init__(self, directory: Path, bootstrap_servers: str) -> None:
        super().__init__(directory, bootstrap_servers)
        servers.kafka_libraries()  # no download may count as part of the start
        self._jars = servers.CACHE / f"kafka-connectors-{servers.KAFKA_VERSION}"
        if not self._jars.exists():
            servers.fetch_jars(Path(__file__).with_name("connect-pom.xml"), self._jars)

    def command(self) -> list[str]:
        more = {"listeners": f"http://{self.address}", "plugin.discovery": "service_load"}
        main = f"{CONNECT}.cli.ConnectDistributed"
        return servers.java(main, self.settings(more), options=JVM, jars=[self._jars])


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Run the benchmark. Raises Unavailable if it needs Java or Maven and they are missing."""
    with TemporaryDirectory(prefix="minikafka-bench-") as place, ExitStack() as stack:
        source, target = (stack.enter_context(Minikafka(Path(place, name))) for name in "AB")
        workers = {OURS: Worker(Path(place, OURS), target.address)}
        if plan.beside_apache:
            workers[APACHE] = ApacheWorker(Path(place, APACHE), target.address)
        with Producer(source.address) as producer:
            for _ in range(plan.records):
                producer.send("orders", bytes(100), partition=0)
        once, rounds = {}, dict[str, list[Figures]]()
        for name, worker in workers.items():
            stack.callback(worker.kill)
            once[name], rounds[name] = first_record(worker, target), []
        advance()
        for number, name in in_turn(plan.warm_rounds + plan.rounds, workers):
            figures = mirror(workers[name], f"{name}-{number}", source, target, plan.records)
            if number >= plan.warm_rounds:
                rounds[name].append(figures)
            advance()
        for name, worker in workers.items():
            once[name]["mirror_mb"] = worker.rss_bytes(peak=True) / 1e6
            worker.kill()
        for measure, rows in ("table_mb", plan.rows), ("large_table_mb", 10 * plan.rows):
            worker = Worker(Path(place, f"rows-{rows}"), target.address)
            once[OURS][measure] = copy_table(worker, target, rows)
        advance()
    return broker.summary(plan, rounds, once, MEASURES) | {"jvm": JVM}


def end_of(consumer: Consumer, topic: str) -> Callable[[], int]:
    return lambda: sum(consumer.end_offsets([(topic, 0)]).values())


def first_record(worker: Worker, target: Server) -> Figures:
    """Start the worker, and let it send a line of a file."""
    file, name = worker.directory / "lines.txt", f"{worker.directory.name}-lines"
    worker.directory.mkdir()
    file.write_text("tea\n", encoding="utf-8")
    with servers.topic(target, name), Consumer(target.address) as consumer:
        with Watch() as watch:
            worker.start()
            worker.create("lines", "FileStreamSource", {"file": str(file), "topic": name})
            worker.wait_for(end_of(consumer, name), 1)
        figures = {"first_ms": 1000 * watch.wall_s, "first_cpu_ms": 1000 * cpu_s(worker.pid)}
        figures["first_mb"] = worker.rss_bytes() / 1e6
        worker.request("DELETE", "/connectors/lines")
    return figures


def mirror(worker: Worker, alias: str, source: Server, target: Server, count: int) -> Figures:
    """The time runs from the first copied records, so it leaves out the connector's start."""
    config = {
        "source.cluster.alias": alias,
        "source.cluster.bootstrap.servers": source.address,
        "target.cluster.bootstrap.servers": target.address,
        "topics": "orders",
        "key.converter": BYTES,
        "value.converter": BYTES,
        "producer.override.batch.size": str(128 << 10),
        "offset-syncs.topic.replication.factor": "1",
        "sync.topic.acls.enabled": "false",
    }
    with Admin(target.address) as admin, Consumer(target.address) as consumer:
        admin.create_topics([NewTopic(f"{alias}.orders", 1)])
        copied = end_of(consumer, f"{alias}.orders")
        worker.create(alias, "MirrorSourceConnector", config)
        left = max(1, count - worker.wait_for(copied, 1))
        with Watch(worker.pid) as watch:
            worker.wait_for(copied, count)
        worker.request("DELETE", f"/connectors/{alias}")
    return {"mirror": left / watch.wall_s, "mirror_cpu_us": 1e6 * watch.cpu_s / left}


def copy_table(worker: Worker, target: Server, count: int) -> float:
    """A new worker copies a table between two SQLite files. Returns its peak memory in MB."""
    name, url = worker.directory.name, f"jdbc:sqlite:{worker.directory}"
    worker.directory.mkdir()
    with closing(sqlite3.connect(worker.directory / "shop.db")) as shop, shop:
        shop.execute("CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT)")
        shop.executemany("INSERT INTO orders VALUES (?, ?)", ((n, "x" * 100) for n in range(count)))
    source = {"connection.url": f"{url}/shop.db", "mode": "incrementing", "topic.prefix": name}
    sink = {"connection.url": f"{url}/copy.db", "topics": f"{name}orders", "auto.create": "true"}
    with servers.topic(target, sink["topics"]), worker, Admin(target.address) as admin:

        def stored() -> int:
            offsets = admin.list_consumer_group_offsets(f"connect-{name}")
            return sum(each.offset for each in offsets.values())

        worker.create("shop", "JdbcSourceConnector", source)
        worker.create(name, "JdbcSinkConnector", sink)
        worker.wait_for(stored, count)
        return worker.rss_bytes(peak=True) / 1e6


def report(results: dict[str, Any]) -> str:
    return broker.report(results, MEASURES)
