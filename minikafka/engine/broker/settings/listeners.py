"""Where a broker listens, and where it tells clients to connect.

      listeners=INSIDE://:9092,OUTSIDE://:9094
      advertised.listeners=INSIDE://broker-1:9092,OUTSIDE://kafka.example.com:19094
      listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:SASL_SSL

A client that connects to port 9094 learns that the broker is at kafka.example.com:19094. A client
that connects to port 9092 gets broker-1:9092. This way, each client stays within its own network.

Listener names are case-insensitive. The map gives the protocol of each listener; a name that is
itself a protocol needs no entry. See Kafka's SocketServerConfigs and KIP-103.

Differs: a listener at 0.0.0.0 that is not in `advertised.listeners` advertises this machine's name.
Kafka refuses it.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable
from typing import NamedTuple

from minikafka.engine.config import ConfigError, text_of
from minikafka.engine.security.config import PLAINTEXT as PLAINTEXT
from minikafka.engine.security.config import PROTOCOLS

PROTOCOL_MAP = "listener.security.protocol.map"
WILDCARDS = ("", "0.0.0.0", "::")
"""Hosts that mean all local addresses. Clients cannot connect to them."""

ADDRESS = re.compile(r"\[?([0-9a-zA-Z\-%._:]*)\]?:([0-9]{1,5})")


def elements(value: str) -> list[str]:
    """Split a comma-separated list from a properties file."""
    return [each.strip() for each in value.split(",") if each.strip()]


def only(names: Container[str], listeners: str) -> list[str]:
    """The listeners that have one of these upper-case names."""
    return [each for each in elements(listeners) if each.partition("://")[0].upper() in names]


class Endpoint(NamedTuple):
    """A host and a port. Host "" means all local addresses; port 0 means any free port."""

    host: str
    port: int

    @classmethod
    def parse(cls, text: str) -> Endpoint:
        """Parse "host:port", ":port" or "[::1]:port". Raises ValueError."""
        match = ADDRESS.fullmatch(text)
        if match is None or int(match[2]) >= 1 << 16:
            raise ValueError(text)
        return cls(match[1], int(match[2]))


class Listener(NamedTuple):
    """One listener. An advertised host "" or port 0 is filled in when the broker listens."""

    name: str
    endpoint: Endpoint
    advertised: Endpoint


def listeners_of(
    listeners: tuple[str, ...], advertised: tuple[str, ...] | None, protocol_map: str
) -> tuple[Listener, ...]:
    """The listeners that these three configs describe. Raises ConfigError."""
    protocols = protocols_of(protocol_map)
    endpoints = _endpoints("listeners", listeners)
    if not endpoints:
        raise ConfigError("listeners must name at least one listener, as PLAINTEXT://host:port")
    check_ports(listeners)
    for name in endpoints:
        protocol = protocols.get(name, name)
        if protocol not in PROTOCOLS:
            raise ConfigError(
                f"listeners: no protocol is known for {name}; set {PROTOCOL_MAP}={name}:{PLAINTEXT}"
                f" or, if it is for controllers, controller.listener.names={name}"
            )
    if advertised == ():
        raise ConfigError("advertised.listeners must not be empty; leave it out instead")
    advertised_endpoints = _endpoints("advertised.listeners", advertised or ())
    for name, endpoint in advertised_endpoints.items():
        if name not in endpoints:
            raise ConfigError(
                f"advertised.listeners: {name} is not among listeners: {', '.join(endpoints)}"
            )
        if endpoint.host in WILDCARDS[1:]:
            raise ConfigError(
                f"advertised.listeners: clients cannot connect to {endpoint.host}; specify the "
                "host or address by which they reach this machine"
            )
    return tuple(
        Listener(name, endpoint, advertised_endpoints.get(name, _without_wildcard(endpoint)))
        for name, endpoint in endpoints.items()
    )


def check_ports(listeners: Iterable[str]) -> None:
    """As in Kafka, only an IPv4 and an IPv6 address may share a port. Raises ConfigError."""
    hosts: dict[int, list[str]] = {}
    for host, port in _endpoints("listeners", tuple(listeners)).values():
        hosts.setdefault(port, []).append(host)
    for port, sharing in hosts.items():
        ipv4 = sum(bool(re.fullmatch(r"\d+(\.\d+){3}", host)) for host in sharing)
        ipv6 = sum(":" in host for host in sharing)
        if port and len(sharing) > 1 and (len(sharing), ipv4, ipv6) != (2, 1, 1):
            raise ConfigError(
                f"listeners: two of them have port {port}; give each its own port, unless one has "
                "an IPv4 address and the other an IPv6 address"
            )


def check_unsecured(listeners: str, protocol_map: str, option: str) -> None:
    """Raises ConfigError if this option's PLAINTEXT listener would replace a secured one."""
    for listener in elements(listeners):
        name = listener.partition("://")[0].upper()
        if (protocol := protocols_of(protocol_map).get(name, name)) in PROTOCOLS[1:]:
            raise ConfigError(
                f"{option} would replace the {protocol} listener with an open one; change the "
                "address in `listeners` instead"
            )


def _endpoints(config: str, given: tuple[str, ...]) -> dict[str, Endpoint]:
    """Parse a list of listeners into endpoints by name, in order."""
    found: dict[str, Endpoint] = {}
    for text in given:
        name, _, address = text.partition("://")
        try:
            endpoint = Endpoint.parse(address)
        except ValueError:
            raise ConfigError(f"{config} = {text}: must be PLAINTEXT://host:port") from None
        if name.upper() in found:
            raise ConfigError(f"{config} = {text_of(given)}: {name} is listed twice")
        found[name.upper()] = endpoint
    return found


def protocols_of(protocol_map: str) -> dict[str, str]:
    pairs = [each.rpartition(":") for each in protocol_map.upper().split(",") if protocol_map]
    if not all(name.strip() for name, _, _ in pairs):
        raise ConfigError(
            f"{PROTOCOL_MAP} = {protocol_map}: must be name:protocol, separated by commas"
        )
    return {name.strip(): protocol.strip() for name, _, protocol in pairs}


def _without_wildcard(endpoint: Endpoint) -> Endpoint:
    return endpoint._replace(host="") if endpoint.host in WILDCARDS else endpoint
