"""`minikafka storage`: prepare a node's directory before it starts, as `kafka-storage` does.

$ id=$(minikafka storage random-uuid)
$ minikafka storage format --cluster-id $id --config controller.properties --standalone
$ minikafka storage format --cluster-id $id --config broker.properties
"""

from __future__ import annotations

import os
import re
import time
from random import Random
from typing import IO

import click

from minikafka.cli.common import Group, properties_in
from minikafka.engine.runtime.system import command_line


@click.group(cls=Group)
def storage() -> None:
    """Prepare a node's directory before its first start."""


@storage.command("random-uuid")
def random_uuid() -> None:
    """Print a new cluster id or directory id."""
    from minikafka.wire.types import random_uuid, uuid_text

    click.echo(uuid_text(random_uuid(Random(os.urandom(16)))))


@storage.command("format")
@click.option(
    "-c",
    "--config",
    "file",
    type=click.File("rb"),
    required=True,
    help="The node's properties file.",
)
@click.option(
    "-t", "--cluster-id", required=True, help="The cluster id. Use the same id on all nodes."
)
@click.option(
    "-s", "--standalone", is_flag=True, help="Make this node the only initial controller."
)
@click.option(
    "-I",
    "--initial-controllers",
    "initial",
    metavar="ID@HOST:PORT,...",
    help="The initial controllers. Use the same list on each of them. A directory id may follow "
    "each port.",
)
@click.option(
    "-N",
    "--no-initial-controllers",
    "later",
    is_flag=True,
    help="This controller joins an existing quorum.",
)
@click.option(
    "-g",
    "--ignore-formatted",
    is_flag=True,
    help="Do nothing if the directory is already formatted.",
)
@click.option(
    "-S",
    "--add-scram",
    "users",
    multiple=True,
    metavar="SCRAM-SHA-256=[name=NAME,password=PASSWORD]",
    help="A first user. Give the same users to all initial controllers.",
)
def format_storage(
    file: IO[bytes],
    cluster_id: str,
    standalone: bool,
    initial: str | None,
    later: bool,
    ignore_formatted: bool,
    users: tuple[str, ...],
) -> None:
    """Store a node's cluster id and initial controllers.

    A broker needs only --cluster-id, and so does a node whose file has controller.quorum.voters.
    """
    from minikafka.engine.broker.settings.cluster_file import VOTERS, membership_of
    from minikafka.engine.broker.settings.config import BrokerConfig
    from minikafka.engine.broker.settings.file import read_file
    from minikafka.engine.broker.storage.credentials import parse_credential
    from minikafka.engine.broker.storage.format import (
        format_directory,
        initial_voters,
        lone_voter,
        mark_as_member,
    )
    from minikafka.engine.broker.storage.identity import Identity
    from minikafka.engine.disk.files import RealFiles
    from minikafka.engine.log.checkpoint import META_PROPERTIES
    from minikafka.engine.raft.voters import VoterSet
    from minikafka.wire.types import random_uuid, uuid_text

    # Kafka 4 stores any text as it is. An empty id usually comes from an unset shell variable.
    if not (re.fullmatch(r"(?! )[^\\]+(?<! )", cluster_id) and cluster_id.isprintable()):
        raise click.UsageError(
            f"--cluster-id {cluster_id!r}: must be printable text without backslashes or "
            "surrounding spaces; try `minikafka storage random-uuid`"
        )
    credentials = [parse_credential(text, os.urandom(16)) for text in users]
    written = properties_in(file)
    config = BrokerConfig.of(read_file(written)[0])
    membership = membership_of(written, config.node_id, is_member=True)
    needs_choice = membership is not None and bool(membership.listeners) and not membership.voters
    options = "--standalone, --initial-controllers or --no-initial-controllers"
    if (standalone or initial is not None) and not needs_choice:
        raise click.UsageError(
            f"{file.name} describes only a broker or sets {VOTERS}; do not use {options}"
        )
    if standalone + (initial is not None) + later != 1 and needs_choice:
        raise click.UsageError(f"{file.name} is for a controller: choose one of {options}")
    random, voters = Random(os.urandom(16)), VoterSet()
    if membership is not None and standalone:
        voters = lone_voter(config.node_id, membership, random)
    elif membership is not None and initial is not None:
        voters = initial_voters(initial, cluster_id, membership.listeners[0].name)
        if config.node_id not in voters.by_id:
            raise click.UsageError(
                f"--initial-controllers {initial}: node {config.node_id} is not among them; choose "
                "--no-initial-controllers if it joins later"
            )
    own = voters.by_id.get(config.node_id)
    directory_id = uuid_text(own.directory_id if own is not None else random_uuid(random))
    (data,) = config.log_dirs
    files = RealFiles(data)
    if not files.exists(META_PROPERTIES):
        files.lock()  # prevents a starting node from formatting it concurrently
    elif ignore_formatted:
        click.echo(f"{data} is already formatted")
        return
    identity = Identity(cluster_id, config.node_id, directory_id)
    format_directory(files, identity, voters, time.time_ns() // 1_000, credentials)
    if membership is not None and len(membership.voters) == 1:
        mark_as_member(files, membership.voters)  # otherwise a lone voter would start stand-alone
    click.echo(f"formatted {data} for node {config.node_id} of cluster {cluster_id}")


@storage.command("convert")
@click.option(
    "-c",
    "--config",
    "file",
    type=click.File("rb"),
    required=True,
    help="The node's new properties file.",
)
def convert_storage(file: IO[bytes]) -> None:
    """Make a stand-alone broker the first node of a cluster.

    The broker keeps its topics and also becomes the first controller. Its settings must include
    process.roles = broker,controller and a controller listener. Other nodes join by naming that
    listener in controller.quorum.bootstrap.servers.
    """
    from minikafka.engine.broker.settings.cluster_file import SERVERS, membership_of
    from minikafka.engine.broker.settings.config import BrokerConfig
    from minikafka.engine.broker.settings.file import read_file
    from minikafka.engine.broker.storage.conversion import convert
    from minikafka.engine.broker.storage.format import lone_voter
    from minikafka.engine.disk.files import RealFiles

    written = properties_in(file)
    config = BrokerConfig.of(read_file(written)[0])
    membership = membership_of(written, config.node_id)
    if membership is None or not (membership.is_alone and membership.is_broker):
        raise click.UsageError(
            f"{file.name} must describe a broker and controller whose {SERVERS} is its own listener"
        )
    (data,) = config.log_dirs
    files = RealFiles(data)
    files.lock()
    (me,) = lone_voter(config.node_id, membership, Random(os.urandom(16)))
    convert(files, me, time.time_ns() // 1_000)
    at = me.listeners[0]
    start = command_line(["minikafka", "broker", "--config", file.name])
    click.echo(
        f"{data} now belongs to a cluster; start it with `{start}`, "
        f"and others with {SERVERS}={at.host}:{at.port}"
    )
