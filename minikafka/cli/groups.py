"""`minikafka groups list | describe | reset | delete`: manage consumer groups and offsets.

    $ minikafka groups describe billing
    group billing  state Stable  assignor range  members 2  lag 14
      member till-1-6c5d9a11  client till-1  host /127.0.0.1
        topic orders  partition 0  committed 6     end 10  lag 4
        topic orders  partition 1  committed none  end 10  lag none
      member till-2-bb92c475  client till-2  host /127.0.0.1
        topic orders  partition 2  committed 0     end 10  lag 10

Unassigned partitions are listed above the members. A group that uses the consumer protocol
(KIP-848) also shows its epoch and, during a rebalance, each member's target.
"""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import click

from minikafka.cli.common import (
    Group,
    Server,
    aligned,
    as_json,
    bootstrap,
    in_words,
    require_partitions,
    show,
    warn,
)
from minikafka.cli.connection_check import (
    administer,
    change_each,
    leaderless,
    no_leader,
    require_leaders,
    suggestion,
)
from minikafka.cli.offset_option import Position, PositionType
from minikafka.engine.runtime.journal import word
from minikafka.wire.errors import ErrorCode

if TYPE_CHECKING:
    from minikafka.engine.admin import Admin
    from minikafka.engine.admin.groups import ConsumerGroupDescription, MemberDescription
    from minikafka.engine.client.arguments import TopicPartition
    from minikafka.engine.consumer.consumer import Consumer


@click.group(cls=Group)
def groups() -> None:
    """List, describe, reset and delete consumer groups."""


@groups.command("list")
@bootstrap
@as_json
def list_groups(server: Server, json_: bool) -> None:
    """Print the names of all groups."""
    with administer(server) as admin:
        found = admin.list_consumer_groups()
    for name, group in sorted(found.items()):
        row = {"group": name, "type": group.type, "state": group.state}
        click.echo(json.dumps(row) if json_ else word(name))


# --- describe --------------------------------------------------------------------------------
@groups.command("describe")
@click.argument("names", metavar="[GROUP...]", nargs=-1)
@bootstrap
@as_json
def describe_groups(names: tuple[str, ...], server: Server, json_: bool) -> None:
    """Show each group's members, assignments and lag.

    The lag is the number of records between the committed offset and the end of a partition.
    Without a GROUP, all groups are shown.
    """
    import minikafka as mk

    with administer(server, groups=names) as admin, mk.Consumer(server.tool_configs()) as consumer:
        wanted = names or sorted(admin.list_consumer_groups())
        described = admin.describe_consumer_groups(wanted)
        for group in described.values():
            row = as_row(group, progress_of(group, admin, consumer))
            if json_:
                click.echo(json.dumps(row))
            else:
                show_group(row)


def progress_of(
    group: ConsumerGroupDescription, admin: Admin, consumer: Consumer
) -> list[dict[str, Any]]:
    """A row for each partition that is assigned or has a committed offset."""
    committed = admin.list_consumer_group_offsets(group.group_id)
    readers = {tp: member.member_id for member in group.members for tp in member.assignment}
    every = sorted({*committed, *readers})
    existing = admin.list_topics(internal=True)
    online = [tp for tp in every if tp.topic in existing]
    offline = set(leaderless(admin, (tp.topic for tp in online))).intersection(online)
    if offline:
        warn(no_leader(min(offline)))
    ends = consumer.end_offsets([tp for tp in online if tp not in offline])
    rows = []
    for tp in every:
        offset = committed[tp].offset if tp in committed else None
        end = ends.get(tp)
        lag = None if offset is None or end is None else max(end - offset, 0)
        row = {"committed": offset, "end": end, "lag": lag, "member": readers.get(tp)}
        rows.append({**tp._asdict(), **row})
    return rows


def as_row(group: ConsumerGroupDescription, partitions: list[dict[str, Any]]) -> dict[str, Any]:
    members = [
        {
            "member": member.member_id,
            "instance": member.group_instance_id,
            "client": member.client_id,
            "host": member.host,
            **reconciliation_of(member),
        }
        for member in sorted(group.members, key=lambda member: (member.client_id, member.member_id))
    ]
    lags = [row["lag"] for row in partitions if row["lag"] is not None]
    return {
        "group": group.group_id,
        "type": group.type,
        "state": group.state,
        "assignor": group.partition_assignor or None,
        **({} if group.group_epoch is None else {"epoch": group.group_epoch}),
        "lag": sum(lags) if lags or not partitions else None,
        "members": members,
        "partitions": partitions,
    }


def reconciliation_of(member: MemberDescription) -> dict[str, Any]:
    """The extra fields for a consumer group member."""
    if member.target_assignment is None:
        return {}
    target = [str(tp) for tp in member.target_assignment]
    return {"protocol": member.protocol, "epoch": member.member_epoch, "target": target}


def show_group(row: dict[str, Any]) -> None:
    """Print a group as a tree of members and their partitions."""
    members, partitions = row["members"], row["partitions"]
    head = {
        key: row[key] for key in ("group", "state", "assignor", "epoch") if row.get(key) is not None
    }
    click.echo(in_words({**head, "members": len(members), "lag": row["lag"]}))
    fields = ("topic", "partition", "committed", "end", "lag")
    lines = aligned([{key: partition[key] for key in fields} for partition in partitions])
    read_by: dict[str | None, list[str]] = {None: []}
    for partition, line in zip(partitions, lines, strict=True):
        read_by.setdefault(partition["member"], []).append(line)
    for line in read_by[None]:
        click.echo(f"  {line}")
    for member in members:
        shown = {key: value for key, value in member.items() if value and key != "target"}
        if row["state"] != "Stable" and "target" in member:
            shown["target"] = ",".join(member["target"]) or None
        click.echo(f"  {in_words(shown)}")
        for line in read_by.get(member["member"], []):
            click.echo(f"    {line}")


