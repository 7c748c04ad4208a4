"""A broker with 1 GiB of address space survives half-sent requests, and serves everybody else."""

from __future__ import annotations

import resource
import socket
import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

import minikafka as mk
from bench.cluster_servers import Cluster

pytestmark = pytest.mark.real_time

MB = 1 << 20
BODY = bytes(99 * MB)
# ApiVersions v4 with a null client id, and one unknown tagged field of 96 MiB in its header.
HEADER = struct.pack(">hhih", 18, 4, 1, -1) + b"\x01\x09\x80\x80\x80\x30"
TAIL = b"\x02a\x021\x00"


@pytest.mark.skipif(sys.platform != "linux", reason="needs prlimit")
def test_a_cluster_goes_on(tmp_path: Path) -> None:
    with Cluster(tmp_path) as cluster, ThreadPoolExecutor(30) as pool, ExitStack() as stack:
        node = cluster.nodes[1]
        resource.prlimit(node.pid, resource.RLIMIT_AS, (1 << 30, 1 << 30))

        def connect() -> socket.socket:
            return stack.enter_context(socket.create_connection(("127.0.0.1", node.port), 120))

        def stall(sock: socket.socket) -> None:
            with suppress(ConnectionError):
                sock.sendall(struct.pack(">i", 99 * MB))
                sock.sendall(memoryview(BODY)[: 70 * MB])

        def ask(sock: socket.socket) -> bytes:
            sock.sendall(struct.pack(">i", len(HEADER) + 96 * MB + len(TAIL)) + HEADER)
            sock.sendall(memoryview(BODY)[: 96 * MB])
            sock.sendall(TAIL)
            return sock.recv(10, socket.MSG_WAITALL)[4:]

        admin = stack.enter_context(mk.Admin(cluster.address))
        admin.create_topics([mk.NewTopic("orders", 3, 3, configs={"min.insync.replicas": "3"})])
        producer = stack.enter_context(mk.Producer(cluster.address, acks="all", retries=1))
        for _ in range(300):
            connect().sendall(struct.pack(">i", 99 * MB) + b"abc")
        stalling = [pool.submit(stall, connect()) for _ in range(16)]
        asking = [pool.submit(ask, connect()) for _ in range(6)]
        for number in range(60):  # while those wait
            producer.send("orders", BODY[:900_000], partition=number % 3).result()
        admin.create_topics([mk.NewTopic("more", 1, 3)])
        assert not all(each.done() for each in stalling)
        assert {each.result() for each in asking} == {struct.pack(">ih", 1, 0)}
        assert ask(connect()) == struct.pack(">ih", 1, 0)
        assert "stalled" in node.output() and "out of memory" not in node.output()
        print(f"resident: {node.rss_bytes() // MB} MiB")
        cluster.kill()  # this ends the senders that still wait
