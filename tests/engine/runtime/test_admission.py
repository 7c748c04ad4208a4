"""Connection admission: who may connect, and that no client can be locked out permanently."""

from __future__ import annotations

import logging
import socket

import pytest

from minikafka.engine.admin import Admin
from minikafka.engine.launch.serve import local_broker
from minikafka.wire.errors import KafkaError

BROKER = ("broker", "1")


def test_a_defect_in_admission_ends_neither_the_broker_nor_a_connection(
    caplog: pytest.LogCaptureFixture,
) -> None:
    def broken(address: str) -> int:
        raise ZeroDivisionError(address)

    with local_broker() as broker, caplog.at_level(logging.ERROR, "minikafka"):
        broker.node.max_connections_from = broken  # type: ignore[attr-defined]
        for _ in range(2):
            with Admin(broker.address) as admin:
                assert admin.list_topics() == {}
    assert "ZeroDivisionError('127.0.0.1')" in caplog.text


@pytest.mark.parametrize(
    "configs",
    [
        {"max.connections.per.ip.overrides": "x"},
        {"max.connections": "0"},
        {"max.connections.per.ip": "0"},
    ],
)
def test_a_limit_that_would_lock_everybody_out_is_refused(configs: dict[str, str]) -> None:
    with local_broker() as broker:
        with Admin(broker.address) as admin, pytest.raises(KafkaError, match=r"max\.connections"):
            admin.alter_configs({BROKER: configs})
        with Admin(broker.address) as admin:
            assert admin.list_topics() == {}


def test_a_limit_of_one_connection_can_be_taken_back_by_a_client_that_opens_two() -> None:
    """Mimics kafka-configs, to which Apache Kafka would no longer respond."""
    with local_broker() as broker:
        with Admin(broker.address) as admin:
            admin.alter_configs({BROKER: {"max.connections": "1"}})
        host, _, port = str(broker.address).rpartition(":")
        with (
            socket.create_connection((host, int(port)), timeout=120),
            Admin(broker.address, request_timeout_ms=5000) as admin,
        ):
            admin.alter_configs({BROKER: {"max.connections": None}})
        assert broker.node.max_connections > 5  # type: ignore[attr-defined]


def test_whoever_lets_only_others_in_can_take_it_back() -> None:
    others = {"max.connections.per.ip": "0", "max.connections.per.ip.overrides": "10.0.0.1:5"}
    with local_broker() as broker:
        for configs in (others, dict.fromkeys(others)):
            with Admin(broker.address) as admin:
                admin.alter_configs({BROKER: configs})
        assert broker.node.max_connections_from("10.0.0.2") > 5  # type: ignore[attr-defined]
