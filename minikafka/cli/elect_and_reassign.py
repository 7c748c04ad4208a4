"""`minikafka quorum | elect | reassign`: show the quorum, elect leaders, and move partitions."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

import click

from minikafka.cli.common import Server, as_json, bootstrap, require_partitions, show, warn
from minikafka.cli.connection_check import administer
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.admin import Admin


@click.command()
@bootstrap
@as_json
def quorum(server: Server, json_: bool) -> None:
    """Show the active controller and the lag of each node."""
    with administer(server) as admin:
        found = admin.describe_quorum()
    others = {True: "follower", False: "observer"}
    end = max(each.log_end_offset for each in found.replicas)
    rows = [
        {
            "node": each.node_id,
            "role": "leader" if each.node_id == found.leader else others[each.is_voter],
            "epoch": found.leader_epoch,
            "log_end_offset": each.log_end_offset,
            "lag": end - each.log_end_offset,
        }
        for each in sorted(found.replicas, key=lambda each: each.node_id)
    ]
    show(rows, json_)


@click.command()
@click.argument("names", metavar="[TOPIC...]", nargs=-1)
@click.option(
    "--unclean",
    is_flag=True,
    help="Allow leaderless partitions to elect an out-of-sync replica. Any records "
    "that it lacks are lost.",
)
@bootstrap
@as_json
def elect(names: tuple[str, ...], unclean: bool, server: Server, json_: bool) -> None:
    """Make the first replica of each partition its leader again.

    Prints the partitions whose leader has changed. Without a TOPIC, this applies to all topics.
    If the election fails for one partition, the others still get their leaders.
    """
    with administer(server, names) as admin:

        def leaders() -> dict[tuple[str, int], int]:
            found = admin.describe_topics(names or admin.list_topics(internal=True)).items()
            return {
                (name, it.partition): it.leader for name, rows in found for it in rows.partitions
            }

        def show_partitions(changed: Iterable[tuple[str, int]]) -> None:
            show([{"topic": topic, "partition": partition} for topic, partition in changed], json_)

        before = leaders()
        try:
            show_partitions(admin.elect_leaders(before.keys() if names else None, unclean=unclean))
        except KafkaError:
            show_partitions(tp for tp, leader in leaders().items() if leader != before.get(tp))
            raise


@click.command()
@click.argument("topic", required=False)
@click.option("--partition", type=click.IntRange(min=0), help="The partition to move.")
@click.option("--to", "brokers", metavar="ID,ID,...", help="The brokers to move it to.")
@click.option("--cancel", is_flag=True, help="Cancel the move.")
@click.option(
    "--throttle",
    type=click.IntRange(min=1),
    metavar="BYTES",
    help="Limit each broker to this many bytes per second for moves. The limit must exceed the "
    "rate at which producers write, or the move never finishes.",
)
@click.option("--verify", is_flag=True, help="Remove all throttles if every move has finished.")
@bootstrap
@as_json
def reassign(
    topic: str | None,
    partition: int | None,
    brokers: str | None,
    cancel: bool,
    throttle: int | None,
    verify: bool,
    server: Server,
    json_: bool,
) -> None:
    """Move a partition to other brokers.

    For example, `reassign orders --partition 0 --to 3,1` moves the partition to brokers 3 and 1,
    with 3 as the preferred leader. Without a TOPIC, the partitions that are being moved are shown.
    """
    if (throttle is not None and brokers is None) or (verify and topic is not None):
        raise click.UsageError("--throttle needs --to, and --verify takes no TOPIC")
    wanted = None
    if topic is not None:
        if partition is None or cancel == (brokers is not None):
            raise click.UsageError("specify --partition, and either --to ID,ID,... or --cancel")
        if brokers is not None:
            if not all(each.strip().isdecimal() for each in brokers.split(",")):
                raise click.UsageError(f"--to {brokers}: must be broker ids, such as 3,1")
            wanted = [int(each) for each in brokers.split(",")]
            if len({*wanted}) < len(wanted):
                raise click.UsageError(f"--to {brokers}: lists a broker twice")
    with administer(server, [topic] if topic else []) as admin:
        if topic is not None and partition is not None:
            if throttle is not None and wanted is not None:
                begin_throttling(admin, topic, partition, wanted, throttle)
            admin.reassign_partitions({(topic, partition): wanted})
            return
        moving = admin.list_reassignments()
        if verify and not moving:
            end_throttling(admin)
    rows = [
        {
            "topic": topic,
            "partition": partition,
            "replicas": found.replicas,
            "adding": found.adding,
            "removing": found.removing,
        }
        for (topic, partition), found in moving.items()
    ]
    show(rows, json_)


RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
LEADERS, FOLLOWERS = LISTS = (
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
)


def begin_throttling(
    admin: Admin, topic: str, partition: int, wanted: list[int], rate: int
) -> None:
    """Throttle the brokers that a partition moves between, as kafka-reassign-partitions does."""
    (described,) = admin.describe_topics([topic]).values()
    require_partitions(topic, [each.partition for each in described.partitions], [partition])
    before = described.partitions[partition].replicas
    live = admin.describe_cluster().brokers
    if missing := sorted({*wanted} - {*live, *before}):
        raise click.ClickException(f"broker {missing[0]} is not running, so it cannot be throttled")
    (configs,) = admin.describe_configs([("topic", topic)]).values()
    lists = {}
    for name, brokers in (LEADERS, before), (FOLLOWERS, set(wanted) - set(before)):
        others = (configs[name].value or "").split(",")  # from earlier reassignments
        replicas = {*others, *(f"{partition}:{broker}" for broker in brokers)} - {""}
        lists[name] = "*" if "*" in others else ",".join(sorted(replicas))
    limits = dict.fromkeys(RATES, rate)
    alive = [each for each in live if each in {*before, *wanted}]
    involved = {("broker", str(broker)): limits for broker in alive}
    admin.alter_configs({("topic", topic): lists, **involved})
    warn(
        "replication is throttled until the move finishes and `minikafka reassign --verify` is run"
    )


def end_throttling(admin: Admin) -> None:
    """Remove all replication throttles, including those that other tools have set."""
    topics = {("topic", name): dict.fromkeys(LISTS) for name in admin.list_topics(internal=True)}
    brokers = admin.describe_cluster().brokers
    limits = {("broker", str(broker)): dict.fromkeys(RATES) for broker in brokers}
    admin.alter_configs({**topics, **limits})
