"""minikafka's servers as real processes, for chapter 20 and for older copies of chapter 13."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import Any

from minikafka.engine.admin import Admin
from minikafka.engine.launch.child import start_child
from minikafka.engine.launch.node_config import HOST, properties
from minikafka.engine.launch.ports import free_ports


class RealCluster:
    """Three processes with temporary data, like those of `minikafka cluster`.

    Clients connect to its `address`. The nodes are 1, 2 and 3.
    They end with `close`, or when this object or this Python process ends.
    """

    def __init__(self) -> None:
        free = free_ports(6)
        ports, quorum = dict(enumerate(free[:3], 1)), dict(enumerate(free[3:], 1))
        self.address = ",".join(f"{HOST}:{port}" for port in ports.values())
        self._folder = TemporaryDirectory(prefix="minikafka-", ignore_cleanup_errors=True)
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        weakref.finalize(self, _kill, self._processes, *ports)  # a cell may run again
        for node in ports:
            text = properties(node, ports, quorum, Path(self._folder.name, str(node)), {})
            Path(self._folder.name, f"{node}.properties").write_text(text, encoding="utf-8")
        self.start(*ports)

    def start(self, *nodes: int) -> None:
        """Start or restart these nodes, or else all that do not run. Waits until they are ready."""
        nodes = nodes or tuple(node for node in (1, 2, 3) if node not in self._processes)
        self.kill(*nodes)
        with TemporaryFile() as log:
            for node in nodes:
                config = Path(self._folder.name, f"{node}.properties")
                command = "minikafka", "broker", "--attached", "--config", str(config)
                self._processes[node] = start_child("-m", *command, stderr=log)
            if not all(self._processes[node].stdout.readline() for node in nodes):  # type: ignore[union-attr]
                self.kill(*nodes)
                log.seek(0)
                raise RuntimeError(log.read().decode(errors="replace"))
        if len(self._processes) > 1:  # without a majority, no controller can unfence a broker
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
        """A clean shutdown, as after SIGTERM. The end of its input tells a node to do that."""
        with suppress(KeyError, subprocess.TimeoutExpired):
            self._processes[node].communicate(timeout=60)
        self.kill(node)

    def kill(self, *nodes: int) -> None:
        """End these nodes at once, as a crash does. Their data stays."""
        for node in nodes:
            if node not in (1, 2, 3):
                raise ValueError(f"the nodes are 1, 2 and 3, not {node!r}")
        _kill(self._processes, *nodes)

    def close(self) -> None:
        """End all nodes, and delete their data."""
        self.kill(*self._processes)
        self._folder.cleanup()


def still_of(watch: Any) -> object:
    """A ClusterWatch's picture of this moment. It stays as it is, while the widget moves on."""
    from minikafka.lab.course.helpers.diagrams import Diagram
    from minikafka.viz.render.javascript import still

    with suppress(ImportError):  # a still picture needs QuickJS
        return Diagram(still("cluster_watch", width=692, view=watch.view))
    return watch.alarms


def _kill(processes: dict[int, subprocess.Popen[bytes]], *nodes: int) -> None:
    for node in processes.keys() & nodes:
        with processes.pop(node) as process:
            process.kill()


@contextmanager
def http_server(*arguments: str) -> Iterator[Callable[..., Any]]:
    """Run `minikafka ARGUMENTS` on a free port of this machine during a `with` block.

    Yields `request(method, path, body=None)`, which sends and returns JSON.
    """
    from http.client import HTTPConnection

    command = [sys.executable, "-m", "minikafka", *arguments, "--listen", "127.0.0.1:0"]

    def request(method: str, path: str, body: object = None) -> Any:
        with closing(HTTPConnection(address, timeout=90)) as connection:
            headers = {"Content-Type": "application/json"}
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        if response.status >= 400:
            raise RuntimeError(f"{method} {path} gave {response.status}: {text}")
        return json.loads(text or "null")

    with (
        TemporaryFile() as log,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log) as process,
    ):
        try:
            assert process.stdout is not None
            if not (ready := re.search(rb"http://(\S+)", process.stdout.readline())):
                log.seek(0)
                raise RuntimeError(log.read().decode(errors="replace"))
            address = ready[1].decode()
            yield request
        finally:
            process.terminate()
