"""Listener configs: names, addresses, and the endpoints advertised to clients."""

from __future__ import annotations

import pytest

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.listeners import Endpoint, Listener
from minikafka.engine.config import ConfigError

MAP = "INSIDE:PLAINTEXT, outside:plaintext ,SECURE:SASL_SSL"


def listeners(at: str, advertised: str | None = None) -> tuple[Listener, ...]:
    return BrokerConfig.of(
        listeners=at, advertised_listeners=advertised, listener_security_protocol_map=MAP
    ).every_listener


@pytest.mark.parametrize(
    ("text", "endpoint"),
    [
        ("PLAINTEXT://:9092", ("", 9092)),
        ("PLAINTEXT://kafka-1.example:0", ("kafka-1.example", 0)),
        ("plaintext://[::1]:9093", ("::1", 9093)),
        ("PLAINTEXT://::1:9093", ("::1", 9093)),
        ("Inside://10.0.0.1:65535", ("10.0.0.1", 65535)),
    ],
)
def test_a_listener_has_a_name_a_host_and_a_port(text: str, endpoint: tuple[str, int]) -> None:
    name = text.partition(":")[0].upper()
    assert listeners(text) == ((name, endpoint, endpoint),)
    assert BrokerConfig.of(listeners=text, listener_security_protocol_map=MAP).listener == endpoint


def test_an_ipv4_and_an_ipv6_address_may_share_a_port() -> None:
    assert len(listeners("INSIDE://127.0.0.1:1,OUTSIDE://[::1]:1")) == 2


def test_every_listener_has_an_advertised_address() -> None:
    found = listeners(
        "INSIDE://:9092,OUTSIDE://0.0.0.0:9094,PLAINTEXT://[::]:9095",
        "outside://kafka.example.com:19094,INSIDE://:0",
    )
    assert [(each.name, each.advertised) for each in found] == [
        ("INSIDE", Endpoint("", 0)),  # the machine's name and the port that is bound
        ("OUTSIDE", Endpoint("kafka.example.com", 19094)),
        ("PLAINTEXT", Endpoint("", 9095)),
    ]


@pytest.mark.parametrize(
    ("at", "advertised", "message"),
    [
        ("a:1", None, "listeners = a:1: must be PLAINTEXT://host:port"),
        ("PLAINTEXT://a:99999", None, "must be PLAINTEXT://host:port"),
        ("PLAINTEXT://a b:1", None, "must be PLAINTEXT://host:port"),
        ("", None, "listeners must name at least one listener"),
        ("OTHER://a:1", None, "set listener.security.protocol.map=OTHER:PLAINTEXT"),
        ("INSIDE://a:1,inside://b:2", None, "inside is listed twice"),
        ("INSIDE://:9092,OUTSIDE://:9092", None, "two of them have port 9092"),
        ("INSIDE://127.0.0.1:1,OUTSIDE://127.0.0.2:1", None, "two of them have port 1"),
        ("INSIDE://localhost:1,OUTSIDE://[::1]:1", None, "two of them have port 1"),
        ("INSIDE://a:1", "PLAINTEXT://a:1", "PLAINTEXT is not among listeners: INSIDE"),
        ("INSIDE://:1", "INSIDE://0.0.0.0:1", "clients cannot connect to 0.0.0.0"),
        ("INSIDE://:1", "INSIDE://[::]:1", "clients cannot connect to ::"),
    ],
)
def test_listeners_that_cannot_be(at: str, advertised: str | None, message: str) -> None:
    with pytest.raises(ConfigError) as raised:
        listeners(at, advertised)
    assert message in str(raised.value)
