"""Checks for a broker before a command runs, so that a wrong address is reported immediately.

A client silently retries for a minute, because a broker may come up at any moment. A user who has
mistyped a port should not have to wait for that. `reach` therefore sends its own ApiVersions
request, which every Kafka broker supports:

    connection refused, or unknown host name      an immediate error
    a response that is not from a Kafka broker    an immediate error
    no response yet                               a notice after 1 s, an error after 5 s

In the last case the broker may be paused. Or it may be loading a large log at startup, because it
accepts connections before that. With TLS, `reach` only connects, and the client reports everything
else.

`administer` creates a command's admin client, and suggests corrections for mistyped names:

    $ minikafka topics describe ordres
    minikafka: there is no topic ordres; did you mean orders?

A client also waits silently for a partition without a leader. Commands check for that first.
"""

from __future__ import annotations

import socket
import struct
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from difflib import get_close_matches
from threading import Timer
from typing import TYPE_CHECKING

import click

from minikafka.cli.common import Server, warn
from minikafka.engine.runtime.system import command_line
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.admin import Admin
    from minikafka.engine.client.arguments import TopicPartition

NOTICE_AFTER_S = 1.0
GIVE_UP_AFTER_S = 5.0
CHANGE_TIMEOUT_MS = 30_000
"""A change, such as creating many partitions, may take longer than `TOOL_TIMEOUTS` allow."""
OFFSETS = "__consumer_offsets"

_CORRELATION_ID = struct.pack(">i", 0x6D6B)
_HEADER = struct.pack(">hh", 18, 0) + _CORRELATION_ID + struct.pack(">h", -1)  # no client id
PROBE = struct.pack(">i", len(_HEADER)) + _HEADER
"""An ApiVersions request, version 0."""
TLS_ALERT = b"\x15\x03"


def reach(cluster: Server, option: str = "-b") -> None:
    """Fail unless a Kafka broker responds at one of the addresses."""
    cluster.ask_for_password()
    *others, last = cluster.address.split(",")
    uses_tls = str(cluster.properties.get("security.protocol")).strip().upper().endswith("SSL")
    problems, hint = [], f"specify another address with {option}"
    for server in (*others, last):
        timeout_s = GIVE_UP_AFTER_S if server is last else NOTICE_AFTER_S
        try:
            with notice(f"no response from {server} yet; still waiting"):
                response = ask(server, timeout_s, b"" if uses_tls else PROBE)
        except UnicodeError:
            raise click.UsageError(f"{server}: the host name is not valid") from None
        except OSError as error:
            problems.append(f"no broker at {server} ({error.strerror or 'no response'})")
            if isinstance(error, ConnectionRefusedError):
                start = command_line(["minikafka", "broker", "--listen", server, "--data", "DIR"])
                hint = f"start one with `{start}` or specify another with {option}"
            elif isinstance(error, TimeoutError):
                hint = f"if it is still starting, try again, or else specify another with {option}"
            continue
        if uses_tls or response[4:] == _CORRELATION_ID:
            return
        if response.startswith(TLS_ALERT):
            what, hint = "needs TLS", "set security.protocol to SSL or SASL_SSL in --command-config"
        elif response:
            what = f"is not a Kafka broker: it sent {response!r}"
        else:
            what = "closed the connection; it may be stopping, need TLS, or not be a Kafka broker"
        problems.append(f"{server} {what}")
    raise click.ClickException(f"{'; '.join(problems)}; {hint}")


def ask(server: str, timeout_s: float, probe: bytes = PROBE) -> bytes:
    """Send ApiVersions, and return the response's size and correlation id. Raises OSError."""
    host, _, port = server.rpartition(":")
    with socket.create_connection((host.strip("[]"), int(port)), timeout_s) as connection:
        connection.sendall(probe)
        try:
            return connection.recv(8) if probe else b""
        except ConnectionResetError, ConnectionAbortedError:
            return b""


