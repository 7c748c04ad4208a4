"""`minikafka mirror`: a Connect worker without HTTP that copies one cluster to another."""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from minikafka.cli.common import FILE, SECURITY_PREFIXES, Addresses, Pairs, Server, settings, warn
from minikafka.cli.connection_check import reach
from minikafka.cli.serving import run_until_stopped
from minikafka.engine.runtime.journal import word
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.connect import Worker
    from minikafka.connect.connectors.mirror import MirrorConfig
    from minikafka.engine.program import App, AsyncAdmin, AsyncConsumer

REPORT_MS = 1_000


@click.command()
@click.argument("source", type=Addresses(), metavar="FROM")
@click.argument("target", type=Addresses(), metavar="TO")
@click.option("--topics", default=".*", help="Patterns for the topics, separated by commas.")
@click.option("--groups", default=".*", help="Patterns for the groups, separated by commas.")
@click.option(
    "--aliases",
    nargs=2,
    metavar="A B",
    help="Name the two clusters, and copy `orders` to `A.orders`, as MirrorMaker 2 does.",
)
@click.option("--until-end", is_flag=True, help="Stop when all records so far are copied.")
@click.option("--from-config", type=FILE, help="A .properties file with client configs for FROM.")
@click.option("--to-config", "--command-config", type=FILE, help="The same for TO.")
@settings
def mirror(source: str, target: str, configs: Pairs, **options: Any) -> None:
    """Copy topics and group offsets from one cluster to another.

    Topics keep their names. The command prints how far it is behind, and continues where it
    stopped when it is started again.
    """
    theirs = Server(source, options.pop("from_config"))
    ours = Server(target, options.pop("to_config"))
    rest = dict(configs)
    for prefix, server in ("source.cluster.", theirs), ("target.cluster.", ours):
        starts = tuple(prefix + each for each in SECURITY_PREFIXES)
        names = [name for name in rest if name.startswith(starts)]
        server.override({name.removeprefix(prefix): rest.pop(name) for name in names})
    reach(theirs, "FROM")
    reach(ours, "TO")
    logging.basicConfig(format="minikafka: %(message)s")
    run_until_stopped(partial(run, source=theirs, configs=rest, **options), ours)


async def run(
    app: App,
    source: Server,
    configs: dict[str, str],
    topics: str,
    groups: str,
    aliases: tuple[str, str] | None,
    until_end: bool,
) -> None:
    from minikafka.connect import Worker
    from minikafka.connect.connectors import mirror
    from minikafka.connect.settings import security_of

    admins = app.admin(bootstrap_servers=source.configs()), app.admin()
    source_id, target_id = await mirror.require_two_clusters(*admins)
    alias, own_alias = aliases or (source_id, "target")
    common = {"source.cluster.bootstrap.servers": source.address, "source.cluster.alias": alias}
    common["target.cluster.alias"] = own_alias
    policy = mirror.PREFIXED if aliases else mirror.IDENTITY
    given = {**common, "topics": topics, "replication.policy.class": policy, **configs}
    files = [value for name, value in given.items() if name.endswith("store.location")]

    class MirrorSource(mirror.MirrorSource):
        """The worker stores `given` in TO, so the password for FROM must not be part of it."""

        def client_configs(self, side: str) -> dict[str, Any]:
            login = security_of(source.properties) if side == "source" else {}
            return super().client_configs(side) | login

    worker = Worker(
        {"mirror": {**given, "connector.class": "MirrorSource"}},
        plugins=[MirrorSource],
        **_settings(alias, files),
    )
    config = mirror.MirrorConfig.of(
        {k: v for k, v in given.items() if k in mirror.MirrorConfig.TABLE}
    )
    checkpoints = mirror.CheckpointConfig.of(common, groups=groups)
    if not aliases:
        await _require_free_names(app, source, config, worker, target_id)
    reader = app.consumer(bootstrap_servers=source.configs(), isolation_level="read_committed")
    read_ranges = partial(_read_ranges, admins[0], reader, config)

    ranges, child, shown = await read_ranges(), app.spawn(worker), ""
    while not await app.until(lambda: not child.alive, REPORT_MS):
        if not worker.is_ready:
            continue
        for task in worker.connectors.status("mirror")["tasks"]:
            if task["state"] == "FAILED" and task["worker_id"] == app.name:
                raise click.ClickException(task["trace"].partition("\n")[0])
        try:
            stored = worker.connectors.store.all_offsets()
            copied = await mirror.stored_progress(*admins, config, stored)
            is_synced = await mirror.sync_groups(*admins, checkpoints, copied)
            current = await read_ranges()
        except KafkaError as error:
            if not error.retriable:
                raise
            warn(f"{error}; trying again")
            continue
        ranges = (
            {each: ranges[each] for each in current if each in ranges} if until_end else current
        )
        line = _report(ranges, {each: progress.offset + 1 for each, progress in copied}, is_synced)
        if line != shown:
            click.echo(shown := line)
        if until_end and line.startswith("caught up"):
            return
    raise child.error or click.Abort()


