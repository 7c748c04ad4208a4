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
        self._await_joined()

    def _stopped(self) -> tuple[int, ...]:
        return tuple(id for id, node in self._cluster.nodes.items() if node.process is None)

    def start(self, *nodes: int) -> None:
        """Start the given nodes, or all stopped nodes by default, and wait until they are ready.

        A given node that is already running is killed and restarted. A killed node cannot rejoin
        the cluster until its old session has expired, which takes about 9 s.
        """
        nodes = nodes or self._stopped()
        if nodes:
            self.kill(*nodes)
            self._cluster.start(nodes)
        if len(self._stopped()) < 2:  # without a majority, no controller can unfence a broker
            self._await_joined()

    def _await_joined(self) -> None:
        """Wait until every running node serves clients, and lists all the running nodes.

        One node's list proves nothing, because it includes a killed broker until that broker's
        session expires. A node responds only after it has joined, so the first round waits for all
        new processes. The second round waits until every node has learned about them.
        """
        addresses = dict(enumerate(self.address.split(","), 1))
        running = sorted(addresses.keys() - self._stopped())
        deadline = time.monotonic() + 60
        for node in running * 2:
            with Admin(addresses[node]) as admin:
                while missing := sorted(running - admin.describe_cluster().brokers.keys()):
                    if time.monotonic() > deadline:
                        raise RuntimeError(f"the nodes {missing} have not joined after a minute")
                    time.sleep(0.05)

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
