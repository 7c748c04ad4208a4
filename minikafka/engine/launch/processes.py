"""Runs servers as child processes, for `minikafka cluster`, the course and the benchmarks."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import IO

from minikafka.engine.launch.child import start_child
from minikafka.engine.launch.node_config import HOST, properties
from minikafka.engine.launch.ports import free_ports

READY_WITHIN_S = 300.0
PORT_RETRIES = 4


class PortTaken(RuntimeError):
    """A server has exited because it could not listen."""


class ServerProcess:
    """A server that can be started, killed and started again. Its output is appended to `log`."""

    name = "minikafka"

    def __init__(self, log: Path | None) -> None:
        self.log = log
        self.process: subprocess.Popen[bytes] | None = None
        self._earlier_log_bytes = 0

    def _spawn(self, output: IO[bytes] | None) -> subprocess.Popen[bytes]:
        raise NotImplementedError

    def launch(self) -> None:
        """Start the process, without waiting for it."""
        with self.log.open("ab") if self.log else nullcontext() as output:
            self._earlier_log_bytes = output.tell() if output else 0
            self.process = self._spawn(output)

    @property
    def pid(self) -> int:
        assert self.process is not None
        return self.process.pid

    @property
    def exit_code(self) -> int | None:
        assert self.process is not None
        return self.process.poll()

    def _new_output(self) -> str:
        """What the server has printed since its last start."""
        assert self.log is not None
        return self.log.read_bytes()[self._earlier_log_bytes :].decode(errors="replace")

    def is_listening(self) -> bool:
        """Whether `minikafka broker` has reported that it has opened its ports."""
        return " ready at " in self._new_output()

    def is_ready(self) -> bool:
        return self.is_listening()

    def wait_until_ready(self, needed: Iterable[ServerProcess], timeout_s: float) -> None:
        """Fail as soon as one of the `needed` servers exits."""
        deadline = time.monotonic() + timeout_s
        while True:
            for server in needed:
                if server.exit_code is not None:
                    raise server.failure()
            if self.is_ready():
                return
            if time.monotonic() > deadline:
                raise self.failure()
            time.sleep(0.005)

    def failure(self) -> Exception:
        """The error for a start that has failed."""
        output = self._new_output()
        is_taken = "cannot listen on" in output or "java.net.BindException" in output
        kind = PortTaken if is_taken else RuntimeError
        return kind(f"{self.name} did not come up:\n{output[-4000:]}")

    def kill(self) -> None:
        """End the process at once, as a crash does. Nothing gets flushed or closed."""
        if self.process is not None:
            with self.process:  # closes its pipe, and waits for it
                self.process.kill()
            self.process = None


class AttachedNode(ServerProcess):
    """A minikafka node that stops cleanly when its standard input closes.

    That needs no signal, so it also works on Windows, and if this process is killed.
    """

    def __init__(self, command: Sequence[str], log: Path | None = None) -> None:
        super().__init__(log)
        self.command = command

    def _spawn(self, output: IO[bytes] | None) -> subprocess.Popen[bytes]:
        stdout = output or subprocess.DEVNULL
        return start_child("-m", *self.command, "--attached", stdout=stdout, stderr=output)


def node_command(file: Path) -> list[str]:
    """The command that runs the node with this config file."""
    data = str(file.parent.absolute() / "data")
    # In `log.dirs`, a comma separates directories, and cannot be escaped.
    return ["minikafka", "broker", "--config", str(file), *(["--data", data] * ("," in data))]


def start_together(servers: Sequence[ServerProcess]) -> None:
    """Start these servers, and wait until they are ready. If one fails, all are killed.

    No node of a cluster responds until a majority of its controllers is up.
    """
    try:
        for server in servers:
            server.launch()
        for server in servers:
            server.wait_until_ready(servers, READY_WITHIN_S)
    except BaseException:
        for server in servers:
            server.kill()
        raise


def stop_together(nodes: Iterable[AttachedNode], timeout_s: float) -> list[AttachedNode]:
    """Stop these nodes cleanly. Returns those that took too long, and were killed."""
    processes = {node: node.process for node in nodes if node.process is not None}
    for process in processes.values():
        assert process.stdin is not None
        process.stdin.close()
    deadline = time.monotonic() + timeout_s
    late = []
    for node, process in processes.items():
        try:
            process.wait(max(0.0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            late.append(node)
        node.kill()
    return late


class LocalCluster[Server: ServerProcess]:
    """Brokers on free ports. All of them, or the first `controllers`, are also controllers.

    Each of the `kinds` creates a node from its directory, client port and server.properties.
    `nodes` and their directories are numbered by node id, from 1.
    """

    def __init__(
        self,
        directory: Path,
        kinds: Sequence[Callable[[Path, int, str], Server]],
        controllers: int | None = None,
        configs: Mapping[str, str] = {},
    ) -> None:
        self._directory = directory
        self._kinds = dict(enumerate(kinds, 1))
        self._voters = list(self._kinds)[:controllers]
        self._configs = configs
        self._retries_left = PORT_RETRIES
        self.nodes: dict[int, Server] = {}
        self._create_nodes()

    def _create_nodes(self) -> None:
        ports = dict(enumerate(free_ports(len(self._kinds)), 1))
        quorum = dict(enumerate(free_ports(len(self._voters)), 1))
        self.address = ",".join(f"{HOST}:{port}" for port in ports.values())
        self.controllers = {node: f"{HOST}:{port}" for node, port in quorum.items()}
        for node, kind in self._kinds.items():
            place = self._directory / str(node)
            place.mkdir(parents=True, exist_ok=True)
            text = properties(node, ports, quorum, place / "data", self._configs)
            self.nodes[node] = kind(place, ports[node], text)

    def start(self, nodes: Sequence[int] = ()) -> None:
        """Start these nodes, or else all of them.

        Another program can take a free port before its node listens, so the first start may try
        again with other ports. Later starts cannot, because clients know the addresses by then.
        """
        try:
            start_together([self.nodes[node] for node in nodes or self.nodes])
        except PortTaken:
            if not self._retries_left:
                raise
            self._retries_left -= 1
            # The old files have a cluster id that was derived from the old ports. They stay,
            # because Windows may refuse to delete the files of a process that was just killed.
            self._directory /= "retry"
            self._create_nodes()
            self.start(nodes)
        self._retries_left = 0

    def kill(self) -> None:
        """Kill all nodes, as in a crash."""
        for node in self.nodes.values():
            node.kill()
