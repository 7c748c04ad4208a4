"""An address with no broker is reported immediately, and an unresponsive one after a short wait."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Thread

import pytest

from minikafka.cli import connection_check

from .conftest import Call


@contextmanager
def listener(serve: Callable[[socket.socket], None]) -> Iterator[str]:
    """A server that is not a broker: it accepts one connection and passes it to `serve`."""
    with socket.create_server(("127.0.0.1", 0)) as server:

        def accept() -> None:
            connection, _ = server.accept()
            with connection:
                serve(connection)

        thread = Thread(target=accept)
        thread.start()
        yield f"127.0.0.1:{server.getsockname()[1]}"
        thread.join()


def test_a_port_where_nobody_listens(call: Call) -> None:
    done = call("topics", "list", "-b", "127.0.0.1:1")
    assert done.code == 1
    assert "no broker at 127.0.0.1:1 (Connection refused)" in done.errors
    assert "`minikafka broker --listen 127.0.0.1:1 --data DIR`" in done.errors


def test_a_name_that_is_unknown(call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    def unknown(*_: object, **__: object) -> None:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    done = call("topics", "list", "-b", "kafka:9092")
    assert done.code == 1
    assert done.errors.startswith("minikafka: no broker at kafka:9092 (Name or service not known)")


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        (b"SSH-2.0-OpenSSH_9.9\r\n", "is not a Kafka broker: it sent"),
        (b"", "closed the connection; it may be stopping"),
    ],
    ids=["another protocol", "closes"],
)
def test_a_server_that_is_no_broker(answer: bytes, words: str, call: Call) -> None:
    def serve(connection: socket.socket) -> None:
        connection.recv(100)
        connection.sendall(answer)

    with listener(serve) as address:
        done = call("consume", "t", "-b", address)
    assert done.code == 1
    assert f"minikafka: {address} {words}" in done.errors


def test_a_server_that_says_nothing(call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection_check, "NOTICE_AFTER_S", 0.1)
    monkeypatch.setattr(connection_check, "GIVE_UP_AFTER_S", 0.5)

    def wait_for_the_end(connection: socket.socket) -> None:
        while connection.recv(100):
            pass

    with listener(wait_for_the_end) as address:
        done = call("offsets", "-b", address)
    notice, error = done.errors.splitlines()
    assert done.code == 1
    assert notice == f"minikafka: no response from {address} yet; still waiting"
    assert f"no broker at {address} (no response)" in error


def test_a_person_is_told_within_two_seconds() -> None:
    assert connection_check.NOTICE_AFTER_S <= 1.5  # the rest is for Python to start


def test_one_of_several_addresses_is_enough(call: Call, address: str) -> None:
    started = time.monotonic()
    assert call("topics", "list", "-b", f"127.0.0.1:1,{address}").code == 0
    assert time.monotonic() - started < connection_check.GIVE_UP_AFTER_S