async def _read_ranges(
    admin: AsyncAdmin, reader: AsyncConsumer, config: MirrorConfig
) -> dict[Any, tuple[int, int]]:
    """Where each partition that is to be copied begins and ends."""
    names = [name for name in await admin.list_topics() if config.name_of_copy(name)]
    found = await admin.describe_topics(names)
    partitions = [(name, each.partition) for name in names for each in found[name].partitions]
    firsts, ends = await reader.beginning_offsets(partitions), await reader.end_offsets(partitions)
    return {each: (firsts[each], end) for each, end in ends.items()}


def _settings(alias: str, key_files: list[str]) -> dict[str, Any]:
    """The worker's settings. A mirror leaves out topics with these names."""
    kinds = "config", "offset", "status"
    return {
        "group_id": f"mirror-{alias}",
        "group_instance_id": "mirror",  # a restart need not wait for the old session to end
        "allowed_paths": key_files,
        "offset_storage_partitions": 1,
        "status_storage_partitions": 1,
        **{f"{kind}_storage_topic": f"mm2-mirror-{kind}.{alias}.internal" for kind in kinds},
    }


async def _require_free_names(
    app: App, source: Server, config: MirrorConfig, worker: Worker, target_id: str
) -> None:
    """Without prefixes, a copy could mix with other records, or be copied back forever."""
    theirs, ours, reader = (
        app.admin(bootstrap_servers=source.configs()),
        app.admin(),
        app.consumer(),
    )
    reverse = (await theirs.list_consumer_groups()).get(f"mirror-{target_id}")
    if reverse is not None and reverse.state != "Empty":
        raise click.ClickException("a mirror in the other direction is running; use --aliases")
    existing = await ours.list_topics()
    if worker.settings.config.offset_storage_topic not in existing:  # this is the first run
        for name in await theirs.list_topics():
            if name in existing and config.name_of_copy(name):
                partitions = await reader.partitions_for(name)
                if await reader.beginning_offsets(partitions) != await reader.end_offsets(
                    partitions
                ):
                    hint = "delete it, leave it out of --topics, or use --aliases"
                    raise click.ClickException(f"topic {name} already has records in TO; {hint}")
    for client in theirs, ours, reader:
        await client.close()


def _report(
    ranges: dict[Any, tuple[int, int]], reached: dict[Any, int], is_synced: dict[str, bool]
) -> str:
    lag = sum(max(0, end - max(first, reached.get(tp, 0))) for tp, (first, end) in ranges.items())
    state = f"behind by {lag:,} offsets" if lag or ranges.keys() - reached else "caught up"
    topics, groups = {topic for topic, _ in ranges}, sum(is_synced.values())
    busy = ", ".join(word(group) for group in is_synced if not is_synced[group])
    more = busy and f"; not moved, because they have members in TO: {busy}"
    return f"{state}: topics {len(topics)}, partitions {len(ranges)}, groups {groups}{more}"
