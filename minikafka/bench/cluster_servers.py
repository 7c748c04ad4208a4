"""A cluster of three broker processes: minikafka, Apache Kafka, or a mix.

    with Cluster(directory) as cluster:                       ours
    with Cluster(directory, [ApacheNode] * 3) as cluster:     Apache Kafka
    with Cluster(directory, [MinikafkaNode, ApacheNode, ApacheNode]) as cluster:

        cluster.address            "127.0.0.1:20111,127.0.0.1:20112,…", for clients
        cluster.nodes[2].kill()    SIGKILL; stop() is SIGTERM, pause() SIGSTOP, go_on() SIGCONT
        cluster.nodes[2].start()   restart with the same ports and files

Every node is a broker. All nodes, or only the first `controllers`, are also controllers. Both
implementations use the same server.properties. Configs are passed by keyword, with underscores:
`offsets_topic_num_partitions="5"`. Two defaults differ from Kafka's: consumer groups do not wait 3
s for their first assignment, and `acks=all` needs two replicas. `output()` returns a node's output.

The nodes start together, because none responds until a majority of the controllers is up. An Apache
Kafka node needs about 5 s and 400 MB. All nodes are killed at the end of the `with` block.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from types import TracebackType

from minikafka.bench.servers import FAST, LIGHT, ApacheKafka, Minikafka, Server, free_ports
from minikafka.engine.broker.settings.cluster_file import VOTERS, membership_of
from minikafka.engine.launch.node_config import properties
from minikafka.engine.properties import read_properties

NO_DELAY = {"group.initial.rebalance.delay.ms": "0"}


class MinikafkaNode(Minikafka):
    """A minikafka node, started with the same command that `minikafka cluster` uses."""

    def __init__(self, directory: Path, port: int, text: str) -> None:
        super().__init__(directory)
        self.port = port
        self.file = directory / "server.properties"
        directory.mkdir(parents=True, exist_ok=True)
        self.file.write_text(text, encoding="utf-8")

    def command(self) -> list[str]:
        return [sys.executable, "-m", "minikafka", "broker", "--config", str(self.file)]


class ApacheNode(ApacheKafka):
    """An Apache Kafka node with JVM options for tests. Benchmarks use `fast_apache_node`."""

    def __init__(
        self, directory: Path, port: int, text: str, *, jvm: Sequence[str] = LIGHT
    ) -> None:
        super().__init__(directory, jvm=jvm)
        self.port = port
        self.text = text

    def properties(self) -> str:
        return self.text

    @property
    def cluster_id(self) -> str:
        """The id that our nodes derive from the voters, so both kinds can share a cluster."""
        voters = read_properties(self.text)[VOTERS]
        membership = membership_of({VOTERS: voters}, 0)
        assert membership is not None
        return membership.cluster_id


fast_apache_node = partial(ApacheNode, jvm=FAST)

Kind = Callable[[Path, int, str], Server]
"""Creates a node from its directory, client port and server.properties."""
THREE: Sequence[Kind] = (MinikafkaNode,) * 3


class Cluster:
    """See the module docstring. `nodes` and their directories are numbered by node id, from 1."""

    def __init__(
        self,
        directory: Path,
        kinds: Sequence[Kind] = THREE,
        controllers: int | None = None,
        **configs: str,
    ) -> None:
        ids = range(1, len(kinds) + 1)
        found = free_ports(2 * len(kinds))
        ports = dict(zip(ids, found, strict=False))
        quorum = dict(zip(ids[:controllers], found[len(kinds) :], strict=False))
        settings = NO_DELAY | {key.replace("_", "."): value for key, value in configs.items()}
        self.controllers = {node: f"127.0.0.1:{port}" for node, port in quorum.items()}
        """The addresses of the controller listeners, by node id."""
        self.nodes: dict[int, Server] = {}
        for node, kind in zip(ids, kinds, strict=True):
            place = directory / str(node)
            text = properties(node, ports, quorum, place / "data", settings)
            self.nodes[node] = kind(place, ports[node], text)

    @property
    def address(self) -> str:
        """The value for a client's `bootstrap.servers`."""
        return ",".join(node.address for node in self.nodes.values())

    def start(self, nodes: Sequence[int] = ()) -> None:
        """Start the given nodes in parallel. By default, start all nodes."""
        started = [self.nodes[node] for node in nodes or self.nodes]
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda node: node.start(), started))

    def kill(self) -> None:
        """Kill all nodes, as in a crash."""
        for node in self.nodes.values():
            node.kill()

    def __enter__(self) -> Cluster:
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.kill()
