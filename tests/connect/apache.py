"""Apache Kafka's Connect worker with Debezium, as the judge of our own.

    with apache_worker(tmp_path / "apache", broker.address) as worker:
        worker.create("shop", POSTGRES, {...})
        worker.wait_until_running("shop")

The worker has Kafka's converters, transforms and file connectors, and Debezium's PostgreSQL
connector and transforms. It names its group and its topics after its directory. Maven fetches the
jars once, into the cache that also holds Apache Kafka.
"""

import json
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from bench import connect, servers
from tests.interop.calls import needs

DEBEZIUM_VERSION = "3.8.0.Final"
POSTGRES = "io.debezium.connector.postgresql.PostgresConnector"


def fetched(pom, name):
    """The directory with the dependencies of a Maven project. Skips without Java or Maven."""
    needs("java")
    jars = servers.CACHE / name
    try:
        servers.kafka_libraries()
        if not jars.exists():
            servers.fetch_jars(pom, jars)
    except servers.Unavailable as error:
        pytest.skip(str(error))
    return jars


def debezium_jars():
    return fetched(Path(__file__).with_name("debezium-pom.xml"), f"debezium-{DEBEZIUM_VERSION}")


def connector_jars():
    """Kafka's file connectors and MirrorMaker 2."""
    pom = Path(connect.__file__).with_name("connect-pom.xml")
    return fetched(pom, f"kafka-connectors-{servers.KAFKA_VERSION}")


def java(main, *arguments):
    """The command that runs a class or a source file with all these jars."""
    jars = [connector_jars(), debezium_jars()]
    return servers.java(str(main), *map(str, arguments), options=servers.LIGHT, jars=jars)


class ApacheWorker(connect.Worker):
    """The distributed worker. `configs` are its settings, and `output()` is its log."""

    name = "Apache Kafka's worker"

    def command(self):
        more = {"listeners": f"http://{self.address}", "plugin.discovery": "service_load"}
        return java("org.apache.kafka.connect.cli.ConnectDistributed", self.settings(more))

    def status(self, name):
        return json.loads(self.request("GET", f"/connectors/{name}/status")[1])

    def wait_until_running(self, name):
        """Wait for the connector's tasks. Raises RuntimeError with the trace if one has failed."""
        deadline = time.monotonic() + servers.READY_WITHIN_S
        while time.monotonic() < deadline:
            status = self.status(name)
            tasks = status.get("tasks", [])
            for each in [status.get("connector", {}), *tasks]:
                if each.get("state") == "FAILED":
                    raise RuntimeError(each["trace"])
            if tasks and all(each["state"] == "RUNNING" for each in tasks):
                return
            time.sleep(0.1)
        raise RuntimeError(f"{name} did not start:\n{self.output()[-4000:]}")

    def delete(self, name):
        status, text = self.request("DELETE", f"/connectors/{name}")
        assert status == 204, text


@contextmanager
def apache_worker(directory, bootstrap_servers, configs=()):
    """A running worker. `configs` is a dict of further worker settings."""
    worker = ApacheWorker(directory, bootstrap_servers)
    worker.configs |= {
        "offset.flush.interval.ms": "1000",
        "offset.storage.partitions": "1",
        "status.storage.partitions": "1",
        **dict(configs),
    }
    worker.start()
    try:
        yield worker
    finally:
        worker.kill()