@contextmanager
def notice(text: str) -> Iterator[None]:
    """Print a line on standard error if the `with` block is slow."""
    timer = Timer(NOTICE_AFTER_S, warn, [text])
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


@contextmanager
def administer(
    server: Server, topics: Iterable[str] = (), groups: Iterable[str] = ()
) -> Iterator[Admin]:
    """Check that a broker responds, and yield an Admin.

    `topics` and `groups` are the command's arguments. If one does not exist, the error suggests a
    similar name.
    """
    from minikafka.engine.admin import Admin
    from minikafka.engine.client.config import AdminConfig

    reach(server)
    with Admin(server.tool_configs(AdminConfig)) as admin:
        admin._node.broker_timeout_ms = max(admin._node.broker_timeout_ms, CHANGE_TIMEOUT_MS)
        try:
            require_coordinators(admin, groups)
            yield admin
        except KafkaError as error:
            if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                require("topic", topics, admin.list_topics(internal=True))
            elif error.code is ErrorCode.GROUP_ID_NOT_FOUND:
                require("group", groups, admin.list_consumer_groups())
            raise


def change_each(verb: str, names: Iterable[str], change: Callable[[str], object]) -> None:
    """Change each name once, in turn. After a failure, the error lists those that were changed."""
    from minikafka.engine.runtime.journal import word

    changed: list[str] = []
    for name in dict.fromkeys(names):
        try:
            change(name)
        except KafkaError as error:
            if not changed:
                raise
            raise click.ClickException(
                f"{verb} {', '.join(changed)}, and stopped at {word(name)}: {error}"
            ) from error
        changed.append(word(name))


def leaderless(admin: Admin, topics: Iterable[str]) -> list[TopicPartition]:
    """The partitions of these topics that have no leader."""
    from minikafka.engine.client.arguments import TopicPartition

    described = admin.describe_topics(sorted(set(topics))).items()
    return [
        TopicPartition(name, row.partition)
        for name, topic in described
        for row in topic.partitions
        if row.leader < 0
    ]


def no_leader(partition: object) -> str:
    return f"{partition} has no leader; `minikafka topics describe --offline` shows its brokers"


def require_leaders(admin: Admin, partitions: Collection[tuple[str, int]]) -> None:
    """Fail if one of these partitions has no leader."""
    for tp in leaderless(admin, (topic for topic, _ in partitions)):
        if tp in partitions:
            raise click.ClickException(no_leader(tp))


def require_coordinators(admin: Admin, groups: Iterable[str]) -> None:
    """Fail if the partition that stores one of these groups has no leader."""
    if not groups or OFFSETS not in admin.list_topics(internal=True):
        return
    from minikafka.engine.group.coordinator import java_hash
    from minikafka.engine.runtime.journal import word

    rows = admin.describe_topics([OFFSETS])[OFFSETS].partitions
    for group in groups:
        row = rows[abs(java_hash(group)) % len(rows)]
        if row.leader < 0:
            raise click.ClickException(
                f"group {word(group)} has no coordinator, because {OFFSETS}-{row.partition} has "
                f"no leader; its brokers are {', '.join(map(str, row.replicas))}"
            )


def require(kind: str, names: Iterable[str], known: Iterable[str]) -> None:
    """Fail if one of the names is unknown."""
    from minikafka.engine.runtime.journal import word

    for name in names:
        if name not in known:
            hint = suggestion(name, known) or f"`minikafka {kind}s list` lists them"
            raise click.ClickException(f"there is no {kind} {word(name)}; {hint}")


def suggestion(name: str, known: Iterable[str]) -> str:
    """Suggest a similar name from `known`. Returns "" if there is none, or if `name` is known."""
    from minikafka.engine.runtime.journal import word

    matches = [] if name in known else get_close_matches(name, known, n=1)
    return f"did you mean {word(matches[0])}?" if matches else ""
