"""A cluster of real processes, for chapter 20."""

from __future__ import annotations

import time
import weakref
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from minikafka.engine.admin import Admin
from minikafka.engine.launch.processes import (
    AttachedNode,
    LocalCluster,
    node_command,
    stop_together,
)


class RealCluster:
    """A cluster of three real processes with temporary data, like `minikafka cluster`.

    Connect clients to `address`. The node ids are 1, 2 and 3. The processes run until you call
    `close`, this object is garbage-collected, or Python exits.
    """

    def __init__(self) -> None:
        self._folder = TemporaryDirectory(prefix="minikafka-", ignore_cleanup_errors=True)
        self._cluster = LocalCluster(Path(self._folder.name), [_node] * 3)
        weakref.finalize(self, self._cluster.kill)  # a cell may run again
        self._cluster.start()
        self.address = self._cluster.address
        self._await_unfenced({1, 2, 3})

    def _stopped(self) -> tuple[int, ...]:
        return tuple(id for id, node in self._cluster.nodes.items() if node.process is None)

    def start(self, *nodes: int) -> None:
        """Start the given nodes, or all stopped nodes by default, and wait until they are ready.

        A given node that is already running is killed and restarted.
        """
        nodes = nodes or self._stopped()
        if nodes:
            self.kill(*nodes)
            self._cluster.start(nodes)
        if len(self._stopped()) < 2:  # without a majority, no controller can unfence a broker
            self._await_unfenced(set(nodes))

    def _await_unfenced(self, nodes: set[int]) -> None:
        """A node listens before it has joined the cluster, but it cannot lead until then."""
        with Admin(self.address) as admin:
            for _ in range(1_200):
                if nodes <= admin.describe_cluster().brokers.keys():
                    return
                time.sleep(0.05)
        raise RuntimeError(f"the nodes {sorted(nodes)} have not joined the cluster after a minute")

    def stop(self, node: int) -> None:
        """Shut down a node cleanly, as SIGTERM would."""
        stop_together(self._find(node), timeout_s=60)

    def kill(self, *nodes: int) -> None:
        """Kill the given nodes immediately, as in a crash. Their data is kept."""
        for node in self._find(*nodes):
            node.kill()

    def _find(self, *nodes: int) -> list[AttachedNode]:
        for node in nodes:
            if node not in (1, 2, 3):
                raise ValueError(f"the nodes are 1, 2 and 3, not {node!r}")
        return [self._cluster.nodes[node] for node in nodes]

    def close(self) -> None:
        """Kill all nodes and delete their data."""
        self._cluster.kill()
        self._folder.cleanup()


def _node(directory: Path, port: int, text: str) -> AttachedNode:
    file = directory / "server.properties"
    file.write_text(text, encoding="utf-8")
    return AttachedNode(node_command(file), directory / "output.txt")


def still_of(watch: Any) -> object:
    """Return a static image of what a `ClusterWatch` shows now. The widget keeps updating."""
    from minikafka.lab.course.helpers.diagrams import Diagram
    from minikafka.viz.render.javascript import still

    with suppress(ImportError):  # a still picture needs QuickJS
        return Diagram(still("cluster_watch", width=692, view=watch.view))
    return watch.alarms
