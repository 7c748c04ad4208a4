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

An Apache Kafka node needs about 5 s and 400 MB. All nodes are killed when the `with` block ends.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from bench.servers import FAST, LIGHT, OUR_LEVELS, ApacheKafka, Minikafka, Server
from minikafka.engine.broker.settings.cluster_file import VOTERS, membership_of
from minikafka.engine.launch.processes import LocalCluster, node_command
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
        return [sys.executable, "-m", *node_command(self.file)]

    def is_ready(self) -> bool:
        # Until this node listens, a response comes from another broker that has taken its port.
        return self.is_listening() and super().is_ready()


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
THREE: Sequence[Kind] = (MinikafkaNode,) * 3


class Cluster(LocalCluster[Server]):
    """See the module docstring."""

    def __init__(
        self,
        directory: Path,
        kinds: Sequence[Kind] = THREE,
        controllers: int | None = None,
        **configs: str,
    ) -> None:
        settings = NO_DELAY | {key.replace("_", "."): value for key, value in configs.items()}
        super().__init__(directory, kinds, controllers, settings)
        theirs = [node for node in self.nodes.values() if isinstance(node, ApacheKafka)]
        if len(theirs) < len(self.nodes):
            for node in theirs:
                node.format_options = [OUR_LEVELS]

    def __enter__(self) -> Cluster:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
