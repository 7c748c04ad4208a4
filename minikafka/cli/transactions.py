"""`minikafka transactions list | describe | abort`: find and end transactions that block readers.

    $ minikafka transactions list --topic orders
    topic orders  partition 0  start offset 2   producer id 7  transactional id checkout
    topic orders  partition 1  start offset 40  producer id 3  transactional id none

The second transaction hangs: no coordinator knows it. See admin/transactions.py.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from minikafka.cli.common import Group, Server, as_json, bootstrap, require_partitions, show
from minikafka.cli.connection_check import administer, require, require_leaders
from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.runtime.journal import word
from minikafka.engine.runtime.system import command_line
from minikafka.support.escaping import escaped

if TYPE_CHECKING:
    from minikafka.engine.admin import Admin
    from minikafka.engine.admin.transactions import ProducerState


@click.group(cls=Group)
def transactions() -> None:
    """List, describe and abort transactions."""


@transactions.command("list")
@click.option("--topic", help="List the open transactions in this topic's partitions instead.")
@bootstrap
@as_json
def list_transactions(topic: str | None, server: Server, json_: bool) -> None:
    """Print all transactional ids and their states.

    With --topic, a transaction that keeps showing no transactional id hangs.
    """
    with administer(server, [topic] if topic else []) as admin:
        if topic is None:
            rows = [each._asdict() for each in sorted(admin.list_transactions().values())]
        else:
            rows = [as_row(admin, tp, producer) for tp, producer in open_in(admin, topic)]
    show(rows, json_)


@transactions.command("describe")
@click.argument("names", metavar="[ID...]", nargs=-1)
@bootstrap
@as_json
def describe_transactions(names: tuple[str, ...], server: Server, json_: bool) -> None:
    """Show each transaction's state, producer and partitions.

    An ID is a transactional id. Without one, all are shown.
    """
    with administer(server) as admin:
        known = admin.list_transactions()
        require("transaction", names, known)
        found = admin.describe_transactions(names or sorted(known)).values()
    rows = [{**each._asdict(), "partitions": tuple(map(str, each.partitions))} for each in found]
    show(rows, json_)


@transactions.command("abort")
@click.argument("name", metavar="[ID]", required=False)
@click.option("--topic", help="The topic of a hanging transaction.")
@click.option("--partition", type=click.IntRange(min=0), help="Its partition.")
@click.option("--start-offset", type=click.IntRange(min=0), help="The offset of its first record.")
@bootstrap
def abort_transaction(name: str | None, server: Server, **hanging: Any) -> None:
    """Abort a transaction, and fence its producer.

    ID is its transactional id. A hanging transaction has none: name it with the three options,
    which `minikafka transactions list --topic TOPIC` shows.

    A transaction hangs if a partition has it open, but no coordinator knows it. It never times out.
    """
    if any((value is None) == (name is None) for value in hanging.values()):
        raise click.UsageError("specify either an ID, or --topic, --partition and --start-offset")
    with administer(server, [hanging["topic"]] if name is None else []) as admin:
        if name is None:
            abort_hanging(admin, **hanging)
            return
        known = admin.list_transactions()
        require("transaction", [name], known)
        if (state := known[name].state) != "Ongoing":
            raise click.ClickException(f"{word(name)} has no open transaction: it is in {state}")
        admin.force_terminate_transaction(name)


def abort_hanging(admin: Admin, topic: str, partition: int, start_offset: int) -> None:
    for tp, producer in open_in(admin, topic, partition):
        if producer.start_offset == start_offset:
            if name := transactional_id(admin, tp, producer):
                abort = escaped(command_line(["minikafka", "transactions", "abort", name]))
                raise click.ClickException(
                    f"this transaction does not hang; `{abort}` aborts it in all its partitions"
                )
            epochs = producer.producer_epoch, producer.coordinator_epoch
            admin.abort_transaction(tp, producer.producer_id, *epochs)
            return
    raise click.ClickException(
        f"no open transaction starts at offset {start_offset} of {topic}-{partition}"
    )


def open_in(admin: Admin, topic: str, *numbers: int) -> list[tuple[TopicPartition, ProducerState]]:
    """The producers with an open transaction in these partitions (default: all)."""
    known = [row.partition for row in admin.describe_topics([topic])[topic].partitions]
    require_partitions(topic, known, numbers)
    chosen = [TopicPartition(topic, number) for number in numbers or known]
    require_leaders(admin, chosen)
    found = admin.describe_producers(chosen)
    return [(tp, each) for tp in chosen for each in found[tp] if each.start_offset is not None]


def transactional_id(admin: Admin, tp: TopicPartition, producer: ProducerState) -> str | None:
    """The id whose coordinator will send a marker for this producer to the partition, if any."""
    found = admin.describe_transactions(
        admin.list_transactions(producer_ids=[producer.producer_id])
    )
    return next((name for name, each in found.items() if tp in each.partitions), None)


def as_row(admin: Admin, tp: TopicPartition, producer: ProducerState) -> dict[str, Any]:
    return {
        **tp._asdict(),
        "start_offset": producer.start_offset,
        "producer_id": producer.producer_id,
        "transactional_id": transactional_id(admin, tp, producer),
    }
