"""`minikafka topics | offsets | log-dirs | configs | quotas`: inspect and change a cluster."""

from __future__ import annotations

import json
from typing import Any

import click

from minikafka.cli.common import Group, Server, as_json, bootstrap, settings, show, warn
from minikafka.cli.connection_check import administer, change_each, no_leader, require_leaders


@click.group(cls=Group)
def topics() -> None:
    """List, create, delete and describe topics."""


@topics.command("list")
@bootstrap
@as_json
def list_topics(server: Server, json_: bool) -> None:
    """Print the names of all topics."""
    with administer(server) as admin:
        for name in sorted(admin.list_topics()):
            click.echo(json.dumps({"topic": name}) if json_ else name)


@topics.command("create")
@click.argument("topic")
@click.option(
    "--partitions",
    type=click.IntRange(min=1),
    help="Number of partitions.  [default: the broker's num.partitions]",
)
@click.option(
    "--replication-factor",
    type=click.IntRange(min=1),
    help="Number of brokers that keep a copy of each partition.  "
    "[default: the broker's default.replication.factor]",
)
@settings
@bootstrap
def create_topic(
    topic: str,
    partitions: int | None,
    replication_factor: int | None,
    configs: tuple[tuple[str, str], ...],
    server: Server,
) -> None:
    """Create a topic."""
    import minikafka as mk

    with administer(server) as admin:
        admin.create_topics([mk.NewTopic(topic, partitions, replication_factor, dict(configs))])


@topics.command("delete")
@click.argument("names", metavar="TOPIC...", nargs=-1, required=True)
@bootstrap
def delete_topics(names: tuple[str, ...], server: Server) -> None:
    """Delete topics and all their records.

    If one of the topics does not exist, none is deleted.
    """
    with administer(server, names) as admin:
        if len(names) > 1:
            admin.describe_topics(names)
        change_each("deleted", names, lambda name: admin.delete_topics([name]))


@topics.command("describe")
@click.argument("names", metavar="[TOPIC...]", nargs=-1)
@click.option("--offline", is_flag=True, help="Show only partitions without a leader.")
@click.option(
    "--under-replicated",
    is_flag=True,
    help="Show only partitions with a replica that is out of sync.",
)
@bootstrap
@as_json
def describe_topics(
    names: tuple[str, ...], offline: bool, under_replicated: bool, server: Server, json_: bool
) -> None:
    """Show each topic's partitions, with leaders and replicas.

    Without a TOPIC, all topics are shown.
    """
    from dataclasses import asdict

    with administer(server, names) as admin:
        wanted = list(dict.fromkeys(names)) or sorted(admin.list_topics())
        described = admin.describe_topics(wanted)
    rows = [
        {"topic": name, **asdict(partition)}
        for name in wanted
        for partition in described[name].partitions
        if not (offline or under_replicated)
        or (offline and partition.leader < 0)
        or (under_replicated and len(partition.in_sync_replicas) < len(partition.replicas))
    ]
    show(rows, json_)


@topics.command("grow")
@click.argument("topic")
@click.option(
    "--partitions", type=click.IntRange(min=1), required=True, help="The new number of partitions."
)
@bootstrap
def grow_topic(topic: str, partitions: int, server: Server) -> None:
    """Add partitions to a topic.

    Existing keys may then map to different partitions. Partitions cannot be removed.
    """
    with administer(server, [topic]) as admin:
        admin.create_partitions({topic: partitions})


@topics.command("trim")
@click.argument("topic")
@click.option(
    "--partition", type=click.IntRange(min=0), required=True, help="The partition to delete from."
)
@click.option(
    "--before",
    type=click.IntRange(min=-1),
    required=True,
    help="The offset of the first record to keep; -1 keeps none.",
)
@bootstrap
def trim_topic(topic: str, partition: int, before: int, server: Server) -> None:
    """Delete the oldest records in a partition.

    Prints the partition's new start offset.
    """
    with administer(server, [topic]) as admin:
        require_leaders(admin, [(topic, partition)])
        (begin,) = admin.delete_records({(topic, partition): before}).values()
    click.echo(begin)


@click.command()
@click.argument("names", metavar="[TOPIC...]", nargs=-1)
@bootstrap
@as_json
def offsets(names: tuple[str, ...], server: Server, json_: bool) -> None:
    """Show the start and end offsets of partitions.

    The end is the offset that the next record will get. Without a TOPIC, all topics are shown.
    """
    import minikafka as mk

    with administer(server, names) as admin, mk.Consumer(server.tool_configs()) as consumer:
        described = admin.describe_topics(list(names) or sorted(admin.list_topics()))
        leaders = {
            mk.TopicPartition(name, partition.partition): partition.leader
            for name, topic in described.items()
            for partition in topic.partitions
        }
        online = [tp for tp, leader in leaders.items() if leader >= 0]
        for tp in sorted(leaders.keys() - online)[:1]:
            warn(no_leader(tp))
        begin, end = consumer.beginning_offsets(online), consumer.end_offsets(online)
    show([{**tp._asdict(), "begin": begin.get(tp), "end": end.get(tp)} for tp in leaders], json_)


@click.command("log-dirs")
@bootstrap
@as_json
def log_dirs(server: Server, json_: bool) -> None:
    """Show the location and disk usage of each partition."""
    with administer(server) as admin:
        directories = admin.describe_log_dirs()
    rows = [
        {"broker": found.broker, "directory": found.path, **tp._asdict(), "size_bytes": size}
        for found in directories
        for tp, size in sorted(found.partition_bytes.items())
    ]
    show(rows, json_)


