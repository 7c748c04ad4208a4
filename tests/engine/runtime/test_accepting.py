"""Server sockets: bind addresses, multiple listeners, and bind errors."""

from __future__ import annotations

import shutil
import socket
import subprocess
import sys

import pytest

from minikafka.engine.launch import serve
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.runtime.accepting import CannotListen, own_name
from minikafka.node import Channel, Request
from minikafka.wire.connection import ClientConnection
from minikafka.wire.messages.describe_cluster import DescribeClusterRequest
from minikafka.wire.messages.metadata import MetadataRequest

INSIDE_AND_OUTSIDE = {
    "listeners": "INSIDE://127.0.0.1:0,outside://127.0.0.2:0,PLAINTEXT://127.0.0.3:0",
    "advertised.listeners": "INSIDE://broker-1.test:9092,OUTSIDE://kafka.test:19092",
    "listener.security.protocol.map": "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
}


def told(address: str) -> list[tuple[str, int]]:
    """The broker address that Metadata and DescribeCluster return on this endpoint."""
    host, _, port = address.rpartition(":")
    channel = Channel("test", address)
    wire = ClientConnection(channel)
    found = []
    with socket.create_connection((host, int(port)), timeout=120) as sock:
        for number, (body, version) in enumerate(
            [(MetadataRequest(topics=[]), 9), (DescribeClusterRequest(), 0)]
        ):
            for part in wire.send(Request(channel, body, version, number, "test")):
                sock.sendall(part)  # type: ignore[arg-type]
            while (answer := wire.next_response()) is None:
                wire.feed(sock.recv(1 << 16))
            (broker,) = answer.body.brokers
            found.append((broker.host, broker.port))
    return found


def test_a_client_is_told_the_address_of_the_listener_that_it_came_through() -> None:
    with local_broker(**INSIDE_AND_OUTSIDE) as broker:
        inside, outside, other = broker.node.advertised_at  # type: ignore[attr-defined]
        assert broker.address == inside
        assert told(inside) == [("broker-1.test", 9092)] * 2
        assert told(outside) == [("kafka.test", 19092)] * 2
        assert told(other) == [("127.0.0.3", int(other.rpartition(":")[2]))] * 2


EVERYWHERE = """
import fcntl, socket, struct, sys
import minikafka as mk

WAYS = [("127.0.0.1", "127.0.0.1"), ("127.0.0.9", "127.0.0.1"), ("::1", "::1")]
WAYS += 3 * [("127.0.0.1", "127.0.0.2")]  # of its own machine a broker accepts two at least
WAYS += 3 * [("10.0.0.9", "10.0.0.9")]  # by whichever address
with socket.socket() as any_socket:  # SIOCSIFFLAGS: the loopback device is up and running
    fcntl.ioctl(any_socket, 0x8914, struct.pack("16sH14x", b"lo", 0x41))
    address = struct.pack("16sHxx4s8x", b"lo:1", socket.AF_INET, socket.inet_aton("10.0.0.9"))
    fcntl.ioctl(any_socket, 0x8916, address)  # SIOCSIFADDR: the machine has another address
configs = {"max.connections.per.ip": 0}
configs["max.connections.per.ip.overrides"] = "127.0.0.1:9,::1:9"
with mk.local_broker(listeners=sys.argv[1], **configs) as broker:
    port = int(broker.address.rpartition(":")[2])
    opened = []
    for host, source in WAYS:
        try:
            opened.append(socket.create_connection((host, port), 60, (source, 0)))
        except OSError:
            print(host, "is not reached")
            continue
        try:
            opened[-1].sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # ApiVersions
            answer = opened[-1].recv(1)
        except ConnectionError:
            answer = b""
        print(source, f"is served at {host}" if answer else "is over its limit")
    with mk.Admin(f"127.0.0.1:{port}") as admin:  # which goes on at the advertised address
        admin.create_topics([mk.NewTopic("t")])
        print(*admin.list_topics())
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("listener", "by_ipv6"),
    [
        ("PLAINTEXT://:0", "::1 is served at ::1"),
        ("PLAINTEXT://[::]:0", "::1 is served at ::1"),
        ("PLAINTEXT://0.0.0.0:0", "::1 is not reached"),
    ],
)
def test_without_a_host_every_address_is_served(listener: str, by_ipv6: str) -> None:
    """Runs in an isolated network that has only a loopback device."""
    alone = ["unshare", "--net"]
    if shutil.which("unshare") is None or subprocess.run([*alone, "true"]).returncode != 0:
        pytest.skip("needs unshare and the right to make a network of its own")
    command = [*alone, sys.executable, "-c", EVERYWHERE, listener]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.stdout.splitlines() == [
        "127.0.0.1 is served at 127.0.0.1",
        "127.0.0.1 is served at 127.0.0.9",
        by_ipv6,
        "127.0.0.2 is served at 127.0.0.1",
        "127.0.0.2 is served at 127.0.0.1",
        "127.0.0.2 is over its limit",
        "10.0.0.9 is served at 10.0.0.9",
        "10.0.0.9 is served at 10.0.0.9",
        "10.0.0.9 is over its limit",
        "t",
    ], done.stderr


def test_a_machine_whose_name_nobody_knows_is_told_by_its_address(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    own_name.cache_clear()
    monkeypatch.setattr(socket, "gethostname", lambda: "no-such-host.invalid")
    assert own_name() == "127.0.0.1"
    own_name.cache_clear()


def test_what_is_advertised_can_be_connected_to(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(serve, "own_name", lambda: "me.test")
    configs = {"listeners": "PLAINTEXT://127.0.0.1:0", "advertised.listeners": "PLAINTEXT://:0"}
    with local_broker(**configs) as broker:
        assert broker.address is not None
        port = int(broker.address.rpartition(":")[2])
        assert told(broker.address) == [("me.test", port)] * 2
    assert [serve._reachable(each) for each in (":1", "0.0.0.0:2", "[::]:3", "[::1]:4")] == [
        "me.test:1",
        "me.test:2",
        "me.test:3",
        "[::1]:4",
    ]


def test_who_cannot_listen_says_where_and_why() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with (
            pytest.raises(CannotListen) as raised,
            local_broker(
                listeners=f"INSIDE://127.0.0.1:0,PLAINTEXT://127.0.0.1:{port}",
                listener_security_protocol_map="INSIDE:PLAINTEXT",
            ),
        ):
            pass
    assert str(raised.value) == f"cannot listen on 127.0.0.1:{port}: Address already in use"
