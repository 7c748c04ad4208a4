"""Connecting by host name tries every address, and unresponsive ones do not block the rest."""

from __future__ import annotations

import errno
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from minikafka.engine.launch.serve import local_broker
from minikafka.engine.runtime.tcp import Driver, Sockets
from minikafka.node import Channel, Closed, Message, Node, Request, Response
from minikafka.wire.messages.api_versions import ApiVersionsRequest

PATIENCE_MS = 20_000
Names = dict[str, Callable[[], list[str]]]


class Client(Node):
    """Sends ApiVersions and stores the results by server."""

    def __init__(self) -> None:
        super().__init__("client")
        self.heard: dict[str, Message] = {}
        self.channels: dict[str, Channel] = {}

    def receive(self, now: int, message: Message) -> None:
        self.heard[message.channel.server] = message

    def call(self, address: str, count: int = 1) -> None:
        channel = self.channels[address] = Channel("client", address)
        for number in range(1, count + 1):
            self.outbox.append(Request(channel, ApiVersionsRequest(), 4, number, "client"))


@pytest.fixture
def host() -> Iterator[Driver]:
    driver = Sockets().host(Client())
    yield driver
    driver.close()


@pytest.fixture
def port() -> Iterator[int]:
    """The port of a broker listening on 127.0.0.1."""
    with local_broker() as broker:
        yield int((broker.address or "").rpartition(":")[2])


@pytest.fixture
def names(monkeypatch: pytest.MonkeyPatch) -> Names:
    """Host names for this test, each with a function that returns its addresses."""
    known: Names = {}
    real = socket.getaddrinfo

    def look_up(host: Any, port: Any, *args: Any, **more: Any) -> list[Any]:
        addresses = known[host]() if host in known else [host]
        return [found for each in addresses for found in real(each, port, *args, **more)]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    return known


@pytest.fixture
def silent_port() -> Iterator[int]:
    """A port on 127.0.0.2 where connecting hangs because the backlog is full."""
    with ExitStack() as stack:
        door = stack.enter_context(socket.socket())
        door.bind(("127.0.0.2", 0))
        door.listen(0)
        while True:
            waiting = stack.enter_context(socket.socket())
            waiting.settimeout(0.2)
            try:
                waiting.connect(door.getsockname())
            except TimeoutError:
                break
        yield door.getsockname()[1]


def ask(host: Driver, *servers: str) -> dict[str, Message]:
    client = host.node
    assert isinstance(client, Client)
    with host.entered():
        for server in servers:
            client.call(server)
    assert host.wait(lambda: client.heard.keys() >= set(servers), PATIENCE_MS)
    return client.heard


@pytest.mark.parametrize("others", [["127.0.0.2"], ["127.0.0.2", "127.0.0.3"], ["::1"]])
def test_the_next_address_is_tried_where_one_refuses(
    host: Driver, port: int, names: Names, others: list[str]
) -> None:
    names["kafka.test"] = lambda: [*others, "127.0.0.1"]
    server = f"kafka.test:{port}"
    assert isinstance(ask(host, server)[server], Response)


def test_an_address_that_is_silent_does_not_keep_from_the_next(
    host: Driver, names: Names, silent_port: int
) -> None:
    names["kafka.test"] = lambda: ["127.0.0.2", "127.0.0.1"]
    with local_broker(listeners=f"PLAINTEXT://127.0.0.1:{silent_port}"):
        server = f"kafka.test:{silent_port}"
        assert isinstance(ask(host, server)[server], Response)
    assert not host.network._connector._by_number, "the silent one was given up"


def test_all_failures_are_told(host: Driver, port: int, names: Names) -> None:
    names["kafka.test"] = lambda: ["127.0.0.2", "127.0.0.3"]
    server = f"kafka.test:{port}"
    answer = ask(host, server)[server]
    assert isinstance(answer, Closed)
    assert answer.reason == (
        f"cannot connect to {server}: 127.0.0.2: Connection refused; 127.0.0.3: Connection refused"
    )


def test_a_slow_look_up_holds_up_no_other_connection(host: Driver, port: int, names: Names) -> None:
    known = threading.Event()

    def slowly() -> list[str]:
        assert known.wait(PATIENCE_MS / 1000)
        return ["127.0.0.1"]

    names["slow.test"] = slowly
    slow, other = f"slow.test:{port}", f"127.0.0.1:{port}"
    client = host.node
    assert isinstance(client, Client)
    with host.entered():
        client.call(slow, count=3)
    assert isinstance(ask(host, other)[other], Response)
    assert slow not in client.heard
    known.set()
    assert host.wait(lambda: slow in client.heard, PATIENCE_MS)
    assert host.wait(lambda: getattr(client.heard[slow], "correlation_id", 0) == 3, PATIENCE_MS), (
        "what was sent meanwhile has waited, in its order"
    )


def test_who_gives_a_connection_up_hears_no_more_of_it(
    host: Driver, port: int, names: Names
) -> None:
    known = threading.Event()
    names["slow.test"] = lambda: ["127.0.0.1"] if known.wait(PATIENCE_MS / 1000) else []
    slow, other = f"slow.test:{port}", f"127.0.0.1:{port}"
    client = host.node
    assert isinstance(client, Client)
    with host.entered():
        client.call(slow)
    with host.entered():
        client.outbox.append(Closed(client.channels[slow], "too late"))
    known.set()
    ask(host, other)
    assert slow not in client.heard
    assert host.connection_count == 1


def test_a_name_is_found_where_no_thread_can_start(
    host: Driver, port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This happens at interpreter exit, when a producer still has records to send."""

    def refuse(thread: threading.Thread) -> None:
        raise RuntimeError("can't create new thread at interpreter shutdown")

    monkeypatch.setattr(threading.Thread, "start", refuse)
    server = f"localhost:{port}"
    assert isinstance(ask(host, server)[server], Response)


def test_an_unknown_name_is_told(host: Driver, names: Names) -> None:
    def unknown() -> list[str]:
        raise socket.gaierror(errno.ENOENT, "Name or service not known")

    names["nowhere.test"] = unknown
    answer = ask(host, "nowhere.test:1")["nowhere.test:1"]
    assert isinstance(answer, Closed)
    assert answer.reason == "cannot connect to nowhere.test:1: Name or service not known"
