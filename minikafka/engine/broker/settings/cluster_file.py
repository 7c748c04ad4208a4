"""Reads a node's cluster and roles from its server.properties.

      process.roles=broker,controller                       or one of them
      node.id=1
      listeners=PLAINTEXT://:9092,CONTROLLER://:9093
      controller.listener.names=CONTROLLER                  the others are for clients
      controller.quorum.bootstrap.servers=kafka-1:9093      where to discover the controllers,
      controller.quorum.voters=1@kafka-1:9093,…             or a fixed list of them

With `voters`, every node has the same list, and it never changes. With `bootstrap.servers`, the
list is in the metadata log: `minikafka storage format` writes the first one, and voters can be
added and removed (KIP-853).

A broker runs stand-alone if its file lists no controllers. A node with both roles and no other
controller does too, unless `minikafka storage format` has prepared its directory so that other
brokers can join. A directory that a stand-alone broker has used is refused if the file names other
controllers, because no other log has its records. `minikafka storage convert` makes it the first
node of a cluster (conversion.py).

Differs: Kafka requires each directory to be formatted with the cluster id first. Here, a new
directory gets an id derived from `controller.quorum.voters`, so all nodes agree on it. See
broker/storage/format.py for a cluster without that list.

As in Kafka, a controller with a replaced disk may vote immediately if the list of voters is fixed.
Start it only while the other controllers have a leader, or committed metadata can be lost.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from hashlib import sha256
from typing import NamedTuple

from minikafka.engine.broker.settings.file import INTER_BROKER, INTER_BROKER_PROTOCOL
from minikafka.engine.broker.settings.listeners import (
    PLAINTEXT,
    PROTOCOL_MAP,
    Endpoint,
    Listener,
    elements,
    listeners_of,
    only,
)
from minikafka.engine.config import ConfigError
from minikafka.engine.raft.config import QuorumConfig
from minikafka.engine.raft.voters import Listener as VoterListener
from minikafka.engine.raft.voters import Voter, VoterSet
from minikafka.engine.security.config import PROTOCOLS
from minikafka.wire.types import uuid_text

CONTROLLER = "CONTROLLER"
"""The default name of the controller listener."""

ROLES, VOTERS, SERVERS, LISTENER_NAMES = (
    "process.roles",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "controller.listener.names",
)
USED = {ROLES, VOTERS, SERVERS, LISTENER_NAMES, INTER_BROKER, *QuorumConfig.TABLE.keys}
"""The settings that only cluster nodes use. They have no effect on a stand-alone broker."""

THIS_MACHINE = {"localhost", "127.0.0.1", "::1"}


class Membership(NamedTuple):
    """The cluster that a node belongs to, and its roles."""

    voters: VoterSet
    """The controllers, if they are fixed. Empty if the metadata log lists them."""
    listeners: tuple[Listener, ...] = ()
    """The node's controller listeners. Empty if it is only a broker."""
    is_broker: bool = True
    servers: tuple[str, ...] = ()
    """The bootstrap servers from which the node discovers the controllers."""
    is_alone: bool = False
    """Whether the node itself is the only bootstrap server."""
    inter_broker_listener: str = PLAINTEXT
    """The name of the listener for inter-broker traffic."""
    cluster_id: str = ""
    """The id for an empty directory, or "" if the settings do not determine one."""
    quorum: QuorumConfig = QuorumConfig.of()
    controller_listener: str = CONTROLLER
    """The name of the listener at which this node reaches the controllers."""


def fixed_voters(addresses: Mapping[int, str], listener: str = CONTROLLER) -> VoterSet:
    """Voters by node id, each with its "host:port". Raises ValueError."""
    return VoterSet(
        Voter(node_id, listeners=(VoterListener(listener, *Endpoint.parse(address)),))
        for node_id, address in addresses.items()
    )


def is_only_controller(settings: Mapping[str, str]) -> bool:
    """Whether these settings are for a dedicated controller."""
    return elements(settings.get(ROLES, "")) == ["controller"]