# --- configs -----------------------------------------------------------------------
KIND = click.Choice(["topic", "group", "broker", "logger"])


@click.group(cls=Group)
def configs() -> None:
    """Show and change topic, group and broker configs."""


def check_name(kind: str, name: str) -> None:
    if (
        kind in ("broker", "logger")
        and name
        and not (name.isdecimal() and len(name) < 11 and int(name) < 1 << 31)
    ):
        raise click.UsageError(f"a broker id must be a number, not {name!r}")
    if kind == "logger" and not name:
        raise click.UsageError("loggers are per broker: specify a broker id")


def named_topics(kind: str, name: str) -> list[str]:
    """The topic that the command refers to, as a list. Empty for other resources."""
    return [name] if kind == "topic" else []


@configs.command("describe")
@click.argument("kind", type=KIND)
@click.argument("name")
@click.option("--all", "all_", is_flag=True, help="Include configs that have their default value.")
@bootstrap
@as_json
def describe_configs(kind: str, name: str, all_: bool, server: Server, json_: bool) -> None:
    """Show configs, and where each was set.

    NAME is a topic, a group or a broker id. `broker ""` shows the cluster-wide defaults, and
    `logger ID` shows a broker's log levels.
    """
    check_name(kind, name)
    with administer(server, named_topics(kind, name)) as admin:
        (found,) = admin.describe_configs([(kind, name)]).values()
    for entry in sorted(found.values(), key=lambda entry: entry.name):
        if all_ or entry.source.name != "DEFAULT_CONFIG":
            row = {"config": entry.name, "value": entry.value, "source": entry.source.name}
            text = f"{entry.name}={'' if entry.value is None else entry.value}  {row['source']}"
            click.echo(json.dumps(row) if json_ else text)


@configs.command("alter")
@click.argument("kind", type=KIND)
@click.argument("name")
@settings
@click.option("--unset", multiple=True, metavar="KEY", help="Reset a config to its default.")
@bootstrap
def alter_configs(
    kind: str,
    name: str,
    configs: tuple[tuple[str, str], ...],
    unset: tuple[str, ...],
    server: Server,
) -> None:
    """Change the configs for a topic, group or broker.

    NAME is a topic, a group or a broker id. `broker ""` changes all brokers, and `logger ID`
    changes a broker's log levels until it restarts. If any change is rejected, none is applied.
    """
    check_changes(dict(configs), unset)
    check_name(kind, name)
    with administer(server, named_topics(kind, name)) as admin:
        admin.alter_configs({(kind, name): {**dict(configs), **dict.fromkeys(unset)}})


def check_changes(wanted: dict[str, str], unset: tuple[str, ...]) -> None:
    both = sorted(wanted.keys() & set(unset))
    if both:
        raise click.UsageError(f"{both[0]} has both --set and --unset: choose one")
    if not wanted and not unset:
        raise click.UsageError("nothing to change: use --set key=value or --unset key")


# --- quotas ------------------------------------------------------------------------
@click.group(cls=Group)
def quotas() -> None:
    """Show and change client quotas."""


def entity(command: Any) -> Any:
    """Add the options that select a quota entity."""
    for kind, what in (("ip", "IP address"), ("user", "user"), ("client-id", "client id")):
        text = f'Quotas for this {what}; "" is the default for each {what} without quotas.'
        command = click.option(f"--{kind}", metavar="NAME", help=text)(command)
    return command


@quotas.command("describe")
@entity
@bootstrap
@as_json
def describe_quotas(
    client_id: str | None, user: str | None, ip: str | None, server: Server, json_: bool
) -> None:
    """Show the quotas that are set."""
    from minikafka.engine.runtime.journal import word

    with administer(server) as admin:
        found = admin.describe_quotas(named_entity(client_id, user, ip))
    for each in found:
        row = {"entity": dict(each.entity), "quotas": dict(each.quotas)}
        named = each.entity.items()
        target = ", ".join(f"{kind} {word(name) if name else '<default>'}" for kind, name in named)
        limits = " ".join(f"{word(key)}={value:.15g}" for key, value in each.quotas.items())
        click.echo(json.dumps(row) if json_ else f"{target}: {limits}")


@quotas.command("alter")
@entity
@settings
@click.option("--unset", multiple=True, metavar="KEY", help="Remove a quota.")
@bootstrap
def alter_quotas(
    client_id: str | None,
    user: str | None,
    ip: str | None,
    configs: tuple[tuple[str, str], ...],
    unset: tuple[str, ...],
    server: Server,
) -> None:
    """Set or remove quotas.

    For example, `--client-id reports --set producer_byte_rate=1000000` lets the client "reports"
    send 1 MB per second to each broker. If any change is rejected, none is applied.
    """
    target = named_entity(client_id, user, ip)
    if not target:
        raise click.UsageError(
            "specify whose quotas to change: --client-id NAME, --user NAME, both, or --ip ADDRESS"
        )
    check_changes(dict(configs), unset)
    limits: dict[str, float | None] = dict.fromkeys(unset)
    for key, value in configs:
        try:
            limits[key] = float(value)
        except ValueError:
            raise click.UsageError(f"{key}={value}: a quota must be a number") from None
    with administer(server) as admin:
        admin.alter_quotas(target, limits)


def named_entity(client_id: str | None, user: str | None, ip: str | None) -> dict[str, str | None]:
    given = {"client-id": client_id, "user": user, "ip": ip}
    return {kind: name or None for kind, name in given.items() if name is not None}