# --- reset -----------------------------------------------------------------------------------
@groups.command("reset")
@click.argument("group")
@click.argument("topics", metavar="[TOPIC...]", nargs=-1)
@click.option(
    "--to",
    "position",
    type=PositionType(has_distance=True),
    required=True,
    metavar="POSITION",
    help="The new position: beginning, end, an offset, +N or -N records from the committed "
    "offset, or @ plus a time, such as @2026-12-31T23:59 (UTC) or @ and milliseconds since 1970.",
)
@click.option(
    "--partition",
    "numbers",
    type=click.IntRange(min=0),
    multiple=True,
    help="Reset this partition only; can be repeated.  [default: all]",
)
@click.option("--dry-run", is_flag=True, help="Show what would change without applying it.")
@bootstrap
@as_json
def reset_group(
    group: str,
    topics: tuple[str, ...],
    position: Position,
    numbers: tuple[int, ...],
    dry_run: bool,
    server: Server,
    json_: bool,
) -> None:
    """Change a group's committed offsets.

    The group must have no members. It resumes from the new offsets when members join. Without a
    TOPIC, this resets all topics for which the group has committed offsets. Prints the old and new
    offset of each partition.
    """
    import minikafka as mk

    with (
        administer(server, topics, [group]) as admin,
        mk.Consumer(server.tool_configs()) as consumer,
    ):
        committed = admin.list_consumer_group_offsets(group)
        before = {tp: found.offset for tp, found in committed.items()}
        chosen = partitions_to_reset(admin, topics, numbers, sorted(before))
        missing = sorted({*numbers} - {tp.partition for tp in chosen})
        if not chosen:
            which = f" for partition {missing[0]}" if before and missing else ""
            hint = suggestion(group, admin.list_consumer_groups())
            raise click.ClickException(
                f"group {word(group)} has no committed offsets{which}; "
                f"{hint or 'specify the topics to reset'}"
            )
        for number in missing:
            warn(
                f"group {word(group)} has no committed offsets for partition {number}; skipping it"
            )
        require_leaders(admin, chosen)
        after = new_offsets(consumer, chosen, position, before)
        check_is_empty(admin, group)

        def commit(topic: str) -> None:  # the broker may refuse one topic, and accept another
            admin.alter_consumer_group_offsets(
                group, {tp: offset for tp, offset in after.items() if tp.topic == topic}
            )

        if not dry_run:
            change_each("reset", (tp.topic for tp in chosen), commit)
    show([{**tp._asdict(), "before": before.get(tp), "after": after[tp]} for tp in chosen], json_)


def partitions_to_reset(
    admin: Admin,
    topics: tuple[str, ...],
    numbers: tuple[int, ...],
    committed: list[TopicPartition],
) -> list[TopicPartition]:
    from minikafka.engine.client.arguments import TopicPartition

    chosen = committed
    if topics:
        chosen = []
        for name, topic in admin.describe_topics(topics).items():
            known = [row.partition for row in topic.partitions]
            require_partitions(name, known, numbers)
            chosen += [TopicPartition(name, partition) for partition in known]
    return [tp for tp in chosen if not numbers or tp.partition in numbers]


def new_offsets(
    consumer: Consumer,
    partitions: list[TopicPartition],
    position: Position,
    before: dict[TopicPartition, int],
) -> dict[TopicPartition, int]:
    """The offsets to commit. They are clamped to the range that each log holds."""
    if position.kind == "distance":
        for tp in partitions:
            if tp not in before:
                raise click.ClickException(f"{tp} has no committed offset to shift")
        wanted = {tp: before[tp] + position.number for tp in partitions}
    else:
        wanted = position.of(consumer, partitions)
    begin, end = consumer.beginning_offsets(partitions), consumer.end_offsets(partitions)
    return {tp: min(max(offset, begin[tp]), end[tp]) for tp, offset in wanted.items()}


def check_is_empty(admin: Admin, group: str) -> None:
    """Reject a group with members, as the coordinator would, even in a dry run."""
    from minikafka.engine.admin.groups import check

    listed = admin.list_consumer_groups().get(group)
    if listed is not None and listed.state not in ("Empty", ""):
        check(group, ErrorCode.NON_EMPTY_GROUP)


# --- delete ----------------------------------------------------------------------------------
@groups.command("delete")
@click.argument("names", metavar="GROUP...", nargs=-1, required=True)
@bootstrap
def delete_groups(names: tuple[str, ...], server: Server) -> None:
    """Delete groups and their committed offsets.

    If one of the groups does not exist or has members, none is deleted.
    """
    from minikafka.engine.admin.groups import check

    with administer(server, groups=names) as admin:
        if len(names) > 1:
            for name, group in admin.describe_consumer_groups(names).items():
                if group.members:
                    check(name, ErrorCode.NON_EMPTY_GROUP)
        change_each("deleted", names, lambda name: admin.delete_consumer_groups([name]))
