"""A listening simulator with the interface of the servers that are real processes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import minikafka as mk
from bench.servers import Server
from minikafka.simulator.listening.lock import exclusively

NO_DELAY = {"group_initial_rebalance_delay_ms": "0"}


class Listening(Server):
    """A stand-alone simulated broker. It listens inside `with`, even while it is killed."""

    name = "listening"

    def __init__(self, directory: Path, **configs: str) -> None:
        super().__init__(directory, **configs)
        self.sim = mk.Simulator(seed=7)
        self.broker = self.sim.broker(**NO_DELAY | configs)
        self.start, self.kill, self.pause = self.broker.restart, self.broker.kill, self.broker.pause

    def __enter__(self) -> Listening:
        self.listener = self.sim.listen(self.port).__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self.listener.close()


def unaddressed(server: Server, text: str) -> str:
    """Replace the broker's address by a word. A simulator tells each client a different port."""
    address = r"127\.0\.0\.1:\d+" if isinstance(server, Listening) else re.escape(server.address)
    return re.sub(address, "ADDRESS", text)


def first_segment(server: Server, partition: str) -> bytes:
    """The bytes in a partition's first file, which may not exist yet."""
    name = f"{partition}/{0:020}.log"
    if isinstance(server, Listening):
        files = server.broker.files
        return exclusively(lambda: bytes(files.read(name)) if files.exists(name) else b"")
    return (server.data / name).read_bytes() if (server.data / name).exists() else b""


@contextmanager
def listening_cluster(_: Path, **configs: str) -> Iterator[Any]:
    """Three simulated brokers in place of a `Cluster`."""
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(brokers=3, **NO_DELAY | configs)
    with sim.listen() as kafka:
        address = kafka.bootstrap_servers
        nodes = {
            each.node_id: SimpleNamespace(address=address, kill=each.kill, start=each.restart)
            for each in brokers
        }
        yield SimpleNamespace(address=address, nodes=nodes)
