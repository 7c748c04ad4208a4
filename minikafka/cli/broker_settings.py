"""Combines the config file and the options of `minikafka broker` into the config of one node.

`--set` overrides the file, and `--node-id`, `--data` and `--listen` override both.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import IO, TYPE_CHECKING, Any, NamedTuple

import click

from minikafka.cli.common import DEFAULT_ADDRESS, properties_in, warn
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.file import likely_mistakes, open_listeners, read_file
from minikafka.engine.broker.settings.listeners import PROTOCOL_MAP, Listener, check_unsecured

if TYPE_CHECKING:
    from minikafka.engine.broker.settings.cluster_file import Membership

OPTIONS = {
    "node.id": "--node-id",
    "broker.id": "--node-id",
    "log.dirs": "--data",
    "log.dir": "--data",
}
"""The settings that have their own option."""

CLUSTER_SETTINGS = {"controller.quorum.voters", "process.roles"}
"""A cluster node's config file has at least one of these settings."""


class Settings(NamedTuple):
    """A node's settings, before their values are parsed."""

    written: dict[str, str]
    """Everything in the file and in `--set`, including the settings of the cluster."""
    given: dict[str, Any]
    """The settings for `BrokerConfig`, after the options have been applied."""
    without_effect: list[str]

    def config(self) -> BrokerConfig:
        unused = {name: self.written[name] for name in self.without_effect if name in self.written}
        return BrokerConfig.of(self.given).replace(without_effect=unused)


class NodeSetup(NamedTuple):
    """What the command needs to start a node."""

    config: BrokerConfig
    without_effect: list[str]
    role: str = "broker"
    membership: Membership | None = None


def node_setup(
    file: IO[bytes] | None,
    overrides: dict[str, str],
    node_id: int | None,
    data: str | None,
    listen: tuple[str, ...],
) -> NodeSetup:
    """Raises UsageError or ConfigError for wrong settings, and warns about doubtful ones."""
    check_overrides(overrides, listen)
    settings = read_settings(file, overrides)
    given = settings.given
    if node_id is not None:
        given["node.id"] = node_id
    if data is not None:
        given["log.dirs"] = [data]
    if listen and "advertised.listeners" not in overrides:
        given.pop("advertised.listeners", None)  # they belong to the replaced listeners
    if listen or "listeners" not in given:
        replace_listeners(given, listen or (DEFAULT_ADDRESS,))
    if "log.dirs" not in given and file is None:  # with a file, Kafka's default applies
        raise click.UsageError("specify a directory for the broker's files: --data DIR")
    if settings.written.keys() & CLUSTER_SETTINGS:
        return cluster_node(settings, listen)
    config = settings.config()
    warn_if_open(settings.written, config.every_listener)
    return NodeSetup(config, settings.without_effect)


def check_overrides(overrides: dict[str, str], listen: tuple[str, ...]) -> None:
    for name, value in overrides.items():
        if name in OPTIONS:
            raise click.UsageError(f"{name} = {value}: use {OPTIONS[name]} instead")
    if listen and "listeners" in overrides:
        raise click.UsageError("use either --listen or --set listeners=…, not both")


def read_settings(file: IO[bytes] | None, overrides: dict[str, str]) -> Settings:
    if file is None and not overrides:
        return Settings({}, {}, [])
    in_file = {} if file is None else properties_in(file)
    given, without_effect = read_file(in_file, overrides)
    written = in_file | overrides
    for mistake in likely_mistakes(written | given):
        warn(mistake)
    if "listeners" in overrides and "advertised.listeners" in in_file.keys() - overrides:
        warn(f"--set listeners keeps advertised.listeners = {written['advertised.listeners']}")
    return Settings(written, given, without_effect)


def replace_listeners(given: dict[str, Any], addresses: tuple[str, ...]) -> None:
    """Give each address a plain listener: PLAINTEXT, PLAINTEXT_2 and so on."""
    if "listeners" in given:
        check_unsecured(given["listeners"], given.get(PROTOCOL_MAP, ""), "--listen")
    first, *others = dict.fromkeys(addresses)
    more = {f"PLAINTEXT_{number}": address for number, address in enumerate(others, 2)}
    named = {"PLAINTEXT": first, **more}
    given["listeners"] = ",".join(f"{name}://{address}" for name, address in named.items())
    if more:
        protocols = [given.get(PROTOCOL_MAP), *(f"{name}:PLAINTEXT" for name in more)]
        given[PROTOCOL_MAP] = ",".join(filter(None, protocols))


def cluster_node(settings: Settings, listen: tuple[str, ...]) -> NodeSetup:
    """The setup of a node whose settings name its roles or its controllers."""
    from minikafka.engine.broker.settings import cluster_file
    from minikafka.engine.broker.storage.identity import METADATA_DIRECTORY
    from minikafka.engine.raft.quorum_state import FILE as QUORUM_STATE

    written, given, without_effect = settings
    role = "controller" if cluster_file.is_only_controller(written) else "broker"
    if len(listen) > 1 and role == "controller":
        raise click.UsageError("a controller takes one --listen; for more, set listeners")
    if listen:
        written = cluster_file.with_listeners(written, given["listeners"])
        if role == "controller":
            given["listeners"] = written["listeners"]
    config = Settings(written, given, without_effect).config()
    (data,), listeners = config.log_dirs, config.every_listener
    is_member = os.path.exists(os.path.join(data, METADATA_DIRECTORY, QUORUM_STATE))
    membership = cluster_file.membership_of(written, config.node_id, is_member=is_member)
    if membership is not None and (is_member or not (membership.is_alone and membership.is_broker)):
        without_effect = [name for name in without_effect if name not in cluster_file.USED]
        listeners += membership.listeners
    warn_if_open(written, listeners)
    return NodeSetup(config, without_effect, role, membership)


def warn_if_open(written: dict[str, str], listeners: Iterable[Listener]) -> None:
    """Warn about listeners that other machines can use without authentication."""
    opened = dict.fromkeys(f"{name}://{at.host}:{at.port}" for name, at, _ in listeners)
    for mistake in open_listeners(written | {"listeners": ",".join(opened)}):
        warn(mistake)
