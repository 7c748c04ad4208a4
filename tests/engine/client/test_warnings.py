"""A client whose broker dies warns within seconds, recovers automatically, and loses nothing."""

from __future__ import annotations

import logging
import os
import signal
import socket
import time
from functools import partial
from pathlib import Path

import pytest

from bench.servers import Minikafka
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.listeners import Endpoint
from minikafka.engine.client import trouble
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.producer.producer import Producer
from minikafka.engine.runtime.tcp import Driver, Sockets
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import KafkaError
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time


def serve(data: Path, listen: str) -> Driver:
    """A broker that can be started again on the same files and port."""
    files = RealFiles(str(data))
    broker = Broker(BrokerConfig.of({"node.id": 1, "auto.create.topics.enable": False}))
    driver = Sockets().host(broker, listen=listen, files=files)
    with driver.entered():
        host, _, port = driver.address.rpartition(":")
        broker.advertised = Endpoint(host, int(port))
    return driver


soon = partial(wait_until, within_s=120)


def test_a_broker_dies_and_comes_back(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    broker = serve(tmp_path, "127.0.0.1:0")
    address = broker.address or ""

    def lines(client: str, words: str) -> list[str]:
        return [
            line for line in caplog.messages if line.startswith(f"{client}: ") and words in line
        ]

    with (
        Admin(address) as admin,
        # Otherwise `send` blocks if the producer has already noticed that its broker is gone.
        Producer(address, client_id="writer", metadata_recovery_strategy="none") as producer,
        Consumer(address, client_id="reader", auto_offset_reset="earliest") as consumer,
    ):
        admin.create_topics(NewTopic("t"))
        consumer.assign(("t", 0))
        producer.send("t", b"before").result()
        assert [record.value for record in consumer.poll(120_000)] == [b"before"]
        assert not caplog.messages
        broker.close()
        meanwhile = producer.send("t", b"meanwhile")
        soon(lambda: lines("writer", f"cannot reach {address}"))
        soon(lambda: consumer.poll(100) or lines("reader", f"cannot reach {address}"))
        time.sleep(0.5)
        assert not lines("admin", ""), "it has nothing to do"
        assert len(lines("reader", "cannot reach")) == 1, "once, not with each try"
        broker = serve(tmp_path, address)
        assert meanwhile.result(120_000).offset == 1
        assert [record.value for record in consumer.poll(120_000)] == [b"meanwhile"]
        soon(lambda: lines("writer", f"{address} is responding again after"))
        soon(lambda: lines("reader", f"{address} is responding again after"))
    assert {record.name for record in caplog.records} == {"minikafka.client"}
    assert {record.levelno for record in caplog.records} == {logging.WARNING}
    broker.close()


@pytest.mark.release
def test_a_broker_that_hangs_is_named(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with Minikafka(tmp_path / "broker") as broker, Consumer(broker.address) as consumer:
        with Admin(broker.address) as admin:
            admin.create_topics(NewTopic("t"))
        consumer.assign(("t", 0))
        assert consumer.poll(4_700) == [] == caplog.messages  # an empty topic is no trouble
        os.kill(broker.pid, signal.SIGSTOP)
        try:
            soon(lambda: consumer.poll(100) or caplog.messages)
            assert caplog.messages == [
                f"consumer: no response from {broker.address} yet; still waiting"
            ]
        finally:
            os.kill(broker.pid, signal.SIGCONT)
        soon(lambda: consumer.poll(100) or len(caplog.messages) > 1)
        assert f"{broker.address} is responding again after" in caplog.messages[1]


def test_a_topic_that_is_waited_for_is_named(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trouble, "PROPAGATION_US", 100 * MS)
    broker = serve(tmp_path, "127.0.0.1:0")
    with (
        Producer(broker.address or "", max_block_ms=1_500) as producer,
        pytest.raises(KafkaError, match="topic nowhere is unknown"),
    ):
        producer.send("nowhere", b"v")
    assert caplog.messages == ["producer: topic nowhere does not exist; waiting for it"]
    caplog.clear()
    with Admin(broker.address or "") as admin, Consumer(broker.address or "") as consumer:
        admin.create_topics(NewTopic("t", 2))
        consumer.assign(("t", 9))
        soon(lambda: consumer.poll(100) or caplog.messages)
    assert caplog.messages == [
        "consumer: topic t has no partition 9 (partition count: 2); waiting for it"
    ]
    broker.close()


def test_an_error_says_which_broker_could_not_be_reached() -> None:
    with (
        Admin("127.0.0.1:1", default_api_timeout_ms=300) as admin,
        pytest.raises(KafkaError, match=r"; cannot reach 127\.0\.0\.1:1 \(Connection refused\)"),
    ):
        admin.list_topics()


def test_the_simulator_is_quiet(caplog: pytest.LogCaptureFixture) -> None:
    sim = Simulator()
    broker = sim.broker()
    consumer = sim.consumer()
    consumer.assign(("t", 0))
    consumer.poll(100)
    broker.crash()
    sim.run(5_000)
    assert not caplog.messages


def test_an_error_names_the_address_that_has_not_answered() -> None:
    """The server accepts connections but never responds, like a broker loading a large log."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        wanted = f"no response from {address} yet"
        admin = Admin(address, default_api_timeout_ms=300)
        with admin, pytest.raises(KafkaError, match=wanted):
            admin.list_topics()
        producer = Producer(address, max_block_ms=300)
        with producer, pytest.raises(KafkaError, match=wanted):
            producer.send("t", b"x")