def membership_of(
    settings: Mapping[str, str], node_id: int, *, is_member: bool = False
) -> Membership | None:
    """The cluster these settings define, or None for a stand-alone broker. Raises ConfigError.

    `is_member` means that the node's directory is formatted for a cluster.
    """
    roles = elements(settings.get(ROLES, ""))
    given = f"{ROLES} = {','.join(roles)}"
    names = elements(settings.get(LISTENER_NAMES, "").upper()) or [CONTROLLER]
    addresses = _voters(settings.get(VOTERS, ""))
    voters, servers = fixed_voters(addresses, names[0]), _servers(settings.get(SERVERS, ""))
    is_voter = node_id in voters.by_id
    is_broker = "broker" in roles or not roles
    is_controller = "controller" in roles or (is_voter and not roles)
    if not set(roles) <= {"broker", "controller"}:
        raise ConfigError(f"{given}: must be broker, controller, or both")
    if is_broker and is_controller and len(voters) == 1 and not is_member:
        return None
    if not voters and not (servers and roles):
        if is_broker and (is_controller or not roles):
            return None
        raise ConfigError(f"{given}: set {SERVERS} to the addresses of the controllers")
    if voters and is_controller != is_voter:
        verb = "lists" if is_voter else "does not list"
        raise ConfigError(
            f"{given}: {VOTERS} {verb} node {node_id}; it must list exactly the controllers"
        )
    listeners = _listeners(settings, names)
    others = [each for each in _names(settings.get("listeners", "")) if each not in names]
    problem = _listener_problem(is_broker, is_controller, listeners, others, ", ".join(names))
    if problem:
        raise ConfigError(f"{given}: {problem}")
    voter_list = ",".join(f"{voter}@{address}" for voter, address in sorted(addresses.items()))
    return Membership(
        voters,
        listeners,
        is_broker,
        servers,
        is_controller and _names_only_itself(servers, settings, listeners),
        _inter_broker_listener(settings, others),
        uuid_text(sha256(voter_list.encode()).digest()[:16]) if voters else "",
        QuorumConfig.of(
            {name: settings[name] for name in QuorumConfig.TABLE.keys & settings.keys()}
        ),
        names[0],
    )


def _listener_problem(
    is_broker: bool,
    is_controller: bool,
    controller_listeners: Sequence[Listener],
    others: Sequence[str],
    names: str,
) -> str:
    """The problem with the listeners of a node that has these roles, or "" if there is none."""
    if is_controller and not controller_listeners:
        return f"listeners must include one of {LISTENER_NAMES} ({names}) for the other nodes"
    if controller_listeners and not is_controller:
        return (
            f"remove {controller_listeners[0].name} from listeners; {LISTENER_NAMES} reserves it "
            "for controllers"
        )
    if others and not is_broker:
        return (
            f"remove {others[0]} from listeners; a controller has only {LISTENER_NAMES} ({names})"
        )
    return ""


def with_listeners(settings: Mapping[str, str], listeners: str) -> dict[str, str]:
    """A copy of the settings with these client listeners.

    For a dedicated controller, the one address replaces the controller listener instead.
    """
    names = elements(settings.get(LISTENER_NAMES, "").upper()) or [CONTROLLER]
    is_controller = is_only_controller(settings)
    kept = {
        name: [] if is_controller else only(names, settings.get(name, ""))
        for name in ("listeners", "advertised.listeners")
    }
    own = f"{names[0]}://{listeners.partition('://')[2]}" if is_controller else listeners
    kept["listeners"].insert(0, own)
    changed = {name: ",".join(each) for name, each in kept.items()}
    replaced = INTER_BROKER, INTER_BROKER_PROTOCOL
    return {name: value for name, value in {**settings, **changed}.items() if name not in replaced}


def _voters(text: str) -> dict[int, str]:
    """Parse `controller.quorum.voters` into addresses by node id."""
    try:
        pairs = [each.split("@") for each in elements(text)]
        voters = {int(node_id): address for node_id, address in pairs}
        fixed_voters(voters)
    except ValueError:
        raise ConfigError(f"{VOTERS} = {text}: must be ID@HOST:PORT, …") from None
    return voters


def _servers(text: str) -> tuple[str, ...]:
    servers = elements(text)
    try:
        if all(Endpoint.parse(each).port for each in servers):
            return tuple(servers)
    except ValueError:
        pass
    raise ConfigError(f"{SERVERS} = {text}: must be HOST:PORT, …")


def _listeners(settings: Mapping[str, str], names: list[str]) -> tuple[Listener, ...]:
    """The controller listeners. As in Kafka, they need no protocol map if nothing is secured."""
    configured = tuple(only(names, settings.get("listeners", "")))
    advertised = tuple(only(names, settings.get("advertised.listeners", ""))) or None
    is_secured = any(name in PROTOCOLS[1:] for name in _names(settings.get("listeners", "")))
    protocols = "" if is_secured else ",".join(f"{name}:{PLAINTEXT}" for name in names)
    return (
        listeners_of(configured, advertised, settings.get(PROTOCOL_MAP, protocols))
        if configured
        else ()
    )


def _inter_broker_listener(settings: Mapping[str, str], names: list[str]) -> str:
    """`read_file` has checked that the broker has this listener."""
    name = settings.get(INTER_BROKER, settings.get(INTER_BROKER_PROTOCOL, "")).strip().upper()
    return name or (names[0] if names and PLAINTEXT not in names else PLAINTEXT)


def _names_only_itself(
    servers: tuple[str, ...], settings: Mapping[str, str], listeners: Iterable[Listener]
) -> bool:
    """Whether a controller's only bootstrap server is itself."""
    if len(servers) != 1:
        return False
    host, port = Endpoint.parse(servers[0])
    own = f"{settings.get('listeners', '')},{settings.get('advertised.listeners', '')}"
    hosts = {Endpoint.parse(each.partition("://")[2]).host for each in elements(own)}
    return host in hosts | THIS_MACHINE and port in {each.endpoint.port for each in listeners}


def _names(listeners: str) -> list[str]:
    return [each.partition("://")[0].upper() for each in elements(listeners)]
