"""Servers for the tests of this folder: our broker and Apache Kafka as real processes, and a
listening simulator.

A test that takes `server` runs against all three. Apache Kafka validates the test itself: our
broker is not required to do anything that Kafka does not.
"""

from __future__ import annotations

import struct
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from bench.cluster_servers import Cluster
from bench.servers import ApacheKafka, Minikafka, Server, Unavailable, java
from tests.conftest import SHARED

from .calls import needs
from .listening import Listening, listening_cluster

# A killed Kafka broker is let in again only when its old session has run out.
QUICK_RETURN = {
    ApacheKafka: {"broker_session_timeout_ms": "2000", "broker_heartbeat_interval_ms": "200"}
}

ours_first = pytest.mark.sample(where=lambda server_class=Minikafka: server_class is Minikafka)
"""For tests in which Apache Kafka only validates the test. The release suite has the others."""

IDS = {Minikafka: "minikafka", ApacheKafka: "apache", Listening: "listening"}


def only_on(*kinds: type[Server]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("server_class", kinds, ids=IDS.get, indirect=True)


needs_process = only_on(Minikafka, ApacheKafka)
"""For tests that need real files, or that simulate a script, which a listener forbids."""


@contextmanager
def started(server: Server) -> Iterator[Server]:
    """Run a server until the block ends. A process is then killed, which is faster than a stop."""
    if isinstance(server, Listening):
        with server:
            yield server
        return
    try:
        server.start()
    except Unavailable as error:
        pytest.skip(str(error))
    try:
        yield server
    finally:
        server.kill()


@pytest.fixture(scope="session", params=IDS, ids=IDS.get)
def server_class(request: pytest.FixtureRequest) -> type[Server]:
    """The server class for this run of the test."""
    kind: type[Server] = request.param
    return kind


@pytest.fixture(scope="package", autouse=True)
def stops_shared_servers(shared: Any) -> Iterator[None]:
    """No later folder needs them, and an idle JVM still takes time from the other tests."""
    yield
    shared.stop()


@pytest.fixture(scope="module")
def server(server_class: type[Server], shared: Any) -> Iterator[Server]:
    """A running broker that the tests of a session share; each uses topics of its own.

    A simulator listens for only one file, because no script can be simulated in the meantime.
    """
    if server_class is Listening:
        with Listening(Path(), **SHARED) as simulated:
            yield simulated
    else:
        yield shared(server_class)


@pytest.fixture(scope="module")
def own_server(
    server_class: type[Server], tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Server]:
    """A per-module broker that tests may kill and inspect. Each test must leave it running."""
    configs = {"log_retention_ms": "-1"}  # some records are dated 2023
    configs |= QUICK_RETURN.get(server_class, {})
    with started(server_class(tmp_path_factory.mktemp("own"), **configs)) as server:
        yield server


@pytest.fixture(params=[Cluster, listening_cluster], ids=["minikafka", "listening"])
def cluster_class(request: pytest.FixtureRequest) -> Any:
    return request.param


@pytest.fixture
def nodes(cluster_class: Any, tmp_path: Path) -> Iterator[dict[int, Server]]:
    """Three minikafka brokers that are also controllers."""
    with cluster_class(tmp_path, offsets_topic_num_partitions="5") as cluster:
        yield cluster.nodes


@pytest.fixture(scope="package")
def kafka_tool() -> Iterator[Callable[..., str]]:
    """Runs an Apache Kafka tool by class name and returns its output. All tools share one
    process.
    """
    needs("java", "javac")
    try:
        command = java(
            str(Path(__file__).parent / "Tools.java"), options=["-XX:TieredStopAtLevel=1"]
        )
    except Unavailable as error:
        pytest.skip(str(error))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as running:
        assert running.stdin and running.stdout
        asked, answers = running.stdin, running.stdout

        def run(name: str, *arguments: str, stdin: str = "") -> str:
            call = [each.encode() for each in (name, stdin, *arguments)]
            strings = b"".join(struct.pack(">H", len(each)) + each for each in call)
            asked.write(struct.pack(">i", len(call)) + strings)
            asked.flush()
            status, size = struct.unpack(">ii", answers.read(8))
            printed = answers.read(size).decode()
            assert status == 0, f"{name} failed ({status}):\n{printed}"
            return printed

        yield run
        running.kill()
