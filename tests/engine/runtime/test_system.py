"""The code for other systems, run on this one."""

from __future__ import annotations

import errno
import resource
import select
import socket
import threading
from collections.abc import Iterator
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

import minikafka as mk
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.runtime import stream, system, tcp, waiters
from minikafka.engine.runtime.accepting import Acceptor
from minikafka.engine.runtime.system import QUIET, READ, WRITE, PortablePoller


@pytest.fixture(params=["poll", "select"])
def elsewhere(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """No epoll or sendfile, and with "select", no poll or sendmsg either."""
    monkeypatch.setattr(system, "sys", SimpleNamespace(platform="darwin"))
    if request.param == "select":
        monkeypatch.setattr(system, "select", SimpleNamespace(select=select.select))
        monkeypatch.setattr(
            stream, "sendmsg_of", lambda sock: system.sendmsg_of(SimpleNamespace(send=sock.send))
        )


@pytest.fixture
def pair() -> Iterator[tuple[socket.socket, socket.socket]]:
    reader, writer = system.wakeup_pair()
    with reader, writer:
        yield reader, writer


def test_large_records_make_the_round_trip(elsewhere: None) -> None:
    values = [bytes([number]) * 900_000 for number in range(12)]
    with local_broker() as broker:
        assert isinstance(broker.network.poller, PortablePoller)
        with mk.Producer(broker.address) as producer:
            for value in values:
                producer.send("t", value)
        with mk.Consumer(broker.address, auto_offset_reset="earliest") as consumer:
            consumer.assign([("t", 0)])
            received: list[bytes] = []
            while len(received) < len(values):
                received += (record.value for record in consumer.poll(1_000))
    assert received == values


def test_a_change_by_another_thread_ends_the_wait(elsewhere: None, pair) -> None:
    reader, writer = pair
    poller = PortablePoller(lambda: writer.send(b"!"))
    poller.register(reader.fileno(), READ)
    results = []
    waiting = threading.Thread(target=lambda: results.append(poller.poll(None)), daemon=True)
    waiting.start()
    while not poller._is_waiting:
        waiting.join(0.001)
    poller.register(writer.fileno(), WRITE)
    waiting.join(60)
    assert results == [[]]
    assert (writer.fileno(), WRITE) in poller.poll(0)


def test_select_gets_neither_too_many_sockets_nor_none(monkeypatch: pytest.MonkeyPatch) -> None:
    def as_on_windows(readers, writers, failed, timeout):
        assert 0 < len(readers) + len(writers) <= 512 and timeout is not None
        return [each for each in readers if each % 500 == 0], [], failed

    monkeypatch.setattr(system, "select", SimpleNamespace(select=as_on_windows))
    poll = system.Select()
    for number in range(2_000):
        poll.register(number, READ if number < 1_200 else QUIET)
    poll.modify(7, WRITE)  # a refused connection
    assert dict(poll.poll(None)) == {0: READ, 7: QUIET, 500: READ, 1_000: READ}


def test_a_long_wait_is_divided_so_that_ctrl_c_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(waiters, "LONGEST_WAIT_S", 0.001)
    for timeout_ms in (None, 1e9):
        driver = tcp.Sockets().host(mk.node.Node("idle"))
        assert driver.wait(iter([False, False, False, True]).__next__, timeout_ms)
        driver.close()


def test_a_connection_that_was_reset_does_not_pause_accepting(monkeypatch) -> None:
    def as_on_macos(*arguments: object) -> None:
        raise OSError(errno.EINVAL, "Invalid argument")

    acceptor = Acceptor(PortablePoller(lambda: None))
    port = int(acceptor.listen("127.0.0.1", 0).rpartition(":")[2])
    with ExitStack() as stack:
        stack.callback(acceptor.close)
        stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        monkeypatch.setattr(socket.socket, "setsockopt", as_on_macos)
        assert acceptor.accept(*acceptor._listeners) is None
    assert acceptor.count("127.0.0.1") == 0


def test_macos_gets_as_many_descriptors_as_it_allows(monkeypatch: pytest.MonkeyPatch) -> None:
    def as_on_macos(kind: int, limits: tuple[int, int]) -> None:
        if limits[0] > 10_240:
            raise ValueError("current limit exceeds maximum limit")

    monkeypatch.setattr(resource, "getrlimit", lambda kind: (256, (1 << 63) - 1))
    monkeypatch.setattr(resource, "setrlimit", as_on_macos)
    assert system.raise_descriptor_limit() == 10_240
